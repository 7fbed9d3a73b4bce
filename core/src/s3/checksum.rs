//! The checksums that clients send with a body and can request later. They are computed while the body passes.

mod body_md5;

use alloc::borrow::Cow;
use alloc::string::String;
use core::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use crc_fast::CrcAlgorithm;
use sha1::Sha1;
use sha2::{Digest as _, Sha256};

#[doc(hidden)]
pub use self::body_md5::Md5;
use super::error::{ErrorCode, S3Error};
use super::members::is_missing_checksum;
use super::request::RequestHead;

/// The algorithm of a checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChecksumAlgorithm {
    Crc32,
    Crc32c,
    Crc64Nvme,
    Sha1,
    Sha256,
    Md5,
}

/// The checksum of a body.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct S3Checksum {
    algorithm: ChecksumAlgorithm,
    /// Padded with zeros.
    bytes: [u8; 32],
}

/// The checksum of a stored object. It covers the content, or the checksums of the parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectChecksum {
    pub checksum: S3Checksum,
    /// The number of parts, if the checksum covers the checksums of the parts (`COMPOSITE`).
    pub parts: Option<u16>,
}

/// Computes the checksum of a body that arrives in chunks.
#[derive(Debug, Clone)]
pub struct ChecksumHasher(State);

#[derive(Debug, Clone)]
enum State {
    Crc(ChecksumAlgorithm, crc_fast::Digest),
    Sha1(Sha1),
    Sha256(Sha256),
    Md5(Md5),
}

/// The checksum that a request announces for its body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestedChecksum {
    /// The value from a header.
    Known(S3Checksum),
    /// A checksum with this algorithm follows the body. [`ChunkedBody`](super::chunked::ChunkedBody) returns it at the
    /// end.
    Trailing(ChecksumAlgorithm),
}

impl ChecksumAlgorithm {
    /// All supported algorithms.
    pub const ALL: [Self; 6] = [Self::Crc32, Self::Crc32c, Self::Crc64Nvme, Self::Sha1, Self::Sha256, Self::Md5];

    /// The name in `x-amz-checksum-algorithm` and in XML.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Crc32 => "CRC32",
            Self::Crc32c => "CRC32C",
            Self::Crc64Nvme => "CRC64NVME",
            Self::Sha1 => "SHA1",
            Self::Sha256 => "SHA256",
            Self::Md5 => "MD5",
        }
    }

    /// The header that contains the checksum.
    #[must_use]
    pub const fn header(self) -> &'static str {
        match self {
            Self::Crc32 => "x-amz-checksum-crc32",
            Self::Crc32c => "x-amz-checksum-crc32c",
            Self::Crc64Nvme => "x-amz-checksum-crc64nvme",
            Self::Sha1 => "x-amz-checksum-sha1",
            Self::Sha256 => "x-amz-checksum-sha256",
            Self::Md5 => "x-amz-checksum-md5",
        }
    }

    /// The XML element that contains the checksum.
    #[must_use]
    pub const fn element(self) -> &'static str {
        match self {
            Self::Crc32 => "ChecksumCRC32",
            Self::Crc32c => "ChecksumCRC32C",
            Self::Crc64Nvme => "ChecksumCRC64NVME",
            Self::Sha1 => "ChecksumSHA1",
            Self::Sha256 => "ChecksumSHA256",
            Self::Md5 => "ChecksumMD5",
        }
    }

    /// The length of a checksum in bytes.
    #[must_use]
    pub const fn size(self) -> usize {
        match self {
            Self::Crc32 | Self::Crc32c => 4,
            Self::Crc64Nvme => 8,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Md5 => 16,
        }
    }

    /// Finds an algorithm by its name, in any case.
    ///
    /// # Errors
    /// `InvalidRequest` if the algorithm is unknown; `NotImplemented` if only Amazon S3 has it.
    pub fn named(name: &str) -> Result<Self, S3Error> {
        Self::ALL.into_iter().find(|algorithm| algorithm.name().eq_ignore_ascii_case(name)).ok_or_else(|| unknown(name))
    }

    fn of_header(name: &str) -> Result<Self, S3Error> {
        Self::ALL
            .into_iter()
            .find(|algorithm| algorithm.header().eq_ignore_ascii_case(name))
            .ok_or_else(|| unknown(name))
    }

    const fn crc(self) -> Option<CrcAlgorithm> {
        match self {
            Self::Crc32 => Some(CrcAlgorithm::Crc32IsoHdlc),
            Self::Crc32c => Some(CrcAlgorithm::Crc32Iscsi),
            Self::Crc64Nvme => Some(CrcAlgorithm::Crc64Nvme),
            Self::Sha1 | Self::Sha256 | Self::Md5 => None,
        }
    }
}

