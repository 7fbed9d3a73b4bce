//! The files and folders of a data server.
//!
//! ```text
//! ROOT/lode.json                     marks the folder as a store of Lode; contains the version of the layout
//! ROOT/lock                          locked (flock) while a data server uses the folder
//! ROOT/stamp-<digits>[-<bytes>]      tells this state of the folder from copies of others; see `layout/stamp.rs`
//! ROOT/draining                      exists while the server is being drained
//! ROOT/scrub.json                    the progress of the current scrub, or the end of the last one
//! ROOT/damaged/<blob id>             an empty file for each blob that was found damaged, until it is replaced or removed
//! ROOT/catalogs/<id>                 the last commits to a catalog; see `disk/catalogs.rs`
//! ROOT/segments/                     blobs with a description and up to 260 KiB, and their index; see `disk/packed.rs`
//! ROOT/incoming/<number>             uploads in progress; removed at the start
//! ROOT/objects/<2 digits>/<digits>   blobs without a description: objects that were stored without a catalog; the file name is
//!                                    the BLAKE3 of the object's name in hexadecimal, the folder its first 2 digits
//! ROOT/blobs/<2 digits>/<blob id>    other blobs with a description; the folder is the first 2 digits of the id's BLAKE3
//! ```
//!
//! Names are hashed because they may be longer than a file name can be, and because folders then fill evenly. Blob ids
//! are used directly as file names, so the store can tell which blobs it has without opening a file. Files under
//! `objects` are never listed that way, whatever their names are, so garbage collection never finds them. If a name is
//! a blob id, the store looks for it in the segments, then among the blobs, and then among the objects, where versions
//! of Lode before this layout stored it.
//!
//! Version 1 of the layout had no `blobs`. Versions up to 3 had no `segments`, and version 3 had a journal
//! (`disk/journal.rs`). Version 4 packed only up to 64 KiB. A folder of these versions is upgraded when it is opened, and
//! its small files are packed in the background.
//!
//! The server holds its folders open and opens all files relative to them. So a running server does not write into the
//! mount point after its file system was unmounted. Nor does it create a new store in a mount point whose disk is not
//! mounted (`layout/mount.rs`).

mod damage;
mod draining;
mod format_file;
mod mount;
mod place;
mod scrubbed;
mod stamp;

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use lode_core::data_server::scrub::ScrubRecord;
use lode_core::object::BlobId;
use lode_core::redundancy::space::Space;
use rustix::fs::{AtFlags, Mode, OFlags, StatVfs};
use rustix::io::Errno;

use self::format_file::{
    Found, LAYOUT_VERSION, SHORT_RECORDS_VERSION, UNPACKED_VERSION, check_format, lock, write_format,
};
pub use self::mount::{missing_mount, resolved};
pub(super) use self::place::{BlobPath, FolderId, Tree};
use super::error::{Doing, StoreError};
use super::file_system::sync_folder;

/// The name of the folder of the segments.
pub(super) const SEGMENTS: &str = "segments";

/// What we found when we opened the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenReport {
    /// Whether a new store was created.
    pub created: bool,
    /// Number of unfinished uploads of the last run that were removed.
    pub temp_files_removed: u64,
}

/// An open and locked folder of a data server.
pub(super) struct Layout {
    root: Arc<Path>,
    objects: OwnedFd,
    blobs: OwnedFd,
    incoming: OwnedFd,
    segments: OwnedFd,
    next_temp: AtomicU64,
    /// See `layout/stamp.rs`.
    may_have_stamped_length: AtomicBool,
    found: Found,
    _lock: File,
}

/// What a file is opened for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// For reading.
    Read,
    /// For reading, and for writing the version slot.
    Note,
}

impl Access {
    const fn flag(self) -> OFlags {
        match self {
            Self::Read => OFlags::RDONLY,
            Self::Note => OFlags::RDWR,
        }
    }
}

