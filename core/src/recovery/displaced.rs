//! Finds versions that later writes have replaced, although the change log has no entry about that and no
//! [gap](crate::catalog::changes::Fact::GoneAfter) below a removal covers them. Their blobs may still be on a disk.
//!
//! As in S3, a key has at most one version with the ID `null`: what was written before versioning was first set, or while it was
//! suspended. An object's *mark* records the versioning at the time of its write. Tombstones have no mark.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use super::finding::{Finding, ONE_TRANSACTION_MILLIS, WriteOrder};
use super::history::Moves;
use super::log::LoggedRemoval;
use crate::base::time::WallTime;
use crate::catalog::changes::Fact;
use crate::catalog::{VersionRules, Versioning};
use crate::object::{BlobId, Version, s3_properties};

/// The blobs of a key that may still become live versions.
pub(super) type Candidates<'a> = BTreeMap<BlobId, &'a Finding>;

/// The writes to one key that can have replaced earlier versions.
pub(super) struct Writes {
    /// Versions that were removed again, and that the catalog has never seen. The lowest comes first.
    unseen: Vec<Version>,
    last_null_marker: Option<WriteOrder>,
    last_suspended_object: Option<WriteOrder>,
    /// The writes without a mark, in order. Those from before the versioning was set are the version `null`, too.
    unmarked: Vec<WriteOrder>,
}

impl Writes {
    /// `removals` are those in the change log. `removed_by_catalog` are the numbers whose removal the catalog itself knows of.
    pub(super) fn new(
        blobs: &[Finding],
        removals: &[LoggedRemoval],
        moves: &Moves,
        removed_by_catalog: BTreeSet<Version>,
    ) -> Self {
        let mut seen = removed_by_catalog;
        seen.extend(blobs.iter().filter_map(|finding| Some(finding.held.as_ref()?.record.version)));
        let written = removals.iter().filter(|removal| removal.was_written());
        let removed: BTreeSet<_> = written.map(|removal| removal.version).collect();
        let writes = |is_wanted: fn(&&Finding) -> bool| blobs.iter().filter(is_wanted).filter_map(Finding::write_order);
        let mut unmarked: BTreeSet<_> = writes(|finding| mark(finding).is_none()).collect();
        // If an earlier version has outlived a write, the bucket kept old versions then, so that write has replaced nothing.
        let outlived_removals = removals.iter().filter(|removal| matches!(removal.fact, Fact::GoneAfter(Some(_))));
        for write in outlived_removals.filter_map(LoggedRemoval::write_order).chain(moves.above_live_versions()) {
            unmarked.remove(&write);
        }
        Self {
            unseen: removed.difference(&seen).copied().collect(),
            last_null_marker: writes(|finding| finding.is_null_marker).max(),
            last_suspended_object: writes(|finding| mark(finding) == Some(Versioning::Suspended)).max(),
            unmarked: unmarked.into_iter().collect(),
        }
    }

    /// Whether this is a version `null` that a delete marker `null`, or a write from before the versioning, has replaced. If it is
    /// such a marker itself, an object that was written while the versioning was suspended replaces it, too.
    pub(super) fn is_replaced_null(&self, finding: &Finding, rules: VersionRules) -> bool {
        let Some(own) = finding.write_order() else { return false };
        let before_versioning =
            self.unmarked.partition_point(|write| rules.versioning.is_some() && rules.is_null(None, write.written));
        let mut last_null = self.last_null_marker.max(self.unmarked[..before_versioning].last().copied());
        if finding.is_null_marker {
            last_null = last_null.max(self.last_suspended_object);
        }
        Some(own) < last_null && is_null(finding, rules)
    }

    /// Whether writes that the catalog has never seen explain why the data of this version is gone.
    /// `later_versions` counts the key's newer versions that still exist.
    pub(super) fn explain_absence(&self, finding: &Finding, later_versions: usize, rules: VersionRules) -> bool {
        let Some(label) = finding.label() else { return false };
        let later_unseen = self.unseen.len() - self.unseen.partition_point(|version| *version <= label.version);
        later_unseen > 0 && (is_null(finding, rules) || !rules.retention.keeps(later_versions + later_unseen))
    }
}

/// A version that was marked for the log, but was gone when its entry was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Vanished {
    pub(super) version: Version,
    /// When the catalog noted that the version needs an entry in the log. This is unrelated to the versioning mark.
    pub(super) marked: WallTime,
}

