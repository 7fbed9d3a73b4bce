//! The head of an answer, and its encoding as bytes.
//!
//! We encode heads ourselves because `http-types` and `async-h1` took a quarter of the total cost of a small GET on a
//! data server. A test compares the result with theirs.

use std::cell::RefCell;
use std::fmt::{Display, Write as _};
use std::time::{SystemTime, UNIX_EPOCH};

use http_types::StatusCode;

use super::answered::ErrorSaid;
use super::spelling;
use crate::http::characters::{is_text_value, is_token, is_value};

/// The status and headers of an answer. The server itself adds the date and the headers for the length of the body and
/// for the connection. An invalid header is never silently dropped: the answer fails with [`HeadRefused`], and the
/// client gets a 500.
#[derive(Debug, Clone)]
pub struct ResponseHead {
    status: StatusCode,
    /// The header lines, with names in lower case.
    lines: String,
    /// Further lines, which are not UTF-8. They are encoded already.
    raw_lines: Vec<u8>,
    close: bool,
    is_sent_as_ok: bool,
    refused: Option<HeadRefused>,
    error: Option<Box<ErrorSaid>>,
}

/// The header that identifies a request to the plain interface in the audit log.
pub(crate) const REQUEST_ID: &str = "x-lode-request-id";

/// Enough for the headers of most answers, so that the string need not grow with each header.
const USUAL_BYTES: usize = 384;

/// Why the head of an answer is invalid. This is a bug in the handler.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HeadRefused {
    /// The name is not a valid header name, or is reserved for the server.
    #[error("the header name {name:?} is invalid, or the server sets this header itself")]
    Name {
        /// The name.
        name: String,
    },
    /// The value contains control bytes, which could end the header, or non-ASCII bytes.
    #[error("the value of the header {name} contains control bytes or bytes beyond ASCII: encode it")]
    Value {
        /// The header's name.
        name: String,
    },
    /// A 1xx status, which is not a final answer.
    #[error("the status {status} is not a final status")]
    Status {
        /// The status.
        status: u16,
    },
}

/// What the head says about the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Afterwards {
    /// The connection closes after this answer.
    Closes,
    /// The connection can be reused.
    StaysOpen {
        /// The idle timeout to announce, in seconds. 0: announce none.
        idle_secs: u64,
    },
}

/// What the head says about the length of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Announced {
    /// `Content-Length`.
    Length(u64),
    /// `Transfer-Encoding: chunked`.
    Chunked,
    /// No header: there is no body by definition, or it ends when the connection closes.
    Nothing,
}

impl ResponseHead {
    /// Creates the head of an answer with this status and no headers.
    #[must_use]
    pub const fn new(status: StatusCode) -> Self {
        Self {
            status,
            lines: String::new(),
            raw_lines: Vec::new(),
            close: false,
            is_sent_as_ok: false,
            refused: None,
            error: None,
        }
    }

