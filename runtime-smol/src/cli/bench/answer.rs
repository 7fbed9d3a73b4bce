//! Parses an answer while it arrives. Framing uses the parsers of Lode's own HTTP client, and the body is compared
//! without storing it.

use lode_smol::http::body::BodyFraming;
use lode_smol::http::chunked::{ChunkStep, ChunkedDecoder};
use lode_smol::http::client::AnswerFrame;

use super::content::Content;
use super::error::{Failed, FailureKind};

/// How many bytes of an error answer are kept.
const REFUSAL_BYTES: usize = 1024;

/// If at least this many bytes are left that we need not check, it is worth having the kernel discard them.
const MANY_BYTES: u64 = 64 * 1024;

/// What to do with the body of a successful answer.
#[derive(Debug, Clone, Copy)]
pub(super) enum Body<'p> {
    /// Compare it with this content.
    Compare(Content<'p>),
    /// Compare only its length with that of this content.
    Measure(Content<'p>),
    /// Keep it.
    Keep,
    /// Ignore it, and keep the entity tag from the head.
    Tag,
    /// Ignore it.
    Ignore,
}

/// An answer that has not arrived completely.
#[derive(Debug)]
pub(super) struct Answer<'p> {
    wanted: Body<'p>,
    /// The beginning of an incomplete head.
    partial: Vec<u8>,
    status: u16,
    keep_alive: bool,
    rest: Rest,
    /// How many bytes of the body have arrived.
    body_bytes: u64,
    kept: Vec<u8>,
}

/// The next part of the answer.
#[derive(Debug)]
enum Rest {
    Head,
    Bytes(u64),
    Chunks(ChunkedDecoder),
    UntilClose,
}

/// A complete answer.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Answered {
    pub(super) status: u16,
    /// Whether the connection can be reused.
    pub(super) keep_alive: bool,
    pub(super) body_bytes: u64,
    pub(super) kept: Vec<u8>,
}

impl<'p> Answer<'p> {
    pub(super) const fn new(wanted: Body<'p>) -> Self {
        Self {
            wanted,
            partial: Vec::new(),
            status: 0,
            keep_alive: false,
            rest: Rest::Head,
            body_bytes: 0,
            kept: Vec::new(),
        }
    }

    /// Processes received bytes; an empty slice means that the peer has closed the connection. Returns the answer once
    /// it is complete.
    ///
    /// # Errors
    /// If the answer is malformed or incomplete, or its body is not the expected one.
    pub(super) fn take(&mut self, bytes: &[u8]) -> Result<Option<Answered>, Failed> {
        if bytes.is_empty() {
            return self.closed();
        }
        if !matches!(self.rest, Rest::Head) {
            return self.take_body(bytes);
        }
        if self.partial.is_empty() {
            return self.take_head(bytes);
        }
        let mut whole = std::mem::take(&mut self.partial);
        whole.extend_from_slice(bytes);
        self.take_head(&whole)
    }

    /// How many of the next bytes need not be checked. 0 if there are too few to be worth discarding in the kernel.
    pub(super) fn ignored_bytes(&self) -> u64 {
        match (&self.rest, self.wanted) {
            (Rest::Bytes(left), Body::Measure(_) | Body::Ignore) if self.is_yes() && *left >= MANY_BYTES => *left,
            (Rest::Head | Rest::Bytes(_) | Rest::Chunks(_) | Rest::UntilClose, _) => 0,
        }
    }

    /// Counts `count` bytes that were discarded in the kernel. 0 means that the peer has closed the connection.
    ///
    /// # Errors
    /// Like [`Answer::take`].
    pub(super) fn skip(&mut self, count: usize) -> Result<Option<Answered>, Failed> {
        if count == 0 {
            return self.closed();
        }
        self.body_bytes += count as u64;
        if let Rest::Bytes(left) = &mut self.rest {
            *left = left.saturating_sub(count as u64);
        }
        self.take_body(&[])
    }

