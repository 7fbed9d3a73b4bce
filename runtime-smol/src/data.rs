//! The data server. It stores files on a disk, serves them over HTTP, and sends heartbeats and answers over the bus.
//! The state machine of the core connects these parts.
//!
//! This floor may use those up to `node`.

mod advertised;
mod audience;
mod auth;
mod background_jobs;
mod batches;
mod catalogs;
mod disks;
mod figures;
mod hardware;
pub(crate) mod local;
mod maintenance;
mod node;
mod opening;
mod owner;
mod receive;
mod request_body;
mod send;
mod serve;

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::config::DataConfig;
use lode_core::cluster::wire::{DiskOwner, FolderName};
use lode_core::redundancy::placement::hardware::HardwareName;
use smol::{Async, Executor};

use self::advertised::Advertised;
use self::audience::Audience;
use self::auth::Auth;
pub use self::disks::{DISKS_TARGET, DiskBay, DiskWatch, Disks, DisksBuilder};
pub use self::hardware::disk as disk_of;
pub use self::local::LocalDisks;
use self::node::Node;
use self::opening::Opening;
use self::serve::Service;
use crate::base::liveness::Liveness;
use crate::base::shutdown::Shutdown;
use crate::base::workers::Workers;
use crate::bus::Bus;
use crate::http::cluster_key::Credentials;
use crate::http::server::{Limits, serve_tls};
use crate::node::engine::Engine;
use crate::node::start::{StartError, listen};
use crate::tls::{ServerTls, Trust};

/// A data server that is bound to its address and has locked its folder, but is not running yet.
///
/// ```no_run
/// use std::sync::Arc;
/// use lode_smol::bus::EmbeddedBus;
/// use lode_smol::data::DataServer;
/// use lode_smol::base::shutdown::Shutdown;
///
/// let bus = Arc::new(EmbeddedBus::new());
/// let server = DataServer::builder("127.0.0.1:7501".parse()?, "/srv/lode".into(), bus).build()?;
/// let (trigger, shutdown) = Shutdown::new();
/// // … give `trigger` to the code that says when to stop …
/// smol::block_on(server.run(shutdown));
/// # drop(trigger);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct DataServer {
    engine: Arc<Engine<Node>>,
    folder: FolderName,
    check: Advertised,
    listener: Async<TcpListener>,
    address: SocketAddr,
    tls: Option<ServerTls>,
    limits: Limits,
    executor: Arc<Executor<'static>>,
    workers: Option<Arc<Workers>>,
    bus_work: BoxFuture<'static, ()>,
}

/// Settings of a [`DataServer`].
pub struct DataServerBuilder {
    listen: SocketAddr,
    root: PathBuf,
    bus: Arc<dyn Bus>,
    advertise: Option<ServerAddress>,
    machine: Option<HardwareName>,
    disk: Option<HardwareName>,
    credentials: Option<Credentials>,
    tls: Option<ServerTls>,
    trust: Option<Trust>,
    owner: DiskOwner,
    audience: Audience,
    config: DataConfig,
    limits: Limits,
    executor: Arc<Executor<'static>>,
    workers: Option<Arc<Workers>>,
}

impl DataServerBuilder {
    /// The address under which others know and reach this server. By default, this is the address that it listens on.
    #[must_use]
    pub fn advertise(mut self, address: ServerAddress) -> Self {
        self.advertise = Some(address);
        self
    }

    /// The name of the machine. Copies of a blob go to different machines. By default, all servers under one running
    /// kernel have the same name, also in containers.
    #[must_use]
    pub fn machine(mut self, name: HardwareName) -> Self {
        self.machine = Some(name);
        self
    }

    /// The name of the disk within the machine. By default, this is the device that holds the folder.
    #[must_use]
    pub fn disk(mut self, name: HardwareName) -> Self {
        self.disk = Some(name);
        self
    }

    /// The cluster key. By default there is none: everybody who can reach the server may use it, and the store's status says so.
    #[must_use]
    pub fn cluster_key(mut self, credentials: Credentials) -> Self {
        self.credentials = Some(credentials);
        self
    }

    /// Refuses the blobs of a catalog, so that only API servers without a catalog use this server.
    #[must_use]
    pub const fn without_catalogs(mut self) -> Self {
        self.audience = Audience::WithoutCatalogs;
        self
    }

    /// For a server on the loopback interface that is open to its machine on purpose. It refuses requests for
    /// [other hosts](lode_core::http::loopback), and the store's status does not report it as open.
    #[must_use]
    pub const fn local_only(mut self) -> Self {
        self.audience = Audience::Local;
        self
    }

