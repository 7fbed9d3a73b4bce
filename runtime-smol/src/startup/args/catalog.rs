//! Arguments of `lode catalog`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use lode_core::base::address::ServerAddress;
use lode_core::base::time::WallTime;
use lode_core::object::Bucket;
use lode_core::routes::redundancy::parse_setting;
use lode_smol::catalog::CatalogUrl;

use super::client::OutputArgs;
use super::cluster_key::KeyFileArgs;
use super::rebuild::{EarlierBuckets, SettingsArgs};
use super::redundancy::Setting;
use super::tls::CommandTlsArgs;
use super::undo::{PathArgs, window};
use super::values::{CatalogParser, address_or_disk, server_address};
use crate::startup::duration::HumanDuration;
use crate::startup::exit::EXIT_STATUS_HELP;
use crate::startup::local_time;
use crate::startup::s3_url::bucket_named;

/// Back up, recover or move the catalog (the metadata database)
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n{EXIT_STATUS_HELP}"))]
pub(crate) struct CatalogArgs {
    #[command(subcommand)]
    pub(crate) action: CatalogAction,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CatalogAction {
    /// Copy an SQLite catalog while it is in use
    ///
    /// The backup is one complete file. For a catalog in PostgreSQL, use its own tools, such as pg_dump.
    Backup(SaveArgs),
    /// Recover a catalog that is lost, restored from a backup, or out of date
    ///
    /// The command reads all data servers and the change log on them, and changes nothing there. It restores all acknowledged
    /// changes: objects, deletions, tags, locks, ACLs, buckets and access keys. A missing SQLite file is created; a PostgreSQL
    /// database must already exist. If the API servers have a root key, give the command the same one.
    ///
    /// API servers can keep running; they refuse writes until the command has finished. If it is interrupted, run it again. It
    /// sorts in a temporary file of about 3 KB for each object: in TMPDIR, or else beside an SQLite catalog or in /var/tmp.
    Recover(RecoverArgs),

    /// Prefer `recover`: this also needs an existing catalog and all data servers' addresses
    Reconcile(ReconcileArgs),
    /// Use a restored catalog as it is, and discard everything written since its backup
    ///
    /// Writes are possible again within seconds. Later, data that the catalog does not know is deleted from the data
    /// servers. Objects that were overwritten or deleted since the backup have no copies left: they are listed, but
    /// cannot be read. The command counts these, and asks. `lode catalog recover` is safer: it loses nothing.
    ///
    /// Nothing is changed if locked versions or their locks would be lost, or if a data server cannot be read.
    Accept(AcceptArgs),
    /// Use an empty catalog, although the data servers hold objects of another one
    ///
    /// API servers refuse such a catalog, because it has probably replaced one that is lost. Use this command if you want to
    /// abandon the lost catalog, or if two clusters share their data servers. Nothing is deleted, and API servers can keep
    /// running.
    ///
    /// The empty catalog has no access keys or settings, and lacks a former `lode key require on`. To get the
    /// objects of a lost catalog back, use `lode catalog recover`.
    StartAfresh(StartAfreshArgs),
    /// Let this store use the disks of all other stores on its bus
    ///
    /// Its objects then depend on those disks, and you cannot undo this. To keep two stores apart, give each a vhost of its
    /// own.
    ShareDisks(StartAfreshArgs),
    /// Move an SQLite catalog to PostgreSQL, so that more machines can join
    ///
    /// Stop the API servers first; the data stays where it is. The command copies the catalog into an empty database and
    /// compares the two. After that, the SQLite file can no longer be opened. If the command is interrupted, run it again.
    Move(MoveArgs),
    /// Export access keys, users, policies and bucket settings to a file
    ///
    /// On several machines, recovering a lost catalog's access keys from the disks needs the root key; this file does not.
    /// The file contains the secret keys, and only its owner can read it. A backup of the catalog has them too.
    ExportSettings(SaveArgs),
    /// Import access keys and bucket settings from an exported file
    ///
    /// Existing access keys and settings are not changed. API servers can keep running, and see the new ones within ten
    /// seconds. Access keys and buckets that were deleted after the export are restored. A bucket's limit on old versions is
    /// lowered only with --lower-old-versions.
    ImportSettings(ImportArgs),
    /// Show which encryption keys are still needed to read objects
    ///
    /// You can remove an unused encryption key from the API servers' key file once they encrypt with another one. Complete or
    /// abort unfinished uploads first. The check includes versions kept for undo, but not objects with customer-provided keys
    /// (SSE-C).
    EncryptionKeys(EncryptionKeysArgs),
    /// Permanently erase versions that are kept for undo
    ///
    /// This cannot be undone, so it needs direct access to the catalog: no access key permits it. The catalog of `lode server`
    /// is sqlite:DIR/lode.sys/catalog/catalog.db. Servers can keep running, and the disk may be full.
    Purge(PurgeArgs),
    /// Shorten or turn off a bucket's undo window immediately
    ///
    /// With `lode bucket set --undo`, the change waits until the current window has passed. Servers can keep running.
    SetUndo(SetUndoArgs),
    /// Lower the redundancy without waiting for undo windows
    ///
    /// With `lode redundancy set`, a bucket waits until its undo window has passed. Unlike that command, this one does not
    /// check that the store has enough disks for the setting. Servers can keep running.
    SetRedundancy(SetRedundancyArgs),
}

#[derive(Debug, Args)]
pub(crate) struct CatalogPlace {
    /// Catalog: sqlite:PATH, or postgres://user:password@host:port/database
    ///
    /// The catalog of `lode server DIR` is sqlite:DIR/lode.sys/catalog/catalog.db.
    #[arg(long, value_name = "URL", env = "LODE_CATALOG", hide_env_values = true, value_parser = CatalogParser)]
    pub(crate) catalog: CatalogUrl,
}

#[derive(Debug, Args)]
pub(crate) struct SaveArgs {
    /// File to write
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,

    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    /// Replace an existing file, once the new one is complete
    #[arg(long)]
    pub(crate) replace: bool,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// File that `lode catalog export-settings` has written
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,

    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    /// Apply the file's limits on old versions even if they are lower than the current ones
    ///
    /// Excess versions are deleted in the background. Use this after `lode rebuild-catalog --old-versions unlimited`.
    #[arg(long)]
    pub(crate) lower_old_versions: bool,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct EncryptionKeysArgs {
    /// The API servers' encryption key file [default: the keys in LODE_ENCRYPTION_KEY]
    #[arg(long = "encryption-key", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// Addresses of data servers, or the --cluster-address of machines
    ///
    /// One data server is enough, because each knows the others. None is needed if the catalog knows one. Machines of `lode
    /// server` must all be named, unless you use --bus.
    #[arg(long = "data", value_name = "HOST:PORT", value_parser = server_address, num_args = 1..)]
    pub(crate) data_servers: Vec<ServerAddress>,

    /// Without --data: find the data servers by their heartbeats on this broker
    #[arg(long, value_name = "URL", env = "RABBITMQ_SERVER", hide_env_values = true)]
    pub(crate) bus: Option<String>,

    /// What to do with objects of a bucket that was later recreated with the same name, if its deletion is not in the change
    /// log
    ///
    /// `drop`: clients had deleted the earlier bucket. `keep`: the catalog was lost, an empty one was used for a while, and
    /// clients created the bucket again there. Without this option, the command stops if there are such objects.
    #[arg(long, value_name = "WHAT", value_enum)]
    pub(crate) earlier_buckets: Option<EarlierBuckets>,

    #[command(flatten)]
    pub(crate) recovery: RecoveryArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ReconcileArgs {
    /// Addresses of all data servers of the cluster; the --cluster-address of a machine stands for all of its disks
    #[arg(long = "data", value_name = "HOST:PORT", value_parser = server_address, required = true, num_args = 1..)]
    pub(crate) data_servers: Vec<ServerAddress>,

    #[command(flatten)]
    pub(crate) recovery: RecoveryArgs,
}

// What `recover` and `reconcile` have in common.
#[derive(Debug, Args)]
pub(crate) struct RecoveryArgs {
    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    /// Addresses of data servers, or ids of disks, to leave out because they are down or lost
    ///
    /// Objects whose copies are all on these servers are missing from the catalog. When one of them is back, run this
    /// command again with it. Until then everything that it held stays there, and API servers refuse writes if the
    /// catalog lacks any of it.
    #[arg(long, value_name = "HOST:PORT|DISK", value_parser = address_or_disk, num_args = 1..)]
    pub(crate) without: Vec<ServerAddress>,

    /// Also bring back data that was set aside, even if the catalog is not known to be stale
    ///
    /// Data that the catalog has never known is kept for a while (see --set-aside-for in `lode api --help`). It comes
    /// from uploads that failed, or was stored before the catalog was replaced by an older one without anybody
    /// noticing. Failed uploads come back only if an earlier release stored them. Look at the result with --dry-run first.
    /// API servers refuse writes until the command has finished.
    #[arg(long)]
    pub(crate) set_aside: bool,

    /// Continue even if part of the change log is corrupt on all disks. Deletions, ACLs, access keys and settings may then be
    /// out of date
    #[arg(long)]
    pub(crate) skip_damaged_log: bool,

    #[command(flatten)]
    pub(crate) settings: SettingsArgs,

    /// Only show what would be done. Even a dry run marks a stale catalog, which stops writes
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

#[derive(Debug, Args)]
pub(crate) struct AcceptArgs {
    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    /// Addresses of all data servers of the cluster; the --cluster-address of a machine stands for all of its disks
    #[arg(long = "data", value_name = "HOST:PORT", value_parser = server_address, required = true, num_args = 1..)]
    pub(crate) data_servers: Vec<ServerAddress>,

    /// Only show what would be lost. Even a dry run marks a stale catalog, which stops writes
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) cluster_key: KeyFileArgs,

    #[command(flatten)]
    pub(crate) tls: CommandTlsArgs,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct StartAfreshArgs {
    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct MoveArgs {
    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    /// An empty database: postgres://user:password@host:port/database. The password may also be in PGPASSWORD
    #[arg(long, value_name = "URL", value_parser = CatalogParser)]
    pub(crate) to: CatalogUrl,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct PurgeArgs {
    #[command(flatten)]
    pub(crate) path: PathArgs,

    /// Erase versions overwritten or deleted up to this time: 2027-01-05T09:00:00Z, a local time, '2d ago', or now
    #[arg(long, value_name = "TIME", value_parser = local_time::read)]
    pub(crate) until: WallTime,

    #[command(flatten)]
    pub(crate) common: ForGood,
}

#[derive(Debug, Args)]
pub(crate) struct SetUndoArgs {
    /// Name of the bucket, with or without s3://
    #[arg(value_parser = bucket_named)]
    pub(crate) name: Bucket,

    /// New length of the window, such as 1d, or off
    #[arg(value_parser = window)]
    pub(crate) length: std::time::Duration,

    #[command(flatten)]
    pub(crate) common: ForGood,
}

#[derive(Debug, Args)]
pub(crate) struct SetRedundancyArgs {
    /// Erasure coding such as 4+2, a number of copies, or inherit to remove the setting
    #[arg(value_name = "SETTING", value_parser = |text: &str| parse_setting(text).map(Setting))]
    pub(crate) to: Setting,

    /// Change only this bucket, and deleted buckets with its name
    #[arg(long, value_name = "NAME", value_parser = bucket_named)]
    pub(crate) bucket: Option<Bucket>,

    #[command(flatten)]
    pub(crate) common: ForGood,
}

// What the commands have that drop or weaken kept versions.
#[derive(Debug, Args)]
pub(crate) struct ForGood {
    #[command(flatten)]
    pub(crate) place: CatalogPlace,

    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

impl CatalogArgs {
    /// Output options of the chosen action.
    pub(crate) const fn output(&self) -> OutputArgs {
        match &self.action {
            CatalogAction::Backup(args) => args.output,
            CatalogAction::Recover(args) => args.recovery.output,
            CatalogAction::Reconcile(args) => args.recovery.output,
            CatalogAction::Accept(args) => args.output,
            CatalogAction::StartAfresh(args) | CatalogAction::ShareDisks(args) => args.output,
            CatalogAction::Move(args) => args.output,
            CatalogAction::ExportSettings(args) => args.output,
            CatalogAction::ImportSettings(args) => args.output,
            CatalogAction::EncryptionKeys(args) => args.output,
            CatalogAction::Purge(args) => args.common.output,
            CatalogAction::SetRedundancy(args) => args.common.output,
            CatalogAction::SetUndo(args) => args.common.output,
        }
    }
}

const EXAMPLES: &str = "\
Examples:
  lode catalog backup /backup/catalog.db --catalog sqlite:/var/lib/lode/catalog.db --replace
  lode catalog recover --catalog sqlite:/var/lib/lode/catalog.db --data 10.0.0.11:7501
  lode catalog move --catalog sqlite:/var/lib/lode/catalog.db --to postgres://lode@db/lode
  lode catalog export-settings /backup/settings.json --catalog postgres://lode@db/lode --replace
";
