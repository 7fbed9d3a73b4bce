//! Lets another task end the current request of a connection, or close the connection while it is idle.
//!
//! | state | event | next state |
//! |---|---|---|
//! | idle: no request has a place | a request gets one | serving |
//! | idle | the connection must make room | closed: its task is dropped |
//! | serving | the request must end | interrupted: reading and writing its bodies fails |
//! | serving, interrupted | the request has ended | idle |
//!
//! An interrupted request is not dropped. It ends as if its client had gone, so a write that has all of its body is still
//! completed and answered, and no client is told that something failed which was done.

use std::future::poll_fn;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll};

use futures::FutureExt as _;
use futures::task::AtomicWaker;

use crate::http::body::BodyError;

const IDLE: u8 = 0;
const SERVING: u8 = 1;
const DISPLACED: u8 = 2;
const REVOKED: u8 = 3;
const CLOSED: u8 = 4;

/// Why a request must end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// Another client gets its place.
    Displaced,
    /// Its key was disabled or deleted.
    Revoked,
}

impl From<Cause> for BodyError {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Displaced => Self::Displaced,
            Cause::Revoked => Self::Revoked,
        }
    }
}

/// The state of one connection, as other tasks see it.
#[derive(Debug, Default)]
pub(crate) struct Interrupt {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Interrupt {
    /// A request wants to begin its work. Returns false if the connection was closed a moment ago.
    pub(crate) fn begin(&self) -> bool {
        self.change(IDLE, SERVING)
    }

    /// The request that has begun is over. Nobody may interrupt it from now on, because that could hit the next one.
    pub(crate) fn end(&self) {
        self.state.store(IDLE, Ordering::SeqCst);
    }

    /// Interrupts the request. Returns false if that has happened before.
    pub(crate) fn raise(&self, cause: Cause) -> bool {
        let next = match cause {
            Cause::Displaced => DISPLACED,
            Cause::Revoked => REVOKED,
        };
        self.change_and_wake(SERVING, next)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.state.load(Ordering::SeqCst) == IDLE
    }

    /// Closes the connection if it is idle. Returns whether it was.
    pub(super) fn close(&self) -> bool {
        self.change_and_wake(IDLE, CLOSED)
    }

    /// Why the request was interrupted, if it was.
    pub(super) fn cause(&self) -> Option<Cause> {
        match self.state.load(Ordering::SeqCst) {
            DISPLACED => Some(Cause::Displaced),
            REVOKED => Some(Cause::Revoked),
            _ => None,
        }
    }

    /// Runs `io`, unless it has to wait while the request is interrupted.
    pub(super) fn unless_raised<T>(&self, io: impl Future<Output = T>) -> impl Future<Output = Result<T, Cause>> {
        let raised = poll_fn(|cx| {
            self.task.register(cx.waker());
            self.cause().map_or(Poll::Pending, |cause| Poll::Ready(Err(cause)))
        });
        smol::future::or(io.map(Ok), raised)
    }

    /// Whether the connection is closed. If not, the task is woken when it is.
    pub(super) fn poll_closed(&self, cx: &Context<'_>) -> Poll<()> {
        self.task.register(cx.waker());
        if self.state.load(Ordering::SeqCst) == CLOSED { Poll::Ready(()) } else { Poll::Pending }
    }

    fn change(&self, from: u8, to: u8) -> bool {
        self.state.compare_exchange(from, to, Ordering::SeqCst, Ordering::SeqCst).is_ok()
    }

    fn change_and_wake(&self, from: u8, to: u8) -> bool {
        let has_changed = self.change(from, to);
        if has_changed {
            self.task.wake();
        }
        has_changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupt_ends_only_waiting_and_only_one_request() {
        let interrupt = Interrupt::default();
        let wait = || interrupt.unless_raised(std::future::pending::<()>()).now_or_never();
        assert!(!interrupt.raise(Cause::Revoked) && interrupt.begin());
        assert_eq!(wait(), None);
        assert!(interrupt.raise(Cause::Displaced) && !interrupt.raise(Cause::Revoked));
        assert_eq!(wait(), Some(Err(Cause::Displaced)));
        assert_eq!(interrupt.unless_raised(async { 7 }).now_or_never(), Some(Ok(7)));
        interrupt.end();
        assert!(interrupt.begin());
        assert_eq!(wait(), None);
    }

    #[test]
    fn a_connection_either_serves_or_is_closed() {
        let interrupt = Interrupt::default();
        assert!(interrupt.begin() && !interrupt.close());
        interrupt.end();
        assert!(interrupt.close() && !interrupt.begin());
    }
}
