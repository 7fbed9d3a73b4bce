//! Compares a recovered catalog with the real one.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::auth::identity::{Identity, Name};
use lode_core::base::time::WallTime;
use lode_core::catalog::changes::{ChangeRequest, Subject};
use lode_core::catalog::history::BucketId;
use lode_core::catalog::model::Catalog;
use lode_core::catalog::query;
use lode_core::catalog::rebuild::FoundCopy;
use lode_core::catalog::{
    BucketSettings, CatalogAnswer, CatalogRequest, KeyAnswer, KeyRequest, State, UploadQuery, UploadRecord,
    UploadRequest, VersionRecord,
};
use lode_core::object::origin::Origin;
use lode_core::object::{BlobId, Bucket, ObjectPath, Retention};
use lode_core::s3::call::UploadId;

use super::doubts::Doubts;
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
    identities: BTreeMap<Name, Identity>,
    pub(super) uploads: BTreeMap<UploadId, UploadRecord>,
    pub(in crate::world) marked: Vec<Subject>,
}

impl Content {
    pub(super) fn of(mut catalog: Catalog, now: WallTime) -> Self {
        catalog.answer(now, &CatalogRequest::Clear { limit: usize::MAX });
        let (mut content, mut ask) = (Self::default(), |request| catalog.answer(now, &request));
        if let CatalogAnswer::Blobs(mut all) = ask(CatalogRequest::Blobs { on: None, after: None, limit: usize::MAX }) {
            let (request, answer) =
                query::history::find_kept(all.iter().map(|held| held.record.blob).collect()).split();
            for kept in answer.of(ask(request)).into_iter().flatten().flatten() {
                all.retain(|held| held.record.blob != kept.row.held.record.blob);
                content.kept.push((kept.row.held.path, kept.row.held.record));
            }
            all.sort_by_key(|held| held.record.version);
            all.into_iter().for_each(|held| content.versions.entry(held.path).or_default().push(held.record));
        }
        if let CatalogAnswer::Buckets(buckets) = ask(CatalogRequest::Buckets) {
            for (bucket, _) in buckets.into_iter().filter(|(bucket, _)| !bucket.is_hidden()) {
                if let CatalogAnswer::Uploads(open) =
                    ask(UploadRequest::List(UploadQuery::new(bucket.clone(), "", usize::MAX)).into())
                {
                    content.uploads.extend(open.into_iter().map(|upload| (upload.id.clone(), upload)));
                }
                if let CatalogAnswer::BucketSettings(Some(settings)) =
                    ask(CatalogRequest::BucketConfiguration { bucket: bucket.clone() })
                {
                    content.buckets.insert(bucket, settings.with_size(None));
                }
            }
        }
        if let CatalogAnswer::AccessKeys(KeyAnswer::Keys(keys)) =
            ask(CatalogRequest::AccessKeys(KeyRequest::Read { only: None }))
        {
            content.keys = keys.into_iter().map(|key| (key.id.to_string(), key.is_enabled)).collect();
        }
        let (request, answer) = query::identities(None).split();
        content.identities = answer.of(ask(request)).into_iter().flatten().collect();
        let marked = ChangeRequest::List { only_marked: true, after: None, limit: usize::MAX };
        if let CatalogAnswer::Changes(page) = ask(CatalogRequest::Changes(marked)) {
            content.marked = page.changes.into_iter().map(|change| change.subject).collect();
        }
        for (listed, origin) in imported(&mut catalog) {
            let all = content.of_key(&ObjectPath { bucket: parsed(SOURCE), key: listed.key });
            let blob = all.iter().find(|record| record.version == listed.version).map(|record| record.blob);
            content.origins.extend(blob.map(|blob| (blob, origin)));
        }
        content
    }