    fn take_head(&mut self, mut bytes: &[u8]) -> Result<Option<Answered>, Failed> {
        loop {
            let found =
                AnswerFrame::read(bytes, false).map_err(|error| FailureKind::Malformed.because(error.to_string()))?;
            let Some((head, end)) = found else {
                self.partial = bytes.to_vec();
                return Ok(None);
            };
            let whole_head = bytes.get(..end).unwrap_or_default();
            bytes = bytes.get(end..).unwrap_or_default();
            if head.status < 200 {
                continue;
            }
            self.status = head.status;
            self.keep_alive = head.keep_alive;
            if let (Body::Tag, true) = (self.wanted, self.is_yes()) {
                self.kept = tag_of(whole_head);
            }
            self.rest = match head.body {
                BodyFraming::Empty => Rest::Bytes(0),
                BodyFraming::Length(length) => Rest::Bytes(length),
                BodyFraming::Chunked => Rest::Chunks(ChunkedDecoder::new()),
                BodyFraming::UntilClose => Rest::UntilClose,
            };
            return self.take_body(bytes);
        }
    }

    fn take_body(&mut self, mut bytes: &[u8]) -> Result<Option<Answered>, Failed> {
        loop {
            let wanted = match &mut self.rest {
                Rest::Head | Rest::UntilClose => u64::MAX,
                Rest::Bytes(0) => return self.end(bytes),
                Rest::Bytes(left) => *left,
                Rest::Chunks(decoder) => {
                    let step = decoder.advance(bytes);
                    let (used, step) = step.map_err(|error| FailureKind::Malformed.because(error.to_string()))?;
                    bytes = bytes.get(used..).unwrap_or_default();
                    match step {
                        ChunkStep::More => return Ok(None),
                        ChunkStep::Data { bytes } => bytes,
                        ChunkStep::End => return self.end(bytes),
                    }
                }
            };
            let count = usize::try_from(wanted).unwrap_or(usize::MAX).min(bytes.len());
            if count == 0 {
                return Ok(None);
            }
            let (data, behind) = bytes.split_at(count);
            self.look_at(data)?;
            match &mut self.rest {
                Rest::Head | Rest::UntilClose => {}
                Rest::Bytes(left) => *left -= count as u64,
                Rest::Chunks(decoder) => decoder.moved(count as u64),
            }
            bytes = behind;
        }
    }

    fn look_at(&mut self, data: &[u8]) -> Result<(), Failed> {
        let at = self.body_bytes;
        self.body_bytes += data.len() as u64;
        if !self.is_yes() {
            let room = REFUSAL_BYTES.saturating_sub(self.kept.len()).min(data.len());
            self.kept.extend_from_slice(data.get(..room).unwrap_or_default());
            return Ok(());
        }
        match self.wanted {
            Body::Compare(content) if content.size_bytes() < self.body_bytes => Err(self.wrong_length(content)),
            Body::Compare(content) if !content.is(at, data) => {
                Err(FailureKind::WrongContent.because(format!("within {} bytes from byte {at} on", data.len())))
            }
            Body::Keep => {
                self.kept.extend_from_slice(data);
                Ok(())
            }
            Body::Compare(_) | Body::Measure(_) | Body::Ignore | Body::Tag => Ok(()),
        }
    }

    const fn is_yes(&self) -> bool {
        self.status < 300
    }

    fn closed(&mut self) -> Result<Option<Answered>, Failed> {
        match self.rest {
            Rest::UntilClose => self.end(&[]),
            Rest::Head if self.partial.is_empty() => {
                Err(FailureKind::Lost.because("the server closed the connection before it answered"))
            }
            Rest::Head | Rest::Bytes(_) | Rest::Chunks(_) => Err(FailureKind::Lost
                .because(format!("the server closed the connection after {} bytes of the body", self.body_bytes))),
        }
    }

    fn end(&mut self, behind: &[u8]) -> Result<Option<Answered>, Failed> {
        match self.wanted {
            Body::Compare(content) | Body::Measure(content)
                if self.is_yes() && content.size_bytes() != self.body_bytes =>
            {
                return Err(self.wrong_length(content));
            }
            Body::Compare(_) | Body::Measure(_) | Body::Keep | Body::Ignore | Body::Tag => {}
        }
        if !behind.is_empty() {
            return Err(FailureKind::Malformed.because("there is data after the end of the answer"));
        }
        let keep_alive = self.keep_alive && !matches!(self.rest, Rest::UntilClose);
        let kept = std::mem::take(&mut self.kept);
        Ok(Some(Answered { status: self.status, keep_alive, body_bytes: self.body_bytes, kept }))
    }

