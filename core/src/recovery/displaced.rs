//! Finds versions that a write has displaced from below later ones. The log has no entry about that, nor does the
//! [gap](crate::catalog::changes::Fact::GoneAfter) below a removal reach them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use super::finding::{Finding, ONE_TRANSACTION_MILLIS};
use super::history::Moves;
use super::placeholder;
use crate::base::time::WallTime;
use crate::catalog::changes::{Entry, Subject};
use crate::catalog::{VersionRules, Versioning};
use crate::object::{BlobId, Version, s3_properties};

/// The writes to one key that can have displaced earlier versions.
#[derive(Default)]
pub(super) struct Writes {
    /// Versions that were removed again, and that the catalog has never seen. The lowest comes first.
    unseen: Vec<Version>,
    /// The last delete marker `null`, and the last object that was written while the versioning was suspended.
    null_marker: Option<(WallTime, Version)>,
    null_object: Option<(WallTime, Version)>,
    /// The writes without a mark of versioning, in order. Those from before it was set are the version `null`, too.
    unmarked: Vec<(WallTime, Version)>,
}

impl Writes {
    /// `seen` are the versions that the catalog has removed itself.
    pub(super) fn of(blobs: &[Finding], removals: &[Entry], mut seen: BTreeSet<Version>) -> Self {
        seen.extend(blobs.iter().filter_map(|finding| Some(finding.held.as_ref()?.record.version)));
        let removed = removals.iter().filter_map(|Entry { change, .. }| {
            if let Subject::Removal { version, .. } = change.subject { Some(version) } else { None }
        });
        let last = |is_one: fn(&&Finding) -> bool| blobs.iter().filter(is_one).filter_map(place).max();
        let unmarked: BTreeSet<_> = blobs.iter().filter(|finding| mark(finding).is_none()).filter_map(place).collect();
        Self {
            unmarked: unmarked.into_iter().collect(),
            unseen: removed.collect::<BTreeSet<_>>().difference(&seen).copied().collect(),
            null_marker: last(|finding| finding.is_null_marker),
            null_object: last(|finding| mark(finding) == Some(Versioning::Suspended)),
        }
    }

    /// Whether a delete marker `null`, or a write from before the versioning, has replaced this version; or it is such a marker
    /// and was replaced.
    pub(super) fn is_replaced(&self, finding: &Finding, rules: VersionRules) -> bool {
        let last = if finding.is_null_marker { self.null_marker.max(self.null_object) } else { self.null_marker };
        let early =
            self.unmarked.partition_point(|(written, _)| rules.versioning.is_some() && rules.is_null(None, *written));
        let last = last.max(self.unmarked[..early].last().copied());
        place(finding).is_some_and(|place| Some(place) < last) && is_null(finding, rules)
    }

    /// Whether writes that the catalog has never seen explain why this version is gone. `later` versions follow it.
    pub(super) fn explain(&self, finding: &Finding, later: usize, rules: VersionRules) -> bool {
        let Some(label) = finding.label() else { return false };
        let unseen = self.unseen.len() - self.unseen.partition_point(|version| *version <= label.version);
        unseen > 0 && (is_null(finding, rules) || !rules.retention.keeps(later + unseen))
    }
}

/// A version that was marked for the log, but was gone when its entry was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Vanished {
    pub(super) version: Version,
    pub(super) marked: WallTime,
}

/// Sets `is_null_marker` on the `null` delete markers that a write has replaced. On disk they look like markers with an ID.
/// But the log has an entry that says they are gone, and the commit of an ordinary marker leaves no entry at all.
pub(super) fn flag_replaced_markers(blobs: &mut [Finding], vanished: &BTreeSet<Vanished>) {
    if vanished.is_empty() {
        return;
    }
    let replacing = blobs.iter().filter(|one| one.is_null_marker || mark(one) == Some(Versioning::Suspended));
    let last_null = replacing.filter_map(place).max();
    let is_bare_tombstone =
        |one: &Finding| one.properties().is_none() && one.held.is_none() && one.revisions.is_empty();
    for finding in blobs.iter_mut().filter(|one| is_bare_tombstone(one) && place(one) < last_null) {
        let Some((written, version)) = place(finding) else { continue };
        // Another bucket with this name may have used the same number at another time.
        let commit_end = written + Duration::from_millis(ONE_TRANSACTION_MILLIS);
        let of_commit = Vanished { version, marked: written }..Vanished { version, marked: commit_end };
        finding.is_null_marker |= vanished.range(of_commit).next().is_some();
    }
}

