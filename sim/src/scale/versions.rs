//! The cost of a PUT and a GET in a cluster with a catalog.

use serde::Serialize;

use super::measured::{self, Spread, float, run_of};
use super::plans::{self, Size};
use crate::history::outcome::Run;
use crate::history::{Call, Outcome};

/// Measured with three copies, objects of 1,000 bytes, and one request at a time.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Versions {
    /// Duration of a PUT.
    pub stored: Spread,
    /// Duration of a GET.
    pub got: Spread,
    pub per_put: Cost,
    pub per_get: Cost,
}

/// The work of all servers together for one request.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Cost {
    /// Messages published on the bus.
    pub published: f64,
    /// HTTP requests, including the one from the client.
    pub http_exchanges: f64,
    /// Number of calls to state machines.
    pub steps: f64,
}

/// Measures the costs, and returns the number of violated rules too. Each run has more requests than the one before, so
/// the difference between two runs is the cost of these requests.
pub(super) fn measure(size: Size) -> (Versions, usize) {
    let [once, twice, reading] = plans::versions(size).map(|plan| run_of(&plan));
    let calls = |run: &Run, wanted: fn(&Call) -> bool| Spread::from_micros(measured::durations(&run.history, wanted));
    let versions = Versions {
        stored: calls(&twice, |call| call.outcome == Outcome::Stored),
        got: calls(&reading, |call| matches!(call.outcome, Outcome::Body(_))),
        per_put: Cost::between(&once, &twice),
        per_get: Cost::between(&twice, &reading),
    };
    (versions, [once, twice, reading].iter().map(|run| run.violations.len()).sum())
}

impl Cost {
    fn between(less: &Run, more: &Run) -> Self {
        let requests = float((more.history.calls.len() - less.history.calls.len()) as u64);
        let per_request = |of: fn(&Run) -> u64| (float(of(more)) - float(of(less))) / requests;
        Self {
            published: per_request(|run| run.traffic.queries.published + run.traffic.answers.published),
            http_exchanges: per_request(|run| run.traffic.http_exchanges),
            steps: per_request(|run| run.steps),
        }
    }
}
