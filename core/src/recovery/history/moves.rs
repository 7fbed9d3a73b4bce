//! Reads what the change log says about the undo history of one key.
//!
//! A version *moves* when it stops being live and is kept, and again when an undo brings it back. The log has an entry about the
//! last move of each such version. That entry also names the live versions right below and above it at the time.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Bound::{self, Excluded, Included, Unbounded};
use core::ops::RangeBounds as _;

use crate::base::time::WallTime;
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::catalog::history::{BucketId, Neighbours, Whereabouts};
use crate::catalog::{VersionRecord, VersionRules};
use crate::object::{BlobId, Key, Version};
use crate::recovery::buckets::BucketPlan;
use crate::recovery::finding::{Finding, ONE_TRANSACTION_MILLIS, WriteOrder};
use crate::recovery::log::LoggedRemoval;

/// The last entry about a version that is or was kept.
pub(in crate::recovery) struct Move {
    pub(super) bucket: BucketId,
    pub(super) revision: u64,
    /// The state after the move. Its `gone` says since when the version is kept, and is `None` if it is live. Its `absences` are
    /// the earlier periods in which it was kept, each from its removal until its return.
    pub(super) to: Whereabouts,
}

impl Move {
    pub(in crate::recovery) fn from_entry(Entry { change, fact, .. }: Entry) -> Option<Self> {
        let Subject::Kept { id, .. } = change.subject else { return None };
        let Fact::Kept(to) = fact else { return None };
        Some(Self { bucket: id, revision: change.revision, to: *to })
    }

    pub(super) fn time(&self) -> WallTime {
        self.to.gone.or(self.last_return()).unwrap_or(WallTime::from_millis(self.revision))
    }

    const fn is_live(&self) -> bool {
        self.to.gone.is_none()
    }

    const fn version_key(&self) -> VersionKey {
        VersionKey { version: self.to.record.version, written: self.to.record.written }
    }

    const fn write_order(&self) -> WriteOrder {
        WriteOrder { written: self.to.record.written, version: self.to.record.version }
    }

    fn last_return(&self) -> Option<WallTime> {
        self.to.absences.last().map(|&(_, returned)| returned)
    }

    /// Whether the transaction that brought the version back has given the entry its revision.
    fn dates_from_undo(&self) -> bool {
        self.last_return().is_some_and(|returned| self.revision < returned.as_millis() + ONE_TRANSACTION_MILLIS)
    }

    /// When the version last became live.
    fn arrival(&self) -> WallTime {
        if self.is_live() { self.time() } else { self.last_return().unwrap_or(self.to.record.written) }
    }
}

/// Identifies a version even if its number was used twice. Ordered by number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct VersionKey {
    version: Version,
    written: WallTime,
}

/// What an entry says about the other versions of its key: that none with these numbers was live at its revision, or later.
struct Vacancy {
    revision: u64,
    /// The numbers begin after this one. `None` if they begin with the first.
    after: Option<Version>,
    end: Bound<Version>,
}

impl Vacancy {
    /// The numbers between the live neighbours of a moved version. Returns them in two parts, because it may be live itself.
    fn around(moved: &Move) -> Option<[Self; 2]> {
        let Neighbours { below, above, last } = moved.to.neighbours;
        // Without `last`, an entry tells nothing about its neighbours.
        let last = last?;
        let (revision, version) = (moved.revision, moved.to.record.version);
        let lower = Self { revision, after: below, end: Excluded(version) };
        let upper = Self { revision, after: Some(version), end: above.map_or(Included(last), Excluded) };
        Some([lower, upper])
    }

    fn below(removal: &LoggedRemoval) -> Option<Self> {
        let Fact::GoneAfter(after) = removal.fact else { return None };
        let revision = removal.change.revision;
        removal.was_written().then_some(Self { revision, after, end: Excluded(removal.version) })
    }

    /// Removes the versions that have these numbers from `versions`, and returns them.
    fn take_from(&self, versions: &mut BTreeSet<VersionKey>) -> Vec<VersionKey> {
        let start = VersionKey { version: Version::after(self.after), written: WallTime::EPOCH };
        let is_before_end = |key: &&VersionKey| (Unbounded, self.end).contains(&key.version);
        let taken: Vec<_> = versions.range(start..).take_while(is_before_end).copied().collect();
        for key in &taken {
            versions.remove(key);
        }
        taken
    }
}

