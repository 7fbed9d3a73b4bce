//! Keeps the members and the voters of a running mirror up to date. `membership/placement.rs` chooses the sites.
//!
//! | event                                   | ballot that is issued                 | commits are acknowledged     |
//! |-----------------------------------------|---------------------------------------|------------------------------|
//! | the start                               | the old epoch, with a new term        | not yet                      |
//! | a quorum has stored that                | the first epoch of the term           | once a quorum has it         |
//! | a member fails, or is no longer needed  | an epoch without it                   | once a quorum has it         |
//! | a copy is filled                        | an epoch with it                      | as before                    |
//! | disks join, return or leave             | a probe: an epoch with no change      | as before                    |
//! | the new voters have stored that         | an epoch with the old and new voters  | as before                    |
//! | only half of the voters respond         | the same, with that half as the new   | as before                    |
//! | quorums of both have stored that        | an epoch with only the new voters     | as before                    |
//!
//! A *quorum* is a majority of the voters, or exactly half of them if that is also half of the store's disks. Such a half could not
//! start again, so it makes itself the only voters. One change of the voters is issued at a time, and none is withdrawn. So if two
//! disks hang in turn, they cannot each record that the other has no vote.
//!
//! A change that names only hanging disks would never end. An idle disk can hang unnoticed, and disks that hang together are reported
//! one by one. So the new voters must have stored a ballot that was issued after the last news about any disk. If there is none, a
//! *probe* is issued first.
//!
//! A start may adopt any epoch that was issued, even if only one disk has it. That is safe, because a copy gets all commits from
//! before the first epoch that names it, until a quorum has an epoch that does not.
//!
//! The driver must keep these rules. `lode-sim --mirror` checks the result.
//!
//! - Write a commit to a database file only once it could be acknowledged. While commits are blocked, the next start may choose
//!   the journal of a member that never had it, and that journal would not fit the database file.
//! - Announce all sites of a start before the first answer. A member at an unknown site would be retired.
//! - Report a filling that stands still as failed, because no other copy is filled until it ends.

mod placement;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use super::epoch::{Ballot, BallotNumber, CopyId, Epoch, EpochNumber, Voters};
use super::start::Opening;
use crate::base::address::DiskId;
use crate::base::time::Instant;
use crate::redundancy::placement::hardware::HardwareName;

/// How long until a site that has failed is tried again. For copies, this doubles with each failure in a row.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const MOST_DOUBLINGS: u32 = 8;

/// Failures of a site's copies that are further apart are not in a row.
const FAILURES_EXPIRE_AFTER: Duration = Duration::from_secs(2 * 3600);

/// A site that takes longer for a ballot counts as hanging.
const BALLOT_TIMEOUT: Duration = Duration::from_secs(5);

/// Names a site during one run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SiteId(pub usize);

/// A directory that can hold a copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Site {
    /// `None` for a catalog directory, which does not vote.
    pub disk: Option<DiskId>,
    /// Sites with the same name fail together.
    pub device: HardwareName,
    pub role: SiteRole,
    /// False while the data server of its disk reports a fault.
    pub is_healthy: bool,
}

/// Whether a site should hold a copy. The best comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SiteRole {
    Preferred,
    Allowed,
    /// A copy that is here moves away. For example, its disk is being drained.
    Unwanted,
}

