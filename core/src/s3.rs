//! The Amazon S3 protocol: parses requests, checks signatures and permissions, and writes responses.
//!
//! This floor may use those up to `catalog`. It knows nothing of the API server.
//!
//! Its modules can be used on their own: bytes and times come in, typed calls and response bodies come out. The
//! [S3 service](crate::s3_service) uses them as follows for each request:
//!
//! | step | with | result |
//! |---|---|---|
//! | 1. Take the request head unchanged | [`RequestHead`](request::RequestHead) | method, target and **all** headers |
//! | 2. Parse it | [`S3Call::read`](call::S3Call::read) | a typed call, or an S3 error |
//! | 3. Read who signed it | [`Claim::read`](signature::Claim::read) | the access key; `None` if anonymous |
//! | 4. Check the signature | [`Claim::verify`](signature::Claim::verify) | the [`Payload`](signature::Payload) kind |
//! | 5. Check permissions | [`BucketGuard`](access::BucketGuard) | `AccessDenied`, or nothing |
//! | 6. Read the body | see below | object content, or a document |
//! | 7. Respond | [`answer`], [`S3Error::to_xml`](error::S3Error::to_xml) | XML |
//!
//! The headers in step 1 include `Content-Length` and `Expect`. Steps 1 to 5 do not need the body. If one fails, refuse
//! the request before sending `100 Continue`.
//!
//! [`members`] says what becomes of each header, parameter and element of a request. Before step 2,
//! [`refuse_other_apis`](call::refuse_other_apis) refuses what is no S3 at all. In step 7, an
//! [`ErrorSubject`](error::ErrorSubject) adds to an error what it is about.
//!
//! ## Bodies
//!
//! - Pass a [`Payload::Chunked`](signature::Payload::Chunked) through a [`ChunkedBody`](chunked::ChunkedBody). Decide
//!   this by the payload alone, because not every client sends `Content-Encoding: aws-chunked`.
//! - [`BodyCheck`](body_check::BodyCheck) hashes the content while it passes. At the end, it compares the result with
//!   what the request says: the signed hash, `Content-MD5`, and a checksum in a header or after the body. Documents may
//!   have these too. It also returns the MD5 for the [`S3ETag`](crate::object::etag::s3::S3ETag), and the checksum to store with the
//!   object.
//! - [`encryption`] says how to encrypt an object, and who can read it.
//! - [`UploadHeaders`](upload::UploadHeaders) contains the other metadata of an object. [`kept`] defines how it is
//!   stored.
//! - An object that was uploaded in parts has a [`manifest`], which says where its data is.
//! - [`body`], [`tags`] and [`lifecycle`] parse documents of at most [`MAX_XML_BYTES`](body::MAX_XML_BYTES).
//!
//! - [`cors`] decides which web pages can use a bucket. A preflight request is no call: answer it before step 2.
//!
//! ## Response headers
//!
//! Every response has `x-amz-request-id`. `ETag` is an [`S3ETag`](crate::object::etag::s3::S3ETag) in quotes. `x-amz-version-id` is
//! present if the bucket keeps versions. A checksum is included if the request has `x-amz-checksum-mode: ENABLED`. The
//! error response to a HEAD request has no body, only the status. Use [`conditions`] to read conditions and
//! [`ByteRange`](crate::http::range::ByteRange) to read ranges. For settings that have never been set, or cannot be set yet,
//! [`BucketSetting::when_unset`](call::BucketSetting::when_unset) gives the response.
//!
//! ## Example
//!
//! ```
//! use lode_core::s3::call::{ObjectCall, S3Call};
//! use lode_core::s3::error::{ErrorCode, S3Error};
//! use lode_core::s3::request::RequestHead;
//! use lode_core::s3::signature::{Claim, Payload, SecretKey, SigningKey};
//! use lode_core::base::time::WallTime;
//!
//! // The first example in the API reference of S3.
//! let head = RequestHead {
//!     method: "GET",
//!     target: b"/test.txt",
//!     headers: &[
//!         ("Host", b"examplebucket.s3.amazonaws.com"),
//!         ("Range", b"bytes=0-9"),
//!         ("x-amz-date", b"20130524T000000Z"),
//!         ("x-amz-content-sha256", b"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
//!         (
//!             "Authorization",
//!             b"AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,\
//!               SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,\
//!               Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
//!         ),
//!     ],
//! };
//! let domains = ["s3.amazonaws.com"];
//! let now = WallTime::from_millis(1_369_353_600_000);
//!
//! let S3Call::Object { path, call: ObjectCall::Get { .. }, .. } = S3Call::read(&head, &domains)? else {
//!     panic!("it is a GET of an object");
//! };
//! assert_eq!(path.to_string(), "examplebucket/test.txt");
//!
//! let claim = Claim::read(&head, &domains, now)?.ok_or(ErrorCode::AccessDenied)?;
//! claim.require_region("us-east-1")?;
//! let secret = match claim.access_key() {
//!     "AKIAIOSFODNN7EXAMPLE" => SecretKey::new("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned()),
//!     _ => return Err(ErrorCode::InvalidAccessKeyId.into()),
//! };
//! // Keep this one by access key and scope: it is good for a day.
//! let key = SigningKey::derive(&secret, claim.scope());
//! assert!(matches!(claim.verify(&head, &key)?, Payload::Hashed(_)));
//!
//! // There is no such object.
//! let error = S3Error::new(ErrorCode::NoSuchKey).with("Key", path.key.to_string());
//! assert_eq!(error.status(), 404);
//! assert!(error.to_xml("/test.txt", "4442587FB7D0A2F9").contains("<Code>NoSuchKey</Code>"));
//! # Ok::<(), S3Error>(())
//! ```

pub mod access;
pub mod acl;
pub mod answer;
pub mod body;
pub mod body_check;
pub mod call;
pub mod checksum;
pub mod chunked;
#[doc(hidden)]
pub mod client;
pub mod completion;
pub mod conditions;
pub mod cors;
#[doc(hidden)]
pub mod declared;
pub mod encryption;
pub mod error;
pub mod proxy;

pub mod form;
pub mod header_text;
pub mod health;
pub mod kept;
pub mod lifecycle;
pub mod lock;
pub mod manifest;
pub mod members;
#[doc(hidden)]
pub mod notification;
#[doc(hidden)]
pub mod origin;
mod pattern;
pub mod request;
pub(crate) mod revival;
#[cfg(test)]
mod samples;
pub mod signature;
#[doc(hidden)]
pub mod sts;
pub mod tags;
pub(crate) mod time;
#[doc(hidden)]
pub mod timestamp;
pub mod upload;
pub mod upload_listing;
pub(crate) mod verbatim;
pub mod view;
#[doc(hidden)]
pub mod website;
pub(crate) mod xml;

#[doc(hidden)]
pub use crate::compat::old_paths::s3::*;
