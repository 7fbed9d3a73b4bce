//! The non-blocking TCP connection of one client.
//!
//! The thread's reactor is edge-triggered: it reports only that a socket has become ready. So each operation runs while the
//! socket's readiness flag is set, and clears the flag when the socket would block.

mod encrypted;

use std::cell::RefCell;
use std::io::{self, IoSlice, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::task::{Poll, ready};

use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SocketType, connect, recv, socket};

use self::encrypted::Encrypted;
use super::reactor::ClientHandle;

/// Only Linux can drop received bytes without copying them.
const DISCARD: RecvFlags = cfg_select! {
    target_os = "linux" => RecvFlags::TRUNC,
    _ => RecvFlags::empty(),
};

/// An open connection. Dropping it closes it.
#[derive(Debug)]
pub(super) struct Socket {
    stream: TcpStream,
    handle: ClientHandle,
    /// `None` without TLS.
    encrypted: Option<RefCell<Encrypted>>,
}

/// The result of sending.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sent {
    /// The system has accepted everything.
    Whole,
    /// The peer has answered or closed the connection before everything was sent.
    Interrupted,
}

impl Socket {
    /// Opens a connection.
    ///
    /// # Errors
    /// Any error of the operating system; [`io::ErrorKind::TimedOut`] if the peer does not answer.
    pub(super) async fn connect(handle: &ClientHandle, address: SocketAddr) -> io::Result<Self> {
        let family = if address.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
        let socket = socket(family, SocketType::STREAM, None)?;
        rustix::io::ioctl_fionbio(&socket, true)?;
        match connect(&socket, &address) {
            Ok(()) | Err(Errno::INPROGRESS) => {}
            Err(error) => return Err(error.into()),
        }
        handle.readiness.reset();
        handle.reactor.poller.add(&socket, usize::try_from(handle.number).map_err(io::Error::other)?)?;
        handle.wait_until(|| if handle.readiness.writable.get() { Poll::Ready(Ok(())) } else { Poll::Pending }).await?;
        let stream = TcpStream::from(socket);
        if let Some(error) = stream.take_error()? {
            return Err(error);
        }
        // If no process listens on the port, TCP can connect a socket to itself.
        if stream.local_addr()? == stream.peer_addr()? {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        stream.set_nodelay(true)?;
        Ok(Self { stream, handle: handle.clone(), encrypted: None })
    }

    /// Sends all of the parts.
    ///
    /// # Errors
    /// Any error of the operating system, except that the peer has closed the connection. That is not an error here,
    /// because the peer may have sent a response before, which explains it.
    pub(super) async fn send(&self, mut parts: &mut [IoSlice<'_>]) -> io::Result<Sent> {
        if let Some(encrypted) = &self.encrypted {
            return self.send_encrypted(encrypted, parts).await;
        }
        while !parts.is_empty() {
            match self.handle.wait_until(|| self.try_send(parts)).await? {
                Some(count) => IoSlice::advance_slices(&mut parts, count),
                None => return Ok(Sent::Interrupted),
            }
        }
        Ok(Sent::Whole)
    }

    /// Returns how many bytes were sent, or `None` if the peer has answered or closed the connection.
    fn try_send(&self, parts: &[IoSlice<'_>]) -> Poll<io::Result<Option<usize>>> {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, WouldBlock};
        if self.handle.readiness.writable.get() {
            match (&self.stream).write_vectored(parts) {
                Ok(count) => return Poll::Ready(Ok(Some(count))),
                Err(error) if error.kind() == WouldBlock => self.handle.readiness.writable.set(false),
                Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset) => return Poll::Ready(Ok(None)),
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        // A server that refuses an upload may respond and stop reading, so the socket would never become writable again.
        if self.handle.readiness.readable.get() {
            match self.stream.peek(&mut [0]) {
                Err(error) if error.kind() == WouldBlock => self.handle.readiness.readable.set(false),
                Ok(_) | Err(_) => return Poll::Ready(Ok(None)),
            }
        }
        Poll::Pending
    }

    /// Writes once if the socket may have room.
    fn try_write(&self, write: impl FnOnce(&TcpStream) -> io::Result<usize>) -> Poll<io::Result<usize>> {
        if !self.handle.readiness.writable.get() {
            return Poll::Pending;
        }
        match write(&self.stream) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                self.handle.readiness.writable.set(false);
                Poll::Pending
            }
            done => Poll::Ready(done),
        }
    }

    /// Reads once and passes the received bytes to `take`. An empty slice means that the peer has closed the
    /// connection.
    ///
    /// # Errors
    /// Any error of the operating system; [`io::ErrorKind::TimedOut`] if nothing arrives in time.
    pub(super) async fn receive<T>(&self, mut take: impl FnMut(&[u8]) -> T) -> io::Result<T> {
        if let Some(encrypted) = &self.encrypted {
            return self.receive_encrypted(encrypted, take).await;
        }
        self.handle
            .wait_until(|| {
                let mut buffer = self.handle.reactor.received.borrow_mut();
                let count = ready!(self.try_read(buffer.len(), || (&self.stream).read(&mut buffer)))?;
                Poll::Ready(Ok(take(buffer.get(..count).unwrap_or_default())))
            })
            .await
    }

    /// Whether the kernel can discard received bytes. With TLS, they have to be decrypted.
    pub(super) const fn can_discard(&self) -> bool {
        self.encrypted.is_none()
    }

    /// Receives up to `bytes` bytes and has the kernel discard them without copying. Returns how many there were, or 0
    /// if the peer has closed the connection.
    ///
    /// # Errors
    /// Like [`Socket::receive`].
    pub(super) async fn discard(&self, bytes: u64) -> io::Result<usize> {
        self.handle
            .wait_until(|| {
                let mut buffer = self.handle.reactor.received.borrow_mut();
                let capacity = usize::try_from(bytes).unwrap_or(usize::MAX).min(buffer.len());
                let buffer = buffer.get_mut(..capacity).unwrap_or_default();
                self.try_read(buffer.len(), || Ok(recv(&self.stream, buffer, DISCARD)?.1))
            })
            .await
    }

    /// Reads once if the socket may have data. `capacity` is the size of the buffer that `read` fills.
    fn try_read(&self, capacity: usize, read: impl FnOnce() -> io::Result<usize>) -> Poll<io::Result<usize>> {
        let readiness = &self.handle.readiness;
        if !readiness.readable.get() {
            return Poll::Pending;
        }
        match read() {
            Ok(count) => {
                // A short read means that nothing more has arrived. The next event reports new data.
                readiness.readable.set(count == capacity || readiness.ended.get());
                Poll::Ready(Ok(count))
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                readiness.readable.set(false);
                Poll::Pending
            }
            Err(error) => Poll::Ready(Err(error)),
        }
    }
}
