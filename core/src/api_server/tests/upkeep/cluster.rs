//! A cluster of API servers with one catalog, and data servers with disks. Effects are delayed and carried out in an
//! order that the test chooses, and some of them fail.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::time::Duration;

use crate::api_server::ApiServer;
use crate::api_server::messages::upkeep::{RecodeOutcome, UpkeepEffect, UpkeepInput};
use crate::api_server::messages::versions::{VersionEffect, VersionInput, VersionOperation};
use crate::api_server::messages::{ApiEffect, ApiInput, ApiOperation};
use crate::api_server::tests::bench::{address, of_ours};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{Incarnation, OperationId, OperationIds, RequestId};
use crate::base::machine::{Effects, Machine as _};
use crate::base::time::{Instant, WallTime};
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketRequest, Commit, RecoveryAnswer, RecoveryRequest, Request, ServerRequest,
    VersionAnswer, VersionRequest,
};
use crate::catalog::model::Catalog;
use crate::catalog::stale::{CatalogId, remember};
use crate::catalog::{CatalogFailure, HeldBlob, State, Stored};
use crate::cluster::bus::BusEvent;
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::cluster::inventory::{FullEntry, FullPage, InventoryEntry, InventoryPage};
use crate::cluster::wire::{DiskFault, Warnings};
use crate::http::conditions::Conditions;
use crate::http::transfer::{CopyOutcome, DirectAnswer, RemoveOutcome, TransferFailure, UploadOutcome};
use crate::object::{BlobId, Bucket, Described, Description, Metadata, ObjectPath, Properties, VersionLabel};
use crate::redundancy::copies::Copies;
use crate::redundancy::erasure::{Code, Holder, Settings, Shard};
use crate::redundancy::placement::hardware::Hardware;
use crate::redundancy::space::Space;

const SIZE: u64 = 1000;
pub(super) const FOOTPRINT: u64 = SIZE + 400;
const HEARTBEAT: Duration = Duration::from_secs(5);

/// How an effect fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// It succeeds.
    None,
    /// It is not carried out, and the API server receives the failure.
    Fails,
    /// It is carried out, but the API server receives a failure.
    AnswerLost,
}

