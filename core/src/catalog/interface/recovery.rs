//! Requests that find out whether the catalog is [stale](crate::catalog::stale), or put back what it has lost, and their answers.
//!
//! A blob's *uploader* is the process of the API server that stored it. A bucket's *floor* is a number above which all of its new
//! versions are numbered. Lower numbers may belong to keys that the catalog has forgotten.

use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::base::time::WallTime;
use crate::catalog::record::HeldBlob;
use crate::catalog::stale::{CatalogId, CatalogStatus, HeldVersion, Reading};
use crate::catalog::versioning::BucketVersioning;
use crate::object::{BlobId, Bucket, ObjectPath, Version};

/// Each of these is answered by `Done`, unless it names another answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryRequest {
    /// Checks whether the catalog knows these blobs, all of which were committed to it. If it lacks one, it is stale from then on.
    /// Without blobs, this only reads the catalog's status. Answered by `Compared`.
    Compare {
        /// The catalog that the blobs were committed to. If the catalog has another ID by now, they prove nothing.
        catalog: Option<CatalogId>,
        commits: Vec<BlobId>,
    },
    /// Checks whether versions that were found on a data server prove that the catalog is stale. A version proves it if the
    /// catalog has never given its number or a higher one to its key, and the number is above the bucket's floor. A version is
    /// ignored if its uploader is neither registered nor has a version here, because it then belongs to another catalog. Answered
    /// by `Compared`.
    CompareVersions { versions: Vec<HeldVersion> },
    /// Accepts the catalog as it is, stale or not. It gets an ID that no catalog has had before, so commits to the old ID no longer
    /// matter. If the catalog was recovered, its old ID is remembered.
    Renew { id: CatalogId },
    /// Lists the IDs that the catalog had before it was recovered. Data servers that were down at that time remember commits only
    /// under such an ID. Answered by `FormerIds`.
    FormerIds,
    /// Records which data servers were read by the last recovery. An empty list accepts the catalog as complete for all data
    /// servers, and its former IDs are then forgotten.
    NoteReading { servers: Vec<ServerAddress> },
    /// Reads which data servers were read by the last recovery. Answered by `Reading`.
    Reading,
    /// Says whether the catalog may lack objects, because it is being recovered or some data servers were not read for it. As long
    /// as it may, it removes no parts of uploads, because a missing object may need them.
    HoldParts { hold: bool },
    /// Puts versions back. A version is skipped if the catalog knows its number or its blob, or if its bucket does not exist. This
    /// does not register the uploaders. Register them only when all versions are back, because blobs that the catalog does not know
    /// yet would otherwise be treated as garbage.
    RestoreVersions { versions: Vec<HeldBlob> },
    /// Puts a bucket back, which then keeps only current versions. A bucket that exists stays, and takes the later of the two
    /// creation times.
    RestoreBucket { bucket: Bucket, created: Option<WallTime> },
    /// Gives a bucket its versioning back, unless versioning was set since then. Answered by `Done` or `NoSuchBucket`.
    RestoreVersioning { bucket: Bucket, versioning: BucketVersioning },
    /// Gives a version the higher `number`, so that older versions can be restored below it. Does nothing if there is no such
    /// version, or if the number is taken.
    Renumber { path: ObjectPath, version: Version, number: Version },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryAnswer {
    Compared(CatalogStatus),
    /// In ascending order.
    FormerIds(Vec<CatalogId>),
    /// `None` if the catalog was never recovered, or was accepted as complete since then.
    Reading(Option<Reading>),
}
