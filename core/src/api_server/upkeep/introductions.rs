//! Tells all data servers when a new one has joined.
//!
//! A recovery reads the data servers that the operator names, and those that these know of. So the older ones must hear of a new
//! one soon. If a message fails, [`staleness`](super::staleness) repeats it when it is that server's turn.

use alloc::collections::BTreeSet;
use core::time::Duration;

use super::context::UpkeepContext;
use super::state::UpkeepState;
use super::task::Task;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::time::Instant;

/// Servers that join within this time are introduced together.
const DELAY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub(super) struct Introductions {
    due: Option<Instant>,
    /// The servers that were told of each other last time.
    introduced: BTreeSet<ServerAddress>,
}

impl Task for Introductions {
    const ID: TaskId = TaskId("introductions");

    /// Nothing can be sent before the id of the catalog is known.
    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        state.last_commits.catalog().and(self.due)
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        let Some(catalog) = context.state.last_commits.catalog() else { return };
        if self.due.take_if(|due| *due <= context.now).is_none() {
            return;
        }
        self.introduced = context.servers().map(|(server, _)| server.clone()).collect();
        for server in &self.introduced {
            if self.introduced.len() > 1 && context.is_asked(server) {
                context.tell_of_servers(Self::ID, server.clone(), catalog);
            }
        }
    }

    fn server_answered(&mut self, _: UpkeepInput, _: &mut UpkeepContext<'_>) {}
}

impl Introductions {
    pub(super) fn joined(&mut self, server: &ServerAddress, context: &UpkeepContext<'_>) {
        // Until the catalog has answered, nobody is told anything. Each server then hears of all that are there.
        if context.state.last_commits.catalog().is_some() && !self.introduced.contains(server) {
            self.due.get_or_insert(context.now + DELAY);
        }
    }

    /// The API server is about to stop, so nothing may wait.
    pub(super) fn end(&mut self, now: Instant) {
        self.due = self.due.and(Some(now));
    }
}
