//! Requests to a data server of this process. They go through its machine like all others, but need no socket and no text.
//!
//! Opening or writing a file blocks its thread while the disk hangs, so that is left to the threads of the disk. Small blobs
//! are packed, and the store never blocks for them, nor for a deletion. These requests run in the task of the caller.

mod body;

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError, RwLock, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::base::checksum::Checksum;
use lode_core::base::name::ObjectName;
use lode_core::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use lode_core::data_server::messages::{DataOperation, DataResponse, ReceiveFailure, SendFailure};
use lode_core::data_server::receiving::refusal_of;
use lode_core::http::refusal::Refusal;
use lode_core::http::select::{ObjectHead, Selection};
use lode_core::http::transfer::TransferFailure;
use lode_core::object::{BlobId, Properties};
use smol::channel::Receiver;

pub(crate) use self::body::LocalBody;
use super::node::Node;
use super::receive::{client, describe, disk};
use super::serve::{Caller, Service, serve};
use crate::base::chunks::CHUNK_BYTES;
use crate::base::workers::{Lane, Workers, lane, let_others_go_first};
use crate::disk::{Batch, BlobReader, BlobWriter, Loan, MAX_PACKED_BYTES, SHORT_BODY_BYTES, Written};
use crate::http::deadline::within;
use crate::node::engine::Engine;

/// How many requests may wait for the threads of one disk. If these hang, the machine never sees the requests.
const MOST_WAITING: usize = 16 * 1024;

/// The running [`Disks`](super::Disks) of this process, for [an API server](crate::api::ApiServerBuilder::local_disks).
/// Cheap to clone. It keeps no folder locked.
#[derive(Clone, Default)]
pub struct LocalDisks(Arc<RwLock<BTreeMap<DiskId, Entry>>>);

struct Entry {
    endpoint: ServerAddress,
    service: Weak<Service>,
    /// The disk was pulled out while its server ran, and another machine has it now.
    has_moved: AtomicBool,
}

/// One data server of this process.
pub(crate) struct LocalDisk {
    engine: Arc<Engine<Node>>,
    workers: Arc<Workers>,
    requires_labels: bool,
}

/// The body of a request.
pub(crate) enum Body {
    Empty,
    /// The caller keeps it until it stops waiting. So a request that waits for a hung thread keeps no body.
    /// It comes with its checksum, so that the disk need not hash it.
    Hashed(Weak<Bytes>, Checksum),
    Streamed(Receiver<Chunk>),
}

/// A part of a streamed body.
pub(crate) enum Chunk {
    /// The disk may keep them until more follow. Whole pages of a [`Buffer`](crate::base::chunks::Buffer) need no copy.
    Bytes(Bytes),
    /// They are written at once. A body that has batches has no other bytes.
    Batch(Batch, Loan),
    /// The body is complete, and has this checksum. The properties are added to the description of its blob.
    End(Checksum, Properties),
}

/// What a data server answers.
pub(crate) enum Answer {
    Response(DataResponse),
    Blob(ObjectHead, LocalBody),
}

impl LocalDisks {
    pub(super) fn insert(&self, disk: DiskId, endpoint: ServerAddress, service: &Arc<Service>) {
        let entry = Entry { endpoint, service: Arc::downgrade(service), has_moved: AtomicBool::new(false) };
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(disk, entry);
    }

    pub(super) fn remove(&self, disk: DiskId) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).remove(&disk);
    }

    /// Notes at which endpoint a disk is now.
    pub(crate) fn route(&self, disk: DiskId, endpoint: &ServerAddress) {
        if let Some(entry) = self.0.read().unwrap_or_else(PoisonError::into_inner).get(&disk) {
            entry.has_moved.store(*endpoint != entry.endpoint, Ordering::Relaxed);
        }
    }

    /// The disks that this process serves, and where other machines reach them.
    pub(crate) fn endpoints(&self) -> BTreeMap<DiskId, ServerAddress> {
        let disks = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let here = disks.iter().filter(|(_, entry)| !entry.has_moved.load(Ordering::Relaxed));
        here.map(|(disk, entry)| (*disk, entry.endpoint.clone())).collect()
    }

    /// Whether this process has started the server.
    pub(crate) fn has(&self, server: &ServerAddress) -> bool {
        server.disk().is_some_and(|disk| self.0.read().unwrap_or_else(PoisonError::into_inner).contains_key(&disk))
    }

    /// `None` if the server has to be asked over HTTP.
    pub(crate) fn find(&self, server: &ServerAddress) -> Option<LocalDisk> {
        let (disk, disks) = (server.disk()?, self.0.read().unwrap_or_else(PoisonError::into_inner));
        let entry = disks.get(&disk)?;
        let service = entry.service.upgrade().filter(|_| !entry.has_moved.load(Ordering::Relaxed))?;
        Some(LocalDisk {
            engine: Arc::clone(&service.engine),
            workers: service.workers.clone()?,
            requires_labels: false,
        })
    }
}

