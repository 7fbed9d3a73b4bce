//! `lode server`: an API server and a data server for each folder, in one process.
//!
//! A start has three parts. It first takes its ports and looks at its folders, which changes nothing. Then it starts the
//! disks and makes the catalog fit them. Only then does the API server answer.

mod announcement;
mod bucket_folders;
mod buckets;
mod certificates;
mod disk_file;
mod disks;
mod folder;
mod kept_key;
mod litter;
mod minio;
mod new_disks;
mod pattern;
mod peers;
mod ports;
mod recovery;
mod redundancy;
mod settings;
mod store;
mod survey;
mod systemd;
mod watchdog;

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use async_io::Timer;
use futures::FutureExt as _;
use futures::future::{join, join4};
use lode_core::cluster::config::ApiConfig;
use lode_core::cluster::wire::DiskOwner;
use lode_core::redundancy::erasure::Redundancy;
use lode_smol::api::s3::S3Endpoint;
use lode_smol::api::{ApiServer, ApiServerBuilder, Readiness};
use lode_smol::catalog::root_key::RootKey;
use lode_smol::data::Disks;
use lode_smol::node::audit::AuditLog;
use lode_smol::recovery::owner_of_new_disks;
use smol::future::or;

use self::announcement::Announcement;
use self::bucket_folders::BucketFolders;
use self::disks::RunningDisks;
use self::kept_key::Root;
use self::new_disks::Replacer;
use self::ports::Ports;
use self::settings::{Settings, data_config};
use self::store::Store;
use self::watchdog::Watchdog;
use super::api::{audit_log, console_endpoint, website_endpoint};
use crate::startup::args::{LogArgs, ServerArgs};
use crate::startup::container::RunningServer;
use crate::startup::failure::Failure;
use crate::startup::log::LogFormat;
use crate::startup::open_catalog::Opened;
use crate::startup::serve::{Process, start_failed};
use crate::startup::{declared_file, open_catalog};

/// How long the start message waits for a server that takes objects. One that is full, or alone in its cluster, never does.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Scripts begin as soon as a health check answers, so none may answer before requests succeed.
const CLIENTS_WAIT: Duration = Duration::from_secs(10);

const LOOK_EVERY: Duration = Duration::from_millis(5);

/// A store whose disks run, and whose catalog fits them.
struct Started {
    store: Store,
    disks: RunningDisks,
    catalog: Opened,
    /// `None` with a shared catalog.
    watchdog: Option<Arc<Watchdog>>,
    /// The setting of the whole store.
    redundancy: Option<Redundancy>,
    root: Root,
    folders: Arc<BucketFolders>,
    audit: Option<Arc<AuditLog>>,
}

