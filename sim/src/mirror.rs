//! Simulates one `lode server` whose catalog is mirrored. The decisions are those of [`lode_core::catalog::mirror`]; the disks
//! and the driver are models. A run needs no plan and no cluster, so it takes only a seed.
//!
//! This floor may use those up to `assertion`.
//!
//! | file          | content                                                                 |
//! |---------------|-------------------------------------------------------------------------|
//! | `machine.rs`  | the devices, and what is durable on them                                |
//! | `world.rs`    | the state of a run                                                      |
//! | `driver.rs`   | what the runtime does: starts, writes, and the effects of `Membership`  |
//! | `faults.rs`   | the first phase: random steps, faults and an operator                   |
//! | `ending.rs`   | the second phase: the faults end, and the mirror must become complete   |
//! | `check.rs`    | the rules for each epoch and for each possible start                    |
//! | `coverage.rs` | the situations that many runs must reach                                |

mod check;
mod coverage;
mod driver;
mod ending;
mod faults;
mod machine;
mod world;

use serde::Serialize;

pub use self::coverage::Coverage;
pub use self::world::Violation;
use self::world::World;
use crate::assertion;

/// With at least this many runs, each situation must have been reached.
pub const RUNS_THAT_REACH_ALL: u64 = 2000;

/// What some runs have found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    pub runs: u64,
    /// The first run that has violated a rule. No seed after it was run.
    pub failure: Option<FailedRun>,
    pub coverage: Coverage,
    /// The situations that no run has reached, although there were enough runs.
    pub missed: Vec<&'static str>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FailedRun {
    pub seed: u64,
    pub violation: Violation,
}

impl Report {
    #[must_use]
    pub const fn has_failed(&self) -> bool {
        self.failure.is_some() || !self.missed.is_empty()
    }
}

/// Runs so many seeds, until one fails.
#[must_use]
pub fn run(first_seed: u64, runs: u64) -> Report {
    let mut report = Report::default();
    for seed in (0..runs).map(|offset| first_seed.wrapping_add(offset)) {
        let mut world = World::new(seed);
        let outcome = play(&mut world);
        report.runs += 1;
        report.coverage.add(&world.coverage);
        if let Err(violation) = outcome {
            report.failure = Some(FailedRun { seed, violation });
            return report;
        }
    }
    if runs >= RUNS_THAT_REACH_ALL {
        report.missed = report.coverage.missed();
    }
    report
}

/// The run of this seed, with a line for each event.
#[must_use]
pub fn trace(seed: u64) -> String {
    let mut world = World::new(seed);
    world.trace = Some(String::new());
    let _reported_by_run = play(&mut world);
    world.trace.unwrap_or_default()
}

fn play(world: &mut World) -> Result<(), Violation> {
    let outcome = assertion::caught(|| {
        world.run_with_faults()?;
        world.end()
    });
    outcome.unwrap_or_else(|panic| Err(Violation { checker: assertion::CHECKER, text: panic.to_string() }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_seeds_keep_the_rules_and_reach_every_situation() {
        let report = run(1, 300);
        assert_eq!(report.failure, None);
        assert_eq!(report.coverage.missed(), [""; 0]);
    }

    #[test]
    fn a_seed_always_gives_the_same_run() {
        assert_eq!(trace(1), trace(1));
        assert_ne!(trace(1), trace(2));
    }
}
