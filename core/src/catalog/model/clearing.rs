//! What the in-memory catalog removes later: parts of dead uploads, and old versions that a bucket no longer keeps.
//!
//! An upload is *dead* if it has ended and no object refers to its parts. This file has the queues, and implements [`Tables`] on
//! them. The [shared logic](crate::catalog::clearing) decides what is due.
//!
//! A *marker* is the hidden object by which earlier releases recorded an unfinished upload. A *single* upload has one part, is
//! made by an API server itself, and has no row in the table of uploads.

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
    pub(super) suspect_uploads: BTreeSet<UploadId>,
    /// [Single](crate::catalog::uploads::single) uploads that no object has referred to yet.
    unfinished: BTreeSet<UploadId>,
    /// Dead uploads, and until when their parts stay.
    dead: BTreeMap<UploadId, WallTime>,
    /// Buckets that keep fewer versions than before, and the last key that was looked at.
    buckets: BTreeMap<Bucket, Option<Key>>,
    /// The day on which the buckets with Object Lock were last added to `buckets`.
    day_of_locks: Option<u64>,
    /// Whether the catalog may lack objects that refer to parts.
    pub(super) may_lack_objects: bool,
}

impl Clearing {
    /// Records which uploads the new version refers to.
    pub(super) fn version_added(&mut self, record: &VersionRecord) {
        self.references.extend(referenced_uploads(&record.state).into_iter().map(|upload| (upload, record.blob)));
    }

    /// Queues the uploads that may be dead without this version: those that it referred to, or the one whose marker it was.
    pub(super) fn version_removed(&mut self, path: &ObjectPath, record: &VersionRecord) {
        for upload in referenced_uploads(&record.state) {
            self.references.remove(&(upload.clone(), record.blob));
            self.suspect_uploads.insert(upload);
        }
        if let Some(OfUpload::Itself(upload)) = OfUpload::at(path) {
            self.suspect_uploads.insert(upload);
        }
    }

    pub(super) fn forget_references(&mut self, blob: BlobId) {
        self.references.retain(|(_, manifest)| *manifest != blob);
    }

    /// Queues the upload whose marker or part was restored, because that upload may have ended before.
    pub(super) fn version_restored(&mut self, path: &ObjectPath) {
        if let Some(OfUpload::Itself(upload) | OfUpload::Part(upload)) = OfUpload::at(path) {
            self.suspect_uploads.insert(upload);
        }
    }

    /// Updates the unfinished uploads after a successful write that needed these uploads.
    pub(super) fn note_unfinished(&mut self, needed: &[NeededUpload]) {
        for needed in needed {
            match needed.is_unfinished_then() {
                Some(true) => _ = self.unfinished.insert(needed.upload().clone()),
                Some(false) => _ = self.unfinished.remove(needed.upload()),
                None => {}
            }
        }
    }

    /// Queues a bucket that keeps fewer versions than before. The search for surplus versions starts again at its first key.
    pub(super) fn queue_bucket(&mut self, bucket: &Bucket) {
        self.buckets.insert(bucket.clone(), None);
    }

    /// Whether keys of this bucket may still have more versions than it keeps.
    pub(super) fn is_queued(&self, bucket: &Bucket) -> bool {
        self.buckets.contains_key(bucket)
    }

    pub(super) fn forget_bucket(&mut self, bucket: &Bucket) {
        self.buckets.remove(bucket);
    }

    pub(super) fn is_referred_to(&self, upload: &UploadId) -> bool {
        let lowest = (upload.clone(), BlobId::from_bytes([0; 16]));
        self.references.range(lowest..).next().is_some_and(|(referred_to, _)| referred_to == upload)
    }
}

fn referenced_uploads(state: &State) -> Vec<UploadId> {
    let State::Object(stored) = state else { return Vec::new() };
    stored.metadata.properties().pieces().map(|extents| extents.uploads().to_vec()).unwrap_or_default()
}

impl Catalog {
    /// Whether all of these uploads are in the necessary state.
    pub(super) fn has_needed_uploads(&self, needed: &[NeededUpload]) -> bool {
        needed.iter().all(|needed| {
            let upload = needed.upload();
            needed.is_met(self.is_in_progress(upload), self.clearing.is_referred_to(upload))
        })
    }

    /// Whether the upload's row is open, it has a marker and no row, or it is noted as unfinished.
    fn is_in_progress(&self, upload: &UploadId) -> bool {
        let versions = upload_path(upload).and_then(|path| self.keys.get(&path));
        let has_marker = versions.and_then(Versions::current).is_some_and(|current| current.state != State::Tombstone);
        self.uploads.get(upload).map_or(has_marker, Upload::is_open) || self.clearing.unfinished.contains(upload)
    }

