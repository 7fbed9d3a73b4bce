//! The writer thread: takes all waiting writes and commits them together.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use futures::channel::oneshot;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::gathering::{Gathering, Pause};
use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::room::may_use_reserve;
use rusqlite::{Connection, TransactionBehavior};
use smol::channel::{Receiver, Sender};

use super::change_log::carry_out;
use super::checkpoint::{Checkpoints, SYNC_FAILED, has_lost_pages};
use super::commit::{Commits, as_commit};
use super::failure::{lack_of_room, reason};
use super::journal::has_surely_forgotten;
use super::mirror::{self, MirroredFile};
use super::open::check_schema;
use super::place::FileId;
use super::room::Reserve;
use super::tail::Tail;
use crate::base::clock::time_of_day;

/// Capacity of the writer's queue. When it is full, callers wait for a place in it.
const MOST_WAITING: usize = 1024;

/// The error message while the remaining space is reserved for deletions.
const NO_ROOM: &str = "the disk is almost full, or its quota is used up, so no objects are accepted: free some space on the disk that holds the catalog";

/// A transaction accepts no more writes once it has this many rows.
const ROWS_TOGETHER: usize = 2048;

/// The result that the caller receives.
pub(super) type Outcome = Result<Answer, CatalogFailure>;

/// A write in the queue.
pub(super) struct Order {
    /// The caller holds it too, so that its thread frees it, and not the writer.
    request: Arc<Request>,
    outcome: oneshot::Sender<Outcome>,
}

/// A running [`Writer`].
pub(super) struct WriterThread {
    pub(super) orders: Sender<Order>,
    thread: Option<JoinHandle<()>>,
    /// The length of the queue at which a caller must unpark the writer. Earlier writes do not end its pause.
    wake_at: Arc<AtomicUsize>,
}

impl WriterThread {
    pub(super) async fn write(&self, request: Request) -> Outcome {
        let (request, (outcome, told)) = (Arc::new(request), oneshot::channel());
        let ended = || "its writer thread has exited".to_owned();
        if self.orders.send(Order { request: Arc::clone(&request), outcome }).await.is_err() {
            return Err(CatalogFailure::Unavailable { reason: ended() });
        }
        if let Some(writer) = self.thread.as_ref().filter(|_| self.orders.len() >= self.wake_at.load(Ordering::SeqCst))
        {
            writer.thread().unpark();
        }
        told.await.unwrap_or_else(|_| Err(CatalogFailure::Unknown { reason: ended() }))
    }
}

impl Drop for WriterThread {
    /// Waits for the thread. When SQLite closes the file, it removes the journal by its name. If another catalog had that place
    /// by then, it would lose its journal.
    fn drop(&mut self) {
        self.orders.close();
        // The thread itself may drop the catalog, with a cancelled task that it wakes.
        if let Some(writer) = self.thread.take().filter(|writer| writer.thread().id() != thread::current().id()) {
            let _has_panicked = writer.join();
        }
    }
}

/// Whether requests may change the catalog.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Changes {
    Allowed,
    Refused,
}

/// Runs writes until the queue is closed.
pub(super) struct Writer {
    connection: Connection,
    checkpoints: Checkpoints,
    reserve: Reserve,
    tail: Tail,
    /// The name that the catalog was opened with. It may be a symbolic link to `path`.
    name: PathBuf,
    path: PathBuf,
    /// The file that was opened.
    file: Option<FileId>,
    mirror: Option<MirroredFile>,
    changes: Changes,
}

/// Why a transaction failed, with the message from SQLite.
enum Broken {
    /// It could not begin.
    NotBegun(String),
    /// The disk was full. The transaction was rolled back.
    NoRoom(String),
    /// A statement or the commit failed. The transaction was rolled back.
    Undone(String),
    /// The commit failed, but the transaction may still turn out to be committed.
    Open(String),
}

impl Writer {
    pub(super) fn new(connection: Connection, name: &Path, path: &Path, file: Option<FileId>) -> Self {
        let (checkpoints, reserve) = (Checkpoints::new(path, file), Reserve::open(path));
        Self {
            connection,
            checkpoints,
            reserve,
            tail: Tail::open(path),
            name: name.to_owned(),
            path: path.to_owned(),
            file,
            mirror: mirror::at(path),
            changes: Changes::Allowed,
        }
    }

