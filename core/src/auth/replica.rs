//! Replicas: the [targets](super::target) that are buckets of other S3 stores, and get the objects of one bucket here.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use core::fmt;

use serde_json::{Value, json};

use super::identity::{optional, text, time};
use super::target::{DEFAULT_QUEUE_LIMIT, MAX_QUEUE_LIMIT};
use crate::base::time::WallTime;
use crate::object::Bucket;
use crate::object::origin::Site;

/// The rule of a replica. `Debug` prints no secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct Replica {
    pub bucket: Bucket,
    /// That of the bucket. A later bucket of the same name is not replicated.
    pub site: Site,
    /// That of the target, if it is a Lode.
    pub far_site: Option<Site>,
    /// Scheme, host, port and bucket.
    pub url: String,
    pub prefix: String,
    pub deletes: bool,
    pub removes_versions: bool,
    /// In bytes a second.
    pub rate: Option<u64>,
    /// If more changes wait, a scan takes the place of the oldest.
    pub queue_limit: u64,
    /// The least size of the parts of an upload.
    pub part_bytes: Option<u64>,
    pub target: TargetOptions,
    /// What it was [made](Self::new) of, with its secrets.
    pub(super) settings: Value,
}

/// How the target stores the copies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TargetOptions {
    /// The folder that has all copies. It is empty, or ends with a slash.
    pub prefix: String,
    pub storage_class: Option<String>,
    pub allows_unencrypted: bool,
    pub allows_unlocked: bool,
    /// Whether the bucket was imported from the target. An object that only the target has may then have been deleted here.
    pub was_import_source: bool,
}

/// How far a replica has come, apart from its queues. It has no secret, so each recovery brings it back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing {
    pub bucket: Bucket,
    pub url: String,
    /// The id of the catalog that has the queues. Each recovery changes that id.
    pub catalog: u64,
    /// What decides how objects are copied. A scan is due when this text changes.
    pub terms: String,
    /// Whether the target keeps old versions, and no scan has missed one there.
    pub keeps_versions: bool,
    /// Since when changes may be in no queue. A scan that has begun earlier does not count, but it goes on, so that it ends.
    pub due: Option<WallTime>,
    pub scan: Option<Scan>,
    /// Whether events were lost since the last scan. If not, a newer copy at the target suggests that this store was restored.
    pub lacks_events: bool,
    /// How many removals the last scan has held back.
    pub held: u64,
    /// Whether the operator has agreed to all removals of the next scan that ends.
    pub is_agreed: bool,
    /// How many unconfirmed removals the operator has seen. The agreement does not hold if the scan finds more.
    pub agreed_limit: Option<u64>,
    /// What some copies lack because the target does not support it: `encryption`, `locks`, `redirects` or `tags`.
    pub omitted: BTreeSet<String>,
    /// Whether refused versions were skipped. If the queues are lost, a version that the target lacks then counts as refused.
    pub has_skipped: bool,
    /// How many failures the operator has dropped since the last scan began.
    pub dropped: u64,
}

/// A comparison of both buckets. It counts removals in a first round, and queues them in a second one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    pub since: WallTime,
    /// The last key that was compared in this round.
    pub after: Option<String>,
    pub keys: u64,
    pub bytes: u64,
    pub target_versions: u64,
    /// Those that were found and not queued.
    pub removals: u64,
    /// Those of them that need the operator's confirmation.
    pub unconfirmed: u64,
    /// How many removals it may still queue.
    pub allowed: u64,
    /// Whether the operator has confirmed these.
    pub is_confirmed: bool,
}

