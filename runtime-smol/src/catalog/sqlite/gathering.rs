//! Decides how long a transaction waits for more writes.
//!
//! A transaction with its sync costs as much processor time as some twenty writes. So the writer waits for most of the clients
//! that it has recently seen at one time. The others keep the rest of the server busy. A few clients never wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// Fewer clients than this never wait.
const FEWEST_CLIENTS: usize = 8;

/// A larger group saves too little to wait for it.
const ENOUGH_WRITES: usize = 48;

/// The wait ends when no write comes for twice the time of the last transaction, or for this long.
const LONGEST_PAUSE: Duration = Duration::from_millis(4);

/// The whole wait is at most as long as this many pauses.
const MOST_PAUSES: usize = 3;

/// What the writer knows about its clients.
#[derive(Debug, Default)]
pub(super) struct Gathering {
    /// How many writes were recently under way at one time.
    clients: usize,
    pause: Duration,
    /// The length of the queue at which a caller must unpark the writer. Earlier writes do not wake it.
    pub(super) wake_at: Arc<AtomicUsize>,
}

impl Gathering {
    /// The writer has taken one write. This blocks while it pays to wait for more. `queued` tells the length of the queue.
    pub(super) fn wait(&mut self, queued: impl Fn() -> usize) {
        if self.clients < FEWEST_CLIENTS {
            return;
        }
        let wanted = (self.clients * 3 / 4).min(ENOUGH_WRITES) - 1;
        self.wake_at.store(wanted, Ordering::SeqCst);
        for _ in 0..MOST_PAUSES {
            let (before, end) = (queued(), Instant::now() + self.pause);
            while queued() < wanted
                && let Some(left) = end.checked_duration_since(Instant::now())
            {
                thread::park_timeout(left);
            }
            if queued() == before {
                break;
            }
        }
        self.wake_at.store(usize::MAX, Ordering::SeqCst);
        if queued() < wanted {
            // Clients have left. One that is left alone waits only this once.
            self.clients = (self.clients * 7 / 8).min(4 * (1 + queued()));
        }
    }

    /// Notes how long a transaction took, and how many writes were in it or in the queue before any was answered.
    pub(super) fn note(&mut self, under_way: usize, took: Duration) {
        self.clients = self.clients.max(under_way);
        self.pause = (2 * took).min(LONGEST_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_is_left_alone_waits_only_once() {
        let mut gathering = Gathering::default();
        gathering.note(1000, Duration::from_secs(1));
        let begun = Instant::now();
        gathering.wait(|| 0);
        assert!(begun.elapsed() >= LONGEST_PAUSE);
        gathering.note(1, Duration::from_secs(1));
        gathering.wait(|| panic!("it looks for more writes"));
    }

    #[test]
    fn a_group_with_most_clients_does_not_wait() {
        let mut gathering = Gathering { clients: 16, pause: Duration::from_secs(30), ..Gathering::default() };
        let begun = Instant::now();
        gathering.wait(|| 11);
        assert!(begun.elapsed() < gathering.pause);
    }
}
