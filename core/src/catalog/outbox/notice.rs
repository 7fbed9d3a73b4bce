//! What the outbox keeps of an event. It is a JSON array, because that is short and quick to write in a transaction.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::Entry;
use crate::base::time::WallTime;
use crate::catalog::State;
use crate::object::event::{Event, EventKind, Source};
use crate::object::{ContentType, ObjectPath};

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
    /// `None` for a deletion.
    pub content: Option<Content>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    pub size_bytes: u64,
    /// Without quotes.
    pub etag: String,
    pub content_type: Option<String>,
    pub metadata: Vec<(String, String)>,
}

/// The kind as receivers see it: a delete marker that returns is like a new one.
pub(super) fn kind_of(event: &Event) -> EventKind {
    if event.kind == EventKind::Returned && event.content.is_none() { EventKind::Marked } else { event.kind }
}

pub(super) fn entry(event: &Event, state: &State, name: &str, rule: &str) -> Entry {
    let (kind, cause) = (kind_of(event), &event.cause);
    let content = match (state, event.content) {
        (State::Object(stored), Some((size, tag))) if !matches!(kind, EventKind::Deleted | EventKind::Removed) => {
            let is_shown = !stored.metadata.properties().needs_client_key();
            let content_type = stored.content_type.as_ref().filter(|_| is_shown).map(ContentType::as_str);
            let metadata: Vec<_> = stored.metadata.iter().filter(|_| is_shown).collect();
            Some((size, tag.bare().to_string(), content_type, metadata))
        }
        (_, _) => None,
    };
    let words = [kind.as_str(), cause.source.as_str(), event.path.bucket.as_str()];
    let principal = if cause.user.is_empty() { &cause.key } else { &cause.user };
    let texts = [event.path.key.as_str(), name, rule, principal, &cause.address];
    let fields = (words, texts, event.version_id(), content);
    Entry { sequence: event.sequence, time: event.time, notice: serde_json::to_string(&fields).unwrap_or_default() }
}

impl Notice {
    /// `None` if the entry is damaged.
    #[must_use]
    pub fn of(entry: &Entry) -> Option<Self> {
        let fields: ([&str; 3], [String; 5], _, Option<_>) = serde_json::from_str(&entry.notice).ok()?;
        let ([kind, source, bucket], [key, name, rule, principal, address], version_id, content) = fields;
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
            content: content.map(|(size_bytes, etag, content_type, metadata)| Content {
                size_bytes,
                etag,
                content_type,
                metadata,
            }),
        })
    }
}
