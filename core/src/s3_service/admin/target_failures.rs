//! The admin calls that list, retry and drop the events that a target has refused.
//! The parameter `key`, written as `BUCKET/KEY`, limits each call to one object.
//!
//! An event is *held* if the target has refused it, or an earlier event of the same object. A *sequence* is an event's number in
//! the target's queue.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure, parsed, time};
use crate::base::json::to_value;
use crate::catalog::outbox::{HeldEvent, Notice};
use crate::catalog::query::{Query, outbox};
use crate::catalog::target::TargetId;
use crate::object::ObjectPath;

const PAGE: usize = 1000;

#[derive(Serialize)]
struct FailurePage {
    failures: Vec<HeldEventInfo>,
    next: Option<String>,
}

/// An event that the target has refused, or one without an `error` that waits behind a refused event.
#[derive(Serialize)]
struct HeldEventInfo {
    bucket: String,
    key: String,
    version_id: Option<String>,
    event: String,
    time: String,
    attempts: u32,
    error: Option<String>,
    /// The earliest time of the next attempt. It is null while an earlier event of the same object is held.
    retry_at: Option<String>,
}

#[derive(Serialize)]
struct RetryResponse {
    retried: usize,
}

#[derive(Serialize)]
struct DropResponse {
    dropped: usize,
}

impl Admin<'_> {
    /// One page of held events, oldest first. Its `next` is the parameter `from` for the next page.
    pub(super) async fn list_target_failures(&self) -> Result<Value, Failure> {
        let id = self.named_target().await?.id;
        let from = self.optional::<u64>("from")?.unwrap_or(0).min(i64::MAX.unsigned_abs());
        let limit = self.optional("limit")?.unwrap_or(PAGE).clamp(1, PAGE);
        let events =
            self.service.query_directly(outbox::held_events(&id, self.failed_object()?, from, limit + 1)).await?;
        let next = events.get(limit).map(|event| event.entry.sequence.to_string());
        let failures: Vec<_> = events.iter().take(limit).filter_map(|event| self.describe_held(event)).collect();
        Ok(to_value(&FailurePage { failures, next }))
    }

    pub(super) async fn retry_target_failures(&self) -> Result<Value, Failure> {
        let retried = self.change_refused_events(outbox::retry_events).await?;
        Ok(to_value(&RetryResponse { retried }))
    }

    /// The events that wait behind the dropped ones stay, because the target has not seen them yet.
    pub(super) async fn drop_target_failures(&self) -> Result<Value, Failure> {
        if self.failed_object()?.is_none() && self.optional("all")? != Some(true) {
            return Err(Failure::invalid(
                "Name an object with key=BUCKET/KEY, or drop all refused events with all=true.",
            ));
        }
        let dropped =
            self.change_refused_events(|id, sequences| outbox::settle_events(id, sequences, Vec::new())).await?;
        // This refreshes the server's cached reports about the targets.
        self.service.read_targets().await?;
        Ok(to_value(&DropResponse { dropped }))
    }

    /// Applies a change to the sequences of the refused events, page by page, and counts them.
    async fn change_refused_events(&self, change: fn(&TargetId, Vec<u64>) -> Query<()>) -> Result<usize, Failure> {
        let id = self.named_target().await?.id;
        let path = self.failed_object()?;
        let mut count = 0;
        let mut next = Some(0);
        while let Some(from) = next {
            let events = self.service.query_directly(outbox::held_events(&id, path.clone(), from, PAGE + 1)).await?;
            next = events.get(PAGE).map(|event| event.entry.sequence);
            let sequences: Vec<_> = events
                .iter()
                .take(PAGE)
                .filter(|event| event.hold.error.is_some())
                .map(|event| event.entry.sequence)
                .collect();
            count += sequences.len();
            self.service.query_directly(change(&id, sequences)).await?;
        }
        if count == 0 && path.is_some() {
            let message = "The target has no refused event for this object. See `lode target failures`.";
            return Err(Failure::named("NoSuchFailure", 404, message));
        }
        Ok(count)
    }

    fn failed_object(&self) -> Result<Option<ObjectPath>, Failure> {
        let Some(text) = self.optional::<String>("key")? else { return Ok(None) };
        let path = text.strip_prefix("s3://").unwrap_or(&text);
        let (bucket, key) = path.split_once('/').ok_or_else(|| Failure::invalid("Write the object as BUCKET/KEY."))?;
        Ok(Some(ObjectPath { bucket: parsed("key", bucket)?, key: parsed("key", key)? }))
    }

    fn describe_held(&self, HeldEvent { entry, hold }: &HeldEvent) -> Option<HeldEventInfo> {
        let notice = Notice::from_entry(entry)?;
        Some(HeldEventInfo {
            bucket: notice.path.bucket.as_str().into(),
            key: notice.path.key.as_str().into(),
            version_id: notice.version_id,
            event: notice.name,
            time: time(notice.time),
            attempts: hold.attempts,
            error: hold.error.clone(),
            retry_at: hold.retry_at.map(|retry_at| time(retry_at.max(self.now()))),
        })
    }
}