/// The free space of a site. The files of stale copies count as free, because [`MirrorEffect::Fill`] removes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Room {
    /// A new copy fits.
    Plenty,
    /// A new copy does not fit, but one that is there can go on.
    Little,
    /// The copy that is there has had to use its reserve.
    Short,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MirrorInput {
    /// A site was added, or has changed.
    SiteChanged(SiteId, Site),
    /// The disk of this site has left the store.
    SiteRemoved(SiteId),
    /// The data disks of the store, including those that are absent, but not those that are being drained. A voter that is not
    /// among them loses its vote. That takes a quorum of the old voters, so a disk must be left out here before it is taken away.
    DisksChanged(BTreeSet<DiskId>),
    RoomMeasured(SiteId, Room),
    /// Completes [`MirrorEffect::StoreBallot`]. A ballot that a later one has overtaken needs no answer.
    BallotStored(SiteId, BallotNumber),
    BallotFailed(SiteId),
    /// Completes [`MirrorEffect::Fill`]. The copy has synced all commits so far, and every later commit waits for it.
    CopyFilled(CopyId),
    /// A write to this copy has failed, or has taken too long.
    CopyFailed(CopyId),
    /// Feed this about once a second.
    Tick,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MirrorEffect {
    /// Store this durably, after all earlier ballots for the site.
    StoreBallot(SiteId, Ballot),
    /// Create this copy, and fill it from the members. First remove the site's copies with a lower id, which are all stale. One
    /// with a higher id may be a member by the time that a slow thread gets here.
    Fill(SiteId, CopyId),
    /// Stop reading and writing this copy.
    Drop(CopyId),
    /// Remove the files of this copy. No start can need them any more.
    Delete(SiteId, CopyId),
    /// The last member has failed. Nothing may be read or written any more.
    Fail,
}

#[derive(Debug, Clone)]
struct SiteState {
    site: Site,
    /// `None` until it is measured.
    room: Option<Room>,
    stored: Option<BallotNumber>,
    /// When to send the ballot again, after storing it has failed.
    resend_at: Option<Instant>,
    /// The failures of copies here.
    failures_in_a_row: u32,
    failed_at: Option<Instant>,
}

/// The state machine. Feed it each [`MirrorInput`], and carry out its effects in their order.
#[derive(Debug, Clone)]
pub struct Membership {
    /// With zero, no copy is filled, retired or deleted, and the voters stay.
    wanted_copies: usize,
    sites: BTreeMap<SiteId, SiteState>,
    /// `None` until the driver has named them.
    disks: Option<BTreeSet<DiskId>>,
    members: BTreeMap<CopyId, SiteId>,
    filling: Option<(CopyId, SiteId)>,
    /// Copies that have not been deleted yet. If all members are lost, the newest of them shortens the recovery.
    stale: BTreeMap<CopyId, SiteId>,
    copies_begun: u64,
    /// The latest ballot.
    ballot: Ballot,
    issued_at: Instant,
    /// Whether a quorum has stored the latest ballot.
    is_committed: bool,
    /// Whether the store's disks, or the health of a site, have changed since the latest ballot was issued.
    needs_probe: bool,
    /// The latest epoch that a quorum has stored, or the one that the start has adopted. Once commits were unblocked, the next
    /// start adopts this epoch or a later one.
    confirmed: Epoch,
    blocked: Option<Blocked>,
    has_failed: bool,
}

/// No commit may be acknowledged until a quorum has stored this ballot, or a later one.
#[derive(Debug, Clone, Copy)]
struct Blocked {
    since: Instant,
    needed: BallotNumber,
}

impl Membership {
    /// Begins a new term. `copies` are all that were found, with their sites. Announce the sites next.
    ///
    /// A command that only opens the catalog for a moment passes zero for `wanted_copies`. Members are then dropped if they fail,
    /// but nothing else changes.
    #[must_use]
    pub fn new(now: Instant, opening: Opening, copies: BTreeMap<CopyId, SiteId>, wanted_copies: usize) -> Self {
        let (members, stale) = copies.into_iter().partition(|(copy, _)| opening.members.contains(copy));
        let term = opening.ballot.reserved_term + 1;
        let needed = BallotNumber { reserved_term: term, epoch: EpochNumber { term, step: 0 } };
        Self {
            wanted_copies,
            sites: BTreeMap::new(),
            disks: None,
            members,
            filling: None,
            stale,
            copies_begun: 0,
            confirmed: opening.ballot.epoch.clone(),
            ballot: Ballot { reserved_term: term, epoch: opening.ballot.epoch },
            issued_at: now,
            is_committed: false,
            needs_probe: false,
            blocked: Some(Blocked { since: now, needed }),
            has_failed: false,
        }
    }

    /// Since when commits have been waiting for a quorum. A commit that all members have synced may be acknowledged only while
    /// this is `None`. The same goes for copying it to the database files, in a checkpoint.
    #[must_use]
    pub fn blocked_since(&self) -> Option<Instant> {
        self.blocked.map(|blocked| blocked.since)
    }

    /// The copies that every commit must wait for.
    #[must_use]
    pub const fn members(&self) -> &BTreeMap<CopyId, SiteId> {
        &self.members
    }

    /// Whether this disk may still have a vote or a member. A drained disk must stay in the store for as long as this is true.
    #[must_use]
    pub fn needs(&self, disk: DiskId) -> bool {
        self.blocked.is_some()
            || self.possible_voters().any(|voters| voters.disks.contains(&disk))
            || self.members.values().filter_map(|site| self.sites.get(site)).any(|state| state.site.disk == Some(disk))
    }

    pub fn handle(&mut self, now: Instant, input: MirrorInput) -> Vec<MirrorEffect> {
        let mut effects = Vec::new();
        if self.has_failed {
            return effects;
        }
        match input {
            MirrorInput::SiteChanged(id, site) => self.site_changed(id, site, &mut effects),
            MirrorInput::SiteRemoved(id) => self.site_removed(now, id, &mut effects),
            MirrorInput::DisksChanged(disks) => self.disks_changed(disks),
            MirrorInput::RoomMeasured(id, room) => self.update_site(id, |state| state.room = Some(room)),
            MirrorInput::BallotStored(id, number) => self.update_site(id, |state| {
                state.stored = Some(number);
                state.resend_at = None;
            }),
            MirrorInput::BallotFailed(id) => self.update_site(id, |state| state.resend_at = Some(now + RETRY_AFTER)),
            MirrorInput::CopyFilled(copy) => self.copy_filled(now, copy, &mut effects),
            MirrorInput::CopyFailed(copy) => self.copy_failed(now, copy, &mut effects),
            MirrorInput::Tick => self.resend_ballots(now, &mut effects),
        }
        if !self.has_failed {
            self.advance(now, &mut effects);
        }
        effects
    }

    fn update_site(&mut self, id: SiteId, change: impl FnOnce(&mut SiteState)) {
        if let Some(state) = self.sites.get_mut(&id) {
            change(state);
        }
    }

    fn disks_changed(&mut self, disks: BTreeSet<DiskId>) {
        self.needs_probe |= self.disks.as_ref() != Some(&disks);
        self.disks = Some(disks);
    }

    fn site_changed(&mut self, id: SiteId, site: Site, effects: &mut Vec<MirrorEffect>) {
        if let Some(state) = self.sites.get_mut(&id) {
            self.needs_probe |= state.site.is_healthy != site.is_healthy;
            state.site = site;
            return;
        }
        let state =
            SiteState { site, room: None, stored: None, resend_at: None, failures_in_a_row: 0, failed_at: None };
        self.sites.insert(id, state);
        effects.push(MirrorEffect::StoreBallot(id, self.ballot.clone()));
    }

    fn site_removed(&mut self, now: Instant, id: SiteId, effects: &mut Vec<MirrorEffect>) {
        self.sites.remove(&id);
        if let Some((copy, _)) = self.filling.take_if(|(_, site)| *site == id) {
            effects.push(MirrorEffect::Drop(copy));
        }
        // The last member stays for as long as its files work, so that another copy can be filled from it.
        let member = self.members.iter().find(|(_, site)| **site == id).map(|(copy, _)| *copy);
        if let Some(copy) = member.filter(|_| self.members.len() > 1) {
            self.drop_member(now, copy, effects);
        }
    }

    fn copy_filled(&mut self, now: Instant, copy: CopyId, effects: &mut Vec<MirrorEffect>) {
        if let Some((copy, site)) = self.filling.take_if(|(filling, _)| *filling == copy) {
            self.members.insert(copy, site);
            self.issue_epoch(now, effects);
        }
    }

    fn copy_failed(&mut self, now: Instant, copy: CopyId, effects: &mut Vec<MirrorEffect>) {
        let site = if let Some((_, site)) = self.filling.take_if(|(filling, _)| *filling == copy) {
            effects.push(MirrorEffect::Drop(copy));
            effects.push(MirrorEffect::Delete(site, copy));
            site
        } else {
            let Some(site) = self.members.get(&copy).copied() else { return };
            if self.members.len() == 1 {
                self.has_failed = true;
                return effects.push(MirrorEffect::Fail);
            }
            self.drop_member(now, copy, effects);
            site
        };
        self.update_site(site, |state| {
            let is_in_a_row = state.failed_at.is_some_and(|at| now < at + FAILURES_EXPIRE_AFTER);
            state.failures_in_a_row = if is_in_a_row { state.failures_in_a_row + 1 } else { 0 };
            state.failed_at = Some(now);
        });
    }

    fn drop_member(&mut self, now: Instant, copy: CopyId, effects: &mut Vec<MirrorEffect>) {
        self.stale.extend(self.members.remove_entry(&copy));
        effects.push(MirrorEffect::Drop(copy));
        // Until the term is reserved, commits are blocked anyway, and its first epoch will name the members that are left.
        if self.is_term_reserved() {
            self.issue_epoch(now, effects);
            let since = self.blocked_since().unwrap_or(now);
            self.blocked = Some(Blocked { since, needed: self.ballot.number() });
        }
    }

    const fn is_term_reserved(&self) -> bool {
        self.ballot.epoch.number.term == self.ballot.reserved_term
    }

    fn issue_epoch(&mut self, now: Instant, effects: &mut Vec<MirrorEffect>) {
        let step = if self.is_term_reserved() { self.ballot.epoch.number.step + 1 } else { 0 };
        self.ballot.epoch.number = EpochNumber { term: self.ballot.reserved_term, step };
        self.ballot.epoch.members = self.members.keys().copied().collect();
        self.issued_at = now;
        self.is_committed = false;
        self.needs_probe = false;
        // Catalog directories get it too, although they do not vote. Storing it shows that a site works.
        effects.extend(self.sites.keys().map(|site| MirrorEffect::StoreBallot(*site, self.ballot.clone())));
    }

    fn resend_ballots(&mut self, now: Instant, effects: &mut Vec<MirrorEffect>) {
        for (id, state) in &mut self.sites {
            if state.resend_at.is_some_and(|at| at <= now) {
                state.resend_at = Some(now + RETRY_AFTER);
                effects.push(MirrorEffect::StoreBallot(*id, self.ballot.clone()));
            }
        }
    }

    /// Takes the next step, if a quorum has stored the latest ballot.
    fn advance(&mut self, now: Instant, effects: &mut Vec<MirrorEffect>) {
        if self.blocked.is_some_and(|blocked| self.is_on_quorum(blocked.needed)) {
            self.blocked = None;
        }
        if !self.is_committed {
            if !self.is_on_quorum(self.ballot.number()) {
                return;
            }
            self.is_committed = true;
            self.confirmed = self.ballot.epoch.clone();
        }
        if !self.is_term_reserved() {
            return self.issue_epoch(now, effects);
        }
        if self.ballot.epoch.former_voters.take().is_some() {
            return self.issue_epoch(now, effects);
        }
        if self.wanted_copies == 0 {
            return;
        }
        if let Some(voters) = self.better_voters(now) {
            if self.needs_probe {
                return self.issue_epoch(now, effects);
            }
            self.ballot.epoch.former_voters = Some(core::mem::replace(&mut self.ballot.epoch.voters, voters));
            return self.issue_epoch(now, effects);
        }
        self.place_copies(now, effects);
    }

    /// The voters whose majority the next start may need.
    fn possible_voters(&self) -> impl Iterator<Item = &Voters> {
        self.confirmed.all_voters().chain(self.ballot.epoch.all_voters())
    }

    fn is_on_quorum(&self, number: BallotNumber) -> bool {
        let stored = self.disks_where(|state| state.stored >= Some(number));
        self.ballot.epoch.all_voters().all(|voters| self.is_quorum(voters, &stored))
    }

    /// Whether the server may go on with these disks. Otherwise halves of halves would leave a large store with a single disk.
    fn is_quorum(&self, voters: &Voters, disks: &BTreeSet<DiskId>) -> bool {
        voters.is_start_quorum(disks) || (voters.is_write_quorum(disks) && self.is_half_of_store(disks))
    }

    fn is_half_of_store(&self, disks: &BTreeSet<DiskId>) -> bool {
        self.disks.as_ref().is_none_or(|in_store| 2 * disks.len() >= in_store.len())
    }

    fn disks_where(&self, is_wanted: impl Fn(&SiteState) -> bool) -> BTreeSet<DiskId> {
        self.sites.values().filter(|state| is_wanted(state)).filter_map(|state| state.site.disk).collect()
    }

    /// Whether the site works, and has stored the latest ballot.
    fn is_responsive(&self, state: &SiteState) -> bool {
        state.site.is_healthy && state.stored == Some(self.ballot.number())
    }

    /// Whether the site is responsive, or has not had the time to show it.
    fn may_be_responsive(&self, now: Instant, state: &SiteState) -> bool {
        let may_be_writing = state.resend_at.is_none() && now < self.issued_at + BALLOT_TIMEOUT;
        self.is_responsive(state) || (state.site.is_healthy && may_be_writing)
    }

    /// The voters that the store should have, if they differ from the present ones. A disk that fails keeps its vote while the
    /// others are a majority, so that it can still help a start.
    fn better_voters(&self, now: Instant) -> Option<Voters> {
        let present = &self.ballot.epoch.voters;
        let in_store = self.disks.as_ref()?;
        let responsive = &self.disks_where(|state| self.is_responsive(state)) & in_store;
        let mut voters = Voters::new(&(&present.disks & in_store) | &responsive);
        let could_start = voters.is_start_quorum(&self.disks_where(|state| self.may_be_responsive(now, state)));
        // Without a member, a start would have nothing to open, and the disk with the member would lose its vote for nothing.
        let has_member = self.member_sites().any(|state| self.is_responsive(state));
        if !could_start && has_member && self.is_half_of_store(&responsive) {
            voters = Voters::new(responsive.clone());
        }
        // An epoch that its own voters cannot store would block the next drop of a member.
        (voters != *present && voters.is_start_quorum(&responsive)).then_some(voters)
    }
}
