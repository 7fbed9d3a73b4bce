//! The ciphers with which MinIO encrypts objects and users.

use lode_core::replication::volume::{Cipher, Ciphers};
use lode_smol::base::admin_body;
use ring::aead::{AES_256_GCM, Aad, Algorithm, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};

pub(super) struct RingCiphers;

impl Ciphers for RingCiphers {
    fn open(
        &self,
        cipher: Cipher,
        key: &[u8; 32],
        nonce: [u8; 12],
        associated: &[u8],
        mut sealed: Vec<u8>,
    ) -> Option<Vec<u8>> {
        let key = LessSafeKey::new(UnboundKey::new(algorithm(cipher), key).ok()?);
        let length =
            key.open_in_place(Nonce::assume_unique_for_key(nonce), Aad::from(associated), &mut sealed).ok()?.len();
        sealed.truncate(length);
        Some(sealed)
    }

    fn open_fragments(&self, cipher: Cipher, key: &[u8; 32], nonce: [u8; 8], fragments: &[u8]) -> Option<Vec<u8>> {
        admin_body::open_with_key(algorithm(cipher), key, nonce, fragments)
    }

    fn open_with_password(&self, password: &str, body: &[u8]) -> Option<Vec<u8>> {
        admin_body::open(password, body)
    }

    fn hchacha20(&self, key: &[u8; 32], input: &[u8; 16]) -> [u8; 32] {
        chacha20::hchacha::<chacha20::R20>(key.into(), input.into()).into()
    }
}

fn algorithm(cipher: Cipher) -> &'static Algorithm {
    if cipher == Cipher::ChaCha20Poly1305 { &CHACHA20_POLY1305 } else { &AES_256_GCM }
}
