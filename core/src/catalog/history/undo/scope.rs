//! Finds out from a key's events how far an undo takes that key back.
//!
//! An undo of everybody's changes goes back to the requested time. One that names a user or an access key, the *actor*, goes back
//! only over the actor's latest changes, and stops at a change that somebody else has made.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::base::time::WallTime;
use crate::catalog::history::request::Undo;
use crate::catalog::history::rows::{EventQuery, Keys};
use crate::catalog::history::tables::Tables;
use crate::object::event::{Event, EventKind, Source};
use crate::object::{Key, Version};

const EVENTS_PER_READ: usize = 64;

/// What an undo covers of one key.
#[derive(Default)]
pub(super) struct Scope {
    /// The time whose state the key gets. `None` if none of its latest changes is undone.
    pub(super) to: Option<WallTime>,
    /// Whether the current object must stay, because of a change that is not undone.
    pub(super) is_overtaken: bool,
    /// What the actor has removed before somebody else's change.
    pub(super) earlier_removals: Vec<Removal>,
    /// The old versions that others have removed since. They do not return.
    pub(super) removed_by_others: BTreeSet<Version>,
    /// The time of a change whose author was lost in a recovery.
    pub(super) anonymous_change: Option<WallTime>,
}

pub(super) struct Removal {
    pub(super) version: Version,
    pub(super) time: WallTime,
}

impl Scope {
    /// Reads the events of a key, from the latest backwards.
    pub(super) async fn read<T: Tables>(tables: &mut T, undo: &Undo, key: &Key) -> Result<Self, T::Error> {
        let mut scope = Self::default();
        if undo.by.is_none() {
            scope.to = Some(undo.to);
        }
        // When a plan is applied, events with a higher sequence number have happened since the operator saw that plan.
        let last_planned_sequence = undo.apply.as_ref().map_or(u64::MAX, |(_, sequence)| *sequence);
        let mut highest_removed_by_other_client = None;
        let mut has_passed_other_change = false;
        let mut query =
            EventQuery { keys: Keys::One(key.clone()), after: undo.to, before: None, limit: EVENTS_PER_READ };
        // The events do not matter for merely planning to undo everybody's changes.
        let mut has_more = undo.by.is_some() || undo.apply.is_some();
        while has_more {
            let events = tables.events(&undo.id, &query).await?;
            has_more = events.len() == EVENTS_PER_READ;
            query.before = events.last().map(|last| (last.time, last.sequence));
            for Event { cause, sequence, time, kind, version, .. } in events {
                let is_by_actor = undo.by.as_ref().is_some_and(|actor| cause.is_by(actor));
                let is_after_plan = sequence > last_planned_sequence;
                // The events of undos are skipped, so that an interrupted undo can be repeated. Those of the actor count,
                // because an attacker can undo, too.
                if cause.source == Source::Undo && !is_by_actor {
                    continue;
                }
                if undo.by.is_none() {
                    return Ok(Self { is_overtaken: is_after_plan, ..scope });
                }
                if cause.source == Source::Recovery {
                    return Ok(Self { anonymous_change: Some(time), ..scope });
                }
                if is_after_plan && cause.source != Source::Undo {
                    // The operator has not seen this change in the plan, so it stays, whoever has made it.
                    has_passed_other_change = true;
                } else if !is_by_actor && kind == EventKind::Removed {
                    scope.removed_by_others.insert(version);
                    if cause.source != Source::Lifecycle {
                        highest_removed_by_other_client = highest_removed_by_other_client.max(Some(version));
                    }
                } else if !is_by_actor {
                    has_passed_other_change = true;
                } else if has_passed_other_change || highest_removed_by_other_client >= Some(version) {
                    // Somebody else has acted on the key after this change of the actor, so the key does not go back before it.
                    has_passed_other_change = true;
                    scope.is_overtaken |= scope.to.is_none();
                    if kind == EventKind::Removed {
                        scope.earlier_removals.push(Removal { version, time });
                    }
                } else {
                    // The key goes back to just before this change. No other transaction on the key has the same time.
                    scope.to = Some(WallTime::from_millis(time.as_millis() - 1));
                }
            }
        }
        Ok(scope)
    }
}
