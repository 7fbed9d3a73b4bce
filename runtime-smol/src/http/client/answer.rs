//! Parses the head of an answer: its status and headers, and where its body ends.
//!
//! We call `httparse` directly, because `async_h1::client::decode` is not suitable. It refuses a status that
//! `http_types` has no name for (499), panics on a header value that is not ASCII, accepts at most 8 KiB, trusts the
//! stated length of the body without checks, and adds its own `Date` that contains a line break.

use std::mem::MaybeUninit;

use super::error::{ClientError, refused};
use super::headers::AnswerHeaders;
use crate::http::body::BodyFraming;
use crate::http::head::{HeadLimits, HeadScanner};

/// The default limit of the scanner that finds the head, so more headers never get here.
const HEADERS_MAX: usize = 100;

/// The status of an answer and its framing, without the headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AnswerFrame {
    /// The status, from 100 to 999, but not 101.
    pub status: u16,
    /// The value of `Content-Length`. The answer does not necessarily have a body of this length: see `body`.
    pub content_length: Option<u64>,
    /// How the end of the body is recognised.
    pub body: BodyFraming,
    /// Whether the server accepts another request on this connection.
    pub keep_alive: bool,
}

/// The head of an answer.
#[derive(Debug)]
pub struct AnswerHead {
    /// The status, from 100 to 999, but not 101.
    pub status: u16,
    /// The headers.
    pub headers: AnswerHeaders,
    /// The value of `Content-Length`. The answer does not necessarily have a body of this length: see `body`.
    pub content_length: Option<u64>,
    /// How the end of the body is recognised.
    pub body: BodyFraming,
    /// Whether the server accepts another request on this connection.
    pub keep_alive: bool,
}

impl AnswerFrame {
    /// Like [`AnswerHead::read`], for callers that do not need the headers. Much cheaper.
    ///
    /// # Errors
    /// [`ClientError`] if the bytes are not a valid answer.
    pub fn read(bytes: &[u8], to_head: bool) -> Result<Option<(Self, usize)>, ClientError> {
        read(bytes, |head| parse_head(head, to_head, |frame, _| Ok(frame)))
    }
}

impl AnswerHead {
    /// Parses the head at the front of `bytes`, which may be that of an interim answer. Returns the head and its length
    /// in bytes, or `None` if the head is incomplete. `to_head` means that the request was a HEAD. This does the same
    /// as the client does with bytes from a socket.
    ///
    /// # Errors
    /// [`ClientError`] if the bytes are not a valid answer.
    pub fn read(bytes: &[u8], to_head: bool) -> Result<Option<(Self, usize)>, ClientError> {
        read(bytes, |head| Self::parse(head, to_head))
    }

    /// Parses a whole head, including the empty line at its end. `to_head` means that the request was a HEAD, so no
    /// body follows.
    pub(super) fn parse(bytes: &[u8], to_head: bool) -> Result<Self, ClientError> {
        parse_head(bytes, to_head, |frame, fields| {
            let AnswerFrame { status, content_length, body, keep_alive } = frame;
            Ok(Self { status, headers: fields.to_headers(), content_length, body, keep_alive })
        })
    }

    /// Whether another head follows for the same request.
    pub(super) const fn is_interim(&self) -> bool {
        self.status < 200
    }
}

/// Finds the head at the front of the bytes and passes it to `parse`. Returns the result and the length of the
/// head in bytes, or `None` if the head is incomplete.
fn read<T>(
    bytes: &[u8],
    parse: impl FnOnce(&[u8]) -> Result<T, ClientError>,
) -> Result<Option<(T, usize)>, ClientError> {
    let found = HeadScanner::new(HeadLimits::default()).scan(bytes).map_err(refused)?;
    let Some(place) = found else { return Ok(None) };
    let end = place.end;
    parse(bytes.get(place).unwrap_or_default()).map(|head| Some((head, end)))
}