    /// Speaks TLS. By default it speaks plain HTTP. The certificate must be for the address that the server advertises.
    #[must_use]
    pub fn tls(mut self, tls: ServerTls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Whom to trust to be another data server, when copies are fetched from it over TLS. By default, the copies of a server
    /// that speaks TLS come through an API server.
    #[must_use]
    pub fn trust(mut self, trust: Trust) -> Self {
        self.trust = Some(trust);
        self
    }

    /// Periods and limits. By default, these are the ones of the seed, the older system that Lode can share a cluster
    /// with.
    #[must_use]
    pub fn config(mut self, config: DataConfig) -> Self {
        self.config = config;
        self
    }

    /// Serves only one store: the one that has stored something here before, or else this one. By default it serves all.
    #[doc(hidden)]
    #[must_use]
    pub const fn owner(mut self, owner: DiskOwner) -> Self {
        self.owner = owner;
        self
    }

    /// The limits for clients.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// The executor for the tasks of the server. By default, the server has its own executor, which runs wherever
    /// [`DataServer::run`] is polled.
    #[must_use]
    pub fn executor(mut self, executor: Arc<Executor<'static>>) -> Self {
        self.executor = executor;
        self
    }

    /// Serves connections on these threads. By default, the executor does that as well. Several servers may share the
    /// threads.
    #[must_use]
    pub fn workers(mut self, workers: Arc<Workers>) -> Self {
        self.workers = Some(workers);
        self
    }

    /// Locks the folder, removes unfinished uploads of an earlier run, and listens on the address. No requests are
    /// served yet.
    ///
    /// # Errors
    /// If the settings are invalid, the folder cannot be used, or we cannot listen on the address.
    pub fn build(self) -> Result<DataServer, StartError> {
        let (listener, address) = listen(self.listen)?;
        let advertised = self.advertise.map_or_else(|| reachable(address), Ok)?;
        if let Some(tls) = &self.tls {
            tls.set_host(advertised.host());
        }
        let client = batches::pulling_client(self.credentials.as_ref(), self.tls.is_some(), self.trust.as_ref());
        let check = Advertised::new(
            advertised.clone(),
            address,
            self.credentials.as_ref(),
            self.tls.as_ref().and(self.trust.as_ref()),
        );
        let auth = self.credentials.map(|credentials| Auth::new(credentials, advertised.clone()));
        let folder = FolderName::new(self.root.as_os_str().as_encoded_bytes());
        let opening = Opening {
            root: self.root,
            address: advertised,
            whereabouts: None,
            machine: self.machine,
            disk: self.disk,
            auth,
            audience: self.audience,
            client,
            config: self.config,
            owner: self.owner,
            awaits_owner: false,
        };
        let (engine, bus_work) = opening.open(&self.executor, &*self.bus)?;
        Ok(DataServer {
            engine,
            folder,
            check,
            listener,
            address,
            tls: self.tls,
            limits: self.limits,
            executor: self.executor,
            workers: self.workers,
            bus_work,
        })
    }
}

impl DataServer {
    /// A data server that will listen on `listen`, store its objects under `root`, and communicate over `bus`.
    #[must_use]
    pub fn builder(listen: SocketAddr, root: PathBuf, bus: Arc<dyn Bus>) -> DataServerBuilder {
        DataServerBuilder {
            listen,
            root,
            bus,
            advertise: None,
            machine: None,
            disk: None,
            credentials: None,
            tls: None,
            trust: None,
            owner: DiskOwner::Untold,
            audience: Audience::Cluster,
            config: DataConfig::default(),
            limits: Limits::default(),
            executor: Arc::new(Executor::new()),
            workers: None,
        }
    }

    /// The address that it listens on. If port 0 was requested, this has the real port.
    #[must_use]
    pub const fn local_address(&self) -> SocketAddr {
        self.address
    }

    /// Whether a store with a catalog has used the directory. Blocks while it reads the directory.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn belongs_to_catalog(&self) -> Result<bool, StartError> {
        let store = &self.engine.own.store;
        // The disks of `lode dev` and of earlier releases have blobs, but no owner.
        Ok(store.owner().is_some() || !smol::block_on(store.inventory(None, 1))?.blobs.is_empty())
    }

    /// Returns a handle that tells if the server fails an assertion while it runs.
    #[must_use]
    pub fn liveness(&self) -> Liveness {
        self.engine.liveness().clone()
    }

    /// Serves requests until the shutdown. Then it accepts no more connections, finishes the current requests, and
    /// leaves the bus.
    pub async fn run(self, shutdown: Shutdown) {
        let Self { engine, folder, check, listener, address, tls, limits, executor, workers, bus_work } = self;
        let service =
            Service { engine: Arc::clone(&engine), workers: None, in_progress: Arc::default(), tls: tls.clone() };
        let serving = serve_tls(listener, Arc::new(service), limits, (executor, workers), shutdown, tls.clone());
        let serving = smol::future::or(serving, check.watch(Some(&engine)));
        tracing::info!(%address, "the data server is listening");
        Arc::clone(&engine)
            .run(bus_work, Box::pin(smol::future::or(serving, node::watch(&engine, &folder, tls.as_ref()))))
            .await;
        engine.own.background_jobs.close();
        tracing::info!(%address, "the data server has stopped");
    }
}

/// The address to advertise if none is given: the one that we listen on, unless that stands for all addresses.
fn reachable(address: SocketAddr) -> Result<ServerAddress, StartError> {
    if address.ip().is_unspecified() {
        return Err(StartError::NotReachable { address });
    }
    address.to_string().parse().map_err(|_| StartError::NotReachable { address })
}

#[cfg(test)]
pub(crate) mod tests;
