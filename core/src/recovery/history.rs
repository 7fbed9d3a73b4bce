//! Recovers the [history](crate::catalog::history) of buckets with an undo window.
//!
//! | the last entry about a version says | it is                                                            |
//! |-------------------------------------|------------------------------------------------------------------|
//! | that it is kept                     | kept, unless the window has passed it                            |
//! | that it has returned                | live, unless a later write or entry shows that it has gone again |
//! | nothing                             | judged as in any bucket. If it was displaced, it is kept: see below |
//!
//! When a write displaces a version, the entry about that is logged about a second later, and may be lost with the catalog. The
//! time of the write then tells when the version went. The history's events are made from all these times, and have no author.
//!
//! A version *moves* when it becomes a kept version, and when an undo brings it back.

mod moves;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Unbounded};
use core::time::Duration;

pub(super) use self::moves::{Move, Moves, drop_outdated_returns};
use super::buckets::{BucketPlan, UndoSettings};
use super::finding::Finding;
use super::{Io, PAGE, RecoveryError};
use crate::base::time::WallTime;
use crate::catalog::changes::Change;
use crate::catalog::history::{BucketId, HistoryRequest, Kept, Recovered, Row};
use crate::catalog::rebuild::LATE;
use crate::catalog::{HeldBlob, VersionRecord, query};
use crate::object::event::{Cause, Event, EventKind, Source};
use crate::object::{BlobId, ObjectPath};

/// A version, with what was found about its blob.
pub(super) struct FoundVersion<'a> {
    pub(super) finding: &'a Finding,
    pub(super) record: VersionRecord,
}

/// The versions of one key after a recovery.
pub(super) struct KeyTimeline<'a> {
    pub(super) path: &'a ObjectPath,
    pub(super) live: Vec<FoundVersion<'a>>,
    /// The versions that were committed, but are not live.
    pub(super) former: Vec<FoundVersion<'a>>,
    /// When anything was written to the key.
    pub(super) write_times: BTreeSet<WallTime>,
    /// The blobs of the versions that were removed permanently.
    pub(super) removed: Vec<BlobId>,
}

/// What a recovery does to the history of one key.
#[derive(Debug, Default)]
pub(super) struct HistoryPlan {
    /// Sent before the key loses any version, so that those which must be kept move to the history instead.
    pub(super) before_removing: Vec<Recovered>,
    /// Sent before the key gets any version.
    pub(super) before_restoring: Vec<Recovered>,
    /// The entries of the change log that its next checkpoint must repeat.
    pub(super) logged: Vec<Change>,
}

impl HistoryPlan {
    pub(super) fn new(timeline: KeyTimeline<'_>, moves: &Moves, bucket: &BucketPlan) -> Self {
        let mut planner = Planner {
            path: timeline.path,
            moves,
            bucket,
            live_bucket: bucket.wanted.as_ref().map(|wanted| BucketId::from_record(&wanted.record)),
            times: Times::new(timeline.write_times, moves),
            plan: Self::default(),
            removal_events: Vec::new(),
        };
        // If the catalog still has one of these as a kept version, its blob becomes garbage.
        let dropped = timeline.removed.into_iter().filter(|blob| moves.by_blob.contains_key(blob));
        planner.plan.before_restoring.extend(dropped.map(Recovered::Dropped));
        for version in timeline.live {
            planner.add_live(version);
        }
        for version in timeline.former {
            planner.add_former(version);
        }
        // These come last, because the catalog skips a removal if it has a write that explains it.
        planner.plan.before_restoring.append(&mut planner.removal_events);
        planner.plan
    }

    pub(super) fn kept(&self) -> impl Iterator<Item = &HeldBlob> {
        self.before_restoring
            .iter()
            .filter_map(|step| if let Recovered::Kept(kept, _) = step { Some(&kept.row.held) } else { None })
    }
}

