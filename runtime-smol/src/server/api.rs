//! `lode api`: an API server as a process.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use lode_core::auth::target::Target;
use lode_core::catalog::query;
use lode_core::cluster::config::{ApiConfig, Timing, UpkeepConfig};
use lode_core::routes::console::S3Url;
use lode_smol::api::s3::S3Endpoint;
use lode_smol::api::{ApiServer, ConsoleEndpoint, WebsiteEndpoint};
use lode_smol::base::machine::Machine;
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::node::audit::AuditLog;
use lode_smol::tls::ServerTls;

use crate::startup::args::{ApiArgs, Interfaces, S3Args, UpkeepArgs};
use crate::startup::environment::Environment;
use crate::startup::failure::Failure;
use crate::startup::open_catalog::copies;
use crate::startup::serve::{Process, listen, rabbit, resolve, start_failed, warn_if_open, warn_of_low_rates};
use crate::startup::{cluster_key, encryption_key, open_catalog, root_key, secret_file, tls};
use crate::startup::{providers, targets};

/// There is no default catalog, because a cluster cannot change its kind of catalog later.
const NO_CATALOG: &str = "--catalog is missing. Set it, or LODE_CATALOG, to sqlite:PATH (versions and several copies, for \
     API servers on one machine), postgres://user:password@host:port/database (the same for API \
     servers on several machines) or none (one copy and no versions, for clusters with servers of the \
     Go implementation)";

