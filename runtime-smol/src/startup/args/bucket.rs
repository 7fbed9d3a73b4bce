//! Arguments of `lode bucket`.

use std::str::FromStr;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand, ValueEnum};
use lode_core::object::{Bucket, Key, Retention};

use super::client::{ClusterArgs, OutputArgs};
use super::key::Switch;
use super::undo::window;
use super::values::{SizeError, bytes};
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::s3_url::bucket_named;

/// Create, show and delete buckets, and set what they keep, how much they may hold and who can read them
///
/// Objects stored over the plain HTTP interface are in the bucket `objects`. By default a bucket keeps only the current
/// version of each object, and S3 clients need a key to read it. This command needs API servers with a catalog.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct BucketArgs {
    #[command(subcommand)]
    pub(crate) action: BucketAction,
}

#[derive(Debug, Subcommand)]
pub(crate) enum BucketAction {
    /// Create a bucket, unless it exists. This needs an access key that may write to it
    Create {
        #[command(flatten)]
        bucket: OneBucketArgs,

        /// For how long changes can be undone, such as 7d, or off [default: the server's --default-undo]
        #[arg(long, value_name = "DURATION", value_parser = window)]
        undo: Option<Duration>,
    },
    /// Delete a bucket that has no objects, old versions or delete markers. This needs an access key
    Delete(OneBucketArgs),
    /// Show all buckets, how much they hold and may hold, how many old versions they keep, and whether they are public or websites
    ///
    /// Lode uses two more buckets itself, once it needs them. `lode.uploads` contains the parts of uploads, also
    /// those of finished objects, which count in their own bucket too. `lode.buckets` has the change log, for the
    /// recovery of the catalog.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,

        #[command(flatten)]
        output: OutputArgs,
    },
    /// Set the undo window of a bucket, how many old versions it keeps, how much it may hold, and whether it is public or a website
    #[command(group = ArgGroup::new("setting").required(true).multiple(true))]
    Set {
        /// Name of the bucket, with or without s3://
        #[arg(value_parser = bucket_named)]
        name: Bucket,

        /// Number of old versions to keep besides the current one, or unlimited
        ///
        /// If that is fewer than before, the surplus is removed in the background.
        #[arg(long, value_name = "N", allow_negative_numbers = true, group = "setting")]
        old_versions: Option<Retention>,

        /// For how long changes can be undone, such as 7d, or off: see `lode undo --help`
        ///
        /// A shorter window begins only when the present one has passed. To cancel that, set the present length again.
        #[arg(long, value_name = "DURATION", value_parser = window, group = "setting")]
        undo: Option<Duration>,

        /// The most that the bucket may hold, such as 10GiB, or none
        ///
        /// Old versions count. New objects that do not fit are refused. What is there stays, even if it is more.
        #[arg(long, value_name = "SIZE", group = "setting")]
        quota: Option<Quota>,

        /// What S3 clients can do without a key: read objects whose names they know, or nothing
        ///
        /// This replaces what the policy of the bucket allows to everybody. With `none`, public ACLs are ignored too.
        #[arg(long, value_name = "WHAT", group = "setting")]
        public: Option<Public>,

        #[command(flatten)]
        website: WebsiteArgs,

        #[command(flatten)]
        cluster: ClusterArgs,

        #[command(flatten)]
        output: OutputArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct OneBucketArgs {
    /// Name of the bucket, with or without s3://
    #[arg(value_parser = bucket_named)]
    pub(crate) name: Bucket,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct WebsiteArgs {
    /// Whether servers with --website-address serve the bucket as a website
    ///
    /// They serve it under the host name that is the name of the bucket. Visitors get only what is public: see --public.
    #[arg(long, value_name = "STATE", group = "setting")]
    pub(crate) website: Option<Switch>,

    /// Object that the website shows for each folder; this turns it on [at first: index.html]
    #[arg(long, value_name = "NAME", group = "setting")]
    pub(crate) index_document: Option<String>,

    /// Object that the website shows in place of a missing one, or none; this turns it on
    #[arg(long, value_name = "NAME", group = "setting")]
    pub(crate) error_document: Option<Key>,
}

impl WebsiteArgs {
    pub(crate) const fn is_given(&self) -> bool {
        self.website.is_some() || self.index_document.is_some() || self.error_document.is_some()
    }
}

/// The most bytes that a bucket may hold; `None` for no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Quota(pub(crate) Option<u64>);

impl FromStr for Quota {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "none" {
            return Ok(Self(None));
        }
        let size = bytes(text).map_err(|error| match error {
            SizeError::NoSize => "write a size such as 500MB or 10GiB, or none".to_owned(),
            SizeError::TooLarge => format!("{error}; write none for no limit"),
        })?;
        Ok(Self(Some(size.as_u64())))
    }
}

/// What everybody may do in a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Public {
    Read,
    None,
}

impl BucketArgs {
    /// The output options of the chosen action.
    pub(crate) const fn output(&self) -> OutputArgs {
        match self.action {
            BucketAction::Create { bucket: OneBucketArgs { output, .. }, .. }
            | BucketAction::Delete(OneBucketArgs { output, .. })
            | BucketAction::List { output, .. }
            | BucketAction::Set { output, .. } => output,
        }
    }
}

const EXAMPLES: &str = "\
Examples:
  lode bucket create photos
  lode bucket delete s3://photos
  lode bucket list
  lode bucket set objects --old-versions 10
  lode bucket set objects --old-versions unlimited
  lode bucket set photos --undo 7d
  lode bucket set photos --quota 10GiB
  lode bucket set downloads --public read
  lode bucket set www.example.org --public read --website on --error-document 404.html
";
