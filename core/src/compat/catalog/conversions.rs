//! Converts between the released requests and answers and those of the [interface](crate::catalog::interface), without loss.

use alloc::boxed::Box;

use super::{CatalogAnswer, CatalogRequest, ChangeRequest, Commit, LeaseRequest, UpkeepAnswer, UpkeepRequest};
use crate::catalog::interface::{
    self, Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, ChangeLogRequest, GarbageAnswer,
    GarbageRequest, ListAnswer, ListRequest, RecoveryAnswer, RecoveryRequest, Request, ServerAnswer, ServerRequest,
    TaskAnswer, TaskRequest, UploadAnswer, VersionAnswer, VersionRequest,
};

/// Implements `From` in both directions. Each row under `same_fields` serves as the pattern of one direction and as the expression
/// of the other, so the two cannot disagree.
macro_rules! conversions {
    (
        $released:ty, $current:ty,
        same_fields { $([$($old:tt)+] <=> [$($new:tt)+],)+ }
        to_current { $($to_current:tt)+ }
        to_released { $($to_released:tt)+ }
    ) => {
        impl From<$released> for $current {
            fn from(released: $released) -> Self {
                match released {
                    $($($old)+ => $($new)+,)+
                    $($to_current)+
                }
            }
        }

        impl From<$current> for $released {
            fn from(current: $current) -> Self {
                match current {
                    $($($new)+ => $($old)+,)+
                    $($to_released)+
                }
            }
        }
    };
}

