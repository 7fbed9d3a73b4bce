//! Keys: the names of objects within a bucket.

use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::str::FromStr;

use super::{Bucket, NOTES};
use crate::base::name::escape::escape_except;

/// Maximum length of a key in bytes; the same as in S3.
pub const MAX_KEY_BYTES: usize = 1024;

/// A key: any text of 1 to 1,024 bytes without the character NUL, which databases cannot store. It is the decoded text:
/// the key of the URL path `a%20b` is `a b`. Keys are ordered by their bytes, which for UTF-8 is the order of their
/// code points.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(Arc<str>);

/// One object: a bucket and a key in it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectPath {
    pub bucket: Bucket,
    pub key: Key,
}

impl Key {
    /// Parses a key from its bytes.
    ///
    /// # Errors
    /// If the bytes are not a valid key.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, KeyError> {
        let text = core::str::from_utf8(bytes).map_err(|error| KeyError::NotText { at: error.valid_up_to() })?;
        text.parse()
    }

    /// The key as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({:?})", self.as_str())
    }
}

impl FromStr for Key {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        if text.is_empty() {
            Err(KeyError::Empty)
        } else if text.len() > MAX_KEY_BYTES {
            Err(KeyError::TooLong { bytes: text.len() })
        } else if let Some(at) = text.bytes().position(|byte| byte == 0) {
            Err(KeyError::Nul { at })
        } else {
            Ok(Self(Arc::from(text)))
        }
    }
}

impl ObjectPath {
    /// The path in URLs, without a slash in front.
    #[must_use]
    pub fn to_url_path(&self) -> String {
        let stays = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~' | b'/');
        alloc::format!("{}/{}", self.bucket, escape_except(self.key.as_str().as_bytes(), stays))
    }
}

impl fmt::Display for ObjectPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.bucket, self.key)
    }
}

/// Why something is not a key. Positions are counted in bytes from zero; the messages count from one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("the object key is empty")]
    Empty,
    /// Longer than [`MAX_KEY_BYTES`].
    #[error("the object key has {bytes} bytes; the limit is {MAX_KEY_BYTES}")]
    TooLong {
        /// Length of the refused key.
        bytes: usize,
    },
    /// It is not UTF-8.
    #[error("the object key is not valid UTF-8 from byte {} on", .at + 1)]
    NotText {
        /// Position of the first invalid byte.
        at: usize,
    },
    /// It holds the character NUL.
    #[error("the object key contains the character NUL at byte {}, which is not allowed", .at + 1)]
    Nul {
        /// Position of the character.
        at: usize,
    },
}

/// The smallest text that is greater than all texts that begin with `prefix`; `None` if there is none.
pub(crate) fn after_all_with(prefix: &str) -> Option<String> {
    let mut text = String::from(prefix);
    while let Some(last) = text.pop() {
        // `char` ranges skip the surrogates.
        if let Some(next) = (last..=char::MAX).nth(1) {
            text.push(next);
            return Some(text);
        }
    }
    None
}

/// The key of the change log in the bucket [`NOTES`].
pub(crate) const LOG_KEY: &str = "all/changes";

/// Whether the versions of this object are the batches of the change log.
pub(crate) fn is_log(path: &ObjectPath) -> bool {
    path.key.as_str() == LOG_KEY && path.bucket.as_str() == NOTES
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString as _;
    use proptest::prelude::*;

    #[test]
    fn what_is_no_key_is_refused() {
        assert_eq!(Key::from_bytes(b""), Err(KeyError::Empty));
        assert_eq!(Key::from_bytes(b"a\0"), Err(KeyError::Nul { at: 1 }));
        assert_eq!(Key::from_bytes(b"ab\xff"), Err(KeyError::NotText { at: 2 }));
        assert_eq!(Key::from_bytes(&[b'a'; 1025]), Err(KeyError::TooLong { bytes: 1025 }));
        assert_eq!(Key::from_bytes("photos/é 1".as_bytes()).unwrap().to_string(), "photos/é 1");
    }

    #[test]
    fn nothing_comes_after_the_last_character() {
        assert_eq!(after_all_with("a/"), Some("a0".to_string()));
        assert_eq!(after_all_with("a\u{d7ff}"), Some("a\u{e000}".to_string()));
        assert_eq!(after_all_with("a\u{10ffff}\u{10ffff}"), Some("b".to_string()));
        assert_eq!(after_all_with("\u{10ffff}"), None);
        assert_eq!(after_all_with(""), None);
    }

    proptest! {
        #[test]
        fn what_comes_after_a_prefix_is_behind_all_of_it(prefix in ".{1,4}", rest in ".{0,4}", other in ".{0,6}") {
            let Some(after) = after_all_with(&prefix) else { return Ok(()) };
            let with = prefix.clone() + &rest;
            prop_assert!(with < after);
            let is_between = prefix.as_str() <= other.as_str() && other < after;
            prop_assert_eq!(is_between, other.starts_with(&prefix));
        }
    }
}
