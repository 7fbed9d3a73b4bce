//! Arguments of `lode bench`.

use std::num::{NonZeroU32, NonZeroU64, NonZeroUsize};
use std::path::PathBuf;

use bytesize::ByteSize;
use clap::{Args, ValueEnum};

use super::client::{ClusterArgs, OutputArgs};
use super::values::{ObjectsUrl, bytes};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;

/// Benchmark Lode, another S3 store, or a plain HTTP store
///
/// Each client has its own connection and sends the next request when the last answer is complete. If there are several
/// servers, the clients are divided among them. Objects that are to be read or deleted are stored before the
/// measurement starts, and all objects are deleted at the end. Every byte read is compared with what was written. After
/// a run that writes, all objects are read back. Failures are counted by kind.
///
/// Latency is the time from the first byte of a request to the last byte of its answer. Requests that are still running
/// at the end of the measurement are finished. They count in proportion to the part that was within the measured time.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}{MORE_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct BenchArgs {
    /// Kind of requests
    #[arg(value_enum)]
    pub(crate) workload: Workload,

    /// Base URL of a plain HTTP store: http(s)://host:port/path/; a query string is sent with each request
    ///
    /// PUT, GET and DELETE append the name of the object to this address. `list` reads the address itself.
    #[arg(long, value_name = "URL")]
    pub(crate) url: Option<ObjectsUrl>,

    /// S3 bucket to test: http://host:port/bucket; uses AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    ///
    /// The bucket must exist. With https, the certificate is checked: see --tls-ca. Requests use Signature Version 4 for the
    /// region in AWS_REGION, or else us-east-1. The signatures do not cover the content of objects.
    #[arg(long, value_name = "URL", conflicts_with = "url")]
    pub(crate) s3: Option<ObjectsUrl>,

    /// Use multipart uploads with sequential parts of this size; each upload counts as one request
    #[arg(long, value_name = "SIZE", value_parser = bytes, requires = "s3")]
    pub(crate) part_size: Option<ByteSize>,

    /// Size of the objects; several sizes, separated by commas, are used in turn
    #[arg(short = 'z', long, value_name = "SIZE", value_parser = bytes, value_delimiter = ',', default_value = "4KiB")]
    pub(crate) size: Vec<ByteSize>,

    /// Number of concurrent clients
    #[arg(short, long, value_name = "N", default_value = "16")]
    pub(crate) clients: NonZeroUsize,

    /// Length of the measurement
    #[arg(short, long, value_name = "DURATION", default_value = "10s")]
    pub(crate) duration: HumanDuration,

    /// Number of requests to measure, instead of a duration
    #[arg(short = 'n', long, value_name = "N", conflicts_with = "duration")]
    pub(crate) count: Option<NonZeroU64>,

    /// Number of objects [default: 1000, or as many as fit into 1 GiB; for `delete` 20 times as many]
    #[arg(short, long, value_name = "N")]
    pub(crate) keys: Option<NonZeroU32>,

    /// How to choose the object of each request; `delete` takes each object once
    #[arg(long, value_enum, value_name = "WHICH", default_value = "random")]
    pub(crate) choose: Choose,

    /// Share of reads in `mixed`, in percent
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100), default_value = "90")]
    pub(crate) reads: u8,

    /// Prefix of the object keys [default: different in each run]
    ///
    /// Eight digits follow it. The content of an object is computed from its name.
    #[arg(long, value_name = "TEXT", value_parser = name_prefix)]
    pub(crate) prefix: Option<String>,

    /// Keep the objects for a later run with --stored
    #[arg(long)]
    pub(crate) keep: bool,

    /// Use the objects of an earlier run with --keep; needs the same --prefix, --keys and --size
    #[arg(long, requires = "prefix")]
    pub(crate) stored: bool,

    /// Do not check the content of the objects
    #[arg(long)]
    pub(crate) no_verify: bool,

    /// Number of threads for the clients
    ///
    /// One thread can send about 100,000 small requests a second. The result says whether the clients were the
    /// bottleneck.
    #[arg(long, value_name = "N", default_value = "1")]
    pub(crate) threads: NonZeroUsize,

    /// Write an SVG chart of latency, and of throughput over time, to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) plot: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Workload {
    /// Store objects, and overwrite them
    Put,
    /// Read objects
    Get,
    /// Read and store objects; --reads sets the ratio
    Mixed,
    /// Read pages of the listing with 1,000 names each, from random places; Lode needs a catalog for this
    List,
    /// Delete each object once; the run ends when none is left
    Delete,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Choose {
    /// At random, all equally often
    Random,
    /// Nine of ten requests go to one tenth of the objects
    Hot,
    /// One after another
    InTurn,
}

fn name_prefix(text: &str) -> Result<String, &'static str> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~,".contains(&byte);
    if text.is_empty() || text.len() > 200 || !text.bytes().all(fits) {
        return Err("write up to 200 letters, digits and -_.~,");
    }
    Ok(text.to_owned())
}

const EXAMPLES: &str = "\
Examples:
  lode bench put                                       4 KiB objects, 16 clients, 10 seconds
  lode bench get --size 1MiB --clients 64 --server 10.0.0.1:7401,10.0.0.2:7401
  lode bench mixed --reads 70 --choose hot --duration 1m --plot mixed.svg
  lode bench get --url http://127.0.0.1:8888/bucket/   SeaweedFS, nginx with WebDAV, …
  lode bench put --s3 http://127.0.0.1:7601/objects    S3; access key in AWS_ACCESS_KEY_ID, …
  lode bench put --s3 http://127.0.0.1:7601/objects --size 1GiB --part-size 16MiB --clients 4
";

const MORE_EXAMPLES: &str = "
Reuse objects across runs:
  lode bench put --prefix mine- --keys 100000 --choose in-turn --count 100000 --keep
  lode bench get --prefix mine- --keys 100000 --stored
  lode bench delete --prefix mine- --keys 100000 --stored
";
