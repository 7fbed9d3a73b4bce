//! `lode dev`: a whole cluster in one process, for trying things out.

mod layout;
mod s3;

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_io::Timer;
use futures::future::{join, join_all};
use lode_core::auth::target::Target;
use lode_core::cluster::config::{ApiConfig, UpkeepConfig};
use lode_core::s3::proxy::TrustedProxies;
use lode_smol::api::{ApiServer, Readiness};
use lode_smol::base::shutdown::Shutdown;
use lode_smol::bus::{Bus, EmbeddedBus};
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::data::DataServer;
use lode_smol::node::audit::AuditLog;
use lode_smol::node::start::StartError;
use smol::future::or;

use self::layout::Layout;
use self::s3::S3;
use super::api::audit_log;
use crate::startup::args::{DevArgs, LogArgs};
use crate::startup::environment::Environment;
use crate::startup::failure::Failure;
use crate::startup::open_catalog::copies;
use crate::startup::output::print;
use crate::startup::serve::{Process, rabbit, resolve, start_failed};
use crate::startup::{encryption_key, open_catalog};
use crate::startup::{providers, targets};

/// Longest time that data servers wait for all API servers to be on the bus, and that `ready` waits for all API servers
/// to know all data servers. On the bus inside the process both take a few milliseconds.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Pause between two looks at the servers. It doubles each time, from the first of these to the last.
const FIRST_LOOK: Duration = Duration::from_millis(2);
const LAST_LOOK: Duration = Duration::from_millis(250);

/// Runs the cluster until a signal stops it.
pub(crate) fn run(args: &DevArgs) -> Result<(), Failure> {
    let (bus, bus_name): (Arc<dyn Bus>, _) = match args.bus.as_deref() {
        None => (Arc::new(EmbeddedBus::new()), "inside this process".to_owned()),
        Some(url) => rabbit(Some(url)).map(|(bus, url)| (bus, url.to_string()))?,
    };
    let log = LogArgs { log_level: args.log_level, log_format: args.log_format };
    let upkeep = Some(UpkeepConfig::default().with_lifecycle_day(*args.lifecycle_day));
    let config = ApiConfig { copies: copies(args.copies)?, upkeep, ..ApiConfig::default() };
    let process = Process::prepare(log, args.threads.threads)?;
    let layout = Layout::new(args);
    let introduction = layout.introduction(&bus_name);
    let catalog = open(&layout)?;
    let tls = args.tls.read()?;
    let encryption_keys = encryption_key::of_server(&args.encryption_key)?;
    encryption_key::log(&args.encryption_key);
    let prepare = |_| S3::prepare(&layout, tls, args.s3_region.clone(), args.cors.origins.clone(), encryption_keys);
    let mut s3 = catalog.as_ref().map(prepare).transpose()?;
    if let Some(address) = &args.website_address {
        let no_catalog = || Failure::Usage("--website-address needs a catalog, but --catalog is none".to_owned());
        s3.as_mut().ok_or_else(no_catalog)?.website_address = Some(resolve(address, "--website-address")?);
    }
    if let Some(catalog) = &catalog {
        smol::block_on(s3::create_buckets(&**catalog, &args.buckets))?;
    }
    let audit = args.audit_log.as_deref().map(audit_log).transpose()?;
    let proxies = args.proxies.trusted();
    let cluster =
        Cluster::build(&layout, &bus, catalog.as_ref().zip(s3.as_ref()), &config, audit.as_ref(), &proxies, &process)?;
    print(&introduction)?;
    print(&s3.map(|s3| s3.introduction()).unwrap_or_default())?;
    let ended = smol::block_on(cluster.run(process.shutdown));
    if let Some(catalog) = catalog {
        catalog.close();
    }
    if let Some(audit) = audit {
        audit.flush();
    }
    ended
}

/// Opens the catalog for all API servers, and creates the folder, in which its file and the key for S3 are.
fn open(layout: &Layout) -> Result<Option<Arc<dyn Catalog>>, Failure> {
    if *layout.catalog() != CatalogUrl::None {
        let failed = |error| Failure::Local { action: "create the directory", path: layout.root().to_owned(), error };
        std::fs::create_dir_all(layout.root()).map_err(failed)?;
    }
    open_catalog::open(layout.catalog())
}

