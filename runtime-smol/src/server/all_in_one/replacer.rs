//! Replaces a failed disk while the server runs, and records when a new disk has been filled with its copies and shards.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use async_io::Timer;
use futures::StreamExt as _;
use lode_core::base::address::DiskId;
use lode_core::cluster::config::DataConfig;
use lode_core::redundancy::space::Space;
use lode_smol::api::Readiness;
use lode_smol::data::DiskBay;
use lode_smol::http::client::HttpClient;
use smol::channel::{Receiver, Sender};

use super::disks::RunningDisks;
use super::folder::{Dir, UNFILLED};
use super::store::Store;
use super::survey;
use crate::startup::failure::Failure;

const FILLED_POLL_PERIOD: Duration = Duration::from_millis(250);

const LOCK_ATTEMPTS: usize = 50;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// Owns the store while the server runs.
pub(super) struct Replacer {
    /// A replacement holds this lock, and may hang with its disk. So nobody waits long for the lock.
    store: Mutex<Store>,
    /// Adds and removes the data servers of single disks while the others run.
    bay: DiskBay,
    client: HttpClient,
    /// Returns the settings of a data server on a disk of the given size.
    config: Box<dyn Fn(Space) -> DataConfig + Send + Sync>,
    /// This channel passes new disks to [`record_filled_disks`](Self::record_filled_disks). It is unbounded and never closes, so
    /// sending cannot fail.
    unfilled_sender: Sender<UnfilledDisk>,
    unfilled_receiver: Receiver<UnfilledDisk>,
}

struct UnfilledDisk {
    id: DiskId,
    dir: Dir,
}

impl Replacer {
    pub(super) fn new(
        store: Store,
        disks: &RunningDisks,
        config: impl Fn(Space) -> DataConfig + Send + Sync + 'static,
    ) -> Self {
        let (unfilled_sender, unfilled_receiver) = smol::channel::unbounded();
        for disk in store.disks.iter().filter(|disk| disk.is_unfilled) {
            _ = unfilled_sender.try_send(UnfilledDisk { id: disk.id, dir: disk.dir.clone() });
        }
        Self {
            store: store.into(),
            bay: disks.bay().clone(),
            client: disks.client().clone(),
            config: Box::new(config),
            unfilled_sender,
            unfilled_receiver,
        }
    }

    /// Returns `None` during a replacement.
    pub(super) fn try_lock_store(&self) -> Option<MutexGuard<'_, Store>> {
        self.store.try_lock().ok()
    }

    /// Waits for a task that holds the lock only for a moment, but not for a replacement. This blocks.
    pub(super) fn lock_store_soon(&self) -> Option<MutexGuard<'_, Store>> {
        for _ in 0..LOCK_ATTEMPTS {
            match self.try_lock_store() {
                None => std::thread::sleep(LOCK_PAUSE),
                locked => return locked,
            }
        }
        None
    }

    /// Starts a new disk in the directory of the old one, and returns its ID. This blocks. If the process exits meanwhile, the
    /// next start does the rest.
    ///
    /// # Errors
    /// If the old disk still works or holds the catalog, or if no empty disk is mounted in its place.
    pub(super) fn replace(&self, old: DiskId) -> Result<DiskId, Failure> {
        let refuse = |advice: String| Err(Failure::Start(advice));
        let lock_store = || {
            self.lock_store_soon()
                .ok_or_else(|| Failure::Start("another disk is being replaced: try again after that".to_owned()))
        };
        let store = lock_store()?;
        let Some(folder) = store.set.disks.get(&old).map(|place| PathBuf::from(&place.folder)) else {
            return refuse(format!(
                "{old} is not a disk of this machine: `lode status` shows the IDs, and where each disk is"
            ));
        };
        if store.catalog_disk().is_some_and(|disk| disk.id == old) {
            return refuse(format!("{old} has the catalog: mount the empty disk, and restart the server"));
        }
        // The next steps access the directory, which may hang, so they must not hold the lock.
        drop(store);
        let dir = Dir::resolve(&folder);
        if self.bay.works(old) || dir.lock().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            return refuse(format!(
                "{dir} still holds a disk in use: detach it with `umount --lazy`, and mount an empty one. A container does \
                 not see what its host mounts later, so restart it"
            ));
        }
        let Some(surveyed) = survey::survey_all(&[folder])?.pop() else { unreachable!("each directory is surveyed") };

        let mut store = lock_store()?;
        // Writing to failing disks might hang, so they leave the list for a while. They learn of the change at a later start.
        let catalog_disk = store.catalog_disk().map(|disk| disk.id);
        let mut failing: Vec<_> =
            store.disks.extract_if(.., |disk| !self.bay.works(disk.id) && Some(disk.id) != catalog_disk).collect();
        let result = store.replace_disk(old, surveyed).and_then(|new| self.start_new_disk(&mut store, old, new, dir));
        if result.is_ok() {
            failing.retain(|disk| disk.id != old);
        }
        store.disks.extend(failing);
        result
    }

    fn start_new_disk(&self, store: &mut Store, old: DiskId, new: DiskId, dir: Dir) -> Result<DiskId, Failure> {
        self.bay.remove(old);
        self.bay.add(new, dir.data(), dir.path(), (self.config)(dir.space())).map_err(|error| {
            Failure::Start(format!("the new disk does not start, because {error}. Fix that, and restart the server"))
        })?;
        tracing::warn!("{} was replaced by a new disk, which is being filled", store.name(old));
        // As at the end of a start, this ends the membership of the replaced disk, and saves the set of disks.
        if let Err(error) = store.finish_start(&self.client) {
            tracing::warn!(%error, "the new disk will be recorded on the other disks at the next start");
        }
        // The old disk may have had the note.
        store.place_mirror_note();
        _ = self.unfilled_sender.try_send(UnfilledDisk { id: new, dir });
        Ok(new)
    }

    /// Removes the marker [`UNFILLED`] from each new disk once it is filled. This never returns.
    pub(super) async fn record_filled_disks(&self, readiness: &Readiness) {
        let record = async |UnfilledDisk { id, dir }: UnfilledDisk| {
            while !readiness.is_filled(id) {
                Timer::after(FILLED_POLL_PERIOD).await;
            }
            let filled_dir = dir.clone();
            match smol::unblock(move || filled_dir.remove(UNFILLED)).await {
                Ok(()) => tracing::info!("the new disk {id} ({dir}) is filled"),
                Err(error) => tracing::warn!(%error, "{dir} is filled, but that cannot be recorded"),
            }
        };
        self.unfilled_receiver.clone().for_each_concurrent(None, record).await;
    }
}
