//! Parses an HTTP response while it arrives, and verifies its body without storing it.
//!
//! The head and the chunked encoding are read by the parsers of Lode's own HTTP client.

use lode_smol::http::body::BodyFraming;
use lode_smol::http::chunked::{ChunkStep, ChunkedDecoder};
use lode_smol::http::client::AnswerFrame;

use super::content::Content;
use super::error::{Failed, FailureKind};

/// How many bytes of an error response are kept.
const MAX_ERROR_BODY_BYTES: usize = 1024;

/// If at least this many bytes are left that we need not check, it is worth having the kernel discard them.
const MIN_DISCARD_BYTES: u64 = 64 * 1024;

/// What to do with the body of a successful response.
#[derive(Debug, Clone, Copy)]
pub(super) enum BodyHandling<'p> {
    /// Compare it with this content.
    Compare(Content<'p>),
    /// Compare only its length with that of this content.
    CheckLength(Content<'p>),
    /// Keep it.
    Keep,
    /// Ignore it, and keep the entity tag from the head.
    KeepEtag,
    /// Ignore it.
    Ignore,
}

/// Parses one response.
#[derive(Debug)]
pub(super) struct ResponseParser<'p> {
    handling: BodyHandling<'p>,
    /// The beginning of an incomplete head.
    partial_head: Vec<u8>,
    status: u16,
    keep_alive: bool,
    expecting: Expecting,
    /// How many bytes of the body have arrived.
    body_bytes: u64,
    kept: Vec<u8>,
}

/// The next part of the response.
#[derive(Debug)]
enum Expecting {
    Head,
    Bytes(u64),
    Chunks(ChunkedDecoder),
    UntilClose,
}

/// A complete response.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Response {
    pub(super) status: u16,
    /// Whether the connection can be reused.
    pub(super) keep_alive: bool,
    pub(super) body_bytes: u64,
    /// The beginning of an error's body, or else what the [`BodyHandling`] asked to keep.
    pub(super) kept: Vec<u8>,
}

impl<'p> ResponseParser<'p> {
    pub(super) const fn new(handling: BodyHandling<'p>) -> Self {
        Self {
            handling,
            partial_head: Vec::new(),
            status: 0,
            keep_alive: false,
            expecting: Expecting::Head,
            body_bytes: 0,
            kept: Vec::new(),
        }
    }

    /// Processes received bytes; an empty slice means that the peer has closed the connection. Returns the response once
    /// it is complete.
    ///
    /// # Errors
    /// If the response is malformed or incomplete, or its body is not the expected one.
    pub(super) fn take(&mut self, bytes: &[u8]) -> Result<Option<Response>, Failed> {
        if bytes.is_empty() {
            return self.on_close();
        }
        if !matches!(self.expecting, Expecting::Head) {
            return self.take_body(bytes);
        }
        if self.partial_head.is_empty() {
            return self.take_head(bytes);
        }
        let mut whole = std::mem::take(&mut self.partial_head);
        whole.extend_from_slice(bytes);
        self.take_head(&whole)
    }

    /// How many of the next bytes need not be checked. 0 if there are too few to be worth discarding in the kernel.
    pub(super) fn discardable_bytes(&self) -> u64 {
        match (&self.expecting, self.handling) {
            (Expecting::Bytes(left), BodyHandling::CheckLength(_) | BodyHandling::Ignore)
                if self.is_success() && *left >= MIN_DISCARD_BYTES =>
            {
                *left
            }
            (Expecting::Head | Expecting::Bytes(_) | Expecting::Chunks(_) | Expecting::UntilClose, _) => 0,
        }
    }

    /// Counts `count` bytes that were discarded in the kernel. 0 means that the peer has closed the connection.
    ///
    /// # Errors
    /// Like [`ResponseParser::take`].
    pub(super) fn skip(&mut self, count: usize) -> Result<Option<Response>, Failed> {
        if count == 0 {
            return self.on_close();
        }
        self.body_bytes += count as u64;
        if let Expecting::Bytes(left) = &mut self.expecting {
            *left = left.saturating_sub(count as u64);
        }
        self.take_body(&[])
    }

