//! The API server tracks which data servers are alive, finds objects, and directs the transfer of bodies between
//! clients and data servers.
//!
//! This floor may use those up to `s3`. Its background tasks are in [`upkeep`].
//!
//! Each request is a small state machine of its own in `versions`, or without a catalog in `put`, `get`, `delete` and `locate`.
//! This module holds the members, runs the locate queries and passes each completion to the request that waits for it.
//!
//! Clusters with and without a catalog have separate request machines (`versions` and the four above). Without a
//! catalog, an object is found by asking the data servers, and storing it under its final name is what commits it. With
//! one, the catalog knows the copies, several are written, and the catalog's commit decides. The two share members,
//! health, pending work and queries. A common machine would need a branch for the mode in nearly every state, and the
//! four small ones have 400 lines in all.

mod admission;
mod awaited;
mod bus_events;
mod capacity;
mod catalog_guard;
mod context;
mod counters;
mod deferred;
mod delete;
mod disks;
#[doc(hidden)]
pub mod drain_check;
mod exposure;
mod findings;
mod gate;
mod get;
mod halves;
mod health_checks;
#[doc(hidden)]
pub mod joining;
mod known_settings;
mod locate;
mod locate_queries;
pub mod losses;
pub mod messages;
mod pending;
pub mod polling;
mod probe;
mod put;
mod readiness;
mod redundancy;
mod requests;
mod setting_check;
#[doc(hidden)]
pub mod shared_settings;
mod timeouts;
mod twins;
pub mod upkeep;
pub mod verdict;
mod versions;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

#[doc(hidden)]
pub use self::awaited::Awaited;
use self::context::Context;
pub use self::counters::ApiCounters;
use self::deferred::{Deferred, Generation, WaitingWrites};
use self::delete::Delete;
pub use self::exposure::Exposure;
pub use self::findings::{ShardShortfall, Shortfall, Survival, Unhealthy};
use self::gate::Gate;
pub use self::gate::Strangers;
use self::get::Get;
use self::halves::{KnownDisks, OwnDisks};
use self::joining::Joining;
use self::locate::LocateRequest;
use self::locate_queries::LocateQueries;
use self::messages::upkeep::UpkeepInput;
use self::messages::versions::{VersionInput, VersionOperation};
use self::messages::{ApiEffect, ApiInput, ApiOperation, ApiResponse};
use self::pending::{Look, Owner, Pending, SecondTries};
use self::probe::probe;
use self::put::Put;
use self::requests::{ActiveRequest, Completion};
use self::twins::Twins;
use self::upkeep::report::{CodingReport, ForeignCopies, Rebalancing, TaskStatus, UpkeepReport};
use self::upkeep::watched::Watched;
use self::upkeep::{Tasks, Upkeep, UpkeepContext};
use crate::base::id::{Incarnation, OperationId, OperationIds, RequestId};
use crate::base::machine::{Effects, Machine};
use crate::base::time::{Instant, earliest};
use crate::catalog::CatalogFailure;
use crate::catalog::interface::Answer;
use crate::catalog::stale::CatalogStatus;
use crate::cluster::config::{ApiConfig, ConfigError};
use crate::cluster::membership::Membership;
use crate::http::refusal::Refusal;
use crate::object::Properties;

/// The state machine of one API server.
#[derive(Debug, Clone)]
pub struct ApiServer {
    config: ApiConfig,
    ids: OperationIds,
    gate: Gate,
    exposure: Exposure,
    twins: Twins,
    membership: Membership,
    disks: KnownDisks,
    own_disks: Option<OwnDisks>,
    joining: Joining,
    locate_queries: LocateQueries,
    requests: BTreeMap<RequestId, Box<ActiveRequest>>,
    /// How many requests are taken beyond the limit of the settings.
    headroom: usize,
    pending: Pending,
    waiting_writes: WaitingWrites,
    second_tries: SecondTries,
    deferred: Deferred,
    generation: Generation,
    /// When the catalog last had no room for a request.
    catalog_full: Option<Instant>,
    upkeep: Option<Watched>,
    /// The earliest deadline of all parts above, computed at the end of each step. Asking every part each time would be
    /// a large share of the cost of a small request.
    deadline: Option<Instant>,
    counters: ApiCounters,
}