struct Planner<'a> {
    path: &'a ObjectPath,
    moves: &'a Moves,
    bucket: &'a BucketPlan,
    live_bucket: Option<BucketId>,
    times: Times,
    plan: HistoryPlan,
    removal_events: Vec<Recovered>,
}

impl Planner<'_> {
    fn add_live(&mut self, version: FoundVersion<'_>) {
        let Some(id) = self.live_bucket.clone() else { return };
        let moved = self.moves.by_blob.get(&version.record.blob);
        let row = self.row(version);
        if let Some(moved) = moved {
            self.plan.logged.push(Change { subject: row.subject(&id), revision: moved.revision });
            // If the catalog has the blob as a kept version, it must forget that before the version can be restored.
            self.plan.before_restoring.push(Recovered::Returned(row.held.record.blob));
        }
        if let Some(undo) = self.bucket.windows.get(&id.created) {
            self.add_past_events(&id, undo, &row, moved);
        }
    }

    /// Keeps a version that is no longer live, if the undo window of its bucket covers the time when it went.
    fn add_former(&mut self, version: FoundVersion<'_>) {
        let finding = version.finding;
        let moved = self.moves.by_blob.get(&version.record.blob);
        let Some(id) = self.bucket_of_former(&version.record, moved) else { return };
        let row = self.row(version);
        if let Some(moved) = moved {
            self.plan.logged.push(Change { subject: row.subject(&id), revision: moved.revision });
        }
        let Some(undo) = self.bucket.windows.get(&id.created) else { return };

        let record = &row.held.record;
        let window_start = undo.window.since_for(&self.path.key);
        let logged_end = moved.and_then(|moved| moved.to.gone);
        let arrived = moved.map_or(record.written, Move::time);
        let gone = logged_end.unwrap_or_else(|| self.times.estimate_end(finding, arrived, undo, window_start));
        let is_unlogged = logged_end.is_none();
        let is_plain_tombstone = EventKind::of_write(record, undo.rules) == EventKind::Deleted;
        if gone <= window_start || (is_unlogged && is_plain_tombstone) {
            return;
        }
        let kept = Recovered::Kept(Kept { id: id.clone(), row: row.clone(), gone }, is_unlogged);
        if finding.held.is_some() {
            self.plan.before_removing.push(kept.clone());
        }
        self.plan.before_restoring.push(kept);
        self.removal_events.push(Recovered::Event(id.clone(), event(&row, undo, EventKind::Removed, gone, None)));
        self.add_past_events(&id, undo, &row, moved);
    }

    /// A former version may belong to a deleted bucket that had the same name.
    fn bucket_of_former(&self, record: &VersionRecord, moved: Option<&Move>) -> Option<BucketId> {
        if let Some(moved) = moved {
            return Some(moved.bucket.clone());
        }
        match record.bucket_created() {
            Some(created) => Some(BucketId { bucket: self.path.bucket.clone(), created }),
            None => self.live_bucket.clone(),
        }
    }

    fn row(&self, FoundVersion { finding, record }: FoundVersion<'_>) -> Row {
        let holders: BTreeSet<_> = finding.copies.iter().map(|copy| copy.on.clone()).collect();
        let held =
            HeldBlob { path: self.path.clone(), record, holders: holders.into_iter().collect(), retired: Vec::new() };
        Row { held, is_null_marker: finding.is_null_marker, marker_origin: finding.marker_origin.clone() }
    }

    /// Adds the events for the write of a version and for each time that it went and came back, as far as the window covers them.
    fn add_past_events(&mut self, id: &BucketId, undo: &UndoSettings, row: &Row, moved: Option<&Move>) {
        let window_start = undo.window.since_for(&self.path.key);
        let step = |kind, time, gone| Recovered::Event(id.clone(), event(row, undo, kind, time, gone));
        let record = &row.held.record;
        if record.written > window_start {
            self.plan.before_restoring.push(step(EventKind::of_write(record, undo.rules), record.written, None));
        }
        let Some(moved) = moved else { return };
        for &(gone, returned) in &moved.to.absences {
            if returned > window_start {
                self.plan.before_restoring.push(step(EventKind::Returned, returned, Some(gone)));
            }
            if gone > window_start {
                self.removal_events.push(step(EventKind::Removed, gone, None));
            }
        }
    }
}