/// Drops the entries which say that an undo has brought a version back, if it was overwritten since.
///
/// When the window passes an overwritten version, the log forgets it without an entry of its own. A disk that was away meanwhile
/// may still have the version, and the entry about its earlier return. The entries about other versions then show that it has gone.
///
/// An accepted catalog logs its versions as live, too, against the removals that it gives up. So unless an entry dates from the
/// undo itself, only those that follow a later write can contradict it.
pub(in crate::recovery) fn drop_outdated_returns(
    moves: &mut Vec<Move>,
    removals: &[LoggedRemoval],
    blobs: &[Finding],
    key: &Key,
    bucket: &BucketPlan,
) {
    let returns = returns_before_window(moves, key, bucket);
    if returns.is_empty() {
        return;
    }
    let found = blobs.iter().filter_map(Finding::write_order);
    let removed = removals.iter().filter_map(LoggedRemoval::write_order);
    let write_times: BTreeSet<WallTime> = found.chain(removed).map(|write| write.written).collect();
    // Each version, with the first revision that can contradict its return.
    let mut doubtful = BTreeSet::new();
    for moved in returns {
        let next_transaction = moved.revision + ONE_TRANSACTION_MILLIS + 1;
        if moved.dates_from_undo() {
            doubtful.insert((next_transaction, moved.version_key()));
        } else if let Some(next_write) = write_times.range((Excluded(moved.time()), Unbounded)).next() {
            doubtful.insert((next_write.as_millis().max(next_transaction), moved.version_key()));
        }
    }
    let of_moves = moves.iter().filter_map(Vacancy::around).flatten();
    let mut vacancies: Vec<_> = of_moves.chain(removals.iter().filter_map(Vacancy::below)).collect();
    vacancies.sort_by_key(|vacancy| vacancy.revision);

    let mut doubtful = doubtful.into_iter().peekable();
    let mut uncontradicted = BTreeSet::new();
    let mut outdated = BTreeSet::new();
    for vacancy in vacancies {
        while let Some((_, version)) = doubtful.next_if(|(revision, _)| *revision <= vacancy.revision) {
            uncontradicted.insert(version);
        }
        outdated.extend(vacancy.take_from(&mut uncontradicted));
    }
    moves.retain(|moved| !(moved.is_live() && outdated.contains(&moved.version_key())));
}

/// The last move of each version, if that is a return which the undo window has passed.
fn returns_before_window<'m>(moves: &'m [Move], key: &Key, bucket: &BucketPlan) -> Vec<&'m Move> {
    let mut in_order: Vec<&Move> = moves.iter().collect();
    in_order.sort_by_key(|moved| (moved.revision, moved.time()));
    let last_moves: BTreeMap<_, _> = in_order.into_iter().map(|moved| (moved.version_key(), moved)).collect();
    let has_window_passed = |moved: &Move| {
        let undo = bucket.windows.get(&moved.bucket.created);
        undo.is_none_or(|undo| moved.time() <= undo.window.since_for(key))
    };
    last_moves.into_values().filter(|moved| moved.is_live() && has_window_passed(moved)).collect()
}

/// The moves of the versions of one key.
#[derive(Default)]
pub(in crate::recovery) struct Moves {
    pub(super) by_blob: BTreeMap<BlobId, Move>,
    /// Blobs without an entry that were not live when another version moved.
    passed_over: BTreeSet<BlobId>,
}

impl Moves {
    pub(in crate::recovery) fn new(mut all: Vec<Move>, blobs: &[Finding]) -> Self {
        let mut moves = Self::default();
        if all.is_empty() {
            return moves;
        }
        let mut labelled = BTreeMap::new();
        for finding in blobs.iter().filter(|finding| !finding.is_gone && !finding.is_unused_manifest()) {
            if let Some(label) = finding.label()
                && let Some(blob) = finding.blob()
            {
                labelled.insert(VersionKey { version: label.version, written: label.written }, blob);
            }
        }
        all.sort_by_key(|one| (one.revision, one.time()));
        for one in all {
            let VersionRecord { version, written, blob, .. } = one.to.record;
            // Sharing gives a version another blob than the one in its entry, so we look it up by its label.
            let current_blob = labelled.get(&VersionKey { version, written }).copied().unwrap_or(blob);
            moves.by_blob.insert(current_blob, one);
        }
        moves.pass_over_between_neighbours(labelled, blobs);
        moves.pass_over_unlabelled_tombstones(blobs);
        moves
    }

