//! Bodies in `aws-chunked` encoding, with or without signatures, and with or without checksums at the end.
//!
//! ```text
//! 10000;chunk-signature=ad80…\r\n  65,536 bytes \r\n        signatures only in signed bodies
//! 0;chunk-signature=b6c6…\r\n
//! x-amz-checksum-crc32c:sOO8/Q==\r\n                        only where a trailer was announced
//! x-amz-trailer-signature:63bd…\r\n                         only in signed bodies
//! \r\n
//! ```
//!
//! This encoding is inside the HTTP framing, which uses a length or chunks of its own. Clients write the trailer
//! differently: some end the checksum line with `\n` only. Some send one empty line too many, before the signature or
//! at the end, or no empty line at all.

use alloc::string::String;
use alloc::vec::Vec;

use sha2::{Digest as _, Sha256};

use super::checksum::{ChecksumAlgorithm, RequestedChecksum, S3Checksum};
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::signature::{ChunkSigner, Chunks};

/// The maximum length of the line before a chunk. 16 digits and a signature take 97 bytes.
const CHUNK_LINE_BYTES_MAX: usize = 256;

/// The maximum length of a trailer line.
const TRAILER_LINE_BYTES_MAX: usize = 1024;

/// The maximum number of trailer lines. S3 uses one checksum and its signature.
const TRAILER_LINES_MAX: usize = 16;

/// Decodes a body as it arrives, and returns its content without copying.
///
/// Content is returned before its signature has been checked. Do not use it until [`finish`](Self::finish) has
/// confirmed that the body is complete.
///
/// | state | input | next |
/// |---|---|---|
/// | `Line` | a size above zero | `Content` |
/// | `Line` | the size zero | `Trailer` |
/// | `Content` | that many bytes | `LineEnd` |
/// | `LineEnd` | `\r\n` and a valid signature | `Line` |
/// | `Trailer` | a checksum | `Trailer` |
/// | `Trailer` | a valid signature of the trailer | `End` |
/// | `Trailer` | an empty line | `End`; `Trailer` while the signature is missing |
/// | `End` | up to two empty lines | `End` |
#[derive(Debug)]
pub struct ChunkedBody {
    state: State,
    /// The beginning of a line that has not arrived completely.
    line: Vec<u8>,
    signer: Option<alloc::boxed::Box<ChunkSigner>>,
    /// The hash of the current chunk, if chunks are signed.
    hash: Sha256,
    signature: [u8; 32],
    announced: Option<ChecksumAlgorithm>,
    trailer: Trailer,
    /// The length of the content according to the request, followed by the number of content bytes received.
    declared_bytes: u64,
    received_bytes: u64,
    /// The number of empty lines after the end.
    lines_behind: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Line,
    Content { left: u64 },
    LineEnd,
    Trailer,
    End,
}

#[derive(Debug, Default)]
struct Trailer {
    lines: usize,
    /// The hash of the signed lines.
    hash: Sha256,
    checksum: Option<S3Checksum>,
    /// Whether the trailer may contain headers.
    is_expected: bool,
}

impl ChunkedBody {
    /// Starts to decode a body with chunks of this kind.
    ///
    /// # Errors
    /// If the request head does not give the length of the content, or announces a checksum with an unsupported
    /// algorithm.
    pub fn new(head: &RequestHead<'_>, chunks: Chunks) -> Result<Self, S3Error> {
        let Some(declared) = head.header("x-amz-decoded-content-length")? else {
            let message = "You must provide the x-amz-decoded-content-length HTTP header.";
            return Err(S3Error::new(ErrorCode::MissingContentLength).with_message(message));
        };
        let declared_bytes = declared.parse().ok().filter(|_| declared.bytes().all(|byte| byte.is_ascii_digit()));
        let announced = match RequestedChecksum::read(head)? {
            Some(RequestedChecksum::Trailing(algorithm)) => Some(algorithm),
            Some(RequestedChecksum::Known(_)) | None => None,
        };
        Ok(Self {
            state: State::Line,
            line: Vec::new(),
            signer: chunks.signer,
            hash: Sha256::new(),
            signature: [0; 32],
            announced,
            trailer: Trailer { is_expected: chunks.trailer, ..Trailer::default() },
            declared_bytes: declared_bytes.ok_or_else(|| {
                S3Error::argument("x-amz-decoded-content-length", declared, "The length must be a number of bytes.")
            })?,
            received_bytes: 0,
            lines_behind: 0,
        })
    }

