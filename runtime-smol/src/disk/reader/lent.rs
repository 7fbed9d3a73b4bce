//! Lets the thread that sends a body verify it. It sends each chunk while that is in its processor's cache, which takes less time
//! than chunks that another thread has verified.
//!
//! That thread must not wait for the disk, so the pool works one step ahead of it. The core's `Admission` decides how:
//! - The pool reads the step into a buffer, past the page cache.
//! - Or the sender copies it from the page cache. Even a read with `RWF_NOWAIT` can wait, if it misses the cache or starts
//!   read-ahead. So the pool goes through the step first, without a copy. That loads its pages and uses up their marks for
//!   read-ahead. The kernel evicts such pages last.

use std::fs::File;
use std::ops::Range;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::FileTypeExt as _;
use std::sync::{Arc, LazyLock, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::channel::oneshot;
use lode_core::data_server::admission;
use lode_core::object::BlobId;

use super::{BlobStream, Described, Form, TABLE_PART_BLOCKS};
use crate::base::chunks::Buffer;
use crate::base::system;
use crate::disk::checksums::TablePart;
use crate::disk::file_system::is_local;
use crate::disk::format::BLOCK_BYTES;
use crate::disk::layout::Access;
use crate::disk::pool::Pool;
use crate::disk::positioned::{fill_if_cached, read_pages};
use crate::disk::{Shared, locked};

/// A chunk and the socket's copy of it fit into a processor's own cache.
const CHUNK_BYTES: u64 = 256 * 1024;
/// A step past the page cache. The kernel does not read ahead there, so it is long. Shorter files are always cached.
const DIRECT_BYTES: u64 = 1 << 20;
/// How many calls load a step into the page cache.
const CALLS: u64 = 8;
/// No further call begins after this time, so that a slow disk does not seem to stall.
const LOADING_TIME: Duration = Duration::from_millis(20);
/// For how long we rely on loaded pages.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// A range of a body that any thread can read without blocking, as long as its stream lives.
pub(crate) struct LentRange {
    /// It may begin and end inside a block.
    left: Range<u64>,
    table: Arc<TablePart>,
    chunk_bytes: u64,
    pool: Pool,
    /// As it was after `step`.
    loader: Loader,
    step: Step,
    next: oneshot::Receiver<Option<(Step, Loader)>>,
}

/// The blocks that the sender reads now.
enum Step {
    /// They are not verified yet.
    Read(Bytes),
    Cached {
        since: Instant,
    },
}

/// The pool's part of the work.
#[derive(Clone)]
struct Loader {
    /// The stream closes the files, because that may wait for the disk.
    blob: Weak<Described>,
    /// Empty if all goes through the page cache.
    shared: Weak<Shared>,
    /// Whole blocks.
    left: Range<u64>,
    /// It is short while many bodies are read.
    call_bytes: u64,
    /// Up to where `is_direct` holds.
    piece_end: u64,
    is_direct: bool,
}

impl BlobStream {
    /// Whether more than one chunk of a file is left.
    pub(crate) const fn is_long(&self) -> bool {
        matches!(&self.0, Form::File(stream) if self.remaining_bytes() > stream.room.step_bytes() as u64)
    }

    /// Begins to load the next bytes, and skips them. After `None`, use [`next`](Self::next), which also explains errors.
    pub(crate) async fn lend(&mut self) -> Option<LentRange> {
        let Form::File(stream) = &mut self.0 else { return None };
        let blocks = stream.next_blocks(TABLE_PART_BLOCKS * BLOCK_BYTES).await.ok()?;
        let (left, call_bytes) = (stream.position..blocks.end.min(stream.end), stream.room.step_bytes() as u64);
        stream.position = left.end;
        let may_be_direct = stream.room.is_large() && stream.blob.info.size_bytes >= DIRECT_BYTES;
        let shared = if may_be_direct { Weak::clone(&stream.shared) } else { Weak::new() };
        let (blob, pool) = (Arc::downgrade(&stream.blob), stream.blob.source.health.pool.clone());
        let loader = Loader { blob, shared, left: blocks, call_bytes, piece_end: 0, is_direct: false };
        let (table, step, next) = (Arc::clone(stream.table()), Step::Read(Bytes::new()), loader.begin(&pool));
        // The first chunk is longer: if it is damaged, the client can still be told.
        Some(LentRange { left, table, chunk_bytes: call_bytes, pool, loader, step, next })
    }

    /// Goes back to where this many bytes were left.
    pub(crate) const fn rewind(&mut self, remaining_bytes: u64) {
        match &mut self.0 {
            Form::Small(small) => small.left.start = small.left.end - remaining_bytes,
            Form::File(stream) => stream.position = stream.end - remaining_bytes,
        }
    }
}

impl LentRange {
    pub(crate) const fn remaining_bytes(&self) -> u64 {
        self.left.end - self.left.start
    }

    /// Reads and verifies the next chunk; some bytes must remain. Nothing is lost if the future is dropped. `None` if loaded pages
    /// are too old, and if anything fails. Then [rewind](BlobStream::rewind) the stream, and go on with that.
    pub(crate) async fn read(&mut self) -> Option<Bytes> {
        let start = self.left.start - self.left.start % BLOCK_BYTES;
        if start == self.loader.left.start {
            // The buffer goes back first, so that it can be used again at once.
            self.step = Step::Read(Bytes::new());
            (self.step, self.loader) = (&mut self.next).await.ok()??;
            if !self.loader.left.is_empty() {
                self.next = self.loader.begin(&self.pool);
            }
        }
        // So a chunk ends where a cell of a shard does.
        let stop = (start + 1).next_multiple_of(self.chunk_bytes).min(self.loader.left.start);
        let length = index(stop - start);
        let blocks = match &mut self.step {
            Step::Read(bytes) => bytes.split_to(length),
            Step::Cached { since } if since.elapsed() > FRESH_FOR => return None,
            Step::Cached { .. } => {
                let mut buffer = Buffer::new(length);
                fill_if_cached(&self.loader.blob.upgrade()?.source.file, &mut buffer, start)
                    .then(|| buffer.freeze(length))?
            }
        };
        if self.table.first_bad(start / BLOCK_BYTES, &blocks).is_some() {
            return None;
        }
        let (from, to) = (self.left.start, stop.min(self.left.end));
        (self.left.start, self.chunk_bytes) = (to, self.chunk_bytes.min(CHUNK_BYTES));
        Some(blocks.slice(index(from - start)..index(to - start)))
    }
}

impl Loader {
    fn begin(&self, pool: &Pool) -> oneshot::Receiver<Option<(Step, Self)>> {
        let mut loader = self.clone();
        pool.begin(move || Some((loader.load()?, loader)))
    }

    /// Blocks.
    fn load(&mut self) -> Option<Step> {
        let (blob, start) = (self.blob.upgrade()?, self.left.start);
        if start >= self.piece_end {
            self.piece_end = (start + 1).next_multiple_of(admission::PIECE_BYTES).min(self.left.end);
            self.is_direct = self.shared.upgrade().is_some_and(|shared| goes_past_cache(&shared, &blob, start));
        }
        let (true, Some(Some(file))) = (self.is_direct, blob.direct.get()) else {
            return self.load_cache(&blob.source.file);
        };
        self.left.start = (start + 1).next_multiple_of(DIRECT_BYTES).min(self.piece_end);
        let length = index(self.left.start - start);
        read_pages(file, start, length).ok().filter(|bytes| bytes.len() == length).map(Step::Read)
    }

    fn load_cache(&mut self, file: &OwnedFd) -> Option<Step> {
        static NOWHERE: LazyLock<Option<File>> = LazyLock::new(|| {
            let is_device = |file: &File| file.metadata().is_ok_and(|found| found.file_type().is_char_device());
            File::options().write(true).open("/dev/null").ok().filter(is_device)
        });
        let nowhere = NOWHERE.as_ref().filter(|_| is_local(file.as_fd()))?;
        // To update the time of access, even a read from the cache would wait for the disk.
        rustix::fs::fcntl_setfl(file, system::KEEP_ACCESS_TIME).ok()?;
        let (since, end) = (Instant::now(), self.piece_end.min(self.left.start + CALLS * self.call_bytes));
        loop {
            let length = index(self.call_bytes.min(end - self.left.start));
            let sent = system::send_file(nowhere, file, self.left.start, length);
            self.left.start += sent.ok().filter(|count| *count == length)? as u64;
            if self.left.start == end || since.elapsed() > LOADING_TIME {
                return Some(Step::Cached { since });
            }
        }
    }
}

/// Counts a read of the piece at this byte. If that goes past the page cache, opens the file again for it. Blocks.
fn goes_past_cache(shared: &Shared, blob: &Described, at: u64) -> bool {
    let open = || {
        let file = shared.layout.open_blob(&blob.source.path, Access::Read).ok()??;
        (is_local(file.as_fd()) && system::bypass_cache(&file).is_ok()).then_some(file)
    };
    BlobId::of_name(&blob.source.name).is_some_and(|id| !locked(&shared.admission).admits(id, at, fastrand::u8(..)))
        && blob.direct.get_or_init(open).is_some()
}

/// A position in a step.
fn index(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}
