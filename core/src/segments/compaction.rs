//! Gives the space of dead records back.
//!
//! Every five seconds, the segments are reviewed. The victims are those of which enough is dead, the worst first:
//!
//! | the store                             | dead part |
//! |---------------------------------------|-----------|
//! | is being written to                   | 1/4       |
//! | has not changed since the last review | 1/20      |
//! | is nearly full                        | 1/100     |
//! | has no room for a deletion            | any       |
//!
//! A victim is taken apart from its end. Each step appends what is still needed of the last megabyte, syncs, updates the
//! index, and only then shortens the victim. So compaction needs room for one step, and not for a segment.

use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use super::files::{FileError, Files, Outcome, SegmentId, salvage};
use super::index::SharedIndex;
use super::log::{Limits, Log};
use super::record::{Record, scan};
use crate::time::Instant;

const REVIEW_EVERY: Duration = Duration::from_secs(5);

pub(super) struct Compaction {
    pub(super) review_at: Instant,
    /// Whether nothing was committed since the last review.
    pub(super) is_idle: bool,
    /// How many blobs could not be moved, because they were damaged.
    pub(super) lost: u64,
    /// The segment that is being taken apart.
    victim: Option<SegmentId>,
    /// The next victim is the last.
    waiting: Vec<SegmentId>,
}

impl Compaction {
    pub(super) fn new() -> Self {
        Self { review_at: Instant::START + REVIEW_EVERY, is_idle: false, lost: 0, victim: None, waiting: Vec::new() }
    }
}

impl<F: Files, I: SharedIndex> Log<F, I> {
    /// Chooses the victims, if it is time.
    pub(super) fn review(&mut self, now: Instant, leave_bytes: u64) -> Outcome<(), F> {
        if now < self.compaction.review_at {
            return Ok(());
        }
        self.compaction.review_at = now + REVIEW_EVERY;
        self.checkpoints.is_put_off = false;
        let is_idle = core::mem::replace(&mut self.compaction.is_idle, true);
        let is_nearly_full = self.files.free_bytes()? / 2 < leave_bytes.max(self.limits.segment_bytes);
        let one_in = match (is_nearly_full, is_idle) {
            (true, _) => 100,
            (false, true) => 20,
            (false, false) => 4,
        };
        self.choose_victims(one_in, if is_idle { 0 } else { self.limits.sector_bytes });
        Ok(())
    }

    fn choose_victims(&mut self, one_in: u64, least_bytes: u64) {
        let others = self.segments.values().filter(|segment| Some(segment.id) != self.compaction.victim);
        let due = others.filter_map(|segment| {
            let dead_bytes = segment.dead_bytes();
            let is_due = dead_bytes >= least_bytes && dead_bytes.saturating_mul(one_in) >= segment.length;
            // Among equals the oldest goes first, because that frees the tombstones in later ones.
            is_due.then(|| (dead_bytes.saturating_mul(1000) / segment.length.max(1), Reverse(segment.id)))
        });
        let mut due: Vec<_> = due.collect();
        due.sort_unstable();
        self.compaction.waiting = due.into_iter().map(|(_, Reverse(id))| id).collect();
    }

    /// Compacts until so many bytes are free or reserved, if that can be done.
    pub(super) fn make_room(&mut self, bytes: u64) -> Outcome<(), F> {
        self.choose_victims(u64::MAX, 1);
        while self.reserved_bytes + self.files.free_bytes()? < bytes {
            // A victim that cannot be compacted is dropped, and must not keep anything from being deleted.
            if let Ok(false) = self.compaction_step() {
                break;
            }
        }
        Ok(())
    }

    /// Returns false if there is nothing to do. After an error, the victim waits for the next review.
    pub(super) fn compaction_step(&mut self) -> Outcome<bool, F> {
        let Some(victim) = self.compaction.victim.take().or_else(|| self.compaction.waiting.pop()) else {
            return Ok(false);
        };
        let shortened = self.shorten(victim);
        self.fill_reserve();
        shortened.map(|()| true)
    }

    fn shorten(&mut self, victim: SegmentId) -> Outcome<(), F> {
        self.cut_suspect()?;
        self.open.take_if(|open| open.id == victim);
        let end = self.files.length(victim.file())?;
        if end == 0 || self.segment(victim.number).needed_bytes() == 0 {
            return self.remove(victim);
        }
        let Limits { step_bytes, sector_bytes, record_bytes, .. } = self.limits;
        let start = end.saturating_sub(step_bytes);
        let bytes = salvage(start..end, sector_bytes, |at, length| self.files.read(victim.file(), at, length))?;
        // A record that begins before these bytes ends before the first one in them.
        let mut cut = start + record_bytes;
        let mut needed = Vec::new();
        for (offset, record) in scan(victim, start, &bytes) {
            cut = cut.min(offset);
            let entry = self.entry(record.blob);
            let is_needed = |other: u32| {
                let stays = if other == victim.number { start > 0 } else { self.segments.contains_key(&other) };
                // The cache may show a record whose sync has failed. It must not kill what the index has.
                stays && entry.is_none_or(|entry| entry.segment() > other)
            };
            if record.tombstone.is_some_and(is_needed) {
                needed.push(Record { stored: None, ..record });
            }
            if entry.is_some_and(|entry| (entry.segment(), entry.offset()) == (victim.number, offset)) {
                needed.push(Record { tombstone: Some(victim.number), ..record });
            }
        }
        match self.append(&needed, false) {
            Err(FileError::NoSpace) => self.append_with_reserve(&needed)?,
            appended => appended?,
        }
        if start == 0 {
            return self.remove(victim);
        }
        // No sync: if a crash brings the end back, the tombstones of the copies keep it dead.
        self.files.truncate(victim.file(), cut)?;
        self.segment(victim.number).length = cut;
        self.compaction.victim = Some(victim);
        Ok(())
    }

    fn remove(&mut self, victim: SegmentId) -> Outcome<(), F> {
        self.files.remove(victim.file())?;
        self.checkpoints.unsynced.remove(&victim);
        // Its tombstones in other segments are needed until it cannot come back.
        self.files.sync_folder()?;
        if self.segment(victim.number).live_bytes > 0 {
            self.compaction.lost += self.retain(|_, entry| entry.segment() != victim.number);
        }
        self.segments.remove(&victim.number);
        self.index.with(|index| index.salts.remove(&victim.number));
        for segment in self.segments.values_mut() {
            segment.tombstones.remove(&victim.number);
        }
        Ok(())
    }
}
