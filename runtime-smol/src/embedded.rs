//! A whole S3 store inside your own program or test.
//!
//! This is the top layer of the library, and may use all others.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use lode_core::base::address::DiskId;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{BucketRequest, Request};
use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};
use lode_core::cluster::config::{ApiConfig, DataConfig};
use lode_core::object::Bucket;
use lode_core::redundancy::copies::Copies;

use crate::api::ApiServer;
use crate::api::s3::S3Endpoint;
use crate::base::liveness::Liveness;
use crate::base::shutdown::{Shutdown, ShutdownTrigger};
use crate::bus::EmbeddedBus;
use crate::catalog::Catalog;
use crate::catalog::root_key::RootKey;
use crate::catalog::sqlite::{OpenError, SqliteCatalog};
use crate::data::Disks;
use crate::http::cluster_key::{Credentials, random_secret};
use crate::node::start::StartError;

/// With port 0, the operating system chooses a free port.
const FREE_LOOPBACK_PORT: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0));

/// The catalog records this ID as the location of each object, so it must never change. It need not be unique, because
/// the disk is alone on its bus.
const DISK: DiskId = DiskId::new(1);

/// How long the first requests wait for the servers to become ready. After that, they get status 503 with the reason.
const START_LIMIT: Duration = Duration::from_secs(60);

/// The usual stack size of a main thread, on which `lode server` runs the same code.
const STACK_BYTES: usize = 8 << 20;

/// An S3 store that runs in this process: one API server, one data server and an SQLite catalog.
///
/// The store has its own threads, so your program may use any async runtime, or none. Dropping the store stops it. That
/// blocks until the current requests are complete and the files are closed. A stalled client delays it by up to a minute.
///
/// ```
/// use lode_smol::embedded::EmbeddedStore;
///
/// let directory = tempfile::tempdir()?;
/// let store = EmbeddedStore::builder(directory.path()).bucket("photos".parse()?).start()?;
/// // Give `store.url()`, `store.access_key()` and `store.secret_key()` to an S3 client.
/// assert!(store.url().starts_with("http://127.0.0.1:"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Limits
///
/// Objects are durable, but each has only one copy, and a lost catalog is not recovered automatically. The store has no
/// TLS and no console. Its directory is not interchangeable with one of `lode server`. If you need more, combine
/// [`ApiServer`] and [`Disks`] yourself.
#[derive(Debug)]
#[must_use = "the store stops when it is dropped"]
pub struct EmbeddedStore {
    address: SocketAddr,
    root_key: RootKey,
    liveness: Liveness,
    stop: ShutdownTrigger,
    /// `None` only while the store is being dropped.
    thread: Option<JoinHandle<()>>,
}

/// The settings of an [`EmbeddedStore`].
#[derive(Debug, Clone)]
pub struct EmbeddedStoreBuilder {
    directory: PathBuf,
    listen: SocketAddr,
    root_key: Option<RootKey>,
    buckets: Vec<Bucket>,
}

