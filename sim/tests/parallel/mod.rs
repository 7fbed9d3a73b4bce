//! Spreads the runs of one test over all cores.

use std::num::NonZeroUsize;

use lode_sim::history::Violation;
use lode_sim::run::Run;
use lode_sim::swarm::Swarm;

/// Calls `run` with each number below `runs`, until a run violates a rule. `arguments` returns the arguments with which
/// `lode-sim` repeats a run.
#[track_caller]
pub(crate) fn assert_all_hold(runs: u64, arguments: impl Fn(u64) -> String, run: impl Fn(u64) -> Run + Sync) {
    let threads = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let swarm = Swarm { first_seed: 0, runs, threads, collect: false };
    let report = swarm.run(&run, &mut |_| {});

    let mut message = String::new();
    for failure in &report.failures {
        message += &format!("this fails: cargo run --release -p lode-sim -- {}\n", arguments(failure.seed));
        for Violation { at, checker, node, text } in &failure.violations {
            message += &format!("{checker}: at {at:?} on {node}: {text}\n");
        }
    }
    assert!(report.failures.is_empty(), "{message}");
    assert_eq!(report.totals.runs, runs);
}
