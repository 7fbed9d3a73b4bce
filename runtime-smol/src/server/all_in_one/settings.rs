//! The settings of `lode server`, from its arguments, its variables and those of MinIO. Reading them changes nothing.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};
use lode_core::cluster::config::{ApiConfig, DataConfig};
use lode_core::redundancy::copies::Copies;
use lode_core::redundancy::space::Space;
use lode_core::routes::console::{ConsolePlace, S3Url};
use lode_core::s3::cors::CorsOrigin;
use lode_core::s3::encryption::OperatorKeys;
use lode_smol::api::s3::Region;
use lode_smol::base::machine::Machine;
use lode_smol::bus::{Bus, EmbeddedBus};
use lode_smol::catalog::CatalogUrl;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::http::cluster_key::{Credentials, random_secret};
use lode_smol::tls::ServerTls;

use super::buckets::Wanted;
use super::certificates;
use super::minio::{Leftovers, Variables};
use super::redundancy::Wish;
use super::store::Store;
use crate::server::api;
use crate::startup::args::minio::is_on;
use crate::startup::args::{DiskArgs, Interfaces, PortAddress, ServerArgs};
use crate::startup::failure::Failure;
use crate::startup::open_catalog::copies;
use crate::startup::serve::{rabbit, warn_of_low_rates};
use crate::startup::{cluster_key, encryption_key, root_key, secret_file, tls};
use crate::startup::{declared_file, providers};
use lode_core::auth::openid::Provider;
use lode_core::auth::target::Target;
use lode_core::s3::declared::Declared;

const S3_PORT: u16 = 9000;

/// The smallest and the largest reserve of a disk, unless one is given.
const RESERVE_BYTES: (u64, u64) = (1 << 20, 1 << 30);

pub(super) struct Settings {
    pub(super) folders: Vec<PathBuf>,
    pub(super) address: PortAddress,
    pub(super) console_address: Option<PortAddress>,
    pub(super) has_console: bool,
    /// Whether a browser at the address of S3 is led to the console.
    pub(super) leads_browsers: bool,
    /// Where browsers find the console, if the operator has said so.
    pub(super) console_url: Option<ConsolePlace>,
    pub(super) website_address: Option<PortAddress>,
    pub(super) s3_url: Option<S3Url>,
    /// The root key if one is given, and where it comes from.
    pub(super) root: Option<(RootKey, String)>,
    pub(super) region: Option<Region>,
    pub(super) domains: Vec<String>,
    pub(super) buckets: Vec<Wanted>,
    pub(super) default_undo: std::time::Duration,
    pub(super) declared: Option<Declared>,
    pub(super) providers: Vec<Provider>,
    pub(super) targets: Vec<Result<Target, String>>,
    pub(super) cors: Vec<CorsOrigin>,
    pub(super) tls: Option<ServerTls>,
    pub(super) console_tls: Option<ServerTls>,
    pub(super) encryption_keys: Option<Arc<OperatorKeys>>,
    pub(super) config: ApiConfig,
    pub(super) redundancy: Wish,
    pub(super) bus: Arc<dyn Bus>,
    /// On one machine this is a random key, which never leaves the process.
    pub(super) credentials: Credentials,
    /// `None` on one machine.
    pub(super) cluster: Option<Cluster>,
    is_cors_of_minio: bool,
    tls_key: Option<PathBuf>,
    pub(super) leftovers: Leftovers,
}

/// What several machines need besides the bus and the key.
pub(super) struct Cluster {
    pub(super) catalog: CatalogUrl,
    pub(super) address: PortAddress,
    pub(super) tls: Option<ServerTls>,
}

