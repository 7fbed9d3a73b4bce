//! A connection that a request has borrowed from the pool, and what happens to it afterwards.

use super::Pool;
use super::stall::WritePermits;
use crate::catalog::postgres::semaphore::Permit;
use crate::catalog::postgres::session::Session;

/// A connection in use. Dropping the lease closes the connection, unless it is [given back](Lease::give_back).
pub(in crate::catalog::postgres) struct Lease<'a> {
    pub(in crate::catalog::postgres) session: Session,
    permits: HeldPermits<'a>,
}

/// The permits of a lease. They are a separate type because [`Lease::give_back`] could not move the session out of a type that
/// implements `Drop`.
struct HeldPermits<'a> {
    pool: &'a Pool,
    backend_pid: i32,
    /// This is `None` only while the value is dropped.
    connection: Option<Permit>,
    /// A write has this permit until its lease is given back.
    write: Option<Permit>,
}

impl<'a> Lease<'a> {
    pub(super) const fn new(pool: &'a Pool, session: Session, permit: Permit) -> Self {
        let permits = HeldPermits { pool, backend_pid: session.backend_pid(), connection: Some(permit), write: None };
        Self { session, permits }
    }

    /// Makes this the lease of a write.
    pub(super) fn hold_write_permit(&mut self, permit: Permit) {
        self.permits.write = Some(permit);
    }

    /// The current generation. `None` if the pool has reached another run of PostgreSQL since this connection was opened.
    pub(in crate::catalog::postgres) fn generation(&self) -> Option<u64> {
        self.permits.pool.generations.current_for(self.session.run())
    }

    /// Returns the connection to the pool. Call this only if its last request was answered completely.
    pub(in crate::catalog::postgres) fn give_back(self) {
        let is_current = self.generation().is_some();
        let Self { session, mut permits } = self;
        if is_current {
            permits.pool.idle.give(session);
        }
        permits.write = None;
    }
}

impl Drop for HeldPermits<'_> {
    /// PostgreSQL may still be working on a write whose lease was not given back, so its permits are not released yet.
    fn drop(&mut self) {
        if let Some(write) = self.write.take()
            && let Some(connection) = self.connection.take()
        {
            self.pool.stall.abandon(self.backend_pid, WritePermits { _connection: connection, _write: write });
        }
    }
}
