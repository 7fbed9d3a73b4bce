//! Reads and switches a bucket's versioning.

use http_types::Method;
use lode_core::object::Bucket;
use lode_core::routes::s3_passage::PREFIX;
use lode_smol::http::client::Request;

use crate::cli::api_servers::ApiServers;
use crate::cli::cluster::small_body;
use crate::cli::s3_answer;
use crate::startup::args::Switch;
use crate::startup::failure::Failure;

/// Returns `Enabled` or `Suspended`, or `None` if the bucket has never had versioning.
pub(super) async fn status(servers: &ApiServers, bucket: &Bucket) -> Result<Option<String>, Failure> {
    let response = servers.read(&Request::new(Method::Get, &format!("{PREFIX}{bucket}?versioning"))).await?;
    s3_answer::read(&small_body(response).await?, |document| Ok(document.optional_text("Status").map(str::to_owned)))
}

/// Enables or suspends versioning, and returns a line that says so.
pub(super) async fn switch(servers: &ApiServers, bucket: &Bucket, switch: Switch) -> Result<String, Failure> {
    let (status, meaning) = match switch {
        Switch::On => ("Enabled", "has versioning"),
        // Suspended versioning is not the same as none: a deletion then leaves a marker.
        Switch::Off if status(servers, bucket).await?.is_none() => return Ok(format!("{bucket} has no versioning\n")),
        Switch::Off => ("Suspended", "has versioning suspended, and keeps its old versions"),
    };
    let target = format!("{PREFIX}{bucket}?versioning");
    let document = format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
    small_body(servers.send(&Request::new(Method::Put, &target).body(document.as_bytes())).await?).await?;
    Ok(format!("{bucket} {meaning}\n"))
}
