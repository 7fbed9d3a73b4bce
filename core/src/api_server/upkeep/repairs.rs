//! The queue of blobs to repair, ordered by urgency: blobs with the fewest undamaged copies come first. A coded blob counts
//! as one copy, and one more for each spare shard.
//!
//! The queue has a fixed capacity. Half of it is reserved for blobs with only one copy left, so that these still fit
//! when an audit finds very many others. The audit comes back for blobs that did not fit.
//!
//! Conversions and the moves of rebalancing each have a queue of their own. These take turns while nothing is to be repaired.
//! Their jobs wait for bandwidth in the queue, where they delay no repair and can still be dropped.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::Task;
use super::batch::{Batch, Ended};
use super::context::{UpkeepContext, UpkeepState};
use super::repair::{Repair, has_shards};
use super::throttle::Priority;
use crate::base::checksum::Checksum;
use crate::base::time::Instant;
use crate::catalog::{HeldBlob, State, VersionRecord};
use crate::cluster::config::UpkeepConfig;
use crate::cluster::inventory::CommittedBlob;
use crate::cluster::inventory::bundle::{MAX_BLOB_BYTES, MAX_BUNDLE_BYTES};
use crate::object::{BlobId, Described, Description};
use crate::redundancy::erasure::Wanted;
use crate::redundancy::placement::balance::Move;

/// About how many of the latest batches say how long a repair takes.
const AVERAGE_OF: u32 = 64;
/// A batch has at most the bytes that the bandwidth allows in this part of a second.
const BURSTS_PER_SECOND: u64 = 10;
/// If a batch of this size fails as a whole, there may be millions more that cannot be repaired, so the next one waits.
const FUTILE_SIZE: usize = 50;
const FUTILE_PAUSE: Duration = Duration::from_millis(500);
/// Moves and conversions begin this long before there is bandwidth for them, to claim their blobs and ask the holders.
const UNHURRIED_LEAD: Duration = Duration::from_secs(1);

/// A blob that may lack copies.
#[derive(Debug, Clone)]
pub(super) struct RepairJob {
    pub(super) blob: CommittedBlob,
    /// About how many bytes will be written.
    pub(super) size_bytes: u64,
    /// The length of the whole blob.
    pub(super) blob_bytes: u64,
    /// `None` for a tombstone.
    pub(super) checksum: Option<Checksum>,
    /// According to the catalog. It says which setting applies.
    pub(super) description: Description,
    /// How many copies the confirmed pieces are worth.
    pub(super) copies: usize,
    /// Whether the blob has shards, or is to get some.
    pub(super) is_planned: bool,
    is_conversion: bool,
    /// What rebalancing wants, if the blob needs nothing else.
    pub(super) wanted_move: Option<Move>,
}

/// What a batch is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Repairs,
    Conversions,
    Moves,
}

/// The running repairs, and the blobs waiting for repair.
#[derive(Debug, Clone, Default)]
pub(super) struct Repairs {
    batches: BTreeMap<BatchId, Batch>,
    batches_begun: u64,
    /// No batch begins before this time.
    resting_until: Instant,
    moves: BTreeMap<BlobId, RepairJob>,
    conversions: BTreeMap<BlobId, RepairJob>,
    is_turn_of_moves: bool,
    /// Until when the running moves and conversions need the bandwidth. The pace learns that only when they copy.
    unhurried_until: Instant,
    waiting: BTreeMap<Turn, RepairJob>,
    /// The position of each waiting blob in the queue.
    turns: BTreeMap<BlobId, Turn>,
    added: u64,
    /// How many repairs have ended.
    ended: u64,
    /// How many batches of them have ended.
    batches_ended: u32,
    /// How long a batch takes for each of its blobs: a moving average.
    usual: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::api_server) struct BatchId(u64);

/// The order of the repairs: most urgent first, and among equally urgent ones first come, first served.
type Turn = (Urgency, u64);

/// How urgently a blob needs repair, most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    LastCopy,
    /// No copy was found. There may be one elsewhere, but if not, other blobs should not have to wait.
    NoCopy,
    /// The blob has this many copies.
    Copies(usize),
}

impl RepairJob {
    pub(super) fn of(held: &HeldBlob, copies: usize) -> Self {
        let (checksum, what) = match &held.record.state {
            State::Object(stored) => (
                Some(stored.blob_checksum()),
                Described::Object { content_type: stored.content_type.clone(), metadata: stored.metadata.clone() },
            ),
            State::Tombstone => (None, Described::Tombstone),
        };
        let blob_bytes = size_of(held);
        Self {
            blob: committed(&held.record),
            size_bytes: blob_bytes,
            blob_bytes,
            checksum,
            description: Description { path: held.path.clone(), what },
            copies,
            is_planned: has_shards(&held.holders),
            is_conversion: false,
            wanted_move: None,
        }
    }

