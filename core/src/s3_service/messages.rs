//! A request as the [`Service`](super::Service) gets it, and the response that it returns.
//!
//! The *plain interface* is Lode's own HTTP API, and the *driver* is the runtime or the simulator, which does the I/O.

use alloc::borrow::ToOwned as _;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{Display, Write as _};
use core::net::IpAddr;

use crate::api_server::messages::ApiResponse;
use crate::auth::access_key::AccessKey;
use crate::s3::error::S3Error;
use crate::s3::proxy::Forwarded;
use crate::s3::request::RequestHead;

/// A request without its body.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Request<'a> {
    /// Behind a trusted proxy, its `Host` is the [forwarded](Forwarded::host) one.
    pub head: RequestHead<'a>,
    /// The length of the body in HTTP: 0 if there is none, `None` if it is chunked.
    pub body_bytes: Option<u64>,
    /// The address of the client, also behind a trusted proxy.
    pub address: IpAddr,
    /// The version of TLS that the client speaks. `None` for plain HTTP.
    pub tls: Option<&'static str>,
    /// What a trusted proxy says about the client.
    pub forwarded: Option<&'a Forwarded>,
    pub entrance: Entrance<'a>,
    /// The ID that its events share with its response.
    #[doc(hidden)]
    pub id: Option<u64>,
}

/// How a request has reached the server.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Entrance<'a> {
    /// At the address for S3.
    S3,
    /// [Through the plain interface](crate::routes::s3_passage). The head has the target without its prefix, but the
    /// client has signed `sent_target`.
    Passage { sent_target: &'a [u8] },
    /// [From the console](crate::routes::console). Its session with this key stands for a signature.
    Console { key: &'a Arc<AccessKey> },
    /// It is a request of the plain interface itself, and no S3.
    Plain,
    /// From this server's own replication. It may read everything and write nothing, whatever policies say.
    #[doc(hidden)]
    Replicator,
}

impl<'a> Request<'a> {
    /// A request at the address for S3, without TLS and without a proxy.
    #[must_use]
    pub const fn new(head: RequestHead<'a>, body_bytes: Option<u64>, address: IpAddr) -> Self {
        Self { head, body_bytes, address, tls: None, forwarded: None, entrance: Entrance::S3, id: None }
    }

    /// The first ASCII value of a header. `name` must be in lower case.
    pub(super) fn header(&self, name: &str) -> Option<&'a str> {
        self.head.values(name).find(|value| value.is_ascii()).and_then(|value| str::from_utf8(value).ok())
    }

    /// The first header `Authorization`. The id of the root key in it need not be ASCII.
    #[doc(hidden)]
    #[must_use]
    pub fn authorization(&self) -> Option<&'a str> {
        str::from_utf8(self.head.values("authorization").next()?).ok()
    }

    pub(super) const fn is_of_replicator(&self) -> bool {
        matches!(self.entrance, Entrance::Replicator)
    }

    pub(super) const fn is_plain(&self) -> bool {
        matches!(self.entrance, Entrance::Plain)
    }

    pub(super) const fn is_at_s3_address(&self) -> bool {
        matches!(self.entrance, Entrance::S3)
    }

    /// The host, with its port, under which the client knows this server.
    pub(super) fn authority(&self) -> Option<String> {
        self.forwarded.map_or_else(|| self.header("host").map(str::to_owned), Forwarded::authority)
    }
}

/// What is left to send when the service has handled a request.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Response {
    /// All of it.
    Reply(Reply),
    /// A head that announces a body of this length, without that body. With the status 304 it announces none.
    Head { head: Head, length_bytes: u64 },
    /// The answer to a search for an object, in the format of the plain interface. No request at the address for S3 gets it.
    Located(ApiResponse),
    /// Nothing: the response was sent through the [`Exchange`](super::Exchange), or the client is gone.
    Sent,
}

/// A response with its whole body. The driver leaves out the body if the request is a HEAD.
#[derive(Debug, Clone)]
pub struct Reply {
    pub head: Head,
    pub body: Vec<u8>,
}

impl Reply {
    pub(super) fn header(self, name: &str, value: &str) -> Self {
        Self { head: self.head.header(name, value), ..self }
    }
}

/// The status and the headers of a response. The driver adds the date and the length of the body.
#[derive(Debug, Clone)]
pub struct Head {
    pub(super) status: u16,
    /// All names and values. One text takes fewer allocations than one for each.
    text: String,
    ends: Vec<HeaderEnds>,
    raw: Vec<RawHeader>,
    pub(super) error: Option<S3Error>,
    pub(super) is_quiet: bool,
}

/// Where a header's name and value end in the text of a [`Head`]. The next header starts where the value ends.
#[derive(Debug, Clone)]
struct HeaderEnds {
    name: usize,
    value: usize,
}

/// A header whose value is not UTF-8.
#[derive(Debug, Clone)]
struct RawHeader {
    name: String,
    value: Vec<u8>,
}

impl Head {
    /// A head without headers.
    #[must_use]
    pub fn new(status: u16) -> Self {
        Self {
            status,
            text: String::with_capacity(320),
            ends: Vec::with_capacity(8),
            raw: Vec::new(),
            error: None,
            is_quiet: false,
        }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(self, name: &str, value: &str) -> Self {
        self.add(name, |text| text.push_str(value))
    }

    pub(super) fn header_of(self, name: &str, value: impl Display) -> Self {
        // Writing to a `String` never fails.
        self.add(name, |text| _ = write!(text, "{value}"))
    }

    /// Adds a header whose value need not be UTF-8.
    pub(super) fn bytes_header(mut self, name: &str, value: &[u8]) -> Self {
        if let Ok(text) = str::from_utf8(value) {
            return self.header(name, text);
        }
        self.raw.push(RawHeader { name: name.into(), value: value.into() });
        self
    }

    fn add(mut self, name: &str, write_value: impl FnOnce(&mut String)) -> Self {
        self.text.push_str(name);
        let end_of_name = self.text.len();
        write_value(&mut self.text);
        self.ends.push(HeaderEnds { name: end_of_name, value: self.text.len() });
        self
    }

    #[must_use]
    pub const fn status(&self) -> u16 {
        self.status
    }

    /// The names and values of the headers. Values can come from clients, so the driver must refuse control characters.
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.ends.iter().scan(0, |start, ends| {
            let name = self.text.get(*start..ends.name)?;
            let value = self.text.get(ends.name..ends.value)?;
            *start = ends.value;
            Some((name, value))
        })
    }

    /// The headers that [`headers`](Self::headers) leaves out, because their values are not UTF-8. An imported object may have such.
    pub fn raw_headers(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.raw.iter().map(|header| (header.name.as_str(), header.value.as_slice()))
    }

    /// The value of the first header with this name, which must be in lower case.
    #[must_use]
    pub fn value_of(&self, name: &str) -> Option<&str> {
        self.headers().find_map(|(given, value)| (given == name).then_some(value))
    }

    /// The error that the body reports.
    #[must_use]
    pub const fn error(&self) -> Option<&S3Error> {
        self.error.as_ref()
    }

    /// Whether the client [wants](crate::routes::console::QUIET_HEADER) the status 200, and the real one in a header.
    #[must_use]
    pub const fn is_quiet(&self) -> bool {
        self.is_quiet
    }
}
