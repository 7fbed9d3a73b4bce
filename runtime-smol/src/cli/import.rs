//! `lode import`: copies buckets and users from another S3 store into Lode.
//!
//! [The core](lode_core::replication::import) does the work, here in the client's process. This file connects it to both stores,
//! shows the plan, asks for confirmation, and turns the report into an exit status.

mod json;
mod report;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use http_types::Method;
use lode_core::replication::ImportRules;
use lode_core::replication::import::{Import, Options, Report};
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::client::{Addressing, Credentials, Endpoint, Error, Store};
use lode_smol::http::client::Request;
use lode_smol::outbound::S3Transport;
use lode_smol::tls::Trust;
use serde::Deserialize;
use serde_json::Value;

use self::report::{Listing, Space};
use self::watch::{Importance, Watch};
use super::api_servers::ApiServers;
use super::cluster::refusal;
use super::confirm::confirm;
use super::lenient_json::{self, nested, or_default};
use super::status::VIEW_BYTES;
use super::{client_key, foreign_key, unzip};
use crate::startup::args::{ClusterArgs, ImportStoreArgs};
use crate::startup::failure::Failure;
use crate::startup::open_files;
use crate::startup::output::Output;

/// The Lode store that is imported into.
struct Destination {
    store: Store,
    status: ClusterStatus,
}

/// The parts of the response to `GET /cluster` that an import needs. All are unknown if the access key may not read the status.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ClusterStatus {
    #[serde(deserialize_with = "nested")]
    api: Capabilities,
    #[serde(deserialize_with = "nested")]
    space: Option<Space>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Capabilities {
    #[serde(deserialize_with = "or_default")]
    can_encrypt: Option<bool>,
    /// Whether the server can store the original version IDs and timestamps. If it cannot, the import does not start.
    #[serde(deserialize_with = "or_default")]
    keeps_origins: bool,
}

/// Runs the command.
pub(super) async fn run(args: &ImportStoreArgs, output: Output) -> Result<(), Failure> {
    open_files::raise_limit();
    let (mut endpoint, bucket_in_url) = Endpoint::read(&args.url).map_err(Failure::Usage)?;
    endpoint.region = args.source_region.clone().or(endpoint.region);
    endpoint.addressing = args.source_addressing;
    let buckets = select_buckets(bucket_in_url, &args.buckets).map_err(Failure::Usage)?;
    let source_key = foreign_key::find(args.source_key_file.as_deref(), args.source_profile.as_deref())?;
    let source_transport = Arc::new(source_transport(&endpoint, args)?);
    let Destination { store: target, status } = connect_destination(&args.common.cluster).await?;
    // By default, users are imported only with the whole store.
    let imports_users = args.users || (buckets.is_empty() && !args.no_users);
    let import = Import {
        source: Store::new(source_transport.clone(), endpoint, source_key.clone()),
        target,
        // The import reads the users from MinIO's admin API with the source's key, and needs a way to unpack that zip file.
        users: if imports_users { Some((source_key, unzip::files)) } else { None },
        buckets,
        options: Options {
            source_prefix: args.source_prefix.clone().unwrap_or_default(),
            checks_etags: !args.no_etag_check,
            at_a_time: args.concurrency.into(),
            part_bytes: None,
            // Only the last run enables lifecycle rules, and the other settings that would disturb the copy.
            finishes: args.finish,
            // This lets the import remove more than a tenth of a bucket, and weaken locks, without asking.
            removes_any: args.allow_removals,
            can_encrypt: status.api.can_encrypt.unwrap_or(true),
            overwrites_local_changes: args.overwrite_local_changes,
            rules: ImportRules {
                is_current_only: args.current_only,
                allows_unencrypted: args.allow_unencrypted,
                trims_metadata: args.trim_metadata,
            },
        },
    };
    if !output.is_json() {
        let heading = format!("Plan for importing {} into {}:\n", import.source.endpoint(), import.target.endpoint());
        output.done(&heading, &Value::Null)?;
    }
    let watch = Watch::new(args, output, source_transport);
    let work = Box::pin(plan_and_copy(&import, args, status.space.as_ref(), &watch));
    smol::future::or(work, watch.show_progress()).await
}

async fn plan_and_copy(
    import: &Import,
    args: &ImportStoreArgs,
    space: Option<&Space>,
    mut watch: &Watch<'_>,
) -> Result<(), Failure> {
    let failed = |error: Error| to_failure(&error, args);
    let plan = import.plan(&mut watch).await.map_err(failed)?;
    // If every bucket has failed, there is no plan worth showing.
    if plan.buckets.iter().all(|bucket| bucket.error.is_some())
        && let Some(error) = plan.buckets.iter().find_map(|bucket| bucket.error.as_ref())
    {
        return Err(to_failure(error, args));
    }
    let listing = if args.dry_run { Listing::Complete } else { Listing::Shortened };
    watch.show_plan(&plan, &report::describe_plan(&plan, space, listing))?;
    let lacks_space = space.is_some_and(|space| !space.fits(&plan));
    if lacks_space && !args.ignore_space {
        let remedy = "not enough space: add disks, choose buckets with --bucket, or begin anyway with --ignore-space";
        return Err(Failure::Refused { status: 507, code: "does_not_fit".to_owned(), message: remedy.to_owned() });
    }
    if args.dry_run {
        return Ok(());
    }
    if !args.yes {
        confirm("Import this?")?;
    }
    if args.follow {
        let last_round = import.follow(*args.interval, &mut watch).await.map_err(failed)?;
        return require_equal(&last_round);
    }
    let result = import.run(&mut watch).await.map_err(failed)?;
    // Something that could not be checked is printed even with `--quiet`, but does not change the exit status.
    let needs_attention = !result.is_equal() || result.unchecked() > 0;
    let importance = if needs_attention { Importance::High } else { Importance::Low };
    watch.print(&report::describe_result(&result, &import.options.rules), importance)?;
    require_equal(&result)
}

