//! Pages through the admin calls behind `lode history` and `lode undo`, which select changes with the same parameters.

use http_types::Method;
use serde::Deserialize;
use serde_json::Value;

use super::{Admin, Query};
use crate::cli::lenient_json::{self, or_default};
use crate::startup::args::{ClusterArgs, WhichChanges};
use crate::startup::failure::Failure;

/// A call that is repeated with the cursor of its last response, until the server sends no cursor.
pub(super) struct Pages {
    admin: Admin,
    method: Method,
    call_name: &'static str,
    query: Vec<(&'static str, String)>,
    /// This is empty before the first page, and `None` after the last.
    cursor: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Continuation {
    #[serde(deserialize_with = "or_default")]
    cursor: Option<String>,
}

impl Pages {
    /// Prepares the call without sending it. `which` selects the changes by bucket, by prefix or exact object key, and by author.
    pub(super) fn new(
        cluster: &ClusterArgs,
        method: Method,
        call_name: &'static str,
        which: &WhichChanges,
    ) -> Result<Self, Failure> {
        let WhichChanges { path, exact, by } = which;
        if *exact && path.typed.key.is_empty() {
            return Err(Failure::Usage("--exact needs an object key: write s3://BUCKET/KEY".to_owned()));
        }
        let selector = if *exact { "key" } else { "prefix" };
        let query = vec![("bucket", path.typed.bucket.to_string()), (selector, which.key_or_prefix())];
        let pages = Self { admin: Admin::new(cluster), method, call_name, query, cursor: Some(String::new()) };
        Ok(pages.with("by", by.as_ref()))
    }

    /// Adds a query parameter, if it has a value.
    pub(super) fn with(mut self, name: &'static str, value: Option<impl ToString>) -> Self {
        if let Some(value) = value {
            self.query.push((name, value.to_string()));
        }
        self
    }

    /// Fetches the next page. Returns `None` after the last one.
    pub(super) async fn next(&mut self) -> Result<Option<Value>, Failure> {
        let Some(cursor) = self.cursor.take() else { return Ok(None) };
        let mut query: Query<'_> = self.query.iter().map(|(name, value)| (*name, value.as_str())).collect();
        query.push(("cursor", &cursor));
        let page = self.admin.call(self.method, self.call_name, &query, "").await?;
        self.cursor = lenient_json::read::<Continuation>(&page).cursor;
        Ok(Some(page))
    }
}
