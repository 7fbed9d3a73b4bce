//! Starts the store of `lode server`: turns its directories into running disks, and opens a catalog that matches them.

use std::sync::Arc;

use futures::FutureExt as _;
use lode_core::base::time::Instant;
use lode_core::cluster::wire::DiskOwner;
use lode_core::data_server::disk_set::{CatalogWatch, Content};
use lode_core::redundancy::erasure::Redundancy;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::sqlite::mirror::Mirror;
use lode_smol::data::Disks;
use lode_smol::node::audit::AuditLog;
use lode_smol::recovery::owner_of_new_disks;
use smol::future::or;

use super::adoption::{self, Context};
use super::bucket_folders::BucketFolders;
use super::disks::RunningDisks;
use super::kept_key::{self, ChosenRootKey};
use super::recovery::{self, StartOptions};
use super::settings::{Settings, data_config};
use super::store::{MissingDisks, Store};
use super::survey::SurveyedDir;
use super::waiting::Absence;
use super::watchdog::{Watchdog, Watched};
use super::{mirroring, new_disks, redundancy, survey};
use crate::server::shared::open_audit_log;
use crate::startup::args::ServerArgs;
use crate::startup::failure::Failure;
use crate::startup::open_catalog::{self, Opened};
use crate::startup::serve::Process;

/// A store whose disks run, and whose catalog matches them.
pub(super) struct Started {
    pub(super) store: Store,
    pub(super) disks: RunningDisks,
    pub(super) catalog: Opened,
    /// This is `None` if several machines share the catalog.
    pub(super) watchdog: Option<Arc<Watchdog>>,
    /// The redundancy setting of the whole store. It is `None` if the catalog has none, or has not answered.
    pub(super) redundancy: Option<Redundancy>,
    pub(super) root: ChosenRootKey,
    pub(super) bucket_folders: Arc<BucketFolders>,
    pub(super) audit: Option<Arc<AuditLog>>,
}

