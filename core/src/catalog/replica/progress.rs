//! The progress of a replication rule, and how it is stored.
//!
//! Normally, each change to the bucket becomes an event in a queue in the catalog, and is copied from there. The queues are
//! incomplete if the rule is new or has changed, if a queue has overflowed, or if the catalog was recovered. A *scan* is then
//! due: it compares the two buckets, and queues the differences.
//!
//! A *removal* is a version that a scan would delete at the target. Removals can destroy the last copy of some data, so a scan
//! holds them back for the operator's confirmation if there are too many, or if they are not known to result from local
//! deletions.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::rule::Replica;
use crate::base::json::{self, FieldError, array_struct, or_default};
use crate::base::time::WallTime;
use crate::object::Bucket;

/// The progress of a rule, apart from its queues. It has no secret, so a recovery can always restore it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaProgress {
    /// The rule's local bucket.
    pub bucket: Bucket,
    /// The URL of the rule's target.
    pub url: String,
    /// The ID of the catalog that has the queues. Each recovery changes that ID, which reveals that they were lost.
    pub catalog: u64,
    /// A summary of the settings that decide how objects are copied. A scan is due when this text changes.
    pub terms: String,
    /// Whether the target keeps old versions, and no scan has found one missing there.
    pub keeps_versions: bool,
    /// If a scan is due, this is the time since which changes may be missing from the queues. A scan that is already running does
    /// not count. It is not restarted either, so that it gets to its end.
    pub due: Option<WallTime>,
    /// The scan that is running.
    pub scan: Option<Scan>,
    /// Whether events were lost since the last scan. If not, a newer copy at the target suggests that this store was restored
    /// from a backup.
    pub lacks_events: bool,
    /// How many removals the last scan has held back.
    pub held: u64,
    /// Whether the operator has confirmed all removals of the next scan that finishes.
    pub is_agreed: bool,
    /// How many unconfirmed removals the operator had seen when they confirmed. The confirmation is void if the scan finds more.
    pub agreed_limit: Option<u64>,
    /// What some copies lack because the target does not support it: `encryption`, `locks`, `minio-metadata`, `redirects` or `tags`.
    pub omitted: BTreeSet<String>,
    /// Whether versions were skipped because the target refused them. If the queues are lost, a version that the target lacks
    /// then counts as refused.
    pub has_skipped: bool,
    /// How many failures the operator has dropped since the last scan began.
    pub dropped: u64,
}

/// One round of a scan. The first round only counts removals. If some of them may go ahead, a second round queues them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// When the scan became due.
    pub since: WallTime,
    /// The last object key that this round has compared.
    pub after: Option<String>,
    /// How many local object keys this round has compared.
    pub keys: u64,
    /// The total size of their versions.
    pub bytes: u64,
    /// How many versions this round has seen at the target that a removal could affect.
    pub target_versions: u64,
    /// How many removals this round has found and not queued.
    pub removals: u64,
    /// How many of those need the operator's confirmation.
    pub unconfirmed: u64,
    /// How many more removals this round may queue.
    pub allowed: u64,
    /// Whether the operator has confirmed the allowed removals.
    pub is_confirmed: bool,
}

impl Scan {
    pub(crate) const fn new(since: WallTime, allowed_removals: u64) -> Self {
        Self {
            since,
            after: None,
            keys: 0,
            bytes: 0,
            target_versions: 0,
            removals: 0,
            unconfirmed: 0,
            allowed: allowed_removals,
            is_confirmed: false,
        }
    }
}

impl ReplicaProgress {
    /// Creates the progress of a new rule, whose first scan is due.
    pub(crate) fn new(rule: &Replica, catalog: u64, now: WallTime) -> Self {
        Self {
            bucket: rule.bucket.clone(),
            url: rule.url.clone(),
            catalog,
            terms: String::new(),
            keeps_versions: false,
            due: Some(now),
            lacks_events: false,
            scan: None,
            held: 0,
            is_agreed: false,
            agreed_limit: None,
            omitted: BTreeSet::new(),
            has_skipped: false,
            dropped: 0,
        }
    }

    /// Records that events from this time on were lost, and asks for a scan unless one is already due.
    pub(crate) fn miss(&mut self, since: WallTime) {
        self.due.get_or_insert(since);
        self.lacks_events = true;
    }

    /// Begins the scan that is due, if there is one.
    pub(crate) fn begin_scan(&mut self) {
        if let Some(since) = self.due.take() {
            self.scan = Some(Scan::new(since, 0));
            // The scan finds these again if they still apply.
            self.omitted.clear();
            self.dropped = 0;
        }
    }

    /// Returns the time since which a scan has been due or running, or `None` if there is no such scan.
    pub(crate) fn open_since(&self) -> Option<WallTime> {
        self.scan.as_ref().map(|scan| scan.since).or(self.due)
    }

    /// Abandons the running scan, forgets the operator's confirmation, and asks for a new scan.
    pub(crate) fn start_over(&mut self, now: WallTime) {
        self.due = Some(self.open_since().unwrap_or(now));
        self.scan = None;
        self.held = 0;
        self.is_agreed = false;
    }

