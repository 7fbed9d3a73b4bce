//! A file that holds one small record twice. It never grows, so it can be written on a full disk.
//!
//! Each half is a *slot*. A new record goes to one slot, and after a sync to the other. So neither a torn write nor one damaged
//! block loses the record.
//!
//! | bytes | content of a slot                                      |
//! |-------|--------------------------------------------------------|
//! | 4     | the CRC-32C of the next three fields                   |
//! | 8     | a counter, which rises with each record                |
//! | 4     | the length of the record                               |
//! | …     | the record, as JSON                                    |
//!
//! Numbers are big-endian.

use alloc::vec::Vec;

use crc_fast::crc32_iscsi;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// This is enough for a ballot with some 1,500 disks.
const SLOT_BYTES: usize = 64 << 10;

/// The length of the file.
pub const SLOT_FILE_BYTES: usize = 2 * SLOT_BYTES;

/// What the writer must remember about the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SlotFile {
    counter: u64,
    /// The slot that is known to be valid, and so is overwritten last.
    valid_slot: usize,
}

/// The bytes of a record, and where to write them. Sync the file after each offset.
#[derive(Debug, Clone)]
pub struct SlotWrite {
    pub bytes: Vec<u8>,
    pub offsets: [u64; 2],
}

impl SlotFile {
    /// Returns the newest valid record in the content of the file, if there is one.
    #[must_use]
    pub fn read<T: DeserializeOwned>(content: &[u8]) -> Option<(Self, T)> {
        let slots = content.chunks(SLOT_BYTES).take(2).enumerate();
        let valid = slots.filter_map(|(valid_slot, slot)| {
            let (counter, record) = read_slot(slot)?;
            Some((Self { counter, valid_slot }, serde_json::from_slice(record).ok()?))
        });
        valid.max_by_key(|(file, _)| file.counter)
    }

    /// Prepares the next record. Returns `None` if it is too long. If a write fails, read the file again before the next one.
    pub fn write(&mut self, record: &impl Serialize) -> Option<SlotWrite> {
        let json = serde_json::to_vec(record).ok()?;
        self.counter += 1;
        let checked = [&self.counter.to_be_bytes()[..], &u32::try_from(json.len()).ok()?.to_be_bytes(), &json].concat();
        let bytes = [&crc32_iscsi(&checked).to_be_bytes()[..], &checked].concat();
        let offsets = [1 - self.valid_slot, self.valid_slot].map(|slot| (slot * SLOT_BYTES) as u64);
        (bytes.len() <= SLOT_BYTES).then_some(SlotWrite { bytes, offsets })
    }
}

/// The counter and the record.
fn read_slot(slot: &[u8]) -> Option<(u64, &[u8])> {
    let (checksum, checked) = slot.split_first_chunk()?;
    let (counter, rest) = checked.split_first_chunk()?;
    let (length, rest) = rest.split_first_chunk()?;
    let record = rest.get(..usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
    let checked = &checked[..counter.len() + length.len() + record.len()];
    (crc32_iscsi(checked) == u32::from_be_bytes(*checksum)).then_some((u64::from_be_bytes(*counter), record))
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Each attempt writes so many bytes before the power fails.
        #[test]
        fn torn_writes_leave_the_last_record_that_was_read_or_a_later_one(attempts in prop::collection::vec(0..50_usize, 1..8)) {
            let mut content = vec![0; SLOT_FILE_BYTES];
            let mut known = None;
            for (record, mut left) in (100_u32..).zip(attempts) {
                let mut file = SlotFile::read::<u32>(&content).map(|(file, _)| file).unwrap_or_default();
                let SlotWrite { bytes, offsets } = file.write(&record).unwrap();
                if left >= bytes.len() {
                    known = Some(record);
                }
                for offset in offsets {
                    let written = left.min(bytes.len());
                    content[usize::try_from(offset).unwrap()..][..written].copy_from_slice(&bytes[..written]);
                    left -= written;
                }
                let found = SlotFile::read::<u32>(&content).map(|(_, record)| record);
                prop_assert!(found >= known);
                known = found;
            }
        }

        #[test]
        fn no_content_makes_the_reader_panic(content in prop::collection::vec(any::<u8>(), 0..40)) {
            prop_assert_eq!(SlotFile::read::<u32>(&content), None);
        }
    }
}
