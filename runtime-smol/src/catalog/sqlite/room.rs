//! Disk space that the catalog reserves for itself, so that objects can be deleted when the disk is full.
//!
//! SQLite needs space for every write, even for a deletion, because each write goes to the journal first. So a file of
//! padding, with the suffix `-reserve`, is kept next to the catalog. When a write runs out of space:
//!
//! | the write [may use it] | the reserve is | action, in this order until the write succeeds                 |
//! |------------------------|----------------|----------------------------------------------------------------|
//! | no                     | kept           | checkpoint, so that the journal restarts; retry; refuse        |
//! | yes                    | kept           | checkpoint; retry; free the reserve; checkpoint; retry; refuse |
//! | yes                    | in use         | checkpoint; retry; refuse                                      |
//! | no                     | in use         | refuse without trying                                          |
//!
//! The reserve is filled again as soon as a quarter more than its size can be written. Under a quota, the file system may show
//! free space that cannot be used, so only writing tells.
//!
//! While it is in use, the journal is copied into the file after each transaction. Otherwise the journal would soon take
//! all of the space, and leave none for the pages that the file needs. A deletion takes some ten pages of the journal,
//! but adds less than one to the file.
//!
//! Each member of a mirror has such a file, and frees it by itself when its disk is full.
//!
//! [may use it]: lode_core::catalog::room::may_use_reserve

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use lode_core::redundancy::space::Space;

use super::mirror::{self, MirroredFile};
use super::place::with_suffix;

/// Limits for the size of the reserve, which is otherwise a fraction of the disk. Deleted objects are remembered for an
/// hour and take some hundred bytes each.
const LEAST_BYTES: u64 = 2 << 20;
const MOST_BYTES: u64 = 16 << 20;
const TIMES_LITTLE: u64 = 4;

/// The reserve is written in pieces of this size.
const CHUNK_BYTES: usize = 64 << 10;

/// About what one commit adds to the journal.
const COMMIT_BYTES: u64 = 64 << 10;

/// The journal may grow by 1/64 of the disk between checkpoints.
const PART_OF_DISK: u64 = 64;

/// The pause after a failure to fill the reserve. Each attempt takes all space that a quota has left, for a moment.
const PAUSE: Duration = Duration::from_secs(1);

/// The reserve of one catalog.
pub(super) enum Reserve {
    File(ReserveFile),
    Mirrored(MirroredFile),
}

impl Reserve {
    /// The reserve of the catalog at `path`. Creates it if there is enough space.
    pub(super) fn open(path: &Path) -> Self {
        if let Some(mirror) = mirror::at(path) {
            return Self::Mirrored(mirror);
        }
        let mut file = ReserveFile::new(path);
        file.is_kept();
        Self::File(file)
    }

    /// Whether writes that may not use the reserve are allowed. Tries to fill it again if not.
    pub(super) fn is_kept(&mut self) -> bool {
        match self {
            Self::File(file) => file.is_kept(),
            Self::Mirrored(mirror) => !mirror.health().refuses_objects,
        }
    }

    /// Whether all of the reserved space is there.
    pub(super) fn is_there(&self) -> bool {
        match self {
            Self::File(file) => file.is_there(),
            Self::Mirrored(mirror) => !mirror.health().is_short_of_room,
        }
    }

    /// Frees the reserved space. Returns false if it was freed before.
    pub(super) fn give_up(&mut self) -> bool {
        match self {
            Self::File(file) => file.give_up(),
            Self::Mirrored(_) => false,
        }
    }
}

/// The file of padding. All processes that use the catalog share it.
#[derive(Debug)]
pub(super) struct ReserveFile {
    path: PathBuf,
    size_bytes: u64,
    is_kept: bool,
    failed_at: Option<Instant>,
}

impl ReserveFile {
    /// The reserve of the catalog at `path`, which need not exist yet.
    pub(super) fn new(path: &Path) -> Self {
        let file = with_suffix(path, "-reserve");
        // A link would reserve space on another disk, and overwrite what it leads to.
        if file.is_symlink() {
            let _removed = std::fs::remove_file(&file);
        }
        Self { path: file, size_bytes: reserve_bytes(path), is_kept: false, failed_at: None }
    }

    /// Whether the reserve exists. Tries to fill it again if not.
    pub(super) fn is_kept(&mut self) -> bool {
        self.is_kept = self.is_there() || self.keep();
        self.is_kept
    }

    /// Whether the reserved space is there. Another process may have freed or filled it.
    fn is_there(&self) -> bool {
        self.path.metadata().map_or(self.is_kept, |file| file.len() >= self.size_bytes)
    }

