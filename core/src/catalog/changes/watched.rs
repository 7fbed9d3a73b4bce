//! Decides which [subjects](Subject) a catalog request changes, so that the catalog can mark them for the change log.

use alloc::vec::Vec;

use super::{BucketField, Subject, VersionField};
use crate::auth::access_key::KeyId;
use crate::auth::identity::Name;
use crate::catalog::upkeep::{LeaseRequest, UpkeepAnswer, UpkeepRequest};
use crate::catalog::{
    BucketRecord, CatalogAnswer, CatalogRequest, Commit, KeyAnswer, KeyRequest, LifecycleRequest, LockChange,
    LockRequest, SettingName, State, VersionRecord,
};
use crate::object::{Bucket, ObjectPath, Retention, Version};

/// What a request may change, if the log must tell of it. A catalog carries out such a request, and marks its
/// [subjects](Self::subjects), in one transaction.
#[derive(Debug, Clone, Copy)]
pub struct Watched<'a>(Target<'a>);

#[derive(Debug, Clone, Copy)]
enum Target<'a> {
    Bucket(&'a Bucket),
    Retention(&'a Bucket, Retention),
    Versioning(&'a Bucket),
    Setting(&'a Bucket, &'a SettingName),
    Deletion(&'a Bucket),
    Key(&'a KeyId),
    Identity(&'a Name),
    Version(&'a ObjectPath, Version, Option<VersionField>),
    Removal(&'a ObjectPath, Version),
    Sharing(&'a Commit, Version),
}

impl<'a> Watched<'a> {
    /// `None` if the request changes nothing, only what blobs tell, or only [uploads](Subject::Upload).
    #[must_use]
    pub fn of(request: &'a CatalogRequest) -> Option<Self> {
        let (bucket, target) = match request {
            CatalogRequest::CreateBucket { bucket } | CatalogRequest::RestoreBucket { bucket, .. } => {
                (bucket, Target::Bucket(bucket))
            }
            CatalogRequest::SetBucketSetting { bucket, name, .. } => (bucket, Target::Setting(bucket, name)),
            CatalogRequest::SetVersioning { bucket, .. } | CatalogRequest::RestoreVersioning { bucket, .. } => {
                (bucket, Target::Versioning(bucket))
            }
            CatalogRequest::SetBucket { bucket, retention } | CatalogRequest::SetRetention { bucket, retention } => {
                (bucket, Target::Retention(bucket, *retention))
            }
            CatalogRequest::DeleteBucket { bucket } => (bucket, Target::Deletion(bucket)),
            CatalogRequest::ChangeProperty { path, version, name, .. } => {
                (&path.bucket, Target::Version(path, *version, VersionField::of_property(name)))
            }
            CatalogRequest::Lock(LockRequest::Change { path, version, change, .. }) => {
                let field = match change {
                    LockChange::Retention(_) => VersionField::Retention,
                    LockChange::LegalHold(_) => VersionField::LegalHold,
                };
                (&path.bucket, Target::Version(path, *version, Some(field)))
            }
            CatalogRequest::RemoveVersion { path, version }
            | CatalogRequest::Lock(LockRequest::Remove { path, version })
            | CatalogRequest::Lifecycle(LifecycleRequest::RemoveHidden { path, version }) => {
                (&path.bucket, Target::Removal(path, *version))
            }
            CatalogRequest::ShareBlob { manifest, version } => {
                (&manifest.path.bucket, Target::Sharing(manifest, *version))
            }
            CatalogRequest::AccessKeys(KeyRequest::Add(key)) => return Some(Self(Target::Key(&key.id))),
            CatalogRequest::AccessKeys(KeyRequest::Enable { id, .. } | KeyRequest::Remove { id }) => {
                return Some(Self(Target::Key(id)));
            }
            CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Identity(request))) => {
                return request.changed().map(|name| Self(Target::Identity(name)));
            }
            CatalogRequest::AccessKeys(KeyRequest::Read { .. })
            | CatalogRequest::Lifecycle(LifecycleRequest::TakeTurn { .. })
            | CatalogRequest::Changes(_)
            | CatalogRequest::Upload(_)
            | CatalogRequest::Commit(_)
            | CatalogRequest::CommitMarker(_)
            | CatalogRequest::Read { .. }
            | CatalogRequest::ReadMany { .. }
            | CatalogRequest::Versions { .. }
            | CatalogRequest::List(_)
            | CatalogRequest::ListTagged(_)
            | CatalogRequest::ListVersions(_)
            | CatalogRequest::ListUploads { .. }
            | CatalogRequest::FindVersion { .. }
            | CatalogRequest::Settle { .. }
            | CatalogRequest::Register { .. }
            | CatalogRequest::NoteHolders { .. }
            | CatalogRequest::Blobs { .. }
            | CatalogRequest::Retire { .. }
            | CatalogRequest::Garbage { .. }
            | CatalogRequest::NoteRemoved { .. }
            | CatalogRequest::ForgetGarbage { .. }
            | CatalogRequest::ClaimRepair { .. }
            | CatalogRequest::ReleaseRepair { .. }
            | CatalogRequest::Restore { .. }
            | CatalogRequest::Compare { .. }
            | CatalogRequest::Renew { .. }
            | CatalogRequest::CompareVersions { .. }
            | CatalogRequest::NoteReading { .. }
            | CatalogRequest::Reading
            | CatalogRequest::FormerIds
            | CatalogRequest::Uploaders
            | CatalogRequest::Renumber { .. }
            | CatalogRequest::Buckets
            | CatalogRequest::DescribeBuckets { .. }
            | CatalogRequest::BucketSizes
            | CatalogRequest::BucketSettings { .. }
            | CatalogRequest::BucketConfiguration { .. }
            | CatalogRequest::Upkeep(_)
            | CatalogRequest::ReportSick { .. }
            | CatalogRequest::Clear { .. }
            | CatalogRequest::ClearLater { .. }
            | CatalogRequest::HoldPieces { .. }
            | CatalogRequest::ExpireTombstones { .. } => return None,
        };
        (!bucket.is_hidden()).then_some(Self(target))
    }

    /// The bucket whose record the catalog must read before it carries out the request.
    #[must_use]
    pub const fn bucket_to_read(self) -> Option<&'a Bucket> {
        match self.0 {
            Target::Retention(bucket, _) | Target::Versioning(bucket) | Target::Deletion(bucket) => Some(bucket),
            Target::Bucket(_)
            | Target::Setting(..)
            | Target::Key(_)
            | Target::Identity(_)
            | Target::Version(..)
            | Target::Removal(..)
            | Target::Sharing(..) => None,
        }
    }

    /// The version whose record the catalog must read before it carries out the request.
    #[must_use]
    pub const fn version_to_read(self) -> Option<(&'a ObjectPath, Version)> {
        if let Target::Removal(path, version) = self.0 { Some((path, version)) } else { None }
    }

    /// Returns what the request has changed, given its answer.
    /// `before` is the record of the [bucket](Self::bucket_to_read), and
    /// `removed` that of the [version](Self::version_to_read).
    #[must_use]
    pub fn subjects(
        self,
        before: Option<&BucketRecord>,
        removed: Option<&VersionRecord>,
        answer: &CatalogAnswer,
    ) -> Vec<Subject> {
        let field_subject = |bucket: &Bucket, field| Subject::BucketField { bucket: bucket.clone(), field };
        let old_retention = before.map(|before| before.retention);
        let is_done = matches!(
            answer,
            CatalogAnswer::Done
                | CatalogAnswer::BucketCreated
                | CatalogAnswer::BucketDeleted
                | CatalogAnswer::AccessKeys(KeyAnswer::Done)
                | CatalogAnswer::Upkeep(UpkeepAnswer::Swapped(true))
        );
        match self.0 {
            Target::Sharing(Commit { path, blob, state, .. }, version) => {
                let (CatalogAnswer::Written(_), State::Object(stored)) = (answer, state) else { return Vec::new() };
                let sharing = |pieces| Subject::Sharing { path: path.clone(), version, manifest: *blob, pieces };
                let sharing = stored.metadata.properties().pieces().map(sharing);
                sharing.into_iter().chain([Subject::Version { path: path.clone(), version }]).collect()
            }
            Target::Removal(path, version) => {
                let CatalogAnswer::Removed(Some(garbage)) = answer else { return Vec::new() };
                let written = removed.map(|record| record.written);
                alloc::vec![Subject::Removal { path: path.clone(), version, blob: garbage.blob, written }]
            }
            Target::Bucket(_)
            | Target::Retention(..)
            | Target::Versioning(_)
            | Target::Setting(..)
            | Target::Deletion(_)
            | Target::Key(_)
            | Target::Identity(_)
            | Target::Version(..)
                if !is_done =>
            {
                Vec::new()
            }
            Target::Retention(_, retention) if old_retention == Some(retention) => Vec::new(),
            Target::Retention(bucket, _) if old_retention.is_some() => {
                alloc::vec![field_subject(bucket, BucketField::Retention)]
            }
            // With versioning, a bucket begins to keep old versions.
            Target::Versioning(bucket) if old_retention == Some(Retention::Old(0)) => {
                alloc::vec![
                    field_subject(bucket, BucketField::Retention),
                    field_subject(bucket, BucketField::Versioning)
                ]
            }
            Target::Versioning(bucket) => alloc::vec![field_subject(bucket, BucketField::Versioning)],
            Target::Setting(bucket, name) => alloc::vec![field_subject(bucket, BucketField::Setting(name.clone()))],
            // A request that sets the retention of a missing bucket has created the bucket.
            Target::Bucket(bucket) | Target::Retention(bucket, _) => alloc::vec![Subject::Bucket(bucket.clone())],
            Target::Deletion(bucket) => alloc::vec![
                Subject::Bucket(bucket.clone()),
                Subject::Deletion { bucket: bucket.clone(), created: before.and_then(|before| before.created) },
            ],
            Target::Key(id) => alloc::vec![Subject::Key(id.clone())],
            Target::Identity(name) => alloc::vec![Subject::Identity(name.clone())],
            Target::Version(path, version, field) => alloc::vec![Subject::of_version(path.clone(), version, field)],
        }
    }
}
