//! `lode free-minio`: deletes MinIO's files after an adoption. [The core](lode_core::replication::import::OldFiles) checks each key.

use std::path::PathBuf;

use lode_core::replication::Tally;
use lode_core::replication::adoption::{Activity, LeftBehind, Record};
use lode_core::replication::import::{IfAbsent, KeptBecause, OldFiles, Options};
use lode_core::replication::volume::Survey;
use lode_core::s3::client::{BoxFuture, Error};
use serde::Serialize;

use super::api_servers::ApiServers;
use super::confirm::confirm;
use super::data_server::Route;
use super::import::destination::{self, Destination};
use super::import::local::{await_quiet, open_volume};
use super::scrub;
use crate::server::all_in_one::disk_in;
use crate::startup::args::FreeMinioArgs;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::{Counting, counted, size};
use crate::startup::{directory_pattern, open_files};
use crate::volume::freeing::{self, Freeing};
use crate::volume::usage::Leftovers;
use crate::volume::{LocalVolume, VolumeOptions, record};

/// Nothing is copied, so a batch needs no room. A smaller one only frees space sooner.
const MAX_BATCH_BYTES: u64 = 4 << 30;

/// Without `--json` or `--dry-run`, this many keys of each kind are named.
const MAX_EXAMPLES: u64 = 20;

/// The lines that `--json` prints.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Line<'a> {
    /// Something that the adoption has not imported.
    LeftBehind {
        message: String,
    },
    Kept {
        bucket: &'a str,
        key: &'a str,
        reason: &'static str,
        message: &'a str,
    },
    Report(&'a Counts),
}

/// Numbers of object keys, except for the bytes and the leftovers.
#[derive(Default, Serialize)]
struct Counts {
    dry_run: bool,
    freed: u64,
    /// The size of the freed objects as clients see them.
    freed_bytes: u64,
    left_behind: u64,
    changed: u64,
    unverified: u64,
    #[serde(flatten)]
    leftovers: Leftovers,
}

struct Run<'a> {
    /// It is `None` in a dry run.
    freeing: Option<Freeing>,
    accepted: &'a LeftBehind,
    counts: Counts,
    bar: Counting,
    output: Output,
}

/// Runs the command.
pub(super) async fn run(args: &FreeMinioArgs, output: Output) -> Result<(), Failure> {
    open_files::raise_limit();
    let directories = directory_pattern::expand(&args.directories)?;
    let record = read_complete_record(&directories)?;
    if args.also_changed && record.has_ignored_changes {
        let message = "--also-changed would delete what MinIO has written since the adoption, which was never imported: leave it out";
        return Err(Failure::Usage(message.to_owned()));
    }
    let destination = destination::connect(&args.common.cluster, None).await?;
    require_own_server(&directories, &destination)?;
    let local = open_volume(&directories, VolumeOptions::default())?;
    freeing::require_all_disks(&local)?;
    let activity = require_unchanged(&local, &record, output)?;
    for item in record.accepted.items() {
        let line = format!("The adoption has left behind {}\n", for_people(&item.to_string()));
        output.answer(&line, &to_json(&Line::LeftBehind { message: item.to_string() }))?;
    }
    if !args.yes && !args.dry_run {
        confirm(&question(&survey(&local, "counting MinIO's objects", output)))?;
    }
    // Reading an object back does not read its parity, or its other copies.
    let route = Route::Via(ApiServers::new(&args.common.cluster));
    scrub::require_intact(&route, &destination.data_servers(), output).await?;

    let mut run = Run {
        freeing: if args.dry_run { None } else { Some(begin_freeing(&local, &activity, output)?) },
        accepted: &record.accepted,
        counts: Counts { dry_run: args.dry_run, ..Counts::default() },
        bar: Counting::without_end(output, "verifying", "objects"),
        output,
    };
    let if_absent = if args.also_changed { IfAbsent::Free } else { IfAbsent::Keep };
    let freed = Box::pin(local.import(destination.store, Options::default()).free(if_absent, &mut run)).await;
    let Run { mut counts, bar, .. } = run;
    drop(bar);
    let skipped =
        freed.map_err(|error| Failure::Incomplete(format!("{error}. Nothing is lost: run the command again")))?;
    counts.leftovers = Leftovers::measure(&local.directories());
    output.answer(&counts.describe(), &to_json(&Line::Report(&counts)))?;
    let mut failed = skipped.iter().filter(|bucket| !record.accepted.has_key(&bucket.source, ""));
    if let Some((bucket, error)) = failed.find_map(|bucket| Some((&bucket.source, bucket.error.as_ref()?))) {
        return Err(Failure::Incomplete(format!("the files of the bucket {bucket} stay: {error}")));
    }
    if counts.changed + counts.unverified > 0 {
        return Err(Failure::Incomplete("some of MinIO's files stay, as listed above".to_owned()));
    }
    Ok(())
}

fn read_complete_record(directories: &[PathBuf]) -> Result<Record, Failure> {
    let record = record::read(directories.iter().map(PathBuf::as_path))?.filter(|record| record.is_complete);
    let message =
        "Lode has not adopted these directories: give those on which `lode server --adopt-minio` has completed";
    record.ok_or_else(|| Failure::Usage(message.to_owned()))
}