    /// Adds a header. Case does not matter in names. If a name is added twice, both headers are sent.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.add(name, |lines| lines.push_str(value), is_ascii_value);
        self
    }

    /// Like [`ResponseHead::header`], for a value that originally came from a client. It may contain non-ASCII
    /// characters, which are sent as UTF-8.
    #[must_use]
    pub fn text_header(mut self, name: &str, value: &str) -> Self {
        self.add(name, |lines| lines.push_str(value), |value| is_text_value(value.as_bytes()));
        self
    }

    /// Like [`ResponseHead::text_header`], for a value that is not UTF-8. The name must be in lower case.
    pub(crate) fn raw_header(mut self, name: &str, value: &[u8]) -> Self {
        let bad_value = || (!is_text_value(value)).then(|| HeadRefused::Value { name: name.to_owned() });
        if let Some(refused) = check_name(name).err().or_else(bad_value) {
            self.refused.get_or_insert(refused);
            return self;
        }
        let mut spelled = String::new();
        spelling::push_name(&mut spelled, name);
        for part in [spelled.as_bytes(), b": ", value, b"\r\n"] {
            self.raw_lines.extend_from_slice(part);
        }
        self
    }

    /// Like [`ResponseHead::header`], for a value that still has to be formatted as text.
    #[must_use]
    pub fn header_of(mut self, name: &str, value: impl Display) -> Self {
        // Writing to a `String` never fails.
        let write_value = |lines: &mut String| {
            let _ = write!(lines, "{value}");
        };
        self.add(name, write_value, is_ascii_value);
        self
    }

    /// The value of the first header with this name, which must be in lower case.
    pub(crate) fn value_of(&self, name: &str) -> Option<&str> {
        self.lines.split("\r\n").find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    /// The names and values of the headers.
    pub(crate) fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.lines.split("\r\n").filter_map(|line| line.split_once(": "))
    }

    fn add(&mut self, name: &str, write_value: impl FnOnce(&mut String), is_value: impl FnOnce(&str) -> bool) {
        if self.lines.is_empty() {
            self.lines.reserve(USUAL_BYTES);
        }
        let begin = self.lines.len();
        let added = check_name(name).and_then(|()| {
            push_in_lower_case(&mut self.lines, name);
            self.lines.push_str(": ");
            let value_begin = self.lines.len();
            write_value(&mut self.lines);
            let is_value = is_value(self.lines.get(value_begin..).unwrap_or_default());
            if is_value { Ok(()) } else { Err(HeadRefused::Value { name: name.to_owned() }) }
        });
        match added {
            Ok(()) => self.lines.push_str("\r\n"),
            Err(refused) => {
                self.lines.truncate(begin);
                self.refused.get_or_insert(refused);
            }
        }
    }

    /// Adds the headers of another head.
    pub(super) fn add_all(&mut self, other: Self) {
        self.lines.push_str(&other.lines);
        self.raw_lines.extend(other.raw_lines);
        self.refused = self.refused.take().or(other.refused);
    }

    /// Closes the connection after this answer.
    #[must_use]
    pub const fn close(mut self) -> Self {
        self.close = true;
        self
    }

    /// The status.
    #[must_use]
    pub const fn status(&self) -> StatusCode {
        self.status
    }

    /// Attaches the error that the body reports, for metrics and the log.
    #[must_use]
    pub fn telling(mut self, error: ErrorSaid) -> Self {
        self.error = Some(Box::new(error));
        self
    }

    pub(super) const fn take_error(&mut self) -> Option<Box<ErrorSaid>> {
        self.error.take()
    }

    /// Replaces the status.
    pub(super) const fn with_status(mut self, status: StatusCode) -> Self {
        self.status = status;
        self
    }

    /// Sends the status 200, and the real one in the header `Lode-Status`. Logs and metrics get the real one.
    pub(crate) fn sent_as_ok(self) -> Self {
        let status = u16::from(self.status);
        Self { is_sent_as_ok: true, ..self.header_of("lode-status", status) }
    }

    pub(super) const fn closes(&self) -> bool {
        self.close
    }

    /// Whether an answer with this status can have a body (RFC 9110 §6.4.1).
    pub(super) fn may_have_body(&self) -> bool {
        self.status != StatusCode::NoContent && self.status != StatusCode::NotModified
    }

    /// Encodes the head as bytes.
    pub(super) fn encode(self, announced: Announced, afterwards: Afterwards) -> Result<Vec<u8>, HeadRefused> {
        if let Some(refused) = self.refused {
            return Err(refused);
        }
        if self.status.is_informational() {
            return Err(HeadRefused::Status { status: u16::from(self.status) });
        }
        let mut head = String::with_capacity(210 + self.lines.len());
        let status = if self.is_sent_as_ok { StatusCode::Ok } else { self.status };
        head.extend(["HTTP/1.1 ", &u16::from(status).to_string(), " ", status.canonical_reason(), "\r\n"]);
        match afterwards {
            Afterwards::Closes => head.push_str("Connection: close\r\n"),
            Afterwards::StaysOpen { idle_secs: 0 } => {}
            // `Connection` must list each header that is about the connection itself (RFC 9110 §7.6.1).
            Afterwards::StaysOpen { idle_secs } => {
                head.extend(["Connection: keep-alive\r\nKeep-Alive: timeout=", &idle_secs.to_string(), "\r\n"]);
            }
        }
        if self.status == StatusCode::UpgradeRequired {
            // The answer must say to what (RFC 9110 §15.5.22).
            head.push_str("Connection: upgrade\r\nUpgrade: TLS/1.3, HTTP/1.1\r\n");
        }
        match announced {
            Announced::Length(bytes) => head.extend(["Content-Length: ", &bytes.to_string(), "\r\n"]),
            Announced::Chunked => head.push_str("Transfer-Encoding: chunked\r\n"),
            Announced::Nothing => {}
        }
        head.push_str("Date: ");
        push_date(&mut head);
        head.push_str("\r\n");
        for (name, value) in self.lines.split_terminator('\n').filter_map(|line| line.split_once(':')) {
            spelling::push_name(&mut head, name);
            head.extend([":", value, "\n"]);
        }
        let mut head = head.into_bytes();
        head.extend_from_slice(&self.raw_lines);
        head.extend_from_slice(b"\r\n");
        Ok(head)
    }
}

fn push_in_lower_case(text: &mut String, name: &str) {
    let from = text.len();
    text.push_str(name);
    if let Some(written) = text.get_mut(from..) {
        written.make_ascii_lowercase();
    }
}

thread_local! {
    /// The last formatted date of this thread, and its second since 1970.
    static DATE: RefCell<(u64, String)> = const { RefCell::new((u64::MAX, String::new())) };
}

/// Appends the current date. It is formatted only once per second.
fn push_date(into: &mut String) {
    let now = SystemTime::now();
    let second = now.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    DATE.with_borrow_mut(|(last_second, date)| {
        if *last_second != second {
            (*last_second, *date) = (second, httpdate::fmt_http_date(now));
        }
        into.push_str(date);
    });
}

