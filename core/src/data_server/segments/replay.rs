//! What a start makes of the files.
//!
//! Bytes that are no whole record are *torn* by a crash, or *rotten*. A crash tears only the last batch of a segment, and leaves
//! zeros in the sectors that it has lost. What may be torn is skipped in silence, and so is a last record that is not whole.
//! A rotten blob enters the index, so that readers report it. If its head is rotten too, the segment has a gap.

use alloc::vec::Vec;
use core::ops::{Add, Range};

use super::checkpoint::{GAPS, Saved};
use super::files::{FileName, Files, Outcome, SegmentId, if_readable, salvage, size};
use super::index::{Index, SharedIndex};
use super::log::{Limits, Log};
use super::record::{HEAD_BYTES, Head, scan};

/// The least that a device writes whole or not at all.
const ATOMIC_BYTES: u64 = 512;

impl<F: Files, I: SharedIndex> Log<F, I> {
    pub(super) fn replay(&mut self) -> Outcome<(), F> {
        self.index.with(|index| *index = Index::default());
        for id in self.files.segments()? {
            let length = if_readable(self.files.length(id.file()))?;
            self.add_segment(id, length.unwrap_or(0));
            self.segment(id.number).has_gaps = length.is_none();
            self.segment(id.number).is_doubted = true;
        }
        self.reserved_bytes = if_readable(self.files.length(FileName::Reserve))?.unwrap_or(0);
        let found: Vec<SegmentId> = self.segments.values().map(|segment| segment.id).collect();
        let Saved { from: (first, offset), mut tombstones, table, last_number } = self.usable_checkpoint(&found)?;
        // The last run may have been killed before it synced a removal. Without segments, the first one sees to that.
        if !found.is_empty() {
            self.files.sync_folder()?;
        }
        self.last_number = self.last_number.max(last_number);
        self.index.with(|index| index.table = table);
        for id in found {
            let mut tombstones = tombstones.remove(&id).unwrap_or_default();
            let can_be_opened = !self.segment(id.number).has_gaps;
            self.segment(id.number).has_gaps |= tombstones.contains_key(&GAPS);
            tombstones.retain(|other, _| self.segments.contains_key(other));
            self.segment(id.number).tombstones = tombstones;
            if can_be_opened && id.number >= first {
                self.replay_segment(id, if id.number == first { offset } else { 0 })?;
            }
        }
        // The checkpoint may have blobs whose record and tombstone were both compacted away since.
        self.retain(|log, entry| {
            let segment = log.segments.get(&entry.segment());
            let is_there = segment.is_some_and(|segment| entry.offset() + entry.length() <= segment.length);
            if is_there {
                log.count_live(entry.segment(), entry.length(), Add::add);
            }
            is_there
        });
        Ok(())
    }

    /// Returns an empty checkpoint if all segments must be read.
    fn usable_checkpoint(&mut self, found: &[SegmentId]) -> Outcome<Saved, F> {
        // A segment that it should know, but does not, was put back by an operator. All of it would count as dead.
        let fits = |saved: &Saved| found.iter().all(|id| id.number > saved.from.0 || saved.tombstones.contains_key(id));
        let saved = self.read_checkpoint().filter(fits);
        // If a later start could read it after all, its numbers might mean other segments.
        if saved.is_none() {
            match if_readable(self.files.length(FileName::Checkpoint))? {
                Some(0) => {}
                Some(_) => self.files.remove(FileName::Checkpoint)?,
                None => {
                    let _fails_if_its_inode_is_damaged = self.files.remove(FileName::Checkpoint);
                }
            }
        }
        Ok(saved.unwrap_or_default())
    }

    fn replay_segment(&mut self, id: SegmentId, mut start: u64) -> Outcome<(), F> {
        let Limits { step_bytes, sector_bytes, record_bytes, .. } = self.limits;
        let length = self.segment(id.number).length.min(u32::MAX.into());
        // This syncs it even if there is nothing to read. The last run may have cut a refused batch off only in the cache.
        if_readable(self.files.read_durable(id.file(), 0, 0))?;
        let (mut whole_end, mut is_readable) = (start, true);
        while start < length {
            let end = length.min(start + 2 * step_bytes);
            let (bytes, has_gaps) = match if_readable(self.files.read_durable(id.file(), start, size(end - start)))? {
                Some(bytes) => (bytes, false),
                None => salvage(&mut self.files, id.file(), start..end, sector_bytes)?,
            };
            self.segment(id.number).has_gaps |= has_gaps;
            is_readable &= !has_gaps;
            // The last record may reach beyond these bytes.
            let next = if end == length { end } else { end - record_bytes };
            for (offset, record) in scan(id, start, &bytes) {
                if is_readable && whole_end < offset {
                    self.note_rotten(id, whole_end..offset)?;
                }
                self.apply(id.number, offset, &record);
                whole_end = offset + record.length();
            }
            start = next.max(whole_end);
        }
        let (mut last, mut next) = (whole_end, whole_end);
        while next < length
            && let Some(head) = self.head_at(id, next)?
        {
            (last, next) = (next, next + head.length as u64);
        }
        if is_readable && whole_end < last { self.note_rotten(id, whole_end..last) } else { Ok(()) }
    }

    fn head_at(&mut self, id: SegmentId, offset: u64) -> Outcome<Option<Head>, F> {
        let bytes = if_readable(self.files.read_durable(id.file(), offset, HEAD_BYTES))?.unwrap_or_default();
        let lengths = HEAD_BYTES..=size(self.limits.record_bytes);
        Ok(Head::decode(id, offset, &bytes).filter(|head| lengths.contains(&head.length)))
    }

    /// Takes note of a range without whole records, unless it may be torn.
    fn note_rotten(&mut self, id: SegmentId, Range { mut start, end }: Range<u64>) -> Outcome<(), F> {
        if self.segment(id.number).length - start <= self.limits.batch_bytes {
            let bytes = if_readable(self.files.read_durable(id.file(), start, size(end - start)))?.unwrap_or_default();
            let unit = self.limits.sector_bytes.min(ATOMIC_BYTES);
            let is_blank = |sector: &[u8]| sector.iter().all(|byte| *byte == 0);
            if let Some((first, rest)) = bytes.split_at_checked(size(unit - start % unit))
                && (is_blank(first) || rest.chunks_exact(size(unit)).any(is_blank))
            {
                return Ok(());
            }
        }
        while start < end {
            let Some(head) = self.head_at(id, start)? else {
                self.segment(id.number).has_gaps = true;
                break;
            };
            self.index.with(|index| index.note_rotten(id.number, start, &head));
            start += head.length as u64;
        }
        Ok(())
    }
}
