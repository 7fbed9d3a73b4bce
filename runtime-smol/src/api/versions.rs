//! Handles requests about versions, which need a catalog, from the request's head to the last byte of the response.

mod copies;
mod copy;
mod decoding_room;
mod encrypted;
mod extents;
mod fetch;
mod fetch_shard;
mod fetches;
mod incoming;
mod joining;
mod paced;
mod parse;
mod reading;
mod relaying;
mod sink;
mod source_reading;
mod stored_body;
mod streams;
mod striping;
mod traffic;

use std::pin::pin;
use std::sync::Arc;

use futures::future::{BoxFuture, Either, select};
use lode_core::api_server::messages::versions::{
    NewVersion, VersionEffect, VersionHead, VersionOperation, VersionResponse,
};
use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation, ApiResponse, RelayFailure};
use lode_core::http::refusal::Refusal;
use lode_core::http::select::Content;
use lode_core::s3_service::{Service, Stored};

pub(crate) use self::copies::CopiesBody;
use self::copies::CopiesWanted;
pub(super) use self::copies::store_marker;
use self::decoding_room::DecodingRoom;
pub(super) use self::extents::FirstBytes;
use self::fetches::Fetches;
pub(super) use self::parse::parse;
use self::relaying::Relaying;
use self::sink::Sink;
pub(super) use self::stored_body::StoredBody;
use super::auth::Admitted;
use super::node::Node;
use super::replies;
use super::slots::client_of;
use crate::base::mailbox::Mailbox;
use crate::http::server::{BodyWriter, Exchange, ResponseHead};
use crate::node::engine::Engine;
use crate::node::reply::Reply;
use crate::node::request;

/// A request about versions that the state machine is processing. If this is dropped early, because the client
/// disconnected or the server is stopping, the state machine is informed.
struct VersionTask<'a> {
    engine: &'a Engine<Node>,
    mailbox: Mailbox<ApiEffect>,
    /// A reference, as the body and the work on it are stored elsewhere. So a read, which needs little memory, stays
    /// small.
    body: Option<&'a mut CopiesBody>,
    answer: Answer,
    fetches: Fetches<'a>,
    /// That of a read, between two relays.
    room: Option<DecodingRoom>,
    over: bool,
}

/// How much of the response was sent to the client.
enum Answer {
    /// Nothing.
    Waiting(Box<Exchange>),
    /// The head was sent, or waits for the first chunk of the body.
    Begun { writer: BodyWriter, left_bytes: u64 },
    /// The response is complete, or there is no client.
    Over,
}

impl Answer {
    /// The client, while it can still send a body.
    fn client(&mut self) -> Option<&mut Exchange> {
        match self {
            Self::Waiting(exchange) => Some(exchange),
            Self::Begun { .. } | Self::Over => None,
        }
    }
}

/// Passes the operation to the state machine, and carries out its effects until the client has its response.
pub(super) async fn serve(
    engine: &Arc<Engine<Node>>,
    service: &Service,
    exchange: Exchange,
    mut operation: Box<ApiOperation>,
    admitted: Admitted,
) {
    let mut body = None;
    if let ApiOperation::Version(VersionOperation::Put(new)) = &mut *operation {
        let digests = match request::digests(&exchange).and_then(|digests| admitted.add_to(digests)) {
            Ok(digests) => digests,
            Err(error) => return request::respond(exchange, Reply::misunderstood(&error)).await,
        };
        let writer = admitted.writer.as_ref().unwrap_or(service);
        match Box::pin(writer.plain_encryption(&new.path.bucket)).await {
            Ok(None) => {}
            Ok(Some(encryption)) => {
                return Box::pin(encrypted::put(engine, writer, exchange, new.clone(), digests, encryption)).await;
            }
            Err(error) => return request::respond(exchange, encrypted::reply_to(&error)).await,
        }
        body = Some(Box::new(CopiesBody::new(new.declared_bytes, digests)));
        if let Err(refusal) = Box::pin(writer.prepare_plain_put(new)).await {
            return request::respond(exchange, Reply::refusal(&refusal)).await;
        }
    }
    if let (Some(writer), ApiOperation::Version(operation)) = (&admitted.writer, &*operation)
        && let Err(refusal) = writer.note_plain_change(operation).await
    {
        return request::respond(exchange, Reply::refusal(&refusal)).await;
    }
    let mut waiting = Some(Box::new(exchange));
    let is_removal = matches!(*operation, ApiOperation::Version(VersionOperation::Remove { .. }));
    if let (Some(writer), ApiOperation::Version(operation)) = (&admitted.writer, &mut *operation) {
        writer.attribute(operation);
    }
    let response = carry_out(engine, &mut waiting, operation, body.as_deref_mut(), replies::version_head).await;
    // A version that is gone may have been removed by an earlier attempt of this client.
    if is_removal
        && matches!(response, Some(ApiResponse::Version(_) | ApiResponse::Refused(Refusal::NoSuchVersion)))
        && let Err(unknown) = Box::pin(service.log_for_client()).await
        && let Some(exchange) = waiting.take()
    {
        return request::respond(*exchange, Reply::unknown_outcome(unknown)).await;
    }
    match waiting.zip(response) {
        // Boxed, so that the future for other objects stays small.
        Some((exchange, ApiResponse::Version(VersionResponse::Pieces(found)))) => {
            Box::pin(extents::send_plainly(engine, service, exchange, found)).await;
        }
        Some((exchange, response)) => replies::respond(*exchange, response).await,
        None => {}
    }
}

