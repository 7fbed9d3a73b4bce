//! Tests with a disk that is full or read-only: an 8 MiB tmpfs that only the test's own process sees.

use super::*;
use crate::base::small_disk::{run_again_on_a_small_disk, small_disk};
use lode_core::catalog::BlobOutcome;
use lode_core::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, VersionAnswer, VersionRequest};
use lode_core::object::event::{Cause, Source};
use std::fs;
use std::process::Command;

fn assert_no_room(outcome: &Result<Answer, CatalogFailure>) {
    let Err(CatalogFailure::Full { reason }) = outcome else { panic!("{outcome:?}") };
    assert!(reason.contains("free some space on the disk that holds the catalog"), "{reason}");
}

#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn a_full_disk_refuses_and_keeps_what_it_has() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::full_disk::a_full_disk_refuses_and_keeps_what_it_has",
        );
    };
    let (file, filler) = (root.join("catalog"), root.join("filler"));
    let catalog = open(&file);
    // Fill the disk to the last page. The last round starts without any free space.
    let mut number = 0;
    for free_bytes in [4 << 20, 100 << 10, 4096, 0] {
        fs::write(&filler, vec![0; 9 << 20]).unwrap_err();
        let filled = fs::metadata(&filler).unwrap().len();
        fs::File::options().write(true).open(&filler).unwrap().set_len(filled.saturating_sub(free_bytes)).unwrap();
        let first = number;
        let refused = loop {
            let outcome = ask(&catalog, commit(&number.to_string(), number, 1));
            if !is_written(&outcome) {
                break outcome;
            }
            number += 1;
        };
        assert_no_room(&refused);
        assert!(free_bytes < 1 << 20 || number > first + 100, "{first} to {number}");
        let many = (0..200).map(|more| catalog.execute(commit(&format!("many-{more}"), 1_000_000 + more, 1)));
        smol::block_on(futures::future::join_all(many))
            .iter()
            .filter(|outcome| !is_written(outcome))
            .for_each(assert_no_room);
        assert!(!is_there(&catalog, &number.to_string()));
        assert!((0..number).all(|number| is_there(&catalog, &number.to_string())));
        fs::remove_file(&filler).unwrap();
        assert!(is_written(&ask(&catalog, commit(&number.to_string(), number, 1))), "there is room again");
        number += 1;
    }
    drop(catalog);
    let catalog = open(&file);
    assert!((0..number).all(|number| is_there(&catalog, &number.to_string())));
    assert!(!is_there(&catalog, &number.to_string()));
}

#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn a_catalog_without_its_journal_opens_on_a_full_disk() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::full_disk::a_catalog_without_its_journal_opens_on_a_full_disk",
        );
    };
    let (first, file) = (root.join("first"), root.join("catalog"));
    let catalog = open(&first);
    assert!(is_written(&ask(&catalog, commit("kept", 1, 1))));
    catalog.close();
    fs::copy(&first, &file).unwrap();
    fs::rename(root.join("first-reserve"), root.join("catalog-reserve")).unwrap();
    fs::write(root.join("filler"), vec![0; 9 << 20]).unwrap_err();
    assert!(is_there(&open(&file), "kept"));
}

#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn what_removes_something_has_room_on_a_full_disk() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::full_disk::what_removes_something_has_room_on_a_full_disk",
        );
    };
    let (file, filler) = (root.join("catalog"), root.join("filler"));
    let mut catalog = open(&file);
    let (objects, mut refused) = (500, 0);
    assert!((0..objects).all(|number| is_written(&ask(&catalog, commit(&number.to_string(), number, 1)))));
    let _no_room = fs::write(&filler, vec![0; 9 << 20]).unwrap_err();
    // Takes the room that is left in the journal.
    assert!((0..objects).any(|more| !is_written(&ask(&catalog, commit(&format!("more-{more}"), 1_000_000 + more, 1)))));
    // Writes to a bucket with an undo window or with events say who has made them.
    let request = Box::new(commit("attributed", 2_000_000, 1));
    assert_no_room(&ask(&catalog, Request::Attributed { cause: Cause::from_source(Source::Lifecycle), request }));
    for number in 0..objects {
        if number == objects / 2 {
            // Restart while the reserve is in use.
            drop(catalog);
            catalog = open(&file);
        }
        let (path, blob) = (path(&number.to_string()), blob(objects + number));
        let (holders, conditions) = (vec!["10.0.0.1:1".parse().unwrap()], Conditions::default());
        let delete = Commit {
            path: path.clone(),
            blob,
            state: State::Tombstone,
            holders,
            conditions,
            options: Default::default(),
        };
        let deleted = ask(&catalog, Request::Version(VersionRequest::Commit(delete)));
        assert!(is_written(&deleted), "{number}: {deleted:?}");
        let removed =
            ask(&catalog, Request::Version(VersionRequest::Remove { path, version: Version::new(2).unwrap() }));
        assert!(matches!(removed, Ok(Answer::Version(VersionAnswer::Removed(Some(_))))), "{number}: {removed:?}");
        // A new object may use space that became free inside the file, but not the space reserved for deletions.
        let new = ask(&catalog, commit("new", 9_000_000 + number, 1));
        if !is_written(&new) {
            assert_no_room(&new);
            refused += 1;
        }
    }
    assert!(refused > 0, "the disk was never full");
    fs::remove_file(&filler).unwrap();
    assert!(is_written(&ask(&catalog, commit("new", 9_900_000, 1))), "there is room again");
    assert!(fs::metadata(root.join("catalog-reserve")).unwrap().len() >= 512 << 10, "and some is kept");
}