    fn take_head(&mut self, mut bytes: &[u8]) -> Result<Option<Response>, Failed> {
        loop {
            let found =
                AnswerFrame::read(bytes, false).map_err(|error| FailureKind::Malformed.because(error.to_string()))?;
            let Some((head, end)) = found else {
                self.partial_head = bytes.to_vec();
                return Ok(None);
            };
            let whole_head = bytes.get(..end).unwrap_or_default();
            bytes = bytes.get(end..).unwrap_or_default();
            // An interim response, such as 100 Continue, is followed by the real one.
            if head.status < 200 {
                continue;
            }
            self.status = head.status;
            self.keep_alive = head.keep_alive;
            if matches!(self.handling, BodyHandling::KeepEtag) && self.is_success() {
                self.kept = find_etag(whole_head);
            }
            self.expecting = match head.body {
                BodyFraming::Empty => Expecting::Bytes(0),
                BodyFraming::Length(length) => Expecting::Bytes(length),
                BodyFraming::Chunked => Expecting::Chunks(ChunkedDecoder::new()),
                BodyFraming::UntilClose => Expecting::UntilClose,
            };
            return self.take_body(bytes);
        }
    }

    fn take_body(&mut self, mut bytes: &[u8]) -> Result<Option<Response>, Failed> {
        loop {
            let expected_bytes = match &mut self.expecting {
                Expecting::Head | Expecting::UntilClose => u64::MAX,
                Expecting::Bytes(0) => return self.finish(bytes),
                Expecting::Bytes(left) => *left,
                Expecting::Chunks(decoder) => {
                    let step = decoder.advance(bytes);
                    let (used, step) = step.map_err(|error| FailureKind::Malformed.because(error.to_string()))?;
                    bytes = bytes.get(used..).unwrap_or_default();
                    match step {
                        ChunkStep::More => return Ok(None),
                        ChunkStep::Data { bytes } => bytes,
                        ChunkStep::End => return self.finish(bytes),
                    }
                }
            };
            let count = usize::try_from(expected_bytes).unwrap_or(usize::MAX).min(bytes.len());
            if count == 0 {
                return Ok(None);
            }
            let (data, after) = bytes.split_at(count);
            self.inspect_body(data)?;
            match &mut self.expecting {
                Expecting::Head | Expecting::UntilClose => {}
                Expecting::Bytes(left) => *left -= count as u64,
                Expecting::Chunks(decoder) => decoder.moved(count as u64),
            }
            bytes = after;
        }
    }

    fn inspect_body(&mut self, data: &[u8]) -> Result<(), Failed> {
        let at = self.body_bytes;
        self.body_bytes += data.len() as u64;
        if !self.is_success() {
            let room = MAX_ERROR_BODY_BYTES.saturating_sub(self.kept.len()).min(data.len());
            self.kept.extend_from_slice(data.get(..room).unwrap_or_default());
            return Ok(());
        }
        match self.handling {
            BodyHandling::Compare(content) if content.size_bytes() < self.body_bytes => Err(self.wrong_length(content)),
            BodyHandling::Compare(content) if !content.matches(at, data) => {
                Err(FailureKind::WrongContent.because(format!("within {} bytes from byte {at} on", data.len())))
            }
            BodyHandling::Keep => {
                self.kept.extend_from_slice(data);
                Ok(())
            }
            BodyHandling::Compare(_) | BodyHandling::CheckLength(_) | BodyHandling::Ignore | BodyHandling::KeepEtag => {
                Ok(())
            }
        }
    }

    const fn is_success(&self) -> bool {
        self.status < 300
    }

    fn on_close(&mut self) -> Result<Option<Response>, Failed> {
        match self.expecting {
            Expecting::UntilClose => self.finish(&[]),
            Expecting::Head if self.partial_head.is_empty() => {
                Err(FailureKind::Lost.because("the server closed the connection before it answered"))
            }
            Expecting::Head | Expecting::Bytes(_) | Expecting::Chunks(_) => Err(FailureKind::Lost
                .because(format!("the server closed the connection after {} bytes of the body", self.body_bytes))),
        }
    }

    /// Completes the response. `after` holds the bytes that were received after its end.
    fn finish(&mut self, after: &[u8]) -> Result<Option<Response>, Failed> {
        match self.handling {
            BodyHandling::Compare(content) | BodyHandling::CheckLength(content)
                if self.is_success() && content.size_bytes() != self.body_bytes =>
            {
                return Err(self.wrong_length(content));
            }
            BodyHandling::Compare(_)
            | BodyHandling::CheckLength(_)
            | BodyHandling::Keep
            | BodyHandling::Ignore
            | BodyHandling::KeepEtag => {}
        }
        if !after.is_empty() {
            return Err(FailureKind::Malformed.because("there is data after the end of the answer"));
        }
        let keep_alive = self.keep_alive && !matches!(self.expecting, Expecting::UntilClose);
        let kept = std::mem::take(&mut self.kept);
        Ok(Some(Response { status: self.status, keep_alive, body_bytes: self.body_bytes, kept }))
    }

