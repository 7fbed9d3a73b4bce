//! Rule `rebuilt_is_whole`: a catalog that is rebuilt from the data servers has all versions, with their numbers.
//!
//! This is tried when every blob has its copies. A blob on the disks that is no version, or not any more, may come back
//! as one (`lode_core::catalog::rebuild`). So objects with such a blob are left out. Versions are ordered by time, so
//! nothing is promised if a clock was set back. A disk that has failed takes no labels until its server restarts, so a
//! version that is only on such disks may come back with another number.
//! The objects of S3 clients are left out if a blob is lost, if versioning was set, or if a bucket was deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lode_core::address::ServerAddress;
use lode_core::catalog::model::Catalog;
use lode_core::catalog::rebuild::{FoundCopy, Rebuild};
use lode_core::catalog::{BlobId, Bucket, CatalogAnswer, CatalogRequest, HeldBlob, ObjectPath, Retention, versioning};
use lode_core::wire::DiskTrouble;

use crate::coverage::Point;
use crate::node::Node;
use crate::plan::kind::Kind;
use crate::s3_log::BUCKETS;
use crate::world::World;
use crate::world::catalog::wall_time;

/// How long a blob without a note is believed: longer than any run.
const BELIEVED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

impl World<'_> {
    pub(super) fn check_rebuild(&mut self) {
        if self.plan.faults.iter().any(|fault| fault.kind.kind() == Kind::WallClockStep) {
            return;
        }
        let kept = self.kept_blobs();
        let known: BTreeSet<BlobId> = kept.iter().map(|held| held.record.blob).collect();
        let copies = self.found_copies();
        let others = copies.iter().filter(|copy| !known.contains(&copy.blob));
        let doubtful: BTreeSet<ObjectPath> = others.map(|copy| copy.description.path.clone()).collect();
        let found: BTreeSet<BlobId> = copies.iter().map(|copy| copy.blob).collect();
        let broken = self.broken_disks();
        let is_numbered = |copy: &&FoundCopy| copy.label.is_some() || !broken.contains(&copy.on);
        let numbered: BTreeSet<BlobId> = copies.iter().filter(is_numbered).map(|copy| copy.blob).collect();
        let mut rebuilt = self.rebuilt_from(copies);
        let all = CatalogRequest::Blobs { on: None, after: None, limit: usize::MAX };
        let CatalogAnswer::Blobs(back) = rebuilt.answer(self.catalog_wall(), &all) else { return };
        self.hit(Point::CheckedRebuild);
        let numbers: BTreeMap<BlobId, _> = back.iter().map(|held| (held.record.blob, held.record.version)).collect();
        let is_whole = known.is_subset(&found) && !self.s3_changes_buckets();
        let expected = kept.iter().filter(|held| {
            held.path.bucket == Bucket::objects() || (is_whole && BUCKETS.contains(&held.path.bucket.as_str()))
        });
        for HeldBlob { path, record, .. } in expected.filter(|held| found.contains(&held.record.blob)) {
            let number = numbers.get(&record.blob);
            let is_right = number == Some(&record.version) || (number.is_some() && !numbered.contains(&record.blob));
            if !is_right && !doubtful.contains(path) {
                let text = format!("version {} of {path} is version {number:?} in a rebuilt catalog", record.version);
                self.violated("rebuilt_is_whole", Node::Catalog, text);
            }
        }
    }

    /// The data servers that no longer write to their disks.
    fn broken_disks(&self) -> BTreeSet<ServerAddress> {
        let datas = (1..=self.plan.cluster.datas).map(Node::Data);
        let is_broken = |node: &Node| {
            let machine = self.data(*node).and_then(|data| data.machine.as_ref());
            machine.is_some_and(|machine| machine.disk_trouble() == Some(DiskTrouble::Broken))
        };
        datas.filter(is_broken).map(|node| self.address_of(node)).collect()
    }

    /// All sound copies on the disks, as `runtime-smol/src/rebuild/find.rs` reads them.
    fn found_copies(&self) -> Vec<FoundCopy> {
        let mut copies = Vec::new();
        for node in (1..=self.plan.cluster.datas).map(Node::Data) {
            let Some(disk) = self.data(node).map(|data| &data.disk) else { continue };
            for (name, blob) in disk.blobs.iter().filter(|(_, blob)| !blob.rotten) {
                let id = self.blob_name(*name).and_then(BlobId::of_name);
                let (Some(id), Some(description)) = (id, self.description_of(*name)) else { continue };
                copies.push(FoundCopy {
                    on: self.address_of(node),
                    blob: id,
                    size_bytes: blob.file.size_bytes,
                    checksum: crate::world::checksum_of(blob.file.content),
                    description,
                    label: disk.labels.get(name).copied(),
                    stored: wall_time(blob.stored_wall_us),
                });
            }
        }
        copies
    }

    /// Does what `runtime-smol/src/rebuild/put_back.rs` does. Then the new catalog clears away what it does not need.
    fn rebuilt_from(&self, copies: Vec<FoundCopy>) -> Catalog {
        let retention = self.catalog.as_ref().map_or(Retention::Unlimited, |catalog| catalog.setup().retention());
        let mut rebuild = Rebuild::default();
        copies.into_iter().for_each(|copy| rebuild.add(copy));
        let versions = rebuild.finish(retention, BELIEVED_FOR).versions;
        let mut buckets: BTreeMap<Bucket, _> = BTreeMap::from([(Bucket::objects(), None)]);
        for HeldBlob { path, record, .. } in &versions {
            let created = buckets.entry(path.bucket.clone()).or_default();
            *created = record.bucket_created().max(*created);
        }
        let mut requests = vec![CatalogRequest::HoldPieces { hold: true }];
        for (bucket, created) in buckets {
            if bucket != Bucket::objects() {
                requests.push(CatalogRequest::RestoreBucket { bucket: bucket.clone(), created });
            }
            requests.push(CatalogRequest::SetBucket { bucket, retention });
        }
        for (bucket, versioning) in versioning::found_in(&versions) {
            requests.push(CatalogRequest::RestoreVersioning { bucket, versioning });
        }
        requests.push(CatalogRequest::Restore { versions });
        requests.push(CatalogRequest::HoldPieces { hold: false });
        requests.push(CatalogRequest::Clear { limit: usize::MAX });
        let mut catalog = Catalog::new();
        for request in requests {
            catalog.answer(self.catalog_wall(), &request);
        }
        catalog
    }
}
