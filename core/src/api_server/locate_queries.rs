//! The running locate queries of an API server. This module decides on which queue their answers arrive, which servers
//! are asked directly, and when each query is over.
//!
//! Answers of our own data servers carry the id of the query, so all queries share one reply queue. Answers of seed
//! nodes carry no id (core/docs/seed.md), so each query gets a queue of its own as long as a seed node may be alive. A busy
//! broker takes some time to create that queue. So the time limit for answers starts when the question is published.
//!
//! Queries go to all members, and to servers that were removed less than a heartbeat period ago: one lost heartbeat is
//! enough for removal, and the next one is on its way.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use super::messages::ApiEffect;
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, OperationIds};
use crate::base::machine::Effects;
use crate::base::name::ObjectName;
use crate::base::time::Instant;
use crate::cluster::bus::{BusCommand, BusMessage, ReplyRoute};
use crate::cluster::cluster_key::ClusterGuard;
use crate::cluster::config::{ApiConfig, Timing};
use crate::cluster::locate::{Collect, Locate, LocateOutcome, Respondent};
use crate::cluster::membership::Membership;
use crate::cluster::wire::seal::Sealed;
use crate::cluster::wire::{Held, LocateAnswer, LocateQuery};
use crate::http::transfer::DirectAnswer;

/// All running locate queries.
#[derive(Debug, Clone)]
pub(super) struct LocateQueries {
    timing: Timing,
    guard: Option<ClusterGuard>,
    max_direct_asks: usize,
    max_direct_asks_beside_bus: usize,
    first_bus_up: Option<Instant>,
    stranger_heard: Option<Instant>,
    /// Whether the driver reports when a query is published.
    sending_is_told: bool,
    queries: BTreeMap<OperationId, Query>,
    wakes: BTreeSet<(Instant, OperationId)>,
    /// Queries that changed in this step. They are evaluated before it ends.
    changed: Vec<OperationId>,
    asks: BTreeMap<OperationId, (OperationId, ServerAddress)>,
    direct_asks: u64,
}

/// What a request wants to locate.
#[derive(Debug, Clone)]
pub(super) struct Wanted<'a> {
    pub(super) name: &'a ObjectName,
    pub(super) collect: Collect,
    pub(super) known_not_to_hold: &'a BTreeSet<ServerAddress>,
    pub(super) known_to_fail: &'a BTreeSet<ServerAddress>,
}

/// A query that has ended. Each query is reported once.
#[derive(Debug, Clone)]
pub(super) struct Ended {
    pub(super) query: OperationId,
    pub(super) outcome: LocateOutcome,
}

/// How an answer was handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answered {
    Counted,
    Malformed,
    /// It belonged to a query that had ended, or to no known query.
    Stray,
    /// Its sender does not know the cluster key.
    OfStranger,
}

#[derive(Debug, Clone)]
struct Query {
    name: ObjectName,
    private_route: bool,
    locate: Locate,
    /// When the query must be evaluated next. `None` before the first time.
    wakes: Option<Instant>,
}

impl LocateQueries {
    pub(super) fn new(config: &ApiConfig) -> Self {
        Self {
            timing: config.timing.clone(),
            guard: None,
            max_direct_asks: config.max_direct_asks,
            max_direct_asks_beside_bus: config.max_direct_asks_beside_bus,
            first_bus_up: None,
            stranger_heard: None,
            sending_is_told: false,
            queries: BTreeMap::new(),
            wakes: BTreeSet::new(),
            changed: Vec::new(),
            asks: BTreeMap::new(),
            direct_asks: 0,
        }
    }

    /// Seals queries with the cluster key from now on, and checks answers.
    pub(super) fn set_guard(&mut self, guard: ClusterGuard) {
        self.guard = Some(guard);
    }

