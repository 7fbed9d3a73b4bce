//! Tells for each request whether it writes, whether it may be repeated, and how many rows it touches.
//!
//! ## Writes that may be repeated
//!
//! A commit that gets no answer is sent again, because the second answer is true of both attempts:
//!
//! - If the first attempt has succeeded, the second one finds its blob, and answers with the same version.
//! - If the first attempt is still on its way, it will later find the key at another revision, or find its blob.
//! - If the second attempt is refused, so is the first, because the reason for the refusal came with another revision of the key,
//!   or with the blob.
//!
//! Settling blobs, which turns those that belong to no version into garbage, may be repeated too, unless it records where copies
//! are. So may restoring versions, because the second attempt skips what the first one has restored.
//!
//! ## Writes that are sent only once
//!
//! Any other write that gets no answer ends with an unknown outcome, for one of two reasons:
//!
//! - Another request may come between the two attempts, and the repetition would undo it. This applies to recording where copies
//!   are or are not, to claiming or releasing a repair, and to setting, creating or deleting a bucket or an access key.
//! - The second answer may not be true of both attempts. The first one, still on its way, may retire a copy after the second one
//!   was refused. A version that the first attempt has removed no longer exists for the second. Garbage that the first attempt has
//!   forgotten is missing from the second one's count.
//!
//! After an unknown outcome, the tasks that repair and that collect garbage look at the current state, and decide again.

use self::Effect::{Compares, Reads, Repeatable, WritesOnce};
use super::board::BoardAction;
pub use super::effect::Effect;
use super::history::request::HistoryRequest;
use super::interface::{
    BlobRequest, BucketRequest, ChangeLogRequest, GarbageRequest, KEYS_CLEARED_AT_A_TIME, ListRequest, RecoveryRequest,
    Request, ServerRequest, VersionRequest,
};
use super::logouts::LogoutAction;
use super::records::courier_request::CourierRequest;
use super::runs::RunRequest;
use super::uploads::table::UploadRequest;
use super::version_listing::WhichVersion;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Profile {
    pub effect: Effect,
    /// About how many rows it touches: at least 1, and `usize::MAX` if it may have to skip any number of them.
    pub rows: usize,
}

/// The value of `Profile::rows` for a request whose number of rows has no known limit.
const MANY: usize = usize::MAX;

impl Effect {
    fn on_rows(self, rows: usize) -> Profile {
        Profile { effect: self, rows: rows.max(1) }
    }
}

impl Request {
    #[must_use]
    pub fn profile(&self) -> Profile {
        match self {
            Self::Version(request) => version_profile(request),
            Self::List(request) => list_profile(request),
            Self::Upload(request) => upload_profile(request),
            Self::Bucket(request) => bucket_profile(request),
            Self::History(request) => history_profile(request),
            Self::Blob(request) => blob_profile(request),
            Self::Garbage(request) => garbage_profile(request),
            Self::Recovery(request) => recovery_profile(request),
            Self::Outbox(request) => {
                let (effect, rows) = request.profile();
                effect.on_rows(rows)
            }
            Self::Origins(request) => request.plain().profile(),
            Self::Unmarked(request) | Self::Attributed { request, .. } => request.profile(),

            Self::ChangeLog(ChangeLogRequest::List { .. }) => Reads.on_rows(MANY),
            Self::ChangeLog(
                ChangeLogRequest::Logged(changes)
                | ChangeLogRequest::Forget(changes)
                | ChangeLogRequest::Adopt(changes),
            ) => Repeatable.on_rows(changes.len()),
            Self::Server(ServerRequest::Uploaders) => Reads.on_rows(1),
            Self::Server(ServerRequest::Board(request)) if request.action == BoardAction::Read => Reads.on_rows(1),
            Self::Server(ServerRequest::Logout(request)) if request.action == LogoutAction::Check => Reads.on_rows(1),
            Self::Server(ServerRequest::Board(_) | ServerRequest::Logout(_)) => Repeatable.on_rows(1),
            Self::Server(
                ServerRequest::Register { .. } | ServerRequest::ReportSick { .. } | ServerRequest::CheckIn(_),
            ) => Repeatable.on_rows(1),
            Self::Run(RunRequest::Void(ranges)) => WritesOnce.on_rows(ranges.len()),
            Self::AccessKey(request) if !request.writes() => Reads.on_rows(1),
            Self::AdminRecord(request) if request.changed().is_none() => {
                Reads.on_rows(if request.reads_many() { MANY } else { 1 })
            }
            Self::Courier(request) if **request == CourierRequest::ERRORS => Reads.on_rows(1),
            Self::AccessKey(_)
            | Self::AdminRecord(_)
            | Self::Courier(_)
            | Self::Server(ServerRequest::AddOwners(_))
            | Self::Run(_)
            | Self::Task(_)
            | Self::Lifecycle(_)
            | Self::Lock(_) => WritesOnce.on_rows(1),
        }
    }
}

fn version_profile(request: &VersionRequest) -> Profile {
    match request {
        VersionRequest::Read { .. }
        | VersionRequest::Find { which: WhichVersion::Latest | WhichVersion::Number(_), .. } => Reads.on_rows(1),
        VersionRequest::Find { which: WhichVersion::Null, .. } => Reads.on_rows(MANY),
        VersionRequest::ReadMany { keys, .. } => Reads.on_rows(keys.len()),
        VersionRequest::Commit(_) | VersionRequest::CommitMarker(_) | VersionRequest::ShareBlob { .. } => {
            Repeatable.on_rows(1)
        }
        VersionRequest::Remove { .. } | VersionRequest::ChangeProperty { .. } => WritesOnce.on_rows(1),
    }
}

