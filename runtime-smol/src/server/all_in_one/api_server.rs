//! Configures the API server of `lode server`, from its settings and the store that has been started.

use std::sync::Arc;
use std::time::Duration;

use lode_core::cluster::config::ApiConfig;
use lode_core::s3::encryption::{AutoEncryption, OperatorKeys};
use lode_smol::api::s3::S3Endpoint;
use lode_smol::api::{ApiServer, ApiServerBuilder};
use lode_smol::catalog::root_key::RootKey;

use super::ports::Ports;
use super::settings::Settings;
use super::start::Started;
use super::store::MissingDisks;
use crate::server::shared::{console_endpoint, website_endpoint};
use crate::startup::args::ServerArgs;
use crate::startup::serve::Process;
use crate::startup::targets;

/// How long the first clients may have to wait. Scripts begin as soon as a health check answers, so none may answer before
/// requests succeed.
const CLIENTS_WAIT: Duration = Duration::from_secs(10);

/// The server that faces the clients.
pub(super) fn builder(
    args: &ServerArgs,
    settings: &Settings,
    mut ports: Ports,
    started: &Started,
    process: &Process,
) -> ApiServerBuilder {
    let console_address = ports.console.address();
    let website = ports.website.take();
    let mut s3 = s3_endpoint(settings, &ports, &started.root.key);
    if let Some(tls) = &settings.tls {
        s3 = s3.speaking(tls.clone());
    }
    let mut server = shared_builder(args, settings, ports, started, process).s3(s3).limits(args.bounds.limits());
    if let Some(port) = website {
        server = server.website(website_endpoint(port.address(), settings.tls.clone())).reserved_port(port);
    }
    if settings.has_console {
        server = server.console(console_endpoint(console_address, settings.s3_url.clone()));
    }
    if settings.cluster.is_some() {
        server = server.check_in();
    }
    if let Some(tls) = &settings.console_tls {
        server = server.tls(tls.clone());
    }
    if let Some(audit) = &started.audit {
        server = server.audit_log(Arc::clone(audit));
    }
    server
}

/// The server through which an adoption imports. It speaks plain HTTP on private ports, and other machines do not learn of it.
pub(super) fn builder_for_adoption(
    args: &ServerArgs,
    settings: &Settings,
    ports: Ports,
    started: &Started,
    process: &Process,
) -> ApiServerBuilder {
    let s3 = s3_endpoint(settings, &ports, &started.root.key);
    let server = shared_builder(args, settings, ports, started, process).s3(s3);
    match settings.encryption_keys.as_deref() {
        Some(keys) if keys.auto_encryption() == AutoEncryption::AsStored => server
            .encryption_keys(Arc::new(OperatorKeys::clone(keys).with_auto_encryption(AutoEncryption::AsStoredOrOff))),
        Some(_) | None => server,
    }
}

fn shared_builder(
    args: &ServerArgs,
    settings: &Settings,
    ports: Ports,
    started: &Started,
    process: &Process,
) -> ApiServerBuilder {
    let Started { store, disks, catalog, watchdog, .. } = started;
    // The HTTP API has no address of its own, and is served at the console's.
    let console_address = ports.console.address();
    let mut server = ApiServer::builder(console_address, Arc::clone(&settings.bus))
        .config(ApiConfig { copies: settings.copies(store), ..settings.config.clone() })
        .workers(Arc::clone(&process.workers))
        .trusted_proxies(args.proxies.trusted())
        .cluster_key(settings.credentials.clone())
        // This is the table of the disks' network addresses, and no directory of the file system.
        .directory(disks.directory().clone())
        .local_disks(disks.local().clone())
        .disk_set(store.set.clone())
        .external_cas(args.tls.certs_dir.as_ref().map(|directory| directory.join("CAs")))
        .providers(settings.providers.clone())
        .targets(targets::logged(&settings.targets))
        .default_undo(settings.default_undo)
        .require_key()
        .let_clients_wait(CLIENTS_WAIT)
        .reserved_port(ports.s3)
        .reserved_port(ports.console);
    if store.mirror.is_some() {
        server = server.mirrored_catalog();
    }
    if args.disks.read_only_without_missing_disks && store.may_be_outdated(MissingDisks::ReadOnly) {
        server = server.serve_old_state();
    }
    if let Some(memory) = args.held_memory {
        server = server.held_memory(memory.as_u64());
    }
    // An expected disk counts as gone until its first heartbeat, even if the catalog lists nothing on it.
    for (disk, place) in store.set.disks.iter().filter(|(disk, _)| !store.set.replaced.contains(disk)) {
        server = server.expect_disk(*disk, place.folder.as_ref());
    }
    if settings.cluster.is_none() {
        // The key opens the settings copy. `alone` says that no other API server uses the catalog, so this one need not wait
        // until the leases of its earlier runs expire.
        server = server.settings_key(store.settings_key.clone()).alone();
    }
    if let Some(catalog) = &catalog.catalog {
        server = server.catalog(Arc::clone(catalog));
    }
    if let Some(watchdog) = watchdog.clone() {
        // Each scrub also checks the catalog. `begins` is true to start that check, and false to ask for its progress.
        server = server.catalog_scrub(move |begins| watchdog.scrub(begins));
    }
    if let Some(trust) = &args.tls.ca {
        server = server.data_servers_with_tls(trust.clone());
    }
    if let Some(keys) = &settings.encryption_keys {
        server = server.encryption_keys(Arc::clone(keys));
    }
    server
}

fn s3_endpoint(settings: &Settings, ports: &Ports, root: &RootKey) -> S3Endpoint {
    let mut endpoint = S3Endpoint::new(ports.s3.address(), root.clone())
        .cors_origins(settings.cors.clone())
        .public_metrics(settings.public_metrics)
        .lead_browsers_to(ports.console_place(settings))
        .hide_unused_objects_bucket();
    if let Some(region) = &settings.region {
        endpoint = endpoint.region(region.clone());
    }
    for domain in &settings.domains {
        endpoint = endpoint.domain(domain);
    }
    endpoint
}
