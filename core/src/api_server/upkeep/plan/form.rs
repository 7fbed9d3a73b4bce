//! The forms of a blob, and what the fragments of one are worth.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{count_distinct, matching};
use crate::redundancy::copies::Copies;
use crate::redundancy::erasure::{Code, Holder, Layout, Shard};
use crate::redundancy::placement::domains::Domains;
use crate::redundancy::placement::position::Position;

/// A code, or whole copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::api_server::upkeep) struct Form(pub(in crate::api_server::upkeep) Option<Code>);

impl Form {
    pub(in crate::api_server::upkeep) fn from_holder(holder: &Holder) -> Self {
        Self(holder.shard.map(Shard::code))
    }

    /// The forms of these fragments, copies first.
    pub(in crate::api_server::upkeep) fn all_of(holders: &[Holder]) -> impl Iterator<Item = Self> + use<> {
        holders.iter().map(Self::from_holder).collect::<BTreeSet<_>>().into_iter()
    }

    pub(in crate::api_server::upkeep) fn is_any_readable(holders: &[Holder]) -> bool {
        Self::all_of(holders).any(|form| form.is_readable(holders))
    }

    pub(in crate::api_server::upkeep) fn has(self, holder: &Holder) -> bool {
        Self::from_holder(holder) == self
    }

    pub(in crate::api_server::upkeep) fn among(self, holders: &[Holder]) -> impl Iterator<Item = &Holder> {
        holders.iter().filter(move |holder| self.has(holder))
    }

    /// How many fragments a read needs.
    pub(in crate::api_server::upkeep) fn needed(self) -> usize {
        self.0.map_or(1, Code::data)
    }

    /// How many fragments there are in a cluster that is large enough.
    pub(in crate::api_server::upkeep) fn most(self, copies: Copies) -> usize {
        self.0.map_or(copies.most(), Code::total)
    }

    /// The length of each fragment of a blob of this length.
    pub(in crate::api_server::upkeep) fn fragment_bytes(self, size_bytes: u64) -> u64 {
        self.0.map_or(size_bytes, |code| Layout::new(code, size_bytes).shard_bytes())
    }

    pub(super) fn is_readable(self, holders: &[Holder]) -> bool {
        count_distinct(self.among(holders).map(|holder| holder.shard)) >= self.needed()
    }

    /// Whether these are all fragments of the form and nothing else, each on a server of its own.
    pub(in crate::api_server::upkeep) fn is_exactly(self, holders: &[Holder], copies: Copies) -> bool {
        holders.len() == self.most(copies) && matching::one_a_server(self.among(holders)).len() == holders.len()
    }

    /// The fragments that count for what is survived. A shard that exists twice counts once.
    pub(in crate::api_server::upkeep) fn distinct(self, holders: &[Holder]) -> Vec<Holder> {
        matching::with_other_shards(matching::one_a_server(self.among(holders)), self.among(holders))
    }

    /// How many servers must fail at least until the form cannot be read. It is as good as this many copies.
    pub(in crate::api_server::upkeep) fn worth(self, holders: &[Holder]) -> usize {
        let (fragments, mut by_server) = (self.distinct(holders), BTreeMap::<_, usize>::new());
        fragments.iter().for_each(|holder| *by_server.entry(&holder.server).or_default() += 1);
        let mut counts: Vec<_> = by_server.into_values().collect();
        counts.sort_unstable();
        (1..=counts.len()).filter(|left| counts[..*left].iter().sum::<usize>() >= self.needed()).count()
    }

    /// The same for disks, machines and zones, with a different fragment at each position.
    pub(in crate::api_server::upkeep) fn spread(self, positions: &[Position<'_>]) -> Domains {
        // Where some servers do not tell their hardware, the order could matter. Then fragments could move in circles.
        let mut positions = positions.to_vec();
        positions.sort_by_key(Position::address);
        Domains::to_lose(&positions, self.needed())
    }
}