/// Runs the server until a signal stops it.
pub(crate) fn run(args: &ApiArgs) -> Result<(), Failure> {
    let address = listen(args.listen.as_ref(), "127.0.0.1:7401")?;
    let (bus, url) = rabbit(args.bus.bus.as_deref())?;
    let catalog = chosen(args)?;
    let config = config(args)?;
    let tls = server_tls(args)?;
    let s3 = s3_endpoint(&args.s3, catalog, tls.as_ref())?;
    let closing =
        args.require_key.then_some("--require-key").or(args.console_address.as_ref().map(|_| "--console-address"));
    if let Some(option) = closing
        && *catalog == CatalogUrl::None
        && root_key::of_environment()?.is_none()
    {
        let needs = format!(
            "{option} needs an access key that works without a catalog: set LODE_ROOT_KEY and LODE_ROOT_SECRET"
        );
        return Err(Failure::Usage(needs));
    }
    let credentials = cluster_key::of_server(&args.cluster_key)?;
    let encryption_keys = encryption_key::of_server(&args.encryption_key)?;
    encryption_key::assert_separate(encryption_keys.as_deref(), credentials.as_ref())?;
    let providers = providers::of(&Environment::of_process())?;
    let Process { workers, shutdown } = Process::prepare(args.log, args.threads.threads)?;
    warn_of_low_rates(args.upkeep.repair_rate, None);
    providers::log(&providers);
    let mut server = ApiServer::builder(address, bus).config(config).limits(args.bounds.limits()).workers(workers);
    server = server
        .providers(providers)
        .targets(targets::logged(&Target::from_variables(Environment::of_process().iter())))
        .default_undo(args.s3.undo.default_undo);
    if args.require_key {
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
    let console = args.console_address.as_ref().map(|address| resolve(address, "--console-address")).transpose()?;
    if let Some(address) = console {
        let endpoint = console_endpoint(address, args.s3_url.clone());
        server = server.console(tls.clone().into_iter().fold(endpoint, ConsoleEndpoint::speaking));
    }
    if let Some(address) = &args.website_address {
        if *catalog == CatalogUrl::None {
            return Err(Failure::Usage("--website-address needs a catalog, but --catalog is none".to_owned()));
        }
        server = server.website(website_endpoint(resolve(address, "--website-address")?, tls.clone()));
    }
    let plain_tls = tls.clone().filter(|_| args.tls.interfaces == Some(Interfaces::All) || console == Some(address));
    let is_plain_open = plain_tls.is_none();
    if let Some(tls) = plain_tls {
        server = server.tls(tls);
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
    let audit = args.audit_log.as_deref().map(audit_log).transpose()?;
    if let Some(audit) = &audit {
        server = server.audit_log(Arc::clone(audit));
    }
    let opened = open_catalog::open_or_await(catalog)?;
    if let Some(catalog) = &opened.catalog {
        server = server.catalog(Arc::clone(catalog));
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
    if args.s3.tls.is_given() && !has_further_address(args) && is_plain_open {
        tracing::warn!("the certificate of --tls-cert is not used: add --tls-interfaces all for the HTTP API");
    }
    if *catalog == CatalogUrl::None && !args.require_key {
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

/// Warns if a server that requires a key has a catalog without keys. One that cannot be reached yet may have some.
fn warn_if_nobody_has_a_key(catalog: Option<&dyn Catalog>) {
    let Some(catalog) = catalog else { return };
    if smol::block_on(catalog.query(query::access_keys(None))).is_ok_and(|keys| keys.is_empty()) {
        tracing::warn!(
            "--require-key is set, but the catalog has no access keys, and nobody can create the first one: restart this \
             server with LODE_ROOT_KEY and LODE_ROOT_SECRET, or import the access keys with `lode catalog import-settings`"
        );
    }
}

pub(crate) fn console_endpoint(address: SocketAddr, s3_url: Option<S3Url>) -> ConsoleEndpoint {
    s3_url.into_iter().fold(ConsoleEndpoint::new(address), ConsoleEndpoint::s3_url)
}

pub(crate) fn website_endpoint(address: SocketAddr, tls: Option<ServerTls>) -> WebsiteEndpoint {
    tls.into_iter().fold(WebsiteEndpoint::new(address), WebsiteEndpoint::speaking)
}

/// Whether there is an address besides `--listen`. These speak TLS whenever there is a certificate.
const fn has_further_address(args: &ApiArgs) -> bool {
    args.s3.listen.is_some() || args.console_address.is_some() || args.website_address.is_some()
}

/// Opens the log that `--audit-log` names.
pub(crate) fn audit_log(file: &Path) -> Result<Arc<AuditLog>, Failure> {
    let opened = if file.as_os_str() == "-" { AuditLog::on_stdout() } else { AuditLog::in_file(file) };
    let failed = |error| Failure::Local { action: "write the audit log", path: file.to_owned(), error };
    opened.map(Arc::new).map_err(failed)
}

fn chosen(args: &ApiArgs) -> Result<&CatalogUrl, Failure> {
    args.catalog.as_ref().ok_or_else(|| Failure::Usage(NO_CATALOG.to_owned()))
}

/// How the interfaces with TLS speak it, if there are any.
fn server_tls(args: &ApiArgs) -> Result<Option<ServerTls>, Failure> {
    if !has_further_address(args) && args.tls.interfaces != Some(Interfaces::All) {
        return Ok(None);
    }
    Ok(args.s3.tls.read()?.map(|files| args.tls.mode.server(files)))
}

/// Where S3 is served, if it is to be.
fn s3_endpoint(args: &S3Args, catalog: &CatalogUrl, tls: Option<&ServerTls>) -> Result<Option<S3Endpoint>, Failure> {
    let Some(listen) = &args.listen else { return Ok(None) };
    if *catalog == CatalogUrl::None {
        return Err(Failure::Usage("--s3 needs a catalog, but --catalog is none".to_owned()));
    }
    let unknown =
        |error| Failure::Start(format!("cannot listen on {listen}, because the name cannot be resolved: {error}"));
    let address = listen.resolve().map_err(unknown)?;
    let mut endpoint = S3Endpoint::new(address, root_key::required(args.key_file.as_deref())?);
    endpoint = endpoint.cors_origins(args.cors.origins.clone());
    if let Some(tls) = tls {
        endpoint = endpoint.speaking(tls.clone());
    }
    if let Some(region) = &args.region {
        endpoint = endpoint.region(region.clone());
    }
    Ok(Some(args.domains.iter().fold(endpoint, |endpoint, domain| endpoint.domain(domain))))
}

fn config(args: &ApiArgs) -> Result<ApiConfig, Failure> {
    let refused = |error: lode_core::cluster::config::ConfigError| Failure::Usage(error.to_string());
    let timing = Timing::new(*args.heartbeat_period, *args.expiry, *args.locate_deadline, *args.ask_directly_after);
    let config = ApiConfig {
        timing: timing.map_err(refused)?,
        max_requests: args.bounds.max_requests(Machine::this()),
        held_body_bytes: args.held_body.as_u64(),
        copies: copies(args.copies)?,
        upkeep: Some(upkeep(&args.upkeep)),
        ..ApiConfig::default()
    };
    config.check().map_err(refused)?;
    Ok(config)
}

pub(crate) fn upkeep(args: &UpkeepArgs) -> UpkeepConfig {
    let usual = UpkeepConfig::default();
    let garbage_age: Duration = *args.garbage_age;
    UpkeepConfig {
        repair_after: *args.repair_after,
        repair_bytes_per_second: args.repair_rate.map_or(UpkeepConfig::NO_REPAIR_RATE, |rate| rate.as_u64()),
        // Rebuilding a shard keeps one processor busy.
        max_repairs: Machine::this().processors.clamp(usual.max_repairs, 4 * usual.max_repairs),
        audit_every: *args.audit_every,
        garbage_age,
        set_aside_for: *args.set_aside_for,
        // If garbage is removed earlier than usual, search for it more often too.
        garbage_every: usual.garbage_every.min(garbage_age),
        // If an API server dies during a repair, the others take over after this time. They must not wait longer for it
        // than for a dead data server.
        claim_lasts: usual.claim_lasts.min(*args.repair_after),
        ..usual
    }
    .with_lifecycle_day(*args.lifecycle_day)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use lode_core::redundancy::copies::Copies;

    use super::*;
    use crate::startup::args::{Cli, Command};

    fn args_of(line: &str) -> ApiArgs {
        let Command::Api(args) = Cli::try_parse_from(line.split(' ')).unwrap().command else { panic!("no API server") };
        *args
    }

    fn config_of(line: &str) -> Result<ApiConfig, Failure> {
        config(&args_of(line))
    }

    #[test]
    fn the_catalog_is_to_be_chosen() {
        let Err(Failure::Usage(told)) = chosen(&args_of("lode api")) else { panic!("there is no default") };
        assert!(
            ["LODE_CATALOG", "sqlite:PATH", "postgres://", "none"].iter().all(|part| told.contains(part)),
            "{told}"
        );
        assert_eq!(chosen(&args_of("lode api --catalog none")).unwrap(), &CatalogUrl::None);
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
