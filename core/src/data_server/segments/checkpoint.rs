//! Saves the index, so that a start reads only the last records. Numbers are little-endian.
//!
//! ```text
//! frame           length of the content 4 | its CRC-32C, inverted 4 | content
//! first frame     "LodeIdx2" | segment 4 and offset 8 where the replay begins | for each segment:
//!                     number 4 | salt 8 | count of pairs 4 | pairs: another segment 4, tombstones for it 4
//!                     (the pair 0, 0 says that the segment has gaps)
//! further frames  ascending entries, as in `table.rs`
//! last frame      empty
//! ```
//!
//! A checkpoint is written in steps, between batches. So it may contain changes that came after its beginning. That does
//! no harm, because the replay makes them again.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::files::FileName::{Checkpoint, NewCheckpoint};
use super::files::{FileError, Files, Outcome, SegmentId, size};
use super::index::SharedIndex;
use super::log::Log;
use super::record::{crc, take};
use super::table::{self, Entry, Table};

const MAGIC: &[u8] = b"LodeIdx2";
/// The same format, but no entry has a label of its own.
const OLDER_MAGIC: &[u8] = b"LodeIdx1";
const FRAME_HEAD_BYTES: usize = 8;

/// No segment has this number. A pair with it marks a segment with gaps.
pub(super) const GAPS: u32 = 0;

/// A checkpoint is due when the records behind the last one are this many times as long as the index. So checkpoints cost
/// each write the same, however many blobs there are.
const BACKLOG_FACTOR: u64 = 8;

#[derive(Default)]
pub(super) struct Checkpoints {
    /// How much a start would have to replay.
    pub(super) backlog_bytes: u64,
    /// Whether the last attempt failed. The next waits for a review.
    pub(super) is_put_off: bool,
    writing: Option<Writing>,
}

struct Writing {
    length: u64,
    /// The part of the backlog that this checkpoint covers.
    covered_bytes: u64,
    /// The last entry that is written.
    after: Option<u128>,
}

/// The content of a checkpoint.
#[derive(Default)]
pub(super) struct Saved {
    /// The segment and the offset where the replay begins.
    pub(super) from: (u32, u64),
    pub(super) tombstones: BTreeMap<SegmentId, BTreeMap<u32, u32>>,
    pub(super) table: Table,
    /// The highest number of a segment that it mentions.
    pub(super) last_number: u32,
}

impl<F: Files, I: SharedIndex> Log<F, I> {
    /// How many bytes uploads must leave free for checkpoints, beside the `leave_bytes` of [`maintain`](Self::maintain).
    /// The time for this grows with the number of segments.
    #[must_use]
    pub fn checkpoint_room(&self) -> u64 {
        // More than one needs, because uploads overshoot.
        if self.segments.is_empty() { 0 } else { self.checkpoint_bytes() / 2 * 3 }
    }

    /// A generous estimate: the index may grow while it is written.
    fn checkpoint_bytes(&self) -> u64 {
        let first_frame: u64 = self.segments.values().map(|segment| 16 + 8 * segment.tombstones.len() as u64).sum();
        first_frame + 2 * self.index.with(|index| index.table.bytes()) + 8 * self.limits.sector_bytes
    }

    /// Returns false if there is nothing to do.
    pub(super) fn checkpoint_step(&mut self, leave_bytes: u64) -> Outcome<bool, F> {
        let index_bytes = self.index.with(|index| index.table.bytes());
        let due_bytes = (BACKLOG_FACTOR * index_bytes).max(self.limits.segment_bytes / 2);
        let stepped = match self.checkpoints.writing.take() {
            Some(writing) => self.continue_checkpoint(writing),
            None if self.checkpoints.is_put_off || self.checkpoints.backlog_bytes < due_bytes => return Ok(false),
            None if self.files.free_bytes()? < leave_bytes.saturating_add(self.checkpoint_bytes()) => return Ok(false),
            None => self.begin_checkpoint().map(Some),
        };
        if stepped.is_err() {
            self.checkpoints.is_put_off = true;
            let _else_the_next_attempt_removes_it = self.files.remove(NewCheckpoint);
        }
        self.checkpoints.writing = stepped?;
        Ok(true)
    }

