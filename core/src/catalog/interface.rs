//! The requests that Lode sends to its catalog, and the answers. Both are grouped by subject, with one file for each group.
//!
//! These types are shared between Lode's own crates, and may change in any release. Other programs see the released
//! [`CatalogRequest`](super::CatalogRequest) and [`CatalogAnswer`](super::CatalogAnswer), which `From` converts in both directions.
//! Some released enums, such as [`UploadRequest`], serve as groups here as long as they need no new variant.
//!
//! The enums are not `#[non_exhaustive]`, so that the compiler finds each catalog that misses a new request.
//!
//! Several requests name a *run*, which is one process of an API server from its start until it exits. The *holders* of a blob
//! are the data servers with its copies or shards. They are given as [entries](crate::redundancy::erasure::Holder::entry) and
//! compared exactly, so the catalog treats each shard like a copy on a server of its own.
//!
//! A *tombstone* is the version that a deletion writes. S3 shows it as a delete marker only if the bucket keeps old versions.

mod blobs;
mod buckets;
mod change_log;
mod commit;
mod garbage;
mod lists;
mod recovery;
mod servers;
mod tasks;
mod versions;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub use self::blobs::{BlobAnswer, BlobRequest};
pub use self::buckets::{BucketAnswer, BucketRequest, KEYS_CLEARED_AT_A_TIME};
pub use self::change_log::ChangeLogRequest;
pub use self::commit::{Commit, CommitOptions, CopyOptions};
pub use self::garbage::{GarbageAnswer, GarbageRequest};
pub use self::lists::{ListAnswer, ListRequest};
pub use self::recovery::{RecoveryAnswer, RecoveryRequest};
pub use self::servers::{ServerAnswer, ServerRequest};
pub use self::tasks::{TaskAnswer, TaskRequest};
pub use self::versions::{VersionAnswer, VersionRequest};
use super::access_keys::{KeyAnswer, KeyRequest};
use super::changes::subject::ChangePage;
use super::history::request::{HistoryAnswer, HistoryRequest};
use super::lifecycle::{LifecycleRequest, LifecycleTurn};
use super::lock::request::LockRequest;
use super::origins::request::{OriginAnswer, OriginRequest};
use super::outbox::request::{OutboxAnswer, OutboxRequest};
pub use super::records::admin_request::AdminRecordAnswer;
use super::records::admin_request::AdminRecordRequest;
use super::records::courier_request::CourierRequest;
pub use super::runs::RunAnswer;
use super::runs::RunRequest;
pub use super::uploads::table::UploadAnswer;
use super::uploads::table::{Upload, UploadRequest};
use crate::object::event::Cause;

/// A request to the catalog. Each is one transaction. The variants of each group name their possible answers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "a box would cost each write an allocation")]
pub enum Request {
    /// Writes, reads, changes or removes single versions.
    Version(VersionRequest),
    /// Lists objects or versions.
    List(ListRequest),
    /// Changes the Object Lock of a version, or removes a version despite a retention in governance mode.
    Lock(LockRequest),
    /// Begins, reads or ends multipart uploads.
    Upload(UploadRequest),
    /// Reads versions together with their origins in other stores.
    Origins(Box<OriginRequest>),
    /// Creates, configures, describes or deletes buckets.
    Bucket(BucketRequest),
    /// Carries out lifecycle rules.
    Lifecycle(LifecycleRequest),
    /// Reads or changes undo windows and the versions that they keep.
    History(Box<HistoryRequest>),

    /// Reads or changes the access keys of S3 clients.
    AccessKey(KeyRequest),
    /// Reads or replaces the records of users, policies, event targets, replication rules and imports.
    AdminRecord(Box<AdminRecordRequest>),
    /// Reads or changes the queues of events and of replication.
    Outbox(Box<OutboxRequest>),
    /// Takes or gives back the right to deliver events to one target.
    Courier(Box<CourierRequest>),

