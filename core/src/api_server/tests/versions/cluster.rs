//! An API server, a catalog in memory, and data servers. Effects are carried out one after the other, and each can fail
//! in a way that the test chooses.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::time::Duration;

use super::super::bench::{Bench, address, of_ours, unreachable_server};
use crate::api_server::ApiServer;
use crate::api_server::messages::upkeep::{UpkeepEffect, UpkeepInput};
use crate::api_server::messages::versions::{
    BrokenRelay, NewVersion, VersionEffect, VersionInput, VersionOperation, VersionResponse,
};
use crate::api_server::messages::{ApiEffect, ApiInput, ApiResponse, RelayFailure};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::Incarnation;
use crate::base::machine::Machine as _;
use crate::base::name::ObjectName;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, Request, VersionAnswer, VersionRequest};
use crate::catalog::model::Catalog;
use crate::catalog::stale::{CatalogId, remember};
use crate::catalog::{CatalogFailure, Found, State};
use crate::cluster::bus::{BusCommand, BusEvent};
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::cluster::inventory::{InventoryEntry, InventoryPage};
use crate::cluster::wire::{HeartbeatDetails, Held};
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::http::select::Selection;
use crate::http::transfer::{FetchOutcome, RemoveOutcome, TransferFailure, UploadOutcome};
use crate::object::{BlobId, Bucket, Description, Metadata, ObjectPath, Properties, Version};

/// The length of every body, unless a cluster sets another one.
pub(super) const SIZE: u64 = 100;

/// How long a write with a quorum waits for a copy that no other server can take.
pub(super) const LAST_COPY_WAIT: Duration = Duration::from_secs(2);

/// How an operation fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    None,
    /// It fails, and the body can be sent again.
    Fails,
    /// It fails, and the body cannot be sent again.
    FailsForGood,
    /// It is carried out, but the answer is lost.
    AnswerLost,
    /// It is not carried out, and there is no answer.
    RequestLost,
    /// It breaks off after this many bytes.
    BreaksOffAfter(u64),
    /// The server stores wrong data.
    Mangles,
    /// It is delayed until [`Cluster::late_ones_end`].
    Late,
}

pub(super) struct Cluster {
    pub(super) bench: Bench,
    pub(super) catalog: Catalog,
    /// The clock of the catalog.
    pub(super) clock: WallTime,
    /// The checksum of each stored copy.
    pub(super) stored: BTreeMap<(ServerAddress, ObjectName), Checksum>,
    /// How the next uploads, fetches, relays and catalog requests go, in this order.
    pub(super) uploads: VecDeque<Fault>,
    pub(super) fetches: VecDeque<Fault>,
    pub(super) relays: VecDeque<Fault>,
    pub(super) asks: VecDeque<Fault>,
    /// The requests to the catalog, in this order.
    pub(super) asked: Vec<Request>,
    /// Properties that are learned while the next body passes.
    pub(super) learned: Option<Properties>,
    /// The description sent with the last upload.
    pub(super) description: Option<Description>,
    late: Vec<ApiInput>,
    /// The blobs whose labels were sent, and whether the answers to those are delayed.
    pub(super) labelled: BTreeSet<BlobId>,
    pub(super) are_labels_late: bool,
    /// Whether the next run is the only API server.
    pub(super) is_alone: bool,
    /// The commits that data servers were told about, in this order.
    pub(super) told: Vec<(ServerAddress, Vec<BlobId>)>,
    pub(super) responses: Vec<ApiResponse>,
    pub(super) broken_off: usize,
    /// Servers that do not answer queries, or remove many copies.
    pub(super) silent: BTreeSet<ServerAddress>,
    /// Servers that never answer which commits they know.
    pub(super) unanswering: BTreeSet<ServerAddress>,
    /// Before this many of the next queries or commits, another client overwrites `a`.
    pub(super) overwritten_before_queries: usize,
    pub(super) overwritten_before_commits: usize,
    /// What the client has received: from which server, the first byte, and the length.
    pub(super) received: Vec<(ServerAddress, u64, u64)>,
    fetched: Option<(ServerAddress, u64, u64)>,
    content: u8,
    size_bytes: u64,
    ours: u8,
    remembered: BTreeMap<(ServerAddress, CatalogId), Vec<BlobId>>,
    starts: u64,
    generation: u64,
}

