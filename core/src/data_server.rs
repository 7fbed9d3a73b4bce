//! The data server: it stores objects and blobs on one disk, sends and removes them, answers who holds what, and sends
//! heartbeats.
//!
//! This floor also has the [`segments`] of small blobs, and the [`disk_set`] of one process. It may use those up to `catalog`.
//!
//! This is how it handles a request:
//!
//! | request | waits for               | then                                                                 |
//! |---------|-------------------------|----------------------------------------------------------------------|
//! | PUT     | [`DataInput::Received`] | as announced: commit, wait for [`DataInput::Committed`]; else refuse |
//! | GET     | [`DataInput::Opened`]   | found: send it, wait for [`DataInput::Sent`]; else refuse            |
//! | DELETE  | [`DataInput::Removed`]  | answer                                                               |
//!
//! It also answers questions about many blobs at a time, keeps a list of [`damaged`] blobs, can be drained, and
//! regularly reads everything on its disk to find damage ([`scrub`]).

#[doc(hidden)]
pub mod admission;
mod bus;
pub mod damaged;
mod disk;
#[doc(hidden)]
pub mod disk_error;
pub mod disk_set;
mod draining;
pub mod holdings;
mod inventory;
pub mod messages;
mod owner;
pub mod receiving;
mod recheck;
pub mod scrub;
pub mod segments;
pub mod unreadable;
mod uploads;
mod watchdog;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;
use core::time::Duration;

use self::damaged::Damaged;
use self::holdings::Holdings;
use self::messages::{
    BlobInfo, DataEffect, DataInput, DataOperation, DataResponse, DiskFailure, ScrubCommand, SendFailure,
};
use self::receiving::{Committing, Receiving};
use self::recheck::Recheck;
use self::scrub::{Damage, ScrubPart, ScrubPlace, ScrubRecord, ScrubReport, Scrubber};
use self::watchdog::Watchdog;
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId, OperationIds, RequestId};
use crate::base::machine::{Effects, Machine};
use crate::base::time::{Instant, WallTime, earliest};
use crate::cluster::cluster_key::ClusterGuard;
use crate::cluster::config::{ConfigError, DataConfig};
use crate::cluster::heartbeat::HeartbeatSender;
use crate::cluster::inventory::CommittedBlob;
use crate::cluster::wire::{DiskOwner, Openness, Whereabouts};
use crate::http::refusal::Refusal;
use crate::http::select::{ObjectHead, Selection};
use crate::object::BlobId;
use crate::object::etag::ETag;
use crate::redundancy::placement::hardware::Hardware;
use crate::redundancy::space::Space;

/// The state machine of one data server.
#[derive(Debug, Clone)]
pub struct DataServer {
    config: DataConfig,
    address: ServerAddress,
    ids: OperationIds,
    heartbeat: HeartbeatSender,
    hardware: Option<Hardware>,
    dead_bytes: u64,
    owner: DiskOwner,
    /// See [`Self::awaiting_owner`].
    takes_claims: bool,
    lacks_inodes: bool,
    /// See [`Self::having_lost`].
    lost_bytes: u64,
    whereabouts: Option<Whereabouts>,
    guard: Option<ClusterGuard>,
    openness: Openness,
    /// See [`Self::note_certificates`].
    certificate_expires: Option<WallTime>,
    /// How many heartbeats were sealed with the cluster key. Each gets a number of its own, on the bus and over HTTP.
    sealed: Cell<u64>,
    /// Questions that were ignored because their senders do not know the cluster key.
    questions_of_strangers: u64,
    holdings: Holdings,
    damaged: Damaged,
    recheck: Recheck,
    scrubber: Scrubber,
    requests: BTreeMap<RequestId, Work>,
    waiting: BTreeMap<OperationId, RequestId>,
    space: Space,
    disk: Disk,
    watchdog: Watchdog,
    /// The error with which the disk failed.
    trouble: Option<String>,
    draining: bool,
    measuring: Option<OperationId>,
    /// When to measure the disk next while the bus is down. Otherwise it is measured after each heartbeat.
    measures_at: Option<Instant>,
    /// Blobs whose labels could not be stored. The server tries again once per heartbeat period.
    unlabeled: Vec<CommittedBlob>,
    counters: DataCounters,
}