pub(super) struct Cluster {
    pub(super) apis: Vec<ApiServer>,
    pub(super) catalog: Catalog,
    pub(super) now: Instant,
    pub(super) disks: BTreeMap<ServerAddress, BTreeMap<BlobId, Instant>>,
    /// Copies that are known to be damaged.
    pub(super) damaged: BTreeSet<(ServerAddress, BlobId)>,
    /// The damage that heartbeats have told of so far.
    pub(super) told_damaged: BTreeSet<(ServerAddress, BlobId)>,
    /// A client removes this blob right before a data server is next asked for it.
    pub(super) removed_when_asked: Option<BlobId>,
    /// Copies with damage that is not discovered yet.
    pub(super) rotten: BTreeSet<(ServerAddress, BlobId)>,
    /// Shards with other bytes than they should have, and a checksum that fits these.
    pub(super) wrong: BTreeSet<(ServerAddress, BlobId)>,
    /// The blob and the number of targets of each recoding.
    pub(super) recodes: Vec<(BlobId, usize)>,
    pub(super) live: BTreeSet<ServerAddress>,
    /// The others that each data server was told of.
    pub(super) known_servers: BTreeMap<ServerAddress, BTreeSet<ServerAddress>>,
    /// How often each server was restarted.
    starts: BTreeMap<ServerAddress, u64>,
    /// Servers whose disks do not respond, although their heartbeats arrive.
    pub(super) hung: BTreeSet<ServerAddress>,
    /// API servers that cannot reach a data server, although its heartbeats arrive.
    pub(super) cut_off: BTreeSet<(usize, ServerAddress)>,
    /// How often data servers were asked which blobs they hold.
    pub(super) questions: usize,
    /// Servers whose disks cannot be read.
    pub(super) unreadable: BTreeSet<ServerAddress>,
    /// Servers that report a failed disk. Their copies can still be read.
    pub(super) broken: BTreeSet<ServerAddress>,
    /// Servers whose copies lack their labels, and that cannot store them.
    pub(super) without_labels: BTreeSet<ServerAddress>,
    /// Servers that are being drained.
    pub(super) drained: BTreeSet<ServerAddress>,
    /// The machines and disks that servers tell.
    pub(super) hardware: BTreeMap<ServerAddress, Hardware>,
    /// The sizes of the disks that tell how full they are. Each blob takes [`FOOTPRINT`].
    pub(super) sizes: BTreeMap<ServerAddress, u64>,
    /// What each disk says that it keeps free.
    pub(super) kept_free_bytes: u64,
    /// Those of the next objects.
    pub(super) properties: Properties,
    /// When copies were removed.
    removed: Vec<(ServerAddress, Instant)>,
    /// How much later their space comes back.
    pub(super) freeing_takes: Duration,
    /// The least [worth](Self::worth) that a removal has left of any version.
    pub(super) fewest_copies: usize,
    /// How long a page of an inventory takes, and a copy of a large blob. Most else takes no time.
    pub(super) listing_takes: Duration,
    pub(super) copying_takes: Duration,
    /// How long a data server takes to say which blobs it holds.
    pub(super) asking_takes: Duration,
    /// How many effects were carried out.
    pub(super) effects: usize,
    /// The latest commits that each data server has heard of, for each id of the catalog.
    remembered: BTreeMap<(ServerAddress, CatalogId), Vec<BlobId>>,
    /// The versions of the blobs, as recorded by the data servers.
    labels: BTreeMap<BlobId, (ObjectPath, VersionLabel)>,
    /// The requests that API servers have made to themselves.
    requests: BTreeMap<RequestId, OperationId>,
    /// Keys that are written again right before the next of these requests.
    pub(super) rewritten: Vec<&'static str>,
    /// The objects that unfinished uploads are for.
    pub(super) targets: BTreeMap<ObjectPath, ObjectPath>,
    /// Effects that are not carried out yet, each with the index of its API server.
    pending: Vec<(usize, ApiEffect)>,
    /// Which pending effect comes next, and how it goes. When the list is used up, the first effect comes next and
    /// succeeds.
    pub(super) chance: Vec<(usize, Fault)>,
    ids: OperationIds,
    heartbeat_at: Instant,
}

pub(super) fn upkeep() -> UpkeepConfig {
    UpkeepConfig {
        repair_after: Duration::from_secs(60),
        audit_every: Duration::from_secs(120),
        garbage_age: Duration::from_secs(30),
        garbage_every: Duration::from_secs(10),
        page: 3,
        max_waiting: 6,
        max_repairs: 2,
        claim_lasts: Duration::from_secs(20),
        set_aside_for: Duration::ZERO,
        ..UpkeepConfig::default()
    }
}

impl Cluster {
    pub(super) fn of(apis: u64, servers: u8, copies: usize, upkeep: &UpkeepConfig) -> Self {
        let config = ApiConfig { copies: Copies::UpTo(copies), upkeep: Some(upkeep.clone()), ..ApiConfig::default() };
        let api =
            |number| ApiServer::new(config.clone(), Incarnation::new(number)).unwrap().with_coded_from_bytes(SIZE);
        let mut cluster = Self {
            apis: (1..=apis).map(api).collect(),
            catalog: Catalog::new(),
            now: Instant::START,
            disks: (1..=servers).map(|number| (address(number), BTreeMap::new())).collect(),
            damaged: BTreeSet::new(),
            told_damaged: BTreeSet::new(),
            removed_when_asked: None,
            rotten: BTreeSet::new(),
            wrong: BTreeSet::new(),
            recodes: Vec::new(),
            live: (1..=servers).map(address).collect(),
            starts: BTreeMap::new(),
            hung: BTreeSet::new(),
            cut_off: BTreeSet::new(),
            questions: 0,
            unreadable: BTreeSet::new(),
            broken: BTreeSet::new(),
            without_labels: BTreeSet::new(),
            drained: BTreeSet::new(),
            hardware: BTreeMap::new(),
            sizes: BTreeMap::new(),
            kept_free_bytes: 0,
            properties: Properties::default(),
            removed: Vec::new(),
            freeing_takes: 12 * HEARTBEAT,
            fewest_copies: usize::MAX,
            effects: 0,
            listing_takes: Duration::ZERO,
            copying_takes: Duration::ZERO,
            asking_takes: Duration::ZERO,
            remembered: BTreeMap::new(),
            known_servers: BTreeMap::new(),
            labels: BTreeMap::new(),
            requests: BTreeMap::new(),
            rewritten: Vec::new(),
            targets: BTreeMap::new(),
            pending: Vec::new(),
            chance: Vec::new(),
            ids: OperationIds::new(Incarnation::new(99)),
            heartbeat_at: Instant::START,
        };
        // All uploads come from an API server that ran earlier.
        let uploader = cluster.ids.incarnation();
        cluster.catalog.execute(WallTime::EPOCH, &Request::Server(ServerRequest::Register { uploader }));
        for api in 0..cluster.apis.len() {
            cluster.feed(api, ApiInput::Bus(BusEvent::Up));
        }
        cluster
    }

