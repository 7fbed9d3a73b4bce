//! Requests about buckets and their settings, and their answers.
//!
//! Here, a bucket's *retention* is how many old versions of each key it keeps, and is unrelated to Object Lock. A *tombstone* is
//! the version that a deletion writes. The bucket `objects` is built in, and holds the objects under `/objects/` in the HTTP API.

use alloc::vec::Vec;

use crate::catalog::settings::{BucketRecord, BucketSettings, SettingName, SettingValue};
use crate::catalog::versioning::Versioning;
use crate::object::{Bucket, BucketSize, Retention};
use crate::redundancy::erasure::Settings;

/// Maximum number of keys that one transaction removes while a bucket is being deleted. Other writers have to wait for
/// that transaction.
pub const KEYS_CLEARED_AT_A_TIME: usize = 1000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BucketRequest {
    /// Creates a bucket that keeps only current versions. Answered by `Created` or `Exists`.
    Create { bucket: Bucket },
    /// Deletes an empty bucket, and ends its open uploads. A bucket is not empty if it has any version of an object. Tombstones
    /// count too if the bucket keeps old versions, because S3 shows them as delete markers. Otherwise they are removed with the
    /// bucket. The bucket `objects` cannot be deleted, and is reported as not empty.
    ///
    /// Answered by `Deleted`, `NotEmpty`, `NoSuchBucket` or `Shrunk`.
    Delete { bucket: Bucket },
    /// Creates the bucket if it is missing, and then acts like [`SetRetention`](Self::SetRetention).
    CreateOrUpdate { bucket: Bucket, retention: Retention },
    /// Sets how many old versions of each key a bucket keeps. Keys that now have too many lose them at their next write, or when
    /// background maintenance reaches them. Answered by `Done` or `NoSuchBucket`, or by `Locked` if a bucket with
    /// [locks](crate::catalog::lock) would keep no old versions.
    SetRetention { bucket: Bucket, retention: Retention },
    /// Stores a setting, or removes it if there is no value. Answered by `Done` or `NoSuchBucket`. The setting `object-lock` needs
    /// a bucket that keeps versions and cannot be removed; otherwise the answer is `Locked`.
    SetSetting { bucket: Bucket, name: SettingName, value: Option<SettingValue> },
    /// Sets the [versioning](crate::catalog::versioning) as S3 defines it. The bucket then keeps all old versions, unless it
    /// already kept a limited number. Answered by `Done` or `NoSuchBucket`, or by `Locked` if versioning would be suspended in a
    /// bucket with locks.
    SetVersioning { bucket: Bucket, versioning: Versioning },
    /// Lists all buckets with their retention. Answered by `Listed`.
    List,
    /// Reads the record of one bucket, or those of all. Answered by `Records`.
    Describe { bucket: Option<Bucket> },
    /// Reads a bucket's record, its settings and its size. Answered by `Settings`.
    Settings { bucket: Bucket },
    /// Like [`Settings`](Self::Settings), but reads the size only if the bucket has a quota. A write needs no more, and the size
    /// can cost more than the rest.
    Configuration { bucket: Bucket },
    /// Reads how much each bucket holds and may hold. Answered by `Sizes`.
    Sizes,
    /// Reads the redundancy settings of the store and of all buckets. Answered by `Redundancy`.
    Redundancy,
}

/// All lists are ordered by the buckets' names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BucketAnswer {
    Created,
    Exists,
    Deleted,
    NotEmpty,
    /// The bucket has so many tombstones that they are removed in several steps. One step is done; send the request again.
    Shrunk,
    Listed(Vec<(Bucket, Retention)>),
    Records(Vec<BucketRecord>),
    /// `None` if there is no such bucket.
    Settings(Option<BucketSettings>),
    /// `None` if the catalog does not know the sizes yet. Lode's own catalogs always do.
    Sizes(Option<Vec<(Bucket, BucketSize)>>),
    Redundancy(Settings),
}
