//! What an access key may do, and where.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

use crate::base::name::escape::{escape_except, is_unreserved, unescape};
use crate::object::{Bucket, Key};

/// The permissions of an access key: what it may do, and where.
///
/// # Text format
///
/// The catalog and the queries of the HTTP API use the form `rights=read-only&bucket=photos&bucket=films&prefix=a/`. In the
/// values, everything except letters, digits and `-._~/` is escaped. Unknown parts are refused instead of ignored, so that an
/// older release never allows more than a newer one intended.
///
/// `rights=metrics` on its own is read as access to no bucket. It is written in a form that earlier releases understand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    pub rights: Rights,
    /// The buckets that the access key is limited to. An empty set means all buckets.
    pub buckets: BTreeSet<Bucket>,
    /// Object keys must begin with one of these, in each of the buckets. An empty set means all objects.
    pub prefixes: BTreeSet<Key>,
}

/// Whether an access key may read, write or both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rights {
    ReadOnly,
    WriteOnly,
    ReadWrite,
}

/// The permission that a request needs for an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Right {
    Read,
    /// Create, replace or delete.
    Write,
}

impl Access {
    /// Permission to read and write all objects in all buckets.
    pub const FULL: Self = Self { rights: Rights::ReadWrite, buckets: BTreeSet::new(), prefixes: BTreeSet::new() };

    /// No permissions at all. An empty set of buckets would mean all buckets, so this names an internal bucket that no client can
    /// use.
    pub(crate) fn none() -> Self {
        Self { rights: Rights::ReadOnly, buckets: [Bucket::uploads()].into(), prefixes: BTreeSet::new() }
    }

    /// Whether the access key may create and delete any bucket.
    #[must_use]
    pub fn creates_buckets(&self) -> bool {
        self.rights.include(Right::Write) && self.buckets.is_empty() && self.prefixes.is_empty()
    }

    /// Whether the access key may configure this bucket while creating it, with locks, tags, an object ownership or an ACL. An
    /// access key that is limited to some buckets needs the same permissions for this as for changing those settings later.
    #[must_use]
    pub fn sets_up(&self, bucket: &Bucket) -> bool {
        self.creates_buckets() || (self.may(Right::Read, bucket, "") && self.may(Right::Write, bucket, ""))
    }

    /// Whether the access key may read or write the object with this object key. If `key` is a prefix, the answer is about all
    /// objects whose keys begin with it.
    #[must_use]
    pub fn may(&self, right: Right, bucket: &Bucket, key: &str) -> bool {
        self.rights.include(right) && self.sees(bucket) && self.prefixes_allow(key)
    }

    fn prefixes_allow(&self, key: &str) -> bool {
        self.prefixes.is_empty() || self.prefixes.iter().any(|prefix| key.starts_with(prefix.as_str()))
    }

    /// Whether the access key has any permissions in this bucket.
    #[must_use]
    pub fn sees(&self, bucket: &Bucket) -> bool {
        self.buckets.is_empty() || self.buckets.contains(bucket)
    }
}

impl Rights {
    /// Each variant with its name in the text format.
    pub(crate) const ALL: [(Self, &'static str); 3] =
        [(Self::ReadOnly, "read-only"), (Self::WriteOnly, "write-only"), (Self::ReadWrite, "read-write")];

    /// Whether these permissions include that one.
    #[must_use]
    pub const fn include(self, right: Right) -> bool {
        match self {
            Self::ReadOnly => matches!(right, Right::Read),
            Self::WriteOnly => matches!(right, Right::Write),
            Self::ReadWrite => true,
        }
    }
}

impl fmt::Display for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ReadOnly => "read-only",
            Self::WriteOnly => "write-only",
            Self::ReadWrite => "read-write",
        })
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rights={}", self.rights)?;
        for bucket in &self.buckets {
            write!(f, "&bucket={bucket}")?;
        }
        for prefix in &self.prefixes {
            let stays_unescaped = |byte| is_unreserved(byte) || byte == b'/';
            write!(f, "&prefix={}", escape_except(prefix.as_str().as_bytes(), stays_unescaped))?;
        }
        Ok(())
    }
}

impl FromStr for Access {
    type Err = AccessError;

    fn from_str(text: &str) -> Result<Self, AccessError> {
        if text == "rights=metrics" {
            return Ok(Self::none());
        }
        let mut rights = None;
        let mut buckets = BTreeSet::new();
        let mut prefixes = BTreeSet::new();
        for part in text.split('&') {
            let (name, escaped_value) = part.split_once('=').ok_or_else(|| AccessError::unknown(part))?;
            let value = unescape_text(escaped_value).ok_or_else(|| AccessError::unknown(part))?;
            match name {
                "rights" => {
                    let parsed = parse_rights(&value)?;
                    if rights.is_some() {
                        return Err(AccessError::Rights);
                    }
                    rights = Some(parsed);
                }
                "bucket" => {
                    buckets.insert(value.parse::<Bucket>().map_err(|error| AccessError::invalid(&value, error))?);
                }
                "prefix" => {
                    prefixes.insert(value.parse::<Key>().map_err(|error| AccessError::invalid(&value, error))?);
                }
                _ => return Err(AccessError::unknown(part)),
            }
        }
        Ok(Self { rights: rights.ok_or(AccessError::Rights)?, buckets, prefixes })
    }
}

fn unescape_text(escaped: &str) -> Option<String> {
    let bytes = unescape(escaped.as_bytes()).ok()?;
    String::from_utf8(bytes.into_owned()).ok()
}

fn parse_rights(value: &str) -> Result<Rights, AccessError> {
    if value == "metrics" {
        // The caller has already handled `rights=metrics` on its own, so here it is combined with other parts.
        let reason = "a metrics-only access key has no buckets, prefixes or other permissions";
        return Err(AccessError::invalid(value, reason));
    }
    match Rights::ALL.into_iter().find(|(_, name)| *name == value) {
        Some((rights, _)) => Ok(rights),
        None => Err(AccessError::invalid(value, "permissions must be read-only, write-only or read-write")),
    }
}

/// Why a text is not a valid [`Access`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    #[error("give the access key's permissions exactly once: rights=read-only, rights=write-only or rights=read-write")]
    Rights,
    /// A part that this release does not know.
    #[error("{part:?} is not rights=RIGHTS, bucket=NAME or prefix=TEXT")]
    Unknown { part: String },
    #[error("{value:?}: {reason}")]
    Invalid { value: String, reason: String },
}

impl AccessError {
    fn unknown(part: &str) -> Self {
        Self::Unknown { part: shortened(part) }
    }

    fn invalid(value: &str, reason: impl fmt::Display) -> Self {
        Self::Invalid { value: shortened(value), reason: reason.to_string() }
    }
}

/// Limits how much of the input an error message repeats.
fn shortened(text: &str) -> String {
    text.chars().take(80).collect()
}
