//! Decides whether this store is known to have deleted something that its replication target still has.
//!
//! It is not enough that an object is missing here. The store may have been restored from a snapshot, or another store may use the
//! same target. In both cases, the target's copy may be the only one. So a removal needs evidence: a tombstone in the catalog, an
//! event, or the bucket's limit on old versions.
//!
//! The evidence is compared with the copy's [origin](crate::object::origin), which records the number and the time that the version
//! had here. Version numbers count up with each write. In comparisons, `None` is less than any number or time.

use alloc::string::String;
use alloc::vec::Vec;

use super::KeyEvents;
use super::plan::{Planner, Removal, original_time};
use crate::base::time::WallTime;
use crate::object::Version;
use crate::s3::client::{BoxFuture, Error, Listed};

/// Gives replication access to what the source's catalog knows, but the S3 API does not show.
pub(crate) trait Ledger: Send + Sync {
    fn read<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<KeyRecord, Error>>;

    /// Stores the names of the features that some copies lack, such as `tags`.
    fn record_omissions(&self, names: Vec<String>) -> BoxFuture<'_, Result<(), Error>>;

    /// Stores why a version gets no copy. Once a newer version is at the target, the histories no longer show the reason.
    fn record_skip<'a>(&'a self, version: &'a Listed, reason: &'a Error) -> BoxFuture<'a, Result<(), Error>>;
}

/// What the source's catalog knows about one object key.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KeyRecord {
    /// The key's latest version, if that is a deletion.
    pub(crate) tombstone: Option<Tombstone>,
    /// Whether a change that still waits in the replication queue may explain a removal.
    pub(crate) is_queued: bool,
    /// Whether the bucket has a limit on old versions, which removes them without events.
    pub(crate) limits_versions: bool,
}

/// The catalog's record of a deletion.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tombstone {
    pub(crate) number: Version,
    pub(crate) time: WallTime,
}

impl KeyEvents {
    /// Whether an event may have removed the version with this number, or a later one.
    pub(super) fn has_removed_since(&self, number: Option<Version>) -> bool {
        self.removed.iter().any(|id| match id.parse::<Version>() {
            Ok(removed) if !self.was_imported => Some(removed) >= number,
            // An imported ID, or one that is not a number, says nothing about the order.
            Ok(_) | Err(_) => true,
        })
    }
}

impl Planner<'_> {
    /// Whether there is evidence that the source has deleted the original. `source` is the key's history there.
    pub(super) fn is_known_removal(&self, removal: &Removal<'_>, source: &[Listed], record: &KeyRecord) -> bool {
        let events = self.events;
        let copy = removal.copy();
        // The numbers of another source cannot be compared with ours.
        let number = match &copy.origin {
            Some(origin) if self.is_from_source(copy) => origin.number,
            Some(_) | None => None,
        };
        if let Removal::Version { id, .. } = removal {
            let is_older_than_all = source.first().is_some_and(|oldest| number < oldest.number);
            let is_removed_by_limit = record.limits_versions && is_older_than_all;
            return is_removed_by_limit || events.removed.contains(*id);
        }
        // A restored store uses version numbers again. So a deletion with a lower number was about an older object.
        let follows_copy = |tombstone: Tombstone| Some(tombstone.number) > number;
        if record.tombstone.is_some_and(|tombstone| follows_copy(tombstone) && tombstone.time >= original_time(copy)) {
            return true;
        }
        let has_event = events.latest.is_known();
        // Without a number, only the time can show that the event came after the copy was written.
        let may_concern_copy = number.is_some() || events.latest.time() >= Some(original_time(copy));
        let is_deleted = events.is_deleted && record.tombstone.is_none_or(follows_copy);
        has_event && may_concern_copy && (is_deleted || events.has_removed_since(number))
    }
}
