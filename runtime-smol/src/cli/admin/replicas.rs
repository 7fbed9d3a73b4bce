//! `lode replicate`.

use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use serde_json::{Value, json};

use super::Admin;
use super::history::{items, text};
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
        ReplicateAction::Verify { replica, quick } => verify(&admin, replica, *quick, output).await,
        ReplicateAction::Resync { replica, allow_removals, wait: waits } => {
            let query = query(replica, allow_removals.then_some(("removals", "true")));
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
    let key = foreign_key::read(&new.target_key_file)?;
    let body = json!({
        "url": new.url, "access_key": key.id, "secret_key": key.secret.expose(), "token": key.token,
        "region": new.target_region, "addressing": new.target_addressing.as_str(),
        "ca": new.target_ca.as_deref().map(text_of).transpose()?,
        "prefix": new.prefix, "deletes": !new.no_deletes, "removes_versions": new.remove_versions,
        "rate": new.rate.map(|rate| rate.as_u64()), "queue_limit": new.queue_limit,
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

async fn verify(admin: &Admin, replica: &OneReplica, is_quick: bool, output: Output) -> Result<(), Failure> {
    let (bar, mut after) = (Counting::without_end(output, "comparing", "keys"), None::<String>);
    let (mut sums, mut can_be_mended) = ([0; 4], false);
    loop {
        let mut query = query(replica, (!is_quick).then_some(("thorough", "true")));
        query.extend(after.as_deref().map(|key| ("after", key)));
        let page = admin.call(Method::Post, "verify-replica", &query, "").await?;
        for difference in items(&page["differences"]) {
            let [key, id, message] = ["key", "id", "message"].map(|name| text(&difference[name]));
            let version = if id.is_empty() || id == "null" { String::new() } else { format!(", version {id}") };
            bar.above(|| output.answer(&format!("{key}{version}: {message}\n"), difference))?;
            can_be_mended |= difference["pending"] == true;
        }
        for (sum, name) in sums.iter_mut().zip(["keys", "versions", "bytes", "different"]) {
            *sum += number(&page[name]);
        }
        bar.done(sums[0]);
        let Some(next) = page["next"].as_str() else { break };
        after = Some(next.to_owned());
    }
    drop(bar);
    let [keys, versions, bytes, different] = sums;
    let mut told = format!("objects: {keys}, versions: {versions} ({}), differences: {different}\n", size(bytes));
    told.extend(can_be_mended.then_some(
        "If `lode replicate list` shows no waiting changes, run `lode replicate resync`. If this store was \
             restored from a backup, first import the target into another bucket.\n",
    ));
    output.done(&told, &json!({ "keys": keys, "versions": versions, "bytes": bytes, "different": different }))?;
    if different == 0 { Ok(()) } else { Err(Failure::ReplicaDiffers) }
}

/// The replicas as a server lists them, for people.
pub(in crate::cli) fn table(replicas: &[Value]) -> String {
    let mut table = Table::new(&["BUCKET", "REPLICATED TO", "DELETES", "STATE", "BEHIND", "WAITING", "FAILED"]);
    let mut notes = String::new();
    for one in replicas {
        let [bucket, prefix, url, state] = ["bucket", "prefix", "url", "state"].map(|name| text(&one[name]));
        let deletes = if one["deletes"] == true { "objects" } else { "nothing" };
        table.row(vec![
            Cell::left(if prefix.is_empty() { bucket.clone() } else { format!("{bucket}/{prefix}") }),
            Cell::left(&url),
            Cell::left(if one["removes_versions"] == true { "versions" } else { deletes }),
            Cell::left(state),
            Cell::right(humantime::format_duration(Duration::from_secs(number(&one["lag_seconds"]))).to_string()),
            Cell::right(one["backlog"].to_string()),
            Cell::right(one["failed"].to_string()),
        ]);
        let held = number(&one["held_removals"]);
        let held = (held > 0).then(|| {
            format!(
                "removals held back: {held}. To allow them, run `lode replicate resync {bucket} {url} \
                 --allow-removals`"
            )
        });
        let error = one["error"].is_string().then(|| text(&one["error"]));
        let failures = items(&one["failures"]).map(|one| format!("{}: {}", text(&one["key"]), text(&one["error"])));
        for note in [scan(one), held, error].into_iter().flatten().chain(failures) {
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
