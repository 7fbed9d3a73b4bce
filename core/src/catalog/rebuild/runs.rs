//! Orders the blobs of a key that have no label, if only one API server has run at a time.
//!
//! A copy of an overwritten version stays on disk if the server is killed before it has removed it, and that copy may even have been
//! stored after its successor. By its time alone it would be the latest version. But within a *run*, which is the life of one API
//! server process, an upload that began later has a higher blob ID.

use core::time::Duration;

use super::copy::LATE;
use super::found::FoundBlob;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;

/// The times of the uploads of one run that began after a given upload.
#[derive(Default)]
struct LaterUploads {
    first: Option<WallTime>,
    last: Option<WallTime>,
    last_labelled: Option<WallTime>,
}

/// A write that a label proves.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LabelledWrite {
    written: WallTime,
    run: Incarnation,
}

/// Dates each blob without a label no later than the uploads that have replaced it, and marks it as overtaken if one of these has a
/// label.
pub(crate) fn order_by_uploads(blobs: &mut [FoundBlob]) {
    let as_write = |found: &FoundBlob| Some(LabelledWrite { written: found.label?.written, run: found.id.uploader() });
    let newest = blobs.iter().filter_map(as_write).max();
    blobs.sort_by_key(|found| (found.id.uploader(), found.id));
    for run in blobs.chunk_by_mut(|one, other| one.id.uploader() == other.id.uploader()) {
        let mut later = LaterUploads::default();
        for found in run.iter_mut().rev() {
            if found.label.is_none() {
                place_unlabelled(found, &later, newest);
            }
            later.add(found);
        }
    }
}

fn place_unlabelled(found: &mut FoundBlob, later: &LaterUploads, newest: Option<LabelledWrite>) {
    let stored = found.stored;
    // If several copies were stored late, the upload was long, and was committed last. A single late copy has merely lagged behind.
    let allowed_lag = if found.holders().count() == 1 { LATE } else { Duration::ZERO };
    let precedes = |time: Option<WallTime>| time.is_some_and(|time| stored <= time + allowed_lag);
    let is_of_earlier_run = newest.is_some_and(|newest| newest.run != found.id.uploader() && stored < newest.written);
    found.is_overtaken = is_of_earlier_run || precedes(later.last_labelled);
    if precedes(later.last)
        && let Some(first) = later.first
    {
        found.stored = stored.min(first);
    }
}

impl LaterUploads {
    fn add(&mut self, found: &FoundBlob) {
        let time = found.time();
        self.first = Some(self.first.map_or(time, |first| first.min(time)));
        self.last = self.last.max(Some(time));
        self.last_labelled = self.last_labelled.max(found.label.map(|label| label.written));
    }
}
