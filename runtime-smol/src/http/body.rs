//! Message bodies: how their length is determined, and how they are read. A body that the peer cuts short is an error,
//! never a normal end.

use std::io::{self, IoSliceMut};

use futures::{AsyncRead, AsyncReadExt as _};

use super::chunked::{ChunkError, ChunkStep, ChunkedDecoder};
use super::head::ReadBuffer;

/// How the end of a body is recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BodyFraming {
    /// There is no body.
    Empty,
    /// It has this many bytes.
    Length(u64),
    /// The body uses the chunked transfer coding.
    Chunked,
    /// The body ends when the connection closes. Only for answers: with a request, the server could not tell whether
    /// the body is complete.
    UntilClose,
}

impl BodyFraming {
    /// The length of the body in bytes, if it is known in advance.
    #[must_use]
    pub const fn length_bytes(self) -> Option<u64> {
        match self {
            Self::Empty => Some(0),
            Self::Length(bytes) => Some(bytes),
            Self::Chunked | Self::UntilClose => None,
        }
    }
}

/// Why a body could not be read to its end. The connection cannot be used again.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The peer closed the connection before the end of the body.
    #[error("the body is incomplete: the peer closed the connection before its end")]
    CutShort,
    /// The body does not follow the chunked coding that its head announced.
    #[error("the body is invalid: {0}")]
    Chunk(#[from] ChunkError),
    /// The body exceeds the size limit.
    #[error("the body is too large: the limit is {bytes_max} bytes")]
    TooLarge {
        /// The limit.
        bytes_max: u64,
    },
    /// The peer sent nothing for too long.
    #[error("the body is incomplete: the peer sent nothing for {limit_ms} ms")]
    Stalled {
        /// The time limit.
        limit_ms: u128,
    },
    /// The peer sends so slowly that the body would occupy memory and a connection for ever.
    #[error("the body arrives too slowly: {received_bytes} bytes in {waited_ms} ms")]
    TooSlow {
        /// How many bytes came in the last measuring period.
        received_bytes: u64,
        /// How long the reader waited for them.
        waited_ms: u128,
    },
    /// The server has ended the request, because it needs the place for another client.
    #[error("the server is busy, and this client has more than its share of the requests; send fewer at a time")]
    Displaced,
    /// The server has ended the request, because its key is no longer valid.
    #[error("the access key was disabled or deleted during the request")]
    Revoked,
    /// The connection failed.
    #[error("the connection failed while the body was being read: {0}")]
    Io(#[from] io::Error),
}

#[derive(Debug)]
enum Remaining {
    Nothing,
    Bytes(u64),
    Chunks(ChunkedDecoder),
    All,
}

/// Reads one body from a connection: first the part that is already in the connection's buffer, then the rest from the
/// stream. While the buffer is empty, bytes are read directly into the caller's memory.
#[derive(Debug)]
pub struct BodyReader {
    remaining: Remaining,
}

impl BodyReader {
    /// Creates a reader for a body that begins right after the head.
    #[must_use]
    pub const fn new(framing: BodyFraming) -> Self {
        let remaining = match framing {
            BodyFraming::Empty | BodyFraming::Length(0) => Remaining::Nothing,
            BodyFraming::Length(bytes) => Remaining::Bytes(bytes),
            BodyFraming::Chunked => Remaining::Chunks(ChunkedDecoder::new()),
            BodyFraming::UntilClose => Remaining::All,
        };
        Self { remaining }
    }

    /// Whether the body was read to its end. The next byte on the connection then belongs to the next message.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        match &self.remaining {
            Remaining::Nothing => true,
            Remaining::Bytes(_) | Remaining::All => false,
            Remaining::Chunks(decoder) => decoder.is_at_end(),
        }
    }

    /// The value of a trailer field behind a chunked body that was read to its end.
    #[must_use]
    pub fn trailer(&self, name: &str) -> Option<&str> {
        match &self.remaining {
            Remaining::Chunks(decoder) => decoder.trailer(name),
            Remaining::Nothing | Remaining::Bytes(_) | Remaining::All => None,
        }
    }

    /// How many bytes are still to come, if that is known.
    #[must_use]
    pub const fn remaining_bytes(&self) -> Option<u64> {
        match &self.remaining {
            Remaining::Nothing => Some(0),
            Remaining::Bytes(bytes) => Some(*bytes),
            Remaining::All => None,
            Remaining::Chunks(decoder) => {
                if decoder.is_at_end() {
                    Some(0)
                } else {
                    None
                }
            }
        }
    }

    /// Returns the part of the body that is already in the buffer, without copying. Returns nothing for a chunked body.
    /// Call [`BodyReader::consume`] for the bytes that you have used.
    pub(crate) fn arrived<'b>(&self, buffer: &'b ReadBuffer) -> &'b [u8] {
        let arrived = buffer.unread();
        match &self.remaining {
            Remaining::Nothing | Remaining::Chunks(_) => &[],
            Remaining::Bytes(left) => arrived.get(..usize::try_from(*left).unwrap_or(usize::MAX)).unwrap_or(arrived),
            Remaining::All => arrived,
        }
    }

    /// Marks the first `count` bytes that [`BodyReader::arrived`] returned as read.
    pub(crate) fn consume(&mut self, buffer: &mut ReadBuffer, count: usize) {
        buffer.consume(count);
        self.note_read(count);
    }

    /// Reads the next available bytes into `into`. Returns 0 only at the end of the body, or if `into` is empty.
    /// Cancel-safe: no received byte is lost. There is no time limit here.
    ///
    /// # Errors
    /// [`BodyError::CutShort`], [`BodyError::Chunk`] and [`BodyError::Io`].
    pub async fn read<S: AsyncRead + Unpin>(
        &mut self,
        stream: &mut S,
        buffer: &mut ReadBuffer,
        into: &mut [u8],
    ) -> Result<usize, BodyError> {
        if into.is_empty() {
            return Ok(0);
        }
        match &mut self.remaining {
            Remaining::Nothing => Ok(0),
            Remaining::Bytes(left) => {
                let into = first_bytes(into, *left);
                let count = if buffer.is_empty() { stream.read(into).await? } else { buffer.take_into(into) };
                if count == 0 {
                    return Err(BodyError::CutShort);
                }
                self.note_read(count);
                Ok(count)
            }
            Remaining::Chunks(decoder) => read_chunked(decoder, stream, buffer, into).await,
            Remaining::All => {
                let count = if buffer.is_empty() { stream.read(into).await? } else { buffer.take_into(into) };
                if count == 0 {
                    self.remaining = Remaining::Nothing;
                }
                Ok(count)
            }
        }
    }

    /// Records that `count` bytes were read, if the length of the body is known.
    fn note_read(&mut self, count: usize) {
        if let Remaining::Bytes(left) = &mut self.remaining {
            *left = left.saturating_sub(count as u64);
            if *left == 0 {
                self.remaining = Remaining::Nothing;
            }
        }
    }
}

