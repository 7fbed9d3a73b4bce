//! The server finds damage in its catalog, sets the file aside, and recovers it.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::Command;

use lode_tests::base::wait;
use lode_tests::server::{LIMIT, OneMachine};

use super::disks::id_of;
use super::recovery::set_aside;
use super::{assert_holds, assert_says, fill, filled, filled_with, printed};

/// An index that only uploads in parts use.
const UNUSED: &str = "open_uploads";

fn file(store: &OneMachine, name: &str) -> PathBuf {
    store.folders[0].join("lode.sys").join(name)
}

/// Overwrites the beginning of the first page of a table or an index.
fn damage(store: &OneMachine, name: &str) {
    let catalog = file(store, "catalog/catalog.db");
    let script = "import sqlite3, sys; print(*sqlite3.connect(f'file:{sys.argv[1]}?immutable=1', uri=True).execute(\
                  'SELECT (rootpage - 1) * page_size FROM sqlite_master, pragma_page_size WHERE name = ?', sys.argv[2:]).fetchone())";
    let found = Command::new("python3").args(["-c", script]).arg(&catalog).arg(name).output().expect("Python runs");
    let at = printed(&found).trim().parse().expect("it is a number");
    let damaged = fs::File::options().write(true).open(catalog).and_then(|file| file.write_all_at(&[0xa5; 16], at));
    damaged.expect("the catalog can be written");
}

/// Starts it again, so that all pages are in the main file, and waits for the check that follows.
fn restart_and_await_check(store: &mut OneMachine) {
    store.stop();
    store.start();
    wait::until_true(LIMIT, "the catalog is checked", || !file(store, "catalog-unchecked").exists());
}

#[track_caller]
fn assert_ends_and_recovers(store: &mut OneMachine) {
    assert_eq!(store.process().wait(LIMIT).code(), Some(1));
    assert_says(&store.log(), &["its file is damaged", "start it again"]);
    store.start();
    assert_says(&store.log(), &["the catalog was rebuilt"]);
    assert_eq!(set_aside(&store.folders[0]), 1);
    assert_holds(store, 0..10);
}

#[test]
#[ignore = "needs curl"]
fn damage_that_no_request_meets_is_found_after_the_start() {
    let mut store = filled(1);
    store.stop();
    damage(&store, UNUSED);
    store.spawn();
    assert_ends_and_recovers(&mut store);
}

#[test]
#[ignore = "needs curl"]
fn the_catalog_is_checked_as_often_as_the_disks_are_scrubbed() {
    let mut store = filled_with(1, &["--scrub-every", "1s"]);
    restart_and_await_check(&mut store);
    damage(&store, UNUSED);
    assert_ends_and_recovers(&mut store);
}

#[test]
#[ignore = "needs curl"]
fn a_scrub_tells_of_damage_in_the_catalog() {
    let mut store = filled(1);
    restart_and_await_check(&mut store);
    let disk = id_of(&store, 0);
    printed(&store.lode(&["scrub", &disk]));
    damage(&store, UNUSED);
    let scrubbed = store.lode(&["scrub", &disk]);
    assert_says(&String::from_utf8_lossy(&scrubbed.stderr), &["its file is damaged", "start it again"]);
    assert_eq!(scrubbed.status.code(), Some(1));
    assert_ends_and_recovers(&mut store);
}

#[test]
#[ignore = "needs curl"]
fn a_start_recovers_a_catalog_that_opens_but_cannot_be_brought_up_to_date() {
    let mut store = filled(1);
    store.stop();
    let (catalog, backup) = (file(&store, "catalog/catalog.db"), store.scratch.join("backup"));
    fs::copy(&catalog, &backup).expect("it can be copied");
    store.start();
    fill(&store, 10..11);
    store.stop();
    fs::copy(&backup, &catalog).expect("it can be copied");
    damage(&store, "changes");
    store.start();
    assert_says(&store.log(), &["its file is damaged", "the catalog was rebuilt"]);
    assert_eq!(set_aside(&store.folders[0]), 1);
    assert_holds(&store, 0..11);
}

#[test]
#[ignore = "needs curl"]
fn a_start_checks_first_if_the_last_run_has_failed_before_its_check() {
    let mut store = filled(1);
    store.stop();
    wait::until_true(LIMIT, "a run is killed before its check", || {
        store.start();
        store.process().kill();
        file(&store, "catalog-unchecked").exists()
    });
    damage(&store, UNUSED);
    store.start();
    assert_says(&store.log(), &["its file is damaged", "the catalog was rebuilt"]);
    assert_holds(&store, 0..10);
}
