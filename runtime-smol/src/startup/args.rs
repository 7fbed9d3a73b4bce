//! The command line: the commands and their arguments.

mod activity;
mod adoption;
mod all_in_one;
mod api_address;
mod bench;
mod bucket;
mod catalog;
mod client;
mod cluster_key;
mod copy;
mod cors;
mod dev;
mod encryption;
mod encryption_key;
mod event;
mod health;
mod help;
mod import;
mod key;
mod list;
pub(crate) mod minio;
mod operate;
mod proxy;
mod public_metrics;
mod rebuild;
mod redundancy;
mod replicate;
mod server;
mod target;
mod team;
mod tls;
mod undo;
mod values;

use std::ffi::{OsStr, OsString};

use clap::error::{ContextValue, ErrorKind};
use clap::{Arg, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;

pub(crate) use self::activity::{DuArgs, TopArgs, TraceArgs};
pub(crate) use self::adoption::FreeMinioArgs;
pub(crate) use self::all_in_one::{CatalogCopies, DiskArgs, PortAddress, ServerArgs};
pub(crate) use self::api_address::ApiAddress;
pub(crate) use self::bench::{BenchArgs, Choose, Workload};
pub(crate) use self::bucket::{BucketAction, BucketArgs, OneBucketArgs, Public, Quota, WebsiteArgs};
pub(crate) use self::catalog::{
    AcceptArgs, CatalogAction, CatalogArgs, EncryptionKeysArgs, ImportArgs, MoveArgs, PurgeArgs, ReconcileArgs,
    RecoverArgs, RecoveryArgs, SaveArgs, SetRedundancyArgs, SetUndoArgs, StartAfreshArgs,
};
pub(crate) use self::client::{
    ClusterArgs, GetArgs, LocateArgs, NameArgs, OutputArgs, PutArgs, RemoveArgs, StatusArgs, VersionArg,
};
pub(crate) use self::cluster_key::{ClusterKeyArgs, KeyFileArgs};
pub(crate) use self::copy::{CopyArgs, ShareArgs};
pub(crate) use self::dev::DevArgs;
pub(crate) use self::encryption::EncryptionArgs;
pub(crate) use self::encryption_key::EncryptionKeyArgs;
pub(crate) use self::event::{EventAction, EventRuleArgs};
pub(crate) use self::health::HealthArgs;
pub(crate) use self::import::ImportStoreArgs;
pub(crate) use self::key::{CreateKeyArgs, KeyAction, KeyArgs, OneKeyArgs, RequireKeyArgs, Switch};
pub(crate) use self::list::{ListArgs, VersionsArgs};
pub(crate) use self::operate::{
    DrainArgs, ForgetArgs, RebalanceAction, RebalanceArgs, ReplaceArgs, RouteArgs, ScrubArgs, UnpackArgs,
    UnreadableArgs,
};
pub(crate) use self::rebuild::{EarlierBuckets, RebuildArgs, SettingsArgs, WhichSettings};
pub(crate) use self::redundancy::{RedundancyAction, RedundancyArgs};
pub(crate) use self::replicate::{NewReplica, OneReplica, ReplicateAction};
pub(crate) use self::server::{ApiArgs, DataArgs, LogArgs, S3Args, UpkeepArgs};
pub(crate) use self::target::{NewTarget, TargetAction, TargetFailures};
pub(crate) use self::team::{
    AccessAction, ApplyArgs, Attachment, Common, Grantee, GroupAction, Level, Named, OneUser, PolicyAction, UserAction,
    WithSecret,
};
pub(crate) use self::tls::{CommandTlsArgs, Interfaces};
pub(crate) use self::undo::{HistoryArgs, UndoArgs, WhichChanges};
pub(crate) use self::values::{ListenAddress, ObjectsUrl};

use super::exit::EXIT_STATUS_HELP;

const EXAMPLES: &str = "\
Examples:
  A store for S3 clients on this machine, with one directory for each disk:
    lode server /srv/lode
    export LODE_KEY_FILE=/srv/lode/lode.sys/root.key
    lode bucket create photos
    lode put s3://photos/holiday.jpg photo.jpg
    lode status
";

const CLUSTER_EXAMPLES: &str = "
  A cluster of API and data servers in one process, for trying things out:
    lode dev
    lode put s3://objects/photo.jpg photo.jpg
    lode get s3://objects/photo.jpg copy.jpg
";

/// Lode: a distributed object store
///
/// `lode server` runs a complete store. You can also run its parts separately: API servers answer clients, and data servers
/// store the objects.
#[derive(Debug, Parser)]
#[command(
    name = "lode",
    version = lode_commit::version!(),
    max_term_width = 110,
    arg_required_else_help = true,
    subcommand_required = true,
    after_help = EXAMPLES,
    after_long_help = format!("{EXAMPLES}{CLUSTER_EXAMPLES}\n{EXIT_STATUS_HELP}"),
)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The commands. The help text of each is at its arguments.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Server(Box<ServerArgs>),
    Dev(DevArgs),
    Api(Box<ApiArgs>),
    Data(DataArgs),
    Put(PutArgs),
    Get(GetArgs),
    Rm(RemoveArgs),
    Ls(ListArgs),
    Cp(CopyArgs),
    Share(ShareArgs),
    Du(DuArgs),
    Top(TopArgs),
    Trace(TraceArgs),
    #[command(subcommand)]
    Event(EventAction),
    /// Show as whom this command acts, and where its access key comes from
    Whoami(Common),
    Versions(VersionsArgs),
    Locate(LocateArgs),
    Bucket(BucketArgs),
    History(HistoryArgs),
    Undo(UndoArgs),
    Import(ImportStoreArgs),
    FreeMinio(FreeMinioArgs),
    #[command(subcommand)]
    Replicate(ReplicateAction),
    Key(KeyArgs),
    #[command(subcommand)]
    Target(TargetAction),
    #[command(subcommand)]
    User(UserAction),
    #[command(subcommand)]
    Group(GroupAction),
    #[command(subcommand)]
    Policy(PolicyAction),
    #[command(subcommand)]
    Access(AccessAction),
    Apply(ApplyArgs),
    Encryption(EncryptionArgs),
    Status(StatusArgs),
    Health(HealthArgs),
    Redundancy(RedundancyArgs),
    Drain(DrainArgs),
    Forget(ForgetArgs),
    Replace(ReplaceArgs),
    Rebalance(RebalanceArgs),
    Scrub(ScrubArgs),
    Unreadable(UnreadableArgs),
    Unpack(UnpackArgs),
    Catalog(CatalogArgs),
    RebuildCatalog(RebuildArgs),
    Bench(BenchArgs),
    /// Generate a cluster key, with which servers authenticate each other
    #[command(after_help = "\
