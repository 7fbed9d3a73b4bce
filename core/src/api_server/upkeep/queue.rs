//! The queue of blobs to repair, ordered by urgency: blobs with the fewest undamaged copies come first. A coded blob counts
//! as one copy, and one more for each spare shard.
//!
//! The queue has a fixed capacity. Half of it is reserved for blobs with only one copy left, so that these still fit
//! when a copy check finds very many others. The copy check comes back for blobs that did not fit.
//!
//! Urgent repairs that time out come back into the queue, and could keep the others from ever getting a turn. So if no repair has
//! succeeded while a batch failed, the least urgent blobs come first for as long as that batch took.
//!
//! Conversions and the moves of rebalancing each have a queue of their own. These take turns while nothing is to be repaired.
//! Their jobs wait for bandwidth in the queue, where they delay no repair and can still be dropped.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::job::{Kind, RepairJob, Urgency};
use crate::base::time::Instant;
use crate::cluster::config::UpkeepConfig;
use crate::cluster::inventory::bundle::MAX_BUNDLE_BYTES;
use crate::object::BlobId;

/// A batch has at most the bytes that the bandwidth allows in this part of a second.
const BURSTS_PER_SECOND: u64 = 10;

/// The order of the repairs: most urgent first, and among equally urgent ones first come, first served.
type Turn = (Urgency, u64);

/// The jobs that wait, and those that run.
#[derive(Debug, Clone, Default)]
pub(super) struct RepairQueue {
    waiting: BTreeMap<Turn, RepairJob>,
    /// The position of each waiting blob in the queue.
    turns: BTreeMap<BlobId, Turn>,
    added: u64,
    moves: BTreeMap<BlobId, RepairJob>,
    conversions: BTreeMap<BlobId, RepairJob>,
    is_turn_of_moves: bool,
    /// When the last batch of repairs ended that did not fail as a whole.
    last_success: Instant,
    least_urgent_first_until: Instant,
    /// The bytes of each running job, by its [`Kind`].
    running: [BTreeMap<BlobId, u64>; 3],
    /// How many repairs and conversions have ended.
    pub(super) ended: u64,
}

impl RepairQueue {
    /// Takes the jobs of the next batch. Each counts as running until it [ends](Self::end).
    pub(super) fn begin(&mut self, now: Instant, config: &UpkeepConfig) -> (Kind, Vec<RepairJob>) {
        let (kind, jobs) = if let Some(first) = self.take_next_repair(now) {
            (Kind::Repairs, fill_batch(first, &mut self.waiting, config))
        } else if self.conversions.is_empty() || (self.is_turn_of_moves && !self.moves.is_empty()) {
            self.is_turn_of_moves = false;
            (Kind::Moves, take_batch(&mut self.moves, config))
        } else {
            self.is_turn_of_moves = true;
            (Kind::Conversions, take_batch(&mut self.conversions, config))
        };
        jobs.iter().for_each(|job| _ = self.turns.remove(&job.blob.blob));
        self.running[kind as usize].extend(jobs.iter().map(|job| (job.blob.blob, job.size_bytes)));
        (kind, jobs)
    }

    fn take_next_repair(&mut self, now: Instant) -> Option<RepairJob> {
        if self.least_urgent_first_until <= now {
            return self.waiting.pop_first().map(|(_, job)| job);
        }
        let (&(least_urgency, _), _) = self.waiting.last_key_value()?;
        let (&turn, _) = self.waiting.range((least_urgency, 0)..).next()?;
        self.waiting.remove(&turn)
    }

    /// At least one repair of a batch has not failed.
    pub(super) const fn batch_succeeded(&mut self, now: Instant) {
        self.last_success = now;
    }

    /// All repairs of a batch have failed.
    pub(super) fn batch_failed(&mut self, began: Instant, now: Instant) {
        if self.last_success <= began {
            self.least_urgent_first_until = self.least_urgent_first_until.max(now + (now - began));
        }
    }

    pub(super) fn end(&mut self, blob: BlobId) {
        self.running.iter_mut().for_each(|jobs| _ = jobs.remove(&blob));
    }

    /// How many repairs and conversions run.
    pub(super) fn under_way(&self) -> usize {
        self.running(Kind::Repairs).len() + self.running(Kind::Conversions).len()
    }

    const fn running(&self, kind: Kind) -> &BTreeMap<BlobId, u64> {
        &self.running[kind as usize]
    }

    fn is_running(&self, blob: BlobId) -> bool {
        self.running.iter().any(|jobs| jobs.contains_key(&blob))
    }

    /// Whether a job waits or runs that is neither a conversion nor a move.
    pub(super) fn has_repairs(&self) -> bool {
        !self.waiting.is_empty() || !self.running(Kind::Repairs).is_empty()
    }

    pub(super) fn has_moves(&self) -> bool {
        !self.moves.is_empty() || !self.running(Kind::Moves).is_empty()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.under_way() + self.waiting() == 0
    }

