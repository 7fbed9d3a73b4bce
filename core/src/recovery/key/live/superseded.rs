//! Drops the candidates that later writes have replaced or pushed out.
//!
//! A recovery's removal is final, and an unread part of the change log may contradict the part that was read: it may have a lock, a
//! higher limit, or the news that the replacing write was given up. So with an incomplete log, a version that only seems replaced
//! goes only if one of these holds:
//!
//! - A later version has its ID.
//! - A hint says that it is gone, and the writes that were found explain that.
//! - A disk that was read has deleted its data.
//! - Some version of the key has to go anyway.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::Planner;
use crate::base::time::WallTime;
use crate::catalog::changes::Change;
use crate::object::{BlobId, VersionLabel};
use crate::recovery::buckets::Certainty;
use crate::recovery::displaced::{
    duplicate_imports, is_null, nulls_before_latest_null, repeated_completions, replaced_nulls,
    was_written_while_suspended,
};
use crate::recovery::finding::{Finding, WriteOrder};
use crate::recovery::key::Removal;
use crate::recovery::key::hints::{Hints, Replacement, known_writes};
use crate::recovery::key::surplus::{Displaced, Limits, replaced_by_hints};

/// What the reason for dropping a candidate says about the lock that the catalog has for it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CatalogLock {
    Outdated,
    MayStillApply,
}

/// Why a version seems to be replaced. The strongest evidence comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    /// A hint names it.
    Named,
    /// It is a version `null` before another one, or before one that a hint names.
    Inferred,
    /// A hint names it, but the write may have been given up since.
    Cancelled,
}

/// Orders the candidates of a key, oldest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    time: WallTime,
    order: Option<WriteOrder>,
    blob: BlobId,
}

impl Place {
    fn of(blob: BlobId, finding: &Finding) -> Self {
        Self { time: finding.time(), order: finding.write_order(), blob }
    }
}

/// The candidates for which the bucket's limit leaves no room.
struct Surplus {
    all: BTreeSet<Place>,
    unlocked: BTreeSet<Place>,
}

impl Surplus {
    /// If the dropped candidate was within the limit, the latest surplus one takes its room.
    fn note_dropped(&mut self, dropped: Place) {
        if let Some(gone) = self.all.take(&dropped).or_else(|| self.all.pop_last()) {
            self.unlocked.remove(&gone);
        }
    }
}

impl Planner<'_, '_> {
    /// Judges the candidates against each other. Each rule sees only those that the previous rules have left.
    pub(super) fn drop_superseded_candidates(&mut self, hints: &Hints) {
        let findings = self.findings;
        self.drop_candidates(duplicate_imports(&self.candidates, self.rules));
        self.drop_candidates(repeated_completions(&self.candidates, &findings.removals));
        if !self.survey.is_log_complete() {
            self.drop_earlier_nulls_without_data();
        }
        if self.bucket.certainty != Certainty::Logged {
            return;
        }
        // Their copies may not be removed yet, or an undo window keeps them and the log has not told of that.
        self.drop_candidates(replaced_nulls(&self.candidates, &findings.moves, self.rules));
        let has_several_writes =
            findings.blobs.len() + findings.removals.len() > 1 || !findings.moves.is_empty() || findings.has_hints();
        // A restored catalog that has taken writes did not know all versions, so counting them proves nothing.
        if has_several_writes && findings.has_ascending_numbers() {
            let limits =
                Limits { bucket: self.bucket, rules: self.rules, is_log_complete: self.survey.is_log_complete() };
            // These come first, so that they take no room when the limit is applied.
            if !limits.is_log_complete || self.bucket.former_limits.cancelled_until().is_some() {
                self.drop_confirmed_replacements();
            }
            self.drop_displaced(Displaced::find(findings, &self.candidates, hints, limits));
            if !limits.is_log_complete {
                self.drop_confirmed_surplus(limits);
                self.drop_deleted_candidates();
                self.make_room_for_versions_with_data();
            }
        }
    }

