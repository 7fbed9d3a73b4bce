//! `lode replicate`.

use std::collections::BTreeSet;
use std::io::{IsTerminal as _, stdin};
use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use serde_json::{Value, json};

use super::Admin;
use super::history::{items, text};
use crate::cli::confirm::confirm;
use crate::cli::foreign_key;
use crate::cli::table::{Cell, Table};
use crate::startup::args::{NewReplica, OneReplica, ReplicateAction};
use crate::startup::declared_file::text_of;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::progress::{Counting, size};

/// How often `--wait` asks the server.
const LOOK_PERIOD: Duration = Duration::from_millis(500);

/// Carries out the command.
pub(in crate::cli) async fn run(action: &ReplicateAction, output: Output) -> Result<(), Failure> {
    let admin = Admin::new(&action.common().cluster);
    match action {
        ReplicateAction::Add(new) => {
            let added = add(&admin, new, output).await?;
            if new.wait { wait(&admin, Some(&new.bucket), added["id"].as_str(), output).await } else { Ok(()) }
        }
        ReplicateAction::List { bucket, wait: true, .. } => wait(&admin, bucket.as_deref(), None, output).await,
        ReplicateAction::List { bucket, .. } => {
            let replicas = list(&admin, bucket.as_deref()).await?;
            output.answer(&table(&replicas), &json!({ "replicas": replicas }))
        }
        ReplicateAction::Verify { replica, quick, content } => {
            let mut query = query(replica, (!quick).then_some(("thorough", "true")));
            query.extend(content.then_some(("content", "true")));
            verify(&admin, &query, output).await
        }
        ReplicateAction::Failures(replica) => failures(&admin, replica, output).await,
        ReplicateAction::Retry { replica, key } => {
            let query = query(replica, key.as_deref().map(|key| ("key", key)));
            let answer = admin.call(Method::Post, "retry-replica-failures", &query, "").await?;
            let message =
                format!("objects to retry: {}. `lode replicate list --wait` shows the result\n", answer["retried"]);
            output.done(&message, &answer)
        }
        ReplicateAction::Drop { replica, key, all } => {
            let mut query = query(replica, key.as_deref().map(|key| ("key", key)));
            query.extend(all.then_some(("all", "true")));
            let answer = admin.call(Method::Post, "drop-replica-failures", &query, "").await?;
            output.done(&format!("failures dropped: {}\n", answer["dropped"]), &answer)
        }
        ReplicateAction::Resync { replica, allow_removals, yes, wait: waits } => {
            let limit;
            let mut query = query(replica, allow_removals.then_some(("removals", "true")));
            if *allow_removals {
                limit = review_removals(&admin, &query, *yes, output).await?.to_string();
                query.push(("limit", &limit));
            }
            let begun = admin.call(Method::Post, "resync-replica", &query, "").await?;
            if *waits {
                return wait(&admin, Some(&replica.bucket), begun["id"].as_str(), output).await;
            }
            let told = "the server is comparing the bucket with its target: `lode replicate list` shows its progress\n";
            output.done(told, &json!({ "bucket": replica.bucket }))
        }
        ReplicateAction::Remove(replica @ OneReplica { bucket, .. }) => {
            admin.call(Method::Delete, "remove-replica", &query(replica, None), "").await?;
            let told =
                format!("{bucket} is no longer replicated to that target. Objects already copied remain there\n");
            output.done(&told, &json!({ "bucket": bucket }))
        }
    }
}

async fn add(admin: &Admin, new: &NewReplica, output: Output) -> Result<Value, Failure> {
    let key = foreign_key::find(new.target_key_file.as_deref(), new.target_profile.as_deref())?;
    let key = key.ok_or_else(|| Failure::Usage("use --target-key-file or --target-profile".into()))?;
    let body = json!({
        "url": new.url, "access_key": key.id, "secret_key": key.secret.expose(), "token": key.token,
        "region": new.target_region, "addressing": new.target_addressing.as_str(),
        "ca": new.target_ca.as_deref().map(text_of).transpose()?,
        "prefix": new.prefix, "deletes": !new.no_deletes, "removes_versions": new.remove_versions,
        "rate": new.rate.map(|rate| rate.as_u64()), "queue_limit": new.queue_limit,
        "target_prefix": new.target_prefix, "storage_class": new.storage_class,
        "allows_unencrypted": new.allow_unencrypted, "allows_unlocked": new.allow_unlocked,
    });
    let added = admin.call(Method::Put, "add-replica", &[("bucket", &new.bucket)], &body.to_string()).await?;
    for warning in items(&added["warnings"]).filter(|_| !output.is_json()) {
        remark(&format!("warning: {}", text(warning)));
    }
    let mut told = format!("{} is being replicated to {}", new.bucket, text(&added["url"]));
    told.extend((added["created"] == true).then_some(", which was created"));
    told.extend((added["replaced"] == true).then_some(", now with this access key and these options"));
    output.done(&(told + "\n"), &added).and(Ok(added))
}