Examples:
  (umask 077; set -o noclobber; lode cluster-key > /etc/lode/cluster.key)
  lode data --cluster-key /etc/lode/cluster.key --listen 10.0.0.11:7501 --root /srv/lode
  lode api --cluster-key /etc/lode/cluster.key --listen 10.0.0.1:7401 --catalog postgres://db/lode")]
    ClusterKey,
    /// Generate an encryption key for S3 objects
    #[command(after_help = "\
Examples:
  (umask 077; set -o noclobber; lode encryption-key > /etc/lode/encryption.key)
  lode server /srv/lode --encryption-key /etc/lode/encryption.key")]
    EncryptionKey,
    /// Print a shell completion script
    #[command(after_help = "\
Examples:
  bash:  lode completions bash > ~/.local/share/bash-completion/completions/lode
  zsh:   lode completions zsh > ~/.zfunc/_lode        (with ~/.zfunc in $fpath)
  fish:  lode completions fish > ~/.config/fish/completions/lode.fish")]
    Completions {
        /// Shell to generate the script for
        shell: Shell,
    },
}

/// Parses the command line. A mistake in it ends the process.
///
/// An empty environment variable counts as not set: scripts and compose files often leave some behind.
pub(crate) fn parse() -> Cli {
    let translated = minio::translate(without_program_name(std::env::args_os()).collect());
    let (arguments, ignored) =
        translated.unwrap_or_else(|message| clap::Error::raw(ErrorKind::InvalidValue, message + "\n").exit());
    let command = without_empty_variables(help::arrange(Cli::command()));
    let matches = without_overruled_variables(command, &arguments).try_get_matches_from(arguments);
    let parsed = matches.and_then(|matches| Cli::from_arg_matches(&matches));
    let mut cli = parsed.unwrap_or_else(|error| without_passwords(error).exit());
    if let Command::Server(args) = &mut cli.command {
        args.ignored = ignored;
    }
    cli
}

/// An error repeats the argument that it is about, which may be a URL in the wrong place.
fn without_passwords(error: clap::Error) -> clap::Error {
    let is_secret = |text: &str| (text.contains("://") && text.contains('@')) || text.contains("password=");
    if !error.context().any(|(_, value)| matches!(value, ContextValue::String(text) if is_secret(text))) {
        return error;
    }
    Cli::command().error(
        error.kind(),
        "a URL with a password is in the wrong place: only --bus and --catalog take one, and only one each",
    )
}

/// Leaves out a first argument that names the program. The entry point of the container image is `lode`, and many
/// compose files have the command `minio server /data`, which MinIO's image takes as well.
fn without_program_name(arguments: impl Iterator<Item = OsString>) -> impl Iterator<Item = OsString> {
    let is_name = |argument: &OsStr| argument == "minio" || argument == "lode";
    arguments.enumerate().filter(move |(at, argument)| *at != 1 || !is_name(argument)).map(|(_, argument)| argument)
}

fn without_empty_variables(command: clap::Command) -> clap::Command {
    let is_empty = |name: &OsStr| std::env::var_os(name).is_some_and(|value| value.is_empty());
    let command = command.mut_args(|argument| {
        if argument.get_env().is_some_and(is_empty) { argument.env(None::<&'static str>) } else { argument }
    });
    command.mut_subcommands(without_empty_variables)
}

/// Ignores the variable of an option if the command line has another option that excludes it. Clap would report a conflict.
fn without_overruled_variables(command: clap::Command, arguments: &[OsString]) -> clap::Command {
    let typed_names = || arguments.iter().filter_map(|word| word.to_str()?.strip_prefix("--")?.split('=').next());
    let is_typed = |option: &&Arg| typed_names().any(|name| option.get_long() == Some(name));
    let excludes = |one: &Arg, other: &Arg| command.get_arg_conflicts_with(one).contains(&other);
    let is_overruled = |option: &&Arg| {
        command.get_arguments().filter(is_typed).any(|typed| excludes(typed, option) || excludes(option, typed))
    };
    let with_variable = command.get_arguments().filter(|option| option.get_env().is_some());
    let overruled: Vec<_> = with_variable.filter(is_overruled).map(|option| option.get_id().clone()).collect();
    command
        .mut_args(|option| if overruled.contains(option.get_id()) { option.env(None::<&'static str>) } else { option })
        .mut_subcommands(|inner| without_overruled_variables(inner, arguments))
}

#[cfg(test)]
mod tests;
