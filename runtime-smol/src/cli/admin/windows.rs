//! Sets and shows the undo windows of buckets, for `lode bucket` and `lode status`.
//!
//! A deleted bucket keeps its window, so one bucket name can have several windows: one for the existing bucket, and one for each
//! deleted bucket with that name.

use std::time::Duration;

use http_types::Method;
use lode_core::object::Bucket;
use lode_core::s3::timestamp::Length;
use serde::Deserialize;
use serde_json::Value;

use super::Admin;
use crate::cli::lenient_json::{self, nested, or_default};
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;
use crate::startup::progress::{counted, size};

/// The undo windows that a server has listed.
#[derive(Debug, Default, Deserialize)]
#[serde(from = "Vec<Value>")]
pub(in crate::cli) struct Windows(Vec<Window>);

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Window {
    #[serde(deserialize_with = "or_default")]
    bucket: Option<String>,
    /// The length that applies now. Zero means that the window is turned off.
    #[serde(deserialize_with = "or_default")]
    seconds: Option<u64>,
    /// This is null unless the bucket was deleted.
    deleted: Value,
    #[serde(deserialize_with = "nested")]
    shorter: Shortening,
    #[serde(deserialize_with = "nested")]
    kept: Kept,
    /// The whole entry as the server sent it, for `--json`.
    #[serde(skip)]
    json: Value,
}

/// A request for a shorter window. It takes effect after a delay, so that a stolen access key cannot erase kept versions at once.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Shortening {
    /// When it takes effect, or `None` if there is no such request.
    #[serde(deserialize_with = "or_default")]
    at: Option<String>,
    #[serde(deserialize_with = "or_default")]
    seconds: u64,
}

/// The totals of a bucket's kept versions.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Kept {
    #[serde(deserialize_with = "or_default")]
    versions: u64,
    #[serde(deserialize_with = "or_default")]
    bytes: u64,
}

/// The response to the calls that list and set windows.
#[derive(Default, Deserialize)]
#[serde(default)]
struct WindowList {
    #[serde(deserialize_with = "or_default")]
    windows: Windows,
}

/// The result of setting a window.
pub(in crate::cli) struct WindowChange {
    pub(in crate::cli) message: String,
    /// The window as the server sent it, or null if there is none.
    pub(in crate::cli) json: Value,
}

impl From<Vec<Value>> for Windows {
    fn from(entries: Vec<Value>) -> Self {
        Self(entries.into_iter().map(Window::from_json).collect())
    }
}

impl Windows {
    /// Fetches all windows. The list is empty if that fails, as it does with an older server or without the permission.
    pub(in crate::cli) async fn read(cluster: &ClusterArgs) -> Self {
        match Admin::new(cluster).get("undo-windows", &[]).await {
            Ok(response) => Self::from_response(&response),
            Err(_) => Self::default(),
        }
    }

    /// Sets a bucket's window. A length of zero turns it off.
    pub(in crate::cli) async fn set(
        cluster: &ClusterArgs,
        bucket: &Bucket,
        length: Duration,
    ) -> Result<WindowChange, Failure> {
        let query = [("bucket", bucket.as_str()), ("seconds", &length.as_secs().to_string())];
        let response = Admin::new(cluster).call(Method::Put, "set-undo-window", &query, "").await?;
        let windows = Self::from_response(&response);
        let Some(window) = windows.find_active(bucket.as_str()) else {
            if length.is_zero() {
                return Ok(WindowChange { message: format!("{bucket} has no undo window\n"), json: Value::Null });
            }
            // The server extends the windows of deleted buckets if no bucket has the name now.
            return Ok(windows.describe_extension(bucket, length));
        };
        let current = Length(window.length());
        let requested = Length(length);
        let mut message = format!("{bucket} has an undo window of {current}");
        if let Some(at) = &window.shorter.at {
            message += &format!(
                " until {at}; then it is {requested}. The delay protects against stolen access keys\n\
                 To cancel: lode bucket set {bucket} --undo {current}\n\
                 To apply it now, run on the server: lode catalog set-undo {bucket} {requested} --catalog URL"
            );
        }
        message.push('\n');
        if windows.deleted().any(|deleted| deleted.length() < length) {
            message += &format!(
                "A deleted bucket with this name has a shorter window. To extend it: lode bucket set {bucket} --deleted --undo {requested}\n"
            );
        }
        Ok(WindowChange { message, json: window.json.clone() })
    }

    /// Extends the windows of the deleted buckets with this name.
    pub(in crate::cli) async fn extend_deleted(
        cluster: &ClusterArgs,
        bucket: &Bucket,
        length: Duration,
    ) -> Result<WindowChange, Failure> {
        let query = [("bucket", bucket.as_str()), ("seconds", &length.as_secs().to_string()), ("deleted", "true")];
        let response = Admin::new(cluster).call(Method::Put, "set-undo-window", &query, "").await?;
        let change = Self::from_response(&response).describe_extension(bucket, length);
        if change.json.is_null() {
            return Err(Failure::InvalidResponse(
                "the server ignored --deleted and changed the existing bucket's window: upgrade it".to_owned(),
            ));
        }
        Ok(change)
    }

    fn from_response(response: &Value) -> Self {
        lenient_json::read::<WindowList>(response).windows
    }

    fn describe_extension(&self, bucket: &Bucket, length: Duration) -> WindowChange {
        let window = self.deleted().find(|window| window.length() == length);
        WindowChange {
            message: format!("the deleted bucket {bucket} has an undo window of {}\n", Length(length)),
            json: window.map(|window| window.json.clone()).unwrap_or_default(),
        }
    }

    /// The windows of deleted buckets.
    fn deleted(&self) -> impl Iterator<Item = &Window> {
        self.0.iter().filter(|window| !window.deleted.is_null())
    }

    /// The windows of existing buckets, except those that are turned off.
    fn active(&self) -> impl Iterator<Item = &Window> {
        self.0.iter().filter(|window| window.deleted.is_null() && window.seconds != Some(0))
    }

    fn find_active(&self, bucket: &str) -> Option<&Window> {
        self.active().find(|window| window.bucket.as_deref() == Some(bucket))
    }

    /// The window of an existing bucket, as the server sent it.
    pub(in crate::cli) fn json_for(&self, bucket: &str) -> Option<&Value> {
        self.find_active(bucket).map(|window| &window.json)
    }

    /// Describes a bucket's window for the last column of `lode bucket list`.
    pub(in crate::cli) fn note_for(&self, bucket: &str) -> Option<String> {
        let window = self.find_active(bucket)?;
        let shortening = match &window.shorter.at {
            Some(at) => format!(" ({} from {at})", Length(Duration::from_secs(window.shorter.seconds))),
            None => String::new(),
        };
        Some(format!("undo {}{shortening}, {} kept", Length(window.length()), size(window.kept.bytes)))
    }

    /// Sums up all windows in one line for `lode status`.
    pub(in crate::cli) fn render(&self) -> String {
        if self.0.is_empty() {
            return String::new();
        }
        let versions = counted(self.0.iter().map(|window| window.kept.versions).sum(), "kept version", "kept versions");
        let bytes = size(self.0.iter().map(|window| window.kept.bytes).sum());
        format!("undo         {bytes} in {versions}; buckets with an undo window: {}\n", self.active().count())
    }
}

impl Window {
    fn from_json(json: Value) -> Self {
        let window: Self = lenient_json::read(&json);
        Self { json, ..window }
    }

    fn length(&self) -> Duration {
        Duration::from_secs(self.seconds.unwrap_or(0))
    }
}
