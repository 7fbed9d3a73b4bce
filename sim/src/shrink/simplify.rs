//! Simplifies the entries of a plan, so that it is easier to read.

use lode_core::redundancy::erasure::{Code, Redundancy};

use super::{Search, settings};
use crate::plan::kind::{ALWAYS, Measure};
use crate::plan::{Action, BodyFlaw, Fault, Operation, Plan, Scope};

/// Number of bisection steps between a value that fails and one that does not. More steps would only make the result
/// more exact.
const HALVINGS: u32 = 6;

/// Simplifies everything that does not matter for the failure.
pub(super) fn all(search: &mut Search<'_>) {
    for index in 0..search.best.operations.len() {
        simpler_operation(search, index);
    }
    for index in 0..search.best.faults.len() {
        shorter(search, index);
        weaker(search, index);
    }
    settings::usual(search);
    earlier_calm(search);
}

fn simpler_operation(search: &mut Search<'_>, index: usize) {
    approach(
        search,
        |plan| plan.operations.get(index).map(|operation| (operation.action.body_bytes(), 0)),
        |plan, value| {
            if let Some(Action::Put { size_bytes, .. }) = action(plan, index) {
                *size_bytes = value;
            }
        },
    );
    for simplify in SIMPLER_OPERATION {
        search.attempt(|plan| {
            if let Some(operation) = plan.operations.get_mut(index) {
                simplify(operation);
            }
        });
    }
    for simplify in SIMPLER {
        search.attempt(|plan| {
            if let Some(action) = action(plan, index) {
                simplify(action);
            }
        });
    }
}

fn action(plan: &mut Plan, index: usize) -> Option<&mut Action> {
    plan.operations.get_mut(index).map(|operation| &mut operation.action)
}

/// Changes that may simplify an operation with any action.
const SIMPLER_OPERATION: [fn(&mut Operation); 2] =
    [|operation| operation.only_if = None, |operation| operation.version = None];

/// Changes that may simplify an action.
const SIMPLER: [fn(&mut Action); 7] = [
    |action| {
        if let Action::SetRedundancy { of, .. } = action {
            *of = Scope::Cluster;
        }
    },
    |action| {
        if let Action::SetRedundancy { to: to @ Some(Redundancy::Code(_)), .. } = action {
            *to = Code::new(2, 1).ok().map(Redundancy::Code);
        }
    },
    |action| {
        if let Action::Put { flaw, .. } = action {
            *flaw = BodyFlaw::None;
        }
    },
    |action| {
        if let Action::Put { declared, .. } = action {
            *declared = true;
        }
    },
    |action| {
        if let Action::Get { hangs_up, .. } = action {
            *hangs_up = false;
        }
    },
    |action| {
        if let Action::Get { range, .. } = action {
            *range = None;
        }
    },
    |action| {
        if let Action::Locate { all } = action {
            *all = false;
        }
    },
];

/// Shortens a fault: first it ends earlier, then it begins later, but not after the next fault.
fn shorter(search: &mut Search<'_>, index: usize) {
    let end = |plan: &Plan| {
        let fault = plan.faults.get(index)?;
        Some((fault.until_us, fault.until_us.min(fault.from_us.saturating_add(1))))
    };
    approach(search, end, |plan, until_us| change(plan, index, |fault| fault.until_us = until_us));
    let begin = |plan: &Plan| {
        let fault = plan.faults.get(index)?;
        let next = plan.faults.get(index + 1).map_or(u64::MAX, |next| next.from_us);
        Some((fault.from_us, fault.until_us.saturating_sub(1).min(next).max(fault.from_us)))
    };
    approach(search, begin, |plan, from_us| change(plan, index, |fault| fault.from_us = from_us));
}

/// Makes a fault strike always, or otherwise as rarely as possible. Other strengths become as weak as possible.
fn weaker(search: &mut Search<'_>, index: usize) {
    if let Some(Fault { kind, .. }) = search.best.faults.get(index)
        && kind.kind().measure() == Some(Measure::Permille)
        && (kind.strength() == ALWAYS
            || search.attempt(|plan| change(plan, index, |fault| fault.kind.set_strength(ALWAYS))))
    {
        return;
    }
    let size = |plan: &Plan| {
        let fault = plan.faults.get(index)?;
        Some((u64::try_from(fault.kind.strength().unsigned_abs()).ok()?, 0))
    };
    approach(search, size, |plan, size| change(plan, index, |fault| set_size(fault, size)));
}

/// Sets the size of the strength and keeps its sign.
fn set_size(fault: &mut Fault, size: u64) {
    fault.kind.set_strength(fault.kind.strength().signum() * i128::from(size));
}

fn change(plan: &mut Plan, index: usize, change: impl FnOnce(&mut Fault)) {
    if let Some(fault) = plan.faults.get_mut(index) {
        change(fault);
    }
}

/// Moves the beginning of the calm to the end of the last fault or the beginning of the last operation.
fn earlier_calm(search: &mut Search<'_>) {
    let faults = search.best.faults.iter().map(|fault| fault.until_us);
    let ends = faults.chain(search.best.operations.iter().map(|operation| operation.at_us));
    let earliest_us = ends.max().unwrap_or(0);
    approach(
        search,
        |plan| Some((plan.calm_at_us, earliest_us.min(plan.calm_at_us))),
        |plan, calm_at_us| plan.calm_at_us = calm_at_us,
    );
}

/// Moves a number to its target, or as close to it as the plan still fails. `read` returns the current value and the
/// target.
fn approach(search: &mut Search<'_>, read: impl Fn(&Plan) -> Option<(u64, u64)>, write: impl Fn(&mut Plan, u64)) {
    let Some((mut fails, mut passes)) = read(&search.best) else { return };
    if fails == passes || search.attempt(|plan| write(plan, passes)) {
        return;
    }
    for _ in 0..HALVINGS {
        let between = fails.midpoint(passes);
        if between == fails || between == passes {
            return;
        }
        if search.attempt(|plan| write(plan, between)) {
            fails = between;
        } else {
            passes = between;
        }
    }
}
