//! Joins the bodies of shards to a range of their blob.
//!
//! If all needed data shards are there, their cells are passed on in turn, and at most one cell is in memory. Otherwise one
//! stripe at a time is read from `k` shards, and its missing cells are restored.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use lode_core::api_server::messages::RelayFailure;
use lode_core::base::id::OperationId;
use lode_core::http::transfer::TransferFailure;
use lode_core::redundancy::erasure::{CELL_BYTES, Cell, Layout, Shard};

use super::fetch::Body;
use super::sink::Sink;
use crate::base::chunks::Buffer;
use crate::base::codec::Decoder;
use crate::base::workers::{Lane, lane};
use crate::http::deadline::within;

/// A part of a shard that a data server sends.
pub(super) struct OpenShard<B> {
    pub(super) fetch: OperationId,
    pub(super) shard: Shard,
    pub(super) bytes: Range<u64>,
    pub(super) body: B,
}

/// A range of a coded blob that is being read.
pub(super) struct Joining<B> {
    layout: Layout,
    left: Range<u64>,
    shards: Vec<OpenShard<B>>,
    /// How long a server may take for a cell. So one that trickles is given up like one that stalls.
    timeout: Duration,
    last_read: Option<OperationId>,
    /// The cell that is being passed on; or, for decoding, that of each shard.
    held: Vec<Held>,
    /// `None` if nothing is decoded.
    decoder: Option<Decoder>,
    /// The missing cells of the stripe, once one of them was needed.
    restored: Vec<(Shard, Bytes)>,
}

/// A cell in memory, or a part of one.
#[derive(Default)]
struct Held {
    /// All of it, if a local disk has read it in one chunk. Otherwise it is gathered in the buffer.
    shared: Option<Bytes>,
    buffer: Option<Buffer>,
    /// Where it is in its shard.
    bytes: Range<u64>,
    filled_bytes: usize,
}

impl<B: Body> Joining<B> {
    pub(super) fn new(layout: Layout, left: Range<u64>, shards: Vec<OpenShard<B>>, timeout: Duration) -> Self {
        let is_direct =
            shards.iter().all(|open| layout.range_in(open.shard, left.clone()).as_ref() == Some(&open.bytes));
        let to_decode = layout.range_to_decode(left.clone());
        assert!(is_direct || shards.iter().all(|open| open.bytes == to_decode), "the fetches fit the range");
        let held = (0..if is_direct { 1 } else { shards.len() }).map(|_| Held::default()).collect();
        let decoder = (!is_direct).then(|| Decoder::new(layout.code()));
        Self { layout, left, shards, timeout, last_read: None, held, decoder, restored: Vec::new() }
    }

    /// The memory for the fetched and the restored cells of a stripe. 0 if nothing is decoded.
    pub(super) fn decoding_bytes(&self) -> usize {
        let Some(OpenShard { bytes, .. }) = self.shards.first().filter(|_| self.decoder.is_some()) else { return 0 };
        // This is enough for any loss: the next part of the body may lack more data shards than this one.
        (self.shards.len() + self.layout.code().parity()) * index(CELL_BYTES.min(bytes.end - bytes.start))
    }

    /// The fetch that was read last, and so has caused a failure.
    pub(super) const fn last_read(&self) -> Option<OperationId> {
        self.last_read
    }

    /// See [`Body::pour`].
    pub(super) async fn pour(&mut self, sink: &mut Sink<'_>, most_bytes: u64) -> Result<usize, RelayFailure> {
        let Some(cell) = self.layout.cells(self.left.clone()).next() else {
            self.last_read = None;
            return Err(super::fetch::too_short());
        };
        let most_bytes = most_bytes.min(cell.length_bytes);
        let count = if self.decoder.is_some() {
            let rest = self.decoded(cell).await?;
            sink.put(&rest[..index(most_bytes)]).await?
        } else {
            self.pour_directly(cell, sink, most_bytes).await?
        };
        self.left.start += count as u64;
        Ok(count)
    }

