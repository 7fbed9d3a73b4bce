//! Helps to write the `export` lines that a server prints at its start, without putting a secret into a log.

use std::io::{self, IsTerminal as _};
use std::path::Path;

use rustix::process::{Pid, getpid, getppid};

use crate::startup::name::quote_for_shell;
use crate::startup::root_key;

/// Whether a secret may be printed. A file, a pipe or systemd's journal keeps what it gets, and others may read it there.
pub(super) fn may_print_secrets() -> bool {
    // A container engine logs the output of its main program even if it gives that a terminal. The program may follow an init.
    let is_logged_terminal = is_main_process_of_container() || getppid().is_some_and(Pid::is_init);
    io::stdout().is_terminal() && !is_logged_terminal
}

pub(super) fn is_main_process_of_container() -> bool {
    getpid().is_init()
}

/// Returns a word that a shell expands to the secret in this root key file.
pub(super) fn secret_in_file(file: &Path) -> String {
    let [_, secret_variable] = root_key::LINES;
    format!("\"$(. {}; echo \"${secret_variable}\")\"", quote_for_shell(&file.to_string_lossy()))
}
