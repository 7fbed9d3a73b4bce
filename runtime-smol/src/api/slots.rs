//! The slots for the requests of an API server. [`lode_core::auth::fair_share`] decides who gets one.
//!
//! | request | its slot |
//! |---|---|
//! | about objects, and other calls of S3 | one of those for clients, after its key and rights were checked |
//! | one that listens for events | one of those for listeners |
//! | any other of the plain interface: keys, buckets, status, metrics | one of those for operators |
//! | a health check, a file or login of the console, or one that is refused | none, so it never lacks one and never takes one from anybody |
//!
//! The slots also tell which requests a key has, so that they end when it is disabled.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use futures::StreamExt as _;
use lode_core::auth::access_key::{AccessKey, KeyId};
use lode_core::auth::fair_share::{Client, RequestShares, Ticket};
use lode_core::catalog::query;
use lode_core::http::refusal::Refusal;
use lode_core::s3::access::KnownKeys;

use super::node::Node;
use crate::base::clock::within;
use crate::http::server::{Cause, Crowd, Exchange, Interrupt};
use crate::node::metrics::Figures;
use lode_core::s3_service::Service;

/// How many requests of operators are served at a time, beside those of clients.
const FOR_OPERATORS: usize = 256;

/// How many clients listen for events at a time, if there are enough connections.
const FOR_LISTENERS: usize = 1024;

/// How many requests to the state machine a slow request of a client has at a time: it may read one object, or two of its
/// chunks, and write another.
const STEPS_AT_A_TIME: usize = 4;

/// How often the catalog is asked about the keys of requests that have lasted at least as long.
const PERIOD: Duration = Duration::from_secs(1);

/// About how many keys it is asked at a time.
const KEYS_AT_A_TIME: usize = 8;

/// Whose slots a request uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    Client,
    Operator,
    Listener,
}

/// The slots of one API server. Both interfaces share those for requests.
#[derive(Debug)]
pub(crate) struct Slots {
    clients: Pool,
    operators: Pool,
    listeners: Pool,
    pub(super) plain_connections: Arc<Crowd>,
    pub(super) console_connections: Arc<Crowd>,
    pub(super) s3_connections: Arc<Crowd>,
    pub(super) website_connections: Arc<Crowd>,
    refused: AtomicU64,
    displaced: AtomicU64,
    revoked: AtomicU64,
}

type Pool = Mutex<RequestShares<Running>>;

/// A request that has a slot.
#[derive(Debug)]
struct Running {
    interrupt: Arc<Interrupt>,
    /// Its key, if that is one of the catalog.
    key: Option<Arc<AccessKey>>,
    since: Instant,
}

/// The slot of one request, until this is dropped.
#[derive(Debug)]
pub(crate) struct Slot<'a> {
    pool: &'a Pool,
    interrupt: Arc<Interrupt>,
    ticket: Option<Ticket>,
}

/// Whose share a request uses. All keys of a user have one share.
pub(super) fn client_of(exchange: &Exchange) -> Client {
    match exchange.noted().login() {
        Some(login) => {
            Client::of_key(login.key.holder.as_ref().map_or(&login.key.id, |holder| &holder.principal).clone())
        }
        None => Client::of_address(exchange.client_address()),
    }
}

/// The most deletions at a time that all calls of DeleteObjects share.
pub(super) const fn shared_deletions(max_requests: usize) -> usize {
    max_requests / 4
}

/// How many requests the state machine must take beyond `max_requests`, so that it does not refuse one that has a slot.
/// Besides, each connection at the four addresses may be looking up a key or a bucket.
pub(super) const fn headroom(max_requests: usize, max_connections: usize) -> usize {
    let of_slots = max_requests.saturating_add(FOR_OPERATORS).saturating_mul(STEPS_AT_A_TIME);
    (of_slots - max_requests)
        .saturating_add(shared_deletions(max_requests))
        .saturating_add(max_connections.saturating_mul(4))
}

impl Slots {
    /// `max_connections` is the limit of each interface.
    pub(super) fn new(max_requests: usize, max_connections: usize) -> Self {
        // Requests never occupy all connections, so that there is always one to close for a newcomer.
        let for_clients = max_requests.min(max_connections - max_connections.div_ceil(16)).max(1);
        let for_listeners = (max_connections.saturating_sub(for_clients) / 2).clamp(1, FOR_LISTENERS);
        Self {
            clients: Mutex::new(RequestShares::new(for_clients)),
            operators: Mutex::new(RequestShares::new(FOR_OPERATORS)),
            listeners: Mutex::new(RequestShares::new(for_listeners)),
            plain_connections: Arc::default(),
            console_connections: Arc::default(),
            s3_connections: Arc::default(),
            website_connections: Arc::default(),
            refused: AtomicU64::new(0),
            displaced: AtomicU64::new(0),
            revoked: AtomicU64::new(0),
        }
    }

