//! Object Lock in the in-memory catalog: changes the locks of versions, and removes versions unless a lock forbids it.

use alloc::vec::Vec;

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, VersionAnswer};
use crate::catalog::lock::request::LockRequest;
use crate::catalog::lock::{self, LockChange};
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::removal::{Facts, Remover};
use crate::catalog::uploads;
use crate::object::{BlobId, ObjectPath, Retention, Version};

impl Catalog {
    pub(super) fn lock(&mut self, now: WallTime, request: &LockRequest) -> Answer {
        match request {
            LockRequest::Change { path, version, change, bypasses } => {
                self.change_lock(now, path, *version, *change, *bypasses)
            }
            LockRequest::Remove { path, version } => self.remove_if_allowed(now, path, *version, Remover::Governor),
        }
    }

    fn change_lock(
        &mut self,
        now: WallTime,
        path: &ObjectPath,
        version: Version,
        change: LockChange,
        bypasses_governance: bool,
    ) -> Answer {
        let record = self.keys.get_mut(path).and_then(|versions| versions.kept.get_mut(&version));
        let Some(VersionRecord { state: State::Object(stored), written, .. }) = record else {
            return Answer::NoSuchVersion;
        };
        match change.apply_to(stored.metadata.properties(), *written, now, bypasses_governance) {
            Ok(properties) => {
                stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
                Answer::Done
            }
            Err(refused) => refused,
        }
    }

    /// Removes a version, if this remover may do so.
    pub(super) fn remove_if_allowed(
        &mut self,
        now: WallTime,
        path: &ObjectPath,
        version: Version,
        by: Remover,
    ) -> Answer {
        let nothing_removed = || Answer::Version(VersionAnswer::Removed(None));
        let Some(versions) = self.keys.get(path) else { return nothing_removed() };
        let Some(record) = versions.kept.get(&version) else { return nothing_removed() };
        // All catalogs gather the same facts, and leave the decision to `Remover::refusal`.
        let facts = Facts {
            is_locked: by.is_locked_out(path, record, now),
            is_tombstone: record.state == State::Tombstone,
            bucket_has_locks: self.buckets.lock_of(&path.bucket).is_some(),
            may_lack_objects: self.clearing.may_lack_objects,
            is_stale: self.status.is_stale,
            is_current: versions.kept.keys().next_back() == Some(&version),
            has_objects: versions.kept.values().any(|record| record.state != State::Tombstone),
        };
        by.refusal(facts).unwrap_or_else(|| self.remove_version(now, path, version))
    }

    /// How many old versions of this object are kept, in a bucket with this retention.
    pub(super) fn effective_retention(&self, path: &ObjectPath, retention: Retention) -> Retention {
        // A catalog that lacks objects may lack the note that locks a version, so it keeps all versions.
        let may_lack_locks = self.clearing.may_lack_objects && self.buckets.lock_of(&path.bucket).is_some();
        if may_lack_locks { Retention::Unlimited } else { uploads::retention_of(path, retention) }
    }

    /// Removes the notes about the removed version with this blob. Notes are hidden objects in which earlier releases recorded
    /// changes of a version's lock or tags.
    pub(super) fn remove_notes(&mut self, now: WallTime, blob: BlobId) {
        for path in lock::notes_about(blob) {
            let versions: Vec<_> = self.records_of(&path).map(|note| note.version).collect();
            for version in versions {
                let _collected_later = self.remove_version(now, &path, version);
            }
        }
    }
}

/// Whether the version must stay, whatever the bucket keeps.
pub(super) fn is_locked(now: WallTime, path: &ObjectPath, record: &VersionRecord) -> bool {
    Remover::Client.is_locked_out(path, record, now)
}
