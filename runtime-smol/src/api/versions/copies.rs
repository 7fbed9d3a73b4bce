//! Sends a client's body to several data servers in one pass. A small body is buffered completely, so that it can be
//! sent to another server after a failure. A larger one is streamed (`streams`).

mod buffered_shards;
mod coded;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use lode_core::api_server::messages::versions::VersionInput;
use lode_core::api_server::messages::{ApiInput, ApiResponse, UploadTerms};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::{OperationId, RequestId};
use lode_core::base::name::ObjectName;
use lode_core::http::digest::RequestedDigests;
use lode_core::http::transfer::pace::Pace;
use lode_core::http::transfer::{BodyFault, TransferFailure, UploadOutcome};
use lode_core::object::{BlobId, Description, Properties};
use lode_core::redundancy::erasure::Shard;
use lode_core::s3_service::{ReceivedBody, Sealing, Stored, describe_body};

use self::buffered_shards::BufferedShards;
use super::super::client_body::ClientBody;
use super::super::node::Node;
use super::copy::{NewBlob, Sent, failed};
use super::incoming::Incoming;
use super::stored_body::StoredBody;
use super::streams::{End, StreamTerms, Streams};
use super::striping::StripeRoom;
use crate::api::buffered::{BufferedBody, Reserved};
use crate::api::slots::client_of;
use crate::base::chunks::ChunkRoom;
use crate::http::server::Exchange;
use crate::node::engine::Engine;

/// The first chunk of a streamed copy. Chunks grow only if the client fills them, so a slow one takes little memory.
const FIRST_STEP_BYTES: usize = 16 * 1024;

/// After this time a chunk goes to the copies although it is not full. Their servers end a body that stalls.
const FILL_TIMEOUT: Duration = Duration::from_secs(1);

/// The body of one PUT. Contains the complete body if that is buffered.
pub(crate) struct CopiesBody {
    body: ClientBody,
    /// What was read and not sent yet.
    beginning: Option<BufferedBody>,
    /// The complete body, until the state machine hears of it.
    whole: Option<(Bytes, Reserved)>,
    /// Whether the whole body was read. `None` while more may be buffered.
    is_whole: Option<Result<bool, BodyFault>>,
    /// Whether reading ahead has stopped before the body proved long enough to be coded.
    may_be_short: bool,
    held: Option<Buffered>,
    /// What the copies of the buffered body are stored as.
    blob: Option<Arc<NewBlob>>,
    /// The shards of the buffered body.
    shards: Option<Arc<BufferedShards>>,
    room: Option<StripeRoom>,
}

/// A complete body in memory.
struct Buffered {
    bytes: Arc<Bytes>,
    /// Each upload keeps this, because it may outlive its request.
    reserved: Arc<Reserved>,
    sent: Sent,
    /// The properties that result from it.
    properties: Properties,
}

/// The copies or shards to send: the data servers, the blob with its description, and the conditions.
pub(super) struct CopiesWanted {
    pub(super) request: RequestId,
    pub(super) targets: Vec<(OperationId, ServerAddress, Option<Shard>)>,
    pub(super) blob: BlobId,
    pub(super) description: Description,
    pub(super) quorum: usize,
    pub(super) terms: UploadTerms,
}

impl CopiesWanted {
    fn all_end(&self, engine: &Engine<Node>, outcome: &UploadOutcome) {
        for (upload, ..) in &self.targets {
            engine.feed(ApiInput::Uploaded { upload: *upload, outcome: outcome.clone() });
        }
    }
}

impl CopiesBody {
    pub(super) fn new(declared_bytes: Option<u64>, digests: RequestedDigests) -> Self {
        Self::from_body(ClientBody::new(declared_bytes, digests))
    }

    /// Creates the body of an S3 upload.
    pub(crate) fn of_s3(body: ReceivedBody) -> Self {
        Self::from_body(ClientBody::of_s3(body))
    }