/// Runs the server until a signal stops it.
pub(crate) fn run(args: &ServerArgs) -> Result<(), Failure> {
    let settings = Settings::of(args)?;
    let log = LogArgs { log_format: if args.json { LogFormat::Json } else { args.log.log_format }, ..args.log };
    let process = Process::prepare(log, args.threads.threads)?;
    let ports = Ports::reserve(&settings)?;
    let _published = RunningServer {
        s3: ports.s3.address(),
        console: ports.console.address(),
        reads_files: !settings.leftovers.is_any_withheld,
    }
    .publish();
    let disks = disks::bind(args, &settings, &process)?;
    let Some(started) = ports.while_starting(&settings, || start(args, &settings, disks, &process))? else {
        return Ok(());
    };
    let announcement = Announcement::new(args, &settings, &ports, &started);
    let server = api_server(args, &settings, ports, &started, &process);
    let Started { mut store, disks, catalog, watchdog, audit, folders, .. } = started;
    let (replaced, dirs) = (store.set.replaced.clone(), store.dirs());
    replaced
        .iter()
        .for_each(|disk| tracing::warn!("{} was replaced by a new disk, which is being filled", store.name(*disk)));
    store.finish_start(disks.client())?;
    let replacer = Arc::new(Replacer::new(store, &disks, data_config(args)));
    let asked = Arc::clone(&replacer);
    let mut server = server
        .replace_disk(move |disk| asked.replace(disk).map_err(|failure| failure.to_string()))
        .build()
        .map_err(start_failed)?;
    replaced.into_iter().for_each(|disk| server.forget(disk.into()));

    let (readiness, shared) = (server.readiness(), settings.cluster.as_ref().and(catalog.catalog.clone()));
    let applying = settings.declared.clone().map(|declared| server.apply(declared));
    let applied = async {
        let Some((file, applying)) = args.apply.as_ref().zip(applying) else { return Ok(()) };
        applying.await?.iter().for_each(|change| tracing::info!(file = %file.display(), change, "applied"));
        Ok::<_, String>(())
    }
    .shared();
    let catalog_of_folders = catalog.catalog.clone();
    let beside = async {
        let buckets = async {
            let Some(catalog) = &shared else { return };
            while buckets::create(&**catalog, &settings.buckets).await.is_err() {
                Timer::after(Duration::from_secs(1)).await;
            }
        }
        .shared();
        let announce = async {
            let ready = join(buckets.clone(), applied.clone()).then(|_| until_ready(&readiness, dirs.len()));
            or(ready, Timer::after(TIMEOUT).map(drop)).await;
            catalog_of_folders.iter().for_each(|catalog| folders.watch(catalog, &readiness));
            announcement.make();
        };
        let peers =
            async { if shared.is_some() { peers::remember(&dirs, disks.directory()).await } else { pending().await } };
        let damage = async {
            let Some(watchdog) = &watchdog else { return };
            watchdog.await_contradiction(&readiness).await;
        };
        join4(buckets.clone(), announce, peers, join(replacer.await_filling(&readiness), damage)).await;
    };
    let stopping = async {
        or(process.shutdown.requested(), beside).await;
        systemd::stopping();
        pending().await
    };
    let refused = async {
        if applied.clone().await.is_ok() {
            pending::<()>().await;
        }
    };
    let closing = catalog.catalog.clone();
    let ended = smol::block_on(catalog.beside(or(or(refused, stopping), server.run(process.shutdown.clone()))));
    // The disks stop last: the API server needs them to complete its requests and to copy the settings.
    disks.stop();
    closing.iter().for_each(|catalog| catalog.close());
    audit.iter().for_each(|audit| audit.flush());
    ended?;
    if let Some((file, Err(mistake))) = args.apply.as_ref().zip(applied.peek()) {
        return Err(declared_file::not_applied(file, mistake));
    }
    let Some(mut store) = replacer.store() else { return Ok(()) };
    recovery::leave_drained_disk(&mut store)?;
    store.finish_run(|disk| readiness.is_forgotten(disk))
}

/// `None` if a signal has interrupted it.
fn start(
    args: &ServerArgs,
    settings: &Settings,
    mut disks: Disks,
    process: &Process,
) -> Result<Option<Started>, Failure> {
    let mut store = Store::plan(survey::all(&settings.folders)?, settings.cluster.is_some())?;
    settings.redundancy.check(&store)?;
    settings.leftovers.check(&store.dirs(), settings.encrypts_all())?;
    new_disks::admit(&store, terms(args, settings, &store))?;
    let shared = settings.cluster.as_ref().map(|cluster| open_catalog::open_or_await(&cluster.catalog)).transpose()?;
    if let Some((id, catalog)) = store.moved_catalog.zip(shared.as_ref().and_then(|shared| shared.catalog.as_deref())) {
        smol::block_on(recovery::assert_moved_to(catalog, id))?;
    }
    if let Some(catalog) = shared.as_ref().and_then(|shared| shared.catalog.as_deref()) {
        // No other store on the bus gets the chance to claim them.
        let id = smol::block_on(owner_of_new_disks(catalog));
        disks.set_owner(id.map_or(DiskOwner::Nobody, DiskOwner::Store));
    }
    let audit = args.audit_log.as_deref().map(audit_log).transpose()?;
    store.create_disks()?;
    settings.leftovers.mark(&store.dirs(), settings.encrypts_all());
    let folders = BucketFolders::of(&store, settings.default_undo);
    settings.log(args);
    let disks = RunningDisks::start(disks, &mut store, args, settings)?;
    smol::block_on(store.drop_forgotten(disks.client()));
    let (catalog, watchdog) = match shared {
        Some(shared) => (shared, None),
        None => {
            let stopped = process.shutdown.requested().map(|()| None);
            let own = smol::block_on(or(stopped, own_catalog(args, settings, &mut store, &disks, process).map(Some)));
            let Some(own) = own else { return Ok(None) };
            own?
        }
    };
    if let Some(catalog) =
        catalog.catalog.as_deref().filter(|_| settings.cluster.is_none() && store.set.takes_writes(&store.working()))
    {
        smol::block_on(folders.create(catalog));
    }
    // A recovery of the catalog may have taken hours.
    store.check_identities()?;
    let root = kept_key::settle(&mut store, settings.root.clone())?;
    let redundancy =
        catalog.catalog.as_deref().and_then(|catalog| smol::block_on(settings.redundancy.compare(&store, catalog)));
    Ok(Some(Started { store, disks, catalog, watchdog, redundancy, root, folders, audit }))
}

