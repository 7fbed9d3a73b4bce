//! Delivers the effects of a request to the task that serves it.
//!
//! The task that reads a client's request owns the connection, so it also carries out the request's effects, one after
//! the other. The machine sends them to the task through its mailbox.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use futures::task::AtomicWaker;
use lode_core::base::id::RequestId;
use lode_core::redundancy::copies::MAX_COPIES;

/// The most effects of one request that may be queued at a time. The machine normally waits for the completion of one
/// effect before it issues the next for the same request. But a body may be sent again to as many servers as there are
/// copies, and an answer may follow.
const MOST_EFFECTS: usize = 2 * MAX_COPIES;

/// The queue length that nearly all requests need. The queue grows if more effects come.
const USUAL_EFFECTS: usize = 1;

/// The mailboxes are divided among this many locks, so that a delivery seldom waits for a request that begins or ends.
const SHELVES: usize = 32;

type Shelf<E> = BTreeMap<RequestId, Arc<Waiting<E>>>;

thread_local! {
    /// The tasks that [`wake_afterwards`] will wake. `None` outside of it.
    static TO_WAKE: RefCell<Option<Vec<Waker>>> = const { RefCell::new(None) };
}

/// Runs `work`, which must not panic, and only then wakes the tasks to which it has delivered effects. Waking may take a system
/// call, and the woken thread may take over the processor. Neither should happen while `work` holds a lock.
pub(crate) fn wake_afterwards<T>(work: impl FnOnce() -> T) -> T {
    // The variable is gone if a thread drops a request while it ends.
    let replace = |tasks| TO_WAKE.try_with(|to_wake| to_wake.replace(tasks)).ok().flatten();
    let outer = replace(Some(Vec::new()));
    let done = work();
    replace(outer).into_iter().flatten().for_each(Waker::wake);
    done
}

fn wake(task: &AtomicWaker) {
    let noted = TO_WAKE.try_with(|to_wake| to_wake.borrow_mut().as_mut().map(|tasks| tasks.extend(task.take())));
    if noted != Ok(Some(())) {
        task.wake();
    }
}

/// The mailboxes of all requests in progress.
#[derive(Debug)]
pub(crate) struct Mailboxes<E> {
    next: AtomicU64,
    is_closed: AtomicBool,
    open: [Mutex<Shelf<E>>; SHELVES],
}

/// The mailbox of one request. It closes when dropped.
#[derive(Debug)]
pub(crate) struct Mailbox<E> {
    request: RequestId,
    waiting: Arc<Waiting<E>>,
    all: Arc<Mailboxes<E>>,
}

/// The queued effects, and the task that waits for them. A channel would also work, but takes some kilobytes per
/// request.
#[derive(Debug)]
struct Waiting<E> {
    effects: Mutex<VecDeque<E>>,
    task: AtomicWaker,
}

impl<E> Mailboxes<E> {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { next: AtomicU64::new(0), is_closed: AtomicBool::new(false), open: Default::default() })
    }

    fn shelf(&self, request: RequestId) -> MutexGuard<'_, Shelf<E>> {
        let [lowest, ..] = request.0.to_le_bytes();
        self.open[usize::from(lowest) % SHELVES].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens a mailbox under a new, unique request number.
    pub(crate) fn open(self: &Arc<Self>) -> Mailbox<E> {
        let request = RequestId(self.next.fetch_add(1, Ordering::Relaxed));
        let waiting =
            Arc::new(Waiting { effects: Mutex::new(VecDeque::with_capacity(USUAL_EFFECTS)), task: AtomicWaker::new() });
        self.shelf(request).insert(request, Arc::clone(&waiting));
        Mailbox { request, waiting, all: Arc::clone(self) }
    }

    /// No effect will come any more, because the machine has failed.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        for shelf in &self.open {
            shelf.lock().unwrap_or_else(PoisonError::into_inner).values().for_each(|mailbox| mailbox.task.wake());
        }
    }

    /// Puts an effect into the mailbox of a request. Drops the effect if the request no longer exists.
    pub(crate) fn deliver(&self, request: RequestId, effect: E) {
        let mailbox = self.shelf(request).get(&request).cloned();
        if let Some(mailbox) = mailbox {
            let mut effects = mailbox.effects();
            assert!(effects.len() < MOST_EFFECTS, "a request has few effects at a time");
            effects.push_back(effect);
            drop(effects);
            wake(&mailbox.task);
        }
    }
}

impl<E> Waiting<E> {
    fn effects(&self) -> MutexGuard<'_, VecDeque<E>> {
        self.effects.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<E> Mailbox<E> {
    /// The request that this mailbox belongs to.
    pub(crate) const fn request(&self) -> RequestId {
        self.request
    }

    /// Waits for the next effect.
    ///
    /// # Panics
    /// If the mailboxes are closed. The request then ends as if it had run into the failed assertion itself.
    pub(crate) async fn next(&self) -> E {
        poll_fn(|cx| {
            if let Some(effect) = self.waiting.effects().pop_front() {
                return Poll::Ready(effect);
            }
            self.waiting.task.register(cx.waker());
            if self.all.is_closed.load(Ordering::SeqCst) {
                // Without the panic hook, which has reported the cause already.
                std::panic::resume_unwind(Box::new("the state machine has failed"));
            }
            // Check again: an effect may have arrived before the waker was registered.
            self.waiting.effects().pop_front().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

impl<E> Drop for Mailbox<E> {
    fn drop(&mut self) {
        self.all.shelf(self.request).remove(&self.request);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn effects_reach_the_request_they_are_for() {
        let all = Mailboxes::new();
        let (first, second) = (all.open(), all.open());
        assert_ne!(first.request(), second.request());
        all.deliver(second.request(), "two");
        all.deliver(first.request(), "one");
        assert_eq!(smol::block_on(first.next()), "one");
        assert_eq!(smol::block_on(second.next()), "two");
    }

    #[test]
    fn a_task_is_woken_only_after_the_work_that_delivers_to_it() {
        let (all, executor) = (Mailboxes::new(), smol::Executor::new());
        let mailbox = all.open();
        let request = mailbox.request();
        let task = executor.spawn(async move { mailbox.next().await });
        assert!(executor.try_tick());
        let ran_early = wake_afterwards(|| {
            all.deliver(request, "one");
            executor.try_tick()
        });
        assert!(!ran_early && executor.try_tick() && task.is_finished());
    }

    #[test]
    fn effects_for_a_request_that_is_gone_are_lost() {
        let all = Mailboxes::new();
        let gone = all.open().request();
        all.deliver(gone, "nobody reads this");
        assert!(all.shelf(gone).is_empty());
    }
}
