//! Reads event targets from MinIO's environment variables, such as `MINIO_NOTIFY_WEBHOOK_ENDPOINT_NAME`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use super::id::{AMQP, WEBHOOK};
use super::{MAX_QUEUE_LIMIT, Target};
use crate::auth::variables::{SettingAndName, parse_switch};
use crate::base::json;

/// What can follow `MINIO_NOTIFY_WEBHOOK_` or `MINIO_NOTIFY_AMQP_`. [`SettingAndName::split`] takes the first one that matches,
/// so `EXCHANGE_TYPE` must come before `EXCHANGE`.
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

impl Target {
    /// Whether [`from_variables`](Self::from_variables) reads the variable with this name.
    #[must_use]
    pub fn reads(variable: &str) -> bool {
        Variable::parse(variable).is_some()
    }

    /// Returns each target that these names and values describe, or the reason why it is ignored. Targets that are explicitly
    /// turned off are left out.
    pub fn from_variables<'a>(variables: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<Result<Self, String>> {
        let mut targets: BTreeMap<KindAndName<'_>, Settings> = BTreeMap::new();
        for (name, value) in variables {
            let Some(variable) = Variable::parse(name.trim()) else { continue };
            let value = value.trim();
            if !value.is_empty() {
                targets.entry(variable.target).or_default().set(variable.setting, value);
            }
        }

        let mut results = Vec::new();
        for (KindAndName { kind, name }, settings) in targets {
            let target = match settings.enable {
                Some(true) => Self::new(name, &json::to_value(&settings)),
                Some(false) => continue,
                // A missing or misspelled ENABLE is probably a mistake, so it is reported.
                None => Err("ENABLE is not on".into()),
            };
            let kind = kind.to_uppercase();
            let explain = |reason| format!("the target {name} of MINIO_NOTIFY_{kind}_* is ignored: {reason}");
            results.push(target.map_err(explain));
        }
        results
    }

    #[deprecated(note = "use `Target::from_variables`")]
    pub fn all_of<'a>(variables: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<Result<Self, String>> {
        Self::from_variables(variables)
    }
}

/// The meaning of a variable's name.
struct Variable<'a> {
    target: KindAndName<'a>,
    /// One of [`SETTINGS`].
    setting: &'static str,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct KindAndName<'a> {
    kind: &'static str,
    name: &'a str,
}

impl<'a> Variable<'a> {
    fn parse(variable: &'a str) -> Option<Self> {
        let (kind, rest) = variable.strip_prefix("MINIO_NOTIFY_")?.split_once('_')?;
        let kind = [WEBHOOK, AMQP].into_iter().find(|known| known.eq_ignore_ascii_case(kind))?;
        let SettingAndName { setting, name } = SettingAndName::split(rest, &SETTINGS)?;
        Some(Self { target: KindAndName { kind, name }, setting })
    }
}

/// The variables of one target, in the form that [`Target::new`] reads.
#[derive(Default, Serialize)]
struct Settings {
    enable: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    auth_token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    exchange: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    exchange_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    routing_key: Option<String>,
    /// This is always written, because its default must be MinIO's `false` and not our `true`. Existing consumers declare the
    /// exchange with MinIO's default.
    durable: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    auto_deleted: Option<bool>,
    /// A value that is not a number is passed on as a string, so that [`Target::new`] reports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    queue_limit: Option<Value>,
}

impl Settings {
    fn set(&mut self, setting: &str, value: &str) {
        let is_on = parse_switch(value) == Some(true);
        match setting {
            "ENABLE" => self.enable = parse_switch(value),
            "ENDPOINT" | "URL" => self.url = Some(value.into()),
            "AUTH_TOKEN" => self.auth_token = Some(value.into()),
            "EXCHANGE" => self.exchange = Some(value.into()),
            "EXCHANGE_TYPE" => self.exchange_type = Some(value.into()),
            "ROUTING_KEY" => self.routing_key = Some(value.into()),
            "DURABLE" => self.durable = is_on,
            "AUTO_DELETED" => self.auto_deleted = Some(is_on),
            "QUEUE_LIMIT" => {
                self.queue_limit = Some(match value.parse::<u64>() {
                    Ok(limit) => limit.min(MAX_QUEUE_LIMIT).into(),
                    Err(_) => value.into(),
                });
            }
            _ => unreachable!("each of SETTINGS has an arm"),
        }
    }
}
