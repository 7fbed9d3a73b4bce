//! The upkeep of stored data: it counts copies, replaces missing ones, and removes blobs that no version uses.
//!
//! * An `audit` pages through the blobs of all versions and asks the servers listed in the catalog whether they hold
//!   them.
//! * `repairs` is the queue of blobs to repair. Blobs with the fewest undamaged copies come first.
//! * A `repair` gives one blob the copies that it should have ([`need`]), at a limited bandwidth ([`pace`]). It avoids
//!   servers on which copies time out (`backoff`). Small blobs are repaired in a `batch`.
//! * A `plan` says how a repair rebuilds shards, and how it converts a blob from one form to another.
//! * `rebalance` moves copies from full disks to empty ones.
//! * A `sweep` pages through the blobs on the data servers and finds those that no version uses. Those of another
//!   catalog are only counted (`foreign`).
//! * A `collection` removes the garbage that the catalog lists.
//! * `displaced` removes the copies of what clients have just replaced.
//! * `clearing` lets the catalog remove versions that are to go, a few at a time.
//! * `lifecycle` carries out the lifecycle rules of buckets.
//! * `labels` tell the holders of a blob which version it became.
//! * The `run` gives blobs their ids, and `settling` tells the change log which blobs are no versions. Requests reach both
//!   through `writes`.
//! * `telling` sends the latest commits to data servers. With them, `staleness` finds out whether the catalog has lost
//!   commits. While it has, no garbage is collected.
//! * `catalog_check` finds that out at once when the catalog may have been replaced, and also whether it is lost.
//! * `ownership` tells the disks of this store from those of others.
//!
//! The `throttle` makes these tasks rest, so that clients come first. Every API server that has a catalog schedules all of them,
//! and `leases` keep it from repeating the long passes of others. A blob is claimed in the catalog before it is repaired, and
//! so are the lifecycle rules. All other work can safely be done twice. [`absence`] decides how long to wait
//! for the copies of a silent server. `sickness` decides when a server that is running but does not work is treated as
//! gone, and `agreement` asks the other API servers whether it works for them.
//!
//! Upkeep shares the table of pending work with the requests, but has its own context. Requests call into upkeep as a
//! whole, so their context borrows it. A task of upkeep runs inside that borrow, and may only read the members.
//!
//! Each call does a limited amount of work: a page, a step of a few batches, or one answer.

pub mod absence;
mod agreement;
mod audit;
mod backoff;
mod batch;
mod catalog_check;
mod clearing;
mod collection;
mod context;
mod displaced;
mod foreign;
mod labels;
mod leases;
mod lifecycle;
mod members;
pub mod need;
pub(super) mod ownership;
pub mod pace;
mod plan;
mod rebalance;
mod repair;
mod repairs;
pub mod report;
mod run;
mod settling;
mod sickness;
mod staleness;
mod sweep;
mod telling;
mod throttle;
mod writes;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use self::absence::Absences;
use self::agreement::Agreement;
use self::audit::Audit;
use self::backoff::Backoff;
use self::batch::{Answer, Ended, Outbox};
use self::catalog_check::{CatalogCheck, Verdict};
use self::clearing::Clearing;
use self::collection::Collection;
pub(super) use self::context::{UpkeepContext, UpkeepState};
use self::displaced::Displaced;
pub(super) use self::labels::HeldAnswer;
use self::labels::Labels;
use self::leases::{Duty, Leases};
use self::lifecycle::Lifecycles;
use self::pace::Pace;
use self::rebalance::Rebalance;
use self::repair::Next;
use self::repairs::{BatchId, Repairs};
use self::report::{Backlog, CodingReport, ForeignCopies, Rebalancing, UpkeepCounters, UpkeepReport};
use self::run::Run;
use self::settling::Settling;
use self::sickness::SickServers;
use self::staleness::{LastCommits, Staleness};
use self::sweep::Sweep;
use self::telling::Telling;
use self::throttle::Throttle;
use super::known_settings::KnownSettings;
use super::messages::upkeep::UpkeepInput;
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId, RequestId};
use crate::base::time::Instant;
use crate::catalog::stale::CatalogStanding;
use crate::catalog::upkeep::{UpkeepAnswer, UpkeepRequest};
use crate::catalog::{CatalogAnswer, CatalogFailure, CatalogRequest, Garbage};
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::cluster::inventory::CommittedBlob;
use crate::cluster::membership::Membership;
use crate::http::refusal::Refusal;
use crate::http::transfer::RemoveOutcome;
use crate::object::BlobId;
use crate::redundancy::placement::domains::Domains;

