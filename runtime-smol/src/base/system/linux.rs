//! The calls of Linux.

use std::io::IoSliceMut;
use std::num::NonZero;
use std::os::fd::AsFd;
use std::path::Path;

use rustix::fs::{Advice, AtFlags, CWD, FallocateFlags, OFlags, StatFs, StatxAttributes, StatxFlags};
pub(crate) use rustix::fs::{fdatasync as sync_data, syncfs as sync_file_system};
use rustix::io::{Errno, ReadWriteFlags, Result};
pub(crate) use rustix::net::sockopt::set_tcp_cork as gather_segments;

/// Reads of a file that is opened with this cause no write.
pub(crate) const KEEP_ACCESS_TIME: OFlags = OFlags::NOATIME;

/// The errors by which a file system or a disk reports damage.
pub(crate) const DAMAGE: &[Errno] =
    &[Errno::IO, Errno::UCLEAN, Errno::BADMSG, Errno::BADE, Errno::NODATA, Errno::ILSEQ, Errno::REMOTEIO];

/// Makes a file or a folder durable.
#[expect(clippy::disallowed_methods, reason = "on Linux it does reach the disk")]
pub(crate) fn sync_all(file: impl AsFd) -> Result<()> {
    rustix::fs::fsync(file)
}

/// Lets reads and writes go past the page cache. `EINVAL` if the file system cannot.
pub(crate) fn bypass_cache(file: impl AsFd) -> Result<()> {
    rustix::fs::fcntl_setfl(&file, rustix::fs::fcntl_getfl(&file)? | OFlags::DIRECT)
}

/// Evicts a range from the page cache, except for data that is not on the disk yet. `None` is the rest of the file.
pub(crate) fn evict(file: impl AsFd, offset: u64, bytes: Option<NonZero<u64>>) -> Result<()> {
    rustix::fs::fadvise(file, offset, bytes, Advice::DontNeed)
}

pub(crate) fn stop_reading_ahead(file: impl AsFd) -> Result<()> {
    rustix::fs::fadvise(file, 0, None, Advice::Random)
}

/// Takes space for the first bytes of a file, and makes it at least that long. `EOPNOTSUPP` if the file system cannot.
pub(crate) fn allocate(file: impl AsFd, bytes: u64) -> Result<()> {
    rustix::fs::fallocate(file, FallocateFlags::empty(), 0, bytes)
}

/// Like [`allocate`], but the file keeps its length.
pub(crate) fn reserve(file: impl AsFd, bytes: u64) -> Result<()> {
    rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, 0, bytes)
}

/// Reads what is in the page cache. `EAGAIN` if that is nothing.
pub(crate) fn read_without_waiting(file: impl AsFd, buffer: &mut [u8], offset: u64) -> Result<usize> {
    rustix::io::preadv2(file, &mut [IoSliceMut::new(buffer)], offset, ReadWriteFlags::NOWAIT)
}

/// Sends up to this many bytes of a file, and returns how many. That is zero at the end of the file.
pub(crate) fn send_file(socket: impl AsFd, file: impl AsFd, mut offset: u64, bytes: usize) -> Result<usize> {
    rustix::fs::sendfile(socket, file, Some(&mut offset), bytes)
}

/// Whether this file is known to be a mount point.
pub(crate) fn is_mounted_file(path: &Path) -> bool {
    let found = rustix::fs::statx(CWD, path, AtFlags::empty(), StatxFlags::BASIC_STATS);
    found.is_ok_and(|found| found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

/// The number of a file system's type in statfs(2).
pub(crate) fn file_system_type(found: &StatFs) -> Option<u32> {
    u32::try_from(found.f_type).ok()
}
