//! Error answers that the server gives itself, without the handler.

use http_types::StatusCode;
use serde::Serialize;

use super::answered::ErrorSaid;
use super::request_error::RequestError;
use super::response::ResponseHead;
use crate::http::body::BodyError;

/// The JSON form of an error, in the HTTP API and in the output of commands.
#[derive(Debug, Serialize)]
pub struct ErrorBody<'a> {
    error: ErrorText<'a>,
}

#[derive(Debug, Serialize)]
struct ErrorText<'a> {
    code: &'a str,
    message: &'a str,
}

impl<'a> ErrorBody<'a> {
    /// The code is for programs, and the message is for people.
    #[must_use]
    pub const fn new(code: &'a str, message: &'a str) -> Self {
        Self { error: ErrorText { code, message } }
    }
}

/// A status and an error message for the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    pub(super) message: String,
}

impl Refusal {
    pub(super) fn new(status: StatusCode, message: impl ToString) -> Self {
        Self { status, message: message.to_string() }
    }

    /// The handler returned without an answer.
    pub(super) fn no_answer() -> Self {
        Self::new(StatusCode::InternalServerError, "the server failed to handle this request; see its log")
    }

    /// A head was started but not completed in time.
    pub(super) fn head_too_slow() -> Self {
        Self::new(StatusCode::RequestTimeout, "the request headers did not arrive in time")
    }

    /// The limit of open connections is reached.
    pub(super) fn too_many_connections() -> Self {
        Self::new(StatusCode::ServiceUnavailable, "too many connections are open: try again in a second")
    }

    /// The client speaks plain HTTP, and the server accepts only TLS.
    pub(super) fn needs_tls() -> Self {
        let message = "this address speaks only HTTPS: begin the URL with https://, or give `lode` the certificate of the \
                       CA with --tls-ca or LODE_TLS_CA";
        Self::new(StatusCode::UpgradeRequired, message)
    }

    /// The head of the answer and its JSON body: `{"error":{"code":"bad_request","message":"…"}}`.
    pub(super) fn into_answer(self) -> (ResponseHead, Vec<u8>) {
        let mut head = ResponseHead::new(self.status).header("content-type", "application/json").close();
        if self.status == StatusCode::ServiceUnavailable {
            head = head.header("retry-after", "1");
        }
        let code = self.status.canonical_reason().to_ascii_lowercase().replace([' ', '-'], "_");
        let body = serde_json::to_vec(&ErrorBody::new(&code, &self.message)).unwrap_or_default();
        let head = head.telling(ErrorSaid { code: code.into(), message: self.message });
        (head, body)
    }
}

impl From<&RequestError> for Refusal {
    fn from(error: &RequestError) -> Self {
        Self::new(error.status(), error)
    }
}

impl From<&BodyError> for Refusal {
    fn from(error: &BodyError) -> Self {
        let status = match error {
            BodyError::CutShort | BodyError::Chunk(_) | BodyError::Io(_) => StatusCode::BadRequest,
            BodyError::Displaced => StatusCode::ServiceUnavailable,
            BodyError::Revoked => StatusCode::Forbidden,
            BodyError::TooLarge { .. } => StatusCode::PayloadTooLarge,
            BodyError::Stalled { .. } | BodyError::TooSlow { .. } => StatusCode::RequestTimeout,
        };
        Self::new(status, error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_body_is_json_whatever_the_message() {
        let (head, body) = Refusal::new(StatusCode::RequestHeaderFieldsTooLarge, "a \"quoted\"\nmessage").into_answer();
        assert_eq!(head.status(), StatusCode::RequestHeaderFieldsTooLarge);
        let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(body["error"]["code"], "request_header_fields_too_large");
        assert_eq!(body["error"]["message"], "a \"quoted\"\nmessage");
    }
}
