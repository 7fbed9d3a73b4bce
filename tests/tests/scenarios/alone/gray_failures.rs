//! The scenarios of `crate::gray_failures` with limits on speed, which can be checked because nothing else is running.

use std::time::Duration;

use lode_tests::workload::load::{Outcome, Record, Records};

use crate::gray_failures::{Met, disk_hangs, put_long_bodies, three_stand_still};

/// How long the load runs before the fault.
const BEFORE: Duration = Duration::from_secs(6);
/// How long the speed is measured during the fault.
const LASTS: Duration = Duration::from_secs(90);
/// For how long clients may notice the fault. A refusal may always take as long.
const NOTICED: Duration = Duration::from_secs(2);
/// After this time, a paused process has expired. Until then, requests that depend on it wait.
const EXPIRED: Duration = Duration::from_secs(12);
/// How long a request may take.
const REQUEST: Duration = Duration::from_secs(1);
/// The least throughput, in percent of that before the fault.
const THROUGHPUT: u128 = 70;

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn after_two_seconds_a_disk_that_hangs_costs_no_request_a_second() {
    assert_fast(&disk_hangs(BEFORE, LASTS), NOTICED);
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn after_two_seconds_three_of_six_that_stand_still_cost_no_served_request_a_second() {
    let met = three_stand_still(BEFORE, LASTS);
    assert_fast(&met, EXPIRED);
    let is_served = |record: &&Record| record.outcome == Outcome::Good && record.began > met.hung_at + NOTICED;
    let slow: Vec<_> = met.records.0.iter().filter(is_served).filter(|record| record.took > REQUEST).take(5).collect();
    assert!(slow.is_empty(), "these waited although others could serve them: {slow:?}");
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn long_bodies_do_not_wait_for_a_disk_that_hangs_to_spin_up() {
    let took = put_long_bodies();
    assert!(took.iter().all(|took| *took < Duration::from_secs(20)), "the PUTs took {took:.1?}");
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_slow_reader_makes_no_data_server_sick() {
    crate::s3_clients::uploads("SlowReader");
}

/// Checks the requests that began at least `grace` after the fault.
fn assert_fast(Met { records, hung_at }: &Met, grace: Duration) {
    let during = |from: Duration, to: Duration| {
        let of_then = records.0.iter().filter(|record| (from..to).contains(&record.began)).cloned().collect();
        let records = Records(of_then);
        let per_second = records.0.len() as u128 * 1000 / (to - from).as_millis().max(1);
        let (median, longest) = records.median_and_longest();
        println!("{from:.1?} to {to:.1?}: {per_second} requests a second, median {median:.1?}, longest {longest:.1?}");
        (per_second, longest, records)
    };
    let ended = records.0.last().map_or(*hung_at, |last| last.began);
    let (before, ..) = during(NOTICED, *hung_at);
    during(*hung_at, *hung_at + grace);
    let (after, longest, records) = during(*hung_at + grace, ended);
    let limit = |record: &Record| if record.outcome == Outcome::Good { REQUEST } else { NOTICED };
    let slow: Vec<_> = records.0.iter().filter(|record| record.took > limit(record)).take(5).collect();
    assert!(slow.is_empty(), "requests took up to {longest:?}: {slow:?}");
    assert!(after * 100 >= before * THROUGHPUT, "{before} requests a second before, {after} after");
}
