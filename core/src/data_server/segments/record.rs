//! The bytes of a segment: records, one behind the other, and perhaps zeros at the end. Numbers are little-endian.
//!
//! ```text
//! head     48 bytes:
//!              F5 4C 64 | kind 1 | length of the record 4 | blob 16 | tombstone 4 |
//!              time of writing, milliseconds since 1970 8 | CRC-32C of the payload 4 | checksum of the head 8
//!          kind 1: the blob is there; a label and a payload follow
//!          kind 2: only a tombstone
//!          kind 3: a label follows. The tombstone and the CRC are instead the segment and the offset of its record
//! label    20 bytes: version number 8 | its time of writing 8 | CRC-32C of these 16 bytes 4
//! payload  the driver's bytes
//! ```
//!
//! The tombstone is the number of a segment, or 0. Earlier records of the blob up to that segment are dead.
//!
//! The checksum of the head is the SipHash-1-3 of its first 40 bytes. The key is the salt of the segment and the offset
//! of the record. So a reader can search for the next record from any offset. A record inside a client's body never
//! passes, even if that body is a copy of this very segment.
//!
//! The label is known only later. It is zeros at first, and then written in place. A torn label does not damage the blob,
//! but its version is unknown. A *long* record, of more than 68 KiB, gets a record of kind 3 instead.
//!
//! Folders of format 4 have no kind 3, and no record of more than 128 KiB.

use alloc::vec::Vec;

use crc_fast::{CrcAlgorithm, Digest};
use siphasher::sip::SipHasher13;

use super::files::{SegmentId, size};
use crate::base::time::WallTime;
use crate::object::{BlobId, Version, VersionLabel};

/// The longest payload of a packed blob, in bytes.
pub const MAX_PAYLOAD_BYTES: usize = (288 << 10) - PAYLOAD_AT;

/// Longer records are written past the cache. A body of 64 KiB stays below this with its usual metadata.
pub(super) const SHORT_BYTES: u64 = 68 << 10;

pub(super) const HEAD_BYTES: usize = 48;
pub(super) const PAYLOAD_AT: usize = HEAD_BYTES + LABEL_BYTES;
const CHECKED_BYTES: usize = 40;
const LABEL_BYTES: usize = 20;
const MAGIC: [u8; 3] = [0xf5, b'L', b'd'];
const BLOB: u8 = 1;
const TOMBSTONE: u8 = 2;
const LABEL: u8 = 3;

/// What a segment holds of a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stored<'a> {
    /// The bytes that were put. They are the end of the record.
    pub payload: &'a [u8],
    /// Which version the blob has become, if that was recorded.
    pub label: Option<VersionLabel>,
    /// Whether a label was written, but is torn or corrupt.
    pub has_damaged_label: bool,
    pub(super) written: WallTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Record<'a> {
    pub(super) blob: BlobId,
    /// The segment of the record that this one replaces or deletes.
    pub(super) tombstone: Option<u32>,
    pub(super) stored: Option<Stored<'a>>,
    /// The first parts of a payload that is yet to be written. `stored` has the last part.
    pub(super) lead: &'a [&'a [u8]],
    /// A record with this has nothing else.
    pub(super) late_label: Option<LateLabel>,
}

/// The label of an earlier record, and the place of that one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LateLabel {
    pub(super) segment: u32,
    pub(super) offset: u64,
    pub(super) label: VersionLabel,
}

/// A head that matches its checksum.
pub(super) struct Head {
    kind: u8,
    pub(super) length: usize,
    pub(super) blob: BlobId,
    tombstone: u32,
    pub(super) written: WallTime,
    crc: u32,
}

impl Head {
    pub(super) const fn has_payload(&self) -> bool {
        self.kind == BLOB
    }

    pub(super) fn decode(segment: SegmentId, offset: u64, bytes: &[u8]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(&MAGIC)?;
        let head = Self {
            kind: u8::from_le_bytes(take(&mut rest)?),
            length: size(u32::from_le_bytes(take(&mut rest)?).into()),
            blob: BlobId::from_bytes(take(&mut rest)?),
            tombstone: u32::from_le_bytes(take(&mut rest)?),
            written: WallTime::from_millis(u64::from_le_bytes(take(&mut rest)?)),
            crc: u32::from_le_bytes(take(&mut rest)?),
        };
        (take(&mut rest)? == head_checksum(segment, offset, &bytes[..CHECKED_BYTES])).then_some(head)
    }
}

impl<'a> Record<'a> {
    /// A record that says nothing yet.
    pub(super) const fn empty(blob: BlobId) -> Self {
        Self { blob, tombstone: None, stored: None, lead: &[], late_label: None }
    }

    pub(super) fn length(&self) -> u64 {
        (self.head_bytes() + self.payload().map(<[u8]>::len).sum::<usize>()) as u64
    }

    /// The length of all that comes before the payload.
    pub(super) const fn head_bytes(&self) -> usize {
        if self.stored.is_some() || self.late_label.is_some() { PAYLOAD_AT } else { HEAD_BYTES }
    }

