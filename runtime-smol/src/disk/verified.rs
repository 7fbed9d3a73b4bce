//! Remembers which parts of files were verified recently and have stayed in memory since. The kernel can send them from
//! there, without a copy and without another check.
//!
//! A block is verified when it comes from the disk. Data in the page cache does not decay. So we do what other stores
//! with block checksums do: a block stays verified until it leaves the cache. The kernel does not tell us when that
//! happens. So a part of a file counts as verified for ten minutes at most, and only while the file is unchanged and
//! each of the blocks is in memory, or was there a moment ago.

use std::fs::File;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant, UNIX_EPOCH};

use lru::LruCache;
use rustix::fs::Stat;

use super::format::BLOCK_BYTES;
use super::positioned::is_cached;

/// Files are divided into parts of this many bytes.
const PART_BYTES: u64 = 2 << 20;

/// Shorter ranges are sent just as fast from our own memory.
pub(super) const SENT_BYTES_MIN: u64 = 256 * 1024;

/// How long a part counts as verified. If it leaves memory and another program reads it again, we do not notice.
const TRUSTED_FOR: Duration = Duration::from_secs(600);

/// How long we assume that a part is still in memory after we found it there: the kernel evicts recently used data
/// last. Checking the blocks takes a tenth of the time that it takes to send them, and popular data is read again
/// within this time.
const IN_MEMORY_FOR: Duration = if cfg!(test) { Duration::from_millis(20) } else { Duration::from_secs(3) };

/// How many parts are remembered. They cover 32 GiB, and take less than 3 MiB of memory.
const PARTS_MAX: NonZeroUsize = NonZeroUsize::new(16 * 1024).unwrap();

/// Two changes within this time may leave the same time stamp.
const SETTLED_AFTER: Duration = if cfg!(test) { Duration::from_millis(20) } else { Duration::from_secs(1) };

/// The parts of all files that were verified recently.
pub(super) struct VerifiedParts {
    parts: Mutex<LruCache<(FileState, u64), Part>>,
    /// Whether the kernel can send files of this folder.
    sendable: OnceLock<bool>,
}

#[derive(Debug, Clone, Copy)]
struct Part {
    verified_at: Instant,
    /// When all blocks of the part were last found in memory.
    in_memory_at: Option<Instant>,
}

/// Identifies a file in its current state. If the file is written to or replaced, this value changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct FileState {
    device: u64,
    inode: u64,
    size_bytes: i64,
    changed_at: (i64, u64),
}

/// A range that one reader has verified without a gap.
#[derive(Debug)]
pub(super) struct Run {
    until: u64,
    /// The first part that is not recorded yet.
    next_part: u64,
    /// The state of the file when the run started; `None` if the file had changed just before.
    file: Option<FileState>,
}

impl Run {
    /// Call this before you read the bytes from `start` on. They continue the run, or start a new one.
    pub(super) fn go_on(run: &mut Option<Self>, file: &OwnedFd, start: u64) {
        if run.as_ref().is_none_or(|run| run.until != start) {
            let file = FileState::of(file).filter(FileState::is_settled);
            *run = Some(Self { until: start, next_part: start.div_ceil(PART_BYTES), file });
        }
    }
}

impl Default for VerifiedParts {
    fn default() -> Self {
        Self { parts: Mutex::new(LruCache::new(PARTS_MAX)), sendable: OnceLock::new() }
    }
}

impl VerifiedParts {
    /// Records that the run is verified up to `until`. `size_bytes` is the length of the body.
    pub(super) fn note(&self, run: &mut Run, file: &OwnedFd, until: u64, size_bytes: u64) {
        run.until = until;
        while run.next_part * PART_BYTES < until && until >= size_bytes.min((run.next_part + 1) * PART_BYTES) {
            if let Some(state) = run.file.filter(|state| FileState::of(file) == Some(*state)) {
                let part = Part { verified_at: Instant::now(), in_memory_at: None };
                self.parts().put((state, run.next_part), part);
            }
            run.next_part += 1;
        }
    }

