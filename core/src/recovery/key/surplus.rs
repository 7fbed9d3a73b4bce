//! Finds the versions that the bucket's *limit* of old versions has removed, although a disk or a backup still has them.
//!
//! The log has no entries about them. So this repeats the key's writes and removals in their order, each write under the
//! [limit of its time](crate::recovery::limits). A version goes only if enough later ones were certainly there. In case of doubt it
//! stays, since an old version too many does less harm than a lost one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::KeyFindings;
use crate::base::time::WallTime;
use crate::catalog::changes::Fact;
use crate::catalog::{Lock, VersionRules, Versioning};
use crate::object::{BlobId, Retention};
use crate::recovery::buckets::BucketPlan;
use crate::recovery::displaced::{Candidates, is_null};
use crate::recovery::finding::{Finding, WriteOrder};
use crate::recovery::limits::Trimming;

/// The candidates that the limit has removed.
pub(super) fn beyond_limit(findings: &KeyFindings, candidates: &Candidates<'_>, limits: Limits<'_>) -> Vec<BlobId> {
    let mut timeline = Timeline::default();
    timeline.add_candidates(findings, candidates);
    timeline.add_removed(findings, limits.bucket);
    let last_return = candidates.keys().filter_map(|blob| findings.moves.last_moved(*blob)).max();
    timeline.add_trimmings(&limits.bucket.former_limits.trimmings, last_return);

    let mut replay =
        Replay { limits, present: BTreeMap::new(), uncounted: BTreeSet::new(), null: None, gone: Vec::new() };
    for (moment, step) in timeline.steps {
        replay.take(moment.time, step);
    }
    replay.gone
}

/// What is known about the rules under which a bucket's versions were written.
#[derive(Clone, Copy)]
pub(super) struct Limits<'a> {
    pub(super) bucket: &'a BucketPlan,
    /// Those that the bucket has after the recovery.
    pub(super) rules: VersionRules,
    pub(super) is_log_complete: bool,
}

impl Limits<'_> {
    fn at(self, time: WallTime) -> Retention {
        // An unread part of the log may have a higher limit, or a lock.
        if self.is_log_complete { self.bucket.limit_at(time) } else { Retention::Unlimited }
    }

    fn for_write(self, version: Version<'_>) -> Retention {
        let written = version.order.written;
        let has_present_limit = self.bucket.has_present_limit_at(written);
        // Here even a doubtful limit is better than none. What this write has replaced could become the current version.
        if has_present_limit && matches!(version.source, Source::RemovedWithoutGap) {
            return self.rules.retention;
        }
        // A release that wrote no commit proofs may have changed the limit without logging that.
        let is_history_known = version.blob.commit_proof().is_some() || has_present_limit;
        if is_history_known { self.at(written) } else { Retention::Unlimited }
    }

    fn may_be_null(self, version: Version<'_>) -> bool {
        if self.rules.versioning.is_none() {
            return false;
        }
        let logged = self.bucket.logged_versioning().filter(|logged| version.order.written > logged.since);
        let mode = logged.map(|logged| logged.mode);
        let Some(finding) = version.finding() else { return mode != Some(Versioning::Enabled) };
        // Only its entry tells that a delete marker is `null`, and the catalog may have been lost before that was stored.
        let may_lack_entry = finding.properties().is_none() && mode == Some(Versioning::Suspended);
        is_null(finding, self.rules) || may_lack_entry || finding.has_id_from_recovery
    }
}

#[derive(Clone, Copy)]
struct Version<'a> {
    order: WriteOrder,
    blob: BlobId,
    source: Source<'a>,
}

/// How we know of a version.
#[derive(Clone, Copy)]
enum Source<'a> {
    Candidate {
        finding: &'a Finding,
        /// The limit has certainly not removed it up to this time.
        stayed_until: Option<WallTime>,
    },
    /// The log says that it was removed, or that an undo window keeps it.
    Removed,
    /// The same, in a key with a removal whose entries do not tell which version was below it.
    RemovedWithoutGap,
}

impl<'a> Version<'a> {
    const fn finding(self) -> Option<&'a Finding> {
        if let Source::Candidate { finding, .. } = self.source { Some(finding) } else { None }
    }

    fn is_in_catalog(self) -> bool {
        self.finding().is_some_and(|finding| finding.held.is_some())
    }
}

enum Step<'a> {
    Write(Version<'a>),
    /// An undo brings the version back, which removes no other.
    Return(Version<'a>),
    Removal(WriteOrder),
    Trim(Trimming),
}

/// Orders the steps. Within one millisecond, the steps of a version come before those of later versions.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Moment {
    time: WallTime,
    version: Option<WriteOrder>,
    phase: Phase,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Arrival,
    Removal,
}

/// What has happened to one key.
#[derive(Default)]
struct Timeline<'a> {
    steps: BTreeMap<Moment, Step<'a>>,
}

