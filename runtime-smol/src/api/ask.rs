//! Short requests to a single data server: check for an object, or delete it.

use std::time::Duration;

use http_types::Method;
use lode_core::address::ServerAddress;
use lode_core::data_server::messages::DataOperation;
use lode_core::locate::Probe;
use lode_core::name::ObjectName;
use lode_core::transfer::{DirectAnswer, RemoveOutcome, TransferFailure};

use super::failure::{etag_of, transfer_failure};
use super::node::Node;
pub(super) use crate::data_client::{finish, target_of};
use crate::http::client::{HttpClient, Request, Response};
use crate::http::deadline::Deadline;

/// Asks whether the server has the object.
pub(super) async fn ask_directly(
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    probe: Probe,
    patience: Duration,
) -> DirectAnswer {
    let method = match probe {
        Probe::Head => Method::Head,
        Probe::GetHeadOnly => Method::Get,
    };
    let response = match exchange(client, server, name, method, patience).await {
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

/// Asks the server to delete its copy.
pub(super) async fn remove(
    node: &Node,
    server: &ServerAddress,
    name: &ObjectName,
    patience: Duration,
) -> RemoveOutcome {
    if let Some(disk) = node.local.find(server) {
        return match disk.ask(DataOperation::Delete { name: name.clone() }, patience).await {
            Ok(_) => RemoveOutcome::Removed,
            Err(TransferFailure::Refused { status: 404 }) => RemoveOutcome::NotHeld,
            Err(failure) => RemoveOutcome::Failed(failure),
        };
    }
    Box::pin(remove_over_http(&node.client, server, name, patience)).await
}

pub(super) async fn remove_over_http(
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    patience: Duration,
) -> RemoveOutcome {
    let response = match exchange(client, server, name, Method::Delete, patience).await {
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
    patience: Duration,
) -> Result<Response, TransferFailure> {
    let target = target_of(name);
    let request = Request::new(method, &target).head_limit(patience);
    let answered = Deadline::new().within(patience, client.send(server, &request)).await;
    match answered {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(error)) => Err(transfer_failure(&error)),
        Err(_elapsed) => Err(TransferFailure::TimedOut),
    }
}