    /// Stores an object on these servers and records them as its holders.
    pub(super) fn put(&mut self, key: &str, on: &[u8]) -> BlobId {
        self.put_bytes(key, on, SIZE)
    }

    pub(super) fn put_bytes(&mut self, key: &str, on: &[u8], size_bytes: u64) -> BlobId {
        let holders: Vec<_> = on.iter().copied().map(address).map(Holder::of_copy).collect();
        self.put_fragments(key, &holders, size_bytes)
    }

    /// Stores the first shards of a code on these servers.
    pub(super) fn put_shards(&mut self, key: &str, code: &str, on: &[u8]) -> BlobId {
        let shards = code.parse::<Code>().unwrap().shards().zip(on);
        let holders: Vec<_> = shards.map(|(shard, number)| Holder::of_shard(address(*number), shard)).collect();
        self.put_fragments(key, &holders, SIZE)
    }

    /// Changes the setting of the cluster. The API servers have yet to read it.
    pub(super) fn set_redundancy(&mut self, to: &str) {
        self.set(Settings::OF_CLUSTER, to);
    }

    /// Changes a setting of the bucket that has all objects.
    pub(super) fn set(&mut self, name: &str, to: &str) {
        let (name, value) = (name.parse().unwrap(), Some(to.parse().unwrap()));
        let request = Request::Bucket(BucketRequest::SetSetting { bucket: Bucket::objects(), name, value });
        assert_eq!(self.catalog.execute(self.wall(), &request), Answer::Done);
    }

    pub(super) fn put_fragments(&mut self, key: &str, on: &[Holder], size_bytes: u64) -> BlobId {
        let blob = self.upload(&[]);
        for holder in on {
            self.disks.get_mut(&holder.server).unwrap().insert(holder.stored_id(blob), self.now);
        }
        let (content_type, metadata) = (None, Metadata::default().with_properties(self.properties.clone()));
        let state = State::Object(Stored { size_bytes, checksum: Checksum::new([1; 32]), content_type, metadata });
        let path = ObjectPath { bucket: Bucket::objects(), key: key.parse().unwrap() };
        let (holders, conditions) = (on.iter().map(Holder::entry).collect(), Conditions::default());
        let commit = Request::Version(VersionRequest::Commit(Commit {
            path: path.clone(),
            blob,
            state,
            holders,
            conditions,
            options: Default::default(),
        }));
        let Answer::Version(VersionAnswer::Written(written)) = self.catalog.execute(self.wall(), &commit) else {
            panic!("{commit:?}")
        };
        self.labels.insert(blob, (path, VersionLabel { version: written.version, written: self.wall() }));
        blob
    }

    /// A client sends this to the first API server. Nobody waits for the answer.
    pub(super) fn request(&mut self, operation: VersionOperation) {
        let request = RequestId(1 << 32);
        self.requests.insert(request, self.ids.fresh());
        self.feed(0, ApiInput::Request { request, operation: ApiOperation::Version(operation).into() });
    }

