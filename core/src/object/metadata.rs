//! Metadata that clients store with an object and get back with it.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use core::fmt;
use core::str::FromStr;

use super::properties::{Properties, is_token_byte, shortened};

/// Maximum size of a version's metadata in bytes, names and values together. S3 has the same limit.
pub const MAX_METADATA_BYTES: usize = 2048;

/// A media type as the client wrote it: 1 to 255 bytes of visible ASCII and inner spaces. Lode does not interpret it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ContentType(Arc<str>);

/// Names and values, at most [`MAX_METADATA_BYTES`] together. Names are lower-case HTTP tokens (RFC 9110 §5.6.2).
/// Values are visible ASCII with inner spaces, so that a header can carry them back.
///
/// The [`Properties`] of the object are stored here too. They are separate from the names and values: they have their
/// own text format and their own limits.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Metadata {
    entries: BTreeMap<String, String>,
    properties: Properties,
}

impl ContentType {
    /// The media type as the client wrote it.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ContentType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for ContentType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ContentType({self})")
    }
}

impl FromStr for ContentType {
    type Err = MetadataError;

    fn from_str(text: &str) -> Result<Self, MetadataError> {
        let is_sound = !text.is_empty() && text.len() <= 255 && is_field_value(text);
        if is_sound { Ok(Self(Arc::from(text))) } else { Err(MetadataError::ContentType) }
    }
}

impl Metadata {
    /// Adds an entry. The name is converted to lower case.
    ///
    /// # Errors
    /// If the name or the value is invalid, if the name exists already, or if the metadata would exceed
    /// [`MAX_METADATA_BYTES`].
    pub fn insert(&mut self, name: &str, value: &str) -> Result<(), MetadataError> {
        let name = name.to_ascii_lowercase();
        if name.is_empty() || !name.bytes().all(is_token_byte) {
            return Err(MetadataError::Name { name: shortened(&name) });
        }
        if !is_field_value(value) {
            return Err(MetadataError::Value { name });
        }
        if self.entries.contains_key(&name) {
            return Err(MetadataError::Twice { name });
        }
        let bytes = self.bytes() + name.len() + value.len();
        if bytes > MAX_METADATA_BYTES {
            return Err(MetadataError::TooMuch { bytes });
        }
        self.entries.insert(name, value.to_string());
        Ok(())
    }

    /// The entries, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.entries.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Whether there are no names and values. There may still be [properties](Self::properties).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The object's properties, such as `cache-control`.
    #[must_use]
    pub const fn properties(&self) -> &Properties {
        &self.properties
    }

    /// Replaces the properties and keeps the names and values.
    #[must_use]
    pub fn with_properties(self, properties: Properties) -> Self {
        Self { properties, ..self }
    }

    fn bytes(&self) -> usize {
        self.iter().map(|(name, value)| name.len() + value.len()).sum()
    }
}

/// Why metadata cannot be stored with an object.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MetadataError {
    #[error("the content type must have 1 to 255 visible ASCII characters, with spaces only between them")]
    ContentType,
    #[error("{name:?} is not a valid name for metadata: use letters, digits and !#$%&'*+-.^_`|~")]
    Name {
        /// The given name, shortened.
        name: String,
    },
    #[error(
        "the value of the metadata {name} must be visible ASCII characters, with spaces only between them; encode all \
         others"
    )]
    Value {
        /// The name whose value is invalid.
        name: String,
    },
    #[error("the metadata {name} is given twice")]
    Twice {
        /// The name, in lower case.
        name: String,
    },
    #[error("the metadata has {bytes} bytes, names and values together; the limit is {MAX_METADATA_BYTES}")]
    TooMuch {
        /// The size that the metadata would have.
        bytes: usize,
    },
}

fn is_field_value(text: &str) -> bool {
    text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) && text.trim_matches(' ').len() == text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_is_kept_in_lower_case_and_in_order() {
        let mut metadata = Metadata::default();
        metadata.insert("Owner", "a b").unwrap();
        metadata.insert("note", "").unwrap();
        assert!(metadata.iter().eq([("note", ""), ("owner", "a b")]));
    }

    #[test]
    fn what_a_header_cannot_carry_back_is_refused() {
        let mut metadata = Metadata::default();
        metadata.insert("owner", "x").unwrap();
        assert_eq!(metadata.insert("OWNER", "y"), Err(MetadataError::Twice { name: "owner".to_string() }));
        for name in ["", "a b", "a:b", "é", "a\n"] {
            assert!(matches!(metadata.insert(name, "x"), Err(MetadataError::Name { .. })), "{name}");
        }
        for value in [" x", "x ", "x\r\ny", "é", "\t"] {
            assert!(matches!(metadata.insert("name", value), Err(MetadataError::Value { .. })), "{value}");
        }
        let value = "x".repeat(MAX_METADATA_BYTES - 6 - 3);
        assert_eq!(metadata.insert("long", &value), Err(MetadataError::TooMuch { bytes: 2049 }));
        assert_eq!(metadata.insert("big", &value), Ok(()));
    }

    #[test]
    fn properties_are_no_names_and_values() {
        let properties: Properties = "content-encoding=gzip".parse().unwrap();
        let mut metadata = Metadata::default().with_properties(properties.clone());
        assert!(metadata.is_empty() && metadata.iter().next().is_none());
        assert_ne!(metadata, Metadata::default());
        metadata.insert("content-encoding", &"x".repeat(MAX_METADATA_BYTES - 16)).unwrap();
        assert_eq!(metadata.properties(), &properties);
    }

    #[test]
    fn a_content_type_is_what_a_header_can_hold() {
        assert_eq!("text/html; charset=utf-8".parse::<ContentType>().unwrap().as_str(), "text/html; charset=utf-8");
        for text in ["", " text/plain", "text/plain\r\nx: y", "é", &"x".repeat(256)] {
            assert_eq!(text.parse::<ContentType>(), Err(MetadataError::ContentType), "{text}");
        }
    }
}
