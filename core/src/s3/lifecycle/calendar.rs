//! How lifecycle rules count days.

use core::time::Duration;

use crate::base::time::WallTime;

/// The last midnight of the year 9999. The time formats of S3 and HTTP have no room for later years.
const LAST_MILLIS: u64 = 253_402_214_400_000;

/// Counts days as S3 does: a period ends at the first midnight (UTC) after it is over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Calendar {
    day_millis: u64,
}

impl Calendar {
    /// A calendar whose days have this length, in whole milliseconds. Tests do not want to wait for a day.
    #[must_use]
    pub fn new(day: Duration) -> Self {
        Self { day_millis: u64::try_from(day.as_millis()).unwrap_or(u64::MAX).max(1) }
    }

    /// The end of a period of this many days.
    #[must_use]
    pub fn after(self, since: WallTime, days: u32) -> WallTime {
        let end = since.as_millis().saturating_add(self.day_millis.saturating_mul(days.into()));
        let midnight = end.div_ceil(self.day_millis).saturating_mul(self.day_millis);
        WallTime::from_millis(midnight.min(LAST_MILLIS))
    }
}

impl Default for Calendar {
    fn default() -> Self {
        Self::new(Duration::from_secs(24 * 3600))
    }
}
