//! The JSON form of a replica's state.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};

use serde::Serialize;
use serde_json::Value;

use crate::base::json;
use crate::catalog::outbox::ReplicaReport;
use crate::s3::timestamp::Timestamp;

#[derive(Serialize)]
struct ReplicaJson<'a> {
    id: String,
    bucket: &'a str,
    url: &'a str,
    prefix: &'a str,
    target_prefix: &'a str,
    storage_class: Option<&'a str>,
    /// The bandwidth limit, in bytes per second.
    rate: Option<u64>,
    /// Whether deleting an object also deletes it at the target.
    deletes: bool,
    /// Whether permanently deleting a version also removes it at the target.
    removes_versions: bool,
    state: &'static str,
    backlog: u64,
    oldest: Option<String>,
    lag_seconds: u64,
    scan: Option<ScanJson>,
    failed: u64,
    /// The report knows only the number of failed keys, so this list is empty here.
    /// The admin API fills it in for a client with all permissions.
    failures: [Value; 0],
    /// How many removals at the target wait for the operator's confirmation.
    held_removals: u64,
    error: Option<&'a str>,
    /// What some copies lack because the target does not support it: `encryption`, `locks`, `minio-metadata`, `redirects` or `tags`.
    omitted: &'a BTreeSet<String>,
    /// How many failures the operator has dropped since the last scan began.
    dropped: u64,
}

/// A scan that is due or running, with how much it has compared so far.
#[derive(Serialize)]
struct ScanJson {
    since: String,
    keys: u64,
    bytes: u64,
}

impl ReplicaReport {
    /// The report as the admin API and `GET /cluster` show it. It contains no secret.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let rule = self.rule.as_ref();
        let running_scan = self.progress.scan.as_ref();
        let scan = self.progress.open_since().map(|since| ScanJson {
            since: Timestamp(since).to_string(),
            keys: running_scan.map_or(0, |scan| scan.keys),
            bytes: running_scan.map_or(0, |scan| scan.bytes),
        });
        json::to_value(&ReplicaJson {
            id: self.id.to_string(),
            bucket: self.bucket().as_str(),
            url: self.url(),
            prefix: rule.map_or("", |rule| &rule.prefix),
            target_prefix: rule.map_or("", |rule| &rule.target.prefix),
            storage_class: rule.and_then(|rule| rule.target.storage_class.as_deref()),
            rate: rule.and_then(|rule| rule.rate),
            deletes: rule.is_some_and(|rule| rule.deletes),
            removes_versions: rule.is_some_and(|rule| rule.removes_versions),
            state: self.state_name(),
            backlog: self.waiting(),
            oldest: self.oldest().map(|time| Timestamp(time).to_string()),
            lag_seconds: self.lag_seconds(),
            scan,
            failed: self.failed(),
            failures: [],
            held_removals: self.held_removals(),
            error: self.error.as_deref(),
            omitted: &self.progress.omitted,
            dropped: self.progress.dropped,
        })
    }

    /// The most urgent of the states that apply.
    fn state_name(&self) -> &'static str {
        if self.is_stopped {
            "stopped"
        } else if self.error.is_some() || self.failed() > 0 {
            "failing"
        } else if self.held_removals() > 0 {
            "held"
        } else if self.is_scanning() {
            "scanning"
        } else if self.waiting() > 0 {
            "copying"
        } else {
            "current"
        }
    }
}
