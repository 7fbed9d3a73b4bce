//! Why a target has not accepted an event.

use alloc::format;
use alloc::string::String;

/// A failed attempt to send one event.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SendError {
    pub kind: SendErrorKind,
    /// It contains no secret, so it can be logged and shown.
    pub message: String,
}

/// Whether the failure is due to this one event, or to the target as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SendErrorKind {
    /// The target rejects this event, and may accept others.
    Refused,
    /// Any other event would fail as well.
    Unavailable,
    /// It could be either. Only sending other events can tell.
    Unclear,
}

impl SendErrorKind {
    /// Creates an error of this kind.
    #[must_use]
    pub fn because(self, message: impl Into<String>) -> SendError {
        SendError { kind: self, message: message.into() }
    }
}

impl SendError {
    /// Interprets the HTTP status of a webhook's response.
    ///
    /// # Errors
    /// Unless the status is 2xx.
    pub fn check_status(status: u16) -> Result<(), Self> {
        let kind = match status {
            200..=299 => return Ok(()),
            300..=399 | 401 | 405 | 407 | 408 | 421 | 426 | 429 | 503 => SendErrorKind::Unavailable,
            // A wrong token or a dead backend causes these, but so does a single event that a firewall blocks or that crashes
            // the backend.
            403 | 501 | 502 | 504.. => SendErrorKind::Unclear,
            // This includes 404 for an object that the receiver does not know, and 500 for a handler that fails on its input.
            _ => SendErrorKind::Refused,
        };
        let message = match status {
            300..=399 => format!("it answers with the redirect {status}, which is not followed: use the final URL"),
            401 | 403 => format!("it answers with the status {status}: check the token"),
            407 => format!("the proxy answers with the status {status}: check the user and password in HTTP_PROXY"),
            _ => format!("it answers with the status {status}"),
        };
        Err(kind.because(message))
    }
}
