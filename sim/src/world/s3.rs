//! S3: clients send signed requests to API servers, which handle them with the core's `Service`.
//!
//! Clients and handlers are [tasks]. This file carries out what they order. An operation for the state machine is an
//! exchange of the server with itself, which takes no time and has no faults. A handler is dropped when its process ends,
//! and often when its client is gone.

mod change_log;
mod client;
mod copies;
mod encryption;
mod ending;
mod far;
mod host;
mod http;
mod operator;
mod requests;
mod responses;
mod state;
mod tasks;
mod undo;
mod users;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::upkeep::UpkeepInput;
use lode_core::api_server::messages::versions::{VersionHead, VersionOperation};
use lode_core::base::checksum::Checksum;
use lode_core::base::id::{OperationId, RequestId};
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::interface;
use lode_core::cluster::config::ApiConfig;
use lode_core::object::{Bucket, ObjectPath, Version};
use lode_core::redundancy::erasure::Redundancy;
use lode_core::s3_service::{Host as _, Service};

use self::client::{Client, Records};
pub(in crate::world) use self::copies::imported;
use self::ending::Ending;
pub(in crate::world) use self::far::SOURCE;
use self::host::Server;
use self::http::{HttpResponse, Received};
pub(crate) use self::http::{Sent, access_key as unsealed, parsed};
use self::operator::Command;
pub(in crate::world) use self::tasks::locked;
use self::tasks::{Clocks, Order, Outcome, Tasks};
use super::World;
use super::catalog::{Waiter, wall_time};
use super::exchange::{Answer, AnswerBody, Ask, ExchangeId, Fate, Owner, Party, PutBody, VersionedAsk};
use super::queue::Event;
use crate::base::chance::{Purpose, stream};
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::NameId;
use crate::history::s3_log::is_user;
use crate::history::s3_log::{Bytes, Call, DAY, Log, Signer, Told};
use crate::history::s3_log::{bucket_of, name_of};
use crate::plan::kind::Kind;
use crate::plan::{Action, BodyFlaw, BucketChange, FaultKind, HistoryAction, Operation, Plan, S3Action, Scope};

/// Everything about S3 in a world.
#[derive(Default)]
pub(crate) struct S3World {
    tasks: Tasks,
    records: Rc<Records>,
    /// The API servers that have handled a request, or reconnected to the catalog, since they started.
    servers: BTreeMap<Node, (Arc<Server>, Rc<Service>)>,
    /// The task of each request that a server has accepted.
    handlers: BTreeMap<(Node, RequestId), u64>,
    open: BTreeMap<u64, OpenStep>,
    loggers: BTreeMap<Node, change_log::Logger>,
    follower: undo::Follower,
    targets: Arc<Mutex<undo::targets::Targets>>,
    ending: Ending,
}

/// A step whose outcome is still to come.
struct OpenStep {
    node: Node,
    exchange: Option<ExchangeId>,
    /// Whether it is a question of a server to the catalog.
    asks_catalog: bool,
    /// The outcome, while the answer is on its way.
    outcome: Outcome,
}

/// The objects that clients of this plan use through S3.
pub(super) fn keys(plan: &Plan) -> BTreeSet<u16> {
    let s3 = plan.operations.iter().filter(|operation| matches!(operation.action, Action::S3(_)));
    s3.map(|operation| operation.name).collect()
}

/// Makes days short if the plan has something for the passes that carry out lifecycle rules.
pub(super) fn with_short_days(plan: &Plan, mut config: ApiConfig) -> ApiConfig {
    let needs_passes = |operation: &Operation| {
        matches!(
            operation.action,
            Action::S3(
                S3Action::Configure(
                    BucketChange::Lifecycle(_)
                        | BucketChange::History(HistoryAction::DeleteAndUndo | HistoryAction::Attack(_))
                ) | S3Action::RecreateBucket { .. }
            )
        )
    };
    if let Some(upkeep) = config.upkeep.as_mut().filter(|_| plan.operations.iter().any(needs_passes)) {
        (upkeep.lifecycle_day, upkeep.lifecycle_every) = (DAY, DAY);
    }
    config
}

