//! Encrypts and decrypts the content of blobs. [`lode_core::s3::encryption`] describes the format.

mod opening;
mod sealer;

use lode_core::s3::encryption::{BlobKey, Salt};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SecureRandom as _, SystemRandom};

pub(crate) use self::opening::{Damaged, Opening};
pub(crate) use self::sealer::Sealer;

/// The length of a tag in bytes.
const TAG_BYTES: usize = 16;

/// The tag of a frame.
type Tag = [u8; TAG_BYTES];

/// The key of one blob, ready for use.
#[derive(Debug)]
struct Cipher(LessSafeKey);

impl Cipher {
    fn new(key: &BlobKey) -> Self {
        match UnboundKey::new(&AES_256_GCM, key.expose()) {
            Ok(key) => Self(LessSafeKey::new(key)),
            Err(_) => unreachable!("a key for AES-256 has 32 bytes"),
        }
    }

    /// Encrypts a frame and returns its tag. Each number may be used once.
    fn seal(&self, number: u64, is_last: bool, frame: &mut [u8]) -> Tag {
        match self.0.seal_in_place_separate_tag(nonce(number, is_last), Aad::empty(), frame) {
            Ok(tag) => tag.as_ref().try_into().unwrap_or_else(|_| unreachable!("a tag has 16 bytes")),
            Err(_) => unreachable!("a frame is short enough"),
        }
    }

    /// Decrypts a frame, which its tag follows. Returns whether it is as it was encrypted.
    fn open(&self, number: u64, is_last: bool, frame_and_tag: &mut [u8]) -> bool {
        self.0.open_in_place(nonce(number, is_last), Aad::empty(), frame_and_tag).is_ok()
    }
}

fn nonce(number: u64, is_last: bool) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    let bytes = number.to_be_bytes().into_iter().chain([u8::from(is_last)]);
    nonce.iter_mut().zip(bytes).for_each(|(into, byte)| *into = byte);
    Nonce::assume_unique_for_key(nonce)
}

/// A random salt for a new object. `None` if the system provides no random bytes.
pub(crate) fn random_salt() -> Option<Salt> {
    let mut salt = Salt::default();
    SystemRandom::new().fill(&mut salt).ok().map(|()| salt)
}

#[cfg(test)]
mod tests {
    use lode_core::s3::encryption::frames::{FRAME_BYTES, Frames, stored_bytes};
    use lode_core::s3::encryption::{NewKey, OperatorKeys};
    use lode_core::s3_service::{Sealing, Tags};
    use proptest::prelude::*;

    use super::*;

    fn key() -> BlobKey {
        let keys: OperatorKeys = OperatorKeys::text_of(&[7; 32]).to_string().parse().unwrap();
        NewKey::Operator(&keys).lock([1; 16]).1.of_content()
    }

    /// Encrypts content that comes in chunks of `chunk` bytes. Returns the stored bytes, and the tags if they are apart.
    fn seal(content: &[u8], tags: Tags, chunk: usize) -> (Vec<u8>, Vec<u8>) {
        let mut sealing = Sealer::new(Sealing::new(key(), tags));
        let (mut rest, mut stored, mut taken) = (content, Vec::new(), vec![0; chunk]);
        loop {
            let count = sealing.take(&mut taken);
            stored.extend(&taken[..count]);
            if count > 0 {
                continue;
            }
            if sealing.is_over() {
                return (stored, sealing.tags().to_vec());
            }
            while let Some(room) = sealing.room() {
                let count = room.len().min(rest.len()).min(chunk);
                room[..count].copy_from_slice(&rest[..count]);
                rest = &rest[count..];
                sealing.received(count);
            }
            sealing.seal();
        }
    }

    fn open(stored: &[u8], tags: Vec<u8>, frames: Frames, chunk: usize) -> Result<Vec<u8>, Damaged> {
        let first = if tags.is_empty() { frames.stored().0 } else { 0 };
        let mut rest = stored.get(usize::try_from(first).unwrap()..).unwrap_or_default();
        let (mut opening, mut content) = (Opening::new(&key(), frames, tags), Vec::new());
        loop {
            while opening.is_ready() {
                content.extend(opening.take(chunk));
            }
            let Some(room) = opening.room() else { return Ok(content) };
            let count = room.len().min(rest.len()).min(chunk);
            if count == 0 {
                return Err(Damaged);
            }
            room[..count].copy_from_slice(&rest[..count]);
            rest = &rest[count..];
            opening.received(count)?;
        }
    }

    fn content(length: usize) -> Vec<u8> {
        (0..length).map(|at| u8::try_from((at * 31 + at / 251) % 256).unwrap()).collect()
    }

    #[test]
    fn empty_content_stays_empty() {
        for tags in [Tags::Between, Tags::Apart] {
            assert_eq!(seal(&[], tags, 10), (Vec::new(), Vec::new()));
        }
    }

    /// OpenSSL has computed these values.
    #[test]
    fn the_format_does_not_change() {
        let (stored, tags) = seal(b"content", Tags::Apart, 3);
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        assert_eq!(
            (hex(&stored).as_str(), hex(&tags).as_str()),
            ("6d1937c2cfb741", "bd44ea94a424e76f26da00a81019796b")
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]

        #[test]
        fn any_range_is_read_again(length in 1_usize..200_000, first: u64, count: u64, chunk in 1_000_usize..100_000) {
            let content = content(length);
            let bytes = length as u64;
            let first = first % bytes;
            let count = count % (bytes - first) + 1;
            let range = usize::try_from(first).unwrap()..usize::try_from(first + count).unwrap();
            for tags in [Tags::Between, Tags::Apart] {
                let (stored, tags) = seal(&content, tags, chunk);
                let expected = if tags.is_empty() { stored_bytes(bytes) } else { bytes };
                prop_assert_eq!(stored.len() as u64, expected);
                prop_assert_ne!(stored.get(..length), Some(&content[..]));
                let segments = Frames::for_range(bytes, first, count).unwrap();
                let read = open(&stored, tags, segments, chunk).unwrap();
                prop_assert!(read == content[range.clone()]);
            }
        }

        #[test]
        fn a_change_is_noticed(length in 1_usize..200_000, at: usize, chunk in 1_000_usize..100_000) {
            let (mut stored, _) = seal(&content(length), Tags::Between, chunk);
            let segments = Frames::for_range(length as u64, 0, length as u64).unwrap();
            let at = at % stored.len();
            stored[at] ^= 1;
            prop_assert_eq!(open(&stored, Vec::new(), segments, chunk), Err(Damaged));
        }
    }

    /// The rest is as if the object had been shorter from the beginning.
    #[test]
    fn a_cut_between_frames_is_noticed() {
        let frame = usize::try_from(FRAME_BYTES).unwrap();
        let (stored, _) = seal(&content(2 * frame), Tags::Between, 9_999);
        let shorter = Frames::for_range(FRAME_BYTES, 0, FRAME_BYTES).unwrap();
        assert_eq!(open(&stored[..frame + TAG_BYTES], Vec::new(), shorter, 9_999), Err(Damaged));
        let whole = Frames::for_range(2 * FRAME_BYTES, 0, 2 * FRAME_BYTES).unwrap();
        let swapped = [&stored[frame + TAG_BYTES..], &stored[..frame + TAG_BYTES]].concat();
        assert_eq!(open(&swapped, Vec::new(), whole, 9_999), Err(Damaged));
        assert!(open(&stored, Vec::new(), whole, 9_999).is_ok());
    }
}
