//! Hands the bytes of a blob from the threads of its disk to a reader in this process.
//!
//! Any read may block while the disk hangs, even one from the page cache, which can start read-ahead. So the reader orders each
//! piece from the disk. A piece is a [`LentRange`], which the reader verifies itself. If that fails once, or the reader
//! is too slow for it, the disk copies the rest.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use lode_core::cluster::inventory::Notes;
use lode_core::data_server::messages::{DiskFailure, SendFailure};
use lode_core::http::transfer::TransferFailure;
use smol::channel::{Receiver, Sender, bounded};

use crate::base::workers::{Lane, lane, let_others_go_first};
use crate::data::send::disk_failure;
use crate::disk::{BlobReader, BlobStream, LentRange};
use crate::http::deadline::within;

/// The verified bytes of a blob, as its disk reads them.
pub(crate) struct LocalBody {
    notes: Box<Notes>,
    /// What is left of the last chunk that was read.
    chunk: Bytes,
    /// `None` if the first chunk is all.
    link: Option<Box<Link>>,
}

struct Link {
    /// At most one order is open.
    orders: Sender<Order>,
    pieces: Receiver<Result<Piece, DiskFailure>>,
    lent: Option<LentRange>,
    /// What follows the last chunk that was read.
    wanted: Order,
    is_ordered: bool,
    failure: Option<DiskFailure>,
}

#[derive(Clone, Copy)]
struct Order {
    /// The piece begins this far before the end.
    remaining_bytes: u64,
    may_be_lent: bool,
}

enum Piece {
    Chunk(Bytes),
    /// `None` if the disk cannot offer that.
    Lent(Option<LentRange>),
}

/// The disk's end of a [`LocalBody`].
pub(super) struct Supplier {
    stream: BlobStream,
    orders: Receiver<Order>,
    pieces: Sender<Result<Piece, DiskFailure>>,
}

impl LocalBody {
    /// Reads the first chunk. The supplier must run on the threads of the disk.
    pub(super) async fn open(
        blob: BlobReader,
        range: Range<u64>,
    ) -> Result<(Self, Option<Box<Supplier>>), DiskFailure> {
        let (notes, mut stream) = blob.into_notes_and_stream(range);
        let length_bytes = stream.remaining_bytes();
        let begun = if stream.is_long() { Box::pin(begin_lent(&mut stream)).await } else { None };
        let (chunk, lent) =
            if let Some((chunk, lent)) = begun { (chunk, Some(lent)) } else { (read(&mut stream).await?, None) };
        let wanted = Order { remaining_bytes: length_bytes - chunk.len() as u64, may_be_lent: lent.is_some() };
        let mut body = Self { notes: Box::new(notes), chunk, link: None };
        if wanted.remaining_bytes == 0 {
            return Ok((body, None));
        }
        let ((orders, ordered), (supplied, pieces)) = (bounded(1), bounded(1));
        let link = Link { orders, pieces, lent, wanted, is_ordered: false, failure: None };
        body.link.insert(Box::new(link)).order();
        Ok((body, Some(Box::new(Supplier { stream, orders: ordered, pieces: supplied }))))
    }

    /// What is stored with the blob.
    pub(crate) fn notes(&self) -> &Notes {
        &self.notes
    }

    /// Whether the body has ended early because the blob is damaged.
    pub(crate) fn is_damaged(&self) -> bool {
        self.link.as_ref().is_some_and(|link| matches!(link.failure, Some(DiskFailure::Corrupt { .. })))
    }

    /// The next bytes, up to `most_bytes`. There are none at the end, and after an error of the disk. Nothing is lost if the
    /// future is dropped.
    ///
    /// # Errors
    /// If they do not come in time.
    pub(crate) async fn next(&mut self, most_bytes: usize, timeout: Duration) -> Result<Bytes, TransferFailure> {
        self.ready(timeout).await?;
        Ok(if most_bytes < self.chunk.len() {
            self.chunk.split_to(most_bytes)
        } else {
            std::mem::take(&mut self.chunk)
        })
    }

    /// Waits until the disk has the next bytes, or none will come.
    ///
    /// # Errors
    /// If they do not come in time.
    pub(crate) async fn ready(&mut self, timeout: Duration) -> Result<(), TransferFailure> {
        if let Some(link) = self.link.as_mut().filter(|_| self.chunk.is_empty()) {
            self.chunk = link.next(timeout).await?;
            link.wanted.remaining_bytes -= self.chunk.len() as u64;
            link.order();
        }
        Ok(())
    }
}

