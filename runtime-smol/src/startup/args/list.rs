//! Arguments of the commands that list objects and their versions.

use std::ffi::OsString;

use clap::Args;

use super::client::{ClusterArgs, NameArgs, OutputArgs};
use crate::startup::exit::EXIT_STATUS_HELP;

/// List objects or buckets
///
/// Slashes in names divide them into folders, and one level is shown at a time. This command needs API servers with a
/// catalog.
#[derive(Debug, Args)]
#[command(after_help = LIST_EXAMPLES, after_long_help = format!("{LIST_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct ListArgs {
    /// Bucket, folder or object [default: list the buckets]
    #[arg(value_name = "s3://BUCKET[/FOLDER]")]
    pub(crate) path: Option<OsString>,

    /// The path is the beginning of object keys, not a folder: `raw` also matches raw-final/ and raw.jpg
    #[arg(long)]
    pub(crate) prefix: bool,

    /// Also list the contents of folders
    #[arg(short, long)]
    pub(crate) recursive: bool,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// List the versions of an object, latest first
///
/// A deleted object has a delete marker as its latest version. Remove the marker with `lode rm --version` to get the
/// object back. `lode bucket set` sets how many old versions are kept.
#[derive(Debug, Args)]
#[command(after_help = VERSIONS_EXAMPLES, after_long_help = format!("{VERSIONS_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct VersionsArgs {
    #[command(flatten)]
    pub(crate) name: NameArgs,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

const LIST_EXAMPLES: &str = "\
Examples:
  lode ls
  lode ls s3://photos/holiday/
  lode ls s3://photos --recursive --json | jq '[.listing[].size] | add'
";

const VERSIONS_EXAMPLES: &str = "\
Examples:
  lode versions s3://photos/holiday/photo.jpg
  lode get s3://photos/holiday/photo.jpg old.jpg --version 3
  lode rm s3://photos/holiday/photo.jpg --version 7    restores it, if 7 is the delete marker
";
