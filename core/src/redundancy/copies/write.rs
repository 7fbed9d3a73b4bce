//! Decides when an upload succeeds: when a quorum of data servers has made the same bytes durable.
//!
//! | a copy is | stored                      | failed   | stalls    |
//! |-----------|-----------------------------|----------|-----------|
//! | sending   | → stored, with its checksum | → failed | → stalled |
//! | stalled   | → stored, with its checksum | → failed | stalled   |
//!
//! A stalled copy is not relied on: another one is sent in its place. If it is stored after all, it counts.
//!
//! The next step follows from all copies together ([`QuorumWrite::next_step`]). Another copy is possible if the body
//! can be sent again and there is a server that was not tried:
//!
//! | stored alike | stored alike or sending | another copy is possible                     | then    |
//! |--------------|-------------------------|----------------------------------------------|---------|
//! | quorum       | any                     | any                                          | commit  |
//! | fewer        | all copies              | any                                          | wait    |
//! | fewer        | fewer                   | yes                                          | send    |
//! | fewer        | quorum                  | no                                           | wait    |
//! | fewer        | fewer than a quorum     | no, but with stalled copies there may be one | wait    |
//! | fewer        | fewer than a quorum     | no                                           | give up |
//!
//! If copies were stored with different lengths or checksums, the body was damaged on the way. Only the copies that
//! agree count, and the others must be removed.
//!
//! For coded uploads see `shards`.

mod shards;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::quorum_of;
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::http::transfer::TransferFailure;
use crate::redundancy::erasure::{Code, Shard};

/// The copies of one upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumWrite {
    copies: usize,
    accepts_single_copy: bool,
    targets: BTreeMap<ServerAddress, Target>,
    code: Option<Code>,
    /// What each target gets, if there is a code.
    shards: BTreeMap<ServerAddress, Shard>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Target {
    Sending,
    Stalled,
    Stored(Sum),
    Failed(TransferFailure),
}

/// Length and checksum of a stored copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sum {
    size_bytes: u64,
    checksum: Checksum,
}

/// An upload that succeeded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Durable {
    pub size_bytes: u64,
    pub checksum: Checksum,
    /// The servers that hold it, ordered by address.
    pub holders: Vec<ServerAddress>,
}

/// The next step of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextWrite {
    /// Wait until a copy is stored or fails.
    Wait,
    /// Send one more copy, to a server that was not tried ([`QuorumWrite::was_tried`]).
    Send,
    /// The upload succeeded.
    Commit(Durable),
    /// The upload cannot succeed any more.
    GiveUp,
}

impl QuorumWrite {
    /// Begins an upload that is to have this many copies.
    ///
    /// # Panics
    /// If `copies` is zero.
    #[must_use]
    pub fn new(copies: usize) -> Self {
        assert!(copies > 0, "there is at least one copy");
        Self { copies, accepts_single_copy: false, targets: BTreeMap::new(), code: None, shards: BTreeMap::new() }
    }

    /// Records that a copy is being sent to this server.
    ///
    /// # Panics
    /// If this server was tried before.
    pub fn send(&mut self, server: ServerAddress) {
        if let Some(code) = self.code {
            let hoped_for = self.shards_hoped_for();
            let missing = code.shards().find(|shard| !hoped_for.contains(shard));
            self.shards.insert(server.clone(), missing.unwrap_or_else(|| unreachable!("only a missing shard is sent")));
        }
        let before = self.targets.insert(server, Target::Sending);
        assert!(before.is_none(), "a server gets an upload only once");
    }

    /// Records that the copy on this server is durable. Returns whether it agrees with the quorum; false if there is no
    /// quorum yet.
    pub fn stored(&mut self, server: &ServerAddress, size_bytes: u64, checksum: Checksum) -> bool {
        let sum = Sum { size_bytes, checksum };
        self.ends(server, Target::Stored(sum));
        self.durable() == Some(sum)
    }

    /// Records that the copy on this server failed.
    pub fn failed(&mut self, server: &ServerAddress, failure: TransferFailure) {
        self.ends(server, Target::Failed(failure));
    }

    /// Records that the copy on this server has stalled.
    pub fn stalls(&mut self, server: &ServerAddress) {
        if let Some(target @ Target::Sending) = self.targets.get_mut(server) {
            *target = Target::Stalled;
        }
    }

    /// Lets an upload of copies succeed with one of them.
    pub(crate) const fn accept_single_copy(&mut self) {
        self.accepts_single_copy = true;
    }

    /// Decides the next step. `may_send` says whether another copy is possible: the body can be sent (again), and there
    /// is a server that was not tried.
    #[must_use]
    pub fn next_step(&self, may_send: bool) -> NextWrite {
        if self.code.is_some() {
            return self.next_step_of_shards(may_send);
        }
        let alike = self.alike();
        if let Some((_, sum @ Sum { size_bytes, checksum })) = alike.filter(|(stored, _)| *stored >= self.quorum()) {
            return NextWrite::Commit(Durable { size_bytes, checksum, holders: self.holders_of(sum) });
        }
        let hoped_for = alike.map_or(0, |(stored, _)| stored) + self.sending();
        if may_send && hoped_for < self.copies {
            NextWrite::Send
        } else if hoped_for + self.stalled() >= self.quorum() {
            NextWrite::Wait
        } else {
            NextWrite::GiveUp
        }
    }

    /// How many copies are neither stored alike nor being sent.
    #[must_use]
    pub fn missing(&self) -> usize {
        self.copies.saturating_sub(self.hoped_for())
    }

