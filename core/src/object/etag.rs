//! Entity tags (RFC 9110 §8.8.3): the identifier that HTTP uses for the content of an object.

pub mod s3;

use alloc::string::String;
use core::fmt;
use core::str::FromStr;

use crate::base::checksum::Checksum;

/// The entity tag of a Lode object: its checksum in quotes. It is a strong tag, because two bodies with the same
/// checksum have the same bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ETag(Checksum);

impl ETag {
    /// The tag of a body with this checksum.
    #[must_use]
    pub const fn new(checksum: Checksum) -> Self {
        Self(checksum)
    }

    /// The checksum that the tag contains.
    #[must_use]
    pub const fn checksum(&self) -> Checksum {
        self.0
    }
}

impl fmt::Display for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("\"")?;
        self.0.fmt(f)?;
        f.write_str("\"")
    }
}

impl FromStr for ETag {
    type Err = ParseETagError;

    fn from_str(text: &str) -> Result<Self, ParseETagError> {
        let inner = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        let checksum = inner.and_then(|inner| inner.parse().ok());
        checksum.map(Self).ok_or_else(|| ParseETagError { text: text.chars().take(80).collect() })
    }
}

/// The error for a text that is not a Lode entity tag. It may be a valid tag of another server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a Lode entity tag: expected 64 lower-case hexadecimal digits in double quotes")]
pub struct ParseETagError {
    text: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString as _;

    #[test]
    fn a_tag_is_the_checksum_in_quotes() {
        let tag = ETag::new(Checksum::new([0xab; 32]));
        assert_eq!(tag.to_string(), alloc::format!("\"{}\"", "ab".repeat(32)));
        assert_eq!(tag.to_string().parse(), Ok(tag));
        for text in ["", "\"", "\"\"", &"ab".repeat(32), &alloc::format!("W/{tag}"), "\"é\""] {
            assert!(text.parse::<ETag>().is_err(), "{text}");
        }
    }
}
