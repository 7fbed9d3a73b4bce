//! The first read of a large file goes past the page cache.
//!
//! Most large blobs are read once in a long while. Fresh pages for them cost more than the rest of the read, and displace what
//! many clients read. If another read follows soon, that one fills the cache.

use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::Arc;

use bytes::Bytes;
use lode_core::object::BlobId;

use super::{Described, FileStream};
use crate::base::system;
use crate::disk::Shared;
use crate::disk::file_system::is_local;
use crate::disk::format::BLOCK_BYTES;
use crate::disk::layout::Access;
use crate::disk::positioned::read_pages;

/// The kernel does not read ahead here, so the steps are long.
const STEP_BYTES: u64 = 1 << 20;

/// Opens the file again for such reads, unless it was sent recently or its file system is not fit for them. Blocks.
pub(super) fn open(shared: &Shared, blob: &Described) -> Option<OwnedFd> {
    if blob.info.size_bytes < STEP_BYTES || shared.note_sent(BlobId::of_name(&blob.source.name)?) {
        return None;
    }
    let file = shared.layout.open_blob(&blob.source.path, Access::Read).ok()??;
    (is_local(file.as_fd()) && system::bypass_cache(&file).is_ok()).then_some(file)
}

impl FileStream {
    /// Reads and verifies the next chunk. `None` at the end, while memory is short, and if anything fails. From then on the
    /// stream uses the page cache, and [`next`](Self::next) explains errors.
    pub(super) async fn next_direct(&mut self) -> Option<Bytes> {
        let file = self.direct.take().filter(|_| self.position < self.end && self.room.is_large())?;
        let blocks = self.next_blocks(STEP_BYTES).await.ok()?;
        let (start, stop, table) = (blocks.start, blocks.end.min(self.end), Arc::clone(self.table()));
        let [from, to, length] =
            [self.position, stop, blocks.end].map(|at| usize::try_from(at - start).unwrap_or(usize::MAX));
        let read = self.blob.source.health.pool.begin(move || {
            let bytes = read_pages(&file, start, length).ok()?;
            (bytes.len() == length && table.first_bad(start / BLOCK_BYTES, &bytes).is_none()).then_some((file, bytes))
        });
        let (file, bytes) = read.await.ok()??;
        (self.direct, self.position) = (Some(file), stop);
        Some(bytes.slice(from..to))
    }
}