    fn wrong_length(&self, content: Content<'_>) -> Failed {
        let (came, stored) = (self.body_bytes, content.size_bytes());
        FailureKind::WrongLength.because(format!("received {came} bytes, but the object has {stored}"))
    }
}

/// The value of the header `ETag`. Empty if there is none.
fn tag_of(head: &[u8]) -> Vec<u8> {
    let fields = head.split(|byte| *byte == b'\n').filter_map(|line| line.split_at_checked(5));
    let mut tags = fields.filter(|(name, _)| name.eq_ignore_ascii_case(b"etag:"));
    tags.next().map(|(_, value)| value.trim_ascii().to_vec()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::super::content::Pattern;
    use super::*;

    /// Feeds the bytes in chunks, and then the end of the connection.
    fn read(wanted: Body<'_>, bytes: &[u8], chunk: usize) -> Result<Answered, Failed> {
        let mut answer = Answer::new(wanted);
        for chunk in bytes.chunks(chunk) {
            if let Some(answered) = answer.take(chunk)? {
                return Ok(answered);
            }
        }
        answer.take(&[]).map(|answered| answered.expect("the end of the connection ends it"))
    }

    #[test]
    fn every_framing_is_understood_however_it_is_cut() {
        let pattern = Pattern::new("x");
        let content = pattern.content(0, 5);
        let body = content.chunk(0);
        let with = |head: &str, before: &[u8], behind: &[u8]| {
            [b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n", head.as_bytes(), before, body, behind].concat()
        };
        for (bytes, keep_alive) in [
            (with("Content-Length: 5\r\n\r\n", b"", b""), true),
            (with("Connection: close\r\nContent-Length: 5\r\n\r\n", b"", b""), false),
            (with("Transfer-Encoding: chunked\r\n\r\n", b"5\r\n", b"\r\n0\r\n\r\n"), true),
            (with("\r\n", b"", b""), false),
        ] {
            for chunk in [1, 3, bytes.len()] {
                let answered = read(Body::Compare(content), &bytes, chunk).unwrap();
                assert_eq!((answered.status, answered.body_bytes, answered.keep_alive), (200, 5, keep_alive));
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
            let failed = read(Body::Compare(content), bytes, bytes.len()).unwrap_err();
            assert_eq!(failed.kind, error, "{}", bytes.escape_ascii());
        }
        assert!(read(Body::Measure(content), b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n\0\0\0\0\0", 9).is_ok());
    }

    #[test]
    fn a_large_body_that_nobody_looks_at_need_not_be_seen() {
        let pattern = Pattern::new("x");
        let mut answer = Answer::new(Body::Measure(pattern.content(0, 100_000)));
        assert_eq!(answer.take(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\nabc"), Ok(None));
        assert_eq!((answer.ignored_bytes(), answer.skip(60_000)), (99_997, Ok(None)));
        assert_eq!(answer.ignored_bytes(), 0);
        let answered = answer.take(&[0; 39_997]).unwrap().unwrap();
        assert_eq!((answered.body_bytes, answered.keep_alive), (100_000, true));
    }

    #[test]
    fn the_entity_tag_is_kept_without_the_body() {
        let bytes = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\netag: \"a-1\"\r\n\r\nhi";
        assert_eq!(read(Body::Tag, bytes, 7).unwrap().kept, b"\"a-1\"");
    }

    #[test]
    fn a_refusal_is_kept_and_its_body_is_no_object() {
        let pattern = Pattern::new("x");
        let bytes = b"HTTP/1.1 503 No\r\nContent-Length: 4\r\n\r\nbusy";
        let answered = read(Body::Compare(pattern.content(0, 5)), bytes, 100).unwrap();
        assert_eq!((answered.status, &*answered.kept), (503, &b"busy"[..]));
    }
}
