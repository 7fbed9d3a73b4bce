//! The most common buffers lie on huge pages. The kernel pins such a buffer in one step, and a device takes it as one piece. A
//! write of 1 MiB from small pages has more pieces than many devices take in one request.

use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use memmap2::MmapMut;

use super::{CHUNK_BYTES, batch_memory_bytes};

const HUGE_PAGE_BYTES: usize = 2 << 20;

static REGIONS: LazyLock<[Region; 2]> = LazyLock::new(|| {
    [Region::new(CHUNK_BYTES, batch_memory_bytes() / 3), Region::new(1 << 20, batch_memory_bytes() / 4)]
});

/// Memory for buffers of one size. A page of it counts from its first use on, and is never given back.
struct Region {
    block_bytes: usize,
    /// The last one is taken first, so that few pages are in use.
    free: Mutex<Vec<&'static mut [u8]>>,
}

/// A part of a region. Dropping it puts it back.
pub(super) struct Block {
    pub(super) bytes: &'static mut [u8],
    region: &'static Region,
}

impl Region {
    /// It has no blocks if the system refuses the memory.
    fn new(block_bytes: usize, bytes: usize) -> Self {
        let free = MmapMut::map_anon(bytes + HUGE_PAGE_BYTES).map(|map| {
            let map = Box::leak(Box::new(map));
            let start = map.as_ptr().addr().wrapping_neg() % HUGE_PAGE_BYTES;
            #[cfg(target_os = "linux")]
            let _small_pages_work_too = map.advise_range(memmap2::Advice::HugePage, start, bytes);
            map[start..][..bytes].chunks_exact_mut(block_bytes).rev().collect()
        });
        Self { block_bytes, free: Mutex::new(free.unwrap_or_default()) }
    }

    fn take(&'static self) -> Option<Block> {
        self.free().pop().map(|bytes| Block { bytes, region: self })
    }

    fn free(&self) -> MutexGuard<'_, Vec<&'static mut [u8]>> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Block {
    /// A free block that this length fills by more than half.
    pub(super) fn take(length: usize) -> Option<Self> {
        REGIONS.iter().find(|region| region.block_bytes == length.next_power_of_two())?.take()
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        self.region.free().push(std::mem::take(&mut self.bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_begins_at_a_huge_page_and_lends_each_block_once() {
        let region: &Region = Box::leak(Box::new(Region::new(CHUNK_BYTES, 2 * CHUNK_BYTES)));
        let (first, second) = (region.take().unwrap(), region.take().unwrap());
        assert!(first.bytes.as_ptr().addr().is_multiple_of(HUGE_PAGE_BYTES));
        assert!(region.take().is_none());
        second.bytes[0] = 7;
        drop((first, second));
        assert_eq!(region.take().unwrap().bytes[0], 7);
    }
}
