//! Notices several data servers that announce one address. They count as one, so objects get too few copies.
//!
//! A restart also shows two runs, but one after the other. Here, each is heard long after the other has begun.

use alloc::collections::BTreeMap;

use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::Instant;
use crate::cluster::config::{ApiConfig, Timing};
use crate::cluster::membership::Membership;
use crate::cluster::wire::Heartbeat;

/// How many runs are remembered for an address.
const MOST_RUNS: usize = 16;

/// When each run was first and last heard. It has only addresses whose run has changed lately.
#[derive(Debug, Clone, Default)]
pub(super) struct Twins(BTreeMap<ServerAddress, BTreeMap<Incarnation, (Instant, Instant)>>);

impl Twins {
    /// Call this before the membership hears it.
    pub(super) fn heard(&mut self, now: Instant, heartbeat: &Heartbeat, members: &Membership, config: &ApiConfig) {
        let Heartbeat { address, details: Some(details) } = heartbeat else { return };
        let known = members.member(address).and_then(|member| member.details());
        let is_other_run = known.is_some_and(|known| known.incarnation != details.incarnation);
        if is_other_run && self.0.len() < config.max_members {
            self.0.entry(address.clone()).or_default();
        }
        let Some(runs) = self.0.get_mut(address) else { return };
        let expiry = config.timing.expiry();
        runs.retain(|_, (_, last)| now < *last + expiry);
        if runs.len() < MOST_RUNS || runs.contains_key(&details.incarnation) {
            runs.entry(details.incarnation).or_insert((now, now)).1 = now;
        }
        if !is_other_run && runs.len() == 1 && runs.values().all(|(first, _)| now > *first + expiry) {
            self.0.remove(address);
        }
    }

    pub(super) fn forget(&mut self, address: &ServerAddress) {
        self.0.remove(address);
    }

    /// The addresses that several servers announce, with the number of these.
    pub(super) fn found(&self, timing: &Timing) -> impl Iterator<Item = (&ServerAddress, usize)> {
        self.0.iter().filter_map(move |(address, runs)| {
            let together = runs.values().map(|(first, _)| *first).max()? + timing.heartbeat_period() / 2;
            Some((address, runs.values().filter(|(_, last)| *last >= together).count())).filter(|(_, count)| *count > 1)
        })
    }
}
