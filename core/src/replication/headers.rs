//! What an import does about headers that it cannot, or should not, copy as they are.

use alloc::string::String;

use crate::object::MAX_METADATA_BYTES;
use crate::s3::client::{Error, Headers};

/// Marks a replica at Amazon whose original is not encrypted. Amazon encrypts it all the same.
pub(super) const PLAIN_METADATA: &str = "x-amz-meta-lode-plain";

const METADATA: &str = "x-amz-meta-";

pub(super) const REENCODED: &str =
    "it was copied, but its headers or metadata were converted from Latin-1 to UTF-8. Check programs that read them";

pub(super) const TRIMMED: &str = "it was copied without its largest metadata entries";

pub(super) const WITHHELD: &str = "it was copied without some metadata entries that the source cannot send";

/// Whether the copy of an object with these headers must be encrypted.
pub(super) fn needs_encryption(head: &Headers) -> bool {
    // KMS is always somebody's choice.
    head.get("x-amz-server-side-encryption").is_some_and(|kind| kind != "AES256" || head.get(PLAIN_METADATA).is_none())
}

pub(super) fn is_too_large(error: &Error) -> bool {
    error.status == 431 || matches!(error.code.as_str(), "MetadataTooLarge" | "RequestHeaderSectionTooLarge")
}

/// The size of the user-defined metadata.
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

fn entry_bytes((name, value): &(String, String)) -> usize {
    name.strip_prefix(METADATA).map_or(0, |name| name.len() + value.len())
}
