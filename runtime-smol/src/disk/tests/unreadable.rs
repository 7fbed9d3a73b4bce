//! Files that the disk cannot read. No file system fails on demand, so the tests use links to a folder: those can be
//! opened, but not read.

use std::os::unix::fs::symlink;
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::data_server::messages::DiskFailure;
use lode_core::data_server::scrub::ScrubPlace;
use lode_core::object::BlobId;
use rustix::io::Errno;

use super::*;
use crate::disk::Damage;

/// Too long to be packed.
const FILE_BYTES: usize = 270_000;

struct Stored {
    fixture: Fixture,
    blobs: Vec<BlobId>,
}

impl Stored {
    fn new(blobs: u8) -> Self {
        let fixture = Fixture::new();
        let blobs: Vec<_> = (1..=blobs).map(|number| BlobId::from_bytes([number; 16])).collect();
        for blob in &blobs {
            smol::block_on(put_blob(&fixture.store, *blob, &body(FILE_BYTES))).unwrap();
        }
        Self { fixture, blobs }
    }

    fn file(&self, blob: BlobId) -> PathBuf {
        self.fixture.store.shared.layout.display_path(&BlobPath::of_blob(blob))
    }

    fn spoil(&self, blob: BlobId) {
        fs::rename(self.file(blob), self.aside(blob)).unwrap();
        symlink("/", self.file(blob)).unwrap();
    }

    fn mend(&self, blob: BlobId) {
        fs::rename(self.aside(blob), self.file(blob)).unwrap();
    }

    fn aside(&self, blob: BlobId) -> PathBuf {
        self.fixture.dir.path().join(blob.to_string())
    }

    fn committed(&self) -> Vec<CommittedBlob> {
        let of = |blob: &BlobId| CommittedBlob { blob: *blob, version: "1".parse().unwrap(), written: WallTime::EPOCH };
        self.blobs.iter().map(of).collect()
    }

    /// The error from each way to read a blob.
    async fn errors(&self, blob: BlobId) -> Vec<Option<StoreError>> {
        let (store, name) = (&self.fixture.store, blob.name());
        let place =
            ScrubPlace { folder: BlobPath::of_blob(blob).folder.index().try_into().unwrap(), file: blob.to_string() };
        vec![
            store.look_up(&name).await.err(),
            store.open_blob(&name).await.err(),
            store.check_part(&place, 0).await.err(),
        ]
    }
}

#[test]
fn one_file_that_cannot_be_read_is_damaged() {
    let stored = Stored::new(5);
    let (store, bad) = (&stored.fixture.store, stored.blobs[2]);
    stored.spoil(bad);
    smol::block_on(async {
        let damage = Damage::Unreadable { error: Errno::ISDIR };
        for error in stored.errors(bad).await {
            assert_eq!(error, Some(StoreError::Corrupt { name: bad.name(), at: 0, damage }));
        }
        let checked = store.check(stored.committed()).await.unwrap();
        assert_eq!((checked.held.len(), checked.damaged), (4, vec![bad]));
        let described = store.full_inventory(None, 100).await.unwrap();
        assert_eq!((described.page.blobs.len(), described.damaged), (4, vec![bad]));
        assert!(store.space().is_ok(), "the disk is well");
        put_blob(store, bad, b"anew").await.unwrap();
        assert_eq!(read_all(store, &bad.name()).await, b"anew");
    });
}

#[test]
fn if_nothing_can_be_read_no_blob_is_called_damaged() {
    let stored = Stored::new(5);
    let store = &stored.fixture.store;
    stored.blobs.iter().for_each(|blob| stored.spoil(*blob));
    let is_broken = |error: &StoreError| matches!(error, StoreError::Unreadable { error: Errno::ISDIR, .. });
    smol::block_on(async {
        for error in stored.errors(stored.blobs[0]).await {
            assert!(error.as_ref().is_some_and(is_broken), "{error:?}");
        }
        assert!(store.check(stored.committed()).await.is_err_and(|error| is_broken(&error)));
        assert!(store.full_inventory(None, 100).await.is_err_and(|error| is_broken(&error)));
        let error = store.space().unwrap_err();
        assert!(matches!(error.in_directory_check(), DiskFailure::Write { .. }), "{error:?}");
        assert!(error.to_string().starts_with("no file can be read on the disk that holds "), "{error}");
        // As if a loose cable had been fixed.
        stored.blobs[1..].iter().for_each(|blob| stored.mend(*blob));
        smol::Timer::after(Duration::from_millis(50)).await;
        let checked = store.check(stored.committed()).await.unwrap();
        assert_eq!((checked.held.len(), checked.damaged), (4, vec![stored.blobs[0]]));
        assert!(store.space().is_ok());
    });
}

/// There is a file in the place of the folder, and a file cannot be listed.
#[test]
fn a_scrub_passes_over_a_folder_that_cannot_be_listed_and_tells_of_it_once() {
    let stored = Stored::new(5);
    let store = &stored.fixture.store;
    let folders: Vec<_> = stored.blobs.iter().map(|blob| BlobPath::of_blob(*blob).folder.index()).collect();
    let first = folders.iter().min().unwrap() - 256;
    let bad = stored.fixture.dir.path().join(format!("blobs/{first:02x}"));
    fs::remove_dir_all(&bad).unwrap();
    fs::write(&bad, "").unwrap();
    let (mut after, mut sound, mut errors) = (None, 0, Vec::new());
    smol::block_on(async {
        for _ in 0..20 {
            let Some(place) = store.find_files(after.take(), 1).await.unwrap().pop() else { break };
            match store.check_part(&place, 0).await {
                Ok(part) => sound += usize::from(part.is_some()),
                Err(error) => errors.push(error),
            }
            after = Some(place);
        }
    });
    let in_it = folders.iter().filter(|folder| **folder == first + 256).count();
    assert_eq!((sound, after), (5 - in_it, None), "it comes to its end");
    assert!(matches!(errors.as_slice(), [StoreError::Io { error: Errno::NOTDIR, .. }]), "{errors:?}");
}

#[test]
fn a_folder_that_is_gone_is_told_of_and_takes_nothing() {
    let Stored { fixture: Fixture { dir, store }, blobs } = Stored::new(1);
    let root = dir.path().join("root");
    let (moved, _) = BlobStore::open(&root).unwrap();
    let is_gone = |error: Option<StoreError>| {
        let error = error.expect("the folder is gone");
        assert!(matches!(error, StoreError::Vanished { .. }), "{error:?}");
        assert!(matches!(DiskFailure::from(&error), DiskFailure::Write { .. }));
        assert!(error.to_string().contains("the directory was unmounted, moved or removed"), "{error}");
    };
    let begin = |store: BlobStore| smol::block_on(store.begin(&name("x"), None, WantedDigests::default())).err();
    fs::rename(&root, dir.path().join("elsewhere")).unwrap();
    is_gone(moved.space().err());
    BlobStore::open(&root).unwrap();
    is_gone(moved.space().err());
    fs::remove_dir_all(&root).unwrap();
    fs::rename(dir.path().join("elsewhere"), &root).unwrap();
    assert!(moved.space().is_ok(), "it was put back");
    // Remove everything in the folder, but not the folder itself.
    for entry in fs::read_dir(dir.path()).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }.unwrap();
    }
    is_gone(store.space().err());
    is_gone(begin(store.clone()));
    assert_eq!(smol::block_on(store.look_up(&blobs[0].name())), Ok(None));
}
