//! A disk loses writes or hangs for a while, and then works again. Small blobs that were acknowledged must reach it.
//!
//! These tests depend on the kernel. On Linux 6.12 and 6.18, ext4 loses a later write to the same cached pages, although
//! its sync succeeds. Linux 7.3 does not.

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use lode_core::cluster::inventory::Notes;
use lode_core::object::BlobId;
use lode_smol::disk::{BlobStore, StoreError, WantedDigests};
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::disks::disk::Disk;
use lode_tests::disks::ext4::Ext4;
use lode_tests::disks::folder;
use smol::future::poll_once;

const LIMIT: Duration = Duration::from_secs(60);
const BLOB: BlobId = BlobId::from_bytes([1; 16]);
const BODY: &[u8] = b"acknowledged";

#[test]
#[ignore = "needs root and a loop device"]
fn a_file_that_could_not_be_packed_is_on_the_disk_after_a_restart() {
    let folder = Scratch::new();
    let (disk, root) = (Ext4::mount(&folder.join("disk")), folder.join("disk/store"));
    put(&open(&root)).expect("the disk works");
    BlobStore::unpack(&root, drop).expect("the disk works");
    // The upgrade of the folder needs new blocks, too. It is not what shall fail.
    drop(open(&folder.join("new")));
    fs::copy(folder.join("new/lode.json"), root.join("lode.json")).expect("the disk works");
    fs::create_dir(root.join("segments")).expect("the disk works");
    rustix::fs::syncfs(File::open(&root).expect("the folder opens")).expect("the disk works");
    disk.exhaust_pool();
    let store = open(&root);
    wait::until_true(LIMIT, "packing has begun", || !folder::segments(&root).is_empty());
    drop(store);
    assert_eq!(folder::files(&root.join("blobs")).len(), 1);
    disk.extend_pool();
    let store = open(&root);
    wait::until_true(LIMIT, "the file is packed", || folder::files(&root.join("blobs")).is_empty());
    drop(store);
    disk.remount();
    assert_stored(&open(&root), BODY);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_segment_keeps_what_is_written_after_a_failed_write() {
    segment_recovers(false, BODY);
    segment_recovers(false, &BODY.repeat(10_000));
}

#[test]
#[ignore = "needs root and a loop device"]
fn a_segment_keeps_what_is_written_after_a_failed_write_and_a_restart() {
    segment_recovers(true, BODY);
    segment_recovers(true, &BODY.repeat(10_000));
}

#[test]
#[ignore = "needs root"]
fn a_disk_that_hangs_blocks_no_thread_that_uses_small_blobs() {
    let folder = Scratch::new();
    let disk = Disk::mount(&folder.join("disk"));
    let store = open(&folder.join("disk/store"));
    put(&store).expect("the disk works");
    let reader = smol::block_on(store.open_blob(&BLOB.name())).expect("the disk works");
    disk.hang();
    let (same, (ended, has_ended)) = (store.clone(), std::sync::mpsc::channel());
    let caller = std::thread::spawn(move || {
        drop(reader);
        for name in [BLOB.name(), BlobId::from_bytes([2; 16]).name()] {
            smol::block_on(poll_once(same.open_blob(&name)));
            smol::block_on(poll_once(same.delete(&name)));
        }
        ended.send(smol::block_on(poll_once(putting(&same, BODY))))
    });
    let answer = has_ended.recv_timeout(LIMIT);
    disk.go_on();
    assert_eq!((answer, caller.join().is_ok()), (Ok(None), true));
    put(&store).expect("the disk works again");
    assert_stored(&store, BODY);
}

fn segment_recovers(restarts: bool, body: &[u8]) {
    let folder = Scratch::new();
    let (disk, root) = (Ext4::mount(&folder.join("disk")), folder.join("disk/store"));
    // The whole write must go to new blocks. A loop device may report success if only a part of a request fails.
    let mut store = open(&root);
    rustix::fs::syncfs(File::open(&root).expect("the folder opens")).expect("the disk works");
    disk.exhaust_pool();
    smol::block_on(putting(&store, body)).expect_err("the segment cannot be written");
    disk.extend_pool();
    // Some kernels report an I/O error instead of a lack of space.
    if restarts || store.is_failing() {
        drop(store);
        store = open(&root);
    }
    smol::block_on(putting(&store, body)).expect("the disk works again");
    // The power is cut.
    drop(store);
    disk.shut_down();
    disk.remount();
    assert_stored(&open(&root), body);
}

fn open(root: &Path) -> BlobStore {
    BlobStore::open(root).expect("the store opens").0
}

fn put(store: &BlobStore) -> Result<(), StoreError> {
    smol::block_on(putting(store, BODY))
}

async fn putting(store: &BlobStore, body: &[u8]) -> Result<(), StoreError> {
    let notes = Notes { description: Some("object objects a".parse().expect("a description")), label: None };
    let mut writer = store.begin_noted(&BLOB.name(), None, WantedDigests::default(), notes).await?;
    writer.write(body).await?;
    writer.finish().commit().await.map(drop)
}

fn assert_stored(store: &BlobStore, body: &[u8]) {
    smol::block_on(async {
        let blob = store.open_blob(&BLOB.name()).await.expect("the blob is sound").expect("the blob is there");
        assert_eq!(blob.stream(0..u64::MAX).next().await, Ok(Some(body)));
    });
}
