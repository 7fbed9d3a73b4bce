//! `lode share`: prints a presigned URL for an object.

use http_types::Method;
use lode_core::auth::access_key::{Access, AccessKey, AnyKeyId};
use lode_core::base::time::WallTime;
use lode_core::routes::console::{LinkError, LinkRequest, S3Url as S3Address};
use lode_core::s3::timestamp::Timestamp;
use lode_smol::api::s3::REGION;
use lode_smol::http::client::Request;
use serde::{Deserialize, Serialize};

use super::admin::{Admin, read_response};
use super::api_servers::ApiServers;
use super::client_key;
use super::cluster::refusal;
use super::folder::Folder;
use super::object::{bare_name, s3_target};
use crate::startup::args::ShareArgs;
use crate::startup::failure::Failure;
use crate::startup::local_time;
use crate::startup::name::escape_for_query;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::s3_url::S3Url;

/// What `--json` prints.
#[derive(Serialize)]
struct Report {
    url: String,
    expires: String,
}

/// The parts of the response to `whoami` that a link depends on.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Caller {
    s3_url: String,
    /// When the access key expires, and its links with it.
    expires_ms: Option<u64>,
}

/// Runs the command.
pub(super) async fn run(args: &ShareArgs, output: Output) -> Result<(), Failure> {
    let cluster = &args.common.cluster;
    let servers = ApiServers::new(cluster);
    bare_name::check(&servers, args.object.as_ref()).await?;
    let (bucket, key) = match S3Url::parse(args.object.as_ref(), false)? {
        Some(S3Url { bucket: Some(bucket), key }) if !key.is_empty() => (bucket, key),
        Some(_) | None => return Err(Failure::Usage("name one object, as in s3://BUCKET/KEY".to_owned())),
    };
    let query = format!("/?bucket={bucket}&key={}&seconds={}", escape_for_query(key.as_ref()), args.expires.as_secs());
    let path = Folder { bucket, prefix: String::new() }.path_of(&key)?;
    let link = LinkRequest::parse(query.as_bytes()).map_err(|error| match error {
        LinkError::Target => Failure::Usage("--expires must be between one second and 100 years".to_owned()),
        LinkError::Dots | _ => Failure::Usage(error.to_string()),
    })?;
    let signer = client_key::find(cluster)?.ok_or_else(|| Failure::Usage(client_key::missing()))?;
    require_readable(&servers, &s3_target(&path)).await?;
    let caller: Caller = match Admin::new(cluster).get("whoami", &[]).await {
        Ok(response) => read_response(&response)?,
        // A server that does not serve S3 itself has no such call.
        Err(_) if args.s3_url.is_some() => Caller::default(),
        Err(failure) => return Err(failure),
    };
    let address = match &args.s3_url {
        Some(address) => address.clone(),
        None => caller.s3_address()?,
    };

    let invalid = |error: &dyn std::fmt::Display| Failure::Usage(error.to_string());
    let AnyKeyId(id) = signer.access_key().parse().map_err(|error| invalid(&error))?;
    let signer =
        AccessKey::new(id, signer.secret().clone(), String::new(), Access::FULL).map_err(|error| invalid(&error))?;
    let now = local_time::now();
    let url = link.sign(&signer, &address, REGION, now);
    let wanted_end = now + *args.expires;
    let earlier_end = caller.expiry().filter(|of_key| *of_key < wanted_end);
    let expires = Timestamp(earlier_end.unwrap_or(wanted_end)).without_fraction();
    let report = Report { url, expires };
    output.answer(&format!("{}\n", report.url), &to_json(&report))?;
    if output.shows_progress() {
        let cause = if earlier_end.is_some() { ", when your access key expires" } else { "" };
        remark(&format!("Anybody with this link can download the object until {}{cause}.", report.expires));
    }
    Ok(())
}

/// Fails if the link would not work.
async fn require_readable(servers: &ApiServers, target: &str) -> Result<(), Failure> {
    if servers.read(&Request::new(Method::Head, target)).await?.status() == 200 {
        return Ok(());
    }
    // Only the response to a GET has the reason.
    let response = servers.read(&Request::new(Method::Get, target)).await?;
    if response.status() == 200 { Ok(()) } else { Err(refusal(response).await) }
}

impl Caller {
    fn s3_address(&self) -> Result<S3Address, Failure> {
        let missing = |_| Failure::Usage("this server reports no address for S3: give one with --s3-url".to_owned());
        self.s3_url.parse().map_err(missing)
    }

    fn expiry(&self) -> Option<WallTime> {
        self.expires_ms.map(WallTime::from_millis)
    }
}