    /// The job follows a plan, which writes about this many bytes.
    pub(super) fn planned(self, size_bytes: u64) -> Self {
        Self { size_bytes, is_planned: true, ..self }
    }

    /// The blob has lost nothing, and only differs from its setting.
    pub(super) fn unhurried(self) -> Self {
        Self { is_conversion: true, ..self }
    }

    pub(super) fn with_move(self, wanted: Move) -> Self {
        Self { wanted_move: Some(wanted), ..self }
    }

    pub(super) const fn is_conversion(&self) -> bool {
        self.is_conversion
    }

    /// The form that the settings want now.
    pub(super) fn wanted(&self, context: &UpkeepContext<'_>) -> Wanted {
        context.wanted(&self.description.path, self.description.properties(), Some(self.blob_bytes))
    }

    /// Whether it can share a batch. Each recoding needs buffers of its own.
    const fn is_small(&self) -> bool {
        !self.is_planned && self.size_bytes <= MAX_BLOB_BYTES
    }

    const fn urgency(&self) -> Urgency {
        match self.copies {
            0 => Urgency::NoCopy,
            1 => Urgency::LastCopy,
            copies => Urgency::Copies(copies),
        }
    }
}

/// The size of the blob.
pub(super) fn size_of(held: &HeldBlob) -> u64 {
    match &held.record.state {
        State::Object(stored) => stored.blob_bytes(),
        State::Tombstone => 0,
    }
}

/// The part of a version record that data servers receive.
pub(super) const fn committed(record: &VersionRecord) -> CommittedBlob {
    CommittedBlob { blob: record.blob, version: record.version, written: record.written }
}

impl Repairs {
    pub(super) fn under_way(&self) -> usize {
        self.running(false).count()
    }

    fn running(&self, of_moves: bool) -> impl Iterator<Item = &Repair> {
        self.batches
            .values()
            .filter(move |batch| (batch.kind == Kind::Moves) == of_moves)
            .flat_map(|batch| batch.repairs.values())
    }

    fn is_running(&self, blob: BlobId) -> bool {
        self.batches.values().any(|batch| batch.repairs.contains_key(&blob))
    }

    /// Whether anything is being repaired or moved.
    pub(super) fn is_working(&self) -> bool {
        !self.batches.is_empty()
    }

    /// Whether a job waits or runs that is neither a conversion nor a move.
    pub(super) fn has_repairs(&self) -> bool {
        !self.waiting.is_empty() || self.batches.values().any(|batch| batch.kind == Kind::Repairs)
    }

    pub(super) fn has_moves(&self) -> bool {
        !self.moves.is_empty() || self.running(true).next().is_some()
    }

    pub(super) fn waiting_moves(&self) -> usize {
        self.moves.len()
    }

    pub(super) fn bytes_to_move(&self) -> u64 {
        self.moves.values().map(|job| job.size_bytes).chain(self.running(true).map(Repair::size_bytes)).sum()
    }

    /// Adds a move, unless its blob is being repaired or waits for that.
    pub(super) fn add_move(&mut self, job: RepairJob) {
        let blob = job.blob.blob;
        if !self.is_running(blob) && !self.turns.contains_key(&blob) && !self.conversions.contains_key(&blob) {
            self.moves.insert(blob, job);
        }
    }

    pub(super) fn drop_waiting_moves(&mut self) {
        self.moves.clear();
    }

    /// How many repairs and conversions wait.
    pub(super) fn waiting(&self) -> usize {
        self.waiting.len() + self.conversions.len()
    }

    pub(super) fn waiting_repairs(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.running(false).next().is_none() && self.waiting() == 0
    }

    /// How many bytes have yet to be copied, as far as is known.
    pub(super) fn bytes_to_copy(&self) -> u64 {
        let waiting = self.waiting.values().chain(self.conversions.values()).map(|job| job.size_bytes);
        waiting.chain(self.running(false).map(Repair::size_bytes)).sum()
    }

    pub(super) const fn ended(&self) -> u64 {
        self.ended
    }

    /// How long this many repairs take, judged by the latest ones. `None` until one has ended.
    pub(super) fn time_for(&self, blobs: u64, config: &UpkeepConfig) -> Option<Duration> {
        let rounds = blobs.div_ceil(config.max_repairs as u64);
        Some(self.usual?.saturating_mul(u32::try_from(rounds).unwrap_or(u32::MAX)))
    }

    /// Whether the queue has room for a large part of what an audit may find.
    pub(super) fn have_room(&self, config: &UpkeepConfig) -> bool {
        self.has_room_for_repairs(config) && self.conversions.len() <= most_of(Urgency::NoCopy, config) / 2
    }

