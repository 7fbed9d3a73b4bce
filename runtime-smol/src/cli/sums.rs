//! Hashes the bytes that `lode put` sends or `lode get` receives, and compares them with the object's ETag.
//!
//! An ETag of the HTTP API is a BLAKE3 hash. An S3 ETag is an MD5 hash, or for a multipart upload the MD5 hash of the parts' hashes.
//! Through S3, an object that was stored through the HTTP API shows its BLAKE3 hash.

use lode_core::base::checksum::Checksum;
use lode_core::object::etag::ETag;
use lode_core::object::etag::s3::S3ETag;
use md5::{Digest as _, Md5};

/// The checksums of the bytes so far. The default is for the HTTP API.
#[derive(Debug, Default)]
pub(super) struct Sums {
    blake3: blake3::Hasher,
    /// MD5 is slow, so it is computed only for the S3 API.
    md5: Option<Md5OfParts>,
    alias: Option<ETagAlias>,
}

/// An imported object keeps the ETag that it had in the other store, which may not be a hash that we can compute.
#[derive(Debug, Clone, Copy)]
pub(super) struct ETagAlias {
    /// The ETag that the server shows.
    pub(super) shown: S3ETag,
    /// The ETag that Lode has computed for the same bytes.
    pub(super) content: S3ETag,
}

/// An object's ETag, and the ETag of the same kind that the hashed bytes have.
struct ETagPair {
    tagged: S3ETag,
    computed: S3ETag,
}

#[derive(Debug, Default)]
struct Md5OfParts {
    /// The length of all parts but the last. `None` if the object was stored in one request.
    part_bytes: Option<u64>,
    /// The hashes of the completed parts.
    finished: Vec<[u8; 16]>,
    current: Md5,
    current_bytes: u64,
}

/// The result of comparing the bytes with an ETag.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verification {
    Match,
    /// There is no ETag, or it cannot be computed from the bytes.
    Unknown,
    Mismatch {
        tagged: String,
        computed: String,
    },
}

impl Sums {
    /// Creates checksums for the S3 API. `part_bytes` is the length of the object's first part, if it was uploaded in parts.
    pub(super) fn for_s3(part_bytes: Option<u64>) -> Self {
        let part_bytes = part_bytes.filter(|bytes| *bytes > 0);
        Self { md5: Some(Md5OfParts { part_bytes, ..Md5OfParts::default() }), ..Self::default() }
    }

    pub(super) fn with_alias(self, alias: Option<ETagAlias>) -> Self {
        Self { alias, ..self }
    }

