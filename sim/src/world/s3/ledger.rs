//! Records what the catalog did with the objects of S3 clients, and checks after each removal that no object has lost a
//! piece (`pieces_are_kept`).

use std::collections::BTreeSet;

use lode_core::catalog::{
    BlobId, BucketRecord, CatalogAnswer, CatalogRequest, Commit, Garbage, HeldBlob, State, VersionRules, Versioning,
    Written,
};
use lode_core::s3::call::UploadId;
use lode_core::s3::kept;

use super::{bucket, key_of};
use crate::coverage::Point;
use crate::history::NameId;
use crate::history::s3::S3Version;
use crate::node::Node;
use crate::world::{World, content_of};

impl World<'_> {
    /// What the catalog has before it removes something; `None` if that does not matter to S3 clients.
    pub(crate) fn s3_before(&mut self, what: &CatalogRequest) -> Option<Vec<HeldBlob>> {
        let removes = clears(what) || matches!(what, CatalogRequest::RemoveVersion { .. });
        (removes && !self.s3.desk.history.borrow().calls.is_empty()).then(|| self.kept_blobs())
    }

    /// The catalog has removed something.
    pub(crate) fn s3_note_removals(&mut self, what: &CatalogRequest, before: Vec<HeldBlob>) {
        let kept = self.kept_blobs();
        if clears(what) {
            let left: BTreeSet<BlobId> = kept.iter().map(|held| held.record.blob).collect();
            for HeldBlob { record, holders, .. } in before {
                if !left.contains(&record.blob) {
                    let is_tombstone = record.state == State::Tombstone;
                    self.hit(if is_tombstone { Point::S3TombstoneExpired } else { Point::S3PartsCleared });
                    self.note_gone(&Garbage { blob: record.blob, holders });
                }
            }
        }
        if let Some(missing) = self.missing_piece(&kept) {
            self.violated("pieces_are_kept", Node::Catalog, missing);
        }
    }

    /// The catalog has written a version.
    pub(crate) fn s3_note_commit(&mut self, commit: &Commit, written: &Written) {
        let Some(key) = key_of(&commit.path) else { return };
        let (content, upload) = match &commit.state {
            State::Object(stored) => {
                let upload = kept::upload(stored.metadata.properties()).and_then(|id| UploadId::read(id).ok());
                (content_of(stored.blob_checksum()), upload)
            }
            State::Tombstone => (None, None),
        };
        let stays = self.s3_versioning() == Some(Versioning::Enabled);
        let (at, version, blob) = (self.now, written.version.number(), self.blob_id(commit.blob));
        let version = S3Version { at, key, version, blob, content, upload, stays, gone: None };
        self.s3.desk.history.borrow_mut().versions.push(version);
    }

    /// Versioning was set for the first time. The versions that are there get the id `null`, except if the catalog's clock
    /// was set back and their time is still to come: then they keep their numbers as ids, and stay.
    pub(crate) fn s3_note_first_versioning(&mut self) {
        let Some(rules) = self.s3_rules() else { return };
        let kept = self.kept_blobs();
        let numbered = kept.iter().filter(|held| !rules.is_null(None, held.record.written));
        let numbered: BTreeSet<NameId> = numbered.map(|held| self.blob_id(held.record.blob)).collect();
        let mut history = self.s3.desk.history.borrow_mut();
        history.versions.iter_mut().filter(|version| numbered.contains(&version.blob)).for_each(|v| v.stays = true);
    }

    /// The version with this blob was removed.
    pub(crate) fn s3_note_gone(&self, blob: NameId) {
        let mut history = self.s3.desk.history.borrow_mut();
        if let Some(version) = history.versions.iter_mut().find(|version| version.blob == blob) {
            version.gone.get_or_insert(self.now);
        }
    }

    /// The versioning of the S3 clients' bucket; `None` if it was never set.
    pub(crate) fn s3_versioning(&mut self) -> Option<Versioning> {
        self.s3_rules().and_then(VersionRules::mode)
    }

    fn s3_rules(&mut self) -> Option<VersionRules> {
        match self.look_into_catalog(&CatalogRequest::DescribeBuckets { bucket: Some(bucket()) }) {
            Some(CatalogAnswer::BucketRecords(records)) => records.first().map(BucketRecord::rules),
            Some(_) | None => None,
        }
    }

    /// Describes a piece that an object needs and that is not there, if there is one.
    pub(crate) fn missing_piece(&self, kept: &[HeldBlob]) -> Option<String> {
        let manifests = self.s3.desk.manifests.borrow();
        let objects: BTreeSet<_> =
            kept.iter().filter(|held| held.record.state != State::Tombstone).map(|held| &held.path).collect();
        kept.iter().find_map(|HeldBlob { path, record, .. }| {
            let State::Object(stored) = &record.state else { return None };
            let manifest = manifests.get(&content_of(stored.blob_checksum())?)?;
            let missing = manifest.ranges(0, manifest.total_bytes()).find(|range| !objects.contains(&range.path))?;
            Some(format!("version {} of {path} needs {}, which is gone", record.version, missing.path))
        })
    }
}

const fn clears(what: &CatalogRequest) -> bool {
    matches!(
        what,
        CatalogRequest::Clear { .. } | CatalogRequest::ClearLater { .. } | CatalogRequest::ExpireTombstones { .. }
    )
}
