//! Removes the copies of versions that clients have just replaced or removed, once the catalog is compared with the latest
//! commits. One that was set back may have forgotten that a blob was [shared](crate::catalog::share), and that copies need it.
//!
//! | state      | event                           | next                                                    |
//! |------------|---------------------------------|---------------------------------------------------------|
//! | resting    | garbage waits, and it is time   | confirming                                              |
//! | confirming | the catalog is current          | the copies are removed; resting                         |
//! | confirming | the catalog is stale, or fails  | the copies are left to the garbage collection; resting  |

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::context::UpkeepContext;
use super::state::UpkeepState;
use super::task::{CatalogOutcome, Task};
use crate::api_server::messages::ApiEffect;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::{CatalogAnswer, Garbage};
use crate::redundancy::erasure::Holder;

/// The least time between two comparisons, so that a busy server makes one for many writes.
const PAUSE: Duration = Duration::from_millis(20);

/// Garbage whose copies are not removed yet.
#[derive(Debug, Clone, Default)]
pub(super) struct Displaced {
    waiting: Vec<Garbage>,
    /// What the running comparison is for. Empty while resting.
    confirming: Vec<Garbage>,
    rests_until: Instant,
}

impl Task for Displaced {
    const ID: TaskId = TaskId("replaced versions");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        (self.confirming.is_empty() && !self.waiting.is_empty()).then_some(self.rests_until)
    }

    /// Begins a comparison if that is due.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.next_deadline(context.state).is_some_and(|at| at <= context.now) {
            (self.confirming, self.rests_until) = (core::mem::take(&mut self.waiting), context.now + PAUSE);
            context.ask_catalog(Self::ID, context.state.last_commits.to_compare());
        }
    }

    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let garbage = core::mem::take(&mut self.confirming);
        if !matches!(outcome, Ok(CatalogAnswer::Compared(status)) if !status.is_stale) {
            return;
        }
        for Garbage { blob, holders } in garbage {
            for holder in holders.iter().map(Holder::of) {
                let (removal, name, patience) =
                    (context.ids.fresh(), holder.stored_id(blob).name(), context.config.short_patience);
                context.effects.push(ApiEffect::Remove { removal, server: holder.server, name, patience });
            }
        }
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        Some(format!("blobs queued: {}", self.len()))
    }
}

impl Displaced {
    pub(super) fn add(&mut self, garbage: Garbage) {
        self.waiting.push(garbage);
    }

    pub(super) const fn len(&self) -> usize {
        self.waiting.len() + self.confirming.len()
    }
}
