//! What the catalog stores about a bucket: its record, and settings, which are texts that the catalog does not interpret.
//!
//! A setting disappears together with its bucket. A catalog that is rebuilt from the data servers has no settings.
//! Whether a bucket keeps versions is not a setting in this sense, because the catalog itself acts on that. So it
//! belongs to the [record](BucketRecord).

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use core::fmt;
use core::str::FromStr;

use smol_str::SmolStr;

use super::lock::BucketLock;
use super::quota::QUOTA;
use super::versioning::{BucketVersioning, VersionRules};
use crate::base::time::WallTime;
use crate::object::{Bucket, BucketSize, Retention};

/// Maximum length of the value of a setting in bytes. A thousand lifecycle rules fit.
pub const MAX_SETTING_BYTES: usize = 1024 * 1024;

/// The name of a setting: 1 to 64 ASCII letters, digits and dashes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SettingName(SmolStr);

/// The value of a setting: any text of at most [`MAX_SETTING_BYTES`] without the character NUL, which databases cannot
/// store.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SettingValue(Arc<str>);

/// What the catalog stores about a bucket. Later releases may add fields.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BucketRecord {
    pub bucket: Bucket,
    pub retention: Retention,
    /// When the bucket was created, by the clock of the catalog. `None` for `objects`, and for buckets of earlier
    /// releases. If a bucket is deleted and created again under the same name, the new one always has a different time,
    /// which tells the two apart.
    pub created: Option<WallTime>,
    /// The versioning that a client of S3 has set.
    pub versioning: Option<BucketVersioning>,
    /// `None` if the bucket has no [locks](super::lock).
    pub lock: Option<BucketLock>,
}

impl BucketRecord {
    /// Creates a record from its parts.
    #[must_use]
    pub const fn new(bucket: Bucket, retention: Retention, created: Option<WallTime>) -> Self {
        Self { bucket, retention, created, versioning: None, lock: None }
    }

    /// Adds the versioning that a client of S3 has set.
    #[must_use]
    pub fn with_versioning(self, versioning: Option<BucketVersioning>) -> Self {
        Self { versioning, ..self }
    }

    /// Adds what the bucket says about locks.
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
    /// What the bucket holds. `None` if it [was not asked for](super::CatalogRequest::BucketConfiguration).
    pub size: Option<BucketSize>,
}

/// Why something cannot be a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    #[error("the name of a setting must have 1 to 64 letters, digits and dashes")]
    Name,
    #[error("the setting is {bytes} bytes long: the limit is {MAX_SETTING_BYTES}")]
    TooLong { bytes: usize },
    #[error("the setting holds the character NUL")]
    Nul,
}

impl BucketSettings {
    /// Creates it from its parts. One of the settings says whether the bucket has locks.
    #[must_use]
    pub fn new(record: BucketRecord, values: BTreeMap<SettingName, SettingValue>) -> Self {
        let lock = values.get(crate::catalog::lock::SETTING).map(|value| BucketLock::of_setting(value.as_str()));
        Self { record: record.with_lock(lock), values, size: None }
    }

    /// Adds what the bucket holds. Its quota is one of the settings.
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

impl SettingName {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl SettingValue {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Lets maps be searched with a plain text.
impl core::borrow::Borrow<str> for SettingName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl FromStr for SettingName {
    type Err = SettingError;

    fn from_str(text: &str) -> Result<Self, SettingError> {
        let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if is_plain && (1..=64).contains(&text.len()) { Ok(Self(SmolStr::new(text))) } else { Err(SettingError::Name) }
    }
}

impl FromStr for SettingValue {
    type Err = SettingError;

    fn from_str(text: &str) -> Result<Self, SettingError> {
        if text.len() > MAX_SETTING_BYTES {
            Err(SettingError::TooLong { bytes: text.len() })
        } else if text.contains('\0') {
            Err(SettingError::Nul)
        } else {
            Ok(Self(Arc::from(text)))
        }
    }
}

impl fmt::Debug for SettingName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

impl fmt::Debug for SettingValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_databases_cannot_store_is_no_setting() {
        for name in ["", "a b", "é", "a\0", &"a".repeat(65)] {
            assert_eq!(name.parse::<SettingName>(), Err(SettingError::Name), "{name}");
        }
        assert_eq!("ownershipControls".parse::<SettingName>().unwrap().as_str(), "ownershipControls");
        assert_eq!("a\0".parse::<SettingValue>(), Err(SettingError::Nul));
        let long = "a".repeat(MAX_SETTING_BYTES + 1);
        assert_eq!(long.parse::<SettingValue>(), Err(SettingError::TooLong { bytes: MAX_SETTING_BYTES + 1 }));
        assert!(long[1..].parse::<SettingValue>().is_ok() && "".parse::<SettingValue>().is_ok());
    }
}