impl Settings {
    /// # Errors
    /// If a setting is invalid, or lacks another one.
    pub(super) fn of(args: &ServerArgs) -> Result<Self, Failure> {
        let mut minio = Variables::of(args)?;
        let folders = minio.folders()?;
        let root = given_root_key(args, &mut minio)?;
        let address = minio.address(args.address.clone(), ["MINIO_ADDRESS", "MINIO_API_PORT_NUMBER"])?;
        let address = address.unwrap_or(PortAddress::Everywhere(S3_PORT));
        let console_address =
            minio.address(args.console_address.clone(), ["MINIO_CONSOLE_ADDRESS", "MINIO_CONSOLE_PORT_NUMBER"])?;
        let browser = minio.if_valid(&["MINIO_BROWSER"], |text| is_on(text).ok_or("write on or off"));
        let has_console = !args.no_console && browser != Some(false);
        let leads_browsers =
            has_console && minio.aside("MINIO_BROWSER_REDIRECT").is_none_or(|text| is_on(&text) == Some(true));
        let console_url = console_url(&mut minio);
        let s3_url = args.s3.url.clone().or_else(|| minio.if_valid(&["MINIO_SERVER_URL"], S3Url::without_path));
        let regions = ["MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"];
        let region = args.s3.region.clone().or_else(|| minio.if_valid(&regions, Region::of_minio));
        let domains = minio.or_list(args.s3.domains.clone(), "MINIO_DOMAIN")?;
        let buckets =
            minio.or_list(args.buckets.iter().cloned().map(Wanted::from).collect(), "MINIO_DEFAULT_BUCKETS")?;
        let redundancy = Wish::of(args, &mut minio, folders.len())?;
        let cors = Some(args.cors.origins.clone()).filter(|own| !own.is_empty()).or_else(|| minio.origins());
        let is_cors_of_minio = cors.is_none() && minio.is_any_read();
        let mut cors = cors.unwrap_or_default();
        if is_cors_of_minio {
            cors.extend("*".parse::<CorsOrigin>());
        }
        let providers = providers::of(&minio.environment)?;
        let certificates = certificates::find(args, &mut minio)?;
        let tls = || certificates.as_ref().map(|found| args.tls.mode.server(Arc::clone(&found.files)));
        let given_key = cluster_key::of_server(&args.cluster_key)?;
        let cluster = cluster(args, given_key.is_some(), root.is_some(), tls())?;
        let (bus, credentials): (Arc<dyn Bus>, _) = match given_key.filter(|_| cluster.is_some()) {
            Some(credentials) => (rabbit(args.machines.bus.as_deref())?.0, credentials),
            None => (Arc::new(EmbeddedBus::new()), private_credentials()?),
        };
        let encryption_keys = minio.encryption_keys(encryption_key::of_server(&args.encryption_key)?)?;
        encryption_key::assert_separate(encryption_keys.as_deref(), Some(&credentials))?;
        Ok(Self {
            folders,
            address,
            console_address,
            website_address: args.website_address.clone(),
            has_console,
            leads_browsers,
            console_url,
            s3_url,
            root,
            region,
            domains,
            buckets: buckets.into_iter().map(|wanted| wanted.with_undo(args.undo.default_undo)).collect(),
            default_undo: args.undo.default_undo,
            declared: args.apply.as_deref().map(declared_file::read).transpose()?.map(|file| file.declared),
            cors,
            tls: tls(),
            console_tls: tls().filter(|_| args.tls.interfaces == Interfaces::All),
            encryption_keys,
            config: config(args)?,
            redundancy,
            bus,
            credentials,
            cluster,
            is_cors_of_minio,
            tls_key: certificates.map(|found| found.key),
            targets: Target::from_variables(minio.environment.iter()),
            leftovers: minio.finish(!providers.is_empty()),
            providers,
        })
    }

    /// The copies of each object without a setting in the catalog: as many as were asked for, or as suit the disks.
    pub(super) fn copies(&self, store: &Store) -> Copies {
        if self.config.copies == Copies::default() { store.set.copies() } else { self.config.copies }
    }

    pub(super) fn encrypts_all(&self) -> bool {
        self.encryption_keys.as_ref().is_some_and(|keys| keys.are_for_all_objects())
    }

    /// Logs what the operator should know about these settings.
    pub(super) fn log(&self, args: &ServerArgs) {
        self.leftovers.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        if self.encrypts_all() {
            tracing::info!("all new objects are encrypted; older objects and unfinished uploads stay as they are");
        }
        if self.is_cors_of_minio {
            tracing::info!(
                "as with MinIO, web pages from any origin may send requests to buckets without CORS rules: restrict this \
                 with --cors-origin"
            );
        }
        if self.root.as_ref().is_some_and(|(key, _)| key.secret().expose() == "minioadmin") {
            tracing::warn!(
                "the password minioadmin is a well-known default: choose another one, unless this is only a test"
            );
        }
        if self.cluster.is_some() {
            cluster_key::log(&args.cluster_key, Some(&self.credentials));
        }
        if let Some(warning) = args.s3.key_file.as_deref().and_then(|file| secret_file::exposed(file, "root key")) {
            tracing::warn!("{warning}");
        }
        warn_of_low_rates(args.upkeep.repair_rate, args.disks.scrub_rate);
        providers::log(&self.providers);
        encryption_key::log(&args.encryption_key);
        tls::log(self.tls.as_ref(), self.tls_key.as_deref());
    }
}

/// The settings of the data server on a disk of this size.
pub(super) fn data_config(args: &ServerArgs) -> impl Fn(Space) -> DataConfig + use<> {
    let DiskArgs { reserve, scrub_every, scrub_rate, .. } = args.disks;
    let (max_requests, zone) = (args.bounds.max_requests(Machine::this()), args.machines.zone.clone());
    move |space| {
        let usual_reserve = (space.total_bytes / 100).clamp(RESERVE_BYTES.0, RESERVE_BYTES.1);
        DataConfig {
            max_requests,
            reserve_bytes: reserve.map_or(usual_reserve, |reserve| reserve.as_u64()),
            scrub_every: Some(*scrub_every).filter(|every| !every.is_zero()),
            scrub_rate_bytes: scrub_rate.map_or(DataConfig::NO_SCRUB_RATE, |rate| rate.as_u64()),
            zone: zone.clone(),
            ..DataConfig::default()
        }
    }
}

