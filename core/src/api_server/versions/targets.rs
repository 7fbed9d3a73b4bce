//! Chooses the data servers that are to store a new version.

use alloc::vec::Vec;

use super::super::context::Context;
use crate::base::address::ServerAddress;
use crate::cluster::membership::{Member, Trust};
use crate::object::{BlobId, Description};
use crate::redundancy::copies::QuorumWrite;
use crate::redundancy::erasure::Layout;
use crate::redundancy::placement::position::Position;
use crate::redundancy::placement::{Candidate, Weight, position, rank};

/// What the choice depends on, besides the members.
pub(super) struct Targets<'a> {
    pub(super) blob: BlobId,
    pub(super) description: &'a Description,
    pub(super) declared_bytes: Option<u64>,
    /// The copies so far.
    pub(super) write: &'a QuorumWrite,
    /// These count as sick.
    pub(super) avoided: &'a [ServerAddress],
}

impl Targets<'_> {
    /// Chooses the servers for the next copies: as many as wanted, or as there are untried servers. A sick server is
    /// chosen only if there would be no quorum without it, and never for a shard.
    pub(super) fn next(&self, wanted: usize, context: &Context<'_>) -> Vec<ServerAddress> {
        let (membership, name) = (&*context.membership, self.blob.name());
        let is_fine = |address: &ServerAddress| {
            let fits = |member: &Member| self.trust(address, member, context) == Trust::Healthy && self.fits(member);
            membership.member(address).is_some_and(fits) && !self.write.was_tried(address)
        };
        let mut taken: Vec<_> = self.write.taken().map(|address| membership.position(address)).collect();
        let before = taken.len();
        while taken.len() - before < wanted {
            let drawn = membership.sampler().draw_position(name.as_bytes(), &taken, is_fine);
            let is_needed = self.write.code().is_none() && taken.len() < self.write.quorum();
            let Some(next) = drawn.or_else(|| self.next_of_all(&taken, is_needed, context)) else { break };
            taken.push(next);
        }
        taken.into_iter().skip(before).map(|position| position.address().clone()).collect()
    }

    /// Chooses the most trusted server if no lot fell on a suitable one. Servers that accept no objects come last; they
    /// are candidates only for tombstones. A sick server is chosen only if there is no other and the copy is needed.
    fn next_of_all<'a>(
        &self,
        taken: &[Position<'_>],
        is_needed: bool,
        context: &'a Context<'_>,
    ) -> Option<Position<'a>> {
        let membership = &*context.membership;
        let trusts = [Trust::Healthy, Trust::Doubted, Trust::Sick];
        let classes = [true, false].into_iter().flat_map(|accepting| trusts.map(|trust| (accepting, trust)));
        classes.filter(|(_, trust)| is_needed || *trust != Trust::Sick).find_map(|(accepting, trust)| {
            let candidates = membership.members().filter(|(address, member)| {
                self.fits(member)
                    && self.trust(address, member, context) == trust
                    && member.accepts_writes() == accepting
                    && !self.write.was_tried(address)
            });
            let candidates = candidates.map(|(address, member)| {
                let free_bytes = member.details().map_or(0, |details| details.space.free_bytes);
                Candidate { address, weight: Weight::of_free(free_bytes) }
            });
            let ranked = rank(self.blob.name().as_bytes(), candidates);
            position::next(ranked.into_iter().map(|address| membership.position(address)), taken)
        })
    }

    /// Whether a server that was passed over is a better place for one of the copies.
    pub(super) fn are_too_close(&self, context: &Context<'_>) -> bool {
        let membership = &*context.membership;
        let taken: Vec<_> = self.write.taken().map(|address| membership.position(address)).collect();
        membership.sampler().has_better_place(&taken, |server| context.trust(server) != Trust::Sick)
    }

    fn trust(&self, address: &ServerAddress, member: &Member, context: &Context<'_>) -> Trust {
        if self.avoided.contains(address) { Trust::Sick } else { context.trust_in(member) }
    }

    fn fits(&self, member: &Member) -> bool {
        let on_each = |bytes| self.write.code().map_or(bytes, |code| Layout::new(code, bytes).shard_bytes());
        has_room(member, self.description, self.declared_bytes.map(on_each))
    }
}

/// Whether the server accepts objects and has room for this one, as far as both sizes are known. Seed nodes store
/// neither the description of a blob nor its checksum, so they are not used. Some blobs may also go to a full disk,
/// but none to one that has failed or hangs.
pub(super) fn has_room(member: &Member, description: &Description, declared_bytes: Option<u64>) -> bool {
    match member.details() {
        Some(_) if description.may_use_reserve() => member.accepts_writes() || member.is_full(),
        Some(details) => details.accepts_writes && declared_bytes.unwrap_or(0) <= member.room_bytes(),
        None => false,
    }
}
