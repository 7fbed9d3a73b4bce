//! Which data servers are alive, and which of them can be relied on.
//!
//! A data server becomes a member with its first heartbeat. It stays one until no heartbeat has come for the expiry
//! period: at the exact instant `last heard + expiry` it is no longer a member. What can happen to a member:
//!
//! | state     | heartbeat     | silent for the expiry | bus goes down | bus comes back      |
//! |-----------|---------------|-----------------------|---------------|---------------------|
//! | (unknown) | → live        | -                     | -             | -                   |
//! | live      | live, renewed | → unknown             | kept, frozen  | live, a full period |
//!
//! While the bus is down, silence says nothing about the data servers, so no member expires. When the bus is back,
//! every member has a full expiry period to send a heartbeat.
//!
//! Whether a member gets work depends on how it handles its work ([`Health`]), not on its heartbeats. If more than half
//! of the members look sick at the same time, the problem is probably on our side. They then count only as doubted,
//! except those that report a disk problem themselves.

pub mod former;
mod member;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cell::OnceCell;
use core::time::Duration;

pub use self::member::Member;
use crate::base::address::ServerAddress;
use crate::base::time::{Instant, earliest};
use crate::cluster::health::{Health, Pace, Symptom, Work};
use crate::cluster::wire::{DiskFault, DiskOwner, Heartbeat, HeartbeatDetails, Warnings};
use crate::http::transfer::TransferFailure;
pub use crate::redundancy::copies::Trust;
use crate::redundancy::placement::hardware::{Hardware, HardwareName};
use crate::redundancy::placement::position::Position;
use crate::redundancy::placement::sampler::Sampler;
use crate::redundancy::placement::spread::Spot;

/// The data servers from which an API server has recently received heartbeats. It can be used on its own: feed it
/// heartbeats and the state of the bus, and call [`expire`](Membership::expire) at
/// [`next_deadline`](Membership::next_deadline).
#[derive(Debug, Clone)]
pub struct Membership {
    expiry: Duration,
    max_members: usize,
    members: BTreeMap<ServerAddress, Member>,
    /// The members that accept objects. Built on first use, because members change less often than new blobs arrive.
    /// With it, whether all servers tell their hardware.
    sampler: OnceCell<(Sampler, bool)>,
    /// Ordered by expiry time, then member number. The keys are short because each heartbeat moves one entry.
    expiries: BTreeMap<(Instant, u64), ServerAddress>,
    /// Members that expired and have not come back.
    missed: BTreeMap<ServerAddress, Missed>,
    /// Whether servers may belong to the cluster that were never heard, and are not in `missed` yet.
    pub(crate) awaits_peers: bool,
    /// Servers that were drained or declared lost, until they take part again.
    forgotten: BTreeSet<ServerAddress>,
    /// Servers that send heartbeats but could not join.
    turned_away: BTreeMap<ServerAddress, TurnedAway>,
    joins: u64,
    bus: BusState,
    /// The longest period for which the bus was up, without the current one.
    longest_up: Duration,
    /// How long work usually takes, over all data servers.
    pace: Pace,
    /// The number of members that are sick, judged by their work.
    sick: usize,
    next_probe: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
struct Missed {
    last_heard: Instant,
    is_of_the_seed: bool,
}

/// A server that sends heartbeats and is no member, because it cannot be reached, or it and this one do not accept each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TurnedAway {
    /// Since when.
    pub since: Instant,
    /// When it last tried to join.
    pub last_heard: Instant,
    /// Why.
    pub failure: TransferFailure,
}

/// Whether heartbeats can arrive at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BusState {
    /// The bus is connected.
    Up {
        /// When the connection came up.
        since: Instant,
    },
    /// The bus is not connected.
    Down {
        /// When the connection was lost, or [`Instant::START`] if there never was one.
        since: Instant,
    },
}

/// The effect of a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Heard {
    /// The server was unknown or had expired. It is now a member.
    Joined,
    /// The server was already a member. Its expiry moves.
    Renewed,
    /// The server was already a member, but its process has restarted since the last heartbeat.
    Restarted,
    /// The heartbeat was ignored because the maximum number of members is reached.
    TooMany,
}

