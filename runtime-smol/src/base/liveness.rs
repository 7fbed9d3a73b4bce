//! What happens after a failed assertion, or any other panic.
//!
//! | where it happens | what is lost | a server of the library | after [`exit_on_failure`] |
//! |---|---|---|---|
//! | in the task of a client's connection | this request | answers 500 and goes on | the same |
//! | in a server's state machine, or one of its background tasks | the server | has [failed](Liveness) | the process exits |
//! | in another thread, such as that of a catalog or of segments | the work of this thread | refuses what needs it | the process exits |
//!
//! A connection is an exception so that no client can stop a server with a request that hits a bug in a parser.

use std::any::Any;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::cell::Cell;
use std::future::{pending, poll_fn};
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::{process, thread};

use futures::FutureExt as _;

use crate::base::shutdown::{Shutdown, ShutdownTrigger};

/// The exit status of [`exit_on_failure`]. It is `EX_SOFTWARE` of `sysexits.h`.
pub const EXIT_STATUS: u8 = 70;

/// Tells whether a server still works. Clones tell of the same server.
///
/// A server that has failed an assertion cannot trust its state, and never recovers. It changes nothing any more, and
/// answers `/healthz` and `/readyz` with 503 until its shutdown is requested. Do that, and build a new one.
#[derive(Debug, Clone)]
pub struct Liveness(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    failure: OnceLock<String>,
    trigger: ShutdownTrigger,
    signal: Shutdown,
}

thread_local! {
    /// Whether a panic at this moment would cost only the connection of one client.
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

impl Liveness {
    pub(crate) fn new() -> Self {
        let (trigger, signal) = Shutdown::new();
        Self(Arc::new(Shared { failure: OnceLock::new(), trigger, signal }))
    }

    /// The message of the first failed assertion. `None` as long as the server works.
    #[must_use]
    pub fn failure(&self) -> Option<&str> {
        self.0.failure.get().map(String::as_str)
    }

    /// Waits until the server has failed, and returns the message.
    pub async fn failed(&self) -> &str {
        self.0.signal.requested().await;
        self.failure().unwrap_or_default()
    }

    /// Does work that the server cannot do without. If it panics, the server has failed.
    pub(crate) fn attempt<T>(&self, work: impl FnOnce() -> T) -> thread::Result<T> {
        let _scope = Scope::enter(false);
        panic::catch_unwind(AssertUnwindSafe(work)).inspect_err(|panic| self.fail(&**panic))
    }

    /// Like [`Liveness::attempt`], for a task.
    pub(crate) fn task<F: Future>(&self, task: F) -> impl Future<Output = thread::Result<F::Output>> + use<F> {
        let liveness = self.clone();
        AssertUnwindSafe(task).catch_unwind().map(move |ended| ended.inspect_err(|panic| liveness.fail(&**panic)))
    }

    /// Runs endless work of the server until the server has failed, by this work or by other. Never returns.
    pub(crate) fn while_alive(&self, work: impl Future<Output = ()>) -> impl Future<Output = ()> {
        // Boxed, because such work is large, and each future around it would be moved over the stack with it.
        let work = self.task(Box::pin(work));
        smol::future::or(self.failed().map(drop), work.map(drop)).then(|()| pending())
    }

    fn fail(&self, panic: &(dyn Any + Send)) {
        let message = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref().copied());
        let reason = message.unwrap_or("a panic without a message");
        if self.0.failure.set(reason.to_owned()).is_ok() {
            tracing::error!(reason, "this server has stopped working after a failed assertion: restart it");
        }
        self.0.trigger.request();
    }
}

/// Makes this process log the reason and exit with [`EXIT_STATUS`] at a panic in any of its threads, except in the task of a
/// client's connection. This is for programs whose supervisor restarts them; the library never calls it. It replaces the
/// panic hook. If `tracing` does not log errors, the earlier hook reports the panic.
///
/// Nothing is cleaned up first: what a server has acknowledged survives a crash, and its state may be wrong by now.
pub fn exit_on_failure() {
    let earlier = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if tracing::enabled!(tracing::Level::ERROR) {
            let (reason, at) = (panic.payload_as_str(), panic.location().map(ToString::to_string));
            let backtrace = Some(Backtrace::capture()).filter(|trace| trace.status() == BacktraceStatus::Captured);
            let backtrace = backtrace.map(tracing::field::display);
            let thread = thread::current().name().map(str::to_owned);
            tracing::error!(reason, at, thread, backtrace, "an assertion has failed; this is a bug, please report it");
        } else {
            earlier(panic);
        }
        if !IS_CONTAINED.get() {
            tracing::error!(status = EXIT_STATUS, "this process cannot continue and is exiting: start it again");
            process::exit(EXIT_STATUS.into());
        }
    }));
}

/// Runs the task of a client's connection.
pub(crate) fn contained<F: Future>(mut task: Pin<Box<F>>) -> impl Future<Output = F::Output> {
    poll_fn(move |cx| {
        let _scope = Scope::enter(true);
        task.as_mut().poll(cx)
    })
}

/// Sets [`IS_CONTAINED`] until it is dropped.
struct Scope {
    was_contained: bool,
}

impl Scope {
    fn enter(is_contained: bool) -> Self {
        Self { was_contained: IS_CONTAINED.replace(is_contained) }
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        IS_CONTAINED.set(self.was_contained);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Tells the child process of the test where to panic.
    const PLACE: &str = "LODE_TEST_PANIC_IN";

    fn fail() {
        panic!("two is not three");
    }

    fn panic_in(place: &str) {
        tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).init();
        exit_on_failure();
        let in_connection = |work: &dyn Fn()| {
            let task = AssertUnwindSafe(contained(Box::pin(async { work() })));
            drop(smol::block_on(task.catch_unwind()));
        };
        match place {
            "connection" => in_connection(&fail),
            "machine" => in_connection(&|| drop(Liveness::new().attempt(fail))),
            "thread" => drop(thread::spawn(fail).join()),
            "task" => {
                in_connection(&|| ());
                let executor = smol::Executor::new();
                executor.spawn(async { fail() }).detach();
                assert!(executor.try_tick());
            }
            _ => unreachable!("{place}"),
        }
    }

    #[test]
    fn the_process_exits_unless_only_a_connection_is_lost() {
        if let Ok(place) = std::env::var(PLACE) {
            return panic_in(&place);
        }
        for (place, status) in [("connection", 0), ("machine", 70), ("thread", 70), ("task", 70)] {
            let name = "base::liveness::tests::the_process_exits_unless_only_a_connection_is_lost";
            let mut child = Command::new(std::env::current_exe().unwrap());
            let output = child.args(["--exact", name, "--nocapture"]).env(PLACE, place).output().unwrap();
            let log = String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.code(), Some(status), "{place}: {log}");
            assert!(log.contains("two is not three") && log.contains("liveness.rs:"), "{place}: {log}");
            assert_eq!(log.contains("start it again"), status != 0, "{place}: {log}");
        }
    }

    #[test]
    fn the_first_failure_is_told() {
        let liveness = Liveness::new();
        assert_eq!(liveness.attempt(|| 7).ok(), Some(7));
        assert_eq!((liveness.failure(), liveness.failed().now_or_never()), (None, None));
        assert!(smol::block_on(liveness.task(async { fail() })).is_err());
        assert!(liveness.attempt(|| assert_eq!(liveness.failure(), None)).is_err());
        assert_eq!(liveness.failed().now_or_never(), Some("two is not three"));
    }
}
