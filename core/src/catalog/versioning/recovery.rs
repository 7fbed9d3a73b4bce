//! Infers the versioning of buckets from the objects on the data servers, for a catalog that is being rebuilt.
//!
//! There are two sources. Each object has a mark that says under which mode it was written. And earlier releases stored a *note*
//! for each versioned bucket: an empty object in a hidden bucket, whose properties say what was set.

use alloc::collections::BTreeMap;

use super::marks::ObservedMode;
use super::rules::BucketVersioning;
use crate::base::time::WallTime;
use crate::catalog::lock::version::is_in as has_lock_properties;
use crate::catalog::record::HeldBlob;
use crate::object::{Bucket, NOTES, ObjectPath, Properties};

/// What the note about a bucket says about its versioning.
struct Note {
    bucket: Bucket,
    versioning: BucketVersioning,
}

impl Note {
    /// `None` unless this object is such a note.
    fn read(path: &ObjectPath, properties: &Properties) -> Option<Self> {
        if path.bucket.as_str() != NOTES {
            return None;
        }
        let versioning = properties.get(Properties::BUCKET_VERSIONING)?.parse().ok()?;
        let bucket = path.key.as_str().parse().ok()?;
        Some(Self { bucket, versioning })
    }
}

/// The path of the note in which earlier releases recorded the versioning of this bucket. The result is never `None`, because
/// every bucket name is a valid object key.
#[must_use]
pub fn note_path(bucket: &Bucket) -> Option<ObjectPath> {
    Some(ObjectPath { bucket: NOTES.parse().ok()?, key: bucket.as_str().parse().ok()? })
}

/// The bucket that must have kept versions, judging by this object: its own bucket, or the one that it is a note about.
pub(in crate::catalog) fn versioned_bucket(path: &ObjectPath, properties: &Properties) -> Option<Bucket> {
    // Only a bucket that keeps versions can have locks. In hidden buckets, the same properties lock nothing.
    let has_lock = !path.bucket.is_hidden() && has_lock_properties(properties);
    if properties.versioning().is_some() || has_lock {
        return Some(path.bucket.clone());
    }
    Note::read(path, properties).map(|note| note.bucket)
}

/// The versioning of each bucket, as far as these versions from the data servers show it.
///
/// If a bucket has a note, that decides. Otherwise its mode is that of its latest mark, and its versioning counts as set just
/// before its first marked version was written.
#[must_use]
pub fn found_in(versions: &[HeldBlob]) -> BTreeMap<Bucket, BucketVersioning> {
    let mut buckets = BTreeMap::new();
    let mut latest_marks = BTreeMap::new();
    let mut notes = BTreeMap::new();
    for HeldBlob { path, record, .. } in versions {
        let Some(stored) = record.stored() else { continue };
        let properties = stored.metadata.properties();
        if let Some(note) = Note::read(path, properties) {
            notes.insert(note.bucket, note.versioning);
        }
        let Some(ObservedMode { mode, valid_at }) = properties.versioning_of_bucket(record.written) else { continue };
        // Unmarked versions up to `since` have the ID `null`, so `since` must lie before every marked version.
        let just_before = WallTime::from_millis(record.written.as_millis().saturating_sub(1));
        let found = buckets.entry(path.bucket.clone()).or_insert(BucketVersioning { mode, since: just_before });
        found.since = found.since.min(just_before);
        let latest_mark = latest_marks.entry(path.bucket.clone()).or_insert(valid_at);
        if *latest_mark <= valid_at {
            *latest_mark = valid_at;
            found.mode = mode;
        }
    }
    buckets.extend(notes);
    buckets
}
