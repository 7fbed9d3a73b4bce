//! Arguments of the commands that show what the store is doing, and what takes its space.

use clap::Args;
use lode_core::s3_service::activity::StatusFilter;

use super::team::Common;
use crate::startup::duration::HumanDuration;

/// Show the requests of all servers as they finish
///
/// A denied request has the reason on its second line, and a slow one says where its time went. Secret keys, signatures and tokens
/// are never shown. With --json, each request is one line. This needs the permission admin:ServerTrace.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  lode trace --recent
  lode trace --status failed
  lode trace --bucket photos --user ada
  lode trace --slower 500ms")]
pub(crate) struct TraceArgs {
    /// Show the latest failed and slow requests, and exit
    ///
    /// Servers remember these even while nobody watches. A request is slow if it takes a second or more.
    #[arg(long)]
    pub(crate) recent: bool,

    /// Only requests for this bucket
    #[arg(long, value_name = "NAME", value_parser = crate::startup::s3_url::bucket_named)]
    pub(crate) bucket: Option<lode_core::object::Bucket>,

    /// Only requests of this user or access key ID, or of root or anonymous
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,

    /// Only requests with this status, such as 403, 4xx, 5xx or failed
    #[arg(long, value_parser = status)]
    pub(crate) status: Option<String>,

    /// Only requests that took at least this long, such as 500ms
    #[arg(long, value_name = "DURATION")]
    pub(crate) slower: Option<HumanDuration>,

    #[command(flatten)]
    pub(crate) common: Common,
}

/// Show the busiest users, buckets and operations of the last minute
///
/// At a terminal, the screen is refreshed until you press Ctrl-C. This needs the permission admin:ServerTrace.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  lode top
  lode top --once --rows 20")]
pub(crate) struct TopArgs {
    /// Print the tables once, even at a terminal
    #[arg(long)]
    pub(crate) once: bool,

    /// Number of rows in each table; the server reports up to 50
    #[arg(long, value_name = "N", default_value_t = 5)]
    pub(crate) rows: usize,

    #[command(flatten)]
    pub(crate) common: Common,
}

/// Show what takes the space in a bucket, by folder
///
/// Old versions are those that versioning keeps, and kept versions those that an undo window keeps. Sizes are before redundancy.
/// The whole folder is read, so a large one takes a while.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  lode du s3://photos
  lode du s3://photos/2026/")]
pub(crate) struct DuArgs {
    /// The bucket, or a folder in it
    #[arg(value_name = "s3://BUCKET[/FOLDER]")]
    pub(crate) place: String,

    #[command(flatten)]
    pub(crate) common: Common,
}

fn status(text: &str) -> Result<String, String> {
    text.parse::<StatusFilter>().map(|_| text.to_owned()).map_err(|error| error.to_string())
}
