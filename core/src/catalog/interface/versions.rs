//! Requests about single versions, and their answers.
//!
//! A *tombstone* is the version that a deletion writes. S3 shows it as a delete marker only if the bucket keeps old versions.
//! *Garbage* is a blob that belongs to no version, and whose copies are to be deleted.

use alloc::string::String;
use alloc::vec::Vec;

use super::commit::Commit;
use crate::catalog::outcome::{Garbage, Written};
use crate::catalog::record::Found;
use crate::catalog::version_listing::{ListedVersion, WhichVersion};
use crate::object::{Bucket, Key, ObjectPath, Version};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionRequest {
    /// Makes a blob or a tombstone the current version of a key. Answered by `Written`, `PreconditionFailed`, `NothingToDelete`,
    /// `Condemned`, `NoSuchBucket` or `NoSuchUpload`.
    Commit(Commit),
    /// Like [`Commit`](Self::Commit), for the tombstone of an S3 client's DELETE. If the bucket keeps versions, the tombstone
    /// becomes a delete marker even if there is no object.
    CommitMarker(Commit),
    /// [Shares](crate::catalog::share) a version's blob: the blob becomes the only part of an upload, and the version gets a
    /// manifest of that part instead. The manifest's state is that of the version, with the property `pieces`.
    ///
    /// Answered by `Written`, with the number and time that the version keeps; by `Condemned`; by `NoSuchBucket` if there is no
    /// bucket of uploads; or by `PreconditionFailed` if the version is gone, is shared already, or differs from the manifest.
    ShareBlob { manifest: Commit, version: Version },
    /// Removes one version permanently, and its blob becomes garbage. If it was the current version, the previous one becomes
    /// current. Answered by `Removed` or `Locked`.
    Remove { path: ObjectPath, version: Version },
    /// Sets one [property](crate::object::Properties) of a version, or removes it if there is no value. The version keeps its
    /// number and time, and data servers do not learn of the change. A change of the tags [marks](crate::catalog::tagging) the
    /// version. A tombstone accepts only an origin, and the [mark](crate::catalog::versioning) that gives it the ID `null`.
    ///
    /// Answered by `Done`, `NoSuchVersion` or `TooLong`. The answer for a lock's property is `Locked`, because locks have
    /// requests of their own.
    ChangeProperty { path: ObjectPath, version: Version, name: &'static str, value: Option<String> },
    /// Reads one version, or the current one if `version` is `None`. Answered by `Found`.
    Read { path: ObjectPath, version: Option<Version> },
    /// Reads the current versions of several keys. Answered by `FoundMany`.
    ReadMany { bucket: Bucket, keys: Vec<Key> },
    /// Finds one version as S3 shows it. Answered by `FoundListed`.
    Find { path: ObjectPath, which: WhichVersion },
}

/// In each variant, `None` means that there is no such version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionAnswer {
    /// The commit was carried out.
    Written(Written),
    /// The commit was a tombstone, but there is no object.
    NothingToDelete,
    /// The blob is garbage, because the upload took too long or another server has settled it. Nothing was written.
    Condemned,
    /// The blob that became garbage with the removed version.
    Removed(Option<Garbage>),
    /// The properties would become too long. Nothing was changed.
    TooLong,
    Found(Option<Found>),
    /// The current version of each key, in the order of the request.
    FoundMany(Vec<Option<Found>>),
    FoundListed(Option<ListedVersion>),
}
