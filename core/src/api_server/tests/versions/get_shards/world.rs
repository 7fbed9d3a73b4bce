//! One blob in any forms, and a driver that checks each relay against its fetches.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use super::super::super::bench::{Bench, address, of_ours, unreachable_server};
use super::super::cluster::path;
use crate::api_server::messages::versions::{BrokenRelay, VersionEffect, VersionInput, VersionOperation};
use crate::api_server::messages::{ApiEffect, ApiInput, ApiResponse, RelayFailure};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::OperationId;
use crate::base::time::{Instant, WallTime};
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, VersionAnswer, VersionRequest};
use crate::catalog::{CatalogFailure, Found, HeldBlob, State, Stored, VersionRecord};
use crate::cluster::bus::BusCommand;
use crate::cluster::wire::Held;
use crate::http::range::ByteRange;
use crate::http::select::Selection;
use crate::http::transfer::{FetchOutcome, TransferFailure};
use crate::object::{BlobId, Metadata, Version};
use crate::redundancy::erasure::{Code, Holder, Layout};

pub(super) const SIZE: u64 = 5_000_001;
const SERVERS: u8 = 8;
const BLOB: BlobId = BlobId::from_bytes([1; 16]);
const TICK: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    Wiped,
    Refuses,
    /// It answers at once, and sends slowly.
    Lags,
    /// It answers this many seconds after the start.
    Sleeps(u64),
    /// It neither answers nor sends heartbeats.
    Dead,
}

/// How the first fetch of a relay breaks off.
#[derive(Debug, Clone, Default)]
pub(super) struct Break {
    pub(super) after_bytes: u64,
    pub(super) after: Duration,
    /// The holders from then on.
    pub(super) becomes: Option<BTreeSet<Holder>>,
}

pub(super) struct World {
    pub(super) bench: Bench,
    pub(super) recorded: BTreeSet<Holder>,
    pub(super) breaks: VecDeque<Break>,
    /// A repair adds this holder so long after the start.
    pub(super) repair: Option<(Duration, Holder)>,
    /// Requests to the catalog in this time after the start hang until its end, and then fail.
    pub(super) catalog_hangs: Range<Duration>,
    pub(super) catalog_requests: usize,
    pub(super) asked: Vec<(Holder, Range<u64>)>,
    pub(super) relays: Vec<Vec<Holder>>,
    pub(super) response: Option<ApiResponse>,
    pub(super) stored: BTreeSet<Holder>,
    faults: BTreeMap<ServerAddress, Fault>,
    left: Range<u64>,
    began: Instant,
    fetches: BTreeMap<OperationId, (Holder, Range<u64>)>,
    open: Vec<OperationId>,
    due: Vec<(Instant, ApiInput)>,
}

/// The holders of a code, or of a number of copies, on the servers from `first` on.
pub(super) fn form(text: &str, first: u8) -> BTreeSet<Holder> {
    let servers = (0..SERVERS).map(|at| address((first - 1 + at) % SERVERS + 1));
    match text.parse::<Code>() {
        Ok(code) => servers.zip(code.shards()).map(|(server, shard)| Holder::of_shard(server, shard)).collect(),
        Err(_) => servers.take(text.parse().unwrap()).map(Holder::of_copy).collect(),
    }
}

impl World {
    pub(super) fn new(recorded: BTreeSet<Holder>, faults: &[(u8, Fault)]) -> Self {
        let faults: BTreeMap<_, _> = faults.iter().map(|(number, fault)| (address(*number), *fault)).collect();
        let stored = recorded.iter().filter(|held| faults.get(&held.server) != Some(&Fault::Wiped)).cloned().collect();
        let bench = Bench::with(0, 0);
        let (breaks, asked, relays, response, left, fetches, open, due) = Default::default();
        Self {
            began: bench.now,
            bench,
            recorded,
            breaks,
            repair: None,
            catalog_hangs: Range::default(),
            catalog_requests: 0,
            asked,
            relays,
            response,
            stored,
            faults,
            left,
            fetches,
            open,
            due,
        }
    }

    pub(super) fn took(&self) -> Duration {
        self.bench.now - self.began
    }

    /// Returns whether the client has received all of the range.
    pub(super) fn get(&mut self, range: Range<u64>) -> bool {
        let selection = Selection { range: ByteRange::between(range.start, range.end - 1), ..Selection::default() };
        self.left = range;
        self.request(VersionOperation::Get { path: path("a"), version: None, selection });
        self.left.is_empty()
    }

