//! Compares a recovered catalog with the real one.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::base::checksum::Checksum;
use lode_core::base::time::WallTime;
use lode_core::catalog::admin_record::{AdminRecord, RecordName};
use lode_core::catalog::changes::Subject;
use lode_core::catalog::history::BucketId;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, ChangeLogRequest, GarbageRequest, Request,
    UploadAnswer,
};
use lode_core::catalog::lock::BucketLock;
use lode_core::catalog::model::Catalog;
use lode_core::catalog::query;
use lode_core::catalog::{
    BucketSettings, KeyAnswer, KeyRequest, UploadQuery, UploadRecord, UploadRequest, VersionRecord, VersionRules,
};
use lode_core::object::origin::Origin;
use lode_core::object::{BlobId, Bucket, ObjectPath};
use lode_core::s3::call::UploadId;
use lode_core::s3::manifest::Manifest;

use crate::world::s3::{SOURCE, imported, parsed};

/// What clients can see of a catalog.
#[derive(Debug, Default)]
pub(in crate::world) struct Content {
    pub(super) versions: BTreeMap<ObjectPath, Vec<VersionRecord>>,
    /// The versions that an undo window keeps.
    pub(super) kept: Vec<(ObjectPath, VersionRecord)>,
    /// Those of the imported bucket. The record of a delete marker does not have its origin.
    origins: BTreeMap<BlobId, Option<Origin>>,
    buckets: BTreeMap<Bucket, BucketSettings>,
    keys: BTreeMap<String, bool>,
    admin_records: BTreeMap<RecordName, AdminRecord>,
    pub(super) uploads: BTreeMap<UploadId, UploadRecord>,
    pub(in crate::world) marked: Vec<Subject>,
}

impl Content {
    pub(super) fn from_catalog(mut catalog: Catalog, now: WallTime) -> Self {
        catalog.execute(now, &Request::Garbage(GarbageRequest::Clear { limit: usize::MAX }));
        let (mut content, mut ask) = (Self::default(), |request| catalog.execute(now, &request));
        if let Answer::Blob(BlobAnswer::Listed(mut all)) =
            ask(Request::Blob(BlobRequest::List { on: None, after: None, limit: usize::MAX }))
        {
            let (request, reader) =
                query::history::find_kept(all.iter().map(|held| held.record.blob).collect()).into_parts();
            for kept in reader.read(ask(request)).into_iter().flatten().flatten() {
                all.retain(|held| held.record.blob != kept.row.held.record.blob);
                content.kept.push((kept.row.held.path, kept.row.held.record));
            }
            all.sort_by_key(|held| held.record.version);
            all.into_iter().for_each(|held| content.versions.entry(held.path).or_default().push(held.record));
        }
        if let Answer::Bucket(BucketAnswer::Listed(buckets)) = ask(Request::Bucket(BucketRequest::List)) {
            for (bucket, _) in buckets.into_iter().filter(|(bucket, _)| !bucket.is_hidden()) {
                if let Answer::Upload(UploadAnswer::Listed(open)) =
                    ask(UploadRequest::List(UploadQuery::new(bucket.clone(), "", usize::MAX)).into())
                {
                    content.uploads.extend(open.into_iter().map(|upload| (upload.id.clone(), upload)));
                }
                if let Answer::Bucket(BucketAnswer::Settings(Some(settings))) =
                    ask(Request::Bucket(BucketRequest::Configuration { bucket: bucket.clone() }))
                {
                    content.buckets.insert(bucket, settings.with_size(None));
                }
            }
        }
        if let Answer::AccessKey(KeyAnswer::Keys(keys)) = ask(Request::AccessKey(KeyRequest::Read { only: None })) {
            content.keys = keys.into_iter().map(|key| (key.id.to_string(), key.is_enabled)).collect();
        }
        let (request, reader) = query::identities(None).into_parts();
        for (name, identity) in reader.read(ask(request)).into_iter().flatten() {
            content.admin_records.insert(name.into(), identity.into());
        }
        for query in [query::outbox::targets(), query::import_records()] {
            let (request, reader) = query.into_parts();
            content.admin_records.extend(reader.read(ask(request)).into_iter().flatten());
        }
        let marked = ChangeLogRequest::List { only_marked: true, after: None, limit: usize::MAX };
        if let Answer::ChangeLog(page) = ask(Request::ChangeLog(marked)) {
            content.marked = page.changes.into_iter().map(|change| change.subject).collect();
        }
        for (listed, origin) in imported(&mut catalog) {
            let all = content.of_key(&ObjectPath { bucket: parsed(SOURCE), key: listed.key });
            let blob = all.iter().find(|record| record.version == listed.version).map(|record| record.blob);
            content.origins.extend(blob.map(|blob| (blob, origin)));
        }
        content
    }