    /// The same, however many conversions wait.
    pub(super) fn has_room_for_repairs(&self, config: &UpkeepConfig) -> bool {
        self.waiting.len() <= most_of(Urgency::NoCopy, config) / 2
    }

    /// Adds a blob to the queue, unless it is already there or being repaired. Returns false if the queue is full.
    pub(super) fn add(&mut self, job: RepairJob, config: &UpkeepConfig) -> bool {
        let (blob, urgency) = (job.blob.blob, job.urgency());
        if self.is_running(blob) {
            return true;
        }
        if job.is_conversion {
            return self.turns.contains_key(&blob) || self.add_conversion(job, config);
        }
        match self.turns.get(&blob) {
            Some((known, _)) if *known <= urgency => return true,
            Some(turn) => _ = self.waiting.remove(turn),
            None if self.waiting.len() >= most_of(urgency, config) => return false,
            None => {}
        }
        self.moves.remove(&blob);
        self.conversions.remove(&blob);
        self.added += 1;
        self.turns.insert(blob, (urgency, self.added));
        self.waiting.insert((urgency, self.added), job);
        true
    }

    fn add_conversion(&mut self, job: RepairJob, config: &UpkeepConfig) -> bool {
        let blob = job.blob.blob;
        let fits = self.conversions.len() < most_of(Urgency::NoCopy, config) || self.conversions.contains_key(&blob);
        if fits {
            self.moves.remove(&blob);
            self.conversions.insert(blob, job);
        }
        fits
    }

    pub(super) fn batch(&mut self, id: BatchId) -> Option<&mut Batch> {
        self.batches.get_mut(&id)
    }

    /// When the next batch may begin. Moves and conversions leave one place free, if there are several, so that a repair
    /// need not wait for large ones.
    fn begins_at(&self, state: &UpkeepState) -> Option<Instant> {
        let most = state.config.max_repairs;
        if !self.waiting.is_empty() {
            return (self.batches.len() < most).then_some(self.resting_until);
        }
        if (self.moves.is_empty() && self.conversions.is_empty())
            || self.has_repairs()
            || self.batches.len() >= (most - 1).max(1)
        {
            return None;
        }
        let free_after = self.unhurried_until.max(state.pace.free_at()) - Instant::START;
        Some(self.resting_until.max(Instant::START + free_after.saturating_sub(UNHURRIED_LEAD)))
    }

    /// Starts the most urgent repairs, up to the limit for parallel ones.
    pub(super) fn begin(&mut self, context: &mut UpkeepContext<'_>) {
        while self.begins_at(context.state).is_some_and(|at| at <= context.now) {
            let config = &context.state.config;
            let (kind, jobs) = if self.waiting.is_empty() {
                let moves = self.conversions.is_empty() || (self.is_turn_of_moves && !self.moves.is_empty());
                self.is_turn_of_moves = !moves;
                let (kind, queue) =
                    if moves { (Kind::Moves, &mut self.moves) } else { (Kind::Conversions, &mut self.conversions) };
                let (jobs, pace) = (take_batch(queue, config), context.state.pace);
                let time = pace.time_for(jobs.iter().map(|job| job.size_bytes).sum());
                self.unhurried_until = self.unhurried_until.max(pace.free_at()).max(context.now) + time;
                (kind, jobs)
            } else {
                (Kind::Repairs, take_batch(&mut self.waiting, config))
            };
            jobs.iter().for_each(|job| _ = self.turns.remove(&job.blob.blob));
            self.batches_begun += 1;
            let id = BatchId(self.batches_begun);
            self.batches.insert(id, Batch::begin(Task::Repair(id), kind, jobs, context));
        }
    }

    /// Lets the batches go on that are due, repairs first. Returns the repairs that have ended.
    pub(super) fn wake(&mut self, context: &mut UpkeepContext<'_>) -> Vec<Ended> {
        let (now, mut ended) = (context.now, Vec::new());
        let is_due = |batch: &Batch, free_at| batch.next_deadline(free_at).is_some_and(|at| at <= now);
        while let Some(batch) = self
            .batches
            .values_mut()
            .filter(|batch| is_due(batch, context.state.pace.free_at()))
            .min_by_key(|batch| batch.kind != Kind::Repairs)
        {
            batch.wake(&mut ended, context);
        }
        for (_, batch) in self.batches.extract_if(.., |_, batch| batch.repairs.is_empty()) {
            context.state.throttle.step_ends(now, now - batch.began, Priority::High);
            if batch.failed >= batch.size.max(FUTILE_SIZE) {
                self.resting_until = now + FUTILE_PAUSE;
            }
            if batch.kind != Kind::Moves {
                let with_rest = context.state.throttle.free_at().max(now) - batch.began;
                let took = with_rest / u32::try_from(batch.size).unwrap_or(u32::MAX);
                self.ended += batch.size as u64;
                self.batches_ended = self.batches_ended.saturating_add(1);
                // The plain average at first, so that the very first batch does not count for too much.
                let of = self.batches_ended.min(AVERAGE_OF);
                self.usual = Some(self.usual.map_or(took, |usual| usual - usual / of + took / of));
            }
        }
        if self.batches.is_empty() {
            self.unhurried_until = Instant::START;
        }
        ended
    }

