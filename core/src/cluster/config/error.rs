//! What is wrong with settings.

use core::time::Duration;

/// The shortest period that any setting may have. With a shorter one, a server would do little else than handle timers.
pub const SHORTEST_PERIOD: Duration = Duration::from_millis(10);

/// The error for invalid or contradictory settings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A period is shorter than [`SHORTEST_PERIOD`].
    #[error("the {setting} of {period:?} is too short: it must be at least {SHORTEST_PERIOD:?}")]
    TooShort {
        /// The name of the setting, as in the error message.
        setting: &'static str,
        period: Duration,
    },
    /// Every server would be forgotten between two of its heartbeats.
    #[error(
        "the expiry of {expiry:?} is not longer than the heartbeat period of {heartbeat_period:?}, so every data \
         server would expire between two heartbeats: set it to at least twice the heartbeat period"
    )]
    ExpiryNotAboveHeartbeat {
        /// Must be longer than the heartbeat period.
        expiry: Duration,
        heartbeat_period: Duration,
    },
    /// Direct questions would start too late to be of use.
    #[error(
        "data servers would be asked over HTTP after {ask_directly_after:?}, too late for the locate deadline of \
         {locate_deadline:?}: choose a shorter delay or a longer deadline"
    )]
    AskDirectlyNotBelowDeadline {
        /// Must be shorter than the deadline.
        ask_directly_after: Duration,
        locate_deadline: Duration,
    },
    /// A page is longer than one request can cover, or longer than the repair queue.
    #[error(
        "a page of {page} blobs is too large: the limit is {}, and the number of blobs that can wait for repair",
        crate::cluster::inventory::MAX_BLOBS_AT_A_TIME
    )]
    PageTooLong {
        /// In blobs.
        page: usize,
    },
    /// A limit is zero, so nothing could ever be done.
    #[error("the limit for {setting} is zero, so nothing could ever be done: set it to at least 1")]
    ZeroBound {
        /// The name of the setting, as in the error message.
        setting: &'static str,
    },
}

/// Refuses a limit of zero.
pub(super) fn refuse_zero(bounds: &[(&'static str, usize)]) -> Result<(), ConfigError> {
    match bounds.iter().find(|(_, bound)| *bound == 0) {
        Some((setting, _)) => Err(ConfigError::ZeroBound { setting }),
        None => Ok(()),
    }
}
