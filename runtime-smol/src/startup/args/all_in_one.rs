//! Arguments of `lode server`.

use std::fmt;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::str::FromStr;

use bytesize::ByteSize;
use clap::Args;
use lode_core::base::address::ServerAddress;
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::Redundancy;
use lode_core::redundancy::placement::hardware::HardwareName;
use lode_core::redundancy::placement::spread::Zone;
use lode_core::routes::console::S3Url;
use lode_smol::api::s3::Region;
use lode_smol::catalog::CatalogUrl;
use lode_smol::tls::Trust;

use super::adoption::AdoptionArgs;
use super::cluster_key::ClusterKeyArgs;
use super::cors::CorsArgs;
use super::encryption_key::EncryptionKeyArgs;
use super::proxy::ProxyArgs;
use super::public_metrics::PublicMetricsArgs;
use super::server::{BoundsArgs, LogArgs, ThreadArgs, UpkeepArgs};
use super::tls::{self, Interfaces, TlsModeArgs};
use super::undo::DefaultUndoArgs;
use super::values::{CatalogParser, ListenAddress, bytes, listed_bucket};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;

/// Run an S3 store on this machine's disks, alone or in a cluster
///
/// Give one directory per disk. With one or two directories, each holds a copy of every object. A new store with three or more
/// uses erasure coding: see `lode redundancy`.
///
/// Lode identifies each disk by an ID in its directory, so their order and paths may change. Add a directory to grow the store.
/// Replace a failed disk with an empty directory.
///
/// Clients need an access key. Set the root key with LODE_ROOT_KEY and LODE_ROOT_SECRET, or with MinIO's variables. Otherwise
/// the first start generates one, prints it, and saves it in DIR/lode.sys/root.key.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{VARIABLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct ServerArgs {
    /// Data directories, one per disk; /mnt/d{1...6} expands to six
    ///
    /// A new directory must be empty, except with --adopt-minio, and is created if it is missing.
    /// `mkdir DIR/NAME` creates a bucket.
    #[arg(value_name = "DIR")]
    pub(crate) folders: Vec<PathBuf>,

    /// A line for the log about each option of MinIO that has no effect.
    #[arg(skip)]
    pub(crate) ignored: Vec<String>,

    /// Address for S3 clients; without a host, every interface [default: :9000]
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_ADDRESS")]
    pub(crate) address: Option<PortAddress>,

    /// Address for the web console, the `lode` commands and metrics [default: :9001, or a free port]
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_CONSOLE_ADDRESS")]
    pub(crate) console_address: Option<PortAddress>,

    /// Disable the web console; --console-address still serves the `lode` commands and metrics
    #[arg(long)]
    pub(crate) no_console: bool,

    /// Address for static websites [default: disabled]
    ///
    /// The request's host name selects the bucket, and only public objects are served: see `lode bucket set`. It uses HTTPS if
    /// there is a certificate.
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_WEBSITE_ADDRESS")]
    pub(crate) website_address: Option<PortAddress>,

    /// Buckets to create if they do not exist, separated by commas
    #[arg(long, value_name = "NAME,…", env = "LODE_BUCKETS", value_delimiter = ',', value_parser = listed_bucket)]
    pub(crate) buckets: Vec<Bucket>,

    /// File that declares buckets, users, policies and access keys, to apply at each start: see `lode apply --help`
    #[arg(long, value_name = "FILE", env = "LODE_APPLY")]
    pub(crate) apply: Option<PathBuf>,

    /// Print the start message and the log as JSON
    #[arg(long)]
    pub(crate) json: bool,

    /// At startup, print only the addresses and a newly generated root key
    #[arg(long, short)]
    pub(crate) quiet: bool,

    /// Do not print the secret of a new root key, only the path of its file
    #[arg(long)]
    pub(crate) anonymous: bool,

    #[command(flatten)]
    pub(crate) s3: StoreS3Args,

    #[command(flatten)]
    pub(crate) encryption_key: EncryptionKeyArgs,

    #[command(flatten)]
    pub(crate) cors: CorsArgs,

    #[command(flatten)]
    pub(crate) metrics: PublicMetricsArgs,

    #[command(flatten)]
    pub(crate) undo: DefaultUndoArgs,

    #[command(flatten)]
    pub(crate) tls: StoreTlsArgs,

    #[command(flatten)]
    pub(crate) disks: DiskArgs,

    #[command(flatten)]
    pub(crate) adoption: AdoptionArgs,

    #[command(flatten)]
    pub(crate) machines: MachinesArgs,

    #[command(flatten)]
    pub(crate) cluster_key: ClusterKeyArgs,

    #[command(flatten)]
    pub(crate) upkeep: UpkeepArgs,

    #[command(flatten)]
    pub(crate) proxies: ProxyArgs,

    #[command(flatten)]
    pub(crate) bounds: BoundsArgs,

    /// Memory for uploads of up to 1 MiB, which are buffered until they are stored
    ///
    /// Reads that need parity may take four times as much, and XML, JSON and forms an eighth.
    /// [default: 1/32 of the memory of the machine or container, from 16MiB to 4GiB]
    #[arg(long, value_name = "SIZE", value_parser = bytes, help_heading = "Limits")]
    pub(crate) held_memory: Option<ByteSize>,

    /// Append one line of JSON per client request to this file; - for standard output [default: none]
    #[arg(long, value_name = "FILE", help_heading = "Process")]
    pub(crate) audit_log: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) threads: ThreadArgs,

    #[command(flatten)]
    pub(crate) log: LogArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "S3")]