impl Replica {
    /// `settings` has the members of this type, and the [texts](Self::text).
    ///
    /// # Errors
    /// What is wrong, without any value.
    pub fn new(settings: &Value) -> Result<Self, String> {
        let flag =
            |name| optional(&settings[name], Value::as_bool).map_err(|()| format!("{name} must be true or false"));
        let number = |name, most| {
            optional(&settings[name], |value| value.as_u64().filter(|number| (1..=most).contains(number)))
                .map_err(|()| format!("{name} must be a number from 1 to {most}"))
        };
        let string = |name| {
            optional(&settings[name], |value| text::<String>(value).filter(|text| text.len() <= 1024))
                .map_err(|()| format!("the {name} must be a string of at most 1024 bytes"))
        };
        let target = TargetOptions {
            prefix: string("target_prefix")?.unwrap_or_default(),
            storage_class: string("storage_class")?,
            allows_unencrypted: flag("allows_unencrypted")?.unwrap_or(false),
            allows_unlocked: flag("allows_unlocked")?.unwrap_or(false),
            was_import_source: flag("was_import_source")?.unwrap_or(false),
        };
        let site = |name| settings[name].as_str().and_then(Site::read);
        Ok(Self {
            bucket: text(&settings["bucket"]).ok_or("the bucket is missing")?,
            site: site("site").ok_or("the site is missing")?,
            far_site: site("far_site"),
            url: text(&settings["url"]).ok_or("the URL is missing")?,
            prefix: string("prefix")?.unwrap_or_default(),
            deletes: flag("deletes")?.unwrap_or(true),
            removes_versions: flag("removes_versions")?.unwrap_or(false),
            rate: number("rate", 1 << 50)?,
            queue_limit: number("queue_limit", MAX_QUEUE_LIMIT)?.unwrap_or(DEFAULT_QUEUE_LIMIT),
            part_bytes: number("part_bytes", 5 << 30)?,
            target: target.checked()?,
            settings: settings.clone(),
        })
    }

    /// One of `access_key`, `secret_key`, `token`, `region`, `addressing` and `ca`, which is PEM.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<String> {
        text(&self.settings[name]).filter(|text: &String| !text.is_empty())
    }
}

impl TargetOptions {
    fn checked(mut self) -> Result<Self, &'static str> {
        if self.prefix.split_terminator('/').any(|name| matches!(name, "" | "." | "..")) {
            return Err("the target prefix must name a folder, such as backups/home/");
        }
        if !self.prefix.is_empty() && !self.prefix.ends_with('/') {
            self.prefix.push('/');
        }
        let is_word = |class: &str| !class.is_empty() && class.bytes().all(|byte| byte.is_ascii_graphic());
        if !self.storage_class.as_deref().is_none_or(is_word) {
            return Err("the storage class must be one word, such as STANDARD_IA");
        }
        Ok(self)
    }
}

impl fmt::Debug for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Replica({} at {})", self.bucket, self.url)
    }
}

impl Scan {
    pub(crate) const fn new(since: WallTime, allowed: u64) -> Self {
        Self {
            since,
            after: None,
            keys: 0,
            bytes: 0,
            target_versions: 0,
            removals: 0,
            unconfirmed: 0,
            allowed,
            is_confirmed: false,
        }
    }
}