impl Cluster {
    pub(super) fn of(servers: u8) -> Self {
        Self::of_bodies(servers, SIZE)
    }

    /// Creates a cluster in which all bodies have this length.
    pub(super) fn of_bodies(servers: u8, size_bytes: u64) -> Self {
        Self {
            size_bytes,
            bench: Bench::with(servers, 0),
            catalog: Catalog::new(),
            asked: Vec::new(),
            clock: WallTime::EPOCH,
            stored: BTreeMap::new(),
            uploads: VecDeque::new(),
            fetches: VecDeque::new(),
            relays: VecDeque::new(),
            asks: VecDeque::new(),
            learned: None,
            description: None,
            late: Vec::new(),
            labelled: BTreeSet::new(),
            are_labels_late: false,
            is_alone: false,
            told: Vec::new(),
            responses: Vec::new(),
            broken_off: 0,
            silent: BTreeSet::new(),
            overwritten_before_queries: 0,
            overwritten_before_commits: 0,
            received: Vec::new(),
            fetched: None,
            content: 0,
            ours: servers,
            remembered: BTreeMap::new(),
            starts: 0,
            generation: 0,
            unanswering: BTreeSet::new(),
        }
    }

    /// Creates a cluster whose API server has an upkeep and accepts writes.
    pub(super) fn kept_up(servers: u8) -> Self {
        let mut cluster = Self::of(0);
        cluster.restart(servers);
        cluster
    }

    /// Starts the API server anew, with an upkeep, and lets it hear this many data servers.
    pub(super) fn restart(&mut self, servers: u8) {
        let config = ApiConfig { upkeep: Some(UpkeepConfig::default()), ..ApiConfig::default() };
        let server = ApiServer::new(config, Incarnation::new(self.starts + 1)).unwrap();
        self.bench.server = if self.is_alone { server.alone() } else { server };
        self.starts += 1;
        self.bench.feed(ApiInput::Bus(BusEvent::Up));
        for number in 1..=servers {
            let effects = self.bench.hear(&of_ours(number));
            self.carry_out(effects);
        }
        // The server accepts writes once it has compared the catalog with what all data servers know.
        let effects = self.bench.pass(Duration::from_millis(100));
        self.carry_out(effects);
    }

    /// This catalog takes over. The API server notices that with its next request.
    pub(super) fn fails_over_to(&mut self, catalog: Catalog) {
        self.catalog = catalog;
        self.generation += 1;
    }

    /// A server sends a heartbeat with changed details.
    pub(super) fn says(&mut self, number: u8, change: impl FnOnce(&mut HeartbeatDetails)) {
        let mut heartbeat = of_ours(number);
        if let Some(details) = &mut heartbeat.details {
            change(details);
        }
        self.bench.feed(ApiInput::Bus(BusEvent::Heartbeat(heartbeat.to_message().into())));
    }

    /// Stores new content and returns its checksum.
    pub(super) fn put(&mut self, key: &str, conditions: &[(&str, &str)]) -> Checksum {
        self.content += 1;
        let conditions = Conditions::from_headers(conditions.iter().copied()).unwrap();
        let (content_type, metadata) = (None, Metadata::default());
        let declared_bytes = Some(self.size_bytes);
        let new = NewVersion { path: path(key), declared_bytes, conditions, content_type, metadata };
        self.request(VersionOperation::Put(new));
        self.checksum()
    }

    pub(super) fn get(&mut self, key: &str, version: Option<u64>) {
        let version = version.map(|number| Version::new(number).unwrap());
        self.request(VersionOperation::Get { path: path(key), version, selection: Selection::default() });
    }

    pub(super) fn request(&mut self, operation: VersionOperation) {
        let effects = self.bench.request(operation.into());
        self.carry_out(effects);
    }

    /// Completes all delayed operations.
    pub(super) fn late_ones_end(&mut self) {
        for input in core::mem::take(&mut self.late) {
            let effects = self.bench.feed(input);
            self.carry_out(effects);
        }
    }