    /// Creates a body from stored objects.
    pub(crate) fn of_stored(body: StoredBody) -> Self {
        Self::from_body(ClientBody::of_stored(body))
    }

    /// The same body, encrypted if there is a way to do that.
    pub(crate) fn encrypted(self, sealing: Option<Sealing>) -> Self {
        match sealing {
            Some(sealing) => Self { body: self.body.encrypted(sealing), ..self },
            None => self,
        }
    }

    fn from_body(body: ClientBody) -> Self {
        Self {
            body,
            beginning: None,
            whole: None,
            is_whole: None,
            may_be_short: false,
            held: None,
            blob: None,
            shards: None,
            room: None,
        }
    }

    /// The outcome of the PUT that the state machine has answered like this.
    pub(crate) fn stored(&self, response: ApiResponse) -> Stored {
        Stored { response, sums: self.body.sums().copied(), refused: self.body.refused().cloned() }
    }

    /// Sends the body to all servers. The state machine gets the outcome of each copy. The last ones may arrive after
    /// this returns.
    pub(super) async fn send(
        &mut self,
        mut exchange: Option<&mut Exchange>,
        engine: &Engine<Node>,
        wanted: CopiesWanted,
    ) {
        let is_whole = self.hold(exchange.as_deref_mut(), engine, wanted.terms.hold_up_to_bytes).await;
        match (is_whole, wanted.targets.first().and_then(|(.., shard)| shard.map(Shard::code))) {
            (Err(fault), _) => wanted.all_end(engine, &UploadOutcome::BodyFault(fault)),
            (Ok(true), None) => {
                let description = extended(wanted.description, &self.keep_whole(engine, wanted.request).properties);
                self.blob = Some(NewBlob::new(wanted.blob.name(), description));
                for (upload, server, _) in wanted.targets {
                    self.send_again(engine, upload, server, wanted.terms);
                }
            }
            (Ok(true), Some(code)) => {
                let client = exchange.as_deref().map(client_of);
                Box::pin(self.send_buffered_shards(client, engine, code, wanted)).await;
            }
            (Ok(false), None) => Box::pin(self.stream(exchange, engine, wanted)).await,
            (Ok(false), Some(code)) => Box::pin(self.stream_shards(exchange, engine, code, wanted)).await,
        }
    }

    /// Buffers the body up to this limit, unless that was tried before. Returns whether it is complete.
    async fn hold(
        &mut self,
        exchange: Option<&mut Exchange>,
        engine: &Engine<Node>,
        limit_bytes: u64,
    ) -> Result<bool, BodyFault> {
        if let Some(is_whole) = &self.is_whole {
            return is_whole.clone();
        }
        let client = exchange.as_deref().map(client_of);
        if self.beginning.is_none() {
            self.body.share_hashing();
        }
        let beginning = self.beginning.get_or_insert_with(|| BufferedBody::new(Arc::clone(&engine.own.held), client));
        let mut is_whole = self.body.hold(exchange, beginning, limit_bytes).await;
        if let Some(whole) = self.beginning.take_if(|_| is_whole == Ok(true)) {
            let (bytes, _) = self.whole.insert(whole.into_parts());
            is_whole = self.body.digest(bytes).await.map(|()| true);
        }
        self.is_whole.insert(is_whole).clone()
    }

    /// The buffer has the whole body. Tells the state machine, if this is the first time.
    fn keep_whole(&mut self, engine: &Engine<Node>, request: RequestId) -> &Buffered {
        if let Some((whole, reserved)) = self.whole.take() {
            let (sent, properties) = (Sent::digest(&whole), self.describe(engine, request));
            self.held = Some(Buffered { bytes: Arc::new(whole), reserved: Arc::new(reserved), sent, properties });
            engine.feed(ApiInput::BodyHeld { request });
        }
        self.held.as_ref().unwrap_or_else(|| unreachable!("a whole body is in its buffer until it is held"))
    }