/// For the return of a version, `gone` says since when it had been away.
fn event(row: &Row, undo: &UndoSettings, kind: EventKind, time: WallTime, gone: Option<WallTime>) -> Event {
    Event { gone, ..row.event(undo.rules, kind, time, &Cause::from_source(Source::Recovery)) }
}

/// The times at which a key changed. One of them ended each version whose end is not in the log.
struct Times {
    writes: BTreeSet<WallTime>,
    writes_and_moves: BTreeSet<WallTime>,
    /// The writes whose versions were displaced at once by one without a label. The copies of that one may be older than they are.
    overtaken_writes: BTreeSet<WallTime>,
    last_move: Option<WallTime>,
}

impl Times {
    fn new(writes: BTreeSet<WallTime>, moves: &Moves) -> Self {
        let mut writes_and_moves = writes.clone();
        let mut overtaken_writes = BTreeSet::new();
        for moved in moves.by_blob.values() {
            writes_and_moves.insert(moved.time());
            writes_and_moves.extend(moved.to.absences.iter().map(|&(_, returned)| returned));
            let written = moved.to.record.written;
            let went_at_once = moved.to.gone.is_some_and(|gone| gone < written + LATE && !writes.contains(&gone));
            if went_at_once && moved.to.neighbours.above.is_some() {
                overtaken_writes.insert(written);
            }
        }
        let last_move = moves.by_blob.values().map(Move::time).max();
        Self { writes, writes_and_moves, overtaken_writes, last_move }
    }

    /// Estimates when a version that became live at the time `arrived` stopped being live.
    fn estimate_end(
        &self,
        finding: &Finding,
        arrived: WallTime,
        undo: &UndoSettings,
        window_start: WallTime,
    ) -> WallTime {
        let mut next_change = None;
        if finding.label().is_none() {
            // Without a label it is dated before its commit, so the next move may be that of its predecessor. Try writes first.
            next_change = after(&self.writes, arrived)
                .find(|time| !self.overtaken_writes.contains(time) || arrived + LATE < *time);
        }
        let next_change = next_change
            .or_else(|| after(&self.writes_and_moves, arrived).next())
            .or(undo.window.deleted.map(|deleted| deleted.time));
        // If the bucket keeps old versions, this one may have outlived other changes. It went after the moves that the log has.
        if let Some(last_move) = self.last_move
            && undo.rules.retention.keeps(1)
            && next_change.is_some_and(|time| window_start < time && time <= last_move)
            && let Some(write) = after(&self.writes, last_move).next()
        {
            return write;
        }
        next_change.unwrap_or(arrived + Duration::from_millis(1))
    }
}

fn after(times: &BTreeSet<WallTime>, start: WallTime) -> impl Iterator<Item = WallTime> {
    times.range((Excluded(start), Unbounded)).copied()
}

impl Io<'_> {
    pub(super) async fn recover_history(self, all: Vec<Recovered>) -> Result<(), RecoveryError> {
        for page in all.chunks(PAGE) {
            self.execute(HistoryRequest::Recover(page.to_vec()).into()).await?;
        }
        Ok(())
    }

    /// Returns the blobs that the catalog has as kept versions. The catalog's own log entries describe these completely.
    pub(super) async fn kept_among(self, blobs: Vec<BlobId>) -> Result<BTreeSet<BlobId>, RecoveryError> {
        let kept = self.fetch(query::history::find_kept(blobs)).await?.unwrap_or_default();
        Ok(kept.iter().map(|kept| kept.row.held.record.blob).collect())
    }
}
