//! A Lode data server: its state machine, and the code that carries out the machine's effects. This code does what
//! `runtime-smol/src/data` and `runtime-smol/src/disk` do.

mod asked;
mod receiving;

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::base::id::{OperationId, RequestId};
use lode_core::base::machine::{Effects, Machine as _};
use lode_core::base::time::Instant;
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::config::DataConfig;
use lode_core::data_server::DataServer;
use lode_core::data_server::messages::{
    BlobInfo, DataEffect, DataInput, DataOperation, DataResponse, DiskFailure, SendFailure,
};
use lode_core::data_server::receiving::refusal_of;
use lode_core::http::digest::RequestedDigests;
use lode_core::http::select::ObjectHead;
use lode_core::object::VersionLabel;
use lode_core::redundancy::placement::hardware::Hardware;
use lode_core::redundancy::space::Space;

use super::World;
use super::disk::{Blob, BulkStep, Disk, DiskStep};
use super::exchange::{Answer, AnswerBody, Ask, BodyEnd, ExchangeId, PutBody};
use super::process::End;
use super::queue::Event;
use super::window::Window;
use crate::base::chance::Purpose;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::Record;
use crate::history::NameId;
use crate::plan::BodyFlaw;
use crate::plan::kind::Kind;

/// One data server, with its disk. The disk survives a restart of the process.
#[derive(Debug, Default)]
pub(crate) struct DataNode {
    pub(crate) machine: Option<DataServer>,
    pub(crate) disk: Disk,
    /// Number of heartbeats that the state machine has sent, and the time of the last one in its own time.
    pub(crate) beats: u64,
    pub(crate) last_beat: Option<Instant>,
    /// When the bus connection came up, in the process's own time.
    pub(crate) bus_came: Option<Instant>,
    /// Labels of the copies that are being received, if the sender gave one. A label says which version a blob is.
    pub(crate) labels_to_come: BTreeMap<RequestId, VersionLabel>,
    tasks: Window<Task>,
}

/// The task that serves one request.
#[derive(Debug)]
struct Task {
    exchange: ExchangeId,
    began: Instant,
    /// The upload that is being received, and how its body ended.
    receive: Option<OperationId>,
    body_ended: Option<BodyEnd>,
    opened: Option<Blob>,
    send: Option<OperationId>,
    /// Whether the body that is being sent will break off at a flipped bit.
    sends_rotten: bool,
    asker_gone: bool,
    /// Whether the received body is being committed. The commit finishes even if the sender has disconnected.
    committing: bool,
}

impl DataNode {
    /// A data server with an empty disk of this size.
    pub(crate) fn new(disk_bytes: u64) -> Self {
        Self { disk: Disk::new(disk_bytes), ..Self::default() }
    }

    /// Whether the server is handling any request.
    pub(crate) fn is_busy(&self) -> bool {
        !self.tasks.is_empty()
    }

    /// When the open requests arrived, and whether they only read.
    pub(crate) fn asked_at(&self) -> impl Iterator<Item = (Instant, bool)> {
        self.tasks.iter().map(|(_, task)| (task.began, task.receive.is_none()))
    }
}