/// Counters since the start of the process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DataCounters {
    /// Heartbeats sent.
    pub heartbeats: u64,
    /// Locate queries looked up.
    pub queries: u64,
    /// Bus messages dropped because they do not belong on their exchange or cannot be read.
    pub malformed_messages: u64,
    /// Locate queries dropped because too many were being looked up.
    pub queries_dropped: u64,
    /// Requests refused because too many were being served.
    pub requests_busy: u64,
    /// Blobs found damaged.
    pub corrupt_blobs: u64,
}

#[derive(Debug, Clone)]
enum Work {
    Receiving { receiving: Receiving, blob: Option<BlobId> },
    Committing { committing: Committing, blob: Option<BlobId> },
    Opening { selection: Selection, blob: Option<BlobId> },
    Sending { blob: Option<BlobId> },
    Removing { blob: Option<BlobId> },
    Checking,
    Listing,
    Describing,
    KeepingDraining { draining: bool },
    Counting { kept: bool },
}

/// Whether the disk can be written to; see [`disk`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Disk {
    Healthy,
    Full,
    Failing,
}

impl DataServer {
    /// Creates a data server. It sends its first heartbeat when the bus connects. `incarnation` must be different at
    /// each start of the process; `space` is the space on the disk now.
    ///
    /// # Errors
    /// If the configuration is invalid.
    pub fn new(
        config: DataConfig,
        address: ServerAddress,
        incarnation: Incarnation,
        space: Space,
    ) -> Result<Self, ConfigError> {
        config.check()?;
        let mut server = Self {
            heartbeat: HeartbeatSender::new(config.heartbeat_period),
            hardware: None,
            dead_bytes: 0,
            owner: DiskOwner::Untold,
            takes_claims: true,
            lacks_inodes: false,
            lost_bytes: 0,
            whereabouts: None,
            guard: None,
            openness: Openness::Untold,
            certificate_expires: None,
            sealed: Cell::new(0),
            questions_of_strangers: 0,
            holdings: Holdings::new(&address, incarnation, config.max_lookups),
            damaged: Damaged::new(config.max_damaged),
            recheck: Recheck::default(),
            scrubber: Scrubber::new(config.scrub_every, config.scrub_rate_bytes, ScrubRecord::default()),
            ids: OperationIds::new(incarnation),
            requests: BTreeMap::new(),
            waiting: BTreeMap::new(),
            disk: Disk::Healthy,
            watchdog: Watchdog::default(),
            trouble: None,
            draining: false,
            measuring: None,
            measures_at: None,
            unlabeled: Vec::new(),
            counters: DataCounters::default(),
            config,
            address,
            space,
        };
        server.judge_space(space);
        Ok(server)
    }

    /// The address under which others know this server.
    #[must_use]
    pub const fn address(&self) -> &ServerAddress {
        &self.address
    }

    /// The id of this run of the process.
    #[must_use]
    pub const fn incarnation(&self) -> Incarnation {
        self.ids.incarnation()
    }

    /// The counters since the start of the process.
    #[must_use]
    pub const fn counters(&self) -> DataCounters {
        self.counters
    }

    /// The space on the disk, as last measured.
    #[must_use]
    pub const fn space(&self) -> Space {
        self.space
    }

    /// Whether the server accepts objects. It does if its disk has room, responds and has not failed, and if the server
    /// is not being drained.
    #[must_use]
    pub fn accepts_writes(&self) -> bool {
        self.disk == Disk::Healthy && self.watchdog.stuck_since().is_none() && !self.draining
    }

    /// Whether the server is being drained.
    #[must_use]
    pub const fn is_draining(&self) -> bool {
        self.draining
    }

    /// Sets whether the server is being drained, as stored by its previous run.
    #[must_use]
    pub const fn draining(mut self, draining: bool) -> Self {
        self.draining = draining;
        self
    }

    /// Makes the server measure its disk even if the bus never comes up. By default it starts with its first heartbeat.
    #[must_use]
    pub fn measuring_from_start(mut self) -> Self {
        self.measures_at = Some(Instant::START + self.config.heartbeat_period);
        self
    }

    /// How many requests are in progress.
    #[must_use]
    pub fn requests_under_way(&self) -> usize {
        self.requests.len()
    }

