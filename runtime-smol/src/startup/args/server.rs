//! Arguments of the commands that run servers.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytesize::ByteSize;
use clap::Args;
use clap::builder::BoolishValueParser;
use lode_core::base::address::ServerAddress;
use lode_core::redundancy::placement::hardware::HardwareName;
use lode_core::redundancy::placement::spread::Zone;
use lode_core::routes::console::S3Url;
use lode_smol::api::s3::Region;
use lode_smol::base::machine::Machine;
use lode_smol::catalog::CatalogUrl;
use lode_smol::http::server::Limits;
use lode_smol::tls::TlsFiles;

use super::all_in_one::PortAddress;
use super::cluster_key::ClusterKeyArgs;
use super::cors::CorsArgs;
use super::encryption_key::EncryptionKeyArgs;
use super::proxy::ProxyArgs;
use super::public_metrics::PublicMetricsArgs;
use super::tls::{self, ApiTlsArgs, DataTlsArgs};
use super::undo::DefaultUndoArgs;
use super::values::{CatalogParser, ListenAddress, bytes};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::failure::Failure;
use crate::startup::log::{LogFormat, LogLevel};

/// Run only an API server, which answers clients and stores nothing itself
///
/// Any number of API servers can share a message bus. If the bus or PostgreSQL cannot be reached, the server logs this,
/// keeps trying, and serves what it can. Requests that need the database get 503 until it is back.
///
/// With a catalog, the server needs a root key in LODE_ROOT_KEY and LODE_ROOT_SECRET, and its data servers need a cluster key.
#[derive(Debug, Args)]
#[command(after_help = API_EXAMPLES, after_long_help = format!("{API_EXAMPLES}\n{API_ANSWERS}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct ApiArgs {
    /// Address on which to serve clients. Required
    ///
    /// 0.0.0.0:7401 listens on every interface. With a catalog, clients need an access key. With --catalog none they need
    /// none, so any address but a loopback address needs --require-key or --allow-unauthenticated.
    #[arg(long, value_name = "HOST:PORT", env = "LISTEN_ADDRESS")]
    pub(crate) listen: Option<ListenAddress>,

    /// Always require an access key on this address
    ///
    /// This is the default with a catalog, where the option lets a server start without a root key. With --catalog none, set
    /// LODE_ROOT_KEY and LODE_ROOT_SECRET to the only access key.
    #[arg(long)]
    pub(crate) require_key: bool,

    #[command(flatten)]
    pub(crate) unauthenticated: UnauthenticatedArgs,

    /// Address for the web console [default: disabled]
    ///
    /// Users sign in with an access key; LODE_ROOT_KEY and LODE_ROOT_SECRET set one that always works. This address also serves
    /// the HTTP API, like --listen, but always requires an access key. It uses HTTPS if --tls-cert is set.
    #[arg(long, value_name = "[HOST]:PORT")]
    pub(crate) console_address: Option<PortAddress>,

    /// Address for static websites [default: disabled]
    ///
    /// The request's host name selects the bucket, and only public objects are served: see `lode bucket set`. It uses HTTPS if
    /// there is a certificate.
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_WEBSITE_ADDRESS")]
    pub(crate) website_address: Option<PortAddress>,

    /// Public URL of the S3 API, for the console's presigned URLs [default: the port of --s3]
    #[arg(long, value_name = "URL", env = "LODE_S3_URL")]
    pub(crate) s3_url: Option<S3Url>,

    #[command(flatten)]
    pub(crate) s3: S3Args,

    #[command(flatten)]
    pub(crate) encryption_key: EncryptionKeyArgs,

    #[command(flatten)]
    pub(crate) bus: BusArgs,

    #[command(flatten)]
    pub(crate) cluster_key: ClusterKeyArgs,

    /// Database for the names and versions of objects. Required
    ///
    /// `sqlite:PATH` is a file, for API servers on one machine. `postgres://user:password@host:port/database` is for
    /// API servers on several machines. Both give you several copies of each object, versions, atomic overwrites,
    /// conditional requests, listings and S3.
    ///
    /// `none` is the compatibility mode, for clusters that include servers of the Go implementation that preceded Lode. Each
    /// object has one copy, and API servers find it by asking all data servers.
    #[arg(long, value_name = "CATALOG", env = "LODE_CATALOG", hide_env_values = true, value_parser = CatalogParser)]
    #[arg(help_heading = None)]
    pub(crate) catalog: Option<CatalogUrl>,

    /// Number of copies of each object [default: 3, or one on each data server if there are fewer]
    ///
    /// A PUT succeeds when more than half of the copies are on disk. If there are too few data servers for that, it is
    /// refused. Without this option, one of two data servers is enough. Without a catalog there is always one copy.
    #[arg(long, value_name = "N", help_heading = None)]
    pub(crate) copies: Option<usize>,

    #[command(flatten)]
    pub(crate) upkeep: UpkeepArgs,

    #[command(flatten)]
    pub(crate) tls: ApiTlsArgs,

    /// Append one line of JSON per client request to this file; - for standard output [default: none]
    ///
    /// Each line records the client, its address, the request and the result, but no secrets. If the file is rotated, a new one
    /// is created. A slow or full disk never blocks requests: lines are dropped, and the server log reports it.
    #[arg(long, value_name = "FILE", help_heading = "Process")]
    pub(crate) audit_log: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) proxies: ProxyArgs,

    /// Time without a heartbeat after which a data server is removed from the cluster
    ///
    /// Must be longer than the heartbeat period, and should be at least twice as long. While the bus is down, no data
    /// server is removed.
    #[arg(long, value_name = "DURATION", default_value = "10s", help_heading = "Timing")]
    pub(crate) expiry: HumanDuration,

    /// Time between the heartbeats of data servers
    ///
    /// Only used to check --expiry. Set it to the value that the data servers use.
    #[arg(long, value_name = "DURATION", default_value = "5s", help_heading = "Timing")]
    pub(crate) heartbeat_period: HumanDuration,

    /// Longest time to search the data servers for an object
    ///
    /// A search only takes this long if a data server does not answer.
    #[arg(long, value_name = "DURATION", default_value = "1s", help_heading = "Timing")]
    pub(crate) locate_deadline: HumanDuration,

    /// Time to wait for an answer on the bus before a data server is asked over HTTP
    ///
    /// Must be shorter than --locate-deadline. While the bus is down, data servers are asked over HTTP at once.
    #[arg(long, value_name = "DURATION", default_value = "250ms", help_heading = "Timing")]
    pub(crate) ask_directly_after: HumanDuration,

    /// Uploads up to this size are buffered in memory until they are stored
    ///
    /// If a data server fails during the upload, the buffered body is sent to another one. Larger uploads are passed on as
    /// they arrive: if too many of their data servers fail, the client gets 503 and has to send the body again.
    #[arg(long, value_name = "SIZE", value_parser = bytes, default_value = "1MiB", help_heading = "Limits")]
    pub(crate) held_body: ByteSize,

    /// Memory for all buffered uploads together
    ///
    /// When it is used up, a further upload waits a moment and is then passed on as it arrives, like a larger one.
    /// Reads that need parity may take four times as much, and XML, JSON and forms an eighth.
    /// [default: 1/32 of the memory of the machine or container, from 16MiB to 4GiB]
    #[arg(long, value_name = "SIZE", value_parser = bytes, help_heading = "Limits")]
    pub(crate) held_memory: Option<ByteSize>,

    #[command(flatten)]
    pub(crate) bounds: BoundsArgs,

    #[command(flatten)]
    pub(crate) threads: ThreadArgs,

    #[command(flatten)]
    pub(crate) log: LogArgs,
}

