//! `lode server` runs an API server, and a data server for each directory, in one process.
//!
//! A start has three phases. First the server reads its [`settings`], reserves its [`ports`] and [surveys](survey) its
//! directories, which changes nothing. Then it [starts](mod@start) the disks and brings the catalog in line with them, and
//! completes any [`adoption`] of MinIO's data. If too many disks are missing for that, it [waits](waiting) and begins again.
//! Only then does the API server answer, while the [`background`] tasks run beside it.

mod adoption;
mod announcement;
mod api_server;
mod background;
mod bucket_folders;
mod buckets;
mod catalog_dir;
mod certificates;
mod disk_file;
mod disks;
mod draining;
mod folder;
mod kept_key;
mod minio;
mod mirroring;
mod new_disks;
mod peers;
mod ports;
mod recovery;
mod redundancy;
mod replacer;
mod settings;
mod start;
mod store;
mod survey;
mod systemd;
mod waiting;
mod watchdog;

use std::collections::BTreeSet;
use std::future::pending;
use std::path::Path;
use std::sync::Arc;

use futures::FutureExt as _;
use smol::future::or;

use self::adoption::Context;
use self::announcement::Announcement;
use self::background::BackgroundTasks;
pub(crate) use self::disk_file::disk_in;
use self::draining::SecretEraser;
use self::mirroring::DiskFollower;
pub(crate) use self::mirroring::{belongs_to_mirror, is_mirrored, path_for_command, single_file_for_move};
use self::ports::{Ports, StartStatus};
use self::replacer::Replacer;
use self::settings::{Settings, data_config};
use self::start::{Started, Stop, start};
use self::waiting::Waiting;
use crate::startup::args::{LogArgs, ServerArgs};
use crate::startup::container::RunningServer;
use crate::startup::declared_file;
use crate::startup::failure::Failure;
use crate::startup::log::LogFormat;
use crate::startup::serve::{Process, start_failed};

/// Runs the server until a signal stops it.
pub(crate) fn run(args: &ServerArgs) -> Result<(), Failure> {
    let settings = Settings::read(args)?;
    let log_format = if args.json { LogFormat::Json } else { args.log.log_format };
    let process = Process::prepare(LogArgs { log_format, ..args.log }, args.threads.threads)?;
    let ports = Ports::reserve(&settings)?;
    let running = RunningServer {
        s3: ports.s3.address(),
        console: ports.console.address(),
        reads_files: !settings.minio_report.is_any_withheld,
    };
    // While this value lives, `lode` commands in the same container can find the server's addresses, and learn whether the
    // variables in MinIO's files apply to it.
    let _published = running.publish();
    let mut waiting = Waiting::new(&settings);
    loop {
        let disks = disks::bind(args, &settings, &process)?;
        let starting =
            |status: &StartStatus| start(Context { args, settings: &settings, process: &process, status }, disks);
        match ports.while_starting(&settings, starting) {
            Ok(started) => {
                drop(waiting);
                return serve(args, &settings, ports, started, &process);
            }
            Err(Stop::MissingDisks(absence)) => waiting.wait(&absence, &ports, &process.shutdown),
            Err(Stop::Signal) => return Ok(()),
            Err(Stop::Failed(failure)) => return Err(failure),
        }
        if process.shutdown.is_requested() {
            return Ok(());
        }
    }
}

