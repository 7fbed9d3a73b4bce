//! A start that cannot work ends with one sentence, and changes nothing.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;

use lode_tests::disks::folder::SmallDisk;
use lode_tests::server::OneMachine;

use super::{assert_holds, assert_says, filled, printed};

/// The names and sizes of everything in these folders.
fn content(folders: &[PathBuf]) -> Vec<u8> {
    let list = ["-type", "f", "-printf", "%p %s %T@\n", "-o", "-print"];
    Command::new("find").args(folders).args(list).output().expect("find runs").stdout
}

#[track_caller]
fn assert_refused(store: &mut OneMachine, status: i32, parts: &[&str]) {
    let before = content(&store.folders);
    let (ended, log) = store.refusal();
    assert_says(&log, parts);
    assert_eq!((ended, log.lines().count(), store.printed()), (Some(status), 1, String::new()), "{log}");
    assert!(content(&store.folders) == before, "the folders were changed: {log}");
}

fn plant(folder: &Path, name: &str) {
    let file = folder.join(name);
    fs::create_dir_all(file.parent().expect("it is in a folder"))
        .and_then(|()| fs::write(&file, "x"))
        .expect("it is written");
}

#[test]
#[ignore = "needs the release build"]
fn other_peoples_files_are_not_covered() {
    for (name, parts) in [
        (".minio.sys/format.json", ["MinIO data", "lode import"]),
        ("photos/a.jpg", ["\"photos\"", "empty directory"]),
        ("notes.txt", ["\"notes.txt\"", "empty directory"]),
        ("lode.json", ["`lode data`", "empty directory"]),
    ] {
        let mut store = OneMachine::with_folders(2);
        plant(&store.folders[1], name);
        assert_refused(&mut store, 2, &parts);
    }
}

#[test]
#[ignore = "needs the release build"]
fn an_address_that_cannot_be_had_is_named() {
    let mut store = OneMachine::with_folders(1);
    for (address, option) in [(store.s3, "--address :PORT"), (store.console, "--console-address :PORT")] {
        let _taken = TcpListener::bind(address).expect("the port is free");
        assert_refused(&mut store, 1, &["is in use", option]);
    }
    store.console = store.s3;
    assert_refused(&mut store, 2, &["two ports"]);
    store.s3 = "192.0.2.1:9000".parse().expect("it is an address");
    assert_refused(&mut store, 1, &["not an address of this machine", "--address :9000"]);
}

#[test]
#[ignore = "needs root"]
fn a_folder_that_cannot_be_written_is_named() {
    let (disk, mut store) = (SmallDisk::mount(1 << 20), OneMachine::with_folders(1));
    store.folders.push(disk.path().join("lode"));
    fs::write(disk.path().join("filling"), vec![0; 1 << 20]).expect("it fits");
    assert_refused(&mut store, 1, &["No space left", "choose another directory"]);
    printed(&Command::new("mount").args(["-o", "remount,ro"]).arg(disk.path()).output().expect("mount runs"));
    assert_refused(&mut store, 1, &["read-only", "mount it read-write"]);
    store.folders[1] = disk.path().join("filling");
    assert_refused(&mut store, 2, &["is a file"]);
}

#[test]
#[ignore = "needs curl"]
fn folders_that_are_not_one_store_are_named() {
    let (mut store, mut other) = (filled(2), filled(1));
    let (own, copy) = (store.folders.clone(), store.scratch.join("copy"));
    other.stop();
    let other_folders = std::mem::replace(&mut other.folders, own.clone());
    let (status, log) = other.refusal();
    assert!(status == Some(1) && log.contains("another `lode server` uses"), "{log}");
    store.stop();
    printed(&Command::new("cp").arg("-a").args([&own[1], &copy]).output().expect("cp runs"));
    for (more, part) in [
        (&other_folders[0], "two different stores"),
        (&copy, "a copy of the other"),
        (&own[1].join("."), "given twice"),
        (&own[1].join("inner"), "is inside of"),
    ] {
        store.folders = [&own[..], std::slice::from_ref(more)].concat();
        assert_refused(&mut store, 2, &[part]);
    }
    store.folders = own;
    store.start();
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "needs the release build"]
fn several_machines_need_all_of_their_options() {
    let mut store = OneMachine::with_folders(1).and(&["--catalog", "postgres://db/lode"]);
    assert_refused(&mut store, 2, &["--bus", "--cluster-key", "--cluster-address"]);
}
