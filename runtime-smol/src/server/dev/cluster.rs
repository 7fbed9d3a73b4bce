//! Builds the servers of `lode dev`, and starts and stops them in the right order.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_io::Timer;
use futures::future::{join, join_all};
use lode_core::catalog::target::Target;
use lode_core::cluster::config::ApiConfig;
use lode_core::s3::proxy::TrustedProxies;
use lode_smol::api::{ApiServer, Readiness};
use lode_smol::base::shutdown::Shutdown;
use lode_smol::base::workers::Workers;
use lode_smol::bus::Bus;
use lode_smol::catalog::Catalog;
use lode_smol::data::DataServer;
use lode_smol::node::audit::AuditLog;
use lode_smol::node::start::StartError;
use smol::future::or;

use super::layout::Layout;
use super::s3::S3;
use crate::startup::environment::Environment;
use crate::startup::failure::Failure;
use crate::startup::output::print;
use crate::startup::serve::start_failed;
use crate::startup::{providers, targets};

/// How long the data servers wait for all API servers to be on the bus, and how long `ready` waits for all API servers to know
/// all data servers. With the built-in bus, both take a few milliseconds.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The pause between two checks of the servers. It doubles each time, up to the maximum.
const MIN_PAUSE: Duration = Duration::from_millis(2);
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// What the servers of the cluster have in common.
pub(super) struct ClusterSettings<'a> {
    pub(super) bus: Arc<dyn Bus>,
    pub(super) workers: Arc<Workers>,
    pub(super) config: ApiConfig,
    pub(super) proxies: TrustedProxies,
    pub(super) audit: Option<&'a Arc<AuditLog>>,
    /// This and `s3` are `None` with `--catalog none`.
    pub(super) catalog: Option<&'a Arc<dyn Catalog>>,
    pub(super) s3: Option<&'a S3>,
}

/// Servers that listen but do not run yet.
pub(super) struct Cluster {
    api_servers: Vec<ApiServer>,
    data_servers: Vec<DataServer>,
}

impl Cluster {
    pub(super) fn build(layout: &Layout, settings: &ClusterSettings<'_>) -> Result<Self, Failure> {
        let api_servers = build_api_servers(layout, settings)?;
        let mut data_servers = Vec::new();
        for place in layout.data_servers() {
            let server = DataServer::builder(place.address, place.root, Arc::clone(&settings.bus))
                .workers(Arc::clone(&settings.workers))
                .local_only();
            data_servers.push(server.build().map_err(explain_start_error)?);
        }
        Ok(Self { api_servers, data_servers })
    }

    /// Runs all servers until the shutdown.
    ///
    /// # Errors
    /// If `ready` could not be printed.
    pub(super) async fn run(self, shutdown: Shutdown) -> Result<(), Failure> {
        let Self { api_servers, data_servers } = self;
        let readiness: Vec<Readiness> = api_servers.iter().map(ApiServer::readiness).collect();
        let data_server_count = data_servers.len();
        // Data servers stop last: API servers need them to complete their requests and to copy the settings.
        let (stop_data_servers, data_shutdown) = Shutdown::new();
        let run_api_servers = async {
            join_all(api_servers.into_iter().map(|server| server.run(shutdown.clone()))).await;
            stop_data_servers.request();
        };
        let run_data_servers = async {
            // Without this wait, an API server could miss the first heartbeats, and the next ones come five seconds later.
            or(wait_for_all(&readiness, Some(TIMEOUT), Readiness::bus_is_up), shutdown.requested()).await;
            let running = join_all(data_servers.into_iter().map(|server| server.run(data_shutdown.clone())));
            let announcing = or(announce_ready(&readiness, data_server_count), async {
                shutdown.requested().await;
                Ok(())
            });
            let (_, announced) = join(running, announcing).await;
            announced
        };
        let ((), announced) = join(run_api_servers, run_data_servers).await;
        announced
    }
}

fn build_api_servers(layout: &Layout, settings: &ClusterSettings<'_>) -> Result<Vec<ApiServer>, Failure> {
    let providers = providers::from_environment(&Environment::of_process())?;
    providers::log(&providers);
    let targets = targets::logged(&Target::from_variables(Environment::of_process().iter()));
    let mut s3_addresses = layout.s3_addresses();
    let mut servers = Vec::new();
    for address in layout.api_addresses() {
        let mut server = ApiServer::builder(address, Arc::clone(&settings.bus))
            .config(settings.config.clone())
            .local_only()
            .siblings(layout.api_addresses().filter(|other| *other != address).collect())
            .workers(Arc::clone(&settings.workers))
            .trusted_proxies(settings.proxies.clone())
            .providers(providers.clone())
            .targets(targets.clone());
        if let Some(audit) = settings.audit {
            server = server.audit_log(Arc::clone(audit));
        }
        if let Some(catalog) = settings.catalog {
            server = server.catalog(Arc::clone(catalog));
        }
        if let Some(s3) = settings.s3 {
            // Only the first API server gets these.
            if servers.is_empty() {
                server = s3.add_console_and_websites(server);
            }
            server = s3.add_s3(server, s3_addresses.next());
        }
        servers.push(server.build().map_err(explain_start_error)?);
    }
    Ok(servers)
}

/// Prints `ready` as soon as a PUT would succeed.
async fn announce_ready(readiness: &[Readiness], data_servers: usize) -> Result<(), Failure> {
    wait_for_all(readiness, Some(TIMEOUT), |api| api.is_ready() && api.data_servers() >= data_servers).await;
    wait_for_all(readiness, None, Readiness::is_ready).await;
    print("ready\n")
}

/// Waits until `condition` is true for all API servers, but at most for `timeout`.
async fn wait_for_all(readiness: &[Readiness], timeout: Option<Duration>, condition: impl Fn(&Readiness) -> bool) {
    let began = Instant::now();
    let mut pause = MIN_PAUSE;
    while !readiness.iter().all(&condition) && timeout.is_none_or(|timeout| began.elapsed() < timeout) {
        Timer::after(pause).await;
        pause = (pause * 2).min(MAX_PAUSE);
    }
}

fn explain_start_error(error: StartError) -> Failure {
    match &error {
        StartError::Listen { address, error } if error.kind() == io::ErrorKind::AddrInUse => Failure::Start(format!(
            "port {} is in use, perhaps by another `lode dev`: stop that, or choose other ports with --port-base",
            address.port()
        )),
        StartError::Listen { .. }
        | StartError::Config(_)
        | StartError::NotReachable { .. }
        | StartError::Store(_)
        | StartError::SameDisk { .. } => start_failed(error),
    }
}
