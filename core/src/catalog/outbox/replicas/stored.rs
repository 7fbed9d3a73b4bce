//! The stored forms of a bucket's [feeds](Feed), and of the entries in a replica's queues.
//!
//! The text of an entry is a digest of its object key, followed by its [`Change`] as a JSON array. Catalogs have an index of these
//! digests. The array may end with an object, which schema 15 has added.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Change, Feed, LatestEvent, REPLICAS};
use crate::base::json::{self, array_struct, or_default};
use crate::base::time::WallTime;
use crate::catalog::outbox::queue::Entry;
use crate::catalog::settings::BucketSettings;
use crate::catalog::target::TargetId;
use crate::object::origin::Site;

/// A digest has this many hexadecimal digits.
const DIGEST_LENGTH: usize = 16;

array_struct! {
    /// The setting [`REPLICAS`] is an array of these.
    struct StoredFeed {
        id: String,
        prefix: String,
        /// Empty if the target is not a Lode store.
        site: String,
    }
}

array_struct! {
    /// `Change` explains the fields. This struct is generic, so that a commit can write it from borrowed values.
    struct StoredChange<S, Ids> {
        key: S,
        latest_millis: Option<u64>,
        is_written: bool,
        is_deleted: bool,
        changed: Ids,
        removed: Ids,
        was_imported: bool,
        bytes: u64,
        needs_scan: bool,
        error: Option<S>,
    }
}

/// The object that may follow the fields of a [`StoredChange`] in its array.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct LaterFields {
    #[serde(deserialize_with = "or_default")]
    refused: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_default")]
    refusals: u64,
    #[serde(deserialize_with = "or_default")]
    refused_at: Option<u64>,
    #[serde(deserialize_with = "or_default")]
    confirmed: bool,
    #[serde(deserialize_with = "or_default")]
    recheck: bool,
}

/// The hash of an object key with which an entry's text begins. `Site` serves only as a hash function here.
pub(super) fn digest(key: &str) -> String {
    Site::for_bucket("", key).to_string()
}

impl Feed {
    /// Reads the feeds of a bucket, and skips those whose target ID is invalid.
    #[must_use]
    pub fn all_of(settings: &BucketSettings) -> Vec<Self> {
        let Some(text) = settings.get(REPLICAS) else { return Vec::new() };
        let stored: Vec<StoredFeed> = serde_json::from_str(text).unwrap_or_default();
        let read =
            |StoredFeed { id, prefix, site }| Some(Self { id: TargetId::read(&id)?, prefix, site: Site::read(&site) });
        stored.into_iter().filter_map(read).collect()
    }

    /// Returns the value of the setting [`REPLICAS`]. A bucket without feeds does not have that setting.
    pub(crate) fn text_of(all: &[Self]) -> Option<String> {
        if all.is_empty() {
            return None;
        }
        let stored = all.iter().map(|feed| StoredFeed {
            id: feed.id.to_string(),
            prefix: feed.prefix.clone(),
            site: feed.site.map(|site| site.to_string()).unwrap_or_default(),
        });
        serde_json::to_string(&stored.collect::<Vec<_>>()).ok()
    }
}

impl Change {
    /// Reads the change in an entry. Returns `None` if the entry is damaged.
    #[must_use]
    pub fn from_entry(entry: &Entry) -> Option<Self> {
        let mut values: Vec<Value> = serde_json::from_str(entry.notice.get(DIGEST_LENGTH..)?).ok()?;
        let later: LaterFields = match values.pop_if(|last| last.is_object()) {
            Some(object) => json::read(&object).ok()?,
            None => LaterFields::default(),
        };
        let stored: StoredChange<String, BTreeSet<String>> = serde_json::from_value(values.into()).ok()?;
        Some(Self {
            key: stored.key,
            latest: LatestEvent::from_time(stored.latest_millis.map(WallTime::from_millis)),
            is_written: stored.is_written,
            is_deleted: stored.is_deleted,
            changed: stored.changed,
            removed: stored.removed,
            was_imported: stored.was_imported,
            bytes: stored.bytes,
            needs_scan: stored.needs_scan,
            error: stored.error,
            refused: later.refused,
            refusals: later.refusals,
            refused_at: later.refused_at.map(WallTime::from_millis),
            is_confirmed: later.confirmed,
            is_recheck: later.recheck,
        })
    }

    pub(super) fn entry(&self, sequence: u64, time: WallTime) -> Entry {
        let mut array = json::to_value(&StoredChange {
            key: &self.key,
            latest_millis: self.latest.time().map(WallTime::as_millis),
            is_written: self.is_written,
            is_deleted: self.is_deleted,
            changed: &self.changed,
            removed: &self.removed,
            was_imported: self.was_imported,
            bytes: self.bytes,
            needs_scan: self.needs_scan,
            error: self.error.as_ref(),
        });
        // After a downgrade, an entry with the later fields counts as damaged, and causes a scan of the whole bucket. So ordinary
        // entries do not have them.
        let needs_later_fields = !self.refused.is_empty() || self.refusals > 0 || self.is_confirmed || self.is_recheck;
        if needs_later_fields && let Some(values) = array.as_array_mut() {
            values.push(json::to_value(&LaterFields {
                refused: self.refused.clone(),
                refusals: self.refusals,
                refused_at: self.refused_at.map(WallTime::as_millis),
                confirmed: self.is_confirmed,
                recheck: self.is_recheck,
            }));
        }
        Entry { sequence, time, notice: format!("{}{array}", digest(&self.key)) }
    }
}
