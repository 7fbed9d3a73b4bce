//! The queue of events for one server. It is bounded, but never loses the current state of the bus (up or down).

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lode_core::cluster::bus::BusEvent;
use smol::channel::{Receiver, Sender};

use crate::bus::link::{DropReason, Drops};

/// Capacity of the queue. Further messages are dropped and counted.
const CAPACITY: usize = 4096;

#[derive(Debug)]
pub(super) struct Inbox {
    waiting: Mutex<Waiting>,
    bell: (Sender<()>, Receiver<()>),
    drops: Arc<Drops>,
}

#[derive(Debug)]
struct Waiting {
    events: VecDeque<BusEvent>,
    /// Whether the last state that the server received was `Up`.
    told_up: bool,
}

impl Inbox {
    pub(super) fn new(drops: Arc<Drops>) -> Self {
        let waiting = Waiting { events: VecDeque::new(), told_up: false };
        Self { waiting: Mutex::new(waiting), bell: smol::channel::bounded(1), drops }
    }

    /// Queues a message.
    pub(super) fn put(&self, message: BusEvent) {
        let mut waiting = self.lock();
        if waiting.events.len() < CAPACITY {
            waiting.events.push_back(message);
            self.ring();
        } else {
            self.drops.count(DropReason::InboxFull);
        }
    }

    /// Queues the event that the bus is up.
    pub(super) fn up(&self) {
        self.lock().events.push_back(BusEvent::Up);
        self.ring();
    }

    /// Discards the queued events. If the server has seen `Up`, queues the event that the bus is down.
    pub(super) fn down(&self) {
        let mut waiting = self.lock();
        waiting.events.clear();
        if waiting.told_up {
            waiting.events.push_back(BusEvent::Down);
            self.ring();
        }
    }

    /// Waits for the next event and removes it from the queue.
    pub(super) async fn take(&self) -> BusEvent {
        loop {
            if let Some(event) = self.pop() {
                return event;
            }
            // This cannot fail: the channel lives as long as this inbox.
            let _ = self.bell.1.recv().await;
        }
    }

    fn pop(&self) -> Option<BusEvent> {
        let mut waiting = self.lock();
        let event = waiting.events.pop_front()?;
        match &event {
            BusEvent::Up => waiting.told_up = true,
            BusEvent::Down => waiting.told_up = false,
            BusEvent::Heartbeat(_) | BusEvent::Query(_) | BusEvent::Answer { .. } | BusEvent::QuerySent(_) => {}
        }
        Some(event)
    }

    fn ring(&self) {
        // If the channel is full, a notification is already pending.
        let _ = self.bell.0.try_send(());
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lode_core::cluster::bus::BusMessage;

    fn inbox() -> Inbox {
        Inbox::new(Arc::new(Drops::default()))
    }

    fn drain(inbox: &Inbox) -> Vec<BusEvent> {
        std::iter::from_fn(|| inbox.pop()).collect()
    }

    #[test]
    fn messages_over_the_bound_are_dropped() {
        let inbox = inbox();
        for _ in 0..CAPACITY + 5 {
            inbox.put(BusEvent::Query(BusMessage::default().into()));
        }
        assert_eq!(drain(&inbox).len(), CAPACITY);
    }

    #[test]
    fn down_comes_once_for_each_up_however_late_the_server_looks() {
        let inbox = inbox();
        inbox.up();
        inbox.down();
        assert_eq!(drain(&inbox), []);

        inbox.up();
        assert_eq!(drain(&inbox), [BusEvent::Up]);
        for _ in 0..10 {
            inbox.down();
            inbox.up();
            inbox.put(BusEvent::Query(BusMessage::default().into()));
        }
        inbox.down();
        assert_eq!(drain(&inbox), [BusEvent::Down]);
    }
}
