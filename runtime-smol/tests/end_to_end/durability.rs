//! Acknowledged objects survive a kill, lost disks and corruption.

use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{fs, thread};

use lode_tests::base::{content, extent, wait};
use lode_tests::disks::folder;
use lode_tests::http::Request;
use lode_tests::s3::elements;
use lode_tests::verdict::{Judged as _, commands};
use rustix::fs::{Mode, OFlags};

use crate::store::{self, assert_has_samples, put_samples};

#[test]
fn a_kill_during_writes_loses_nothing_that_was_acknowledged() {
    let mut store = store::start(3);
    let s3 = store.s3_client();
    let target = |number: usize| format!("/photos/{number}");
    let body = |number: usize| content::bytes(&target(number), 1 + number % 4 * 100_000);
    let acknowledged = AtomicUsize::new(0);
    let write_until_killed = || {
        for number in 0.. {
            let request = Request { method: "PUT", target: &target(number), headers: &[], body: &body(number) };
            let Ok(reply) = s3.try_send(&request) else { return };
            let _ = reply.expect(200);
            acknowledged.fetch_add(1, Ordering::Relaxed);
        }
    };
    thread::scope(|scope| {
        scope.spawn(write_until_killed);
        wait::until_true(wait::LIMIT, "20 writes are acknowledged", || acknowledged.load(Ordering::Relaxed) >= 20);
        store.process().kill();
    });

    store.start();
    let interrupted = acknowledged.into_inner();
    for number in 0..interrupted {
        content::assert_same(&s3.get(&target(number)).expect(200).body, &body(number), &target(number));
    }
    // The interrupted write is either complete or absent.
    let reply = s3.get(&target(interrupted));
    if reply.status() != 404 {
        content::assert_same(&reply.expect(200).body, &body(interrupted), "the interrupted write");
    }
}

#[test]
fn a_lost_disk_is_reported_and_its_replacement_gets_the_data() {
    let mut store = store::start(3);
    put_samples(&store, "before");
    store.await_health();
    assert_eq!(store.catalog_folder(), 0);
    fs::rename(&store.folders[1], store.scratch.join("unplugged")).unwrap();
    let advice = store.await_cause("disk_failed");
    assert_has_samples(&store, "before");
    put_samples(&store, "meanwhile");

    fs::create_dir(&store.folders[1]).unwrap();
    store::run(&store, &commands(&advice, "replace")[0]);
    store.await_filled();
    store.await_health();

    // Without the third disk, large objects can only be read if the replacement has its shards.
    store.stop();
    fs::remove_dir_all(&store.folders[2]).unwrap();
    store.start();
    assert_has_samples(&store, "before");
    assert_has_samples(&store, "meanwhile");
}

#[test]
fn two_of_six_disks_may_be_lost_even_with_the_catalog() {
    let mut store = store::start(6);
    put_samples(&store, "kept");
    let _ = store.s3_client().put("/photos/deleted", b"deleted").expect(200);
    let _ = store.s3_client().delete("/photos/deleted").expect(204);
    store.await_health();
    store.stop();

    let with_catalog = store.catalog_folder();
    store.wipe(with_catalog);
    store.wipe((with_catalog + 1) % 6);
    store.start();
    assert_has_samples(&store, "kept");
    let _ = store.s3_client().get("/photos/deleted").expect(404);
}

#[test]
fn a_corrupt_only_copy_is_never_returned_as_the_object() {
    const SIZE_BYTES: usize = 5 << 20;
    let mut store = store::start(1);
    let s3 = store.s3_client();
    let _ = s3.put("/photos/large", &content::bytes("large", SIZE_BYTES)).expect(200);
    store.stop();

    let files = folder::files(&store.folders[0].join("lode.sys/data/blobs"));
    let (path, _) = files.iter().find(|(_, size_bytes)| *size_bytes >= SIZE_BYTES as u64).unwrap();
    let file = fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(b"corruption", 3 << 20).unwrap();

    store.start();
    // The server either refuses the request, or breaks off the body that it has begun to send.
    if let Ok(reply) = s3.try_send(&Request { method: "GET", target: "/photos/large", ..Request::default() }) {
        let _ = reply.expect(503);
    }
    store.await_cause("disk_rots");
}

#[test]
fn damage_is_remembered_after_a_restart_until_it_is_repaired_or_deleted() {
    let mut store = store::start(1);
    let s3 = store.s3_client();
    let _ = s3.put("/photos/large", &content::bytes("large", 1 << 20)).expect(200);
    let _ = s3.put("/photos/packed", b"the content of a small object").expect(200);
    // A start would take damage in a segment's last record for an interrupted write.
    let _ = s3.put("/photos/intact", b"intact").expect(200);
    store.stop();

    let data = store.folders[0].join("lode.sys/data");
    let (large, _) = folder::files(&data.join("blobs")).into_iter().find(|(_, size)| *size >= 1 << 20).unwrap();
    let intact = fs::read(&large).unwrap();
    fs::File::options().write(true).open(&large).unwrap().write_all_at(b"corruption", 500_000).unwrap();
    let (_, segment) = folder::segments(&data).pop_first().unwrap();
    let offset = fs::read(&segment).unwrap().windows(12).position(|bytes| bytes == b"small object").unwrap();
    fs::File::options().write(true).open(segment).unwrap().write_all_at(b"rot", offset as u64).unwrap();

    store.start();
    let status: serde_json::Value = serde_json::from_slice(&store.lode(&["status", "--json"]).stdout).unwrap();
    let disk = status["data_servers"][0]["address"].as_str().unwrap();
    assert!(!store.lode(&["scrub", disk]).status.success());
    store.process().kill();
    store.start();
    let unreadable = store.lode(&["unreadable"]);
    let listed = String::from_utf8_lossy(&unreadable.stdout);
    assert_eq!(unreadable.status.code(), Some(5), "{listed}");
    assert!(listed.contains("s3://photos/large\n") && listed.contains("s3://photos/packed\n"), "{listed}");
    assert!(store.findings().unwrap().iter().any(|finding| finding["cause"] == "disk_rots"));

    // The first copy check begins ten seconds after a start.
    if extent::some_or_all(false, true) {
        store.await_cause("objects_unreadable");
    }

    let _ = s3.delete("/photos/packed").expect(204);
    store.stop();
    fs::write(&large, intact).unwrap();
    store.start();
    wait::until_true(wait::LIMIT, "the repaired file is read again", || store.lode(&["unreadable"]).status.success());
    content::assert_same(&s3.get("/photos/large").expect(200).body, &content::bytes("large", 1 << 20), "large");
    if extent::some_or_all(false, true) {
        store.await_health();
    }
}

