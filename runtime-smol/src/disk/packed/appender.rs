//! The thread that writes the segments. All changes and labels that arrive during one sync share the next (group commit).
//! While it is busy, it also waits a moment for more.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::channel::oneshot;
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::data_server::segments::{Change, Gathering, Labeled, Limits, Log, Scattered, SegmentId};
use lode_core::object::BlobId;

use super::folder::{Folder, IndexOf, store_error};
use super::{Counted, migration};
use crate::base::machine::Machine;
use crate::disk::Shared;
use crate::disk::error::{Doing, StoreError};

/// A batch takes no further change once it has this many changes, or bytes.
const BATCH_CHANGES: usize = 1024;
const BATCH_BYTES: usize = 2 << 20;

/// Further blobs are refused while so many bytes wait, so that a disk that hangs does not use up the memory.
fn queue_bytes() -> usize {
    Machine::this().memory_share(64, 64 << 20..=512 << 20)
}

/// An order has at most this many labels, and a batch takes no further order once it has as many.
const LABELS_AT_A_TIME: usize = 256;

/// How often the dead bytes are counted, and the files that are open for writing are closed.
const TICK: Duration = Duration::from_secs(1);

/// How often the folder gets a new stamp while it changes.
const STAMP_EVERY: Duration = Duration::from_secs(60);

type Outcome<T> = Result<T, StoreError>;

/// Owns the threads that write segments. Dropping it blocks until all pending orders are done.
pub(in crate::disk) struct Appender {
    pub(in crate::disk) orders: Orders,
    /// The segments that had gaps at the start.
    pub(super) with_gaps: BTreeSet<SegmentId>,
    /// By how much the segments were shorter at the start than the last run left them.
    pub(in crate::disk) lost_bytes: u64,
    /// Dropping this stops the packing of old files.
    packing: Option<Sender<()>>,
    /// Declared last: the threads end only once the channels are closed.
    threads: Vec<Joined>,
}

struct Joined(Option<JoinHandle<()>>);

/// The queue of the thread.
#[derive(Clone)]
pub(in crate::disk) struct Orders {
    sender: Sender<Order>,
    queued: Queued,
}

/// The blobs that the thread has not taken yet.
#[derive(Clone, Default)]
struct Queued {
    blobs: Arc<AtomicUsize>,
    bytes: Arc<AtomicUsize>,
}

enum Order {
    Commit(Vec<Bytes>, Change, oneshot::Sender<Outcome<bool>>, [Counted; 2]),
    Delete(Vec<BlobId>, oneshot::Sender<Vec<Outcome<bool>>>),
    Label(Vec<CommittedBlob>, oneshot::Sender<Vec<Outcome<Labeled>>>),
}

/// Who waits for the outcomes of changes.
enum Waiting {
    One(oneshot::Sender<Outcome<bool>>),
    Many(usize, oneshot::Sender<Vec<Outcome<bool>>>),
}

struct Writer {
    shared: Arc<Shared>,
    log: Log<Folder, IndexOf>,
    queued: Queued,
    gathering: Gathering,
    began: Instant,
    /// The last failure of compaction or of a checkpoint that was logged.
    told: Option<StoreError>,
    /// The segments whose gaps were logged.
    told_gaps: BTreeSet<SegmentId>,
    /// When the first change since the last stamp was made.
    unstamped_since: Option<Instant>,
}

impl Appender {
    /// Loads the index, and starts the thread. Blocks.
    pub(in crate::disk) fn start(shared: &Arc<Shared>) -> Outcome<Self> {
        let (log, queued) = (open_log(shared)?, Queued::default());
        let lost_bytes = shared.layout.stamped_length().unwrap_or(0).saturating_sub(log.stored_bytes());
        shared.layout.stamp_length(log.stored_bytes());
        let with_gaps = log.segments_with_gaps();
        let (blobs, root) = (shared.packed.index().rotten().count(), shared.layout.root().display());
        if blobs > 0 {
            tracing::error!(blobs, %root, "damaged blobs were found at startup; the next copy check replaces those \
                that have a good copy elsewhere");
        }
        let writer = Writer {
            shared: Arc::clone(shared),
            log,
            queued: queued.clone(),
            gathering: Gathering::default(),
            began: Instant::now(),
            told: None,
            told_gaps: BTreeSet::new(),
            unstamped_since: None,
        };
        let (sender, waiting) = channel();
        let thread = spawn(shared, "lode-segments", move || writer.run(&waiting))?;
        Ok(Self { orders: Orders { sender, queued }, with_gaps, lost_bytes, packing: None, threads: vec![thread] })
    }

