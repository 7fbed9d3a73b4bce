//! Picks servers for new blobs at random, in proportion to their weights. The cost does not depend on the number of
//! servers.
//!
//! Ranking all servers for a blob ([`rank`](super::rank)) is worth its cost only if the place must be computed again
//! later. If the catalog records the place, any suitable server will do, so the first suitable pick wins. The picks
//! depend only on the key of the blob and the known servers, so everyone who knows the same servers makes the same
//! picks.

use alloc::vec::Vec;

use siphasher::sip::SipHasher24;

use super::Weight;
use super::position::{self, OwnedPosition, Position};
use super::spread::Spot;
use crate::base::address::ServerAddress;
use crate::redundancy::copies::MAX_COPIES;

/// After this many draws, the caller must look at all servers. If half of them are unsuitable, this happens once in
/// 2^64 blobs. If nine in ten are, for example because only one small zone is left, it happens about once in a
/// thousand.
const MOST_DRAWS: u64 = 64;

/// The servers to draw from.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sampler {
    /// Each server with the sum of the shares up to and including its own.
    servers: Vec<(u64, OwnedPosition)>,
    /// The best places for the most copies that a blob can have. Wherever some copies are, one of these is as good a
    /// place for the next one as any other server, so the others need not be looked at to know how good that is.
    furthest_apart: Vec<OwnedPosition>,
}

