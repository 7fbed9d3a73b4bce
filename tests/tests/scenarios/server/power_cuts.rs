//! What clients were told stays true after kills and power cuts, also if the catalog is lost then or later.

use std::fs::{self, File};
use std::io::Write as _;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use lode_tests::base::extent::rounds;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::disks::ext4::Ext4;
use lode_tests::disks::folder;
use lode_tests::server::{LIMIT, OneMachine};
use lode_tests::verdict::Judged as _;
use lode_tests::workload::acknowledged::{Change, Key};
use serde_json::json;

use super::frozen::mount_new_disk;
use super::mirror::{SURVIVES_TWO, assert_no_recovery, await_members};
use super::{SINGLE_CATALOG, assert_says};

/// Short records, long ones as copies and as shards of 4+2, and files with and without the page cache.
const SIZES_BYTES: [usize; 10] = [30, 30, 30, 5000, 100_000, 100_000, 250_000, 600_000, 1 << 20, 2_200_000];

/// Starts it with the buckets `plain` and `versioned`, in which everybody may do everything.
fn start_open(store: &mut OneMachine) {
    store.start();
    for bucket in ["plain", "versioned"] {
        let resources = [format!("arn:aws:s3:::{bucket}"), format!("arn:aws:s3:::{bucket}/*")];
        let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources });
        let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
        let _ = store.send("PUT", &format!("/{bucket}"), "").expect(200);
        let _ = store.send("PUT", &format!("/{bucket}?policy="), &policy).expect(204);
    }
    let enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    let _ = store.send("PUT", "/versioned?versioning=", enabled).expect(200);
}

fn key(store: &OneMachine, name: &str, has_versions: bool) -> Key {
    Key::new(store.s3, if has_versions { "versioned" } else { "plain" }, name, has_versions)
}

fn put(text: &str) -> Change {
    Change::Put(text.to_owned())
}

fn start_without_catalog(store: &mut OneMachine) {
    fs::remove_dir_all(store.folders[store.catalog_folder()].join("lode.sys/catalog")).expect("it can be removed");
    store.start();
    assert_says(&store.log(), &["the catalog was rebuilt"]);
}

/// The server dies first: without power it sends no more answers either. That syncs nothing.
fn cut_power(store: &mut OneMachine, disks: &[Ext4]) {
    store.process().kill();
    disks.iter().for_each(Ext4::cut_power);
    disks.iter().for_each(Ext4::remount);
}

fn on_ext4(disks: usize, options: &[&str]) -> (OneMachine, Vec<Ext4>) {
    let mut store = OneMachine::with_folders(disks).and(options);
    let disks = store.folders.iter().map(|folder| Ext4::mount_thick(folder)).collect();
    start_open(&mut store);
    (store, disks)
}

#[test]
#[ignore = "needs root and a loop device"]
fn a_power_cut_drops_what_was_not_synced() {
    let scratch = Scratch::new();
    let disk = Ext4::mount(&scratch.join("ext4"));
    let [old, new] = ["ext4/old", "ext4/new"].map(|name| scratch.join(name));
    let mut file = File::create(&old).expect("it can be created");
    file.write_all(b"synced").and_then(|()| file.sync_all()).expect("it can be written");
    file.write_all(b", and not").and_then(|()| fs::write(&new, "not synced")).expect("they can be written");
    drop(file);
    disk.cut_power();
    disk.remount();
    // The new length of a file may be on the disk without its bytes.
    let read = |path| fs::read_to_string(path).unwrap_or_default().replace('\0', "");
    assert_eq!([old, new].map(read), ["synced", ""]);
}

#[test]
#[ignore = "needs Python"]
fn interrupted_puts_do_not_come_back_when_the_catalog_is_lost_later() {
    let mut store = OneMachine::with_folders(1);
    start_open(&mut store);
    let mut keys: Vec<Key> = (0..6).map(|number| key(&store, &number.to_string(), number >= 3)).collect();
    assert!(keys.iter_mut().all(|key| key.change(put("first"))));

    // While another program has the catalog locked, a PUT stores its blob and cannot commit it.
    let script = "import sqlite3, sys, time; catalog = sqlite3.connect(sys.argv[1], timeout=60); \
                  catalog.execute('BEGIN IMMEDIATE'); print('locked', flush=True); time.sleep(600)";
    let mut command = Command::new("python3");
    command.args(["-c", script]).arg(store.folders[0].join("lode.sys/catalog/catalog.db"));
    let mut locker = Process::start("locker", &command, store.scratch.path());
    wait::until_true(LIMIT, "the catalog is locked", || locker.stdout().contains("locked"));
    let data = store.folders[0].join("lode.sys/data");
    let texts: Vec<String> = (0..keys.len()).map(|number| format!("interrupted {number}")).collect();
    let is_stored = |text: &str| {
        let has_text = |bytes: &[u8]| bytes.windows(text.len()).any(|window| window == text.as_bytes());
        let mut blobs = folder::blobs(&data).into_values();
        blobs.any(|(path, at)| fs::read(path).is_ok_and(|bytes| bytes.get(at).is_some_and(has_text)))
    };
    thread::scope(|scope| {
        // The server waits only a few seconds for the lock. On a busy machine, it refuses one PUT before it has stored all.
        for (key, text) in keys.iter_mut().zip(&texts) {
            scope.spawn(move || key.repeat_until_interrupted(&put(text)));
        }
        wait::until_true(LIMIT, "the blobs are stored", || texts.iter().all(|text| is_stored(text.as_str())));
        store.process().kill();
    });
    locker.kill();

    store.start();
    for (key, change) in keys.iter_mut().zip([Some(put("later")), Some(Change::Delete), None].into_iter().cycle()) {
        key.check();
        assert!(change.is_none_or(|change| key.change(change)));
    }
    store.stop();
    start_without_catalog(&mut store);
    keys.iter_mut().for_each(Key::check);
}

