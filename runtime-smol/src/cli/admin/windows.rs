//! Undo windows, as `lode bucket` and `lode status` set and show them.

use std::time::Duration;

use http_types::Method;
use lode_core::object::Bucket;
use lode_core::s3::timestamp::Length;
use serde::Deserialize;
use serde_json::Value;

use super::Admin;
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;
use crate::startup::progress::size;

/// The windows as a server lists them.
#[derive(Debug, Default, Deserialize)]
pub(in crate::cli) struct Windows(Vec<Value>);

impl Windows {
    /// There are none if the server is older, or does not show them to this key.
    pub(in crate::cli) async fn read(cluster: &ClusterArgs) -> Self {
        Admin::new(cluster).get("undo-windows", &[]).await.map(|answer| Self::listed_in(&answer)).unwrap_or_default()
    }

    /// Returns a line for people, and the window.
    pub(in crate::cli) async fn set(
        cluster: &ClusterArgs,
        bucket: &Bucket,
        to: Duration,
    ) -> Result<(String, Value), Failure> {
        let query = [("bucket", bucket.as_str()), ("seconds", &to.as_secs().to_string())];
        let all = Self::listed_in(&Admin::new(cluster).call(Method::Put, "set-undo-window", &query, "").await?);
        let Some(window) = all.of(bucket.as_str()) else {
            // The server extends the windows of deleted buckets if no bucket has the name now.
            return Ok(if to.is_zero() {
                (format!("{bucket} has no undo window\n"), Value::Null)
            } else {
                all.extended(bucket, to)
            });
        };
        let present = length(window);
        let rest = window["shorter"]["at"].as_str().map(|at| {
            format!(
                " until {at}; then it is {to}. The delay protects against stolen access keys\n\
                 To cancel: lode bucket set {bucket} --undo {present}\n\
                 To apply it now, run on the server: lode catalog set-undo {bucket} {to} --catalog URL",
                to = Length(to)
            )
        });
        let mut message = format!("{bucket} has an undo window of {present}{}\n", rest.unwrap_or_default());
        if all.deleted().any(|deleted| length(deleted).0 < to) {
            message += &format!(
                "A deleted bucket with this name has a shorter window. To extend it: lode bucket set {bucket} --deleted --undo {}\n",
                Length(to)
            );
        }
        Ok((message, window.clone()))
    }

    /// Like [`set`](Self::set), for the deleted buckets with this name.
    pub(in crate::cli) async fn extend_deleted(
        cluster: &ClusterArgs,
        bucket: &Bucket,
        to: Duration,
    ) -> Result<(String, Value), Failure> {
        let query = [("bucket", bucket.as_str()), ("seconds", &to.as_secs().to_string()), ("deleted", "true")];
        let answer = Admin::new(cluster).call(Method::Put, "set-undo-window", &query, "").await?;
        let (message, window) = Self::listed_in(&answer).extended(bucket, to);
        if window.is_null() {
            return Err(Failure::InvalidResponse(
                "the server ignored --deleted and changed the existing bucket's window: upgrade it".to_owned(),
            ));
        }
        Ok((message, window))
    }

    fn extended(&self, bucket: &Bucket, to: Duration) -> (String, Value) {
        let window = self.deleted().find(|window| length(window).0 == to);
        (
            format!("the deleted bucket {bucket} has an undo window of {}\n", Length(to)),
            window.cloned().unwrap_or_default(),
        )
    }

    fn deleted(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(|window| !window["deleted"].is_null())
    }

    fn listed_in(answer: &Value) -> Self {
        Self(answer["windows"].as_array().cloned().unwrap_or_default())
    }

    fn open(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(|window| window["deleted"].is_null() && window["seconds"] != 0)
    }

    pub(in crate::cli) fn of(&self, bucket: &str) -> Option<&Value> {
        self.open().find(|window| window["bucket"] == bucket)
    }

    /// For the list of buckets.
    pub(in crate::cli) fn remark(&self, bucket: &str) -> Option<String> {
        let window = self.of(bucket)?;
        let shorter = window["shorter"]["at"].as_str().map(|at| format!(" ({} from {at})", length(&window["shorter"])));
        Some(format!("undo {}{}, {} kept", length(window), shorter.unwrap_or_default(), size(kept(window, "bytes"))))
    }

    /// For the status.
    pub(in crate::cli) fn render(&self) -> String {
        if self.0.is_empty() {
            return String::new();
        }
        let [versions, bytes] = ["versions", "bytes"].map(|name| self.0.iter().map(|one| kept(one, name)).sum::<u64>());
        let (plural, open) = (if versions == 1 { "" } else { "s" }, self.open().count());
        format!(
            "undo         {} in {versions} kept version{plural}; buckets with an undo window: {open}\n",
            size(bytes)
        )
    }
}

fn length(window: &Value) -> Length {
    Length(Duration::from_secs(window["seconds"].as_u64().unwrap_or(0)))
}

fn kept(window: &Value, name: &str) -> u64 {
    window["kept"][name].as_u64().unwrap_or(0)
}
