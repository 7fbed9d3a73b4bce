//! The released way to find out what a request changes for the change log.

use alloc::vec::Vec;

use super::{CatalogAnswer, CatalogRequest, Commit, LeaseRequest, UpkeepRequest};
use crate::catalog::changes::{Subject, Target, Watched};
use crate::catalog::{BucketRecord, VersionRecord};

impl<'a> Watched<'a> {
    /// `None` if the request changes nothing, only what blobs tell, or only [uploads](Subject::Upload).
    #[must_use]
    #[expect(clippy::wildcard_enum_match_arm, reason = "the released enum gains no variants")]
    pub fn of(request: &'a CatalogRequest) -> Option<Self> {
        // The result borrows from the request, so that cannot be converted first. A test compares this with `Watched::new`.
        let target = match request {
            CatalogRequest::CreateBucket { bucket } | CatalogRequest::RestoreBucket { bucket, .. } => {
                Target::Bucket(bucket)
            }
            CatalogRequest::DeleteBucket { bucket } => Target::Deletion(bucket),
            CatalogRequest::SetBucket { bucket, retention } | CatalogRequest::SetRetention { bucket, retention } => {
                Target::Retention(bucket, *retention)
            }
            CatalogRequest::SetBucketSetting { bucket, name, .. } => Target::Setting(bucket, name),
            CatalogRequest::SetVersioning { bucket, .. } | CatalogRequest::RestoreVersioning { bucket, .. } => {
                Target::Versioning(bucket)
            }
            CatalogRequest::ShareBlob { manifest: Commit { path, blob, state, .. }, version } => {
                Target::Sharing { path, version: *version, manifest: *blob, state }
            }
            CatalogRequest::RemoveVersion { path, version } => Target::Removal(path, *version),
            CatalogRequest::ChangeProperty { path, version, name, .. } => Target::property(path, *version, name),
            CatalogRequest::Lock(request) => Target::in_lock_request(request),
            CatalogRequest::Lifecycle(request) => Target::in_lifecycle_request(request)?,
            CatalogRequest::AccessKeys(request) => Target::in_key_request(request)?,
            CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Internal(request))) => return Self::new(request),
            _ => return None,
        };
        Self::unless_hidden(target)
    }

    /// Returns what the request has changed, given its answer. `before` is the record of the [bucket](Self::bucket_to_read), and
    /// `removed` that of the [version](Self::version_to_read).
    #[must_use]
    pub fn subjects(
        self,
        before: Option<&BucketRecord>,
        removed: Option<&VersionRecord>,
        answer: &CatalogAnswer,
    ) -> Vec<Subject> {
        self.changed_subjects(before, removed, &answer.clone().into())
    }
}
