//! The figures of one count of all blobs.
//!
//! A count also meets blobs whose last copy is still on its way, or that another API server is repairing. Nothing that
//! this server does later would start a new count for them. So the blobs with too few copies are remembered, and their
//! figures are corrected whenever the audit sees them again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::address::ServerAddress;
use crate::api_server::upkeep::report::Tally;
use crate::catalog::BlobId;
use crate::membership::{Membership, Trust};
use crate::placement::domains::Domains;
use crate::placement::position::{OwnedPosition, Position};
use crate::time::Instant;

/// How many blobs with too few copies are remembered. If there are more, repairs make copies, and a new count follows.
const MOST_REMEMBERED: usize = 10_000;

/// What the audit has seen of one blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sighting {
    /// How many live servers have confirmed a copy.
    pub(super) copies: usize,
    pub(super) wanted: usize,
    /// Whether silent servers may have more.
    pub(super) awaits_others: bool,
    pub(super) spread: Domains,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Census {
    tally: Tally,
    /// The number of blobs that have a copy, by how far their copies are spread.
    spreads: BTreeMap<Domains, u64>,
    /// The servers that have confirmed copies.
    holders: BTreeMap<ServerAddress, OwnedPosition>,
    /// Members that were sick or did not answer, so that their copies are not counted.
    pub(super) unheard: BTreeSet<ServerAddress>,
    /// Blobs with too few copies, and whether a second look was scheduled for each.
    short: BTreeMap<BlobId, (Sighting, bool)>,
    /// How many blobs need a repair, and their size.
    pub(super) to_repair: u64,
    pub(super) bytes_to_repair: u64,
}

impl Census {
    pub(super) const fn tally(&self) -> &Tally {
        &self.tally
    }

    pub(super) fn count(&mut self, blob: BlobId, seen: Sighting) {
        self.add(seen);
        if seen.copies < seen.wanted && self.short.len() < MOST_REMEMBERED {
            self.short.insert(blob, (seen, false));
        }
    }

    pub(super) fn note_holder(&mut self, holder: Position<'_>) {
        if !self.holders.contains_key(holder.address()) {
            self.holders.insert(holder.address().clone(), holder.keep());
        }
    }

    /// The audit has seen this blob again. `None`: it belongs to no version any more.
    pub(super) fn correct(&mut self, blob: BlobId, seen: Option<Sighting>) {
        let Some((before, is_scheduled)) = self.short.remove(&blob) else { return };
        self.tally.uncount(before.copies, before.wanted, before.awaits_others);
        if let Some(blobs) = self.spreads.get_mut(&before.spread).filter(|_| before.copies > 0) {
            *blobs -= 1;
        }
        let Some(seen) = seen else { return };
        self.add(seen);
        if seen.copies < seen.wanted {
            self.short.insert(blob, (seen, is_scheduled));
        }
    }

    /// Whether to look at this blob again, now that its repair has ended. This is true once for each blob: the look
    /// may start another repair.
    pub(super) fn takes_second_look(&mut self, blob: BlobId) -> bool {
        self.short.get_mut(&blob).is_some_and(|(_, is_scheduled)| !core::mem::replace(is_scheduled, true))
    }

    /// Over how many disks, machines and zones each blob is spread at least; `None` if no blob has a copy. Holders that
    /// have failed since the count are assumed to have hit the same blob.
    pub(super) fn least_spread(&self, now: Instant, membership: &Membership) -> Option<Domains> {
        let spreads = self.spreads.iter().filter(|(_, blobs)| **blobs > 0);
        let least = spreads.map(|(spread, _)| *spread).reduce(Domains::least)?;
        let has_failed = |server: &ServerAddress| {
            let member = membership.member(server);
            member.is_none_or(|member| {
                member.health().trust(now) == Trust::Sick || member.health().sick_by_own_word().is_some()
            })
        };
        let failed = self.holders.iter().filter(|(server, _)| has_failed(server));
        let failed: Vec<_> = failed.map(|(_, holder)| holder.get()).collect();
        Some(least.without(Domains::at_most(&failed)))
    }

    fn add(&mut self, seen: Sighting) {
        self.tally.count(seen.copies, seen.wanted, seen.awaits_others);
        if seen.copies > 0 {
            *self.spreads.entry(seen.spread).or_default() += 1;
        }
    }
}
