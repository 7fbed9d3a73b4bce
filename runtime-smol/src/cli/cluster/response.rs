//! Reads the responses of servers, and turns error responses into failures of the command.

use lode_core::routes::s3_passage::MARK;
use lode_smol::http::client::Response;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cli::client_key::{self, KEY_REQUIRED};
use crate::cli::s3_answer;
use crate::startup::failure::Failure;

/// The maximum size of the body of an error or a short response, in bytes.
pub(in crate::cli) const SMALL_BODY_BYTES: usize = 64 * 1024;

/// The maximum size of a list of all buckets, in bytes.
const LIST_BODY_BYTES: usize = 256 << 20;

/// Reads the body of a successful response.
///
/// # Errors
/// If the server has refused the request, or the body breaks off.
pub(in crate::cli) async fn small_body(response: Response) -> Result<Vec<u8>, Failure> {
    body_of_success(response, SMALL_BODY_BYTES).await
}

/// Like [`small_body`], for a list that has an entry for each bucket.
///
/// # Errors
/// If the server has refused the request, or the body breaks off.
pub(in crate::cli) async fn list_body(response: Response) -> Result<Vec<u8>, Failure> {
    body_of_success(response, LIST_BODY_BYTES).await
}

async fn body_of_success(response: Response, most_bytes: usize) -> Result<Vec<u8>, Failure> {
    match response.status() {
        200..=299 => response.read_whole(most_bytes).await.map_err(Failure::Broken),
        _ => Err(refusal(response).await),
    }
}

/// Reads the body of a successful response as JSON.
///
/// # Errors
/// Those of [`small_body`] and [`parse_json`].
pub(in crate::cli) async fn read_json<T: DeserializeOwned>(response: Response) -> Result<T, Failure> {
    parse_json(&small_body(response).await?)
}

/// # Errors
/// If the body is not JSON of the expected form.
pub(in crate::cli) fn parse_json<T: DeserializeOwned>(body: &[u8]) -> Result<T, Failure> {
    serde_json::from_slice(body).map_err(|error| Failure::InvalidResponse(error.to_string()))
}

/// Converts an error response to a failure, with the server's own code and message if it gives them.
pub(in crate::cli) async fn refusal(response: Response) -> Failure {
    let status = response.status();
    if is_from_s3_api(&response) {
        return s3_address_failure(status);
    }
    // Without a readable body, the status has to explain the failure.
    let body = response.read_whole(SMALL_BODY_BYTES).await.unwrap_or_default();
    if let Some(refusal) = s3_answer::refusal(status, &body) {
        return refusal;
    }
    // The body can be anything, so each field is looked up on its own, and one of the wrong type counts as missing.
    let json: Value = serde_json::from_slice(&body).unwrap_or_default();
    let text_at = |pointer: &str| json.pointer(pointer).and_then(Value::as_str);

    // The admin API uses this form.
    if let Some(code) = text_at("/Code")
        && let Some(message) = text_at("/Message")
    {
        return Failure::Refused { status, code: code.to_owned(), message: message.to_owned() };
    }

    // The HTTP API uses this form.
    let code = text_at("/error/code").unwrap_or(default_code(status));
    let message = if code == KEY_REQUIRED {
        client_key::missing()
    } else {
        text_at("/error/message").map_or_else(|| default_message(status), str::to_owned)
    };
    Failure::Refused { status, code: code.to_owned(), message }
}

const fn default_code(status: u16) -> &'static str {
    match status {
        404 => "not_found",
        503 => "unavailable",
        _ => "refused",
    }
}

fn default_message(status: u16) -> String {
    match status {
        404 => "there is no object with this name".to_owned(),
        503 => "the cluster is temporarily unavailable (status 503)".to_owned(),
        _ => format!("the server answered with status {status}"),
    }
}

/// Whether the response comes from the address for S3 clients. The HTTP API also serves S3 requests, but marks its responses.
pub(in crate::cli) fn is_from_s3_api(response: &Response) -> bool {
    let (marker_header, _) = MARK;
    header(response, "x-amz-request-id").is_some() && header(response, marker_header).is_none()
}

fn s3_address_failure(status: u16) -> Failure {
    let message = "this is the address of the S3 API, but this command needs the HTTP API: use the --console-address of \
         `lode server`, usually with port 9001, or the --listen of `lode api`, usually with port 7401";
    // Status 404 would end the command as if an object were missing.
    let status = if status == 404 { 400 } else { status };
    Failure::Refused { status, code: "is_s3_interface".to_owned(), message: message.to_owned() }
}

/// Whether the server has refused the request because it does not prove the cluster key. Only data servers do that.
pub(in crate::cli) fn asks_for_cluster_key(response: &Response) -> bool {
    header(response, "www-authenticate") == Some("Lode-Cluster-Key")
}

pub(in crate::cli) fn header<'r>(response: &'r Response, name: &str) -> Option<&'r str> {
    response.headers().get(name)
}
