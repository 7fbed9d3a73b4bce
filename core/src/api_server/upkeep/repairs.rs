//! The queue of blobs to repair, ordered by urgency: blobs with the fewest undamaged copies come first.
//!
//! The queue has a fixed capacity. Half of it is reserved for blobs with only one copy left, so that these still fit
//! when an audit finds very many others. The audit comes back for blobs that did not fit.

use alloc::collections::BTreeMap;
use core::time::Duration;

use super::context::UpkeepContext;
use super::repair::{Next, Progress, Repair};
use crate::catalog::{BlobId, HeldBlob, State, VersionRecord};
use crate::config::UpkeepConfig;
use crate::inventory::CommittedBlob;
use crate::time::Instant;

/// About how many of the latest repairs say how long a repair takes.
const AVERAGE_OF: u32 = 256;

/// A blob that may lack copies.
#[derive(Debug, Clone)]
pub(super) struct RepairJob {
    pub(super) blob: CommittedBlob,
    pub(super) size_bytes: u64,
    /// How many servers have confirmed that they hold it.
    pub(super) copies: usize,
}

/// The running repairs, and the blobs waiting for repair.
#[derive(Debug, Clone, Default)]
pub(super) struct Repairs {
    under_way: BTreeMap<BlobId, Repair>,
    waiting: BTreeMap<Turn, RepairJob>,
    /// The position of each waiting blob in the queue.
    turns: BTreeMap<BlobId, Turn>,
    added: u64,
    /// How many repairs have ended.
    ended: u64,
    /// How long a repair takes: a moving average.
    usual: Option<Duration>,
}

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
        Self { blob: committed(&held.record), size_bytes: size_of(held), copies }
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
        self.under_way.len()
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.under_way.is_empty() && self.waiting.is_empty()
    }

    /// How many bytes have yet to be copied, as far as is known.
    pub(super) fn bytes_to_copy(&self) -> u64 {
        let waiting = self.waiting.values().map(|job| job.size_bytes);
        waiting.chain(self.under_way.values().map(Repair::size_bytes)).sum()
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
        self.waiting.len() <= most_of(Urgency::NoCopy, config) / 2
    }

    /// Adds a blob to the queue, unless it is already there or being repaired. Returns false if the queue is full.
    pub(super) fn add(&mut self, job: RepairJob, config: &UpkeepConfig) -> bool {
        let (blob, urgency) = (job.blob.blob, job.urgency());
        if self.under_way.contains_key(&blob) {
            return true;
        }
        match self.turns.get(&blob) {
            Some((known, _)) if *known <= urgency => return true,
            Some(turn) => _ = self.waiting.remove(turn),
            None if self.waiting.len() >= most_of(urgency, config) => return false,
            None => {}
        }
        self.added += 1;
        self.turns.insert(blob, (urgency, self.added));
        self.waiting.insert((urgency, self.added), job);
        true
    }

    /// Starts the most urgent repairs, up to the limit for parallel repairs.
    pub(super) fn begin(&mut self, context: &mut UpkeepContext<'_>) {
        while self.under_way.len() < context.state.config.max_repairs
            && let Some((_, job)) = self.waiting.pop_first()
        {
            let blob = job.blob.blob;
            self.turns.remove(&blob);
            self.under_way.insert(blob, Repair::begin(job, context));
        }
    }

    /// Runs a step of the repair of this blob. If that ends the repair, returns what to do next.
    pub(super) fn step(
        &mut self,
        blob: BlobId,
        context: &mut UpkeepContext<'_>,
        step: impl FnOnce(&mut Repair, &mut UpkeepContext<'_>) -> Progress,
    ) -> Option<Next> {
        match step(self.under_way.get_mut(&blob)?, context) {
            Progress::GoesOn => None,
            Progress::Over(next) => {
                let took = context.now - self.under_way.remove(&blob)?.began();
                self.ended += 1;
                // The plain average at first, so that the very first repair does not count for too much.
                let of = u32::try_from(self.ended).unwrap_or(u32::MAX).min(AVERAGE_OF);
                self.usual = Some(self.usual.map_or(took, |usual| usual - usual / of + took / of));
                Some(next)
            }
        }
    }

    /// Returns the first blob whose repair is due.
    pub(super) fn due(&self, now: Instant, free_at: Instant) -> Option<BlobId> {
        let is_due = |repair: &Repair| repair.next_deadline(free_at).is_some_and(|at| at <= now);
        self.under_way.iter().find(|(_, repair)| is_due(repair)).map(|(blob, _)| *blob)
    }

    /// When to wake the next repair. `free_at` is when the next transfer may start.
    pub(super) fn next_deadline(&self, free_at: Instant) -> Option<Instant> {
        self.under_way.values().filter_map(|repair| repair.next_deadline(free_at)).min()
    }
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
    use crate::catalog::Version;
    use crate::time::WallTime;

    fn job(number: u8, copies: usize) -> RepairJob {
        let blob = BlobId::from_bytes([number; 16]);
        let blob = CommittedBlob { blob, version: Version::FIRST, written: WallTime::EPOCH };
        RepairJob { blob, size_bytes: 10, copies }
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
    fn last_copies_find_room_among_very_many_others() {
        let config = UpkeepConfig { max_waiting: 6, ..UpkeepConfig::default() };
        let mut repairs = Repairs::default();
        assert_eq!((1..=9).filter(|number| repairs.add(job(*number, 2), &config)).count(), 3);
        assert_eq!((11..=19).filter(|number| repairs.add(job(*number, 1), &config)).count(), 3);
        assert!(!repairs.have_room(&config));
    }
}
