//! The subjects that the change log has entries for, and their revisions.

use alloc::vec::Vec;
use core::time::Duration;

use super::field::{BucketField, VersionField};
use crate::auth::access_key::KeyId;
use crate::base::time::WallTime;
use crate::catalog::admin_record::RecordName;
use crate::catalog::extents::Extents;
use crate::catalog::history::rows::BucketId;
use crate::catalog::runs::BlobRange;
use crate::catalog::uploads::id::UploadId;
use crate::object::{BlobId, Bucket, Key, ObjectPath, Version};

/// How long the log says that something is gone, except for access keys and users. A backup of the catalog that is older does not learn of it.
pub const KEPT_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The revision of what an earlier release had stored. Any change is later.
#[doc(hidden)]
pub const MIGRATED: u64 = 1;

/// The revision of an open upload. It changes only once, when it ends.
pub(crate) const OPEN: u64 = 2;

/// Something that the log has an entry for. Catalogs store its text, and order by it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Subject {
    /// A checkpoint is due, because a migration or a recovery has added subjects without a mark. Clients would have to wait for
    /// all of these otherwise. This subject is never marked and has no entry, and its text is the first.
    All,
    /// Which bucket has this name, and the fields of it that have no subjects of their own.
    Bucket(Bucket),
    /// Its entry has the whole bucket, but counts only for this field.
    BucketField { bucket: Bucket, field: BucketField },
    /// The deletion of the bucket that was created at this time. Its name may be in use again.
    Deletion { bucket: Bucket, created: Option<WallTime> },
    /// An access key.
    Key(KeyId),
    /// A version that is not as its blob describes it. A commit marks it if it adds the versioning mark or the default
    /// retention of a setting that was changed while the body arrived, or if it writes a delete marker `null` or one with an origin.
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
    /// These blobs are no versions, and never will be. A blob with a label is not judged by this.
    #[doc(hidden)]
    Void(BlobRange),
    /// An [admin record](crate::catalog::admin_record) of any kind. The variant is named after its stored text, which begins with `identity`.
    #[doc(hidden)]
    Identity(RecordName),
    /// A version that the history keeps, or that an undo has brought back.
    #[doc(hidden)]
    Kept { id: BucketId, key: Key, version: Version, written: WallTime },
    /// A deleted bucket whose undo window has not passed.
    #[doc(hidden)]
    DeletedBucket(BucketId),
}

impl Subject {
    /// Returns the subject for this field of a version, or for the whole version.
    pub(crate) const fn of_version(path: ObjectPath, version: Version, field: Option<VersionField>) -> Self {
        match field {
            Some(field) => Self::VersionField { path, version, field },
            None => Self::Version { path, version },
        }
    }

    /// Whether this is about a bucket, an access key or a user. There are few of these.
    #[must_use]
    pub const fn is_setting(&self) -> bool {
        matches!(self, Self::Bucket(_) | Self::BucketField { .. } | Self::Key(_) | Self::Identity(_))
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

/// A page of subjects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangePage {
    pub changes: Vec<Change>,
    /// Whether the catalog is stale, or [may lack objects](crate::catalog::CatalogRequest::HoldPieces). What it does not have may then still
    /// exist. This has no meaning if the page is empty.
    pub is_partial: bool,
}
