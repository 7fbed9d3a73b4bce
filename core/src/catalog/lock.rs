//! Locks of versions, as S3 Object Lock defines them: what is locked cannot be removed.
//!
//! A version can have a *retention*, which ends at a certain time, and a *legal hold*, which stays until somebody lifts
//! it. Both are [properties](Properties) of the version, so its copies on the data servers have them, too:
//!
//! | property | value |
//! |---|---|
//! | `s3-retention` | `GOVERNANCE` or `COMPLIANCE`, a space, and the end in seconds since 1970; or a plus, and how many seconds after the version was written. The empty text: the retention was removed |
//! | `s3-legal-hold` | `ON` or `OFF` |
//!
//! A value that this release cannot read counts as a lock without an end.
//!
//! | what wants to remove a version | no lock, or it has ended | governance | compliance or legal hold |
//! |---|---|---|---|
//! | a client that may bypass governance | removed | removed | refused |
//! | any other client | removed | refused | refused |
//! | lifecycle rules, limits for old versions, writes that replace the version `null` | removed | stays | stays |
//!
//! The catalog decides this in the transaction that would remove the version, by its own clock. Lode's own buckets have no
//! locks: there, the same properties belong to unfinished uploads and to notes.
//!
//! *After the version was written*, a lock can be changed. The data servers do not change what they have stored. So each
//! change goes into the [change log](super::changes). Earlier releases stored an empty object instead, the [note](note_path)
//! about this version, which [`apply_notes`] reads. The catalog removes a note together with its version.
//!
//! *While a catalog may lack objects* ([`HoldPieces`](super::CatalogRequest::HoldPieces)), it may lack such changes, too. So in
//! buckets with locks, it removes no objects at all.
//!
//! *Buckets*: locks need a bucket that has them [enabled](BucketLock). From then on, it always keeps versions.

mod buckets;

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::string::ToString as _;
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

pub(crate) use self::buckets::apply_defaults;
pub use self::buckets::{BucketNote, buckets_in, notes_in};
use super::versioning::Versioning;
use super::{HeldBlob, SettingName, State, VersionRecord, VersionRules, tagging};
use crate::base::decimal;
use crate::catalog::interface::{Answer, VersionAnswer};
use crate::object::origin::Way;
use crate::object::{BlobId, NOTES, ObjectPath, Properties, PropertiesError, Version};

use crate::base::time::WallTime;

/// How strict a retention is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LockMode {
    /// Clients with a special right can shorten it, or remove the version.
    Governance,
    /// Nobody can do that.
    Compliance,
}

/// When a retention ends. In whole seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockEnd {
    At(WallTime),
    /// This long after the version was written.
    After(Duration),
}

/// Keeps a version until a certain time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LockRetention {
    pub mode: LockMode,
    pub end: LockEnd,
}

/// The lock of a version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Lock {
    /// It may have ended.
    pub retention: Option<LockRetention>,
    /// `None` if it was never set.
    pub legal_hold: Option<bool>,
}

/// A change of a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockChange {
    /// Replaces the retention, or removes it.
    Retention(Option<LockRetention>),
    LegalHold(bool),
}

/// A request about locked versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LockRequest {
    /// Changes the lock of a version. Answered by `Done`, `NoSuchVersion` (also for tombstones), `TooLong`, or
    /// [`Locked`](crate::catalog::CatalogAnswer::Locked) if that would weaken the lock.
    Change {
        path: ObjectPath,
        version: Version,
        change: LockChange,
        /// Whether the client may weaken a retention in governance mode.
        bypasses: bool,
    },
    /// Like [`RemoveVersion`](super::CatalogRequest::RemoveVersion), but a retention in governance mode does not count.
    Remove { path: ObjectPath, version: Version },
}

/// What a bucket says about locks, if it has them enabled. It is the [setting](super::BucketSettings) `object-lock`, which
/// can be changed but not removed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BucketLock {
    /// The retention of new versions that are written without one.
    pub default: Option<DefaultRetention>,
}

/// The retention that a bucket gives to new versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DefaultRetention {
    pub mode: LockMode,
    pub period: LockPeriod,
}

/// How long a default retention lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockPeriod {
    Days(u32),
    /// Years of 365 days.
    Years(u32),
}

/// The text is not a valid [`LockRetention`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a retention has a mode, a space, and a number of seconds")]
pub struct ParseLockError;