/// Run only a data server, which stores objects in a directory
///
/// It joins the cluster with its first heartbeat, as soon as it has reached the bus. Objects are synced to disk before
/// they are acknowledged, so it is safe to kill the process at any time.
#[derive(Debug, Args)]
#[command(after_help = DATA_EXAMPLES, after_long_help = format!("{DATA_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct DataArgs {
    /// Address on which to serve API servers. Required
    ///
    /// API servers must be able to reach this address, unless you give another one with --advertise. Without a cluster
    /// key, it must be a loopback address, and the server works only with API servers that have --catalog none.
    #[arg(long, value_name = "HOST:PORT", env = "LISTEN_ADDRESS")]
    pub(crate) listen: Option<ListenAddress>,

    #[command(flatten)]
    pub(crate) unauthenticated: UnauthenticatedArgs,

    /// Address at which API servers reach this server [default: the value of --listen]
    ///
    /// Needed if the server listens on every interface (0.0.0.0) or is behind NAT.
    #[arg(long, value_name = "HOST:PORT", value_parser = super::values::advertised)]
    pub(crate) advertise: Option<ServerAddress>,

    /// Data directory; created if it does not exist. Required
    ///
    /// Each data server needs its own directory.
    #[arg(long, value_name = "DIR", env = "STORAGE_ROOT")]
    pub(crate) root: Option<PathBuf>,

    /// Group of servers that can fail together, such as a rack or a room
    ///
    /// With a catalog, the copies of an object are kept in different zones if there are enough. Within the zones they are
    /// kept on different machines, and within these on different disks.
    #[arg(long, value_name = "NAME")]
    pub(crate) zone: Option<Zone>,

    /// Name of this machine [default: detected, also in containers]
    ///
    /// Needed for virtual machines and system containers (LXC) that share a host. Give the same name to all data servers
    /// of that host.
    #[arg(long, value_name = "NAME", env = "LODE_MACHINE")]
    pub(crate) machine: Option<HardwareName>,

    /// Name of the disk within the machine [default: the device that holds --root]
    ///
    /// Needed for virtual disks that share a real one.
    #[arg(long, value_name = "NAME")]
    pub(crate) disk: Option<HardwareName>,

    #[command(flatten)]
    pub(crate) bus: BusArgs,

    #[command(flatten)]
    pub(crate) cluster_key: ClusterKeyArgs,

    #[command(flatten)]
    pub(crate) tls: DataTlsArgs,

    /// Time between heartbeats
    ///
    /// Must be much shorter than the --expiry of the API servers.
    #[arg(long, value_name = "DURATION", default_value = "5s", help_heading = "Timing")]
    pub(crate) heartbeat_period: HumanDuration,

    /// How often all data on the disk is read to find corruption (a scrub); 0 for never
    ///
    /// After a restart the check continues where it was. Damaged copies are not served. With a catalog they are
    /// replaced from another copy.
    #[arg(long, value_name = "DURATION", default_value = "7days", help_heading = "Timing")]
    pub(crate) scrub_every: HumanDuration,

    /// Bytes per second that a scrub may read; 0 for no limit [default: enough to finish in time]
    #[arg(long, value_name = "SIZE", value_parser = bytes, help_heading = "Limits")]
    pub(crate) scrub_rate: Option<ByteSize>,

    /// Space to keep free on the disk
    ///
    /// With less free space, the server accepts no new objects.
    #[arg(long, value_name = "SIZE", value_parser = bytes, default_value = "1MiB", help_heading = "Limits")]
    pub(crate) reserve: ByteSize,

    #[command(flatten)]
    pub(crate) bounds: BoundsArgs,

    #[command(flatten)]
    pub(crate) threads: ThreadArgs,

    #[command(flatten)]
    pub(crate) log: LogArgs,
}

