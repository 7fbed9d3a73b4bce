//! The rules for each step of a state machine. They are checked against simple models that run alongside.
//!
//! | checker | the rule |
//! |---|---|
//! | `membership` | the live set is exactly "heard within the expiry period", expires on time, and is frozen without a bus |
//! | `placement` | an upload goes to a member that takes objects and has room, and never twice to the same one |
//! | `answered_once` | each request is answered once, and causes no more effects after that |
//! | `answered_in_time` | each request is answered, whatever happens, within the sum of all timeouts |
//! | `locate_in_time` | a locate ends by its deadline, or in twice the time if direct questions had to wait for a slot |
//! | `heartbeats` | a connected data server sends a heartbeat at least once per period, and never two at once |
//! | `bounds` | requests and members stay within their limits; a request has one query, and a read one more for each shard |

mod conversion;
mod shards;
mod upkeep;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lode_core::api_server::messages::versions::VersionOperation;
use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::{OperationId, RequestId};
use lode_core::base::machine::Effects;
use lode_core::base::time::Instant;
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::membership::{Member, Membership};
use lode_core::redundancy::erasure::Shard;

use self::versions::{Copies, Sending};
use super::World;
use super::bus::Heard;
use super::forms::stored_bytes;
use super::members::{Change, Members};
use crate::assertion::Assertion;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::{Belief, NameId, Violation};

/// What the models need to know about an input. It is extracted before the state machine consumes the input.
#[derive(Debug)]
pub(crate) enum Noticed {
    BusUp,
    BusDown,
    Heard(Heard),
    Asked {
        request: RequestId,
        is_locate: bool,
        may_search: bool,
        declared_bytes: Option<u64>,
    },
    Gone(RequestId),
    /// A data server has answered a direct question, or failed to answer.
    AnsweredDirectly,
    /// The relay of a version has ended, successfully or not.
    Passed(OperationId),
    Nothing,
}

/// Rounding error that the conversion between two clocks may add to a period.
const CLOCK_ROUNDING: Duration = Duration::from_nanos(2);

/// The models for one API server.
#[derive(Debug, Default)]
pub(crate) struct ApiWatch {
    members: Members,
    open: BTreeMap<RequestId, OpenRequest>,
    /// The request of each relay, for requests about versions.
    relays: BTreeMap<OperationId, RequestId>,
    /// For each tombstone blob that is not committed yet, the number of data servers to which it was first sent.
    markers: BTreeMap<NameId, usize>,
    /// Number of direct questions in progress.
    direct_asks: usize,
    /// When the limit on direct questions was last reached, by the server's clock.
    no_room_at: Option<Instant>,
}

#[derive(Debug)]
struct OpenRequest {
    began: Instant,
    is_locate: bool,
    /// It may ask all servers for the shards of a blob.
    may_search: bool,
    /// It stores a batch of the change log.
    is_log: bool,
    declared_bytes: Option<u64>,
    uploaded_to: BTreeSet<ServerAddress>,
    copies: Option<Copies>,
    sending: Sending,
}

impl Noticed {
    pub(crate) fn before_api(input: &ApiInput) -> Self {
        match input {
            ApiInput::Bus(event) => Self::of_connection(event),
            ApiInput::Version(input) => Self::of_version(input),
            ApiInput::Request { request, operation } => Self::Asked {
                request: *request,
                is_locate: matches!(**operation, ApiOperation::Locate { .. }),
                may_search: matches!(
                    **operation,
                    ApiOperation::Version(
                        VersionOperation::Get { .. }
                            | VersionOperation::GetManifest { .. }
                            | VersionOperation::GetFound { .. }
                            | VersionOperation::Locate { .. }
                    )
                ),
                declared_bytes: match &**operation {
                    ApiOperation::Put { declared_bytes, .. } => *declared_bytes,
                    ApiOperation::Get { .. } | ApiOperation::Delete { .. } | ApiOperation::Locate { .. } => None,
                    ApiOperation::Version(VersionOperation::Put(new)) => new.declared_bytes,
                    ApiOperation::Version(_) => None,
                },
            },
            ApiInput::RequestGone { request } => Self::Gone(*request),
            ApiInput::AnsweredDirectly { .. } => Self::AnsweredDirectly,
            ApiInput::DeadlineReached
            | ApiInput::BodyHeld { .. }
            | ApiInput::Uploaded { .. }
            | ApiInput::Fetched { .. }
            | ApiInput::Relayed { .. }
            | ApiInput::Removed { .. }
            | ApiInput::Upkeep(_)
            | ApiInput::Challenged { .. }
            | ApiInput::Forget { .. }
            | ApiInput::RebalancingPaused { .. }
            | ApiInput::Ending => Self::Nothing,
        }
    }

