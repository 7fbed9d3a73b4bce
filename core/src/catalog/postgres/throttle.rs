//! Limits the attempts to connect to a PostgreSQL server that hangs.
//!
//! The kernel of such a server still accepts connections. When PostgreSQL continues, it starts a process for each connection that
//! we have given up, and new connections have to wait behind them.

use core::time::Duration;

use crate::base::time::Instant;

/// The time between two attempts while none is answered.
const INTERVAL: Duration = Duration::from_secs(1);

/// Decides when the connections of one pool may be opened.
#[derive(Debug, Default)]
pub struct Throttle {
    /// When the next attempt may begin. `None` while the server answers.
    next_attempt: Option<Instant>,
}

impl Throttle {
    /// Returns whether an attempt may begin now, and counts it if so.
    pub fn try_begin(&mut self, now: Instant) -> bool {
        match self.next_attempt {
            None => true,
            Some(next_attempt) if now < next_attempt => false,
            Some(_) => {
                self.next_attempt = Some(now + INTERVAL);
                true
            }
        }
    }

    /// Records that an attempt has succeeded or was refused.
    pub const fn answered(&mut self) {
        self.next_attempt = None;
    }

    /// Records that an attempt was given up without an answer.
    pub fn unanswered(&mut self, now: Instant) {
        self.next_attempt.get_or_insert(now);
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_server_that_hangs_gets_one_attempt_per_interval_until_it_answers(pauses in vec(0..700_u64, 1..30)) {
            let mut throttle = Throttle::default();
            let mut now = Instant::START;
            let mut last_attempt = None;
            throttle.unanswered(now);
            for pause in pauses {
                now = now + Duration::from_millis(pause);
                let is_due = last_attempt.is_none_or(|last: Instant| now - last >= INTERVAL);
                prop_assert_eq!(throttle.try_begin(now), is_due);
                if is_due {
                    last_attempt = Some(now);
                    throttle.unanswered(now);
                }
            }
            throttle.answered();
            for _ in 0..3 {
                prop_assert!(throttle.try_begin(now));
            }
        }
    }
}
