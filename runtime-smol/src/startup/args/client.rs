//! Arguments of the commands for clients.

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;
use lode_core::object::ContentType;
use lode_core::object::origin::OriginId;

use super::api_address::ApiAddress;
use super::help::COMMON_OPTIONS;
use super::tls::CommandTlsArgs;
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;

/// Upload a file or standard input as an object
///
/// If an API server fails, a file is sent to the next one; standard input cannot be sent twice. If the file grows
/// during the upload, only its size at the start is stored. At the end the command compares the checksum from the
/// server with that of the bytes it sent.
///
/// If NAME is s3://BUCKET or s3://BUCKET/FOLDER/, the object is named after FILE. You can also give FILE first.
#[derive(Debug, Args)]
#[command(after_help = PUT_EXAMPLES, after_long_help = format!("{PUT_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct PutArgs {
    #[command(flatten)]
    pub(crate) name: NameArgs,

    /// File to upload, or - for standard input [default: standard input, unless a terminal]
    #[arg(value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    /// Content type [default: from the extension of FILE or NAME]
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<ContentType>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Download an object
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

    /// File to write, a directory (with s3:// only), or - for standard output [default: -]
    #[arg(value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    /// Read this version; `lode versions` lists them
    #[arg(long, value_name = "N")]
    pub(crate) version: Option<VersionArg>,

    /// Maximum number of consecutive retries that receive no data
    #[arg(long, value_name = "N", default_value_t = 5, hide_short_help = true)]
    pub(crate) retries: u32,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Delete an object, or a folder with all its objects
#[derive(Debug, Args)]
#[command(after_help = REMOVE_EXAMPLES, after_long_help = format!("{REMOVE_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct RemoveArgs {
    #[command(flatten)]
    pub(crate) name: NameArgs,

    /// Delete only this version (see `lode versions`); permanent unless the bucket has an undo window
    #[arg(long, value_name = "N")]
    pub(crate) version: Option<VersionArg>,

    /// Delete all objects in the folder s3://BUCKET/FOLDER, after counting them and asking
    ///
    /// A bucket with versioning keeps their versions.
    #[arg(short, long, conflicts_with = "version")]
    pub(crate) recursive: bool,

    /// With -r, do not ask
    #[arg(short, long, requires = "recursive")]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Show which data servers hold an object
#[derive(Debug, Args)]
#[command(after_help = LOCATE_EXAMPLES, after_long_help = format!("{LOCATE_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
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

/// Show used and free space, and the health of disks and data
#[derive(Debug, Args)]
#[command(after_help = STATUS_EXAMPLES, after_long_help = format!("{STATUS_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct StatusArgs {
    /// List the background tasks of the API server instead, each with its progress and last error
    ///
    /// Counters are reset when the server starts. The page "Metrics, alerts and logs" of the manual explains each task. Disks
    /// scrub on their own: see `lode scrub`.
    #[arg(long)]
    pub(crate) tasks: bool,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct NameArgs {
    /// s3://BUCKET/KEY, not URL-encoded; in a store without a catalog, just the name
    pub(crate) name: OsString,

    /// NAME is already percent-encoded, as in a URL: a%20b%2Fc
    #[arg(long, hide_short_help = true)]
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
    /// API server, or console address of `lode server` [default: 127.0.0.1:9001 or 127.0.0.1:7401]
    ///
    /// Write HOST:PORT, :PORT for this machine, or http(s)://HOST:PORT. If stores run at both default addresses, the command uses
    /// the only one that knows your access key. LODE_CONSOLE_ADDRESS or MINIO_CONSOLE_ADDRESS replaces both defaults. In a
    /// container with a single `lode server`, that server's address does.
    ///
    /// Repeat the option or separate several with commas. If a server cannot be reached, the next one is tried. Reads are
    /// also tried on the next one if a server answers with an error.
    #[arg(short, long = "server", value_name = "HOST:PORT", env = "LODE_SERVER", value_delimiter = ',')]
    #[arg(help_heading = COMMON_OPTIONS)]
    pub(crate) servers: Vec<ApiAddress>,

    /// Give up on a server after this long without progress
    #[arg(long, value_name = "DURATION", default_value = "60s")]
    #[arg(help_heading = COMMON_OPTIONS, hide_short_help = true)]
    pub(crate) timeout: HumanDuration,

    /// File with your access key [default: LODE_KEY_FILE]
    ///
    /// The file has two lines, as printed by `lode key create`. The names LODE_ROOT_KEY and LODE_ROOT_SECRET also work, and
    /// so do the formats that `lode import` reads: AWS credentials, CSV and JSON. The secret key is never sent.
    ///
    /// Without this option, the command takes the first of these that is set: LODE_ACCESS_KEY and LODE_SECRET_KEY; the file in
    /// LODE_KEY_FILE; the root key in the variables of `lode server`, such as LODE_ROOT_KEY or MINIO_ROOT_USER.
    #[arg(long, value_name = "FILE", help_heading = COMMON_OPTIONS)]
    pub(crate) key_file: Option<PathBuf>,

    /// Use the access key from this AWS CLI profile, overriding any other
    ///
    /// Profiles are in ~/.aws/credentials and ~/.aws/config, or in AWS_SHARED_CREDENTIALS_FILE and AWS_CONFIG_FILE. Only the
    /// access key is read.
    #[arg(long, value_name = "NAME", help_heading = COMMON_OPTIONS, hide_short_help = true)]
    pub(crate) profile: Option<String>,

    #[command(flatten)]
    pub(crate) tls: CommandTlsArgs,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct OutputArgs {
    /// Print the result as JSON
    ///
    /// The result goes to standard output. An error is printed as {"error":{"code","message"}}.
    #[arg(long, help_heading = COMMON_OPTIONS)]
    pub(crate) json: bool,

    /// Do not print progress or success messages
    #[arg(short, long, help_heading = COMMON_OPTIONS)]
    pub(crate) quiet: bool,
}

const PUT_EXAMPLES: &str = "\
Examples:
  lode put s3://photos/holiday/ photo.jpg
  tar cz src | lode put s3://backups/src.tgz
  lode put --raw-name s3://photos/a%20b%2Fc file
";

const GET_EXAMPLES: &str = "\
Examples:
  lode get s3://photos/holiday/photo.jpg .
  lode get s3://backups/src.tgz | tar tz
  lode get --server 10.0.0.1:7401 --server 10.0.0.2:7401 s3://images/big.iso .
";

const REMOVE_EXAMPLES: &str = "\
Examples:
  lode rm s3://photos/holiday/photo.jpg
  lode rm s3://photos/holiday/photo.jpg --version 3
  lode rm -r s3://photos/holiday
";

const LOCATE_EXAMPLES: &str = "\
Examples:
  lode locate s3://photos/holiday/photo.jpg --all
";

const STATUS_EXAMPLES: &str = "\
Examples:
  lode status
  lode status --tasks
";
