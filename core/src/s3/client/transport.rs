//! What the client needs from its driver: requests go out, and responses come back.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::time::Duration;

use super::{BoxFuture, Error};
use crate::base::time::WallTime;
use crate::s3::header_text;

/// The way to one endpoint.
pub trait Transport: Send + Sync {
    /// Sends a request once, within time limits of its own, and follows no redirect. It adds `host` and `content-length`.
    ///
    /// If the [`Content`] of the request fails, even at its very end, the request stays incomplete and that error is returned.
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, Error>>;
    fn time_of_day(&self) -> WallTime;
    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()>;
}

/// A body that is read step by step.
pub trait Content: Send {
    /// Returns 0 at the end. A body that ends early is an error. `into` must not be empty.
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, Error>>;
}

/// Names in lower case, and their values. A transport sends their [`bytes`](Self::bytes).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Headers(pub Vec<(String, String)>);

pub enum Body {
    Bytes(Vec<u8>),
    Stream { content: Box<dyn Content>, length_bytes: u64 },
}

pub struct Request {
    pub method: &'static str,
    /// The header `Host`, and where to connect.
    pub host: String,
    /// The path and the query, escaped.
    pub target: String,
    pub headers: Headers,
    pub body: Body,
}

pub struct Response {
    pub status: u16,
    pub headers: Headers,
    pub content: Box<dyn Content>,
}

impl Headers {
    /// The value of such an entry names a header that is not UTF-8. Each character of that header stands for one byte, as in
    /// Latin-1. No real header can have this name.
    pub(crate) const NOT_UTF8: &str = ":not-utf-8";

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(given, _)| given == name).map(|(_, value)| value.as_str())
    }

    pub fn push(&mut self, name: &str, value: impl ToString) {
        self.0.push((name.to_ascii_lowercase(), value.to_string()));
    }

    /// Adds a header whose value need not be UTF-8.
    pub fn push_bytes(&mut self, name: &str, value: &[u8]) {
        if str::from_utf8(value).is_err() {
            self.push(Self::NOT_UTF8, name.to_ascii_lowercase());
        }
        self.0.push((name.to_ascii_lowercase(), header_text::of_bytes(value.into())));
    }

    /// The names, and the values as they are sent.
    pub fn bytes(&self) -> impl Iterator<Item = (&str, Cow<'_, [u8]>)> {
        let real = self.0.iter().filter(|(name, _)| name != Self::NOT_UTF8);
        real.map(|(name, value)| (name.as_str(), self.bytes_of(name, value)))
    }

    /// The bytes that the value of one of these headers stands for.
    pub(crate) fn bytes_of<'a>(&self, name: &str, value: &'a str) -> Cow<'a, [u8]> {
        if value.is_ascii() || !self.0.iter().any(|(entry, marked)| entry == Self::NOT_UTF8 && marked == name) {
            return Cow::Borrowed(value.as_bytes());
        }
        let bytes: Result<Vec<u8>, _> = value.chars().map(u8::try_from).collect();
        bytes.map_or(Cow::Borrowed(value.as_bytes()), Cow::Owned)
    }
}

impl Response {
    /// Reads the body into memory.
    ///
    /// # Errors
    /// If it breaks off, or is longer than `max_bytes`.
    pub async fn whole(&mut self, max_bytes: usize) -> Result<Vec<u8>, Error> {
        let (mut body, mut filled) = (vec![0; 512], 0);
        while filled <= max_bytes {
            if filled == body.len() {
                body.resize(filled + filled.min(1 << 18), 0);
            }
            let count = self.content.read(&mut body[filled..]).await?;
            if count == 0 {
                body.truncate(filled);
                return Ok(body);
            }
            filled += count;
        }
        Err(Error::broken(format!("its answer is longer than {max_bytes} bytes")))
    }
}

#[must_use]
pub fn content_of(bytes: Vec<u8>) -> Box<dyn Content> {
    Box::new(InMemory { bytes, taken: 0 })
}

struct InMemory {
    bytes: Vec<u8>,
    taken: usize,
}

impl Content for InMemory {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, Error>> {
        Box::pin(async move {
            let count = into.len().min(self.bytes.len() - self.taken);
            into[..count].copy_from_slice(&self.bytes[self.taken..][..count]);
            self.taken += count;
            Ok(count)
        })
    }
}
