//! Reads one part of an object from its shards, block by block.
//!
//! For each block, a shard has 32 bytes of HighwayHash and then its share of the block. Every share is verified. If one is missing or
//! corrupt, parity takes its place.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};

use highway::{HighwayHash as _, HighwayHasher, Key};

use super::chunks::Chunks;
use super::data_directory::DataDirectory;
use super::driver::{Files, OpenFile};
use super::layout::MAX_SET_SIZE;
use super::parity::{Shard, interpolate};
use super::version::{Erasure, Part};
use super::vote::Holder;
use super::xl_meta;

const HASH_BYTES: usize = 32;

/// The key that every MinIO uses, as four little-endian numbers.
const HASH_KEY: Key = Key([0xcd8a_238e_fa34_e74b, 0x5285_96bb_e683_3e26, 0x1444_9fa3_5d93_0f04, 0xa036_de22_139d_e097]);

/// The size of the blocks that MinIO has written since 2021.
const USUAL_BLOCK_BYTES: usize = 1 << 20;

pub(super) struct ShardedPart {
    files: Arc<dyn Files>,
    data_shards: u8,
    block_bytes: u64,
    stored_bytes: u64,
    /// The offset in the part of the next byte to return.
    position: u64,
    /// Data shards come first, because they need no computation. A shard that has failed moves to the end.
    shards: Vec<ShardFile>,
}

struct ShardFile {
    disk: usize,
    index: u8,
    path: String,
    /// Where the shard begins in the file.
    start: u64,
    /// It is opened when it is first needed.
    file: Option<Box<dyn OpenFile>>,
}

/// The path of a part's file. `key_directory` has no slash at its end.
pub(super) fn part_path(key_directory: &str, directory: DataDirectory, part: &Part) -> String {
    format!("{key_directory}/{}/part.{}", directory.name(), part.number)
}

impl ShardedPart {
    /// Begins at the byte `offset` of the part.
    pub(super) fn new(
        files: Arc<dyn Files>,
        key_directory: &str,
        erasure: &Erasure,
        holders: &[Holder],
        part: &Part,
        offset: u64,
    ) -> Self {
        let shard_file = |holder: &Holder| {
            let path = match holder.inline {
                Some(_) => format!("{key_directory}/{}", xl_meta::FILE_NAME),
                None => part_path(key_directory, holder.directory, part),
            };
            let start = holder.inline.as_ref().map_or(0, |inline| inline.start);
            Some(ShardFile { disk: holder.disk, index: holder.shard?, path, start, file: None })
        };
        let mut shards: Vec<_> = holders.iter().filter_map(shard_file).collect();
        shards.sort_by_key(|shard| shard.index);
        Self {
            files,
            data_shards: erasure.data_shards,
            block_bytes: erasure.block_bytes.into(),
            stored_bytes: part.stored_bytes,
            position: offset,
            shards,
        }
    }

    /// Reads as many good shards of a block as there are data shards.
    fn read_shards(&mut self, block: u64, shard_bytes: usize) -> Result<Vec<Shard>, String> {
        let needed = usize::from(self.data_shards);
        let offset = block * (HASH_BYTES as u64 + self.block_bytes.div_ceil(self.data_shards.into()));
        let mut good: Vec<Shard> = Vec::new();
        let mut failed_disks = Vec::new();
        let mut first_cause = None;
        for shard in &mut self.shards {
            if good.len() == needed || good.iter().any(|other| other.index == shard.index) {
                continue;
            }
            match shard.read(&*self.files, offset, shard_bytes) {
                Ok(bytes) => good.push(Shard { index: shard.index, bytes }),
                Err(cause) => {
                    failed_disks.push(shard.disk);
                    first_cause.get_or_insert(cause);
                }
            }
        }
        if good.len() < needed {
            let cause = first_cause.unwrap_or_else(|| "it is unclear which shards the other disks have".into());
            return Err(format!("it needs {needed} intact shards, and has {}: {cause}", good.len()));
        }
        self.shards.sort_by_key(|shard| failed_disks.contains(&shard.disk));
        Ok(good)
    }
}

impl Chunks for ShardedPart {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, String> {
        if self.position >= self.stored_bytes {
            return Ok(None);
        }
        let to_size = |bytes: u64| usize::try_from(bytes).map_err(|_| "its blocks are too large");
        let block = self.position / self.block_bytes;
        let block_start = block * self.block_bytes;
        let block_end = self.stored_bytes.min(block_start + self.block_bytes);
        let length = to_size(block_end - block_start)?;
        let shard_bytes = length.div_ceil(self.data_shards.into());
        let shards = self.read_shards(block, shard_bytes)?;

        let mut content = Vec::with_capacity(shard_bytes * shards.len());
        for index in 0..self.data_shards {
            match shards.iter().find(|shard| shard.index == index) {
                Some(shard) => content.extend_from_slice(&shard.bytes),
                None => content.extend(interpolate(&shards, index)),
            }
        }
        // The last data shard is padded.
        content.truncate(length);
        content.drain(..to_size(self.position - block_start)?);
        self.position = block_end;
        Ok(Some(content))
    }
}

impl ShardFile {
    fn read(&mut self, files: &dyn Files, offset: u64, length: usize) -> Result<Vec<u8>, String> {
        let file = match &mut self.file {
            Some(file) => file,
            unopened @ None => unopened.insert(files.open(self.disk, &self.path)?),
        };
        let mut bytes = vec![0; HASH_BYTES + length];
        file.read_at(self.start + offset, &mut bytes)?;
        if !matches_hash(&bytes) {
            return Err("a shard does not match its hash".into());
        }
        bytes.drain(..HASH_BYTES);
        Ok(bytes)
    }
}

/// Whether a share of a block matches the hash before it.
fn matches_hash(bytes: &[u8]) -> bool {
    let Some((stored, share)) = bytes.split_at_checked(HASH_BYTES) else { return false };
    HighwayHasher::new(HASH_KEY).hash256(share).map(u64::to_le_bytes).as_flattened() == stored
}

/// Whether a file is a shard, for any number of data shards.
pub(super) fn is_shard(file: &dyn OpenFile) -> bool {
    let size_bytes = usize::try_from(file.facts().size_bytes).unwrap_or(usize::MAX);
    let mut start = vec![0; size_bytes.min(HASH_BYTES + USUAL_BLOCK_BYTES)];
    let mut share_sizes = (1..=MAX_SET_SIZE).map(|data_shards| USUAL_BLOCK_BYTES.div_ceil(data_shards));
    file.read_at(0, &mut start).is_ok()
        && share_sizes.any(|bytes| matches_hash(&start[..start.len().min(HASH_BYTES + bytes)]))
}
