//! The simulated world: virtual time, and everything that the state machines of a cluster interact with.
//!
//! This floor may use those up to `assertion`.
//!
//! One queue holds all future events, ordered by time. An event may feed an input to a state machine. The effects that
//! the machine returns are carried out on models of the bus ([`bus`]), of HTTP ([`exchange`]), of disks ([`disk`],
//! [`store`]) and of processes ([`process`]), and these models schedule new events. Nothing in this module makes
//! decisions for the cluster.

mod alarm;
mod api;
mod bus;
mod catalog;
mod client;
mod clock;
mod cover;
mod data;
mod disk;
mod ending;
mod exchange;
mod fault;
mod faults;
mod forms;
mod label;
mod members;
mod names;
mod process;
mod queue;
mod recovery;
mod s3;
mod seed;
mod store;
mod watch;
mod window;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use lode_core::api_server::messages::ApiEffect;
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::machine::Effects;
use lode_core::base::name::ObjectName;
use lode_core::base::time::Instant;
use lode_core::cluster::config::{ApiConfig, DataConfig};
use lode_core::data_server::messages::DataEffect;
use lode_core::http::digest::{ComputedDigests, DigestMismatch, RequestedDigests};

use self::api::ApiNode;
use self::bus::Broker;
use self::catalog::{CatalogNode, CatalogStep};
use self::data::DataNode;
use self::exchange::{Exchange, ExchangeId, ExchangeStep};
use self::faults::Faults;
use self::names::{address_text, last_reader, object_names, servers_of, shared, twins_of};
use self::process::Process;
use self::queue::{Event, Lane, Queue};
use self::recovery::Recoveries;
use self::s3::S3World;
use self::seed::SeedNode;
use self::window::Window;
use crate::assertion;
use crate::base::chance::Chance;
use crate::base::coverage::{Coverage, InnerPoint};
use crate::base::node::Node;
use crate::base::trace::{Keep, Trace};
use crate::history::outcome::{Run, Traffic};
use crate::history::{Catalogued, ContentId, History, Violation};
use crate::plan::kind::Kind;
use crate::plan::{Fault, FaultKind, Operation, Plan, validate};

/// One simulated world, from the beginning to the end of a run.
pub(crate) struct World<'a> {
    plan: &'a Plan,
    now: Instant,
    queue: Queue,
    chance: Chance,
    faults: Faults,
    api_config: ApiConfig,
    data_config: DataConfig,
    processes: Vec<Process>,
    nobody: Process,
    /// The first slot of each kind of server: API servers, data servers, and those of the seed.
    first_slots: [usize; 4],
    apis: Vec<ApiNode>,
    datas: Vec<DataNode>,
    seeds: Vec<SeedNode>,
    broker: Broker,
    catalog: Option<CatalogNode>,
    recoveries: Recoveries,
    s3: S3World,
    exchanges: Window<Exchange>,
    next_exchange: u64,
    addresses: BTreeMap<ServerAddress, Node>,
    address_of: BTreeMap<Node, ServerAddress>,
    twins: BTreeMap<Node, Node>,
    object_names: Vec<ObjectName>,
    api_listeners: Rc<[Node]>,
    data_listeners: Rc<[Node]>,
    api_effects: Effects<ApiEffect>,
    data_effects: Effects<DataEffect>,
    client_exchanges: Vec<Option<ExchangeId>>,
    client_hangs_up: Vec<usize>,
    announced: BTreeMap<usize, Option<u64>>,
    /// The calls that are made after everything is calm. They are taken from the end.
    last_calls_left: Vec<Operation>,
    last_call: Option<usize>,
    /// The time since which there are no more faults and every blob should get its copies.
    kept_up_since: Option<Instant>,
    /// When the disks were last found uneven after that.
    uneven_at: Instant,
    /// When a blob was last seen to lack a copy in the healthy core.
    lacked_copies_at: Option<Instant>,
    /// The client of the last calls. Its number is one higher than any in the plan.
    last_reader: Node,
    /// Transfer time of the longest body in the plan.
    longest_body: Duration,
    longest_request: Duration,
    /// Number of calls that have not ended.
    open_calls: usize,
    history: History,
    violations: Vec<Violation>,
    coverage: Coverage,
    trace: Trace,
    steps: u64,
    traffic: Traffic,
    /// The node whose state machine was called last.
    acting: Node,
}

