//! Writes a large body past the page cache (`O_DIRECT`). That takes a quarter of the processor time, and evicts nothing. It
//! does not make the bytes durable: the file is synced like any other.
//!
//! Such a write waits for the disk. So one batch is written on the pool while the next one is gathered.

use std::io::IoSlice;
use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use futures::channel::oneshot;
use rustix::fs::{OFlags, fcntl_setfl};
use rustix::io::Errno;
use smol::lock::{Semaphore, SemaphoreGuard, SemaphoreGuardArc};

use super::file_system::writes_in_place;
use super::format::BLOCK_BYTES;
use super::pool::Pool;
use crate::base::chunks::{Buffer, CHUNK_BYTES, PAGE_BYTES, batch_memory_bytes};
use crate::base::crc::crc32c;
use crate::base::system;

/// Shorter copies go through the page cache. They gain little, and are often read soon.
pub(super) const DIRECT_FROM_BYTES: u64 = 1 << 20;

/// Batches of 256 KiB take half as much processor time again.
const BATCH_BYTES: usize = 1 << 20;

/// Shorter chunks are copied, because each may keep a much larger buffer alive.
const SHARED_FROM_BYTES: usize = 64 * 1024;

/// While a disk has this many large uploads, new ones go through the page cache. There is memory only for short writes then,
/// which the kernel should join and sort. This also bounds what a disk keeps while it hangs.
fn most_uploads() -> usize {
    batch_memory_bytes() / (2 * BATCH_BYTES)
}

/// Bounds the writers of all disks that gather their own batches. Each has one and a half on average.
static GATHERING: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(batch_memory_bytes() / (3 * BATCH_BYTES / 2)));

/// Counts the large uploads of a disk. The store has one clone, and each upload to a file another.
#[derive(Clone)]
pub(super) struct LargeUploads {
    files: Arc<()>,
    packed: Arc<Semaphore>,
}

impl Default for LargeUploads {
    fn default() -> Self {
        Self { files: Arc::default(), packed: Arc::new(Semaphore::new(most_uploads())) }
    }
}

impl LargeUploads {
    /// Waits until the appender may keep one more body.
    pub(super) async fn turn_to_pack(&self) -> SemaphoreGuardArc {
        self.packed.acquire_arc().await
    }
}

/// Chunks that a sender in this process has gathered for one write. It accounts for their memory.
#[derive(Default)]
pub(crate) struct Batch {
    pub(super) chunks: Vec<Bytes>,
    /// The checksums of their blocks.
    pub(super) blocks: Vec<u32>,
}

/// The disk drops this when it no longer needs a [`Batch`].
pub(crate) type Loan = oneshot::Sender<()>;

impl Batch {
    /// Call this while the chunk is in the processor's cache. Only the last chunk of a body may end within a block.
    pub(crate) fn push(&mut self, chunk: Bytes) {
        assert!((self.bytes() as u64).is_multiple_of(BLOCK_BYTES), "only the last block is short");
        self.blocks.extend(chunk.chunks(usize::try_from(BLOCK_BYTES).unwrap_or(usize::MAX)).map(crc32c));
        self.chunks.push(chunk);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum()
    }
}

/// Who makes the batches of a body.
#[derive(Clone, Copy)]
pub(super) enum Batching {
    BySender,
    ByWriter,
}

/// Writes a file from its start.
pub(super) struct DirectWriter {
    /// A write that hangs keeps its batch, so it counts as an upload until it ends.
    target: Arc<(Arc<OwnedFd>, Arc<LargeUploads>)>,
    /// `None` if the sender makes the batches.
    gathering: Option<SemaphoreGuard<'static>>,
    pool: Pool,
    /// Where the batch goes.
    offset: u64,
    batch: Vec<Bytes>,
    /// Copied bytes that follow the batch, and their number.
    copied: Option<(Buffer, usize)>,
    running: Option<oneshot::Receiver<Result<(), Errno>>>,
}

impl DirectWriter {
    /// `None` if the file is better written through the page cache.
    pub(super) fn begin(
        file: &Arc<OwnedFd>,
        pool: &Pool,
        upload: &Arc<LargeUploads>,
        batching: Batching,
    ) -> Option<Self> {
        let gathering = match batching {
            Batching::BySender => None,
            Batching::ByWriter => Some(GATHERING.try_acquire()?),
        };
        let has_room = Arc::strong_count(&upload.files) <= 1 + most_uploads();
        (has_room && writes_in_place(file.as_fd()) && system::bypass_cache(file).is_ok()).then(|| Self {
            target: Arc::new((Arc::clone(file), Arc::clone(upload))),
            gathering,
            pool: pool.clone(),
            offset: 0,
            batch: Vec::new(),
            copied: None,
            running: None,
        })
    }

    /// How many bytes are written, or being written.
    pub(super) const fn sent_bytes(&self) -> u64 {
        self.offset
    }

