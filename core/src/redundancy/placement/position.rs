//! Where a data server stands among zones, machines and disks, and how close a copy there is to the other copies.
//!
//! The three form a tree. A machine without a zone is a zone of its own. A server that does not tell its machine or its
//! disk has one of its own. In a tree, taking the least crowded server each time gives the best placement, and how good
//! that is does not depend on the order of the servers. So copies that are moved to a better place never move back.

use alloc::vec::Vec;

use super::hardware::Hardware;
use super::spread::{Spot, Zone};
use crate::base::address::ServerAddress;

/// A server with its zone, machine and disk, as far as they are known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Position<'a> {
    pub(crate) spot: Spot<'a>,
    pub(crate) hardware: Option<&'a Hardware>,
}

/// A [`Position`] that can be kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OwnedPosition {
    address: ServerAddress,
    zone: Option<Zone>,
    hardware: Option<Hardware>,
}

/// How many other copies are in the same zone, on the same machine and on the same disk. Less is better, in this order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Crowding {
    zone: usize,
    machine: usize,
    disk: usize,
}

impl<'a> From<Spot<'a>> for Position<'a> {
    fn from(spot: Spot<'a>) -> Self {
        Self { spot, hardware: None }
    }
}

impl<'a> Position<'a> {
    pub(crate) const fn address(&self) -> &'a ServerAddress {
        self.spot.address
    }

    pub(crate) fn keep(&self) -> OwnedPosition {
        let (address, zone) = (self.spot.address.clone(), self.spot.zone.cloned());
        OwnedPosition { address, zone, hardware: self.hardware.cloned() }
    }

    pub(crate) fn is_among(&self, servers: &[Position<'_>]) -> bool {
        servers.iter().any(|other| other.address() == self.address())
    }

    /// How crowded a copy on this server is, beside the copies on `taken`.
    pub(crate) fn crowding(&self, taken: &[Position<'_>]) -> Crowding {
        taken.iter().fold(Crowding::default(), |crowding, other| crowding.with(self, other))
    }
}

impl OwnedPosition {
    pub(crate) const fn get(&self) -> Position<'_> {
        Position { spot: Spot { address: &self.address, zone: self.zone.as_ref() }, hardware: self.hardware.as_ref() }
    }
}

impl Crowding {
    pub(crate) fn is_none(self) -> bool {
        self == Self::default()
    }

    /// The crowding of `own` once `other` has a copy, too.
    fn with(self, own: &Position<'_>, other: &Position<'_>) -> Self {
        let machine = own.hardware.zip(other.hardware).filter(|(own, other)| own.machine == other.machine);
        if own.spot.zone != other.spot.zone || (own.spot.zone.is_none() && machine.is_none()) {
            return self;
        }
        let is_same_disk = machine.is_some_and(|(own, other)| own.disk.is_some() && own.disk == other.disk);
        Self {
            zone: self.zone + 1,
            machine: self.machine + usize::from(machine.is_some()),
            disk: self.disk + usize::from(is_same_disk),
        }
    }
}

/// Picks the server for the next copy: the first of the least crowded ones in `ranked` that is not `taken`.
pub(crate) fn next<'a>(ranked: impl IntoIterator<Item = Position<'a>>, taken: &[Position<'_>]) -> Option<Position<'a>> {
    let mut least = None;
    for position in ranked.into_iter().filter(|position| !position.is_among(taken)) {
        let crowding = position.crowding(taken);
        if crowding.is_none() {
            return Some(position);
        }
        if least.is_none_or(|(before, _)| crowding < before) {
            least = Some((crowding, position));
        }
    }
    least.map(|(_, position)| position)
}

/// Picks up to `copies` servers as [`next`] would, one after the other. Returns each with its crowding at its turn.
pub(crate) fn choose<'a>(
    ranked: impl IntoIterator<Item = Position<'a>>,
    copies: usize,
) -> Vec<(Position<'a>, Crowding)> {
    let mut left: Vec<_> = ranked.into_iter().map(|position| (position, Crowding::default())).collect();
    let mut chosen = Vec::new();
    while chosen.len() < copies
        && let Some((at, _)) = left.iter().enumerate().min_by_key(|(_, (_, crowding))| *crowding)
    {
        let next = left.remove(at);
        left.iter_mut().for_each(|(position, crowding)| *crowding = crowding.with(position, &next.0));
        chosen.push(next);
    }
    chosen
}

