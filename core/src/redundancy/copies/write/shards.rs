//! Decides when a coded upload succeeds. Each server gets one shard, and a shard that several servers have counts once.
//!
//! `k + 1` shards are a quorum. They survive one more disk, but not a machine with two of them. So all shards
//! are waited for until they fail or stall.
//!
//! | stored or sending | a substitute is possible | a shard that is not stored is being sent | then    |
//! |-------------------|--------------------------|------------------------------------------|---------|
//! | fewer than all    | yes                      | any                                      | send    |
//! | below the quorum  | no                       | any                                      | give up |
//! | otherwise         |                          | yes                                      | wait    |
//! | otherwise         |                          | no                                       | commit  |

use alloc::collections::BTreeSet;

use super::{Durable, NextWrite, QuorumWrite, Sum, Target};
use crate::base::address::ServerAddress;
use crate::http::transfer::TransferFailure;
use crate::redundancy::erasure::{Code, Holder, Shard};

impl QuorumWrite {
    /// Begins an upload of the shards of this code. [`send`](Self::send) gives each server the first one that is missing.
    pub(crate) fn of_shards(code: Code) -> Self {
        Self { code: Some(code), ..Self::new(code.total()) }
    }

    /// `None` for copies.
    pub(crate) const fn code(&self) -> Option<Code> {
        self.code
    }

    /// The shard that this server was sent; `None` for a copy.
    pub(crate) fn shard(&self, server: &ServerAddress) -> Option<Shard> {
        self.shards.get(server).copied()
    }

    /// How the catalog lists this server with what it was sent.
    pub(crate) fn entry(&self, server: &ServerAddress) -> ServerAddress {
        Holder { server: server.clone(), shard: self.shard(server) }.entry()
    }

    /// How many copies, or different shards, are stored alike.
    pub(crate) fn stored_alike(&self) -> usize {
        self.alike().map_or(0, |(stored, _)| stored)
    }

    /// Whether all copies or shards are stored alike.
    pub(crate) fn is_complete(&self) -> bool {
        self.stored_alike() >= self.copies
    }

    /// The servers that have stalled, or failed by their own fault.
    pub(crate) fn unreliable(&self) -> impl Iterator<Item = &ServerAddress> {
        let is_unreliable = |target: &Target| match target {
            Target::Sending | Target::Stored(_) | Target::Failed(TransferFailure::GivenUp) => false,
            Target::Stalled | Target::Failed(_) => true,
        };
        self.targets.iter().filter(move |(_, target)| is_unreliable(target)).map(|(server, _)| server)
    }

    /// The shards that are stored alike or being sent.
    pub(super) fn shards_hoped_for(&self) -> BTreeSet<Shard> {
        let stored = self.alike().map(|(_, sum)| Target::Stored(sum));
        self.shards_that(|target| *target == Target::Sending || Some(target) == stored.as_ref())
    }

    pub(super) fn shards_alike(&self) -> Option<(usize, Sum)> {
        let sums: BTreeSet<_> = self.targets.values().filter_map(Target::sum).collect();
        sums.into_iter().map(|sum| (self.shards_that(|target| target.sum() == Some(sum)).len(), sum)).max()
    }

    pub(super) fn next_step_of_shards(&self, may_send: bool) -> NextWrite {
        let hoped_for = self.hoped_for();
        match self.alike() {
            _ if may_send && hoped_for < self.copies => NextWrite::Send,
            _ if hoped_for < self.quorum() => NextWrite::GiveUp,
            Some((stored, sum @ Sum { size_bytes, checksum })) if stored == hoped_for => {
                NextWrite::Commit(Durable { size_bytes, checksum, holders: self.holders_of(sum) })
            }
            Some(_) | None => NextWrite::Wait,
        }
    }

    fn shards_that(&self, counts: impl Fn(&Target) -> bool) -> BTreeSet<Shard> {
        self.targets.iter().filter(|(_, target)| counts(target)).filter_map(|(server, _)| self.shard(server)).collect()
    }
}
