//! Sends a client's body to several data servers in one pass. A small body is buffered completely, so that it can be
//! sent to another server after a failure. A larger one is streamed (`streams`).

use std::sync::Arc;
use std::time::Duration;

use lode_core::address::ServerAddress;
use lode_core::api_server::messages::versions::VersionInput;
use lode_core::api_server::messages::{ApiInput, ApiResponse, UploadTerms};
use lode_core::catalog::{Description, Properties};
use lode_core::checksum::Checksum;
use lode_core::digest::RequestedDigests;
use lode_core::id::{OperationId, RequestId};
use lode_core::name::ObjectName;
use lode_core::s3::service::{ReceivedBody, Sealing, Stored, describe_body};
use lode_core::transfer::{BodyFault, TransferFailure, UploadOutcome};

use super::super::client_body::ClientBody;
use super::super::held::HeldBody;
use super::super::node::Node;
use super::super::places::client_of;
use super::copy::{NewBlob, Sent, failed};
use super::stored_body::StoredBody;
use super::streams::{StreamTerms, Streams};

use crate::engine::Engine;
use crate::http::server::Exchange;
use crate::pieces::PieceRoom;

/// The body of one PUT. Contains the complete body if that is buffered.
pub(crate) struct CopiesBody {
    body: ClientBody,
    /// Boxed, because it takes 2 KiB and the body is moved often.
    checksum: Box<blake3::Hasher>,
    held: Option<(Arc<NewBlob>, Arc<HeldBody>, Sent)>,
}

/// The copies to send: the data servers, the name and description of the blob, and the conditions.
pub(super) struct CopiesWanted {
    pub(super) request: RequestId,
    pub(super) copies: Vec<(OperationId, ServerAddress)>,
    pub(super) name: ObjectName,
    pub(super) description: Description,
    pub(super) quorum: usize,
    pub(super) terms: UploadTerms,
}

impl CopiesBody {
    pub(super) fn new(declared_bytes: Option<u64>, digests: RequestedDigests) -> Self {
        Self::of(ClientBody::new(declared_bytes, digests))
    }

    /// Creates the body of an S3 upload.
    pub(crate) fn of_s3(body: ReceivedBody) -> Self {
        Self::of(ClientBody::of_s3(body))
    }

    /// Creates a body from stored objects.
    pub(crate) fn of_stored(body: StoredBody) -> Self {
        Self::of(ClientBody::of_stored(body))
    }

    /// The same body, encrypted if there is a way to do that.
    pub(crate) fn encrypted(self, sealing: Option<Sealing>) -> Self {
        match sealing {
            Some(sealing) => Self { body: self.body.encrypted(sealing), ..self },
            None => self,
        }
    }

    fn of(body: ClientBody) -> Self {
        Self { body, checksum: Box::default(), held: None }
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
        let CopiesWanted { request, copies, name, description, quorum, terms } = wanted;
        let mut beginning = HeldBody::new(Arc::clone(&engine.own.held), exchange.as_deref().map(client_of));
        let held = self.body.hold(exchange.as_deref_mut(), &mut beginning, terms.hold_up_to_bytes).await;
        self.checksum.update(beginning.bytes());
        match held {
            Ok(true) => {
                let blob = NewBlob::new(name, extended(description, &self.describe(engine, request)));
                self.held = Some((blob, Arc::new(beginning), self.sent()));
                engine.feed(ApiInput::BodyHeld { request });
                for (upload, server) in copies {
                    self.send_again(engine, upload, server, terms);
                }
            }
            Ok(false) => {
                let room = PieceRoom::of_copies(self.body.declared_bytes());
                let terms = StreamTerms {
                    blob: NewBlob::new(name, description),
                    bytes: self.body.declared_bytes(),
                    is_described_behind: self.body.is_summed(),
                    lead_bytes: room.lead_bytes(),
                    quorum,
                    answer_timeout: terms.streamed_patience,
                    standstill_timeout: terms.standstill_patience,
                };
                let streams = Streams::open(engine, copies, terms);
                Box::pin(self.stream(exchange, beginning, &room, streams, (engine, request))).await;
            }
            Err(fault) => {
                for (upload, _) in copies {
                    engine.feed(ApiInput::Uploaded { upload, outcome: UploadOutcome::BodyFault(fault.clone()) });
                }
            }
        }
    }

    /// Sends the buffered body to one server.
    pub(super) fn send_again(
        &self,
        engine: &Engine<Node>,
        upload: OperationId,
        server: ServerAddress,
        terms: UploadTerms,
    ) {
        let Some((blob, held, sent)) = self.held.clone() else {
            let failure = TransferFailure::BrokenOff {
                reason: "the body was already passed on and cannot be sent again".to_owned(),
            };
            return engine.feed(ApiInput::Uploaded { upload, outcome: failed(failure, false) });
        };
        engine.spawn(move |engine| async move {
            let outcome = blob.store(&engine.own, &server, Some(&held), sent, terms.held_patience).await;
            engine.feed(ApiInput::Uploaded { upload, outcome });
        });
    }

    async fn stream(
        &mut self,
        exchange: Option<&mut Exchange>,
        beginning: HeldBody,
        room: &PieceRoom,
        mut streams: Streams<'_>,
        (engine, request): (&Engine<Node>, RequestId),
    ) {
        if !beginning.bytes().is_empty() {
            streams.give(beginning.bytes()).await;
        }
        drop(beginning);
        match self.pass_on(exchange, room, &mut streams).await {
            Err(fault) => streams.body_fault(&fault).await,
            Ok(()) if streams.may_count() => {
                let properties = self.describe(engine, request);
                streams.finish(self.sent(), &properties);
            }
            Ok(()) => streams.give_up().await,
        }
    }

    /// Reads the rest of the body and passes it on. The last piece is sent only after the whole body was checked
    /// against the client's digests.
    async fn pass_on(
        &mut self,
        mut exchange: Option<&mut Exchange>,
        room: &PieceRoom,
        streams: &mut Streams<'_>,
    ) -> Result<(), BodyFault> {
        let mut piece = room.first_buffer();
        while !self.body.is_all() && streams.may_count() {
            let count = self.body.take(exchange.as_deref_mut(), &mut piece).await?;
            if count == 0 {
                break;
            }
            if self.body.is_all() {
                self.body.verify()?;
            }
            let taken = piece.get(..count).unwrap_or_default();
            self.checksum.update(taken);
            streams.give(taken).await;
            room.grow(&mut piece, count);
        }
        // If the body was not read to its end, a difference says nothing about the client.
        if streams.may_count() { self.body.verify() } else { Ok(()) }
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

    fn sent(&self) -> Sent {
        Sent { size_bytes: self.body.taken_bytes(), checksum: Checksum::new(*self.checksum.finalize().as_bytes()) }
    }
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
    patience: Duration,
) {
    let sent = Sent { size_bytes: 0, checksum: Checksum::new(*blake3::hash(&[]).as_bytes()) };
    let blob = NewBlob::new(name.clone(), description);
    for (upload, server) in copies {
        let blob = Arc::clone(&blob);
        engine.spawn(move |engine| async move {
            let outcome = blob.store(&engine.own, &server, None, sent, patience).await;
            engine.feed(ApiInput::Uploaded { upload, outcome });
        });
    }
}
