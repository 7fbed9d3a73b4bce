//! Checker `ids_are_kept`: a version id that a client was told never goes to other bytes.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::catalog::interface::Commit;
use lode_core::object::{BlobId, Bucket, ObjectPath, Version};

use super::content::Content;
use super::exemptions::Exempt;
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::world::World;

#[derive(Debug, Default)]
pub(super) struct Ids {
    /// The blobs that each version has had, in order. Sharing gives it a second one.
    blobs: BTreeMap<(ObjectPath, Version), Vec<BlobId>>,
    told_through_s3: BTreeSet<(ObjectPath, Version)>,
}

impl World<'_> {
    pub(crate) fn note_number(&mut self, path: &ObjectPath, version: Version, blob: BlobId) {
        self.recoveries.ids.blobs.entry((path.clone(), version)).or_default().push(blob);
    }

    /// The ids of a bucket end with it: a recovery does not know them.
    pub(crate) fn forget_numbers(&mut self, bucket: &Bucket) {
        self.recoveries.ids.blobs.retain(|(path, _), _| path.bucket != *bucket);
        self.recoveries.ids.told_through_s3.retain(|(path, _)| path.bucket != *bucket);
    }

    /// The catalog has given this number.
    pub(crate) fn watch_number(&mut self, commit: &Commit, version: Version) {
        if self.recoveries.count > 0 && !self.is_set_back() {
            self.check_number("a write after a recovery", &commit.path, version, commit.blob);
        }
        self.note_number(&commit.path, version, commit.blob);
    }

    /// A response of S3 has this id. `is_new` if it answers the write.
    pub(crate) fn id_is_told(&mut self, path: ObjectPath, version: Version, is_new: bool) {
        self.recoveries.ids.told_through_s3.insert((path.clone(), version));
        if is_new && self.can_recover() {
            self.recoveries.ledger.acknowledge_with_id(&path, version);
            self.hit(InnerPoint::CheckedIdIsKept);
            self.check_lost_catalog("a catalog that is lost at an answer with an id");
        }
    }

    pub(super) fn check_numbers(&mut self, case: &str, recovered: &Content, exempt: &Exempt) {
        for (path, all) in recovered.versions.iter().filter(|(path, _)| exempt.of_key(path).is_none()) {
            all.iter().for_each(|record| self.check_number(case, path, record.version, record.blob));
        }
    }

    fn check_number(&mut self, case: &str, path: &ObjectPath, version: Version, blob: BlobId) {
        let (id, name) = ((path.clone(), version), self.name_of_key(&path.key));
        let Some(had) = self.recoveries.ids.blobs.get(&id).filter(|had| !had.contains(&blob)) else { return };
        let mut calls = self.history.calls.iter().filter(|_| path.bucket == Bucket::objects());
        let is_told = self.recoveries.ids.told_through_s3.contains(&id)
            || calls.any(|call| call.name == name && call.told_version == Some(version.number()));
        if is_told && self.recoveries.exempt.of_key(path).is_none() {
            let text = format!("{case}: version {version} of {path} was {had:?}, and is {blob}");
            self.violated("ids_are_kept", Node::Catalog, text);
        }
    }
}
