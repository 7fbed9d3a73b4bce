//! Group commit: decides how long the SQLite catalog's writer thread waits for more writes before it begins a transaction.
//!
//! A transaction with its sync costs as much CPU time as about twenty writes, so it pays to put many writes into one. The writer
//! estimates how many clients write concurrently, and waits for three quarters of them. It does not wait for all, so that the others
//! keep the rest of the server busy meanwhile. With only a few clients, it never waits.
//!
//! A wait consists of a few short pauses. It ends when enough writes are queued, or when a pause has brought no new write.

use core::time::Duration;

/// With fewer clients than this, the writer never waits.
const MIN_CLIENTS: usize = 8;

/// The writer never waits for more writes than this, because a larger group saves too little.
const ENOUGH_WRITES: usize = 48;

/// A pause takes twice as long as the last transaction, but at most this long.
const MAX_PAUSE: Duration = Duration::from_millis(4);

/// Maximum number of pauses before one transaction.
const MAX_PAUSES: usize = 3;

/// What the writer knows about its clients.
#[derive(Debug, Default)]
pub struct Gathering {
    /// The estimated number of clients: how many writes were recently in progress at the same time.
    clients: usize,
    /// The length of the next pause.
    pause: Duration,
    /// `None` unless the writer is in the middle of a wait.
    wait: Option<Wait>,
}

/// The progress of the wait before one transaction.
#[derive(Debug, Clone, Copy)]
struct Wait {
    pauses: usize,
    queued_before_last_pause: usize,
}

/// A sleep of the writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pause {
    /// It ends after this time.
    pub longest: Duration,
    /// It ends earlier when the queue has this many writes.
    pub until_queued: usize,
}

impl Gathering {
    /// Returns how long to pause, or `None` if the transaction should begin now. The writer calls this when it has taken one write
    /// and `queued` more are in the queue, and again after each pause.
    pub fn next_pause(&mut self, queued: usize) -> Option<Pause> {
        if self.clients < MIN_CLIENTS {
            return None;
        }
        let wanted_writes = (self.clients * 3 / 4).min(ENOUGH_WRITES);
        // The writer already holds one of them.
        let until_queued = wanted_writes - 1;
        let wait = self.wait.take();
        if queued >= until_queued {
            return None;
        }
        if let Some(wait) = wait
            && (wait.pauses == MAX_PAUSES || queued == wait.queued_before_last_pause)
        {
            // The expected writes have not come, so clients have left. The second bound takes the estimate below `MIN_CLIENTS` at
            // once if only one client is left, so that it waits only this one time.
            let arrived = 1 + queued;
            self.clients = (self.clients * 7 / 8).min(4 * arrived);
            return None;
        }
        let earlier_pauses = wait.map_or(0, |wait| wait.pauses);
        self.wait = Some(Wait { pauses: earlier_pauses + 1, queued_before_last_pause: queued });
        Some(Pause { longest: self.pause, until_queued })
    }

    /// Records how long a transaction took, and how many writes were in it or in the queue before any was answered.
    pub fn note(&mut self, under_way: usize, took: Duration) {
        self.clients = self.clients.max(under_way);
        self.pause = (2 * took).min(MAX_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the writer pauses at each of these lengths of the queue.
    fn pauses<const N: usize>(clients: usize, queued: [usize; N]) -> [bool; N] {
        let mut gathering = Gathering::default();
        gathering.note(clients, Duration::from_secs(1));
        queued.map(|queued| gathering.next_pause(queued).is_some())
    }

    #[test]
    fn a_client_that_is_left_alone_waits_only_once() {
        assert_eq!(pauses(1000, [0; 4]), [true, false, false, false]);
    }

    #[test]
    fn a_group_with_most_clients_does_not_wait() {
        assert_eq!(pauses(16, [11, 10, 11]), [false, true, false]);
    }

    #[test]
    fn writes_that_trickle_in_do_not_hold_up_the_first() {
        assert_eq!(pauses(64, [0, 1, 2, 3]), [true, true, true, false]);
    }
}
