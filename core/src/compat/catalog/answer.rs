//! The answers of a catalog, as they were released.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::base::id::Incarnation;
use crate::catalog::changes::ChangePage;
use crate::catalog::interface::Answer;
use crate::catalog::listing::{Page, TaggedPage};
use crate::catalog::stale::{CatalogId, CatalogStatus, Reading};
use crate::catalog::upkeep::{LeaseAnswer, MoveProgress};
use crate::catalog::version_listing::{ListedVersion, VersionPage};
use crate::catalog::{
    BlobOutcome, BucketRecord, BucketSettings, Found, Garbage, HeldBlob, KeyAnswer, LifecycleTurn, NotedCopies,
    SickReport, Upload, UploadParts, UploadRecord, VersionRecord, Written,
};
use crate::object::{BlobId, Bucket, BucketSize, Retention};
use crate::redundancy::erasure::Settings;

/// An answer of the catalog. [`CatalogRequest`](crate::catalog::CatalogRequest) says which requests have which answers.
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
    /// [necessary state](crate::catalog::uploads::NeededUpload). Nothing was written.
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
    /// A [lock](crate::catalog::lock) forbids this. Nothing was changed.
    Locked,
}

/// The answer to an [`UpkeepRequest`](super::UpkeepRequest).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum UpkeepAnswer {
    /// The answer to each step.
    Repairs(Vec<CatalogAnswer>),
    Lease(LeaseAnswer),
    Redundancy(Settings),
    Rebalancing {
        is_paused: bool,
        /// The run that has the lease, and what it has last reported.
        holder: Option<(Incarnation, MoveProgress)>,
    },
    /// Carries an answer that the released enums cannot name.
    #[doc(hidden)]
    Internal(Box<Answer>),
}
