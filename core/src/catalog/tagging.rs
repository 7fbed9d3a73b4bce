//! Tags that were changed after their version was written.
//!
//! Policies and lifecycle rules depend on tags, so a rebuilt catalog must not go back to those of the upload. The catalog
//! marks a version whose tags it changes. The [note](super::lock::note_path) about a marked version has the mark and the
//! tags, beside the lock. A note with the mark and without tags says that they were removed.

use super::{ObjectPath, Properties, PropertiesError, State, VersionRecord};
use crate::s3::kept::TAGGING;

impl Properties {
    /// Marks a version whose tags were changed. Its value has no meaning. See the [module](self).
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

/// Whether these properties of a version or a note have the mark.
#[must_use]
pub fn is_marked(properties: &Properties) -> bool {
    properties.get(Properties::RETAGGED).is_some()
}

/// Whether a note about this version may have its tags. Notes themselves never have notes.
pub(super) fn is_noted(path: &ObjectPath, record: &VersionRecord) -> bool {
    matches!(&record.state, State::Object(stored) if is_marked(stored.metadata.properties()))
        && !path.bucket.is_hidden()
}

/// Carries changed tags from a version to its note, or back.
pub(super) fn carry(from: &Properties, to: &mut Properties) {
    if is_marked(from) {
        let _has_room = change(to, TAGGING, from.get(TAGGING));
    }
}
