//! Copies one key to a replica, and decides what stays in the queues.
//!
//! The *engine* is the module `replication`, which compares and copies an object key. An *event* is a queued change of that key.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::mem::take;

use super::failures::{HOURLY_REFUSALS, Queued};
use crate::base::time::{Instant, WallTime};
use crate::catalog::outbox::{Change, Lane};
use crate::catalog::target::TargetId;
use crate::replication::{Difference, KeyEvents, Kind, Mirror};
use crate::s3::client::{At, Error};
use crate::s3_service::Service;

/// From this size on, an object must not hold up others, or be sent again and again.
pub(super) const LARGE_BYTES: u64 = 16 << 20;

/// A failed key remembers so many ids. A scan finds the others again.
const MAX_REMEMBERED_IDS: usize = 1000;

/// A failed key remembers so many refused versions. `verify` names all.
const MAX_REMEMBERED_REFUSALS: usize = 100;

/// The opened source and target buckets of a replica, with the settings that they had a moment ago.
pub(super) struct Link {
    pub(super) service: Service,
    pub(super) id: TargetId,
    pub(super) mirror: Mirror,
    /// This is false if a recovery of the catalog may have lost objects. Deletions are not replicated then.
    pub(super) is_whole: bool,
    pub(super) opened: Instant,
}

/// The work on one object key. It merges that key's queue entries.
pub(super) struct Job {
    /// The queue in which the job's first entry was found.
    pub(super) lane: Lane,
    /// The queue and the sequence of each entry that it covers.
    pub(super) entries: Vec<(Lane, u64)>,
    /// The time of its oldest entry.
    pub(super) time: WallTime,
    /// All of its entries merged into one. After a failure it has an error, and becomes the key's entry in the failed queue.
    pub(super) change: Change,
    /// Until when it can rely on a listing in which the target lacked the key.
    pub(super) absent_until: Option<Instant>,
    /// An entry to queue when it has ended.
    pub(super) recheck: Option<Change>,
    /// It has found a removal that no event explains. A scan counts these for the operator.
    pub(super) has_held_removal: bool,
}

impl Job {
    /// A job to which `first` has yet to be added.
    pub(super) fn new(lane: Lane, first: &Queued) -> Self {
        let change = Change { refusals: first.change.refusals, ..Change::default() };
        Self {
            lane,
            entries: Vec::new(),
            time: first.time,
            change,
            absent_until: None,
            recheck: None,
            has_held_removal: false,
        }
    }

    pub(super) fn add(&mut self, lane: Lane, queued: Queued) {
        self.entries.push((lane, queued.sequence));
        self.time = self.time.min(queued.time);
        self.change.merge(queued.change);
    }

    /// Brings the key up to date at the target. A failure that concerns only this key is recorded in `self.change`.
    ///
    /// # Errors
    /// If the failure concerns the whole replica, for example because the target is down.
    pub(super) async fn run(&mut self, link: &Link) -> Result<(), Error> {
        let mirror = &link.mirror;
        // An entry without a key is a damaged one, which only asks for a scan.
        // The target may have the only copy of the current version if the catalog lacks objects. The scan that is due does the rest.
        if self.change.key.is_empty() || !(link.is_whole || self.change.is_written) {
            return Ok(());
        }
        // A change may have fixed what the target has refused.
        if self.lane != Lane::Failed
            && let Some(failure) = link.service.failure_of(&link.id, &self.change.key).await?
        {
            self.add(Lane::Failed, failure);
        }
        if !self.change.refused.is_empty() {
            mirror.features.forget_missing_encryption();
        }
        // This job replaces the key's failed entry when it ends, so it must also remember what is skipped now.
        let events = self.key_events(link);
        let (tally, differences) = match mirror.key(&self.change.key, &events, &mut self.change.refused).await {
            Ok(outcome) => outcome,
            Err(error) => {
                // A full target may still take smaller objects, and deletions.
                mirror.source.exists().await?;
                if error.is_transient() || mirror.target.exists().await.is_err() {
                    return Err(error);
                }
                let failure = Difference { key: self.change.key.clone(), id: String::new(), kind: Kind::Failed(error) };
                (Default::default(), Vec::from([failure]))
            }
        };
        let mut differences = self.defer_removals(differences, tally.removals);
        // An object that only the target has is no failure, unless it was to be deleted.
        let at = At { key: &self.change.key, id: None };
        if matches!(differences[..], [Difference { kind: Kind::WrittenAtTarget | Kind::OtherSource, .. }])
            && !self.change.is_deleted
            && mirror.source.head(at, None).await.is_err_and(|error| error.status == 404)
        {
            differences.clear();
        }
        note_failure(&mut self.change, differences, link.service.host.time_of_day());
        Ok(())
    }

