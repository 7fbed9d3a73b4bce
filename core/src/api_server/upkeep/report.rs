//! The findings and counters of the upkeep. All figures come from asking the data servers, not from assumptions.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::fmt;
use core::num::NonZeroU64;
use core::time::Duration;

use crate::base::time::Instant;
use crate::catalog::upkeep::MoveProgress;
use crate::redundancy::erasure::Code;

#[doc(hidden)]
pub use crate::compat::old_paths::api_server_upkeep_report::*;

/// The copies of the blobs of all versions.
///
/// A coded blob counts as the copies that survive as many faults: one more than its spare shards. If it has too few shards
/// to be read, it has no copy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of blobs.
    pub blobs: u64,
    /// The number of blobs by their number of copies. A copy counts if a live server has confirmed it.
    pub by_copies: BTreeMap<usize, u64>,
    /// The number of blobs with too few copies on live servers.
    pub short: u64,
    /// The number of blobs without a copy on a live server.
    pub without_copy: u64,
    /// How many of the blobs with too few or no copies wait for silent data servers that may come back.
    pub awaited: u64,
}

/// The coded blobs, and the conversion between copies and codes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CodingReport {
    /// The result of the last full copy check; `None` before the first one has ended.
    pub tally: Option<CodingTally>,
    /// `None` until all blobs were counted under the present settings.
    pub conversion: Option<Conversion>,
}

/// The shards of all coded blobs. These blobs are also part of the [`Tally`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CodingTally {
    /// The number of blobs by their code.
    pub by_code: BTreeMap<Code, u64>,
    /// The number of readable blobs by how many more shards they may lose.
    pub by_spare: BTreeMap<usize, u64>,
    /// The number of blobs that lack shards, with the unreadable ones.
    pub short: u64,
    /// The number of blobs with too few shards on live servers to be read.
    pub unreadable: u64,
    /// The number of blobs that cannot be completed, converted or drained, because too few servers have room for them.
    pub lack_room: u64,
}

/// How far blobs are brought into a code, or out of one. Another number of copies is part of the [`Backlog`] only.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Conversion {
    /// What is still to be converted.
    pub left: Amount,
    /// By how much that has shrunk since this server first counted it, through any API server.
    pub done: Amount,
    /// The part of `left` for which too few servers have room.
    pub blocked: Amount,
}

/// A number of blobs, and the length of their content.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Amount {
    pub blobs: u64,
    pub bytes: u64,
}

impl Amount {
    pub(super) const fn count(&mut self, size_bytes: u64) {
        self.blobs = self.blobs.saturating_add(1);
        self.bytes = self.bytes.saturating_add(size_bytes);
    }

    pub(super) fn each(self, other: Self, combine: fn(u64, u64) -> u64) -> Self {
        Self { blobs: combine(self.blobs, other.blobs), bytes: combine(self.bytes, other.bytes) }
    }
}

/// The last completed copy check of all blobs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckReport {
    /// When it ended.
    pub at: Instant,
    /// How long it took.
    pub took: Duration,
    /// What it found.
    pub tally: Tally,
    /// Whether data servers came or copies were made or removed since it began. If so, the next copy check starts soon.
    pub is_outdated: bool,
}

/// The copies and shards that the blobs have at least: those of the last copy check, less all that may have been lost since.
/// Show these figures to people, because the check itself may be hours old.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Protection {
    pub tally: Tally,
    pub coding: CodingTally,
    /// Whether something was lost since the check began. Fewer blobs than the figures say may then lack copies, and so may blobs
    /// that are newer than the check.
    pub is_worst_case: bool,
}

/// The state of the upkeep.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpkeepReport {
    /// How many copies each blob should have, if there are enough servers.
    pub copies: usize,
    /// The result of the last full copy check; `None` before the first one has ended.
    pub audited: Option<CheckReport>,
    /// How many blobs the running copy check has reached, if there is one.
    pub auditing: Option<u64>,
    /// Blobs being repaired now.
    pub under_repair: usize,
    /// Blobs waiting for repair.
    pub waiting: usize,
    /// How many bytes the repairs have yet to copy, as far as is known.
    pub bytes_to_copy: u64,
    /// How long that takes, at the configured bandwidth and the speed of the latest repairs. See also [`Backlog`].
    pub time_left: Duration,
    /// Counters since the start.
    pub counters: UpkeepCounters,
    /// Blobs on data servers that belong to no version and are not removed yet.
    pub set_aside: SetAside,
    /// The last pass that carried out lifecycle rules.
    pub lifecycle: LifecyclePass,
}

