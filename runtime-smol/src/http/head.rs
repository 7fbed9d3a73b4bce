//! Finds the end of a message head, for requests and answers. Size and number of lines are limited. Anything that two
//! parsers could interpret differently is refused: bare line feeds, folded lines, control bytes.

use std::io;
use std::ops::Range;

use futures::{AsyncRead, AsyncReadExt as _};

/// Limits for one head.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeadLimits {
    /// The maximum size of a head in bytes, including the empty line at its end. Default 16 KiB.
    pub bytes_max: usize,
    /// The maximum number of header lines, not counting the first line. Default 100.
    pub headers_max: usize,
}

impl Default for HeadLimits {
    fn default() -> Self {
        Self { bytes_max: 16 * 1024, headers_max: 100 }
    }
}

/// The first byte of a connection with TLS.
pub(crate) const TLS_HANDSHAKE: u8 = 0x16;

/// Why the bytes are not a valid head.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HeadError {
    /// A line ends in a line feed without a carriage return.
    #[error("a line of the head ends in a line feed without a carriage return: end each line with CR LF")]
    BareLineFeed,
    /// A carriage return is not followed by a line feed.
    #[error("the head contains a carriage return without a line feed: end each line with CR LF")]
    BareCarriageReturn,
    /// There are too many empty lines before the first line.
    #[error("there are more than {} empty lines before the first line: begin with the first line", BLANK_BYTES_MAX / 2)]
    EmptyLines,
    /// A line begins with white space.
    #[error(
        "a line of the head begins with white space: folded headers are not supported, so write each header on one line"
    )]
    Folded,
    /// The head contains a control byte. The peer may not speak HTTP at all, but for example TLS on a plain port.
    #[error("the head contains the control byte 0x{byte:02x}: send plain HTTP/1.1{}", if *byte == TLS_HANDSHAKE { ", and not HTTPS" } else { "" })]
    ControlByte {
        /// The byte.
        byte: u8,
    },
    /// The first line alone exceeds the size limit.
    #[error("the first line is too long: the limit for the whole head is {bytes_max} bytes")]
    FirstLineTooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// The head exceeds the size limit.
    #[error("the headers are too long: the limit for the whole head is {bytes_max} bytes")]
    TooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// There are too many header lines.
    #[error("there are too many headers: the limit is {headers_max}")]
    TooManyHeaders {
        /// The limit.
        headers_max: usize,
    },
}

/// Searches for the end of a head in bytes that arrive in chunks. It inspects each byte only once, however small the
/// chunks are.
#[derive(Debug, Clone)]
pub struct HeadScanner {
    limits: HeadLimits,
    scanned: usize,
    begin: usize,
    lines: usize,
    line_is_empty: bool,
    after_carriage_return: bool,
}

/// How many bytes of empty lines are skipped before the first line. RFC 9112 asks servers to skip at least one empty
/// line, because some old clients send a line end after their body.
const BLANK_BYTES_MAX: usize = 4;

impl HeadScanner {
    /// Creates a scanner for one head.
    #[must_use]
    pub const fn new(limits: HeadLimits) -> Self {
        Self { limits, scanned: 0, begin: 0, lines: 0, line_is_empty: true, after_carriage_return: false }
    }

    /// Whether the scanner has seen a byte of the head, apart from leading empty lines.
    #[must_use]
    pub const fn has_begun(&self) -> bool {
        self.scanned > self.begin
    }

