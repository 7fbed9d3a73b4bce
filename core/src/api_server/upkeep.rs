//! The upkeep of stored data: it counts copies, replaces missing ones, and removes blobs that no version uses.
//!
//! `tasks.rs` lists the background tasks that do this, and `task.rs` has their shape. This file is what the rest of the API
//! server sees of them.
//!
//! A blob that lacks copies is a `job` in the `queue`. Its `repair` follows its [`need`], or a `plan` if it has shards. That runs
//! in a `batch`, at a limited [`pace`] or `yielding` to clients, and avoids servers on which copies time out (`backoff`).
//!
//! The `throttle` makes the tasks rest, so that clients come first. Every API server that has a catalog schedules all of them,
//! and `leases` keep it from repeating the long passes of others. A blob is claimed in the catalog before it is repaired, and
//! so are the lifecycle rules. All other work can safely be done twice. [`absence`] decides how long to wait
//! for the copies of a silent server. `sickness` decides when a server that is running but does not work is treated as
//! gone, and `agreement` asks the other API servers whether it works for them.
//!
//! Upkeep shares the table of pending work with the requests, but has its own context. Requests call into upkeep as a
//! whole, so their context borrows it. A task of upkeep runs inside that borrow, and may only read the members.

pub mod absence;
mod agreement;
mod backoff;
mod batch;
mod catalog_check;
mod clearing;
mod collection;
mod context;
mod copy_check;
mod displaced;
mod foreign;
mod introductions;
mod job;
mod labelling;
mod labels;
mod last_commits;
mod leases;
mod lifecycle;
mod lookups;
mod members;
pub mod need;
pub(super) mod ownership;
pub mod pace;
mod passes;
mod plan;
mod polls;
mod queue;
mod rebalance;
mod repair;
mod repairs;
pub mod report;
mod run;
mod settling;
mod sickness;
mod staleness;
mod state;
mod sweep;
mod task;
mod tasks;
mod telling;
mod throttle;
mod tombstones;
mod unlogged;
pub(super) mod watched;
mod writes;
mod yielding;

use core::time::Duration;

use self::catalog_check::Verdict;
pub(super) use self::context::UpkeepContext;
use self::copy_check::Losses;
pub(super) use self::displaced::AwaitedEntry;
use self::displaced::Named;
use self::introductions::Introductions;
pub(super) use self::labelling::{LabelOutcome, Labelling};
use self::labels::Labels;
use self::report::{Backlog, CodingReport, ForeignCopies, Protection, Rebalancing, UpkeepReport};
use self::state::UpkeepState;
use self::task::Task as _;
pub(super) use self::tasks::Tasks;
use self::telling::Telling;
use super::pending::{Pending, TaskId};
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, RequestId};
use crate::base::time::Instant;
use crate::catalog::Garbage;
use crate::catalog::interface::Request;
use crate::catalog::stale::CatalogStatus;
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::cluster::membership::Membership;
use crate::http::refusal::Refusal;
use crate::object::BlobId;
use crate::redundancy::copies::Copies;
use crate::redundancy::erasure::Wanted;
use crate::redundancy::placement::domains::Domains;

/// The upkeep of one API server: its tasks and their shared state.
#[derive(Debug, Clone)]
pub(super) struct Upkeep {
    pub(super) tasks: Tasks,
    pub(super) state: UpkeepState,
}

impl Upkeep {
    /// The task that sends labels.
    pub(super) const LABELS: TaskId = Labels::ID;

    /// Creates the upkeep. It starts after the member timeout, when every live data server has had time to send a
    /// heartbeat.
    pub(super) fn new(config: &ApiConfig, upkeep: &UpkeepConfig) -> Self {
        let first_at = Instant::START + config.timing.expiry();
        Self { tasks: Tasks::new(first_at, upkeep), state: UpkeepState::new(first_at, config, upkeep) }
    }

    /// Reports the state of the upkeep.
    pub(super) fn report(&self, config: &ApiConfig) -> UpkeepReport {
        let Tasks { check, repairs, sweep, lifecycles, .. } = &self.tasks;
        let Backlog { blobs, bytes: bytes_to_copy, .. } = self.backlog();
        let at_their_speed = repairs.time_for(blobs, &self.state.config).unwrap_or_default();
        UpkeepReport {
            copies: Self::usually_wanted(Some(self), config.copies).copies.most(),
            audited: check.last(),
            auditing: check.checked_blobs(),
            under_repair: self.state.queue.under_way(),
            waiting: self.state.queue.waiting(),
            bytes_to_copy,
            time_left: self.least_time_for(bytes_to_copy).max(at_their_speed),
            counters: self.state.counters,
            set_aside: sweep.set_aside(),
            lifecycle: lifecycles.last(),
        }
    }

