//! Stores that commit a6d53466 has written with every feature in use, with a catalog in SQLite or in PostgreSQL.
//! `tests/fixtures/write_features.py` says what is in them. Each scenario brings one up and expects the answers that
//! this commit gave. All but the first then complete the unfinished uploads and go on writing.

use std::net::{Ipv4Addr, TcpListener};
use std::process::Command;
use std::time::Duration;

use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::lode;
use lode_tests::peers::postgres::Postgres;
use lode_tests::peers::python::python;

const LIMIT: Duration = Duration::from_secs(600);
const LOCK_HOST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 1);
const SQLITE_PORT_BASE: u16 = 23_200;
const POSTGRES_PORT_BASE: u16 = 23_500;

/// `way` is one of those in `tests/foreign/stored_cluster.py`.
pub(super) fn with_sqlite(way: &str) {
    check("sqlite", SQLITE_PORT_BASE, [way, "write"], None);
}

pub(super) fn with_postgres(way: &str) {
    check("postgres", POSTGRES_PORT_BASE, [way, "write"], Some(Postgres::shared().database()));
}

/// The catalog knows its data servers by their addresses, and an upgrade keeps these. So each fixture has its own ports,
/// above those of all claims, and its scenarios take turns.
pub(super) fn wait_for_turn(port_base: u16) -> TcpListener {
    wait::until(LIMIT, "the fixture's ports are free", || TcpListener::bind((LOCK_HOST, port_base)).ok())
}

fn check(catalog: &str, port_base: u16, how: [&str; 2], database: Option<String>) {
    let _turn = wait_for_turn(port_base);
    check_answers(&format!("features-{catalog}"), port_base, how, database);
}

/// Unpacks a fixture, and runs `stored_answers.py` on it.
pub(super) fn check_answers(fixture: &str, port_base: u16, how: [&str; 2], database: Option<String>) {
    let (folder, logs) = (Scratch::new(), Scratch::new());
    let fixture = format!("{}/fixtures/{fixture}.tar.xz", env!("CARGO_MANIFEST_DIR"));
    let unpacked = Command::new("tar").args(["-xJf", &fixture, "-C"]).arg(folder.path()).status();
    assert!(unpacked.expect("tar runs").success(), "{fixture} cannot be unpacked");
    let mut command = python("stored_answers.py");
    command.arg(lode::binary()).arg(folder.path()).arg(port_base.to_string()).args(how).args(database);
    let mut client = Process::start("stored_answers", &command, logs.path());
    assert!(client.wait(LIMIT).success() && client.stdout().starts_with("OK"), "{}", client.stderr());
}

#[test]
#[ignore = "needs Python"]
fn a_store_with_sqlite_gives_the_same_answers() {
    check("sqlite", SQLITE_PORT_BASE, ["opened", "read"], None);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_store_with_sqlite_opens_whole() {
    with_sqlite("opened");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_store_with_postgres_opens_whole() {
    with_postgres("opened");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_store_with_sqlite_gives_the_same_answers_after_its_move_to_postgres() {
    check("sqlite", SQLITE_PORT_BASE, ["moved", "write"], Some(Postgres::shared().database()));
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_backup_of_sqlite_is_restored_and_reconciled() {
    with_sqlite("restored");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_backup_of_postgres_is_restored_and_reconciled() {
    with_postgres("restored");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_catalog_in_sqlite_is_rebuilt_from_the_disks() {
    with_sqlite("rebuilt");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_catalog_in_postgres_is_rebuilt_from_the_disks() {
    with_postgres("rebuilt");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn exported_settings_are_imported_into_sqlite() {
    with_sqlite("imported");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn exported_settings_are_imported_into_postgres() {
    with_postgres("imported");
}
