//! The client for the admin API, and the commands that use it: users, policies, undo, replication and event targets.
//!
//! The calls about users and policies are those of MinIO's admin API, but without MinIO's encryption of the bodies.

pub(super) mod access;
pub(super) mod apply;
mod check;
pub(super) mod encryption;
pub(super) mod groups;
pub(super) mod history;
pub(super) mod keys;
mod option_change;
mod pages;
pub(super) mod policies;
pub(super) mod replicas;
pub(super) mod space;
pub(super) mod targets;
pub(super) mod top;
pub(super) mod trace;
pub(super) mod undo;
pub(super) mod unreadable;
pub(super) mod users;
pub(super) mod whoami;
pub(super) mod windows;

use std::time::Duration;

use http_types::Method;
use lode_core::routes::s3_passage::PREFIX;
use lode_smol::http::client::Request;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::refusal;
use super::lenient_json::{self, or_default};
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;
use crate::startup::name::{escape_for_query, for_people};
use crate::startup::output::{Output, remark, to_json};

/// The size limit for a response. This is enough for hundreds of thousands of users.
const MAX_RESPONSE_BYTES: usize = 128 << 20;

/// How long to wait for the response to a call that changes something. Applying a long file can take a long time.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(3600);

/// The statuses of users and groups, as the admin API spells them.
const ENABLED: &str = "enabled";
const DISABLED: &str = "disabled";

/// The query parameters of a call, as names and unescaped values.
type Query<'a> = Vec<(&'a str, &'a str)>;

/// A client for the admin API.
pub(super) struct Admin(ApiServers);

impl Admin {
    pub(super) fn new(cluster: &ClusterArgs) -> Self {
        Self(ApiServers::new(cluster))
    }

    pub(super) async fn get(&self, name: &str, query: &[(&str, &str)]) -> Result<Value, Failure> {
        self.call(Method::Get, name, query, "").await
    }

    /// Sends the call with this name, and returns the JSON of its response. An empty response is `Null`.
    async fn call(&self, method: Method, name: &str, query: &[(&str, &str)], body: &str) -> Result<Value, Failure> {
        let target = request_target(name, query);
        let request = Request::new(method, &target);
        let response = if method == Method::Get {
            self.0.read(&request).await?
        } else {
            self.0.send(&request.body(body.as_bytes()).head_limit(CHANGE_TIMEOUT)).await?
        };
        if !(200..300).contains(&response.status()) {
            return Err(refusal(response).await);
        }
        let body = response.read_whole(MAX_RESPONSE_BYTES).await.map_err(Failure::Broken)?;
        if body.is_empty() {
            Ok(Value::Null)
        } else {
            serde_json::from_slice(&body).map_err(|error| Failure::InvalidResponse(error.to_string()))
        }
    }

    /// Fetches all pages of a call that lists the failures of an event target or of a replica.
    async fn all_failures(&self, name: &str, query: &[(&str, &str)]) -> Result<FailureList, Failure> {
        let mut failures = Vec::new();
        let mut next = Some("0".to_owned());
        while let Some(from) = next {
            let mut query = query.to_vec();
            query.push(("from", &from));
            let page: FailurePage = lenient_json::read(&self.get(name, &query).await?);
            failures.extend(page.failures);
            next = page.next;
        }
        Ok(FailureList { failures })
    }
}

fn request_target(call_name: &str, query: &[(&str, &str)]) -> String {
    let path = format!("{}/-/admin/{call_name}", PREFIX.trim_end_matches('/'));
    if query.is_empty() {
        return path;
    }
    let parameters: Vec<_> =
        query.iter().map(|(name, value)| format!("{name}={}", escape_for_query(value.as_ref()))).collect();
    format!("{path}?{}", parameters.join("&"))
}

/// Reads a response whose fields are all required.
pub(super) fn read_response<T: serde::de::DeserializeOwned>(response: &Value) -> Result<T, Failure> {
    T::deserialize(response).map_err(|error| Failure::InvalidResponse(error.to_string()))
}

fn json_body(fields: &impl Serialize) -> String {
    to_json(fields).to_string()
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct FailurePage {
    #[serde(deserialize_with = "or_default")]
    failures: Vec<Value>,
    /// The parameter `from` for the next page, or `None` on the last page.
    #[serde(deserialize_with = "or_default")]
    next: Option<String>,
}

/// The failures as the server sent them, so that `--json` also prints fields that this release does not know.
#[derive(Serialize)]
struct FailureList {
    failures: Vec<Value>,
}

/// The response to a call that retries or drops failures. Each call sends one of these numbers.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FailureCounts {
    retried: Value,
    dropped: Value,
}

/// A list of non-empty strings. MinIO's API sends some lists as arrays, and others as one string with commas.
#[derive(Default, Deserialize, Serialize)]
#[serde(from = "Value")]
struct StringList(Vec<String>);

impl From<Value> for StringList {
    fn from(value: Value) -> Self {
        let items: Vec<&str> = if let Some(text) = value.as_str() {
            text.split(',').collect()
        } else {
            value.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
        };
        Self(items.into_iter().filter(|item| !item.is_empty()).map(str::to_owned).collect())
    }
}

impl StringList {
    /// Joins the strings for a table cell.
    fn to_text(&self) -> String {
        for_people(&self.0.join(" "))
    }

    /// Puts each string on a line of its own.
    fn to_lines(&self) -> String {
        self.0.iter().map(|item| for_people(item) + "\n").collect()
    }
}

/// Prints the warnings in a response, and returns them.
fn show_warnings(response: &Value) -> StringList {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Response {
        warnings: StringList,
    }

    let Response { warnings } = lenient_json::read(response);
    for warning in &warnings.0 {
        remark(&format!("warning: {}", for_people(warning)));
    }
    warnings
}

/// Confirms a change with a sentence such as "the user alice is disabled".
fn print_new_state(kind: &str, name: &str, state: &str, output: Output) -> Result<(), Failure> {
    #[derive(Serialize)]
    struct NewState<'a> {
        name: &'a str,
        state: &'a str,
    }

    output.done(&format!("the {kind} {name} is {state}\n"), &to_json(&NewState { name, state }))
}
