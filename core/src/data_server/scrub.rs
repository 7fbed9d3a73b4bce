//! Scrub: reads all files on the disk from time to time, block by block, so that damage is found while there are other
//! copies.
//!
//! | state   | event                                          | then                                               |
//! |---------|------------------------------------------------|----------------------------------------------------|
//! | resting | the next scrub is due                          | → finding, **find**                                |
//! | any     | a client requests a scrub                      | → finding, from the first file on, **find**        |
//! | finding | files were found                               | → pausing, **keep** the position                   |
//! | finding | there are no more files, or the disk failed    | → resting, **keep** that it ended                  |
//! | pausing | the pause is over                              | → reading, **read**                                |
//! | reading | a part was read, and there is more of the file | → pausing                                          |
//! | reading | the file is done, gone, damaged or unreadable  | → pausing; after the last one: → finding, **find** |
//!
//! Files are read in a fixed order, one list of them at a time. The position is stored, so that a scrub continues there
//! after a restart. After each part, the scrub pauses for as long as the part takes at the configured rate. A scrub
//! that a client requested makes no pauses. Without a configured rate, a `schedule` cuts the pauses short.

mod schedule;

use alloc::collections::VecDeque;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::time::Duration;

use self::schedule::Schedule;
use super::messages::{DataEffect, DiskFailure};
pub use super::messages::{SCRUB_FOLDERS, ScrubPart, ScrubPlace, ScrubRecord, ScrubReport};
use crate::base::id::{OperationId, OperationIds};
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::config::{DEFAULT_SCRUB_RATE_BYTES, Rate};
use crate::object::BlobId;

/// Maximum number of files found at a time.
pub const SCRUB_PAGE: usize = 1000;

/// The folder that stands for the segments. Each packed blob counts as a file in it.
pub const SCRUB_PACKED: u16 = SCRUB_FOLDERS - 1;

/// How many damaged or unreadable files are described in a report.
const MOST_TOLD: usize = 100;

/// When the pause is computed, each part counts as at least this many bytes: seeking to it takes a disk about as long
/// as reading this much.
const LEAST_BYTES: u64 = 64 * 1024;
/// Packed blobs are read nearly in the order in which they lie on the disk.
const LEAST_PACKED_BYTES: u64 = 8 * 1024;

/// Decides what to read when. This type can be used on its own.
#[derive(Debug, Clone)]
pub struct Scrubber {
    every: Option<Duration>,
    rate: Rate,
    state: State,
    due: Option<Instant>,
    /// Whether to pause between parts.
    is_paced: bool,
    /// Only a regular scrub without a configured rate has one.
    schedule: Option<Schedule>,
    /// How long before the start of the server the unfinished scrub began.
    pub(super) age: Duration,
    used_bytes: u64,
    files: VecDeque<ScrubPlace>,
    /// The place after which the next list of files begins.
    after: Option<ScrubPlace>,
    report: ScrubReport,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum State {
    Resting,
    Finding(OperationId),
    Pausing { until: Instant, from: u64 },
    Reading { read: OperationId, from: u64 },
}

impl Scrubber {
    /// A scrubber that starts a scrub `every` so often (never if `None`) and reads `rate_bytes` per second (without a
    /// limit if 0). `record` is what the previous run of the server stored.
    #[must_use]
    pub fn new(every: Option<Duration>, rate_bytes: u64, record: ScrubRecord) -> Self {
        let (due, after) = match (every, record) {
            (None, _) => (None, None),
            (Some(_), ScrubRecord::UnderWay { after }) => (Some(Instant::START), after),
            (Some(every), ScrubRecord::Ended { ago }) => (Some(Instant::START + every.saturating_sub(ago)), None),
        };
        Self {
            every,
            rate: Rate::of_setting(rate_bytes),
            state: State::Resting,
            due,
            is_paced: true,
            schedule: None,
            age: Duration::ZERO,
            used_bytes: 0,
            files: VecDeque::new(),
            after,
            report: ScrubReport::default(),
        }
    }

    /// Notes how many bytes are in use on the disk. Unless a rate is set, it follows from that.
    pub const fn note_used(&mut self, bytes: u64) {
        // What is deleted during a scrub may have been read already.
        if bytes > self.used_bytes || !self.report.running {
            self.used_bytes = bytes;
        }
    }

    /// Starts a scrub now, from the first file on and without pauses.
    pub fn begin(&mut self, now: Instant, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        self.after = None;
        self.start(now, false, ids, effects);
    }

    /// The state of the current scrub, or the result of the last one.
    #[must_use]
    pub const fn report(&self) -> &ScrubReport {
        &self.report
    }

    /// When to call [`wake`](Self::wake).
    #[must_use]
    pub const fn next_deadline(&self) -> Option<Instant> {
        match self.state {
            State::Resting => self.due,
            State::Pausing { until, .. } => Some(until),
            State::Finding(_) | State::Reading { .. } => None,
        }
    }

    /// Starts the next scrub or reads the next part, if it is time.
    pub fn wake(&mut self, now: Instant, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        match self.state {
            State::Resting if self.due.is_some_and(|due| due <= now) => self.start(now, true, ids, effects),
            State::Pausing { until, from } if until <= now => self.read(from, ids, effects),
            State::Resting | State::Pausing { .. } | State::Finding(_) | State::Reading { .. } => {}
        }
    }

