//! Request bodies that are buffered in memory until they are stored, and the limit on their total size.
//!
//! The buffer of a body grows with the received data, not with the declared length, so a client that sends nothing uses
//! no memory. If there is no memory for the next chunk of a body, we wait briefly, since most uploads are short, and
//! read nothing from the client in the meantime. After that the body is streamed, like a longer one. It is still
//! stored, but if a data server fails during the transfer, the client has to send the body again.
//!
//! Growing costs copies and fresh pages. So while memory is plentiful, a body that has filled its first buffer gets a recycled
//! one for its whole length. Otherwise a long body gets a mapping of its length, whose pages count as they are filled. The allocator
//! would keep the buffers that it has outgrown, in addition to the limit.
//!
//! [`MemoryShares`] keeps one client from taking all of the memory.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_io::Timer;
use bytes::Bytes;
use lode_core::auth::fair_share::{Client, MemoryShares};

use crate::base::chunks::{Buffer, CHUNK_BYTES, batch_memory_bytes};
use crate::base::machine::Machine;

/// Default limit for all buffered bodies together.
pub(super) fn default_bytes() -> u64 {
    Machine::this().memory_share(32, 16 << 20..=4 << 30) as u64
}

/// The limit for all reads that decode, beside this one for bodies. It is higher, because a read without memory fails. Each
/// GiB of it is enough for 680 reads of 4+2.
pub(super) fn decoding_bytes(buffered_bytes: u64) -> u64 {
    buffered_bytes.saturating_mul(4).max(64 << 20)
}

/// The limit for all documents, beside this one for bodies. The lowest is enough for 14 of the longest XML documents.
pub(super) fn document_bytes(buffered_bytes: u64) -> usize {
    usize::try_from(buffered_bytes / 8).unwrap_or(usize::MAX).max(32 << 20)
}

/// Initial size of a body's buffer, unless the body is shorter.
const FIRST_BYTES: usize = 16 << 10;

/// A buffer that grows to this size moves into a mapping, if the body's length is known.
const MAPPED_FROM_BYTES: usize = 128 << 10;

/// The most by which a buffer grows at a time.
const MOST_GROWTH_BYTES: usize = 1 << 20;

/// How often a body that waits for memory tries again, and the pause between attempts in milliseconds. The pause is
/// random, so that waiting bodies do not all continue at the same moment.
const LOOKS: usize = 8;
const PAUSE_MS: std::ops::Range<u64> = 100..400;

/// The memory budget for the bodies of all requests to one server.
#[derive(Debug)]
pub(super) struct BufferMemory {
    shares: Mutex<MemoryShares>,
    /// Memory is plentiful up to this use.
    plenty_bytes: usize,
}

/// The buffer of one body. Dropping it returns its memory to the budget.
#[derive(Debug)]
pub(super) struct BufferedBody {
    /// As much of the buffer as may be filled.
    reserved: Reserved,
    /// Only the first [`received`](Self::received) bytes contain data.
    bytes: Vec<u8>,
    /// Takes the place of `bytes`. If it is a mapping, only its reserved part is used.
    whole: Option<Buffer>,
    received: usize,
}

/// A part of a budget, for buffers that are kept elsewhere. Dropping it gives it back.
#[derive(Debug)]
pub(super) struct Reserved {
    memory: Arc<BufferMemory>,
    client: Option<Client>,
    bytes: usize,
}

impl Reserved {
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Nothing of this budget so far.
    pub(super) const fn empty(memory: Arc<BufferMemory>, client: Option<Client>) -> Self {
        Self { memory, client, bytes: 0 }
    }

    /// Takes so much more, and returns whether it was free.
    pub(super) fn grow(&mut self, bytes: usize) -> bool {
        let is_granted = self.memory.shares().take(self.client.as_ref(), bytes);
        self.bytes += if is_granted { bytes } else { 0 };
        is_granted
    }