async fn list(admin: &Admin, bucket: Option<&str>) -> Result<Vec<Value>, Failure> {
    let all = admin.get("replicas", bucket.map(|bucket| ("bucket", bucket)).as_slice()).await?;
    Ok(items(&all["replicas"]).cloned().collect())
}

/// Shows progress until these replicas have all that they can get without the operator.
async fn wait(admin: &Admin, bucket: Option<&str>, id: Option<&str>, output: Output) -> Result<(), Failure> {
    let is_busy = |one: &Value| one["state"] != "stopped" && (one["backlog"] != 0 || !one["scan"].is_null());
    let (bar, mut told) = (Counting::without_end(output, "replicating", "changes pending"), String::new());
    let replicas = loop {
        let mut replicas = list(admin, bucket).await?;
        replicas.retain(|one| id.is_none_or(|id| one["id"] == id));
        if !replicas.iter().any(is_busy) {
            break replicas;
        }
        bar.done(replicas.iter().map(|one| number(&one["backlog"])).sum());
        bar.label(replicas.iter().find_map(scan).unwrap_or_else(|| "replicating".to_owned()));
        let error = replicas.iter().map(|one| text(&one["error"])).find(|error| !error.is_empty());
        if let Some(error) = error.filter(|error| *error != told) {
            bar.remark(&format!("the server keeps trying: {error}"));
            told = error;
        }
        Timer::after(LOOK_PERIOD).await;
    };
    drop(bar);
    // A script takes success for a complete copy.
    if replicas.is_empty() {
        let message = "there is no target to wait for: add one with `lode replicate add`".to_owned();
        return Err(Failure::Refused { status: 404, code: "NoSuchReplica".to_owned(), message });
    }
    output.done(&table(&replicas), &json!({ "replicas": replicas }))?;
    if replicas.iter().all(|one| one["state"] == "current") { Ok(()) } else { Err(Failure::ReplicaDiffers) }
}

/// The totals of a comparison.
#[derive(Default)]
struct Comparison {
    keys: u64,
    versions: u64,
    bytes: u64,
    different: u64,
    removals: u64,
    unconfirmed: u64,
    omitted: BTreeSet<String>,
    has_listed: bool,
    needs_resync: bool,
}

/// Compares both sides page by page. `show` gets each difference as a line and as JSON.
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
        query.extend(after.as_deref().map(|key| ("after", key)));
        let page = admin.call(Method::Post, "verify-replica", &query, "").await?;
        for difference in items(&page["differences"]) {
            let [key, id, message] = ["key", "id", "message"].map(|name| text(&difference[name]));
            let version = if id.is_empty() || id == "null" { String::new() } else { format!(", version {id}") };
            bar.above(|| show(&format!("{key}{version}: {message}"), difference))?;
            total.has_listed = true;
            total.needs_resync |= difference["pending"] == true;
        }
        total.keys += number(&page["keys"]);
        total.versions += number(&page["versions"]);
        total.bytes += number(&page["bytes"]);
        total.different += number(&page["different"]);
        total.removals += number(&page["removals"]);
        total.unconfirmed += number(&page["unconfirmed"]);
        total.omitted.extend(items(&page["omitted"]).map(text));
        bar.done(total.keys);
        let Some(next) = page["next"].as_str() else { return Ok(total) };
        after = Some(next.to_owned());
    }
}

async fn verify(admin: &Admin, query: &[(&str, &str)], output: Output) -> Result<(), Failure> {
    let total = compare(admin, query, output, |line, json| output.answer(&format!("{line}\n"), json)).await?;
    let Comparison { keys, versions, bytes, different, .. } = total;
    let mut message = format!("objects: {keys}, versions: {versions} ({}), differences: {different}\n", size(bytes));
    let mut summary = json!({ "keys": keys, "versions": versions, "bytes": bytes, "different": different });
    let omitted = json!(total.omitted);
    if let Some(note) = omissions(&omitted) {
        message += &format!("{note}\n");
        summary["omitted"] = omitted;
    }
    if total.needs_resync {
        message += "If `lode replicate list` shows no waiting changes or failures, run `lode replicate resync`.\n";
    }
    if total.unconfirmed > 0 {
        message += "The target may have the only copies of some objects. To keep them, import the target into another \
            bucket. To delete them, run `lode replicate resync` with --allow-removals.\n";
    }
    output.done(&message, &summary)?;
    if different == 0 { Ok(()) } else { Err(Failure::ReplicaDiffers) }
}

