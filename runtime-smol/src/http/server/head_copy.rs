//! The head of a request as the core reads it.

use std::net::IpAddr;
use std::sync::Arc;

use http_types::Method;
use lode_core::routes::console::SESSION_HEADER;
use lode_core::s3::proxy::Forwarded;
use lode_core::s3::request::RequestHead;
use lode_core::s3_service::{Entrance, Request};

use super::exchange::Exchange;
use super::request::{BeyondAscii, Expectation};
use super::target::Target;

/// The head of a request. It does not borrow the exchange, so it can be read while the body is.
pub(crate) struct HeadCopy {
    decoded: Arc<http_types::Request>,
    method: Method,
    target: Target,
    /// See [`Noted::passed_target`](super::Noted::passed_target).
    pub(crate) passed_target: Option<Target>,
    body_bytes: Option<(u64, String)>,
    forwarded: Option<Forwarded>,
    address: IpAddr,
    tls: Option<&'static str>,
}

impl HeadCopy {
    pub(crate) fn from_exchange(exchange: &Exchange) -> Self {
        Self {
            decoded: Arc::clone(&exchange.request),
            method: exchange.method(),
            target: exchange.target().clone(),
            passed_target: exchange.noted().passed_target().cloned(),
            body_bytes: exchange.body_bytes().map(|bytes| (bytes, bytes.to_string())),
            forwarded: exchange.forwarded().cloned(),
            address: exchange.client_address(),
            tls: exchange.client_tls(),
        }
    }

    /// The complete list of headers, which is needed to check signatures.
    pub(crate) fn headers(&self) -> Vec<(&str, &[u8])> {
        let mut headers: Vec<(&str, &[u8])> = Vec::with_capacity(24);
        for (name, values) in self.decoded.iter() {
            headers.extend(values.iter().map(|value| (name.as_str(), value.as_str().as_bytes())));
        }
        if let Some(BeyondAscii(beyond)) = self.decoded.ext().get() {
            headers.extend(beyond.iter().map(|(name, value)| (name.as_str(), value.as_slice())));
        }
        // The signature and the name of the bucket must depend on the same host.
        if let Some(host) = self.forwarded.as_ref().and_then(Forwarded::host) {
            headers.retain(|(name, _)| *name != "host");
            headers.push(("host", host.as_bytes()));
        }
        // Browsers add this to conditional requests, where S3 would store it with the object.
        if self.passed_target.is_some() && self.decoded.header(SESSION_HEADER).is_some() {
            headers.retain(|(name, _)| *name != "cache-control");
        }
        // The HTTP server removes these headers, but some clients sign them.
        headers.push(match &self.body_bytes {
            Some((_, length)) => ("content-length", length.as_bytes()),
            None => ("transfer-encoding", b"chunked"),
        });
        headers.extend(self.decoded.ext().get().map(|Expectation(value)| ("expect", value.as_bytes())));
        headers
    }

    /// The request with these [headers](Self::headers).
    pub(crate) fn request<'a>(&'a self, headers: &'a [(&'a str, &'a [u8])], entrance: Entrance<'a>) -> Request<'a> {
        let head = RequestHead { method: self.method.as_ref(), target: self.target.as_bytes(), headers };
        let mut request = Request::new(head, self.body_bytes.as_ref().map(|(bytes, _)| *bytes), self.address);
        (request.tls, request.forwarded, request.entrance) = (self.tls, self.forwarded.as_ref(), entrance);
        request
    }
}
