//! Decides when a server that still moves is too slow to be waited for.
//!
//! The measurement starts when a body waits only for this server. It ends as soon as one of these rows applies:
//!
//! | since then                                         | the server                                            |
//! |----------------------------------------------------|-------------------------------------------------------|
//! | a quarter of the timeout went on something else    | is cleared: the client, its peers or we are slow, too |
//! | it has moved enough bytes, for all bodies together | is cleared: it is busy                                |
//! | the body has waited for it for the whole timeout   | lags                                                  |
//!
//! To compare servers is not enough. Under load all bodies queue at the slowest disk, even if it is hardly slower than the rest.

use core::time::Duration;

use crate::base::time::Instant;

/// A server that moves this much is never too slow. Even a disk that seeks for each cell does ten times as much.
const ENOUGH_BYTES_PER_SECOND: u128 = 2 << 20;

/// How much one server delays one body.
#[derive(Debug, Clone, Copy)]
pub struct Lag {
    patience: Duration,
    enough_bytes: u128,
    count: Option<Count>,
}

#[derive(Debug, Clone, Copy)]
struct Count {
    noted: Instant,
    awaited: Duration,
    otherwise: Duration,
    moved_bytes_before: u64,
}

impl Lag {
    #[must_use]
    pub const fn new(patience: Duration) -> Self {
        Self { patience, enough_bytes: patience.as_millis() * ENOUGH_BYTES_PER_SECOND / 1000, count: None }
    }

    /// Like [`new`](Self::new), but one byte is enough.
    pub(super) const fn of_standstill(patience: Duration) -> Self {
        Self { patience, enough_bytes: 1, count: None }
    }

    /// Since the last call, the body has waited for this server alone for `awaited`. `moved_bytes` is a running total of what the
    /// server has taken and sent.
    pub fn note(&mut self, now: Instant, awaited: Duration, moved_bytes: u64) {
        if self.count.is_none() && awaited.is_zero() {
            return;
        }
        let zero = Duration::ZERO;
        let first = Count { noted: now, awaited: zero, otherwise: zero, moved_bytes_before: moved_bytes };
        let count = self.count.get_or_insert(first);
        count.otherwise += (now - count.noted).saturating_sub(awaited);
        // One long wait proves little: this process may have stood still itself.
        count.awaited += awaited.min(self.patience / 4);
        count.noted = now;
        let is_busy = u128::from(moved_bytes.saturating_sub(count.moved_bytes_before)) >= self.enough_bytes;
        if is_busy || count.otherwise > self.patience / 4 {
            self.count = None;
        }
    }

    /// Whether the body should go on without this server, if it can.
    #[must_use]
    pub fn is_too_long(&self) -> bool {
        self.count.is_some_and(|count| count.awaited >= self.patience)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::redundancy::erasure::CELL_BYTES;

    /// For each cell of a read: the milliseconds spent on something else and on this server, and the cells that the server
    /// moves meanwhile. Returns whether it ever lags.
    fn lags(cells: impl IntoIterator<Item = (u64, u64, u64)>) -> bool {
        let (mut lag, mut now, mut moved_bytes) = (Lag::new(Duration::from_secs(1)), Instant::START, 0);
        cells.into_iter().any(|(otherwise, awaited, moved)| {
            now = now + Duration::from_millis(otherwise + awaited);
            moved_bytes += moved * CELL_BYTES;
            lag.note(now, Duration::from_millis(awaited), moved_bytes);
            lag.is_too_long()
        })
    }

    proptest! {
        #[test]
        fn a_trickle_is_found_within_a_few_cells(fast in 0..100_usize, slow in vec((0..30_u64, 250..2000_u64, Just(1)), 8)) {
            prop_assert!(lags(core::iter::repeat_n((1, 1, 1), fast).chain(slow)));
        }

        #[test]
        fn a_server_that_is_busy_with_other_bodies_does_not_lag(waits in vec(0..2000_u64, 100)) {
            prop_assert!(!lags(waits.into_iter().map(|wait| (0, wait, 1 + wait / 50))));
        }

        #[test]
        fn a_server_does_not_lag_if_the_rest_takes_half_as_long(waits in vec(0..2000_u64, 100)) {
            prop_assert!(!lags(waits.into_iter().map(|wait| (wait / 2, wait, 1))));
        }

        #[test]
        fn a_pause_of_this_process_is_no_lag(pause in 0..100_000_u64, at in 0..30) {
            let cells = (0..30).map(|cell| (0, if cell == at { pause } else { 10 }, 1));
            prop_assert!(!lags(cells));
        }
    }
}