    /// Starts to pack the small files of earlier releases.
    pub(in crate::disk) fn start_packing(&mut self, shared: &Arc<Shared>) -> Outcome<()> {
        let (packing, stop) = channel();
        let (store, orders) = (Arc::clone(shared), self.orders.clone());
        self.threads.push(spawn(shared, "lode-packing", move || migration::pack_files(&store, &orders, &stop))?);
        self.packing = Some(packing);
        Ok(())
    }
}

/// Loads the index. Blocks.
pub(super) fn open_log(shared: &Arc<Shared>) -> Outcome<Log<Folder, IndexOf>> {
    let limits = Limits::of_disk(shared.readable_space()?.total_bytes);
    // The keys of this hasher come from the operating system.
    let secret = RandomState::new().hash_one(());
    let log = Log::open(Folder::new(shared), IndexOf(Arc::clone(shared)), limits, secret);
    log.map_err(|error| store_error(shared, error))
}

fn spawn(shared: &Shared, name: &str, work: impl FnOnce() + Send + 'static) -> Outcome<Joined> {
    let thread = thread::Builder::new().name(name.to_owned()).spawn(work);
    Ok(Joined(Some(thread.map_err(|error| StoreError::from_io(Doing::Opening, shared.layout.root(), &error))?)))
}

impl Drop for Joined {
    fn drop(&mut self) {
        // If the thread has panicked, that has already been reported.
        drop(self.0.take().map(JoinHandle::join));
    }
}

impl Orders {
    /// Queues a change at once. The future ends when it is durable, and tells whether the blob was packed before.
    /// A full queue refuses blobs, but no deletions.
    pub(in crate::disk) fn commit(&self, change: Change) -> impl Future<Output = Outcome<bool>> + use<> {
        self.commit_parts(Vec::new(), change)
    }

    /// Like [`commit`](Self::commit), for a blob whose payload has `lead` before it.
    pub(in crate::disk) fn commit_parts(
        &self,
        lead: Vec<Bytes>,
        change: Change,
    ) -> impl Future<Output = Outcome<bool>> + use<> {
        let (done, outcome) = oneshot::channel();
        let bytes = change.new.as_ref().map_or(0, |new| lead.iter().map(Bytes::len).sum::<usize>() + new.payload.len());
        if bytes > 0 && self.queued.bytes.load(Ordering::Relaxed) >= queue_bytes() {
            drop(done.send(Err(StoreError::Overloaded)));
        } else {
            let counted = [Counted::new(&self.queued.blobs, bytes.min(1)), Counted::new(&self.queued.bytes, bytes)];
            // An order is dropped without an answer if the store is failing, or the thread has panicked.
            drop(self.sender.send(Order::Commit(lead, change, done, counted)));
        }
        async { outcome.await.unwrap_or(Err(StoreError::Failing)) }
    }

    /// Deletes blobs durably, a thousand with one sync. Tells for each whether it was packed.
    pub(in crate::disk) async fn delete_many(&self, blobs: &[BlobId]) -> Vec<Outcome<bool>> {
        let mut outcomes = Vec::with_capacity(blobs.len());
        for blobs in blobs.chunks(BATCH_CHANGES) {
            let (done, outcome) = oneshot::channel();
            drop(self.sender.send(Order::Delete(blobs.to_vec(), done)));
            outcomes.extend(outcome.await.unwrap_or_else(|_| vec![Err(StoreError::Failing); blobs.len()]));
        }
        outcomes
    }

    /// Writes labels durably, and tells what came of each.
    pub(in crate::disk) async fn label(&self, blobs: &[CommittedBlob]) -> Vec<Outcome<Labeled>> {
        let mut outcomes = Vec::with_capacity(blobs.len());
        for blobs in blobs.chunks(LABELS_AT_A_TIME) {
            let (done, outcome) = oneshot::channel();
            drop(self.sender.send(Order::Label(blobs.to_vec(), done)));
            outcomes.extend(outcome.await.unwrap_or_else(|_| vec![Err(StoreError::Failing); blobs.len()]));
        }
        outcomes
    }
}