/// The upkeep of one API server: its tasks and their shared state.
#[derive(Debug, Clone)]
pub(super) struct Upkeep {
    pub(super) tasks: Tasks,
    pub(super) state: UpkeepState,
}

/// The tasks of the upkeep.
#[derive(Debug, Clone)]
pub(super) struct Tasks {
    audit: Audit,
    repairs: Repairs,
    rebalance: Rebalance,
    sweep: Sweep,
    collection: Collection,
    displaced: Displaced,
    clearing: Clearing,
    lifecycles: Lifecycles,
    labels: Labels,
    run: Run,
    settling: Settling,
    telling: Telling,
    staleness: Staleness,
    check: CatalogCheck,
    /// The process (incarnation) of each data server when its blobs were last checked.
    processes: BTreeMap<ServerAddress, Incarnation>,
}

/// A task that waits for something.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    Audit,
    AuditWrite,
    Sweep,
    Collection,
    Displaced,
    Clearing,
    Lifecycle,
    Repair(BatchId),
    Rebalance,
    RebalanceLease,
    Leases,
    Labels,
    Run,
    Settling,
    /// Makes a damaged catalog stale.
    Damage,
    Staleness,
    CatalogCheck,
    /// Sends the latest commits to data servers.
    Commits,
    Agreement,
    Ownership,
    Settings,
}

impl Upkeep {
    /// Creates the upkeep. It starts after the member timeout, when every live data server has had time to send a
    /// heartbeat.
    pub(super) fn new(config: &ApiConfig, upkeep: &UpkeepConfig) -> Self {
        let first_at = Instant::START + config.timing.expiry();
        let tasks = Tasks {
            audit: Audit::new(first_at),
            repairs: Repairs::default(),
            rebalance: Rebalance::new(first_at),
            sweep: Sweep::new(first_at + upkeep.page_pause),
            collection: Collection::new(first_at),
            displaced: Displaced::default(),
            clearing: Clearing::new(first_at),
            // If a server starts again and again, it must not begin with this each time.
            lifecycles: Lifecycles::new(first_at + upkeep.lifecycle_every / 12),
            labels: Labels::default(),
            run: Run::new(),
            settling: Settling::default(),
            telling: Telling::default(),
            staleness: Staleness::new(first_at),
            check: CatalogCheck::default(),
            processes: BTreeMap::new(),
        };
        let state = UpkeepState {
            absences: Absences::new(upkeep.repair_after, config.max_members),
            sick: SickServers::default(),
            is_registered: false,
            damage: None,
            agreement: Agreement::new(first_at, upkeep.repair_after),
            last_commits: LastCommits::default(),
            uploaders: BTreeSet::new(),
            stored_codes: BTreeSet::new(),
            absent_holders: BTreeSet::new(),
            short_writes: 0,
            weak_write: None,
            ownership: ownership::Ownership::default(),
            settings: KnownSettings::new(first_at),
            pace: Pace::new(upkeep.repair_bytes_per_second),
            throttle: Throttle::default(),
            leases: Leases::default(),
            outbox: Outbox::default(),
            audit_writes: 0,
            backoff: Backoff::default(),
            counters: UpkeepCounters::default(),
            config: upkeep.clone(),
        };
        Self { tasks, state }
    }

    /// Reports the state of the upkeep.
    pub(super) fn report(&self, config: &ApiConfig) -> UpkeepReport {
        let Tasks { audit, repairs, sweep, lifecycles, .. } = &self.tasks;
        let Backlog { blobs, bytes: bytes_to_copy, .. } = self.backlog();
        let at_their_speed = repairs.time_for(blobs, &self.state.config).unwrap_or_default();
        UpkeepReport {
            copies: Self::usually_wanted(Some(self), config.copies).copies.most(),
            audited: audit.last(),
            auditing: audit.progress(),
            under_repair: repairs.under_way(),
            waiting: repairs.waiting(),
            bytes_to_copy,
            time_left: self.state.pace.time_for(bytes_to_copy).max(at_their_speed),
            counters: self.state.counters,
            set_aside: sweep.set_aside(),
            lifecycle: lifecycles.last(),
        }
    }

