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
//! [Parts of uploads](super::parts) that have no copy or were removed get a second look.
//!
//! If some data servers were not read, too few shards do not show that an upload has failed. Its shards would be deleted if it
//! was left out. So it is restored, unless that could cost another version.

use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::buckets::{BucketPlan, Certainty};
use super::displaced::{
    Vanished, Writes, beyond_retention, completed_again, flag_replaced_markers, replaced_nulls, twins,
};
use super::finding::{Finding, SEPARATOR};
use super::history::{HistoryPlan, Move, Moves, Outcome};
use super::{Choices, Survey};
use crate::base::time::WallTime;
use crate::catalog::changes::{Change, Entry, Fact, Subject};
use crate::catalog::history::BucketId;
use crate::catalog::rebuild::{Guesses, LATE, Rebuild};
use crate::catalog::settings_copy::Series;
use crate::catalog::{
    Found, HeldBlob, Lock, State, VersionRecord, Versioning, lock, origins, settings_copy, tombstones, uploads,
};
use crate::object::{BlobId, Described, ObjectPath, Properties, Retention, Version, VersionLabel, is_log};
use crate::redundancy::erasure::Holder;

/// Longer than any store is old.
const ANY_AGE: Duration = Duration::from_secs(1 << 33);

/// What is known of one key.
pub(super) struct Findings {
    path: ObjectPath,
    pub(super) blobs: Vec<Finding>,
    writes: Writes,
    moves: Moves,
    removals: Vec<Entry>,
    /// The gaps below removed versions, in the order of these.
    gaps: Vec<Gap>,
    /// When the removed versions of each number were written.
    removed_times: BTreeMap<Version, Vec<WallTime>>,
}

/// The versions of a key that were gone when one was removed.
struct Gap {
    after: Option<Version>,
    removed: Version,
    revision: u64,
    /// The lowest `after` of this gap and the following ones.
    reach: Option<Version>,
}

/// What a recovery does to one key, in this order.
#[derive(Debug)]
pub(super) struct KeyPlan {
    pub(super) path: ObjectPath,
    /// With whether the log says so. Then a client has removed it, whatever lock the catalog has.
    pub(super) removed: Vec<(Version, bool)>,
    /// From and to. The highest number comes first, so that each new one is free.
    pub(super) renumbered: Vec<(Version, Version)>,
    /// With whether the number is a guess.
    pub(super) restored: Vec<(HeldBlob, bool)>,
    /// From and to.
    pub(super) changed: Vec<(VersionRecord, VersionRecord)>,
    /// A removed version whose number is higher than all others, and must not be used again.
    pub(super) last: Option<(Version, BlobId)>,
    /// The entries of the log that still matter.
    pub(super) logged: Vec<Change>,
    pub(super) without_copy: Vec<Version>,
    pub(super) left_out: Vec<BlobId>,
    /// The versions that lack their labels on some holders, with these holders.
    pub(super) unlabelled: Vec<Found>,
    pub(super) markers: Vec<(Version, Properties)>,
    /// The versions that are restored with another mark of versioning than their disks have.
    pub(super) corrected_marks: Vec<(Version, Versioning)>,
    /// Its versions in the end that may be parts, or refer to parts, with the holders that were found.
    pub(super) of_uploads: Vec<HeldBlob>,
    /// How many versions the key has in the end.
    pub(super) versions: usize,
    pub(super) history: HistoryPlan,
}

impl KeyPlan {
    fn leave_out(&mut self, blobs: Vec<BlobId>, living: &mut BTreeMap<BlobId, &Finding>) {
        for blob in blobs {
            match living.remove(&blob).and_then(|finding| finding.held.as_ref()) {
                Some(held) => self.removed.push((held.record.version, false)),
                None => self.left_out.push(blob),
            }
        }
    }
}

