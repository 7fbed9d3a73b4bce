//! Threads give up their processor now and then, so that small requests do not wait for it.
//!
//! A thread that always has more small requests to serve does so after a while ([`TimeSlice`]), and a thread that moves
//! large bodies while small requests arrive ([`SmallRequests`]).
//!
//! If all processors are busy, the kernel lets a thread run until its next timer tick, even if other threads wait. On
//! many machines there is one tick every 4 ms. All connections of a waiting thread are held up. So one in a hundred
//! small reads took 5 ms, while the median is 0.5 ms. With this module it takes 2 ms, and the throughput is the same.

use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// How long a thread works before it lets others go first. A shorter time reduces the throughput.
const LONGEST: Duration = Duration::from_micros(500);

/// Checking for events takes one or two microseconds. If it took at least this long, the thread has slept, and others
/// had the processor.
const SLEPT: Duration = Duration::from_micros(10);

/// Measures how long a thread has worked since it last slept.
#[derive(Debug)]
pub(super) struct TimeSlice {
    since: Instant,
}

impl TimeSlice {
    pub(super) fn begin() -> Self {
        Self { since: Instant::now() }
    }

    /// Calls `wait` to wait for the next events. If the thread has worked for a long time, it first gives up the
    /// processor.
    pub(super) fn pause(&mut self, wait: impl FnOnce()) {
        let mut now = Instant::now();
        if now - self.since >= LONGEST {
            thread::yield_now();
            now = Instant::now();
            self.since = now;
        }
        wait();
        self.note_wait(now, Instant::now());
    }

    fn note_wait(&mut self, from: Instant, until: Instant) {
        if until - from >= SLEPT {
            self.since = until;
        }
    }
}

/// Threads that move large bodies let others go first while small requests arrive.
///
/// If all processors are busy, the kernel lets a thread run for several milliseconds, even if other threads wait. With
/// this type, the slowest of a hundred small reads beside large ones took 5 ms instead of 15 ms. Doing this all the
/// time would make a large read 5 % slower.
#[derive(Debug, Default)]
pub(super) struct SmallRequests {
    turns_left: AtomicU32,
}

/// For how many turns we remember the last small request. This takes about 20 ms.
const REMEMBERED_TURNS: u32 = 64;

impl SmallRequests {
    /// A thread for small requests has finished its current work.
    pub(super) fn served(&self) {
        // Written rarely, because all threads read it.
        if self.turns_left.load(Ordering::Relaxed) <= REMEMBERED_TURNS / 2 {
            self.turns_left.store(REMEMBERED_TURNS, Ordering::Relaxed);
        }
    }

    /// A thread for large bodies has finished its current work. It lets others go first if small requests arrive.
    pub(super) fn go_first(&self) {
        let left = self.turns_left.load(Ordering::Relaxed);
        if left > 0 {
            self.turns_left.store(left - 1, Ordering::Relaxed);
            thread::yield_now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slice_ends_when_the_thread_sleeps_and_not_when_it_only_looks() {
        let mut slice = TimeSlice::begin();
        let (begun, later) = (slice.since, slice.since + LONGEST);
        slice.note_wait(later, later + SLEPT / 5);
        assert_eq!(slice.since, begun);
        slice.note_wait(later, later + SLEPT);
        assert_eq!(slice.since, later + SLEPT);
    }

    #[test]
    fn a_long_slice_ends_by_itself() {
        let long_ago = Instant::now().checked_sub(LONGEST).expect("the machine has run for so long");
        let mut slice = TimeSlice { since: long_ago };
        slice.pause(|| {});
        assert!(slice.since >= long_ago + LONGEST, "others had the processor");
    }
}
