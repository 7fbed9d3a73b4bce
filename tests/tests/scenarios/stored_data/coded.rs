//! Stores that commit 9f26487e has written, with shards, segments and a change log. `tests/fixtures/write_coded.py` says
//! what is in them. Each scenario brings one up, expects the answers that this commit gave, completes the unfinished
//! uploads, and goes on writing.

use lode_tests::base::claim::Claim;
use lode_tests::peers::postgres::Postgres;

use super::features::{check_answers, wait_for_turn};

const POSTGRES_PORT_BASE: u16 = 23_800;

/// `lode server` knows its disks by their ids, so any ports will do.
fn on_one_machine(way: &str) {
    let claim = Claim::new();
    check_answers("coded-server", claim.dev_port_base(), [way, "write"], None);
}

fn with_postgres(way: &str) {
    let _turn = wait_for_turn(POSTGRES_PORT_BASE);
    check_answers("coded-postgres", POSTGRES_PORT_BASE, [way, "write"], Some(Postgres::shared().database()));
}

#[test]
#[ignore = "needs Python"]
fn the_six_folders_of_a_server_open_whole() {
    on_one_machine("opened");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn the_six_folders_of_a_server_open_whole_without_their_catalog() {
    on_one_machine("recovered");
}

/// Only this one reads the stored parity.
#[test]
#[ignore = "takes long: tests/run --all"]
fn four_of_the_six_folders_of_a_server_open_whole() {
    on_one_machine("degraded");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_store_with_postgres_opens_whole() {
    with_postgres("opened");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_store_with_postgres_opens_whole_without_its_catalog() {
    with_postgres("recovered");
}
