//! Checks the JSON settings of an event target, and builds the [`Target`] from them.
//!
//! URLs and tokens are secret, so no error message quotes a setting.

use alloc::format;
use alloc::string::String;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::id::{AMQP, TargetId, WEBHOOK};
use super::{DEFAULT_QUEUE_LIMIT, Endpoint, Exchange, MAX_QUEUE_LIMIT, Target};
use crate::auth::openid::WebUrl;
use crate::base::json::{self, Setting, or_default};
use crate::base::name::escape::unescape;

const INVALID_URL: &str =
    "the URL must be like https://host/path or amqp://user:password@host/vhost, with special characters written as %XX";

/// AMQP sends names and routing keys as "short strings", whose length must fit into one byte.
const MAX_AMQP_NAME_BYTES: usize = 255;

impl Target {
    /// Whether both send the same events to the same place, however their settings were written.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.id == other.id && self.endpoint == other.endpoint && self.queue_limit == other.queue_limit
    }

    /// Creates a target from a JSON object. The scheme of its `url` decides whether the target is a webhook or an AMQP exchange.
    ///
    /// Any target may have a `queue_limit`. A webhook may have an `auth_token`. An AMQP target may have `exchange`,
    /// `exchange_type`, `routing_key`, `durable`, `auto_deleted` and `skip_full_queues`. With the last one, an event counts as
    /// delivered even if one of the broker's queues rejects it.
    ///
    /// # Errors
    /// A message that says what is wrong, and quotes no value.
    pub fn new(name: &str, settings: &Value) -> Result<Self, String> {
        // Reading fails only if the value is not an object. That is then reported as an invalid URL.
        let fields: Settings = json::read(settings).unwrap_or_default();
        let url = TargetUrl::parse(&fields.url).ok_or(INVALID_URL)?;
        let endpoint = if url.is_http() { fields.webhook(&url)? } else { Endpoint::Amqp(fields.amqp_exchange(&url)?) };
        let queue_limit = fields.checked_queue_limit()?;
        Ok(Self { id: url.target_id(name)?, endpoint, address: url.address(), queue_limit, settings: settings.clone() })
    }

    /// The ID that [`new`](Self::new) would give the target. Only the `url` of the settings is read.
    pub(crate) fn id_for(name: &str, settings: &Value) -> Result<TargetId, &'static str> {
        let fields: Settings = json::read(settings).unwrap_or_default();
        TargetUrl::parse(&fields.url).ok_or(INVALID_URL)?.target_id(name)
    }

    /// This target's settings, with the fields of `changes` in place of its own.
    pub(crate) fn settings_with(&self, changes: &Value) -> Value {
        let mut settings = self.settings.clone();
        if self.loses_token_with(changes) {
            settings["auth_token"] = Value::Null;
        }
        for (name, value) in changes.as_object().into_iter().flatten() {
            settings[name] = value.clone();
        }
        settings
    }

    /// Whether the stored token is dropped although `changes` do not name it. Another server must not learn it, and it would
    /// override the credentials in a new URL.
    pub(crate) fn loses_token_with(&self, changes: &Value) -> bool {
        let old: Settings = json::read(&self.settings).unwrap_or_default();
        let new: Settings = json::read(changes).unwrap_or_default();
        let fits = |url: TargetUrl<'_>| url.address() == self.address && url.credentials.is_empty();
        let is_valid_there = new.url == old.url || TargetUrl::parse(&new.url).is_some_and(fits);
        !old.auth_token.is_empty() && changes.get("auth_token").is_none() && !is_valid_there
    }
}

/// Except for `queue_limit`, a field of the wrong type counts as missing.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Settings {
    #[serde(deserialize_with = "trimmed")]
    url: String,
    queue_limit: Setting<u64>,
    #[serde(deserialize_with = "trimmed")]
    auth_token: String,
    #[serde(deserialize_with = "trimmed")]
    exchange: String,
    #[serde(deserialize_with = "trimmed")]
    exchange_type: String,
    #[serde(deserialize_with = "trimmed")]
    routing_key: String,
    #[serde(deserialize_with = "or_default")]
    durable: Option<bool>,
    #[serde(deserialize_with = "or_default")]
    auto_deleted: bool,
    #[serde(deserialize_with = "or_default")]
    skip_full_queues: bool,
}

/// Reads a string without its surrounding white space, and any other value as an empty string.
fn trimmed<'de, D: Deserializer<'de>>(field: D) -> Result<String, D::Error> {
    let text: String = or_default(field)?;
    Ok(text.trim().into())
}