/// Lists what the target would lose, and returns how many of these removals need a confirmation.
async fn review_removals(
    admin: &Admin,
    query: &[(&str, &str)],
    is_confirmed: bool,
    output: Output,
) -> Result<u64, Failure> {
    // In a script, --allow-removals itself is the confirmation.
    let asks = !is_confirmed && stdin().is_terminal() && !output.is_json();
    let show = |line: &str, _: &Value| {
        if !output.is_json() {
            remark(line);
        }
        Ok(())
    };
    let total = compare(admin, query, output, show).await?;
    if asks && total.has_listed {
        confirm(&format!("Delete or overwrite these at the target (removals: {})?", total.removals))?;
    }
    Ok(total.unconfirmed)
}

async fn failures(admin: &Admin, replica: &OneReplica, output: Output) -> Result<(), Failure> {
    let mut failures = Vec::new();
    let mut from = Some("0".to_owned());
    while let Some(sequence) = from {
        let page = admin.get("replica-failures", &query(replica, Some(("from", &sequence)))).await?;
        failures.extend(items(&page["failures"]).cloned());
        from = page["next"].as_str().map(str::to_owned);
    }
    let mut table = Table::new(&["OBJECT", "NEXT ATTEMPT", "ERROR"]);
    for failure in &failures {
        let next_attempt = failure["retry_at"].as_str().unwrap_or("none");
        table.row(vec![
            Cell::left(text(&failure["key"])),
            Cell::left(next_attempt),
            Cell::left(text(&failure["error"])),
        ]);
    }
    output.answer(&table.render(false), &json!({ "failures": failures }))
}

fn omissions(omitted: &Value) -> Option<String> {
    let names: Vec<_> = items(omitted).map(text).collect();
    (!names.is_empty()).then(|| format!("not supported by the target, and missing in its copies: {}", names.join(", ")))
}

/// The replicas as a server lists them, for people.
pub(in crate::cli) fn table(replicas: &[Value]) -> String {
    let mut table = Table::new(&["BUCKET", "REPLICATED TO", "DELETES", "STATE", "BEHIND", "WAITING", "FAILED"]);
    let mut notes = String::new();
    for one in replicas {
        let [bucket, prefix, url, state] = ["bucket", "prefix", "url", "state"].map(|name| text(&one[name]));
        let folder = text(&one["target_prefix"]);
        let deletes = if one["deletes"] == true { "objects" } else { "nothing" };
        table.row(vec![
            Cell::left(if prefix.is_empty() { bucket.clone() } else { format!("{bucket}/{prefix}") }),
            Cell::left(if folder.is_empty() { url.clone() } else { format!("{url} (in {folder})") }),
            Cell::left(if one["removes_versions"] == true { "versions" } else { deletes }),
            Cell::left(state),
            Cell::right(humantime::format_duration(Duration::from_secs(number(&one["lag_seconds"]))).to_string()),
            Cell::right(one["backlog"].to_string()),
            Cell::right(one["failed"].to_string()),
        ]);
        let held = number(&one["held_removals"]);
        let held = (held > 0).then(|| {
            format!(
                "removals held back: {held}. To review them, run `lode replicate verify {bucket} {url}`. To allow \
                 them, run `lode replicate resync {bucket} {url} --allow-removals`"
            )
        });
        let error = one["error"].is_string().then(|| text(&one["error"]));
        let failures = items(&one["failures"]).map(|one| format!("{}: {}", text(&one["key"]), text(&one["error"])));
        let dropped = number(&one["dropped"]);
        let dropped = (dropped > 0).then(|| format!("failures dropped since the last resync: {dropped}"));
        for note in [scan(one), held, omissions(&one["omitted"]), dropped, error].into_iter().flatten().chain(failures)
        {
            notes += &format!("{bucket} to {url}: {note}\n");
        }
    }
    table.render(false) + &notes
}

/// How far the comparison of both sides is, while one is due.
fn scan(replica: &Value) -> Option<String> {
    let scan = &replica["scan"];
    scan.is_object().then(|| format!("{} objects compared so far ({})", scan["keys"], size(number(&scan["bytes"]))))
}

fn query<'a>(replica: &'a OneReplica, more: Option<(&'a str, &'a str)>) -> Vec<(&'a str, &'a str)> {
    let target = replica.url.as_deref().map(|url| ("target", url));
    [Some(("bucket", &*replica.bucket)), target, more].into_iter().flatten().collect()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or(0)
}
