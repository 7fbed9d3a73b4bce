//! Arguments of `lode rebuild-catalog`.

use std::path::PathBuf;
use std::str::FromStr;

use clap::{Args, ValueEnum};
use lode_core::base::address::ServerAddress;
use lode_core::catalog::settings_copy::Series;
use lode_core::object::Retention;
use lode_smol::catalog::CatalogUrl;

use super::client::OutputArgs;
use super::cluster_key::KeyFileArgs;
use super::tls::CommandTlsArgs;
use super::values::{CatalogParser, address_or_disk, server_address};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;

/// Build a new catalog from the listed data servers; see also `catalog recover`
///
/// Stop all API servers first, and start them with the new catalog afterwards. If they have a root key, give this command the
/// same one: the access keys are encrypted with it.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}{MORE_EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct RebuildArgs {
    /// New catalog: sqlite:PATH, or postgres://user:password@host:port/database
    #[arg(long, value_name = "URL", value_parser = CatalogParser)]
    pub(crate) catalog: CatalogUrl,

    /// Addresses of all data servers of the cluster; the --cluster-address of a machine stands for all of its disks
    #[arg(long = "data", value_name = "HOST:PORT", value_parser = server_address, required = true, num_args = 1..)]
    pub(crate) data_servers: Vec<ServerAddress>,

    /// Addresses of data servers, or ids of disks, to leave out because they are down or lost
    ///
    /// Objects whose copies are all on these servers are missing from the new catalog. From then on, data that the new
    /// catalog does not know is never deleted from any data server. When one of these servers is back, run `lode
    /// catalog reconcile` to add what it holds.
    #[arg(long, value_name = "HOST:PORT|DISK", value_parser = address_or_disk, num_args = 1..)]
    pub(crate) without: Vec<ServerAddress>,

    /// Number of old versions to keep of each object, or unlimited: the setting of the lost catalog
    ///
    /// Older versions are left out, and their data is deleted later. If the bucket settings can be recovered, use 0: each
    /// bucket keeps its previous limit. If they cannot, and buckets had different limits, use `unlimited` and set each limit
    /// afterwards. The command prints how to do that.
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub(crate) old_versions: Retention,

    /// Maximum age at which a copy without a version number becomes the latest version of its object
    ///
    /// This applies only to data from earlier releases, which recorded the number ten seconds after the write. Such a copy may
    /// have been written just before the catalog was lost. If it is older than this, compared with the newest data in
    /// the cluster, the write was never finished and the copy is ignored.
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    pub(crate) believed_for: HumanDuration,

    /// What to do with objects of a bucket that was later recreated with the same name
    ///
    /// `drop`: clients had deleted the earlier bucket with its objects. Only what is still locked by S3 Object Lock comes back. `keep`: the catalog was lost, an empty one was
    /// used for a while, and clients created the bucket again there; then the objects of both come back. Without this
    /// option, the command stops if there are such objects.
    #[arg(long, value_name = "WHAT", value_enum)]
    pub(crate) earlier_buckets: Option<EarlierBuckets>,

    #[command(flatten)]
    pub(crate) settings: SettingsArgs,

    /// Show what would be done, but write no catalog
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Longest time to wait for an answer from a data server
    #[arg(long, value_name = "DURATION", default_value = "60s")]
    pub(crate) timeout: HumanDuration,

    #[command(flatten)]
    pub(crate) cluster_key: KeyFileArgs,

    #[command(flatten)]
    pub(crate) tls: CommandTlsArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// What to do with objects of a bucket that was created again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum EarlierBuckets {
    Drop,
    Keep,
}

/// The copy of the access keys and the settings of buckets on the data servers.
#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    /// File with the root key of the API servers, which decrypts the copy of the access keys and the settings of buckets
    ///
    /// It overrides the environment variables LODE_ROOT_KEY and LODE_ROOT_SECRET.
    #[arg(long = "s3-key-file", value_name = "FILE")]
    pub(crate) root_key_file: Option<PathBuf>,

    /// File with an earlier root key, for what is still encrypted with its secret; can be repeated
    ///
    /// Right after `lode catalog move`, give the file lode.sys/disk.json of a disk of the first machine.
    #[arg(long = "old-key-file", value_name = "FILE")]
    pub(crate) old_key_files: Vec<PathBuf>,

    /// Permanently discard the access keys, users and targets that none of the given root keys can decrypt
    #[arg(long)]
    pub(crate) skip_undecryptable: bool,

    /// Which copy of the access keys and the settings of buckets to use, or none [default: the only one]
    ///
    /// There are several if another catalog was used with the same data servers. The command then stops and lists them. Copies
    /// that are not used are permanently discarded.
    #[arg(long = "settings", value_name = "ID")]
    pub(crate) which: Option<WhichSettings>,
}

impl SettingsArgs {
    pub(crate) fn is_given_up(&self) -> bool {
        self.which == Some(WhichSettings::None)
    }
}

/// Which copy of the settings to use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WhichSettings {
    None,
    Of(Series),
}

impl FromStr for WhichSettings {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "none" {
            return Ok(Self::None);
        }
        text.parse().map(Self::Of).map_err(|_| "use none, or one of the ids that the command lists without this option")
    }
}

const EXAMPLES: &str = "\
Examples:
  lode rebuild-catalog --catalog sqlite:/var/lib/lode/new.db --old-versions 0 \\
      --data 10.0.0.11:7501 10.0.0.12:7501 10.0.0.13:7501 --dry-run
  lode rebuild-catalog --catalog postgres://lode@db/lode --old-versions 10 \\
      --data 10.0.0.11:7501 10.0.0.12:7501 10.0.0.13:7501 --without 10.0.0.12:7501
";

const MORE_EXAMPLES: &str = "
  If the data servers have a cluster key, add --cluster-key FILE, or set LODE_CLUSTER_KEY.

  The catalog of `lode dev`, while `lode dev --catalog none` runs in another terminal:
    lode rebuild-catalog --catalog sqlite:lode-data/catalog.db --old-versions 0 \\
        --s3-key-file lode-data/s3-root-key --data 127.0.0.1:750{1..6}
";