    pub(super) fn request(&mut self, operation: VersionOperation) {
        let mut effects: VecDeque<_> = self.heartbeats().into();
        effects.extend(self.bench.request(operation.into()));
        for _ in 0..10_000 {
            if let Some(effect) = effects.pop_front() {
                effects.extend(self.carry_out(effect));
            } else if self.bench.server.requests_under_way() == 0 {
                return;
            } else if let Some(at) = self.due.iter().position(|(at, _)| *at <= self.bench.now) {
                let (_, input) = self.due.remove(at);
                if let ApiInput::Fetched { fetch, outcome: FetchOutcome::Whole { .. } } = input {
                    self.open.push(fetch);
                }
                effects.extend(self.bench.feed(input));
            } else {
                effects.extend(self.bench.pass(TICK));
                if let Some((_, holder)) = self.repair.take_if(|(after, _)| self.began + *after <= self.bench.now) {
                    self.recorded.insert(holder.clone());
                    self.stored.insert(holder);
                }
                if self.took().as_millis().is_multiple_of(4000) {
                    effects.extend(self.heartbeats());
                }
            }
        }
        panic!("the request does not end");
    }

    fn heartbeats(&mut self) -> Vec<ApiEffect> {
        let alive = (1..=SERVERS).filter(|number| self.faults.get(&address(*number)) != Some(&Fault::Dead));
        alive.flat_map(|number| self.bench.hear(&of_ours(number))).collect()
    }

    fn carry_out(&mut self, effect: ApiEffect) -> Vec<ApiEffect> {
        match effect {
            ApiEffect::Version(VersionEffect::AskCatalog { ask, what }) => {
                self.catalog_requests += 1;
                let (at, outcome) = if self.catalog_hangs.contains(&self.took()) {
                    (
                        self.began + self.catalog_hangs.end,
                        Err(CatalogFailure::Unavailable { reason: "it hangs".into() }),
                    )
                } else {
                    (self.bench.now, Ok(self.ask(what.into()).into()))
                };
                self.due.push((at, VersionInput::Catalogued { ask, outcome }.into()));
            }
            ApiEffect::Version(VersionEffect::Fetch { fetch, server, first, length_bytes, patience, .. }) => {
                self.fetch(fetch, Holder::of_copy(server), first..first + length_bytes, patience);
            }
            ApiEffect::Version(VersionEffect::FetchShard {
                fetch,
                server,
                note,
                first,
                length_bytes,
                patience,
                ..
            }) => {
                self.fetch(fetch, Holder::of_shard(server, note.shard), first..first + length_bytes, patience);
            }
            ApiEffect::Version(VersionEffect::Relay { relay, head, .. }) => {
                let fetch = *self.open.last().unwrap();
                assert_eq!((self.fetches[&fetch].0.shard, &self.fetches[&fetch].1), (None, &self.left));
                let (at, outcome) = self.relay(&[fetch], head.is_some());
                self.due.push((at, VersionInput::Relayed { relay, outcome }.into()));
            }
            ApiEffect::Version(VersionEffect::RelayShards {
                relay,
                head,
                layout,
                first,
                length_bytes,
                fetches,
                replaceable,
                ..
            }) => {
                assert_eq!(first..first + length_bytes, self.left);
                self.assert_enough(layout, &fetches);
                let lags = |fetch: &OperationId| self.faults.get(&self.fetches[fetch].0.server) == Some(&Fault::Lags);
                let lagging = replaceable.into_iter().map(|(fetch, _)| fetch).find(lags);
                self.breaks.extend(lagging.map(|_| Break { after_bytes: 1000, after: 10 * TICK, becomes: None }));
                let (at, mut outcome) = self.relay(&fetches, head.is_some());
                if let (Some(_), Err(broken)) = (lagging, &mut outcome) {
                    broken.failure = RelayFailure::Server(TransferFailure::GivenUp);
                }
                let failed = outcome.is_err().then_some(lagging.unwrap_or(fetches[0]));
                self.due.push((at, VersionInput::RelayedShards { relay, outcome, failed }.into()));
            }
            ApiEffect::Bus(command) => return self.answer_query(&command),
            ApiEffect::Respond { response, .. } => {
                assert!(self.relays.is_empty(), "the body has begun");
                self.response = Some(response);
            }
            _ => {}
        }
        Vec::new()
    }

