//! Reading a blob in one form, and storing shards or copies of it.
//!
//! Each stage waits for all its servers. The first failure ends all exchanges, and targets that have their whole body by then
//! may still store it.

use std::time::Duration;

use lode_core::api_server::messages::upkeep::{RecodeOutcome, UpkeepInput};
use lode_core::base::checksum::Checksum;
use lode_core::base::id::OperationId;
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::http::select::Selection;
use lode_core::http::transfer::TransferFailure;
use lode_core::redundancy::erasure::Holder;

use super::outcomes::{failure_of, status_of};
use super::upkeep::{SYNC_PATIENCE, has_no_sound_one};
use crate::base::node::Node;
use crate::plan::BodyFlaw;
use crate::world::exchange::{Answer, Ask, ExchangeId, Owner, Party, PutBody};
use crate::world::forms::stored_bytes;
use crate::world::{World, checksum_of, content_of};

/// The fields of the effect.
#[derive(Debug, Clone)]
pub(super) struct Order {
    pub(super) blob: CommittedBlob,
    pub(super) size_bytes: u64,
    pub(super) checksum: Checksum,
    pub(super) from: Vec<Holder>,
    pub(super) to: Vec<Holder>,
    pub(super) patience: Duration,
}

#[derive(Debug)]
pub(super) struct Recoding {
    order: Order,
    stage: Stage,
    /// How many servers have yet to finish this stage.
    awaited: usize,
    /// Those of the sources, and then those of the targets.
    exchanges: Vec<ExchangeId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The sources send their heads.
    Opening,
    /// They send their bodies.
    Reading,
    /// The targets sync.
    Storing,
}

impl World<'_> {
    fn recoding(&mut self, node: Node, recode: OperationId) -> Option<&mut Recoding> {
        let slot = self.slot(node);
        self.apis.get_mut(slot)?.recodings.get_mut(&recode)
    }

    pub(super) fn begin_recode(&mut self, asker: Party, recode: OperationId, order: Order) {
        let mut exchanges = Vec::new();
        for (index, holder) in order.from.iter().enumerate() {
            let (source, name) = self.place_of(order.blob.blob, &holder.entry());
            let ask = Ask::Get { name, selection: Selection::default() };
            exchanges.push(self.open_exchange(asker, source, ask, Owner::Recode(recode, index), Some(order.patience)));
        }
        let slot = self.slot(asker.node);
        if let Some(api) = self.apis.get_mut(slot) {
            api.recodings
                .insert(recode, Recoding { order, stage: Stage::Opening, awaited: exchanges.len(), exchanges });
        }
    }

    pub(super) fn recode_answered(&mut self, node: Node, recode: OperationId, index: usize, answer: &Answer) {
        let Some(Recoding { order, .. }) = self.recoding(node, recode) else { return };
        match (order.from.get(index).cloned(), answer) {
            (None, Answer::Stored { .. }) => self.recode_goes_on(node, recode),
            (Some(source), Answer::Object { body: Some(body), .. })
                if body.content.map(checksum_of) == Some(order.checksum)
                    && body.length_bytes == stored_bytes(source.shard, order.size_bytes) =>
            {
                self.recode_goes_on(node, recode);
            }
            (Some(source), _) if matches!(answer, Answer::Object { .. }) || has_no_sound_one(answer) => {
                self.recode_ends(node, recode, RecodeOutcome::SourceMissing(source));
            }
            _ => self.recode_broke(node, recode, index, failure_of(status_of(answer))),
        }
    }

    /// One more server has finished its stage.
    pub(crate) fn recode_goes_on(&mut self, node: Node, recode: OperationId) {
        let Some(recoding) = self.recoding(node, recode) else { return };
        recoding.awaited -= 1;
        if recoding.awaited > 0 {
            return;
        }
        let (order, exchanges) = (recoding.order.clone(), recoding.exchanges.clone());
        match recoding.stage {
            Stage::Opening => {
                (recoding.stage, recoding.awaited) = (Stage::Reading, order.from.len());
                self.open_targets(node, recode, &order);
                for source in exchanges {
                    if let Some(open) = self.exchanges.get_mut(source.0) {
                        open.stall_limit = order.patience;
                    }
                    self.let_body_flow(source);
                }
            }
            Stage::Reading if !order.to.is_empty() => {
                (recoding.stage, recoding.awaited) = (Stage::Storing, order.to.len());
                for target in exchanges.into_iter().skip(order.from.len()) {
                    self.streamed_body_is_whole(target, order.patience.max(SYNC_PATIENCE));
                }
            }
            Stage::Reading | Stage::Storing => self.recode_ends(node, recode, RecodeOutcome::Done),
        }
    }

    fn open_targets(&mut self, node: Node, recode: OperationId, order: &Order) {
        let asker = Party { node, run: self.process(node).run };
        let Some(content) = content_of(order.checksum) else { unreachable!("the sources have this checksum") };
        for (index, holder) in (order.from.len()..).zip(&order.to) {
            let (target, name) = self.place_of(order.blob.blob, &holder.entry());
            self.describe_shard(name, order.size_bytes, order.checksum);
            let size_bytes = stored_bytes(holder.shard, order.size_bytes);
            let body = PutBody { content, size_bytes, declared: true, flaw: BodyFlaw::None, whole: false };
            let ask = Ask::Put { name, body, only_if: None, label: Some(order.blob.label()), new: None };
            let exchange = self.open_exchange(asker, target, ask, Owner::Recode(recode, index), None);
            if let Some(recoding) = self.recoding(node, recode) {
                recoding.exchanges.push(exchange);
            }
        }
    }

    pub(super) fn recode_broke(&mut self, node: Node, recode: OperationId, index: usize, failure: TransferFailure) {
        let Some(Recoding { order: Order { from, to, .. }, .. }) = self.recoding(node, recode) else { return };
        let Some(holder) = from.iter().chain(&*to).nth(index).cloned() else { return };
        let failed = if index < from.len() { RecodeOutcome::SourceFailed } else { RecodeOutcome::TargetFailed };
        self.recode_ends(node, recode, failed(holder, failure));
    }

    fn recode_ends(&mut self, node: Node, recode: OperationId, outcome: RecodeOutcome) {
        let slot = self.slot(node);
        let Some(recoding) = self.apis.get_mut(slot).and_then(|api| api.recodings.remove(&recode)) else { return };
        recoding.exchanges.into_iter().for_each(|exchange| self.abandon(exchange));
        if outcome == RecodeOutcome::Done {
            for parity in recoding.order.from.iter().filter(|holder| holder.shard.is_some_and(|shard| !shard.is_data()))
            {
                let place = self.place_of(recoding.order.blob.blob, &parity.entry());
                self.catalog.as_mut().map(|catalog| catalog.decoded.insert(place));
            }
        } else {
            let bytes = if recoding.stage == Stage::Opening { 0 } else { recoding.order.size_bytes };
            self.feed_api(node, UpkeepInput::Transferred { transfer: recode, bytes }.into());
        }
        self.feed_api(node, UpkeepInput::Recoded { recode, outcome: outcome.into() }.into());
    }
}
