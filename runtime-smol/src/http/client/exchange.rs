//! One request and the head of its answer on one connection. While the client sends, it also watches for an early
//! answer.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;

use super::answer::AnswerHead;
use super::connection::Connection;
use super::error::{ClientError, is_closed, refused};
use super::pool::Pool;
use super::response::Response;
use crate::http::deadline::Elapsed;
use crate::http::head::{HeadLimits, HeadScanner};

/// Whether the server still expects more of the body.
#[must_use = "the server has already answered this upload: finish it to get the answer"]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UploadState {
    /// Continue sending.
    Open,
    /// The server has answered before the end of the body, most likely to refuse it. Nothing more is sent.
    /// [`Upload::finish`](super::Upload::finish) returns the answer.
    Answered,
}

/// A request in progress.
#[derive(Debug)]
pub(super) struct Exchange {
    pool: Arc<Pool>,
    server: ServerAddress,
    connection: Box<Connection>,
    scanner: HeadScanner,
    to_head: bool,
    head_limit: Duration,
    sent_any: bool,
    /// A shared counter of the bytes sent, if the caller wants one.
    sent_bytes: Option<Arc<AtomicU64>>,
    /// Whether any byte of an answer has arrived, including interim answers.
    heard_any: bool,
    interim_answers: usize,
    /// The answer, if it arrived before the whole request was sent.
    early: Option<AnswerHead>,
}

/// The head of an answer. `in_step`: the whole request was sent before the answer arrived.
#[derive(Debug)]
pub(super) struct Answer {
    head: AnswerHead,
    in_step: bool,
}

enum Step {
    Wrote(io::Result<usize>),
    /// Sent bytes that were encrypted before.
    Sent,
    Heard(io::Result<usize>),
}

impl Exchange {
    pub(super) fn new(
        pool: Arc<Pool>,
        server: ServerAddress,
        connection: Box<Connection>,
        method: Method,
        head_limit: Duration,
    ) -> Self {
        let to_head = matches!(method, Method::Head);
        Self {
            pool,
            server,
            connection,
            scanner: HeadScanner::new(HeadLimits::default()),
            to_head,
            head_limit,
            sent_any: false,
            sent_bytes: None,
            heard_any: false,
            interim_answers: 0,
            early: None,
        }
    }

