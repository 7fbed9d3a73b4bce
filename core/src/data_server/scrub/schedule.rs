//! Says how far a scrub must be by when, so that it ends within its period.
//!
//! The used bytes of the disk are spread over half of the period. The other half is for what cannot be foreseen: clients,
//! seeks to small blobs, and times in which the server is off. A scrub that is behind makes no pauses.

use core::time::Duration;

use crate::base::time::Instant;

/// How much work a restart may cost, beside the file that is being read. A list of large files can take a day.
const KEEP_EVERY: Duration = Duration::from_secs(60);

/// The schedule of one scrub, in one run of the server.
#[derive(Debug, Clone, Copy)]
pub(super) struct Schedule {
    period: Duration,
    since: Instant,
    /// How old the scrub was by then.
    age: Duration,
    kept_at: Instant,
}

impl Schedule {
    pub(super) const fn new(now: Instant, period: Duration, age: Duration) -> Self {
        Self { period, since: now, age, kept_at: now }
    }

    /// When the scrub goes on at the latest, after it has read this much in this run.
    pub(super) fn latest(&self, read_bytes: u64, used_bytes: u64) -> Instant {
        let time = (self.period / 2).min(self.period.saturating_sub(self.age) / 4 * 3);
        // A file system that compresses holds more than it uses.
        let nanos = time.as_nanos().saturating_mul(read_bytes.into()) / u128::from(used_bytes.max(read_bytes).max(1));
        self.since + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }

    /// Whether to store the position now.
    pub(super) fn take_keep(&mut self, now: Instant) -> bool {
        let is_due = now - self.kept_at >= KEEP_EVERY;
        if is_due {
            self.kept_at = now;
        }
        is_due
    }

    /// How much of the period counts as spent. Even a disk that is too slow rests for a tenth of it.
    pub(super) fn spent(&self, now: Instant) -> Duration {
        self.age.saturating_add(now - self.since).min(self.period / 10 * 9)
    }
}
