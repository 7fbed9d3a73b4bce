//! A connection with TLS.

use std::cell::Cell;
use std::future::poll_fn;
use std::io::{self, IoSlice, Write};
use std::mem;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use futures::{AsyncRead, AsyncWrite};
use lode_core::cluster::cluster_key::handshake::Channel;

use super::session::Session;
use crate::base::workers::Socket;

/// How many bytes are received, or read from a file, at a time.
const CHUNK_BYTES: usize = 64 * 1024;

/// Only a whole record can be decrypted, so asking for less than the longest one only costs system calls.
const LEAST_RECEIVED_BYTES: usize = 16 * 1024 + EXTRA_BYTES;

/// Each record has at most this much beside its 16 KiB of data. Receiving a little more than asked for does no harm.
const EXTRA_BYTES: usize = 1024;

thread_local! {
    /// Memory for encrypted bytes on their way, so that idle connections need none. Empty while it is in use.
    static CHUNK: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// An encrypted connection.
#[derive(Debug)]
pub(crate) struct TlsStream {
    socket: Socket,
    session: Session,
    /// Received bytes that are not decrypted yet.
    unread: Vec<u8>,
    channel: Channel,
}

impl TlsStream {
    /// Negotiates TLS with the other side. `received` is what it has sent so far.
    ///
    /// # Errors
    /// If the two sides cannot agree, one of them does not trust the other, or the connection breaks.
    pub(crate) async fn open(socket: Socket, session: Session, received: Vec<u8>) -> io::Result<Self> {
        let mut stream = Self { socket, session, unread: received, channel: Channel::Plain };
        poll_fn(|cx| stream.poll_open(cx)).await?;
        stream.channel = stream.session.channel()?;
        Ok(stream)
    }

    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            while self.session.wants_write() {
                ready!(self.poll_send(cx))?;
            }
            if !self.session.is_handshaking() {
                return Poll::Ready(Ok(()));
            }
            ready!(self.poll_negotiate(cx))?;
        }
    }

    fn poll_negotiate(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            let mut chunk = take_chunk();
            let received = Pin::new(&mut self.socket).poll_read(cx, &mut chunk);
            if let Poll::Ready(Ok(count)) = received {
                self.unread = chunk.get(..count).unwrap_or_default().to_vec();
            }
            CHUNK.set(chunk);
            if ready!(received)? == 0 {
                return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
            }
        }
        let received = mem::take(&mut self.unread);
        let mut received = received.as_slice();
        let negotiated = self.session.negotiate(&mut received);
        self.unread = received.to_vec();
        if negotiated.is_err() {
            // Tell the other side why, if there is room.
            let _sent = self.poll_send(cx);
        }
        Poll::Ready(negotiated)
    }

    pub(crate) const fn socket(&self) -> &Socket {
        &self.socket
    }

    pub(crate) fn version(&self) -> &'static str {
        self.session.version()
    }

    pub(crate) const fn channel(&self) -> Channel {
        self.channel
    }

    /// Whether encrypted bytes are waiting to be sent.
    pub(crate) fn needs_flush(&self) -> bool {
        self.session.wants_write()
    }

    /// Whether the other side has neither sent data nor ended the connection, as far as is known.
    pub(crate) fn is_quiet(&mut self) -> bool {
        let mut byte = [0];
        Pin::new(self).poll_read(&mut Context::from_waker(Waker::noop()), &mut byte).is_pending()
    }

    /// Encrypts and sends bytes of a file, as many as there is room for. Returns zero at the end of the file.
    pub(crate) async fn send_file(&mut self, file: BorrowedFd<'_>, range: &Range<u64>) -> io::Result<usize> {
        let left = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        let mut chunk = take_chunk();
        let room = chunk.get_mut(..left.min(CHUNK_BYTES)).unwrap_or_default();
        let count = rustix::io::pread(file, room, range.start)?;
        let read = chunk.get(..count).unwrap_or_default();
        let sent = poll_fn(|cx| self.poll_write_parts(cx, &[IoSlice::new(read)])).await;
        CHUNK.set(chunk);
        sent
    }

    /// Sends waiting bytes, with one call. Returns how many were sent.
    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let mut socket = Blocking { socket: &mut self.socket, cx };
        match self.session.send(&mut socket) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Poll::Pending,
            Ok(0) => Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
            sent => Poll::Ready(sent),
        }
    }

    fn poll_write_parts(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        while self.session.wants_write() {
            ready!(self.poll_send(cx))?;
        }
        let taken = self.session.encrypt(parts)?;
        if taken > 0
            && let Poll::Ready(Err(error)) = self.poll_send(cx)
        {
            return Poll::Ready(Err(error));
        }
        Poll::Ready(Ok(taken))
    }

    /// Receives once, and decrypts. `None`: nothing that was received so far is data.
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut [u8]) -> Poll<io::Result<Option<usize>>> {
        if !self.unread.is_empty() {
            let unread = mem::take(&mut self.unread);
            return Poll::Ready(self.decrypt(cx, &unread, into));
        }
        let wanted = (into.len() + into.len() / 128 + EXTRA_BYTES).clamp(LEAST_RECEIVED_BYTES, CHUNK_BYTES);
        let mut chunk = take_chunk();
        let received = Pin::new(&mut self.socket).poll_read(cx, &mut chunk[..wanted]);
        let decrypted = received.map(|received| match received? {
            0 => {
                self.session.end();
                // The session says whether this was a proper end.
                let ended = self.session.decrypt(&mut &[][..], into)?;
                Ok(Some(ended.unwrap_or_default()))
            }
            count => self.decrypt(cx, chunk.get(..count).unwrap_or_default(), into),
        });
        CHUNK.set(chunk);
        decrypted
    }

    fn decrypt(&mut self, cx: &mut Context<'_>, mut received: &[u8], into: &mut [u8]) -> io::Result<Option<usize>> {
        let decrypted = self.session.decrypt(&mut received, into);
        if !received.is_empty() {
            self.unread = received.to_vec();
        }
        if self.session.wants_write() {
            // This is an answer of TLS itself, such as the reason for an error. It goes out if there is room now, or else
            // with the next data.
            let _sent = self.poll_send(cx);
        }
        decrypted
    }
}

