//! Buffer sizes for streaming bodies, one piece at a time.
//!
//! Large pieces are fastest, so they are used while few bodies are in progress. Once the buffers of all bodies together
//! take [`SHARED_BYTES`], each new body gets small ones, so that a thousand concurrent transfers fit into little
//! memory.

mod buffer;

use std::sync::atomic::{AtomicUsize, Ordering};

pub(crate) use self::buffer::{Buffer, PAGE_BYTES};

/// Piece size for a body that is being stored, in bytes.
pub(crate) const PIECE_BYTES: usize = 256 * 1024;

/// Piece size for a body that is being read, in bytes. Measured with 1 GiB through an API server, relative to nginx as
/// a proxy in front of nginx: 0.9 times as fast with pieces of 256 KiB, 1.1 times with 512 KiB, and hardly faster with
/// larger ones, which would make small requests wait.
const READ_PIECE_BYTES: usize = 512 * 1024;

/// Piece size for a new body while many others are in progress. Blobs are also read from disk in blocks of this size.
const SMALL_PIECE_BYTES: usize = 64 * 1024;

/// Size of the first buffer for a body that a client sends. The buffer grows only if the client fills it.
const FIRST_PIECE_BYTES: usize = 16 * 1024;

/// How many pieces may be queued for the slowest server when a body goes to several servers.
const LEAD_PIECES: usize = 2;

/// Once the buffers of all bodies take this many bytes, new bodies get small pieces.
const SHARED_BYTES: usize = 32 << 20;

static TAKEN_BYTES: AtomicUsize = AtomicUsize::new(0);

/// The buffer space reserved for one body. It is released on drop.
#[derive(Debug)]
pub(crate) struct PieceRoom {
    step_bytes: usize,
    taken_bytes: usize,
}

impl PieceRoom {
    /// Reserves space for a body that is being stored. `body_bytes` is its length, if known.
    pub(crate) fn of_body(body_bytes: Option<u64>) -> Self {
        Self::take(body_bytes, PIECE_BYTES, 1)
    }

    /// Reserves space for a body that is being read.
    pub(crate) fn of_answer(body_bytes: Option<u64>) -> Self {
        Self::take(body_bytes, READ_PIECE_BYTES, 1)
    }

    /// For a body that goes to several servers, each at its own pace.
    pub(crate) fn of_copies(body_bytes: Option<u64>) -> Self {
        Self::take(body_bytes, PIECE_BYTES, 1 + LEAD_PIECES)
    }

    fn take(body_bytes: Option<u64>, piece_bytes: usize, pieces: usize) -> Self {
        let has_room = TAKEN_BYTES.load(Ordering::Relaxed) < SHARED_BYTES;
        let step_bytes = if has_room { piece_bytes } else { SMALL_PIECE_BYTES };
        let body_bytes = body_bytes.map_or(usize::MAX, |bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
        let taken_bytes = body_bytes.clamp(1, pieces * step_bytes);
        TAKEN_BYTES.fetch_add(taken_bytes, Ordering::Relaxed);
        Self { step_bytes, taken_bytes }
    }

    /// The size of a piece, regardless of the body's length.
    pub(crate) const fn step_bytes(&self) -> usize {
        self.step_bytes
    }

    /// How many bytes may be queued for the slowest server when a body goes to several servers.
    pub(crate) const fn lead_bytes(&self) -> usize {
        LEAD_PIECES * self.step_bytes
    }

    /// A buffer for one piece, no longer than the body. It may hold bytes of another body.
    pub(crate) fn buffer(&self) -> Buffer {
        Buffer::new(self.most_bytes())
    }

    /// Allocates the first buffer for a body that a client sends. The client may be slow, so the buffer starts small;
    /// see [`PieceRoom::grow`].
    pub(crate) fn first_buffer(&self) -> Vec<u8> {
        vec![0; self.most_bytes().min(FIRST_PIECE_BYTES)]
    }

    /// Doubles the buffer for the next piece if the last one, of `filled_bytes`, has filled it.
    pub(crate) fn grow(&self, piece: &mut Vec<u8>, filled_bytes: usize) {
        if filled_bytes == piece.len() && piece.len() < self.most_bytes() {
            *piece = vec![0; (2 * piece.len()).min(self.most_bytes())];
        }
    }

    fn most_bytes(&self) -> usize {
        self.taken_bytes.min(self.step_bytes)
    }
}

impl Drop for PieceRoom {
    fn drop(&mut self) {
        TAKEN_BYTES.fetch_sub(self.taken_bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_small_while_many_bodies_are_under_way() {
        assert_eq!(PieceRoom::of_body(Some(7)).buffer().len(), 7);
        let many: Vec<_> = (0..=SHARED_BYTES / PIECE_BYTES).map(|_| PieceRoom::of_body(None)).collect();
        assert_eq!(many[0].step_bytes(), PIECE_BYTES);
        assert_eq!(PieceRoom::of_answer(None).step_bytes(), SMALL_PIECE_BYTES);
        let next = PieceRoom::of_body(Some(1 << 40));
        assert_eq!((next.step_bytes(), next.buffer().len()), (SMALL_PIECE_BYTES, SMALL_PIECE_BYTES));
        drop(many);
        let room = PieceRoom::of_body(Some(100_000));
        let mut piece = room.first_buffer();
        for (filled, next) in [(7, 16_384), (16_384, 32_768), (32_768, 65_536), (65_536, 100_000), (100_000, 100_000)] {
            room.grow(&mut piece, filled);
            assert_eq!(piece.len(), next);
        }
        assert_eq!(PieceRoom::of_body(None).buffer().len(), PIECE_BYTES);
        assert_eq!(PieceRoom::of_answer(None).buffer().len(), READ_PIECE_BYTES);
    }
}
