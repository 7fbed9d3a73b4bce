//! The scrub's reads of files. They go past the page cache, which would hide bad sectors.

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
use crate::disk::health::Asked;
use crate::disk::layout::{Access, BlobPath};
use crate::disk::positioned::read_pages;

/// How much of a body is read at a time, in bytes.
const PART_BYTES: u64 = 1 << 20;

/// Verifies a part of the file at this path, whatever the name of its blob is. Errors refer to the blob by `name`, which is the
/// name of the file.
pub(in crate::disk) async fn check_part(
    shared: &Shared,
    path: BlobPath,
    name: ObjectName,
    from: u64,
) -> Result<Option<ScrubPart>, StoreError> {
    let file = match shared.layout.open_blob(&path, Access::Read) {
        Ok(Some(file)) => Arc::new(file),
        Ok(None) => return Ok(None),
        Err(error) => return Err(shared.health.explain(Asked::to_open(&name, &path), error).await),
    };
    // The end of the file comes from the device once for each part of its table. More would make a hard disk seek.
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
        let bytes = source.read_uncached(blocks.start * BLOCK_BYTES..size_bytes.min(blocks.end * BLOCK_BYTES)).await?;
        if let Some(block) = table.first_bad(blocks.start, &bytes) {
            return Err(source.corrupt(block * BLOCK_BYTES, Damage::Block));
        }
    }
    Ok(Some(ScrubPart { bytes: end.saturating_sub(from), more: end < size_bytes }))
}

impl Source {
    /// Nobody else may use the descriptor meanwhile.
    pub(super) async fn read_uncached(&self, Range { start, end }: Range<u64>) -> Result<Bytes, StoreError> {
        let (file, length) = (Arc::clone(&self.file), usize::try_from(end - start).unwrap_or(usize::MAX));
        match self.health.pool.begin(move || read(&file, start, length)).await.unwrap_or(Err(Errno::CANCELED)) {
            Ok(bytes) if bytes.len() == length => Ok(bytes),
            Ok(bytes) => Err(self.corrupt(start + bytes.len() as u64, Damage::Length)),
            Err(error) => Err(self.explain(start, error).await),
        }
    }
}

/// Uses the cache only if the file system or the size of its sectors leaves no other way. Blocks.
fn read(file: &OwnedFd, offset: u64, length: usize) -> Result<Bytes, Errno> {
    if is_local(file.as_fd()) && system::bypass_cache(file).is_ok() {
        let read = read_pages(file, offset, length);
        rustix::fs::fcntl_setfl(file, OFlags::empty())?;
        if read != Err(Errno::INVAL) {
            return read;
        }
    }
    read_pages(file, offset, length)
}
