//! The poller of Linux.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use rustix::buffer::spare_capacity;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::event::{EventfdFlags, Timespec, eventfd};
use rustix::io::Errno;

use super::{BELL, EVENTS, Event};

/// The events of one wait. It is a buffer to reuse.
pub struct Events(Vec<epoll::Event>);

impl Default for Events {
    fn default() -> Self {
        Self(Vec::with_capacity(EVENTS))
    }
}

impl Events {
    /// The events. A socket can have several.
    pub fn iter(&self) -> impl Iterator<Item = Event> {
        self.0.iter().map(|&epoll::Event { flags, data, .. }| Event {
            number: usize::try_from(data.u64()).unwrap_or(BELL),
            readable: flags.contains(EventFlags::IN),
            writable: flags.contains(EventFlags::OUT),
            ended: flags.contains(EventFlags::RDHUP),
            broken: flags.intersects(EventFlags::HUP | EventFlags::ERR),
        })
    }
}

/// A set of sockets, for which one thread waits. All errors are those of the system.
#[derive(Debug)]
pub struct Poller {
    epoll: OwnedFd,
    bell: OwnedFd,
}

impl Poller {
    /// An empty set.
    pub fn new() -> io::Result<Self> {
        let epoll = epoll::create(CreateFlags::CLOEXEC)?;
        let bell = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
        epoll::add(&epoll, &bell, EventData::new_u64(BELL as u64), EventFlags::IN | EventFlags::ET)?;
        Ok(Self { epoll, bell })
    }

    /// Watches a socket until it is closed. The first event tells its current state.
    pub fn add(&self, socket: impl AsFd, number: usize) -> io::Result<()> {
        let all = EventFlags::IN | EventFlags::OUT | EventFlags::RDHUP | EventFlags::ET;
        Ok(epoll::add(&self.epoll, socket, EventData::new_u64(number as u64), all)?)
    }

    /// Stops watching a socket that stays open.
    pub fn remove(&self, socket: impl AsFd) -> io::Result<()> {
        Ok(epoll::delete(&self.epoll, socket)?)
    }

    /// Waits for events, a signal, or the end of the time.
    pub fn wait(&self, events: &mut Events, limit: Option<Duration>) -> io::Result<()> {
        events.0.clear();
        let limit = limit.and_then(|limit| Timespec::try_from(limit).ok());
        match epoll::wait(&self.epoll, spare_capacity(&mut events.0), limit.as_ref()) {
            Ok(_) | Err(Errno::INTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Ends the current or the next wait, from any thread.
    pub fn ring(&self) {
        // This fails only if the bell was rung 2^64 times.
        let _rung = rustix::io::write(&self.bell, &1_u64.to_ne_bytes());
    }
}
