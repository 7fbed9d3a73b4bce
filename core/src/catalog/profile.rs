//! Says of each request whether it writes, whether it may be repeated, and how large it is.
//!
//! A commit that gets no answer is simply sent again, because committing a blob twice has the same effect as once. If
//! the first attempt has succeeded, the second one finds its blob. If the first one is still on its way, it will later
//! find the key at another revision, or its blob. And if the second attempt is refused, so is the first, because the
//! reason for the refusal came with another revision of the key or with the blob. So the second answer is true of both
//! attempts. The same holds for settling, unless it records where copies are; and for restoring, because the second
//! attempt skips what the first one has restored.
//!
//! All other writes end with an unknown outcome. Each has the same effect when it is done twice in a row, but another
//! request may come in between, and the repetition would undo it. This applies to recording where copies are or are
//! not, in any request; to claiming or releasing a repair; and to setting, creating or deleting a bucket or an access key. Also, the
//! second answer may not be true of both attempts. The first one, still on its way, may retire a copy that the second
//! one was refused. A version that the first attempt removed no longer exists for the second. Garbage that the first
//! attempt forgot is missing from the second one's count. The tasks that repair and that collect garbage look at the
//! current state and decide again.

use super::changes::ChangeRequest;
use super::history::HistoryRequest;
use super::records::CourierRequest;
use super::runs::RunRequest;
use super::upkeep::{LeaseRequest, UpkeepRequest};
use super::version_listing::WhichVersion;
use super::{CatalogRequest, KEYS_CLEARED_AT_A_TIME, UploadRequest};

/// What a request does to the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Reads,
    /// It reads, but marks the catalog as stale if that lacks something.
    Compares,
    /// It writes, and can be sent again if it is not answered.
    Repeatable,
    WritesOnce,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Profile {
    pub effect: Effect,
    /// About how many rows it touches: at least 1, and `usize::MAX` if it may have to skip any number of them.
    pub rows: usize,
}

const MANY: usize = usize::MAX;

