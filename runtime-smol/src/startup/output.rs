//! Output of commands: results go to the standard output, errors and remarks to the standard error.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::PathBuf;

use clap::builder::styling::Style;
use serde_json::Value;

use super::args::OutputArgs;
use super::failure::Failure;
use super::log;

/// How a command prints.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Output {
    json: bool,
    quiet: bool,
}

impl Output {
    pub(crate) const fn new(args: &OutputArgs) -> Self {
        Self { json: args.json, quiet: args.quiet }
    }

    /// Whether results are for programs.
    pub(crate) const fn is_json(self) -> bool {
        self.json
    }

    pub(crate) const fn is_quiet(self) -> bool {
        self.quiet
    }

    pub(crate) fn shows_progress(self) -> bool {
        !self.json && !self.quiet && io::stderr().is_terminal()
    }

    /// Prints a result that the user asked for.
    ///
    /// # Errors
    /// If the standard output cannot be written.
    pub(crate) fn answer(self, human: &str, json: &Value) -> Result<(), Failure> {
        if self.json { print(&format!("{json}\n")) } else { print(human) }
    }

    /// Prints a confirmation, unless the user wants none.
    ///
    /// # Errors
    /// If the standard output cannot be written.
    pub(crate) fn done(self, human: &str, json: &Value) -> Result<(), Failure> {
        if self.quiet && !self.json { Ok(()) } else { self.answer(human, json) }
    }

    pub(crate) fn failure(self, failure: &Failure) {
        // The JSON result already contains these.
        let is_said = matches!(
            failure,
            Failure::DamageFound { .. }
                | Failure::RequestsFailed { .. }
                | Failure::NotAllUndone
                | Failure::ObjectsLost
                | Failure::ObjectsUnavailable { .. }
                | Failure::EncryptionKeyMissing
                | Failure::ReplicaDiffers
        ) && self.json;
        if matches!(failure, Failure::ReaderGone | Failure::Denied) || is_said {
            return;
        }
        if self.json {
            // If this cannot be printed either, the exit status still tells.
            let _printed = print(&format!("{}\n", failure.to_json()));
        } else {
            complain(failure);
        }
    }
}

/// Converts a struct to a JSON value, which prints its fields sorted by name.
pub(crate) fn to_json(value: &impl serde::Serialize) -> Value {
    let Ok(json) = serde_json::to_value(value) else { unreachable!("all of our maps have strings as keys") };
    json
}

/// Prints text on the standard output.
///
/// # Errors
/// If the standard output cannot be written.
pub(crate) fn print(text: &str) -> Result<(), Failure> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()).map_err(stdout_failed)
}

pub(crate) fn stdout_failed(error: io::Error) -> Failure {
    if error.kind() == io::ErrorKind::BrokenPipe {
        Failure::ReaderGone
    } else {
        Failure::Local { action: "write to", path: PathBuf::from("the standard output"), error }
    }
}

/// Prints an error on the standard error, as JSON if the log is JSON.
pub(crate) fn complain(failure: &dyn Display) {
    if log::is_json() {
        tracing::error!("{failure}");
        return;
    }
    let style = if colours(&io::stderr()) { ERROR } else { Style::new() };
    // If this fails, the exit status still tells.
    let _written = writeln!(io::stderr(), "{style}error:{style:#} {failure}");
}

/// Prints a remark on the standard error.
pub(crate) fn remark(remark: &str) {
    // A remark that nobody can read is no reason to fail.
    let _written = writeln!(io::stderr(), "{remark}");
}

pub(crate) fn colours(stream: &impl io::IsTerminal) -> bool {
    let refused = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|terminal| terminal == "dumb");
    stream.is_terminal() && !refused && !dumb
}

const ERROR: Style =
    Style::new().bold().fg_color(Some(clap::builder::styling::Color::Ansi(clap::builder::styling::AnsiColor::Red)));