conversions! {
    CatalogRequest, Request,
    same_fields {
        [CatalogRequest::RemoveVersion { path, version }]
            <=> [Request::Version(VersionRequest::Remove { path, version })],
        [CatalogRequest::ChangeProperty { path, version, name, value }]
            <=> [Request::Version(VersionRequest::ChangeProperty { path, version, name, value })],
        [CatalogRequest::Read { path, version }] <=> [Request::Version(VersionRequest::Read { path, version })],
        [CatalogRequest::ReadMany { bucket, keys }] <=> [Request::Version(VersionRequest::ReadMany { bucket, keys })],
        [CatalogRequest::FindVersion { path, which }] <=> [Request::Version(VersionRequest::Find { path, which })],
        [CatalogRequest::List(value)] <=> [Request::List(ListRequest::Objects(value))],
        [CatalogRequest::ListTagged(value)] <=> [Request::List(ListRequest::TaggedObjects(value))],
        [CatalogRequest::ListVersions(value)] <=> [Request::List(ListRequest::Versions(value))],
        [CatalogRequest::Versions { path, before, limit }]
            <=> [Request::List(ListRequest::VersionsOfKey { path, before, limit })],
        [CatalogRequest::ListUploads { after, limit }] <=> [Request::List(ListRequest::UploadMarkers { after, limit })],
        [CatalogRequest::Settle { blobs, held_on }] <=> [Request::Blob(BlobRequest::Settle { blobs, held_on })],
        [CatalogRequest::NoteHolders { blob, held, gone }]
            <=> [Request::Blob(BlobRequest::NoteHolders { blob, held, gone })],
        [CatalogRequest::Blobs { on, after, limit }] <=> [Request::Blob(BlobRequest::List { on, after, limit })],
        [CatalogRequest::Retire { blob, by, server, keep }]
            <=> [Request::Blob(BlobRequest::Retire { blob, by, server, keep })],
        [CatalogRequest::ClaimRepair { blob, by, lasting }]
            <=> [Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting })],
        [CatalogRequest::ReleaseRepair { blob, by }] <=> [Request::Blob(BlobRequest::ReleaseRepair { blob, by })],
        [CatalogRequest::Garbage { after, limit }] <=> [Request::Garbage(GarbageRequest::List { after, limit })],
        [CatalogRequest::NoteRemoved { server, blobs }]
            <=> [Request::Garbage(GarbageRequest::NoteRemoved { server, blobs })],
        [CatalogRequest::ForgetGarbage { garbage_age, limit }]
            <=> [Request::Garbage(GarbageRequest::Forget { garbage_age, limit })],
        [CatalogRequest::Clear { limit }] <=> [Request::Garbage(GarbageRequest::Clear { limit })],
        [CatalogRequest::ClearLater { limit, parts_after }]
            <=> [Request::Garbage(GarbageRequest::ClearLater { limit, parts_after })],
        [CatalogRequest::ExpireTombstones { paths, age }]
            <=> [Request::Garbage(GarbageRequest::ExpireTombstones { paths, age })],
        [CatalogRequest::CreateBucket { bucket }] <=> [Request::Bucket(BucketRequest::Create { bucket })],
        [CatalogRequest::DeleteBucket { bucket }] <=> [Request::Bucket(BucketRequest::Delete { bucket })],
        [CatalogRequest::SetBucket { bucket, retention }]
            <=> [Request::Bucket(BucketRequest::CreateOrUpdate { bucket, retention })],
        [CatalogRequest::SetRetention { bucket, retention }]
            <=> [Request::Bucket(BucketRequest::SetRetention { bucket, retention })],
        [CatalogRequest::SetBucketSetting { bucket, name, value }]
            <=> [Request::Bucket(BucketRequest::SetSetting { bucket, name, value })],
        [CatalogRequest::SetVersioning { bucket, versioning }]
            <=> [Request::Bucket(BucketRequest::SetVersioning { bucket, versioning })],
        [CatalogRequest::Buckets] <=> [Request::Bucket(BucketRequest::List)],
        [CatalogRequest::DescribeBuckets { bucket }] <=> [Request::Bucket(BucketRequest::Describe { bucket })],
        [CatalogRequest::BucketSettings { bucket }] <=> [Request::Bucket(BucketRequest::Settings { bucket })],
        [CatalogRequest::BucketConfiguration { bucket }] <=> [Request::Bucket(BucketRequest::Configuration { bucket })],
        [CatalogRequest::BucketSizes] <=> [Request::Bucket(BucketRequest::Sizes)],
        [CatalogRequest::Restore { versions }] <=> [Request::Recovery(RecoveryRequest::RestoreVersions { versions })],
        [CatalogRequest::RestoreBucket { bucket, created }]
            <=> [Request::Recovery(RecoveryRequest::RestoreBucket { bucket, created })],
        [CatalogRequest::RestoreVersioning { bucket, versioning }]
            <=> [Request::Recovery(RecoveryRequest::RestoreVersioning { bucket, versioning })],
        [CatalogRequest::Renumber { path, version, number }]
            <=> [Request::Recovery(RecoveryRequest::Renumber { path, version, number })],
        [CatalogRequest::Compare { catalog, commits }]
            <=> [Request::Recovery(RecoveryRequest::Compare { catalog, commits })],
        [CatalogRequest::CompareVersions { versions }]
            <=> [Request::Recovery(RecoveryRequest::CompareVersions { versions })],
        [CatalogRequest::Renew { id }] <=> [Request::Recovery(RecoveryRequest::Renew { id })],
        [CatalogRequest::NoteReading { servers }] <=> [Request::Recovery(RecoveryRequest::NoteReading { servers })],
        [CatalogRequest::Reading] <=> [Request::Recovery(RecoveryRequest::Reading)],
        [CatalogRequest::FormerIds] <=> [Request::Recovery(RecoveryRequest::FormerIds)],
        [CatalogRequest::HoldPieces { hold }] <=> [Request::Recovery(RecoveryRequest::HoldParts { hold })],
        [CatalogRequest::Register { uploader }] <=> [Request::Server(ServerRequest::Register { uploader })],
        [CatalogRequest::Uploaders] <=> [Request::Server(ServerRequest::Uploaders)],
        [CatalogRequest::ReportSick { by, servers, lasting }]
            <=> [Request::Server(ServerRequest::ReportSick { by, servers, lasting })],
        [CatalogRequest::AccessKeys(value)] <=> [Request::AccessKey(value)],
        [CatalogRequest::Upload(value)] <=> [Request::Upload(value)],
        [CatalogRequest::Lifecycle(value)] <=> [Request::Lifecycle(value)],
        [CatalogRequest::Lock(value)] <=> [Request::Lock(value)],
        [CatalogRequest::Upkeep(UpkeepRequest::Repairs { by, steps })]
            <=> [Request::Blob(BlobRequest::Repairs { by, steps })],
        [CatalogRequest::Upkeep(UpkeepRequest::Redundancy)] <=> [Request::Bucket(BucketRequest::Redundancy)],
        [CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Take { task, by, lasting, view, max_age }))]
            <=> [Request::Task(TaskRequest::TakeLease { task, by, lasting, view, max_age })],
        [CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Release { task, by, result }))]
            <=> [Request::Task(TaskRequest::ReleaseLease { task, by, result })],
        [CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Rebalance { by, lasting, progress }))]
            <=> [Request::Task(TaskRequest::Rebalance { by, lasting, progress })],
        [CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::PauseRebalancing(value)))]
            <=> [Request::Task(TaskRequest::PauseRebalancing(value))],
        [CatalogRequest::Changes(ChangeRequest::List { only_marked, after, limit })]
            <=> [Request::ChangeLog(ChangeLogRequest::List { only_marked, after, limit })],
        [CatalogRequest::Changes(ChangeRequest::Logged(value))]
            <=> [Request::ChangeLog(ChangeLogRequest::Logged(value))],
        [CatalogRequest::Changes(ChangeRequest::Forget(value))]
            <=> [Request::ChangeLog(ChangeLogRequest::Forget(value))],
        [CatalogRequest::Changes(ChangeRequest::Adopt(value))] <=> [Request::ChangeLog(ChangeLogRequest::Adopt(value))],
    }
    to_current {
        CatalogRequest::Commit(commit) => Request::Version(VersionRequest::Commit(commit.into())),
        CatalogRequest::CommitMarker(commit) => Request::Version(VersionRequest::CommitMarker(commit.into())),
        CatalogRequest::ShareBlob { manifest, version } => {
            Request::Version(VersionRequest::ShareBlob { manifest: manifest.into(), version })
        }
        CatalogRequest::Changes(ChangeRequest::Unmarked(request)) => Request::Unmarked(Box::new((*request).into())),
        CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Internal(request))) => *request,
    }
    to_released {
        Request::Version(VersionRequest::Commit(commit)) => CatalogRequest::Commit(commit.into()),
        Request::Version(VersionRequest::CommitMarker(commit)) => CatalogRequest::CommitMarker(commit.into()),
        Request::Version(VersionRequest::ShareBlob { manifest, version }) => {
            CatalogRequest::ShareBlob { manifest: manifest.into(), version }
        }
        Request::Unmarked(request) => CatalogRequest::Changes(ChangeRequest::Unmarked(Box::new((*request).into()))),
        internal @ (Request::Server(ServerRequest::AddOwners(_) | ServerRequest::CheckIn(_) | ServerRequest::Board(_))
        | Request::Server(ServerRequest::Logout(_))
        | Request::Run(_)
        | Request::AdminRecord(_)
        | Request::History(_)
        | Request::Outbox(_)
        | Request::Courier(_)
        | Request::Origins(_)
        | Request::Attributed { .. }) => LeaseRequest::Internal(Box::new(internal)).into(),
    }
}

