//! Brings the catalog of a one-machine store in line with its disks, before any client is served.
//!
//! [`recover`] opens the catalog, and lets the core decide whether to use it, to compare it with the disks, or to rebuild it.
//! `recovery/repair.rs` does the last two. All blobs on the disks belong to this store, and no API server runs yet, so this needs
//! none of the choices and waits of `lode catalog recover`. It can be interrupted at any time.

mod placement;
mod progress;
mod repair;

use std::path::PathBuf;

use async_io::Timer;
use lode_core::catalog::query;
use lode_core::catalog::stale::{CatalogId, CatalogStatus};
use lode_core::data_server::disk_set::{CatalogFile, CatalogLoss, CatalogStart, CatalogStep, OwnCatalog};
use lode_core::redundancy::copies::Copies;
use lode_smol::catalog::Catalog;
use lode_smol::catalog::sqlite::{OpenError, SqliteCatalog};
use lode_smol::http::client::HttpClient;
use lode_smol::recovery;

use self::placement::{begin_catalog, finish_catalog};
pub(super) use self::placement::{best_disk, move_catalog_off_drained_disk, open_failed};
use self::progress::{Progress, REPORT_EVERY};
use super::buckets::{self, BucketSpec};
use super::redundancy::RequestedRedundancy;
use super::start::Stop;
use super::store::{Disk, MissingDisks, Store};
use super::waiting::Absence;
use crate::startup::failure::Failure;

/// How many of a catalog's blobs are read to find out whether it belongs to the store.
const BLOBS_TO_RECOGNIZE: usize = 1000;

/// What the operator has asked of this start.
#[derive(Clone, Copy)]
pub(super) struct StartOptions {
    /// How many copies an object gets if the catalog has no setting.
    pub(super) copies: Copies,
    pub(super) redundancy: RequestedRedundancy,
    pub(super) missing_disks: MissingDisks,
    pub(super) accepts_foreign_backup: bool,
}

/// The outcome of looking for the store's catalog.
enum FoundCatalog {
    /// The status says how the catalog compares with what the disks remember.
    Opened {
        catalog: SqliteCatalog,
        status: CatalogStatus,
    },
    Lost(CatalogLoss),
}

/// Returns a catalog that lists all that the working disks hold, and that has the requested buckets. It logs any repair.
///
/// # Errors
/// If that is not possible, or if too many disks are absent and the operator has not given them up.
pub(super) async fn recover(
    store: &mut Store,
    client: &HttpClient,
    options: StartOptions,
    buckets: &[BucketSpec],
) -> Result<SqliteCatalog, Stop> {
    adopt_backup_on_other_disk(store)?;
    if store.may_be_outdated(options.missing_disks) {
        return open_outdated(store, options);
    }
    let mut start = CatalogStart::default();
    if store.catalog_disk().is_some_and(|disk| disk.dir.is_check_required()) {
        check_for_damage(store, &mut start).await;
    }
    // Damage in the catalog may be the cause of any failure here. If a check finds some, the loop runs once more and rebuilds it.
    loop {
        require_check_at_next_start(store);
        let catalog = match open_or_repair(store, client, options, &mut start).await {
            Ok(catalog) => catalog,
            Err(Stop::Failed(_)) if check_for_damage(store, &mut start).await => continue,
            Err(stop) => return Err(stop),
        };
        if let Err(error) = buckets::create(&catalog, buckets).await {
            if check_for_damage(store, &mut start).await {
                continue;
            }
            // A store that is full must start, so that objects can be deleted.
            tracing::error!(%error, "not all buckets were created");
        }
        // The catalog may be on another disk now, and a check may have removed the marker.
        require_check_at_next_start(store);
        return Ok(catalog);
    }
}