    /// Stores a blob on these servers that the catalog does not know.
    pub(super) fn upload(&mut self, on: &[u8]) -> BlobId {
        let blob = BlobId::of_upload(self.ids.fresh());
        for number in on {
            self.disks.get_mut(&address(*number)).unwrap().insert(blob, self.now);
        }
        blob
    }

    /// This data server has heard that the blob was committed to the catalog.
    pub(super) fn remembers(&mut self, number: u8, blob: BlobId) {
        let answer = self
            .catalog
            .execute(self.wall(), &Request::Recovery(RecoveryRequest::Compare { catalog: None, commits: Vec::new() }));
        let Answer::Recovery(RecoveryAnswer::Compared(status)) = answer else { panic!("{answer:?}") };
        self.remembered.insert((address(number), status.id), alloc::vec![blob]);
    }

    /// Further uploads come from another API server, which is registered in the catalog now.
    pub(super) fn uploader_restarts(&mut self) {
        let uploader = Incarnation::new(self.ids.incarnation().number() + 1);
        self.ids = OperationIds::new(uploader);
        self.catalog.execute(self.wall(), &Request::Server(ServerRequest::Register { uploader }));
    }

    /// Restarts all API servers, with this catalog.
    pub(super) fn restart_with(&mut self, catalog: Catalog) {
        self.catalog = catalog;
        self.pending.clear();
        for api in 0..self.apis.len() {
            let incarnation = Incarnation::new(self.apis[api].incarnation().number() + 1000);
            let mut config = self.apis[api].config().clone();
            config.upkeep =
                config.upkeep.map(|before| UpkeepConfig { set_aside_for: before.set_aside_for, ..upkeep() });
            self.apis[api] = ApiServer::new(config, incarnation).unwrap().with_coded_from_bytes(SIZE);
            self.feed(api, ApiInput::Bus(BusEvent::Up));
        }
    }

    pub(super) fn stops(&mut self, number: u8) {
        self.live.remove(&address(number));
    }

    pub(super) fn starts(&mut self, number: u8) {
        if self.live.insert(address(number)) {
            *self.starts.entry(address(number)).or_default() += 1;
        }
    }

    /// Drops the heartbeats of a server for this duration.
    pub(super) fn is_silent_for(&mut self, number: u8, duration: Duration) {
        self.live.remove(&address(number));
        self.pass(duration);
        self.live.insert(address(number));
    }

    /// From now on the API servers consider this server sick, or healthy.
    pub(super) fn is_sick(&mut self, number: u8, is_sick: bool) {
        for api in &mut self.apis {
            let reported = &mut api.upkeep.as_mut().unwrap().state.sick.reported;
            if is_sick { _ = reported.insert(address(number), self.now) } else { _ = reported.remove(&address(number)) }
        }
    }

    fn works(&self, server: &ServerAddress) -> bool {
        self.live.contains(server) && !self.hung.contains(server)
    }

    /// Runs the cluster for this duration.
    pub(super) fn pass(&mut self, duration: Duration) {
        let end = self.now + duration;
        loop {
            while let Some((api, effect)) = self.next_pending() {
                self.carry_out(api, effect);
            }
            let deadlines = self.apis.iter().filter_map(ApiServer::next_deadline);
            let next = deadlines.chain([self.heartbeat_at]).min().unwrap_or(end).max(self.now);
            if next > end {
                self.now = self.now.max(end);
                return;
            }
            self.now = next;
            self.beat();
            for api in 0..self.apis.len() {
                if self.apis[api].next_deadline().is_some_and(|at| at <= self.now) {
                    self.feed(api, ApiInput::DeadlineReached);
                }
            }
        }
    }

    /// Returns the actual holders of the blob, including dead servers.
    pub(super) fn holders(&self, blob: BlobId) -> Vec<ServerAddress> {
        let holding = self.disks.iter().filter(|(_, disk)| disk.contains_key(&blob));
        holding.map(|(server, _)| server.clone()).collect()
    }

    /// The copies and shards of the blob on all disks.
    pub(super) fn fragments(&self, blob: BlobId) -> Vec<Holder> {
        let all = self.disks.iter().flat_map(|(server, disk)| disk.keys().map(move |id| (server, id.split_shard())));
        all.filter(|(_, (whole, _))| *whole == blob)
            .map(|(server, (_, shard))| Holder { server: server.clone(), shard })
            .collect()
    }

