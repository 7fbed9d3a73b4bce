//! The bytes of a segment: records, one behind the other, and perhaps zeros at the end. Numbers are little-endian.
//!
//! ```text
//! head     48 bytes:
//!              F5 4C 64 | kind 1 | length of the record 4 | blob 16 | tombstone 4 |
//!              time of writing, milliseconds since 1970 8 | CRC-32C of the payload 4 | checksum of the head 8
//!          kind 1: the blob is there; a label and a payload follow
//!          kind 2: only a tombstone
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
//! The label is known only later. It is zeros at first, and then written in place. A torn label is no damage: the version
//! is unknown until it is written again.

use alloc::vec::Vec;

use crc_fast::CrcAlgorithm;
use siphasher::sip::SipHasher13;

use super::files::{SegmentId, size};
use crate::base::time::WallTime;
use crate::object::{BlobId, Version, VersionLabel};

/// The longest payload of a packed blob, in bytes.
pub const MAX_PAYLOAD_BYTES: usize = (128 << 10) - PAYLOAD_AT;

pub(super) const HEAD_BYTES: usize = 48;
pub(super) const PAYLOAD_AT: usize = HEAD_BYTES + LABEL_BYTES;
const CHECKED_BYTES: usize = 40;
const LABEL_BYTES: usize = 20;
const MAGIC: [u8; 3] = [0xf5, b'L', b'd'];
const BLOB: u8 = 1;
const TOMBSTONE: u8 = 2;

/// What a segment holds of a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stored<'a> {
    /// The bytes that were put. They are the end of the record.
    pub payload: &'a [u8],
    /// Which version the blob has become, if that was recorded.
    pub label: Option<VersionLabel>,
    pub(super) written: WallTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Record<'a> {
    pub(super) blob: BlobId,
    /// The segment of the record that this one replaces or deletes.
    pub(super) tombstone: Option<u32>,
    pub(super) stored: Option<Stored<'a>>,
}

/// A head that matches its checksum.
pub(super) struct Head {
    kind: u8,
    length: usize,
    pub(super) blob: BlobId,
    tombstone: u32,
    written: WallTime,
    crc: u32,
}

impl Head {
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
    pub(super) fn length(&self) -> u64 {
        self.stored.map_or(HEAD_BYTES, |stored| PAYLOAD_AT + stored.payload.len()) as u64
    }

    /// Appends the record to `bytes`. It is valid only at this offset of this segment.
    pub(super) fn encode(&self, segment: SegmentId, offset: u64, bytes: &mut Vec<u8>) {
        let start = bytes.len();
        bytes.extend(MAGIC);
        bytes.push(if self.stored.is_some() { BLOB } else { TOMBSTONE });
        bytes.extend(&self.length().to_le_bytes()[..4]);
        bytes.extend(self.blob.to_bytes());
        bytes.extend(self.tombstone.unwrap_or(0).to_le_bytes());
        bytes.extend(self.stored.map_or(0, |stored| stored.written.as_millis()).to_le_bytes());
        bytes.extend(self.stored.map_or(0, |stored| crc(stored.payload)).to_le_bytes());
        bytes.extend(head_checksum(segment, offset, &bytes[start..]));
        if let Some(stored) = self.stored {
            bytes.extend(stored.label.map_or([0; LABEL_BYTES], encode_label));
            bytes.extend_from_slice(stored.payload);
        }
    }

    /// Decodes the record at the start of `bytes`, if there is a whole one.
    pub(super) fn decode(segment: SegmentId, offset: u64, bytes: &'a [u8]) -> Option<Self> {
        let head = Head::decode(segment, offset, bytes)?;
        let stored = match head.kind {
            BLOB => {
                let payload = bytes.get(PAYLOAD_AT..head.length).filter(|payload| crc(payload) == head.crc)?;
                Some(Stored { payload, label: label_of(bytes), written: head.written })
            }
            TOMBSTONE => None,
            _ => return None,
        };
        Some(Self { blob: head.blob, tombstone: Some(head.tombstone).filter(|number| *number > 0), stored })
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
