//! The outcome of a request, for metrics and the log.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http_types::{Method, Request, StatusCode};
use lode_core::auth::access_key::AccessKey;
use lode_core::object::{Bucket, Key};
use lode_core::s3::proxy::Forwarded;

use super::interrupt::Cause;
use super::request::RequestHead;
use super::target::Target;
use crate::base::waits::Waits;
use crate::http::body::BodyError;

/// The outcome of one request. See [`Handler::answered`](super::Handler::answered).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Answered<'a> {
    /// The method. `None` if the head could not be parsed.
    pub method: Option<Method>,
    /// The status of the answer. `None` if the client got no answer.
    pub status: Option<StatusCode>,
    /// The error that the answer reports.
    pub error: Option<&'a ErrorSaid>,
    /// The time from the end of the request's head to the end of the answer.
    pub took: Duration,
    /// Why the answer was not sent completely. `None` if it was, or if the client closed the connection.
    pub broken_off: Option<Cow<'static, str>>,
    /// The client's address.
    pub peer: SocketAddr,
    /// The bytes of the request's body that were read.
    pub(crate) received_bytes: u64,
    /// The bytes of the answer's body that were sent.
    pub(crate) sent_bytes: u64,
    /// Whether the answer was sent completely.
    pub(crate) is_complete: bool,
    pub(crate) noted: Option<&'a Noted>,
}

/// What a handler notes about a request, for the audit log, metrics and fair shares. Each can be noted once.
#[derive(Debug, Default)]
pub(crate) struct Noted {
    /// The request's headers, for a trace.
    headers: Option<Arc<Request>>,
    /// The request's query, for a trace. It may contain secrets.
    query: Option<Box<[u8]>>,
    forwarded: OnceLock<Box<Forwarded>>,
    label: OnceLock<Cow<'static, str>>,
    login: OnceLock<Login>,
    operation: OnceLock<Box<Operation>>,
    /// Replaces the operation.
    administration: OnceLock<Box<Operation>>,
    client: OnceLock<Box<str>>,
    request_id: OnceLock<Box<str>>,
    outcome: OnceLock<Box<Outcome>>,
    passed_target: OnceLock<Target>,
    subject: OnceLock<Subject>,
    waits: OnceLock<Box<Waits>>,
}

/// The bucket and the object that a request is about.
#[derive(Debug)]
pub(crate) struct Subject {
    pub(crate) bucket: Bucket,
    pub(crate) key: Option<Key>,
}

/// A request that has waited for less than this in all is not worth an allocation.
const NOTABLE_WAIT: Duration = Duration::from_micros(500);

/// The key that a client has proven to have.
#[derive(Debug)]
pub(crate) struct Login {
    pub(crate) key: Arc<AccessKey>,
    pub(crate) is_root: bool,
}

/// What a request asks for.
#[derive(Debug, Default)]
pub(crate) struct Operation {
    pub(crate) name: Cow<'static, str>,
    pub(crate) bucket: Option<String>,
    /// The name of an object.
    pub(crate) key: Option<String>,
    /// The query parameters that say which version is meant, or what is changed.
    pub(crate) parameters: Option<String>,
    /// What is copied: `BUCKET/KEY`.
    pub(crate) source: Option<String>,
}

/// What neither the head of the request nor that of the answer tells.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// The body of the request has named these objects.
    Objects(Vec<NamedObject>),
    /// The body of the answer reports the error with this code.
    LateError(&'static str),
}

/// An object that the body of a request names.
#[derive(Debug, serde::Serialize)]
pub(crate) struct NamedObject {
    pub(crate) key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<String>,
    /// Why this object alone was refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<&'static str>,
}

impl Noted {
    pub(super) fn for_request(head: &RequestHead) -> Self {
        Self { headers: Some(Arc::clone(&head.request)), query: head.target.query().map(Box::from), ..Self::default() }
    }

