//! Reads long records, always on the pool.
//!
//! They go past the page cache until the core's `Admission` lets them in.

use std::ops::Range;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

use bytes::{Buf as _, Bytes};
use lode_core::data_server::segments::Place;
use lode_core::object::BlobId;
use rustix::io::Errno;

use super::{Counted, Descriptor, Way, Whole};
use crate::base::crc::crc32c;
use crate::base::machine::Machine;
use crate::disk::error::{Doing, StoreError};
use crate::disk::format::BLOCK_BYTES;
use crate::disk::positioned::{read_pages, read_range};
use crate::disk::{Shared, locked};

#[expect(clippy::cast_possible_truncation, reason = "a block is short")]
const BLOCK: usize = BLOCK_BYTES as usize;

/// The bytes of the long records that are in memory, of all disks.
static HELD_BYTES: LazyLock<Arc<AtomicUsize>> = LazyLock::new(Arc::default);

/// A record that counts as held until its last byte is dropped.
struct Held {
    record: Bytes,
    _counted: Counted,
}

/// A verified body that is read again block by block, so that many slow clients take little memory.
pub(in crate::disk) struct Blockwise {
    shared: Arc<Shared>,
    place: Place,
    file: Descriptor,
    /// Where the body is in its segment.
    body: Range<u64>,
    checksums: Vec<u32>,
    /// Asks compaction not to cut the record off.
    _reader: Arc<()>,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.record
    }
}

/// Blocks.
pub(super) fn read(file: &OwnedFd, place: &Place) -> Result<Bytes, Errno> {
    let counted = Counted::new(&HELD_BYTES, place.length);
    Ok(Bytes::from_owner(Held { record: read_pages(file, place.offset, place.length)?, _counted: counted }))
}

impl Shared {
    /// Like [`read_packed`](Self::read_packed), for a body that goes out at the pace of a client.
    pub(in crate::disk) async fn read_to_send(self: &Arc<Self>, blob: BlobId) -> Result<Option<Whole>, StoreError> {
        let Some(place) = self.packed.find(blob) else { return Ok(None) };
        if !place.is_long() {
            return self.read_place(place).await;
        }
        let (shared, room_bytes) = (Arc::clone(self), Machine::this().memory_share(256, 8 << 20..=1 << 30));
        self.pool.run(move || shared.read_long(blob, room_bytes)).await
    }

    /// Keeps the body in memory only if all held records take less than `room_bytes`. Blocks.
    pub(in crate::disk) fn read_long(
        self: Arc<Self>,
        blob: BlobId,
        room_bytes: usize,
    ) -> Result<Option<Whole>, StoreError> {
        let is_admitted = locked(&self.admission).admits(blob, 0, 0);
        if HELD_BYTES.load(Ordering::Relaxed) < room_bytes {
            return self.read_packed_by(blob, if is_admitted { Way::Cached } else { Way::Direct });
        }
        Ok(self.read_packed_by(blob, Way::Cached)?.map(|whole| {
            let reader = Arc::clone(locked(&self.packed.readers).entry(whole.place.segment).or_default());
            let blockwise = Blockwise {
                _reader: reader,
                shared: self,
                place: whole.place,
                file: Arc::clone(&whole.file),
                body: whole.body_at..whole.body_at + whole.tail.size_bytes,
                checksums: whole.body.chunks(BLOCK).map(crc32c).collect(),
            };
            Whole { body: Bytes::new(), blockwise: Some(Arc::new(blockwise)), ..whole }
        }))
    }
}

impl Blockwise {
    /// Reads from this byte of the body to the end of its block.
    pub(in crate::disk) async fn read(self: &Arc<Self>, from: usize) -> Result<Bytes, StoreError> {
        let this = Arc::clone(self);
        let mut block = self.shared.pool.run(move || this.read_block(from / BLOCK)).await?;
        block.advance(from % BLOCK);
        Ok(block)
    }

    fn read_block(&self, number: usize) -> Result<Bytes, StoreError> {
        let start = self.body.start + number as u64 * BLOCK_BYTES;
        let length = usize::try_from(self.body.end - start).map_or(BLOCK, |left| left.min(BLOCK));
        let is_right = |block: &[u8]| block.len() == length && self.checksums.get(number) == Some(&crc32c(block));
        if let Ok(block) = read_range(self.file.get(), start, length)
            && is_right(&block)
        {
            return Ok(block.into());
        }
        // A nearly full disk cuts the record off anyway. Only the place that the index has now can show damage.
        let whole = self.shared.read_packed_by(self.place.blob, Way::Cached)?;
        let block = whole.as_ref().and_then(|whole| whole.body.chunks(BLOCK).nth(number));
        block.filter(|block| is_right(block)).map(Bytes::copy_from_slice).ok_or_else(|| {
            let path = self.shared.segment_path(self.place.segment.file());
            StoreError::Io { doing: Doing::Reading, path, error: Errno::STALE }
        })
    }
}