    /// How many bytes have yet to be copied, as far as is known.
    pub(super) fn bytes_to_copy(&self) -> u64 {
        let waiting = self.waiting.values().chain(self.conversions.values()).map(|job| &job.size_bytes);
        waiting.chain(self.running(Kind::Repairs).values()).chain(self.running(Kind::Conversions).values()).sum()
    }

    pub(super) fn bytes_to_move(&self) -> u64 {
        self.moves.values().map(|job| &job.size_bytes).chain(self.running(Kind::Moves).values()).sum()
    }

    pub(super) fn waiting_moves(&self) -> usize {
        self.moves.len()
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

    /// Whether the queue has room for a large part of what a copy check may find.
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
        if job.is_conversion() {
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
}

/// Takes the batch that begins with the first job of a queue.
fn take_batch(queue: &mut BTreeMap<BlobId, RepairJob>, config: &UpkeepConfig) -> Vec<RepairJob> {
    let Some((_, first)) = queue.pop_first() else { return Vec::new() };
    fill_batch(first, queue, config)
}

/// If the blob of the `first` job is small, other small ones that are as urgent come with it.
fn fill_batch<K: Ord>(first: RepairJob, queue: &mut BTreeMap<K, RepairJob>, config: &UpkeepConfig) -> Vec<RepairJob> {
    // The other half of a bundle is for names and metadata.
    let most_bytes = (config.paced_bytes_per_second() / BURSTS_PER_SECOND).min(MAX_BUNDLE_BYTES as u64 / 2);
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
    use crate::catalog::{HeldBlob, State, VersionRecord};
    use crate::object::{Bucket, ObjectPath, Version};

    fn job(number: u8, copies: usize) -> RepairJob {
        let blob = BlobId::from_bytes([number; 16]);
        let record = VersionRecord { blob, version: Version::FIRST, state: State::Tombstone, written: WallTime::EPOCH };
        let path = ObjectPath { bucket: Bucket::objects(), key: "a".parse().unwrap() };
        let held = HeldBlob { path, record, holders: Vec::new(), retired: Vec::new() };
        RepairJob::for_blob(&held, copies).planned(10)
    }

    fn order(repairs: &RepairQueue) -> alloc::vec::Vec<u8> {
        repairs.waiting.values().map(|job| job.blob.blob.to_bytes()[0]).collect()
    }

    #[test]
    fn those_with_the_fewest_sound_copies_come_first() {
        let (mut repairs, config) = (RepairQueue::default(), UpkeepConfig::default());
        for (number, copies) in [(1, 4), (2, 2), (3, 0), (4, 1), (5, 2)] {
            assert!(repairs.add(job(number, copies), &config));
        }
        assert_eq!(order(&repairs), [4, 3, 2, 5, 1]);
        // A blob that has lost another copy since becomes more urgent, and never less.
        assert!(repairs.add(job(5, 1), &config) && repairs.add(job(4, 3), &config));
        assert_eq!((order(&repairs), repairs.bytes_to_copy()), ([4, 5, 3, 2, 1].into(), 50));
    }

    #[test]
    fn urgent_repairs_that_keep_failing_leave_time_for_the_others() {
        let config = UpkeepConfig::default();
        let at = |seconds| Instant::START + core::time::Duration::from_secs(seconds);
        let first_at = |repairs: &RepairQueue, seconds| {
            let (_, jobs) = repairs.clone().begin(at(seconds), &config);
            jobs[0].blob.blob.to_bytes()[0]
        };
        let mut repairs = RepairQueue::default();
        for (number, copies) in [(1, 1), (2, 2), (3, 2)] {
            assert!(repairs.add(job(number, copies), &config));
        }
        repairs.batch_succeeded(at(30));
        repairs.batch_failed(at(0), at(60));
        assert_eq!(first_at(&repairs, 60), 1, "other repairs have made progress meanwhile");
        repairs.batch_failed(at(60), at(120));
        assert_eq!([120, 179, 180].map(|seconds| first_at(&repairs, seconds)), [2, 2, 1]);
    }

    #[test]
    fn conversions_keep_no_repair_out_and_become_repairs_after_a_loss() {
        let config = UpkeepConfig { max_waiting: 6, ..UpkeepConfig::default() };
        let mut repairs = RepairQueue::default();
        assert_eq!((1..=9).filter(|number| repairs.add(job(*number, 3).unhurried(), &config)).count(), 3);
        assert!(repairs.has_room_for_repairs(&config) && !repairs.have_room(&config));
        assert!([job(9, 2), job(1, 2), job(9, 3).unhurried()].into_iter().all(|job| repairs.add(job, &config)));
        assert_eq!((order(&repairs), repairs.waiting()), ([9, 1].into(), 4));
    }

    #[test]
    fn last_copies_find_room_among_very_many_others() {
        let config = UpkeepConfig { max_waiting: 6, ..UpkeepConfig::default() };
        let mut repairs = RepairQueue::default();
        assert_eq!((1..=9).filter(|number| repairs.add(job(*number, 2), &config)).count(), 3);
        assert_eq!((11..=19).filter(|number| repairs.add(job(*number, 1), &config)).count(), 3);
        assert!(!repairs.have_room(&config));
    }
}
