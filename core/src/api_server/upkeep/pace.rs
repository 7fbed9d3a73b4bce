//! Limits the bandwidth of repairs by deciding when the next blob may be copied.

use core::time::Duration;

use crate::base::time::Instant;

/// Limits transfers to a number of bytes per second, on average: each copy delays the ones after it. This type can be
/// used on its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    bytes_per_second: u64,
    free_at: Instant,
}

impl Pace {
    /// Creates a pace with no transfers yet. Zero is treated as one byte per second.
    #[must_use]
    pub const fn new(bytes_per_second: u64) -> Self {
        let bytes_per_second = if bytes_per_second == 0 { 1 } else { bytes_per_second };
        Self { bytes_per_second, free_at: Instant::START }
    }

    /// Reserves time for a copy of this size, and returns when it may start.
    pub fn reserve(&mut self, now: Instant, bytes: u64) -> Instant {
        let begins = self.free_at.max(now);
        self.free_at = begins + self.time_for(bytes);
        begins
    }

    /// When the next copy may begin.
    #[must_use]
    pub const fn free_at(&self) -> Instant {
        self.free_at
    }

    /// Returns bytes that were reserved but not copied. The next copy may then start sooner.
    pub fn give_back(&mut self, bytes: u64) {
        let free_at = self.free_at - Instant::START;
        self.free_at = Instant::START + free_at.saturating_sub(self.time_for(bytes));
    }

    /// How long a transfer of this size takes.
    #[must_use]
    pub fn time_for(&self, bytes: u64) -> Duration {
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(self.bytes_per_second);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// For any sequence of copies and any period, no more is started than the pace allows, apart from the last
        /// copy.
        #[test]
        fn no_more_than_the_pace_is_begun(
            bytes_per_second in 1_u64..1_000_000,
            wanted in prop::collection::vec((0_u64..1_000, 0_u64..10_000_000), 1..50),
        ) {
            let mut pace = Pace::new(bytes_per_second);
            let (mut now, mut begun): (_, alloc::vec::Vec<(Instant, u64)>) = (Instant::START, alloc::vec::Vec::new());
            for (later_ms, bytes) in wanted {
                now = now + Duration::from_millis(later_ms);
                begun.push((pace.reserve(now, bytes), bytes));
                prop_assert!(begun.iter().all(|(at, _)| *at >= Instant::START));
            }
            for from in 0..begun.len() {
                let mut earlier = 0;
                for to in from + 1..begun.len() {
                    earlier += begun[to - 1].1;
                    let passed = (begun[to].0 - begun[from].0).as_nanos() + begun.len() as u128;
                    prop_assert!(u128::from(earlier) * 1_000_000_000 <= passed * u128::from(bytes_per_second) + u128::from(bytes_per_second));
                }
            }
        }
    }

    #[test]
    fn what_was_not_copied_is_given_back() {
        let mut pace = Pace::new(100);
        let at = |seconds| Instant::START + Duration::from_secs(seconds);
        pace.reserve(at(1), 1 << 40);
        pace.give_back((1 << 40) - 200);
        assert_eq!(pace.free_at(), at(3));
        pace.give_back(u64::MAX);
        assert_eq!(pace.reserve(at(2), 100), at(2));
    }

    #[test]
    fn what_is_wanted_late_begins_at_once() {
        let mut pace = Pace::new(100);
        let at = |seconds| Instant::START + Duration::from_secs(seconds);
        assert_eq!(pace.reserve(at(0), 1000), at(0));
        assert_eq!(pace.reserve(at(1), 100), at(10));
        assert_eq!(pace.reserve(at(60), 100), at(60));
        assert_eq!(Pace::new(0).time_for(2), Duration::from_secs(2));
    }
}
