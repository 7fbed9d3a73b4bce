//! Request signatures. They show who sent a request and that nobody has changed it on the way.
//!
//! | step | call | errors |
//! |---|---|---|
//! | read the claim from the request | [`Claim::read`] | malformed, too early or too late |
//! | find the secret key for [`Claim::access_key`] | up to the caller | `InvalidAccessKeyId` |
//! | derive the key of the day, or take it from a cache | [`SigningKey::derive`] | |
//! | compare signatures | [`Claim::verify`] | `SignatureDoesNotMatch`, or unsigned headers |
//!
//! Version 4 covers the method, the path, the query, and the listed headers. All `x-amz-*` headers must be listed.
//! Otherwise, someone could add one and turn a presigned upload into a copy.
//!
//! Version 2 covers less: neither the body, unless there is a `Content-MD5`, nor the parameters of a listing.

mod altered;
mod authorization;
mod canonical;
mod form;
mod key;
mod payload;
mod presigned;
mod signer;
mod version2;
mod version4;

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use core::time::Duration;

use sha2::{Digest as _, Sha256};

pub use self::altered::{CHANGED_PART, seems_proxied};
pub use self::form::FormClaim;
pub use self::key::{Scope, SigningKey};
use self::payload::PayloadText;
pub use self::payload::{ChunkSigner, Chunks, Payload};
pub use self::signer::Signer;
use self::version2::Version2;
use self::version4::{Place, StringToSign, Version4};
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::time::{XmlTime, stamp};
use crate::base::time::WallTime;
use crate::s3::proxy::Forwarded;

#[doc(hidden)]
pub use crate::compat::old_paths::s3_signature::*;

/// The maximum difference between the clocks of client and server.
pub const MAX_SKEW: Duration = Duration::from_secs(15 * 60);

/// The maximum lifetime of a presigned URL. URLs of version 2 have no such limit.
pub const MAX_EXPIRY: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The claim that a certain key signed the request at a certain time. It is not proven until [`verify`](Self::verify)
/// succeeds.
#[derive(Debug, Clone)]
pub struct Claim<'a> {
    access_key: Cow<'a, str>,
    scope: Scope,
    /// What the request says about its body.
    payload: PayloadText,
    signature: Signature<'a>,
}

#[derive(Debug, Clone)]
enum Signature<'a> {
    V4(Version4<'a>),
    V2(Version2),
}

impl<'a> Claim<'a> {
    /// Reads the claim from the header `Authorization` or from the query; `None` if the request is anonymous. Pass the
    /// same `domains` as to [`S3Call::read`](super::call::S3Call::read).
    ///
    /// # Errors
    /// If the claim is malformed, was signed more than [`MAX_SKEW`] before or after `now`, or has expired.
    pub fn read(head: &RequestHead<'a>, domains: &[&str], now: WallTime) -> Result<Option<Self>, S3Error> {
        match session_token(head)? {
            Some(_) => Err(ErrorCode::InvalidToken.into()),
            None => Self::read_beside_token(head, domains, now),
        }
    }

    /// Reads the claim of a request to STS. Clients do not send the hash of its body, but sign it.
    pub(crate) fn read_for_sts(head: &RequestHead<'a>, body: &[u8], now: WallTime) -> Result<Option<Self>, S3Error> {
        let body = Some(PayloadText::Hashed(Sha256::digest(body).into()));
        head.header("authorization")?.map(|header| authorization::read(head, header, body, now)).transpose()
    }

    /// Like [`read`](Self::read), for a caller that looks at the [session token](session_token) itself.
    pub(crate) fn read_beside_token(
        head: &RequestHead<'a>,
        domains: &[&str],
        now: WallTime,
    ) -> Result<Option<Self>, S3Error> {
        let header = head.header("authorization")?;
        let presigned = presigned::Parameters::read(head)?;
        let old = Version2::of_query(head, domains, now)?;
        match (header, presigned, old) {
            (None, None, None) if session_token(head)?.is_some() => Err(ErrorCode::InvalidToken.into()),
            (None, None, None) => Ok(None),
            (Some(header), None, None) => match header.strip_prefix("AWS ") {
                Some(credential) => Version2::of_header(head, credential, domains, now).map(Some),
                None => authorization::read(head, header, None, now).map(Some),
            },
            (None, Some(parameters), None) => parameters.claim(head, now).map(Some),
            (None, None, Some(claim)) => Ok(Some(claim)),
            (_, _, _) => {
                let message = "Only one auth mechanism allowed: the header Authorization, or parameters of the query.";
                Err(S3Error::new(ErrorCode::InvalidArgument).with_message(message))
            }
        }
    }

