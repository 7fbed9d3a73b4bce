//! The progress of a conversion.
//!
//! Full counts say what is left, so they see the work of all API servers. They may be far apart. Between them, this server
//! takes off what it has converted itself.

use alloc::collections::BTreeMap;

use crate::api_server::upkeep::report::{Amount, Conversion};
use crate::base::time::Instant;
use crate::object::BlobId;

/// What is known under the present settings.
#[derive(Debug, Clone, Default)]
pub(super) struct Progress {
    last: Option<Counted>,
    /// The sizes of the blobs that wait for their conversion in the repair queue, or are being converted.
    queued: BTreeMap<BlobId, u64>,
    /// What was converted after the running count had met it.
    behind_count: Amount,
    /// How many blobs the last count found unfinished, and when that number last went down.
    unfinished: Option<(u64, Instant)>,
}

#[derive(Debug, Clone, Copy)]
struct Counted {
    found: Amount,
    blocked: Amount,
    converted: Amount,
    /// The most that a count has found during this conversion.
    total: Amount,
}

impl Progress {
    pub(super) fn report(&self) -> Option<Conversion> {
        let Counted { found, blocked, converted, total } = self.last?;
        let left = found.each(converted, u64::saturating_sub);
        Some(Conversion { left, done: total.each(left, u64::saturating_sub), blocked: blocked.each(left, u64::min) })
    }

    pub(super) fn is_queued(&mut self, blob: BlobId, size_bytes: u64) {
        self.queued.insert(blob, size_bytes);
    }

    /// The repair of this blob has ended. `is_counted`: the running count has met it.
    pub(super) fn has_ended(&mut self, blob: BlobId, is_done: bool, is_counted: bool) {
        let Some(size_bytes) = self.queued.remove(&blob).filter(|_| is_done) else { return };
        if let Some(last) = &mut self.last {
            last.converted.count(size_bytes);
        }
        if is_counted {
            self.behind_count.count(size_bytes);
        }
    }

    /// A count has ended.
    pub(super) fn counted(&mut self, found: Amount, blocked: Amount) {
        let before = self.last.filter(|last| last.found.blobs > 0 || found.blobs == 0);
        let total = before.map_or(found, |before| before.total.each(found, u64::max));
        self.last = Some(Counted { found, blocked, converted: core::mem::take(&mut self.behind_count), total });
    }

    /// A count has found this many unfinished blobs. Returns since when there was no progress; `None` if all is finished.
    pub(super) fn stands_since(&mut self, at: Instant, unfinished: u64) -> Option<Instant> {
        let since = self.unfinished.filter(|(before, _)| *before <= unfinished).map_or(at, |(_, since)| since);
        self.unfinished = (unfinished > 0).then_some((unfinished, since));
        self.unfinished.and(Some(since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_is_taken_off_once_whichever_count_has_met_it() {
        let amount = |blobs| Amount { blobs, bytes: 10 * blobs };
        let shown = |progress: &Progress| progress.report().map(|shown| [shown.left, shown.done]);
        let mut progress = Progress::default();
        progress.counted(amount(9), amount(0));
        for (number, is_done, is_counted) in [(1, true, true), (2, true, false), (3, false, true)] {
            progress.is_queued(BlobId::from_bytes([number; 16]), 10);
            progress.has_ended(BlobId::from_bytes([number; 16]), is_done, is_counted);
        }
        assert_eq!(shown(&progress), Some([7, 2].map(amount)));
        for (found, expected) in [(8, [7, 2]), (0, [0, 9]), (0, [0, 9]), (1, [1, 0])] {
            progress.counted(amount(found), amount(0));
            assert_eq!(shown(&progress), Some(expected.map(amount)), "{found}");
        }
    }
}
