//! Turns the blobs that data servers hold back into the versions of an object key. A [recovery](crate::recovery) does this for
//! one key at a time.
//!
//! Each blob is stored with a description of the object that it was written for, and with a [label](crate::object::VersionLabel), which
//! says which version the catalog made of it. A write is acknowledged only when its label is durable. A blob can still be a version
//! without having a label: the label may be damaged, and earlier releases wrote it ten seconds after the acknowledgement.
//! `guesses.rs` finds the place of such a blob.
//!
//! Two blobs of a key can have the same version number, if a catalog was restored from a backup, or rebuilt without some data
//! server, and then accepted new writes. The versions of a key are ordered by the time when they were written, whatever their
//! numbers are. A later one gets a higher number if necessary.
//!
//! [`Rebuild`] applies the same rules to all keys at once, in memory and without the change log. Lode itself no longer uses it.

mod copy;
mod found;
mod guesses;
mod runs;
mod shards;

use alloc::vec::Vec;

pub use self::copy::{FoundCopy, LATE};
pub(crate) use self::found::{FoundBlob, FoundBlobs};
pub(crate) use self::guesses::{Guesses, Labelled, Numbered, SortedBlobs, above_all};
pub(crate) use self::runs::order_by_uploads;
pub(crate) use self::shards::is_readable;
use super::record::HeldBlob;
use super::uploads;
use super::versioning::Versioning;
pub use crate::compat::rebuild::{Rebuild, Rebuilt};
use crate::object::{BlobId, ObjectPath, Retention};

/// What must be known about a key, besides its blobs, to rebuild its versions.
pub(crate) struct KeyRebuild<'a> {
    pub(crate) path: &'a ObjectPath,
    /// How many old versions the bucket keeps, unless the blobs show that it has versioning.
    pub(crate) retention: Retention,
    /// What the catalog and the change log tell about the key's version numbers.
    pub(crate) guesses: Guesses,
    /// Whether only one API server has run at a time, so that the order of uploads is known without labels.
    pub(crate) is_of_one_server: bool,
    /// Whether to assume that the shards which a blob lacks are on data servers that were not read.
    pub(crate) expects_more_shards: bool,
}

impl KeyRebuild<'_> {
    /// Returns the versions that these blobs become, oldest first. The caller must have left out the blobs that it knows were
    /// never committed.
    pub(crate) fn versions(&self, found: FoundBlobs) -> Vec<HeldBlob> {
        let is_versioned = found.versioned_buckets().contains(&self.path.bucket);
        let bucket_retention = if is_versioned { Retention::Unlimited } else { self.retention };
        // The parts of uploads and the batches of the change log keep all their versions, whatever their bucket says.
        let retention = uploads::retention_of(self.path, bucket_retention);

        let mut blobs: Vec<FoundBlob> = found.by_id.into_values().collect();
        // A blob with no label and too few shards is from an upload that has failed.
        blobs.retain(|blob| blob.label.is_some() || self.expects_more_shards || blob.is_readable());
        if self.is_of_one_server {
            order_by_uploads(&mut blobs);
        }
        let numbered = self.guesses.number(blobs, retention);
        let retained = Retained::select(numbered, retention);
        retained.versions.into_iter().map(|numbered| numbered.found.into_version(numbered.version, self.path)).collect()
    }
}

/// The versions of a key that its bucket keeps.
pub(crate) struct Retained {
    /// The oldest comes first.
    pub(crate) versions: Vec<Numbered>,
    /// The blobs of the other versions, which later writes have replaced.
    pub(crate) replaced: Vec<BlobId>,
}

impl Retained {
    /// `numbered` must be ordered oldest first.
    pub(crate) fn select(numbered: Vec<Numbered>, retention: Retention) -> Self {
        let mut versions = Vec::new();
        let mut replaced = Vec::new();
        let mut has_later_null = false;
        for (later_versions, version) in numbered.into_iter().rev().enumerate() {
            // A key has only one version `null`. The copies of those that it has replaced may not be removed yet.
            let is_null = version.found.description.properties().versioning() == Some(Versioning::Suspended);
            let is_replaced_null = is_null && has_later_null;
            has_later_null |= is_null;
            if retention.keeps(later_versions) && !is_replaced_null {
                versions.push(version);
            } else {
                replaced.push(version.found.id);
            }
        }
        versions.reverse();
        Self { versions, replaced }
    }
}

#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;
