//! Brings events from the catalog to the listeners of one API server.
//!
//! A *listener* is a client that [receives events as a stream](super::listening). The *relay* is the task that fetches them.
//!
//! All listeners share one queue in the catalog, so a write costs as much with a thousand listeners as with one.
//! They also share one buffer of the latest events, in which each has its own position.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::future::poll_fn;
use core::task::{Poll, Waker};
use core::time::Duration;

use super::Service;
use crate::base::time::Instant;
use crate::catalog::outbox::{LISTENER_LEASE, Notice, Queue};
use crate::catalog::query;
use crate::object::Bucket;
use crate::s3::error::{ErrorCode, S3Error};

/// How long an event may lie in the catalog before the server looks.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often the queue is renewed, and how long the catalog may take for one round.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(10);

/// How many events are fetched from the catalog at a time.
const PAGE: usize = 500;

/// How many events a listener takes from the buffer at a time.
const MAX_TAKEN: usize = 32;

/// A listener that is further behind has missed events.
const MAX_BUFFER_BYTES: usize = 8 << 20;

#[derive(Default)]
pub(super) struct Listeners {
    all: BTreeMap<u64, Position>,
    /// The number of the latest listener.
    last_number: u64,
    buffer: VecDeque<BufferedEvent>,
    /// The total size of the events in the buffer.
    bytes: usize,
    /// Set while the relay waits for a first listener.
    relay: Option<Waker>,
}

struct BufferedEvent {
    notice: Arc<Notice>,
    /// Its size in the catalog.
    bytes: usize,
}

/// What one listener listens to, and how far it has read.
struct Position {
    /// `None` for all buckets.
    bucket: Option<Bucket>,
    /// How many events at the end of the buffer it has not taken. `None` until the catalog knows of its bucket.
    unread: Option<usize>,
    waker: Option<Waker>,
}

impl Listeners {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Appends events, and drops the oldest ones that all listeners have taken or that exceed the buffer's limit.
    fn add(&mut self, notices: Vec<BufferedEvent>) {
        let mut needed = 0;
        for unread in self.all.values_mut().filter_map(|position| position.unread.as_mut()) {
            *unread = unread.saturating_add(notices.len());
            needed = needed.max(*unread);
        }
        self.bytes += notices.iter().map(|event| event.bytes).sum::<usize>();
        self.buffer.extend(notices);
        while self.buffer.len() > needed || self.bytes > MAX_BUFFER_BYTES {
            self.bytes -= self.buffer.pop_front().map_or(0, |event| event.bytes);
        }
    }
}

/// One listener, until this is dropped.
pub(super) struct Subscription<'a> {
    service: &'a Service,
    number: u64,
}

impl Drop for Subscription<'_> {
    fn drop(&mut self) {
        self.service.host.state(|state| state.listeners.all.remove(&self.number));
    }
}

impl Subscription<'_> {
    /// Waits for the next events. They may be of any bucket.
    ///
    /// # Errors
    /// If some were missed.
    pub(super) async fn next(&self) -> Result<Vec<Arc<Notice>>, S3Error> {
        let taken = self.take(MAX_TAKEN).await;
        taken.ok_or_else(|| unavailable("Events were missed: the client was too slow, or the catalog has failed."))
    }

    /// Waits until the catalog knows of the listener, and unless `most` is 0, for an event. Returns `None` if the
    /// listener has missed events.
    async fn take(&self, most: usize) -> Option<Vec<Arc<Notice>>> {
        poll_fn(|context| {
            self.service.host.state(|state| {
                let Listeners { all, buffer, .. } = &mut state.listeners;
                let Some(position) = all.get_mut(&self.number) else { return Poll::Ready(None) };
                let is_ready = |unread: &usize| *unread > 0 || most == 0;
                let Some(unread) = position.unread.filter(is_ready) else {
                    position.waker = Some(context.waker().clone());
                    return Poll::Pending;
                };
                position.unread = Some(unread.saturating_sub(most));
                let Some(first) = buffer.len().checked_sub(unread) else { return Poll::Ready(None) };
                let events = buffer.range(first..).take(most);
                Poll::Ready(Some(events.map(|event| Arc::clone(&event.notice)).collect()))
            })
        })
        .await
    }
}

fn unavailable(message: &'static str) -> S3Error {
    S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
}

/// The outcome of one round of the relay.
enum Relayed {
    /// This many events were passed on.
    Events(usize),
    /// Nobody listens any more, or the queue has lost events.
    Ended,
}

/// The queue of this server in the catalog.
struct Lease {
    id: u64,
    /// What the catalog has confirmed last, and when it was asked.
    buckets: BTreeSet<Option<Bucket>>,
    renewed: Option<Instant>,
    /// The events that are in the buffer, and still in the queue.
    relayed: Vec<u64>,
}

