//! Arguments of `lode key`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use lode_core::auth::access_key::KeyId;
use lode_core::object::{Bucket, Key};

use super::client::{ClusterArgs, OutputArgs};
use crate::startup::exit::EXIT_STATUS_HELP;

/// Manage the access keys of clients
///
/// They are kept in the catalog and work on all API servers, beside the root key that each server is started with. Each may
/// read, write or both, in all buckets or in some. S3 clients always need a key. The plain interface, which the other
/// commands use, needs one only after `lode key require on`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct KeyArgs {
    #[command(subcommand)]
    pub(crate) action: KeyAction,
}

#[derive(Debug, Subcommand)]
pub(crate) enum KeyAction {
    /// Create a key and print its id and secret, which is shown only this once
    ///
    /// A key that may write to all buckets may also create and delete buckets. One that may write to some buckets may
    /// create those. One that may read and write a whole bucket may change its settings.
    Create(CreateKeyArgs),
    /// Show all keys, without their secrets
    List {
        #[command(flatten)]
        cluster: ClusterArgs,

        #[command(flatten)]
        output: OutputArgs,
    },
    /// Stop a key from working, within ten seconds
    Disable(OneKeyArgs),
    /// Let a disabled key work again
    Enable(OneKeyArgs),
    /// Delete a key. It stops working within ten seconds
    Delete(OneKeyArgs),
    /// Say whether the plain interface requires a key, or change that
    ///
    /// Without a key, everybody who can reach an API server can read, write and delete all objects, and create keys. This is
    /// the default. The setting is kept in the catalog and holds for all API servers. To turn it on, you need a key that may do
    /// everything, so that you cannot lock yourself out.
    Require(RequireKeyArgs),
}

#[derive(Debug, Args)]
pub(crate) struct RequireKeyArgs {
    /// Whether a key is required [default: only say it]
    #[arg(value_name = "on|off")]
    pub(crate) switch: Option<Switch>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Switch {
    On,
    Off,
}

#[derive(Debug, Args)]
pub(crate) struct CreateKeyArgs {
    /// What the key is for, to remember it by
    #[arg(default_value = "", hide_default_value = true)]
    pub(crate) name: String,

    /// Bucket in which the key works; may be given several times [default: all]
    #[arg(long = "bucket", value_name = "NAME")]
    pub(crate) buckets: Vec<Bucket>,

    /// What the names of objects must begin with; may be given several times [default: anything]
    ///
    /// `a/` allows everything in the folder a. The key can then list only below such a prefix.
    #[arg(long = "prefix", value_name = "TEXT")]
    pub(crate) prefixes: Vec<Key>,

    /// Do not let the key change anything
    #[arg(long, conflicts_with = "write_only")]
    pub(crate) read_only: bool,

    /// Do not let the key read or list anything. It can overwrite and delete
    #[arg(long)]
    pub(crate) write_only: bool,

    /// Let the key read, list and add, but destroy nothing
    ///
    /// It cannot remove a version or change a setting. In a bucket without versioning, it cannot overwrite or delete.
    #[arg(long, conflicts_with_all = ["read_only", "write_only", "policy"])]
    pub(crate) backup: bool,

    /// User to whom the key belongs: it never has more rights than they have [default: the user who runs this, if it is one]
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<KeyId>,

    /// File with a policy that limits the key
    #[arg(long, value_name = "FILE", conflicts_with_all = ["read_only", "write_only", "buckets", "prefixes"])]
    pub(crate) policy: Option<PathBuf>,

    /// How long the key works, such as 90d [default: no limit]
    #[arg(long, value_name = "DURATION")]
    pub(crate) expires: Option<humantime::Duration>,

    /// File with the id and secret to use, in two lines, as this command prints them [default: a new id and secret]
    ///
    /// This brings back a key that was lost with its catalog, or one that clients have used with another store.
    #[arg(long, value_name = "FILE")]
    pub(crate) from: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct OneKeyArgs {
    /// The id of the key
    pub(crate) id: KeyId,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

impl KeyArgs {
    /// How to print.
    pub(crate) const fn output(&self) -> OutputArgs {
        match &self.action {
            KeyAction::Create(args) => args.output,
            KeyAction::List { output, .. } => *output,
            KeyAction::Disable(args) | KeyAction::Enable(args) | KeyAction::Delete(args) => args.output,
            KeyAction::Require(args) => args.output,
        }
    }
}

const EXAMPLES: &str = "\
Examples:
  lode key create
  lode key create web-server --bucket photos --prefix public/ --read-only
  (umask 077; lode key create backups --backup --bucket backups > backups.env)
  lode key create ci --user ada --expires 90d
  lode key list
  lode key disable LODE2JX5QZ3M7KQRT4AB
  (umask 077; lode key create admin > admin.key) && lode key require on --key-file admin.key
";
