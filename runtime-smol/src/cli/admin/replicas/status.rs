//! Shows the state of replicas, and waits until they have caught up.

use std::time::Duration;

use async_io::Timer;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::describe_omissions;
use crate::cli::admin::Admin;
use crate::cli::lenient_json::{self, Printable, or_default};
use crate::cli::table::{Cell, Table};
use crate::startup::duration::HumanDuration;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::{Counting, size};

/// How often `--wait` asks the server.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct ReplicaList {
    /// Each of these is a [`Replica`]. `--json` prints them as the server sent them.
    #[serde(deserialize_with = "or_default")]
    pub(super) replicas: Vec<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Replica {
    #[serde(deserialize_with = "or_default")]
    id: Option<String>,
    bucket: Printable,
    prefix: Printable,
    url: Printable,
    target_prefix: Printable,
    #[serde(deserialize_with = "or_default")]
    deletes: bool,
    #[serde(deserialize_with = "or_default")]
    removes_versions: bool,
    /// The most urgent state that applies: `stopped`, `failing`, `held`, `scanning`, `copying` or `current`.
    state: Printable,
    #[serde(deserialize_with = "or_default")]
    lag_seconds: u64,
    /// The number of changes that wait to be copied.
    backlog: Value,
    /// This is a [`Scan`] while a comparison of both sides is due or running, and null otherwise.
    scan: Value,
    /// The number of objects that could not be copied.
    failed: Value,
    /// Each of these is a [`FailedObject`].
    #[serde(deserialize_with = "or_default")]
    failures: Vec<Value>,
    /// The number of failures that the operator has dropped.
    #[serde(deserialize_with = "or_default")]
    dropped: u64,
    /// The number of removals that wait for the operator's confirmation.
    #[serde(deserialize_with = "or_default")]
    held_removals: u64,
    /// The features of objects that the target cannot store.
    #[serde(deserialize_with = "or_default")]
    omitted: Vec<Printable>,
    #[serde(deserialize_with = "or_default")]
    error: Option<String>,
}

/// How much a comparison has covered so far.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Scan {
    keys: Value,
    #[serde(deserialize_with = "or_default")]
    bytes: u64,
}

/// An object that could not be copied.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct FailedObject {
    pub(super) key: Printable,
    pub(super) error: Printable,
    #[serde(deserialize_with = "or_default")]
    pub(super) retry_at: Option<String>,
}

impl ReplicaList {
    /// Fetches the replicas of one bucket, or of all buckets.
    pub(super) async fn fetch(admin: &Admin, bucket: Option<&str>) -> Result<Self, Failure> {
        let parameter = bucket.map(|bucket| ("bucket", bucket));
        let response = admin.get("replicas", parameter.as_slice()).await?;
        Ok(lenient_json::read(&response))
    }

    fn parse(&self) -> Vec<Replica> {
        self.replicas.iter().map(lenient_json::read).collect()
    }
}

/// Shows progress until the server has copied all that it can without the operator. Fails unless the replicas are then up to date.
pub(super) async fn wait(admin: &Admin, bucket: Option<&str>, id: Option<&str>, output: Output) -> Result<(), Failure> {
    let list = poll_until_idle(admin, bucket, id, output).await?;
    // A script would take success to mean that a complete copy exists.
    if list.replicas.is_empty() {
        let message = "there is no target to wait for: add one with `lode replicate add`".to_owned();
        return Err(Failure::Refused { status: 404, code: "NoSuchReplica".to_owned(), message });
    }
    output.done(&table(&list.replicas), &to_json(&list))?;
    let are_current = list.parse().iter().all(|replica| replica.state.as_str() == "current");
    if are_current { Ok(()) } else { Err(Failure::ReplicaDiffers) }
}