fn parse_head<T>(
    bytes: &[u8],
    to_head: bool,
    take: impl FnOnce(AnswerFrame, Fields<'_, '_>) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    let mut fields = [const { MaybeUninit::uninit() }; HEADERS_MAX];
    let mut parsed = httparse::Response::new(&mut []);
    let parse = httparse::ParserConfig::default().parse_response_with_uninit_headers(&mut parsed, bytes, &mut fields);
    let parse = parse.map_err(|error| malformed(describe(error)))?;
    if parse.is_partial() {
        return Err(malformed("it has no clear end"));
    }
    let status = parsed.code.filter(|&code| code >= 100).ok_or_else(|| malformed("its status is below 100"))?;
    if status == 101 {
        return Err(malformed("it switches to a protocol that was not requested"));
    }
    let is_http_1_1 = parsed.version == Some(1);
    let fields = Fields(parsed.headers);
    let content_length = fields.content_length()?;
    let bodiless = to_head || status < 200 || status == 204 || status == 304;
    let body = fields.framing(content_length, is_http_1_1)?;
    let body = if bodiless { BodyFraming::Empty } else { body };
    let keep_alive = is_http_1_1 && !fields.says_close();
    take(AnswerFrame { status, content_length, body, keep_alive }, fields)
}

struct Fields<'h, 'b>(&'h [httparse::Header<'b>]);

impl<'b> Fields<'_, 'b> {
    /// The elements of all headers with this name. Each header may be a comma-separated list.
    fn elements(&self, name: &'static str) -> impl Iterator<Item = &'b [u8]> {
        let fields = self.0.iter().filter(move |field| field.name.eq_ignore_ascii_case(name));
        fields.flat_map(|field| field.value.split(|&byte| byte == b',').map(<[u8]>::trim_ascii))
    }

    fn content_length(&self) -> Result<Option<u64>, ClientError> {
        let mut length = None;
        for element in self.elements("content-length") {
            let digits = str::from_utf8(element).ok().filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()));
            let this = digits
                .and_then(|text| text.parse::<u64>().ok())
                .ok_or_else(|| malformed("its Content-Length is not a number"))?;
            if length.is_some_and(|other| other != this) {
                return Err(malformed("it has two different Content-Length headers"));
            }
            length = Some(this);
        }
        Ok(length)
    }

    fn framing(&self, content_length: Option<u64>, is_http_1_1: bool) -> Result<BodyFraming, ClientError> {
        let mut encodings = self.elements("transfer-encoding");
        let Some(encoding) = encodings.next() else {
            return Ok(content_length.map_or(BodyFraming::UntilClose, BodyFraming::Length));
        };
        if content_length.is_some() {
            return Err(malformed("it has both Content-Length and Transfer-Encoding"));
        }
        if !encoding.eq_ignore_ascii_case(b"chunked") || encodings.next().is_some() {
            return Err(malformed("it has a Transfer-Encoding other than chunked"));
        }
        if is_http_1_1 { Ok(BodyFraming::Chunked) } else { Err(malformed("it has a Transfer-Encoding in HTTP/1.0")) }
    }

    fn says_close(&self) -> bool {
        self.elements("connection").any(|element| element.eq_ignore_ascii_case(b"close"))
    }

    fn to_headers(&self) -> AnswerHeaders {
        let text_bytes = self.0.iter().map(|field| field.name.len() + field.value.len()).sum();
        let mut headers = AnswerHeaders::with_room(self.0.len(), text_bytes);
        for field in self.0 {
            headers.push(field.name, field.value);
        }
        headers
    }
}

fn malformed(what: &str) -> ClientError {
    ClientError::MalformedHead { what: what.to_owned() }
}

const fn describe(error: httparse::Error) -> &'static str {
    match error {
        httparse::Error::HeaderName => "a header's name is not a token",
        httparse::Error::HeaderValue => "the value of a header contains an invalid byte",
        httparse::Error::NewLine => "a line has an invalid end",
        httparse::Error::Status => "its status line is invalid",
        httparse::Error::Token => "its first line is not a status line",
        httparse::Error::TooManyHeaders => "it has too many headers",
        httparse::Error::Version => "its version is not HTTP/1.0 or HTTP/1.1",
    }
}
