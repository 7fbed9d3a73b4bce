//! `lode api` runs one API server as a process.

use std::net::SocketAddr;
use std::sync::Arc;

use lode_core::catalog::query;
use lode_core::catalog::target::Target;
use lode_core::cluster::config::{ApiConfig, ConfigError, Timing};
use lode_smol::api::s3::S3Endpoint;
use lode_smol::api::{ApiServer, ApiServerBuilder};
use lode_smol::base::machine::Machine;
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::tls::ServerTls;

use super::closed;
use super::shared::{console_endpoint, open_audit_log, upkeep_config, website_endpoint};
use crate::startup::args::{ApiArgs, Interfaces, S3Args};
use crate::startup::environment::Environment;
use crate::startup::failure::Failure;
use crate::startup::open_catalog::copies;
use crate::startup::serve::{
    Process, is_loopback, listen, rabbit, resolve, start_failed, warn_if_open, warn_of_low_rates,
};
use crate::startup::{cluster_key, encryption_key, open_catalog, providers, root_key, secret_file, targets, tls};

/// There is no default catalog, because a cluster cannot change its kind of catalog later.
const NO_CATALOG: &str = "--catalog is missing. Set it, or LODE_CATALOG, to sqlite:PATH (versions and several copies, for \
     API servers on one machine), postgres://user:password@host:port/database (the same for API \
     servers on several machines) or none (one copy and no versions, for clusters with servers of the \
     Go implementation)";

