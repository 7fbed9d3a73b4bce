//! Disks that are moved, added, missing, replaced or fail.

use std::fs;
use std::path::Path;
use std::process::Command;

use lode_tests::base::wait;
use lode_tests::disks::disk::Disk;
use lode_tests::disks::folder;
use lode_tests::peers::curl::Curl;
use lode_tests::server::{LIMIT, OneMachine};

use super::{SINGLE_CATALOG, assert_holds, assert_says, await_copies, fill, filled, filled_with, printed};

pub(super) fn id_of(store: &OneMachine, at: usize) -> String {
    let file = fs::read(store.folders[at].join("lode.sys/disk.json")).expect("it is a disk");
    let file: serde_json::Value = serde_json::from_slice(&file).expect("it is JSON");
    file["disk"].as_str().expect("it has an id").to_owned()
}

fn status(store: &OneMachine) -> String {
    String::from_utf8_lossy(&store.lode(&["status"]).stdout).into_owned()
}

#[test]
#[ignore = "needs curl"]
fn order_and_paths_may_change_and_a_new_folder_gets_copies() {
    let mut store = filled(1);
    store.stop();
    let moved = store.scratch.join("moved here");
    fs::rename(&store.folders[0], &moved).expect("it can be moved");
    store.folders = vec![store.folders[0].clone(), moved];
    store.start();
    assert_says(&store.printed(), &["2 copies of each object on 2 disks"]);
    assert!(!store.log().contains("catalog is") && !store.log().contains("missing"), "{}", store.log());
    assert_holds(&store, 0..10);
    await_copies(&store, 2);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_missing_disk_is_complained_of_until_it_is_replaced() {
    let mut store = filled_with(3, &["--redundancy", "3"]);
    let (blobs, dead) = (await_copies(&store, 3), id_of(&store, 2));
    store.stop();
    fs::remove_dir_all(&store.folders[2]).expect("it can be removed");
    store.start();
    assert_says(&store.log(), &[&format!("{dead} ({}) is missing", store.folders[2].display())]);
    assert!(!store.folders[2].exists() && status(&store).contains(&dead));
    fill(&store, 10..15);
    assert_holds(&store, 0..15);
    store.stop();

    // One of three disks is not enough for a write.
    let second = store.folders.remove(1);
    // The empty mount point of the missing disk is left alone.
    fs::create_dir(&store.folders[1]).expect("it can be made");
    store.options.push("--read-only-without-missing-disks".into());
    store.start();
    store.options.pop();
    assert_holds(&store, 0..15);
    let _ = store.send("PUT", "/photos/refused", "").expect(503);
    assert_says(&String::from_utf8_lossy(&store.lode(&["key", "create"]).stderr), &["served read-only"]);
    store.stop();

    store.folders.insert(1, second);
    assert_eq!(fs::read_dir(&store.folders[2]).expect("it can be read").count(), 0);
    store.start();
    assert_says(&store.log(), &[&dead, "was replaced by a new disk"]);
    assert!(await_copies(&store, 3) >= blobs + 5 && !status(&store).contains(&dead));
}

#[test]
#[ignore = "needs curl"]
fn a_forgotten_disk_is_missed_no_longer() {
    let mut store = filled(3);
    await_copies(&store, 2);
    let dead = id_of(&store, 2);
    store.stop();
    store.folders.pop();
    store.start();
    printed(&store.lode(&["forget", &dead]));
    store.stop();
    store.start();
    assert_says(&store.printed(), &["2 copies of each object on 2 disks"]);
    assert!(!store.log().contains(&dead), "{}", store.log());
}

/// A filled store on four disks with a generated root key, and the secrets that its disks hold.
fn with_secrets(options: &[&str]) -> (OneMachine, Vec<String>) {
    let mut store = OneMachine::with_folders(4).and(&["--buckets", "photos"]).and(options);
    store.variables.clear();
    store.start();
    let read = |name| fs::read_to_string(store.folders[0].join("lode.sys").join(name)).expect("it is a disk");
    let root_key = read("root.key");
    let disk_file: serde_json::Value = read("disk.json").parse().expect("it is JSON");
    let mut values = root_key.lines().filter_map(|line| Some(line.split_once('=')?.1.trim_matches('\'').to_owned()));
    store.key = values.next().zip(values.next()).expect("it has an id and a secret");
    fill(&store, 0..10);
    let created: serde_json::Value = printed(&store.lode(&["key", "create", "--json"])).parse().expect("it is JSON");
    let others = [&disk_file["settings_key"], &created["secret"]].map(|text| text.as_str().expect("a text").to_owned());
    let secrets = [&others[..], std::slice::from_ref(&store.key.1)].concat();
    (store, secrets)
}

/// How many of the secrets can be found in the files of this disk.
fn count_secrets(disk: &Path, secrets: &[String]) -> usize {
    let is_found = |secret: &&String| {
        let found = Command::new("grep").args(["-rqsF", "-e", secret]).arg(disk).status();
        found.expect("grep runs").success()
    };
    secrets.iter().filter(is_found).count()
}

#[test]
#[ignore = "needs curl"]
fn a_drained_disk_hands_over_its_catalog_and_then_keeps_no_secrets() {
    let (mut store, secrets) = with_secrets(&SINGLE_CATALOG);
    let at = store.catalog_folder();
    assert_says(&printed(&store.lode(&["drain", &id_of(&store, at)])), &["still hold secrets", "stop the server"]);
    assert_eq!(count_secrets(&store.folders[at], &secrets), 3);
    store.stop();
    let drained = store.folders.remove(at);
    assert_eq!(count_secrets(&drained, &secrets), 0);
    store.start();
    assert!(!store.log().contains("the catalog") && !store.log().contains("missing"), "{}", store.log());
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_disk_that_is_called_empty_keeps_no_secrets_until_its_drain_is_cancelled() {
    let (mut store, secrets) = with_secrets(&["--catalog-copies", "3", "--redundancy", "2+1"]);
    let disk = store.folders[0].clone();
    let id = id_of(&store, 0);
    assert_eq!(count_secrets(&disk, &secrets), 3);
    let drained = store.lode(&["drain", &id]);
    assert_says(&printed(&drained), &["is empty and can be removed"]);
    assert_says(&String::from_utf8_lossy(&drained.stderr), &["d2/lode.sys/root.key"]);
    assert_eq!(count_secrets(&disk, &secrets), 0);

    store.process().kill();
    store.start();
    assert_holds(&store, 0..10);
    assert_eq!(count_secrets(&disk, &secrets), 0);
    printed(&store.lode(&["drain", &id, "--cancel"]));
    wait::until_true(LIMIT, "the disk has the keys again", || count_secrets(&disk, &secrets) >= 2);

    let user = format!("{}:{}", store.key.0, store.key.1);
    let _ = Curl::run(&["--user", &user, "-X", "POST", &format!("http://{}/cluster/{id}/drain", store.console)])
        .expect(200);
    wait::until_true(LIMIT, "a drain that nobody watches erases them", || count_secrets(&disk, &secrets) == 0);
}

#[test]
#[ignore = "needs curl"]
fn two_disks_go_on_with_one_and_say_so() {
    let mut store = filled(2);
    folder::remove(&store.folders[1]);
    wait::until_true(LIMIT, "a write succeeds again", || store.send("PUT", "/photos/10", "photo 10").status == 200);
    assert_holds(&store, 0..11);
    wait::until_true(LIMIT, "the log warns", || store.log().contains("only 1 copy instead of 2"));
    assert_says(&status(&store), &["only 1 copy instead of 2"]);
    store.stop();
    assert!(!store.folders[1].exists(), "the server has written to the place of a disk that is gone");
}

#[test]
#[ignore = "needs root"]
fn the_mount_point_of_a_disk_that_is_not_mounted_stays_empty() {
    let mut store = OneMachine::with_folders(3).and(&["--buckets", "photos"]);
    let mount_point = store.scratch.join("mount point");
    let disk = Disk::mount(&mount_point);
    std::os::unix::fs::symlink(mount_point.join("lode"), &store.folders[2]).expect("a link can be made");
    store.start();
    fill(&store, 0..3);
    store.stop();
    drop(disk);
    store.start();
    assert_says(&store.log(), &["nothing is mounted on", "is missing"]);
    assert_holds(&store, 0..3);
    assert_eq!(fs::read_dir(&mount_point).expect("it is there").count(), 0);
}

#[test]
#[ignore = "needs root"]
fn a_full_store_starts_and_deletes() {
    let disk = folder::SmallDisk::mount(32 << 20);
    let mut store = OneMachine::with_folders(0).and(&["--buckets", "photos"]);
    store.folders.push(disk.path().join("lode"));
    store.start();
    fill(&store, 0..10);
    store.stop();
    let fills = Command::new("cp").arg("/dev/zero").arg(disk.path().join("filling")).output().expect("cp runs");
    assert!(!fills.status.success());
    store.start();
    assert_holds(&store, 0..10);
    let _ = store.send("PUT", "/photos/refused", "a").expect(507);
    let _ = store.send("DELETE", "/photos/0", "").expect(204);
    store.stop();
}

#[test]
#[ignore = "takes minutes: tests/run --all"]
fn a_disk_that_hangs_ends_the_server_only_if_it_has_the_catalog_and_stops_no_start() {
    let mut store = OneMachine::with_folders(4).and(&["--buckets", "photos", "--copies", "3"]).and(&SINGLE_CATALOG);
    let disks = [0, 1].map(|at| Disk::mount(&store.folders[at]));
    store.start();
    fill(&store, 0..10);
    await_copies(&store, 3);
    assert_eq!(store.catalog_folder(), 0);
    disks[1].hang();
    fill(&store, 10..20);
    assert_holds(&store, 0..20);
    disks[1].go_on();
    await_copies(&store, 3);
    disks[0].hang();
    wait::until_true(LIMIT, "the server gives up", || {
        store.log().contains("its disk does not respond. The server is exiting")
    });
    // The kernel lets a process end only once its disk answers.
    disks[0].go_on();
    assert_eq!(store.process().wait(LIMIT).code(), Some(1));
    disks[0].hang();
    store.start();
    assert_says(&store.log(), &["has not answered", "the catalog was rebuilt"]);
    assert_holds(&store, 0..20);
}
