//! Blob IDs for versions that exist only to reserve a version number. A recovery enters such a version and removes it again, so
//! that the catalog does not use its number for a later write. No data server has these blobs.

use core::ops::Range;

use crate::object::{BlobId, Version};

/// Spreads nearby version numbers over all placeholders. It is odd, so that different numbers stay different.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// The bits in which the three placeholders of a blob differ. No run uploads enough blobs to reach them by counting.
const ABANDONED: u64 = 1 << 45;
const RETURNED: u64 = 1 << 44;

/// The placeholder that reserves `version` because `blob` is [set aside](super::proof). If we used the blob's own ID, the blob
/// would be deleted with the version.
///
/// A later recovery may skip further for the same blob. It needs another placeholder, because a catalog enters no blob twice.
pub(super) fn blob_id(blob: BlobId, version: Version) -> BlobId {
    let number = blob.number() ^ version.number().wrapping_mul(SPREAD);
    let Range { start, end } = BlobId::PLACEHOLDER_NUMBERS;
    BlobId::numbered(blob.uploader(), start + number % (end - start))
}

/// A placeholder that also tells later recoveries that the write of `blob` was [abandoned](super::abandoned). They compute it
/// again, so the formula must not change.
pub(super) fn of_abandoned_write(blob: BlobId, version: Version) -> BlobId {
    let plain = blob_id(blob, version);
    BlobId::numbered(plain.uploader(), plain.number() ^ ABANDONED)
}

/// A placeholder that tells them that this write has returned, with a catalog that has it. This formula must not change either.
pub(super) fn of_returned_write(blob: BlobId, version: Version) -> BlobId {
    let plain = blob_id(blob, version);
    BlobId::numbered(plain.uploader(), plain.number() ^ RETURNED)
}
