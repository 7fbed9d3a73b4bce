//! `lode dev` runs a whole cluster in one process, for trying things out.

mod cluster;
mod layout;
mod s3;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use lode_core::cluster::config::{ApiConfig, UpkeepConfig};
use lode_smol::bus::{Bus, EmbeddedBus};
use lode_smol::catalog::{Catalog, CatalogUrl};

use self::cluster::{Cluster, ClusterSettings};
use self::layout::Layout;
use self::s3::S3;
use super::shared::open_audit_log;
use crate::startup::args::{DevArgs, LogArgs, PortAddress};
use crate::startup::failure::Failure;
use crate::startup::open_catalog::copies;
use crate::startup::output::print;
use crate::startup::serve::{Process, is_loopback, rabbit, resolve};
use crate::startup::{encryption_key, open_catalog};

/// Runs the cluster until a signal stops it.
pub(crate) fn run(args: &DevArgs) -> Result<(), Failure> {
    let (bus, bus_name): (Arc<dyn Bus>, _) = match args.bus.as_deref() {
        None => (Arc::new(EmbeddedBus::new()), "inside this process".to_owned()),
        Some(url) => rabbit(Some(url)).map(|(bus, url)| (bus, url.to_string()))?,
    };
    let log = LogArgs { log_level: args.log_level, log_format: args.log_format };
    let upkeep = Some(UpkeepConfig::default().with_lifecycle_day(*args.lifecycle_day));
    let config = ApiConfig { copies: copies(args.copies)?, upkeep, ..ApiConfig::default() };
    let website_address = args.website_address.as_ref().map(loopback_website_address).transpose()?;
    let process = Process::prepare(log, args.threads.threads)?;
    let layout = Layout::new(args);
    // The introduction has notes on what an earlier run has left, so it is made before this run creates any files.
    let introduction = layout.introduction(&bus_name);
    let catalog = create_root_and_open_catalog(&layout)?;
    let tls = args.tls.read()?;
    let encryption_keys = encryption_key::of_server(&args.encryption_key)?;
    encryption_key::log(&args.encryption_key);

    // S3 needs a catalog.
    let mut s3 = match catalog {
        Some(_) => Some(S3::prepare(&layout, args, tls, encryption_keys)?),
        None => None,
    };
    if let Some(address) = website_address {
        let Some(s3) = &mut s3 else {
            return Err(Failure::Usage("--website-address needs a catalog, but --catalog is none".to_owned()));
        };
        s3.website_address = Some(address);
    }
    if let Some(catalog) = &catalog {
        smol::block_on(s3::create_buckets(&**catalog, &args.buckets))?;
    }
    let audit = args.audit_log.as_deref().map(open_audit_log).transpose()?;
    let settings = ClusterSettings {
        bus,
        workers: process.workers,
        config,
        proxies: args.proxies.trusted(),
        audit: audit.as_ref(),
        catalog: catalog.as_ref(),
        s3: s3.as_ref(),
    };
    let cluster = Cluster::build(&layout, &settings)?;

    print(&introduction)?;
    if let Some(s3) = &s3 {
        print(&s3.introduction())?;
    }
    let result = smol::block_on(cluster.run(process.shutdown));
    if let Some(catalog) = &catalog {
        catalog.close();
    }
    if let Some(audit) = &audit {
        audit.flush();
    }
    result
}

/// Anybody can change this store and its websites without a key, so it listens only on loopback.
fn loopback_website_address(given: &PortAddress) -> Result<SocketAddr, Failure> {
    let address = match given {
        PortAddress::Everywhere(port) => (Ipv4Addr::LOCALHOST, *port).into(),
        PortAddress::At(_) => resolve(given, "--website-address")?,
    };
    if !is_loopback(address.ip()) {
        return Err(Failure::Usage(format!(
            "`lode dev` listens only on loopback: write --website-address :{}, or use `lode server` to serve other machines",
            address.port()
        )));
    }
    Ok(address)
}

/// Opens the catalog that all API servers share. The root directory holds the default catalog and the root key, so it is
/// created first.
fn create_root_and_open_catalog(layout: &Layout) -> Result<Option<Arc<dyn Catalog>>, Failure> {
    if *layout.catalog() != CatalogUrl::None {
        let failed = |error| Failure::Local { action: "create the directory", path: layout.root().to_owned(), error };
        std::fs::create_dir_all(layout.root()).map_err(failed)?;
    }
    open_catalog::open(layout.catalog())
}