/// Opens the catalog on the store's own disks, gives it the wanted buckets, and has it watched.
async fn own_catalog(
    args: &ServerArgs,
    settings: &Settings,
    store: &mut Store,
    disks: &RunningDisks,
    process: &Process,
) -> Result<(Opened, Option<Arc<Watchdog>>), Failure> {
    let catalog = recovery::recover(store, disks.client(), terms(args, settings, store), &settings.buckets).await?;
    let watchdog = store.home().map(|home| {
        let (place, scrub_every) =
            ((home.dir.clone(), disks.watch(home.id)), data_config(args)(home.dir.space()).scrub_every);
        let watchdog = Arc::new(Watchdog::new(Arc::clone(&catalog), place, scrub_every, store.disks.len() > 1));
        let (running, shutdown) = (Arc::clone(&watchdog), process.shutdown.clone());
        std::thread::spawn(move || running.run(&shutdown));
        watchdog
    });
    Ok((Opened::of(catalog), watchdog))
}

fn terms(args: &ServerArgs, settings: &Settings, store: &Store) -> recovery::Terms {
    let may_lack_objects = args.disks.recover_without_missing_disks;
    recovery::Terms { copies: settings.copies(store), wish: settings.redundancy, may_lack_objects }
}

fn api_server(
    args: &ServerArgs,
    settings: &Settings,
    ports: Ports,
    Started { store, disks, catalog, watchdog, root, audit, .. }: &Started,
    process: &Process,
) -> ApiServerBuilder {
    let console_address = ports.console.address();
    let mut server = ApiServer::builder(console_address, Arc::clone(&settings.bus))
        .config(ApiConfig { copies: settings.copies(store), ..settings.config.clone() })
        .limits(args.bounds.limits())
        .workers(Arc::clone(&process.workers))
        .trusted_proxies(args.proxies.trusted())
        .cluster_key(settings.credentials.clone())
        .directory(disks.directory().clone())
        .local_disks(disks.local().clone())
        .disk_set(store.set.clone())
        .external_cas(args.tls.certs_dir.as_ref().map(|directory| directory.join("CAs")))
        .providers(settings.providers.clone())
        .targets(crate::startup::targets::logged(&settings.targets))
        .default_undo(settings.default_undo)
        .require_key()
        .let_clients_wait(CLIENTS_WAIT)
        .s3(s3_endpoint(settings, &ports, &root.key))
        .reserved_port(ports.s3)
        .reserved_port(ports.console);
    if let Some(memory) = args.held_memory {
        server = server.held_memory(memory.as_u64());
    }
    for (disk, place) in store.set.disks.iter().filter(|(disk, _)| !store.set.replaced.contains(disk)) {
        server = server.expect_disk(*disk, place.folder.as_ref());
    }
    if let Some(port) = ports.website {
        server = server.website(website_endpoint(port.address(), settings.tls.clone())).reserved_port(port);
    }
    if settings.has_console {
        server = server.console(console_endpoint(console_address, settings.s3_url.clone()));
    }
    if settings.cluster.is_none() {
        server = server.settings_key(store.settings_key.clone()).alone();
    }
    if let Some(catalog) = &catalog.catalog {
        server = server.catalog(Arc::clone(catalog));
    }
    if let Some(watchdog) = watchdog.clone() {
        server = server.catalog_scrub(move |begins| watchdog.scrub(begins));
    }
    if let Some(tls) = &settings.console_tls {
        server = server.tls(tls.clone());
    }
    if let Some(trust) = &args.tls.ca {
        server = server.data_servers_with_tls(trust.clone());
    }
    if let Some(keys) = &settings.encryption_keys {
        server = server.encryption_keys(Arc::clone(keys));
    }
    if let Some(audit) = audit {
        server = server.audit_log(Arc::clone(audit));
    }
    server
}

fn s3_endpoint(settings: &Settings, ports: &Ports, root: &RootKey) -> S3Endpoint {
    let mut endpoint = S3Endpoint::new(ports.s3.address(), root.clone())
        .cors_origins(settings.cors.clone())
        .lead_browsers_to(ports.console_place(settings))
        .hide_unused_objects_bucket();
    if let Some(tls) = &settings.tls {
        endpoint = endpoint.speaking(tls.clone());
    }
    if let Some(region) = &settings.region {
        endpoint = endpoint.region(region.clone());
    }
    settings.domains.iter().fold(endpoint, |endpoint, domain| endpoint.domain(domain))
}

async fn until_ready(readiness: &Readiness, disks: usize) {
    while !(readiness.is_ready() && readiness.data_servers() >= disks) {
        Timer::after(LOOK_EVERY).await;
    }
}
