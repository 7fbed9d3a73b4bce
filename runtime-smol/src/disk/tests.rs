//! The store as a whole, on real files.

mod commits;
mod damage;
mod described;
mod direct;
mod full_disk;
mod kept_open;
mod long_reads;
mod migration;
mod packed;
mod round_trips;
mod unreadable;
mod verified;

use std::fs;
use std::path::{Path, PathBuf};

use lode_core::base::name::ObjectName;
use lode_core::base::time::WallTime;
use lode_core::cluster::inventory::{CommittedBlob, Notes};
use lode_core::object::BlobId;

use super::layout::BlobPath;
use super::{BlobInfo, BlobStore, StoreError, WantedDigests};

struct Fixture {
    dir: tempfile::TempDir,
    store: BlobStore,
}

impl Fixture {
    fn new() -> Self {
        Self::below(&std::env::temp_dir())
    }

    fn below(folder: &Path) -> Self {
        let dir = tempfile::tempdir_in(folder).unwrap();
        let (store, _) = BlobStore::open(dir.path()).unwrap();
        Self { dir, store }
    }

    fn reopened(self) -> Self {
        drop(self.store);
        Self { store: BlobStore::open(self.dir.path()).unwrap().0, dir: self.dir }
    }

    fn blob_file(&self, number: u128) -> PathBuf {
        BlobPath::of_blob(blob(number)).below(self.dir.path())
    }

    /// The file of a blob without a description.
    fn file(&self, name: &ObjectName) -> PathBuf {
        self.store.shared.layout.display_path(&BlobPath::of_object(name))
    }

    fn temp_files(&self) -> usize {
        temp_files(self.dir.path())
    }
}

fn temp_files(root: &Path) -> usize {
    fs::read_dir(root.join("incoming")).unwrap().count()
}

fn name(text: &str) -> ObjectName {
    ObjectName::from_segment(text.as_bytes()).unwrap()
}

/// Bytes in which every block, and every shift by less than a page, looks different.
fn body(size: usize) -> Vec<u8> {
    (0..size).map(|at| u8::try_from((at * 31 + at / 251) % 256).unwrap()).collect()
}

async fn put(store: &BlobStore, name: &ObjectName, body: &[u8]) -> Result<BlobInfo, StoreError> {
    let declared_bytes = u64::try_from(body.len()).unwrap();
    let mut writer = store.begin(name, Some(declared_bytes), WantedDigests::default()).await?;
    for chunk in body.chunks(100_000) {
        writer.write(chunk).await?;
    }
    writer.finish().commit().await
}

/// Returns what was read before the end or the first error, and that error.
async fn read(store: &BlobStore, name: &ObjectName, range: std::ops::Range<u64>) -> (Vec<u8>, Option<StoreError>) {
    let mut bytes = Vec::new();
    let mut stream = match store.open_blob(name).await {
        Ok(Some(reader)) => reader.stream(range),
        Ok(None) => panic!("there is no blob {name}"),
        Err(error) => return (bytes, Some(error)),
    };
    loop {
        match stream.next().await {
            Ok(Some(chunk)) => {
                assert!(!chunk.is_empty() && chunk.len() <= 512 * 1024);
                bytes.extend_from_slice(chunk);
            }
            Ok(None) => return (bytes, None),
            Err(error) => return (bytes, Some(error)),
        }
    }
}

async fn read_all(store: &BlobStore, name: &ObjectName) -> Vec<u8> {
    let (bytes, error) = read(store, name, 0..u64::MAX).await;
    assert_eq!(error, None);
    bytes
}

fn blob(number: u128) -> BlobId {
    BlobId::from_bytes(number.to_be_bytes())
}

fn committed(number: u128) -> CommittedBlob {
    CommittedBlob { blob: blob(number), version: "7".parse().unwrap(), written: WallTime::from_millis(1000) }
}

/// Stores a blob with a description, without declaring its length.
async fn put_blob(store: &BlobStore, blob: BlobId, body: &[u8]) -> Result<BlobInfo, StoreError> {
    let notes = Notes { description: "object objects a/b =text/plain".parse().ok(), label: None };
    let mut writer = store.begin_noted(&blob.name(), None, WantedDigests::default(), notes).await?;
    for chunk in body.chunks(30_000) {
        writer.write(chunk).await?;
    }
    writer.finish().commit().await
}

/// All blobs, from short pages.
fn inventory(store: &BlobStore) -> Vec<BlobId> {
    let page = |after| smol::block_on(store.inventory(after, 4)).unwrap();
    let pages = std::iter::successors(Some(page(None)), |last| last.next.map(|next| page(Some(next))));
    pages.flat_map(|page| page.blobs).map(|entry| entry.blob).collect()
}

fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let began = std::time::Instant::now();
    while !condition() {
        assert!(began.elapsed().as_secs() < 60, "waited in vain until {what}");
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
}
