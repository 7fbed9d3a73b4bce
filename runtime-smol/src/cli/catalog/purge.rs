//! `lode catalog purge` and `set-undo`: erase kept versions before their undo window has passed.
//!
//! No request from the network can do that, so these commands need direct access to the catalog.

use lode_core::base::time::WallTime;
use lode_core::catalog::history::{History, Refused};
use lode_core::catalog::query::{Query, history};
use lode_core::object::Bucket;
use lode_core::s3::timestamp::{Length, Timestamp};
use lode_smol::catalog::Catalog;
use serde::Serialize;

use super::change_log::warn_unless_logged;
use super::retry_failure;
use crate::cli::confirm::confirm;
use crate::startup::args::{PurgeArgs, SetUndoArgs};
use crate::startup::failure::Failure;
use crate::startup::local_time;
use crate::startup::name::for_people;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::{Counting, size};

/// An undo window records all purged prefixes in one setting, whose length is limited.
const MAX_PREFIXES: usize = 100;

/// The undo histories of all buckets that have or had one name. A deleted bucket keeps its history, so there can be several.
struct BucketHistories {
    /// The current time according to the catalog.
    now: WallTime,
    histories: Vec<History>,
}

#[derive(Serialize)]
struct PurgeJson {
    versions: u64,
    bytes: u64,
    until: String,
}

#[derive(Serialize)]
struct SetUndoJson<'a> {
    name: &'a str,
    seconds: u64,
}

/// Runs `lode catalog purge`, on all buckets that have or had the given name.
pub(super) fn purge(catalog: &dyn Catalog, args: &PurgeArgs, output: Output) -> Result<(), Failure> {
    let (bucket, prefix) = &args.folder;
    let BucketHistories { now, histories } = read_histories(catalog, bucket)?;
    let until = args.until.min(now);
    if !prefix.is_empty() && histories.iter().any(|history| lacks_room_for(history, prefix)) {
        return Err(Failure::Usage(format!(
            "you can purge at most {MAX_PREFIXES} prefixes per undo window: purge all of s3://{bucket}, or \
             wait until the earlier purges are older than the undo window"
        )));
    }
    if !args.common.yes {
        let prefix = for_people(prefix);
        let until = local_time::told(until, now);
        confirm(&format!(
            "{} Permanently erase objects in s3://{bucket}/{prefix} that were deleted or overwritten before {until}?",
            describe_kept(bucket, &histories)
        ))?;
    }
    let progress = Counting::without_end(output, "purging", "versions");
    let mut versions = 0;
    let mut bytes = 0;
    for History { id, .. } in &histories {
        loop {
            let (purged, has_more) = run_query(catalog, history::purge(id.clone(), prefix.clone(), until))?;
            versions += purged.versions;
            bytes += purged.bytes;
            progress.done(versions);
            if !has_more {
                break;
            }
        }
    }
    drop(progress);
    warn_unless_logged(catalog);
    catalog.close();
    let advice =
        if versions > 0 { "Servers free the space in the background" } else { "Check the prefix and the time" };
    let message = format!("purged versions: {versions} ({}). {advice}\n", size(bytes));
    output.done(&message, &to_json(&PurgeJson { versions, bytes, until: Timestamp(until).to_string() }))
}

/// Runs `lode catalog set-undo`. A shorter window takes effect immediately.
pub(super) fn set_undo(catalog: &dyn Catalog, args: &SetUndoArgs, output: Output) -> Result<(), Failure> {
    let bucket = &args.name;
    let length = Length(args.length);
    let histories = read_histories(catalog, bucket)?.histories;
    if !args.common.yes {
        confirm(&format!(
            "{} Set its undo window to {length} now, and permanently erase older kept versions?",
            describe_kept(bucket, &histories)
        ))?;
    }
    let at_once = true;
    run_query(catalog, history::set_window(bucket.clone(), args.length, at_once))?;
    warn_unless_logged(catalog);
    catalog.close();
    let message = format!("the undo window of {bucket} is {length}. Servers free the space in the background\n");
    output.done(&message, &to_json(&SetUndoJson { name: bucket.as_str(), seconds: args.length.as_secs() }))
}

/// Whether the undo window cannot record a purge of this prefix.
fn lacks_room_for(history: &History, prefix: &str) -> bool {
    let Some(window) = &history.window else { return false };
    window.purged.len() >= MAX_PREFIXES && !window.purged.contains_key(prefix)
}

fn read_histories(catalog: &dyn Catalog, bucket: &Bucket) -> Result<BucketHistories, Failure> {
    let (now, mut histories) = run_query(catalog, history::describe())?;
    histories.retain(|history| history.id.bucket == *bucket);
    if histories.is_empty() {
        return Err(Failure::Usage(format!(
            "this catalog has no bucket {bucket} with an undo window: see `lode bucket list`"
        )));
    }
    Ok(BucketHistories { now, histories })
}

fn describe_kept(bucket: &Bucket, histories: &[History]) -> String {
    let kept_bytes = histories.iter().map(|history| history.kept.bytes).sum();
    format!("The bucket {bucket} keeps {} for undo.", size(kept_bytes))
}

fn run_query<T>(catalog: &dyn Catalog, query: Query<Result<T, Refused>>) -> Result<T, Failure> {
    let answer = smol::block_on(catalog.query(query)).map_err(retry_failure)?;
    answer.map_err(|refused| {
        Failure::Usage(String::from(match refused {
            Refused::NoSuchBucket => "the bucket is deleted: `lode catalog purge` erases its kept versions",
            Refused::NoWindow | Refused::TooEarly(_) | Refused::NameIsTaken | Refused::Unsupported => {
                "the undo window is already off, and the servers erase its kept versions automatically"
            }
        }))
    })
}
