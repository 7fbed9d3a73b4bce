//! The bytes of the whole blob, put together from the sources of a recode.

use std::collections::VecDeque;

use bytes::Bytes;
use futures::future::try_join_all;
use lode_core::api_server::messages::upkeep::RecodeOutcome;
use lode_core::base::checksum::Checksum;
use lode_core::object::Description;
use lode_core::redundancy::erasure::Code;

use super::source::Source;
use super::{Recode, code_of};
use crate::base::chunks::Buffer;
use crate::base::codec::Decoder;

pub(super) struct Whole<'a> {
    recode: &'a Recode,
    sources: Vec<Source<'a>>,
    code: Option<Code>,
    decoder: Option<Decoder>,
    next_stripe: u64,
    /// What is left of the last stripe. No cell is empty.
    cells: VecDeque<Bytes>,
    hasher: blake3::Hasher,
}

impl<'a> Whole<'a> {
    pub(super) async fn open(recode: &'a Recode) -> Result<Self, RecodeOutcome> {
        let code = code_of(&recode.from);
        assert_eq!(recode.from.len(), code.map_or(1, Code::data), "a recode reads one copy or k shards");
        let sources = try_join_all(recode.from.iter().map(|from| Source::open(recode, from))).await?;
        let (decoder, hasher) = (code.map(Decoder::new), blake3::Hasher::new());
        let whole = Self { recode, sources, code, decoder, next_stripe: 0, cells: VecDeque::new(), hasher };
        whole.check_at_end().map(|()| whole)
    }

    /// The description of a source.
    pub(super) fn description(&self) -> Option<&Description> {
        self.sources.first()?.description()
    }

    pub(super) fn read_bytes(&self) -> u64 {
        self.hasher.count()
    }

    /// The next bytes, with zeros after the end of the blob. Its last byte comes only if the checksum is right.
    pub(super) async fn take(&mut self, bytes: usize) -> Result<Bytes, RecodeOutcome> {
        let mut chunk = self.take_some(bytes).await?;
        if chunk.len() == bytes {
            return Ok(chunk);
        }
        let (mut joined, mut filled) = (Buffer::new(bytes), 0);
        while !chunk.is_empty() {
            joined[filled..][..chunk.len()].copy_from_slice(&chunk);
            filled += chunk.len();
            chunk = self.take_some(bytes - filled).await?;
        }
        joined[filled..].fill(0);
        Ok(joined.freeze(bytes))
    }

    async fn take_some(&mut self, most_bytes: usize) -> Result<Bytes, RecodeOutcome> {
        if self.cells.is_empty() && self.unread_bytes() > 0 {
            self.read_stripe().await?;
        }
        Ok(match self.cells.front_mut() {
            Some(cell) if cell.len() > most_bytes => cell.split_to(most_bytes),
            Some(_) | None => self.cells.pop_front().unwrap_or_default(),
        })
    }

    async fn read_stripe(&mut self) -> Result<(), RecodeOutcome> {
        let cell_bytes = self.recode.cell_bytes(self.code, self.next_stripe);
        self.next_stripe += 1;
        let read = try_join_all(self.sources.iter_mut().map(|source| source.read(cell_bytes))).await?;
        for mut cell in self.data_cells(read) {
            let padding = cell.split_off(cell.len().min(usize::try_from(self.unread_bytes()).unwrap_or(usize::MAX)));
            // The checksum does not cover it, but a decode from other shards depends on it.
            if padding.iter().any(|byte| *byte != 0) {
                return Err(RecodeOutcome::Mismatch);
            }
            if !cell.is_empty() {
                self.hasher.update(&cell);
                self.cells.push_back(cell);
            }
        }
        self.check_at_end()
    }

    /// Takes one cell of each source.
    fn data_cells(&mut self, read: Vec<Bytes>) -> Vec<Bytes> {
        let Some(decoder) = &mut self.decoder else { return read };
        let mut cells: Vec<_> = self.recode.from.iter().filter_map(|from| from.shard).zip(read).collect();
        let restored = decoder.decode(&cells.iter().map(|(shard, cell)| (*shard, &cell[..])).collect::<Vec<_>>());
        cells.retain(|(shard, _)| shard.is_data());
        cells.extend(restored);
        cells.sort_by_key(|(shard, _)| *shard);
        cells.into_iter().map(|(_, cell)| cell).collect()
    }

    fn unread_bytes(&self) -> u64 {
        self.recode.size_bytes - self.read_bytes()
    }

    fn check_at_end(&self) -> Result<(), RecodeOutcome> {
        if self.unread_bytes() > 0 || Checksum::new(*self.hasher.finalize().as_bytes()) == self.recode.checksum {
            return Ok(());
        }
        Err(match self.recode.from.as_slice() {
            [copy] => RecodeOutcome::SourceMissing(copy.clone()),
            _ => RecodeOutcome::Mismatch,
        })
    }
}
