//! Decompresses a part. MinIO uses S2, an extension of Snappy's framed format.
//!
//! Each frame has a byte for its type and three for its length. A frame with content begins with a masked CRC-32C of that content.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use crc_fast::CrcAlgorithm;

use super::chunks::{Chunks, Pieces};

/// The values of MinIO's entry `compression` that this file reads.
pub(super) const ALGORITHMS: [&[u8]; 2] = [b"klauspost/compress/s2", b"golang/snappy/LZ77"];

/// The limit of the format.
const MAX_BLOCK_BYTES: usize = 4 << 20;

const COMPRESSED: u8 = 0;
const UNCOMPRESSED: u8 = 1;
/// Frames of this type and above have no content. They name the format, pad the stream or index it.
const FIRST_SKIPPABLE: u8 = 0x80;

const DAMAGED: &str = "its compressed content is damaged";

pub(super) struct Decompressed(Pieces);

impl Decompressed {
    pub(super) fn new(compressed: Box<dyn Chunks>) -> Self {
        Self(Pieces::new(compressed))
    }
}

impl Chunks for Decompressed {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, String> {
        if self.0.is_at_end()? {
            return Ok(None);
        }
        let head = self.0.take(4)?;
        let kind = head[0];
        let length = usize::from(head[1]) | usize::from(head[2]) << 8 | usize::from(head[3]) << 16;
        if length > MAX_BLOCK_BYTES + (64 << 10) {
            return Err(DAMAGED.into());
        }
        let frame = self.0.take(length)?;
        if kind >= FIRST_SKIPPABLE {
            return Ok(Some(Vec::new()));
        }
        let (checksum, block) = frame.split_first_chunk().ok_or(DAMAGED)?;
        let content = match kind {
            COMPRESSED => decode_block(block).ok_or(DAMAGED)?,
            UNCOMPRESSED => block.to_vec(),
            _ => return Err(DAMAGED.into()),
        };
        if u32::from_le_bytes(*checksum) != masked_checksum(&content) {
            return Err(DAMAGED.into());
        }
        Ok(Some(content))
    }
}

fn decode_block(block: &[u8]) -> Option<Vec<u8>> {
    let (length, _) = minlz::decode_len(block).ok().filter(|(length, _)| *length <= MAX_BLOCK_BYTES)?;
    let mut content = vec![0; length];
    minlz::decode_into(&mut content, block).ok()?;
    Some(content)
}

fn masked_checksum(content: &[u8]) -> u32 {
    let checksum = u32::try_from(crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, content)).unwrap_or_default();
    checksum.rotate_right(15).wrapping_add(0xa282_ead8)
}