/// Why an [`EmbeddedStore`] cannot start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EmbeddedStoreError {
    /// The address or the directory cannot be used, for example because another store uses it.
    #[error(transparent)]
    Server(#[from] StartError),
    /// The catalog cannot be opened.
    #[error(transparent)]
    Catalog(#[from] OpenError),
    /// A bucket cannot be created.
    #[error("cannot create the bucket {bucket}: {error}")]
    Bucket {
        /// The name of the bucket.
        bucket: Bucket,
        /// The error of the catalog.
        error: CatalogFailure,
    },
    /// The operating system provides no random bytes, or no thread.
    #[error("cannot generate a key or start a thread: {0}")]
    System(#[from] io::Error),
}

impl EmbeddedStore {
    /// Creates a builder for a store that keeps its files in `directory`. A missing directory is created at the start.
    /// If an earlier store has used the directory, its buckets and objects are served again.
    #[must_use]
    pub fn builder(directory: impl Into<PathBuf>) -> EmbeddedStoreBuilder {
        EmbeddedStoreBuilder {
            directory: directory.into(),
            listen: FREE_LOOPBACK_PORT,
            root_key: None,
            buckets: Vec::new(),
        }
    }

    /// The address on which S3 is served, with the actual port.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The endpoint URL, such as `http://127.0.0.1:40123`. Clients must use path-style requests, and may sign them for
    /// any region.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The ID of the root access key, which has all permissions.
    #[must_use]
    pub fn access_key(&self) -> &str {
        self.root_key.access_key()
    }

    /// The secret of the root access key.
    #[must_use]
    pub fn secret_key(&self) -> &str {
        self.root_key.secret().expose()
    }

    /// Tells whether the API server has failed an assertion. If it has, drop the store and start a new one.
    #[must_use]
    pub const fn liveness(&self) -> &Liveness {
        &self.liveness
    }
}

impl Drop for EmbeddedStore {
    fn drop(&mut self) {
        self.stop.request();
        if let Some(thread) = self.thread.take() {
            // If the thread has panicked, the panic hook has already reported that.
            let _ = thread.join();
        }
    }
}

impl EmbeddedStoreBuilder {
    /// Serves S3 on this address, over plain HTTP. The default is a free port on 127.0.0.1.
    #[must_use]
    pub const fn listen(mut self, address: SocketAddr) -> Self {
        self.listen = address;
        self
    }

    /// Sets the root access key. By default, each start generates a random one.
    ///
    /// Set a key if you keep the directory. The store encrypts its backup copy of users and access keys with the root
    /// key, so a recovery of the catalog needs it.
    #[must_use]
    pub fn root_key(mut self, key: RootKey) -> Self {
        self.root_key = Some(key);
        self
    }

    /// Creates this bucket at the start, unless it exists. Call this once for each bucket.
    #[must_use]
    pub fn bucket(mut self, bucket: Bucket) -> Self {
        self.buckets.push(bucket);
        self
    }

    /// Opens the directory and starts the store. This blocks while it opens the files.
    ///
    /// Clients may connect as soon as this returns. Their first requests wait until the store is ready, for at most a
    /// minute.
    ///
    /// # Errors
    /// If the address or the directory is in use, or the files cannot be opened or written. Nothing keeps running then.
    pub fn start(self) -> Result<EmbeddedStore, EmbeddedStoreError> {
        let root_key = self.root_key.map_or_else(RootKey::random, Ok)?;
        let bus = Arc::new(EmbeddedBus::new());
        // The data server listens on a port, too. The cluster key keeps other processes from using it.
        let cluster_key = random_cluster_key()?;

        // Adding the disk creates and locks the directory. That must happen before the catalog is touched.
        let mut disks = Disks::builder(FREE_LOOPBACK_PORT, bus.clone(), cluster_key.clone()).bind()?;
        disks.add(DISK, self.directory.join("data"), &self.directory, DataConfig::default())?;

        let catalog = Arc::new(SqliteCatalog::open(&self.directory.join("catalog.db"))?);
        for bucket in self.buckets {
            let request = Request::Bucket(BucketRequest::Create { bucket: bucket.clone() });
            smol::block_on(catalog.execute(request)).map_err(|error| EmbeddedStoreError::Bucket { bucket, error })?;
        }

        let api = ApiServer::builder(FREE_LOOPBACK_PORT, bus)
            .config(ApiConfig { copies: Copies::Exactly(1), ..ApiConfig::default() })
            .catalog(catalog.clone())
            .alone()
            .cluster_key(cluster_key)
            .local_disks(disks.local())
            .require_key()
            .let_clients_wait(START_LIMIT)
            .s3(S3Endpoint::new(self.listen, root_key.clone()).hide_unused_objects_bucket())
            .build()?;
        let address = api.s3_address().unwrap_or(self.listen);
        let liveness = api.liveness();

        let (stop, shutdown) = Shutdown::new();
        let thread = thread::Builder::new().name("lode-embedded".to_owned()).stack_size(STACK_BYTES);
        let thread = thread.spawn(move || {
            smol::block_on(serve(api, disks, shutdown));
            catalog.close();
        })?;
        Ok(EmbeddedStore { address, root_key, liveness, stop, thread: Some(thread) })
    }
}

fn random_cluster_key() -> io::Result<Credentials> {
    let keys = ClusterKeys::new(ClusterKey::new(random_secret()?), None);
    Credentials::new(ClusterGuard::new(keys, KeyMode::Require))
}

/// Runs both servers until the shutdown. The disk stops last, because the API server needs it to complete its requests.
async fn serve(api: ApiServer, disks: Disks, shutdown: Shutdown) {
    let (stop_disks, api_has_stopped) = Shutdown::new();
    let run_api = async {
        Box::pin(api.run(shutdown)).await;
        stop_disks.request();
    };
    let run_disks = Box::pin(disks.run(api_has_stopped));
    futures::future::join(run_api, run_disks).await;
}
