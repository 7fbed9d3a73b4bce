//! What a recovery cannot know. This follows from the disks and the faults, and not from what the log says about void blobs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::rebuild::FoundCopy;
use lode_core::catalog::{VersionRecord, Versioning};
use lode_core::object::{BlobId, ObjectPath};

use super::content::Content;
use crate::base::coverage::InnerPoint;
use crate::history::survival::is_readable;
use crate::world::World;

/// After so long without faults, the log tells that a blob is no version. Its write may stall for 30 s, the lease of a run ends
/// after 30 s and is read every 10 s, and the log may rest for 16 s.
pub(super) const DOUBT_LASTS: Duration = Duration::from_secs(90);

#[derive(Debug, Default)]
pub(super) struct Doubts {
    /// Keys with a version that the faults have destroyed, that have lost a tombstone too early, or whose numbers are
    /// [ambiguous](Self::is_ambiguous).
    pub(super) keys: BTreeSet<ObjectPath>,
    /// Blobs without a label that are no versions, and may come back.
    pub(super) blobs: BTreeMap<BlobId, ObjectPath>,
    /// Versions without their label, whose number is guessed.
    pub(super) numbers: BTreeSet<BlobId>,
    /// Whether a batch of the log or a part is destroyed. That takes more with it.
    pub(super) lacks_hidden: bool,
    /// When the first and the last copy of each blob was stored.
    stored: BTreeMap<BlobId, (WallTime, WallTime)>,
}

impl Doubts {
    /// Whether nothing on the disks tells that the first of these versions is the earlier one.
    pub(super) fn may_swap(&self, earlier: BlobId, later: BlobId) -> bool {
        let times = self.stored.get(&earlier).zip(self.stored.get(&later));
        self.numbers.contains(&earlier) && times.is_some_and(|(earlier, later)| earlier.1 >= later.0)
    }

    /// The times at which a recovery cannot know the object of this key. It dates a version without a label by its copies.
    pub(super) fn times(&self, real: &Content, of: &ObjectPath) -> Vec<RangeInclusive<WallTime>> {
        let is_about = |subject: &Subject| {
            matches!(subject, Subject::Kept { id, key, .. } if id.path(key.clone()) == *of)
                || matches!(subject, Subject::Version { path, .. }
                    | Subject::Removal { path, .. }
                    | Subject::Sharing { path, .. } if path == of)
        };
        let own = || real.all().filter(|(path, _)| *path == of).map(|(_, record)| record);
        let may_swap =
            |one: &VersionRecord| own().any(|later| one.version < later.version && self.may_swap(one.blob, later.blob));
        if self.lacks_hidden
            || self.keys.iter().chain(self.blobs.values()).any(|path| path == of)
            || !real.has_logged(&of.bucket)
            || real.marked.iter().any(is_about)
            || own().any(may_swap)
        {
            return vec![WallTime::EPOCH..=WallTime::from_millis(u64::MAX)];
        }
        let dated = own().filter(|record| self.numbers.contains(&record.blob));
        let dated = dated.filter_map(|record| Some((record.written, self.stored.get(&record.blob)?)));
        dated.map(|(written, (first, last))| written.min(*first)..=written.max(*last)).collect()
    }

    /// Whether a blob without a label fits a free number below a version with a label, which another has had. The disks do not
    /// tell whose it was. A blob that was written with versioning does not count: without a label, it was not acknowledged.
    fn is_ambiguous(&self, path: &ObjectPath, versions: &[VersionRecord], copies: &[FoundCopy]) -> bool {
        let has_label = |record: &VersionRecord| {
            copies.iter().any(|copy| copy.blob.split_shard().0 == record.blob && copy.label.is_some())
        };
        let Some(last) = versions.iter().rposition(has_label) else { return false };
        let is_rival = |blob: BlobId| {
            let copy = copies.iter().find(|copy| copy.blob.split_shard().0 == blob);
            copy.is_some_and(|copy| copy.description.properties().versioning() != Some(Versioning::Enabled))
                && self.stored.get(&blob).is_some_and(|stored| stored.0 <= versions[last].written)
        };
        let labelled = versions[..=last].iter().filter(|record| has_label(record)).count();
        if versions[last].version.number() > labelled as u64
            && versions[last + 1..].iter().any(|late| is_rival(late.blob))
        {
            return true;
        }
        let has_failed_rival = self.blobs.iter().any(|(blob, of)| of == path && is_rival(*blob));
        versions[..last].iter().enumerate().filter(|(_, record)| self.numbers.contains(&record.blob)).any(
            |(at, record)| {
                let is_swapped = |later: &VersionRecord| {
                    self.numbers.contains(&later.blob) && self.may_swap(record.blob, later.blob)
                };
                has_failed_rival || versions[at + 1..].iter().any(is_swapped)
            },
        )
    }
}

impl World<'_> {
    pub(super) fn doubts(&mut self, real: &Content, copies: &[FoundCopy]) -> Doubts {
        let (mut doubts, mut found) = (Doubts::default(), BTreeMap::<_, Vec<_>>::new());
        copies.iter().for_each(|copy| found.entry(copy.blob.split_shard().0).or_default().push(copy));
        for (blob, copies) in &found {
            let times = copies.iter().map(|copy| copy.stored);
            doubts.stored.extend(times.clone().min().zip(times.max()).map(|times| (*blob, times)));
        }
        let has_label = |copies: &[&FoundCopy]| copies.iter().any(|copy| copy.label.is_some());
        for (path, record) in real.all() {
            let copies = found.remove(&record.blob).unwrap_or_default();
            // A run that is settled through a damaged index calls this version void. Only a label outweighs that.
            let is_damaged = self.recoveries.ever_damaged.contains(&record.blob);
            let is_whole = is_readable(copies.iter().filter_map(|copy| self.known_blob(&copy.blob.name())));
            if !has_label(&copies) && (is_damaged || !is_whole) {
                doubts.keys.insert(path.clone());
                doubts.lacks_hidden |= path.bucket.is_hidden();
            }
            if !has_label(&copies) || self.recoveries.guessed.contains(&record.blob) {
                doubts.numbers.insert(record.blob);
            }
        }
        let is_calm =
            self.is_calm_for(DOUBT_LASTS) && !real.marked.iter().any(|subject| matches!(subject, Subject::Void(_)));
        for (blob, copies) in found {
            let (path, stored) = (copies[0].description.path.clone(), doubts.stored[&blob]);
            // No catalog knows what has become of a write that was in doubt when an earlier one was lost.
            let has_ended =
                is_calm && stored.1 + DOUBT_LASTS <= self.catalog_wall() && self.recoveries.last < Some(stored.0);
            if self.recoveries.blurred.contains(&path) {
                doubts.keys.insert(path.clone());
            }
            if has_label(&copies) {
                continue;
            }
            if has_ended {
                self.hit(InnerPoint::CheckedVoidBlob);
            } else {
                doubts.blobs.insert(blob, path);
            }
        }
        for (path, versions) in &real.versions {
            if doubts.is_ambiguous(path, versions, copies) {
                doubts.keys.insert(path.clone());
            }
        }
        doubts
    }

    /// Whether the servers could do all their work for so long.
    pub(super) fn is_calm_for(&self, time: Duration) -> bool {
        self.faults.is_empty()
            && self.recoveries.disturbed.is_none_or(|at| at + time <= self.now)
            && self.promises_upkeep()
    }
}
