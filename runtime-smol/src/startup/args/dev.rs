//! Arguments of `lode dev`.

use std::path::PathBuf;

use clap::Args;
use lode_core::object::Bucket;
use lode_smol::api::s3::Region;
use lode_smol::catalog::CatalogUrl;

use super::PortAddress;
use super::cors::CorsArgs;
use super::encryption_key::EncryptionKeyArgs;
use super::proxy::ProxyArgs;
use super::server::{ThreadArgs, TlsArgs};
use super::values::{CatalogParser, listed_bucket};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::log::{LogFormat, LogLevel};

/// Run a whole cluster in one process, for trying things out
///
/// API servers listen on 127.0.0.1:7401, 7402, …, and for S3 clients on 7601, 7602, …. Data servers listen on 7501, 7502, ….
/// Nothing else has to be installed. The command prints the addresses, the root key, some commands to try, and `ready` when the
/// cluster accepts objects. Objects are kept in the directory given with --root and are available again after the next start.
/// Stop the cluster with Ctrl-C.
///
/// The HTTP API and the data servers need no key. They answer only requests for localhost or a loopback address.
///
/// The root key comes from the environment variables LODE_ROOT_KEY and LODE_ROOT_SECRET. If they are not set, the first start
/// generates one and saves it in that directory. Only a generated secret is printed, and only to a terminal.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct DevArgs {
    /// Number of API servers
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=100))]
    pub(crate) api: u16,

    /// Number of data servers
    #[arg(long, value_name = "N", default_value_t = 6, value_parser = clap::value_parser!(u16).range(1..=100))]
    pub(crate) data: u16,

    /// Directory for the catalog and the data servers; it is created if it does not exist
    #[arg(long, value_name = "DIR", default_value = "./lode-data")]
    pub(crate) root: PathBuf,

    /// Base port: the console uses P, API servers P+1, P+2, …, data servers P+101, …, and S3 P+201, …
    #[arg(long, value_name = "P", default_value_t = 7400, value_parser = clap::value_parser!(u16).range(0..=65335))]
    pub(crate) port_base: u16,

    /// Loopback address for static websites [default: disabled]
    ///
    /// The request's host name selects the bucket, and only public objects are served: see `lode bucket set`. It uses HTTPS if
    /// there is a certificate.
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_WEBSITE_ADDRESS")]
    pub(crate) website_address: Option<PortAddress>,

    /// RabbitMQ broker to use instead of the built-in bus: amqp://user:password@host:port/vhost
    #[arg(long, value_name = "URL")]
    pub(crate) bus: Option<String>,

    /// Database for the names and versions of objects [default: sqlite:DIR/catalog.db, with the DIR of --root]
    ///
    /// The same as for `lode api`: sqlite:PATH, postgres://user:password@host:port/database, or none. A cluster finds
    /// only the objects that were stored with the same catalog.
    #[arg(long, value_name = "CATALOG", value_parser = CatalogParser)]
    pub(crate) catalog: Option<CatalogUrl>,

    /// Buckets to create if they do not exist, separated by commas; `objects` always exists
    #[arg(long, value_name = "NAME,…", env = "LODE_BUCKETS", value_delimiter = ',', value_parser = listed_bucket)]
    pub(crate) buckets: Vec<Bucket>,

    /// Number of copies of each object; needs a catalog [default: 3, or one on each data server if there are fewer]
    #[arg(long, value_name = "N")]
    pub(crate) copies: Option<usize>,

    /// Length of a day in lifecycle rules; use 10s to test rules quickly
    #[arg(long, value_name = "DURATION", default_value = "1day")]
    pub(crate) lifecycle_day: HumanDuration,

    /// Region reported to S3 clients
    #[arg(long, value_name = "NAME", default_value_t)]
    pub(crate) s3_region: Region,

    #[command(flatten)]
    pub(crate) cors: CorsArgs,

    #[command(flatten)]
    pub(crate) tls: TlsArgs,

    #[command(flatten)]
    pub(crate) encryption_key: EncryptionKeyArgs,

    #[command(flatten)]
    pub(crate) threads: ThreadArgs,

    /// Append one line of JSON per client request to this file; - for standard output [default: none]
    #[arg(long, value_name = "FILE", help_heading = "Process")]
    pub(crate) audit_log: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) proxies: ProxyArgs,

    /// Log messages of this level and above
    #[arg(long, value_name = "LEVEL", default_value = "warn", help_heading = "Process")]
    pub(crate) log_level: LogLevel,

    /// Format of the log on standard error
    #[arg(long, value_name = "FORMAT", default_value = "human", help_heading = "Process")]
    pub(crate) log_format: LogFormat,
}

const EXAMPLES: &str = "\
Examples:
  lode dev
  lode dev --api 1 --data 3 --root /tmp/lode --port-base 9000
  lode dev --bus amqp://guest:guest@127.0.0.1:5672
  lode dev --catalog none
";
