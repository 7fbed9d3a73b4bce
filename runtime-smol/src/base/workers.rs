//! The threads that serve connections. Each has its own executor and its own reactor. So one thread reads a request,
//! processes it and sends the answer, without waking another thread.
//!
//! Small requests and large bodies have separate threads; see `workers/lane.rs`.
//!
//! Everything that does not belong to a request (the bus, timers, upkeep) runs as in any smol program. This module only
//! watches the sockets that carry requests. The reason is that `async-io` has a single reactor for all threads of a
//! process. It needs six system calls for each wait, and a thread that must be woken. [`Socket`] needs one system call.
//!
//! This halves the CPU time of a small GET through an API server. More than half of the remaining time is spent in the
//! kernel, which does the same work for nginx. The rest is spread thinly. Another allocator (mimalloc, jemalloc) makes
//! no difference.

mod alarm;
pub(crate) mod lane;
mod reactor;
mod socket;
mod time_slice;
mod yielding;

use std::cell::RefCell;
use std::num::NonZeroUsize;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::{io, thread};

use smol::Executor;
use smol::channel::{Receiver, Sender};

pub(crate) use self::alarm::Alarm;
use self::reactor::Reactor;
pub use self::socket::Socket;
use self::time_slice::{SmallRequests, TimeSlice};
pub(crate) use self::yielding::let_others_go_first;
use super::poller::Events;

/// How many tasks run before we check the sockets again, and before a task that moves a large body gets its turn. Such
/// a turn takes up to a millisecond.
const TASKS_IN_A_ROW: usize = 4;

/// What kind of work a thread does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Requests that take less than a millisecond.
    Small,
    /// Requests that move a large body.
    Large,
}

/// Threads that serve connections, and the same number of threads for large bodies. They all end when this is dropped.
#[derive(Debug)]
pub struct Workers {
    /// The threads of the small lane.
    workers: Vec<Runner>,
    next: AtomicUsize,
    small_requests: Arc<SmallRequests>,
    _ends: Sender<()>,
}

/// One thread of a worker, as the thread itself and its tasks see it. A worker is a pair of threads, one for each lane.
#[derive(Debug, Clone)]
struct Worker {
    lane: Lane,
    here: Runner,
    /// The thread of the other lane.
    other: Runner,
    /// Shared by all workers.
    small_requests: Arc<SmallRequests>,
}

/// The executor and the reactor of one thread.
#[derive(Debug, Clone)]
struct Runner {
    executor: Arc<Executor<'static>>,
    reactor: Arc<Reactor>,
}

thread_local! {
    /// The worker that this thread belongs to.
    static HERE: RefCell<Option<Worker>> = const { RefCell::new(None) };
}

impl Workers {
    /// Starts `count` threads in each lane.
    ///
    /// # Errors
    /// If the system cannot provide the threads, or the file descriptors for them.
    pub fn start(count: NonZeroUsize) -> io::Result<Arc<Self>> {
        Self::start_named("lode", count, Arc::default())
    }

    /// Starts further threads for one of `parts` parts of the work, so that these may block without holding up the others.
    /// All parts together get about as many threads as `others` has.
    pub(crate) fn start_part(others: Option<&Self>, parts: usize) -> io::Result<Arc<Self>> {
        let count = others.and_then(|others| NonZeroUsize::new(others.workers.len().div_ceil(parts.max(1))));
        let small_requests = others.map(|others| Arc::clone(&others.small_requests)).unwrap_or_default();
        Self::start_named("disk", count.unwrap_or(NonZeroUsize::MIN), small_requests)
    }

    fn start_named(name: &str, count: NonZeroUsize, small_requests: Arc<SmallRequests>) -> io::Result<Arc<Self>> {
        let (ends, end) = smol::channel::bounded(1);
        let worker = |lane, here: &Runner, other: &Runner| {
            let (here, other, small_requests) = (here.clone(), other.clone(), Arc::clone(&small_requests));
            Worker { lane, here, other, small_requests }
        };
        let mut workers = Vec::new();
        for number in 1..=count.get() {
            let (small, large) = (Runner::new()?, Runner::new()?);
            worker(Lane::Small, &small, &large).start(format!("{name}-{number}"), &end)?;
            worker(Lane::Large, &large, &small).start(format!("{name}-large-{number}"), &end)?;
            workers.push(small);
        }
        Ok(Arc::new(Self { workers, next: AtomicUsize::new(0), small_requests, _ends: ends }))
    }