impl Membership {
    /// Starts without members and with the bus down. Members expire after `expiry`. There are at most `max_members`.
    #[must_use]
    pub const fn new(expiry: Duration, max_members: usize) -> Self {
        Self {
            expiry,
            max_members,
            members: BTreeMap::new(),
            sampler: OnceCell::new(),
            expiries: BTreeMap::new(),
            missed: BTreeMap::new(),
            awaits_peers: false,
            forgotten: BTreeSet::new(),
            turned_away: BTreeMap::new(),
            joins: 0,
            bus: BusState::Down { since: Instant::START },
            longest_up: Duration::ZERO,
            pace: Pace::UNKNOWN,
            sick: 0,
            next_probe: None,
        }
    }

    /// Handles a heartbeat.
    pub fn heard(&mut self, now: Instant, heartbeat: Heartbeat) -> Heard {
        let Heartbeat { address, details } = heartbeat;
        if !details.as_ref().is_some_and(|details| details.draining) {
            self.forgotten.remove(&address);
        }
        let expires = now + self.expiry;
        let Some(member) = self.members.get_mut(&address) else {
            return self.take_in(now, address, details);
        };
        let heard = if member.is_another_process(details.as_ref()) { Heard::Restarted } else { Heard::Renewed };
        // Renewals are far more frequent than joins, so we reuse the existing key.
        let number = member.number;
        let address = self.expiries.remove(&(member.expires, number)).unwrap_or(address);
        self.expiries.insert((expires, number), address);
        let known = core::mem::take(&mut member.health);
        // A new process starts with a clean record.
        let health = if heard == Heard::Restarted { Health::default() } else { known.clone() };
        self.sick -= usize::from(known.is_sick() && !health.is_sick());
        let (hardware, told_disk) = (member.hardware.take(), member.told_disk.take());
        let renewed = Member { number, last_heard: now, expires, health, details, hardware, told_disk, ..*member };
        if member.weighted() != renewed.weighted() {
            self.sampler.take();
        }
        *member = renewed;
        heard
    }

    /// The bus is connected. Every member gets a full expiry period to send a heartbeat.
    pub fn bus_up(&mut self, now: Instant) {
        self.bus = BusState::Up { since: now };
        self.expiries.clear();
        for (address, member) in &mut self.members {
            member.expires = now + self.expiry;
            self.expiries.insert((member.expires, member.number), address.clone());
        }
    }

    /// The bus is lost. No member expires until it is back.
    pub fn bus_down(&mut self, now: Instant) {
        self.longest_up = self.longest_up(now);
        self.bus = BusState::Down { since: now };
    }

    /// Removes the members that have expired and returns their addresses.
    pub fn expire(&mut self, now: Instant) -> Vec<ServerAddress> {
        let mut expired = Vec::new();
        while let Some(((at, _), _)) = self.expiries.first_key_value()
            && *at <= now
            && self.is_bus_up()
        {
            if let Some((_, address)) = self.expiries.pop_first() {
                if let Some(member) = self.members.remove(&address) {
                    self.sick -= usize::from(member.health.is_sick());
                    self.sampler.take();
                    self.miss(&address, &member);
                }
                expired.push(address);
            }
        }
        assert_eq!(self.members.len(), self.expiries.len(), "every member has exactly one expiry");
        expired
    }

