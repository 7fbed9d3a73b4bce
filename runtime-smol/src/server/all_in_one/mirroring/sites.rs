//! Lists the directories that take part in a store's mirror.

use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use lode_core::catalog::mirror::{Site, SiteRole};
use lode_core::data_server::disk_set::StoreId;
use lode_core::redundancy::placement::hardware::HardwareName;
use lode_smol::catalog::sqlite::mirror::MirrorSite;
use lode_smol::disk::missing_mount;

use crate::server::all_in_one::folder::Dir;
use crate::server::all_in_one::store::{CatalogDirectory, Store};
use crate::server::all_in_one::survey;

/// The store's own directory in a catalog directory, which other stores may use too.
pub(super) fn path_in(directory: &Path, store: StoreId) -> PathBuf {
    directory.join(format!("lode-catalog-{:016x}", store.0))
}

/// The role of a data disk that is not being drained. The slowest member sets the pace, so a hard disk gets no copy beside an SSD
/// unless the operator asks for more copies than there are catalog directories.
pub(super) const fn role_of_disks(copies: usize, wanted_directories: &[PathBuf]) -> SiteRole {
    if copies > wanted_directories.len() { SiteRole::Allowed } else { SiteRole::Unwanted }
}

/// Finds out which catalog directories work, among those that are wanted or may still hold a copy. Call this before [`all`].
///
/// Each gets a thread of its own, because a failing disk may block it forever.
pub(in crate::server::all_in_one) fn probe_directories(store: &mut Store, wanted_directories: &[PathBuf]) {
    let former = store.mirroring.directories.iter().filter(|directory| !wanted_directories.contains(directory));
    let mut answers = Vec::new();
    for directory in wanted_directories.iter().chain(former) {
        let (sender, answer) = mpsc::channel();
        let probed = directory.clone();
        let last_mount_point = store.mirroring.mount_points.get(directory).cloned();
        thread::spawn(move || _ = sender.send(probe(&probed, last_mount_point)));
        answers.push((directory.clone(), answer));
    }
    let deadline = Instant::now() + survey::TIMEOUT;
    let mut seen = Vec::new();
    for (directory, answer) in answers {
        let answer = answer.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        match answer.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())) {
            // Under two paths, a copy would be taken for a surplus duplicate of itself, and be deleted.
            Ok(probed) if seen.contains(&probed.identity) => {}
            Ok(probed) => {
                seen.push(probed.identity);
                let Probed { mount_point, device, .. } = probed;
                store.catalog_directories.push(CatalogDirectory { path: directory, mount_point, device });
            }
            Err(error) => tracing::warn!("skipping the catalog directory {}: {error}", directory.display()),
        }
    }
}

struct Probed {
    /// The numbers of its device and its inode.
    identity: [u64; 2],
    mount_point: PathBuf,
    device: HardwareName,
}

fn probe(directory: &Path, last_mount_point: Option<PathBuf>) -> io::Result<Probed> {
    let dir = Dir::unresolved(directory);
    let mount_point = dir.mount_point().to_owned();
    let lost_mount = last_mount_point.filter(|last| !mount_point.starts_with(last));
    // A copy below an empty mount point would fill the wrong disk, and be hidden once the right one is back.
    if let Some(point) = lost_mount.or_else(|| missing_mount(directory)) {
        return Err(io::Error::other(format!("nothing is mounted on {}", point.display())));
    }
    let found = directory.metadata()?;
    // A failed disk may still be readable from the cache. A full one must count as working, so that objects can be deleted. And
    // wrong permissions are reported when the copies are read.
    let written =
        tempfile::tempfile_in(directory).and_then(|mut file| file.write_all(b"probe").and_then(|()| file.sync_all()));
    let is_no_failure =
        |kind| matches!(kind, ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::PermissionDenied);
    match written {
        Err(error) if !is_no_failure(error.kind()) => Err(error),
        Ok(()) | Err(_) => Ok(Probed { identity: [found.dev(), found.ino()], mount_point, device: dir.hardware() }),
    }
}

/// The working disks in their order, and then the working catalog directories.
pub(super) fn all(store: &Store, wanted_directories: &[PathBuf]) -> Vec<MirrorSite> {
    let of_directories = store.catalog_directories.iter().map(|directory| directory.device.clone());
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
    for (CatalogDirectory { path: directory, .. }, device) in store.catalog_directories.iter().zip(devices) {
        let role = if wanted_directories.contains(directory) { SiteRole::Preferred } else { SiteRole::Unwanted };
        let site = Site { disk: None, device, role, is_healthy: true };
        sites.push(MirrorSite::new(directory.display().to_string(), path_in(directory, store.set.store), site));
    }
    sites
}
