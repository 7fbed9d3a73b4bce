//! Collects what the data servers, the catalog and the change log say about one object key.
//!
//! A disk may still hold the blob of a version that was removed or overwritten. The recovery asks the questions in this file so
//! that it does not bring such a version back.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::hints::Hints;
use crate::base::time::WallTime;
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::object::{BlobId, ObjectPath, Version, VersionLabel};
use crate::recovery::abandoned::AbandonedWrites;
use crate::recovery::buckets::BucketPlan;
use crate::recovery::clue::SEPARATOR;
use crate::recovery::displaced::{Vanished, Writes, confirm_marker_ids, flag_replaced_markers, mark_replaced_objects};
use crate::recovery::finding::{Finding, WriteOrder};
use crate::recovery::history::{Move, Moves, drop_outdated_returns};
use crate::recovery::log::LoggedRemoval;

/// What is known about one key.
pub(in crate::recovery) struct KeyFindings {
    pub(super) path: ObjectPath,
    /// What is known about each blob that was written for the key.
    pub(in crate::recovery) blobs: Vec<Finding>,
    /// The order of the known writes, from which follows which versions a later write has replaced.
    pub(super) writes: Writes,
    /// When versions became kept versions of an undo window, or were brought back by an undo.
    pub(super) moves: Moves,
    /// The change log's entries about permanently removed versions.
    pub(super) removals: Vec<LoggedRemoval>,
    /// Its entries about versions that were gone when the entry was made.
    pub(super) vanished: BTreeSet<Vanished>,
    /// All its hints about displaced versions, including the doubtful ones.
    pub(super) hints: Hints,
    /// Its [rejections](Subject::Rejected) of such hints, with their revisions.
    pub(super) rejections: BTreeMap<Subject, u64>,
    /// Ordered by the number of the removed version.
    gaps: Vec<Gap>,
    /// When the removed versions of each number were written. A catalog that was restored from a backup uses numbers again.
    removed_times: BTreeMap<Version, Vec<WallTime>>,
}

/// The entry about a removal also names the next lower version that existed then. All numbers between the two were gone by then.
struct Gap {
    /// The next lower version, or `None` if there was none.
    after: Option<Version>,
    removed: Version,
    /// When the removed version was written, if the entry tells.
    written: Option<WallTime>,
    /// The time of the removal, in milliseconds.
    revision: u64,
    /// The lowest `after` of this gap and the following ones. It lets a search stop early.
    lowest_after: Option<Version>,
}

impl KeyFindings {
    /// Reads the lines about one key from the [sort file](crate::recovery::sort_file), the temporary file in which the recovery
    /// groups its evidence. Returns `None` if a line is malformed.
    pub(in crate::recovery) fn from_lines(
        path: ObjectPath,
        lines: &[String],
        bucket: &BucketPlan,
        abandoned_writes: &AbandonedWrites,
    ) -> Option<Self> {
        let mut blobs = Vec::new();
        let mut removals = Vec::new();
        let mut moves = Vec::new();
        let mut removed_by_catalog = BTreeSet::new();
        let mut vanished = BTreeSet::new();
        let mut hints = Hints::default();
        let mut rejections = BTreeMap::new();
        for line in lines {
            if line.starts_with('{') {
                let entry = line.parse().ok()?;
                hints.add(&entry);
                removals.push(LoggedRemoval::from_entry(entry)?);
            } else if let Some(entry) = line.strip_prefix("kept ") {
                let entry = entry.parse().ok()?;
                hints.add(&entry);
                moves.push(Move::from_entry(entry)?);
            } else if let Some(entry) = line.strip_prefix("replaced ") {
                hints.add(&entry.parse().ok()?);
            } else if let Some(entry) = line.strip_prefix("replaced-in-catalog ") {
                hints.add(&entry.parse().ok()?);
                hints.replacements.last_mut()?.is_in_catalog = true;
            } else if let Some(entry) = line.strip_prefix("rejected ") {
                let Entry { change, .. } = entry.parse().ok()?;
                rejections.insert(change.subject, change.revision);
            } else if let Some(version) = line.strip_prefix("seen ") {
                // The catalog that is being recovered knows of this removal itself, not only the log on the disks.
                removed_by_catalog.insert(version.parse().ok()?);
            } else if let Some(entry) = line.strip_prefix("vanished ") {
                // The version was due for an entry in the log, but was gone before that was written.
                let (version, revision) = entry.split_once(' ')?;
                let marked = WallTime::from_millis(revision.parse().ok()?);
                vanished.insert(Vanished { version: version.parse().ok()?, marked });
            } else {
                blobs.push(Finding::from_lines(line.split(SEPARATOR))?);
            }
        }
        drop_outdated_returns(&mut moves, &removals, &blobs, &path.key, bucket);
        let highest_returning = abandoned_writes.withdraw_labels(&mut blobs);
        if highest_returning.is_some() {
            // They may be from a catalog that did not have the returning write.
            hints = Hints::default();
        }
        if let Some(versioning) = bucket.logged_versioning() {
            for finding in &mut blobs {
                finding.follow_versioning(versioning);
            }
        }
        confirm_marker_ids(&mut blobs, &vanished);
        flag_replaced_markers(&mut blobs, &vanished);
        // The entries of an undo window have the true marks, and an undo may have brought such an object back.
        if moves.is_empty() {
            mark_replaced_objects(&mut blobs, &vanished);
        }
        let moves = Moves::new(moves, &blobs);
        Some(Self {
            path,
            writes: Writes::new(&blobs, &removals, &moves, removed_by_catalog),
            moves,
            gaps: gaps_below(&removals, highest_returning),
            removed_times: write_times_by_number(&removals),
            blobs,
            removals,
            vanished,
            hints,
            rejections,
        })
    }

