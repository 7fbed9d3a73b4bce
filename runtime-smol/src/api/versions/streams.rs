//! Streams a body to several data servers, each at its own speed.
//!
//! Each copy has a task and a queue. [`Pace`] decides when the body waits for slow copies, and when one is abandoned.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use lode_core::address::ServerAddress;
use lode_core::api_server::messages::ApiInput;
use lode_core::catalog::Properties;
use lode_core::id::OperationId;
use lode_core::inventory::Notes;
use lode_core::transfer::pace::{Pace, Progress, Step};
use lode_core::transfer::{BodyFault, TransferFailure, UploadOutcome};
use smol::Task;
use smol::channel::{Receiver, Sender};

use super::super::ask::finish;
use super::super::failure::{failure_of_status, transfer_failure};
use super::super::node::Node;
use super::copy::{NewBlob, Sent, failed, local_outcome, outcome_of};
use crate::clock::within;
use crate::data::local::{Body, Chunk, LocalDisk};
use crate::engine::Engine;
use crate::http::client::{ClientLimits, Response, UploadState};
use crate::http::deadline::Deadline;

/// What to send, and under which conditions.
#[derive(Debug, Clone)]
pub(super) struct StreamTerms {
    pub(super) blob: Arc<NewBlob>,
    /// The length of the body, if known.
    pub(super) bytes: Option<u64>,
    /// Whether properties of the object follow the body.
    pub(super) is_described_behind: bool,
    /// How far the fastest copy may be ahead of the slowest, in bytes. This much of the body is buffered, plus one
    /// piece.
    pub(super) lead_bytes: usize,
    /// How many copies must be stored.
    pub(super) quorum: usize,
    /// Time limit for the response after the end of the body.
    pub(super) answer_timeout: Duration,
    /// How long a copy may stall while a quorum of others waits for it.
    pub(super) standstill_timeout: Duration,
}

/// All copies that are being sent. Dropping this aborts them.
pub(super) struct Streams<'a> {
    engine: &'a Engine<Node>,
    streams: Vec<Stream>,
    quorum: usize,
    pace: Pace,
    /// Receives a message whenever a copy has made progress or ended.
    moved: Receiver<()>,
}

/// One copy. Its task reports the outcome to the state machine, unless the copy is aborted.
struct Stream {
    upload: OperationId,
    parts: Sender<Part>,
    counters: Arc<Counters>,
    task: Task<()>,
}

/// The progress of a copy.
#[derive(Debug, Default)]
struct Counters {
    /// Bytes in the queue, including those being written.
    waiting_bytes: AtomicUsize,
    /// Bytes that the operating system or a local disk has accepted.
    sent_bytes: Arc<AtomicU64>,
}

enum Part {
    Piece(Arc<[u8]>),
    /// The body is complete, with this length and checksum, and these further properties.
    End(Sent, Properties),
}

impl<'a> Streams<'a> {
    /// Starts all copies.
    pub(super) fn open(
        engine: &'a Engine<Node>,
        copies: Vec<(OperationId, ServerAddress)>,
        terms: StreamTerms,
    ) -> Self {
        // A capacity of one is enough, since a second notification would add no information.
        let (moves, moved) = smol::channel::bounded(1);
        let open = |(upload, server)| Stream::open(engine, upload, server, terms.clone(), moves.clone());
        let streams = copies.into_iter().filter_map(open).collect();
        let pace = Pace::new(terms.quorum, terms.lead_bytes as u64, terms.standstill_timeout);
        Self { engine, streams, quorum: terms.quorum, pace, moved }
    }

    /// Whether enough copies are left for the upload to succeed.
    pub(super) fn may_count(&self) -> bool {
        self.streams.iter().filter(|stream| !stream.has_ended()).count() >= self.quorum
    }

    /// Passes a piece to all copies, after waiting for those that are too far behind.
    pub(super) async fn give(&mut self, piece: &[u8]) {
        self.wait_for_the_slow().await;
        let piece: Arc<[u8]> = piece.into();
        for stream in &self.streams {
            stream.counters.waiting_bytes.fetch_add(piece.len(), Ordering::Relaxed);
            // A copy that has ended accepts no more data.
            let _taken = stream.parts.try_send(Part::Piece(Arc::clone(&piece)));
        }
    }

    /// Marks the end of the body. Each copy then continues on its own and reports its outcome to the state machine.
    ///
    /// `properties` became known with the end of the body, and are stored with each copy.
    pub(super) fn finish(self, sent: Sent, properties: &Properties) {
        for stream in self.streams {
            let _taken = stream.parts.try_send(Part::End(sent, properties.clone()));
            stream.task.detach();
        }
    }

    /// Aborts all copies because of an error in the body.
    pub(super) async fn body_fault(self, fault: &BodyFault) {
        for stream in self.streams {
            stream.break_off(self.engine, UploadOutcome::BodyFault(fault.clone())).await;
        }
    }

    /// Aborts all copies because there are too few of them.
    pub(super) async fn give_up(self) {
        for stream in self.streams {
            stream.break_off(self.engine, failed(TransferFailure::GivenUp, false)).await;
        }
    }

    async fn wait_for_the_slow(&mut self) {
        loop {
            self.streams.retain(|stream| !stream.has_ended());
            match self.pace.check(self.engine.driver.now(), self.streams.iter().map(Stream::progress)) {
                Step::Wait(timeout) => _ = within(timeout, self.moved.recv()).await,
                Step::Abandon(upload) => {
                    tracing::debug!(?upload, "a copy is given up because it makes no progress and delays the others");
                    let standing = self.streams.extract_if(.., |stream| stream.upload == upload).next();
                    if let Some(stream) = standing {
                        stream.break_off(self.engine, failed(TransferFailure::TimedOut, false)).await;
                    }
                }
                Step::GoOn | _ => return,
            }
        }
    }
}

