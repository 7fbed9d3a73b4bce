//! Buckets: named groups of keys.

use alloc::sync::Arc;
use core::fmt;
use core::str::FromStr;

use crate::base::time::WallTime;

/// Maximum length of a bucket name in bytes.
pub const MAX_BUCKET_BYTES: usize = 63;

/// The name of a bucket: 3 to 63 lower-case letters, digits, dots and dashes. The first and the last character are a
/// letter or a digit, and there are never two dots in a row. These are the rules of S3, so every bucket can be used
/// through the S3 interface without renaming it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Bucket(Arc<str>);

impl Bucket {
    /// The bucket of the objects under `/objects/`. It always exists.
    #[must_use]
    pub fn objects() -> Self {
        Self::of_name("objects")
    }

    /// `name` must be a valid name.
    pub(crate) fn of_name(name: &'static str) -> Self {
        Self(Arc::from(name))
    }

    /// This bucket as it was at that time. No text parses to such a value, so only code that has checked the right to it makes one.
    #[doc(hidden)]
    #[must_use]
    pub fn at(&self, time: WallTime) -> Self {
        Self(alloc::format!("{self}@{}", time.as_millis()).into())
    }

    /// The reverse of [`at`](Self::at).
    #[doc(hidden)]
    #[must_use]
    pub fn as_view(&self) -> Option<(Self, WallTime)> {
        let (name, millis) = self.0.split_once('@')?;
        Some((Self(name.into()), WallTime::from_millis(millis.parse().ok()?)))
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Bucket({self})")
    }
}

impl FromStr for Bucket {
    type Err = BucketError;

    fn from_str(text: &str) -> Result<Self, BucketError> {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        let (first, last) = (text.bytes().next(), text.bytes().next_back());
        if text.len() < 3 || text.len() > MAX_BUCKET_BYTES {
            Err(BucketError::Length { bytes: text.len() })
        } else if let Some(at) = text.bytes().position(|byte| !is_plain(byte) && !matches!(byte, b'.' | b'-')) {
            Err(BucketError::ForbiddenByte { at })
        } else if !first.is_some_and(is_plain) || !last.is_some_and(is_plain) || text.contains("..") {
            Err(BucketError::Punctuation)
        } else {
            Ok(Self(Arc::from(text)))
        }
    }
}

/// Why something is not a valid bucket name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// Too short or too long.
    #[error("the name of the bucket has {bytes} bytes: it must have 3 to {MAX_BUCKET_BYTES}")]
    Length {
        /// Length of the refused name.
        bytes: usize,
    },
    /// A character that is not a lower-case letter, a digit, a dot or a dash.
    #[error(
        "character {} of the bucket's name is not allowed: use lower-case letters, digits, dots and dashes",
        .at + 1
    )]
    ForbiddenByte {
        /// Position of the byte, counted from zero.
        at: usize,
    },
    /// A dot or a dash in a place where it is not allowed.
    #[error("the name of a bucket must begin and end with a letter or digit, and must not contain two dots in a row")]
    Punctuation,
}

/// What a bucket holds and may hold: its objects, old versions included. Tombstones do not count. Later releases may add
/// fields.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BucketSize {
    /// The number of versions, current and old.
    pub objects: u64,
    /// The length of all contents together, at most 2^63 - 1. Each object counts with its full length, even if it shares
    /// [extents](crate::catalog::extents) with others. The parts of open uploads count, too.
    pub bytes: u64,
    /// The most bytes that the bucket may hold, if it has a quota.
    pub quota_bytes: Option<u64>,
    /// The number of open uploads. This and the next two are filled in only in the list of all buckets' sizes.
    pub uploads: u64,
    /// How much of `bytes` the parts of open uploads take.
    pub upload_bytes: u64,
    /// Whether it may have more old versions than it keeps, because background maintenance has yet to remove them.
    pub may_have_surplus: bool,
}

impl BucketSize {
    /// Creates it from its parts.
    #[must_use]
    pub const fn new(objects: u64, bytes: u128) -> Self {
        const MOST: u64 = i64::MAX.cast_unsigned();
        let is_more = bytes > MOST as u128;
        #[allow(clippy::cast_possible_truncation, reason = "it was compared")]
        Self {
            objects,
            bytes: if is_more { MOST } else { bytes as u64 },
            quota_bytes: None,
            uploads: 0,
            upload_bytes: 0,
            may_have_surplus: false,
        }
    }