impl Service {
    /// Each event that is committed after this has returned reaches the subscription, or ends it.
    pub(super) async fn subscribe(&self, bucket: Option<Bucket>) -> Result<Subscription<'_>, S3Error> {
        let (number, relay) = self.host.state(|state| {
            let listeners = &mut state.listeners;
            listeners.last_number += 1;
            listeners.all.insert(listeners.last_number, Position { bucket, unread: None, waker: None });
            (listeners.last_number, listeners.relay.take())
        });
        if let Some(relay) = relay {
            relay.wake();
        }
        let subscription = Subscription { service: self, number };
        let confirmed = self.host.within(RENEWAL_INTERVAL, subscription.take(0)).await.flatten();
        confirmed.map(|_| subscription).ok_or_else(|| {
            unavailable("The catalog cannot register an event listener at the moment: see `lode status`.")
        })
    }

    /// Passes events on to the clients that listen. A driver runs this once for each server. It never returns, and asks nothing
    /// of the catalog while nobody listens.
    #[doc(hidden)]
    pub async fn relay_events(&self) {
        loop {
            poll_fn(|context| {
                self.host.state(|state| {
                    state.listeners.relay = Some(context.waker().clone());
                    if state.listeners.all.is_empty() { Poll::Pending } else { Poll::Ready(()) }
                })
            })
            .await;
            let mut lease =
                Lease { id: self.host.random(), buckets: BTreeSet::new(), renewed: None, relayed: Vec::new() };
            while lease.renewed.is_none_or(|renewed| self.host.now() < renewed + LISTENER_LEASE) {
                match self.host.within(RENEWAL_INTERVAL, self.relay_some(&mut lease)).await {
                    Some(Ok(Relayed::Ended)) => break,
                    Some(Ok(Relayed::Events(PAGE..))) => self.host.yield_now().await,
                    Some(Ok(Relayed::Events(_)) | Err(_)) | None => self.host.sleep(POLL_INTERVAL).await,
                }
            }
            // The registered listeners may miss events from now on, so their streams end. Newcomers wait for the next lease.
            self.update_and_wake_listeners(|listeners| {
                listeners.all.retain(|_, position| position.unread.is_none());
                listeners.buffer = VecDeque::new();
                listeners.bytes = 0;
            });
            // Listening to no buckets ends the subscription.
            let leave = self.query_directly(query::outbox::listen(lease.id, BTreeSet::new()));
            let _expires_otherwise = self.host.within(RENEWAL_INTERVAL, leave).await;
        }
    }

    /// Renews the queue if necessary, and moves one page of its events into the buffer.
    async fn relay_some(&self, lease: &mut Lease) -> Result<Relayed, S3Error> {
        let (buckets, newcomers): (BTreeSet<_>, Vec<_>) = self.host.state(|state| {
            let all = &state.listeners.all;
            let newcomers = all.iter().filter(|(_, position)| position.unread.is_none()).map(|(number, _)| *number);
            (all.values().map(|position| position.bucket.clone()).collect(), newcomers.collect())
        });
        if buckets.is_empty() {
            return Ok(Relayed::Ended);
        }
        let now = self.host.now();
        if buckets != lease.buckets || lease.renewed.is_none_or(|renewed| renewed + RENEWAL_INTERVAL <= now) {
            // After a failure, it is unknown which buckets the catalog has.
            lease.buckets.clear();
            let was_still_subscribed = self.query_directly(query::outbox::listen(lease.id, buckets.clone())).await?;
            if lease.renewed.is_some() && !was_still_subscribed {
                return Ok(Relayed::Ended);
            }
            lease.buckets = buckets;
            lease.renewed = Some(now);
        }
        if !lease.relayed.is_empty() {
            self.query_directly(query::outbox::remove(Queue::Listener(lease.id), lease.relayed.clone())).await?;
            lease.relayed.clear();
        }
        let entries = self.query_directly(query::outbox::peek(Queue::Listener(lease.id), 0, PAGE)).await?;
        let notices = entries.iter().map(|entry| {
            Some(BufferedEvent { notice: Arc::new(Notice::from_entry(entry)?), bytes: entry.notice.len() })
        });
        let Some(notices) = notices.collect::<Option<Vec<_>>>() else { return Ok(Relayed::Ended) };
        if !(notices.is_empty() && newcomers.is_empty()) {
            self.update_and_wake_listeners(|listeners| {
                listeners.add(notices);
                for number in newcomers {
                    listeners.all.entry(number).and_modify(|position| position.unread = Some(0));
                }
            });
        }
        lease.relayed = entries.iter().map(|entry| entry.sequence).collect();
        Ok(Relayed::Events(entries.len()))
    }

    fn update_and_wake_listeners(&self, change: impl FnOnce(&mut Listeners)) {
        let waiting: Vec<_> = self.host.state(|state| {
            let waiting = state.listeners.all.values_mut().filter_map(|position| position.waker.take()).collect();
            change(&mut state.listeners);
            waiting
        });
        waiting.into_iter().for_each(Waker::wake);
    }
}
