//! Remembers the deadline of the upkeep until the upkeep changes.
//!
//! Each step of the API server needs that deadline, and asking all tasks for it would be half of the work for a GET.

use alloc::boxed::Box;
use core::ops::{Deref, DerefMut};

use super::Upkeep;
use crate::base::id::RequestId;
use crate::base::time::Instant;

/// An [`Upkeep`]. Any mutable access counts as a change.
#[derive(Debug, Clone)]
pub(in crate::api_server) struct Watched {
    upkeep: Box<Upkeep>,
    deadline: Option<Instant>,
    has_changed: bool,
}

impl Watched {
    pub(in crate::api_server) fn new(upkeep: Upkeep) -> Self {
        Self { upkeep: Box::new(upkeep), deadline: None, has_changed: true }
    }

    /// The same as [`Upkeep::next_deadline`].
    pub(in crate::api_server) fn deadline(&mut self) -> Option<Instant> {
        if core::mem::take(&mut self.has_changed) {
            self.deadline = self.upkeep.next_deadline();
        }
        #[cfg(test)]
        assert_eq!(self.deadline, self.upkeep.next_deadline(), "only a change moves the deadline");
        self.deadline
    }

    pub(in crate::api_server) fn request_begins(&mut self, now: Instant, request: RequestId) {
        self.for_timing().request_begins(now, request);
    }

    pub(in crate::api_server) fn request_ends(&mut self, now: Instant, request: RequestId) {
        self.for_timing().request_ends(now, request);
    }

    /// The timing of requests moves only the deadline of repairs that wait.
    fn for_timing(&mut self) -> &mut Upkeep {
        self.has_changed |= self.upkeep.state.queue.waiting_repairs() > 0;
        &mut self.upkeep
    }
}

impl Deref for Watched {
    type Target = Upkeep;

    fn deref(&self) -> &Upkeep {
        &self.upkeep
    }
}

impl DerefMut for Watched {
    fn deref_mut(&mut self) -> &mut Upkeep {
        self.has_changed = true;
        &mut self.upkeep
    }
}