    /// Continues where the last call stopped. In each call, `unread` must begin at the same byte and may only have
    /// grown at its end. Once the head is complete, returns its range in `unread`, including the empty line at its end.
    ///
    /// # Errors
    /// [`HeadError`] as soon as the bytes cannot be a valid head. The connection cannot be used again.
    pub fn scan(&mut self, unread: &[u8]) -> Result<Option<Range<usize>>, HeadError> {
        let unread = unread.get(..self.limits.bytes_max).unwrap_or(unread);
        while let Some(&byte) = unread.get(self.scanned) {
            if self.after_carriage_return {
                if byte != b'\n' {
                    return Err(HeadError::BareCarriageReturn);
                }
                self.after_carriage_return = false;
                self.scanned += 1;
                if self.end_line()? {
                    return Ok(Some(self.begin..self.scanned));
                }
                continue;
            }
            match byte {
                b'\r' => {
                    self.after_carriage_return = true;
                    self.scanned += 1;
                }
                b'\n' => return Err(HeadError::BareLineFeed),
                b' ' | b'\t' if self.line_is_empty => return Err(HeadError::Folded),
                _ if is_text(byte) => {
                    self.line_is_empty = false;
                    self.scanned += text_bytes(unread.get(self.scanned..).unwrap_or_default());
                }
                _ => return Err(HeadError::ControlByte { byte }),
            }
        }
        if self.scanned >= self.limits.bytes_max { Err(self.too_long()) } else { Ok(None) }
    }

    /// Handles the end of a line. Returns whether this line ends the head.
    fn end_line(&mut self) -> Result<bool, HeadError> {
        if !self.line_is_empty {
            self.lines += 1;
            self.line_is_empty = true;
            let headers_max = self.limits.headers_max;
            return if self.lines > headers_max + 1 {
                Err(HeadError::TooManyHeaders { headers_max })
            } else {
                Ok(false)
            };
        }
        if self.lines == 0 {
            self.begin = self.scanned;
            return if self.begin > BLANK_BYTES_MAX { Err(HeadError::EmptyLines) } else { Ok(false) };
        }
        Ok(true)
    }

    const fn too_long(&self) -> HeadError {
        let bytes_max = self.limits.bytes_max;
        if self.lines == 0 { HeadError::FirstLineTooLong { bytes_max } } else { HeadError::TooLong { bytes_max } }
    }
}

/// Whether the byte may appear within a line, whatever it means there.
const fn is_text(byte: u8) -> bool {
    byte >= 0x20 && byte != 0x7f || byte == b'\t'
}

/// Counts the text bytes before the first other byte. Most of a head is text, so sixteen bytes are checked at a time.
fn text_bytes(bytes: &[u8]) -> usize {
    let (chunks, _) = bytes.as_chunks::<16>();
    let is_all_text =
        |chunk: &&[u8; 16]| chunk.iter().fold(true, |is_text_so_far, &byte| is_text_so_far & is_text(byte));
    let passed = 16 * chunks.iter().take_while(is_all_text).count();
    let rest = bytes.get(passed..).unwrap_or_default();
    passed + rest.iter().position(|&byte| !is_text(byte)).unwrap_or(rest.len())
}

/// Bytes that a connection has received but not used yet: heads, the beginnings of bodies, and the next pipelined
/// message.
#[derive(Debug)]
pub struct ReadBuffer {
    bytes: Vec<u8>,
    start: usize,
    end: usize,
    first_bytes: usize,
    bytes_max: usize,
}

const FIRST_BYTES: usize = 4 * 1024;

impl ReadBuffer {
    /// Creates an empty buffer that may grow to `bytes_max` bytes. `bytes_max` must be at least the size limit of the
    /// heads that are read through it. Memory is only allocated when the buffer is first filled.
    #[must_use]
    pub const fn new(bytes_max: usize) -> Self {
        Self::with_room(FIRST_BYTES, bytes_max)
    }

    /// Like [`ReadBuffer::new`], but first allocates `first_bytes`. For peers whose usual message size is known.
    #[must_use]
    pub const fn with_room(first_bytes: usize, bytes_max: usize) -> Self {
        Self { bytes: Vec::new(), start: 0, end: 0, first_bytes, bytes_max }
    }

    /// The bytes that were received and not consumed.
    #[must_use]
    pub fn unread(&self) -> &[u8] {
        self.bytes.get(self.start..self.end).unwrap_or(&[])
    }

