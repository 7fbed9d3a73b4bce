//! The versions of a key, and the labels that tell data servers which version a blob has become.

use core::fmt;
use core::num::NonZeroU64;
use core::str::FromStr;

use crate::base::decimal;
use crate::base::time::WallTime;

/// Version number of a key, counting its writes from 1. At most 2^63 - 1, which is what databases can hold.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version(NonZeroU64);

impl Version {
    /// The first version of a key.
    pub const FIRST: Self = Self(NonZeroU64::MIN);

    /// No version has this number, since no other could follow it.
    pub(crate) const UNUSED: Self = Self(NonZeroU64::MIN.saturating_add(i64::MAX.cast_unsigned() - 1));

    /// The version with this number, if there can be one.
    #[must_use]
    pub const fn new(number: u64) -> Option<Self> {
        match NonZeroU64::new(number) {
            Some(number) if number.get() <= i64::MAX.cast_unsigned() => Some(Self(number)),
            Some(_) | None => None,
        }
    }

    /// The version number.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.0.get()
    }

    /// The version that follows `last`; [`FIRST`](Self::FIRST) if there is no last one.
    ///
    /// # Panics
    /// After 2^63 - 1 writes of one key.
    #[must_use]
    pub fn after(last: Option<Self>) -> Self {
        let Some(last) = last else { return Self::FIRST };
        let next = Self::new(last.number() + 1);
        assert!(next.is_some(), "no key is written 2^63 times");
        next.unwrap_or(last)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Version({})", self.0)
    }
}

impl FromStr for Version {
    type Err = ParseVersionError;

    fn from_str(text: &str) -> Result<Self, ParseVersionError> {
        let canonical = !text.starts_with(['+', '0']);
        text.parse().ok().and_then(Self::new).filter(|_| canonical).ok_or(ParseVersionError)
    }
}

/// A text that is not a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a version must be a whole number of at least 1, without a sign or leading zeros")]
pub struct ParseVersionError;

/// The version that the catalog made of a blob. It is stored next to the blob after the catalog has committed, because
/// the version is known only then. Its text is the version number, a space, and the time in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct VersionLabel {
    pub version: Version,
    /// When the version was written, by the clock of the catalog.
    pub written: WallTime,
}

impl VersionLabel {
    /// Whether the place for a label on a disk, whose checksum does not match, has held one. That place is all zeros at first, and
    /// a few flipped bits must not make a refused write look committed.
    ///
    /// ```
    /// # use lode_core::object::VersionLabel;
    /// assert!(!VersionLabel::has_remains_in(&[0, 0, 0, 0, 16, 0, 0, 0]));
    /// assert!(VersionLabel::has_remains_in(&[1, 0, 0, 0, 0x60, 0x97, 0xb6, 0x9a]));
    /// ```
    #[must_use]
    pub fn has_remains_in(bytes: &[u8]) -> bool {
        // An intact label has about eleven.
        const MIN_NONZERO_BYTES: usize = 4;
        bytes.iter().filter(|byte| **byte != 0).count() >= MIN_NONZERO_BYTES
    }
}

/// The text is not a valid [`VersionLabel`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the label of a version must be its number, a space, and its time of writing in milliseconds since 1970")]
pub struct ParseLabelError;

impl fmt::Display for VersionLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.version, self.written.as_millis())
    }
}

impl FromStr for VersionLabel {
    type Err = ParseLabelError;

    fn from_str(text: &str) -> Result<Self, ParseLabelError> {
        let (version, written) = text.split_once(' ').ok_or(ParseLabelError)?;
        let millis = decimal::read(written).ok_or(ParseLabelError)?;
        let written = WallTime::from_millis(millis);
        if written.as_millis() != millis {
            return Err(ParseLabelError);
        }
        Ok(Self { version: version.parse().map_err(|_| ParseLabelError)?, written })
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn versions_count_from_one() {
        assert_eq!(Version::after(None), Version::FIRST);
        assert_eq!(Version::after(Some(Version::FIRST)).number(), 2);
        assert_eq!(Version::new(0), None);
        assert_eq!(Version::new(1 << 63), None);
    }

    #[test]
    fn a_version_is_read_as_it_is_written() {
        assert_eq!(Version::new(120).unwrap().to_string().parse(), Ok(Version::new(120).unwrap()));
        for text in ["", "0", "-1", "+1", "01", "1 ", "1.0", "9223372036854775808"] {
            assert_eq!(text.parse::<Version>(), Err(ParseVersionError), "{text}");
        }
    }

    #[test]
    fn what_is_no_label_is_refused() {
        for text in ["", "1", "1 ", " 1", "0 1", "1 01", "+1 1", "1 -1", "1  1", "1 1 ", "1 9223372036854775808"] {
            assert_eq!(text.parse::<VersionLabel>(), Err(ParseLabelError), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn a_label_survives_being_written_and_read(version in 1..=i64::MAX.cast_unsigned(), millis: u64) {
            let label = VersionLabel { version: Version::new(version).unwrap(), written: WallTime::from_millis(millis) };
            prop_assert_eq!(label.to_string().parse(), Ok(label));
        }
    }
}
