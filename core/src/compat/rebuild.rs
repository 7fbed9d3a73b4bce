//! Rebuilds the versions of all keys at once, in memory and without the change log.
//!
//! This is the middle step of the runtime's deprecated `recovery::stepwise`. It cannot be a wrapper of [`crate::recovery`], because
//! it is synchronous and returns the versions as a value, while a recovery reads the log and writes to a catalog through a driver.
//! Both use the rules for one key in [`crate::catalog::rebuild`]. This module has what only the older way needs.

mod locked;
mod numbering;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use self::numbering::number_without_log;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::rebuild::{FoundBlob, FoundBlobs, FoundCopy, LATE, Numbered, Retained, order_by_uploads};
use crate::catalog::settings_copy::{FoundSettings, Series};
use crate::catalog::{HeldBlob, lock, tagging, uploads};
use crate::object::{BlobId, Bucket, Described, ObjectPath, Retention};

/// Collects the copies that were found, and makes the versions of them.
///
/// A blob without a label becomes a version only if its ID shows that an earlier release has written it.
///
/// A bucket may have been deleted and created again while some data server was down. Objects that were written to an earlier bucket
/// of the same name are left out, unless they are still [locked](lock): then no client can have deleted that bucket.
///
/// If the lock or the tags of a version were changed after it was written, a note in a hidden bucket may say so, and is applied.
/// Changes of ACLs have no notes. So objects come back without their ACLs: otherwise, what was public once could be public again.
#[derive(Debug, Clone, Default)]
pub struct Rebuild {
    found: FoundBlobs,
    /// The latest time at which a copy was stored or its version was written.
    newest: Option<WallTime>,
    keeps_earlier_buckets: bool,
    is_of_one_server: bool,
}

/// The result of a rebuild.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rebuilt {
    /// The versions, ordered by key, each key's oldest first.
    pub versions: Vec<HeldBlob>,
    /// How many of them have no label, or another number than their label says.
    pub assumed: usize,
    /// Blobs that become no version: blobs without a label that cannot be one, and versions beyond the bucket's retention.
    pub left_out: Vec<BlobId>,
}

impl FoundCopy {
    /// Whether a rebuild leaves this blob out if it has no label. For those of earlier releases, it guesses.
    #[must_use]
    pub fn needs_label(&self) -> bool {
        self.blob.split_shard().0.commit_proof().is_some()
    }
}

impl Rebuild {
    /// Adds a copy or a shard that was found.
    pub fn add(&mut self, copy: FoundCopy) {
        let Some(copy) = copy.into_whole() else { return };
        let time = copy.plausible_label().map_or(copy.stored, |label| label.written);
        self.newest = self.newest.max(Some(time));
        self.found.add(copy);
    }

    /// The number of different blobs found.
    #[must_use]
    pub fn blobs(&self) -> usize {
        self.found.by_id.len()
    }

    /// Forgets all blobs that other API servers have uploaded, for example those of another catalog.
    pub fn keep_only(&mut self, uploaders: &BTreeSet<Incarnation>) {
        self.found.by_id.retain(|blob, _| uploaders.contains(&blob.uploader()));
        self.newest = self.found.by_id.values().map(FoundBlob::time).max();
    }

    /// The buckets that were created again under their names, with the number of objects from the earlier ones. Normally a
    /// client had deleted the earlier bucket, and a data server still has some of its data. But if the catalog was lost
    /// and an empty one was used for a while, these are objects that nobody has deleted.
    #[must_use]
    pub fn earlier_buckets(&self) -> BTreeMap<Bucket, usize> {
        let created = self.buckets_created();
        let mut earlier = BTreeMap::new();
        for found in self.found.by_id.values() {
            if found.description.what != Described::Tombstone && !is_in_newest_bucket(found, &created) {
                *earlier.entry(found.description.path.bucket.clone()).or_default() += 1;
            }
        }
        earlier
    }

    /// The latest [copy of the settings](crate::catalog::settings_copy) of each series, oldest first.
    #[must_use]
    pub fn settings(&self) -> Vec<FoundSettings> {
        self.found.latest_settings()
    }

    /// Forgets the copies of the settings of all other series, so that the catalog continues this one, or begins a new one.
    pub fn keep_settings(&mut self, series: Option<Series>) {
        self.found.by_id.retain(|_, found| found.settings_series().is_none_or(|own| Some(own) == series));
    }

    /// Treats a bucket that was created again as the same one, so that the objects of the earlier one come back, too.
    #[must_use]
    pub const fn keeping_earlier_buckets(mut self) -> Self {
        self.keeps_earlier_buckets = true;
        self
    }

    /// Assumes that only one API server has run at a time, so that the order of uploads is known without labels. The age of a
    /// blob without one then counts from the newest blob of its own run: a server that was killed has left its last blobs
    /// without labels, however long ago that was. More uploads that had failed come back, too.
    #[must_use]
    pub const fn of_one_server(mut self) -> Self {
        self.is_of_one_server = true;
        self
    }

