//! Chooses the shards from which a range of a blob is read.
//!
//! A range can be read *directly* from the data shards that hold it, or be *decoded* from any `k` shards of one code. Each way
//! is as good as the least trusted holder that it needs. The best way is asked for, and a direct one wins a tie. If even the
//! best needs a sick holder, all ways are asked for. The first one whose fetches are all open is used.
//!
//! | holder          | event                           | next                                     |
//! |-----------------|---------------------------------|------------------------------------------|
//! | usable          | it sends its shard              | usable, and counts as healthy            |
//! | usable          | it takes too long, or lags      | usable, and counts as sick               |
//! | usable          | it has no such shard, or fails  | out                                      |
//! | usable          | its time is over                | late; out, if it was late here before    |
//! | late            | no way is left without it       | usable, and counts as sick               |
//! | out             | it may have been repaired       | usable, and counts as sick               |
//! | late or out     | the client has received bytes   | usable, and counts as sick               |
//!
//! The last row lets a long read outlive restarts of all servers, and damage in different places of all shards.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Range;

use super::{Code, Holder, Layout, Shard};
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::http::transfer::TransferFailure;
use crate::redundancy::copies::Trust;

/// A shard on a server.
type Place = (Shard, ServerAddress);

/// One read of the shards of one blob.
#[derive(Debug, Clone)]
pub(crate) struct ShardRead {
    size_bytes: u64,
    /// The bytes of the blob that the client has yet to receive.
    left: Range<u64>,
    holders: BTreeMap<Place, Status>,
    fetches: Vec<Fetch>,
    /// Holders that the catalog does not name.
    unrecorded: BTreeSet<Place>,
    /// Holders without their shard, until the catalog is told.
    missing: BTreeSet<Place>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Status {
    Good,
    /// It has failed or lagged at an earlier position.
    Suspect,
    Late,
    /// It was late at this position, and has its second chance.
    Awaited,
    Failed,
    Missing,
}

/// A part of a shard on a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShardPart {
    pub(crate) place: Place,
    pub(crate) bytes: Range<u64>,
}

#[derive(Debug, Clone)]
struct Fetch {
    id: OperationId,
    part: ShardPart,
    progress: Progress,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Asked,
    Stalled,
    Open,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Way {
    decodes: bool,
    code: Code,
}

impl ShardRead {
    /// Begins a read of these bytes of a blob. No holder is known yet.
    pub(crate) fn new(size_bytes: u64, left: Range<u64>) -> Self {
        let (holders, fetches) = (BTreeMap::new(), Vec::new());
        Self { size_bytes, left, holders, fetches, unrecorded: BTreeSet::new(), missing: BTreeSet::new() }
    }

    pub(crate) fn left(&self) -> Range<u64> {
        self.left.clone()
    }

    /// The catalog names this holder. Returns whether that is news.
    pub(crate) fn recorded(&mut self, shard: Shard, server: ServerAddress) -> bool {
        let known = self.holders.len();
        self.holders.entry((shard, server)).or_insert(Status::Good);
        self.holders.len() > known
    }

    /// This server says that it has the shard.
    pub(crate) fn located(&mut self, shard: Shard, server: ServerAddress) {
        if self.recorded(shard, server.clone()) {
            self.unrecorded.insert((shard, server));
        }
    }

    pub(crate) fn codes(&self) -> BTreeSet<Code> {
        self.holders.keys().map(|(shard, _)| shard.code()).collect()
    }

    /// How good the best way is. `None` if there is no way.
    pub(crate) fn outlook(&self, trust: impl Fn(&ServerAddress) -> Trust) -> Option<Trust> {
        self.best(|part| Some(self.rank(part, &trust))).map(|(worst, ..)| worst)
    }

    /// Whether there is a way that needs only these servers.
    pub(crate) fn can_do_with(&self, counts: impl Fn(&ServerAddress) -> bool) -> bool {
        let counts = |part: &ShardPart| counts(&part.place.1).then_some(Trust::Healthy);
        self.best(counts).is_some()
    }

    /// Whether there is a way without this server that needs only healthy holders.
    pub(crate) fn does_well_without(&self, server: &ServerAddress, trust: impl Fn(&ServerAddress) -> Trust) -> bool {
        let rank = |part: &ShardPart| (part.place.1 != *server).then(|| self.rank(part, &trust));
        self.best(rank).is_some_and(|(worst, ..)| worst == Trust::Healthy)
    }

    /// The parts to fetch now. Call [`asked`](Self::asked) for each.
    pub(crate) fn wanted(&self, trust: impl Fn(&ServerAddress) -> Trust) -> Vec<ShardPart> {
        let rank = |part: &ShardPart| Some(self.rank(part, &trust));
        let parts = match self.best(rank) {
            None => Vec::new(),
            Some((Trust::Healthy | Trust::Doubted, _, parts)) => parts,
            Some((Trust::Sick, ..)) => {
                self.ways().filter(|way| self.choose(*way, rank).is_some()).flat_map(|way| self.parts_of(way)).collect()
            }
        };
        let mut wanted = Vec::new();
        for part in parts {
            if self.fetch_of(&part).is_none() && !wanted.contains(&part) {
                wanted.push(part);
            }
        }
        wanted
    }