/// The versions `null` that a later one of these has replaced: objects from before the versioning, and what an undo has returned.
pub(super) fn replaced_nulls(living: &BTreeMap<BlobId, &Finding>, moves: &Moves, rules: VersionRules) -> Vec<BlobId> {
    let suspended = living.values().filter(|one| mark(one) == Some(Versioning::Suspended) && one.is_readable());
    let last = suspended.map(|one| one.time()).max();
    let is_replaced = |blob: BlobId, one: &Finding| match moves.time_of(blob) {
        Some(returned) => Some(returned.max(one.time())) < last,
        None => Some(one.time()) < last && one.properties().is_some() && mark(one).is_none(),
    };
    living.iter().filter(|(blob, one)| is_null(one, rules) && is_replaced(**blob, one)).map(|(blob, _)| *blob).collect()
}

/// The old versions that had no room in a bucket when a version was written that is removed by now. A disk has missed their removal.
/// The bucket has had its rules `since` this time.
pub(super) fn beyond_retention(
    living: &BTreeMap<BlobId, &Finding>,
    removals: &[Entry],
    rules: VersionRules,
    since: WallTime,
) -> Vec<BlobId> {
    let removed = || {
        removals.iter().filter_map(|Entry { change, .. }| {
            let Subject::Removal { version, written: Some(written), .. } = change.subject else { return None };
            Some(((written, version), WallTime::from_millis(change.revision)))
        })
    };
    let Some((last @ (written, _), _)) = removed().max() else { return Vec::new() };
    if written <= since || rules.replaces_null() {
        return Vec::new();
    }
    let removed_later = removed().filter(|(_, gone)| *gone > written).map(|(place, _)| (place, None));
    let mut present_then: BTreeMap<_, Option<BlobId>> = removed_later.collect();
    present_then.extend(living.iter().filter_map(|(blob, one)| Some((place(one)?, Some(*blob)))));
    let older = (1..).zip(present_then.range(..last).rev());
    older.filter(|(later, _)| !rules.retention.keeps(*later)).filter_map(|(_, (_, blob))| *blob).collect()
}

/// The blobs that have the id of their origin in common with another one. A copier repeats a write that has failed, or that a
/// catalog has lost. Such a write is acknowledged only with its label, so one without a label replaces no version `null`, either.
pub(super) fn twins(living: &BTreeMap<BlobId, &Finding>, rules: VersionRules) -> Vec<BlobId> {
    let has_null = living.values().any(|one| {
        place(one).is_some()
            && one.is_readable()
            && (one.is_null_marker || (one.properties().is_some() && is_null(one, rules)))
    });
    let id = |one: &Finding| one.marker_origin.clone().or_else(|| one.properties()?.origin())?.id;
    let mut all: Vec<_> = living.iter().filter_map(|(blob, one)| Some((*blob, *one, id(one)?))).collect();
    all.sort_by_key(|(_, one, _)| Reverse((one.is_readable(), place(one))));
    let mut seen = BTreeSet::new();
    all.retain(|(_, one, id)| {
        if id.is_null() { has_null && place(one).is_none() && mark(one).is_some() } else { !seen.insert(id.clone()) }
    });
    all.into_iter().map(|(blob, ..)| blob).collect()
}

/// The completions of uploads that an earlier recovery has set aside, and that the client has repeated since. Their labels arrived
/// after that recovery had read the disks. The number that it skipped lies between the two attempts.
pub(super) fn completed_again(living: &BTreeMap<BlobId, &Finding>, removals: &[Entry]) -> Vec<BlobId> {
    let skipped = removals.iter().filter_map(|Entry { change, .. }| {
        let Subject::Removal { version, blob, .. } = change.subject else { return None };
        placeholder::is_one(blob).then_some(version)
    });
    let skipped: BTreeSet<Version> = skipped.collect();
    if skipped.is_empty() {
        return Vec::new();
    }
    let mut attempts: BTreeMap<String, BTreeMap<Version, BlobId>> = BTreeMap::new();
    for (blob, finding) in living.iter().filter(|(_, finding)| finding.is_readable()) {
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
    repeated.retain(|blob| living[blob].held.is_none());
    repeated
}

fn place(finding: &Finding) -> Option<(WallTime, Version)> {
    finding.label().map(|label| (label.written, label.version))
}

fn mark(finding: &Finding) -> Option<Versioning> {
    finding.properties()?.versioning()
}

fn is_null(finding: &Finding, rules: VersionRules) -> bool {
    finding.is_null_marker || rules.is_null(mark(finding), finding.time())
}