    /// Whether all received bytes were consumed.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.start == self.end
    }

    /// Discards the first `count` unread bytes, or all if there are fewer.
    pub fn consume(&mut self, count: usize) {
        self.start = self.start.saturating_add(count).min(self.end);
        if self.start == self.end {
            (self.start, self.end) = (0, 0);
        }
    }

    /// Moves as many unread bytes as fit into `into`. Returns how many.
    pub fn take_into(&mut self, into: &mut [u8]) -> usize {
        let count = into.len().min(self.end - self.start);
        let unread = self.bytes.get(self.start..self.start + count).unwrap_or(&[]);
        if let Some(into) = into.get_mut(..unread.len()) {
            into.copy_from_slice(unread);
        }
        self.consume(count);
        count
    }

    /// Reads once from the stream and appends to the unread bytes. Returns the number of bytes, or 0 if the peer has
    /// closed its side. Cancel-safe.
    ///
    /// # Errors
    /// Any error of the stream; [`io::ErrorKind::StorageFull`] if the buffer is full.
    pub async fn fill<S: AsyncRead + Unpin>(&mut self, stream: &mut S) -> io::Result<usize> {
        let room = self.room()?;
        let count = stream.read(room).await?;
        self.received(count);
        Ok(count)
    }

    /// The free space after the unread bytes, at least one byte.
    pub(crate) fn room(&mut self) -> io::Result<&mut [u8]> {
        if self.end == self.bytes.len() && self.start > 0 {
            self.bytes.copy_within(self.start..self.end, 0);
            (self.start, self.end) = (0, self.end - self.start);
        }
        if self.end == self.bytes.len() {
            let grown = (self.bytes.len() * 2).max(self.first_bytes).min(self.bytes_max);
            if grown <= self.end {
                return Err(io::Error::new(io::ErrorKind::StorageFull, "the connection's read buffer is full"));
            }
            self.bytes.resize(grown, 0);
        }
        Ok(self.bytes.get_mut(self.end..).unwrap_or(&mut []))
    }

    /// Adds bytes that were received in another way, as many as there is room for. An empty buffer has room for at least
    /// 1 KiB.
    pub(crate) fn add(&mut self, received: &[u8]) {
        if let Ok(room) = self.room() {
            let count = received.len().min(room.len());
            room.iter_mut().zip(received).for_each(|(into, byte)| *into = *byte);
            self.received(count);
        }
    }

    /// Records that `count` bytes were received into [`ReadBuffer::room`].
    pub(crate) fn received(&mut self, count: usize) {
        self.end = self.end.saturating_add(count).min(self.bytes.len());
    }
}

