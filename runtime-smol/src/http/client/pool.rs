//! The pool of idle connections, and the count of all open connections.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use lode_core::base::address::ServerAddress;
use lode_core::http::proxy::Proxy;

use super::connect::{connect, encrypt};
use super::connection::{Connection, Slot};
use super::error::ClientError;
use super::limits::ClientLimits;
use super::proxy;
use crate::http::stream::Stream;
use crate::tls::Trust;

/// The shortest interval between two searches for stale connections to all servers. The search runs as a side effect of
/// taking a connection.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// The idle connections of a client per server, and the limit on all its connections.
#[derive(Debug)]
pub(super) struct Pool {
    pub(super) limits: ClientLimits,
    open: Arc<AtomicUsize>,
    queues: Mutex<IdleConnections>,
}

impl Pool {
    pub(super) fn new(limits: ClientLimits) -> Self {
        let queues = IdleConnections { by_server: BTreeMap::new(), swept: Instant::now() };
        Self { limits, open: Arc::new(AtomicUsize::new(0)), queues: Mutex::new(queues) }
    }

    /// Takes the most recently used idle connection to the server that is neither too old nor dead.
    pub(super) fn take(&self, server: &ServerAddress) -> Option<Box<Connection>> {
        let now = Instant::now();
        loop {
            let mut queues = self.queues();
            let due = now.saturating_duration_since(queues.swept) >= SWEEP_EVERY;
            let stale = if due { queues.take_older(now, self.limits.idle) } else { Vec::new() };
            let newest = queues.pop_newest(server);
            // Connections are closed and checked outside the lock.
            drop(queues);
            drop(stale);
            let mut idle = newest?;
            if now.saturating_duration_since(idle.since) < self.limits.idle && idle.connection.is_quiet() {
                return Some(idle.connection);
            }
        }
    }

    /// Opens a new connection to a host and port, with TLS if there is somebody to trust.
    pub(super) async fn connect(
        &self,
        endpoint: &ServerAddress,
        trust: Option<Trust>,
        proxy: Option<&Proxy>,
    ) -> Result<Box<Connection>, ClientError> {
        let slot = self.reserve()?;
        let (limit, began) = (self.limits.connect, Instant::now());
        let mut socket = match proxy {
            Some(proxy) => proxy::connect(proxy, endpoint, limit).await?,
            None => connect(endpoint, limit).await?,
        };
        if let Some(proxy) = proxy.filter(|_| trust.is_some()) {
            proxy::open_tunnel(&mut socket, proxy, endpoint, limit.saturating_sub(began.elapsed())).await?;
        }
        let stream = match trust {
            None => Stream::Plain(socket),
            Some(trust) => encrypt(endpoint, socket, &trust, limit.saturating_sub(began.elapsed())).await?,
        };
        Ok(Box::new(Connection::new(endpoint.clone(), stream, slot)))
    }

    /// Returns a connection to the pool. No request may be in progress on it.
    pub(super) fn put_back(&self, server: &ServerAddress, connection: Box<Connection>) {
        let idle = Idle { connection, since: Instant::now() };
        let surplus = self.queues().push(server, idle, self.limits.idle_connections_per_server);
        // Close it outside the lock.
        drop(surplus);
    }

    /// Closes all connections that have been idle for too long.
    pub(super) fn sweep(&self, now: Instant) {
        let stale = self.queues().take_older(now, self.limits.idle);
        drop(stale);
    }

    /// The number of idle connections.
    pub(super) fn idle(&self) -> usize {
        self.queues().by_server.values().map(VecDeque::len).sum()
    }

    /// The number of open connections, including idle ones.
    pub(super) fn open(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }

    fn reserve(&self) -> Result<Slot, ClientError> {
        let limit = self.limits.open_connections;
        loop {
            let taken =
                self.open.try_update(Ordering::Relaxed, Ordering::Relaxed, |open| (open < limit).then_some(open + 1));
            if taken.is_ok() {
                return Ok(Slot { open: Arc::clone(&self.open) });
            }
            let oldest = self.queues().pop_oldest();
            // Close an idle connection to make room for the new one.
            drop(oldest.ok_or(ClientError::TooManyConnections { limit })?);
        }
    }

    fn queues(&self) -> MutexGuard<'_, IdleConnections> {
        // Every change under this lock is complete before anything can panic, so the state behind a poisoned lock is
        // valid.
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug)]
struct Idle {
    connection: Box<Connection>,
    since: Instant,
}

/// The idle connections per server, from oldest to newest. Empty queues stay until the next sweep, because a busy
/// server's queue is soon used again.
#[derive(Debug)]
struct IdleConnections {
    by_server: BTreeMap<ServerAddress, VecDeque<Idle>>,
    swept: Instant,
}

impl IdleConnections {
    fn push(&mut self, server: &ServerAddress, idle: Idle, limit: usize) -> Option<Idle> {
        match self.by_server.get_mut(server) {
            Some(queue) => {
                queue.push_back(idle);
                if queue.len() > limit { queue.pop_front() } else { None }
            }
            None if limit == 0 => Some(idle),
            None => {
                self.by_server.insert(server.clone(), VecDeque::from([idle]));
                None
            }
        }
    }

    /// Only takes connections that belong to the current worker thread. Using one of another worker would mean moving
    /// its socket between the threads.
    fn pop_newest(&mut self, server: &ServerAddress) -> Option<Idle> {
        let queue = self.by_server.get_mut(server)?;
        let newest = queue.iter().rposition(|idle| idle.connection.stream.socket().is_near())?;
        queue.remove(newest)
    }

    fn pop_oldest(&mut self) -> Option<Idle> {
        let queues = self.by_server.values_mut().filter(|queue| !queue.is_empty());
        queues.min_by_key(|queue| queue.front().map(|idle| idle.since))?.pop_front()
    }

    fn take_older(&mut self, now: Instant, limit: Duration) -> Vec<Idle> {
        self.swept = now;
        let mut stale = Vec::new();
        self.by_server.retain(|_, queue| {
            let old = queue.partition_point(|idle| now.saturating_duration_since(idle.since) >= limit);
            let kept = queue.split_off(old);
            stale.extend(mem::replace(queue, kept));
            !queue.is_empty()
        });
        stale
    }
}
