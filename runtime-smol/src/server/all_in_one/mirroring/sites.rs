//! Lists the directories that take part in a store's mirror.

use std::path::{Path, PathBuf};

use lode_core::catalog::mirror::{Site, SiteRole};
use lode_core::data_server::disk_set::StoreId;
use lode_core::redundancy::placement::hardware::HardwareName;
use lode_smol::catalog::sqlite::mirror::MirrorSite;
use lode_smol::disk::missing_mount;

use crate::server::all_in_one::folder::Dir;
use crate::server::all_in_one::store::Store;

/// The store's own directory in a catalog directory, which other stores may use too.
pub(super) fn path_in(directory: &Path, store: StoreId) -> PathBuf {
    directory.join(format!("lode-catalog-{:016x}", store.0))
}

/// The role of a data disk that is not being drained. The slowest member sets the pace, so a hard disk gets no copy beside an SSD
/// unless the operator asks for more copies than there are catalog directories.
pub(super) const fn role_of_disks(copies: usize, wanted_directories: &[PathBuf]) -> SiteRole {
    if copies > wanted_directories.len() { SiteRole::Allowed } else { SiteRole::Unwanted }
}

/// The working disks in their order, and then the catalog directories that are wanted or may still hold a copy.
pub(super) fn all(store: &Store, wanted_directories: &[PathBuf]) -> Vec<MirrorSite> {
    let former = store.mirroring.directories.iter().filter(|directory| !wanted_directories.contains(directory));
    let mut directories: Vec<&PathBuf> = wanted_directories.iter().chain(former).collect();
    // A copy below an empty mount point would fill the wrong disk, and be hidden once the right one is back.
    directories.retain(|directory| missing_mount(directory).is_none());

    let of_directories = directories.iter().map(|directory| Dir::unresolved(directory).hardware());
    let mut devices: Vec<_> = store.disks.iter().map(|disk| disk.device.clone()).chain(of_directories).collect();
    HardwareName::unite(&mut devices);
    let mut devices = devices.into_iter();

    let mut sites = Vec::new();
    let usual_role = role_of_disks(store.mirroring.copies, wanted_directories);
    for (disk, device) in store.disks.iter().zip(&mut devices) {
        let role = if disk.dir.is_draining() { SiteRole::Unwanted } else { usual_role };
        let site = Site { disk: Some(disk.id), device, role, is_healthy: true };
        sites.push(MirrorSite::new(disk.dir.to_string(), disk.dir.mirror(), site));
    }
    for (directory, device) in directories.into_iter().zip(devices) {
        let role = if wanted_directories.contains(directory) { SiteRole::Preferred } else { SiteRole::Unwanted };
        let site = Site { disk: None, device, role, is_healthy: true };
        sites.push(MirrorSite::new(directory.display().to_string(), path_in(directory, store.set.store), site));
    }
    sites
}
