//! What the client needs from its driver: requests go out, and responses come back.

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::time::Duration;

use super::{BoxFuture, Error};
use crate::base::time::WallTime;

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

/// Names in lower case, and their values.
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
    /// A transport adds this to a response if it has converted a value from Latin-1. No real header can have this name.
    pub const HAD_LATIN1: &str = ":latin1";

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(given, _)| given == name).map(|(_, value)| value.as_str())
    }

    pub fn push(&mut self, name: &str, value: impl ToString) {
        self.0.push((name.to_ascii_lowercase(), value.to_string()));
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
