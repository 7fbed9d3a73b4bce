//! A small S3 client that signs with Signature Version 4. It shares no code with Lode, and needs no other program.

use std::net::SocketAddr;
use std::time::UNIX_EPOCH;

use hmac::{Hmac, KeyInit as _, Mac as _};
use lode_core::base::time::WallTime;
use lode_core::s3::timestamp::Timestamp;
use sha2::Sha256;

use crate::base::content::{hex, sha256_hex};
use crate::http::{self, Failure, HOST, Reply, Request};

const SIGNED_HEADERS: &str = "host;x-amz-content-sha256;x-amz-date";

/// An endpoint and the access key for it.
///
/// Targets are signed as they are written. So percent-encode them, sort their parameters, and give each parameter an `=`.
#[derive(Debug, Clone)]
pub struct Client {
    pub address: SocketAddr,
    pub access_key: String,
    pub secret_key: String,
}

impl Client {
    /// Sends a GET; see [`send`](Self::send).
    #[track_caller]
    #[must_use]
    pub fn get(&self, target: &str) -> Reply {
        self.send(&Request { method: "GET", target, ..Request::default() })
    }

    /// Sends a PUT; see [`send`](Self::send).
    #[track_caller]
    #[must_use]
    pub fn put(&self, target: &str, body: &[u8]) -> Reply {
        self.send(&Request { method: "PUT", target, body, ..Request::default() })
    }

    /// Sends a DELETE; see [`send`](Self::send).
    #[track_caller]
    #[must_use]
    pub fn delete(&self, target: &str) -> Reply {
        self.send(&Request { method: "DELETE", target, ..Request::default() })
    }

    /// Signs and sends a request. Its own headers stay unsigned, so their names must not begin with `x-amz-`.
    ///
    /// # Panics
    /// If there is no complete reply.
    #[track_caller]
    #[must_use]
    pub fn send(&self, request: &Request<'_>) -> Reply {
        self.try_send(request).unwrap_or_else(|failure| panic!("{} {}: {failure}", request.method, request.target))
    }

    /// Like [`send`](Self::send), for a server that may be down.
    ///
    /// # Errors
    /// See [`Failure`].
    pub fn try_send(&self, request: &Request<'_>) -> Result<Reply, Failure> {
        let now = WallTime::EPOCH + UNIX_EPOCH.elapsed().unwrap_or_default();
        let time = Timestamp(now).without_fraction().replace(['-', ':'], "");
        let body_hash = sha256_hex(request.body);
        let authorization = self.authorization(request, &time, &body_hash);
        let mut headers = request.headers.to_vec();
        headers.push(("x-amz-date", &time));
        headers.push(("x-amz-content-sha256", &body_hash));
        headers.push(("Authorization", &authorization));
        http::request(self.address, &Request { headers: &headers, ..*request })
    }

    fn authorization(&self, request: &Request<'_>, time: &str, body_hash: &str) -> String {
        let (path, query) = request.target.split_once('?').unwrap_or((request.target, ""));
        let headers = format!("host:{HOST}\nx-amz-content-sha256:{body_hash}\nx-amz-date:{time}\n");
        let canonical_request = [request.method, path, query, &headers, SIGNED_HEADERS, body_hash].join("\n");

        let date = &time[..8];
        let scope = format!("{date}/us-east-1/s3/aws4_request");
        let string_to_sign = ["AWS4-HMAC-SHA256", time, &scope, &sha256_hex(canonical_request.as_bytes())].join("\n");
        let mut signing_key = format!("AWS4{}", self.secret_key).into_bytes();
        for part in scope.split('/') {
            signing_key = hmac(&signing_key, part);
        }

        let signature = hex(&hmac(&signing_key, &string_to_sign));
        let credential = format!("{}/{scope}", self.access_key);
        format!("AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={SIGNED_HEADERS}, Signature={signature}")
    }
}

/// The text of each XML element with this name in a reply, in order. Entities are not decoded.
#[must_use]
pub fn elements(reply: &Reply, name: &str) -> Vec<String> {
    let text = reply.text();
    let start_tag = format!("<{name}>");
    let contents = text.split(&start_tag).skip(1).filter_map(|rest| rest.split('<').next());
    contents.map(str::to_owned).collect()
}

fn hmac(key: &[u8], text: &str) -> Vec<u8> {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes a key of any length");
    mac.chain_update(text).finalize().into_bytes().to_vec()
}