/// Why a start ends without a running store.
pub(super) enum Stop {
    Signal,
    /// The start can be repeated when a disk has returned.
    MissingDisks(Absence),
    Failed(Failure),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Starts the store, and imports MinIO's data if the operator has asked for that.
pub(super) fn start(context: Context<'_>, disks: Disks) -> Result<Started, Stop> {
    let surveyed = survey::survey_all(&context.settings.folders)?;
    let prepared = adoption::prepare(context, &surveyed)?;
    let started = start_store(context.args, context.settings, surveyed, disks, context.process)?;
    if let Err(stop) = prepared.run(context, &started) {
        started.disks.stop();
        if let Some(catalog) = &started.catalog.catalog {
            catalog.close();
        }
        return Err(stop);
    }
    Ok(started)
}

fn start_store(
    args: &ServerArgs,
    settings: &Settings,
    mut surveyed: Vec<SurveyedDir>,
    mut disks: Disks,
    process: &Process,
) -> Result<Started, Stop> {
    if args.disks.read_only_without_missing_disks {
        leave_out_empty_directories(&mut surveyed);
    }
    // These checks come before any directory becomes a disk, so that a refused start creates nothing.
    let mut store = Store::plan(surveyed, settings.catalog_kind())?;
    settings.redundancy.check_disk_count(&store)?;
    settings.minio_report.check_encryption_continues(&store.dirs())?;
    settings.mirror.check_new_directories(&store)?;
    mirroring::probe_directories(&mut store, &settings.mirror.directories);
    new_disks::check_allowed(&store, start_options(args, settings, &store))?;
    let shared_catalog = open_shared_catalog(settings, &store, &mut disks)?;
    let audit = args.audit_log.as_deref().map(open_audit_log).transpose()?;

    store.create_disks()?;
    settings.minio_report.write_markers(&store.dirs());
    let bucket_folders = BucketFolders::load(&store, settings.default_undo);
    settings.log(args);
    let disks = RunningDisks::start(disks, &mut store, args, settings)?;
    smol::block_on(store.drop_forgotten_disks(disks.client()));
    store.drop_uncreated_disks(disks.client());

    let mut watchdog = None;
    let opened = match shared_catalog {
        Some(opened) => opened,
        None => {
            let options = start_options(args, settings, &store);
            mirroring::open(&mut store, &settings.mirror, options)?;
            let recovering = recovery::recover(&mut store, disks.client(), options, &settings.buckets);
            let interrupted = process.shutdown.requested().map(|()| Err(Stop::Signal));
            let recovered = smol::block_on(or(interrupted, recovering));
            let catalog = match recovered {
                Err(stop @ Stop::MissingDisks(_)) => {
                    // The next attempt needs the locks of the disks.
                    store.mirror.iter().for_each(Mirror::stop);
                    disks.stop();
                    return Err(stop);
                }
                recovered => recovered?,
            };
            // If this fails because the catalog is damaged, the watchdog finds that out.
            let forms = smol::block_on(redundancy::read_settings(&catalog)).ok();
            let without_setting = Redundancy::Copies(options.copies.among(store.set.disks.len()));
            let form = forms.map(|forms| forms.cluster.unwrap_or(without_setting));
            let catalog = Arc::new(mirroring::arrange(&mut store, catalog, &settings.mirror, options, form)?);
            // A catalog that is only read must not be set aside, whatever is wrong with it.
            if !store.may_be_outdated(options.missing_disks) {
                watchdog = start_watchdog(args, &store, &disks, &catalog, process);
            }
            Opened::new(catalog)
        }
    };
    let catalog = opened.catalog.as_deref();
    if let Some(catalog) = catalog
        && settings.cluster.is_none()
        && store.takes_writes()
    {
        smol::block_on(bucket_folders.create_buckets(catalog));
    }

    // A recovery of the catalog may have taken hours, in which somebody may have swapped a disk.
    store.check_identities()?;
    let root = kept_key::choose_and_save(&mut store, settings.root.clone())?;
    let redundancy = catalog.and_then(|catalog| smol::block_on(settings.redundancy.read_and_compare(&store, catalog)));
    Ok(Started { store, disks, catalog: opened, watchdog, redundancy, root, bucket_folders, audit })
}

/// An empty directory of an existing store may be the mount point of a missing disk, and a rescue must not replace that disk.
fn leave_out_empty_directories(surveyed: &mut Vec<SurveyedDir>) {
    let has_store = surveyed.iter().any(|found| found.file.is_some());
    if !has_store {
        return;
    }
    for empty in surveyed.extract_if(.., |found| matches!(found.folder.content, Content::Empty { exists: true, .. })) {
        tracing::warn!(
            "skipping a directory: {} is empty, and --read-only-without-missing-disks adds no disks",
            empty.dir
        );
    }
}

/// Opens the catalog that several machines share, and tells the disks which store they belong to. Returns `None` on one machine.
fn open_shared_catalog(settings: &Settings, store: &Store, disks: &mut Disks) -> Result<Option<Opened>, Failure> {
    let Some(cluster) = &settings.cluster else { return Ok(None) };
    let opened = open_catalog::open_or_await(&cluster.catalog)?;
    if let Some(catalog) = opened.catalog.as_deref() {
        if let Some(id) = store.moved_catalog {
            smol::block_on(recovery::check_moved_to(catalog, id))?;
        }
        // New disks get their owner from the catalog, so that no other store on the bus has a chance to claim them.
        match smol::block_on(owner_of_new_disks(catalog)) {
            Some(owner) => disks.set_owner(DiskOwner::Store(owner)),
            None => disks.await_owner(),
        }
    }
    Ok(Some(opened))
}

/// Starts the thread that watches the store's own catalog and its disk.
fn start_watchdog(
    args: &ServerArgs,
    store: &Store,
    disks: &RunningDisks,
    catalog: &Arc<SqliteCatalog>,
    process: &Process,
) -> Option<Arc<Watchdog>> {
    let watched = match &store.mirror {
        Some(mirror) => Watched::Mirror(mirror.clone()),
        None => {
            let disk = store.catalog_disk()?;
            Watched::File { dir: disk.dir.clone(), health: disks.watch(disk.id) }
        }
    };
    let scrub_every = data_config(args)(store.disks.first()?.dir.space()).scrub_every;
    let watch = CatalogWatch::new(Instant::START, scrub_every, store.disks.len() > 1);
    let watchdog = Arc::new(Watchdog::new(Arc::clone(catalog), watched, watch));
    let in_thread = Arc::clone(&watchdog);
    let shutdown = process.shutdown.clone();
    std::thread::spawn(move || in_thread.run(&shutdown));
    Some(watchdog)
}

fn start_options(args: &ServerArgs, settings: &Settings, store: &Store) -> StartOptions {
    let missing_disks = if args.disks.recover_without_missing_disks {
        MissingDisks::GiveUp
    } else if args.disks.read_only_without_missing_disks {
        MissingDisks::ReadOnly
    } else {
        MissingDisks::Wait
    };
    StartOptions {
        copies: settings.copies(store),
        redundancy: settings.redundancy,
        missing_disks,
        accepts_foreign_backup: args.disks.accept_foreign_backup,
    }
}
