//! The MD5 of uploads. While the server is crowded, one pass hashes up to eight bodies for the price of one.
//!
//! A body then queues its chunks and goes on. Once its queue is full or it has ended, its own task makes a pass, and takes
//! along what others have queued. So no thread is needed, and nobody waits for bytes that a client has yet to send.

mod lanes;

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant};

use bytes::Bytes;
use lode_core::base::load::Load;
use lode_core::base::time;
use lode_core::s3::checksum::Md5;
use lode_md5::{Kernel, LANES};
use rustix::time::{ClockId, clock_gettime};

use super::machine::Machine;
use super::workers::{Alarm, let_others_go_first};

/// A shorter body is not worth a [`Md5Stream`].
pub(crate) const LEAST_BYTES: u64 = 64 << 10;

/// The most that a pass takes of each body. That keeps its thread for half a millisecond.
const PASS_BYTES: usize = 256 << 10;

static SHARED: LazyLock<Option<Arc<Pool>>> = LazyLock::new(|| {
    let machine = Machine::this();
    Some(Arc::new(Pool {
        kernel: *Kernel::available().first()?,
        processors: machine.processors,
        most_bytes: machine.memory_share(256, 4 << 20..=24 << 20),
        began: Instant::now(),
        bodies: Mutex::new(Bodies::new(Load::new(machine.processors))),
    }))
});

/// The bodies that share passes.
struct Pool {
    kernel: Kernel,
    processors: usize,
    /// The limit for all queues together.
    most_bytes: usize,
    began: Instant,
    bodies: Mutex<Bodies>,
}

struct Bodies {
    all: BTreeMap<BodyId, Body>,
    last_id: BodyId,
    queued_bytes: usize,
    load: Load,
}

#[derive(Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BodyId(u64);

#[derive(Default)]
struct Body {
    /// `None` during a pass.
    md5: Option<Md5>,
    /// No chunk is empty.
    queue: VecDeque<Bytes>,
    queued_bytes: usize,
    has_ended: bool,
    /// Is woken by a pass that leaves at most this many bytes in the queue.
    waiter: Option<(usize, Waker)>,
}

/// The MD5 of one body. Keep it until the body is stored: the number of streams shows how crowded the server is.
pub(crate) struct Md5Stream {
    pool: Arc<Pool>,
    id: BodyId,
    /// How much of the body is hashed or queued.
    taken_bytes: u64,
    added_bytes: u64,
}

impl Md5Stream {
    /// `None` if this processor cannot hash several streams at once.
    pub(crate) fn new() -> Option<Self> {
        SHARED.clone().map(Self::in_pool)
    }

    fn in_pool(pool: Arc<Pool>) -> Self {
        let mut bodies = pool.bodies();
        bodies.last_id.0 += 1;
        let id = bodies.last_id;
        bodies.all.insert(id, Body { md5: Some(Md5::default()), ..Body::default() });
        drop(bodies);
        Self { pool, id, taken_bytes: 0, added_bytes: 0 }
    }

    /// The length of all that was [added](Self::add).
    pub(crate) const fn added_bytes(&self) -> u64 {
        self.added_bytes
    }

    /// Shows bytes that have just arrived at this offset of the body. If there is time, they are hashed while the next ones
    /// are on their way. They must be [added](Self::add) in any case.
    pub(crate) fn preview(&mut self, offset: u64, bytes: &[u8]) {
        if offset != self.taken_bytes {
            return;
        }
        let mut bodies = self.pool.bodies();
        if self.lag_bytes(&mut bodies) > 0 || bodies.own(self.id).queued_bytes > 0 {
            return;
        }
        let Some(mut md5) = bodies.own(self.id).md5.take() else { return };
        drop(bodies);
        lanes::update(self.pool.kernel, &mut [(&mut md5, bytes)]);
        self.pool.bodies().own(self.id).md5 = Some(md5);
        self.taken_bytes += bytes.len() as u64;
    }

    /// Adds the next chunk of the body.
    pub(crate) async fn add(&mut self, chunk: &Bytes) {
        self.enqueue(chunk);
        self.hash_until(|bodies| {
            let lag_bytes = if bodies.queued_bytes <= self.pool.most_bytes { self.lag_bytes(bodies) } else { 0 };
            (bodies.own(self.id).queued_bytes <= lag_bytes).then_some(())
        })
        .await;
    }

    /// Adds the last chunk, which may be empty, and returns the digest of the body.
    pub(crate) async fn finish(&mut self, chunk: &Bytes) -> [u8; 16] {
        self.enqueue(chunk);
        if let Some(timeout) = self.end() {
            self.wait_for_others(timeout).await;
        }
        self.hash_until(|bodies| bodies.own(self.id).result().cloned()).await.finalize()
    }

    fn lag_bytes(&self, bodies: &mut Bodies) -> usize {
        // Measured with two bodies: lags of 12 MiB save no more than lags of 4 MiB.
        self.pool.load(bodies).lag_bytes(self.added_bytes, self.pool.most_bytes / 3)
    }

    fn enqueue(&mut self, chunk: &Bytes) {
        let known = usize::try_from(self.taken_bytes - self.added_bytes).unwrap_or(usize::MAX);
        self.added_bytes += chunk.len() as u64;
        if known < chunk.len() {
            self.taken_bytes = self.added_bytes;
            let mut bodies = self.pool.bodies();
            bodies.queued_bytes += chunk.len() - known;
            let body = bodies.own(self.id);
            body.queued_bytes += chunk.len() - known;
            body.queue.push_back(chunk.slice(known..));
        }
    }

