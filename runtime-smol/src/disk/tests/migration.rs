//! From the files and the journal of earlier versions of the layout to segments, and back.

use smol::block_on;

use super::*;
use crate::base::small_disk::{run_again_on_a_small_disk, small_disk};
use crate::disk::LargeUnpacking;
use crate::disk::journal::Record;

fn file(root: &Path, number: u128) -> PathBuf {
    BlobPath::of_blob(blob(number)).below(root)
}

/// A folder of version 3 with so many small blobs, which have labels.
fn unpacked(blobs: u128) -> tempfile::TempDir {
    let Fixture { dir, store } = Fixture::new();
    (0..=blobs).for_each(|number| drop(block_on(put_blob(&store, blob(number), b"bytes"))));
    assert_eq!(block_on(store.delete(&blob(blobs).name())), Ok(true));
    block_on(store.check((0..blobs).map(committed).collect())).unwrap();
    drop(store);
    let mut count = 0;
    BlobStore::unpack(dir.path(), |blob| count += u128::from(blob.is_ok())).unwrap();
    assert!(fs::read_to_string(dir.path().join("lode.json")).unwrap().contains("\"layout_version\": 3"));
    assert!(count == blobs && !dir.path().join("segments").exists());
    dir
}

fn has_label(store: &BlobStore, number: u128) -> bool {
    assert_eq!(block_on(read_all(store, &blob(number).name())), b"bytes");
    block_on(store.open_blob(&blob(number).name())).unwrap().unwrap().notes().label == Some(committed(0).label())
}

#[test]
fn old_files_are_packed_while_they_are_read_and_deleted() {
    let dir = unpacked(300);
    let (store, _) = BlobStore::open(dir.path()).unwrap();
    for number in (0..300).step_by(2) {
        assert_eq!(block_on(store.delete(&blob(number).name())), Ok(true));
        assert!(has_label(&store, number + 1));
    }
    wait_until("no file is left", || (0..300).all(|number| !file(dir.path(), number).exists()));
    let fixture = Fixture { dir, store }.reopened();
    assert!(inventory(&fixture.store).into_iter().eq((1..300).step_by(2).map(blob)));
    assert!((1..300).step_by(2).all(|number| has_label(&fixture.store, number)));
}

#[test]
fn only_large_blobs_get_files_for_version_4_and_are_packed_again() {
    let Fixture { dir, store } = Fixture::new();
    let blobs = || (0..).zip([200_000, 9, 65_537]);
    for (number, size) in blobs().chain([(3, 200_000)]) {
        block_on(put_blob(&store, blob(number), &body(size))).unwrap();
    }
    block_on(store.check((0..4).map(committed).collect())).unwrap();
    assert_eq!(block_on(store.delete(&blob(3).name())), Ok(true));
    drop(store);
    let root = dir.path();
    BlobStore::unpack_large(root, &mut LargeUnpacking::default(), || ()).unwrap();
    assert!(fs::read_to_string(root.join("lode.json")).unwrap().contains("\"layout_version\": 4"));
    let has_files = || [0, 1, 2, 3].map(|number| file(root, number).exists());
    assert_eq!(has_files(), [true, false, true, false]);
    let segments = fs::read_dir(root.join("segments")).unwrap().flatten().filter(|one| one.file_name() != "reserve");
    assert!(segments.map(|one| one.metadata().unwrap().len()).sum::<u64>() < 10_000);
    // The earlier release leaves this.
    fs::write(root.join("segments/all-packed"), "").unwrap();
    let (store, _) = BlobStore::open(root).unwrap();
    wait_until("no file is left", || has_files() == [false; 4]);
    assert!(blobs().all(|(number, size)| block_on(read_all(&store, &blob(number).name())) == body(size)));
    let full = block_on(store.full_inventory(None, 100)).unwrap().page.blobs;
    assert!(full.iter().map(|entry| entry.label).eq([Some(committed(0).label()); 3]));
}

#[test]
fn a_damaged_file_stays_until_it_is_repaired() {
    let dir = unpacked(2);
    let damaged = file(dir.path(), 0);
    fs::write(&damaged, [b"B", &fs::read(&damaged).unwrap()[1..]].concat()).unwrap();
    let (store, _) = BlobStore::open(dir.path()).unwrap();
    wait_until("the other is packed", || !file(dir.path(), 1).exists());
    assert!(matches!(block_on(read(&store, &blob(0).name(), 0..5)).1, Some(StoreError::Corrupt { .. })));
    block_on(put_blob(&store, blob(0), b"bytes")).unwrap();
    assert!(!damaged.exists() && !has_label(&store, 0));
}

#[test]
fn the_journal_has_what_a_crash_took_from_the_files() {
    let dir = unpacked(4);
    let (root, mut older, mut newer) = (dir.path(), Vec::new(), Vec::new());
    for number in 0..4 {
        let mut bytes = fs::read(file(root, number)).unwrap();
        let slot_at = bytes.len() - 56;
        bytes[slot_at..slot_at + 20].fill(0);
        Record { blob: blob(number), file: Some(&bytes) }.encode(7, &mut older);
    }
    Record { blob: blob(3), file: None }.encode(8, &mut newer);
    fs::create_dir(root.join("journal")).unwrap();
    fs::write(root.join("journal/0"), newer).unwrap();
    fs::write(root.join("journal/1"), older).unwrap();
    fs::write(file(root, 1), [0; 100]).unwrap();
    (2..4).for_each(|number| fs::remove_file(file(root, number)).unwrap());
    let (store, _) = BlobStore::open(root).unwrap();
    assert_eq!([0, 1, 2].map(|number| has_label(&store, number)), [true, false, false]);
    assert_eq!(inventory(&store), [0, 1, 2].map(blob));
    assert!(!root.join("journal").exists());
    wait_until("the files are gone", || !file(root, 0).exists() && !file(root, 1).exists());
}

#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn the_room_that_a_failed_unpacking_asks_for_is_enough() {
    let Some(disk) = small_disk() else {
        return run_again_on_a_small_disk(
            "disk::tests::migration::the_room_that_a_failed_unpacking_asks_for_is_enough",
        );
    };
    let (Fixture { dir, store }, mut found) = (Fixture::below(&disk), LargeUnpacking::default());
    for number in 0..8 {
        block_on(put_blob(&store, blob(number), &body(200_000))).unwrap();
    }
    let free_bytes = store.space().unwrap().free_bytes;
    drop(store);
    let leave = |bytes: u64| fs::write(disk.join("filler"), vec![1; (free_bytes - bytes).try_into().unwrap()]).unwrap();
    leave(100_000);
    assert!(matches!(BlobStore::unpack_large(dir.path(), &mut found, || ()), Err(StoreError::NoSpace { .. })));
    leave(found.room_bytes.unwrap());
    assert_eq!((BlobStore::unpack_large(dir.path(), &mut found, || ()), found.files), (Ok(()), 8));
}
