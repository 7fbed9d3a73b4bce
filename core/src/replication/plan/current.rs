//! Plans how to give the target the same current object as the source, without looking at old versions.
//!
//! This is the whole plan if either bucket has no versioning. For a replica with versioning, it is the last step.
//!
//! *Events* are the changes to the key that the catalog has queued for a replica. A pass has none. A copy's *origin* records its
//! source bucket, and the time and the version number that its original had there.

use super::matching::{DELETED, original_time, version_ids};
use super::{Append, Pair, Plan, Planner, Removal, foreign_version};
use crate::object::origin::{OriginId, Way};
use crate::replication::{Difference, Kind};
use crate::s3::client::Listed;

impl Planner<'_> {
    /// `latest` is the source's newest version, and `target` is the key's history at the target, oldest first.
    pub(super) fn plan_current<'a>(&self, latest: Option<&'a Listed>, target: &'a [Listed], plan: &mut Plan<'a>) {
        let Some(object) = latest.filter(|latest| !latest.is_marker) else {
            self.plan_deletion(target, plan);
            return;
        };
        match target.last() {
            Some(copy) if self.is_up_to_date(copy, object) => {
                // Otherwise the plan for the history has paired them already.
                if !self.copies_history() {
                    plan.pairs.push(Pair { original: object, copy });
                }
            }
            Some(existing) if self.must_not_replace(existing, object) => {
                plan.differences.push(self.explain_conflict(existing, object));
            }
            Some(_) | None => {
                plan.appends.push(Append { version: object, id: self.new_version_id(&object.id, target) })
            }
        }
    }

    /// Plans for a key that has no current object at the source.
    fn plan_deletion<'a>(&self, target: &'a [Listed], plan: &mut Plan<'a>) {
        let Some(copy) = target.last() else { return };
        if copy.is_marker || !self.rules.deletes {
            return;
        }
        // If this bucket was imported from the target, the target's own objects have been here too.
        let was_at_source = self.is_from_source(copy) || self.rules.target.was_import_source;
        let is_deleted_later = self.events.has_deletion() && Some(original_time(copy)) <= self.events.latest.time();
        if was_at_source || is_deleted_later {
            plan.removals.push(Removal::Object { copy, marker: self.new_version_id(DELETED, target) });
        } else {
            plan.differences.push(foreign_version(copy));
        }
    }

    /// The ID to request for a new version at the target. An ordinary write requests none.
    fn new_version_id(&self, id: &str, target: &[Listed]) -> Option<OriginId> {
        if self.copies_history() { self.id_for_copy(id, &version_ids(target)) } else { None }
    }

    fn is_up_to_date(&self, copy: &Listed, object: &Listed) -> bool {
        // A write that changes only metadata leaves the size and the ETag as they were. If the copy has no origin, only the event
        // reveals such a write.
        let trusts_size_and_etag = self.copies_history() || !self.events.is_written;
        self.is_copy(copy, object) || (trusts_size_and_etag && self.looks_like_copy(copy, object))
    }

    /// Whether `existing`, the target's newest version, must stay current instead of the source's `object`.
    fn must_not_replace(&self, existing: &Listed, object: &Listed) -> bool {
        let events = self.events;
        let written = original_time(existing);
        let is_newer = !existing.is_marker && written > object.time;
        if self.is_import() {
            return is_newer || !self.is_from_source(existing);
        }
        let would_be_lost = self.loses_replaced_copies();
        let is_at_risk = if self.is_from_source(existing) {
            // This store may have been restored from a snapshot, and then the target has the only copy of the newer object. So there
            // must be an explanation for why an older object is current here.
            let number = existing.origin.as_ref().and_then(|origin| origin.number);
            let is_rewritten = events.is_written && events.latest.time() >= Some(written);
            let is_explained = is_rewritten || object.number > number || events.has_removed_since(number);
            let has_event = events.latest.time().is_some();
            // `is_confirmed` means that the operator has agreed that the target loses what the source lacks.
            !events.is_confirmed && (!has_event || (would_be_lost && !is_explained))
        } else {
            // Clients, or another source, may have written to the target while this store was down.
            let is_from_other_source = existing.origin.is_some();
            let is_after_latest_event = Some(written) > events.latest.time();
            (would_be_lost || is_from_other_source) && is_after_latest_event
        };
        is_newer && is_at_risk && existing.etag != object.etag
    }

    /// Reports why `object` does not replace `existing`.
    fn explain_conflict(&self, existing: &Listed, object: &Listed) -> Difference {
        let is_from_source = self.is_from_source(existing);
        match self.rules.way {
            Way::Replica if is_from_source => Kind::RolledBack.for_version(object),
            Way::Replica if existing.origin.is_some() => Kind::NewerAtTarget.for_version(object),
            Way::Import if is_from_source => Kind::NewerAtTarget.for_version(object),
            Way::Import | Way::Replica => foreign_version(existing),
        }
    }
}
