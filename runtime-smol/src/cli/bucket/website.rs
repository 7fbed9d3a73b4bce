//! The options of `lode bucket set` for a website. What they do not name stays, such as routing rules.

use http_types::Method;
use lode_core::object::Bucket;
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::website::Website;
use lode_smol::http::client::Request;

use super::super::api_servers::ApiServers;
use super::super::cluster::small_body;
use crate::startup::args::{Switch, WebsiteArgs};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;

/// Changes the setting, and returns what it is then.
pub(super) async fn set(servers: &ApiServers, bucket: &Bucket, args: &WebsiteArgs) -> Result<Option<Website>, Failure> {
    let target = format!("{PREFIX}{bucket}?website");
    if args.website == Some(Switch::Off) {
        if args.index_document.is_some() || args.error_document.is_some() {
            return Err(Failure::Usage(
                "--website off also clears the index and error document settings: omit those options".to_owned(),
            ));
        }
        return small_body(servers.send(&Request::new(Method::Delete, &target)).await?).await.map(|_| None);
    }
    let mut site = match small_body(servers.read(&Request::new(Method::Get, &target)).await?).await {
        Err(Failure::Refused { code, .. }) if code == "no_such_website_configuration" => Website::default(),
        body => Website::read(&body?).map_err(|error| Failure::InvalidResponse(error.to_string()))?,
    };
    if let Some(name) = &args.index_document {
        site = site.with_index_document(name).map_err(|error| Failure::Usage(error.message().to_owned()))?;
    }
    if let Some(key) = &args.error_document {
        // Other web servers take a path here, such as `/404.html`.
        let name = key.as_str().trim_start_matches('/').parse().unwrap_or_else(|_| key.clone());
        site = site.with_error_document(Some(name).filter(|_| key.as_str() != "none"));
    }
    small_body(servers.send(&Request::new(Method::Put, &target).body(site.to_xml().as_bytes())).await?).await?;
    Ok(Some(site))
}

/// The end of a sentence about the bucket.
pub(super) fn told(site: Option<&Website>) -> String {
    let Some(site) = site else { return "is not a website".to_owned() };
    let Some(index) = site.index_document() else { return "is a website that redirects to another host".to_owned() };
    let error = site.error_document().map(|key| format!(" and the error document {}", for_people(key.as_str())));
    format!(
        "is a website with the index document {}{}; servers with --website-address serve its public objects",
        for_people(index),
        error.unwrap_or_default()
    )
}
