//! Finds the servers where a blob can be stored.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::known::Known;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::need::Place;
use crate::api_server::upkeep::plan::Site;
use crate::base::address::ServerAddress;
use crate::cluster::membership::{Member, Trust};
use crate::object::BlobId;
use crate::redundancy::copies::Copies;
use crate::redundancy::placement::spread::Spot;
use crate::redundancy::placement::{Candidate, Weight, position, rank};

/// Returns the servers that hold the blob, best place first, followed by as many other servers as the blob lacks
/// copies.
///
/// The other servers are drawn by weighted lot, which costs the same in large and small clusters. All servers are
/// ranked only if no lot falls on a suitable server.
pub(super) fn places<'a>(
    blob: BlobId,
    size_bytes: u64,
    copies: usize,
    known: &'a Known,
    awaited: &'a BTreeSet<ServerAddress>,
    refused: &BTreeSet<ServerAddress>,
    context: &UpkeepContext<'a>,
) -> Vec<Place<'a>> {
    let (name, membership, now) = (blob.name(), context.membership, context.now);
    let key = name.as_bytes();
    let mut places = ranked(key, size_bytes, known.held().union(known.retired()), context);
    let counting = places.iter().filter(|place| known.held().contains(place.spot.address)).count();
    let others = known.held().iter().chain(known.retired()).chain(awaited);
    // A copy that is about to go must not keep its replacement away from its machine.
    let position = |address: &'a ServerAddress| {
        let position = membership.position(address);
        let is_draining = membership.member(address).is_some_and(Member::is_draining);
        if is_draining || known.retired().contains(address) { Spot { address, zone: None }.into() } else { position }
    };
    let mut taken: Vec<_> = others.map(position).collect();
    let is_fine = |address: &ServerAddress| {
        membership.trust(now, address) == Trust::Healthy
            && !refused.contains(address)
            && context.takes(address, size_bytes)
    };
    for _ in counting..copies {
        let Some(drawn) = membership.sampler().draw_position(key, &taken, is_fine) else {
            return ranked(key, size_bytes, context.servers().map(|(address, _)| address), context);
        };
        taken.push(drawn);
        places.push(Place { spot: drawn.spot, takes_it: true });
    }
    places
}

/// Returns a server for one more copy of a blob that has enough, if the copies are further apart once the surplus is
/// removed.
pub(super) fn better_place(
    blob: BlobId,
    size_bytes: u64,
    known: &Known,
    refused: &BTreeSet<ServerAddress>,
    context: &UpkeepContext<'_>,
) -> Option<ServerAddress> {
    let membership = context.membership;
    let holders: Vec<_> = known.held().iter().map(|holder| membership.position(holder)).collect();
    let is_fine = |address: &ServerAddress| {
        let is_silent = known.silent().any(|silent| silent == address);
        !is_silent && !refused.contains(address) && context.takes(address, size_bytes)
    };
    let target = membership.sampler().draw_better_place(blob.name().as_bytes(), &holders, is_fine)?;
    Some(target.address().clone())
}

/// Whether a drain would leave fewer copies than the cluster has servers for. Those that are full, sick or away count, too.
pub(super) fn are_too_few(kept: usize, wanted: Copies, context: &UpkeepContext<'_>) -> bool {
    let staying = context.servers().filter(|(server, _)| context.stays(server));
    kept < wanted.most() && kept < wanted.among(staying.count() + context.away_servers() + context.sick_servers())
}

/// Whether the copy on `server` can go: the other `holders` are enough, all count, and are no closer together without it.
pub(super) fn is_spare<'a>(
    server: &ServerAddress,
    holders: impl IntoIterator<Item = &'a ServerAddress>,
    copies: usize,
    context: &UpkeepContext<'_>,
) -> bool {
    let others = holders.into_iter().filter(|holder| *holder != server);
    let others: Vec<_> = others.map(|holder| context.membership.position(holder)).collect();
    others.len() == copies
        && others.iter().all(|other| context.stays(other.address()))
        && !position::is_better(context.membership.position(server), &others)
}

/// Filters the servers whose copies count, and sorts them by how well they suit the blob. Less trusted servers come
/// last.
fn ranked<'a>(
    key: &[u8],
    size_bytes: u64,
    servers: impl Iterator<Item = &'a ServerAddress>,
    context: &UpkeepContext<'a>,
) -> Vec<Place<'a>> {
    let counting = servers.filter_map(|address| Some((address, context.live(address)?)));
    let candidates = counting.filter(|(_, member)| !member.is_draining()).map(|(address, member)| {
        let space = member.details().map(|details| details.space);
        Candidate { address, weight: Weight::from_space(space) }
    });
    let mut ranked = rank(key, candidates);
    ranked.sort_by_key(|address| context.membership.trust(context.now, address));
    let place = |address: &'a ServerAddress| {
        let zone = context.membership.member(address).and_then(Member::zone);
        Place { spot: Spot { address, zone }, takes_it: context.takes(address, size_bytes) }
    };
    ranked.into_iter().map(place).collect()
}

/// All members, best place for this blob first. Only a server that `works` takes anything.
pub(super) fn sites<'a>(
    blob: BlobId,
    works: impl Fn(&ServerAddress) -> bool,
    context: &UpkeepContext<'a>,
) -> Vec<Site<'a>> {
    let (membership, now) = (context.membership, context.now);
    let free_bytes = |member: &Member| member.details().map_or(0, |details| details.space.free_bytes);
    let candidates = membership
        .members()
        .map(|(address, member)| Candidate { address, weight: Weight::of_free(free_bytes(member)) });
    let site = |address: &'a ServerAddress| Site {
        position: membership.position(address),
        stays: context.stays(address),
        may_recover: context.may_recover(address),
        free_bytes: context
            .live(address)
            .filter(|member| member.accepts_writes() && works(address))
            .map(Member::room_bytes),
        is_slow: membership.trust(now, address) != Trust::Healthy || context.state.backoff.avoids(now, address),
    };
    let mut sites: Vec<_> = rank(blob.name().as_bytes(), candidates).into_iter().map(site).collect();
    sites.sort_by_key(|site| site.is_slow);
    sites
}
