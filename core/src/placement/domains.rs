//! Counts failure domains: over how many disks, machines and zones some servers are spread.

use super::position::Position;

/// A number of disks, of machines and of zones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Domains {
    pub(crate) disks: usize,
    pub(crate) machines: usize,
    pub(crate) zones: usize,
}

impl Domains {
    pub(crate) const ONE: Self = Self { disks: 1, machines: 1, zones: 1 };

    /// How many these servers have for certain. One that does not tell its hardware may share it with any other.
    pub(crate) fn at_least(servers: &[Position<'_>]) -> Self {
        Self::count(servers, true)
    }

    /// How many these servers may have. One that does not tell its hardware may have its own.
    pub(crate) fn at_most(servers: &[Position<'_>]) -> Self {
        Self::count(servers, false)
    }

    /// The smaller number of each kind.
    pub(crate) fn least(self, other: Self) -> Self {
        self.each(other, usize::min)
    }

    /// What is left without `other`.
    pub(crate) fn without(self, other: Self) -> Self {
        self.each(other, usize::saturating_sub)
    }

    fn each(self, other: Self, combine: fn(usize, usize) -> usize) -> Self {
        Self {
            disks: combine(self.disks, other.disks),
            machines: combine(self.machines, other.machines),
            zones: combine(self.zones, other.zones),
        }
    }

    fn count(servers: &[Position<'_>], unknown_is_shared: bool) -> Self {
        let share_machine = |a: &Position<'_>, b: &Position<'_>| {
            a.hardware.zip(b.hardware).map_or(unknown_is_shared, |(a, b)| a.machine == b.machine)
        };
        let share_disk = |a: &Position<'_>, b: &Position<'_>| {
            let disks = a.hardware.zip(b.hardware).and_then(|(a, b)| a.disk.as_ref().zip(b.disk.as_ref()));
            share_machine(a, b) && disks.map_or(unknown_is_shared, |(a, b)| a == b)
        };
        let share_zone = |a: &Position<'_>, b: &Position<'_>| {
            a.spot.zone == b.spot.zone && (a.spot.zone.is_some() || share_machine(a, b))
        };
        Self {
            disks: distinct(servers, share_disk),
            machines: distinct(servers, share_machine),
            zones: distinct(servers, share_zone),
        }
    }
}

/// How many servers share nothing with any server before them.
fn distinct(servers: &[Position<'_>], share: impl Fn(&Position<'_>, &Position<'_>) -> bool) -> usize {
    let is_new = |(at, server): &(usize, &Position<'_>)| !servers.iter().take(*at).any(|other| share(server, other));
    servers.iter().enumerate().filter(is_new).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::position::tests::{positions, servers};

    #[test]
    fn what_is_not_told_is_not_counted_on() {
        for (places, at_least, at_most) in [
            ([["", "m", "x"], ["", "m", "y"], ["", "n", "x"]], (3, 2, 2), (3, 2, 2)),
            ([["a", "m", "x"], ["a", "m", "x"], ["a", "n", "x"]], (2, 2, 1), (2, 2, 1)),
            ([["a", "m", "x"], ["b", "m", "x"], ["c", "m", ""]], (1, 1, 3), (2, 1, 3)),
            ([["", "m", "x"], ["", "n", "x"], ["", "", ""]], (2, 2, 2), (3, 3, 3)),
            ([["", "", ""]; 3], (1, 1, 1), (3, 3, 3)),
        ] {
            let servers = servers(&places);
            let counted = [Domains::at_least, Domains::at_most].map(|count| count(&positions(&servers)));
            assert_eq!(counted.map(|of| (of.disks, of.machines, of.zones)), [at_least, at_most], "{places:?}");
        }
    }
}
