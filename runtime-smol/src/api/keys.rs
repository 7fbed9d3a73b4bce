//! The access keys of S3 clients in Lode's own API.
//!
//! Anybody who reaches this API can add keys, unless it [requires one](super::auth). Nobody can read the secrets of others:
//! they are in no response.

use http_types::{Method, StatusCode};
use lode_core::api_server::messages::versions::VersionOperation;
use lode_core::auth::access_key::{AccessKey, Level, MetricsScope, SecretKey};
use lode_core::auth::identity::Name;
use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::query;
use lode_core::catalog::{KeyAnswer, KeyRequest};
use lode_core::routes::keys::{KeyChange, KeyResource, KeyResourceError, escaped_secret};
use serde::Serialize;

use super::node::Node;
use super::replies::{reply_of, reply_of_catalog, timestamp};
use super::versions::ask;
use crate::http::server::Exchange;
use crate::node::engine::Engine;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;

/// The header of a PUT with the secret of a new key.
const SECRET: &str = "x-lode-secret";

/// The header for a secret that is not ASCII.
const ESCAPED_SECRET: &str = "x-lode-secret-escaped";

const NO_SUCH_KEY: &str = "no access key has this ID: `lode key list` shows the IDs. To change the root key, restart the servers with a new one";

const IS_TAKEN: &str =
    "an access key with this ID already exists, with another secret, name or permissions: see `lode key list`";

/// Answers a request about keys.
///
/// # Errors
/// If the request is invalid.
pub(super) async fn answer(engine: &Engine<Node>, exchange: &Exchange) -> Result<Reply, Misunderstood> {
    let resource = KeyResource::parse(exchange.target().as_bytes())?.ok_or(Misunderstood::Path)?;
    let request = request_of(exchange, resource)?;
    if let KeyRequest::Add(key) = &request
        && engine
            .own
            .query(query::identities(Some(&Name::Key(key.id.clone()))))
            .await
            .is_ok_and(|found| !found.is_empty())
    {
        return Ok(Reply::error(
            StatusCode::Conflict,
            "key_exists",
            "this ID is already used by a user or a user's access key",
        ));
    }
    let answered = ask(engine, VersionOperation::ask_catalog(Request::AccessKey(request))).await;
    let answer = match answered.into_catalog_answer() {
        Ok(Answer::AccessKey(answer)) => answer,
        Ok(other) => return Ok(reply_of_catalog(other)),
        Err(response) => return Ok(reply_of(*response)),
    };
    Ok(match answer {
        KeyAnswer::Done => Reply::empty(StatusCode::NoContent),
        KeyAnswer::Keys(keys) => {
            Reply::json(StatusCode::Ok, &Keys { keys: keys.iter().map(KeyRow::from_key).collect() })
        }
        KeyAnswer::NoSuchKey => Reply::error(StatusCode::NotFound, "no_such_key", NO_SUCH_KEY),
        KeyAnswer::IsTaken => Reply::error(StatusCode::Conflict, "key_exists", IS_TAKEN),
    })
}

fn request_of(exchange: &Exchange, resource: KeyResource) -> Result<KeyRequest, Misunderstood> {
    let (id, change) = match resource {
        KeyResource::All => return Ok(KeyRequest::Read { only: None }),
        KeyResource::One { id, change: None } if exchange.method() == Method::Delete => {
            request::unconditional(exchange)?;
            return Ok(KeyRequest::Remove { id });
        }
        KeyResource::One { id, change } => (id, change.filter(|_| exchange.method() == Method::Put)),
    };
    request::unconditional(exchange)?;
    let secret = match exchange.header(ESCAPED_SECRET) {
        Some(escaped) => Some(escaped_secret(escaped)?),
        None => exchange.header(SECRET).map(|secret| SecretKey::new(secret.to_owned())),
    };
    // Refuse a request with a body, since the body would be ignored.
    match (change.filter(|_| exchange.body_bytes() == Some(0)), secret) {
        (Some(KeyChange::Enable { is_enabled }), None) => Ok(KeyRequest::Enable { id, is_enabled }),
        (Some(KeyChange::Add { name, access }), Some(secret)) => {
            let mut key = AccessKey::new(id, secret, name, access).map_err(KeyResourceError::from)?;
            key.metrics = MetricsScope::for_new_key(&key.access);
            Ok(KeyRequest::Add(key))
        }
        (Some(_) | None, _) => Err(KeyResourceError::Change.into()),
    }
}

#[derive(Serialize)]
struct Keys<'a> {
    keys: Vec<KeyRow<'a>>,
}

/// A key without its secret.
#[derive(Serialize)]
pub(super) struct KeyRow<'a> {
    id: &'a str,
    name: &'a str,
    enabled: bool,
    rights: String,
    level: Level,
    /// Empty for all.
    buckets: Vec<&'a str>,
    /// Empty for all.
    prefixes: Vec<&'a str>,
    /// `own-buckets`, or `only` for a metrics-only key.
    #[serde(skip_serializing_if = "Option::is_none")]
    metrics: Option<&'static str>,
    created: String,
}

impl<'a> KeyRow<'a> {
    pub(super) fn from_key(key: &'a AccessKey) -> Self {
        let limited_scope = key.buckets_in_metrics().map(|_| key.metrics.as_str());
        Self {
            id: key.id.as_str(),
            name: &key.name,
            enabled: key.is_enabled,
            rights: key.access.rights.to_string(),
            level: key.access.level,
            buckets: key.access.buckets.iter().map(lode_core::object::Bucket::as_str).collect(),
            prefixes: key.access.prefixes.iter().map(lode_core::object::Key::as_str).collect(),
            metrics: if key.is_metrics_only() { Some("only") } else { limited_scope },
            created: timestamp(key.created).without_fraction(),
        }
    }
}
