//! A bucket's Object Lock configuration: whether it may be changed, and the default retention that it gives to new versions.

use alloc::borrow::Cow;
use alloc::string::ToString as _;
use core::time::Duration;

use super::version::{LockEnd, LockMode, LockRetention};
use crate::base::time::WallTime;
use crate::catalog::record::State;
use crate::catalog::settings::text::SettingName;
use crate::catalog::versioning::{VersionRules, Versioning};
use crate::object::origin::Way;
use crate::object::{Properties, PropertiesError};

/// The name of the bucket setting that holds a [`BucketLock`].
pub(crate) const SETTING: &str = "object-lock";

pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The Object Lock configuration of a bucket that has locks enabled. It is stored as the
/// [setting](crate::catalog::BucketSettings) `object-lock`, which can be changed but not removed.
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

    /// Whether the setting may be stored, or removed if `is_removed` is set. `now` is the bucket's current configuration.
    /// Locks can only be enabled while the bucket keeps versions, and can never be disabled again.
    #[must_use]
    pub fn may_be_set(now: Option<Self>, is_removed: bool, rules: VersionRules) -> bool {
        let is_enabled = now.is_some();
        if is_removed { !is_enabled } else { is_enabled || keeps_versions(rules) }
    }

    /// Adds the default retention to the properties of a new version that has none. An imported version does not get it,
    /// because it keeps the lock that it had at its source.
    ///
    /// # Errors
    /// If the properties would become too long.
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

/// Whether these rules have versioning enabled, which a bucket with locks requires.
#[must_use]
pub fn keeps_versions(rules: VersionRules) -> bool {
    rules.mode() == Some(Versioning::Enabled)
}

/// Returns a new version as the catalog stores it: with the default retention of its bucket.
///
/// API servers usually add the default themselves, so that the data servers store it too. But they miss one that was set a moment ago.
#[must_use]
pub fn with_default(state: Cow<'_, State>, bucket: Option<BucketLock>) -> Cow<'_, State> {
    let Some(lock) = bucket else { return state };
    let State::Object(stored) = state.as_ref() else { return state };
    let mut properties = stored.metadata.properties().clone();
    // Adding it should not fail, because clients cannot use the space that is reserved for Lode's own properties.
    if lock.add_default(&mut properties).is_err() || properties == *stored.metadata.properties() {
        return state;
    }
    let mut stored = stored.clone();
    stored.metadata = stored.metadata.with_properties(properties);
    Cow::Owned(State::Object(stored))
}

/// The number of the day that this time falls on, counted from 1970. Once a day, the catalog looks for old versions that exceed
/// their bucket's limit, but could not be removed earlier because they were locked.
#[must_use]
pub const fn day(now: WallTime) -> u64 {
    now.as_millis() / (1000 * DAY.as_secs())
}
