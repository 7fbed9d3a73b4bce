//! No disk is special: the catalog comes back by itself.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::process::Command;

use lode_tests::base::extent::{rounds, some_or_all};
use lode_tests::base::process::Process;
use lode_tests::base::wait;
use lode_tests::disks::ext4::Ext4;
use lode_tests::peers::curl::Curl;
use lode_tests::server::{LIMIT, OneMachine};

use super::{SINGLE_CATALOG, assert_holds, assert_says, await_copies, fill, filled, filled_with, printed};

const CATALOG: &str = "lode.sys/catalog/catalog.db";

pub(super) fn set_aside(folder: &Path) -> usize {
    let names = fs::read_dir(folder.join("lode.sys")).expect("it is a disk").flatten();
    names.filter(|entry| entry.file_name().to_string_lossy().starts_with("catalog-set-aside-")).count()
}

/// Kills the server while clients write, once they have got acknowledgements for small and large objects.
fn kill_under_load(store: &mut OneMachine) {
    let ledger = store.scratch.join("ledger");
    let done = |size: &str| {
        let text = fs::read_to_string(&ledger).unwrap_or_default();
        text.lines().filter(|line| line.starts_with("done") && line.ends_with(size)).count()
    };
    let before = (done(""), done("\t16777216"));
    let mut command = store.client("server_ledger.py");
    command.arg("write").arg(&ledger);
    let mut writers = Process::start("writers", &command, store.scratch.path());
    wait::until_true(LIMIT, "objects are acknowledged", || {
        assert!(writers.is_alive(), "{}", writers.stderr());
        done("") > before.0 + 100 && done("\t16777216") > before.1
    });
    store.process().kill();
    assert!(writers.wait(LIMIT).success(), "{}", writers.stderr());
}

#[track_caller]
fn assert_ledger_holds(store: &OneMachine) {
    let checked = store.client("server_ledger.py").arg("check").arg(store.scratch.join("ledger")).output();
    let checked = checked.expect("the client runs");
    assert!(checked.status.success(), "{}\n{}", String::from_utf8_lossy(&checked.stderr), store.log());
}

#[test]
#[ignore = "needs Python"]
fn every_acknowledged_object_outlives_a_kill_and_any_one_of_six_disks() {
    let mut store = OneMachine::with_folders(6).and(&["--buckets", "ledger"]);
    store.start();
    for round in 0..rounds("LODE_CRASH_ROUNDS", 1, 8) {
        kill_under_load(&mut store);
        // Every other round hits the catalog.
        let at = (store.catalog_folder() + if round % 2 == 0 { 0 } else { fastrand::usize(1..6) }) % 6;
        store.wipe(at);
        store.start();
        assert_eq!(store.log().contains("the catalog was rebuilt"), round % 2 == 0, "{}", store.log());
        assert_ledger_holds(&store);
        await_all_copies(&store);
    }
}