    /// Frees the reserved space. Returns false if it was freed before.
    pub(super) fn give_up(&mut self) -> bool {
        let was_there = self.is_there();
        self.is_kept = false;
        was_there && empty(&self.path)
    }

    fn keep(&mut self) -> bool {
        // It must not wait for much more than it has freed, or deletions would seem to make no room.
        let spare_bytes = self.size_bytes / 4;
        let has_room = free_bytes(&self.path).is_some_and(|free| free >= self.size_bytes + spare_bytes);
        if !has_room || self.failed_at.is_some_and(|at| at.elapsed() < PAUSE) {
            return false;
        }
        let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&self.path);
        let is_kept = file.and_then(|file| fill(file, self.size_bytes)).is_ok() && !lacks(&self.path, spare_bytes);
        if !is_kept {
            // A part of the reserve would take the space that deletions need.
            empty(&self.path);
            self.failed_at = Some(Instant::now());
        }
        is_kept
    }
}

/// Writes random data. Some file systems would not allocate space for data that can be compressed or stored as a hole.
fn fill(mut file: File, bytes: u64) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    for _ in 0..bytes / chunk.len() as u64 {
        fastrand::fill(&mut chunk);
        file.write_all(&chunk)?;
    }
    Ok(())
}

fn empty(reserve: &Path) -> bool {
    File::options().write(true).open(reserve).and_then(|file| file.set_len(0)).is_ok()
}

/// Whether the disk or a quota has no room for so many bytes beside `path`.
fn lacks(path: &Path, bytes: u64) -> bool {
    let written = tempfile::tempfile_in(folder_of(path)).and_then(|file| fill(file, bytes));
    written.is_err_and(|error| matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded))
}

/// Whether the disk of the catalog at `path` has too little room for objects. This writes nothing, so it misses a quota.
pub(super) fn is_full(path: &Path) -> bool {
    if let Some(mirror) = mirror::at(path) {
        return mirror.health().refuses_objects;
    }
    let wanted = reserve_bytes(path);
    let is_kept = with_suffix(path, "-reserve").metadata().is_ok_and(|file| file.len() >= wanted);
    let needed = if is_kept { COMMIT_BYTES } else { wanted + wanted / 4 };
    space(path).is_some_and(|space| space.total_bytes > 0 && space.free_bytes < needed)
}

fn reserve_bytes(path: &Path) -> u64 {
    space(path).map_or(MOST_BYTES, |space| reserve_bytes_for(space.total_bytes))
}

/// The size of the reserve on a disk of this size.
pub(super) fn reserve_bytes_for(disk_bytes: u64) -> u64 {
    let bytes = (disk_bytes / PART_OF_DISK * TIMES_LITTLE).clamp(LEAST_BYTES, MOST_BYTES);
    // The file is written in whole chunks. If it were shorter than this, it would never count as kept, and never be freed.
    bytes - bytes % CHUNK_BYTES as u64
}

/// Whether next to nothing can be written beside the catalog at `path`, for lack of space.
pub(super) fn refuses_writes(path: &Path) -> bool {
    lacks(path, LEAST_BYTES)
}

/// Frees the reserve of the catalog at `path` if its disk has next to no space. Returns whether it did.
pub(super) fn give_up_on_full_disk(path: &Path) -> bool {
    let reserve = with_suffix(path, "-reserve");
    refuses_writes(path) && !reserve.is_symlink() && empty(&reserve)
}

/// A small fraction of the disk that holds the catalog at `path`, in bytes.
pub(super) fn part_of_disk(path: &Path) -> u64 {
    space(path).map_or(u64::MAX, |space| space.total_bytes / PART_OF_DISK)
}

pub(super) fn free_bytes(path: &Path) -> Option<u64> {
    space(path).map(|space| space.free_bytes)
}

/// The space on the disk that holds the catalog at `path`. For a mirror, it is the least of all members.
fn space(path: &Path) -> Option<Space> {
    let Some(mirror) = mirror::at(path) else { return space_in(folder_of(path)) };
    let health = mirror.health();
    Some(Space { free_bytes: health.free_bytes?, total_bytes: health.total_bytes? })
}

pub(super) fn space_in(directory: &Path) -> Option<Space> {
    let disk = rustix::fs::statvfs(directory).ok()?;
    Some(Space {
        free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize),
        total_bytes: disk.f_blocks.saturating_mul(disk.f_frsize),
    })
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reserve_on_a_disk_of_an_odd_size_is_there_and_can_be_freed() {
        let directory = tempfile::tempdir().unwrap();
        let mut reserve = ReserveFile::new(&directory.path().join("catalog.db"));
        reserve.size_bytes = reserve_bytes_for(40_000_001);
        assert!(reserve.is_kept() && reserve.is_there());
        assert!(reserve.give_up() && !reserve.is_there());
    }
}
