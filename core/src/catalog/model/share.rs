//! [Shares](crate::catalog::share) blobs in the in-memory catalog.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::blobs::{Blob, BlobState};
use super::{Catalog, Versions};
use crate::catalog::interface::{Answer, Commit, VersionAnswer};
use crate::catalog::outcome::Written;
use crate::catalog::share::{self, Before, Shared};
use crate::object::Version;

impl Catalog {
    pub(super) fn share_blob(&mut self, manifest: &Commit, version: Version) -> Answer {
        let Some(path) = share::part_for(manifest) else { return Answer::PreconditionFailed };
        let before = Before {
            manifest: self.blobs.outcome(manifest.blob),
            source: self.read(&manifest.path, Some(version)).map(|found| found.record),
            has_bucket: self.buckets.get(&path.bucket).is_some(),
            has_part: self.read(&path, None).is_some(),
        };
        let Shared { source, part } = match share::decide_sharing(manifest, before) {
            Ok(shared) => shared,
            Err(why) => return why.into(),
        };
        let state = BlobState::Kept { path: manifest.path.clone(), version };
        let holders = manifest.holders.iter().cloned().collect();
        self.blobs.by_id.insert(source.blob, Blob { holders, ..Blob::new(state) });
        if let Some(blob) = self.blobs.by_id.get_mut(&part.blob) {
            blob.state = BlobState::Kept { path: path.clone(), version };
        }
        // An exchanged manifest refers to nothing any more.
        self.clearing.forget_references(part.blob);
        self.clearing.added(&source);
        let written = Some(source.written);
        for (path, record) in [(manifest.path.clone(), source), (path, part)] {
            let versions = self.keys.entry(path).or_insert_with(|| Versions { last: version, kept: BTreeMap::new() });
            versions.last = versions.last.max(version);
            versions.kept.insert(version, record);
        }
        Answer::Version(VersionAnswer::Written(Written { version, written, garbage: Vec::new() }))
    }
}