impl Sampler {
    /// Creates a sampler. Pass each server once.
    pub fn new<'a>(servers: impl IntoIterator<Item = (Spot<'a>, Weight)>) -> Self {
        Self::of_positions(servers.into_iter().map(|(spot, weight)| (spot.into(), weight)))
    }

    /// Like [`new`](Self::new), for servers whose machines and disks may be known.
    pub(crate) fn of_positions<'a>(servers: impl IntoIterator<Item = (Position<'a>, Weight)>) -> Self {
        let mut end = 0_u64;
        let with_end = servers.into_iter().map(|(position, weight)| {
            end = end.saturating_add(weight.share());
            (end, position.keep())
        });
        let servers: Vec<_> = with_end.collect();
        let best = position::choose(servers.iter().map(|(_, server)| server.get()), MAX_COPIES);
        let furthest_apart = best.into_iter().map(|(position, _)| position.keep()).collect();
        Self { servers, furthest_apart }
    }

    /// Picks a server for the next copy of the blob `key`. `taken` lists the servers that have a copy or will get one.
    /// The result is `usable` and in a zone with the fewest copies. `None` means that no such server was drawn; one may
    /// still exist.
    pub fn draw(&self, key: &[u8], taken: &[Spot<'_>], usable: impl Fn(&ServerAddress) -> bool) -> Option<Spot<'_>> {
        let taken: Vec<_> = taken.iter().copied().map(Position::from).collect();
        self.draw_position(key, &taken, usable).map(|position| position.spot)
    }

    /// Like [`draw`](Self::draw). Within the zones, the result is on a machine and a disk with the fewest copies.
    pub(crate) fn draw_position(
        &self,
        key: &[u8],
        taken: &[Position<'_>],
        usable: impl Fn(&ServerAddress) -> bool,
    ) -> Option<Position<'_>> {
        let least = position::next(self.furthest_apart(), taken)?.crowding(taken);
        self.draws(key)
            .find(|drawn| !drawn.is_among(taken) && drawn.crowding(taken) <= least && usable(drawn.address()))
    }

    /// Whether a `usable` server is known to be a better place for one of the copies on `holders`.
    pub(crate) fn has_better_place(&self, holders: &[Position<'_>], usable: impl Fn(&ServerAddress) -> bool) -> bool {
        let is_better = |target: Position<'_>| position::is_better(target, holders);
        // Those that are furthest apart tell quickly whether there is any. They may not be usable themselves.
        position::is_crowded(holders)
            && self.furthest_apart().take(holders.len()).any(is_better)
            && self.servers.iter().any(|(_, server)| usable(server.get().address()) && is_better(server.get()))
    }

    /// Picks a `usable` server that is a better place for one of the copies of the blob `key`.
    pub(crate) fn draw_better_place(
        &self,
        key: &[u8],
        holders: &[Position<'_>],
        usable: impl Fn(&ServerAddress) -> bool,
    ) -> Option<Position<'_>> {
        if !self.has_better_place(holders, |_| true) {
            return None;
        }
        let mut targets = self.draws(key).chain(self.furthest_apart());
        targets.find(|target| position::is_better(*target, holders) && usable(target.address()))
    }

    /// Servers that are as far apart as possible. That also holds for the first few of them.
    pub(crate) fn furthest_apart(&self) -> impl Iterator<Item = Position<'_>> {
        self.furthest_apart.iter().map(OwnedPosition::get)
    }

    /// The servers that are drawn for a blob, one after the other.
    fn draws(&self, key: &[u8]) -> impl Iterator<Item = Position<'_>> + use<'_> {
        let of_blob = SipHasher24::new_with_key(b"lode lots drawn1").hash(key);
        (0..MOST_DRAWS).filter_map(move |number| self.at(SipHasher24::new_with_keys(of_blob, number).hash(&[])))
    }

    /// Maps a random number to a server. Each server gets numbers in proportion to its share.
    fn at(&self, number: u64) -> Option<Position<'_>> {
        let (sum, _) = self.servers.last()?;
        let at = u64::try_from((u128::from(number) * u128::from(*sum)) >> 64).ok()?;
        let (_, server) = self.servers.get(self.servers.partition_point(|(end, _)| *end <= at))?;
        Some(server.get())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redundancy::placement::position::tests::{any_servers, positions};
    use crate::redundancy::placement::spread::Zone;
    use alloc::collections::BTreeMap;
    use alloc::format;
    use proptest::collection::vec;
    use proptest::prelude::*;

    type Server = (ServerAddress, Option<Zone>, Weight);

    fn server(number: usize, zone: Option<u8>, exponent: u32) -> Server {
        let zone = zone.map(|zone| format!("zone-{zone}").parse().unwrap());
        (format!("10.0.0.{number}:22345").parse().unwrap(), zone, Weight::from_bytes(1 << exponent))
    }

    fn neighbours(spot: &Spot<'_>, taken: &[Spot<'_>]) -> usize {
        taken.iter().filter(|other| spot.zone.is_some() && other.zone == spot.zone).count()
    }

    fn sampler(servers: &[Server]) -> Sampler {
        let spot = |(address, zone, _): &'_ Server| (address.clone(), zone.clone());
        let spots: Vec<_> = servers.iter().map(spot).collect();
        let weights = servers.iter().map(|(_, _, weight)| *weight);
        Sampler::new(spots.iter().map(|(address, zone)| Spot { address, zone: zone.as_ref() }).zip(weights))
    }

    #[test]
    fn each_server_gets_as_much_as_its_disk_says() {
        let sampler = sampler(&[server(1, None, 40), server(2, None, 41), server(3, None, 42), server(4, None, 40)]);
        let mut got = BTreeMap::<_, u32>::new();
        for blob in 0_u32..8000 {
            *got.entry(sampler.draw(&blob.to_le_bytes(), &[], |_| true).unwrap().address).or_default() += 1;
        }
        for (got, wanted) in got.values().zip([1000_u32, 2000, 4000, 1000]) {
            assert!(got.abs_diff(wanted) < wanted / 10, "{got} in place of {wanted}");
        }
    }

    #[test]
    fn disks_are_filled_by_what_is_free() {
        let free = |gib: u64| Weight::of_free(gib << 30);
        assert!(free(100) > free(90) && free(90) == free(95), "eighths are told apart, and less is not");
        let mut servers = [server(1, None, 0), server(2, None, 0)];
        (servers[0].2, servers[1].2) = (free(96), free(64));
        let sampler = sampler(&servers);
        let first = (0_u32..5000).filter(|blob| {
            sampler.draw(&blob.to_le_bytes(), &[], |_| true).is_some_and(|spot| *spot.address == servers[0].0)
        });
        assert!(first.count().abs_diff(3000) < 150);
    }

    #[test]
    fn where_there_is_nobody_nobody_is_drawn() {
        assert_eq!(Sampler::default().draw(b"blob", &[], |_| true), None);
        assert_eq!(sampler(&[server(1, None, 40)]).draw(b"blob", &[], |_| false), None);
    }

    #[test]
    fn who_stands_alone_comes_before_a_zone_that_has_a_copy() {
        let servers = [server(1, Some(1), 40), server(2, Some(1), 40), server(3, None, 40), server(4, None, 40)];
        let sampler = sampler(&servers);
        let mut taken = Vec::new();
        for _ in 0..3 {
            taken.extend(sampler.draw(b"blob", &taken, |_| true));
        }
        assert_eq!(taken.iter().filter(|spot| spot.zone.is_some()).count(), 1, "{taken:?}");
    }

    proptest! {
        #[test]
        fn a_few_servers_tell_how_good_the_best_place_is(servers in any_servers(), held in 0_usize..6, blob: [u8; 8]) {
            let all = positions(&servers);
            let sampler = Sampler::of_positions(all.iter().map(|position| (*position, Weight::UNKNOWN)));
            let taken: Vec<_> = all.iter().rev().take(held).copied().collect();
            let best = position::next(all.iter().copied(), &taken).map(|best| best.crowding(&taken));
            let of_few = position::next(sampler.furthest_apart(), &taken).map(|best| best.crowding(&taken));
            prop_assert_eq!(of_few, best);
            if let Some(drawn) = sampler.draw_position(&blob, &taken, |_| true) {
                prop_assert_eq!(Some(drawn.crowding(&taken)), best);
            }
            let has_better = all.iter().any(|target| position::is_better(*target, &taken));
            prop_assert_eq!(sampler.draw_better_place(&blob, &taken, |_| true).is_some(), has_better);
        }

        #[test]
        fn copies_are_apart(
            zones in vec((prop::option::of(0_u8..4), 40_u32..42), 1..12),
            copies in 1_usize..8,
            blob: [u8; 8],
        ) {
            let servers: Vec<_> =
                zones.iter().enumerate().map(|(number, (zone, exponent))| server(number, *zone, *exponent)).collect();
            let sampler = sampler(&servers);
            let all: Vec<_> = servers.iter().map(|(address, zone, _)| Spot { address, zone: zone.as_ref() }).collect();
            let mut taken = Vec::new();
            while taken.len() < copies && let Some(spot) = sampler.draw(&blob, &taken, |_| true) {
                let is_free = |other: &&Spot<'_>| taken.iter().all(|taken: &Spot<'_>| taken.address != other.address);
                prop_assert!(is_free(&&spot));
                let fewest = all.iter().filter(is_free).map(|other| neighbours(other, &taken)).min();
                prop_assert_eq!(Some(neighbours(&spot, &taken)), fewest);
                taken.push(spot);
            }
        }
    }
}
