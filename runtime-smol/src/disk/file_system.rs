//! Syncs of folders and of whole file systems, and what we can rely on with each kind.

use std::fs::{self, File};
use std::os::fd::BorrowedFd;
use std::path::Path;

use rustix::fs::{Timespec, Timestamps, UTIME_NOW};
use rustix::io::{Errno, retry_on_intr};

use super::error::{Doing, StoreError};
use crate::base::system;

/// The first kernel whose syncfs(2) reports earlier writes that failed.
const FIRST_KERNEL: (u32, u32) = (5, 8);

const EXT: u32 = 0xef53;
const XFS: u32 = 0x5846_5342;

/// File systems that finish a sync before they return, by their numbers in statfs(2): ext2 to ext4, XFS, btrfs, tmpfs.
/// Most file systems in user space are never told about a sync. For network and overlay file systems, we do not know
/// what a sync does.
const KNOWN: [u32; 4] = [EXT, XFS, 0x9123_683e, 0x0102_1994];

/// Changes the times of a folder, which nothing reads. Only the owner may change one of them alone.
const TOUCHED: Timestamps = Timestamps {
    last_access: Timespec { tv_sec: 0, tv_nsec: UTIME_NOW },
    last_modification: Timespec { tv_sec: 0, tv_nsec: UTIME_NOW },
};

/// Whether [`sync_all`] reports every failed write.
pub(super) fn tells_of_failures(folder: BorrowedFd<'_>) -> bool {
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    is_new_enough(&kernel) && is_local(folder)
}

/// Whether the file system is known to serve cached pages without asking a server or a program.
pub(super) fn is_local(file: BorrowedFd<'_>) -> bool {
    kind_of(file).is_some_and(|kind| KNOWN.contains(&kind))
}

/// Whether direct writes go straight to the blocks that were reserved. Elsewhere they can be slow, or bypass compression.
pub(super) fn writes_in_place(file: BorrowedFd<'_>) -> bool {
    matches!(kind_of(file), Some(EXT | XFS))
}

fn kind_of(file: BorrowedFd<'_>) -> Option<u32> {
    rustix::fs::fstatfs(file).ok().and_then(|stat| system::file_system_type(&stat))
}

/// Makes everything that was written to the file system of this folder durable.
pub(super) fn sync_all(folder: BorrowedFd<'_>) -> Result<(), Errno> {
    retry_on_intr(|| system::sync_file_system(folder))?;
    // Before Linux 5.17, syncfs(2) does not report whether the file system's own journal was written. So we add one
    // more change to that journal, and sync it: that reports it.
    retry_on_intr(|| rustix::fs::futimens(folder, &TOUCHED))?;
    retry_on_intr(|| system::sync_all(folder))
}

/// Makes the entries of a folder durable.
pub(super) fn sync_folder(path: &Path) -> Result<(), StoreError> {
    let synced = File::open(path).and_then(|folder| folder.sync_all());
    synced.map_err(|error| StoreError::from_io(Doing::Syncing, path, &error))
}

/// `kernel` is a text such as "5.10.0-28-amd64".
fn is_new_enough(kernel: &str) -> bool {
    let mut numbers = kernel.split(|letter: char| !letter.is_ascii_digit()).map_while(|number| number.parse().ok());
    numbers.next().zip(numbers.next()).is_some_and(|version| version >= FIRST_KERNEL)
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd as _;

    use super::*;

    #[test]
    fn kernels_are_compared_by_their_numbers() {
        for kernel in ["5.8.0", "5.10.0-28-amd64\n", "6.1", "10.0-rc1"] {
            assert!(is_new_enough(kernel), "{kernel}");
        }
        for kernel in ["5.7.19", "4.18.0-553.el8_10.x86_64", "3.10.0", "", "linux", "6"] {
            assert!(!is_new_enough(kernel), "{kernel}");
        }
    }

    #[test]
    fn a_file_system_that_is_not_known_is_not_believed() {
        assert!(!tells_of_failures(fs::File::open("/proc").unwrap().as_fd()));
    }

    #[test]
    fn a_folder_is_synced_with_its_file_system() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(sync_all(fs::File::open(dir.path()).unwrap().as_fd()), Ok(()));
    }
}
