//! Finds the versions that the bucket's *limit* of old versions has removed, although a disk still has them.
//!
//! The log has no entries about them. So this repeats the key's writes and removals in their order, each write under the
//! [limit of its time](crate::recovery::limits). A version goes only if enough later ones were certainly there. In case of doubt it
//! stays, since an old version too many does less harm than a lost one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::KeyFindings;
use crate::base::time::WallTime;
use crate::catalog::{Lock, VersionRules, Versioning};
use crate::object::{BlobId, Retention};
use crate::recovery::buckets::BucketPlan;
use crate::recovery::displaced::{Candidates, is_null};
use crate::recovery::finding::{Finding, WriteOrder};

/// The candidates that the limit has removed. `rules` are those that the bucket has after the recovery.
pub(super) fn beyond_limit(
    findings: &KeyFindings,
    candidates: &Candidates<'_>,
    bucket: &BucketPlan,
    rules: VersionRules,
) -> Vec<BlobId> {
    let mut replay =
        Replay { bucket, rules, present: BTreeMap::new(), uncounted: BTreeSet::new(), null: None, gone: Vec::new() };
    let mut steps = BTreeMap::new();
    let named_live = findings.last_named_live();
    for (&blob, &finding) in candidates {
        let Some(order) = finding.write_order() else { continue };
        let stayed_until = stayed_until(finding, order).max(named_live.get(&order.version).copied());
        let version = Version { order, blob, finding: Some(finding), stayed_until };
        match findings.moves.last_moved(blob) {
            Some(returned) => steps.insert(Moment::new(returned, Phase::Arrival, order), Step::Return(version)),
            None => steps.insert(Moment::new(order.written, Phase::Arrival, order), Step::Write(version)),
        };
    }
    let mut add_removed = |blob: BlobId, order: WriteOrder, removed_at: WallTime| {
        let version = Version { order, blob, finding: None, stayed_until: None };
        steps.insert(Moment::new(order.written, Phase::Arrival, order), Step::Write(version));
        steps.insert(Moment::new(removed_at, Phase::Removal, order), Step::Removal(order));
    };
    // A version that an undo window has kept may have left the key at any time since it was written, and more than once. Its
    // removal is logged only when the window has passed.
    for (blob, order) in findings.moves.kept() {
        add_removed(blob, order, order.written);
    }
    for removal in &findings.removals {
        let Some(order) = removal.write_order() else { continue };
        let may_have_been_kept = bucket.may_have_had_window_since(order.written);
        let removed_at = if may_have_been_kept { order.written } else { removal.removed_at().max(order.written) };
        add_removed(removal.blob, order, removed_at);
    }
    let last_return = candidates.keys().filter_map(|blob| findings.moves.last_moved(*blob)).max();
    for time in bucket.former_limits.trim_times(last_return) {
        steps.insert(Moment { time, rank: None, phase: Phase::Arrival }, Step::Trim);
    }
    for (moment, step) in steps {
        replay.take(moment.time, step);
    }
    replay.gone
}

/// Until when a lock has protected this version, or an entry about it shows that it was there.
fn stayed_until(finding: &Finding, order: WriteOrder) -> Option<WallTime> {
    let locked_until = finding.properties().and_then(|all| Lock::from_properties(&all).until(order.written));
    let last_change = finding.revisions.values().max().copied().map(WallTime::from_millis);
    locked_until.max(last_change)
}

/// A candidate, or a version that the log calls removed or kept.
#[derive(Clone, Copy)]
struct Version<'a> {
    order: WriteOrder,
    blob: BlobId,
    /// `None` if it is no candidate.
    finding: Option<&'a Finding>,
    /// The limit has certainly not removed it up to this time.
    stayed_until: Option<WallTime>,
}

impl Version<'_> {
    fn is_in_catalog(self) -> bool {
        self.finding.is_some_and(|finding| finding.held.is_some())
    }
}