    pub(super) const fn with_changes(mut self, changes: Changes) -> Self {
        self.changes = changes;
        self
    }

    /// Fails if the file no longer has its name. SQLite would go on writing to it, and all of that would be lost when
    /// the process ends.
    fn check_file(&self) -> Result<(), String> {
        // Each member of a mirror checks its own files.
        if self.mirror.is_some() {
            return Ok(());
        }
        super::place::if_replaced(&self.name, self.file).map_or(Ok(()), Err)
    }

    pub(super) fn spawn(self) -> io::Result<WriterThread> {
        let (orders, waiting) = smol::channel::bounded(MOST_WAITING);
        let wake_at = Arc::new(AtomicUsize::new(usize::MAX));
        let shared = Arc::clone(&wake_at);
        let thread = thread::Builder::new().name("catalog".to_owned()).spawn(move || self.run(&waiting, &shared))?;
        Ok(WriterThread { orders, thread: Some(thread), wake_at })
    }

    /// Blocks until the queue is closed.
    fn run(mut self, orders: &Receiver<Order>, wake_at: &AtomicUsize) {
        let mut gathering = Gathering::default();
        while let Ok(first) = orders.recv_blocking() {
            while let Some(pause) = gathering.next_pause(orders.len()) {
                sleep(pause, orders, wake_at);
            }
            // A failed sync of a checkpoint closes the queue, and the writes in it must not read the lost pages.
            if orders.is_closed() {
                tell_all(vec![first], &CatalogFailure::Unavailable { reason: SYNC_FAILED.to_owned() });
                continue;
            }
            let mut rows = first.request.profile().rows;
            let mut together = vec![first];
            while rows < ROWS_TOGETHER
                && let Ok(next) = orders.try_recv()
            {
                rows = rows.saturating_add(next.request.profile().rows);
                together.push(next);
            }
            // Skip writes whose callers have gone away: they have not been started.
            together.retain(|order| !order.outcome.is_canceled());
            if !together.is_empty() {
                let begun = Instant::now();
                let done = self.in_one_transaction_with_room(&together);
                gathering.note(together.len() + orders.len(), begun.elapsed());
                self.answer(together, done);
                if self.reserve.is_there() {
                    let orders = orders.clone();
                    self.checkpoints.after_commit(&self.connection, move || _ = orders.close());
                } else {
                    self.checkpoints.begin_anew(&self.connection);
                }
            }
            if has_lost_pages(&self.connection) {
                orders.close();
            }
        }
        self.checkpoints.finish(&self.connection);
    }

    /// Answers the writes of a transaction. If that has failed, runs each in its own, so that one bad write does not affect
    /// the others.
    fn answer(&mut self, orders: Vec<Order>, done: Result<Vec<Answer>, Broken>) {
        match done {
            Ok(answers) => {
                for (order, answer) in orders.into_iter().zip(answers) {
                    tell(order, Ok(answer));
                }
            }
            Err(Broken::Undone(reason) | Broken::NoRoom(reason)) if orders.len() > 1 => {
                tracing::warn!(
                    reason,
                    writes = orders.len(),
                    "a transaction failed; its writes are tried again one by one"
                );
                for order in orders {
                    let alone = vec![order];
                    let done = self.in_one_transaction_with_room(&alone);
                    self.answer(alone, done);
                }
            }
            Err(Broken::NoRoom(reason)) => tell_all(orders, &CatalogFailure::Full { reason }),
            Err(Broken::NotBegun(reason) | Broken::Undone(reason)) => {
                tell_all(orders, &CatalogFailure::Unavailable { reason });
            }
            Err(Broken::Open(reason)) => {
                tracing::error!(
                    reason,
                    writes = orders.len(),
                    "it is unknown whether writes to the catalog were committed"
                );
                tell_all(orders, &CatalogFailure::Unknown { reason });
            }
        }
    }

