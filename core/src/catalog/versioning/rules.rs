//! The versioning state of a bucket, and what follows from it for each version. The [parent module](super) explains the states.
//!
//! A *mark* is a property of a version that records the bucket's versioning at the time of its write. A *tombstone* is the
//! version that records a DELETE, whether or not S3 clients see it as a delete marker.

use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::record::State;
use crate::object::Retention;

/// Whether a bucket keeps versions, once this has been set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Versioning {
    /// Each write adds a version.
    Enabled,
    /// A write replaces the version `null`. Other versions stay.
    Suspended,
}

/// The text is not the name of a [`Versioning`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("versioning must be enabled or suspended")]
pub struct ParseVersioningError;

/// The versioning that an S3 client has set for a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BucketVersioning {
    pub mode: Versioning,
    /// When versioning was first set. Unmarked versions that were written up to this time have the ID `null`. All versions
    /// that are written afterwards get a later time.
    pub since: WallTime,
}

/// How a bucket treats versions at the moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct VersionRules {
    /// How many old versions of each object the bucket keeps.
    pub retention: Retention,
    /// `None` if no S3 client has ever set the versioning.
    pub versioning: Option<BucketVersioning>,
}

impl VersionRules {
    /// The versioning state of the bucket, as in the [table](super). `None` if versioning is off.
    #[must_use]
    pub const fn mode(self) -> Option<Versioning> {
        match (self.retention, self.versioning) {
            (Retention::Old(0), None) => None,
            (Retention::Old(0), Some(_)) => Some(Versioning::Suspended),
            (Retention::Old(_) | Retention::Unlimited, None) => Some(Versioning::Enabled),
            (Retention::Old(_) | Retention::Unlimited, Some(versioning)) => Some(versioning.mode),
        }
    }

    /// The mark for a version that is written now. Versions are only marked once an S3 client has set the versioning.
    #[must_use]
    pub fn mark(self) -> Option<Versioning> {
        if self.versioning.is_some() { self.mode() } else { None }
    }

    /// Whether a write replaces the version `null` of its key.
    #[must_use]
    pub fn replaces_null(self) -> bool {
        self.mark() == Some(Versioning::Suspended)
    }

    /// Whether writing this state creates a delete marker with the ID `null`. The commit must then add it to the change log,
    /// because data servers cannot store the mark of a tombstone.
    #[doc(hidden)]
    #[must_use]
    pub fn makes_null_marker(self, state: &State) -> bool {
        *state == State::Tombstone && self.replaces_null() && self.retention != Retention::Old(0)
    }

    /// The earliest time that a new version may get, even if the clock was set back. With an earlier time, it could be taken
    /// for a version from before versioning was set.
    #[must_use]
    pub fn not_before(self) -> Option<WallTime> {
        self.versioning.map(|versioning| versioning.since + Duration::from_millis(1))
    }

    /// Whether a version with this mark and time has the ID `null`.
    #[must_use]
    pub fn is_null(self, mark: Option<Versioning>, written: WallTime) -> bool {
        match (mark, self.versioning) {
            (Some(mark), _) => mark == Versioning::Suspended,
            (None, Some(versioning)) => written <= versioning.since,
            (None, None) => self.mode().is_none(),
        }
    }

    /// Whether a tombstone that was written at this time is what S3 calls a delete marker. It is not if the bucket
    /// keeps no old versions, or if the tombstone is from before versioning was set.
    #[must_use]
    pub fn is_delete_marker(self, written: WallTime) -> bool {
        self.retention != Retention::Old(0) && self.versioning.is_none_or(|versioning| written > versioning.since)
    }

    /// The rules after an S3 client has set the versioning.
    ///
    /// If versioning was off, the existing versions get the ID `null`. The exception is a version whose time is after `now`,
    /// because the clock was set back. It keeps its number as its ID, so that no write replaces it.
    #[must_use]
    pub fn with_mode(self, mode: Versioning, now: WallTime) -> Self {
        let since = match (self.versioning, self.mode()) {
            (Some(versioning), _) => versioning.since,
            (None, None) => now,
            // The bucket already kept versions, and clients know them by their numbers. None of them may become `null`.
            (None, Some(_)) => WallTime::EPOCH,
        };
        Self { versioning: Some(BucketVersioning { mode, since }), ..self }.keeping_versions()
    }

    /// The rules for a rebuilt catalog, given the versioning that was found on the data servers. Versioning that the new
    /// catalog already has takes precedence.
    #[must_use]
    pub fn restored(self, versioning: BucketVersioning) -> Self {
        Self { versioning: self.versioning.or(Some(versioning)), ..self }.keeping_versions()
    }

