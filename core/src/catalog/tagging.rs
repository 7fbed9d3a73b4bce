//! Tags that were changed after their version was written.
//!
//! Policies and lifecycle rules depend on tags, so a rebuilt catalog must not go back to those of the upload. Each change
//! goes into the [change log](super::changes). Earlier releases stored an empty object with the new tags instead, the
//! [note](note_path). The catalog marks a version whose tags it changes, and removes a note together with its version.

use alloc::collections::BTreeMap;
use alloc::string::String;

use super::{HeldBlob, State, VersionRecord};
use crate::object::s3_properties::TAGGING;
use crate::object::{BlobId, NOTES, ObjectPath, Properties, PropertiesError};

/// How the keys of the notes begin.
const NOTE: &str = "tags/";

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
    if name == TAGGING { properties.set(Properties::RETAGGED, "1") } else { Ok(()) }
}

/// Whether these properties have the mark.
#[must_use]
pub fn is_marked(properties: &Properties) -> bool {
    properties.get(Properties::RETAGGED).is_some()
}

/// Whether there may be a note about the tags of this version. Notes themselves have none.
pub(super) fn is_noted(path: &ObjectPath, record: &VersionRecord) -> bool {
    matches!(&record.state, State::Object(stored) if is_marked(stored.metadata.properties()))
        && !path.bucket.is_hidden()
}

/// The object that records the tags of the version with this blob. `None` never happens, because these are valid names.
#[must_use]
pub fn note_path(blob: BlobId) -> Option<ObjectPath> {
    Some(ObjectPath { bucket: NOTES.parse().ok()?, key: alloc::format!("{NOTE}{blob}").parse().ok()? })
}

/// The properties of the note about a version with these properties.
#[must_use]
pub fn note_of(properties: &Properties) -> Properties {
    let mut note = Properties::default();
    let _has_room = change(&mut note, TAGGING, properties.get(TAGGING));
    note
}

/// The version that an object is a note about, and its tags; `None` in their place if they were removed.
#[must_use]
pub fn noted(held: &HeldBlob) -> Option<(BlobId, Option<String>)> {
    let blob = version_of_note(&held.path)?;
    let State::Object(stored) = &held.record.state else { return None };
    // Data servers of earlier releases drop all properties. That must not look like a removal of the tags.
    let properties = Some(stored.metadata.properties()).filter(|properties| is_marked(properties))?;
    Some((blob, properties.get(TAGGING).map(String::from)))
}

/// The version that the object with this name is a note about.
pub(crate) fn version_of_note(path: &ObjectPath) -> Option<BlobId> {
    path.key.as_str().strip_prefix(NOTE).filter(|_| path.bucket.as_str() == NOTES)?.parse().ok()
}

/// Gives versions that were found on data servers their latest tags. The versions of each note must be in their order.
pub(crate) fn apply_notes(versions: &mut [HeldBlob]) {
    let notes: BTreeMap<_, _> = versions.iter().filter_map(noted).collect();
    for HeldBlob { record, .. } in versions {
        if let (Some(tags), State::Object(stored)) = (notes.get(&record.blob), &mut record.state) {
            let mut properties = stored.metadata.properties().clone();
            let _has_room = change(&mut properties, TAGGING, tags.as_deref());
            stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
        }
    }
}
