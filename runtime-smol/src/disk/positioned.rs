//! Reads and writes at a position that always process all bytes. The reads do not block the executor if the disk is
//! needed.

use std::ops::{DerefMut, Range};
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;

use bytes::Bytes;
use rustix::io::Errno;

use super::pool::Pool;
use crate::base::chunks::{Buffer, PAGE_BYTES};
use crate::base::system;

/// Fills `buffer` with the bytes at `offset`. Also returns their number, which is lower only at the end of the file.
///
/// Data in the page cache is read on this thread, because that costs less than handing it to another one. As soon as
/// the disk is needed, the rest is read on the pool. Otherwise, a thread that waits for the disk would hold up
/// all its connections.
pub(super) async fn read_at<B: DerefMut<Target = [u8]> + Send + 'static>(
    file: &Arc<OwnedFd>,
    buffer: B,
    offset: u64,
    pool: &Pool,
) -> Result<(B, usize), Errno> {
    read_at_with(read_now, file, buffer, offset, pool).await
}

/// Reads a part of a file without waiting, starting at this offset. Returns how many bytes it has read.
type ReadNow = fn(&OwnedFd, &mut [u8], u64) -> Result<usize, Errno>;

async fn read_at_with<B: DerefMut<Target = [u8]> + Send + 'static>(
    read_now: ReadNow,
    file: &Arc<OwnedFd>,
    mut buffer: B,
    offset: u64,
    pool: &Pool,
) -> Result<(B, usize), Errno> {
    let length = buffer.len();
    match read_cached(read_now, file, &mut buffer, offset)? {
        Cached::All => Ok((buffer, length)),
        Cached::Cold(filled) => {
            let file = Arc::clone(file);
            pool.begin(move || {
                let filled = read_blocking(&file, &mut buffer, filled, offset)?;
                Ok((buffer, filled))
            })
            .await
            .unwrap_or(Err(Errno::CANCELED))
        }
    }
}

