//! What an import tells about settings and users.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;

use crate::s3::client::Error;

/// The longest subject, and the longest text, in characters.
const MAX_CHARACTERS: usize = 600;

/// One finding. It has no secret, and no control characters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Note {
    /// Such as `the user ada`.
    pub subject: String,
    pub state: State,
    /// The cause and the remedy. It may be empty.
    pub text: String,
}

/// How something here stands to its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// A run would change it.
    Pending,
    /// This run has changed it.
    Changed,
    /// It comes with the finish.
    Waiting,
    /// It is worth knowing.
    Remark,
    /// It may differ: the source does not tell.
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
        self.words().0
    }

    /// Whether the import is incomplete.
    #[must_use]
    pub const fn is_difference(self) -> bool {
        matches!(self, Self::Pending | Self::Differs)
    }

    pub(crate) const fn of_change(is_made: bool) -> Self {
        if is_made { Self::Changed } else { Self::Pending }
    }

    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Pending => ("pending", " will be imported"),
            Self::Changed => ("changed", " was imported"),
            Self::Waiting => ("waiting", " waits for --finish"),
            Self::Remark => ("remark", ""),
            Self::Unchecked => ("unchecked", " could not be checked"),
            Self::Lacking => ("lacking", " needs a feature that Lode lacks"),
            Self::Differs => ("differs", " differs"),
        }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let colon = if self.text.is_empty() { "" } else { ": " };
        write!(f, "{}{}{colon}{}", self.subject, self.state.words().1, self.text)
    }
}

/// The notes so far, and the subject of the next ones.
#[derive(Debug, Default)]
pub struct Notes {
    pub all: Vec<Note>,
    pub(crate) subject: String,
}

impl Notes {
    pub(crate) fn about(&mut self, subject: impl Into<String>) -> &mut Self {
        self.subject = subject.into();
        self
    }

    pub(crate) fn add(&mut self, state: State, text: impl AsRef<str>) {
        let clean = |text: &str| text.chars().take(MAX_CHARACTERS).collect::<String>().replace(char::is_control, " ");
        self.all.push(Note { subject: clean(&self.subject), state, text: clean(text.as_ref()) });
    }

    /// Notes a refusal, so that the rest goes on. Only the error of a store that does not work is returned.
    pub(crate) fn refusal<T>(&mut self, state: State, outcome: Result<T, Error>) -> Result<Option<T>, Error> {
        match outcome {
            Err(error) if !error.is_transient() && error.code != "NoSuchBucket" => {
                self.add(state, if error.host.is_empty() { error.message } else { error.to_string() });
                Ok(None)
            }
            outcome => outcome.map(Some),
        }
    }
}
