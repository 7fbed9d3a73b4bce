//! The notes in which earlier releases recorded that the lock of a version was changed.
//!
//! A *note* is an empty object in a hidden bucket. Its key names the version, and its properties are the version's new lock. Such
//! changes now go into the change log, but notes may still exist. So a recovery must apply them, and the catalog must remove each
//! note together with its version.

use alloc::collections::BTreeMap;

use super::buckets::notes_in;
use super::version::{LOCK_PROPERTIES, Lock, kept_until};
use crate::base::time::WallTime;
use crate::catalog::record::{HeldBlob, State, VersionRecord};
use crate::catalog::tagging;
use crate::object::{BlobId, NOTES, ObjectPath, Properties};

/// The key of a note consists of this prefix and the blob ID of the version that it is about.
const NOTE_PREFIX: &str = "lock/";

/// When the version's lock ends, like [`kept_until`], but `Some` for every version that may have a note. If only its
/// [tags](tagging) were changed, the result is the epoch.
#[must_use]
pub fn noted_until(path: &ObjectPath, record: &VersionRecord) -> Option<WallTime> {
    match kept_until(path, record) {
        None if tagging::is_noted(path, record) => Some(WallTime::EPOCH),
        until => until,
    }
}

/// The paths of the notes about the lock and the tags of the version with this blob. They are removed together with the version.
pub fn notes_about(blob: BlobId) -> impl Iterator<Item = ObjectPath> {
    note_path(blob).into_iter().chain(tagging::note_path(blob))
}

/// The path of the note about the lock of the version with this blob. The result is never `None`, because the names are valid.
#[must_use]
pub fn note_path(blob: BlobId) -> Option<ObjectPath> {
    Some(ObjectPath { bucket: NOTES.parse().ok()?, key: alloc::format!("{NOTE_PREFIX}{blob}").parse().ok()? })
}

/// The properties of the note about a version with these properties.
#[must_use]
pub fn note_of(properties: &Properties) -> Properties {
    let mut note = Properties::default();
    for name in LOCK_PROPERTIES {
        let _has_room = note.change(name, properties.get(name));
    }
    note
}

/// Reads a note. Returns the blob of the version that it is about, and the properties that it records.
#[must_use]
pub fn noted(held: &HeldBlob) -> Option<(BlobId, &Properties)> {
    let blob = version_of_note(&held.path)?;
    let stored = held.record.stored()?;
    Some((blob, stored.metadata.properties()))
}

/// The blob of the version that the note at this path is about. `None` if the path is not that of a note about a lock.
pub(crate) fn version_of_note(path: &ObjectPath) -> Option<BlobId> {
    if path.bucket.as_str() != NOTES {
        return None;
    }
    path.key.as_str().strip_prefix(NOTE_PREFIX)?.parse().ok()
}

/// Whether a catalog that gives up this version would lose a lock. That is so if the version is still locked, if it is a note
/// about a lock that has not ended, or if it is the note about a bucket that has locks enabled.
#[must_use]
pub fn is_lost_with(held: &HeldBlob, now: WallTime) -> bool {
    let until = match noted(held) {
        Some((_, properties)) => Lock::from_properties(properties).until(held.record.written),
        None => kept_until(&held.path, &held.record),
    };
    if until.is_some_and(|until| until > now) {
        return true;
    }
    let bucket_notes = notes_in(core::slice::from_ref(held));
    bucket_notes.iter().any(|note| note.lock.is_some())
}

/// Gives versions that were found on data servers the locks from the notes among them. The versions of each note must be ordered
/// from oldest to newest, because the last one wins.
pub fn apply_notes(versions: &mut [HeldBlob]) {
    let notes: BTreeMap<BlobId, Properties> =
        versions.iter().filter_map(noted).map(|(blob, properties)| (blob, note_of(properties))).collect();
    if notes.is_empty() {
        return;
    }
    for HeldBlob { record, .. } in versions {
        let Some(note) = notes.get(&record.blob) else { continue };
        let State::Object(stored) = &mut record.state else { continue };
        let mut properties = stored.metadata.properties().clone();
        let _has_room = properties.extend(note);
        stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
    }
}
