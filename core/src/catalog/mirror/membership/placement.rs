//! Chooses where copies are filled, and which are retired. One copy is filled at a time.
//!
//! A member is *settled* if its site works, is wanted and has room. Any other member stays until a settled one has taken its place.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::{MOST_DOUBLINGS, Membership, MirrorEffect, RETRY_AFTER, Room, SiteId, SiteRole, SiteState};
use crate::base::address::DiskId;
use crate::base::time::Instant;
use crate::catalog::mirror::epoch::{CopyId, Voters};
use crate::catalog::mirror::status::{CopyStatus, FillStatus, MirrorStatus};
use crate::redundancy::placement::hardware::HardwareName;

impl Membership {
    /// Whether a member has had to use its reserve.
    #[must_use]
    pub fn is_short_of_room(&self) -> bool {
        self.member_sites().any(|state| state.room == Some(Room::Short))
    }

    /// Whether writes that add data are allowed. A full member does not prevent them if it can move to another site.
    #[must_use]
    pub fn accepts_objects(&self, now: Instant) -> bool {
        !self.is_short_of_room()
            || self.filling.is_some()
            || self.settled().count() >= self.wanted_copies.max(1)
            || self.candidates(now).any(|(_, state)| self.may_be_responsive(now, state))
    }

    /// The status, without what only the driver knows, such as the counters and the progress of a filling.
    #[must_use]
    pub fn status(&self, now: Instant, directory: impl Fn(SiteId) -> String) -> MirrorStatus {
        let describe = |id: SiteId| {
            let state = self.sites.get(&id).filter(|state| state.site.is_healthy && !self.has_failed)?;
            Some(CopyStatus { directory: directory(id), disk: state.site.disk })
        };
        // A start does not trust a new member before a quorum has an epoch that names it. Until then, it counts as being filled.
        let (confirmed, unconfirmed): (Vec<_>, Vec<_>) =
            self.members.iter().partition(|(copy, _)| self.confirmed.members.contains(copy));
        let sites: BTreeSet<_> = confirmed.into_iter().map(|(_, site)| *site).collect();
        let copies: Vec<_> = sites.iter().copied().filter_map(describe).collect();
        let states = sites.iter().filter_map(|site| self.sites.get(site));
        let healthy = states.filter(|state| state.site.is_healthy && !self.has_failed);
        let survives = healthy.map(|state| &state.site.device).collect::<BTreeSet<_>>().len().saturating_sub(1);
        let filling = self.filling.map(|(_, site)| site).or(unconfirmed.first().map(|(_, site)| **site));
        let filling = filling.and_then(describe);
        let while_running = self.devices_that_may_fail(now, |voters, left| self.is_quorum(voters, left));
        let while_stopped = self.devices_that_may_fail(now, Voters::is_start_quorum);
        MirrorStatus {
            wanted_copies: self.wanted_copies,
            copies,
            filling: filling.map(|copy| FillStatus { copy, copied_bytes: 0, total_bytes: 0 }),
            survives,
            survives_with_writes: survives.min(while_running),
            survives_while_stopped: survives.min(while_stopped),
            voters: self.possible_voters().flat_map(|voters| &voters.disks).copied().collect(),
            ..MirrorStatus::default()
        }
    }

    /// How many devices may fail, whichever they are, so that the disks that are left are enough for all possible voters.
    fn devices_that_may_fail(&self, now: Instant, is_enough: impl Fn(&Voters, &BTreeSet<DiskId>) -> bool) -> usize {
        // Until this term has an epoch, the next start may adopt one that this start has not seen.
        if self.confirmed.number.term < self.ballot.reserved_term {
            return 0;
        }
        let survived_by = |voters: &Voters| {
            // In the worst case, the devices with the most votes fail first.
            let mut devices = self.votes_by_device(now, voters);
            let mut survived = 0;
            while devices.pop().is_some() && is_enough(voters, &devices.iter().flatten().copied().collect()) {
                survived += 1;
            }
            survived
        };
        self.possible_voters().map(survived_by).min().unwrap_or_default()
    }

    /// The working voters of each device. The device that counts the most is the last.
    fn votes_by_device(&self, now: Instant, voters: &Voters) -> Vec<BTreeSet<DiskId>> {
        let mut by_device = BTreeMap::<&HardwareName, BTreeSet<DiskId>>::new();
        for state in self.sites.values().filter(|state| self.may_be_responsive(now, state)) {
            let vote = state.site.disk.filter(|disk| voters.disks.contains(disk));
            by_device.entry(&state.site.device).or_default().extend(vote);
        }
        let mut devices: Vec<_> = by_device.into_values().collect();
        devices.sort_by_key(|disks| (disks.len(), voters.tie_breaker.is_some_and(|disk| disks.contains(&disk))));
        devices
    }