    /// A key has only one version `null`, so an earlier one would go even if a disk that was not read had its data. That does not
    /// hold if an undo window may still keep it. It then stays, and [gets an ID](Self::give_ids_to_earlier_nulls).
    ///
    /// Objects from before the versioning have [their own rule](replaced_nulls), because they may have been old versions.
    fn drop_earlier_nulls_without_data(&mut self) {
        let mut earlier_nulls = nulls_before_latest_null(&self.candidates, self.rules);
        earlier_nulls.retain(|blob| {
            let finding = self.candidates[blob];
            let may_be_kept = self.bucket.may_have_had_window_since(finding.time());
            let is_gone = self.is_deleted_on_disks(finding) || (!finding.is_readable() && !may_be_kept);
            is_gone && was_written_while_suspended(finding) && !self.is_locked(finding)
        });
        self.drop_candidates(earlier_nulls);
    }

    /// Follows the hints about replacements although the log is incomplete, or has a cancellation. Otherwise a replaced
    /// version could return from a disk that has not deleted it, and the limit would then remove the oldest real version.
    ///
    /// A hint may result from a write that was never acknowledged, and that only unread disks have. What such a write has replaced
    /// must stay, so each hint needs a confirmation.
    fn drop_confirmed_replacements(&mut self) {
        let mut hints = self.survey.undoubted_hints(self.findings, None);
        let given_up_until = self.bucket.former_limits.given_up_until();
        hints.replacements.retain(|hint| hint.is_in_force(self.findings, given_up_until));
        self.retain_confirmed(&mut hints.replacements);
        // A hint shows that the bucket had no undo window then. So no undo can have brought back what was gone by that time.
        for blob in self.certainly_replaced(&hints) {
            self.drop_candidate(blob, CatalogLock::Outdated);
        }
        self.confirmed_writes = hints.replacements.iter().map(|hint| hint.by).collect();
        // The next recovery needs them, too.
        self.plan.logged.extend(hints.replacements.into_iter().map(|hint| hint.change));
        self.plan.deduplicate_logged();
    }

    /// Logs which hints later recoveries must ignore. They could otherwise drop a version that this recovery has kept.
    pub(super) fn log_rejections(&mut self) {
        let findings = self.findings;
        let earlier =
            findings.rejections.iter().map(|(subject, &revision)| Change { subject: subject.clone(), revision });
        self.plan.logged.extend(earlier);
        if !self.survey.is_log_complete() {
            self.plan.rejections = self.rejected_hints().map(|hint| hint.rejection(&findings.path)).collect();
        }
    }

    /// The replacements that are still in force, but lack their confirmation or name a version that stays.
    fn rejected_hints(&self) -> impl Iterator<Item = &Replacement> {
        let remaining: BTreeSet<WriteOrder> =
            self.candidates.values().filter_map(|finding| finding.write_order()).collect();
        let is_rejected = move |hint: &&Replacement| {
            // A write below all versions leaves no trace, so it often cannot be confirmed. But it can no longer be live either.
            let may_be_live = remaining.first().is_none_or(|oldest| *oldest < hint.by);
            remaining.contains(&hint.replaced) || (may_be_live && !self.confirmed_writes.contains(&hint.by))
        };
        let rejected = self.findings.hints.replacements.iter().filter(is_rejected);
        let given_up_until = self.bucket.former_limits.given_up_until();
        rejected.filter(move |hint| hint.is_in_force(self.findings, given_up_until))
    }

    /// Follows the hints of an incomplete log about the oldest version, where the known writes have had the same effect.
    fn drop_confirmed_surplus(&mut self, limits: Limits<'_>) {
        let findings = self.findings;
        let mut hints = self.survey.undoubted_hints(findings, self.bucket.former_limits.cancelled_until());
        if hints.is_empty() {
            return;
        }
        self.retain_confirmed(&mut hints.replacements);
        let as_if_complete = Limits { is_log_complete: true, ..limits };
        let without_hints = Displaced::find(findings, &self.candidates, &Hints::default(), as_if_complete);
        let pushed_out = BTreeSet::from_iter(without_hints.beyond_limit);
        let hinted = Displaced::find(findings, &self.candidates, &hints, limits);
        for blob in hinted.beyond_limit.into_iter().filter(|blob| pushed_out.contains(blob)) {
            // An undo that only the unread disks know of may have brought the version back.
            if !self.bucket.may_have_had_window_since(self.candidates[&blob].time()) {
                self.drop_candidate(blob, CatalogLock::MayStillApply);
            }
        }
    }