    /// Sets the scrub record that the previous run of the server stored.
    #[must_use]
    pub fn scrubbed(mut self, record: ScrubRecord) -> Self {
        self.scrubber = Scrubber::new(self.config.scrub_every, self.config.scrub_rate_bytes, record);
        self
    }

    /// Sets how long ago the unfinished scrub began, so that it makes up for lost time. Call [`scrubbed`](Self::scrubbed) first.
    #[must_use]
    pub const fn scrubbing_for(mut self, age: Duration) -> Self {
        self.scrubber.age = age;
        self
    }

    /// Sets the files of the blobs that the previous run has [stored as damaged](DataEffect::KeepDamage). They count as damaged
    /// until they are replaced or removed, or the server has read them without an error.
    #[must_use]
    pub fn remembering_damage(mut self, places: Vec<ScrubPlace>) -> Self {
        for place in places {
            if let Ok(blob) = place.file.parse()
                && self.damaged.add_without_saving(blob)
            {
                self.recheck.add(place);
            }
        }
        self
    }

    /// The state of the current scrub, or the result of the last one.
    #[must_use]
    pub const fn scrub(&self) -> &ScrubReport {
        self.scrubber.report()
    }

    /// How many blobs are known to be damaged.
    #[must_use]
    pub fn damaged_blobs(&self) -> usize {
        self.damaged.len()
    }

    /// How many blobs were found damaged since the start, or since the last scrub that found none. Replaced ones count, too.
    #[must_use]
    pub const fn rotten_blobs(&self) -> u64 {
        self.damaged.total()
    }

    /// The segments are this many bytes shorter than the last run left them. Heartbeats report that until a scrub finds no damage.
    #[must_use]
    pub const fn having_lost(mut self, bytes: u64) -> Self {
        self.lost_bytes = bytes;
        self
    }

    /// Notes whether the file system has no inode left. It then has no free space either, and this only names the cause.
    #[doc(hidden)]
    pub const fn note_inodes(&mut self, are_lacking: bool) {
        self.lacks_inodes = are_lacking;
    }

    /// Notes that compaction has dropped this many more blobs, because they were damaged. Heartbeats report them like other damage,
    /// which makes the API servers replace them.
    #[doc(hidden)]
    pub const fn note_dropped_blobs(&mut self, blobs: u64) {
        self.damaged.count_dropped(blobs);
    }

    fn fire_timers(&mut self, now: Instant, effects: &mut Effects<DataEffect>) {
        if self.next_deadline().is_some_and(|deadline| deadline <= now) {
            if self.watchdog.has_begun(now) {
                self.heartbeat.hurry(now);
            }
            let first = effects.len();
            self.beat(now, effects);
            self.scrubber.note_used(self.space.total_bytes.saturating_sub(self.space.free_bytes));
            self.scrubber.wake(now, &mut self.ids, effects);
            self.recheck.wake(&mut self.ids, effects);
            self.note_disk_work(now, first, effects);
            assert!(self.next_deadline().is_none_or(|deadline| deadline > now), "a due timer has fired");
        }
    }

    /// Starts the timers for the disk work among the effects since `first`; see [`Watchdog`].
    fn note_disk_work(&mut self, now: Instant, first: usize, effects: &Effects<DataEffect>) {
        effects.iter().skip(first).for_each(|effect| self.watchdog.begins(now, effect));
    }

