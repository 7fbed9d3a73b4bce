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

/// Create, list, configure and delete buckets
///
/// Objects stored over the HTTP API are in the bucket `objects`. By default a bucket keeps only the current version of each
/// object, and S3 clients need an access key to read it.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct BucketArgs {
    #[command(subcommand)]
    pub(crate) action: BucketAction,
}

#[derive(Debug, Subcommand)]
pub(crate) enum BucketAction {
    /// Create a bucket if it does not exist
    ///
    /// This needs an access key that may write to the bucket.
    #[command(visible_alias = "add")]
    Create {
        #[command(flatten)]
        bucket: OneBucketArgs,

        /// How long changes can be undone, such as 7d, or off [default: the server's --default-undo]
        #[arg(long, value_name = "DURATION", value_parser = window)]
        undo: Option<Duration>,

        /// Keep all old versions of each object
        #[arg(long, value_name = "STATE", num_args = 0..=1, default_missing_value = "on")]
        versioning: Option<Switch>,
    },
    /// Show a bucket's usage and settings, and who can use it
    Show(OneBucketArgs),
    /// Delete an empty bucket
    ///
    /// The bucket must have no objects, old versions or delete markers. If it has unfinished uploads, the command counts them and
    /// asks. This needs an access key.
    Delete {
        #[command(flatten)]
        bucket: OneBucketArgs,

        /// Do not ask before unfinished uploads are aborted
        #[arg(short, long)]
        yes: bool,
    },
    /// List buckets with their usage, quota and settings
    ///
    /// The size includes old versions and unfinished uploads, but not the versions that an undo window keeps.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,

        #[command(flatten)]
        output: OutputArgs,
    },
    /// Change a bucket's versioning, undo window, quota, public access or website
    #[command(group = ArgGroup::new("setting").required(true).multiple(true))]
    #[command(override_usage = "lode bucket set <OPTIONS> <NAME>")]
    Set {
        /// Name of the bucket, with or without s3://
        #[arg(value_parser = bucket_named)]
        name: Bucket,

        /// Keep old versions; off suspends versioning, and keeps the versions that exist
        #[arg(long, value_name = "STATE", num_args = 0..=1, default_missing_value = "on", group = "setting")]
        versioning: Option<Switch>,

        /// Number of old versions to keep besides the current one, or unlimited
        ///
        /// In an unversioned bucket, a value other than 0 turns on versioning.
        /// If you lower the number, the command counts the excess versions and asks. They are deleted in the background.
        #[arg(long, value_name = "N", allow_negative_numbers = true, group = "setting")]
        old_versions: Option<Retention>,

        /// Do not ask before old versions are deleted
        #[arg(short, long, hide_short_help = true)]
        yes: bool,

        /// How long changes can be undone, such as 7d, or off: see `lode undo --help`
        ///
        /// A shorter window takes effect only after the current window has passed. To cancel the change, set the current length
        /// again.
        #[arg(long, value_name = "DURATION", value_parser = window, group = "setting")]
        undo: Option<Duration>,

        /// Extend the undo window of deleted buckets with this name, even if the name is in use again
        #[arg(long, requires = "undo")]
        deleted: bool,

        /// Maximum size of the bucket, such as 10GiB, or none
        ///
        /// Old versions count toward the quota. Uploads that would exceed it are refused. Existing objects are never deleted.
        #[arg(long, value_name = "SIZE", group = "setting")]
        quota: Option<Quota>,

        /// Access for unauthenticated clients; `read` allows downloads but not listing
        ///
        /// This replaces what the bucket policy grants to everyone. With `none`, public ACLs are ignored too.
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
    /// Serve the bucket as a website on --website-address
    ///
    /// The website's host name is the bucket name. Visitors can read only public objects: see --public.
    #[arg(long, value_name = "STATE", group = "setting")]
    pub(crate) website: Option<Switch>,

    /// Index page of each folder; enables the website [initially: index.html]
    #[arg(long, value_name = "NAME", group = "setting")]
    pub(crate) index_document: Option<String>,

    /// Page to show for missing objects, or none; enables the website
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
            | BucketAction::Delete { bucket: OneBucketArgs { output, .. }, .. }
            | BucketAction::Show(OneBucketArgs { output, .. })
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
  lode bucket show photos
  lode bucket set photos --versioning on
  lode bucket set objects --old-versions 10
  lode bucket set photos --undo 7d
  lode bucket set photos --quota 10GiB
  lode bucket set downloads --public read
  lode bucket set www.example.org --public read --website on --error-document 404.html
";
