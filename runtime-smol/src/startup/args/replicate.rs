//! Arguments of `lode replicate`.

use std::num::NonZeroU64;
use std::path::PathBuf;

use bytesize::ByteSize;
use clap::{Args, Subcommand};
use lode_core::s3::client::Addressing;

use super::team::Common;
use super::values::bytes;

/// Replicate buckets to a second site
///
/// The server copies existing objects and then each change, in the background. To restore a bucket from the target, use `lode
/// import`.
///
/// The manual lists the providers that were tested. With any other S3 store, rehearse a recovery first.
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Examples:
  lode replicate add photos https://backup.example/photos --target-key-file backup.key
  lode replicate list --wait
  lode replicate verify photos")]
pub(crate) enum ReplicateAction {
    /// Start replicating a bucket, or change a rule's access key or options
    ///
    /// An existing rule keeps its access key and options unless you give others. If a change makes it copy or delete more, the
    /// command shows the effect and asks.
    #[command(visible_alias = "create")]
    Add(Box<NewReplica>),
    /// Show each target's replication lag and errors
    #[command(visible_alias = "status")]
    List {
        /// Only this bucket
        #[arg(value_parser = bucket_name)]
        bucket: Option<String>,

        /// First wait until everything is copied, even through outages; exit with status 1 if something cannot be copied
        #[arg(long)]
        wait: bool,

        #[command(flatten)]
        common: Common,
    },
    /// Compare a bucket with its target; exit with status 0 if they match
    ///
    /// It compares versions, sizes, ETags, tags, locks and encryption. With --json, each difference and the summary are one line.
    Verify {
        #[command(flatten)]
        replica: OneReplica,

        /// Skip tags and locks that need one request per version
        #[arg(long)]
        quick: bool,

        /// Also read every version on both sides and compare the bytes. The target's provider may charge for the download
        #[arg(long)]
        content: bool,
    },
    /// Compare a bucket with its target, and send what is missing
    Resync {
        #[command(flatten)]
        replica: OneReplica,

        /// Apply the deletions that are held back, and overwrite newer copies at the target. Lists them first, and asks on a terminal
        #[arg(long)]
        allow_removals: bool,

        /// Do not ask for confirmation
        #[arg(long, requires = "allow_removals")]
        yes: bool,

        /// Show progress until everything is copied
        #[arg(long)]
        wait: bool,
    },
    /// List the objects that could not be copied, with their errors
    Failures(OneReplica),
    /// Try failed objects again now
    Retry {
        #[command(flatten)]
        replica: OneReplica,

        /// Only the object with this key
        #[arg(long, value_name = "KEY")]
        key: Option<String>,
    },
    /// Stop reporting and retrying failed objects; `verify` still lists what the target lacks
    Drop {
        #[command(flatten)]
        replica: OneReplica,

        /// The object with this key
        #[arg(long, value_name = "KEY", required_unless_present = "all")]
        key: Option<String>,

        /// All failed objects
        #[arg(long, conflicts_with = "key")]
        all: bool,
    },
    /// Stop replicating and discard the target's access key; objects at the target remain
    #[command(alias = "delete")]
    Remove(OneReplica),
}

#[derive(Debug, Args)]
pub(crate) struct OneReplica {
    /// Source bucket in this store
    #[arg(value_parser = bucket_name)]
    pub(crate) bucket: String,

    /// URL or host of the target, if the bucket has several
    pub(crate) url: Option<String>,

    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Args)]
pub(crate) struct NewReplica {
    /// Source bucket in this store
    #[arg(value_parser = bucket_name)]
    pub(crate) bucket: String,

    /// The target, as the server reaches it: http(s)://HOST:PORT/BUCKET. A missing bucket is created, with versioning
    pub(crate) url: String,

    /// File with the target's access key, from `lode key create`, Amazon (CSV) or MinIO (JSON). It is sent to the server, so
    /// use HTTPS or run this on the server
    #[arg(long, value_name = "FILE")]
    pub(crate) target_key_file: Option<PathBuf>,

    /// AWS profile with the target's access key, from ~/.aws or --target-key-file; or an alias, if that file is mc's config.json
    #[arg(long, value_name = "NAME")]
    pub(crate) target_profile: Option<String>,