impl Layout {
    /// Opens the store under `root`, or makes one. An older one keeps its version until [`Self::finish_upgrade`].
    pub(super) fn open(root: &Path) -> Result<(Self, OpenReport), StoreError> {
        if !root.join("lode.json").exists()
            && let Some(mount_point) = missing_mount(root)
        {
            return Err(StoreError::Vanished { root: mount_point });
        }
        create_root(root).map_err(|error| StoreError::from_io(Doing::Creating, root, &error))?;
        stamp::check(root)?;
        let lock = lock(root)?;
        let found = check_format(root)?;
        if found == Found::Nothing {
            // Write this first, so that a crash right after it leaves a folder that we recognize as ours.
            write_format(root, LAYOUT_VERSION)?;
        }
        make_folders(root).map_err(|error| if found == Found::Older { error.in_upgrade(root) } else { error })?;
        let temp_files_removed = empty(&root.join("incoming"))?;
        let layout = Self {
            objects: open_folder(&root.join("objects"))?,
            blobs: open_folder(&root.join("blobs"))?,
            incoming: open_folder(&root.join("incoming"))?,
            segments: open_folder(&root.join(SEGMENTS))?,
            root: root.into(),
            next_temp: AtomicU64::new(0),
            may_have_stamped_length: AtomicBool::new(true),
            found,
            _lock: lock,
        };
        Ok((layout, OpenReport { created: found == Found::Nothing, temp_files_removed }))
    }

    /// Shuts earlier releases out. Call this before the segments have anything that is nowhere else.
    pub(super) fn finish_upgrade(&self) -> Result<(), StoreError> {
        if self.found == Found::Older { write_format(&self.root, LAYOUT_VERSION) } else { Ok(()) }
    }

    /// The whole path, for messages.
    pub(super) fn display_path(&self, path: &BlobPath) -> PathBuf {
        path.below(&self.root)
    }

    /// The folder of the data server.
    pub(super) const fn root(&self) -> &Arc<Path> {
        &self.root
    }

    /// The folder of the uploads, for messages.
    pub(super) fn incoming_path(&self) -> PathBuf {
        self.root.join("incoming")
    }