    /// The id of the key that supposedly signed the request.
    #[must_use]
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    /// The day, region and service that the signature is for. Use this and the access key as the cache key for a
    /// [`SigningKey`].
    #[must_use]
    pub const fn scope(&self) -> &Scope {
        &self.scope
    }

    /// Whether this is a presigned URL. Anyone may have forwarded it, and its user need not know the secret key.
    #[must_use]
    pub const fn is_presigned(&self) -> bool {
        match &self.signature {
            Signature::V4(signature) => matches!(signature.place, Place::Query),
            Signature::V2(signature) => matches!(signature.place, Place::Query),
        }
    }

    /// Refuses a signature for another region and tells the client the correct one. Most clients then retry with it.
    /// Version 2 has no regions.
    ///
    /// # Errors
    /// `AuthorizationHeaderMalformed` with the element `Region`.
    pub fn require_region(&self, region: &str) -> Result<(), S3Error> {
        let Signature::V4(signature) = &self.signature else { return Ok(()) };
        if self.scope.region() == region {
            return Ok(());
        }
        let (code, what) = match signature.place {
            Place::Header => (ErrorCode::AuthorizationHeaderMalformed, "The authorization header is malformed"),
            Place::Query => {
                (ErrorCode::AuthorizationQueryParametersError, "Error parsing the X-Amz-Credential parameter")
            }
        };
        let message = alloc::format!("{what}; the region '{}' is wrong; expecting '{region}'", self.scope.region());
        Err(S3Error::new(code).with_message(message).with("Region", String::from(region)))
    }

    /// Checks that the owner of this key signed exactly this request. Returns the expected format of the body.
    ///
    /// # Errors
    /// `SignatureDoesNotMatch` if the signature is wrong. The error contains the text that the server signed, so that
    /// client authors can find the difference, and says what a proxy may have changed. `AccessDenied` if an `x-amz-*`
    /// header is not signed.
    pub fn verify(&self, head: &RequestHead<'_>, key: &SigningKey) -> Result<Payload, S3Error> {
        self.verify_forwarded(head, key, None)
    }

    /// Like [`verify`](Self::verify), for a request that may have come from a trusted proxy. Then `head` must have the
    /// [host of the client](Forwarded::host), and the signature may be for the port that the proxy tells.
    ///
    /// # Errors
    /// Those of [`verify`](Self::verify).
    pub fn verify_forwarded(
        &self,
        head: &RequestHead<'_>,
        key: &SigningKey,
        forwarded: Option<&Forwarded>,
    ) -> Result<Payload, S3Error> {
        match &self.signature {
            Signature::V4(signature) => {
                signature.verify(head, &self.scope, &self.access_key, key, forwarded)?;
                Ok(self.payload.proven(signature, &self.scope, key))
            }
            Signature::V2(signature) => {
                signature.verify(head, &self.access_key, key)?;
                Payload::anonymous(head)
            }
        }
    }
}

/// The token of a temporary key, from a header or from the query of a link.
pub(crate) fn session_token<'a>(head: &RequestHead<'a>) -> Result<Option<Cow<'a, str>>, S3Error> {
    const NAME: &str = "x-amz-security-token";
    match head.header(NAME)?.filter(|token| !token.is_empty()) {
        Some(token) => Ok(Some(token.into())),
        None => Ok(head.parameter(NAME)?.filter(|token| !token.is_empty())),
    }
}

/// Refuses a request that was signed too long before or after `now`.
fn check_skew(signed_at: WallTime, now: WallTime) -> Result<(), S3Error> {
    if signed_at <= now + MAX_SKEW && now <= signed_at + MAX_SKEW {
        return Ok(());
    }
    Err(S3Error::new(ErrorCode::RequestTimeTooSkewed)
        .with("RequestTime", String::from_utf8_lossy(&stamp(signed_at)).into_owned())
        .with("ServerTime", XmlTime(now).to_string())
        .with("MaxAllowedSkewMilliseconds", "900000"))
}

#[cfg(test)]
mod tests;