/// Repair and clean-up; both need a catalog.
#[derive(Debug, Args)]
#[command(next_help_heading = "Background maintenance")]
pub(crate) struct UpkeepArgs {
    /// Time after which the copies of a lost data server are replaced on others
    ///
    /// If the server comes back earlier, nothing is copied. While the bus is down, no server counts as lost.
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    pub(crate) repair_after: HumanDuration,

    /// Average bytes per second that this server may copy for repairs [default: what disks and clients allow]
    ///
    /// Every API server repairs, so the total is higher. An object is repaired by one of them at a time. The rate also
    /// covers rebalancing and conversions, which otherwise get 50MiB.
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub(crate) repair_rate: Option<ByteSize>,

    /// How often to check that all objects have all their copies
    ///
    /// The API servers ask the data servers for this. The copies on one data server are also checked when it comes
    /// back, is drained, or has been gone for --repair-after.
    #[arg(long, value_name = "DURATION", default_value = "6h")]
    pub(crate) audit_every: HumanDuration,

    /// Age at which data that belongs to no object is deleted, and how often to search for it
    ///
    /// Such data remains, for example, after interrupted uploads. Uploads must finish within 24 times this duration.
    /// Large S3 objects that are deleted keep their data for this duration, for clients that are still reading them.
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    pub(crate) garbage_age: HumanDuration,

