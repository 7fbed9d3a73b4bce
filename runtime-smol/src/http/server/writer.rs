//! Writes the body of an answer chunk by chunk.

use std::io::IoSlice;
use std::ops::Range;
use std::os::fd::BorrowedFd;

use smol::lock::MutexGuardArc;

use super::answered::Noted;
use super::connection::Connection;
use super::respond_error::RespondError;
use super::response::Announced;
use super::turn::{LARGE_BYTES, Sent};

/// Writes the body of one answer. If it is dropped before [`BodyWriter::finish`] has succeeded, the connection is
/// reset, so that the client notices the truncated body. If nothing was sent yet, the client gets a 500 instead. Both
/// happen once the handler has returned.
#[derive(Debug)]
pub struct BodyWriter {
    connection: MutexGuardArc<Connection>,
    /// The head, until it is sent together with the first chunk.
    head: Vec<u8>,
    coding: Coding,
    is_writing: bool,
}

#[derive(Debug, Clone, Copy)]
enum Coding {
    /// The answer has no body. All writes are discarded.
    Bodiless,
    Length {
        announced: u64,
        left: u64,
    },
    Chunked,
    UntilClose,
}

impl Coding {
    const fn is_of_large_body(self) -> bool {
        matches!(self, Self::Length { announced: LARGE_BYTES.., .. })
    }
}

impl BodyWriter {
    pub(super) fn new(
        connection: MutexGuardArc<Connection>,
        head: Vec<u8>,
        announced: Announced,
        is_bodiless: bool,
    ) -> Self {
        let coding = match announced {
            _ if is_bodiless => Coding::Bodiless,
            Announced::Length(bytes) => Coding::Length { announced: bytes, left: bytes },
            Announced::Chunked => Coding::Chunked,
            Announced::Nothing => Coding::UntilClose,
        };
        if coding.is_of_large_body() {
            connection.gather(true);
        }
        Self { connection, head, coding, is_writing: false }
    }

    /// What is noted about the request.
    pub(crate) fn noted(&self) -> &Noted {
        &self.connection.turn.noted
    }

    /// Sends the next chunk of the body. Returns when the kernel has accepted all of it. If the answer has no body
    /// (HEAD, 204, 304), the chunk is discarded.
    ///
    /// # Errors
    /// [`RespondError`]. The answer cannot be completed then.
    pub async fn write_all(&mut self, chunk: &[u8]) -> Result<(), RespondError> {
        match self.frame(chunk.len() as u64)? {
            Some((before, after)) => {
                self.connection.check_interrupt()?;
                self.send([before.as_bytes(), chunk, after]).await?;
                self.connection.turn.sent_bytes += chunk.len() as u64;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Like [`BodyWriter::write_all`], for a chunk of a file. The data is not copied. It should be in the page cache:
    /// if it has to be read from disk, this blocks the thread.
    ///
    /// # Errors
    /// [`RespondError`], also if the file cannot be read or ends before the chunk does. The answer cannot be completed
    /// then.
    pub async fn send_file(&mut self, file: BorrowedFd<'_>, range: Range<u64>) -> Result<(), RespondError> {
        let bytes = range.end.saturating_sub(range.start);
        let Some((before, after)) = self.frame(bytes)? else { return Ok(()) };
        self.send([before.as_bytes(), &[], &[]]).await?;
        self.is_writing = true;
        self.connection.send_file(file, range).await?;
        self.connection.turn.sent_bytes += bytes;
        self.is_writing = false;
        self.send([after, &[], &[]]).await
    }

    /// Counts a chunk of the body. Returns the bytes to send before and after it, or `None` if nothing is to be sent.
    fn frame(&mut self, bytes: u64) -> Result<Option<(String, &'static [u8])>, RespondError> {
        match &mut self.coding {
            _ if bytes == 0 => Ok(None),
            Coding::Bodiless => Ok(None),
            Coding::Length { announced, left } => {
                let announced_bytes = *announced;
                *left = left.checked_sub(bytes).ok_or(RespondError::TooLong { announced_bytes })?;
                Ok(Some((String::new(), b"")))
            }
            Coding::Chunked => Ok(Some((format!("{bytes:x}\r\n"), b"\r\n"))),
            Coding::UntilClose => Ok(Some((String::new(), b""))),
        }
    }

    /// Sends the head, if it was not sent yet, without waiting for the first chunk of the body.
    ///
    /// # Errors
    /// [`RespondError`]. The answer cannot be completed then.
    pub async fn flush(&mut self) -> Result<(), RespondError> {
        if self.head.is_empty() { Ok(()) } else { self.send([&[], &[], &[]]).await }
    }

    /// Ends the answer.
    ///
    /// # Errors
    /// [`RespondError`]; [`RespondError::TooShort`] if less was written than announced.
    pub async fn finish(mut self) -> Result<(), RespondError> {
        match self.coding {
            Coding::Length { left: missing_bytes @ 1.., .. } => return Err(RespondError::TooShort { missing_bytes }),
            Coding::Chunked => self.send([b"0\r\n\r\n", &[], &[]]).await?,
            Coding::Length { left: 0, .. } | Coding::Bodiless | Coding::UntilClose => self.flush().await?,
        }
        if self.is_writing {
            return Err(RespondError::BrokenOff);
        }
        if self.coding.is_of_large_body() {
            self.connection.gather(false);
        }
        self.connection.turn.sent = Sent::All;
        Ok(())
    }

    async fn send(&mut self, [first, second, third]: [&[u8]; 3]) -> Result<(), RespondError> {
        if self.is_writing {
            return Err(RespondError::BrokenOff);
        }
        self.is_writing = true;
        self.connection.turn.sent = Sent::Some;
        let head = std::mem::take(&mut self.head);
        let mut chunks = [&head, first, second, third].map(IoSlice::new);
        self.connection.write_all(&mut chunks).await?;
        self.is_writing = false;
        Ok(())
    }
}
