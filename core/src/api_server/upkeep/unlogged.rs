//! The removals that the [change log](crate::catalog::changes) lacks so far. A recovery would undo them, so their blobs must stay.
//!
//! Without the blob, the version would come back unreadable, or its number would be given to another one.

use alloc::collections::BTreeSet;
use core::time::Duration;

use super::context::UpkeepContext;
use super::state::LogBacklog;
use super::task::CatalogOutcome;
use crate::base::time::WallTime;
use crate::catalog::changes::{self, Change, Subject};
use crate::catalog::interface::{Answer, ChangeLogRequest, Request};
use crate::catalog::uploads::OfUpload;
use crate::catalog::uploads::id::UploadId;
use crate::object::{BlobId, Bucket, ObjectPath};

/// How many marks one request lists.
const PAGE: usize = 500;

/// Garbage no longer waits for a log that has not advanced for so long. A program that embeds the API server may write none.
const LOG_GIVEN_UP_AFTER: Duration = Duration::from_secs(60 * 60);

/// A page of marks is a sample. Those beyond it are assumed to be at most so much older.
const UNLISTED_MARKS_AGE: Duration = Duration::from_secs(60);

/// Lists the first marks. Those of buckets sort first.
pub(super) const fn of_buckets() -> Request {
    Request::ChangeLog(ChangeLogRequest::List { only_marked: true, after: None, limit: PAGE })
}

/// Lists the marks of removals, uploads and versions. It skips those of kept versions, of which there can be very many.
pub(super) fn of_keys() -> Request {
    let after = Some(changes::before_removals());
    Request::ChangeLog(ChangeLogRequest::List { only_marked: true, after, limit: PAGE })
}

/// Whether the log may need the very space that a removal frees.
pub(super) fn may_lack_space(context: &UpkeepContext<'_>) -> bool {
    context.servers().any(|(_, member)| member.needs_room())
}

/// What the answers to these requests say.
#[derive(Debug, Clone, Default)]
pub(super) struct Unlogged {
    blobs: BTreeSet<BlobId>,
    keys: BTreeSet<ObjectPath>,
    buckets: BTreeSet<Bucket>,
    uploads: BTreeSet<UploadId>,
    oldest_revision: Option<u64>,
    /// The lowest revision among the listed marks of kept versions.
    oldest_kept: Option<u64>,
    /// Whether the catalog has failed, or has more such marks than it has listed.
    is_incomplete: bool,
}

impl Unlogged {
    pub(super) fn add(&mut self, outcome: CatalogOutcome) {
        self.is_incomplete |= outcome.is_err();
        let Ok(Answer::ChangeLog(page)) = outcome else { return };
        for (place, Change { subject, revision }) in page.changes.into_iter().enumerate() {
            match subject {
                Subject::Removal { path, blob, .. } => {
                    self.blobs.insert(blob);
                    self.keys.insert(path);
                }
                Subject::Version { path, .. } | Subject::Sharing { path, .. } | Subject::Replaced { path, .. } => {
                    _ = self.keys.insert(path)
                }
                Subject::Deletion { bucket, .. } => _ = self.buckets.insert(bucket),
                Subject::Upload(upload) => _ = self.uploads.insert(upload),
                Subject::Kept { .. } => {
                    self.oldest_kept = lower(self.oldest_kept, revision);
                    self.oldest_revision = lower(self.oldest_revision, revision);
                    continue;
                }
                Subject::Bucket(_) | Subject::BucketField { .. } => {}
                Subject::All
                | Subject::Key(_)
                | Subject::VersionField { .. }
                | Subject::Limit(_)
                | Subject::Rejected { .. }
                | Subject::Void(_)
                | Subject::Identity(_)
                | Subject::DeletedBucket(_) => continue,
            }
            self.is_incomplete |= place + 1 == PAGE;
            self.oldest_revision = lower(self.oldest_revision, revision);
        }
    }

    /// Whether the log may lack the removal of this blob.
    pub(super) fn has_removal_of(&self, blob: BlobId) -> bool {
        self.is_incomplete || self.blobs.contains(&blob)
    }

    /// Whether the log may lack the reason why a version of this key is gone.
    pub(super) fn concerns(&self, path: &ObjectPath) -> bool {
        self.is_incomplete
            || self.keys.contains(path)
            || self.buckets.contains(&path.bucket)
            || matches!(OfUpload::at(path), Some(OfUpload::Part(upload)) if self.uploads.contains(&upload))
    }

    /// Whether the log may lack that an undo window keeps the object which was deleted at this time. Then only the tombstone tells
    /// when the object went.
    pub(super) fn may_lack_deletion_at(&self, time: WallTime) -> bool {
        self.oldest_kept.is_some_and(|oldest| WallTime::from_millis(oldest) <= time + UNLISTED_MARKS_AGE)
    }

    /// Whether the log can be expected to catch up.
    pub(super) fn is_worth_waiting(&self, context: &mut UpkeepContext<'_>) -> bool {
        let known = context.state.log_backlog.filter(|backlog| backlog.oldest_revision == self.oldest_revision);
        let backlog = known.unwrap_or(LogBacklog { oldest_revision: self.oldest_revision, since: context.now });
        context.state.log_backlog = self.oldest_revision.is_some().then_some(backlog);
        context.now < backlog.since + LOG_GIVEN_UP_AFTER
    }
}

fn lower(known: Option<u64>, revision: u64) -> Option<u64> {
    Some(known.map_or(revision, |known| known.min(revision)))
}