fn config(args: &ServerArgs) -> Result<ApiConfig, Failure> {
    let mut upkeep = api::upkeep(&args.upkeep);
    // After a crash, repairs wait for the claims of the run before. A running server renews its own.
    upkeep.claim_lasts = upkeep.claim_lasts.min(Duration::from_secs(20));
    let config = ApiConfig {
        max_requests: args.bounds.max_requests(Machine::this()),
        copies: copies(args.disks.copies)?,
        upkeep: Some(upkeep),
        ..ApiConfig::default()
    };
    let checked = config.check().and_then(|()| data_config(args)(Space { free_bytes: 0, total_bytes: 0 }).check());
    checked.map(|()| config).map_err(|error| Failure::Usage(error.to_string()))
}

/// Our variables come first, then the file, and then MinIO's variables.
fn given_root_key(args: &ServerArgs, minio: &mut Variables) -> Result<Option<(RootKey, String)>, Failure> {
    if let Some(file) = args.s3.key_file.as_deref()
        && root_key::of_environment()?.is_none()
    {
        return Ok(Some((root_key::of_file(file, root_key::LINES)?, file.display().to_string())));
    }
    let given = root_key::of_server(&minio.environment)?;
    Ok(given.inspect(|(_, name)| minio.note_root_key(name)).map(|(key, name)| (key, name.to_owned())))
}

fn console_url(minio: &mut Variables) -> Option<ConsolePlace> {
    let (ours, of_minio) = ("LODE_CONSOLE_URL", "MINIO_BROWSER_REDIRECT_URL");
    let given = minio.environment.get(ours).map(|url| (ours, url.trim().to_owned()));
    let (name, url) = given.or_else(|| Some((of_minio, minio.aside(of_minio)?)))?;
    let place = ConsolePlace::at(&url);
    if place.is_none() {
        minio.warn(format!("{name} is ignored: write it like https://console.example.org"));
    }
    place
}

fn cluster(
    args: &ServerArgs,
    has_key: bool,
    has_root: bool,
    tls: Option<ServerTls>,
) -> Result<Option<Cluster>, Failure> {
    let machines = &args.machines;
    let needs = [
        (machines.bus.is_some(), "--bus amqp://… (RABBITMQ_SERVER)"),
        (machines.catalog.is_some(), "--catalog postgres://… (LODE_CATALOG)"),
        (machines.cluster_address.is_some(), "--cluster-address HOST:PORT"),
        (has_key, "--cluster-key FILE, created with `lode cluster-key`"),
        (has_root, "the same LODE_ROOT_KEY and LODE_ROOT_SECRET on each"),
    ];
    let (given, lacking): (Vec<_>, Vec<_>) = needs.into_iter().partition(|(is_given, _)| *is_given);
    if machines.bus.is_none() && machines.catalog.is_none() && machines.cluster_address.is_none() {
        return Ok(None);
    }
    if machines.catalog.as_ref().is_some_and(|catalog| !matches!(catalog, CatalogUrl::Postgres(_))) {
        let told = "--catalog (LODE_CATALOG) is for several machines, and must be postgres://…: leave it out on one \
             machine, which keeps its catalog in its directories";
        return Err(Failure::Usage(told.to_owned()));
    }
    let (Some(catalog), Some(address), []) = (&machines.catalog, &machines.cluster_address, &lacking[..]) else {
        let lacking: Vec<_> = lacking.iter().map(|(_, option)| *option).collect();
        let first = given.first().map_or("", |(_, option)| option);
        return Err(Failure::Usage(format!(
            "{first} is for several machines, which also need: {}",
            lacking.join("; ")
        )));
    };
    if args.tls.ca.is_some() && tls.is_none() {
        return Err(Failure::Usage(
            "--tls-ca needs a certificate for this machine: add --tls-cert and --tls-key".to_owned(),
        ));
    }
    Ok(Some(Cluster { catalog: catalog.clone(), address: address.clone(), tls: tls.filter(|_| args.tls.ca.is_some()) }))
}

fn private_credentials() -> Result<Credentials, Failure> {
    let keys = ClusterKeys::new(ClusterKey::new(random_secret().map_err(cluster_key::no_random_bytes)?), None);
    Credentials::new(ClusterGuard::new(keys, KeyMode::Require)).map_err(cluster_key::no_random_bytes)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::startup::args::{Cli, Command};

    #[test]
    fn the_claims_of_a_crashed_run_hold_up_repairs_for_20_seconds_at_most() {
        for (line, seconds) in [("lode server d", 20), ("lode server d --repair-after 3s", 3)] {
            let Command::Server(args) = Cli::try_parse_from(line.split(' ')).unwrap().command else { panic!("{line}") };
            assert_eq!(config(&args).unwrap().upkeep.unwrap().claim_lasts.as_secs(), seconds, "{line}");
        }
    }
}
