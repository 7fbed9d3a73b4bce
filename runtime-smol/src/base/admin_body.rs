//! The encrypted bodies of MinIO's administration calls.
//!
//! *Format*: a salt of 32 bytes, the id of the method, a nonce of 8 bytes, and fragments. Each has up to 16 KiB and a tag. Its
//! nonce ends with its number, counted from 1. Its associated data says whether it is the last, and has the tag of the empty
//! message with the number 0.
//!
//! | id | key, from the secret of the client | cipher |
//! |---|---|---|
//! | 0 | Argon2id with 1 pass, 64 MiB and 4 lanes | AES-256-GCM |
//! | 1 | the same | ChaCha20-Poly1305 |
//! | 2 | PBKDF2-SHA256 with 8,192 rounds | AES-256-GCM |

use std::num::NonZeroU32;

use argon2::{Argon2, Params};
use ring::aead::{AES_256_GCM, Aad, Algorithm, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::pbkdf2;
use ring::rand::{SecureRandom as _, SystemRandom};

const HEAD_BYTES: usize = 32 + 1 + 8;
const FRAGMENT_BYTES: usize = 16 * 1024;
const TAG_BYTES: usize = 16;
const ROUNDS: NonZeroU32 = NonZeroU32::new(8192).expect("it is not zero");

/// Decrypts a body. `None` if it is damaged, or was encrypted with another secret. This takes 64 MiB and a tenth of a second.
#[must_use]
pub fn open(secret: &str, body: &[u8]) -> Option<Vec<u8>> {
    let (head, fragments) = body.split_first_chunk().filter(|(_, rest)| rest.len() >= TAG_BYTES)?;
    Cipher::new(secret, head)?.open(fragments)
}

/// Decrypts fragments whose key is known. MinIO stores its users in this form if it has a KMS key.
#[doc(hidden)]
#[must_use]
pub fn open_with_key(
    algorithm: &'static Algorithm,
    key: &[u8; 32],
    nonce: [u8; 8],
    fragments: &[u8],
) -> Option<Vec<u8>> {
    Cipher::with_key(algorithm, key, &nonce).filter(|_| fragments.len() >= TAG_BYTES)?.open(fragments)
}

/// Encrypts a body with method 0, which all clients know. `None` if the system gives no random bytes. It costs what [`open`] does.
#[must_use]
pub fn seal(secret: &str, content: &[u8]) -> Option<Vec<u8>> {
    let mut head = [0; HEAD_BYTES];
    SystemRandom::new().fill(&mut head).ok()?;
    head[32] = 0;
    seal_behind(secret, &head, content)
}

/// Encrypts a body with the salt, method and nonce of this head. `None` if there is no such method.
#[must_use]
pub fn seal_behind(secret: &str, head: &[u8; HEAD_BYTES], content: &[u8]) -> Option<Vec<u8>> {
    let (cipher, mut body) = (Cipher::new(secret, head)?, head.to_vec());
    let count = content.len().div_ceil(FRAGMENT_BYTES).max(1);
    for (index, fragment) in content.chunks(FRAGMENT_BYTES).chain([&[][..]]).take(count).enumerate() {
        let ((nonce, data), mut sealed) = (cipher.of_fragment(index, count)?, fragment.to_vec());
        cipher.key.seal_in_place_append_tag(nonce, data, &mut sealed).ok()?;
        body.extend(sealed);
    }
    Some(body)
}

/// The cipher of one body.
struct Cipher {
    key: LessSafeKey,
    nonce: [u8; 12],
    first_tag: Vec<u8>,
}

impl Cipher {
    fn new(secret: &str, head: &[u8; HEAD_BYTES]) -> Option<Self> {
        let salt = &head[..32];
        let method = head[32];
        let mut key = [0; 32];
        match method {
            0 | 1 => {
                let params = Params::new(64 * 1024, 1, 4, Some(key.len())).ok()?;
                let argon = Argon2::new(argon2::Algorithm::Argon2id, argon2::Version::V0x13, params);
                argon.hash_password_into(secret.as_bytes(), salt, &mut key).ok()?;
            }
            2 => pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ROUNDS, salt, secret.as_bytes(), &mut key),
            _ => return None,
        }
        Self::with_key(if method == 1 { &CHACHA20_POLY1305 } else { &AES_256_GCM }, &key, head.last_chunk()?)
    }

    fn with_key(algorithm: &'static Algorithm, key: &[u8; 32], nonce_start: &[u8; 8]) -> Option<Self> {
        let key = LessSafeKey::new(UnboundKey::new(algorithm, key).ok()?);
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(nonce_start);
        let mut first_tag = Vec::new();
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut first_tag).ok()?;
        Some(Self { key, nonce, first_tag })
    }

    fn open(&self, fragments: &[u8]) -> Option<Vec<u8>> {
        let mut content = Vec::with_capacity(fragments.len());
        let count = fragments.len().div_ceil(FRAGMENT_BYTES + TAG_BYTES);
        for (index, fragment) in fragments.chunks(FRAGMENT_BYTES + TAG_BYTES).enumerate() {
            let (nonce, data) = self.of_fragment(index, count)?;
            content.extend_from_slice(self.key.open_in_place(nonce, data, &mut fragment.to_vec()).ok()?);
        }
        Some(content)
    }

    fn of_fragment(&self, index: usize, count: usize) -> Option<(Nonce, Aad<Vec<u8>>)> {
        let mut nonce = self.nonce;
        nonce[8..].copy_from_slice(&u32::try_from(index + 1).ok()?.to_le_bytes());
        let flag = if index + 1 == count { 0x80 } else { 0 };
        Some((Nonce::assume_unique_for_key(nonce), Aad::from([&[flag], &self.first_tag[..]].concat())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_opens_only_whole_and_with_its_secret() {
        let mut head = [7; HEAD_BYTES];
        head[32] = 2;
        for bytes in [0, 1, FRAGMENT_BYTES - 1, FRAGMENT_BYTES, FRAGMENT_BYTES + 1, 2 * FRAGMENT_BYTES] {
            let content = vec![b'x'; bytes];
            let body = seal_behind("secret", &head, &content).unwrap();
            assert_eq!(open("secret", &body), Some(content));
            assert_eq!(open("another", &body), None);
            for cut in [HEAD_BYTES, HEAD_BYTES + FRAGMENT_BYTES + TAG_BYTES, body.len() - 1] {
                assert!(cut >= body.len() || open("secret", &body[..cut]).is_none(), "{cut} of {bytes}");
            }
        }
    }

    #[test]
    fn answers_have_the_method_that_all_clients_know() {
        let body = seal("secret", b"{}").unwrap();
        assert_eq!((body[32], open("secret", &body)), (0, Some(b"{}".to_vec())));
    }
}
