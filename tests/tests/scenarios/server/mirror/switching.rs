//! `--catalog-copies` turns the mirror of an existing store on and off.

use std::fs;

use lode_tests::base::wait;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::server::{LIMIT, OneMachine};

use super::ledger::Ledger;
use super::{THREE_COPIES, assert_no_recovery, await_format, await_members, has_copy, started};
use crate::server::SINGLE_CATALOG;

/// Restarts with only these options. The catalog must keep all that it had, and accept changes.
#[track_caller]
fn restart_with(store: &mut OneMachine, ledger: &mut Ledger, options: &[&str]) {
    store.stop();
    store.options = options.iter().map(Into::into).collect();
    store.start();
    assert_no_recovery(store);
    ledger.write();
    ledger.assert_exact(store);
}

/// Waits for the layout that older releases can open.
fn await_single_catalog(store: &OneMachine) {
    await_format(store, 1);
    wait::until_true(LIMIT, "no disk has a copy", || !store.folders.iter().any(|disk| has_copy(disk)));
    let file = store.folders[store.catalog_folder()].join("lode.sys/catalog/catalog.db");
    assert!(fs::read(file).unwrap().starts_with(b"SQLite format 3"));
}

#[test]
#[ignore = "needs root"]
fn a_single_catalog_stays_until_it_is_mirrored_and_can_return() {
    // On one device, `auto` would also mean a single catalog.
    let second_device = SmallDisk::mount(256 << 20);
    let mut store = OneMachine::with_folders(1).and(&SINGLE_CATALOG);
    store.folders.push(second_device.path().join("lode"));
    store.start();
    let mut ledger = Ledger::new(&store);
    ledger.write();

    restart_with(&mut store, &mut ledger, &[]);
    await_single_catalog(&store);

    restart_with(&mut store, &mut ledger, &["--catalog-copies", "auto"]);
    await_members(&store, 2);
    await_format(&store, 4);

    restart_with(&mut store, &mut ledger, &SINGLE_CATALOG);
    await_single_catalog(&store);
}

#[test]
#[ignore = "needs the release build"]
fn one_device_gets_a_mirror_only_with_a_number_which_is_remembered() {
    let mut store = started(3, &[]);
    let mut ledger = Ledger::new(&store);
    ledger.write();
    await_single_catalog(&store);

    for options in [THREE_COPIES.as_slice(), &[]] {
        restart_with(&mut store, &mut ledger, options);
        await_members(&store, 3);
        await_format(&store, 4);
    }
}
