//! Turns a body into shards, a stripe at a time, and limits the memory for that.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use lode_core::auth::fair_share::Client;
use lode_core::redundancy::erasure::{CELL_BYTES, Code, Layout};

use crate::api::buffered::{BufferMemory, Reserved};
use crate::base::codec::Encoder;

#[allow(clippy::cast_possible_truncation, reason = "a cell fits into memory")]
pub(super) const CELL: usize = CELL_BYTES as usize;

/// The memory for the stripes of all streamed uploads. It is enough for 150 of them with the code 4+2.
static MEMORY: LazyLock<Arc<BufferMemory>> = LazyLock::new(|| BufferMemory::new(256 << 20));

/// Once this much of it is taken, each new upload gets only one stripe. So many uploads keep the disks busy anyway.
const ROOMY_BELOW_BYTES: usize = 32 << 20;

/// Otherwise this many stripes are being read or queued, and as many may be on their way into local disks.
const LEAD_STRIPES: usize = 2;

/// The memory for the stripes of one streamed upload.
pub(super) struct StripeRoom {
    _reserved: Reserved,
    /// Whether a stripe must be written before the next one is read.
    pub(super) is_tight: bool,
}

impl StripeRoom {
    /// Waits a short time if there is none.
    pub(super) async fn reserve(code: Code, client: Option<Client>) -> Option<Self> {
        let is_tight = MEMORY.taken_bytes() >= ROOMY_BELOW_BYTES;
        let stripes = if is_tight { 1 } else { 2 * LEAD_STRIPES };
        Some(Self { _reserved: MEMORY.reserve(client, stripes * code.total() * CELL).await?, is_tight })
    }

    /// The next stripe is read only while less than this waits for each server.
    pub(super) const fn lead_bytes(&self) -> usize {
        if self.is_tight { CELL } else { LEAD_STRIPES * CELL }
    }
}

/// One cell for each shard. `chunks` are the bytes of a stripe. They are not copied if they are its full cells.
pub(super) fn cells_of_chunks(code: Code, chunks: Vec<Bytes>) -> Vec<Bytes> {
    if chunks.len() == code.data() && chunks.iter().all(|chunk| chunk.len() == CELL) {
        return with_parity(code, chunks);
    }
    let mut stripe = Bytes::from(chunks.concat());
    drop(chunks);
    take_stripe(code, &mut stripe)
}

/// All shards of a body that is in memory.
pub(super) fn shards_of(code: Code, mut body: Bytes) -> Vec<Bytes> {
    let first = take_stripe(code, &mut body);
    if body.is_empty() {
        return first;
    }
    let mut shards: Vec<_> = first.into_iter().map(|cell| vec![cell]).collect();
    while !body.is_empty() {
        shards.iter_mut().zip(take_stripe(code, &mut body)).for_each(|(shard, cell)| shard.push(cell));
    }
    shards.into_iter().map(|cells| cells.concat().into()).collect()
}

/// Takes the first stripe from the rest of a body, and returns one cell for each shard.
fn take_stripe(code: Code, rest: &mut Bytes) -> Vec<Bytes> {
    let cell_bytes = usize::try_from(Layout::new(code, rest.len() as u64).cell_bytes(0)).unwrap_or(CELL);
    let next_cell = |_| {
        if rest.len() >= cell_bytes {
            return rest.split_to(cell_bytes);
        }
        let mut padded = vec![0; cell_bytes];
        let last = std::mem::take(rest);
        padded[..last.len()].copy_from_slice(&last);
        padded.into()
    };
    with_parity(code, (0..code.data()).map(next_cell).collect())
}

fn with_parity(code: Code, mut cells: Vec<Bytes>) -> Vec<Bytes> {
    let parity = Encoder::new(code).encode(&cells.iter().map(|cell| &cell[..]).collect::<Vec<_>>());
    cells.extend(parity);
    cells
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The shards as a reader expects them.
    fn by_layout(code: Code, mut body: &[u8]) -> Vec<Bytes> {
        let (layout, at) = (Layout::new(code, body.len() as u64), |bytes| usize::try_from(bytes).unwrap());
        let mut shards = vec![vec![0; at(layout.shard_bytes())]; code.data()];
        for cell in layout.cells(0..u64::MAX) {
            let bytes = body.split_off(..at(cell.length_bytes)).unwrap();
            shards[cell.shard.index()][at(cell.first)..][..bytes.len()].copy_from_slice(bytes);
        }
        with_parity(code, shards.into_iter().map(Bytes::from).collect())
    }

    #[test]
    fn held_and_streamed_bodies_get_the_shards_of_their_layout() {
        let mut content = vec![0; 8 * CELL + 1];
        fastrand::Rng::with_seed(1).fill(&mut content);
        for code in (3..=6).filter_map(Code::for_disks) {
            let stripe = code.data() * CELL;
            for size in [1, 64, CELL, stripe, 2 * stripe].into_iter().flat_map(|border| border - 1..=border + 1) {
                let body = &content[..size];
                let mut streamed = vec![Vec::new(); code.total()];
                for stripe in body.chunks(stripe) {
                    let cells = cells_of_chunks(code, stripe.chunks(CELL).map(Bytes::copy_from_slice).collect());
                    streamed.iter_mut().zip(cells).for_each(|(shard, cell)| shard.extend_from_slice(&cell));
                }
                let expected = by_layout(code, body);
                assert!(expected == streamed, "streamed, {code}, {size} bytes");
                assert!(expected == shards_of(code, Bytes::copy_from_slice(body)), "held, {code}, {size} bytes");
            }
        }
    }
}
