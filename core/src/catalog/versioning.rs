//! Versioning as S3 defines it: which buckets keep versions, and which versions have the id `null`.
//!
//! S3 distinguishes three states of a bucket. Two things decide which one it is: how many old versions the bucket keeps
//! ([`Retention`]), and its [`BucketVersioning`], which it has once a client of S3 has set its versioning.
//!
//! | old versions | set through S3 | state     | a write                                   |
//! |--------------|----------------|-----------|-------------------------------------------|
//! | none         | never          | off       | replaces the object                       |
//! | some or all  | never          | enabled   | adds a version                            |
//! | some or all  | enabled        | enabled   | adds a version                            |
//! | some or all  | suspended      | suspended | replaces the version `null`, if there is one |
//! | none         | either         | suspended | replaces the object                       |
//!
//! The catalog marks each version that it writes while the last column of the table needs it: see
//! [`VersionRules::mark`]. Versions without a mark were written before versioning was first enabled, and are `null`, or
//! by a server of an earlier release, and are not. The time tells them apart. So a version that an older server writes
//! into a bucket whose versioning is suspended is never replaced in silence.
//!
//! *A lost catalog* is rebuilt with its versions and their ids. Objects carry their mark to the data servers. What was set
//! is in the [change log](super::changes). Earlier releases stored an empty object for the bucket, its [note](note_path), whose property
//! [`BUCKET_VERSIONING`](Properties::BUCKET_VERSIONING) says what was set. [`found_in`] reads both. Only tombstones have no
//! place for their mark on data servers: a delete marker `null` has an entry in the log instead.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use super::{HeldBlob, State, lock};
use crate::base::decimal;
use crate::base::time::WallTime;
pub use crate::object::NOTES;
use crate::object::{Bucket, ObjectPath, Properties, Retention, Version};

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

/// The versioning of a bucket that was set through S3.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BucketVersioning {
    pub mode: Versioning,
    /// Versions without a mark that were written until then have the id `null`. Every later version has a later time.
    pub since: WallTime,
}

/// The object that records the versioning of this bucket for the case that the catalog is lost. `None` never happens,
/// because the name of every bucket is a key.
#[must_use]
pub fn note_path(bucket: &Bucket) -> Option<ObjectPath> {
    Some(ObjectPath { bucket: NOTES.parse().ok()?, key: bucket.as_str().parse().ok()? })
}

/// The bucket and its versioning, if this is the note about a bucket.
fn noted(path: &ObjectPath, properties: &Properties) -> Option<(Bucket, BucketVersioning)> {
    let text = properties.get(Properties::BUCKET_VERSIONING).filter(|_| path.bucket.as_str() == NOTES)?;
    Some((path.key.as_str().parse().ok()?, text.parse().ok()?))
}

/// The bucket that this object shows to have kept versions, if it shows that of any.
pub(super) fn versioned_bucket(path: &ObjectPath, properties: &Properties) -> Option<Bucket> {
    let is_marked = properties.versioning().is_some() || (!path.bucket.is_hidden() && lock::is_in(properties));
    is_marked.then(|| path.bucket.clone()).or_else(|| noted(path, properties).map(|(bucket, _)| bucket))
}

/// The versioning of each bucket, as far as versions that were found on data servers show it.
#[must_use]
pub fn found_in(versions: &[HeldBlob]) -> BTreeMap<Bucket, BucketVersioning> {
    let (mut buckets, mut latest) = (BTreeMap::<Bucket, BucketVersioning>::new(), BTreeMap::new());
    let mut notes = BTreeMap::new();
    for HeldBlob { path, record, .. } in versions {
        let State::Object(stored) = &record.state else { continue };
        let properties = stored.metadata.properties();
        notes.extend(noted(path, properties));
        let Some((time, mode)) = properties.versioning_of_bucket(record.written) else { continue };
        let before = WallTime::from_millis(record.written.as_millis().saturating_sub(1));
        let found = buckets.entry(path.bucket.clone()).or_insert(BucketVersioning { mode, since: before });
        found.since = found.since.min(before);
        let latest = latest.entry(path.bucket.clone()).or_insert(time);
        if *latest <= time {
            (found.mode, *latest) = (mode, time);
        }
    }
    buckets.extend(notes);
    buckets
}

/// Whether this [change of a property](super::CatalogRequest::ChangeProperty) is the one that a tombstone takes.
#[doc(hidden)]
#[must_use]
pub fn makes_null(name: &str, value: Option<&str>) -> bool {
    name == Properties::VERSIONING && value == Some(Versioning::Suspended.as_str())
}

/// How a bucket treats versions at the moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct VersionRules {
    pub retention: Retention,
    /// `None` if versioning was never set through S3.
    pub versioning: Option<BucketVersioning>,
}

impl VersionRules {
    /// The state of the bucket; `None` if versioning is off.
    #[must_use]
    pub const fn mode(self) -> Option<Versioning> {
        match (self.retention, self.versioning) {
            (Retention::Old(0), None) => None,
            (Retention::Old(0), Some(_)) => Some(Versioning::Suspended),
            (Retention::Old(_) | Retention::Unlimited, None) => Some(Versioning::Enabled),
            (Retention::Old(_) | Retention::Unlimited, Some(versioning)) => Some(versioning.mode),
        }
    }

