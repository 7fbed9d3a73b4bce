//! `lode catalog` reaches a mirrored catalog through any disk, and its backups can be restored.

use std::fs;
use std::os::unix::fs::{DirBuilderExt as _, FileTypeExt as _, PermissionsExt as _};

use lode_tests::server::OneMachine;
use serde_json::Value;

use super::ledger::Ledger;
use super::{MIRROR, RECONCILED, THREE_COPIES, assert_no_recovery, await_format, await_members, started};
use crate::server::recovery::set_aside;
use crate::server::{assert_says, printed};

const PURGE: [&str; 5] = ["purge", "s3://photos", "--until", "now", "--yes"];

/// Runs `lode catalog` with the catalog's usual path on the disk at this position, and returns its output.
#[track_caller]
fn catalog_command(store: &OneMachine, through: usize, arguments: &[&str]) -> String {
    let url = format!("sqlite:{}", store.folders[through].join("lode.sys/catalog/catalog.db").display());
    let mut all = vec!["catalog"];
    all.extend_from_slice(arguments);
    all.extend(["--catalog", url.as_str()]);
    printed(&store.lode(&all))
}

/// Waits for the three members of a store with four disks, and returns the position of the other disk.
fn disk_without_copy(store: &OneMachine) -> usize {
    let members = await_members(store, 3);
    (0..store.folders.len()).find(|at| !members.contains(at)).unwrap()
}

/// Leaves one kept version.
fn write_twice(store: &OneMachine, key: &str) {
    for body in ["old", "new"] {
        let _ = store.s3_client().put(&format!("/photos/{key}"), body.as_bytes()).expect(200);
    }
}

/// Runs each command, and checks that it has seen the latest object and the changes of the commands before it.
#[track_caller]
fn run_all_commands(store: &OneMachine, through: usize, latest_key: &str, redundancy: &str) {
    let backup = store.scratch.join(&format!("{latest_key}.db"));
    catalog_command(store, through, &["backup", &backup.to_string_lossy()]);
    let bytes = fs::read(backup).unwrap();
    assert!(bytes.starts_with(b"SQLite format 3"));
    assert!(bytes.windows(latest_key.len()).any(|window| window == latest_key.as_bytes()), "the backup is outdated");

    assert_says(&catalog_command(store, through, &PURGE), &["purged versions: 1 ("]);
    catalog_command(store, through, &["set-redundancy", redundancy, "--bucket", "photos", "--yes"]);

    let export = store.scratch.join(&format!("{latest_key}.json"));
    catalog_command(store, through, &["export-settings", &export.to_string_lossy()]);
    assert_says(&fs::read_to_string(export).unwrap(), &[&format!(r#""redundancy": "{redundancy}""#)]);
}

#[test]
#[ignore = "needs the release build"]
fn commands_work_through_a_disk_without_a_copy_beside_the_server_and_offline() {
    let mut store = started(4, &THREE_COPIES);
    printed(&store.lode(&["bucket", "create", "photos", "--undo", "1d"]));
    let through = disk_without_copy(&store);

    // Whoever can connect can read the secrets of all access keys.
    let socket = fs::metadata(store.folders[through].join(MIRROR).join("socket")).unwrap();
    assert!(socket.file_type().is_socket());
    assert_eq!(socket.permissions().mode() & 0o077, 0, "other users may connect");

    write_twice(&store, "beside-the-server");
    run_all_commands(&store, through, "beside-the-server", "4");

    // A kill leaves a socket on which nobody listens, and commits that are only in the journals.
    write_twice(&store, "before-the-kill");
    store.process().kill();
    run_all_commands(&store, through, "before-the-kill", "3");

    store.start();
    assert_no_recovery(&store);
    let redundancy: Value = serde_json::from_str(&printed(&store.lode(&["redundancy", "--json"]))).unwrap();
    assert_eq!(redundancy["buckets"]["photos"], "3");
    assert_says(&catalog_command(&store, through, &PURGE), &["purged versions: 0 ("]);
}

/// Follows the steps of the manual, on the disk that `choose_disk` returns.
fn restore_backup(choose_disk: fn(&OneMachine) -> usize) {
    let mut store = started(4, &THREE_COPIES);
    let mut ledger = Ledger::new(&store);
    await_members(&store, 3);
    let disk = choose_disk(&store);
    ledger.write();
    let backup = store.scratch.join("backup.db");
    catalog_command(&store, disk, &["backup", &backup.to_string_lossy()]);
    ledger.write();
    store.stop();

    let directory = store.folders[disk].join("lode.sys/catalog");
    if directory.exists() {
        fs::rename(&directory, store.scratch.join("old-catalog")).unwrap();
    }
    fs::DirBuilder::new().mode(0o700).create(&directory).unwrap();
    fs::copy(&backup, directory.join("catalog.db")).unwrap();
    store.start();
    assert_says(&store.log(), &[RECONCILED]);
    assert!(store.folders.iter().any(|disk| set_aside(disk) > 0), "the mirror was not set aside");
    ledger.assert_contents(&store);
    await_members(&store, 3);
    await_format(&store, 4);
}

#[test]
#[ignore = "needs the release build"]
fn a_restored_backup_is_noticed_reconciled_and_mirrored_again() {
    restore_backup(OneMachine::catalog_folder);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_backup_is_also_noticed_on_a_disk_without_a_copy() {
    restore_backup(disk_without_copy);
}
