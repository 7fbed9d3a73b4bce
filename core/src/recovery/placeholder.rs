//! Blob IDs for versions that exist only to reserve a version number. A recovery enters such a version and removes it again, so
//! that the catalog does not use its number for a later write. No data server has these blobs.

use crate::object::{BlobId, CommitProof, Version};

/// No API server uses the blob numbers from here to [`CommitProof::FIRST_NUMBER`].
const FIRST_NUMBER: u64 = CommitProof::FIRST_NUMBER / 2;

/// Spreads nearby version numbers over all placeholders. It is odd, so that different numbers stay different.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// The placeholder that reserves `version` because `blob` is [set aside](super::proof). If we used the blob's own ID, the blob
/// would be deleted with the version.
///
/// A later recovery may skip further for the same blob. It needs another placeholder, because a catalog enters no blob twice.
pub(super) fn blob_id(blob: BlobId, version: Version) -> BlobId {
    let number = blob.number() ^ version.number().wrapping_mul(SPREAD);
    BlobId::numbered(blob.uploader(), FIRST_NUMBER + number % FIRST_NUMBER)
}

pub(super) fn is_placeholder(blob: BlobId) -> bool {
    (FIRST_NUMBER..CommitProof::FIRST_NUMBER).contains(&blob.number())
}