pub(crate) struct StoreS3Args {
    /// Domain for virtual-hosted-style requests; can be repeated
    ///
    /// With s3.example.org, the bucket photos can also be reached as photos.s3.example.org.
    #[arg(long = "s3-domain", value_name = "DOMAIN")]
    pub(crate) domains: Vec<String>,

    /// Public URL of the S3 API, for the console's presigned URLs [default: the port of --address]
    #[arg(long = "s3-url", value_name = "URL", env = "LODE_S3_URL")]
    pub(crate) url: Option<S3Url>,

    /// Region reported to S3 clients [default: us-east-1]
    #[arg(long = "s3-region", value_name = "NAME")]
    pub(crate) region: Option<Region>,

    /// File with the root key, in two lines: LODE_ROOT_KEY=… and LODE_ROOT_SECRET=…
    ///
    /// It overrides the environment variables with these names.
    #[arg(long = "s3-key-file", value_name = "FILE")]
    pub(crate) key_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "TLS")]
pub(crate) struct StoreTlsArgs {
    /// PEM certificate chain [default: plain HTTP]
    ///
    /// When the file changes, new connections use the new certificate; no restart is needed.
    #[arg(long = "tls-cert", value_name = "FILE", requires = "key")]
    pub(crate) certificate: Option<PathBuf>,

    /// PEM private key; may be the same file as the certificate
    #[arg(long = "tls-key", value_name = "FILE", requires = "certificate")]
    pub(crate) key: Option<PathBuf>,

    /// Directory with the certificate and private key, as MinIO, certbot or Kubernetes names them
    ///
    /// The names are public.crt and private.key, fullchain.pem and privkey.pem, or tls.crt and tls.key. Subdirectories with
    /// such files serve additional host names. The certificates in the subdirectory CAs are trusted for identity providers and
    /// event targets. With only that subdirectory, the server uses plain HTTP.
    #[arg(long, short = 'S', value_name = "DIR", conflicts_with = "certificate")]
    pub(crate) certs_dir: Option<PathBuf>,

    /// Addresses that use TLS: only --address (s3), or --console-address too (all)
    #[arg(long = "tls-interfaces", value_name = "WHICH", default_value = "all", hide_possible_values = true)]
    pub(crate) interfaces: Interfaces,

    #[command(flatten)]
    pub(crate) mode: TlsModeArgs,