impl World<'_> {
    pub(crate) fn data(&self, node: Node) -> Option<&DataNode> {
        self.datas.get(self.data_slot(node))
    }

    pub(crate) fn data_mut(&mut self, node: Node) -> Option<&mut DataNode> {
        let slot = self.data_slot(node);
        self.datas.get_mut(slot)
    }

    fn data_task(&mut self, node: Node, request: RequestId) -> Option<&mut Task> {
        self.data_mut(node)?.tasks.get_mut(request.0)
    }

    /// The number of zones, and the number of this server.
    fn zones_and_number(&self, node: Node) -> (u16, u16) {
        let zones = self.catalog.as_ref().and_then(|catalog| catalog.setup().upkeep).map_or(0, |upkeep| upkeep.zones);
        (zones, u16::try_from(self.data_slot(node)).unwrap_or(0))
    }

    /// The servers are assigned to the zones in turn.
    fn data_config_of(&self, node: Node) -> DataConfig {
        let (zones, number) = self.zones_and_number(node);
        let zone = number.checked_rem(zones).and_then(|zone| format!("zone-{zone}").parse().ok());
        DataConfig { zone, ..self.data_config.clone() }
    }

    /// In a zone, two servers share a machine. Servers without zones do not tell theirs, like those of earlier releases.
    pub(crate) fn hardware_of(&self, node: Node) -> Option<Hardware> {
        let (zones, number) = self.zones_and_number(node);
        let machine = format!("machine-{}-{}", number.checked_rem(zones)?, number / zones / 2);
        Some(Hardware::new(machine.parse().ok()?, format!("disk-{number}").parse().ok()))
    }

    pub(crate) fn data_starts(&mut self, node: Node) {
        let incarnation = self.fresh_incarnation(node);
        let (config, address) = (self.data_config_of(node), self.address_of(node));
        let ((scrub, scrub_age), hardware) = (self.kept_scrub(node), self.hardware_of(node));
        let damaged = self.kept_damage(node);
        let Some(data) = self.data_mut(node) else { return };
        data.disk.temporary.clear();
        data.labels_to_come.clear();
        let (space, draining) = (data.disk.space(), data.disk.draining);
        let machine = DataServer::new(config, address, incarnation, space).ok();
        let machine = machine.map(|machine| hardware.into_iter().fold(machine, DataServer::running_on));
        let machine = machine.map(|machine| machine.remembering_damage(damaged));
        data.machine = machine.map(|machine| machine.draining(draining).scrubbed(scrub).scrubbing_for(scrub_age));
        data.tasks.clear();
        (data.beats, data.last_beat, data.bus_came) = (0, None, None);
    }

    pub(crate) fn data_ends(&mut self, node: Node, end: End) {
        if let Some(data) = self.data_mut(node) {
            data.machine = None;
            data.tasks.clear();
        }
        if end == End::PowerLost {
            self.lose_what_was_not_synced(node);
        }
    }

    pub(crate) fn data_wakes(&mut self, node: Node) {
        self.feed_data(node, DataServer::deadline_reached());
    }

    pub(crate) fn data_hears(&mut self, node: Node, event: BusEvent) {
        if event == BusEvent::Up {
            let local = self.local_now(node);
            if let Some(data) = self.data_mut(node) {
                data.bus_came = Some(local);
            }
        }
        self.feed_data(node, DataInput::Bus(event));
    }

    pub(crate) fn arm_data(&mut self, node: Node) {
        let deadline = self.data(node).and_then(|data| data.machine.as_ref()).and_then(DataServer::next_deadline);
        self.arm(node, deadline);
    }

    /// Feeds an input to the state machine and starts its effects.
    pub(crate) fn feed_data(&mut self, node: Node, input: DataInput) {
        let process = self.process(node);
        if !process.alive {
            return;
        }
        let (local, slot) = (process.clock.local(self.now), self.data_slot(node));
        let mut effects = std::mem::take(&mut self.data_effects);
        self.steps += 1;
        self.cover_data_input(&input);
        let told = self.trace.is_kept().then(|| super::label::data_input(&input));
        if let Some(machine) = self.datas.get_mut(slot).and_then(|data| data.machine.as_mut()) {
            self.acting = node;
            machine.handle(local, input, &mut effects);
        }
        self.note_data_step(node, told, &effects);
        self.watch_data(node, local);
        for effect in effects.drain() {
            if self.dies_between_effects(node) {
                break;
            }
            self.carry_out_data(node, effect);
        }
        self.data_effects = effects;
        self.arm_data(node);
    }

    fn note_data_step(&mut self, node: Node, told: Option<String>, effects: &Effects<DataEffect>) {
        let Some(input) = told else { return };
        let effects: Vec<_> = effects.clone().drain().map(|effect| super::label::data_effect(&effect)).collect();
        let at = self.now;
        self.trace.note(|| Record::Step { at, node, input, effects });
    }

    fn carry_out_data(&mut self, node: Node, effect: DataEffect) {
        self.cover_data_effect(&effect);
        match effect {
            DataEffect::Bus(command) => self.bus_command(node, command),
            DataEffect::LookUp { lookup, name } => {
                let name = self.name_id(&name);
                self.disk_works(node, DiskStep::LookedUp { lookup, name });
            }
            DataEffect::Receive { receive, request, label, .. } => {
                self.watch_receive(node);
                if let (Some(label), Some(data)) = (label, self.data_mut(node)) {
                    data.labels_to_come.insert(request, label);
                }
                self.begin_receiving(node, request, receive);
            }
            DataEffect::Commit { commit, request } => {
                if let Some(task) = self.data_task(node, request) {
                    task.committing = true;
                }
                self.disk_works(node, DiskStep::Synced { request, commit });
            }
            DataEffect::Discard { request } => self.discard(node, request),
            DataEffect::Open { open, request, name } => {
                let name = self.name_id(&name);
                self.disk_works(node, DiskStep::Opened { request, open, name });
            }
            DataEffect::Send { send, request, head, head_only } => {
                self.begin_sending(node, request, send, head, head_only)
            }
            DataEffect::Remove { removal, name, .. } => {
                let name = self.name_id(&name);
                self.note_removal(node, name);
                self.disk_works(node, DiskStep::Removed { removal, name });
            }
            DataEffect::Check { check, blobs, .. } => self.disk_works_much(node, BulkStep::Check { check, blobs }),
            DataEffect::Label { blobs } => self.disk_works_much(node, BulkStep::Label { blobs }),
            DataEffect::List { list, query, .. } => self.disk_works_much(node, BulkStep::List { list, query }),
            DataEffect::Describe { describe, query, .. } => {
                self.disk_works_much(node, BulkStep::Describe { describe, query })
            }
            DataEffect::KeepDraining { keep, draining, .. } => {
                self.disk_works_much(node, BulkStep::KeepDraining { keep, draining });
            }
            DataEffect::Count { count, .. } => self.disk_works_much(node, BulkStep::Count { count }),
            DataEffect::FindFiles { find, after } => self.disk_works_much(node, BulkStep::FindFiles { find, after }),
            DataEffect::ReadPart { read, place, from } => {
                self.disk_works_much(node, BulkStep::ReadPart { read, place, from });
            }
            DataEffect::KeepScrub { record } => self.keep_scrub(node, record),
            DataEffect::KeepDamage { found, gone } => self.keep_damage(node, found, &gone),
            DataEffect::MeasureSpace { measurement } => self.disk_works(node, DiskStep::Measured { measurement }),
            DataEffect::Respond { request, response } => self.respond_data(node, request, response),
        }
    }

    fn disk_works(&mut self, node: Node, step: DiskStep) {
        let (at, run) = (self.now + self.disk_delay(node), self.process(node).run);
        self.queue.push(at, Event::Disk { node, run, step });
    }

    pub(crate) fn complete_data(&mut self, node: Node, input: DataInput) {
        let run = self.process(node).run;
        self.queue.push(self.now, Event::Data { node, run, input: Box::new(input) });
    }

    /// A request has arrived.
    pub(crate) fn data_accepts(&mut self, node: Node, exchange: ExchangeId, request: RequestId) {
        let Some(open) = self.exchanges.get(exchange.0) else { return };
        let ask = open.ask.clone();
        if let Ask::Commits { catalog, told } = ask {
            return self.disk_works_much(node, BulkStep::ExchangeCommits { exchange, catalog, told });
        }
        let task = Task {
            exchange,
            began: self.now,
            receive: None,
            body_ended: None,
            opened: None,
            send: None,
            sends_rotten: false,
            asker_gone: false,
            committing: false,
        };
        if let Some(data) = self.data_mut(node) {
            data.tasks.insert(request.0, task);
        }
        let operation = match ask {
            Ask::Put { name, body, label, .. } => DataOperation::Put {
                name: self.object_name(name),
                declared_bytes: body.declared.then_some(body.size_bytes),
                digests: digests_of(&body),
                description: self.description_of(name),
                label,
            },
            Ask::Get { name, selection } => DataOperation::Get { name: self.object_name(name), selection },
            Ask::Delete { name } => DataOperation::Delete { name: self.object_name(name) },
            Ask::OfDataServer(operation) => DataOperation::clone(&operation),
            Ask::Locate { .. } | Ask::Versioned(_) | Ask::Commits { .. } => {
                return self.answer(exchange, Answer::Status(404));
            }
        };
        self.feed_data(node, DataInput::Request { request, operation: operation.into() });
    }

    /// A disk operation has finished.
    pub(crate) fn disk_step(&mut self, node: Node, run: u32, step: DiskStep) {
        if self.run_of(node) != Some(run) {
            return;
        }
        if let Some(until) = self.faults.until(Kind::DiskHangs, node) {
            return self.queue.push(until + Duration::from_nanos(1), Event::Disk { node, run, step });
        }
        let unreadable = self.faults.on(Kind::DiskReadError, node);
        match step {
            DiskStep::LookedUp { lookup, name } => {
                let outcome = self.look_up(node, name, unreadable).map(|blob| blob.map(info_of));
                self.feed_data(node, DataInput::LookedUp { lookup, outcome });
            }
            DiskStep::Opened { request, open, name } => {
                let outcome = self.look_up(node, name, unreadable);
                let (opened, outcome) =
                    (outcome.as_ref().ok().map(|blob| blob.copied()), outcome.map(|blob| blob.map(info_of)));
                if let (Some(opened), Some(task)) = (opened, self.data_task(node, request)) {
                    task.opened = opened;
                }
                self.feed_data(node, DataInput::Opened { open, outcome });
            }
            DiskStep::Measured { measurement } => {
                let full = self.faults.on(Kind::DiskFull, node);
                let Some(disk) = self.data(node).map(|data| &data.disk) else { return };
                // If no file can be read, the runtime reports a broken disk. It cannot tell on an empty one.
                let outcome = if unreadable && !disk.blobs.is_empty() {
                    Err(DiskFailure::Write { reason: "no file can be read".to_owned() })
                } else {
                    let space = disk.space();
                    Ok(Space { free_bytes: if full { 0 } else { space.free_bytes }, ..space })
                };
                self.feed_data(node, DataInput::SpaceMeasured { measurement, outcome });
            }
            DiskStep::Bulk(step) => self.bulk_done(node, *step),
            DiskStep::Removed { removal, name } => self.blob_removed(node, removal, name),
            DiskStep::Synced { request, commit } => self.file_synced(node, request, commit),
            DiskStep::Renamed { request, commit } => self.file_renamed(node, request, commit),
            DiskStep::FolderSynced { commit, file, holding } => self.folder_synced(node, commit, file, holding),
        }
    }

    fn look_up(&mut self, node: Node, name: NameId, unreadable: bool) -> Result<Option<&Blob>, DiskFailure> {
        if unreadable {
            self.hit(Point::FaultDiskRead);
            return Err(DiskFailure::Read { reason: "EIO".to_owned() });
        }
        Ok(self.data(node).and_then(|data| data.disk.blobs.get(&name)))
    }

    /// Sends the blob that was opened. If the blob has a flipped bit, the server either refuses at once or breaks off
    /// at the damaged place.
    fn begin_sending(&mut self, node: Node, request: RequestId, send: OperationId, head: ObjectHead, head_only: bool) {
        let Some(task) = self.data_task(node, request) else { return };
        let (exchange, opened, asker_gone) = (task.exchange, task.opened.take(), task.asker_gone);
        task.send = Some(send);
        let body = head.content.body().filter(|_| !head_only);
        let rotten = opened.is_some_and(|blob| blob.rotten);
        let fails_at_once = rotten && body.is_some() && self.chance.stream(node, Purpose::Damage).bool();
        if let Some(blob) = opened.filter(|blob| blob.rotten && body.is_some()) {
            self.rot_is_found(node, blob.file.name);
        }
        if fails_at_once {
            self.hit(Point::RottenRefused);
            let failure = DiskFailure::Corrupt { reason: "its checksum does not match".to_owned() };
            self.answer(exchange, Answer::Refused(refusal_of(&failure)));
            return self.end_sending(node, request, Err(SendFailure::Disk(failure)));
        }
        if asker_gone || self.exchanges.get(exchange.0).is_none() {
            return self.end_sending(node, request, Err(SendFailure::Client));
        }
        let body = body.map(|(first, length_bytes)| AnswerBody {
            content: opened.map(|blob| blob.file.content),
            first,
            length_bytes,
            breaks: rotten,
        });
        let has_body = body.is_some();
        if rotten && has_body {
            self.hit(Point::RottenBrokenOff);
            if let Some(task) = self.data_task(node, request) {
                task.sends_rotten = true;
            }
        }
        self.answer(exchange, Answer::Object { head, body, version: None });
        if !has_body {
            self.end_sending(node, request, Ok(()));
        }
    }

    fn end_sending(&mut self, node: Node, request: RequestId, outcome: Result<(), SendFailure>) {
        let task = self.data_mut(node).and_then(|data| data.tasks.remove(request.0));
        if let Some(send) = task.and_then(|task| task.send) {
            self.complete_data(node, DataInput::Sent { send, outcome });
        }
    }

    /// The whole body has been sent.
    pub(crate) fn data_sent(&mut self, node: Node, request: RequestId) {
        self.end_sending(node, request, Ok(()));
    }

    fn respond_data(&mut self, node: Node, request: RequestId, response: DataResponse) {
        let task = self.data_mut(node).and_then(|data| data.tasks.remove(request.0));
        let Some(exchange) = task.map(|task| task.exchange) else { return };
        let answer = match response {
            DataResponse::Stored { checksum, .. } => {
                Answer::Stored { content: super::content_of(checksum), version: None }
            }
            DataResponse::Removed => Answer::Removed,
            response @ (DataResponse::Held(_)
            | DataResponse::Inventory(_)
            | DataResponse::FullInventory(_)
            | DataResponse::Drain(_)
            | DataResponse::Scrub { .. }) => Answer::OfDataServer(Box::new(response)),
            DataResponse::Refused(refusal) => Answer::Refused(refusal),
        };
        self.answer(exchange, answer);
    }

    /// The requester has disconnected.
    pub(crate) fn data_lost_asker(&mut self, node: Node, request: RequestId) {
        let Some(task) = self.data_task(node, request) else { return };
        task.asker_gone = true;
        let (sends, receives, committing) = (task.send.is_some(), task.receive.is_some(), task.committing);
        if sends {
            let failure = if task.sends_rotten {
                // The server itself broke off, at the damaged place.
                SendFailure::Disk(DiskFailure::Corrupt { reason: "a block does not match its checksum".to_owned() })
            } else if self.faults.on(Kind::DiskReadError, node) {
                SendFailure::Disk(DiskFailure::Read { reason: "EIO".to_owned() })
            } else {
                SendFailure::Client
            };
            return self.end_sending(node, request, Err(failure));
        }
        if receives {
            return self.data_body_ends(node, request, BodyEnd::Broken);
        }
        if self.chance.stream(node, Purpose::Choice).bool() {
            self.hit(Point::RequestGone);
            if !committing {
                self.discard(node, request);
            }
            if let Some(data) = self.data_mut(node) {
                data.tasks.remove(request.0);
            }
            self.feed_data(node, DataInput::RequestGone { request });
        }
    }
}

/// The digests that the client gave. For a body with the wrong digest, this is one that the body does not have.
fn digests_of(body: &PutBody) -> RequestedDigests {
    let sha256 = (body.flaw == BodyFlaw::WrongDigest).then_some([0xaa; 32]);
    RequestedDigests { sha256, md5: None }
}

fn info_of(blob: &Blob) -> BlobInfo {
    BlobInfo { size_bytes: blob.file.size_bytes, checksum: super::stored_checksum(blob.file) }
}
