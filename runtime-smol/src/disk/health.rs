//! Finds out whether only one file cannot be read, or the whole disk. The rules for this are in
//! [`lode_core::data_server::unreadable`].

use std::fs;
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use lode_core::base::name::ObjectName;
use lode_core::data_server::segments::SegmentId;
use lode_core::data_server::unreadable::{Trial, Unreadable};
use rustix::fs::{Dir, Mode, OFlags};
use rustix::io::Errno;

use super::error::{Damage, Doing, StoreError, is_temporary};
use super::layout::{BlobPath, FolderId, Layout, SEGMENTS, Tree};
use super::pool::Pool;
use crate::base::system;

/// How long a disk counts as broken before its files are tried again. A broken disk may take half a minute for each file.
const BROKEN_FOR: Duration = if cfg!(test) { Duration::from_millis(20) } else { Duration::from_secs(5) };

/// How much of a file we read to see whether it is readable.
const TRIED_BYTES: usize = 4096;

/// What we know about the disk of one store.
pub(super) struct Health {
    root: Arc<Path>,
    /// The open folder of [`Tree::Objects`].
    objects: OwnedFd,
    /// The open folder of [`Tree::Blobs`].
    blobs: OwnedFd,
    /// This is set if no file could be read at the last attempt.
    broken: Mutex<Option<Broken>>,
    /// For reads and checks. Work on the other pools may wait for these, so they have threads of their own.
    pub(super) pool: Pool,
}

#[derive(Debug, Clone, Copy)]
struct Broken {
    seen_at: Instant,
    error: Errno,
}

/// A file that could not be opened or read.
pub(super) struct FailedRead<'a> {
    pub(super) name: &'a ObjectName,
    pub(super) path: &'a BlobPath,
    pub(super) doing: Doing,
    /// Position in the file where the read was to start.
    pub(super) at: u64,
}

impl<'a> FailedRead<'a> {
    /// A file that could not be opened.
    pub(super) const fn opening(name: &'a ObjectName, path: &'a BlobPath) -> Self {
        Self { name, path, doing: Doing::Opening, at: 0 }
    }
}

impl Health {
    /// Starts without any known error.
    pub(super) fn new(layout: &Layout) -> Result<Self, StoreError> {
        let open_tree = |tree| {
            let folder = layout.tree(tree).try_clone_to_owned();
            folder.map_err(|error| StoreError::from_io(Doing::Opening, layout.root(), &error))
        };
        let objects = open_tree(Tree::Objects)?;
        let blobs = open_tree(Tree::Blobs)?;
        Ok(Self { root: Arc::clone(layout.root()), objects, blobs, broken: Mutex::new(None), pool: Pool::default() })
    }

