//! Takes over the directories of a stopped MinIO. [The core](lode_core::replication::adoption) decides what a start does.
//!
//! [`prepare`] runs before any directory becomes a disk, and changes nothing. [`Prepared::run`] runs once the store has started. It
//! imports through an API server of its own, which no client can reach.

mod import;
mod progress;
mod space;

use std::path::PathBuf;
use std::time::Duration;

use lode_core::data_server::disk_set::Content;
use lode_core::replication::adoption::{Activity, Found, Record, Refusal, Request, Start, decide};
use lode_core::replication::volume::Survey;
use lode_core::s3::client::Credentials;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::catalog::root_key::RootKey;

use self::import::Adoption;
use self::progress::Reporter;
use super::folder::{Dir, SYSTEM, cannot_write};
use super::ports::StartStatus;
use super::settings::Settings;
use super::start::{Started, Stop};
use super::survey::SurveyedDir;
use crate::startup::args::ServerArgs;
use crate::startup::failure::Failure;
use crate::startup::serve::Process;
use crate::volume::record::{self, RECORD_FILE};
use crate::volume::{LocalVolume, VolumeOptions, activity, freeing};

/// What is left to do once the store has started.
pub(super) struct Prepared(Work);

enum Work {
    /// This is the record that every disk should have, if the store has adopted a volume.
    Serve(Option<Record>),
    Import(Box<Adoption>),
}

/// The things that all steps of an adoption need.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) args: &'a ServerArgs,
    pub(super) settings: &'a Settings,
    pub(super) process: &'a Process,
    pub(super) status: &'a StartStatus,
}

/// Checks that the server may start on these directories.
///
/// # Errors
/// If they have MinIO's data that must not or cannot be imported, or that has changed since it was.
pub(super) fn prepare(context: Context<'_>, surveyed: &[SurveyedDir]) -> Result<Prepared, Stop> {
    // A directory that has failed or hangs must not be touched again.
    let record = record::read(surveyed.iter().filter(|found| found.file.is_some()).map(|found| found.dir.path()))?;
    // But an import that is under way needs every disk that it can still read.
    let is_under_way = record.as_ref().is_some_and(|record| !record.is_complete);
    let is_usable = |found: &&SurveyedDir| is_under_way || found.folder.content != Content::Failing;
    let with_minio: Vec<_> = surveyed.iter().filter(|found| found.has_minio_data).filter(is_usable).collect();
    let mut directories: Vec<_> = with_minio.iter().map(|found| found.dir.path().to_owned()).collect();
    if record.as_ref().is_some_and(|record| record.is_complete) {
        // Files that cannot be read would look as if MinIO had changed them.
        for directory in directories.extract_if(.., |directory| activity::has_read_errors(directory)) {
            tracing::warn!("MinIO's files in {} cannot be read: check that disk", directory.display());
        }
    }
    let new_disk = with_minio.iter().find(|found| found.file.is_none() && found.lock.is_none());
    let found = Found {
        activity: activity::read(&directories),
        has_new_disk: new_disk.is_some(),
        disabled_disks: directories.iter().filter(|directory| freeing::is_disabled(directory)).count(),
    };
    let request = context.args.adoption.request;
    match decide(record.as_ref(), request, &found) {
        Start::Serve => {
            if request == Request::Free && record.is_some() && !directories.is_empty() && found.disabled_disks == 0 {
                tracing::warn!("the adoption is complete, so --adopt-minio=free has no effect: run `lode free-minio`");
            }
            if request != Request::None && record.is_none() {
                tracing::warn!(
                    "there is nothing to adopt: none of the directories has MinIO's .minio.sys. Check their paths and mounts"
                );
            }
            Ok(Prepared(Work::Serve(record)))
        }
        Start::Import => prepare_import(context, &directories, record.unwrap_or_default()),
        Start::CheckForWrites => check_for_writes(context, &directories, record.unwrap_or_default(), found),
        Start::Refuse(refusal) => {
            let first = new_disk.or(with_minio.first()).copied().or(surveyed.first());
            Err(explain(refusal, &first.map(|found| found.dir.to_string()).unwrap_or_default()).into())
        }
        _ => unreachable!("the core is of the same release"),
    }
}

fn prepare_import(context: Context<'_>, directories: &[PathBuf], record: Record) -> Result<Prepared, Stop> {
    let local = open_volume(context.settings, directories)?;
    if local.volume.has_bucket(SYSTEM) {
        let message = format!(
            "MinIO has a bucket named {SYSTEM}, which is Lode's own directory: move its objects, and delete it"
        );
        return Err(Failure::Usage(message).into());
    }
    let frees = context.args.adoption.request == Request::Free;
    if frees {
        freeing::require_all_disks(&local)?;
    }
    let activity =
        if local.volume.is_disabled() { activity::read(&local.directories()) } else { await_quiet(context, &local)? };
    Ok(Prepared(Work::Import(Box::new(Adoption { local, record, activity, frees }))))
}

fn await_quiet(context: Context<'_>, local: &LocalVolume) -> Result<Activity, Stop> {
    activity::await_quiet(&local.directories(), &mut report_wait(context))?.ok_or(Stop::Signal)
}

/// Returns a function that shows how long a wait for MinIO still takes, and tells whether to go on with it.
fn report_wait(context: Context<'_>) -> impl FnMut(Duration) -> bool {
    let mut reporter = Reporter::new(context.status);
    move |left: Duration| {
        reporter.report(|| format!("making sure that MinIO has stopped, for {} more seconds", left.as_secs() + 1));
        !context.process.shutdown.is_requested()
    }
}

