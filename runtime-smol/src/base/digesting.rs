//! Computes the digests that a client has announced for its body, while the body streams through.

use lode_core::http::digest::{ComputedDigests, DigestMismatch, RequestedDigests};
use lode_core::s3::checksum::{ChecksumAlgorithm, ChecksumHasher};
use sha2::{Digest as _, Sha256};

/// Computes the requested digests of a body, and no others.
#[derive(Debug, Clone)]
pub(crate) struct Digesting {
    requested: RequestedDigests,
    sha256: Option<Sha256>,
    md5: Option<ChecksumHasher>,
}

impl Digesting {
    pub(crate) fn new(requested: RequestedDigests) -> Self {
        Self {
            sha256: requested.sha256.map(|_| Sha256::new()),
            md5: requested.md5.map(|_| ChecksumHasher::new(ChecksumAlgorithm::Md5)),
            requested,
        }
    }

    /// Adds the next chunk of the body.
    pub(crate) fn update(&mut self, chunk: &[u8]) {
        if let Some(sha256) = &mut self.sha256 {
            sha256.update(chunk);
        }
        if let Some(md5) = &mut self.md5 {
            md5.update(chunk);
        }
    }

    /// Returns the digests of everything added so far.
    pub(crate) fn computed(&self) -> ComputedDigests {
        ComputedDigests {
            sha256: self.sha256.clone().map(|sha256| sha256.finalize().into()),
            md5: self.md5.clone().and_then(|md5| md5.finish().as_bytes().try_into().ok()),
        }
    }

    /// Checks that everything added so far has the digests that the client sent.
    ///
    /// # Errors
    /// If a digest differs.
    pub(crate) fn verify(&self) -> Result<(), DigestMismatch> {
        self.requested.matches(&self.computed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digests_asked_for_are_computed_chunk_by_chunk() {
        let requested = RequestedDigests { sha256: Some([0; 32]), md5: None };
        let mut digesting = Digesting::new(requested);
        digesting.update(b"a");
        digesting.update(b"bc");
        let computed = digesting.computed();
        // FIPS 180-2, appendix B.1.
        assert_eq!(computed.sha256.unwrap()[..4], [0xba, 0x78, 0x16, 0xbf]);
        assert_eq!(computed.md5, None);
        assert!(digesting.verify().is_err());
    }
}