    /// Records where the copies of blobs are, and coordinates their repair.
    Blob(BlobRequest),
    /// Removes what is due, and keeps track of the blobs that are to be deleted.
    Garbage(GarbageRequest),
    /// Divides background tasks among the API servers.
    Task(TaskRequest),
    /// Tells the catalog about API servers and data servers.
    Server(ServerRequest),
    /// Settles the unfinished writes of API servers that have died.
    Run(RunRequest),
    /// Finds out whether the catalog is stale, or puts back what it has lost.
    Recovery(RecoveryRequest),
    /// Reads or clears the marks of the change log.
    ChangeLog(ChangeLogRequest),

    /// Carries out the inner request, and marks nothing for the change log. A recovery writes in this way: if it is interrupted,
    /// its partial work must not count as later than the log.
    Unmarked(Box<Self>),
    /// Carries out the inner request, and names its cause in the bucket's history and events. A commit has its cause in its
    /// [options](CommitOptions::cause) instead. Catalogs of other programs do not know this request, so it is sent only for
    /// buckets whose settings ask for events.
    Attributed { cause: Arc<Cause>, request: Box<Self> },
}

/// An answer of the catalog. The first variants answer requests of several groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The request was carried out.
    Done,
    NoSuchBucket,
    /// There is no such version, or it is a tombstone. Nothing was changed.
    NoSuchVersion,
    /// The request needs an upload that is not, or no longer, in the [necessary state](super::uploads::NeededUpload). Nothing
    /// was changed.
    NoSuchUpload,
    /// A [lock](super::lock) forbids the request. Nothing was changed.
    Locked,
    /// A condition does not hold. Nothing was changed.
    PreconditionFailed,

    Version(VersionAnswer),
    List(ListAnswer),
    Upload(UploadAnswer),
    Origins(OriginAnswer),
    Bucket(BucketAnswer),
    /// The turn at carrying out lifecycle rules; `None` if another run has it.
    LifecycleTurn(Option<LifecycleTurn>),
    History(HistoryAnswer),
    AccessKey(KeyAnswer),
    AdminRecord(AdminRecordAnswer),
    Outbox(OutboxAnswer),
    Blob(BlobAnswer),
    /// The answer to each step of [`BlobRequest::Repairs`].
    Repairs(Vec<Self>),
    Garbage(GarbageAnswer),
    Task(TaskAnswer),
    Server(ServerAnswer),
    Run(RunAnswer),
    Recovery(RecoveryAnswer),
    ChangeLog(ChangePage),
}

impl Request {
    /// Returns the request inside an [attributed](Self::Attributed) one. Any other request stays as it is.
    #[must_use]
    pub fn without_cause(&self) -> &Self {
        if let Self::Attributed { request, .. } = self { request } else { self }
    }

    /// The cause of an [attributed](Self::Attributed) request.
    #[must_use]
    pub const fn cause(&self) -> Option<&Arc<Cause>> {
        if let Self::Attributed { cause, .. } = self { Some(cause) } else { None }
    }

    /// The commit of an object or of a delete marker, if this request is one.
    #[must_use]
    pub const fn as_commit(&self) -> Option<&Commit> {
        if let Self::Version(VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit)) = self {
            Some(commit)
        } else {
            None
        }
    }

    #[must_use]
    pub fn as_history(&self) -> Option<&HistoryRequest> {
        if let Self::History(request) = self { Some(request) } else { None }
    }

    #[must_use]
    pub fn as_origins(&self) -> Option<&OriginRequest> {
        if let Self::Origins(request) = self { Some(request) } else { None }
    }
}

/// Lets `into` wrap the value of a group in the variant for that group.
macro_rules! from_groups {
    ($outer:ty: $($variant:ident($group:ty)),+) => {
        $(impl From<$group> for $outer {
            fn from(inner: $group) -> Self {
                Self::$variant(inner.into())
            }
        })+
    };
}

from_groups!(Request: Upload(UploadRequest), Origins(OriginRequest), History(HistoryRequest), AdminRecord(AdminRecordRequest));
from_groups!(Request: Outbox(OutboxRequest), Courier(CourierRequest), Run(RunRequest));
from_groups!(Answer: History(HistoryAnswer), Outbox(OutboxAnswer));

impl From<Option<Upload>> for Answer {
    fn from(row: Option<Upload>) -> Self {
        Self::Upload(UploadAnswer::Row(row.map(Box::new)))
    }
}
