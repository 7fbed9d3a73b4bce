//! Turns a body into shards, a stripe at a time, and limits the memory for that.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use lode_core::auth::fair_share::Client;
use lode_core::redundancy::erasure::{CELL_BYTES, Code, Layout};

use crate::api::buffered::{BufferMemory, Reserved};
use crate::base::chunks::{Buffer, batch_memory_bytes};
use crate::base::codec::Encoder;
use crate::base::machine::Machine;

#[allow(clippy::cast_possible_truncation, reason = "a cell fits into memory")]
pub(super) const CELL: usize = CELL_BYTES as usize;

static MEMORY: LazyLock<StripeMemory> = LazyLock::new(|| {
    // 256 MiB are enough for 150 uploads with the code 4+2.
    let least_bytes = Machine::this().memory_share(4, 16 << 20..=256 << 20);
    StripeMemory::new(Machine::this().memory_share(32, least_bytes..=usize::MAX), batch_memory_bytes())
});

/// The memory for the stripes of all streamed uploads.
struct StripeMemory {
    /// Each upload needs one stripe.
    first: Arc<BufferMemory>,
    /// Further ones make it faster and cheaper.
    further: Arc<BufferMemory>,
    /// The uploads divide this evenly. If they are too many, each has only its first stripe.
    shared_bytes: usize,
}

impl StripeMemory {
    fn new(first_bytes: usize, shared_bytes: usize) -> Self {
        Self {
            first: BufferMemory::new(first_bytes as u64),
            further: BufferMemory::new(shared_bytes as u64),
            shared_bytes,
        }
    }

    async fn reserve(&'static self, code: Code, client: Option<Client>) -> Option<StripeRoom> {
        let first = self.first.reserve(client, code.total() * CELL).await?;
        Some(StripeRoom { memory: self, first, further: Reserved::empty(Arc::clone(&self.further), None) })
    }
}

/// The memory for the stripes of one streamed upload, from their reading until they are sent or written.
pub(super) struct StripeRoom {
    memory: &'static StripeMemory,
    first: Reserved,
    further: Reserved,
}

impl StripeRoom {
    /// Takes room for one stripe. Waits a short time if there is none.
    pub(super) async fn reserve(code: Code, client: Option<Client>) -> Option<Self> {
        MEMORY.reserve(code, client).await
    }

    /// Grows to its present share, as far as that is free. Returns how many stripes the upload may have now: 1 to `wanted`.
    pub(super) fn claim_share(&mut self, wanted: usize) -> usize {
        let share = (self.memory.shared_bytes / self.memory.first.taken_bytes()).clamp(1, wanted);
        while self.stripes() < share && self.further.grow(self.first.bytes()) {}
        share.min(self.stripes())
    }

    /// Call this once no more than these stripes are in memory.
    pub(super) fn shrink_to(&mut self, stripes: usize) {
        self.further.shrink_to((stripes - 1) * self.first.bytes());
    }

    const fn stripes(&self) -> usize {
        1 + self.further.bytes() / self.first.bytes()
    }
}

/// One cell for each shard. `chunks` are the bytes of a stripe. They are not copied if they are its full cells.
pub(super) fn cells_of_chunks(code: Code, chunks: Vec<Bytes>) -> Vec<Bytes> {
    if chunks.len() == code.data() && chunks.iter().all(|chunk| chunk.len() == CELL) {
        return with_parity(code, chunks);
    }
    let bytes = code.data() * first_cell_bytes(code, chunks.iter().map(Bytes::len).sum());
    let (mut stripe, mut filled) = (Buffer::new(bytes), 0);
    for chunk in chunks {
        stripe[filled..][..chunk.len()].copy_from_slice(&chunk);
        filled += chunk.len();
    }
    stripe[filled..].fill(0);
    take_stripe(code, &mut stripe.freeze(bytes))
}

fn first_cell_bytes(code: Code, body_bytes: usize) -> usize {
    usize::try_from(Layout::new(code, body_bytes as u64).cell_bytes(0)).unwrap_or(CELL)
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
    let cell_bytes = first_cell_bytes(code, rest.len());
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
    fn early_uploads_make_room_for_later_ones_and_get_it_back() {
        let memory: &StripeMemory = Box::leak(Box::new(StripeMemory::new(usize::MAX, 8 * 6 * CELL)));
        let begin = || smol::block_on(memory.reserve(Code::new(4, 2).unwrap(), None)).unwrap();
        let mut early = begin();
        assert_eq!((early.claim_share(2), early.claim_share(99)), (2, 8));
        let mut late = begin();
        assert_eq!((early.claim_share(8), late.claim_share(8)), (4, 2), "the rest is still in use");
        early.shrink_to(4);
        assert_eq!(late.claim_share(8), 4);
        let crowd = [(); 20].map(|()| begin());
        assert_eq!(early.claim_share(8), 1);
        drop((crowd, late));
        assert_eq!(early.claim_share(8), 8);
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
