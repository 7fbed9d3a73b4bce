//! Puts back what the in-memory catalog has lost, and finds out whether it has.

use alloc::collections::BTreeMap;

use super::blobs::{Blob, BlobState};
use super::{Catalog, Versions};
use crate::catalog::interface::Answer;
use crate::catalog::record::HeldBlob;
use crate::catalog::stale::HeldVersion;
use crate::object::{BlobId, ObjectPath, Version};

impl Catalog {
    pub(super) fn restore(&mut self, versions: &[HeldBlob]) -> Answer {
        for HeldBlob { path, record, holders, .. } in versions {
            let number = record.version;
            let of_key = self.keys.get(path);
            let is_known = of_key.is_some_and(|of_key| of_key.kept.contains_key(&number));
            if self.buckets.get(&path.bucket).is_none() || is_known || self.blobs.by_id.contains_key(&record.blob) {
                continue;
            }
            let state = BlobState::Kept { path: path.clone(), version: number };
            self.blobs
                .by_id
                .insert(record.blob, Blob { holders: holders.iter().cloned().collect(), ..Blob::new(state) });
            let new = || Versions { last: number, kept: BTreeMap::new() };
            let of_key = self.keys.entry(path.clone()).or_insert_with(new);
            of_key.last = of_key.last.max(number);
            of_key.kept.insert(number, record.clone());
            self.clearing.added(record);
            self.clearing.restored(path);
        }
        Answer::Done
    }

    pub(super) fn lacks(&self, held: &HeldVersion) -> bool {
        let uploader = held.blob.uploader();
        let is_ours = || {
            let has_version = |(blob, of): (&BlobId, &Blob)| {
                blob.uploader() == uploader && matches!(of.state, BlobState::Kept { .. })
            };
            self.uploaders.contains(&uploader) || self.blobs.by_id.iter().any(has_version)
        };
        let floor = self.buckets.get(&held.path.bucket).and_then(|bucket| bucket.floor);
        let was_given = self.keys.get(&held.path).map(|of_key| of_key.last).max(floor) >= Some(held.version);
        !was_given && !self.history.kept.contains_key(&held.blob) && !self.is_part_of_the_dead(&held.path) && is_ours()
    }

    pub(super) fn renumber(&mut self, path: &ObjectPath, version: Version, number: Version) -> Answer {
        if let Some(of_key) = self.keys.get_mut(path)
            && !of_key.kept.contains_key(&number)
            && let Some(mut record) = of_key.kept.remove(&version)
        {
            record.version = number;
            if let Some(Blob { state: BlobState::Kept { version, .. }, .. }) = self.blobs.by_id.get_mut(&record.blob) {
                *version = number;
            }
            of_key.kept.insert(number, record);
            of_key.last = of_key.last.max(number);
        }
        Answer::Done
    }
}
