//! What a store remembers about imports, so that a repeated import does not revert local changes.
//!
//! An import finds its work by comparing two stores, and a difference does not show on which side something has changed. So the
//! server records the object keys that its clients delete or change, and the import records how it has left each setting and
//! user.
//!
//! Object keys are recorded only while the bucket has the setting `TRACKING`. Without it, an import must assume that any object
//! may have been changed.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::base::hex;
use crate::base::json::{self, FieldError};
use crate::object::origin::Site;

/// The name of the bucket setting that turns tracking on. Each write reads its bucket's settings anyway, so the check costs other
/// buckets nothing.
pub(crate) const TRACKING: &str = "import-tracking";

/// Tracking ends when more object keys than this have changed. The bucket is then in normal use, and tracking would keep slowing
/// down its deletions.
pub(crate) const MAX_CHANGED_KEYS: usize = 1000;

/// Maps the name of each setting or user to a digest of its value as the import has left it.
pub type Digests = BTreeMap<String, String>;

/// The record of the imported users, service accounts, groups and policies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImportedUsers {
    pub(crate) digests: Digests,
    pub(crate) creators: Creators,
}

/// Maps the name of each user or service account that an import has created to the deployment ID of that import's MinIO.
pub(crate) type Creators = BTreeMap<String, String>;

/// The record of an imported bucket. It outlives the bucket, because deleting the bucket is a local change too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedBucket {
    /// Identifies the local bucket. A `Site` is a number that names one bucket of some store, and a later bucket with the same
    /// name has a different one.
    pub(crate) site: Site,
    /// Identifies the bucket in the other store.
    pub(crate) source: Site,
    /// Digests of the keys of the objects that clients have deleted, retagged or unlocked.
    pub(crate) changed_keys: BTreeSet<String>,
    pub(crate) settings: Digests,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "imported bucket")]
struct StoredImportedBucket {
    site: String,
    source: String,
    changed_keys: BTreeSet<String>,
    settings: Digests,
}

impl ImportedBucket {
    /// Returns the stored form, which the admin API also sends to `lode import`.
    pub(crate) fn to_json(&self) -> Value {
        json::to_value(&StoredImportedBucket {
            site: self.site.to_string(),
            source: self.source.to_string(),
            changed_keys: self.changed_keys.clone(),
            settings: self.settings.clone(),
        })
    }

    pub(crate) fn from_json(value: &Value) -> Result<Self, FieldError> {
        let stored: StoredImportedBucket = json::read(value)?;
        Ok(Self {
            site: Site::read(&stored.site).ok_or_else(|| FieldError::invalid("site"))?,
            source: Site::read(&stored.source).ok_or_else(|| FieldError::invalid("source"))?,
            changed_keys: stored.changed_keys,
            settings: stored.settings,
        })
    }
}

/// Returns `None` unless the value is a JSON object of strings.
pub(crate) fn read_digests(value: &Value) -> Option<Digests> {
    json::read(value).ok()
}

/// Returns the first 16 hexadecimal digits of the text's SHA-256 hash.
pub(crate) fn digest(text: &str) -> String {
    let mut digits = hex::text(&Sha256::digest(text));
    digits.truncate(16);
    digits
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_record_is_stored_whole(changed_keys: BTreeSet<String>, settings: Digests) {
            let record = ImportedBucket { site: Site::for_bucket("a", "b"), source: Site::for_bucket("c", "d"), changed_keys, settings };
            prop_assert_eq!(ImportedBucket::from_json(&record.to_json()), Ok(record));
        }
    }
}
