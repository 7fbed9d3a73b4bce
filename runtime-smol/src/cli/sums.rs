//! The checksums of the bytes that a command sends or receives, to compare them with the entity tag of the object.

use lode_core::base::checksum::Checksum;
use lode_core::object::etag::ETag;
use lode_core::object::etag::s3::S3ETag;
use md5::{Digest as _, Md5};

use crate::startup::failure::Failure;

/// The checksums of the bytes so far.
#[derive(Debug, Default)]
pub(super) struct Sums {
    blake3: blake3::Hasher,
    /// Only for S3, because it is slow.
    md5: Option<Md5OfParts>,
    /// An entity tag from another store, and the one that the same bytes have got here.
    alias: Option<(S3ETag, S3ETag)>,
}

#[derive(Debug, Default)]
struct Md5OfParts {
    /// The length of all parts but the last. `None` if the object was stored in one request.
    part_bytes: Option<u64>,
    finished: Vec<[u8; 16]>,
    current: Md5,
    current_bytes: u64,
}

/// What an entity tag says about the bytes.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Right,
    Unknown,
    Wrong { tagged: String, computed: String },
}

impl Sums {
    /// For an object of S3. `part_bytes` is the length of its first part, if it was uploaded in parts.
    pub(super) fn for_s3(part_bytes: Option<u64>) -> Self {
        let part_bytes = part_bytes.filter(|bytes| *bytes > 0);
        Self { md5: Some(Md5OfParts { part_bytes, ..Md5OfParts::default() }), ..Self::default() }
    }

    pub(super) fn with_alias(self, alias: Option<(S3ETag, S3ETag)>) -> Self {
        Self { alias, ..self }
    }

    /// The same kinds of checksums, of no bytes.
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

    /// Whether these checksums can show that bytes belong to this entity tag.
    pub(super) fn can_confirm(&self, etag: Option<&str>) -> bool {
        self.pair(etag).is_some()
    }

    /// Compares the bytes with an entity tag.
    pub(super) fn judge(&self, etag: Option<&str>) -> Verdict {
        match self.pair(etag) {
            Some((tagged, computed)) if tagged == computed => Verdict::Right,
            // The parts may have had different lengths.
            None | Some((S3ETag::Parts { .. }, _)) => Verdict::Unknown,
            Some((tagged, computed)) => {
                Verdict::Wrong { tagged: tagged.bare().to_string(), computed: computed.bare().to_string() }
            }
        }
    }

    /// The entity tag, and that of its kind which the bytes have.
    fn pair(&self, etag: Option<&str>) -> Option<(S3ETag, S3ETag)> {
        let plain = |checksum| Some((S3ETag::Plain(checksum), S3ETag::Plain(self.checksum())));
        let Some(md5) = &self.md5 else { return plain(etag?.parse::<ETag>().ok()?.checksum()) };
        let current = md5.current.clone().finalize().into();
        let tag = etag?.parse().ok()?;
        match self.alias.filter(|(shown, _)| *shown == tag).map_or(tag, |(_, computed)| computed) {
            S3ETag::Checksum(checksum) | S3ETag::Plain(checksum) => plain(checksum),
            tag @ S3ETag::Content(_) => md5.part_bytes.is_none().then_some((tag, S3ETag::Content(current))),
            tag @ S3ETag::Parts { count, .. } => (md5.part_bytes.is_some() || count == 1)
                .then(|| (tag, S3ETag::of_parts(md5.finished.iter().copied().chain([current])))),
        }
    }
}

impl Md5OfParts {
    fn update(&mut self, mut bytes: &[u8]) {
        let part_bytes = self.part_bytes.unwrap_or(u64::MAX);
        while !bytes.is_empty() {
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

impl Verdict {
    /// Whether bytes that were sent are confirmed.
    ///
    /// # Errors
    /// If the server has stored others.
    pub(super) fn of_sent(self) -> Result<bool, Failure> {
        let Self::Wrong { tagged, computed } = self else { return Ok(self == Self::Right) };
        let what = "the data that the server stored differs from the data that was sent".to_owned();
        Err(Failure::Corrupt { what, expected: computed, found: tagged })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(mut sums: Sums, chunks: &[&str], etag: S3ETag) -> Verdict {
        chunks.iter().for_each(|chunk| sums.update(chunk.as_bytes()));
        sums.judge(Some(&etag.to_string()))
    }

    fn md5(text: &str) -> [u8; 16] {
        Md5::digest(text).into()
    }

    #[test]
    fn an_md5_confirms_or_refutes() {
        let etag = S3ETag::Content(md5("hello"));
        assert_eq!(judged(Sums::for_s3(None), &["he", "llo"], etag), Verdict::Right);
        assert!(matches!(judged(Sums::for_s3(None), &["hullo"], etag), Verdict::Wrong { .. }));
        assert_eq!(judged(Sums::default(), &["hullo"], etag), Verdict::Unknown);
        let of_plain = S3ETag::Checksum(Checksum::new(*blake3::hash(b"hello").as_bytes()));
        assert_eq!(judged(Sums::for_s3(None), &["hello"], of_plain), Verdict::Right);
    }

    #[test]
    fn parts_of_one_length_are_confirmed_and_others_are_not_refuted() {
        let of = |parts: &[&str]| S3ETag::of_parts(parts.iter().map(|part| md5(part)));
        let sums = || Sums::for_s3(Some(3));
        assert_eq!(judged(sums(), &["a", "bcdefg"], of(&["abc", "def", "g"])), Verdict::Right);
        assert_eq!(judged(sums(), &["abc", "def"], of(&["abc", "def"])), Verdict::Right);
        assert_eq!(judged(sums(), &["abcdefg"], of(&["abc", "defg"])), Verdict::Unknown);
        assert_eq!(judged(Sums::for_s3(None), &["abc"], of(&["abc"])), Verdict::Right);
    }
}