/// Writes all of `bytes` at `offset`. They usually go to the page cache, so this does not block for long.
pub(super) fn write_at(file: impl AsFd, mut bytes: &[u8], mut offset: u64) -> Result<(), Errno> {
    while !bytes.is_empty() {
        match rustix::io::pwrite(file.as_fd(), bytes, offset) {
            Ok(0) => return Err(Errno::IO),
            Ok(written) => {
                bytes = bytes.get(written..).unwrap_or_default();
                offset += written as u64;
            }
            Err(Errno::INTR) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Reads a range if all of it is in the page cache.
pub(super) fn read_if_cached(file: &OwnedFd, offset: u64, length: usize) -> Option<Vec<u8>> {
    let mut bytes = vec![0; length];
    fill_if_cached(file, &mut bytes, offset).then_some(bytes)
}

/// Returns whether the page cache has filled all of the buffer.
pub(super) fn fill_if_cached(file: &OwnedFd, buffer: &mut [u8], offset: u64) -> bool {
    matches!(read_cached(read_now, file, buffer, offset), Ok(Cached::All))
}

/// Reads a range. Returns fewer bytes only at the end of the file. Blocks.
pub(super) fn read_range(file: &OwnedFd, offset: u64, length: usize) -> Result<Vec<u8>, Errno> {
    let mut bytes = vec![0; length];
    let filled = read_blocking(file, &mut bytes, 0, offset)?;
    bytes.truncate(filled);
    Ok(bytes)
}

/// Like [`read_range`], for a file with `O_DIRECT`, which wants the buffer and the range aligned.
pub(super) fn read_pages(file: &OwnedFd, offset: u64, length: usize) -> Result<Bytes, Errno> {
    let lead = usize::try_from(offset % PAGE_BYTES as u64).unwrap_or(0);
    let aligned_length = (lead + length).next_multiple_of(PAGE_BYTES);
    // A buffer of one page is not aligned.
    let mut buffer = Buffer::new(aligned_length.max(2 * PAGE_BYTES));
    // A further read at the end of the file would not be aligned, and XFS refuses that.
    let filled = read_at_least(file, &mut buffer[..aligned_length], 0..lead + length, offset - lead as u64)?;
    Ok(buffer.freeze(filled.clamp(lead, lead + length)).slice(lead..))
}

/// Like [`read_pages`], with a copy.
pub(super) fn read_direct(file: &OwnedFd, offset: u64, length: usize) -> Result<Vec<u8>, Errno> {
    read_pages(file, offset, length).map(Vec::from)
}

enum Cached {
    /// The whole buffer was filled.
    All,
    /// Only this many bytes were filled. A read that may block must find out what follows.
    Cold(usize),
}

fn read_now(file: &OwnedFd, buffer: &mut [u8], offset: u64) -> Result<usize, Errno> {
    #[cfg(test)]
    let buffer = bad_sectors::before(file, buffer, offset).map_err(|_| Errno::AGAIN)?;
    system::read_without_waiting(file, buffer, offset)
}

fn read_cached(read_now: ReadNow, file: &OwnedFd, buffer: &mut [u8], offset: u64) -> Result<Cached, Errno> {
    let mut filled = 0;
    while let Some(rest) = buffer.get_mut(filled..).filter(|rest| !rest.is_empty()) {
        match read_now(file, rest, offset + filled as u64) {
            // Linux 5.9 and 5.10 may also return this before the end of a file (readv(2), "BUGS").
            Ok(0) => return Ok(Cached::Cold(filled)),
            Ok(read) => filled += read,
            Err(Errno::INTR) => {}
            // The last three mean that the file system, or the kernel, cannot tell whether the read would wait.
            Err(Errno::AGAIN | Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL) => return Ok(Cached::Cold(filled)),
            Err(error) => return Err(error),
        }
    }
    Ok(Cached::All)
}

fn read_blocking(file: &OwnedFd, buffer: &mut [u8], filled: usize, offset: u64) -> Result<usize, Errno> {
    read_at_least(file, buffer, filled..buffer.len(), offset)
}

/// Fills the `needed` part of the buffer, and perhaps more. Returns up to where.
fn read_at_least(file: &OwnedFd, buffer: &mut [u8], needed: Range<usize>, offset: u64) -> Result<usize, Errno> {
    let mut filled = needed.start;
    while let Some(rest) = buffer.get_mut(filled..).filter(|_| filled < needed.end) {
        #[cfg(test)]
        let rest = bad_sectors::before(file, rest, offset + filled as u64)?;
        match rustix::io::pread(file, rest, offset + filled as u64) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(Errno::INTR) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

/// Simulates places in files that cannot be read, because no real disk fails on demand.
#[cfg(test)]
pub(crate) mod bad_sectors {
    use std::fs::File;
    use std::path::Path;
    use std::sync::{Mutex, PoisonError};

    use super::{Errno, OwnedFd};

    /// Device, inode and position of each bad byte.
    static ALL: Mutex<Vec<(u64, u64, u64)>> = Mutex::new(Vec::new());

    /// Makes this byte of the file unreadable from now on.
    pub(crate) fn add(file: &Path, at: u64) {
        // It stays open, so that the file of another test does not get its inode.
        let stat = rustix::fs::fstat(Box::leak(Box::new(File::open(file).unwrap()))).unwrap();
        ALL.lock().unwrap().push((stat.st_dev, stat.st_ino, at));
    }

    /// Returns the part of the buffer that can be filled before the next bad byte. Returns an error if there is no such
    /// part.
    pub(super) fn before<'a>(file: &OwnedFd, buffer: &'a mut [u8], offset: u64) -> Result<&'a mut [u8], Errno> {
        let all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
        if all.is_empty() {
            return Ok(buffer);
        }
        let stat = rustix::fs::fstat(file)?;
        let of_it = all.iter().filter(|(device, inode, _)| (*device, *inode) == (stat.st_dev, stat.st_ino));
        let next = of_it.filter_map(|(.., at)| at.checked_sub(offset)).min();
        let readable = next.map_or(buffer.len(), |next| buffer.len().min(usize::try_from(next).unwrap()));
        if readable == 0 && !buffer.is_empty() { Err(Errno::IO) } else { Ok(&mut buffer[..readable]) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled((buffer, count): (Vec<u8>, usize)) -> Vec<u8> {
        buffer[..count].to_vec()
    }

    fn file_with(bytes: &[u8]) -> Arc<OwnedFd> {
        let file: OwnedFd = tempfile::tempfile().unwrap().into();
        write_at(&file, bytes, 0).unwrap();
        Arc::new(file)
    }

    #[test]
    fn all_is_read_up_to_the_end_of_the_file() {
        let file = file_with(b"0123456789");
        let read = |length, offset| {
            smol::block_on(read_at(&file, vec![9; length], offset, &Pool::default())).map(filled).unwrap()
        };
        assert_eq!(read(4, 2), b"2345");
        assert_eq!(read(100, 7), b"789");
        assert_eq!(read(5, 10), b"");
        assert_eq!(read(0, 0), b"");
    }

    #[test]
    fn the_part_that_is_not_cached_is_read_on_the_pool() {
        let bytes: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_le_bytes).collect();
        let file = file_with(&bytes);
        system::sync_all(&file).unwrap();
        system::evict(&file, 4096, None).unwrap();
        let read = smol::block_on(read_at(&file, vec![9; bytes.len()], 0, &Pool::default())).map(filled).unwrap();
        assert!(read == bytes);
        let mut half = bytes.clone();
        half[1000..].fill(0);
        assert_eq!(read_blocking(&file, &mut half, 1000, 0), Ok(bytes.len()));
        assert!(half == bytes);
    }

    /// Linux 5.9 and 5.10 behave like this.
    #[test]
    fn nothing_read_without_waiting_is_not_the_end_of_the_file() {
        let file = file_with(b"0123456789");
        let half: ReadNow = |file, buffer, offset| match buffer.get_mut(..3) {
            Some(first) if offset == 2 => read_now(file, first, offset),
            Some(_) | None => Ok(0),
        };
        for (read_now, length, offset, expected) in [
            ((|_, _, _| Ok(0)) as ReadNow, 10, 0, &b"0123456789"[..]),
            (half, 6, 2, b"234567"),
            (half, 100, 2, b"23456789"),
            (half, 5, 10, b""),
        ] {
            let read =
                smol::block_on(read_at_with(read_now, &file, vec![9; length], offset, &Pool::default())).map(filled);
            assert_eq!(read.as_deref(), Ok(expected));
        }
    }

    #[test]
    fn what_cannot_be_written_is_an_error() {
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        assert_eq!(write_at(&full, b"x", 0), Err(Errno::NOSPC));
        let folder = std::fs::File::open("/").unwrap();
        assert!(smol::block_on(read_at(&Arc::new(folder.into()), vec![9], 0, &Pool::default())).is_err());
    }
}
