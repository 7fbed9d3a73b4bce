//! `--catalog-dirs` keeps the copies apart from the data disks.

use std::fs;
use std::path::{Path, PathBuf};

use lode_tests::base::wait;
use lode_tests::server::{LIMIT, OneMachine};

use super::ledger::Ledger;
use super::{assert_no_recovery, await_members, disk_file, files_in, has_copy, is_filling_or_dropped};
use crate::server::assert_says;

const TWO_COPIES: [&str; 2] = ["--catalog-copies", "2"];

/// The database files of this store in a catalog directory.
fn copies_in(store: &OneMachine, directory: &Path) -> Vec<PathBuf> {
    let disk_file = disk_file(&store.folders[0]);
    let store_id = disk_file["store"].as_str().unwrap();
    files_in(&directory.join(format!("lode-catalog-{store_id}")), "db")
}

/// Empty directories look like disks that are not mounted. Without a refusal, the catalog would be rebuilt needlessly.
fn assert_refused_while_empty(store: &mut OneMachine, directories: &[PathBuf]) {
    for directory in directories {
        fs::rename(directory, directory.with_extension("unmounted")).unwrap();
        fs::create_dir(directory).unwrap();
    }
    let (status, log) = store.refusal();
    assert_eq!(status, Some(1), "{log}");
    assert_says(&log, &["--recover-without-missing-disks"]);
    for directory in directories {
        fs::rename(directory.with_extension("unmounted"), directory).expect("the directory is still empty");
    }
}

#[test]
#[ignore = "needs the release build"]
fn the_catalog_lives_in_its_directories_until_the_option_is_left_out() {
    let mut store = OneMachine::with_folders(3).and(&TWO_COPIES);
    let directories = ["fast-1", "fast-2"].map(|name| store.scratch.join(name));
    directories.iter().for_each(|directory| fs::create_dir(directory).unwrap());
    let list = format!("{},{}", directories[0].display(), directories[1].display());
    store.options.extend(["--catalog-dirs", list.as_str()].map(Into::into));
    store.start();
    let mut ledger = Ledger::new(&store);
    wait::until_true(LIMIT, "the copies are in the catalog's directories, and only there", || {
        let is_member = |directory: &PathBuf| {
            copies_in(&store, directory).len() == 1 && !is_filling_or_dropped(&store.log(), directory)
        };
        directories.iter().all(is_member) && !store.folders.iter().any(|disk| has_copy(disk))
    });
    ledger.write();
    store.stop();

    assert_refused_while_empty(&mut store, &directories);

    store.options = TWO_COPIES.iter().map(Into::into).collect();
    store.start();
    assert_no_recovery(&store);
    await_members(&store, 2);
    wait::until_true(LIMIT, "the copies have left the catalog's directories", || {
        directories.iter().all(|directory| copies_in(&store, directory).is_empty())
    });
    ledger.write();
    store.process().kill();

    directories.iter().for_each(|directory| fs::remove_dir_all(directory).unwrap());
    store.start();
    assert_no_recovery(&store);
    ledger.assert_exact(&store);
}
