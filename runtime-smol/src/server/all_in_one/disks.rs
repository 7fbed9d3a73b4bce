//! The data servers of `lode server`. They have a thread of their own, because they run before the API server does.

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

use super::settings::{Settings, data_config};
use super::store::Store;
use super::survey::cannot_write;
use super::{peers, ports};
use crate::startup::args::{PortAddress, ServerArgs};
use crate::startup::failure::Failure;
use crate::startup::serve::{Process, resolve, start_failed};

const OPTION: &str = "--cluster-address";

/// How long a stop waits for the disks. One that hangs never stops.
const STOP_WITHIN: Duration = Duration::from_secs(40);

/// Takes the port of the disks. On one machine, that is any port of the loopback interface.
///
/// # Errors
/// If it cannot be had, or other machines would not know how to reach it.
pub(super) fn bind(args: &ServerArgs, settings: &Settings, process: &Process) -> Result<Disks, Failure> {
    let given = settings.cluster.as_ref().map(|cluster| resolve(&cluster.address, OPTION)).transpose()?;
    let address = given.unwrap_or(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    let mut disks = Disks::builder(address, Arc::clone(&settings.bus), settings.credentials.clone())
        .limits(args.bounds.limits())
        .workers(Arc::clone(&process.workers));
    let typed = settings.cluster.as_ref().and_then(|cluster| match &cluster.address {
        PortAddress::At(address) => address.advertised(),
        PortAddress::Everywhere(_) => None,
    });
    if let Some(advertised) = args.machines.advertise.clone().or(typed) {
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
    disks.bind().map_err(|error| ports::explain(error, OPTION))
}

pub(super) struct RunningDisks {
    directory: Directory,
    local: LocalDisks,
    bay: DiskBay,
    client: HttpClient,
    watches: BTreeMap<DiskId, DiskWatch>,
    stop: ShutdownTrigger,
    stopped: mpsc::Receiver<()>,
}

impl RunningDisks {
    /// Starts a data server on each disk. One that fails now leaves the working disks of the store.
    ///
    /// # Errors
    /// If none works, or if one is new, is in use, or was written by a later release.
    pub(super) fn start(
        mut disks: Disks,
        store: &mut Store,
        args: &ServerArgs,
        settings: &Settings,
    ) -> Result<Self, Failure> {
        let (directory, mut watches) = (Directory::default(), BTreeMap::new());
        if settings.cluster.is_some() {
            peers::recall(&store.dirs(), &directory);
            store.set.remove(&peers::moved_away(&store.missing(), &store.working(), &directory));
        }
        for (disk, later) in store.disks.iter().zip((0..store.disks.len()).rev()) {
            disk.check_identity()?;
            match disks.add(disk.id, disk.dir.data(), disk.dir.path(), data_config(args)(disk.dir.space())) {
                Ok(()) => {
                    directory.insert(disk.id, disks.endpoint().clone());
                    watches.extend(disks.watch(disk.id).map(|watch| (disk.id, watch)));
                }
                Err(error) if is_dead(&error) && !disk.is_new && watches.len() + later > 0 => {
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
        let ((stop, shutdown), (tell, stopped)) = (Shutdown::new(), mpsc::channel());
        let (local, bay) = (disks.local(), disks.bay());
        let run = move || {
            smol::block_on(disks.run(shutdown));
            drop(tell);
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

    /// A client that these disks serve.
    pub(super) const fn client(&self) -> &HttpClient {
        &self.client
    }

    pub(super) fn watch(&self, disk: DiskId) -> Option<DiskWatch> {
        self.watches.get(&disk).cloned()
    }

    pub(super) fn stop(self) {
        self.stop.request();
        if self.stopped.recv_timeout(STOP_WITHIN) == Err(mpsc::RecvTimeoutError::Timeout) {
            tracing::warn!("a disk does not respond, so the server stops without it");
        }
    }
}

/// Whether the disk is at fault, and not the way in which the server was started.
fn is_dead(error: &StartError) -> bool {
    let StartError::Store(error) = error else { return false };
    let is_forbidden = matches!(error, StoreError::Io { error: Errno::ACCESS, .. });
    let is_taken = matches!(error, StoreError::RootLocked { .. } | StoreError::UnknownVersion { .. });
    !(is_forbidden
        || is_taken
        || matches!(error, StoreError::TooManyFiles { .. } | StoreError::DuplicateSegment { .. }))
}
