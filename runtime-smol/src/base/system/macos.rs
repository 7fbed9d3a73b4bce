//! The calls of macOS; `linux.rs` says what each is for. Where macOS lacks one, it answers as a file system of Linux that
//! lacks it, so the callers need no further case.

use std::num::NonZero;
use std::os::fd::AsFd;
use std::path::Path;

use rustix::fs::{OFlags, StatFs};
pub(crate) use rustix::fs::{fcntl_fullfsync as sync_all, fcntl_fullfsync as sync_data};
use rustix::io::{Errno, Result};

pub(crate) const DAMAGE: &[Errno] = &[Errno::IO, Errno::BADMSG, Errno::NODATA, Errno::ILSEQ];

pub(crate) const KEEP_ACCESS_TIME: OFlags = OFlags::empty();

/// The most that [`send_file`] copies at a time. What the socket does not take is read again.
const COPIED_BYTES: usize = 64 * 1024;

pub(crate) fn sync_file_system(file: impl AsFd) -> Result<()> {
    rustix::fs::sync();
    sync_all(file)
}

/// `TCP_NOPUSH` would not send the rest when it is turned off.
pub(crate) fn gather_segments(_socket: impl AsFd, _gathers: bool) -> Result<()> {
    Ok(())
}

pub(crate) fn bypass_cache(file: impl AsFd) -> Result<()> {
    rustix::fs::fcntl_nocache(file, true)
}

/// Pages stay in the cache, so a check finds damage below them only once the kernel has dropped them.
pub(crate) fn evict(_file: impl AsFd, _offset: u64, _bytes: Option<NonZero<u64>>) -> Result<()> {
    Ok(())
}

pub(crate) fn stop_reading_ahead(_file: impl AsFd) -> Result<()> {
    Err(Errno::OPNOTSUPP)
}

/// `F_PREALLOCATE` counts from the end of the file, so each call would take the space again.
pub(crate) fn allocate(_file: impl AsFd, _bytes: u64) -> Result<()> {
    Err(Errno::OPNOTSUPP)
}

pub(crate) fn reserve(_file: impl AsFd, _bytes: u64) -> Result<()> {
    Err(Errno::OPNOTSUPP)
}

pub(crate) fn read_without_waiting(_file: impl AsFd, _buffer: &mut [u8], _offset: u64) -> Result<usize> {
    Err(Errno::OPNOTSUPP)
}

pub(crate) fn send_file(socket: impl AsFd, file: impl AsFd, offset: u64, bytes: usize) -> Result<usize> {
    let mut copy = vec![0; bytes.min(COPIED_BYTES)];
    match rustix::io::pread(file, &mut copy[..], offset)? {
        0 => Ok(0),
        count => rustix::io::write(socket, &copy[..count]),
    }
}

/// macOS mounts only folders.
pub(crate) fn is_mounted_file(_path: &Path) -> bool {
    false
}

/// The numbers of macOS are not fixed. So this goes by the name, and returns the number that Linux has for it.
pub(crate) fn file_system_type(found: &StatFs) -> Option<u32> {
    match found.f_fstypename.map(i8::cast_unsigned).split(|byte| *byte == 0).next()? {
        b"nfs" => Some(0x6969),
        b"smbfs" => Some(0x517b),
        b"macfuse" => Some(0x6573_5546),
        _ => None,
    }
}