/// Waits until an audit has found all copies and shards.
fn await_all_copies(store: &OneMachine) {
    wait::until_true(LIMIT, "all copies are made", || {
        let counted = &store.page("/cluster").expect(200).json()["upkeep"]["counted"];
        counted["outdated"] == false && counted["short"] == 0 && counted["awaited"] == 0
    });
    store.await_filled();
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn every_object_outlives_any_two_of_six_disks_once_all_copies_are_made() {
    let mut store = OneMachine::with_folders(6).and(&["--buckets", "ledger"]);
    store.start();
    kill_under_load(&mut store);
    store.start();
    let pairs = (0..6).flat_map(|one| (one + 1..6).map(move |other| [one, other]));
    for pair in pairs.take(some_or_all(1, 15)) {
        await_all_copies(&store);
        store.process().kill();
        pair.into_iter().for_each(|at| store.wipe(at));
        store.start();
        assert_ledger_holds(&store);
    }
}

#[test]
#[ignore = "needs curl"]
fn keys_and_settings_come_back_also_after_the_root_password_was_changed() {
    let mut store = filled(2);
    let created = printed(&store.lode(&["key", "create", "--json", "--read-only"]));
    let created: serde_json::Value = serde_json::from_str(&created).expect("it is JSON");
    let _ = store.send("PUT", "/empty", "").expect(200);
    let _ = store.send("PUT", "/deleted", "").expect(200);
    for (method, target, status) in
        [("PUT", "/deleted/a", 200), ("DELETE", "/deleted/a", 204), ("DELETE", "/deleted", 204)]
    {
        let _ = store.send(method, target, "").expect(status);
    }
    printed(&store.lode(&["bucket", "set", "photos", "--old-versions", "2", "--public", "read"]));
    fill(&store, 0..1);
    store.stop();
    store.wipe(store.catalog_folder());
    store.options = vec!["--recover-without-missing-disks".into()];
    store.variables[1].1 = "another-secret".into();
    store.key.1 = "another-secret".into();
    store.start();
    assert_says(
        &store.log(),
        &["the catalog is lost", "generation 2", "11 versions", "1 user or access key", "2 buckets"],
    );
    store.key = ["id", "secret"].map(|part| created[part].as_str().expect("it is a text").to_owned()).into();
    assert_holds(&store, 0..10);
    assert_eq!(store.send("GET", "/photos?prefix=0&versions=", "").expect(200).text().matches("<Version>").count(), 2);
    assert_eq!(["/empty", "/deleted"].map(|bucket| store.send("GET", bucket, "").status), [200, 404]);
    assert_eq!(Curl::run(&[&format!("http://{}/photos/1", store.s3)]).status, 200);
}

/// Makes changes to the key `0`. Then the catalog is lost, and one disk is as it was before them. Returns how many versions the key has
/// after the recovery.
fn versions_after_recovery_with_old_disk(change: impl FnOnce(&OneMachine)) -> usize {
    let mut store = filled_with(3, &SINGLE_CATALOG);
    store.stop();
    let with_catalog = store.catalog_folder();
    let other = (with_catalog + 1) % 3;
    let earlier_state = store.scratch.join("earlier");
    printed(&Command::new("cp").arg("-aT").args([&store.folders[other], &earlier_state]).output().expect("cp runs"));
    store.start();
    change(&store);
    store.stop();

    fs::remove_dir_all(&store.folders[other]).expect("the disk is there");
    fs::rename(earlier_state, &store.folders[other]).expect("it is the same file system");
    for suffix in ["", "-wal", "-shm"] {
        let _is_missing = fs::remove_file(store.folders[with_catalog].join(format!("{CATALOG}{suffix}")));
    }
    store.start();
    assert_says(&store.log(), &["the catalog was rebuilt"]);
    assert_holds(&store, 0..10);
    store.send("GET", "/photos?prefix=0&versions=", "").expect(200).text().matches("<Version>").count()
}

#[test]
#[ignore = "needs curl"]
fn what_a_disk_has_not_deleted_stays_overwritten_after_the_limit_of_old_versions_is_raised() {
    let versions = versions_after_recovery_with_old_disk(|store| {
        fill(store, 0..1);
        printed(&store.lode(&["bucket", "set", "photos", "--old-versions", "3"]));
        fill(store, 0..1);
    });
    assert_eq!(versions, 2);
}

#[test]
#[ignore = "needs curl"]
fn a_replaced_null_version_stays_gone_after_its_successor_is_removed() {
    let versions = versions_after_recovery_with_old_disk(|store| {
        for versioning in ["on", "off"] {
            printed(&store.lode(&["bucket", "set", "photos", "--versioning", versioning]));
            fill(store, 0..1);
        }
        assert_eq!(store.send("DELETE", "/photos/0?versionId=null", "").status, 204);
    });
    assert_eq!(versions, 1);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_key_that_is_revoked_on_a_full_disk_stays_revoked() {
    let disk = lode_tests::disks::folder::SmallDisk::mount(32 << 20);
    let mut store = OneMachine::with_folders(0).and(&["--buckets", "photos", "--reserve", "8MiB"]);
    store.folders.push(disk.path().join("lode"));
    store.start();
    let created = printed(&store.lode(&["key", "create", "--json"]));
    let created: serde_json::Value = serde_json::from_str(&created).expect("it is JSON");
    let id = created["id"].as_str().expect("it is a text");
    let body = "a".repeat(100_000);
    let mut statuses = (0..400).map(|number| store.send("PUT", &format!("/photos/{number}"), &body).status);
    assert_eq!(statuses.find(|status| *status != 200), Some(507));
    fs::write(disk.path().join("filling"), vec![1; 1 << 20]).expect("the reserve has room");
    wait::until_true(LIMIT, "the disk is full", || store.send("PUT", "/photos/small", "a").status == 507);
    printed(&store.lode(&["key", "delete", id]));
    store.process().kill();
    for suffix in ["", "-wal", "-shm"] {
        let _is_missing = fs::remove_file(store.folders[0].join(format!("{CATALOG}{suffix}")));
    }
    store.start();
    assert_says(&store.log(), &["the catalog was rebuilt"]);
    assert!(!printed(&store.lode(&["key", "list"])).contains(id));
}

#[test]
#[ignore = "needs curl"]
fn a_disk_that_returns_has_its_older_catalog_set_aside_and_its_objects_added() {
    let mut store = filled(2);
    store.stop();
    let both = store.folders.clone();
    // With this option, each half runs without the other, and takes objects.
    store.options.push("--recover-without-missing-disks".into());
    for (half, numbers) in [(1, 10..15), (0, 15..20)] {
        store.folders = vec![both[half].clone()];
        store.start();
        assert_eq!(store.log().contains("the catalog was rebuilt"), half == 1);
        fill(&store, numbers);
        for target in ["/twice".to_owned(), format!("/twice/{half}")] {
            let _ = store.send("PUT", &target, "").expect(200);
        }
        let _ = store.send("DELETE", &format!("/photos/{half}"), "").expect(204);
        store.stop();
    }
    store.folders = both;
    store.start();
    assert_says(&store.log(), &["was set aside", "the catalog is now up to date"]);
    assert_eq!((store.catalog_folder(), set_aside(&store.folders[0])), (1, 1));
    assert_holds(&store, 2..20);
    assert_eq!(["/photos/0", "/photos/1"].map(|target| store.send("GET", target, "").status), [404; 2]);
    assert_eq!(["/twice/0", "/twice/1"].map(|target| store.send("GET", target, "").status), [200; 2]);
    fill(&store, 20..21);
    store.stop();
    store.start();
    assert!(!store.log().contains("WARN the catalog"), "{}", store.log());
}

#[test]
#[ignore = "needs curl"]
fn a_catalog_that_is_removed_ends_the_server_and_comes_back() {
    let mut store = filled(3);
    fs::rename(&store.folders[0], store.scratch.join("unplugged")).expect("it can be moved");
    assert_eq!(store.process().wait(LIMIT).code(), Some(1));
    assert_says(&store.log(), &["is lost", "start it again"]);
    store.start();
    assert_says(&store.log(), &["the catalog was rebuilt", "is missing"]);
    fill(&store, 10..12);
    assert_holds(&store, 0..12);
}

#[test]
#[ignore = "needs curl"]
fn a_catalog_that_is_damaged_emptied_or_restored_is_mended_on_a_single_disk() {
    let mut store = filled(1);
    let (catalog, backup) = (store.folders[0].join(CATALOG), store.scratch.join("backup"));
    let url = format!("sqlite:{}", catalog.display());
    printed(&store.lode(&["catalog", "backup", &backup.display().to_string(), "--catalog", &url]));
    let damage = |at| fs::File::options().write(true).open(&catalog)?.write_all_at(&[0xa5; 200], at);
    let harms: [(&dyn Fn() -> std::io::Result<()>, &str); 4] = [
        (&|| fs::copy(&backup, &catalog).map(drop), "the catalog is now up to date: 1 version added"),
        (&|| fs::write(&catalog, ""), "is empty"),
        (&|| damage(0), "is damaged"),
        (&|| damage(100), "is damaged"),
    ];
    for (number, (harm, said)) in (10..).zip(harms) {
        fill(&store, number..number + 1);
        store.stop();
        harm().expect("the catalog can be written");
        store.start();
        assert_says(&store.log(), &[said]);
        assert_holds(&store, 0..number + 1);
    }
}

#[test]
#[ignore = "needs curl"]
fn a_lost_catalog_is_not_rebuilt_unasked_while_absent_disks_could_hide_objects() {
    let mut store = filled(5);
    await_copies(&store, 3);
    store.stop();
    let all = store.folders.clone();
    store.folders.drain(..3);
    assert_says(&store.start_waiting(), &["The catalog is lost", "--recover-without-missing-disks"]);
    store.stop();
    store.options.push("--recover-without-missing-disks".into());
    store.start();
    store.stop();
    store.folders = all;
    store.start();
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_file_system_that_fails_under_the_catalog_ends_the_server_and_is_left_out() {
    for fail in [Ext4::abort, Ext4::shut_down] {
        let mut store = OneMachine::with_folders(0).and(&["--buckets", "photos"]).and(&SINGLE_CATALOG);
        let others = lode_tests::disks::folder::SmallDisk::mount(256 << 20);
        store.folders = vec![store.scratch.join("ext4"), others.path().join("a"), others.path().join("b")];
        let disk = Ext4::mount(&store.folders[0]);
        store.start();
        fill(&store, 0..10);
        assert_eq!(store.catalog_folder(), 0);
        fail(&disk);
        assert_eq!(store.process().wait(LIMIT).code(), Some(1), "{}", store.log());
        store.start();
        assert_says(&store.log(), &["skipping a directory", "the catalog was rebuilt"]);
        fill(&store, 10..12);
        assert_holds(&store, 0..12);
        store.stop();
    }
}

#[test]
#[ignore = "needs the release build"]
fn a_root_key_outlives_a_start_that_ends_after_it_has_made_a_new_disk() {
    let mut store = OneMachine::with_folders(4).and(&["--buckets", "photos"]);
    store.variables.clear();
    store.start();
    let file = store.folders[0].join("lode.sys/root.key");
    let key = fs::read_to_string(&file).expect("it is kept");
    let mut values = key.lines().filter_map(|line| Some(line.split_once('=')?.1.to_owned()));
    store.key = values.next().zip(values.next()).expect("it has an id and a secret");
    // The start learns of this setting only when it recovers the catalog.
    printed(&store.lode(&["redundancy", "set", "1", "--bucket", "photos", "--yes"]));
    store.stop();
    let at = store.catalog_folder();
    store.wipe(at);
    store.start_waiting();
    store.stop();
    assert!(store.folders[at].join("lode.sys/disk.json").exists(), "{}", store.log());
    store.options.push("--recover-without-missing-disks".into());
    store.start();
    assert_eq!(fs::read_to_string(&file).expect("it is kept"), key);
}
