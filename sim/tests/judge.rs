//! Uses the simulator to judge modified source code: runs every scenario and the first seeds until a rule does not
//! hold.
//!
//! `LODE_JUDGE_SEEDS` sets the number of seeds; `sim/mutants.md` explains its use.

mod parallel;

use lode_sim::base::trace::Keep;
use lode_sim::scenario::{self, play};
use lode_sim::{draw, run};

use self::parallel::assert_all_hold;

/// Default number of seeds. `tests/run simulator` continues from here with the much faster release build.
const SEEDS: u64 = 20;

#[test]
fn every_scenario_holds() {
    let scenario = |number: u64| &scenario::ALL[usize::try_from(number).unwrap()];
    let name = |number| format!("--scenario {}", scenario(number).name);
    assert_all_hold(scenario::ALL.len() as u64, name, |number| play(scenario(number), Keep::Nothing));
}

#[test]
fn the_first_seeds_hold() {
    let runs = std::env::var("LODE_JUDGE_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    assert_all_hold(runs, |seed| format!("--seed {seed}"), |seed| run::run(&draw::from_seed(seed), Keep::Nothing));
}
