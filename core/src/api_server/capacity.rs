//! How many bytes of objects fit into the cluster.

use super::ApiServer;
use super::context::Context;
use super::readiness::Sharing;
use crate::base::time::Instant;
use crate::cluster::membership::{Member, Membership, Trust};
use crate::redundancy::erasure::{Code, Layout, Redundancy};
use crate::redundancy::space::{Capacity, Space};

impl ApiServer {
    /// What fits on the data servers that are there now. Those that are sick or draining do not count, nor do those of the
    /// seed, which do not tell their space.
    #[must_use]
    pub fn capacity(&self, now: Instant) -> Capacity {
        let counts = |member: &Member| {
            let has_failed = member.health().sick_by_own_word().is_some();
            !member.is_draining() && !has_failed && self.membership.trust_in(now, member) != Trust::Sick
        };
        let folders = self.membership.members().filter(|(_, member)| counts(member)).filter_map(|(address, member)| {
            let space = member.details()?.space;
            let free_bytes = if member.accepts_writes() { member.room_bytes() } else { 0 };
            Some((Sharing::for_member(address, member), Space { free_bytes, ..space }))
        });
        // Without a catalog there is no upkeep, and each object has one copy.
        Capacity::with(
            folders,
            if self.upkeep.is_some() { self.usually_wanted().form() } else { Redundancy::Copies(1) },
        )
    }
}

impl Context<'_> {
    /// See [`is_too_full_for`].
    pub(super) fn is_too_full_for(&self, code: Code, blob_bytes: Option<u64>) -> bool {
        is_too_full_for(code, blob_bytes.unwrap_or(0), self.now, self.membership)
    }
}

/// Whether full disks leave a shard of a new blob without a place, while all its copies would fit. It then gets copies: a full
/// disk may stay so for years, and the blob would survive less than its setting says.
pub(super) fn is_too_full_for(code: Code, blob_bytes: u64, now: Instant, membership: &Membership) -> bool {
    let works = |member: &&Member| {
        !member.is_of_the_seed() && !member.is_draining() && membership.trust_in(now, member) != Trust::Sick
    };
    let working = || membership.members().map(|(_, member)| member).filter(works);
    let [for_shard, for_copy] = [Layout::new(code, blob_bytes).shard_bytes(), blob_bytes]
        .map(|bytes| working().filter(|member| member.has_room_for(bytes)).count());
    for_shard < code.total().min(working().count()) && for_copy > code.parity()
}