fn take_chunk() -> Vec<u8> {
    let chunk = CHUNK.take();
    if chunk.is_empty() { vec![0; CHUNK_BYTES] } else { chunk }
}

impl AsyncRead for TlsStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut [u8]) -> Poll<io::Result<usize>> {
        if into.is_empty() {
            return Poll::Ready(Ok(0));
        }
        // The session may still have data for which there was no room.
        if let Some(count) = self.session.decrypt(&mut &[][..], into)? {
            return Poll::Ready(Ok(count));
        }
        loop {
            if let Some(count) = ready!(self.poll_receive(cx, into))? {
                return Poll::Ready(Ok(count));
            }
        }
    }
}

impl AsyncWrite for TlsStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, from: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_parts(cx, &[IoSlice::new(from)])
    }

    /// Returns once the parts, or their beginning, are encrypted. See [`TlsStream::needs_flush`].
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_parts(cx, from)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.session.wants_write() {
            ready!(self.poll_send(cx))?;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // A second call does nothing.
        self.session.close();
        ready!(self.as_mut().poll_flush(cx))?;
        Pin::new(&mut self.socket).poll_close(cx)
    }
}

/// A socket as rustls expects it: instead of waiting, it fails with [`io::ErrorKind::WouldBlock`].
struct Blocking<'a, 'b> {
    socket: &'a mut Socket,
    cx: &'a mut Context<'b>,
}

impl Write for Blocking<'_, '_> {
    fn write(&mut self, from: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(from)])
    }

    fn write_vectored(&mut self, from: &[IoSlice<'_>]) -> io::Result<usize> {
        match Pin::new(&mut *self.socket).poll_write_vectored(self.cx, from) {
            Poll::Ready(written) => written,
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