impl Writer {
    fn run(mut self, orders: &Receiver<Order>) {
        let (mut maintain_at, mut tick_at, mut has_clients) = (self.began, self.began, false);
        while !self.shared.syncer.is_failing() {
            let now = Instant::now();
            if now >= maintain_at {
                maintain_at = self.maintain(now).min(now + TICK);
                // While clients write, they get at least half of the time.
                if std::mem::take(&mut has_clients) {
                    maintain_at = maintain_at.max(now + 2 * now.elapsed().min(TICK));
                }
            }
            if now >= tick_at {
                tick_at = now + TICK;
                self.tick();
            }
            match orders.recv_timeout(maintain_at.saturating_duration_since(Instant::now())) {
                Ok(_) if self.shared.syncer.is_failing() => {}
                Ok(first) => {
                    // It sleeps, because a wait for the channel would wake it for each order.
                    if self.queued.bytes.load(Ordering::Relaxed) < BATCH_BYTES / 2 {
                        thread::sleep(self.gathering.wait());
                    }
                    self.carry_out(std::iter::once(first).chain(orders.try_iter()));
                    has_clients = true;
                    self.unstamped_since.get_or_insert(now);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return self.stamp_after(Duration::ZERO),
            }
        }
    }

    /// Carries out as many of the orders as make one batch.
    fn carry_out(&mut self, orders: impl Iterator<Item = Order>) {
        let (mut changes, mut waiting, mut bytes) = (Vec::new(), Vec::new(), 0);
        let (mut labels, mut labeling) = (Vec::new(), Vec::new());
        for order in orders {
            match order {
                Order::Commit(lead, change, done, [_no_longer_queued, length]) => {
                    bytes += length.1;
                    changes.push((lead, change));
                    waiting.push(Waiting::One(done));
                }
                Order::Delete(blobs, done) => {
                    changes.extend(blobs.iter().map(|&blob| (Vec::new(), Change { blob, new: None })));
                    waiting.push(Waiting::Many(blobs.len(), done));
                }
                Order::Label(blobs, done) => {
                    labels.extend(blobs.iter().map(|one| (one.blob, one.label())));
                    labeling.push((blobs.len(), done));
                }
            }
            if bytes >= BATCH_BYTES || changes.len() >= BATCH_CHANGES || labels.len() >= LABELS_AT_A_TIME {
                break;
            }
        }
        let failed = |error| store_error(&self.shared, error);
        let leads: Vec<Vec<&[u8]>> = changes.iter().map(|(lead, _)| lead.iter().map(Bytes::as_ref).collect()).collect();
        let scattered: Vec<_> =
            leads.iter().zip(&changes).map(|(lead, (_, change))| Scattered { lead, change }).collect();
        let began = Instant::now();
        let (labeled, committed) = self.log.label_and_commit_scattered(&labels, &scattered);
        // This frees their buffers before the clients need new ones.
        let blobs = changes.into_iter().filter(|(_, change)| change.new.is_some()).count();
        self.gathering.note(blobs + labels.len() + self.queued.blobs.load(Ordering::Relaxed), began.elapsed());
        let mut committed = committed.into_iter().map(|outcome| outcome.map_err(failed));
        for one in waiting {
            // Sending fails if the caller no longer waits for the answer.
            match one {
                Waiting::One(done) => drop(done.send(committed.next().unwrap_or(Err(StoreError::Failing)))),
                Waiting::Many(count, done) => drop(done.send(committed.by_ref().take(count).collect())),
            }
        }
        let mut labeled = labeled.into_iter().map(|outcome| outcome.map_err(failed));
        for (count, done) in labeling {
            drop(done.send(labeled.by_ref().take(count).collect()));
        }
    }

    /// Returns when to call this again.
    fn maintain(&mut self, now: Instant) -> Instant {
        let start = lode_core::base::time::Instant::START;
        match self.log.maintain(start + (now - self.began), self.shared.kept_free_bytes.load(Ordering::Relaxed)) {
            Ok(next) => self.began + (next - start),
            Err(error) => {
                let error = store_error(&self.shared, error);
                if self.told.as_ref() != Some(&error) {
                    tracing::warn!(%error, "segments could not be compacted, or their index saved; trying again soon");
                    self.told = Some(error);
                }
                now + TICK
            }
        }
    }

    fn stamp_after(&mut self, delay: Duration) {
        if self.shared.layout.is_stamped_length_withdrawn() {
            self.unstamped_since.get_or_insert_with(Instant::now);
        }
        if self.unstamped_since.take_if(|since| since.elapsed() >= delay).is_some() {
            self.shared.layout.stamp_length(self.log.stored_bytes());
        }
    }

    fn tick(&mut self) {
        self.stamp_after(STAMP_EVERY);
        self.shared.packed.dead_bytes.store(self.log.dead_bytes(), Ordering::Relaxed);
        self.shared.packed.checkpoint_room.store(self.log.checkpoint_room(), Ordering::Relaxed);
        for segment in self.log.segments_with_gaps() {
            if self.told_gaps.insert(segment) {
                let path = self.shared.segment_path(segment.file());
                tracing::error!(path = %path.display(), "a part of a segment could not be read, or is damaged; its blobs are skipped");
            }
        }
        self.log.files().close();
        let blobs = self.log.take_lost();
        if blobs > 0 {
            let root = self.shared.layout.root().display();
            tracing::error!(blobs, %root, "compaction has found damaged blobs; those that have a good copy elsewhere \
                are replaced");
            self.shared.packed.dropped_blobs.fetch_add(blobs, Ordering::Relaxed);
        }
    }
}