    /// Whether the upload would succeed if this many more copies were stored.
    #[must_use]
    pub fn can_succeed_with(&self, more: usize) -> bool {
        self.stored_alike() + more >= self.quorum()
    }

    /// How many copies must be stored alike for the upload to succeed.
    #[must_use]
    pub const fn quorum(&self) -> usize {
        match self.code {
            Some(code) => code.quorum(),
            None if self.accepts_single_copy => 1,
            None => quorum_of(self.copies),
        }
    }

    /// How many copies the upload is to have.
    pub(crate) const fn copies(&self) -> usize {
        self.copies
    }

    /// Whether a copy was sent to this server, whatever became of it.
    #[must_use]
    pub fn was_tried(&self, server: &ServerAddress) -> bool {
        self.targets.contains_key(server)
    }

    /// The servers that have stored a copy or are receiving one.
    pub fn taken(&self) -> impl Iterator<Item = &ServerAddress> {
        let is_taken = |target: &Target| match target {
            Target::Sending | Target::Stored(_) => true,
            Target::Stalled | Target::Failed(_) => false,
        };
        self.targets.iter().filter(move |(_, target)| is_taken(target)).map(|(server, _)| server)
    }

    /// The servers that may hold remains of the upload: all that were tried, except those where it is still in
    /// progress.
    pub fn touched(&self) -> impl Iterator<Item = &ServerAddress> {
        self.targets.iter().filter(|(_, target)| !target.is_under_way()).map(|(server, _)| server)
    }

    /// The servers whose copy differs from the quorum's.
    #[must_use]
    pub fn mangled(&self) -> Vec<ServerAddress> {
        let Some(counts) = self.durable() else { return Vec::new() };
        let mangled = self.targets.iter().filter(|(_, target)| target.sum().is_some_and(|sum| sum != counts));
        mangled.map(|(server, _)| server.clone()).collect()
    }

    /// The servers whose copies agree; empty if there is no quorum.
    #[must_use]
    pub fn holders(&self) -> Vec<ServerAddress> {
        self.durable().map(|sum| self.holders_of(sum)).unwrap_or_default()
    }

    /// Whether fewer copies than wanted are stored or being sent. Stored copies count only if there is a quorum.
    #[must_use]
    pub fn is_short(&self) -> bool {
        let counting = if self.can_succeed_with(0) { self.hoped_for() } else { self.sending() };
        counting < self.copies
    }

    /// The servers that failed, with the reasons, ordered by address.
    pub fn failures(&self) -> impl Iterator<Item = (&ServerAddress, &TransferFailure)> {
        self.targets.iter().filter_map(|(server, target)| match target {
            Target::Failed(failure) => Some((server, failure)),
            Target::Sending | Target::Stalled | Target::Stored(_) => None,
        })
    }

    /// The same as [`failures`](Self::failures), to keep.
    #[must_use]
    pub fn attempts(&self) -> Vec<(ServerAddress, TransferFailure)> {
        self.failures().map(|(server, failure)| (server.clone(), failure.clone())).collect()
    }

    /// How many copies are being sent and have not stalled.
    #[must_use]
    pub fn sending(&self) -> usize {
        self.targets.values().filter(|target| **target == Target::Sending).count()
    }

    /// How many copies have stalled.
    #[must_use]
    pub fn stalled(&self) -> usize {
        self.targets.values().filter(|target| **target == Target::Stalled).count()
    }

    /// The former name of [`stalls`](Self::stalls).
    #[doc(hidden)]
    pub fn stands_still(&mut self, server: &ServerAddress) {
        self.stalls(server);
    }

    /// The former name of [`stalled`](Self::stalled).
    #[doc(hidden)]
    #[must_use]
    pub fn standing(&self) -> usize {
        self.stalled()
    }

    /// How many copies, or different shards, are stored alike or being sent.
    fn hoped_for(&self) -> usize {
        if self.code.is_some() { self.shards_hoped_for().len() } else { self.stored_alike() + self.sending() }
    }

    fn ends(&mut self, server: &ServerAddress, end: Target) {
        let target = self.targets.get_mut(server).filter(|target| target.is_under_way());
        assert!(target.is_some(), "a copy ends only once");
        if let Some(target) = target {
            *target = end;
        }
    }

    fn holders_of(&self, sum: Sum) -> Vec<ServerAddress> {
        let holders = self.targets.iter().filter(|(_, target)| target.sum() == Some(sum));
        holders.map(|(server, _)| server.clone()).collect()
    }

    /// Length and checksum on which a quorum agrees.
    fn durable(&self) -> Option<Sum> {
        self.alike().filter(|(stored, _)| *stored >= self.quorum()).map(|(_, sum)| sum)
    }

    /// The largest number of copies that agree, and their length and checksum.
    fn alike(&self) -> Option<(usize, Sum)> {
        if self.code.is_some() {
            return self.shards_alike();
        }
        let mut stored: Vec<_> = self.targets.values().filter_map(Target::sum).collect();
        stored.sort_unstable();
        stored.chunk_by(Sum::eq).filter_map(|alike| Some((alike.len(), *alike.first()?))).max()
    }
}

impl Target {
    const fn sum(&self) -> Option<Sum> {
        match self {
            Self::Stored(sum) => Some(*sum),
            Self::Sending | Self::Stalled | Self::Failed(_) => None,
        }
    }

    const fn is_under_way(&self) -> bool {
        match self {
            Self::Sending | Self::Stalled => true,
            Self::Stored(_) | Self::Failed(_) => false,
        }
    }
}

#[cfg(test)]
mod tests;
