//! The API server. It serves clients over HTTP and talks to data servers over the bus and HTTP. The core's state
//! machine makes the decisions.
//!
//! This layer may use all others, except `embedded`.

mod ask;
mod auth;
mod bucket_figures;
mod buckets;
mod buffered;
mod change_log;
mod client;
mod client_body;
mod cluster;
mod console;
mod departures;
mod drain;
mod effects;
mod fetch;
mod figures;
mod forget;
mod health;
mod heartbeats;
mod host;
mod keys;
mod lifecycle;
mod maintenance;
mod members;
pub(crate) mod node;
mod providers;
mod readiness;
mod redundancy;
mod relay;
mod replies;
mod run;
pub mod s3;
mod s3_handler;
mod serve;
mod settings_copy;
mod slots;
mod targets;
mod uncatalogued;
mod undo_windows;
mod upkeep;
mod upload;
mod versions;
mod website;

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_io::Timer;
use futures::future::BoxFuture;
use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::messages::ApiInput;
use lode_core::auth::openid::Provider;
use lode_core::auth::target::Target;
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::cluster::config::ApiConfig;
use lode_core::cluster::wire::FolderName;
use lode_core::data_server::disk_set::DiskSet;
use lode_core::s3::declared::Declared;
use lode_core::s3::encryption::OperatorKeys;
use lode_core::s3::health::HealthCheck;
use lode_core::s3::proxy::TrustedProxies;
use smol::{Async, Executor};

pub use self::console::ConsoleEndpoint;
pub use self::readiness::Readiness;
#[doc(hidden)]
pub use self::redundancy::json as redundancy_json;
pub use self::website::WebsiteEndpoint;

use self::auth::Auth;
use self::bucket_figures::BucketFigures;
use self::buffered::BufferMemory;
use self::console::Traffic;
use self::maintenance::CatalogScrub;
use self::node::Node;
use self::slots::Slots;
use crate::api::s3::S3Endpoint;
use crate::base::liveness::Liveness;
use crate::base::workers::Workers;
use crate::bus::Bus;
use crate::catalog::Catalog;
use crate::catalog::root_key::RootKey;
use crate::catalog::settings::{KeySealer, Secret, SettingsKey};
use crate::data::LocalDisks;
use crate::http::client::{ClientLimits, Directory, HttpClient};
use crate::http::cluster_key::Credentials;
use crate::http::server::Limits;
use crate::node::audit::AuditLog;
use crate::node::data_client::failure;
use crate::node::engine::Engine;
use crate::node::start::{ReservedPort, StartError, fresh_incarnation};
use crate::tls::external::ExternalCas;
use crate::tls::{ServerTls, Trust};

/// How often a server whose clients wait checks whether it has started.
const START_LOOK: Duration = Duration::from_millis(5);

/// The limit of open connections to data servers is at least this. It is higher if the requests need more: each may stream
/// all of its copies and read from one more server, and slow uploads must not take the last connection.
const MIN_CONNECTIONS: usize = 8192;

/// How many idle connections to keep per data server. Requests come and go in batches, because they share syncs. With
/// fewer idle connections than clients, many requests would have to reconnect.
const MAX_IDLE_CONNECTIONS: usize = 512;

/// An API server that listens on its address and is not running yet.
///
/// ```no_run
/// use std::sync::Arc;
/// use lode_smol::api::ApiServer;
/// use lode_smol::bus::EmbeddedBus;
/// use lode_smol::base::shutdown::Shutdown;
///
/// let bus = Arc::new(EmbeddedBus::new());
/// let server = ApiServer::builder("127.0.0.1:7401".parse()?, bus).build()?;
/// let (trigger, shutdown) = Shutdown::new();
/// // … give `trigger` to the code that says when to stop …
/// smol::block_on(server.run(shutdown));
/// # drop(trigger);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct ApiServer {
    engine: Arc<Engine<Node>>,
    listener: Async<TcpListener>,
    address: SocketAddr,
    s3: Option<(Async<TcpListener>, S3Endpoint)>,
    /// Without an address for S3: the settings for S3 requests to the plain interface.
    unlisted: Option<S3Endpoint>,
    /// It has no listener if it shares that of the plain interface.
    console: Option<(Option<Async<TcpListener>>, ConsoleEndpoint)>,
    website: Option<(Async<TcpListener>, WebsiteEndpoint)>,
    auth: Arc<Auth>,
    /// For the copy of the settings.
    secret: Option<Secret>,
    clients_wait: Duration,
    /// Clients also wait until this is closed.
    applied: Option<smol::channel::Receiver<()>>,
    tls: Option<ServerTls>,
    limits: Limits,
    executor: Arc<Executor<'static>>,
    workers: Option<Arc<Workers>>,
    bus_work: BoxFuture<'static, ()>,
}