    /// Starts a query to all data servers. It may already be over at the next [`LocateQueries::wake`].
    pub(super) fn begin(
        &mut self,
        now: Instant,
        wanted: &Wanted<'_>,
        membership: &Membership,
        ids: &mut OperationIds,
        effects: &mut Effects<ApiEffect>,
    ) -> OperationId {
        let id = ids.fresh();
        let bus_up = membership.is_bus_up();
        let deadline = now + self.timing.locate_deadline();
        let ask_directly_at = if bus_up { now + self.timing.ask_directly_after() } else { now };
        let members = membership.members().map(|(address, member)| (address, member.is_of_the_seed()));
        let respondents = members.chain(self.just_forgotten(now, membership).map(|address| (address, false)));
        let respondents = respondents.map(|(address, is_of_the_seed)| {
            let respondent = if wanted.known_not_to_hold.contains(address) {
                Respondent::KnownNotToHold
            } else if wanted.known_to_fail.contains(address) {
                Respondent::KnownToFail
            } else if is_of_the_seed {
                Respondent::OfTheSeed
            } else {
                Respondent::Ours
            };
            (address.clone(), respondent)
        });
        // A server that answered as a holder without being a member, and then failed, still holds the object. So
        // without its answer the result cannot be 404.
        let failing_strangers =
            wanted.known_to_fail.iter().filter(|address| membership.member(address).is_none()).cloned();
        let respondents = respondents.chain(failing_strangers.map(|address| (address, Respondent::KnownToFail)));
        let strangers = bus_up && self.strangers_may_live(now, membership);
        let mut locate = Locate::new(wanted.collect, ask_directly_at, deadline, strangers, respondents);
        let private_route = bus_up && self.seed_may_live(now, membership);
        locate.allow_delay(deadline + self.timing.locate_deadline(), private_route && self.sending_is_told);
        if bus_up {
            let route = if private_route { ReplyRoute::Private(id) } else { ReplyRoute::Shared };
            let mut message = LocateQuery { id, name: wanted.name.clone() }.to_message();
            if let Some(guard) = &self.guard {
                guard.seal(Sealed::Question, &mut message);
            }
            effects.push(ApiEffect::Bus(BusCommand::Query { route, message }));
        }
        let query = Query { name: wanted.name.clone(), private_route, locate, wakes: None };
        self.queries.insert(id, query);
        // The query is evaluated in this same step. If there is no server to ask, it ends at once.
        self.changed.push(id);
        id
    }

    /// The bus is connected.
    pub(super) fn bus_up(&mut self, now: Instant) {
        self.first_bus_up.get_or_insert(now);
    }

    /// A query was published on this route.
    pub(super) fn query_sent(&mut self, now: Instant, route: ReplyRoute) {
        self.sending_is_told = true;
        let deadline = now + self.timing.locate_deadline();
        match route {
            // The query may have ended in the meantime.
            ReplyRoute::Private(id) => _ = self.change(id, |locate| locate.sent(deadline)),
            ReplyRoute::Shared => {}
        }
    }

    /// The bus connection is lost. Silent servers are asked directly at the next [`LocateQueries::wake`].
    pub(super) fn bus_down(&mut self, now: Instant) {
        let ids: Vec<_> = self.queries.keys().copied().collect();
        for id in ids {
            self.change(id, |locate| locate.hurry(now));
        }
    }

    /// A message arrived on a reply queue.
    pub(super) fn answered(&mut self, now: Instant, route: ReplyRoute, message: &BusMessage) -> Answered {
        let Ok(query) = LocateAnswer::query_of(message) else {
            return Answered::Malformed;
        };
        // Once a holder is found, the remaining answers are useless, so they are not parsed.
        if query.is_some_and(|id| !self.queries.contains_key(&id)) {
            return Answered::Stray;
        }
        if self.guard.as_ref().is_some_and(|guard| !guard.accepts(Sealed::Answer, message)) {
            return Answered::OfStranger;
        }
        let Ok(answer) = LocateAnswer::parse_rest(query, message) else {
            return Answered::Malformed;
        };
        let id = match (answer.query, route) {
            (Some(id), ReplyRoute::Private(own)) if id != own => return Answered::Stray,
            (Some(id), ReplyRoute::Private(_) | ReplyRoute::Shared) => id,
            (None, ReplyRoute::Private(own)) => own,
            (None, ReplyRoute::Shared) => {
                self.stranger_answered(now);
                return Answered::Stray;
            }
        };
        let LocateAnswer { address, held, .. } = answer;
        if self.change(id, |locate| locate.answered(address, held)) { Answered::Counted } else { Answered::Stray }
    }

    /// A data server has answered a direct question. Returns the server if it failed.
    pub(super) fn answered_directly(&mut self, ask: OperationId, answer: DirectAnswer) -> Option<ServerAddress> {
        let (query, server) = self.asks.remove(&ask)?;
        let failed = matches!(answer, DirectAnswer::Failed(_)).then(|| server.clone());
        self.change(query, |locate| match answer {
            DirectAnswer::Held { size_bytes, checksum } => {
                locate.answered(server, Held::Yes { size_bytes, checksum });
            }
            DirectAnswer::NotHeld => locate.answered(server, Held::No),
            DirectAnswer::Failed(_) => locate.failed(&server),
        });
        failed
    }

    /// Sends the direct questions that are due, and returns the queries that are over.
    pub(super) fn wake(
        &mut self,
        now: Instant,
        membership: &Membership,
        ids: &mut OperationIds,
        effects: &mut Effects<ApiEffect>,
    ) -> Vec<Ended> {
        if self.changed.is_empty() && self.next_deadline().is_none_or(|at| at > now) {
            return Vec::new();
        }
        let mut ended = Vec::new();
        // Changed queries come before timers, ordered by id.
        let mut changed = core::mem::take(&mut self.changed);
        changed.sort_unstable();
        changed.dedup();
        for id in changed.drain(..) {
            ended.extend(self.advance_query(now, id, membership, ids, effects));
        }
        self.changed = changed;
        while let Some(&(at, id)) = self.wakes.first()
            && at <= now
        {
            ended.extend(self.advance_query(now, id, membership, ids, effects));
        }
        ended
    }

