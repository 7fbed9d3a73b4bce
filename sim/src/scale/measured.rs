//! Runs a plan, and extracts measurements from the run.

use lode_core::base::time::Instant;
use serde::Serialize;

use crate::base::trace::Keep;
use crate::history::outcome::Run;
use crate::history::{Belief, Call, History};
use crate::plan::{FaultKind, Plan};
use crate::run::run;

/// The distribution of durations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Spread {
    pub samples: usize,
    /// The shortest.
    pub least_us: u64,
    /// The median.
    pub median_us: u64,
    /// The 99th percentile.
    pub p99_us: u64,
    /// The longest.
    pub most_us: u64,
}

impl Spread {
    /// The distribution of these durations, in microseconds.
    #[must_use]
    pub fn from_micros(mut durations_us: Vec<u64>) -> Self {
        durations_us.sort_unstable();
        let samples = durations_us.len();
        // The nearest-rank method.
        let at = |percent: usize| {
            let rank = (samples * percent).div_ceil(100).max(1);
            durations_us.get(rank - 1).copied().unwrap_or(0)
        };
        Self { samples, least_us: at(0), median_us: at(50), p99_us: at(99), most_us: at(100) }
    }
}

pub(super) fn run_of(plan: &Plan) -> Run {
    run(plan, Keep::Nothing)
}

/// The durations of the selected calls.
pub(super) fn durations(history: &History, wanted: impl Fn(&Call) -> bool) -> Vec<u64> {
    let calls = history.calls.iter().filter(|call| wanted(call));
    calls.filter_map(|call| Some(micros_between(call.began, call.ended?))).collect()
}

/// The time from each kill until each API server forgot the killed server.
pub(super) fn detections(plan: &Plan, history: &History) -> Vec<u64> {
    let mut detections = Vec::new();
    for fault in &plan.faults {
        let FaultKind::Kill { node } = fault.kind else { continue };
        let died = crate::world::at(fault.from_us);
        let held = |belief: &&Belief| belief.member == node && belief.from <= died;
        let ends = history.beliefs.iter().filter(held).filter_map(|belief| belief.until);
        detections.extend(ends.filter(|end| *end >= died).map(|end| micros_between(died, end)));
    }
    detections
}

fn micros_between(from: Instant, until: Instant) -> u64 {
    u64::try_from((until - from).as_micros()).unwrap_or(u64::MAX)
}

/// Converts a count for calculations.
#[allow(clippy::cast_precision_loss, reason = "no count here comes near 2^53")]
pub(super) const fn float(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_are_the_nearest() {
        let spread = Spread::from_micros((1..=200).rev().collect());
        assert_eq!(spread, Spread { samples: 200, least_us: 1, median_us: 100, p99_us: 198, most_us: 200 });
        assert_eq!(
            Spread::from_micros(vec![7]),
            Spread { samples: 1, least_us: 7, median_us: 7, p99_us: 7, most_us: 7 }
        );
        assert_eq!(Spread::from_micros(Vec::new()), Spread::default());
    }
}