/// Runs the server until a signal stops it.
pub(crate) fn run(args: &ApiArgs) -> Result<(), Failure> {
    let address = listen(args.listen.as_ref(), "127.0.0.1:7401")?;
    let (bus, url) = rabbit(args.bus.bus.as_deref())?;
    let catalog = required_catalog(args)?;
    let config = api_config(args)?;
    let tls = server_tls(args)?;
    let s3 = s3_endpoint(&args.s3, catalog, tls.as_ref())?;
    check_root_key_without_catalog(args, catalog)?;
    let credentials = cluster_key::of_server(&args.cluster_key)?;
    let encryption_keys = encryption_key::of_server(&args.encryption_key)?;
    // Data servers know the cluster key, so it must not also be an encryption key.
    encryption_key::assert_separate(encryption_keys.as_deref(), credentials.as_ref())?;
    let providers = providers::from_environment(&Environment::of_process())?;
    let Process { workers, shutdown } = Process::prepare(args.log, args.threads.threads)?;
    warn_of_low_rates(args.upkeep.repair_rate, None);
    providers::log(&providers);

    let mut server = ApiServer::builder(address, bus).config(config).limits(args.bounds.limits()).workers(workers);
    server = server
        .providers(providers)
        .targets(targets::logged(&Target::from_variables(Environment::of_process().iter())))
        .default_undo(args.s3.undo.default_undo);
    let has_catalog = *catalog != CatalogUrl::None;
    let is_closed_by_default = has_catalog && !args.unauthenticated.is_allowed;
    // This does not depend on the catalog's setting, which a restore or a fresh start would remove.
    if args.require_key || is_closed_by_default {
        server = server.require_key();
    }
    let mut has_root_key = s3.is_some();
    if let Some(endpoint) = s3 {
        server = server.s3(endpoint);
    } else {
        match root_key::of_environment() {
            Ok(Some(root)) => {
                has_root_key = true;
                server = server.root_key(root);
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(%error, "there is no root key"),
        }
    }
    let console_address =
        args.console_address.as_ref().map(|address| resolve(address, "--console-address")).transpose()?;
    // The console's address always requires an access key.
    let is_open = !has_catalog && !args.require_key && console_address != Some(address);
    if is_open && !is_loopback(address.ip()) && !args.unauthenticated.is_allowed {
        return Err(closed::api_server_beyond_loopback(address));
    }
    if let Some(address) = console_address {
        server = with_console(server, args, address, tls.as_ref());
    }
    if let Some(address) = &args.website_address {
        if !has_catalog {
            return Err(Failure::Usage("--website-address needs a catalog, but --catalog is none".to_owned()));
        }
        server = server.website(website_endpoint(resolve(address, "--website-address")?, tls.clone()));
    }
    // A console that shares the address of the HTTP API also shares its TLS setting.
    let http_api_wants_tls = args.tls.interfaces == Some(Interfaces::All) || console_address == Some(address);
    if http_api_wants_tls && let Some(tls) = &tls {
        server = server.tls(tls.clone());
    }
    if let Some(trust) = &args.tls.ca {
        server = server.data_servers_with_tls(trust.clone());
    }
    if let Some(credentials) = &credentials {
        server = server.cluster_key(credentials.clone());
    }
    if let Some(keys) = encryption_keys {
        server = server.encryption_keys(keys);
    }
    if let Some(memory) = args.held_memory {
        server = server.held_memory(memory.as_u64());
    }
    server = server.trusted_proxies(args.proxies.trusted());
    let audit = args.audit_log.as_deref().map(open_audit_log).transpose()?;
    if let Some(audit) = &audit {
        server = server.audit_log(Arc::clone(audit));
    }
    let needs_stored_requirement = is_closed_by_default && !has_root_key && !args.require_key;
    if needs_stored_requirement {
        closed::check_before_opening(catalog)?;
    }
    // A PostgreSQL server that cannot be reached yet is no error. `opened.beside` below keeps trying while the server runs.
    let opened = open_catalog::open_or_await(catalog)?;
    if let Some(catalog) = &opened.catalog {
        if needs_stored_requirement {
            closed::check_catalog_requires_key(&**catalog).inspect_err(|_| catalog.close())?;
        }
        server = server.catalog(Arc::clone(catalog)).check_in();
    }
    if args.require_key && !has_root_key {
        warn_if_nobody_has_a_key(opened.catalog.as_deref());
    }

    let server = server.build().map_err(start_failed)?;
    tracing::info!(address = %server.local_address(), bus = %url, %catalog, "starting an API server");
    cluster_key::log(&args.cluster_key, credentials.as_ref());
    encryption_key::log(&args.encryption_key);
    tls::log(tls.as_ref(), args.s3.tls.key());
    if let Some(warning) = args.s3.key_file.as_deref().and_then(|file| secret_file::exposed(file, "root key")) {
        tracing::warn!("{warning}");
    }
    let http_api_has_tls = http_api_wants_tls && tls.is_some();
    if args.s3.tls.is_given() && !has_further_address(args) && !http_api_has_tls {
        tracing::warn!("the certificate of --tls-cert is not used: add --tls-interfaces all for the HTTP API");
    }
    if is_open {
        // With a catalog, the server says this itself, unless the catalog says that a key is required.
        warn_if_open(server.local_address(), "--require-key");
    }

    let catalog = opened.catalog.clone();
    let ended = smol::block_on(opened.beside(server.run(shutdown)));
    if let Some(catalog) = catalog {
        catalog.close();
    }
    if let Some(audit) = audit {
        audit.flush();
    }
    ended
}

/// Refuses the options that require an access key if there can be none. Without a catalog, the root key is the only access key.
fn check_root_key_without_catalog(args: &ApiArgs, catalog: &CatalogUrl) -> Result<(), Failure> {
    let option = if args.require_key {
        "--require-key"
    } else if args.console_address.is_some() {
        "--console-address"
    } else {
        return Ok(());
    };
    if *catalog == CatalogUrl::None && root_key::of_environment()?.is_none() {
        return Err(Failure::Usage(format!(
            "{option} needs an access key that works without a catalog: set LODE_ROOT_KEY and LODE_ROOT_SECRET"
        )));
    }
    Ok(())
}

fn with_console(
    server: ApiServerBuilder,
    args: &ApiArgs,
    address: SocketAddr,
    tls: Option<&ServerTls>,
) -> ApiServerBuilder {
    let mut endpoint = console_endpoint(address, args.s3_url.clone());
    if let Some(tls) = tls {
        endpoint = endpoint.speaking(tls.clone());
    }
    server.console(endpoint)
}

/// Warns if the catalog has no access keys. A catalog that cannot be reached yet may have some, and causes no warning.
fn warn_if_nobody_has_a_key(catalog: Option<&dyn Catalog>) {
    let Some(catalog) = catalog else { return };
    if smol::block_on(catalog.query(query::access_keys(None))).is_ok_and(|keys| keys.is_empty()) {
        tracing::warn!(
            "--require-key is set, but the catalog has no access keys, and nobody can create the first one: restart this \
             server with LODE_ROOT_KEY and LODE_ROOT_SECRET, or import the access keys with `lode catalog import-settings`"
        );
    }
}

/// Whether there is an address besides `--listen`. Such addresses use TLS whenever there is a certificate.
const fn has_further_address(args: &ApiArgs) -> bool {
    args.s3.listen.is_some() || args.console_address.is_some() || args.website_address.is_some()
}

fn required_catalog(args: &ApiArgs) -> Result<&CatalogUrl, Failure> {
    args.catalog.as_ref().ok_or_else(|| Failure::Usage(NO_CATALOG.to_owned()))
}

/// Reads the certificate, unless no address would use it.
fn server_tls(args: &ApiArgs) -> Result<Option<ServerTls>, Failure> {
    if !has_further_address(args) && args.tls.interfaces != Some(Interfaces::All) {
        return Ok(None);
    }
    Ok(args.s3.tls.read()?.map(|files| args.tls.mode.server(files)))
}

/// Returns the S3 endpoint, or `None` without `--s3`.
fn s3_endpoint(args: &S3Args, catalog: &CatalogUrl, tls: Option<&ServerTls>) -> Result<Option<S3Endpoint>, Failure> {
    let Some(listen) = &args.listen else { return Ok(None) };
    if *catalog == CatalogUrl::None {
        return Err(Failure::Usage("--s3 needs a catalog, but --catalog is none".to_owned()));
    }
    let unresolved =
        |error| Failure::Start(format!("cannot listen on {listen}, because the name cannot be resolved: {error}"));
    let address = listen.resolve().map_err(unresolved)?;
    let mut endpoint = S3Endpoint::new(address, root_key::required(args.key_file.as_deref())?);
    endpoint = endpoint.cors_origins(args.cors.origins.clone()).public_metrics(args.metrics.or(None));
    if let Some(tls) = tls {
        endpoint = endpoint.speaking(tls.clone());
    }
    if let Some(region) = &args.region {
        endpoint = endpoint.region(region.clone());
    }
    for domain in &args.domains {
        endpoint = endpoint.domain(domain);
    }
    Ok(Some(endpoint))
}

fn api_config(args: &ApiArgs) -> Result<ApiConfig, Failure> {
    let refused = |error: ConfigError| Failure::Usage(error.to_string());
    let timing = Timing::new(*args.heartbeat_period, *args.expiry, *args.locate_deadline, *args.ask_directly_after);
    let config = ApiConfig {
        timing: timing.map_err(refused)?,
        max_requests: args.bounds.max_requests(Machine::this()),
        held_body_bytes: args.held_body.as_u64(),
        copies: copies(args.copies)?,
        upkeep: Some(upkeep_config(&args.upkeep)),
        ..ApiConfig::default()
    };
    config.check().map_err(refused)?;
    Ok(config)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use lode_core::cluster::config::UpkeepConfig;
    use lode_core::redundancy::copies::Copies;

    use super::*;
    use crate::startup::args::{Cli, Command};

    fn args_of(line: &str) -> ApiArgs {
        let Command::Api(args) = Cli::try_parse_from(line.split(' ')).unwrap().command else { panic!("no API server") };
        *args
    }

    fn config_of(line: &str) -> Result<ApiConfig, Failure> {
        api_config(&args_of(line))
    }

    #[test]
    fn the_catalog_is_to_be_chosen() {
        let Err(Failure::Usage(told)) = required_catalog(&args_of("lode api")) else { panic!("there is no default") };
        assert!(
            ["LODE_CATALOG", "sqlite:PATH", "postgres://", "none"].iter().all(|part| told.contains(part)),
            "{told}"
        );
        assert_eq!(required_catalog(&args_of("lode api --catalog none")).unwrap(), &CatalogUrl::None);
    }

    #[test]
    fn the_settings_reach_the_machine() {
        let max_repairs = Machine::this().processors.clamp(4, 16);
        let usual =
            ApiConfig { upkeep: Some(UpkeepConfig { max_repairs, ..UpkeepConfig::default() }), ..ApiConfig::default() };
        assert_eq!(config_of("lode api").unwrap(), usual);
        let config = config_of(
            "lode api --expiry 2s --heartbeat-period 1s --locate-deadline 400ms --ask-directly-after 100ms --held-body 2MiB \
             --max-requests 7 --copies 2 --repair-after 3s --repair-rate 7MiB --audit-every 5s --garbage-age 4s --set-aside-for 6s \
             --lifecycle-day 48s",
        );
        let config = config.unwrap();
        assert_eq!((config.timing.expiry().as_millis(), config.timing.heartbeat_period().as_millis()), (2000, 1000));
        assert_eq!(config.timing.locate_deadline().as_millis(), 400);
        assert_eq!(config.timing.ask_directly_after().as_millis(), 100);
        assert_eq!((config.held_body_bytes, config.max_requests), (2 << 20, 7));
        assert_eq!(config.copies, Copies::Exactly(2));
        let upkeep = config.upkeep.unwrap();
        assert_eq!((upkeep.repair_after.as_secs(), upkeep.claim_lasts.as_secs()), (3, 3));
        let periods = [upkeep.audit_every, upkeep.garbage_age, upkeep.garbage_every, upkeep.set_aside_for];
        assert_eq!(periods.map(|period| period.as_secs()), [5, 4, 4, 6]);
        assert_eq!(upkeep.repair_bytes_per_second, 7 << 20);
        assert_eq!((upkeep.lifecycle_day.as_secs(), upkeep.lifecycle_every.as_secs()), (48, 2));
    }

    #[test]
    fn settings_that_contradict_each_other_are_refused() {
        for line in [
            "lode api --copies 0",
            "lode api --expiry 5s",
            "lode api --ask-directly-after 1s",
            "lode api --max-requests 0",
            "lode api --garbage-age 1ms",
            "lode api --lifecycle-day 1ms",
        ] {
            assert!(matches!(config_of(line), Err(Failure::Usage(_))), "{line}");
        }
    }
}
