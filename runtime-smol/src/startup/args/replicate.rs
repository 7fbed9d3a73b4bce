//! Arguments of `lode replicate`.

use std::num::NonZeroU64;
use std::path::PathBuf;

use bytesize::ByteSize;
use clap::{Args, Subcommand};
use lode_core::s3::client::Addressing;

use super::team::Common;
use super::values::bytes;

/// Keep copies of buckets at a second site: another Lode, or any S3 store
///
/// The server copies what exists, and then each change. No write waits for that. `lode import` brings a bucket home.
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Examples:
  lode replicate add photos https://far.example/photos --target-key-file far.key
  lode replicate list --wait
  lode replicate verify photos")]
pub(crate) enum ReplicateAction {
    /// Begin to replicate a bucket. For a target that it has already, this replaces the key and all options
    Add(Box<NewReplica>),
    /// Show how far each target is behind, and what fails
    #[command(visible_alias = "status")]
    List {
        /// Only this bucket
        #[arg(value_parser = bucket_name)]
        bucket: Option<String>,

        /// First wait until all is copied, also through outages; the exit status is 1 if something cannot be
        #[arg(long)]
        wait: bool,

        #[command(flatten)]
        common: Common,
    },
    /// Compare both sides, and change nothing; the exit status is 0 if nothing differs
    ///
    /// It compares versions, sizes, ETags, tags and locks, and reads no content. With --json, each difference and the summary
    /// are one line.
    Verify {
        #[command(flatten)]
        replica: OneReplica,

        /// Leave out the tags and locks that take a request for each version
        #[arg(long)]
        quick: bool,
    },
    /// Compare both sides, and send what the target lacks
    Resync {
        #[command(flatten)]
        replica: OneReplica,

        /// Carry deletions and removals over even if they are more than a tenth of the bucket, and replace newer copies
        #[arg(long)]
        allow_removals: bool,

        /// Show progress until all is copied
        #[arg(long)]
        wait: bool,
    },
    /// Stop replicating, and forget the target's key. The target keeps what it has
    #[command(alias = "delete")]
    Remove(OneReplica),
}

#[derive(Debug, Args)]
pub(crate) struct OneReplica {
    /// The bucket here
    #[arg(value_parser = bucket_name)]
    pub(crate) bucket: String,

    /// URL or host of the target, if the bucket has several
    pub(crate) url: Option<String>,

    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Args)]
pub(crate) struct NewReplica {
    /// The bucket here
    #[arg(value_parser = bucket_name)]
    pub(crate) bucket: String,

    /// The target, as the server reaches it: http(s)://HOST:PORT/BUCKET. A missing bucket is created
    pub(crate) url: String,

    /// File with the key for the target, as for `lode import`. It is sent to the server: use HTTPS, or run this there
    #[arg(long, value_name = "FILE")]
    pub(crate) target_key_file: PathBuf,

    /// Region of the target [default: the one that it tells]
    #[arg(long, value_name = "REGION")]
    pub(crate) target_region: Option<String>,

    /// Where requests to the target have the bucket: auto, path, or virtual for the host name
    #[arg(long, value_name = "HOW", default_value = "auto")]
    pub(crate) target_addressing: Addressing,

    /// File with the CAs that may have signed the certificate of the target [default: those of the server's machine]
    #[arg(long, value_name = "FILE")]
    pub(crate) target_ca: Option<PathBuf>,

    /// Only the keys that begin with this
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,

    /// Leave objects at the target when they are deleted here
    #[arg(long)]
    pub(crate) no_deletes: bool,

    /// Remove versions at the target when they are removed here. A key that is stolen here can then destroy both
    #[arg(long, conflicts_with = "no_deletes")]
    pub(crate) remove_versions: bool,

    /// Most bytes to send in a second, such as 50MiB [default: no limit]
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| bytes(text.trim_end_matches("/s")))]
    pub(crate) rate: Option<ByteSize>,

    /// How many changes may wait; beyond that, a comparison of both sides takes their place [default: 100000]
    #[arg(long, value_name = "NUMBER")]
    pub(crate) queue_limit: Option<NonZeroU64>,

    /// Show progress until all is copied
    #[arg(long)]
    pub(crate) wait: bool,

    #[command(flatten)]
    pub(crate) common: Common,
}

impl ReplicateAction {
    pub(crate) fn common(&self) -> &Common {
        match self {
            Self::Add(new) => &new.common,
            Self::List { common, .. } => common,
            Self::Verify { replica, .. } | Self::Resync { replica, .. } | Self::Remove(replica) => &replica.common,
        }
    }
}

fn bucket_name(text: &str) -> Result<String, &'static str> {
    let name = text.strip_prefix("s3://").unwrap_or(text).trim_end_matches('/');
    if name.is_empty() || name.contains('/') {
        return Err("write only the name of a bucket of this store; `add` takes a folder with --prefix");
    }
    Ok(name.to_owned())
}