async fn read_chunked<S: AsyncRead + Unpin>(
    decoder: &mut ChunkedDecoder,
    stream: &mut S,
    buffer: &mut ReadBuffer,
    into: &mut [u8],
) -> Result<usize, BodyError> {
    loop {
        let (used, step) = decoder.advance(buffer.unread())?;
        buffer.consume(used);
        match step {
            ChunkStep::End => return Ok(0),
            ChunkStep::More => {
                if buffer.fill(stream).await? == 0 {
                    return Err(BodyError::CutShort);
                }
            }
            ChunkStep::Data { bytes } => {
                let into = first_bytes(into, bytes);
                let count =
                    if buffer.is_empty() { read_past(stream, buffer, into).await? } else { buffer.take_into(into) };
                if count == 0 {
                    return Err(BodyError::CutShort);
                }
                decoder.moved(count as u64);
                return Ok(count);
            }
        }
    }
}

/// Fills `into`, and puts the bytes that follow into the buffer, with one system call. Otherwise reading the size of
/// the next chunk would cost a second one.
async fn read_past<S: AsyncRead + Unpin>(
    stream: &mut S,
    buffer: &mut ReadBuffer,
    into: &mut [u8],
) -> io::Result<usize> {
    let wanted = into.len();
    let room = buffer.room()?;
    let count = stream.read_vectored(&mut [IoSliceMut::new(into), IoSliceMut::new(room)]).await?;
    buffer.received(count.saturating_sub(wanted));
    Ok(count.min(wanted))
}

fn first_bytes(into: &mut [u8], bytes: u64) -> &mut [u8] {
    let count = usize::try_from(bytes).unwrap_or(usize::MAX).min(into.len());
    into.get_mut(..count).unwrap_or(&mut [])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a body from a stream that returns at most `chunk` bytes per read. The first chunk is already in the
    /// buffer.
    fn read_all(
        framing: BodyFraming,
        bytes: &[u8],
        chunk: usize,
        into: usize,
    ) -> Result<(Vec<u8>, Vec<u8>), BodyError> {
        smol::block_on(async {
            let mut buffer = ReadBuffer::new(4096);
            let mut stream = Box::pin(futures::TryStreamExt::into_async_read(futures::stream::iter(
                bytes.chunks(chunk).map(Ok::<_, io::Error>),
            )));
            buffer.fill(&mut stream).await?;
            let (mut reader, mut body) = (BodyReader::new(framing), Vec::new());
            loop {
                let mut into = vec![0; into];
                let count = reader.read(&mut stream, &mut buffer, &mut into).await?;
                if count == 0 {
                    break;
                }
                body.extend_from_slice(&into[..count]);
            }
            assert!(reader.is_complete());
            let mut rest = buffer.unread().to_vec();
            stream.read_to_end(&mut rest).await?;
            Ok((body, rest))
        })
    }

    #[test]
    fn each_framing_ends_where_it_says_and_leaves_the_rest() {
        for (framing, bytes, body, rest) in [
            (BodyFraming::Empty, &b"next"[..], &b""[..], &b"next"[..]),
            (BodyFraming::Length(0), b"next", b"", b"next"),
            (BodyFraming::Length(4), b"bodynext", b"body", b"next"),
            (BodyFraming::Chunked, b"3\r\nbod\r\n1\r\ny\r\n0\r\n\r\nnext", b"body", b"next"),
            (BodyFraming::UntilClose, b"bodynext", b"bodynext", b""),
        ] {
            for (chunk, into) in [(1, 1), (1, 100), (3, 2), (7, 3), (100, 1), (100, 100)] {
                let got = read_all(framing, bytes, chunk, into).unwrap();
                assert_eq!(got, (body.to_vec(), rest.to_vec()), "{framing:?} in pieces of {chunk}");
            }
        }
    }

    #[test]
    fn a_body_cut_short_is_an_error() {
        for (framing, bytes) in [
            (BodyFraming::Length(9), &b"body"[..]),
            (BodyFraming::Chunked, b"9\r\nbody"),
            (BodyFraming::Chunked, b"4\r\nbody"),
            (BodyFraming::Chunked, b"4\r\nbody\r\n"),
            (BodyFraming::Chunked, b"4\r\nbody\r\n0\r\n"),
        ] {
            assert!(matches!(read_all(framing, bytes, 3, 10), Err(BodyError::CutShort)), "{framing:?}");
        }
    }
}
