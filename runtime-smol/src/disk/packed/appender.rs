//! The thread that writes the segments. All changes and labels that arrive during one sync share the next (group commit).

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use futures::channel::oneshot;
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::data_server::segments::{Change, Labeled, Limits, Log, SegmentId};

use super::folder::{Folder, IndexOf, store_error};
use super::{Counted, migration};
use crate::disk::Shared;
use crate::disk::error::{Doing, StoreError};

/// A batch takes no further change once it has this many changes, or bytes.
const BATCH_CHANGES: usize = 1024;
const BATCH_BYTES: usize = 2 << 20;

/// Further blobs are refused while so many bytes wait, so that a disk that hangs does not use up the memory.
const QUEUE_BYTES: usize = 64 << 20;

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
    queued_bytes: Arc<AtomicUsize>,
}

enum Order {
    Commit(Change, oneshot::Sender<Outcome<bool>>, Counted),
    Label(Vec<CommittedBlob>, oneshot::Sender<Vec<Outcome<Labeled>>>),
}

struct Writer {
    shared: Arc<Shared>,
    log: Log<Folder, IndexOf>,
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
        let limits = Limits::of_disk(shared.readable_space()?.total_bytes);
        // The keys of this hasher come from the operating system.
        let secret = RandomState::new().hash_one(());
        let log = Log::open(Folder::new(shared), IndexOf(Arc::clone(shared)), limits, secret);
        let log = log.map_err(|error| store_error(shared, error))?;
        shared.layout.stamp();
        let with_gaps = log.segments_with_gaps();
        let writer = Writer {
            shared: Arc::clone(shared),
            log,
            began: Instant::now(),
            told: None,
            told_gaps: BTreeSet::new(),
            unstamped_since: None,
        };
        let (sender, waiting) = channel();
        let thread = spawn(shared, "lode-segments", move || writer.run(&waiting))?;
        Ok(Self {
            orders: Orders { sender, queued_bytes: Arc::default() },
            with_gaps,
            packing: None,
            threads: vec![thread],
        })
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
        let (done, outcome) = oneshot::channel();
        let bytes = change.new.as_ref().map_or(0, |new| new.payload.len());
        if bytes > 0 && self.queued_bytes.load(Ordering::Relaxed) >= QUEUE_BYTES {
            drop(done.send(Err(StoreError::Overloaded)));
        } else {
            // An order is dropped without an answer if the store is failing, or the thread has panicked.
            drop(self.sender.send(Order::Commit(change, done, Counted::new(&self.queued_bytes, bytes))));
        }
        async { outcome.await.unwrap_or(Err(StoreError::Failing)) }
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
        for order in orders.take(BATCH_CHANGES) {
            match order {
                Order::Commit(change, done, _no_longer_queued) => {
                    bytes += change.new.as_ref().map_or(0, |new| new.payload.len());
                    changes.push(change);
                    waiting.push(done);
                }
                Order::Label(blobs, done) => {
                    labels.extend(blobs.iter().map(|one| (one.blob, one.label())));
                    labeling.push((blobs.len(), done));
                }
            }
            if bytes >= BATCH_BYTES || labels.len() >= LABELS_AT_A_TIME {
                break;
            }
        }
        let failed = |error| store_error(&self.shared, error);
        let (labeled, committed) = self.log.label_and_commit(&labels, &changes);
        for (done, outcome) in waiting.into_iter().zip(committed) {
            // Sending fails if the caller no longer waits for the answer.
            drop(done.send(outcome.map_err(failed)));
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
        if self.unstamped_since.take_if(|since| since.elapsed() >= delay).is_some() {
            self.shared.layout.stamp();
        }
    }

    fn tick(&mut self) {
        self.stamp_after(STAMP_EVERY);
        self.shared.packed.dead_bytes.store(self.log.dead_bytes(), Ordering::Relaxed);
        self.shared.packed.checkpoint_room.store(self.log.checkpoint_room(), Ordering::Relaxed);
        for segment in self.log.segments_with_gaps() {
            if self.told_gaps.insert(segment) {
                let path = self.shared.segment_path(segment.file());
                tracing::error!(path = %path.display(), "a part of a segment could not be read; its blobs are left out");
            }
        }
        self.log.files().close();
        let blobs = self.log.take_lost();
        if blobs > 0 {
            let root = self.shared.layout.root().display();
            tracing::error!(blobs, %root, "compaction has found damaged blobs; the next copy check replaces these copies");
        }
    }
}
