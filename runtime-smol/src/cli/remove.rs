//! `lode rm`: deletes an object.

use http_types::Method;
use lode_smol::http::client::{Request, Response};
use serde_json::json;

use super::api_servers::ApiServers;
use super::cluster::{refusal, small_body};
use super::object::Object;
use crate::startup::args::RemoveArgs;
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
    small_body(response).await?;
    output.done(&format!("removed {}\n", name.for_people()), &json!({ "name": name.told(), "removed": true }))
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
