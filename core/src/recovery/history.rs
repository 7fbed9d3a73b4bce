//! Recovers the [history](crate::catalog::history) of buckets with an undo window.
//!
//! | the last entry about a version says | it is                                                            |
//! |-------------------------------------|------------------------------------------------------------------|
//! | that it is kept                     | kept, unless the window has passed it                            |
//! | that it has returned                | live, whatever earlier entries say of its number                 |
//! | nothing                             | judged as in any bucket. If it was displaced, it is kept: see below |
//!
//! The entry about a displaced version follows its successor by a second. Without it, the successor tells when it went.
//! Events are made from the times of all this, and have no author.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Unbounded};
use core::time::Duration;

use super::buckets::BucketPlan;
use super::finding::Finding;
use super::{Outside, PAGE, RecoveryError};
use crate::base::time::WallTime;
use crate::catalog::changes::{Change, Entry, Fact, Subject};
use crate::catalog::history::{BucketId, HistoryRequest, Kept, Neighbours, Recovered, Row, Whereabouts};
use crate::catalog::rebuild::LATE;
use crate::catalog::{HeldBlob, VersionRecord, VersionRules, query};
use crate::object::event::{Cause, Event, EventKind, Source};
use crate::object::{BlobId, ObjectPath, Version};

/// The last entry about a version that has been kept.
pub(super) struct Move {
    id: BucketId,
    revision: u64,
    to: Whereabouts,
}

impl Move {
    pub(super) fn of(Entry { change, fact, .. }: Entry) -> Option<Self> {
        let (Subject::Kept { id, .. }, Fact::Kept(to)) = (change.subject, fact) else { return None };
        Some(Self { id, revision: change.revision, to: *to })
    }

    fn time(&self) -> WallTime {
        self.to.gone.or(self.to.absences.last().map(|(_, back)| *back)).unwrap_or(WallTime::from_millis(self.revision))
    }
}

/// What the log says about the history of one key.
#[derive(Default)]
pub(super) struct Moves {
    by_blob: BTreeMap<BlobId, Move>,
    /// Blobs without an entry that were not live when another version moved.
    passed_over: BTreeSet<BlobId>,
}

impl Moves {
    pub(super) fn of(mut all: Vec<Move>, blobs: &[Finding]) -> Self {
        let mut moves = Self::default();
        if all.is_empty() {
            return moves;
        }
        // Sharing gives a version another blob.
        let labelled = blobs.iter().filter(|finding| !finding.is_gone && !finding.is_unused_manifest());
        let mut labelled: BTreeMap<_, _> = labelled
            .filter_map(|finding| finding.label().map(|label| (label.version, label.written)).zip(finding.blob()))
            .collect();
        all.sort_by_key(|one| (one.revision, one.time()));
        for one in all {
            let VersionRecord { version, written, blob, .. } = one.to.record;
            moves.by_blob.insert(labelled.get(&(version, written)).copied().unwrap_or(blob), one);
        }
        // A catalog that was set back has given a number again, so it knows nothing about the other version that has it.
        let numbers: BTreeSet<_> = moves.by_blob.values().map(|one| one.to.record.version).collect();
        // But a recovered one may do so with the number of a tombstone that has gone with its bucket.
        let tombstones: BTreeSet<_> =
            blobs.iter().filter(|finding| finding.properties().is_none()).filter_map(Finding::blob).collect();
        labelled.retain(|(version, _), blob| {
            (!numbers.contains(version) || tombstones.contains(blob)) && !moves.by_blob.contains_key(blob)
        });
        for one in moves.by_blob.values() {
            let Neighbours { below, above, last } = one.to.neighbours;
            let later = labelled
                .range((below.unwrap_or(Version::FIRST), WallTime::EPOCH)..)
                .filter(|((version, _), _)| Some(*version) > below);
            let between =
                later.take_while(|((version, _), _)| above.map_or(Some(*version) <= last, |above| *version < above));
            let passed: Vec<_> =
                between.filter(|((_, written), _)| *written < one.time()).map(|(label, _)| *label).collect();
            moves.passed_over.extend(passed.iter().filter_map(|label| labelled.remove(label)));
        }
        // A tombstone may have gone with its bucket before it got its label.
        let returned = moves
            .by_blob
            .values()
            .filter(|one| one.to.gone.is_none() && one.to.neighbours.above.is_none())
            .map(Move::time)
            .max();
        let is_withdrawn = |finding: &&Finding| {
            finding.label().is_none() && finding.properties().is_none() && Some(finding.time()) < returned
        };
        moves.passed_over.extend(blobs.iter().filter(is_withdrawn).filter_map(Finding::blob));
        moves
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_blob.is_empty()
    }

