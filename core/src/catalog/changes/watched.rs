//! Decides which [subjects](Subject) a catalog request changes, so that the catalog can mark them for the change log.

use alloc::vec::Vec;

use super::field::{BucketField, VersionField};
use super::subject::Subject;
use crate::auth::access_key::KeyId;
use crate::catalog::access_keys::{KeyAnswer, KeyRequest};
use crate::catalog::admin_record::RecordName;
use crate::catalog::interface::{
    AdminRecordAnswer, Answer, BucketAnswer, BucketRequest, Commit, RecoveryRequest, Request, VersionAnswer,
    VersionRequest,
};
use crate::catalog::lifecycle::LifecycleRequest;
use crate::catalog::lock::request::LockRequest;
use crate::catalog::lock::version::LockChange;
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::settings::{BucketRecord, SettingName};
use crate::object::{BlobId, Bucket, ObjectPath, Retention, Version};

/// What a request may change, if the log must tell of it. A catalog carries out such a request, and marks its
/// [subjects](Self::subjects), in one transaction.
#[derive(Debug, Clone, Copy)]
pub struct Watched<'a>(Target<'a>);

/// What a request is about to change.
///
/// `Retention` is how many old versions a bucket keeps, and is unrelated to Object Lock. In a `Sharing`, the version's blob
/// becomes a part that copies can refer to, and the manifest takes its place.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target<'a> {
    Bucket(&'a Bucket),
    Retention(&'a Bucket, Retention),
    Versioning(&'a Bucket),
    Setting(&'a Bucket, &'a SettingName),
    Deletion(&'a Bucket),
    Key(&'a KeyId),
    AdminRecord(&'a RecordName),
    Version(&'a ObjectPath, Version, Option<VersionField>),
    Removal(&'a ObjectPath, Version),
    Sharing { path: &'a ObjectPath, version: Version, manifest: BlobId, state: &'a State },
}

impl<'a> Target<'a> {
    const fn in_bucket_request(request: &'a BucketRequest) -> Option<Self> {
        match request {
            BucketRequest::Create { bucket } => Some(Self::Bucket(bucket)),
            BucketRequest::Delete { bucket } => Some(Self::Deletion(bucket)),
            BucketRequest::CreateOrUpdate { bucket, retention } | BucketRequest::SetRetention { bucket, retention } => {
                Some(Self::Retention(bucket, *retention))
            }
            BucketRequest::SetSetting { bucket, name, .. } => Some(Self::Setting(bucket, name)),
            BucketRequest::SetVersioning { bucket, .. } => Some(Self::Versioning(bucket)),
            BucketRequest::List
            | BucketRequest::Describe { .. }
            | BucketRequest::Settings { .. }
            | BucketRequest::Configuration { .. }
            | BucketRequest::Sizes
            | BucketRequest::Redundancy => None,
        }
    }

    fn in_version_request(request: &'a VersionRequest) -> Option<Self> {
        match request {
            VersionRequest::ShareBlob { manifest: Commit { path, blob, state, .. }, version } => {
                Some(Self::Sharing { path, version: *version, manifest: *blob, state })
            }
            VersionRequest::Remove { path, version } => Some(Self::Removal(path, *version)),
            VersionRequest::ChangeProperty { path, version, name, .. } => Some(Self::property(path, *version, name)),
            VersionRequest::Commit(_)
            | VersionRequest::CommitMarker(_)
            | VersionRequest::Read { .. }
            | VersionRequest::ReadMany { .. }
            | VersionRequest::Find { .. } => None,
        }
    }

    const fn in_recovery_request(request: &'a RecoveryRequest) -> Option<Self> {
        match request {
            RecoveryRequest::RestoreBucket { bucket, .. } => Some(Self::Bucket(bucket)),
            RecoveryRequest::RestoreVersioning { bucket, .. } => Some(Self::Versioning(bucket)),
            RecoveryRequest::Compare { .. }
            | RecoveryRequest::CompareVersions { .. }
            | RecoveryRequest::Renew { .. }
            | RecoveryRequest::FormerIds
            | RecoveryRequest::NoteReading { .. }
            | RecoveryRequest::Reading
            | RecoveryRequest::HoldParts { .. }
            | RecoveryRequest::RestoreVersions { .. }
            | RecoveryRequest::Renumber { .. } => None,
        }
    }

    pub(crate) const fn in_lock_request(request: &'a LockRequest) -> Self {
        match request {
            LockRequest::Change { path, version, change, .. } => {
                let field = match change {
                    LockChange::Retention(_) => VersionField::Retention,
                    LockChange::LegalHold(_) => VersionField::LegalHold,
                };
                Self::Version(path, *version, Some(field))
            }
            LockRequest::Remove { path, version } => Self::Removal(path, *version),
        }
    }

    pub(crate) const fn in_lifecycle_request(request: &'a LifecycleRequest) -> Option<Self> {
        match request {
            LifecycleRequest::RemoveHidden { path, version } => Some(Self::Removal(path, *version)),
            LifecycleRequest::TakeTurn { .. } => None,
        }
    }

    pub(crate) const fn in_key_request(request: &'a KeyRequest) -> Option<Self> {
        match request {
            KeyRequest::Add(key) => Some(Self::Key(&key.id)),
            KeyRequest::Enable { id, .. } | KeyRequest::Remove { id } => Some(Self::Key(id)),
            KeyRequest::Read { .. } => None,
        }
    }

    pub(crate) fn property(path: &'a ObjectPath, version: Version, name: &str) -> Self {
        Self::Version(path, version, VersionField::of_property(name))
    }

    const fn bucket(self) -> Option<&'a Bucket> {
        match self {
            Self::Bucket(bucket)
            | Self::Retention(bucket, _)
            | Self::Versioning(bucket)
            | Self::Setting(bucket, _)
            | Self::Deletion(bucket) => Some(bucket),
            Self::Version(path, ..) | Self::Removal(path, _) | Self::Sharing { path, .. } => Some(&path.bucket),
            Self::Key(_) | Self::AdminRecord(_) => None,
        }
    }
}

impl<'a> Watched<'a> {
    /// `None` if the request changes nothing, only what blobs tell, or only [uploads](Subject::Upload).
    /// It is also `None` for requests about history, which mark their subjects themselves. The caller must first unwrap an
    /// `Attributed` request.
    #[must_use]
    #[doc(hidden)]
    pub fn new(request: &'a Request) -> Option<Self> {
        let target = match request {
            Request::Bucket(request) => Target::in_bucket_request(request)?,
            Request::Version(request) => Target::in_version_request(request)?,
            Request::Recovery(request) => Target::in_recovery_request(request)?,
            Request::Lock(request) => Target::in_lock_request(request),
            Request::Lifecycle(request) => Target::in_lifecycle_request(request)?,
            Request::AccessKey(request) => Target::in_key_request(request)?,
            Request::AdminRecord(request) => Target::AdminRecord(request.changed()?),
            Request::List(_)
            | Request::Upload(_)
            | Request::Origins(_)
            | Request::History(_)
            | Request::Outbox(_)
            | Request::Courier(_)
            | Request::Blob(_)
            | Request::Garbage(_)
            | Request::Task(_)
            | Request::Server(_)
            | Request::Run(_)
            | Request::ChangeLog(_)
            | Request::Unmarked(_)
            | Request::Attributed { .. } => return None,
        };
        Self::unless_hidden(target)
    }

    /// The log records nothing about the buckets in which Lode keeps its own data.
    pub(crate) fn unless_hidden(target: Target<'a>) -> Option<Self> {
        let is_hidden = target.bucket().is_some_and(Bucket::is_hidden);
        (!is_hidden).then_some(Self(target))
    }

    /// The bucket whose record the catalog must read before it carries out the request.
    #[must_use]
    pub const fn bucket_to_read(self) -> Option<&'a Bucket> {
        match self.0 {
            Target::Retention(bucket, _) | Target::Versioning(bucket) | Target::Deletion(bucket) => Some(bucket),
            Target::Bucket(_)
            | Target::Setting(..)
            | Target::Key(_)
            | Target::AdminRecord(_)
            | Target::Version(..)
            | Target::Removal(..)
            | Target::Sharing { .. } => None,
        }
    }

    /// The version whose record the catalog must read before it carries out the request.
    #[must_use]
    pub const fn version_to_read(self) -> Option<(&'a ObjectPath, Version)> {
        if let Target::Removal(path, version) = self.0 { Some((path, version)) } else { None }
    }

    /// Whether the request has ended a [period](super::LimitPeriod) of the limit in `before`, the record of the
    /// [bucket](Self::bucket_to_read). The catalog must mark that period before the other subjects, whose revisions tell its start.
    #[must_use]
    #[doc(hidden)]
    pub fn ends_limit(self, before: &BucketRecord, answer: &Answer) -> bool {
        let changes_limit = match self.0 {
            Target::Retention(_, retention) => retention != before.retention,
            Target::Versioning(_) => before.retention == Retention::Old(0),
            Target::Bucket(_)
            | Target::Setting(..)
            | Target::Deletion(_)
            | Target::Key(_)
            | Target::AdminRecord(_)
            | Target::Version(..)
            | Target::Removal(..)
            | Target::Sharing { .. } => false,
        };
        changes_limit && *answer == Answer::Done
    }

    /// Returns what the request has changed, given its answer.
    /// `before` is the record of the [bucket](Self::bucket_to_read), and
    /// `removed` that of the [version](Self::version_to_read).
    #[must_use]
    #[doc(hidden)]
    pub fn changed_subjects(
        self,
        before: Option<&BucketRecord>,
        removed: Option<&VersionRecord>,
        answer: &Answer,
    ) -> Vec<Subject> {
        let field_subject = |bucket: &Bucket, field| Subject::BucketField { bucket: bucket.clone(), field };
        let old_retention = before.map(|before| before.retention);
        let is_done = matches!(
            answer,
            Answer::Done
                | Answer::Bucket(BucketAnswer::Created | BucketAnswer::Deleted)
                | Answer::AccessKey(KeyAnswer::Done)
                | Answer::AdminRecord(AdminRecordAnswer::Swapped(true))
        );
        match self.0 {
            Target::Sharing { path, version, manifest, state } => {
                let (Answer::Version(VersionAnswer::Written(_)), State::Object(stored)) = (answer, state) else {
                    return Vec::new();
                };
                let sharing = |pieces| Subject::Sharing { path: path.clone(), version, manifest, pieces };
                let sharing = stored.metadata.properties().pieces().map(sharing);
                sharing.into_iter().chain([Subject::Version { path: path.clone(), version }]).collect()
            }
            Target::Removal(path, version) => {
                let Answer::Version(VersionAnswer::Removed(Some(garbage))) = answer else { return Vec::new() };
                let written = removed.map(|record| record.written);
                alloc::vec![Subject::Removal { path: path.clone(), version, blob: garbage.blob, written }]
            }
            Target::Bucket(_)
            | Target::Retention(..)
            | Target::Versioning(_)
            | Target::Setting(..)
            | Target::Deletion(_)
            | Target::Key(_)
            | Target::AdminRecord(_)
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
            Target::AdminRecord(name) => alloc::vec![Subject::Identity(name.clone())],
            Target::Version(path, version, field) => alloc::vec![Subject::of_version(path.clone(), version, field)],
        }
    }
}
