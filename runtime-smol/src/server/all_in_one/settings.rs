//! Reads the settings of `lode server` from its arguments, its variables and MinIO's variables. This changes nothing on the disks.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lode_core::auth::openid::Provider;
use lode_core::catalog::target::Target;
use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};
use lode_core::cluster::config::{ApiConfig, ConfigError, DataConfig};
use lode_core::redundancy::copies::Copies;
use lode_core::redundancy::space::Space;
use lode_core::routes::console::{ConsolePlace, S3Url};
use lode_core::s3::cors::CorsOrigin;
use lode_core::s3::declared::DeclaredStore;
use lode_core::s3::encryption::OperatorKeys;
use lode_smol::api::s3::PublicMetrics;
use lode_smol::api::s3::Region;
use lode_smol::base::machine::Machine;
use lode_smol::bus::{Bus, EmbeddedBus};
use lode_smol::catalog::CatalogUrl;
use lode_smol::http::cluster_key::{Credentials, random_secret};
use lode_smol::tls::ServerTls;

use super::buckets::BucketSpec;
use super::certificates;
use super::kept_key::GivenRootKey;
use super::minio::{AddressVariables, MinioReport, Variables};
use super::mirroring::MirrorOptions;
use super::redundancy::RequestedRedundancy;
use super::store::{CatalogKind, Store};
use crate::server::shared::{scrub_period, upkeep_config};
use crate::startup::args::minio::is_on;
use crate::startup::args::{DiskArgs, Interfaces, PortAddress, ServerArgs};
use crate::startup::failure::Failure;
use crate::startup::open_catalog::copies;
use crate::startup::serve::{rabbit, warn_of_low_rates};
use crate::startup::{cluster_key, declared_file, encryption_key, providers, root_key, secret_file, tls};

const S3_PORT: u16 = 9000;

/// Without `--reserve`, each disk keeps a hundredth of its size free, within these limits.
const MIN_RESERVE_BYTES: u64 = 1 << 20;
const MAX_RESERVE_BYTES: u64 = 1 << 30;

const S3_ADDRESS: AddressVariables =
    AddressVariables { minio_address: "MINIO_ADDRESS", bitnami_port: "MINIO_API_PORT_NUMBER" };
const CONSOLE_ADDRESS: AddressVariables =
    AddressVariables { minio_address: "MINIO_CONSOLE_ADDRESS", bitnami_port: "MINIO_CONSOLE_PORT_NUMBER" };

pub(super) struct Settings {
    pub(super) folders: Vec<PathBuf>,
    /// The address for S3.
    pub(super) address: PortAddress,
    pub(super) console_address: Option<PortAddress>,
    pub(super) has_console: bool,
    /// Whether a browser that opens the S3 address is redirected to the console.
    pub(super) redirects_browsers: bool,
    /// Where browsers find the console, if the operator has said so.
    pub(super) console_url: Option<ConsolePlace>,
    pub(super) website_address: Option<PortAddress>,
    /// The public URL of the S3 API, for the console's presigned URLs.
    pub(super) s3_url: Option<S3Url>,
    /// `None` if the operator has given no root key. The server then uses a stored one, or generates one.
    pub(super) root: Option<GivenRootKey>,
    pub(super) region: Option<Region>,
    pub(super) domains: Vec<String>,
    pub(super) buckets: Vec<BucketSpec>,
    /// The undo window of new buckets, or zero for none.
    pub(super) default_undo: Duration,
    /// The content of the `--apply` file.
    pub(super) declared: Option<DeclaredStore>,
    /// The identity providers for single sign-on.
    pub(super) providers: Vec<Provider>,
    /// The event targets in the variables, or why one is invalid.
    pub(super) targets: Vec<Result<Target, String>>,
    pub(super) cors: Vec<CorsOrigin>,
    pub(super) public_metrics: Option<PublicMetrics>,
    /// This applies to S3 and to websites.
    pub(super) tls: Option<ServerTls>,
    pub(super) console_tls: Option<ServerTls>,
    pub(super) encryption_keys: Option<Arc<OperatorKeys>>,
    /// The keys with which MinIO has encrypted the data that is adopted.
    pub(super) minio_master_keys: Vec<[u8; 32]>,
    pub(super) config: ApiConfig,
    pub(super) redundancy: RequestedRedundancy,
    /// The options for the copies of the catalog.
    pub(super) mirror: MirrorOptions,
    pub(super) bus: Arc<dyn Bus>,
    /// The cluster key. On one machine this is a random key, which never leaves the process.
    pub(super) credentials: Credentials,
    /// This is `None` on one machine.
    pub(super) cluster: Option<Cluster>,
    /// Whether all origins are allowed only because MinIO's variables are in use.
    has_minio_cors_default: bool,
    /// The file with the private key of the certificate.
    tls_key: Option<PathBuf>,
    pub(super) minio_report: MinioReport,
}