/// How long API servers keep asking a data server after they have forgotten it: one heartbeat period, by the clock of
/// the API server. If a fault changes the speed of any clock, this has no limit in the world's time.
fn asked_after_of(plan: &Plan) -> Duration {
    let stands = |fault: &Fault| matches!(fault.kind.kind(), Kind::ClockPause | Kind::ClockDrift);
    if plan.faults.iter().any(stands) {
        return Duration::MAX;
    }
    Duration::from_micros(plan.cluster.heartbeat_period_us)
}

impl<'a> World<'a> {
    /// The world of a plan, before the first event.
    pub(crate) fn new(plan: &'a Plan, keep: Keep) -> Self {
        let twins = twins_of(plan);
        let servers = servers_of(plan, &twins);
        let address_of: BTreeMap<Node, ServerAddress> = servers
            .iter()
            .filter_map(|node| Some((*node, address_text(twins.get(node).copied().unwrap_or(*node)).parse().ok()?)))
            .collect();
        let addresses = address_of
            .iter()
            .filter(|(node, _)| !twins.contains_key(node))
            .map(|(node, address)| (address.clone(), *node))
            .collect();
        let object_names = object_names(plan);
        let count = |wanted: fn(&Node) -> bool| servers.iter().filter(|node| wanted(node)).count();
        let (apis, datas) = (count(|node| matches!(node, Node::Api(_))), count(|node| matches!(node, Node::Data(_))));
        let listeners = |wanted: fn(&Node) -> bool| servers.iter().copied().filter(wanted).collect();
        let api_config = s3::with_short_days(plan, validate::api_config(&plan.cluster).unwrap_or_default());
        let longest_body = ending::longest_body_of(plan);
        let longest_request = ending::longest_request_of(plan, &api_config, longest_body);
        Self {
            plan,
            now: Instant::START,
            queue: Queue::default(),
            chance: Chance::new(plan.seed),
            faults: Faults::default(),
            data_config: validate::data_config(&plan.cluster).unwrap_or_default(),
            processes: servers.iter().map(|_| Process::new()).collect(),
            nobody: Process::new(),
            first_slots: [0, apis, apis + datas, apis + datas + usize::from(plan.cluster.seed_apis)],
            apis: (0..apis).map(|_| ApiNode::default()).collect(),
            datas: (0..datas).map(|_| DataNode::new(plan.cluster.disk_bytes)).collect(),
            seeds: (0..servers.len() - apis - datas).map(|_| SeedNode::default()).collect(),
            broker: Broker::default(),
            catalog: CatalogNode::from_plan(plan),
            recoveries: Recoveries::default(),
            s3: S3World::default(),
            exchanges: Window::default(),
            next_exchange: 0,
            addresses,
            address_of,
            object_names,
            api_listeners: listeners(|node| matches!(node, Node::Api(_) | Node::SeedApi(_))),
            data_listeners: listeners(|node| matches!(node, Node::Data(_) | Node::SeedData(_))),
            api_effects: Effects::new(),
            data_effects: Effects::new(),
            client_exchanges: Vec::with_capacity(plan.operations.len()),
            client_hangs_up: Vec::new(),
            announced: BTreeMap::new(),
            last_calls_left: Vec::new(),
            last_call: None,
            kept_up_since: None,
            uneven_at: Instant::START,
            lacked_copies_at: None,
            last_reader: last_reader(plan),
            longest_body,
            longest_request,
            open_calls: 0,
            history: History {
                shared_addresses: shared(&twins),
                outside: plan.outside(),
                catalog: plan.cluster.catalog.map(Catalogued::new),
                asked_after: asked_after_of(plan),
                calls: Vec::with_capacity(plan.operations.len()),
                ..History::default()
            },
            violations: Vec::new(),
            coverage: Coverage::default(),
            trace: Trace::new(keep),
            steps: 0,
            traffic: Traffic::default(),
            acting: Node::Broker,
            api_config,
            twins,
        }
    }

