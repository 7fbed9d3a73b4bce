//! Decides whether a PUT could succeed and how many copies it needs. Both depend on the known data servers.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::cluster::config::ApiConfig;
use crate::cluster::membership::{Member, Membership};
use crate::http::refusal::Refusal;
use crate::redundancy::copies::{Copies, USUAL_COPIES, quorum_of};
use crate::redundancy::placement::hardware::HardwareName;

/// Returns how many copies a new version needs, if the servers for which `fits` holds can store it.
///
/// In a cluster of three data servers or more, those that are missing, full, stuck or have failed never lower the quorum. Of two,
/// one is enough, because any failure would otherwise stop all writes. A disk that has only just become stuck may be spinning
/// up, so a write waits for it before it begins (see `disks.rs`).
///
/// An API server that has just started may know only some of the data servers. Until all have had time to send a
/// heartbeat, it assumes that there are enough. Otherwise the first versions would be acknowledged with fewer copies
/// than the cluster should make.
pub(super) fn copies_now(
    now: Instant,
    config: &ApiConfig,
    copies: Copies,
    membership: &Membership,
    fits: impl Fn(&Member) -> bool,
) -> usize {
    let counts = |member: &Member| fits(member) || (may_take_writes_again(member) && !is_small(membership));
    // There is no need to count more servers than copies.
    let servers = membership.members().filter(|(_, member)| counts(member)).take(copies.most()).count();
    let all_were_heard = membership.longest_up(now) >= config.timing.introduction();
    if servers == copies.most() || !all_were_heard || membership.awaits_peers {
        return copies.most();
    }
    let all_servers = staying_members(membership).chain(membership.missed_of_ours());
    let cluster_size = all_servers.take(copies.most().max(USUAL_COPIES)).count();
    let possible = copies.among(servers);
    let usual = copies.among(cluster_size);
    if cluster_size >= USUAL_COPIES && quorum_of(possible) < quorum_of(usual) { usual } else { possible }
}

/// Whether the cluster has at most two data servers, including the missing ones.
pub(super) fn is_small(membership: &Membership) -> bool {
    staying_members(membership).chain(membership.missed_of_ours()).take(USUAL_COPIES).count() < USUAL_COPIES
}

/// Whether its disk is stuck, which may end at any moment.
pub(super) fn may_take_writes_again(member: &Member) -> bool {
    member.health().has_stuck_disk() && !member.is_draining()
}

/// The members that can hold versions, and are not leaving the cluster.
pub(super) fn staying_members(membership: &Membership) -> impl Iterator<Item = &ServerAddress> {
    let members = membership.members().filter(|(_, member)| !member.is_of_the_seed() && !member.is_draining());
    members.map(|(server, _)| server)
}

/// Returns the reason why a PUT would fail now, if there is one.
pub(super) fn unready_reason(
    now: Instant,
    config: &ApiConfig,
    copies: Copies,
    membership: &Membership,
) -> Option<Refusal> {
    let lack = lack(now, config, copies, membership)?;
    let distrusted = membership.distrusted(now).map(|(server, failure)| (server.clone(), failure.clone()));
    let servers: Vec<_> = distrusted.collect();
    Some(if servers.is_empty() { lack } else { Refusal::Distrusted { servers } })
}

/// Returns what the data servers lack for a PUT, if anything.
fn lack(now: Instant, config: &ApiConfig, copies: Copies, membership: &Membership) -> Option<Refusal> {
    if membership.is_empty() {
        return Some(Refusal::NoDataServer);
    }
    let has_versions = config.upkeep.is_some();
    // Seed nodes hold no versions.
    let fits = |member: &Member| member.accepts_writes() && !(has_versions && member.is_of_the_seed());
    let fitting = || membership.members().filter(|(_, member)| fits(member)).map(|(_, member)| member.health());
    // A PUT wants copies on these servers too, and fails without them.
    let known = fitting().filter(|health| health.distrust().is_none() && !health.is_out_of_reach(now)).count();
    let needed = if has_versions { quorum_of(copies_now(now, config, copies, membership, fits)) } else { 1 };
    match known {
        0 if fitting().next().is_none() => Some(Refusal::NoSpace),
        known if known < needed => Some(Refusal::TooFewDataServers { known, needed }),
        _ => None,
    }
}

/// How many copies a version has while all data servers of the cluster work.
pub(super) fn usual_copies(copies: Copies, membership: &Membership, absent: &BTreeSet<ServerAddress>) -> usize {
    let missed = membership.missed_of_ours().filter(|server| !absent.contains(*server));
    let servers = staying_members(membership).chain(absent).chain(missed);
    copies.among(servers.take(copies.most()).count())
}

pub(super) fn takes_versions(member: &Member) -> bool {
    member.accepts_writes() && !member.is_of_the_seed()
}

/// Data servers with the same value share their space.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sharing<'a> {
    FileSystem { machine: &'a HardwareName, name: Option<&'a HardwareName> },
    Unknown(&'a ServerAddress),
}

impl<'a> Sharing<'a> {
    pub(super) fn for_member(address: &'a ServerAddress, member: &'a Member) -> Self {
        member.hardware().map_or(Self::Unknown(address), |hardware| Self::FileSystem {
            machine: &hardware.machine,
            name: hardware.file_system().or(hardware.disk.as_ref()),
        })
    }
}