    /// Returns the delayed inputs, so that the test can deliver them itself.
    pub(super) fn take_late(&mut self) -> Vec<ApiInput> {
        core::mem::take(&mut self.late)
    }

    /// Advances the time.
    pub(super) fn pass(&mut self, duration: Duration) {
        let end = self.bench.now + duration;
        while let Some(deadline) = self.bench.server.next_deadline().filter(|deadline| *deadline <= end) {
            let effects = self.bench.pass(deadline - self.bench.now);
            self.carry_out(effects);
        }
        let effects = self.bench.pass(end - self.bench.now);
        self.carry_out(effects);
    }

    pub(super) fn read(&mut self, key: &str) -> Option<Found> {
        match self
            .catalog
            .execute(self.clock, &Request::Version(VersionRequest::Read { path: path(key), version: None }))
        {
            Answer::Version(VersionAnswer::Found(found)) => found,
            other => panic!("{other:?}"),
        }
    }

    /// Returns the servers that actually hold an undamaged copy of the current version.
    pub(super) fn holders(&mut self, key: &str) -> BTreeSet<ServerAddress> {
        let Some(Found { record, .. }) = self.read(key) else { return BTreeSet::new() };
        let State::Object(object) = &record.state else { return BTreeSet::new() };
        let of_it =
            self.stored.iter().filter(|((_, name), sum)| *name == record.blob.name() && **sum == object.checksum);
        of_it.map(|((server, _), _)| server.clone()).collect()
    }

    pub(super) fn last_response(&self) -> &ApiResponse {
        self.responses.last().expect("a response")
    }

