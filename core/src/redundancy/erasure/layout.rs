//! Which bytes of a blob are in which shard.
//!
//! ```text
//!                shard 0   shard 1   shard 2     shard 3 (parity)
//! stripe 0       cell 0    cell 1    cell 2      ·
//! stripe 1       cell 3    cell 4    cell 5      ·
//! last stripe    6         7         8 + zeros   ·
//! ```
//!
//! A full stripe has one cell of [`CELL_BYTES`] in each shard. The rest of the blob is divided evenly into shorter cells, whose
//! length is a multiple of 64, and zeros fill them up. So all shards are equally long, and a stripe can be coded before the length
//! of the blob is known.

use core::ops::Range;

use super::{Code, Shard};

/// The length of a cell in a full stripe. This is part of the stored format.
pub const CELL_BYTES: u64 = 256 * 1024;

/// The codec works on columns of this many bytes. Any whole columns of the shards can be decoded on their own.
const COLUMN_BYTES: u64 = 64;

/// How a blob of a known length is divided by a code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    code: Code,
    size_bytes: u64,
}

/// A cell of a data shard, or a part of one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cell {
    pub shard: Shard,
    /// The position of its first byte in the shard.
    pub first: u64,
    pub length_bytes: u64,
}

impl Layout {
    /// The layout of a blob of this length, which is below 2^63.
    #[must_use]
    pub const fn new(code: Code, size_bytes: u64) -> Self {
        Self { code, size_bytes }
    }

    #[must_use]
    pub const fn code(self) -> Code {
        self.code
    }

    /// The length of the blob.
    #[must_use]
    pub const fn size_bytes(self) -> u64 {
        self.size_bytes
    }

    /// How many bytes of the blob a full stripe holds.
    #[must_use]
    pub const fn stripe_bytes(self) -> u64 {
        CELL_BYTES * self.code.data() as u64
    }

    /// The length of the cells of this stripe; 0 after the last one. They begin at `stripe * CELL_BYTES` in their shards.
    #[must_use]
    pub fn cell_bytes(self, stripe: u64) -> u64 {
        let rest = self.size_bytes.saturating_sub(stripe.saturating_mul(self.stripe_bytes()));
        rest.min(self.stripe_bytes()).div_ceil(self.code.data() as u64).next_multiple_of(COLUMN_BYTES)
    }

    /// The length of each shard.
    #[must_use]
    pub fn shard_bytes(self) -> u64 {
        let full = self.size_bytes / self.stripe_bytes();
        full * CELL_BYTES + self.cell_bytes(full)
    }

    /// Where these bytes of the blob are, in their order. The range is cut at the end of the blob.
    pub fn cells(self, bytes: Range<u64>) -> impl Iterator<Item = Cell> + Clone {
        let (mut at, end) = (bytes.start, bytes.end.min(self.size_bytes));
        core::iter::from_fn(move || {
            let left = end.checked_sub(at).filter(|left| *left > 0)?;
            let (stripe, in_stripe) = (at / self.stripe_bytes(), at % self.stripe_bytes());
            let cell_bytes = self.cell_bytes(stripe);
            let shard = self.code.shard(usize::try_from(in_stripe / cell_bytes).ok()?)?;
            let in_cell = in_stripe % cell_bytes;
            let length_bytes = left.min(cell_bytes - in_cell);
            at += length_bytes;
            Some(Cell { shard, first: stripe * CELL_BYTES + in_cell, length_bytes })
        })
    }

    /// The part of a shard that holds some of these bytes of the blob. `None` if it holds none, as parity shards do.
    #[must_use]
    pub fn range_in(self, shard: Shard, bytes: Range<u64>) -> Option<Range<u64>> {
        let bytes_before = |at: u64| {
            let at = at.min(self.size_bytes);
            let (stripe, in_stripe) = (at / self.stripe_bytes(), at % self.stripe_bytes());
            let cell_bytes = self.cell_bytes(stripe);
            stripe * CELL_BYTES + in_stripe.saturating_sub(shard.index() as u64 * cell_bytes).min(cell_bytes)
        };
        Some(bytes_before(bytes.start)..bytes_before(bytes.end)).filter(|range| shard.is_data() && !range.is_empty())
    }

    /// The part of any `k` shards from which these bytes of the blob can be decoded. It consists of whole columns.
    #[must_use]
    pub fn range_to_decode(self, bytes: Range<u64>) -> Range<u64> {
        let ranges = self.code.shards().filter_map(|shard| self.range_in(shard, bytes.clone()));
        let all = ranges.reduce(|all, one| all.start.min(one.start)..all.end.max(one.end)).unwrap_or_default();
        all.start - all.start % COLUMN_BYTES..all.end.next_multiple_of(COLUMN_BYTES)
    }
}
