//! `lode rm`: deletes an object.

use http_types::Method;
use lode_smol::http::client::{Request, Response};
use serde_json::json;

use super::api_servers::ApiServers;
use super::cluster::{header, refusal, small_body};
use super::object::Object;
use crate::startup::args::{RemoveArgs, VersionArg};
use crate::startup::failure::Failure;
use crate::startup::output::Output;

/// Carries out the command.
pub(super) async fn run(args: &RemoveArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let name = Object::named(&args.name, &servers)?;
    let target = name.target(args.version.as_ref())?;
    if name.is_of_s3() {
        require(&servers, &target).await?;
    }
    let response = servers.send(&Request::new(Method::Delete, &target)).await?;
    let is_marker = header(&response, "x-amz-delete-marker") == Some("true");
    small_body(response).await?;
    let message = message(&name.for_people(), args.version.as_ref(), is_marker);
    output.done(&message, &json!({ "name": name.told(), "removed": true }))
}

/// Removing a delete marker can bring the object back, so that must not read like a deletion of the object.
fn message(name: &str, version: Option<&VersionArg>, is_marker: bool) -> String {
    match version {
        Some(version) if is_marker => format!("removed delete marker {version} of {name}\n"),
        Some(version) => format!("removed version {version} of {name}\n"),
        None => format!("removed {name}\n"),
    }
}

/// Fails if S3 says that there is nothing to delete. Its answer to a DELETE does not tell, so a slip in the name would look
/// like a success, and might leave a delete marker. A key that may not read learns nothing here, and can still delete.
async fn require(servers: &ApiServers, target: &str) -> Result<(), Failure> {
    let is_missing = |response: &Response| response.status() == 404;
    if !is_missing(&servers.send(&Request::new(Method::Head, target)).await?) {
        return Ok(());
    }
    // Only the answer to a GET says whether the bucket, the object or the version is missing.
    let response = servers.send(&Request::new(Method::Get, target)).await?;
    if is_missing(&response) { Err(refusal(response).await) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_names_what_was_removed() {
        let version = VersionArg::Number(2);
        assert_eq!(message("s3://b/k", Some(&version), true), "removed delete marker 2 of s3://b/k\n");
        assert_eq!(message("s3://b/k", Some(&version), false), "removed version 2 of s3://b/k\n");
        // Without a version, the request has created the marker.
        assert_eq!(message("s3://b/k", None, true), "removed s3://b/k\n");
    }
}
