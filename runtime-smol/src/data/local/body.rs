//! Hands the bytes of a blob from the threads of its disk to a reader in this process.
//!
//! Any read may block while the disk hangs, even one from the page cache, which can start read-ahead. So the reader orders each
//! chunk from the disk, one ahead.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use lode_core::cluster::inventory::Notes;
use lode_core::data_server::messages::{DiskFailure, SendFailure};
use lode_core::http::transfer::TransferFailure;
use smol::channel::{Receiver, Sender, bounded};

use crate::base::workers::{Lane, lane, let_others_go_first};
use crate::data::send::disk_failure;
use crate::disk::{BlobReader, BlobStream};
use crate::http::deadline::within;

/// The verified bytes of a blob, as its disk reads them.
pub(crate) struct LocalBody {
    notes: Box<Notes>,
    /// What is left of the last chunk that the disk has read.
    chunk: Bytes,
    /// `None` if the first chunk is all.
    link: Option<Box<Link>>,
}

struct Link {
    orders: Sender<()>,
    pieces: Receiver<Result<Bytes, DiskFailure>>,
    failure: Option<DiskFailure>,
}

/// The disk's end of a [`LocalBody`].
pub(super) struct Supplier {
    stream: BlobStream,
    orders: Receiver<()>,
    pieces: Sender<Result<Bytes, DiskFailure>>,
}

impl LocalBody {
    /// Reads the first chunk. The supplier must run on the threads of the disk.
    pub(super) async fn open(
        blob: BlobReader,
        range: Range<u64>,
    ) -> Result<(Self, Option<Box<Supplier>>), DiskFailure> {
        let (notes, mut stream) = blob.into_notes_and_stream(range);
        let mut body = Self { notes: Box::new(notes), chunk: read(&mut stream).await?, link: None };
        if stream.remaining_bytes() == 0 {
            return Ok((body, None));
        }
        let ((orders, ordered), (supplied, pieces)) = (bounded(1), bounded(1));
        body.link.insert(Box::new(Link { orders, pieces, failure: None })).order();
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
        let Some(link) = self.link.as_mut().filter(|_| self.chunk.is_empty()) else { return Ok(()) };
        match within(timeout, link.pieces.recv()).await.map_err(|_| TransferFailure::TimedOut)? {
            Ok(Ok(chunk)) => {
                self.chunk = chunk;
                link.order();
            }
            Ok(Err(failure)) => link.failure = Some(failure),
            Err(_closed) => {}
        }
        Ok(())
    }
}

impl Link {
    fn order(&self) {
        let _closed_after_the_last_chunk = self.orders.try_send(());
    }
}

impl Supplier {
    /// Carries out orders until all is read, or the body is dropped.
    pub(super) async fn run(mut self: Box<Self>) -> Result<(), SendFailure> {
        while self.stream.remaining_bytes() > 0 {
            self.orders.recv().await.map_err(|_| SendFailure::Client)?;
            let chunk = read(&mut self.stream).await;
            let _reader_may_be_gone = self.pieces.try_send(chunk.clone()).is_ok();
            chunk.map_err(SendFailure::Disk)?;
            lane::go_to(Lane::Large).await;
            let_others_go_first().await;
        }
        Ok(())
    }
}

async fn read(stream: &mut BlobStream) -> Result<Bytes, DiskFailure> {
    Ok(stream.next_owned().await.map_err(|error| disk_failure(&error))?.unwrap_or_default())
}