    pub(super) fn coding(&self) -> CodingReport {
        self.tasks.audit.coding()
    }

    pub(super) fn rebalancing(&self) -> Option<Rebalancing> {
        self.tasks.rebalance.report()
    }

    /// A client begins to read or write an object.
    pub(super) fn request_begins(&mut self, now: Instant, request: RequestId) {
        let Tasks { audit, repairs, rebalance, sweep, collection, .. } = &self.tasks;
        self.state.throttle.request_begins(now, request, || {
            let is_collecting = sweep.next_deadline().is_none() || collection.next_deadline().is_none();
            audit.is_working() || repairs.is_working() || rebalance.is_working() || is_collecting
        });
    }

    pub(super) fn request_ends(&mut self, now: Instant, request: RequestId) {
        self.state.throttle.request_ends(now, request);
    }

    /// What the repairs have yet to do.
    pub(super) fn backlog(&self) -> Backlog {
        let Tasks { audit, repairs, .. } = &self.tasks;
        let queued = ((repairs.under_way() + repairs.waiting()) as u64, repairs.bytes_to_copy());
        let counted = audit.left_to_repair(repairs.ended()).filter(|(blobs, _)| *blobs > queued.0);
        let is_all = counted.is_some() || !audit.may_find_more();
        let (blobs, bytes) = counted.unwrap_or(queued);
        let time = repairs.time_for(blobs, &self.state.config).filter(|_| is_all);
        Backlog { blobs, bytes, time: time.map(|time| time.max(self.state.pace.time_for(bytes))) }
    }

    /// How many disks, machines or zones must fail at least for a blob to be lost. `None` before the first count, and
    /// `Some(None)` if that has found no copy.
    pub(super) fn least_spread(&self, now: Instant, membership: &Membership) -> Option<Option<Domains>> {
        self.tasks.audit.least_spread(now, membership)
    }

    /// Copies on the data servers that were stored with another catalog, if any were found.
    pub(super) fn foreign_copies(&self) -> Option<ForeignCopies> {
        self.tasks.sweep.foreign_copies()
    }

    /// Schedules telling the holders of this blob which version it became.
    pub(super) fn label(&mut self, now: Instant, blob: CommittedBlob, holders: &[ServerAddress]) {
        self.tasks.labels.add(now, blob, holders);
        self.note_commit(now, blob.blob, holders);
    }

    /// Remembers a commit of this server, and schedules telling the holders about it.
    pub(super) fn note_commit(&mut self, now: Instant, blob: BlobId, holders: &[ServerAddress]) {
        self.tasks.telling.committed(now, blob, holders, &mut self.state.last_commits);
    }

    /// Like [`label`](Self::label), for a copy that was completed after the commit.
    pub(super) fn label_late(&mut self, now: Instant, blob: CommittedBlob, holder: &ServerAddress) {
        self.tasks.labels.add(now, blob, core::slice::from_ref(holder));
        self.tasks.telling.holds(now, blob.blob, holder, &self.state.last_commits);
    }

    /// The request that compares the catalog with the latest commits. `None` if it has never answered one: the catalog of a
    /// program that embeds Lode may not support it.
    pub(super) fn to_compare(&self) -> Option<CatalogRequest> {
        self.catalog_standing().map(|_| self.state.last_commits.to_compare())
    }

    /// Schedules removing the copies of a version that a client has replaced or removed.
    pub(super) fn displace(&mut self, garbage: Garbage) {
        self.tasks.displaced.add(garbage);
    }

    /// How many of these versions still have their copies.
    pub(super) const fn displaced(&self) -> usize {
        self.tasks.displaced.len()
    }

    /// What the catalog last reported about itself, if anything.
    pub(super) const fn catalog_standing(&self) -> Option<CatalogStanding> {
        self.tasks.staleness.standing()
    }