impl ApiServer {
    /// Creates an API server that knows no data server yet. `incarnation` must differ at each start of the process.
    ///
    /// # Errors
    /// If the settings are invalid.
    pub fn new(config: ApiConfig, incarnation: Incarnation) -> Result<Self, ConfigError> {
        config.check()?;
        let upkeep = config.upkeep.as_ref().map(|upkeep| Watched::new(Upkeep::new(&config, upkeep)));
        Ok(Self {
            ids: OperationIds::new(incarnation),
            gate: Gate::new(config.max_direct_asks),
            exposure: Exposure::default(),
            membership: Membership::new(config.timing.expiry(), config.max_members),
            disks: KnownDisks::new(),
            own_disks: None,
            joining: Joining::Member,
            twins: Twins::default(),
            catalog_full: None,
            locate_queries: LocateQueries::new(&config),
            requests: BTreeMap::new(),
            headroom: 0,
            pending: Pending::default(),
            waiting_writes: WaitingWrites::default(),
            second_tries: SecondTries::new(),
            deferred: Deferred::default(),
            generation: Generation::default(),
            deadline: upkeep.as_ref().and_then(|upkeep| upkeep.next_deadline()),
            upkeep,
            counters: ApiCounters::default(),
            config,
        })
    }

    /// Takes this many requests beyond [`ApiConfig::max_requests`]. This is for a driver that applies that limit itself, by
    /// [fair shares](crate::auth::fair_share), and makes several requests for one of a client.
    #[must_use]
    pub const fn with_headroom(mut self, requests: usize) -> Self {
        self.headroom = requests;
        self
    }

    /// Says that no other API server can use the catalog. Earlier runs are then settled at once, and not when their leases expire.
    #[doc(hidden)]
    #[must_use]
    pub fn alone(mut self) -> Self {
        self.upkeep.iter_mut().for_each(|upkeep| upkeep.be_alone());
        self
    }

    /// Whether the catalog is about to name the void blobs of runs that have ended.
    #[doc(hidden)]
    #[must_use]
    pub fn is_settling_runs(&self) -> bool {
        self.upkeep.as_ref().is_some_and(|upkeep| upkeep.is_settling_runs())
    }

    /// How the catalog has contradicted itself, if it has. It then counts as stale, and only an empty one can be recovered.
    #[must_use]
    pub fn catalog_damage(&self) -> Option<&str> {
        self.upkeep.as_ref()?.state.damage()
    }

    /// Identifies this run of the process.
    #[must_use]
    pub const fn incarnation(&self) -> Incarnation {
        self.ids.incarnation()
    }

    /// The settings of this server.
    #[must_use]
    pub const fn config(&self) -> &ApiConfig {
        &self.config
    }

    /// The data servers that are known to be alive.
    #[must_use]
    pub const fn membership(&self) -> &Membership {
        &self.membership
    }

    /// The counters since the start.
    #[must_use]
    pub const fn counters(&self) -> ApiCounters {
        ApiCounters { direct_asks: self.locate_queries.direct_asks(), ..self.counters }
    }

    /// Returns the reason why a PUT would fail now, judged by the known data servers and the state of the catalog.
    /// `None` if nothing stands in its way.
    #[must_use]
    pub fn unready_reason(&self, now: Instant) -> Option<Refusal> {
        let of_catalog = self.upkeep.as_ref().and_then(|upkeep| upkeep.refusal());
        let of_servers =
            || readiness::unready_reason(now, &self.config, self.usually_wanted().copies, &self.membership);
        match of_catalog {
            Some(Refusal::StaleCatalog | Refusal::LostCatalog) => of_catalog,
            // Before data servers are known, the catalog cannot be compared with them either. So a lack of data servers
            // is reported first.
            of_catalog => of_servers()
                .or_else(|| self.own_disks.as_ref()?.refusal(&self.membership))
                .or(of_catalog)
                .or_else(|| self.joining.refusal(&self.membership)),
        }
    }

