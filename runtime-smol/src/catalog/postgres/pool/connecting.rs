//! Gets a working connection for a request that already has a permit: an idle one if possible, and otherwise a new one.
//!
//! Opening a connection takes longer than most requests. So only one is opened at a time, and requests that wait for their turn
//! take the connections that others return in the meantime. Otherwise a short burst of requests would open a connection for each.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::sync::{MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::future::{Either, select};
use lode_core::base::time::Instant as CoreInstant;
use lode_core::catalog::postgres::primary::NotFound;
use lode_core::catalog::postgres::throttle::Throttle;

use super::{Pool, sharing};
use crate::base::clock::within;
use crate::catalog::postgres::error::DbError;
use crate::catalog::postgres::limits::{CONNECTION_LIMIT, OPENING_LIMIT, RETRY_PAUSE};
use crate::catalog::postgres::semaphore::Permit;
use crate::catalog::postgres::session::{Liveness, Session};

/// Where a request gets its connection from.
enum Source {
    Idle(Session),
    /// The request opens a connection. It does so without the permit if it has not got that within [`OPENING_LIMIT`].
    New(Option<Permit>),
}

impl Pool {
    /// Returns an idle connection, or a new one, for a request that began to wait at `began`.
    pub(super) async fn idle_or_new_session(&self, began: Instant) -> Result<Session, DbError> {
        let _opening_permit = match self.wait_for_source().await {
            Source::Idle(mut session) => match session.check_liveness().await {
                Liveness::Alive => return Ok(session),
                Liveness::Lost => {
                    self.connection_lost("an idle connection no longer responds");
                    None
                }
                Liveness::Replaced => {
                    self.is_known_unshared.store(false, Ordering::Relaxed);
                    return Err(sharing::refusal());
                }
            },
            Source::New(permit) => permit,
        };
        let mut session = self.connect_with_retries(began).await?;
        self.check_not_shared(&mut session).await?;
        Ok(session)
    }

    /// Waits for a connection that another request returns, or for the permit to open one.
    async fn wait_for_source(&self) -> Source {
        let mut returned = match self.idle.take() {
            Ok(session) => return Source::Idle(session),
            Err(returned) => returned,
        };
        let permit = pin!(within(OPENING_LIMIT, self.opening_permit.acquire()));
        match select(permit, &mut returned).await {
            Either::Left((permit, returned)) => {
                returned.close();
                // A connection may have been returned at the same moment.
                match returned.try_recv() {
                    Ok(Some(session)) => Source::Idle(session),
                    Ok(None) | Err(_) => Source::New(permit),
                }
            }
            Either::Right((Ok(session), _)) => Source::Idle(session),
            // This does not happen, because a sender is never dropped without sending while somebody waits.
            Either::Right((Err(_), permit)) => Source::New(permit.await),
        }
    }

    /// Retries until a connection is open, the time limit is reached, or the server refuses permanently.
    async fn connect_with_retries(&self, began: Instant) -> Result<Session, DbError> {
        let mut last_reason = "PostgreSQL does not respond".to_owned();
        while let Some(time_left) = CONNECTION_LIMIT.checked_sub(began.elapsed()) {
            let may_connect = self.throttle().try_begin(self.now());
            if may_connect {
                match self.connect_once(time_left).await {
                    Ok(session) => {
                        self.throttle().answered();
                        self.outage.connected();
                        return Ok(session);
                    }
                    Err(NotFound::Failed(error)) => {
                        self.throttle().answered();
                        let DbError::Lost(reason) = error else { return Err(error) };
                        self.outage.failed(&reason);
                        last_reason = reason;
                    }
                    Err(NotFound::NoAnswer) => {
                        self.throttle().unanswered(self.now());
                        break;
                    }
                }
            }
            async_io::Timer::after(RETRY_PAUSE).await;
        }
        self.outage.failed(&last_reason);
        Err(DbError::Unreachable(last_reason))
    }

    /// Makes one attempt to open a connection, and notes which run of PostgreSQL it has reached.
    async fn connect_once(&self, limit: Duration) -> Result<Session, NotFound> {
        let session = self.primary.connect(&self.marks, limit).await.inspect_err(|_| self.generations.interrupted())?;
        self.lacks_checksums.store(!session.has_checksums(), Ordering::Relaxed);
        let is_another_run = self.generations.connected(session.run());
        if is_another_run {
            tracing::warn!("PostgreSQL was restarted or restored, or another server has become the primary");
            self.idle.clear();
        }
        Ok(session)
    }

    /// Refuses a connection that a pooler [shares](sharing) with other clients. Every new connection is checked, since the
    /// pooler's configuration may change while we run. The first one is checked together with a second connection, which is kept
    /// for the next request.
    async fn check_not_shared(&self, session: &mut Session) -> Result<(), DbError> {
        if session.is_shared() || !session.has_its_mark().await? {
            return Err(sharing::refusal());
        }
        if self.is_known_unshared.load(Ordering::Relaxed) {
            return Ok(());
        }
        // If no second connection can be opened, the pooler may have only one and have given it to us. The check is
        // then repeated for the next new connection.
        let Ok(mut second) = self.connect_once(CONNECTION_LIMIT).await else { return Ok(()) };
        if second.is_shared() {
            return Err(sharing::refusal());
        }
        sharing::check_marks(session, &mut second).await?;
        self.is_known_unshared.store(true, Ordering::Relaxed);
        self.idle.give(second);
        Ok(())
    }

    fn throttle(&self) -> MutexGuard<'_, Throttle> {
        self.throttle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The current time, in the form that the throttle takes.
    fn now(&self) -> CoreInstant {
        CoreInstant::since_start(self.created.elapsed())
    }
}
