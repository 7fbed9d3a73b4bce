//! Infers from the objects on the data servers which buckets had locks, for a catalog that was lost or restored from a backup.
//!
//! After each change of a bucket's versioning or Object Lock configuration, earlier releases stored a
//! [*note*](crate::catalog::versioning::note_path): an empty object in a hidden bucket, whose key is the bucket's name and whose
//! properties say what was set. The latest note counts. Such changes now go into the change log, but notes may still exist.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::configuration::{BucketLock, with_default};
use super::version::of_version;
use crate::base::time::WallTime;
use crate::catalog::record::{HeldBlob, VersionRecord};
use crate::catalog::versioning::BucketVersioning;
use crate::object::{Bucket, Key, NOTES, Properties};

impl Properties {
    /// In the [note](crate::catalog::versioning::note_path) about a bucket, the text of its [`BucketLock`] setting, on one line.
    pub const BUCKET_LOCK: &str = "bucket-lock";
}

/// The latest note about a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketNote {
    pub bucket: Bucket,
    /// When the note was written: a moment after the change.
    pub written: WallTime,
    pub versioning: Option<BucketVersioning>,
    /// `None` if the bucket had no locks.
    pub lock: Option<BucketLock>,
}

/// The latest note about each bucket, as far as these versions contain any. The versions of each note must be ordered
/// from oldest to newest. If the latest one is a tombstone, the bucket was deleted, and is left out.
#[must_use]
pub fn notes_in(versions: &[HeldBlob]) -> Vec<BucketNote> {
    let notes = versions.iter().filter(|held| held.path.bucket.as_str() == NOTES);
    let latest: BTreeMap<&Key, &VersionRecord> = notes.map(|held| (&held.path.key, &held.record)).collect();
    latest.into_iter().filter_map(|(key, record)| read_note(key, record)).collect()
}

fn read_note(key: &Key, record: &VersionRecord) -> Option<BucketNote> {
    let properties = record.stored()?.metadata.properties();
    Some(BucketNote {
        // This skips notes about versions, whose keys are not valid bucket names.
        bucket: key.as_str().parse().ok()?,
        written: record.written,
        versioning: properties.get(Properties::BUCKET_VERSIONING).and_then(|text| text.parse().ok()),
        lock: properties.get(Properties::BUCKET_LOCK).map(BucketLock::of_setting),
    })
}

/// The buckets that had locks enabled, as far as these versions show it. A locked version proves that its bucket had locks, but
/// only a note tells the default retention.
#[must_use]
pub fn buckets_in(versions: &[HeldBlob]) -> BTreeMap<Bucket, BucketLock> {
    let locked = versions.iter().filter(|held| of_version(&held.path, &held.record).is_some());
    let mut buckets: BTreeMap<_, _> = locked.map(|held| (held.path.bucket.clone(), BucketLock::default())).collect();
    for note in notes_in(versions) {
        if let Some(lock) = note.lock {
            buckets.insert(note.bucket, lock);
        }
    }
    buckets
}

