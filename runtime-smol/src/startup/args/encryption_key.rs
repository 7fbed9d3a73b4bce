//! Where the keys for encrypted objects come from.

use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;

/// The keys for encrypted objects.
#[derive(Debug, Args)]
#[command(next_help_heading = "S3")]
pub(crate) struct EncryptionKeyArgs {
    /// File with the encryption key, with which a new store encrypts all objects [default: the key in LODE_ENCRYPTION_KEY, or
    /// none]
    ///
    /// Generate one with `lode encryption-key`, and give all API servers of a cluster the same file. If the key is lost, so are
    /// the objects. The file may have more lines: the first key encrypts new objects, and all of them can decrypt.
    #[arg(id = "encryption-key", long = "encryption-key", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    /// Use the encryption key only for objects whose client or bucket asks for it
    ///
    /// This overrides the store's setting, which `lode encryption` shows and changes.
    #[arg(long, env = "LODE_NO_AUTO_ENCRYPTION", value_parser = BoolishValueParser::new())]
    pub(crate) no_auto_encryption: bool,
}
