//! Targets: the servers that get events, and what this store logs in to them with.
//!
//! Only the operator's variables and administrators name targets. The rules of a bucket merely choose among them.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::identity::{optional, time};
use super::openid::WebUrl;
pub use super::send_error::{SendError, SendErrorKind};
use crate::base::name::escape::unescape;
use crate::base::time::WallTime;
use crate::object::Bucket;
use crate::object::origin::Site;

/// How many events may wait for a target.
pub const DEFAULT_QUEUE_LIMIT: u64 = 100_000;
pub(super) const MAX_QUEUE_LIMIT: u64 = 1_000_000;

/// What follows `MINIO_NOTIFY_WEBHOOK_` or `MINIO_NOTIFY_AMQP_`. A name that begins like another one comes before it.
const SETTINGS: [&str; 10] = [
    "ENABLE",
    "ENDPOINT",
    "URL",
    "AUTH_TOKEN",
    "EXCHANGE_TYPE",
    "EXCHANGE",
    "ROUTING_KEY",
    "DURABLE",
    "AUTO_DELETED",
    "QUEUE_LIMIT",
];

const KINDS: [&str; 2] = ["webhook", "amqp"];

/// `NAME:webhook`, `NAME:amqp` or `NAME:replica`. A name has 1 to 64 letters, digits, dots, dashes and underscores.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetId(String);

/// `Debug` prints no secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct Target {
    pub id: TargetId,
    pub endpoint: Endpoint,
    /// Scheme, host and port. The rest of a URL may be secret.
    pub address: String,
    /// If more events wait, the oldest are dropped.
    pub queue_limit: u64,
    /// What it was [made](Self::new) of, with its secrets.
    pub(super) settings: Value,
}

#[derive(Clone, PartialEq, Eq)]
pub enum Endpoint {
    Webhook { url: WebUrl, authorization: Option<String> },
    Amqp(Exchange),
}

/// An exchange of AMQP 0-9-1. All texts but the URL have at most 255 bytes.
#[derive(Clone, PartialEq, Eq)]
pub struct Exchange {
    pub url: String,
    pub name: String,
    pub routing_key: String,
    /// These three count if the exchange has to be declared.
    pub kind: String,
    pub is_durable: bool,
    pub is_auto_deleted: bool,
    /// Whether an event counts as delivered although a queue has rejected it.
    pub skips_full_queues: bool,
}

/// How far a target has come. The change log has it, so it outlives the outbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// The id of the catalog that has the events from `until` on. Each recovery changes that id.
    pub catalog: u64,
    /// Earlier events were delivered, or have been in a gap.
    pub until: WallTime,
    /// It stays until an operator clears it.
    pub gap: Option<Gap>,
    /// The versions that were written since the start of this gap have yet to be announced again.
    pub resend: Option<Gap>,
}

/// The times, both included, between which a target may have missed events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    pub since: WallTime,
    pub until: WallTime,
}

impl TargetId {
    /// Reads what `Display` writes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (name, kind) = text.split_once(':')?;
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        (is_plain && (1..=64).contains(&name.len()) && (KINDS.contains(&kind) || kind == "replica"))
            .then(|| Self(text.into()))
    }

    /// Reads `arn:minio:sqs:REGION:NAME:KIND`. Partition, service and region do not count. A replica has no ARN.
    #[must_use]
    pub fn of_arn(arn: &str) -> Option<Self> {
        Self::read(arn.strip_prefix("arn:")?.splitn(4, ':').nth(3)?).filter(|id| !id.is_replica())
    }

    pub(crate) fn of_replica(bucket: &Bucket, url: &str) -> Self {
        Self(format!("{}:replica", Site::of(url, bucket.as_str())))
    }

    #[must_use]
    pub fn is_replica(&self) -> bool {
        self.name_and_kind().1 == "replica"
    }

    #[must_use]
    pub fn arn(&self) -> String {
        format!("arn:minio:sqs::{self}")
    }

    #[must_use]
    pub fn name_and_kind(&self) -> (&str, &str) {
        self.0.split_once(':').unwrap_or_default()
    }
}

impl fmt::Display for TargetId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Target({} at {})", self.id, self.address)
    }
}

impl Target {
    /// `settings` has a `url`, and may have `queue_limit`. For HTTP it may have `auth_token`, for AMQP `exchange`,
    /// `exchange_type`, `routing_key`, `durable`, `auto_deleted` and `skip_full_queues`.
    ///
    /// # Errors
    /// What is wrong, without any value.
    pub fn new(name: &str, settings: &Value) -> Result<Self, String> {
        let text = |name: &str| settings[name].as_str().unwrap_or_default().trim();
        let bad_url = || {
            "the URL must be like https://host/path or amqp://user:password@host/vhost, with special characters written as %XX"
                .to_string()
        };
        let (scheme, rest) = text("url").split_once("://").ok_or_else(bad_url)?;
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (login, host) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (scheme, slash) = (scheme.to_ascii_lowercase(), if path.starts_with('/') { "" } else { "/" });
        let url = WebUrl::read(&format!("{}://{host}{slash}{path}", scheme.replace("amqp", "http")));
        let url = url.filter(|url| url.port().is_some() && !url.host().is_empty()).ok_or_else(bad_url)?;
        let of_amqp @ [exchange, kind, routing_key] = ["exchange", "exchange_type", "routing_key"].map(text);
        let (id, endpoint) = if scheme.starts_with("http") {
            if of_amqp != [""; 3] {
                return Err("a webhook has no exchange and no routing key".into());
            }
            (
                format!("{name}:webhook"),
                Endpoint::Webhook { url, authorization: authorization(text("auth_token"), login)? },
            )
        } else {
            if path.contains('@') || !text("auth_token").is_empty() {
                return Err(bad_url() + "; AMQP takes no token");
            }
            if (exchange.is_empty() && routing_key.is_empty()) || of_amqp.iter().any(|text| text.len() > 255) {
                return Err("AMQP needs an exchange or a routing key, each of at most 255 bytes".into());
            }
            let exchange = Exchange {
                url: text("url").into(),
                name: exchange.into(),
                routing_key: routing_key.into(),
                kind: if kind.is_empty() { "fanout" } else { kind }.into(),
                is_durable: settings["durable"] != false,
                is_auto_deleted: settings["auto_deleted"] == true,
                skips_full_queues: settings["skip_full_queues"] == true,
            };
            (format!("{name}:amqp"), Endpoint::Amqp(exchange))
        };
        let limit =
            optional(&settings["queue_limit"], |limit| limit.as_u64().filter(|limit| *limit <= MAX_QUEUE_LIMIT));
        let limit = limit.map_err(|()| format!("the queue limit must be a number up to {MAX_QUEUE_LIMIT}"))?;
        Ok(Self {
            id: TargetId::read(&id)
                .ok_or("its name must have 1 to 64 letters, digits, dots, dashes and underscores")?,
            endpoint,
            address: format!("{scheme}://{host}"),
            queue_limit: limit.filter(|limit| *limit > 0).unwrap_or(DEFAULT_QUEUE_LIMIT),
            settings: settings.clone(),
        })
    }

