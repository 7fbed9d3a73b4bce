//! Where the keys for encrypted objects come from.

use std::path::PathBuf;

use clap::Args;

/// The keys for encrypted objects.
#[derive(Debug, Args)]
#[command(next_help_heading = "S3")]
pub(crate) struct EncryptionKeyArgs {
    /// File with the encryption key, used when clients or buckets ask for AES256 [default: the key in LODE_ENCRYPTION_KEY, or
    /// none]
    ///
    /// Generate one with `lode encryption-key`, and give all API servers of a cluster the same file. If the key is lost, so are
    /// the objects. The file may have more lines: the first key encrypts new objects, and all of them can decrypt.
    #[arg(id = "encryption-key", long = "encryption-key", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
}
