//! An answer whose body the caller reads.

use std::sync::Arc;
use std::time::Duration;

use lode_core::base::address::ServerAddress;

use super::answer::AnswerHead;
use super::connection::Connection;
use super::error::{ClientError, is_closed};
use super::headers::AnswerHeaders;
use super::pool::Pool;
use crate::http::body::{BodyError, BodyReader};
use crate::http::deadline::Elapsed;

/// The initial buffer size of [`Response::read_whole`] for a body of unknown length, in bytes.
const FIRST_BYTES: usize = 8 * 1024;

/// An answer. Its connection returns to the pool once the body was read to its last byte. If the answer is dropped
/// before that, the connection closes.
#[derive(Debug)]
pub struct Response {
    head: AnswerHead,
    body: BodyReader,
    received: u64,
    /// Returned to the pool or dropped as soon as nothing more will be read from it.
    connection: Option<Box<Connection>>,
    reusable: bool,
    /// How long the peer may send nothing.
    stall: Duration,
    pool: Arc<Pool>,
    server: ServerAddress,
}

impl Response {
    /// `in_step` means that the whole request was sent before the answer arrived.
    pub(super) fn new(
        pool: Arc<Pool>,
        server: ServerAddress,
        connection: Box<Connection>,
        head: AnswerHead,
        in_step: bool,
    ) -> Self {
        let reusable = in_step && head.keep_alive;
        let body = BodyReader::new(head.body);
        let stall = pool.limits.stall;
        let mut response =
            Self { head, body, received: 0, connection: Some(connection), reusable, stall, pool, server };
        response.release_if_done();
        response
    }

    /// Sets how long the body may make no progress.
    #[must_use]
    pub const fn stall_limit(mut self, limit: Duration) -> Self {
        self.stall = limit;
        self
    }

    /// The status, from 200 to 999.
    #[must_use]
    pub const fn status(&self) -> u16 {
        self.head.status
    }

    /// The headers.
    #[must_use]
    pub const fn headers(&self) -> &AnswerHeaders {
        &self.head.headers
    }

    /// The value of `Content-Length` in bytes, if there is one. The answer to a HEAD, and a 304, may have it without
    /// having a body.
    #[must_use]
    pub const fn content_length(&self) -> Option<u64> {
        self.head.content_length
    }

    /// The length of this answer's body in bytes, if it is known in advance.
    #[must_use]
    pub const fn body_bytes(&self) -> Option<u64> {
        self.head.body.length_bytes()
    }

    /// Reads the next available bytes of the body. Returns 0 at the end of a complete body, or if `into` is empty.
    ///
    /// Cancel-safe: a call may be dropped and repeated, and no byte is lost.
    ///
    /// # Errors
    ///
    /// [`ClientError::BodyCutShort`], [`ClientError::Stalled`] and others. The part read so far is then incomplete, and
    /// all later calls fail too.
    pub async fn read_body(&mut self, into: &mut [u8]) -> Result<usize, ClientError> {
        let Some(connection) = &mut self.connection else {
            return if self.body.is_complete() { Ok(0) } else { Err(self.cut_short()) };
        };
        let limit = self.stall;
        let read = self.body.read(&mut connection.stream, &mut connection.buffer, into);
        let failure = match connection.deadline.within(limit, read).await {
            Ok(Ok(count)) => {
                self.note_received(count);
                return Ok(count);
            }
            Ok(Err(error)) => self.failure(error),
            Err(Elapsed) => ClientError::Stalled { limit },
        };
        self.connection = None;
        Err(failure)
    }

    /// Returns the part of the body that is already in the buffer. A small body is usually complete there. Call
    /// [`Response::consume`] for the bytes that you have used.
    pub(crate) fn arrived(&self) -> &[u8] {
        self.connection.as_ref().map_or(&[], |connection| self.body.arrived(&connection.buffer))
    }

    /// Marks the first `count` bytes that [`Response::arrived`] returned as read.
    pub(crate) fn consume(&mut self, count: usize) {
        if let Some(connection) = &mut self.connection {
            self.body.consume(&mut connection.buffer, count);
            self.note_received(count);
        }
    }

    /// Reads the whole body into memory.
    ///
    /// # Errors
    ///
    /// [`ClientError::BodyTooLarge`] if the body is longer than `limit_bytes`; otherwise the errors of
    /// [`Response::read_body`].
    pub async fn read_whole(mut self, limit_bytes: usize) -> Result<Vec<u8>, ClientError> {
        let too_large = ClientError::BodyTooLarge { limit_bytes };
        let known = match self.body_bytes().map(usize::try_from) {
            Some(Ok(bytes)) if bytes <= limit_bytes => Some(bytes),
            Some(_) => return Err(too_large),
            None => None,
        };
        let mut body = vec![0; known.unwrap_or(FIRST_BYTES)];
        let mut filled = 0;
        loop {
            // A read into an empty slice returns 0, which would look like the end of the body.
            if filled == body.len() && known.is_none() {
                body.resize(filled * 2, 0);
            }
            match self.read_body(body.get_mut(filled..).unwrap_or_default()).await? {
                0 => break,
                count => filled += count,
            }
            if filled > limit_bytes {
                return Err(too_large);
            }
        }
        body.truncate(filled);
        Ok(body)
    }

    fn note_received(&mut self, count: usize) {
        self.received = self.received.saturating_add(u64::try_from(count).unwrap_or(u64::MAX));
        self.release_if_done();
    }

    fn release_if_done(&mut self) {
        if !self.body.is_complete() {
            return;
        }
        if let Some(connection) = self.connection.take() {
            // Bytes after the end of the answer do not belong to any request, so the connection cannot be reused.
            if self.reusable && connection.buffer.is_empty() {
                self.pool.put_back(&self.server, connection);
            }
        }
    }

    fn failure(&self, error: BodyError) -> ClientError {
        match error {
            BodyError::CutShort => self.cut_short(),
            BodyError::Io(error) if is_closed(&error) => self.cut_short(),
            BodyError::Io(error) => ClientError::Io(error),
            BodyError::Chunk(_)
            | BodyError::TooLarge { .. }
            | BodyError::Stalled { .. }
            | BodyError::TooSlow { .. }
            | BodyError::Displaced
            | BodyError::Revoked => ClientError::MalformedBody { what: error.to_string() },
        }
    }

    const fn cut_short(&self) -> ClientError {
        ClientError::BodyCutShort { received: self.received, expected: self.body_bytes() }
    }
}
