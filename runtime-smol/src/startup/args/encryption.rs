//! Arguments of `lode encryption`.

use clap::Args;

use super::key::Switch;
use super::team::Common;

/// Show or set whether the store encrypts all new objects
///
/// A new store does so if it has an encryption key. Otherwise an object is encrypted only if its client or its bucket asks for
/// that. Existing objects stay as they are.
///
/// Replication sends encrypted objects only to a target that encrypts them too, so `on` first tests the targets. If rules would
/// stop, it names them and asks.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  lode encryption
  lode encryption on")]
pub(crate) struct EncryptionArgs {
    /// The new setting [default: show the current one]
    #[arg(value_name = "on|off", hide_possible_values = true)]
    pub(crate) switch: Option<Switch>,

    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) common: Common,
}
