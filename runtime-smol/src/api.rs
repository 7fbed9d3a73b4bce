//! The API server. It serves clients over HTTP and talks to data servers over the bus and HTTP. The core's state
//! machine makes the decisions.
//!
//! This file defines [`ApiServer`]. `builder.rs` configures and assembles one, and `run.rs` runs it.
//!
//! This layer may use all others, except `embedded`.

mod activity;
mod apply;
mod ask;
mod auth;
mod awaiting;
mod bucket_figures;
mod buckets;
mod buffered;
mod builder;
#[doc(hidden)]
pub mod catalog_copies;
mod change_log;
mod check_in;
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
mod listeners;
mod listing;
mod maintenance;
mod members;
mod minio_metrics;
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
mod standbys;
mod targets;
mod uncatalogued;
mod undo_windows;
mod upkeep;
mod upload;
mod versions;
mod website;

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use lode_core::api_server::messages::ApiInput;
use lode_core::base::address::ServerAddress;
use smol::{Async, Executor};

pub use self::builder::ApiServerBuilder;
pub use self::console::ConsoleEndpoint;
pub use self::readiness::Readiness;
#[doc(hidden)]
pub use self::redundancy::json as redundancy_json;
pub use self::website::WebsiteEndpoint;

use self::auth::Auth;
use self::listeners::{BoundConsole, BoundEndpoint};
use self::node::Node;
use crate::api::s3::S3Endpoint;
use crate::base::liveness::Liveness;
use crate::base::workers::Workers;
use crate::catalog::settings::Secret;
use crate::http::server::Limits;
use crate::node::data_client::failure;
use crate::node::engine::Engine;
use crate::tls::ServerTls;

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
    /// The socket of the HTTP API.
    listener: Async<TcpListener>,
    address: SocketAddr,
    s3: Option<BoundEndpoint<S3Endpoint>>,
    /// If the server has no address for S3, these settings apply to the S3 requests that the HTTP API receives.
    unlisted: Option<S3Endpoint>,
    console: Option<BoundConsole>,
    website: Option<BoundEndpoint<WebsiteEndpoint>>,
    auth: Arc<Auth>,
    /// Encrypts the copy of the access keys and settings on the data servers.
    secret: Option<Secret>,
    /// See [`ApiServerBuilder::let_clients_wait`].
    clients_wait: Duration,
    /// This channel closes when the work of [`apply`](Self::apply) ends. Clients wait for that, too.
    applied: Option<smol::channel::Receiver<()>>,
    tls: Option<ServerTls>,
    limits: Limits,
    executor: Arc<Executor<'static>>,
    workers: Option<Arc<Workers>>,
    bus_work: BoxFuture<'static, ()>,
}

impl ApiServer {
    /// The address on which the server listens, with the actual port if port 0 was requested.
    #[must_use]
    pub const fn local_address(&self) -> SocketAddr {
        self.address
    }

    /// The address on which the server serves S3, if it does.
    #[must_use]
    pub fn s3_address(&self) -> Option<SocketAddr> {
        self.s3.as_ref().map(|s3| s3.endpoint.address())
    }

    /// The address on which the server serves its console, if it does.
    #[must_use]
    pub fn console_address(&self) -> Option<SocketAddr> {
        self.console.as_ref().map(|console| console.endpoint.listen)
    }

    /// The address of the websites, if they are served.
    #[must_use]
    pub fn website_address(&self) -> Option<SocketAddr> {
        self.website.as_ref().map(|website| website.endpoint.listen)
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
}
