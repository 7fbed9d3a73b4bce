//! The website options of `lode bucket set`.
//!
//! The command reads the website configuration, changes it and writes it back. This preserves the parts that have no option, such
//! as routing rules.

use http_types::Method;
use lode_core::object::Bucket;
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::website::Website;
use lode_smol::http::client::Request;

use crate::cli::api_servers::ApiServers;
use crate::cli::cluster::small_body;
use crate::startup::args::{Switch, WebsiteArgs};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;

/// Applies the options. Returns the new configuration, or `None` if the website was turned off.
pub(super) async fn set(servers: &ApiServers, bucket: &Bucket, args: &WebsiteArgs) -> Result<Option<Website>, Failure> {
    let target = format!("{PREFIX}{bucket}?website");
    if args.website == Some(Switch::Off) {
        if args.index_document.is_some() || args.error_document.is_some() {
            return Err(Failure::Usage(
                "--website off also clears the index and error document settings: omit those options".to_owned(),
            ));
        }
        small_body(servers.send(&Request::new(Method::Delete, &target)).await?).await?;
        return Ok(None);
    }
    let mut site = match small_body(servers.read(&Request::new(Method::Get, &target)).await?).await {
        Err(Failure::Refused { code, .. }) if code == "no_such_website_configuration" => Website::default(),
        body => Website::read(&body?).map_err(|error| Failure::InvalidResponse(error.to_string()))?,
    };
    if let Some(name) = &args.index_document {
        site = site.with_index_document(name).map_err(|error| Failure::Usage(error.message().to_owned()))?;
    }
    if let Some(key) = &args.error_document {
        let document = if key.as_str() == "none" {
            None
        } else {
            // Other web servers take a path here, such as `/404.html`, so users may type a leading slash.
            Some(key.as_str().trim_start_matches('/').parse().unwrap_or_else(|_| key.clone()))
        };
        site = site.with_error_document(document);
    }
    small_body(servers.send(&Request::new(Method::Put, &target).body(site.to_xml().as_bytes())).await?).await?;
    Ok(Some(site))
}

/// Describes the configuration, as the rest of a sentence that begins with the bucket's name.
pub(super) fn describe(site: Option<&Website>) -> String {
    let Some(site) = site else { return "is not a website".to_owned() };
    let Some(index) = site.index_document() else { return "is a website that redirects to another host".to_owned() };
    let error = site.error_document().map(|key| format!(" and the error document {}", for_people(key.as_str())));
    format!(
        "is a website with the index document {}{}; servers with --website-address serve its public objects",
        for_people(index),
        error.unwrap_or_default()
    )
}
