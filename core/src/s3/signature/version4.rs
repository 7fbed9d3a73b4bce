//! Signatures of version 4.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

use sha2::{Digest as _, Sha256};

use super::canonical::Order;
use super::payload::PayloadText;
use super::{Scope, SigningKey, altered, canonical};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::proxy::Forwarded;
use crate::s3::request::{Part, RequestHead, canonical as canonical_spelling};

pub(super) const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// Headers that some clients sign, with their only usual value. They are about one connection and do not change what a
/// request means, so proxies drop them.
const HOP_BY_HOP: [(&str, &[u8]); 2] = [("expect", b"100-continue"), ("transfer-encoding", b"chunked")];

#[derive(Debug, Clone)]
pub(super) struct Version4<'a> {
    /// The time of the signature.
    pub(super) stamp: [u8; 16],
    /// Header names in lower case, separated by semicolons.
    pub(super) signed_headers: Cow<'a, str>,
    pub(super) signature: [u8; 32],
    /// What the signature says about the body.
    pub(super) payload: PayloadText,
    pub(super) place: Place,
}

/// The location of the signature in the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Header,
    Query,
}

impl Version4<'_> {
    pub(super) fn verify(
        &self,
        head: &RequestHead<'_>,
        scope: &Scope,
        access_key: &str,
        key: &SigningKey,
        forwarded: Option<&Forwarded>,
    ) -> Result<(), S3Error> {
        let restored = self.with_dropped_headers(head);
        let head = &RequestHead { headers: restored.as_deref().unwrap_or(head.headers), ..*head };
        canonical::check_signed_headers(head, self)?;
        if self.covers(head, scope, key)? {
            return Ok(());
        }
        let covers = |head: &RequestHead<'_>| self.covers(head, scope, key).unwrap_or(false);
        // Only the port differs, which has no meaning here.
        let other_host = forwarded.and_then(Forwarded::other_host);
        if other_host.is_some_and(|host| altered::with_header(head, ("host", &host), covers)) {
            return Ok(());
        }
        let error = self.mismatch(head, &canonical_spelling(head.path(), Part::Path)?, scope, access_key)?;
        Err(altered::explain(error, head, &self.signed_headers, covers))
    }

    /// All headers, with those of [`HOP_BY_HOP`] that are signed and missing. `None` if there are no such headers.
    fn with_dropped_headers<'h>(&self, head: &RequestHead<'h>) -> Option<Vec<(&'h str, &'h [u8])>> {
        let is_dropped = |name: &str| {
            self.signed_headers.split(';').any(|signed| signed == name) && head.values(name).next().is_none()
        };
        let mut dropped = HOP_BY_HOP.into_iter().filter(|(name, _)| is_dropped(name)).peekable();
        dropped.peek()?;
        let mut headers = head.headers.to_vec();
        for header in dropped {
            headers.push(header);
        }
        Some(headers)
    }

    fn covers(&self, head: &RequestHead<'_>, scope: &Scope, key: &SigningKey) -> Result<bool, S3Error> {
        let path = canonical_spelling(head.path(), Part::Path)?;
        // Some clients sign the path exactly as they send it, with unnecessary escapes or without necessary ones. Such
        // a path means the same key in both forms, so this cannot be used to change the request.
        Ok(self.is_signed(head, &path, scope, key)?
            || (*path != *head.path() && self.is_signed(head, head.path(), scope, key)?))
    }

    fn is_signed(&self, head: &RequestHead<'_>, path: &[u8], scope: &Scope, key: &SigningKey) -> Result<bool, S3Error> {
        let fits = |order| {
            let mut hash = Sha256::new();
            canonical::write_in(order, head, path, self, &mut |bytes| hash.update(bytes))?;
            Ok::<_, S3Error>(key.verify(&self.string_to_sign(scope, &hash.finalize().into()), &self.signature))
        };
        Ok(fits(Order::ByValue)? || (head.raw_parameters().any(|(name, _)| name == b"events") && fits(Order::AsSent)?))
    }

    pub(super) fn string_to_sign<'b>(&'b self, scope: &'b Scope, canonical_request: &'b [u8; 32]) -> StringToSign<'b> {
        let hashes = core::slice::from_ref(canonical_request);
        StringToSign { algorithm: ALGORITHM, stamp: &self.stamp, scope, hashes }
    }

    fn mismatch(
        &self,
        head: &RequestHead<'_>,
        path: &[u8],
        scope: &Scope,
        access_key: &str,
    ) -> Result<S3Error, S3Error> {
        let mut hash = Sha256::new();
        canonical::write(head, path, self, &mut |bytes| hash.update(bytes))?;
        let mut signed = Vec::new();
        self.string_to_sign(scope, &hash.finalize().into()).write(&mut |bytes| signed.extend_from_slice(bytes));
        let mut request = Vec::new();
        let shown = RequestHead { headers: &canonical::without_secrets(head), ..*head };
        canonical::write(&shown, path, self, &mut |bytes| request.extend_from_slice(bytes))?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok(S3Error::new(ErrorCode::SignatureDoesNotMatch)
            .with("AWSAccessKeyId", String::from(access_key))
            .with("StringToSign", text(&signed))
            .with("CanonicalRequest", text(&request)))
    }
}

/// The text to sign, in the order of its lines.
pub(super) struct StringToSign<'a> {
    pub(super) algorithm: &'static str,
    pub(super) stamp: &'a [u8; 16],
    pub(super) scope: &'a Scope,
    pub(super) hashes: &'a [[u8; 32]],
}

impl StringToSign<'_> {
    pub(super) fn write(&self, into: &mut impl FnMut(&[u8])) {
        into(self.algorithm.as_bytes());
        into(b"\n");
        into(self.stamp);
        into(b"\n");
        self.scope.write(into);
        for hash in self.hashes {
            into(b"\n");
            into(crate::base::hex::digits(hash).as_flattened());
        }
    }
}
