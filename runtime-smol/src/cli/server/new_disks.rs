//! Admits the new disks of a store with a catalog of its own, and notes when they are filled.

use std::time::Duration;

use async_io::Timer;
use lode_smol::api::Readiness;
use lode_smol::catalog::sqlite::SqliteCatalog;

use super::folder::UNFILLED;
use super::recovery::Terms;
use super::redundancy;
use super::store::Store;
use crate::cli::failure::Failure;

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Call this before the empty folders are changed.
///
/// # Errors
/// If they may not become disks without the operator's word.
pub(super) fn admit(store: &Store, terms: Terms) -> Result<(), Failure> {
    if store.disks.iter().all(|disk| !disk.is_new) && store.set.replaced.is_empty() {
        return Ok(());
    }
    // If the catalog is lost, its recovery finds the setting, and ends the start before any disk is given up.
    let home = store.home().filter(|home| !home.dir.lacks_catalog());
    let catalog = home.and_then(|home| SqliteCatalog::open(&home.dir.catalog()).ok());
    let settings = catalog.and_then(|catalog| smol::block_on(redundancy::read(&catalog)).ok());
    let copies = settings.map_or(terms.copies, |settings| settings.fewest_copies(terms.copies));
    if store.set.admits_new_disks(copies, &store.attendance(terms.may_lack_objects)) {
        return Ok(());
    }
    let unfilled = store.disks.iter().filter(|disk| disk.is_unfilled).map(|disk| disk.dir.to_string());
    Err(Failure::Start(format!(
        "the disks {} are absent, and {} are empty or not filled yet, so objects may be only on the absent ones: mount \
         these, or leave out the empty folders. If the disks are lost, add --recover-without-missing-disks",
        store.absent(),
        unfilled.collect::<Vec<_>>().join(", ")
    )))
}

/// Returns once all disks are filled.
pub(super) async fn await_filling(store: &Store, readiness: &Readiness) {
    for disk in store.disks.iter().filter(|disk| disk.is_unfilled) {
        while !readiness.is_filled(disk.id) {
            Timer::after(LOOK_EVERY).await;
        }
        let dir = disk.dir.clone();
        match smol::unblock(move || dir.remove(UNFILLED)).await {
            Ok(()) => tracing::info!("the new disk {} is filled", store.name(disk.id)),
            Err(error) => tracing::warn!(%error, "{} is filled, but that cannot be noted", disk.dir),
        }
    }
}
