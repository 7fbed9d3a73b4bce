//! Decides the outcome of [`ShareBlob`](super::CatalogRequest::ShareBlob), which lets copies of an object refer to its data.
//!
//! A blob belongs to only one version, but many objects can refer to a part of an upload as their [extents](super::extents). So
//! sharing turns the object's blob into a part, and gives the object a manifest that refers to this part:
//!
//! | | before | after |
//! |---|---|---|
//! | the version | has the blob with its content | has a manifest of the part, and the property `pieces` |
//! | the part of a [single](super::uploads::single) upload | does not exist | has that blob |
//!
//! No data moves, and clients see no difference. The blob keeps its ID, its holders and its repair claim, and the part gets the
//! number and the time of the version. So reads, repairs and labels that are in progress stay correct, and so does the
//! [outcome](BlobOutcome) of the blob. On the data servers, the blob's description still names the version's object key.

use super::extents::Extents;
use super::outcome::BlobOutcome;
use super::record::{State, Stored, VersionRecord};
use super::uploads::single::{is_single, part_path, upload_sharing};
use super::write::NotWritten;
use crate::catalog::interface::Commit;
pub use crate::compat::catalog::{decide_sharing as decide, part_of};
use crate::object::{BlobId, Metadata, ObjectPath, Properties};

/// A property that the manifest has on the data servers, but not in the catalog. Its value is the number of the shared version.
/// It tells a recovery that the manifest is not a new version, and counts only if the
/// [change log](super::changes::Subject::Sharing) confirms the sharing.
pub(crate) const SHARES: &str = "shares";

/// What the transaction has read before it writes.
#[derive(Debug, Clone)]
pub struct Before {
    /// What has become of the blob of the manifest, if the catalog knows it.
    pub manifest: Option<BlobOutcome>,
    /// The version to share, if it exists.
    pub source: Option<VersionRecord>,
    /// Whether the bucket of the [part](part_for) exists.
    pub has_bucket: bool,
    /// Whether the key of the part has a version.
    pub has_part: bool,
}

/// The two versions that the transaction writes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shared {
    /// The version with the manifest as its blob.
    pub source: VersionRecord,
    /// The part, with the blob that the version had.
    pub part: VersionRecord,
}

/// The path of the part that the version's present blob becomes. This is the part that the manifest lists, unless the request
/// replaces one manifest with another. `None` unless the manifest's extents belong to exactly one single upload.
#[must_use]
#[doc(hidden)]
pub fn part_for(manifest: &Commit) -> Option<ObjectPath> {
    let State::Object(stored) = &manifest.state else { return None };
    let extents = stored.metadata.properties().pieces()?;
    let listed_part = part_in(&extents)?;
    if manifest.options.exchanges_manifest { place_of_exchanged(manifest.blob) } else { Some(listed_part) }
}

/// The path of the part that the old manifest becomes when `new_manifest` replaces it.
pub(crate) fn place_of_exchanged(new_manifest: BlobId) -> Option<ObjectPath> {
    place_when_shared(new_manifest)
}

/// The path of the part that this blob becomes if it is shared.
pub(crate) fn place_when_shared(blob: BlobId) -> Option<ObjectPath> {
    part_path(&upload_sharing(blob)?)
}

/// The path of the part that holds these extents, if they belong to exactly one single upload.
pub(crate) fn part_in(extents: &Extents) -> Option<ObjectPath> {
    match extents.uploads() {
        [upload] if is_single(upload) => part_path(upload),
        _ => None,
    }
}

/// Whether an object with these properties can be shared. Its blob must be its content: neither a manifest nor encrypted.
pub(crate) fn can_be_shared(properties: &Properties) -> bool {
    properties.get(Properties::PIECES).is_none() && !properties.is_encrypted()
}

/// Decides which two versions the transaction writes.
///
/// # Errors
/// If nothing is written.
#[doc(hidden)]
pub fn decide_sharing(manifest: &Commit, before: Before) -> Result<Shared, NotWritten> {
    // A repeated request finds its manifest already committed.
    match before.manifest {
        None => {}
        Some(BlobOutcome::Kept(version) | BlobOutcome::Gone(version)) => {
            return Err(NotWritten::WrittenBefore(version));
        }
        Some(BlobOutcome::Condemned | BlobOutcome::Forgotten) => return Err(NotWritten::Condemned),
    }
    if before.has_part || manifest.path.bucket.is_hidden() {
        return Err(NotWritten::PreconditionFailed);
    }
    let source = before.source.ok_or(NotWritten::PreconditionFailed)?;
    let versions = shared(manifest, source).ok_or(NotWritten::PreconditionFailed)?;
    if !before.has_bucket {
        return Err(NotWritten::NoSuchBucket);
    }
    Ok(versions)
}

/// Builds the two versions. `None` if the version cannot be shared, or if the manifest does not describe it exactly as it is now.
/// Otherwise the request could undo a change of the lock, tags or ACL that was made after the API server read the version.
fn shared(manifest: &Commit, source: VersionRecord) -> Option<Shared> {
    let old = source.stored()?;
    let State::Object(new) = &manifest.state else { return None };
    let old_properties = old.metadata.properties();
    // With `exchanges_manifest`, the version is already shared, and a recovery replaces its manifest by an equal one because the
    // old one has no copy left.
    let is_allowed = if manifest.options.exchanges_manifest { new == old } else { can_be_shared(old_properties) };
    let extents = new.metadata.properties().pieces()?;
    if !is_allowed || extents.total_bytes() != old.size_bytes {
        return None;
    }

    // The property with the extents must be the only difference.
    let expected_properties = old_properties.clone().with_pieces(&extents).ok()?;
    let expected = Stored { metadata: old.metadata.clone().with_properties(expected_properties), ..old.clone() };
    if *new != expected {
        return None;
    }

    let part_metadata = Metadata::default().with_properties(Properties::of_part_for(&manifest.path.bucket));
    let part = Stored { content_type: None, metadata: part_metadata, ..*old };
    Some(Shared {
        source: VersionRecord { blob: manifest.blob, state: manifest.state.clone(), ..source },
        part: VersionRecord { state: State::Object(part), ..source },
    })
}
