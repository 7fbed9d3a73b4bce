//! A client's socket, the state that is kept between its requests, and reading and writing with time limits.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use futures::{AsyncReadExt as _, AsyncWriteExt as _, FutureExt as _};
use http_types::StatusCode;
use lode_core::cluster::cluster_key::handshake::{Channel, Visitor};

use super::answered::{Answered, Broken};
use super::interrupt::{Cause, Interrupt};
use super::limits::Limits;
use super::refusal::Refusal;
use super::request::{HeadCache, RequestHead};
use super::request_error::RequestError;
use super::respond_error::RespondError;
use super::response::{Afterwards, Announced, HeadRefused, ResponseHead};
use super::turn::{Sent, Turn};
use crate::base::shutdown::ShutdownWaiter;
use crate::base::system;
use crate::base::waits;
use crate::base::workers::{Lane, lane, let_others_go_first};
use crate::http::body::BodyError;
use crate::http::deadline::{Deadline, Elapsed};
use crate::http::head::ReadBuffer;
use crate::http::stream::Stream;

/// After moving this many bytes without a pause, the task yields. Otherwise, a socket that is always ready would never
/// release the thread.
const BYTES_IN_A_ROW_MAX: usize = 256 * 1024;

/// How many bytes are discarded at a time.
const SCRATCH_BYTES: usize = 16 * 1024;

/// Asks the client for the body.
const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// One client connection. The session owns it and lends it to the exchange of each request.
#[derive(Debug)]
pub(super) struct Connection {
    stream: Stream,
    peer: SocketAddr,
    buffer: ReadBuffer,
    deadline: Deadline,
    bytes_in_a_row: usize,
    last_head: HeadCache,
    /// What the client has proven about itself.
    pub(super) visitor: Visitor,
    pub(super) interrupt: Arc<Interrupt>,
    pub(super) limits: Arc<Limits>,
    pub(super) shutdown: ShutdownWaiter,
    pub(super) turn: Turn,
}

impl Connection {
    pub(super) fn new(
        stream: Stream,
        peer: SocketAddr,
        limits: Arc<Limits>,
        shutdown: ShutdownWaiter,
        interrupt: Arc<Interrupt>,
    ) -> Self {
        let buffer = ReadBuffer::new(limits.head.bytes_max);
        let (deadline, turn) = (Deadline::new(), Turn::none());
        Self {
            stream,
            peer,
            buffer,
            deadline,
            bytes_in_a_row: 0,
            last_head: HeadCache::default(),
            visitor: Visitor::default(),
            interrupt,
            limits,
            shutdown,
            turn,
        }
    }

    /// Adds what the client has already sent, at most 1 KiB.
    pub(super) fn received(mut self, received: &[u8]) -> Self {
        self.buffer.add(received);
        self
    }

    pub(super) const fn peer(&self) -> SocketAddr {
        self.peer
    }

