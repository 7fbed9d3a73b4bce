//! The commands about users and their rights. They send the calls of administration, without MinIO's encryption of bodies.

pub(super) mod apply;
pub(super) mod check;
pub(super) mod groups;
pub(super) mod history;
pub(super) mod keys;
pub(super) mod policies;
pub(super) mod replicas;
pub(super) mod targets;
pub(super) mod undo;
pub(super) mod unreadable;
pub(super) mod users;
pub(super) mod windows;

use http_types::Method;
use lode_core::routes::s3_passage::PREFIX;
use lode_smol::http::client::Request;
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::refusal;
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;
use crate::startup::name::{escape_for_query, for_people};
use crate::startup::output::remark;

/// The longest answer, in bytes. This is enough for hundreds of thousands of users.
const ANSWER_BYTES: usize = 128 << 20;

/// Sends the calls of one command.
pub(super) struct Admin(ApiServers);

impl Admin {
    pub(super) fn new(cluster: &ClusterArgs) -> Self {
        Self(ApiServers::new(cluster))
    }

    async fn get(&self, name: &str, query: &[(&str, &str)]) -> Result<Value, Failure> {
        self.call(Method::Get, name, query, "").await
    }

    /// An empty answer is `Null`.
    async fn call(&self, method: Method, name: &str, query: &[(&str, &str)], body: &str) -> Result<Value, Failure> {
        let query: Vec<_> =
            query.iter().map(|(name, value)| format!("{name}={}", escape_for_query(value.as_ref()))).collect();
        let target = format!(
            "{}/-/admin/{name}{}{}",
            PREFIX.trim_end_matches('/'),
            if query.is_empty() { "" } else { "?" },
            query.join("&")
        );
        let request = Request::new(method, &target);
        let response = if method == Method::Get {
            self.0.read(&request).await?
        } else {
            // A long file takes its time.
            self.0.send(&request.body(body.as_bytes()).head_limit(std::time::Duration::from_secs(3600))).await?
        };
        if !(200..300).contains(&response.status()) {
            return Err(refusal(response).await);
        }
        let body = response.read_whole(ANSWER_BYTES).await.map_err(Failure::Broken)?;
        if body.is_empty() {
            Ok(Value::Null)
        } else {
            serde_json::from_slice(&body).map_err(|error| Failure::InvalidResponse(error.to_string()))
        }
    }
}

/// The items of a list, or of a text with commas, as MinIO has both.
fn names(value: &Value) -> Vec<&str> {
    let listed = value.as_array().into_iter().flatten().filter_map(Value::as_str);
    listed.chain(value.as_str().into_iter().flat_map(|text| text.split(','))).filter(|name| !name.is_empty()).collect()
}

/// Prints the warnings in an answer, and returns them.
fn show_warnings(answer: &Value) -> Vec<&str> {
    let warnings = names(&answer["warnings"]);
    for warning in &warnings {
        remark(&format!("warning: {}", for_people(warning)));
    }
    warnings
}

/// Those names for people.
fn listed(value: &Value) -> String {
    for_people(&names(value).join(" "))
}

const fn status(is_enabled: bool) -> &'static str {
    if is_enabled { "enabled" } else { "disabled" }
}
