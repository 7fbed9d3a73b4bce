//! `lode catalog purge` and `set-undo`: erase kept versions before their undo window has passed.
//!
//! No request from the network can do that, so these commands need direct access to the catalog.

use lode_core::base::time::WallTime;
use lode_core::catalog::history::{History, KeptPosition, Refused, Usage};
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
use crate::startup::progress::{Counting, counted, size};

/// An undo window records all purged prefixes in one setting, whose length is limited.
const MAX_PREFIXES: usize = 100;

/// How many kept versions one request lists.
const PAGE_SIZE: usize = 1000;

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
    let bucket = &args.path.typed.bucket;
    let prefix = &args.path.key_prefix();
    let BucketHistories { now, histories } = read_histories(catalog, bucket)?;
    let until = args.until.min(now);
    if !prefix.is_empty() && histories.iter().any(|history| lacks_room_for(history, prefix)) {
        return Err(Failure::Usage(format!(
            "you can purge at most {MAX_PREFIXES} prefixes per undo window: purge all of s3://{bucket}, or \
             wait until the earlier purges are older than the undo window"
        )));
    }
    let count = |is_selected: &dyn Fn(&str) -> bool| count_kept(catalog, &histories, until, is_selected, output);
    let selected = count(&|key| key.starts_with(prefix))?;
    // A user who has named an object must not take the purge of an empty folder for its erasure.
    let typed = &args.path.typed.key;
    if selected.versions == 0 && args.path.is_taken_for_folder() && count(&|key| key == typed)?.versions > 0 {
        return Err(Failure::Usage(format!(
            "s3://{bucket}/{} is an object, not a folder: add --prefix to erase its kept versions, and those of all objects \
             whose keys begin like it",
            for_people(typed)
        )));
    }
    if !args.common.yes {
        let place = if args.path.prefix { "whose names begin with" } else { "in" };
        confirm(&format!(
            "Permanently erase {} {place} s3://{bucket}/{}, deleted or overwritten before {}?",
            describe_kept(selected),
            for_people(prefix),
            local_time::told(until, now)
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
    let advice = if versions > 0 { "Servers free the space in the background" } else { "Check the path and the time" };
    let message = format!("purged versions: {versions} ({}). {advice}\n", size(bytes));
    output.done(&message, &to_json(&PurgeJson { versions, bytes, until: Timestamp(until).to_string() }))
}

/// Runs `lode catalog set-undo`. A shorter window takes effect immediately.
pub(super) fn set_undo(catalog: &dyn Catalog, args: &SetUndoArgs, output: Output) -> Result<(), Failure> {
    let bucket = &args.name;
    let length = Length(args.length);
    let BucketHistories { now, mut histories } = read_histories(catalog, bucket)?;
    if !args.common.yes {
        // Deleted buckets with this name keep their windows.
        histories.retain(|history| history.window.as_ref().is_some_and(|window| window.deleted.is_none()));
        let length_millis = (WallTime::EPOCH + args.length).as_millis();
        let start = WallTime::from_millis(now.as_millis().saturating_sub(length_millis));
        let older = describe_kept(count_kept(catalog, &histories, start, &|_| true, output)?);
        confirm(&format!("Set the undo window of {bucket} to {length} now, and permanently erase {older}?"))?;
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

/// Adds up the kept versions that have left their bucket up to this time, and whose object key is selected.
fn count_kept(
    catalog: &dyn Catalog,
    histories: &[History],
    until: WallTime,
    is_selected: &dyn Fn(&str) -> bool,
    output: Output,
) -> Result<Usage, Failure> {
    let progress = Counting::without_end(output, "counting", "versions");
    let mut total = Usage::default();
    for History { id, .. } in histories {
        let mut after = None;
        loop {
            let page = run_query(catalog, history::list_kept(id.clone(), after, PAGE_SIZE))?;
            let usage: Usage =
                page.iter().filter(|kept| kept.gone <= until && is_selected(kept.row.held.path.key.as_str())).collect();
            total.versions += usage.versions;
            total.bytes = total.bytes.saturating_add(usage.bytes);
            progress.done(total.versions);
            // Versions are listed in the order in which they have left.
            let Some(last) = page.last().filter(|last| last.gone <= until) else { break };
            after = Some(KeptPosition { gone: last.gone, blob: last.row.held.record.blob });
        }
    }
    Ok(total)
}

fn describe_kept(Usage { versions, bytes }: Usage) -> String {
    format!("{} with {}", counted(versions, "kept version", "kept versions"), size(bytes))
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