    pub(super) fn tls_version(&self) -> Option<&'static str> {
        self.stream.tls_version()
    }

    pub(super) const fn channel(&self) -> Channel {
        self.stream.channel()
    }

    pub(super) fn unread(&self) -> &[u8] {
        self.buffer.unread()
    }

    /// Parses the complete head at `place` in the unread bytes, and consumes everything up to its end.
    pub(super) fn take_head(&mut self, place: Range<usize>) -> Result<RequestHead, RequestError> {
        let end = place.end;
        let head = self.buffer.unread().get(place).unwrap_or_default();
        let head = RequestHead::from_framed(head, &self.limits, &mut self.last_head);
        self.buffer.consume(end);
        head
    }

    /// Reads once into the buffer, until `end` at the latest.
    pub(super) async fn fill_until(&mut self, end: Instant) -> Result<io::Result<usize>, Elapsed> {
        self.deadline.until(end, self.buffer.fill(&mut self.stream)).await
    }

    /// Reads once into the buffer. Gives up if the server shuts down or the connection is idle for too long.
    pub(super) async fn fill_while_idle(&mut self) -> Idle {
        let (fill, shutdown) = (self.buffer.fill(&mut self.stream), self.shutdown.requested());
        let either = async {
            // If bytes arrive at the same moment as the shutdown, they are still served.
            match futures::future::select(std::pin::pin!(fill), std::pin::pin!(shutdown)).await {
                futures::future::Either::Left((Ok(0) | Err(_), _)) => Idle::Close,
                futures::future::Either::Left((Ok(_), _)) => Idle::Received,
                futures::future::Either::Right(((), _)) => Idle::Close,
            }
        };
        self.deadline.within(self.limits.idle, either).await.unwrap_or(Idle::Close)
    }

    pub(super) fn expect_bursts(&mut self, gathered_bytes: u64) {
        use rustix::net::sockopt::{set_socket_keepalive, set_tcp_keepidle};
        self.turn.burst_pause = Some(Duration::from_secs(gathered_bytes / self.limits.body_pace_min.max(1)));
        // That can be hours. The kernel notices sooner if the sender's machine is gone.
        let probes = set_tcp_keepidle(&self.stream, self.limits.body_stall);
        if let Err(error) = probes.and_then(|()| set_socket_keepalive(&self.stream, true)) {
            tracing::debug!(peer = %self.peer, %error, "the connection cannot be probed");
        }
    }

    /// Reads the next bytes of the request's body. If the client waits for `100 Continue`, the first read sends it.
    /// Cancel-safe.
    pub(super) async fn read_body(&mut self, into: &mut [u8]) -> Result<usize, BodyError> {
        self.pause_if_due().await;
        if let Some(cause) = self.interrupt.cause().filter(|_| !self.turn.body.is_complete()) {
            let error = BodyError::from(cause);
            self.turn.trouble = Some(Refusal::from(&error));
            return Err(error);
        }
        if self.turn.awaits_continue(self.buffer.is_empty()) {
            self.turn.expects_continue = false;
            self.write_all(&mut [IoSlice::new(CONTINUE)]).await.map_err(io::Error::from)?;
        }
        let limit = self.limits.body_stall.saturating_add(self.turn.burst_pause.unwrap_or_default());
        let mut waited = Duration::ZERO;
        let result = {
            let mut read = std::pin::pin!(self.turn.body.read(&mut self.stream, &mut self.buffer, into));
            match futures::poll!(&mut read) {
                Poll::Ready(result) => result,
                Poll::Pending => {
                    let since = Instant::now();
                    let result = self.interrupt.unless_raised(self.deadline.within(limit, read)).await;
                    waited = since.elapsed();
                    waits::Cause::Client.charge(waited);
                    match result {
                        Ok(Ok(read)) => read,
                        Ok(Err(Elapsed)) => Err(BodyError::Stalled { limit_ms: limit.as_millis() }),
                        Err(cause) => Err(cause.into()),
                    }
                }
            }
        };
        let result = result.and_then(|count| self.turn.note_received(count, waited, &self.limits));
        match &result {
            Ok(count) => self.bytes_in_a_row += count,
            Err(error) => {
                self.turn.trouble = Some(Refusal::from(error));
                // In these cases the server has refused a body that is still coming.
                let is_refused =
                    matches!(error, BodyError::TooLarge { .. } | BodyError::Displaced | BodyError::Revoked);
                self.turn.is_body_abandoned = !is_refused;
            }
        }
        result
    }

    /// Writes all of `chunks` with as few system calls as possible.
    pub(super) async fn write_all(&mut self, mut chunks: &mut [IoSlice<'_>]) -> Result<(), RespondError> {
        IoSlice::advance_slices(&mut chunks, 0);
        while !chunks.is_empty() {
            self.pause_if_due().await;
            let count = self.write_some(chunks).await?;
            if count == 0 {
                return Err(RespondError::Io(io::ErrorKind::WriteZero.into()));
            }
            IoSlice::advance_slices(&mut chunks, count);
            self.bytes_in_a_row += count;
            self.flush().await?;
        }
        Ok(())
    }

    /// Waits until the kernel has accepted everything that was written. The time limit is for each part of it, as without
    /// TLS: a slow client may take longer for all.
    async fn flush(&mut self) -> Result<(), RespondError> {
        while self.stream.needs_flush() {
            let sent = self.deadline.within(self.limits.write_stall, self.stream.send_waiting());
            let sent = waits::Cause::Client.during(self.interrupt.unless_raised(sent)).await;
            self.note_written(sent)?;
        }
        Ok(())
    }

    /// Turns `TCP_CORK` on or off. While it is on, the kernel holds back each segment until it is full. When sending a
    /// file, the kernel takes 64 KiB at a time, and a segment holds a little less, so it would otherwise send two
    /// segments instead of one.
    pub(super) fn gather(&self, gathers: bool) {
        if let Err(error) = system::gather_segments(&self.stream, gathers) {
            tracing::debug!(peer = %self.peer, %error, "the connection cannot collect data into full segments");
        }
    }

    /// Sends this range of a file. The range should be in the page cache.
    pub(super) async fn send_file(&mut self, file: BorrowedFd<'_>, mut range: Range<u64>) -> Result<(), RespondError> {
        while !range.is_empty() {
            self.pause_if_due().await;
            let sent = self.deadline.within(self.limits.write_stall, self.stream.send_file(file, &range));
            let sent = waits::Cause::Client.during(self.interrupt.unless_raised(sent)).await;
            let count = self.note_written(sent)?;
            if count == 0 {
                return Err(RespondError::Io(io::ErrorKind::UnexpectedEof.into()));
            }
            range.start += count as u64;
            self.bytes_in_a_row += count;
            self.flush().await?;
        }
        Ok(())
    }

    async fn write_some(&mut self, chunks: &[IoSlice<'_>]) -> Result<usize, RespondError> {
        // The kernel reports a socket as writable only when a third of its send buffer is free. With a slow reader that
        // may take minutes, while a write succeeds as soon as there is any room. The deadline tries once more before it
        // gives up, and so distinguishes a slow client from a dead one.
        let written = self.deadline.within(self.limits.write_stall, self.stream.write_vectored(chunks));
        let written = waits::Cause::Client.during(self.interrupt.unless_raised(written)).await;
        self.note_written(written)
    }

    /// Ends an answer that has begun if its request was interrupted, even if the client reads so fast that no write waits.
    pub(super) fn check_interrupt(&mut self) -> Result<(), RespondError> {
        let cause = self.interrupt.cause().filter(|_| self.turn.sent == Sent::Some);
        cause.map_or(Ok(()), |cause| Err(self.note_interrupted(cause)))
    }

    fn note_interrupted(&mut self, cause: Cause) -> RespondError {
        self.turn.broken = Some(Broken::Interrupted(cause));
        io::Error::other(BodyError::from(cause)).into()
    }

    fn note_written(
        &mut self,
        written: Result<Result<io::Result<usize>, Elapsed>, Cause>,
    ) -> Result<usize, RespondError> {
        let limit_ms = self.limits.write_stall.as_millis();
        let (broken, error) = match written.map_err(|cause| self.note_interrupted(cause))? {
            Ok(Ok(count)) => return Ok(count),
            Ok(Err(error)) => (Broken::ByClient, error.into()),
            Err(Elapsed) => (Broken::Stalled { limit_ms }, RespondError::Stalled { limit_ms }),
        };
        self.turn.broken = Some(broken);
        Err(error)
    }

    async fn pause_if_due(&mut self) {
        if self.bytes_in_a_row > BYTES_IN_A_ROW_MAX {
            self.bytes_in_a_row = 0;
            if self.turn.moves_large_body() {
                lane::go_to(Lane::Large).await;
            }
            let_others_go_first().await;
        }
    }

    /// Answers the current request with a body that is in memory.
    pub(super) async fn respond(&mut self, mut head: ResponseHead, body: &[u8]) -> Result<(), RespondError> {
        // The handler only knows that the body did not arrive. We know why, so we choose the status.
        if let Some(error) = self.turn.trouble.as_ref().filter(|_| head.status() == StatusCode::BadRequest) {
            head = head.with_status(error.status);
            if error.status == StatusCode::ServiceUnavailable {
                head = head.header("retry-after", "1");
            }
        }
        self.turn.note_answer(&mut head);
        let has_body = head.may_have_body();
        let announced = if has_body { Announced::Length(body.len() as u64) } else { Announced::Nothing };
        let head = self.encode(head, announced)?;
        let body = if has_body && !self.turn.is_head { body } else { &[] };
        self.turn.sent = Sent::Some;
        self.write_all(&mut [IoSlice::new(&head), IoSlice::new(body)]).await?;
        self.turn.sent_bytes = body.len() as u64;
        self.turn.sent = Sent::All;
        Ok(())
    }

    /// Encodes the head of the answer, and decides whether the connection stays open.
    ///
    /// If a client asks for `100 Continue` although its body is empty, it gets both. Otherwise aws-cli misreads the next
    /// answer on the same connection.
    pub(super) fn encode(&mut self, head: ResponseHead, announced: Announced) -> Result<Vec<u8>, HeadRefused> {
        let afterwards = self.decide_keep_alive(&head);
        let encoded = head.encode(announced, afterwards)?;
        let has_no_body = self.turn.body.is_complete() && self.turn.received_bytes == 0;
        let continues = self.turn.expects_continue && has_no_body && self.turn.keep_alive;
        Ok(if continues { [CONTINUE, &encoded].concat() } else { encoded })
    }

    /// Decides whether the connection stays open after the answer that is about to be sent. The answer's head has to
    /// announce this.
    fn decide_keep_alive(&mut self, head: &ResponseHead) -> Afterwards {
        let wanted = self.turn.keep_alive && !head.closes() && !self.shutdown.is_requested();
        self.turn.keep_alive = wanted && self.can_drain();
        if self.turn.keep_alive {
            Afterwards::StaysOpen { idle_secs: self.limits.promised_idle_secs() }
        } else {
            Afterwards::Closes
        }
    }

    /// Whether the rest of the request's body is short enough to read and discard, so that the connection can be
    /// reused.
    fn can_drain(&self) -> bool {
        self.turn.trouble.is_none()
            && !self.turn.awaits_continue(self.buffer.is_empty())
            && self.turn.body.remaining_bytes().is_some_and(|bytes| bytes <= self.limits.drain_bytes_max)
    }

    /// The outcome of the current request.
    pub(super) fn answered(&self) -> Answered<'_> {
        let Turn { method, status, error, broken, began, sent, noted, received_bytes, sent_bytes, .. } = &self.turn;
        let broken_off = match sent {
            Sent::Some => Broken::reason(*broken),
            Sent::Nothing | Sent::All => None,
        };
        let (status, error) = (status.filter(|_| *sent != Sent::Nothing), error.as_deref());
        Answered {
            method: *method,
            status,
            error,
            took: began.elapsed(),
            broken_off,
            peer: self.peer,
            received_bytes: *received_bytes,
            sent_bytes: *sent_bytes,
            is_complete: *sent == Sent::All,
            noted: Some(noted),
        }
    }

    /// Reads and discards the rest of the request's body, which may take as long as if a handler read it. Returns whether the
    /// connection is ready for the next request.
    pub(super) async fn drain(&mut self) -> bool {
        if self.turn.body.is_complete() {
            return true;
        }
        let mut scratch = vec![0; SCRATCH_BYTES];
        while !self.turn.body.is_complete() {
            self.pause_if_due().await;
            let since = Instant::now();
            let read = self.turn.body.read(&mut self.stream, &mut self.buffer, &mut scratch);
            let shutdown = self.shutdown.requested().map(|()| None);
            let read = smol::future::or(shutdown, read.map(Result::ok));
            match self.deadline.within(self.limits.body_stall, read).await {
                Ok(Some(count)) if self.turn.keeps_pace(count, since.elapsed(), &self.limits) => {
                    self.bytes_in_a_row += count
                }
                Ok(_) | Err(Elapsed) => {
                    self.turn.is_body_abandoned = true;
                    return false;
                }
            }
        }
        true
    }

    /// Closes the connection in a way that lets the client read the answer. Closing a socket with unread bytes resets
    /// the connection, and a reset discards what the client has not read yet.
    pub(super) async fn close(&mut self) {
        if !matches!(self.deadline.within(self.limits.linger, self.stream.close()).await, Ok(Ok(()))) {
            return;
        }
        // Many clients read the answer only after they have sent the whole body, however long that takes. That includes
        // those that ask for `100 Continue`, and on a slow link give up waiting for it.
        if !self.turn.is_body_abandoned {
            // Boxed, because few connections need its memory.
            Box::pin(self.drain()).await;
        }
        let end = Instant::now() + self.limits.linger;
        let mut scratch = vec![0; SCRATCH_BYTES];
        while let Ok(Ok(count @ 1..)) = self.deadline.until(end, self.stream.read(&mut scratch)).await {
            self.bytes_in_a_row += count;
            self.pause_if_due().await;
            // A client that sends faster than we read would keep the read always ready, so the deadline alone would
            // never stop this loop.
            if Instant::now() >= end {
                return;
            }
        }
    }

    /// Makes the connection end with a reset when it is dropped, so that the client cannot mistake a partial answer for
    /// a complete one.
    pub(super) fn abort(&self) {
        if let Err(error) = rustix::net::sockopt::set_socket_linger(&self.stream, Some(Duration::ZERO)) {
            tracing::debug!(peer = %self.peer, %error, "a connection could not be reset and is closed instead");
        }
    }
}

/// The result of waiting on an idle connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Idle {
    /// Bytes have arrived.
    Received,
    /// The connection must be closed without an answer.
    Close,
}