fn list_profile(request: &ListRequest) -> Profile {
    match request {
        ListRequest::Objects(query) | ListRequest::TaggedObjects(query) => {
            // A view shows a bucket as it was at an earlier time.
            let may_skip_rows = query.bucket.as_view().is_some() || query.delimiter.is_some();
            Reads.on_rows(if may_skip_rows { MANY } else { query.limit })
        }
        ListRequest::VersionsOfKey { limit, .. } | ListRequest::UploadMarkers { limit, .. } => Reads.on_rows(*limit),
        ListRequest::Versions(_) => Reads.on_rows(MANY),
    }
}

fn upload_profile(request: &UploadRequest) -> Profile {
    match request {
        UploadRequest::Read { .. } => Reads.on_rows(1),
        UploadRequest::Parts { .. } | UploadRequest::List(_) => Reads.on_rows(MANY),
        UploadRequest::Begin(_) | UploadRequest::Restore(_) | UploadRequest::RestoreCompletion(_) => {
            Repeatable.on_rows(1)
        }
        UploadRequest::End { .. } => WritesOnce.on_rows(1),
    }
}

fn bucket_profile(request: &BucketRequest) -> Profile {
    match request {
        BucketRequest::Describe { bucket: Some(_) }
        | BucketRequest::Settings { .. }
        | BucketRequest::Configuration { .. } => Reads.on_rows(1),
        BucketRequest::Describe { bucket: None }
        | BucketRequest::List
        | BucketRequest::Sizes
        | BucketRequest::Redundancy => Reads.on_rows(MANY),
        BucketRequest::Delete { .. } => WritesOnce.on_rows(KEYS_CLEARED_AT_A_TIME),
        BucketRequest::Create { .. }
        | BucketRequest::CreateOrUpdate { .. }
        | BucketRequest::SetRetention { .. }
        | BucketRequest::SetSetting { .. }
        | BucketRequest::SetVersioning { .. } => WritesOnce.on_rows(1),
    }
}

fn history_profile(request: &HistoryRequest) -> Profile {
    match request {
        HistoryRequest::Locate { .. }
        | HistoryRequest::Oldest(_)
        | HistoryRequest::DeletedBucket(_)
        | HistoryRequest::KeptAs { .. } => Reads.on_rows(1),
        HistoryRequest::FindKept(blobs) => Reads.on_rows(blobs.len()),
        HistoryRequest::Describe
        | HistoryRequest::Contents(_)
        | HistoryRequest::ListKept { .. }
        | HistoryRequest::Events { .. }
        | HistoryRequest::Timeline { .. } => Reads.on_rows(MANY),
        // Without `apply`, an undo is only planned.
        HistoryRequest::Undo(undo) if undo.apply.is_none() => Reads.on_rows(MANY),
        HistoryRequest::Expire { .. } => Repeatable.on_rows(1),
        HistoryRequest::Recover(_) => Repeatable.on_rows(MANY),
        HistoryRequest::Undo(_)
        | HistoryRequest::Purge { .. }
        | HistoryRequest::SetRedundancy(_)
        | HistoryRequest::ExtendDeleted { .. } => WritesOnce.on_rows(MANY),
        HistoryRequest::SetWindow { .. } | HistoryRequest::Revive { .. } | HistoryRequest::Tick { .. } => {
            WritesOnce.on_rows(1)
        }
    }
}

fn blob_profile(request: &BlobRequest) -> Profile {
    match request {
        BlobRequest::List { on: None, limit, .. } => Reads.on_rows(*limit),
        BlobRequest::List { on: Some(_), .. } => Reads.on_rows(MANY),
        BlobRequest::Settle { blobs, held_on: None } => Repeatable.on_rows(blobs.len()),
        BlobRequest::Settle { blobs, held_on: Some(_) } => WritesOnce.on_rows(blobs.len()),
        BlobRequest::Repairs { steps, .. } => WritesOnce.on_rows(steps.len()),
        BlobRequest::NoteHolders { .. }
        | BlobRequest::Retire { .. }
        | BlobRequest::ClaimRepair { .. }
        | BlobRequest::ReleaseRepair { .. } => WritesOnce.on_rows(1),
    }
}

fn garbage_profile(request: &GarbageRequest) -> Profile {
    match request {
        GarbageRequest::List { limit, .. } => Reads.on_rows(*limit),
        GarbageRequest::Clear { limit } | GarbageRequest::ClearLater { limit, .. } => Repeatable.on_rows(*limit),
        GarbageRequest::NoteRemoved { blobs, .. } => WritesOnce.on_rows(blobs.len()),
        GarbageRequest::Forget { limit, .. } => WritesOnce.on_rows(*limit),
        GarbageRequest::ExpireTombstones { paths, .. } => WritesOnce.on_rows(paths.len()),
    }
}

fn recovery_profile(request: &RecoveryRequest) -> Profile {
    match request {
        RecoveryRequest::Reading | RecoveryRequest::FormerIds => Reads.on_rows(1),
        RecoveryRequest::Compare { .. } => Compares.on_rows(1),
        RecoveryRequest::CompareVersions { versions } => Compares.on_rows(versions.len()),
        RecoveryRequest::RestoreVersions { versions } => Repeatable.on_rows(versions.len()),
        RecoveryRequest::Renew { .. }
        | RecoveryRequest::NoteReading { .. }
        | RecoveryRequest::HoldParts { .. }
        | RecoveryRequest::RestoreBucket { .. }
        | RecoveryRequest::RestoreVersioning { .. }
        | RecoveryRequest::Renumber { .. } => Repeatable.on_rows(1),
    }
}
