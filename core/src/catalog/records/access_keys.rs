//! The records of access keys. A record's key is the access key's ID.

use alloc::string::{String, ToString as _};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::procedure::Procedure;
use crate::auth::access_key::{Access, AccessKey, MetricsScope, SecretKey};
use crate::base::json::{self, Text, present};
use crate::base::time::WallTime;
use crate::catalog::access_keys::{KeyAnswer, KeyRequest};
use crate::catalog::interface::Answer;

#[derive(Serialize, Deserialize)]
struct StoredAccessKey {
    secret: String,
    name: String,
    access: Text<Access>,
    is_enabled: bool,
    created: u64,
    /// Which metrics the key may see. Left out for [`MetricsScope::All`].
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    metrics: Option<String>,
}

/// Carries out a request about access keys.
#[must_use]
pub fn manage_access_keys(request: &KeyRequest) -> Procedure<'_, Answer> {
    let id = match request {
        KeyRequest::Add(AccessKey { id, .. }) | KeyRequest::Enable { id, .. } | KeyRequest::Remove { id } => Some(id),
        KeyRequest::Read { only } => only.as_ref(),
    };
    Procedure::new("access key", id.map(|id| id.as_str()), move |records| {
        let now = records.now;
        let found = records.all(read_key)?;
        let mut write = |key: &str, new: Option<AccessKey>| {
            records.write(key, new.as_ref().map(key_to_json));
            KeyAnswer::Done
        };
        Some(Answer::AccessKey(match (request, found.first()) {
            (KeyRequest::Read { .. }, _) => KeyAnswer::Keys(found),
            // Adding the same key again succeeds, so that the request can be repeated.
            (KeyRequest::Add(key), Some(existing)) if existing.is_same(key) => KeyAnswer::Done,
            (KeyRequest::Add(_), Some(_)) => KeyAnswer::IsTaken,
            (KeyRequest::Add(key), None) => write(key.id.as_str(), Some(AccessKey { created: now, ..key.clone() })),
            (KeyRequest::Enable { .. } | KeyRequest::Remove { .. }, None) => KeyAnswer::NoSuchKey,
            (KeyRequest::Enable { id, is_enabled }, Some(existing)) => {
                write(id.as_str(), Some(AccessKey { is_enabled: *is_enabled, ..existing.clone() }))
            }
            (KeyRequest::Remove { id }, Some(_)) => write(id.as_str(), None),
        }))
    })
}

pub(super) fn key_to_json(key: &AccessKey) -> Value {
    let AccessKey { id: _, secret, name, access, metrics, is_enabled, created, holder: _ } = key;
    json::to_value(&StoredAccessKey {
        secret: secret.expose().to_string(),
        name: name.clone(),
        access: Text(access.clone()),
        is_enabled: *is_enabled,
        created: created.as_millis(),
        metrics: (*metrics != MetricsScope::All).then(|| metrics.as_str().into()),
    })
}

pub(super) fn read_key(id: &str, value: &Value) -> Option<AccessKey> {
    let stored: StoredAccessKey = json::read(value).ok()?;
    let key = AccessKey::new(id.parse().ok()?, SecretKey::new(stored.secret), stored.name, stored.access.0).ok()?;
    let metrics = match stored.metrics {
        Some(text) => text.parse().ok()?,
        None => MetricsScope::All,
    };
    Some(AccessKey { metrics, is_enabled: stored.is_enabled, created: WallTime::from_millis(stored.created), ..key })
}