impl S3Checksum {
    /// Makes a checksum from its bytes. Their number must be the [size](ChecksumAlgorithm::size) for the algorithm.
    #[must_use]
    pub fn new(algorithm: ChecksumAlgorithm, hash: &[u8]) -> Self {
        assert_eq!(hash.len(), algorithm.size(), "the checksum has the length that its algorithm produces");
        let mut bytes = [0; 32];
        bytes.iter_mut().zip(hash).for_each(|(into, byte)| *into = *byte);
        Self { algorithm, bytes }
    }

    /// Parses the Base64 value of a header or element.
    ///
    /// # Errors
    /// `BadDigest` if the value is not a checksum of this algorithm.
    pub fn read(algorithm: ChecksumAlgorithm, text: &str) -> Result<Self, S3Error> {
        let decoded = STANDARD.decode(text).ok().filter(|decoded| decoded.len() == algorithm.size());
        let Some(decoded) = decoded else {
            let message = alloc::format!("Value for {} header is invalid.", algorithm.header());
            return Err(S3Error::new(ErrorCode::BadDigest).with_message(message));
        };
        Ok(Self::new(algorithm, &decoded))
    }

    #[must_use]
    pub const fn algorithm(&self) -> ChecksumAlgorithm {
        self.algorithm
    }

    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.bytes.get(..self.algorithm.size()).unwrap_or_default()
    }

    /// The checksum of a multipart object, computed from the checksums of its parts (`COMPOSITE`). Responses append `-`
    /// and the number of parts.
    #[must_use]
    pub fn composite(algorithm: ChecksumAlgorithm, parts: impl IntoIterator<Item = Self>) -> Self {
        let mut hasher = ChecksumHasher::new(algorithm);
        parts.into_iter().for_each(|part| hasher.update(part.as_bytes()));
        hasher.finish()
    }

    /// The checksum of two bodies in a row (`FULL_OBJECT`). `next_bytes` is the length of the second one. Only CRCs can
    /// be combined like this.
    #[must_use]
    pub fn joined(self, next: Self, next_bytes: u64) -> Option<Self> {
        let crc = self.algorithm.crc().filter(|_| self.algorithm == next.algorithm)?;
        let joined = crc_fast::checksum_combine(crc, self.number(), next.number(), next_bytes);
        Some(Self::of_number(self.algorithm, joined))
    }

    fn number(&self) -> u64 {
        self.as_bytes().iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    fn of_number(algorithm: ChecksumAlgorithm, number: u64) -> Self {
        let bytes = number.to_be_bytes();
        Self::new(algorithm, bytes.get(bytes.len() - algorithm.size()..).unwrap_or_default())
    }
}

/// The Base64 form for headers and XML.
impl fmt::Display for S3Checksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text: String = STANDARD.encode(self.as_bytes());
        f.write_str(&text)
    }
}

impl fmt::Debug for S3Checksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{self}", self.algorithm.name())
    }
}

impl ObjectChecksum {
    /// Reads the checksum that a request gives for a completed upload, for example `x-amz-checksum-sha256: …=-3`.
    ///
    /// # Errors
    /// The same as [`RequestedChecksum::read`].
    pub fn of_upload(head: &RequestHead<'_>) -> Result<Option<Self>, S3Error> {
        let Some((algorithm, text)) = given(head)? else { return Ok(None) };
        Self::read(algorithm, &text).map(Some)
    }

    /// Parses the value of a header: Base64, followed by `-` and the number of parts if it covers the checksums of the
    /// parts.
    ///
    /// # Errors
    /// The same as [`S3Checksum::read`].
    pub fn read(algorithm: ChecksumAlgorithm, text: &str) -> Result<Self, S3Error> {
        let (text, parts) = match text.rsplit_once('-').map(|(text, count)| (text, count.parse().ok())) {
            Some((text, Some(parts))) => (text, Some(parts)),
            Some((_, None)) | None => (text, None),
        };
        Ok(Self { checksum: S3Checksum::read(algorithm, text)?, parts })
    }

    /// The value of the header `x-amz-checksum-type`.
    #[must_use]
    pub const fn type_name(&self) -> &'static str {
        if self.parts.is_some() { "COMPOSITE" } else { "FULL_OBJECT" }
    }
}

/// The form for headers and XML.
impl fmt::Display for ObjectChecksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.checksum.fmt(f)?;
        self.parts.map_or(Ok(()), |parts| write!(f, "-{parts}"))
    }
}

