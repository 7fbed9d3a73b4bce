//! Reads request bodies that are needed whole, within a memory budget. [`DocumentShares`] decides who gets memory.
//!
//! A request waits here before it takes from any other budget, and those budgets never wait for this one.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use futures::channel::oneshot;
use lode_core::auth::fair_share::{
    Client, DOCUMENT_WAIT, DocumentPace, DocumentShares, DocumentTicket, FREE_DOCUMENT_BYTES,
};

use crate::base::clock::within;
use crate::http::body::BodyError;
use crate::http::server::Exchange;

/// How often a stalled request looks whether another one needs its memory.
const STALLED_POLL_PERIOD: Duration = Duration::from_millis(250);

/// The most that is read at a time.
const READ_BYTES: usize = 16 * 1024;

type Shares = DocumentShares<oneshot::Sender<()>>;

/// The memory budget for the documents of one server.
#[derive(Debug)]
pub(crate) struct Documents(Mutex<Shares>);

/// The memory of one document. Dropping it gives it back.
#[derive(Debug)]
pub(crate) struct Reservation<'a> {
    documents: &'a Documents,
    ticket: Option<DocumentTicket>,
    pace: DocumentPace,
}

/// A whole body, which counts against the budget until this is dropped.
#[derive(Debug)]
pub(crate) struct Document<'a> {
    pub(crate) bytes: Vec<u8>,
    reservation: Option<Reservation<'a>>,
}

/// Why a document was not read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DocumentError {
    #[error(transparent)]
    Body(#[from] BodyError),
    #[error("the server has no memory free for this request's body: try again in a moment")]
    NoMemory,
    #[error("the body arrives too slowly, and other requests need its memory: try again in a moment")]
    Stalled,
}

impl Documents {
    pub(crate) const fn new(limit_bytes: usize) -> Self {
        Self(Mutex::new(DocumentShares::new(limit_bytes)))
    }

    /// The number of bytes in use.
    pub(crate) fn taken_bytes(&self) -> usize {
        self.shares().taken_bytes()
    }

    /// Waits for the memory of a document of this length.
    pub(crate) async fn reserve(&self, client: Client, bytes: usize) -> Result<Reservation<'_>, DocumentError> {
        let (waker, granted) = oneshot::channel();
        let ticket = self.change(|shares| shares.ask(client, bytes, waker));
        let reservation = Reservation { documents: self, ticket: Some(ticket), pace: DocumentPace::default() };
        within(DOCUMENT_WAIT, granted).await.map(|_| reservation).ok_or(DocumentError::NoMemory)
    }

    /// Reads a request's body of at most `bytes_max` bytes.
    pub(crate) async fn read(
        &self,
        exchange: &mut Exchange,
        client: Client,
        bytes_max: u64,
    ) -> Result<Document<'_>, DocumentError> {
        let expected_bytes = exchange.body_bytes().unwrap_or(bytes_max);
        if expected_bytes > bytes_max {
            return Err(BodyError::TooLarge { bytes_max }.into());
        }
        let expected_bytes = usize::try_from(expected_bytes).unwrap_or(usize::MAX);
        let mut document = Document { bytes: Vec::new(), reservation: None };
        let mut chunk = vec![0; READ_BYTES.min(expected_bytes.saturating_add(1))];
        loop {
            let count = match &mut document.reservation {
                Some(reservation) => reservation.read(exchange, &mut chunk).await?,
                None => exchange.read_body(&mut chunk).await?,
            };
            if count == 0 {
                return Ok(document);
            }
            let received_bytes = document.bytes.len() + count;
            if received_bytes > expected_bytes {
                return Err(BodyError::TooLarge { bytes_max }.into());
            }
            if received_bytes > FREE_DOCUMENT_BYTES && document.reservation.is_none() {
                document.reservation = Some(self.reserve(client.clone(), expected_bytes).await?);
                document.bytes.reserve_exact(expected_bytes - document.bytes.len());
            }
            document.bytes.extend_from_slice(&chunk[..count]);
        }
    }

    /// Changes the shares, and wakes the documents that get memory as a result.
    fn change<T>(&self, change: impl FnOnce(&mut Shares) -> T) -> T {
        let mut shares = self.shares();
        let result = change(&mut shares);
        for waker in shares.grant() {
            // A document that has stopped waiting is about to release its ticket.
            _ = waker.send(());
        }
        result
    }

    fn shares(&self) -> MutexGuard<'_, Shares> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reservation<'_> {
    /// Reads the next bytes of the document. Gives up if its client has stalled while others wait for memory.
    pub(crate) async fn read(&mut self, exchange: &mut Exchange, into: &mut [u8]) -> Result<usize, DocumentError> {
        let began = Instant::now();
        let read = async { exchange.read_body(into).await.map_err(DocumentError::Body) };
        let give_way = async {
            Timer::after(self.pace.time_left()).await;
            while !self.must_give_way() {
                Timer::after(STALLED_POLL_PERIOD).await;
            }
            Err(DocumentError::Stalled)
        };
        let count = smol::future::or(read, give_way).await?;
        self.pace.note(count, began.elapsed());
        Ok(count)
    }

    fn must_give_way(&self) -> bool {
        self.ticket.as_ref().is_some_and(|ticket| self.documents.shares().must_give_way(ticket))
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket.take() {
            self.documents.change(|shares| shares.release(ticket));
        }
    }
}