    /// The versions, if all buckets have this retention. A blob without a label is believed if it was stored at most
    /// `believed_for` before the newest blob or version that was found.
    #[must_use]
    pub fn finish(self, retention: Retention, believed_for: Duration) -> Rebuilt {
        self.finish_each(|_| retention, believed_for)
    }

    /// Like [`finish`](Self::finish), but with a retention for each bucket.
    #[must_use]
    pub fn finish_each(self, retention: impl Fn(&Bucket) -> Retention, believed_for: Duration) -> Rebuilt {
        let mut rebuilt = Rebuilt::default();
        let versioned = self.found.versioned_buckets();
        let is_of_one_server = self.is_of_one_server;
        for (path, mut blobs) in self.into_candidates(believed_for, &mut rebuilt.left_out) {
            if is_of_one_server {
                order_by_uploads(&mut blobs);
            }
            let is_versioned = versioned.contains(&path.bucket);
            let bucket_retention = if is_versioned { Retention::Unlimited } else { retention(&path.bucket) };
            rebuilt.add_key(&path, blobs, uploads::retention_of(&path, bucket_retention));
        }
        // Properties have a size limit, and a lock may need the space that the old tags took. So the tags come first.
        tagging::apply_notes(&mut rebuilt.versions);
        lock::apply_notes(&mut rebuilt.versions);
        lock::apply_defaults(&mut rebuilt.versions);
        rebuilt
    }

    /// Groups the blobs that may be versions by their keys, and adds the others to `left_out`.
    fn into_candidates(
        self,
        believed_for: Duration,
        left_out: &mut Vec<BlobId>,
    ) -> BTreeMap<ObjectPath, Vec<FoundBlob>> {
        let Some(newest) = self.newest else { return BTreeMap::new() };
        let created = if self.keeps_earlier_buckets { BTreeMap::new() } else { self.buckets_created() };
        let locked = if created.is_empty() { BTreeSet::new() } else { self.locked_blobs() };
        let run_ends = if self.is_of_one_server { self.run_ends() } else { BTreeMap::new() };
        let mut by_key: BTreeMap<ObjectPath, Vec<FoundBlob>> = BTreeMap::new();
        for (blob, found) in self.found.by_id {
            let has_bucket = is_in_newest_bucket(&found, &created) || locked.contains(&blob);
            let end = run_ends.get(&blob.uploader()).copied().unwrap_or(newest);
            let is_of_earlier_release = blob.commit_proof().is_none();
            let may_lack_label = is_of_earlier_release && found.stored + believed_for >= end && found.is_readable();
            if has_bucket && (found.label.is_some() || may_lack_label) {
                by_key.entry(found.description.path.clone()).or_default().push(found);
            } else {
                left_out.push(blob);
            }
        }
        by_key
    }

    /// The time of the last blob that each API server process has uploaded.
    fn run_ends(&self) -> BTreeMap<Incarnation, WallTime> {
        let mut ends = BTreeMap::new();
        for found in self.found.by_id.values() {
            let end = ends.entry(found.id.uploader()).or_insert(WallTime::EPOCH);
            *end = found.time().max(*end);
        }
        ends
    }

    /// When the newest bucket of each name was created, as far as objects record that. Hidden buckets are left out.
    fn buckets_created(&self) -> BTreeMap<Bucket, WallTime> {
        let mut buckets = BTreeMap::new();
        for found in self.found.by_id.values() {
            if let Some(created) = found.description.properties().bucket_created()
                && !found.description.path.bucket.is_hidden()
            {
                let latest = buckets.entry(found.description.path.bucket.clone()).or_insert(created);
                *latest = created.max(*latest);
            }
        }
        buckets
    }
}

impl Rebuilt {
    fn add_key(&mut self, path: &ObjectPath, blobs: Vec<FoundBlob>, retention: Retention) {
        let numbered = number_without_log(blobs, &mut self.left_out);
        let retained = Retained::select(numbered, retention);
        self.left_out.extend(retained.replaced);
        for Numbered { version, found } in retained.versions {
            if found.label.is_none_or(|label| label.version != version) {
                self.assumed += 1;
            }
            self.versions.push(found.into_version(version, path));
        }
    }
}

/// Whether the blob was written to the newest bucket of its name, and not to an earlier one.
fn is_in_newest_bucket(found: &FoundBlob, buckets_created: &BTreeMap<Bucket, WallTime>) -> bool {
    let Some(&created) = buckets_created.get(&found.description.path.bucket) else { return true };
    if let Some(own_bucket_created) = found.description.properties().bucket_created() {
        return own_bucket_created == created;
    }
    // Tombstones do not record when their bucket was created, nor do objects whose properties a data server of an earlier release
    // has dropped. So their own time decides.
    match found.label {
        Some(label) => label.written >= created,
        None => found.stored + LATE >= created,
    }
}
