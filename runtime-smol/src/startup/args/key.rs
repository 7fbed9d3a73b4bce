//! Arguments of `lode key`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use lode_core::auth::access_key::{KeyId, Level, Rights};
use lode_core::object::{Bucket, Key};

use super::client::{ClusterArgs, OutputArgs};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::s3_url::bucket_named;

/// Manage access keys
///
/// Access keys are stored in the catalog and work on all API servers, in addition to the root key. Each may read, write or
/// both, in all buckets or in some. Only the HTTP API of `lode dev`, and of `lode api` with --allow-unauthenticated, needs no
/// access key, until you run `lode key require on`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct KeyArgs {
    #[command(subcommand)]
    pub(crate) action: KeyAction,
}

#[derive(Debug, Subcommand)]
pub(crate) enum KeyAction {
    /// Create an access key and print its ID and secret; the secret is shown only once
    ///
    /// Without options, it may read and write objects in all buckets, and create buckets. Changing a bucket's settings needs
    /// --bucket-settings, and everything else needs --admin.
    #[command(visible_alias = "add")]
    Create(CreateKeyArgs),
    /// List access keys, without their secrets
    List {
        #[command(flatten)]
        cluster: ClusterArgs,

        #[command(flatten)]
        output: OutputArgs,
    },
    /// Disable an access key; takes effect within ten seconds
    Disable(OneKeyArgs),
    /// Enable a disabled access key
    Enable(OneKeyArgs),
    /// Delete an access key; takes effect within ten seconds
    Delete(OneKeyArgs),
    /// Show or set whether the HTTP API requires an access key
    ///
    /// This is for `lode dev`, and for `lode api` with --allow-unauthenticated. Other servers always require an access key.
    ///
    /// While this is off (the default), anyone who can reach such a server can read, write and delete all objects, and create
    /// access keys. The setting applies to all API servers. To turn it on, you need the root key or one created with --admin,
    /// so that you cannot lock yourself out.
    Require(RequireKeyArgs),
}

#[derive(Debug, Args)]
pub(crate) struct RequireKeyArgs {
    /// New setting [default: show the current one]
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
    /// Name that describes what the access key is for
    #[arg(default_value = "", hide_default_value = true)]
    pub(crate) name: String,

    /// Allow only this bucket; can be repeated [default: all]
    #[arg(long = "bucket", value_name = "NAME", value_parser = bucket_named)]
    pub(crate) buckets: Vec<Bucket>,

    /// Allow only object keys with this prefix; can be repeated
    ///
    /// `a/` allows everything in the folder a. The access key can then list only below such a prefix.
    #[arg(long = "prefix", value_name = "TEXT")]
    pub(crate) prefixes: Vec<Key>,

    /// Allow only reading and listing
    #[arg(long, conflicts_with = "write_only")]
    pub(crate) read_only: bool,

    /// Allow writing, overwriting and deleting, but not reading or listing
    #[arg(long)]
    pub(crate) write_only: bool,

    /// Allow reading, listing and adding objects, but not destroying data
    ///
    /// It cannot remove a version or change a setting. In a bucket without versioning, it cannot overwrite or delete.
    #[arg(long, conflicts_with_all = ["read_only", "write_only", "policy"])]
    pub(crate) backup: bool,

    /// Allow only reading the metrics, including the names and sizes of all buckets
    #[arg(long, conflicts_with_all = ["read_only", "write_only", "backup", "policy", "buckets", "prefixes"])]
    pub(crate) metrics: bool,

    /// Also allow changing the settings of its buckets, such as versioning and public access
    ///
    /// Without --bucket, it may also delete buckets, and bypass retentions in governance mode. Quotas, undo windows and
    /// --old-versions need --admin.
    #[arg(long, conflicts_with_all = ["read_only", "write_only", "backup", "metrics", "policy", "prefixes"])]
    pub(crate) bucket_settings: bool,

    /// Allow everything, including managing users, access keys and disks
    ///
    /// With an owner, allow everything that the owner may do.
    #[arg(long, conflicts_with_all = [
        "read_only", "write_only", "backup", "metrics", "policy", "buckets", "prefixes", "bucket_settings",
    ])]
    pub(crate) admin: bool,

    /// Owner, whose permissions limit the access key [default: the calling user, if any]
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<KeyId>,

    /// File with a policy that limits the access key
    #[arg(long, value_name = "FILE", conflicts_with_all = ["read_only", "write_only", "buckets", "prefixes"])]
    pub(crate) policy: Option<PathBuf>,

    /// Lifetime of the access key, such as 90d [default: no limit]
    #[arg(long, value_name = "DURATION")]
    pub(crate) expires: Option<HumanDuration>,

    /// Read the ID and secret from this file instead of generating them
    ///
    /// The file has two lines, as printed by this command. Use it to restore an access key that was lost with its catalog, or
    /// to reuse one from another store.
    #[arg(long, value_name = "FILE")]
    pub(crate) from: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct OneKeyArgs {
    /// Access key ID
    pub(crate) id: KeyId,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

impl CreateKeyArgs {
    /// `None` for the kinds of access keys that have no level.
    pub(crate) const fn level(&self) -> Option<Level> {
        if self.backup || self.metrics || self.policy.is_some() {
            None
        } else if self.admin {
            Some(Level::Admin)
        } else if self.bucket_settings {
            Some(Level::Buckets)
        } else {
            Some(Level::Objects)
        }
    }

    pub(crate) const fn rights(&self) -> Rights {
        if self.read_only {
            Rights::ReadOnly
        } else if self.write_only {
            Rights::WriteOnly
        } else {
            Rights::ReadWrite
        }
    }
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
  lode key create terraform --bucket photos --bucket-settings
  lode key create ci --user ada --expires 90d
  lode key create prometheus --metrics
  lode key list
  lode key delete LODE7HW2N4C6VDPY3KFS
  lode key enable LODE2JX5QZ3M7KQRT4AB
  lode key disable LODE2JX5QZ3M7KQRT4AB
  (umask 077; lode key create admin --admin > admin.key) && lode key require on --key-file admin.key
";
