//! Decides whether a version may be removed permanently.
//!
//! Each catalog gathers the [`Facts`] in the transaction of the removal, and asks [`Remover::refusal`]. A *tombstone* is the
//! version that records a DELETE.

use super::interface::{Answer, VersionAnswer};
use super::lock;
use super::record::VersionRecord;
use crate::base::time::WallTime;
use crate::object::ObjectPath;

/// Who wants a version removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remover {
    Client,
    /// A client that bypasses Object Lock retention in governance mode.
    Governor,
    /// A lifecycle rule. It may remove only versions whose removal does not change the key's current object.
    Lifecycle,
}

/// What a catalog knows about the version that is to be removed.
#[derive(Debug, Clone, Copy)]
pub struct Facts {
    /// See [`Remover::is_locked_out`].
    pub is_locked: bool,
    pub is_tombstone: bool,
    /// Whether Object Lock is enabled for the bucket.
    pub bucket_has_locks: bool,
    /// Whether a recovery may have left out objects that are still on the data servers.
    pub may_lack_objects: bool,
    /// Whether the catalog is older than the data on the disks. This and the following fields matter only for lifecycle rules.
    pub is_stale: bool,
    /// Whether the key has no later version.
    pub is_current: bool,
    /// Whether any version of the key is an object. This matters only if the version is current.
    pub has_objects: bool,
}

impl Remover {
    /// Whether the version's lock keeps this remover from removing it.
    #[must_use]
    pub fn is_locked_out(self, path: &ObjectPath, record: &VersionRecord, now: WallTime) -> bool {
        let bypasses_governance = self == Self::Governor;
        lock::of_version(path, record)
            .is_some_and(|lock| !lock.allows_removal(record.written, now, bypasses_governance))
    }

    /// The answer to give if the version must stay; `None` if it may be removed.
    #[must_use]
    pub fn refusal(self, facts: Facts) -> Option<Answer> {
        // A lock can be recorded in a note, which is an object in a hidden bucket. The catalog may lack that one too.
        let may_lack_lock = facts.may_lack_objects && facts.bucket_has_locks && !facts.is_tombstone;
        let may_be_locked = facts.is_locked || may_lack_lock;
        match self {
            Self::Client | Self::Governor => may_be_locked.then_some(Answer::Locked),
            Self::Lifecycle => {
                // Removing a current tombstone would bring back an older object, even one that the catalog lacks.
                let may_change_current_object = facts.is_current && (facts.has_objects || facts.may_lack_objects);
                let must_stay = may_be_locked || facts.is_stale || may_change_current_object;
                // For a lifecycle rule this is no error. The answer only says that nothing was removed.
                must_stay.then_some(Answer::Version(VersionAnswer::Removed(None)))
            }
        }
    }
}