    fn ask(&mut self, what: Request) -> Answer {
        let state = State::Object(Stored::of_blob(SIZE, Checksum::new([1; 32]), None, Metadata::default()));
        let record = VersionRecord { version: Version::FIRST, blob: BLOB, state, written: WallTime::EPOCH };
        let holders = self.recorded.iter().map(Holder::entry).collect();
        match what {
            Request::Version(VersionRequest::Read { .. }) => {
                Answer::Version(VersionAnswer::Found(Some(Found { record, holders })))
            }
            Request::Blob(BlobRequest::List { on: None, after, limit: 1 }) if after == BLOB.before() => Answer::Blob(
                BlobAnswer::Listed([HeldBlob { path: path("a"), record, holders, retired: Vec::new() }].into()),
            ),
            Request::Blob(BlobRequest::NoteHolders { blob: BLOB, held, gone }) => {
                self.recorded.extend(held.iter().map(Holder::from_entry));
                self.recorded.retain(|holder| !gone.contains(&holder.entry()));
                Answer::Done
            }
            other => panic!("{other:?}"),
        }
    }

    fn fetch(&mut self, fetch: OperationId, holder: Holder, bytes: Range<u64>, timeout: Duration) {
        assert!(!holder.server.as_str().contains('/') && !bytes.is_empty());
        let (now, sent) = (self.bench.now, FetchOutcome::Whole { size_bytes: None, etag: None });
        let answer = if self.stored.contains(&holder) { sent } else { FetchOutcome::Missing };
        let wakes = |seconds: &u64| self.began + Duration::from_secs(*seconds);
        let (at, outcome) = match self.faults.get(&holder.server) {
            None | Some(Fault::Wiped | Fault::Lags) => (now, answer),
            Some(Fault::Refuses) => (now, FetchOutcome::Failed(unreachable_server())),
            Some(Fault::Sleeps(seconds)) if wakes(seconds) <= now + timeout => (wakes(seconds), answer),
            Some(Fault::Sleeps(_) | Fault::Dead) => (now + timeout, FetchOutcome::Failed(TransferFailure::TimedOut)),
        };
        self.due.push((at, ApiInput::Fetched { fetch, outcome }));
        self.asked.push((holder.clone(), bytes.clone()));
        self.fetches.insert(fetch, (holder, bytes));
    }

    fn assert_enough(&self, layout: Layout, fetches: &[OperationId]) {
        let parts = fetches.iter().map(|fetch| self.fetches[fetch].clone());
        let parts: BTreeMap<_, _> = parts.map(|(holder, bytes)| (holder.shard.unwrap(), bytes)).collect();
        let (code, to_decode) = (layout.code(), layout.range_to_decode(self.left.clone()));
        assert!(parts.len() == fetches.len() && parts.keys().all(|shard| shard.code() == code));
        let is_direct =
            code.shards().all(|shard| parts.get(&shard) == layout.range_in(shard, self.left.clone()).as_ref());
        assert!(is_direct || (parts.len() == code.data() && parts.values().all(|bytes| *bytes == to_decode)));
    }

    fn relay(&mut self, fetches: &[OperationId], has_head: bool) -> (Instant, Result<(), BrokenRelay>) {
        assert!(fetches.iter().all(|fetch| self.open.contains(fetch)) && has_head == self.relays.is_empty());
        self.relays.push(fetches.iter().map(|fetch| self.fetches[fetch].0.clone()).collect());
        assert_eq!(self.bench.server.queries_under_way(), 0, "the search is over");
        self.open.clear();
        self.due.retain(|(_, input)| !matches!(input, ApiInput::Fetched { .. }));
        let broken = self.breaks.pop_front().filter(|broken| self.left.start + broken.after_bytes < self.left.end);
        let Some(Break { after_bytes, after, becomes }) = broken else {
            self.left = 0..0;
            return (self.bench.now, Ok(()));
        };
        if let Some(holders) = becomes {
            (self.stored, self.recorded) = (holders.clone(), holders);
        }
        self.left.start += after_bytes;
        let failure = RelayFailure::Server(TransferFailure::BrokenOff { reason: "reset".into() });
        (self.bench.now + after, Err(BrokenRelay { failure, passed_on_bytes: after_bytes }))
    }

    fn answer_query(&mut self, command: &BusCommand) -> Vec<ApiEffect> {
        let BusCommand::Query { message, .. } = command else { return Vec::new() };
        let stored: BlobId = core::str::from_utf8(&message.body).unwrap().trim_matches('"').parse().unwrap();
        let answering = (1..=SERVERS)
            .filter(|number| matches!(self.faults.get(&address(*number)), None | Some(Fault::Wiped | Fault::Lags)));
        let answer = |number| {
            let holds = self.stored.contains(&Holder { server: address(number), shard: stored.split_shard().1 });
            self.bench.answer(
                command,
                number,
                if holds { Held::Yes { size_bytes: None, checksum: None } } else { Held::No },
            )
        };
        answering.flat_map(answer).collect()
    }
}
