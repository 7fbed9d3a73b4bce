//! Locks in the in-memory catalog.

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
            LockRequest::Remove { path, version } => self.remove_for(now, path, *version, Remover::Governor),
        }
    }

    fn change_lock(
        &mut self,
        now: WallTime,
        path: &ObjectPath,
        version: Version,
        change: LockChange,
        bypasses: bool,
    ) -> Answer {
        let record = self.keys.get_mut(path).and_then(|versions| versions.kept.get_mut(&version));
        let Some(VersionRecord { state: State::Object(stored), written, .. }) = record else {
            return Answer::NoSuchVersion;
        };
        match change.apply(stored.metadata.properties(), *written, now, bypasses) {
            Ok(properties) => {
                stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
                Answer::Done
            }
            Err(refused) => refused,
        }
    }

    pub(super) fn remove_for(&mut self, now: WallTime, path: &ObjectPath, version: Version, by: Remover) -> Answer {
        let found = self.keys.get(path).and_then(|versions| Some((&versions.kept, versions.kept.get(&version)?)));
        let Some((all, record)) = found else { return Answer::Version(VersionAnswer::Removed(None)) };
        let facts = Facts {
            is_locked: by.is_locked_out(path, record, now),
            is_tombstone: record.state == State::Tombstone,
            bucket_has_locks: self.buckets.lock_of(&path.bucket).is_some(),
            may_lack_objects: self.clearing.may_lack_objects,
            is_stale: self.status.is_stale,
            is_current: all.keys().next_back() == Some(&version),
            has_objects: all.values().any(|record| record.state != State::Tombstone),
        };
        by.refusal(facts).unwrap_or_else(|| self.remove_version(now, path, version))
    }

    /// Whether the catalog may lack notes about locks in this bucket.
    fn keeps_all(&self, path: &ObjectPath) -> bool {
        self.clearing.may_lack_objects && self.buckets.lock_of(&path.bucket).is_some()
    }

    /// How many old versions of this object are kept, in a bucket with this retention.
    pub(super) fn kept_of(&self, path: &ObjectPath, retention: Retention) -> Retention {
        if self.keeps_all(path) { Retention::Unlimited } else { uploads::retention_of(path, retention) }
    }

    /// Removes the notes about a version that was removed.
    pub(super) fn remove_notes(&mut self, now: WallTime, blob: BlobId) {
        for path in lock::notes_about(blob) {
            let notes = self.keys.get(&path).into_iter().flat_map(|versions| versions.kept.keys().copied());
            for version in notes.collect::<Vec<_>>() {
                let _collected_later = self.remove_version(now, &path, version);
            }
        }
    }
}

/// Whether the version must stay, whatever the bucket keeps.
pub(super) fn is_locked(now: WallTime, path: &ObjectPath, record: &VersionRecord) -> bool {
    Remover::Client.is_locked_out(path, record, now)
}
