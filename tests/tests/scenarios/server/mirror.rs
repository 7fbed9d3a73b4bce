//! The catalog is mirrored on several disks. A *member* is a disk with a current copy.
//!
//! This file finds the members, by their files and by the server's log. The test with power cuts is in `power_cuts.rs`.

mod catalog_dirs;
mod commands;
mod corruption;
mod failing_disks;
mod full_disks;
mod ledger;
mod lost_members;
mod mixed_load;
mod replica;
mod small_stores;
mod switching;
mod two_disks;
mod webhook;

use std::fs;
use std::path::{Path, PathBuf};

use lode_tests::base::wait;
use lode_tests::disks::folder;
use lode_tests::server::{LIMIT, OneMachine};
use serde_json::Value;

/// The mirror's directory on each disk.
const MIRROR: &str = "lode.sys/catalog-mirror";

/// The server logs this when it has compared an outdated catalog with the objects.
const RECONCILED: &str = "the catalog is now up to date";

/// Directories on one device get a mirror only with an explicit number.
const THREE_COPIES: [&str; 2] = ["--catalog-copies", "3"];

/// Lets any two disks be lost right after a write. Beside a slow disk, an object is acknowledged with only a majority of
/// its copies, so it needs more of them than the catalog.
pub(super) const SURVIVES_TWO: [&str; 4] = ["--catalog-copies", "3", "--redundancy", "5"];

fn started(folders: usize, options: &[&str]) -> OneMachine {
    let mut store = OneMachine::with_folders(folders).and(options);
    store.start();
    store
}

/// The files in this directory that have this extension.
fn files_in(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let paths = folder::files(directory).into_iter().map(|(path, _)| path);
    paths.filter(|path| path.extension().is_some_and(|found| found == extension)).collect()
}

/// Whether the disk has a copy, which may be stale or incomplete.
fn has_copy(disk: &Path) -> bool {
    !files_in(&disk.join(MIRROR), "db").is_empty()
}

/// Deletes the copy on a disk of a stopped server. The disk keeps its objects and its vote.
fn delete_copy(disk: &Path) {
    for extension in ["db", "journal", "position"] {
        let files = files_in(&disk.join(MIRROR), extension);
        assert!(!files.is_empty(), "{} has no .{extension} file", disk.display());
        files.iter().for_each(|file| fs::remove_file(file).unwrap());
    }
}

/// Whether the log's last word on the copy in this directory is that it is being filled, or was dropped.
fn is_filling_or_dropped(log: &str, directory: &Path) -> bool {
    let last_line = |beginning: &str| log.rfind(&format!("{beginning} {}", directory.display()));
    let filled = last_line("the catalog has a new copy in");
    last_line("filling a copy of the catalog in") > filled || last_line("the catalog's copy in") > filled
}

/// The positions of the members among the store's directories.
fn members(store: &OneMachine) -> Vec<usize> {
    // The files come first, so that the log already tells of a copy that has just been created.
    let mut found: Vec<usize> = (0..store.folders.len()).filter(|at| has_copy(&store.folders[*at])).collect();
    let log = store.log();
    found.retain(|at| !is_filling_or_dropped(&log, &store.folders[*at]));
    found
}

/// Waits until there are exactly this many members, and returns their positions.
pub(super) fn await_members(store: &OneMachine, count: usize) -> Vec<usize> {
    wait::until(LIMIT, &format!("the catalog has {count} copies"), || {
        Some(members(store)).filter(|members| members.len() == count)
    })
}

/// Waits until there are three members, none of which is at these positions, and returns theirs.
fn await_members_without(store: &OneMachine, failed: &[usize]) -> Vec<usize> {
    wait::until(LIMIT, &format!("the catalog has 3 copies, and none on the disks {failed:?}"), || {
        Some(members(store)).filter(|members| members.len() == 3 && !members.iter().any(|at| failed.contains(at)))
    })
}

/// Waits until the next start would count this many disks towards its majority.
fn await_voters(store: &OneMachine, count: usize) {
    wait::until_true(LIMIT, &format!("{count} disks vote"), || {
        store.page("/cluster").text().parse::<Value>().is_ok_and(|status| {
            status["catalog"]["mirror"]["voters"].as_array().is_some_and(|voters| voters.len() == count)
        })
    });
}

#[track_caller]
fn await_log(store: &OneMachine, text: &str) {
    wait::until_true(LIMIT, &format!("the log says: {text}"), || store.log().contains(text));
}

/// Checks that the last start has trusted a copy. A recovery would also bring the objects back, and so hide a mistake.
#[track_caller]
pub(super) fn assert_no_recovery(store: &OneMachine) {
    let log = store.log();
    for sign in ["the catalog is lost", "the catalog was rebuilt", "was set aside", RECONCILED] {
        assert!(!log.contains(sign), "{sign:?} is in:\n{log}");
    }
}

fn disk_file(disk: &Path) -> Value {
    serde_json::from_slice(&fs::read(disk.join("lode.sys/disk.json")).unwrap()).unwrap()
}

/// Waits until `disk.json` has this format on all disks.
fn await_format(store: &OneMachine, format: u64) {
    wait::until_true(LIMIT, &format!("all disks have format {format}"), || {
        store.folders.iter().all(|disk| disk_file(disk)["format"] == format)
    });
}
