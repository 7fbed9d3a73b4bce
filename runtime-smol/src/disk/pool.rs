//! The threads on which one store waits for its disk. A disk that hangs would use up a pool that all stores share.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use futures::channel::oneshot;

use super::error::StoreError;
use super::locked;
use crate::base::machine::Machine;

/// Enough to keep the queue of a disk filled, and to let deletions of files share their syncs. More processors can feed
/// a deeper queue.
fn most_threads() -> usize {
    (8 * Machine::this().processors).clamp(64, 256)
}

/// A thread ends after this long without work.
const IDLE: Duration = Duration::from_secs(1);

/// Threads are started as they are needed. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Pool(Arc<(Mutex<Queue>, Condvar)>);

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Box<dyn FnOnce() + Send>>,
    threads: usize,
    idle: usize,
}

impl Pool {
    /// Runs `work` on a thread, unless the future is dropped before its turn.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        self.begin(work).await.unwrap_or(Err(StoreError::Failing))
    }

    /// Like [`run`](Self::run), but queues the work at once. There is no answer only if the work has panicked.
    pub(super) fn begin<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> oneshot::Receiver<T> {
        let (done, outcome) = oneshot::channel();
        self.start(move || {
            if !done.is_canceled() {
                drop(done.send(work()));
            }
        });
        outcome
    }

    /// Runs `job` on a thread, and does not wait for it.
    pub(super) fn start(&self, job: impl FnOnce() + Send + 'static) {
        let mut queue = locked(&self.0.0);
        queue.jobs.push_back(Box::new(job));
        if queue.jobs.len() > queue.idle && queue.threads < most_threads() {
            let pool = self.clone();
            match thread::Builder::new().name("lode-files".to_owned()).spawn(move || pool.work()) {
                Ok(_) => queue.threads += 1,
                Err(error) => tracing::warn!(%error, "a thread could not be started; its work waits for the next one"),
            }
        }
        drop(queue);
        self.0.1.notify_one();
    }

    fn work(&self) {
        while let Some(job) = self.next_job() {
            job();
        }
    }

    fn next_job(&self) -> Option<Box<dyn FnOnce() + Send>> {
        let mut queue = locked(&self.0.0);
        queue.idle += 1;
        let waited = self.0.1.wait_timeout_while(queue, IDLE, |queue| queue.jobs.is_empty());
        let (mut queue, _) = waited.unwrap_or_else(PoisonError::into_inner);
        queue.idle -= 1;
        let job = queue.jobs.pop_front();
        queue.threads -= usize::from(job.is_none());
        job
    }
}

/// Holds something whose drop may wait for the disk, such as an open file, and drops it on the pool.
pub(super) struct DroppedOnPool<T: Send + 'static> {
    value: Option<T>,
    pool: Pool,
}

impl<T: Send> DroppedOnPool<T> {
    pub(super) fn new(value: T, pool: &Pool) -> Self {
        Self { value: Some(value), pool: pool.clone() }
    }

    pub(super) fn get(&self) -> &T {
        self.value.as_ref().unwrap_or_else(|| unreachable!("only a drop takes the value"))
    }

    pub(super) fn drop_here(mut self) {
        self.value = None;
    }
}

impl<T: Send> Drop for DroppedOnPool<T> {
    fn drop(&mut self) {
        if let Some(value) = self.value.take() {
            self.pool.start(move || drop(value));
        }
    }
}