    /// What the catalog last reported about itself; `None` without a catalog or before its first answer.
    #[must_use]
    pub fn catalog_status(&self) -> Option<CatalogStatus> {
        self.upkeep.as_ref().and_then(|upkeep| upkeep.catalog_status())
    }

    /// Whether the catalog was checked against the data servers, and is not known to lack anything.
    #[must_use]
    pub fn relies_on_catalog(&self) -> bool {
        self.upkeep.as_ref().is_some_and(|upkeep| upkeep.refusal().is_none())
    }

    /// Whether the catalog was never used, although the data servers hold objects. See [`Refusal::LostCatalog`].
    #[must_use]
    pub fn is_catalog_lost(&self) -> bool {
        self.upkeep.as_ref().is_some_and(|upkeep| upkeep.refusal() == Some(Refusal::LostCatalog))
    }

    /// How many requests are being served.
    #[must_use]
    pub fn requests_under_way(&self) -> usize {
        self.requests.len() + self.deferred.clients() + self.waiting_writes.len()
    }

    /// Whether writes are acknowledged, or other copies are removed, for the answer to this
    /// [`AskHeld`](messages::upkeep::UpkeepEffect::AskHeld). The driver should then report a failure unless all held blobs have
    /// durable labels. Other such requests must succeed without them, so that blobs can be rescued from a disk that takes no more
    /// writes.
    #[must_use]
    pub fn requires_labels(&self, ask: OperationId) -> bool {
        let Some(Owner::Upkeep(task)) = self.pending.owner(ask) else { return false };
        self.upkeep.as_ref().is_some_and(|upkeep| upkeep.requires_labels(*task, ask))
    }

    /// How many locate queries are running.
    #[must_use]
    pub fn queries_under_way(&self) -> usize {
        self.locate_queries.len()
    }

    /// How many copies are still being sent for requests that are already answered.
    #[must_use]
    pub const fn late_copies_under_way(&self) -> usize {
        self.pending.late_copies()
    }

    /// Counts the background work left over from answered requests: copies still being sent, and data servers that have
    /// yet to record which version a blob became. None of it is required. But before stopping an API server, send
    /// [`ApiInput::Ending`] and wait a moment for this to reach zero. Otherwise other servers have to detect and repair
    /// what is missing.
    #[must_use]
    pub fn loose_ends(&self) -> usize {
        let labels = self.upkeep.as_ref().map_or(0, |upkeep| upkeep.labels_to_tell(&self.pending));
        let displaced = self.upkeep.as_ref().map_or(0, |upkeep| upkeep.displaced());
        self.pending.late_copies() + labels + displaced
    }

    /// The state of all stored copies, as far as this server has counted them; `None` without a catalog.
    #[must_use]
    pub fn upkeep(&self) -> Option<UpkeepReport> {
        self.upkeep.as_ref().map(|upkeep| upkeep.report(&self.config))
    }

    /// What each background task does. There are none without a catalog.
    #[must_use]
    pub fn tasks(&self) -> Vec<TaskStatus> {
        self.upkeep.as_ref().map(|upkeep| upkeep.tasks.statuses(&upkeep.state, &self.pending)).unwrap_or_default()
    }

    /// What each request waits for at this moment. While the driver moves a request's body, only the driver knows that, and this
    /// says nothing useful about the request.
    #[doc(hidden)]
    #[must_use]
    pub fn awaited(&self) -> BTreeMap<RequestId, Awaited> {
        awaited::by_request(&self.pending, self.upkeep.iter().flat_map(|upkeep| upkeep.unconfirmed_labels()))
    }