    pub(super) fn payload(&self) -> impl Iterator<Item = &'a [u8]> {
        self.lead.iter().copied().chain(self.stored.map(|stored| stored.payload))
    }

    /// Appends all but the payload to `bytes`. The record is valid only at this offset of this segment.
    pub(super) fn encode_head(&self, segment: SegmentId, offset: u64, bytes: &mut Vec<u8>) {
        let (kind, crc_or_offset, label) = match (self.stored, self.late_label) {
            (Some(stored), _) if self.lead.is_empty() => (BLOB, crc(stored.payload).into(), stored.label),
            (Some(stored), _) => {
                let mut digest = Digest::new(CrcAlgorithm::Crc32Iscsi);
                self.payload().for_each(|part| digest.update(part));
                (BLOB, digest.finalize(), stored.label)
            }
            (None, Some(late)) => (LABEL, late.offset, Some(late.label)),
            (None, None) => (TOMBSTONE, 0, None),
        };
        let start = bytes.len();
        bytes.extend(MAGIC);
        bytes.push(kind);
        bytes.extend(&self.length().to_le_bytes()[..4]);
        bytes.extend(self.blob.to_bytes());
        bytes.extend(self.named_segment().unwrap_or(0).to_le_bytes());
        bytes.extend(self.stored.map_or(0, |stored| stored.written.as_millis()).to_le_bytes());
        bytes.extend(&u64::to_le_bytes(crc_or_offset)[..4]);
        bytes.extend(head_checksum(segment, offset, &bytes[start..]));
        if kind != TOMBSTONE {
            // Compaction keeps the sign of a damaged label, because it shows that the blob was committed.
            let filler = if self.stored.is_some_and(|stored| stored.has_damaged_label) { 0xff } else { 0 };
            bytes.extend(label.map_or([filler; LABEL_BYTES], encode_label));
        }
    }

    /// The segment of the record that this one kills or labels.
    pub(super) fn named_segment(&self) -> Option<u32> {
        self.late_label.map(|late| late.segment).or(self.tombstone)
    }

    /// Decodes the record at the start of `bytes`, if there is a whole one.
    pub(super) fn decode(segment: SegmentId, offset: u64, bytes: &'a [u8]) -> Option<Self> {
        let head = Head::decode(segment, offset, bytes)?;
        let stored = match head.kind {
            BLOB => {
                let payload = bytes.get(PAYLOAD_AT..head.length).filter(|payload| crc(payload) == head.crc)?;
                let label = label_of(bytes);
                let has_damaged_label = label.is_none() && VersionLabel::has_remains_in(&bytes[HEAD_BYTES..PAYLOAD_AT]);
                Some(Stored { payload, label, has_damaged_label, written: head.written })
            }
            TOMBSTONE => None,
            LABEL => {
                let late = LateLabel { segment: head.tombstone, offset: head.crc.into(), label: label_of(bytes)? };
                return Some(Self { late_label: Some(late), ..Self::empty(head.blob) });
            }
            _ => return None,
        };
        Some(Self { tombstone: Some(head.tombstone).filter(|number| *number > 0), stored, ..Self::empty(head.blob) })
    }
}

/// The whole records in `bytes`, with their offsets. `bytes` is the part of the segment that begins at `from`.
pub(super) fn scan(segment: SegmentId, from: u64, bytes: &[u8]) -> impl Iterator<Item = (u64, Record<'_>)> {
    let mut at = 0;
    core::iter::from_fn(move || {
        loop {
            at += bytes[at..].iter().position(|byte| *byte == MAGIC[0])?;
            let offset = from + at as u64;
            if let Some(record) = Record::decode(segment, offset, &bytes[at..]) {
                at += size(record.length());
                return Some((offset, record));
            }
            at += 1;
        }
    })
}

pub(super) fn encode_label(label: VersionLabel) -> [u8; LABEL_BYTES] {
    let mut bytes = [0; LABEL_BYTES];
    bytes[..8].copy_from_slice(&label.version.number().to_le_bytes());
    bytes[8..16].copy_from_slice(&label.written.as_millis().to_le_bytes());
    let crc = crc(&bytes[..16]);
    bytes[16..].copy_from_slice(&crc.to_le_bytes());
    bytes
}

/// The label of the record that begins with these bytes.
pub(super) fn label_of(record: &[u8]) -> Option<VersionLabel> {
    let bytes = record.get(HEAD_BYTES..PAYLOAD_AT)?;
    let mut rest = bytes;
    let version = Version::new(u64::from_le_bytes(take(&mut rest)?))?;
    let label = VersionLabel { version, written: WallTime::from_millis(u64::from_le_bytes(take(&mut rest)?)) };
    (encode_label(label) == bytes).then_some(label)
}

fn head_checksum(segment: SegmentId, offset: u64, checked: &[u8]) -> [u8; 8] {
    SipHasher13::new_with_keys(segment.salt, offset).hash(checked).to_le_bytes()
}

#[expect(clippy::cast_possible_truncation, reason = "this CRC has 32 bits")]
pub(super) fn crc(bytes: &[u8]) -> u32 {
    crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, bytes) as u32
}

pub(super) fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, rest) = bytes.split_first_chunk::<N>()?;
    *bytes = rest;
    Some(*taken)
}