/// Why no head could be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadHeadError {
    /// The received bytes are not a valid head.
    #[error(transparent)]
    Head(#[from] HeadError),
    /// The peer closed the connection in the middle of the head.
    #[error("the peer closed the connection in the middle of a head")]
    CutShort,
    /// The connection failed.
    #[error("the connection failed while a head was being read: {0}")]
    Io(#[from] io::Error),
}

/// Reads until `buffer` contains a whole head, and returns its range in [`ReadBuffer::unread`]. The head stays in the
/// buffer; the caller consumes it. Returns `None` if the peer closed the connection before the first byte. There is no
/// time limit here: run it in a [`Deadline`](super::deadline::Deadline).
///
/// # Errors
/// [`ReadHeadError`]. The connection cannot be used again.
pub async fn read_head<S: AsyncRead + Unpin>(
    stream: &mut S,
    buffer: &mut ReadBuffer,
    limits: HeadLimits,
) -> Result<Option<Range<usize>>, ReadHeadError> {
    let mut scanner = HeadScanner::new(limits);
    loop {
        if let Some(head) = scanner.scan(buffer.unread())? {
            return Ok(Some(head));
        }
        if buffer.fill(stream).await? == 0 {
            return if buffer.is_empty() { Ok(None) } else { Err(ReadHeadError::CutShort) };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan(bytes: &[u8]) -> Result<Option<Range<usize>>, HeadError> {
        HeadScanner::new(HeadLimits { bytes_max: 40, headers_max: 3 }).scan(bytes)
    }

    #[test]
    fn the_end_is_found_at_every_split_and_the_rest_is_left() {
        let bytes = b"\r\nGET / HTTP/1.1\r\nA: b\r\n\r\nrest";
        for split in 0..bytes.len() {
            let mut scanner = HeadScanner::new(HeadLimits::default());
            let first = scanner.scan(&bytes[..split]).unwrap();
            let found = first.or_else(|| scanner.scan(bytes).unwrap());
            assert_eq!(found, Some(2..bytes.len() - 4), "split at {split}");
        }
    }

    #[test]
    fn what_two_parsers_could_read_differently_is_refused() {
        for (bytes, error) in [
            (&b"GET / HTTP/1.1\n"[..], HeadError::BareLineFeed),
            (b"GET / HTTP/1.1\r\nA: b\n", HeadError::BareLineFeed),
            (b"\n", HeadError::BareLineFeed),
            (b"GET /\rx", HeadError::BareCarriageReturn),
            (b"G / HTTP/1.1\r\nA: b\r\n c\r\n\r\n", HeadError::Folded),
            (b"G / HTTP/1.1\r\n A: b\r\n\r\n", HeadError::Folded),
            (b" GET", HeadError::Folded),
            (b"G\0", HeadError::ControlByte { byte: 0 }),
            (b"\x16\x03\x01", HeadError::ControlByte { byte: 0x16 }),
            (b"\r\n\r\n\r\nGET", HeadError::EmptyLines),
            (b"a\r\nb\r\nc\r\nd\r\ne\r\n\r\n", HeadError::TooManyHeaders { headers_max: 3 }),
        ] {
            assert_eq!(scan(bytes), Err(error), "{}", bytes.escape_ascii());
        }
    }

    #[test]
    fn the_bound_holds_with_and_without_an_end() {
        assert_eq!(scan(&[b'a'; 39]), Ok(None));
        assert_eq!(scan(&[b'a'; 40]), Err(HeadError::FirstLineTooLong { bytes_max: 40 }));
        let head = |bytes: usize| [b"a\r\n", &vec![b'b'; bytes - 7][..], b"\r\n\r\n"].concat();
        assert_eq!(scan(&head(40)), Ok(Some(0..40)));
        assert_eq!(scan(&head(41)), Err(HeadError::TooLong { bytes_max: 40 }));
    }

    #[test]
    fn a_buffer_gives_back_in_order_what_it_received_and_stays_bounded() {
        smol::block_on(async {
            let sent: Vec<u8> = (0..=255).cycle().take(20_000).collect();
            let (mut stream, mut buffer, mut got) = (&sent[..], ReadBuffer::new(8192), Vec::new());
            while buffer.fill(&mut stream).await.unwrap() > 0 {
                let mut chunk = [0; 3000];
                let count = buffer.take_into(&mut chunk);
                got.extend_from_slice(&chunk[..count]);
            }
            got.extend_from_slice(buffer.unread());
            assert_eq!(got, sent);
            let (mut endless, mut buffer) = (futures::io::repeat(1), ReadBuffer::new(8192));
            while buffer.unread().len() < 8192 {
                buffer.fill(&mut endless).await.unwrap();
            }
            assert_eq!(buffer.fill(&mut endless).await.unwrap_err().kind(), io::ErrorKind::StorageFull);
        });
    }

    #[test]
    fn a_head_cut_short_is_an_error_and_silence_is_none() {
        smol::block_on(async {
            let mut buffer = ReadBuffer::new(1024);
            let head = read_head(&mut &b""[..], &mut buffer, HeadLimits::default()).await;
            assert!(matches!(head, Ok(None)));
            let head = read_head(&mut &b"GET / HT"[..], &mut buffer, HeadLimits::default()).await;
            assert!(matches!(head, Err(ReadHeadError::CutShort)));
        });
    }
}