impl Stream {
    fn open(
        engine: &Engine<Node>,
        upload: OperationId,
        server: ServerAddress,
        terms: StreamTerms,
        moves: Sender<()>,
    ) -> Option<Self> {
        // The caller limits how much is in this queue.
        let (parts, coming) = smol::channel::unbounded();
        let counters = Arc::new(Counters::default());
        let of_the_task = Arc::clone(&counters);
        let task = engine.spawn_owned(move |engine| async move {
            let outcome = match engine.own.local.find(&server) {
                Some(disk) => carry_locally(disk, &terms, coming, &of_the_task, &moves).await,
                None => carry(&engine, &server, &terms, coming, &of_the_task, &moves).await,
            };
            engine.feed(ApiInput::Uploaded { upload, outcome });
            notify(&moves);
        });
        Some(Self { upload, parts, counters, task: task? })
    }

    /// Whether the task accepts no more data.
    fn has_ended(&self) -> bool {
        self.parts.is_closed()
    }

    fn progress(&self) -> Progress {
        let waiting_bytes = self.counters.waiting_bytes.load(Ordering::Relaxed) as u64;
        Progress { upload: self.upload, waiting_bytes, sent_bytes: self.counters.sent_bytes.load(Ordering::Relaxed) }
    }

    /// Closes the connection. Reports the outcome to the state machine, unless the task has already reported one.
    async fn break_off(self, engine: &Engine<Node>, outcome: UploadOutcome) {
        if self.task.cancel().await.is_none() {
            engine.feed(ApiInput::Uploaded { upload: self.upload, outcome });
        }
    }
}

/// Sends the queued data to one server and returns the outcome. The queue is closed once this has returned.
async fn carry(
    engine: &Engine<Node>,
    server: &ServerAddress,
    terms: &StreamTerms,
    parts: Receiver<Part>,
    counters: &Counters,
    moves: &Sender<()>,
) -> UploadOutcome {
    let mut request = terms.blob.request().head_limit(terms.answer_timeout);
    let length = terms.bytes.map(|bytes| bytes.to_string());
    if terms.is_described_behind {
        request = length.iter().fold(request, |request, length| request.header(Notes::LENGTH, length));
    }
    let announced_bytes = terms.bytes.filter(|_| !terms.is_described_behind);
    let mut to = match engine.own.client.upload(server, &request, announced_bytes).await {
        Ok(to) => to.counted_in(Arc::clone(&counters.sent_bytes)),
        Err(error) => return failed(transfer_failure(&error), false),
    };
    while let Ok(part) = parts.recv().await {
        let piece = match part {
            Part::Piece(piece) => piece,
            Part::End(sent, properties) => {
                let trailer = (!properties.is_empty()).then(|| format!("{}: {properties}", Notes::PROPERTIES));
                return outcome_of(to.finish_with(&trailer.unwrap_or_default()).await, sent, false).await;
            }
        };
        match to.write(&piece).await {
            Ok(UploadState::Open) => {
                counters.waiting_bytes.fetch_sub(piece.len(), Ordering::Relaxed);
                notify(moves);
            }
            Ok(UploadState::Answered) => {
                return match to.finish().await {
                    Ok(response) => refused_early(response).await,
                    Err(error) => failed(transfer_failure(&error), false),
                };
            }
            Err(error) => return failed(transfer_failure(&error), false),
        }
    }
    cut_short()
}

/// Like [`carry`], for a data server of this process.
async fn carry_locally(
    disk: LocalDisk,
    terms: &StreamTerms,
    parts: Receiver<Part>,
    counters: &Counters,
    moves: &Sender<()>,
) -> UploadOutcome {
    let (chunks, body) = smol::channel::bounded(1);
    let request = disk.start(terms.blob.operation(terms.bytes), Body::Streamed(body), terms.bytes);
    let (mut deadline, stall_timeout) = (Deadline::new(), ClientLimits::default().stall);
    while let Ok(part) = parts.recv().await {
        let (bytes, chunk, end) = match part {
            Part::Piece(piece) => (piece.len(), Chunk::Bytes(piece), None),
            Part::End(sent, properties) => (0, Chunk::End(properties), Some(sent)),
        };
        let Ok(taken) = deadline.within(stall_timeout, chunks.send(chunk)).await else {
            return failed(TransferFailure::TimedOut, false);
        };
        if let Some(sent) = end {
            return local_outcome(request.answer(terms.answer_timeout).await, sent, false);
        }
        if taken.is_err() {
            return request.await.err().map_or_else(cut_short, |refused| failed(refused, false));
        }
        counters.sent_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        counters.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
        notify(moves);
    }
    cut_short()
}

fn cut_short() -> UploadOutcome {
    failed(TransferFailure::BrokenOff { reason: "the rest of the body did not arrive".to_owned() }, false)
}

async fn refused_early(response: Response) -> UploadOutcome {
    let status = response.status();
    finish(response).await;
    let failure = match status {
        200..=299 => TransferFailure::BrokenOff { reason: "it answered before the end of the body".to_owned() },
        status => failure_of_status(status),
    };
    failed(failure, false)
}

fn notify(moves: &Sender<()>) {
    // If the channel is full, a notification is already pending.
    let _already_told = moves.try_send(());
}
