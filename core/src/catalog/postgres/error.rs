//! The errors of one attempt, classified by whether the request may have been carried out nevertheless.

use alloc::string::String;

use crate::catalog::failure::CatalogFailure;

/// Why an attempt to connect or to carry out a request has failed. Each variant contains the message for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DbError {
    /// Another request was faster. Nothing was done, and the next attempt will see the other request's changes.
    Overtaken(String),
    /// The connection is unusable. Nothing was done, and another connection may work.
    Lost(String),
    /// No connection is available. Nothing was done.
    Unreachable(String),
    /// The server refused. Nothing was done.
    Refused(String),
    /// The server's disk is full. Nothing was done.
    Full(String),
    /// A write was sent and not answered. It may have been done, or may still be done.
    Unanswered(String),
}

impl DbError {
    /// Whether the connection can be used again after a rollback.
    #[must_use]
    pub const fn leaves_connection_usable(&self) -> bool {
        match self {
            Self::Overtaken(_) | Self::Refused(_) | Self::Full(_) => true,
            Self::Lost(_) | Self::Unreachable(_) | Self::Unanswered(_) => false,
        }
    }

    /// The failure to report if this was the request's only attempt.
    #[must_use]
    pub fn into_failure(self) -> CatalogFailure {
        match self {
            Self::Overtaken(reason) | Self::Lost(reason) | Self::Unreachable(reason) | Self::Refused(reason) => {
                CatalogFailure::Unavailable { reason }
            }
            Self::Full(reason) => CatalogFailure::Full { reason },
            Self::Unanswered(reason) => CatalogFailure::Unknown { reason },
        }
    }

    /// Reclassifies an error that occurred after a write was sent, for example while its answer was decoded. Whatever the
    /// error is, the write may have been done.
    #[must_use]
    pub fn behind_the_write(self) -> Self {
        Self::Unanswered(self.into_reason())
    }

    /// The message for the operator.
    #[must_use]
    pub fn into_reason(self) -> String {
        match self {
            Self::Overtaken(reason)
            | Self::Lost(reason)
            | Self::Unreachable(reason)
            | Self::Refused(reason)
            | Self::Full(reason)
            | Self::Unanswered(reason) => reason,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_sent_and_not_answered_is_unknown() {
        let reason = || String::from("why");
        for error in [DbError::Overtaken, DbError::Lost, DbError::Unreachable, DbError::Refused] {
            assert_eq!(error(reason()).into_failure(), CatalogFailure::Unavailable { reason: reason() });
        }
        assert_eq!(DbError::Full(reason()).into_failure(), CatalogFailure::Full { reason: reason() });
        assert_eq!(DbError::Unanswered(reason()).into_failure(), CatalogFailure::Unknown { reason: reason() });
    }
}
