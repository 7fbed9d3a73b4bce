//! Reads a range of an object's content. Each part is read from its shards or its file, then decrypted, and then decompressed.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use super::chunks::Chunks;
use super::decompress::Decompressed;
use super::decrypt::{PACKAGE_BYTES, PACKAGE_CONTENT_BYTES};
use super::description::Description;
use super::driver::{Files, OpenFile};
use super::shards::ShardedPart;
use super::vote::Chosen;

const FILE_CHUNK_BYTES: u64 = 512 << 10;

const WRONG_SIZE: &str = "its content does not have the size that its metadata states";

/// One version with all that is needed to read it.
pub(super) struct Readable {
    pub(super) files: Arc<dyn Files>,
    /// The path of the key's directory, or of its file in a volume without shards.
    pub(super) path: String,
    pub(super) chosen: Arc<Chosen>,
    pub(super) description: Description,
}

pub(super) struct Content {
    object: Readable,
    /// What is still to be returned.
    wanted: Range<u64>,
    /// The index of the part that is read, or is read next.
    part: usize,
    /// Where that part begins in the content.
    part_start: u64,
    reading: Option<Reading>,
}

struct Reading {
    chunks: Box<dyn Chunks>,
    /// Where its next chunk begins in the content.
    position: u64,
}

/// A range of a plain file.
struct FileRange {
    file: Box<dyn OpenFile>,
    range: Range<u64>,
}

impl Content {
    /// `range` must lie within the object.
    pub(super) const fn new(object: Readable, range: Range<u64>) -> Self {
        Self { object, wanted: range, part: 0, part_start: 0, reading: None }
    }

    /// Opens the part with the first wanted byte, as near to that byte as its encoding allows.
    fn open_part(&mut self) -> Result<Reading, String> {
        let description = &self.object.description;
        while let Some(size) = description.part_sizes.get(self.part)
            && self.part_start + size <= self.wanted.start
        {
            self.part_start += size;
            self.part += 1;
        }
        let object = self.object.chosen.version.object().ok_or(WRONG_SIZE)?;
        let part = object.parts.get(self.part).ok_or(WRONG_SIZE)?;
        let mut offset = if description.is_compressed { 0 } else { self.wanted.start - self.part_start };
        let mut stored_offset = offset;
        let package = offset / PACKAGE_CONTENT_BYTES;
        if description.key.is_some() {
            offset = package * PACKAGE_CONTENT_BYTES;
            stored_offset = package * PACKAGE_BYTES;
        }

        let Readable { files, path, chosen, .. } = &self.object;
        let mut chunks: Box<dyn Chunks> = match &object.erasure {
            Some(erasure) => {
                Box::new(ShardedPart::new(Arc::clone(files), path, erasure, &chosen.holders, part, stored_offset))
            }
            None => {
                let start: u64 = object.parts[..self.part].iter().map(|part| part.stored_bytes).sum();
                let file = files.open(chosen.holders.first().ok_or(WRONG_SIZE)?.disk, path)?;
                Box::new(FileRange { file, range: start + stored_offset..start + part.stored_bytes })
            }
        };
        if let Some(key) = &description.key {
            chunks = key.decrypt(part.number, u32::try_from(package).map_err(|_| WRONG_SIZE)?, chunks);
        }
        if description.is_compressed {
            chunks = Box::new(Decompressed::new(chunks));
        }
        Ok(Reading { chunks, position: self.part_start + offset })
    }
}

impl Chunks for Content {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, String> {
        if self.wanted.is_empty() {
            return Ok(None);
        }
        let mut reading = match self.reading.take() {
            Some(reading) => reading,
            None => self.open_part()?,
        };
        let part_end = self.part_start + self.object.description.part_sizes[self.part];
        let mut chunk = reading.chunks.next_chunk()?.ok_or(WRONG_SIZE)?;
        let chunk_start = reading.position;
        reading.position += chunk.len() as u64;
        if reading.position > part_end {
            return Err(WRONG_SIZE.into());
        }
        if reading.position == part_end {
            // Only padding may follow. Otherwise the object would be cut short without notice.
            while let Some(rest) = reading.chunks.next_chunk()? {
                if !rest.is_empty() {
                    return Err(WRONG_SIZE.into());
                }
            }
        }
        let within_chunk = |position: u64| usize::try_from(position - chunk_start).unwrap_or(usize::MAX);
        chunk.truncate(within_chunk(self.wanted.end));
        chunk.drain(..within_chunk(self.wanted.start).min(chunk.len()));
        self.wanted.start += chunk.len() as u64;
        if reading.position < part_end {
            self.reading = Some(reading);
        }
        Ok(Some(chunk))
    }
}

impl Chunks for FileRange {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, String> {
        if self.range.is_empty() {
            return Ok(None);
        }
        let length = FILE_CHUNK_BYTES.min(self.range.end - self.range.start);
        let mut chunk = vec![0; usize::try_from(length).map_err(|_| WRONG_SIZE)?];
        self.file.read_at(self.range.start, &mut chunk)?;
        self.range.start += length;
        Ok(Some(chunk))
    }
}
