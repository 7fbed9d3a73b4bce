//! Arguments of `lode redundancy`.

use clap::{Args, Subcommand};
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::Redundancy;
use lode_core::routes::redundancy::parse_setting;

use super::client::{ClusterArgs, OutputArgs};
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::s3_url::bucket_named;

/// Show or set how objects are protected: by copies or by erasure coding
///
/// With 4+2, a large object is stored as four data shards and two parity shards on six disks. Any two disks may fail, as with
/// three copies, but it takes half the space. Small objects are stored as copies with the same fault tolerance.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct RedundancyArgs {
    #[command(subcommand)]
    pub(crate) action: Option<RedundancyAction>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Debug, Subcommand)]
pub(crate) enum RedundancyAction {
    /// Change the redundancy of the store or of a bucket
    ///
    /// Existing objects are converted in the background, and stay readable. This needs an access key with full permissions.
    /// A bucket with an undo window gets weaker redundancy only when the window has passed.
    Set {
        /// Erasure coding such as 4+2, a number of copies, or inherit to remove the setting
        ///
        /// A bucket without a setting follows the store. A store without one uses the --copies of its servers, and leaves
        /// erasure-coded objects as they are.
        #[arg(value_name = "SETTING", value_parser = |text: &str| parse_setting(text).map(Setting))]
        to: Setting,

        /// Change only this bucket
        #[arg(long, value_name = "NAME", value_parser = bucket_named)]
        bucket: Option<Bucket>,

        /// Confirm a change that tolerates fewer disk, machine or zone failures
        #[arg(long)]
        yes: bool,

        #[command(flatten)]
        cluster: ClusterArgs,

        #[command(flatten)]
        output: OutputArgs,
    },
}

/// `None` stands for `inherit`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setting(pub(crate) Option<Redundancy>);

impl RedundancyArgs {
    pub(crate) const fn output(&self) -> OutputArgs {
        match &self.action {
            Some(RedundancyAction::Set { output, .. }) => *output,
            None => self.output,
        }
    }
}

const EXAMPLES: &str = "\
Examples:
  lode redundancy
  lode redundancy set 4+2
  lode redundancy set 2 --bucket cache --yes
  lode redundancy set inherit --bucket cache
";