    /// The folder of the segments.
    pub(super) fn segments(&self) -> BorrowedFd<'_> {
        self.segments.as_fd()
    }

    /// The path of that folder.
    pub(super) fn segments_path(&self) -> PathBuf {
        self.root.join(SEGMENTS)
    }

    /// Marks the folder as one whose segments have no long records.
    pub(super) fn note_short_records(&self) -> Result<(), StoreError> {
        write_format(&self.root, SHORT_RECORDS_VERSION)
    }

    /// Removes all segments, and marks the folder as one that earlier releases can use.
    pub(super) fn drop_segments(&self) -> Result<(), StoreError> {
        // In one step, because a segment without the later ones would bring deleted blobs back.
        let (segments, aside) = (self.segments_path(), self.root.join("segments.unpacked"));
        let failed = |error| StoreError::from_io(Doing::Removing, &aside, &error);
        if aside.exists() {
            fs::remove_dir_all(&aside).map_err(failed)?;
        }
        fs::rename(segments, &aside).map_err(failed)?;
        sync_folder(&self.root)?;
        fs::remove_dir_all(&aside).map_err(failed)?;
        write_format(&self.root, UNPACKED_VERSION)
    }

    /// Like [`Self::drop_segments`], but keeps them in another folder, which it returns.
    pub(super) fn set_segments_aside(&self) -> Result<PathBuf, StoreError> {
        let mut names = (1..u32::MAX).map(|number| self.root.join(format!("segments.damaged-{number}")));
        let aside = names.find(|path| !path.exists()).unwrap_or_default();
        fs::rename(self.segments_path(), &aside)
            .map_err(|error| StoreError::from_io(Doing::Renaming, &aside, &error))?;
        sync_folder(&self.root)?;
        write_format(&self.root, UNPACKED_VERSION)?;
        Ok(aside)
    }

    /// One of the folders of blobs, for messages.
    pub(super) fn blob_folder_path(&self, folder: FolderId) -> PathBuf {
        self.tree_path(folder.tree).join(folder.name())
    }

    /// Opens the file of a blob, if there is one.
    pub(super) fn open_blob(&self, path: &BlobPath, access: Access) -> Result<Option<OwnedFd>, Errno> {
        let flags = access.flag() | OFlags::CLOEXEC;
        match rustix::fs::openat(self.tree(path.folder.tree), path.relative(), flags, Mode::empty()) {
            Ok(file) => Ok(Some(file)),
            Err(Errno::NOENT) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Creates a temporary file. Returns the file and its name.
    pub(super) fn create_temp(&self) -> Result<(OwnedFd, String), Errno> {
        // The folder was empty at start and is locked, so a counter never produces a name that is taken.
        let name = format!("{:016x}", self.next_temp.fetch_add(1, Ordering::Relaxed));
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let file = rustix::fs::openat(&self.incoming, &name, flags, Mode::from_raw_mode(0o640))?;
        Ok((file, name))
    }

    /// Gives a temporary file its final name as a blob. An existing blob is replaced in one step.
    pub(super) fn publish(&self, temp: &str, path: &BlobPath) -> Result<(), Errno> {
        rustix::fs::renameat(&self.incoming, temp, self.tree(path.folder.tree), path.relative())
    }

    /// Removes a temporary file.
    pub(super) fn remove_temp(&self, temp: &str) -> Result<(), Errno> {
        rustix::fs::unlinkat(&self.incoming, temp, AtFlags::empty())
    }

    /// Blocks while the file system is frozen, and fails if it is read-only or has shut down. Nothing is written, so an
    /// idle disk can spin down.
    pub(super) fn check_writable(&self) -> Result<(), StoreError> {
        // The kernel gets write access to the mount before it looks for the file.
        let removed = self.remove_temp("none");
        // After an error, ext4 refuses writes although its mount still allows them.
        let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let opened = rustix::fs::open(self.root.join("lock"), flags, Mode::empty()).map(drop);
        let failure = [removed, opened]
            .into_iter()
            .filter_map(Result::err)
            .find(|error| matches!(*error, Errno::ROFS | Errno::IO));
        failure.map_or(Ok(()), |error| Err(StoreError::from_errno(Doing::Writing, &self.root, error)))
    }

    /// Removes a blob. Returns false if there is none.
    pub(super) fn remove_blob(&self, path: &BlobPath) -> Result<bool, Errno> {
        match rustix::fs::unlinkat(self.tree(path.folder.tree), path.relative(), AtFlags::empty()) {
            Ok(()) => Ok(true),
            Err(Errno::NOENT) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Opens a folder of blobs, to sync or list it.
    pub(super) fn open_blob_folder(&self, folder: FolderId) -> Result<OwnedFd, Errno> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        rustix::fs::openat(self.tree(folder.tree), folder.name(), flags, Mode::empty())
    }

    /// Creates the folder, unless it exists.
    pub(super) fn make_blob_folder(&self, folder: FolderId) -> Result<(), Errno> {
        match rustix::fs::mkdirat(self.tree(folder.tree), folder.name(), Mode::from_raw_mode(0o750)) {
            Ok(()) | Err(Errno::EXIST) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// The folder that contains the folders of a tree, to be synced.
    pub(super) fn tree(&self, tree: Tree) -> BorrowedFd<'_> {
        match tree {
            Tree::Objects => self.objects.as_fd(),
            Tree::Blobs => self.blobs.as_fd(),
        }
    }

    /// The folders of blobs that exist.
    pub(super) fn blob_folders(&self) -> Result<Vec<FolderId>, StoreError> {
        let mut folders = Vec::new();
        for tree in Tree::ALL {
            let path = self.tree_path(tree);
            let read_dir =
                || -> std::io::Result<Vec<_>> { fs::read_dir(&path)?.map(|entry| Ok(entry?.file_name())).collect() };
            let names = read_dir().map_err(|error| StoreError::from_io(Doing::Reading, &path, &error))?;
            folders.extend(FolderId::of_tree(tree).filter(|folder| names.contains(&folder.name().into())));
        }
        Ok(folders)
    }

    /// Whether the server is being drained.
    pub(super) fn is_draining(&self) -> bool {
        draining::is_kept(&self.root)
    }

    /// Saves whether the server is being drained.
    pub(super) fn keep_draining(&self, draining: bool) -> Result<(), StoreError> {
        draining::keep(&self.root, draining)
    }

    /// The progress of a scrub.
    pub(super) fn scrub_record(&self) -> ScrubRecord {
        scrubbed::record(&self.root)
    }

    /// How long ago the unfinished scrub began.
    pub(super) fn scrub_age(&self) -> std::time::Duration {
        scrubbed::age(&self.root)
    }

    /// Saves the progress of a scrub.
    pub(super) fn keep_scrub(&self, record: &ScrubRecord) -> Result<(), StoreError> {
        scrubbed::keep(&self.root, record)
    }

    /// The blobs that are saved as damaged.
    pub(super) fn damaged_blobs(&self) -> Result<Vec<BlobId>, StoreError> {
        damage::read(&self.root)
    }

    /// Changes the list of damaged blobs, without a sync.
    pub(super) fn keep_damage(&self, found: &[BlobId], gone: &[BlobId]) -> Result<(), StoreError> {
        // After an unmount, the path leads into the mount point.
        self.check_place()?;
        damage::change(&self.root, found, gone)
    }

    pub(super) fn sync_damage(&self) -> Result<(), StoreError> {
        damage::sync(&self.root)
    }

    /// Checks that the folders we hold open are still at their paths. Reads and writes through the open descriptors
    /// would not notice if they were not.
    pub(super) fn check_place(&self) -> Result<(), StoreError> {
        let held = [self.tree(Tree::Objects), self.tree(Tree::Blobs), self.incoming.as_fd(), self.segments()];
        let paths =
            Tree::ALL.map(|tree| self.tree_path(tree)).into_iter().chain([self.incoming_path(), self.segments_path()]);
        for (held, path) in held.into_iter().zip(paths) {
            let failed = |error| StoreError::from_errno(Doing::Reading, &path, error);
            let held = rustix::fs::fstat(held).map_err(failed)?;
            let is_there = match rustix::fs::stat(&path) {
                Ok(found) => (found.st_dev, found.st_ino) == (held.st_dev, held.st_ino),
                Err(Errno::NOENT | Errno::NOTDIR) => false,
                Err(error) => return Err(failed(error)),
            };
            if !is_there {
                return Err(StoreError::Vanished { root: self.root.to_path_buf() });
            }
        }
        Ok(())
    }

    /// The error for a file that could not be created. Often the reason is that its folder is gone.
    pub(super) fn not_made(&self, path: &Path, error: Errno) -> StoreError {
        let failed = StoreError::from_errno(Doing::Creating, path, error);
        if error == Errno::NOENT { self.check_place().err().unwrap_or(failed) } else { failed }
    }

    /// Total and free space of the file system.
    pub(super) fn space(&self) -> Result<Space, Errno> {
        rustix::fs::fstatvfs(&self.objects).map(|stat| space_of(&stat))
    }

    pub(super) fn lacks_inodes(&self) -> bool {
        rustix::fs::fstatvfs(&self.objects).is_ok_and(|stat| stat.f_bavail > 0 && space_of(&stat).free_bytes == 0)
    }

    /// By how many bytes files can grow. That needs no free inode.
    pub(super) fn appendable_bytes(&self) -> Result<u64, Errno> {
        rustix::fs::fstatvfs(&self.objects).map(|stat| stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    fn tree_path(&self, tree: Tree) -> PathBuf {
        self.root.join(tree.name())
    }
}

/// A blob needs up to three inodes with its folders, and a start needs some for the files of the catalog.
const SPARE_INODES: u64 = 8;

/// A file system may have free bytes, but no room for another file; it then counts as full. A file system that makes
/// room for files as needed reports no file slots at all, neither total nor free.
fn space_of(stat: &StatVfs) -> Space {
    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
    let takes_files = stat.f_files == 0 || stat.f_favail > SPARE_INODES;
    Space { free_bytes: if takes_files { bytes(stat.f_bavail) } else { 0 }, total_bytes: bytes(stat.f_blocks) }
}

/// Creates the folder of a data server, if it is missing. Other users cannot look into it, like into all files there.
fn create_root(root: &Path) -> io::Result<()> {
    if let Some(parent) = root.parent() {
        fs::create_dir_all(parent)?;
    }
    match DirBuilder::new().mode(0o750).create(root) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && root.is_dir() => Ok(()),
        created => created,
    }
}

/// Creates the missing folders, except for the folders of blobs. Those are created in groups when they are first
/// needed, because creating all 256 would take half a second on some file systems.
fn make_folders(root: &Path) -> Result<(), StoreError> {
    let trees = Tree::ALL.map(|tree| root.join(tree.name()));
    for folder in [&root.join("incoming"), &root.join(SEGMENTS)].into_iter().chain(&trees) {
        match fs::create_dir(folder) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(StoreError::from_io(Doing::Creating, folder, &error)),
        }
    }
    // The last run may have been killed after it created a folder and before it synced it.
    sync_folder(root)?;
    trees.iter().try_for_each(|tree| sync_folder(tree))
}

/// Removes all files in the folder. Returns how many there were.
fn empty(folder: &Path) -> Result<u64, StoreError> {
    let entries = fs::read_dir(folder).map_err(|error| StoreError::from_io(Doing::Reading, folder, &error))?;
    let mut removed = 0;
    for entry in entries {
        let path = entry.map_err(|error| StoreError::from_io(Doing::Reading, folder, &error))?.path();
        fs::remove_file(&path).map_err(|error| StoreError::from_io(Doing::Removing, &path, &error))?;
        removed += 1;
    }
    Ok(removed)
}

fn open_folder(path: &Path) -> Result<OwnedFd, StoreError> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    rustix::fs::open(path, flags, Mode::empty()).map_err(|error| StoreError::from_errno(Doing::Opening, path, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_without_room_for_another_file_is_full() {
        let dir = tempfile::tempdir().unwrap();
        let mut stat = rustix::fs::statvfs(dir.path()).unwrap();
        (stat.f_frsize, stat.f_blocks, stat.f_bavail) = (4096, 100, 50);
        for (files, free, free_bytes) in [(1000, 9, 50 * 4096), (1000, 1, 0), (1000, 0, 0), (0, 0, 50 * 4096)] {
            (stat.f_files, stat.f_favail) = (files, free);
            assert_eq!(space_of(&stat), Space { free_bytes, total_bytes: 100 * 4096 });
        }
    }

    #[test]
    fn a_store_is_made_once_and_found_again_with_its_temporary_files_gone() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("a/b");
        let (layout, report) = Layout::open(&root).unwrap();
        assert_eq!(report, OpenReport { created: true, temp_files_removed: 0 });
        layout.create_temp().unwrap();
        layout.create_temp().unwrap();
        assert_eq!(layout.blob_folders(), Ok(vec![]));
        let folder = |tree, number| FolderId { tree, number };
        let folders = vec![folder(Tree::Objects, 7), folder(Tree::Objects, 255), folder(Tree::Blobs, 7)];
        for folder in folders.iter().chain(&folders) {
            layout.make_blob_folder(*folder).unwrap();
        }
        drop(layout);
        let (layout, report) = Layout::open(&root).unwrap();
        assert_eq!(report, OpenReport { created: false, temp_files_removed: 2 });
        assert_eq!(fs::read_dir(root.join("incoming")).unwrap().count(), 0);
        assert_eq!(layout.blob_folders(), Ok(folders));
    }
}
