//! What an access key may do, and where.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

use crate::base::name::escape::{escape_except, is_unreserved, unescape};
use crate::object::{Bucket, Key};

/// What a key may do, and where.
///
/// *Text format*, used in databases and in the queries of Lode's own interface:
/// `rights=read-only&bucket=photos&bucket=films&prefix=a/`. In the values, everything is escaped except letters, digits
/// and `-._~/`. A text with anything else in it is refused, so that a release that knows less never allows more.
/// `rights=metrics` alone is read as access to no bucket, and written in a form that earlier releases understand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    pub rights: Rights,
    /// The buckets; if there are none, all.
    pub buckets: BTreeSet<Bucket>,
    /// What the keys of objects must begin with; if there are none, anything. They apply to each of the buckets.
    pub prefixes: BTreeSet<Key>,
}

/// Whether a key may read, write or both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rights {
    ReadOnly,
    WriteOnly,
    ReadWrite,
}

/// What a call does with an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Right {
    Read,
    /// Create, replace or delete.
    Write,
}

impl Access {
    /// Everything, everywhere.
    pub const FULL: Self = Self { rights: Rights::ReadWrite, buckets: BTreeSet::new(), prefixes: BTreeSet::new() };

    /// Nothing: no client can use the one bucket that it sees.
    pub(crate) fn none() -> Self {
        Self { rights: Rights::ReadOnly, buckets: [Bucket::uploads()].into(), prefixes: BTreeSet::new() }
    }

    /// Whether the key may create and delete any bucket.
    #[must_use]
    pub fn creates_buckets(&self) -> bool {
        self.rights.include(Right::Write) && self.buckets.is_empty() && self.prefixes.is_empty()
    }

    /// Whether the key may give settings to this bucket when it creates it: locks, tags, an object ownership or an ACL. A key
    /// for some buckets needs the same rights as to change them later.
    #[must_use]
    pub fn sets_up(&self, bucket: &Bucket) -> bool {
        self.creates_buckets() || (self.may(Right::Read, bucket, "") && self.may(Right::Write, bucket, ""))
    }

    /// Whether the key may read or write an object; or, with a prefix in place of `key`, all objects that begin with it.
    #[must_use]
    pub fn may(&self, right: Right, bucket: &Bucket, key: &str) -> bool {
        let is_below = |prefix: &Key| key.starts_with(prefix.as_str());
        self.rights.include(right)
            && self.sees(bucket)
            && (self.prefixes.is_empty() || self.prefixes.iter().any(is_below))
    }

    /// Whether the key has any rights in this bucket.
    #[must_use]
    pub fn sees(&self, bucket: &Bucket) -> bool {
        self.buckets.is_empty() || self.buckets.contains(bucket)
    }
}

impl Rights {
    pub(crate) const ALL: [(Self, &'static str); 3] =
        [(Self::ReadOnly, "read-only"), (Self::WriteOnly, "write-only"), (Self::ReadWrite, "read-write")];

    /// Whether these rights include that one.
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
            let stays = |byte| is_unreserved(byte) || byte == b'/';
            write!(f, "&prefix={}", escape_except(prefix.as_str().as_bytes(), stays))?;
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
        let (mut rights, mut buckets, mut prefixes) = (None, BTreeSet::new(), BTreeSet::new());
        for pair in text.split('&') {
            let (name, value) = pair.split_once('=').ok_or_else(|| AccessError::unknown(pair))?;
            let value = unescape(value.as_bytes()).ok().and_then(|bytes| String::from_utf8(bytes.into_owned()).ok());
            let value = value.ok_or_else(|| AccessError::unknown(pair))?;
            let invalid = |reason: String| AccessError::Invalid { value: shortened(&value), reason };
            match name {
                "rights" if value == "metrics" => {
                    return Err(invalid(
                        "a metrics-only access key has no buckets, prefixes or other permissions".into(),
                    ));
                }
                "rights" => {
                    let known = Rights::ALL.iter().find(|(_, name)| *name == value).map(|(rights, _)| *rights);
                    let known = known
                        .ok_or_else(|| invalid("permissions must be read-only, write-only or read-write".into()))?;
                    if rights.replace(known).is_some() {
                        return Err(AccessError::Rights);
                    }
                }
                "bucket" => {
                    buckets.insert(value.parse::<Bucket>().map_err(|error| invalid(error.to_string()))?);
                }
                "prefix" => {
                    prefixes.insert(value.parse::<Key>().map_err(|error| invalid(error.to_string()))?);
                }
                _ => return Err(AccessError::unknown(pair)),
            }
        }
        Ok(Self { rights: rights.ok_or(AccessError::Rights)?, buckets, prefixes })
    }
}

/// Why a text does not say what a key may do.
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
}

fn shortened(text: &str) -> String {
    text.chars().take(80).collect()
}
