//! A recovery gives back what clients were told, whatever was in progress when the catalog was lost.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::{fs, thread};

use lode_tests::base::wait;
use lode_tests::disks::folder;
use lode_tests::server::{LIMIT, OneMachine};
use rustix::fs::{CWD, IFlags, Mode};

#[test]
#[ignore = "needs curl"]
fn a_conditional_write_that_lost_the_race_does_not_win_it_in_a_recovery() {
    const LOSER_BYTES: usize = 200_000;
    // A single late copy looks like a slow disk. Only several copies look like a write that was committed last.
    let mut store = OneMachine::with_folders(2).and(&["--buckets", "photos"]);
    store.start();
    let pipe = store.scratch.join("body");
    rustix::fs::mkfifoat(CWD, &pipe, Mode::RUSR | Mode::WUSR).unwrap();
    let catalog = store.folders[store.catalog_folder()].join("lode.sys/catalog/catalog.db");
    let catalog = rusqlite::Connection::open(catalog).unwrap();
    let server = rustix::process::Pid::from_raw(store.process().pid().cast_signed()).unwrap();
    thread::scope(|scope| {
        let only_if_absent = ["--header", "If-None-Match: *", "--expect100-timeout", "60"];
        let (store, pipe) = (&store, &pipe);
        let put = move |body: [&str; 2]| {
            store.send_with("/photos/lock", &[&only_if_absent[..], &["-X", "PUT"], &body].concat())
        };
        let loser = scope.spawn(move || put(["-T", &pipe.to_string_lossy()]));
        // This is more than a pipe holds. So it returns only when the condition has held, and the server has asked for the body.
        let mut body = fs::File::create(pipe).unwrap();
        body.write_all(&vec![b'a'; LOSER_BYTES]).unwrap();
        let _ = put(["--data", "winner"]).expect(200);

        catalog.execute_batch("BEGIN IMMEDIATE").unwrap();
        drop(body);
        wait::until_true(LIMIT, "the body is stored", || {
            let mut disks = store.folders.iter().map(|disk| folder::blobs(&disk.join("lode.sys/data")));
            disks.all(|blobs| blobs.values().any(|(_, at)| at.len() >= LOSER_BYTES))
        });
        rustix::process::kill_process(server, rustix::process::Signal::KILL).unwrap();
        assert_ne!(loser.join().unwrap().status, 200);
    });
    store.process().kill();
    drop(catalog);

    store.start_without_catalog();
    assert!(store.s3_client().get("/photos/lock").expect(200).body == b"winner");
}

/// An import sends this request if it has skipped objects that an earlier attempt wrote.
#[test]
#[ignore = "needs root, to make a file immutable"]
fn a_flush_succeeds_only_when_the_missing_label_is_written() {
    const LABEL_FROM_END: usize = 56;
    const NO_LABEL: [u8; 20] = [0; 20];
    let mut store = OneMachine::with_folders(1).and(&["--buckets", "photos"]);
    store.start();
    let blobs = store.folders[0].join("lode.sys/data/blobs");
    let flush = || store.send_with("/photos", &["--head", "--header", "x-lode-flush: 1"]).status;
    let mut tried = BTreeSet::new();
    // The server believes that it has labelled the blob. So a flush skips it after the next renewal of the lease.
    wait::until_true(LIMIT, "a flush fails, and the next one writes the label", || {
        let _ = store.s3_client().put(&format!("/photos/{}", tried.len()), &vec![7; 600_000]).expect(200);
        let (path, _) = folder::files(&blobs).into_iter().find(|(path, _)| tried.insert(path.clone())).unwrap();
        let labelled = fs::read(&path).unwrap();
        let file = fs::File::options().write(true).open(&path).unwrap();
        file.write_all_at(&NO_LABEL, (labelled.len() - LABEL_FROM_END) as u64).unwrap();

        let flags = rustix::fs::ioctl_getflags(&file).unwrap();
        rustix::fs::ioctl_setflags(&file, flags | IFlags::IMMUTABLE).unwrap();
        let while_immutable = flush();
        rustix::fs::ioctl_setflags(&file, flags).unwrap();
        while_immutable == 503 && flush() == 200 && fs::read(&path).unwrap() == labelled
    });
}
