//! Uses the simulator to judge modified source code: runs every scenario and the first seeds until a rule does not
//! hold.
//!
//! `LODE_JUDGE_SEEDS` sets the number of seeds; `sim/mutants.md` explains its use.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::num::NonZeroUsize;

use lode_sim::base::trace::Keep;
use lode_sim::history::Violation;
use lode_sim::run::Run;
use lode_sim::scenario::{self, play};
use lode_sim::small::mirror;
use lode_sim::swarm::Swarm;
use lode_sim::{draw, run};

/// Default number of seeds. `tests/run simulator` continues from here with the much faster release build.
const SEEDS: u64 = 20;

/// From this seed on, every run has an undo window or event targets.
const FIRST_UNDO_SEED: u64 = 2_000_000_000_000;

fn seeds() -> u64 {
    std::env::var("LODE_JUDGE_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap())
}

#[test]
fn every_scenario_holds() {
    let scenario = |number: u64| &scenario::ALL[usize::try_from(number).unwrap()];
    let name = |number| format!("--scenario {}", scenario(number).name);
    assert_all_hold(scenario::ALL.len() as u64, name, |number| play(scenario(number), Keep::Nothing));
}

#[test]
fn the_first_seeds_hold() {
    assert_seeds_hold(0, seeds());
}

#[test]
fn the_first_seeds_with_undo_hold() {
    // These runs take longer than the others.
    assert_seeds_hold(FIRST_UNDO_SEED, seeds() / 10);
}

#[test]
fn the_first_seeds_of_the_mirror_hold() {
    assert_eq!(mirror::SIMULATION.run(1, seeds()).failure, None);
}

#[track_caller]
fn assert_seeds_hold(first_seed: u64, runs: u64) {
    let arguments = |number| format!("--seed {}", first_seed + number);
    assert_all_hold(runs, arguments, |number| run::run(&draw::from_seed(first_seed + number), Keep::Nothing));
}

/// Calls `run` with each number below `runs`, on all cores, until a run violates a rule. `arguments` returns the
/// arguments with which `lode-sim` repeats a run.
#[track_caller]
fn assert_all_hold(runs: u64, arguments: impl Fn(u64) -> String, run: impl Fn(u64) -> Run + Sync) {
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