impl Findings {
    /// `None` if these are not the lines of a key.
    pub(super) fn of_lines(path: ObjectPath, lines: &[String], bucket: &BucketPlan) -> Option<Self> {
        let (blobs, removals, gaps, writes, moves) = Default::default();
        let mut findings = Self { path, blobs, writes, moves, removals, gaps, removed_times: BTreeMap::new() };
        let (mut seen, mut moved) = (BTreeSet::new(), Vec::new());
        let mut vanished = BTreeSet::new();
        for line in lines {
            if line.starts_with('{') {
                findings.removals.push(line.parse().ok()?);
            } else if let Some(entry) = line.strip_prefix("kept ") {
                moved.push(Move::of(entry.parse().ok()?)?);
            } else if let Some(version) = line.strip_prefix("seen ") {
                seen.insert(version.parse().ok()?);
            } else if let Some(entry) = line.strip_prefix("vanished ") {
                let (version, revision) = entry.split_once(' ')?;
                let marked = WallTime::from_millis(revision.parse().ok()?);
                vanished.insert(Vanished { version: version.parse().ok()?, marked });
            } else {
                findings.blobs.push(Finding::of_lines(line.split(SEPARATOR))?);
            }
        }
        for Entry { change, fact, .. } in &findings.removals {
            if let Subject::Removal { version, written: Some(written), .. } = change.subject {
                findings.removed_times.entry(version).or_default().push(written);
            }
            if let (&Subject::Removal { version: removed, .. }, &Fact::GoneAfter(after)) = (&change.subject, fact) {
                findings.gaps.push(Gap { after, removed, revision: change.revision, reach: after });
            }
        }
        if let Some(versioning) = bucket.logged_versioning() {
            findings.blobs.iter_mut().for_each(|finding| finding.follow_versioning(versioning));
        }
        flag_replaced_markers(&mut findings.blobs, &vanished);
        findings.writes = Writes::of(&findings.blobs, &findings.removals, seen);
        findings.moves = Moves::of(moved, &findings.blobs);
        findings.gaps.sort_by_key(|gap| gap.removed);
        for at in (1..findings.gaps.len()).rev() {
            findings.gaps[at - 1].reach = findings.gaps[at - 1].reach.min(findings.gaps[at].reach);
        }
        Some(findings)
    }

    pub(super) const fn count(&self) -> usize {
        self.blobs.len()
    }

    /// Whether later writes have higher numbers. That is not so if the catalog took writes after it was set back.
    fn has_ascending_numbers(&self) -> bool {
        let found = self.blobs.iter().filter_map(Finding::label).map(|label| (label.written, label.version));
        let removed = self.removed_times.iter().flat_map(|(version, times)| times.iter().map(|time| (*time, *version)));
        let writes: BTreeSet<_> = found.chain(removed).collect();
        writes.iter().is_sorted_by(|(_, earlier), (_, later)| earlier < later)
    }

    /// Whether the log has the removal of this version. That entry names another blob if this one was shared first.
    fn was_removed(&self, finding: &Finding) -> bool {
        let Some(label) = finding.label() else { return false };
        self.removed_times.get(&label.version).is_some_and(|times| times.contains(&label.written))
    }

    /// Whether a write had displaced this version when a later one was removed.
    fn was_displaced(&self, finding: &Finding) -> bool {
        let Some(label) = finding.label() else { return false };
        // A catalog that was set back has given this number again, so its gaps say nothing about this version.
        if self.removed_times.get(&label.version).is_some_and(|times| !times.contains(&label.written)) {
            return false;
        }
        let later = &self.gaps[self.gaps.partition_point(|gap| gap.removed < label.version)..];
        let mut reaching = later.iter().take_while(|gap| gap.reach < Some(label.version));
        reaching.any(|gap| gap.after < Some(label.version) && label.written.as_millis() <= gap.revision)
    }
}