    /// Whether [`all_of`](Self::all_of) reads the variable with this name.
    #[must_use]
    pub fn reads(variable: &str) -> bool {
        setting_of(variable).is_some()
    }

    /// The targets that MinIO's variables describe, or why they are left out.
    pub fn all_of<'a>(variables: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<Result<Self, String>> {
        let mut all = BTreeMap::new();
        for (variable, value) in variables.map(|(name, value)| (name.trim(), value.trim())) {
            let Some((kind, name, setting)) = setting_of(variable).filter(|_| !value.is_empty()) else { continue };
            // The consumers of MinIO's exchanges declare them with its default.
            let settings = all.entry((kind, name)).or_insert_with(|| json!({ "durable": false }));
            settings[setting.to_ascii_lowercase().replace("endpoint", "url")] = match setting {
                // Any other word is a slip, and is reported.
                "ENABLE"
                    if !["on", "true", "1", "enabled", "off", "false", "0", "disabled", ""]
                        .contains(&&*value.to_ascii_lowercase()) =>
                {
                    value.into()
                }
                "ENABLE" | "DURABLE" | "AUTO_DELETED" => {
                    ["on", "true", "1", "enabled"].contains(&&*value.to_ascii_lowercase()).into()
                }
                "QUEUE_LIMIT" => value.parse().map_or(value.into(), |limit: u64| limit.min(MAX_QUEUE_LIMIT).into()),
                _ => value.into(),
            };
        }
        all.retain(|_, settings| settings["enable"] != false);
        let made = all.iter().map(|((kind, name), settings)| {
            let target =
                if settings["enable"] == true { Self::new(name, settings) } else { Err("ENABLE is not on".into()) };
            target
                .map_err(|why| format!("the target {name} of MINIO_NOTIFY_{}_* is ignored: {why}", kind.to_uppercase()))
        });
        made.collect()
    }
}

/// The kind and the name of the target, and the setting.
fn setting_of(variable: &str) -> Option<(&'static str, &str, &'static str)> {
    let (kind, rest) = variable.strip_prefix("MINIO_NOTIFY_")?.split_once('_')?;
    let kind = KINDS.into_iter().find(|known| known.eq_ignore_ascii_case(kind))?;
    SETTINGS.into_iter().find_map(|setting| match rest.strip_prefix(setting)? {
        "" => Some((kind, "_", setting)),
        name => Some((kind, name.strip_prefix('_')?, setting)),
    })
}

/// A token of two words names its own scheme. `login` is what a URL has before its host.
fn authorization(token: &str, login: &str) -> Result<Option<String>, &'static str> {
    if !token.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
        return Err("the token must be one line of ASCII");
    }
    let login = unescape(login.as_bytes()).map_err(|_| "a % in the password must be written as %25")?;
    Ok(match token {
        "" => (!login.is_empty()).then(|| format!("Basic {}", STANDARD.encode(login))),
        _ if token.contains(' ') => Some(token.into()),
        _ => Some(format!("Bearer {token}")),
    })
}

impl Progress {
    /// Widens the gap so that it includes these times, and asks for its versions to be announced again.
    pub fn miss(&mut self, one: WallTime, other: WallTime) {
        let (since, until) = (one.min(other), one.max(other));
        if let Some(resend) = &mut self.resend {
            // A courier begins its announcements anew only if this changes, which a clock that was set back would prevent.
            resend.until = resend.until + Duration::from_millis(1);
        }
        for gap in [&mut self.gap, &mut self.resend] {
            let gap = gap.get_or_insert(Gap { since, until });
            *gap = Gap { since: gap.since.min(since), until: gap.until.max(until) };
        }
    }

    pub(super) fn to_json(self) -> Value {
        let [gap, resend] =
            [self.gap, self.resend].map(|gap| gap.map(|gap| [gap.since.as_millis(), gap.until.as_millis()]));
        json!({ "kind": "progress", "catalog": self.catalog, "until": self.until.as_millis(), "gap": gap, "resend": resend })
    }

    pub(super) fn of_json(value: &Value) -> Option<Self> {
        let gap =
            |name: &str| optional(&value[name], |gap| Some(Gap { since: time(&gap[0])?, until: time(&gap[1])? })).ok();
        Some(Self {
            catalog: value["catalog"].as_u64()?,
            until: time(&value["until"])?,
            gap: gap("gap")?,
            resend: gap("resend")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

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