    /// Tells the engine what has happened to the key.
    fn key_events(&self, link: &Link) -> KeyEvents {
        let change = &self.change;
        let mut events = KeyEvents {
            latest: change.latest,
            is_written: change.is_written,
            refused: change.refused.keys().cloned().collect(),
            // With these, the history is read back to the refused versions.
            changed: change.refused.keys().cloned().collect(),
            is_absent_at_target: self.absent_until.is_some_and(|until| link.service.host.now() < until),
            // A version that a scan found missing may have been on its way, with its earlier tags.
            may_lack_changes: self.lane == Lane::Found,
            ..KeyEvents::default()
        };
        if link.is_whole {
            events.changed.extend(change.changed.iter().cloned());
            events.removed.clone_from(&change.removed);
            events.is_deleted = change.is_deleted;
            events.was_imported = change.was_imported;
            events.is_confirmed = change.is_confirmed;
        }
        events
    }

    /// Takes the removals that the engine has not carried out from `differences`, and returns the rest.
    ///
    /// Such a removal usually has a later event of its own, and a recheck of the key makes sure of that. `unexplained` counts the
    /// removals without such an event.
    fn defer_removals(&mut self, differences: Vec<Difference>, unexplained: u64) -> Vec<Difference> {
        let is_removal = |found: &Difference| matches!(found.kind, Kind::Surplus | Kind::Unconfirmed);
        let (mut removals, others): (Vec<_>, Vec<_>) = differences.into_iter().partition(is_removal);
        self.has_held_removal = take(&mut self.change.is_recheck) && unexplained > 0;
        // A scan has counted what it has not queued.
        let is_counted = !self.change.latest.is_known() && !self.change.is_deleted;
        if is_counted {
            return others;
        }
        if self.lane == Lane::Changes {
            let rolled_back = others.iter().find(|found| found.kind == Kind::RolledBack);
            removals.extend(rolled_back.cloned());
        }
        // A key that keeps failing is not rechecked after each attempt.
        if self.lane == Lane::Changes || others.is_empty() {
            // With the id, the recheck reads the whole history.
            let recheck = |found: Difference| Change {
                key: found.key,
                changed: [found.id].into(),
                is_recheck: true,
                ..Change::default()
            };
            self.recheck = removals.pop().map(recheck);
        }
        others
    }
}

/// Gives the change its error, if any of these differences is a failure.
fn note_failure(change: &mut Change, mut differences: Vec<Difference>, now: WallTime) {
    // A gap is an old version that the target lacks although it has later ones.
    // The target may let old versions expire. One that it has refused, or that an undo has brought back, was to be copied, though.
    let is_owed = |id: &String| change.refused.contains_key(id) || (change.is_written && change.changed.contains(id));
    differences.retain(|found| found.kind != Kind::Gap || is_owed(&found.id));
    let Some(last) = differences.last() else { return };
    // After an error, the list may be incomplete.
    if !matches!(last.kind, Kind::Failed(_)) {
        change.refused.retain(|id, _| differences.iter().any(|found| found.id == *id));
    }
    for Difference { id, kind, .. } in &differences {
        if matches!(kind, Kind::Refused(_)) {
            change.refused.insert(id.clone(), kind.to_string());
        }
    }
    change.error = Some(match change.refused.get(&last.id) {
        Some(reason) if last.kind == Kind::Gap => {
            format!("version {} was skipped, and the target has later ones: {reason}", last.id)
        }
        Some(_) | None => last.kind.to_string(),
    });
    let is_permanent =
        |kind: &Kind| matches!(kind, Kind::Refused(_) | Kind::Gap | Kind::Unencrypted | Kind::Impossible(_));
    if differences.iter().all(|found| is_permanent(&found.kind)) {
        change.refusals += 1;
        change.refused_at = Some(now);
    } else if change.bytes >= LARGE_BYTES && matches!(&last.kind, Kind::Failed(error) if error.is_general()) {
        // Each attempt at a full target may send most of the object. The attempts never end, because room can appear at any time.
        change.refusals = (change.refusals + 1).min(HOURLY_REFUSALS);
        change.refused_at = Some(now);
    }
    // With this, the next attempt looks at the whole history.
    change.changed.insert(last.id.clone());
    change.refused = take(&mut change.refused).into_iter().take(MAX_REMEMBERED_REFUSALS).collect();
    if change.changed.len() + change.removed.len() > MAX_REMEMBERED_IDS {
        change.changed.clear();
        change.removed.clear();
        change.needs_scan = true;
    }
}
