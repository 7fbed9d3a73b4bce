//! A sorted map from blob ids to a few numbers, in a few bytes an entry.
//!
//! An uploader counts its ids up, and its blobs arrive nearly in that order. So an entry differs little from the one
//! before it, and only the differences are kept, as LEB128 numbers:
//!
//! ```text
//! id | position, from the end of the previous record | twice the length, plus 1 with a label | time
//! ```
//!
//! If the label is in a record of its own, bit 20 of the third is set, and two more follow: the version, and its time from
//! that of the entry. All but the id are signed (zigzag). The entries are divided into chunks, and each operation reads one.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::base::time::WallTime;
use crate::object::{BlobId, Version, VersionLabel};

/// This bit of `length_and_label` is above twice the length of any record.
const HAS_LATE_LABEL: u64 = 1 << 20;

/// A longer chunk is split. Each costs about 90 bytes beside its entries.
const CHUNK_BYTES: usize = if cfg!(test) { 160 } else { 768 };

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) id: u128,
    /// The number of the segment in the upper half, and the offset in the lower one.
    pub(super) position: u64,
    pub(super) length_and_label: u64,
    pub(super) written_ms: u64,
    /// The version, and its time less `written_ms`. Zeros without [`HAS_LATE_LABEL`].
    pub(super) late: [u64; 2],
}

#[derive(Debug, Default)]
pub(super) struct Table {
    /// No id in a chunk is below its key, or reaches the next key.
    chunks: BTreeMap<u128, Box<[u8]>>,
    entries: u64,
    bytes: usize,
}

/// Decodes entries. It ends at the first one that is not whole.
pub(super) struct Entries<'a> {
    rest: &'a [u8],
    last: Entry,
}

pub(super) const fn id_of(blob: BlobId) -> u128 {
    u128::from_be_bytes(blob.to_bytes())
}

impl Entry {
    fn only(id: u128) -> Self {
        Self { id, ..Self::default() }
    }

    pub(super) const fn blob(&self) -> BlobId {
        BlobId::from_bytes(self.id.to_be_bytes())
    }

    pub(super) const fn segment(&self) -> u32 {
        (self.position >> 32) as u32
    }

    pub(super) const fn offset(&self) -> u64 {
        self.position & 0xffff_ffff
    }

    pub(super) const fn length(&self) -> u64 {
        (self.length_and_label & !HAS_LATE_LABEL) >> 1
    }

    pub(super) const fn is_labeled(&self) -> bool {
        self.length_and_label & 1 == 1
    }

    pub(super) fn late_label(&self) -> Option<VersionLabel> {
        let written = WallTime::from_millis(self.written_ms.wrapping_add(self.late[1]));
        Some(VersionLabel { version: Version::new(self.late[0])?, written })
    }

    pub(super) fn with_late_label(self, label: VersionLabel) -> Self {
        let late = [label.version.number(), label.written.as_millis().wrapping_sub(self.written_ms)];
        Self { length_and_label: self.length_and_label | HAS_LATE_LABEL | 1, late, ..self }
    }

    pub(super) const fn is_at(&self, segment: u32, offset: u64) -> bool {
        self.segment() == segment && self.offset() == offset
    }

    fn encode(&self, last: &Self, bytes: &mut Vec<u8>) {
        push_number(bytes, self.id - last.id);
        let differences = [
            self.position.wrapping_sub(last.position.wrapping_add(last.length())),
            self.length_and_label.wrapping_sub(last.length_and_label),
            self.written_ms.wrapping_sub(last.written_ms),
            self.late[0],
            self.late[1],
        ];
        for difference in &differences[..if self.length_and_label & HAS_LATE_LABEL == 0 { 3 } else { 5 }] {
            push_number(bytes, (difference << 1 ^ (difference >> 63).wrapping_neg()).into());
        }
    }
}

/// Encodes ascending entries whose ids are at least `key`.
pub(super) fn encode(key: u128, entries: &[Entry]) -> Vec<u8> {
    let (mut bytes, mut last) = (Vec::with_capacity(8 * entries.len()), &Entry::only(key));
    for entry in entries {
        entry.encode(last, &mut bytes);
        last = entry;
    }
    bytes
}

