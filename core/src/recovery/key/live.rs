//! Chooses the live versions of one key, and plans the changes that give the catalog exactly these.
//!
//! Each blob of the key starts as a *candidate*. Candidates that are known to be gone, or that later writes have
//! [replaced](superseded), drop out. The rest are put in order and numbered. Then each of them is restored, updated, or removed
//! after all.

mod superseded;

use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{KeyFindings, KeyPlan, RebuildOptions, Removal, Renumbering, ReservedNumber, Restoration, Update};
use crate::base::address::ServerAddress;
use crate::base::time::WallTime;
use crate::catalog::changes::{Change, Subject};
use crate::catalog::history::BucketId;
use crate::catalog::rebuild::LATE;
use crate::catalog::settings_copy::{self, Series};
use crate::catalog::{
    BucketRecord, Found, HeldBlob, Lock, State, VersionRecord, VersionRules, Versioning, lock, origins, tombstones,
    uploads,
};
use crate::object::{BlobId, Described, Retention, Version, is_log};
use crate::recovery::buckets::{BucketPlan, Certainty};
use crate::recovery::displaced::revision_of_marker_id;
use crate::recovery::finding::{Finding, WriteOrder};
use crate::recovery::history::FoundVersion;
use crate::recovery::{Choices, Survey};
use crate::redundancy::erasure::Holder;

impl Survey<'_> {
    /// Returns the plan without its undo history, and the live versions, oldest first.
    pub(super) fn plan_live_versions<'f>(
        &self,
        findings: &'f KeyFindings,
        bucket: &BucketPlan,
        choices: Choices,
    ) -> (KeyPlan, Vec<FoundVersion<'f>>) {
        let mut planner = Planner {
            survey: self,
            findings,
            bucket,
            choices,
            rules: bucket.wanted.as_ref().map(|wanted| wanted.record.rules()).unwrap_or_default(),
            candidates: BTreeMap::new(),
            confirmed_writes: BTreeSet::new(),
            plan: KeyPlan::new(findings.path.clone()),
            live: Vec::new(),
        };
        planner.plan.logged.extend(findings.removals.iter().map(|removal| removal.change.clone()));
        let hints = self.trusted_hints(findings, bucket);
        planner.plan.logged.extend(hints.replacements.iter().map(|hint| hint.change.clone()));
        planner.plan.logged.extend(self.log.abandoned_writes.returns(&findings.path, &findings.blobs));
        planner.plan.deduplicate_logged();
        planner.select_candidates();
        planner.drop_superseded_candidates(&hints);
        if let Some(wanted) = &bucket.wanted {
            planner.log_rejections();
            let highest_removed = planner.plan.removed.iter().map(|removal| removal.version).max();
            planner.plan_candidates(&wanted.record);
            planner.log_marker_ids();
            planner.log_replaced_nulls();
            planner.give_ids_to_earlier_nulls();
            let highest_live = planner.live.last().map(|found| found.record.version);
            planner.reserve_number(&wanted.record, highest_removed.max(highest_live));
        }
        (planner.plan, planner.live)
    }
}

struct Planner<'s, 'f> {
    survey: &'s Survey<'s>,
    findings: &'f KeyFindings,
    bucket: &'s BucketPlan,
    choices: Choices,
    /// The versioning and retention that the bucket has after the recovery.
    rules: VersionRules,
    candidates: BTreeMap<BlobId, &'f Finding>,
    /// The writes whose hints about replacements were confirmed.
    confirmed_writes: BTreeSet<WriteOrder>,
    plan: KeyPlan,
    live: Vec<FoundVersion<'f>>,
}

/// A version, and the number that it has after the recovery.
struct Numbered {
    held: HeldBlob,
    number: Version,
}

/// How a version in the catalog relates to the other candidates.
struct Position {
    later_versions: usize,
    /// Whether a later version is restored, which the catalog has never seen.
    precedes_restored: bool,
    /// Whether a rebuild from the copies alone leaves it out, although the bucket's retention is known.
    is_surplus: bool,
    /// Whether the bucket has no room for it beside later versions, of which a restored one is certainly committed and readable.
    is_overwritten: bool,
}