    /// Removes the query if it is over. Otherwise sends its direct questions that are due.
    fn advance_query(
        &mut self,
        now: Instant,
        id: OperationId,
        membership: &Membership,
        ids: &mut OperationIds,
        effects: &mut Effects<ApiEffect>,
    ) -> Option<Ended> {
        let query = self.queries.get_mut(&id)?;
        if let Some(outcome) = query.locate.outcome(now) {
            self.cancel(id, effects);
            return Some(Ended { query: id, outcome });
        }
        let mut wakes = query.locate.next_deadline();
        if wakes <= now {
            // On the bus, a seed node stays silent if it does not have the object. Asking it again over HTTP would cost
            // a transfer and reveal nothing more than its silence at the deadline. Without the bus there is no other
            // way.
            let include_the_seed = !membership.is_bus_up();
            let bound = if membership.is_bus_up() { self.max_direct_asks_beside_bus } else { self.max_direct_asks };
            let room = bound.saturating_sub(self.asks.len());
            let retry_at = now + self.timing.ask_directly_after() / 5;
            for (server, probe) in query.locate.take_direct_questions(now, include_the_seed, room, retry_at) {
                self.direct_asks += 1;
                let ask = ids.fresh();
                let patience = query.locate.deadline() - now;
                self.asks.insert(ask, (id, server.clone()));
                effects.push(ApiEffect::AskDirectly { ask, server, name: query.name.clone(), probe, patience });
            }
            wakes = query.locate.next_deadline();
        }
        if query.wakes != Some(wakes) {
            if let Some(before) = query.wakes.replace(wakes) {
                self.wakes.remove(&(before, id));
            }
            self.wakes.insert((wakes, id));
        }
        None
    }

    /// Cancels a query whose result is no longer needed.
    pub(super) fn cancel(&mut self, id: OperationId, effects: &mut Effects<ApiEffect>) {
        if let Some(query) = self.queries.remove(&id) {
            if let Some(wakes) = query.wakes {
                self.wakes.remove(&(wakes, id));
            }
            query.close(id, effects);
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.wakes.first().map(|(at, _)| *at)
    }

    /// Whether a query has changed and was not evaluated since. No deadline covers such a query.
    pub(super) const fn has_unseen_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    /// The number of direct questions so far.
    pub(super) const fn direct_asks(&self) -> u64 {
        self.direct_asks
    }

    pub(super) fn len(&self) -> usize {
        self.queries.len()
    }

    /// Changes a query and marks it for evaluation in this step. Returns false if the query has ended.
    fn change(&mut self, id: OperationId, change: impl FnOnce(&mut Locate)) -> bool {
        let Some(query) = self.queries.get_mut(&id) else {
            return false;
        };
        change(&mut query.locate);
        self.changed.push(id);
        true
    }

    /// An answer without an id arrived on the shared queue, so there is a live seed node that is not a member yet. It
    /// is unknown which query it answers. So no running query may end with "not found" before that node has joined.
    fn stranger_answered(&mut self, now: Instant) {
        self.stranger_heard = Some(now);
        for query in self.queries.values_mut() {
            query.locate.answer_lost();
        }
    }

    fn seed_may_live(&self, now: Instant, membership: &Membership) -> bool {
        let heard_lately = self.stranger_heard.is_some_and(|at| now < at + self.timing.expiry());
        heard_lately || self.is_settling(now) || membership.members().any(|(_, member)| member.is_of_the_seed())
    }

    /// The servers that were removed less than a heartbeat period ago.
    fn just_forgotten<'a>(&self, now: Instant, membership: &'a Membership) -> impl Iterator<Item = &'a ServerAddress> {
        let until_it_is_gone = self.timing.expiry() + self.timing.heartbeat_period();
        membership
            .missed()
            .filter(move |(_, last_heard)| now < *last_heard + until_it_is_gone)
            .map(|(address, _)| address)
    }

    /// Whether there may be live data servers that are not known yet, because the bus connection is too new for all of
    /// them to have sent a heartbeat.
    fn strangers_may_live(&self, now: Instant, membership: &Membership) -> bool {
        let since_up = match membership.bus() {
            crate::cluster::membership::BusState::Up { since } => now - since,
            crate::cluster::membership::BusState::Down { .. } => Duration::MAX,
        };
        since_up < self.settling_period()
    }

    fn is_settling(&self, now: Instant) -> bool {
        self.first_bus_up.is_some_and(|at| now < at + self.settling_period())
    }

    /// One heartbeat period, plus a tenth of it for the message to travel.
    fn settling_period(&self) -> Duration {
        self.timing.heartbeat_period() + self.timing.heartbeat_period() / 10
    }
}

impl Query {
    fn close(self, id: OperationId, effects: &mut Effects<ApiEffect>) {
        if self.private_route {
            effects.push(ApiEffect::Bus(BusCommand::CloseRoute(id)));
        }
    }
}
