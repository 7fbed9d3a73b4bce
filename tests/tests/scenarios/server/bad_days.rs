//! Each test brings about a state, follows the advice word for word, and ends with a healthy store.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::process::Command;

use lode_tests::base::process::Signal;
use lode_tests::base::wait;
use lode_tests::disks::folder;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::server::{LIMIT, OneMachine};
use lode_tests::verdict::{Judged as _, commands};

use super::{assert_holds, assert_says, await_copies, fill, filled, printed};

#[track_caller]
pub(super) fn follow(store: &OneMachine, advice: &str, verb: &str) {
    commands(advice, verb).iter().for_each(|command| _ = printed(&store.lode(command)));
}

fn unplug(store: &OneMachine, at: usize) {
    fs::rename(&store.folders[at], store.scratch.join(&format!("unplugged-{at}"))).unwrap();
}

#[track_caller]
fn run(command: &mut Command) {
    printed(&command.output().unwrap());
}

#[test]
#[ignore = "needs curl"]
fn a_disk_that_dies_is_replaced_without_a_restart() {
    let mut store = filled(6);
    unplug(&store, 3);
    let advice = store.await_cause("disk_failed");
    let status = printed(&store.lode(&["status"]));
    assert_says(status.lines().next().unwrap(), &["d4 has failed"]);
    assert!(!status.contains("fewer shards") && !status.contains("redundancy set"), "{status}");
    assert!(store.page("/cluster").json()["space"]["free_bytes"].as_u64() > Some(0));
    assert_says(&store.page("/metrics").text(), &[r#"lode_verdict{cause="disk_failed",level="warning"} 1"#]);
    wait::until_true(LIMIT, "the log has the advice", || store.log().contains(&advice));
    let _ = store.page("/readyz").expect(200);

    let too_early = store.lode(&commands(&advice, "replace")[0]);
    assert_says(&String::from_utf8_lossy(&too_early.stderr), &["d4 does not exist"]);
    fs::create_dir(&store.folders[3]).unwrap();
    follow(&store, &advice, "replace");
    fill(&store, 10..20);
    store.await_filled();
    await_copies(&store, 3);
    store.await_health();
    store.process().kill();
    store.start();
    assert_says(&store.printed(), &["on 6 disks"]);
    assert_holds(&store, 0..20);
    store.await_health();
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_disk_that_dies_is_given_up_without_a_restart() {
    let store = filled(6);
    unplug(&store, 3);
    follow(&store, &store.await_cause("disk_failed"), "forget");
    follow(&store, &store.await_cause("too_few_disks"), "redundancy set");
    store.await_health();
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_disk_that_is_absent_at_the_start_is_replaced_without_another() {
    let mut store = filled(6);
    store.stop();
    unplug(&store, 3);
    store.start();
    let advice = store.await_cause("disk_missing");
    fs::create_dir(&store.folders[3]).unwrap();
    follow(&store, &advice, "replace");
    store.await_filled();
    store.await_health();
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn locks_hold_back_other_versions_only_while_absent_disks_may_know_of_one() {
    let mut store = filled(6);
    let _ = store.send_with("/vault", &["-X", "PUT", "-H", "x-amz-bucket-object-lock-enabled:true"]).expect(200);
    let [first, second] = ["/vault/a", "/vault/b"].map(|path| {
        format!("{path}?versionId={}", store.send("PUT", path, "free").header("x-amz-version-id").unwrap())
    });
    let lose_catalog = |store: &mut OneMachine| {
        store.stop();
        unplug(store, store.catalog_folder());
        store.start();
    };
    lose_catalog(&mut store);
    let _ = store.send("DELETE", &first, "").expect(204);

    lose_catalog(&mut store);
    assert_says(
        &store.send("DELETE", &second, "").expect(403).text(),
        &["recovered without some disks", "lode status"],
    );
    let advice = store.await_cause("catalog_incomplete");
    follow(&store, &advice, "forget");
    assert_says(&advice, &["restart the server, without the directories"]);
    store.stop();
    store.folders.retain(|folder| folder.exists());
    store.start();
    let _ = store.send("DELETE", &second, "").expect(204);
    follow(&store, &store.await_cause("too_few_disks"), "redundancy set");
    store.await_health();
}

#[test]
#[ignore = "needs curl"]
fn a_disk_with_rot_in_a_segment_is_named_until_a_scrub_finds_none() {
    let store = filled(3);
    // The reads may all go to the other copies, until a compaction drops the damaged ones. Then the new copies are damaged.
    wait::until_true(2 * LIMIT, "a read meets the damage", || {
        for (path, range) in folder::blobs(&store.folders[1].join("lode.sys/data")).into_values() {
            // A compaction may have removed the segment.
            let Ok(file) = fs::File::options().write(true).open(path) else { continue };
            file.write_all_at(b"rot", range.end as u64 - 8).unwrap();
        }
        assert_holds(&store, 0..10);
        store.findings().is_some_and(|all| all.iter().any(|finding| finding["cause"] == "disk_rots"))
    });
    let advice = store.await_cause("disk_rots");
    let after_count = advice.split_once("d2 has ").and_then(|(_, rest)| rest.split_once(' '));
    assert!(after_count.is_some_and(|(_, rest)| rest.starts_with("damaged")), "{advice}");
    wait::until_true(LIMIT, "a scrub finds no damage", || store.lode(&commands(&advice, "scrub")[0]).status.success());
    store.await_health();
}

fn on_small_disk(disk: &SmallDisk, options: &[&str]) -> OneMachine {
    let mut store = OneMachine::with_folders(0).and(&["--buckets", "photos"]).and(options);
    store.folders.push(disk.path().join("store"));
    store.start();
    store
}

#[test]
#[ignore = "needs root"]
fn a_lack_of_inodes_is_named() {
    let disk = SmallDisk::mount(256 << 20);
    let (store, others) = (on_small_disk(&disk, &[]), disk.path().join("others"));
    run(Command::new("mount").args(["-o", "remount,nr_inodes=1000"]).arg(disk.path()));
    fs::create_dir(&others).unwrap();
    let mut names = (0..).map(|number: u32| others.join(number.to_string()));
    wait::until_true(LIMIT, "/readyz names the cause", || {
        names.find(|name| fs::File::create(name).is_err());
        store.page("/readyz").text().contains("no free inodes")
    });
    assert_says(&store.await_cause("no_inodes"), &["Delete other files"]);
    fs::remove_dir_all(others).unwrap();
    store.await_health();
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn deleting_objects_in_parts_makes_room_whatever_the_reserve() {
    let disk = SmallDisk::mount(100 << 20);
    let store = on_small_disk(&disk, &["--reserve", "20MiB"]);
    let mut count = 0;
    while rustix::fs::statvfs(disk.path()).is_ok_and(|disk| disk.f_bavail * disk.f_frsize > 26 << 20) {
        super::redundancy::upload(&store, &format!("/photos/{count}"));
        count += 1;
    }
    // An upload that reaches the reserve could be refused at any of its steps.
    fs::write(disk.path().join("other"), vec![1; 7 << 20]).unwrap();
    assert_says(&store.await_cause("disk_full"), &["Delete objects"]);
    let is_balanced_to = lode_tests::http::get(store.s3, "/minio/health/ready").status() == 200;
    assert!(is_balanced_to && store.page("/readyz").status == 503);
    (0..count).for_each(|number| _ = store.send("DELETE", &format!("/photos/{number}"), "").expect(204));
    store.await_health();
    fill(&store, 0..1);
}

#[test]
#[ignore = "needs curl"]
fn a_backup_that_is_copied_over_a_store_is_refused_with_advice_that_works() {
    let mut store = filled(1);
    store.stop();
    let (folder, backup) = (store.folders[0].clone(), store.scratch.join("backup"));
    run(Command::new("cp").arg("-aT").args([&folder, &backup]));
    let restore = || run(Command::new("cp").arg("-aT").args([&backup, &folder]));
    for is_new_store in [false, true] {
        if is_new_store {
            store.wipe(0);
        }
        store.start();
        let _ = store.send("DELETE", "/photos/0", "").expect(204);
        store.stop();
        restore();
        assert_says(&store.refusal().1, &["copied over another", "copy the backup into an empty one"]);
        store.wipe(0);
        restore();
        store.start();
        assert_holds(&store, 0..10);
        store.stop();
    }
}

#[test]
#[ignore = "needs the release build"]
fn sighup_does_not_end_the_server_and_sigterm_does_although_nobody_reads_its_audit_log() {
    let mut store = OneMachine::with_folders(1).and(&["--buckets", "photos", "--audit-log"]);
    let pipe = store.scratch.join("pipe");
    run(Command::new("mkfifo").arg(&pipe));
    store.options.push(pipe.into());
    store.start();
    store.process().signal(Signal::HUP);
    wait::until_true(LIMIT, "the signal is logged", || store.log().contains("certificates are read again"));
    (0..100).for_each(|_| _ = lode_tests::http::get(store.s3, &format!("/photos/{}", "long".repeat(250))).expect(403));
    store.stop();
}
