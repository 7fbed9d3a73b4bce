//! What the outbox keeps of an event. It is a JSON array, because that is short and quick to write in a transaction.
//!
//! The stored structs are generic over their strings, so that a commit can write them from borrowed ones.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::queue::Entry;
use crate::base::json::array_struct;
use crate::base::time::WallTime;
use crate::catalog::lock::version::Lock;
use crate::catalog::record::{State, VersionRecord};
use crate::object::event::{Event, EventKind, Source};
use crate::object::s3_properties::STORAGE_CLASS;
use crate::object::{ContentType, ObjectPath};

/// The last element of the array is an object with this one member. The scripts that undo schema 15 find it by this name.
const DETAILS: &str = "request";

array_struct! {
    struct StoredNotice<S> {
        summary: StoredSummary<S>,
        names: StoredNames<S>,
        version_id: Option<String>,
        content: Option<StoredContent<S>>,
        /// Has the one key [`DETAILS`].
        details: BTreeMap<S, StoredDetails<S>>,
    }
}

array_struct! {
    /// A notice from before schema 15, which has no details.
    struct EarlierNotice {
        summary: StoredSummary<String>,
        names: StoredNames<String>,
        version_id: Option<String>,
        content: Option<StoredContent<String>>,
    }
}

array_struct! {
    struct StoredSummary<S> {
        /// The name of an `EventKind`.
        kind: S,
        /// The name of the `Source` that has caused the event.
        source: S,
        bucket: S,
    }
}

array_struct! {
    struct StoredNames<S> {
        key: S,
        event_name: S,
        rule: S,
        principal: S,
        address: S,
    }
}

array_struct! {
    struct StoredContent<S> {
        size_bytes: u64,
        etag: String,
        content_type: Option<S>,
        metadata: Vec<(S, S)>,
    }
}

array_struct! {
    #[derive(Default)]
    struct StoredDetails<S> {
        user_agent: S,
        request_id: Option<u64>,
        headers: Vec<(S, S)>,
        retention: Option<StoredRetention<S>>,
        legal_hold: Option<bool>,
    }
}

array_struct! {
    struct StoredRetention<S> {
        mode: S,
        until_millis: u64,
    }
}

/// An event as its receivers hear of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    pub path: ObjectPath,
    pub time: WallTime,
    /// The number that orders the event in its queue.
    pub sequence: u64,
    pub kind: EventKind,
    /// What has caused the event, such as a copy, an undo or a lifecycle rule.
    pub source: Source,
    /// The name by which a rule has asked for it, and the id of that rule. Both are empty for a listener.
    pub name: String,
    pub rule: String,
    /// `None` for the version `null`.
    pub version_id: Option<String>,
    /// The user, or else the access key.
    pub principal: String,
    /// The client's address.
    pub address: String,
    pub user_agent: String,
    pub request_id: Option<u64>,
    /// `None` for a deletion.
    pub content: Option<Content>,
}

/// What a notice says about the object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Content {
    pub size_bytes: u64,
    /// Without quotes.
    pub etag: String,
    pub content_type: Option<String>,
    pub metadata: Vec<(String, String)>,
    /// Such as `cache-control`.
    pub headers: Vec<(String, String)>,
    /// The mode of its lock, and when that ends.
    pub retention: Option<(String, WallTime)>,
    pub legal_hold: Option<bool>,
}

/// The kind as receivers see it: a delete marker that an undo brings back (`Returned`) is like a new one (`Marked`).
pub(super) fn kind_of(event: &Event) -> EventKind {
    if event.kind == EventKind::Returned && event.content.is_none() { EventKind::Marked } else { event.kind }
}

/// Makes the entry for one queue. `name` and `rule` are the [fields](Notice::name) of the notice.
pub(super) fn entry(event: &Event, record: &VersionRecord, name: &str, rule: &str) -> Entry {
    let kind = kind_of(event);
    let cause = &event.cause;
    let mut content = None;
    let mut details = StoredDetails {
        user_agent: cause.user_agent.as_str(),
        request_id: cause.request_id,
        ..StoredDetails::default()
    };
    let is_deletion = matches!(kind, EventKind::Deleted | EventKind::Removed);
    if !is_deletion
        && let State::Object(stored) = &record.state
        && let Some((size_bytes, etag)) = event.content
    {
        let properties = stored.metadata.properties();
        let mut shown =
            StoredContent { size_bytes, etag: etag.bare().to_string(), content_type: None, metadata: Vec::new() };
        // If an object is encrypted with a client's key, only those who have that key may see its metadata.
        if !properties.needs_client_key() {
            shown.content_type = stored.content_type.as_ref().map(ContentType::as_str);
            shown.metadata.extend(stored.metadata.iter());
            // MinIO leaves out `expires`.
            details.headers.extend(properties.headers().filter(|(name, _)| *name != "expires"));
        }
        if let Some(class) = properties.get(STORAGE_CLASS) {
            details.headers.push(("x-amz-storage-class", class));
        }
        let lock = Lock::from_properties(properties);
        details.retention = lock.retention.map(|retention| StoredRetention {
            mode: retention.mode.as_str(),
            until_millis: retention.until(record.written).as_millis(),
        });
        details.legal_hold = lock.legal_hold;
        content = Some(shown);
    }
    let principal = if cause.user.is_empty() { &cause.key } else { &cause.user };
    let stored = StoredNotice::<&str> {
        summary: StoredSummary {
            kind: kind.as_str(),
            source: cause.source.as_str(),
            bucket: event.path.bucket.as_str(),
        },
        names: StoredNames { key: event.path.key.as_str(), event_name: name, rule, principal, address: &cause.address },
        version_id: event.version_id(),
        content,
        details: BTreeMap::from([(DETAILS, details)]),
    };
    Entry { sequence: event.sequence, time: event.time, notice: serde_json::to_string(&stored).unwrap_or_default() }
}

fn parse_notice(text: &str) -> Option<StoredNotice<String>> {
    if let Ok(notice) = serde_json::from_str(text) {
        return Some(notice);
    }
    let EarlierNotice { summary, names, version_id, content } = serde_json::from_str(text).ok()?;
    Some(StoredNotice { summary, names, version_id, content, details: BTreeMap::new() })
}

impl Notice {
    /// Reads the notice in an entry. Returns `None` if the entry is damaged.
    #[must_use]
    pub fn from_entry(entry: &Entry) -> Option<Self> {
        let StoredNotice { summary, names, version_id, content, mut details } = parse_notice(&entry.notice)?;
        let details = details.remove(DETAILS).unwrap_or_default();
        let retention =
            details.retention.map(|retention| (retention.mode, WallTime::from_millis(retention.until_millis)));
        Some(Self {
            path: ObjectPath { bucket: summary.bucket.parse().ok()?, key: names.key.parse().ok()? },
            time: entry.time,
            sequence: entry.sequence,
            kind: EventKind::read(&summary.kind)?,
            source: Source::read(&summary.source)?,
            name: names.event_name,
            rule: names.rule,
            version_id,
            principal: names.principal,
            address: names.address,
            user_agent: details.user_agent,
            request_id: details.request_id,
            content: content.map(|content| Content {
                size_bytes: content.size_bytes,
                etag: content.etag,
                content_type: content.content_type,
                metadata: content.metadata,
                headers: details.headers,
                retention,
                legal_hold: details.legal_hold,
            }),
        })
    }
}
