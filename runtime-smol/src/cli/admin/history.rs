//! `lode history`: lists the changes to a bucket's objects, with their times and authors.

use http_types::Method;
use lode_core::s3::timestamp::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::pages::Pages;
use crate::cli::lenient_json::{self, Printable, or_default};
use crate::startup::args::HistoryArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, print, remark};
use crate::startup::progress::size;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Page {
    /// `--json` prints each event as the server sent it.
    #[serde(deserialize_with = "or_default")]
    events: Vec<Value>,
}

/// One change to an object.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Event {
    time: Printable,
    kind: Printable,
    /// What caused the change, such as `request`, `lifecycle` or `undo`.
    source: Printable,
    user: Printable,
    access_key: Printable,
    /// The client's IP address.
    address: Printable,
    key: Printable,
    version_id: Printable,
    #[serde(deserialize_with = "or_default")]
    size: Option<u64>,
}

/// Runs the command. It prints each page as soon as it arrives.
pub(in crate::cli) async fn run(args: &HistoryArgs, output: Output) -> Result<(), Failure> {
    let until = args.until.map(Timestamp);
    // If several buckets have had this name, `at` selects the one that existed at that time.
    let mut pages = Pages::new(&args.common.cluster, Method::Get, "history", &args.which)?
        .with("since", args.since.map(Timestamp))
        .with("until", until)
        .with("at", until);
    let limit = args.limit.unwrap_or(usize::MAX);
    let mut remaining = limit;
    // The heading is printed with the first page, so that it does not appear above an error.
    let mut lines =
        if output.is_json() { String::new() } else { format_row(["TIME", "WHAT", "SIZE", "WHO", "FROM", "KEY"]) };
    while remaining > 0
        && let Some(page) = pages.next().await?
    {
        let Page { events } = lenient_json::read(&page);
        for event in events.iter().take(remaining) {
            if output.is_json() {
                lines += &format!("{event}\n");
            } else {
                lines += &lenient_json::read::<Event>(event).to_row();
            }
            remaining -= 1;
        }
        print(&lines)?;
        lines.clear();
    }
    if remaining == limit && args.which.is_taken_for_folder() && !output.is_json() && !output.is_quiet() {
        remark(
            "This folder has no such changes. For one object, add --exact; for all names that begin like this, --prefix.",
        );
    }
    Ok(())
}

impl Event {
    fn to_row(&self) -> String {
        let Self { time, kind, source, address, key, version_id, .. } = self;
        let what = if source.as_str() == "undo" { format!("undo: {kind}") } else { kind.to_string() };
        let bytes = self.size.map(size).unwrap_or_default();
        let object =
            if version_id.as_str() == "null" { key.to_string() } else { format!("{key}  (version {version_id})") };
        format_row([time.as_str(), &what, &bytes, &self.author(), address.as_str(), &object])
    }

    fn author(&self) -> String {
        match (self.user.as_str(), self.access_key.as_str()) {
            ("", "") => match self.source.as_str() {
                // `form` is an upload from an HTML form.
                "request" | "form" => "anonymous".to_owned(),
                "lifecycle" => "lifecycle".to_owned(),
                _ => "unknown".to_owned(),
            },
            ("", name) | (name, "") => name.to_owned(),
            (user, access_key) if user == access_key => user.to_owned(),
            // The access key comes first: its owner, who may be the root user, need not have sent the request.
            (user, access_key) => format!("{access_key} (owner: {user})"),
        }
    }
}

/// The columns have fixed widths, so that a page can be printed before the later pages are known.
fn format_row([time, what, size, who, from, key]: [&str; 6]) -> String {
    format!("{time:24}  {what:14}  {size:>10}  {who:20}  {from:15}  {key}\n")
}
