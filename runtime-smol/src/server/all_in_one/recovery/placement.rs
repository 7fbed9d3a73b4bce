//! Chooses the disk for a catalog file, and puts one there: an empty catalog, or a copy from a disk that is being drained.

use lode_core::base::address::DiskId;
use lode_smol::catalog::sqlite::{OpenError, SqliteCatalog};
use lode_smol::recovery;

use crate::server::all_in_one::folder::{Dir, write_failed};
use crate::server::all_in_one::store::{Disk, Store};
use crate::startup::failure::Failure;

/// A catalog that is not the store's catalog until it is [finished](finish_catalog).
pub(super) struct NewCatalog {
    pub(super) catalog: SqliteCatalog,
    disk: DiskId,
    pub(super) dir: Dir,
}

/// Creates an empty catalog.
pub(super) fn begin_catalog(store: &Store) -> Result<NewCatalog, Failure> {
    let disk = best_disk(store);
    disk.check_identity()?;
    disk.dir.prepare_catalog().map_err(write_failed(&disk.dir))?;
    let catalog = SqliteCatalog::open(&disk.dir.catalog()).map_err(open_failed)?;
    Ok(NewCatalog { catalog, disk: disk.id, dir: disk.dir.clone() })
}

/// Makes this the store's catalog. If the process dies before the last step, the next start makes another one.
pub(super) async fn finish_catalog(store: &mut Store, new: &NewCatalog) -> Result<(), Failure> {
    let id = recovery::catalog_status(&new.catalog, None, &[]).await?.id;
    store.set.rebuilt(new.disk, id, &store.working());
    store.save()?;
    new.dir.finish_catalog().map_err(write_failed(&new.dir))
}

/// Moves the catalog off a disk that is being drained, so that the next start can do without that disk. Call it once the catalog
/// is closed.
///
/// # Errors
/// If the catalog cannot be copied. It then stays where it is.
pub(in crate::server::all_in_one) fn move_catalog_off_drained_disk(store: &mut Store) -> Result<(), Failure> {
    let Some(own) = store.set.catalog.own() else { return Ok(()) };
    let Some(source) = store.catalog_disk().filter(|disk| disk.dir.is_draining()) else { return Ok(()) };
    let Some(target) = best_staying_disk(store) else { return Ok(()) };
    target.check_identity()?;
    let target_id = target.id;
    let from = source.dir.clone();
    let to = target.dir.clone();
    // From here until `finish_catalog`, a marker file says that the catalog on this disk is unfinished.
    to.prepare_catalog().map_err(write_failed(&to))?;
    SqliteCatalog::backup(&from.catalog(), &to.catalog()).map_err(open_failed)?;
    // The copy is opened once. Otherwise the next start would take it for a restored backup, and read all disks.
    drop(SqliteCatalog::open(&to.catalog()).map_err(open_failed)?);
    to.finish_catalog().map_err(write_failed(&to))?;
    // Nothing was rebuilt, but this is also how the set records that the catalog is on another disk.
    store.set.rebuilt(target_id, own.id, &store.working());
    tracing::info!("the catalog was moved from the drained {from} to {to}");
    store.save()
}

/// The disk for a new catalog or for temporary files. It is one that is being drained only if all are.
pub(in crate::server::all_in_one) fn best_disk(store: &Store) -> &Disk {
    let Some(disk) = best_staying_disk(store).or(store.disks.first()) else {
        unreachable!("a server starts only if one of its disks works")
    };
    disk
}

/// Among the disks that are not being drained, returns the first one that has at least half as much free space as any other.
/// That lets an operator put the fastest disk first.
fn best_staying_disk(store: &Store) -> Option<&Disk> {
    let staying = store.disks.iter().filter(|disk| !disk.dir.is_draining());
    let candidates: Vec<_> = staying.map(|disk| (disk, disk.dir.space().free_bytes)).collect();
    let most_free_bytes = candidates.iter().map(|(_, free_bytes)| *free_bytes).max()?;
    let (disk, _) = candidates.into_iter().find(|(_, free_bytes)| *free_bytes >= most_free_bytes / 2)?;
    Some(disk)
}

pub(in crate::server::all_in_one) fn open_failed(error: OpenError) -> Failure {
    Failure::Start(error.to_string())
}
