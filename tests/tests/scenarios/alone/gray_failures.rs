//! The scenarios of `crate::gray_failures` with strict limits on speed, which can be checked because nothing else is
//! running.

use std::time::Duration;

use super::super::gray_failures::{Demands, disk_hangs, three_stand_still};

const ALONE: Demands = Demands { lasts: Duration::from_secs(90), request: Duration::from_secs(1), throughput: 70 };

#[test]
fn after_two_seconds_a_disk_that_hangs_costs_no_request_a_second() {
    disk_hangs(&ALONE);
}

#[test]
fn after_two_seconds_three_of_six_that_stand_still_cost_no_served_request_a_second() {
    three_stand_still(&ALONE);
}

#[test]
fn a_slow_reader_makes_no_data_server_sick() {
    crate::s3_clients::uploads("SlowReader");
}