    /// The number that was live right below each of these versions, with the time of the version.
    pub(super) fn live_below(&self) -> BTreeSet<(Version, WallTime)> {
        self.by_blob.values().filter_map(|one| Some((one.to.neighbours.below?, one.to.record.written))).collect()
    }

    /// The bucket of this version, if the log tells of it.
    pub(super) fn bucket_of(&self, blob: BlobId) -> Option<&BucketId> {
        self.by_blob.get(&blob).map(|one| &one.id)
    }

    /// When this version has last moved, if the log tells of it.
    pub(super) fn time_of(&self, blob: BlobId) -> Option<WallTime> {
        self.by_blob.get(&blob).map(Move::time)
    }

    /// Whether this is a tombstone that clients do not see, and that has gone with a bucket which was then `revived`. If the log has
    /// forgotten that time, a version below it that came later shows the same.
    pub(super) fn outlive(&self, finding: &Finding, rules: VersionRules, revived: Option<WallTime>) -> bool {
        let is_later = |one: &Move| {
            let arrived = one.to.absences.last().map_or(one.to.record.written, |(_, back)| *back);
            let arrived = if one.to.gone.is_none() { one.time() } else { arrived };
            arrived > finding.time() && finding.label().is_some_and(|label| one.to.record.version <= label.version)
        };
        finding.properties().is_none()
            && !rules.is_delete_marker(finding.time())
            && (Some(finding.time()) < revived || self.by_blob.values().any(is_later))
    }

    /// Whether the version was live when the log last told of it. `None` if it does not tell.
    pub(super) fn is_live(&self, blob: BlobId) -> Option<bool> {
        self.by_blob.get(&blob).map(|one| one.to.gone.is_none()).or(self.passed_over.contains(&blob).then_some(false))
    }
}

/// What a recovery does to the history of one key.
#[derive(Debug, Default)]
pub(super) struct HistoryPlan {
    /// Before the key loses any version: those that are to be kept leave it.
    pub(super) first: Vec<Recovered>,
    /// Before it gets any.
    pub(super) second: Vec<Recovered>,
    pub(super) logged: Vec<Change>,
}