    pub(super) fn last_version_response(&self) -> &VersionResponse {
        match self.last_response() {
            ApiResponse::Version(response) => response,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn last_refusal(&self) -> &Refusal {
        match self.last_response() {
            ApiResponse::Refused(refusal) => refusal,
            other => panic!("{other:?}"),
        }
    }

    fn checksum(&self) -> Checksum {
        Checksum::new([self.content; 32])
    }

    pub(super) fn carry_out(&mut self, effects: Vec<ApiEffect>) {
        let mut waiting: VecDeque<ApiEffect> = effects.into();
        while let Some(effect) = waiting.pop_front() {
            for input in self.completions(effect) {
                waiting.extend(self.bench.feed(input));
            }
        }
    }

    fn completions(&mut self, effect: ApiEffect) -> Vec<ApiInput> {
        match effect {
            ApiEffect::Version(VersionEffect::UploadCopies { request, copies, blob, description, .. }) => {
                self.description = Some(description);
                let learned =
                    self.learned.take().map(|properties| VersionInput::Described { request, properties }.into());
                let ended = copies.into_iter().filter_map(|(upload, server)| self.upload(upload, server, blob.name()));
                learned.into_iter().chain(ended).collect()
            }
            ApiEffect::Version(VersionEffect::StoreMarker { copies, blob, .. }) => {
                copies.into_iter().filter_map(|(upload, server)| self.upload(upload, server, blob.name())).collect()
            }
            ApiEffect::Upload { upload, server, name, .. } => self.upload(upload, server, name).into_iter().collect(),
            ApiEffect::Version(VersionEffect::AskCatalog { ask, what })
                if self.bench.server.catalog_generation(ask) != self.generation =>
            {
                alloc::vec![VersionInput::Reconnected { ask, what, generation: self.generation }.into()]
            }
            ApiEffect::Version(VersionEffect::AskCatalog { ask, what }) => {
                alloc::vec![VersionInput::Catalogued { ask, outcome: self.ask(&what.into()).map(Into::into) }.into()]
            }
            ApiEffect::Version(VersionEffect::Fetch { fetch, server, blob, first, length_bytes, checksum, .. }) => {
                let fault = self.fetches.pop_front().unwrap_or(Fault::None);
                let is_late = fault == Fault::Late;
                let lies_there = self.stored.get(&(server.clone(), blob.name()));
                let outcome = match (fault, lies_there) {
                    (Fault::None | Fault::Late, Some(sum)) if *sum == checksum => {
                        self.fetched = Some((server, first, length_bytes));
                        FetchOutcome::Part {
                            first,
                            last: first + length_bytes - 1,
                            size_bytes: self.size_bytes,
                            etag: None,
                        }
                    }
                    (Fault::None | Fault::Late, _) => FetchOutcome::Missing,
                    (Fault::RequestLost, _) => FetchOutcome::Failed(TransferFailure::TimedOut),
                    (_, _) => FetchOutcome::Failed(unreachable_server()),
                };
                let input = ApiInput::Fetched { fetch, outcome };
                if is_late {
                    self.late.push(input);
                    return Vec::new();
                }
                alloc::vec![input]
            }
            ApiEffect::Version(VersionEffect::Relay { relay, .. }) => {
                let fault = self.relays.pop_front().unwrap_or(Fault::None);
                alloc::vec![VersionInput::Relayed { relay, outcome: self.relay(fault) }.into()]
            }
            ApiEffect::Remove { removal, server, name, .. } => {
                let was_there = self.stored.remove(&(server, name)).is_some();
                let outcome = if was_there { RemoveOutcome::Removed } else { RemoveOutcome::NotHeld };
                alloc::vec![ApiInput::Removed { removal, outcome }]
            }
            ApiEffect::Upkeep(UpkeepEffect::RemoveMany { removal, server, blobs, .. }) => {
                let remove = |blob: &BlobId| {
                    if self.silent.contains(&server) {
                        return RemoveOutcome::Failed(TransferFailure::TimedOut);
                    }
                    self.stored
                        .remove(&(server.clone(), blob.name()))
                        .map_or(RemoveOutcome::NotHeld, |_| RemoveOutcome::Removed)
                };
                alloc::vec![UpkeepInput::RemovedMany { removal, outcomes: blobs.iter().map(remove).collect() }.into()]
            }
            ApiEffect::Bus(command) => {
                self.answer_query(&command);
                Vec::new()
            }
            ApiEffect::AskDirectly { .. } => Vec::new(),
            ApiEffect::Upkeep(UpkeepEffect::ExchangeCommits { server, .. }) if self.unanswering.contains(&server) => {
                Vec::new()
            }
            ApiEffect::Upkeep(UpkeepEffect::ListBlobs { ask, server, limit, .. }) => {
                let held =
                    self.stored.keys().filter(|(on, _)| *on == server).filter_map(|(_, name)| BlobId::of_name(name));
                let blobs = held.take(limit).map(|blob| InventoryEntry { blob, age: Duration::ZERO }).collect();
                alloc::vec![UpkeepInput::Listed { ask, outcome: Ok(InventoryPage { blobs, next: None }) }.into()]
            }
            ApiEffect::Upkeep(UpkeepEffect::AskHeld { ask, blobs, .. }) => {
                let outcome = Ok(blobs.iter().map(|held| held.blob).collect());
                self.labelled.extend(blobs.iter().map(|held| held.blob));
                let mut inputs = alloc::vec![UpkeepInput::Held { ask, outcome }.into()];
                self.late.extend(inputs.pop_if(|_| self.are_labels_late));
                inputs
            }
            ApiEffect::Upkeep(UpkeepEffect::ExchangeCommits { exchange, server, catalog, commits, .. }) => {
                let known = self.remembered.entry((server.clone(), catalog)).or_default();
                *known = remember(known, &commits);
                let outcome =
                    if self.silent.contains(&server) { Err(TransferFailure::TimedOut) } else { Ok(known.clone()) };
                self.told.extend((outcome.is_ok() && !commits.is_empty()).then_some((server, commits)));
                alloc::vec![UpkeepInput::Commits { exchange, outcome }.into()]
            }
            ApiEffect::Respond { response, .. } => {
                self.responses.push(response);
                Vec::new()
            }
            ApiEffect::Version(VersionEffect::BreakOff { .. }) => {
                self.broken_off += 1;
                Vec::new()
            }
            other => panic!("{other:?}"),
        }
    }

    fn upload(
        &mut self,
        upload: crate::base::id::OperationId,
        server: ServerAddress,
        name: ObjectName,
    ) -> Option<ApiInput> {
        let fault = self.uploads.pop_front().unwrap_or(Fault::None);
        let failed = |resendable| UploadOutcome::Failed { failure: TransferFailure::TimedOut, resendable };
        let checksum = if fault == Fault::Mangles { Checksum::new([0xee; 32]) } else { self.checksum() };
        let outcome = match fault {
            Fault::None | Fault::Mangles | Fault::Late => {
                self.stored.insert((server, name), checksum);
                UploadOutcome::Stored { size_bytes: self.size_bytes, checksum: Some(checksum) }
            }
            Fault::AnswerLost => {
                self.stored.insert((server, name), checksum);
                failed(true)
            }
            Fault::Fails | Fault::RequestLost => failed(true),
            Fault::FailsForGood | Fault::BreaksOffAfter(_) => failed(false),
        };
        let input = ApiInput::Uploaded { upload, outcome };
        if fault == Fault::Late {
            self.late.push(input);
            return None;
        }
        Some(input)
    }

    fn ask(&mut self, what: &Request) -> Result<Answer, CatalogFailure> {
        if matches!(what, Request::Version(VersionRequest::Commit(_)))
            && let Some(left) = self.overwritten_before_commits.checked_sub(1)
        {
            self.overwritten_before_commits = left;
            self.put("a", &[]);
        }
        self.asked.push(what.clone());
        let reason = "it was restarted".to_string();
        match self.asks.pop_front().unwrap_or(Fault::None) {
            Fault::AnswerLost => {
                self.catalog.execute(self.clock, what);
                Err(CatalogFailure::Unknown { reason })
            }
            Fault::RequestLost => Err(CatalogFailure::Unknown { reason }),
            Fault::Fails | Fault::FailsForGood | Fault::BreaksOffAfter(_) => {
                Err(CatalogFailure::Unavailable { reason })
            }
            Fault::None | Fault::Mangles | Fault::Late => Ok(self.catalog.execute(self.clock, what)),
        }
    }

    fn relay(&mut self, fault: Fault) -> Result<(), BrokenRelay> {
        let (server, first, length_bytes) = self.fetched.take().expect("something was fetched");
        match fault {
            Fault::BreaksOffAfter(bytes) => {
                let passed_on_bytes = bytes.min(length_bytes - 1);
                self.received.push((server, first, passed_on_bytes));
                let failure = RelayFailure::Server(TransferFailure::TimedOut);
                Err(BrokenRelay { failure, passed_on_bytes })
            }
            Fault::Fails => Err(BrokenRelay { failure: RelayFailure::Client, passed_on_bytes: 0 }),
            Fault::None
            | Fault::FailsForGood
            | Fault::AnswerLost
            | Fault::RequestLost
            | Fault::Mangles
            | Fault::Late => {
                self.received.push((server, first, length_bytes));
                Ok(())
            }
        }
    }

    /// Lets all data servers answer the query, and carries out the resulting effects.
    fn answer_query(&mut self, command: &BusCommand) {
        let BusCommand::Query { message, .. } = command else { return };
        let text = core::str::from_utf8(&message.body).unwrap_or_default().trim_matches('"').to_string();
        let Ok(name) = ObjectName::from_message(&text) else { return };
        if let Some(left) = self.overwritten_before_queries.checked_sub(1) {
            self.overwritten_before_queries = left;
            self.put("a", &[]);
        }
        for number in 1..=self.ours {
            if self.silent.contains(&address(number)) {
                continue;
            }
            let holds = self.stored.get(&(address(number), name.clone()));
            let size_bytes = Some(self.size_bytes);
            let held = holds.map_or(Held::No, |sum| Held::Yes { size_bytes, checksum: Some(*sum) });
            let effects = self.bench.answer(command, number, held);
            self.carry_out(effects);
        }
        let effects = self.bench.pass(Duration::from_secs(1));
        self.carry_out(effects);
    }
}

pub(super) fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: Bucket::objects(), key: key.parse().unwrap() }
}