    /// How long to keep data that is unknown to the catalog, counted from when it is found
    ///
    /// This data comes from uploads that failed, or was stored before the catalog was replaced by an older one without
    /// anybody noticing. `lode catalog recover --set-aside` can bring it back. Lode uses --garbage-age instead if it is
    /// longer, or if a disk has less than 5% free.
    ///
    /// The tombstones of objects that S3 clients have deleted expire after this time, too, plus twice --garbage-age.
    #[arg(long, value_name = "DURATION", default_value = "7days")]
    pub(crate) set_aside_for: HumanDuration,

    /// Length of a day in the lifecycle rules of S3 buckets
    ///
    /// For testing only: with 10s, a rule that expires objects after 3 days does so after 30 seconds. Give all API servers the
    /// same value.
    #[arg(long, value_name = "DURATION", default_value = "1day")]
    pub(crate) lifecycle_day: HumanDuration,
}

/// Where S3 clients are served, and by which key.
#[derive(Debug, Args)]
#[command(next_help_heading = "S3")]
pub(crate) struct S3Args {
    /// Address on which to serve S3 clients [default: S3 is not served]
    ///
    /// Needs a catalog and a root key: set LODE_ROOT_KEY and LODE_ROOT_SECRET, or use --s3-key-file. Give all API servers the
    /// same root key; `lode key` creates more access keys. For HTTPS, add --tls-cert and --tls-key.
    #[arg(id = "s3", long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<ListenAddress>,

    /// Domain for virtual-hosted-style requests; can be repeated
    ///
    /// With s3.example.org, the bucket photos can also be reached as photos.s3.example.org.
    #[arg(long = "s3-domain", value_name = "DOMAIN", requires = "s3")]
    pub(crate) domains: Vec<String>,

    /// Region reported to S3 clients [default: us-east-1]
    ///
    /// Clients may be configured with any region. Give all API servers of a cluster the same value.
    #[arg(long = "s3-region", value_name = "NAME", requires = "s3")]
    pub(crate) region: Option<Region>,

    /// File with the root key, in two lines: LODE_ROOT_KEY=… and LODE_ROOT_SECRET=…
    ///
    /// It overrides the environment variables with these names.
    #[arg(long = "s3-key-file", value_name = "FILE", requires = "s3")]
    pub(crate) key_file: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) cors: CorsArgs,

    #[command(flatten)]
    pub(crate) metrics: PublicMetricsArgs,

    #[command(flatten)]
    pub(crate) undo: DefaultUndoArgs,

    #[command(flatten)]
    pub(crate) tls: TlsArgs,
}

/// The certificate of the S3 endpoint.
#[derive(Debug, Args)]
#[command(next_help_heading = "S3")]
pub(crate) struct TlsArgs {
    /// PEM certificate chain for S3, the console and websites [default: no TLS]
    ///
    /// With `lode api --tls-interfaces all`, it is also for the HTTP API. When the file changes, new connections use the new
    /// certificate; no restart is needed.
    #[arg(long = "tls-cert", value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,

    /// PEM private key; may be the same file as the certificate
    #[arg(long = "tls-key", value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
}

impl TlsArgs {
    /// Reads the files, if they are given.
    pub(crate) fn read(&self) -> Result<Option<Arc<TlsFiles>>, Failure> {
        tls::read(self.certificate.as_deref(), self.key.as_deref())
    }

    /// The file with the key of the certificate.
    pub(crate) fn key(&self) -> Option<&Path> {
        self.key.as_deref()
    }

