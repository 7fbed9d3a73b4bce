//! Brings events from the catalog to the listeners of one API server.
//!
//! They share one queue in the catalog, so a write costs as much with a thousand listeners as with one. They also share one
//! buffer of the latest events, in which each has its position.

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
const PAUSE: Duration = Duration::from_millis(100);

/// How often the queue is renewed, and how long the catalog may take for one round.
const RENEWAL: Duration = Duration::from_secs(10);

/// How many events are fetched at a time, and how many a listener takes.
const PAGE: usize = 500;
const TAKEN: usize = 32;

/// A listener that is further behind has missed events.
const MAX_BUFFER_BYTES: usize = 8 << 20;

#[derive(Default)]
pub(super) struct Listeners {
    all: BTreeMap<u64, Position>,
    /// The number of the latest listener.
    joined: u64,
    /// Each with its length in the catalog.
    buffer: VecDeque<(Arc<Notice>, usize)>,
    bytes: usize,
    /// Set while the relay waits for a first listener.
    relay: Option<Waker>,
}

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

    fn add(&mut self, notices: Vec<(Arc<Notice>, usize)>) {
        let mut needed = 0;
        for unread in self.all.values_mut().filter_map(|position| position.unread.as_mut()) {
            *unread = unread.saturating_add(notices.len());
            needed = needed.max(*unread);
        }
        self.bytes += notices.iter().map(|(_, bytes)| bytes).sum::<usize>();
        self.buffer.extend(notices);
        while self.buffer.len() > needed || self.bytes > MAX_BUFFER_BYTES {
            self.bytes -= self.buffer.pop_front().map_or(0, |(_, bytes)| bytes);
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
        let taken = self.take(TAKEN).await;
        taken.ok_or_else(|| unavailable("Events were missed: the client was too slow, or the catalog has failed."))
    }

    /// Waits until the catalog knows of the listener, and unless `most` is 0, for an event.
    async fn take(&self, most: usize) -> Option<Vec<Arc<Notice>>> {
        poll_fn(|context| {
            self.service.host.state(|state| {
                let Listeners { all, buffer, .. } = &mut state.listeners;
                let Some(position) = all.get_mut(&self.number) else { return Poll::Ready(None) };
                let Some(unread) = position.unread.filter(|unread| *unread > 0 || most == 0) else {
                    position.waker = Some(context.waker().clone());
                    return Poll::Pending;
                };
                position.unread = Some(unread.saturating_sub(most));
                let from = |first| buffer.range(first..).take(most).map(|(notice, _)| Arc::clone(notice)).collect();
                Poll::Ready(buffer.len().checked_sub(unread).map(from))
            })
        })
        .await
    }
}

fn unavailable(message: &'static str) -> S3Error {
    S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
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
            listeners.joined += 1;
            listeners.all.insert(listeners.joined, Position { bucket, unread: None, waker: None });
            (listeners.joined, listeners.relay.take())
        });
        relay.into_iter().for_each(Waker::wake);
        let subscription = Subscription { service: self, number };
        let confirmed = self.host.within(RENEWAL, subscription.take(0)).await.flatten();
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
                match self.host.within(RENEWAL, self.relay_some(&mut lease)).await {
                    Some(Ok(None)) => break,
                    Some(Ok(Some(PAGE..))) => self.host.yield_now().await,
                    Some(Ok(Some(_)) | Err(_)) | None => self.host.sleep(PAUSE).await,
                }
            }
            self.tell_listeners(|listeners| {
                listeners.all.retain(|_, position| position.unread.is_none());
                (listeners.buffer, listeners.bytes) = (VecDeque::new(), 0);
            });
            let leave = self.query_directly(query::outbox::listen(lease.id, BTreeSet::new()));
            let _expires_otherwise = self.host.within(RENEWAL, leave).await;
        }
    }

    /// Returns how many events it has passed on. `None` if nobody listens any more, or if the queue has lost events.
    async fn relay_some(&self, lease: &mut Lease) -> Result<Option<usize>, S3Error> {
        let (buckets, newcomers): (BTreeSet<_>, Vec<_>) = self.host.state(|state| {
            let all = &state.listeners.all;
            let newcomers = all.iter().filter(|(_, position)| position.unread.is_none()).map(|(number, _)| *number);
            (all.values().map(|position| position.bucket.clone()).collect(), newcomers.collect())
        });
        if buckets.is_empty() {
            return Ok(None);
        }
        let now = self.host.now();
        if buckets != lease.buckets || lease.renewed.is_none_or(|renewed| renewed + RENEWAL <= now) {
            // After a failure, it is unknown which buckets the catalog has.
            lease.buckets.clear();
            let is_whole = self.query_directly(query::outbox::listen(lease.id, buckets.clone())).await?;
            if lease.renewed.is_some() && !is_whole {
                return Ok(None);
            }
            (lease.buckets, lease.renewed) = (buckets, Some(now));
        }
        if !lease.relayed.is_empty() {
            self.query_directly(query::outbox::remove(Queue::Listener(lease.id), lease.relayed.clone())).await?;
            lease.relayed.clear();
        }
        let entries = self.query_directly(query::outbox::peek(Queue::Listener(lease.id), 0, PAGE)).await?;
        let notices = entries.iter().map(|entry| Some((Arc::new(Notice::of(entry)?), entry.notice.len())));
        let Some(notices) = notices.collect::<Option<Vec<_>>>() else { return Ok(None) };
        if !(notices.is_empty() && newcomers.is_empty()) {
            self.tell_listeners(|listeners| {
                listeners.add(notices);
                for number in newcomers {
                    listeners.all.entry(number).and_modify(|position| position.unread = Some(0));
                }
            });
        }
        lease.relayed = entries.iter().map(|entry| entry.sequence).collect();
        Ok(Some(entries.len()))
    }

    fn tell_listeners(&self, change: impl FnOnce(&mut Listeners)) {
        let waiting: Vec<_> = self.host.state(|state| {
            let waiting = state.listeners.all.values_mut().filter_map(|position| position.waker.take()).collect();
            change(&mut state.listeners);
            waiting
        });
        waiting.into_iter().for_each(Waker::wake);
    }
}
