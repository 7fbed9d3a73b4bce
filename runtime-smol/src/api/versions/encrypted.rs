//! Answers a PUT of the HTTP API whose object must be encrypted.

use std::sync::Arc;

use http_types::StatusCode;
use lode_core::api_server::messages::versions::NewVersion;
use lode_core::http::digest::RequestedDigests;
use lode_core::http::refusal::RETRY_AFTER;
use lode_core::s3_service::{EncryptedVersion, PlainEncryption, PlainError, Service};

use super::super::client::Client;
use super::super::node::Node;
use crate::http::server::Exchange;
use crate::node::engine::Engine;
use crate::node::reply::Reply;
use crate::node::request;

pub(super) async fn put(
    engine: &Arc<Engine<Node>>,
    writer: &Service,
    exchange: Exchange,
    new: NewVersion,
    digests: RequestedDigests,
    encryption: PlainEncryption,
) {
    let mut client = Client::new(engine, Box::new(exchange));
    let reply = match writer.put_encrypted(&mut client, new, digests, encryption).await {
        Ok(EncryptedVersion { version, etag }) => {
            let reply = Reply::empty(StatusCode::Ok).header("x-lode-version", &version.to_string());
            etag.into_iter().fold(reply, |reply, etag| reply.header("etag", &etag.to_string()))
        }
        Err(error) => reply_to(&error),
    };
    if let Some(exchange) = client.waiting {
        request::respond(*exchange, reply).await;
    }
}

pub(super) fn reply_to(error: &PlainError) -> Reply {
    let status = StatusCode::try_from(error.status).unwrap_or(StatusCode::InternalServerError);
    let reply = Reply::error(status, error.code, &error.message);
    if status == StatusCode::ServiceUnavailable {
        return reply.header("retry-after", &RETRY_AFTER.as_secs().to_string());
    }
    reply
}
