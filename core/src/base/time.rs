//! The types for time in this crate.
//!
//! [`Instant`] counts nanoseconds from a starting point that the driver chooses once per process. Instants can be
//! compared and subtracted but say nothing about dates, and changes to the system clock do not affect them.
//! [`WallTime`] is a date and time from the system clock.

use core::fmt;
use core::ops::{Add, Sub};
use core::time::Duration;

/// A point in monotonic time: nanoseconds since the driver's start. The range is 584 years.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Instant {
    nanos: u64,
}

impl Instant {
    /// The starting point that the driver chose.
    pub const START: Self = Self { nanos: 0 };

    /// The last possible instant; used only in comparisons, to mean "never".
    pub const MAX: Self = Self { nanos: u64::MAX };

    /// The instant `nanos` nanoseconds after [`START`](Self::START).
    #[must_use]
    pub const fn from_nanos(nanos: u64) -> Self {
        Self { nanos }
    }

    /// The instant `elapsed` after [`START`](Self::START), or [`MAX`](Self::MAX) if that is too late.
    #[must_use]
    pub fn since_start(elapsed: Duration) -> Self {
        Self::START + elapsed
    }

    /// Nanoseconds since [`START`](Self::START).
    #[must_use]
    pub const fn as_nanos(self) -> u64 {
        self.nanos
    }

    /// The time from `earlier` to this instant, or zero if `earlier` is later.
    #[must_use]
    pub const fn saturating_since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.nanos.saturating_sub(earlier.nanos))
    }
}

/// The earlier of two optional instants, ignoring `None`.
pub(crate) fn earliest(one: Option<Instant>, other: Option<Instant>) -> Option<Instant> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.min(other)),
        (one, other) => one.or(other),
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    /// Saturates at [`Instant::MAX`].
    #[inline]
    fn add(self, duration: Duration) -> Self {
        let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        Self { nanos: self.nanos.saturating_add(nanos) }
    }
}

impl Sub for Instant {
    type Output = Duration;

    #[inline]
    fn sub(self, earlier: Self) -> Duration {
        self.saturating_since(earlier)
    }
}

impl fmt::Debug for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:09}s", self.nanos / 1_000_000_000, self.nanos % 1_000_000_000)
    }
}

/// A date and time: milliseconds since 1970-01-01T00:00:00Z, without leap seconds. It is only recorded and shown.
/// Nothing critical depends on it, because the clocks of two machines differ and can jump.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WallTime {
    millis: u64,
}

impl WallTime {
    /// 1970-01-01T00:00:00Z.
    pub const EPOCH: Self = Self { millis: 0 };

    /// The time `millis` milliseconds after [`EPOCH`](Self::EPOCH), limited to 2^63 - 1, the maximum that databases can
    /// store.
    #[must_use]
    pub const fn from_millis(millis: u64) -> Self {
        let most = i64::MAX.cast_unsigned();
        Self { millis: if millis < most { millis } else { most } }
    }

    /// Milliseconds since [`EPOCH`](Self::EPOCH).
    #[must_use]
    pub const fn as_millis(self) -> u64 {
        self.millis
    }
}

impl Add<Duration> for WallTime {
    type Output = Self;

    /// Saturates at the latest possible time.
    fn add(self, duration: Duration) -> Self {
        let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        Self::from_millis(self.millis.saturating_add(millis))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adding_saturates_at_the_end_of_time() {
        assert_eq!(Instant::from_nanos(u64::MAX - 1) + Duration::from_secs(1), Instant::MAX);
        assert_eq!(Instant::START + Duration::MAX, Instant::MAX);
    }

    #[test]
    fn the_past_is_no_time_ago() {
        let later = Instant::START + Duration::from_secs(2);
        assert_eq!(later - Instant::START, Duration::from_secs(2));
        assert_eq!(Instant::START - later, Duration::ZERO);
    }

    #[test]
    fn it_prints_seconds() {
        assert_eq!(alloc::format!("{:?}", Instant::from_nanos(1_500_000_000)), "1.500000000s");
    }
}