    /// The candidates that these hints show as replaced, even if a part of the log is unread.
    fn certainly_replaced(&self, hints: &Hints) -> Vec<BlobId> {
        let replaced_at: BTreeMap<WriteOrder, WallTime> =
            hints.replacements.iter().map(|hint| (hint.replaced, hint.by.written)).collect();
        let last_with_id = self.last_write_with_id();
        let mut replaced = replaced_by_hints(self.findings, &self.candidates, hints, self.rules);
        replaced.retain(|blob| {
            let Some(order) = self.candidates[blob].write_order() else { return false };
            let Some((&next_replaced, &time)) = replaced_at.range(order..).next() else { return false };
            // A version `null` before the named one has no entry of its own, and has stayed if it was locked.
            next_replaced == order || self.bucket.had_no_object_lock_at(time, last_with_id)
        });
        replaced
    }

    /// Keeps the replacements whose write was found, or is certainly gone itself.
    fn retain_confirmed(&self, replacements: &mut Vec<Replacement>) {
        let mut known = known_writes(self.findings);
        // A write with too few shards may be left out.
        let unreadable = self.candidates.values().filter(|finding| finding.held.is_none() && !finding.is_readable());
        for order in unreadable.filter_map(|finding| finding.write_order()) {
            known.remove(&order);
        }
        let maybe_left_out = self.writes_that_earlier_recovery_may_have_left_out();
        known.retain(|order| !maybe_left_out.contains(order));
        let nulls = self.candidates.values().filter(|finding| finding.is_readable() && is_null(finding, self.rules));
        let latest_null = nulls.filter_map(|finding| finding.write_order()).max();
        let last_with_id = self.last_write_with_id();

        // A confirmed replacement confirms the earlier write that it names, so the latest comes first.
        replacements.sort_by_key(|hint| Reverse(hint.by));
        replacements.retain(|&Replacement { replaced, by, .. }| {
            // Without Object Lock, only a version `null` logs what it replaces. The next one then replaces it without an entry.
            let is_replaced_null =
                Some(by) < latest_null && self.bucket.had_no_object_lock_at(by.written, last_with_id);
            let is_in_gap = self.findings.has_gap_at(VersionLabel { version: by.version, written: by.written });
            let is_confirmed = known.contains(&by) || is_replaced_null || (is_in_gap && !maybe_left_out.contains(&by));
            if is_confirmed {
                known.insert(replaced);
            }
            is_confirmed
        });
    }

    /// The writes from before an incomplete recovery that were found, and are neither candidates nor logged as removed. If that
    /// recovery lacked their labels, its catalog never had them, and its gaps do not show that they took effect.
    fn writes_that_earlier_recovery_may_have_left_out(&self) -> BTreeSet<WriteOrder> {
        let cancelled_until = self.bucket.former_limits.cancelled_until();
        let dropped =
            self.findings.by_blob().filter(|(blob, finding)| !finding.is_gone && !self.candidates.contains_key(blob));
        let orders = dropped.filter_map(|(_, finding)| finding.write_order());
        orders.filter(|order| Some(order.written) <= cancelled_until).collect()
    }

    /// When an object of this key was last written while the versioning was enabled.
    fn last_write_with_id(&self) -> Option<WallTime> {
        let has_id = |finding: &&Finding| finding.properties().is_some_and(|all| all.was_written_with_id());
        self.findings.blobs.iter().filter(has_id).map(Finding::time).max()
    }

    /// An incomplete log alone drops no other version. But a backup may have one that this log shows as displaced, and that the
    /// disks have deleted. If it stayed, it would count towards the bucket's limit, and push out a version that has data.
    fn drop_deleted_candidates(&mut self) {
        let deleted = self.candidates.iter().filter(|(_, finding)| self.is_deleted_on_disks(finding));
        let deleted: BTreeSet<BlobId> = deleted.map(|(blob, _)| *blob).collect();
        if deleted.is_empty() {
            return;
        }
        let hints = self.survey.undoubted_hints(self.findings, self.bucket.former_limits.cancelled_until());
        let as_if_complete = Limits { bucket: self.bucket, rules: self.rules, is_log_complete: true };
        let mut displaced = Displaced::find(self.findings, &self.candidates, &hints, as_if_complete);
        displaced.replaced.retain(|blob| deleted.contains(blob));
        displaced.beyond_limit.retain(|blob| deleted.contains(blob));
        self.drop_displaced(displaced);
    }

    /// Whether no copy of this version was found, although one of its holders was read.
    fn is_deleted_on_disks(&self, finding: &Finding) -> bool {
        let mut holders = finding.held.iter().flat_map(|held| &held.holders);
        finding.copies.is_empty() && holders.any(|holder| self.was_read(holder))
    }