/// Fails unless both sides are equal, so that a script can rely on the exit status.
fn require_equal(report: &Report) -> Result<(), Failure> {
    if !report.is_held() && report.is_equal() {
        return Ok(());
    }
    let (code, message) = if report.is_held() {
        (
            "removals_held",
            "STOPPED before removing more than a tenth of a bucket. Use --dry-run to list what is missing at the \
             source. If those deletions are intended, run the command once with --allow-removals",
        )
    } else {
        (
            "differs",
            "the two sides differ, as listed above. Fix these problems, and repeat the command. If clients still \
             write to the source, add --follow",
        )
    };
    Err(Failure::Refused { status: 409, code: code.to_owned(), message: message.to_owned() })
}

/// Returns each selected bucket's name at the source and its name in Lode. An empty list selects all buckets.
fn select_buckets(in_url: Option<String>, options: &[String]) -> Result<Vec<(String, String)>, String> {
    if in_url.is_some() && !options.is_empty() {
        return Err("with --bucket, leave the bucket out of the URL".to_owned());
    }
    let mut names: Vec<(String, String)> = Vec::new();
    for option in in_url.iter().chain(options) {
        let (source, destination) = option.split_once('=').unwrap_or((option, option));
        let is_taken = names.iter().any(|(_, taken)| taken == destination);
        if source.is_empty() || source.contains('/') || is_taken {
            return Err(format!(
                "--bucket {option:?}: write NAME or NAME=NEW, and use each destination name only once"
            ));
        }
        names.push((source.to_owned(), destination.to_owned()));
    }
    Ok(names)
}

/// Connects to the first of Lode's API servers that responds, and checks that it supports imports.
async fn connect_destination(args: &ClusterArgs) -> Result<Destination, Failure> {
    let servers = ApiServers::new(args);
    let (server, response) = servers.read_at(&Request::new(Method::Get, "/cluster")).await?;
    let json = match response.status() {
        200 => serde_json::from_slice(&response.read_whole(VIEW_BYTES).await.map_err(Failure::Broken)?)
            .map_err(|error| Failure::InvalidResponse(error.to_string()))?,
        // An access key can be allowed to import without being allowed to read the status.
        403 => Value::Null,
        _ => return Err(refusal(response).await),
    };
    let status: ClusterStatus = lenient_json::read(&json);
    // `trust` has the certificates to trust, and is `None` if the server is reached without TLS.
    let (host, trust) = server.place();
    if !json.is_null() && !status.api.keeps_origins {
        return Err(Failure::Usage(format!(
            "{host} cannot preserve version IDs and timestamps: it runs an earlier release and must be upgraded, \
             or it has no catalog"
        )));
    }
    let key = client_key::find(args)?.ok_or_else(|| Failure::Usage(client_key::missing()))?;
    let key = Credentials { id: key.access_key().to_owned(), secret: key.secret().clone(), token: None };
    let endpoint = Endpoint { is_https: trust.is_some(), host, region: None, addressing: Addressing::Path };
    let store = Store::new(Arc::new(transport(&endpoint, trust, *args.timeout)?), endpoint, Some(key));
    // The address of the HTTP API also serves the S3 API, below the path `PREFIX`.
    Ok(Destination { store: store.under(PREFIX.trim_end_matches('/')), status })
}

fn source_transport(endpoint: &Endpoint, args: &ImportStoreArgs) -> Result<S3Transport, Failure> {
    let unlimited = transport(endpoint, args.source_ca.clone(), *args.common.cluster.timeout)?.through_proxies();
    Ok(match args.rate.map(|rate| rate.as_u64()) {
        None | Some(0) => unlimited,
        Some(bytes_per_second) => unlimited.with_rate(bytes_per_second),
    })
}

fn transport(endpoint: &Endpoint, trust: Option<Trust>, timeout: Duration) -> Result<S3Transport, Failure> {
    S3Transport::with_timeout(endpoint.is_https, trust, timeout).map_err(|error| Failure::Usage(error.to_string()))
}

fn to_failure(error: &Error, args: &ImportStoreArgs) -> Failure {
    let has_source_key = args.source_key_file.is_some() || args.source_profile.is_some();
    let message = if error.status == 403 && !has_source_key {
        format!("access was denied. Give the source's access key with --source-key-file. Details: {error}")
    } else {
        error.to_string()
    };
    match error.status {
        // There was no usable response.
        0 => Failure::Refused { status: 503, code: "unreachable".to_owned(), message },
        status => Failure::Refused { status, code: error.code.clone(), message },
    }
}
