//! Drives the state machines. They read no clock and do no I/O, so one loop gives them each event with the current
//! time, and wakes them at their deadlines.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::net::SocketAddr;

use lode_core::base::address::ServerAddress;
use lode_core::base::id::{Incarnation, OperationId, OperationIds};
use lode_core::base::name::ObjectName;
use lode_core::base::time::Instant;
use lode_core::cluster::bus::{BusCommand, BusMessage, ReplyRoute};
use lode_core::cluster::config::Timing;
use lode_core::cluster::heartbeat::HeartbeatSender;
use lode_core::cluster::locate::{Collect, Locate, LocateOutcome, Respondent};
use lode_core::cluster::membership::Membership;
use lode_core::cluster::wire::{
    Answerer, Heartbeat, HeartbeatDetails, Held, Hello, LocateAnswer, LocateQuery, ReceivedQuery, SoftwareVersion,
};
use lode_core::redundancy::space::Space;
use smol::Timer;
use smol::channel::{Receiver, Sender};
use smol::future::FutureExt as _;
use smol::net::TcpListener;

use super::bus::Bus;
use super::http;

pub(crate) type Error = Box<dyn std::error::Error + Send + Sync>;

const MAX_MEMBERS: usize = 1000;
const MAX_WAITING_EVENTS: usize = 1000;

/// The objects that this node holds. A real node would look on its disk.
pub(crate) fn object(name: &ObjectName) -> Option<&'static str> {
    (name.as_str() == "hello").then_some("Hello from my own node!\n")
}

/// Runs the node until the broker or the listener fails. Other servers must be able to reach it at `address`.
pub(crate) async fn run(address: SocketAddr, bus_url: &str) -> Result<(), Error> {
    let listener = TcpListener::bind(address).await?;
    let bus = Bus::connect(bus_url).await?;
    let node = Node::new(listener.local_addr()?.to_string().parse()?);

    let (events, inbox) = smol::channel::bounded(MAX_WAITING_EVENTS);
    let driving = drive(node, &inbox, async |command| bus.publish(command).await);
    driving.race(bus.receive(&events)).race(http::serve(&listener, &events)).await
}

/// The event loop. Only this function reads the clock.
pub(crate) async fn drive(
    mut node: Node,
    inbox: &Receiver<Event>,
    publish: impl AsyncFn(BusCommand) -> Result<(), Error>,
) -> Result<(), Error> {
    let started = std::time::Instant::now();
    loop {
        for command in node.take_commands() {
            publish(command).await?;
        }
        let timer = Timer::at(started + (node.next_deadline() - Instant::START));
        let deadline = async {
            timer.await;
            Ok(Event::DeadlineReached)
        };
        let event = inbox.recv().or(deadline).await?;
        node.handle(Instant::since_start(started.elapsed()), event);
    }
}

/// Everything that can happen to the node.
pub(crate) enum Event {
    DeadlineReached,
    /// A data server has announced itself.
    Heartbeat(BusMessage),
    /// An API server asks who holds an object.
    Query(BusMessage),
    /// A data server has answered one of our queries.
    Answer(BusMessage),
    /// A client asks which data servers are alive.
    ListMembers {
        reply: Sender<Vec<ServerAddress>>,
    },
    /// A client asks who holds an object.
    Locate {
        name: ObjectName,
        reply: Sender<LocateOutcome>,
    },
}

/// The state of the node. Like the core's machines it does no I/O, so tests can run it in virtual time.
pub(crate) struct Node {
    timing: Timing,
    heartbeat: BusMessage,
    heartbeat_sender: HeartbeatSender,
    membership: Membership,
    answerer: Answerer,
    query_ids: OperationIds,
    queries: BTreeMap<OperationId, OpenQuery>,
    /// What the event loop must publish next.
    commands: Vec<BusCommand>,
}

struct OpenQuery {
    locate: Locate,
    reply: Sender<LocateOutcome>,
}

