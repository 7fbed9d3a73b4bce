//! What the in-memory catalog removes later: parts of dead uploads, and old versions that a bucket no longer keeps.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::convert::Infallible;
use core::time::Duration;

use super::{At, Catalog, Versions};
use crate::base::time::WallTime;
use crate::catalog::clearing::{Budget, Queue, Status, Step, Tables, remove_due_at_once};
use crate::catalog::history;
use crate::catalog::interface::Answer;
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::uploads::id::UploadId;
use crate::catalog::uploads::single::is_single;
use crate::catalog::uploads::table::Upload;
use crate::catalog::uploads::{NeededUpload, OfUpload, parts_prefix, upload_path};
use crate::object::{BlobId, Bucket, Key, ObjectPath, Version};

/// What may have to be removed, and what must stay.
#[derive(Debug, Clone, Default)]
pub(super) struct Clearing {
    /// Which blobs refer to parts of an upload. Each is the manifest of an object.
    references: BTreeSet<(UploadId, BlobId)>,
    /// Uploads that may be dead.
    pub(super) uploads: BTreeSet<UploadId>,
    /// [Single](crate::catalog::uploads::single) uploads that no object has referred to yet.
    unfinished: BTreeSet<UploadId>,
    /// Dead uploads, and until when their parts stay.
    dead: BTreeMap<UploadId, WallTime>,
    /// Buckets that keep fewer versions than before, and the last key that was looked at.
    buckets: BTreeMap<Bucket, Option<Key>>,
    /// On which day the buckets with locks were last added to them.
    day_of_locks: Option<u64>,
    /// Whether the catalog may lack objects that refer to parts.
    pub(super) may_lack_objects: bool,
}

impl Clearing {
    /// A version was added.
    pub(super) fn added(&mut self, record: &VersionRecord) {
        self.references.extend(uploads_of(&record.state).into_iter().map(|upload| (upload, record.blob)));
    }

    /// A version was removed.
    pub(super) fn removed(&mut self, path: &ObjectPath, record: &VersionRecord) {
        for upload in uploads_of(&record.state) {
            self.references.remove(&(upload.clone(), record.blob));
            self.uploads.insert(upload);
        }
        if let Some(OfUpload::Itself(upload)) = OfUpload::at(path) {
            self.uploads.insert(upload);
        }
    }

    pub(super) fn forget_references(&mut self, blob: BlobId) {
        self.references.retain(|(_, of)| *of != blob);
    }

    /// A version was restored. The upload that it belongs to may have ended before.
    pub(super) fn restored(&mut self, path: &ObjectPath) {
        if let Some(OfUpload::Itself(upload) | OfUpload::Part(upload)) = OfUpload::at(path) {
            self.uploads.insert(upload);
        }
    }

    /// A write that depends on these uploads has succeeded.
    pub(super) fn note_unfinished(&mut self, needed: &[NeededUpload]) {
        for needed in needed {
            match needed.is_unfinished_then() {
                Some(true) => _ = self.unfinished.insert(needed.upload().clone()),
                Some(false) => _ = self.unfinished.remove(needed.upload()),
                None => {}
            }
        }
    }

    /// The bucket keeps fewer versions than before.
    pub(super) fn keeps_fewer(&mut self, bucket: &Bucket) {
        self.buckets.insert(bucket.clone(), None);
    }

    pub(super) fn forget_bucket(&mut self, bucket: &Bucket) {
        self.buckets.remove(bucket);
    }

    pub(super) fn is_referred_to(&self, upload: &UploadId) -> bool {
        self.references
            .range((upload.clone(), BlobId::from_bytes([0; 16]))..)
            .next()
            .is_some_and(|(of, _)| of == upload)
    }
}

fn uploads_of(state: &State) -> Vec<UploadId> {
    let State::Object(stored) = state else { return Vec::new() };
    stored.metadata.properties().pieces().map(|extents| extents.uploads().to_vec()).unwrap_or_default()
}

impl Catalog {
    /// Whether all of these uploads are in the necessary state.
    pub(super) fn are_met(&self, needed: &[NeededUpload]) -> bool {
        needed
            .iter()
            .all(|needed| needed.is_met(self.is_there(needed.upload()), self.clearing.is_referred_to(needed.upload())))
    }

    /// See [`NeededUpload::is_met`].
    fn is_there(&self, upload: &UploadId) -> bool {
        let versions = upload_path(upload).and_then(|path| self.keys.get(&path));
        let has_marker = versions.and_then(Versions::current).is_some_and(|current| current.state != State::Tombstone);
        self.uploads.get(upload).map_or(has_marker, Upload::is_open) || self.clearing.unfinished.contains(upload)
    }

    /// Whether this is a part of an upload that the catalog knows to be dead. Its key may have been forgotten.
    pub(super) fn is_part_of_the_dead(&self, path: &ObjectPath) -> bool {
        let Some(OfUpload::Part(upload)) = OfUpload::at(path) else { return false };
        let was_there = upload_path(&upload).is_some_and(|path| self.keys.contains_key(&path));
        was_there && !self.is_there(&upload) && !self.clearing.is_referred_to(&upload)
    }

    /// The parts of uploads that are found dead stay for `parts_after`.
    pub(super) fn clear(&mut self, now: WallTime, limit: usize, parts_after: Duration) -> Answer {
        let Ok(answer) = remove_due_at_once(&mut At { catalog: self, now }, now, limit, parts_after);
        answer
    }