impl World<'_> {
    /// A client begins what the plan wants it to do through S3.
    pub(crate) fn s3_client_acts(&mut self, operation: &Operation, mut action: S3Action) {
        if let S3Action::Configure(BucketChange::Copies(whole)) = action {
            let Some(rest) = self.remote_store_acts(operation, whole) else { return };
            action = rest.into();
        }
        if let S3Action::Configure(BucketChange::History(action)) = action {
            match action {
                HistoryAction::Outage { seconds, how } => {
                    locked(&self.s3.targets).outage = Some((how, self.now + Duration::from_secs(seconds.into())));
                    return;
                }
                HistoryAction::Attack(_) => self.note_attack(),
                HistoryAction::View { .. } | HistoryAction::Undo { .. } => self.check_all_views(),
                HistoryAction::Window { .. } | HistoryAction::DeleteAndUndo | HistoryAction::Notify => {}
            }
        }
        let client = self.s3_client(operation.server, operation.name, &operation.at_us.to_string());
        self.s3.tasks.spawn(operation.client, client.act(action));
        self.s3_goes_on();
    }

    /// An operator changes a setting of redundancy.
    pub(crate) fn operator_sets(&mut self, operation: &Operation, of: Scope, to: Option<Redundancy>) {
        let sent = Rc::new(Sent::Operator(operator::Command::Redundancy(operation.name, of, to)));
        let (asker, ask) = (Party { node: operation.client, run: 0 }, Ask::Versioned(VersionedAsk::S3(sent)));
        self.open_exchange(asker, operation.server, ask, Owner::Operator, Some(self.longest_request));
    }

    fn s3_client(&self, server: Node, key: u16, name: &str) -> Client {
        let apis = (1..=self.plan.cluster.apis).map(Node::Api);
        let (before, from): (Vec<_>, Vec<_>) = apis.partition(|api| *api < server);
        Client {
            desk: self.s3.tasks.desk.clone(),
            records: Rc::clone(&self.s3.records),
            servers: from.into_iter().chain(before).collect(),
            key,
            seed: self.plan.seed,
            signer: Signer::Root,
            chance: Rc::new(RefCell::new(stream(self.plan.seed, &format!("s3/{key}/{name}")))),
            is_last: false,
            view: None,
        }
    }

    /// Whether any client or handler is still doing something.
    pub(crate) fn s3_is_busy(&self) -> bool {
        !self.s3.tasks.is_empty()
    }

    pub(super) fn s3_log(&self) -> std::cell::RefMut<'_, Log> {
        self.s3.records.log.borrow_mut()
    }

    /// Everything that clients were told. It can be taken once.
    pub(crate) fn take_s3_log(&self) -> Log {
        let has = |kind| self.plan.faults.iter().any(|fault| fault.kind.kind() == kind);
        let slowness = (!has(Kind::ClockPause)).then(|| 1 + u32::from(has(Kind::ClockDrift)));
        let is_set_back = self.is_set_back();
        Log { clock_error: self.clock_error(), slowness, is_set_back, ..self.s3.records.log.take() }
    }

    /// Whether a client has waited until this subject was in the change log. Nobody waits for what lifecycle rules remove, for
    /// the buckets of the beginning, or here for the plain interface.
    pub(crate) fn s3_waits_for(&self, subject: &Subject) -> bool {
        use crate::history::s3_log::{Asked, Facet};
        let log = self.s3.records.log.borrow();
        let sets_rules = log.calls.iter().any(|call| matches!(call.asked, Asked::Set { facet: Facet::Lifecycle, .. }));
        let changes_commits =
            |call: &Call| matches!(call.asked, Asked::Set { facet: Facet::Versioning | Facet::Locks, .. });
        let is_answered = log.calls.iter().all(|call| !matches!(call.told, Told::Unknown(_)));
        let sets = |call: &Call| call.is_acknowledged() && matches!(call.asked, Asked::Set { .. });
        is_answered
            && !self.is_marked_for_history(subject)
            && match subject {
                Subject::Bucket(bucket) | Subject::BucketField { bucket, .. } => {
                    *bucket != Bucket::objects() && log.calls.iter().any(sets)
                }
                Subject::Removal { path, .. } | Subject::Replaced { path, .. } => {
                    path.bucket != Bucket::objects() && !sets_rules
                }
                Subject::Kept { .. } => !sets_rules,
                // Nor for the mark of a commit that a change of these settings has overtaken.
                Subject::Version { .. } => !log.calls.iter().any(changes_commits),
                Subject::VersionField { .. } | Subject::Deletion { .. } | Subject::Key(_) | Subject::Identity(_) => {
                    true
                }
                // A completed upload is not waited for, nor is a sharing whose copy has failed.
                Subject::Upload(_) | Subject::Sharing { .. } | Subject::Void(_) | Subject::All => false,
                // A recovery marks periods, too. One that a client ends comes with a field of its bucket.
                Subject::Limit(_) => false,
                // Only a recovery marks these.
                Subject::Rejected { .. } => false,
                other => unreachable!("nobody has marked {other}"),
            }
    }

    /// What was stored through S3 with this checksum.
    pub(crate) fn s3_content(&self, checksum: Checksum) -> Option<Vec<u8>> {
        self.s3.tasks.desk.bytes_with(checksum).map(|bytes| bytes.0.to_vec())
    }

    /// How far the clock of the catalog may be wrong.
    fn clock_error(&self) -> Duration {
        let steps = self.plan.faults.iter().map(|fault| {
            if let FaultKind::WallClockStep { node: Node::Catalog, by_us } = fault.kind {
                by_us.unsigned_abs()
            } else {
                0
            }
        });
        Duration::from_micros(steps.sum())
    }

    fn s3_server(&mut self, node: Node) -> (Arc<Server>, Rc<Service>) {
        let (seed, run, desk) = (self.plan.seed, self.process(node).run, &self.s3.tasks.desk);
        let start = || {
            let mut settings = host::settings(seed);
            if self.plan.has_targets() {
                settings.targets = undo::targets::all(seed);
            }
            let server = Arc::new(Server::new(
                desk.clone(),
                stream(seed, &format!("s3/{node}/{run}")),
                Arc::clone(&self.s3.targets),
                Arc::clone(&self.s3.records.copies.borrow().far),
            ));
            let service = Service::new(Arc::<Server>::clone(&server), settings);
            (server, Rc::new(service))
        };
        self.s3.servers.entry(node).or_insert_with(start).clone()
    }

    /// The request of a client has arrived.
    pub(crate) fn s3_accepts(&mut self, node: Node, client: ExchangeId, request: RequestId, sent: Rc<Sent>) {
        let fate = self.exchanges.get(client.0).map(|open| open.fate);
        let is_cut = matches!(fate, Some(Fate::ResetEarly | Fate::Stalls | Fate::NoBodies));
        let ((server, service), desk) = (self.s3_server(node), self.s3.tasks.desk.clone());
        let of_redundancy = self.redundancy_request(node, &sent);
        let task = self.s3.tasks.spawn(node, async move {
            let response = match &*sent {
                Sent::S3(request) => server.serve(&service, request, is_cut).await.map(Received::S3),
                Sent::Signed(request) => server.serve_signed(&service, request, is_cut).await.map(Received::S3),
                Sent::Admin(method, target, body) => {
                    let (status, answer) = server.administer(&service, method, target, body.as_bytes()).await;
                    let (headers, body) = (Vec::new(), answer.to_string().into_bytes());
                    Some(Received::S3(HttpResponse { status, headers, body, is_late: false }))
                }
                Sent::Operator(Command::Key(number, value)) if is_user(*number) => {
                    Some(Received::Operator(users::change(&server, &service, *number, value.as_ref()).await))
                }
                Sent::Operator(command) => {
                    let request = of_redundancy.unwrap_or_else(|| operator::request_of(command));
                    let mut told = operator::obey(&*server, request).await;
                    if matches!(told, Told::Done { .. })
                        && let Err(unknown) = service.log_for_client().await
                    {
                        told = Told::Unknown(unknown.to_string());
                    }
                    Some(Received::Operator(told))
                }
            };
            desk.tell(Order::Respond { client, response });
            // The runtime does this about once a minute.
            if server.random().is_multiple_of(8) {
                let _is_tried_again = service.compact_changes().await;
            }
        });
        self.s3.handlers.insert((node, request), task);
        self.s3_goes_on();
    }

    /// A client has disconnected. Its handler may notice that at once, or run to its end.
    pub(crate) fn s3_lost_client(&mut self, node: Node, request: RequestId) {
        if let Some(handler) = self.s3.handlers.remove(&(node, request))
            && self.chance.stream(node, Purpose::Choice).bool()
        {
            self.hit(Point::S3ClientGone);
            self.s3.tasks.cancel(|task, _| task == handler);
            self.s3_goes_on();
        }
    }

    /// The state machine of this server is about to hear of a new generation of the catalog.
    pub(crate) fn s3_notes_catalog_generation(&mut self, node: Node, generation: u64) {
        let (server, _) = self.s3_server(node);
        server.note_catalog_generation(generation);
    }

    pub(crate) fn s3_server_ends(&mut self, node: Node) {
        self.s3.servers.remove(&node);
        self.s3.tasks.cancel(|_, of| of == node);
        self.s3_goes_on();
    }

    /// The upkeep makes a request to its own server.
    pub(crate) fn s3_upkeep_asks(&mut self, node: Node, ask: OperationId, operation: VersionOperation) {
        self.hit(Point::S3Expires);
        self.for_upkeep(node, async move |server| UpkeepInput::Answered {
            ask,
            response: server.ask(operation).await.into(),
        });
    }

    pub(crate) fn s3_upkeep_reads(&mut self, node: Node, read: OperationId, upload: (ObjectPath, Version, u64)) {
        self.for_upkeep(node, async move |server| UpkeepInput::UploadRead {
            read,
            target: server.target_of(upload.0, upload.1, upload.2).await,
        });
    }

    fn for_upkeep(&mut self, node: Node, work: impl AsyncFnOnce(Arc<Server>) -> UpkeepInput + 'static) {
        let ((server, _), desk) = (self.s3_server(node), self.s3.tasks.desk.clone());
        self.s3.tasks.spawn(node, async move {
            let input = work(server).await;
            desk.tell(Order::Feed(Box::new(input.into())));
        });
        self.s3_goes_on();
    }

    /// The step that waits for the answer of this exchange, if one does.
    fn step_of(&mut self, exchange: ExchangeId) -> Option<&mut OpenStep> {
        let Owner::S3(step) = self.exchanges.get(exchange.0)?.owner else { return None };
        self.s3.open.get_mut(&step)
    }

    /// The state machine responds. A handler gets all of the response, of which an [`Answer`] has only a part.
    pub(crate) fn s3_note_response(&mut self, exchange: ExchangeId, response: &ApiResponse) {
        if let Some(step) = self.step_of(exchange) {
            step.outcome = Outcome::Response(Box::new(response.clone()));
        }
    }

    /// The state machine begins to relay content.
    pub(crate) fn s3_note_head(&mut self, exchange: ExchangeId, head: &VersionHead) {
        if let Some(step) = self.step_of(exchange) {
            step.outcome = Outcome::Content(Box::new(head.clone()), Bytes::default());
        }
    }

    /// The head of an answer has arrived.
    pub(crate) fn s3_answered(&mut self, step: u64, answer: &Answer) {
        if !matches!(answer, Answer::Object { body: Some(_), .. }) {
            self.s3_got_body(step, None);
        }
    }

    /// The whole answer has arrived.
    pub(crate) fn s3_got_body(&mut self, step: u64, body: Option<AnswerBody>) {
        let Some(open) = self.s3.open.get_mut(&step) else { return };
        let mut outcome = std::mem::replace(&mut open.outcome, Outcome::Nothing);
        if let (Outcome::Content(_, content), Some(body)) = (&mut outcome, body) {
            // Bytes that belong to no content become zeros, which the checkers notice.
            let whole = body.content.and_then(|content| self.s3.tasks.desk.bytes_of(content)).unwrap_or_default();
            let byte = |at| usize::try_from(at).ok().and_then(|at| whole.0.get(at).copied()).unwrap_or(0);
            *content = Bytes((body.first..body.first + body.length_bytes).map(byte).collect());
        }
        self.s3_step_ends(step, outcome);
    }

    /// An exchange has broken off, or a pause is over.
    pub(crate) fn s3_breaks_off(&mut self, step: u64) {
        self.s3_step_ends(step, Outcome::Nothing);
    }

    pub(crate) fn s3_catalogued(&mut self, step: u64, outcome: Result<interface::Answer, CatalogFailure>) {
        self.s3_step_ends(step, Outcome::Catalog(Box::new(outcome)));
    }

    fn s3_step_ends(&mut self, step: u64, outcome: Outcome) {
        let is_answered = match &outcome {
            Outcome::Response(response) => !matches!(&**response, ApiResponse::Refused(why) if why.status() >= 500),
            Outcome::Catalog(outcome) => outcome.is_ok(),
            Outcome::Nothing | Outcome::Http(_) | Outcome::Content(..) => true,
        };
        self.close_step(step, is_answered);
        self.s3.tasks.desk.end_step(step, outcome);
        self.s3_goes_on();
    }

    fn close_step(&mut self, step: u64, is_answered: bool) -> Option<ExchangeId> {
        let open = self.s3.open.remove(&step)?;
        if open.asks_catalog && !is_answered {
            self.s3.records.log.borrow_mut().unanswered.push((open.node, self.now));
        }
        open.exchange
    }

    /// Runs all tasks as far as they get, and carries out what they order. That only schedules events, so this may be
    /// called in the middle of anything.
    fn s3_goes_on(&mut self) {
        while let Some((task, node)) = self.s3.tasks.next_woken() {
            let (local, wall) = (self.local_now(node), wall_time(self.wall_us(node)));
            self.s3.tasks.poll(task, Clocks { node, world: self.now, local, wall });
        }
        self.hear_of_remote_store();
        for point in self.s3.records.points.take() {
            self.hit(point);
        }
        for (checker, node, text) in self.s3.records.findings.take() {
            self.violated(checker, node, text);
        }
        while let Some((node, step, order)) = self.s3.tasks.desk.next_order() {
            self.carry_out_s3(Party { node, run: self.run_of(node).unwrap_or(0) }, step, order);
        }
    }

    fn carry_out_s3(&mut self, party: Party, step: u64, order: Order) {
        let Party { node, run } = party;
        let mut open = OpenStep { node, exchange: None, asks_catalog: false, outcome: Outcome::Nothing };
        let mut ask = |world: &mut Self, target, ask, patience| {
            open.exchange = Some(world.open_exchange(party, target, ask, Owner::S3(step), patience));
        };
        match order {
            Order::Sleep(time) => return self.queue.push(self.waited(node, self.now, time), Event::S3 { node, step }),
            Order::Feed(input) => return self.queue.push(self.now, Event::Api { node, run, input }),
            Order::Cancel => return self.close_step(step, false).into_iter().for_each(|open| self.abandon(open)),
            Order::Respond { client, response } => return self.s3_responds(client, response),
            Order::Send { server, mut request, patience } => {
                // Clients go by the clock of their server, as those do that have been told of a skew.
                if let Sent::S3(request) = &mut request {
                    request.sign(wall_time(self.wall_us(server)));
                }
                ask(self, server, Ask::Versioned(VersionedAsk::S3(Rc::new(request))), Some(patience));
            }
            Order::Ask(operation) => {
                let asks_catalog = matches!(*operation, VersionOperation::AskCatalog(_));
                ask(self, node, Ask::Versioned(VersionedAsk::OfS3(operation.into())), None);
                open.asks_catalog = asks_catalog;
            }
            Order::Put { put, body, is_cut } => {
                if body.0.starts_with(b"lode-pieces 2\n") {
                    self.hit(Point::S3HasKeepers);
                }
                let (content, size_bytes) = (self.s3.tasks.desk.number_of(&body), body.0.len() as u64);
                let flaw = if is_cut { BodyFlaw::Cut } else { BodyFlaw::None };
                let body = PutBody { content, size_bytes, declared: true, flaw, whole: true };
                let (name, new) = (NameId::NOBODYS, Some(put.into()));
                ask(self, node, Ask::Put { name, body, only_if: None, label: None, new }, None);
            }
            Order::AskCatalog(what) => {
                self.ask_catalog(party, Waiter::Handler(step), *what);
                open.asks_catalog = true;
            }
        }
        self.s3.open.insert(step, open);
    }

    fn s3_responds(&mut self, client: ExchangeId, response: Option<Received>) {
        let Some(response) = response else { return self.break_later(client, "the rest of the body is unavailable") };
        let status = match &response {
            Received::S3(response) => response.status,
            Received::Operator(_) => 200,
        };
        if let (Received::S3(response), Some(Ask::Versioned(VersionedAsk::S3(sent)))) =
            (&response, self.exchanges.get(client.0).map(|open| &open.ask))
            && let Sent::S3(request) = &**sent
            && let Some((bucket, key)) = request.path[1..].split_once('/')
        {
            let path = || ObjectPath { bucket: parsed(bucket), key: parsed(key) };
            let stamp = request.headers.iter().find(|(name, _)| *name == far::STAMP).cloned();
            if let Some(version) = response.header("x-amz-version-id").and_then(|id| Version::new(id.parse().ok()?)) {
                let is_new = request.method != "GET" && request.query.iter().all(|(name, _)| *name == "uploadId");
                self.id_is_told(path(), version, is_new);
            } else if let Some((_, stamp)) = stamp.filter(|_| status == 200 && response.header("etag").is_some()) {
                self.null_is_told(&path(), &stamp);
            }
        }
        if let Some(step) = self.step_of(client) {
            step.outcome = Outcome::Http(response);
        }
        self.answer(client, Answer::Status(status));
    }
}

pub(super) fn path_of(key: u16) -> ObjectPath {
    ObjectPath { bucket: parsed(bucket_of(key)), key: parsed(&name_of(key)) }
}
