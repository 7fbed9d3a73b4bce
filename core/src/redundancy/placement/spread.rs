//! Spreads copies over different servers and, as far as possible, over different zones.
//!
//! Servers are chosen one by one. Each time, the best-ranked server is taken from the zones with the fewest copies so
//! far. So as many zones as possible get a copy, and no zone gets a second one before every zone has one. Without
//! zones, the result is the ranked list itself.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::position::{self, Position};
use crate::base::address::ServerAddress;

/// The maximum length of a zone name, in bytes.
pub const MAX_ZONE_BYTES: usize = 64;

/// Servers that may fail together: a rack, a room, a site. The name has 1 to 64 visible ASCII characters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Zone(Arc<str>);

/// A server that may hold a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Spot<'a> {
    pub address: &'a ServerAddress,
    /// Its zone. A server without a known zone counts as its own zone.
    pub zone: Option<&'a Zone>,
}

/// Picks the server for the next copy from `ranked`, best first. `taken` lists the servers that have a copy or will get
/// one.
pub fn next<'a>(ranked: impl IntoIterator<Item = Spot<'a>>, taken: &[Spot<'_>]) -> Option<Spot<'a>> {
    let taken: Vec<_> = taken.iter().copied().map(Position::from).collect();
    position::next(ranked.into_iter().map(Position::from), &taken).map(|position| position.spot)
}

impl Zone {
    /// The name of the zone.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Zone({self})")
    }
}

impl FromStr for Zone {
    type Err = ParseZoneError;

    fn from_str(text: &str) -> Result<Self, ParseZoneError> {
        let is_sound = (1..=MAX_ZONE_BYTES).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic());
        if is_sound { Ok(Self(Arc::from(text))) } else { Err(ParseZoneError) }
    }
}

/// The error for a text that is not a valid zone name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the name of a zone must have 1 to {MAX_ZONE_BYTES} visible ASCII characters")]
pub struct ParseZoneError;

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeSet;
    use alloc::format;
    use proptest::collection::vec;
    use proptest::prelude::*;

    type Server = (ServerAddress, Option<Zone>);

    fn servers(zones: &[Option<u8>]) -> Vec<Server> {
        let server = |(number, zone): (usize, &Option<u8>)| {
            let zone = zone.map(|zone| format!("zone-{zone}").parse().unwrap());
            (format!("10.0.0.{number}:22345").parse().unwrap(), zone)
        };
        zones.iter().enumerate().map(server).collect()
    }

    fn spot((address, zone): &Server) -> Spot<'_> {
        Spot { address, zone: zone.as_ref() }
    }

    fn spread(servers: &[Server], copies: usize) -> Vec<Spot<'_>> {
        let mut taken = Vec::new();
        for _ in 0..copies {
            taken.extend(next(servers.iter().map(spot), &taken));
        }
        taken
    }

    #[test]
    fn one_that_fails_is_replaced_where_there_is_no_copy() {
        let servers = servers(&[Some(1), Some(1), Some(2), Some(2)]);
        let taken = spread(&servers, 2);
        assert_eq!(taken, [spot(&servers[0]), spot(&servers[2])]);
        let without = servers.iter().filter(|server| server.0 != servers[2].0).map(spot);
        assert_eq!(next(without, &taken[..1]), Some(spot(&servers[3])));
    }

    #[test]
    fn names_of_zones_can_be_told_apart_when_they_are_printed() {
        assert_eq!("rack-7".parse::<Zone>().unwrap().to_string(), "rack-7");
        for text in ["", "a b", "a\n", "é", &"a".repeat(65)] {
            assert_eq!(text.parse::<Zone>(), Err(ParseZoneError), "{text:?}");
        }
    }

    use alloc::string::ToString as _;

    proptest! {
        #[test]
        fn copies_are_apart(zones in vec(prop::option::of(0_u8..4), 0..12), copies in 0_usize..8) {
            let servers = servers(&zones);
            let taken = spread(&servers, copies);
            prop_assert_eq!(taken.len(), copies.min(servers.len()));
            let distinct: BTreeSet<_> = taken.iter().map(|spot| spot.address).collect();
            prop_assert_eq!(distinct.len(), taken.len());
            // A server without a zone counts as its own zone.
            let apart = |spots: &[Spot<'_>]| {
                let zones: BTreeSet<_> = spots.iter().filter_map(|spot| spot.zone).collect();
                zones.len() + spots.iter().filter(|spot| spot.zone.is_none()).count()
            };
            let all: Vec<_> = servers.iter().map(spot).collect();
            prop_assert_eq!(apart(&taken), apart(&all).min(copies));
        }

        #[test]
        fn without_zones_it_is_the_ranked_list(count in 0_usize..12, copies in 0_usize..12) {
            let servers = servers(&alloc::vec![None; count]);
            let first: Vec<_> = servers.iter().take(copies).map(spot).collect();
            prop_assert_eq!(spread(&servers, copies), first);
        }

        /// So the copies on other servers do not move when a server leaves.
        #[test]
        fn a_server_that_was_not_taken_is_not_missed(
            zones in vec(prop::option::of(0_u8..4), 1..12),
            copies in 0_usize..6,
            gone: prop::sample::Index,
        ) {
            let servers = servers(&zones);
            let gone = &servers[gone.index(servers.len())].0;
            let taken = spread(&servers, copies);
            prop_assume!(taken.iter().all(|spot| spot.address != gone));
            let left: Vec<Server> = servers.iter().filter(|server| server.0 != *gone).cloned().collect();
            prop_assert_eq!(spread(&left, copies), taken);
        }
    }
}
