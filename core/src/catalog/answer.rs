//! What a catalog answers.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::changes::ChangePage;
use super::listing::{Page, TaggedPage};
use super::stale::{CatalogId, CatalogStatus, Reading};
use super::upkeep::UpkeepAnswer;
use super::version_listing::{ListedVersion, VersionPage};
use super::{
    BucketRecord, BucketSettings, Found, HeldBlob, KeyAnswer, LifecycleTurn, Upload, UploadParts, UploadRecord,
    VersionRecord,
};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::object::{BlobId, Bucket, BucketSize, Retention, Version};

/// An answer of the catalog. [`CatalogRequest`](super::CatalogRequest) says which requests have which answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CatalogAnswer {
    /// The commit was carried out: the blob is the current version now.
    Written(Written),
    /// A condition does not hold. Nothing was written.
    PreconditionFailed,
    /// The commit was a tombstone, but there is no object.
    NothingToDelete,
    /// The blob is garbage, because the upload took too long or another server settled it. Nothing was written.
    Condemned,
    /// There is no such bucket.
    NoSuchBucket,
    /// The blob that became garbage with the removed version; `None` if there was no such version.
    Removed(Option<Garbage>),
    /// The version; `None` if there is no such version.
    Found(Option<Found>),
    /// The current version of each key, in the order of the request; `None` if it has none.
    FoundMany(Vec<Option<Found>>),
    /// Versions of a key.
    Versions(Vec<VersionRecord>),
    /// A page of a listing; `None` if there is no such bucket.
    Listed(Option<Page>),
    /// What has become of each blob, in the order of the request.
    Settled(Vec<(BlobId, BlobOutcome)>),
    /// All registered runs of API servers, in order. Their blobs belong to this catalog.
    Uploaders(Vec<Incarnation>),
    /// Blobs that belong to a version.
    Blobs(Vec<HeldBlob>),
    /// Garbage.
    Garbage(Vec<Garbage>),
    /// How many garbage blobs, or keys, were forgotten.
    Forgotten(usize),
    /// Whether the copy is retired, by this request or an earlier one.
    Retired(bool),
    /// Where copies are recorded, if the claim was granted.
    Claimed(Option<NotedCopies>),
    /// The catalog's id, and whether it is stale.
    Compared(CatalogStatus),
    /// The data servers from which the catalog was rebuilt or reconciled. `None` if it never was, or if it was accepted
    /// as it is since then.
    Reading(Option<Reading>),
    /// The former ids of the catalog, in ascending order.
    FormerIds(Vec<CatalogId>),
    /// All buckets, with their retention.
    Buckets(Vec<(Bucket, Retention)>),
    /// The request was carried out.
    Done,
    /// A page of a listing with the S3 tags of its objects; `None` if there is no such bucket.
    ListedTagged(Option<TaggedPage>),
    /// The bucket did not exist and was created.
    BucketCreated,
    /// A bucket of this name exists already.
    BucketExists,
    /// The bucket was deleted.
    BucketDeleted,
    /// The bucket is not empty, so it was not deleted.
    BucketNotEmpty,
    /// The bucket has no objects, but so many records of deleted ones that they are cleared in several steps. One step
    /// is done.
    BucketShrunk,
    /// Records of buckets.
    BucketRecords(Vec<BucketRecord>),
    /// Subjects of the change log.
    Changes(ChangePage),
    /// What was done about access keys, or the keys.
    AccessKeys(KeyAnswer),
    /// The write needs an upload that is not, or no longer, in the
    /// [necessary state](super::uploads::NeededUpload). Nothing was written.
    NoSuchUpload,
    /// The row of an upload, if it has one.
    Upload(Option<Box<Upload>>),
    /// An upload with its parts.
    UploadParts(Box<UploadParts>),
    /// Open uploads.
    Uploads(Vec<UploadRecord>),
    /// Whether there may be more to remove.
    Cleared(bool),
    /// How much each bucket holds, ordered by name. `None` if the catalog does not know yet; Lode's own always do.
    BucketSizes(Option<Vec<(Bucket, BucketSize)>>),
    /// A bucket with its settings; `None` if there is no such bucket.
    BucketSettings(Option<BucketSettings>),
    /// A page of a listing of versions; `None` if there is no such bucket.
    ListedVersions(Option<VersionPage>),
    /// The version as S3 shows it; `None` if there is no such version.
    FoundVersion(Option<ListedVersion>),
    /// There is no such version, or it is a tombstone. Nothing was changed.
    NoSuchVersion,
    /// The properties would be longer than what is kept. Nothing was changed.
    TooLong,
    /// The reports that still count, ordered by the run.
    SickReports(Vec<SickReport>),
    /// The answer to a request of the upkeep.
    Upkeep(UpkeepAnswer),
    /// The turn at carrying out lifecycle rules; `None` if another run of an API server has it.
    LifecycleTurn(Option<LifecycleTurn>),
    /// A [lock](super::lock) forbids this. Nothing was changed.
    Locked,
}

/// Which data servers do not work for one run of an API server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SickReport {
    /// The run of the API server.
    pub by: Incarnation,
    /// The data servers that do not work.
    pub servers: BTreeSet<ServerAddress>,
}

/// A write that has become the current version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    pub version: Version,
    /// When the version was written, by the clock of the catalog. `None` if the blob had already been committed.
    pub written: Option<WallTime>,
    /// The blobs of older versions that this write displaced, latest first. If it replaced the version `null`, the blob
    /// of that one comes first.
    pub garbage: Vec<Garbage>,
}

/// A blob that belongs to no version and never will again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Garbage {
    pub blob: BlobId,
    /// Where copies were recorded, including retired ones, ordered by address.
    pub holders: Vec<ServerAddress>,
}

/// Where the copies of a blob are, as far as the catalog knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotedCopies {
    /// Copies that count, ordered by address.
    pub holders: Vec<ServerAddress>,
    /// Copies that no longer count and are to be removed, ordered by address.
    pub retired: Vec<ServerAddress>,
}

/// What has become of a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlobOutcome {
    /// It belongs to this version of its key.
    Kept(Version),
    /// It belonged to this version of its key, which was removed.
    Gone(Version),
    /// It never belonged to a version, and never will.
    Condemned,
    /// It belongs to no version, and never will. The catalog no longer knows whether it ever did.
    Forgotten,
}

/// The catalog failed to answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CatalogFailure {
    /// Nothing was changed, and nothing will be.
    #[error("the catalog is unavailable ({reason}); nothing was changed")]
    Unavailable {
        /// The error of the catalog.
        reason: String,
    },
    /// The request may have been carried out, or may still be.
    #[error("the connection to the catalog broke ({reason}); it is unknown whether the request was carried out")]
    Unknown {
        /// What interrupted the request.
        reason: String,
    },
    /// Like [`Unavailable`](Self::Unavailable), because the disk of the catalog is full. Waiting does not help.
    #[error("the catalog has no space left ({reason}); nothing was changed")]
    Full {
        /// The error of the catalog.
        reason: String,
    },
}

impl CatalogFailure {
    /// The failure of a catalog whose answer does not fit the request.
    pub(crate) fn of_invalid_response(answer: &CatalogAnswer) -> Self {
        Self::Unknown { reason: alloc::format!("it gave an unexpected answer: {answer:?}") }
    }

    /// What went wrong, without what that means for the request.
    #[must_use]
    pub fn into_reason(self) -> String {
        match self {
            Self::Unavailable { reason } | Self::Unknown { reason } | Self::Full { reason } => reason,
        }
    }
}
