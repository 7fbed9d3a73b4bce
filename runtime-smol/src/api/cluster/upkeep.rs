//! How many copies the stored blobs have, and how evenly they lie.

use lode_core::api_server::upkeep::report::{
    Backlog, CheckReport, Protection, Rebalancing, SetAside as Reported, UpkeepReport,
};
use lode_core::base::time::Instant;
use serde::Serialize;

use crate::base::clock::{millis, since_ms};

#[derive(Debug, Serialize)]
pub(super) struct Upkeep {
    /// The required number of copies of each blob.
    wanted: usize,
    /// Result of the last complete count, less what may have been lost since. `None` until the first one is complete.
    counted: Option<Counted>,
    /// Number of blobs checked by the running count, if there is one.
    counting: Option<u64>,
    repair: Repair,
    set_aside: SetAside,
    /// `None` in the first seconds.
    rebalancing: Option<Balance>,
}

#[derive(Debug, Serialize)]
struct Balance {
    state: &'static str,
    emptiest_percent: u64,
    fullest_percent: u64,
    moved_bytes: u64,
    left_bytes: u64,
}

/// Copies that the catalog has never known as part of a version.
#[derive(Debug, Serialize)]
struct SetAside {
    copies: u64,
    bytes: u64,
}

#[derive(Debug, Serialize)]
struct Counted {
    ago_ms: u64,
    took_ms: u64,
    blobs: u64,
    /// Number of blobs with too few copies on live servers, and with no copy there.
    short: u64,
    without_copy: u64,
    /// Number of `short` blobs whose repair waits for data servers that may come back.
    awaited: u64,
    /// Whether something has changed since the count began. A new count then starts soon.
    outdated: bool,
    /// Whether copies were lost since the count began. The figures then assume the worst.
    worst_case: bool,
    by_copies: Vec<AtCopies>,
}

#[derive(Debug, Serialize)]
struct AtCopies {
    copies: usize,
    blobs: u64,
}

#[derive(Debug, Serialize)]
struct Repair {
    under_way: usize,
    waiting: usize,
    /// About how many blobs need a repair, including those for which the queue has no room.
    blobs_left: u64,
    bytes_to_copy: u64,
    time_left_ms: u64,
    /// If not, the time left is only a lower limit.
    time_is_known: bool,
    /// This and all following values count from the start of this server.
    copies_made: u64,
    bytes_copied: u64,
    copies_failed: u64,
    surplus_removed: u64,
    garbage_removed: u64,
}

impl Upkeep {
    /// Converts the report as of `now`.
    pub(super) fn from_report(
        report: &UpkeepReport,
        protection: Option<Protection>,
        backlog: Backlog,
        rebalancing: Option<Rebalancing>,
        now: Instant,
    ) -> Self {
        let counters = report.counters;
        let counted = report.audited.as_ref().zip(protection);
        let Reported { copies, bytes } = report.set_aside;
        Self {
            wanted: report.copies,
            counted: counted.map(|(audited, protection)| Counted::from_report(audited, &protection, now)),
            counting: report.auditing,
            repair: Repair {
                under_way: report.under_repair,
                waiting: report.waiting,
                blobs_left: backlog.blobs,
                bytes_to_copy: report.bytes_to_copy,
                time_left_ms: millis(report.time_left),
                time_is_known: backlog.time.is_some(),
                copies_made: counters.copies_made,
                bytes_copied: counters.bytes_copied,
                copies_failed: counters.copies_failed,
                surplus_removed: counters.copies_retired,
                garbage_removed: counters.garbage_removed,
            },
            set_aside: SetAside { copies, bytes },
            rebalancing: rebalancing.map(
                |Rebalancing { state, emptiest_percent, fullest_percent, progress, .. }| Balance {
                    state: state.as_str(),
                    emptiest_percent,
                    fullest_percent,
                    moved_bytes: progress.moved_bytes,
                    left_bytes: progress.left_bytes,
                },
            ),
        }
    }
}

impl Counted {
    fn from_report(audited: &CheckReport, protection: &Protection, now: Instant) -> Self {
        let CheckReport { at, took, is_outdated, .. } = audited;
        let tally = &protection.tally;
        let by_copies = tally.by_copies.iter().rev().map(|(copies, blobs)| AtCopies { copies: *copies, blobs: *blobs });
        Self {
            ago_ms: since_ms(now, *at),
            took_ms: millis(*took),
            blobs: tally.blobs,
            short: tally.short,
            without_copy: tally.without_copy,
            awaited: tally.awaited,
            outdated: *is_outdated,
            worst_case: protection.is_worst_case,
            by_copies: by_copies.collect(),
        }
    }
}
