//! Arguments of the commands for operators of data servers.

use std::path::PathBuf;

use clap::{Args, Command, FromArgMatches as _, ValueEnum};
use lode_core::base::address::{DiskId, ServerAddress};

use super::api_address::ApiAddress;
use super::client::{ClusterArgs, OutputArgs};
use super::cluster_key::KeyFileArgs;
use super::help::COMMON_OPTIONS;
use super::tls::CommandTlsArgs;
use super::values::{address_or_disk, disk_id};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;

/// Move all data off a disk, so that you can remove it
///
/// The disk accepts no new objects, and Lode copies its data to the other disks, which needs a catalog. The
/// command waits until the disk is empty. You can interrupt the command: draining continues, even after a restart of
/// the server, until you stop it with --cancel. Once it is empty, the disk no longer belongs to the cluster.
#[derive(Debug, Args)]
#[command(after_help = DRAIN_EXAMPLES, after_long_help = format!("{DRAIN_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct DrainArgs {
    /// Address of the data server, or id of its disk
    #[arg(value_name = "HOST:PORT|DISK", value_parser = address_or_disk)]
    pub(crate) data_server: ServerAddress,

    /// Stop draining; the disk accepts objects again
    #[arg(long)]
    pub(crate) cancel: bool,

    #[command(flatten)]
    pub(crate) route: RouteArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// List the objects that cannot be read
///
/// An object version is listed if it, or one of its parts, has no good copy and too few shards on the disks that answer, or if
/// the server lacks its encryption key. The command does not read the objects: to find corruption that has not been detected
/// yet, run `lode scrub` first. It needs an access key with full permissions.
#[derive(Debug, Args)]
#[command(after_help = UNREADABLE_HELP)]
pub(crate) struct UnreadableArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

const UNREADABLE_HELP: &str = "\
Examples:
  lode unreadable
  lode unreadable --json

Exit status:
  0    all objects can be read
  4    disks are down, an encryption key is missing, or the server is unavailable
  5    some are lost, although all their disks answer
  For other failures, see `lode --help`.";

/// Remove a permanently lost disk from the cluster
///
/// Its copies are replaced at once, `lode status` no longer lists it, and a recovery of the catalog does not ask for it. If it
/// has the last copy of anything, the command says so and changes nothing. Nothing is deleted: if the server comes back, it
/// joins again with its data. This needs an access key with full permissions.
#[derive(Debug, Args)]
#[command(after_help = FORGET_EXAMPLES, after_long_help = format!("{FORGET_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct ForgetArgs {
    /// Address of the data server or id of its disk, as `lode status` shows it
    #[arg(value_name = "HOST:PORT|DISK", value_parser = address_or_disk)]
    pub(crate) data_server: ServerAddress,

    /// Only show what would be lost
    #[arg(long, conflicts_with = "force")]
    pub(crate) dry_run: bool,

    /// Forget the server even if it has the last copy of something
    #[arg(long)]
    pub(crate) force: bool,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Replace a failed disk with an empty one while the server runs
///
/// Mount the new disk at the old disk's directory first, and run this command against the `lode server` of that machine. If the
/// old disk has the last copy of anything, the command says so and changes nothing. This needs an access key with full
/// permissions.
#[derive(Debug, Args)]
#[command(after_help = REPLACE_EXAMPLES, after_long_help = format!("{REPLACE_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct ReplaceArgs {
    /// Id of the old disk, as `lode status` shows it
    #[arg(value_parser = disk_id)]
    pub(crate) disk: DiskId,

    /// Replace the disk even if it has the last copy of something
    #[arg(long)]
    pub(crate) force: bool,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// Pause or resume moving data from fuller disks to emptier ones
///
/// Rebalancing starts by itself when disks are unequally full, and `lode status` shows its progress. A pause applies to all API
/// servers, also after restarts. Repairs and drains continue. This needs an access key with full permissions.
#[derive(Debug, Args)]
#[command(after_help = REBALANCE_EXAMPLES, after_long_help = format!("{REBALANCE_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct RebalanceArgs {
    /// What to do
    pub(crate) action: RebalanceAction,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum RebalanceAction {
    /// Stop moving data once the current moves finish
    Pause,
    /// Continue moving data
    Resume,
}

/// Check all data on the given disks for corruption now
///
/// Data servers do this on their own from time to time, slowly. This command checks as fast as the disk allows. You can
/// interrupt the command: the check continues. Damaged copies are no longer served. With a catalog they are replaced
/// from another copy.
#[derive(Debug, Args)]
#[command(after_help = SCRUB_EXAMPLES, after_long_help = format!("{SCRUB_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct ScrubArgs {
    /// Addresses of the data servers, or ids of their disks
    #[arg(value_name = "HOST:PORT|DISK", value_parser = address_or_disk, required = true)]
    pub(crate) data_servers: Vec<ServerAddress>,

    #[command(flatten)]
    pub(crate) route: RouteArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