    /// Sends the buffered body to one server.
    pub(super) fn send_again(
        &self,
        engine: &Engine<Node>,
        upload: OperationId,
        server: ServerAddress,
        terms: UploadTerms,
    ) {
        let Some((blob, buffered)) = self.blob.clone().zip(self.held.as_ref()) else {
            let failure = TransferFailure::BrokenOff {
                reason: "the body was already passed on and cannot be sent again".to_owned(),
            };
            return engine.feed(ApiInput::Uploaded { upload, outcome: failed(failure, false) });
        };
        let (buffered, reserved, sent) = (Arc::clone(&buffered.bytes), Arc::clone(&buffered.reserved), buffered.sent);
        engine.spawn(move |engine| async move {
            let outcome = blob.store(&engine.own, &server, Some(&buffered), sent, terms.held_patience).await;
            drop(reserved);
            engine.feed(ApiInput::Uploaded { upload, outcome });
        });
    }

    async fn stream(&mut self, exchange: Option<&mut Exchange>, engine: &Engine<Node>, wanted: CopiesWanted) {
        let room = ChunkRoom::of_copies(self.body.declared_bytes());
        let terms = StreamTerms {
            bytes: self.body.declared_bytes(),
            is_described_behind: self.body.is_summed(),
            asks_first: false,
            answer_timeout: wanted.terms.streamed_patience,
        };
        let pace = Pace::new(wanted.quorum, room.lead_bytes() as u64, wanted.terms.standstill_patience);
        let mut streams = Streams::open(engine, &wanted, terms, pace);
        let incoming = Incoming::new(&mut self.body, exchange, self.beginning.take());
        match pass_on(incoming, &room, &mut streams).await {
            Err(fault) => streams.body_fault(&fault).await,
            Ok(sent) if streams.may_count() => {
                streams.finish(&[End { sent, whole: sent, properties: self.describe(engine, wanted.request) }]);
            }
            Ok(_) => streams.give_up().await,
        }
    }

    /// Sends the properties that result from the complete body to the state machine, and returns them. This must happen
    /// before a copy is stored.
    fn describe(&self, engine: &Engine<Node>, request: RequestId) -> Properties {
        let Some(sums) = self.body.sums() else { return Properties::default() };
        let properties = describe_body(sums, self.body.tags());
        if !properties.is_empty() {
            engine.feed(VersionInput::Described { request, properties: properties.clone() }.into());
        }
        properties
    }
}

/// Passes the body on, as long as enough streams are left.
async fn pass_on(mut incoming: Incoming<'_>, room: &ChunkRoom, streams: &mut Streams<'_>) -> Result<Sent, BodyFault> {
    let mut step_bytes = FIRST_STEP_BYTES;
    while !incoming.has_ended() && streams.may_count() {
        let chunk = incoming.next(step_bytes, FILL_TIMEOUT).await?;
        if chunk.len() == step_bytes {
            step_bytes = room.step_bytes().min(2 * step_bytes);
        }
        streams.give(&chunk).await;
    }
    Ok(incoming.sent())
}

/// The description with these properties as well. If they are too long, the state machine refuses the request.
fn extended(description: Description, properties: &Properties) -> Description {
    let mut all = description.properties().clone();
    if !properties.is_empty() && all.extend(properties).is_ok() {
        description.with_properties(all)
    } else {
        description
    }
}

/// Stores an empty blob with this description on all servers.
pub(in super::super) fn store_marker(
    engine: &Engine<Node>,
    copies: Vec<(OperationId, ServerAddress)>,
    name: &ObjectName,
    description: Description,
    timeout: Duration,
) {
    let sent = Sent::digest(&[]);
    let blob = NewBlob::new(name.clone(), description);
    for (upload, server) in copies {
        let blob = Arc::clone(&blob);
        engine.spawn(move |engine| async move {
            let outcome = blob.store(&engine.own, &server, None, sent, timeout).await;
            engine.feed(ApiInput::Uploaded { upload, outcome });
        });
    }
}
