//! Shares the blob of a version, so that copies can refer to its data: [`ShareBlob`](super::CatalogRequest::ShareBlob).
//!
//! | | before | after |
//! |---|---|---|
//! | the version | has the blob with its content | has a manifest of the part, and the property `pieces` |
//! | the part of a [single](super::uploads::single) upload | does not exist | has that blob |
//!
//! No byte moves, and clients see no difference. The blob keeps its id, its holders and its repair claim, and the part gets the
//! number and the time of the version. So reads, repairs and labels that are under way stay right, and so does the
//! [outcome](super::BlobOutcome) of the blob. Its copies on the data servers go on describing it by the path of the version.

use super::extents::Extents;
use super::uploads::single::{is_single, part_path, upload_sharing};
use super::write::NotWritten;
use super::{BlobOutcome, State, Stored, VersionRecord};
use crate::catalog::interface::Commit;
pub use crate::compat::catalog::{decide_sharing as decide, part_of};
use crate::object::{BlobId, Metadata, ObjectPath, Properties};

/// A property in the description of the manifest, with the number of the version. The catalog does not get it. It tells a
/// recovery that this blob is no new version, and counts only if the [change log](super::changes::Subject::Sharing) says so.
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

/// The part that the blob of the version becomes: usually the one that this manifest lists. `None` unless its extents belong to
/// one single upload.
#[must_use]
#[doc(hidden)]
pub fn part_for(manifest: &Commit) -> Option<ObjectPath> {
    let State::Object(stored) = &manifest.state else { return None };
    let listed = part_in(&stored.metadata.properties().pieces()?)?;
    if manifest.options.exchanges_manifest { place_of_exchanged(manifest.blob) } else { Some(listed) }
}

/// Where the old manifest goes when this one takes its place.
pub(crate) fn place_of_exchanged(by: BlobId) -> Option<ObjectPath> {
    place_when_shared(by)
}

/// The part that this blob is, if it is shared.
pub(crate) fn place_when_shared(blob: BlobId) -> Option<ObjectPath> {
    part_path(&upload_sharing(blob)?)
}

pub(crate) fn part_in(extents: &Extents) -> Option<ObjectPath> {
    match extents.uploads() {
        [upload] if is_single(upload) => part_path(upload),
        _ => None,
    }
}

/// Whether the blob of an object with these properties is its plain content.
pub(crate) fn can_be_shared(properties: &Properties) -> bool {
    properties.get(Properties::PIECES).is_none() && !properties.is_encrypted()
}

/// Decides what is written.
///
/// # Errors
/// If nothing is written.
#[doc(hidden)]
pub fn decide_sharing(manifest: &Commit, before: Before) -> Result<Shared, NotWritten> {
    match before.manifest {
        None => {}
        Some(BlobOutcome::Kept(version) | BlobOutcome::Gone(version)) => {
            return Err(NotWritten::WrittenBefore(version));
        }
        Some(BlobOutcome::Condemned | BlobOutcome::Forgotten) => return Err(NotWritten::Condemned),
    }
    let source = before.source.filter(|_| !before.has_part && !manifest.path.bucket.is_hidden());
    let shared = source.and_then(|source| shared(manifest, source)).ok_or(NotWritten::PreconditionFailed)?;
    if before.has_bucket { Ok(shared) } else { Err(NotWritten::NoSuchBucket) }
}

/// `None` unless the manifest describes the version exactly as it is now. So a change of its lock, tags or access control
/// list that came in between is not undone.
fn shared(manifest: &Commit, source: VersionRecord) -> Option<Shared> {
    let (State::Object(old), State::Object(new)) = (&source.state, &manifest.state) else { return None };
    let properties = old.metadata.properties();
    let extents = new.metadata.properties().pieces().filter(|extents| extents.total_bytes() == old.size_bytes)?;
    let metadata = old.metadata.clone().with_properties(properties.clone().with_pieces(&extents).ok()?);
    let of_part = Metadata::default().with_properties(Properties::of_part_for(&manifest.path.bucket));
    let part = State::Object(Stored { content_type: None, metadata: of_part, ..*old });
    let is_possible = if manifest.options.exchanges_manifest { new == old } else { can_be_shared(properties) };
    (is_possible && *new == Stored { metadata, ..old.clone() }).then(|| Shared {
        source: VersionRecord { blob: manifest.blob, state: manifest.state.clone(), ..source },
        part: VersionRecord { state: part, ..source },
    })
}