impl Survey<'_> {
    pub(super) fn plan_key(&self, findings: &Findings, bucket: &BucketPlan, choices: Choices) -> KeyPlan {
        let mut live = Vec::new();
        let mut plan = self.plan_versions(findings, bucket, choices, &mut live);
        if !bucket.windows.is_empty() || !findings.moves.is_empty() {
            plan.history = HistoryPlan::of(self.outcome(findings, live), &findings.moves, bucket);
            plan.logged.append(&mut plan.history.logged);
            plan.logged.sort_by(|one, other| one.subject.cmp(&other.subject));
            plan.logged.dedup_by(|one, other| one.subject == other.subject);
            let kept: BTreeSet<_> = plan.history.kept().map(|held| held.record.blob).collect();
            plan.left_out.retain(|blob| !kept.contains(blob));
            plan.of_uploads
                .extend(plan.history.kept().filter(|held| held.record.property(Properties::PIECES).is_some()).cloned());
        }
        plan
    }

    /// Finds the versions that a history may keep, beside the live ones.
    fn outcome<'f>(&self, findings: &'f Findings, live: Vec<(&'f Finding, VersionRecord)>) -> Outcome<'f> {
        let living: BTreeSet<_> = live.iter().map(|(_, record)| record.blob).collect();
        let (mut last, mut others) = (live.last().map(|(_, record)| record.version), Vec::new());
        for (blob, finding) in findings.blobs.iter().filter_map(|finding| Some((finding.blob()?, finding))) {
            // With versioning, earlier releases also waited for the label.
            let has_id = || finding.properties().is_some_and(|all| all.was_written_with_id());
            let was_committed = self.is_believed(finding) && (finding.label().is_some() || !has_id());
            // What left a bucket before that was deleted and brought back has an entry, unless the window has passed it.
            let is_expired = self.log.revival_after(&findings.path.bucket, finding);
            let may_be_kept = finding.is_readable() && !is_expired && !findings.was_removed(finding);
            let is_there = may_be_kept || findings.moves.time_of(blob).is_some();
            if living.contains(&blob) || finding.is_gone || finding.is_unused_manifest() || !was_committed || !is_there
            {
                continue;
            }
            let known = finding
                .label()
                .zip(finding.state())
                .map(|(VersionLabel { version, written }, state)| VersionRecord { version, blob, state, written });
            let described =
                || self.versions_of(findings, &[(blob, finding)].into(), (Retention::Unlimited, None), false).pop();
            let Some(mut record) = known.or_else(|| described().map(|held| held.record)) else { continue };
            if finding.label().is_none() {
                record.version = record.version.max(Version::after(last));
                last = Some(record.version);
            }
            others.push((finding, record));
        }
        let mut changes: BTreeSet<_> = live.iter().chain(&others).map(|(_, record)| record.written).collect();
        // A tombstone does not name its bucket. One of a deleted bucket must not become a delete marker in the history of an
        // older bucket that has returned under the same name.
        others.retain(|(finding, record)| {
            let names_bucket = finding.properties().is_some() || findings.moves.time_of(record.blob).is_some();
            names_bucket || !self.log.is_of_deleted_bucket(&findings.path.bucket, finding)
        });
        let mut removed = Vec::new();
        for Entry { change, .. } in &findings.removals {
            if let Subject::Removal { blob, written, .. } = change.subject {
                // Its write may have ended another version, but its removal has not. Old entries lack the time of the write.
                changes.insert(written.unwrap_or(WallTime::from_millis(change.revision)));
                removed.push(blob);
            }
        }
        Outcome { path: &findings.path, live, others, changes, removed }
    }

    /// Adds the versions that the key has in the end to `live`.
    fn plan_versions<'f>(
        &self,
        findings: &'f Findings,
        bucket: &BucketPlan,
        choices: Choices,
        live: &mut Vec<(&'f Finding, VersionRecord)>,
    ) -> KeyPlan {
        let path = &findings.path;
        let mut plan = KeyPlan {
            path: path.clone(),
            removed: Vec::new(),
            renumbered: Vec::new(),
            restored: Vec::new(),
            changed: Vec::new(),
            last: None,
            logged: findings.removals.iter().map(|removal| removal.change.clone()).collect(),
            without_copy: Vec::new(),
            left_out: Vec::new(),
            markers: Vec::new(),
            corrected_marks: Vec::new(),
            unlabelled: Vec::new(),
            of_uploads: Vec::new(),
            versions: 0,
            history: HistoryPlan::default(),
        };
        plan.logged.sort_by(|one, other| one.subject.cmp(&other.subject));
        plan.logged.dedup_by(|one, other| one.subject == other.subject);
        let mut living = BTreeMap::new();
        let wanted_id = bucket.wanted.as_ref().map(|wanted| BucketId::of(&wanted.record));
        let former = wanted_id.as_ref().and_then(|id| self.log.deleted_buckets.get(id));
        // A tombstone stays if nothing else tells that an object of its key is gone.
        let hides_nothing = !findings.moves.is_empty() || findings.blobs.iter().all(|one| one.properties().is_none());
        let revived = former.filter(|_| hides_nothing).map(|(entry, _)| WallTime::from_millis(entry.change.revision));
        let rules = bucket.wanted.as_ref().map(|wanted| wanted.record.rules()).unwrap_or_default();
        for (blob, finding) in findings.blobs.iter().filter_map(|finding| Some((finding.blob()?, finding))) {
            let is_live = findings
                .moves
                .is_live(blob)
                .or_else(|| findings.moves.outlive(finding, rules, revived).then_some(false));
            // If two buckets have taken turns under one name, the time of a delete marker can fit both.
            let is_of_wanted = wanted_id.is_some() && findings.moves.bucket_of(blob) == wanted_id.as_ref();
            let is_gone = finding.is_gone
                || is_live.map_or_else(|| findings.was_displaced(finding), |is_live| !is_live)
                || (!is_of_wanted && self.log.is_of_deleted_bucket(&path.bucket, finding));
            let is_replaced = is_live.is_none()
                && bucket.certainty == Certainty::Logged
                && findings.writes.is_replaced(finding, rules);
            match (&finding.held, is_gone || is_replaced || !self.may_be_version(path, finding, bucket, choices)) {
                (Some(held), true) => plan.removed.push((held.record.version, is_gone)),
                (None, true) => plan.left_out.push(blob),
                (_, false) => _ = living.insert(blob, finding),
            }
        }
        plan.leave_out(twins(&living, rules), &mut living);
        plan.leave_out(completed_again(&living, &findings.removals), &mut living);
        // Their copies may not be removed yet, or a window keeps them and the log has not told of that.
        if bucket.certainty == Certainty::Logged {
            plan.leave_out(replaced_nulls(&living, &findings.moves, rules), &mut living);
            // A catalog that was set back may have removed a version without knowing the earlier ones, and an undo returns them.
            if let Some(since) = bucket.locks_since.filter(|_| {
                !findings.removals.is_empty() && findings.moves.is_empty() && findings.has_ascending_numbers()
            }) {
                plan.leave_out(beyond_retention(&living, &findings.removals, rules, since), &mut living);
            }
        }
        let Some(wanted) = &bucket.wanted else { return plan };
        let retention = uploads::retention_of(path, wanted.record.retention);
        let keeps_all = retention == Retention::Unlimited && !wanted.record.rules().replaces_null();
        let expects_more_shards = self.options.lacks_servers
            && (keeps_all || living.values().filter(|finding| self.may_have_data(finding)).count() == 1);
        let found = self.versions_of(findings, &living, (retention, wanted.record.created), expects_more_shards);
        let is_surplus = |blob: &BlobId| found.binary_search_by_key(blob, |held| held.record.blob).is_err();
        plan.left_out
            .extend(living.iter().filter(|(blob, of)| of.held.is_none() && is_surplus(blob)).map(|(blob, _)| blob));

        let kept = living.values().filter_map(|finding| finding.held.clone());
        let missing = found.iter().filter(|held| living.get(&held.record.blob).is_some_and(|of| of.held.is_none()));
        let versions = in_order(kept.collect(), missing.cloned().collect());
        let last_restored = versions.iter().rposition(|(held, _)| living[&held.record.blob].held.is_none());
        // This release logs each change of the retention, so for its writes even an empty log tells that there was none.
        let is_log_kept = last_restored.is_some_and(|at| versions[at].0.record.blob.commit_proof().is_some());
        let knows_retention =
            self.log.has_batches || (is_log_kept && !self.log.lacks_batches && !self.options.lacks_servers);
        let mut highest = plan.removed.iter().map(|(version, _)| *version).max();
        for (at, (mut held, number)) in versions.iter().cloned().enumerate() {
            let (finding, from) = (living[&held.record.blob], held.record.clone());
            if finding.held.is_some() {
                let later = versions.len() - 1 - at;
                // A checkpoint removes the earlier batches of the log without an entry.
                let is_displaced = (is_log(path) && later > 0)
                    || Some(at) < last_restored
                    || !retention.keeps(later)
                    || findings.writes.explain(finding, later, rules);
                let mut listed = held.holders.iter().chain(&held.retired);
                let are_all_read = listed.all(|entry| self.options.read.contains(&Holder::of(entry).server));
                let is_lost = finding.copies.is_empty() && are_all_read;
                let is_left =
                    !finding.copies.is_empty() && is_surplus(&from.blob) && bucket.certainty != Certainty::Unknown;
                // Without a log, the bucket may keep more old versions by now than the catalog knows.
                if is_displaced && (is_lost || (is_left && knows_retention && Some(at) < last_restored)) {
                    plan.removed.push((from.version, false));
                    continue;
                }
                if are_all_read && !finding.is_readable() && !tombstones::may_expire(&held) {
                    plan.without_copy.push(number);
                }
                plan.renumbered.extend((from.version != number).then_some((from.version, number)));
            }
            held.record =
                VersionRecord { version: number, state: latest_state(finding, &held.record, bucket), ..held.record };
            for (&field, &revision) in &finding.revisions {
                plan.logged.push(Change { subject: Subject::of_version(path.clone(), number, field), revision });
            }
            (plan.versions, highest) = (plan.versions + 1, highest.max(Some(number)));
            live.push((finding, held.record.clone()));
            let holders: Vec<_> =
                finding.copies.iter().filter(|copy| copy.label.is_none()).map(|copy| copy.on.clone()).collect();
            // A disk that was not read may know the true number of a guessed version.
            if !holders.is_empty() && (finding.label().is_some() || !self.options.lacks_servers) {
                plan.unlabelled.push(Found { record: held.record.clone(), holders });
            }
            let of_marker = origins::of_marker(finding.is_null_marker, finding.marker_origin.as_ref());
            plan.markers.extend(of_marker.map(|properties| (number, properties)));
            plan.corrected_marks.extend(finding.corrected_mark.map(|mark| (number, mark)));
            let refers = matches!(&held.record.state, State::Object(of) if of.metadata.properties().pieces().is_some());
            if refers || path.bucket.is_hidden() {
                let holders = finding.copies.iter().map(|copy| copy.on.clone()).collect();
                plan.of_uploads.push(HeldBlob { holders, ..held.clone() });
            }
            if finding.held.is_none() {
                plan.without_copy.extend((!finding.is_readable()).then_some(number));
                plan.restored.push((held, finding.label().is_none_or(|label| label.version != number)));
            } else if held.record.state != from.state {
                plan.changed.push((VersionRecord { version: number, ..from }, held.record));
            }
        }
        plan.renumbered.reverse();
        let of_this_bucket = findings.removals.iter().filter_map(|Entry { change, .. }| {
            let Subject::Removal { version, blob, .. } = change.subject else { return None };
            (wanted.record.created <= Some(WallTime::from_millis(change.revision))).then_some((version, blob))
        });
        plan.last = of_this_bucket.max().filter(|(version, _)| Some(*version) > highest);
        if !path.bucket.is_hidden()
            && let Some((version, blob)) = self.number_to_skip(&findings.blobs)
            && Some(version) > highest.max(plan.last.map(|(last, _)| last))
        {
            plan.last = Some((version, blob));
            // The next recovery must know of it, too.
            let subject = Subject::Removal { path: path.clone(), version, blob, written: None };
            plan.logged.push(Change { subject, revision: self.end().as_millis() });
        }
        plan
    }

    /// When anything was last stored.
    pub(super) fn end(&self) -> WallTime {
        self.ends.values().max().copied().unwrap_or(WallTime::EPOCH)
    }

    /// Whether a blob that nothing says to be gone may be a version of the bucket that the catalog gets.
    fn may_be_version(&self, path: &ObjectPath, finding: &Finding, bucket: &BucketPlan, choices: Choices) -> bool {
        let Some(wanted) = bucket.wanted.as_ref().filter(|_| !finding.is_unused_manifest()) else { return false };
        let (time, properties) = (finding.time(), finding.properties());
        let meant = properties.as_ref().and_then(|all| all.bucket_created());
        let newest = self.ends.values().max().copied().unwrap_or(time);
        // No client can have deleted a bucket with a version that is still locked.
        let is_locked =
            properties.as_ref().and_then(|all| Lock::of(all).until(time)).is_some_and(|until| until > newest);
        let is_kept_anyway = !finding.copies.is_empty() && (choices.keeps_earlier_buckets || is_locked);
        if finding.held.is_some() {
            // What was written to the earlier bucket after a restore was never deleted.
            let is_earlier = Some(time) < wanted.record.created && meant != wanted.record.created;
            return is_kept_anyway || !(bucket.is_deleted() && is_earlier);
        }
        let created = self.evidence.get(&path.bucket).and_then(|evidence| evidence.created());
        let latest = if finding.label().is_some() { time } else { time + LATE };
        let is_of_newest = created.is_none_or(|created| meant.map_or(latest >= created, |meant| meant == created));
        (is_of_newest || is_kept_anyway) && self.is_believed(finding) && !self.is_of_other_series(path, finding)
    }

    fn is_of_other_series(&self, path: &ObjectPath, finding: &Finding) -> bool {
        let series = finding.copies.first().and_then(|copy| match &copy.description.what {
            Described::Object { metadata, .. } => Series::of(metadata),
            Described::Tombstone => None,
        });
        path.bucket.is_hidden() && *path == settings_copy::path() && series.is_some() && series != self.series
    }

    /// Whether something of this blob was found, or none of its holders was read.
    fn may_have_data(&self, finding: &Finding) -> bool {
        let mut listed = finding.held.iter().flat_map(|held| &held.holders);
        !finding.copies.is_empty() || !listed.any(|entry| self.options.read.contains(&Holder::of(entry).server))
    }

    /// The versions that the copies of these blobs make, ordered by blob.
    pub(super) fn versions_of(
        &self,
        findings: &Findings,
        blobs: &BTreeMap<BlobId, &Finding>,
        (retention, created): (Retention, Option<WallTime>),
        expects_more_shards: bool,
    ) -> Vec<HeldBlob> {
        let labelled = findings.blobs.iter().filter_map(|finding| Some(finding.label()?.version));
        let removed = findings.removals.iter().filter_map(|Entry { change, .. }| {
            if let Subject::Removal { version, .. } = change.subject { Some(version) } else { None }
        });
        let removed: BTreeSet<_> = removed.collect();
        let gone = findings.blobs.iter().filter(|finding| finding.is_gone).filter_map(Finding::label);
        let displaced = gone.filter(|label| !removed.contains(&label.version)).map(|label| label.written).max();
        let (used, lacks_servers) = (labelled.chain(removed).collect(), self.options.lacks_servers);
        let (path, below_kept) = (&findings.path, findings.moves.live_below());
        let guesses = Guesses { used, below_kept, end: self.end(), created, displaced, lacks_servers };
        let mut rebuild = Rebuild::default().keeping_earlier_buckets().guessing(guesses);
        if self.options.is_of_one_server {
            rebuild = rebuild.of_one_server();
        }
        if expects_more_shards {
            rebuild = rebuild.expecting_more_shards();
        }
        for finding in blobs.values() {
            let (label, properties) = (finding.label(), finding.properties().unwrap_or_default());
            for mut copy in finding.copies.iter().cloned() {
                copy.description = copy.description.with_properties(properties.clone());
                (copy.description.path, copy.label) = (path.clone(), label);
                rebuild.add(copy);
            }
        }
        let mut versions = rebuild.finish(retention, ANY_AGE).versions;
        versions.sort_by_key(|held| held.record.blob);
        versions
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
    let lock = bucket.wanted.as_ref().and_then(|wanted| wanted.record.lock);
    let is_of_bucket =
        bucket.locks_since.is_some_and(|since| since < record.written && record.bucket_created() <= Some(since));
    lock::with_default(Cow::Owned(state), lock.filter(|_| is_of_bucket)).into_owned()
}

/// Puts the versions in the order in which they were written, each with its new number. A catalog that took writes after it was
/// set back has used numbers again. These writes get higher ones, so that the last write remains the current version.
fn in_order(mut kept: Vec<HeldBlob>, mut missing: Vec<HeldBlob>) -> Vec<(HeldBlob, Version)> {
    let time = |held: &HeldBlob| (held.record.written, held.record.version);
    kept.sort_by_key(|held| held.record.version);
    missing.sort_by_key(time);
    let (mut missing, mut all) = (missing.into_iter().peekable(), Vec::new());
    for kept in kept {
        all.extend(core::iter::from_fn(|| missing.next_if(|held| time(held) <= time(&kept))));
        all.push(kept);
    }
    let numbered = all.into_iter().chain(missing).scan(None, |last, held| {
        let number = held.record.version.max(Version::after(*last));
        *last = Some(number);
        Some((held, number))
    });
    numbered.collect()
}
