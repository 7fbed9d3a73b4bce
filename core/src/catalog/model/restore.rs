//! Recovery in the in-memory catalog: finds out whether the catalog has lost versions, and puts them back.

use super::Catalog;
use super::blobs::{Blob, BlobState};
use crate::catalog::interface::Answer;
use crate::catalog::record::HeldBlob;
use crate::catalog::stale::HeldVersion;
use crate::object::{BlobId, ObjectPath, Version};

impl Catalog {
    /// Adds these versions. It skips those whose bucket is missing, whose number is taken, or whose blob is known.
    pub(super) fn restore(&mut self, versions: &[HeldBlob]) -> Answer {
        for HeldBlob { path, record, holders, .. } in versions {
            let number = record.version;
            let has_bucket = self.buckets.get(&path.bucket).is_some();
            // `versions.kept` holds the key's live versions. It has nothing to do with the kept versions of an undo window.
            let is_number_taken = self.keys.get(path).is_some_and(|versions| versions.kept.contains_key(&number));
            if !has_bucket || is_number_taken || self.blobs.by_id.contains_key(&record.blob) {
                continue;
            }
            self.blobs.by_id.insert(record.blob, Blob::for_version(path.clone(), number, holders));
            self.use_version_number(path.clone(), number).kept.insert(number, record.clone());
            self.clearing.version_added(record);
            self.clearing.version_restored(path);
        }
        Answer::Done
    }

    /// Whether this version, which a data server holds, proves that the catalog is stale.
    pub(super) fn lacks(&self, held: &HeldVersion) -> bool {
        // The floor is the number above which the bucket gives out new ones. It covers keys that the catalog has forgotten.
        let floor = self.buckets.get(&held.path.bucket).and_then(|bucket| bucket.floor);
        let last_number = self.keys.get(&held.path).map(|versions| versions.last).max(floor);
        // If the catalog has given out the number, a missing version was removed, and not lost.
        if last_number >= Some(held.version) {
            return false;
        }
        // The version has left its key on purpose: an undo window keeps it, or it is a part of an upload that is no longer
        // needed.
        if self.history.kept.contains_key(&held.blob) || self.is_part_of_dead_upload(&held.path) {
            return false;
        }
        // The uploader is the API server process that wrote the blob. The blob of an unknown one may belong to another catalog.
        let uploader = held.blob.uploader();
        let is_version_by_uploader =
            |(id, blob): (&BlobId, &Blob)| id.uploader() == uploader && matches!(blob.state, BlobState::Kept { .. });
        self.uploaders.contains(&uploader) || self.blobs.by_id.iter().any(is_version_by_uploader)
    }

    /// Gives a version another number, unless that number is taken.
    pub(super) fn renumber(&mut self, path: &ObjectPath, version: Version, number: Version) -> Answer {
        if let Some(versions) = self.keys.get_mut(path)
            && !versions.kept.contains_key(&number)
            && let Some(mut record) = versions.kept.remove(&version)
        {
            record.version = number;
            if let Some(Blob { state: BlobState::Kept { version, .. }, .. }) = self.blobs.by_id.get_mut(&record.blob) {
                *version = number;
            }
            versions.kept.insert(number, record);
            versions.last = versions.last.max(number);
        }
        Answer::Done
    }
}
