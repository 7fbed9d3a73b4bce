//! Arguments of `lode target`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::team::Common;

/// Manage event notification targets: webhooks and AMQP exchanges
///
/// A bucket's notification rules refer to a target by its ARN. Set them with `mc event add`, or any other S3 client.
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Examples:
  lode target add thumbs https://example.com/hook --token-file token.txt
  lode target add jobs amqp://lode:password@broker --exchange uploads
  lode target test thumbs")]
pub(crate) enum TargetAction {
    /// Add or change a target, and print its ARN
    ///
    /// An existing target keeps its queued events, and the options that are not given. Its token is not sent to another server.
    #[command(visible_alias = "create")]
    Add(NewTarget),
    /// List targets with their backlog, last error and any missed events
    List(Common),
    /// Send a test event, and wait until the target accepts it
    Test(OneTarget),
    /// List the events that a target has refused, and the later events of their objects
    Failures(TargetFailures),
    /// Retry refused events now
    Retry(TargetFailures),
    /// Give up refused events, so that the later events of their objects are sent
    Drop {
        #[command(flatten)]
        failures: TargetFailures,

        /// Drop the refused events of all objects
        #[arg(long, required_unless_present = "object", conflicts_with = "object")]
        all: bool,

        /// With --all, do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Stop reporting that a target may have missed events
    ClearGap(OneTarget),
    /// Remove a target that no bucket uses, and drop its queued events
    #[command(alias = "delete")]
    Remove {
        #[command(flatten)]
        target: OneTarget,

        /// Do not ask before queued events are dropped
        #[arg(long, short)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct OneTarget {
    /// The name of the target
    pub(crate) name: String,

    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Args)]
pub(crate) struct TargetFailures {
    #[command(flatten)]
    pub(crate) target: OneTarget,

    /// Only the events of this object
    #[arg(long = "key", value_name = "BUCKET/KEY")]
    pub(crate) object: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct NewTarget {
    #[command(flatten)]
    pub(crate) target: OneTarget,

    /// Target URL, with the scheme http, https, amqp or amqps; - reads it from standard input
    pub(crate) url: String,

    /// File with the bearer token of a webhook; - for standard input
    #[arg(long, value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,

    /// Stop sending a token
    #[arg(long, conflicts_with = "token_file", hide_short_help = true)]
    pub(crate) no_token: bool,

    /// AMQP exchange, which is declared as durable if it is missing
    #[arg(long, value_name = "NAME")]
    pub(crate) exchange: Option<String>,

    /// Publish to the broker's default exchange again
    #[arg(long, conflicts_with = "exchange", hide_short_help = true)]
    pub(crate) no_exchange: bool,

    /// Type of the exchange, if it has to be declared [default: fanout]
    #[arg(long, value_name = "TYPE")]
    pub(crate) exchange_type: Option<String>,

    /// Routing key of all AMQP messages
    #[arg(long, value_name = "KEY")]
    pub(crate) routing_key: Option<String>,

    /// Stop sending a routing key
    #[arg(long, conflicts_with = "routing_key", hide_short_help = true)]
    pub(crate) no_routing_key: bool,

    /// Do not retry an event that a full or failed AMQP queue rejects: that queue misses it, and the others get no duplicates
    #[arg(long, requires = "exchange")]
    pub(crate) skip_full_queues: bool,

    /// Retry such events again
    #[arg(long, conflicts_with = "skip_full_queues", hide_short_help = true)]
    pub(crate) no_skip_full_queues: bool,

    /// Maximum number of queued events; beyond that the oldest are dropped [default: 100000]
    #[arg(long, value_name = "NUMBER")]
    pub(crate) queue_limit: Option<std::num::NonZeroU64>,

    /// Return to the default queue limit
    #[arg(long, conflicts_with = "queue_limit", hide_short_help = true)]
    pub(crate) default_queue_limit: bool,
}

impl TargetAction {
    pub(crate) const fn common(&self) -> &Common {
        match self {
            Self::List(common) => common,
            Self::Add(NewTarget { target, .. })
            | Self::Failures(TargetFailures { target, .. })
            | Self::Retry(TargetFailures { target, .. })
            | Self::Drop { failures: TargetFailures { target, .. }, .. }
            | Self::Test(target)
            | Self::ClearGap(target)
            | Self::Remove { target, .. } => &target.common,
        }
    }
}
