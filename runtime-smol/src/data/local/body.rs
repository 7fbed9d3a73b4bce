//! Hands the bytes of a blob from the threads of its disk to a reader in this process.
//!
//! Any read may block while the disk hangs, even one from the page cache, which can start read-ahead. So the reader orders each
//! piece from the disk, one ahead. If a piece is verified and in memory already, the disk only says so, and the kernel sends it
//! to the client without a copy.

use std::ops::Range;
use std::os::fd::AsFd as _;
use std::time::{Duration, Instant};

use bytes::Bytes;
use lode_core::api_server::messages::RelayFailure;
use lode_core::data_server::messages::{DiskFailure, SendFailure};
use lode_core::inventory::Notes;
use lode_core::transfer::TransferFailure;
use smol::channel::{Receiver, Sender, bounded};

use crate::data::send::disk_failure;
use crate::disk::{BlobReader, BlobStream, LentFile};
use crate::http::deadline::within;
use crate::http::server::BodyWriter;
use crate::workers::{Lane, lane, let_others_go_first};

/// How long a piece is taken to stay in memory. A client that needs longer gets copies.
const IN_MEMORY_FOR: Duration = Duration::from_secs(1);

/// The verified bytes of a blob, as its disk reads them.
pub(crate) struct LocalBody {
    notes: Box<Notes>,
    left: Range<u64>,
    piece: Piece,
    /// `None` if the first piece is all.
    link: Option<Box<Link>>,
}

struct Link {
    orders: Sender<Order>,
    pieces: Receiver<Result<Piece, DiskFailure>>,
    /// There is at most one open order.
    has_ordered: bool,
    failure: Option<DiskFailure>,
}

/// The disk's end of a [`LocalBody`].
pub(super) struct Supplier {
    stream: BlobStream,
    orders: Receiver<Order>,
    pieces: Sender<Result<Piece, DiskFailure>>,
}

struct Order {
    first: u64,
    takes_file: bool,
}

struct Piece {
    range: Range<u64>,
    content: Content,
}

enum Content {
    Read(Bytes),
    InMemory { file: LentFile, until: Instant },
}

impl LocalBody {
    /// Reads the first piece. The supplier must run on the threads of the disk.
    pub(super) async fn open(blob: BlobReader, left: Range<u64>) -> Result<(Self, Option<Box<Supplier>>), DiskFailure> {
        let (notes, mut stream) = blob.into_notes_and_stream(left.clone());
        let piece = Piece::read(&mut stream, Order { first: left.start, takes_file: true }).await?;
        let mut body = Self { notes: Box::new(notes), left, piece, link: None };
        if body.piece.range == body.left && matches!(body.piece.content, Content::Read(_)) {
            return Ok((body, None));
        }
        let ((orders, ordered), (supplied, pieces)) = (bounded(1), bounded(1));
        let link = body.link.insert(Box::new(Link { orders, pieces, has_ordered: false, failure: None }));
        link.order(body.piece.range.end..body.left.end, true);
        Ok((body, Some(Box::new(Supplier { stream, orders: ordered, pieces: supplied }))))
    }

    /// What is stored with the blob.
    pub(crate) fn notes(&self) -> &Notes {
        &self.notes
    }

