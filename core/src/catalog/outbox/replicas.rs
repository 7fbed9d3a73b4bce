//! The queues of [replicas](crate::catalog::replica).
//!
//! Each replication rule has three queues, its [lanes](Lane). An entry says what has happened to one object key. [`stored`] has
//! the text of an entry.
//!
//! A *scan* compares the bucket with the target's bucket, and queues the keys that differ. It makes up for events that were lost.

#[cfg(test)]
mod format_tests;
pub(super) mod procedures;
mod stored;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::queue::{Backlog, Lane};
use crate::base::time::WallTime;
use crate::catalog::replica::ReplicaProgress;
use crate::catalog::replica::rule::Replica;
use crate::catalog::target::TargetId;
use crate::object::Bucket;
use crate::object::origin::Site;

/// The setting with the [feeds](Feed) of a bucket.
pub const REPLICAS: &str = "replicas";

/// What commits and reads must know about a replication rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Feed {
    pub id: TargetId,
    pub prefix: String,
    /// The ID of the target's bucket, if the target is a Lode store.
    pub site: Option<Site>,
}

/// What is known about the latest event of a key. When two changes are merged, the greater value counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LatestEvent {
    /// A scan has found the key, and no events were lost.
    #[default]
    None,
    /// A scan has found the key, and its event may be among those that were lost.
    Lost,
    At(WallTime),
}

impl LatestEvent {
    /// The time that is stored, and compared with the times of writes at the target. A lost event may be of any age. So it counts as
    /// the oldest possible one, and outweighs nothing that others have written there.
    pub(crate) const fn time(self) -> Option<WallTime> {
        match self {
            Self::None => None,
            Self::Lost => Some(WallTime::EPOCH),
            Self::At(time) => Some(time),
        }
    }

    fn from_time(time: Option<WallTime>) -> Self {
        match time {
            None => Self::None,
            Some(time) if time == WallTime::EPOCH => Self::Lost,
            Some(time) => Self::At(time),
        }
    }

    /// Whether an event has really been seen.
    pub(crate) const fn is_known(self) -> bool {
        matches!(self, Self::At(_))
    }
}

/// What has happened to a key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Change {
    pub key: String,
    pub latest: LatestEvent,
    /// Whether a version was written, or brought back by an undo.
    pub is_written: bool,
    /// Whether the object was deleted, with or without a delete marker. Removals of single versions are in `removed`.
    pub is_deleted: bool,
    /// The ids of the versions whose tags or locks have changed, and of those that were removed.
    pub changed: BTreeSet<String>,
    pub removed: BTreeSet<String>,
    /// Whether a removed version had an origin. Its ID is then from another store, and says nothing about the order of versions.
    pub was_imported: bool,
    /// About how much there is to copy.
    pub bytes: u64,
    /// Whether more may have happened. A scan finds that out when the key no longer fails.
    pub needs_scan: bool,
    /// Why the key has failed.
    pub error: Option<String>,
    /// The ids of the versions that the target has refused, with its reasons.
    pub refused: BTreeMap<String, String>,
    /// How many attempts in a row have ended in a refusal, and when the last one did.
    pub refusals: u64,
    pub refused_at: Option<WallTime>,
    /// Whether the operator has agreed that the target loses what this store lacks of the key.
    pub is_confirmed: bool,
    /// Whether an earlier attempt found something to remove at the target, and left it to a later event. This entry checks that
    /// there was such an event. If not, a scan counts the removal for the operator.
    pub is_recheck: bool,
}

/// What one snapshot of the catalog says about a replica and one of its keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sight {
    /// The catalog's ID. If the replica's progress names another one, the queues were lost in a recovery.
    pub catalog: u64,
    pub is_stale: bool,
    /// Whether a recovery may have left out objects that are still on the data servers.
    pub may_lack_objects: bool,
    /// The text of its [`ReplicaProgress`].
    pub record: Option<String>,
    /// For each [`Lane`], the sequence of some entry of the key.
    pub entries: [Option<u64>; 3],
}

