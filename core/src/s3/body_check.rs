//! Checks a body against what the request says about it: the signed hash, `Content-MD5`, and a checksum in a header or
//! after the body.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::checksum::{ChecksumAlgorithm, ChecksumHasher, RequestedChecksum, S3Checksum};
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::signature::Payload;
use super::upload::content_md5;

/// Hashes the content of a body while it passes, once for each required algorithm.
#[derive(Debug, Clone)]
pub struct BodyCheck {
    hashers: Vec<(ChecksumAlgorithm, ChecksumHasher)>,
    /// The expected checksums, each with the error to return if it does not match.
    expected: Vec<(S3Checksum, ErrorCode)>,
    requested: Option<RequestedChecksum>,
    /// The algorithm of [`BodySums::checksum`].
    kept: Option<ChecksumAlgorithm>,
}

/// The checksums of a received body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BodySums {
    /// For the entity tag, if requested.
    pub md5: Option<[u8; 16]>,
    /// The checksum that the client sent, unless another one is to be [kept](BodyCheck::keep). It is stored with the object and repeated in the response.
    pub checksum: Option<S3Checksum>,
}

/// The part of a [`BodyCheck`] that waits for an MD5 which is computed elsewhere.
#[derive(Debug)]
pub(crate) struct Md5Check {
    expected: Vec<(S3Checksum, ErrorCode)>,
}

impl Md5Check {
    /// # Errors
    /// `BadDigest` if the request has another MD5.
    pub(crate) fn finish(self, md5: [u8; 16]) -> Result<(), S3Error> {
        let computed = S3Checksum::new(ChecksumAlgorithm::Md5, &md5);
        let wrong = self.expected.iter().find(|(expected, _)| *expected != computed);
        wrong.map_or(Ok(()), |(expected, code)| Err(mismatch(*code, expected, Some(&computed))))
    }
}

impl BodyCheck {
    /// Prepares the checks for this request. Set `needs_md5` for objects and parts, because they get an entity tag.
    ///
    /// # Errors
    /// If a digest or checksum is malformed or uses an unsupported algorithm.
    pub fn new(head: &RequestHead<'_>, payload: &Payload, needs_md5: bool) -> Result<Self, S3Error> {
        let requested = RequestedChecksum::read(head)?;
        let kept = requested.map(|requested| requested.algorithm());
        let mut check = Self { hashers: Vec::new(), expected: Vec::new(), requested, kept };
        if let Payload::Hashed(hash) = payload {
            check.expect(S3Checksum::new(ChecksumAlgorithm::Sha256, hash), ErrorCode::XAmzContentSHA256Mismatch);
        }
        if let Some(md5) = content_md5(head)? {
            check.expect(S3Checksum::new(ChecksumAlgorithm::Md5, &md5), ErrorCode::BadDigest);
        }
        match requested {
            Some(RequestedChecksum::Known(checksum)) => check.expect(checksum, ErrorCode::BadDigest),
            Some(RequestedChecksum::Trailing(algorithm)) => check.compute(algorithm),
            None => {}
        }
        if needs_md5 {
            check.compute(ChecksumAlgorithm::Md5);
        }
        Ok(check)
    }

    /// Keeps this checksum, even if the client sends another one, which is still checked. Call it before the first
    /// [`update`](Self::update).
    pub fn keep(&mut self, algorithm: ChecksumAlgorithm) {
        self.kept = Some(algorithm);
        self.compute(algorithm);
    }

    /// Stops computing and checking the MD5. Does nothing if none is needed, or if it also serves as the checksum.
    pub(crate) fn split_off_md5(&mut self) -> Option<Md5Check> {
        let md5 = ChecksumAlgorithm::Md5;
        if self.kept == Some(md5) || self.requested.is_some_and(|requested| requested.algorithm() == md5) {
            return None;
        }
        self.hashers.remove(self.hashers.iter().position(|(algorithm, _)| *algorithm == md5)?);
        Some(Md5Check { expected: self.expected.extract_if(.., |(sum, _)| sum.algorithm() == md5).collect() })
    }

    /// Adds the next chunk of content.
    pub fn update(&mut self, content: &[u8]) {
        self.hashers.iter_mut().for_each(|(_, hasher)| hasher.update(content));
    }