/// To another store, every object would look as if a client had deleted it.
fn require_own_server(directories: &[PathBuf], destination: &Destination) -> Result<(), Failure> {
    let mut disks = directories.iter().filter_map(|directory| disk_in(directory));
    if disks.any(|disk| destination.data_servers().contains(&disk.into())) {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "the server at {} does not use these directories, or the access key may not read its status: check --server, and use the \
         root key",
        destination.store.endpoint().host
    )))
}

/// Returns MinIO's activity, once it is certain that MinIO has not written since the adoption.
fn require_unchanged(local: &LocalVolume, record: &Record, output: Output) -> Result<Activity, Failure> {
    if local.volume.is_disabled() {
        return Ok(Activity::default());
    }
    let activity = await_quiet(local, output)?;
    if activity.is_unchanged_since(&record.activity) {
        return Ok(activity);
    }
    if survey(local, "checking that MinIO has not written", output).fingerprint == record.fingerprint {
        return Ok(activity);
    }
    let message = "MinIO has written since the adoption, or has disks that were missing then, so nothing was deleted: restart the server with --adopt-minio=again";
    Err(Failure::Refused { status: 409, code: "minio_has_written".to_owned(), message: message.to_owned() })
}

fn survey(local: &LocalVolume, label: &str, output: Output) -> Survey {
    let bar = Counting::without_end(output, label, "versions");
    let surveyed = local.volume.survey(&mut |versions| {
        bar.done(versions);
        true
    });
    surveyed.unwrap_or_else(|| unreachable!("nothing ends the survey"))
}

/// Which keys must stay is known only once they have been read back, so the count is an upper limit.
fn question(surveyed: &Survey) -> String {
    format!(
        "Delete MinIO's files of up to {} ({} on its disks)? MinIO cannot be started afterwards, so there is no rollback.",
        counted(surveyed.keys, "object", "objects"),
        size(surveyed.stored_bytes)
    )
}

fn begin_freeing(local: &LocalVolume, activity: &Activity, output: Output) -> Result<Freeing, Failure> {
    let freeing = Freeing::begin(local, activity)?;
    let mut is_announced = output.is_json() || output.is_quiet();
    freeing.watch_for_minio(&mut |left| {
        if !is_announced {
            remark(&format!("Watching for {} s whether MinIO still uses its disks", left.as_secs() + 1));
            is_announced = true;
        }
        true
    })?;
    Ok(freeing)
}

impl Counts {
    fn describe(&self) -> String {
        let objects = |count| counted(count, "object", "objects");
        let verb = if self.dry_run { "Would delete" } else { "Deleted" };
        let mut text = format!("{verb} MinIO's files of {} ({}).\n", objects(self.freed), size(self.freed_bytes));
        for (count, reason) in [
            (self.left_behind, "that the adoption has not imported in full"),
            (self.changed, "that Lode no longer has. If clients have deleted or overwritten them, add --also-changed"),
            (self.unverified, "that could not be verified"),
        ] {
            if count > 0 {
                text += &format!("Kept those of {} {reason}.\n", objects(count));
            }
        }
        for advice in self.leftovers.advice() {
            text += &format!("{advice}.\n");
        }
        text
    }
}

impl OldFiles for Run<'_> {
    fn is_left_behind(&self, bucket: &str, key: &str) -> bool {
        self.accepted.has_key(bucket, key)
    }

    fn max_batch_bytes(&self) -> u64 {
        MAX_BATCH_BYTES
    }

    fn free<'a>(&'a mut self, bucket: &'a str, keys: Vec<String>) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let Some(freeing) = &mut self.freeing else { return Ok(()) };
            freeing.free(bucket, &keys).map_err(|failure| freeing::to_error(&failure))
        })
    }

    fn checked(&mut self, bucket: &str, key: &str, versions: &Tally, kept: Option<&KeptBecause>) {
        let counts = &mut self.counts;
        self.bar.done(counts.freed + counts.left_behind + counts.changed + counts.unverified + 1);
        let (count, reason, message) = match kept {
            None => {
                counts.freed += 1;
                counts.freed_bytes += versions.bytes;
                return;
            }
            Some(KeptBecause::Absent) => (&mut counts.changed, "changed", "Lode lacks one of its versions"),
            Some(KeptBecause::Unverified(cause)) => (&mut counts.unverified, "unverified", cause.as_str()),
            Some(KeptBecause::LeftBehind | _) => {
                counts.left_behind += 1;
                return;
            }
        };
        *count += 1;
        if *count <= MAX_EXAMPLES || counts.dry_run || self.output.is_json() {
            let line = for_people(&format!("{bucket}/{key} stays: {message}")) + "\n";
            // This callback cannot fail. If the output is closed, printing the report will fail as well.
            let _printed =
                self.bar.above(|| self.output.answer(&line, &to_json(&Line::Kept { bucket, key, reason, message })));
        }
    }
}
