//! Access keys, as the catalog stores them.
//!
//! Both S3 and the HTTP API use them. [`crate::s3::access`] decides whether an access key may make a request.

mod access;
mod metrics;

use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::str::FromStr;

use smol_str::SmolStr;

pub use self::access::{Access, AccessError, Level, Right, Rights};
pub use self::metrics::{MetricsScope, MetricsScopeError};
use crate::base::time::WallTime;
use crate::object::event::SSO_PREFIX;

/// The maximum length of an access key's name.
pub const MAX_KEY_NAME_CHARACTERS: usize = 100;

/// The ID of an access key, which is not secret: 3 to 128 bytes of letters and digits in any script, single spaces between them,
/// and ASCII punctuation.
///
/// This excludes the comma, which separates the parts of a signature, the wildcards and variables of policies, and the prefix with
/// which logs name single sign-on users. Only the root key may have another ID, because the catalog never stores it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId(SmolStr);

/// An access key. Later releases may add fields. `Debug` does not print the secret.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AccessKey {
    pub id: KeyId,
    /// The secret is stored itself instead of a hash, because checking a signature requires it.
    pub secret: SecretKey,
    /// A reminder of what the access key is for. It may be empty, and need not be unique.
    pub name: String,
    /// What the key may do, and in which buckets. It does not count if the key has a `holder`.
    pub access: Access,
    /// Whether the metrics show it all buckets, or only those that it may use.
    pub metrics: MetricsScope,
    /// Signatures of a disabled key are refused.
    pub is_enabled: bool,
    /// When the key was added, by the catalog's clock.
    pub created: WallTime,
    /// This is set for a user, a service account or a temporary access key. Their permissions come from policies, and
    /// [`access`](Self::access) allows nothing.
    #[doc(hidden)]
    pub holder: Option<Arc<Holder>>,
}

/// On whose behalf a user, a service account or a temporary access key acts.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    /// The ID of that user or access key, by which policies refer to them.
    pub principal: KeyId,
    /// Whether that is the root key.
    pub is_root: bool,
    /// Their display name.
    pub name: String,
    /// For a temporary access key or a console session: the access key that it was derived from. Revoking that revokes both.
    pub parent: Option<Arc<AccessKey>>,
    /// Their name in the history, in events and in the audit log. Unlike `name`, it is unique.
    pub logged_name: String,
    /// For a console session after single sign-on: the session token that must accompany the access key's ID.
    pub console_token: Option<String>,
    /// For such a session: the access key that signs its presigned URLs, if that differs from the session's own.
    pub link_key: Option<Arc<AccessKey>>,
}

impl AccessKey {
    /// Creates an enabled key that sees all metrics. The catalog sets the time when the key is added.
    ///
    /// # Errors
    /// If the secret or the name is invalid.
    pub fn new(id: KeyId, secret: SecretKey, name: String, access: Access) -> Result<Self, AccessKeyError> {
        if !secret.is_sound() {
            return Err(AccessKeyError::Secret);
        }
        if name.chars().count() > MAX_KEY_NAME_CHARACTERS || name.chars().any(char::is_control) {
            return Err(AccessKeyError::Name);
        }
        Ok(Self {
            id,
            secret,
            name,
            access,
            metrics: MetricsScope::All,
            is_enabled: true,
            created: WallTime::EPOCH,
            holder: None,
        })
    }

    /// See [`Holder::console_token`].
    pub(crate) fn console_token(&self) -> Option<&str> {
        self.holder.as_ref()?.console_token.as_deref()
    }

    /// Whether both describe the same access key, apart from what can differ after it was added.
    ///
    /// This recognizes a repeated request to add an access key, from a client that did not receive the answer. A setup script
    /// also repeats that request after an upgrade, which is why `metrics` may differ.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        let Self { id, secret, name, access, metrics: _, is_enabled: _, created: _, holder: _ } = self;
        *id == other.id && *secret == other.secret && *name == other.name && *access == other.access
    }

    /// Like [`is_same`](Self::is_same), but the two must also see the same metrics.
    #[doc(hidden)]
    #[must_use]
    pub fn is_equivalent(&self, other: &Self) -> bool {
        self.is_same(other) && self.metrics == other.metrics
    }
}

/// The secret that a client and the server share. `Debug` does not print it.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretKey(String);

impl SecretKey {
    #[must_use]
    pub const fn new(secret: String) -> Self {
        Self(secret)
    }

    /// Whether the secret is acceptable: it must have 8 to 1024 bytes and no control characters. It must not begin or end with a
    /// space either, because people add those by mistake and clients drop them.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        (8..=1024).contains(&self.0.len()) && !self.0.contains(char::is_control) && self.0.trim() == self.0
    }

    /// The secret as text, to store it or show it to its owner.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretKey(…)")
    }
}

/// Which part of an access key is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AccessKeyError {
    #[error(
        "an access key ID must have 3 to 128 letters, digits, single inner spaces and ASCII punctuation, without , * ? ${{ or a leading sso:"
    )]
    Id,
    #[error("a secret key must have 8 to 1024 bytes, no control characters, and no space at its start or end")]
    Secret,
    #[error("an access key's name must have at most {MAX_KEY_NAME_CHARACTERS} characters, and no line breaks")]
    Name,
}

impl KeyId {
    /// An ID that no access key has, and that no ACL can name.
    pub(crate) const UNNAMED: Self = Self(SmolStr::new_static(""));

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for KeyId {
    type Err = AccessKeyError;

    fn from_str(text: &str) -> Result<Self, AccessKeyError> {
        let is_allowed = |character: char| character.is_alphanumeric() || character.is_ascii_punctuation();
        // A space at either end, or two spaces in a row, make an empty word.
        let is_word = |word: &str| !word.is_empty() && word.chars().all(is_allowed);
        let is_reserved = text.contains([',', '*', '?']) || text.contains("${") || text.starts_with(SSO_PREFIX);
        if (3..=128).contains(&text.len()) && text.split(' ').all(is_word) && !is_reserved {
            Ok(Self(SmolStr::new(text)))
        } else {
            Err(AccessKeyError::Id)
        }
    }
}

/// Parses an ID by the looser rules for the root key: 3 to 128 bytes, without commas, control characters, or spaces at its ends.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnyKeyId(pub KeyId);

impl FromStr for AnyKeyId {
    type Err = AccessKeyError;

    fn from_str(text: &str) -> Result<Self, AccessKeyError> {
        // A comma would end the ID in the header `Authorization`.
        let is_signable = !text.contains(|character: char| character == ',' || character.is_control());
        if (3..=128).contains(&text.len()) && is_signable && text.trim() == text {
            Ok(Self(KeyId(SmolStr::new(text))))
        } else {
            Err(AccessKeyError::Id)
        }
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KeyId({self})")
    }
}
