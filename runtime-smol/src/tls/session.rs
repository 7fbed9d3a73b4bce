//! One side of an encrypted connection, without its socket.

use std::io::{self, IoSlice, Read as _, Write as _};

use lode_core::cluster::cluster_key::handshake::Channel;
use rustls::{Connection, ProtocolVersion};

/// Encrypts what one side sends, and decrypts what it receives. The caller moves the bytes between this and a socket.
///
/// What is sent together is encrypted together: a small message with its head is one record, and a large one consists of
/// records of 16 KiB. Four of them are made at a time.
#[derive(Debug)]
pub struct Session(Connection);

impl Session {
    pub(super) const fn new(connection: Connection) -> Self {
        Self(connection)
    }

    /// Whether the two sides are still negotiating. Until they are done, no data can be exchanged.
    #[must_use]
    pub fn is_handshaking(&self) -> bool {
        self.0.is_handshaking()
    }

    /// Continues the negotiation with the received bytes, and removes those that it has used. Data that has come with
    /// them is kept.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] with a [`rustls::Error`] if the other side is not to be trusted, or does not speak
    /// TLS.
    pub fn negotiate(&mut self, received: &mut &[u8]) -> io::Result<()> {
        while self.is_handshaking() && !received.is_empty() {
            self.take(received)?;
        }
        Ok(())
    }

    /// Decrypts the received bytes, as long as there is room in `into`, and removes those that it has used. Returns how
    /// many bytes it has written; 0 means that the other side has ended the connection properly. `None`: more must be
    /// received first. An incomplete record is kept. There must be room for at least one byte.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] if the bytes are not from the other side, or were changed on their way.
    /// [`io::ErrorKind::UnexpectedEof`] if the connection has [ended](Self::end) without notice.
    pub fn decrypt(&mut self, received: &mut &[u8], into: &mut [u8]) -> io::Result<Option<usize>> {
        let mut filled = 0;
        while filled < into.len() {
            let more = match self.0.reader().read(into.get_mut(filled..).unwrap_or_default()) {
                Ok(0) => break,
                Ok(count) => Ok(Some(count)),
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
                Err(_) if received.is_empty() => Ok(None),
                Err(_) => self.take(received).map(|()| Some(0)),
            };
            match more {
                Ok(Some(count)) => filled += count,
                // The next call reports an error again.
                Ok(None) | Err(_) if filled > 0 => break,
                Ok(None) => return Ok(None),
                Err(error) => return Err(error),
            }
        }
        Ok(Some(filled))
    }

    /// Takes received bytes, as many as there is room for, and processes them. While nothing is held back, rustls takes
    /// only 4 KiB at a time, so processing each time would cost several copies of each record.
    fn take(&mut self, received: &mut &[u8]) -> io::Result<()> {
        let mut has_taken = false;
        while !received.is_empty() {
            match self.0.read_tls(received) {
                Ok(1..) => has_taken = true,
                // There is no more room.
                Ok(0) | Err(_) if has_taken => break,
                Ok(0) => {
                    return Err(io::Error::new(
                        io::ErrorKind::InvalidData,
                        "the peer sent a TLS record that is too long",
                    ));
                }
                Err(error) => return Err(error),
            }
        }
        self.0.process_new_packets().map(drop).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Notes that nothing more will be received.
    pub fn end(&mut self) {
        // Reading from nothing cannot fail, and is how rustls learns of the end.
        let _ended = self.0.read_tls(&mut io::empty());
    }

    /// Encrypts the beginning of these parts. Returns how many bytes of them it has taken: none while much is still
    /// [waiting](Self::wants_write).
    ///
    /// # Errors
    /// If the connection was ended.
    pub fn encrypt(&mut self, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.writer().write_vectored(parts)
    }

    /// Whether encrypted bytes are waiting to be sent.
    #[must_use]
    pub fn wants_write(&self) -> bool {
        self.0.wants_write()
    }

    /// Writes encrypted bytes to the socket, with one call. Returns how many it has taken.
    ///
    /// # Errors
    /// The error of the socket.
    pub fn send(&mut self, socket: &mut dyn io::Write) -> io::Result<usize> {
        self.0.write_tls(socket)
    }

    /// Tells the other side that nothing more will be sent.
    pub(super) fn close(&mut self) {
        self.0.send_close_notify();
    }

    /// The version of TLS, once it is negotiated: `1.2` or `1.3`.
    pub(super) fn version(&self) -> &'static str {
        match self.0.protocol_version() {
            Some(ProtocolVersion::TLSv1_3) => "1.3",
            Some(_) | None => "1.2",
        }
    }

    /// What only the two ends of this connection know. Available after the negotiation.
    pub(super) fn channel(&self) -> io::Result<Channel> {
        let exported = self.0.export_keying_material([0; 32], Channel::TLS_LABEL.as_bytes(), Some(&[]));
        exported.map(Channel::Tls).map_err(io::Error::other)
    }
}