/// Passes the operation to the state machine and carries out its effects. If the machine relays content, this takes the
/// client and sends it, with the head that `head_of` creates. Otherwise it returns the response.
pub(super) async fn carry_out(
    engine: &Engine<Node>,
    client: &mut Option<Box<Exchange>>,
    operation: Box<ApiOperation>,
    body: Option<&mut CopiesBody>,
    head_of: impl Fn(&VersionHead) -> ResponseHead,
) -> Option<ApiResponse> {
    let mut task = VersionTask::begin(engine, operation, body, client.take().map_or(Answer::Over, Answer::Waiting));
    let response = task.run(head_of).await;
    if let Answer::Waiting(exchange) = std::mem::replace(&mut task.answer, Answer::Over) {
        *client = response.is_some().then_some(exchange);
    }
    response
}

/// Runs an operation that neither takes nor sends a body. The future is boxed, so that those of requests that seldom ask stay
/// small.
pub(super) fn ask(engine: &Engine<Node>, operation: VersionOperation) -> BoxFuture<'_, ApiResponse> {
    Box::pin(without_client(engine, Box::new(operation.into()), None))
}

/// Stores a body that no client sends.
pub(super) async fn store(engine: &Engine<Node>, new: NewVersion, mut body: CopiesBody) -> Stored {
    let response = without_client(engine, Box::new(VersionOperation::Put(new).into()), Some(&mut body)).await;
    body.stored(response)
}

async fn without_client(
    engine: &Engine<Node>,
    operation: Box<ApiOperation>,
    body: Option<&mut CopiesBody>,
) -> ApiResponse {
    let mut task = VersionTask::begin(engine, operation, body, Answer::Over);
    let response = task.run(|_| unreachable!("a head is sent only to a client")).await;
    response.unwrap_or_else(|| unreachable!("an operation that sends no body ends with a response"))
}

impl<'a> VersionTask<'a> {
    fn begin(
        engine: &'a Engine<Node>,
        operation: Box<ApiOperation>,
        body: Option<&'a mut CopiesBody>,
        answer: Answer,
    ) -> Self {
        let mailbox = engine.mailboxes.open();
        engine.feed(ApiInput::Request { request: mailbox.request(), operation });
        Self { engine, mailbox, body, answer, fetches: Fetches::default(), room: None, over: false }
    }

