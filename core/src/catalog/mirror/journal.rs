//! Reads a copy's journal as SQLite would (<https://sqlite.org/fileformat.html>, "The Write-Ahead Log"), and finds the damage that
//! SQLite would not report: it takes a bad frame for the end of the journal, and a bad header for an empty journal.

use serde::{Deserialize, Serialize};

/// The length of the journal's header.
pub const JOURNAL_HEADER_BYTES: usize = 32;

const FRAME_HEADER_BYTES: usize = 24;

/// The length of a frame, which is a header and one page of 4 KiB.
pub const FRAME_BYTES: usize = FRAME_HEADER_BYTES + 4096;

/// A power failure can tear a write at any multiple of this.
const SECTOR_BYTES: u64 = 512;

/// A journal begins with one of these numbers, which gives the byte order of its checksums.
const MAGIC_LITTLE_ENDIAN: u32 = 0x377f_0682;
const MAGIC_BIG_ENDIAN: u32 = 0x377f_0683;

/// Ties a journal to its database file. It is stored beside them as JSON, so its field names must not change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// Rises whenever the journal restarts. The database file has all commits of earlier generations.
    pub generation: u64,
    /// The random bytes that mark the frames of this generation, once the journal's header is durable. Without them, whatever is
    /// in the journal is outdated.
    pub salts: Option<[u8; 8]>,
    /// Whether the copy has ever been complete.
    pub is_filled: bool,
    /// Whether a check has found damage that no other member could repair.
    pub is_damaged: bool,
}

/// The salts in a journal's header.
#[must_use]
pub fn salts_in(header: &[u8; JOURNAL_HEADER_BYTES]) -> [u8; 8] {
    core::array::from_fn(|at| header[16 + at])
}

/// What a journal holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JournalScan {
    /// The frames up to the last commit that SQLite would recover.
    pub valid_frames: u64,
    /// How many frames are known to have been synced. A transaction begins only after the one before it was synced, so a power
    /// failure can tear only the last one. If this exceeds the valid frames, the journal is damaged.
    pub synced_frames: u64,
    /// Whether the header is missing or damaged, although it had been synced.
    pub has_lost_header: bool,
}

impl JournalScan {
    /// The length of the part that SQLite would recover.
    #[must_use]
    pub const fn valid_bytes(&self) -> u64 {
        match self.valid_frames {
            0 => 0,
            frames => JOURNAL_HEADER_BYTES as u64 + frames * FRAME_BYTES as u64,
        }
    }
}

/// Takes the frames of a journal in their order.
#[derive(Debug, Clone)]
pub struct JournalScanner {
    salts: [u8; 8],
    is_big_endian: bool,
    /// The checksum that the last frame stores, or the header.
    stored_sum: [u8; 8],
    /// False after the first bad frame.
    is_valid: bool,
    frames: u64,
    follows_commit: bool,
    scan: JournalScan,
}

impl JournalScanner {
    /// `salts` are those of the copy's [`Position`]. Pass zeros for what the file lacks of its header.
    #[must_use]
    pub fn new(salts: [u8; 8], header: &[u8; JOURNAL_HEADER_BYTES]) -> Self {
        let checksum = Checksum::of_header(header).filter(|_| salts_in(header) == salts);
        Self {
            salts,
            is_big_endian: checksum.is_some_and(|sum| sum.is_big_endian),
            stored_sum: core::array::from_fn(|at| header[24 + at]),
            is_valid: checksum.is_some(),
            frames: 0,
            follows_commit: false,
            scan: JournalScan { has_lost_header: checksum.is_none(), ..JournalScan::default() },
        }
    }

    pub fn add(&mut self, frame: &[u8; FRAME_BYTES]) {
        let is_of_generation = frame[8..16] == self.salts;
        let sum =
            Checksum::resume(self.is_big_endian, self.stored_sum).with(&frame[..8]).with(&frame[FRAME_HEADER_BYTES..]);
        // What is left of an abandoned transaction has the right salts too, but was not written after the frame before it.
        let continues_previous = is_of_generation && sum.is_stored_in(&frame[16..24]);
        if continues_previous && self.follows_commit {
            self.scan.synced_frames = self.frames;
        }
        // If a sector ends before the salts, a torn write can leave the commit mark of an earlier generation.
        let salts_at = JOURNAL_HEADER_BYTES as u64 + self.frames * FRAME_BYTES as u64 + 8;
        let is_mark_certain = continues_previous || !salts_at.is_multiple_of(SECTOR_BYTES);
        self.follows_commit = is_of_generation && is_mark_certain && frame[4..8] != [0; 4];
        self.stored_sum = core::array::from_fn(|at| frame[16 + at]);
        self.is_valid &= continues_previous;
        self.frames += 1;
        if self.is_valid && self.follows_commit {
            self.scan.valid_frames = self.frames;
        }
    }

    #[must_use]
    pub const fn finish(self) -> JournalScan {
        self.scan
    }
}

/// SQLite's running checksum over the header and all frames.
#[derive(Debug, Clone, Copy)]
struct Checksum {
    is_big_endian: bool,
    first: u32,
    second: u32,
}