impl Node {
    /// Creates a node that has connected to the bus at [`Instant::START`].
    pub(crate) fn new(address: ServerAddress) -> Self {
        // A heartbeat every 5 s, expiry after 10 s of silence, and 1 s for a locate query.
        let timing = Timing::default();
        // A random number tells this run of the node from earlier ones.
        let incarnation = Incarnation::new(RandomState::new().hash_one(address.as_str()));

        let mut heartbeat_sender = HeartbeatSender::new(timing.heartbeat_period());
        heartbeat_sender.bus_up(Instant::START);
        let mut membership = Membership::new(timing.expiry(), MAX_MEMBERS);
        membership.bus_up(Instant::START);

        let details = HeartbeatDetails {
            incarnation,
            space: Space { free_bytes: 0, total_bytes: 0 },
            // API servers therefore send no PUT to this node.
            accepts_writes: false,
            zone: None,
            draining: false,
            damaged_blobs: 0,
            software: SoftwareVersion::of_this_crate(),
        };
        // A hello asks all data servers for a heartbeat now, so that we need not wait a whole period for them.
        let hello = Hello { incarnation }.to_message();
        Self {
            timing,
            answerer: Answerer::new(&address, incarnation),
            heartbeat: Heartbeat { address, details: Some(details) }.to_message(),
            heartbeat_sender,
            membership,
            query_ids: OperationIds::new(incarnation),
            queries: BTreeMap::new(),
            commands: vec![BusCommand::Query { route: ReplyRoute::Shared, message: hello }],
        }
    }

    /// When to call [`handle`](Self::handle) if nothing else happens.
    pub(crate) fn next_deadline(&self) -> Instant {
        let queries = self.queries.values().map(|query| query.locate.next_deadline());
        let deadlines = queries.chain(self.heartbeat_sender.next_deadline()).chain(self.membership.next_deadline());
        deadlines.min().unwrap_or(Instant::MAX)
    }

    pub(crate) fn take_commands(&mut self) -> Vec<BusCommand> {
        std::mem::take(&mut self.commands)
    }

    /// Handles one event. Malformed messages are dropped, because anybody may publish on the bus.
    pub(crate) fn handle(&mut self, now: Instant, event: Event) {
        // Expiry comes first, so that no event sees a member whose time is over.
        for address in self.membership.expire(now) {
            println!("{address} has expired");
        }
        match event {
            Event::DeadlineReached => {}
            Event::Heartbeat(message) => {
                if let Ok(heartbeat) = Heartbeat::parse(&message) {
                    self.membership.heard(now, heartbeat);
                }
            }
            Event::Query(message) if Hello::is_hello(&message) => self.heartbeat_sender.hurry(now),
            Event::Query(message) => self.answer_query(&message),
            Event::Answer(message) => self.record_answer(&message),
            Event::ListMembers { reply } => {
                let members = self.membership.members().map(|(address, _)| address.clone());
                // Sending fails only if the client is gone.
                let _ = reply.try_send(members.collect());
            }
            Event::Locate { name, reply } => self.start_query(now, name, reply),
        }
        if self.heartbeat_sender.take_due(now) {
            self.commands.push(BusCommand::Heartbeat(self.heartbeat.clone()));
        }
        self.finish_queries(now);
    }

    fn answer_query(&mut self, message: &BusMessage) {
        let Ok(query) = ReceivedQuery::parse(message) else { return };
        let held = match object(&query.name) {
            Some(content) => Held::Yes { size_bytes: Some(content.len() as u64), checksum: None },
            None => Held::No,
        };
        self.commands.extend(query.answer(&self.answerer, &held));
    }

    fn start_query(&mut self, now: Instant, name: ObjectName, reply: Sender<LocateOutcome>) {
        let deadline = now + self.timing.locate_deadline();
        // Lode's API servers repeat the question over HTTP before the deadline. This node uses only the bus.
        let ask_directly_at = deadline;
        // Just after the start, a server that we have not heard of yet may hold the object.
        let may_lack_members = self.membership.longest_up(now) < self.timing.introduction();
        let respondents = self.membership.members().map(|(address, _)| (address.clone(), Respondent::Ours));
        let locate = Locate::new(Collect::First, ask_directly_at, deadline, may_lack_members, respondents);

        let id = self.query_ids.fresh();
        self.queries.insert(id, OpenQuery { locate, reply });
        let message = LocateQuery { id, name }.to_message();
        self.commands.push(BusCommand::Query { route: ReplyRoute::Shared, message });
    }

    fn record_answer(&mut self, message: &BusMessage) {
        let Ok(answer) = LocateAnswer::parse(message) else { return };
        // An answer may arrive after its query has ended.
        if let Some(query) = answer.query.and_then(|id| self.queries.get_mut(&id)) {
            query.locate.answered(answer.address, answer.held);
        }
    }

    /// Replies to the clients whose queries have ended, and removes those queries.
    fn finish_queries(&mut self, now: Instant) {
        self.queries.retain(|_, query| {
            let Some(outcome) = query.locate.outcome(now) else { return true };
            let _ = query.reply.try_send(outcome);
            false
        });
    }
}