impl<'f> Planner<'_, 'f> {
    /// Judges each blob by itself.
    fn select_candidates(&mut self) {
        let findings = self.findings;
        let wanted_id = self.bucket.wanted.as_ref().map(|wanted| BucketId::from_record(&wanted.record));
        let revived = wanted_id.as_ref().and_then(|id| self.revival_time(id));
        for (blob, finding) in findings.by_blob() {
            // What the undo history says about a version overrides what removals and later writes suggest.
            let mut is_live = findings.moves.is_live(blob);
            if is_live.is_none() && findings.moves.is_obsolete_tombstone(finding, self.rules, revived) {
                is_live = Some(false);
            }
            // If two buckets have taken turns under one name, the time of a delete marker can fit both.
            let is_in_wanted_bucket = wanted_id.is_some() && findings.moves.bucket_of(blob) == wanted_id.as_ref();
            let is_gone = finding.is_gone
                || is_live == Some(false)
                || (is_live.is_none() && findings.is_in_gap(finding))
                || (!is_in_wanted_bucket && self.survey.log.is_of_deleted_bucket(&findings.path.bucket, finding));
            let is_replaced = is_live.is_none()
                && self.bucket.certainty == Certainty::Logged
                && findings.writes.is_replaced_null(finding, self.rules);
            if !is_gone && !is_replaced && self.may_be_version(finding) {
                self.candidates.insert(blob, finding);
            } else if let Some(held) = &finding.held {
                let overrides_lock = is_gone || finding.has_outdated_lock();
                self.plan.removed.push(Removal { version: held.record.version, overrides_lock });
            } else {
                self.plan.left_out.push(blob);
            }
        }
    }

    /// When an undo brought this bucket back, if the key's tombstones from before that may be dropped.
    fn revival_time(&self, bucket: &BucketId) -> Option<WallTime> {
        let logged = self.survey.log.deleted_buckets.get(bucket)?;
        // A tombstone stays if nothing else tells that an object of its key is gone.
        let has_object = || self.findings.blobs.iter().any(|finding| finding.properties().is_some());
        if self.findings.moves.is_empty() && has_object() {
            return None;
        }
        Some(WallTime::from_millis(logged.revision()))
    }

    /// Whether a blob that is not known to be gone may be a version of the bucket that the catalog gets.
    fn may_be_version(&self, finding: &Finding) -> bool {
        let Some(wanted) = &self.bucket.wanted else { return false };
        if finding.is_unused_manifest() {
            return false;
        }
        let time = finding.time();
        let properties = finding.properties();
        let own_bucket_created = properties.as_ref().and_then(|all| all.bucket_created());
        // No client can have deleted a bucket with a version that is still locked.
        let newest = self.survey.last_write_by_run.values().max().copied().unwrap_or(time);
        let locked_until = properties.as_ref().and_then(|all| Lock::from_properties(all).until(time));
        let is_locked = locked_until.is_some_and(|until| until > newest);
        // With `keeps_earlier_buckets`, the operator has chosen to get back the objects of earlier buckets of this name.
        let outlives_its_bucket = !finding.copies.is_empty() && (self.choices.keeps_earlier_buckets || is_locked);
        if finding.held.is_some() {
            // What was written to the earlier bucket after a restore was never deleted.
            let is_earlier = Some(time) < wanted.record.created && own_bucket_created != wanted.record.created;
            return outlives_its_bucket || !(self.bucket.is_deleted() && is_earlier);
        }
        let evidence = self.survey.evidence.get(&self.findings.path.bucket);
        let is_in_newest_bucket = match (evidence.and_then(|evidence| evidence.created()), own_bucket_created) {
            (None, _) => true,
            (Some(created), Some(own)) => own == created,
            (Some(created), None) if finding.label().is_some() => time >= created,
            // Without a label, we only know when it was stored. Its commit may have been later.
            (Some(created), None) => time + LATE >= created,
        };
        (is_in_newest_bucket || outlives_its_bucket)
            && self.survey.may_be_committed(finding)
            && !self.is_foreign_settings_copy(finding)
    }

    /// Whether this is a [copy of the settings](settings_copy) that another catalog has written.
    fn is_foreign_settings_copy(&self, finding: &Finding) -> bool {
        let path = &self.findings.path;
        let series = finding.copies.first().and_then(|copy| match &copy.description.what {
            Described::Object { metadata, .. } => Series::from_metadata(metadata),
            Described::Tombstone => None,
        });
        path.bucket.is_hidden() && *path == settings_copy::path() && series.is_some() && series != self.survey.series
    }

    /// Orders and numbers the candidates, and plans what happens to each.
    fn plan_candidates(&mut self, bucket: &BucketRecord) {
        let retention = uploads::retention_of(&self.findings.path, bucket.retention);
        let expects_more_shards = self.expects_more_shards(retention);
        let options = RebuildOptions { retention, bucket_created: bucket.created, expects_more_shards };
        let rebuilt = self.survey.rebuild_versions(self.findings, &self.candidates, options);
        let is_rebuilt = |blob: BlobId| rebuilt.binary_search_by_key(&blob, |held| held.record.blob).is_ok();
        for (&blob, finding) in &self.candidates {
            if finding.held.is_none() && !is_rebuilt(blob) {
                self.plan.left_out.push(blob);
            }
        }

        let is_missing = |held: &HeldBlob| self.candidates.get(&held.record.blob).is_some_and(|one| one.held.is_none());
        let in_catalog: Vec<_> = self.candidates.values().filter_map(|finding| finding.held.clone()).collect();
        let mut missing: Vec<_> = rebuilt.iter().filter(|held| is_missing(held)).cloned().collect();
        if is_log(&self.findings.path) {
            self.put_unproven_batches_last(&in_catalog, &mut missing);
        }
        let versions = number_in_write_order(in_catalog, missing);
        let last_restored = versions.iter().rposition(|version| is_missing(&version.held));
        let knows_retention = self.knows_retention(last_restored.map(|index| versions[index].held.record.blob));

        let last_certain = versions.iter().rposition(|version| {
            let finding = self.candidates[&version.held.record.blob];
            finding.held.is_none() && finding.label().is_some() && finding.is_readable()
        });

        let count = versions.len();
        for (index, Numbered { held, number }) in versions.into_iter().enumerate() {
            let finding = self.candidates[&held.record.blob];
            let later_versions = count - 1 - index;
            let position = Position {
                later_versions,
                precedes_restored: Some(index) < last_restored,
                is_surplus: knows_retention && !is_rebuilt(held.record.blob),
                is_overwritten: knows_retention && Some(index) < last_certain && !retention.keeps(later_versions),
            };
            if finding.held.is_none() {
                self.restore(finding, held, number);
            } else if self.was_displaced(finding, &held, &position, retention) {
                let overrides_lock = finding.has_outdated_lock();
                self.plan.removed.push(Removal { version: held.record.version, overrides_lock });
            } else {
                self.keep(finding, held, number);
            }
        }
        self.plan.renumbered.reverse();
    }

    /// A batch of the log that was never committed has no number of its own. Among the others, it would take one of theirs, and their
    /// labels would be wrong. The order of batches does not matter, because each entry has a revision.
    fn put_unproven_batches_last(&self, in_catalog: &[HeldBlob], missing: &mut [HeldBlob]) {
        let label_of = |held: &HeldBlob| self.candidates[&held.record.blob].label();
        let is_unproven = |held: &HeldBlob| held.record.blob.commit_proof().is_some() && label_of(held).is_none();
        if !missing.iter().any(is_unproven) {
            return;
        }
        for held in &mut *missing {
            held.record.version = label_of(held).map_or(held.record.version, |label| label.version);
        }
        let others = in_catalog.iter().chain(missing.iter().filter(|held| !is_unproven(held)));
        let next = Version::after(others.clone().map(|held| held.record.version).max());
        let latest = others.map(|held| held.record.written).max().unwrap_or(WallTime::EPOCH);
        for held in missing.iter_mut().filter(|held| is_unproven(held)) {
            held.record.version = held.record.version.max(next);
            held.record.written = held.record.written.max(latest);
        }
    }

    /// If some data servers were not read, too few shards do not show that an upload has failed. Its shards would be deleted if it
    /// was left out. So it is restored, unless that could cost another version.
    fn expects_more_shards(&self, retention: Retention) -> bool {
        if !self.survey.options.lacks_servers {
            return false;
        }
        let may_have_data = |finding: &Finding| {
            let mut listed = finding.held.iter().flat_map(|held| &held.holders);
            !finding.copies.is_empty() || !listed.any(|holder| self.was_read(holder))
        };
        let keeps_all = retention == Retention::Unlimited && !self.rules.replaces_null();
        keeps_all || self.candidates.values().filter(|finding| may_have_data(finding)).count() == 1
    }

    fn was_read(&self, holder: &ServerAddress) -> bool {
        self.survey.options.read.contains(&Holder::from_entry(holder).server)
    }

    fn were_all_holders_read(&self, held: &HeldBlob) -> bool {
        held.holders.iter().chain(&held.retired).all(|holder| self.was_read(holder))
    }

    /// Without a log, the bucket may keep more old versions by now than the catalog knows.
    fn knows_retention(&self, last_restored: Option<BlobId>) -> bool {
        let log = &self.survey.log;
        // A release that writes commit proofs also logs each change of the retention. So for its writes, even an empty log tells
        // that there was none.
        let writer_keeps_log = last_restored.is_some_and(|blob| blob.commit_proof().is_some());
        // `has_batches` means that some of the log was read, and `lacks_batches` that a damaged batch was skipped.
        let log_is_known =
            log.has_batches || (writer_keeps_log && !log.lacks_batches && !self.survey.options.lacks_servers);
        log_is_known && self.bucket.certainty != Certainty::Unknown
    }

    /// Whether writes that the catalog has missed have pushed out a version that it still has.
    fn was_displaced(&self, finding: &Finding, held: &HeldBlob, position: &Position, retention: Retention) -> bool {
        // The catalog would refuse to remove it. If its data is gone, the operator must hear of that.
        if self.survey.now.is_some_and(|now| finding.locked_until() > Some(now)) {
            return false;
        }
        if !finding.copies.is_empty() {
            return position.precedes_restored && position.is_surplus;
        }
        // A copy on a disk that was not read would change nothing.
        if position.is_overwritten {
            return true;
        }
        // Its data is gone. If no later write explains that, the version stays, and the operator hears of the loss.
        // A checkpoint removes the earlier batches of the log without an entry.
        let is_old_batch = is_log(&self.findings.path) && position.later_versions > 0;
        let is_explained = is_old_batch
            || position.precedes_restored
            || !retention.keeps(position.later_versions)
            || self.findings.writes.explain_absence(finding, position.later_versions, self.rules);
        is_explained && self.were_all_holders_read(held)
    }

    /// Plans for a version that the catalog has, and keeps.
    fn keep(&mut self, finding: &'f Finding, held: HeldBlob, number: Version) {
        // A tombstone that may expire is not reported as lost.
        if self.were_all_holders_read(&held) && !finding.is_readable() && !tombstones::may_expire(&held) {
            self.plan.without_copy.push(number);
        }
        if held.record.version != number {
            self.plan.renumbered.push(Renumbering { from: held.record.version, to: number });
        }
        let from = VersionRecord { version: number, ..held.record.clone() };
        let to = self.add_live_version(finding, held, number).record;
        if to.state != from.state {
            self.plan.changed.push(Update { from, to });
        }
    }

    /// Plans for a version that the catalog lacks.
    fn restore(&mut self, finding: &'f Finding, held: HeldBlob, number: Version) {
        if !finding.is_readable() {
            self.plan.without_copy.push(number);
        }
        let held = self.add_live_version(finding, held, number);
        // The numbers of the log's batches mean nothing.
        let is_guessed = !is_log(&self.findings.path) && finding.label().is_none_or(|label| label.version != number);
        self.plan.restored.push(Restoration { held, is_guessed });
    }

    /// Plans what every live version needs. Returns the version with its final number and state.
    fn add_live_version(&mut self, finding: &'f Finding, mut held: HeldBlob, number: Version) -> HeldBlob {
        let path = &self.findings.path;
        let plan = &mut self.plan;
        held.record.state = latest_state(finding, &held.record, self.bucket);
        held.record.version = number;
        plan.version_count += 1;
        self.live.push(FoundVersion { finding, record: held.record.clone() });
        for (&field, &revision) in &finding.revisions {
            plan.logged.push(Change { subject: Subject::of_version(path.clone(), number, field), revision });
        }

        let unlabelled = finding.copies.iter().filter(|copy| copy.label.is_none());
        let holders: Vec<_> = unlabelled.map(|copy| copy.on.clone()).collect();
        // A disk that was not read may know the true number of a guessed version.
        let is_number_final = finding.label().is_some() || !self.survey.options.lacks_servers;
        if !holders.is_empty() && is_number_final {
            plan.unlabelled.push(Found { record: held.record.clone(), holders });
        }
        if let Some(properties) = origins::of_marker(finding.is_null_marker, finding.marker_origin.as_ref()) {
            plan.markers.insert(number, properties);
        }
        if let Some(mark) = finding.corrected_mark {
            plan.corrected_marks.insert(number, mark);
        }
        let refers_to_parts =
            held.record.stored().is_some_and(|stored| stored.metadata.properties().pieces().is_some());
        if refers_to_parts || path.bucket.is_hidden() {
            let holders = finding.copies.iter().map(|copy| copy.on.clone()).collect();
            plan.upload_related.push(HeldBlob { holders, ..held.clone() });
        }
        held
    }

    /// A delete marker that was written while the versioning was suspended gets an ID if the log lacks that it is `null`. The
    /// next recovery must come to the same result, even if it finds the missing entry.
    fn log_marker_ids(&mut self) {
        let suspended = self.bucket.logged_versioning().filter(|logged| logged.mode == Versioning::Suspended);
        for FoundVersion { finding, record } in &self.live {
            let lacks_entry = suspended.is_some_and(|suspended| record.written > suspended.since)
                && self.rules.makes_null_marker(&record.state)
                && finding.revisions.is_empty();
            if !finding.is_null_marker && (lacks_entry || finding.has_id_from_recovery) {
                let subject = Subject::Version { path: self.findings.path.clone(), version: record.version };
                // The catalog requires that no subject occurs twice in a request to adopt them.
                self.plan.logged.retain(|change| change.subject != subject);
                self.plan.logged.push(Change { subject, revision: revision_of_marker_id(record.written) });
            }
        }
    }

    /// Only its entry tells that a replaced version was `null`, and its blob may stay on a disk for long. So the next checkpoint
    /// must still say that the version has vanished, as it would in the catalog that has replaced it.
    fn log_replaced_nulls(&mut self) {
        let findings = self.findings;
        let mut revisions = BTreeMap::new();
        for vanished in &findings.vanished {
            revisions.insert(vanished.version, vanished.marked.as_millis());
        }
        for (blob, finding) in findings.by_blob() {
            // The entries of an undo window tell all about the versions that it keeps.
            if let Some(label) = finding.label()
                && let Some(&revision) = finding.revisions.get(&None)
                && !finding.is_gone
                && findings.moves.last_moved(blob).is_none()
            {
                revisions.entry(label.version).or_insert(revision);
            }
        }
        for found in &self.live {
            revisions.remove(&found.record.version);
        }
        for (version, revision) in revisions {
            self.plan
                .logged
                .push(Change { subject: Subject::Version { path: findings.path.clone(), version }, revision });
        }
    }

    /// Unless the log has a bucket's settings, it is unknown whether the objects from before its versioning have replaced each
    /// other, or were old versions. So they all stay. But only one version can be `null`, and clients could not reach the others.
    ///
    /// The same holds for any version `null` that stays below a later one because the log is incomplete.
    fn give_ids_to_earlier_nulls(&mut self) {
        let is_log_complete = self.survey.is_log_complete();
        if (self.bucket.certainty == Certainty::Logged && is_log_complete) || self.rules.versioning.is_none() {
            return;
        }
        let mut has_later_null = false;
        for FoundVersion { finding, record } in self.live.iter().rev() {
            let Some(stored) = record.stored() else {
                has_later_null |= finding.is_null_marker;
                continue;
            };
            let mark = stored.metadata.properties().versioning();
            if !self.rules.is_null(mark, record.written) {
                continue;
            }
            if has_later_null && (mark.is_none() || !is_log_complete) {
                self.plan.corrected_marks.insert(record.version, Versioning::Enabled);
            }
            has_later_null = true;
        }
    }

    /// Keeps later writes from reusing a version ID. `highest` is the highest number that the catalog will know of anyway.
    fn reserve_number(&mut self, bucket: &BucketRecord, highest: Option<Version>) {
        let path = &self.findings.path;
        let removals = self.findings.removals.iter().filter(|removal| bucket.created <= Some(removal.removed_at()));
        let last_removed =
            removals.map(|removal| ReservedNumber { version: removal.version, blob: removal.blob }).max();
        self.plan.reserved_number = last_removed.filter(|removed| Some(removed.version) > highest);

        let highest = highest.max(last_removed.map(|removed| removed.version));
        if path.bucket.is_hidden() {
            return;
        }
        for skipped in self.survey.skips_for(self.findings, bucket.retention, highest) {
            self.plan.reserved_number = self.plan.reserved_number.max(Some(skipped.number));
            // The next recovery must know of the number too, and of each write that this one abandons.
            let ReservedNumber { version, blob } = skipped.number;
            let subject = Subject::Removal { path: path.clone(), version, blob, written: Some(skipped.stored) };
            self.plan.logged.push(Change { subject, revision: self.survey.last_write_time().as_millis() });
        }
    }
}