async fn poll_until_idle(
    admin: &Admin,
    bucket: Option<&str>,
    id: Option<&str>,
    output: Output,
) -> Result<ReplicaList, Failure> {
    let bar = Counting::without_end(output, "replicating", "changes pending");
    let mut last_error = String::new();
    loop {
        let mut list = ReplicaList::fetch(admin, bucket).await?;
        if id.is_some() {
            list.replicas.retain(|entry| lenient_json::read::<Replica>(entry).id.as_deref() == id);
        }
        let replicas = list.parse();
        if !replicas.iter().any(Replica::is_busy) {
            return Ok(list);
        }
        bar.done(replicas.iter().filter_map(|replica| replica.backlog.as_u64()).sum());
        bar.label(replicas.iter().find_map(Replica::scan_progress).unwrap_or_else(|| "replicating".to_owned()));
        let mut errors = replicas.iter().filter_map(|replica| replica.error.as_deref());
        if let Some(error) = errors.find(|error| !error.is_empty()).map(for_people)
            && error != last_error
        {
            bar.remark(&format!("the server keeps trying: {error}"));
            last_error = error;
        }
        Timer::after(POLL_INTERVAL).await;
    }
}

/// Formats the server's list of replicas, with notes below the table. `lode status` shows the same text.
pub(in crate::cli) fn table(replicas: &[Value]) -> String {
    let mut table = Table::new(&["BUCKET", "REPLICATED TO", "DELETES", "STATE", "BEHIND", "WAITING", "FAILED"]);
    let mut notes = String::new();
    for entry in replicas {
        let replica: Replica = lenient_json::read(entry);
        table.row(replica.cells());
        for note in replica.notes() {
            notes += &format!("{} to {}: {note}\n", replica.bucket, replica.url);
        }
    }
    table.render(false) + &notes
}

impl Replica {
    /// Whether waiting can still help. A replica is `stopped` if its bucket was deleted or its access key is not in the catalog,
    /// and then makes no progress.
    fn is_busy(&self) -> bool {
        let has_work = self.backlog != 0 || !self.scan.is_null();
        has_work && self.state.as_str() != "stopped"
    }

    fn scan_progress(&self) -> Option<String> {
        let scan = lenient_json::read::<Option<Scan>>(&self.scan)?;
        Some(format!("{} objects compared so far ({})", scan.keys, size(scan.bytes)))
    }

    fn cells(&self) -> Vec<Cell> {
        let Self { bucket, prefix, url, target_prefix, .. } = self;
        let source = if prefix.is_empty() { bucket.to_string() } else { format!("{bucket}/{prefix}") };
        let target = if target_prefix.is_empty() { url.to_string() } else { format!("{url} (in {target_prefix})") };
        let deletes = if self.removes_versions {
            "versions"
        } else if self.deletes {
            "objects"
        } else {
            "nothing"
        };
        vec![
            Cell::left(source),
            Cell::left(target),
            Cell::left(deletes),
            Cell::left(self.state.as_str()),
            Cell::right(HumanDuration::from_secs(self.lag_seconds).to_string()),
            Cell::right(self.backlog.to_string()),
            Cell::right(self.failed.to_string()),
        ]
    }

    fn notes(&self) -> Vec<String> {
        let Self { bucket, url, held_removals, dropped, .. } = self;
        let mut notes = Vec::new();
        if let Some(progress) = self.scan_progress() {
            notes.push(progress);
        }
        if *held_removals > 0 {
            notes.push(format!(
                "removals held back: {held_removals}. To review them, run `lode replicate verify {bucket} {url}`. To allow \
                 them, run `lode replicate resync {bucket} {url} --allow-removals`"
            ));
        }
        let omitted: Vec<_> = self.omitted.iter().map(Printable::as_str).collect();
        if let Some(note) = describe_omissions(&omitted) {
            notes.push(note);
        }
        if *dropped > 0 {
            notes.push(format!("failures dropped since the last resync: {dropped}"));
        }
        if let Some(error) = &self.error {
            notes.push(for_people(error));
        }
        for entry in &self.failures {
            let FailedObject { key, error, .. } = lenient_json::read(entry);
            notes.push(format!("{key}: {error}"));
        }
        notes
    }
}