    fn requested(
        &mut self,
        now: Instant,
        request: RequestId,
        operation: DataOperation,
        effects: &mut Effects<DataEffect>,
    ) {
        assert!(!self.requests.contains_key(&request), "the driver gives each request a new number");
        if self.requests.len() >= self.config.max_requests {
            self.counters.requests_busy += 1;
            return refuse(request, Refusal::Busy, effects);
        }
        match operation {
            DataOperation::Put { name, declared_bytes, digests, description, label } => {
                if let Some(refusal) = self.refuses_upload(declared_bytes, description.as_ref()) {
                    return refuse(request, self.with_trouble(refusal), effects);
                }
                let (receiving, blob) = (Receiving::new(declared_bytes, digests), BlobId::of_name(&name));
                let receive = self.begin(request, Work::Receiving { receiving, blob });
                let description = description.map(Box::new);
                let effect =
                    DataEffect::Receive { receive, request, name, declared_bytes, digests, description, label };
                effects.push(effect);
            }
            DataOperation::Get { name, selection } => {
                let blob = BlobId::of_name(&name);
                // A GET still receives the undamaged part. A HEAD is refused, so that the caller makes another copy.
                if selection.head_only && blob.is_some_and(|blob| self.damaged.holds(blob)) {
                    let reason = "an earlier read or scrub has found damage".into();
                    return refuse(request, Refusal::Corrupt { reason }, effects);
                }
                let open = self.begin(request, Work::Opening { selection, blob });
                effects.push(DataEffect::Open { open, request, name });
            }
            DataOperation::Delete { name } => {
                let removal = self.begin(request, Work::Removing { blob: BlobId::of_name(&name) });
                effects.push(DataEffect::Remove { removal, request, name });
            }
            DataOperation::Held { blobs } => self.asked_held(request, blobs, effects),
            DataOperation::Inventory(query) => self.asked_inventory(request, query, effects),
            DataOperation::FullInventory(query) => self.asked_full_inventory(request, query, effects),
            DataOperation::Drain(command) => self.asked_to_drain(request, command, effects),
            DataOperation::Scrub(command) => {
                match command {
                    ScrubCommand::Begin => self.scrubber.begin(now, &mut self.ids, effects),
                    ScrubCommand::Tell => {}
                }
                let response = DataResponse::Scrub { report: self.scrubber.report().clone(), at: now };
                effects.push(DataEffect::Respond { request, response });
            }
        }
    }

    fn opened(
        &mut self,
        now: Instant,
        open: OperationId,
        outcome: Result<Option<BlobInfo>, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Opening { selection, blob })) = self.take_waiting(open) else {
            return;
        };
        match outcome {
            Ok(Some(BlobInfo { size_bytes, checksum })) => {
                let etag = ETag::new(checksum);
                let head = ObjectHead { content: selection.select(size_bytes, Some(etag)), etag: Some(etag) };
                let send = self.begin(request, Work::Sending { blob });
                effects.push(DataEffect::Send { send, request, head, head_only: selection.head_only });
            }
            Ok(None) => refuse(request, Refusal::NotFound, effects),
            Err(failure) => self.disk_failed(now, request, blob, &failure, effects),
        }
    }

    fn sent(&mut self, now: Instant, send: OperationId, outcome: Result<(), SendFailure>) {
        if let (Some((_, Work::Sending { blob })), Err(SendFailure::Disk(failure))) = (self.take_waiting(send), outcome)
        {
            self.note_disk_failure(now, blob, &failure);
        }
    }

    fn removed(
        &mut self,
        now: Instant,
        removal: OperationId,
        outcome: Result<bool, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Removing { blob })) = self.take_waiting(removal) else {
            return;
        };
        if let (Some(blob), Ok(_)) = (blob, &outcome) {
            self.damaged.gone(blob);
        }
        match outcome {
            Ok(true) => effects.push(DataEffect::Respond { request, response: DataResponse::Removed }),
            Ok(false) => refuse(request, Refusal::NotFound, effects),
            Err(failure) => self.disk_failed(now, request, blob, &failure, effects),
        }
    }

    fn looked_up(
        &mut self,
        lookup: OperationId,
        outcome: Result<Option<BlobInfo>, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        self.holdings.looked_up(lookup, outcome, &mut self.damaged, effects);
    }

    fn files_found(
        &mut self,
        now: Instant,
        find: OperationId,
        outcome: Result<Vec<ScrubPlace>, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        self.scrubber.found(now, find, outcome, effects);
        let report = self.scrubber.report();
        if report.ended == Some(now) && report.damaged + report.unreadable == 0 {
            self.damaged.count_anew();
            self.lost_bytes = 0;
        }
    }

    fn part_scrubbed(
        &mut self,
        now: Instant,
        read: OperationId,
        outcome: Result<Option<ScrubPart>, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        if self.recheck.awaits(read) {
            let intact = self.recheck.part_read(&outcome, &mut self.ids, effects);
            // After a failed sync, a blob can be read although it is not durable.
            if let Some(blob) = intact.filter(|_| self.disk != Disk::Failing) {
                self.damaged.clear(blob);
            }
        } else if let Some(Damage { blob }) = self.scrubber.part_read(now, read, outcome, &mut self.ids, effects) {
            self.found_damaged(blob);
        }
    }

    fn begin(&mut self, request: RequestId, work: Work) -> OperationId {
        let id = self.ids.fresh();
        self.requests.insert(request, work);
        self.waiting.insert(id, request);
        id
    }

    /// Removes and returns the work that waits for this completion. The caller must begin the next step or end the
    /// request.
    fn take_waiting(&mut self, id: OperationId) -> Option<(RequestId, Work)> {
        let request = self.waiting.remove(&id)?;
        let work = self.requests.remove(&request)?;
        Some((request, work))
    }

    fn request_gone(&mut self, request: RequestId) {
        self.requests.remove(&request);
        for (id, _) in self.waiting.extract_if(.., |_, waiting| *waiting == request) {
            self.watchdog.forget(id);
        }
    }
}

