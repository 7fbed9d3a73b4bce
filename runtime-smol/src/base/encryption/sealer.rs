//! Encrypts content while it passes.

use lode_core::s3::body_check::BodySums;
use lode_core::s3::encryption::frames::FRAME_BYTES;
use lode_core::s3_service::{Sealing, Tags};

use super::Cipher;

#[allow(clippy::cast_possible_truncation, reason = "a frame fits into memory")]
const FRAME: usize = FRAME_BYTES as usize;

/// Encrypts the content of one blob, which comes in chunks of any length. Call [`take`](Self::take) until it returns 0. Then
/// fill the [`room`](Self::room), [`seal`](Self::seal) that, and begin again, until it [is over](Self::is_over).
#[derive(Debug)]
pub(crate) struct Sealer {
    cipher: Cipher,
    sealing: Sealing,
    /// The next frame, and one byte more: without that, nobody knows whether the frame is the last one.
    content: Vec<u8>,
    filled: usize,
    has_ended: bool,
    /// The number of the next frame.
    number: u64,
    sealed: Vec<u8>,
    /// How many sealed bytes were taken.
    taken: usize,
    tags: Vec<u8>,
    sums: Option<BodySums>,
}

impl Sealer {
    pub(crate) fn new(sealing: Sealing) -> Self {
        Self {
            cipher: Cipher::new(&sealing.key),
            sealing,
            content: Vec::new(),
            filled: 0,
            has_ended: false,
            number: 0,
            sealed: Vec::new(),
            taken: 0,
            tags: Vec::new(),
            sums: None,
        }
    }

    /// Prepares for content of this length, so that a short one takes little memory.
    pub(crate) fn expect(&mut self, content_bytes: u64) {
        let needed = usize::try_from(content_bytes).unwrap_or(usize::MAX).min(FRAME);
        self.content.resize(needed + 1, 0);
    }

    /// Moves encrypted bytes to `into`.
    pub(crate) fn take(&mut self, into: &mut [u8]) -> usize {
        let ready = self.sealed.get(self.taken..).unwrap_or_default();
        let count = ready.len().min(into.len());
        if let (Some(into), Some(ready)) = (into.get_mut(..count), ready.get(..count)) {
            into.copy_from_slice(ready);
        }
        self.taken += count;
        count
    }

    /// Where to put the next content; `None` if there is enough for a frame, or if the content has ended.
    pub(crate) fn room(&mut self) -> Option<&mut [u8]> {
        if self.content.is_empty() && !self.has_ended {
            self.content.resize(FRAME + 1, 0);
        }
        if self.has_ended { None } else { self.content.get_mut(self.filled..).filter(|room| !room.is_empty()) }
    }

    /// So many bytes were put there; 0 at the end of the content.
    pub(crate) const fn received(&mut self, count: usize) {
        self.has_ended |= count == 0;
        self.filled += count;
    }

    /// Encrypts the next frame. All earlier ones must have been taken.
    pub(crate) fn seal(&mut self) {
        let count = self.filled.min(FRAME);
        self.taken = 0;
        if count == 0 {
            return self.sealed.clear();
        }
        // The frame is encrypted where it is, and the next one goes to the other buffer.
        std::mem::swap(&mut self.content, &mut self.sealed);
        if count < self.filled {
            self.content.resize(FRAME + 1, 0);
            self.content[0] = self.sealed[count];
        }
        self.sealed.truncate(count);
        let tag = self.cipher.seal(self.number, count == self.filled, &mut self.sealed);
        if self.sealing.tags == Tags::Apart {
            self.tags.extend(tag);
        } else {
            self.sealed.reserve_exact(tag.len());
            self.sealed.extend(tag);
        }
        self.filled -= count;
        self.number += 1;
    }

    /// Whether everything was encrypted and taken.
    pub(crate) const fn is_over(&self) -> bool {
        self.has_ended && self.filled == 0 && self.taken == self.sealed.len()
    }

    /// The tags, if they are apart.
    pub(crate) fn tags(&self) -> &[u8] {
        &self.tags
    }

    /// Keeps the checksums of the content to tell them to the client.
    pub(crate) fn note_sums(&mut self, sums: Option<&BodySums>) {
        self.sums = sums.map(|sums| self.sealing.sums_for_client(sums));
    }

    /// The checksums to tell to the client, once the whole content has passed.
    pub(crate) const fn sums(&self) -> Option<&BodySums> {
        self.sums.as_ref()
    }
}
