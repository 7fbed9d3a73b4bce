//! The list of damaged blobs. The data server reports them as not held, until they are replaced or removed. The list is
//! kept in memory only: after a restart, reads and the next scrub find the damage again. A blob that could not be made
//! durable is on the list, too; the next start syncs the files that it finds.
//!
//! | state   | found damaged, or could not be synced | stored again | removed  |
//! |---------|---------------------------------------|--------------|----------|
//! | sound   | → damaged                             | sound        | -        |
//! | damaged | damaged                               | → sound      | → (gone) |
//!
//! Only blobs are listed, because only they have other copies from which a new one can be made. If a blob is read while
//! it is being replaced, it may end up on the list although the new copy is sound. Then it is only replaced once more.

use alloc::collections::BTreeSet;

use crate::object::BlobId;

/// The blobs known to be damaged. This type can be used on its own.
#[derive(Debug, Clone)]
pub struct Damaged {
    blobs: BTreeSet<BlobId>,
    most: usize,
    total: u64,
}

impl Damaged {
    /// An empty list that holds at most `most` blobs. Damage beyond that is dropped, until it is found again.
    #[must_use]
    pub const fn new(most: usize) -> Self {
        Self { blobs: BTreeSet::new(), most, total: 0 }
    }

    /// Adds a damaged blob.
    pub fn found(&mut self, blob: BlobId) {
        if self.blobs.len() < self.most {
            self.total += u64::from(self.blobs.insert(blob));
        }
    }

    /// How many blobs have come on the list, whether or not they have left it.
    pub(super) const fn total(&self) -> u64 {
        self.total
    }

    /// Counts damaged blobs that the disk has dropped already, so that they never come on the list.
    pub(super) const fn count_dropped(&mut self, blobs: u64) {
        self.total += blobs;
    }

    pub(super) fn count_anew(&mut self) {
        self.total = self.blobs.len() as u64;
    }

    /// Call this when the blob's file was replaced or removed.
    pub fn gone(&mut self, blob: BlobId) {
        self.blobs.remove(&blob);
    }

    /// Whether the blob is known to be damaged.
    #[must_use]
    pub fn holds(&self, blob: BlobId) -> bool {
        self.blobs.contains(&blob)
    }

    /// How many blobs are on the list.
    #[must_use]
    pub fn len(&self) -> usize {
        self.blobs.len()
    }

    /// Whether the list is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.blobs.is_empty()
    }
}
