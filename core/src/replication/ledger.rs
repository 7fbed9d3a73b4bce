//! Decides whether this store is known to have deleted what a replication target still has.
//!
//! It is not enough that an object is missing here. The store may have been restored from a snapshot, or another store may use the
//! same target. In both cases, the target's copy may be the only one.

use alloc::string::String;
use alloc::vec::Vec;

use super::News;
use super::plan::{Planner, Removal, time_of};
use crate::base::time::WallTime;
use crate::object::Version;
use crate::s3::client::{BoxFuture, Error, Listed};

/// What the source's catalog knows beyond S3.
pub(crate) trait Ledger: Send + Sync {
    fn read<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<KeyRecord, Error>>;

    /// Stores the names of what some copies lack.
    fn record_omissions(&self, names: Vec<String>) -> BoxFuture<'_, Result<(), Error>>;

    /// Stores why a version gets no copy. Once a newer version is at the target, the histories no longer show that.
    fn record_skip<'a>(&'a self, version: &'a Listed, reason: &'a Error) -> BoxFuture<'a, Result<(), Error>>;
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KeyRecord {
    /// The key's latest version, if that is a deletion.
    pub(crate) tombstone: Option<Tombstone>,
    /// Whether a queued change may explain a removal.
    pub(crate) is_queued: bool,
    /// Whether the bucket has a limit on old versions, which removes them without events.
    pub(crate) limits_versions: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Tombstone {
    pub(crate) number: Version,
    pub(crate) time: WallTime,
}

impl News {
    /// Whether an event has removed the version with this number, or a later one. Other ids than numbers have no order, and count.
    pub(super) fn has_removed(&self, number: Option<Version>) -> bool {
        let reaches = |id: &str| id.parse::<Version>().ok().is_none_or(|removed| Some(removed) >= number);
        self.removed.iter().any(|id| self.was_imported || reaches(id))
    }
}

impl Planner<'_> {
    pub(super) fn is_known_removal(&self, removal: &Removal<'_>, source: &[Listed], record: &KeyRecord) -> bool {
        let news = self.news;
        let copy = removal.copy();
        let number = copy.origin.as_ref().filter(|_| self.is_ours(copy)).and_then(|origin| origin.number);
        if let Removal::Version { id, .. } = removal {
            let is_trimmed = record.limits_versions && source.first().is_some_and(|oldest| number < oldest.number);
            return is_trimmed || news.removed.contains(*id);
        }
        // A restored store uses version numbers again. So a deletion with a lower number was about an older object.
        let follows_copy = |tombstone: Tombstone| Some(tombstone.number) > number;
        if record.tombstone.is_some_and(|tombstone| follows_copy(tombstone) && tombstone.time >= time_of(copy)) {
            return true;
        }
        let has_event = news.time > Some(WallTime::EPOCH) && (number.is_some() || news.time >= Some(time_of(copy)));
        let is_deleted = news.is_deleted && record.tombstone.is_none_or(follows_copy);
        has_event && (is_deleted || news.has_removed(number))
    }
}
