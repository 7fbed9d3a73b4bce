//! Decides whether a start may turn empty directories into disks of an existing store.
//!
//! An empty directory may be a mount point whose disk has yet to be mounted. Taking it for a replacement would give up that disk.

use lode_smol::catalog::sqlite::SqliteCatalog;

use super::recovery::StartOptions;
use super::start::Stop;
use super::store::Store;
use super::waiting::Absence;
use super::{mirroring, redundancy};

/// Call this before anything is written to the empty directories.
///
/// # Errors
/// If objects may exist only on the missing disks, and the operator has not given these up.
pub(super) fn check_allowed(store: &Store, options: StartOptions) -> Result<(), Stop> {
    let has_new_disks = store.disks.iter().any(|disk| disk.is_new);
    if !has_new_disks && store.set.replaced.is_empty() {
        return Ok(());
    }
    let preview = mirroring::peek(store);
    // The attendance says which disks are present, and whether the operator has given up the missing ones.
    let mut attendance = store.attendance(options.missing_disks);
    attendance.has_current_mirror = preview.as_ref().map(|preview| preview.is_current);
    // A setting in the catalog may give some objects fewer copies. If the catalog is lost, its recovery finds that setting, and
    // ends the start before any disk is given up.
    let catalog_disk = store.catalog_disk().filter(|disk| !disk.dir.lacks_catalog());
    let catalog = match catalog_disk {
        Some(disk) => SqliteCatalog::open(&disk.dir.catalog()).ok(),
        None => preview.map(|preview| preview.catalog),
    };
    let settings = catalog.and_then(|catalog| smol::block_on(redundancy::read_settings(&catalog)).ok());
    let copies = settings.map_or(options.copies, |settings| settings.fewest_copies(options.copies));
    if store.set.admits_new_disks(copies, &attendance) {
        return Ok(());
    }
    Err(Stop::MissingDisks(Absence::with_empty_directories(store)))
}