    /// If the key still has too many versions, the limit will remove the oldest. It is better to drop those whose data was not found
    /// and that seem to be replaced, even if no holder was read or the hint was cancelled.
    ///
    /// That evidence can be wrong, so it is used only if some version has to go.
    fn make_room_for_versions_with_data(&mut self) {
        let mut surplus = self.surplus();
        if surplus.all.is_empty() {
            return;
        }
        for (evidence, blob) in self.seemingly_replaced() {
            let finding = self.candidates[&blob];
            // A locked version stays beyond the limit, but only until its lock ends. That is a reason if the evidence is strong.
            let at_risk = if evidence == Evidence::Named { &surplus.all } else { &surplus.unlocked };
            if !at_risk.is_empty() && finding.copies.is_empty() && !self.may_be_locked(finding) {
                self.drop_candidate(blob, CatalogLock::MayStillApply);
                surplus.note_dropped(Place::of(blob, finding));
            }
        }
    }

    /// The candidates that seem replaced by any hint or by a later version `null`, those with the strongest evidence first.
    fn seemingly_replaced(&self) -> BTreeSet<(Evidence, BlobId)> {
        let hints = self.survey.undoubted_hints(self.findings, None);
        let named_at: BTreeMap<WriteOrder, WallTime> =
            hints.replacements.iter().map(|hint| (hint.replaced, hint.by.written)).collect();
        let cancelled_until = self.bucket.former_limits.cancelled_until();
        let evidence_for =
            |blob: BlobId| match self.candidates[&blob].write_order().and_then(|order| named_at.get(&order)) {
                Some(&time) if cancelled_until < Some(time) => Evidence::Named,
                Some(_) => Evidence::Cancelled,
                None => Evidence::Inferred,
            };
        let by_hints = replaced_by_hints(self.findings, &self.candidates, &hints, self.rules);
        let by_nulls = nulls_before_latest_null(&self.candidates, self.rules);
        by_hints.into_iter().chain(by_nulls).map(|blob| (evidence_for(blob), blob)).collect()
    }

    fn surplus(&self) -> Surplus {
        // A blob with no label and too few shards is from an upload that has failed.
        let versions = self.candidates.iter().filter(|(_, finding)| finding.label().is_some() || finding.is_readable());
        let places: BTreeSet<Place> = versions.map(|(&blob, finding)| Place::of(blob, finding)).collect();
        let latest_first = places.into_iter().rev().enumerate();
        let beyond_limit = latest_first.filter(|(later_versions, _)| !self.rules.retention.keeps(*later_versions));
        let all: BTreeSet<Place> = beyond_limit.map(|(_, place)| place).collect();
        let unlocked = all.iter().filter(|place| !self.is_locked(self.candidates[&place.blob])).copied().collect();
        Surplus { all, unlocked }
    }

    fn is_locked(&self, finding: &Finding) -> bool {
        finding.locked_until() > self.survey.now
    }

    /// A version `null` can seem replaced although no entry names it. That is wrong if an unread part of the log has a lock for it.
    fn may_be_locked(&self, finding: &Finding) -> bool {
        let has_object_lock = self.bucket.wanted.as_ref().is_some_and(|wanted| wanted.record.lock.is_some());
        self.is_locked(finding) || (has_object_lock && is_null(finding, self.rules))
    }

    fn drop_displaced(&mut self, displaced: Displaced) {
        for blob in displaced.replaced {
            // A backup may still have a lock that had ended by then.
            self.drop_candidate(blob, CatalogLock::Outdated);
        }
        self.drop_candidates(displaced.beyond_limit);
    }

    fn drop_candidates(&mut self, blobs: Vec<BlobId>) {
        for blob in blobs {
            self.drop_candidate(blob, CatalogLock::MayStillApply);
        }
    }

    fn drop_candidate(&mut self, blob: BlobId, lock: CatalogLock) {
        if let Some(finding) = self.candidates.remove(&blob)
            && let Some(held) = &finding.held
        {
            let overrides_lock = lock == CatalogLock::Outdated || finding.has_outdated_lock();
            self.plan.removed.push(Removal { version: held.record.version, overrides_lock });
        } else {
            self.plan.left_out.push(blob);
        }
    }
}
