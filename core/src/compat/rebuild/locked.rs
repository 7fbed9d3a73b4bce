//! Finds the blobs whose versions are under Object Lock. No client can have deleted their bucket, so they always come back.

use alloc::collections::{BTreeMap, BTreeSet};

use super::Rebuild;
use crate::catalog::rebuild::FoundBlob;
use crate::catalog::{Lock, lock};
use crate::object::BlobId;

impl Rebuild {
    /// The blobs of the versions that were still locked when the last blob was written.
    pub(super) fn locked_blobs(&self) -> BTreeSet<BlobId> {
        let Some(newest) = self.newest else { return BTreeSet::new() };
        let notes = self.latest_lock_notes();
        let is_locked = |found: &FoundBlob| {
            let mut properties = found.description.properties().clone();
            if let Some(note) = notes.get(&found.id) {
                let _has_room = properties.extend(&lock::note_of(note.description.properties()));
            }
            !found.description.path.bucket.is_hidden()
                && lock::is_in(&properties)
                && Lock::from_properties(&properties).until(found.time()).is_some_and(|until| until > newest)
        };
        self.found.by_id.values().filter(|found| is_locked(found)).map(|found| found.id).collect()
    }

    /// For each blob whose lock was changed after it was written, the note about the last change.
    fn latest_lock_notes(&self) -> BTreeMap<BlobId, &FoundBlob> {
        let mut notes = BTreeMap::new();
        for found in self.found.by_id.values() {
            let Some(blob) = lock::version_of_note(&found.description.path) else { continue };
            let latest = notes.entry(blob).or_insert(found);
            if latest.time() < found.time() {
                *latest = found;
            }
        }
        notes
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;
    use alloc::vec::Vec;
    use core::time::Duration;

    use super::super::FoundCopy;
    use super::*;
    use crate::base::checksum::Checksum;
    use crate::base::time::WallTime;
    use crate::object::{Described, Description, Metadata, ObjectPath, Properties, Retention};

    fn copy(path: ObjectPath, second: u64, properties: Properties) -> FoundCopy {
        let metadata = Metadata::default().with_properties(properties);
        FoundCopy {
            on: "10.0.0.1:1".parse().unwrap(),
            blob: alloc::format!("{:016x}-{second:016x}", 1).parse().unwrap(),
            size_bytes: 0,
            checksum: Checksum::new([0; 32]),
            description: Description { path, what: Described::Object { content_type: None, metadata } },
            label: None,
            stored: WallTime::from_millis(1000 * second),
        }
    }

    /// The bucket was created again in second 10.
    #[test]
    fn what_is_locked_comes_back_from_an_earlier_bucket() {
        let photo = |second: u64, created: u64, lock: &str| {
            let path = ObjectPath { bucket: "photos".parse().unwrap(), key: second.to_string().parse().unwrap() };
            let properties: Properties = lock.parse().unwrap();
            copy(path, second, properties.of_bucket(WallTime::from_millis(1000 * created)).unwrap())
        };
        let held_later = photo(4, 1, "");
        let note = copy(lock::note_path(held_later.blob).unwrap(), 5, "s3-legal-hold=ON".parse().unwrap());
        let mut rebuild = Rebuild::default();
        let found = [
            photo(2, 1, ""),
            photo(3, 1, "s3-retention=COMPLIANCE%2012"),
            held_later,
            note,
            photo(6, 1, "s3-retention=COMPLIANCE%2011"),
            photo(11, 10, ""),
        ];
        found.into_iter().for_each(|copy| rebuild.add(copy));
        let versions = rebuild.finish(Retention::Unlimited, Duration::from_secs(100)).versions;
        let photos = versions.iter().filter(|held| !held.path.bucket.is_hidden());
        let mut keys: Vec<_> = photos.map(|held| held.path.key.as_str()).collect();
        keys.sort_unstable();
        assert_eq!(keys, ["11", "3", "4"]);
    }
}