#[test]
#[ignore = "needs root and a loop device"]
fn version_ids_keep_their_bytes_when_the_catalog_is_lost_with_the_power() {
    let (mut store, disks) = on_ext4(1, &[]);
    let mut key = key(&store, "key", true);
    assert!(["one", "two", "long *100000", "three"].into_iter().all(|text| key.change(put(text))));
    assert!(key.change(Change::Remove(key.ids().remove(0))));
    cut_power(&mut store, &disks);
    start_without_catalog(&mut store);
    key.check();
    assert!(key.change(put("four")));
    key.check();
}

/// Lets each client change its keys until `end` has ended the server. That is called after this many answers.
fn load(clients: &mut [Vec<Key>], answers: u64, end: impl FnOnce()) {
    static WRITTEN: AtomicU64 = AtomicU64::new(0);
    let answered = AtomicU64::new(0);
    let change_one = |keys: &mut Vec<Key>| {
        let key = fastrand::choice(keys.iter_mut()).expect("each client has keys");
        let size = fastrand::choice(SIZES_BYTES).expect("there are sizes");
        let change = match (fastrand::u8(..10), fastrand::choice(key.ids())) {
            (0..2, _) => Change::Delete,
            (2..5, Some(id)) => Change::Remove(id),
            _ => put(&format!("text {} *{size}", WRITTEN.fetch_add(1, Ordering::Relaxed))),
        };
        key.change(change)
    };
    thread::scope(|scope| {
        let client = |keys| {
            scope.spawn(|| {
                let keys: &mut Vec<Key> = keys;
                while change_one(keys) {
                    answered.fetch_add(1, Ordering::Relaxed);
                }
            })
        };
        let threads: Vec<_> = clients.iter_mut().map(client).collect();
        // The others go on until the server ends, so it must end also if one of them has failed.
        while answered.load(Ordering::Relaxed) < answers && !threads.iter().any(|thread| thread.is_finished()) {
            thread::sleep(std::time::Duration::from_millis(2));
        }
        end();
    });
    assert!(answered.into_inner() >= answers, "the server has stopped answering by itself");
}

/// The keys of each of six clients.
fn six_clients(store: &OneMachine) -> Vec<Vec<Key>> {
    let keys = |client| (0..4).map(|number| key(store, &format!("{client}-{number}"), number % 2 == 0)).collect();
    (0..6).map(keys).collect()
}

fn survives_power_cuts(disks: usize) {
    let (mut store, disks) = on_ext4(disks, &SINGLE_CATALOG);
    let mut clients = six_clients(&store);
    let check = |clients: &mut [Vec<Key>]| clients.iter_mut().flatten().for_each(Key::check);
    for round in 0..rounds("LODE_POWER_CUTS", 3, 18) {
        load(&mut clients, fastrand::u64(20..200), || cut_power(&mut store, &disks));
        if round % 3 == 1 {
            start_without_catalog(&mut store);
        } else {
            store.start();
        }
        check(&mut clients);
        if round % 3 == 2 {
            for key in clients.iter_mut().flatten().filter(|_| fastrand::bool()) {
                assert!(key.change(if fastrand::bool() {
                    put(&format!("after round {round}"))
                } else {
                    Change::Delete
                }));
            }
            store.stop();
            start_without_catalog(&mut store);
            check(&mut clients);
        }
    }
}

#[test]
#[ignore = "needs root and a loop device"]
fn what_one_disk_has_acknowledged_outlives_power_cuts() {
    survives_power_cuts(1);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn what_three_disks_have_acknowledged_outlives_power_cuts() {
    survives_power_cuts(3);
}

#[test]
#[ignore = "needs root and a loop device"]
fn what_six_disks_have_acknowledged_as_shards_outlives_power_cuts() {
    survives_power_cuts(6);
}

#[test]
#[ignore = "takes minutes: tests/run --all"]
fn a_mirrored_catalog_outlives_a_power_cut_and_any_two_of_six_disks() {
    let (mut store, mut disks) = on_ext4(6, &SURVIVES_TWO);
    let mut clients = six_clients(&store);
    let pairs = (0..6).flat_map(|one| (one + 1..6).map(move |other| [one, other]));
    for pair in pairs {
        let members = await_members(&store, 3);
        println!("the disks {members:?} have the catalog, and the disks {pair:?} will be lost");
        load(&mut clients, fastrand::u64(20..200), || cut_power(&mut store, &disks));
        for at in pair {
            mount_new_disk(&store, &mut disks, at);
        }
        store.start();
        assert_no_recovery(&store);
        clients.iter_mut().flatten().for_each(Key::check);
        store.await_filled();
        store.await_health();
    }
}