    fn wrong_length(&self, content: Content<'_>) -> Failed {
        let received = self.body_bytes;
        let stored = content.size_bytes();
        FailureKind::WrongLength.because(format!("received {received} bytes, but the object has {stored}"))
    }
}

/// The value of the header `ETag`. Empty if there is none.
fn find_etag(head: &[u8]) -> Vec<u8> {
    const ETAG: &[u8] = b"etag:";
    let fields = head.split(|byte| *byte == b'\n').filter_map(|line| line.split_at_checked(ETAG.len()));
    let mut tags = fields.filter(|(name, _)| name.eq_ignore_ascii_case(ETAG));
    tags.next().map(|(_, value)| value.trim_ascii().to_vec()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::super::content::Pattern;
    use super::*;

    /// Feeds the bytes in chunks, and then the end of the connection.
    fn read(handling: BodyHandling<'_>, bytes: &[u8], chunk: usize) -> Result<Response, Failed> {
        let mut parser = ResponseParser::new(handling);
        for chunk in bytes.chunks(chunk) {
            if let Some(response) = parser.take(chunk)? {
                return Ok(response);
            }
        }
        parser.take(&[]).map(|response| response.expect("the end of the connection ends it"))
    }

    #[test]
    fn every_framing_is_understood_however_it_is_cut() {
        let pattern = Pattern::new("x");
        let content = pattern.content(0, 5);
        let body = content.chunk(0);
        let with = |head: &str, before: &[u8], after: &[u8]| {
            [b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n", head.as_bytes(), before, body, after].concat()
        };
        for (bytes, keep_alive) in [
            (with("Content-Length: 5\r\n\r\n", b"", b""), true),
            (with("Connection: close\r\nContent-Length: 5\r\n\r\n", b"", b""), false),
            (with("Transfer-Encoding: chunked\r\n\r\n", b"5\r\n", b"\r\n0\r\n\r\n"), true),
            (with("\r\n", b"", b""), false),
        ] {
            for chunk in [1, 3, bytes.len()] {
                let response = read(BodyHandling::Compare(content), &bytes, chunk).unwrap();
                assert_eq!((response.status, response.body_bytes, response.keep_alive), (200, 5, keep_alive));
            }
        }
    }

    #[test]
    fn what_is_not_what_was_stored_is_told_by_its_kind() {
        let pattern = Pattern::new("x");
        let content = pattern.content(0, 5);
        for (bytes, error) in [
            (&b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n\0\0\0\0\0"[..], FailureKind::WrongContent),
            (b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n\0\0\0\0\0\0", FailureKind::WrongLength),
            (b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", FailureKind::WrongLength),
            (b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n", FailureKind::Lost),
            (b"HTTP/1.1 200 OK\r\nContent-Le", FailureKind::Lost),
            (b"SSH-2.0\r\n\r\n", FailureKind::Malformed),
        ] {
            let failed = read(BodyHandling::Compare(content), bytes, bytes.len()).unwrap_err();
            assert_eq!(failed.kind, error, "{}", bytes.escape_ascii());
        }
        assert!(
            read(BodyHandling::CheckLength(content), b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n\0\0\0\0\0", 9)
                .is_ok()
        );
    }

    #[test]
    fn a_large_body_that_nobody_looks_at_need_not_be_seen() {
        let pattern = Pattern::new("x");
        let mut parser = ResponseParser::new(BodyHandling::CheckLength(pattern.content(0, 100_000)));
        assert_eq!(parser.take(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\nabc"), Ok(None));
        assert_eq!((parser.discardable_bytes(), parser.skip(60_000)), (99_997, Ok(None)));
        assert_eq!(parser.discardable_bytes(), 0);
        let response = parser.take(&[0; 39_997]).unwrap().unwrap();
        assert_eq!((response.body_bytes, response.keep_alive), (100_000, true));
    }

    #[test]
    fn the_entity_tag_is_kept_without_the_body() {
        let bytes = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\netag: \"a-1\"\r\n\r\nhi";
        assert_eq!(read(BodyHandling::KeepEtag, bytes, 7).unwrap().kept, b"\"a-1\"");
    }

    #[test]
    fn a_refusal_is_kept_and_its_body_is_no_object() {
        let pattern = Pattern::new("x");
        let bytes = b"HTTP/1.1 503 No\r\nContent-Length: 4\r\n\r\nbusy";
        let response = read(BodyHandling::Compare(pattern.content(0, 5)), bytes, 100).unwrap();
        assert_eq!((response.status, &*response.kept), (503, &b"busy"[..]));
    }
}