/// The name of the setting that is a [`BucketLock`].
pub(crate) const SETTING: &str = "object-lock";

/// The time of a lock that never ends.
const NEVER: WallTime = WallTime::from_millis(u64::MAX);

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const PROPERTIES: [&str; 2] = [Properties::RETENTION, Properties::LEGAL_HOLD];

/// How the keys of notes about versions begin.
const NOTE: &str = "lock/";

impl Properties {
    /// Until when the version is kept. See the [module](self).
    pub const RETENTION: &str = "s3-retention";

    /// Whether the version has a legal hold. See the [module](self).
    pub const LEGAL_HOLD: &str = "s3-legal-hold";

    /// The [`BucketLock`] of the bucket that a [note](super::versioning::note_path) is about, as its setting, in one line.
    pub const BUCKET_LOCK: &str = "bucket-lock";
}

impl LockRetention {
    /// A lock that nobody can remove, for a value that is not understood.
    const UNREADABLE: Self = Self { mode: LockMode::Compliance, end: LockEnd::At(NEVER) };

    /// When it ends, if the version was written at this time.
    #[must_use]
    pub fn until(self, written: WallTime) -> WallTime {
        match self.end {
            LockEnd::At(end) => end,
            LockEnd::After(duration) => written + duration,
        }
    }
}

impl Lock {
    /// Reads the lock from the properties of a version.
    #[must_use]
    pub fn of(properties: &Properties) -> Self {
        let retention = properties.get(Properties::RETENTION).filter(|text| !text.is_empty());
        let legal_hold = properties.get(Properties::LEGAL_HOLD);
        Self {
            retention: retention.map(|text| text.parse().unwrap_or(LockRetention::UNREADABLE)),
            legal_hold: legal_hold.map(|text| text != "OFF"),
        }
    }

    /// Adds the lock to the properties of a new version.
    ///
    /// # Errors
    /// If there is no room.
    pub fn add_to(self, properties: &mut Properties) -> Result<(), PropertiesError> {
        if let Some(retention) = self.retention {
            properties.insert(Properties::RETENTION, &retention.to_string())?;
        }
        if let Some(holds) = self.legal_hold {
            properties.insert(Properties::LEGAL_HOLD, legal_hold(holds))?;
        }
        Ok(())
    }

    /// Until when a version that was written at this time stays. The time may have passed.
    #[must_use]
    pub fn until(self, written: WallTime) -> Option<WallTime> {
        let held = self.legal_hold.filter(|holds| *holds).map(|_| NEVER);
        held.or_else(|| self.retention.map(|retention| retention.until(written)))
    }

    /// Whether a client may remove the version now. `bypasses` says that a retention in governance mode does not count.
    #[must_use]
    pub fn allows_removal(self, written: WallTime, now: WallTime, bypasses: bool) -> bool {
        let is_bypassed = |retention: LockRetention| bypasses && retention.mode == LockMode::Governance;
        let retention = self.retention.filter(|retention| !is_bypassed(*retention));
        Self { retention, ..self }.until(written).is_none_or(|until| until <= now)
    }

    /// Whether a client may make this change now. A legal hold can always be changed.
    #[must_use]
    pub fn allows(self, change: LockChange, written: WallTime, now: WallTime, bypasses: bool) -> bool {
        let LockChange::Retention(new) = change else { return true };
        let Some(old) = self.retention.filter(|old| old.until(written) > now) else { return true };
        let is_extended = new.is_some_and(|new| new.mode == old.mode && new.until(written) >= old.until(written));
        is_extended || (bypasses && old.mode == LockMode::Governance)
    }
}

impl LockChange {
    /// The name of the property that this changes, and its new value.
    fn property(self) -> (&'static str, Cow<'static, str>) {
        match self {
            // The empty text shows that there may be a note.
            Self::Retention(None) => (Properties::RETENTION, "".into()),
            Self::Retention(Some(retention)) => (Properties::RETENTION, retention.to_string().into()),
            Self::LegalHold(holds) => (Properties::LEGAL_HOLD, legal_hold(holds).into()),
        }
    }

    /// The properties of a version after this change.
    ///
    /// # Errors
    /// The answer of the catalog if it refuses the change: `Locked` or `TooLong`.
    #[allow(clippy::result_large_err, reason = "the answer is passed on at once")]
    pub fn apply(
        self,
        properties: &Properties,
        written: WallTime,
        now: WallTime,
        bypasses: bool,
    ) -> Result<Properties, Answer> {
        if !Lock::of(properties).allows(self, written, now, bypasses) {
            return Err(Answer::Locked);
        }
        let (name, value) = self.property();
        let mut changed = properties.clone();
        changed.change(name, Some(&value)).map_err(|_| Answer::Version(VersionAnswer::TooLong))?;
        Ok(changed)
    }
}

