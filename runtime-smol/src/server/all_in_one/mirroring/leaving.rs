//! Turns a mirrored catalog into a single file, and removes or sets aside the copies.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use lode_core::base::address::DiskId;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::sqlite::mirror::{Mirror, MirrorSite, Series};

use super::sites;
use crate::server::all_in_one::catalog_dir::set_aside;
use crate::server::all_in_one::folder::{Dir, write_failed};
use crate::server::all_in_one::recovery::{StartOptions, best_disk, open_failed, refuse_foreign_backup};
use crate::server::all_in_one::store::{Disk, Store};
use crate::startup::failure::Failure;

/// If the operator has put a catalog file on one of the disks, makes that the store's catalog. Returns whether there was one.
///
/// # Errors
/// If several disks have such a file, if it belongs to another store, or if it cannot be recorded.
pub(super) fn adopt_restored_file(store: &mut Store, options: StartOptions) -> Result<bool, Failure> {
    // A file that is ignored now would replace the mirror much later, when somebody corrects its owner.
    for disk in &store.disks {
        if let Err(error) = fs::File::open(disk.dir.catalog())
            && error.kind() == ErrorKind::PermissionDenied
        {
            return Err(write_failed(&disk.dir)(error));
        }
    }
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
    disk.dir.mark_restored().map_err(write_failed(&disk.dir))?;
    // The recovery checks this too, but by then the mirror would be given up. It also deals with a file that does not open.
    if let Ok(catalog) = SqliteCatalog::open(&disk.dir.catalog()) {
        smol::block_on(refuse_foreign_backup(store, &catalog, options))?;
    }
    tracing::warn!("{} takes the place of the mirrored catalog", disk.dir.catalog().display());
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

/// The names of the database files in a site.
fn copies_in(site: &MirrorSite) -> io::Result<Vec<String>> {
    let names = fs::read_dir(site.path())?.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
    Ok(names.filter(|name| Path::new(name).extension().is_some_and(|ending| ending == "db")).collect())
}

/// Keeps the copies of disks that were absent when the catalog was recovered. They may be the only ones with its full history.
pub(super) fn set_other_series_aside(store: &Store, series: Series) {
    for site in sites::all(store, &[]) {
        let copies = copies_in(&site).unwrap_or_default();
        let has_only_others = !copies.is_empty() && copies.iter().all(|name| !name.starts_with(&series.to_string()));
        if has_only_others && let Err(error) = set_aside(site.path()) {
            tracing::warn!(%error, "{} is no longer used, but cannot be set aside", site.path().display());
        }
    }
}

/// Takes what is left of an earlier mirror out of use. The single file may lack something that those copies have, so they are kept.
pub(super) fn set_old_copies_aside(store: &mut Store) {
    for site in sites::all(store, &[]) {
        let Ok(copies) = copies_in(&site) else { continue };
        let done = if copies.is_empty() { fs::remove_dir_all(site.path()) } else { set_aside(site.path()) };
        if let Err(error) = done {
            tracing::warn!(%error, "{} is no longer used, but cannot be set aside", site.path().display());
        }
    }
    store.change_mirroring(|mirroring| mirroring.directories.clear());
}
