//! The poller of macOS, where mio uses kqueue. Its test also runs on Linux.
#![cfg_attr(target_os = "linux", allow(unreachable_pub, reason = "only the test uses it there"))]

use std::io;
use std::os::fd::{AsFd, AsRawFd as _};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use mio::unix::SourceFd;
use mio::{Interest, Poll, Registry, Token, Waker};

use super::{BELL, EVENTS, Event};

/// The events of one wait. It is a buffer to reuse.
pub struct Events(mio::Events);

impl Default for Events {
    fn default() -> Self {
        Self(mio::Events::with_capacity(EVENTS))
    }
}

impl Events {
    /// The events. A socket can have several.
    pub fn iter(&self) -> impl Iterator<Item = Event> {
        self.0.iter().map(|event| Event {
            number: event.token().0,
            readable: event.is_readable(),
            writable: event.is_writable(),
            ended: event.is_read_closed(),
            broken: event.is_write_closed() || event.is_error(),
        })
    }
}

/// A set of sockets, for which one thread waits. All errors are those of the system.
#[derive(Debug)]
pub struct Poller {
    poll: Mutex<Poll>,
    /// Other threads add sockets through this while `poll` is locked.
    registry: Registry,
    bell: Waker,
}

impl Poller {
    /// An empty set.
    pub fn new() -> io::Result<Self> {
        let poll = Poll::new()?;
        let (registry, bell) = (poll.registry().try_clone()?, Waker::new(poll.registry(), Token(BELL))?);
        Ok(Self { poll: Mutex::new(poll), registry, bell })
    }

    /// Watches a socket until it is closed. The first event tells its current state.
    pub fn add(&self, socket: impl AsFd, number: usize) -> io::Result<()> {
        let all = Interest::READABLE | Interest::WRITABLE;
        self.registry.register(&mut SourceFd(&socket.as_fd().as_raw_fd()), Token(number), all)
    }

    /// Stops watching a socket that stays open.
    pub fn remove(&self, socket: impl AsFd) -> io::Result<()> {
        self.registry.deregister(&mut SourceFd(&socket.as_fd().as_raw_fd()))
    }

    /// Waits for events, a signal, or the end of the time.
    pub fn wait(&self, events: &mut Events, limit: Option<Duration>) -> io::Result<()> {
        events.0.clear();
        match self.poll.lock().unwrap_or_else(PoisonError::into_inner).poll(&mut events.0, limit) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(()),
            waited => waited,
        }
    }

    /// Ends the current or the next wait, from any thread.
    pub fn ring(&self) {
        // This fails only if the queue is closed.
        let _rung = self.bell.wake();
    }
}
