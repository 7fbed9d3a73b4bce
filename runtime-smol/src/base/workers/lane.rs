//! Large bodies are moved on separate threads, so that no small request ever waits for one.
//!
//! A connection is served on the thread for small requests. When it has to move a large body, its whole task continues
//! on the other thread of the worker, and returns for the next request. The sockets follow automatically
//! ([`Socket`](super::Socket)).

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;

use smol::Executor;

use super::{HERE, Lane, Workers, is_near};

/// Whether the current task of this thread can change lanes, and whether it has asked to.
enum Ticket {
    None,
    Valid,
    /// Contains where the task continues.
    Used(Arc<Executor<'static>>),
}

thread_local! {
    static TICKET: Cell<Ticket> = const { Cell::new(Ticket::None) };
}

/// Continues the current task in this lane. Does nothing if the task was not started with [`spawn`].
pub(crate) async fn go_to(lane: Lane) {
    let other = HERE.with_borrow(|here| {
        here.as_ref().filter(|worker| worker.lane != lane).map(|worker| Arc::clone(&worker.other.executor))
    });
    continue_on(other).await;
}

/// Continues the current task on one of these workers, in the same lane. Does nothing if it is there already, or was not
/// started with [`spawn`].
pub(crate) async fn go_over_to(workers: &Workers) {
    if workers.workers.iter().any(|worker| is_near(&worker.reactor)) {
        return;
    }
    let lane = HERE.with_borrow(|here| here.as_ref().map_or(Lane::Small, |worker| worker.lane));
    continue_on(workers.next().cloned()).await;
    go_to(lane).await;
}

async fn continue_on(mut executor: Option<Arc<Executor<'static>>>) {
    poll_fn(|cx| {
        let Some(executor) = executor.take() else { return Poll::Ready(()) };
        if matches!(TICKET.replace(Ticket::None), Ticket::None) {
            return Poll::Ready(());
        }
        TICKET.set(Ticket::Used(executor));
        // This makes all futures between here and the task poll this one again.
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Runs a task that can change lanes.
pub(crate) fn spawn(executor: &Executor<'static>, task: impl Future<Output = ()> + Send + 'static) {
    ride(executor, Box::pin(task));
}

fn ride(executor: &Executor<'static>, mut task: Pin<Box<dyn Future<Output = ()> + Send>>) {
    let ride = async move {
        let changes = poll_fn(|cx| {
            TICKET.set(Ticket::Valid);
            let polled = task.as_mut().poll(cx);
            match (polled, TICKET.replace(Ticket::None)) {
                (Poll::Ready(()), _) => Poll::Ready(None),
                (Poll::Pending, Ticket::Used(other)) => Poll::Ready(Some(other)),
                (Poll::Pending, Ticket::Valid | Ticket::None) => Poll::Pending,
            }
        });
        if let Some(other) = changes.await {
            ride(&other, task);
        }
    };
    executor.spawn(ride).detach();
}