impl BucketLock {
    /// Reads the setting of a bucket. If this release cannot read it, locks are enabled, without a default.
    #[must_use]
    pub fn of_setting(text: &str) -> Self {
        Self::read(text.as_bytes()).unwrap_or_default()
    }

    /// Whether this is the setting that enables locks.
    #[must_use]
    pub fn is_setting(name: &SettingName) -> bool {
        name.as_str() == SETTING
    }

    /// Whether the setting may be stored or removed, in a bucket that treats versions in this way. `now` is the current
    /// value. A bucket with locks keeps versions, and keeps the setting.
    #[must_use]
    pub fn may_be_set(now: Option<Self>, is_removed: bool, rules: VersionRules) -> bool {
        if is_removed { now.is_none() } else { now.is_some() || keeps_versions(rules) }
    }

    /// Adds the default retention to the properties of a new version that has none. An imported one keeps the lock that it had.
    ///
    /// # Errors
    /// If there is no room.
    pub fn add_default(self, properties: &mut Properties) -> Result<(), PropertiesError> {
        let Some(DefaultRetention { mode, period }) = self.default else { return Ok(()) };
        let is_imported = properties.origin().is_some_and(|origin| origin.way == Way::Import);
        if is_imported || properties.get(Properties::RETENTION).is_some() {
            return Ok(());
        }
        let retention = LockRetention { mode, end: LockEnd::After(period.duration()) };
        properties.change(Properties::RETENTION, Some(&retention.to_string()))
    }
}

impl LockPeriod {
    pub(crate) fn duration(self) -> Duration {
        match self {
            Self::Days(days) => DAY * days,
            Self::Years(years) => (DAY * 365).saturating_mul(years),
        }
    }
}

/// Whether a bucket may treat versions in this way if locks are enabled there.
#[must_use]
pub fn keeps_versions(rules: VersionRules) -> bool {
    rules.mode() == Some(Versioning::Enabled)
}

