//! Runs a plan and returns the result.
//!
//! This floor may use those up to `world`.

use crate::base::trace::Keep;
pub use crate::history::outcome::{Flow, Run, Traffic};
use crate::plan::Plan;
use crate::world::World;

/// Runs the plan from its beginning until the cluster must have recovered. The same plan gives the same run, bit for
/// bit. The plan must be [valid](crate::plan::validate::validate).
///
/// # Panics
/// If an assertion in a state machine fails.
#[must_use]
pub fn run(plan: &Plan, keep: Keep) -> Run {
    World::new(plan, keep).run()
}
