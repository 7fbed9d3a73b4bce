//! Why a message cannot be read.

use super::text::TextError;
use crate::base::address::AddressError;
use crate::base::name::NameError;

/// The maximum length of a `correlation_id` in bytes, as AMQP 0-9-1 sets it.
pub(super) const MAX_CORRELATION_ID_BYTES: usize = 255;

/// Why a message from the bus was dropped. An error in one message does not affect the next one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The body is not a valid string.
    #[error("the body is invalid: {0}")]
    Body(#[from] TextError),
    /// The address in the body is invalid.
    #[error("the sender's address is invalid: {0}")]
    Address(#[from] AddressError),
    /// The object name in the body is invalid.
    #[error("the object's name is invalid: {0}")]
    Name(#[from] NameError),
    /// The message has some of our headers but lacks this one.
    #[error("the header {header} is missing: the sender has an incompatible version")]
    MissingHeader {
        /// The name of the header.
        header: &'static str,
    },
    /// One of our headers has an invalid value.
    #[error("the header {header} is not {expected}")]
    BadHeader {
        /// The name of the header.
        header: &'static str,
        /// A description of valid values.
        expected: &'static str,
    },
    /// The query does not say where to send the answer.
    #[error("the query has no reply_to, so it cannot be answered")]
    NoReplyTo,
    /// The `correlation_id` of a query is too long to be sent back over AMQP.
    #[error("the correlation_id is longer than {MAX_CORRELATION_ID_BYTES} bytes")]
    LongCorrelationId,
    /// The `correlation_id` of an answer is not one of ours.
    #[error("the answer's correlation_id does not come from a Lode server")]
    ForeignCorrelationId,
    /// A negative answer has an address as its body, which only a positive answer may have.
    #[error("the answer says both that the object is held and that it is not")]
    Contradiction,
}
