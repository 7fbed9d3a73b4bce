//! Creates a bucket when somebody runs `mkdir DIR/NAME`, as MinIO does.
//!
//! Each directory creates its bucket only once, because a deleted bucket would otherwise return. Each disk keeps a list of its
//! *used* directories, which have done so, and therefore the list survives the loss of the catalog. A directory that is removed
//! leaves the list.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use lode_core::object::Bucket;
use lode_smol::api::Readiness;
use lode_smol::catalog::Catalog;

use super::buckets::{self, BucketSpec};
use super::folder::{BUCKET_FOLDERS, Dir, SYSTEM};
use super::store::{Disk, Store};
use super::survey::names_in;
use crate::startup::system_files::{is_empty_tree, is_system_file};

/// Network file systems report no changes, so a directory is also read this often.
const SCAN_PERIOD: Duration = Duration::from_secs(2);

/// The bucket directories of all disks.
pub(super) struct BucketFolders {
    disks: Vec<DiskFolders>,
    /// The undo window of new buckets.
    default_undo: Duration,
}

/// The bucket directories of one disk.
struct DiskFolders {
    dir: Dir,
    /// Never hold this lock while you access the disk: it may be frozen, and the threads of other disks take the lock, too.
    used: Mutex<BTreeSet<Bucket>>,
}

/// What one scan of a disk has found.
#[derive(Default)]
struct Scan {
    /// The directories whose names are in the list of any disk.
    used: BTreeSet<Bucket>,
    /// The empty directories that have yet to create their buckets.
    new: BTreeSet<Bucket>,
    warnings: BTreeSet<String>,
}

impl BucketFolders {
    /// Reads the list of each disk, and writes it where it is missing.
    pub(super) fn load(store: &Store, default_undo: Duration) -> Arc<Self> {
        let mut disks = Vec::new();
        for disk in &store.disks {
            // MinIO's directories count as used. An adoption creates their buckets, unless MinIO has deleted those.
            let is_unused = (store.is_new || disk.is_new) && !disk.dir.has_minio_data();
            let used = if is_unused { BTreeSet::new() } else { read_list(disk) };
            // If this fails, `watch` saves the list later.
            _ = save_list(&disk.dir, &used);
            disks.push(DiskFolders { dir: disk.dir.clone(), used: Mutex::new(used) });
        }
        Arc::new(Self { disks, default_undo })
    }

    /// Creates the buckets of the directories that exist now. Call it before the first client is served.
    pub(super) async fn create_buckets(&self, catalog: &dyn Catalog) {
        for disk in &self.disks {
            let Ok(scan) = self.scan(disk) else { continue };
            let used = self.create_new_buckets(disk, &scan, Some(catalog)).await;
            // If this fails, `watch` saves the list later.
            _ = save_list(&disk.dir, &used);
        }
    }

    /// Starts a thread for each disk, which creates the buckets of later directories until the process ends.
    pub(super) fn watch(self: &Arc<Self>, catalog: &Arc<dyn Catalog>, readiness: &Readiness) {
        for index in 0..self.disks.len() {
            let this = Arc::clone(self);
            let catalog = Arc::clone(catalog);
            let readiness = readiness.clone();
            let watch = move || {
                if let Some(disk) = this.disks.get(index) {
                    this.watch_disk(disk, &*catalog, &readiness);
                }
            };
            if let Err(error) = thread::Builder::new().name("lode-folders".to_owned()).spawn(watch) {
                tracing::warn!(%error, "new directories become buckets only at the next start");
            }
        }
    }

    fn watch_disk(&self, disk: &DiskFolders, catalog: &dyn Catalog, readiness: &Readiness) {
        let wait_for_change = change_waiter(&disk.dir);
        let mut saved_list = None;
        let mut logged_warnings = BTreeSet::new();
        loop {
            if let Ok(mut scan) = self.scan(disk) {
                let can_create = !scan.new.is_empty() && readiness.is_ready();
                let used = smol::block_on(self.create_new_buckets(disk, &scan, can_create.then_some(catalog)));
                for name in scan.new.difference(&used) {
                    scan.warnings.insert(format!("{}/{name} becomes a bucket once the store accepts writes", disk.dir));
                }
                for warning in scan.warnings.difference(&logged_warnings) {
                    tracing::warn!("{warning}");
                }
                logged_warnings = scan.warnings;
                if saved_list.as_ref() != Some(&used) {
                    saved_list = save_list(&disk.dir, &used).is_ok().then_some(used);
                }
            }
            wait_for_change();
        }
    }

