//! What the catalog stores about a bucket: its record, and its settings.
//!
//! The [record](BucketRecord) has what the catalog itself acts on, such as whether the bucket keeps versions. Settings are named
//! texts, such as the bucket's policy or lifecycle rules. The catalog stores them without interpreting them, except that it reads
//! the Object Lock configuration and the quota. A setting is deleted together with its bucket.

pub(super) mod text;

use alloc::collections::BTreeMap;

pub use self::text::{MAX_SETTING_BYTES, SettingError, SettingName, SettingValue};
use super::lock::configuration::{BucketLock, SETTING as LOCK_SETTING};
use super::quota::QUOTA;
use super::versioning::{BucketVersioning, VersionRules};
use crate::base::time::WallTime;
use crate::object::{Bucket, BucketSize, Retention};

/// What the catalog stores about a bucket. Later releases may add fields.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BucketRecord {
    pub bucket: Bucket,
    /// How many old versions of each object the bucket keeps. This has nothing to do with the retention of Object Lock.
    pub retention: Retention,
    /// When the bucket was created, by the clock of the catalog. `None` for the built-in bucket `objects`, and for
    /// buckets of earlier releases. If a bucket is deleted and created again under the same name, the new one always has a
    /// different time, which tells the two apart.
    pub created: Option<WallTime>,
    /// The versioning that an S3 client has set.
    pub versioning: Option<BucketVersioning>,
    /// `None` if [Object Lock](super::lock) is not enabled for the bucket.
    pub lock: Option<BucketLock>,
}

impl BucketRecord {
    /// Creates a record from its parts.
    #[must_use]
    pub const fn new(bucket: Bucket, retention: Retention, created: Option<WallTime>) -> Self {
        Self { bucket, retention, created, versioning: None, lock: None }
    }

    /// Adds the versioning that an S3 client has set.
    #[must_use]
    pub fn with_versioning(self, versioning: Option<BucketVersioning>) -> Self {
        Self { versioning, ..self }
    }

    /// Adds the bucket's Object Lock configuration.
    #[must_use]
    pub fn with_lock(self, lock: Option<BucketLock>) -> Self {
        Self { lock, ..self }
    }

    /// How the bucket treats versions.
    #[must_use]
    pub const fn rules(&self) -> VersionRules {
        VersionRules { retention: self.retention, versioning: self.versioning }
    }
}

/// A bucket with all of its settings. Later releases may add fields.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BucketSettings {
    pub record: BucketRecord,
    pub values: BTreeMap<SettingName, SettingValue>,
    /// How much the bucket holds. `None` if it [was not asked for](super::CatalogRequest::BucketConfiguration).
    pub size: Option<BucketSize>,
}

impl BucketSettings {
    /// Combines a record with its settings. The record's [`lock`](BucketRecord::lock) is replaced by what the settings say.
    #[must_use]
    pub fn new(record: BucketRecord, values: BTreeMap<SettingName, SettingValue>) -> Self {
        let lock = values.get(LOCK_SETTING).map(|value| BucketLock::of_setting(value.as_str()));
        Self { record: record.with_lock(lock), values, size: None }
    }

    /// Adds how much the bucket holds, together with the quota from its settings.
    #[must_use]
    pub fn with_size(self, size: Option<BucketSize>) -> Self {
        let size = size.map(|size| size.with_quota(self.get(QUOTA)));
        Self { size, ..self }
    }

    /// The value of a setting, if it is set.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(SettingValue::as_str)
    }
}
