//! The requests to data servers that both API servers and other data servers make.

pub(crate) mod failure;
mod heartbeat;
pub(crate) mod shard;
pub(crate) mod source;

use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::base::name::ObjectName;
use lode_core::cluster::inventory::text::committed_to_text;
use lode_core::cluster::inventory::{CommittedBlob, bundle};
use lode_core::http::transfer::TransferFailure;

use self::failure::{failure_of_status, invalid_response, transfer_failure};
pub(crate) use self::heartbeat::fetch_heartbeat;
use crate::http::client::{HttpClient, Request, Response};
use crate::http::deadline::Deadline;

/// The longest body that is read after a status, in bytes. If a body is longer, its connection is closed.
const SMALL_BODY_BYTES: usize = 64 * 1024;

/// The path of an object on any server.
pub(crate) fn target_of(name: &ObjectName) -> String {
    ["/objects/", name.as_str()].concat()
}

/// Reads and discards a body, so that the connection can be reused.
pub(crate) async fn finish(response: Response) {
    // If the body is too long or breaks off, only the connection is lost.
    let _body = response.read_whole(SMALL_BODY_BYTES).await;
}

pub(crate) const fn post<'a>(target: &'a str, body: &'a [u8]) -> Request<'a> {
    Request::new(Method::Post, target).body(body).repeatable()
}

/// Sends the request and returns the body of the response. The time limit applies to both together.
pub(crate) async fn ask_for(
    client: &HttpClient,
    server: &ServerAddress,
    question: Request<'_>,
    timeout: Duration,
    most_bytes: usize,
) -> Result<Vec<u8>, TransferFailure> {
    let question = question.head_limit(timeout);
    let answered = async {
        let response = client.send(server, &question).await.map_err(|error| transfer_failure(&error))?;
        let status = response.status();
        let body = response.read_whole(most_bytes).await.map_err(|error| transfer_failure(&error))?;
        if status == 200 { Ok(body) } else { Err(failure_of_status(status)) }
    };
    Deadline::new().within(timeout, answered).await.unwrap_or(Err(TransferFailure::TimedOut))
}

/// Reads a bundle that has one entry for each of these blobs.
pub(crate) async fn read_bundle(
    client: &HttpClient,
    from: &ServerAddress,
    blobs: &[CommittedBlob],
    timeout: Duration,
) -> Result<Vec<u8>, TransferFailure> {
    let text = committed_to_text(blobs);
    let read =
        ask_for(client, from, post(bundle::READ_TARGET, text.as_bytes()), timeout, bundle::MAX_BUNDLE_BYTES).await?;
    let fits = bundle::parse(&read).is_some_and(|entries| {
        let mut pairs = entries.iter().zip(blobs);
        entries.len() == blobs.len() && pairs.all(|(entry, wanted)| entry.iter().all(|entry| entry.blob == wanted.blob))
    });
    if fits { Ok(read) } else { Err(invalid_response(&"it is not a bundle of the requested blobs")) }
}
