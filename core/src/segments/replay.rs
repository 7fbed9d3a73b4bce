//! What a start makes of the files.

use alloc::vec::Vec;

use super::checkpoint::Saved;
use super::files::{FileName, Files, Outcome, SegmentId, salvage};
use super::index::{Index, SharedIndex};
use super::log::{Limits, Log};
use super::record::scan;

impl<F: Files, I: SharedIndex> Log<F, I> {
    pub(super) fn replay(&mut self) -> Outcome<(), F> {
        self.index.with(|index| *index = Index::default());
        for id in self.files.segments()? {
            let length = self.files.length(id.file())?;
            self.add_segment(id, length);
        }
        self.reserved_bytes = self.files.length(FileName::Reserve)?;
        let found: Vec<SegmentId> = self.segments.values().map(|segment| segment.id).collect();
        let Saved { from: (first, offset), mut tombstones, table, last_number } = self.usable_checkpoint(&found)?;
        // The last run may have been killed before it synced a removal.
        self.files.sync_folder()?;
        self.last_number = self.last_number.max(last_number);
        self.index.with(|index| index.table = table);
        for id in found {
            let mut tombstones = tombstones.remove(&id).unwrap_or_default();
            tombstones.retain(|other, _| self.segments.contains_key(other));
            self.segment(id.number).tombstones = tombstones;
            if id.number >= first {
                self.replay_segment(id, if id.number == first { offset } else { 0 })?;
            }
        }
        // The checkpoint may have blobs of which compaction has since removed both the record and the tombstone.
        self.retain(|log, entry| {
            let segment = log.segments.get_mut(&entry.segment());
            let segment = segment.filter(|segment| entry.offset() + entry.length() <= segment.length);
            segment.map(|segment| segment.live_bytes += entry.length()).is_some()
        });
        Ok(())
    }

    /// Returns an empty checkpoint if all segments must be read.
    fn usable_checkpoint(&mut self, found: &[SegmentId]) -> Outcome<Saved, F> {
        // A segment that it should know, but does not, was put back by an operator. All of it would count as dead.
        let fits = |saved: &Saved| found.iter().all(|id| id.number > saved.from.0 || saved.tombstones.contains_key(id));
        let saved = self.read_checkpoint().filter(fits);
        // If a later start could read it after all, its numbers might mean other segments.
        if saved.is_none() && self.files.length(FileName::Checkpoint)? > 0 {
            self.files.remove(FileName::Checkpoint)?;
        }
        Ok(saved.unwrap_or_default())
    }

    fn replay_segment(&mut self, id: SegmentId, mut start: u64) -> Outcome<(), F> {
        let Limits { step_bytes, sector_bytes, record_bytes, .. } = self.limits;
        let length = self.segment(id.number).length.min(u32::MAX.into());
        while start < length {
            let end = length.min(start + 2 * step_bytes);
            let bytes = salvage(start..end, sector_bytes, |at, length| self.files.read_durable(id.file(), at, length))?;
            // The last record may reach beyond these bytes.
            let mut next = if end == length { end } else { end - record_bytes };
            for (offset, record) in scan(id, start, &bytes) {
                self.apply(id.number, offset, &record);
                next = next.max(offset + record.length());
            }
            start = next;
        }
        Ok(())
    }
}
