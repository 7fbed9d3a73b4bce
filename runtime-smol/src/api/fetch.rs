//! Fetches an object from a data server and passes the response on to the client.

use std::time::Duration;

use http_types::Method;
use lode_core::api_server::messages::{RelayBody, RelayFailure};
use lode_core::base::address::ServerAddress;
use lode_core::base::name::ObjectName;
use lode_core::http::content_range::ContentRange;
use lode_core::http::select::ObjectHead;
use lode_core::http::transfer::{FetchOutcome, TransferFailure};

use super::ask::target_of;
use super::failure::{etag_of, failure_of_status, transfer_failure};
use super::relay::{Relay, broken_off};
use crate::http::client::{HttpClient, Request, Response};
use crate::http::server::Exchange;
use crate::node::{reply, request};

/// Headers of the client's request that are forwarded. Data servers of the seed ignore them.
const CONDITIONS: [&str; 2] = ["if-match", "if-none-match"];

/// Headers for a partial request, which are forwarded too, except with HEAD.
const PART: [&str; 2] = ["range", "if-range"];

/// Requests the object from the server. The response contains the body for [`relay`].
pub(super) async fn fetch(
    exchange: &Exchange,
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    head_only: bool,
    timeout: Duration,
) -> (FetchOutcome, Option<Response>) {
    let target = target_of(name);
    let method = if head_only { Method::Head } else { Method::Get };
    let mut request = Request::new(method, &target).head_limit(timeout);
    let part = PART.iter().filter(|_| exchange.method() != Method::Head);
    for &name in CONDITIONS.iter().chain(part) {
        for value in exchange.headers().get(name).into_iter().flatten() {
            request = request.header(name, value.as_str());
        }
    }
    match client.send(server, &request).await {
        Ok(response) => (outcome_of(&response), Some(response)),
        Err(error) => (FetchOutcome::Failed(transfer_failure(&error)), None),
    }
}

/// Sends this head to the client, followed by the part of the fetched body that the head announces.
///
/// # Errors
/// If the transfer was incomplete. The client's connection is then closed.
pub(super) async fn relay(
    exchange: Exchange,
    response: Option<Response>,
    head: &ObjectHead,
    body: RelayBody,
) -> Result<(), RelayFailure> {
    let (mut response, skip_bytes) = match (response, body) {
        (_, RelayBody::None) | (None, RelayBody::All | RelayBody::Cut { .. }) => {
            let answer = reply::object_head(head, reply::OBJECT_TYPE);
            return request::respond_without_object(exchange, answer, &head.content)
                .await
                .map_err(|_| RelayFailure::Client);
        }
        (Some(response), RelayBody::All) => (response, 0),
        (Some(response), RelayBody::Cut { skip_bytes, .. }) => (response, skip_bytes),
    };
    let mut left_bytes = head.content.body().map(|(_, length_bytes)| length_bytes);
    let mut relay = Relay::for_response(&response);
    relay.skip(&mut response, skip_bytes).await?;
    let mut writer =
        exchange.start(reply::object_head(head, reply::OBJECT_TYPE), left_bytes).map_err(|_| RelayFailure::Client)?;
    while left_bytes != Some(0) {
        let count = relay.pass_on(&mut response, &mut writer, left_bytes).await?;
        if count == 0 {
            break;
        }
        left_bytes = left_bytes.map(|left| left - count);
    }
    if let Some(left @ 1..) = left_bytes {
        return Err(broken_off(format!("its body is {left} bytes shorter than announced")));
    }
    writer.finish().await.map_err(|_| RelayFailure::Client)
}

/// Converts the answer of a data server.
pub(super) fn outcome_of(response: &Response) -> FetchOutcome {
    let etag = etag_of(response);
    let range = || response.headers().get("content-range")?.parse::<ContentRange>().ok();
    match response.status() {
        200 => FetchOutcome::Whole { size_bytes: response.content_length(), etag },
        206 => match range() {
            Some(ContentRange::Part { first, last, size_bytes: Some(size_bytes) }) => {
                FetchOutcome::Part { first, last, size_bytes, etag }
            }
            Some(ContentRange::Part { size_bytes: None, .. } | ContentRange::Unsatisfied { .. }) | None => {
                FetchOutcome::Failed(TransferFailure::Refused { status: 206 })
            }
        },
        304 => FetchOutcome::NotModified { etag },
        404 => FetchOutcome::Missing,
        412 => FetchOutcome::PreconditionFailed,
        416 => match range() {
            Some(ContentRange::Unsatisfied { size_bytes }) => FetchOutcome::Unsatisfiable { size_bytes },
            Some(ContentRange::Part { .. }) | None => FetchOutcome::Failed(TransferFailure::Refused { status: 416 }),
        },
        status => FetchOutcome::Failed(failure_of_status(status)),
    }
}