pub(super) fn decode(key: u128, bytes: &[u8]) -> Entries<'_> {
    Entries { rest: bytes, last: Entry::only(key) }
}

fn push_number(bytes: &mut Vec<u8>, mut number: u128) {
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
}

impl Entries<'_> {
    #[inline(always)]
    fn number(&mut self) -> Option<u128> {
        let low = |byte: u8| u32::from(byte & 0x7f);
        let (number, rest) = match *self.rest {
            [a @ ..0x80, ref rest @ ..] => (low(a).into(), rest),
            [a, b @ ..0x80, ref rest @ ..] => ((low(a) | low(b) << 7).into(), rest),
            [a, b, c @ ..0x80, ref rest @ ..] => ((low(a) | low(b) << 7 | low(c) << 14).into(), rest),
            _ => {
                let (digits, rest) = self.rest.split_at(self.rest.iter().position(|byte| *byte < 0x80)? + 1);
                (digits.iter().rfold(0, |number, byte| number << 7 | u128::from(low(*byte))), rest)
            }
        };
        self.rest = rest;
        Some(number)
    }

    #[inline(always)]
    fn added_to(&mut self, base: u64) -> Option<u64> {
        let zigzag = u64::try_from(self.number()?).ok()?;
        Some(base.wrapping_add(zigzag >> 1 ^ (zigzag & 1).wrapping_neg()))
    }
}

impl Iterator for Entries<'_> {
    type Item = Entry;

    #[inline(always)]
    fn next(&mut self) -> Option<Entry> {
        let last = self.last;
        self.last = Entry {
            id: last.id.checked_add(self.number()?)?,
            position: self.added_to(last.position.wrapping_add(last.length()))?,
            length_and_label: self.added_to(last.length_and_label)?,
            written_ms: self.added_to(last.written_ms)?,
            late: [0; 2],
        };
        if self.last.length_and_label & HAS_LATE_LABEL != 0 {
            self.last.late = [self.added_to(0)?, self.added_to(0)?];
        }
        Some(self.last)
    }
}

impl Table {
    pub(super) const fn entries(&self) -> u64 {
        self.entries
    }

    /// The length of all encoded entries.
    pub(super) const fn bytes(&self) -> u64 {
        self.bytes as u64
    }

    pub(super) fn get(&self, id: u128) -> Option<Entry> {
        let (key, chunk) = self.chunks.range(..=id).next_back()?;
        decode(*key, chunk).find(|entry| entry.id >= id).filter(|entry| entry.id == id)
    }

    /// The entries behind this id, or all of them, in order.
    pub(super) fn after(&self, id: Option<u128>) -> impl Iterator<Item = Entry> {
        let first = self.chunks.range(..=id.unwrap_or(0)).next_back().map_or(0, |(key, _)| *key);
        let entries = self.chunks.range(first..).flat_map(|(key, chunk)| decode(*key, chunk));
        entries.skip_while(move |entry| Some(entry.id) <= id)
    }

    /// Returns the entry that it replaces.
    pub(super) fn insert(&mut self, entry: Entry) -> Option<Entry> {
        self.update(entry.id, |_| Some(entry))
    }

    /// Adds ascending entries whose ids are above all that the table ever had.
    pub(super) fn extend(&mut self, entries: &[Entry]) {
        self.entries += entries.len() as u64;
        entries.chunks(CHUNK_BYTES / 8).for_each(|entries| self.add_chunk(entries[0].id, entries));
    }