/// Runs the API server until the shutdown, and then stops the disks and closes the catalog.
fn serve(
    args: &ServerArgs,
    settings: &Settings,
    ports: Ports,
    started: Started,
    process: &Process,
) -> Result<(), Failure> {
    let announcement = Announcement::new(args, settings, &ports, &started);
    let builder = api_server::builder(args, settings, ports, &started, process);
    let Started { mut store, disks, catalog: opened, watchdog, audit, bucket_folders, .. } = started;
    let catalog = opened.catalog.clone();
    let dirs = store.dirs();

    // `finish_start` removes the replaced disks from the set, but the API server still has to forget them.
    let replaced = store.set.replaced.clone();
    for disk in &replaced {
        tracing::warn!("{} was replaced by a new disk, which is being filled", store.name(*disk));
    }
    store.finish_start(disks.client())?;
    let follower = DiskFollower::new(&store, &settings.mirror);
    let mirror = store.mirror.clone();
    let working_disks = store.working();
    let replacer = Arc::new(Replacer::new(store, &disks, data_config(args)));
    let replace_disk = {
        let replacer = Arc::clone(&replacer);
        move |disk| replacer.replace(disk).map_err(|failure| failure.to_string())
    };
    let eraser = SecretEraser::new(Arc::clone(&replacer), disks.bay().clone(), mirror.clone());
    let erase_secrets = {
        let eraser = eraser.clone();
        move |disk| eraser.erase(disk)
    };
    let mut server = builder.replace_disk(replace_disk).erase_secrets(erase_secrets).build().map_err(start_failed)?;
    for disk in replaced {
        server.forget(disk.into());
    }

    let readiness = server.readiness();
    let applying = settings.declared.clone().map(|declared| server.apply_all(declared));
    let applied = log_applied_changes(args.apply.as_deref(), applying).shared();
    let background = BackgroundTasks {
        settings,
        readiness: &readiness,
        catalog: catalog.as_ref(),
        dirs: &dirs,
        disks: &disks,
        bucket_folders: &bucket_folders,
        replacer: &replacer,
        eraser: &eraser,
        watchdog: watchdog.as_deref(),
    };
    // This future never ends, because the API server must complete its requests after the shutdown signal.
    let run_background = async {
        or(process.shutdown.requested(), background.run(announcement, applied.clone().map(drop), follower)).await;
        systemd::stopping();
        pending().await
    };
    // An `--apply` file that does not fit the store ends the server.
    let apply_has_failed = async {
        if applied.clone().await.is_ok() {
            pending::<()>().await;
        }
    };
    let serving = or(or(apply_has_failed, run_background), server.run(process.shutdown.clone()));
    // Meanwhile, `beside` opens a catalog that could not be reached at the start, or checks the catalog's file for damage.
    let result = smol::block_on(opened.beside(serving));

    let healthy: BTreeSet<_> = working_disks.iter().copied().filter(|disk| disks.bay().works(*disk)).collect();
    // The disks stop last: the API server needs them to complete its requests and to copy the settings.
    disks.stop();
    if let Some(catalog) = &catalog {
        catalog.close();
    }
    let draining = working_disks.into_iter().filter(|disk| readiness.is_draining(*disk));
    let still_needed = mirror.map(|mirror| mirroring::stop(&mirror, draining)).unwrap_or_default();
    if let Some(audit) = &audit {
        audit.flush();
    }
    result?;
    if let Some(file) = &args.apply
        && let Some(Err(mistake)) = applied.peek()
    {
        return Err(declared_file::not_applied(file, mistake));
    }
    // A replacement that still holds the store may hang with its disk, so the server does not wait for it.
    let Some(mut store) = replacer.lock_store_soon() else { return Ok(()) };
    recovery::move_catalog_off_drained_disk(&mut store)?;
    let has_left = |disk| readiness.is_forgotten(disk) && !still_needed.contains(&disk);
    for disk in healthy.iter().copied().filter(|disk| has_left(*disk)) {
        if let Err(reason) = store.erase_secrets(disk, |disk| healthy.contains(&disk)) {
            tracing::warn!("{} still holds secrets, because {reason}", store.name(disk));
        }
    }
    // This removes the disks that were drained or forgotten from the set, so that the next start may put new ones in their
    // places.
    store.finish_run(has_left)?;
    if !still_needed.is_empty() {
        return Err(Failure::Start(format!(
            "the catalog could not be moved off {}: free some space on another disk, and start the server with all disks",
            store.names(still_needed)
        )));
    }
    Ok(())
}

/// Applies the `--apply` file, if there is one, and logs what that has changed.
async fn log_applied_changes(
    file: Option<&Path>,
    applying: Option<impl Future<Output = Result<Vec<String>, String>>>,
) -> Result<(), String> {
    let Some((file, applying)) = file.zip(applying) else { return Ok(()) };
    for change in applying.await? {
        tracing::info!(file = %file.display(), change, "applied");
    }
    Ok(())
}