const UNPACK_EXAMPLES: &str = "\
Examples:
  lode unpack /mnt/disk1 /mnt/disk2
  lode unpack --large /mnt/disk1 /mnt/disk2
";

/// Convert data directories for a downgrade to an earlier release
///
/// Lode packs small pieces of data (blobs) into shared files, which earlier releases may be unable to read. This command moves
/// each blob to its own file. Stop the server first. The disk needs room for these files beside the packed blobs. If the
/// command is interrupted, run it again. A server of this release packs the files again when it starts.
#[derive(Debug, Args)]
#[command(after_help = UNPACK_EXAMPLES, after_long_help = format!("{UNPACK_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct UnpackArgs {
    /// Data directories of `lode server` or `lode data`
    #[arg(value_name = "DIR", required = true)]
    pub(crate) folders: Vec<PathBuf>,

    /// Unpack only blobs of 64 KiB or more, for a release that knows format 4; needs less room
    #[arg(long)]
    pub(crate) large: bool,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// How a command reaches data servers.
#[derive(Debug, Args)]
pub(crate) struct RouteArgs {
    /// Go through this API server, with an access key in place of the cluster key
    ///
    /// This needs an access key with full permissions, even if the API server does not otherwise require one. Name data servers
    /// as `lode status` shows them. With a disk ID, the command always uses an API server: by default the same one as `lode
    /// status`.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', conflicts_with = "cluster-key")]
    #[arg(help_heading = COMMON_OPTIONS)]
    via: Vec<ApiAddress>,

    /// File with the access key for --via [default: from the environment, such as LODE_KEY_FILE]
    #[arg(long, value_name = "FILE", help_heading = COMMON_OPTIONS)]
    key_file: Option<PathBuf>,

    /// With --via, use the access key from this AWS CLI profile
    #[arg(long, value_name = "NAME", requires = "via", help_heading = COMMON_OPTIONS, hide_short_help = true)]
    profile: Option<String>,

    /// Longest time to wait for an answer from a data server
    #[arg(long, value_name = "DURATION", default_value = "60s")]
    #[arg(help_heading = COMMON_OPTIONS, hide_short_help = true)]
    pub(crate) timeout: HumanDuration,

    #[command(flatten)]
    pub(crate) cluster_key: KeyFileArgs,

    #[command(flatten)]
    pub(crate) tls: CommandTlsArgs,
}

impl RouteArgs {
    /// The API servers to go through, if any.
    pub(crate) fn api_servers(&self) -> Option<ClusterArgs> {
        (!self.via.is_empty()).then(|| ClusterArgs {
            servers: self.via.clone(),
            timeout: self.timeout,
            key_file: self.key_file.clone(),
            profile: self.profile.clone(),
            tls: self.tls.clone(),
        })
    }

    /// The API servers that other commands use if none is named.
    ///
    /// # Errors
    /// If a variable of the environment is invalid.
    pub(crate) fn default_api_servers(&self) -> Result<ClusterArgs, clap::Error> {
        let unnamed = ClusterArgs::augment_args(Command::new("lode")).try_get_matches_from(["lode"])?;
        let unnamed = ClusterArgs::from_arg_matches(&unnamed)?;
        Ok(ClusterArgs { timeout: self.timeout, key_file: self.key_file.clone(), tls: self.tls.clone(), ..unnamed })
    }
}

const FORGET_EXAMPLES: &str = "\
Examples:
  lode forget disk-5f2c5b963b08
  lode forget 10.0.0.11:7501 --server 10.0.0.1:7401 --key-file admin.key
";

const REPLACE_EXAMPLES: &str = "\
Examples:
  umount --lazy /mnt/d3; mount /dev/sdg /mnt/d3; chown lode /mnt/d3
  lode replace disk-5f2c5b963b08
";

const REBALANCE_EXAMPLES: &str = "\
Examples:
  lode rebalance pause
  lode rebalance resume --server 10.0.0.1:7401 --key-file admin.key
";

const SCRUB_EXAMPLES: &str = "\
Examples:
  lode scrub disk-5f2c5b963b08
  lode scrub 10.0.0.11:7501 10.0.0.12:7501
Exit status 1 means that damage was found.
";

const DRAIN_EXAMPLES: &str = "\
Examples:
  lode drain disk-5f2c5b963b08
  lode drain disk-5f2c5b963b08 --cancel
  lode drain 10.0.0.11:7501 --via 10.0.0.1:7401 --key-file admin.key
";
