//! Where the cluster key comes from.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use lode_core::cluster::cluster_key::KeyMode;

use super::help::COMMON_OPTIONS;

/// The cluster key of a command that talks to data servers.
#[derive(Debug, Args)]
pub(crate) struct KeyFileArgs {
    /// File with the cluster key, if the data servers require one [default: the key in LODE_CLUSTER_KEY]
    #[arg(id = "cluster-key", long = "cluster-key", value_name = "FILE", help_heading = COMMON_OPTIONS)]
    pub(crate) file: Option<PathBuf>,
}

/// The cluster key of a server.
#[derive(Debug, Args)]
#[command(next_help_heading = "Cluster key")]
pub(crate) struct ClusterKeyArgs {
    /// File with the secret that all servers of the cluster share [default: the key in LODE_CLUSTER_KEY, or none]
    ///
    /// Only servers that have the cluster key can join. Generate one with `lode cluster-key`. During a rotation, the file may
    /// have two lines: the first key is used, and both are accepted. Servers of the Go implementation cannot join a cluster
    /// that requires a cluster key.
    #[arg(id = "cluster-key", long = "cluster-key", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    /// What to do with servers that do not have the cluster key [default: require]
    ///
    /// To add a cluster key to a running cluster, first restart all servers with `offer`, and then again without it.
    #[arg(id = "cluster-key-mode", long = "cluster-key-mode", value_name = "MODE")]
    pub(crate) mode: Option<ModeArg>,
}

/// How strict a server is with servers that do not know the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ModeArg {
    /// Use the cluster key, but also accept servers without it
    Offer,
    /// Accept only servers that have the cluster key
    Require,
}

impl From<ModeArg> for KeyMode {
    fn from(mode: ModeArg) -> Self {
        match mode {
            ModeArg::Offer => Self::Offer,
            ModeArg::Require => Self::Require,
        }
    }
}
