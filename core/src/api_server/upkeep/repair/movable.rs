//! Tells rebalancing which moves a repair would carry out.

use alloc::vec::Vec;

use super::judge::{is_planned, wanted_for};
use super::places::is_spare;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::job::{RepairJob, size_of};
use crate::api_server::upkeep::plan::{Form, compare_move};
use crate::base::address::ServerAddress;
use crate::catalog::HeldBlob;
use crate::redundancy::erasure::Holder;
use crate::redundancy::placement::balance::Move;

/// A blob that is complete in one form.
#[derive(Debug, Clone)]
pub(in crate::api_server::upkeep) struct Movable {
    pub(in crate::api_server::upkeep) servers: Vec<ServerAddress>,
    /// The length of the copy or the shard on each.
    pub(in crate::api_server::upkeep) bytes: u64,
    form: Form,
    is_planned: bool,
}

/// `None` for a blob with too few or too many fragments. That is left to the copy check.
pub(in crate::api_server::upkeep) fn movable(held: &HeldBlob, context: &UpkeepContext<'_>) -> Option<Movable> {
    let is_live = |holder: &Holder| context.live(&holder.server).is_some();
    let holders: Vec<_> = held.holders.iter().map(Holder::from_entry).filter(is_live).collect();
    let (form, wanted) = (Form::from_holder(holders.first()?), wanted_for(held, context));
    form.is_exactly(&holders, wanted.copies).then(|| Movable {
        servers: holders.into_iter().map(|holder| holder.server).collect(),
        bytes: form.fragment_bytes(size_of(held)),
        form,
        is_planned: is_planned(held, &wanted),
    })
}

impl Movable {
    /// Whether `to` takes the fragment of `from`, and the fragments are no closer together then.
    pub(in crate::api_server::upkeep) fn allows(
        &self,
        from: &ServerAddress,
        to: &ServerAddress,
        context: &UpkeepContext<'_>,
    ) -> bool {
        if !context.takes(to, self.bytes) || context.state.backoff.avoids(context.now, to) {
            return false;
        }
        if !self.is_planned {
            return is_spare(from, self.servers.iter().chain([to]), self.servers.len(), context);
        }
        let all: Vec<_> = self.servers.iter().map(|server| context.membership.position(server)).collect();
        let at = self.servers.iter().position(|server| server == from);
        at.is_some_and(|at| compare_move(self.form, &all, at, context.membership.position(to)).is_ge())
    }

    pub(in crate::api_server::upkeep) fn job(&self, held: &HeldBlob, wanted: Move) -> RepairJob {
        let job = RepairJob::for_blob(held, self.servers.len() + 1 - self.form.needed()).with_move(wanted);
        if self.is_planned { job.planned(self.bytes) } else { job }
    }
}
