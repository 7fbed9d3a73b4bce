//! Syncs files and folders to the disk. Callers that need the same folder share one sync (group commit). This module
//! also defines what happens when a sync fails.
//!
//! The first caller that needs a folder synced runs the sync. Callers that arrive while it runs wait for the next one,
//! which serves them all. The running sync is not enough for them: it may have started before their rename.
//!
//! Files are synced with one call each, in parallel on the blocking pool. That was the fastest in measurements, because
//! the journal of the file system merges such calls by itself. One `syncfs` per batch was no faster with 16 and 64
//! writers, and it must wait for the unwritten pages of every large upload on the disk.
//!
//! **A failed sync is never retried.** If the kernel could not write a page, it reports that once and marks the page
//! clean. The next sync then succeeds, although the data is lost. So after the first failure nothing is acknowledged
//! until a restart.

use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use futures::channel::oneshot;
use rustix::io::{Errno, retry_on_intr};

use super::error::{Doing, StoreError};
use super::file_system;
use super::layout::{BlobPath, FolderId, Layout, Tree};
use crate::base::system;

/// The system calls that make data durable. They are a trait so that tests can slow them down, make them fail, and
/// count them.
pub(super) trait SyncCalls: Send + Sync {
    /// Makes the content and the length of a file durable.
    fn sync_file(&self, file: BorrowedFd<'_>) -> Result<(), Errno>;
    /// Makes the entries of a folder durable.
    fn sync_folder(&self, folder: BorrowedFd<'_>) -> Result<(), Errno>;
}

/// The calls of the operating system.
pub(super) struct SystemCalls;

impl SyncCalls for SystemCalls {
    fn sync_file(&self, file: BorrowedFd<'_>) -> Result<(), Errno> {
        // An interrupted call has not started to write, so it did not fail.
        retry_on_intr(|| system::sync_data(file))
    }

    fn sync_folder(&self, folder: BorrowedFd<'_>) -> Result<(), Errno> {
        retry_on_intr(|| system::sync_all(folder))
    }
}

/// How many syncs of folders were needed, and how many were made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FolderSyncCounts {
    /// Commits and deletions that needed a sync.
    pub wanted: u64,
    /// Syncs that were made.
    pub made: u64,
}

/// All syncing of one store.
pub(super) struct Syncer {
    calls: Box<dyn SyncCalls>,
    failing: AtomicBool,
    /// Indexed by [`FolderId::index`].
    folders: Vec<Mutex<Folder>>,
    /// Whether we can sync the whole file system at once and rely on the result.
    can_sync_all: bool,
    /// Held while folders are being created.
    making: Mutex<()>,
    wanted: AtomicU64,
    made: AtomicU64,
}

#[derive(Default)]
struct Folder {
    /// Whether the folder exists, and still will after a crash.
    is_made: bool,
    is_syncing: bool,
    waiting: Vec<oneshot::Sender<Result<(), StoreError>>>,
}

impl Syncer {
    /// `made` lists the folders that exist durably.
    pub(super) fn new(calls: Box<dyn SyncCalls>, layout: &Layout, made: &[FolderId]) -> Self {
        let is_made = |index| made.iter().any(|folder| folder.index() == index);
        let folder = |index| Mutex::new(Folder { is_made: is_made(index), ..Folder::default() });
        Self {
            can_sync_all: file_system::tells_of_failures(layout.tree(Tree::Blobs)),
            calls,
            failing: AtomicBool::new(false),
            folders: (0..FolderId::COUNT).map(folder).collect(),
            making: Mutex::new(()),
            wanted: AtomicU64::new(0),
            made: AtomicU64::new(0),
        }
    }

    /// Whether a sync has failed. If so, nothing may be acknowledged any more.
    pub(super) fn is_failing(&self) -> bool {
        self.failing.load(Ordering::Acquire)
    }

    /// Whether [`sync_all`](Self::sync_all) reliably makes files durable that were written without a sync.
    pub(super) const fn can_sync_all(&self) -> bool {
        self.can_sync_all
    }