    pub(in crate::recovery) fn has_hints(&self) -> bool {
        !self.hints.is_empty()
    }

    pub(super) fn by_blob(&self) -> impl Iterator<Item = (BlobId, &Finding)> {
        self.blobs.iter().filter_map(|finding| Some((finding.blob()?, finding)))
    }

    /// Whether later writes have higher numbers. That is not so if the catalog took writes after it was restored from a backup.
    pub(super) fn has_ascending_numbers(&self) -> bool {
        let found = self.blobs.iter().filter_map(Finding::write_order);
        let removed = self.removals.iter().filter_map(LoggedRemoval::write_order);
        let replaced = self.hints.replacements.iter().flat_map(|hint| [hint.replaced, hint.by]);
        // An interrupted recovery may have left a version without a time, with which it was reserving a number.
        let writes: BTreeSet<WriteOrder> =
            found.chain(removed).chain(replaced).filter(|write| write.written > WallTime::EPOCH).collect();
        writes.iter().is_sorted_by(|earlier, later| earlier.version < later.version)
    }

    /// The latest time at which an entry about another version has named each number as live.
    pub(super) fn last_named_live(&self) -> BTreeMap<Version, WallTime> {
        let below_removals = self.removals.iter().filter_map(|removal| {
            let Fact::GoneAfter(below) = removal.fact else { return None };
            Some((below?, removal.removed_at()))
        });
        let mut times = BTreeMap::new();
        for (version, time) in below_removals.chain(self.moves.named_live()) {
            let latest = times.entry(version).or_insert(time);
            *latest = time.max(*latest);
        }
        times
    }

    /// Whether the log has the removal of this version. This compares labels, because the entry names another blob if this one
    /// was [shared](crate::recovery::sharing) first.
    pub(super) fn was_removed(&self, finding: &Finding) -> bool {
        let Some(label) = finding.label() else { return false };
        self.removed_times.get(&label.version).is_some_and(|times| times.contains(&label.written))
    }

    /// Whether this version lies in a [`Gap`], so that it was already gone when a later one was removed.
    pub(super) fn is_in_gap(&self, finding: &Finding) -> bool {
        finding.label().is_some_and(|label| self.has_gap_at(label))
    }

    /// The same for the version with this label, whose blob may be unknown.
    pub(super) fn has_gap_at(&self, label: VersionLabel) -> bool {
        // A restored catalog has used this number again, so its gaps say nothing about this version.
        if self.removed_times.get(&label.version).is_some_and(|times| !times.contains(&label.written)) {
            return false;
        }
        let first_above = self.gaps.partition_point(|gap| gap.removed < label.version);
        self.gaps[first_above..]
            .iter()
            .take_while(|gap| gap.lowest_after < Some(label.version))
            // If a version is later than the removed one, a recovery has renumbered it, and its label has the old number.
            .filter(|gap| gap.written.is_none_or(|written| label.written <= written))
            // A version that was written after the removal cannot have been gone by then.
            .any(|gap| gap.after < Some(label.version) && label.written.as_millis() <= gap.revision)
    }
}

/// The gap below a skipped number spares the [abandoned writes](crate::recovery::abandoned) up to `highest_returning`.
fn gaps_below(removals: &[LoggedRemoval], highest_returning: Option<Version>) -> Vec<Gap> {
    let mut gaps = Vec::new();
    for removal in removals {
        if let Fact::GoneAfter(live) = removal.fact {
            let after = if removal.was_written() { live } else { live.max(highest_returning) };
            gaps.push(Gap {
                after,
                removed: removal.version,
                written: removal.written,
                revision: removal.change.revision,
                lowest_after: after,
            });
        }
    }
    gaps.sort_by_key(|gap| gap.removed);
    for index in (1..gaps.len()).rev() {
        gaps[index - 1].lowest_after = gaps[index - 1].lowest_after.min(gaps[index].lowest_after);
    }
    gaps
}

fn write_times_by_number(removals: &[LoggedRemoval]) -> BTreeMap<Version, Vec<WallTime>> {
    let mut times: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for write in removals.iter().filter_map(LoggedRemoval::write_order) {
        times.entry(write.version).or_default().push(write.written);
    }
    times
}