    /// Returns empty checksums of the same kinds, to start over.
    pub(super) fn emptied(&self) -> Self {
        self.md5.as_ref().map_or_else(Self::default, |md5| Self::for_s3(md5.part_bytes).with_alias(self.alias))
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.blake3.update(bytes);
        if let Some(md5) = &mut self.md5 {
            md5.update(bytes);
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.blake3.count()
    }

    pub(super) fn checksum(&self) -> Checksum {
        Checksum::new(*self.blake3.finalize().as_bytes())
    }

    /// Whether these checksums can show that bytes belong to this ETag. Only then does a download resume with the bytes from an
    /// earlier run.
    pub(super) fn can_confirm(&self, etag: Option<&str>) -> bool {
        self.comparable_etags(etag).is_some()
    }

    /// Compares the bytes with an ETag.
    pub(super) fn verify(&self, etag: Option<&str>) -> Verification {
        let Some(ETagPair { tagged, computed }) = self.comparable_etags(etag) else { return Verification::Unknown };
        if tagged == computed {
            Verification::Match
        } else if matches!(tagged, S3ETag::Parts { .. }) {
            // We assume that all parts are as long as the first. If they were not, intact bytes have another ETag, too.
            Verification::Unknown
        } else {
            Verification::Mismatch { tagged: tagged.bare().to_string(), computed: computed.bare().to_string() }
        }
    }

    /// Returns `None` if these checksums cannot produce an ETag of this kind.
    fn comparable_etags(&self, etag: Option<&str>) -> Option<ETagPair> {
        let etag = etag?;
        let blake3_pair =
            |checksum| ETagPair { tagged: S3ETag::Plain(checksum), computed: S3ETag::Plain(self.checksum()) };
        let Some(md5) = &self.md5 else {
            let http_etag: ETag = etag.parse().ok()?;
            return Some(blake3_pair(http_etag.checksum()));
        };
        let shown: S3ETag = etag.parse().ok()?;
        let tagged = match self.alias {
            Some(alias) if alias.shown == shown => alias.content,
            Some(_) | None => shown,
        };
        let is_split_into_parts = md5.part_bytes.is_some();
        let last_part_hash: [u8; 16] = md5.current.clone().finalize().into();
        match tagged {
            // `Checksum` and `Plain` are two spellings of a BLAKE3 hash. `Content` is the MD5 hash of an upload in one request.
            S3ETag::Checksum(checksum) | S3ETag::Plain(checksum) => Some(blake3_pair(checksum)),
            S3ETag::Content(_) if !is_split_into_parts => {
                Some(ETagPair { tagged, computed: S3ETag::Content(last_part_hash) })
            }
            S3ETag::Parts { count, .. } if is_split_into_parts || count == 1 => {
                let part_hashes = md5.finished.iter().copied().chain([last_part_hash]);
                Some(ETagPair { tagged, computed: S3ETag::of_parts(part_hashes) })
            }
            S3ETag::Content(_) | S3ETag::Parts { .. } => None,
        }
    }
}

impl Md5OfParts {
    fn update(&mut self, mut bytes: &[u8]) {
        let part_bytes = self.part_bytes.unwrap_or(u64::MAX);
        while !bytes.is_empty() {
            // A full part is finished only when more bytes follow, so that there is never an empty last part.
            if self.current_bytes == part_bytes {
                self.finished.push(self.current.finalize_reset().into());
                self.current_bytes = 0;
            }
            let room = usize::try_from(part_bytes - self.current_bytes).unwrap_or(usize::MAX);
            let (now, later) = bytes.split_at(room.min(bytes.len()));
            self.current.update(now);
            self.current_bytes += now.len() as u64;
            bytes = later;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verify_chunks(mut sums: Sums, chunks: &[&str], etag: S3ETag) -> Verification {
        chunks.iter().for_each(|chunk| sums.update(chunk.as_bytes()));
        sums.verify(Some(&etag.to_string()))
    }

    fn md5(text: &str) -> [u8; 16] {
        Md5::digest(text).into()
    }

    #[test]
    fn an_md5_confirms_or_refutes() {
        let etag = S3ETag::Content(md5("hello"));
        assert_eq!(verify_chunks(Sums::for_s3(None), &["he", "llo"], etag), Verification::Match);
        assert!(matches!(verify_chunks(Sums::for_s3(None), &["hullo"], etag), Verification::Mismatch { .. }));
        assert_eq!(verify_chunks(Sums::default(), &["hullo"], etag), Verification::Unknown);
        let of_plain = S3ETag::Checksum(Checksum::new(*blake3::hash(b"hello").as_bytes()));
        assert_eq!(verify_chunks(Sums::for_s3(None), &["hello"], of_plain), Verification::Match);
    }

    #[test]
    fn parts_of_one_length_are_confirmed_and_others_are_not_refuted() {
        let of = |parts: &[&str]| S3ETag::of_parts(parts.iter().map(|part| md5(part)));
        let sums = || Sums::for_s3(Some(3));
        assert_eq!(verify_chunks(sums(), &["a", "bcdefg"], of(&["abc", "def", "g"])), Verification::Match);
        assert_eq!(verify_chunks(sums(), &["abc", "def"], of(&["abc", "def"])), Verification::Match);
        assert_eq!(verify_chunks(sums(), &["abcdefg"], of(&["abc", "defg"])), Verification::Unknown);
        assert_eq!(verify_chunks(Sums::for_s3(None), &["abc"], of(&["abc"])), Verification::Match);
    }
}