    /// Replaces the entry of this id by what `change` makes of it. Returns the old one.
    pub(super) fn update(&mut self, id: u128, change: impl FnOnce(Option<Entry>) -> Option<Entry>) -> Option<Entry> {
        let Some((&key, chunk)) = self.chunks.range_mut(..=id).next_back() else {
            self.add_chunk(0, &[change(None)?]);
            self.entries += 1;
            return None;
        };
        let mut entries = decode(key, chunk);
        let (mut last, kept_bytes, found) = loop {
            let (last, at) = (entries.last, chunk.len() - entries.rest.len());
            match entries.next() {
                Some(entry) if entry.id < id => {}
                found => break (last, at, found),
            }
        };
        let old = found.filter(|entry| entry.id == id);
        let (new, next) = (change(old), if old.is_some() { entries.next() } else { found });
        if new == old {
            return old;
        }
        // Only the next entry depends on the one that changes.
        let mut middle = Vec::with_capacity(64);
        for entry in new.into_iter().chain(next) {
            entry.encode(&last, &mut middle);
            last = entry;
        }
        let changed = [&chunk[..kept_bytes], &middle, entries.rest].concat();
        let length = changed.len();
        self.bytes = self.bytes + length - chunk.len();
        self.entries = self.entries + u64::from(new.is_some()) - u64::from(old.is_some());
        *chunk = changed.into();
        if length > CHUNK_BYTES {
            self.split(key);
        } else if new.is_none() && length < CHUNK_BYTES / 8 {
            self.dissolve(key);
        }
        old
    }

    fn split(&mut self, key: u128) {
        let entries = self.take_chunk(key);
        // Most ids arrive in order, so the first part seldom grows again.
        let (first, second) = entries.split_at(entries.len() * 3 / 4);
        self.add_chunk(key, first);
        self.add_chunk(second[0].id, second);
    }

    /// Moves the entries of a chunk to the one before it.
    fn dissolve(&mut self, key: u128) {
        for entry in self.take_chunk(key) {
            self.entries -= 1;
            self.insert(entry);
        }
    }

    fn take_chunk(&mut self, key: u128) -> Vec<Entry> {
        let chunk = self.chunks.remove(&key).unwrap_or_default();
        self.bytes -= chunk.len();
        decode(key, &chunk).collect()
    }

    fn add_chunk(&mut self, key: u128, entries: &[Entry]) {
        // A copy, because shrinking the buffer would leave a gap in the heap.
        let chunk: Box<[u8]> = encode(key, entries).as_slice().into();
        self.bytes += chunk.len();
        assert!(self.chunks.insert(key, chunk).is_none(), "two chunks have the same key");
    }
}

/// A sorted set of blob ids, in about five bytes each.
#[derive(Debug, Default)]
pub struct BlobSet(Table);

impl BlobSet {
    /// Adds a blob, unless it is there.
    pub fn insert(&mut self, blob: BlobId) {
        self.0.insert(Entry::only(id_of(blob)));
    }

    /// Removes a blob, if it is there.
    pub fn remove(&mut self, blob: BlobId) {
        self.0.update(id_of(blob), |_| None);
    }

    /// Whether the blob is there.
    #[must_use]
    pub fn contains(&self, blob: BlobId) -> bool {
        self.0.get(id_of(blob)).is_some()
    }

    /// The blobs behind this one, or all of them, in order.
    pub fn after(&self, blob: Option<BlobId>) -> impl Iterator<Item = BlobId> {
        self.0.after(blob.map(id_of)).map(|entry| entry.blob())
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn it_is_a_sorted_map(steps in vec((0_u128..60, any::<bool>(), any::<Option<[u64; 3]>>(), 0..64), 0..400)) {
            let (mut table, mut model) = (Table::default(), BTreeMap::new());
            for (id, is_high, numbers, shift) in steps {
                let id = if is_high { u128::MAX - id } else { id };
                let numbers = numbers.map(|numbers| numbers.map(|number| number >> shift));
                let new = numbers.map(|[position, length_and_label, written_ms]| {
                    let late = if length_and_label & HAS_LATE_LABEL == 0 { [0; 2] } else { [written_ms, position] };
                    Entry { id, position, length_and_label, written_ms, late }
                });
                let old = match new {
                    Some(entry) => model.insert(id, entry),
                    None => model.remove(&id),
                };
                prop_assert_eq!(table.update(id, |_| new), old);
                prop_assert_eq!((table.get(id), table.entries()), (new, model.len() as u64));
                prop_assert!(table.after(Some(id)).eq(model.values().copied().filter(|entry| entry.id > id)));
            }
            prop_assert!(table.after(None).eq(model.values().copied()));
            for id in model.into_keys() {
                table.update(id, |_| None);
            }
            prop_assert_eq!((table.bytes(), table.chunks.len()), (0, 0));
        }
    }
}
