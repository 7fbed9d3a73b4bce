//! Rule `disks_are_even`: in the end, no copy or shard lies on a disk that would still be more than five points fuller than another one
//! if it moved there. This holds for disks that are equally good places, unless rebalancing is paused.

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::redundancy::erasure::{Redundancy, Shard};

use super::upkeep::Complaint;
use crate::base::node::Node;
use crate::plan::Action;
use crate::world::World;

/// The time for a few rounds of rebalancing. Each waits more than a minute for the space that it has freed.
pub(super) const LONGEST_REBALANCING: Duration = Duration::from_secs(900);

/// Rebalancing assumes that a copy takes less than this beside its content. On simulated disks it takes nothing.
const OVERHEAD_BYTES: u64 = 512;

impl World<'_> {
    pub(super) fn complaint_of_balance(&mut self) -> Option<Complaint> {
        let mut actions = self.plan.operations.iter().map(|operation| operation.action);
        let last = actions.rfind(|action| matches!(action, Action::PauseRebalancing | Action::ResumeRebalancing));
        if last == Some(Action::PauseRebalancing) || !self.history.outside.is_empty() {
            return None;
        }
        let servers = self.core_with_copies().into_iter().filter(|server| server.takes_objects);
        let spaces: BTreeMap<Node, _> =
            servers.filter_map(|server| Some((server.node, self.data(server.node)?.disk.space()))).collect();
        let per_mille = |node: &Node, more_bytes: i64| {
            let space = spaces[node];
            (space.total_bytes - space.free_bytes).saturating_add_signed(more_bytes) * 1000 / space.total_bytes.max(1)
        };
        if spaces.keys().all(|node| per_mille(node, 0) <= 50) {
            return None;
        }
        self.kept_blobs().into_iter().find_map(|held| {
            let name = self.blob_id(held.record.blob);
            let (holders, names): (Vec<Node>, Vec<_>) = self.sound_places(name).into_iter().unzip();
            let name = *names.first()?;
            let present = name
                .shard()
                .map_or(Redundancy::Copies(self.api_config.copies.most()), |shard| Redundancy::Code(shard.code()));
            let form = self.wanted_form(&held).unwrap_or(present);
            let has_form = holders.len() == form.servers()
                && names.iter().all(|name| name.shard().map(Shard::code) == form.code());
            if !has_form || !holders.iter().all(|node| spaces.contains_key(node)) {
                return None;
            }
            let bytes =
                (self.data(*holders.first()?)?.disk.blobs.get(&name)?.file.size_bytes + OVERHEAD_BYTES).cast_signed();
            let machine = |node: &Node| self.hardware_of(*node).map(|hardware| hardware.machine);
            let (from, to) =
                holders.iter().flat_map(|from| spaces.keys().map(move |to| (from, to))).find(|(from, to)| {
                    !holders.contains(to)
                        && per_mille(from, -bytes) > per_mille(to, bytes) + 50
                        && machine(from) == machine(to)
                })?;
            let (blob, fuller, emptier) = (held.record.blob, per_mille(from, 0) / 10, per_mille(to, 0) / 10);
            Some((
                "disks_are_even",
                *from,
                format!("it is {fuller} % full, and {blob} could move to {to} with {emptier} %"),
            ))
        })
    }
}
