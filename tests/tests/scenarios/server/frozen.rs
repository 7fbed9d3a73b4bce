//! Real file systems freeze and die under load.

use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::RwLock;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;
use std::{fs, thread};

use lode_tests::base::{content, extent, wait};
use lode_tests::disks::ext4::Ext4;
use lode_tests::disks::folder;
use lode_tests::server::{LIMIT, OneMachine};
use lode_tests::verdict::Judged as _;

use super::bad_days::follow;
use super::{SINGLE_CATALOG, assert_holds, assert_says, fill};

/// Declare the store first: the disks must thaw before it can be killed.
pub(super) fn mounted(count: usize, options: &[&str]) -> (OneMachine, Vec<Ext4>) {
    let mut store = OneMachine::with_folders(count).and(&["--buckets", "photos"]).and(options);
    // A pool that the disks shared would be used up in seconds, not in minutes.
    store.variables.push(("BLOCKING_MAX_THREADS".into(), "8".into()));
    let disks = store.folders.iter().map(|folder| Ext4::mount_thick(folder)).collect();
    store.start();
    fill(&store, 0..10);
    (store, disks)
}

/// Six disks, of which only the first has the catalog.
fn mounted_with_single_catalog() -> (OneMachine, Vec<Ext4>) {
    let (store, disks) = mounted(6, &SINGLE_CATALOG);
    assert_eq!(store.catalog_folder(), 0);
    (store, disks)
}

/// Waits until the store reports that this disk has failed, and returns its advice.
pub(super) fn await_failure(store: &OneMachine, at: usize) -> String {
    let named = format!("d{} has failed", at + 1);
    store.await_verdict(&named, |all| {
        let finding = all.iter().find(|finding| finding["summary"].to_string().contains(&named))?;
        Some(finding["remedy"].to_string())
    })
}

/// Mounts an empty disk in the place of this one.
pub(super) fn mount_new_disk(store: &OneMachine, disks: &mut Vec<Ext4>, at: usize) {
    drop(disks.remove(at));
    disks.insert(at, Ext4::mount_thick(&store.folders[at]));
}

/// A longer body is not held in memory, so Lode cannot send it to other disks once it has begun.
const MAX_HELD_BYTES: usize = 1 << 20;

/// Lets a fault wait for a moment in which no client is uploading more than [`MAX_HELD_BYTES`].
#[derive(Default)]
struct StreamedUploads(RwLock<()>);

impl StreamedUploads {
    fn between(&self, fault: impl FnOnce()) {
        let _paused = self.0.write().unwrap();
        fault();
    }
}

/// Clients write, read and delete small and large objects during `faults`. No request may fail.
fn under_load(store: &OneMachine, faults: impl FnOnce(&StreamedUploads)) {
    let (is_over, rounds) = (AtomicBool::new(false), AtomicU32::new(0));
    let streamed = StreamedUploads::default();
    let client = |size: usize| {
        let (file, body) = (store.scratch.join(&format!("body-{size}")), content::bytes("body", size));
        fs::write(&file, &body).unwrap();
        while !is_over.load(Ordering::Relaxed) {
            let round = rounds.fetch_add(1, Ordering::Relaxed);
            let path = format!("/photos/load-{size}-{}", round % 10);
            let uploading = (size > MAX_HELD_BYTES).then(|| streamed.0.read().unwrap());
            let _ = store.send_with(&path, &["-T", &file.to_string_lossy()]).expect(200);
            drop(uploading);
            assert!(store.send("GET", &path, "").expect(200).body == body);
            if round.is_multiple_of(3) {
                let _ = store.send("DELETE", &path, "").expect(204);
            }
            thread::sleep(Duration::from_millis(300));
        }
    };
    thread::scope(|scope| {
        let _joined = [100, 600_000, 3 << 20].map(|size| scope.spawn(move || client(size)));
        let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| faults(&streamed)));
        is_over.store(true, Ordering::Relaxed);
        ended.unwrap();
    });
    println!("{rounds:?} rounds");
}