    /// Carries out the effects of the state machine until the request is complete. Returns the response, if it was not
    /// sent yet.
    async fn run(&mut self, head_of: impl Fn(&VersionHead) -> ResponseHead) -> Option<ApiResponse> {
        while !self.over {
            let effect = match select(pin!(self.engine.next_effect(&self.mailbox)), pin!(self.fetches.first())).await {
                Either::Left((effect, _)) => effect,
                Either::Right(((fetch, outcome), _)) => {
                    self.engine.feed(ApiInput::Fetched { fetch, outcome });
                    continue;
                }
            };
            match effect {
                ApiEffect::Version(VersionEffect::UploadCopies {
                    request,
                    copies,
                    blob,
                    description,
                    quorum,
                    terms,
                }) => {
                    let targets = copies.into_iter().map(|(upload, server)| (upload, server, None)).collect();
                    Box::pin(self.upload(CopiesWanted { request, targets, blob, description, quorum, terms })).await;
                }
                ApiEffect::Version(VersionEffect::UploadShards {
                    request,
                    shards,
                    blob,
                    description,
                    quorum,
                    terms,
                }) => {
                    let targets =
                        shards.into_iter().map(|(upload, server, shard)| (upload, server, Some(shard))).collect();
                    Box::pin(self.upload(CopiesWanted { request, targets, blob, description, quorum, terms })).await;
                }
                ApiEffect::Version(VersionEffect::ReadAhead { read, bytes, .. }) => {
                    if let Some(body) = &mut self.body {
                        Box::pin(body.read_ahead(self.answer.client(), self.engine, read, bytes)).await;
                    }
                }
                ApiEffect::Upload { upload, server, terms, .. } => {
                    if let Some(body) = &self.body {
                        body.send_again(self.engine, upload, server, terms);
                    }
                }
                ApiEffect::Version(
                    effect @ (VersionEffect::Fetch { .. }
                    | VersionEffect::FetchShard { .. }
                    | VersionEffect::Relay { .. }
                    | VersionEffect::RelayShards { .. }),
                ) => {
                    let Some((relaying, head)) = self.fetches.carry_out(self.engine, effect) else {
                        continue;
                    };
                    // Boxed, so that the futures of all other operations stay small.
                    if let Err(refusal) = Box::pin(self.relay(relaying, head, &head_of)).await {
                        return Some(ApiResponse::Refused(refusal));
                    }
                }
                ApiEffect::Version(VersionEffect::BreakOff { .. }) => self.over = true,
                ApiEffect::Respond { response, .. } => {
                    self.over = true;
                    return Some(response);
                }
                ApiEffect::Bus(_)
                | ApiEffect::AskDirectly { .. }
                | ApiEffect::Challenge { .. }
                | ApiEffect::ChallengeDisk { .. }
                | ApiEffect::RouteDisk { .. }
                | ApiEffect::Remove { .. }
                | ApiEffect::Fetch { .. }
                | ApiEffect::Relay { .. }
                | ApiEffect::Upkeep(_)
                | ApiEffect::Version(VersionEffect::AskCatalog { .. } | VersionEffect::StoreMarker { .. }) => {
                    unreachable!("these effects belong to other requests, or to none")
                }
            }
        }
        None
    }

    async fn upload(&mut self, wanted: CopiesWanted) {
        if let Some(body) = &mut self.body {
            body.send(self.answer.client(), self.engine, wanted).await;
        }
    }

    async fn relay(
        &mut self,
        mut relaying: Relaying,
        head: Option<VersionHead>,
        head_of: &impl Fn(&VersionHead) -> ResponseHead,
    ) -> Result<(), Refusal> {
        let mut room = self.room.take().unwrap_or_else(|| {
            DecodingRoom::new(&self.engine.own.decoding, self.answer.client().as_deref().map(client_of))
        });
        if head.is_some() && !room.take(relaying.decoding_bytes()).await {
            self.over = true;
            self.engine.feed(relaying.end(Err(RelayFailure::Client)));
            return Err(Refusal::Busy);
        }
        let head = head.map(|head| (length_of(&head.object.content), head_of(&head)));
        let outcome = self.pass_on(&mut relaying, &mut room, head).await;
        self.room = Some(room);
        self.over = !matches!(&outcome, Err(RelayFailure::Server(_)));
        self.engine.feed(relaying.end(outcome));
        Ok(())
    }

    /// Passes on the fetched data. `head` contains the length of the whole body and the head of the response.
    async fn pass_on(
        &mut self,
        relaying: &mut Relaying,
        room: &mut DecodingRoom,
        head: Option<(u64, ResponseHead)>,
    ) -> Result<(), RelayFailure> {
        let answer = std::mem::replace(&mut self.answer, Answer::Over);
        let (mut writer, mut left_bytes) = match (answer, head) {
            (Answer::Waiting(exchange), Some((length_bytes, head))) => {
                let start = exchange.start(head, Some(length_bytes));
                (start.map_err(|_| RelayFailure::Client)?, length_bytes)
            }
            (Answer::Begun { writer, left_bytes }, _) => (writer, left_bytes),
            (Answer::Waiting(_), None) | (Answer::Over, _) => return Err(RelayFailure::Client),
        };
        while left_bytes > 0 {
            match relaying.pour(&mut Sink::Client(&mut writer), left_bytes, room).await {
                Ok(count) => left_bytes -= count as u64,
                Err(failure) => {
                    self.answer = Answer::Begun { writer, left_bytes };
                    return Err(failure);
                }
            }
        }
        writer.finish().await.map_err(|_| RelayFailure::Client)
    }
}

impl Drop for VersionTask<'_> {
    fn drop(&mut self) {
        if !self.over {
            self.engine.feed(ApiInput::RequestGone { request: self.mailbox.request() });
        }
    }
}

fn length_of(content: &Content) -> u64 {
    content.body().map_or(0, |(_, length_bytes)| length_bytes)
}