    /// Takes the next bytes. If they are a part of `owner`, whole pages need no copy.
    pub(super) async fn write(&mut self, mut bytes: &[u8], owner: Option<&Bytes>) -> Result<(), Errno> {
        let is_aligned = self.copied.is_none() && bytes.as_ptr().addr().is_multiple_of(PAGE_BYTES);
        if let Some(owner) = owner.filter(|_| is_aligned && bytes.len() >= SHARED_FROM_BYTES) {
            let (pages, rest) = bytes.split_at(bytes.len() - bytes.len() % PAGE_BYTES);
            self.add(owner.slice_ref(pages)).await?;
            bytes = rest;
        }
        while !bytes.is_empty() {
            let (mut buffer, filled) = self.copied.take().unwrap_or_else(|| (Buffer::new(CHUNK_BYTES), 0));
            let (now, rest) = bytes.split_at(bytes.len().min(CHUNK_BYTES - filled));
            buffer[filled..][..now.len()].copy_from_slice(now);
            match filled + now.len() {
                CHUNK_BYTES => self.add(buffer.freeze(CHUNK_BYTES)).await?,
                filled => self.copied = Some((buffer, filled)),
            }
            bytes = rest;
        }
        Ok(())
    }

    /// Writes all whole pages. Returns their length, and the remaining bytes. The file then takes ordinary writes.
    pub(super) async fn end(mut self) -> Result<(u64, Vec<u8>), Errno> {
        let mut rest = self.copied.take().map(|(buffer, filled)| buffer.freeze(filled)).unwrap_or_default();
        if rest.len() >= PAGE_BYTES {
            self.batch.push(rest.split_to(rest.len() - rest.len() % PAGE_BYTES));
        }
        self.send_batch(None).await?;
        self.wait().await?;
        fcntl_setfl(&self.target.0, OFlags::empty())?;
        Ok((self.offset, rest.to_vec()))
    }

    async fn add(&mut self, pages: Bytes) -> Result<(), Errno> {
        self.batch.push(pages);
        if self.gathering.is_some() && self.batch_bytes() >= BATCH_BYTES { self.send_batch(None).await } else { Ok(()) }
    }

    fn batch_bytes(&self) -> usize {
        self.batch.iter().map(Bytes::len).sum()
    }

    /// Begins to write the whole pages that were taken so far.
    pub(super) async fn send_batch(&mut self, loan: Option<Loan>) -> Result<(), Errno> {
        if self.batch.is_empty() {
            return Ok(());
        }
        self.wait().await?;
        let (target, offset) = (Arc::clone(&self.target), self.offset);
        self.offset += self.batch_bytes() as u64;
        let batch = std::mem::take(&mut self.batch);
        self.running = Some(self.pool.begin(move || {
            let written = write_batch(&target.0, &batch, offset);
            drop((batch, loan));
            written
        }));
        Ok(())
    }

    async fn wait(&mut self) -> Result<(), Errno> {
        match self.running.take() {
            Some(running) => running.await.unwrap_or(Err(Errno::IO)),
            None => Ok(()),
        }
    }
}

/// Blocks.
fn write_batch(file: &OwnedFd, batch: &[Bytes], mut offset: u64) -> Result<(), Errno> {
    let mut slices: Vec<_> = batch.iter().map(|pages| IoSlice::new(pages)).collect();
    let (mut left, mut is_direct) = (slices.as_mut_slice(), true);
    while !left.is_empty() {
        match rustix::io::pwritev(file, left, offset) {
            Ok(0) => return Err(Errno::IO),
            Ok(written) => {
                IoSlice::advance_slices(&mut left, written);
                offset += written as u64;
            }
            Err(Errno::INTR) => {}
            // The sectors of this device are larger than a page.
            Err(Errno::INVAL) if is_direct => {
                fcntl_setfl(file, OFlags::empty())?;
                is_direct = false;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::positioned::read_range;

    fn file() -> Arc<OwnedFd> {
        Arc::new(tempfile::tempfile_in("/var/tmp").unwrap().into())
    }

    #[test]
    fn what_the_device_refuses_goes_through_the_page_cache() {
        let file = file();
        let _if_supported = fcntl_setfl(&file, OFlags::DIRECT);
        write_batch(&file, &["no ".into(), "pages".into()], 1).unwrap();
        assert_eq!(read_range(&file, 1, 99).unwrap(), b"no pages");
    }

    #[test]
    fn a_crowded_disk_uses_the_page_cache() {
        let (file, uploads) = (file(), LargeUploads::default());
        let begins =
            || DirectWriter::begin(&file, &Pool::default(), &Arc::new(uploads.clone()), Batching::BySender).is_some();
        let mut others = vec![uploads.clone(); most_uploads()];
        assert!(!begins());
        others.pop();
        assert_eq!(begins(), writes_in_place(file.as_fd()));
    }
}
