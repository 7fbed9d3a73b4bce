//! Decides which versions one key has after a recovery.
//!
//! | a blob that                                                            | in the catalog | only on data servers |
//! |------------------------------------------------------------------------|----------------|----------------------|
//! | was removed, by the log or by the catalog; or whose bucket was deleted | is removed     | is left out          |
//! | has no copy, and was displaced by a later version                      | is removed     | -                    |
//! | has no copy otherwise                                                  | stays          | -                    |
//! | is not [known to be committed](super::proof)                           | -              | is left out          |
//! | is beyond what the bucket keeps                                        | is removed     | is left out          |
//! | has the id of a later version                                          | is removed     | is left out          |
//! | is none of these                                                       | is updated     | is restored          |
//!
//! A version is *displaced* when a later write pushes it out, because the bucket keeps only so many old versions, or only one
//! version `null`. The change log mostly has no entry about that. [Parts of uploads](super::parts) that have no copy or were removed get a
//! second look.
//!
//! Planning does no I/O. [`findings`] reads what is known about the key, [`live`] chooses its live versions, and this file adds the
//! kept versions of buckets with an undo window. [`mend`](super::mend) carries out the resulting [`KeyPlan`].

mod findings;
mod hints;
mod live;
mod surplus;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

pub(super) use self::findings::KeyFindings;
use super::buckets::BucketPlan;
use super::finding::Finding;
use super::history::{FoundVersion, HistoryPlan, KeyTimeline};
use super::{Choices, Survey, placeholder};
use crate::base::time::WallTime;
use crate::catalog::changes::{Change, Subject};
use crate::catalog::rebuild::{FoundBlobs, Guesses, KeyRebuild};
use crate::catalog::{Found, HeldBlob, VersionRecord, Versioning};
use crate::object::{BlobId, ObjectPath, Properties, Retention, Version, VersionLabel};

/// What a recovery does to one key, in this order.
#[derive(Debug)]
pub(super) struct KeyPlan {
    pub(super) path: ObjectPath,
    pub(super) removed: Vec<Removal>,
    /// The highest number comes first, so that each new number is free.
    pub(super) renumbered: Vec<Renumbering>,
    pub(super) restored: Vec<Restoration>,
    pub(super) changed: Vec<Update>,
    pub(super) reserved_number: Option<ReservedNumber>,
    /// The entries of the change log that its next checkpoint must repeat.
    pub(super) logged: Vec<Change>,
    /// Only an accepted catalog needs these.
    pub(super) accepted_skips: AcceptedSkips,
    /// The hints about replacements that an accepted catalog leaves in force.
    pub(super) accepted_replacements: Vec<Subject>,
    /// The versions whose data cannot be read.
    pub(super) without_copy: Vec<Version>,
    /// The blobs on data servers that become no version.
    pub(super) left_out: Vec<BlobId>,
    /// The versions that lack their labels on some holders, with these holders.
    pub(super) unlabelled: Vec<Found>,
    /// The properties of delete markers that are `null` or were imported. Tombstones on disk have no properties.
    pub(super) markers: BTreeMap<Version, Properties>,
    /// The versions that are restored with another versioning mark than their disks have.
    pub(super) corrected_marks: BTreeMap<Version, Versioning>,
    /// The resulting versions that may be parts of uploads, or refer to parts, with the holders that were found.
    pub(super) upload_related: Vec<HeldBlob>,
    /// The [rejections](Subject::Rejected) that the log does not have yet.
    pub(super) rejections: Vec<Subject>,
    /// How many live versions the key has after the recovery.
    pub(super) version_count: usize,
    pub(super) history: HistoryPlan,
}

/// A version that the catalog has, and must lose.
#[derive(Debug, Clone, Copy)]
pub(super) struct Removal {
    pub(super) version: Version,
    /// Whether the change log says that it is gone, or that its lock was lifted. The lock that the catalog has is then out of date.
    pub(super) overrides_lock: bool,
}

/// A version in the catalog that needs a higher number, because older versions come back below it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Renumbering {
    pub(super) from: Version,
    pub(super) to: Version,
}

/// A version that the catalog lacks, and gets.
#[derive(Debug)]
pub(super) struct Restoration {
    pub(super) held: HeldBlob,
    /// Whether it has no label, or gets another number than its label says. This only affects the report: the version is restored
    /// either way.
    pub(super) is_guessed: bool,
}

/// A version in the catalog whose tags, ACL or lock are out of date.
#[derive(Debug)]
pub(super) struct Update {
    pub(super) from: VersionRecord,
    pub(super) to: VersionRecord,
}

/// A number above all versions of the key that must not be used again, because a client may know it as a version ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReservedNumber {
    pub(super) version: Version,
    /// The blob of the removed version that had the number, or a [placeholder](super::placeholder).
    pub(super) blob: BlobId,
}

/// What an accepted catalog takes over of the numbers that earlier recoveries have [skipped](super::abandoned) for a key.
#[derive(Debug, Default)]
pub(super) struct AcceptedSkips {
    /// Their subjects in the change log. None occurs twice.
    pub(super) changes: Vec<Change>,
    /// The highest of the numbers, if the blob of an abandoned write is still there, and the catalog has no version above that number.
    pub(super) reserved_number: Option<ReservedNumber>,
}

