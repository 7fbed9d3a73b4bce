//! The figures of one count of all blobs.
//!
//! A count also meets blobs whose last copy is still on its way, or that another API server is repairing. Nothing that
//! this server does later would start a new count for them. So the blobs with too few copies are remembered, and their
//! figures are corrected whenever the check sees them again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde_json::Value;

use super::findings::Findings;
use super::verdict::{BlobStatus, Verdict};
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::report::{Amount, CodingTally, Tally};
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::cluster::membership::{Membership, Trust};
use crate::object::BlobId;
use crate::redundancy::placement::domains::Domains;
use crate::redundancy::placement::position::{OwnedPosition, Position};

/// How many blobs with too few copies are remembered. If there are more, repairs make copies, and a new count follows.
const MOST_REMEMBERED: usize = 10_000;
/// If more blobs need a repair, the other API servers count for themselves, and so take part in the repairs.
const MOST_SHARED: usize = 100;

#[derive(Debug, Clone, Default)]
pub(super) struct Census {
    /// The number of blobs, by what was seen of them. None is zero.
    statuses: BTreeMap<BlobStatus, u64>,
    /// The servers that have confirmed copies.
    holders: BTreeMap<ServerAddress, OwnedPosition>,
    /// Members that were sick or did not answer, so that their copies are not counted.
    pub(super) unheard: BTreeSet<ServerAddress>,
    /// Blobs with too few copies, and whether a second look was scheduled for each.
    short: BTreeMap<BlobId, (BlobStatus, bool)>,
    /// How many blobs need a repair, and their size.
    pub(super) to_repair: u64,
    pub(super) bytes_to_repair: u64,
    /// The first of these blobs.
    pub(super) suspects: Vec<BlobId>,
    /// The blobs that are not in their wanted form, and those of them that lack room.
    pub(super) to_convert: Amount,
    pub(super) blocked: Amount,
    /// The last blob that was counted.
    pub(super) reached: Option<BlobId>,
}

impl Census {
    pub(super) fn tally(&self) -> Tally {
        let mut tally = Tally::default();
        for (BlobStatus { copies, wanted, awaits_others, .. }, blobs) in &self.statuses {
            tally.blobs += blobs;
            *tally.by_copies.entry(*copies).or_default() += blobs;
            tally.short += blobs * u64::from(copies < wanted);
            tally.without_copy += blobs * u64::from(*copies == 0);
            tally.awaited += blobs * u64::from(copies < wanted && *awaits_others);
        }
        tally
    }

    pub(super) fn coding(&self) -> CodingTally {
        let mut tally = CodingTally::default();
        for (seen, blobs) in &self.statuses {
            tally.lack_room += blobs * u64::from(seen.lacks_room);
            let Some(code) = seen.code else { continue };
            *tally.by_code.entry(code).or_default() += blobs;
            tally.short += blobs * u64::from(seen.copies < seen.wanted);
            match seen.copies.checked_sub(1) {
                Some(spare) => *tally.by_spare.entry(spare).or_default() += blobs,
                None => tally.unreadable += blobs,
            }
        }
        tally
    }

    const fn needs_conversion(&mut self, size_bytes: u64, is_blocked: bool) {
        self.to_convert.count(size_bytes);
        if is_blocked {
            self.blocked.count(size_bytes);
        }
    }

    fn needs_repair(&mut self, blob: BlobId, size_bytes: u64) {
        self.to_repair += 1;
        self.bytes_to_repair += size_bytes;
        if self.can_be_shared() {
            self.suspects.push(blob);
        }
    }

    pub(super) const fn can_be_shared(&self) -> bool {
        self.to_repair <= MOST_SHARED as u64
    }

    /// All that another API server would have learned from a count of its own.
    pub(super) fn findings(&self, context: &UpkeepContext<'_>) -> Value {
        let with_status = |blob: &BlobId| self.short.get(blob).map(|(status, _)| (*blob, *status));
        let findings = Findings {
            statuses: self.statuses.iter().map(|(status, blobs)| (*status, *blobs)).collect(),
            suspects: self.suspects.clone(),
            short: self.suspects.iter().filter_map(with_status).collect(),
            holders: self.holders.keys().cloned().collect(),
            absent_holders: context.state.absent_holders.iter().cloned().collect(),
            uploaders: context.state.uploaders.iter().copied().collect(),
            to_convert: self.to_convert,
            blocked: self.blocked,
        };
        findings.into_json()
    }

