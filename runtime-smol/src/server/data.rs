//! `lode data` runs one data server as a process.

use std::net::SocketAddr;

use lode_core::base::address::ServerAddress;
use lode_core::cluster::config::DataConfig;
use lode_core::cluster::wire::DiskOwner;
use lode_smol::base::machine::Machine;
use lode_smol::data::DataServer;

use super::closed;
use super::shared::scrub_period;
use crate::startup::args::DataArgs;
use crate::startup::failure::Failure;
use crate::startup::serve::{
    Process, is_loopback, listen, rabbit, required, start_failed, warn_if_open, warn_of_low_rates,
};
use crate::startup::{cluster_key, tls};

/// Runs the server until a signal stops it.
pub(crate) fn run(args: &DataArgs) -> Result<(), Failure> {
    let address = listen(args.listen.as_ref(), "127.0.0.1:7501")?;
    let root = required(args.root.clone(), "--root", "STORAGE_ROOT", "/srv/lode")?;
    let (bus, url) = rabbit(args.bus.bus.as_deref())?;
    let advertised = advertised_address(args, address)?;
    let config = config(args)?;
    let credentials = cluster_key::of_server(&args.cluster_key)?;
    let is_without_catalogs = credentials.is_none() && !args.unauthenticated.is_allowed;
    if is_without_catalogs && !is_loopback(address.ip()) {
        return Err(closed::data_server_beyond_loopback(address));
    }
    let tls = args.tls.read()?;
    let Process { workers, shutdown } = Process::prepare(args.log, args.threads.threads)?;
    let mut server = DataServer::builder(address, root.clone(), bus)
        .config(config)
        .limits(args.bounds.limits())
        .workers(workers)
        // A disk without an owner goes to the first store that claims it.
        .owner(DiskOwner::Nobody);
    if is_without_catalogs {
        server = server.without_catalogs();
    }
    if let Some(advertised) = advertised {
        server = server.advertise(advertised);
    }
    if let Some(machine) = &args.machine {
        server = server.machine(machine.clone());
    }
    if let Some(disk) = &args.disk {
        server = server.disk(disk.clone());
    }
    if let Some(credentials) = &credentials {
        server = server.cluster_key(credentials.clone());
    }
    if let Some(tls) = &tls {
        server = server.tls(tls.clone());
    }
    if let Some(trust) = &args.tls.ca {
        server = server.trust(trust.clone());
    }
    let server = server.build().map_err(start_failed)?;
    if is_without_catalogs && server.belongs_to_catalog().map_err(start_failed)? {
        return Err(closed::directory_of_catalog(&root));
    }
    tracing::info!(address = %server.local_address(), root = %root.display(), bus = %url, "starting a data server");
    if is_without_catalogs {
        tracing::info!(
            "without a cluster key, this server works only with API servers that have --catalog none: for a store with a \
             catalog, create one with `lode cluster-key`, and pass it with --cluster-key"
        );
    }
    warn_of_low_rates(None, args.scrub_rate);
    cluster_key::log(&args.cluster_key, credentials.as_ref());
    tls::log(tls.as_ref(), args.tls.key());
    let requires_cluster_key = credentials.is_some_and(|credentials| credentials.guard().is_strict());
    if !requires_cluster_key {
        warn_if_open(server.local_address(), "a cluster key (--cluster-key)");
    }
    smol::block_on(server.run(shutdown));
    Ok(())
}

/// Returns the address that heartbeats announce, or `None` to announce the one that the server listens on.
fn advertised_address(args: &DataArgs, bound: SocketAddr) -> Result<Option<ServerAddress>, Failure> {
    let advertised = args.advertise.clone().or_else(|| args.listen.as_ref().and_then(|listen| listen.advertised()));
    if advertised.is_none() && bound.ip().is_unspecified() {
        let message = format!(
            "{bound} means every interface, but API servers need one address at which they can reach this data server: \
             set it with --advertise host:port"
        );
        return Err(Failure::Usage(message));
    }
    Ok(advertised)
}

fn config(args: &DataArgs) -> Result<DataConfig, Failure> {
    let config = DataConfig {
        heartbeat_period: *args.heartbeat_period,
        max_requests: args.bounds.max_requests(Machine::this()),
        reserve_bytes: args.reserve.as_u64(),
        scrub_every: scrub_period(*args.scrub_every),
        scrub_rate_bytes: args.scrub_rate.map_or(DataConfig::NO_SCRUB_RATE, |rate| rate.as_u64()),
        zone: args.zone.clone(),
        ..DataConfig::default()
    };
    config.check().map_err(|error| Failure::Usage(error.to_string()))?;
    Ok(config)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::startup::args::{Cli, Command};

    fn args(line: &str) -> DataArgs {
        let command = Cli::try_parse_from(line.split(' ')).unwrap().command;
        let Command::Data(args) = command else { panic!("{command:?} is no data server") };
        args
    }

    #[test]
    fn the_settings_reach_the_machine() {
        assert_eq!(config(&args("lode data")).unwrap(), DataConfig::default());
        let config = config(&args("lode data --heartbeat-period 1s --reserve 1GiB --max-requests 7")).unwrap();
        assert_eq!(config.heartbeat_period.as_millis(), 1000);
        assert_eq!((config.reserve_bytes, config.max_requests), (1 << 30, 7));
        let refused = super::config(&args("lode data --heartbeat-period 1ms"));
        assert!(matches!(refused, Err(Failure::Usage(_))), "{refused:?}");
    }

    #[test]
    fn heartbeats_tell_an_address_that_others_can_use() {
        let refused = Cli::try_parse_from(["lode", "data", "--advertise", "0.0.0.0:7501"]).unwrap_err().to_string();
        assert!(refused.contains("--advertise") && refused.contains("every interface"), "{refused}");
        for (line, told) in [
            ("lode data --listen 127.29.1.1:22345", Ok(Some("127.29.1.1:22345"))),
            ("lode data --listen localhost:7501", Ok(Some("localhost:7501"))),
            ("lode data --listen 0.0.0.0:7501 --advertise data-1:80", Ok(Some("data-1:80"))),
            ("lode data --listen 127.0.0.1:0", Ok(None)),
            ("lode data --listen 0.0.0.0:7501", Err(())),
            ("lode data --listen [::]:7501", Err(())),
        ] {
            let args = args(line);
            let bound = args.listen.as_ref().unwrap().resolve().unwrap();
            let advertised = advertised_address(&args, bound).map(|address| address.map(|address| address.to_string()));
            assert_eq!(advertised.as_ref().map(Option::as_deref).map_err(|_| ()), told, "{line}");
        }
    }
}
