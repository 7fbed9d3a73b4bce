//! One request, with the right to answer it.

use std::net::SocketAddr;
use std::sync::Arc;

use http_types::headers::{HeaderValues, Headers};
use http_types::{Method, Request, StatusCode, Version};
use lode_core::cluster::cluster_key::ClusterGuard;
use lode_core::cluster::cluster_key::handshake::{Channel, PROOF_HEADER, Visitor};
use smol::lock::MutexGuardArc;

use super::answered::Noted;
use super::connection::Connection;
use super::interrupt::Interrupt;
use super::request::{BeyondAscii, Expectation, RequestHead};
use super::respond_error::RespondError;
use super::response::{Announced, ResponseHead};
use super::target::Target;
use super::writer::BodyWriter;
use crate::http::body::{BodyError, BodyFraming};

/// A request that has not been answered yet. It may be moved to another task. If it is dropped without an answer, the
/// client gets a 500, or the status for the problem with its body (400, 408, 413), and the connection closes.
#[derive(Debug)]
pub struct Exchange {
    pub(super) request: Arc<Request>,
    target: Target,
    framing: BodyFraming,
    connection: MutexGuardArc<Connection>,
}

impl Exchange {
    pub(super) fn new(head: RequestHead, connection: MutexGuardArc<Connection>) -> Self {
        Self { request: head.request, target: head.target, framing: head.framing, connection }
    }

    /// The method. A HEAD may be answered like a GET: the server omits the body.
    #[must_use]
    pub fn method(&self) -> Method {
        self.request.method()
    }

    /// The path and query, in the exact bytes that the client sent.
    #[must_use]
    pub const fn target(&self) -> &Target {
        &self.target
    }

    /// HTTP/1.1 or HTTP/1.0.
    #[must_use]
    pub fn version(&self) -> Version {
        self.request.version().unwrap_or(Version::Http1_1)
    }

    /// The request as decoded by `async-h1`, without its body and without the headers `Content-Length`,
    /// `Transfer-Encoding` and `Expect`. Its URL is meaningless: use [`Exchange::target`].
    #[must_use]
    pub fn request(&self) -> &Request {
        &self.request
    }

    /// The headers, except `Content-Length`, `Transfer-Encoding` and `Expect`. All values are ASCII. For headers with
    /// other values see [`headers_beyond_ascii`](Self::headers_beyond_ascii).
    #[must_use]
    pub fn headers(&self) -> &Headers {
        (*self.request).as_ref()
    }

    /// The headers with non-ASCII values, in their order: the name in lower case, and the bytes that the client sent.
    /// Headers that the server evaluates are never among them, because such a request is refused.
    pub fn headers_beyond_ascii(&self) -> impl Iterator<Item = (&str, &[u8])> {
        let beyond = self.request.ext().get::<BeyondAscii>();
        beyond.into_iter().flat_map(|BeyondAscii(all)| all).map(|(name, value)| (name.as_str(), value.as_slice()))
    }

    /// The value of the first `Expect` header, in the client's spelling.
    #[must_use]
    pub fn expectation(&self) -> Option<&str> {
        self.request.ext().get::<Expectation>().map(|Expectation(value)| value.as_str())
    }