    /// Runs the transaction, and frees space if the disk is full: see `room.rs`.
    fn in_one_transaction_with_room(&mut self, orders: &[Order]) -> Result<Vec<Answer>, Broken> {
        let may_use_reserve = orders.iter().all(|order| may_use_reserve(&order.request));
        if !may_use_reserve && !self.reserve.is_kept() {
            return Err(Broken::NoRoom(NO_ROOM.to_owned()));
        }
        let mut done = self.in_one_transaction(orders);
        if matches!(done, Err(Broken::NoRoom(_))) {
            self.checkpoints.begin_anew(&self.connection);
            done = self.in_one_transaction(orders);
        }
        if matches!(done, Err(Broken::NoRoom(_))) && may_use_reserve && self.reserve.give_up() {
            tracing::warn!("the catalog's disk is full: until there is space, no objects are accepted");
            self.checkpoints.begin_anew(&self.connection);
            done = self.in_one_transaction(orders);
        }
        done
    }

    fn in_one_transaction(&mut self, orders: &[Order]) -> Result<Vec<Answer>, Broken> {
        self.check_file().map_err(Broken::NotBegun)?;
        let begun = self.connection.transaction_with_behavior(TransactionBehavior::Immediate);
        let transaction = begun.map_err(|error| Broken::undone(&error, &self.path, Broken::NotBegun))?;
        check_schema(&transaction).map_err(Broken::NotBegun)?;
        let changes_before = transaction.total_changes();
        // Dropping the transaction without a commit rolls it back.
        let answers =
            answer_all(&transaction, orders).map_err(|error| Broken::undone(&error, &self.path, Broken::Undone))?;
        let obstacle = match self.changes {
            Changes::Refused => Some("it may be out of date, and is served read-only".to_owned()),
            Changes::Allowed => self.mirror.as_ref().and_then(|mirror| mirror.health().obstacle),
        };
        // A catalog that takes no writes still answers requests that turn out to change nothing. The API server needs these to read.
        if let Some(obstacle) = obstacle {
            let has_changed = transaction.total_changes() != changes_before;
            return if has_changed { Err(Broken::Undone(obstacle)) } else { Ok(answers) };
        }
        match self.tail.during(|| transaction.commit()) {
            // The file may have been replaced just before the commit.
            Ok(()) => self.check_file().map_err(Broken::Open).map(|()| answers),
            Err(error) if has_surely_forgotten(&self.connection, &self.path) => {
                Err(Broken::undone(&error, &self.path, Broken::Undone))
            }
            Err(error) => Err(Broken::Open(reason(&error))),
        }
    }
}

impl Broken {
    /// The error for a transaction that was rolled back: `NoRoom` if the disk is full, else `otherwise`.
    fn undone(error: &rusqlite::Error, path: &Path, otherwise: impl FnOnce(String) -> Self) -> Self {
        lack_of_room(error, path).map_or_else(|| otherwise(reason(error)), Self::NoRoom)
    }
}

fn sleep(pause: Pause, orders: &Receiver<Order>, wake_at: &AtomicUsize) {
    let end = Instant::now() + pause.longest;
    wake_at.store(pause.until_queued, Ordering::SeqCst);
    while orders.len() < pause.until_queued
        && let Some(left) = end.checked_duration_since(Instant::now())
    {
        thread::park_timeout(left);
    }
    wake_at.store(usize::MAX, Ordering::SeqCst);
}

/// Carries out the writes in their order.
fn answer_all(connection: &Connection, orders: &[Order]) -> Result<Vec<Answer>, rusqlite::Error> {
    let (mut answers, mut orders) = (Vec::with_capacity(orders.len()), orders.iter().peekable());
    while let Some(order) = orders.next() {
        let now = time_of_day();
        let Some(first) = as_commit(&order.request) else {
            answers.push(carry_out(connection, now, &order.request)?);
            continue;
        };
        let mut commits = Commits::begin(connection, now, &first.path.bucket)?;
        answers.push(commits.add(now, &order.request)?);
        let has_same_bucket =
            |next: &&Order| as_commit(&next.request).is_some_and(|next| next.path.bucket == first.path.bucket);
        while let Some(next) = orders.next_if(has_same_bucket) {
            answers.push(commits.add(now, &next.request)?);
        }
        commits.finish()?;
    }
    Ok(answers)
}

fn tell_all(orders: Vec<Order>, failure: &CatalogFailure) {
    for order in orders {
        tell(order, Err(failure.clone()));
    }
}

fn tell(order: Order, outcome: Outcome) {
    drop(order.request);
    // The caller may have stopped waiting, which is fine.
    let _ = order.outcome.send(outcome);
}
