//! How bodies pass through an API server: on which terms they are sent, which part of them, and why that fails.

use core::time::Duration;

use crate::cluster::config::ApiConfig;
use crate::http::transfer::TransferFailure;

/// The timeouts for sending a body to a data server, and how much of the body to hold in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UploadTerms {
    /// A body of up to this many bytes is received completely before it is sent, and held until it is stored. Zero if
    /// the client declared a longer body: the driver then streams it.
    pub hold_up_to_bytes: u64,
    /// The timeout for the data server if the whole body was held.
    pub held_patience: Duration,
    /// The timeout for the data server if the body was streamed. It applies to each stall and to the final answer.
    pub streamed_patience: Duration,
    /// How long a data server may accept no bytes while enough other servers make progress without it.
    pub standstill_patience: Duration,
}

impl UploadTerms {
    /// Returns the terms for a body with this declared length, if any.
    #[must_use]
    pub fn for_body(declared_bytes: Option<u64>, config: &ApiConfig) -> Self {
        let is_too_long = declared_bytes.is_some_and(|bytes| bytes > config.held_body_bytes);
        Self {
            hold_up_to_bytes: if is_too_long { 0 } else { config.held_body_bytes },
            held_patience: config.short_patience,
            streamed_patience: config.long_patience,
            standstill_patience: config.short_patience,
        }
    }
}

/// Which bytes of a fetched body are sent to the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RelayBody {
    /// None: the response has no body (HEAD, 304, 412, 416).
    None,
    /// All of it.
    All,
    /// `length_bytes` bytes after the first `skip_bytes`. Used when a range was requested from a seed node, which
    /// always sends the whole object.
    Cut {
        /// These bytes of the fetched body are dropped.
        skip_bytes: u64,
        length_bytes: u64,
    },
}

/// Why an object was not relayed completely.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RelayFailure {
    /// The client disconnected, or accepted no data for too long.
    Client,
    /// The data server failed during the transfer.
    Server(TransferFailure),
}