    /// The state of coded blobs and of their conversion; `None` without a catalog.
    #[must_use]
    pub fn coding(&self) -> Option<CodingReport> {
        self.upkeep.as_ref().map(|upkeep| upkeep.coding())
    }

    /// How evenly the disks are filled, and what is being moved. `None` without a catalog, and in the first seconds.
    #[must_use]
    pub fn rebalancing(&self) -> Option<Rebalancing> {
        self.upkeep.as_ref()?.rebalancing()
    }

    /// Copies on the data servers that were stored with another catalog. `None` if this server has found none, or has
    /// no catalog itself.
    #[must_use]
    pub fn foreign_copies(&self) -> Option<ForeignCopies> {
        self.upkeep.as_ref().and_then(|upkeep| upkeep.foreign_copies())
    }

    fn requested(
        &mut self,
        now: Instant,
        request: RequestId,
        operation: ApiOperation,
        effects: &mut Effects<ApiEffect>,
    ) {
        assert!(!self.requests.contains_key(&request), "the driver gives each request a new number");
        self.second_tries.request_came();
        // Copies still being sent for answered requests use memory and connections, too. They only count against new
        // PUTs.
        let is_put = matches!(operation, ApiOperation::Put { .. } | ApiOperation::Version(VersionOperation::Put(_)));
        let late_copies = if is_put { self.pending.late_copies() } else { 0 };
        if self.requests_under_way().saturating_sub(self.headroom).max(late_copies) >= self.config.max_requests {
            self.counters.requests_busy += 1;
            effects.push(ApiEffect::Respond { request, response: ApiResponse::Refused(Refusal::Busy) });
            return;
        }
        let is_write = || matches!(&operation, ApiOperation::Version(operation) if versions::is_write(operation));
        if self.upkeep.as_ref().is_some_and(|upkeep| upkeep.holds(now, is_write)) {
            self.deferred.requests.push((request, operation));
            return;
        }
        let Some(operation) = self.unless_it_waits_for_disks(now, request, operation) else { return };
        let mut context = self.context(now, effects);
        let active = match operation {
            ApiOperation::Put { name, declared_bytes } => {
                let mut put = Put::new(request, name, declared_bytes);
                put.upload(&mut context);
                ActiveRequest::Put(put)
            }
            ApiOperation::Get { name, selection } => {
                let mut get = Get::new(request, name, selection);
                get.locate(&mut context);
                ActiveRequest::Get(get)
            }
            ApiOperation::Delete { name } => {
                let mut delete = Delete::new(request, name);
                delete.locate(&mut context);
                ActiveRequest::Delete(delete)
            }
            ApiOperation::Locate { name, collect } => {
                ActiveRequest::Locate(LocateRequest::begin(request, &name, collect, &mut context))
            }
            ApiOperation::Version(operation) => versions::begin(request, operation, &mut context),
        };
        if !context.answered {
            // What only asks the catalog takes far less time, and would hide the latency of the others.
            if let Some(upkeep) = self.upkeep.as_mut().filter(|_| !matches!(active, ActiveRequest::AskCatalog(_))) {
                upkeep.request_begins(now, request);
            }
            self.requests.insert(request, Box::new(active));
        }
    }

    fn completed(&mut self, now: Instant, id: OperationId, completion: Completion, effects: &mut Effects<ApiEffect>) {
        let owner = self.pending.ends(now, id, completion.verdict(), &mut self.membership);
        match (owner, completion) {
            (Some(Owner::Request(request)), completion) => {
                self.goes_on(request, now, effects, |request, context| request.goes_on(id, completion, context));
            }
            (Some(Owner::LateCopy(copy)), Completion::Uploaded(outcome)) => {
                copy.ended(&outcome, &mut self.context(now, effects));
            }
            (Some(Owner::Upkeep(task)), Completion::Removed(outcome)) => {
                let error =
                    outcome.verdict().and_then(Result::err).map(|failure| alloc::format!("a data server {failure}"));
                let input = UpkeepInput::RemovedMany { removal: id, outcomes: [outcome].into() };
                self.keep_up(now, effects, |tasks, context| tasks.server_answered(task, input, error, context));
            }
            (Some(Owner::Upkeep(task)), Completion::Catalogued(outcome)) => {
                self.keep_up(now, effects, |upkeep, context| upkeep.catalog_answered(task, id, outcome, context));
            }
            (Some(Owner::LateCopy(_) | Owner::Upkeep(_) | Owner::Other) | None, _) => {}
        }
    }