    fn scan(&self, disk: &DiskFolders) -> io::Result<Scan> {
        let mut scan = Scan::default();
        for name in user_directories(&disk.dir)? {
            let path = disk.dir.path().join(&name);
            // A hidden bucket is one in which Lode keeps its own data.
            let Some(bucket) = name.parse::<Bucket>().ok().filter(|bucket| !bucket.is_hidden()) else {
                scan.warnings.insert(format!(
                    "{path:?} cannot become a bucket: use 3 to 63 lower-case letters, digits and dashes"
                ));
                continue;
            };
            let is_empty = is_empty_tree(&path);
            if !is_empty {
                scan.warnings.insert(format!(
                    "{} contains files that Lode does not serve as objects: upload them with an S3 client",
                    path.display()
                ));
            }
            if self.disks.iter().any(|disk| disk.used().contains(&bucket)) {
                scan.used.insert(bucket);
            } else if is_empty {
                scan.new.insert(bucket);
            }
        }
        // It is normal that MinIO's directories have files and odd names.
        if disk.dir.has_minio_data() {
            scan.warnings.clear();
        }
        Ok(scan)
    }

    /// Creates the buckets of the new directories, until one fails. Without a catalog it creates none. Updates and returns the
    /// disk's list of used directories.
    async fn create_new_buckets(
        &self,
        disk: &DiskFolders,
        scan: &Scan,
        catalog: Option<&dyn Catalog>,
    ) -> BTreeSet<Bucket> {
        let mut used = scan.used.clone();
        if let Some(catalog) = catalog {
            for name in &scan.new {
                let spec = BucketSpec::from(name.clone()).with_undo(self.default_undo);
                if buckets::create(catalog, &[spec]).await.is_err() {
                    break;
                }
                used.insert(name.clone());
            }
        }
        disk.used().clone_from(&used);
        used
    }
}

impl DiskFolders {
    fn used(&self) -> MutexGuard<'_, BTreeSet<Bucket>> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read_list(disk: &Disk) -> BTreeSet<Bucket> {
    match fs::read_to_string(disk.dir.file(BUCKET_FOLDERS)) {
        Ok(text) => text.lines().filter_map(|name| name.parse().ok()).collect(),
        // Earlier releases kept no list. All directories count as used, because any of their buckets may have been deleted.
        Err(_) => user_directories(&disk.dir).unwrap_or_default().iter().filter_map(|name| name.parse().ok()).collect(),
    }
}

/// Lists the directories that users have created on this disk.
fn user_directories(dir: &Dir) -> io::Result<Vec<String>> {
    let names = names_in(dir.path())?;
    // Without `lode.sys` the disk is not mounted, and its directories must not count as removed.
    if !names.iter().any(|name| name == SYSTEM) {
        return Err(ErrorKind::NotFound.into());
    }
    let folders =
        names.iter().filter(|name| *name != SYSTEM && !is_system_file(name) && !dir.path().join(name).is_file());
    Ok(folders.map(|name| name.to_string_lossy().into_owned()).collect())
}

fn save_list(dir: &Dir, used: &BTreeSet<Bucket>) -> io::Result<()> {
    dir.write(BUCKET_FOLDERS, &used.iter().flat_map(|name| [name.as_str(), "\n"]).collect::<String>())
}

/// Returns a function that waits until the directory may have changed. Scripts use a bucket right after their `mkdir`.
#[cfg(target_os = "linux")]
fn change_waiter(dir: &Dir) -> impl Fn() + use<> {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

    let changes = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).and_then(|changes| {
        inotify::add_watch(&changes, dir.path(), WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE)?;
        Ok(changes)
    });
    move || {
        let Ok(changes) = &changes else { return thread::sleep(SCAN_PERIOD) };
        if poll(&mut [PollFd::new(changes, PollFlags::IN)], Timespec::try_from(SCAN_PERIOD).ok().as_ref()).is_ok() {
            // The events are discarded, because the next scan finds what has changed.
            _ = rustix::io::read(changes, &mut [0; 16 * 1024]);
        }
    }
}

#[cfg(not(target_os = "linux"))]
fn change_waiter(_: &Dir) -> impl Fn() + use<> {
    || thread::sleep(SCAN_PERIOD)
}
