//! The open connections of a server that closes an idle one if it has no room for a new one.

use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lode_core::auth::fair_share::{ConnectionShares, Ticket};

use super::interrupt::Interrupt;

/// The connections at one address. [`ConnectionShares`] decides which one is closed.
#[derive(Debug, Default)]
pub(crate) struct Crowd {
    shares: Mutex<ConnectionShares<Arc<Interrupt>>>,
    displaced: AtomicU64,
}

/// One connection of the crowd, until this is dropped.
pub(super) struct Member {
    crowd: Arc<Crowd>,
    interrupt: Arc<Interrupt>,
    ticket: Option<Ticket>,
}

impl Crowd {
    /// How many idle connections were closed for new ones.
    pub(crate) fn displaced(&self) -> u64 {
        self.displaced.load(Ordering::Relaxed)
    }

    pub(super) fn join(self: &Arc<Self>, from: IpAddr, interrupt: &Arc<Interrupt>) -> Member {
        let ticket = Some(self.shares().opened(from, Arc::clone(interrupt)));
        Member { crowd: Arc::clone(self), interrupt: Arc::clone(interrupt), ticket }
    }

    /// Closes an idle connection. Returns false if there is none.
    pub(super) fn make_room(&self) -> bool {
        let shares = self.shares();
        // A request may begin on the chosen connection before it is closed.
        let mut chosen = std::iter::from_fn(|| shares.to_close(|connection| connection.is_idle()));
        let has_room = chosen.any(|connection| connection.close());
        self.displaced.fetch_add(has_room.into(), Ordering::Relaxed);
        has_room
    }

    fn shares(&self) -> MutexGuard<'_, ConnectionShares<Arc<Interrupt>>> {
        self.shares.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Member {
    /// Runs the session of the connection until it ends, or must make room.
    pub(super) fn serve(self, session: impl Future<Output = ()>) -> impl Future<Output = ()> {
        smol::future::or(poll_fn(move |cx| self.interrupt.poll_closed(cx)), session)
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket.take() {
            self.crowd.shares().closed(ticket);
        }
    }
}
