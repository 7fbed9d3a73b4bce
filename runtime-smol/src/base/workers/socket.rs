//! An asynchronous TCP connection.

use std::future::poll_fn;
use std::io::{self, IoSlice, Read as _, Write as _};
use std::mem;
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use async_io::Async;
use futures::{AsyncRead, AsyncWrite};

use super::reactor::{Reactor, Source};
use super::{is_here, is_near, reactor_here};
use crate::base::system;

/// A connection that tasks can read and write on any thread. It is registered with the reactor of the thread where a
/// task waits for it. Only one task at a time may use each direction.
#[derive(Debug)]
pub struct Socket {
    stream: TcpStream,
    source: Arc<Source>,
    reactor: Arc<Reactor>,
    number: usize,
}

impl Socket {
    /// Takes over a connection, and makes it non-blocking.
    ///
    /// # Errors
    /// If the system reports an error.
    pub fn new(stream: TcpStream) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        let reactor = reactor_here()?;
        let source = Arc::default();
        let number = reactor.register(&stream, &source)?;
        Ok(Self { stream, source, reactor, number })
    }

    /// Connects to this address.
    ///
    /// # Errors
    /// If no connection can be made.
    pub async fn connect(address: SocketAddr) -> io::Result<Self> {
        Self::new(Async::<TcpStream>::connect(address).await?.into_inner()?)
    }

    /// The connection itself, which is non-blocking.
    #[must_use]
    pub const fn get_ref(&self) -> &TcpStream {
        &self.stream
    }

    /// Whether there is nothing to read, neither data nor the end of the stream, as far as the kernel has reported.
    /// Data may already be on its way.
    pub(crate) fn is_quiet(&self) -> bool {
        !self.source.reading.changed.load(Ordering::Acquire)
    }

    /// Whether the socket is registered with one of the threads of this worker.
    pub(crate) fn is_near(&self) -> bool {
        is_near(&self.reactor)
    }

    /// Registers the socket with the reactor of this thread. Otherwise, the other thread would be woken for each event,
    /// only to wake this one.
    fn move_here(&mut self) -> io::Result<()> {
        if !is_here(&self.reactor) {
            let here = reactor_here()?;
            // Keep the same source, because a task may be waiting for the other direction.
            let number = here.register(&self.stream, &self.source)?;
            let (before, number_there) =
                (mem::replace(&mut self.reactor, here), mem::replace(&mut self.number, number));
            before.let_go(&self.stream, number_there)?;
        }
        Ok(())
    }

    /// Sends bytes of a file from the page cache, as many as the socket has room for. Returns zero at the end of the
    /// file.
    pub(crate) async fn send_file(&mut self, file: BorrowedFd<'_>, range: &Range<u64>) -> io::Result<usize> {
        let count = usize::try_from(range.end - range.start).unwrap_or(usize::MAX);
        let send = |stream: &TcpStream| Ok(system::send_file(stream, file, range.start, count)?);
        poll_fn(|cx| self.poll_write_with(cx, send)).await
    }

    fn poll_write_with(
        &mut self,
        cx: &mut Context<'_>,
        write: impl Fn(&TcpStream) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        loop {
            let direction = &self.source.writing;
            direction.changed.store(false, Ordering::Release);
            // Always try to write, because the kernel reports free space only when there is a lot of it.
            match write(&self.stream) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                done => return Poll::Ready(done),
            }
            self.move_here()?;
            let direction = &self.source.writing;
            direction.waiting.register(cx.waker());
            if !direction.changed.load(Ordering::Acquire) {
                return Poll::Pending;
            }
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut [u8]) -> Poll<io::Result<usize>> {
        loop {
            let direction = &self.source.reading;
            // If nothing has changed since the last read, there is nothing to read.
            if direction.changed.swap(false, Ordering::AcqRel) {
                match (&self.stream).read(into) {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {
                        direction.changed.store(true, Ordering::Release);
                        continue;
                    }
                    done => {
                        // A short read means that there is no more data (epoll(7)). The end of the stream may still
                        // follow, and the kernel reports it only once.
                        let is_all = done.as_ref().is_ok_and(|&count| count < into.len());
                        if !is_all || direction.over.load(Ordering::Acquire) {
                            direction.changed.store(true, Ordering::Release);
                        }
                        return Poll::Ready(done);
                    }
                }
            }
            self.move_here()?;
            let direction = &self.source.reading;
            direction.waiting.register(cx.waker());
            if !direction.changed.load(Ordering::Acquire) {
                return Poll::Pending;
            }
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, from: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_with(cx, |mut stream| stream.write(from))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut filled = from.iter().filter(|chunk| !chunk.is_empty());
        match (filled.next(), filled.next()) {
            // The kernel handles a single buffer faster than a list with one buffer.
            (Some(only), None) => self.poll_write(cx, only),
            (Some(_), Some(_)) | (None, _) => self.poll_write_with(cx, |mut stream| stream.write_vectored(from)),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.stream.shutdown(Shutdown::Write))
    }
}

impl AsFd for Socket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.reactor.forget(self.number);
    }
}
