//! The reasons why a command could not do its work, with a message for people and a code for programs.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use serde::Serialize;

/// The reason why a command could not do its work.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// There is no such scenario.
    #[error("there is no scenario {name:?}{}; --scenarios lists them all", did_you_mean(.nearest))]
    UnknownScenario {
        /// The name that the user typed.
        name: String,
        /// Similar names that exist.
        nearest: Vec<&'static str>,
    },
    /// A file cannot be read or written.
    #[error("cannot {action} {}: {error}", path.display())]
    File {
        /// The action that failed.
        action: &'static str,
        path: PathBuf,
        /// The error from the operating system.
        error: io::Error,
    },
    /// A file does not contain a plan.
    #[error("{} is not a plan: {error}; --save writes an example", path.display())]
    NoPlan {
        /// The path of the file.
        path: PathBuf,
        /// The parse error, with its line.
        error: serde_json::Error,
    },
    /// A plan contradicts itself.
    #[error("the plan of {title} cannot be run: {reason}")]
    BadPlan {
        /// The title of the plan.
        title: String,
        /// The reason.
        reason: String,
    },
    /// A result cannot be written as JSON.
    #[error("the result cannot be written as JSON: {0}")]
    Json(serde_json::Error),
    /// The reader of our standard output has closed it.
    #[error("standard output was closed")]
    ReaderGone,
}

impl Failure {
    /// The stable error code for programs.
    pub(super) const fn code(&self) -> &'static str {
        match self {
            Self::UnknownScenario { .. } => "unknown_scenario",
            Self::File { .. } => "local_io",
            Self::NoPlan { .. } => "no_plan",
            Self::BadPlan { .. } => "bad_plan",
            Self::Json(_) => "json",
            Self::ReaderGone => "reader_gone",
        }
    }

    /// The exit status of this failure.
    pub(super) const fn exit(&self) -> Exit {
        match self {
            Self::UnknownScenario { .. }
            | Self::File { .. }
            | Self::NoPlan { .. }
            | Self::BadPlan { .. }
            | Self::Json(_) => Exit::Usage,
            Self::ReaderGone => Exit::ReaderGone,
        }
    }

    /// The failure in the form for programs.
    pub(super) fn told(&self) -> Told {
        Told { code: self.code(), message: self.to_string() }
    }
}

/// A failure for programs.
#[derive(Debug, Serialize)]
pub(super) struct Told {
    code: &'static str,
    message: String,
}

fn did_you_mean(nearest: &[&str]) -> String {
    if nearest.is_empty() { String::new() } else { format!(": did you mean {}?", nearest.join(" or ")) }
}

/// The result of the process. The exit codes are stable and documented in [`EXIT_STATUS_HELP`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exit {
    /// No rule was violated.
    Held,
    /// A rule was violated, or a coverage point was never hit.
    Violated,
    /// The command could not be carried out: the command line is invalid, or a file could not be read or written.
    Usage,
    /// The reader of our standard output has closed it. A program that does not handle this is killed by SIGPIPE, hence
    /// the exit code.
    ReaderGone,
}

impl Exit {
    /// The result of one or more runs.
    pub(super) const fn from_violated(violated: bool) -> Self {
        if violated { Self::Violated } else { Self::Held }
    }

    pub(super) const fn status(self) -> u8 {
        match self {
            Self::Held => 0,
            Self::Violated => 1,
            Self::Usage => 2,
            Self::ReaderGone => 141,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.status())
    }
}

/// The exit codes, for `--help`.
pub(super) const EXIT_STATUS_HELP: &str = "Exit status:
  0    no rule was violated
  1    a rule was violated, or a \
                                           coverage point was not reached in 10000 runs or more
  2    invalid command \
                                           line, or a file cannot be read, run or written
  141  the reader of the \
                                           standard output closed it";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_status_is_documented() {
        for exit in [Exit::Held, Exit::Violated, Exit::Usage, Exit::ReaderGone] {
            assert!(EXIT_STATUS_HELP.contains(&format!("\n  {:<3}  ", exit.status())), "{exit:?}");
        }
    }
}