    /// Gives the request a slot, and interrupts another one if it must make room.
    ///
    /// # Errors
    /// [`Refusal::Busy`].
    pub(crate) fn take(&self, class: Class, exchange: &Exchange) -> Result<Slot<'_>, Refusal> {
        let pool = match class {
            Class::Client => &self.clients,
            Class::Operator => &self.operators,
            Class::Listener => &self.listeners,
        };
        let interrupt = exchange.interrupt();
        if !interrupt.begin() {
            return Err(Refusal::Busy);
        }
        let mut slot = Slot { pool, interrupt: Arc::clone(interrupt), ticket: None };
        let key = exchange.noted().login().filter(|login| !login.is_root).map(|login| Arc::clone(&login.key));
        let (client, running) =
            (client_of(exchange), Running { interrupt: Arc::clone(interrupt), key, since: Instant::now() });
        let mut shares = lock(pool);
        let Some(admission) = shares.take(client, running) else {
            self.refused.fetch_add(1, Ordering::Relaxed);
            return Err(Refusal::Busy);
        };
        // Under the lock, so that the connection cannot have begun its next request.
        if admission.displaced.is_some_and(|displaced| displaced.interrupt.raise(Cause::Displaced)) {
            self.displaced.fetch_add(1, Ordering::Relaxed);
        }
        drop(shares);
        slot.ticket = Some(admission.ticket);
        Ok(slot)
    }

    /// How many requests got no slot.
    pub(super) fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Adds the other metrics of the slots.
    pub(super) fn add_to(&self, figures: Figures) -> Figures {
        let taken = lock(&self.clients).taken() as u64;
        figures
            .gauge("lode_client_requests", "Client requests that count against --max-requests.", taken)
            .counter(
                "lode_requests_displaced",
                "Requests aborted because their client had more than its share.",
                self.displaced.load(Ordering::Relaxed),
            )
            .counter(
                "lode_requests_revoked",
                "Requests aborted because their access key was disabled or deleted.",
                self.revoked.load(Ordering::Relaxed),
            )
            .counter(
                "lode_connections_displaced",
                "Idle connections closed to make room for new ones.",
                self.plain_connections.displaced()
                    + self.console_connections.displaced()
                    + self.s3_connections.displaced()
                    + self.website_connections.displaced(),
            )
    }

    /// Calls `visit` for each request with a key of the catalog that has begun before `time`.
    fn for_each_keyed(&self, time: Instant, mut visit: impl FnMut(&Arc<AccessKey>, &Interrupt)) {
        for pool in [&self.clients, &self.operators] {
            for running in lock(pool).requests().filter(|running| running.since < time) {
                if let Some(key) = &running.key {
                    visit(key, &running.interrupt);
                }
            }
        }
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket.take() {
            lock(self.pool).release(ticket);
        }
        self.interrupt.end();
    }
}

/// Ends the requests of keys that were disabled or deleted, through whichever API server. Never returns.
pub(super) async fn watch_keys(node: &Node, service: &Service) {
    loop {
        let before = Instant::now();
        Timer::after(PERIOD).await;
        let (mut ids, mut held) = (BTreeSet::new(), BTreeMap::new());
        node.slots.for_each_keyed(before, |key, _| match key.holder {
            Some(_) => _ = held.insert(Arc::as_ptr(key).addr(), Arc::clone(key)),
            None => _ = ids.insert(key.id.clone()),
        });
        // A request that begins after the question may have a key that was enabled again.
        let asked = Instant::now();
        let answers = futures::stream::iter(ids).map(|id| read_key(node, id)).buffer_unordered(KEYS_AT_A_TIME);
        let keys: BTreeMap<_, _> = answers.filter_map(std::future::ready).collect().await;
        let mut revoked = BTreeSet::new();
        for (address, key) in &held {
            if within(KnownKeys::PATIENCE, service.is_revoked(key)).await == Some(true) {
                revoked.insert(*address);
            }
        }
        let mut ended = BTreeMap::<KeyId, u64>::new();
        node.slots.for_each_keyed(asked, |key, interrupt| {
            let is_revoked = match key.holder {
                Some(_) => revoked.contains(&Arc::as_ptr(key).addr()),
                None => keys.get(&key.id).is_some_and(|current| key.is_revoked_by(current.as_ref())),
            };
            if is_revoked && interrupt.raise(Cause::Revoked) {
                *ended.entry(key.id.clone()).or_default() += 1;
            }
        });
        for (key, requests) in ended {
            node.slots.revoked.fetch_add(requests, Ordering::Relaxed);
            tracing::info!(%key, requests, "an access key was disabled or deleted, so its running requests are aborted");
        }
    }
}

/// What the catalog has under this id. `None` if it does not answer: requests then go on.
async fn read_key(node: &Node, id: KeyId) -> Option<(KeyId, Option<AccessKey>)> {
    let keys = within(KnownKeys::PATIENCE, node.query(query::access_keys(Some(id.clone())))).await?.ok()?;
    Some((id, keys.into_iter().next()))
}

fn lock(pool: &Pool) -> MutexGuard<'_, RequestShares<Running>> {
    pool.lock().unwrap_or_else(PoisonError::into_inner)
}