    pub(crate) fn asked(&mut self, id: OperationId, part: ShardPart) {
        self.fetches.push(Fetch { id, part, progress: Progress::Asked });
    }

    /// The server of a fetch, if that belongs to this read.
    pub(crate) fn server_of(&self, id: OperationId) -> Option<&ServerAddress> {
        self.fetch(id).map(|fetch| &fetch.part.place.1)
    }

    pub(crate) fn has_stalled(&self, id: OperationId) -> bool {
        self.fetch(id).is_some_and(|fetch| fetch.progress == Progress::Stalled)
    }

    /// Whether each fetch that is not open yet takes too long, and is on one of these servers.
    pub(crate) fn stalls_only_on(&self, counts: impl Fn(&ServerAddress) -> bool) -> bool {
        self.unanswered().all(|fetch| fetch.progress == Progress::Stalled && counts(&fetch.part.place.1))
    }

    pub(crate) fn stalls(&mut self, id: OperationId) {
        self.set(id, Progress::Stalled);
    }

    /// The server sends the part.
    pub(crate) fn opened(&mut self, id: OperationId) {
        self.set(id, Progress::Open);
    }

    /// The server has no such shard. Returns the fetches that are useless now.
    pub(crate) fn is_missing(&mut self, id: OperationId) -> Vec<OperationId> {
        self.missing.extend(self.fetch(id).map(|fetch| fetch.part.place.clone()));
        self.rule_out(id, |_| Status::Missing)
    }

    /// Returns the fetches that are useless now.
    pub(crate) fn failed(&mut self, id: OperationId, failure: &TransferFailure) -> Vec<OperationId> {
        let is_late = |before| *failure == TransferFailure::TimedOut && before != Status::Awaited;
        self.rule_out(id, |before| if is_late(before) { Status::Late } else { Status::Failed })
    }

    /// The server sends its part too slowly. That is still better than nothing.
    pub(crate) fn lags(&mut self, id: OperationId) {
        self.rule_out(id, |_| Status::Suspect);
    }

    /// Gives the late ones among these servers their second chance.
    pub(crate) fn await_late(&mut self, counts: impl Fn(&ServerAddress) -> bool) {
        for ((_, server), status) in &mut self.holders {
            if *status == Status::Late && counts(server) {
                *status = Status::Awaited;
            }
        }
    }

    /// Makes this holder usable again if it is out. Returns whether it was.
    pub(crate) fn forgive(&mut self, shard: Shard, server: &ServerAddress) -> bool {
        let place = (shard, server.clone());
        let Some(status @ (Status::Failed | Status::Missing)) = self.holders.get_mut(&place) else {
            return false;
        };
        *status = Status::Suspect;
        self.missing.remove(&place);
        true
    }

    /// The open fetches from which the range can be read, if there are enough.
    pub(crate) fn ready(&self) -> Option<(Layout, Vec<OperationId>)> {
        let open = |part: &ShardPart| self.fetch_of(part).filter(|fetch| fetch.progress == Progress::Open);
        let (_, way, parts) = self.best(|part| open(part).map(|_| Trust::Healthy))?;
        Some((self.layout(way), parts.iter().filter_map(open).map(|fetch| fetch.id).collect()))
    }

    /// Forgets all other fetches, and returns them. A second chance that this cuts short is not used up.
    pub(crate) fn keep_only(&mut self, kept: &[OperationId]) -> Vec<OperationId> {
        for fetch in self.fetches.iter().filter(|fetch| !kept.contains(&fetch.id)) {
            if let Some(status @ Status::Awaited) = self.holders.get_mut(&fetch.part.place) {
                *status = Status::Suspect;
            }
        }
        self.fetches.extract_if(.., |fetch| !kept.contains(&fetch.id)).map(|fetch| fetch.id).collect()
    }

    /// The client has received this many more bytes.
    pub(crate) fn passed_on(&mut self, bytes: u64) {
        self.left.start = self.left.start.saturating_add(bytes).min(self.left.end);
        if bytes > 0 {
            // A repair may have put them back by now.
            self.missing.clear();
            let troubled = self.holders.values_mut().filter(|status| **status != Status::Good);
            troubled.for_each(|status| *status = Status::Suspect);
        }
    }

    /// The servers that have failed or are still being asked.
    pub(crate) fn out_of_reach(&self) -> impl Iterator<Item = &ServerAddress> {
        let failing =
            self.holders.iter().filter(|(_, status)| matches!(status, Status::Late | Status::Awaited | Status::Failed));
        failing.map(|((_, server), _)| server).chain(self.unanswered().map(|fetch| &fetch.part.place.1))
    }

