//! Keeps track of object tags that were changed after their version was written.
//!
//! Data servers keep the tags that an object was uploaded with. Policies and lifecycle rules depend on tags, so a rebuilt catalog
//! must not go back to those. Each change therefore goes into the [change log](super::changes).
//!
//! Earlier releases stored a [*note*](note_path) instead: an empty object in a hidden bucket that has the new tags. The catalog
//! marks each version whose tags it changes, so that it knows to remove the note together with the version.

use alloc::collections::BTreeMap;
use alloc::string::String;

use super::record::{HeldBlob, State, VersionRecord};
use crate::object::s3_properties::TAGGING;
use crate::object::{BlobId, NOTES, ObjectPath, Properties, PropertiesError};

/// The key of a note consists of this prefix and the blob ID of the version that it is about.
const NOTE_PREFIX: &str = "tags/";

impl Properties {
    /// Marks a version whose tags were changed, and its note. The value has no meaning. See the [module](self).
    pub const RETAGGED: &str = "s3-retagged";
}

/// Carries out [`ChangeProperty`](super::CatalogRequest::ChangeProperty) on the properties of a version.
///
/// # Errors
/// If the properties would become too long. They must then be discarded.
pub fn change(properties: &mut Properties, name: &str, value: Option<&str>) -> Result<(), PropertiesError> {
    properties.change(name, value)?;
    // Only a change of the tags marks the version. This function changes other properties too.
    if name == TAGGING {
        properties.set(Properties::RETAGGED, "1")?;
    }
    Ok(())
}

/// Whether these properties contain [`Properties::RETAGGED`].
#[must_use]
pub fn is_marked(properties: &Properties) -> bool {
    properties.get(Properties::RETAGGED).is_some()
}

/// Whether there may be a note about the tags of this version. Notes themselves have none.
pub(super) fn is_noted(path: &ObjectPath, record: &VersionRecord) -> bool {
    let is_retagged = record.stored().is_some_and(|stored| is_marked(stored.metadata.properties()));
    is_retagged && !path.bucket.is_hidden()
}

/// The path of the note about the tags of the version with this blob. The result is never `None`, because the names are valid.
#[must_use]
pub fn note_path(blob: BlobId) -> Option<ObjectPath> {
    Some(ObjectPath { bucket: NOTES.parse().ok()?, key: alloc::format!("{NOTE_PREFIX}{blob}").parse().ok()? })
}

/// The properties of the note about a version with these properties.
#[must_use]
pub fn note_of(properties: &Properties) -> Properties {
    let mut note = Properties::default();
    let _has_room = change(&mut note, TAGGING, properties.get(TAGGING));
    note
}

/// Reads a note. Returns the blob of the version that it is about, and the new tags, which are `None` if they were removed.
#[must_use]
pub fn noted(held: &HeldBlob) -> Option<(BlobId, Option<String>)> {
    let blob = version_of_note(&held.path)?;
    let properties = held.record.stored()?.metadata.properties();
    // Data servers of earlier releases drop all properties. That must not look like a removal of the tags.
    if !is_marked(properties) {
        return None;
    }
    Some((blob, properties.get(TAGGING).map(String::from)))
}

/// The blob of the version that the note at this path is about. `None` if the path is not that of a note about tags.
pub(crate) fn version_of_note(path: &ObjectPath) -> Option<BlobId> {
    if path.bucket.as_str() != NOTES {
        return None;
    }
    path.key.as_str().strip_prefix(NOTE_PREFIX)?.parse().ok()
}

/// Gives versions that were found on data servers the tags from the notes among them. The versions of each note must be ordered
/// from oldest to newest, because the last one wins.
pub(crate) fn apply_notes(versions: &mut [HeldBlob]) {
    let notes: BTreeMap<_, _> = versions.iter().filter_map(noted).collect();
    for HeldBlob { record, .. } in versions {
        let Some(tags) = notes.get(&record.blob) else { continue };
        let State::Object(stored) = &mut record.state else { continue };
        let mut properties = stored.metadata.properties().clone();
        let _has_room = change(&mut properties, TAGGING, tags.as_deref());
        stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
    }
}