    pub(super) fn coding(&self) -> CodingReport {
        self.tasks.check.coding()
    }

    /// What was lost since the last copy check began.
    pub(super) fn losses(&self, now: Instant, membership: &Membership, config: &ApiConfig) -> Losses {
        self.tasks.check.losses(now, membership, &config.timing, &self.state)
    }

    pub(super) fn protection(&self, now: Instant, membership: &Membership, config: &ApiConfig) -> Option<Protection> {
        self.tasks.check.protection(&self.losses(now, membership, config), self.state.queue.has_repairs())
    }

    pub(super) fn began_with_empty_catalog(&self) -> bool {
        self.tasks.catalog.found_it_unused()
    }

    pub(super) fn rebalancing(&self) -> Option<Rebalancing> {
        self.tasks.rebalance.report()
    }

    /// A client begins to read or write an object.
    pub(super) fn request_begins(&mut self, now: Instant, request: RequestId) {
        self.state.throttle.request_begins(now, request, || self.tasks.is_in_step());
    }

    pub(super) fn request_ends(&mut self, now: Instant, request: RequestId) {
        self.state.throttle.request_ends(now, request, || self.tasks.is_in_step());
    }

    /// How long the rate makes these bytes take, if they have one.
    fn least_time_for(&self, bytes: u64) -> Duration {
        let is_paced = self.state.config.has_repair_rate() || !self.state.queue.has_repairs();
        if is_paced { self.state.pace.time_for(bytes) } else { Duration::ZERO }
    }

    /// Whether a disk is lost, and the copy check has yet to find out what it held.
    pub(super) fn has_unchecked_loss(&self) -> bool {
        self.tasks.check.has_unchecked_loss()
    }

    pub(super) fn has_found_all_copies(&self) -> bool {
        self.tasks.check.has_found_all_copies()
    }

    pub(super) fn is_count_older_than_loss(&self) -> bool {
        self.tasks.check.is_count_older_than_loss()
    }

    /// What the repairs have yet to do.
    pub(super) fn backlog(&self) -> Backlog {
        let Tasks { check, repairs, .. } = &self.tasks;
        let queued =
            ((self.state.queue.under_way() + self.state.queue.waiting()) as u64, self.state.queue.bytes_to_copy());
        let counted = check.left_to_repair(self.state.queue.ended).filter(|(blobs, _)| *blobs > queued.0);
        let is_all = counted.is_some() || !check.may_find_more();
        let (blobs, bytes) = counted.unwrap_or(queued);
        let time = repairs.time_for(blobs, &self.state.config).filter(|_| is_all);
        Backlog { blobs, bytes, time: time.map(|time| time.max(self.least_time_for(bytes))) }
    }

    /// How many disks, machines or zones must fail at least for a blob to be lost. `None` before the first count, and
    /// `Some(None)` if that has found no copy.
    pub(super) fn least_spread(&self, now: Instant, membership: &Membership) -> Option<Option<Domains>> {
        self.tasks.check.least_spread(now, membership)
    }

    /// Copies on the data servers that were stored with another catalog, if any were found.
    pub(super) fn foreign_copies(&self) -> Option<ForeignCopies> {
        self.tasks.sweep.foreign_copies()
    }

    /// Remembers a commit of this server, and schedules telling the holders about it.
    pub(super) fn note_commit(&mut self, now: Instant, blob: BlobId, holders: &[ServerAddress]) {
        self.tasks.telling.committed(now, blob, holders, &mut self.state.last_commits);
    }

    /// The same for a copy that was completed after the commit.
    pub(super) fn note_late_holder(&mut self, now: Instant, blob: BlobId, holder: &ServerAddress) {
        self.tasks.telling.holds(now, blob, holder, &self.state.last_commits);
    }

    /// The request that compares the catalog with the latest commits. `None` if it has never answered one: the catalog of a
    /// program that embeds Lode may not support it.
    pub(super) fn to_compare(&self) -> Option<Request> {
        self.catalog_status().map(|_| self.state.last_commits.to_compare())
    }

