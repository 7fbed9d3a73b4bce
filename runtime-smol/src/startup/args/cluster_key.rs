//! Where the cluster key comes from.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use lode_core::cluster::cluster_key::KeyMode;

/// The cluster key of a command that talks to data servers.
#[derive(Debug, Args)]
pub(crate) struct KeyFileArgs {
    /// File with the cluster key, if the data servers require one [default: the key in LODE_CLUSTER_KEY]
    #[arg(id = "cluster-key", long = "cluster-key", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
}

/// The cluster key of a server.
#[derive(Debug, Args)]
#[command(next_help_heading = "Cluster key")]
pub(crate) struct ClusterKeyArgs {
    /// File with the secret that all servers of the cluster share [default: the key in LODE_CLUSTER_KEY, or none]
    ///
    /// With a key, only servers that know it take part. Make one with `lode cluster-key`. The file may have two lines
    /// while the key is being changed: the first key is used, and both are accepted. Nodes of the seed cannot take part
    /// in a cluster that requires a key.
    #[arg(id = "cluster-key", long = "cluster-key", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    /// What to do with servers that do not know the key [default: require]
    ///
    /// To give a running cluster its key, first restart all servers with `offer`, and then all without it.
    #[arg(id = "cluster-key-mode", long = "cluster-key-mode", value_name = "MODE")]
    pub(crate) mode: Option<ModeArg>,
}

/// How strict a server is with servers that do not know the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ModeArg {
    /// Use the key, but accept everybody
    Offer,
    /// Accept only those that know the key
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
