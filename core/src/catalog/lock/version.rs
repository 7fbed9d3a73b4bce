//! The lock of one version: how it is stored in the version's properties, and what it forbids. The [parent module](super) has the
//! rules as tables.

use alloc::string::ToString as _;
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::record::VersionRecord;
use crate::object::{ObjectPath, Properties, PropertiesError};

/// How strict a retention is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LockMode {
    /// Clients with the permission to bypass governance can shorten the retention, or remove the version.
    Governance,
    /// Nobody can shorten the retention, or remove the version before it ends.
    Compliance,
}

/// When a retention ends. It is stored in whole seconds.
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
    /// The retention, even if it has already ended.
    pub retention: Option<LockRetention>,
    /// Whether the legal hold is on. `None` if it was never set.
    pub legal_hold: Option<bool>,
}

/// A change of a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockChange {
    /// Replaces the retention, or removes it.
    Retention(Option<LockRetention>),
    /// Turns the legal hold on or off.
    LegalHold(bool),
}

/// The text is not a valid [`LockRetention`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a retention has a mode, a space, and a number of seconds")]
pub struct ParseLockError;

/// The end time of a lock that never ends.
const NEVER: WallTime = WallTime::from_millis(u64::MAX);

/// The names of the properties that make up a lock.
pub(super) const LOCK_PROPERTIES: [&str; 2] = [Properties::RETENTION, Properties::LEGAL_HOLD];

impl Properties {
    /// Until when the version is kept. See the [module](super).
    pub const RETENTION: &str = "s3-retention";

    /// Whether the version has a legal hold. See the [module](super).
    pub const LEGAL_HOLD: &str = "s3-legal-hold";
}

impl LockRetention {
    /// Stands in for a stored value that this release cannot read. It is the strictest retention, so that nothing is removed by mistake.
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
    pub fn from_properties(properties: &Properties) -> Self {
        // The empty text means that the retention was removed.
        let retention = properties.get(Properties::RETENTION).filter(|text| !text.is_empty());
        let legal_hold = properties.get(Properties::LEGAL_HOLD);
        Self {
            retention: retention.map(|text| text.parse().unwrap_or(LockRetention::UNREADABLE)),
            // A value that cannot be read counts as `ON`.
            legal_hold: legal_hold.map(|text| text != "OFF"),
        }
    }

    /// Adds the lock to the properties of a new version.
    ///
    /// # Errors
    /// If the properties would become too long.
    pub fn add_to(self, properties: &mut Properties) -> Result<(), PropertiesError> {
        if let Some(retention) = self.retention {
            properties.insert(Properties::RETENTION, &retention.to_string())?;
        }
        if let Some(is_on) = self.legal_hold {
            properties.insert(Properties::LEGAL_HOLD, legal_hold_text(is_on))?;
        }
        Ok(())
    }

    /// When the lock ends for a version that was written at this time. That may be in the past. A legal hold never ends by itself.
    /// `None` if there is neither a retention nor a legal hold.
    #[must_use]
    pub fn until(self, written: WallTime) -> Option<WallTime> {
        if self.legal_hold == Some(true) {
            return Some(NEVER);
        }
        self.retention.map(|retention| retention.until(written))
    }

    /// Whether a client may remove the version now. `bypasses` says that a retention in governance mode does not count.
    #[must_use]
    pub fn allows_removal(self, written: WallTime, now: WallTime, bypasses: bool) -> bool {
        let is_governance = self.retention.is_some_and(|retention| retention.mode == LockMode::Governance);
        let binding_lock = if bypasses && is_governance { Self { retention: None, ..self } } else { self };
        binding_lock.until(written).is_none_or(|until| until <= now)
    }

    /// Whether a client may make this change now. A legal hold can always be changed. A retention that has not ended can
    /// only be extended in the same mode, unless it is in governance mode and the client `bypasses` that.
    #[must_use]
    pub fn allows(self, change: LockChange, written: WallTime, now: WallTime, bypasses: bool) -> bool {
        let LockChange::Retention(new) = change else { return true };
        let Some(old) = self.retention else { return true };
        if old.until(written) <= now {
            return true;
        }
        let is_extended = new.is_some_and(|new| new.mode == old.mode && new.until(written) >= old.until(written));
        let is_bypassed = bypasses && old.mode == LockMode::Governance;
        is_extended || is_bypassed
    }
}

impl LockChange {
    /// Makes this change in the properties of a version, without checking whether it is allowed.
    pub(super) fn write_to(self, properties: &mut Properties) -> Result<(), PropertiesError> {
        match self {
            // The property stays with an empty value, which tells the catalog that there may be a note about this version.
            Self::Retention(None) => properties.change(Properties::RETENTION, Some("")),
            Self::Retention(Some(retention)) => properties.change(Properties::RETENTION, Some(&retention.to_string())),
            Self::LegalHold(is_on) => properties.change(Properties::LEGAL_HOLD, Some(legal_hold_text(is_on))),
        }
    }
}

/// The lock of this version. `None` if it was never locked.
#[must_use]
pub fn of_version(path: &ObjectPath, record: &VersionRecord) -> Option<Lock> {
    let properties = record.stored()?.metadata.properties();
    // In hidden buckets, these properties belong to unfinished uploads and to notes, and lock nothing.
    if !is_in(properties) || path.bucket.is_hidden() {
        return None;
    }
    Some(Lock::from_properties(properties))
}

/// When this version's lock ends, or the epoch if the lock was removed. `None` if it was never locked.
#[must_use]
pub fn kept_until(path: &ObjectPath, record: &VersionRecord) -> Option<WallTime> {
    of_version(path, record).map(|lock| lock.until(record.written).unwrap_or(WallTime::EPOCH))
}

/// Whether these properties mention a retention or a legal hold, even one that has ended or was removed.
#[must_use]
pub fn is_in(properties: &Properties) -> bool {
    LOCK_PROPERTIES.iter().any(|name| properties.get(name).is_some())
}

/// Whether this property belongs to a lock. Only [`LockRequest::Change`](super::LockRequest::Change) changes it.
#[must_use]
pub fn is_property(name: &str) -> bool {
    LOCK_PROPERTIES.contains(&name)
}

const fn legal_hold_text(is_on: bool) -> &'static str {
    if is_on { "ON" } else { "OFF" }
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
            // Rounding up ensures that the lock does not end early.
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