    /// For connection events. For a message, the code that delivers it already knows what it contains.
    pub(crate) const fn of_connection(event: &BusEvent) -> Self {
        match event {
            BusEvent::Up => Self::BusUp,
            BusEvent::Down => Self::BusDown,
            BusEvent::Heartbeat(_) | BusEvent::Query(_) | BusEvent::Answer { .. } | BusEvent::QuerySent(_) => {
                Self::Nothing
            }
        }
    }
}

impl World<'_> {
    /// Checks one step of an API server against the models.
    pub(crate) fn watch_api(&mut self, node: Node, local: Instant, noticed: Noticed, effects: &Effects<ApiEffect>) {
        let slot = self.slot(node);
        let Some(mut watch) = self.apis.get_mut(slot).map(|api| api.watch.take().unwrap_or_default()) else { return };
        self.watch_members(node, local, &mut watch, &noticed);
        match noticed {
            Noticed::Asked { request, is_locate, may_search, declared_bytes } => {
                let (uploaded_to, copies, sending) = (BTreeSet::new(), None, Sending::NotBegun);
                let open = OpenRequest {
                    began: local,
                    is_locate,
                    may_search,
                    is_log: false,
                    declared_bytes,
                    uploaded_to,
                    copies,
                    sending,
                };
                watch.open.insert(request, open);
            }
            Noticed::Passed(relay) => Self::watch_passed(&mut watch, relay),
            Noticed::AnsweredDirectly => {
                self.watch_room(local, &mut watch);
                watch.direct_asks = watch.direct_asks.saturating_sub(1);
            }
            Noticed::Gone(_) | Noticed::BusUp | Noticed::BusDown | Noticed::Heard(_) | Noticed::Nothing => {}
        }
        for effect in effects.iter() {
            self.watch_effect(node, local, &mut watch, effect);
        }
        // Expired timers are handled before the news that the client has disconnected, so they may still answer the
        // request.
        if let Noticed::Gone(request) = noticed {
            watch.open.remove(&request);
        }
        self.watch_bounds(node, &watch);
        if let Some(api) = self.apis.get_mut(slot) {
            api.watch = Some(watch);
        }
    }

    fn watch_members(&mut self, node: Node, local: Instant, watch: &mut ApiWatch, noticed: &Noticed) {
        let terms = (self.api_config.timing.expiry(), self.api_config.max_members);
        let change = watch.members.step(local, noticed, |member| self.slot(member), terms);
        let Some(machine) = self.api(node).and_then(|api| api.machine.as_ref()) else { return };
        let (membership, members) = (machine.membership(), &watch.members);
        let same = membership.len() == members.len() && membership.next_deadline() == members.next_expiry();
        let same = same && membership.joins() == members.joins() && self.agrees(membership, members, &change);
        if !same {
            let believed: Vec<_> = membership.members().map(|(address, _)| address.to_string()).collect();
            let heard: Vec<_> = self.heard_by(members).map(ToString::to_string).collect();
            let (next, first) = (membership.next_deadline(), members.next_expiry());
            let text = format!(
                "it believes in {believed:?} and forgets next at {next:?}; it has heard {heard:?}, first due {first:?}"
            );
            self.violated("membership", node, text);
        }
        if change.is_any() {
            self.note_beliefs(node, watch, change);
        }
    }

    /// Whether the state machine has made the expected change. The caller has already compared the number of members
    /// and the number of joins. So it is enough to check two things: the expected new member has the number of the last
    /// join, and the expected expired members are gone. Since the totals match, no other member can have joined or
    /// left.
    fn agrees(&self, membership: &Membership, members: &Members, change: &Change) -> bool {
        let number = |slot: usize| membership.member(&self.address_of(members.node(slot))).map(Member::number);
        let joined = change.joined.map(|(slot, _)| slot);
        let mut gone = change.expired.iter().filter(|slot| Some(**slot) != joined);
        gone.all(|slot| number(*slot).is_none()) && joined.is_none_or(|slot| number(slot) == Some(members.joins()))
    }

    /// The addresses of the live members, in order of address.
    fn heard_by<'a>(&'a self, members: &'a Members) -> impl Iterator<Item = &'a ServerAddress> {
        self.addresses.iter().filter(|(_, owner)| members.is_live(self.slot(**owner))).map(|(address, _)| address)
    }

    fn note_beliefs(&mut self, node: Node, watch: &mut ApiWatch, change: Change) {
        let now = self.now;
        // If a member expires and sends a heartbeat in the same step, the expiry counts first, because timers are
        // handled before the input.
        let Change { mut expired, joined } = change;
        expired.sort_by_cached_key(|slot| self.address_of(watch.members.node(*slot)));
        for slot in expired {
            let address = self.address_of(watch.members.node(slot));
            let belief = watch.members.belief_mut(slot).and_then(Option::take);
            if let Some(belief) = belief.and_then(|belief| self.history.beliefs.get_mut(belief)) {
                belief.until = Some(now);
            }
            self.mark(node, MarkKind::Expired, || format!("forgets {address}"));
        }
        let Some((slot, Heard { member, of_the_seed })) = joined else { return };
        if let Some(belief @ None) = watch.members.belief_mut(slot) {
            *belief = Some(self.history.beliefs.len());
            self.history.beliefs.push(Belief { api: node, member, from: now, until: None, of_the_seed });
            let address = self.address_of(member);
            self.mark(node, MarkKind::Joined, || format!("learns of {address}"));
        }
    }

    /// The process of an API server has ended, so all its beliefs end.
    pub(crate) fn end_beliefs(&mut self, node: Node) {
        let now = self.now;
        let slot = self.slot(node);
        let watch = self.apis.get(slot).and_then(|api| api.watch.as_ref());
        let beliefs: Vec<usize> = watch.map(|watch| watch.members.beliefs().collect()).unwrap_or_default();
        for belief in beliefs {
            if let Some(belief) = self.history.beliefs.get_mut(belief) {
                belief.until = Some(now);
            }
        }
    }

    fn watch_effect(&mut self, node: Node, local: Instant, watch: &mut ApiWatch, effect: &ApiEffect) {
        match effect {
            ApiEffect::Version(effect) => self.watch_version_effect(node, watch, effect),
            ApiEffect::Upkeep(effect) => self.watch_upkeep_effect(node, effect),
            ApiEffect::Upload { request, server, .. } => {
                self.watch_upload(node, watch, *request, server, None);
            }
            ApiEffect::Respond { request, .. } => match watch.open.remove(request) {
                None => self.violated("answered_once", node, format!("request {} is answered twice", request.0)),
                Some(open) if open.sending == Sending::Begun => {
                    let text = format!("request {} is answered anew, with its head sent already", request.0);
                    self.violated("answered_once", node, text);
                }
                Some(open) => self.watch_locate_time(node, local, watch, *request, &open),
            },
            ApiEffect::Relay { request, .. } => {
                if watch.open.remove(request).is_none() {
                    self.violated("answered_once", node, format!("request {} is relayed after its end", request.0));
                }
            }
            ApiEffect::Fetch { request, .. } => {
                if !watch.open.contains_key(request) {
                    self.violated("answered_once", node, format!("request {} fetches after its end", request.0));
                }
            }
            ApiEffect::AskDirectly { .. } => {
                watch.direct_asks += 1;
                self.watch_room(local, watch);
            }
            ApiEffect::Bus(_)
            | ApiEffect::Remove { .. }
            | ApiEffect::Challenge { .. }
            | ApiEffect::ChallengeDisk { .. }
            | ApiEffect::RouteDisk { .. } => {}
        }
    }

    /// A batch of the change log may go to a full disk, but not to one that is being drained.
    fn watch_upload(
        &mut self,
        node: Node,
        watch: &mut ApiWatch,
        request: RequestId,
        server: &ServerAddress,
        shard: Option<Shard>,
    ) {
        let Some(open) = watch.open.get_mut(&request) else {
            return self.violated("answered_once", node, format!("request {} uploads after its end", request.0));
        };
        let is_new = open.uploaded_to.insert(server.clone());
        let declared = stored_bytes(shard, open.declared_bytes.unwrap_or(0));
        let Some(machine) = self.api(node).and_then(|api| api.machine.as_ref()) else { return };
        let wrong = match machine.membership().member(server) {
            None => Some("is no member"),
            Some(_) if !is_new => Some("was tried before"),
            Some(member) if open.is_log => {
                member.details().is_none_or(|details| details.draining).then_some("takes nothing")
            }
            Some(member) if !member.accepts_writes() => Some("takes no objects"),
            Some(member) if member.details().is_some_and(|details| details.space.free_bytes < declared) => {
                Some("has no room")
            }
            Some(_) => None,
        };
        if let Some(wrong) = wrong {
            self.violated("placement", node, format!("request {} goes to {server}, which {wrong}", request.0));
        }
    }

    /// Records the time if there is no room for another direct question now.
    fn watch_room(&self, local: Instant, watch: &mut ApiWatch) {
        let config = &self.api_config;
        if watch.direct_asks >= config.max_direct_asks.min(config.max_direct_asks_beside_bus) {
            watch.no_room_at = Some(local);
        }
    }

    fn watch_locate_time(
        &mut self,
        node: Node,
        local: Instant,
        watch: &mut ApiWatch,
        request: RequestId,
        open: &OpenRequest,
    ) {
        // A data server that is asked late still gets the full time to answer.
        self.watch_room(local, watch);
        let had_to_wait = watch.no_room_at.is_some_and(|at| at >= open.began);
        let limit = self.api_config.timing.locate_deadline() * if had_to_wait { 2 } else { 1 };
        // A suspended process cannot meet a deadline.
        let was_paused = self.process(node).resumed.is_some_and(|resumed| open.began <= resumed);
        if open.is_locate && local - open.began > limit + CLOCK_ROUNDING && !was_paused {
            let took = local - open.began;
            self.violated("locate_in_time", node, format!("request {} took {took:?} of {limit:?}", request.0));
        }
    }

    fn watch_bounds(&mut self, node: Node, watch: &ApiWatch) {
        let Some(machine) = self.api(node).and_then(|api| api.machine.as_ref()) else { return };
        let (requests, members) = (machine.requests_under_way(), machine.membership().len());
        let queries = machine.queries_under_way();
        let config = &self.api_config;
        let late = machine.late_copies_under_way();
        let most_late = config.max_requests * lode_core::redundancy::copies::MAX_COPIES;
        let too_many = requests > config.max_requests || late > most_late;
        // A read that searches for its blob asks for a copy, and for each shard.
        let reads = || watch.open.values().filter(|open| open.may_search).count();
        let too_many_queries = queries > requests && queries > requests + reads() * self.plan.shards();
        if too_many || members > config.max_members || too_many_queries {
            let text = format!("{requests} requests, {late} late copies, {members} members, {queries} queries");
            self.violated("bounds", node, text);
        }
    }

    /// Checks one step of a data server: its limits and its heartbeat period.
    pub(crate) fn watch_data(&mut self, node: Node, local: Instant) {
        let bound = self.data_config.max_requests;
        let period = self.data_config.heartbeat_period;
        let Some(data) = self.data_mut(node) else { return };
        let Some(machine) = data.machine.as_ref() else { return };
        let (requests, beats) = (machine.requests_under_way(), machine.counters().heartbeats);
        let (last_beats, last, bus_came) = (data.beats, data.last_beat, data.bus_came);
        if beats != last_beats {
            data.beats = beats;
            data.last_beat = Some(local);
        }
        if requests > bound {
            self.violated("bounds", node, format!("{requests} requests"));
        }
        let Some(last) = last.filter(|_| beats > last_beats) else { return };
        let gap = local - last;
        let on_the_bus = self.process(node).session.is_some();
        let stood_still = self.process(node).resumed.is_some_and(|resumed| resumed >= last);
        let came_back = bus_came.is_some_and(|came| came >= last);
        if beats > last_beats + 1 || (gap < period / 20 && !came_back) {
            self.violated("heartbeats", node, format!("{} at once, {gap:?} after the last", beats - last_beats));
        }
        if on_the_bus && !came_back && !stood_still && gap > period + CLOCK_ROUNDING {
            self.violated("heartbeats", node, format!("silent for {gap:?}"));
        }
    }

    /// After a failed assertion the state machine cannot be trusted, so the run ends.
    pub(crate) fn note_assertion(&mut self, assertion: &Assertion) {
        let node = self.acting;
        let Violation { checker, text, .. } = assertion.violation(self.now, node);
        self.violated(checker, node, text);
    }

    /// Records a broken rule.
    pub(crate) fn violated(&mut self, checker: &'static str, node: Node, text: String) {
        let at = self.now;
        self.mark(node, MarkKind::Violation, || format!("{checker}: {text}"));
        self.violations.push(Violation { at, checker, node, text });
    }
}