    /// Why the catalog cannot be relied on: it has lost commits, is lost itself, or has not been checked yet.
    pub(super) fn refusal(&self) -> Option<Refusal> {
        let Tasks { staleness, check, .. } = &self.tasks;
        if staleness.is_stale() {
            return Some(Refusal::StaleCatalog);
        }
        if self.state.ownership.is_catalog_lost() {
            return Some(Refusal::LostCatalog);
        }
        match check.verdict() {
            Verdict::Checked => None,
            Verdict::Lost => Some(Refusal::LostCatalog),
            Verdict::Unchecked => Some(Refusal::CatalogUnavailable { reason: check.delay().into() }),
        }
    }

    /// Whether the catalog has yet to pass its check, or cannot take part in one.
    pub(super) fn is_unchecked(&self) -> bool {
        self.tasks.check.verdict() != Verdict::Checked || self.catalog_standing().is_none()
    }

    /// Whether something was stored with the catalog, and it can be relied on.
    pub(super) fn is_in_use(&self) -> bool {
        (self.is_registered() || !self.tasks.check.may_be_lost()) && self.refusal().is_none()
    }

    /// Whether the catalog is being checked, and the result is expected in a moment.
    pub(super) fn is_checking(&self, now: Instant) -> bool {
        self.tasks.check.is_worth_waiting(now) && !self.tasks.staleness.is_stale()
    }

    /// Whether a new request must wait for the check of the catalog.
    pub(super) fn holds(&self, now: Instant, is_write: bool) -> bool {
        self.is_checking(now) && (is_write || self.tasks.check.may_be_lost())
    }

    /// Whether this server is registered in the catalog, so that the catalog recognizes its uploads as its own.
    pub(super) const fn is_registered(&self) -> bool {
        self.state.is_registered
    }

    /// Records that the catalog has registered this server.
    pub(super) const fn note_registered(&mut self) {
        self.state.is_registered = true;
    }

    /// The catalog may have lost the registration, so the next write repeats it.
    pub(super) const fn forget_registration(&mut self) {
        self.state.is_registered = false;
    }

    /// How many data servers have yet to learn about new versions, without the messages on their way.
    pub(super) fn labels_to_tell(&self) -> usize {
        self.tasks.labels.len()
            + usize::from(self.tasks.telling.next_deadline(&self.state.last_commits).is_some())
            + usize::from(self.tasks.run.is_leaving() && self.refusal().is_none())
    }

    /// Schedules a check of this blob, because a copy may be missing.
    pub(super) fn look_at_blob(&mut self, blob: BlobId) {
        self.tasks.audit.look_at_blob(blob, self.state.config.max_waiting);
    }

    /// When to wake the upkeep next.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let Tasks {
            audit,
            repairs,
            rebalance,
            sweep,
            collection,
            clearing,
            lifecycles,
            labels,
            run,
            settling,
            telling,
            staleness,
            check,
            ..
        } = &self.tasks;
        let collects = self.tasks.allows_collection(&self.state);
        let pages = [
            audit.next_deadline(repairs, &self.state.config).filter(|_| self.state.audit_writes == 0),
            rebalance.next_page(repairs, self.state.config.page),
            sweep.next_deadline().filter(|_| collects),
            collection.next_deadline().filter(|_| collects),
        ];
        let deadlines = [
            self.state.absences.next_deadline(),
            self.state.agreement.next_deadline(),
            self.state.ownership.next_deadline(),
            self.state.leases.next_deadline(),
            self.state.settings.next_deadline(),
            pages.into_iter().flatten().min().map(|at| at.max(self.state.throttle.free_at())),
            repairs.next_deadline(&self.state),
            rebalance.next_poll(),
            clearing.next_deadline().filter(|_| collects),
            lifecycles.next_deadline().filter(|_| collects),
            labels.next_deadline(),
            run.next_deadline().filter(|_| self.tasks.relies_on_catalog()),
            settling.next_deadline().filter(|_| collects),
            self.tasks.displaced.next_deadline(),
            telling.next_deadline(&self.state.last_commits),
            staleness.next_deadline(&self.state.last_commits),
            check.next_deadline(),
        ];
        deadlines.into_iter().flatten().min()
    }
}

impl Tasks {
    /// The API server is about to stop: delayed messages are sent now.
    pub(super) fn end(&mut self, now: Instant) {
        self.labels.end(now);
        self.telling.end(now);
        self.lifecycles.end();
        self.run.end();
    }

