//! Stores the blobs of a data server under one folder. Small blobs are packed into segments, and each other one is a file.
//! Each describes itself.
//!
//! This floor uses `base`, and knows nothing of the network.
//!
//! Guarantees:
//!
//! - A blob is visible either whole or not at all, at every moment and after every crash. It is durable before
//!   [`Written::commit`] returns. A deletion is durable before [`BlobStore::delete`] returns. Replacing a blob is one
//!   atomic step.
//! - [`BlobStream`] checks each block against its checksum before it hands out any byte of it.
//! - The store keeps 5 to 15 bytes in memory for each blob.
//! - A disk that hangs does not block the thread that writes, reads or deletes a blob of up to 64 KiB with a description.
//!   Nor does it block the one that opens or deletes any other blob id. The exception is the first read that misses the
//!   cache: the kernel may make it wait if the queue of the device is full.
//! - The store distinguishes between a full, a read-only and a failing disk ([`StoreError`]), and never leaves a
//!   half-written blob.
//!
//! The formats are described in `disk/format.rs`, `disk/packed.rs` and `disk/layout.rs`.
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> { smol::block_on(async {
//! use lode_core::base::name::ObjectName;
//! use lode_smol::disk::{BlobStore, WantedDigests};
//!
//! # let folder = tempfile::tempdir()?;
//! # let folder = folder.path();
//! let (store, _report) = BlobStore::open(folder)?;
//! let name = ObjectName::from_segment(b"greeting")?;
//!
//! let mut writer = store.begin(&name, Some(5), WantedDigests::default()).await?;
//! writer.write(b"hello").await?;
//! let written = writer.finish();
//! assert_eq!(written.size_bytes(), 5);
//! written.commit().await?;
//!
//! let reader = store.open_blob(&name).await?.ok_or("not there")?;
//! let mut stream = reader.stream(1..4);
//! assert_eq!(stream.next().await?, Some(b"ell".as_slice()));
//! assert_eq!(stream.next().await?, None);
//! # Ok(()) }) }
//! ```

mod bulk;
mod catalogs;
mod checksums;
mod direct;
mod error;
mod file_ids;
mod file_system;
mod format;
mod health;
mod journal;
mod kept_open;
mod layout;
mod packed;
mod pool;
mod positioned;
mod reader;
mod scrub;
mod sync;
mod writer;

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::channel::oneshot;
use lode_core::base::checksum::Checksum;
use lode_core::base::name::ObjectName;
use lode_core::cluster::inventory::Notes;
use lode_core::data_server::admission::{Admission, PIECE_BYTES};
use lode_core::data_server::segments::Change;
use lode_core::object::BlobId;
use lode_core::redundancy::space::Space;
use rustix::io::Errno;
use smol::lock::RwLock;

pub use self::checksums::WantedDigests;
pub(crate) use self::direct::{Batch, Loan};
pub use self::error::{Damage, Doing, StoreError};
pub use self::layout::{OpenReport, missing_mount, resolved};
pub use self::packed::LargeUnpacking;
pub(crate) use self::packed::MAX_BODY_BYTES as MAX_PACKED_BYTES;
pub(crate) use self::reader::FoundLabel;
pub(crate) use self::reader::LentRange;
pub use self::reader::{BlobReader, BlobStream};
pub use self::sync::FolderSyncCounts;
pub(crate) use self::writer::SHORT_BODY_BYTES;
pub use self::writer::{BlobWriter, Written};

#[cfg(test)]
pub(crate) use self::positioned::bad_sectors;

use self::direct::LargeUploads;
use self::file_ids::FileIds;
use self::format::Tail;
use self::health::Health;
use self::kept_open::KeptOpen;
use self::layout::{BlobPath, Layout};
use self::packed::{Appender, Packed};
use self::pool::Pool;
use self::sync::{SyncCalls, Syncer, SystemCalls, sync_outcome};
use crate::base::machine::Machine;

/// The blobs under one folder. Clones share the same store. The folder stays locked until the last clone and the last
/// writer are dropped.
#[derive(Clone)]
pub struct BlobStore {
    shared: Arc<Shared>,
    appender: Arc<Appender>,
}

/// What a blob's file says about the blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlobInfo {
    /// The length of its body.
    pub size_bytes: u64,
    /// The BLAKE3 hash of its body.
    pub checksum: Checksum,
    /// When the whole body had been received, by the wall clock at that time, to the millisecond.
    pub written_at: SystemTime,
}

struct Shared {
    layout: Layout,
    syncer: Syncer,
    pool: Pool,
    /// Uploads have threads of their own, so that no read waits behind their syncs.
    upload_pool: Pool,
    large_uploads: LargeUploads,
    packed: Packed,
    files: FileIds,
    /// Held for writing while blobs move between files and segments, and for reading by tasks that must not miss that.
    changing_form: RwLock<()>,
    /// Held while the label of a file is looked at and synced, by the last byte of its blob. So nobody sees one that is not durable.
    labeling: [smol::lock::Mutex<()>; 256],
    /// Held while a file in `catalogs` is updated. Otherwise one of two updates would be lost.
    remembering: Arc<smol::lock::Mutex<()>>,
    kept_open: KeptOpen,
    /// For large files and long records. It remembers about as many pieces as fit into the memory.
    admission: Mutex<Admission>,
    health: Arc<Health>,
    /// Whether we have already logged that the folder is unusable.
    is_told: AtomicBool,
    /// How many bytes of the disk to leave free for tombstones.
    kept_free_bytes: AtomicU64,
}

impl BlobStore {
    /// Opens the store under `root`, or creates one if there is none. Removes files that unfinished uploads left
    /// behind. This blocks while the index is loaded and the last records are replayed, and for five
    /// seconds if another server uses the folder.
    ///
    /// # Errors
    /// If another data server uses the folder, if the folder contains something else or a later version of the layout,
    /// or if the file system reports an error.
    pub fn open(root: &Path) -> Result<(Self, OpenReport), StoreError> {
        Self::open_with(root, Box::new(SystemCalls))
    }

    /// Reads the description of a blob. Returns `None` if there is no such blob. It reads the body only if the
    /// blob is packed.
    ///
    /// # Errors
    /// If the description is damaged or of another version, or the disk fails.
    pub async fn look_up(&self, name: &ObjectName) -> Result<Option<BlobInfo>, StoreError> {
        reader::look_up(&self.shared, name).await
    }

    /// Starts writing the blob with this name. Nothing is visible until the blob is committed.
    ///
    /// If `declared_bytes` is given and the disk does not have that much room, this fails at once; for a blob that is
    /// packed, the commit fails. For a large body, the space is reserved if the file system supports that. The store does
    /// not check later whether the body has the declared length; the caller must do that.
    ///
    /// # Errors
    /// If the disk is full or fails, or an earlier sync failed.
    pub async fn begin(
        &self,
        name: &ObjectName,
        declared_bytes: Option<u64>,
        wanted: WantedDigests,
    ) -> Result<BlobWriter, StoreError> {
        self.begin_noted(name, declared_bytes, wanted, Notes::default()).await
    }

    /// Like [`begin`](Self::begin), but also stores `notes` with the blob. If the blob has a description and its name
    /// is a blob id, it is packed, or stored in the `blobs` tree if it has more than 260 KiB. While memory is
    /// short, that limit is 64 KiB.
    ///
    /// # Errors
    /// As for [`begin`](Self::begin).
    pub async fn begin_noted(
        &self,
        name: &ObjectName,
        declared_bytes: Option<u64>,
        wanted: WantedDigests,
        notes: Notes,
    ) -> Result<BlobWriter, StoreError> {
        BlobWriter::begin(self, name, declared_bytes, wanted, notes).await
    }

    /// Sets how much of the disk to leave free for tombstones. Without that space, nothing could be deleted from a full
    /// disk. Uploads that have already started may still use some of it.
    pub fn keep_free(&self, bytes: u64) {
        self.shared.kept_free_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Opens a blob for reading. Returns `None` if there is no such blob. A packed or small body is read immediately.
    ///
    /// # Errors
    /// As for [`look_up`](Self::look_up).
    pub async fn open_blob(&self, name: &ObjectName) -> Result<Option<BlobReader>, StoreError> {
        BlobReader::open(&self.shared, name).await
    }

    /// Removes a blob durably. Returns false if there is no such blob. Clients that are reading the blob can finish.
    /// This also works for damaged blobs.
    ///
    /// # Errors
    /// If the disk fails. The blob may or may not exist afterwards.
    pub async fn delete(&self, name: &ObjectName) -> Result<bool, StoreError> {
        if self.is_failing() {
            return Err(StoreError::Failing);
        }
        let _same_form = self.shared.changing_form.read().await;
        if let Some(blob) = BlobId::of_name(name).filter(|blob| self.shared.packed.find(*blob).is_some()) {
            if self.shared.files.may_have(blob) || self.shared.packed.has_unsynced_removals.load(Ordering::Acquire) {
                self.remove(BlobPath::of_blob(blob)).await?;
            }
            return self.appender.orders.commit(Change { blob, new: None }).await;
        }
        for path in BlobPath::all_of(name) {
            if self.remove(path).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Like [`delete`](Self::delete) for each blob. Those that are only packed share one sync.
    pub(crate) async fn delete_many(&self, blobs: &[BlobId]) -> Vec<Result<bool, StoreError>> {
        /// Files share the syncs of their folders, but readers wait for the same threads.
        const FILES_AT_A_TIME: usize = 64;
        let Shared { packed, files, changing_form, .. } = &*self.shared;
        let same_form = changing_form.read().await;
        let is_plain = !self.is_failing() && !packed.has_unsynced_removals.load(Ordering::Acquire);
        let (mut places, others): (Vec<_>, Vec<_>) = (0..blobs.len())
            .partition(|at| is_plain && packed.find(blobs[*at]).is_some() && !files.may_have(blobs[*at]));
        let together: Vec<_> = places.iter().map(|at| blobs[*at]).collect();
        let mut outcomes =
            if together.is_empty() { Vec::new() } else { self.appender.orders.delete_many(&together).await };
        drop(same_form);
        for some in others.chunks(FILES_AT_A_TIME) {
            let names: Vec<_> = some.iter().map(|at| blobs[*at].name()).collect();
            outcomes.extend(futures::future::join_all(names.iter().map(|name| self.delete(name))).await);
        }
        places.extend(others);
        std::collections::BTreeMap::from_iter(places.into_iter().zip(outcomes)).into_values().collect()
    }

    /// Whether the server is being drained, as last saved by [`keep_draining`](Self::keep_draining).
    #[must_use]
    pub fn is_draining(&self) -> bool {
        self.shared.layout.is_draining()
    }

    /// Durably saves whether the server is being drained.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn keep_draining(&self, draining: bool) -> Result<(), StoreError> {
        self.shared.on_pool(move |shared| shared.layout.keep_draining(draining)).await
    }

    /// Returns the total and free space of the file system. If the folder is unusable, the reason is logged once.
    ///
    /// # Errors
    /// If the file system does not report its space, if the folder is no longer the one that was opened, or if no file
    /// on the disk can be read.
    pub fn space(&self) -> Result<Space, StoreError> {
        self.log_once(self.shared.readable_space())
    }

    /// Like [`space`](Self::space), but also blocks while the file system is frozen, and fails if it takes no writes or a
    /// sync has failed. Local file systems tell their space from memory in all these cases.
    /// The room for the next checkpoint does not count as free, because uploads cannot have it.
    pub(crate) fn writable_space(&self) -> Result<Space, StoreError> {
        self.log_once(self.shared.readable_space().and_then(|space| {
            self.shared.layout.check_writable()?;
            let free_bytes =
                space.free_bytes.saturating_sub(self.shared.packed.checkpoint_room.load(Ordering::Relaxed));
            if self.is_failing() { Err(StoreError::Failing) } else { Ok(Space { free_bytes, ..space }) }
        }))
    }

    /// Whether the blob with this id and length can be opened, and its first chunk read, on a thread that must not block.
    pub(crate) fn reads_without_blocking(&self, name: &ObjectName, size_bytes: u64) -> bool {
        size_bytes <= format::BLOCK_BYTES
            || BlobId::of_name(name).is_some_and(|blob| self.shared.packed.find(blob).is_some())
    }

    /// Runs work that may block on a thread of this store.
    pub(crate) async fn unblock<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let store = self.clone();
        self.shared.health.pool.run(move || work(&store)).await
    }

    /// How much was missing from the segments when the store was opened.
    pub(crate) fn lost_bytes(&self) -> u64 {
        self.appender.lost_bytes
    }

    /// Whether the file system has no room for another file, although it may have free bytes. Blocks.
    pub(crate) fn lacks_inodes(&self) -> bool {
        self.shared.layout.lacks_inodes()
    }

    /// Whether a sync has failed. If so, the store no longer writes anything, but existing blobs can still be read.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        self.shared.syncer.is_failing()
    }

    /// Counts that show how well commits and deletions share the syncs of folders.
    #[must_use]
    pub fn folder_syncs(&self) -> FolderSyncCounts {
        self.shared.syncer.counts()
    }

    /// The bytes of deleted blobs that compaction has not given back yet, as of a few seconds ago.
    pub(crate) fn dead_bytes(&self) -> u64 {
        self.shared.packed.dead_bytes.load(Ordering::Relaxed)
    }

    /// How many damaged blobs compaction has dropped since the last call.
    pub(crate) fn take_dropped_blobs(&self) -> u64 {
        self.shared.packed.dropped_blobs.swap(0, Ordering::Relaxed)
    }

    fn log_once(&self, usable: Result<Space, StoreError>) -> Result<Space, StoreError> {
        let was_told = self.shared.is_told.swap(usable.is_err(), Ordering::Relaxed);
        if let (Err(error), false) = (&usable, was_told) {
            tracing::error!(%error, "the directory of this data server cannot be used");
        }
        usable
    }

    async fn remove(&self, path: BlobPath) -> Result<bool, StoreError> {
        let shared = Arc::clone(&self.shared);
        let (done, is_durable) = oneshot::channel();
        let (told, was_there) = oneshot::channel();
        self.shared.pool.start(move || match shared.remove_blob(&path) {
            Ok(false) if !shared.syncer.has_folder(path.folder) => drop(done.send(Ok(()))),
            Ok(removed) => {
                let _ = told.send(removed);
                // Sync even if the file was not there: another task may have removed it just now, and the removal may
                // not be durable yet.
                shared.syncer.sync_folder(&shared.layout, path.folder, done);
            }
            Err(error) => {
                let display_path = shared.layout.display_path(&path);
                drop(done.send(Err(StoreError::from_errno(Doing::Removing, &display_path, error))));
            }
        });
        sync_outcome(is_durable).await?;
        Ok(was_there.await.unwrap_or(false))
    }

    fn open_with(root: &Path, calls: Box<dyn SyncCalls>) -> Result<(Self, OpenReport), StoreError> {
        let (shared, mut appender, report) = Self::load(root, calls)?;
        appender.start_packing(&shared)?;
        Ok((Self { shared, appender: Arc::new(appender) }, report))
    }

    fn load(root: &Path, calls: Box<dyn SyncCalls>) -> Result<(Arc<Shared>, Appender, OpenReport), StoreError> {
        let (layout, report) = Layout::open(root)?;
        let folders = layout.blob_folders()?;
        let syncer = Syncer::new(calls, &layout, &folders);
        syncer.sync_found(&layout, &folders)?;
        let health = Arc::new(Health::new(&layout)?);
        let shared = Arc::new(Shared {
            layout,
            syncer,
            pool: Pool::default(),
            upload_pool: Pool::default(),
            large_uploads: LargeUploads::default(),
            packed: Packed::new(),
            files: FileIds::default(),
            changing_form: RwLock::new(()),
            labeling: std::array::from_fn(|_| smol::lock::Mutex::new(())),
            kept_open: KeptOpen::new(),
            admission: Mutex::new(Admission::new(Machine::this().memory_share(PIECE_BYTES, 256..=16_384))),
            remembering: Arc::default(),
            health,
            is_told: AtomicBool::new(false),
            kept_free_bytes: AtomicU64::new(0),
        });
        let appender = Appender::start(&shared)?;
        journal::replay(&shared, &appender).map_err(|error| error.in_upgrade(root))?;
        Ok((shared, appender, report))
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Shared {
    /// Runs work that may block on a thread of this store.
    async fn on_pool<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let shared = Arc::clone(self);
        self.pool.run(move || work(&shared)).await
    }

    fn readable_space(&self) -> Result<Space, StoreError> {
        let Self { layout, health, .. } = self;
        let space = layout.space().map_err(|error| StoreError::from_errno(Doing::Reading, layout.root(), error))?;
        layout.check_place()?;
        health.check().map(|()| space)
    }

    /// Gives a temporary file its final name as a blob. If the blob already exists, it is replaced atomically.
    fn publish(&self, temp: &str, path: &BlobPath) -> Result<(), Errno> {
        let published = self.layout.publish(temp, path);
        self.kept_open.forget(path.file());
        path.blob().inspect(|blob| self.files.insert(*blob));
        published
    }

    /// Removes the file of a blob; false if there is none.
    fn remove_blob(&self, path: &BlobPath) -> Result<bool, Errno> {
        let blob = path.blob().inspect(|blob| self.files.remove(*blob));
        let removed = self.layout.remove_blob(path);
        if let (Some(blob), Err(_)) = (blob, removed) {
            self.files.insert(blob);
        }
        self.kept_open.forget(path.file());
        removed
    }
}

impl From<&Tail> for BlobInfo {
    fn from(tail: &Tail) -> Self {
        let written_at = UNIX_EPOCH.checked_add(Duration::from_millis(tail.written_at_ms));
        Self { size_bytes: tail.size_bytes, checksum: tail.checksum, written_at: written_at.unwrap_or(UNIX_EPOCH) }
    }
}

#[cfg(test)]
mod tests;