    /// When the next member expires, unless a heartbeat comes first.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let ((at, _), _) = self.expiries.first_key_value()?;
        self.is_bus_up().then_some(*at)
    }

    /// Prefers other servers to this one for a while, or until it completes some work.
    pub fn suspect(&mut self, now: Instant, address: &ServerAddress) {
        self.judge(address, |health, _| health.is_doubted(now, Symptom::StandsStill));
    }

    /// The server works, but [lags](crate::http::transfer::lag).
    pub(crate) fn note_lag(&mut self, now: Instant, address: &ServerAddress) {
        self.judge(address, |health, _| health.lags(now));
    }

    /// Records a failure of the server in work that was not reported with [`work_begins`](Membership::work_begins) and
    /// [`work_ends`](Membership::work_ends).
    pub fn note_failure(&mut self, now: Instant, address: &ServerAddress, failure: &TransferFailure) {
        self.fails(now, address, Work::Read, failure);
    }

    /// The server has been given work. [`work_ends`](Membership::work_ends) or
    /// [`work_withdrawn`](Membership::work_withdrawn) must follow.
    pub fn work_begins(&mut self, now: Instant, address: &ServerAddress, work: Work) {
        self.judge(address, |health, _| health.begins(now, work));
    }

    /// The work of a server has ended, with success or failure, after the time `took`.
    pub fn work_ends(
        &mut self,
        now: Instant,
        address: &ServerAddress,
        work: Work,
        took: Duration,
        outcome: Result<(), &TransferFailure>,
    ) {
        self.judge(address, |health, _| health.ends(work));
        match outcome {
            Ok(()) => {
                self.pace.saw(took);
                self.judge(address, |health, peers| health.succeeds(now, work, Some(took), peers));
            }
            Err(failure) => self.fails(now, address, work, failure),
        }
    }

    /// The caller no longer waits for work that it gave to a server.
    pub fn work_withdrawn(&mut self, address: &ServerAddress, work: Work) {
        self.judge(address, |health, _| health.ends(work));
    }

    /// Records a success whose duration depends on the size of the work, so it says nothing about the speed of the
    /// server.
    pub fn note_success(&mut self, now: Instant, address: &ServerAddress, work: Work) {
        self.judge(address, |health, peers| health.succeeds(now, work, None, peers));
    }

    /// Records the disk state that a server reports with each heartbeat.
    pub fn disk_told(&mut self, now: Instant, address: &ServerAddress, error: Option<DiskFault>) {
        self.judge(address, |health, _| health.says(now, error));
    }

    /// Records what a server reports about its space with each heartbeat.
    pub(crate) fn space_told(&mut self, address: &ServerAddress, dead_bytes: u64, kept_free_bytes: u64) {
        if let Some(member) = self.members.get_mut(address) {
            (member.dead_bytes, member.kept_free_bytes) = (dead_bytes, kept_free_bytes);
        }
    }

    pub(crate) fn warnings_told(&mut self, address: &ServerAddress, warnings: Warnings) {
        if let Some(member) = self.members.get_mut(address) {
            member.warnings = warnings;
        }
    }

    pub(crate) fn owner_told(&mut self, address: &ServerAddress, owner: DiskOwner) {
        if let Some(member) = self.members.get_mut(address) {
            member.owner = owner;
        }
    }

    /// Records the machine and the disk that a server reports with each heartbeat. Volumes that
    /// [share a device](HardwareName::unite) get one name.
    pub fn hardware_told(&mut self, address: &ServerAddress, mut hardware: Option<Hardware>) {
        let Some(member) = self.members.get_mut(address) else { return };
        let united = member.hardware().and_then(|known| known.disk.clone());
        let told = hardware.as_mut().and_then(|told| core::mem::replace(&mut told.disk, united));
        if (&member.hardware, &member.told_disk) == (&hardware, &told) {
            return;
        }
        hardware.iter_mut().for_each(|hardware| hardware.disk.clone_from(&told));
        let machine = hardware.as_ref().map(|hardware| hardware.machine.clone());
        (member.hardware, member.told_disk) = (hardware, told);
        self.sampler.take();
        let disks =
            self.members.values_mut().filter_map(|member| member.hardware.as_mut().zip(member.told_disk.clone()));
        let (all, mut names): (Vec<_>, Vec<_>) =
            disks.filter(|(other, _)| Some(&other.machine) == machine.as_ref()).unzip();
        HardwareName::unite(&mut names);
        all.into_iter().zip(names).for_each(|(hardware, name)| hardware.disk = Some(name));
    }

    /// Removes a member, which is not missed. Returns whether it was one.
    pub(crate) fn dismiss(&mut self, address: &ServerAddress) -> bool {
        let Some(member) = self.members.remove(address) else { return false };
        self.expiries.remove(&(member.expires, member.number));
        self.sick -= usize::from(member.health.is_sick());
        self.sampler.take();
        true
    }

    /// The server no longer belongs to the cluster: it was drained, or is lost. It is not missed from now on. Returns
    /// whether that is news. A member that is not being drained is not forgotten, and one that takes part again is known
    /// again.
    pub fn forget(&mut self, address: &ServerAddress) -> bool {
        if self.members.get(address).is_some_and(|member| !member.is_draining()) || self.is_forgotten(address) {
            return false;
        }
        if self.forgotten.len() >= self.max_members {
            self.forgotten.pop_first();
        }
        self.missed.remove(address);
        self.forgotten.insert(address.clone())
    }

    /// Whether this server was [forgotten](Self::forget). A drained server may still be a member.
    #[must_use]
    pub fn is_forgotten(&self, address: &ServerAddress) -> bool {
        self.forgotten.contains(address)
    }

    /// All servers that were [forgotten](Self::forget), ordered by address.
    pub fn forgotten(&self) -> impl Iterator<Item = &ServerAddress> {
        self.forgotten.iter()
    }

    /// Where this server stands. Nothing is known of a server that is no member.
    ///
    /// Machines and disks count only while all servers tell them. During an upgrade, the last server of the earlier release
    /// would otherwise look like a machine of its own, and get a copy of every blob.
    pub(crate) fn position<'a>(&'a self, address: &'a ServerAddress) -> Position<'a> {
        let unknown = || Spot { address, zone: None }.into();
        self.members.get(address).map_or_else(unknown, |member| member.position(address, self.placement().1))
    }

    /// The machine and the disk of this server, if they count for its [position](Self::position).
    pub(crate) fn hardware_of(&self, address: &ServerAddress) -> Option<&Hardware> {
        self.members.get(address)?.hardware().filter(|_| self.placement().1)
    }

    /// Checks which servers have stalled, and returns those to probe now. Call this regularly while any work is in
    /// progress, and when a probe is [due](Membership::next_probe). Set `was_away` if this process itself was paused
    /// and could not check for a while. Then no server is blamed for the delay.
    pub fn look(&mut self, now: Instant, was_away: bool) -> Vec<ServerAddress> {
        let mut probes = Vec::new();
        (self.sick, self.next_probe) = (0, None);
        for (address, member) in &mut self.members {
            let health = &mut member.health;
            if was_away {
                health.excuse(now);
            }
            health.look(now, self.pace);
            if health.takes_probe(now) {
                probes.push(address.clone());
            }
            self.sick += usize::from(health.is_sick());
            self.next_probe = earliest(self.next_probe, health.next_probe());
        }
        probes
    }

    /// When to probe a sick server next.
    #[must_use]
    pub const fn next_probe(&self) -> Option<Instant> {
        self.next_probe
    }

    /// How long to wait for the answer to a probe: as long as work may stall before its server counts as sick. With a
    /// shorter timeout, a server that is somewhat slow or far away would never recover.
    pub(crate) fn probe_timeout(&self) -> Duration {
        self.pace.sick_after()
    }

    /// How long to wait for one server before also trying another.
    #[must_use]
    pub fn impatient_after(&self) -> Duration {
        self.pace.impatient_after()
    }

    /// The server refused a write because it is full. It gets no more writes until a heartbeat says that it accepts
    /// them.
    pub fn mark_full(&mut self, address: &ServerAddress) {
        if let Some(details) = self.members.get_mut(address).and_then(|member| member.details.as_mut()) {
            details.accepts_writes = false;
            self.sampler.take();
        }
    }

    /// How far this server can be relied on now. A server that is not a member counts as sick.
    #[must_use]
    pub fn trust(&self, now: Instant, server: &ServerAddress) -> Trust {
        self.members.get(server).map_or(Trust::Sick, |member| self.trust_in(now, member))
    }

    /// The same for a member that the caller already has.
    #[must_use]
    pub fn trust_in(&self, now: Instant, member: &Member) -> Trust {
        let trust = member.health.trust(now);
        let is_doubtful = self.most_look_sick() && member.health.sick_by_own_word().is_none();
        if is_doubtful { trust.min(Trust::Doubted) } else { trust }
    }

    /// Since when this member has reported that its disk is stuck or broken, if it does. Once this has lasted as long
    /// as the repair delay for a silent server, its copies are re-created elsewhere. The observations of a single API
    /// server are not enough for that: otherwise, one bad network link would cause the whole cluster to be copied.
    #[must_use]
    pub fn confirmed_sick_since(&self, server: &ServerAddress) -> Option<Instant> {
        self.members.get(server)?.health.sick_by_own_word()
    }

    /// Whether this member would have expired if the bus were up. While it is down, members are asked for their heartbeats over
    /// HTTP. Those of the seed cannot answer that, so their silence means nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn is_silent(&self, now: Instant, server: &ServerAddress) -> bool {
        let is_overdue = |member: &Member| !member.is_of_the_seed() && member.last_heard() + self.expiry <= now;
        !self.is_bus_up() && self.members.get(server).is_some_and(is_overdue)
    }

    /// The members that do not work as far as this process sees, in the order of their addresses, and since when. If most
    /// members look sick there are none, because then the cause is more likely here.
    pub fn found_sick(&self) -> impl Iterator<Item = (&ServerAddress, Instant)> {
        let members = self.members.iter().filter(|_| self.sick > 0 && !self.most_look_sick());
        members.filter_map(|(address, member)| Some((address, member.health.sick_by_deed()?)))
    }

    /// Since when this member does not work as far as this process sees. See [`found_sick`](Self::found_sick).
    #[must_use]
    pub fn found_sick_since(&self, server: &ServerAddress) -> Option<Instant> {
        self.members.get(server).filter(|_| !self.most_look_sick())?.health.sick_by_deed()
    }

    /// All members, ordered by address.
    pub fn members(&self) -> impl Iterator<Item = (&ServerAddress, &Member)> {
        self.members.iter()
    }

    /// The member with this address, if any.
    #[must_use]
    pub fn member(&self, address: &ServerAddress) -> Option<&Member> {
        self.members.get(address)
    }

    /// The members from which the server for a new blob is drawn: those that report that they accept objects. Seed data
    /// servers report nothing, so they are not included.
    #[must_use]
    pub fn sampler(&self) -> &Sampler {
        &self.placement().0
    }

    fn placement(&self) -> &(Sampler, bool) {
        self.sampler.get_or_init(|| {
            let all_tell = self.members.values().all(|member| member.is_of_the_seed() || member.hardware.is_some());
            let members = self.members.iter();
            let weighted = members
                .filter_map(|(address, member)| Some((member.position(address, all_tell), member.weighted()?.1)));
            (Sampler::of_positions(weighted), all_tell)
        })
    }

    /// The former name of [`sampler`](Self::sampler).
    #[doc(hidden)]
    #[must_use]
    pub fn lots(&self) -> &Sampler {
        self.sampler()
    }

    /// The servers that expired and have not come back, with the time of their last heartbeat. Servers that were being
    /// drained are not included, because they were supposed to go. Neither are [forgotten](Self::forget) ones.
    pub fn missed(&self) -> impl Iterator<Item = (&ServerAddress, Instant)> {
        self.missed.iter().map(|(address, missed)| (address, missed.last_heard))
    }

    /// Counts a server that was never heard as [missed](Self::missed) since the start. Returns whether there is room for it.
    pub(crate) fn miss_from_start(&mut self, address: ServerAddress) -> bool {
        let has_room = self.missed.len() < self.max_members && !self.members.contains_key(&address);
        if has_room {
            self.missed.insert(address, Missed { last_heard: Instant::START, is_of_the_seed: false });
        }
        has_room
    }

    /// The [missed](Self::missed) servers that can hold versions.
    pub(crate) fn missed_of_ours(&self) -> impl Iterator<Item = &ServerAddress> {
        self.missed.iter().filter(|(_, missed)| !missed.is_of_the_seed).map(|(address, _)| address)
    }

    /// A server has sent a heartbeat, but has failed its challenge. An earlier run of it may still be a member.
    pub(crate) fn turn_away(&mut self, now: Instant, server: ServerAddress, failure: TransferFailure) {
        let expiry = self.expiry;
        self.turned_away.retain(|_, known| now < known.last_heard + expiry);
        let since = self.turned_away.get(&server).map_or(now, |known| known.since);
        if self.turned_away.len() < self.max_members {
            self.turned_away.insert(server, TurnedAway { since, last_heard: now, failure });
        }
    }

    /// The servers that have sent heartbeats recently and are no members, because they have failed their challenge.
    pub fn turned_away(&self, now: Instant) -> impl Iterator<Item = (&ServerAddress, &TurnedAway)> {
        let lately = move |known: &TurnedAway| now < known.last_heard + self.expiry;
        let known = self.turned_away.iter().filter(move |(_, known)| lately(known));
        known.filter(|(server, _)| !self.members.contains_key(*server))
    }

    /// All servers that can do nothing for us until somebody changes the settings of TLS or the cluster key, members or
    /// not, and why.
    pub fn distrusted(&self, now: Instant) -> impl Iterator<Item = (&ServerAddress, &TransferFailure)> {
        let members = self.members.iter().filter_map(|(server, member)| Some((server, member.health.distrust()?)));
        let others = self.turned_away(now).map(|(server, known)| (server, &known.failure));
        members.chain(others.filter(|(_, failure)| failure.is_distrust()))
    }

    /// The number of members.
    #[must_use]
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// How many times a server has joined since the start. A server that expired and came back has joined twice.
    #[must_use]
    pub const fn joins(&self) -> u64 {
        self.joins
    }

    /// Whether there are no members.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether heartbeats can arrive, and since when.
    #[must_use]
    pub const fn bus(&self) -> BusState {
        self.bus
    }

    /// The longest time for which the bus was up without interruption. A live server that was never heard in that time
    /// must have started later.
    #[must_use]
    pub fn longest_up(&self, now: Instant) -> Duration {
        match self.bus {
            BusState::Up { since } => self.longest_up.max(now - since),
            BusState::Down { .. } => self.longest_up,
        }
    }

    /// Whether the bus is connected.
    #[must_use]
    pub const fn is_bus_up(&self) -> bool {
        match self.bus {
            BusState::Up { .. } => true,
            BusState::Down { .. } => false,
        }
    }

    /// Whether the cause is more likely this process, or its network.
    fn most_look_sick(&self) -> bool {
        2 * self.sick > self.members.len()
    }

    fn take_in(&mut self, now: Instant, address: ServerAddress, details: Option<HeartbeatDetails>) -> Heard {
        if self.members.len() >= self.max_members {
            return Heard::TooMany;
        }
        self.missed.remove(&address);
        self.turned_away.remove(&address);
        self.joins += 1;
        let expires = now + self.expiry;
        let member = Member {
            number: self.joins,
            last_heard: now,
            expires,
            health: Health::default(),
            details,
            hardware: None,
            owner: DiskOwner::Untold,
            dead_bytes: 0,
            kept_free_bytes: 0,
            warnings: Warnings::default(),
            told_disk: None,
        };
        self.expiries.insert((expires, self.joins), address.clone());
        self.members.insert(address, member);
        self.sampler.take();
        Heard::Joined
    }

    /// Applies `change` to the health of a member, and updates the number of sick members. Does nothing if the server
    /// is not a member.
    fn judge(&mut self, address: &ServerAddress, change: impl FnOnce(&mut Health, Pace)) {
        let Some(Member { health, .. }) = self.members.get_mut(address) else { return };
        let was_sick = health.is_sick();
        change(health, self.pace);
        match (was_sick, health.is_sick()) {
            (false, true) => self.sick += 1,
            (true, false) => self.sick -= 1,
            (true, true) | (false, false) => {}
        }
        self.next_probe = earliest(self.next_probe, health.next_probe());
    }

    /// Records that a server failed to do some work.
    pub(crate) fn fails(&mut self, now: Instant, address: &ServerAddress, work: Work, failure: &TransferFailure) {
        match failure {
            TransferFailure::Full => self.mark_full(address),
            TransferFailure::GivenUp => {}
            TransferFailure::Unreachable { .. }
            | TransferFailure::BrokenOff { .. }
            | TransferFailure::TimedOut
            | TransferFailure::Distrusted { .. }
            | TransferFailure::Refused { .. } => {
                self.judge(address, |health, _| health.fails(now, work, failure.clone()));
            }
        }
    }

    fn miss(&mut self, address: &ServerAddress, member: &Member) {
        if !member.is_draining() && self.missed.len() < self.max_members {
            let missed = Missed { last_heard: member.last_heard, is_of_the_seed: member.is_of_the_seed() };
            self.missed.insert(address.clone(), missed);
        }
    }
}

#[cfg(test)]
mod tests;
