//! The XML bodies of responses. They do not include what belongs in headers (`ETag`, `x-amz-version-id` …).
//!
//! If a listing was requested with `encoding-type=url`, keys and prefixes are escaped, so that any parser can read
//! them. Otherwise, characters that XML does not allow are written as character references. S3 does the same, and some
//! parsers reject them.

mod listing;
mod upload;

use alloc::string::String;

pub use self::listing::{ListedBucket, ListedObject, ListedUpload, ListedVersion, NextVersions, Page};
pub(crate) use self::listing::{ListedMetadata, ListedOrigin};
pub use self::upload::{
    Attributes, ListedPart, ObjectPartsPage, parts, parts_with_checksum, upload_completed, upload_created,
};
use super::body::{DeleteObjects, Versioning};
use super::call::{Owner, VersionId};
use super::checksum::ObjectChecksum;
use super::error::S3Error;
use super::kept::UploadChecksum;
use super::time::XmlTime;
use super::xml::{Element, NAMESPACE};
use crate::base::time::WallTime;
use crate::object::Key;
use crate::object::etag::s3::S3ETag;

/// For this region, S3 returns an empty text.
const FIRST_REGION: &str = "us-east-1";

/// The region of a bucket.
#[must_use]
pub fn location(region: &str) -> String {
    let region = if region == FIRST_REGION { "" } else { region };
    Element::document_of_text("LocationConstraint", region)
}

/// Whether the policy of a bucket makes something public.
#[must_use]
pub fn policy_status(is_public: bool) -> String {
    Element::document("PolicyStatus", Some(NAMESPACE), |root| root.shown("IsPublic", is_public))
}

/// Whether a bucket keeps versions; `None` if this was never set.
#[must_use]
pub fn versioning(versioning: Option<Versioning>) -> String {
    Element::document("VersioningConfiguration", Some(NAMESPACE), |root| {
        root.optional("Status", versioning.map(Versioning::as_str));
    })
}

/// The result of a copy. Set `is_part` if it created a part of a multipart upload.
#[must_use]
pub fn copied(is_part: bool, etag: &S3ETag, last_modified: WallTime, checksum: Option<&ObjectChecksum>) -> String {
    Element::document(if is_part { "CopyPartResult" } else { "CopyObjectResult" }, Some(NAMESPACE), |root| {
        root.shown("LastModified", XmlTime(last_modified));
        root.shown("ETag", etag);
        if let Some(checksum) = checksum {
            root.shown(checksum.checksum.algorithm().element(), checksum);
            root.optional("ChecksumType", (!is_part).then(|| checksum.type_name()));
        }
    })
}

/// The result of deleting one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Deletion {
    /// The object is deleted, or did not exist.
    Deleted {
        /// The version that was deleted permanently, if the request named one.
        version: Option<VersionId>,
        /// The delete marker that was created, or removed if the request named its version.
        marker: Option<VersionId>,
    },
    /// The object still exists.
    Failed { version: Option<VersionId>, error: S3Error },
}

/// The results of a request to delete several objects, in the order of the request.
#[must_use]
pub fn deleted<'a>(request: &DeleteObjects, outcomes: impl IntoIterator<Item = (&'a Key, Deletion)>) -> String {
    Element::document("DeleteResult", Some(NAMESPACE), |root| {
        for (key, outcome) in outcomes {
            match outcome {
                Deletion::Deleted { .. } if request.quiet => {}
                Deletion::Deleted { version, marker } => root.nested("Deleted", |deleted| {
                    deleted.text("Key", key.as_str());
                    deleted.optional("VersionId", version.as_ref().map(VersionId::as_str));
                    if let Some(marker) = marker {
                        deleted.text("DeleteMarker", "true");
                        deleted.text("DeleteMarkerVersionId", marker.as_str());
                    }
                }),
                Deletion::Failed { version, error } => root.nested("Error", |element| {
                    element.text("Key", key.as_str());
                    element.optional("VersionId", version.as_ref().map(VersionId::as_str));
                    element.text("Code", error.code().as_str());
                    element.text("Message", error.message());
                }),
            }
        }
    })
}

/// Adds the owner, if the client asked for it.
fn owner(element: &mut Element<'_>, owner: Option<&Owner>) {
    if let Some(owner) = owner {
        element.owner("Owner", owner);
    }
}

/// Adds the checksum that an upload will get, if its client has chosen one.
fn chosen_checksum(element: &mut Element<'_>, chosen: Option<UploadChecksum>) {
    element.optional("ChecksumAlgorithm", chosen.map(|chosen| chosen.algorithm.name()));
    element.optional("ChecksumType", chosen.map(UploadChecksum::type_name));
}

#[cfg(test)]
mod tests;
