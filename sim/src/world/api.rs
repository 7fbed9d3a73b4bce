//! A Lode API server: its state machine, and the code that carries out the machine's effects. This code does what
//! `runtime-smol/src/api` does, but on simulated exchanges instead of sockets.

mod batches;
mod outcomes;
mod recode;
mod relay;
mod upkeep;
mod upload;
mod versions;

use std::collections::BTreeMap;

use lode_core::api_server::ApiServer;
use lode_core::api_server::messages::versions::{VersionInput, VersionOperation};
use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation, ApiResponse, RelayFailure, UploadTerms};
use lode_core::base::id::{OperationId, RequestId};
use lode_core::base::machine::{Effects, Machine as _};
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::locate::Probe;
use lode_core::http::select::Selection;
use lode_core::http::transfer::{DirectAnswer, FetchOutcome, RemoveOutcome, TransferFailure, UploadOutcome};
use lode_core::object::Properties;

use self::upkeep::Copying;
use self::versions::VersionedTask;
use super::World;
use super::exchange::{Answer, Ask, BodyEnd, Exchange, ExchangeId, Owner, Party, PutBody, VersionedAsk};
use super::queue::Event;
use super::watch::{ApiWatch, Noticed};
use super::window::Window;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::Record;
use crate::history::NameId;
use crate::plan::CODED_FROM_BYTES;

/// One API server.
#[derive(Debug, Default)]
pub(crate) struct ApiNode {
    pub(crate) machine: Option<ApiServer>,
    /// Taken out during each step. `None` before the first one.
    pub(crate) watch: Option<Box<ApiWatch>>,
    tasks: Window<Task>,
    /// The blobs that are being copied from one data server to another.
    copying: BTreeMap<OperationId, Copying>,
    batches: batches::Batches,
    recodings: BTreeMap<OperationId, recode::Recoding>,
}

/// The task that serves one request.
#[derive(Debug)]
struct Task {
    client: ExchangeId,
    body: Option<ClientBody>,
    /// Uploads that wait until the whole body is buffered. Without a catalog there is at most one.
    waiting: Vec<Upload>,
    /// The uploads in progress.
    uploads: Vec<(OperationId, ExchangeId)>,
    /// The exchange with the data server whose body is still to come.
    fetched: Option<ExchangeId>,
    relay: Option<OperationId>,
    client_gone: bool,
    /// Extra state for requests about versions.
    versioned: Option<VersionedTask>,
    /// What the state machine must learn about the body before a copy is complete.
    described: Option<Properties>,
    /// Whether it has learned that.
    is_described: bool,
}

#[derive(Debug, Clone, Copy)]
struct ClientBody {
    body: PutBody,
    end: Option<BodyEnd>,
    /// Whether a part of the body was forwarded and is no longer buffered.
    gone: bool,
}

#[derive(Debug, Clone)]
struct Upload {
    upload: OperationId,
    target: Node,
    name: NameId,
    terms: UploadTerms,
}

impl ApiNode {
    /// Whether the server is handling any request.
    pub(crate) fn is_busy(&self) -> bool {
        !self.tasks.is_empty()
    }
}

