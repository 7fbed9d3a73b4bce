//! Streams of bytes that arrive in chunks. Decoding an object is a chain of these.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

/// Content that is read chunk by chunk. Each call may block.
pub trait Chunks: Send {
    /// Returns `None` at the end. A chunk may be empty.
    ///
    /// # Errors
    /// Why the content cannot be read.
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, String>;
}

/// Content that is in memory already.
impl Chunks for Vec<u8> {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, String> {
        Ok(if self.is_empty() { None } else { Some(core::mem::take(self)) })
    }
}

/// Cuts a stream into the pieces that a format consists of.
pub(super) struct Pieces {
    chunks: Box<dyn Chunks>,
    chunk: Vec<u8>,
    taken: usize,
}

impl Pieces {
    pub(super) fn new(chunks: Box<dyn Chunks>) -> Self {
        Self { chunks, chunk: Vec::new(), taken: 0 }
    }

    pub(super) fn is_at_end(&mut self) -> Result<bool, String> {
        while self.taken == self.chunk.len() {
            let Some(chunk) = self.chunks.next_chunk()? else { return Ok(true) };
            self.chunk = chunk;
            self.taken = 0;
        }
        Ok(false)
    }

    /// Fails if fewer bytes are left.
    pub(super) fn take(&mut self, length: usize) -> Result<Vec<u8>, String> {
        let mut piece = Vec::with_capacity(length);
        while piece.len() < length {
            if self.is_at_end()? {
                return Err("its content ends too early".into());
            }
            let count = (length - piece.len()).min(self.chunk.len() - self.taken);
            piece.extend_from_slice(&self.chunk[self.taken..][..count]);
            self.taken += count;
        }
        Ok(piece)
    }
}