    /// Call this only while a quorum has the latest epoch, because a copy that an older epoch names must not be deleted.
    pub(super) fn place_copies(&mut self, now: Instant, effects: &mut Vec<MirrorEffect>) {
        if let Some(copy) = self.member_to_retire() {
            return self.drop_member(now, copy, effects);
        }
        let site_to_fill = if self.filling.is_none() { self.site_to_fill(now) } else { None };
        let is_complete = self.settled().count() >= self.attainable_copies();
        let is_obsolete = |_: &CopyId, site: &mut SiteId| is_complete || Some(*site) == site_to_fill;
        for (copy, site) in self.stale.extract_if(.., is_obsolete) {
            effects.push(MirrorEffect::Delete(site, copy));
        }
        if let Some(site) = site_to_fill {
            let copy = CopyId { term: self.ballot.reserved_term, number: self.copies_begun };
            self.copies_begun += 1;
            self.filling = Some((copy, site));
            effects.push(MirrorEffect::Fill(site, copy));
        }
    }

    pub(super) fn member_sites(&self) -> impl Iterator<Item = &SiteState> {
        self.members.values().filter_map(|site| self.sites.get(site))
    }

    fn settled(&self) -> impl Iterator<Item = &SiteState> {
        self.member_sites().filter(|state| is_settled(state))
    }

    fn wanted_sites(&self) -> impl Iterator<Item = &SiteState> {
        self.sites.values().filter(|state| state.site.role != SiteRole::Unwanted)
    }

    /// The wanted number of copies, or less if there are too few sites.
    fn attainable_copies(&self) -> usize {
        self.wanted_copies.min(self.wanted_sites().count()).max(1)
    }

    fn settled_on(&self, device: &HardwareName) -> usize {
        self.settled().filter(|state| state.site.device == *device).count()
    }

    /// The sites that could take a copy.
    fn candidates(&self, now: Instant) -> impl Iterator<Item = (&SiteId, &SiteState)> {
        // A second copy on one device protects only against damaged pages. It is made if the devices are fewer than the copies.
        let devices: BTreeSet<_> = self.wanted_sites().map(|state| &state.site.device).collect();
        let may_share_device = devices.len() < self.wanted_copies;
        self.sites.iter().filter(move |(id, state)| {
            let pause = RETRY_AFTER * 2_u32.pow(state.failures_in_a_row.min(MOST_DOUBLINGS));
            state.site.role != SiteRole::Unwanted
                && state.room == Some(Room::Plenty)
                && state.failed_at.is_none_or(|at| now >= at + pause)
                && !self.members.values().any(|site| site == *id)
                && (may_share_device || self.settled_on(&state.site.device) == 0)
        })
    }

    fn site_to_fill(&self, now: Instant) -> Option<SiteId> {
        let rank = |state: &SiteState| (self.settled_on(&state.site.device), state.site.role);
        let candidates = self.candidates(now).filter(|(_, state)| self.may_be_responsive(now, state));
        // Among equals, one that has stored the ballot is better than waiting for one that may be frozen.
        let (id, best) = candidates.min_by_key(|(_, state)| (rank(state), !self.is_responsive(state)))?;
        let is_improvement = |member: &SiteState| self.rank_of_member(member) > rank(best);
        let settled = self.settled().count();
        // A surplus member is about to be retired, and may be the one that a new copy would improve on.
        let is_needed =
            settled < self.wanted_copies || (settled == self.wanted_copies && self.settled().any(is_improvement));
        (is_needed && self.is_responsive(best)).then_some(*id)
    }

    /// A lower rank is better: how many other members share its device, and its role.
    fn rank_of_member(&self, member: &SiteState) -> (usize, SiteRole) {
        (self.settled_on(&member.site.device).saturating_sub(1), member.site.role)
    }

    fn member_to_retire(&self) -> Option<CopyId> {
        let settled = self.settled().count();
        if settled < self.attainable_copies() {
            return None;
        }
        // A member that has just failed must not take the place of one that works.
        if !self.settled().all(|state| self.is_responsive(state)) {
            return None;
        }
        let state_of = |site: &SiteId| self.sites.get(site).filter(|state| is_settled(state));
        if let Some((copy, _)) = self.members.iter().find(|(_, site)| state_of(site).is_none()) {
            return Some(*copy);
        }
        let worst = self.members.iter().max_by_key(|(_, site)| state_of(site).map(|state| self.rank_of_member(state)));
        worst.filter(|_| settled > self.wanted_copies).map(|(copy, _)| *copy)
    }
}

fn is_settled(state: &SiteState) -> bool {
    state.site.is_healthy && state.site.role != SiteRole::Unwanted && state.room != Some(Room::Short)
}