impl World<'_> {
    pub(crate) fn api(&self, node: Node) -> Option<&ApiNode> {
        self.apis.get(self.slot(node))
    }

    fn task(&mut self, node: Node, request: RequestId) -> Option<&mut Task> {
        let slot = self.slot(node);
        self.apis.get_mut(slot)?.tasks.get_mut(request.0)
    }

    pub(crate) fn api_starts(&mut self, node: Node) {
        let incarnation = self.fresh_incarnation(node);
        let config = self.api_config.clone();
        let machine =
            ApiServer::new(config, incarnation).ok().map(|machine| machine.with_coded_from_bytes(CODED_FROM_BYTES));
        let slot = self.slot(node);
        if let Some(api) = self.apis.get_mut(slot) {
            *api = ApiNode { machine, ..ApiNode::default() };
        }
        self.begin_logging(node);
        self.begin_history(node);
    }

    pub(crate) fn api_ends(&mut self, node: Node) {
        self.end_beliefs(node);
        self.note_stale(node, false);
        self.s3_server_ends(node);
        let slot = self.slot(node);
        if let Some(api) = self.apis.get_mut(slot) {
            *api = ApiNode::default();
        }
    }

    pub(crate) fn api_wakes(&mut self, node: Node) {
        self.feed_api(node, ApiServer::deadline_reached());
    }

    pub(crate) fn api_hears(&mut self, node: Node, event: BusEvent, noticed: Noticed) {
        self.feed_api_noticing(node, ApiInput::Bus(event), noticed);
    }

    pub(crate) fn arm_api(&mut self, node: Node) {
        let deadline = self.api(node).and_then(|api| api.machine.as_ref()).and_then(ApiServer::next_deadline);
        self.arm(node, deadline);
    }

    /// Feeds an input to the state machine and starts its effects.
    pub(crate) fn feed_api(&mut self, node: Node, input: ApiInput) {
        let slot = self.slot(node);
        let Some(input) = self.apis.get_mut(slot).and_then(|api| api.batches.gather(input)) else { return };
        let noticed = Noticed::before_api(&input);
        self.feed_api_noticing(node, input, noticed);
    }

    fn feed_api_noticing(&mut self, node: Node, input: ApiInput, noticed: Noticed) {
        let process = self.process(node);
        if !process.alive {
            return;
        }
        let (local, slot) = (process.clock.local(self.now), self.slot(node));
        let mut effects = std::mem::take(&mut self.api_effects);
        self.steps += 1;
        self.cover_api_input(&input);
        if let ApiInput::Request { request, operation } = &input {
            self.note_request(node, *request, operation);
        }
        let told = self.trace.is_kept().then(|| super::label::api_input(&input));
        if let Some(machine) = self.apis.get_mut(slot).and_then(|api| api.machine.as_mut()) {
            self.acting = node;
            machine.handle(local, input, &mut effects);
        }
        self.note_api_step(node, told, &effects);
        self.watch_api(node, local, noticed, &effects);
        for effect in effects.drain() {
            if self.dies_between_effects(node) {
                break;
            }
            self.carry_out_api(node, effect);
        }
        self.api_effects = effects;
        self.arm_api(node);
    }

    fn note_api_step(&mut self, node: Node, told: Option<String>, effects: &Effects<ApiEffect>) {
        let Some(input) = told else { return };
        let effects: Vec<_> = effects.clone().drain().map(|effect| super::label::api_effect(&effect)).collect();
        let at = self.now;
        self.trace.note(|| Record::Step { at, node, input, effects });
    }

    fn carry_out_api(&mut self, node: Node, effect: ApiEffect) {
        self.cover_api_effect(&effect);
        let asker = Party { node, run: self.process(node).run };
        match effect {
            ApiEffect::Bus(command) => self.bus_command(node, command),
            ApiEffect::Version(effect) => self.carry_out_version(asker, effect),
            ApiEffect::Upkeep(effect) => self.carry_out_upkeep(asker, effect),
            ApiEffect::Challenge { .. } | ApiEffect::ChallengeDisk { .. } => {
                unreachable!("there is no cluster key here")
            }
            ApiEffect::RouteDisk { .. } => unreachable!("no disk has an id here"),
            ApiEffect::AskDirectly { ask, server, name, probe, patience } => {
                let selection = Selection { head_only: probe == Probe::Head, ..Selection::default() };
                let (target, name) = (self.owner_of(&server), self.name_id(&name));
                self.open_exchange(asker, target, Ask::Get { name, selection }, Owner::Ask(ask), Some(patience));
            }
            ApiEffect::Remove { removal, server, name, patience } => {
                let (target, name) = (self.owner_of(&server), self.name_id(&name));
                self.open_exchange(asker, target, Ask::Delete { name }, Owner::Remove(removal), Some(patience));
            }
            ApiEffect::Upload { upload, request, server, name, terms } => {
                let (target, name) = (self.owner_of(&server), self.name_id(&name));
                self.begin_upload(asker, request, Upload { upload, target, name, terms });
            }
            ApiEffect::Fetch { fetch, request, server, name, head_only, patience } => {
                let (target, name) = (self.owner_of(&server), self.name_id(&name));
                let selection = Selection { head_only, ..self.selection_of(node, request) };
                let owner = Owner::Fetch { request, fetch };
                self.open_exchange(asker, target, Ask::Get { name, selection }, owner, Some(patience));
            }
            ApiEffect::Relay { relay, request, head, body } => self.begin_relay(node, request, relay, head, body),
            ApiEffect::Respond { request, response } => self.respond_api(node, request, response),
        }
    }

    /// The range and conditions of the client's request, which are passed on to a data server.
    fn selection_of(&mut self, node: Node, request: RequestId) -> Selection {
        let Some(client) = self.task(node, request).map(|task| task.client) else { return Selection::default() };
        match self.exchanges.get(client.0).map(|open| &open.ask) {
            Some(Ask::Get { selection, .. }) => selection.clone(),
            Some(
                Ask::Put { .. }
                | Ask::Delete { .. }
                | Ask::Locate { .. }
                | Ask::Versioned(_)
                | Ask::OfDataServer(_)
                | Ask::Commits { .. },
            )
            | None => Selection::default(),
        }
    }

    /// A client's request has arrived.
    pub(crate) fn api_accepts(&mut self, node: Node, exchange: ExchangeId, request: RequestId) {
        let Some(open) = self.exchanges.get(exchange.0) else { return };
        let ask = open.ask.clone();
        if let Ask::Versioned(VersionedAsk::S3(sent)) = ask {
            return self.s3_accepts(node, exchange, request, sent);
        }
        let body = match &ask {
            Ask::Put { body, .. } => Some(ClientBody { body: *body, end: None, gone: false }),
            Ask::Get { .. }
            | Ask::Delete { .. }
            | Ask::Locate { .. }
            | Ask::Versioned(_)
            | Ask::OfDataServer(_)
            | Ask::Commits { .. } => None,
        };
        let task = Task {
            client: exchange,
            body,
            waiting: Vec::new(),
            uploads: Vec::new(),
            fetched: None,
            relay: None,
            client_gone: false,
            is_described: false,
            versioned: self.has_catalog().then(VersionedTask::default),
            described: if let Ask::Put { new: Some(put), .. } = &ask { put.described.clone() } else { None },
        };
        let slot = self.slot(node);
        if let Some(api) = self.apis.get_mut(slot) {
            api.tasks.insert(request.0, task);
        }
        let operation = match ask {
            Ask::Put { new: Some(put), .. } => VersionOperation::Put(put.new.clone()).into(),
            Ask::Put { name, body, only_if, .. } if self.has_catalog() => self.put_of_version(name, &body, only_if),
            Ask::Put { name, body, .. } => {
                let declared_bytes = body.declared.then_some(body.size_bytes);
                ApiOperation::Put { name: self.object_name(name), declared_bytes }
            }
            Ask::Get { name, selection } => ApiOperation::Get { name: self.object_name(name), selection },
            Ask::Delete { name } => ApiOperation::Delete { name: self.object_name(name) },
            Ask::Locate { name, collect } => ApiOperation::Locate { name: self.object_name(name), collect },
            Ask::Versioned(asked) => self.version_operation(asked),
            Ask::OfDataServer(_) | Ask::Commits { .. } => {
                self.forget_task(node, request);
                return self.answer(exchange, Answer::Status(404));
            }
        };
        self.feed_api(node, ApiInput::Request { request, operation: operation.into() });
    }

    fn respond_api(&mut self, node: Node, request: RequestId, response: ApiResponse) {
        self.note_answer(node, request, &response);
        if let Some(client) = self.task(node, request).map(|task| task.client) {
            self.s3_note_response(client, &response);
        }
        let answer = match response {
            ApiResponse::Stored { checksum, .. } => {
                Answer::Stored { content: checksum.and_then(super::content_of), version: None }
            }
            ApiResponse::Version(response) => return self.respond_version(node, request, response),
            ApiResponse::Removed => Answer::Removed,
            ApiResponse::Located(server) => Answer::Located(vec![self.owner_of(&server)], Vec::new()),
            ApiResponse::AllLocated { holders, unanswered } => Answer::Located(
                holders.iter().map(|holder| self.owner_of(&holder.address)).collect(),
                unanswered.iter().map(|server| self.owner_of(server)).collect(),
            ),
            ApiResponse::Refused(refusal) => Answer::Refused(refusal),
        };
        self.end_request(node, request, answer);
    }

    /// A client has disconnected. The task that serves it may notice this at once, or only when it writes to the
    /// client; the simulation does both.
    pub(crate) fn api_lost_client(&mut self, node: Node, request: RequestId) {
        let Some(task) = self.task(node, request) else { return self.s3_lost_client(node, request) };
        task.client_gone = true;
        if task.body.is_some_and(|body| body.end.is_none()) {
            return self.api_body_ends(node, request, BodyEnd::Broken);
        }
        let Some(task) = self.task(node, request) else { return };
        let (relay, fetched, is_versioned) = (task.relay, task.fetched, task.versioned.is_some());
        let left = relay.map(|relay| task.relayed(relay, Err(RelayFailure::Client)));
        // The uploads of a versioned request are independent tasks once the whole body has arrived.
        let uploads = if is_versioned { Vec::new() } else { task.uploads.clone() };
        let at_once = self.chance.stream(node, crate::base::chance::Purpose::Choice).bool();
        if let Some(left) = left {
            self.hit(Point::ClientLeftRelay);
            self.forget_task(node, request);
            if let Some(fetched) = fetched {
                self.abandon(fetched);
            }
            self.feed_api(node, left);
        } else if at_once {
            self.hit(Point::RequestGone);
            self.forget_task(node, request);
            for exchange in fetched.into_iter().chain(uploads.into_iter().map(|(_, exchange)| exchange)) {
                self.abandon(exchange);
            }
            self.feed_api(node, ApiInput::RequestGone { request });
        }
    }

    /// A data server has answered.
    pub(crate) fn api_answered(
        &mut self,
        node: Node,
        exchange: ExchangeId,
        owner: Owner,
        sent: Option<PutBody>,
        answer: Answer,
    ) {
        let input = match owner {
            Owner::Upload { request, upload, size_bytes } => {
                let sent = sent.map(|sent| PutBody { size_bytes, ..sent });
                if let Some(task) = self.task(node, request)
                    && !std::mem::replace(&mut task.is_described, true)
                    && let Some(properties) = task.described.clone()
                {
                    self.feed_api(node, VersionInput::Described { request, properties }.into());
                }
                let input = self.upload_answered(node, request, upload, sent, &answer);
                self.feed_api(node, input);
                return self.end_held_back_request(node, request);
            }
            Owner::Fetch { request, fetch } => {
                ApiInput::Fetched { fetch, outcome: self.fetch_answered(node, exchange, request, &answer) }
            }
            Owner::FetchShard { request, fetch } => {
                let outcome = self.shard_answered(node, request, fetch, &answer).unwrap_or_else(|useless| {
                    self.abandon(exchange);
                    useless
                });
                ApiInput::Fetched { fetch, outcome }
            }
            Owner::Recode(recode, index) => return self.recode_answered(node, recode, index, &answer),
            Owner::Ask(ask) => {
                self.abandon(exchange);
                ApiInput::AnsweredDirectly { ask, answer: outcomes::direct_answer(&answer) }
            }
            Owner::Remove(removal) => ApiInput::Removed { removal, outcome: outcomes::remove_outcome(&answer) },
            Owner::Marker(upload) => ApiInput::Uploaded { upload, outcome: outcomes::marker_outcome(&answer) },
            Owner::Upkeep(keeping) => return self.upkeep_answered(node, exchange, keeping, &answer),
            Owner::Call(_) | Owner::S3(_) | Owner::Operator | Owner::Seed(_) => return,
        };
        self.feed_api(node, input);
    }

    fn fetch_answered(
        &mut self,
        node: Node,
        exchange: ExchangeId,
        request: RequestId,
        answer: &Answer,
    ) -> FetchOutcome {
        let outcome = outcomes::fetch_outcome(answer);
        match self.task(node, request) {
            Some(task) if task.versioned.is_some() => return self.version_fetched(node, exchange, request, outcome),
            Some(task) => task.fetched = matches!(answer, Answer::Object { body: Some(_), .. }).then_some(exchange),
            None => self.abandon(exchange),
        }
        outcome
    }

    /// An exchange with a data server has failed.
    pub(crate) fn api_exchange_broke(&mut self, node: Node, open: &Exchange, failure: TransferFailure) {
        let input = match open.owner {
            Owner::Upload { request, upload, .. } => {
                let resendable = self.upload_ended(node, request, upload);
                let outcome = UploadOutcome::Failed { failure, resendable };
                self.feed_api(node, ApiInput::Uploaded { upload, outcome });
                return self.end_held_back_request(node, request);
            }
            Owner::Fetch { request, .. } if open.answered => return self.relay_broke(node, request, open, failure),
            Owner::FetchShard { request, fetch } if open.answered => {
                return self.shard_broke(node, request, fetch, open, failure);
            }
            Owner::Recode(recode, index) => return self.recode_broke(node, recode, index, failure),
            Owner::Fetch { fetch, .. } | Owner::FetchShard { fetch, .. } => {
                ApiInput::Fetched { fetch, outcome: FetchOutcome::Failed(failure) }
            }
            Owner::Ask(ask) => ApiInput::AnsweredDirectly { ask, answer: DirectAnswer::Failed(failure) },
            Owner::Remove(removal) => ApiInput::Removed { removal, outcome: RemoveOutcome::Failed(failure) },
            Owner::Marker(upload) => {
                ApiInput::Uploaded { upload, outcome: UploadOutcome::Failed { failure, resendable: true } }
            }
            Owner::Upkeep(keeping) => return self.upkeep_broke(node, keeping, failure),
            Owner::Call(_) | Owner::S3(_) | Owner::Operator | Owner::Seed(_) => return,
        };
        self.feed_api(node, input);
    }

    fn forget_task(&mut self, node: Node, request: RequestId) {
        self.close_shard_bodies(node, request);
        let slot = self.slot(node);
        if let Some(api) = self.apis.get_mut(slot) {
            api.tasks.remove(request.0);
        }
    }

    /// Completes an effect at the same instant, but not within the step that caused it.
    fn complete_api(&mut self, asker: Party, input: ApiInput) {
        self.queue.push(self.now, Event::Api { node: asker.node, run: asker.run, input: Box::new(input) });
    }
}
