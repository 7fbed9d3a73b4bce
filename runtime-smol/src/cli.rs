//! Runs the command that the command line names, and implements all commands that do not start a server.
//!
//! The arguments are declared in `startup::args`. Most commands have a submodule of their own, whose `run` function takes the
//! arguments and an [`Output`] to print the result with. This layer uses `startup`, `volume` and `server`.

mod admin;
mod api_servers;
mod bench;
mod bucket;
mod bucket_sizes;
mod catalog;
mod client_key;
mod cluster;
mod confirm;
mod copy;
mod data_server;
mod download;
mod drain;
mod event;
mod folder;
mod foreign_key;
mod forget;
mod free_minio;
mod get;
mod health;
mod import;
mod key;
mod keys_in_use;
mod lenient_json;
mod list;
mod local_server;
mod locate;
mod object;
mod profile;
mod put;
mod rebalance;
mod rebuild;
mod redundancy;
mod remove;
mod s3_answer;
mod scrub;
mod settings_file;
mod share;
mod sink;
mod status;
mod sums;
mod table;
mod unpack;
mod unzip;

use std::process::ExitCode;

use clap::CommandFactory as _;
use clap_complete::Shell;

use crate::server::{all_in_one, api, data, dev};
use crate::startup::args::{Cli, Command, OutputArgs};
use crate::startup::exit::Exit;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, print};
use crate::startup::{args, cluster_key, encryption_key};

/// Runs the command that the process was started with.
pub(crate) fn run() -> ExitCode {
    let command = args::parse().command;
    let output = Output::new(&output_args(&command));
    let exit = match dispatch(command, output) {
        Ok(()) => Exit::Done,
        Err(failure) => {
            output.failure(&failure);
            failure.exit()
        }
    };
    exit.into()
}

fn dispatch(command: Command, output: Output) -> Result<(), Failure> {
    match command {
        Command::Server(args) => all_in_one::run(&args),
        Command::Dev(args) => dev::run(&args),
        Command::Api(args) => api::run(&args),
        Command::Data(args) => data::run(&args),
        Command::Put(args) => smol::block_on(put::run(&args, output)),
        Command::Get(args) => smol::block_on(get::run(&args, output)),
        Command::Rm(args) => smol::block_on(remove::run(&args, output)),
        Command::Ls(args) => smol::block_on(list::objects(&args, output)),
        Command::Cp(args) => smol::block_on(copy::run(&args, output)),
        Command::Share(args) => smol::block_on(share::run(&args, output)),
        Command::Du(args) => smol::block_on(admin::space::run(&args, output)),
        Command::Top(args) => smol::block_on(admin::top::run(&args, output)),
        Command::Trace(args) => smol::block_on(admin::trace::run(&args, output)),
        Command::Event(action) => smol::block_on(event::run(&action, output)),
        Command::Whoami(common) => smol::block_on(admin::whoami::run(&common.cluster, output)),
        Command::Versions(args) => smol::block_on(list::versions(&args, output)),
        Command::Locate(args) => smol::block_on(locate::run(&args, output)),
        Command::Bucket(args) => smol::block_on(bucket::run(&args, output)),
        Command::History(args) => smol::block_on(admin::history::run(&args, output)),
        Command::Undo(args) => smol::block_on(admin::undo::run(&args, output)),
        Command::Import(args) => smol::block_on(import::run(&args, output)),
        Command::FreeMinio(args) => smol::block_on(free_minio::run(&args, output)),
        Command::Replicate(action) => smol::block_on(admin::replicas::run(&action, output)),
        Command::Key(args) => smol::block_on(key::run(&args, output)),
        Command::Target(action) => smol::block_on(admin::targets::run(&action, output)),
        Command::User(action) => smol::block_on(admin::users::run(&action, output)),
        Command::Group(action) => smol::block_on(admin::groups::run(&action, output)),
        Command::Policy(action) => smol::block_on(admin::policies::run(&action, output)),
        Command::Access(action) => smol::block_on(admin::access::run(&action, output)),
        Command::Apply(args) => smol::block_on(admin::apply::run(&args, output)),
        Command::Status(args) => smol::block_on(status::run(&args, output)),
        Command::Health(args) => health::run(&args),
        Command::ClusterKey => cluster_key::print_new(),
        Command::Encryption(args) => smol::block_on(admin::encryption::run(&args, output)),
        Command::EncryptionKey => encryption_key::print_new(),
        Command::Scrub(args) => smol::block_on(scrub::run(&args, output)),
        Command::Unreadable(args) => smol::block_on(admin::unreadable::run(&args, output)),
        Command::Drain(args) => smol::block_on(drain::run(&args, output)),
        Command::Rebalance(args) => smol::block_on(rebalance::run(&args, output)),
        Command::Redundancy(args) => smol::block_on(redundancy::run(&args, output)),
        Command::Forget(args) => smol::block_on(forget::run(&args, output)),
        Command::Replace(args) => smol::block_on(forget::replace(&args, output)),
        Command::Unpack(args) => unpack::run(&args, output),
        Command::Catalog(args) => catalog::run(&args, output),
        Command::RebuildCatalog(args) => rebuild::run(&args, output),
        Command::Bench(args) => bench::run(&args, output),
        Command::Completions { shell } => print_completions(shell),
    }
}

/// Returns the command's `--json` and `--quiet` flags. They also decide how its failure is printed.
fn output_args(command: &Command) -> OutputArgs {
    match command {
        Command::Put(args) => args.output,
        Command::Get(args) => args.output,
        Command::Rm(args) => args.output,
        Command::Ls(args) => args.output,
        Command::Versions(args) => args.output,
        Command::Locate(args) => args.output,
        Command::Bucket(args) => args.output(),
        Command::History(args) => args.common.output,
        Command::Undo(args) => args.common.output,
        Command::Import(args) => args.common.output,
        Command::FreeMinio(args) => args.common.output,
        Command::Replicate(action) => action.common().output,
        Command::Key(args) => args.output(),
        Command::Target(action) => action.common().output,
        Command::User(action) => action.common().output,
        Command::Group(action) => action.common().output,
        Command::Policy(action) => action.common().output,
        Command::Access(action) => action.common().output,
        Command::Cp(args) => args.common.output,
        Command::Share(args) => args.common.output,
        Command::Du(args) => args.common.output,
        Command::Top(args) => args.common.output,
        Command::Trace(args) => args.common.output,
        Command::Event(action) => action.common().output,
        Command::Whoami(common) => common.output,
        Command::Apply(args) => args.common.output,
        Command::Encryption(args) => args.common.output,
        Command::Status(args) => args.output,
        Command::Scrub(args) => args.output,
        Command::Unreadable(args) => args.output,
        Command::Drain(args) => args.output,
        Command::Rebalance(args) => args.output,
        Command::Redundancy(args) => args.output(),
        Command::Forget(args) => args.output,
        Command::Replace(args) => args.output,
        Command::Unpack(args) => args.output,
        Command::Catalog(args) => args.output(),
        Command::RebuildCatalog(args) => args.output,
        Command::Bench(args) => args.output,
        Command::Server(args) => OutputArgs { json: args.json, quiet: args.quiet },
        Command::Dev(_)
        | Command::Api(_)
        | Command::Data(_)
        | Command::Health(_)
        | Command::ClusterKey
        | Command::EncryptionKey
        | Command::Completions { .. } => OutputArgs { json: false, quiet: false },
    }
}

fn print_completions(shell: Shell) -> Result<(), Failure> {
    // Generate into memory first: the generator panics if it cannot write.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "lode", &mut script);
    print(&String::from_utf8_lossy(&script))
}
