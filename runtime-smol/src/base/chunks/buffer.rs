//! Large buffers are used again. A new one has to be zeroed and paged in, which costs more than filling it.

use std::collections::VecDeque;
use std::ops::{Deref, DerefMut};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use memmap2::MmapMut;

use super::batch_memory_bytes;
use super::huge::Block;

/// Writes that bypass the page cache need addresses and lengths that are multiples of this.
pub(crate) const PAGE_BYTES: usize = 4096;

/// The allocator is fast enough for shorter buffers.
const KEPT_FROM_BYTES: usize = 128 * 1024;

/// How much memory the unused buffers may take.
fn spare_bytes() -> usize {
    batch_memory_bytes() / 4
}

static SPARE: Mutex<Spare> = Mutex::new(Spare { buffers: VecDeque::new(), bytes: 0 });

/// The unused buffers, oldest first.
#[derive(Default)]
struct Spare {
    buffers: VecDeque<Vec<u8>>,
    bytes: usize,
}

/// A vector whose memory is used again after it is dropped.
#[derive(Default)]
struct Recycled(Vec<u8>);

enum Memory {
    Heap(Recycled),
    Huge(Block),
    Mapped(MmapMut),
}

impl Default for Memory {
    fn default() -> Self {
        Self::Heap(Recycled::default())
    }
}

/// A recycled buffer. If it is longer than a page, it begins at one.
///
/// Reads need that, too. A large vector begins 16 bytes into a page, and on AMD's Zen 3 the kernel takes seven times as long to
/// copy cached pages to there.
#[derive(Default)]
pub(crate) struct Buffer {
    memory: Memory,
    start: usize,
    length: usize,
}

/// There are only four capacities for each doubling, so that a spare buffer often fits. Each has a page more, for alignment.
fn capacity_for(length: usize) -> Option<usize> {
    let round_up = |bytes: usize| bytes.next_multiple_of(bytes.next_power_of_two() / 8);
    (length >= KEPT_FROM_BYTES).then(|| round_up(length - PAGE_BYTES) + PAGE_BYTES)
}

impl Spare {
    fn shared() -> MutexGuard<'static, Self> {
        SPARE.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the newest, which may still be in the processor's cache.
    fn take(&mut self, capacity: usize) -> Option<Vec<u8>> {
        let place = self.buffers.iter().rposition(|buffer| buffer.capacity() == capacity)?;
        self.bytes -= capacity;
        self.buffers.remove(place)
    }

    fn keep(&mut self, buffer: Vec<u8>) {
        self.bytes += buffer.capacity();
        self.buffers.push_back(buffer);
        while self.bytes > spare_bytes()
            && let Some(oldest) = self.buffers.pop_front()
        {
            self.bytes -= oldest.capacity();
        }
    }
}

impl Recycled {
    fn new(length: usize) -> Self {
        let Some(capacity) = capacity_for(length) else { return Self(vec![0; length]) };
        let spare = Spare::shared().take(capacity);
        Self(spare.unwrap_or_else(|| vec![0; capacity]))
    }
}

impl Drop for Recycled {
    fn drop(&mut self) {
        if capacity_for(self.0.capacity()) == Some(self.0.capacity()) {
            Spare::shared().keep(std::mem::take(&mut self.0));
        }
    }
}

impl Buffer {
    /// It may hold bytes of another body, so pass on only what you have filled.
    pub(crate) fn new(length: usize) -> Self {
        if length <= PAGE_BYTES {
            return Self { memory: Memory::Heap(Recycled::new(length)), start: 0, length };
        }
        if let Some(block) = Block::take(length) {
            return Self { memory: Memory::Huge(block), start: 0, length };
        }
        let memory = Recycled::new(length + PAGE_BYTES);
        Self { start: memory.0.as_ptr().addr().wrapping_neg() % PAGE_BYTES, memory: Memory::Heap(memory), length }
    }

    /// A buffer that is not recycled. Its pages take memory only once they are written, and return to the system when it is dropped.
    /// `None` if the system refuses the mapping.
    pub(crate) fn mapped(length: usize) -> Option<Self> {
        let map = MmapMut::map_anon(length).ok()?;
        // The kernel joins neighbouring mappings, and one huge page would fill several of them.
        #[cfg(target_os = "linux")]
        let _may_lack_huge_pages = map.advise(memmap2::Advice::NoHugePage);
        Some(Self { memory: Memory::Mapped(map), start: 0, length })
    }

    /// Shares the first bytes without copying them.
    pub(crate) fn freeze(self, filled_bytes: usize) -> Bytes {
        assert!(filled_bytes <= self.length, "no more is filled than there is");
        Bytes::from_owner(Self { length: filled_bytes, ..self })
    }
}

impl std::fmt::Debug for Buffer {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "a buffer of {} bytes", self.length)
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match &self.memory {
            Memory::Heap(memory) => &memory.0[self.start..][..self.length],
            Memory::Huge(block) => &block.bytes[..self.length],
            Memory::Mapped(map) => &map[..self.length],
        }
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        match &mut self.memory {
            Memory::Heap(memory) => &mut memory.0[self.start..][..self.length],
            Memory::Huge(block) => &mut block.bytes[..self.length],
            Memory::Mapped(map) => &mut map[..self.length],
        }
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_newest_buffers_are_kept_up_to_the_limit() {
        let (mut spare, third) = (Spare::default(), spare_bytes() / 3);
        (1..=5).for_each(|mark| spare.keep(vec![mark; third]));
        assert!(spare.take(third / 2).is_none());
        let marks: Vec<_> = std::iter::from_fn(|| spare.take(third)).map(|buffer| buffer[0]).collect();
        assert_eq!((marks, spare.bytes), (vec![5, 4, 3], 0));
    }

    proptest! {
        #[test]
        fn a_buffer_begins_at_a_page_and_shares_only_what_was_filled(filled in 1_usize..300_000, rest in 0_usize..9000) {
            let mut buffer = Buffer::new(filled + rest);
            prop_assert_eq!(buffer.len(), filled + rest);
            buffer[..filled].fill(7);
            let bytes = buffer.freeze(filled);
            prop_assert!(bytes == vec![7; filled]);
            prop_assert!(filled + rest <= PAGE_BYTES || bytes.as_ptr().addr().is_multiple_of(PAGE_BYTES));
        }
    }
}