/// Adds the default retention of their buckets to versions that were written after it was set, and have no retention.
///
/// API servers add the default to new objects themselves. But if it was set while an object was being uploaded, only the lost
/// catalog had added it.
pub(crate) fn apply_defaults(versions: &mut [HeldBlob]) {
    let notes = notes_in(versions);
    let notes_by_bucket: BTreeMap<&Bucket, &BucketNote> = notes.iter().map(|note| (&note.bucket, note)).collect();
    for HeldBlob { path, record, .. } in versions {
        let Some(note) = notes_by_bucket.get(&path.bucket) else { continue };
        // The note's bucket may have been deleted, and another one created under its name.
        let is_of_later_bucket = record.bucket_created().is_some_and(|created| created > note.written);
        if record.written <= note.written || is_of_later_bucket {
            continue;
        }
        if let Cow::Owned(retained) = with_default(Cow::Borrowed(&record.state), note.lock) {
            record.state = retained;
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString as _};
    use alloc::vec;

    use super::super::{DefaultRetention, Lock, LockMode, LockPeriod, is_lost_with, note_path};
    use super::*;
    use crate::base::checksum::Checksum;
    use crate::catalog::record::{State, Stored};
    use crate::catalog::versioning::note_path as note_path_of_bucket;
    use crate::object::{Metadata, ObjectPath, Version};

    const YEAR: DefaultRetention = DefaultRetention { mode: LockMode::Compliance, period: LockPeriod::Years(1) };

    fn at(seconds: u64) -> WallTime {
        WallTime::from_millis(1000 * seconds)
    }

    fn held(path: ObjectPath, second: u64, properties: &str) -> HeldBlob {
        let metadata = Metadata::default().with_properties(properties.parse().unwrap());
        let state =
            State::Object(Stored { size_bytes: 0, checksum: Checksum::new([0; 32]), content_type: None, metadata });
        let blob = alloc::format!("{:016x}-{second:016x}", 1).parse().unwrap();
        let record = VersionRecord { version: Version::new(second).unwrap(), blob, state, written: at(second) };
        HeldBlob { path, record, holders: vec![], retired: vec![] }
    }

    fn photo(second: u64, properties: &str) -> HeldBlob {
        let path = ObjectPath { bucket: "photos".parse().unwrap(), key: alloc::format!("{second}").parse().unwrap() };
        held(path, second, properties)
    }

    fn note_about_photos(second: u64, default: Option<DefaultRetention>) -> HeldBlob {
        let mut properties = Properties::default();
        let setting = BucketLock { default }.to_xml().replace('\n', " ");
        properties.insert(Properties::BUCKET_LOCK, &setting).unwrap();
        held(note_path_of_bucket(&"photos".parse().unwrap()).unwrap(), second, &properties.to_string())
    }

    #[test]
    fn the_latest_note_about_a_bucket_counts() {
        let mut versions = vec![note_about_photos(1, None), note_about_photos(2, Some(YEAR)), photo(3, "")];
        let found = notes_in(&versions);
        assert_eq!(
            (found.len(), found[0].written, found[0].lock),
            (1, at(2), Some(BucketLock { default: Some(YEAR) }))
        );
        versions[1].record.state = State::Tombstone;
        assert_eq!((notes_in(&versions), buckets_in(&versions).len()), (vec![], 0));
        versions.push(photo(4, "s3-legal-hold=OFF"));
        let inferred = [("photos".parse().unwrap(), BucketLock::default())];
        assert_eq!(buckets_in(&versions), inferred.into());
    }

    #[test]
    fn an_object_that_arrived_while_the_default_was_set_has_it() {
        let mut versions = vec![
            note_about_photos(5, Some(YEAR)),
            photo(4, ""),
            photo(6, ""),
            photo(7, "s3-retention="),
            photo(8, "bucket-created=7000"),
            photo(9, "bucket-created=1000"),
        ];
        apply_defaults(&mut versions);
        let is_locked = |held: &HeldBlob| {
            let lock = of_version(&held.path, &held.record);
            lock.and_then(|lock: Lock| lock.until(held.record.written)).is_some()
        };
        let locked: Vec<String> =
            versions.iter().filter(|held| is_locked(held)).map(|held| held.path.key.to_string()).collect();
        assert_eq!(locked, ["6", "9"], "not what was older, had another retention, or is in a later bucket");
    }

    #[test]
    fn locks_are_lost_with_their_versions_and_notes() {
        let note = |properties| held(note_path(photo(1, "").record.blob).unwrap(), 2, properties);
        for (held, is_lost) in [
            (photo(1, ""), false),
            (photo(1, "s3-retention=GOVERNANCE%20100"), false),
            (photo(1, "s3-retention=GOVERNANCE%20101"), true),
            (note("s3-legal-hold=OFF"), false),
            (note("s3-legal-hold=ON"), true),
            (note_about_photos(1, None), true),
        ] {
            assert_eq!(is_lost_with(&held, at(100)), is_lost, "{held:?}");
        }
    }
}
