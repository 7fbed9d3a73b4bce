//! Reads and verifies blobs that have files of their own, for the scrub. These reads bypass the page cache, which would hide bad
//! sectors. `packed/scrub.rs` does the same for the small blobs in segments.

use std::ops::Range;
use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::Arc;

use bytes::Bytes;
use lode_core::base::name::ObjectName;
use lode_core::data_server::scrub::ScrubPart;
use rustix::fs::OFlags;
use rustix::io::Errno;

use super::{Opened, Source, TABLE_PART_BLOCKS, TAIL_BYTES};
use crate::base::system;
use crate::disk::Shared;
use crate::disk::error::{Damage, StoreError};
use crate::disk::file_system::is_local;
use crate::disk::format::BLOCK_BYTES;
use crate::disk::health::FailedRead;
use crate::disk::layout::{Access, BlobPath};
use crate::disk::positioned::read_pages;

/// How much of a body is read at a time, in bytes.
const PART_BYTES: u64 = 1 << 20;

/// Verifies up to [`PART_BYTES`] of the file at this path, starting at byte `from` of its body. Returns `None` if there is no such
/// file. The blob's name is known only once the file was read, so errors use `name`, which is the name of the file.
pub(in crate::disk) async fn check_part(
    shared: &Shared,
    path: BlobPath,
    name: ObjectName,
    from: u64,
) -> Result<Option<ScrubPart>, StoreError> {
    let file = match shared.layout.open_blob(&path, Access::Read) {
        Ok(Some(file)) => Arc::new(file),
        Ok(None) => return Ok(None),
        Err(error) => return Err(shared.health.explain(FailedRead::opening(&name, &path), error).await),
    };
    // The end of the file, with the table of checksums, is read from the device only once for each part of that table. Doing so
    // in every call would make a hard disk seek back and forth.
    let is_uncached = from.is_multiple_of(TABLE_PART_BLOCKS * BLOCK_BYTES);
    let source = Source { file, access: Access::Read, name, path, health: Arc::clone(&shared.health), is_uncached };
    let Opened { source, tail, mut table, .. } = Opened::read_unnamed(source, TAIL_BYTES).await?;
    let size_bytes = tail.size_bytes;
    if !ObjectName::from_message(&tail.name).is_ok_and(|name| source.path.is_of(&name)) {
        return Err(source.corrupt(size_bytes, Damage::OtherName));
    }
    let end = size_bytes.min(from + PART_BYTES);
    if from < end {
        let blocks = from / BLOCK_BYTES..end.div_ceil(BLOCK_BYTES);
        if !table.covers(&blocks) {
            table = source.read_table(size_bytes, blocks.start).await?;
        }
        let range = blocks.start * BLOCK_BYTES..size_bytes.min(blocks.end * BLOCK_BYTES);
        let bytes = source.read_uncached(range).await?;
        if let Some(block) = table.first_bad(blocks.start, &bytes) {
            return Err(source.corrupt(block * BLOCK_BYTES, Damage::Block));
        }
    }
    Ok(Some(ScrubPart { bytes: end.saturating_sub(from), more: end < size_bytes }))
}

impl Source {
    /// Reads a range from the device. This changes the descriptor's flags, so nobody else may use the descriptor meanwhile.
    pub(super) async fn read_uncached(&self, Range { start, end }: Range<u64>) -> Result<Bytes, StoreError> {
        let file = Arc::clone(&self.file);
        let length = usize::try_from(end - start).unwrap_or(usize::MAX);
        match self
            .health
            .pool
            .begin(move || read_from_device(&file, start, length))
            .await
            .unwrap_or(Err(Errno::CANCELED))
        {
            Ok(bytes) if bytes.len() == length => Ok(bytes),
            Ok(bytes) => Err(self.corrupt(start + bytes.len() as u64, Damage::Length)),
            Err(error) => Err(self.explain(start, error).await),
        }
    }
}

/// Reads through the page cache only if the file system or the size of its sectors leaves no other way. Blocks.
fn read_from_device(file: &OwnedFd, offset: u64, length: usize) -> Result<Bytes, Errno> {
    if is_local(file.as_fd()) && system::bypass_cache(file).is_ok() {
        let read = read_pages(file, offset, length);
        rustix::fs::fcntl_setfl(file, OFlags::empty())?;
        if read != Err(Errno::INVAL) {
            return read;
        }
    }
    read_pages(file, offset, length)
}