#[test]
fn a_segment_that_was_truncated_while_the_server_was_stopped_is_reported() {
    let mut store = store::start(3);
    put_samples(&store, "kept");
    store.stop();

    let (_, segment) = folder::segments(&store.folders[1].join("lode.sys/data")).pop_first().unwrap();
    fs::File::options().write(true).open(segment).unwrap().set_len(100).unwrap();
    store.start();
    let advice = store.await_cause("disk_rots");
    assert!(advice.contains("/d2 has lost"), "{advice}");
    let log = store.log();
    let errors: Vec<_> = log.lines().filter(|line| line.contains("lost_bytes")).collect();
    assert!(matches!(errors[..], [only] if only.contains("/d2/")), "{log}");
    assert_has_samples(&store, "kept");

    // The next heartbeat, which ends the warning, is seconds away.
    if extent::some_or_all(false, true) {
        store::run(&store, &commands(&advice, "scrub")[0]);
        store.await_health();
    }
}

#[test]
fn a_restart_during_a_rebuild_does_not_make_the_store_look_healthy() {
    let mut store = store::start(3);
    put_samples(&store, "kept");
    store.stop();
    store.wipe(1);
    store.start();
    store.stop();

    store.start();
    let status: serde_json::Value = serde_json::from_str(&store::run(&store, &["status", "--json"])).unwrap();
    let says_unchecked = status["verdict"].as_array().unwrap().iter().any(|finding| finding["cause"] == "unchecked");
    // On a very slow machine, the first check may be over already.
    assert_eq!(says_unchecked, status["upkeep"]["counted"].is_null(), "{status}");
}

#[test]
fn a_disk_that_is_swapped_during_the_start_does_not_get_the_old_id() {
    let mut store = store::start(3);
    store.stop();

    // The start reads this file after it has identified its disks, and before it opens them. A pipe holds it there.
    let pipe = store.folders[2].join("lode.sys/bucket-folders");
    let _may_not_exist = fs::remove_file(&pipe);
    rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, Mode::RWXU).unwrap();
    store.spawn();
    let writer = wait::until(wait::LIMIT, "the start reads the pipe", || {
        rustix::fs::open(&pipe, OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).ok()
    });
    store.wipe(2);
    drop(writer);

    wait::until_true(wait::LIMIT, "the start is over", || {
        !store.process().is_alive() || store.printed().contains("API:")
    });
    assert!(!store.folders[2].join("lode.sys").exists(), "the new disk was written to");
    assert_eq!(store.process().wait(wait::LIMIT).code(), Some(1));
    assert!(store.log().contains("/d3 no longer holds disk-"), "{}", store.log());

    store.start();
    assert!(store.log().contains("was replaced by a new disk"), "{}", store.log());
}

#[test]
fn a_recovery_keeps_the_times_of_the_latest_objects() {
    let mut store = store::start(3);
    let s3 = store.s3_client();
    for number in 0..20 {
        let _ = s3.put(&format!("/photos/{number}"), b"new").expect(200);
    }
    let times = || elements(&s3.get("/photos").expect(200), "LastModified");
    let before = times();
    store.process().kill();
    store.start_without_catalog();
    assert_eq!((times(), before.len()), (before, 20));
}

#[test]
fn an_object_whose_only_label_is_corrupt_is_recovered() {
    const PACKED_BYTES: usize = 30_000;
    const FILE_BYTES: usize = 600_000;
    let mut store = store::start(1);
    let s3 = store.s3_client();
    for size_bytes in [PACKED_BYTES, FILE_BYTES] {
        let _ = s3.put(&format!("/photos/{size_bytes}"), &vec![7; size_bytes]).expect(200);
    }
    store.stop();
    let blobs = folder::blobs(&store.folders[0].join("lode.sys/data"));
    for (path, at) in blobs.values().filter(|(_, at)| at.len() >= PACKED_BYTES) {
        let label_at = if at.len() >= FILE_BYTES { at.end - 56 } else { at.start + 48 };
        fs::File::options().write(true).open(path).unwrap().write_all_at(b"rot", label_at as u64).unwrap();
    }
    store.start_without_catalog();
    assert!(store.log().contains("the id of 2 versions could not be read"), "{}", store.log());
    for size_bytes in [PACKED_BYTES, FILE_BYTES] {
        assert!(s3.get(&format!("/photos/{size_bytes}")).expect(200).body == vec![7; size_bytes]);
    }
}
