//! Arguments of `lode server`.

use std::path::PathBuf;
use std::str::FromStr;

use bytesize::ByteSize;
use clap::Args;
use humantime::Duration;
use lode_core::base::address::ServerAddress;
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::Redundancy;
use lode_core::redundancy::placement::hardware::HardwareName;
use lode_core::redundancy::placement::spread::Zone;
use lode_core::routes::console::S3Url;
use lode_smol::api::s3::Region;
use lode_smol::catalog::CatalogUrl;
use lode_smol::tls::Trust;

use super::cluster_key::ClusterKeyArgs;
use super::cors::CorsArgs;
use super::encryption_key::EncryptionKeyArgs;
use super::proxy::ProxyArgs;
use super::server::{BoundsArgs, LogArgs, ThreadArgs, UpkeepArgs};
use super::tls::{self, Interfaces, TlsModeArgs};
use super::undo::DefaultUndoArgs;
use super::values::{CatalogParser, ListenAddress, bytes, listed};
use crate::startup::exit::EXIT_STATUS_HELP;

/// Run a store for S3 clients on this machine's disks, alone or together with other machines
///
/// Give one folder for each disk. One folder keeps one copy of each object, and two keep two. A new store with more
/// gets an erasure code: see `lode redundancy`.
///
/// Each disk is known by an id in its folder, so their order and paths may change. Add a folder to grow, and put an empty one
/// in the place of a dead disk.
///
/// Every request needs a key. Set the root key with LODE_ROOT_KEY and LODE_ROOT_SECRET, or with MinIO's variables. Otherwise the
/// first start makes one, shows it, and keeps it in DIR/lode.sys/root.key.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{VARIABLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct ServerArgs {
    /// Folders for the objects; /mnt/d{1...6} stands for six of them
    ///
    /// A new folder must be empty, or is created. `mkdir DIR/NAME` makes a bucket.
    #[arg(value_name = "DIR")]
    pub(crate) folders: Vec<PathBuf>,

    /// A line for the log about each option of MinIO that has no effect.
    #[arg(skip)]
    pub(crate) ignored: Vec<String>,

    /// Address for S3 clients; without a host, every interface [default: :9000]
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_ADDRESS")]
    pub(crate) address: Option<PortAddress>,

    /// Address for the console in the browser, the `lode` commands and metrics [default: :9001, or a free port]
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_CONSOLE_ADDRESS")]
    pub(crate) console_address: Option<PortAddress>,

    /// Serve no console: only the commands and metrics use --console-address
    #[arg(long)]
    pub(crate) no_console: bool,

    /// Address for buckets that are websites [default: they are not served]
    ///
    /// The host name of a request is the name of the bucket, and only what is public is served: see `lode bucket set`. It
    /// speaks HTTPS if there is a certificate.
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_WEBSITE_ADDRESS")]
    pub(crate) website_address: Option<PortAddress>,

    /// Buckets to create if they do not exist, separated by commas
    #[arg(long, value_name = "NAME,…", env = "LODE_BUCKETS", value_delimiter = ',', value_parser = listed::<Bucket>)]
    pub(crate) buckets: Vec<Bucket>,

    /// File that declares buckets, users, policies and keys, to apply at each start: see `lode apply --help`
    #[arg(long, value_name = "FILE", env = "LODE_APPLY")]
    pub(crate) apply: Option<PathBuf>,

    /// Print the start message and the log as JSON
    #[arg(long)]
    pub(crate) json: bool,

    /// Print only the addresses at the start, and a root key that is new
    #[arg(long, short)]
    pub(crate) quiet: bool,

    /// Do not print the secret of a new root key, only the file that keeps it
    #[arg(long)]
    pub(crate) anonymous: bool,

    #[command(flatten)]
    pub(crate) s3: StoreS3Args,

    #[command(flatten)]
    pub(crate) encryption_key: EncryptionKeyArgs,

    #[command(flatten)]
    pub(crate) cors: CorsArgs,

    #[command(flatten)]
    pub(crate) undo: DefaultUndoArgs,

    #[command(flatten)]
    pub(crate) tls: StoreTlsArgs,

    #[command(flatten)]
    pub(crate) disks: DiskArgs,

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
    /// Reads that need parity may take four times as much.
    /// [default: 1/32 of the memory of the machine or container, from 16MiB to 4GiB]
    #[arg(long, value_name = "SIZE", value_parser = bytes, help_heading = "Bounds")]
    pub(crate) held_memory: Option<ByteSize>,

    /// File to which one line of JSON is added for each request of a client; - for standard output [default: none]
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
    /// Domain of the store, if buckets have host names of their own; can be repeated
    ///
    /// With s3.example.org, the bucket photos can also be reached as photos.s3.example.org.
    #[arg(long = "s3-domain", value_name = "DOMAIN")]
    pub(crate) domains: Vec<String>,

    /// Address of S3 in the console's links, with http or https before it [default: the port of --address]
    #[arg(long = "s3-url", value_name = "URL", env = "LODE_S3_URL")]
    pub(crate) url: Option<S3Url>,

    /// Region that S3 clients are told [default: us-east-1]
    #[arg(long = "s3-region", value_name = "NAME")]
    pub(crate) region: Option<Region>,

    /// File with the root key, in two lines: LODE_ROOT_KEY=… and LODE_ROOT_SECRET=…
    ///
    /// The environment variables with these names take precedence.
    #[arg(long = "s3-key-file", value_name = "FILE")]
    pub(crate) key_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "TLS")]
