//! Reads the blobs again that an earlier run of the server has found damaged.
//!
//! They count as damaged from the start, so that a restart hides nothing. But the cause may have been a loose cable, an operator may
//! have put the file back, or the server may have stopped before it could save that a blob was replaced.
//!
//! | state   | deadline            | a part was read, and there is more | the blob is intact or gone | it is damaged or unreadable |
//! |---------|---------------------|------------------------------------|----------------------------|-----------------------------|
//! | waiting | → reading, **read** | -                                  | -                          | -                           |
//! | reading | -                   | reading, **read**                  | → waiting; clear it        | → waiting                   |

use alloc::collections::VecDeque;

use super::messages::{DataEffect, DiskFailure, ScrubPart, ScrubPlace};
use crate::base::id::{OperationId, OperationIds};
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::object::BlobId;

#[derive(Debug, Clone, Default)]
pub(super) struct Recheck {
    /// The files that are left. The first one is read next.
    places: VecDeque<ScrubPlace>,
    reading: Option<Reading>,
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    id: OperationId,
    from: u64,
}

impl Recheck {
    pub(super) fn add(&mut self, place: ScrubPlace) {
        self.places.push_back(place);
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        (self.reading.is_none() && !self.places.is_empty()).then_some(Instant::START)
    }

    /// Begins to read the next file, unless one is being read.
    pub(super) fn wake(&mut self, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        if self.reading.is_none() {
            self.read(0, ids, effects);
        }
    }

    pub(super) fn awaits(&self, read: OperationId) -> bool {
        self.reading.is_some_and(|reading| reading.id == read)
    }

    /// Handles the result of the read that it [awaits](Self::awaits). Returns the blob if that is not damaged after all.
    pub(super) fn part_read(
        &mut self,
        outcome: &Result<Option<ScrubPart>, DiskFailure>,
        ids: &mut OperationIds,
        effects: &mut Effects<DataEffect>,
    ) -> Option<BlobId> {
        let Reading { from, .. } = self.reading.take()?;
        if let Ok(Some(ScrubPart { bytes, more: true })) = outcome {
            self.read(from + bytes, ids, effects);
            return None;
        }
        let place = self.places.pop_front()?;
        place.file.parse().ok().filter(|_| outcome.is_ok())
    }

    fn read(&mut self, from: u64, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) {
        let Some(place) = self.places.front() else { return };
        let id = ids.fresh();
        effects.push(DataEffect::ReadPart { read: id, place: place.clone(), from });
        self.reading = Some(Reading { id, from });
    }
}
