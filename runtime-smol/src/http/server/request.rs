//! Parses the head of a request. First come our own strict checks, then `async-h1` decodes a sanitised copy from
//! memory.

mod cache;

use std::io;
use std::pin::Pin;
use std::str::FromStr as _;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::{AsyncRead, AsyncWrite, FutureExt as _};
use http_types::headers::{HOST, HeaderValue};
use http_types::{Method, Request, Version};

pub(super) use self::cache::HeadCache;
use super::limits::Limits;
use super::request_error::RequestError;
use super::target::Target;
use crate::http::body::BodyFraming;
use crate::http::characters::is_token;
use crate::http::head::HeadScanner;

/// A request without its body.
#[derive(Debug)]
pub struct RequestHead {
    /// Method, version and headers, without `Content-Length`, `Transfer-Encoding` and `Expect`. Headers with non-ASCII
    /// values are not included: see [`Exchange::headers_beyond_ascii`](super::Exchange::headers_beyond_ascii). The URL
    /// is meaningless: use [`RequestHead::target`]. Successive requests on a connection that only differ in their
    /// target share this value.
    pub request: Arc<Request>,
    /// The target as the client sent it.
    pub target: Target,
    /// How the end of the body is recognised. Never [`BodyFraming::UntilClose`].
    pub framing: BodyFraming,
    /// Whether the client waits for `100 Continue` before it sends the body.
    pub expects_continue: bool,
    /// Whether the client is willing to reuse the connection.
    pub keep_alive: bool,
}

impl RequestHead {
    /// Parses the request head at the front of `bytes`. Returns it and its length in bytes, or `None` if the head is
    /// incomplete. This does the same as the server does with bytes from a socket.
    ///
    /// # Errors
    /// [`RequestError`] if the bytes are not a valid request.
    pub fn parse(bytes: &[u8], limits: &Limits) -> Result<Option<(Self, usize)>, RequestError> {
        let Some(range) = HeadScanner::new(limits.head).scan(bytes)? else { return Ok(None) };
        let end = range.end;
        let head = bytes.get(range).unwrap_or_default();
        let head = Self::from_framed(head, limits, &mut HeadCache::default())?;
        if head.expects_unknown() { Err(RequestError::Expectation) } else { Ok(Some((head, end))) }
    }

    /// Whether the client expects anything but `100-continue`.
    pub(super) fn expects_unknown(&self) -> bool {
        let is_unknown = |one: &str| !one.is_empty() && !one.eq_ignore_ascii_case("100-continue");
        self.request.ext().get().is_some_and(|Expectation(all)| all.split(',').map(str::trim).any(is_unknown))
    }

    /// Parses `head`, a complete head that a [`HeadScanner`] has found. `cache` holds the previous request of the
    /// same connection.
    pub(super) fn from_framed(head: &[u8], limits: &Limits, cache: &mut HeadCache) -> Result<Self, RequestError> {
        let first_line_bytes = head.iter().position(|&byte| byte == b'\r').unwrap_or(head.len());
        let (first_line, headers) = head.split_at(first_line_bytes);
        let line = RequestLine::parse(first_line, limits.target_bytes_max)?;
        let meaning = match cache.meaning(&line, headers) {
            Some(meaning) => meaning,
            None => {
                let meaning = Meaning::parse(head, &line, limits)?;
                cache.note(&line, headers, &meaning);
                meaning
            }
        };
        let Meaning { request, framing, expects_continue, keep_alive } = meaning;
        Ok(Self { request, target: line.target, framing, expects_continue, keep_alive })
    }
}

/// Everything that a head says except its target. See [`RequestHead`].
#[derive(Debug, Clone)]
struct Meaning {
    request: Arc<Request>,
    framing: BodyFraming,
    expects_continue: bool,
    keep_alive: bool,
}