/// What the repairs have yet to do, including blobs that did not fit into their queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Backlog {
    /// About how many blobs need a repair.
    pub blobs: u64,
    /// About how many bytes they have.
    pub bytes: u64,
    /// About how long that takes. `None` before a repair has ended, and while there are more blobs that nobody has
    /// counted.
    pub time: Option<Duration>,
}

/// How evenly the disks of the cluster are filled. The figures are a few seconds old.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rebalancing {
    pub state: RebalancingState,
    /// How full the emptiest file system is, with all that is on it.
    pub emptiest_percent: u64,
    /// The same for the fullest one.
    pub fullest_percent: u64,
    /// The progress of the API server that moves the copies.
    pub progress: MoveProgress,
    /// The bytes that this API server has moved since its start.
    pub own_moved_bytes: u64,
}

/// What rebalancing does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum RebalancingState {
    /// The disks are about equally full.
    Even,
    /// Copies are being moved, or their space has yet to come back.
    Moving,
    /// The disks are uneven, but repairs come first, or the catalog cannot be relied on.
    Waiting,
    /// The disks are uneven, but no copy can move.
    Limited,
    /// An operator has paused it.
    Paused,
}

impl RebalancingState {
    /// The name in lower case.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Even => "even",
            Self::Moving => "moving",
            Self::Waiting => "waiting",
            Self::Limited => "limited",
            Self::Paused => "paused",
        }
    }
}

/// Copies of blobs that the catalog has never known as a version. They are kept for some time, because the catalog may
/// have been reset to an older state without anyone noticing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SetAside {
    /// How many there are.
    pub copies: u64,
    /// How many bytes they use.
    pub bytes: u64,
}

/// Copies on data servers that were stored with another catalog, as far as they were counted. The text says what to do
/// if that catalog is lost. If another cluster uses it, there is nothing to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForeignCopies(NonZeroU64);

impl ForeignCopies {
    /// This many copies; `None` if there are none.
    #[must_use]
    pub const fn new(number: u64) -> Option<Self> {
        match NonZeroU64::new(number) {
            Some(number) => Some(Self(number)),
            None => None,
        }
    }

    /// How many there are at least.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.0.get()
    }
}

impl fmt::Display for ForeignCopies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let copies = if self.number() == 1 { "copy" } else { "copies" };
        write!(
            f,
            "the data servers hold data of another catalog (at least {} {copies}): if that catalog is lost, `lode \
             catalog recover` brings back its objects",
            self.0
        )
    }
}

/// Counters of the upkeep since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UpkeepCounters {
    /// New copies made.
    pub copies_made: u64,
    /// Bytes in these copies.
    pub bytes_copied: u64,
    /// Copies that could not be made.
    pub copies_failed: u64,
    /// Superfluous copies removed.
    pub copies_retired: u64,
    /// Copies of garbage removed.
    pub garbage_removed: u64,
    /// Objects deleted because a lifecycle rule said so.
    pub objects_expired: u64,
    /// Old versions and delete markers removed because a lifecycle rule said so.
    pub versions_expired: u64,
    /// Unfinished uploads removed because a lifecycle rule said so, or because their bucket was deleted.
    pub uploads_expired: u64,
}

/// What one pass over all buckets with lifecycle rules has done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LifecyclePass {
    /// Counts the passes of this server from 1. 0: there was none yet.
    pub number: u64,
    /// The buckets that have rules.
    pub buckets: u64,
    /// Objects deleted.
    pub objects: u64,
    /// Old versions and delete markers removed.
    pub versions: u64,
    /// Uploads aborted.
    pub uploads: u64,
    /// Removals that failed. The next pass tries them again.
    pub failed: u64,
    /// Whether everything that was due was removed.
    pub is_complete: bool,
}

/// What a background task of this API server does.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TaskStatus {
    pub name: &'static str,
    pub state: TaskState,
    /// When it goes on, unless it waits for an answer or an event. This may be in the past.
    pub due: Option<Instant>,
    /// How far it has come, as text for people.
    pub progress: Option<String>,
    /// When and how one of its requests has last failed. It may have succeeded since.
    pub last_error: Option<(Instant, String)>,
}

/// Whether a task works.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum TaskState {
    Idle,
    Running,
    /// It waits until the catalog can be relied on.
    Blocked,
}

impl TaskState {
    /// The name in lower case.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Running => "running",
            Self::Blocked => "blocked",
        }
    }
}
