//! The bytes between client and server, with or without TLS.

use std::future::poll_fn;
use std::io::{self, IoSlice, Read as _};
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use futures::{AsyncRead, AsyncWrite};
use lode_core::cluster::cluster_key::handshake::Channel;

use crate::base::workers::Socket;
use crate::tls::TlsStream;

/// A connection between a client and a server.
#[derive(Debug)]
pub(super) enum Stream {
    Plain(Socket),
    Tls(Box<TlsStream>),
}

impl Stream {
    /// Whether written bytes are waiting in memory.
    pub(super) fn needs_flush(&self) -> bool {
        match self {
            Self::Plain(_) => false,
            Self::Tls(stream) => stream.needs_flush(),
        }
    }

    /// Sends some of the waiting bytes. Unlike a flush, this shows whether the other side receives anything at all.
    pub(super) async fn send_waiting(&mut self) -> io::Result<usize> {
        poll_fn(|cx| self.poll_send_waiting(cx)).await
    }

    pub(super) fn poll_send_waiting(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        match self {
            Self::Plain(_) => Poll::Ready(Ok(0)),
            Self::Tls(stream) => stream.poll_send(cx),
        }
    }

    /// Sends bytes of a file from the page cache, as many as there is room for. Returns zero at the end of the file.
    pub(super) async fn send_file(&mut self, file: BorrowedFd<'_>, range: &Range<u64>) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.send_file(file, range).await,
            Self::Tls(stream) => stream.send_file(file, range).await,
        }
    }

    /// Reads without waiting. Fails with [`io::ErrorKind::WouldBlock`] if nothing has arrived.
    pub(super) fn try_read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.get_ref().read(into),
            Self::Tls(stream) => {
                match Pin::new(&mut **stream).poll_read(&mut Context::from_waker(Waker::noop()), into) {
                    Poll::Ready(read) => read,
                    Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
                }
            }
        }
    }

    /// Whether the other side has neither sent anything nor closed the connection.
    pub(super) fn is_quiet(&mut self) -> bool {
        match self {
            Self::Plain(socket) => {
                let is_empty = || socket.get_ref().peek(&mut [0]);
                socket.is_quiet() || is_empty().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
            }
            Self::Tls(stream) => stream.is_quiet(),
        }
    }

    /// The version of TLS, `1.2` or `1.3`. `None` without TLS.
    pub(super) fn tls_version(&self) -> Option<&'static str> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => Some(stream.version()),
        }
    }

    /// What proofs of the cluster key are bound to.
    pub(super) const fn channel(&self) -> Channel {
        match self {
            Self::Plain(_) => Channel::Plain,
            Self::Tls(stream) => stream.channel(),
        }
    }

    pub(super) const fn socket(&self) -> &Socket {
        match self {
            Self::Plain(socket) => socket,
            Self::Tls(stream) => stream.socket(),
        }
    }
}

/// Calls the same method of the stream inside.
macro_rules! inner {
    ($self:ident, $method:ident, $($argument:expr),*) => {
        match $self.get_mut() {
            Stream::Plain(socket) => Pin::new(socket).$method($($argument),*),
            Stream::Tls(stream) => Pin::new(&mut **stream).$method($($argument),*),
        }
    };
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut [u8]) -> Poll<io::Result<usize>> {
        inner!(self, poll_read, cx, into)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, from: &[u8]) -> Poll<io::Result<usize>> {
        inner!(self, poll_write, cx, from)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        inner!(self, poll_write_vectored, cx, from)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        inner!(self, poll_flush, cx)
    }

    /// Tells the other side that nothing more comes. It can still be read.
    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        inner!(self, poll_close, cx)
    }
}

impl AsFd for Stream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket().as_fd()
    }
}