    #[cfg(test)]
    pub(crate) const fn needs_no_copy(&self) -> bool {
        matches!(self.piece.content, Content::InMemory { .. })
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
    pub(crate) async fn next(&mut self, most_bytes: usize, timeout: Duration) -> Result<&[u8], TransferFailure> {
        let range = self.wait(most_bytes as u64, false, timeout).await?;
        Ok(self.take(range).map_or(&[], |(piece, part)| &piece[part]))
    }

    /// Like [`next`](Self::next), for a reader that keeps the bytes.
    pub(crate) async fn next_shared(&mut self, most_bytes: usize, timeout: Duration) -> Result<Bytes, TransferFailure> {
        let range = self.wait(most_bytes as u64, false, timeout).await?;
        Ok(self.take(range).map(|(piece, part)| piece.slice(part)).unwrap_or_default())
    }

    /// Waits until the disk has the next bytes.
    ///
    /// # Errors
    /// If they do not come in time.
    pub(crate) async fn ready(&mut self, takes_file: bool, timeout: Duration) -> Result<(), TransferFailure> {
        self.wait(0, takes_file, timeout).await.map(drop)
    }

    /// Sends the [next](Self::next) bytes to a client, and returns their number.
    ///
    /// # Errors
    /// If they do not come in time, or the client is gone.
    pub(crate) async fn send_to(
        &mut self,
        writer: &mut BodyWriter,
        most_bytes: u64,
        timeout: Duration,
    ) -> Result<u64, RelayFailure> {
        let mut range = self.wait(most_bytes, writer.takes_files(), timeout).await.map_err(RelayFailure::Server)?;
        if let Content::InMemory { file, until } = &self.piece.content
            && !range.is_empty()
        {
            let sent = writer.offer_file(file.as_fd(), range, *until).await.map_err(|_| RelayFailure::Client)?;
            if sent > 0 {
                self.left.start += sent;
                return Ok(sent);
            }
            // Reading and writing separately shows whether the disk or the client is at fault.
            range = self.wait(most_bytes, false, timeout).await.map_err(RelayFailure::Server)?;
        }
        let bytes: &[u8] = self.take(range).map_or(&[], |(piece, part)| &piece[part]);
        writer.write_all(bytes).await.map_err(|_| RelayFailure::Client)?;
        Ok(bytes.len() as u64)
    }

    /// Waits until the piece has the next bytes, and returns their range. It is empty if none will come.
    async fn wait(
        &mut self,
        most_bytes: u64,
        takes_file: bool,
        timeout: Duration,
    ) -> Result<Range<u64>, TransferFailure> {
        let first = self.left.start;
        while !self.piece.has(first, takes_file) {
            let Some(link) = self.link.as_mut().filter(|_| !self.left.is_empty()) else { return Ok(first..first) };
            link.order(self.left.clone(), false);
            match within(timeout, link.pieces.recv()).await.map_err(|_| TransferFailure::TimedOut)? {
                Ok(Ok(piece)) => (self.piece, link.has_ordered) = (piece, false),
                Ok(Err(failure)) => link.failure = Some(failure),
                Err(_closed) => return Ok(first..first),
            }
            if self.piece.has(first, takes_file) {
                link.order(self.piece.range.end..self.left.end, takes_file);
            }
        }
        Ok(first..self.piece.range.end.min(first.saturating_add(most_bytes)))
    }

    /// Returns the piece, and where this range is in it. `None` if the range is empty.
    fn take(&mut self, range: Range<u64>) -> Option<(&Bytes, Range<usize>)> {
        self.left.start = range.end;
        let index = |at: u64| usize::try_from(at - self.piece.range.start).unwrap_or(usize::MAX);
        match &self.piece.content {
            _ if range.is_empty() => None,
            Content::Read(bytes) => Some((bytes, index(range.start)..index(range.end))),
            Content::InMemory { .. } => unreachable!("bytes are taken only from a piece that was read"),
        }
    }
}

impl Link {
    /// Orders the first piece of this range, unless an order is open.
    fn order(&mut self, range: Range<u64>, takes_file: bool) {
        if !self.has_ordered && !range.is_empty() {
            self.has_ordered = self.orders.try_send(Order { first: range.start, takes_file }).is_ok();
        }
    }
}

impl Supplier {
    /// Carries out orders until the body is dropped.
    pub(super) async fn run(mut self: Box<Self>) -> Result<(), SendFailure> {
        while let Ok(order) = self.orders.recv().await {
            let piece = Piece::read(&mut self.stream, order).await;
            let was_read = piece.as_ref().map(|piece| matches!(piece.content, Content::Read(_))).map_err(Clone::clone);
            let _reader_may_be_gone = self.pieces.try_send(piece).is_ok();
            if was_read.map_err(SendFailure::Disk)? {
                lane::go_to(Lane::Large).await;
                let_others_go_first().await;
            }
        }
        if self.stream.remaining_bytes() == 0 { Ok(()) } else { Err(SendFailure::Client) }
    }
}

impl Piece {
    async fn read(stream: &mut BlobStream, Order { first, takes_file }: Order) -> Result<Self, DiskFailure> {
        stream.go_to(first);
        if takes_file && let Some((file, range)) = stream.lend_next() {
            return Ok(Self { range, content: Content::InMemory { file, until: Instant::now() + IN_MEMORY_FOR } });
        }
        let bytes = stream.next_owned().await.map_err(|error| disk_failure(&error))?.unwrap_or_default();
        Ok(Self { range: first..first + bytes.len() as u64, content: Content::Read(bytes) })
    }

    fn has(&self, position: u64, takes_file: bool) -> bool {
        self.range.contains(&position)
            && match self.content {
                Content::Read(_) => true,
                Content::InMemory { until, .. } => takes_file && Instant::now() < until,
            }
    }
}