/// The revision with which a recovery logs that a delete marker of this time has an ID. It is later than that of the commit.
pub(super) const fn revision_of_marker_id(written: WallTime) -> u64 {
    written.as_millis().saturating_add(ONE_TRANSACTION_MILLIS)
}

/// Finds the delete markers that an earlier recovery has restored with an ID, because no entry said that they were `null`. Such
/// an entry may have reached the disks since. But clients know the ID by now, and rely on the versions below the marker.
///
/// The entry about an ordinary marker looks like one about a version that has vanished. Only its revision tells them apart.
pub(super) fn confirm_marker_ids(blobs: &mut [Finding], vanished: &BTreeSet<Vanished>) {
    if vanished.is_empty() {
        return;
    }
    for finding in blobs.iter_mut().filter(|finding| finding.properties().is_none()) {
        let Some(label) = finding.label() else { continue };
        let marked = WallTime::from_millis(revision_of_marker_id(label.written));
        if vanished.contains(&Vanished { version: label.version, marked }) {
            finding.is_null_marker = false;
            finding.has_id_from_recovery = true;
        }
    }
}

/// Sets `is_null_marker` on the `null` delete markers that a write has replaced. On disk they look like markers with an ID.
/// But the log has an entry that says they are gone, and the commit of an ordinary marker leaves no entry at all.
pub(super) fn flag_replaced_markers(blobs: &mut [Finding], vanished: &BTreeSet<Vanished>) {
    let is_bare_tombstone =
        |one: &Finding| one.properties().is_none() && one.held.is_none() && one.revisions.is_empty();
    for finding in
        vanished_before_null(blobs, vanished).filter(|one| is_bare_tombstone(one) && !one.has_id_from_recovery)
    {
        finding.is_null_marker = true;
    }
}

/// The same for objects whose bucket had its versioning suspended while they arrived. Only the catalog knew that they were `null`,
/// and they were replaced before the log could tell. An object that a client has removed instead is known to be gone.
pub(super) fn mark_replaced_objects(blobs: &mut [Finding], vanished: &BTreeSet<Vanished>) {
    for finding in vanished_before_null(blobs, vanished).filter(|one| !one.is_known() && !one.is_gone) {
        finding.correct_mark(mark(finding), Versioning::Suspended);
    }
}

/// The versions whose commit was due for an entry in the log, that were gone before it was made, and that precede a version `null`.
fn vanished_before_null<'a>(
    blobs: &'a mut [Finding],
    vanished: &'a BTreeSet<Vanished>,
) -> impl Iterator<Item = &'a mut Finding> {
    let is_null = |one: &&Finding| !vanished.is_empty() && was_written_while_suspended(one);
    let last_null = blobs.iter().filter(is_null).filter_map(Finding::write_order).max();
    blobs.iter_mut().filter(move |finding| {
        let Some(order) = finding.write_order().filter(|order| Some(*order) < last_null) else { return false };
        let WriteOrder { written, version } = order;
        // Another bucket with this name may have used the same number at another time.
        let commit_end = written + Duration::from_millis(ONE_TRANSACTION_MILLIS);
        let of_commit = Vanished { version, marked: written }..Vanished { version, marked: commit_end };
        vanished.range(of_commit).next().is_some()
    })
}

/// The versions `null` that a later candidate has replaced. An object from before the versioning is replaced by one that was written
/// while the versioning was suspended. A version that an undo has brought back is replaced by any `null` that was written since.
pub(super) fn replaced_nulls(candidates: &Candidates<'_>, moves: &Moves, rules: VersionRules) -> Vec<BlobId> {
    let readable = || candidates.values().filter(|one| one.is_readable());
    let suspended = readable().filter(|one| mark(one) == Some(Versioning::Suspended));
    let last_suspended = suspended.map(|one| one.time()).max();
    let nulls = readable().filter(|one| rules.versioning.is_some() && one.label().is_some() && is_null(one, rules));
    let last_null = nulls.map(|one| one.time()).max().max(last_suspended);
    let is_replaced = |blob: BlobId, one: &Finding| match moves.known_arrival(blob) {
        Some(arrived) => Some(arrived.max(one.time())) < last_null,
        None => Some(one.time()) < last_suspended && one.properties().is_some() && mark(one).is_none(),
    };
    let replaced = candidates.iter().filter(|(blob, one)| is_null(one, rules) && is_replaced(**blob, one));
    replaced.map(|(blob, _)| *blob).collect()
}

