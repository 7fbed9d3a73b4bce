//! `lode catalog purge` and `set-undo`. They drop kept versions before their time, which no request from the network can.

use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::changes::{Change, Subject};
use lode_core::catalog::history::{History, Refused};
use lode_core::catalog::query::{Query, changes, history};
use lode_core::object::Bucket;
use lode_core::s3::timestamp::{Length, Timestamp};
use lode_smol::catalog::Catalog;
use serde_json::json;

use crate::cli::confirm::confirm;
use crate::startup::args::{PurgeArgs, SetUndoArgs};
use crate::startup::failure::Failure;
use crate::startup::local_time;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark};
use crate::startup::progress::{Counting, size};

/// A window remembers each purged prefix in one setting, whose length is limited.
const MOST_PREFIXES: usize = 100;

/// Purges all buckets that have or had the name.
pub(super) fn purge(catalog: &dyn Catalog, args: &PurgeArgs, output: Output) -> Result<(), Failure> {
    let (bucket, prefix) = &args.folder;
    let (now, all) = histories(catalog, bucket)?;
    let until = args.until.min(now);
    for window in all.iter().filter_map(|one| one.window.as_ref()).filter(|_| !prefix.is_empty()) {
        if window.purged.len() >= MOST_PREFIXES && !window.purged.contains_key(prefix) {
            return Err(Failure::Usage(format!(
                "you can purge at most {MOST_PREFIXES} prefixes per undo window: purge all of s3://{bucket}, or \
                 wait until the earlier purges are older than the undo window"
            )));
        }
    }
    if !args.common.yes {
        let (prefix, until) = (for_people(prefix), local_time::told(until, now));
        confirm(&format!(
            "{} Permanently erase objects in s3://{bucket}/{prefix} that were deleted or overwritten before {until}?",
            keeps(bucket, &all)
        ))?;
    }
    let (bar, mut versions, mut bytes) = (Counting::without_end(output, "purging", "versions"), 0, 0);
    for History { id, .. } in &all {
        loop {
            let (dropped, has_more) = ask(catalog, history::purge(id.clone(), prefix.clone(), until))?;
            (versions, bytes) = (versions + dropped.versions, bytes + dropped.bytes);
            bar.done(versions);
            if !has_more {
                break;
            }
        }
    }
    drop(bar);
    warn_unless_logged(catalog);
    catalog.close();
    let rest = if versions > 0 { "Servers free the space in the background" } else { "Check the prefix and the time" };
    let told = format!("purged versions: {versions} ({}). {rest}\n", size(bytes));
    output.done(&told, &json!({ "versions": versions, "bytes": bytes, "until": Timestamp(until).to_string() }))
}

pub(super) fn set_undo(catalog: &dyn Catalog, args: &SetUndoArgs, output: Output) -> Result<(), Failure> {
    let (bucket, length) = (&args.name, Length(args.length));
    let (_, all) = histories(catalog, bucket)?;
    if !args.common.yes {
        confirm(&format!(
            "{} Set its undo window to {length} now, and permanently erase older kept versions?",
            keeps(bucket, &all)
        ))?;
    }
    ask(catalog, history::set_window(bucket.clone(), args.length, true))?;
    warn_unless_logged(catalog);
    catalog.close();
    let told = format!("the undo window of {bucket} is {length}. Servers free the space in the background\n");
    output.done(&told, &json!({ "name": bucket.as_str(), "seconds": args.length.as_secs() }))
}

/// Only a server writes the change log. It looks for changes every second.
pub(super) fn warn_unless_logged(catalog: &dyn Catalog) {
    let is_window = |change: &Change| matches!(change.subject, Subject::BucketField { .. } | Subject::DeletedBucket(_));
    for _ in 0..30 {
        if smol::block_on(catalog.query(changes(true, None, 100)))
            .is_ok_and(|marked| !marked.changes.iter().any(is_window))
        {
            return;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    remark(
        "This is not in the change log yet: no server is running, or the disks are full. If the catalog is lost \
         before the change is logged, repeat this command after the recovery.",
    );
}

fn histories(catalog: &dyn Catalog, bucket: &Bucket) -> Result<(WallTime, Vec<History>), Failure> {
    let (now, mut all) = ask(catalog, history::describe())?;
    all.retain(|one| one.id.bucket == *bucket);
    if all.is_empty() {
        return Err(Failure::Usage(format!(
            "this catalog has no bucket {bucket} with an undo window: see `lode bucket list`"
        )));
    }
    Ok((now, all))
}

fn keeps(bucket: &Bucket, all: &[History]) -> String {
    format!("The bucket {bucket} keeps {} for undo.", size(all.iter().map(|one| one.kept.bytes).sum()))
}

fn ask<T>(catalog: &dyn Catalog, query: Query<Result<T, Refused>>) -> Result<T, Failure> {
    let answer = smol::block_on(catalog.query(query))
        .map_err(|error| Failure::Start(format!("{error}; run the command again")))?;
    answer.map_err(|why| {
        Failure::Usage(String::from(match why {
            Refused::NoSuchBucket => "the bucket is deleted: `lode catalog purge` erases its kept versions",
            Refused::NoWindow | Refused::TooEarly(_) | Refused::NameIsTaken | Refused::Unsupported => {
                "the undo window is already off, and the servers erase its kept versions automatically"
            }
        }))
    })
}
