//! The access key that a server is started with.

use std::io::{self, Read as _};
use std::sync::Arc;

use lode_core::auth::access_key::{Access, AccessKey, AccessKeyError, AnyKeyId, KeyId, SecretKey};

/// The characters of generated keys.
const LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/// The access key that is set when a server starts, and has all permissions. Further keys are in the catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RootKey(Arc<AccessKey>);

/// Why a key is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RootKeyError {
    /// The ID is invalid.
    #[error("{}", AccessKeyError::Id)]
    AccessKey,
    /// The secret is invalid.
    #[error("a secret key must have 8 to 1024 bytes, no control characters, and no space at its start or end")]
    Secret,
}

impl RootKey {
    /// Creates a key from an ID and a secret.
    ///
    /// # Errors
    /// If a client could not sign with it, or if the secret is too short.
    pub fn new(access_key: String, secret: String) -> Result<Self, RootKeyError> {
        Self::from_parts(access_key.parse().map_err(|_| RootKeyError::AccessKey)?, secret)
    }

    /// Like [`new`](Self::new), but the id may have wildcards and any symbols, as MinIO's root user may. No catalog takes such a key.
    ///
    /// # Errors
    /// The same.
    #[doc(hidden)]
    pub fn with_any_id(access_key: &str, secret: String) -> Result<Self, RootKeyError> {
        Self::from_parts(access_key.parse::<AnyKeyId>().map_err(|_| RootKeyError::AccessKey)?.0, secret)
    }

    fn from_parts(id: KeyId, secret: String) -> Result<Self, RootKeyError> {
        let key = AccessKey::new(id, SecretKey::new(secret), String::new(), Access::FULL);
        key.map(|key| Self(Arc::new(key))).map_err(|_| RootKeyError::Secret)
    }

    /// Generates a random key.
    ///
    /// # Errors
    /// If the system provides no random bytes.
    pub fn random() -> io::Result<Self> {
        let mut random = [0; 56];
        std::fs::File::open("/dev/urandom")?.read_exact(&mut random)?;
        let text: String = random
            .iter()
            .map(|byte| char::from(LETTERS.get(usize::from(byte % 32)).copied().unwrap_or(b'A')))
            .collect();
        let (access_key, secret) = text.split_at(16);
        Self::new(format!("LODE{access_key}"), secret.to_owned()).map_err(io::Error::other)
    }

    /// The ID, which is not secret.
    #[must_use]
    pub fn access_key(&self) -> &str {
        self.0.id.as_str()
    }

    #[must_use]
    pub fn secret(&self) -> &SecretKey {
        &self.0.secret
    }

    pub(crate) fn into_key(self) -> Arc<AccessKey> {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_random_key_is_a_key_and_no_other_one() {
        let [one, other] = [0; 2].map(|_| RootKey::random().unwrap());
        assert_ne!(one, other);
        assert_eq!((one.access_key().len(), one.secret().expose().len()), (20, 40));
        assert_eq!(RootKey::new(one.access_key().to_owned(), one.secret().expose().to_owned()), Ok(one));
    }

    #[test]
    fn what_no_client_can_sign_with_is_no_key() {
        let key = |id: &str, secret: &str| RootKey::new(id.to_owned(), secret.to_owned()).err();
        for (id, secret) in [("minioadmin", "minioadmin"), ("minio", "minio123"), ("a+b@example.org", "pä$$ w/\"ord'")]
        {
            assert_eq!(key(id, secret), None, "{id}");
        }
        for id in ["", "ab", "a,bc", "a  b", " ab", "ab ", "a\u{202e}b"] {
            assert_eq!(key(id, "lode-secret"), Some(RootKeyError::AccessKey), "{id}");
        }
        for secret in ["", "1234567", "lode-secret ", "two\nlines"] {
            assert_eq!(key("lode", secret), Some(RootKeyError::Secret), "{secret}");
        }
    }
}
