//! The keys of the operator, for SSE-S3.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::{AutoEncryption, Encryption, Keeper, Secret};
use crate::base::hex;
use crate::cluster::cluster_key::ClusterGuard;

/// The most keys in a file. To open an object, they are tried one after the other.
const MAX_KEYS: usize = 100;

/// The keys that API servers encrypt objects with. The first one is for new objects, and all are for reading. `Debug` prints
/// none of them.
///
/// The text form has keys of 64 lower-case hexadecimal digits, separated by white space or commas. Lines that begin with `#`
/// are comments.
///
/// ```
/// use lode_core::s3::encryption::OperatorKeys;
///
/// let key = OperatorKeys::text_of(&[7; 32]);
/// assert!(format!("# since May\n{key}\n").parse::<OperatorKeys>().is_ok());
/// assert!("".parse::<OperatorKeys>().is_err());
/// ```
#[derive(Debug, Clone)]
pub struct OperatorKeys {
    first: Secret,
    others: Vec<Secret>,
    auto_encryption: AutoEncryption,
    /// The key of `MINIO_KMS_SECRET_KEY` alone, with its `kms_name`. It is also among the others.
    for_kms: Option<Box<Self>>,
    /// The name by which clients have asked for this key with `aws:kms`.
    kms_name: Option<String>,
}

impl OperatorKeys {
    const fn new(first: Secret, others: Vec<Secret>) -> Self {
        Self { first, others, auto_encryption: AutoEncryption::AsStored, for_kms: None, kms_name: None }
    }

    /// The text form of a key, which must be random.
    #[must_use]
    pub fn text_of(secret: &[u8; 32]) -> impl fmt::Display + use<> {
        Text(*secret)
    }

    /// These keys, followed by one more. Without others, it is the one for new objects.
    #[doc(hidden)]
    #[must_use]
    pub fn extended(keys: Option<Self>, secret: [u8; 32]) -> Self {
        let Some(mut keys) = keys else {
            return Self::new(Secret(secret), Vec::new());
        };
        keys.others.push(Secret(secret));
        keys
    }

    /// Like [`extended`](Self::extended), for a key that clients can also ask for by its name, with `aws:kms`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_named(keys: Option<Self>, name: &str, secret: [u8; 32]) -> Self {
        let named = Self { kms_name: Some(name.into()), ..Self::new(Secret(secret), Vec::new()) };
        Self { for_kms: Some(Box::new(named)), ..Self::extended(keys, secret) }
    }

    /// The key for `aws:kms`, if there is one.
    pub(super) fn for_kms(&self) -> Option<&Self> {
        self.for_kms.as_deref()
    }

    pub(super) fn kms_name(&self) -> Option<&str> {
        self.kms_name.as_deref()
    }

    /// Sets whether these keys also encrypt the new objects for which neither client nor bucket asks for it. By default they do
    /// in a new store.
    #[must_use]
    pub fn with_auto_encryption(self, auto_encryption: AutoEncryption) -> Self {
        Self { auto_encryption, ..self }
    }

    #[must_use]
    pub const fn auto_encryption(&self) -> AutoEncryption {
        self.auto_encryption
    }

    /// The numbers of the keys, in the order of the text.
    pub fn numbers(&self) -> impl Iterator<Item = usize> + use<> {
        1..=self.others.len() + 1
    }

    /// The number of the key that this object is encrypted with. `None` if it is none of these.
    #[must_use]
    pub fn number_of(&self, object: &Encryption) -> Option<usize> {
        let of_operator = object.keeper == Keeper::Operator;
        let found = self.iter().position(|secret| of_operator && object.unlock(secret).is_some());
        found.map(|before| before + 1)
    }

    /// Whether one of these keys is also a cluster key. Every data server knows that one, and could decrypt objects.
    #[must_use]
    pub fn are_shared_with(&self, cluster: &ClusterGuard) -> bool {
        self.iter().any(|secret| cluster.keys().include(secret.0))
    }

    /// The bytes of all keys, beginning with the one for new objects.
    pub(crate) fn secrets(&self) -> impl Iterator<Item = &[u8; 32]> {
        self.iter().map(|secret| &secret.0)
    }

    pub(super) const fn first(&self) -> &Secret {
        &self.first
    }

    /// The first result for one of the keys.
    pub(super) fn find<T>(&self, find: impl FnMut(&Secret) -> Option<T>) -> Option<T> {
        self.iter().find_map(find)
    }

    fn iter(&self) -> impl Iterator<Item = &Secret> {
        core::iter::once(&self.first).chain(&self.others)
    }
}

impl FromStr for OperatorKeys {
    type Err = OperatorKeysError;

    fn from_str(text: &str) -> Result<Self, OperatorKeysError> {
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        let words = lines.flat_map(|line| line.split([' ', '\t', ',', '\r'])).filter(|word| !word.is_empty());
        let mut keys = words.map(|word| hex::read(word).map(Secret).ok_or(OperatorKeysError::Malformed));
        let first = keys.next().ok_or(OperatorKeysError::Missing)??;
        let others = keys.take(MAX_KEYS).collect::<Result<Vec<_>, _>>()?;
        if others.len() < MAX_KEYS { Ok(Self::new(first, others)) } else { Err(OperatorKeysError::TooMany) }
    }
}

/// Why a text has no encryption keys. The error never contains the text, which may be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OperatorKeysError {
    #[error("there is no encryption key")]
    Missing,
    #[error("there are more than {MAX_KEYS} encryption keys")]
    TooMany,
    #[error("an encryption key must have 64 lower-case hexadecimal digits, as `lode encryption-key` prints it")]
    Malformed,
}

struct Text([u8; 32]);

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write(f, &self.0)
    }
}
