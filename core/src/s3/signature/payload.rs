//! The header `x-amz-content-sha256`, which describes the body of a request.

use alloc::boxed::Box;

use sha2::{Digest as _, Sha256};

use super::{Scope, SigningKey, StringToSign, Version4};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;

/// The format of a request body, and how to read it.
#[derive(Debug, Clone)]
pub enum Payload {
    /// The plain bytes of the object, with their SHA-256. If the hash does not match, the response is
    /// `XAmzContentSHA256Mismatch`.
    Hashed([u8; 32]),
    /// The plain bytes of the object.
    Unsigned,
    /// The bytes of the object in `aws-chunked` encoding. Read them with
    /// [`ChunkedBody`](crate::s3::chunked::ChunkedBody).
    Chunked(Chunks),
}

impl Payload {
    /// The format of the body of an anonymous request.
    ///
    /// # Errors
    /// If the request says that the body is signed, which is impossible without a key.
    pub fn anonymous(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        match head.header("x-amz-content-sha256")?.map(PayloadText::read).transpose()? {
            None | Some(PayloadText::Unsigned) => Ok(Self::Unsigned),
            Some(PayloadText::Hashed(hash)) => Ok(Self::Hashed(hash)),
            Some(PayloadText::Chunked { signed: false, trailer }) => {
                Ok(Self::Chunked(Chunks { signer: None, trailer }))
            }
            Some(PayloadText::Chunked { signed: true, .. }) => Err(ErrorCode::AccessDenied.into()),
        }
    }
}

/// The kind of chunks in a body.
#[derive(Debug, Clone)]
pub struct Chunks {
    /// Checks the signature of each chunk, if chunks are signed.
    pub signer: Option<Box<ChunkSigner>>,
    /// Whether headers follow the last chunk. These are mostly checksums.
    pub trailer: bool,
}

/// Checks the signatures of chunks. Each covers the previous signature, and the first one covers that of the request.
#[derive(Debug, Clone)]
pub struct ChunkSigner {
    key: SigningKey,
    stamp: [u8; 16],
    scope: Scope,
    previous: [u8; 32],
}

impl ChunkSigner {
    /// Checks the signature of the next chunk. `content` is the SHA-256 of its content.
    pub(in crate::s3) fn verify_chunk(&mut self, content: [u8; 32], signature: [u8; 32]) -> bool {
        let no_headers = Sha256::digest(b"").into();
        self.verify("AWS4-HMAC-SHA256-PAYLOAD", &[self.previous, no_headers, content], signature)
    }

    /// Checks the signature of the trailer. `lines` is the SHA-256 of its lines.
    pub(in crate::s3) fn verify_trailer(&mut self, lines: [u8; 32], signature: [u8; 32]) -> bool {
        self.verify("AWS4-HMAC-SHA256-TRAILER", &[self.previous, lines], signature)
    }

    fn verify(&mut self, algorithm: &'static str, hashes: &[[u8; 32]], signature: [u8; 32]) -> bool {
        let text = StringToSign { algorithm, stamp: &self.stamp, scope: &self.scope, hashes };
        let is_signed = self.key.verify(&text, &signature);
        self.previous = signature;
        is_signed
    }
}

/// The parsed value of the header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PayloadText {
    Hashed([u8; 32]),
    Unsigned,
    Chunked { signed: bool, trailer: bool },
}

impl PayloadText {
    pub(super) fn read(text: &str) -> Result<Self, S3Error> {
        Ok(match text {
            "UNSIGNED-PAYLOAD" => Self::Unsigned,
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => Self::Chunked { signed: false, trailer: true },
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => Self::Chunked { signed: true, trailer: false },
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => Self::Chunked { signed: true, trailer: true },
            _ => Self::Hashed(crate::base::hex::read(text).ok_or_else(|| {
                let message = "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, \
                               STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, or a valid \
                               sha256 value.";
                S3Error::argument("x-amz-content-sha256", text, message)
            })?),
        })
    }

    pub(super) fn write(self, into: &mut impl FnMut(&[u8])) {
        into(match self {
            Self::Hashed(hash) => return into(crate::base::hex::digits(&hash).as_flattened()),
            Self::Unsigned => b"UNSIGNED-PAYLOAD",
            Self::Chunked { signed: false, .. } => b"STREAMING-UNSIGNED-PAYLOAD-TRAILER",
            Self::Chunked { signed: true, trailer: false } => b"STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
            Self::Chunked { signed: true, trailer: true } => b"STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
        });
    }

    /// The format of the body, once the signature of the request has been verified with this key.
    pub(super) fn proven(self, request: &Version4<'_>, scope: &Scope, key: &SigningKey) -> Payload {
        match self {
            Self::Hashed(hash) => Payload::Hashed(hash),
            Self::Unsigned => Payload::Unsigned,
            Self::Chunked { signed, trailer } => {
                let signer = || {
                    let (key, scope) = (key.clone(), scope.clone());
                    Box::new(ChunkSigner { key, stamp: request.stamp, scope, previous: request.signature })
                };
                Payload::Chunked(Chunks { signer: signed.then(signer), trailer })
            }
        }
    }
}
