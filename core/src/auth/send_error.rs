//! Why a target has not accepted an event.

use alloc::format;
use alloc::string::String;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SendError {
    pub kind: SendErrorKind,
    /// It has no secret.
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SendErrorKind {
    /// The target objects to this event, and may accept others.
    Refused,
    /// Any other event would fail as well.
    Unavailable,
    /// Only the fate of other events can tell which it is.
    Unclear,
}

impl SendErrorKind {
    #[must_use]
    pub fn because(self, message: impl Into<String>) -> SendError {
        SendError { kind: self, message: message.into() }
    }
}

impl SendError {
    /// Interprets a webhook's response.
    ///
    /// # Errors
    /// Unless the status is 2xx.
    pub fn check_status(status: u16) -> Result<(), Self> {
        let kind = match status {
            200..=299 => return Ok(()),
            300..=399 | 401 | 405 | 407 | 408 | 421 | 426 | 429 | 503 => SendErrorKind::Unavailable,
            // A wrong token or a dead backend gets these, but so does an event that a firewall dislikes or that crashes a backend.
            403 | 501 | 502 | 504.. => SendErrorKind::Unclear,
            // This includes 404 for an object that the receiver does not know, and 500 for a handler that fails on its input.
            _ => SendErrorKind::Refused,
        };
        Err(kind.because(match status {
            300..=399 => format!("it answers with the redirect {status}, which is not followed: use the final URL"),
            401 | 403 => format!("it answers with the status {status}: check the token"),
            407 => format!("the proxy answers with the status {status}: check the user and password in HTTP_PROXY"),
            _ => format!("it answers with the status {status}"),
        }))
    }
}
