//! The headers of an object that a copy treats specially: its encryption, and its user-defined metadata.

use alloc::string::String;

use crate::object::MAX_METADATA_BYTES;
use crate::s3::client::{Error, Headers};
use crate::s3::verbatim::MINIO_META;

pub(super) const ENCRYPTION: &str = "x-amz-server-side-encryption";

/// The prefix of the headers that hold user-defined metadata.
pub(super) const METADATA_PREFIX: &str = "x-amz-meta-";

/// The metadata entry in which a target other than Lode keeps a copy's [origin](crate::object::origin). The link between a copy and
/// its original thus survives the loss of our catalog.
pub(super) const ORIGIN_METADATA: &str = "x-amz-meta-lode-origin";

/// Marks a replica at Amazon whose original is not encrypted. Amazon encrypts every object, so an import of the replica could not
/// tell otherwise.
pub(super) const PLAIN_METADATA: &str = "x-amz-meta-lode-plain";

/// A [volume](super::volume) sends this if it verifies each block of the content. No real header can have this name.
pub(super) const VERIFIED_BY_SOURCE: &str = ":verified";

/// A volume sends this if the ETag may not be computed from the content.
pub(super) const OPAQUE_ETAG: &str = ":opaque-etag";

/// A volume sends this if the file with the object's metadata is damaged.
pub(super) const LOST_METADATA: &str = ":lost-metadata";

/// A volume sends this if its disks cannot decide which metadata, tags or lock the version has.
pub(super) const DISPUTED_METADATA: &str = ":disputed-metadata";

/// Says how many metadata entries a response leaves out, because no header can carry them.
pub(super) const MISSING_METADATA: &str = "x-amz-missing-meta";

/// Whether the copy of an object with these headers must be encrypted.
pub(super) fn needs_encryption(head: &Headers) -> bool {
    match head.get(ENCRYPTION) {
        None => false,
        Some("AES256") => head.get(PLAIN_METADATA).is_none(),
        // No provider imposes KMS, so somebody has chosen it.
        Some(_) => true,
    }
}

pub(super) fn is_kms(head: &Headers) -> bool {
    head.get(ENCRYPTION).is_some_and(|kind| kind.starts_with("aws:kms"))
}

pub(super) fn is_metadata_too_large(error: &Error) -> bool {
    error.status == 431 || matches!(error.code.as_str(), "MetadataTooLarge" | "RequestHeaderSectionTooLarge")
}

/// The size of the user-defined metadata, without the prefix of each name.
pub(super) fn metadata_bytes(headers: &Headers) -> usize {
    headers.0.iter().map(entry_bytes).sum()
}

/// Removes the largest metadata entries until the rest is within S3's limit.
pub(super) fn trim_metadata(headers: &mut Headers) {
    while metadata_bytes(headers) > MAX_METADATA_BYTES
        && let Some(largest) = (0..headers.0.len()).max_by_key(|index| entry_bytes(&headers.0[*index]))
    {
        headers.0.remove(largest);
    }
}

/// A header that is not metadata counts as 0.
fn entry_bytes((name, value): &(String, String)) -> usize {
    name.strip_prefix(METADATA_PREFIX)
        .or_else(|| name.strip_prefix(MINIO_META))
        .map_or(0, |name| name.len() + value.len())
}