    /// An operator has paused or resumed rebalancing through this server.
    pub(super) fn rebalancing_paused(&mut self, is_paused: bool, now: Instant) {
        self.rebalance.paused(is_paused, &mut self.repairs, now);
    }

    /// A request to the catalog has failed.
    pub(super) fn catalog_has_failed(&mut self, now: Instant) {
        self.staleness.catalog_has_failed(now);
    }

    /// The driver has connected to the catalog again.
    pub(super) fn reconnected(&mut self, context: &mut UpkeepContext<'_>) {
        self.staleness.reconnected(context.now);
        self.check.reconnected(context);
        self.follow_settings(context);
    }

    /// Whether anything may be removed on the word of the catalog.
    fn allows_collection(&self, state: &UpkeepState) -> bool {
        self.check.verdict() == Verdict::Checked && self.staleness.allows_collection() && state.damage().is_none()
    }

    fn relies_on_catalog(&self) -> bool {
        self.check.verdict() == Verdict::Checked && !self.staleness.is_stale()
    }

    /// Runs all tasks that are due.
    pub(super) fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        for server in context.state.absences.give_up(context.now) {
            self.audit.look_at(server);
        }
        let (now, members, expiry) = (context.now, context.membership, context.config.timing.expiry());
        let is_alive = |server: &_, heard| now < heard + expiry || members.member(server).is_some();
        if let Some(question) = context.state.ownership.wake(now, is_alive) {
            context.ask_catalog(Task::Ownership, question);
        }
        context.report_sick();
        context.renew_leases();
        self.displaced.wake(context);
        self.telling.wake(context);
        self.staleness.wake(context);
        self.check.wake(context);
        self.follow_settings(context);
        if self.allows_collection(context.state) {
            self.clearing.wake(context);
            self.audit.expire_tombstones(context);
            self.lifecycles.wake(context);
        }
        self.labels.wake(&mut self.settling, context);
        self.renew_lease(context);
        if self.allows_collection(context.state) {
            self.settling.wake(context);
        }
        self.advance_repairs(context);
        // A repair may have read other settings.
        self.follow_settings(context);
        self.rebalance.poll(self.allows_collection(context.state), &mut self.repairs, context);
        if context.state.throttle.free_at() <= context.now {
            self.begin_steps(context);
        }
    }

    /// Reads the settings of redundancy if that is due. After a change, an audit finds what is to be converted.
    fn follow_settings(&mut self, context: &mut UpkeepContext<'_>) {
        let settings = &mut context.state.settings;
        settings.trust_catalog(context.now, self.relies_on_catalog());
        if settings.take_change() {
            self.audit.start_over(context.now);
        }
        if settings.begins_to_ask(context.now) {
            context.ask_catalog(Task::Settings, CatalogRequest::Upkeep(UpkeepRequest::Redundancy));
        }
    }

    /// Begins the batches and pages that are due. Batches come first, because they make room for what pages find.
    fn begin_steps(&mut self, context: &mut UpkeepContext<'_>) {
        self.repairs.begin(context);
        self.rebalance.wake(&self.repairs, context);
        if context.state.audit_writes == 0 {
            self.audit.wake(&self.repairs, context);
        }
        if self.allows_collection(context.state) {
            self.sweep.wake(context);
            self.collection.wake(context);
        }
    }

    /// Passes an answer of a data server to the task that waits for it.
    pub(super) fn heard(&mut self, task: Task, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        match (task, input) {
            (Task::Audit, UpkeepInput::Held { ask, outcome }) => {
                self.audit.held(ask, outcome, &mut self.repairs, context);
            }
            (Task::Repair(batch), UpkeepInput::Held { ask, outcome }) => {
                self.answer(batch, ask, Answer::Held(outcome), context)
            }
            (Task::Repair(batch), UpkeepInput::Transferred { transfer, bytes }) => {
                if let Some(batch) = self.repairs.batch(batch) {
                    batch.transferred(transfer, bytes);
                }
            }
            (Task::Repair(batch), UpkeepInput::Copied { copy, outcome }) => {
                self.answer(batch, copy, Answer::Copied([outcome].into()), context)
            }
            (Task::Repair(batch), UpkeepInput::CopiedMany { copy, outcomes }) => {
                self.answer(batch, copy, Answer::Copied(outcomes), context)
            }
            (Task::Repair(batch), UpkeepInput::Recoded { recode, outcome }) => {
                self.answer(batch, recode, Answer::Recoded(*outcome), context)
            }
            (Task::Repair(batch), UpkeepInput::Verified { verify, outcome }) => {
                self.answer(batch, verify, Answer::Verified(outcome), context)
            }
            (task, UpkeepInput::RemovedMany { removal, outcomes }) => self.removed(task, removal, outcomes, context),
            (Task::Sweep, UpkeepInput::Listed { outcome, .. }) => {
                let codes = context.state.stored_codes.len();
                self.sweep.listed(outcome, context);
                if context.state.stored_codes.len() > codes {
                    self.audit.code_was_found(context.now);
                }
            }
            (Task::Staleness, UpkeepInput::Commits { outcome, .. }) => self.staleness.told(outcome, context),
            (Task::Staleness, UpkeepInput::ListedVersions { outcome, .. }) => self.staleness.listed(outcome, context),
            (Task::CatalogCheck, UpkeepInput::Commits { exchange, outcome }) => {
                self.check.told(exchange, outcome, context)
            }
            (Task::CatalogCheck, UpkeepInput::Listed { ask, outcome }) => self.check.listed(ask, outcome, context),
            (Task::Lifecycle, UpkeepInput::Answered { ask, response }) => {
                self.lifecycles.answered(ask, &response, context);
            }
            (Task::Lifecycle, UpkeepInput::UploadRead { read, target }) => {
                self.lifecycles.upload_read(read, target.as_ref(), context);
            }
            (Task::Commits, UpkeepInput::Commits { exchange, outcome }) => {
                self.telling.answered(exchange, outcome.is_ok());
            }
            (Task::Labels, UpkeepInput::Held { ask, outcome }) => {
                self.labels.answered(ask, outcome.ok(), &mut self.settling, context);
                self.run.has_less_doubt();
            }
            (Task::Sweep, UpkeepInput::ListedVersions { outcome, .. }) => self.sweep.described(outcome.ok(), context),
            (
                Task::Audit
                | Task::AuditWrite
                | Task::Rebalance
                | Task::RebalanceLease
                | Task::Leases
                | Task::Sweep
                | Task::Collection
                | Task::Displaced
                | Task::Clearing
                | Task::Lifecycle
                | Task::Repair(_)
                | Task::Labels
                | Task::Run
                | Task::Settling
                | Task::Damage
                | Task::Staleness
                | Task::CatalogCheck
                | Task::Commits
                | Task::Settings
                | Task::Ownership
                | Task::Agreement,
                _,
            ) => {
                unreachable!("a completion matches its effect")
            }
        }
    }

    /// Passes an answer of the catalog to the task that waits for it.
    pub(super) fn catalogued(
        &mut self,
        task: Task,
        ask: OperationId,
        outcome: Result<CatalogAnswer, CatalogFailure>,
        context: &mut UpkeepContext<'_>,
    ) {
        let (before, was_lost) = (self.staleness.standing(), self.check.verdict() == Verdict::Lost);
        if let Ok(CatalogAnswer::Compared(standing)) = &outcome {
            self.staleness.stands(ask, *standing, context);
        }
        // These began with a catalog that was checked. One that has taken its place since may not know living blobs.
        let outcome = if matches!(task, Task::Sweep | Task::Settling) && !self.relies_on_catalog() {
            Err(CatalogFailure::Unavailable { reason: "it is not known to be up to date".into() })
        } else {
            outcome
        };
        match task {
            Task::CatalogCheck => self.check.catalogued(ask, outcome, context),
            Task::Audit => {
                self.audit.listed(outcome, &mut self.repairs, context);
            }
            Task::Sweep => self.sweep.catalogued(ask, outcome, context),
            Task::Run => self.settling.settle(self.run.catalogued(outcome, context)),
            Task::Settling => {
                for blob in self.settling.catalogued(outcome, &mut self.labels, context) {
                    self.audit.look_at_blob(blob, context.state.config.max_waiting);
                }
            }
            Task::Damage => {}
            Task::Collection => self.collection.catalogued(outcome, context),
            Task::Displaced => self.displaced.catalogued(&outcome, context),
            Task::Clearing => self.clearing.catalogued(&outcome, context),
            Task::Lifecycle => self.lifecycles.catalogued(ask, outcome, context),
            Task::Staleness => self.staleness.catalogued(outcome, context),
            Task::Repair(batch) => self.answer(batch, ask, Answer::Catalogued(outcome), context),
            Task::AuditWrite => context.state.audit_writes -= 1,
            Task::Rebalance => self.rebalance.listed(outcome, &mut self.repairs, context),
            Task::RebalanceLease => self.rebalance.polled(&outcome, &self.audit, &mut self.repairs, context),
            Task::Leases => match context.leased(ask, outcome) {
                Some((Duty::Audit(on), turn)) => self.audit.turn(on, turn),
                Some((Duty::Sweep(server), turn)) => self.sweep.turn(server, turn),
                Some((Duty::Collection, _)) => self.collection.give_way(),
                None => {}
            },
            Task::Settings => {
                let settings = match outcome {
                    Ok(CatalogAnswer::Upkeep(UpkeepAnswer::Redundancy(settings))) => Some(settings),
                    Ok(_) | Err(_) => None,
                };
                context.state.settings.answered(context.now, settings);
            }
            Task::Agreement => context.sick_reported(outcome),
            Task::Ownership => {
                if let Some(question) = context.state.ownership.catalogued(context.now, outcome.ok()) {
                    context.ask_catalog(task, question);
                }
            }
            Task::Labels | Task::Commits => unreachable!("these effects only inform data servers"),
        }
        // Any task may have learned that the catalog has another id.
        self.check.wake(context);
        let is_renewed = before.zip(self.staleness.standing()).is_some_and(|(before, now)| before.id != now.id);
        if is_renewed || (was_lost && self.check.verdict() != Verdict::Lost) {
            self.audit.start_over(context.now);
        }
        self.follow_settings(context);
    }

    /// Passes the end of a removal to the task that waits for it.
    pub(super) fn removed(
        &mut self,
        task: Task,
        removal: OperationId,
        outcomes: Vec<RemoveOutcome>,
        context: &mut UpkeepContext<'_>,
    ) {
        match task {
            Task::Settling => self.settling.removed(context.now, removal, &outcomes),
            Task::Collection => self.collection.removed(removal, &outcomes, context),
            Task::Repair(batch) => self.answer(batch, removal, Answer::Removed(outcomes), context),
            Task::Audit
            | Task::AuditWrite
            | Task::Rebalance
            | Task::RebalanceLease
            | Task::Leases
            | Task::Sweep
            | Task::Displaced
            | Task::Clearing
            | Task::Lifecycle
            | Task::Labels
            | Task::Run
            | Task::Damage
            | Task::Staleness
            | Task::CatalogCheck
            | Task::Commits
            | Task::Settings
            | Task::Ownership
            | Task::Agreement => {
                unreachable!("none of these effects removes anything")
            }
        }
    }

    /// Hands an answer to its batch, whose deadline then says when it goes on.
    fn answer(&mut self, batch: BatchId, id: OperationId, answer: Answer, context: &UpkeepContext<'_>) {
        if let Some(batch) = self.repairs.batch(batch) {
            batch.answered(context.now, id, answer);
        }
    }

    /// Lets the running repairs go on, and schedules what follows those that end.
    fn advance_repairs(&mut self, context: &mut UpkeepContext<'_>) {
        let changed = |counters: &UpkeepCounters| (counters.copies_made, counters.copies_retired);
        let before = changed(&context.state.counters);
        let ended = self.repairs.wake(context);
        if changed(&context.state.counters) != before {
            self.audit.figures_change(context.now);
        }
        let config = &context.state.config;
        for Ended { blob, next, moved_bytes } in ended {
            if let Some(bytes) = moved_bytes {
                self.rebalance.moved(bytes);
            }
            self.audit.repair_has_ended(blob, next, context.now, config.max_waiting);
            let pause = match next {
                Next::Nothing => continue,
                Next::SeeWhetherOthersDid => config.claim_lasts,
                Next::TryAgain => config.repair_after,
            };
            self.audit.look_at_blob_at(context.now + pause, blob, config.max_waiting);
        }
    }
}