    /// The folder of the data server.
    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// Returns an error if no file could be read at the last attempt.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        let broken = *self.broken.lock().unwrap_or_else(PoisonError::into_inner);
        broken.map_or(Ok(()), |broken| Err(self.unreadable(broken.error)))
    }

    /// Finds out what it means that this file could not be opened or read. Tries to read other files if necessary.
    pub(super) async fn explain(self: &Arc<Self>, read: FailedRead<'_>, error: Errno) -> StoreError {
        let FailedRead { name, path, doing, at } = read;
        let health = Arc::clone(self);
        let file = path.below(&self.root);
        let blamed = self.pool.run(move || health.blame_file(doing, &file, error)).await;
        match blamed {
            Ok(()) => StoreError::Corrupt { name: name.clone(), at, damage: Damage::Unreadable { error } },
            Err(other_cause) => other_cause,
        }
    }

    /// Succeeds if `error` means that this file is damaged. Otherwise returns what it means. Blocks.
    pub(super) fn blame_file(&self, doing: Doing, file: &Path, error: Errno) -> Result<(), StoreError> {
        if is_temporary(error) {
            return Err(StoreError::from_errno(doing, file, error));
        }
        match self.diagnose(&file.file_name().unwrap_or_default().to_string_lossy(), error) {
            Unreadable::File => Ok(()),
            Unreadable::Disk => Err(self.unreadable(error)),
        }
    }

    fn unreadable(&self, error: Errno) -> StoreError {
        StoreError::Unreadable { root: self.root.to_path_buf(), error }
    }

    /// Decides whether only the file with this name is unreadable, or the whole disk. Blocks.
    fn diagnose(&self, file: &str, error: Errno) -> Unreadable {
        // Keep the lock while we try other files: one answer is enough for all callers that arrive in the meantime.
        let mut broken = self.broken.lock().unwrap_or_else(PoisonError::into_inner);
        if broken.is_some_and(|broken| broken.seen_at.elapsed() < BROKEN_FOR) {
            return Unreadable::Disk;
        }
        let unreadable = self.try_other_files(file);
        *broken = match unreadable {
            Unreadable::File => None,
            Unreadable::Disk => Some(Broken { seen_at: Instant::now(), error }),
        };
        unreadable
    }

    /// Tries the first file of each folder, starting with a random folder, and then the segments.
    fn try_other_files(&self, file: &str) -> Unreadable {
        let mut trial = Trial::default();
        let first = fastrand::usize(..FolderId::COUNT);
        let folders = (first..FolderId::COUNT).chain(0..first).filter_map(FolderId::of_index);
        let segments = fs::read_dir(self.root.join(SEGMENTS)).into_iter().flatten().map_while(Result::ok);
        let is_other = |name: &str| name != file && SegmentId::of_name(name).is_some();
        let segments = segments.filter(|entry| entry.file_name().to_str().is_some_and(is_other));
        // An empty file can be read without the disk.
        let segments = segments.filter(|entry| !entry.metadata().is_ok_and(|metadata| metadata.len() == 0));
        let files = folders.filter_map(|folder| self.can_read_a_file_in(folder, file));
        for can_be_read in files.chain(segments.map(|entry| can_read(&entry.path()))) {
            if let Some(unreadable) = trial.tried(can_be_read) {
                return unreadable;
            }
        }
        trial.ended(can_read(&self.root.join("lode.json")))
    }

    /// Whether we can read the first file in this folder other than `except`. Returns `None` if there is no other file.
    /// A temporary error says nothing against the disk, so it counts as a successful read.
    fn can_read_a_file_in(&self, folder: FolderId, except: &str) -> Option<bool> {
        let tree = match folder.tree {
            Tree::Objects => &self.objects,
            Tree::Blobs => &self.blobs,
        };
        let flags = OFlags::RDONLY | OFlags::CLOEXEC;
        let opened = match rustix::fs::openat(tree, folder.name(), flags | OFlags::DIRECTORY, Mode::empty()) {
            Ok(opened) => opened,
            Err(Errno::NOENT) => return None,
            Err(error) => return Some(is_temporary(error)),
        };
        let Ok(mut entries) = Dir::read_from(&opened) else { return Some(false) };
        let other = loop {
            let Ok(entry) = entries.next()? else { return Some(false) };
            let name = entry.file_name().to_bytes();
            if !name.starts_with(b".") && name != except.as_bytes() {
                break entry.file_name().to_owned();
            }
        };
        match rustix::fs::openat(&opened, other, flags, Mode::empty()).and_then(|file| read_from_disk(&file)) {
            Ok(()) => Some(true),
            // The file was removed just now.
            Err(Errno::NOENT) => None,
            Err(error) => Some(is_temporary(error)),
        }
    }
}

fn can_read(path: &Path) -> bool {
    fs::File::open(path).is_ok_and(|file| read_from_disk(&file.into()).is_ok())
}

/// Reads the end of a file from the disk, even if it is in the page cache.
fn read_from_disk(file: &OwnedFd) -> Result<(), Errno> {
    let length = u64::try_from(rustix::fs::fstat(file)?.st_size).unwrap_or(0);
    system::evict(file.as_fd(), 0, None)?;
    let mut end = [0; TRIED_BYTES];
    rustix::io::pread(file, &mut end, length.saturating_sub(TRIED_BYTES as u64)).map(drop)
}
