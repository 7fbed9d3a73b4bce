//! A request: checks it and encodes it as bytes.

use std::io::Write as _;
use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::http::proxy::Proxy;

use super::error::RequestError;
use crate::http::characters::{is_text_value, is_token, is_value};

/// Headers that determine where a message ends or which host it is for. The client sets them itself where needed. If
/// callers could set them too, a server could read one request as two.
const OWN_HEADERS: [&str; 7] =
    ["host", "content-length", "transfer-encoding", "connection", "keep-alive", "te", "upgrade"];

/// A request for [`HttpClient::send`](super::HttpClient::send) or [`HttpClient::upload`](super::HttpClient::upload). It
/// borrows all its data.
#[derive(Debug, Clone)]
pub struct Request<'a> {
    pub(super) method: Method,
    pub(super) target: &'a str,
    host: Option<&'a str>,
    headers: Vec<(&'a str, &'a [u8])>,
    pub(super) body: Option<&'a [u8]>,
    pub(super) head_limit: Option<Duration>,
    repeatable: bool,
    has_any_text: bool,
}

impl<'a> Request<'a> {
    /// Creates a request without headers or body. The target is sent unchanged, so it must already be percent-encoded:
    /// `/objects/a%2Fb`.
    #[must_use]
    pub const fn new(method: Method, target: &'a str) -> Self {
        Self {
            method,
            target,
            host: None,
            headers: Vec::new(),
            body: None,
            head_limit: None,
            repeatable: false,
            has_any_text: false,
        }
    }

    #[must_use]
    pub const fn method(&self) -> Method {
        self.method
    }

    /// The path and query, as they are sent.
    #[must_use]
    pub const fn target(&self) -> &'a str {
        self.target
    }

    /// Adds a header. `Host`, `Connection` and the headers for the length of the body are refused, because the client
    /// sets them itself.
    #[must_use]
    pub fn header(self, name: &'a str, value: &'a str) -> Self {
        self.bytes_header(name, value.as_bytes())
    }

    /// Like [`header`](Self::header), for a value that need not be UTF-8.
    pub(crate) fn bytes_header(mut self, name: &'a str, value: &'a [u8]) -> Self {
        self.headers.push((name, value));
        self
    }

    /// Names the server in this way in the header `Host`, instead of by its host and port.
    pub(crate) const fn host(mut self, authority: &'a str) -> Self {
        self.host = Some(authority);
        self
    }

    /// Allows characters beyond ASCII in the values of headers, as the metadata of objects has them.
    pub(crate) const fn with_any_text(mut self) -> Self {
        self.has_any_text = true;
        self
    }

    /// Sets a body that is in memory. Such a request may be sent a second time if an idle connection turns out to be
    /// dead.
    #[must_use]
    pub const fn body(mut self, body: &'a [u8]) -> Self {
        self.body = Some(body);
        self
    }

    /// Sets the time limit for the head of the answer, counted from the end of the request. Replaces
    /// [`ClientLimits::head`](super::ClientLimits::head).
    #[must_use]
    pub const fn head_limit(mut self, limit: Duration) -> Self {
        self.head_limit = Some(limit);
        self
    }

    /// Marks the request as safe to send twice although its method is not idempotent: it only queries something, or a
    /// repetition changes nothing.
    #[must_use]
    pub const fn repeatable(mut self) -> Self {
        self.repeatable = true;
        self
    }

    /// Encodes the head, or returns what is wrong with the request.
    pub(super) fn encode_head(&self, server: &ServerAddress, length: BodyLength) -> Result<Vec<u8>, RequestError> {
        self.encode_head_via(None, server, length)
    }

    /// Encodes the head for a proxy that forwards the request, if there is one.
    pub(super) fn encode_head_via(
        &self,
        proxy: Option<&Proxy>,
        server: &ServerAddress,
        length: BodyLength,
    ) -> Result<Vec<u8>, RequestError> {
        if !is_target(self.target) {
            return Err(RequestError::Target { target: self.target.to_owned() });
        }
        let host = self.host.filter(|host| is_value(host.as_bytes())).unwrap_or(server.as_str());
        let mut head = Vec::with_capacity(512);
        let [scheme, authority] = if proxy.is_some() { ["http://", host] } else { ["", ""] };
        for part in [self.method.as_ref(), " ", scheme, authority, self.target, " HTTP/1.1\r\nhost: ", host, "\r\n"] {
            head.extend_from_slice(part.as_bytes());
        }
        let login = proxy
            .and_then(|proxy| proxy.authorization.as_deref())
            .map(|value| ("proxy-authorization", value.as_bytes()));
        for (name, value) in self.headers.iter().copied().chain(login) {
            if !is_token(name.as_bytes()) || OWN_HEADERS.iter().any(|own| own.eq_ignore_ascii_case(name)) {
                return Err(RequestError::HeaderName { name: name.to_owned() });
            }
            // The id of a root key need not be ASCII.
            let may_be_text = || self.has_any_text || name.eq_ignore_ascii_case("authorization");
            if !(is_value(value) || (may_be_text() && is_text_value(value))) {
                return Err(RequestError::HeaderValue { name: name.to_owned() });
            }
            for part in [name.as_bytes(), b": ", value, b"\r\n"] {
                head.extend_from_slice(part);
            }
        }
        match length {
            BodyLength::None => {}
            // Writing to a vector cannot fail.
            BodyLength::Known(bytes) => drop(write!(head, "content-length: {bytes}\r\n")),
            BodyLength::Unknown => head.extend_from_slice(b"transfer-encoding: chunked\r\n"),
        }
        head.extend_from_slice(b"\r\n");
        Ok(head)
    }

    /// The length of the body in memory. PUT, POST and PATCH state a length even if there is no body, as servers
    /// expect.
    pub(super) fn body_in_memory(&self) -> BodyLength {
        let carries = matches!(self.method, Method::Put | Method::Post | Method::Patch);
        match self.body {
            Some(body) => BodyLength::Known(u64::try_from(body.len()).unwrap_or(u64::MAX)),
            None if carries => BodyLength::Known(0),
            None => BodyLength::None,
        }
    }

    /// Whether the request may arrive twice without changing the outcome.
    pub(super) const fn is_idempotent(&self) -> bool {
        self.repeatable
            || matches!(self.method, Method::Get | Method::Head | Method::Put | Method::Delete | Method::Options)
    }
}