    /// Region of the target [default: detected]
    #[arg(long, value_name = "REGION")]
    pub(crate) target_region: Option<String>,

    /// Detect the region again
    #[arg(long, conflicts_with = "target_region")]
    pub(crate) no_target_region: bool,

    /// Addressing style of the target: auto, path or virtual [default: auto]
    #[arg(long, value_name = "HOW")]
    pub(crate) target_addressing: Option<Addressing>,

    /// File with the CAs to trust for the target [default: those of the server's machine]
    #[arg(long, value_name = "FILE")]
    pub(crate) target_ca: Option<PathBuf>,

    /// Trust the CAs of the server's machine again
    #[arg(long, conflicts_with = "target_ca")]
    pub(crate) no_target_ca: bool,

    /// Replicate only object keys with this prefix
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,

    /// Replicate the whole bucket again
    #[arg(long, conflicts_with = "prefix")]
    pub(crate) no_prefix: bool,

    /// Store the copies in this folder of the target bucket
    #[arg(long, value_name = "FOLDER")]
    pub(crate) target_prefix: Option<String>,

    /// Store the copies at the top of the target bucket again
    #[arg(long, conflicts_with = "target_prefix")]
    pub(crate) no_target_prefix: bool,

    /// Storage class of new copies, such as STANDARD_IA
    #[arg(long, value_name = "CLASS")]
    pub(crate) storage_class: Option<String>,

    /// Use the target's default storage class again
    #[arg(long, conflicts_with = "storage_class")]
    pub(crate) no_storage_class: bool,

    /// Copy encrypted objects even if the target does not confirm that it encrypts them
    #[arg(long)]
    pub(crate) allow_unencrypted: bool,

    /// Withdraw --allow-unencrypted
    #[arg(long, conflicts_with = "allow_unencrypted")]
    pub(crate) no_allow_unencrypted: bool,

    /// Copy locked objects even if the target bucket has no Object Lock
    #[arg(long)]
    pub(crate) allow_unlocked: bool,

    /// Withdraw --allow-unlocked
    #[arg(long, conflicts_with = "allow_unlocked")]
    pub(crate) no_allow_unlocked: bool,

    /// Leave objects at the target when they are deleted here
    #[arg(long)]
    pub(crate) no_deletes: bool,

    /// Replicate deletions of objects again, including earlier ones
    #[arg(long, conflicts_with = "no_deletes")]
    pub(crate) deletes: bool,

    /// Also replicate deletions of versions. A stolen access key for this store can then destroy data at both sites
    #[arg(long, conflicts_with = "no_deletes")]
    pub(crate) remove_versions: bool,

    /// Stop replicating deletions of versions
    #[arg(long, conflicts_with = "remove_versions")]
    pub(crate) no_remove_versions: bool,

    /// Maximum bytes to send per second, such as 50MiB [default: no limit]
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| bytes(text.trim_end_matches("/s")))]
    pub(crate) rate: Option<ByteSize>,

    /// Remove the rate limit
    #[arg(long, conflicts_with = "rate")]
    pub(crate) no_rate: bool,

    /// Maximum number of queued changes; beyond it, the server compares the whole bucket instead [default: 100000]
    #[arg(long, value_name = "NUMBER")]
    pub(crate) queue_limit: Option<NonZeroU64>,

    /// Return to the default queue limit
    #[arg(long, conflicts_with = "queue_limit")]
    pub(crate) default_queue_limit: bool,

    /// Do not ask before widening an existing rule
    #[arg(long)]
    pub(crate) yes: bool,

    /// Show progress until everything is copied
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
            Self::Verify { replica, .. }
            | Self::Resync { replica, .. }
            | Self::Failures(replica)
            | Self::Retry { replica, .. }
            | Self::Drop { replica, .. }
            | Self::Remove(replica) => &replica.common,
        }
    }
}

fn bucket_name(text: &str) -> Result<String, &'static str> {
    let name = text.strip_prefix("s3://").unwrap_or(text).trim_end_matches('/');
    if name.is_empty() || name.contains('/') {
        return Err("write only the name of a bucket in this store; to replicate a folder, use `add --prefix`");
    }
    Ok(name.to_owned())
}