    /// The first thing that the recovered catalog has wrong. Unless `is_exact`, it may have more old versions.
    pub(super) fn difference(
        &self,
        recovered: &Self,
        doubts: &Doubts,
        has_log: bool,
        is_exact: bool,
    ) -> Option<String> {
        let doubtful = &doubts.keys;
        let (mut buckets, mut paths, mut keys) = (BTreeSet::new(), doubtful.clone(), BTreeSet::new());
        let mut uploads = BTreeSet::new();
        for subject in self.marked.iter().cloned() {
            match subject {
                Subject::Bucket(bucket) | Subject::BucketField { bucket, .. } | Subject::Deletion { bucket, .. } => {
                    _ = buckets.insert(bucket)
                }
                Subject::DeletedBucket(id) => _ = buckets.insert(id.bucket),
                Subject::Kept { id, key, .. } => _ = paths.insert(id.path(key)),
                Subject::Upload(id) => _ = uploads.insert(id),
                Subject::Version { path, .. }
                | Subject::VersionField { path, .. }
                | Subject::Removal { path, .. }
                | Subject::Sharing { path, .. } => _ = paths.insert(path),
                Subject::Key(id) => _ = keys.insert(id.to_string()),
                Subject::Identity(_) | Subject::Void(_) | Subject::All => {}
                other => unreachable!("nobody has marked {other}"),
            }
        }
        for id in self.keys.keys().chain(recovered.keys.keys()).filter(|id| !keys.contains(*id)) {
            let (real, back) = (self.keys.get(id), recovered.keys.get(id));
            if real != back {
                return Some(format!("whether the key {id} is enabled is {back:?}, and not {real:?}"));
            }
        }
        for name in self.identities.keys().chain(recovered.identities.keys()) {
            let (real, back) = (self.identities.get(name), recovered.identities.get(name));
            if real != back && !self.marked.contains(&Subject::Identity(name.clone())) {
                return Some(format!("the {name} is {back:?}, and not {real:?}"));
            }
        }
        for name in self.buckets.keys().chain(recovered.buckets.keys()).filter(|name| !buckets.contains(*name)) {
            let (real, back) = (self.buckets.get(name), recovered.buckets.get(name));
            let is_doubtful =
                real.is_none() && doubtful.iter().chain(doubts.blobs.values()).any(|path| path.bucket == *name);
            if real != back && !is_doubtful {
                return Some(format!("the bucket {name} is {back:?}, and not {real:?}"));
            }
        }
        let is_logged = |(id, upload): &(&UploadId, &UploadRecord)| {
            // A blob in doubt may be a step of the upload.
            let is_in_doubt = |path: &ObjectPath| *path == upload.path || path.key.as_str().starts_with(id.as_str());
            !uploads.contains(*id) && !buckets.contains(&upload.path.bucket) && !doubts.blobs.values().any(is_in_doubt)
        };
        for (id, upload) in self.uploads.iter().chain(&recovered.uploads).filter(is_logged) {
            let (real, back) = (self.uploads.get(id), recovered.uploads.get(id));
            if real != back {
                return Some(format!("the open upload to {} is {back:?}, and not {real:?}", upload.path));
            }
        }
        let is_settled = |path: &&ObjectPath| !(paths.contains(*path) || (has_log && buckets.contains(&path.bucket)));
        for path in self.versions.keys().chain(recovered.versions.keys()).filter(is_settled) {
            let (real, back) = (self.of_key(path), recovered.of_key(path));
            let record = self.buckets.get(&path.bucket).map(|bucket| &bucket.record);
            // The deletion of this bucket was never acknowledged, and only the log could tell that its tombstones went with it.
            if record.is_none()
                && buckets.contains(&path.bucket)
                && back.iter().all(|one| one.state == State::Tombstone)
            {
                continue;
            }
            let mut origins =
                real.iter().filter_map(|one| self.origins.get(&one.blob).zip(recovered.origins.get(&one.blob)));
            if let Some((real, back)) = origins.find(|(real, back)| real != back) {
                return Some(format!("a version of {path} has the origin {back:?}, and not {real:?}"));
            }
            let keeps_all =
                record.is_some_and(|record| record.retention == Retention::Unlimited && record.versioning.is_none());
            let is_right = are_right(real, back, doubts, keeps_all, is_exact);
            // Each catalog removes dead parts when it gets to them.
            if !is_right && !path.bucket.is_hidden() {
                return Some(format!("{path} has the versions {back:?}, and not {real:?}"));
            }
        }
        self.missing_piece(recovered)
    }

