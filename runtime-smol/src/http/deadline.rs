//! Cheap time limits on waiting for a peer. An operation that completes at once never touches a timer. The timer of an
//! earlier operation on the same connection is reused, and only moved when it fires.
//!
//! These are no `async fn`, whose future would hold the operation twice and copy it.

use std::future::Future;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use smol::future::or;

use crate::base::workers::Alarm;

/// The time limit passed before the operation completed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the time limit passed")]
pub struct Elapsed;

/// The timer of one connection, shared by all its operations, which run one after the other. The timer is only moved
/// when it fires, or if it would fire too late.
#[derive(Debug)]
pub struct Deadline {
    timer: Alarm,
    fires_at: Option<Instant>,
}

impl Deadline {
    /// Creates a timer that is not set.
    #[must_use]
    pub fn new() -> Self {
        Self { timer: Alarm::default(), fires_at: None }
    }

    /// Runs `operation` for at most `limit`, counted from its first poll. When the time is over, the operation is
    /// polled once more. This gives IO a last chance that could make progress but was not reported as ready.
    ///
    /// # Errors
    /// [`Elapsed`] if the operation has not completed in time. It is then dropped.
    pub fn within<F: Future>(
        &mut self,
        limit: Duration,
        operation: F,
    ) -> impl Future<Output = Result<F::Output, Elapsed>> {
        or(operation.map(Ok), self.after(limit))
    }

    /// Runs `operation` until `end` at the latest.
    ///
    /// # Errors
    /// [`Elapsed`] if the operation has not completed in time. It is then dropped.
    pub fn until<F: Future>(&mut self, end: Instant, operation: F) -> impl Future<Output = Result<F::Output, Elapsed>> {
        or(operation.map(Ok), std::future::poll_fn(move |cx| self.poll_until(cx, end).map(Err)))
    }

    /// Reads the clock only when there really is something to wait for.
    async fn after<T>(&mut self, limit: Duration) -> Result<T, Elapsed> {
        let end = Instant::now().checked_add(limit);
        std::future::poll_fn(|cx| end.map_or(Poll::Pending, |end| self.poll_until(cx, end).map(Err))).await
    }

    fn poll_until(&mut self, cx: &mut Context<'_>, end: Instant) -> Poll<Elapsed> {
        loop {
            if self.fires_at.is_none_or(|fires_at| fires_at > end) {
                self.timer.set(end, cx);
                self.fires_at = Some(end);
            }
            let Poll::Ready(_) = self.timer.poll(cx) else { return Poll::Pending };
            self.fires_at = None;
            if Instant::now() >= end {
                return Poll::Ready(Elapsed);
            }
        }
    }
}

impl Default for Deadline {
    fn default() -> Self {
        Self::new()
    }
}

/// Runs `operation` for at most `limit` with its own timer. For single operations, such as connecting.
///
/// # Errors
/// [`Elapsed`] if the operation has not completed in time. It is then dropped.
pub fn within<F: Future>(limit: Duration, operation: F) -> impl Future<Output = Result<F::Output, Elapsed>> {
    or(operation.map(Ok), async move { Deadline::new().after(limit).await })
}

#[cfg(test)]
mod tests {
    use async_io::Timer;

    use super::*;

    const LONG: Duration = Duration::from_secs(3600);
    const SHORT: Duration = Duration::from_millis(20);

    #[test]
    fn what_is_ready_at_once_sets_no_timer() {
        let mut deadline = Deadline::new();
        assert_eq!(smol::block_on(deadline.within(Duration::ZERO, async { 7 })), Ok(7));
        assert_eq!(deadline.fires_at, None);
    }

    #[test]
    fn what_takes_too_long_is_cut_off_however_the_timer_stood() {
        smol::block_on(async {
            let mut deadline = Deadline::new();
            for limit in [LONG, SHORT] {
                // The first round leaves the timer set far too late for the second.
                let started = Instant::now();
                let operation = async {
                    if limit == LONG {
                        Timer::after(SHORT).await;
                    } else {
                        std::future::pending::<()>().await;
                    }
                };
                assert_eq!(deadline.within(limit, operation).await.is_ok(), limit == LONG);
                assert!(started.elapsed() >= SHORT && started.elapsed() < LONG / 60);
            }
        });
    }

    #[test]
    fn a_timer_set_early_does_not_cut_a_later_operation_short() {
        smol::block_on(async {
            let mut deadline = Deadline::new();
            let quick = deadline.within(SHORT, smol::future::yield_now());
            assert_eq!(quick.await, Ok(()));
            let slow = deadline.within(LONG, Timer::after(SHORT * 3));
            assert!(slow.await.is_ok());
        });
    }

    #[test]
    fn a_limit_beyond_the_clock_is_no_limit() {
        assert!(smol::block_on(within(Duration::MAX, Timer::after(SHORT))).is_ok());
    }
}
