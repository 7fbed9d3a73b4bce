//! What the change log tells about the versions that writes have displaced, and how far to believe it.
//!
//! There are two kinds of *hints*:
//!
//! - The entry about a removed or kept version names the key's oldest live version. A removal frees room, so the versions that are
//!   left no longer show what the bucket's limit had pushed out before.
//! - In [some buckets](crate::catalog::history::displacement), a write logs what it has replaced, and the oldest version.
//!
//! Unlike a client's removal, a hint holds only if the writes before it hold. A recovery may give up such a write, or give a version
//! `null` an ID, and then keeps what these had displaced. So a hint from around that time is ignored, also by later recoveries.
//!
//! An incomplete recovery and an accepted catalog both [cancel](crate::recovery::limits) the earlier hints. But a version that was
//! replaced may lie between real ones, and would push out the oldest if it returned. So a hint about a replacement stays
//! [in force](Replacement::is_in_force), unless the incomplete recovery has rejected it, or the accepted catalog
//! [disagrees](accepted_replacements).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::KeyFindings;
use crate::base::time::WallTime;
use crate::catalog::changes::{Change, Entry, Fact, Subject};
use crate::catalog::rebuild::LATE;
use crate::object::{BlobId, ObjectPath, Version, VersionLabel};
use crate::recovery::Survey;
use crate::recovery::buckets::BucketPlan;
use crate::recovery::displaced::{Vanished, is_null, revision_of_marker_id};
use crate::recovery::finding::{Finding, WriteOrder};
use crate::recovery::log::LoggedRemoval;

/// The hints about one key.
#[derive(Default)]
pub(super) struct Hints {
    /// Earliest first.
    pub(super) oldest: BTreeSet<OldestVersion>,
    pub(super) replacements: Vec<Replacement>,
    /// Up to this time, hints may have been left out.
    doubted_until: Option<WallTime>,
}

/// No version before this one was live at this time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OldestVersion {
    pub(super) time: WallTime,
    pub(super) order: WriteOrder,
}

/// An entry with the subject [`Subject::Replaced`].
#[derive(Clone)]
pub(super) struct Replacement {
    pub(super) replaced: WriteOrder,
    pub(super) by: WriteOrder,
    /// The oldest version that the write has left.
    oldest: WriteOrder,
    pub(super) change: Change,
    /// Whether the catalog that is being recovered has this subject, and not only the log on the disks.
    pub(super) is_in_catalog: bool,
}

impl Replacement {
    /// The subject that makes later recoveries ignore this hint.
    pub(super) fn rejection(&self, path: &ObjectPath) -> Subject {
        Subject::Rejected { path: path.clone(), version: label_of(self.replaced), by: label_of(self.by) }
    }

    /// Whether earlier recoveries have left this hint in force. It may still need a confirmation.
    pub(super) fn is_in_force(&self, findings: &KeyFindings, given_up_until: Option<WallTime>) -> bool {
        // An accepted catalog gives its own hints the revision of its cancellation.
        let is_renewed = Some(WallTime::from_millis(self.change.revision)) >= given_up_until;
        let is_given_up = Some(self.by.written) <= given_up_until && !is_renewed;
        !is_given_up && !findings.rejections.contains_key(&self.rejection(&findings.path))
    }
}

impl Hints {
    /// Notes the hint in this entry, if it has one. Earlier releases gave none, nor does a catalog that may lack versions name the
    /// oldest one.
    pub(super) fn add(&mut self, entry: &Entry) {
        let (own, below) = match (&entry.change.subject, &entry.fact) {
            // A skipped number is no version.
            (Subject::Removal { blob, .. }, _) if blob.is_placeholder() => return,
            (&Subject::Replaced { version, by, oldest, .. }, _) => {
                let [replaced, by, oldest] = [version, by, oldest].map(order_of);
                // The entries about one replacement follow each other, and the one with the highest revision comes last.
                let earlier = self.replacements.pop_if(|earlier| earlier.replaced == replaced && earlier.by == by);
                let is_in_catalog = earlier.is_some_and(|earlier| earlier.is_in_catalog);
                let change = entry.change.clone();
                return self.replacements.push(Replacement { replaced, by, oldest, change, is_in_catalog });
            }
            (&Subject::Removal { version, written: Some(written), .. }, Fact::GoneAfter(below)) => {
                (VersionLabel { version, written }, *below)
            }
            // Without `last`, an entry tells nothing about its neighbours.
            (&Subject::Kept { version, written, .. }, Fact::Kept(kept)) if kept.neighbours.last.is_some() => {
                (VersionLabel { version, written }, kept.neighbours.below)
            }
            _ => return,
        };
        let oldest = if below.is_none() { Some(own) } else { entry.oldest };
        let time = WallTime::from_millis(entry.change.revision);
        self.oldest.extend(oldest.map(|label| OldestVersion { time, order: order_of(label) }));
    }

    /// Whether the hints tell all that a version has displaced while it was live. Earlier releases, whose blobs need no commit proof,
    /// did not log what a write had replaced.
    pub(super) fn cover(&self, blob: BlobId, written: WallTime, live_until: WallTime) -> bool {
        let is_write_covered = blob.commit_proof().is_some() && self.doubted_until < Some(written);
        is_write_covered && self.oldest.last().is_some_and(|oldest| live_until <= oldest.time)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.oldest.is_empty() && self.replacements.is_empty()
    }
}

/// The writes whose blobs were found, or whose versions the log has as removed or kept.
pub(super) fn known_writes(findings: &KeyFindings) -> BTreeSet<WriteOrder> {
    let found = findings.blobs.iter().filter_map(Finding::write_order);
    let removed = findings.removals.iter().filter_map(LoggedRemoval::write_order);
    let kept = findings.moves.kept().map(|(_, order)| order);
    found.chain(removed).chain(kept).collect()
}

