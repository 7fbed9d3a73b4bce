//! Tells whether processor time is worth saving at the cost of a short delay.

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

use crate::base::machine::Machine;

/// The shortest time between two samples, because each is a system call.
const SAMPLE_EVERY: Duration = Duration::from_millis(20);

/// How long a high sample counts. Shared passes lower the load, and so does each wait for the disks.
const HIGH_FOR: Duration = Duration::from_millis(500);

/// The share of all processors from which the load is high. Interrupts, the file system's threads and other programs come on top.
const HIGH_SHARE: f64 = 1.0 / 3.0;

/// The recent load that this process puts on the machine.
#[derive(Default)]
pub(super) struct Load {
    /// When it was taken, and the processor time until then.
    sample: Option<(Instant, Duration)>,
    high_until: Option<Instant>,
}

impl Load {
    pub(super) fn is_high(&mut self) -> bool {
        let now = Instant::now();
        if self.sample.is_none_or(|(at, _)| now >= at + SAMPLE_EVERY) {
            let used = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
            let processors = Machine::this().processors;
            self.note(now, used, processors);
        }
        self.high_until.is_some_and(|until| now < until)
    }

    fn note(&mut self, now: Instant, used: Duration, processors: usize) {
        if let Some((at, before)) = self.sample.replace((now, used))
            && used.saturating_sub(before) >= (now - at).mul_f64(HIGH_SHARE * processors as f64)
        {
            self.high_until = Some(now + HIGH_FOR);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Load {
        /// A load that stays as it is for an hour.
        pub(in super::super) fn fixed(is_high: bool) -> Self {
            let later = Instant::now() + Duration::from_hours(1);
            Self { sample: Some((later, Duration::ZERO)), high_until: is_high.then_some(later) }
        }
    }

    #[test]
    fn one_busy_processor_is_a_high_load_only_on_a_small_machine() {
        for (processors, is_high) in [(2, true), (16, false)] {
            let (mut load, now) = (Load::default(), Instant::now());
            load.note(now, HIGH_FOR, processors);
            load.note(now + SAMPLE_EVERY, HIGH_FOR + SAMPLE_EVERY, processors);
            assert_eq!(load.high_until.is_some(), is_high);
        }
    }
}
