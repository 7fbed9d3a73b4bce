//! Has the server compare a bucket with its replica, for `lode replicate verify` and `lode replicate resync --allow-removals`.

use std::collections::BTreeSet;
use std::io::{IsTerminal as _, stdin};

use http_types::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::describe_omissions;
use crate::cli::admin::Admin;
use crate::cli::confirm::confirm;
use crate::cli::lenient_json::{self, Printable, or_default};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::{Counting, size};

/// The result for one range of object keys. [`Comparison`] explains the numbers.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Page {
    /// Each of these is a [`Difference`].
    #[serde(deserialize_with = "or_default")]
    differences: Vec<Value>,
    #[serde(deserialize_with = "or_default")]
    keys: u64,
    #[serde(deserialize_with = "or_default")]
    versions: u64,
    #[serde(deserialize_with = "or_default")]
    bytes: u64,
    #[serde(deserialize_with = "or_default")]
    different: u64,
    #[serde(deserialize_with = "or_default")]
    removals: u64,
    #[serde(deserialize_with = "or_default")]
    unconfirmed: u64,
    #[serde(deserialize_with = "or_default")]
    omitted: Vec<Printable>,
    /// The object key after which the next page begins.
    #[serde(deserialize_with = "or_default")]
    next: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Difference {
    key: Printable,
    #[serde(rename = "id")]
    version_id: Printable,
    message: Printable,
    /// Whether a resync would fix it.
    #[serde(deserialize_with = "or_default")]
    pending: bool,
}

/// The totals of all pages.
#[derive(Default)]
pub(super) struct Comparison {
    keys: u64,
    versions: u64,
    bytes: u64,
    /// The number of differences.
    different: u64,
    /// The number of copies at the target whose originals are gone.
    removals: u64,
    /// How many of those removals need the operator's confirmation.
    pub(super) unconfirmed: u64,
    /// The features of objects that the target cannot store.
    omitted: BTreeSet<String>,
    has_listed_differences: bool,
    needs_resync: bool,
}

/// The last line of `lode replicate verify --json`.
#[derive(Serialize)]
struct VerifySummary<'a> {
    keys: u64,
    versions: u64,
    bytes: u64,
    different: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    omitted: Vec<&'a str>,
}

/// Prints each difference and a summary. Fails if there is a difference.
pub(super) async fn verify(admin: &Admin, query: &[(&str, &str)], output: Output) -> Result<(), Failure> {
    let total = compare(admin, query, output, |line, json| output.answer(&format!("{line}\n"), json)).await?;
    let Comparison { keys, versions, bytes, different, .. } = total;
    let omitted: Vec<_> = total.omitted.iter().map(String::as_str).collect();
    let mut message = format!("objects: {keys}, versions: {versions} ({}), differences: {different}\n", size(bytes));
    if let Some(note) = describe_omissions(&omitted) {
        message += &format!("{note}\n");
    }
    if total.needs_resync {
        message += "If `lode replicate list` shows no waiting changes or failures, run `lode replicate resync`.\n";
    }
    if total.unconfirmed > 0 {
        message += "The target may have the only copies of some objects. To keep them, import the target into another \
            bucket. To delete them, run `lode replicate resync` with --allow-removals.\n";
    }
    output.done(&message, &to_json(&VerifySummary { keys, versions, bytes, different, omitted }))?;
    if different == 0 { Ok(()) } else { Err(Failure::ReplicaDiffers) }
}

/// Lists on standard error what a resync would delete or overwrite at the target.
pub(super) async fn list_removals(
    admin: &Admin,
    query: &[(&str, &str)],
    output: Output,
) -> Result<Comparison, Failure> {
    let show = |line: &str, _: &Value| {
        if !output.is_json() {
            remark(line);
        }
        Ok(())
    };
    compare(admin, query, output, show).await
}

/// Compares both sides page by page. `show` gets each difference as a line of text and as the server's JSON.
async fn compare(
    admin: &Admin,
    query: &[(&str, &str)],
    output: Output,
    show: impl Fn(&str, &Value) -> Result<(), Failure>,
) -> Result<Comparison, Failure> {
    let bar = Counting::without_end(output, "comparing", "keys");
    let mut total = Comparison::default();
    let mut after = None::<String>;
    loop {
        let mut query = query.to_vec();
        if let Some(key) = &after {
            query.push(("after", key));
        }
        let page: Page = lenient_json::read(&admin.call(Method::Post, "verify-replica", &query, "").await?);
        for entry in &page.differences {
            let difference: Difference = lenient_json::read(entry);
            // The progress bar is hidden while the line is printed.
            bar.above(|| show(&difference.to_text(), entry))?;
            total.has_listed_differences = true;
            total.needs_resync |= difference.pending;
        }
        total.add_counts(&page);
        bar.done(total.keys);
        let Some(next) = page.next else { return Ok(total) };
        after = Some(next);
    }
}

impl Difference {
    fn to_text(&self) -> String {
        let Self { key, message, .. } = self;
        match self.version_id.as_str() {
            "" | "null" => format!("{key}: {message}"),
            id => format!("{key}, version {id}: {message}"),
        }
    }
}

impl Comparison {
    fn add_counts(&mut self, page: &Page) {
        self.keys += page.keys;
        self.versions += page.versions;
        self.bytes += page.bytes;
        self.different += page.different;
        self.removals += page.removals;
        self.unconfirmed += page.unconfirmed;
        self.omitted.extend(page.omitted.iter().map(Printable::to_string));
    }

    /// Asks whether the listed objects may be removed. In a script, `--allow-removals` itself is the confirmation.
    pub(super) fn confirm_if_interactive(&self, output: Output) -> Result<(), Failure> {
        let is_interactive = stdin().is_terminal() && !output.is_json();
        if is_interactive && self.has_listed_differences {
            confirm(&format!("Delete or overwrite these at the target (removals: {})?", self.removals))?;
        }
        Ok(())
    }
}
