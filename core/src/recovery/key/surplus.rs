//! Finds the versions that the bucket's *limit* of old versions has removed, although a disk or a backup still has them.
//!
//! The log has no entries about most of them. So this repeats the key's writes and removals in their order, each write under the
//! [limit of its time](crate::recovery::limits). A version goes only if enough later ones were certainly there, or if the log has
//! a [hint](super::hints) that it was gone. In case of doubt it stays, since an old version too many does less harm than a lost one.

use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::KeyFindings;
use super::hints::Hints;
use crate::base::time::WallTime;
use crate::catalog::changes::Fact;
use crate::catalog::{VersionRules, Versioning};
use crate::object::{self, BlobId, Retention};
use crate::recovery::buckets::BucketPlan;
use crate::recovery::displaced::{Candidates, is_null};
use crate::recovery::finding::{Finding, WriteOrder};

/// The candidates that later writes have displaced. No blob is in both lists.
pub(super) struct Displaced {
    /// By the log's hints.
    pub(super) replaced: Vec<BlobId>,
    pub(super) beyond_limit: Vec<BlobId>,
}

impl Displaced {
    pub(super) fn find(findings: &KeyFindings, candidates: &Candidates<'_>, hints: &Hints, limits: Limits<'_>) -> Self {
        let replaced = replaced_by_hints(findings, candidates, hints, limits.rules);
        let mut remaining = Cow::Borrowed(candidates);
        for blob in &replaced {
            remaining.to_mut().remove(blob);
        }
        Self { replaced, beyond_limit: beyond_limit(findings, &remaining, hints, limits) }
    }
}

/// The candidates that the log names as replaced. The latest candidate is never among them.
///
/// A version `null` before such a one is gone too, although it may have no entry. The write has either replaced the version `null`,
/// or has pushed out the oldest versions that were not locked.
pub(super) fn replaced_by_hints(
    findings: &KeyFindings,
    candidates: &Candidates<'_>,
    hints: &Hints,
    rules: VersionRules,
) -> Vec<BlobId> {
    let replaced_at: BTreeMap<WriteOrder, WallTime> =
        hints.replacements.iter().map(|hint| (hint.replaced, hint.by.written)).collect();
    if replaced_at.is_empty() {
        return Vec::new();
    }
    let named_live = findings.last_named_live();
    let latest = candidates.values().filter_map(|finding| finding.write_order()).max();
    let mut replaced = Vec::new();
    for (&blob, finding) in candidates {
        let Some(order) = finding.write_order().filter(|order| Some(*order) < latest) else { continue };
        let Some((&next_replaced, &time)) = replaced_at.range(order..).next() else { continue };
        // The lock of a named version does not count, because the log forgets the release of a hold together with the version.
        let is_meant = next_replaced == order || (is_null(finding, rules) && finding.locked_until() < Some(time));
        if is_meant && last_seen(finding, &named_live) < Some(time) {
            replaced.push(blob);
        }
    }
    replaced
}

/// The last time at which the log shows this version as live, because it was changed, or named in the entry about another one.
fn last_seen(finding: &Finding, named_live: &BTreeMap<object::Version, WallTime>) -> Option<WallTime> {
    let last_change = finding.revisions.values().max().copied().map(WallTime::from_millis);
    let last_named = finding.label().and_then(|label| named_live.get(&label.version).copied());
    last_change.max(last_named)
}

/// The candidates that the limit has removed.
fn beyond_limit(findings: &KeyFindings, candidates: &Candidates<'_>, hints: &Hints, limits: Limits<'_>) -> Vec<BlobId> {
    let mut timeline = Timeline::default();
    timeline.add_candidates(findings, candidates);
    timeline.add_removed(findings, hints, limits.bucket);
    timeline.add_oldest(hints);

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

    /// Whether this is a candidate that the limit has certainly not removed up to this time.
    fn has_stayed_until(self, time: WallTime) -> bool {
        matches!(self.source, Source::Candidate { stayed_until, .. } if stayed_until >= Some(time))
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
    /// The log says that no version before this one was live.
    Oldest(WriteOrder),
}

/// Orders the steps. Within one millisecond, the steps of a version come before those of later versions.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Moment {
    time: WallTime,
    version: WriteOrder,
    phase: Phase,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Arrival,
    Removal,
    Statement,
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
            let stayed_until = finding.locked_until().max(last_seen(finding, &named_live));
            let version = Version { order, blob, source: Source::Candidate { finding, stayed_until } };
            match findings.moves.last_moved(blob) {
                Some(returned) => self.add_arrival(returned, order, Step::Return(version)),
                None => self.add_arrival(order.written, order, Step::Write(version)),
            }
        }
    }

    /// Adds the versions that are gone, unless the hints tell all that they have displaced.
    ///
    /// A version that an undo window has kept may have left the key at any time since it was written, and more than once. Its
    /// removal is logged only when the window has passed. So it counts at its own write only.
    fn add_removed(&mut self, findings: &KeyFindings, hints: &Hints, bucket: &BucketPlan) {
        for (blob, order) in findings.moves.kept() {
            if !hints.cover(blob, order.written, order.written) {
                self.add_lifetime(Version { order, blob, source: Source::Removed }, order.written);
            }
        }
        let with_gap = findings.removals.iter().filter(|removal| removal.fact != Fact::Gone);
        let with_gap: BTreeSet<BlobId> = with_gap.map(|removal| removal.blob).collect();
        let lacks_gap = findings.removals.iter().any(|one| one.was_written() && !with_gap.contains(&one.blob));
        let source = if lacks_gap { Source::RemovedWithoutGap } else { Source::Removed };
        for removal in &findings.removals {
            let Some(order) = removal.write_order() else { continue };
            if hints.cover(removal.blob, order.written, removal.removed_at()) {
                continue;
            }
            let may_have_been_kept = bucket.may_have_had_window_since(order.written);
            let removed_at = if may_have_been_kept { order.written } else { removal.removed_at().max(order.written) };
            self.add_lifetime(Version { order, blob: removal.blob, source }, removed_at);
        }
    }

    fn add_oldest(&mut self, hints: &Hints) {
        for oldest in &hints.oldest {
            let moment = Moment { time: oldest.time, version: oldest.order, phase: Phase::Statement };
            self.steps.insert(moment, Step::Oldest(oldest.order));
        }
    }

    fn add_arrival(&mut self, time: WallTime, order: WriteOrder, step: Step<'a>) {
        self.steps.insert(Moment { time, version: order, phase: Phase::Arrival }, step);
    }

    fn add_lifetime(&mut self, version: Version<'a>, removed_at: WallTime) {
        let order = version.order;
        self.add_arrival(order.written, order, Step::Write(version));
        self.steps.insert(Moment { time: removed_at, version: order, phase: Phase::Removal }, Step::Removal(order));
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
            Step::Oldest(order) => self.remove_before(order, time),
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

    /// A checkpoint names the oldest version anew, but keeps the entry's time. So an earlier version may have gone only later.
    fn remove_before(&mut self, oldest: WriteOrder, time: WallTime) {
        while let Some((&order, &version)) = self.present.first_key_value() {
            if order >= oldest || version.has_stayed_until(time) {
                return;
            }
            self.remove(order);
            self.gone.extend(version.finding().map(|_| version.blob));
        }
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
            // A catalog that has seen the cause, and still has the version, knows better than we do.
            let is_kept_by_catalog = cut.is_in_catalog && oldest.is_in_catalog();
            if oldest.finding().is_some() && !is_kept_by_catalog && !oldest.has_stayed_until(cut.time) {
                self.gone.push(oldest.blob);
            }
        }
    }
}
