//! How long a write waits for a *member*, a current copy of the catalog, that is slower than the others.

use core::time::Duration;

/// A member may always be this much slower than the fastest.
const ALLOWED_LAG: Duration = Duration::from_secs(2);

/// One of the last two members is dropped only if it does nothing at all for this long.
const ALLOWED_STANDSTILL: Duration = Duration::from_secs(4);

/// A disk may have spun down after so long without a write, and then gets the time to spin up.
const MAY_SLEEP_AFTER: Duration = Duration::from_secs(60);
const WAKING_TAKES: Duration = Duration::from_secs(30);

/// A member that has not finished a write, although another one has. `fastest` and `last_progress` count from the start
/// of the wait.
#[derive(Debug, Clone, Copy)]
pub struct Lag {
    /// When the first member had finished.
    pub fastest: Duration,
    /// When this member last finished any work. It is zero if that was before the wait.
    pub last_progress: Duration,
    /// How many members would be left without it.
    pub other_members: usize,
    /// How long it had been idle before it got its present work.
    pub idle_before: Duration,
}

impl Lag {
    /// After how much waiting the member is dropped.
    #[must_use]
    pub fn limit(&self) -> Duration {
        // A large write takes long on all disks, and so their times differ more.
        let mut limit = self.fastest + ALLOWED_LAG.max(self.fastest);
        if self.other_members < 2 {
            limit = limit.max(self.last_progress + ALLOWED_STANDSTILL);
        }
        if self.idle_before >= MAY_SLEEP_AFTER {
            limit = limit.max(WAKING_TAKES);
        }
        limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FROZEN: Lag =
        Lag { fastest: Duration::ZERO, last_progress: Duration::ZERO, other_members: 2, idle_before: Duration::ZERO };

    #[test]
    fn a_frozen_member_delays_a_write_by_less_than_five_seconds() {
        assert_eq!(FROZEN.limit(), Duration::from_secs(2));
        assert_eq!(Lag { other_members: 1, ..FROZEN }.limit(), Duration::from_secs(4));
    }

    #[test]
    fn one_of_the_last_two_members_stays_while_it_makes_progress() {
        let now = Duration::from_secs(100);
        assert!(Lag { other_members: 1, last_progress: now, ..FROZEN }.limit() > now);
        assert!(Lag { last_progress: now, ..FROZEN }.limit() < now);
    }

    #[test]
    fn a_disk_that_may_sleep_gets_the_time_to_wake_up() {
        assert_eq!(Lag { idle_before: Duration::from_secs(600), ..FROZEN }.limit(), Duration::from_secs(30));
    }
}
