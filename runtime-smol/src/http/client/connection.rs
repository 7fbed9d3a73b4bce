//! A connection to a server, with the bytes that were received and not used yet.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use futures::{AsyncRead as _, AsyncWrite as _};
use lode_core::base::address::ServerAddress;

use crate::http::deadline::Deadline;
use crate::http::head::{HeadLimits, ReadBuffer};
use crate::http::stream::Stream;

/// Enough for the head of an answer and a small body, which then arrive with one read.
const FIRST_BYTES: usize = 8 * 1024;

/// A connection to a server. It closes when dropped.
#[derive(Debug)]
pub(super) struct Connection {
    /// The host and port that were called.
    pub(super) endpoint: ServerAddress,
    pub(super) stream: Stream,
    pub(super) buffer: ReadBuffer,
    pub(super) deadline: Deadline,
    _slot: Slot,
}

impl Connection {
    pub(super) fn new(endpoint: ServerAddress, stream: Stream, slot: Slot) -> Self {
        let buffer = ReadBuffer::with_room(FIRST_BYTES, HeadLimits::default().bytes_max);
        Self { endpoint, stream, buffer, deadline: Deadline::new(), _slot: slot }
    }

    /// Whether an idle connection is open and has received nothing. If the server has closed it, it is dead. If the
    /// server has sent bytes, they cannot belong to any request. In both cases the connection must not be reused.
    pub(super) fn is_quiet(&mut self) -> bool {
        self.buffer.is_empty() && self.stream.is_quiet()
    }

    /// Sends some bytes of `parts`.
    pub(super) fn poll_write(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    /// Reads once into the buffer.
    pub(super) fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let received = ready!(Pin::new(&mut self.stream).poll_read(cx, self.buffer.room()?))?;
        self.buffer.received(received);
        Poll::Ready(Ok(received))
    }

    /// Reads once into the buffer without waiting. Fails with [`io::ErrorKind::WouldBlock`] if nothing has arrived.
    pub(super) fn try_fill(&mut self) -> io::Result<usize> {
        let received = self.stream.try_read(self.buffer.room()?)?;
        self.buffer.received(received);
        Ok(received)
    }
}

/// Counts as one open connection, until the connection is dropped.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) open: Arc<AtomicUsize>,
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.open.fetch_sub(1, Ordering::Relaxed);
    }
}
