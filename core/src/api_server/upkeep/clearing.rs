//! Lets the catalog remove what it removes later: the parts of dead uploads, and old versions that a bucket no longer
//! keeps. Each request removes a limited number of versions. The `collection` then removes their blobs.
//!
//! | state   | event                       | next                                 |
//! |---------|-----------------------------|--------------------------------------|
//! | resting | the deadline has passed     | asking                               |
//! | asking  | there may be more to remove | resting for a moment                 |
//! | asking  | that was all, or it failed  | resting until the next collection    |
//!
//! The parts of a dead upload stay for [`garbage_age`](crate::cluster::config::UpkeepConfig::garbage_age), because somebody may
//! be reading an object that was deleted. If the disk of any data server is nearly full, they go as soon as a
//! collection has found the deletion labelled. Until then, a recovery would bring the object back.
//!
//! Like the collection, this stops while the catalog is stale.

use super::context::UpkeepContext;
use super::state::UpkeepState;
use super::task::{CatalogOutcome, Task};
use super::unlogged::may_lack_space;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, GarbageAnswer, GarbageRequest, Request};

/// How many versions one request removes. Other writers may have to wait for it.
const CLEARED_AT_A_TIME: usize = 500;

#[derive(Debug, Clone)]
pub(super) struct Clearing {
    /// When to ask the catalog next; `None` while it is being asked.
    at: Option<Instant>,
    /// No recovery brings back an object that was replaced before this time.
    labelled_until: Option<Instant>,
}

impl Task for Clearing {
    const ID: TaskId = TaskId("old versions and parts");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        self.at
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.at.take_if(|at| *at <= context.now).is_some() {
            let mut parts_after = context.state.config.garbage_age;
            if let Some(time) = self.labelled_until.filter(|_| may_lack_space(context)) {
                parts_after = parts_after.min(context.now - time);
            }
            let clear = Request::Garbage(GarbageRequest::ClearLater { limit: CLEARED_AT_A_TIME, parts_after });
            context.ask_catalog(Self::ID, clear);
        }
    }

    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let config = &context.state.config;
        let has_more = matches!(outcome, Ok(Answer::Garbage(GarbageAnswer::Cleared(true))));
        self.at = Some(context.now + if has_more { config.page_pause } else { config.garbage_every });
    }
}

impl Clearing {
    /// Creates the task. The catalog is asked at this time first.
    pub(super) const fn new(first_at: Instant) -> Self {
        Self { at: Some(first_at), labelled_until: None }
    }

    pub(super) fn labelled_until(&mut self, time: Instant, context: &UpkeepContext<'_>) {
        self.labelled_until = Some(time);
        if may_lack_space(context) {
            self.at = self.at.map(|at| at.min(context.now));
        }
    }
}