/// Opens a catalog that may be out of date, if the operator wants to rescue files. It is neither compared with the disks nor
/// repaired, because that would make it a rival of the catalog on the missing disks.
fn open_outdated(store: &Store, options: StartOptions) -> Result<SqliteCatalog, Stop> {
    let path = catalog_to_open(store).filter(|_| options.missing_disks == MissingDisks::ReadOnly);
    let path = path.ok_or_else(|| Stop::MissingDisks(Absence::with_outdated_catalog(store)))?;
    tracing::warn!(
        "serving an old state read-only: objects and access keys may have been changed or deleted on the missing disks {}",
        store.absent_names()
    );
    // Opening a restored backup makes it look like any catalog, so the next start needs a marker.
    if let Some(disk) = store.catalog_disk() {
        disk.dir.detect_restore();
    }
    Ok(best_disk(store).dir.open_read_only(&path).map_err(open_failed)?)
}

/// The path at which SQLite finds the catalog, unless its disk is gone.
fn catalog_to_open(store: &Store) -> Option<PathBuf> {
    match &store.mirror {
        Some(mirror) => Some(mirror.file().name().to_owned()),
        None => store.catalog_disk().map(|disk| disk.dir.catalog()),
    }
}

/// If the catalog is lost, and the operator has restored a backup on another disk, makes that disk the catalog's home.
fn adopt_backup_on_other_disk(store: &mut Store) -> Result<(), Failure> {
    let Some(own) = store.set.catalog.own().filter(|_| store.is_single_catalog_lost()) else { return Ok(()) };
    let has_backup = |disk: &&Disk| disk.dir.has_unopened_backup() && !disk.dir.lacks_catalog();
    let Some(disk) = store.disks.iter().find(has_backup) else { return Ok(()) };
    tracing::warn!("{} takes the place of the lost catalog", disk.dir.catalog().display());
    store.set.rebuilt(disk.id, own.id, &store.working());
    store.save()
}

/// Makes the next start check the catalog first, unless this run checks it or stops cleanly.
fn require_check_at_next_start(store: &Store) {
    if let Some(disk) = store.catalog_disk() {
        disk.dir.require_check_at_next_start();
    }
}

/// Checks the whole catalog, and sets it aside if it is damaged. Returns whether the caller should begin again, which is true
/// only for the first damage that this start finds.
async fn check_for_damage(store: &mut Store, start: &mut CatalogStart) -> bool {
    let checking = if let Some(mirror) = &store.mirror {
        let file = mirror.file().clone();
        smol::unblock(move || SqliteCatalog::damage(file.name()))
    } else {
        let Some(disk) = store.catalog_disk().filter(|disk| !disk.dir.lacks_catalog()) else { return false };
        let dir = disk.dir.clone();
        smol::unblock(move || dir.check_catalog().inspect(|_| dir.set_damaged_catalog_aside()))
    };
    let reporting = async {
        let mut progress = Progress::new();
        loop {
            Timer::after(REPORT_EVERY).await;
            progress.report(|| "checking the catalog".to_owned());
        }
    };
    let damage = smol::future::or(checking, reporting).await;
    if damage.is_some() && store.mirror.is_some() {
        store.abandon_mirror();
    }
    start.checked(damage)
}

/// Takes the steps that the core asks for, until the catalog can be used.
async fn open_or_repair(
    store: &mut Store,
    client: &HttpClient,
    options: StartOptions,
    start: &mut CatalogStart,
) -> Result<SqliteCatalog, Stop> {
    let Some(own) = store.set.catalog.own() else { return Ok(create_first_catalog(store, options.redundancy).await?) };
    let is_restored = store.catalog_disk().is_some_and(|disk| disk.dir.detect_restore());
    loop {
        let found = match start.loss() {
            Some(loss) => FoundCatalog::Lost(loss.clone()),
            None => open(store, own, client).await?,
        };
        let file = match &found {
            FoundCatalog::Opened { .. } if is_restored => CatalogFile::Restored,
            FoundCatalog::Opened { status, .. } => CatalogFile::Found(*status),
            FoundCatalog::Lost(_) => CatalogFile::Lost,
        };
        let step = store.set.next_step(file, options.copies, &store.attendance(options.missing_disks));
        if start.checks_before(step) && check_for_damage(store, start).await {
            continue;
        }
        let disks = store.disks.len();
        let repaired = match found {
            FoundCatalog::Opened { catalog, .. } if step == CatalogStep::Use => return Ok(catalog),
            FoundCatalog::Lost(loss) if step == CatalogStep::Wait => {
                return Err(Stop::MissingDisks(Absence::with_lost_catalog(store, &loss)));
            }
            FoundCatalog::Opened { catalog, .. } => {
                refuse_foreign_backup(store, &catalog, options).await?;
                tracing::warn!("the catalog may be out of date: comparing it with {disks} disks");
                repair::reconcile(store, client, catalog, options).await?
            }
            FoundCatalog::Lost(loss) => {
                tracing::warn!("the catalog is lost, because {loss}: rebuilding it from {disks} disks");
                store.abandon_mirror();
                repair::rebuild(store, client, &loss, options).await?
            }
        };
        // Without a result, some disks could not be read. They count as missing now, so the core has to decide again.
        if let Some(catalog) = repaired {
            return Ok(catalog);
        }
        if store.may_be_outdated(options.missing_disks) {
            return open_outdated(store, options);
        }
    }
}