impl ChecksumHasher {
    #[must_use]
    pub fn new(algorithm: ChecksumAlgorithm) -> Self {
        Self(match algorithm {
            ChecksumAlgorithm::Crc32 => State::Crc(algorithm, crc_fast::Digest::new(CrcAlgorithm::Crc32IsoHdlc)),
            ChecksumAlgorithm::Crc32c => State::Crc(algorithm, crc_fast::Digest::new(CrcAlgorithm::Crc32Iscsi)),
            ChecksumAlgorithm::Crc64Nvme => State::Crc(algorithm, crc_fast::Digest::new(CrcAlgorithm::Crc64Nvme)),
            ChecksumAlgorithm::Sha1 => State::Sha1(Sha1::new()),
            ChecksumAlgorithm::Sha256 => State::Sha256(Sha256::new()),
            ChecksumAlgorithm::Md5 => State::Md5(Md5::new()),
        })
    }

    pub fn update(&mut self, bytes: &[u8]) {
        match &mut self.0 {
            State::Crc(_, digest) => digest.update(bytes),
            State::Sha1(hash) => hash.update(bytes),
            State::Sha256(hash) => hash.update(bytes),
            State::Md5(hash) => hash.update(bytes),
        }
    }

    #[must_use]
    pub fn finish(self) -> S3Checksum {
        match self.0 {
            State::Crc(algorithm, digest) => S3Checksum::of_number(algorithm, digest.finalize()),
            State::Sha1(hash) => S3Checksum::new(ChecksumAlgorithm::Sha1, &hash.finalize()),
            State::Sha256(hash) => S3Checksum::new(ChecksumAlgorithm::Sha256, &hash.finalize()),
            State::Md5(hash) => S3Checksum::new(ChecksumAlgorithm::Md5, &hash.finalize()),
        }
    }
}

impl RequestedChecksum {
    /// Reads the checksum from the headers of an upload, or its announcement in `x-amz-trailer`.
    ///
    /// # Errors
    /// If there are several checksums, or if one is malformed or uses an unsupported algorithm. A requested check must
    /// not be skipped silently.
    pub fn read(head: &RequestHead<'_>) -> Result<Option<Self>, S3Error> {
        let given = given(head)?.map(|(algorithm, text)| S3Checksum::read(algorithm, &text)).transpose()?;
        let mut requested = given.filter(|checksum| !is_of_unknown_body(head, *checksum)).map(Self::Known);
        for name in head.list("x-amz-trailer")? {
            if name.get(..PREFIX.len()).is_some_and(|start| start.eq_ignore_ascii_case(PREFIX))
                && requested.replace(Self::Trailing(ChecksumAlgorithm::of_header(name)?)).is_some()
            {
                return Err(several());
            }
        }
        Ok(requested)
    }

    #[must_use]
    pub const fn algorithm(&self) -> ChecksumAlgorithm {
        match self {
            Self::Known(checksum) => checksum.algorithm(),
            Self::Trailing(algorithm) => *algorithm,
        }
    }
}

const PREFIX: &str = "x-amz-checksum-";

/// The checksum in the headers, with its algorithm.
fn given<'a>(head: &RequestHead<'a>) -> Result<Option<(ChecksumAlgorithm, Cow<'a, str>)>, S3Error> {
    let mut given = None;
    for name in head.names_with(PREFIX) {
        // These headers describe the checksum but do not contain it.
        if ["x-amz-checksum-algorithm", "x-amz-checksum-type", "x-amz-checksum-mode"].contains(&&*name) {
            continue;
        }
        let algorithm = ChecksumAlgorithm::of_header(&name)?;
        if given.replace((algorithm, head.field(algorithm.header())?.unwrap_or_default())).is_some() {
            return Err(several());
        }
    }
    Ok(given)
}

/// Whether this is the checksum of an empty body, given in the query. The AWS SDK for JavaScript adds it to all links for
/// uploads, because it does not know their body yet. S3 ignores it.
fn is_of_unknown_body(head: &RequestHead<'_>, checksum: S3Checksum) -> bool {
    let algorithm = checksum.algorithm();
    head.values(algorithm.header()).next().is_none() && checksum == ChecksumHasher::new(algorithm).finish()
}

fn several() -> S3Error {
    let message = "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.";
    S3Error::new(ErrorCode::InvalidRequest).with_message(message)
}

