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
use crate::startup::name::for_people;
use crate::startup::s3_url::{S3Url, bucket_named, folder_prefix};

/// Restore a bucket, folder or object to its state at an earlier time
///
/// The bucket needs an undo window, which you set with `lode bucket set --undo`. You can also restore a deleted bucket.
///
/// The command shows its plan and asks for confirmation. You can interrupt it, run it again, or undo the undo. Objects written
/// after the plan was computed are not changed. Bucket settings and object locks are not reverted.
#[derive(Debug, Args)]
#[command(after_help = UNDO_EXAMPLES, after_long_help = format!("{UNDO_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct UndoArgs {
    #[command(flatten)]
    pub(crate) which: WhichChanges,

    /// Time to go back to: 2027-01-05T09:00:00Z, local such as '2027-01-05 09:00' or 09:00, or '2h ago'
    #[arg(long, value_name = "TIME", value_parser = local_time::read)]
    pub(crate) to: WallTime,

    /// Restore into this bucket, and leave the source unchanged
    ///
    /// The bucket is created if it does not exist. Otherwise it must be empty and private. Objects keep their metadata, tags and
    /// encryption, but not their ACLs, locks, version IDs or modification times.
    #[arg(long, value_name = "BUCKET", value_parser = bucket_named, conflicts_with = "by")]
    pub(crate) into: Option<Bucket>,

    /// With --into: also restore the old versions of that time, and enable versioning
    #[arg(long, requires = "into")]
    pub(crate) all_versions: bool,

    /// Only show the plan, with every affected object
    #[arg(long, conflicts_with = "yes")]
    pub(crate) dry_run: bool,

    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) common: Common,
}

/// Show who wrote or deleted objects in a bucket with an undo window
///
/// The latest change comes first. With --json, each event is one line.
#[derive(Debug, Args)]
#[command(after_help = HISTORY_EXAMPLES, after_long_help = format!("{HISTORY_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    pub(crate) which: WhichChanges,

    /// Only changes after this time: 2027-01-05T09:00:00Z, local such as '2027-01-05 09:00' or 09:00, or '2h ago'
    #[arg(long, value_name = "TIME", value_parser = local_time::read)]
    pub(crate) since: Option<WallTime>,

    /// Only changes up to this time
    ///
    /// If the bucket was deleted and recreated, this selects the bucket that existed at that time.
    #[arg(long, value_name = "TIME", value_parser = local_time::read)]
    pub(crate) until: Option<WallTime>,

    /// Show at most this many events
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<usize>,

    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct WhichChanges {
    #[command(flatten)]
    pub(crate) path: PathArgs,

    /// The path names one object, not a folder
    #[arg(long, conflicts_with = "prefix")]
    pub(crate) exact: bool,

    /// Only changes by this user or access key, or `lifecycle` for lifecycle rules
    #[arg(long, value_name = "WHO", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) by: Option<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct PathArgs {
    /// Bucket, or a folder in it; the bucket may have been deleted
    #[arg(value_name = "s3://BUCKET[/FOLDER]", value_parser = bucket_path)]
    pub(crate) typed: BucketPath,

    /// The path is the beginning of object keys, not a folder: `raw` also matches raw-final/ and raw.jpg
    #[arg(long)]
    pub(crate) prefix: bool,
}

/// A bucket, and the text that follows it.
#[derive(Debug, Clone)]
pub(crate) struct BucketPath {
    pub(crate) bucket: Bucket,
    pub(crate) key: String,
}

impl PathArgs {
    /// The prefix of all object keys that the path selects.
    pub(crate) fn key_prefix(&self) -> String {
        if self.prefix { self.typed.key.clone() } else { folder_prefix(&self.typed.key) }
    }

    /// Whether the path counts as a folder although it lacks the final slash, so that the user may have meant an object.
    pub(crate) fn is_taken_for_folder(&self) -> bool {
        self.key_prefix() != self.typed.key
    }
}

impl WhichChanges {
    /// The object key with `--exact`, and otherwise the prefix.
    pub(crate) fn key_or_prefix(&self) -> String {
        if self.exact { self.path.typed.key.clone() } else { self.path.key_prefix() }
    }

    /// See [`PathArgs::is_taken_for_folder`].
    pub(crate) fn is_taken_for_folder(&self) -> bool {
        !self.exact && self.path.is_taken_for_folder()
    }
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
    let length = Length::read(text).filter(|length| *length <= MAX_WINDOW);
    length.ok_or_else(|| format!("write a length from 1s to {}, such as 7d, 12h or 1d12h, or off", Length(MAX_WINDOW)))
}

fn bucket_path(text: &str) -> Result<BucketPath, String> {
    match S3Url::parse(text.as_ref(), false).map_err(|failure| failure.to_string())? {
        Some(S3Url { bucket: Some(bucket), key }) => Ok(BucketPath { bucket, key }),
        None if !text.contains('/') => Ok(BucketPath { bucket: bucket_named(text)?, key: String::new() }),
        None => Err(format!("write s3://{}", for_people(text))),
        Some(_) => Err("write s3://BUCKET or s3://BUCKET/FOLDER".to_owned()),
    }
}

const UNDO_EXAMPLES: &str = "\
Examples:
  lode undo s3://photos --to '2h ago'
  lode undo s3://photos/2026/ --to 2027-01-05T09:00:00Z --by alice --yes
  lode undo s3://photos/cat.jpg --exact --to 09:00
  lode undo s3://photos --to 09:00 --into photos-restored
";

const HISTORY_EXAMPLES: &str = "\
Examples:
  lode history s3://photos --since '2h ago'
  lode history s3://photos/2026/ --by alice --json
";