impl LocalDisk {
    /// Starts a request. `blob_bytes` is the length of the blob that it stores or reads, if that is known.
    pub(crate) fn start(self, operation: DataOperation, body: Body, blob_bytes: Option<u64>) -> Request {
        let is_small = blob_bytes.is_some_and(|bytes| bytes <= MAX_PACKED_BYTES) && !matches!(body, Body::Streamed(_));
        let may_block = if let (DataOperation::Get { name, .. }, Some(bytes)) = (&operation, blob_bytes) {
            !self.engine.own.store.reads_without_blocking(name, bytes)
        } else if let DataOperation::Held { blobs } = &operation {
            !self.engine.own.store.labels_without_blocking(blobs)
        } else {
            !is_small && !matches!(operation, DataOperation::Delete { .. })
        };
        let (Self { engine, workers, requires_labels }, operation) = (self, Box::new(operation));
        let (answer, answered) = oneshot::channel();
        // Each request has a handle of the engine.
        if Arc::strong_count(&engine) > MOST_WAITING || engine.driver.has_failed() {
            _ = answer.send(Answer::Response(DataResponse::Refused(Refusal::Busy)));
            return Request { work: None, answered, workers };
        }
        let work =
            async move { serve(&engine, Local { engine: &engine, body, answer, requires_labels }, operation).await };
        let mut request = Request { work: Some(work.boxed()), answered, workers };
        if may_block {
            request.hand_over();
        }
        request
    }

    /// Begins to read a whole blob. `None` if it is missing or damaged.
    ///
    /// # Errors
    /// If the server refuses for another reason, or does not answer in time.
    pub(crate) async fn read(
        self,
        name: ObjectName,
        timeout: Duration,
    ) -> Result<Option<(ObjectHead, LocalBody)>, TransferFailure> {
        let mut request = self.start(DataOperation::Get { name, selection: Selection::default() }, Body::Empty, None);
        match within(timeout, poll_fn(|cx| request.poll_answer(cx))).await.map_err(|_| TransferFailure::TimedOut)? {
            Ok(Answer::Blob(head, body)) => Ok(Some((head, body))),
            Ok(Answer::Response(DataResponse::Refused(Refusal::NotFound | Refusal::Corrupt { .. }))) => Ok(None),
            answer => unless_refused(answer).map(|_| unreachable!("a blob is sent or refused")),
        }
    }

    /// Makes [`held`](Self::held) fail if a label cannot be written.
    pub(crate) fn requiring_labels(self) -> Self {
        Self { requires_labels: true, ..self }
    }

    /// Returns which of these blobs the server holds, and has it store their labels.
    ///
    /// # Errors
    /// If the server refuses, or does not answer in time.
    pub(crate) async fn held(
        self,
        blobs: Vec<CommittedBlob>,
        timeout: Duration,
    ) -> Result<Vec<BlobId>, TransferFailure> {
        if blobs.len() > MAX_BLOBS_AT_A_TIME {
            return Err(TransferFailure::Refused { status: 400 });
        }
        let DataResponse::Held(held) = self.ask(DataOperation::Held { blobs }, timeout).await? else {
            unreachable!("the response fits the request")
        };
        Ok(held)
    }

    /// Removes blobs, and returns the status of HTTP for each.
    ///
    /// # Errors
    /// If the server has failed, or does not answer in time.
    pub(crate) async fn remove_many(self, blobs: &[BlobId], timeout: Duration) -> Result<Vec<u16>, TransferFailure> {
        // If its machine fails, that must not end the API server.
        let removing = std::panic::AssertUnwindSafe(super::batches::remove_many(&self.engine, blobs)).catch_unwind();
        let ended = within(timeout, removing).await.map_err(|_| TransferFailure::TimedOut)?;
        ended.map_err(|_| TransferFailure::BrokenOff { reason: "it has stopped".to_owned() })
    }

    /// Makes a request that moves no blob.
    ///
    /// # Errors
    /// If the server refuses it, or does not answer in time.
    pub(crate) async fn ask(
        self,
        operation: DataOperation,
        timeout: Duration,
    ) -> Result<DataResponse, TransferFailure> {
        match self.start(operation, Body::Empty, None).answer(timeout).await? {
            Answer::Response(response) => Ok(response),
            Answer::Blob(..) => unreachable!("only a read is answered with a blob"),
        }
    }
}

/// A request in progress. As over HTTP, the data server goes on with it if this is dropped, and so notices a disk that hangs.
pub(crate) struct Request {
    /// `None` if it is done, or the threads of the disk do it.
    work: Option<BoxFuture<'static, ()>>,
    answered: oneshot::Receiver<Answer>,
    workers: Arc<Workers>,
}