    /// Runs the whole simulation.
    pub(crate) fn run(mut self) -> Run {
        self.arrange_plan();
        let settled = self.settled_at();
        self.queue.push(settled, Event::FinalReads);
        // A failed assertion in a state machine ends the run. We catch it here once, because catching it at each of the
        // many steps would be slow.
        let happened = assertion::caught(|| self.go_on(settled));
        let has_failed = happened.is_err();
        match happened {
            Ok(()) => self.check_nothing_left(),
            Err(assertion) => self.note_assertion(&assertion),
        }
        self.history.end = self.now;
        let s3_log = self.take_s3_log();
        let Self { mut violations, trace, history, mut coverage, steps, now, traffic, recoveries, .. } = self;
        // After a failed assertion the history means nothing, so it is not judged.
        if !has_failed {
            let verdicts = crate::check::verdicts_across(&history, &recoveries.changed);
            for verdict in verdicts.into_iter().chain(crate::check::s3::verdicts(&s3_log)) {
                coverage.judged(verdict.checker, verdict.judged, verdict.undecided);
                violations.extend(verdict.violations);
            }
        }

        Run { violations, trace, history, coverage, steps, lasted: now - Instant::START, traffic }
    }

    /// Processes events until the cluster must have recovered.
    fn go_on(&mut self, settled: Instant) {
        let mut end = settled + self.longest_end();
        let (mut last_answer, mut last_words) = (None, None);
        while let Some((at, event)) = self.queue.pop_until(end) {
            self.now = at;
            self.happens(event);
            if at < settled || self.history.calm < settled || !self.is_answered() {
                continue;
            }
            // There may never be a moment with nothing in progress, so we also set a time limit.
            let answered = *last_answer.get_or_insert(at);
            end = end.min(answered + self.longest_exchange() + LAST_WORDS);
            if self.is_done() {
                if last_words.is_none() {
                    self.tell_apis_to_end();
                }
                // Events scheduled for this very moment still happen, and so do notices to the side whose peer has
                // gone.
                let last = *last_words.get_or_insert(at + LAST_WORDS);
                if !self.is_kept_up() {
                    end = end.min(last);
                } else if at >= last && !self.queue.has_due(at) {
                    // Upkeep tasks never end, so we stop between two of their rounds.
                    break;
                }
            }
        }
    }

    fn arrange_plan(&mut self) {
        // Faults that begin at time 0 come before the servers start.
        for (index, fault) in self.plan.faults.iter().enumerate() {
            self.queue.push(at(fault.from_us), Event::FaultBegins(index));
            if !fault.is_lasting() {
                self.queue.push(at(fault.until_us), Event::FaultEnds(index));
            }
        }
        let late = |node: &Node| {
            let starts_late = FaultKind::StartsLate { node: *node };
            self.plan.faults.iter().any(|fault| fault.kind == starts_late) || self.twins.contains_key(node)
        };
        let servers: Vec<Node> = self.address_of.keys().copied().filter(|node| !late(node)).collect();
        for node in servers {
            self.queue.push(Instant::START, Event::Starts(node));
        }
        for (index, operation) in self.plan.operations.iter().enumerate() {
            self.queue.push_in_lane(Lane::Operations, at(operation.at_us), Event::Operation(index));
        }
    }

    fn happens(&mut self, event: Event) {
        // Processes are only ever suspended by faults.
        if !self.faults.is_empty()
            && let Some(node) = target_of(&event, self)
            && self.process(node).paused.is_some()
        {
            return self.wait_for_resume(node, event);
        }
        match event {
            Event::Operation(index) => self.client_acts(index),
            Event::FaultBegins(index) => self.fault_begins(index),
            Event::FaultEnds(index) => self.fault_ends(index),
            Event::GivesUp(call) => self.client_gives_up(call),
            Event::Starts(node) => self.starts(node),
            Event::Wake { node, run, armed } => self.wakes(node, run, armed),
            Event::Connects { node, run } => self.connects(node, run),
            Event::Binds { node, session } => self.binds(node, session),
            Event::Watches { node, session } => self.watches(node, session),
            Event::Drops { node, session } => self.drops(node, session),
            Event::Delivery { node, session, way, letter } => self.delivered(node, session, way, letter),
            Event::Exchange { exchange, step } => self.exchange_step(exchange, step),
            Event::Catalog { request, step } => self.catalog_step(request, step),
            Event::Disk { node, run, step } => self.disk_step(node, run, step),
            Event::Api { node, run, input } => {
                if self.run_of(node) == Some(run) {
                    self.feed_api(node, *input);
                }
            }
            Event::Data { node, run, input } => {
                if self.run_of(node) == Some(run) {
                    self.feed_data(node, *input);
                }
            }
            Event::Seed { node, run, step } => self.seed_step(node, run, step),
            Event::S3 { step, .. } => self.s3_breaks_off(step),
            Event::Logs { node, run } => self.logs_changes(node, run),
            Event::FinalReads if self.history.calm == Instant::START => self.wait_for_quiet(),
            Event::FinalReads => self.next_last_call(),
        }
    }

