//! [Shares](crate::catalog::share) blobs in the in-memory catalog.

use alloc::vec::Vec;

use super::Catalog;
use super::blobs::{Blob, BlobState};
use crate::catalog::interface::{Answer, Commit, VersionAnswer};
use crate::catalog::outcome::Written;
use crate::catalog::share::{self, Before, Shared};
use crate::object::Version;

impl Catalog {
    /// Moves the version's blob to the only part of an upload, and gives the version the manifest of that part instead.
    pub(super) fn share_blob(&mut self, manifest: &Commit, version: Version) -> Answer {
        let Some(part_path) = share::part_for(manifest) else { return Answer::PreconditionFailed };
        let before = Before {
            manifest: self.blobs.outcome(manifest.blob),
            source: self.read(&manifest.path, Some(version)).map(|found| found.record),
            has_bucket: self.buckets.get(&part_path.bucket).is_some(),
            has_part: self.read(&part_path, None).is_some(),
        };
        let Shared { source, part } = match share::decide_sharing(manifest, before) {
            Ok(shared) => shared,
            Err(why) => return why.into(),
        };
        self.blobs.by_id.insert(source.blob, Blob::for_version(manifest.path.clone(), version, &manifest.holders));
        if let Some(blob) = self.blobs.by_id.get_mut(&part.blob) {
            blob.state = BlobState::Kept { path: part_path.clone(), version };
        }
        // If the version was already shared, its old blob is a manifest too. That one must no longer keep any parts alive.
        self.clearing.forget_references(part.blob);
        self.clearing.version_added(&source);
        let written = Some(source.written);
        self.use_version_number(manifest.path.clone(), version).kept.insert(version, source);
        self.use_version_number(part_path, version).kept.insert(version, part);
        Answer::Version(VersionAnswer::Written(Written { version, written, garbage: Vec::new() }))
    }
}