/// What several machines need besides the bus and the cluster key.
pub(super) struct Cluster {
    pub(super) catalog: CatalogUrl,
    /// Where the data servers of this machine listen.
    pub(super) address: PortAddress,
    pub(super) tls: Option<ServerTls>,
}

impl Settings {
    /// # Errors
    /// If a setting is invalid, or lacks another one.
    pub(super) fn read(args: &ServerArgs) -> Result<Self, Failure> {
        let mut minio = Variables::read(args)?;
        let folders = minio.folders()?;
        let root = given_root_key(args, &mut minio)?;
        let address = minio.address(args.address.clone(), &S3_ADDRESS)?;
        let address = address.unwrap_or(PortAddress::Everywhere(S3_PORT));
        let console_address = minio.address(args.console_address.clone(), &CONSOLE_ADDRESS)?;
        let browser = minio.first_valid(&["MINIO_BROWSER"], |text| is_on(text).ok_or("write on or off"));
        let has_console = !args.no_console && browser != Some(false);
        // Unlike most of MinIO's variables, this one does not make CORS allow all origins by default (see below).
        let redirects_browsers = has_console
            && minio.take_keeping_cors_default("MINIO_BROWSER_REDIRECT").is_none_or(|text| is_on(&text) == Some(true));
        let console_url = console_url(&mut minio);
        let s3_url = args.s3.url.clone().or_else(|| minio.first_valid(&["MINIO_SERVER_URL"], S3Url::without_path));
        let regions = ["MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"];
        let region = args.s3.region.clone().or_else(|| minio.first_valid(&regions, Region::of_minio));
        let domains = minio.own_or_list(args.s3.domains.clone(), "MINIO_DOMAIN")?;
        let buckets =
            minio.own_or_list(args.buckets.iter().cloned().map(BucketSpec::from).collect(), "MINIO_DEFAULT_BUCKETS")?;
        let redundancy = RequestedRedundancy::read(args, &mut minio, folders.len())?;

        let given_origins =
            if args.cors.origins.is_empty() { minio.cors_origins() } else { Some(args.cors.origins.clone()) };
        // This depends on the variables that were read above.
        let has_minio_cors_default = given_origins.is_none() && minio.is_any_read();
        let mut cors = given_origins.unwrap_or_default();
        if has_minio_cors_default && let Ok(any_origin) = "*".parse() {
            cors.push(any_origin);
        }

        let auth_type = minio.take_keeping_cors_default("MINIO_PROMETHEUS_AUTH_TYPE");
        let is_public = auth_type.is_some_and(|text| text.trim().eq_ignore_ascii_case("public"));
        let public_metrics = args.metrics.or(is_public.then_some(PublicMetrics::Store));

        let providers = providers::from_environment(&minio.environment)?;
        let certificates = certificates::find(args, &mut minio)?;
        let tls = || certificates.as_ref().map(|found| args.tls.mode.server(Arc::clone(&found.files)));
        let given_cluster_key = cluster_key::of_server(&args.cluster_key)?;
        let cluster = read_cluster(args, given_cluster_key.as_ref(), root.as_ref(), tls())?;
        let (bus, credentials): (Arc<dyn Bus>, _) = match given_cluster_key {
            Some(credentials) if cluster.is_some() => {
                let (bus, _url) = rabbit(args.machines.bus.as_deref())?;
                (bus, credentials)
            }
            Some(_) | None => (Arc::new(EmbeddedBus::new()), random_cluster_key()?),
        };
        let encryption_keys = minio.encryption_keys(encryption_key::of_server(&args.encryption_key)?)?;
        // Data servers know the cluster key, so it must not also be an encryption key.
        encryption_key::assert_separate(encryption_keys.as_deref(), Some(&credentials))?;
        // An invalid key has been reported above.
        let minio_keys = encryption_key::keys_of_minio(&minio.environment).unwrap_or_default();
        let targets = Target::from_variables(minio.environment.iter());
        let minio_report = minio.finish(&providers, encryption_keys.as_deref());
        Ok(Self {
            folders,
            address,
            console_address,
            website_address: args.website_address.clone(),
            has_console,
            redirects_browsers,
            console_url,
            s3_url,
            root,
            region,
            domains,
            buckets: buckets.into_iter().map(|spec| spec.with_undo(args.undo.default_undo)).collect(),
            default_undo: args.undo.default_undo,
            declared: args.apply.as_deref().map(declared_file::read).transpose()?.map(|file| file.declared),
            cors,
            public_metrics,
            tls: tls(),
            console_tls: if args.tls.interfaces == Interfaces::All { tls() } else { None },
            encryption_keys,
            minio_master_keys: minio_keys.into_iter().map(|key| key.secret).collect(),
            config: api_config(args)?,
            redundancy,
            mirror: MirrorOptions::read(args)?,
            bus,
            credentials,
            cluster,
            has_minio_cors_default,
            tls_key: certificates.map(|found| found.key),
            targets,
            minio_report,
            providers,
        })
    }

