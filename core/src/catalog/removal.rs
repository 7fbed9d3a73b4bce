//! The rule whether a version may be removed for good. Each catalog gathers the facts in the transaction of the removal.

use super::interface::{Answer, VersionAnswer};
use super::lock;
use super::record::VersionRecord;
use crate::base::time::WallTime;
use crate::object::ObjectPath;

/// Who wants a version removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remover {
    Client,
    /// A client for whom a retention in governance mode does not count.
    Governor,
    Lifecycle,
}

/// What a catalog knows of a version.
#[derive(Debug, Clone, Copy)]
pub struct Facts {
    /// See [`Remover::is_locked_out`].
    pub is_locked: bool,
    pub is_tombstone: bool,
    pub bucket_has_locks: bool,
    pub may_lack_objects: bool,
    /// This and the rest matter only for lifecycle rules.
    pub is_stale: bool,
    /// Whether its key has no later version.
    pub is_current: bool,
    /// Whether its key has more than tombstones. This matters only if it is current.
    pub has_objects: bool,
}

impl Remover {
    /// Whether the lock of a version holds against this remover.
    #[must_use]
    pub fn is_locked_out(self, path: &ObjectPath, record: &VersionRecord, now: WallTime) -> bool {
        lock::of_version(path, record)
            .is_some_and(|lock| !lock.allows_removal(record.written, now, self == Self::Governor))
    }

    /// The answer if the version must stay.
    #[must_use]
    pub fn refusal(self, facts: Facts) -> Option<Answer> {
        // A catalog that lacks objects may lack the note about a lock, or the version that a tombstone hides.
        let may_be_locked =
            facts.is_locked || (facts.may_lack_objects && facts.bucket_has_locks && !facts.is_tombstone);
        let may_be_missed = facts.is_stale || (facts.is_current && (facts.has_objects || facts.may_lack_objects));
        match self {
            Self::Client | Self::Governor => may_be_locked.then_some(Answer::Locked),
            Self::Lifecycle => {
                (may_be_locked || may_be_missed).then_some(Answer::Version(VersionAnswer::Removed(None)))
            }
        }
    }
}