pub(crate) struct StoreTlsArgs {
    /// File with the certificate, in PEM, followed by those of its issuers [default: plain HTTP]
    ///
    /// When the file changes, new connections use the new certificate; no restart is needed.
    #[arg(long = "tls-cert", value_name = "FILE", requires = "key")]
    pub(crate) certificate: Option<PathBuf>,

    /// File with the key of the certificate, in PEM; it may be the same file
    #[arg(long = "tls-key", value_name = "FILE", requires = "certificate")]
    pub(crate) key: Option<PathBuf>,

    /// Folder with the certificate in public.crt and its key in private.key, as for MinIO
    ///
    /// Subfolders with such files serve further host names. Without both files, the server speaks plain HTTP.
    #[arg(long, short = 'S', value_name = "DIR", conflicts_with = "certificate")]
    pub(crate) certs_dir: Option<PathBuf>,

    /// Addresses that speak TLS: only --address (s3), or --console-address too (all)
    #[arg(long = "tls-interfaces", value_name = "WHICH", default_value = "all", hide_possible_values = true)]
    pub(crate) interfaces: Interfaces,

    #[command(flatten)]
    pub(crate) mode: TlsModeArgs,

    /// Speak TLS with other machines, and use only those whose certificate one of the CAs in this file has signed
    ///
    /// `system` stands for the CAs that this machine trusts. The certificate must also be for the host of --cluster-address.
    #[arg(long = "tls-ca", value_name = "FILE", value_parser = tls::trust_parser(), requires = "bus")]
    pub(crate) ca: Option<Trust>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Disks")]
pub(crate) struct DiskArgs {
    /// Code or number of copies of a new store on one machine [default: 2+1, 2+2, 3+2 or 4+2 for 3, 4, 5 or more disks]
    ///
    /// After the first start, `lode redundancy set` changes it.
    #[arg(long, value_name = "K+M|N", env = "LODE_REDUNDANCY", conflicts_with = "copies")]
    pub(crate) redundancy: Option<Redundancy>,

    /// Number of copies while no redundancy is set [default: one on each disk, and at most 3; with several machines 3]
    ///
    /// With this option, a new store gets no code. A write needs more than half of this number, however many disks have failed.
    #[arg(long, value_name = "N")]
    pub(crate) copies: Option<usize>,

    /// Space to keep free on each disk, for the catalog and for deletions [default: 1 % of the disk, at most 1GiB]
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub(crate) reserve: Option<ByteSize>,

    /// How often all data is read to find damage; 0 for never
    #[arg(long, value_name = "DURATION", default_value = "7days")]
    pub(crate) scrub_every: Duration,

    /// Bytes per second that this check may read on each disk; 0 for no limit [default: enough to end in time]
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub(crate) scrub_rate: Option<ByteSize>,

    /// Rebuild a lost catalog, or replace disks by empty folders, although objects may be only on absent disks
    ///
    /// Until one of these disks is back, such objects do not exist for clients, and what was overwritten or deleted only there
    /// has its old content.
    #[arg(long)]
    pub(crate) recover_without_missing_disks: bool,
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

    /// That address as the others know it, if it means every interface or is behind NAT
    #[arg(long, value_name = "HOST:PORT", requires = "cluster_address", value_parser = super::values::advertised)]
    pub(crate) advertise: Option<ServerAddress>,

    /// Group of machines that can fail together, such as a rack or a room
    #[arg(long, value_name = "NAME")]
    pub(crate) zone: Option<Zone>,

    /// Name of this machine; virtual machines that share a host need the same [default: found out]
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
Variables of MinIO that count if the setting is not made in another way:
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
With any of them, --cors-origin is every origin by default. These count, too:
  MINIO_VOLUMES                          the folders, unless those in the arguments hold a store
  MINIO_CONFIG_ENV_FILE                  a file with MinIO's variables; it wins over the environment
  MINIO_KMS_SECRET_KEY=NAME:BASE64       one more encryption key; also with _FILE
  MINIO_KMS_AUTO_ENCRYPTION=on           encrypt all new objects
  MINIO_BROWSER_REDIRECT=off             do not lead browsers from --address to the console
The log names the other variables and options of MinIO as ignored.

Single sign-on by OpenID Connect; MINIO_IDENTITY_OPENID_… counts like LODE_OPENID_…:
  LODE_OPENID_CONFIG_URL                 https://…/.well-known/openid-configuration
  LODE_OPENID_CLIENT_ID, …_CLIENT_SECRET this store as a client of the provider
  LODE_OPENID_CLAIM_NAME                 the claim that names policies [default: policy]
  LODE_OPENID_ROLE_POLICY                instead: the policies of everybody who signs on
  LODE_CONSOLE_URL                       browsers come back to this address and /oauth_callback
";
