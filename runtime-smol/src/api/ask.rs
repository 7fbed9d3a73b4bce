//! Short requests to a single data server: check for an object, or delete it.

use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::name::ObjectName;
use lode_core::cluster::locate::Probe;
use lode_core::data_server::messages::DataOperation;
use lode_core::http::transfer::{DirectAnswer, RemoveOutcome, TransferFailure};

use super::failure::{broken_off, etag_of, failure_of_status, transfer_failure};
use super::node::Node;
use crate::http::client::{HttpClient, Request, Response};
use crate::http::deadline::Deadline;
use crate::node::data_client::shard::{CHECKED_HEADER, is_shard, is_usable};
pub(super) use crate::node::data_client::{finish, target_of};

/// Time limit for looking at a blob that was just stored, and for removing it.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// Asks whether the server has the object.
pub(super) async fn ask_directly(
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    probe: Probe,
    timeout: Duration,
) -> DirectAnswer {
    let method = match probe {
        Probe::Head => Method::Head,
        Probe::GetHeadOnly => Method::Get,
    };
    let response = match exchange(client, server, name, method, timeout).await {
        Ok(response) => response,
        Err(failure) => return DirectAnswer::Failed(failure),
    };
    let answer = match response.status() {
        200 => DirectAnswer::Held {
            size_bytes: response.content_length(),
            checksum: etag_of(&response).map(|etag| etag.checksum()),
        },
        404 => DirectAnswer::NotHeld,
        status => DirectAnswer::Failed(TransferFailure::Refused { status }),
    };
    // The body of a GET is not needed: dropping the response closes its connection.
    if probe == Probe::Head || answer == DirectAnswer::NotHeld {
        finish(response).await;
    }
    answer
}

/// Checks the response to a PUT. What no reader would take is removed, because it would look sound to a copy check.
pub(super) async fn check_stored(
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    response: Response,
    sent: Checksum,
) -> Result<(), TransferFailure> {
    let (status, stored) = (response.status(), etag_of(&response).map(|etag| etag.checksum()));
    let is_unchecked = is_shard(name) && response.headers().get(CHECKED_HEADER).is_none();
    finish(response).await;
    if status != 200 {
        return Err(failure_of_status(status));
    }
    let reason = if stored != Some(sent) {
        "the bytes it stored differ from those sent"
    } else if is_unchecked && !is_usable(client, server, name, CHECK_TIMEOUT).await? {
        "it did not store the shard's properties: it is too old, or a proxy drops trailers"
    } else {
        return Ok(());
    };
    if stored.is_some() {
        let removal = remove_over_http(client, server, name, CHECK_TIMEOUT).await;
        tracing::warn!(%server, %name, reason, ?removal, "a data server stored an unusable blob");
    }
    Err(broken_off(&reason))
}

/// Asks the server to delete its copy.
pub(super) async fn remove(node: &Node, server: &ServerAddress, name: &ObjectName, timeout: Duration) -> RemoveOutcome {
    if let Some(disk) = node.local.find(server) {
        return match disk.ask(DataOperation::Delete { name: name.clone() }, timeout).await {
            Ok(_) => RemoveOutcome::Removed,
            Err(TransferFailure::Refused { status: 404 }) => RemoveOutcome::NotHeld,
            Err(failure) => RemoveOutcome::Failed(failure),
        };
    }
    Box::pin(remove_over_http(&node.client, server, name, timeout)).await
}

pub(super) async fn remove_over_http(
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    timeout: Duration,
) -> RemoveOutcome {
    let response = match exchange(client, server, name, Method::Delete, timeout).await {
        Ok(response) => response,
        Err(failure) => return RemoveOutcome::Failed(failure),
    };
    let outcome = match response.status() {
        200 | 204 => RemoveOutcome::Removed,
        404 => RemoveOutcome::NotHeld,
        405 => RemoveOutcome::CannotDelete,
        status => RemoveOutcome::Failed(TransferFailure::Refused { status }),
    };
    finish(response).await;
    outcome
}

async fn exchange(
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    method: Method,
    timeout: Duration,
) -> Result<Response, TransferFailure> {
    let target = target_of(name);
    let request = Request::new(method, &target).head_limit(timeout);
    let answered = Deadline::new().within(timeout, client.send(server, &request)).await;
    match answered {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(error)) => Err(transfer_failure(&error)),
        Err(_elapsed) => Err(TransferFailure::TimedOut),
    }
}
