//! The connection to a client as the [`Exchange`](s3_service::Exchange) of the core's rules of S3.

use std::sync::Arc;

use http_types::StatusCode;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{NewVersion, VersionOperation};
use lode_core::http::refusal::Refusal;
use lode_core::s3::answer::Deletion;
use lode_core::s3::body::ObjectToDelete;
use lode_core::s3::error::{ErrorCode, S3Error};
use lode_core::s3_service;
use lode_core::s3_service::{
    BoxFuture, Head, HeadOf, Note, ReceivedBody, RequestBody, Response, Sealing, Source, Stored,
};

use super::auth::note_login;
use super::node::Node;
use super::replies::reply_of;
use super::slots::{Class, Slot, client_of};
use super::versions::{CopiesBody, FirstBytes, carry_out};
use crate::http::body::BodyError;
use crate::http::server::{
    BodyWriter, ErrorSaid, Exchange, NamedObject, Operation, Outcome, RespondError, ResponseHead,
};
use crate::node::documents::{DocumentError, Reservation};
use crate::node::engine::Engine;
use crate::node::request;

/// The operation of all visits to websites, in logs and metrics.
pub(super) const WEBSITE: &str = "website";

/// The client of one request.
pub(super) struct Client<'a> {
    engine: &'a Arc<Engine<Node>>,
    /// `None` once the response has begun.
    pub(super) waiting: Option<Box<Exchange>>,
    /// Set while a response of unknown length is sent.
    writer: Option<BodyWriter>,
    place: Option<Slot<'a>>,
    /// The memory for the document in the request's body, if that is a long one.
    document: Option<Box<Reservation<'a>>>,
}

impl<'a> Client<'a> {
    pub(super) const fn new(engine: &'a Arc<Engine<Node>>, exchange: Box<Exchange>) -> Self {
        Self { engine, waiting: Some(exchange), writer: None, place: None, document: None }
    }

    /// Sends what is left of the response.
    pub(super) async fn finish(mut self, response: Response) {
        // A client that does not read its response must not keep this from others.
        self.document = None;
        let writer = match (response, self.waiting.take()) {
            (Response::Reply(reply), Some(exchange)) => {
                unless_gone(exchange.respond(head_of(&reply.head), &reply.body).await);
                return;
            }
            (Response::Located(response), Some(exchange)) => {
                return request::respond(*exchange, reply_of(response)).await;
            }
            (Response::Head { head, length_bytes }, Some(exchange)) => {
                unless_gone(exchange.start(head_of(&head), Some(length_bytes)))
            }
            (_, _) => self.writer.take(),
        };
        if let Some(writer) = writer {
            unless_gone(writer.finish().await);
        }
    }
}

/// What a client is told if its body was not read.
pub(super) fn s3_error_of(error: impl Into<DocumentError>) -> S3Error {
    let error = error.into();
    let code = match &error {
        DocumentError::NoMemory | DocumentError::Stalled | DocumentError::Body(BodyError::Displaced) => {
            ErrorCode::SlowDown
        }
        DocumentError::Body(BodyError::Stalled { .. } | BodyError::TooSlow { .. }) => ErrorCode::RequestTimeout,
        DocumentError::Body(BodyError::Revoked) => ErrorCode::AccessDenied,
        DocumentError::Body(
            BodyError::CutShort | BodyError::Chunk(_) | BodyError::TooLarge { .. } | BodyError::Io(_),
        ) => ErrorCode::IncompleteBody,
    };
    S3Error::new(code).with_message(error.to_string())
}

impl RequestBody for Exchange {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, S3Error>> {
        Box::pin(async { self.read_body(into).await.map_err(s3_error_of) })
    }
}

impl RequestBody for Client<'_> {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, S3Error>> {
        match (self.waiting.as_deref_mut(), &mut self.document) {
            (Some(exchange), None) => exchange.read(into),
            (Some(exchange), Some(document)) => {
                Box::pin(async move { document.read(exchange, into).await.map_err(s3_error_of) })
            }
            (None, _) => Box::pin(async { Err(ErrorCode::IncompleteBody.into()) }),
        }
    }

    fn reserve_document(&mut self, bytes: usize) -> BoxFuture<'_, Result<(), S3Error>> {
        let engine = self.engine;
        let client = self.waiting.as_deref().map(client_of);
        Box::pin(async move {
            let client = client.ok_or(ErrorCode::IncompleteBody)?;
            self.document = Some(Box::new(engine.own.documents.reserve(client, bytes).await.map_err(s3_error_of)?));
            Ok(())
        })
    }
}

