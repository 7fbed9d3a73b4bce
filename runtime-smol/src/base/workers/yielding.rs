//! Tasks that move a large body let other tasks go first.
//!
//! A task that has moved enough data in a row waits here, and not in the queue of its executor. Each time a few other
//! tasks have run, one of the waiting tasks gets its turn. So a small request waits for one chunk of one large body at
//! most, however many large bodies are being moved.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Poll, Waker};

use super::executor_here;

thread_local! {
    /// The tasks that wait on this thread, in order.
    static PATIENT: RefCell<VecDeque<Waker>> = const { RefCell::new(VecDeque::new()) };
}

/// Waits until it is this task's turn again.
pub(crate) async fn let_others_go_first() {
    let is_on_worker = executor_here().is_some();
    let mut has_waited = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_waited, true) {
            return Poll::Ready(());
        }
        if is_on_worker {
            PATIENT.with_borrow_mut(|patient| patient.push_back(cx.waker().clone()));
        } else {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    })
    .await;
}

/// Wakes the first task that waits on this thread. That one may have ended or changed lanes since, so the thread itself is kept
/// awake while others wait.
pub(super) fn wake_next(thread: &Waker) {
    let (next, others_wait) = PATIENT.with_borrow_mut(|patient| (patient.pop_front(), !patient.is_empty()));
    next.into_iter().for_each(Waker::wake);
    if others_wait {
        thread.wake_by_ref();
    }
}