    /// Removes parts of a dead upload.
    fn clear_parts(&mut self, now: WallTime, upload: &UploadId, left: &mut usize) {
        let prefix = parts_prefix(upload);
        let is_part = |path: &ObjectPath| path.bucket == Bucket::uploads() && path.key.as_str().starts_with(&prefix);
        let parts: Vec<ObjectPath> = self.keys.keys().filter(|path| is_part(path)).cloned().collect();
        let versions = |path: &ObjectPath| {
            let kept = self.keys.get(path).into_iter().flat_map(|versions| versions.kept.keys());
            kept.map(|version| (path.clone(), *version)).collect::<Vec<_>>()
        };
        let all: Vec<_> = parts.iter().flat_map(versions).collect();
        self.remove_all(now, all, left);
        // The numbers of their versions need not be remembered: nothing is written to a dead upload. A single one leaves
        // no other trace.
        if *left == 0 || is_single(upload) {
            return;
        }
        parts.iter().for_each(|path| _ = self.keys.remove(path));
        if let Some(trace) = upload_path(upload).filter(|trace| self.buckets.get(&trace.bucket).is_some()) {
            self.keys.entry(trace).or_insert_with(|| Versions { last: Version::FIRST, kept: BTreeMap::new() });
        }
    }

    /// Removes versions that the bucket no longer keeps, from the key after this one on. Returns whether all are gone.
    fn clear_old_versions(&mut self, now: WallTime, bucket: &Bucket, after: Option<Key>, left: &mut usize) -> bool {
        let Some(kept) = self.buckets.get(bucket) else { return true };
        let of_bucket = self.keys.iter().filter(|(path, _)| path.bucket == *bucket && Some(&path.key) > after.as_ref());
        let surplus = of_bucket
            .map(|(path, versions)| (path.clone(), versions.surplus(now, path, self.kept_of(path, kept.retention))));
        for (path, surplus) in surplus.collect::<Vec<_>>() {
            let versions = surplus.into_iter().map(|version| (path.clone(), version)).collect();
            self.remove_all(now, versions, left);
            if *left == 0 {
                // This key may have more.
                return false;
            }
            self.clearing.buckets.insert(bucket.clone(), Some(path.key));
        }
        true
    }

    /// Removes as many of these versions as are left to remove.
    fn remove_all(&mut self, now: WallTime, all: Vec<(ObjectPath, Version)>, left: &mut usize) {
        for (path, version) in all.into_iter().take(*left) {
            if self.readers(now, &path.bucket).is_some() {
                self.execute(now, &history::removal_by_limit(&path, version));
                *left -= 1;
                continue;
            }
            let removed = self.keys.get_mut(&path).and_then(|versions| versions.kept.remove(&version));
            if let Some(record) = removed {
                let _collected_later = self.becomes_garbage(now, &record);
            }
            *left -= 1;
        }
    }
}

impl Tables for At<'_> {
    type Error = Infallible;

    async fn begin(&mut self) -> Result<bool, Infallible> {
        Ok(self.catalog.status.is_stale)
    }

    async fn forget_uploads(&mut self, before: WallTime, limit: usize) -> Result<usize, Infallible> {
        let has_ended = |_: &UploadId, upload: &mut Upload| upload.ended.is_some_and(|ended| ended < before);
        Ok(self.catalog.uploads.extract_if(.., has_ended).take(limit).count())
    }

    async fn queue_buckets_with_locks(&mut self, day: u64) -> Result<(), Infallible> {
        let Catalog { clearing, buckets, .. } = &mut *self.catalog;
        if clearing.day_of_locks.replace(day) != Some(day) {
            for bucket in buckets.with_locks_and_limit() {
                clearing.buckets.entry(bucket).or_insert(None);
            }
        }
        Ok(())
    }

    async fn first(&mut self, queue: &Queue) -> Result<Option<UploadId>, Infallible> {
        let clearing = &self.catalog.clearing;
        let first = match queue {
            Queue::Dead { until } => {
                let due = clearing.dead.iter().filter(|(_, end)| until.is_none_or(|until| **end <= until));
                due.min_by_key(|(_, end)| **end).map(|(upload, _)| upload)
            }
            Queue::Suspect => clearing.uploads.first(),
            Queue::Unfinished { before } => clearing.unfinished.first().filter(|upload| *upload.as_str() < **before),
        };
        Ok(first.filter(|_| !clearing.may_lack_objects).cloned())
    }

    async fn hold(&mut self, upload: &UploadId) -> Result<Option<Status>, Infallible> {
        let is_referred_to = self.catalog.clearing.is_referred_to(upload);
        Ok(Some(Status { is_there: self.catalog.is_there(upload), is_referred_to }))
    }

    async fn remove_parts(&mut self, upload: &UploadId, limit: usize) -> Result<usize, Infallible> {
        let mut left = limit;
        self.catalog.clear_parts(self.now, upload, &mut left);
        Ok(limit - left)
    }

    async fn let_wait(&mut self, upload: &UploadId, until: WallTime) -> Result<(), Infallible> {
        self.catalog.clearing.dead.insert(upload.clone(), until);
        Ok(())
    }

    async fn dequeue(&mut self, queue: &Queue, upload: &UploadId) -> Result<(), Infallible> {
        let clearing = &mut self.catalog.clearing;
        match queue {
            Queue::Dead { .. } => _ = clearing.dead.remove(upload),
            Queue::Suspect => _ = clearing.uploads.remove(upload),
            Queue::Unfinished { .. } => _ = clearing.unfinished.remove(upload),
        }
        Ok(())
    }

    async fn remove_old_versions(&mut self, budget: &mut Budget) -> Result<Step, Infallible> {
        let Some((bucket, after)) = self.catalog.clearing.buckets.first_key_value() else { return Ok(Step::Nothing) };
        let (bucket, after) = (bucket.clone(), after.clone());
        if self.catalog.clear_old_versions(self.now, &bucket, after, &mut budget.versions) {
            self.catalog.clearing.buckets.remove(&bucket);
        }
        Ok(Step::Done)
    }
}
