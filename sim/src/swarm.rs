//! Runs many seeds on all cores.
//!
//! This floor may use those up to `shrink`.
//!
//! The seeds that are run, the counts and the reported failure depend only on the seeds, not on the number of threads
//! or on which run ends first. For this, runs are counted in the order of their seeds (`ledger`), and nothing after the
//! first failure is counted.

mod ledger;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::num::NonZeroUsize;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use self::ledger::Ledger;
use crate::assertion::guarded;
use crate::base::coverage::Coverage;
use crate::base::trace::Keep;
use crate::history::Violation;
use crate::history::outcome::Run;

/// The seeds to run, and the options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Swarm {
    pub first_seed: u64,
    /// Number of consecutive seeds.
    pub runs: u64,
    pub threads: NonZeroUsize,
    /// Whether to continue after a failure.
    pub collect: bool,
}

/// The result of a swarm.
#[derive(Debug, Clone, Default)]
pub struct Report {
    /// The amount of work.
    pub totals: Totals,
    /// The combined coverage of all runs.
    pub coverage: Coverage,
    /// The runs that failed, ordered by seed; at most [`FAILURES_KEPT`].
    pub failures: Vec<Failure>,
    /// For each checker, the number of runs that it failed.
    pub checkers: BTreeMap<&'static str, Tally>,
}

/// The amount of work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    pub runs: u64,
    /// Number of runs with a violation.
    pub failed_runs: u64,
    /// Number of calls to state machines.
    pub steps: u64,
    /// Virtual time of all runs together.
    pub simulated: Duration,
    /// Real time of the swarm.
    pub wall: Duration,
}

/// A run that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub seed: u64,
    /// The rules that did not hold; at least one.
    pub violations: Vec<Violation>,
}

/// The runs that a checker has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tally {
    pub runs: u64,
    /// The lowest seed among them.
    pub first_seed: u64,
}

/// The progress of a swarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// The runs that were counted so far.
    pub totals: Totals,
    /// The seed that has been running for the longest time, and that time.
    pub longest: Option<(u64, Duration)>,
}

/// Maximum number of failed runs that a report keeps with their violations. The others are only counted.
pub const FAILURES_KEPT: usize = 1000;

/// Interval between progress reports.
const PROGRESS_EVERY: Duration = Duration::from_millis(100);

impl Swarm {
    /// Runs the seeds. A run that panics counts as failed. `progress` is called on the caller's thread.
    pub fn run(&self, run: &(dyn Fn(u64) -> Run + Sync), progress: &mut dyn FnMut(&Progress)) -> Report {
        let began = Instant::now();
        let ledger = Mutex::new(Ledger::new(*self));
        thread::scope(|scope| {
            // Nothing is ever sent on this channel. It closes when the last thread has ended for any reason.
            let (working, all_done) = mpsc::channel::<Infallible>();
            for _ in 0..self.useful_threads() {
                let (working, ledger) = (working.clone(), &ledger);
                scope.spawn(move || {
                    work(ledger, run);
                    drop(working);
                });
            }
            drop(working);
            while all_done.recv_timeout(PROGRESS_EVERY) == Err(RecvTimeoutError::Timeout) {
                let told = locked(&ledger).progress(began);
                progress(&told);
            }
        });
        let mut report = ledger.into_inner().unwrap_or_else(PoisonError::into_inner).into_report();
        report.totals.wall = began.elapsed();
        report
    }

    fn useful_threads(&self) -> usize {
        usize::try_from(self.runs).unwrap_or(usize::MAX).clamp(1, self.threads.get())
    }
}

fn work(ledger: &Mutex<Ledger>, run: &(dyn Fn(u64) -> Run + Sync)) {
    let mut next = locked(ledger).hand_out();
    while let Some(ticket) = next {
        let done = guarded(Keep::Nothing, || run(ticket.seed));
        let mut ledger = locked(ledger);
        ledger.enter(&ticket, done);
        next = ledger.hand_out();
    }
}

/// No run happens while the lock is held, so a panic cannot leave the ledger in an inconsistent state, and we can
/// ignore poisoning.
fn locked(ledger: &Mutex<Ledger>) -> MutexGuard<'_, Ledger> {
    ledger.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
