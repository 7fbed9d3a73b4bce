//! Sends objects that consist of extents, or are encrypted.

use std::sync::Arc;

use http_types::StatusCode;
use lode_core::api_server::messages::versions::{ObjectInExtents, VersionHead};
use lode_core::auth::fair_share;
use lode_core::http::refusal::Refusal;
use lode_core::s3_service::{Entrance, Head, Service, Source};

use super::super::client::Client;
use super::super::node::Node;
use super::super::replies;
use super::reading::Unreadable;
use super::stored_body::StoredBody;
use crate::http::server::{BodyWriter, Exchange, HeadCopy};
use crate::node::engine::Engine;
use crate::node::reply::Reply;
use crate::node::request;

/// Sends such an object to a client of the plain interface.
pub(super) async fn send_plainly(
    engine: &Arc<Engine<Node>>,
    service: &Service,
    exchange: Box<Exchange>,
    found: Box<ObjectInExtents>,
) {
    let head_of = |found: &VersionHead| {
        let head = replies::version_head(found);
        head.headers().fold(Head::new(head.status().into()), |all, (name, value)| all.header(name, value))
    };
    let (head, mut client) = (HeadCopy::from_exchange(&exchange), Client::new(engine, exchange));
    let sent = service.send_pieces(&head.request(&[], Entrance::Plain), &mut client, found, None, &head_of).await;
    match client.waiting.zip(sent.transpose()) {
        Some((exchange, Ok(response))) => replies::respond(*exchange, response).await,
        Some((exchange, Err(error))) => {
            let status = StatusCode::try_from(error.status()).unwrap_or(StatusCode::InternalServerError);
            request::respond(*exchange, Reply::error(status, "encrypted", error.message())).await;
        }
        None => {}
    }
}

/// The body of a response, whose first bytes are on their way. So a failure until then has a proper status.
pub(in super::super) struct FirstBytes {
    body: StoredBody,
}

impl FirstBytes {
    /// # Errors
    /// If the first source cannot be read.
    pub(in super::super) async fn open(
        engine: &Arc<Engine<Node>>,
        sources: Vec<Source>,
        client: Option<fair_share::Client>,
    ) -> Result<Self, Refusal> {
        let mut body = StoredBody::new(Arc::clone(engine), sources, Vec::new()).for_client(client);
        body.check().await?;
        Ok(Self { body })
    }

    /// The length of the whole body.
    pub(in super::super) const fn length_bytes(&self) -> u64 {
        self.body.length_bytes()
    }

    /// Reads the next bytes, at least one.
    ///
    /// # Errors
    /// If the body breaks off, or has ended.
    pub(in super::super) async fn read<'a>(&mut self, into: &'a mut [u8]) -> Result<&'a [u8], Refusal> {
        let count = self.body.read(into).await?;
        into.get(..count).filter(|_| count > 0).ok_or_else(|| Unreadable::BrokenOff.into())
    }

    /// Passes the body on. If it breaks off, so does the response.
    pub(in super::super) async fn pass_on(self, mut writer: BodyWriter) {
        match self.body.send_to(&mut writer).await {
            Ok(()) => {}
            Err(Unreadable::ClientGone) => return tracing::debug!("a client disconnected"),
            Err(reason) => return tracing::warn!(%reason, "an object was not sent completely"),
        }
        if let Err(error) = writer.finish().await {
            tracing::debug!(%error, "a client disconnected");
        }
    }
}