impl Standing {
    /// That of a replica which has yet to be scanned.
    pub(crate) fn new(rule: &Replica, catalog: u64, now: WallTime) -> Self {
        let (bucket, url, terms, due) = (rule.bucket.clone(), rule.url.clone(), String::new(), Some(now));
        Self {
            bucket,
            url,
            catalog,
            terms,
            keeps_versions: false,
            due,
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

    /// Asks for a scan in the place of events from this time on.
    pub(crate) fn miss(&mut self, since: WallTime) {
        (self.due, self.lacks_events) = (self.due.or(Some(since)), true);
    }

    /// Begins the scan that is due. It finds omissions and dropped failures again.
    pub(crate) fn begin_scan(&mut self) {
        if let Some(since) = self.due.take() {
            self.scan = Some(Scan::new(since, 0));
            self.omitted.clear();
            self.dropped = 0;
        }
    }

    /// Since when a scan has been due or running.
    pub(crate) fn open_since(&self) -> Option<WallTime> {
        self.scan.as_ref().map(|scan| scan.since).or(self.due)
    }

    /// Drops the running scan with the operator's agreement, and asks for a new one.
    pub(crate) fn start_over(&mut self, now: WallTime) {
        (self.due, self.scan, self.held, self.is_agreed) = (self.open_since().or(Some(now)), None, 0, false);
    }

    /// Whether all that the target lacks of this key is in a queue.
    pub(crate) fn covers(&self, key: &str) -> bool {
        self.due.is_none() && self.scan.as_ref().is_none_or(|scan| scan.after.as_deref() >= Some(key))
    }

    pub(super) fn to_json(&self) -> Value {
        let scan =
            self.scan.as_ref().map(|Scan { since, after, keys, bytes, target_versions, removals, allowed, .. }| {
                (since.as_millis(), after, keys, bytes, target_versions, removals, allowed)
            });
        json!({
            "kind": "standing", "bucket": self.bucket.to_string(), "url": self.url, "catalog": self.catalog,
            "terms": self.terms, "keeps_versions": self.keeps_versions, "due": self.due.map(WallTime::as_millis),
            "scan": scan, "held": self.held, "lacks_events": self.lacks_events, "agreed": self.is_agreed,
            "agreed_limit": self.agreed_limit, "omitted": self.omitted, "has_skipped": self.has_skipped, "dropped": self.dropped,
            "scan_unconfirmed": self.scan.as_ref().map(|scan| scan.unconfirmed),
            "scan_confirmed": self.scan.as_ref().map(|scan| scan.is_confirmed),
        })
    }

    pub(crate) fn of_json(value: &Value) -> Option<Self> {
        let scan = |scan: &Value| {
            let (since, after, keys, bytes, target_versions, removals, allowed) =
                serde_json::from_value(scan.clone()).ok()?;
            Some(Scan {
                since: WallTime::from_millis(since),
                after,
                keys,
                bytes,
                target_versions,
                removals,
                unconfirmed: value["scan_unconfirmed"].as_u64().unwrap_or(0),
                allowed,
                is_confirmed: value["scan_confirmed"] == true,
            })
        };
        Some(Self {
            bucket: text(&value["bucket"])?,
            url: text(&value["url"])?,
            catalog: value["catalog"].as_u64()?,
            terms: text(&value["terms"])?,
            keeps_versions: value["keeps_versions"].as_bool()?,
            due: optional(&value["due"], time).ok()?,
            scan: optional(&value["scan"], scan).ok()?,
            held: value["held"].as_u64()?,
            lacks_events: value["lacks_events"].as_bool()?,
            is_agreed: value["agreed"].as_bool()?,
            // Earlier releases did not store the rest.
            agreed_limit: value["agreed_limit"].as_u64(),
            omitted: serde_json::from_value(value["omitted"].clone()).unwrap_or_default(),
            has_skipped: value["has_skipped"] == true,
            dropped: value["dropped"].as_u64().unwrap_or(0),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_standing_is_stored_whole_and_covers_only_what_was_scanned(after in ".{1,4}", key in ".{1,4}", number: u64) {
            let settings = json!({ "bucket": "abc", "site": "0123456789abcdef", "url": "http://far/abc", "secret_key": "s3cret" });
            let (rule, now) = (Replica::new(&settings).unwrap(), WallTime::from_millis(number));
            let shown = format!("{rule:?}");
            prop_assert!(!shown.contains("s3cret"));
            let scan = Some(Scan { after: Some(after.clone()), keys: 1, bytes: 2, removals: 3, unconfirmed: 2, ..Scan::new(now, number) });
            let mut standing = Standing { due: None, scan, is_agreed: true, ..Standing::new(&rule, number, now) };
            standing.omitted.insert("tags".into());
            standing.agreed_limit = Some(number);
            standing.has_skipped = true;
            prop_assert_eq!(Standing::of_json(&standing.to_json()), Some(standing.clone()));
            prop_assert_eq!(standing.covers(&key), key <= after);
            standing.start_over(WallTime::EPOCH);
            prop_assert!(!standing.covers(&key) && !standing.is_agreed && standing.due == Some(now));
        }
    }
}