/// A new version as the catalog stores it: with the default retention of its bucket. API servers add it before, so that the
/// data servers have it, too, but not if it was set a moment ago.
#[must_use]
pub fn with_default(state: Cow<'_, State>, bucket: Option<BucketLock>) -> Cow<'_, State> {
    let (Some(lock), State::Object(stored)) = (bucket, state.as_ref()) else { return state };
    let mut properties = stored.metadata.properties().clone();
    // There is room: clients leave some for Lode's own properties.
    if lock.add_default(&mut properties).is_err() || properties == *stored.metadata.properties() {
        return state;
    }
    let mut stored = stored.clone();
    stored.metadata = stored.metadata.with_properties(properties);
    Cow::Owned(State::Object(stored))
}

/// The lock of this version. `None` if it was never locked.
#[must_use]
pub fn of_version(path: &ObjectPath, record: &VersionRecord) -> Option<Lock> {
    let State::Object(stored) = &record.state else { return None };
    let properties = stored.metadata.properties();
    (is_in(properties) && !path.bucket.is_hidden()).then(|| Lock::of(properties))
}

/// Until when this version stays; 1970 if its lock was removed. `None` if it was never locked.
#[must_use]
pub fn kept_until(path: &ObjectPath, record: &VersionRecord) -> Option<WallTime> {
    of_version(path, record).map(|lock| lock.until(record.written).unwrap_or(WallTime::EPOCH))
}

/// Like [`kept_until`], for all versions that may have a note: 1970 if only their [tags](tagging) were changed.
#[must_use]
pub fn noted_until(path: &ObjectPath, record: &VersionRecord) -> Option<WallTime> {
    kept_until(path, record).or_else(|| tagging::is_noted(path, record).then_some(WallTime::EPOCH))
}

/// The notes that go when the version with this blob is removed.
pub fn notes_about(blob: BlobId) -> impl Iterator<Item = ObjectPath> {
    note_path(blob).into_iter().chain(tagging::note_path(blob))
}

/// The object that records the lock of a version after it was changed. Its key contains the blob of the version. `None`
/// never happens, because these are valid names.
#[must_use]
pub fn note_path(blob: BlobId) -> Option<ObjectPath> {
    Some(ObjectPath { bucket: NOTES.parse().ok()?, key: alloc::format!("{NOTE}{blob}").parse().ok()? })
}

/// The properties of the note about a version with these properties.
#[must_use]
pub fn note_of(properties: &Properties) -> Properties {
    let mut note = Properties::default();
    for name in PROPERTIES {
        let _has_room = note.change(name, properties.get(name));
    }
    note
}

/// The version that an object is a note about, and the properties that it records.
#[must_use]
pub fn noted(held: &HeldBlob) -> Option<(BlobId, &Properties)> {
    let blob = version_of_note(&held.path)?;
    let State::Object(stored) = &held.record.state else { return None };
    Some((blob, stored.metadata.properties()))
}

/// The version that the object with this name is a note about.
pub(crate) fn version_of_note(path: &ObjectPath) -> Option<BlobId> {
    path.key.as_str().strip_prefix(NOTE).filter(|_| path.bucket.as_str() == NOTES)?.parse().ok()
}

/// Whether a catalog that gives up this version would lose a lock that has not ended: that of the version itself, or the one
/// that it is a note about.
#[must_use]
pub fn is_lost_with(held: &HeldBlob, now: WallTime) -> bool {
    let until = match noted(held) {
        Some((_, properties)) => Lock::of(properties).until(held.record.written),
        None => kept_until(&held.path, &held.record),
    };
    until.is_some_and(|until| until > now)
        || notes_in(core::slice::from_ref(held)).iter().any(|note| note.lock.is_some())
}

/// Gives versions that were found on data servers the locks that were set after they were written. The versions of each note
/// must be in their order.
pub fn apply_notes(versions: &mut [HeldBlob]) {
    let notes: BTreeMap<BlobId, Properties> =
        versions.iter().filter_map(noted).map(|(blob, properties)| (blob, note_of(properties))).collect();
    if notes.is_empty() {
        return;
    }
    for HeldBlob { record, .. } in versions {
        if let (Some(note), State::Object(stored)) = (notes.get(&record.blob), &mut record.state) {
            let mut properties = stored.metadata.properties().clone();
            let _has_room = properties.extend(note);
            stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
        }
    }
}

/// The day of this time, counted from 1970. Once a day, the catalog looks for old versions that were locked when they became
/// more than their bucket keeps.
#[must_use]
pub const fn day(now: WallTime) -> u64 {
    now.as_millis() / (1000 * DAY.as_secs())
}

/// Whether these properties say anything about a lock.
#[must_use]
pub fn is_in(properties: &Properties) -> bool {
    PROPERTIES.iter().any(|name| properties.get(name).is_some())
}

/// Whether this property belongs to a lock. Only [`LockRequest::Change`] changes it.
#[must_use]
pub fn is_property(name: &str) -> bool {
    PROPERTIES.contains(&name)
}

const fn legal_hold(holds: bool) -> &'static str {
    if holds { "ON" } else { "OFF" }
}

impl LockMode {
    /// The name as S3 writes it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Governance => "GOVERNANCE",
            Self::Compliance => "COMPLIANCE",
        }
    }
}

impl FromStr for LockMode {
    type Err = ParseLockError;

    fn from_str(text: &str) -> Result<Self, ParseLockError> {
        match text {
            "GOVERNANCE" => Ok(Self::Governance),
            "COMPLIANCE" => Ok(Self::Compliance),
            _ => Err(ParseLockError),
        }
    }
}

impl fmt::Display for LockRetention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.end {
            LockEnd::At(end) => write!(f, "{} {}", self.mode.as_str(), end.as_millis().div_ceil(1000)),
            LockEnd::After(duration) => write!(f, "{} +{}", self.mode.as_str(), duration.as_secs()),
        }
    }
}

impl FromStr for LockRetention {
    type Err = ParseLockError;

    fn from_str(text: &str) -> Result<Self, ParseLockError> {
        let (mode, end) = text.split_once(' ').ok_or(ParseLockError)?;
        let seconds = |text| decimal::read(text).ok_or(ParseLockError);
        let end = match end.strip_prefix('+') {
            Some(after) => LockEnd::After(Duration::from_secs(seconds(after)?)),
            None => LockEnd::At(WallTime::from_millis(seconds(end)?.saturating_mul(1000))),
        };
        Ok(Self { mode: mode.parse()?, end })
    }
}

#[cfg(test)]
mod tests;