fn check_name(name: &str) -> Result<(), HeadRefused> {
    let ours = ["connection", "content-length", "keep-alive", "trailer", "transfer-encoding", "upgrade"];
    let is_ours = ours.iter().any(|ours| name.eq_ignore_ascii_case(ours));
    if is_ours || !is_token(name.as_bytes()) { Err(refused_name(name)) } else { Ok(()) }
}

fn is_ascii_value(value: &str) -> bool {
    is_value(value.as_bytes())
}

fn refused_name(name: &str) -> HeadRefused {
    HeadRefused::Name { name: name.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPEN: Afterwards = Afterwards::StaysOpen { idle_secs: 0 };

    fn encode(head: ResponseHead, announced: Announced, afterwards: Afterwards) -> String {
        let bytes = head.encode(announced, afterwards).unwrap();
        let text = String::from_utf8(bytes).unwrap();
        assert!(text.contains("\r\nDate: ") && text.ends_with("\r\n\r\n"), "{text}");
        text.lines().filter(|line| !line.starts_with("Date: ")).collect::<Vec<_>>().join("|")
    }

    #[test]
    fn the_end_of_the_body_is_announced() {
        let ok = ResponseHead::new(StatusCode::Ok);
        for (announced, expected) in [
            (Announced::Length(0), "HTTP/1.1 200 OK|Content-Length: 0|"),
            (Announced::Length(5_000_000_000), "HTTP/1.1 200 OK|Content-Length: 5000000000|"),
            (Announced::Chunked, "HTTP/1.1 200 OK|Transfer-Encoding: chunked|"),
            (Announced::Nothing, "HTTP/1.1 200 OK|"),
        ] {
            assert_eq!(encode(ok.clone(), announced, OPEN), expected);
        }
        let closing = encode(ok.clone(), Announced::Length(1), Afterwards::Closes);
        assert_eq!(closing, "HTTP/1.1 200 OK|Connection: close|Content-Length: 1|");
        let staying = encode(ok, Announced::Length(1), Afterwards::StaysOpen { idle_secs: 90 });
        assert_eq!(staying, "HTTP/1.1 200 OK|Connection: keep-alive|Keep-Alive: timeout=90|Content-Length: 1|");
    }

    #[test]
    fn headers_are_sent_as_given() {
        let head = ResponseHead::new(StatusCode::Created).header("X-A", "1").header("x-a", "2").header("ETag", "\"e\"");
        let head = head.header("Content-Type", "text/plain; a=\t\"b\"").text_header("X-B", "\u{e9}");
        let expected = "HTTP/1.1 201 Created|Content-Length: 1|x-a: 1|x-a: 2|ETag: \"e\"|Content-Type: text/plain; a=\t\"b\"|x-b: \u{e9}|";
        assert_eq!(encode(head, Announced::Length(1), OPEN), expected);
    }

    #[test]
    fn async_h1_writes_the_same_lines_in_lower_case() {
        let mut response = http_types::Response::new(StatusCode::PartialContent);
        response.set_body(vec![0; 7]);
        response.insert_header("content-type", "a/b");
        response.insert_header("etag", "\"e\"");
        let mut theirs = String::new();
        let encoder = async_h1::server::Encoder::new(response, http_types::Method::Head);
        smol::block_on(futures::AsyncReadExt::read_to_string(&mut { encoder }, &mut theirs)).unwrap();
        let head = ResponseHead::new(StatusCode::PartialContent).header("Content-Type", "a/b").header("ETag", "\"e\"");
        let ours = String::from_utf8(head.encode(Announced::Length(7), OPEN).unwrap()).unwrap();
        let sorted = |text: &str| {
            let mut lines: Vec<_> =
                text.lines().map(str::to_ascii_lowercase).filter(|line| !line.starts_with("date: ")).collect();
            lines.sort_unstable();
            lines
        };
        assert_eq!(sorted(&ours), sorted(&theirs));
    }

    #[test]
    fn what_would_be_injected_is_refused() {
        for (name, value) in [
            ("x", "a\r\nset-cookie: b"),
            ("x", "a\nb"),
            ("x", "a\0"),
            ("x", "\u{e9}"),
            ("x\r\ny", "a"),
            ("x y", "a"),
            ("", "a"),
            ("\u{e9}", "a"),
            ("Content-Length", "1"),
            ("transfer-encoding", "chunked"),
            ("Connection", "close"),
        ] {
            let head = ResponseHead::new(StatusCode::Ok).header(name, value).header("fine", "fine");
            assert!(head.encode(Announced::Length(0), OPEN).is_err(), "{name:?}: {value:?}");
        }
        for value in ["a\r\nset-cookie: b", "\u{e9}\n", "\0"] {
            let head = ResponseHead::new(StatusCode::Ok).text_header("x", value);
            assert!(head.encode(Announced::Length(0), OPEN).is_err(), "{value:?}");
        }
        let hints = ResponseHead::new(StatusCode::Continue).encode(Announced::Nothing, OPEN);
        assert_eq!(hints, Err(HeadRefused::Status { status: 100 }));
    }
}