    /// Whether there is a certificate.
    pub(crate) const fn is_given(&self) -> bool {
        self.certificate.is_some()
    }
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct UnauthenticatedArgs {
    /// Start without a key, and let everybody who can reach --listen read, change and delete all objects
    ///
    /// `lode status` then reports that the store is open. An API server still requires an access key with --require-key or after
    /// `lode key require on`, and a data server still requires a cluster key that it was given.
    #[arg(long = "allow-unauthenticated", env = "LODE_ALLOW_UNAUTHENTICATED", value_parser = BoolishValueParser::new())]
    #[arg(help_heading = None)]
    pub(crate) is_allowed: bool,
}

#[derive(Debug, Args)]
pub(crate) struct BusArgs {
    /// RabbitMQ broker: amqp://user:password@host:port/vhost, or amqps://… for TLS. Required
    ///
    /// If the URL contains a password, use the environment variable: all users of the machine can see arguments.
    /// Defaults are user guest, password guest, port 5672 (5671 with TLS) and vhost /.
    #[arg(long, value_name = "URL", env = "RABBITMQ_SERVER", hide_env_values = true, help_heading = None)]
    pub(crate) bus: Option<String>,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct BoundsArgs {
    /// Largest number of requests served at the same time [default: 4096; fewer below 1GiB of memory]
    ///
    /// Further requests get 503 with Retry-After. An API server shares the limit fairly among access keys, and among the
    /// addresses of unauthenticated clients. Administrative requests and health checks are exempt.
    #[arg(long, value_name = "N", help_heading = "Limits")]
    max_requests: Option<usize>,

    /// Largest number of open connections, including idle ones
    ///
    /// Beyond this limit, an API server closes an idle connection from the address that has the most connections. Otherwise up
    /// to 64 clients at a time get 503 with Retry-After; further connections are closed without an answer. An idle connection
    /// takes about 10 KiB of memory and one open file (see ulimit -Hn).
    #[arg(long, value_name = "N", default_value_t = Limits::default().connections_max, help_heading = "Limits")]
    pub(crate) max_connections: usize,
}

impl BoundsArgs {
    pub(crate) fn max_requests(self, machine: Machine) -> usize {
        // A large read takes about 140 KiB, so these fill about half of the memory.
        self.max_requests.unwrap_or_else(|| machine.memory_share(256 << 10, 256..=4096))
    }

    pub(crate) fn limits(self) -> Limits {
        Limits { connections_max: self.max_connections, ..Limits::default() }
    }
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ThreadArgs {
    /// Number of request threads; the same number of extra threads transfers large bodies [default: one per CPU]
    #[arg(long, value_name = "N", help_heading = "Process")]
    pub(crate) threads: Option<NonZeroUsize>,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct LogArgs {
    /// Log messages of this level and above
    #[arg(long, value_name = "LEVEL", default_value = "info", help_heading = "Process")]
    pub(crate) log_level: LogLevel,

    /// Format of the log on standard error
    #[arg(long, value_name = "FORMAT", default_value = "human", help_heading = "Process")]
    pub(crate) log_format: LogFormat,
}

const API_EXAMPLES: &str = "\
Durations are written as 250ms, 5s, 1m; sizes as 4096, 64KiB, 1MiB, 10GB.

Examples:
  export LODE_ROOT_KEY=admin LODE_ROOT_SECRET=… RABBITMQ_SERVER=amqp://broker
  lode api --listen 10.0.0.1:7401 --cluster-key cluster.key --catalog postgres://lode@db/lode
  lode api --listen 127.0.0.1:7401 --catalog none
";

const API_ANSWERS: &str = "HTTP interface:
  PUT, GET, HEAD, DELETE /objects/<name>   objects; percent-encode the \
                           name, / as %2F
  GET /locate/<name>[?all=1]               which data servers hold an \
                           object
  GET /cluster                             the data servers and the state of the \
                           bus
  GET /healthz, /readyz, /metrics          whether it runs; whether a PUT would \
                           succeed; metrics

With a catalog, / in names needs no encoding, and there are also:
  GET, \
                           HEAD, DELETE /objects/<key>?version=N   one version; DELETE without it adds a delete \
                           marker
  GET /versions/<key>                      all versions, one JSON object per line, \
                           latest first
  GET /objects/?prefix=&delimiter=&after=&limit=   a listing of objects, as \
                           JSON
  GET /buckets                             the buckets, and how many old versions each \
                           keeps
  PUT /buckets/objects?old_versions=N      sets that number; it can be unlimited
  PUT /buckets/<name>?quota=N, ?public=read   sets a quota in bytes, or lets everybody read
  GET, PUT, DELETE /keys/<id>; /access     the access keys, and whether this interface requires one
  \
                           PUT with If-Match, If-None-Match: *, Content-Type, X-Lode-Meta-*
";

const DATA_EXAMPLES: &str = "\
Durations are written as 250ms, 5s, 1m; sizes as 4096, 64KiB, 1MiB, 10GB.

Examples:
  lode data --listen 10.0.0.11:7501 --root /srv/lode --bus amqp://broker --cluster-key cluster.key
  STORAGE_ROOT=/srv/lode RABBITMQ_SERVER=amqp://broker \\
    lode data --listen 0.0.0.0:7501 --advertise data-1.example:7501 --cluster-key cluster.key
";
