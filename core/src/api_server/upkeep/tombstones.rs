//! Offers the tombstones that a count of all blobs meets to the catalog, which lets old ones expire.
//!
//! If that fails, the next count repeats it.

use alloc::vec::Vec;

use super::context::UpkeepContext;
use super::task::{CatalogOutcome, Task};
use super::throttle::least_period;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::catalog::interface::{GarbageRequest, Request};
use crate::object::ObjectPath;

#[derive(Debug, Clone, Default)]
pub(super) struct Tombstones {
    /// Those on the page that was counted last.
    pub(super) paths: Vec<ObjectPath>,
    /// How many blobs the store has.
    pub(super) blobs: u64,
}

impl Task for Tombstones {
    const ID: TaskId = TaskId("tombstones");

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if !self.paths.is_empty() {
            // The configured age allows for two sweeps. In a large store they are further apart.
            let (config, copies) = (&context.state.config, self.blobs.saturating_mul(context.most_holders() as u64));
            let delay = least_period(copies).saturating_sub(config.garbage_age).saturating_mul(2);
            let (paths, age) = (core::mem::take(&mut self.paths), config.tombstone_age().saturating_add(delay));
            context.write_for_check(Self::ID, Request::Garbage(GarbageRequest::ExpireTombstones { paths, age }));
        }
    }

    fn catalog_answered(&mut self, ask: OperationId, _: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        context.state.check_writes.remove(&ask);
    }
}
