//! The subjects that the change log has entries for, and their revisions.
//!
//! An entry gives the state of one subject, and the entry with the highest revision counts. The transaction that changes a
//! subject also *marks* it in the catalog. An API server writes the marked subjects to the log and clears their marks, before it
//! answers the client. A *checkpoint* writes all subjects again, marked or not, and replaces the earlier entries.

use alloc::vec::Vec;
use core::time::Duration;

use super::field::{BucketField, VersionField};
use super::limit::LimitPeriod;
use crate::auth::access_key::KeyId;
use crate::base::time::WallTime;
use crate::catalog::admin_record::RecordName;
use crate::catalog::extents::Extents;
use crate::catalog::history::rows::BucketId;
use crate::catalog::runs::BlobRange;
use crate::catalog::uploads::id::UploadId;
use crate::object::{BlobId, Bucket, Key, ObjectPath, Version, VersionLabel};

/// How long the log says that something is gone. A backup of the catalog that is older does not learn of it. For access keys and
/// admin records, the log says so forever.
pub const KEPT_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The revision of what an earlier release had stored. Any change is later.
#[doc(hidden)]
pub const MIGRATED: u64 = 1;

/// The revision of an open upload: above `MIGRATED`, and below any real time. It changes only once, when the upload ends.
pub(crate) const OPEN: u64 = 2;

/// Something that the log has an entry for. Catalogs store the text that `Display` writes, and order by it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Subject {
    /// Not a real subject: a row with it asks the API servers for a checkpoint. A migration or a recovery adds it together with
    /// many unmarked subjects, because clients would have to wait until all of these are logged if they were marked.
    /// A purge adds it too. It is never marked and has no entry. Its text sorts first, so reading one row finds it.
    All,
    /// Which bucket has this name, and the fields of it that have no subjects of their own.
    Bucket(Bucket),
    /// Its entry has the whole bucket, but counts only for this field.
    BucketField { bucket: Bucket, field: BucketField },
    /// The deletion of the bucket that was created at this time. Its name may be in use again.
    Deletion { bucket: Bucket, created: Option<WallTime> },
    /// An access key.
    Key(KeyId),
    /// A version that is not as its blob describes it. A commit marks it if the bucket's versioning or default retention was
    /// changed while the body arrived, so that the catalog stores other properties than the blob has.
    /// A commit also marks a delete marker that has the ID `null` or an origin.
    Version { path: ObjectPath, version: Version },
    /// Its entry has the whole version, but counts only for this field.
    VersionField { path: ObjectPath, version: Version, field: VersionField },
    /// The permanent removal of a version.
    Removal {
        path: ObjectPath,
        version: Version,
        blob: BlobId,
        /// The time of the version. A catalog that was set back gives a number twice, and this tells the two apart. The blob
        /// does not, because sharing replaces it. `None` in catalogs of schema 7.
        written: Option<WallTime>,
    },
    /// A multipart upload. The catalog marks it when its row is added, and when it ends.
    Upload(UploadId),
    /// The blob of this version was [shared](crate::catalog::share): it has become a part, and the manifest has taken its place. One
    /// entry tells of both, so that the log never has only one half.
    Sharing { path: ObjectPath, version: Version, manifest: BlobId, pieces: Extents },
    /// These blobs are left over from the unfinished writes of an API server that has died, and a recovery must not take them for
    /// versions. This does not apply to those among them that have a label.
    #[doc(hidden)]
    Void(BlobRange),
    /// An [admin record](crate::catalog::admin_record) of any kind. The variant is named after its stored text, which begins with `identity`.
    #[doc(hidden)]
    Identity(RecordName),
    /// A version that an undo window retains, or that an undo has brought back.
    #[doc(hidden)]
    Kept { id: BucketId, key: Key, version: Version, written: WallTime },
    /// A deleted bucket whose undo window has not passed.
    #[doc(hidden)]
    DeletedBucket(BucketId),
    /// A time during which a bucket kept a certain number of old versions. The revision is its end.
    #[doc(hidden)]
    Limit(LimitPeriod),
    /// The write of the version `by` has removed this one. Only some buckets log that: see `history/displacement.rs`.
    #[doc(hidden)]
    Replaced {
        path: ObjectPath,
        version: VersionLabel,
        by: VersionLabel,
        /// The oldest version that the write has left, which may be its own.
        oldest: VersionLabel,
    },
    /// A recovery that could not read the whole log has not followed the [`Replaced`](Self::Replaced) entry with these fields. Its
    /// [cancellation](super::PeriodEnd::Unread) therefore includes that entry. The revision is the time of the recovery.
    #[doc(hidden)]
    Rejected { path: ObjectPath, version: VersionLabel, by: VersionLabel },
}

impl Subject {
    /// Returns the subject for this field of a version, or for the whole version.
    pub(crate) const fn of_version(path: ObjectPath, version: Version, field: Option<VersionField>) -> Self {
        match field {
            Some(field) => Self::VersionField { path, version, field },
            None => Self::Version { path, version },
        }
    }

    /// A listing that begins after this subject begins with the [replaced](Self::Replaced) versions in this key's bucket.
    pub(crate) fn before_replaced_in(path: ObjectPath) -> Self {
        let lowest = VersionLabel { version: Version::FIRST, written: WallTime::EPOCH };
        Self::Replaced { path, version: lowest, by: lowest, oldest: lowest }
    }

    /// A catalog marks one of these two subjects whenever this bucket gets a limit of old versions.
    #[must_use]
    #[doc(hidden)]
    pub fn setting_limit(bucket: &Bucket) -> [Self; 2] {
        [Self::Bucket(bucket.clone()), Self::BucketField { bucket: bucket.clone(), field: BucketField::Retention }]
    }

    /// Whether this is about a bucket, an access key or an admin record. A recovery ignores their entries if another catalog has
    /// written those, such as an empty one that was used in place of the lost one.
    #[must_use]
    pub const fn is_setting(&self) -> bool {
        matches!(self, Self::Bucket(_) | Self::BucketField { .. } | Self::Limit(_) | Self::Key(_) | Self::Identity(_))
    }

    /// Whether `ChangeLogRequest::Adopt`, with which a recovery restores revisions, also marks this subject.
    ///
    /// Settings are marked because there are few of them. A version number that the recovery has skipped is marked because the log
    /// does not have it yet, and the blob that was the reason for it may be deleted before the next checkpoint. A rejection is
    /// marked because a catalog that may lack objects makes no checkpoint.
    #[must_use]
    pub fn is_marked_when_adopted(&self) -> bool {
        let is_skipped_number = matches!(self, Self::Removal { blob, .. } if blob.is_placeholder());
        self.is_setting() || is_skipped_number || matches!(self, Self::Rejected { .. })
    }
}

/// A subject, and how far it has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub subject: Subject,
    /// The time of its last change, in milliseconds since 1970 by the catalog's clock. It rises with each change, even if the
    /// clock does not. So revisions can be compared across a restore. At most 2^63 - 1.
    pub revision: u64,
}

/// A page of subjects, with which the catalog answers `ChangeLogRequest::List`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangePage {
    pub changes: Vec<Change>,
    /// Whether the catalog is stale, or [may lack objects](crate::catalog::CatalogRequest::HoldPieces). What it does not have may then still
    /// exist. This has no meaning if the page is empty.
    pub is_partial: bool,
}