    /// Corrections for the catalog: entries to add, and entries to remove. Each is returned once.
    pub(crate) fn take_corrections(&mut self) -> (Vec<ServerAddress>, Vec<ServerAddress>) {
        let entry = |(shard, server)| Holder::of_shard(server, shard).entry();
        let open = self.fetches.iter().filter(|fetch| fetch.progress == Progress::Open);
        let held = open.filter_map(|fetch| self.unrecorded.take(&fetch.part.place)).map(entry).collect();
        (held, core::mem::take(&mut self.missing).into_iter().map(entry).collect())
    }

    fn rule_out(&mut self, id: OperationId, next: impl Fn(Status) -> Status) -> Vec<OperationId> {
        let Some(place) = self.fetch(id).map(|fetch| fetch.part.place.clone()) else { return Vec::new() };
        if let Some(status) = self.holders.get_mut(&place) {
            *status = next(*status);
        }
        self.fetches.extract_if(.., |fetch| fetch.part.place == place).map(|fetch| fetch.id).collect()
    }

    fn set(&mut self, id: OperationId, progress: Progress) {
        self.fetches.iter_mut().filter(|fetch| fetch.id == id).for_each(|fetch| fetch.progress = progress);
    }

    fn fetch(&self, id: OperationId) -> Option<&Fetch> {
        self.fetches.iter().find(|fetch| fetch.id == id)
    }

    fn fetch_of(&self, part: &ShardPart) -> Option<&Fetch> {
        self.fetches.iter().find(|fetch| fetch.part == *part)
    }

    fn unanswered(&self) -> impl Iterator<Item = &Fetch> {
        self.fetches.iter().filter(|fetch| fetch.progress != Progress::Open)
    }

    fn rank(&self, part: &ShardPart, trust: impl Fn(&ServerAddress) -> Trust) -> Trust {
        let stalls = |fetch: &Fetch| fetch.progress == Progress::Stalled && fetch.part.place == part.place;
        if self.fetch_of(part).is_some_and(|fetch| fetch.progress == Progress::Open) {
            Trust::Healthy
        } else if self.fetches.iter().any(stalls) || self.holders.get(&part.place) != Some(&Status::Good) {
            Trust::Sick
        } else {
            trust(&part.place.1)
        }
    }

    const fn layout(&self, way: Way) -> Layout {
        Layout::new(way.code, self.size_bytes)
    }

    fn ways(&self) -> impl Iterator<Item = Way> {
        self.codes().into_iter().flat_map(|code| [false, true].map(|decodes| Way { decodes, code }))
    }

    /// The best way, and its parts. Parts without a rank are not used.
    fn best(&self, rank: impl Fn(&ShardPart) -> Option<Trust>) -> Option<(Trust, Way, Vec<ShardPart>)> {
        let ways = self.ways().filter_map(|way| self.choose(way, &rank).map(|(worst, parts)| (worst, way, parts)));
        ways.min_by_key(|(worst, way, _)| (*worst, *way))
    }

    /// The best parts for a way, and the rank of the worst of them. Data shards win a tie, because they need no decoding.
    fn choose(&self, way: Way, rank: impl Fn(&ShardPart) -> Option<Trust>) -> Option<(Trust, Vec<ShardPart>)> {
        let holds_some = |shard: &Shard| self.layout(way).range_in(*shard, self.left()).is_some();
        let needed = if way.decodes { way.code.data() } else { way.code.shards().filter(holds_some).count() };
        let mut ranked: Vec<_> = self.parts_of(way).filter_map(|part| Some((rank(&part)?, part))).collect();
        ranked.sort_by_key(|(rank, part)| (*rank, part.place.0));
        let mut chosen: Vec<ShardPart> = Vec::new();
        for (rank, part) in ranked {
            if chosen.iter().all(|other| other.place.0 != part.place.0) {
                chosen.push(part);
            }
            if chosen.len() == needed {
                return Some((rank, chosen));
            }
        }
        None
    }

    /// What the usable holders can contribute to a way.
    fn parts_of(&self, way: Way) -> impl Iterator<Item = ShardPart> {
        let layout = self.layout(way);
        let to_decode = way.decodes.then(|| layout.range_to_decode(self.left()));
        self.holders.iter().filter(move |((shard, _), _)| shard.code() == way.code).filter_map(
            move |(place, status)| {
                let bytes = match status {
                    Status::Good | Status::Suspect | Status::Awaited => {
                        to_decode.clone().or_else(|| layout.range_in(place.0, self.left()))?
                    }
                    Status::Late | Status::Failed | Status::Missing => return None,
                };
                Some(ShardPart { place: place.clone(), bytes })
            },
        )
    }
}