    /// Gives back what it has beyond this.
    pub(super) fn shrink_to(&mut self, bytes: usize) {
        if bytes < self.bytes {
            self.memory.shares().release(self.client.as_ref(), self.bytes - bytes);
            self.bytes = bytes;
        }
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

impl BufferMemory {
    /// Creates a budget of this size.
    pub(super) fn new(most_bytes: u64) -> Arc<Self> {
        let most_bytes = usize::try_from(most_bytes).unwrap_or(usize::MAX);
        let plenty_bytes = most_bytes.min(batch_memory_bytes()) / 2;
        Arc::new(Self { shares: Mutex::new(MemoryShares::new(most_bytes)), plenty_bytes })
    }

    /// The number of bytes in use.
    pub(super) fn taken_bytes(&self) -> usize {
        self.shares().taken_bytes()
    }

    /// Takes this much, and waits a short time if it is not free.
    pub(super) async fn reserve(self: &Arc<Self>, client: Option<Client>, bytes: usize) -> Option<Reserved> {
        for _ in 0..LOOKS {
            if self.shares().take(client.as_ref(), bytes) {
                return Some(Reserved { memory: Arc::clone(self), client, bytes });
            }
            Timer::after(Duration::from_millis(fastrand::u64(PAUSE_MS))).await;
        }
        None
    }

    fn shares(&self) -> MutexGuard<'_, MemoryShares> {
        self.shares.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BufferedBody {
    /// Creates an empty buffer for a body that this client sends, if any does.
    pub(super) const fn new(memory: Arc<BufferMemory>, client: Option<Client>) -> Self {
        Self { reserved: Reserved::empty(memory, client), whole: None, bytes: Vec::new(), received: 0 }
    }

    /// The received data.
    pub(super) fn bytes(&self) -> &[u8] {
        self.whole.as_deref().unwrap_or(&self.bytes).get(..self.received).unwrap_or_default()
    }

    /// Waits for a short time until there is space for the next chunk.
    pub(super) async fn wait_for_room(&mut self, left_bytes: Option<u64>) {
        for _ in 0..LOOKS {
            if self.room(left_bytes).is_some() {
                return;
            }
            Timer::after(Duration::from_millis(fastrand::u64(PAUSE_MS))).await;
        }
    }

    /// Returns space for the next chunk, or `None` if there is no memory for it. `left_bytes` is the length of the data
    /// to come, if known.
    pub(super) fn room(&mut self, left_bytes: Option<u64>) -> Option<&mut [u8]> {
        if self.received == self.reserved.bytes {
            self.grow(left_bytes.and_then(|left| usize::try_from(left).ok()))?;
        }
        let end = self.reserved.bytes.min(self.received + CHUNK_BYTES);
        self.whole.as_deref_mut().unwrap_or(&mut self.bytes).get_mut(self.received..end)
    }

    fn grow(&mut self, known_left_bytes: Option<usize>) -> Option<()> {
        let left_bytes = known_left_bytes.unwrap_or(usize::MAX);
        let memory = &self.reserved.memory;
        if self.received == FIRST_BYTES
            && (FIRST_BYTES..=MOST_GROWTH_BYTES).contains(&left_bytes)
            && memory.taken_bytes() + left_bytes <= memory.plenty_bytes
            && self.reserved.grow(left_bytes)
        {
            let whole = self.whole.insert(Buffer::new(self.reserved.bytes));
            whole[..FIRST_BYTES].copy_from_slice(&std::mem::take(&mut self.bytes));
            return Some(());
        }
        let growth = self.received.clamp(FIRST_BYTES, MOST_GROWTH_BYTES).min(left_bytes.max(1));
        self.reserved.grow(growth).then(|| self.extend_to_reserved(known_left_bytes))
    }

    /// Makes the buffer at least as long as its share of the budget.
    fn extend_to_reserved(&mut self, left_bytes: Option<usize>) {
        let needed_bytes = self.reserved.bytes;
        if self.whole.as_ref().is_some_and(|whole| whole.len() >= needed_bytes) {
            return;
        }
        if needed_bytes >= MAPPED_FROM_BYTES
            && let Some(length) = left_bytes.and_then(|left| left.checked_add(self.received))
            && let Some(mut mapped) = Buffer::mapped(length.max(needed_bytes))
        {
            mapped[..self.received].copy_from_slice(self.bytes());
            self.bytes = Vec::new();
            self.whole = Some(mapped);
            return;
        }
        self.bytes.reserve_exact(needed_bytes - self.bytes.len());
        self.bytes.extend_from_slice(self.whole.take().as_deref().unwrap_or_default());
        self.bytes.resize(needed_bytes, 0);
    }

    /// Records that `count` bytes were written to the space.
    pub(super) fn received(&mut self, count: usize) {
        self.received = (self.received + count).min(self.reserved.bytes);
    }

    /// Frees the buffer after its content was sent elsewhere.
    pub(super) fn clear(&mut self) {
        (self.bytes, self.whole, self.received) = (Vec::new(), None, 0);
        self.reserved.shrink_to(0);
    }

    /// Parts the data from its share of the budget. A disk that hangs may keep the data, but must not use up the budget.
    pub(super) fn into_parts(self) -> (Bytes, Reserved) {
        let Self { reserved, mut bytes, whole, received } = self;
        bytes.truncate(received);
        (whole.map_or_else(|| bytes.into(), |whole| whole.freeze(received)), reserved)
    }
}

impl AsRef<[u8]> for BufferedBody {
    fn as_ref(&self) -> &[u8] {
        self.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receive(body: &mut BufferedBody, left_bytes: Option<u64>, most: usize) -> Option<usize> {
        let count = body.room(left_bytes)?.len().min(most);
        body.received(count);
        Some(count)
    }

    #[test]
    fn with_plenty_of_memory_a_body_gets_its_length_in_the_second_step_and_can_still_grow() {
        let memory = BufferMemory::new(u64::MAX);
        let (mut body, mut expected) = (BufferedBody::new(Arc::clone(&memory), None), Vec::new());
        for (mark, taken) in [(1, FIRST_BYTES), (2, 200_000), (3, 200_001)] {
            let room = body.room(Some(200_000 - expected.len() as u64)).unwrap();
            room.fill(mark);
            expected.extend_from_slice(room);
            body.received(CHUNK_BYTES);
            assert_eq!(memory.taken_bytes(), taken);
            assert!(body.bytes() == expected);
        }
        let (bytes, reserved) = body.into_parts();
        drop(reserved);
        assert!(bytes == expected && memory.taken_bytes() == 0);
    }

    #[test]
    fn scarce_memory_grows_with_what_has_come() {
        let memory = BufferMemory::new(1 << 20);
        let mut body = BufferedBody::new(Arc::clone(&memory), None);
        assert_eq!(memory.taken_bytes(), 0);
        for _ in 0..1000 {
            receive(&mut body, Some(1 << 20), 1).unwrap();
        }
        assert_eq!((body.bytes().len(), memory.taken_bytes()), (1000, FIRST_BYTES));
        while body.bytes().len() < 1 << 20 {
            let left = (1 << 20) - body.bytes().len() as u64;
            receive(&mut body, Some(left), usize::MAX).unwrap();
            assert!(memory.taken_bytes() <= (2 * body.bytes().len()).max(FIRST_BYTES));
        }
        assert_eq!(memory.taken_bytes(), 1 << 20, "no more than the whole body");
        drop(body);
        assert_eq!(memory.taken_bytes(), 0);
    }

    proptest::proptest! {
        /// The announced length may be missing or too short, as if the body grew by its encryption.
        #[test]
        fn a_body_keeps_its_bytes_however_its_buffer_grows(
            length in 1_usize..1_200_000,
            shortfall in proptest::option::of(proptest::prop_oneof![0_usize..=0, 0_usize..20]),
            step in 10_000_usize..300_000,
            budget in proptest::sample::select(vec![1_600_000, u64::MAX]),
        ) {
            let memory = BufferMemory::new(budget);
            let mut body = BufferedBody::new(Arc::clone(&memory), None);
            let content: Vec<u8> = (0..=250).collect::<Vec<u8>>().repeat(length / 251 + 1)[..length].to_vec();
            let mut rest = &content[..];
            while !rest.is_empty() {
                let left_bytes = shortfall.map(|shortfall| rest.len().saturating_sub(shortfall) as u64);
                let Some(room) = body.room(left_bytes) else { break };
                let (chunk, later) = rest.split_at(room.len().min(step).min(rest.len()));
                room[..chunk.len()].copy_from_slice(chunk);
                body.received(chunk.len());
                rest = later;
            }
            // A body of unknown length doubles its buffer, and the small budget ends that.
            proptest::prop_assert!(rest.is_empty() || (shortfall.is_none() && length > 1 << 20));
            let (bytes, reserved) = body.into_parts();
            proptest::prop_assert!(bytes == content[..length - rest.len()]);
            proptest::prop_assert!(reserved.bytes() >= bytes.len());
        }
    }

    #[test]
    fn a_reservation_waits_until_another_is_given_back() {
        use futures::FutureExt as _;
        let memory = BufferMemory::new(100);
        let first = memory.reserve(None, 60).now_or_never().flatten().unwrap();
        assert!(memory.reserve(None, 60).now_or_never().is_none());
        drop(first);
        assert!(memory.reserve(None, 100).now_or_never().flatten().is_some());
    }

    #[test]
    fn one_client_leaves_memory_for_the_next() {
        let memory = BufferMemory::new(16 * FIRST_BYTES as u64);
        let body = |host| BufferedBody::new(Arc::clone(&memory), Some(Client::of_address([10, 0, 0, host].into())));
        let mut greedy = [1; 20].map(body);
        assert_eq!(greedy.iter_mut().filter_map(|body| receive(body, None, 1)).count(), 14);
        assert!(body(2).room(None).is_some());
    }

    #[test]
    fn all_together_never_have_more_than_the_bound() {
        let memory = BufferMemory::new(3 * FIRST_BYTES as u64);
        let mut bodies = [(); 5].map(|()| BufferedBody::new(Arc::clone(&memory), None));
        let buffered = bodies.iter_mut().filter_map(|body| receive(body, None, usize::MAX)).count();
        assert_eq!((buffered, memory.taken_bytes()), (3, 3 * FIRST_BYTES));
        assert!(bodies[0].room(None).is_none(), "nor does one that was begun get more");
        bodies[1].clear();
        assert!(bodies[0].room(None).is_some(), "what one gives back another gets");
        drop(bodies);
        let mut bodies = [(); 4].map(|()| BufferedBody::new(Arc::clone(&memory), None));
        let [first, others @ ..] = &mut bodies;
        assert!(others.iter_mut().all(|body| body.room(None).is_some()));
        let one_ends = async {
            Timer::after(Duration::from_millis(150)).await;
            others[0].clear();
        };
        smol::block_on(smol::future::zip(first.wait_for_room(None), one_ends));
        assert!(first.room(None).is_some(), "one that waits a moment gets what becomes free");
    }
}