#[test]
#[ignore = "needs root and a loop device"]
fn a_frozen_disk_is_named_and_fails_no_request() {
    let (store, disks) = mounted(6, &[]);
    let frozen_for = Duration::from_secs(extent::rounds("LODE_FROZEN_SECONDS", 10, 70));
    under_load(&store, |_| {
        // The tests of the mirror also freeze the first disk.
        for (at, disk) in disks.iter().enumerate().skip(1).take(extent::some_or_all(1, 5)) {
            disk.freeze();
            let named = format!("d{} does not respond", at + 1);
            store.await_verdict(&named, |all| all.first()?["summary"].as_str()?.contains(&named).then_some(()));
            thread::sleep(frozen_for);
            assert_holds(&store, 0..10);
            disk.thaw();
            store.await_health();
        }
    });
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_frozen_disk_with_the_catalog_is_named_and_stops_the_server() {
    let (mut store, disks) = mounted_with_single_catalog();
    store.await_health();
    disks[0].freeze();
    // The catalog falls silent some seconds before its disk reports that it hangs.
    let named = "d1, which does not respond";
    store.await_verdict(named, |all| all.first()?["summary"].as_str()?.contains(named).then_some(()));
    let _ = store.page("/readyz").expect(503);
    wait::until_true(LIMIT, "the server gives up", || store.log().contains("d1 is lost"));
    assert!(!store.log().contains("too_few_disks"), "a frozen disk calls for neither deletions nor a narrower code");
    disks[0].thaw();
    store.process().wait(LIMIT);
    store.start();
    assert_holds(&store, 0..10);
    store.await_health();
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn disks_die_and_are_replaced_under_load() {
    let (mut store, mut disks) = mounted_with_single_catalog();
    let failures = extent::some_or_all::<&[&[usize]]>(&[&[1, 4]], &[&[1], &[2], &[3], &[4], &[5], &[1, 4]]);
    under_load(&store, |streamed_uploads| {
        for dead in failures {
            let die = || dead.iter().for_each(|at| disks[*at].shut_down());
            // The next test has the upload that loses two disks midway.
            if dead.len() > 1 {
                streamed_uploads.between(die)
            } else {
                die()
            }
            for &at in *dead {
                let advice = await_failure(&store, at);
                mount_new_disk(&store, &mut disks, at);
                follow(&store, &advice, "replace");
            }
            store.await_filled();
            store.await_health();
        }
    });
    disks[0].shut_down();
    mount_new_disk(&store, &mut disks, 0);
    assert_eq!(store.process().wait(LIMIT).code(), Some(1));
    assert_says(&store.log(), &["d1 is lost", "start it again"]);
    store.start();
    assert_holds(&store, 0..10);
    store.await_health();
}

#[test]
#[ignore = "needs root and a loop device"]
fn a_streamed_upload_survives_the_death_of_one_disk_and_can_be_repeated_after_that_of_two() {
    for dead in [&[1][..], &[1, 4]] {
        let (store, disks) = mounted_with_single_catalog();
        store.await_health();
        let body = content::bytes("large", 8 << 20);
        let (first_half, second_half) = body.split_at(4 << 20);
        let pipe = store.scratch.join("pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
        let has_begun = |folder: &PathBuf| !folder::files(&folder.join("lode.sys/data/incoming")).is_empty();

        let reply = thread::scope(|scope| {
            let upload = scope.spawn(|| store.send_with("/photos/0", &["-T", &pipe.to_string_lossy()]));
            let mut input = fs::File::options().write(true).open(&pipe).unwrap();
            input.write_all(first_half).unwrap();
            wait::until_true(LIMIT, "each disk is receiving its shard", || store.folders.iter().all(has_begun));
            dead.iter().for_each(|at| disks[*at].shut_down());
            // After a refusal, curl stops reading.
            let _may_be_refused = input.write_all(second_half);
            drop(input);
            upload.join().unwrap()
        });

        if dead.len() == 1 {
            let _ = reply.expect(200);
        } else {
            assert_says(&reply.expect(503).text(), &["ServiceUnavailable", "send it again"]);
            assert_holds(&store, 0..1);
            let _ = store.s3_client().put("/photos/0", &body).expect(200);
        }
        assert!(store.send("GET", "/photos/0", "").expect(200).body == body);
    }
}

#[test]
#[ignore = "needs root and a loop device"]
fn beside_two_busy_disks_an_object_is_acknowledged_with_all_its_copies() {
    let (store, disks) = mounted(6, &[]);
    let copies = || {
        store.folders[..4].iter().flat_map(|folder| folder::blobs(&folder.join("lode.sys/data"))).filter(
            |(_, (file, range))| fs::read(file).unwrap()[range.clone()].windows(8).any(|bytes| bytes == b"precious"),
        )
    };
    disks[4..].iter().for_each(Ext4::freeze);
    for number in 1..=10 {
        let _ = store.send("PUT", &format!("/photos/new-{number}"), "precious").expect(200);
        assert!(copies().count() >= 3 * number, "object {number}");
    }
}

#[test]
#[ignore = "needs root and a loop device"]
fn rot_that_another_program_has_read_into_the_cache_is_not_served() {
    let (store, disks) = mounted(1, &[]);
    let (file, body) = (store.scratch.join("large"), content::bytes("large", 4 << 20));
    fs::write(&file, &body).unwrap();
    let _ = store.send_with("/photos/large", &["-T", &file.to_string_lossy()]).expect(200);
    let (blob, _) = folder::files(&store.folders[0].join("lode.sys/data/blobs")).pop().unwrap();
    assert!(store.send("GET", "/photos/large", "").body == body);

    let (image, mut block) = (fs::File::options().read(true).write(true).open(disks[0].image()).unwrap(), [0; 64]);
    let at = (0..)
        .step_by(4096)
        .find(|at| image.read_exact_at(&mut block, *at).map(|()| body[3 << 20..].starts_with(&block)).unwrap());
    image.write_all_at(b"rot", at.unwrap()).unwrap();
    rustix::fs::fadvise(fs::File::open(&blob).unwrap(), 0, None, rustix::fs::Advice::DontNeed).unwrap();
    assert!(fs::read(&blob).unwrap()[3 << 20..].starts_with(b"rot"));
    let read = store.send("GET", "/photos/large", "");
    assert!(read.exit_code != 0 && body.starts_with(&read.body));
}