impl Machine for DataServer {
    type Input = DataInput;
    type Effect = DataEffect;

    fn deadline_reached() -> DataInput {
        DataInput::DeadlineReached
    }

    fn handle(&mut self, now: Instant, input: DataInput, effects: &mut Effects<DataEffect>) {
        self.fire_timers(now, effects);
        if self.watchdog.hears(now, &input) {
            self.heartbeat.hurry(now);
        }
        let first = effects.len();
        let was_undamaged = self.damaged.is_empty();
        match input {
            DataInput::DeadlineReached => {}
            DataInput::Bus(event) => self.bus_event(now, event, effects),
            DataInput::Request { request, operation } => self.requested(now, request, *operation, effects),
            DataInput::RequestGone { request } => self.request_gone(request),
            DataInput::LookedUp { lookup, outcome } => self.looked_up(lookup, outcome, effects),
            DataInput::Received { receive, outcome } => self.received(now, receive, outcome, effects),
            DataInput::Committed { commit, outcome } => self.committed(now, commit, outcome, effects),
            DataInput::Opened { open, outcome } => self.opened(now, open, outcome, effects),
            DataInput::Sent { send, outcome } => self.sent(now, send, outcome),
            DataInput::Removed { removal, outcome } => self.removed(now, removal, outcome, effects),
            DataInput::Checked { check, outcome } => self.checked(now, check, outcome, effects),
            DataInput::DeadBytesCounted { bytes } => self.dead_bytes = bytes,
            DataInput::LabelsFailed { blobs } => self.labels_failed(blobs),
            DataInput::Listed { list, outcome } => self.listed(now, list, outcome, effects),
            DataInput::Described { describe, outcome } => self.described(now, describe, outcome, effects),
            DataInput::DrainingKept { keep, outcome } => self.draining_kept(now, keep, &outcome, effects),
            DataInput::Counted { count, outcome } => self.counted(now, count, outcome, effects),
            DataInput::FilesFound { find, outcome } => self.files_found(now, find, outcome, effects),
            DataInput::PartRead { read, outcome } => self.part_scrubbed(now, read, outcome, effects),
            DataInput::SpaceMeasured { measurement, outcome } => self.space_measured(now, measurement, outcome),
        }
        // A repair may begin at once, and must be able to tell a damaged copy from a missing one.
        if was_undamaged && !self.damaged.is_empty() {
            self.heartbeat.hurry(now);
        }
        effects.extend(self.damaged.take_changes());
        self.note_disk_work(now, first, effects);
        self.fire_timers(now, effects);
        assert_eq!(self.waiting.len(), self.requests.len(), "each request waits for exactly one completion");
    }

    fn next_deadline(&self) -> Option<Instant> {
        let reading = earliest(self.scrubber.next_deadline(), self.recheck.next_deadline());
        let own = earliest(self.heartbeat.next_deadline(), reading);
        earliest(own, earliest(self.measures_at, self.watchdog.next_deadline()))
    }
}

fn refuse(request: RequestId, refusal: Refusal, effects: &mut Effects<DataEffect>) {
    effects.push(DataEffect::Respond { request, response: DataResponse::Refused(refusal) });
}

#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one variant that it expects")]
mod tests;