    /// The number of sound copies, or one more than that of spare shards, whichever is greater.
    pub(super) fn worth(&self, blob: BlobId) -> usize {
        let mut fragments = self.fragments(blob);
        fragments.retain(|holder| {
            let stored = (holder.server.clone(), holder.stored_id(blob));
            !self.rotten.contains(&stored) && !self.wrong.contains(&stored)
        });
        let shards: BTreeSet<_> = fragments.iter().filter_map(|holder| holder.shard).collect();
        let worth =
            |code: Code| (code.shards().filter(|shard| shards.contains(shard)).count() + 1).saturating_sub(code.data());
        let copies = fragments.iter().filter(|holder| holder.shard.is_none()).count();
        shards.iter().copied().map(Shard::code).map(worth).fold(copies, usize::max)
    }

    /// Returns the blobs of all versions.
    pub(super) fn kept(&mut self) -> Vec<HeldBlob> {
        let all = Request::Blob(BlobRequest::List { on: None, after: None, limit: usize::MAX });
        match self.catalog.execute(self.wall(), &all) {
            Answer::Blob(BlobAnswer::Listed(blobs)) => blobs,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn wall(&self) -> WallTime {
        WallTime::EPOCH + Duration::from_nanos(self.now.as_nanos())
    }

    fn beat(&mut self) {
        if self.heartbeat_at > self.now {
            return;
        }
        self.heartbeat_at = self.now + HEARTBEAT;
        self.told_damaged.extend(self.damaged.iter().cloned());
        for api in 0..self.apis.len() {
            for server in self.live.clone() {
                let number = (1..=250).find(|number| address(*number) == server).unwrap();
                let mut heartbeat = of_ours(number);
                if let Some(details) = heartbeat.details.as_mut() {
                    details.damaged_blobs = self.damaged.iter().filter(|(on, _)| *on == server).count() as u64;
                    details.draining = self.drained.contains(&server);
                    let starts = self.starts.get(&server).copied().unwrap_or_default();
                    details.incarnation = Incarnation::new(2 + starts);
                    details.accepts_writes = !details.draining;
                    if let Some(&total_bytes) = self.sizes.get(&server) {
                        let dead =
                            self.removed.iter().filter(|(on, at)| *on == server && self.now - *at < self.freeing_takes);
                        let used_bytes = (self.disks[&server].len() + dead.count()) as u64 * FOOTPRINT;
                        details.space = Space { free_bytes: total_bytes.saturating_sub(used_bytes), total_bytes };
                    }
                }
                let mut message = heartbeat.to_message();
                if self.broken.contains(&server) {
                    DiskFault::Broken.tell(&mut message);
                }
                let rotten_blobs = self.told_damaged.iter().filter(|(on, _)| *on == server).count() as u64;
                Warnings { rotten_blobs, ..Warnings::default() }.tell(&mut message);
                crate::cluster::wire::Heartbeat::tell_kept_free(&mut message, self.kept_free_bytes);
                self.hardware.get(&server).inspect(|hardware| hardware.tell(&mut message));
                self.feed(api, ApiInput::Bus(BusEvent::Heartbeat(message.into())));
            }
        }
    }

    pub(super) fn feed(&mut self, api: usize, input: ApiInput) {
        let mut effects = Effects::new();
        self.apis[api].handle(self.now, input, &mut effects);
        self.pending.extend(effects.drain().map(|effect| (api, effect)));
    }

    fn next_pending(&mut self) -> Option<(usize, ApiEffect)> {
        if self.pending.is_empty() {
            return None;
        }
        let which = self.chance.last().map_or(0, |(which, _)| which % self.pending.len());
        Some(self.pending.remove(which))
    }

    fn carry_out(&mut self, api: usize, effect: ApiEffect) {
        self.effects += 1;
        let fault = self.chance.pop().map_or(Fault::None, |(_, fault)| fault);
        match effect {
            ApiEffect::Bus(_) => {}
            ApiEffect::Version(VersionEffect::AskCatalog { ask, what }) => {
                let outcome = self.ask(&what.into(), fault).map(Into::into);
                self.feed(api, VersionInput::Catalogued { ask, outcome }.into());
            }
            ApiEffect::Remove { removal, server, name, .. } => {
                let blob: BlobId = name.as_str().parse().unwrap();
                let outcome = self.remove(&server, blob, fault);
                self.feed(api, ApiInput::Removed { removal, outcome });
            }
            ApiEffect::AskDirectly { ask, server, .. } => {
                let answer = if self.works(&server) && !self.cut_off.contains(&(api, server)) {
                    DirectAnswer::Held { size_bytes: Some(SIZE), checksum: None }
                } else {
                    DirectAnswer::Failed(TransferFailure::TimedOut)
                };
                self.feed(api, ApiInput::AnsweredDirectly { ask, answer });
            }
            ApiEffect::Upkeep(effect) => self.keep_up(api, effect, fault),
            ApiEffect::Version(VersionEffect::StoreMarker { copies, blob, .. }) => {
                for (upload, server) in copies {
                    self.disks.get_mut(&server).unwrap().insert(blob, self.now);
                    let outcome = UploadOutcome::Stored { size_bytes: 0, checksum: Some(Checksum::new([0; 32])) };
                    self.feed(api, ApiInput::Uploaded { upload, outcome });
                }
            }
            ApiEffect::Respond { request, response } => {
                let ask = self.requests.remove(&request).unwrap();
                self.feed(api, UpkeepInput::Answered { ask, response: response.into() }.into());
            }
            other => panic!("{other:?}"),
        }
    }

    fn ask(&mut self, what: &Request, fault: Fault) -> Result<Answer, CatalogFailure> {
        let reason = "it was restarted".to_string();
        match fault {
            Fault::None => Ok(self.catalog.execute(self.wall(), what)),
            Fault::Fails => Err(CatalogFailure::Unavailable { reason }),
            Fault::AnswerLost => {
                self.catalog.execute(self.wall(), what);
                Err(CatalogFailure::Unknown { reason })
            }
        }
    }

    fn remove(&mut self, server: &ServerAddress, blob: BlobId, fault: Fault) -> RemoveOutcome {
        let failed = RemoveOutcome::Failed(TransferFailure::TimedOut);
        if fault == Fault::Fails || !self.works(server) {
            return failed;
        }
        let was_there = self.disks.get_mut(server).unwrap().remove(&blob).is_some();
        self.is_replaced(server, blob);
        let (blob, _) = blob.split_shard();
        if was_there && self.kept().iter().any(|held| held.record.blob == blob) {
            self.removed.push((server.clone(), self.now));
            let worth = self.worth(blob);
            self.fewest_copies = self.fewest_copies.min(worth);
            assert!(worth > 0, "the last sound copy of {blob} was removed");
        }
        match (fault, was_there) {
            (Fault::AnswerLost | Fault::Fails, _) => failed,
            (Fault::None, true) => RemoveOutcome::Removed,
            (Fault::None, false) => RemoveOutcome::NotHeld,
        }
    }

    fn keep_up(&mut self, api: usize, effect: UpkeepEffect, fault: Fault) {
        let works = |server: &&ServerAddress| !self.cut_off.contains(&(api, (*server).clone()));
        let working: BTreeSet<ServerAddress> = self.live.difference(&self.hung).filter(works).cloned().collect();
        let answers = |server: &ServerAddress, working: &BTreeSet<ServerAddress>| {
            if fault == Fault::None && working.contains(server) { Ok(()) } else { Err(TransferFailure::TimedOut) }
        };
        let input = match effect {
            UpkeepEffect::AskHeld { ask, server, blobs, .. } => {
                assert!(blobs.len() <= crate::cluster::inventory::MAX_BLOBS_AT_A_TIME);
                self.questions += 1;
                self.now = self.now + self.asking_takes;
                if let Some(blob) = self.removed_when_asked.take() {
                    let (path, VersionLabel { version, .. }) = self.labels[&blob].clone();
                    self.catalog.execute(self.wall(), &Request::Version(VersionRequest::Remove { path, version }));
                    self.disks.values_mut().for_each(|disk| _ = disk.remove(&blob));
                }
                let is_sound = |blob: &BlobId| !self.damaged.contains(&(server.clone(), *blob));
                let disk = &self.disks[&server];
                let held = blobs.into_iter().map(|blob| blob.blob);
                let held = held.filter(|blob| disk.contains_key(blob) && is_sound(blob)).collect();
                let outcome = if self.without_labels.contains(&server) && self.apis[api].requires_labels(ask) {
                    Err(TransferFailure::Refused { status: 503 })
                } else {
                    answers(&server, &working).map(|()| held)
                };
                UpkeepInput::Held { ask, outcome }
            }
            UpkeepEffect::ListBlobs { ask, server, after, limit, .. } => {
                self.questions += 1;
                self.now = self.now + self.listing_takes;
                let page = page_of(&self.disks[&server], self.now, after, limit);
                UpkeepInput::Listed { ask, outcome: answers(&server, &working).map(|()| page) }
            }
            UpkeepEffect::ListVersions { ask, server, after, limit, .. } => {
                let page = self.versions_on(&server, after, limit);
                UpkeepInput::ListedVersions { ask, outcome: answers(&server, &working).map(|()| page) }
            }
            UpkeepEffect::Copy { copy, blob, from, to, .. } => {
                self.now = self.now + self.copying_takes;
                let outcome = self.copy(blob.blob, &from, &to, fault);
                if outcome != CopyOutcome::Copied {
                    self.feed(api, UpkeepInput::Transferred { transfer: copy, bytes: 0 }.into());
                }
                UpkeepInput::Copied { copy, outcome }
            }
            UpkeepEffect::CopyMany { copy, blobs, from, to, .. } => {
                let outcomes = blobs.iter().map(|blob| self.copy(blob.blob, &from, &to, fault)).collect();
                UpkeepInput::CopiedMany { copy, outcomes }
            }
            UpkeepEffect::Recode { recode, blob, from, to, .. } => {
                UpkeepInput::Recoded { recode, outcome: self.recode(blob.blob, &from, &to, fault).into() }
            }
            UpkeepEffect::RemoveMany { removal, server, blobs, .. } => {
                let outcomes = blobs.iter().map(|blob| self.remove(&server, *blob, fault)).collect();
                UpkeepInput::RemovedMany { removal, outcomes }
            }
            UpkeepEffect::Verify { verify, blob, server, .. } => {
                let is_sound = self.verify(&server, blob.blob);
                UpkeepInput::Verified { verify, outcome: answers(&server, &working).map(|()| is_sound) }
            }
            UpkeepEffect::Request { ask, operation } => {
                for key in core::mem::take(&mut self.rewritten) {
                    self.put(key, &[1, 2]);
                }
                let request = RequestId(self.requests.last_key_value().map_or(0, |(last, _)| last.0 + 1));
                self.requests.insert(request, ask);
                let operation = ApiOperation::Version(*operation).into();
                return self.feed(api, ApiInput::Request { request, operation });
            }
            UpkeepEffect::ReadUpload { read, path, .. } => {
                UpkeepInput::UploadRead { read, target: self.targets.get(&path).cloned() }
            }
            UpkeepEffect::ExchangeCommits { exchange, server, catalog, commits, servers, .. } => {
                self.known_servers.entry(server.clone()).or_default().extend(servers);
                let outcome = answers(&server, &working);
                let known = self.remembered.entry((server, catalog)).or_default();
                if outcome.is_ok() {
                    *known = remember(known, &commits);
                }
                UpkeepInput::Commits { exchange, outcome: outcome.map(|()| known.clone()) }
            }
        };
        self.feed(api, input.into());
    }

    fn versions_on(&self, server: &ServerAddress, after: Option<BlobId>, limit: usize) -> FullPage {
        let InventoryPage { blobs, next } = page_of(&self.disks[server], self.now, after, limit);
        let entry = |InventoryEntry { blob, .. }| {
            let known = self.labels.get(&blob.split_shard().0);
            let never_written = ObjectPath { bucket: Bucket::objects(), key: "failed".parse().unwrap() };
            let (path, label) = known.map_or((&never_written, None), |(path, label)| (path, Some(*label)));
            let what = Described::Object { content_type: None, metadata: Metadata::default() };
            FullEntry {
                blob,
                size_bytes: SIZE,
                checksum: Checksum::new([1; 32]),
                stored: label.map_or(WallTime::EPOCH, |label| label.written),
                label,
                description: Description { path: path.clone(), what },
            }
        };
        FullPage { blobs: blobs.into_iter().map(entry).collect(), next }
    }

    fn is_replaced(&mut self, server: &ServerAddress, blob: BlobId) {
        self.damaged.remove(&(server.clone(), blob));
        self.wrong.remove(&(server.clone(), blob));
        self.rotten.remove(&(server.clone(), blob));
    }

    /// Reading a whole copy reveals its damage.
    fn verify(&mut self, server: &ServerAddress, blob: BlobId) -> bool {
        if self.rotten.remove(&(server.clone(), blob)) {
            self.damaged.insert((server.clone(), blob));
        }
        self.disks[server].contains_key(&blob) && !self.damaged.contains(&(server.clone(), blob))
    }

    /// If a target fails, those before it have stored their fragments.
    fn recode(&mut self, blob: BlobId, from: &[Holder], to: &[Holder], fault: Fault) -> RecodeOutcome {
        self.recodes.push((blob, to.len()));
        for source in from {
            if !self.works(&source.server) || self.unreadable.contains(&source.server) {
                return RecodeOutcome::SourceFailed(source.clone(), TransferFailure::TimedOut);
            }
            if !self.verify(&source.server, source.stored_id(blob)) {
                return RecodeOutcome::SourceMissing(source.clone());
            }
        }
        if from.iter().any(|source| self.wrong.contains(&(source.server.clone(), source.stored_id(blob)))) {
            return RecodeOutcome::Mismatch;
        }
        for target in to {
            if !self.works(&target.server) || (fault == Fault::Fails && Some(target) == to.last()) {
                return RecodeOutcome::TargetFailed(target.clone(), TransferFailure::Full);
            }
            self.disks.get_mut(&target.server).unwrap().insert(target.stored_id(blob), self.now);
            self.is_replaced(&target.server, target.stored_id(blob));
        }
        match fault {
            Fault::None => RecodeOutcome::Done,
            Fault::Fails | Fault::AnswerLost => RecodeOutcome::SourceFailed(from[0].clone(), TransferFailure::TimedOut),
        }
    }

    fn copy(&mut self, blob: BlobId, from: &ServerAddress, to: &ServerAddress, fault: Fault) -> CopyOutcome {
        if !self.works(from) || self.unreadable.contains(from) {
            return CopyOutcome::SourceFailed(TransferFailure::TimedOut);
        }
        if !self.verify(from, blob) {
            return CopyOutcome::SourceMissing;
        }
        if fault == Fault::Fails || !self.works(to) {
            return CopyOutcome::TargetFailed(TransferFailure::Full);
        }
        self.disks.get_mut(to).unwrap().insert(blob, self.now);
        self.is_replaced(to, blob);
        if self.wrong.contains(&(from.clone(), blob)) {
            self.wrong.insert((to.clone(), blob));
        }
        match fault {
            Fault::None | Fault::Fails => CopyOutcome::Copied,
            Fault::AnswerLost => CopyOutcome::TargetFailed(TransferFailure::TimedOut),
        }
    }
}

fn page_of(disk: &BTreeMap<BlobId, Instant>, now: Instant, after: Option<BlobId>, limit: usize) -> InventoryPage {
    let behind = disk.iter().filter(|(blob, _)| after.is_none_or(|after| **blob > after));
    let blobs: Vec<_> =
        behind.take(limit).map(|(blob, since)| InventoryEntry { blob: *blob, age: now - *since }).collect();
    let next = blobs.last().filter(|_| blobs.len() == limit).map(|entry| entry.blob);
    InventoryPage { blobs, next }
}
