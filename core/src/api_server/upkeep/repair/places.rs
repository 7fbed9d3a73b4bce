//! Finds the servers where a blob can be stored.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::known::Known;
use crate::address::ServerAddress;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::need::Place;
use crate::catalog::BlobId;
use crate::membership::{Member, Trust};
use crate::placement::spread::Spot;
use crate::placement::{Candidate, Weight, rank};

/// Returns the servers that hold the blob, best place first, followed by as many other servers as the blob lacks
/// copies.
///
/// The other servers are drawn by weighted lot, which costs the same in large and small clusters. All servers are
/// ranked only if no lot falls on a suitable server.
pub(super) fn places<'a>(
    blob: BlobId,
    size_bytes: u64,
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
    let mut taken: Vec<Spot<'a>> =
        others.map(|address| Spot { address, zone: membership.member(address).and_then(Member::zone) }).collect();
    let is_fine = |address: &ServerAddress| {
        membership.trust(now, address) == Trust::Healthy
            && !refused.contains(address)
            && context.takes(address, size_bytes)
    };
    for _ in counting..context.config.copies.most() {
        let Some(spot) = membership.lots().draw(key, &taken, is_fine) else {
            return ranked(key, size_bytes, context.servers().map(|(address, _)| address), context);
        };
        taken.push(spot);
        places.push(Place { spot, takes_it: true });
    }
    places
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
        Candidate { address, weight: Weight::of(space) }
    });
    let mut ranked = rank(key, candidates);
    ranked.sort_by_key(|address| context.membership.trust(context.now, address));
    let place = |address: &'a ServerAddress| {
        let zone = context.membership.member(address).and_then(Member::zone);
        Place { spot: Spot { address, zone }, takes_it: context.takes(address, size_bytes) }
    };
    ranked.into_iter().map(place).collect()
}