    /// Without any log, a recovery cannot know that a bucket still keeps as few old versions as its backup says. So it spares
    /// those of the backup that have a copy left, until the next write. This takes them out.
    pub(super) fn drop_spared(&mut self, backup: &Self, real: &Self, copies: &[FoundCopy]) {
        for (path, versions) in &mut self.versions {
            let current = versions.pop();
            versions.retain(|old| {
                let is_in = |content: &Self| content.of_key(path).iter().any(|record| record.blob == old.blob);
                is_in(real) || !is_in(backup) || copies.iter().all(|copy| copy.blob.split_shard().0 != old.blob)
            });
            versions.extend(current);
        }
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

    /// Whether the log has never heard of a target of events.
    pub(super) fn has_unlogged_target(&self, recovered: &Self) -> bool {
        let is_lost = |name: &Name| name.as_target().is_some() && !recovered.identities.contains_key(name);
        self.marked.iter().any(|subject| matches!(subject, Subject::Identity(name) if is_lost(name)))
    }

    pub(super) fn of_key(&self, path: &ObjectPath) -> &[VersionRecord] {
        self.versions.get(path).map(Vec::as_slice).unwrap_or_default()
    }

    /// Whether clients of S3 see the same in both. They see no numbers in a bucket that never had versioning.
    pub(super) fn is_same_through_s3(&self, other: &Self) -> bool {
        let seen = |of: &Self| {
            let visible =
                of.versions.iter().filter(|(path, _)| !path.bucket.is_hidden() && path.bucket != Bucket::objects());
            let versions = visible.flat_map(|(path, all)| {
                let has_ids = of.buckets.get(&path.bucket).is_some_and(|bucket| bucket.record.versioning.is_some());
                all.iter().map(move |record| (record.blob, has_ids.then_some(record.version), record.state.clone()))
            });
            versions.collect::<Vec<_>>()
        };
        (&self.buckets, &self.keys, &self.uploads) == (&other.buckets, &other.keys, &other.uploads)
            && seen(self) == seen(other)
    }

    /// A part that an object needs, and that the recovered catalog lacks.
    fn missing_piece(&self, recovered: &Self) -> Option<String> {
        let objects = recovered.all().filter(|(path, _)| !path.bucket.is_hidden()).map(|(_, record)| record);
        let pieces = objects.filter_map(|record| match &record.state {
            State::Object(stored) => stored.metadata.properties().pieces(),
            State::Tombstone => None,
        });
        let uploads: BTreeSet<String> =
            pieces.flat_map(|pieces| pieces.uploads().to_vec()).map(|upload| format!("{}/", upload.as_str())).collect();
        let is_needed = |path: &&ObjectPath| uploads.iter().any(|upload| path.key.as_str().starts_with(upload));
        let missing = self.versions.keys().filter(is_needed).find(|path| !recovered.versions.contains_key(path))?;
        Some(format!("the part {missing} is missing"))
    }
}

/// Whether a key that has the `real` versions may get these `back`.
fn are_right(real: &[VersionRecord], back: &[VersionRecord], doubts: &Doubts, keeps_all: bool, is_exact: bool) -> bool {
    let is_real = |record: &VersionRecord| real.iter().any(|other| other.blob == record.blob);
    let is_guess = |record: &VersionRecord| !is_real(record) && doubts.blobs.contains_key(&record.blob);
    let is_back = |record: &VersionRecord| match back.iter().find(|other| other.blob == record.blob) {
        Some(other) => {
            other.state == record.state && (other.version == record.version || doubts.numbers.contains(&record.blob))
        }
        // A write in doubt that counts displaces others, as it would have.
        None => !keeps_all && back.iter().any(is_guess),
    };
    let current =
        |last: Option<&VersionRecord>| last.filter(|record| record.state != State::Tombstone).map(|record| record.blob);
    let has_overtaken =
        back.last().zip(real.last()).is_some_and(|(one, last)| is_real(one) && doubts.may_swap(one.blob, last.blob));
    real.iter().all(is_back)
        && (!is_exact || back.iter().all(|record| is_real(record) || is_guess(record)))
        && (current(real.last()) == current(back.last()) || back.last().is_some_and(is_guess) || has_overtaken)
}