    /// Notes the end of the body, and returns how long it is worth waiting for a fuller pass.
    ///
    /// Short bodies arrive at once, so they meet only if they wait. That costs nothing while more bodies are being stored than
    /// wait, and these keep the processors busy. Bodies that are still arriving do not count, because they may be slow.
    fn end(&self) -> Option<Duration> {
        let mut bodies = self.pool.bodies();
        let being_stored = bodies.all.values().filter(|body| body.has_ended && body.result().is_some()).count();
        let waiting = bodies.all.values().filter(|body| body.is_ready()).count();
        let is_worth =
            waiting < LANES && being_stored >= waiting + self.pool.processors && self.pool.load(&mut bodies).is_high();
        let body = bodies.own(self.id);
        body.has_ended = true;
        // About the time in which a processor hashes eight such bodies one by one.
        let micros = (body.queued_bytes as u64 / 64).clamp(4_000, 16_000);
        is_worth.then(|| Duration::from_micros(micros))
    }

    /// Waits until the passes of others have hashed all of this body.
    async fn wait_for_others(&self, timeout: Duration) {
        let (mut alarm, mut deadline) = (Alarm::default(), Some(Instant::now() + timeout));
        poll_fn(|cx| {
            let mut bodies = self.pool.bodies();
            let body = bodies.own(self.id);
            if body.result().is_some() {
                return Poll::Ready(());
            }
            body.waiter = Some((0, cx.waker().clone()));
            drop(bodies);
            if let Some(deadline) = deadline.take() {
                alarm.set(deadline, cx);
            }
            alarm.poll(cx)
        })
        .await;
    }

    /// Makes passes until there is an outcome. There must be one when all of this body is hashed.
    async fn hash_until<T>(&self, outcome: impl Fn(&mut Bodies) -> Option<T>) -> T {
        loop {
            let mut hashed_bytes = 0;
            let turn = poll_fn(|cx| {
                loop {
                    let mut bodies = self.pool.bodies();
                    bodies.own(self.id).waiter = None;
                    let outcome = outcome(&mut bodies);
                    if outcome.is_some() || hashed_bytes >= PASS_BYTES {
                        return Poll::Ready(outcome);
                    }
                    let body = bodies.own(self.id);
                    if body.md5.is_none() {
                        body.waiter = Some((usize::MAX, cx.waker().clone()));
                        return Poll::Pending;
                    }
                    hashed_bytes += self.pool.pass(bodies, self.id);
                }
            });
            match turn.await {
                Some(outcome) => return outcome,
                None => let_others_go_first().await,
            }
        }
    }
}

impl Drop for Md5Stream {
    fn drop(&mut self) {
        let mut bodies = self.pool.bodies();
        bodies.queued_bytes -= bodies.all.remove(&self.id).map_or(0, |body| body.queued_bytes);
    }
}

impl Pool {
    fn bodies(&self) -> MutexGuard<'_, Bodies> {
        self.bodies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn load<'a>(&self, bodies: &'a mut Bodies) -> &'a Load {
        let used = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
        bodies.load.note(time::Instant::since_start(self.began.elapsed()), bodies.all.len(), used);
        &bodies.load
    }

    /// Hashes the same number of bytes of `leader` and of the most urgent others, and returns that number.
    fn pass(&self, mut bodies: MutexGuard<'_, Bodies>, leader: BodyId) -> usize {
        let mut ready: Vec<_> = bodies.all.iter_mut().filter(|(_, body)| body.is_ready()).collect();
        ready.sort_by_key(|(id, body)| Reverse((**id == leader, body.has_ended, body.queued_bytes)));
        ready.truncate(LANES);
        let length =
            ready.iter().filter_map(|(_, body)| body.queue.front()).map(Bytes::len).fold(PASS_BYTES, usize::min);
        let mut taken: Vec<_> = ready.into_iter().filter_map(|(id, body)| Some((*id, body.take(length)?))).collect();
        bodies.queued_bytes -= taken.len() * length;
        drop(bodies);

        lanes::update(
            self.kernel,
            &mut taken.iter_mut().map(|(_, (md5, chunk))| (md5, &chunk[..])).collect::<Vec<_>>(),
        );

        let (mut bodies, mut waiters) = (self.bodies(), Vec::new());
        for (id, (md5, _)) in &taken {
            // The upload may have been given up meanwhile.
            if let Some(body) = bodies.all.get_mut(id) {
                body.md5 = Some(md5.clone());
                waiters.extend(body.waiter.take_if(|(most_bytes, _)| body.queued_bytes <= *most_bytes));
            }
        }
        drop(bodies);
        waiters.into_iter().for_each(|(_, waker)| waker.wake());
        length
    }
}

impl Bodies {
    const fn new(load: Load) -> Self {
        Self { all: BTreeMap::new(), last_id: BodyId(0), queued_bytes: 0, load }
    }

    fn own(&mut self, id: BodyId) -> &mut Body {
        self.all.get_mut(&id).unwrap_or_else(|| unreachable!("a body stays until its stream is dropped"))
    }
}

impl Body {
    /// Whether a pass can take it along.
    const fn is_ready(&self) -> bool {
        self.md5.is_some() && self.queued_bytes > 0
    }

    /// The state, if all bytes so far are hashed.
    fn result(&self) -> Option<&Md5> {
        self.md5.as_ref().filter(|_| self.queued_bytes == 0)
    }

    /// Takes the state and the beginning of the first chunk for a pass.
    fn take(&mut self, length: usize) -> Option<(Md5, Bytes)> {
        let first = self.queue.front_mut()?;
        let taken = (self.md5.take()?, first.split_to(length));
        self.queue.pop_front_if(|rest| rest.is_empty());
        self.queued_bytes -= length;
        Some(taken)
    }
}

#[cfg(test)]
mod tests;
