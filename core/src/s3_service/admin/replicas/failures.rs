//! The admin calls that list, retry and drop the objects which a replication rule has failed to copy.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure};
use crate::base::json::to_value;
use crate::catalog::outbox::{Change, Entry, Lane};
use crate::catalog::query::outbox;
use crate::s3::timestamp::Timestamp;
use crate::s3_service::replicas::Resolution;

const FAILURES_PER_PAGE: usize = 1000;

#[derive(Serialize)]
struct FailurePage {
    failures: Vec<FailedObject>,
    /// The parameter `from` for the next page.
    next: Option<String>,
}

#[derive(Serialize)]
struct FailedObject {
    key: String,
    error: Option<String>,
    /// The IDs of the versions that the target has refused, each with the target's reason.
    refused_versions: BTreeMap<String, String>,
    /// The time of the oldest change of this object key that still waits to be copied.
    since: String,
    /// The earliest time of the next attempt. It is null if the key waits for a new change, a scan or the operator.
    retry_at: Option<String>,
}

#[derive(Serialize)]
struct RetryResponse {
    retried: u64,
}

#[derive(Serialize)]
struct DropResponse {
    dropped: u64,
}

impl Admin<'_> {
    /// Lists one page of failed keys.
    pub(in crate::s3_service::admin) async fn replica_failures(&self) -> Result<Value, Failure> {
        let id = self.named_replica().await?.id;
        let from = self.optional::<i64>("from")?.map_or(0, |from| from.max(0).unsigned_abs());
        let entries = self.service.query_directly(outbox::read(&id, Lane::Failed, from, FAILURES_PER_PAGE)).await?;
        let next = entries.get(FAILURES_PER_PAGE - 1).map(|last| (last.sequence + 1).to_string());
        let show = |entry: &Entry| {
            let change = Change::from_entry(entry)?;
            let next_attempt = change.next_attempt().map(|time| Timestamp(time.max(self.now())).to_string());
            Some(FailedObject {
                key: change.key,
                error: change.error,
                refused_versions: change.refused,
                since: Timestamp(entry.time).to_string(),
                retry_at: next_attempt,
            })
        };
        Ok(to_value(&FailurePage { failures: entries.iter().filter_map(show).collect(), next }))
    }

    pub(in crate::s3_service::admin) async fn retry_replica_failures(&self) -> Result<Value, Failure> {
        let retried = self.resolve_replica_failures(Resolution::Retry).await?;
        Ok(to_value(&RetryResponse { retried }))
    }

    pub(in crate::s3_service::admin) async fn drop_replica_failures(&self) -> Result<Value, Failure> {
        if self.optional::<String>("key")?.is_none() && self.optional("all")? != Some(true) {
            return Err(Failure::invalid("Name an object key, or drop all failures."));
        }
        let dropped = self.resolve_replica_failures(Resolution::Drop).await?;
        Ok(to_value(&DropResponse { dropped }))
    }

    async fn resolve_replica_failures(&self, resolution: Resolution) -> Result<u64, Failure> {
        let key = self.optional::<String>("key")?;
        let count = self.service.resolve_failures(&self.named_replica().await?, key.as_deref(), resolution).await?;
        if count == 0 && key.is_some() {
            return Err(Failure::named(
                "NoSuchFailure",
                404,
                "This object has not failed, or is being retried. See `lode replicate failures`.",
            ));
        }
        // Reading the reports again refreshes this server's cached copy, from which its replication task works.
        self.replicas().await.map(|_| count)
    }
}