/// The versions `null` that were written before the latest one that is certainly committed and readable.
pub(super) fn nulls_before_latest_null(candidates: &Candidates<'_>, rules: VersionRules) -> Vec<BlobId> {
    let nulls = || candidates.iter().filter(|(_, one)| rules.versioning.is_some() && is_null(one, rules));
    let latest = nulls().filter(|(_, one)| one.is_readable()).filter_map(|(_, one)| one.write_order()).max();
    let earlier = nulls().filter(|(_, one)| one.write_order().is_some_and(|order| Some(order) < latest));
    earlier.map(|(blob, _)| *blob).collect()
}

/// The surplus blobs among those that were copied from the same version in another store. An import or a replication repeats a
/// write that has failed, or that a catalog has lost. The last readable attempt stays.
pub(super) fn duplicate_imports(candidates: &Candidates<'_>, rules: VersionRules) -> Vec<BlobId> {
    let has_labelled_null = candidates.values().any(|one| {
        one.label().is_some()
            && one.is_readable()
            && (one.is_null_marker || (one.properties().is_some() && is_null(one, rules)))
    });
    let origin_id = |one: &Finding| one.marker_origin.clone().or_else(|| one.properties()?.origin())?.id;
    let mut imported: Vec<_> =
        candidates.iter().filter_map(|(blob, one)| Some((*blob, *one, origin_id(one)?))).collect();
    imported.sort_by_key(|(_, one, _)| Reverse((one.is_readable(), one.write_order())));
    let mut seen = BTreeSet::new();
    let mut duplicates = Vec::new();
    for (blob, finding, id) in imported {
        let is_duplicate = if id.is_null() {
            // Such a write is acknowledged only with its label, so one without a label must not replace a version `null`.
            has_labelled_null && finding.label().is_none() && mark(finding).is_some()
        } else {
            !seen.insert(id)
        };
        if is_duplicate {
            duplicates.push(blob);
        }
    }
    duplicates
}

/// The completions of uploads that an earlier recovery has set aside, and that the client has repeated since. Their labels arrived
/// after that recovery had read the disks. The number that it skipped lies between the two attempts.
pub(super) fn repeated_completions(candidates: &Candidates<'_>, removals: &[LoggedRemoval]) -> Vec<BlobId> {
    let placeholders = removals.iter().filter(|removal| removal.blob.is_placeholder());
    let skipped: BTreeSet<Version> = placeholders.map(|removal| removal.version).collect();
    if skipped.is_empty() {
        return Vec::new();
    }
    let mut attempts: BTreeMap<String, BTreeMap<Version, BlobId>> = BTreeMap::new();
    for (blob, finding) in candidates.iter().filter(|(_, finding)| finding.is_readable()) {
        if let Some(label) = finding.label()
            && let Some(properties) = finding.properties()
            && let Some(upload) = s3_properties::upload(&properties)
        {
            attempts.entry(upload.into()).or_default().insert(label.version, *blob);
        }
    }
    let mut repeated = Vec::new();
    for of_upload in attempts.values() {
        if let Some(latest) = of_upload.keys().next_back()
            && let Some(number) = skipped.range(..latest).next_back()
        {
            repeated.extend(of_upload.range(..number).map(|(_, blob)| *blob));
        }
    }
    repeated.retain(|blob| candidates[blob].held.is_none());
    repeated
}

fn mark(finding: &Finding) -> Option<Versioning> {
    finding.properties()?.versioning()
}

pub(super) fn was_written_while_suspended(finding: &Finding) -> bool {
    finding.is_null_marker || mark(finding) == Some(Versioning::Suspended)
}

pub(super) fn is_null(finding: &Finding, rules: VersionRules) -> bool {
    finding.is_null_marker || rules.is_null(mark(finding), finding.time())
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;
    use crate::object::{Retention, VersionLabel};
    use crate::recovery::clue::Clue;

    /// If an earlier write counted, a recovery would drop a version whose data is lost, and would not report it.
    #[test]
    fn only_later_writes_explain_why_a_version_is_gone() {
        let version = |number: u64| number.to_string().parse::<Version>().unwrap();
        let label = Clue::Label(VersionLabel { version: version(3), written: WallTime::EPOCH });
        let finding = Finding::from_lines([label.to_line().as_str()]).unwrap();
        let rules = VersionRules { retention: Retention::Old(1), versioning: None };
        for (unseen, is_explained) in [([1, 2], false), ([2, 4], false), ([4, 5], true)] {
            let writes = Writes {
                unseen: unseen.map(version).into(),
                ..Writes::new(&[], &[], &Moves::default(), BTreeSet::new())
            };
            assert_eq!(writes.explain_absence(&finding, 0, rules), is_explained, "{unseen:?}");
        }
    }
}
