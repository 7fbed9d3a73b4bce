//! The disks and copies that were lost since a count began.
//!
//! A count does not record which disk holds which blob, and the next count of a large store takes hours. Until it ends, the
//! figures assume the worst: that all losses have hit the same blobs.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::census::Census;
use crate::api_server::upkeep::state::UpkeepState;
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::cluster::config::Timing;
use crate::cluster::membership::Membership;

/// What a count does not include yet.
#[derive(Debug, Clone, Default)]
pub(in crate::api_server) struct Losses {
    /// How many disks have failed or gone that may hold blobs.
    pub(in crate::api_server) disks: usize,
    /// The number of damaged copies and shards on each working disk that has found new damage.
    pub(in crate::api_server) damaged: Vec<u64>,
}

impl Losses {
    /// The losses since the count with this census began.
    pub(super) fn since(
        began: Instant,
        census: &Census,
        now: Instant,
        membership: &Membership,
        timing: &Timing,
        state: &UpkeepState,
    ) -> Self {
        // A disk that has confirmed no copy may still hold blobs that were written since the count began.
        let mut failed: BTreeSet<&ServerAddress> = census.failed_holders(now, membership).collect();
        // A server can die up to one period after its last heartbeat.
        let may_have_died_since = |last_heard: Instant| last_heard + timing.heartbeat_period() >= began;
        let ours: BTreeSet<_> = membership.missed_of_ours().collect();
        for (server, last_heard) in membership.missed() {
            if ours.contains(server) && may_have_died_since(last_heard) {
                failed.insert(server);
            }
        }
        let mut damaged = Vec::new();
        for (server, member) in membership.members().filter(|(_, member)| !member.is_of_the_seed()) {
            let sick_since = member.health().sick_by_own_word().or(member.health().sick_by_deed());
            let has_died = membership.is_silent(now, server) && may_have_died_since(member.last_heard());
            if has_died || sick_since.is_some_and(|since| since >= began) {
                failed.insert(server);
            }
            let has_new_damage = state.damaged.get(server).is_some_and(|(since, _)| *since >= began);
            if has_new_damage && !failed.contains(server) {
                damaged.push(member.damaged_blobs());
            }
        }
        Self { disks: failed.len(), damaged }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.disks == 0 && self.damaged.is_empty()
    }

    /// For each loss, from how many blobs at most it has taken a copy or a shard.
    pub(super) fn affected_blobs(&self) -> impl Iterator<Item = u64> {
        core::iter::repeat_n(u64::MAX, self.disks).chain(self.damaged.iter().copied())
    }
}