/// A request about the queues of one replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicaRequest {
    /// Reads the first entries from this sequence on.
    Read { lane: Lane, from: u64, limit: usize },
    /// Reads the [`Sight`] for this object key.
    Look { key: String },
    /// Removes entries, and adds others: as failed if they have an error, and else as found. Those with the sequence 0 get one.
    Settle { done: Vec<(Lane, u64)>, new: Vec<(u64, WallTime, Change)> },
    /// Empties the queues, unless the replica still has its [`ReplicaProgress`].
    Clear,
}

/// What an API server has last found out about a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaReport {
    pub id: TargetId,
    /// `None` if a recovery could not decrypt it.
    pub rule: Option<Arc<Replica>>,
    pub progress: ReplicaProgress,
    /// For each [`Lane`].
    pub backlogs: [Option<Backlog>; 3],
    /// Whether it lacks its rule or its bucket.
    pub is_stopped: bool,
    /// Why it makes no progress.
    pub error: Option<String>,
    /// When this was read, by the clock of the catalog.
    pub time: WallTime,
}

impl Change {
    /// Adds another change of the same key, without its error and its count of refusals.
    pub(crate) fn merge(&mut self, other: Self) {
        self.latest = self.latest.max(other.latest);
        self.was_imported |= other.was_imported;
        self.is_written |= other.is_written;
        self.is_deleted |= other.is_deleted;
        self.needs_scan |= other.needs_scan;
        self.is_confirmed |= other.is_confirmed;
        self.is_recheck |= other.is_recheck;
        self.refused.extend(other.refused);
        self.changed.extend(other.changed);
        self.removed.extend(other.removed);
        self.key = other.key;
        self.bytes = self.bytes.max(other.bytes);
    }
}

impl Sight {
    pub(crate) fn progress(&self) -> Option<ReplicaProgress> {
        ReplicaProgress::from_json(&self.record.as_ref()?.parse().ok()?).ok()
    }
}

impl ReplicaReport {
    #[must_use]
    pub const fn bucket(&self) -> &Bucket {
        &self.progress.bucket
    }

    #[must_use]
    pub fn url(&self) -> &str {
        &self.progress.url
    }

    pub(crate) fn count(&self, lane: Lane) -> u64 {
        self.backlogs[lane as usize].map_or(0, |backlog| backlog.events)
    }

    /// How many changes wait, without the keys that have failed.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        self.count(Lane::Changes) + self.count(Lane::Found)
    }

    /// How many keys have failed.
    #[must_use]
    pub fn failed(&self) -> u64 {
        self.count(Lane::Failed)
    }

    /// How many removals at the target the last scan has held back for the operator's confirmation.
    #[must_use]
    pub const fn held_removals(&self) -> u64 {
        self.progress.held
    }

    /// Whether a scan is running or due.
    #[must_use]
    pub fn is_scanning(&self) -> bool {
        self.progress.open_since().is_some()
    }

    pub(crate) fn oldest(&self) -> Option<WallTime> {
        self.backlogs.iter().flatten().map(|backlog| backlog.oldest).chain(self.progress.open_since()).min()
    }

    /// The age of the oldest change, failed key or open scan.
    #[must_use]
    pub fn lag_seconds(&self) -> u64 {
        self.oldest().map_or(0, |oldest| self.time.as_millis().saturating_sub(oldest.as_millis()) / 1000)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::stored::digest;
    use super::*;

    proptest! {
        #[test]
        fn any_change_can_be_stored_and_found(key in "(?s).{1,9}\\x00?", id in ".{1,5}", is_written: bool, bytes: u64) {
            let change = Change { key, is_written, removed: [id.clone()].into(), bytes, error: Some(id), ..Change::default() };
            let refused = change.removed.iter().filter(|_| is_written).map(|id| (id.clone(), change.key.clone())).collect();
            let change = Change { refused, refusals: bytes % 2, is_confirmed: bytes % 3 == 1, is_recheck: bytes % 5 == 1, ..change };
            let entry = change.entry(1, WallTime::EPOCH);
            prop_assert!(!entry.notice.contains('\0') && entry.notice[..16] == digest(&change.key));
            prop_assert_eq!(Change::from_entry(&entry), Some(change));
        }
    }
}
