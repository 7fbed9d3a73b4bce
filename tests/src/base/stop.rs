//! Ends the clients of a load. On a slow machine they get more time to do what a test expects of them.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crate::base::wait;

/// How long a load may go on to reach its count.
const PATIENCE: Duration = Duration::from_secs(300);

/// Shared by a load and its clients.
#[derive(Debug, Default)]
pub(crate) struct Stop {
    count: AtomicUsize,
    is_requested: AtomicBool,
}

impl Stop {
    /// Counts one piece of work.
    pub(crate) fn count(&self) {
        self.count.fetch_add(1, Ordering::Relaxed);
    }

    /// Waits until `more` pieces of work are counted from now on.
    pub(crate) fn wait_for(&self, more: usize) {
        let least = self.count.load(Ordering::Relaxed) + more;
        wait::until_true(PATIENCE, "the load makes progress", || self.count.load(Ordering::Relaxed) >= least);
    }

    /// Waits until `least` pieces of work are counted, at most for [`PATIENCE`], and tells the clients to end.
    pub(crate) fn request_after(&self, least: usize) {
        let began = Instant::now();
        while self.count.load(Ordering::Relaxed) < least && began.elapsed() < PATIENCE {
            std::thread::sleep(Duration::from_millis(50));
        }
        self.is_requested.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Relaxed)
    }
}
