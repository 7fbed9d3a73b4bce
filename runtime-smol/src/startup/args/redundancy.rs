//! Arguments of `lode redundancy`.

use clap::{Args, Subcommand};
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::Redundancy;
use lode_core::routes::redundancy::parse_setting;

use super::client::{ClusterArgs, OutputArgs};
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::s3_url::bucket_named;

/// Show or set how objects are protected: by copies, or by an erasure code
///
/// The code 4+2 stores a large object as four data shards and two parity shards on six disks. It survives the loss of any two,
/// as three copies do, in half of their space. Small objects keep as many copies as survive the same.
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
    /// Change the setting of the store or of a bucket. This needs an access key that may do everything
    ///
    /// What is stored is converted in the background, and can be read all the time.
    Set {
        /// A code such as 4+2, a number of copies, or inherit to remove the setting
        ///
        /// A bucket without a setting follows the store. A store without one makes the --copies of its servers, and leaves
        /// coded objects as they are.
        #[arg(value_name = "SETTING", value_parser = |text: &str| parse_setting(text).map(Setting))]
        to: Setting,

        /// Change only this bucket
        #[arg(long, value_name = "NAME", value_parser = bucket_named)]
        bucket: Option<Bucket>,

        /// Accept that fewer disks, machines or zones may fail than before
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
