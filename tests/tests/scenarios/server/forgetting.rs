//! `lode forget` tells what would be lost without a disk.

use std::fs;

use lode_tests::base::wait;
use lode_tests::server::{LIMIT, OneMachine};
use lode_tests::verdict::Judged as _;
use serde_json::Value;

use super::disks::id_of;
use super::redundancy::upload;
use super::{assert_says, fill, filled_with, printed};

#[test]
#[ignore = "needs curl"]
fn a_coded_object_would_be_lost_only_with_more_disks_than_it_has_parity_shards() {
    let mut store = OneMachine::with_folders(4).and(&["--buckets", "photos", "--redundancy", "2+2"]);
    store.start();
    let file = store.scratch.join("large");
    fs::write(&file, vec![7; 1 << 20]).expect("it can be written");
    let _ = store.send_with("/photos/large", &["-T", &file.to_string_lossy()]).expect(200);
    upload(&store, "/photos/parts");
    let catalog = store.catalog_folder();
    store.folders.swap(0, catalog);
    let dead = id_of(&store, 3);
    store.options.push("--read-only-without-missing-disks".into());
    for disks in [2, 1] {
        store.stop();
        store.folders.truncate(disks);
        store.start();
        let told = printed(&store.lode(&["forget", &dead, "--dry-run", "--json"]));
        let told: Value = serde_json::from_str(&told).expect("it is JSON");
        let examples = told["examples"].as_array().expect("a list");
        let mut named: Vec<_> = examples.iter().filter_map(|lost| lost["name"].as_str()).collect();
        named.sort_unstable();
        assert_eq!(named.join(" "), if disks == 1 { "large parts" } else { "" }, "{told}");
    }
}

/// A store with one copy of each object, and the position of a disk that has some of them, but not the catalog.
fn store_without_redundancy() -> (OneMachine, usize) {
    let mut store = filled_with(3, &["--redundancy", "1"]);
    fill(&store, 10..60);
    let catalog = store.catalog_folder();
    store.folders.swap(0, catalog);
    (store, 2)
}

#[test]
#[ignore = "needs curl"]
fn a_loss_is_still_reported_after_a_scrub_has_found_the_copies_of_a_dead_disk_damaged() {
    let (store, at) = store_without_redundancy();
    let dead = id_of(&store, at);
    let unplugged = store.scratch.join("unplugged");
    fs::rename(&store.folders[at], &unplugged).expect("it can be moved");
    store.await_cause("disk_failed");
    // The server still has its segments open, and calls their copies damaged once the files are gone.
    fs::remove_dir_all(&unplugged).expect("it can be removed");
    assert!(!store.lode(&["scrub", &dead]).status.success());
    wait::until_true(LIMIT, "the repairs have ended", || {
        let cluster = store.page("/cluster").json();
        let repair = &cluster["upkeep"]["repair"];
        let is_counted = cluster["verdict"].to_string().contains("Some data cannot be read");
        is_counted && repair["under_way"] == 0 && repair["waiting"] == 0
    });

    assert_says(&printed(&store.lode(&["forget", &dead, "--dry-run"])), &["cannot be read"]);
    assert_says(&String::from_utf8_lossy(&store.lode(&["unreadable"]).stderr), &[&dead, "Bring them back"]);
    fs::create_dir(&store.folders[at]).expect("it can be created");
    assert_says(&String::from_utf8_lossy(&store.lode(&["replace", &dead]).stderr), &["--force"]);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_disk_that_was_given_up_is_not_asked_for_after_a_restart() {
    let (mut store, at) = store_without_redundancy();
    let dead = id_of(&store, at);
    store.stop();
    store.folders.remove(at);
    store.start();
    assert_eq!(store.lode(&["unreadable"]).status.code(), Some(4));
    printed(&store.lode(&["forget", &dead, "--force"]));
    store.stop();
    store.start();

    // The server must first learn from the other disks that this one has left.
    let told = wait::until(LIMIT, "the objects count as lost", || {
        Some(store.lode(&["unreadable"])).filter(|told| told.status.code() == Some(5))
    });
    assert_says(&String::from_utf8_lossy(&told.stderr), &["damaged or lost", "lode rm --version"]);
}
