//! Admits new disks, at the start and while the server runs, and notes when they are filled.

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
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::data::DiskBay;
use lode_smol::http::client::HttpClient;
use smol::channel::{Receiver, Sender};

use super::disks::RunningDisks;
use super::folder::{Dir, UNFILLED};
use super::recovery::Terms;
use super::store::Store;
use super::{redundancy, survey};
use crate::startup::failure::Failure;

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
        "the disks {} are missing, and {} are empty or not filled yet, so objects may exist only on the missing disks: \
         mount those, or leave out the empty directories. If the disks are lost, add --recover-without-missing-disks",
        store.absent(),
        unfilled.collect::<Vec<_>>().join(", ")
    )))
}

/// The store while the server runs.
pub(super) struct Replacer {
    /// Held during a replacement, which may hang with a disk.
    store: Mutex<Store>,
    bay: DiskBay,
    client: HttpClient,
    config: Box<dyn Fn(Space) -> DataConfig + Send + Sync>,
    unfilled: (Sender<Unfilled>, Receiver<Unfilled>),
}

type Unfilled = (DiskId, Dir);

impl Replacer {
    pub(super) fn new(
        store: Store,
        disks: &RunningDisks,
        config: impl Fn(Space) -> DataConfig + Send + Sync + 'static,
    ) -> Self {
        let unfilled = smol::channel::unbounded();
        store
            .disks
            .iter()
            .filter(|disk| disk.is_unfilled)
            .for_each(|disk| _ = unfilled.0.try_send((disk.id, disk.dir.clone())));
        Self {
            store: store.into(),
            bay: disks.bay().clone(),
            client: disks.client().clone(),
            config: Box::new(config),
            unfilled,
        }
    }

    /// `None` during a replacement.
    pub(super) fn store(&self) -> Option<MutexGuard<'_, Store>> {
        self.store.try_lock().ok()
    }

    /// Starts a new disk in the folder of this one. Blocks. If the process ends meanwhile, the next start does the rest.
    ///
    /// # Errors
    /// If the disk works, or its folder is not ready.
    pub(super) fn replace(&self, old: DiskId) -> Result<DiskId, Failure> {
        let refuse = |advice: String| Err(Failure::Start(advice));
        let turn = || {
            self.store()
                .ok_or_else(|| Failure::Start("another disk is being replaced: try again after that".to_owned()))
        };
        let store = turn()?;
        let Some(folder) = store.set.disks.get(&old).map(|place| PathBuf::from(&place.folder)) else {
            return refuse(format!(
                "{old} is not a disk of this machine: `lode status` shows the IDs, and where each disk is"
            ));
        };
        if store.home().is_some_and(|home| home.id == old) {
            return refuse(format!("{old} has the catalog: mount the empty disk, and restart the server"));
        }
        // The folder may hang.
        drop(store);
        let dir = Dir::resolve(&folder);
        if self.bay.works(old) || dir.lock().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            return refuse(format!(
                "{dir} still holds a disk in use: detach it with `umount --lazy`, and mount an empty one. A container does \
                 not see what its host mounts later, so restart it"
            ));
        }
        let Some(found) = survey::all(&[folder])?.pop() else { unreachable!("each directory is surveyed") };
        let mut store = turn()?;
        // Writing to these might hang. They learn of the change at a later start.
        let home = store.home().map(|home| home.id);
        let ailing: Vec<_> =
            store.disks.extract_if(.., |disk| !self.bay.works(disk.id) && Some(disk.id) != home).collect();
        let new = store.replace(old, found).and_then(|new| self.start(&mut store, old, new, dir));
        store.disks.extend(ailing.into_iter().filter(|disk| disk.id != old || new.is_err()));
        new
    }

    fn start(&self, store: &mut Store, old: DiskId, new: DiskId, dir: Dir) -> Result<DiskId, Failure> {
        self.bay.remove(old);
        self.bay.add(new, dir.data(), dir.path(), (self.config)(dir.space())).map_err(|error| {
            Failure::Start(format!("the new disk does not start, because {error}. Fix that, and restart the server"))
        })?;
        tracing::warn!("{} was replaced by a new disk, which is being filled", store.name(old));
        if let Err(error) = store.finish_start(&self.client) {
            tracing::warn!(%error, "the new disk will be recorded on the other disks at the next start");
        }
        let _never_closed = self.unfilled.0.try_send((new, dir));
        Ok(new)
    }

    /// Notes on each new disk when it is filled. Never returns.
    pub(super) async fn await_filling(&self, readiness: &Readiness) {
        let note = async |(disk, dir): Unfilled| {
            while !readiness.is_filled(disk) {
                Timer::after(LOOK_EVERY).await;
            }
            let folder = dir.clone();
            match smol::unblock(move || folder.remove(UNFILLED)).await {
                Ok(()) => tracing::info!("the new disk {disk} ({dir}) is filled"),
                Err(error) => tracing::warn!(%error, "{dir} is filled, but that cannot be recorded"),
            }
        };
        self.unfilled.1.clone().for_each_concurrent(None, note).await;
    }
}
