//! Turns a mirrored catalog into a single file, and removes or sets aside the copies.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;

use lode_core::base::address::DiskId;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::sqlite::mirror::Mirror;

use super::sites;
use crate::server::all_in_one::catalog_dir::set_aside;
use crate::server::all_in_one::folder::{Dir, write_failed};
use crate::server::all_in_one::recovery::{best_disk, open_failed};
use crate::server::all_in_one::store::{Disk, Store};
use crate::startup::failure::Failure;

/// If the operator has put a catalog file on one of the disks, makes that the store's catalog. Returns whether there was one.
///
/// # Errors
/// If several disks have such a file, or it cannot be recorded.
pub(super) fn adopt_restored_file(store: &mut Store) -> Result<bool, Failure> {
    let mut restored = Vec::new();
    for disk in store.disks.iter().filter(|disk| disk.dir.has_database_file()) {
        if disk.series == store.mirroring.series || disk.dir.has_unopened_backup() {
            restored.push(disk);
        } else {
            // This disk was away when its catalog was rebuilt elsewhere. Once its `disk.json` is updated, nothing tells that.
            disk.dir.set_catalog_aside().map_err(write_failed(&disk.dir))?;
        }
    }
    let disk = match restored[..] {
        [] => return Ok(false),
        [disk] => disk,
        [one, other, ..] => {
            let [one, other] = [one, other].map(|disk| disk.dir.catalog().display().to_string());
            return Err(Failure::Start(format!("both {one} and {other} hold a restored catalog: remove one of them")));
        }
    };
    tracing::warn!("{} takes the place of the mirrored catalog", disk.dir.catalog().display());
    disk.dir.mark_restored().map_err(write_failed(&disk.dir))?;
    store.end_mirror(disk.id)?;
    Ok(true)
}

/// Copies a current mirror to a single file on `preferred`, or else on the best disk, and removes the mirror.
///
/// # Errors
/// If the file cannot be written. The mirror then stays as it is.
pub(super) fn return_to_single_file(
    store: &mut Store,
    mirror: &Mirror,
    preferred: Option<&Dir>,
) -> Result<(), Failure> {
    let disk = store.disks.iter().find(|disk| Some(&disk.dir) == preferred).unwrap_or_else(|| target_disk(store));
    let dir = disk.dir.clone();
    let id = copy_to(disk, mirror)?;
    // The copy is opened once. Otherwise the next start would take it for a restored backup, and read all disks.
    drop(SqliteCatalog::open(&dir.catalog()).map_err(open_failed)?);
    dir.finish_catalog().map_err(write_failed(&dir))?;
    store.end_mirror(id)?;
    mirror.stop();
    remove_copies(store);
    store.change_mirroring(|mirroring| mirroring.directories.clear());
    tracing::info!("the catalog is a single file again, in {dir}");
    Ok(())
}

/// Copies an outdated mirror to a single file, which the start then takes for a restored backup.
///
/// # Errors
/// If the file cannot be written.
pub(super) fn continue_as_from_backup(store: &mut Store, mirror: &Mirror) -> Result<(), Failure> {
    let disk = target_disk(store);
    let id = copy_to(disk, mirror)?;
    disk.dir.finish_catalog().map_err(write_failed(&disk.dir))?;
    store.end_mirror(id)
}

/// The catalog keeps the path that the operator knows, if it can.
fn target_disk(store: &Store) -> &Disk {
    store.home_disk().filter(|disk| !disk.dir.is_draining()).unwrap_or_else(|| best_disk(store))
}

fn copy_to(disk: &Disk, mirror: &Mirror) -> Result<DiskId, Failure> {
    disk.check_identity()?;
    disk.dir.prepare_catalog().map_err(write_failed(&disk.dir))?;
    SqliteCatalog::backup(mirror.file().name(), &disk.dir.catalog()).map_err(open_failed)?;
    Ok(disk.id)
}

/// Removes the copies and ballots, whose content the single file has.
pub(super) fn remove_copies(store: &Store) {
    for site in sites::all(store, &[]) {
        match fs::remove_dir_all(site.path()) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                tracing::warn!(%error, "{} is no longer used, but cannot be removed", site.path().display());
            }
            Ok(()) | Err(_) => {}
        }
    }
}

/// Takes what is left of an earlier mirror out of use. The single file may lack something that those copies have, so they are kept.
pub(super) fn set_old_copies_aside(store: &mut Store, wanted_directories: &[PathBuf]) {
    for site in sites::all(store, wanted_directories) {
        let Ok(entries) = fs::read_dir(site.path()) else { continue };
        let has_copy = entries.flatten().any(|entry| entry.path().extension().is_some_and(|ending| ending == "db"));
        let done = if has_copy { set_aside(site.path()) } else { fs::remove_dir_all(site.path()) };
        if let Err(error) = done {
            tracing::warn!(%error, "{} is no longer used, but cannot be set aside", site.path().display());
        }
    }
    store.change_mirroring(|mirroring| mirroring.directories.clear());
}
