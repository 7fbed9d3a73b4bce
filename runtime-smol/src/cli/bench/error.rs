//! The ways in which a request of the benchmark can fail. The report counts failures by kind.

use std::io;

/// A kind of failure. Failures are counted by kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum FailureKind {
    /// No connection could be made.
    #[error("no connection")]
    NoConnection,
    /// No byte moved within the time limit.
    #[error("timeout")]
    TimedOut,
    /// The connection closed before the end of the response.
    #[error("connection lost")]
    Lost,
    /// The store refused the request with this status.
    #[error("status {0}")]
    Refused(u16),
    /// The response is not valid HTTP/1.1.
    #[error("malformed answer")]
    Malformed,
    /// An object or a page of the listing does not have the expected length.
    #[error("wrong length")]
    WrongLength,
    /// The content differs from what was stored.
    #[error("wrong content")]
    WrongContent,
}

/// One failure.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind}: {detail}")]
pub(super) struct Failed {
    pub(super) kind: FailureKind,
    /// The error message.
    pub(super) detail: String,
}

impl FailureKind {
    pub(super) fn because(self, detail: impl Into<String>) -> Failed {
        Failed { kind: self, detail: detail.into() }
    }

    /// Whether the store returned wrong data. The command then has the exit status for corruption, unless the clean-up fails too.
    pub(super) const fn is_corruption(self) -> bool {
        match self {
            Self::WrongLength | Self::WrongContent => true,
            Self::NoConnection | Self::TimedOut | Self::Lost | Self::Refused(_) | Self::Malformed => false,
        }
    }
}

/// Classifies an error of an established connection.
pub(super) fn connection_failure(error: &io::Error) -> Failed {
    let kind = if error.kind() == io::ErrorKind::TimedOut { FailureKind::TimedOut } else { FailureKind::Lost };
    kind.because(error.to_string())
}

/// The number of failures of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FailureCount {
    pub(super) times: u64,
    /// The message of the first failure.
    pub(super) first: String,
}