/// Servers that listen but do not run yet.
struct Cluster {
    apis: Vec<ApiServer>,
    datas: Vec<DataServer>,
}

impl Cluster {
    fn build(
        layout: &Layout,
        bus: &Arc<dyn Bus>,
        catalog: Option<(&Arc<dyn Catalog>, &S3)>,
        config: &ApiConfig,
        audit: Option<&Arc<AuditLog>>,
        proxies: &TrustedProxies,
        process: &Process,
    ) -> Result<Self, Failure> {
        let workers = || Arc::clone(&process.workers);
        let providers = providers::of(&Environment::of_process())?;
        providers::log(&providers);
        let targets = targets::logged(&Target::from_variables(Environment::of_process().iter()));
        let mut s3_addresses = layout.s3();
        let mut console = catalog.and_then(|(_, s3)| s3.console());
        let mut website = catalog.and_then(|(_, s3)| s3.website());
        let api = |address| {
            let mut api = ApiServer::builder(address, Arc::clone(bus)).config(config.clone()).workers(workers());
            api = api.trusted_proxies(proxies.clone()).providers(providers.clone()).targets(targets.clone());
            if let Some((endpoint, key)) = console.take() {
                api = api.console(endpoint).root_key(key);
            }
            if let Some(endpoint) = website.take() {
                api = api.website(endpoint);
            }
            if let Some(audit) = audit {
                api = api.audit_log(Arc::clone(audit));
            }
            if let Some((catalog, s3)) = catalog {
                api = api.catalog(Arc::clone(catalog));
                if let Some(keys) = s3.encryption_keys() {
                    api = api.encryption_keys(keys);
                }
                if let Some(endpoint) = s3_addresses.next().and_then(|address| s3.endpoint(address)) {
                    api = api.s3(endpoint);
                }
            }
            api.build()
        };
        let data = |(address, root)| DataServer::builder(address, root, Arc::clone(bus)).workers(workers()).build();
        let apis = layout.apis().map(api).collect::<Result<_, _>>().map_err(explain)?;
        let datas = layout.datas().map(data).collect::<Result<_, _>>().map_err(explain)?;
        Ok(Self { apis, datas })
    }

    async fn run(self, shutdown: Shutdown) -> Result<(), Failure> {
        let Self { apis, datas } = self;
        let readiness: Vec<Readiness> = apis.iter().map(ApiServer::readiness).collect();
        let count = datas.len();
        // Data servers stop last: API servers need them to complete their requests and to copy the settings.
        let (stop_datas, apis_have_stopped) = Shutdown::new();
        let apis = async {
            join_all(apis.into_iter().map(|api| api.run(shutdown.clone()))).await;
            stop_datas.request();
        };
        let rest = async {
            // Otherwise an API server could miss the first heartbeats, and the next ones come five seconds later.
            or(until(&readiness, Some(TIMEOUT), Readiness::bus_is_up), shutdown.requested()).await;
            let datas = join_all(datas.into_iter().map(|data| data.run(apis_have_stopped.clone())));
            let announced = or(announce(&readiness, count), async {
                shutdown.requested().await;
                Ok(())
            });
            join(datas, announced).await.1
        };
        join(apis, rest).await.1
    }
}

/// Prints `ready` as soon as a PUT would succeed.
async fn announce(readiness: &[Readiness], data_servers: usize) -> Result<(), Failure> {
    until(readiness, Some(TIMEOUT), |api| api.is_ready() && api.data_servers() >= data_servers).await;
    until(readiness, None, Readiness::is_ready).await;
    print("ready\n")
}

/// Waits until `holds` is true for all API servers, at most for `timeout`.
async fn until(readiness: &[Readiness], timeout: Option<Duration>, holds: impl Fn(&Readiness) -> bool) {
    let began = Instant::now();
    let mut pause = FIRST_LOOK;
    while !readiness.iter().all(&holds) && timeout.is_none_or(|timeout| began.elapsed() < timeout) {
        Timer::after(pause).await;
        pause = (pause * 2).min(LAST_LOOK);
    }
}

fn explain(error: StartError) -> Failure {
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
