//! Converts errors of the HTTP client to the types of the core.

use lode_core::http::transfer::CopyOutcome::SourceFailed;
use lode_core::http::transfer::{CopyOutcome, TransferFailure};
use lode_core::object::etag::ETag;

use crate::http::client::{ClientError, Response};

/// The core's error for a failed request to a data server.
pub(crate) fn transfer_failure(error: &ClientError) -> TransferFailure {
    match error {
        ClientError::Resolve { reason, .. } => TransferFailure::Unreachable { reason: reason.to_string() },
        ClientError::Connect { reason, .. } if error.is_distrust() => {
            TransferFailure::Distrusted { reason: reason.to_string() }
        }
        ClientError::Connect { reason, .. } => TransferFailure::Unreachable { reason: reason.to_string() },
        ClientError::TooManyConnections { .. } => TransferFailure::Unreachable { reason: error.to_string() },
        ClientError::HeadTimedOut { .. } | ClientError::Stalled { .. } => TransferFailure::TimedOut,
        ClientError::BadRequest(_)
        | ClientError::UploadLength { .. }
        | ClientError::ClosedBeforeAnswer { .. }
        | ClientError::HeadCutShort
        | ClientError::HeadTooLarge { .. }
        | ClientError::MalformedHead { .. }
        | ClientError::TooManyInterimAnswers { .. }
        | ClientError::BodyCutShort { .. }
        | ClientError::MalformedBody { .. }
        | ClientError::BodyTooLarge { .. }
        | ClientError::UploadOver
        | ClientError::Io(_) => TransferFailure::BrokenOff { reason: error.to_string() },
    }
}

/// The core's error for an unsuccessful status from a data server.
pub(crate) const fn failure_of_status(status: u16) -> TransferFailure {
    match status {
        507 => TransferFailure::Full,
        status => TransferFailure::Refused { status },
    }
}

/// The entity tag of a response, if it has the format of Lode's tags.
pub(crate) fn etag_of(response: &Response) -> Option<ETag> {
    response.headers().get("etag")?.parse().ok()
}

pub(crate) fn broken_off(reason: &impl ToString) -> TransferFailure {
    TransferFailure::BrokenOff { reason: reason.to_string() }
}

/// Treat an invalid response like no response.
pub(crate) fn invalid_response(error: &impl ToString) -> TransferFailure {
    TransferFailure::BrokenOff { reason: format!("its answer is invalid: {}", error.to_string()) }
}

/// Whether a pull has failed in a way that may be due to the path between the two data servers, such as a firewall.
pub(crate) const fn is_out_of_reach(outcome: &CopyOutcome) -> bool {
    matches!(outcome, SourceFailed(failure) if failure.is_distrust() || matches!(failure, TransferFailure::Unreachable { .. }))
}
