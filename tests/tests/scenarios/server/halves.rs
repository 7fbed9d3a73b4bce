//! Two parts of a store never both go on, and empty folders do not pass for lost disks.

use std::fs;

use lode_tests::base::wait;
use lode_tests::server::{LIMIT, OneMachine};

use super::disks::id_of;
use super::{assert_holds, assert_says, await_copies, fill, filled, filled_with, printed};

#[track_caller]
fn assert_waits(store: &mut OneMachine) {
    assert_says(&store.start_waiting(), &["--recover-without-missing-disks"]);
    store.stop();
}

/// A store whose first folder has the catalog.
fn with_copies(folders: usize, copies: usize) -> OneMachine {
    let mut store = filled_with(folders, &["--redundancy", &copies.to_string()]);
    await_copies(&store, copies);
    let catalog = store.catalog_folder();
    store.folders.swap(0, catalog);
    store
}

#[test]
#[ignore = "needs curl"]
fn the_disks_of_a_mirror_do_not_go_on_alone_in_turn() {
    let mut store = filled(2);
    store.stop();
    let (both, catalog) = (store.folders.clone(), store.catalog_folder());
    store.folders = vec![both[catalog].clone()];
    store.start();
    fill(&store, 10..11);
    store.stop();
    // It would answer 404 for that object.
    store.folders = vec![both[1 - catalog].clone()];
    assert_waits(&mut store);
    store.folders = both;
    store.start();
    assert_holds(&store, 0..11);
}

#[test]
#[ignore = "needs curl"]
fn fewer_than_half_of_the_disks_wait_and_then_only_read_until_others_are_forgotten() {
    let mut store = with_copies(5, 3);
    store.stop();
    let dead = id_of(&store, 4);
    store.folders.truncate(2);
    assert_waits(&mut store);
    store.options.push("--recover-without-missing-disks".into());
    store.start();
    store.options.pop();
    assert_says(&store.log(), &["nothing can be written"]);
    for (method, target) in [("PUT", "/photos/refused"), ("DELETE", "/photos/0"), ("PUT", "/bucket")] {
        assert_says(&store.send(method, target, "").expect(503).text(), &["2 of its 5 disks", "lode forget"]);
    }
    assert_says(&store.send("GET", "/photos", "").expect(200).text(), &["<Key>0</Key>"]);
    printed(&store.lode(&["forget", &dead, "--force"]));
    fill(&store, 10..11);
    store.stop();
    store.start();
    fill(&store, 11..12);
    assert_holds(&store, 10..12);
}

#[test]
#[ignore = "needs curl"]
fn a_running_server_takes_no_more_writes_once_most_of_its_disks_have_failed() {
    let store = with_copies(5, 3);
    for at in 2..5 {
        fs::rename(&store.folders[at], store.scratch.join(&format!("unplugged-{at}"))).expect("it can be moved");
    }
    wait::until_true(LIMIT, "writes are refused", || {
        store.send("PUT", "/photos/more", "").text().contains("2 of its 5 disks")
    });
    let _ = store.send("DELETE", "/photos/0", "").expect(503);
}

#[test]
#[ignore = "needs curl"]
fn more_empty_folders_than_the_setting_survives_are_left_alone() {
    let mut store = with_copies(5, 2);
    store.stop();
    let unmounted = [3, 4].map(|at| (store.folders[at].clone(), store.scratch.join(&format!("unmounted-{at}"))));
    for (folder, away) in &unmounted {
        fs::rename(folder, away).and_then(|()| fs::create_dir(folder)).expect("it can be moved");
    }
    assert_waits(&mut store);
    for (folder, away) in &unmounted {
        fs::rename(away, folder).expect("the folder is still empty");
    }
    store.start();
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "needs curl"]
fn a_forgotten_disk_may_be_replaced_whatever_the_setting() {
    let mut store = with_copies(3, 1);
    store.stop();
    let dead = id_of(&store, 2);
    fs::remove_dir_all(&store.folders[2]).expect("it can be removed");
    store.start();
    printed(&store.lode(&["forget", &dead, "--force"]));
    store.stop();
    fs::create_dir(&store.folders[2]).expect("it can be made");
    store.start();
    assert_says(&store.printed(), &["on 3 disks"]);
}

#[test]
#[ignore = "needs curl"]
fn a_new_disk_counts_for_a_recovery_once_it_is_filled() {
    let mut store = with_copies(5, 5);
    store.stop();
    let all = store.folders.clone();
    // Without the last disk, not all copies can be made.
    store.wipe(3);
    store.folders = all[..4].to_vec();
    store.start();
    store.stop();
    store.folders = all[1..4].to_vec();
    assert_waits(&mut store);

    // The disk that was away still counts on the replaced one, so repairs wait for that.
    store.options.extend(["--repair-after", "3s"].map(Into::into));
    store.folders.clone_from(&all);
    store.start();
    store.await_filled();
    store.stop();
    store.folders = all[1..4].to_vec();
    store.start();
    assert_holds(&store, 0..10);
}