    /// Call this if the byte at `position` is not in memory. Read-ahead brings back what follows it, and that is not verified.
    pub(super) fn forget_from(&self, file: &OwnedFd, position: u64) {
        let Some(state) = FileState::of(file) else { return };
        let (mut parts, numbers) =
            (self.parts(), position / PART_BYTES..=state.size_bytes.cast_unsigned() / PART_BYTES);
        if numbers.clone().nth(parts.len()).is_none() {
            numbers.for_each(|number| _ = parts.pop(&(state, number)));
        } else {
            let keys =
                parts.iter().map(|(key, _)| *key).filter(|(of, number)| *of == state && numbers.contains(number));
            Vec::from_iter(keys).iter().for_each(|key| _ = parts.pop(key));
        }
    }

    /// Returns how much of the start of this range the kernel can send directly.
    pub(super) fn sendable(&self, file: &OwnedFd, range: &Range<u64>) -> Option<Range<u64>> {
        let number = range.start / PART_BYTES;
        let end = range.end.min((number + 1) * PART_BYTES);
        if end.saturating_sub(range.start) < SENT_BYTES_MIN {
            return None;
        }
        let key = (FileState::of(file)?, number);
        let part = self.parts().get(&key).copied()?;
        let is_sendable = part.verified_at.elapsed() < TRUSTED_FOR
            && (part.was_just_in_memory() || self.is_in_memory(file, &key, &(range.start..end)))
            && *self.sendable.get_or_init(|| can_be_sent(file));
        is_sendable.then_some(range.start..end)
    }

    /// Checks whether each block of this range is in memory, judging by its first byte. If the range is the whole part,
    /// records the result.
    fn is_in_memory(&self, file: &OwnedFd, key: &(FileState, u64), range: &Range<u64>) -> bool {
        let mut blocks = range.start / BLOCK_BYTES..range.end.div_ceil(BLOCK_BYTES);
        let is_in_memory = blocks.all(|block| is_cached(file, block * BLOCK_BYTES));
        if !is_in_memory {
            self.forget_from(file, range.start);
        } else if range.end - range.start == PART_BYTES
            && let Some(part) = self.parts().get_mut(key)
        {
            part.in_memory_at = Some(Instant::now());
        }
        is_in_memory
    }

    fn parts(&self) -> MutexGuard<'_, LruCache<(FileState, u64), Part>> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Part {
    fn was_just_in_memory(&self) -> bool {
        self.in_memory_at.is_some_and(|at| at.elapsed() < IN_MEMORY_FOR)
    }
}

impl FileState {
    fn of(file: &OwnedFd) -> Option<Self> {
        rustix::fs::fstat(file).ok().as_ref().map(Self::from)
    }

    /// Whether the next change will leave a different time stamp.
    fn is_settled(&self) -> bool {
        let (seconds, nanos) = self.changed_at;
        let since_epoch = Duration::from_secs(seconds.cast_unsigned()) + Duration::from_nanos(nanos);
        let changed_at = UNIX_EPOCH.checked_add(since_epoch);
        changed_at.and_then(|at| at.elapsed().ok()).is_some_and(|age| age > SETTLED_AFTER)
    }
}

impl From<&Stat> for FileState {
    fn from(stat: &Stat) -> Self {
        let changed_at = (stat.st_ctime, stat.st_ctime_nsec);
        Self { device: stat.st_dev, inode: stat.st_ino, size_bytes: stat.st_size, changed_at }
    }
}

/// Whether the file system supports sendfile(2).
fn can_be_sent(file: &OwnedFd) -> bool {
    let nowhere = File::options().write(true).open("/dev/null");
    nowhere.is_ok_and(|nowhere| rustix::fs::sendfile(nowhere.as_fd(), file, Some(&mut 0), 1).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_stamp_is_trusted_once_it_is_old() {
        let now = UNIX_EPOCH.elapsed().unwrap();
        let changed = |at: Duration| FileState {
            device: 1,
            inode: 1,
            size_bytes: 1,
            changed_at: (at.as_secs().cast_signed(), u64::from(at.subsec_nanos())),
        };
        assert!(changed(now - 2 * SETTLED_AFTER).is_settled());
        assert!(!changed(now).is_settled() && !changed(now + Duration::from_secs(9)).is_settled());
    }
}