    /// Whether this is a part of an upload that the catalog knows to be dead. Its key may have been forgotten.
    pub(super) fn is_part_of_dead_upload(&self, path: &ObjectPath) -> bool {
        let Some(OfUpload::Part(upload)) = OfUpload::at(path) else { return false };
        let has_trace = upload_path(&upload).is_some_and(|path| self.keys.contains_key(&path));
        has_trace && !self.is_in_progress(&upload) && !self.clearing.is_referred_to(&upload)
    }

    /// Removes some of what is due. The parts of uploads that are found dead stay for `parts_after`.
    pub(super) fn clear(&mut self, now: WallTime, limit: usize, parts_after: Duration) -> Answer {
        let Ok(answer) = remove_due_at_once(&mut At { catalog: self, now }, now, limit, parts_after);
        answer
    }

    /// Removes parts of a dead upload, and subtracts their number from `budget`.
    fn clear_parts(&mut self, now: WallTime, upload: &UploadId, budget: &mut usize) {
        let prefix = parts_prefix(upload);
        let is_part = |path: &ObjectPath| path.bucket == Bucket::uploads() && path.key.as_str().starts_with(&prefix);
        let parts: Vec<ObjectPath> = self.keys.keys().filter(|path| is_part(path)).cloned().collect();
        for path in &parts {
            let versions = self.records_of(path).map(|record| record.version).collect();
            self.remove_within_budget(now, path, versions, budget);
        }
        // With an exhausted budget, parts may be left. A single upload keeps the keys of its parts as its only trace.
        if *budget == 0 || is_single(upload) {
            return;
        }
        // Nothing is written to a dead upload, so the version numbers of its parts need not be remembered. One key without
        // versions stays as a trace, by which `is_part_of_dead_upload` knows the upload.
        for path in &parts {
            self.keys.remove(path);
        }
        if let Some(trace) = upload_path(upload).filter(|trace| self.buckets.get(&trace.bucket).is_some()) {
            self.keys.entry(trace).or_insert_with(|| Versions { last: Version::FIRST, kept: BTreeMap::new() });
        }
    }

    /// Removes versions that the bucket no longer keeps from the keys after `after`, and subtracts their number from `budget`.
    /// Returns whether all are gone.
    fn clear_old_versions(&mut self, now: WallTime, bucket: &Bucket, after: Option<Key>, budget: &mut usize) -> bool {
        let Some(row) = self.buckets.get(bucket) else { return true };
        let keys = self.keys.iter().filter(|(path, _)| path.bucket == *bucket && Some(&path.key) > after.as_ref());
        let surplus_by_key = keys.map(|(path, versions)| {
            let retention = self.effective_retention(path, row.retention);
            (path.clone(), versions.surplus(now, path, retention))
        });
        for (path, surplus) in surplus_by_key.collect::<Vec<_>>() {
            self.remove_within_budget(now, &path, surplus, budget);
            if *budget == 0 {
                // This key may have more surplus versions, so the next request looks at it again.
                return false;
            }
            self.clearing.buckets.insert(bucket.clone(), Some(path.key));
        }
        true
    }

    /// Removes as many of these versions as `budget` allows, and subtracts their number from it.
    fn remove_within_budget(&mut self, now: WallTime, path: &ObjectPath, versions: Vec<Version>, budget: &mut usize) {
        for version in versions.into_iter().take(*budget) {
            let _collected_later = if path.bucket.is_hidden() {
                self.remove_version(now, path, version)
            } else {
                self.execute(now, &history::removal_by_limit(path, version))
            };
            *budget -= 1;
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
        if clearing.may_lack_objects {
            // A missing object may refer to any of these uploads.
            return Ok(None);
        }
        let first = match queue {
            Queue::Dead { until } => {
                let due = clearing.dead.iter().filter(|(_, end)| until.is_none_or(|until| **end <= until));
                due.min_by_key(|(_, end)| **end).map(|(upload, _)| upload)
            }
            Queue::Suspect => clearing.suspect_uploads.first(),
            Queue::Unfinished { before } => clearing.unfinished.first().filter(|upload| *upload.as_str() < **before),
        };
        Ok(first.cloned())
    }

    async fn hold(&mut self, upload: &UploadId) -> Result<Option<Status>, Infallible> {
        let is_referred_to = self.catalog.clearing.is_referred_to(upload);
        Ok(Some(Status { is_there: self.catalog.is_in_progress(upload), is_referred_to }))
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
            Queue::Suspect => _ = clearing.suspect_uploads.remove(upload),
            Queue::Unfinished { .. } => _ = clearing.unfinished.remove(upload),
        }
        Ok(())
    }

    async fn remove_old_versions(&mut self, budget: &mut Budget) -> Result<Step, Infallible> {
        let Some((bucket, after)) = self.catalog.clearing.buckets.first_key_value() else { return Ok(Step::Nothing) };
        let bucket = bucket.clone();
        let after = after.clone();
        if self.catalog.clear_old_versions(self.now, &bucket, after, &mut budget.versions) {
            self.catalog.clearing.buckets.remove(&bucket);
        }
        Ok(Step::Done)
    }
}