    /// An event for a suspended process waits until the process resumes.
    pub(crate) fn wait_for_resume(&mut self, node: Node, event: Event) {
        let until = self.faults.until(Kind::Pause, node);
        let resumes = until.unwrap_or(self.now) + Duration::from_nanos(1);
        self.queue.push(resumes, event);
    }

    fn longest_bus_delay(&self) -> Duration {
        Duration::from_micros(self.plan.pace.bus_us.1)
    }

    pub(crate) fn hit(&mut self, point: impl Into<InnerPoint>) {
        self.coverage.count(point.into());
    }
}

/// How long a run goes on after the last answer.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// The node whose process handles the event, if the event has to wait while that process is suspended.
fn target_of(event: &Event, world: &World<'_>) -> Option<Node> {
    match event {
        Event::Connects { node, .. }
        | Event::Watches { node, .. }
        | Event::Drops { node, .. }
        | Event::Delivery { node, .. }
        | Event::Disk { node, .. }
        | Event::Api { node, .. }
        | Event::Data { node, .. }
        | Event::S3 { node, .. }
        | Event::Logs { node, .. }
        | Event::Seed { node, .. } => Some(*node),
        Event::Catalog { request, step: CatalogStep::Answers(_) | CatalogStep::GivenUp } => {
            Some(world.catalog.as_ref()?.asker(*request)?.node)
        }
        Event::Exchange { step: ExchangeStep::AskerGone(accepted), .. } => Some(accepted.server.node),
        Event::Exchange { exchange, step } => exchange::listener(world.exchanges.get(exchange.0)?, step),
        Event::Operation(_)
        | Event::FaultBegins(_)
        | Event::FaultEnds(_)
        | Event::GivesUp(_)
        | Event::Starts(_)
        // The handler of this event checks for a suspended process itself.
        | Event::Wake { .. }
        | Event::Binds { .. }
        | Event::Catalog { step: CatalogStep::Arrives | CatalogStep::Acts | CatalogStep::ActsLate, .. }
        | Event::FinalReads => None,
    }
}

/// Converts a time in a plan to an instant.
pub(crate) fn at(us: u64) -> Instant {
    Instant::START + Duration::from_micros(us)
}

/// The checksum of a content. It contains the unique number of the content.
pub(crate) fn checksum_of(content: ContentId) -> Checksum {
    let mut hash = [0x5a; 32];
    for (byte, digit) in hash.iter_mut().zip(content.0.to_be_bytes()) {
        *byte = digit;
    }
    Checksum::new(hash)
}

/// The checksum of a file. That of a shard belongs to no content.
fn stored_checksum(file: disk::File) -> Checksum {
    let mut hash = *checksum_of(file.content).as_bytes();
    if file.name.shard().is_some() {
        hash[4..8].copy_from_slice(&file.name.0.to_be_bytes());
    }
    Checksum::new(hash)
}

/// The content with this checksum, if the checksum belongs to one.
pub(crate) fn content_of(checksum: Checksum) -> Option<ContentId> {
    let [a, b, c, d, rest @ ..] = checksum.as_bytes();
    rest.iter().all(|byte| *byte == 0x5a).then(|| ContentId(u32::from_be_bytes([*a, *b, *c, *d])))
}

/// The error for a body that does not match the digest that its client gave.
pub(crate) fn mismatch() -> DigestMismatch {
    let requested = RequestedDigests { sha256: Some([0xaa; 32]), md5: None };
    let computed = ComputedDigests { sha256: Some([0xbb; 32]), md5: None };
    match requested.matches(&computed) {
        Err(mismatch) => mismatch,
        Ok(()) => unreachable!("two different hashes do not match"),
    }
}