/// The state of a version with all later changes.
fn latest_state(finding: &Finding, record: &VersionRecord, bucket: &BucketPlan) -> State {
    if let Some(state) = finding.state() {
        return state;
    }
    let mut state = record.state.clone();
    if let (State::Object(stored), Some(properties)) = (&mut state, finding.properties()) {
        stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
    }
    // If the default retention was set while the object arrived, only the catalog has added it.
    let had_settings_at_commit =
        bucket.settings_since.is_some_and(|since| since < record.written && record.bucket_created() <= Some(since));
    let bucket_lock = match &bucket.wanted {
        Some(wanted) if had_settings_at_commit => wanted.record.lock,
        Some(_) | None => None,
    };
    lock::with_default(Cow::Owned(state), bucket_lock).into_owned()
}

/// Merges the missing versions into those of the catalog, in the order in which they were written. A catalog that took writes after
/// it was restored from a backup has used numbers again. These writes get higher ones, so that the last write remains current.
fn number_in_write_order(mut in_catalog: Vec<HeldBlob>, mut missing: Vec<HeldBlob>) -> Vec<Numbered> {
    let order = |held: &HeldBlob| WriteOrder { written: held.record.written, version: held.record.version };
    in_catalog.sort_by_key(|held| held.record.version);
    missing.sort_by_key(order);
    let mut missing = missing.into_iter().peekable();
    let mut numbered: Vec<Numbered> = Vec::new();
    let mut append = |held: HeldBlob| {
        let previous = numbered.last().map(|last| last.number);
        let number = held.record.version.max(Version::after(previous));
        numbered.push(Numbered { held, number });
    };
    for present in in_catalog {
        while let Some(earlier) = missing.next_if(|held| order(held) <= order(&present)) {
            append(earlier);
        }
        append(present);
    }
    missing.for_each(append);
    numbered
}
