//! Decides how long a transaction waits for more writes.
//!
//! A transaction with its sync costs as much processor time as some twenty writes. So the writer waits for most of the clients
//! that it has recently seen at one time. The others keep the rest of the server busy. A few clients never wait.

use core::time::Duration;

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
pub struct Gathering {
    /// How many writes were recently under way at one time.
    clients: usize,
    pause: Duration,
    /// How many pauses the present wait has had, and the length of the queue before the last one.
    waited: Option<(usize, usize)>,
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
    /// The writer has taken one write, and `queued` more wait. It asks again after each pause. `None` begins the transaction.
    pub fn next_pause(&mut self, queued: usize) -> Option<Pause> {
        if self.clients < FEWEST_CLIENTS {
            return None;
        }
        let until_queued = (self.clients * 3 / 4).min(ENOUGH_WRITES) - 1;
        let waited = self.waited.take();
        if queued >= until_queued {
            return None;
        }
        if waited.is_some_and(|(pauses, before)| pauses == MOST_PAUSES || queued == before) {
            // Clients have left. One that is left alone waits only this once.
            self.clients = (self.clients * 7 / 8).min(4 * (1 + queued));
            return None;
        }
        self.waited = Some((waited.map_or(1, |(pauses, _)| pauses + 1), queued));
        Some(Pause { longest: self.pause, until_queued })
    }

    /// Notes how long a transaction took, and how many writes were in it or in the queue before any was answered.
    pub fn note(&mut self, under_way: usize, took: Duration) {
        self.clients = self.clients.max(under_way);
        self.pause = (2 * took).min(LONGEST_PAUSE);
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
