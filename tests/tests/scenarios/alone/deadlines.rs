//! How soon a fault is noticed. Other modules have these scenarios, and check there all but their speed.

use std::time::Duration;

use crate::bus::{carrying, losing};
use crate::catalog_postgres::outages;
use crate::copies;
use crate::rebuild::lost;

#[track_caller]
fn assert_within(seconds: u64, took: Duration) {
    println!("{took:.2?}");
    assert!(took < Duration::from_secs(seconds), "it took {took:?}, and not at most {seconds} s");
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_broker_that_hangs_is_noticed_before_anybody_is_expired() {
    assert_within(8, losing::broker_hangs());
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_broker_that_takes_no_messages_is_noticed_before_anybody_is_expired() {
    assert_within(5, losing::broker_takes_no_messages());
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn properties_that_are_no_text_cost_a_moment() {
    assert_within(2, carrying::send_properties_that_are_no_text());
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_database_that_hangs_costs_no_timeout_for_each_idle_connection() {
    assert_within(4, outages::ask_a_server_that_hangs());
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn without_a_database_each_request_ends_soon() {
    assert_within(5, outages::ask_a_server_that_is_away());
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_data_server_that_stands_still_holds_up_a_large_put_for_seconds_only() {
    assert_within(6, copies::put_beside_a_server_that_stands_still());
}

/// Waiting for a full batch would take each of them five seconds.
#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn api_servers_that_stop_do_not_wait_for_more_versions() {
    assert_within(4, lost::stop_after_writes());
}