/// The conditions under which [`Survey::rebuild_versions`] makes versions of blobs.
#[derive(Clone, Copy)]
pub(super) struct RebuildOptions {
    retention: Retention,
    bucket_created: Option<WallTime>,
    /// Whether to assume that missing shards are on data servers that were not read.
    expects_more_shards: bool,
}

impl RebuildOptions {
    pub(super) const UNLIMITED_RETENTION: Self =
        Self { retention: Retention::Unlimited, bucket_created: None, expects_more_shards: false };
}

impl KeyPlan {
    fn new(path: ObjectPath) -> Self {
        Self {
            path,
            removed: Vec::new(),
            renumbered: Vec::new(),
            restored: Vec::new(),
            changed: Vec::new(),
            reserved_number: None,
            logged: Vec::new(),
            accepted_skips: AcceptedSkips::default(),
            accepted_replacements: Vec::new(),
            without_copy: Vec::new(),
            left_out: Vec::new(),
            unlabelled: Vec::new(),
            markers: BTreeMap::new(),
            corrected_marks: BTreeMap::new(),
            upload_related: Vec::new(),
            rejections: Vec::new(),
            version_count: 0,
            history: HistoryPlan::default(),
        }
    }

    /// The catalog requires that no subject occurs twice in a request to adopt them.
    fn deduplicate_logged(&mut self) {
        self.logged.sort_by(|one, other| one.subject.cmp(&other.subject));
        self.logged.dedup_by(|one, other| one.subject == other.subject);
    }

    fn set_history(&mut self, history: HistoryPlan) {
        self.history = history;
        self.logged.append(&mut self.history.logged);
        self.deduplicate_logged();
        let kept: BTreeSet<_> = self.history.kept().map(|held| held.record.blob).collect();
        self.left_out.retain(|blob| !kept.contains(blob));
        let with_parts = self.history.kept().filter(|held| held.record.property(Properties::PIECES).is_some());
        self.upload_related.extend(with_parts.cloned());
    }
}