impl<'a> Timeline<'a> {
    fn add_candidates(&mut self, findings: &KeyFindings, candidates: &Candidates<'a>) {
        let named_live = findings.last_named_live();
        for (&blob, &finding) in candidates {
            let Some(order) = finding.write_order() else { continue };
            let locked_until = finding.properties().and_then(|all| Lock::from_properties(&all).until(order.written));
            let last_change = finding.revisions.values().max().copied().map(WallTime::from_millis);
            let stayed_until = locked_until.max(last_change).max(named_live.get(&order.version).copied());
            let version = Version { order, blob, source: Source::Candidate { finding, stayed_until } };
            match findings.moves.last_moved(blob) {
                Some(returned) => self.add_arrival(returned, order, Step::Return(version)),
                None => self.add_arrival(order.written, order, Step::Write(version)),
            }
        }
    }

    /// A version that an undo window has kept may have left the key at any time since it was written, and more than once. Its
    /// removal is logged only when the window has passed. So it counts at its own write only.
    fn add_removed(&mut self, findings: &KeyFindings, bucket: &BucketPlan) {
        for (blob, order) in findings.moves.kept() {
            self.add_lifetime(Version { order, blob, source: Source::Removed }, order.written);
        }
        let with_gap = findings.removals.iter().filter(|removal| removal.fact != Fact::Gone);
        let with_gap: BTreeSet<BlobId> = with_gap.map(|removal| removal.blob).collect();
        let lacks_gap = findings.removals.iter().any(|one| one.was_written() && !with_gap.contains(&one.blob));
        let source = if lacks_gap { Source::RemovedWithoutGap } else { Source::Removed };
        for removal in &findings.removals {
            let Some(order) = removal.write_order() else { continue };
            let may_have_been_kept = bucket.may_have_had_window_since(order.written);
            let removed_at = if may_have_been_kept { order.written } else { removal.removed_at().max(order.written) };
            self.add_lifetime(Version { order, blob: removal.blob, source }, removed_at);
        }
    }

    /// A trimming may have passed this key before an undo gave it more versions, which was last at `last_return`.
    fn add_trimmings(&mut self, trimmings: &[Trimming], last_return: Option<WallTime>) {
        for &trimming in trimmings.iter().filter(|trimming| last_return < Some(trimming.since)) {
            self.steps
                .insert(Moment { time: trimming.time, version: None, phase: Phase::Arrival }, Step::Trim(trimming));
        }
    }

    fn add_arrival(&mut self, time: WallTime, order: WriteOrder, step: Step<'a>) {
        self.steps.insert(Moment { time, version: Some(order), phase: Phase::Arrival }, step);
    }

    fn add_lifetime(&mut self, version: Version<'a>, removed_at: WallTime) {
        let order = version.order;
        self.add_arrival(order.written, order, Step::Write(version));
        self.steps
            .insert(Moment { time: removed_at, version: Some(order), phase: Phase::Removal }, Step::Removal(order));
    }
}

/// One time at which the limit was applied to the key.
#[derive(Clone, Copy)]
struct Cut {
    time: WallTime,
    limit: Retention,
    /// Whether the catalog that is being recovered has seen its cause.
    is_in_catalog: bool,
}

struct Replay<'a> {
    limits: Limits<'a>,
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
                self.cut(Cut { time, limit: self.limits.for_write(version), is_in_catalog: version.is_in_catalog() });
            }
            Step::Return(version) => self.add(version),
            Step::Removal(order) => self.remove(order),
            Step::Trim(Trimming { is_in_catalog, .. }) => {
                self.cut(Cut { time, limit: self.limits.at(time), is_in_catalog });
            }
        }
    }

    fn add(&mut self, version: Version<'a>) {
        self.present.insert(version.order, version);
        if version.finding().is_some_and(|finding| !finding.is_readable()) {
            self.uncounted.insert(version.order);
        }
        if !self.limits.may_be_null(version) {
            return;
        }
        let replaced = self.null.take().filter(|null| self.present.contains_key(null));
        self.uncounted.extend(replaced);
        // A version whose removal is logged was not replaced.
        self.null = version.finding().map(|_| version.order);
    }

    fn remove(&mut self, order: WriteOrder) {
        self.present.remove(&order);
        self.uncounted.remove(&order);
    }

    /// Removes the oldest versions for which the limit leaves no room.
    fn cut(&mut self, cut: Cut) {
        while let Some((&order, &oldest)) = self.present.first_key_value() {
            let counted = self.present.len() - self.uncounted.len();
            let later_versions = counted - usize::from(!self.uncounted.contains(&order));
            if cut.limit.keeps(later_versions) {
                return;
            }
            self.remove(order);
            let Source::Candidate { stayed_until, .. } = oldest.source else { continue };
            // A catalog that has seen the cause, and still has the version, knows better than we do.
            let is_kept_by_catalog = cut.is_in_catalog && oldest.is_in_catalog();
            if !is_kept_by_catalog && stayed_until < Some(cut.time) {
                self.gone.push(oldest.blob);
            }
        }
    }
}