impl Request {
    /// Waits for the answer, which is no refusal.
    ///
    /// # Errors
    /// If the server refuses the request, or does not answer in time.
    pub(crate) async fn answer(self, timeout: Duration) -> Result<Answer, TransferFailure> {
        within(timeout, self).await.unwrap_or(Err(TransferFailure::TimedOut))
    }

    fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Result<Answer, oneshot::Canceled>> {
        // Taken out, so that work that has panicked is not handed over.
        if let Some(mut work) = self.work.take()
            && work.poll_unpin(cx).is_pending()
        {
            self.work = Some(work);
        }
        // Only the work answers. While we do it, no second wake-up is needed.
        match self.work {
            Some(_) => self.answered.try_recv().transpose().map_or(Poll::Pending, Poll::Ready),
            None => self.answered.poll_unpin(cx),
        }
    }

    fn hand_over(&mut self) {
        if let Some(work) = self.work.take()
            && let Some(executor) = self.workers.next()
        {
            lane::spawn(executor, work);
        }
    }
}

impl Future for Request {
    type Output = Result<Answer, TransferFailure>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.poll_answer(cx).map(unless_refused)
    }
}

fn unless_refused(answer: Result<Answer, oneshot::Canceled>) -> Result<Answer, TransferFailure> {
    match answer {
        Ok(Answer::Response(DataResponse::Refused(Refusal::NoSpace))) => Err(TransferFailure::Full),
        // Its status would not tell this from a disk that is only busy.
        Ok(Answer::Response(DataResponse::Refused(Refusal::DiskFailed { reason }))) => {
            Err(TransferFailure::BrokenOff { reason })
        }
        Ok(Answer::Response(DataResponse::Refused(refusal))) => {
            Err(TransferFailure::Refused { status: refusal.status() })
        }
        Ok(answer) => Ok(answer),
        Err(oneshot::Canceled) => Err(TransferFailure::BrokenOff { reason: "it has stopped".to_owned() }),
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        self.hand_over();
    }
}

/// The caller, as the data server sees it.
struct Local<'a> {
    engine: &'a Engine<Node>,
    body: Body,
    answer: oneshot::Sender<Answer>,
    requires_labels: bool,
}

impl Caller for Local<'_> {
    fn requires_labels(&self) -> bool {
        self.requires_labels
    }

    async fn write_body(&mut self, mut writer: Box<BlobWriter>, _: Option<u64>) -> Result<Written, ReceiveFailure> {
        let given_up = || client("the API server has given up");
        match &self.body {
            Body::Empty => {}
            Body::Hashed(held, checksum) => {
                writer.leave_hashing_to_sender();
                if let Some(turn) = writer.turn_to_share().await {
                    return Ok(writer.finish_shared(
                        turn,
                        Bytes::clone(&*held.upgrade().ok_or_else(given_up)?),
                        *checksum,
                    ));
                }
                write(&mut writer, &*held.upgrade().ok_or_else(given_up)?).await?;
                return Ok(writer.finish_hashed(*checksum));
            }
            Body::Streamed(chunks) => {
                writer.leave_hashing_to_sender();
                loop {
                    match chunks.recv().await.map_err(|_| given_up())? {
                        Chunk::Bytes(bytes) => write(&mut writer, &bytes).await?,
                        Chunk::Batch(batch, loan) => {
                            lane::go_to(Lane::Large).await;
                            writer.write_batch(batch, loan).await.map_err(disk)?;
                        }
                        Chunk::End(checksum, added) => return describe(writer.finish_hashed(checksum), &added),
                    }
                }
            }
        }
        Ok(writer.finish())
    }

    async fn send_blob(self, blob: BlobReader, head: ObjectHead, head_only: bool) -> Result<(), SendFailure> {
        let (first, length_bytes) = head.content.body().filter(|_| !head_only).unwrap_or_default();
        let (body, supplier) = match LocalBody::open(blob, first..first + length_bytes).await {
            Ok(opened) => opened,
            Err(failure) => {
                self.send_response(DataResponse::Refused(refusal_of(&failure))).await;
                return Err(SendFailure::Disk(failure));
            }
        };
        self.answer.send(Answer::Blob(head, body)).map_err(|_| SendFailure::Client)?;
        match supplier {
            Some(supplier) => supplier.run().await,
            None => Ok(()),
        }
    }

    async fn send_response(self, response: DataResponse) {
        if let DataResponse::Refused(refusal) = &response {
            self.engine.served.note_local(refusal);
        }
        let _caller_may_be_gone = self.answer.send(Answer::Response(response));
    }
}

async fn write(writer: &mut BlobWriter, bytes: &Bytes) -> Result<(), ReceiveFailure> {
    for chunk in bytes.chunks(CHUNK_BYTES) {
        if chunk.len() as u64 > SHORT_BODY_BYTES {
            lane::go_to(Lane::Large).await;
            let_others_go_first().await;
        }
        writer.write_part(chunk, Some(bytes)).await.map_err(disk)?;
    }
    Ok(())
}
