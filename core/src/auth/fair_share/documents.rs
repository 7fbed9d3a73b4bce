//! Shares the memory for documents: request bodies such as XML, JSON and forms, which are read whole and then parsed.
//!
//! Unlike the body of an object, a document cannot be passed on as it arrives, so it must wait for memory. It asks only once, for
//! its whole length. No document holds memory while it waits for more, so documents cannot deadlock. One client gets at most
//! half of the memory, so that it cannot keep the long documents of the others waiting.
//!
//! | state     | event                                                                      | next                         |
//! |-----------|----------------------------------------------------------------------------|------------------------------|
//! | waiting   | it fits, and all shorter ones that fit were served                         | receiving                    |
//! | waiting   | [`DOCUMENT_WAIT`] has passed                                               | refused                      |
//! | receiving | it [has stalled](DocumentPace), and a client that holds no more is waiting | refused; its memory is freed |
//! | receiving | its request has ended                                                      | its memory is freed          |

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Client, MemoryShares};

/// This much of a document is read before it asks for memory. That is no more than the head of a request may take. So most
/// documents never wait, and a client that sends only a head reserves nothing.
pub const FREE_DOCUMENT_BYTES: usize = 16 * 1024;

/// How long a document waits for memory. Clients wait longer for a response.
pub const DOCUMENT_WAIT: Duration = Duration::from_secs(10);

/// A client has stalled if it takes longer than [`STEP_TIME`] to send this much.
const STEP_BYTES: usize = 64 * 1024;
const STEP_TIME: Duration = Duration::from_secs(2);

/// The documents that have memory, and those that wait for it. `T` is whatever the runtime needs to wake one.
#[derive(Debug)]
pub struct DocumentShares<T> {
    memory: MemoryShares,
    waiting: BTreeMap<Place, Waiter<T>>,
    next_number: u64,
}

/// Orders the queue. The shortest document comes first, so that a flood of long ones does not delay ordinary requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    bytes: usize,
    number: u64,
}

#[derive(Debug)]
struct Waiter<T> {
    client: Client,
    waker: T,
}

/// Stands for a document's place in the queue, and later for its memory.
#[derive(Debug)]
#[must_use = "the memory stays taken until the ticket is given back"]
pub struct DocumentTicket {
    client: Client,
    place: Place,
}

impl<T> DocumentShares<T> {
    /// Creates a budget of this size.
    #[must_use]
    pub const fn new(limit_bytes: usize) -> Self {
        Self { memory: MemoryShares::new(limit_bytes), waiting: BTreeMap::new(), next_number: 0 }
    }

    /// Queues a document. Call [`grant`](Self::grant) afterwards.
    pub fn ask(&mut self, client: Client, bytes: usize, waker: T) -> DocumentTicket {
        // A longer document would wait in vain.
        let place = Place { bytes: bytes.min(self.client_limit_bytes()), number: self.next_number };
        self.next_number += 1;
        self.waiting.insert(place, Waiter { client: client.clone(), waker });
        DocumentTicket { client, place }
    }

    /// Ends the wait of a document, or frees its memory. Call [`grant`](Self::grant) afterwards.
    pub fn release(&mut self, DocumentTicket { client, place }: DocumentTicket) {
        if self.waiting.remove(&place).is_none() {
            self.memory.release(Some(&client), place.bytes);
        }
    }

    /// Gives memory to the waiting documents that fit, and returns their wakers.
    pub fn grant(&mut self) -> Vec<T> {
        let client_limit_bytes = self.client_limit_bytes();
        let granted = self.waiting.extract_if(.., |place, Waiter { client, .. }| {
            let is_within_share = self.memory.held_bytes(client) + place.bytes <= client_limit_bytes;
            is_within_share && self.memory.take(Some(client), place.bytes)
        });
        granted.map(|(_, waiter)| waiter.waker).collect()
    }

    /// Whether this document must give up its memory if it has stalled. The backlog of a client that holds more is no reason.
    #[must_use]
    pub fn must_give_way(&self, ticket: &DocumentTicket) -> bool {
        let held_bytes = self.memory.held_bytes(&ticket.client);
        self.waiting.values().any(|waiter| self.memory.held_bytes(&waiter.client) <= held_bytes)
    }

    /// The memory in use. It never exceeds the limit.
    #[must_use]
    pub const fn taken_bytes(&self) -> usize {
        self.memory.taken_bytes()
    }

    const fn client_limit_bytes(&self) -> usize {
        self.memory.limit_bytes / 2
    }
}

/// Tells when the client of a document has stalled. Only the time that the server spends waiting for the client counts.
#[derive(Debug, Clone, Copy, Default)]
pub struct DocumentPace {
    /// Both count from the end of the last full step.
    received_bytes: usize,
    waited: Duration,
}

impl DocumentPace {
    /// Records one read.
    pub fn note(&mut self, bytes: usize, waited: Duration) {
        self.received_bytes += bytes;
        self.waited += waited;
        if self.received_bytes >= STEP_BYTES {
            *self = Self::default();
        }
    }

    /// How long the next read may wait before the client counts as stalled.
    #[must_use]
    pub const fn time_left(&self) -> Duration {
        STEP_TIME.saturating_sub(self.waited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(host: u8) -> Client {
        Client::of_address([10, 0, 0, host].into())
    }

    #[test]
    fn another_client_does_not_wait_and_short_documents_go_first() {
        let mut shares = DocumentShares::new(1600);
        let mut flood: Vec<_> = (0..20).map(|_| shares.ask(client(1), 100, "long")).collect();
        assert_eq!(shares.grant().len(), 8);
        let short = shares.ask(client(1), 10, "short");
        let other = shares.ask(client(2), 600, "other");
        assert_eq!(shares.grant(), ["other"]);

        shares.release(other);
        shares.release(flood.remove(0));
        assert_eq!(shares.grant(), ["short"]);
        flood.into_iter().chain([short]).for_each(|ticket| shares.release(ticket));
        assert_eq!(shares.taken_bytes(), 0);
    }

    #[test]
    fn a_backlog_ends_only_the_stalled_documents_of_clients_that_hold_as_much() {
        let mut shares = DocumentShares::new(1600);
        let modest = shares.ask(client(1), 10, ());
        let greedy = shares.ask(client(2), 800, ());
        assert_eq!(shares.grant().len(), 2);
        assert!(!shares.must_give_way(&greedy));

        let _backlog = shares.ask(client(2), 100, ());
        assert_eq!(shares.grant().len(), 0);
        assert!(shares.must_give_way(&greedy));
        assert!(!shares.must_give_way(&modest));
    }

    #[test]
    fn a_document_that_is_longer_than_the_budget_is_served() {
        let mut shares = DocumentShares::new(1600);
        let _ticket = shares.ask(client(1), 5000, ());
        assert_eq!(shares.grant().len(), 1);
    }

    #[test]
    fn a_trickle_counts_as_stalled_until_a_whole_step_has_arrived() {
        let mut pace = DocumentPace::default();
        (0..20).for_each(|_| pace.note(1, STEP_TIME / 20));
        assert_eq!(pace.time_left(), Duration::ZERO);
        pace.note(STEP_BYTES, STEP_TIME);
        assert_eq!(pace.time_left(), STEP_TIME);
    }
}