    pub(super) fn counts(&self) -> FolderSyncCounts {
        FolderSyncCounts { wanted: self.wanted.load(Ordering::Relaxed), made: self.made.load(Ordering::Relaxed) }
    }

    /// Syncs a file. Blocks.
    pub(super) fn sync_file(&self, layout: &Layout, file: BorrowedFd<'_>) -> Result<(), StoreError> {
        self.guarded(&layout.incoming_path(), || self.calls.sync_file(file))
    }

    /// Syncs the file of a blob that is visible. Blocks.
    pub(super) fn sync_blob(&self, layout: &Layout, path: &BlobPath, file: BorrowedFd<'_>) -> Result<(), StoreError> {
        self.guarded(&layout.display_path(path), || self.calls.sync_file(file))
    }

    /// Syncs a file in the folder of the segments. Blocks.
    pub(super) fn sync_segment(&self, layout: &Layout, file: BorrowedFd<'_>) -> Result<(), StoreError> {
        self.guarded(&layout.segments_path(), || self.calls.sync_file(file))
    }

    /// Syncs the folder of the segments. Blocks.
    pub(super) fn sync_segments_folder(&self, layout: &Layout) -> Result<(), StoreError> {
        self.guarded(&layout.segments_path(), || self.calls.sync_folder(layout.segments()))
    }

    /// Makes all files and folders durable in their current state. Blocks until the file system has written all its
    /// data.
    pub(super) fn sync_all(&self, layout: &Layout) -> Result<(), StoreError> {
        let synced = self.guarded(&layout.incoming_path(), || file_system::sync_all(layout.tree(Tree::Blobs)));
        // Whatever the error was, some file may have lost data.
        self.failing.fetch_or(synced.is_err(), Ordering::AcqRel);
        synced
    }

    /// Syncs the folders that we found at start. The last run may have been killed after it renamed a blob and before
    /// it synced the folder, or that sync may have failed. Blocks. A folder with nothing to write takes about 50 µs.
    pub(super) fn sync_found(&self, layout: &Layout, folders: &[FolderId]) -> Result<(), StoreError> {
        folders.iter().try_for_each(|id| self.sync_folder_now(layout, *id))
    }

    /// Creates the folder durably, unless it exists. Also creates its [neighbours](FolderId::neighbours), because one
    /// sync covers them all. Blocks.
    pub(super) fn make_folder(&self, layout: &Layout, id: FolderId) -> Result<(), StoreError> {
        if self.has_folder(id) {
            return Ok(());
        }
        let _making = self.making.lock().unwrap_or_else(PoisonError::into_inner);
        // Another thread may have created it in the meantime.
        if self.has_folder(id) {
            return Ok(());
        }
        for folder in id.neighbours() {
            layout
                .make_blob_folder(folder)
                .map_err(|error| StoreError::from_errno(Doing::Creating, &layout.blob_folder_path(folder), error))?;
        }
        self.guarded(&layout.blob_folder_path(id), || self.calls.sync_folder(layout.tree(id.tree)))?;
        id.neighbours().for_each(|folder| self.folder(folder).is_made = true);
        Ok(())
    }

    /// Whether the folder can ever have contained anything.
    pub(super) fn has_folder(&self, id: FolderId) -> bool {
        self.folder(id).is_made
    }

    /// Makes all earlier changes in the folder durable, and sends the result to `done`. If no other thread is syncing
    /// the folder, this call blocks: it also syncs for all callers that arrive in the meantime. `done` gets its result
    /// as soon as its own sync has finished.
    pub(super) fn sync_folder(&self, layout: &Layout, id: FolderId, done: oneshot::Sender<Result<(), StoreError>>) {
        self.wanted.fetch_add(1, Ordering::Relaxed);
        {
            let mut folder = self.folder(id);
            folder.waiting.push(done);
            if std::mem::replace(&mut folder.is_syncing, true) {
                return;
            }
        }
        while let Some(batch) = self.next_batch(id) {
            self.made.fetch_add(1, Ordering::Relaxed);
            let outcome = self.sync_folder_now(layout, id);
            for done in batch {
                // This fails if the caller no longer waits.
                drop(done.send(outcome.clone()));
            }
        }
    }

