//! `lode history`.

use http_types::Method;
use lode_core::s3::timestamp::Timestamp;
use serde_json::Value;

use super::Admin;
use crate::startup::args::{ClusterArgs, HistoryArgs, WhichChanges};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, print};
use crate::startup::progress::size;

/// The pages of a call about history.
pub(super) struct Pages {
    admin: Admin,
    call: (Method, &'static str),
    query: Vec<(&'static str, String)>,
    /// Empty before the first page, and `None` after the last.
    cursor: Option<String>,
}

impl Pages {
    pub(super) fn new(
        cluster: &ClusterArgs,
        call: (Method, &'static str),
        which: &WhichChanges,
    ) -> Result<Self, Failure> {
        let WhichChanges { folder: (bucket, prefix), exact, by } = which;
        if *exact && prefix.is_empty() {
            return Err(Failure::Usage("--exact needs an object key: write s3://BUCKET/KEY".to_owned()));
        }
        let query = vec![("bucket", bucket.to_string()), (if *exact { "key" } else { "prefix" }, prefix.clone())];
        Ok(Self { admin: Admin::new(cluster), call, query, cursor: Some(String::new()) }.with("by", by.as_ref()))
    }

    pub(super) fn with(mut self, name: &'static str, value: Option<impl ToString>) -> Self {
        self.query.extend(value.map(|value| (name, value.to_string())));
        self
    }

    pub(super) async fn next(&mut self) -> Result<Option<Value>, Failure> {
        let Some(cursor) = self.cursor.take() else { return Ok(None) };
        let query: Vec<_> =
            self.query.iter().map(|(name, value)| (*name, &**value)).chain([("cursor", &*cursor)]).collect();
        let page = self.admin.call(self.call.0, self.call.1, &query, "").await?;
        self.cursor = page["cursor"].as_str().map(str::to_owned);
        Ok(Some(page))
    }
}

/// Carries out the command.
pub(in crate::cli) async fn run(args: &HistoryArgs, output: Output) -> Result<(), Failure> {
    let (since, until) = (args.since.map(Timestamp), args.until.map(Timestamp));
    let pages = Pages::new(&args.common.cluster, (Method::Get, "history"), &args.which)?;
    let mut pages = pages.with("since", since).with("until", until).with("at", until);
    let mut left = args.limit.unwrap_or(usize::MAX);
    let mut lines = if output.is_json() { String::new() } else { line(["TIME", "WHAT", "SIZE", "WHO", "FROM", "KEY"]) };
    while left > 0
        && let Some(page) = pages.next().await?
    {
        for event in items(&page["events"]).take(left) {
            lines += &if output.is_json() { format!("{event}\n") } else { told(event) };
            left -= 1;
        }
        print(&std::mem::take(&mut lines))?;
    }
    Ok(())
}

fn told(event: &Value) -> String {
    let [time, kind, source, user, access_key, address, key, version] =
        ["time", "kind", "source", "user", "access_key", "address", "key", "version_id"].map(|name| text(&event[name]));
    let what = if source == "undo" { format!("undo: {kind}") } else { kind };
    let who = match (&*user, &*access_key) {
        ("", "") if source == "request" || source == "form" => "anonymous".to_owned(),
        ("", "") if source == "lifecycle" => source,
        ("", "") => "unknown".to_owned(),
        ("", one) | (one, "") => one.to_owned(),
        (user, key) if user == key => user.to_owned(),
        // The access key comes first: its owner, who may be the root user, need not have sent the request.
        (user, key) => format!("{key} (owner: {user})"),
    };
    let key = if version == "null" { key } else { format!("{key}  (version {version})") };
    line([&time, &what, &event["size"].as_u64().map(size).unwrap_or_default(), &who, &address, &key])
}

/// The widths are fixed, so that no page waits for the next.
fn line([time, what, size, who, from, key]: [&str; 6]) -> String {
    format!("{time:24}  {what:14}  {size:>10}  {who:20}  {from:15}  {key}\n")
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A text of the server, fit for a terminal.
pub(super) fn text(value: &Value) -> String {
    for_people(value.as_str().unwrap_or_default())
}