    /// Handles the result of [`DataEffect::FindFiles`]: the next files in order, or none after the last one.
    pub fn found(
        &mut self,
        now: Instant,
        find: OperationId,
        outcome: Result<Vec<ScrubPlace>, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        if self.state != State::Finding(find) {
            return;
        }
        match outcome {
            Ok(files) if files.is_empty() => self.end(now, effects),
            Ok(files) => {
                self.files = files.into();
                effects.push(DataEffect::KeepScrub { record: ScrubRecord::UnderWay { after: self.after.clone() } });
                self.state = State::Pausing { until: now, from: 0 };
            }
            Err(failure) => {
                self.report.unreadable += 1;
                self.tell(&failure);
                self.end(now, effects);
            }
        }
    }

    /// Handles the result of [`DataEffect::ReadPart`]; `None` if the file no longer exists. Returns the damage, if the
    /// part is damaged.
    pub fn part_read(
        &mut self,
        now: Instant,
        read: OperationId,
        outcome: Result<Option<ScrubPart>, DiskFailure>,
        ids: &mut OperationIds,
        effects: &mut Effects<DataEffect>,
    ) -> Option<Damage> {
        let State::Reading { read: expected, from } = self.state else { return None };
        if expected != read {
            return None;
        }
        let (bytes, next, damage) = match outcome {
            Ok(Some(ScrubPart { bytes, more })) => (bytes, more.then_some(from + bytes), None),
            Ok(None) => (0, None, None),
            Err(failure) => (0, None, self.failed(&failure)),
        };
        self.report.bytes += bytes;
        let mut until = if self.is_paced { now + self.pause(bytes) } else { now };
        if let Some(schedule) = &mut self.schedule {
            until = schedule.latest(self.report.bytes, self.used_bytes).clamp(now, until);
            if next.is_none() && schedule.take_keep(now) {
                effects.push(DataEffect::KeepScrub {
                    record: ScrubRecord::UnderWay { after: self.files.front().cloned() },
                });
            }
        }
        match next {
            Some(from) => self.state = State::Pausing { until, from },
            None => self.next_file(until, ids, effects),
        }
        damage
    }

    fn start(&mut self, now: Instant, is_paced: bool, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        self.is_paced = is_paced;
        let (age, is_scheduled) = (core::mem::take(&mut self.age), is_paced && self.rate == Rate::Automatic);
        self.schedule = self.every.filter(|_| is_scheduled).map(|every| Schedule::new(now, every, age));
        self.files.clear();
        self.report = ScrubReport { running: true, began: Some(now), ..ScrubReport::default() };
        self.find(ids, effects);
    }

    fn find(&mut self, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        let find = ids.fresh();
        self.state = State::Finding(find);
        effects.push(DataEffect::FindFiles { find, after: self.after.clone() });
    }

    fn read(&mut self, from: u64, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        let Some(place) = self.files.front() else { return self.find(ids, effects) };
        let read = ids.fresh();
        effects.push(DataEffect::ReadPart { read, place: place.clone(), from });
        self.report.folder = place.folder;
        self.state = State::Reading { read, from };
    }

    fn next_file(&mut self, until: Instant, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        self.report.files += 1;
        self.after = self.files.pop_front();
        if self.files.is_empty() {
            self.find(ids, effects);
        } else {
            self.state = State::Pausing { until, from: 0 };
        }
    }

    fn failed(&mut self, failure: &DiskFailure) -> Option<Damage> {
        let place = self.files.front();
        let blob = place.and_then(|place| place.file.parse().ok());
        let damage = match failure {
            DiskFailure::Corrupt { .. } => {
                self.report.damaged += 1;
                Some(Damage { blob })
            }
            DiskFailure::Full | DiskFailure::Write { .. } | DiskFailure::Read { .. } => {
                self.report.unreadable += 1;
                None
            }
        };
        let at = self.report.found.len();
        self.tell(failure);
        // The catalog knows only the id of the whole blob.
        if let (Some(told), Some((whole, Some(shard)))) = (self.report.found.get_mut(at), blob.map(BlobId::split_shard))
        {
            *told = alloc::format!("shard {shard} of {whole}: {told}");
        }
        damage
    }

    fn tell(&mut self, failure: &DiskFailure) {
        if self.report.found.len() < MOST_TOLD {
            self.report.found.push(match failure {
                // The reason is already a whole sentence.
                DiskFailure::Corrupt { reason } | DiskFailure::Write { reason } | DiskFailure::Read { reason } => {
                    reason.clone()
                }
                DiskFailure::Full => failure.to_string(),
            });
        }
    }

    fn end(&mut self, now: Instant, effects: &mut Effects<DataEffect>) {
        self.state = State::Resting;
        self.after = None;
        let ago = self.schedule.take().map_or(Duration::ZERO, |schedule| schedule.spent(now));
        self.due = self.every.map(|every| now + every.saturating_sub(ago));
        self.report.running = false;
        self.report.ended = Some(now);
        effects.push(DataEffect::KeepScrub { record: ScrubRecord::Ended { ago } });
    }

    fn pause(&self, bytes: u64) -> Duration {
        let rate_bytes = match self.rate {
            Rate::BytesPerSecond(0) => return Duration::ZERO,
            Rate::Automatic => DEFAULT_SCRUB_RATE_BYTES,
            Rate::BytesPerSecond(bytes) => bytes,
        };
        let least_bytes = if self.report.folder == SCRUB_PACKED { LEAST_PACKED_BYTES } else { LEAST_BYTES };
        let nanos = u128::from(bytes.max(least_bytes)) * 1_000_000_000 / u128::from(rate_bytes);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

/// Damage that a scrub has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Damage {
    /// The damaged blob; `None` if the file is not a blob.
    pub blob: Option<BlobId>,
}

#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the variants that it expects")]
mod tests;
