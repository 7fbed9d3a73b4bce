//! Arguments of the commands for clients.

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;
use humantime::Duration;
use lode_core::object::ContentType;
use lode_core::object::origin::OriginId;

use super::api_address::ApiAddress;
use super::tls::CommandTlsArgs;
use crate::startup::exit::EXIT_STATUS_HELP;

/// Store a file or standard input as an object
///
/// If an API server fails, a file is sent to the next one; standard input cannot be sent twice. If the file grows
/// during the upload, only its size at the start is stored. At the end the command compares the checksum from the
/// server with that of the bytes it sent.
///
/// After s3://BUCKET or s3://BUCKET/FOLDER/, the object gets the name of FILE. FILE may also stand before s3://….
#[derive(Debug, Args)]
#[command(after_help = PUT_EXAMPLES, after_long_help = format!("{PUT_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct PutArgs {
    #[command(flatten)]
    pub(crate) name: NameArgs,

    /// File to store; - for standard input, which is also the default unless it is a terminal
    #[arg(value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    /// Media type of the object, for browsers [default: from the ending of FILE or NAME]
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<ContentType>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Read an object
///
/// The object is written to FILE.lode-part, which is renamed to FILE once it is complete and its checksum is right. If
/// the connection breaks, or an earlier run was interrupted, the transfer continues where it stopped. Parts of
/// different versions are never mixed. If FILE exists already, the new file gets its mode, and its owner if you are
/// allowed to set that.
#[derive(Debug, Args)]
#[command(after_help = GET_EXAMPLES, after_long_help = format!("{GET_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct GetArgs {
    #[command(flatten)]
    pub(crate) name: NameArgs,

    /// File to write, or a folder for an object of s3://; - for standard output, which is also the default
    #[arg(value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    /// Read this version; `lode versions` lists them
    #[arg(long, value_name = "N")]
    pub(crate) version: Option<VersionArg>,

    /// Number of times in a row that a broken transfer is continued without receiving a byte
    #[arg(long, value_name = "N", default_value_t = 5)]
    pub(crate) retries: u32,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Delete an object
#[derive(Debug, Args)]
#[command(after_long_help = EXIT_STATUS_HELP)]
pub(crate) struct RemoveArgs {
    #[command(flatten)]
    pub(crate) name: NameArgs,

    /// Remove only this version; `lode versions` lists them. Without an undo window, it is gone for good
    #[arg(long, value_name = "N")]
    pub(crate) version: Option<VersionArg>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Show which data servers hold an object
#[derive(Debug, Args)]
#[command(after_long_help = EXIT_STATUS_HELP)]
pub(crate) struct LocateArgs {
    #[command(flatten)]
    pub(crate) name: NameArgs,

    /// Ask all data servers and print each one that holds the object, instead of only the first to answer
    #[arg(long)]
    pub(crate) all: bool,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Show how much space is used and free, and the state of the disks and their copies
#[derive(Debug, Args)]
#[command(after_long_help = EXIT_STATUS_HELP)]
pub(crate) struct StatusArgs {
    /// List the background tasks of the API server instead, each with its progress and last error
    ///
    /// What was made, removed or expired counts from its start. The page "Metrics, alerts and logs" of the manual explains each
    /// task. Disks scrub on their own: see `lode scrub`.
    #[arg(long)]
    pub(crate) tasks: bool,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct NameArgs {
    /// s3://BUCKET/KEY, or a name in the bucket `objects`; as plain text: special characters are escaped for you
    pub(crate) name: OsString,

    /// NAME is already percent-encoded, as in a URL: a%20b%2Fc
    #[arg(long)]
    pub(crate) raw_name: bool,
}

/// A version of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum VersionArg {
    Number(u64),
    /// `null`, or the id from another store.
    Id(OriginId),
}

impl FromStr for VersionArg {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let version = text.parse().ok().map(Self::Number).or_else(|| OriginId::read(text).map(Self::Id));
        version.ok_or("write a number or an id, as `lode versions` shows it")
    }
}

impl fmt::Display for VersionArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Id(id) => f.write_str(id.as_str()),
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// API server, or console address of `lode server` [default: 127.0.0.1:7401, or else 127.0.0.1:9001]
    ///
    /// Write HOST:PORT, :PORT for this machine, or http(s)://HOST:PORT. If LODE_CONSOLE_ADDRESS or MINIO_CONSOLE_ADDRESS is
    /// set, it takes the place of 127.0.0.1:9001.
    ///
    /// Repeat the option or separate several with commas. If a server cannot be reached, the next one is tried. Reads are
    /// also tried on the next one if a server answers with an error.
    #[arg(short, long = "server", value_name = "HOST:PORT", env = "LODE_SERVER", value_delimiter = ',')]
    pub(crate) servers: Vec<ApiAddress>,

    /// Longest time without any progress before a server counts as failed
    #[arg(long, value_name = "DURATION", default_value = "60s")]
    pub(crate) timeout: Duration,

    /// File with an access key, if the servers require one; LODE_ACCESS_KEY and LODE_SECRET_KEY come first
    ///
    /// It has two lines, as `lode key create` prints them. A file with a root key works too. The secret itself is not sent.
    /// Without any other key, the command uses the root key in the variables of `lode server`, such as LODE_ROOT_KEY or
    /// MINIO_ROOT_USER.
    #[arg(long, value_name = "FILE", env = "LODE_KEY_FILE")]
    pub(crate) key_file: Option<PathBuf>,

    /// Use the access key of this profile of aws-cli, in place of any other key
    ///
    /// Profiles are in ~/.aws/credentials and ~/.aws/config, or in AWS_SHARED_CREDENTIALS_FILE and AWS_CONFIG_FILE. Only the
    /// key is taken from there.
    #[arg(long, value_name = "NAME")]
    pub(crate) profile: Option<String>,

    #[command(flatten)]
    pub(crate) tls: CommandTlsArgs,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct OutputArgs {
    /// Print the result as one JSON object on standard output; an error is {"error":{"code","message"}}
    #[arg(long)]
    pub(crate) json: bool,

    /// Print no progress and no confirmation
    #[arg(short, long)]
    pub(crate) quiet: bool,
}

const PUT_EXAMPLES: &str = "\
Examples:
  lode put s3://photos/holiday/ photo.jpg
  lode put holiday/photo.jpg photo.jpg
  tar cz src | lode put backup.tgz
  lode put --raw-name a%20b%2Fc file
";

const GET_EXAMPLES: &str = "\
Examples:
  lode get s3://photos/holiday/photo.jpg .
  lode get holiday/photo.jpg copy.jpg
  lode get backup.tgz | tar tz
  lode get --server 10.0.0.1:7401 --server 10.0.0.2:7401 big.iso big.iso
";