/// Builder for an [`ApiServer`].
pub struct ApiServerBuilder {
    listen: SocketAddr,
    bus: Arc<dyn Bus>,
    credentials: Option<Credentials>,
    tls: Option<ServerTls>,
    trust: Option<Trust>,
    config: ApiConfig,
    limits: Limits,
    executor: Arc<Executor<'static>>,
    workers: Option<Arc<Workers>>,
    catalog: Option<Arc<dyn Catalog>>,
    s3: Option<S3Endpoint>,
    console: Option<ConsoleEndpoint>,
    website: Option<WebsiteEndpoint>,
    root: Option<RootKey>,
    settings_key: Option<SettingsKey>,
    reserved: Vec<ReservedPort>,
    clients_wait: Duration,
    is_alone: bool,
    is_key_required: bool,
    audit: Option<Arc<AuditLog>>,
    proxies: TrustedProxies,
    encryption: Option<Arc<OperatorKeys>>,
    held_memory_bytes: u64,
    directory: Directory,
    local: LocalDisks,
    expected_disks: Vec<(DiskId, FolderName)>,
    disk_set: Option<DiskSet>,
    catalog_scrub: Option<CatalogScrub>,
    replace_disk: Option<Arc<node::ReplaceDisk>>,
    external_cas: ExternalCas,
    providers: Vec<Provider>,
    targets: Vec<Target>,
    default_undo: Duration,
}

impl ApiServerBuilder {
    /// Sets time periods and limits. The defaults are those of the seed (the system that Lode was started from). The
    /// settings for repairing copies matter only with a catalog; with one, repair is always on.
    #[must_use]
    pub fn config(mut self, config: ApiConfig) -> Self {
        self.config = config;
        self
    }

    /// Sets the cluster key. By default there is none, and every data server that announces itself is used.
    #[must_use]
    pub fn cluster_key(mut self, credentials: Credentials) -> Self {
        self.credentials = Some(credentials);
        self
    }

