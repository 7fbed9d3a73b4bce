//! Limits how often the pool makes a check that is costly for PostgreSQL.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Lets something happen at most once in an interval.
#[derive(Debug)]
pub(super) struct RateLimit {
    interval: Duration,
    last_time: Mutex<Option<Instant>>,
}

impl RateLimit {
    pub(super) const fn new(interval: Duration) -> Self {
        Self { interval, last_time: Mutex::new(None) }
    }

    /// Returns whether it may happen now, and counts it if so.
    pub(super) fn try_begin(&self) -> bool {
        let mut last_time = self.last_time.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = last_time.is_none_or(|last_time| last_time.elapsed() >= self.interval);
        if is_due {
            *last_time = Some(Instant::now());
        }
        is_due
    }
}
