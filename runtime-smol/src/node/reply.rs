//! HTTP answers to clients. API servers and data servers share them, so both use the same wording.

use http_types::StatusCode;
use lode_core::base::checksum::Checksum;
use lode_core::base::name::NameError;
use lode_core::cluster::inventory::NotesError;
use lode_core::cluster::inventory::text::InventoryTextError;
use lode_core::http::conditions::ConditionError;
use lode_core::http::digest::DigestError;
use lode_core::http::refusal::Refusal;
use lode_core::http::select::{Content, ObjectHead};
use lode_core::object::etag::ETag;
use lode_core::object::{KeyError, MetadataError, PropertiesError};
use lode_core::routes::data::DataResourceError;
use lode_core::routes::keys::KeyResourceError;
use lode_core::routes::versions::VersionResourceError;
use lode_core::s3_service::UnknownOutcome;
use serde::Serialize;

use crate::http::server::{ErrorBody, ErrorSaid, ResponseHead};

/// A complete answer: its head and its body.
#[derive(Debug, Clone)]
pub(crate) struct Reply {
    pub(crate) head: ResponseHead,
    pub(crate) body: Vec<u8>,
}

/// A request that is malformed, cannot be read, or asks for something that this server does not offer. It never reaches the
/// state machine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Misunderstood {
    #[error("the name of the object is invalid: {0}")]
    Name(#[from] NameError),
    #[error("a condition is invalid: {0}")]
    Condition(#[from] ConditionError),
    #[error("a digest is invalid: {0}")]
    Digest(#[from] DigestError),
    #[error("the request is invalid: {0}")]
    Versions(#[from] VersionResourceError),
    #[error("the request is invalid: {0}")]
    Keys(#[from] KeyResourceError),
    #[error("the metadata of the object is invalid: {0}")]
    Metadata(#[from] MetadataError),
    #[error("a header to store with the object is invalid: {0}")]
    Properties(#[from] PropertiesError),
    #[error("the description of the blob is invalid: {0}")]
    Notes(#[from] NotesError),
    #[error("the body did not arrive: {reason}")]
    Body { reason: String },
    #[error("the server has no memory free for this request's body")]
    NoMemory,
    #[error("the request is invalid: {0}")]
    Blobs(#[from] DataResourceError),
    #[error("the body is invalid: {0}")]
    BlobsText(#[from] InventoryTextError),
    #[error("an existing version cannot be written: PUT /objects/KEY without a version writes a new one")]
    PutOfVersion,
    #[error(
        "the request has a Content-Range, but a PUT must send the whole object: send all of it without Content-Range \
         (curl: without -C)"
    )]
    PartialPut,
    #[error(
        "this server cannot check a condition of the request, so nothing was changed. If-Match, If-None-Match and \
         If-Unmodified-Since work with PUT and DELETE of /objects/KEY, without a version, at an API server with a \
         catalog"
    )]
    UndecidableWrite,
    #[error(
        "this server does not know when objects were written, so it cannot check If-Unmodified-Since: use If-Match, or \
         an API server with a catalog"
    )]
    UndecidableRead,
    #[error("the parameter {parameter} requests something other than the object, which this server does not offer")]
    NotTheObject { parameter: &'static str },
    #[error("{method} is not supported here; use {allowed}")]
    Method { method: String, allowed: String },
    #[error(
        "this path does not exist; objects are at /objects/NAME. Other paths are /locate/NAME, /cluster, /healthz, \
         /readyz and /metrics, and with a catalog /versions/KEY, /buckets and /keys"
    )]
    Path,
}

impl Reply {
    /// An answer without a body.
    pub(crate) const fn empty(status: StatusCode) -> Self {
        Self { head: ResponseHead::new(status), body: Vec::new() }
    }

    /// An answer with a JSON body.
    pub(crate) fn json(status: StatusCode, body: &impl Serialize) -> Self {
        // We only serialise our own structures with text keys, which cannot fail.
        let body = serde_json::to_vec(body).unwrap_or_default();
        Self { head: head_of_page(status, "application/json"), body }
    }

    /// An answer with a plain text body.
    pub(crate) fn text(status: StatusCode, content_type: &str, body: String) -> Self {
        Self { head: head_of_page(status, content_type), body: body.into_bytes() }
    }

    /// An error answer, with a code for programs and a sentence for people.
    pub(crate) fn error(status: StatusCode, code: &'static str, message: &str) -> Self {
        let mut reply = Self::json(status, &ErrorBody::new(code, message));
        reply.head = reply.head.telling(ErrorSaid { code: code.into(), message: message.to_owned() });
        reply
    }

    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.head = self.head.header(name, value);
        self
    }

    /// The answer to a request that the state machine has refused.
    pub(crate) fn refusal(refusal: &Refusal) -> Self {
        Self::refusal_saying(refusal, &refusal.to_string())
    }

    fn refusal_saying(refusal: &Refusal, message: &str) -> Self {
        let reply = Self::error(status(refusal.status()), refusal.code(), message);
        match refusal.retry_after() {
            Some(wait) => reply.header("retry-after", &wait.as_secs().max(1).to_string()),
            None => reply,
        }
    }

    /// The answer to a request that has changed something, but cannot be acknowledged.
    pub(crate) fn unknown_outcome(unknown: UnknownOutcome) -> Self {
        Self::refusal_saying(&Refusal::OutcomeUnknown { reason: String::new() }, &unknown.to_string())
    }

    /// The answer to a malformed or unsupported request.
    pub(crate) fn misunderstood(error: &Misunderstood) -> Self {
        let (status, code) = match error {
            Misunderstood::Name(NameError::TooLong { .. }) => (StatusCode::UriTooLong, "name_too_long"),
            Misunderstood::Name(_) => (StatusCode::BadRequest, "bad_name"),
            Misunderstood::Condition(_) => (StatusCode::BadRequest, "bad_condition"),
            Misunderstood::Digest(_) => (StatusCode::BadRequest, "bad_digest"),
            Misunderstood::Versions(VersionResourceError::Key(KeyError::TooLong { .. })) => {
                (StatusCode::UriTooLong, "name_too_long")
            }
            Misunderstood::Versions(VersionResourceError::Key(_)) => (StatusCode::BadRequest, "bad_name"),
            Misunderstood::Versions(_) | Misunderstood::Keys(_) => (StatusCode::BadRequest, "bad_target"),
            Misunderstood::Metadata(_) | Misunderstood::Properties(_) => (StatusCode::BadRequest, "bad_metadata"),
            Misunderstood::Notes(_) => (StatusCode::BadRequest, "bad_notes"),
            Misunderstood::Body { .. } => (StatusCode::BadRequest, "broken_body"),
            Misunderstood::NoMemory => return Self::refusal(&Refusal::Busy),
            Misunderstood::Blobs(_) => (StatusCode::BadRequest, "bad_target"),
            Misunderstood::BlobsText(_) => (StatusCode::BadRequest, "bad_body"),
            Misunderstood::PutOfVersion => (StatusCode::BadRequest, "put_of_version"),
            Misunderstood::PartialPut => (StatusCode::BadRequest, "partial_put"),
            Misunderstood::UndecidableWrite | Misunderstood::UndecidableRead => {
                (StatusCode::NotImplemented, "undecidable_condition")
            }
            Misunderstood::NotTheObject { .. } => (StatusCode::BadRequest, "bad_target"),
            Misunderstood::Method { .. } => (StatusCode::MethodNotAllowed, "method_not_allowed"),
            Misunderstood::Path => (StatusCode::NotFound, "no_such_path"),
        };
        let reply = Self::error(status, code, &error.to_string());
        match error {
            Misunderstood::Method { allowed, .. } => reply.header("allow", allowed),
            Misunderstood::Name(_)
            | Misunderstood::Condition(_)
            | Misunderstood::Digest(_)
            | Misunderstood::Versions(_)
            | Misunderstood::Keys(_)
            | Misunderstood::Metadata(_)
            | Misunderstood::Properties(_)
            | Misunderstood::Notes(_)
            | Misunderstood::Body { .. }
            | Misunderstood::NoMemory
            | Misunderstood::Blobs(_)
            | Misunderstood::BlobsText(_)
            | Misunderstood::PutOfVersion
            | Misunderstood::PartialPut
            | Misunderstood::UndecidableWrite
            | Misunderstood::UndecidableRead
            | Misunderstood::NotTheObject { .. }
            | Misunderstood::Path => reply,
        }
    }

    /// The answer to a successful write: the object is now durable.
    pub(crate) fn stored(checksum: Option<Checksum>) -> Self {
        let reply = Self::empty(StatusCode::Ok);
        match checksum {
            Some(checksum) => reply.header("etag", &ETag::new(checksum).to_string()),
            None => reply,
        }
    }
}

/// The head of an answer that describes the current state of something. No cache may store it, not even a 404, which
/// caches may otherwise store by default (RFC 9110 §15.5.5).
fn head_of_page(status: StatusCode, content_type: &str) -> ResponseHead {
    ResponseHead::new(status).header("content-type", content_type).header("cache-control", "no-store")
}

/// The content type of an object if the client that wrote it has set none.
pub(crate) const OBJECT_TYPE: &str = "application/octet-stream";

/// Makes caches revalidate their copy before each use. Without it, a cache may reuse its copy for a tenth of the
/// object's age without asking, and so serve overwritten data (RFC 9111 §4.2.2).
pub(crate) const ASK_EACH_TIME: &str = "no-cache";

/// The head of an answer about an object with this content type.
pub(crate) fn object_head(head: &ObjectHead, content_type: &str) -> ResponseHead {
    cached_object_head(head, content_type, Some(ASK_EACH_TIME))
}

/// Like [`object_head`], but with the given `Cache-Control`. Pass `None` if the caller sets that header itself.
pub(crate) fn cached_object_head(head: &ObjectHead, content_type: &str, cache_control: Option<&str>) -> ResponseHead {
    let mut response = ResponseHead::new(status(head.content.status())).header("accept-ranges", "bytes");
    if let Some(cache_control) = cache_control.filter(|_| !is_refused(&head.content)) {
        response = response.header("cache-control", cache_control);
    }
    if let Some(etag) = head.etag {
        response = response.header_of("etag", etag);
    }
    if let Some(range) = head.content.content_range() {
        response = response.header_of("content-range", range);
    }
    match head.content {
        // A 304 carries the content type too: a cache updates its stored headers from it. They may have changed
        // although the bytes have not (RFC 9111 §4.3.4).
        Content::Whole { .. } | Content::Part { .. } | Content::NotModified => {
            response.header("content-type", content_type)
        }
        Content::PreconditionFailed | Content::Unsatisfiable { .. } => response.header("cache-control", "no-store"),
    }
}

const fn is_refused(content: &Content) -> bool {
    match content {
        Content::Whole { .. } | Content::Part { .. } | Content::NotModified => false,
        Content::PreconditionFailed | Content::Unsatisfiable { .. } => true,
    }
}

/// The error and the JSON body for a read of an object that failed its conditions or whose range cannot be satisfied.
pub(crate) fn explanation(content: &Content) -> (ErrorSaid, Vec<u8>) {
    let (code, message) = match content {
        Content::Unsatisfiable { size_bytes } => {
            ("range_not_satisfiable", format!("the object has {size_bytes} bytes and none in the requested range"))
        }
        Content::Whole { .. } | Content::Part { .. } | Content::NotModified | Content::PreconditionFailed => {
            ("precondition_failed", "the object does not meet the conditions of the request".to_owned())
        }
    };
    let body = Reply::error(StatusCode::Ok, code, &message).body;
    (ErrorSaid { code: code.into(), message }, body)
}

fn status(code: u16) -> StatusCode {
    StatusCode::try_from(code).unwrap_or(StatusCode::InternalServerError)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_says_code_sentence_and_when_to_come_back() {
        let reply = Reply::refusal(&Refusal::Busy);
        assert_eq!(reply.head.status(), StatusCode::ServiceUnavailable);
        let body: serde_json::Value = serde_json::from_slice(&reply.body).unwrap();
        assert_eq!(body["error"]["code"], "busy");
        assert!(body["error"]["message"].as_str().unwrap().contains("try again"));
    }

    #[test]
    fn every_status_of_the_core_is_one_of_http() {
        for code in [200, 206, 304, 400, 404, 412, 416, 501, 503, 507] {
            assert_eq!(u16::from(status(code)), code);
        }
    }
}
