//! The functions that the command line calls. Tests replace them with a fake simulator.

use lode_sim::base::trace::{Keep, Record};
use lode_sim::history::Violation;
use lode_sim::plan::{Demands, Plan};
use lode_sim::run::Run;
use lode_sim::scenario::{self, Scenario};

/// The functions that the command line calls.
#[derive(Debug, Clone, Copy)]
pub(super) struct Simulator {
    /// Draws the plan of a seed.
    pub(super) draw: fn(u64) -> Plan,
    /// Checks whether a plan can be run; the error is the reason why not.
    pub(super) validate: fn(&Plan) -> Result<(), String>,
    pub(super) run: fn(&Plan, Keep) -> Run,
    /// Renders a page with a picture of a run.
    pub(super) html: fn(&str, &Plan, &[Record], &[Violation]) -> String,
    /// Returns all scenarios.
    pub(super) scenarios: fn() -> Vec<Scenario>,
    /// The demands for all runs. They override those of the plans.
    pub(super) demands: Option<Demands>,
}

impl Simulator {
    /// The plan of a seed, with the demands applied.
    pub(super) fn drawn(&self, seed: u64) -> Plan {
        self.demanding((self.draw)(seed))
    }

    /// The same plan, with the demands applied.
    pub(super) fn demanding(&self, plan: Plan) -> Plan {
        Plan { demands: self.demands.unwrap_or(plan.demands), ..plan }
    }
}

pub(super) const REAL: Simulator = Simulator {
    draw: lode_sim::draw::from_seed,
    validate: |plan| lode_sim::plan::validate::validate(plan).map_err(|error| error.to_string()),
    run: lode_sim::run::run,
    html: lode_sim::picture::html,
    scenarios: || scenario::ALL.to_vec(),
    demands: None,
};