    /// Whether the queues are complete for this object key: no scan is due, and a running scan has already passed the key.
    pub(crate) fn covers(&self, key: &str) -> bool {
        let has_passed_key = |scan: &Scan| scan.after.as_deref().is_some_and(|last_compared| last_compared >= key);
        self.due.is_none() && self.scan.as_ref().is_none_or(has_passed_key)
    }

    pub(in crate::catalog) fn to_json(&self) -> Value {
        json::to_value(&StoredReplicaProgress {
            bucket: self.bucket.to_string(),
            url: self.url.clone(),
            catalog: self.catalog,
            terms: self.terms.clone(),
            keeps_versions: self.keeps_versions,
            due: self.due.map(WallTime::as_millis),
            scan: self.scan.as_ref().map(StoredScan::new),
            held: self.held,
            lacks_events: self.lacks_events,
            agreed: self.is_agreed,
            agreed_limit: self.agreed_limit,
            omitted: self.omitted.clone(),
            has_skipped: self.has_skipped,
            dropped: self.dropped,
            scan_unconfirmed: self.scan.as_ref().map(|scan| scan.unconfirmed),
            scan_confirmed: self.scan.as_ref().map(|scan| scan.is_confirmed),
        })
    }

    pub(crate) fn from_json(value: &Value) -> Result<Self, FieldError> {
        let stored: StoredReplicaProgress = json::read(value)?;
        Ok(Self {
            scan: stored.to_scan(),
            bucket: json::parse_field("bucket", &stored.bucket)?,
            url: stored.url,
            catalog: stored.catalog,
            terms: stored.terms,
            keeps_versions: stored.keeps_versions,
            due: stored.due.map(WallTime::from_millis),
            held: stored.held,
            lacks_events: stored.lacks_events,
            is_agreed: stored.agreed,
            agreed_limit: stored.agreed_limit,
            omitted: stored.omitted,
            has_skipped: stored.has_skipped,
            dropped: stored.dropped,
        })
    }
}

/// Times are milliseconds since 1970.
#[derive(Serialize, Deserialize)]
// `standing` is the stored word for a replica's progress, and must not change.
#[serde(tag = "kind", rename = "standing")]
struct StoredReplicaProgress {
    bucket: String,
    url: String,
    catalog: u64,
    terms: String,
    keeps_versions: bool,
    due: Option<u64>,
    scan: Option<StoredScan>,
    held: u64,
    lacks_events: bool,
    agreed: bool,

    // Earlier releases did not store the remaining fields.
    #[serde(default, deserialize_with = "or_default")]
    agreed_limit: Option<u64>,
    #[serde(default, deserialize_with = "or_default")]
    omitted: BTreeSet<String>,
    #[serde(default, deserialize_with = "or_default")]
    has_skipped: bool,
    #[serde(default, deserialize_with = "or_default")]
    dropped: u64,
    #[serde(default, deserialize_with = "or_default")]
    scan_unconfirmed: Option<u64>,
    #[serde(default, deserialize_with = "or_default")]
    scan_confirmed: Option<bool>,
}

impl StoredReplicaProgress {
    fn to_scan(&self) -> Option<Scan> {
        let StoredScan { since, after, keys, bytes, target_versions, removals, allowed } = self.scan.clone()?;
        Some(Scan {
            since: WallTime::from_millis(since),
            after,
            keys,
            bytes,
            target_versions,
            removals,
            unconfirmed: self.scan_unconfirmed.unwrap_or(0),
            allowed,
            is_confirmed: self.scan_confirmed.unwrap_or(false),
        })
    }
}

array_struct! {
    /// Earlier releases require exactly these seven items, so the newer fields of [`Scan`] are stored in
    /// [`StoredReplicaProgress`] instead.
    #[derive(Clone)]
    struct StoredScan {
        since: u64,
        after: Option<String>,
        keys: u64,
        bytes: u64,
        target_versions: u64,
        removals: u64,
        allowed: u64,
    }
}

impl StoredScan {
    fn new(scan: &Scan) -> Self {
        let Scan { since, after, keys, bytes, target_versions, removals, allowed, .. } = scan.clone();
        Self { since: since.as_millis(), after, keys, bytes, target_versions, removals, allowed }
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    proptest! {
        #[test]
        fn the_progress_is_stored_whole_and_covers_only_what_was_scanned(after in ".{1,4}", key in ".{1,4}", number: u64) {
            let settings = json!({ "bucket": "abc", "site": "0123456789abcdef", "url": "http://far/abc", "secret_key": "s3cret" });
            let rule = Replica::new(&settings).unwrap();
            let now = WallTime::from_millis(number);
            let shown = format!("{rule:?}");
            prop_assert!(!shown.contains("s3cret"));
            let scan = Some(Scan { after: Some(after.clone()), keys: 1, bytes: 2, removals: 3, unconfirmed: 2, ..Scan::new(now, number) });
            let mut progress = ReplicaProgress { due: None, scan, is_agreed: true, ..ReplicaProgress::new(&rule, number, now) };
            progress.omitted.insert("tags".into());
            progress.agreed_limit = Some(number);
            progress.has_skipped = true;
            prop_assert_eq!(ReplicaProgress::from_json(&progress.to_json()), Ok(progress.clone()));
            prop_assert_eq!(progress.covers(&key), key <= after);
            progress.start_over(WallTime::EPOCH);
            prop_assert!(!progress.covers(&key) && !progress.is_agreed && progress.due == Some(now));
        }
    }
}