    /// Adds the number of open uploads, and the length of their parts.
    #[must_use]
    pub const fn with_uploads(self, uploads: u64, bytes: u128) -> Self {
        Self { uploads, upload_bytes: Self::new(0, bytes).bytes, ..self }
    }

    /// Sets [`may_have_surplus`](Self::may_have_surplus).
    #[must_use]
    pub const fn with_surplus(self, may_have_surplus: bool) -> Self {
        Self { may_have_surplus, ..self }
    }
}

/// How many old versions of each key a bucket keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Retention {
    /// This many old versions, besides the current one.
    Old(u32),
    Unlimited,
}

impl Retention {
    /// Whether to keep a version that is followed by `later_versions` later versions of its key.
    #[must_use]
    pub const fn keeps(self, later_versions: usize) -> bool {
        match self {
            Self::Old(old) => later_versions <= old as usize,
            Self::Unlimited => true,
        }
    }
}

impl Default for Retention {
    /// Keeps only the current version.
    fn default() -> Self {
        Self::Old(0)
    }
}

impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Old(old) => write!(f, "{old}"),
            Self::Unlimited => f.write_str("unlimited"),
        }
    }
}

impl FromStr for Retention {
    type Err = RetentionError;

    fn from_str(text: &str) -> Result<Self, RetentionError> {
        if text == "unlimited" {
            return Ok(Self::Unlimited);
        }
        let is_plain = text.bytes().all(|byte| byte.is_ascii_digit()) && (text == "0" || !text.starts_with('0'));
        text.parse().ok().filter(|_| is_plain).map(Self::Old).ok_or(RetentionError)
    }
}

/// The text is not a valid [`Retention`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the number of old versions must be a whole number from 0 to {}, or unlimited", u32::MAX)]
pub struct RetentionError;

/// The bucket that contains the notes about other buckets. It is hidden from S3 clients.
pub const NOTES: &str = "lode.buckets";

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString as _;

    #[test]
    fn names_of_buckets_are_those_of_s3() {
        assert_eq!("objects".parse(), Ok(Bucket::objects()));
        for name in ["abc", "a.b", "0-9", "my-bucket.of.2026", &"a".repeat(63)] {
            assert!(name.parse::<Bucket>().is_ok(), "{name}");
        }
        for (name, error) in [
            ("ab", BucketError::Length { bytes: 2 }),
            (&"a".repeat(64), BucketError::Length { bytes: 64 }),
            ("aBc", BucketError::ForbiddenByte { at: 1 }),
            ("a/c", BucketError::ForbiddenByte { at: 1 }),
            ("-abc", BucketError::Punctuation),
            ("abc.", BucketError::Punctuation),
            ("a..b", BucketError::Punctuation),
        ] {
            assert_eq!(name.parse::<Bucket>(), Err(error), "{name}");
        }
        // People count from one.
        let told = " photos".parse::<Bucket>().unwrap_err().to_string();
        assert!(told.starts_with("character 1 of the bucket's name is not allowed"), "{told}");
    }

    #[test]
    fn how_much_is_kept_is_read_as_it_is_written() {
        for (text, retention) in [
            ("0", Retention::Old(0)),
            ("17", Retention::Old(17)),
            ("4294967295", Retention::Old(u32::MAX)),
            ("unlimited", Retention::Unlimited),
        ] {
            assert_eq!(text.parse(), Ok(retention));
            assert_eq!(retention.to_string(), text);
        }
        for text in ["", "-1", "+1", "01", "00", "1.5", "4294967296", "all", "Unlimited", " 1"] {
            assert_eq!(text.parse::<Retention>(), Err(RetentionError), "{text}");
        }
    }

    #[test]
    fn the_current_version_is_always_kept() {
        assert!(Retention::Old(0).keeps(0) && !Retention::Old(0).keeps(1));
        assert!(Retention::Old(2).keeps(2) && !Retention::Old(2).keeps(3));
        assert!(Retention::Unlimited.keeps(usize::MAX));
    }
}