enum Step<'a> {
    Write(Version<'a>),
    /// An undo brings the version back, which removes no other.
    Return(Version<'a>),
    Removal(WriteOrder),
    /// The background maintenance has applied the limit to all keys.
    Trim,
}

/// Orders the steps. Within one millisecond, the steps of a version come before those of later versions.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Moment {
    time: WallTime,
    rank: Option<WriteOrder>,
    phase: Phase,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Arrival,
    Removal,
}

impl Moment {
    const fn new(time: WallTime, phase: Phase, order: WriteOrder) -> Self {
        Self { time, rank: Some(order), phase }
    }
}

struct Replay<'a> {
    bucket: &'a BucketPlan,
    rules: VersionRules,
    present: BTreeMap<WriteOrder, Version<'a>>,
    /// Those among them that take no room, because they may be gone or cannot be read.
    uncounted: BTreeSet<WriteOrder>,
    /// The version `null` that takes room, if there is one.
    null: Option<WriteOrder>,
    gone: Vec<BlobId>,
}

impl<'a> Replay<'a> {
    fn take(&mut self, time: WallTime, step: Step<'a>) {
        match step {
            Step::Write(version) => {
                self.add(version);
                self.apply_limit(time, self.limit_for_write(version), version);
            }
            Step::Return(version) => self.add(version),
            Step::Removal(order) => {
                self.present.remove(&order);
                self.uncounted.remove(&order);
            }
            Step::Trim => {
                if let Some(&latest) = self.present.values().next_back() {
                    self.apply_limit(time, self.bucket.limit_at(time), latest);
                }
            }
        }
    }

    fn add(&mut self, version: Version<'a>) {
        self.present.insert(version.order, version);
        if version.finding.is_some_and(|finding| !finding.is_readable()) {
            self.uncounted.insert(version.order);
        }
        if !self.may_be_null(version) {
            return;
        }
        let replaced = self.null.take().filter(|null| self.present.contains_key(null));
        self.uncounted.extend(replaced);
        // A version whose removal is logged was not replaced.
        self.null = version.finding.map(|_| version.order);
    }

    fn may_be_null(&self, version: Version<'_>) -> bool {
        if self.rules.versioning.is_none() {
            return false;
        }
        let logged = self.bucket.logged_versioning().filter(|logged| version.order.written > logged.since);
        let mode = logged.map(|logged| logged.mode);
        let Some(finding) = version.finding else { return mode != Some(Versioning::Enabled) };
        // Only its entry tells that a delete marker is `null`, and the catalog may have been lost before that was stored.
        let may_lack_entry = finding.properties().is_none() && mode == Some(Versioning::Suspended);
        is_null(finding, self.rules) || may_lack_entry || finding.has_id_from_recovery
    }

    fn limit_for_write(&self, version: Version<'_>) -> Retention {
        let written = version.order.written;
        let has_present_limit = self.bucket.has_present_limit_at(written);
        // This holds even for a cancelled time. What a removed write has replaced could otherwise become the current version.
        if has_present_limit && version.finding.is_none() {
            return self.rules.retention;
        }
        // A release that wrote no commit proofs may have changed the limit without logging that.
        let is_history_known = version.blob.commit_proof().is_some() || has_present_limit;
        if is_history_known { self.bucket.limit_at(written) } else { Retention::Unlimited }
    }

    /// Removes the oldest versions for which the limit leaves no room. `latest` is the key's current version at this time.
    fn apply_limit(&mut self, time: WallTime, limit: Retention, latest: Version<'_>) {
        while let Some((&order, &oldest)) = self.present.first_key_value() {
            let counted = self.present.len() - self.uncounted.len();
            let later_versions = counted - usize::from(!self.uncounted.contains(&order));
            if limit.keeps(later_versions) {
                return;
            }
            self.present.remove(&order);
            self.uncounted.remove(&order);
            // A catalog that has both versions knows better than we do.
            let is_kept_by_catalog = oldest.is_in_catalog() && latest.is_in_catalog();
            if oldest.finding.is_some() && !is_kept_by_catalog && oldest.stayed_until < Some(time) {
                self.gone.push(oldest.blob);
            }
        }
    }
}