impl s3_service::Exchange for Client<'_> {
    fn take_place(&mut self) -> Result<(), Refusal> {
        let slots = &self.engine.own.slots;
        self.place = self.waiting.as_deref().map(|exchange| slots.take(Class::Client, exchange)).transpose()?;
        Ok(())
    }

    fn take_listener_place(&mut self) -> Result<(), S3Error> {
        let taken = self.waiting.as_deref().map(|exchange| self.engine.own.slots.take(Class::Listener, exchange));
        let message = "Too many clients are listening for events on this server. Disconnect some, or use a webhook.";
        self.place = taken.transpose().map_err(|_| S3Error::new(ErrorCode::SlowDown).with_message(message))?;
        Ok(())
    }

    fn receive(&mut self, new: NewVersion, body: ReceivedBody, sealing: Option<Sealing>) -> BoxFuture<'_, Stored> {
        // The fields of a form were read, and its file may take hours.
        self.document = None;
        let (put, mut body) = (Box::new(VersionOperation::Put(new).into()), CopiesBody::of_s3(body).encrypted(sealing));
        Box::pin(async move {
            let no_head = |_: &_| unreachable!("a PUT does not return an object");
            let response = carry_out(self.engine, &mut self.waiting, put, Some(&mut body), no_head).await;
            body.stored(response.unwrap_or_else(|| unreachable!("a PUT ends with a response")))
        })
    }

    fn get<'a>(&'a mut self, get: VersionOperation, head: HeadOf<'a>) -> BoxFuture<'a, Option<ApiResponse>> {
        Box::pin(carry_out(self.engine, &mut self.waiting, Box::new(get.into()), None, move |found| {
            head_of(&head(found))
        }))
    }

    fn send(&mut self, head: Head, sources: Vec<Source>) -> BoxFuture<'_, Result<(), Refusal>> {
        Box::pin(async move {
            let first = FirstBytes::open(self.engine, sources, self.waiting.as_deref().map(client_of)).await?;
            let start = |exchange: Box<Exchange>| exchange.start(head_of(&head), Some(first.length_bytes()));
            if let Some(writer) = self.waiting.take().map(start).and_then(unless_gone) {
                first.pass_on(writer).await;
            }
            Ok(())
        })
    }

    fn begin(&mut self, head: Head) {
        self.writer = self.waiting.take().and_then(|exchange| unless_gone(exchange.start(head_of(&head), None)));
    }

    fn write<'a>(&'a mut self, bytes: &'a [u8]) -> BoxFuture<'a, bool> {
        Box::pin(async {
            if let Some(mut writer) = self.writer.take() {
                self.writer = unless_gone(writer.write_all(bytes).await).map(|()| writer);
            }
            self.writer.is_some()
        })
    }

    fn add_header(&mut self, name: &str, value: &str) {
        if let Some(exchange) = &mut self.waiting {
            exchange.add_header_to_answer(name, value);
        }
    }

    fn note(&mut self, note: Note<'_>) {
        let noted = self.waiting.as_deref().map(Exchange::noted);
        let Some(noted) = noted.or_else(|| self.writer.as_ref().map(BodyWriter::noted)) else { return };
        let is_audited = self.engine.own.audit.is_some();
        match note {
            Note::Operation(name) => noted.note_label(name),
            Note::Administration(name) => {
                noted.note_label(name);
                noted.note_administration(
                    name,
                    self.waiting.as_ref().map_or(&[], |exchange| exchange.target().as_bytes()),
                );
            }
            Note::Login { key, is_root } => note_login(self.engine, noted, key, is_root),
            Note::LateError(error) => noted.note_outcome(Outcome::LateError(error.code().as_str())),
            Note::FormKey(key) if is_audited => {
                let object = NamedObject { key: key.to_string(), version: None, error: None };
                noted.note_outcome(Outcome::Objects(vec![object]));
            }
            Note::Deletions(objects, outcomes) if is_audited => {
                noted.note_outcome(Outcome::Objects(objects.iter().zip(outcomes).map(named).collect()));
            }
            Note::Subject { bucket, key } => noted.note_subject(bucket, key),
            Note::Page { bucket, key } if !is_audited => noted.note_subject(bucket, key),
            Note::Page { bucket, key } => {
                let (bucket, key) = (Some(bucket.to_string()), key.map(ToString::to_string));
                noted.note_operation(Operation { name: WEBSITE.into(), bucket, key, ..Operation::default() });
            }
            Note::FormKey(_) | Note::Deletions(..) | _ => {}
        }
    }
}

/// What the audit log says about one object of a request.
fn named((object, outcome): (&ObjectToDelete, &Deletion)) -> NamedObject {
    let error = match outcome {
        Deletion::Deleted { .. } => None,
        Deletion::Failed { error, .. } => Some(error.code().as_str()),
    };
    NamedObject { key: object.key.to_string(), version: object.version.as_ref().map(|id| id.as_str().into()), error }
}

fn head_of(head: &Head) -> ResponseHead {
    let status = StatusCode::try_from(head.status()).unwrap_or(StatusCode::InternalServerError);
    let mut all = head.headers().fold(ResponseHead::new(status), |all, (name, value)| all.text_header(name, value));
    all = head.raw_headers().fold(all, |all, (name, value)| all.raw_header(name, value));
    if let Some(error) = head.error() {
        all = all
            .telling(ErrorSaid { code: error.code().as_str().into(), message: error.message_for_operators().into() });
    }
    if head.is_quiet() { all.sent_as_ok() } else { all }
}

fn unless_gone<T>(sent: Result<T, RespondError>) -> Option<T> {
    sent.inspect_err(|error| tracing::debug!(%error, "a client did not receive its answer")).ok()
}