    /// Schedules removing the copies of a version that a client has replaced or removed.
    pub(super) fn displace(&mut self, garbage: Garbage) {
        self.tasks.check.blob_is_garbage(garbage.blob);
        self.tasks.displaced.add(Named { garbage, by: self.state.last_commits.catalog() });
    }

    /// The same once the change log has the awaited entry.
    pub(super) fn displace_once_logged(&mut self, now: Instant, garbage: Garbage, awaited: AwaitedEntry) {
        self.tasks.check.blob_is_garbage(garbage.blob);
        self.tasks.displaced.add_once_logged(now, Named { garbage, by: self.state.last_commits.catalog() }, awaited);
    }

    /// How many of these versions still have their copies.
    pub(super) const fn displaced(&self) -> usize {
        self.tasks.displaced.len()
    }

    /// What the catalog last reported about itself, if anything.
    pub(super) const fn catalog_status(&self) -> Option<CatalogStatus> {
        self.tasks.staleness.status()
    }

    /// Why the catalog cannot be relied on: it has lost commits, is lost itself, or has not been checked yet.
    pub(super) fn refusal(&self) -> Option<Refusal> {
        let Tasks { staleness, catalog, .. } = &self.tasks;
        if staleness.is_stale() {
            return Some(Refusal::StaleCatalog);
        }
        if self.state.ownership.is_catalog_lost() {
            return Some(Refusal::LostCatalog);
        }
        match catalog.verdict() {
            Verdict::Checked => None,
            Verdict::Lost => Some(Refusal::LostCatalog),
            Verdict::Unchecked => Some(Refusal::CatalogUnavailable { reason: catalog.delay().into() }),
        }
    }

    /// Whether the catalog has yet to pass its check, or cannot take part in one.
    pub(super) fn is_unchecked(&self) -> bool {
        self.tasks.catalog.verdict() != Verdict::Checked || self.catalog_status().is_none()
    }

    /// Whether something was stored with the catalog, and it can be relied on.
    pub(super) fn is_in_use(&self) -> bool {
        (self.is_registered() || !self.tasks.catalog.may_be_lost()) && self.refusal().is_none()
    }

    /// Whether the catalog is being checked, and the result is expected in a moment.
    pub(super) fn is_checking(&self, now: Instant) -> bool {
        self.tasks.catalog.is_worth_waiting(now) && !self.tasks.staleness.is_stale()
    }

    /// Whether a new request must wait for the check of the catalog.
    pub(super) fn holds(&self, now: Instant, is_write: impl FnOnce() -> bool) -> bool {
        self.is_checking(now) && (is_write() || self.tasks.catalog.may_be_lost())
    }

    /// Whether this server is registered in the catalog, so that the catalog recognizes its uploads as its own.
    pub(super) const fn is_registered(&self) -> bool {
        self.state.is_registered
    }

    /// Records that the catalog has registered this server.
    pub(super) const fn note_registered(&mut self) {
        self.state.is_registered = true;
    }

    /// The catalog may have lost the registration and the lease, so the next write asks for both.
    pub(super) const fn forget_registration(&mut self) {
        self.state.is_registered = false;
        self.tasks.run.may_lack_lease = true;
    }

    /// How many data servers have yet to learn about new versions or new servers.
    pub(super) fn labels_to_tell(&self, pending: &Pending) -> usize {
        pending.awaited_by(Labels::ID)
            + pending.awaited_by(Telling::ID)
            + pending.awaited_by(Introductions::ID)
            + usize::from(self.tasks.newcomers.next_deadline(&self.state).is_some())
            + usize::from(self.tasks.telling.next_deadline(&self.state).is_some())
            + usize::from(self.tasks.run.is_leaving() && self.refusal().is_none())
    }

    /// The writes that wait for a data server to store their labels.
    pub(super) fn unconfirmed_labels(&self) -> impl Iterator<Item = (OperationId, &ServerAddress)> {
        self.tasks.labels.unconfirmed()
    }

    /// Schedules a check of this blob, because a copy may be missing.
    pub(super) fn look_at_blob(&mut self, blob: BlobId) {
        self.tasks.check.look_at_blob(blob, self.state.config.max_waiting);
    }

    /// What the setting of the cluster wants for a large blob.
    pub(super) fn usually_wanted(upkeep: Option<&Self>, configured: Copies) -> Wanted {
        Wanted::by(upkeep.and_then(|upkeep| upkeep.state.settings.of_cluster()), configured)
    }

    /// When to wake the upkeep next.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.tasks.next_deadline(&self.state)
    }
}