    fn sync_folder_now(&self, layout: &Layout, id: FolderId) -> Result<(), StoreError> {
        let path = layout.blob_folder_path(id);
        match layout.open_blob_folder(id) {
            Ok(folder) => self.guarded(&path, || self.calls.sync_folder(folder.as_fd())),
            Err(error) => Err(StoreError::from_errno(Doing::Opening, &path, error)),
        }
    }

    /// Takes the callers that wait. If there are none, notes that no thread is syncing the folder any more, and returns
    /// `None`.
    fn next_batch(&self, id: FolderId) -> Option<Vec<oneshot::Sender<Result<(), StoreError>>>> {
        let mut folder = self.folder(id);
        let batch = std::mem::take(&mut folder.waiting);
        folder.is_syncing = !batch.is_empty();
        folder.is_syncing.then_some(batch)
    }

    #[expect(clippy::indexing_slicing, reason = "there are as many entries as indices")]
    fn folder(&self, id: FolderId) -> MutexGuard<'_, Folder> {
        self.folders[id.index()].lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn guarded(&self, path: &Path, sync: impl FnOnce() -> Result<(), Errno>) -> Result<(), StoreError> {
        if self.is_failing() {
            return Err(StoreError::Failing);
        }
        match sync() {
            // A sync that failed in the meantime may have received the error that was meant for this one.
            Ok(()) if self.is_failing() => Err(StoreError::Failing),
            Ok(()) => Ok(()),
            Err(error) => {
                // A lack of space concerns only what this sync had to write, and its caller gives that up.
                if !matches!(error, Errno::NOSPC | Errno::DQUOT) && !self.failing.swap(true, Ordering::AcqRel) {
                    tracing::error!(%error, path = %path.display(), "a sync failed; nothing more is written until a \
                                                                     restart");
                }
                Err(StoreError::from_errno(Doing::Syncing, path, error))
            }
        }
    }
}

/// Waits for the result of [`Syncer::sync_folder`].
pub(super) async fn sync_outcome(is_done: oneshot::Receiver<Result<(), StoreError>>) -> Result<(), StoreError> {
    // The sender is dropped without a result only if the thread that should have synced panicked.
    is_done.await.unwrap_or(Err(StoreError::Failing))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, mpsc};

    /// Makes each sync of a folder wait until the test says what to return.
    struct Gate {
        entered: mpsc::Sender<()>,
        outcomes: Mutex<mpsc::Receiver<Result<(), Errno>>>,
    }

    impl SyncCalls for Gate {
        fn sync_file(&self, _file: BorrowedFd<'_>) -> Result<(), Errno> {
            Ok(())
        }

        fn sync_folder(&self, _folder: BorrowedFd<'_>) -> Result<(), Errno> {
            self.entered.send(()).unwrap();
            let timeout = std::time::Duration::from_secs(20);
            self.outcomes.lock().unwrap().recv_timeout(timeout).unwrap_or(Err(Errno::TIMEDOUT))
        }
    }

    struct Fixture {
        _dir: tempfile::TempDir,
        store: Arc<(Layout, Syncer)>,
        has_entered: mpsc::Receiver<()>,
        outcome: mpsc::Sender<Result<(), Errno>>,
    }

    impl Fixture {
        fn new() -> Self {
            let dir = tempfile::tempdir().unwrap();
            let (layout, _) = Layout::open(dir.path()).unwrap();
            let (entered, has_entered) = mpsc::channel();
            let (outcome, outcomes) = mpsc::channel();
            let made = [3, 4].map(Self::id);
            for folder in made {
                layout.make_blob_folder(folder).unwrap();
            }
            let syncer = Syncer::new(Box::new(Gate { entered, outcomes: Mutex::new(outcomes) }), &layout, &made);
            Self { _dir: dir, store: Arc::new((layout, syncer)), has_entered, outcome }
        }