    /// Speaks TLS on the plain interface. By default it speaks plain HTTP. [S3](S3Endpoint::tls) has a setting of its own.
    #[must_use]
    pub fn tls(mut self, tls: ServerTls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Speaks TLS with all data servers, and sends nothing to those whose certificate is not trusted. By default it speaks
    /// plain HTTP with them.
    #[must_use]
    pub fn data_servers_with_tls(mut self, trust: Trust) -> Self {
        self.trust = Some(trust);
        self
    }

    /// Stores names and versions in this catalog. By default there is no catalog: objects are located by asking the
    /// data servers, and the last PUT wins.
    #[must_use]
    pub fn catalog(mut self, catalog: Arc<dyn Catalog>) -> Self {
        self.catalog = Some(catalog);
        self
    }

    /// Sets how much memory all buffered request bodies together may use ([`ApiConfig::held_body_bytes`]). The default
    /// is 1/32 of the memory of the machine or container, from 16 MiB to 4 GiB.
    ///
    /// When it is used up, further bodies are streamed instead, and cannot be sent to another data server
    /// if one fails. Reads that need parity may use four times as much, and at least 64 MiB.
    #[must_use]
    pub const fn held_memory(mut self, bytes: u64) -> Self {
        self.held_memory_bytes = bytes;
        self
    }

    /// Sets the limits for clients.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// Sets the executor for the server's tasks. By default the server has its own, which runs in the thread that polls
    /// [`ApiServer::run`].
    #[must_use]
    pub fn executor(mut self, executor: Arc<Executor<'static>>) -> Self {
        self.executor = executor;
        self
    }

    /// Serves connections on these threads, which several servers may share. By default the executor serves them.
    #[must_use]
    pub fn workers(mut self, workers: Arc<Workers>) -> Self {
        self.workers = Some(workers);
        self
    }

    /// Also serves S3, at a separate address. By default this is off. S3 needs a [`catalog`](Self::catalog): without
    /// one, every S3 request gets a 503.
    #[must_use]
    pub fn s3(mut self, endpoint: S3Endpoint) -> Self {
        self.s3 = Some(endpoint);
        self
    }

    /// Also serves the console for browsers. By default this is off.
    #[must_use]
    pub fn console(mut self, endpoint: ConsoleEndpoint) -> Self {
        self.console = Some(endpoint);
        self
    }

    /// Serves buckets as websites at an address of its own. That needs a [catalog](Self::catalog).
    #[must_use]
    pub fn website(mut self, endpoint: WebsiteEndpoint) -> Self {
        self.website = Some(endpoint);
        self
    }

    /// Sets a key that may do everything on the plain interface, if this [requires a key](lode_core::routes::access). By
    /// default it is that of the [S3 endpoint](Self::s3), and there is none without an endpoint. Further keys are in the
    /// catalog. Their [copy on the data servers](lode_core::catalog::settings_copy) is encrypted with this one.
    #[must_use]
    pub fn root_key(mut self, key: RootKey) -> Self {
        self.root = Some(key);
        self
    }

    /// Encrypts the copy of the keys and settings with this key instead of the root key. All API servers of a cluster need
    /// the same, and only [`read_settings_with`](crate::recovery::read_settings_with) reads that copy.
    #[must_use]
    pub const fn settings_key(mut self, key: SettingsKey) -> Self {
        self.settings_key = Some(key);
        self
    }

    /// Accepts no connections until the server has heard its data servers and checked its catalog, but at most for this long.
    /// By default it accepts them at once, and the first requests may get 503.
    #[must_use]
    pub const fn let_clients_wait(mut self, limit: Duration) -> Self {
        self.clients_wait = limit;
        self
    }

    /// Says that no other API server can use the catalog, so that all earlier runs have ended.
    #[doc(hidden)]
    #[must_use]
    pub const fn alone(mut self) -> Self {
        self.is_alone = true;
        self
    }

    /// Takes over this port, if the plain interface or the S3 endpoint has its address.
    #[must_use]
    pub fn reserved_port(mut self, port: ReservedPort) -> Self {
        self.reserved.push(port);
        self
    }

    /// Makes the plain interface of this server always require a key, whatever the catalog says. By default, the catalog
    /// decides. Without a catalog, the [root key](Self::root_key) is the only one.
    #[must_use]
    pub const fn require_key(mut self) -> Self {
        self.is_key_required = true;
        self
    }

    /// Adds a line to this log for each request of a client to the plain and the S3 interface. Several servers may share
    /// the log.
    #[must_use]
    pub fn audit_log(mut self, log: Arc<AuditLog>) -> Self {
        self.audit = Some(log);
        self
    }

    /// Believes what these [proxies](lode_core::s3::proxy) say about their clients, on the plain and the S3 interface. By default
    /// none is believed, and a proxy counts as the client.
    #[must_use]
    pub fn trusted_proxies(mut self, proxies: TrustedProxies) -> Self {
        self.proxies = proxies;
        self
    }

    /// Encrypts objects with these keys if clients or buckets ask for that. By default there are none, and such requests are
    /// refused. All API servers of a cluster need the same keys.
    #[must_use]
    pub fn encryption_keys(mut self, keys: Arc<OperatorKeys>) -> Self {
        self.encryption = Some(keys);
        self
    }

    /// Looks up disks in this directory, and keeps it up to date by their heartbeats. While the bus is down, the server
    /// asks the disks in it for their heartbeats. By default it has an empty one of its own.
    #[must_use]
    pub fn directory(mut self, directory: Directory) -> Self {
        self.directory = directory;
        self
    }

    /// Stores and reads the blobs of a catalog on these disks by calls within this process. By default it uses HTTP for all.
    #[must_use]
    pub fn local_disks(mut self, disks: LocalDisks) -> Self {
        self.local = disks;
        self
    }

    /// Adds a disk that belongs to the cluster but may be absent. Until it is heard, it counts as a data server that is gone,
    /// even if the catalog lists nothing on it. `folder` is for people to read.
    #[must_use]
    pub fn expect_disk(mut self, disk: DiskId, folder: &Path) -> Self {
        self.expected_disks.push((disk, FolderName::new(folder.as_os_str().as_encoded_bytes())));
        self
    }

    /// Takes writes only with [enough of these disks](Machine::on_disks).
    #[doc(hidden)]
    #[must_use]
    pub fn disk_set(mut self, set: DiskSet) -> Self {
        self.disk_set = Some(set);
        self
    }

    /// Lets each scrub cover the catalog. `scrub` is told whether one begins. It returns whether its check is still to end, or
    /// what damage that has found.
    #[doc(hidden)]
    #[must_use]
    pub fn catalog_scrub(mut self, scrub: impl Fn(bool) -> Result<bool, String> + Send + Sync + 'static) -> Self {
        self.catalog_scrub = Some(Box::new(scrub));
        self
    }

    /// Lets operators replace disks. `replace` may block. It returns the new disk, or what the operator has to do first.
    #[doc(hidden)]
    #[must_use]
    pub fn replace_disk(mut self, replace: impl Fn(DiskId) -> Result<DiskId, String> + Send + Sync + 'static) -> Self {
        self.replace_disk = Some(Arc::new(replace));
        self
    }

    /// Gives the buckets that are created through this server an undo window of this length, at most 366 days. The default is
    /// zero: they have none.
    #[must_use]
    pub const fn default_undo(mut self, length: Duration) -> Self {
        self.default_undo = length;
        self
    }

    /// Lets buckets send events to these targets, besides those in the catalog.
    #[doc(hidden)]
    #[must_use]
    pub fn targets(mut self, targets: Vec<Target>) -> Self {
        self.targets = targets;
        self
    }

    /// Also trusts the certificates in this directory, but only for identity providers and event targets.
    #[doc(hidden)]
    #[must_use]
    pub fn external_cas(mut self, directory: Option<PathBuf>) -> Self {
        self.external_cas = ExternalCas { directory };
        self
    }

    /// Lets people sign on through these providers of OpenID Connect.
    #[doc(hidden)]
    #[must_use]
    pub fn providers(mut self, providers: Vec<Provider>) -> Self {
        self.providers = providers;
        self
    }

    /// Starts listening on the address, without serving requests yet.
    ///
    /// # Errors
    /// If the settings are invalid, or if it is not possible to listen on the address.
    pub fn build(self) -> Result<ApiServer, StartError> {
        let upkeep = self.catalog.is_some().then(|| self.config.upkeep.unwrap_or_default());
        let (max_requests, max_connections) = (self.config.max_requests, self.limits.connections_max);
        // A setting in the catalog may ask for the widest code at any time.
        let open_connections =
            max_requests.saturating_mul(lode_core::redundancy::erasure::MAX_SHARDS + 1).max(MIN_CONNECTIONS);
        let mut machine = Machine::new(ApiConfig { upkeep, ..self.config }, fresh_incarnation())?
            .with_headroom(slots::headroom(max_requests, max_connections));
        for (disk, folder) in self.expected_disks {
            machine = machine.expecting(disk, folder);
        }
        if let Some(set) = &self.disk_set {
            machine = machine.on_disks(set);
        }
        if self.is_alone {
            machine = machine.alone();
        }
        let mut reserved = self.reserved;
        let mut listen = |address| ReservedPort::take_or_listen(&mut reserved, address);
        let (listener, address) = listen(self.listen)?;
        let listen_for_s3 = |endpoint: S3Endpoint| {
            let (listener, address) = listen(endpoint.address())?;
            Ok::<_, StartError>((listener, endpoint.bound_to(address)))
        };
        let s3 = self.s3.map(listen_for_s3).transpose()?;
        let is_shared =
            self.console.as_ref().is_some_and(|console| console.listen == self.listen && self.listen.port() != 0);
        let listen_for_console = |mut endpoint: ConsoleEndpoint| {
            let own = (!is_shared).then(|| listen(endpoint.listen)).transpose()?;
            endpoint.listen = own.as_ref().map_or(address, |(_, address)| *address);
            Ok::<_, StartError>((own.map(|(listener, _)| listener), endpoint))
        };
        let console = self.console.map(listen_for_console).transpose()?;
        let listen_for_websites = |endpoint: WebsiteEndpoint| {
            listen(endpoint.listen).map(|(listener, listen)| (listener, WebsiteEndpoint { listen, ..endpoint }))
        };
        let website = self.website.map(listen_for_websites).transpose()?;
        let root = self.root.or_else(|| s3.as_ref().map(|(_, endpoint)| endpoint.root().clone()));
        let secret = self.settings_key.map(Secret::Random).or_else(|| root.clone().map(Secret::Root));
        let idle_connections_per_server = MAX_IDLE_CONNECTIONS;
        let mut client =
            HttpClient::new(ClientLimits { open_connections, idle_connections_per_server, ..ClientLimits::default() })
                .directory(self.directory);
        if let Some(trust) = self.trust {
            client = client.tls(trust);
        }
        if let Some(credentials) = self.credentials {
            machine = machine.guarded(credentials.guard().clone());
            client = client.proving(credentials);
        }
        // Receivers may call this URL, so it never comes from a client's `Host` header.
        let public_url = console.as_ref().and_then(|(_, endpoint)| endpoint.s3_url.as_ref()).map(ToString::to_string);
        let own_url = public_url.or_else(|| s3.as_ref().map(|(_, endpoint)| endpoint.url())).unwrap_or_default();
        let node = Node {
            own_url,
            client,
            local: self.local,
            catalog: self.catalog,
            catalog_scrub: self.catalog_scrub,
            replace_disk: self.replace_disk,
            catalog_reads: 0.into(),
            held: BufferMemory::new(self.held_memory_bytes),
            decoding: BufferMemory::new(buffered::decoding_bytes(self.held_memory_bytes)),
            slots: Slots::new(max_requests, max_connections),
            state: Mutex::default(),
            bucket_figures: BucketFigures::default(),
            traffic: Traffic::default(),
            audit: self.audit,
            proxies: self.proxies,
            encryption: self.encryption,
            settings_have_changed: AtomicBool::new(false),
            copy_needs_other_secret: false.into(),
            sealer: secret.clone().map(KeySealer::new),
            external_cas: self.external_cas,
            providers: self.providers,
            targets: self.targets,
            links: targets::Links::default(),
            default_undo: self.default_undo,
            admin_turn: Arc::default(),
        };
        let (engine, bus_work) = Engine::new(machine, node, Arc::clone(&self.executor), &*self.bus);
        let auth = Arc::new(Auth::new(Arc::clone(&engine), root.clone(), self.is_key_required || is_shared));
        Ok(ApiServer {
            engine,
            listener,
            address,
            unlisted: s3.is_none().then(|| unlisted(address, root.clone())).flatten(),
            s3,
            console,
            website,
            auth,
            secret,
            clients_wait: self.clients_wait,
            applied: None,
            tls: self.tls,
            limits: self.limits,
            executor: self.executor,
            workers: self.workers,
            bus_work,
        })
    }
}

impl ApiServer {
    /// Creates a builder for a server that will listen on `listen` and receive the heartbeats of data servers over
    /// `bus`.
    #[must_use]
    pub fn builder(listen: SocketAddr, bus: Arc<dyn Bus>) -> ApiServerBuilder {
        ApiServerBuilder {
            listen,
            bus,
            credentials: None,
            tls: None,
            trust: None,
            config: ApiConfig::default(),
            limits: Limits::default(),
            executor: Arc::new(Executor::new()),
            workers: None,
            catalog: None,
            s3: None,
            console: None,
            website: None,
            root: None,
            settings_key: None,
            reserved: Vec::new(),
            clients_wait: Duration::ZERO,
            is_alone: false,
            is_key_required: false,
            audit: None,
            proxies: TrustedProxies::default(),
            encryption: None,
            held_memory_bytes: buffered::default_bytes(),
            directory: Directory::default(),
            local: LocalDisks::default(),
            expected_disks: Vec::new(),
            disk_set: None,
            catalog_scrub: None,
            replace_disk: None,
            external_cas: ExternalCas::default(),
            providers: Vec::new(),
            targets: Vec::new(),
            default_undo: Duration::ZERO,
        }
    }

