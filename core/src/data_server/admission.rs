//! Decides which large reads go through the page cache.
//!
//! Most large blobs are read a few times in a long while. Fresh pages for them cost more than the rest of the read, and
//! displace what many clients read. So a piece of a blob enters the cache only once it was read again and again. The pieces
//! enter at different reads, so that no single read pays for all of them.

use alloc::collections::BTreeMap;

use crate::object::BlobId;

/// Reads are counted for pieces of this length. So a download in many ranges does not count as many reads.
pub const PIECE_BYTES: u64 = 4 << 20;

/// So many reads of a piece always go past the cache.
const PASSING_READS: u8 = 3;
/// It enters at one of the next so many.
const FILLING_READS: u8 = 8;

/// How many more reads go past the cache, by blob and number of the piece.
type Countdowns = BTreeMap<(BlobId, u64), u8>;

/// The pieces of one disk that were read last.
#[derive(Debug)]
pub struct Admission {
    recent: Countdowns,
    /// What `recent` held when it was last full.
    older: Countdowns,
    pieces: usize,
}

impl Admission {
    /// Remembers at least so many pieces, and at most twice as many.
    #[must_use]
    pub const fn new(pieces: usize) -> Self {
        Self { recent: BTreeMap::new(), older: BTreeMap::new(), pieces }
    }

    /// Notes a read of the piece that has the byte `at`. Returns whether it goes through the cache. `draw` is a random number.
    /// With 0, a new piece enters as early as any can.
    pub fn admits(&mut self, blob: BlobId, at: u64, draw: u8) -> bool {
        let piece = (blob, at / PIECE_BYTES);
        let known = self.recent.get(&piece).copied().or_else(|| self.older.remove(&piece));
        let left = known.unwrap_or(PASSING_READS + draw % FILLING_READS);
        self.recent.insert(piece, left.saturating_sub(1));
        if self.recent.len() >= self.pieces {
            self.older = core::mem::take(&mut self.recent);
        }
        left == 0
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const BLOB: BlobId = BlobId::from_bytes([1; 16]);

    #[test]
    fn a_blob_enters_in_parts_from_its_fourth_read_on() {
        let mut admission = Admission::new(100);
        let read = |_| (0..8).filter(|piece| admission.admits(BLOB, u64::from(*piece) * PIECE_BYTES, *piece)).count();
        assert_eq!(core::array::from_fn(read), [0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 8]);
    }

    proptest! {
        #[test]
        fn beside_a_long_scan_only_what_is_read_often_enters(pieces in 3_usize..20, draw: u8) {
            let mut admission = Admission::new(pieces);
            for read in 0..600 {
                prop_assert!(admission.admits(BLOB, read, draw) || read < 10);
                prop_assert!(!admission.admits(BLOB, (1 + read % 50) * PIECE_BYTES, draw));
                prop_assert!(admission.recent.len() + admission.older.len() <= 2 * pieces);
            }
        }
    }
}
