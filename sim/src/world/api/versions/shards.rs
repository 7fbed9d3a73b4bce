//! Fetching parts of shards, and forwarding them to the client as one body.
//!
//! Rule `relays_fit`: a relay gets exactly the cells of its range from the data shards, or the same columns of `k` different
//! shards. All belong to one blob and to the relay's layout. Anything else would give the client wrong bytes.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use lode_core::api_server::messages::versions::{BrokenRelay, VersionHead, VersionInput};
use lode_core::api_server::messages::{ApiInput, RelayFailure};
use lode_core::base::id::{OperationId, RequestId};
use lode_core::http::range::ByteRange;
use lode_core::http::select::Selection;
use lode_core::http::transfer::{FetchOutcome, TransferFailure};
use lode_core::redundancy::erasure::{Layout, Shard, ShardNote};

use super::VersionedTask;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::NameId;
use crate::plan::kind::Kind;
use crate::world::World;
use crate::world::api::outcomes;
use crate::world::exchange::{Answer, AnswerBody, Ask, Exchange, ExchangeId, ExchangeStep, Fate, Owner, Party};
use crate::world::queue::Event;

/// A part of a shard.
#[derive(Debug, Clone)]
pub(super) struct Wanted {
    pub(super) name: NameId,
    pub(super) note: ShardNote,
    pub(super) range: Range<u64>,
}

#[derive(Debug, Clone)]
pub(super) struct ShardFetch {
    wanted: Wanted,
    exchange: ExchangeId,
    /// Set when the server has answered with the wanted shard.
    body: Option<AnswerBody>,
    /// How the body has ended.
    end: Option<Result<(), TransferFailure>>,
}

#[derive(Debug, Clone)]
pub(super) struct CodedRelay {
    pub(super) layout: Layout,
    /// The bytes of the blob that the client gets.
    pub(super) range: Range<u64>,
    pub(super) fetches: Vec<OperationId>,
    pub(super) patience: Duration,
    /// The fetches that the read can do without, and how long each may lag.
    pub(super) replaceable: Vec<(OperationId, Duration)>,
}

/// How parts of shards give a range of their blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reading {
    Cells,
    Decoded,
}

/// `None` if these parts are not what the range needs.
fn reading(layout: Layout, range: &Range<u64>, parts: &[(Shard, Range<u64>)]) -> Option<Reading> {
    let code = layout.code();
    let shards: BTreeSet<Shard> = parts.iter().map(|(shard, _)| *shard).filter(|shard| shard.code() == code).collect();
    if shards.len() < parts.len() || range.is_empty() || range.end > layout.size_bytes() {
        return None;
    }
    let cells: Vec<_> =
        code.shards().filter_map(|shard| Some((shard, layout.range_in(shard, range.clone())?))).collect();
    if cells.len() == parts.len() && cells.iter().all(|cell| parts.contains(cell)) {
        return Some(Reading::Cells);
    }
    let columns = layout.range_to_decode(range.clone());
    (parts.len() == code.data() && parts.iter().all(|(_, part)| *part == columns)).then_some(Reading::Decoded)
}

impl CodedRelay {
    fn reading(&self, fetches: &[ShardFetch]) -> Option<Reading> {
        let blob = fetches.first()?.wanted.name.whole();
        let part = |ShardFetch { wanted, body, .. }: &ShardFetch| {
            let body = body.filter(|_| wanted.name.whole() == blob && wanted.note.layout() == self.layout)?;
            Some((wanted.note.shard, body.first..body.first + body.length_bytes))
        };
        let parts: Vec<_> = fetches.iter().filter_map(part).collect();
        reading(self.layout, &self.range, &parts).filter(|_| parts.len() == self.fetches.len())
    }

    /// What the client gets if nothing fails.
    fn body(&self, fetches: &[ShardFetch]) -> AnswerBody {
        let contents = fetches.iter().map(|fetch| fetch.body?.content);
        let content = contents.reduce(|one, other| one.filter(|_| one == other)).flatten();
        AnswerBody { content, first: self.range.start, length_bytes: self.range.end - self.range.start, breaks: false }
    }

    /// How many bytes the client has when each shard has arrived up to this position. It is never all of them.
    fn passed_on_bytes(&self, arrived: &[(Shard, u64)]) -> u64 {
        let decoded = arrived.iter().map(|(_, end)| *end).min().unwrap_or(0);
        let mut bytes = 0;
        for cell in self.layout.cells(self.range.clone()) {
            let end = arrived.iter().find(|(shard, _)| *shard == cell.shard).map_or(decoded, |(_, end)| *end);
            bytes += end.saturating_sub(cell.first).min(cell.length_bytes);
            if end < cell.first + cell.length_bytes {
                break;
            }
        }
        bytes.min(self.range.end - self.range.start - 1)
    }
}

