//! How much heartbeats and locates cost and how long they take in clusters of 6 to 1,000 data servers. This gives the
//! table and the plot of the README. Time is virtual, so the results do not depend on the machine.
//!
//! This floor may use those up to `swarm`.
//!
//! The measurements for each size, each in its own runs ([`plans`]):
//!
//! | what | how |
//! |---|---|
//! | heartbeats | two quiet runs of different lengths; the difference in messages divided by the difference in time |
//! | detection | data servers are killed at random times; the time until each API server forgets them |
//! | reads | GETs and locates of existing and missing objects, one after another |
//! | versions | the same cluster with a catalog: PUTs, then more PUTs, then GETs too; costs are differences of runs |
//!
//! The model of the broker takes the same time for each message, regardless of its load. The load at which a real
//! broker would be saturated is calculated ([`Broker`](seed::BROKER_DELIVERIES_PER_S)).

mod measured;
pub mod plans;
mod plot;
pub mod seed;
mod svg;
mod table;
mod versions;

use std::time::Duration;

use serde::Serialize;

pub use self::measured::Spread;
use self::measured::run_of;
pub use self::plans::{SIZES, Size};
pub use self::plot::plot;
pub use self::table::table;
pub use self::versions::{Cost, Versions};
use crate::history::outcome::Run;
use crate::history::{Asked, Call, Outcome};

/// The measurements for one size of cluster.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Row {
    pub size: Size,
    /// Delivered heartbeats per second.
    pub heartbeats_per_s: f64,
    /// Time from the death of a data server until an API server forgets it.
    pub detection: Spread,
    /// Duration of a locate that finds a holder.
    pub located: Spread,
    /// Duration of a GET of an object with 1,000 bytes.
    pub got: Spread,
    /// Duration of a GET of a missing object.
    pub missing: Spread,
    /// Messages that are published on the bus for one GET.
    pub published_per_get: f64,
    /// Messages that are delivered for one GET.
    pub delivered_per_get: f64,
    /// The measurements with a catalog.
    pub versions: Versions,
    /// Number of violated rules; should be 0.
    pub violations: usize,
}

#[must_use]
pub fn measure(size: Size) -> Row {
    let quiet = [plans::QUIET_SHORT_US, plans::QUIET_LONG_US].map(|lasting_us| run_of(&plans::quiet(size, lasting_us)));
    let killing = plans::killing(size);
    let killed = run_of(&killing);
    let reading = run_of(&plans::reading(size));
    let (published_per_get, delivered_per_get) = per_query(&reading);
    let (versions, violations_of_versions) = versions::measure(size);
    let violations: usize = quiet.iter().chain([&killed, &reading]).map(|run| run.violations.len()).sum();
    let calls = |wanted: fn(&Call) -> bool| Spread::from_micros(measured::durations(&reading.history, wanted));
    Row {
        size,
        heartbeats_per_s: heartbeats_per_s(&quiet),
        detection: Spread::from_micros(measured::detections(&killing, &killed.history)),
        located: calls(|call| matches!(call.outcome, Outcome::Located { .. })),
        got: calls(|call| matches!(call.outcome, Outcome::Body(_))),
        missing: calls(|call| call.outcome == Outcome::Missing && matches!(call.asked, Asked::Get { .. })),
        published_per_get,
        delivered_per_get,
        versions,
        violations: violations + violations_of_versions,
    }
}

/// The startup phase is the same in both runs, so it cancels out.
fn heartbeats_per_s([short, long]: &[Run; 2]) -> f64 {
    let delivered = |run: &Run| measured::float(run.traffic.heartbeats.delivered);
    (delivered(long) - delivered(short)) / (long.lasted - short.lasted).max(Duration::from_secs(1)).as_secs_f64()
}

/// Published and delivered messages per query, which is the same as per GET.
fn per_query(run: &Run) -> (f64, f64) {
    let (queries, answers) = (run.traffic.queries, run.traffic.answers);
    let asked = measured::float(queries.published.max(1));
    let published = measured::float(queries.published + answers.published);
    (published / asked, measured::float(queries.delivered + answers.delivered) / asked)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_cluster_is_as_the_arithmetic_has_it() {
        let row = measure(Size { datas: 3, apis: 2 });
        assert_eq!(row.violations, 0);
        assert!((row.heartbeats_per_s - seed::heartbeats_per_s(row.size)).abs() < 0.1, "{row:?}");
        // All three data servers get the query, and all three answer.
        assert!((row.delivered_per_get - 6.0).abs() < 1e-9 && (row.published_per_get - 4.0).abs() < 1e-9, "{row:?}");
        let bounds = [row.detection.least_us, row.detection.most_us];
        assert!(bounds.iter().all(|us| (4_900_000..10_100_000).contains(us)), "{row:?}");
        assert!(row.missing.most_us < 10_000 && row.got.samples > 100, "{row:?}");
        // A PUT goes to the API server, and from there to three data servers; a GET goes to one.
        let Versions { per_put, per_get, .. } = row.versions;
        assert!((per_put.published, per_get.published) == (0.0, 0.0), "{row:?}");
        assert!((per_put.http_exchanges, per_get.http_exchanges) == (4.0, 2.0), "{row:?}");
        assert!(table(std::slice::from_ref(&row)).contains("| 3 | 2 |"));
        assert!(plot(&[row.clone(), row]).starts_with("<svg"));
    }
}
