//! Settings of the upkeep: counting copies, repairing them, and removing garbage.

use core::time::Duration;

use super::error::{ConfigError, SHORTEST_PERIOD, refuse_zero};
use super::rate::Rate;
use crate::cluster::inventory::MAX_BLOBS_AT_A_TIME;

/// The default time that a data server may be gone before its copies are re-created on other servers.
pub const DEFAULT_REPAIR_AFTER: Duration = Duration::from_secs(600);
/// The default minimum age of a blob without a version before it is removed. It is far longer than any upload can take.
pub const DEFAULT_GARBAGE_AGE: Duration = Duration::from_secs(3600);

/// How long, by default, copies stay when the catalog has never known their blob.
pub const DEFAULT_SET_ASIDE: Duration = Duration::from_secs(7 * 24 * 3600);

/// Settings of the upkeep of stored objects: copy checks, repairs and garbage collection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpkeepConfig {
    /// How long a data server may be gone before its copies are re-created on other servers.
    pub repair_after: Duration,
    /// Limit for the repair traffic, on average over time, or [`NO_REPAIR_RATE`](Self::NO_REPAIR_RATE).
    pub repair_bytes_per_second: u64,
    /// Limit for repairs at the same time. A batch of small blobs counts as one.
    pub max_repairs: usize,
    /// Limit for blobs that wait for repair. Half of the places are reserved for blobs with a single copy left.
    pub max_waiting: usize,
    /// The pause between the end of one copy check of all blobs and the start of the next.
    pub audit_every: Duration,
    /// How long blobs without a version are kept. No upload may take longer; if one does, its commit is refused. Data
    /// servers are also searched for such blobs with this period.
    pub garbage_age: Duration,
    /// How long a blob is kept after it was found to belong to no known version. The catalog may have been restored to
    /// an older state without anybody noticing. If the disk is nearly full, or if this time is the shorter one, such
    /// blobs are removed after [`garbage_age`](Self::garbage_age).
    pub set_aside_for: Duration,
    /// The pause between two collections of known garbage.
    pub garbage_every: Duration,
    /// The longest pause of the copy check, the sweep and the garbage collection after a page, unless clients need more. The pause
    /// depends on how long the page took.
    pub page_pause: Duration,
    /// The number of blobs in a page, and the most in a batch of repairs.
    pub page: usize,
    /// How long other API servers leave a blob alone while this server repairs it. This is normally longer than a
    /// repair takes. If it is not, a blob may be copied twice, and one of the copies is removed later.
    pub claim_lasts: Duration,
    /// The pause between the beginnings of two passes that carry out lifecycle rules.
    pub lifecycle_every: Duration,
    /// The length of a day in lifecycle rules. Tests do not want to wait for a real one.
    pub lifecycle_day: Duration,
}

impl UpkeepConfig {
    /// The default of [`repair_bytes_per_second`](Self::repair_bytes_per_second). Repairs and drains go as fast as devices and
    /// clients allow. Rebalancing and conversions are not urgent, and get 50 MiB a second. (`u64::MAX` lifts that limit, too.)
    pub const NO_REPAIR_RATE: u64 = Rate::AUTOMATIC_SETTING;

    pub(crate) const fn has_repair_rate(&self) -> bool {
        matches!(Rate::of_setting(self.repair_bytes_per_second), Rate::BytesPerSecond(_))
    }

    /// The rate of those transfers that have one.
    pub(crate) const fn paced_bytes_per_second(&self) -> u64 {
        match Rate::of_setting(self.repair_bytes_per_second) {
            Rate::Automatic => 50 << 20,
            Rate::BytesPerSecond(bytes) => bytes,
        }
    }

    /// Sets the length of a day in lifecycle rules. The rules are then carried out about once an hour of such a day, at
    /// least once an hour and at most once a second.
    #[must_use]
    pub fn with_lifecycle_day(self, day: Duration) -> Self {
        let hour = (day / 24).clamp(Duration::from_secs(1), Duration::from_secs(3600));
        Self { lifecycle_every: hour, lifecycle_day: day, ..self }
    }

    /// How long [tombstones](crate::catalog::tombstones) stay at least. Old blobs of their keys may be set aside when a data
    /// server comes back. After that, a sweep has to find them, and a collection to remove them.
    #[must_use]
    pub const fn tombstone_age(&self) -> Duration {
        self.set_aside_for.saturating_add(self.garbage_age.saturating_mul(2))
    }

    /// Checks the settings.
    ///
    /// # Errors
    /// If a limit is zero, a period is shorter than [`SHORTEST_PERIOD`], or a page is longer than one request can
    /// cover.
    pub fn check(&self) -> Result<(), ConfigError> {
        refuse_zero(&[
            ("repairs at a time", self.max_repairs),
            ("blobs waiting for repair", self.max_waiting),
            ("blobs in a page", self.page),
        ])?;
        if self.page > MAX_BLOBS_AT_A_TIME || self.page > self.max_waiting {
            return Err(ConfigError::PageTooLong { page: self.page });
        }
        let periods = [
            ("repair delay", self.repair_after),
            ("copy check interval", self.audit_every),
            ("minimum garbage age", self.garbage_age),
            ("garbage collection interval", self.garbage_every),
            ("claim on a repair", self.claim_lasts),
            ("pause between pages", self.page_pause),
            ("lifecycle interval", self.lifecycle_every),
            ("lifecycle day length", self.lifecycle_day),
        ];
        match periods.into_iter().find(|(_, period)| *period < SHORTEST_PERIOD) {
            Some((setting, period)) => Err(ConfigError::TooShort { setting, period }),
            None => Ok(()),
        }
    }
}

impl Default for UpkeepConfig {
    fn default() -> Self {
        Self {
            repair_after: DEFAULT_REPAIR_AFTER,
            repair_bytes_per_second: Self::NO_REPAIR_RATE,
            max_repairs: 4,
            max_waiting: 2000,
            audit_every: Duration::from_secs(6 * 3600),
            garbage_age: DEFAULT_GARBAGE_AGE,
            set_aside_for: DEFAULT_SET_ASIDE,
            garbage_every: Duration::from_secs(60),
            page_pause: Duration::from_millis(100),
            page: 200,
            claim_lasts: Duration::from_secs(120),
            lifecycle_every: Duration::from_secs(3600),
            lifecycle_day: Duration::from_secs(24 * 3600),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn with_shorter_days_rules_are_carried_out_more_often() {
        let every =
            |day| UpkeepConfig::default().with_lifecycle_day(Duration::from_secs(day)).lifecycle_every.as_secs();
        assert_eq!([1, 48, 24 * 3600, 48 * 3600].map(every), [1, 2, 3600, 3600]);
        let usual = UpkeepConfig::default();
        assert_eq!(usual.clone().with_lifecycle_day(usual.lifecycle_day), usual);
    }

    #[test]
    fn settings_that_cannot_be_are_refused() {
        let config = UpkeepConfig::default();
        assert_eq!(config.check(), Ok(()));
        let none = UpkeepConfig { max_repairs: 0, ..UpkeepConfig::default() };
        assert_eq!(none.check(), Err(ConfigError::ZeroBound { setting: "repairs at a time" }));
        for page in [1001, 2001] {
            let long = UpkeepConfig { page, max_waiting: 2000, ..config.clone() };
            assert_eq!(long.check(), Err(ConfigError::PageTooLong { page }));
        }
        let hasty = UpkeepConfig { garbage_age: Duration::ZERO, ..config };
        assert!(matches!(hasty.check(), Err(ConfigError::TooShort { setting: "minimum garbage age", .. })));
    }
}
