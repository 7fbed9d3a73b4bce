//! A whole cluster in virtual time. The bytes are a plan: the nodes and their settings, what clients do, and which
//! faults occur. Everything that the simulator checks must hold for every plan.
//!
//! Fewer bytes mean fewer faults and operations, so libFuzzer reduces a failure to the smallest plan that it can find.
//! The plan is printed as JSON. View it with `lode-sim --replay`, and shrink it further with `--shrink`.

use lode_sim::assertion::guarded;
use lode_sim::base::trace::Keep;
use lode_sim::draw::from_bytes;
use lode_sim::history::Violation;
use lode_sim::plan::Plan;
use lode_sim::plan::validate::validate;
use lode_sim::run::run;

/// See the module documentation.
pub fn simulated_cluster(data: &[u8]) {
    let plan = from_bytes(data);
    if let Err(contradiction) = validate(&plan) {
        panic!("a plan was drawn that cannot be run: {contradiction}\n{}", json(&plan));
    }
    // A panic of the simulator itself must also print the plan, because it is useless without it.
    let violations = guarded(Keep::Nothing, || run(&plan, Keep::Nothing)).violations;
    assert!(violations.is_empty(), "{}the plan:\n{}", told(&violations), json(&plan));
}

fn told(violations: &[Violation]) -> String {
    let line = |violation: &Violation| {
        let Violation { at, checker, node, text } = violation;
        format!("{checker}: at {at:?} on {node}: {text}\n")
    };
    violations.iter().map(line).collect()
}

fn json(plan: &Plan) -> String {
    serde_json::to_string(plan).expect("a plan is a tree of numbers and names")
}