/// Whether the copies on `holders` would be further apart if one of them moved to `target`.
pub(crate) fn is_better(target: Position<'_>, holders: &[Position<'_>]) -> bool {
    let crowdings = |more: Option<Position<'_>>| -> Vec<Crowding> {
        let chosen = choose(holders.iter().copied().chain(more), holders.len());
        chosen.into_iter().map(|(_, crowding)| crowding).collect()
    };
    !target.is_among(holders) && crowdings(Some(target)) < crowdings(None)
}

/// Whether any two of these servers share a zone.
pub(crate) fn is_crowded(holders: &[Position<'_>]) -> bool {
    holders.iter().enumerate().any(|(at, holder)| !holder.crowding(holders.split_at(at).0).is_none())
}

#[cfg(test)]
pub(crate) mod tests {
    use alloc::format;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// Servers by their zone, machine and disk. An empty text stands for one that is not told.
    pub(crate) fn servers<T: AsRef<str>>(places: &[[T; 3]]) -> Vec<OwnedPosition> {
        let server = |(number, [zone, machine, disk]): (usize, &[T; 3])| OwnedPosition {
            address: format!("10.0.0.{number}:1").parse().unwrap(),
            zone: zone.as_ref().parse().ok(),
            hardware: machine.as_ref().parse().ok().map(|machine| Hardware::new(machine, disk.as_ref().parse().ok())),
        };
        places.iter().enumerate().map(server).collect()
    }

    pub(crate) fn any_servers() -> impl Strategy<Value = Vec<OwnedPosition>> {
        vec(["[ab]?", "[mnop]?", "[xy]?"], 1..24).prop_map(|places| servers(&places))
    }

    pub(crate) fn positions(servers: &[OwnedPosition]) -> Vec<Position<'_>> {
        servers.iter().map(OwnedPosition::get).collect()
    }

    fn chosen(places: &[[&str; 3]], copies: usize) -> Vec<usize> {
        let servers = servers(places);
        let all = positions(&servers);
        let index = |(chosen, _): (Position<'_>, _)| all.iter().position(|server| *server == chosen).unwrap();
        choose(all.iter().copied(), copies).into_iter().map(index).collect()
    }

    #[test]
    fn zones_come_first_then_machines_then_disks() {
        let places = [["a", "m", "x"], ["a", "m", "x"], ["a", "m", "y"], ["a", "n", "x"], ["b", "o", "x"]];
        assert_eq!(chosen(&places, 5), [0, 4, 3, 2, 1]);
    }

    #[test]
    fn a_machine_without_a_zone_is_one_zone() {
        assert_eq!(chosen(&[["", "m", "x"], ["", "m", "y"], ["a", "n", "x"], ["a", "o", "x"]], 3), [0, 2, 3]);
    }

    #[test]
    fn zones_count_on_a_single_machine_too() {
        assert_eq!(chosen(&[["a", "m", "x"], ["a", "m", "y"], ["b", "m", "x"]], 2), [0, 2]);
    }

    proptest! {
        #[test]
        fn choosing_many_is_choosing_one_after_the_other(servers in any_servers(), copies in 0_usize..6) {
            let (all, mut taken) = (positions(&servers), Vec::new());
            for _ in 0..copies {
                taken.extend(next(all.iter().copied(), &taken));
            }
            let chosen: Vec<_> = choose(all, copies).into_iter().map(|(position, _)| position).collect();
            prop_assert_eq!(chosen, taken);
        }

        /// Whatever order the servers have when a surplus copy is given up.
        #[test]
        fn copies_that_move_to_better_places_end_up_at_the_best(servers in any_servers(), copies in 1_usize..6) {
            let all = positions(&servers);
            let crowdings = |servers: &[Position<'_>]| -> Vec<_> {
                choose(servers.iter().copied(), copies).into_iter().map(|(_, crowding)| crowding).collect()
            };
            let mut holders: Vec<_> = all.iter().copied().take(copies).collect();
            while let Some(target) = all.iter().copied().find(|target| is_better(*target, &holders)) {
                prop_assert!(is_crowded(&holders));
                let before = crowdings(&holders);
                holders.push(target);
                holders = choose(holders.into_iter().rev(), copies).into_iter().map(|(kept, _)| kept).collect();
                prop_assert!(crowdings(&holders) < before);
            }
            prop_assert_eq!(crowdings(&holders), crowdings(&all));
        }
    }
}