    async fn pour_directly(&mut self, cell: Cell, sink: &mut Sink<'_>, most_bytes: u64) -> Result<usize, RelayFailure> {
        let (Some(open), [held]) = (self.shards.iter_mut().find(|open| open.shard == cell.shard), &mut *self.held)
        else {
            unreachable!("each data shard of the range was fetched")
        };
        let is_other_shard = self.last_read.replace(open.fetch) != Some(open.fetch);
        if open.body.is_local() {
            return open.body.pour(sink, most_bytes).await;
        }
        if is_other_shard || !held.bytes.contains(&cell.first) {
            held.begin(cell.first..cell.first + cell.length_bytes);
        }
        held.fill(&mut open.body, self.timeout).await?;
        sink.put(&held.content()[index(cell.first - held.bytes.start)..][..index(most_bytes)]).await
    }

    /// The content of the cell, and perhaps more.
    async fn decoded(&mut self, cell: Cell) -> Result<&[u8], RelayFailure> {
        let (top, fetched) = (cell.first - cell.first % CELL_BYTES, &self.shards[0].bytes);
        let columns = top.max(fetched.start)..(top + CELL_BYTES).min(fetched.end);
        for (open, held) in self.shards.iter_mut().zip(&mut self.held) {
            if held.bytes != columns {
                held.begin(columns.clone());
                self.restored.clear();
            }
            self.last_read = Some(open.fetch);
            held.fill(&mut open.body, self.timeout).await?;
        }
        let mut cells: Vec<_> =
            self.shards.iter().zip(&self.held).map(|(open, held)| (open.shard, held.content())).collect();
        if let Some(decoder) = &mut self.decoder
            && self.restored.is_empty()
            && cells.iter().all(|(shard, _)| *shard != cell.shard)
        {
            // Small requests must not wait for this.
            lane::go_to(Lane::Large).await;
            self.restored = decoder.decode(&cells);
        }
        cells.extend(self.restored.iter().map(|(shard, content)| (*shard, &content[..])));
        let Some((_, content)) = cells.into_iter().find(|(shard, _)| *shard == cell.shard) else {
            unreachable!("each data shard is fetched or restored")
        };
        Ok(&content[index(cell.first - columns.start)..])
    }
}

impl Held {
    fn begin(&mut self, bytes: Range<u64>) {
        (self.bytes, self.filled_bytes, self.shared) = (bytes, 0, None);
    }

    /// Reads what is lacking. The future may be dropped and this called again.
    async fn fill(&mut self, body: &mut impl Body, timeout: Duration) -> Result<(), RelayFailure> {
        let length = index(self.bytes.end - self.bytes.start);
        self.buffer.take_if(|buffer| buffer.len() < length);
        let Self { shared, buffer, filled_bytes: filled, .. } = self;
        let filling = async {
            if *filled == 0 && body.is_local() {
                let mut first = Bytes::new();
                *filled = body.pour(&mut Sink::Shared(&mut first), length as u64).await?;
                if *filled == length {
                    *shared = Some(first);
                } else {
                    buffer.get_or_insert_with(|| Buffer::new(length))[..*filled].copy_from_slice(&first);
                }
            }
            while *filled < length {
                let buffer = buffer.get_or_insert_with(|| Buffer::new(length));
                *filled += body.pour(&mut Sink::Buffer(&mut buffer[*filled..length]), CELL_BYTES).await?;
            }
            Ok(())
        };
        within(timeout, filling).await.unwrap_or(Err(RelayFailure::Server(TransferFailure::TimedOut)))
    }

    fn content(&self) -> &[u8] {
        &self.shared.as_deref().or(self.buffer.as_deref()).unwrap_or_default()[..self.filled_bytes]
    }
}

/// A position in a cell.
fn index(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests;
