//! Opens disks, and puts them into service and out of it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

use futures::future::BoxFuture;
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::cluster::config::DataConfig;
use lode_core::cluster::wire::{DiskOwner, FolderName, OwnerId, Whereabouts};
use smol::Executor;
use smol::channel::{Receiver, Sender};

use super::DisksBuilder;
use super::front::Front;
use crate::base::shutdown::{Shutdown, ShutdownTrigger};
use crate::base::workers::Workers;
use crate::data::audience::Audience;
use crate::data::auth::Auth;
use crate::data::batches::pulling_client;
use crate::data::local::LocalDisks;
use crate::data::node::{Node, watch};
use crate::data::opening::Opening;
use crate::data::serve::Service;
use crate::node::engine::Engine;
use crate::node::served::Served;
use crate::node::start::StartError;
use crate::tls::ServerTls;

/// Replaces some of the [`Disks`](super::Disks) while the others run.
#[doc(hidden)]
#[derive(Clone)]
pub struct DiskBay {
    pub(super) settings: DisksBuilder,
    pub(super) endpoint: ServerAddress,
    pub(super) owner: DiskOwner,
    /// If the disks [await their owner](super::Disks::await_owner), this has it as soon as it is known.
    pub(super) awaited_owner: Option<Arc<OnceLock<OwnerId>>>,
    pub(super) executor: Arc<Executor<'static>>,
    pub(super) front: Arc<Front>,
    pub(super) local: LocalDisks,
    stops: Arc<Mutex<BTreeMap<DiskId, ShutdownTrigger>>>,
    mounted: Sender<Disk>,
}

pub(super) struct Disk {
    id: DiskId,
    pub(super) engine: Arc<Engine<Node>>,
    bus_work: BoxFuture<'static, ()>,
    folder: FolderName,
    tls: Option<ServerTls>,
    end: Shutdown,
}

impl DiskBay {
    /// Also returns the disks as they are mounted. The caller [runs](Disk::run) them.
    pub(super) fn new(settings: DisksBuilder, endpoint: ServerAddress) -> (Self, Receiver<Disk>) {
        let auth = Auth::of_disks(settings.credentials.clone(), endpoint.clone());
        let front = Arc::new(Front { disks: Mutex::default(), auth, served: Served::default() });
        let (mounted, to_run) = smol::channel::unbounded();
        let bay = Self {
            settings,
            endpoint,
            owner: DiskOwner::Untold,
            awaited_owner: None,
            executor: Arc::default(),
            front,
            local: LocalDisks::default(),
            stops: Arc::default(),
            mounted,
        };
        (bay, to_run)
    }

    /// Like [`Disks::add`](super::Disks::add), while the others run. Blocks.
    ///
    /// # Errors
    /// If the folder cannot be used.
    pub fn add(&self, id: DiskId, root: PathBuf, shown_folder: &Path, config: DataConfig) -> Result<(), StartError> {
        let others = self.front.disks().len();
        self.open(id, root, shown_folder, config).map(|disk| self.mount(disk, others + 1))
    }

    /// Stops the data server of a disk, if it runs. Its files are closed once its last request has ended.
    pub fn remove(&self, id: DiskId) {
        self.local.remove(id);
        let Some(service) = self.front.disks().remove(&id) else { return };
        self.stops().remove(&id).inspect(ShutdownTrigger::request);
        // Dropping the last reference waits for the disk, which may hang.
        thread::spawn(move || {
            while Arc::strong_count(&service) > 1 || Arc::strong_count(&service.engine) > 1 {
                thread::sleep(Duration::from_secs(1));
            }
        });
    }

    /// Whether the disks [wait](super::Disks::await_owner) for [`assign_owner`](Self::assign_owner).
    #[must_use]
    pub fn awaits_owner(&self) -> bool {
        self.awaited_owner.as_ref().is_some_and(|awaited| awaited.get().is_none())
    }

    /// Gives this owner to the disks that wait for one, and to those that are added later.
    pub fn assign_owner(&self, owner: OwnerId) {
        let Some(awaited) = &self.awaited_owner else { return };
        let owner = *awaited.get_or_init(|| owner);
        let services: Vec<_> = self.front.disks().values().cloned().collect();
        services.iter().for_each(|service| service.engine.assign_owner(owner));
    }

    /// Whether this disk runs, and neither fails nor hangs.
    #[must_use]
    pub fn works(&self, id: DiskId) -> bool {
        self.front
            .service(id)
            .is_some_and(|service| service.engine.driver.look(|machine, _| machine.disk_trouble().is_none()))
    }

    pub(super) fn open(
        &self,
        id: DiskId,
        root: PathBuf,
        shown_folder: &Path,
        config: DataConfig,
    ) -> Result<Disk, StartError> {
        let folder = FolderName::new(shown_folder.as_os_str().as_encoded_bytes());
        let opening = Opening {
            root,
            address: id.into(),
            whereabouts: Some(Whereabouts::new(self.endpoint.clone(), folder.clone())),
            machine: self.settings.machine.clone(),
            disk: None,
            auth: Some(Auth::of_disks(self.settings.credentials.clone(), id.into())),
            audience: Audience::Cluster,
            client: pulling_client(
                Some(&self.settings.credentials),
                self.settings.tls.is_some(),
                self.settings.trust.as_ref(),
            ),
            config,
            owner: self.owner,
            awaits_owner: self.awaited_owner.is_some(),
        };
        let (engine, bus_work) = opening.open(&self.executor, &*self.settings.bus)?;
        let (stop, end) = Shutdown::new();
        self.stops().insert(id, stop);
        Ok(Disk { id, engine, bus_work, folder, tls: self.settings.tls.clone(), end })
    }

    /// Lets a disk answer requests, as one of `count`.
    pub(super) fn mount(&self, disk: Disk, count: usize) {
        let own = Workers::start_part(self.settings.workers.as_deref(), count).inspect_err(|error| {
            tracing::warn!(%error, folder = %disk.folder, "a disk gets no threads of its own, so it can stall others");
        });
        let service = Arc::new(Service {
            engine: Arc::clone(&disk.engine),
            workers: own.ok(),
            in_progress: Arc::default(),
            tls: self.settings.tls.clone(),
        });
        self.local.insert(disk.id, self.endpoint.clone(), &service);
        self.front.disks().insert(disk.id, service);
        // This comes after the insertion, so that an owner that is assigned at the same time does not miss the disk.
        if let Some(owner) = self.awaited_owner.as_ref().and_then(|awaited| awaited.get()) {
            disk.engine.assign_owner(*owner);
        }
        let _refused_after_the_end = self.mounted.try_send(disk).is_ok();
    }

    /// Stops all disks.
    pub(super) fn close(&self) {
        self.mounted.close();
        self.stops().values().for_each(ShutdownTrigger::request);
        self.front.disks().clear();
    }

    fn stops(&self) -> MutexGuard<'_, BTreeMap<DiskId, ShutdownTrigger>> {
        self.stops.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Disk {
    pub(super) async fn run(self) {
        let Self { engine, bus_work, folder, tls, end, .. } = self;
        let watching = smol::future::or(end.requested(), watch(&engine, &folder, tls.as_ref()));
        Arc::clone(&engine).run(bus_work, Box::pin(watching)).await;
        engine.own.background_jobs.close();
    }
}