impl Settings {
    fn webhook(&self, url: &TargetUrl<'_>) -> Result<Endpoint, &'static str> {
        if self.amqp_names().iter().any(|name| !name.is_empty()) {
            return Err("a webhook has no exchange and no routing key");
        }
        let authorization = authorization_header(&self.auth_token, url.credentials)?;
        Ok(Endpoint::Webhook { url: url.as_http.clone(), authorization })
    }

    fn amqp_exchange(&self, url: &TargetUrl<'_>) -> Result<Exchange, String> {
        // An unescaped `/` or `?` in a password moves the rest of the password, and the `@` after it, into the path.
        if url.path.contains('@') || !self.auth_token.is_empty() {
            return Err(format!("{INVALID_URL}; AMQP takes no token"));
        }
        let has_destination = !self.exchange.is_empty() || !self.routing_key.is_empty();
        let has_long_name = self.amqp_names().iter().any(|name| name.len() > MAX_AMQP_NAME_BYTES);
        if !has_destination || has_long_name {
            return Err(format!(
                "AMQP needs an exchange or a routing key, each of at most {MAX_AMQP_NAME_BYTES} bytes"
            ));
        }
        let kind = if self.exchange_type.is_empty() { "fanout" } else { &self.exchange_type };
        Ok(Exchange {
            url: self.url.clone(),
            name: self.exchange.clone(),
            routing_key: self.routing_key.clone(),
            kind: kind.into(),
            is_durable: self.durable.unwrap_or(true),
            is_auto_deleted: self.auto_deleted,
            skips_full_queues: self.skip_full_queues,
        })
    }

    fn amqp_names(&self) -> [&str; 3] {
        [&self.exchange, &self.exchange_type, &self.routing_key]
    }

    fn checked_queue_limit(&self) -> Result<u64, String> {
        match self.queue_limit {
            Setting::Unset | Setting::Set(0) => Ok(DEFAULT_QUEUE_LIMIT),
            Setting::Set(limit) if limit <= MAX_QUEUE_LIMIT => Ok(limit),
            Setting::Set(_) | Setting::WrongType => {
                Err(format!("the queue limit must be a number up to {MAX_QUEUE_LIMIT}"))
            }
        }
    }
}

/// The parts of `scheme://credentials@host:port/path`, where the scheme is `http`, `https`, `amqp` or `amqps`.
struct TargetUrl<'a> {
    /// In lower case.
    scheme: String,
    /// `user:password` with its `%XX` escapes, or empty.
    credentials: &'a str,
    host_and_port: &'a str,
    /// The path and the query. It may be empty.
    path: &'a str,
    /// The same URL without the credentials, and with `http` in place of `amqp`.
    as_http: WebUrl,
}

impl<'a> TargetUrl<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let scheme = scheme.to_ascii_lowercase();
        let path_start = rest.find(['/', '?']).unwrap_or(rest.len());
        let (authority, path) = rest.split_at(path_start);
        let (credentials, host_and_port) = authority.rsplit_once('@').unwrap_or(("", authority));

        // AMQP URLs have the same syntax as HTTP URLs, so one parser checks both.
        let http_scheme = scheme.replace("amqp", "http");
        let slash = if path.starts_with('/') { "" } else { "/" };
        let as_http = WebUrl::read(&format!("{http_scheme}://{host_and_port}{slash}{path}"))?;
        // A URL without a port gets its scheme's default, so `None` means that the port is invalid.
        if as_http.port().is_none() || as_http.host().is_empty() {
            return None;
        }
        Some(Self { scheme, credentials, host_and_port, path, as_http })
    }

    fn is_http(&self) -> bool {
        self.scheme.starts_with("http")
    }

    fn address(&self) -> String {
        format!("{}://{}", self.scheme, self.host_and_port)
    }

    fn target_id(&self, name: &str) -> Result<TargetId, &'static str> {
        let kind = if self.is_http() { WEBHOOK } else { AMQP };
        TargetId::read(&format!("{name}:{kind}"))
            .ok_or("its name must have 1 to 64 letters, digits, dots, dashes and underscores")
    }
}

/// Returns the value of a webhook's header `Authorization`. A token takes precedence over credentials in the URL.
fn authorization_header(token: &str, credentials: &str) -> Result<Option<String>, &'static str> {
    if !token.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
        return Err("the token must be one line of ASCII");
    }
    let credentials = unescape(credentials.as_bytes()).map_err(|_| "a % in the password must be written as %25")?;
    let header = if token.contains(' ') {
        // A token of several words begins with its own authentication scheme.
        Some(token.into())
    } else if !token.is_empty() {
        Some(format!("Bearer {token}"))
    } else if !credentials.is_empty() {
        Some(format!("Basic {}", STANDARD.encode(credentials)))
    } else {
        None
    };
    Ok(header)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    proptest! {
        #[test]
        fn no_password_is_shown(scheme in "https?|amqps?|ftp", odd in "[/?#@%: ]{0,2}") {
            let exchange = scheme.starts_with('a').then_some("e");
            let settings = json!({ "url": format!("{scheme}://user:s3cret{odd}@host/s3cret"), "exchange": exchange });
            let target = Target::new("a", &settings);
            let shown = format!("{target:?}");
            prop_assert!(!shown.contains("s3cret"), "{}", shown);
            prop_assert!(target.is_ok() || !odd.is_empty() || scheme == "ftp");
        }
    }
}