    /// Use TLS between machines, and verify their certificates against the CAs in this file
    ///
    /// `system` stands for the CAs that this machine trusts. The certificate must also be for the host of --cluster-address.
    #[arg(long = "tls-ca", value_name = "FILE", value_parser = tls::trust_parser(), requires = "bus")]
    pub(crate) ca: Option<Trust>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Disks")]
pub(crate) struct DiskArgs {
    /// Erasure coding or number of copies of a new store on one machine [default: 2+1, 2+2, 3+2 or 4+2 for 3, 4, 5, and
    /// 6 or more disks]
    ///
    /// After the first start, `lode redundancy set` changes it.
    #[arg(long, value_name = "K+M|N", env = "LODE_REDUNDANCY", conflicts_with = "copies")]
    pub(crate) redundancy: Option<Redundancy>,

    /// Number of copies while no redundancy is set [default: one on each disk, and at most 3; with several machines 3]
    ///
    /// With this option, a new store does not use erasure coding. A write needs more than half of this number, however many
    /// disks have failed.
    #[arg(long, value_name = "N")]
    pub(crate) copies: Option<usize>,

    /// Number of copies of the catalog on one machine [default: auto for a new store; otherwise as at the last start]
    ///
    /// `auto` is one more than the disks that the store's redundancy survives, or one in each of --catalog-dirs. With several
    /// copies, the server keeps running when a disk with one of them fails. 1 is a single file, as in earlier releases.
    #[arg(long, value_name = "auto|N", env = "LODE_CATALOG_COPIES")]
    pub(crate) catalog_copies: Option<CatalogCopies>,

    /// Keep the catalog in these directories, such as on SSDs, and not on the data disks
    ///
    /// Each gets one copy. Without this option, the catalog moves back to the data disks.
    #[arg(long, value_name = "DIR", env = "LODE_CATALOG_DIRS", value_delimiter = ',')]
    pub(crate) catalog_dirs: Vec<String>,

    /// Space to keep free on each disk, for the catalog and for deletions [default: 1 % of the disk, at most 1GiB]
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub(crate) reserve: Option<ByteSize>,

    /// How often all data is read to find corruption (a scrub); 0 for never
    #[arg(long, value_name = "DURATION", default_value = "7days")]
    pub(crate) scrub_every: HumanDuration,

    /// Bytes per second that a scrub may read on each disk; 0 for no limit [default: enough to finish in time]
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub(crate) scrub_rate: Option<ByteSize>,

    /// Do not wait for missing disks, even if they may have a newer catalog, or the only copies of some objects
    ///
    /// The server recovers its catalog from the other disks, and replaces disks with empty directories.
    /// Until one of the missing disks returns, such objects are missing. If only those disks recorded an overwrite or a deletion, the
    /// object has its old content.
    #[arg(long)]
    pub(crate) recover_without_missing_disks: bool,

    /// Serve the old state read-only instead of waiting for missing disks, so that you can rescue files
    ///
    /// Overwritten and deleted objects may be served, newer ones may be missing, and deleted access keys may work. Keep your
    /// applications away, for example with --address 127.0.0.1:9100.
    #[arg(long, conflicts_with = "recover_without_missing_disks")]
    pub(crate) read_only_without_missing_disks: bool,

    /// Restore a catalog backup even if it names none of the store's disks
    ///
    /// Such a backup is usually that of another store. Its users and access keys then work in this store.
    #[arg(long)]
    pub(crate) accept_foreign_backup: bool,
}

/// The value of `--catalog-copies`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CatalogCopies {
    Auto,
    Exactly(NonZeroUsize),
}

impl FromStr for CatalogCopies {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "auto" {
            return Ok(Self::Auto);
        }
        text.parse().map(Self::Exactly).map_err(|_| "write auto, or a number of at least 1")
    }
}

impl fmt::Display for CatalogCopies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => f.write_str("auto"),
            Self::Exactly(copies) => copies.fmt(f),
        }
    }
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Several machines")]
pub(crate) struct MachinesArgs {
    /// RabbitMQ broker: amqp://user:password@host:port/vhost, or amqps://… for TLS
    ///
    /// Needs --catalog, --cluster-key, --cluster-address, and the same root key on all machines. If a URL contains a password,
    /// use its environment variable: all users of the machine can see arguments.
    #[arg(long, value_name = "URL", env = "RABBITMQ_SERVER", hide_env_values = true)]
    pub(crate) bus: Option<String>,

