//! The shape of a background task.
//!
//! A task knows no other. It shares the [`UpkeepState`] with them, and tells them [`News`](super::state::News). A new one needs a
//! file like `clearing.rs`, and a row in `tasks.rs`. If it removes anything, it needs `Full` trust there.

use alloc::string::String;

use super::context::UpkeepContext;
use super::state::UpkeepState;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::CatalogFailure;
use crate::catalog::interface::Answer;

pub(super) type CatalogOutcome = Result<Answer, CatalogFailure>;

/// A task leaves out what it does not need. Each call does a limited amount of work.
pub(super) trait Task {
    /// Its requests carry this name, so that the answers come back to it.
    const ID: TaskId;

    /// When it needs a [`wake`](Self::wake).
    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        None
    }

    /// Does the work that must be on time. It may be called earlier, and must leave no deadline in the past.
    fn wake(&mut self, _: &mut UpkeepContext<'_>) {}

    /// When it would like a [`step`](Self::step).
    fn next_step(&self, _: &UpkeepState) -> Option<Instant> {
        None
    }

    /// Like [`wake`](Self::wake), for a page or a batch. Such work yields to clients: the `throttle` delays it.
    fn step(&mut self, _: &mut UpkeepContext<'_>) {}

    fn catalog_answered(&mut self, _: OperationId, _: CatalogOutcome, _: &mut UpkeepContext<'_>) {
        unreachable!("{:?} asks no such question", Self::ID)
    }

    fn server_answered(&mut self, _: UpkeepInput, _: &mut UpkeepContext<'_>) {
        unreachable!("{:?} asks no such question", Self::ID)
    }

    /// Whether it counts as running even while it waits for no answer.
    fn is_in_pass(&self) -> bool {
        false
    }

    /// How far it has come, for `lode status --tasks`.
    fn progress(&self, _: &UpkeepState) -> Option<String> {
        None
    }
}
