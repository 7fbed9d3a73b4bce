//! Decrypts a range of a blob while it passes.

use std::ops::Range;

use lode_core::s3::encryption::BlobKey;
use lode_core::s3::encryption::frames::Frames;

use super::{Cipher, TAG_BYTES};

/// The stored bytes are not as they were encrypted, or the key is another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the encrypted data was changed")]
pub(crate) struct Damaged;

/// Decrypts a range of a blob, whose stored bytes come in chunks of any length. Call [`take`](Self::take) while it is ready,
/// and then fill the [`room`](Self::room), until there is none.
#[derive(Debug)]
pub(crate) struct Opening {
    cipher: Cipher,
    segments: Frames,
    /// Those of all frames, if they are apart. The blob is then read from its beginning.
    tags: Vec<u8>,
    /// The number of the frame that is being read.
    number: u64,
    buffer: Vec<u8>,
    filled: usize,
    /// Where decrypted bytes are in the buffer.
    ready: Range<usize>,
}

impl Opening {
    /// `tags` is empty if the tags follow their frames.
    pub(crate) fn new(key: &BlobKey, segments: Frames, tags: Vec<u8>) -> Self {
        let number = if tags.is_empty() { segments.first_number() } else { 0 };
        Self { cipher: Cipher::new(key), segments, tags, number, buffer: Vec::new(), filled: 0, ready: 0..0 }
    }

    /// Whether decrypted bytes wait to be taken.
    pub(crate) fn is_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// The next decrypted bytes, up to `most_bytes`.
    pub(crate) fn take(&mut self, most_bytes: usize) -> &[u8] {
        let first = self.ready.start;
        self.ready.start += self.ready.len().min(most_bytes);
        self.buffer.get(first..self.ready.start).unwrap_or_default()
    }

    /// Where to put the next stored bytes; `None` behind the range.
    pub(crate) fn room(&mut self) -> Option<&mut [u8]> {
        let needed = self.stored_bytes()?;
        if self.buffer.len() < needed + TAG_BYTES {
            self.buffer.resize(needed + TAG_BYTES, 0);
        }
        self.buffer.get_mut(self.filled..needed)
    }

    /// So many bytes were put there.
    ///
    /// # Errors
    /// If a frame is complete and was changed.
    pub(crate) fn received(&mut self, count: usize) -> Result<(), Damaged> {
        self.filled += count;
        let Some(frame) = self.segments.segment(self.number).filter(|_| Some(self.filled) == self.stored_bytes())
        else {
            return Ok(());
        };
        let number = self.number;
        (self.number, self.filled) = (number + 1, 0);
        if frame.wanted.is_empty() {
            return Ok(());
        }
        let with_tag = self.buffer.get_mut(..frame.length_bytes + TAG_BYTES).ok_or(Damaged)?;
        if !self.tags.is_empty() {
            let at = usize::try_from(number).ok().and_then(|number| number.checked_mul(TAG_BYTES)).ok_or(Damaged)?;
            let tag = self.tags.get(at..at + TAG_BYTES).ok_or(Damaged)?;
            with_tag.iter_mut().skip(frame.length_bytes).zip(tag).for_each(|(into, byte)| *into = *byte);
        }
        if !self.cipher.open(number, frame.is_last, with_tag) {
            return Err(Damaged);
        }
        self.ready = frame.wanted;
        Ok(())
    }

    /// The stored length of the frame that is being read.
    fn stored_bytes(&self) -> Option<usize> {
        let frame = self.segments.segment(self.number)?;
        Some(frame.length_bytes + if self.tags.is_empty() { TAG_BYTES } else { 0 })
    }
}