    /// Database that the machines share: postgres://user:password@host:port/database
    #[arg(long, value_name = "URL", env = "LODE_CATALOG", hide_env_values = true, value_parser = CatalogParser)]
    pub(crate) catalog: Option<CatalogUrl>,

    /// Address at which the other machines reach all disks of this one
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_CLUSTER_ADDRESS")]
    pub(crate) cluster_address: Option<PortAddress>,

    /// Address to announce to other machines, if --cluster-address listens on all interfaces or is behind NAT
    #[arg(long, value_name = "HOST:PORT", requires = "cluster_address", value_parser = super::values::advertised)]
    pub(crate) advertise: Option<ServerAddress>,

    /// Group of machines that can fail together, such as a rack or a room
    #[arg(long, value_name = "NAME")]
    pub(crate) zone: Option<Zone>,

    /// Name of this machine; use the same name for virtual machines that share a host [default: detected]
    #[arg(long, value_name = "NAME", env = "LODE_MACHINE")]
    pub(crate) machine: Option<HardwareName>,
}

/// An address to listen on, in which the host may be left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PortAddress {
    Everywhere(u16),
    At(ListenAddress),
}

impl FromStr for PortAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if let Ok(port) = text.strip_prefix(':').unwrap_or(text).parse() {
            return Ok(Self::Everywhere(port));
        }
        let refused =
            |_| "write :PORT or HOST:PORT with a port up to 65535, such as :9000 or 127.0.0.1:9000".to_owned();
        text.parse().map(Self::At).map_err(refused)
    }
}

const EXAMPLES: &str = "\
Examples:
  lode server /srv/lode
  lode server /mnt/d{1...6} --buckets photos,backups --tls-cert store.crt --tls-key store.key
  lode server /mnt/d{1...6} --bus amqp://lode@broker --catalog postgres://lode@db/lode \\
    --cluster-key /etc/lode/cluster.key --cluster-address 10.0.0.11:9002
";

const VARIABLES: &str = "\
MinIO variables that apply unless Lode's own option or variable is set:
  MINIO_ROOT_USER, MINIO_ROOT_PASSWORD   the root key; also with _FILE
  MINIO_ACCESS_KEY, MINIO_SECRET_KEY     their older names
  MINIO_REGION, MINIO_SITE_REGION        --s3-region; also MINIO_REGION_NAME
  MINIO_DEFAULT_BUCKETS                  --buckets; also NAME:download, :upload or :public
  MINIO_API_CORS_ALLOW_ORIGIN            --cors-origin
  MINIO_ADDRESS, MINIO_CONSOLE_ADDRESS   --address, --console-address
  MINIO_DOMAIN                           --s3-domain
  MINIO_SERVER_URL                       --s3-url
  MINIO_STORAGE_CLASS_STANDARD=EC:N      --redundancy with N parity shards, over all disks
  MINIO_BROWSER=off                      --no-console
If any of them is set, --cors-origin allows every origin by default. Also supported:
  MINIO_VOLUMES                          data directories, unless the DIR arguments hold a store
  MINIO_CONFIG_ENV_FILE                  a file with MinIO's variables; overrides the environment
  MINIO_KMS_SECRET_KEY=NAME:BASE64       one more encryption key; also with _FILE
  MINIO_KMS_AUTO_ENCRYPTION=on|off       encrypt all new objects, or only on request
  MINIO_PROMETHEUS_AUTH_TYPE=public      --public-metrics store
  MINIO_BROWSER_REDIRECT=off             do not redirect browsers from --address to the console
The log lists the MinIO variables and options that are ignored.

Single sign-on with OpenID Connect; MINIO_IDENTITY_OPENID_… works like LODE_OPENID_…:
  LODE_OPENID_CONFIG_URL                 https://…/.well-known/openid-configuration
  LODE_OPENID_CLIENT_ID, …_CLIENT_SECRET this store's client credentials at the provider
  LODE_OPENID_CLAIM_NAME                 the claim that names policies [default: policy]
  LODE_OPENID_ROLE_POLICY                instead: the policies of everyone who signs in
  LODE_CONSOLE_URL                       the redirect URI is this URL plus /oauth_callback
";