    /// The mark of a version that is written now.
    #[must_use]
    pub fn mark(self) -> Option<Versioning> {
        self.versioning.and(self.mode())
    }

    /// Whether a write replaces the version `null` of its key.
    #[must_use]
    pub fn replaces_null(self) -> bool {
        self.mark() == Some(Versioning::Suspended)
    }

    /// Whether a write of this state makes a delete marker `null`. Its commit marks it for the change log.
    #[doc(hidden)]
    #[must_use]
    pub fn makes_null_marker(self, state: &State) -> bool {
        *state == State::Tombstone && self.replaces_null() && self.retention != Retention::Old(0)
    }

    /// The earliest time for a version that is written now, whatever the clock says.
    #[must_use]
    pub fn not_before(self) -> Option<WallTime> {
        self.versioning.map(|versioning| versioning.since + Duration::from_millis(1))
    }

    /// Whether a version with this mark and time has the id `null`.
    #[must_use]
    pub fn is_null(self, mark: Option<Versioning>, written: WallTime) -> bool {
        match (mark, self.versioning) {
            (Some(mark), _) => mark == Versioning::Suspended,
            (None, Some(versioning)) => written <= versioning.since,
            (None, None) => self.mode().is_none(),
        }
    }

    /// Whether a tombstone that was written at this time is what S3 calls a delete marker. Where no versions are kept,
    /// S3 has none.
    #[must_use]
    pub fn is_delete_marker(self, written: WallTime) -> bool {
        self.retention != Retention::Old(0) && self.versioning.is_none_or(|versioning| written > versioning.since)
    }

    /// The rules after a client of S3 has set the versioning. Versions that are in the bucket get the id `null`, except
    /// if the clock was set back and their time is after `now`: they keep their numbers as ids, so that no write replaces
    /// them.
    #[must_use]
    pub fn with_mode(self, mode: Versioning, now: WallTime) -> Self {
        let since = match (self.versioning, self.mode()) {
            (Some(versioning), _) => versioning.since,
            (None, None) => now,
            // The versions that are there have been told apart by their numbers.
            (None, Some(_)) => WallTime::EPOCH,
        };
        Self { versioning: Some(BucketVersioning { mode, since }), ..self }.keeping_versions()
    }

    /// The rules after a catalog was rebuilt, when it is known from the data servers what the lost one had.
    #[must_use]
    pub fn restored(self, versioning: BucketVersioning) -> Self {
        Self { versioning: self.versioning.or(Some(versioning)), ..self }.keeping_versions()
    }

    const fn keeping_versions(self) -> Self {
        let retention = match self.retention {
            Retention::Old(0) => Retention::Unlimited,
            Retention::Old(_) | Retention::Unlimited => self.retention,
        };
        Self { retention, ..self }
    }
}

impl Properties {
    /// Marks the version, or removes the mark. If there is no room for it, the version stays without one, and is then
    /// never taken for the version `null`.
    #[must_use]
    pub fn with_versioning(mut self, mark: Option<Versioning>) -> Self {
        let _has_room = self.change(Self::VERSIONING, mark.map(Versioning::as_str));
        self
    }

    /// How the catalog has marked the version.
    #[must_use]
    pub fn versioning(&self) -> Option<Versioning> {
        self.get(Self::VERSIONING).and_then(|mark| mark.parse().ok())
    }

    /// Whether these alone show that clients know their version by this, its own number.
    pub(crate) fn has_own_id(&self, version: Version) -> bool {
        self.versioning() == Some(Versioning::Enabled)
            && self.foreign_id().is_none_or(|id| id.as_number() == Some(version))
    }

    /// Whether the bucket had versioning enabled when this version was written, or it came from another store with its id.
    pub(crate) fn was_written_with_id(&self) -> bool {
        self.versioning() == Some(Versioning::Enabled) || self.has_mark_of_origin()
    }

    /// What the mark of a version that was written then tells of its bucket, and for which time. The mark of an origin only shows
    /// that versions are kept, so any other one counts as later.
    pub(crate) fn versioning_of_bucket(&self, written: WallTime) -> Option<(WallTime, Versioning)> {
        Some(if self.has_mark_of_origin() {
            (WallTime::EPOCH, Versioning::Enabled)
        } else {
            (written, self.versioning()?)
        })
    }
}

impl State {
    /// This state as the catalog stores it: an object gets the mark of the bucket's rules. The catalog marks a tombstone
    /// in its own way.
    #[must_use]
    pub fn marked(&self, mark: Option<Versioning>) -> Cow<'_, Self> {
        match self {
            Self::Object(stored) if stored.metadata.properties().versioning() != mark => {
                let mut stored = stored.clone();
                let properties = stored.metadata.properties().clone().with_versioning(mark);
                stored.metadata = stored.metadata.with_properties(properties);
                Cow::Owned(Self::Object(stored))
            }
            Self::Object(_) | Self::Tombstone => Cow::Borrowed(self),
        }
    }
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
