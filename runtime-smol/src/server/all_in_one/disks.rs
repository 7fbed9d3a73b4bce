//! Starts and stops the data servers of `lode server`, one for each disk.
//!
//! They have a thread of their own, because a recovery of the catalog needs them before the API server runs.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use lode_core::base::address::DiskId;
use lode_smol::base::shutdown::{Shutdown, ShutdownTrigger};
use lode_smol::data::{DiskBay, DiskWatch, Disks, LocalDisks};
use lode_smol::disk::StoreError;
use lode_smol::http::client::{ClientLimits, Directory, HttpClient};
use lode_smol::node::start::StartError;
use rustix::io::Errno;

use super::folder::cannot_write;
use super::settings::{Settings, data_config};
use super::store::Store;
use super::{peers, ports};
use crate::startup::args::{PortAddress, ServerArgs};
use crate::startup::failure::Failure;
use crate::startup::serve::{Process, resolve, start_failed};

const OPTION: &str = "--cluster-address";

/// How long a shutdown waits for the disks. It needs a limit, because a disk that hangs never stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(40);

/// Binds the port that all data servers share. On one machine, that is any free port of the loopback interface.
///
/// # Errors
/// If the port cannot be bound, or other machines would not know how to reach it.
pub(super) fn bind(args: &ServerArgs, settings: &Settings, process: &Process) -> Result<Disks, Failure> {
    let cluster_address = settings.cluster.as_ref().map(|cluster| resolve(&cluster.address, OPTION)).transpose()?;
    let address = cluster_address.unwrap_or(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    let mut disks = Disks::builder(address, Arc::clone(&settings.bus), settings.credentials.clone())
        .limits(args.bounds.limits())
        .workers(Arc::clone(&process.workers));
    let from_cluster_address = settings.cluster.as_ref().and_then(|cluster| match &cluster.address {
        PortAddress::At(address) => address.advertised(),
        PortAddress::Everywhere(_) => None,
    });
    if let Some(advertised) = args.machines.advertise.clone().or(from_cluster_address) {
        disks = disks.advertise(advertised);
    }
    if let Some(tls) = settings.cluster.as_ref().and_then(|cluster| cluster.tls.clone()) {
        disks = disks.tls(tls);
    }
    if let Some(trust) = &args.tls.ca {
        disks = disks.trust(trust.clone());
    }
    if let Some(machine) = &args.machines.machine {
        disks = disks.machine(machine.clone());
    }
    disks.bind().map_err(|error| ports::explain_listen_error(error, OPTION))
}

pub(super) struct RunningDisks {
    /// The network address of each disk. This is not a directory of the file system.
    directory: Directory,
    /// Lets the API server call the disks without HTTP.
    local: LocalDisks,
    /// Adds and removes disks while the others run.
    bay: DiskBay,
    client: HttpClient,
    /// Each of these tells what its disk's heartbeat would say now, without accessing the disk.
    watches: BTreeMap<DiskId, DiskWatch>,
    stop: ShutdownTrigger,
    /// Nothing is sent on this channel. It closes when the thread ends.
    stopped: mpsc::Receiver<()>,
}

impl RunningDisks {
    /// Starts a data server on each disk. A disk that fails now is removed from the store's working disks.
    ///
    /// # Errors
    /// If no disk works, if a new disk fails, or if a disk cannot start for a reason other than a disk failure.
    pub(super) fn start(
        mut disks: Disks,
        store: &mut Store,
        args: &ServerArgs,
        settings: &Settings,
    ) -> Result<Self, Failure> {
        let directory = Directory::default();
        if settings.cluster.is_some() {
            // A missing disk whose last known address is on another machine has moved there, and no longer belongs to this one.
            peers::recall(&store.dirs(), &directory);
            let moved_away = peers::moved_away(&store.missing(), &store.working(), &directory);
            store.set.remove(&moved_away);
        }
        let mut watches = BTreeMap::new();
        for (index, disk) in store.disks.iter().enumerate() {
            // Another disk may have been mounted at this path since the directory was surveyed.
            disk.check_identity()?;
            let another_may_work = !watches.is_empty() || index + 1 < store.disks.len();
            let config = data_config(args)(disk.dir.space());
            match disks.add(disk.id, disk.dir.data(), disk.dir.path(), config) {
                Ok(()) => {
                    directory.insert(disk.id, disks.endpoint().clone());
                    if let Some(watch) = disks.watch(disk.id) {
                        watches.insert(disk.id, watch);
                    }
                }
                Err(error) if is_disk_failure(&error) && !disk.is_new && another_may_work => {
                    tracing::warn!("skipping a directory: {error}");
                }
                Err(StartError::Store(StoreError::Io { error: Errno::ACCESS, .. })) => {
                    return Err(Failure::Start(cannot_write(disk.dir.path(), &Errno::ACCESS.into())));
                }
                Err(error @ StartError::Store(StoreError::DuplicateSegment { .. })) => {
                    return Err(Failure::Start(format!(
                        "{error}. The whole directory is {}; do the same with each one that you have restored",
                        disk.dir
                    )));
                }
                Err(error) => return Err(start_failed(error)),
            }
        }
        store.disks.retain(|disk| watches.contains_key(&disk.id));
        // Opening a disk takes a while. From here on, its data server notices if the directory changes.
        store.check_identities()?;
        let mut client = HttpClient::new(ClientLimits::default()).directory(directory.clone());
        if let Some(trust) = &args.tls.ca {
            client = client.tls(trust.clone());
        }
        let (stop, shutdown) = Shutdown::new();
        let (running, stopped) = mpsc::channel();
        let local = disks.local();
        let bay = disks.bay();
        let run = move || {
            smol::block_on(disks.run(shutdown));
            drop(running);
        };
        let started = thread::Builder::new().name("lode-disks".to_owned()).spawn(run);
        started.map_err(|error| Failure::Start(format!("cannot start a thread: {error}")))?;
        Ok(Self { directory, local, bay, client: client.proving(settings.credentials.clone()), watches, stop, stopped })
    }

    pub(super) const fn directory(&self) -> &Directory {
        &self.directory
    }

    pub(super) const fn local(&self) -> &LocalDisks {
        &self.local
    }

    pub(super) const fn bay(&self) -> &DiskBay {
        &self.bay
    }

    /// Returns a client that has the cluster key of these disks.
    pub(super) const fn client(&self) -> &HttpClient {
        &self.client
    }

    pub(super) fn watch(&self, disk: DiskId) -> Option<DiskWatch> {
        self.watches.get(&disk).cloned()
    }

    pub(super) fn stop(self) {
        self.stop.request();
        if self.stopped.recv_timeout(STOP_TIMEOUT) == Err(mpsc::RecvTimeoutError::Timeout) {
            tracing::warn!("a disk does not respond, so the server stops without it");
        }
    }
}

/// Whether the disk is at fault, and not the way in which the server was started.
fn is_disk_failure(error: &StartError) -> bool {
    let StartError::Store(error) = error else { return false };
    let is_forbidden = matches!(error, StoreError::Io { error: Errno::ACCESS, .. });
    let is_taken = matches!(error, StoreError::RootLocked { .. } | StoreError::UnknownVersion { .. });
    let is_setup_mistake = matches!(error, StoreError::TooManyFiles { .. } | StoreError::DuplicateSegment { .. });
    !(is_forbidden || is_taken || is_setup_mistake)
}
