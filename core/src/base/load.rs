//! Decides how far the MD5 of an upload may lag behind, so that several uploads can be hashed in one pass.
//!
//! A lag saves processor time. It delays the answer only if the upload would have had time to hash while it waited for bytes.

use core::time::Duration;

use super::time::Instant;

/// The shortest time between two samples, because each is a system call.
const SAMPLE_EVERY: Duration = Duration::from_millis(20);

/// How long a high sample counts. Shared passes lower the load, and so does each wait for the disks.
const HIGH_FOR: Duration = Duration::from_millis(500);

/// How long a crowd counts. This bridges the pause between two parts of one client.
const CROWDED_FOR: Duration = Duration::from_millis(100);

/// The lag of one among many uploads. It bridges the time slice for which another one's thread does not run.
const SHORT_LAG_BYTES: usize = 2 << 20;

/// The recent load that a process puts on its machine.
#[derive(Debug)]
pub struct Load {
    processors: usize,
    /// When it was taken, and the processor time until then.
    sample: Option<(Instant, Duration)>,
    is_high: bool,
    high_until: Instant,
    crowded_until: Instant,
    /// How many uploads make the crowd, if there is one.
    crowd: Option<usize>,
}

impl Load {
    /// An idle process that may use this many processors.
    #[must_use]
    pub const fn new(processors: usize) -> Self {
        let past = Instant::START;
        Self { processors, sample: None, is_high: false, high_until: past, crowded_until: past, crowd: None }
    }

    /// Notes how many uploads there are now. `used` reads the processor time of the process so far, and is called rarely.
    pub fn note(&mut self, now: Instant, uploads: usize, used: impl FnOnce() -> Duration) {
        if self.sample.is_none_or(|(at, _)| now >= at + SAMPLE_EVERY) {
            let used = used();
            // A third is enough: interrupts, the file system's threads and other programs come on top.
            if let Some((at, before)) = self.sample.replace((now, used))
                && 3 * used.saturating_sub(before).as_nanos() >= (now - at).as_nanos() * self.processors as u128
            {
                self.high_until = now + HIGH_FOR;
            }
        }
        self.is_high = now < self.high_until;
        if uploads >= self.processors.max(2) {
            (self.crowd, self.crowded_until) = (Some(uploads), now + CROWDED_FOR);
        } else if now >= self.crowded_until {
            self.crowd = None;
        }
    }

    /// Whether processor time is worth saving at the cost of a short delay.
    #[must_use]
    pub const fn is_high(&self) -> bool {
        self.is_high
    }

    /// How much an upload may leave unhashed after `received_bytes`, if the lags of all share `shared_bytes`.
    ///
    /// Few uploads need long lags to meet, because each pauses for its commit. A low load allows a lag, too, which is short
    /// for the length of the upload: other programs may be taking the processors.
    #[must_use]
    pub fn lag_bytes(&self, received_bytes: u64, shared_bytes: usize) -> usize {
        let share = self.crowd.map_or(0, |uploads| (shared_bytes / uploads).max(SHORT_LAG_BYTES));
        let earned = usize::try_from(received_bytes).unwrap_or(usize::MAX).saturating_sub(1 << 20) / 4;
        if self.is_high { share } else { share.min(earned) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// The load after one processor was busy for one sample.
    fn after_work(processors: usize, uploads: usize) -> (Load, Instant) {
        let (mut load, now) = (Load::new(processors), Instant::START + SAMPLE_EVERY);
        load.note(Instant::START, uploads, || HIGH_FOR);
        load.note(now, uploads, || HIGH_FOR + SAMPLE_EVERY);
        (load, now)
    }

    #[test]
    fn one_busy_processor_is_a_high_load_only_on_a_small_machine_and_for_a_while() {
        assert!(!after_work(16, 1).0.is_high());
        let (mut load, now) = after_work(2, 1);
        load.note(now + SAMPLE_EVERY / 2, 1, || unreachable!("no sample is due"));
        assert!(load.is_high());
        load.note(now + HIGH_FOR, 1, || HIGH_FOR + SAMPLE_EVERY);
        assert!(!load.is_high());
    }

    #[test]
    fn a_lone_upload_never_lags_and_a_crowd_divides_the_memory() {
        let lags = [1, 2, 100].map(|uploads| after_work(1, uploads).0.lag_bytes(u64::MAX, 24 * MIB));
        assert_eq!(lags, [0, 12 * MIB, SHORT_LAG_BYTES]);
    }

    #[test]
    fn a_crowd_outlasts_a_short_pause() {
        let (mut load, now) = after_work(2, 2);
        for (pause, lag) in [(CROWDED_FOR / 2, 12 * MIB), (CROWDED_FOR, 0)] {
            load.note(now + pause, 1, || HIGH_FOR + SAMPLE_EVERY);
            assert_eq!(load.lag_bytes(0, 24 * MIB), lag);
        }
    }

    #[test]
    fn under_a_low_load_only_long_uploads_lag() {
        let lags = [1 << 20, 5 << 20, u64::MAX].map(|received| after_work(4, 4).0.lag_bytes(received, 24 * MIB));
        assert_eq!(lags, [0, MIB, 6 * MIB]);
    }
}