fn unknown(name: &str) -> S3Error {
    let code = if is_missing_checksum(name) { ErrorCode::NotImplemented } else { ErrorCode::InvalidRequest };
    let name: String = name.chars().take(80).collect();
    let message = alloc::format!(
        "The checksum algorithm {name} is not supported: use CRC32, CRC32C, CRC64NVME, SHA1, SHA256 or MD5."
    );
    S3Error::new(code).with_message(message)
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    fn checksum(algorithm: ChecksumAlgorithm, bytes: &[u8]) -> S3Checksum {
        let mut hasher = ChecksumHasher::new(algorithm);
        hasher.update(bytes);
        hasher.finish()
    }

    /// The check values from the catalogue of CRC algorithms, and the results of Python's hashlib.
    #[test]
    fn known_bodies_have_known_checksums() {
        for (algorithm, expected) in [
            (ChecksumAlgorithm::Crc32, "y/Q5Jg=="),
            (ChecksumAlgorithm::Crc32c, "4waSgw=="),
            (ChecksumAlgorithm::Crc64Nvme, "rosUhgp5mIg="),
            (ChecksumAlgorithm::Sha1, "98O8HYCOBHMq32eZZczDTKeuNEE="),
            (ChecksumAlgorithm::Sha256, "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU="),
            (ChecksumAlgorithm::Md5, "JfnnlDI7RTiF9RgfG2JNCw=="),
        ] {
            let checksum = checksum(algorithm, b"123456789");
            assert_eq!(checksum.to_string(), expected, "{algorithm:?}");
            assert_eq!(S3Checksum::read(algorithm, expected), Ok(checksum));
            assert_eq!(ChecksumAlgorithm::named(algorithm.name()), Ok(algorithm));
            for wrong in ["", &expected[1..], "AAAA", &expected.replace('=', "")] {
                assert!(S3Checksum::read(algorithm, wrong).is_err(), "{wrong}");
            }
        }
    }

    #[test]
    fn a_request_gives_one_checksum() {
        let read = |target: &[u8], headers: &[(&str, &[u8])]| {
            RequestedChecksum::read(&RequestHead { method: "PUT", target, headers }).map_err(|error| error.code())
        };
        let known = |body| Ok(Some(RequestedChecksum::Known(checksum(ChecksumAlgorithm::Crc32, body))));
        assert_eq!(read(b"/", &[("x-amz-checksum-type", b"COMPOSITE")]), Ok(None));
        assert_eq!(read(b"/", &[("X-Amz-Checksum-Crc32", b"y/Q5Jg==")]), known(b"123456789"));
        assert_eq!(read(b"/?x-amz-checksum-crc32=y/Q5Jg%3D%3D", &[]), known(b"123456789"));
        assert_eq!(read(b"/", &[("x-amz-checksum-crc32", b"AAAAAA==")]), known(b""));
        assert_eq!(read(b"/?x-amz-checksum-crc32=AAAAAA%3D%3D", &[]), Ok(None), "the body was unknown");
        let trailing = Ok(Some(RequestedChecksum::Trailing(ChecksumAlgorithm::Crc64Nvme)));
        assert_eq!(read(b"/", &[("x-amz-trailer", b"x-amz-checksum-crc64nvme")]), trailing);
        for headers in [
            &[("x-amz-checksum-crc32", &b"y/Q5Jg=="[..]), ("x-amz-checksum-crc32c", b"4waSgw==")][..],
            &[("x-amz-checksum-crc32", b"y/Q5Jg=="), ("x-amz-trailer", b"x-amz-checksum-crc32")],
            &[("x-amz-trailer", b"x-amz-checksum-new")],
        ] {
            assert_eq!(read(b"/", headers), Err(ErrorCode::InvalidRequest), "{headers:?}");
        }
        assert_eq!(read(b"/", &[("x-amz-trailer", b"x-amz-checksum-sha512")]), Err(ErrorCode::NotImplemented));
        assert_eq!(read(b"/", &[("x-amz-checksum-crc32", b"?")]), Err(ErrorCode::BadDigest));
    }

    #[test]
    fn the_checksum_of_an_upload_tells_its_parts() {
        let read = |value: &str| {
            let headers = [("x-amz-checksum-crc32", value.as_bytes())];
            ObjectChecksum::of_upload(&RequestHead { method: "POST", target: b"/", headers: &headers })
        };
        for (value, parts) in [("y/Q5Jg==", None), ("y/Q5Jg==-12", Some(12))] {
            let checksum = read(value).unwrap().unwrap();
            assert_eq!((checksum.parts, checksum.to_string()), (parts, value.to_string()));
        }
        assert!(read("y/Q5Jg==-x").is_err());
    }

    proptest! {
        #[test]
        fn chunks_make_no_difference(one: Vec<u8>, other: Vec<u8>) {
            for algorithm in ChecksumAlgorithm::ALL {
                let whole = checksum(algorithm, &[&one[..], &other].concat());
                let mut hasher = ChecksumHasher::new(algorithm);
                hasher.update(&one);
                hasher.update(&other);
                prop_assert_eq!(hasher.finish(), whole);
                let joined = checksum(algorithm, &one).joined(checksum(algorithm, &other), other.len() as u64);
                prop_assert_eq!(joined, algorithm.crc().map(|_| whole));
            }
        }
    }
}
