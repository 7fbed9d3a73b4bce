//! Arguments of the commands about undo.

use std::time::Duration;

use clap::Args;
use lode_core::base::time::WallTime;
use lode_core::catalog::history::MAX_WINDOW;
use lode_core::object::Bucket;
use lode_core::s3::timestamp::Length;

use super::team::Common;
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::local_time;
use crate::startup::s3_url::{S3Url, bucket_named};

/// Make a bucket or a folder what it was at an earlier time
///
/// The bucket needs an undo window: see `lode bucket set --undo`. It may be deleted. The command shows its plan, and asks. It can be
/// interrupted and repeated, and it can be undone. What clients write after the plan stays. Settings and locks are not undone.
#[derive(Debug, Args)]
#[command(after_help = UNDO_EXAMPLES, after_long_help = format!("{UNDO_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct UndoArgs {
    #[command(flatten)]
    pub(crate) which: WhichChanges,

    /// Time to go back to: 2027-01-05T09:00:00Z, local such as '2027-01-05 09:00' or 09:00, or '2h ago'
    #[arg(long, value_name = "TIME", value_parser = local_time::read)]
    pub(crate) to: WallTime,

    /// Only show the plan, with all its keys
    #[arg(long, conflicts_with = "yes")]
    pub(crate) dry_run: bool,

    /// Do not ask
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) common: Common,
}

/// Show who has written or deleted what in a bucket with an undo window, latest first
///
/// With --json, each event is one line.
#[derive(Debug, Args)]
#[command(after_help = HISTORY_EXAMPLES, after_long_help = format!("{HISTORY_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    pub(crate) which: WhichChanges,

    /// Only what is later than this: 2027-01-05T09:00:00Z, local such as '2027-01-05 09:00' or 09:00, or '2h ago'
    #[arg(long, value_name = "TIME", value_parser = local_time::read)]
    pub(crate) since: Option<WallTime>,

    /// Only what is not later than this. If several buckets have had the name, it means the one of that time
    #[arg(long, value_name = "TIME", value_parser = local_time::read)]
    pub(crate) until: Option<WallTime>,

    /// Show at most this many events
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<usize>,

    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Args)]
pub(crate) struct WhichChanges {
    /// Bucket, and the beginning of keys
    #[arg(value_name = "s3://BUCKET[/PREFIX]", value_parser = folder)]
    pub(crate) folder: (Bucket, String),

    /// Only the object whose whole key is PREFIX
    #[arg(long)]
    pub(crate) exact: bool,

    /// Only what this user or access key has done, or `lifecycle` for the rules of the bucket
    #[arg(long, value_name = "WHO", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) by: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct DefaultUndoArgs {
    /// Undo window of new buckets, such as 7d: see `lode undo --help`
    #[arg(
        long,
        value_name = "DURATION",
        env = "LODE_DEFAULT_UNDO",
        default_value = "off",
        value_parser = window,
        help_heading = "S3"
    )]
    pub(crate) default_undo: Duration,
}

/// The length of a window. Zero is off.
pub(super) fn window(text: &str) -> Result<Duration, String> {
    let length = if text == "off" { Some(Duration::ZERO) } else { humantime::parse_duration(text).ok() };
    // `1M` would be a month, and a slip for `1m` could not be taken back for that long.
    let length = length.filter(|length| length.subsec_nanos() == 0 && !text.contains('M') && *length <= MAX_WINDOW);
    length.ok_or_else(|| format!("write a length from 1s to {}, such as 7d or 12h, or off", Length(MAX_WINDOW)))
}

pub(super) fn folder(text: &str) -> Result<(Bucket, String), String> {
    match S3Url::parse(text.as_ref(), false).map_err(|failure| failure.to_string())? {
        Some(S3Url { bucket: Some(bucket), key }) => Ok((bucket, key)),
        None if !text.contains('/') => Ok((bucket_named(text)?, String::new())),
        Some(_) | None => Err("write s3://BUCKET or s3://BUCKET/PREFIX".to_owned()),
    }
}

const UNDO_EXAMPLES: &str = "\
Examples:
  lode undo s3://photos --to '2h ago'
  lode undo s3://photos/2026/ --to 2027-01-05T09:00:00Z --by alice --yes
  lode undo s3://photos/cat.jpg --exact --to 09:00
";

const HISTORY_EXAMPLES: &str = "\
Examples:
  lode history s3://photos --since '2h ago'
  lode history s3://photos/2026/ --by alice --json
";