    /// Runs the next step of a request. `step` returns whether the request is now answered; then it is removed.
    fn goes_on(
        &mut self,
        request: RequestId,
        now: Instant,
        effects: &mut Effects<ApiEffect>,
        step: impl FnOnce(&mut ActiveRequest, Context<'_>) -> bool,
    ) {
        // Take the whole map, so that the request itself is only moved when it ends.
        let mut requests = core::mem::take(&mut self.requests);
        if let Some(active) = requests.get_mut(&request)
            && step(active, self.context(now, effects))
        {
            requests.remove(&request);
            if let Some(upkeep) = &mut self.upkeep {
                upkeep.request_ends(now, request);
            }
        }
        self.requests = requests;
    }

    fn described(
        &mut self,
        now: Instant,
        request: RequestId,
        properties: &Properties,
        effects: &mut Effects<ApiEffect>,
    ) {
        // The request may have been refused in the meantime.
        if let Some(mut active) = self.requests.remove(&request)
            && !active.described(properties, self.context(now, effects))
        {
            self.requests.insert(request, active);
        }
    }

    fn catalog_answered(
        &mut self,
        now: Instant,
        ask: OperationId,
        outcome: Result<Answer, CatalogFailure>,
        effects: &mut Effects<ApiEffect>,
    ) {
        if matches!(outcome, Err(CatalogFailure::Full { .. })) {
            self.catalog_full = Some(now);
        }
        // The tasks of the upkeep have their own pauses after a failure.
        if outcome.is_err() && !matches!(self.pending.owner(ask), Some(Owner::Upkeep(_))) {
            self.keep_up(now, effects, |upkeep, context| upkeep.catalog_has_failed(context.now));
        }
        self.completed(now, ask, Completion::Catalogued(outcome), effects);
    }

    /// Lets the requests and tasks go on whose labels are confirmed, or have failed.
    fn end_label_waits(&mut self, now: Instant, effects: &mut Effects<ApiEffect>) {
        let Some(upkeep) = self.upkeep.as_mut().filter(|upkeep| upkeep.has_ended_label_waits()) else { return };
        for wait in upkeep.take_ended_label_waits() {
            if matches!(self.pending.owner(wait.ticket), Some(Owner::Upkeep(_))) {
                self.pending.withdraw(wait.ticket, &mut self.membership);
                self.keep_up(now, effects, |tasks, context| tasks.labelled(wait.ticket, wait.outcome, context));
            } else {
                self.completed(now, wait.ticket, Completion::Labelled(wait.outcome), effects);
            }
        }
    }

    fn request_gone(&mut self, now: Instant, request: RequestId, effects: &mut Effects<ApiEffect>) {
        self.requests.remove(&request);
        self.deferred.forget(request);
        self.upkeep.iter_mut().for_each(|upkeep| upkeep.request_gone(now, request));
        self.waiting_writes.forget(request);
        for id in self.pending.operations_for(request) {
            self.pending.withdraw(id, &mut self.membership);
            self.locate_queries.cancel(id, effects);
        }
    }

    /// Fires all due timers until none is left, and evaluates the queries that have changed.
    fn fire_timers(&mut self, now: Instant, effects: &mut Effects<ApiEffect>) {
        // Most steps return here.
        if self.deadline.is_none_or(|deadline| deadline > now) && !self.locate_queries.has_unseen_changes() {
            return;
        }
        let first = effects.len();
        self.wake_parts(now, effects);
        self.release_deferred(now, effects);
        self.note_work(now, first, effects);
        self.deadline = self.earliest_deadline();
    }

    fn wake_parts(&mut self, now: Instant, effects: &mut Effects<ApiEffect>) {
        for expired in self.membership.expire(now) {
            self.counters.expired += 1;
            self.gate.forget(&expired);
            self.twins.forget(&expired);
            self.keep_up(now, effects, |upkeep, context| upkeep.expired(expired, context));
        }
        self.keep_up(now, effects, |upkeep, context| upkeep.wake(context));
        self.look_at_work(now, effects);
        self.begin_waiting_writes(now, effects);
        loop {
            self.end_label_waits(now, effects);
            // A request that has just gone on may have given the upkeep something to do.
            if self.upkeep.as_mut().and_then(Watched::deadline).is_some_and(|at| at <= now) {
                self.keep_up(now, effects, |upkeep, context| upkeep.wake(context));
            }
            let ended = self.locate_queries.wake(now, &self.membership, &mut self.ids, effects);
            if ended.is_empty() {
                return;
            }
            for ended in ended {
                self.completed(now, ended.query, Completion::Located(ended.outcome), effects);
            }
        }
    }

    /// Finds work that takes too long and starts it elsewhere as well, and probes data servers that are sick.
    fn look_at_work(&mut self, now: Instant, effects: &mut Effects<ApiEffect>) {
        let look = self.pending.look(now, &self.membership);
        if look.is_none() && self.membership.next_probe().is_none_or(|at| at > now) {
            return;
        }
        let Look { late, was_away } = look.unwrap_or_default();
        for server in self.membership.look(now, was_away) {
            self.keep_up(now, effects, |upkeep, context| upkeep.is_probed(&server, context));
            effects.push(probe(&self.config, &mut self.ids, &self.membership, server));
        }
        for (id, request) in late {
            self.goes_on(request, now, effects, |request, context| request.stalls(id, context));
        }
    }

    fn earliest_deadline(&mut self) -> Option<Instant> {
        let upkeep = self.upkeep.as_mut().and_then(Watched::deadline);
        let of_work = earliest(self.pending.next_look(&self.membership), self.membership.next_probe());
        let of_work = earliest(of_work, self.waiting_writes.next_deadline());
        earliest(
            earliest(self.membership.next_deadline(), self.locate_queries.next_deadline()),
            earliest(upkeep, of_work),
        )
    }

    /// Registers the work for data servers that the effects from index `first` on contain.
    fn note_work(&mut self, now: Instant, first: usize, effects: &Effects<ApiEffect>) {
        for effect in effects.iter().skip(first) {
            self.pending.begins(now, effect, &mut self.membership);
        }
    }

    /// Runs `what` on the upkeep tasks, if this server has a catalog.
    fn keep_up(
        &mut self,
        now: Instant,
        effects: &mut Effects<ApiEffect>,
        what: impl FnOnce(&mut Tasks, &mut UpkeepContext<'_>),
    ) {
        let Some(Upkeep { tasks, state, .. }) = self.upkeep.as_deref_mut() else { return };
        let (config, ids, membership, pending) = (&self.config, &mut self.ids, &self.membership, &mut self.pending);
        what(tasks, &mut UpkeepContext { now, config, ids, membership, pending, effects, state });
    }

    fn context<'a>(&'a mut self, now: Instant, effects: &'a mut Effects<ApiEffect>) -> Context<'a> {
        Context {
            now,
            config: &self.config,
            ids: &mut self.ids,
            membership: &mut self.membership,
            own_disks: self.own_disks.as_ref(),
            joining: &self.joining,
            locate_queries: &mut self.locate_queries,
            pending: &mut self.pending,
            second_tries: &mut self.second_tries,
            upkeep: self.upkeep.as_mut(),
            deferred: &mut self.deferred,
            answered: false,
            counters: &mut self.counters,
            effects,
        }
    }
}

impl Machine for ApiServer {
    type Input = ApiInput;
    type Effect = ApiEffect;

    fn deadline_reached() -> ApiInput {
        ApiInput::DeadlineReached
    }

    fn handle(&mut self, now: Instant, input: ApiInput, effects: &mut Effects<ApiEffect>) {
        self.fire_timers(now, effects);
        let first = effects.len();
        match input {
            ApiInput::DeadlineReached => {}
            ApiInput::Bus(event) => self.bus_event(now, event, effects),
            ApiInput::Request { request, operation } => self.requested(now, request, *operation, effects),
            ApiInput::RequestGone { request } => self.request_gone(now, request, effects),
            ApiInput::AnsweredDirectly { ask, answer } => {
                self.pending.ends(now, ask, answer.verdict(), &mut self.membership);
                self.locate_queries.answered_directly(ask, answer);
            }
            ApiInput::Challenged { challenge, outcome } => self.challenged(now, challenge, outcome, effects),
            ApiInput::BodyHeld { request } => {
                self.goes_on(request, now, effects, |request, context| {
                    request.body_held(context);
                    false
                });
            }
            ApiInput::Uploaded { upload, outcome } => {
                self.completed(now, upload, Completion::Uploaded(outcome), effects);
            }
            ApiInput::Version(input) => match *input {
                VersionInput::Catalogued { ask, outcome } => {
                    self.catalog_answered(now, ask, outcome.map(Into::into), effects)
                }
                VersionInput::Reconnected { ask, what, generation } => {
                    self.reconnected(now, (ask, what.into()), generation, effects);
                }
                VersionInput::Described { request, properties } => self.described(now, request, &properties, effects),
                VersionInput::ReadAhead { read, whole_bytes } => {
                    self.completed(now, read, Completion::ReadAhead(whole_bytes), effects);
                }
                VersionInput::RelayedShards { relay, outcome, failed } => {
                    self.completed(now, relay, Completion::RelayedShards(outcome, failed), effects);
                }
                VersionInput::Relayed { relay, outcome } => {
                    self.completed(now, relay, Completion::RelayedBlob(outcome), effects);
                }
            },
            ApiInput::Upkeep(input) => {
                if let (Some(Owner::Upkeep(task)), error) = self.pending.upkeep_ends(now, &input, &mut self.membership)
                {
                    self.keep_up(now, effects, |tasks, context| tasks.server_answered(task, input, error, context));
                }
            }
            ApiInput::Forget { server } => self.forget(now, server, effects),
            ApiInput::RebalancingPaused { is_paused } => {
                self.keep_up(now, effects, |tasks, context| tasks.rebalancing_paused(is_paused, context));
            }
            ApiInput::Ending => {
                self.keep_up(now, effects, |upkeep, context| upkeep.end(context.now));
            }
            ApiInput::Fetched { fetch, outcome } => self.completed(now, fetch, Completion::Fetched(outcome), effects),
            ApiInput::Relayed { relay, outcome } => self.completed(now, relay, Completion::Relayed(outcome), effects),
            ApiInput::Removed { removal, outcome } => {
                self.completed(now, removal, Completion::Removed(outcome), effects);
            }
        }
        self.end_label_waits(now, effects);
        self.follow_owners(now, effects);
        self.release_deferred(now, effects);
        self.note_work(now, first, effects);
        self.deadline = self.earliest_deadline();
        self.fire_timers(now, effects);
        assert!(self.pending.len() >= self.requests.len(), "each request waits for a completion");
        assert!(!self.locate_queries.has_unseen_changes(), "changes are handled in the same step");
        assert!(self.deadline.is_none_or(|deadline| deadline > now), "due timers have fired");
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.deadline
    }
}

#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one variant that it expects")]
mod tests;