impl World<'_> {
    pub(super) fn versioned(&mut self, node: Node, request: RequestId) -> Option<&mut VersionedTask> {
        self.task(node, request)?.versioned.as_mut()
    }

    fn shard_fetch(&mut self, node: Node, request: RequestId, fetch: OperationId) -> Option<&mut ShardFetch> {
        self.versioned(node, request)?.shards.get_mut(&fetch)
    }

    /// The running relay of shards, and its fetches.
    fn coded_relay(&mut self, node: Node, request: RequestId) -> Option<(CodedRelay, Vec<ShardFetch>)> {
        let VersionedTask { coded, shards, .. } = self.versioned(node, request)?;
        let fetches = coded.as_ref()?.fetches.iter().filter_map(|fetch| shards.get(fetch)).cloned().collect();
        Some((coded.clone()?, fetches))
    }

    pub(super) fn fetch_shard(
        &mut self,
        asker: Party,
        target: Node,
        request: RequestId,
        fetch: OperationId,
        wanted: Wanted,
        patience: Duration,
    ) {
        let range = ByteRange::between(wanted.range.start, wanted.range.end.saturating_sub(1));
        let ask = Ask::Get { name: wanted.name, selection: Selection { range, ..Selection::default() } };
        let exchange = self.open_exchange(asker, target, ask, Owner::FetchShard { request, fetch }, Some(patience));
        if let Some(versioned) = self.versioned(asker.node, request) {
            versioned.shards.insert(fetch, ShardFetch { wanted, exchange, body: None, end: None });
        }
    }

    /// An error means that nobody will read the body.
    pub(in crate::world::api) fn shard_answered(
        &mut self,
        node: Node,
        request: RequestId,
        fetch: OperationId,
        answer: &Answer,
    ) -> Result<FetchOutcome, FetchOutcome> {
        let outcome = outcomes::fetch_outcome(answer);
        let name = self.shard_fetch(node, request, fetch).map(|fetch| fetch.wanted.name);
        let note = name.and_then(|name| self.note_of(name));
        let (Some(fetch), Answer::Object { body, .. }) = (self.shard_fetch(node, request, fetch), answer) else {
            return Err(outcome);
        };
        if note != Some(fetch.wanted.note) {
            return Err(FetchOutcome::Missing);
        }
        fetch.body = *body;
        Ok(outcome)
    }

    /// Abandons all fetches of shards but these.
    pub(super) fn drop_shard_fetches(&mut self, node: Node, request: RequestId, kept: &[OperationId]) {
        self.drop_shards_that(node, request, |fetch, _| !kept.contains(fetch));
    }

    /// The request has ended. Fetches that still wait for their answers run to their end.
    pub(in crate::world::api) fn close_shard_bodies(&mut self, node: Node, request: RequestId) {
        self.drop_shards_that(node, request, |_, fetch| fetch.body.is_some());
    }

    fn drop_shards_that(
        &mut self,
        node: Node,
        request: RequestId,
        go: impl FnMut(&OperationId, &mut ShardFetch) -> bool,
    ) {
        let Some(versioned) = self.versioned(node, request) else { return };
        let dropped: Vec<_> = versioned.shards.extract_if(.., go).collect();
        dropped.into_iter().for_each(|(_, fetch)| self.abandon(fetch.exchange));
    }

    pub(super) fn relay_shards(
        &mut self,
        asker: Party,
        request: RequestId,
        relay: OperationId,
        head: Option<VersionHead>,
        coded: CodedRelay,
    ) {
        let node = asker.node;
        self.drop_fetches(node, request);
        self.drop_shard_fetches(node, request, &coded.fetches);
        let Some(task) = self.task(node, request) else { return };
        task.relay = Some(relay);
        task.versioned.get_or_insert_default().coded = Some(coded);
        let (client, client_gone, left) =
            (task.client, task.client_gone, task.relayed(relay, Err(RelayFailure::Client)));
        task.fetched.take().into_iter().for_each(|copy| self.abandon(copy));
        let Some((coded, fetches)) = self.coded_relay(node, request) else { return };
        match coded.reading(&fetches) {
            Some(Reading::Cells) => self.hit(Point::ShardsReadAsCells),
            Some(Reading::Decoded) => self.hit(Point::ShardsDecoded),
            None => self.violated("relays_fit", node, format!("{coded:?} cannot be made of {fetches:?}")),
        }
        if client_gone {
            self.forget_task(node, request);
            return self.complete_api(asker, left);
        }
        self.send_head(client, head, coded.body(&fetches));
        for (id, fetch) in coded.fetches.iter().zip(fetches) {
            if let Some(Err(failure)) = fetch.end {
                // This body broke off while the others were being fetched.
                let broken = self.coded_relay_broke(node, request, *id, failure, 0);
                return broken.into_iter().for_each(|broken| self.complete_api(asker, broken));
            }
            if let Some(open) = self.exchanges.get_mut(fetch.exchange.0) {
                open.stall_limit = coded.patience;
            }
            if let Some((_, may_lag)) = coded.replaceable.iter().find(|(replaceable, _)| replaceable == id) {
                self.give_up_if_slow(&fetch, *may_lag);
            }
            self.let_body_flow(fetch.exchange);
        }
    }

    /// All bodies flow at one pace here, so the shard of a slow disk stands for one that lags.
    fn give_up_if_slow(&mut self, fetch: &ShardFetch, may_lag: Duration) {
        let (exchange, range) = (fetch.exchange, &fetch.wanted.range);
        if self.exchanges.get(exchange.0).is_some_and(|open| self.faults.on(Kind::SlowDisk, open.target)) {
            self.hit(Point::ShardLags);
            let at = self.now + may_lag.min(self.body_time(range.end - range.start) / 2);
            self.queue.push(at, Event::Exchange { exchange, step: ExchangeStep::Breaks(TransferFailure::GivenUp) });
        }
    }

    /// All that was requested of a shard has arrived.
    pub(crate) fn shard_has_passed(&mut self, node: Node, request: RequestId, fetch: OperationId) {
        let Some(fetch) = self.shard_fetch(node, request, fetch) else { return };
        fetch.end = Some(Ok(()));
        let Some((coded, fetches)) = self.coded_relay(node, request) else { return };
        if fetches.iter().all(|fetch| fetch.end.is_some()) {
            self.api_got_body(node, request, Some(coded.body(&fetches)));
        }
    }

    /// The body of a shard breaks off. Nobody notices that before a relay reads it.
    pub(in crate::world::api) fn shard_broke(
        &mut self,
        node: Node,
        request: RequestId,
        id: OperationId,
        broken: &Exchange,
        failure: TransferFailure,
    ) {
        let Some(fetch) = self.shard_fetch(node, request, id) else { return };
        fetch.end = Some(Err(failure.clone()));
        let Some((coded, fetches)) = self.coded_relay(node, request) else { return };
        let arrived = |ShardFetch { wanted, exchange, end, .. }: &ShardFetch| {
            let open = self.exchanges.get(exchange.0).unwrap_or(broken);
            let bytes = if open.fate == Fate::NoBodies { 0 } else { self.passed_on(open) };
            (wanted.note.shard, if *end == Some(Ok(())) { wanted.range.end } else { wanted.range.start + bytes })
        };
        let passed_on_bytes = coded.passed_on_bytes(&fetches.iter().map(arrived).collect::<Vec<_>>());
        let piece = AnswerBody { length_bytes: passed_on_bytes, ..coded.body(&fetches) };
        self.version_body_goes_on(node, request, Some(piece));
        if let Some(broken) = self.coded_relay_broke(node, request, id, failure, passed_on_bytes) {
            self.feed_api(node, broken);
        }
    }

    /// Ends the relay, and returns the input that reports it.
    fn coded_relay_broke(
        &mut self,
        node: Node,
        request: RequestId,
        fetch: OperationId,
        failure: TransferFailure,
        passed_on_bytes: u64,
    ) -> Option<ApiInput> {
        self.drop_shard_fetches(node, request, &[]);
        self.versioned(node, request)?.coded = None;
        let relay = self.task(node, request)?.relay.take()?;
        let outcome = Err(BrokenRelay { failure: RelayFailure::Server(failure), passed_on_bytes });
        Some(VersionInput::RelayedShards { relay, outcome, failed: Some(fetch) }.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Bytes 100 to 149 of a blob whose two data shards have 128 bytes each.
    fn read(parts: &[(&str, Range<u64>)]) -> Option<Reading> {
        let parts: Vec<_> = parts.iter().map(|(shard, range)| (shard.parse().unwrap(), range.clone())).collect();
        reading(Layout::new("2+1".parse().unwrap(), 256), &(100..150), &parts)
    }

    #[test]
    fn cells_and_columns_give_a_range() {
        assert_eq!(read(&[("2+1.1", 0..22), ("2+1.0", 100..128)]), Some(Reading::Cells));
        assert_eq!(read(&[("2+1.2", 0..128), ("2+1.0", 0..128)]), Some(Reading::Decoded));
    }

    #[test]
    fn other_shards_and_other_ranges_are_caught() {
        assert_eq!(read(&[("2+1.0", 100..128)]), None);
        assert_eq!(read(&[("2+1.0", 100..128), ("2+1.1", 1..23)]), None);
        assert_eq!(read(&[("2+1.0", 100..128), ("2+1.2", 0..128)]), None);
        assert_eq!(read(&[("2+1.2", 0..128), ("2+1.2", 0..128)]), None);
        assert_eq!(read(&[("2+1.0", 0..128), ("2+2.2", 0..128)]), None);
    }
}