impl Meaning {
    fn parse(head: &[u8], line: &RequestLine, limits: &Limits) -> Result<Self, RequestError> {
        let mut slots = vec![httparse::EMPTY_HEADER; limits.head.headers_max];
        let mut parsed = httparse::Request::new(&mut slots);
        match parsed.parse(head) {
            Ok(httparse::Status::Complete(bytes)) if bytes == head.len() => {}
            Ok(_) => return Err(RequestError::RequestLine),
            Err(error) => return Err(RequestError::Header { reason: error.to_string() }),
        }
        let headers: &[httparse::Header<'_>] = parsed.headers;
        check_ascii(headers)?;
        let host = host(headers, line.version)?;
        let framing = framing(headers, line.version)?;
        // Without a length there is no body, but only HTTP/1.1 defines it so (RFC 9112 §6.3). An HTTP/1.0 client may
        // send a body and end it by closing the connection.
        let takes_a_body = matches!(line.method, Method::Put | Method::Post);
        if takes_a_body && line.version == Version::Http1_0 && framing == BodyFraming::Empty {
            return Err(RequestError::LengthMissing);
        }
        let expects_continue = has_token(headers, "expect", "100-continue") && line.version == Version::Http1_1;
        let keep_alive = line.version == Version::Http1_1 && !has_token(headers, "connection", "close");
        let request = Arc::new(decode(line, host, headers)?);
        Ok(Self { request, framing, expects_continue, keep_alive })
    }
}

struct RequestLine {
    method: Method,
    target: Target,
    version: Version,
}

impl RequestLine {
    fn parse(line: &[u8], target_bytes_max: usize) -> Result<Self, RequestError> {
        let mut words = line.split(|&byte| byte == b' ');
        let (Some(method), Some(target), Some(version), None) =
            (words.next(), words.next(), words.next(), words.next())
        else {
            return Err(RequestError::RequestLine);
        };
        let is_target = |sent: &[u8]| !sent.is_empty() && !sent.contains(&b'\t') && std::str::from_utf8(sent).is_ok();
        if !is_token(method) || !is_target(target) {
            return Err(RequestError::RequestLine);
        }
        let version = match version {
            b"HTTP/1.1" => Version::Http1_1,
            b"HTTP/1.0" => Version::Http1_0,
            [b'H', b'T', b'T', b'P', b'/', major, b'.', minor] if major.is_ascii_digit() && minor.is_ascii_digit() => {
                return Err(RequestError::Version);
            }
            _ => return Err(RequestError::RequestLine),
        };
        if target.len() > target_bytes_max {
            return Err(RequestError::TargetTooLong { bytes_max: target_bytes_max });
        }
        let method = parse_method(method).ok_or(RequestError::Method)?;
        let target = Target::parse(method, target).ok_or(RequestError::TargetForm)?;
        Ok(Self { method, target, version })
    }
}

/// Methods are case-sensitive, but `http-types` ignores the case.
fn parse_method(sent: &[u8]) -> Option<Method> {
    // Compare the common methods first: `http-types` copies each text before it parses it.
    let usual = [Method::Get, Method::Put, Method::Head, Method::Delete];
    if let Some(method) = usual.into_iter().find(|method| method.as_ref().as_bytes() == sent) {
        return Some(method);
    }
    let sent = std::str::from_utf8(sent).ok()?;
    let method = Method::from_str(sent).ok()?;
    (method.as_ref() == sent && method != Method::Connect).then_some(method)
}

/// The headers with non-ASCII values, which `http-types` does not accept. They are stored as an extension of the
/// request: names in lower case, values as the client sent them.
#[derive(Debug)]
pub(super) struct BeyondAscii(pub(super) Vec<(String, Vec<u8>)>);

impl BeyondAscii {
    fn from_headers(headers: &[httparse::Header<'_>]) -> Option<Self> {
        let beyond = headers.iter().filter(|header| !header.value.is_ascii());
        let beyond: Vec<_> =
            beyond.map(|header| (header.name.to_ascii_lowercase(), header.value.trim_ascii().to_vec())).collect();
        (!beyond.is_empty()).then_some(Self(beyond))
    }
}

/// The original value of the `Expect` header. Some S3 clients sign it, and spell it `100-Continue`.
#[derive(Debug)]
pub(super) struct Expectation(pub(super) String);

/// Refuses non-ASCII values in headers that the server evaluates or stores. For all other headers see [`BeyondAscii`].
fn check_ascii(headers: &[httparse::Header<'_>]) -> Result<(), RequestError> {
    match headers.iter().find(|header| !header.value.is_ascii() && matters(header.name)) {
        Some(header) => Err(RequestError::HeaderNotAscii { name: header.name.to_owned() }),
        None => Ok(()),
    }
}

/// Prefixes of headers that the server evaluates, or stores with an object and that must be ASCII.
const PREFIXES_THAT_MATTER: [&str; 3] = ["x-lode-", "lode-", "if-"];

/// Full names of further such headers.
const HEADERS_THAT_MATTER: [&str; 11] = [
    "connection",
    "content-digest",
    "content-length",
    "content-md5",
    "content-range",
    "digest",
    "expect",
    "host",
    "range",
    "repr-digest",
    "transfer-encoding",
];

fn matters(name: &str) -> bool {
    let begins_with = |prefix: &&str| name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
    PREFIXES_THAT_MATTER.iter().any(begins_with)
        || HEADERS_THAT_MATTER.iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// The values of all headers with this name. The name must be in lower case.
fn values<'a>(headers: &'a [httparse::Header<'a>], name: &'a str) -> impl Iterator<Item = &'a str> {
    let named = headers.iter().filter(move |header| header.name.eq_ignore_ascii_case(name));
    named.map(|header| std::str::from_utf8(header.value).unwrap_or_default().trim_matches([' ', '\t']))
}

/// Whether a header that is a list of tokens contains this token.
fn has_token(headers: &[httparse::Header<'_>], name: &str, token: &str) -> bool {
    values(headers, name).flat_map(|value| value.split(',')).any(|listed| listed.trim().eq_ignore_ascii_case(token))
}

fn host<'a>(headers: &'a [httparse::Header<'a>], version: Version) -> Result<Option<&'a str>, RequestError> {
    let mut hosts = values(headers, "host");
    let host = match (hosts.next(), hosts.next()) {
        (Some(_), Some(_)) => return Err(RequestError::HostTwice),
        (None, _) if version == Version::Http1_1 => return Err(RequestError::HostMissing),
        (host, None) => host,
        (None, Some(_)) => None,
    };
    let is_host_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~%!$&'()*+;=:[]".contains(&byte);
    match host {
        Some(host) if !host.bytes().all(is_host_byte) => Err(RequestError::HostBroken),
        host => Ok(host),
    }
}

fn framing(headers: &[httparse::Header<'_>], version: Version) -> Result<BodyFraming, RequestError> {
    let (mut lengths, mut codings) = (values(headers, "content-length"), values(headers, "transfer-encoding"));
    match (lengths.next(), codings.next()) {
        (None, None) => Ok(BodyFraming::Empty),
        (Some(_), Some(_)) => Err(RequestError::LengthAndCoding),
        (Some(_), None) if lengths.next().is_some() => Err(RequestError::LengthTwice),
        (Some(length), None) => {
            let digits = !length.is_empty() && length.bytes().all(|byte| byte.is_ascii_digit());
            let length = length.parse().ok().filter(|_| digits);
            length.map(BodyFraming::Length).ok_or(RequestError::LengthBroken)
        }
        (None, Some(_)) if version != Version::Http1_1 => Err(RequestError::CodingInOldVersion),
        (None, Some(coding)) if coding.eq_ignore_ascii_case("chunked") && codings.next().is_none() => {
            Ok(BodyFraming::Chunked)
        }
        (None, Some(_)) => Err(RequestError::Coding),
    }
}

/// `async-h1` accepts heads of just under 8 KiB. Headers that do not fit are added to the decoded request afterwards.
const DECODED_BYTES_MAX: usize = 8 * 1024 - 64;

/// Replaces a missing or empty Host header, because `async-h1` requires one.
const NO_HOST: &str = "host.invalid";

fn decode(line: &RequestLine, host: Option<&str>, headers: &[httparse::Header<'_>]) -> Result<Request, RequestError> {
    let stand_in = host.is_none_or(str::is_empty);
    let sent_host = host.filter(|_| !stand_in).unwrap_or(NO_HOST);
    let mut head = Vec::with_capacity(1024);
    for part in [line.method.as_ref(), " / HTTP/1.1\r\nhost: ", sent_host, "\r\n"] {
        head.extend_from_slice(part.as_bytes());
    }
    let is_ours = |name: &str| {
        ["host", "content-length", "transfer-encoding", "expect"].iter().any(|ours| name.eq_ignore_ascii_case(ours))
    };
    let mut rest = Vec::new();
    for header in headers.iter().filter(|header| !is_ours(header.name) && header.value.is_ascii()) {
        let bytes = header.name.len() + header.value.len() + 4;
        // Lines keep their order: a client must not get its `X-Forwarded-For` behind that of a proxy.
        if !rest.is_empty() || head.len() + bytes > DECODED_BYTES_MAX {
            rest.push(header);
            continue;
        }
        for part in [header.name.as_bytes(), b": ", header.value, b"\r\n"] {
            head.extend_from_slice(part);
        }
    }
    head.extend_from_slice(b"\r\n");
    let mut request = decode_from_memory(head)?;
    for header in rest {
        let value = HeaderValue::from_bytes(header.value.to_vec());
        request.append_header(header.name, value.map_err(|error| RequestError::Decode { reason: error.to_string() })?);
    }
    if stand_in {
        request.remove_header(HOST);
    }
    if let Some(beyond) = BeyondAscii::from_headers(headers) {
        request.ext_mut().insert(beyond);
    }
    let expectations: Vec<_> = values(headers, "expect").collect();
    if !expectations.is_empty() {
        request.ext_mut().insert(Expectation(expectations.join(",")));
    }
    request.set_version(Some(line.version));
    Ok(request)
}

fn decode_from_memory(head: Vec<u8>) -> Result<Request, RequestError> {
    let refused = |reason: String| RequestError::Decode { reason };
    let decoding = async_h1::server::decode(Memory { head: Arc::new(head), read: 0 });
    // This never has to wait: there is no body and no `Expect` header, and memory is always ready.
    let decoded = decoding.now_or_never().ok_or_else(|| refused("its head is incomplete".to_owned()))?;
    let decoded = decoded.map_err(|error| refused(error.to_string()))?;
    decoded.map(|(request, _no_body)| request).ok_or_else(|| refused("its head is incomplete".to_owned()))
}

/// A head in memory as the kind of stream that `async-h1` needs.
#[derive(Clone)]
struct Memory {
    head: Arc<Vec<u8>>,
    read: usize,
}

impl AsyncRead for Memory {
    fn poll_read(mut self: Pin<&mut Self>, _: &mut Context<'_>, into: &mut [u8]) -> Poll<io::Result<usize>> {
        let read = self.read;
        let count = io::Read::read(&mut self.head.get(read..).unwrap_or_default(), into)?;
        self.read += count;
        Poll::Ready(Ok(count))
    }
}

impl AsyncWrite for Memory {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, from: &[u8]) -> Poll<io::Result<usize>> {
        Poll::Ready(Ok(from.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests;