    /// Compares the checksums. `trailing` is the result of
    /// [`ChunkedBody::finish`](super::chunked::ChunkedBody::finish), if the body was chunked.
    ///
    /// # Errors
    /// `XAmzContentSHA256Mismatch` or `BadDigest` if the body does not match the request.
    pub fn finish(mut self, trailing: Option<S3Checksum>) -> Result<BodySums, S3Error> {
        if let Some(checksum) = trailing {
            self.expected.push((checksum, ErrorCode::BadDigest));
        } else if let Some(RequestedChecksum::Trailing(_)) = self.requested {
            return Err(S3Error::new(ErrorCode::IncompleteBody).with_message("The announced checksum is missing."));
        }
        let computed: Vec<_> = self.hashers.into_iter().map(|(_, hasher)| hasher.finish()).collect();
        let of = |algorithm| computed.iter().find(|checksum| checksum.algorithm() == algorithm);
        if let Some((expected, code)) = self.expected.iter().find(|(expected, _)| !computed.contains(expected)) {
            return Err(mismatch(*code, expected, of(expected.algorithm())));
        }
        Ok(BodySums {
            md5: of(ChecksumAlgorithm::Md5).and_then(|md5| md5.as_bytes().try_into().ok()),
            checksum: self.kept.and_then(of).copied(),
        })
    }

    fn expect(&mut self, checksum: S3Checksum, otherwise: ErrorCode) {
        self.expected.push((checksum, otherwise));
        self.compute(checksum.algorithm());
    }

    fn compute(&mut self, algorithm: ChecksumAlgorithm) {
        if self.hashers.iter().all(|(known, _)| *known != algorithm) {
            self.hashers.push((algorithm, ChecksumHasher::new(algorithm)));
        }
    }
}

/// The error for a body with another checksum than expected. As on S3, it has both in the notation of the request.
fn mismatch(code: ErrorCode, expected: &S3Checksum, computed: Option<&S3Checksum>) -> S3Error {
    let message = alloc::format!("The {} you specified did not match what we received.", expected.algorithm().name());
    let error = S3Error::new(code).with_message(message);
    let Some(computed) = computed else { return error };
    if code == ErrorCode::XAmzContentSHA256Mismatch {
        let hex = |sum: &S3Checksum| sum.as_bytes().iter().map(|byte| alloc::format!("{byte:02x}")).collect::<String>();
        return error.with("ClientComputedContentSHA256", hex(expected)).with("S3ComputedContentSHA256", hex(computed));
    }
    error.with("ExpectedDigest", expected.to_string()).with("CalculatedDigest", computed.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::access_key::SecretKey;
    use crate::s3::samples::{SECRET_KEY, SIGNED_AT, Sample};
    use crate::s3::signature::{Claim, SigningKey};

    const CRC32: &str = "NhCmhg==";

    fn check(sample: &Sample, body: &[u8], trailing: Option<&str>) -> Result<BodySums, ErrorCode> {
        let head = sample.head();
        let claim = Claim::read(&head, &[], SIGNED_AT).unwrap().unwrap();
        let key = SigningKey::derive(&SecretKey::new(SECRET_KEY.into()), claim.scope());
        let payload = claim.verify(&head, &key).unwrap();
        let mut check = BodyCheck::new(&head, &payload, true).map_err(|error| error.code())?;
        body.chunks(2).for_each(|chunk| check.update(chunk));
        let trailing = trailing.map(|text| S3Checksum::read(ChecksumAlgorithm::Crc32, text).unwrap());
        check.finish(trailing).map_err(|error| error.code())
    }

    #[test]
    fn a_body_is_what_its_request_says() {
        let mut sample = Sample::named("a part");
        let sums = check(&sample, b"hello", None).unwrap();
        assert_eq!(sums.checksum, S3Checksum::read(ChecksumAlgorithm::Crc32, CRC32).ok());
        assert_eq!(sums.md5.map(|md5| md5[..2].to_vec()), Some(alloc::vec![0x5d, 0x41]));
        assert_eq!(check(&sample, b"hallo", None), Err(ErrorCode::XAmzContentSHA256Mismatch));
        sample.headers.push(("Content-MD5", b"1B2M2Y8AsgTpgAmY7PhCfg=="));
        assert_eq!(check(&sample, b"hello", None), Err(ErrorCode::BadDigest));
    }

    #[test]
    fn a_checksum_behind_the_body_counts_as_much() {
        let sample = Sample::named("over TLS, a trailer");
        assert!(check(&sample, b"hello", Some(CRC32)).unwrap().checksum.is_some());
        assert_eq!(check(&sample, b"hallo", Some(CRC32)), Err(ErrorCode::BadDigest));
        assert_eq!(check(&sample, b"hello", None), Err(ErrorCode::IncompleteBody));
    }
}