/// MinIO has run since the adoption. If clients have written through it, serving would hide their changes.
fn check_for_writes(
    context: Context<'_>,
    directories: &[PathBuf],
    mut record: Record,
    found: Found,
) -> Result<Prepared, Stop> {
    let local = match open_volume(context.settings, directories) {
        Ok(local) => local,
        Err(failure) if found.has_new_disk => return Err(failure.into()),
        // Disks have been replaced over time. MinIO cannot run on the rest either.
        Err(failure) => {
            tracing::warn!("it cannot be checked whether MinIO has written since the adoption: {failure}");
            return Ok(Prepared(Work::Serve(Some(record))));
        }
    };
    // MinIO cannot have started with the other disks either, whose format files are missing or damaged.
    if local.volume.is_disabled() && !found.has_new_disk {
        return Ok(Prepared(Work::Serve(Some(record))));
    }
    let Survey { fingerprint, .. } = survey(&local, context.status, &context.process.shutdown)?;
    if fingerprint != record.fingerprint {
        let options = &context.args.adoption;
        let code = &fingerprint[..10];
        if options.request == Request::Again {
            tracing::warn!(
                "importing what MinIO has written since the adoption. Objects that were deleted there stay in Lode"
            );
            return prepare_import(context, directories, record);
        }
        if options.accepted_code.as_deref() != Some(code) {
            let first = directories.first().map(|first| first.display().to_string()).unwrap_or_default();
            let finding = if local.volume.was_freed() {
                format!(
                    "MinIO has run on {first} since its files were freed, so Lode cannot tell whether it has written"
                )
            } else {
                format!("MinIO has written to {first} since the adoption, or a disk with other objects has been added")
            };
            return Err(Stop::Failed(Failure::Usage(format!(
                "{finding}. To import the changes, start with --adopt-minio=again. To serve without them, start with \
                 --accept-left-behind {code}"
            ))));
        }
        record.fingerprint = fingerprint;
        record.has_ignored_changes = true;
    }
    record.activity.0.extend(found.activity.0);
    record.advance();
    Ok(Prepared(Work::Serve(Some(record))))
}

impl Prepared {
    /// Imports, if that is due, and brings the record on each disk up to date.
    ///
    /// # Errors
    /// If the import fails. If it waits for the operator, this returns only after a signal.
    pub(super) fn run(self, context: Context<'_>, started: &Started) -> Result<(), Stop> {
        match self.0 {
            Work::Serve(None) => Ok(()),
            Work::Serve(Some(record)) => {
                // A store that is full must start, and one disk with the record is enough.
                if let Err(failure) = save_record(&started.store.dirs(), &record) {
                    tracing::warn!("{failure}");
                }
                Ok(())
            }
            Work::Import(adoption) => adoption.run(context, started),
        }
    }
}

/// Tries every disk, and returns the first failure.
fn save_record(dirs: &[Dir], record: &Record) -> Result<(), Failure> {
    let text = record.to_text();
    let write =
        |dir: &Dir| dir.write(RECORD_FILE, &text).map_err(|error| Failure::Start(cannot_write(dir.path(), &error)));
    let results: Vec<_> = dirs.iter().map(write).collect();
    results.into_iter().collect()
}

fn open_volume(settings: &Settings, directories: &[PathBuf]) -> Result<LocalVolume, Failure> {
    let root = settings.root.as_ref().map(|root| credentials(&root.key));
    LocalVolume::open(
        directories,
        VolumeOptions { master_keys: settings.minio_master_keys.clone(), root, ..VolumeOptions::default() },
    )
}

fn credentials(root: &RootKey) -> Credentials {
    Credentials { id: root.access_key().to_owned(), secret: root.secret().clone(), token: None }
}

fn survey(local: &LocalVolume, status: &StartStatus, shutdown: &Shutdown) -> Result<Survey, Stop> {
    let mut reporter = Reporter::new(status);
    let surveyed = local.volume.survey(&mut |versions| {
        reporter.report(|| format!("reading MinIO's metadata: {versions} versions"));
        !shutdown.is_requested()
    });
    surveyed.ok_or(Stop::Signal)
}

fn explain(refusal: Refusal, dir: &str) -> Failure {
    Failure::Usage(match refusal {
        Refusal::Interrupted => format!(
            "the adoption of MinIO's data in {dir} is incomplete: start with --adopt-minio (LODE_ADOPT_MINIO=on) to resume it"
        ),
        Refusal::VolumeGone => format!(
            "the adoption of MinIO's data in {dir} is incomplete, and its .minio.sys is gone: put that back. To serve what has been \
             imported, remove lode.sys/{RECORD_FILE} from every directory"
        ),
        Refusal::StoreGone => format!(
            "MinIO's files in {dir} were freed after an adoption, but the store that has their objects is not there: restore its \
             lode.sys. To save the files that are left, copy them to another store with `lode import`"
        ),
        Refusal::NotAsked | _ => format!(
            "{dir} contains MinIO data: stop MinIO, and add --adopt-minio (LODE_ADOPT_MINIO=on) to import the data on the same \
             disks. Or start Lode on an empty directory, and use `lode import` (see \"Move from MinIO\" in the manual)"
        ),
    })
}
