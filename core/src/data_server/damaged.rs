//! The list of damaged blobs. The data server reports them as not held, until they are replaced or removed. The list is
//! saved on the disk, and the next run of the server checks it again (`recheck.rs`). A blob that could not be made durable
//! is on the list, too, but is not saved: the next start syncs the files that it finds.
//!
//! | state   | found damaged, or could not be synced | stored again | removed  |
//! |---------|---------------------------------------|--------------|----------|
//! | sound   | → damaged                             | sound        | -        |
//! | damaged | damaged                               | → sound      | → (gone) |
//!
//! Only blobs are listed, because only they have other copies from which a new one can be made. If a blob is read while
//! it is being replaced, it may end up on the list although the new copy is sound. Then it is only replaced once more.

use alloc::collections::BTreeSet;

use super::messages::DataEffect;
use crate::object::BlobId;

/// The blobs known to be damaged. This type can be used on its own.
#[derive(Debug, Clone)]
pub struct Damaged {
    blobs: BTreeSet<BlobId>,
    most: usize,
    total: u64,
    /// The blobs that have come on the list or left it since it was last saved.
    unsaved: BTreeSet<BlobId>,
}

impl Damaged {
    /// An empty list that holds at most `most` blobs. Damage beyond that is dropped, until it is found again.
    #[must_use]
    pub const fn new(most: usize) -> Self {
        Self { blobs: BTreeSet::new(), most, total: 0, unsaved: BTreeSet::new() }
    }

    /// Adds a damaged blob.
    pub fn found(&mut self, blob: BlobId) {
        if self.add_without_saving(blob) {
            self.unsaved.insert(blob);
        }
    }

    /// Adds a blob that is saved already, or is damaged only until the next start. Returns whether it is new on the list.
    pub(super) fn add_without_saving(&mut self, blob: BlobId) -> bool {
        let is_new = self.blobs.len() < self.most && self.blobs.insert(blob);
        self.total += u64::from(is_new);
        is_new
    }

    /// A blob that an earlier run has saved as damaged is intact, or does not exist.
    pub(super) fn clear(&mut self, blob: BlobId) {
        if self.holds(blob) {
            self.gone(blob);
            self.total = self.total.saturating_sub(1);
        }
    }

    /// The effect that saves the changes since the last call, if there are any.
    pub(super) fn take_changes(&mut self) -> Option<DataEffect> {
        if self.unsaved.is_empty() {
            return None;
        }
        let (found, gone) = core::mem::take(&mut self.unsaved).into_iter().partition(|blob| self.holds(*blob));
        Some(DataEffect::KeepDamage { found, gone })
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
        if self.blobs.remove(&blob) {
            self.unsaved.insert(blob);
        }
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
