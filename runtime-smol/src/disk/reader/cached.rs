//! Lets the thread that sends a body read it from the page cache. It copies, verifies and sends each chunk while that is in
//! its processor's cache, which takes less time than chunks that another thread has read.
//!
//! That thread must not wait for the disk. Even a read with `RWF_NOWAIT` can, if it misses the cache or starts read-ahead. So
//! a thread of the disk goes through the range first, without a copy. That loads its pages and uses up their marks for
//! read-ahead. The kernel evicts such pages last.

use std::fs::File;
use std::ops::Range;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::FileTypeExt as _;
use std::sync::{Arc, LazyLock, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::{BlobStream, FileStream, Form};
use crate::base::chunks::Buffer;
use crate::base::system;
use crate::disk::checksums::TablePart;
use crate::disk::file_system::is_local;
use crate::disk::format::BLOCK_BYTES;
use crate::disk::positioned::fill_if_cached;

/// A chunk and the socket's copy of it fit into a processor's own cache.
const CHUNK_BYTES: u64 = 256 * 1024;
/// How many steps of a stream are loaded at once. They are short while many bodies are read.
const STEPS: u64 = 8;
/// No further step begins after this time, so that a slow disk does not seem to stall.
const LOADING_TIME: Duration = Duration::from_millis(20);
/// For how long we rely on loaded pages.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// A range of a body that was in the page cache a moment ago. It can be read as long as its stream lives.
pub(crate) struct CachedRange {
    /// Only the stream closes the file, because that may wait for the disk.
    file: Weak<OwnedFd>,
    table: Arc<TablePart>,
    /// Whole blocks.
    left: Range<u64>,
    /// Where the stream ends. That may be inside a block.
    stream_end: u64,
    chunk_bytes: u64,
    loaded: Instant,
}

impl BlobStream {
    /// Loads the next bytes into the page cache, and skips them. After `None`, use [`next`](Self::next), which also explains
    /// errors.
    pub(crate) async fn next_cached(&mut self) -> Option<CachedRange> {
        match &mut self.0 {
            Form::File(stream) if stream.direct.is_none() && stream.position.is_multiple_of(BLOCK_BYTES) => {
                stream.next_cached().await
            }
            Form::File(_) | Form::Small(_) => None,
        }
    }

    /// Goes back to where this many bytes were left.
    pub(crate) const fn rewind(&mut self, remaining_bytes: u64) {
        match &mut self.0 {
            Form::Small(small) => small.left.start = small.left.end - remaining_bytes,
            Form::File(stream) => stream.position = stream.end - remaining_bytes,
        }
    }
}

impl FileStream {
    async fn next_cached(&mut self) -> Option<CachedRange> {
        let step_bytes = self.room.step_bytes() as u64;
        let wanted = self.next_blocks(STEPS * step_bytes).await.ok()?;
        let (source, file) = (&self.blob.source, Arc::clone(&self.blob.source.file));
        let (left, loaded) = source.health.pool.begin(move || load(&file, wanted, step_bytes)).await.ok()??;
        self.position = left.end.min(self.end);
        Some(CachedRange {
            file: Arc::downgrade(&source.file),
            table: Arc::clone(self.table()),
            left,
            stream_end: self.end,
            chunk_bytes: step_bytes.min(CHUNK_BYTES),
            loaded,
        })
    }
}

/// Loads the first steps of a range. Returns them, and when it began. Blocks.
fn load(file: &OwnedFd, wanted: Range<u64>, step_bytes: u64) -> Option<(Range<u64>, Instant)> {
    static NOWHERE: LazyLock<Option<File>> = LazyLock::new(|| {
        let is_device = |file: &File| file.metadata().is_ok_and(|found| found.file_type().is_char_device());
        File::options().write(true).open("/dev/null").ok().filter(is_device)
    });
    let nowhere = NOWHERE.as_ref().filter(|_| is_local(file.as_fd()))?;
    // To update the time of access, even a read from the cache would wait for the disk.
    rustix::fs::fcntl_setfl(file, system::KEEP_ACCESS_TIME).ok()?;
    let (began, mut end) = (Instant::now(), wanted.start);
    while end < wanted.end && began.elapsed() < LOADING_TIME {
        let length = usize::try_from(step_bytes.min(wanted.end - end)).ok()?;
        end += system::send_file(nowhere, file, end, length).ok().filter(|count| *count == length)? as u64;
    }
    Some((wanted.start..end, began))
}

impl CachedRange {
    pub(crate) fn remaining_bytes(&self) -> u64 {
        self.left.end.min(self.stream_end).saturating_sub(self.left.start)
    }

    /// Reads and verifies the next chunk. `None` at the end, if the range is too old, and if anything fails. Then
    /// [rewind](BlobStream::rewind) the stream, and go on with that.
    pub(crate) fn read(&mut self) -> Option<Bytes> {
        if self.left.is_empty() || self.loaded.elapsed() > FRESH_FOR {
            return None;
        }
        let start = self.left.start;
        // So a chunk ends where a cell of a shard does.
        let stop = (start + 1).next_multiple_of(self.chunk_bytes).min(self.left.end);
        let mut buffer = Buffer::new(usize::try_from(stop - start).ok()?);
        if !fill_if_cached(&*self.file.upgrade()?, &mut buffer, start)
            || self.table.first_bad(start / BLOCK_BYTES, &buffer).is_some()
        {
            return None;
        }
        self.left.start = stop;
        Some(buffer.freeze(usize::try_from(stop.min(self.stream_end) - start).ok()?))
    }
}
