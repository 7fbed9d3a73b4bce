//! The XML bodies of requests.
//!
//! Read at most [`MAX_XML_BYTES`] plus one byte of a body: a longer one is refused.

use alloc::string::String;
use alloc::vec::Vec;

use super::call::{PartNumber, VersionId};
use super::checksum::{ChecksumAlgorithm, S3Checksum};
use super::conditions::DeleteConditions;
use super::error::{ErrorCode, S3Error};
use super::tags::Tags;
pub use super::xml::read::MAX_XML_BYTES;
use super::xml::read::{Received, document, malformed};
pub use crate::catalog::Versioning;
use crate::object::Key;
use crate::object::etag::s3::S3ETag;

/// The maximum number of keys in one delete request.
pub const MAX_DELETED_KEYS: usize = 1000;

/// The settings for a new bucket.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CreateBucket {
    /// The region of the bucket. By default, S3 uses the region of the endpoint.
    pub region: Option<String>,
    pub tags: Tags,
}

/// The objects to delete from a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeleteObjects {
    /// Whether to report only errors.
    pub quiet: bool,
    /// Contains 1 to [`MAX_DELETED_KEYS`] objects.
    pub objects: Vec<ObjectToDelete>,
}

/// One object to delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectToDelete {
    pub key: Key,
    /// The version to delete, or `None` for the current one.
    pub version: Option<VersionId>,
    /// Delete the object only if it has this tag. A tag that Lode never assigns cannot match, so the object stays.
    pub if_match: Option<IfMatch>,
}

/// The entity tag that an object must have to be deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfMatch {
    /// Any tag, but the object must exist.
    Any,
    Tag(S3ETag),
    /// A tag that none of our objects can have.
    Never,
}

/// The list of parts for the final object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompleteUpload {
    /// Sorted by number; at least one.
    pub parts: Vec<CompletedPart>,
}

/// A part as the client expects it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompletedPart {
    pub number: PartNumber,
    /// `None` for a tag that none of our parts can have. The response is then `InvalidPart`.
    pub etag: Option<S3ETag>,
    /// One of its checksums. [`CompleteUpload::read_with_checksums`] returns all.
    pub checksum: Option<S3Checksum>,
}

impl CreateBucket {
    /// Parses a `CreateBucketConfiguration`. The body may be empty.
    ///
    /// # Errors
    /// `MalformedXML`; `NotImplemented` for directory buckets.
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        if body.trim_ascii().is_empty() {
            return Ok(Self::default());
        }
        document(body, "CreateBucketConfiguration", |root| {
            let tags = root.one("Tags")?.map_or_else(|| Ok(Tags::default()), Tags::of_set)?;
            Ok(Self { region: root.word("LocationConstraint")?, tags })
        })
    }
}

impl DeleteObjects {
    /// Parses a `Delete` document.
    ///
    /// # Errors
    /// `MalformedXML`, also for more than [`MAX_DELETED_KEYS`]; or the error for an invalid key. `NotImplemented` for conditions
    /// that only [`read_with_conditions`](Self::read_with_conditions) returns.
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        let (request, conditions) = Self::read_with_conditions(body)?;
        if conditions.iter().all(DeleteConditions::is_empty) {
            return Ok(request);
        }
        Err(S3Error::new(ErrorCode::NotImplemented).with_message("Size and LastModifiedTime are not implemented."))
    }

    /// Like [`read`](Self::read), and also returns the conditions on size and time: one entry for each object.
    ///
    /// # Errors
    /// `MalformedXML`, also for more than [`MAX_DELETED_KEYS`]; `InvalidArgument` for an invalid key or condition.
    pub fn read_with_conditions(body: &[u8]) -> Result<(Self, Vec<DeleteConditions>), S3Error> {
        document(body, "Delete", |root| {
            let quiet = root.word("Quiet")?.is_some_and(|text| text.eq_ignore_ascii_case("true"));
            let objects: Vec<_> =
                root.all("Object").take(MAX_DELETED_KEYS + 1).map(ObjectToDelete::read).collect::<Result<_, _>>()?;
            if objects.is_empty() || objects.len() > MAX_DELETED_KEYS {
                return Err(malformed());
            }
            let conditions = root.all("Object").map(DeleteConditions::of_element).collect::<Result<_, _>>()?;
            Ok((Self { quiet, objects }, conditions))
        })
    }
}

impl ObjectToDelete {
    fn read(object: Received<'_, '_>) -> Result<Self, S3Error> {
        let key = object.one("Key")?.ok_or_else(malformed)?;
        let if_match = object.word("ETag")?.map(|text| match text.trim_matches('"') {
            "*" => IfMatch::Any,
            tag => tag.parse().map_or(IfMatch::Never, IfMatch::Tag),
        });
        Ok(Self {
            key: super::call::key_of(&key.text())?,
            version: object.word("VersionId")?.map(|text| VersionId::read(&text)).transpose()?,
            if_match,
        })
    }
}

impl CompleteUpload {
    /// Parses a `CompleteMultipartUpload` document.
    ///
    /// # Errors
    /// `MalformedXML`, also if there are no parts; `InvalidPartOrder` if the numbers are not in ascending order. If a
    /// client has uploaded a part again and lists both, the last one counts.
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        Self::read_with_checksums(body).map(|(upload, _)| upload)
    }

    /// Like [`read`](Self::read), and also returns all checksums that the client lists: one entry for each part.
    ///
    /// # Errors
    /// The same as [`read`](Self::read).
    pub fn read_with_checksums(body: &[u8]) -> Result<(Self, Vec<Vec<S3Checksum>>), S3Error> {
        document(body, "CompleteMultipartUpload", |root| {
            let mut parts: Vec<_> = root.all("Part").map(CompletedPart::read).collect::<Result<_, _>>()?;
            if parts.is_empty() {
                return Err(malformed());
            }
            if !parts.is_sorted_by_key(|(part, _)| part.number) {
                return Err(ErrorCode::InvalidPartOrder.into());
            }
            parts.reverse();
            parts.dedup_by_key(|(part, _)| part.number);
            let (parts, checksums) = parts.into_iter().rev().unzip();
            Ok((Self { parts }, checksums))
        })
    }
}

impl CompletedPart {
    fn read(part: Received<'_, '_>) -> Result<(Self, Vec<S3Checksum>), S3Error> {
        let mut checksums = Vec::new();
        for algorithm in ChecksumAlgorithm::ALL {
            if let Some(text) = part.word(algorithm.element())? {
                checksums.push(S3Checksum::read(algorithm, &text)?);
            }
        }
        let number = PartNumber::read(&part.word("PartNumber")?.ok_or_else(malformed)?)?;
        let etag = part.word("ETag")?.ok_or_else(malformed)?.parse().ok();
        Ok((Self { number, etag, checksum: checksums.last().copied() }, checksums))
    }
}

impl Versioning {
    /// Parses a `VersioningConfiguration`.
    ///
    /// # Errors
    /// `MalformedXML`; `IllegalVersioningConfigurationException` if the status is missing; `NotImplemented` for MFA delete.
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        document(body, "VersioningConfiguration", |root| match root.word("Status")?.as_deref() {
            Some("Enabled") => Ok(Self::Enabled),
            Some("Suspended") => Ok(Self::Suspended),
            Some(_) => Err(malformed()),
            None => Err(ErrorCode::IllegalVersioningConfigurationException.into()),
        })
    }
}

#[cfg(test)]
mod tests;
