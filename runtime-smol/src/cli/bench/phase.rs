//! One phase of a run: all clients work at the same time, on the requested number of threads.

use std::cell::RefCell;
use std::io;
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use super::store::Store;
use super::tally::{Clock, Tally};
use super::work::Work;
use super::{client, reactor};

/// How often the progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// What the clients do in a phase, and how many there are.
#[derive(Debug)]
pub(super) struct Phase<'a> {
    pub(super) store: &'a Store,
    pub(super) work: Work<'a>,
    pub(super) clients: NonZeroUsize,
    pub(super) threads: NonZeroUsize,
    /// The longest time without any byte moving.
    pub(super) timeout: Duration,
    /// Whether to compare what is read with what was stored.
    pub(super) verify: bool,
    /// Whether a client stops at its first failure. The other clients go on.
    pub(super) client_stops_at_failure: bool,
    pub(super) clock: Clock,
    /// The number of finished requests.
    pub(super) done: AtomicU64,
}

impl Phase<'_> {
    /// Runs the phase. Calls `on_progress` regularly with the number of finished requests.
    ///
    /// # Errors
    /// If a thread or its epoll instance cannot be created.
    pub(super) fn run(&self, mut on_progress: impl FnMut(u64)) -> io::Result<Tally> {
        let mut total = Tally::new(self.clock);
        let (sender, receiver) = channel();
        thread::scope(|scope| {
            for number in 0..self.threads.get() {
                let sender = sender.clone();
                let name = format!("lode-bench-{number}");
                thread::Builder::new().name(name).spawn_scoped(scope, move || sender.send(self.run_thread(number)))?;
            }
            // Without this sender, the channel disconnects when the last thread has finished.
            drop(sender);
            loop {
                match receiver.recv_timeout(PROGRESS_INTERVAL) {
                    Ok(tally) => total.add(tally?),
                    Err(RecvTimeoutError::Timeout) => on_progress(self.done.load(Ordering::Relaxed)),
                    Err(RecvTimeoutError::Disconnected) => return Ok(total),
                }
            }
        })
    }

    /// Runs one thread with its share of the clients.
    fn run_thread(&self, number: usize) -> io::Result<Tally> {
        // Adding the thread's number spreads the remainder, so that the shares add up to the number of clients.
        let share = (self.clients.get() + number) / self.threads;
        let tally = RefCell::new(Tally::new(self.clock));
        reactor::run(share, self.timeout, |handle| client::run(self, handle, &tally))?;
        let mut tally = tally.into_inner();
        let cpu = clock_gettime(ClockId::ThreadCPUTime);
        tally.cpu = Duration::try_from(cpu).unwrap_or_default();
        Ok(tally)
    }
}