    /// A version that lies between the live neighbours of a moved one, and was written before that move, was no longer live then.
    fn pass_over_between_neighbours(&mut self, mut labelled: BTreeMap<VersionKey, BlobId>, blobs: &[Finding]) {
        let moved_numbers: BTreeSet<_> = self.by_blob.values().map(|one| one.to.record.version).collect();
        let tombstones: BTreeSet<_> =
            blobs.iter().filter(|finding| finding.properties().is_none()).filter_map(Finding::blob).collect();
        labelled.retain(|key, blob| {
            // A restored catalog that has used a number again knows nothing about the other version that has it. But a recovered
            // one may reuse the number of a tombstone that has gone with its bucket.
            let is_unknown_to_catalog = moved_numbers.contains(&key.version) && !tombstones.contains(blob);
            !is_unknown_to_catalog && !self.by_blob.contains_key(blob)
        });
        for one in self.by_blob.values() {
            // `last` is the highest number that the key had been given. It is the limit if no version was live above.
            let Neighbours { below, above, last } = one.to.neighbours;
            let start = VersionKey { version: below.unwrap_or(Version::FIRST), written: WallTime::EPOCH };
            let passed: Vec<_> = labelled
                .range(start..)
                .map(|(key, _)| *key)
                .filter(|key| Some(key.version) > below)
                .take_while(|key| above.map_or(Some(key.version) <= last, |above| key.version < above))
                .filter(|key| key.written < one.time())
                .collect();
            // Removing them spares the following moves from visiting them again.
            self.passed_over.extend(passed.iter().filter_map(|key| labelled.remove(key)));
        }
    }

    /// A tombstone may have gone with its bucket before it got its label. It must not hide a version that became current later.
    fn pass_over_unlabelled_tombstones(&mut self, blobs: &[Finding]) {
        let returned_as_current =
            self.by_blob.values().filter(|one| one.is_live() && one.to.neighbours.above.is_none());
        let last_return = returned_as_current.map(Move::time).max();
        let withdrawn = blobs.iter().filter(|finding| {
            finding.label().is_none() && finding.properties().is_none() && Some(finding.time()) < last_return
        });
        self.passed_over.extend(withdrawn.filter_map(Finding::blob));
    }

    pub(in crate::recovery) fn is_empty(&self) -> bool {
        self.by_blob.is_empty()
    }

    /// The number that was live right below each of these versions, with the time of the version.
    pub(in crate::recovery) fn live_below(&self) -> BTreeSet<(Version, WallTime)> {
        self.by_blob.values().filter_map(|one| Some((one.to.neighbours.below?, one.to.record.written))).collect()
    }

    /// The moved versions below which another one was live.
    pub(in crate::recovery) fn above_live_versions(&self) -> impl Iterator<Item = WriteOrder> {
        self.by_blob.values().filter(|one| one.to.neighbours.below.is_some()).map(Move::write_order)
    }

    /// The number that was live right below each moved version, with the time of the move.
    pub(in crate::recovery) fn named_live(&self) -> impl Iterator<Item = (Version, WallTime)> {
        self.by_blob.values().filter_map(|one| Some((one.to.neighbours.below?, one.time())))
    }

    /// The versions that are kept now.
    pub(in crate::recovery) fn kept(&self) -> impl Iterator<Item = (BlobId, WriteOrder)> {
        self.by_blob.iter().filter(|(_, one)| !one.is_live()).map(|(blob, one)| (*blob, one.write_order()))
    }

    /// The bucket of this version, if the log tells of it.
    pub(in crate::recovery) fn bucket_of(&self, blob: BlobId) -> Option<&BucketId> {
        self.by_blob.get(&blob).map(|one| &one.bucket)
    }

    /// When this version has last moved, if the log tells of it.
    pub(in crate::recovery) fn last_moved(&self, blob: BlobId) -> Option<WallTime> {
        self.by_blob.get(&blob).map(Move::time)
    }

    /// When this version has last returned, or else when it was written, if the log tells of it. The revision of its entry is no
    /// such time, because an accepted catalog also logs versions that have never left it.
    pub(in crate::recovery) fn known_arrival(&self, blob: BlobId) -> Option<WallTime> {
        self.by_blob.get(&blob).map(|one| one.last_return().unwrap_or(one.to.record.written))
    }

    /// Whether this is a tombstone that clients do not see, and that has gone with a bucket which an undo has then `revived`. If the
    /// log has forgotten that time, a version below the tombstone that became live later shows the same.
    pub(in crate::recovery) fn is_obsolete_tombstone(
        &self,
        finding: &Finding,
        rules: VersionRules,
        revived: Option<WallTime>,
    ) -> bool {
        let time = finding.time();
        if finding.properties().is_some() || rules.is_delete_marker(time) {
            return false;
        }
        if Some(time) < revived {
            return true;
        }
        let Some(label) = finding.label() else { return false };
        self.by_blob.values().any(|one| one.arrival() > time && one.to.record.version <= label.version)
    }

    /// Whether the version was live when the log last told of it. `None` if the log does not tell.
    pub(in crate::recovery) fn is_live(&self, blob: BlobId) -> Option<bool> {
        match self.by_blob.get(&blob) {
            Some(last_move) => Some(last_move.is_live()),
            None if self.passed_over.contains(&blob) => Some(false),
            None => None,
        }
    }
}