    /// The first access key, admin record, bucket or upload that the recovered catalog has wrong.
    pub(super) fn other_setting(&self, recovered: &Self) -> Option<String> {
        let is_unlogged = |id: &String| {
            self.marked.iter().any(|subject| matches!(subject, Subject::Key(key) if key.to_string() == *id))
        };
        for id in self.keys.keys().chain(recovered.keys.keys()).filter(|id| !is_unlogged(id)) {
            let (real, back) = (self.keys.get(id), recovered.keys.get(id));
            if real != back {
                return Some(format!("whether the key {id} is enabled is {back:?}, and not {real:?}"));
            }
        }
        for name in self.admin_records.keys().chain(recovered.admin_records.keys()) {
            let (real, back) = (self.admin_records.get(name), recovered.admin_records.get(name));
            if real != back && !self.marked.contains(&Subject::Identity(name.clone())) {
                return Some(format!("the {name} is {back:?}, and not {real:?}"));
            }
        }
        for name in self.buckets.keys().chain(recovered.buckets.keys()).filter(|name| self.has_logged(name)) {
            let (real, back) = (self.buckets.get(name), recovered.buckets.get(name));
            if real != back {
                return Some(format!("the bucket {name} is {back:?}, and not {real:?}"));
            }
        }
        let is_logged = |(id, upload): &(&UploadId, &UploadRecord)| {
            !self.marked.contains(&Subject::Upload(UploadId::clone(id))) && self.has_logged(&upload.path.bucket)
        };
        for (id, upload) in self.uploads.iter().chain(&recovered.uploads).filter(is_logged) {
            let (real, back) = (self.uploads.get(id), recovered.uploads.get(id));
            if real != back {
                return Some(format!("the open upload to {} is {back:?}, and not {real:?}", upload.path));
            }
        }
        None
    }

    pub(super) fn other_origin(&self, recovered: &Self, path: &ObjectPath) -> Option<String> {
        let mut origins = self
            .of_key(path)
            .iter()
            .filter_map(|one| self.origins.get(&one.blob).zip(recovered.origins.get(&one.blob)));
        let (real, back) = origins.find(|(real, back)| real != back)?;
        Some(format!("a version of {path} has the origin {back:?}, and not {real:?}"))
    }

    /// Whether the log lacks the creation of this bucket, and so the recovery has given it other settings or left it out.
    pub(super) fn is_unlogged_and_differs(&self, name: &Bucket, recovered: &Self) -> bool {
        self.marked.contains(&Subject::Bucket(name.clone())) && self.buckets.get(name) != recovered.buckets.get(name)
    }

    pub(super) fn rules(&self, name: &Bucket) -> VersionRules {
        self.buckets.get(name).map(|bucket| bucket.record.rules()).unwrap_or_default()
    }

    pub(super) fn lock(&self, name: &Bucket) -> Option<BucketLock> {
        self.buckets.get(name)?.record.lock
    }

    /// Whether `part` belongs to an open upload to `object`.
    pub(super) fn is_part_for(&self, part: &ObjectPath, object: &ObjectPath) -> bool {
        self.uploads.values().any(|upload| upload.path == *object && part.key.as_str().starts_with(upload.id.as_str()))
    }

    /// The live versions, and the kept ones.
    pub(super) fn all(&self) -> impl Iterator<Item = (&ObjectPath, &VersionRecord)> {
        let live = self.versions.iter().flat_map(|(path, all)| all.iter().map(move |record| (path, record)));
        live.chain(self.kept.iter().map(|(path, record)| (path, record)))
    }

    /// Whether the log has all about the buckets of this name.
    pub(super) fn has_logged(&self, name: &Bucket) -> bool {
        !self.marked.iter().any(|subject| {
            matches!(subject, Subject::Bucket(bucket)
                | Subject::BucketField { bucket, .. }
                | Subject::Deletion { bucket, .. }
                | Subject::DeletedBucket(BucketId { bucket, .. }) if bucket == name)
        })
    }

    /// Whether the log lacks the creation of an event target, and so the recovered catalog does not have that target.
    pub(super) fn has_lost_unlogged_target(&self, recovered: &Self) -> bool {
        self.admin_records.iter().any(|(name, record)| {
            matches!(record, AdminRecord::EventTarget(_))
                && !recovered.admin_records.contains_key(name)
                && self.marked.contains(&Subject::Identity(name.clone()))
        })
    }

    pub(super) fn of_key(&self, path: &ObjectPath) -> &[VersionRecord] {
        self.versions.get(path).map(Vec::as_slice).unwrap_or_default()
    }

    /// The parts that an object needs, and that the recovered catalog lacks. `read` returns the content with a checksum.
    pub(super) fn missing_parts(
        &self,
        recovered: &Self,
        read: impl Fn(Checksum) -> Option<Vec<u8>>,
    ) -> Vec<&ObjectPath> {
        let mut missing = BTreeSet::new();
        let objects = recovered.all().filter(|(path, _)| !path.bucket.is_hidden());
        for stored in objects.filter_map(|(_, record)| record.stored()) {
            let Some(pieces) = stored.metadata.properties().pieces() else { continue };
            for upload in pieces.uploads() {
                let prefix = format!("{}/", upload.as_str());
                let of_upload = self.versions.keys().filter(|path| path.key.as_str().starts_with(&prefix));
                for path in of_upload.filter(|path| !recovered.versions.contains_key(path)) {
                    if may_name(read(stored.blob_checksum()), upload, path) {
                        missing.insert(path);
                    }
                }
            }
        }
        missing.into_iter().collect()
    }
}

/// Whether a manifest may name this part of an upload. For a while, the catalog also has the parts that a completion has left out.
fn may_name(manifest: Option<Vec<u8>>, upload: &UploadId, part: &ObjectPath) -> bool {
    let manifest = manifest.and_then(|bytes| String::from_utf8(bytes).ok()?.parse::<Manifest>().ok());
    let Some(manifest) = manifest else { return true };
    manifest.names_of(upload).iter().any(|name| name.path(upload).as_ref() == Some(part))
}
