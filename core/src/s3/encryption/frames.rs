//! The layout of an encrypted blob.
//!
//! The content is divided into frames of [`FRAME_BYTES`]; the last one may be shorter. Each is encrypted with AES-256-GCM
//! and has a tag of [`TAG_BYTES`]. Its nonce has 12 bytes: the number of the frame from 0 on, in 8 bytes with the highest
//! first; then 1 for the last frame and 0 for others; and three zeros. So frames that are changed, moved or cut off are
//! noticed. Empty content has no frames.
//!
//! The tag follows its frame, or all tags are kept apart. To read a range, only the frames that it touches are needed.

use core::ops::Range;

/// The length of a frame in bytes, without its tag.
pub const FRAME_BYTES: u64 = 64 << 10;

/// The length of a tag in bytes.
pub const TAG_BYTES: u64 = 16;

/// The maximum length of an object that is one blob, in bytes. Its tags are kept apart. Longer ones have a manifest.
pub const MAX_SINGLE_BYTES: u64 = 1 << 20;

/// The length of a blob in which the tags follow their frames.
#[must_use]
pub const fn stored_bytes(content_bytes: u64) -> u64 {
    content_bytes.saturating_add(content_bytes.div_ceil(FRAME_BYTES) * TAG_BYTES)
}

/// The length of the content of such a blob; `None` if no blob has this length.
#[must_use]
pub const fn content_bytes(stored_bytes: u64) -> Option<u64> {
    let (whole, rest) = (stored_bytes / (FRAME_BYTES + TAG_BYTES), stored_bytes % (FRAME_BYTES + TAG_BYTES));
    match rest {
        0 => Some(whole * FRAME_BYTES),
        1..=TAG_BYTES => None,
        _ => Some(whole * FRAME_BYTES + rest - TAG_BYTES),
    }
}

/// A range of the content, and the frames that contain it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frames {
    content_bytes: u64,
    first: u64,
    length_bytes: u64,
}

/// One frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// Without the tag.
    pub length_bytes: usize,
    pub is_last: bool,
    /// The bytes of the frame that belong to the range.
    pub wanted: Range<usize>,
}

impl Frames {
    /// `None` if the range is empty, or not within the content.
    #[must_use]
    pub fn for_range(content_bytes: u64, first: u64, length_bytes: u64) -> Option<Self> {
        let is_within = first.checked_add(length_bytes).is_some_and(|end| end <= content_bytes);
        (is_within && length_bytes > 0).then_some(Self { content_bytes, first, length_bytes })
    }

    /// The length of the range.
    #[must_use]
    pub const fn length_bytes(&self) -> u64 {
        self.length_bytes
    }

    /// The length of the whole content.
    #[must_use]
    pub const fn content_bytes(&self) -> u64 {
        self.content_bytes
    }

    /// The number of the first frame that is needed.
    #[must_use]
    pub const fn first_number(&self) -> u64 {
        self.first / FRAME_BYTES
    }

    /// The position and length of the needed bytes in a blob in which the tags follow their frames.
    #[must_use]
    pub fn stored(&self) -> (u64, u64) {
        let first = self.first_number() * (FRAME_BYTES + TAG_BYTES);
        let last_number = (self.first + self.length_bytes - 1) / FRAME_BYTES;
        let end = (last_number + 1).saturating_mul(FRAME_BYTES + TAG_BYTES).min(stored_bytes(self.content_bytes));
        (first, end - first)
    }

    /// The frame with this number; `None` if it is behind the range.
    #[must_use]
    pub fn segment(&self, number: u64) -> Option<Frame> {
        let from = number.checked_mul(FRAME_BYTES)?;
        let end = self.first + self.length_bytes;
        if from >= end {
            return None;
        }
        let length_bytes = FRAME_BYTES.min(self.content_bytes - from);
        let within = |position: u64| usize::try_from(position.saturating_sub(from).min(length_bytes)).ok();
        Some(Frame {
            length_bytes: usize::try_from(length_bytes).ok()?,
            is_last: from + length_bytes == self.content_bytes,
            wanted: within(self.first)?..within(end)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_lengths_at_the_borders() {
        for (content, stored) in [(0, 0), (1, 17), (65_536, 65_552), (65_537, 65_569), (131_072, 131_104)] {
            assert_eq!((stored_bytes(content), content_bytes(stored)), (stored, Some(content)));
        }
        for impossible in [1, 16, 65_553, 65_568] {
            assert_eq!(content_bytes(impossible), None, "{impossible}");
        }
        assert_eq!(Frames::for_range(5, 0, 0), None);
        assert_eq!(Frames::for_range(5, 4, 2), None);
        assert_eq!(Frames::for_range(5, u64::MAX, 2), None);
    }

    proptest! {
        #[test]
        fn a_length_is_found_again(content in 0..=i64::MAX.cast_unsigned()) {
            prop_assert_eq!(content_bytes(stored_bytes(content)), Some(content));
        }

        /// The wanted bytes of the frames are those of the range, and the frames are those of the stored range.
        #[test]
        fn a_range_is_mapped_to_its_frames(content in 1_u64..500_000, first in 0_u64..500_000, length in 1_u64..500_000) {
            let first = first % content;
            let length = length.min(content - first);
            let segments = Frames::for_range(content, first, length).unwrap();
            let (stored_first, stored_length) = segments.stored();
            prop_assert!(stored_first + stored_length <= stored_bytes(content));
            let (mut at, mut wanted, mut stored) = (segments.first_number(), 0, 0);
            while let Some(segment) = segments.segment(at) {
                if wanted == 0 {
                    prop_assert_eq!(at * FRAME_BYTES + segment.wanted.start as u64, first);
                } else {
                    prop_assert_eq!(segment.wanted.start, 0);
                }
                prop_assert!(!segment.wanted.is_empty());
                prop_assert_eq!(segment.is_last, at == (content - 1) / FRAME_BYTES);
                wanted += segment.wanted.len() as u64;
                stored += segment.length_bytes as u64 + TAG_BYTES;
                at += 1;
            }
            prop_assert_eq!((wanted, stored), (length, stored_length));
            prop_assert_eq!(stored_first, segments.first_number() * (FRAME_BYTES + TAG_BYTES));
        }
    }
}
