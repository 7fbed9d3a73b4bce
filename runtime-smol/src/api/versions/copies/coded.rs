//! Streams a client's body as shards, one to each data server.

use std::time::Duration;

use lode_core::api_server::messages::versions::VersionInput;
use lode_core::base::id::OperationId;
use lode_core::http::transfer::pace::Pace;
use lode_core::http::transfer::{BodyFault, TransferFailure};
use lode_core::object::Properties;
use lode_core::redundancy::erasure::{Code, Layout, Shard, ShardNote};

use super::super::copy::{Sent, failed};
use super::super::incoming::Incoming;
use super::super::streams::{End, StreamTerms, Streams};
use super::super::striping::{CELL, StripeRoom, cells_of_chunks};
use super::{CopiesBody, CopiesWanted};
use crate::api::node::Node;
use crate::api::slots::client_of;
use crate::base::workers::{Lane, lane};
use crate::http::server::Exchange;
use crate::node::engine::Engine;

impl CopiesBody {
    /// Reads more than `bytes` of the body, if it is that long, and tells the state machine whether it has ended.
    pub(in super::super) async fn read_ahead(
        &mut self,
        exchange: Option<&mut Exchange>,
        engine: &Engine<Node>,
        read: OperationId,
        bytes: u64,
    ) {
        let is_whole = self.hold(exchange, engine, bytes).await;
        let whole_bytes = (is_whole != Ok(false)).then(|| self.body.taken_bytes());
        self.may_be_short = self.body.taken_bytes() <= bytes;
        if whole_bytes.is_none() && !self.may_be_short {
            // The upload may hold more of it.
            self.is_whole = None;
        }
        engine.feed(VersionInput::ReadAhead { read, whole_bytes }.into());
    }

    pub(super) async fn stream_shards(
        &mut self,
        exchange: Option<&mut Exchange>,
        engine: &Engine<Node>,
        code: Code,
        wanted: CopiesWanted,
    ) {
        self.room = None;
        if !self.may_be_short {
            self.room = StripeRoom::reserve(code, exchange.as_deref().map(client_of)).await;
        }
        let Some(room) = &mut self.room else {
            return wanted.lack_memory(engine);
        };
        let terms = StreamTerms {
            bytes: self.body.declared_bytes().map(|bytes| Layout::new(code, bytes).shard_bytes()),
            is_described_behind: true,
            asks_first: true,
            answer_timeout: wanted.terms.streamed_patience,
        };
        if wanted.targets.iter().all(|(_, server, _)| engine.own.local.find(server).is_some()) {
            // The tasks of the streams stay where they start. These only hand over, which is not worth waking a thread.
            lane::go_to(Lane::Large).await;
        }
        let pace = Pace::of_shards(wanted.quorum, CELL as u64, wanted.terms.standstill_patience);
        let Some(mut streams) = Streams::open(engine, &wanted, terms, pace).with_consent().await else {
            self.room = None;
            return;
        };
        let mut incoming = Incoming::new(&mut self.body, exchange, self.beginning.take());
        match pass_on(&mut incoming, code, room, &mut streams).await {
            Err(fault) => streams.body_fault(&fault).await,
            Ok(shards) if streams.may_count() => {
                let whole = incoming.sent();
                drop(incoming);
                let properties = self.describe(engine, wanted.request);
                let end = |(shard, sent)| End { sent, whole, properties: noted(&properties, shard, sent, whole) };
                streams.finish(&code.shards().zip(shards).map(end).collect::<Vec<_>>());
            }
            Ok(_) => streams.give_up().await,
        }
    }
}

impl CopiesWanted {
    pub(super) fn lack_memory(&self, engine: &Engine<Node>) {
        tracing::debug!(
            "there is not enough memory to erasure-code an upload, so it is stored as copies and converted later"
        );
        self.all_end(engine, &failed(TransferFailure::GivenUp, true));
    }
}

/// Codes the body and passes it on, as long as enough streams are left. Returns what each shard consists of.
async fn pass_on(
    incoming: &mut Incoming<'_>,
    code: Code,
    room: &mut StripeRoom,
    streams: &mut Streams<'_>,
) -> Result<Vec<Sent>, BodyFault> {
    let mut checksums = vec![blake3::Hasher::new(); code.total()];
    while !incoming.has_ended() && streams.may_count() {
        let mut chunks = Vec::with_capacity(code.total());
        while chunks.len() < code.data() && !incoming.has_ended() {
            chunks.push(incoming.next(CELL, Duration::MAX).await?);
        }
        for (index, (checksum, cell)) in checksums.iter_mut().zip(cells_of_chunks(code, chunks)).enumerate() {
            checksum.update(&cell);
            streams.give_cell(index, cell);
        }
        if !incoming.has_ended() {
            let stripes = room.claim_share(streams.useful_stripes());
            streams.make_room(stripes).await;
            room.shrink_to(stripes);
        }
    }
    Ok(checksums.iter().map(Sent::of_hasher).collect())
}

/// The properties that follow a body, with the note and the checksum of this shard.
pub(super) fn noted(properties: &Properties, shard: Shard, sent: Sent, whole: Sent) -> Properties {
    let mut all = properties.clone();
    let added = ShardNote { shard, size_bytes: whole.size_bytes, checksum: whole.checksum }.add_to(&mut all);
    let added = added.and_then(|()| ShardNote::set_own_checksum(&mut all, sent.checksum));
    assert!(added.is_ok(), "the description of a body is short");
    all
}
