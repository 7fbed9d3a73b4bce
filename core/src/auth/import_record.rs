//! What a store remembers about imports, so that a repeated import reverts no local change.
//!
//! An import finds its work by comparing two stores, which does not tell on which side something has changed. So the server
//! notes the object keys that its clients delete or change, and the import notes how it has left each setting and user.
//!
//! Object keys are noted only while the bucket has the setting `TRACKING`. Without it, any key may have been changed.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::identity::list;
use crate::object::origin::Site;

/// The name of a bucket setting. Each write reads its bucket's settings anyway, so other buckets pay nothing.
pub(crate) const TRACKING: &str = "import-tracking";

/// Tracking ends beyond this many changed keys. The bucket is then in normal use, and its deletions must not stay slower.
pub(crate) const MAX_CHANGED_KEYS: usize = 1000;

/// For each name, a digest of the value as the import has left it.
pub type Digests = BTreeMap<String, String>;

/// The record of an imported bucket. It outlives the bucket, because deleting that is a local change too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedBucket {
    /// Tells the bucket from a later one of the same name.
    pub(crate) site: Site,
    pub(crate) source: Site,
    /// Digests of the object keys that clients have deleted, retagged or unlocked.
    pub(crate) changed_keys: BTreeSet<String>,
    pub(crate) settings: Digests,
}

impl ImportedBucket {
    pub(crate) fn to_json(&self) -> Value {
        json!({
            "kind": "imported bucket", "site": self.site.to_string(), "source": self.source.to_string(),
            "changed_keys": self.changed_keys, "settings": self.settings,
        })
    }

    pub(crate) fn from_json(value: &Value) -> Option<Self> {
        Some(Self {
            site: Site::read(value["site"].as_str()?)?,
            source: Site::read(value["source"].as_str()?)?,
            changed_keys: list(&value["changed_keys"])?,
            settings: read_digests(&value["settings"])?,
        })
    }
}

pub(crate) fn read_digests(value: &Value) -> Option<Digests> {
    serde_json::from_value(value.clone()).ok()
}

/// 16 hexadecimal digits.
pub(crate) fn digest(text: &str) -> String {
    let mut digits = format!("{:x}", Sha256::digest(text));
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
            let record = ImportedBucket { site: Site::of("a", "b"), source: Site::of("c", "d"), changed_keys, settings };
            prop_assert_eq!(ImportedBucket::from_json(&record.to_json()), Some(record));
        }
    }
}