impl Survey<'_> {
    pub(super) fn plan_key(&self, findings: &KeyFindings, bucket: &BucketPlan, choices: Choices) -> KeyPlan {
        let (mut plan, live) = self.plan_live_versions(findings, bucket, choices);
        plan.accepted_skips = self.accepted_skips(findings, &plan);
        plan.accepted_replacements = hints::accepted_replacements(findings, bucket);
        let has_history = !bucket.windows.is_empty() || !findings.moves.is_empty();
        if has_history {
            let timeline = self.timeline(findings, live);
            plan.set_history(HistoryPlan::new(timeline, &findings.moves, bucket));
        }
        plan
    }

    fn accepted_skips(&self, findings: &KeyFindings, plan: &KeyPlan) -> AcceptedSkips {
        let has_abandoned_write = self.log.abandoned_writes.is_any_in_catalog(&findings.blobs);
        let returns = self.log.abandoned_writes.returns(&findings.path, &findings.blobs);
        // The entry about a skipped number would deny the versions that the catalog lacks, and a later recovery may want them.
        if returns.is_empty() && !plan.restored.is_empty() {
            return AcceptedSkips::default();
        }
        let skips = || findings.removals.iter().filter(|removal| !removal.was_written());
        let mut changes: Vec<_> = skips().map(|skip| skip.change.clone()).chain(returns).collect();
        changes.sort_by(|one, other| one.subject.cmp(&other.subject).then(other.revision.cmp(&one.revision)));
        changes.dedup_by(|one, other| one.subject == other.subject);

        let held = findings.blobs.iter().filter_map(|finding| finding.held.as_ref());
        let highest_held = held.map(|held| held.record.version).max();
        let highest_skip = skips().map(|skip| ReservedNumber { version: skip.version, blob: skip.blob }).max();
        // An attempt that was interrupted may have left the placeholder itself in the catalog. Reserving it again removes it.
        // If the next write got the number of an abandoned one, the entry about the skip would say that the latter has returned.
        let placeholders: BTreeSet<_> = skips().map(|skip| skip.blob).collect();
        let needs_number = |skip: &ReservedNumber| {
            let is_abandoned = |(blob, _)| placeholders.contains(&placeholder::of_abandoned_write(blob, skip.version));
            has_abandoned_write || findings.by_blob().any(is_abandoned)
        };
        let reserved_number = highest_skip.filter(|skip| needs_number(skip) && Some(skip.version) >= highest_held);
        AcceptedSkips { changes, reserved_number }
    }

    /// Collects what is needed to plan the undo history of a key that has these live versions.
    fn timeline<'f>(&self, findings: &'f KeyFindings, live: Vec<FoundVersion<'f>>) -> KeyTimeline<'f> {
        let mut former = self.former_versions(findings, &live);
        let mut write_times: BTreeSet<_> = live.iter().chain(&former).map(|found| found.record.written).collect();
        // A tombstone does not name its bucket. One of a deleted bucket must not become a delete marker in the history of an
        // older bucket that has returned under the same name.
        former.retain(|FoundVersion { finding, record }| {
            let names_bucket = finding.properties().is_some() || findings.moves.last_moved(record.blob).is_some();
            names_bucket || !self.log.is_of_deleted_bucket(&findings.path.bucket, finding)
        });
        let mut removed = Vec::new();
        for removal in findings.removals.iter().filter(|removal| removal.was_written()) {
            // Its write may have ended another version, but its removal has not. Old entries lack the time of the write.
            write_times.insert(removal.written.unwrap_or(removal.removed_at()));
            removed.push(removal.blob);
        }
        KeyTimeline { path: &findings.path, live, former, write_times, removed }
    }

    /// The versions that are not live, but that the undo history may keep.
    fn former_versions<'f>(&self, findings: &'f KeyFindings, live: &[FoundVersion<'f>]) -> Vec<FoundVersion<'f>> {
        let live_blobs: BTreeSet<_> = live.iter().map(|found| found.record.blob).collect();
        // A version without a label has only a guessed number, which is raised below so that no live version has it too.
        let mut last_number = live.last().map(|found| found.record.version);
        let mut former = Vec::new();
        for (blob, finding) in findings.by_blob() {
            if live_blobs.contains(&blob) || !self.may_be_kept(findings, blob, finding) {
                continue;
            }
            let Some(mut record) = self.version_record(findings, blob, finding) else { continue };
            if finding.label().is_none() {
                record.version = record.version.max(Version::after(last_number));
                last_number = Some(record.version);
            }
            former.push(FoundVersion { finding, record });
        }
        former
    }

    /// Whether this blob was committed as a version, and has not been erased since.
    fn may_be_kept(&self, findings: &KeyFindings, blob: BlobId, finding: &Finding) -> bool {
        if finding.is_gone || finding.is_unused_manifest() || !self.may_be_committed(finding) {
            return false;
        }
        // With versioning, earlier releases also waited for the label. So this write was never acknowledged.
        if finding.label().is_none() && finding.properties().is_some_and(|all| all.was_written_with_id()) {
            return false;
        }
        if findings.moves.last_moved(blob).is_some() {
            return true;
        }
        // If a version left its bucket before that was deleted and brought back, it has an entry unless the window has passed it.
        let is_expired = self.log.was_revived_after(&findings.path.bucket, finding);
        finding.is_readable() && !is_expired && !findings.was_removed(finding)
    }

    /// The version of one blob, from the log or the catalog if they have it, and otherwise from its copies.
    fn version_record(&self, findings: &KeyFindings, blob: BlobId, finding: &Finding) -> Option<VersionRecord> {
        if let Some(VersionLabel { version, written }) = finding.label()
            && let Some(state) = finding.state()
        {
            return Some(VersionRecord { version, blob, state, written });
        }
        let blobs = BTreeMap::from([(blob, finding)]);
        let held = self.rebuild_versions(findings, &blobs, RebuildOptions::UNLIMITED_RETENTION).pop()?;
        Some(held.record)
    }

    /// The versions that the copies of these blobs make, ordered by blob.
    pub(super) fn rebuild_versions(
        &self,
        findings: &KeyFindings,
        blobs: &BTreeMap<BlobId, &Finding>,
        options: RebuildOptions,
    ) -> Vec<HeldBlob> {
        let mut found = FoundBlobs::default();
        for finding in blobs.values() {
            // The log and the catalog may know more than a copy does, so each copy gets the combined knowledge.
            let label = finding.label();
            let properties = finding.properties().unwrap_or_default();
            for mut copy in finding.copies.iter().cloned() {
                copy.description = copy.description.with_properties(properties.clone());
                copy.description.path = findings.path.clone();
                copy.label = label;
                found.add(copy);
            }
        }
        let rebuild = KeyRebuild {
            path: &findings.path,
            retention: options.retention,
            guesses: self.guesses(findings, options.bucket_created),
            is_of_one_server: self.options.is_of_one_server,
            expects_more_shards: options.expects_more_shards,
        };
        let mut versions = rebuild.versions(found);
        versions.sort_by_key(|held| held.record.blob);
        versions
    }

    /// What [`KeyRebuild`] must know to choose numbers for blobs without a label.
    fn guesses(&self, findings: &KeyFindings, bucket_created: Option<WallTime>) -> Guesses {
        let labelled = findings.blobs.iter().filter_map(Finding::label).map(|label| label.version);
        let removed: BTreeSet<_> = findings.removals.iter().map(|removal| removal.version).collect();
        let gone = findings.blobs.iter().filter(|finding| finding.is_gone).filter_map(Finding::label);
        let displaced = gone.filter(|label| !removed.contains(&label.version)).map(|label| label.written).max();
        Guesses {
            used: labelled.chain(removed).collect(),
            below_kept: findings.moves.live_below(),
            end: self.last_write_time(),
            created: bucket_created,
            displaced,
            lacks_servers: self.options.lacks_servers,
        }
    }
}
