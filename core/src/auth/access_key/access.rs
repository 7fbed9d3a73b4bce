//! What an access key may do, and where.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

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
/// Without `level=objects` or `level=buckets`, a text stands for the highest [`Level`] that its other parts permit. Only a
/// request for a [new access key](Self::for_new_key) gets the lowest.
///
/// `rights=metrics` on its own is read as access to no bucket. It is written in a form that earlier releases understand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    pub rights: Rights,
    /// The buckets that the access key is limited to. An empty set means all buckets.
    pub buckets: BTreeSet<Bucket>,
    /// Object keys must begin with one of these, in each of the buckets. An empty set means all objects.
    pub prefixes: BTreeSet<Key>,
    pub level: Level,
}

/// What an access key may change. Each level includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// Objects. It may also create a bucket without settings, because tools such as rclone try that before they upload.
    Objects,
    /// The settings of the buckets that it may read and write entirely. If it may write to all buckets, it may also delete them.
    Buckets,
    /// The whole store, including its users, access keys and disks.
    Admin,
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
    /// Permission to do everything.
    pub const FULL: Self =
        Self { rights: Rights::ReadWrite, buckets: BTreeSet::new(), prefixes: BTreeSet::new(), level: Level::Admin };

    /// Parses the permissions that a client requests for a new access key. It works only with objects, unless the text names
    /// another level.
    ///
    /// # Errors
    /// If the text is invalid.
    pub fn for_new_key(text: &str) -> Result<Self, AccessError> {
        Self::parse(text, |_| Level::Objects)
    }

    /// The text with its level spelled out, as [`for_new_key`](Self::for_new_key) reads it.
    #[must_use]
    pub fn to_request(&self) -> String {
        let without_level = Self { level: self.highest_level(), ..self.clone() };
        format!("{without_level}&level={}", self.level)
    }

    /// No permissions at all. An empty set of buckets would mean all buckets, so this names an internal bucket that no client can
    /// use.
    pub(crate) fn none() -> Self {
        Self {
            rights: Rights::ReadOnly,
            buckets: [Bucket::uploads()].into(),
            prefixes: BTreeSet::new(),
            level: Level::Objects,
        }
    }

    /// The highest level that goes with these rights, buckets and prefixes.
    fn highest_level(&self) -> Level {
        if !self.prefixes.is_empty() {
            return Level::Objects;
        }
        match (self.rights, self.buckets.is_empty()) {
            (Rights::ReadWrite, true) => Level::Admin,
            (Rights::ReadWrite, false) | (Rights::WriteOnly, true) => Level::Buckets,
            (Rights::WriteOnly, false) | (Rights::ReadOnly, _) => Level::Objects,
        }
    }

    /// Whether the access key may create any bucket.
    #[must_use]
    pub fn creates_buckets(&self) -> bool {
        self.rights.include(Right::Write) && self.buckets.is_empty() && self.prefixes.is_empty()
    }

    /// Whether the access key may delete any bucket, and bypass retentions in governance mode.
    #[must_use]
    pub fn manages_all_buckets(&self) -> bool {
        self.level >= Level::Buckets && self.creates_buckets()
    }

    /// Whether the access key may change this bucket's settings.
    #[must_use]
    pub fn configures(&self, bucket: &Bucket) -> bool {
        self.level >= Level::Buckets && self.may(Right::Read, bucket, "") && self.may(Right::Write, bucket, "")
    }

    /// Whether the access key may configure this bucket while creating it, with locks, tags, an object ownership or an ACL. An
    /// access key that is limited to some buckets needs the same permissions for this as for changing those settings later.
    #[must_use]
    pub fn sets_up(&self, bucket: &Bucket) -> bool {
        self.manages_all_buckets() || self.configures(bucket)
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

impl Level {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Objects => "objects",
            Self::Buckets => "buckets",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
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
        if self.level < self.highest_level() {
            write!(f, "&level={}", self.level)?;
        }
        Ok(())
    }
}

impl FromStr for Access {
    type Err = AccessError;

    fn from_str(text: &str) -> Result<Self, AccessError> {
        Self::parse(text, Self::highest_level)
    }
}

impl Access {
    fn parse(text: &str, default_level: fn(&Self) -> Level) -> Result<Self, AccessError> {
        if text == "rights=metrics" {
            return Ok(Self::none());
        }
        let mut rights = None;
        let mut level = None;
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
                "level" => {
                    if level.replace(parse_level(&value)?).is_some() {
                        return Err(AccessError::invalid(&value, "give the level only once"));
                    }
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
        let mut access = Self { rights: rights.ok_or(AccessError::Rights)?, buckets, prefixes, level: Level::Objects };
        access.level = level.unwrap_or_else(|| default_level(&access));
        if access.level > access.highest_level() {
            let reason =
                "level=buckets needs rights=read-write without a prefix, and level=admin also allows no bucket";
            return Err(AccessError::invalid(access.level.as_str(), reason));
        }
        Ok(access)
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

fn parse_level(value: &str) -> Result<Level, AccessError> {
    let found = [Level::Objects, Level::Buckets, Level::Admin].into_iter().find(|level| level.as_str() == value);
    found.ok_or_else(|| AccessError::invalid(value, "the level must be objects, buckets or admin"))
}

/// Why a text is not a valid [`Access`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    #[error("give the access key's permissions exactly once: rights=read-only, rights=write-only or rights=read-write")]
    Rights,
    /// A part that this release does not know.
    #[error("{part:?} is not rights=RIGHTS, bucket=NAME, prefix=TEXT or level=LEVEL")]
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