/// Other files fill the disk while two API servers use the catalog.
#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn two_servers_delete_hundreds_of_objects_on_a_full_disk() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::full_disk::two_servers_delete_hundreds_of_objects_on_a_full_disk",
        );
    };
    let file = root.join("catalog");
    let catalogs = [open(&file), open(&file)];
    let objects = 500;
    assert!((0..objects).all(|number| is_written(&ask(&catalogs[0], commit(&number.to_string(), number, 1)))));
    let _no_room = fs::write(root.join("filler"), vec![0; 9 << 20]).unwrap_err();
    for number in 0..objects {
        let (path, blob) = (path(&number.to_string()), blob(objects + number));
        let (holders, conditions) = (vec!["10.0.0.1:1".parse().unwrap()], Conditions::default());
        let delete = Commit { path, blob, state: State::Tombstone, holders, conditions, options: Default::default() };
        let deleted = ask(&catalogs[usize::from(number % 2 == 1)], Request::Version(VersionRequest::Commit(delete)));
        assert!(is_written(&deleted), "{number}: {deleted:?}");
    }
}

/// While somebody reads, the journal cannot restart. With less room, it also takes the space of the reserve.
#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn the_room_that_the_journal_takes_during_a_read_comes_back() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::full_disk::the_room_that_the_journal_takes_during_a_read_comes_back",
        );
    };
    let (file, filler) = (root.join("catalog"), root.join("filler"));
    let catalog = open(&file);
    let free_bytes = || rustix::fs::statvfs(&root).map(|disk| disk.f_bavail * disk.f_frsize).unwrap();
    let mut numbers = 0..100;
    assert!(numbers.clone().all(|number| is_written(&ask(&catalog, commit(&number.to_string(), number, 1)))));
    let mut delete = || {
        let number = numbers.next().unwrap();
        let (path, blob) = (path(&number.to_string()), blob(100 + number));
        let (holders, conditions) = (vec!["10.0.0.1:1".parse().unwrap()], Conditions::default());
        let delete = Commit { path, blob, state: State::Tombstone, holders, conditions, options: Default::default() };
        let deleted = ask(&catalog, Request::Version(VersionRequest::Commit(delete)));
        assert!(is_written(&deleted), "{deleted:?}");
    };
    let reader = rusqlite::Connection::open(&file).unwrap();
    for (room_bytes, taken_bytes) in [(1000 << 10, 700 << 10), (800 << 10, 900 << 10)] {
        fs::write(&filler, []).unwrap();
        fs::write(&filler, vec![0; usize::try_from(free_bytes() - room_bytes).unwrap()]).unwrap();
        let journal_bytes = || fs::metadata(root.join("catalog-wal")).unwrap().len();
        let before = journal_bytes();
        reader.execute_batch("BEGIN; SELECT count(*) FROM versions").unwrap();
        while journal_bytes() < before + taken_bytes {
            delete();
        }
        reader.execute_batch("COMMIT").unwrap();
        delete();
        let stored = ask(&catalog, commit("new", 9_000_000 + room_bytes, 1));
        assert!(is_written(&stored), "{stored:?}");
        assert!(free_bytes() > room_bytes - (200 << 10), "{} of {room_bytes} bytes are left", free_bytes());
    }
}

/// On a file system that never overwrites in place, a full disk accepts no writes at all, not even into space that the
/// journal has already allocated. This test imitates that with a sparse journal, whose hole has no space on the disk.
#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn what_can_be_neither_written_nor_overwritten_is_not_known_until_it_is_settled() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::full_disk::what_can_be_neither_written_nor_overwritten_is_not_known_until_it_is_settled",
        );
    };
    let (file, filler) = (root.join("catalog"), root.join("filler"));
    // The pages of the new tables must not be in the journal: they would cause a checkpoint, which makes room there.
    open(&file).close();
    let catalog = open(&file);
    assert!(is_written(&ask(&catalog, commit("a", 0, 1))));
    fs::File::options().write(true).open(root.join("catalog-wal")).unwrap().set_len(6 << 20).unwrap();
    // With the reserve, the outcome would become known.
    fs::remove_file(root.join("catalog-reserve")).unwrap();
    fs::write(&filler, vec![0; 9 << 20]).unwrap_err();
    let open_end = ask(&catalog, commit("b", 1, 1));
    let Err(CatalogFailure::Unknown { reason }) = open_end else { panic!("{open_end:?}") };
    assert!(reason.contains("free some space on the disk that holds the catalog"), "{reason}");
    assert!(is_there(&catalog, "a"), "reads go on");
    fs::remove_file(&filler).unwrap();
    let settle = Request::Blob(BlobRequest::Settle { blobs: vec![blob(1)], held_on: None });
    let condemned = Answer::Blob(BlobAnswer::Settled(vec![(blob(1), BlobOutcome::Condemned)]));
    assert_eq!(ask(&catalog, settle), Ok(condemned));
    assert!(is_written(&ask(&catalog, commit("c", 2, 1))));
    drop(catalog);
    let catalog = open(&file);
    assert_eq!(["a", "b", "c"].map(|key| is_there(&catalog, key)), [true, false, true]);
}

#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn a_read_only_disk_is_told_of_at_the_start() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::full_disk::a_read_only_disk_is_told_of_at_the_start",
        );
    };
    let file = root.join("catalog");
    let catalog = open(&file);
    assert!(is_written(&ask(&catalog, commit("a", 0, 1))));
    drop(catalog);
    // This works as soon as the writer thread has closed its files.
    let remount =
        || Command::new("mount").args(["-o", "remount,bind,ro"]).arg(&root).output().unwrap().status.success();
    while !remount() {
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    for file in [file, root.join("another")] {
        let error = SqliteCatalog::open(&file).err().unwrap();
        assert!(matches!(error, OpenError::ReadOnly { .. }), "{error:?}");
    }
}
