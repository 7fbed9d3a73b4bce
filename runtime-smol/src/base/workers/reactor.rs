//! Knows which task waits for which socket, and waits for all sockets with one system call.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};
use std::time::{Duration, Instant};

use futures::task::AtomicWaker;

use crate::base::poller::{Event, Events, Poller};

/// The longest wait. Some systems do not accept longer ones.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// Watches sockets. Each socket is registered once, for all kinds of events, and reports only changes (edge-triggered).
/// So a wait costs one system call, however many sockets there are.
#[derive(Debug)]
pub(super) struct Reactor {
    poller: Poller,
    rung: AtomicBool,
    waits: AtomicBool,
    sources: Mutex<Sources>,
    alarms: Mutex<Alarms>,
}

/// Which tasks to wake, and when. The numbers distinguish alarms for the same time.
#[derive(Debug, Default)]
struct Alarms {
    set: BTreeMap<(Instant, u64), Waker>,
    next: u64,
}

/// The state of one socket.
#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) reading: Direction,
    pub(super) writing: Direction,
}

/// One direction of a socket.
#[derive(Debug, Default)]
pub(super) struct Direction {
    /// Whether something has happened since this was last set to false.
    pub(super) changed: AtomicBool,
    /// Whether nothing more will happen, so that there is no point in waiting for a change.
    pub(super) over: AtomicBool,
    pub(super) waiting: AtomicWaker,
}

/// The sources, indexed by the numbers under which they are registered. Numbers are reused.
#[derive(Debug, Default)]
struct Sources {
    slots: Vec<Option<Arc<Source>>>,
    free: Vec<usize>,
}

impl Reactor {
    pub(super) fn new() -> io::Result<Self> {
        let (rung, waits) = (AtomicBool::new(false), AtomicBool::new(false));
        Ok(Self { poller: Poller::new()?, rung, waits, sources: Mutex::default(), alarms: Mutex::default() })
    }

    /// Registers a socket. From now on, `source` is told about its events, starting with its current state. Pass the
    /// returned number to [`Reactor::forget`] in the end.
    pub(super) fn register(&self, socket: impl AsFd, source: &Arc<Source>) -> io::Result<usize> {
        let number = self.sources().insert(Arc::clone(source));
        if let Err(error) = self.poller.add(socket, number) {
            self.forget(number);
            return Err(error);
        }
        Ok(number)
    }

    /// Call this before closing the socket. A late event for it may then reach the next socket with the same number,
    /// which tries once and waits again.
    pub(super) fn forget(&self, number: usize) {
        self.sources().remove(number);
    }

    /// Stops watching a socket that stays open.
    pub(super) fn let_go(&self, socket: impl AsFd, number: usize) -> io::Result<()> {
        self.forget(number);
        self.poller.remove(socket)
    }

    /// Wakes a task at this time. Returns the number of the alarm.
    pub(super) fn set_alarm(&self, at: Instant, waker: &Waker) -> u64 {
        let mut alarms = self.alarms();
        alarms.next += 1;
        let number = alarms.next;
        alarms.set.insert((at, number), waker.clone());
        let is_first = alarms.set.first_key_value().is_some_and(|(first, _)| *first == (at, number));
        drop(alarms);
        if is_first && self.waits.load(Ordering::SeqCst) {
            self.poller.ring();
        }
        number
    }

    /// Returns whether the alarm is still set. If so, it now wakes this waker.
    pub(super) fn keep_alarm(&self, at: Instant, number: u64, waker: &Waker) -> bool {
        match self.alarms().set.get_mut(&(at, number)) {
            Some(set) => {
                set.clone_from(waker);
                true
            }
            None => false,
        }
    }

    /// Cancels an alarm.
    pub(super) fn remove_alarm(&self, at: Instant, number: u64) {
        let removed = self.alarms().set.remove(&(at, number));
        drop(removed);
    }

    /// Forgets that the bell was rung. Call this before running the tasks, since that is what the bell was rung for.
    pub(super) fn hush(&self) {
        self.rung.store(false, Ordering::SeqCst);
    }

    /// Waits until something happens, and wakes the tasks that wait for it. Does not wait if the bell was rung since
    /// the last call of [`hush`](Self::hush). `events` is a buffer to reuse.
    pub(super) fn turn(&self, events: &mut Events) {
        // Set this before looking at `rung`. A thread that rings later then sees that it must end the wait.
        self.waits.store(true, Ordering::SeqCst);
        let mut woken = Vec::new();
        let next_alarm = self.take_due(&mut woken);
        let limit =
            if woken.is_empty() && !self.rung.load(Ordering::SeqCst) { next_alarm } else { Some(Duration::ZERO) };
        let waited = self.poller.wait(events, limit.map(|limit| limit.min(LONGEST_WAIT)));
        self.waits.store(false, Ordering::SeqCst);
        assert!(waited.is_ok(), "waiting for sockets cannot fail");
        let sources = self.sources();
        for event in events.iter() {
            if let Some(source) = sources.get(event.number) {
                source.note(event, &mut woken);
            }
        }
        drop(sources);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Takes the wakers of all alarms that are due. Returns the time until the next alarm.
    fn take_due(&self, woken: &mut Vec<Waker>) -> Option<Duration> {
        let mut alarms = self.alarms();
        let now = if alarms.set.is_empty() { return None } else { Instant::now() };
        while let Some(first) = alarms.set.first_entry() {
            let (at, _) = *first.key();
            if at > now {
                return Some(at - now);
            }
            woken.push(first.remove());
        }
        None
    }

    fn alarms(&self) -> MutexGuard<'_, Alarms> {
        self.alarms.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn sources(&self) -> MutexGuard<'_, Sources> {
        self.sources.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Rings the bell: the current or the next [`Reactor::turn`] does not wait.
impl Wake for Reactor {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.rung.swap(true, Ordering::SeqCst) && self.waits.load(Ordering::SeqCst) {
            self.poller.ring();
        }
    }
}

impl Source {
    fn note(&self, event: Event, woken: &mut Vec<Waker>) {
        for (direction, changed, over) in [
            (&self.reading, event.readable, event.broken || event.ended),
            (&self.writing, event.writable, event.broken),
        ] {
            if over {
                direction.over.store(true, Ordering::Release);
            }
            if changed || over {
                direction.changed.store(true, Ordering::Release);
                woken.extend(direction.waiting.take());
            }
        }
    }
}

impl Sources {
    fn insert(&mut self, source: Arc<Source>) -> usize {
        if let Some(number) = self.free.pop()
            && let Some(slot) = self.slots.get_mut(number)
        {
            *slot = Some(source);
            return number;
        }
        self.slots.push(Some(source));
        self.slots.len() - 1
    }

    fn remove(&mut self, number: usize) {
        if let Some(slot) = self.slots.get_mut(number) {
            *slot = None;
            self.free.push(number);
        }
    }

    fn get(&self, number: usize) -> Option<&Arc<Source>> {
        self.slots.get(number)?.as_ref()
    }
}
