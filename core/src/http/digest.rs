//! Digests that a client sends with a body, so that the server can refuse a body that was damaged on the way.
//!
//! The supported headers are `Repr-Digest` and `Content-Digest` (RFC 9530; for a body without a content range they mean
//! the same), `Digest` (RFC 3230, which later versions of the seed use) and `Content-MD5` (RFC 1864). A request may
//! have several. Each digest with a known algorithm must match. Unknown algorithms are ignored, as in RFC 9530 §2. A
//! digest with a known algorithm must be readable, because a requested check must not be skipped silently.

mod fields;

use alloc::string::String;
use core::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// A hash of a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Digest {
    /// SHA-256.
    Sha256([u8; 32]),
    /// MD5 protects only against accidental damage.
    Md5([u8; 16]),
}

/// The format of a `Repr-Digest` member.
impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (algorithm, base64): (_, String) = match self {
            Self::Sha256(hash) => ("sha-256", STANDARD.encode(hash)),
            Self::Md5(hash) => ("md5", STANDARD.encode(hash)),
        };
        write!(f, "{algorithm}=:{base64}:")
    }
}

/// The digests that the request gives for its body.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RequestedDigests {
    pub sha256: Option<[u8; 32]>,
    pub md5: Option<[u8; 16]>,
}

/// The computed digests of the received body. Only the requested ones are needed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ComputedDigests {
    pub sha256: Option<[u8; 32]>,
    pub md5: Option<[u8; 16]>,
}

impl RequestedDigests {
    /// Reads the digests from the headers of a request. Other headers are ignored. Header names may have any case.
    ///
    /// # Errors
    /// If a digest is malformed, or two digests contradict each other. HTTP: 400.
    pub fn from_headers<'a>(headers: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, DigestError> {
        let mut requested = Self::default();
        for (name, value) in headers {
            fields::read(name, value, &mut |digest| requested.add(digest))?;
        }
        Ok(requested)
    }

    /// Whether the request has no digest that we can check.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Compares the body with the requested digests.
    ///
    /// # Errors
    /// [`DigestMismatch::Different`] if they differ (HTTP: 400), [`DigestMismatch::NotComputed`] if the caller has not
    /// computed a requested digest.
    pub fn matches(&self, computed: &ComputedDigests) -> Result<(), DigestMismatch> {
        let pairs = [
            (self.sha256.map(Digest::Sha256), computed.sha256.map(Digest::Sha256)),
            (self.md5.map(Digest::Md5), computed.md5.map(Digest::Md5)),
        ];
        for (requested, computed) in pairs {
            match (requested, computed) {
                (Some(requested), Some(computed)) if requested != computed => {
                    return Err(DigestMismatch::Different { requested, computed });
                }
                (Some(requested), None) => return Err(DigestMismatch::NotComputed { requested }),
                (Some(_), Some(_)) | (None, _) => {}
            }
        }
        Ok(())
    }

    fn add(&mut self, digest: Digest) -> Result<(), DigestError> {
        let before = match digest {
            Digest::Sha256(hash) => self.sha256.replace(hash).map(Digest::Sha256),
            Digest::Md5(hash) => self.md5.replace(hash).map(Digest::Md5),
        };
        match before {
            Some(before) if before != digest => Err(DigestError::Contradiction { one: before, other: digest }),
            Some(_) | None => Ok(()),
        }
    }
}

/// Why a digest in a request cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DigestError {
    /// The digest is malformed.
    #[error("the header {header} is invalid: write {expected}")]
    Malformed {
        /// The name of the header.
        header: &'static str,
        /// A description of the valid format.
        expected: &'static str,
    },
    /// Two digests with the same algorithm differ.
    #[error("the request gives two different digests of its body: {one} and {other}")]
    Contradiction {
        one: Digest,
        /// The other one, with the same algorithm.
        other: Digest,
    },
}

/// Why the body does not count as what the request describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DigestMismatch {
    /// The digests differ.
    #[error("the received body has the digest {computed}, but the request says {requested}; send it again")]
    Different {
        /// From the request.
        requested: Digest,
        /// From the received body.
        computed: Digest,
    },
    /// A server bug: the digest was not computed, so the body could not be checked.
    #[error("the server did not compute the requested digest ({requested}), so the body was not stored")]
    NotComputed {
        /// From the request.
        requested: Digest,
    },
}

#[cfg(test)]
mod tests;