    /// Takes over the [findings](Self::findings) of another API server. `None` if they are malformed.
    pub(super) fn adopt(findings: &Value, context: &mut UpkeepContext<'_>) -> Option<Self> {
        let findings = Findings::from_json(findings)?;
        let mut census = Self {
            statuses: findings.statuses.into_iter().collect(),
            suspects: findings.suspects,
            short: findings.short.into_iter().map(|(blob, status)| (blob, (status, false))).collect(),
            to_convert: findings.to_convert,
            blocked: findings.blocked,
            ..Self::default()
        };
        let membership = context.membership;
        for holder in &findings.holders {
            census.note_holder(membership.position(holder));
        }
        let is_absent =
            |server: &ServerAddress| membership.member(server).is_none() && !membership.is_forgotten(server);
        context.state.absent_holders.extend(findings.absent_holders.into_iter().filter(is_absent));
        context.state.uploaders.extend(findings.uploaders);
        Some(census)
    }

    pub(super) fn count(&mut self, verdict: &Verdict) {
        let Verdict { blob, seen, .. } = *verdict;
        if let Some(job) = &verdict.job {
            self.needs_repair(blob, job.size_bytes);
        }
        if let Some(size_bytes) = verdict.bytes_to_convert {
            self.needs_conversion(size_bytes, seen.lacks_room);
        }
        self.reached = Some(blob);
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

    /// The check has seen this blob again. `None`: it belongs to no version any more.
    pub(super) fn correct(&mut self, blob: BlobId, seen: Option<BlobStatus>) {
        let Some((before, is_scheduled)) = self.short.remove(&blob) else { return };
        self.statuses.entry(before).and_modify(|blobs| *blobs -= 1);
        self.statuses.retain(|_, blobs| *blobs > 0);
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

    /// How many disks, machines or zones must fail at least for a blob to be lost; `None` if none is readable. Holders that
    /// have failed since the count are assumed to have hit the same blob.
    pub(super) fn least_spread(&self, now: Instant, membership: &Membership) -> Option<Domains> {
        let least =
            self.statuses.keys().filter(|seen| seen.copies > 0).map(|seen| seen.spread).reduce(Domains::least)?;
        let failed = self.failed_holders(now, membership).filter_map(|server| self.holders.get(server));
        let failed: Vec<_> = failed.map(OwnedPosition::get).collect();
        Some(least.without(Domains::at_most(&failed)))
    }

    /// The servers that have confirmed copies, and are sick or gone now.
    pub(super) fn failed_holders(&self, now: Instant, membership: &Membership) -> impl Iterator<Item = &ServerAddress> {
        self.holders.keys().filter(move |server| {
            let is_sick = membership.member(server).is_none_or(|member| {
                member.health().trust(now) == Trust::Sick || member.health().sick_by_own_word().is_some()
            });
            is_sick || membership.is_silent(now, server)
        })
    }

    /// The figures that are left at least after some losses. Each has taken a copy or a shard from at most this many blobs.
    pub(super) fn after(&self, losses: impl Iterator<Item = u64>) -> Self {
        let mut statuses = self.statuses.clone();
        for affected in losses {
            // It is not known which blobs were hit, so the loss is taken from those of each status.
            for (status, blobs) in core::mem::take(&mut statuses) {
                let hit = blobs.min(affected);
                let weaker = BlobStatus { copies: status.copies.saturating_sub(1), ..status };
                *statuses.entry(weaker).or_default() += hit;
                *statuses.entry(status).or_default() += blobs - hit;
            }
            statuses.retain(|_, blobs| *blobs > 0);
        }
        Self { statuses, ..Self::default() }
    }

    fn add(&mut self, seen: BlobStatus) {
        *self.statuses.entry(seen).or_default() += 1;
    }
}