impl Checksum {
    /// `None` if the header is not valid.
    fn of_header(header: &[u8; JOURNAL_HEADER_BYTES]) -> Option<Self> {
        let is_big_endian = match u32::from_be_bytes(*header.first_chunk()?) {
            MAGIC_BIG_ENDIAN => true,
            MAGIC_LITTLE_ENDIAN => false,
            _ => return None,
        };
        let sum = Self { is_big_endian, first: 0, second: 0 }.with(&header[..24]);
        sum.is_stored_in(&header[24..]).then_some(sum)
    }

    fn resume(is_big_endian: bool, stored: [u8; 8]) -> Self {
        let word = |start: usize| u32::from_be_bytes(core::array::from_fn(|at| stored[start + at]));
        Self { is_big_endian, first: word(0), second: word(4) }
    }

    fn with(mut self, bytes: &[u8]) -> Self {
        let word = if self.is_big_endian { u32::from_be_bytes } else { u32::from_le_bytes };
        let (words, _) = bytes.as_chunks::<4>();
        for [one, other] in words.as_chunks::<2>().0 {
            self.first = self.first.wrapping_add(word(*one)).wrapping_add(self.second);
            self.second = self.second.wrapping_add(word(*other)).wrapping_add(self.first);
        }
        self
    }

    fn is_stored_in(self, bytes: &[u8]) -> bool {
        [self.first.to_be_bytes(), self.second.to_be_bytes()].as_flattened() == bytes
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    const SALTS: [u8; 8] = [1, 2, 3, 4, 5, 6, 7, 8];

    /// A journal whose transactions have these numbers of frames. The runtime's tests read journals that SQLite has written.
    fn journal(transactions: &[u64]) -> Vec<u8> {
        let stored = |sum: Checksum| [sum.first.to_be_bytes(), sum.second.to_be_bytes()].concat();
        let mut bytes = [&MAGIC_LITTLE_ENDIAN.to_be_bytes()[..], &[0; 12], &SALTS].concat();
        let mut sum = Checksum { is_big_endian: false, first: 0, second: 0 }.with(&bytes);
        bytes.extend(stored(sum));
        for frames in transactions {
            for frame in 1..=*frames {
                let start = [0, 0, 0, 9, 0, 0, 0, u8::from(frame == *frames)];
                sum = sum.with(&start).with(&[7; 4096]);
                bytes.extend([&start[..], &SALTS, &stored(sum), &[7; 4096]].concat());
            }
        }
        bytes
    }

    fn scan(bytes: &[u8]) -> JournalScan {
        let (header, frames) = bytes.split_first_chunk().unwrap();
        let mut scanner = JournalScanner::new(SALTS, header);
        frames.as_chunks().0.iter().for_each(|frame| scanner.add(frame));
        scanner.finish()
    }

    #[test]
    fn a_torn_commit_before_the_rest_of_an_abandoned_transaction_is_no_damage() {
        let mut bytes = journal(&[1, 5]);
        let shorter = journal(&[1, 2]);
        bytes[..shorter.len()].copy_from_slice(&shorter);
        bytes[JOURNAL_HEADER_BYTES + FRAME_BYTES + 100] ^= 1;
        assert_eq!(scan(&bytes), JournalScan { valid_frames: 1, synced_frames: 0, has_lost_header: false });
    }

    #[test]
    fn an_old_commit_mark_in_a_torn_frame_is_no_damage() {
        let mut bytes = journal(&[1, 50]);
        let mark_ends_at = JOURNAL_HEADER_BYTES + 41 * FRAME_BYTES + 8;
        assert!(mark_ends_at.is_multiple_of(512));
        bytes[mark_ends_at - 1] = 1;
        assert_eq!(scan(&bytes), JournalScan { valid_frames: 1, synced_frames: 1, has_lost_header: false });
    }

    proptest! {
        #[test]
        fn a_bad_page_is_damage_unless_it_is_in_the_last_transaction(
            transactions in prop::collection::vec(1..3_u64, 1..4),
            bad: prop::sample::Index,
        ) {
            let mut bytes = journal(&transactions);
            let frames: u64 = transactions.iter().sum();
            prop_assert_eq!(scan(&bytes).valid_bytes(), bytes.len() as u64);

            let bad = bad.index(usize::try_from(frames).unwrap());
            bytes[JOURNAL_HEADER_BYTES + bad * FRAME_BYTES + 100] ^= 1;
            let found = scan(&bytes);
            prop_assert!(found.valid_frames <= bad as u64);
            let is_in_last = bad as u64 >= frames - transactions.last().unwrap();
            prop_assert_eq!(found.synced_frames > found.valid_frames, !is_in_last);
        }

        #[test]
        fn any_flipped_bit_in_the_header_is_noticed(bit in 0..8 * JOURNAL_HEADER_BYTES) {
            let mut bytes = journal(&[1]);
            bytes[bit / 8] ^= 1 << (bit % 8);
            prop_assert_eq!(scan(&bytes), JournalScan { has_lost_header: true, ..JournalScan::default() });
        }
    }
}