    /// Sends parts of the request, with one system call if possible. If the answer arrives first, it is unknown how
    /// much of them was sent, and the caller must send nothing more.
    pub(super) async fn send(&mut self, mut parts: &mut [IoSlice<'_>]) -> Result<UploadState, ClientError> {
        // Before anything is sent, there cannot be an answer.
        if self.sent_any && self.has_been_answered()? {
            return Ok(UploadState::Answered);
        }
        self.sent_any = true;
        let limit = self.pool.limits.stall;
        let mut deadline = mem::take(&mut self.connection.deadline);
        // Skip empty parts at the front. Otherwise they would count as data to write.
        IoSlice::advance_slices(&mut parts, 0);
        while !parts.is_empty() || self.connection.stream.needs_flush() {
            let step = deadline.within(limit, poll_fn(|cx| self.poll_step(cx, parts))).await;
            match step.map_err(|Elapsed| ClientError::Stalled { limit })? {
                Step::Wrote(Ok(0)) => return Err(ClientError::Io(io::ErrorKind::WriteZero.into())),
                Step::Wrote(Ok(written)) => {
                    if let Some(sent_bytes) = &self.sent_bytes {
                        sent_bytes.fetch_add(written as u64, Ordering::Relaxed);
                    }
                    IoSlice::advance_slices(&mut parts, written);
                }
                Step::Sent => {}
                Step::Wrote(Err(error)) => return self.after_broken_write(error).await,
                Step::Heard(heard) => {
                    self.note_heard(heard)?;
                    if self.take_early()? {
                        return Ok(UploadState::Answered);
                    }
                }
            }
        }
        self.connection.deadline = deadline;
        Ok(UploadState::Open)
    }

    /// Adds the number of bytes sent to this counter from now on.
    pub(super) fn count_in(&mut self, sent_bytes: Arc<AtomicU64>) {
        self.sent_bytes = Some(sent_bytes);
    }

    /// Returns the head of the answer, either the early one or the one that arrives now.
    pub(super) async fn answer(&mut self) -> Result<Answer, ClientError> {
        match self.early.take() {
            Some(head) => Ok(Answer { head, in_step: false }),
            None => Ok(Answer { head: self.wait_for_head().await?, in_step: true }),
        }
    }

    /// Turns the exchange into the answer, so that the caller can read its body.
    pub(super) fn into_response(self, answer: Answer) -> Response {
        Response::new(self.pool, self.server, self.connection, answer.head, answer.in_step)
    }

    /// Returns the answer to a HEAD, and the connection if it can be used for another request.
    pub(super) fn into_connection(self, answer: Answer) -> (AnswerHead, Option<Box<Connection>>) {
        let is_reusable = answer.in_step && answer.head.keep_alive && self.connection.buffer.is_empty();
        (answer.head, is_reusable.then_some(self.connection))
    }

    fn poll_step(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<Step> {
        if self.connection.stream.needs_flush() {
            if let Poll::Ready(sent) = self.connection.stream.poll_send_waiting(cx) {
                return Poll::Ready(sent.map_or_else(|error| Step::Wrote(Err(error)), |_| Step::Sent));
            }
        } else if let Poll::Ready(written) = self.connection.poll_write(cx, parts) {
            return Poll::Ready(Step::Wrote(written));
        }
        let heard = self.connection.poll_fill(cx);
        // Reading from TLS also sends what still waits.
        if heard.is_pending() && parts.is_empty() && !self.connection.stream.needs_flush() {
            return Poll::Ready(Step::Sent);
        }
        heard.map(Step::Heard)
    }

    /// Checks without waiting whether the server has answered already. Called between two parts of the request.
    fn has_been_answered(&mut self) -> Result<bool, ClientError> {
        while self.early.is_none() {
            match self.connection.try_fill() {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                heard => self.note_heard(heard)?,
            }
            self.take_early()?;
        }
        Ok(true)
    }

    /// A server that refuses a body may close the connection right after its answer. Writing then fails, but the answer
    /// can still be read.
    async fn after_broken_write(&mut self, error: io::Error) -> Result<UploadState, ClientError> {
        if !is_closed(&error) {
            return Err(ClientError::Io(error));
        }
        self.early = Some(self.wait_for_head().await?);
        Ok(UploadState::Answered)
    }

    /// Waits for `100 Continue`, or for a final answer in its place. The request must have asked for it.
    pub(super) async fn consent(&mut self, limit: Duration) -> Result<UploadState, ClientError> {
        let mut deadline = mem::take(&mut self.connection.deadline);
        let consent = deadline.within(limit, self.hear_consent()).await;
        self.connection.deadline = deadline;
        consent.unwrap_or(Err(ClientError::HeadTimedOut { limit }))
    }

    async fn hear_consent(&mut self) -> Result<UploadState, ClientError> {
        loop {
            if self.take_early()? {
                return Ok(UploadState::Answered);
            }
            if self.interim_answers > 0 {
                return Ok(UploadState::Open);
            }
            let heard = poll_fn(|cx| self.connection.poll_fill(cx)).await;
            self.note_heard(heard)?;
        }
    }

    async fn wait_for_head(&mut self) -> Result<AnswerHead, ClientError> {
        let limit = self.head_limit;
        let mut deadline = mem::take(&mut self.connection.deadline);
        let head = deadline.within(limit, self.read_head()).await;
        self.connection.deadline = deadline;
        head.unwrap_or(Err(ClientError::HeadTimedOut { limit }))
    }

    async fn read_head(&mut self) -> Result<AnswerHead, ClientError> {
        loop {
            if let Some(head) = self.take_head()? {
                return Ok(head);
            }
            let heard = poll_fn(|cx| self.connection.poll_fill(cx)).await;
            self.note_heard(heard)?;
        }
    }

    fn note_heard(&mut self, heard: io::Result<usize>) -> Result<(), ClientError> {
        let cause = match heard {
            Ok(0) => io::ErrorKind::UnexpectedEof.into(),
            Ok(_) => {
                self.heard_any = true;
                return Ok(());
            }
            Err(error) => error,
        };
        Err(match (self.heard_any, is_closed(&cause)) {
            (true, true) => ClientError::HeadCutShort,
            (false, true) => ClientError::ClosedBeforeAnswer { cause },
            (_, false) => ClientError::Io(cause),
        })
    }

    fn take_early(&mut self) -> Result<bool, ClientError> {
        self.early = self.take_head()?;
        Ok(self.early.is_some())
    }

    /// Returns the final head, if it has arrived completely. Skips interim answers.
    fn take_head(&mut self) -> Result<Option<AnswerHead>, ClientError> {
        let buffer = &mut self.connection.buffer;
        while let Some(place) = self.scanner.scan(buffer.unread()).map_err(refused)? {
            let end = place.end;
            let head = AnswerHead::parse(buffer.unread().get(place).unwrap_or_default(), self.to_head)?;
            buffer.consume(end);
            self.scanner = HeadScanner::new(HeadLimits::default());
            if !head.is_interim() {
                return Ok(Some(head));
            }
            self.interim_answers += 1;
            let limit = self.pool.limits.interim_answers;
            if self.interim_answers > limit {
                return Err(ClientError::TooManyInterimAnswers { limit });
            }
        }
        Ok(None)
    }
}
