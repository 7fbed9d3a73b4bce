//! Locks in the in-memory catalog.

use alloc::vec::Vec;

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::{CatalogAnswer, LockChange, LockRequest, State, VersionRecord, lock, uploads};
use crate::object::{BlobId, ObjectPath, Retention, Version};

impl Catalog {
    pub(super) fn lock(&mut self, now: WallTime, request: &LockRequest) -> CatalogAnswer {
        match request {
            LockRequest::Change { path, version, change, bypasses } => {
                self.change_lock(now, path, *version, *change, *bypasses)
            }
            LockRequest::Remove { path, version } => self.remove_unless_locked(now, path, *version, true),
        }
    }

    fn change_lock(
        &mut self,
        now: WallTime,
        path: &ObjectPath,
        version: Version,
        change: LockChange,
        bypasses: bool,
    ) -> CatalogAnswer {
        let record = self.keys.get_mut(path).and_then(|versions| versions.kept.get_mut(&version));
        let Some(VersionRecord { state: State::Object(stored), written, .. }) = record else {
            return CatalogAnswer::NoSuchVersion;
        };
        match change.apply(stored.metadata.properties(), *written, now, bypasses) {
            Ok(properties) => {
                stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
                CatalogAnswer::Done
            }
            Err(refused) => refused,
        }
    }

    /// `bypasses` says that a retention in governance mode does not count.
    pub(super) fn remove_unless_locked(
        &mut self,
        now: WallTime,
        path: &ObjectPath,
        version: Version,
        bypasses: bool,
    ) -> CatalogAnswer {
        let record = self.keys.get(path).and_then(|versions| versions.kept.get(&version));
        let lock = record.and_then(|record| Some((lock::of_version(path, record)?, record.written)));
        let is_object = record.is_some_and(|record| record.state != State::Tombstone);
        if lock.is_some_and(|(lock, written)| !lock.allows_removal(written, now, bypasses))
            || (is_object && self.keeps_all(path))
        {
            return CatalogAnswer::Locked;
        }
        self.remove_version(now, path, version)
    }

    /// Whether the catalog may lack notes about locks in this bucket.
    fn keeps_all(&self, path: &ObjectPath) -> bool {
        self.clearing.holds_pieces && self.buckets.lock_of(&path.bucket).is_some()
    }

    /// Whether lifecycle rules must leave this version.
    pub(super) fn must_stay(&self, now: WallTime, path: &ObjectPath, record: &VersionRecord) -> bool {
        is_locked(now, path, record) || (record.state != State::Tombstone && self.keeps_all(path))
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
    lock::kept_until(path, record).is_some_and(|until| until > now)
}
