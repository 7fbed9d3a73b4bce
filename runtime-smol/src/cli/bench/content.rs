//! Generates the content of the test objects.
//!
//! Each object is a window into one repeating random pattern, and its name determines where the window begins. So no content has
//! to be stored or hashed, and everything that is read can be verified as fast as memory allows.

/// The content repeats after this many bytes. The number is prime, so that swapped blocks are noticed, whatever their
/// size.
const PERIOD: usize = 131_071;

const SEED: u64 = 0x6c6f_6465;

/// The random bytes from which the contents of all objects with one prefix are taken. They are few enough to fit
/// into the CPU cache.
#[derive(Debug)]
pub(super) struct Pattern {
    /// The pattern is stored twice in a row, so that a whole period can be read from any position without wrapping around.
    bytes: Vec<u8>,
    /// Where the content of object 0 starts.
    start: u64,
}

impl Pattern {
    pub(super) fn new(prefix: &str) -> Self {
        let mut bytes = vec![0; PERIOD];
        fastrand::Rng::with_seed(SEED).fill(&mut bytes);
        bytes.extend_from_within(..);
        let mut hash = [0; 4];
        blake3::Hasher::new().update(prefix.as_bytes()).finalize_xof().fill(&mut hash);
        Self { bytes, start: u64::from(u32::from_le_bytes(hash)) }
    }

    /// The content of the object with this number. Successive objects have different contents.
    pub(super) fn content(&self, number: u32, size_bytes: u64) -> Content<'_> {
        Content { pattern: &self.bytes, start: (self.start + u64::from(number)) % PERIOD as u64, size_bytes }
    }
}

/// The content of one object.
#[derive(Debug, Clone, Copy)]
pub(super) struct Content<'p> {
    pattern: &'p [u8],
    /// Where in the pattern the content starts.
    start: u64,
    size_bytes: u64,
}

impl<'p> Content<'p> {
    /// The size in bytes.
    pub(super) const fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Returns the part that begins at `offset`, with this many bytes or up to the end.
    pub(super) fn part(&self, offset: u64, size_bytes: u64) -> Self {
        let size_bytes = self.size_bytes.saturating_sub(offset).min(size_bytes);
        Self { start: (self.start + offset) % PERIOD as u64, size_bytes, ..*self }
    }

    /// The bytes starting at `offset`, as many as are contiguous in memory. Empty at the end of the content.
    pub(super) fn chunk(&self, offset: u64) -> &'p [u8] {
        let left = usize::try_from(self.size_bytes.saturating_sub(offset)).unwrap_or(usize::MAX);
        let begin = usize::try_from((self.start + offset) % PERIOD as u64).unwrap_or_default();
        self.pattern.get(begin..begin + left.min(PERIOD)).unwrap_or_default()
    }

    /// Whether `bytes` are the content starting at `offset`.
    pub(super) fn matches(&self, mut offset: u64, mut bytes: &[u8]) -> bool {
        while !bytes.is_empty() {
            let chunk = self.chunk(offset);
            let count = chunk.len().min(bytes.len());
            if count == 0 || chunk.get(..count) != bytes.get(..count) {
                return false;
            }
            offset += count as u64;
            bytes = bytes.get(count..).unwrap_or_default();
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(content: Content<'_>) -> Vec<u8> {
        let mut bytes = Vec::new();
        while bytes.len() as u64 != content.size_bytes() {
            bytes.extend_from_slice(content.chunk(bytes.len() as u64));
        }
        assert!(content.chunk(bytes.len() as u64).is_empty());
        bytes
    }

    #[test]
    fn what_is_written_is_what_is_expected_however_it_is_cut() {
        let pattern = Pattern::new("a-");
        let content = pattern.content(7, 300_001);
        let bytes = whole(content);
        assert_eq!([whole(content.part(0, 200_000)), whole(content.part(200_000, 200_000))].concat(), bytes);
        for chunk in [1000, PERIOD, 262_144, 300_001] {
            assert!(bytes.chunks(chunk).zip(0..).all(|(part, number)| content.matches(number * chunk as u64, part)));
        }
    }

    #[test]
    fn a_byte_that_is_wrong_or_too_many_or_elsewhere_shows() {
        let pattern = Pattern::new("a-");
        let content = pattern.content(7, 300_001);
        let mut bytes = whole(content);
        for position in [0, 150_000, 300_000] {
            bytes[position] ^= 1;
            assert!(!content.matches(0, &bytes), "{position}");
            bytes[position] ^= 1;
        }
        bytes.push(0);
        assert!(!content.matches(0, &bytes));
        assert!(!content.matches(65_536, &bytes[..65_536]));
    }

    #[test]
    fn objects_differ() {
        let pattern = Pattern::new("a-");
        let first = whole(pattern.content(1, 64));
        assert_ne!(first, whole(pattern.content(2, 64)));
        assert_ne!(first, whole(Pattern::new("b-").content(1, 64)));
    }
}
