//! Errors of a request, classified by whether it may have been done nevertheless.

use std::time::Duration;

use lode_core::catalog::CatalogFailure;
use sqlx::Error;
use sqlx::postgres::{PgDatabaseError, PgSeverity};

use super::witness::Witness;

/// What PgBouncer says about a mistake in the settings.
const POOLER_REFUSALS: [&str; 8] = [
    "config error",
    "authentication failed",
    "no such",
    "not allowed",
    "required",
    "unsupported",
    "rejected",
    "wrong password",
];

/// Why an attempt failed.
#[derive(Debug)]
pub(super) enum DbError {
    /// Another request was faster. Nothing was done; the next attempt will see the other's changes.
    Overtaken(String),
    /// The connection is unusable. Nothing was done; another connection may work.
    Lost(String),
    /// No connection is available. Nothing was done.
    Unreachable(String),
    /// The server refused. Nothing was done.
    Refused(String),
    /// The disk of the server is full. Nothing was done.
    Full(String),
    /// A write was sent and not answered. It may have been done, or may still be done.
    Unanswered(String),
}

impl DbError {
    /// Classifies an error while a connection is opened. A server that is starting, stopping or out of connections may
    /// accept one in a moment. A wrong password is a permanent error.
    pub(super) fn in_opening(error: &Error) -> Self {
        let reason = sentence(error);
        match code(error) {
            // PgBouncer has this one code for all that it says, also for a database that is down.
            Some(code) if code == "08P01" && !POOLER_REFUSALS.iter().any(|words| reason.contains(words)) => {
                Self::Lost(reason)
            }
            Some(code) if !["53300", "57P01", "57P02", "57P03"].contains(&code.as_str()) => Self::Refused(reason),
            Some(_) | None => Self::Lost(reason),
        }
    }

    /// Classifies an error of a statement that makes nothing durable.
    pub(super) fn before_the_write(error: &Error) -> Self {
        let reason = sentence(error);
        if matches!(error, Error::Database(_)) {
            Self::said_by_the_server(error, reason)
        } else if is_of_the_connection(error) {
            Self::Lost(reason)
        } else {
            Self::Refused(reason)
        }
    }

    /// Classifies an error of the statement that makes a write durable.
    ///
    /// An `ERROR` says that the transaction was rolled back. A `FATAL` or `PANIC` says only that the connection ends,
    /// which can also happen after the commit. A broken connection says nothing, and an unreadable answer may mean
    /// anything.
    pub(super) fn in_the_write(error: &Error) -> Self {
        let reason = sentence(error);
        if matches!(error, Error::Database(_)) && !is_the_end(error) {
            Self::said_by_the_server(error, reason)
        } else {
            Self::Unanswered(reason)
        }
    }

    /// The message for an answer that did not come in time.
    pub(super) fn silence(limit: Duration) -> String {
        format!("PostgreSQL has not responded for {} s", limit.as_secs())
    }

    fn said_by_the_server(error: &Error, reason: String) -> Self {
        if postgres_error(error).is_some_and(Witness::is_gone) {
            return Self::Lost("its tables were dropped".to_owned());
        }
        match code(error).as_deref() {
            // Unique violation (another request has inserted the same key or blob), serialization failure, deadlock.
            Some("23505" | "40001" | "40P01") => Self::Overtaken(reason),
            // Read-only transaction: another server is now the primary. Feature not supported: a cached plan is from
            // before a migration. Invalid statement name: the prepared statement does not exist.
            Some("25006" | "0A000" | "26000") => Self::Lost(reason),
            Some(_) | None if is_the_end(error) => Self::Lost(reason),
            Some("53100") => Self::Full(reason),
            Some(_) | None => Self::Refused(reason),
        }
    }

    /// Whether the connection can be used again.
    pub(super) const fn spares_the_connection(&self) -> bool {
        match self {
            Self::Overtaken(_) | Self::Refused(_) | Self::Full(_) => true,
            Self::Lost(_) | Self::Unreachable(_) | Self::Unanswered(_) => false,
        }
    }

    /// The failure to report if the request is not retried.
    pub(super) fn into_failure(self) -> CatalogFailure {
        match self {
            Self::Overtaken(reason) | Self::Lost(reason) | Self::Unreachable(reason) | Self::Refused(reason) => {
                CatalogFailure::Unavailable { reason }
            }
            Self::Full(reason) => CatalogFailure::Full { reason },
            Self::Unanswered(reason) => CatalogFailure::Unknown { reason },
        }
    }

    /// Converts an error in the answer to a write. The write may have been done.
    pub(super) fn behind_the_write(self) -> Self {
        Self::Unanswered(self.into_reason())
    }

    /// The message.
    pub(super) fn into_reason(self) -> String {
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

/// The message of an error, with PostgreSQL's hint if there is one.
pub(super) fn sentence(error: &Error) -> String {
    match postgres_error(error) {
        Some(said) => match said.hint() {
            Some(hint) => format!("PostgreSQL says: {} ({}); {hint}", said.message(), said.code()),
            None => format!("PostgreSQL says: {} ({})", said.message(), said.code()),
        },
        None => error.to_string(),
    }
}

/// The SQLSTATE, if the error came from the server.
pub(super) fn code(error: &Error) -> Option<String> {
    postgres_error(error).map(|said| said.code().to_owned())
}

/// Whether the server closes the connection after this error.
fn is_the_end(error: &Error) -> bool {
    postgres_error(error).is_some_and(|said| matches!(said.severity(), PgSeverity::Fatal | PgSeverity::Panic))
}

fn is_of_the_connection(error: &Error) -> bool {
    matches!(error, Error::Io(_) | Error::Tls(_) | Error::Protocol(_) | Error::WorkerCrashed)
}

fn postgres_error(error: &Error) -> Option<&PgDatabaseError> {
    error.as_database_error().and_then(|said| said.try_downcast_ref())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    #[test]
    fn a_broken_connection_leaves_only_a_write_unknown() {
        let broken = Error::Io(io::ErrorKind::ConnectionReset.into());
        assert!(matches!(DbError::before_the_write(&broken), DbError::Lost(_)));
        assert!(matches!(DbError::in_the_write(&broken), DbError::Unanswered(_)));
    }

    #[test]
    fn an_answer_that_cannot_be_read_leaves_a_write_unknown() {
        let unreadable = Error::ColumnNotFound("blob".to_owned());
        assert!(matches!(DbError::before_the_write(&unreadable), DbError::Refused(_)));
        assert!(matches!(DbError::in_the_write(&unreadable), DbError::Unanswered(_)));
    }

    #[test]
    fn only_what_was_sent_and_not_answered_is_unknown() {
        let reason = || "why".to_owned();
        for error in [
            DbError::Overtaken(reason()),
            DbError::Lost(reason()),
            DbError::Unreachable(reason()),
            DbError::Refused(reason()),
        ] {
            assert_eq!(error.into_failure(), CatalogFailure::Unavailable { reason: reason() });
        }
        assert_eq!(DbError::Full(reason()).into_failure(), CatalogFailure::Full { reason: reason() });
        assert_eq!(DbError::Unanswered(reason()).into_failure(), CatalogFailure::Unknown { reason: reason() });
    }
}