    /// When a batch goes on, or a new one begins.
    pub(super) fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        let running = self.batches.values().filter_map(|batch| batch.next_deadline(state.pace.free_at()));
        running.chain(self.begins_at(state).map(|at| at.max(state.throttle.free_at()))).min()
    }
}

/// Takes the first job of a queue. If its blob is small, other small ones that are as urgent come with it.
fn take_batch<K: Ord>(queue: &mut BTreeMap<K, RepairJob>, config: &UpkeepConfig) -> Vec<RepairJob> {
    let Some((_, first)) = queue.pop_first() else { return Vec::new() };
    // The other half of a bundle is for names and metadata.
    let most_bytes = (config.repair_bytes_per_second / BURSTS_PER_SECOND).min(MAX_BUNDLE_BYTES as u64 / 2);
    let (urgency, mut bytes) = (first.urgency(), first.size_bytes);
    let more = if first.is_small() { config.page - 1 } else { 0 };
    let others = queue.extract_if(.., |_, job| {
        let fits = job.urgency() == urgency && job.is_small() && bytes + job.size_bytes <= most_bytes;
        bytes += if fits { job.size_bytes } else { 0 };
        fits
    });
    core::iter::once(first).chain(others.take(more).map(|(_, job)| job)).collect()
}

/// How many blobs may wait before the queue is full for this urgency.
fn most_of(urgency: Urgency, config: &UpkeepConfig) -> usize {
    match urgency {
        Urgency::LastCopy => config.max_waiting,
        Urgency::NoCopy | Urgency::Copies(_) => config.max_waiting.div_ceil(2),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::time::WallTime;
    use crate::object::{Bucket, ObjectPath, Version};

    fn job(number: u8, copies: usize) -> RepairJob {
        let blob = BlobId::from_bytes([number; 16]);
        let record = VersionRecord { blob, version: Version::FIRST, state: State::Tombstone, written: WallTime::EPOCH };
        let path = ObjectPath { bucket: Bucket::objects(), key: "a".parse().unwrap() };
        let held = HeldBlob { path, record, holders: Vec::new(), retired: Vec::new() };
        RepairJob { size_bytes: 10, ..RepairJob::of(&held, copies) }
    }

    fn order(repairs: &Repairs) -> alloc::vec::Vec<u8> {
        repairs.waiting.values().map(|job| job.blob.blob.to_bytes()[0]).collect()
    }

    #[test]
    fn those_with_the_fewest_sound_copies_come_first() {
        let (mut repairs, config) = (Repairs::default(), UpkeepConfig::default());
        for (number, copies) in [(1, 4), (2, 2), (3, 0), (4, 1), (5, 2)] {
            assert!(repairs.add(job(number, copies), &config));
        }
        assert_eq!(order(&repairs), [4, 3, 2, 5, 1]);
        // A blob that has lost another copy since becomes more urgent, and never less.
        assert!(repairs.add(job(5, 1), &config) && repairs.add(job(4, 3), &config));
        assert_eq!((order(&repairs), repairs.bytes_to_copy()), ([4, 5, 3, 2, 1].into(), 50));
    }

    #[test]
    fn conversions_keep_no_repair_out_and_become_repairs_after_a_loss() {
        let config = UpkeepConfig { max_waiting: 6, ..UpkeepConfig::default() };
        let mut repairs = Repairs::default();
        assert_eq!((1..=9).filter(|number| repairs.add(job(*number, 3).unhurried(), &config)).count(), 3);
        assert!(repairs.has_room_for_repairs(&config) && !repairs.have_room(&config));
        assert!([job(9, 2), job(1, 2), job(9, 3).unhurried()].into_iter().all(|job| repairs.add(job, &config)));
        assert_eq!((order(&repairs), repairs.waiting()), ([9, 1].into(), 4));
    }

    #[test]
    fn last_copies_find_room_among_very_many_others() {
        let config = UpkeepConfig { max_waiting: 6, ..UpkeepConfig::default() };
        let mut repairs = Repairs::default();
        assert_eq!((1..=9).filter(|number| repairs.add(job(*number, 2), &config)).count(), 3);
        assert_eq!((11..=19).filter(|number| repairs.add(job(*number, 1), &config)).count(), 3);
        assert!(!repairs.have_room(&config));
    }
}