    /// The length of the content without the chunk lines.
    #[must_use]
    pub const fn content_bytes(&self) -> u64 {
        self.declared_bytes
    }

    /// Returns the next piece of content from `input` and advances `input` past it; `None` when all of `input` has been
    /// read.
    ///
    /// # Errors
    /// If the body is malformed, a signature is wrong, or there is more content than declared. The body must then be
    /// discarded.
    pub fn next<'a>(&mut self, input: &mut &'a [u8]) -> Result<Option<&'a [u8]>, S3Error> {
        while !input.is_empty() {
            match self.state {
                State::Content { left } => {
                    let count = usize::try_from(left).unwrap_or(usize::MAX).min(input.len());
                    let (content, rest) = input.split_at(count);
                    *input = rest;
                    if self.signer.is_some() {
                        self.hash.update(content);
                    }
                    let left = left - count as u64;
                    self.state = if left == 0 { State::LineEnd } else { State::Content { left } };
                    return Ok(Some(content));
                }
                State::Line | State::LineEnd | State::Trailer | State::End => {
                    let Some(line) = self.take_line(input)? else { break };
                    self.read_line(&line)?;
                }
            }
        }
        Ok(None)
    }

    /// Call this when the body has ended. Returns the checksum from the trailer, if any.
    ///
    /// # Errors
    /// If the end of the body is missing, or an announced checksum is missing.
    pub fn finish(self) -> Result<Option<S3Checksum>, S3Error> {
        if self.state != State::End || !self.line.is_empty() || self.received_bytes != self.declared_bytes {
            return Err(S3Error::new(ErrorCode::IncompleteBody));
        }
        match (self.announced, self.trailer.checksum) {
            (Some(announced), Some(checksum)) if checksum.algorithm() == announced => Ok(Some(checksum)),
            (None, None) => Ok(None),
            (Some(_) | None, _) => {
                Err(malformed("The trailer must contain the checksum that x-amz-trailer announces."))
            }
        }
    }

    /// The current line without its line break, once `input` contains its end.
    fn take_line(&mut self, input: &mut &[u8]) -> Result<Option<Vec<u8>>, S3Error> {
        let (now, has_end) = match input.iter().position(|&byte| byte == b'\n') {
            Some(at) => (at + 1, true),
            None => (input.len(), false),
        };
        let bytes_max = match self.state {
            State::Line => CHUNK_LINE_BYTES_MAX,
            State::Trailer => TRAILER_LINE_BYTES_MAX,
            State::Content { .. } | State::LineEnd | State::End => 2,
        };
        if self.line.len() + now > bytes_max {
            return Err(malformed("A line between the chunks is too long."));
        }
        let (line, rest) = input.split_at(now);
        *input = rest;
        self.line.extend_from_slice(line);
        if !has_end {
            return Ok(None);
        }
        let mut line = core::mem::take(&mut self.line);
        line.pop();
        match line.pop_if(|last| *last == b'\r') {
            None if self.state != State::Trailer => Err(malformed("A line between the chunks must end with CR LF.")),
            _ => Ok(Some(line)),
        }
    }

    fn read_line(&mut self, line: &[u8]) -> Result<(), S3Error> {
        match self.state {
            State::Line => self.begin_chunk(line),
            State::LineEnd if line.is_empty() => {
                self.state = State::Line;
                self.check_signature()
            }
            State::LineEnd => Err(malformed("A chunk is longer than its announced size.")),
            State::Trailer => self.read_trailer(line),
            State::End if line.is_empty() && self.lines_behind < 2 => {
                self.lines_behind += 1;
                Ok(())
            }
            State::End | State::Content { .. } => Err(malformed("There is data after the last chunk.")),
        }
    }

    fn begin_chunk(&mut self, line: &[u8]) -> Result<(), S3Error> {
        let line = str::from_utf8(line).unwrap_or_default();
        let (size, extension) = line.split_once(';').unwrap_or((line, ""));
        let is_size = (1..=16).contains(&size.len()) && size.bytes().all(|byte| byte.is_ascii_hexdigit());
        let left = u64::from_str_radix(size, 16).ok().filter(|_| is_size);
        let left = left.ok_or_else(|| malformed("A chunk must begin with its size in hexadecimal digits."))?;
        if self.signer.is_some() {
            let signature = extension.strip_prefix("chunk-signature=").and_then(crate::base::hex::read);
            self.signature = signature.ok_or_else(|| malformed("Each chunk must have a chunk-signature."))?;
        }
        self.received_bytes = self.received_bytes.saturating_add(left);
        if self.received_bytes > self.declared_bytes {
            return Err(malformed("The body is longer than x-amz-decoded-content-length says."));
        }
        if left > 0 {
            self.state = State::Content { left };
            return Ok(());
        }
        self.state = State::Trailer;
        self.check_signature()
    }

    fn check_signature(&mut self) -> Result<(), S3Error> {
        let Some(signer) = &mut self.signer else { return Ok(()) };
        let content = self.hash.finalize_reset().into();
        if signer.verify_chunk(content, self.signature) { Ok(()) } else { Err(wrong_signature()) }
    }

    fn read_trailer(&mut self, line: &[u8]) -> Result<(), S3Error> {
        self.trailer.lines += 1;
        if self.trailer.lines > TRAILER_LINES_MAX {
            return Err(too_many());
        }
        if line.is_empty() {
            let needs_signature = self.signer.is_some() && self.trailer.is_expected;
            self.state = if needs_signature { State::Trailer } else { State::End };
            return Ok(());
        }
        let text = str::from_utf8(line).ok().and_then(|line| line.split_once(':'));
        let Some((name, value)) = text.filter(|_| self.trailer.is_expected) else {
            return Err(malformed("A line after the last chunk is not a header."));
        };
        let (name, value) = (name.trim().to_ascii_lowercase(), value.trim());
        if name == "x-amz-trailer-signature" {
            return self.check_trailer(value);
        }
        for part in [name.as_str(), ":", value, "\n"] {
            self.trailer.hash.update(part);
        }
        let Some(algorithm) = ChecksumAlgorithm::ALL.into_iter().find(|algorithm| algorithm.header() == name) else {
            return Ok(());
        };
        match self.trailer.checksum.replace(S3Checksum::read(algorithm, value)?) {
            None => Ok(()),
            Some(_) => Err(too_many()),
        }
    }

    fn check_trailer(&mut self, signature: &str) -> Result<(), S3Error> {
        let Some(signer) = &mut self.signer else { return Ok(()) };
        let lines = self.trailer.hash.clone().finalize().into();
        let signature = crate::base::hex::read(signature).ok_or_else(wrong_signature)?;
        self.state = State::End;
        if signer.verify_trailer(lines, signature) { Ok(()) } else { Err(wrong_signature()) }
    }
}

fn malformed(message: &'static str) -> S3Error {
    S3Error::new(ErrorCode::InvalidRequest).with_message(message)
}

fn too_many() -> S3Error {
    malformed("There are too many headers after the last chunk.")
}

fn wrong_signature() -> S3Error {
    let message = String::from("The signature of a chunk does not match the one that the server calculates.");
    S3Error::new(ErrorCode::SignatureDoesNotMatch).with_message(message)
}

#[cfg(test)]
mod tests;
