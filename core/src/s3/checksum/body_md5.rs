//! MD5 for bodies, where it is most of the cost of an upload. `fast-md5` does the work, but its own hasher cannot be cloned.

use fast_md5::{BLOCK_SIZE, transform};

/// The state between two chunks of a body (RFC 1321).
#[derive(Debug, Clone)]
pub struct Md5 {
    state: [u32; 4],
    length_bytes: u64,
    /// The first `filled` bytes are the beginning of the next block.
    block: [u8; BLOCK_SIZE],
    filled: usize,
}

impl Default for Md5 {
    fn default() -> Self {
        Self::new()
    }
}

impl Md5 {
    pub(super) const fn new() -> Self {
        let state = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];
        Self { state, length_bytes: 0, block: [0; BLOCK_SIZE], filled: 0 }
    }

    /// Adds the next bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        let (blocks, tail) = self.fill_block(bytes).as_chunks();
        // A local variable can stay in registers.
        let mut state = self.state;
        blocks.iter().for_each(|block| transform(&mut state, block));
        self.advance(blocks.len(), state);
        self.gather(tail);
    }

    /// Adds bytes up to the next boundary between blocks, and returns the rest.
    pub fn fill_block<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        let (head, rest) = bytes.split_at(bytes.len().min((BLOCK_SIZE - self.filled) % BLOCK_SIZE));
        self.gather(head);
        rest
    }

    /// The words A, B, C and D after the last whole block.
    #[must_use]
    pub const fn words(&self) -> [u32; 4] {
        self.state
    }

    /// Takes the words that result from this many further blocks. These must begin at a [boundary](Self::fill_block).
    pub const fn advance(&mut self, blocks: usize, words: [u32; 4]) {
        self.length_bytes = self.length_bytes.wrapping_add((blocks * BLOCK_SIZE) as u64);
        self.state = words;
    }

    /// The digest of all that was added.
    #[must_use]
    pub fn finalize(mut self) -> [u8; 16] {
        let bits = self.length_bytes.wrapping_mul(8).to_le_bytes();
        self.update(&[0x80]);
        self.update([0; BLOCK_SIZE].split_at((2 * BLOCK_SIZE - bits.len() - self.filled) % BLOCK_SIZE).0);
        self.update(&bits);
        self.state.iter().rev().fold(0, |digest, word| digest << 32 | u128::from(*word)).to_le_bytes()
    }

    /// Adds bytes that fit into the block.
    fn gather(&mut self, bytes: &[u8]) {
        self.block.iter_mut().skip(self.filled).zip(bytes).for_each(|(place, byte)| *place = *byte);
        self.filled += bytes.len();
        self.length_bytes = self.length_bytes.wrapping_add(bytes.len() as u64);
        if self.filled == BLOCK_SIZE {
            transform(&mut self.state, &self.block);
            self.filled = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use md5::Digest as _;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_agrees_with_another_implementation_after_each_chunk(pieces in vec(vec(any::<u8>(), 0..300), 1..12)) {
            let (mut ours, mut theirs) = (Md5::new(), md5::Md5::new());
            for chunk in pieces {
                prop_assert_eq!(ours.clone().finalize(), <[u8; 16]>::from(theirs.clone().finalize()));
                ours.update(&chunk);
                theirs.update(&chunk);
            }
        }
    }
}
