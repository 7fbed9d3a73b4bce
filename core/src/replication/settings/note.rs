//! The messages in which an import reports on settings and users.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;

use crate::s3::client::Error;

/// The longest subject, and the longest text, in characters.
const MAX_CHARACTERS: usize = 600;

/// One message for the operator. It contains no secrets and no control characters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Note {
    /// What the note is about, such as `the user ada`.
    pub subject: String,
    pub state: State,
    /// The cause and the remedy. It may be empty.
    pub text: String,
}

/// How a setting or a user in this store compares with the one at the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// A run would change it.
    Pending,
    /// This run has changed it.
    Changed,
    /// It is imported by the last run, the one with `--finish`.
    Waiting,
    /// The note is only for information.
    Remark,
    /// It may differ, but the source does not reveal that.
    Unchecked,
    /// Lode has no such feature.
    Lacking,
    /// It is refused, cannot be read, or exists only here. The operator must act.
    Differs,
}

impl State {
    /// The name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Changed => "changed",
            Self::Waiting => "waiting",
            Self::Remark => "remark",
            Self::Unchecked => "unchecked",
            Self::Lacking => "lacking",
            Self::Differs => "differs",
        }
    }

    /// Whether a note with this state means that the import is incomplete.
    #[must_use]
    pub const fn is_difference(self) -> bool {
        matches!(self, Self::Pending | Self::Differs)
    }

    /// The words that follow the subject in a message.
    const fn predicate(self) -> &'static str {
        match self {
            Self::Pending => " will be imported",
            Self::Changed => " was imported",
            Self::Waiting => " waits for --finish",
            Self::Remark => "",
            Self::Unchecked => " could not be checked",
            Self::Lacking => " needs a feature that Lode lacks",
            Self::Differs => " differs",
        }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let colon = if self.text.is_empty() { "" } else { ": " };
        write!(f, "{}{}{colon}{}", self.subject, self.state.predicate(), self.text)
    }
}

/// The notes so far, and the subject of the next ones.
#[derive(Debug, Default)]
pub struct Notes {
    pub all: Vec<Note>,
    pub(crate) subject: String,
}

impl Notes {
    /// Sets the subject of the next notes.
    pub(crate) fn about(&mut self, subject: impl Into<String>) -> &mut Self {
        self.subject = subject.into();
        self
    }

    /// Adds a note about the current subject. Its words may come from another store, so they are shortened and made printable.
    pub(crate) fn add(&mut self, state: State, text: impl AsRef<str>) {
        let clean = |text: &str| text.chars().take(MAX_CHARACTERS).collect::<String>().replace(char::is_control, " ");
        self.all.push(Note { subject: clean(&self.subject), state, text: clean(text.as_ref()) });
    }

    /// Turns a permanent error into a note and `None`, so that the import can continue with other things.
    ///
    /// # Errors
    /// If the error is transient or the bucket is gone, because the other things would fail too.
    pub(crate) fn note_refusal<T>(&mut self, state: State, outcome: Result<T, Error>) -> Result<Option<T>, Error> {
        match outcome {
            Err(error) if !error.is_transient() && error.code != "NoSuchBucket" => {
                self.add(state, if error.host.is_empty() { error.message } else { error.to_string() });
                Ok(None)
            }
            outcome => outcome.map(Some),
        }
    }
}
