//! The description that is stored with each blob, so that a lost catalog can be rebuilt from the blobs.
//!
//! It is one line of visible ASCII and single spaces. The format is the same in HTTP, on disks and in inventories:
//!
//! ```text
//! object BUCKET KEY [=CONTENT-TYPE] [NAME=VALUE]…      names of metadata ascending
//! tombstone BUCKET KEY
//! ```
//!
//! In the key, the content type and the values, `%` and every byte that is not visible ASCII is written as `%XX`. Each
//! description has exactly one text; the parser refuses any other spelling.
//!
//! This grammar must not grow, because earlier releases refuse anything that is not in it. New data about an object
//! goes into its [`Properties`], which have their own text format.

use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

use super::{ContentType, Key, Metadata, ObjectPath, Properties};
use crate::base::name::escape::{escape_except, unescape};

/// What a blob was written for: the object, and the kind of version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// The object whose version this is.
    pub path: ObjectPath,
    pub what: Described,
}

/// The kind of version that a blob was written for, with the metadata of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Described {
    /// The blob holds the content of an object.
    Object {
        content_type: Option<ContentType>,
        /// The client's metadata and the object's properties. The properties are not part of the description's text.
        metadata: Metadata,
    },
    /// The object was deleted. The blob is empty.
    Tombstone,
}

/// The text is not a valid [`Description`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the description of a blob is invalid: {what} is not in Lode's format")]
pub struct DescriptionError {
    /// The part that cannot be read.
    what: &'static str,
}

impl Description {
    /// How many bytes of a data server's reserve this blob must leave free. Tombstones may use all of it, because nothing could
    /// be deleted otherwise. The change log may use half, so that a removal or a revoked key holds on full disks, too.
    #[must_use]
    pub fn reserve_to_leave(&self, reserve_bytes: u64) -> u64 {
        match self.what {
            Described::Tombstone => 0,
            Described::Object { .. } if self.may_use_reserve() => reserve_bytes / 2,
            Described::Object { .. } => reserve_bytes,
        }
    }

    /// Whether this blob is offered to a full disk.
    pub(crate) fn may_use_reserve(&self) -> bool {
        self.what == Described::Tombstone || super::is_log(&self.path)
    }

    /// The object's properties, which are not part of the description's text. A tombstone has none.
    #[must_use]
    pub const fn properties(&self) -> &Properties {
        match &self.what {
            Described::Object { metadata, .. } => metadata.properties(),
            Described::Tombstone => Properties::NONE,
        }
    }

    /// Replaces the properties. Does nothing for a tombstone.
    #[must_use]
    pub fn with_properties(mut self, properties: Properties) -> Self {
        if let Described::Object { metadata, .. } = &mut self.what {
            *metadata = core::mem::take(metadata).with_properties(properties);
        }
        self
    }
}

impl fmt::Display for Description {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match &self.what {
            Described::Object { .. } => "object",
            Described::Tombstone => "tombstone",
        };
        write!(f, "{kind} {} {}", self.path.bucket, escaped(self.path.key.as_str()))?;
        match &self.what {
            Described::Tombstone => Ok(()),
            Described::Object { content_type, metadata } => {
                if let Some(content_type) = content_type {
                    write!(f, " ={}", escaped(content_type.as_str()))?;
                }
                // A name is an HTTP token: it cannot contain `=`, and a `%` in it is not escaped.
                metadata.iter().try_for_each(|(name, value)| write!(f, " {name}={}", escaped(value)))
            }
        }
    }
}

impl FromStr for Description {
    type Err = DescriptionError;

    fn from_str(text: &str) -> Result<Self, DescriptionError> {
        let wrong = |what: &'static str| DescriptionError { what };
        let mut words = text.split(' ');
        let kind = words.next().unwrap_or_default();
        let bucket = words.next().and_then(|word| word.parse().ok()).ok_or_else(|| wrong("the bucket"))?;
        let key =
            words.next().and_then(plain).and_then(|key| key.parse::<Key>().ok()).ok_or_else(|| wrong("the key"))?;
        let what = match kind {
            "object" => object(words)?,
            "tombstone" if words.next().is_none() => Described::Tombstone,
            _ => return Err(wrong("the kind")),
        };
        let description = Self { path: ObjectPath { bucket, key }, what };
        // Refuse other spellings of the same description, so that each description has exactly one text.
        if description.to_string() == text { Ok(description) } else { Err(wrong("an escape, or the order,")) }
    }
}

fn object<'a>(entries: impl Iterator<Item = &'a str>) -> Result<Described, DescriptionError> {
    let wrong = |what: &'static str| DescriptionError { what };
    let (mut content_type, mut metadata) = (None, Metadata::default());
    for entry in entries {
        let (name, value) = entry.split_once('=').ok_or_else(|| wrong("an entry"))?;
        let value = plain(value).ok_or_else(|| wrong("a value"))?;
        if name.is_empty() {
            content_type = Some(value.parse().map_err(|_| wrong("the content type"))?);
        } else {
            metadata.insert(name, &value).map_err(|_| wrong("the metadata"))?;
        }
    }
    Ok(Described::Object { content_type, metadata })
}

fn escaped(plain: &str) -> String {
    escape_except(plain.as_bytes(), |byte| byte.is_ascii_graphic() && byte != b'%')
}

fn plain(escaped: &str) -> Option<String> {
    String::from_utf8(unescape(escaped.as_bytes()).ok()?.into_owned()).ok()
}

#[cfg(test)]
pub(crate) mod tests;