conversions! {
    CatalogAnswer, Answer,
    same_fields {
        [CatalogAnswer::Done] <=> [Answer::Done],
        [CatalogAnswer::NoSuchBucket] <=> [Answer::NoSuchBucket],
        [CatalogAnswer::NoSuchVersion] <=> [Answer::NoSuchVersion],
        [CatalogAnswer::NoSuchUpload] <=> [Answer::NoSuchUpload],
        [CatalogAnswer::Locked] <=> [Answer::Locked],
        [CatalogAnswer::PreconditionFailed] <=> [Answer::PreconditionFailed],
        [CatalogAnswer::Changes(value)] <=> [Answer::ChangeLog(value)],
        [CatalogAnswer::AccessKeys(value)] <=> [Answer::AccessKey(value)],
        [CatalogAnswer::LifecycleTurn(value)] <=> [Answer::LifecycleTurn(value)],
        [CatalogAnswer::Written(value)] <=> [Answer::Version(VersionAnswer::Written(value))],
        [CatalogAnswer::NothingToDelete] <=> [Answer::Version(VersionAnswer::NothingToDelete)],
        [CatalogAnswer::Condemned] <=> [Answer::Version(VersionAnswer::Condemned)],
        [CatalogAnswer::Removed(value)] <=> [Answer::Version(VersionAnswer::Removed(value))],
        [CatalogAnswer::Found(value)] <=> [Answer::Version(VersionAnswer::Found(value))],
        [CatalogAnswer::FoundMany(value)] <=> [Answer::Version(VersionAnswer::FoundMany(value))],
        [CatalogAnswer::FoundVersion(value)] <=> [Answer::Version(VersionAnswer::FoundListed(value))],
        [CatalogAnswer::TooLong] <=> [Answer::Version(VersionAnswer::TooLong)],
        [CatalogAnswer::Listed(value)] <=> [Answer::List(ListAnswer::Objects(value))],
        [CatalogAnswer::ListedTagged(value)] <=> [Answer::List(ListAnswer::TaggedObjects(value))],
        [CatalogAnswer::ListedVersions(value)] <=> [Answer::List(ListAnswer::Versions(value))],
        [CatalogAnswer::Versions(value)] <=> [Answer::List(ListAnswer::VersionsOfKey(value))],
        [CatalogAnswer::Settled(value)] <=> [Answer::Blob(BlobAnswer::Settled(value))],
        [CatalogAnswer::Blobs(value)] <=> [Answer::Blob(BlobAnswer::Listed(value))],
        [CatalogAnswer::Retired(value)] <=> [Answer::Blob(BlobAnswer::Retired(value))],
        [CatalogAnswer::Claimed(value)] <=> [Answer::Blob(BlobAnswer::Claimed(value))],
        [CatalogAnswer::Garbage(value)] <=> [Answer::Garbage(GarbageAnswer::Listed(value))],
        [CatalogAnswer::Forgotten(value)] <=> [Answer::Garbage(GarbageAnswer::Forgotten(value))],
        [CatalogAnswer::Cleared(value)] <=> [Answer::Garbage(GarbageAnswer::Cleared(value))],
        [CatalogAnswer::BucketCreated] <=> [Answer::Bucket(BucketAnswer::Created)],
        [CatalogAnswer::BucketExists] <=> [Answer::Bucket(BucketAnswer::Exists)],
        [CatalogAnswer::BucketDeleted] <=> [Answer::Bucket(BucketAnswer::Deleted)],
        [CatalogAnswer::BucketNotEmpty] <=> [Answer::Bucket(BucketAnswer::NotEmpty)],
        [CatalogAnswer::BucketShrunk] <=> [Answer::Bucket(BucketAnswer::Shrunk)],
        [CatalogAnswer::Buckets(value)] <=> [Answer::Bucket(BucketAnswer::Listed(value))],
        [CatalogAnswer::BucketRecords(value)] <=> [Answer::Bucket(BucketAnswer::Records(value))],
        [CatalogAnswer::BucketSettings(value)] <=> [Answer::Bucket(BucketAnswer::Settings(value))],
        [CatalogAnswer::BucketSizes(value)] <=> [Answer::Bucket(BucketAnswer::Sizes(value))],
        [CatalogAnswer::Compared(value)] <=> [Answer::Recovery(RecoveryAnswer::Compared(value))],
        [CatalogAnswer::Reading(value)] <=> [Answer::Recovery(RecoveryAnswer::Reading(value))],
        [CatalogAnswer::FormerIds(value)] <=> [Answer::Recovery(RecoveryAnswer::FormerIds(value))],
        [CatalogAnswer::Uploaders(value)] <=> [Answer::Server(ServerAnswer::Uploaders(value))],
        [CatalogAnswer::SickReports(value)] <=> [Answer::Server(ServerAnswer::SickReports(value))],
        [CatalogAnswer::Upload(value)] <=> [Answer::Upload(UploadAnswer::Row(value))],
        [CatalogAnswer::UploadParts(value)] <=> [Answer::Upload(UploadAnswer::Parts(value))],
        [CatalogAnswer::Uploads(value)] <=> [Answer::Upload(UploadAnswer::Listed(value))],
        [CatalogAnswer::Upkeep(UpkeepAnswer::Lease(value))] <=> [Answer::Task(TaskAnswer::Lease(value))],
        [CatalogAnswer::Upkeep(UpkeepAnswer::Rebalancing { is_paused, holder })]
            <=> [Answer::Task(TaskAnswer::Rebalancing { is_paused, holder })],
        [CatalogAnswer::Upkeep(UpkeepAnswer::Redundancy(value))] <=> [Answer::Bucket(BucketAnswer::Redundancy(value))],
    }
    to_current {
        CatalogAnswer::Upkeep(UpkeepAnswer::Repairs(steps)) => Answer::Repairs(steps.into_iter().map(Into::into).collect()),
        CatalogAnswer::Upkeep(UpkeepAnswer::Internal(answer)) => *answer,
    }
    to_released {
        Answer::Repairs(steps) => CatalogAnswer::Upkeep(UpkeepAnswer::Repairs(steps.into_iter().map(Into::into).collect())),
        internal @ (Answer::Server(ServerAnswer::Owners(_) | ServerAnswer::Roster(_) | ServerAnswer::Posts(_))
        | Answer::Server(ServerAnswer::LoggedOut(_))
        | Answer::Run(_)
        | Answer::AdminRecord(_)
        | Answer::History(_)
        | Answer::Outbox(_)
        | Answer::Origins(_)) => CatalogAnswer::Upkeep(UpkeepAnswer::Internal(Box::new(internal))),
    }
}

impl From<Commit> for interface::Commit {
    fn from(Commit { path, blob, state, holders, mut conditions }: Commit) -> Self {
        let options = conditions.take_commit_options();
        Self { path, blob, state, holders, conditions, options }
    }
}

impl From<interface::Commit> for Commit {
    fn from(interface::Commit { path, blob, state, holders, conditions, options }: interface::Commit) -> Self {
        Self { path, blob, state, holders, conditions: conditions.carrying(options) }
    }
}

impl From<LeaseRequest> for CatalogRequest {
    fn from(request: LeaseRequest) -> Self {
        Self::Upkeep(UpkeepRequest::Lease(request))
    }
}
