//! `mkdir DIR/NAME` makes a bucket, as with MinIO.
//!
//! A folder does so once, or a deleted bucket would return. Each disk lists the folders on it that have had their turn, so that
//! list outlives the catalog. A folder that is removed leaves the list.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use lode_core::object::Bucket;
use lode_smol::api::Readiness;
use lode_smol::catalog::Catalog;

use super::buckets::{self, Wanted};
use super::folder::{BUCKET_FOLDERS, Dir, SYSTEM};
use super::litter::{is_empty_tree, is_litter};
use super::store::Store;
use super::survey::names_in;

/// Network file systems report no changes, so a folder is also read this often.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The folders on all disks.
pub(super) struct BucketFolders(Vec<OnDisk>);

struct OnDisk {
    dir: Dir,
    default_undo: Duration,
    /// The folders that have had their turn. No lock is held while a disk is used: it may be frozen.
    used: Mutex<BTreeSet<Bucket>>,
}

/// What one look at a disk has found.
#[derive(Default)]
struct Found {
    used: BTreeSet<Bucket>,
    new: BTreeSet<Bucket>,
    warnings: BTreeSet<String>,
}

impl BucketFolders {
    pub(super) fn of(store: &Store, default_undo: Duration) -> Arc<Self> {
        let disks = store.disks.iter().map(|disk| {
            let used = match fs::read_to_string(disk.dir.file(BUCKET_FOLDERS)) {
                _ if store.is_new || disk.is_new => BTreeSet::new(),
                Ok(text) => text.lines().filter_map(|name| name.parse().ok()).collect(),
                // Earlier releases kept no list, and any of these buckets may have been deleted.
                Err(_) => folders_in(&disk.dir).into_iter().flatten().filter_map(|name| name.parse().ok()).collect(),
            };
            let _watching_tries_again = save(&disk.dir, &used);
            OnDisk { dir: disk.dir.clone(), default_undo, used: Mutex::new(used) }
        });
        Arc::new(Self(disks.collect()))
    }

    /// Creates the buckets that are due, before the first client is served.
    pub(super) async fn create(&self, catalog: &dyn Catalog) {
        for disk in &self.0 {
            let Ok(found) = self.look(disk) else { continue };
            let _watching_tries_again = save(&disk.dir, &disk.create(&found, Some(catalog)).await);
        }
    }

    /// Creates the buckets of later folders, until the process ends.
    pub(super) fn watch(self: &Arc<Self>, catalog: &Arc<dyn Catalog>, readiness: &Readiness) {
        for at in 0..self.0.len() {
            let (all, catalog, readiness) = (Arc::clone(self), Arc::clone(catalog), readiness.clone());
            let watch = move || all.0.get(at).into_iter().for_each(|disk| all.follow(disk, &*catalog, &readiness));
            if let Err(error) = thread::Builder::new().name("lode-folders".to_owned()).spawn(watch) {
                tracing::warn!(%error, "new directories become buckets only at the next start");
            }
        }
    }

    fn follow(&self, disk: &OnDisk, catalog: &dyn Catalog, readiness: &Readiness) {
        let (wait, mut saved, mut warned) = (waiter(&disk.dir), None, BTreeSet::new());
        loop {
            if let Ok(mut found) = self.look(disk) {
                let takes_writes = !found.new.is_empty() && readiness.is_ready();
                let used = smol::block_on(disk.create(&found, takes_writes.then_some(catalog)));
                let waits = |name| format!("{}/{name} becomes a bucket once the store accepts writes", disk.dir);
                found.warnings.extend(found.new.difference(&used).map(waits));
                found.warnings.difference(&warned).for_each(|warning| tracing::warn!("{warning}"));
                if saved.as_ref() != Some(&used) {
                    saved = save(&disk.dir, &used).ok().map(|()| used);
                }
                warned = found.warnings;
            }
            wait();
        }
    }

    fn look(&self, disk: &OnDisk) -> io::Result<Found> {
        let mut found = Found::default();
        for name in folders_in(&disk.dir)? {
            let path = disk.dir.path().join(&name);
            let Some(bucket) = name.parse::<Bucket>().ok().filter(|bucket| !bucket.is_hidden()) else {
                found.warnings.insert(format!(
                    "{path:?} cannot become a bucket: use 3 to 63 lower-case letters, digits and dashes"
                ));
                continue;
            };
            let is_empty = is_empty_tree(&path);
            if !is_empty {
                found.warnings.insert(format!(
                    "{} contains files that Lode does not serve as objects: upload them with an S3 client",
                    path.display()
                ));
            }
            if self.0.iter().any(|disk| disk.used().contains(&bucket)) {
                found.used.insert(bucket);
            } else if is_empty {
                found.new.insert(bucket);
            }
        }
        Ok(found)
    }
}

impl OnDisk {
    /// Creates the new buckets if there is a catalog that takes them. Returns the folders that have had their turn.
    async fn create(&self, found: &Found, catalog: Option<&dyn Catalog>) -> BTreeSet<Bucket> {
        let mut used = found.used.clone();
        for name in &found.new {
            let wanted = [Wanted::from(name.clone()).with_undo(self.default_undo)];
            match catalog {
                Some(catalog) if buckets::create(catalog, &wanted).await.is_ok() => {
                    used.insert(name.clone());
                }
                Some(_) | None => break,
            }
        }
        self.used().clone_from(&used);
        used
    }

    fn used(&self) -> MutexGuard<'_, BTreeSet<Bucket>> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The names of the folders that people have made.
fn folders_in(dir: &Dir) -> io::Result<Vec<String>> {
    let names = names_in(dir.path())?;
    // The folders of a disk that is not mounted are not gone.
    if !names.iter().any(|name| name == SYSTEM) {
        return Err(ErrorKind::NotFound.into());
    }
    let folders = names.iter().filter(|name| *name != SYSTEM && !is_litter(name) && !dir.path().join(name).is_file());
    Ok(folders.map(|name| name.to_string_lossy().into_owned()).collect())
}

fn save(dir: &Dir, used: &BTreeSet<Bucket>) -> io::Result<()> {
    dir.write(BUCKET_FOLDERS, &used.iter().flat_map(|name| [name.as_str(), "\n"]).collect::<String>())
}

/// Returns a function that waits until the folder may have changed. Scripts use a bucket right after their `mkdir`.
#[cfg(target_os = "linux")]
fn waiter(dir: &Dir) -> impl Fn() + use<> {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

    let changes = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).and_then(|changes| {
        inotify::add_watch(&changes, dir.path(), WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE)?;
        Ok(changes)
    });
    move || {
        let Ok(changes) = &changes else { return thread::sleep(LOOK_EVERY) };
        if poll(&mut [PollFd::new(changes, PollFlags::IN)], Timespec::try_from(LOOK_EVERY).ok().as_ref()).is_ok() {
            let _the_look_finds_what_has_changed = rustix::io::read(changes, &mut [0; 16 * 1024]);
        }
    }
}

#[cfg(not(target_os = "linux"))]
fn waiter(_: &Dir) -> impl Fn() + use<> {
    || thread::sleep(LOOK_EVERY)
}