    /// The first value of a header. `name` must be ASCII; its case does not matter.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        first_value(&self.request, name)
    }

    /// What the client has proven about itself on this connection.
    pub(crate) fn visitor(&mut self) -> &mut Visitor {
        &mut self.connection.visitor
    }

    /// What proofs of the cluster key on this connection are bound to.
    pub(crate) fn channel(&self) -> Channel {
        self.connection.channel()
    }

    /// Whether the client may send this request, or any.
    pub(crate) fn may_enter(&mut self, guard: &ClusterGuard) -> bool {
        let request: &Request = &self.request;
        self.connection.visitor.may_enter(guard, || first_value(request, PROOF_HEADER))
    }

    /// The client's address.
    #[must_use]
    pub fn peer(&self) -> SocketAddr {
        self.connection.peer()
    }

    /// The version of TLS that protects the connection, `1.2` or `1.3`. `None` for plain HTTP.
    #[must_use]
    pub fn tls_version(&self) -> Option<&'static str> {
        self.connection.tls_version()
    }

    /// The length of the request's body in bytes: 0 if there is none, `None` if it is chunked.
    #[must_use]
    pub const fn body_bytes(&self) -> Option<u64> {
        self.framing.length_bytes()
    }

    /// Lets other tasks end this request.
    pub(crate) fn interrupt(&self) -> &Arc<Interrupt> {
        &self.connection.interrupt
    }

    /// What is known about the request for the audit log.
    pub(crate) fn noted(&self) -> &Noted {
        &self.connection.turn.noted
    }

    /// Reads the next available bytes of the request's body into `into`. Returns 0 only at the end of the body, or if
    /// `into` is empty. If the client waits for `100 Continue`, the first read sends it. Cancel-safe. Reading 256 KiB
    /// at a time is fastest for large bodies.
    ///
    /// # Errors
    /// [`BodyError`]. The request can still be answered after that. The connection then closes after the answer.
    pub async fn read_body(&mut self, into: &mut [u8]) -> Result<usize, BodyError> {
        self.connection.read_body(into).await
    }

    /// Lets the body pause while its sender gathers this many bytes from the slowest client that is allowed.
    pub(crate) fn expect_bursts(&mut self, gathered_bytes: u64) {
        self.connection.expect_bursts(gathered_bytes);
    }

    /// The value of a trailer field, once the whole body was read. Only a chunked body can have trailers.
    #[must_use]
    pub fn trailer(&self, name: &str) -> Option<&str> {
        self.connection.turn.body.trailer(name)
    }

    /// Reads the rest of the request's body, at most `bytes_max` bytes.
    ///
    /// # Errors
    /// [`BodyError`]; [`BodyError::TooLarge`] if the body is longer than `bytes_max`.
    pub async fn read_whole_body(&mut self, bytes_max: u64) -> Result<Vec<u8>, BodyError> {
        const STEP_BYTES: usize = 16 * 1024;
        if self.body_bytes().is_some_and(|bytes| bytes > bytes_max) {
            return Err(BodyError::TooLarge { bytes_max });
        }
        let mut body = Vec::new();
        loop {
            let received = body.len();
            body.resize(received + STEP_BYTES, 0);
            let count = self.read_body(body.get_mut(received..).unwrap_or_default()).await?;
            body.truncate(received + count);
            if count == 0 {
                return Ok(body);
            }
            if body.len() as u64 > bytes_max {
                return Err(BodyError::TooLarge { bytes_max });
            }
        }
    }

    /// Adds the headers of `head` to every answer to this request, also to an error about its body. The
    /// status of `head` does not matter. A second call replaces these headers.
    pub fn add_to_answer(&mut self, head: ResponseHead) {
        self.connection.turn.common = Some(Box::new(head));
    }

    /// Gives a request of S3 to the plain interface the target that it would have at the S3 address. Returns false if
    /// `s3_target` finds none in the one that was sent.
    pub(crate) fn pass_to_s3(&mut self, s3_target: fn(&[u8]) -> Option<&[u8]>) -> bool {
        let inner = s3_target(self.target.as_bytes()).and_then(|inner| Target::parse(self.method(), inner));
        let Some(inner) = inner else { return false };
        let sent = std::mem::replace(&mut self.target, inner);
        self.noted().note_passed_target(sent);
        true
    }

    /// Adds one more header to every answer to this request, besides those of [`add_to_answer`](Self::add_to_answer).
    pub(crate) fn add_header_to_answer(&mut self, name: &str, value: &str) {
        let common = &mut self.connection.turn.common;
        let head = common.take().map_or_else(|| ResponseHead::new(StatusCode::Ok), |head| *head);
        *common = Some(Box::new(head.header(name, value)));
    }

    /// Answers with a body that is in memory. Head and body go out in one write. The body is omitted if the request is
    /// a HEAD or the status allows none (204, 304).
    ///
    /// # Errors
    /// [`RespondError`].
    pub async fn respond(mut self, head: ResponseHead, body: &[u8]) -> Result<(), RespondError> {
        self.connection.respond(head, body).await
    }

    /// Starts an answer whose body is written chunk by chunk. `body_bytes` announces the length to the client, and the
    /// handler must then write exactly that many bytes. With `None`, the body is sent in chunks; for an HTTP/1.0 client
    /// it ends when the connection closes. The head is sent with the first chunk, or by [`BodyWriter::flush`].
    ///
    /// # Errors
    /// [`RespondError::Head`].
    pub fn start(mut self, mut head: ResponseHead, body_bytes: Option<u64>) -> Result<BodyWriter, RespondError> {
        let connection = &mut *self.connection;
        connection.turn.announce(body_bytes.unwrap_or(0));
        connection.turn.note_answer(&mut head);
        let announced = match body_bytes {
            _ if !head.may_have_body() => Announced::Nothing,
            Some(bytes) => Announced::Length(bytes),
            None if connection.turn.is_old_client => Announced::Nothing,
            None => Announced::Chunked,
        };
        let is_bodiless = connection.turn.is_head || !head.may_have_body();
        let head = if announced == Announced::Nothing && !is_bodiless { head.close() } else { head };
        let head = connection.encode(head, announced)?;
        Ok(BodyWriter::new(self.connection, head, announced, is_bodiless))
    }
}

fn first_value<'r>(request: &'r Request, name: &str) -> Option<&'r str> {
    let name = name.parse::<http_types::headers::HeaderName>().ok()?;
    let headers: &Headers = request.as_ref();
    headers.get(&name).and_then(|values: &HeaderValues| values.get(0)).map(|value| value.as_str())
}
