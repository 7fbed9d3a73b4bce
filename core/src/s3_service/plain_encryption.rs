//! Stores an encrypted object for a client of the HTTP API, which cannot ask for encryption itself.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::encryption::Encrypting;
use super::{Exchange, ReceivedBody, Sealing, Service, Stored, answer};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, VersionResponse};
use crate::http::digest::RequestedDigests;
use crate::http::refusal::Refusal;
use crate::object::etag::s3::S3ETag;
use crate::object::{Bucket, Version};
use crate::s3::body_check::BodySums;
use crate::s3::encryption::Wanted;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3::signature::Payload;

/// How to encrypt one object that comes through the HTTP API.
pub struct PlainEncryption(Encrypting);

/// The encrypted version that a client has stored.
#[derive(Debug, Clone, Copy)]
pub struct EncryptedVersion {
    pub version: Version,
    /// The MD5 of the content, as a GET shows it.
    pub etag: Option<S3ETag>,
}

/// An error response of the HTTP API.
#[derive(Debug, Clone)]
pub struct PlainError {
    pub status: u16,
    pub code: &'static str,
    pub message: String,
}

impl From<Refusal> for PlainError {
    fn from(refusal: Refusal) -> Self {
        Self { status: refusal.status(), code: refusal.code(), message: refusal.to_string() }
    }
}

/// Gives the status and the code that an unencrypted PUT has for the same error.
impl From<S3Error> for PlainError {
    #[expect(clippy::wildcard_enum_match_arm, reason = "most errors of S3 cannot occur in a PUT")]
    fn from(error: S3Error) -> Self {
        let (status, code) = match error.code() {
            ErrorCode::PreconditionFailed | ErrorCode::NoSuchKey => return Refusal::PreconditionFailed.into(),
            ErrorCode::BadDigest | ErrorCode::XAmzContentSHA256Mismatch => (400, "digest_mismatch"),
            ErrorCode::IncompleteBody | ErrorCode::RequestTimeout => (400, "broken_body"),
            ErrorCode::MetadataTooLarge => (400, "bad_metadata"),
            ErrorCode::QuotaExceeded => (507, "quota_exceeded"),
            ErrorCode::InsufficientStorage => (507, "no_space"),
            ErrorCode::SlowDown => (503, "busy"),
            _ => (error.status(), "not_stored"),
        };
        Self { status, code, message: error.message().into() }
    }
}

impl Service {
    /// How to encrypt a new object of the HTTP API; `None` if neither its bucket nor the store asks for that.
    ///
    /// # Errors
    /// If this server does not have the key, or if the catalog fails.
    pub async fn plain_encryption(&self, bucket: &Bucket) -> Result<Option<PlainEncryption>, PlainError> {
        Ok(self.encrypting(bucket, &Wanted::default()).await?.map(PlainEncryption))
    }

    /// Encrypts the client's body, and stores it as this version.
    ///
    /// # Errors
    /// If the body does not match its digests, or cannot be stored.
    pub async fn put_encrypted(
        &self,
        exchange: &mut dyn Exchange,
        new: NewVersion,
        digests: RequestedDigests,
        PlainEncryption(encrypting): PlainEncryption,
    ) -> Result<EncryptedVersion, PlainError> {
        let body = body_with(digests, new.declared_bytes)?;
        let new = encrypting.describe(new)?;
        if self.needs_part(new.declared_bytes) {
            return Box::pin(self.put_encrypted_in_part(exchange, new, body, &encrypting)).await;
        }
        let new = self.prepare_version(new).await?;
        self.check_quota(&new.path.bucket, new.declared_bytes).await?;
        let (written, sums) = receive(exchange, new, body, Some(encrypting.of_content())).await?;
        describe(&written, sums.as_ref())
    }

    async fn put_encrypted_in_part(
        &self,
        exchange: &mut dyn Exchange,
        new: NewVersion,
        body: ReceivedBody,
        encrypting: &Encrypting,
    ) -> Result<EncryptedVersion, PlainError> {
        let part = self.begin_part(&new).await?;
        let (content, sealing) = part.version(&new.path.bucket, new.declared_bytes, Some(encrypting));
        let (stored, sums) = receive(exchange, content, body, sealing).await?;
        match self.finish_part(part, new, &stored, sums.as_ref()).await {
            Ok(written) => describe(&written, sums.as_ref()),
            // The commit may have taken effect.
            Err(error) if error.code() == ErrorCode::ServiceUnavailable => {
                Err(Refusal::OutcomeUnknown { reason: error.message().into() }.into())
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// A body that is checked against these digests.
fn body_with(digests: RequestedDigests, declared_bytes: Option<u64>) -> Result<ReceivedBody, S3Error> {
    let md5 = digests.md5.map(|md5| STANDARD.encode(md5));
    let headers: Vec<_> = md5.iter().map(|md5| ("content-md5", md5.as_bytes())).collect();
    let head = RequestHead { method: "PUT", target: b"/", headers: &headers };
    let payload = digests.sha256.map_or(Payload::Unsigned, Payload::Hashed);
    ReceivedBody::new(&head, payload, declared_bytes, true)
}

async fn receive(
    exchange: &mut dyn Exchange,
    new: NewVersion,
    body: ReceivedBody,
    sealing: Option<Sealing>,
) -> Result<(VersionResponse, Option<BodySums>), PlainError> {
    let Stored { response, sums, refused } = exchange.receive(new, body, sealing).await;
    if let ApiResponse::Refused(refusal) = response {
        // If the body was refused, the client gets that reason instead of the state machine's error.
        return Err(refused.map_or_else(|| refusal.into(), PlainError::from));
    }
    Ok((answer::unless_refused(response)?, sums))
}

fn describe(written: &VersionResponse, sums: Option<&BodySums>) -> Result<EncryptedVersion, PlainError> {
    let VersionResponse::Written { version, .. } = *written else { return Err(answer::unexpected().into()) };
    Ok(EncryptedVersion { version, etag: sums.and_then(BodySums::etag) })
}
