//! Timers that need no system call on a worker's thread: the thread checks them whenever it waits for its sockets.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use async_io::Timer;

use super::reactor::Reactor;
use super::worker_reactor_here;

/// Wakes a task at a given time. Only one task may use it at a time.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    state: State,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Unset,
    /// Set on a worker's thread. `number` identifies the alarm in the reactor.
    Worker { reactor: Arc<Reactor>, at: Instant, number: u64 },
    /// Set on another thread.
    Elsewhere(Timer),
}

impl Alarm {
    /// Sets the time to wait for. This replaces any earlier time.
    pub(crate) fn set(&mut self, at: Instant, cx: &Context<'_>) {
        self.unset();
        self.state = match worker_reactor_here() {
            Some(reactor) => {
                let number = reactor.set_alarm(at, cx.waker());
                State::Worker { reactor, at, number }
            }
            None => State::Elsewhere(Timer::at(at)),
        };
    }

    /// Returns `Ready` once, when the time has come.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let has_come = match &mut self.state {
            State::Unset => false,
            State::Worker { reactor, at, number } => !reactor.keep_alarm(*at, *number, cx.waker()),
            State::Elsewhere(timer) => Pin::new(timer).poll(cx).is_ready(),
        };
        if has_come {
            self.state = State::Unset;
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    fn unset(&mut self) {
        if let State::Worker { reactor, at, number } = &self.state {
            reactor.remove_alarm(*at, *number);
        }
        self.state = State::Unset;
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        self.unset();
    }
}