    /// Returns how many copies an object gets if the catalog has no setting: `--copies`, or else what suits the disks.
    pub(super) fn copies(&self, store: &Store) -> Copies {
        if self.config.copies == Copies::default() { store.set.copies() } else { self.config.copies }
    }

    pub(super) const fn catalog_kind(&self) -> CatalogKind {
        if self.cluster.is_some() { CatalogKind::Shared } else { CatalogKind::Own }
    }

    /// Logs what the operator should know about these settings.
    pub(super) fn log(&self, args: &ServerArgs) {
        for warning in &self.minio_report.warnings {
            tracing::warn!("{warning}");
        }
        if self.minio_report.encrypts_all {
            tracing::info!("all new objects are encrypted; older objects and unfinished uploads stay as they are");
        }
        if self.has_minio_cors_default {
            tracing::info!(
                "as with MinIO, web pages from any origin may send requests to buckets without CORS rules: restrict this \
                 with --cors-origin"
            );
        }
        if self.root.as_ref().is_some_and(|root| root.key.secret().expose() == "minioadmin") {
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

/// Returns a function that gives the settings of a data server from the size of its disk.
pub(super) fn data_config(args: &ServerArgs) -> impl Fn(Space) -> DataConfig + use<> {
    let DiskArgs { reserve, scrub_every, scrub_rate, .. } = args.disks;
    let max_requests = args.bounds.max_requests(Machine::this());
    let zone = args.machines.zone.clone();
    move |space| {
        let default_reserve = (space.total_bytes / 100).clamp(MIN_RESERVE_BYTES, MAX_RESERVE_BYTES);
        DataConfig {
            max_requests,
            reserve_bytes: reserve.map_or(default_reserve, |reserve| reserve.as_u64()),
            scrub_every: scrub_period(*scrub_every),
            scrub_rate_bytes: scrub_rate.map_or(DataConfig::NO_SCRUB_RATE, |rate| rate.as_u64()),
            zone: zone.clone(),
            ..DataConfig::default()
        }
    }
}

fn api_config(args: &ServerArgs) -> Result<ApiConfig, Failure> {
    let mut upkeep = upkeep_config(&args.upkeep);
    // A claim keeps other API servers away from a blob while one of them repairs it.
    // After a crash, repairs must wait until the claims of the previous run have expired. Short claims do no harm, because a
    // running server renews its own.
    upkeep.claim_lasts = upkeep.claim_lasts.min(Duration::from_secs(20));
    let config = ApiConfig {
        max_requests: args.bounds.max_requests(Machine::this()),
        copies: copies(args.disks.copies)?,
        upkeep: Some(upkeep),
        ..ApiConfig::default()
    };
    let refused = |error: ConfigError| Failure::Usage(error.to_string());
    config.check().map_err(refused)?;
    // The disks are not known yet, but invalid options for their data servers should fail the start now.
    data_config(args)(Space { free_bytes: 0, total_bytes: 0 }).check().map_err(refused)?;
    Ok(config)
}

/// The key file takes precedence over Lode's own variables, and those over MinIO's.
fn given_root_key(args: &ServerArgs, minio: &mut Variables) -> Result<Option<GivenRootKey>, Failure> {
    if let Some(file) = args.s3.key_file.as_deref() {
        let key = root_key::of_file(file, root_key::LINES)?;
        return Ok(Some(GivenRootKey { key, origin: file.display().to_string() }));
    }
    let Some((key, variable)) = root_key::of_server(&minio.environment)? else { return Ok(None) };
    minio.note_root_key(variable);
    Ok(Some(GivenRootKey { key, origin: variable.to_owned() }))
}

fn console_url(minio: &mut Variables) -> Option<ConsolePlace> {
    const OWN: &str = "LODE_CONSOLE_URL";
    const MINIO: &str = "MINIO_BROWSER_REDIRECT_URL";
    let (name, url) = match minio.environment.get(OWN) {
        Some(url) => (OWN, url.trim().to_owned()),
        None => (MINIO, minio.take_keeping_cors_default(MINIO)?),
    };
    let place = ConsolePlace::at(&url);
    if place.is_none() {
        minio.warn(format!("{name} is ignored: write it like https://console.example.org"));
    }
    place
}

/// Returns the settings for several machines, or `None` if no option asks for that.
fn read_cluster(
    args: &ServerArgs,
    cluster_key: Option<&Credentials>,
    root: Option<&GivenRootKey>,
    tls: Option<ServerTls>,
) -> Result<Option<Cluster>, Failure> {
    let machines = &args.machines;
    if machines.bus.is_none() && machines.catalog.is_none() && machines.cluster_address.is_none() {
        return Ok(None);
    }
    if machines.catalog.as_ref().is_some_and(|catalog| !matches!(catalog, CatalogUrl::Postgres(_))) {
        let message = "--catalog (LODE_CATALOG) is for several machines, and must be postgres://…: leave it out on one \
             machine, which keeps its catalog in its directories";
        return Err(Failure::Usage(message.to_owned()));
    }
    let mut given = Vec::new();
    let mut lacking = Vec::new();
    let mut require =
        |is_given: bool, option: &'static str| if is_given { given.push(option) } else { lacking.push(option) };
    require(machines.bus.is_some(), "--bus amqp://… (RABBITMQ_SERVER)");
    require(machines.catalog.is_some(), "--catalog postgres://… (LODE_CATALOG)");
    require(machines.cluster_address.is_some(), "--cluster-address HOST:PORT");
    require(cluster_key.is_some(), "--cluster-key FILE, created with `lode cluster-key`");
    require(root.is_some(), "the same LODE_ROOT_KEY and LODE_ROOT_SECRET on each");
    let (Some(catalog), Some(address), []) = (&machines.catalog, &machines.cluster_address, &lacking[..]) else {
        let first = given.first().copied().unwrap_or_default();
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
    // API servers use TLS with data servers only if `--tls-ca` says which certificates to trust.
    let tls = if args.tls.ca.is_some() { tls } else { None };
    Ok(Some(Cluster { catalog: catalog.clone(), address: address.clone(), tls }))
}

fn random_cluster_key() -> Result<Credentials, Failure> {
    let secret = random_secret().map_err(cluster_key::no_random_bytes)?;
    let keys = ClusterKeys::new(ClusterKey::new(secret), None);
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
            assert_eq!(api_config(&args).unwrap().upkeep.unwrap().claim_lasts.as_secs(), seconds, "{line}");
        }
    }
}