    /// Makes a bucket that keeps no old versions keep all of them. Any other limit stays.
    const fn keeping_versions(self) -> Self {
        let retention = match self.retention {
            Retention::Old(0) => Retention::Unlimited,
            Retention::Old(_) | Retention::Unlimited => self.retention,
        };
        Self { retention, ..self }
    }
}

/// The time that a catalog passes to [`VersionRules::with_mode`]: if versioning was off, the versions up to it get the ID `null`.
///
/// After its limit was lowered to 0, a bucket `may_have_old_versions` until the background maintenance has visited all keys. Only
/// one version of a key can be `null`, so they all keep their numbers then.
#[must_use]
pub const fn null_until(now: WallTime, may_have_old_versions: bool) -> WallTime {
    if may_have_old_versions { WallTime::EPOCH } else { now }
}

impl Versioning {
    /// The name as S3 writes it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Enabled => "Enabled",
            Self::Suspended => "Suspended",
        }
    }
}

/// The mode, a space, and the time in milliseconds since 1970.
impl fmt::Display for BucketVersioning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.mode, self.since.as_millis())
    }
}

impl FromStr for BucketVersioning {
    type Err = ParseVersioningError;

    fn from_str(text: &str) -> Result<Self, ParseVersioningError> {
        let (mode, since) = text.split_once(' ').ok_or(ParseVersioningError)?;
        let since = decimal::read(since).map(WallTime::from_millis).ok_or(ParseVersioningError)?;
        Ok(Self { mode: mode.parse()?, since })
    }
}

impl fmt::Display for Versioning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Versioning {
    type Err = ParseVersioningError;

    fn from_str(text: &str) -> Result<Self, ParseVersioningError> {
        match text {
            "Enabled" => Ok(Self::Enabled),
            "Suspended" => Ok(Self::Suspended),
            _ => Err(ParseVersioningError),
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    const BEFORE: WallTime = WallTime::from_millis(1000);
    const NOW: WallTime = WallTime::from_millis(2000);
    const LATER: WallTime = WallTime::from_millis(3000);

    #[test]
    fn what_was_written_before_versioning_is_null() {
        let off = VersionRules::default();
        assert_eq!((off.mode(), off.mark(), off.replaces_null()), (None, None, false));
        assert!(off.is_null(None, BEFORE) && !off.is_delete_marker(BEFORE));
        let enabled = off.with_mode(Versioning::Enabled, NOW);
        assert_eq!((enabled.mode(), enabled.retention), (Some(Versioning::Enabled), Retention::Unlimited));
        assert!(enabled.is_null(None, BEFORE) && !enabled.is_delete_marker(BEFORE));
        assert!(!enabled.is_null(enabled.mark(), LATER) && enabled.is_delete_marker(LATER));
        // An older server marks nothing.
        assert!(!enabled.is_null(None, LATER));
        let suspended = enabled.with_mode(Versioning::Suspended, LATER);
        assert!(suspended.replaces_null() && suspended.is_null(suspended.mark(), LATER));
        assert!(suspended.is_null(None, BEFORE) && !suspended.is_null(None, LATER));
        assert!(!suspended.is_null(Some(Versioning::Enabled), BEFORE));
        assert_eq!(suspended.not_before(), Some(NOW + Duration::from_millis(1)));
    }

    #[test]
    fn versioning_is_read_as_it_is_written() {
        let versioning = BucketVersioning { mode: Versioning::Suspended, since: NOW };
        assert_eq!(versioning.to_string().parse(), Ok(versioning));
        for text in ["", "Enabled", "Enabled x", "enabled 1", " 1"] {
            assert_eq!(text.parse::<BucketVersioning>(), Err(ParseVersioningError), "{text}");
        }
    }

    #[test]
    fn a_bucket_that_keeps_old_versions_has_versioning() {
        let plain = VersionRules { retention: Retention::Old(3), versioning: None };
        assert_eq!((plain.mode(), plain.mark()), (Some(Versioning::Enabled), None));
        assert!(!plain.is_null(None, BEFORE) && plain.is_delete_marker(BEFORE));
        let enabled = plain.with_mode(Versioning::Enabled, NOW);
        assert_eq!(enabled.retention, Retention::Old(3));
        assert!(!enabled.is_null(None, BEFORE));
        let lowered = VersionRules { retention: Retention::Old(0), ..enabled };
        assert_eq!(lowered.mode(), Some(Versioning::Suspended));
        assert!(lowered.replaces_null());
    }
}