/// Opens the catalog, and compares it with what the disks remember.
async fn open(store: &Store, own: OwnCatalog, client: &HttpClient) -> Result<FoundCatalog, Failure> {
    let Some(path) = catalog_to_open(store) else { return Ok(FoundCatalog::Lost(CatalogLoss::DiskGone)) };
    if store.catalog_disk().is_some_and(|disk| disk.dir.lacks_catalog()) {
        return Ok(FoundCatalog::Lost(CatalogLoss::FileGone));
    }
    let catalog = match SqliteCatalog::open(&path) {
        Err(OpenError::NotACatalog { .. }) => {
            return Ok(FoundCatalog::Lost(CatalogLoss::Damaged("it is not a Lode catalog".to_owned())));
        }
        opened => opened.map_err(open_failed)?,
    };
    let id = recovery::catalog_status(&catalog, None, &[]).await?.id;
    let (memory, _) = recovery::memory_of_some(client, &store.servers(), id).await;
    let status = recovery::catalog_status(&catalog, Some(id), &memory.commits).await?;
    let is_empty = recovery::assert_new(&catalog).await.is_ok();
    Ok(match own.loss(status, is_empty) {
        Some(loss) => FoundCatalog::Lost(loss),
        None => FoundCatalog::Opened { catalog, status },
    })
}

/// Checks that a restored catalog belongs to this store, unless the operator accepts any.
///
/// # Errors
/// If it seems to belong to another store, or cannot be read.
pub(super) async fn refuse_foreign_backup(
    store: &Store,
    catalog: &dyn Catalog,
    options: StartOptions,
) -> Result<(), Failure> {
    if options.accepts_foreign_backup {
        return Ok(());
    }
    let id = recovery::catalog_status(catalog, None, &[]).await?.id;
    let blobs = catalog.query(query::blobs(None, None, BLOBS_TO_RECOGNIZE)).await;
    let blobs = blobs.map_err(|error| Failure::Start(format!("the catalog cannot be read: {error}")))?;
    let holders: Vec<_> = blobs.into_iter().flat_map(|blob| blob.holders).collect();
    if !store.set.is_foreign_catalog(id, &holders) {
        return Ok(());
    }
    Err(Failure::Start(format!(
        "{} seems to be the catalog of another store, because it names none of these disks. Its access keys would work \
         here. Remove the file, or replace it with a backup of this store. If the backup is right, and all its disks were \
         replaced since, add --accept-foreign-backup",
        catalog.place()
    )))
}

async fn create_first_catalog(store: &mut Store, redundancy: RequestedRedundancy) -> Result<SqliteCatalog, Failure> {
    let new = begin_catalog(store)?;
    redundancy.apply_if_empty(store, &new.catalog).await?;
    finish_catalog(store, &new).await?;
    Ok(new.catalog)
}

/// Checks that the catalog with this id was moved to that database, before the disks join the cluster permanently.
///
/// # Errors
/// If the database has another catalog, or does not answer.
pub(super) async fn check_moved_to(catalog: &dyn Catalog, id: CatalogId) -> Result<(), Failure> {
    if recovery::catalog_status(catalog, None, &[]).await?.id == id {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "the catalog of these disks was not moved to {}: set --catalog to the database that you gave to `lode catalog move \
         --to`",
        catalog.place()
    )))
}
