//! What the outbox keeps of an event. It is a JSON array, because that is short and quick to write in a transaction.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::Entry;
use crate::base::time::WallTime;
use crate::catalog::lock::Lock;
use crate::catalog::{State, VersionRecord};
use crate::object::event::{Event, EventKind, Source};
use crate::object::s3_properties::STORAGE_CLASS;
use crate::object::{ContentType, ObjectPath};

/// The last element of the array is an object with this one member. The scripts that undo schema 15 find it by this name.
const DETAILS: &str = "request";

/// The user agent, the request ID, the object's headers, its lock's mode and end, and its legal hold.
type Details = (String, Option<u64>, Vec<(String, String)>, Option<(String, u64)>, Option<bool>);

/// An event as its receivers hear of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    pub path: ObjectPath,
    pub time: WallTime,
    pub sequence: u64,
    pub kind: EventKind,
    pub source: Source,
    /// The name by which a rule has asked for it, and the id of that rule. Both are empty for a listener.
    pub name: String,
    pub rule: String,
    /// `None` for the version `null`.
    pub version_id: Option<String>,
    /// The user, or else the access key.
    pub principal: String,
    pub address: String,
    pub user_agent: String,
    pub request_id: Option<u64>,
    /// `None` for a deletion.
    pub content: Option<Content>,
}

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

/// The kind as receivers see it: a delete marker that returns is like a new one.
pub(super) fn kind_of(event: &Event) -> EventKind {
    if event.kind == EventKind::Returned && event.content.is_none() { EventKind::Marked } else { event.kind }
}

pub(super) fn entry(event: &Event, record: &VersionRecord, name: &str, rule: &str) -> Entry {
    let (kind, cause) = (kind_of(event), &event.cause);
    let mut headers = Vec::new();
    let mut lock = Lock::default();
    let content = match (&record.state, event.content) {
        (State::Object(stored), Some((size, tag))) if !matches!(kind, EventKind::Deleted | EventKind::Removed) => {
            let properties = stored.metadata.properties();
            let is_shown = !properties.needs_client_key();
            // MinIO leaves out `expires`.
            headers.extend(properties.headers().filter(|(name, _)| is_shown && *name != "expires"));
            headers.extend(properties.get(STORAGE_CLASS).map(|class| ("x-amz-storage-class", class)));
            lock = Lock::of(properties);
            let content_type = stored.content_type.as_ref().filter(|_| is_shown).map(ContentType::as_str);
            let metadata: Vec<_> = stored.metadata.iter().filter(|_| is_shown).collect();
            Some((size, tag.bare().to_string(), content_type, metadata))
        }
        (_, _) => None,
    };
    let words = [kind.as_str(), cause.source.as_str(), event.path.bucket.as_str()];
    let principal = if cause.user.is_empty() { &cause.key } else { &cause.user };
    let texts = [event.path.key.as_str(), name, rule, principal, &cause.address];
    let retention =
        lock.retention.map(|retention| (retention.mode.as_str(), retention.until(record.written).as_millis()));
    let details = (&cause.user_agent, cause.request_id, headers, retention, lock.legal_hold);
    let fields = (words, texts, event.version_id(), content, BTreeMap::from([(DETAILS, details)]));
    Entry { sequence: event.sequence, time: event.time, notice: serde_json::to_string(&fields).unwrap_or_default() }
}

impl Notice {
    /// `None` if the entry is damaged.
    #[must_use]
    pub fn of(entry: &Entry) -> Option<Self> {
        // Entries from before schema 15 have no details.
        let earlier = |_| {
            serde_json::from_str(&entry.notice)
                .map(|(words, texts, id, content)| (words, texts, id, content, BTreeMap::new()))
        };
        let fields: ([&str; 3], [String; 5], _, Option<_>, BTreeMap<&str, Details>) =
            serde_json::from_str(&entry.notice).or_else(earlier).ok()?;
        let ([kind, source, bucket], [key, name, rule, principal, address], version_id, content, mut details) = fields;
        let (user_agent, request_id, headers, retention, legal_hold) = details.remove(DETAILS).unwrap_or_default();
        Some(Self {
            path: ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? },
            time: entry.time,
            sequence: entry.sequence,
            kind: EventKind::read(kind)?,
            source: Source::read(source)?,
            name,
            rule,
            version_id,
            principal,
            address,
            user_agent,
            request_id,
            content: content.map(|(size_bytes, etag, content_type, metadata)| Content {
                size_bytes,
                etag,
                content_type,
                metadata,
                headers,
                retention: retention.map(|(mode, until)| (mode, WallTime::from_millis(until))),
                legal_hold,
            }),
        })
    }
}
