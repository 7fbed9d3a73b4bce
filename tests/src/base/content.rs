//! Test data that is derived from a name, so that responses can be checked without keeping a copy of the data.

use sha2::{Digest as _, Sha256};

/// Returns `size_bytes` bytes that depend only on `seed`. The outputs of two seeds do not share even a short sequence.
#[must_use]
pub fn bytes(seed: &str, size_bytes: usize) -> Vec<u8> {
    let mut content = vec![0; size_bytes];
    blake3::Hasher::new().update(seed.as_bytes()).finalize_xof().fill(&mut content);
    content
}

/// The SHA-256 of `content`, in hex.
#[must_use]
pub fn sha256_hex(content: &[u8]) -> String {
    hex(&Sha256::digest(content))
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Checks that `got` equals `expected`. On failure it shows where they first differ instead of printing both.
///
/// # Panics
/// If they differ.
pub fn assert_same(got: &[u8], expected: &[u8], what: &str) {
    assert!(
        got == expected,
        "{what}: {} bytes came, {} were expected, the first difference is at {:?}",
        got.len(),
        expected.len(),
        got.iter().zip(expected).position(|(one, other)| one != other)
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_follows_from_its_name() {
        assert_eq!(bytes("a", 1000), bytes("a", 1000));
        assert_ne!(bytes("a", 1000), bytes("b", 1000));
        assert_eq!(bytes("a", 3), bytes("a", 1000).get(..3).unwrap());
    }

    #[test]
    fn hashes_are_those_of_sha256sum() {
        assert_eq!(sha256_hex(b"abc"), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    }
}