impl CatalogRequest {
    #[doc(hidden)]
    #[must_use]
    pub fn profile(&self) -> Profile {
        use Effect::{Compares, Reads, Repeatable, WritesOnce};
        let (effect, rows) = match self {
            Self::Changes(ChangeRequest::Unmarked(request)) => return request.profile(),
            Self::Upkeep(UpkeepRequest::Lease(LeaseRequest::Origins(request))) => return request.plain().profile(),
            Self::Upkeep(UpkeepRequest::Lease(LeaseRequest::History(request))) => match &**request {
                HistoryRequest::By { request, .. } => return request.profile(),
                HistoryRequest::Locate { .. } | HistoryRequest::DeletedBucket(_) | HistoryRequest::KeptAs { .. } => {
                    (Reads, 1)
                }
                HistoryRequest::FindKept(blobs) => (Reads, blobs.len()),
                HistoryRequest::Describe
                | HistoryRequest::Contents(_)
                | HistoryRequest::Events { .. }
                | HistoryRequest::Timeline { .. } => (Reads, MANY),
                HistoryRequest::Undo(undo) => (if undo.apply.is_some() { WritesOnce } else { Reads }, MANY),
                HistoryRequest::Expire { .. } => (Repeatable, 1),
                HistoryRequest::Recover(_) => (Repeatable, MANY),
                HistoryRequest::Purge { .. }
                | HistoryRequest::SetRedundancy(_)
                | HistoryRequest::ExtendDeleted { .. } => (WritesOnce, MANY),
                HistoryRequest::SetWindow { .. } | HistoryRequest::Revive { .. } | HistoryRequest::Tick { .. } => {
                    (WritesOnce, 1)
                }
            },
            Self::List(query) | Self::ListTagged(query) if query.bucket.as_view().is_some() => (Reads, MANY),
            Self::AccessKeys(request) => (if request.writes() { WritesOnce } else { Reads }, 1),
            Self::Upload(UploadRequest::Read { .. }) => (Reads, 1),
            Self::Upload(UploadRequest::End { .. }) => (WritesOnce, 1),
            Self::Upload(request) if request.writes() => (Repeatable, 1),
            Self::List(query) | Self::ListTagged(query) if query.delimiter.is_none() => (Reads, query.limit),
            Self::ReadMany { keys, .. } => (Reads, keys.len()),
            Self::Versions { limit, .. }
            | Self::Blobs { on: None, limit, .. }
            | Self::ListUploads { limit, .. }
            | Self::Garbage { limit, .. } => (Reads, *limit),
            Self::Read { .. }
            | Self::FindVersion { which: WhichVersion::Latest | WhichVersion::Number(_), .. }
            | Self::DescribeBuckets { bucket: Some(_) }
            | Self::BucketSettings { .. }
            | Self::BucketConfiguration { .. }
            | Self::Reading
            | Self::FormerIds
            | Self::Uploaders => (Reads, 1),
            Self::List(_)
            | Self::ListTagged(_)
            | Self::ListVersions(_)
            | Self::FindVersion { which: WhichVersion::Null, .. }
            | Self::Blobs { on: Some(_), .. }
            | Self::Upload(_)
            | Self::Buckets
            | Self::BucketSizes
            | Self::DescribeBuckets { bucket: None }
            | Self::Changes(ChangeRequest::List { .. })
            | Self::Upkeep(UpkeepRequest::Redundancy) => (Reads, MANY),

            Self::Compare { .. } => (Compares, 1),
            Self::CompareVersions { versions } => (Compares, versions.len()),

            Self::Changes(ChangeRequest::Logged(all) | ChangeRequest::Forget(all) | ChangeRequest::Adopt(all)) => {
                (Repeatable, all.len())
            }
            Self::Settle { blobs, held_on: None } => (Repeatable, blobs.len()),
            Self::Restore { versions } => (Repeatable, versions.len()),
            Self::Clear { limit } | Self::ClearLater { limit, .. } => (Repeatable, *limit),
            Self::Commit(_)
            | Self::CommitMarker(_)
            | Self::ShareBlob { .. }
            | Self::RestoreVersioning { .. }
            | Self::Register { .. }
            | Self::NoteReading { .. }
            | Self::Renumber { .. }
            | Self::Renew { .. }
            | Self::RestoreBucket { .. }
            | Self::ReportSick { .. }
            | Self::HoldPieces { .. } => (Repeatable, 1),

            Self::Settle { blobs, held_on: Some(_) } | Self::NoteRemoved { blobs, .. } => (WritesOnce, blobs.len()),
            Self::ForgetGarbage { limit, .. } => (WritesOnce, *limit),
            Self::ExpireTombstones { paths, .. } => (WritesOnce, paths.len()),
            Self::DeleteBucket { .. } => (WritesOnce, KEYS_CLEARED_AT_A_TIME),
            Self::Upkeep(UpkeepRequest::Lease(LeaseRequest::Identity(request))) if request.changed().is_none() => {
                (Reads, if request.reads_many() { MANY } else { 1 })
            }
            Self::Upkeep(UpkeepRequest::Lease(LeaseRequest::Outbox(request))) => request.profile(),
            Self::Upkeep(UpkeepRequest::Lease(LeaseRequest::Courier(request)))
                if **request == CourierRequest::ERRORS =>
            {
                (Reads, 1)
            }
            Self::Upkeep(UpkeepRequest::Repairs { steps, .. }) => (WritesOnce, steps.len()),
            Self::Upkeep(UpkeepRequest::Lease(LeaseRequest::Run(RunRequest::Void(all)))) => (WritesOnce, all.len()),
            Self::Upkeep(UpkeepRequest::Lease(_))
            | Self::RemoveVersion { .. }
            | Self::Lifecycle(_)
            | Self::Lock(_)
            | Self::NoteHolders { .. }
            | Self::Retire { .. }
            | Self::ClaimRepair { .. }
            | Self::ReleaseRepair { .. }
            | Self::SetBucket { .. }
            | Self::SetRetention { .. }
            | Self::SetBucketSetting { .. }
            | Self::SetVersioning { .. }
            | Self::ChangeProperty { .. }
            | Self::CreateBucket { .. } => (WritesOnce, 1),
        };
        Profile { effect, rows: rows.max(1) }
    }
}
