//! Runs many clients on one thread with little overhead per request, so that the benchmark measures the store and not
//! itself.
//!
//! Each client is a future with one socket. The socket is registered once, edge-triggered. When an event
//! arrives, the future is polled directly: there are no wakers, no queue, and no system call to register again. An
//! exchange of small messages takes one system call to send, one to receive, and a share of one to wait.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use lode_smol::base::poller::{Event, Events, Poller};

/// The precision of timeouts and pauses.
const TICK: Duration = Duration::from_millis(10);

/// The maximum number of bytes per read.
const CHUNK_BYTES: usize = 256 * 1024;

/// The state that all clients of one thread share.
#[derive(Debug)]
pub(super) struct Reactor {
    pub(super) poller: Poller,
    /// The time at which the last events arrived. That is accurate enough for time limits.
    now: Cell<Instant>,
    /// The longest time without any byte moving.
    timeout: Duration,
    /// A shared receive buffer. Its content is always used before another client is polled.
    pub(super) received: RefCell<Vec<u8>>,
}

/// The handle of one client, with which it waits for its socket.
#[derive(Debug, Clone)]
pub(super) struct ClientHandle {
    pub(super) reactor: Rc<Reactor>,
    /// The client's number within its thread. The poller's events carry it.
    pub(super) number: u64,
    pub(super) readiness: Rc<Readiness>,
}

/// The readiness of a client's socket.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    /// There may be data to read.
    pub(super) readable: Cell<bool>,
    /// There may be space to write.
    pub(super) writable: Cell<bool>,
    /// The peer has closed the connection, so the poller will report no further event.
    pub(super) ended: Cell<bool>,
    /// When to poll the client even without an event.
    due: Cell<Option<Instant>>,
}

/// Runs `count` clients on this thread until all have finished.
///
/// # Errors
/// If the poller cannot be created or fails.
pub(super) fn run<F: Future<Output = ()>>(
    count: usize,
    timeout: Duration,
    client: impl Fn(ClientHandle) -> F,
) -> io::Result<()> {
    let reactor = Rc::new(Reactor {
        poller: Poller::new()?,
        now: Cell::new(Instant::now()),
        timeout,
        received: RefCell::new(vec![0; CHUNK_BYTES]),
    });
    let handle = |number| ClientHandle { reactor: Rc::clone(&reactor), number, readiness: Rc::default() };
    let mut clients: Vec<Task<F>> = (0..count as u64).map(|number| Task::new(handle(number), &client)).collect();
    clients.iter_mut().for_each(Task::poll);
    let mut events = Events::default();
    let mut next_tick = reactor.now.get() + TICK;
    while clients.iter().any(|client| client.future.is_some()) {
        reactor.poller.wait(&mut events, Some(TICK))?;
        reactor.now.set(Instant::now());
        for event in events.iter() {
            if let Some(client) = clients.get_mut(event.number) {
                client.readiness.record(event);
                client.poll();
            }
        }
        // Timeouts and pauses cause no events, so the clients whose time has come are polled on each tick.
        if reactor.now.get() >= next_tick {
            next_tick = reactor.now.get() + TICK;
            clients.iter_mut().filter(|client| client.readiness.is_due(reactor.now.get())).for_each(Task::poll);
        }
    }
    Ok(())
}

/// A client as the reactor sees it.
struct Task<F> {
    readiness: Rc<Readiness>,
    /// `None` once the future has completed.
    future: Option<Pin<Box<F>>>,
}

impl<F: Future<Output = ()>> Task<F> {
    fn new(handle: ClientHandle, client: impl Fn(ClientHandle) -> F) -> Self {
        Self { readiness: Rc::clone(&handle.readiness), future: Some(Box::pin(client(handle))) }
    }

    fn poll(&mut self) {
        let Some(future) = &mut self.future else { return };
        if future.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready() {
            self.future = None;
        }
    }
}

impl Readiness {
    fn record(&self, event: Event) {
        let ended = event.ended || event.broken;
        self.ended.set(self.ended.get() || ended);
        self.readable.set(self.readable.get() || ended || event.readable);
        self.writable.set(self.writable.get() || ended || event.writable);
    }

    /// Clears the state for a new socket.
    pub(super) fn reset(&self) {
        for flag in [&self.readable, &self.writable, &self.ended] {
            flag.set(false);
        }
    }

    fn is_due(&self, now: Instant) -> bool {
        self.due.get().is_some_and(|due| due <= now)
    }
}

impl ClientHandle {
    /// Waits until the operation is ready. It is retried after each event of the socket.
    ///
    /// # Errors
    /// Any error of the operation; [`io::ErrorKind::TimedOut`] if it takes longer than the timeout.
    pub(super) async fn wait_until<T>(&self, mut operation: impl FnMut() -> Poll<io::Result<T>>) -> io::Result<T> {
        let due = self.reactor.now.get() + self.reactor.timeout;
        poll_fn(|_| {
            let polled = operation();
            let is_late = polled.is_pending() && self.reactor.now.get() >= due;
            let keeps_waiting = polled.is_pending() && !is_late;
            self.readiness.due.set(if keeps_waiting { Some(due) } else { None });
            if is_late { Poll::Ready(Err(io::ErrorKind::TimedOut.into())) } else { polled }
        })
        .await
    }

    /// Waits for this time.
    pub(super) async fn pause(&self, duration: Duration) {
        let due = self.reactor.now.get() + duration;
        self.readiness.due.set(Some(due));
        poll_fn(|_| if self.reactor.now.get() >= due { Poll::Ready(()) } else { Poll::Pending }).await;
        self.readiness.due.set(None);
    }
}