    fn begin_checkpoint(&mut self) -> Outcome<Writing, F> {
        // A file with a damaged inode cannot be replaced. Find that out before all is written.
        self.files.length(Checkpoint)?;
        let (number, offset) = self.open.map_or((self.last_number, u64::MAX), |open| (open.id.number, open.end));
        let mut content = [MAGIC, &number.to_le_bytes(), &offset.to_le_bytes()].concat();
        for segment in self.segments.values() {
            content.extend(segment.id.number.to_le_bytes());
            content.extend(segment.id.salt.to_le_bytes());
            let pairs: Vec<_> = segment.tombstones.iter().chain(segment.has_gaps.then_some((&GAPS, &0))).collect();
            content.extend(&pairs.len().to_le_bytes()[..4]);
            for (other, count) in pairs {
                content.extend(other.to_le_bytes());
                content.extend(count.to_le_bytes());
            }
        }
        self.files.remove(NewCheckpoint)?;
        self.files.allocate(NewCheckpoint, 0)?;
        let length = self.write_frame(0, &content)?;
        Ok(Writing { length, covered_bytes: self.checkpoints.backlog_bytes, after: None })
    }

    fn continue_checkpoint(&mut self, writing: Writing) -> Outcome<Option<Writing>, F> {
        let page = self.page(writing.after);
        let length = self.write_frame(writing.length, &table::encode(0, &page))?;
        if let Some(last) = page.last() {
            return Ok(Some(Writing { length, after: Some(last.id), ..writing }));
        }
        self.files.sync(NewCheckpoint)?;
        self.files.rename(NewCheckpoint, Checkpoint)?;
        self.files.sync_folder()?;
        self.checkpoints.backlog_bytes -= writing.covered_bytes;
        Ok(None)
    }

    /// Returns where the frame ends.
    fn write_frame(&mut self, offset: u64, content: &[u8]) -> Outcome<u64, F> {
        // Inverted, so that zeros are not the last frame.
        let frame = [&content.len().to_le_bytes()[..4], &(!crc(content)).to_le_bytes(), content].concat();
        self.files.write(NewCheckpoint, offset, &frame)?;
        let (end, stride) = (offset + frame.len() as u64, 4 * self.limits.step_bytes);
        // One long sync at the end would hold up the clients.
        if offset / stride != end / stride {
            self.files.sync(NewCheckpoint)?;
        }
        Ok(end)
    }

    /// Returns `None` if there is no checkpoint, or if it is damaged.
    pub(super) fn read_checkpoint(&mut self) -> Option<Saved> {
        let mut unread = 0..self.files.length(Checkpoint).ok()?;
        let mut read = |length: u64| {
            let offset = unread.start;
            unread.start += length;
            if unread.start > unread.end {
                return Err(FileError::BadSector);
            }
            self.files.read(Checkpoint, offset, size(length))
        };
        let mut frame = || {
            let head = read(FRAME_HEAD_BYTES as u64).ok()?;
            let mut head = head.as_slice();
            let content = read(take_u32(&mut head)?.into()).ok()?;
            (take_u32(&mut head)? == !crc(&content)).then_some(content)
        };
        let mut saved = Saved::decode(&frame()?)?;
        let mut last = None;
        loop {
            let entries: Vec<Entry> = table::decode(0, &frame()?).collect();
            if entries.is_empty() {
                return Some(saved);
            }
            for entry in &entries {
                if last.replace(entry.id) >= Some(entry.id) || entry.length() > self.limits.record_bytes {
                    return None;
                }
                saved.last_number = saved.last_number.max(entry.segment());
            }
            saved.table.extend(&entries);
        }
    }
}

impl Saved {
    fn decode(first_frame: &[u8]) -> Option<Self> {
        let rest = &mut first_frame.strip_prefix(MAGIC).or_else(|| first_frame.strip_prefix(OLDER_MAGIC))?;
        let from = (take_u32(rest)?, u64::from_le_bytes(take(rest)?));
        let mut saved = Self { from, last_number: from.0, ..Self::default() };
        while !rest.is_empty() {
            let id = SegmentId { number: take_u32(rest)?, salt: u64::from_le_bytes(take(rest)?) };
            let pairs = (0..take_u32(rest)?).map(|_| take_u32(rest).zip(take_u32(rest)));
            saved.tombstones.insert(id, pairs.collect::<Option<_>>()?);
        }
        Some(saved)
    }
}

fn take_u32(bytes: &mut &[u8]) -> Option<u32> {
    take(bytes).map(u32::from_le_bytes)
}
