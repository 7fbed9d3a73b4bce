//! The binary `lode`: the servers, a whole cluster for development, and the client commands.
//!
//! From the bottom up. Each floor imports only from those before it.
//!
//! | floor | what it has |
//! |---|---|
//! | [`startup`] | arguments, secrets, log, output, failures |
//! | [`volume`] | reads and frees the disks of a stopped MinIO |
//! | [`server`] | the commands that run servers |
//! | [`cli`] | the other commands |

use std::process::ExitCode;

mod cli;
mod server;
mod startup;
mod volume;

fn main() -> ExitCode {
    cli::run()
}
