//! Counts failure domains: over how many disks, machines and zones some servers are spread.

use alloc::vec::Vec;

use super::position::Position;

/// A number of disks, of machines and of zones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Domains {
    pub(crate) disks: usize,
    pub(crate) machines: usize,
    pub(crate) zones: usize,
}

/// Whether two servers fail together.
type Share<'a> = &'a dyn Fn(&Position<'_>, &Position<'_>) -> bool;

impl Domains {
    pub(crate) const ONE: Self = Self { disks: 1, machines: 1, zones: 1 };

    /// How many these servers have for certain. One that does not tell its hardware may share it with any other.
    pub(crate) fn at_least(servers: &[Position<'_>]) -> Self {
        Self::count(true, |share| distinct(servers, share))
    }

    /// How many these servers may have. One that does not tell its hardware may have its own.
    pub(crate) fn at_most(servers: &[Position<'_>]) -> Self {
        Self::count(false, |share| distinct(servers, share))
    }

    /// How many have to fail at least before fewer than `needed` of these servers are left.
    pub(crate) fn to_lose(servers: &[Position<'_>], needed: usize) -> Self {
        Self::count(true, |share| {
            let mut sizes = group_sizes(servers, share);
            sizes.sort_unstable();
            // The largest groups fail first, so the smallest ones are left.
            (1..=sizes.len()).filter(|left| sizes.iter().take(*left).sum::<usize>() >= needed).count()
        })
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

    fn count(unknown_is_shared: bool, count: impl Fn(Share<'_>) -> usize) -> Self {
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
        Self { disks: count(&share_disk), machines: count(&share_machine), zones: count(&share_zone) }
    }
}

/// How many servers share nothing with any server before them.
fn distinct(servers: &[Position<'_>], share: Share<'_>) -> usize {
    let is_new = |(at, server): &(usize, &Position<'_>)| !servers.iter().take(*at).any(|other| share(server, other));
    servers.iter().enumerate().filter(is_new).count()
}

/// The sizes of the groups that fail together. A server that may belong to several joins the largest.
fn group_sizes(servers: &[Position<'_>], share: Share<'_>) -> Vec<usize> {
    let mut groups: Vec<Vec<&Position<'_>>> = Vec::new();
    for server in servers {
        let possible = groups.iter_mut().filter(|group| group.iter().any(|other| share(server, other)));
        match possible.max_by_key(|group| group.len()) {
            Some(group) => group.push(server),
            None => groups.push([server].into()),
        }
    }
    groups.iter().map(Vec::len).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::redundancy::placement::position::tests::{any_servers, positions, servers};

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

    proptest! {
        #[test]
        fn a_blob_with_copies_is_lost_with_the_last_domain(servers in any_servers()) {
            prop_assert_eq!(Domains::to_lose(&positions(&servers), 1), Domains::at_least(&positions(&servers)));
        }

        #[test]
        fn no_fewer_machines_take_too_many_shards(on in prop::collection::vec(0_usize..4, 0..10), needed in 1_usize..7) {
            let places: Vec<_> = on.iter().map(|machine| ["", ["m", "n", "o", "p"][*machine], ""]).collect();
            let is_fatal = |failed: &u8| on.iter().filter(|machine| failed & (1 << **machine) == 0).count() < needed;
            let fewest = (0..16).filter(is_fatal).map(u8::count_ones).min().unwrap();
            prop_assert_eq!(Domains::to_lose(&positions(&servers(&places)), needed).machines, fewest as usize);
        }
    }
}