/// The versions of one key after a recovery.
pub(super) struct Outcome<'a> {
    pub(super) path: &'a ObjectPath,
    pub(super) live: Vec<(&'a Finding, VersionRecord)>,
    /// Those that were committed, but are not live.
    pub(super) others: Vec<(&'a Finding, VersionRecord)>,
    /// When anything was written to the key, or removed from it.
    pub(super) changes: BTreeSet<WallTime>,
    /// The blobs that are gone for good.
    pub(super) removed: Vec<BlobId>,
}

impl HistoryPlan {
    pub(super) fn of(
        Outcome { path, live, others, mut changes, removed }: Outcome<'_>,
        moves: &Moves,
        bucket: &BucketPlan,
    ) -> Self {
        let mut plan = Self::default();
        let (cause, mut removals) = (Cause::of(Source::Recovery), Vec::new());
        plan.second.extend(removed.into_iter().filter(|blob| moves.by_blob.contains_key(blob)).map(Recovered::Dropped));
        let writes = changes.clone();
        // When the versions were written that one without a label has displaced at once. Its copies may be older than they are.
        let is_overtaken = |to: &&Whereabouts| {
            to.neighbours.above.is_some()
                && to.gone.is_some_and(|gone| gone < to.record.written + LATE && !writes.contains(&gone))
        };
        let overtaken: BTreeSet<_> =
            moves.by_blob.values().map(|one| &one.to).filter(is_overtaken).map(|to| to.record.written).collect();
        let last_move = moves.by_blob.values().map(Move::time).max();
        changes.extend(moves.by_blob.values().map(Move::time));
        changes.extend(moves.by_blob.values().flat_map(|one| &one.to.absences).map(|(_, back)| *back));
        let present = bucket.wanted.as_ref().map(|wanted| BucketId::of(&wanted.record));
        for (is_live, (finding, record)) in
            live.into_iter().map(|one| (true, one)).chain(others.into_iter().map(|one| (false, one)))
        {
            let moved = moves.by_blob.get(&record.blob);
            let named = record.bucket_created().map(|created| BucketId { bucket: path.bucket.clone(), created });
            let id = if is_live { None } else { moved.map(|moved| moved.id.clone()).or(named) };
            let Some(id) = id.or_else(|| present.clone()) else { continue };
            let holders = BTreeSet::from_iter(finding.copies.iter().map(|copy| copy.on.clone())).into_iter().collect();
            let held = HeldBlob { path: path.clone(), record, holders, retired: Vec::new() };
            let row =
                Row { held, is_null_marker: finding.is_null_marker, marker_origin: finding.marker_origin.clone() };
            plan.logged.extend(moved.map(|moved| Change { subject: row.subject(&id), revision: moved.revision }));
            plan.second.extend((is_live && moved.is_some()).then_some(Recovered::Returned(row.held.record.blob)));
            let Some((rules, window)) = bucket.windows.get(&id.created) else { continue };
            let (since, record) = (window.since_for(&path.key), &row.held.record);
            let event = |kind, time, gone| {
                (time > since)
                    .then(|| Recovered::Event(id.clone(), Event { gone, ..row.event(*rules, kind, time, &cause) }))
            };
            if !is_live {
                let (arrived, logged) =
                    (moved.map_or(record.written, Move::time), moved.and_then(|moved| moved.to.gone));
                // Without a label it is dated before its commit, so the next move may be that of its predecessor.
                let mut later = writes.range((Excluded(arrived), Unbounded)).copied();
                let next = later
                    .find(|time| !overtaken.contains(time) || arrived + LATE < *time)
                    .filter(|_| finding.label().is_none())
                    .or_else(|| changes.range((Excluded(arrived), Unbounded)).next().copied())
                    .or(window.deleted.map(|deleted| deleted.time));
                // Beside old versions it may have outlived other changes. It went after those that the log has.
                let unlogged =
                    last_move.filter(|last| rules.retention.keeps(1) && next > Some(since) && next <= Some(*last));
                let next = unlogged.and_then(|last| writes.range((Excluded(last), Unbounded)).next().copied()).or(next);
                let gone = logged.or(next).unwrap_or(arrived + Duration::from_millis(1));

                if gone <= since || (logged.is_none() && EventKind::of_write(record, *rules) == EventKind::Deleted) {
                    continue;
                }
                let kept = Recovered::Kept(Kept { id: id.clone(), row: row.clone(), gone }, logged.is_none());
                plan.first.extend(finding.held.is_some().then(|| kept.clone()));
                plan.second.push(kept);
                removals.extend(event(EventKind::Removed, gone, None));
            }
            plan.second.extend(event(EventKind::of_write(record, *rules), record.written, None));
            for &(gone, back) in moved.iter().flat_map(|moved| &moved.to.absences) {
                plan.second.extend(event(EventKind::Returned, back, Some(gone)));
                removals.extend(event(EventKind::Removed, gone, None));
            }
        }
        // The catalog skips those that a write explains.
        plan.second.append(&mut removals);
        plan
    }

    pub(super) fn kept(&self) -> impl Iterator<Item = &HeldBlob> {
        self.second
            .iter()
            .filter_map(|step| if let Recovered::Kept(kept, _) = step { Some(&kept.row.held) } else { None })
    }
}

impl Outside<'_> {
    pub(super) async fn recover_history(self, all: Vec<Recovered>) -> Result<(), RecoveryError> {
        for some in all.chunks(PAGE) {
            self.0.ask(HistoryRequest::Recover(some.to_vec()).into()).await?;
        }
        Ok(())
    }

    /// Those of these blobs whose versions the catalog keeps. Its entries for the log tell all about them.
    pub(super) async fn kept_among(self, blobs: Vec<BlobId>) -> Result<BTreeSet<BlobId>, RecoveryError> {
        let kept = self.fetch(query::history::find_kept(blobs)).await?.unwrap_or_default();
        Ok(kept.iter().map(|kept| kept.row.held.record.blob).collect())
    }
}
