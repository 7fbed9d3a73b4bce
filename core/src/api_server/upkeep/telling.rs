//! Tells data servers about the latest commits of this API server. See [`crate::catalog::stale`].
//!
//! One second after a commit, these data servers are told:
//!
//! - The holders of the latest commit. Each of them can prove that a catalog without this commit is stale.
//! - The holders of any commit that have not heard of this API server yet. A backup may not know this uploader.
//!   `lode catalog reconcile` then learns of it only from the data servers that it reads, perhaps a single one.
//!
//! The other holders are not told, because each message costs a sync. A holder that is down or does not answer is
//! told after a later commit.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use super::context::UpkeepContext;
use super::last_commits::LastCommits;
use super::state::UpkeepState;
use super::task::Task;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::stale::CatalogId;
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

/// The delay before data servers are told about a commit. All commits made until then are sent together.
const DELAY: Duration = Duration::from_secs(1);

/// The data servers to tell, and when.
#[derive(Debug, Clone, Default)]
pub(super) struct Telling {
    at: Option<Instant>,
    /// Holders of the latest commit that are still to be told.
    latest: Vec<ServerAddress>,
    /// Holders of any commit that are still to be told, because they are not `informed`.
    uninformed: BTreeSet<ServerAddress>,
    /// The servers that have confirmed that they remember a commit of this API server to `catalog`.
    informed: BTreeSet<ServerAddress>,
    catalog: Option<CatalogId>,
    on_their_way: BTreeMap<OperationId, ServerAddress>,
    /// Whether the API server is about to stop, so that nothing may wait.
    is_ending: bool,
}

impl Task for Telling {
    const ID: TaskId = TaskId("latest commits");

    /// Nothing can be sent before the id of the catalog is known.
    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        state.last_commits.catalog().and(self.at)
    }

    /// Sends the latest commits if that is due.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        let Some(catalog) = context.state.last_commits.catalog() else { return };
        if self.at.take_if(|at| *at <= context.now).is_none() {
            return;
        }
        let mut holders = core::mem::take(&mut self.uninformed);
        holders.extend(self.latest.drain(..));
        let own: Vec<BlobId> = context.state.last_commits.own().collect();
        for holder in holders {
            if own.is_empty() || !context.is_asked(&holder) {
                self.tell_later(holder);
            } else {
                let exchange = context.exchange_commits(Self::ID, holder.clone(), catalog, own.clone(), Vec::new());
                self.on_their_way.insert(exchange, holder);
            }
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, _: &mut UpkeepContext<'_>) {
        if let UpkeepInput::Commits { exchange, outcome } = input {
            self.answered(exchange, outcome.is_ok());
        }
    }
}

impl Telling {
    /// This API server has committed a blob with these entries as its holders.
    pub(super) fn committed(
        &mut self,
        now: Instant,
        blob: BlobId,
        holders: &[ServerAddress],
        commits: &mut LastCommits,
    ) {
        commits.add_own(blob);
        self.latest.clear();
        holders.iter().for_each(|holder| self.holds(now, blob, holder, commits));
    }

    /// A data server holds a copy or shard of a committed blob. It may have been completed long after the commit.
    pub(super) fn holds(&mut self, now: Instant, blob: BlobId, entry: &ServerAddress, commits: &LastCommits) {
        let holder = Holder::from_entry(entry).server;
        // Data servers remember commits under the id of the catalog, and a reconciled catalog has a new one.
        if self.catalog != commits.catalog() {
            self.catalog = commits.catalog();
            self.informed.clear();
            self.on_their_way.clear();
        }
        let (is_latest, is_informed) = (commits.own().next() == Some(blob), self.informed.contains(&holder));
        if is_latest {
            self.latest.push(holder.clone());
        }
        if !is_informed {
            self.uninformed.insert(holder);
        }
        if is_latest || !is_informed {
            self.at.get_or_insert(if self.is_ending { now } else { now + DELAY });
        }
    }

    /// This data server has left or restarted. It may have a new disk when it gets its next copy.
    pub(super) fn forget(&mut self, server: &ServerAddress) {
        self.informed.remove(server);
    }

    /// The API server is about to stop: from now on data servers are told at once.
    pub(super) fn end(&mut self, now: Instant) {
        self.is_ending = true;
        self.at = self.at.and(Some(now));
    }

    /// A data server has confirmed a message, or the message has failed.
    fn answered(&mut self, exchange: OperationId, is_confirmed: bool) {
        match self.on_their_way.remove(&exchange) {
            Some(holder) if is_confirmed => _ = self.informed.insert(holder),
            Some(holder) => self.tell_later(holder),
            None => {}
        }
    }

    fn tell_later(&mut self, holder: ServerAddress) {
        if !self.informed.contains(&holder) {
            self.uninformed.insert(holder);
        }
    }
}