    /// The names and values of the request's headers. They may contain secrets.
    pub(crate) fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        let headers = self.headers.iter().flat_map(|request| request.iter());
        headers.map(|(name, values)| (name.as_str(), values.last().as_str()))
    }

    pub(crate) fn query(&self) -> &[u8] {
        self.query.as_deref().unwrap_or_default()
    }

    /// Notes the name of the operation for metrics. There must be few different ones.
    pub(crate) fn note_label(&self, label: impl Into<Cow<'static, str>>) {
        self.label.get_or_init(|| label.into());
    }

    pub(crate) fn label(&self) -> Option<&Cow<'static, str>> {
        self.label.get().or_else(|| self.operation().map(|operation| &operation.name))
    }

    pub(crate) fn note_login(&self, key: &Arc<AccessKey>, is_root: bool) {
        self.login.get_or_init(|| Login { key: Arc::clone(key), is_root });
    }

    pub(crate) fn login(&self) -> Option<&Login> {
        self.login.get()
    }

    pub(crate) fn note_subject(&self, bucket: &Bucket, key: Option<&Key>) {
        self.subject.get_or_init(|| Subject { bucket: bucket.clone(), key: key.cloned() });
    }

    pub(crate) fn subject(&self) -> Option<&Subject> {
        self.subject.get()
    }

    pub(super) fn note_waits(&self, waits: Waits) {
        if waits.total >= NOTABLE_WAIT {
            self.waits.get_or_init(|| Box::new(waits));
        }
    }

    pub(crate) fn waits(&self) -> Option<&Waits> {
        self.waits.get().map(|waits| &**waits)
    }

    pub(crate) fn is_administration(&self) -> bool {
        self.administration.get().is_some()
    }

    pub(crate) fn note_operation(&self, operation: Operation) {
        self.operation.get_or_init(|| Box::new(operation));
    }

    /// Notes that what looked like an operation of S3 is this call of administration or STS.
    pub(crate) fn note_administration(&self, name: &'static str, target: &[u8]) {
        let parameters = lode_core::routes::operation::logged_parameters(target);
        self.administration
            .get_or_init(|| Box::new(Operation { name: name.into(), parameters, ..Operation::default() }));
    }

    /// `client` is the one that has proven to have sent the request.
    pub(crate) fn note_client(&self, client: &str) {
        self.client.get_or_init(|| client.into());
    }

    pub(crate) fn note_forwarded(&self, forwarded: Forwarded) {
        self.forwarded.get_or_init(|| Box::new(forwarded));
    }

    pub(crate) fn forwarded(&self) -> Option<&Forwarded> {
        self.forwarded.get().map(|forwarded| &**forwarded)
    }

    pub(super) fn note_passed_target(&self, sent: Target) {
        self.passed_target.get_or_init(|| sent);
    }

    /// The target as the client has sent it, if the plain interface has passed the request to S3.
    pub(crate) fn passed_target(&self) -> Option<&Target> {
        self.passed_target.get()
    }

    pub(super) fn note_request_id(&self, id: &str) {
        self.request_id.get_or_init(|| id.into());
    }

    pub(crate) fn note_outcome(&self, outcome: Outcome) {
        self.outcome.get_or_init(|| Box::new(outcome));
    }

    pub(crate) fn outcome(&self) -> Option<&Outcome> {
        self.outcome.get().map(|outcome| &**outcome)
    }

    pub(crate) fn operation(&self) -> Option<&Operation> {
        self.administration.get().or_else(|| self.operation.get()).map(|operation| &**operation)
    }

    pub(crate) fn client(&self) -> Option<&str> {
        self.client.get().map(|client| &**client)
    }

    pub(crate) fn request_id(&self) -> Option<&str> {
        self.request_id.get().map(|id| &**id)
    }
}

/// The error that an answer reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ErrorSaid {
    /// The error code, for programs. There are few different codes.
    pub code: Cow<'static, str>,
    /// The error message, for people.
    pub message: String,
}

/// Why an answer was not sent completely.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Broken {
    /// The client or the network closed the connection.
    ByClient,
    /// The client received nothing for this long.
    Stalled { limit_ms: u128 },
    /// The server has ended the request.
    Interrupted(Cause),
}

impl Broken {
    /// The reason to log, or `None` if the client closed the connection. If `broken` is `None`, the handler gave up.
    pub(super) fn reason(broken: Option<Self>) -> Option<Cow<'static, str>> {
        match broken {
            Some(Self::ByClient) => None,
            Some(Self::Stalled { limit_ms }) => {
                Some(format!("the client received nothing of the answer for {limit_ms} ms").into())
            }
            Some(Self::Interrupted(cause)) => Some(BodyError::from(cause).to_string().into()),
            None => Some("the answer is incomplete: the rest of the body could not be read".into()),
        }
    }
}
