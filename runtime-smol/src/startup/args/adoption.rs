//! Arguments for taking over MinIO's disks: those of `lode server`, and the command `lode free-minio`.

use std::path::PathBuf;

use clap::Args;
use lode_core::replication::adoption::Request;

use super::minio::is_on;
use super::team::Common;

#[derive(Debug, Args)]
#[command(next_help_heading = "MinIO's disks")]
pub(crate) struct AdoptionArgs {
    /// Import the data of a stopped MinIO from these same directories, before serving
    ///
    /// `on` imports once, and leaves MinIO's files untouched, so it needs room for a second copy. `free` deletes them as it goes:
    /// there is then NO ROLLBACK to MinIO. `again` is like `on`, and also imports what MinIO has written since an earlier adoption.
    #[arg(
        long = "adopt-minio",
        value_name = "on|free|again",
        env = "LODE_ADOPT_MINIO",
        num_args = 0..=1,
        require_equals = true,
        default_value = "off",
        hide_default_value = true,
        default_missing_value = "on",
        value_parser = request
    )]
    pub(crate) request: Request,

    /// Accept the list of what the adoption cannot import. The log shows the list and its code
    #[arg(long = "accept-left-behind", value_name = "CODE", env = "LODE_ACCEPT_LEFT_BEHIND")]
    pub(crate) accepted_code: Option<String>,
}

/// Delete MinIO's files after `lode server --adopt-minio`; there is then no rollback to MinIO
///
/// Run it on the server's machine, while the server runs. An object's files are deleted only if Lode has all its versions with
/// full redundancy, and has read them back. You can interrupt the command and run it again.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct FreeMinioArgs {
    /// All of MinIO's directories; /mnt/d{1...6} expands to six
    #[arg(value_name = "DIR", required = true)]
    pub(crate) directories: Vec<PathBuf>,

    /// Also delete the files of objects that were imported, and have since been deleted or overwritten in Lode
    #[arg(long)]
    pub(crate) also_changed: bool,

    /// Check everything, and delete nothing
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) common: Common,
}

const EXAMPLES: &str = "\
Examples:
  lode free-minio /mnt/d{1...6} --dry-run
  lode free-minio /mnt/d{1...6}

If MinIO has encrypted objects, set MINIO_KMS_SECRET_KEY as for the server.
";

fn request(text: &str) -> Result<Request, &'static str> {
    match text.trim().to_ascii_lowercase().as_str() {
        "free" => Ok(Request::Free),
        "again" => Ok(Request::Again),
        "" => Ok(Request::None),
        other => is_on(other)
            .map(|is_on| if is_on { Request::Keep } else { Request::None })
            .ok_or("write on, free, again or off"),
    }
}