    /// The address on which the server listens, with the actual port if port 0 was requested.
    #[must_use]
    pub const fn local_address(&self) -> SocketAddr {
        self.address
    }

    /// The address on which the server serves S3, if it does.
    #[must_use]
    pub fn s3_address(&self) -> Option<SocketAddr> {
        self.s3.as_ref().map(|(_, endpoint)| endpoint.address())
    }

    /// The address on which the server serves its console, if it does.
    #[must_use]
    pub fn console_address(&self) -> Option<SocketAddr> {
        self.console.as_ref().map(|(_, endpoint)| endpoint.listen)
    }

    /// The address of the websites, if they are served.
    #[must_use]
    pub fn website_address(&self) -> Option<SocketAddr> {
        self.website.as_ref().map(|(_, endpoint)| endpoint.listen)
    }

    /// Returns a handle that can be used to check the server while it runs.
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        Readiness { engine: Arc::clone(&self.engine) }
    }

    /// Returns a handle that tells if the server fails an assertion while it runs.
    #[must_use]
    pub fn liveness(&self) -> Liveness {
        self.engine.liveness().clone()
    }

    /// Ends the membership of a data server that is lost, as `lode forget --force` does. Its copies are replaced at once.
    pub fn forget(&self, server: ServerAddress) {
        self.engine.feed(ApiInput::Forget { server });
    }

