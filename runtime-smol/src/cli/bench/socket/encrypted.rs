//! Adds TLS to the connection of one client: the handshake, and encrypted sending and receiving.

use std::cell::RefCell;
use std::io::{self, IoSlice, Read as _};
use std::task::{Poll, ready};

use lode_smol::tls::Session;

use super::{Sent, Socket};

/// The session may hold back this much of earlier records. The buffer for decrypted data is larger than the receive buffer by
/// this amount, so that everything that has arrived fits into it.
const HELD_BACK_BYTES: usize = 32 * 1024;

/// The negotiated session, and a buffer for decrypted data.
#[derive(Debug)]
pub(super) struct Encrypted {
    session: Session,
    decrypted: Vec<u8>,
}

impl Socket {
    /// Negotiates TLS on a new connection.
    ///
    /// # Errors
    /// If the server cannot prove who it is, or the connection breaks.
    pub(in crate::cli::bench) async fn start_tls(mut self, mut session: Session) -> io::Result<Self> {
        while session.is_handshaking() || session.wants_write() {
            while session.wants_write() {
                self.handle.wait_until(|| self.try_write(|mut stream| session.send(&mut stream))).await?;
            }
            if session.is_handshaking() {
                self.handle.wait_until(|| self.negotiate(&mut session)).await?;
            }
        }
        let decrypted = vec![0; self.handle.reactor.received.borrow().len() + HELD_BACK_BYTES];
        self.encrypted = Some(RefCell::new(Encrypted { session, decrypted }));
        Ok(self)
    }

    fn negotiate(&self, session: &mut Session) -> Poll<io::Result<()>> {
        let mut buffer = self.handle.reactor.received.borrow_mut();
        let count = ready!(self.try_read(buffer.len(), || (&self.stream).read(&mut buffer)))?;
        if count == 0 {
            return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
        }
        // Nothing can be left over: the server sends no data before it gets a request.
        Poll::Ready(session.negotiate(&mut buffer.get(..count).unwrap_or_default()))
    }

    /// Sends all of the parts. Unlike without TLS, a response is only noticed once everything is sent or the server has
    /// closed the connection.
    pub(super) async fn send_encrypted(
        &self,
        encrypted: &RefCell<Encrypted>,
        mut parts: &mut [IoSlice<'_>],
    ) -> io::Result<Sent> {
        use io::ErrorKind::{BrokenPipe, ConnectionReset};
        // This drops empty parts at the beginning.
        IoSlice::advance_slices(&mut parts, 0);
        while !parts.is_empty() {
            let taken = encrypted.borrow_mut().session.encrypt(parts)?;
            IoSlice::advance_slices(&mut parts, taken);
            while encrypted.borrow().session.wants_write() {
                let write = || self.try_write(|mut stream| encrypted.borrow_mut().session.send(&mut stream));
                match self.handle.wait_until(write).await {
                    Ok(_) => {}
                    Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset) => return Ok(Sent::Interrupted),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(Sent::Whole)
    }

    /// Reads until some data is decrypted, and passes it to `take`. An empty slice means that the server has closed the
    /// connection.
    pub(super) async fn receive_encrypted<T>(
        &self,
        encrypted: &RefCell<Encrypted>,
        mut take: impl FnMut(&[u8]) -> T,
    ) -> io::Result<T> {
        self.handle
            .wait_until(|| {
                let Encrypted { session, decrypted } = &mut *encrypted.borrow_mut();
                let mut buffer = self.handle.reactor.received.borrow_mut();
                loop {
                    let count = ready!(self.try_read(buffer.len(), || (&self.stream).read(&mut buffer)))?;
                    if count == 0 {
                        return Poll::Ready(Ok(take(&[])));
                    }
                    let received = &mut buffer.get(..count).unwrap_or_default();
                    if let Some(count) = session.decrypt(received, decrypted)? {
                        return Poll::Ready(Ok(take(decrypted.get(..count).unwrap_or_default())));
                    }
                }
            })
            .await
    }
}