impl Link {
    async fn next(&mut self, timeout: Duration) -> Result<Bytes, TransferFailure> {
        while self.wanted.remaining_bytes > 0 {
            if let Some(lent) = &mut self.lent {
                // Small requests must not wait for this.
                lane::go_to(Lane::Large).await;
                if let Some(chunk) = within(timeout, lent.read()).await.map_err(|_| TransferFailure::TimedOut)? {
                    return Ok(chunk);
                }
                (self.lent, self.wanted.may_be_lent) = (None, false);
            }
            self.order();
            let supplied = within(timeout, self.pieces.recv()).await.map_err(|_| TransferFailure::TimedOut)?;
            self.is_ordered = false;
            match supplied {
                Ok(Ok(Piece::Chunk(chunk))) => return Ok(chunk),
                Ok(Ok(Piece::Lent(None))) => self.wanted.may_be_lent = false,
                Ok(Ok(Piece::Lent(lent))) => self.lent = lent,
                Ok(Err(failure)) => self.failure = Some(failure),
                Err(_closed) => break,
            }
        }
        Ok(Bytes::new())
    }

    /// Orders the next piece once a lent range has ended: pages that were loaded earlier might be too old by then. An order for
    /// nothing says that all is read.
    fn order(&mut self) {
        self.lent.take_if(|lent| lent.remaining_bytes() == 0);
        if !self.is_ordered && self.lent.is_none() {
            self.is_ordered = self.orders.try_send(self.wanted).is_ok();
        }
    }
}

impl Supplier {
    /// Carries out orders until all is read, or the body is dropped.
    pub(super) async fn run(mut self: Box<Self>) -> Result<(), SendFailure> {
        loop {
            let order = self.orders.recv().await.map_err(|_| SendFailure::Client)?;
            if order.remaining_bytes == 0 {
                return Ok(());
            }
            self.stream.rewind(order.remaining_bytes);
            let piece = if order.may_be_lent {
                Ok(Piece::Lent(self.stream.lend().await))
            } else {
                lane::go_to(Lane::Large).await;
                let_others_go_first().await;
                read(&mut self.stream).await.map(Piece::Chunk)
            };
            let failure = piece.as_ref().err().cloned();
            let _reader_may_be_gone = self.pieces.try_send(piece).is_ok();
            if let Some(failure) = failure {
                return Err(SendFailure::Disk(failure));
            }
        }
    }
}

/// Returns the first chunk and what follows it, or leaves the stream where it was.
async fn begin_lent(stream: &mut BlobStream) -> Option<(Bytes, LentRange)> {
    let remaining_bytes = stream.remaining_bytes();
    let mut lent = stream.lend().await?;
    stream.rewind(remaining_bytes);
    Some((lent.read().await?, lent))
}

async fn read(stream: &mut BlobStream) -> Result<Bytes, DiskFailure> {
    Ok(stream.next_owned().await.map_err(|error| disk_failure(&error))?.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::FileExt as _;

    use lode_core::base::name::ObjectName;

    use super::*;
    use crate::base::system;
    use crate::disk::{BlobStore, WantedDigests};

    const SIZE: usize = (9 << 20) + 777;

    /// Reads a range, and lets `disturb` at the file after the first MiB. Returns how many bytes came, and if they met damage.
    fn read_through(range: Range<usize>, disturb: fn(&File)) -> (usize, bool) {
        let (dir, name) = (tempfile::tempdir_in("/var/tmp").unwrap(), ObjectName::from_message("x").unwrap());
        let (store, content) = (BlobStore::open(dir.path()).unwrap().0, Vec::from_iter(0..251_u8).repeat(SIZE / 250));
        smol::block_on(async {
            let mut writer = store.begin(&name, None, WantedDigests::default()).await.unwrap();
            writer.write(&content[..SIZE]).await.unwrap();
            writer.finish().commit().await.unwrap();
            let blob = store.open_blob(&name).await.unwrap().unwrap();
            let (mut body, supplier) = LocalBody::open(blob, range.start as u64..range.end as u64).await.unwrap();
            let supplier = supplier.unwrap();
            let path = format!("/proc/self/fd/{}", supplier.stream.file().as_raw_fd());
            let mut file = Some(File::options().write(true).open(path).unwrap());
            let (supplying, mut got) = (smol::spawn(supplier.run()), Vec::new());
            loop {
                let chunk = body.next(100_000, Duration::from_secs(99)).await.unwrap();
                if chunk.is_empty() {
                    break;
                }
                got.extend_from_slice(&chunk);
                if let Some(file) = file.take_if(|_| got.len() > 1 << 20) {
                    disturb(&file);
                }
            }
            assert!(content[range].starts_with(&got));
            assert_eq!(supplying.await.is_err(), body.is_damaged());
            (got.len(), body.is_damaged())
        })
    }

    #[test]
    fn a_range_may_begin_and_end_inside_a_block() {
        for range in [70_001..SIZE, 1..5_000_003] {
            assert_eq!(read_through(range.clone(), |_| {}), (range.len(), false));
        }
    }

    #[test]
    fn pages_that_are_evicted_after_they_were_loaded_are_read_again() {
        assert_eq!(read_through(0..SIZE, |file| system::evict(file, 0, None).unwrap()), (SIZE, false));
    }

    #[test]
    fn pages_that_rot_after_they_were_loaded_are_not_handed_out() {
        assert_eq!(read_through(0..SIZE, |file| file.write_all_at(b"rot", 3 << 20).unwrap()), (3 << 20, true));
    }
}