        const fn id(number: u8) -> FolderId {
            FolderId { tree: Tree::Blobs, number }
        }

        fn want(&self, folder: u8) -> oneshot::Receiver<Result<(), StoreError>> {
            let (done, is_done) = oneshot::channel();
            let store = Arc::clone(&self.store);
            smol::unblock(move || store.1.sync_folder(&store.0, Self::id(folder), done)).detach();
            is_done
        }

        fn waiting(&self, folder: u8) -> usize {
            self.store.1.folder(Self::id(folder)).waiting.len()
        }
    }

    fn wait_until(condition: impl Fn() -> bool) {
        let start = std::time::Instant::now();
        while !condition() {
            assert!(start.elapsed().as_secs() < 20, "it never came");
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
    }

    #[test]
    fn all_who_come_during_a_sync_share_the_next_one() {
        let fixture = Fixture::new();
        let first = fixture.want(3);
        fixture.has_entered.recv().unwrap();
        let mut later: Vec<_> = (0..10).map(|_| fixture.want(3)).collect();
        wait_until(|| fixture.waiting(3) == 10);
        fixture.outcome.send(Ok(())).unwrap();
        assert_eq!(smol::block_on(first), Ok(Ok(())));
        fixture.has_entered.recv().unwrap();
        assert!(later.iter_mut().all(|done| done.try_recv() == Ok(None)), "their sync is not made yet");
        fixture.outcome.send(Ok(())).unwrap();
        for done in later {
            assert_eq!(smol::block_on(done), Ok(Ok(())));
        }
        assert_eq!(fixture.store.1.counts(), FolderSyncCounts { wanted: 11, made: 2 });
        wait_until(|| !fixture.store.1.folder(Fixture::id(3)).is_syncing);
    }

    #[test]
    fn folders_that_are_made_together_share_one_sync() {
        let fixture = Fixture::new();
        fixture.outcome.send(Ok(())).unwrap();
        let (layout, syncer) = &*fixture.store;
        for number in [0x25, 0x20, 0x2f] {
            assert_eq!(syncer.make_folder(layout, Fixture::id(number)), Ok(()));
        }
        assert_eq!(fixture.has_entered.try_iter().count(), 1);
        assert!(!syncer.has_folder(Fixture::id(0x1f)) && !syncer.has_folder(Fixture::id(0x30)));
        assert_eq!(layout.blob_folders().unwrap().len(), 16 + 2, "with those that were there");
    }

    #[test]
    fn a_failure_reaches_all_and_is_never_tried_again() {
        let fixture = Fixture::new();
        let elsewhere = fixture.want(4);
        fixture.has_entered.recv().unwrap();
        let first = fixture.want(3);
        fixture.has_entered.recv().unwrap();
        let later = fixture.want(3);
        wait_until(|| fixture.waiting(3) == 1);
        fixture.outcome.send(Err(Errno::IO)).unwrap();
        wait_until(|| fixture.store.1.is_failing());
        fixture.outcome.send(Ok(())).unwrap();
        let outcomes = [elsewhere, first].map(|done| smol::block_on(done).unwrap());
        assert!(outcomes.iter().any(|outcome| matches!(outcome, Err(StoreError::Io { doing: Doing::Syncing, .. }))));
        assert!(outcomes.contains(&Err(StoreError::Failing)), "the one that ran beside it is not trusted either");
        assert_eq!(smol::block_on(later), Ok(Err(StoreError::Failing)));
        let (layout, syncer) = &*fixture.store;
        assert_eq!(syncer.sync_file(layout, std::io::stdin().as_fd()), Err(StoreError::Failing));
        assert!(fixture.has_entered.try_recv().is_err(), "the disk was asked again");
    }
}
