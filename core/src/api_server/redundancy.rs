//! What the cluster survives, and whether new versions get as many copies as usual.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::fmt;

use super::ApiServer;
use super::capacity::is_too_full_for;
use super::context::Context;
use super::readiness::copies_now;
use super::upkeep::report::Backlog;
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::cluster::membership::{Member, Membership, Trust};
use crate::redundancy::copies::{Copies, quorum_of};
use crate::redundancy::erasure::{Code, Redundancy};
use crate::redundancy::placement::domains::Domains;

/// How many disks, or machines, or zones may be lost now, whichever they are, before a version cannot be read. It
/// holds for the versions of the last count and for new ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Survival {
    pub disks: usize,
    pub machines: usize,
    /// `None` if no data server has a zone.
    pub zones: Option<usize>,
    /// How many data servers do not tell their machine. The figures assume that they share it with the others.
    pub servers_without_machine: usize,
}

/// New versions get fewer copies than usual, because data servers are gone or take no objects. This happens only with
/// [`Copies::UpTo`](crate::redundancy::copies::Copies::UpTo). The text says what to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shortfall {
    /// The copies that a new version gets now.
    pub copies: usize,
    /// The copies that it gets while all data servers work.
    pub usual: usize,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { copies, usual } = self;
        let noun = if *copies == 1 { "copy" } else { "copies" };
        write!(
            f,
            "new versions get only {copies} {noun} instead of {usual}, because data servers are gone, full or have \
             failed: bring them back, or run `lode forget` for those that are lost. With --copies {usual}, a write \
             needs at least {} copies",
            quorum_of(*usual)
        )
    }
}

/// Fewer data servers take objects than a code has shards. The text says what new versions get.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardShortfall {
    pub code: Code,
    pub servers: usize,
    makes_copies: bool,
}

impl fmt::Display for ShardShortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { code, servers, makes_copies } = *self;
        let outcome = if makes_copies { "are stored as copies" } else { "lack shards" };
        write!(
            f,
            "the code {code} has only {servers} of {} disks to write to, so new large objects {outcome}",
            code.total()
        )
    }
}

impl ApiServer {
    /// What the cluster survives. `None` without a catalog, before the first count of all copies, and if nothing is or
    /// can be stored.
    #[must_use]
    pub fn survival(&self, now: Instant) -> Option<Survival> {
        let stored = self.upkeep.as_ref()?.least_spread(now, &self.membership)?;
        let new = self.all_wanted().flat_map(|wanted| {
            let copies = copies_now(now, &self.config, wanted.copies, &self.membership, takes_versions);
            let code = wanted.code.filter(|code| !is_too_full_for(*code, 0, now, &self.membership));
            let of_shards = code.and_then(|code| self.best_spread(Redundancy::Code(code), code.quorum()));
            self.best_spread(Redundancy::Copies(copies), quorum_of(copies)).into_iter().chain(of_shards)
        });
        let spare = stored.into_iter().chain(new).reduce(Domains::least)?.without(Domains::ONE);
        let ours = || self.membership.members().map(|(_, member)| member).filter(|member| !member.is_of_the_seed());
        Some(Survival {
            disks: spare.disks,
            machines: spare.machines,
            zones: ours().any(|member| member.zone().is_some()).then_some(spare.zones),
            servers_without_machine: ours().filter(|member| member.hardware().is_none()).count(),
        })
    }

    /// The least loss that makes a new blob of this form unreadable. `None` if too few servers take one.
    fn best_spread(&self, form: Redundancy, quorum: usize) -> Option<Domains> {
        let best: Vec<_> = self.membership.sampler().furthest_apart().take(form.servers()).collect();
        (best.len() >= quorum).then(|| Domains::to_lose(&best, form.needed()))
    }

    /// Whether the widest code of the settings lacks servers. `None` also while nothing can be written.
    #[must_use]
    pub fn shard_shortfall(&self, now: Instant) -> Option<ShardShortfall> {
        let code = self.all_wanted().filter_map(|wanted| wanted.code).max_by_key(|code| code.total())?;
        let works = |member: &Member| takes_versions(member) && self.membership.trust_in(now, member) != Trust::Sick;
        let servers = self.membership.members().filter(|(_, member)| works(member)).count();
        let makes_copies = servers < code.quorum() || is_too_full_for(code, 0, now, &self.membership);
        (servers < code.total() && self.obstacle(now).is_none()).then_some(ShardShortfall {
            code,
            servers,
            makes_copies,
        })
    }

    /// Whether new versions get fewer copies than usual. `None` also without a catalog, and if no server takes any.
    #[must_use]
    pub fn shortfall(&self, now: Instant) -> Option<Shortfall> {
        let usual = usual_copies(self.copies(), &self.membership, &self.upkeep.as_ref()?.state.absent_holders);
        let copies = copies_now(now, &self.config, self.copies(), &self.membership, takes_versions);
        let is_written = self.membership.members().any(|(_, member)| takes_versions(member));
        (copies < usual && is_written).then_some(Shortfall { copies, usual })
    }

    /// How many versions this server has written with fewer copies than usual, since its start.
    #[must_use]
    pub fn short_writes(&self) -> u64 {
        self.upkeep.as_ref().map_or(0, |upkeep| upkeep.state.short_writes)
    }

    /// The data servers that belong to the cluster but are no members: their heartbeats have stopped, or the catalog
    /// lists copies on them. They stay in this set until they are back or
    /// [forgotten](super::messages::ApiInput::Forget).
    #[must_use]
    pub fn missing_servers(&self) -> BTreeSet<&ServerAddress> {
        let absent = self.upkeep.iter().flat_map(|upkeep| &upkeep.state.absent_holders);
        self.membership.missed().map(|(server, _)| server).chain(absent).collect()
    }

    /// What the repairs have yet to do; `None` without a catalog.
    #[must_use]
    pub fn backlog(&self) -> Option<Backlog> {
        self.upkeep.as_ref().map(|upkeep| upkeep.backlog())
    }
}

impl Context<'_> {
    /// A version was written without all of its copies or shards.
    pub(super) fn note_weak_write(&mut self) {
        self.upkeep.iter_mut().for_each(|upkeep| upkeep.state.weak_write = Some(self.now));
    }

    /// A version was written that was to have this many copies.
    pub(super) fn note_written(&mut self, copies: usize, wanted: Copies) {
        if copies < wanted.most()
            && let Some(upkeep) = &mut self.upkeep
            && copies < usual_copies(wanted, self.membership, &upkeep.state.absent_holders)
        {
            upkeep.state.short_writes += 1;
        }
    }
}

/// How many copies a version has while all data servers of the cluster work.
pub(super) fn usual_copies(copies: Copies, membership: &Membership, absent: &BTreeSet<ServerAddress>) -> usize {
    let members = membership.members().filter(|(_, member)| !member.is_of_the_seed() && !member.is_draining());
    let missed = membership.missed_of_ours().filter(|server| !absent.contains(*server));
    let servers = members.map(|(server, _)| server).chain(absent).chain(missed);
    copies.among(servers.take(copies.most()).count())
}

pub(super) fn takes_versions(member: &Member) -> bool {
    member.accepts_writes() && !member.is_of_the_seed()
}