    /// The executor of the thread that is next to get work.
    pub(crate) fn next(&self) -> Option<&Arc<Executor<'static>>> {
        let turn = self.next.fetch_add(1, Ordering::Relaxed);
        self.workers.get(turn % self.workers.len().max(1)).map(|worker| &worker.executor)
    }
}

/// The executor of this thread, if it is a worker's thread.
pub(crate) fn executor_here() -> Option<Arc<Executor<'static>>> {
    HERE.with_borrow(|here| here.as_ref().map(|worker| Arc::clone(&worker.here.executor)))
}

/// The reactor of this thread, if it is a worker's thread.
fn worker_reactor_here() -> Option<Arc<Reactor>> {
    HERE.with_borrow(|here| here.as_ref().map(|worker| Arc::clone(&worker.here.reactor)))
}

/// The reactor of this thread, or the shared one if this thread has none.
fn reactor_here() -> io::Result<Arc<Reactor>> {
    worker_reactor_here().map_or_else(reactor_of_others, Ok)
}

/// Whether this is the reactor that [`reactor_here`] returns.
fn is_here(reactor: &Arc<Reactor>) -> bool {
    HERE.with_borrow(|worker| match worker {
        Some(worker) => Arc::ptr_eq(&worker.here.reactor, reactor),
        None => SHARED.get().is_some_and(|shared| Arc::ptr_eq(shared, reactor)),
    })
}

/// Whether this reactor belongs to one of the two threads of this worker.
fn is_near(reactor: &Arc<Reactor>) -> bool {
    let is_of_other = |worker: &Worker| Arc::ptr_eq(&worker.other.reactor, reactor);
    is_here(reactor) || HERE.with_borrow(|worker| worker.as_ref().is_some_and(is_of_other))
}

/// The reactor for all threads that have none of their own.
static SHARED: OnceLock<Arc<Reactor>> = OnceLock::new();

fn reactor_of_others() -> io::Result<Arc<Reactor>> {
    if let Some(reactor) = SHARED.get() {
        return Ok(Arc::clone(reactor));
    }
    let fresh = Arc::new(Reactor::new()?);
    let shared = Arc::clone(SHARED.get_or_init(|| Arc::clone(&fresh)));
    if Arc::ptr_eq(&fresh, &shared) {
        thread::Builder::new().name("lode-sockets".to_owned()).spawn(move || {
            let mut events = Events::default();
            loop {
                fresh.turn(&mut events);
            }
        })?;
    }
    Ok(shared)
}

impl Runner {
    fn new() -> io::Result<Self> {
        Ok(Self { executor: Arc::new(Executor::new()), reactor: Arc::new(Reactor::new()?) })
    }
}

impl Worker {
    fn start(self, name: String, end: &Receiver<()>) -> io::Result<()> {
        let end = end.clone();
        thread::Builder::new().name(name).spawn(move || self.run(&end)).map(drop)
    }

    /// Runs the tasks of the executor, and waits for sockets when there is nothing to do.
    fn run(self, end: &Receiver<()>) {
        HERE.set(Some(self.clone()));
        let waker = Waker::from(Arc::clone(&self.here.reactor));
        let mut cx = Context::from_waker(&waker);
        let tasks = async {
            loop {
                for _ in 0..TASKS_IN_A_ROW {
                    self.here.executor.tick().await;
                }
                smol::future::yield_now().await;
            }
        };
        let mut ended = pin!(smol::future::or(
            async {
                let _closed = end.recv().await;
            },
            tasks
        ));
        let mut events = Events::default();
        let mut slice = TimeSlice::begin();
        loop {
            self.here.reactor.hush();
            match ended.as_mut().poll(&mut cx) {
                // Clear `HERE` now and not when the thread ends. Tasks that are dropped with it may still access
                // `HERE`.
                Poll::Ready(()) => return drop(HERE.take()),
                Poll::Pending => {
                    yielding::wake_next(&waker);
                    let mut wait = || self.here.reactor.turn(&mut events);
                    match self.lane {
                        Lane::Small => {
                            self.small_requests.served();
                            slice.pause(wait);
                        }
                        Lane::Large => {
                            self.small_requests.go_first();
                            wait();
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