    /// Returns the work that applies a declared state while the server runs. It tells the changes, or why the file does not fit
    /// the store. While the store is not ready, it tries again. [Clients wait](ApiServerBuilder::let_clients_wait) for it.
    #[doc(hidden)]
    pub fn apply(&mut self, declared: Declared) -> impl Future<Output = Result<Vec<String>, String>> + use<> {
        let (engine, auth, (running, applied)) =
            (Arc::clone(&self.engine), Arc::clone(&self.auth), smol::channel::bounded(1));
        self.applied = Some(applied);
        async move {
            let (_running, mut told) = (running, String::new());
            has_started(&engine, &auth).await;
            loop {
                match auth.service.apply(&declared).await {
                    Err(error) if error.status() >= 500 => {
                        if std::mem::replace(&mut told, error.message().to_owned()) != error.message() {
                            tracing::warn!(error = told, "the --apply file has not been applied yet");
                        }
                        Timer::after(Duration::from_secs(1)).await;
                    }
                    outcome => return outcome.map_err(|error| error.message().to_owned()),
                }
            }
        }
    }
}

/// An endpoint that does not listen. If the server has no root key, it gets one that nobody knows.
fn unlisted(address: SocketAddr, root: Option<RootKey>) -> Option<S3Endpoint> {
    root.or_else(|| RootKey::random().ok()).map(|root| S3Endpoint::new(address, root))
}

/// Ends when the server is ready, and has settled the writes that earlier runs left unfinished.
async fn has_started(engine: &Engine<Node>, auth: &Auth) {
    let is_starting =
        |machine: &Machine, now| machine.health(now, HealthCheck::Ready).is_err() || machine.is_settling_runs();
    while engine.driver.look(is_starting) {
        Timer::after(START_LOOK).await;
    }
    if engine.own.catalog.is_some() {
        auth.service.try_to_log_changes().await;
    }
}