/// What the head states about the length of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyLength {
    None,
    Known(u64),
    Unknown,
}

fn is_target(target: &str) -> bool {
    target.starts_with('/') && target.bytes().all(|byte| byte.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server() -> ServerAddress {
        "data-1:7501".parse().unwrap()
    }

    #[test]
    fn a_head_is_written_with_its_target_untouched() {
        let request = Request::new(Method::Get, "/objects/a%2F../b?x=%00").header("If-Match", "\"7\"");
        let head = request.encode_head(&server(), request.body_in_memory()).unwrap();
        let expected = "GET /objects/a%2F../b?x=%00 HTTP/1.1\r\nhost: data-1:7501\r\nIf-Match: \"7\"\r\n\r\n";
        assert_eq!(String::from_utf8(head).unwrap(), expected);
    }

    #[test]
    fn a_put_without_a_body_says_that_it_is_empty() {
        let request = Request::new(Method::Put, "/o");
        let head = request.encode_head(&server(), request.body_in_memory()).unwrap();
        assert!(String::from_utf8(head).unwrap().contains("content-length: 0\r\n"));
    }

    #[test]
    fn what_would_break_out_of_a_head_is_refused() {
        let encode = |request: Request<'_>| request.encode_head(&server(), BodyLength::None).err();
        for target in ["", "objects", "/a b", "/a\r\nx: y", "/a\0", "/\u{e4}"] {
            let refused = encode(Request::new(Method::Get, target));
            assert_eq!(refused, Some(RequestError::Target { target: target.to_owned() }));
        }
        for name in ["", "a b", "a:", "a\r\n", "\u{e4}", "Host", "content-length", "Transfer-Encoding", "connection"] {
            let refused = encode(Request::new(Method::Get, "/").header(name, "1"));
            assert_eq!(refused, Some(RequestError::HeaderName { name: name.to_owned() }));
        }
        for value in ["a\r\nb: c", "a\nb", "a\0", "\u{e4}", "\u{7f}"] {
            let refused = encode(Request::new(Method::Get, "/").header("x", value));
            assert_eq!(refused, Some(RequestError::HeaderValue { name: "x".to_owned() }));
        }
    }
}