/// The hints about replacements that stay in force if the catalog is accepted. It must have them itself, and lack the versions that
/// they would drop.
pub(super) fn accepted_replacements(findings: &KeyFindings, bucket: &BucketPlan) -> Vec<Subject> {
    let Some(settings) = bucket.present.as_ref().filter(|_| !findings.hints.replacements.is_empty()) else {
        return Vec::new();
    };
    let held = || findings.blobs.iter().filter(|finding| finding.held.is_some());
    let held_writes: BTreeSet<WriteOrder> = held().filter_map(Finding::write_order).collect();
    // Without Object Lock, a hint also drops a version `null` before the one that it names.
    let nulls = held().filter(|finding| settings.record.lock.is_none() && is_null(finding, settings.record.rules()));
    let first_null = nulls.filter_map(Finding::write_order).min();
    let drops_held_version = |hint: &Replacement| {
        held_writes.contains(&hint.replaced) || first_null.is_some_and(|null| null < hint.replaced)
    };
    let accepted = findings.hints.replacements.iter().filter(|hint| hint.is_in_catalog && !drops_held_version(hint));
    accepted.map(|hint| hint.change.subject.clone()).collect()
}

const fn order_of(label: VersionLabel) -> WriteOrder {
    WriteOrder { written: label.written, version: label.version }
}

const fn label_of(order: WriteOrder) -> VersionLabel {
    VersionLabel { version: order.version, written: order.written }
}

impl Survey<'_> {
    /// The hints that the recovery follows.
    pub(super) fn trusted_hints(&self, findings: &KeyFindings, bucket: &BucketPlan) -> Hints {
        // An unread part of the log may have a reason to doubt them.
        if !self.is_log_complete() {
            return Hints::default();
        }
        self.undoubted_hints(findings, bucket.former_limits.cancelled_until())
    }

    /// The hints after `cancelled_until` against which nothing speaks in the part of the log that was read.
    pub(super) fn undoubted_hints(&self, findings: &KeyFindings, cancelled_until: Option<WallTime>) -> Hints {
        let all = &findings.hints;
        if all.is_empty() {
            return Hints::default();
        }
        let mut known_writes = known_writes(findings);
        let corrections = corrections(findings, &known_writes);
        let doubted_until = corrections.iter().map(|correction| correction.end + LATE).max().max(cancelled_until);
        let first_unproven = self.first_unproven_write(findings);
        let is_trusted = |time: WallTime| {
            let was_clock_set_back = self.now.is_some_and(|now| now < time);
            let may_follow_unproven = first_unproven.is_some_and(|stored| stored <= time + LATE);
            let may_be_corrected = corrections.iter().any(|correction| correction.may_affect(time));
            cancelled_until < Some(time) && !may_be_corrected && !may_follow_unproven && !was_clock_set_back
        };
        let last_write = known_writes.last().copied();
        let mut replacements = all.replacements.clone();
        replacements.retain(|hint| is_trusted(hint.by.written) && Some(hint.by) <= last_write);

        // A checkpoint names the oldest version anew, so such a hint may result from a write that is later than its time.
        let mut oldest = if first_unproven.is_none() { all.oldest.clone() } else { BTreeSet::new() };
        oldest.retain(|hint| doubted_until < Some(hint.time));
        for hint in &replacements {
            oldest.insert(OldestVersion { time: hint.by.written, order: hint.oldest });
            known_writes.extend([hint.replaced, hint.by]);
        }
        // A version that a recovery has renumbered still has its old label, and would seem older than itself.
        oldest.retain(|hint| is_trusted(hint.time) && known_writes.contains(&hint.order));
        Hints { oldest, replacements, doubted_until }
    }

    /// When the first blob was stored that may have been committed, but lacks the proof of that.
    fn first_unproven_write(&self, findings: &KeyFindings) -> Option<WallTime> {
        let unproven = findings.by_blob().filter(|(blob, finding)| {
            self.is_set_aside(finding) && !finding.is_gone && !finding.is_unused_manifest() && !self.log.is_void(*blob)
        });
        unproven.map(|(_, finding)| finding.time()).min()
    }
}

/// A period in which a recovery has given up writes to a key, or has given one an ID although it may have been `null`.
struct Correction {
    /// `None` if it is unknown.
    start: Option<WallTime>,
    end: WallTime,
}

impl Correction {
    /// Whether a write at this time may have displaced other versions than it would have without the corrected writes.
    fn may_affect(&self, time: WallTime) -> bool {
        self.start <= Some(time + LATE) && time <= self.end + LATE
    }
}

fn corrections(findings: &KeyFindings, known_writes: &BTreeSet<WriteOrder>) -> Vec<Correction> {
    // Each recovery skips to a number of its own.
    let mut skips: BTreeMap<Version, Correction> = BTreeMap::new();
    for removal in findings.removals.iter().filter(|removal| !removal.was_written()) {
        let skip = skips.entry(removal.version).or_insert(Correction { start: None, end: WallTime::EPOCH });
        skip.start = skip.start.into_iter().chain(removal.abandoned_write_stored).min();
        skip.end = skip.end.max(removal.removed_at());
    }
    let objects = findings.blobs.iter().filter(|finding| finding.has_id_despite_its_copies()).map(Finding::time);
    let markers = known_writes.iter().filter(|write| {
        let marked = WallTime::from_millis(revision_of_marker_id(write.written));
        findings.vanished.contains(&Vanished { version: write.version, marked })
    });
    let with_new_ids = objects.chain(markers.map(|marker| marker.written));
    skips.into_values().chain(with_new_ids.map(|time| Correction { start: Some(time), end: time })).collect()
}
