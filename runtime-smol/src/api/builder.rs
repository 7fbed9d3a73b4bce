//! The options of an API server, and their defaults. `builder/build.rs` assembles the server from them.

mod build;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use lode_core::auth::openid::Provider;
use lode_core::base::address::DiskId;
use lode_core::catalog::target::Target;
use lode_core::cluster::config::ApiConfig;
use lode_core::cluster::wire::FolderName;
use lode_core::data_server::disk_set::DiskSet;
use lode_core::s3::encryption::OperatorKeys;
use lode_core::s3::proxy::TrustedProxies;
use smol::Executor;

use super::maintenance::CatalogScrub;
use super::s3::S3Endpoint;
use super::{ApiServer, ConsoleEndpoint, WebsiteEndpoint, buffered, node};
use crate::base::workers::Workers;
use crate::bus::Bus;
use crate::catalog::Catalog;
use crate::catalog::root_key::RootKey;
use crate::catalog::settings::SettingsKey;
use crate::data::LocalDisks;
use crate::http::client::Directory;
use crate::http::cluster_key::Credentials;
use crate::http::server::Limits;
use crate::node::audit::AuditLog;
use crate::node::start::ReservedPort;
use crate::tls::external::ExternalCas;
use crate::tls::{ServerTls, Trust};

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
    checks_in: bool,
    siblings: Vec<SocketAddr>,
    is_key_required: bool,
    is_local_only: bool,
    audit: Option<Arc<AuditLog>>,
    proxies: TrustedProxies,
    encryption: Option<Arc<OperatorKeys>>,
    held_memory_bytes: u64,
    directory: Directory,
    local: LocalDisks,
    expected_disks: Vec<(DiskId, FolderName)>,
    disk_set: Option<DiskSet>,
    is_catalog_mirrored: bool,
    serves_old_state: bool,
    catalog_scrub: Option<CatalogScrub>,
    replace_disk: Option<Arc<node::ReplaceDisk>>,
    erase_secrets: Option<Arc<node::EraseSecrets>>,
    external_cas: ExternalCas,
    providers: Vec<Provider>,
    targets: Vec<Target>,
    default_undo: Duration,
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
            checks_in: false,
            siblings: Vec::new(),
            is_key_required: false,
            is_local_only: false,
            audit: None,
            proxies: TrustedProxies::default(),
            encryption: None,
            held_memory_bytes: buffered::default_bytes(),
            directory: Directory::default(),
            local: LocalDisks::default(),
            expected_disks: Vec::new(),
            disk_set: None,
            is_catalog_mirrored: false,
            serves_old_state: false,
            catalog_scrub: None,
            replace_disk: None,
            erase_secrets: None,
            external_cas: ExternalCas::default(),
            providers: Vec::new(),
            targets: Vec::new(),
            default_undo: Duration::ZERO,
        }
    }
}

impl ApiServerBuilder {
    /// Sets time periods and limits. The defaults are those of the Go implementation that Lode began as a rewrite of. The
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

    /// Speaks TLS on the HTTP API. By default it speaks plain HTTP. [S3](S3Endpoint::tls) has a setting of its own.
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

    /// Sets a key that may do everything on the HTTP API, if this [requires a key](lode_core::routes::access). By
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

    /// Keeps the server in the catalog's roster, through which machines find each other and compare their settings. With
    /// [disks of its own](Self::local_disks), a new server then takes no writes until it has reached the store's other disks.
    #[doc(hidden)]
    #[must_use]
    pub const fn check_in(mut self) -> Self {
        self.checks_in = true;
        self
    }

    /// Names the other API servers that use the same catalog, for a server that does not [check in](Self::check_in). Traces then
    /// include their requests.
    #[doc(hidden)]
    #[must_use]
    pub fn siblings(mut self, addresses: Vec<SocketAddr>) -> Self {
        self.siblings = addresses;
        self
    }

    /// Takes over this port, if the HTTP API or the S3 endpoint has its address.
    #[must_use]
    pub fn reserved_port(mut self, port: ReservedPort) -> Self {
        self.reserved.push(port);
        self
    }

    /// Makes the HTTP API of this server always require a key, whatever the catalog says. By default, the catalog
    /// decides. Without a catalog, the [root key](Self::root_key) is the only one.
    #[must_use]
    pub const fn require_key(mut self) -> Self {
        self.is_key_required = true;
        self
    }

    /// For a server on the loopback interface that is open to its machine on purpose. Its HTTP API and console refuse requests for
    /// [other hosts](lode_core::http::loopback), and the store's status does not report it as open.
    #[must_use]
    pub const fn local_only(mut self) -> Self {
        self.is_local_only = true;
        self
    }

    /// Adds a line to this log for each request of a client to the HTTP API or the S3 API. Several servers may share
    /// the log.
    #[must_use]
    pub fn audit_log(mut self, log: Arc<AuditLog>) -> Self {
        self.audit = Some(log);
        self
    }

    /// Believes what these [proxies](lode_core::s3::proxy) say about their clients, on the HTTP API and the S3 API. By default
    /// none is believed, and a proxy counts as the client.
    #[must_use]
    pub fn trusted_proxies(mut self, proxies: TrustedProxies) -> Self {
        self.proxies = proxies;
        self
    }

    /// Encrypts objects with these keys: [all of them](OperatorKeys::with_auto_encryption) in a new store, and otherwise if clients
    /// or buckets ask for that. By default there are none, and such requests are refused. All API servers of a cluster need the
    /// same keys.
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

    /// Takes writes only with [enough of these disks](lode_core::api_server::ApiServer::on_disks).
    #[doc(hidden)]
    #[must_use]
    pub fn disk_set(mut self, set: DiskSet) -> Self {
        self.disk_set = Some(set);
        self
    }

    /// Says that the catalog of the [disk set](Self::disk_set) is mirrored, so that it depends on no single disk.
    #[doc(hidden)]
    #[must_use]
    pub const fn mirrored_catalog(mut self) -> Self {
        self.is_catalog_mirrored = true;
        self
    }

    /// Serves a catalog that may be out of date, [read-only](lode_core::api_server::ApiServer::serving_old_state).
    #[must_use]
    pub const fn serve_old_state(mut self) -> Self {
        self.serves_old_state = true;
        self
    }

    /// Includes the catalog in each scrub. The argument of `scrub` is true to begin a check, and false to ask for its progress.
    /// It returns whether the check is still running, or an error that describes the damage.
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

    /// Calls `erase` with each disk that an operator removes from the cluster, before the operator is answered. It may block. It
    /// returns anything that the operator should know, or else why the disk still holds secrets and what to do.
    #[must_use]
    pub fn erase_secrets(
        mut self,
        erase: impl Fn(DiskId) -> Result<Option<String>, String> + Send + Sync + 'static,
    ) -> Self {
        self.erase_secrets = Some(Arc::new(erase));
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

    /// Lets people sign in through these OpenID Connect providers.
    #[doc(hidden)]
    #[must_use]
    pub fn providers(mut self, providers: Vec<Provider>) -> Self {
        self.providers = providers;
        self
    }
}
