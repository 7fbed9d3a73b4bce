//! The connection pool of a catalog. It lends out a limited number of connections, opens them on demand, and closes
//! those in a doubtful state.
//!
//! We do not use sqlx's own pool. Each time a connection is returned, that pool checks it with a query to the server,
//! in a separate task and without a time limit. If the server hangs, connections never return to the pool, and every
//! request costs the server one more round trip. In this pool a connection is returned only when its last request was
//! answered completely. If a request was abandoned, by us or because the caller dropped its future, its connection is
//! closed.
//!
//! To open a connection takes longer than most requests. So only one is opened at a time, and requests that wait for it
//! take what others return in the meantime. Otherwise a short burst of requests would open a connection for each.

mod idle;
pub(super) mod sharing;
mod stall;
mod throttle;

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::future::{BoxFuture, Either, select};

use self::idle::Idle;
use self::sharing::Marks;
use self::stall::{Commits, Rarely, Stall};
use self::throttle::Throttle;
use super::admission::{Admission, Verdict};
use super::error::DbError;
use super::limits::{
    CONNECTION_LIMIT, CONNECTIONS, IDLE_LIMIT, OPENING_LIMIT, PAUSE, STALL_SEARCH_INTERVAL, TRIAL_LIMIT,
    WRITING_CONNECTIONS,
};
use super::outage::Outage;
use super::primary::{NotFound, Primary};
use super::run::Generations;
use super::session::{Session, Status};
use super::turns::{Turn, Turns};
use super::url::PostgresUrl;
use crate::base::clock::within;

#[derive(Debug)]
pub(super) struct Pool {
    primary: Primary,
    generations: Generations,
    turns: Arc<Turns>,
    /// A write takes one of these first.
    writing: Arc<Turns>,
    stall: Stall,
    /// Searches for another primary during a stall.
    searches: Rarely,
    /// Commits that only test the standby.
    trials: Rarely,
    /// The single turn to open a connection.
    opening: Arc<Turns>,
    idle: Idle<Session>,
    throttle: Throttle,
    outage: Outage,
    marks: Marks,
    /// Whether a check has shown that no pooler shares these connections.
    is_unshared: AtomicBool,
    /// Whether the latest connection has found `data_checksums` off.
    lacks_checksums: AtomicBool,
    pub(super) admission: Admission,
}

/// How a request gets its connection.
enum Next {
    Idle(Session),
    /// It opens one. `None` if it has not got the turn in time.
    Opening(Option<Turn>),
}

/// A connection in use. Dropping it closes the connection; see [`Lease::give_back`].
pub(super) struct Lease<'a> {
    pub(super) session: Session,
    turns: HeldTurns<'a>,
}

/// The turns of a lease. Those of a write go to [`Stall::abandon`], unless the lease is given back.
struct HeldTurns<'a> {
    pool: &'a Pool,
    process: i32,
    turn: Option<Turn>,
    writing: Option<Turn>,
}

impl Pool {
    /// Creates a pool without connections.
    pub(super) fn new(url: &PostgresUrl) -> Self {
        Self {
            primary: Primary::new(url.clone()),
            generations: Generations::default(),
            turns: Turns::new(CONNECTIONS),
            writing: Turns::new(WRITING_CONNECTIONS),
            stall: Stall::new(),
            searches: Rarely::default(),
            trials: Rarely::default(),
            opening: Turns::new(1),
            idle: Idle::new(IDLE_LIMIT),
            throttle: Throttle::default(),
            outage: Outage::new(url.to_string()),
            marks: Marks::default(),
            is_unshared: AtomicBool::new(false),
            lacks_checksums: AtomicBool::new(false),
            admission: Admission::new(),
        }
    }

    /// Returns a connection within [`CONNECTION_LIMIT`]. The first one may take twice as long, see
    /// [`Pool::see_that_it_is_ours`].
    pub(super) async fn lease(&self) -> Result<Lease<'_>, DbError> {
        self.lease_since(Instant::now()).await
    }

    /// Like [`Pool::lease`], whatever the database contains.
    pub(super) async fn lease_for_opening(&self) -> Result<Lease<'_>, DbError> {
        let began = Instant::now();
        self.lend(began, self.session(began)).await
    }

    pub(super) fn lacks_checksums(&self) -> bool {
        self.lacks_checksums.load(Ordering::Relaxed)
    }

    /// Like [`Pool::lease`], for a request that may commit something. Fails while commits wait for a standby.
    pub(super) async fn lease_for_writing(&self) -> Result<Lease<'_>, DbError> {
        let began = Instant::now();
        let mut turn = pin!(self.writing.take());
        let writing = loop {
            // This is repeated while waiting, because it frees the turns of abandoned writes.
            if self.stall.is_suspected() && self.look_at_commits(began).await? == Commits::Stalled {
                return Err(DbError::Unreachable(stall::REASON.to_owned()));
            }
            match within(OPENING_LIMIT, turn.as_mut()).await {
                Some(turn) => break turn,
                None if began.elapsed() < CONNECTION_LIMIT => {}
                None => return Err(all_in_use(&format!("{WRITING_CONNECTIONS} connections for writes"))),
            }
        };
        let mut lease = self.lease_since(began).await?;
        lease.turns.writing = Some(writing);
        Ok(lease)
    }

    /// Why PostgreSQL takes no writes although it answers, if that is known. If nothing shows whether the synchronous
    /// standby is there, this makes a commit, which a later call finds waiting.
    pub(super) async fn write_obstacle(&self) -> Option<String> {
        match self.look_at_commits(Instant::now()).await.ok()? {
            Commits::Stalled => return Some(stall::REASON.to_owned()),
            Commits::Untried if self.trials.is_due(TRIAL_LIMIT) => {
                let mut lease = self.lease_for_writing().await.ok()?;
                within(TRIAL_LIMIT, lease.session.wait_for_standbys()).await?.ok()?;
                lease.give_back();
            }
            Commits::Local | Commits::Untried | Commits::Waiting => {}
        }
        None
    }

    async fn look_at_commits(&self, began: Instant) -> Result<Commits, DbError> {
        let mut lease = self.lease_since(began).await?;
        let commits = self.stall.look(&mut lease.session).await;
        match &commits {
            Ok(Commits::Stalled) if self.primary.has_alternatives() && self.searches.is_due(STALL_SEARCH_INTERVAL) => {
                self.primary.doubt();
                self.idle.clear();
            }
            Ok(_) => lease.give_back(),
            Err(DbError::Lost(reason)) => self.lost(reason),
            Err(_) => {}
        }
        commits
    }

    /// The future is boxed so that the code that connects is compiled once, and not for each caller.
    fn lease_since(&self, began: Instant) -> BoxFuture<'_, Result<Lease<'_>, DbError>> {
        Box::pin(self.lend(began, self.admitted_session(began)))
    }

    async fn lend(
        &self,
        began: Instant,
        session: impl Future<Output = Result<Session, DbError>>,
    ) -> Result<Lease<'_>, DbError> {
        let turn = within(CONNECTION_LIMIT.saturating_sub(began.elapsed()), self.turns.take()).await;
        let turn = turn.ok_or_else(|| all_in_use(&format!("{CONNECTIONS} connections")))?;
        let session = session.await?;
        let turns = HeldTurns { pool: self, process: session.process(), turn: Some(turn), writing: None };
        Ok(Lease { session, turns })
    }

    /// A connection that reaches a whole catalog.
    async fn admitted_session(&self, began: Instant) -> Result<Session, DbError> {
        loop {
            let mut session = self.session(began).await?;
            match self.admission.judge(&mut session).await {
                Ok(Verdict::Admitted) => return Ok(session),
                Ok(Verdict::TooEarly) => {}
                Ok(Verdict::Refused(reason)) => {
                    self.generations.refused();
                    self.idle.give(session);
                    return Err(DbError::Refused(reason));
                }
                Err(error) => {
                    if let DbError::Lost(reason) = &error {
                        self.lost(reason);
                    }
                    return Err(error);
                }
            }
        }
    }

    /// An idle connection, or a new one.
    async fn session(&self, began: Instant) -> Result<Session, DbError> {
        let _opening = match self.next().await {
            Next::Idle(mut session) => match session.standing().await {
                Status::Stands => return Ok(session),
                Status::Lost => {
                    self.lost("an idle connection no longer responds");
                    None
                }
                Status::Exchanged => {
                    self.is_unshared.store(false, Ordering::Relaxed);
                    return Err(sharing::refusal());
                }
            },
            Next::Opening(turn) => turn,
        };
        let mut session = self.open(began).await?;
        self.see_that_it_is_ours(&mut session).await?;
        Ok(session)
    }

    /// Waits for a connection that another request returns, or for the turn to open one.
    async fn next(&self) -> Next {
        let mut returned = match self.idle.take() {
            Ok(session) => return Next::Idle(session),
            Err(returned) => returned,
        };
        let turn = pin!(within(OPENING_LIMIT, self.opening.take()));
        match select(turn, &mut returned).await {
            Either::Left((turn, returned)) => {
                returned.close();
                // One may have been returned at the same moment.
                returned.try_recv().ok().flatten().map_or(Next::Opening(turn), Next::Idle)
            }
            Either::Right((Ok(session), _)) => Next::Idle(session),
            // Senders are never dropped without sending while somebody waits.
            Either::Right((Err(_), turn)) => Next::Opening(turn.await),
        }
    }

    /// Retries until a connection is open, the time limit is reached, or the server refuses permanently.
    async fn open(&self, began: Instant) -> Result<Session, DbError> {
        let mut last = "PostgreSQL does not respond".to_owned();
        while let Some(left) = CONNECTION_LIMIT.checked_sub(began.elapsed()) {
            if self.throttle.admits(Instant::now()) {
                let opened = match self.connect(left).await {
                    Ok(session) => Ok(session),
                    Err(NotFound::DbError(error)) => Err(error),
                    Err(NotFound::Silence) => {
                        self.throttle.unanswered(Instant::now());
                        break;
                    }
                };
                self.throttle.answered();
                match opened {
                    Ok(session) => {
                        self.outage.over();
                        return Ok(session);
                    }
                    Err(DbError::Lost(reason)) => last = reason,
                    Err(error) => return Err(error),
                }
                self.outage.lost(&last);
            }
            async_io::Timer::after(PAUSE).await;
        }
        self.outage.lost(&last);
        Err(DbError::Unreachable(last))
    }

    /// Makes one attempt to open a connection, and notes which run of PostgreSQL it has reached.
    async fn connect(&self, limit: Duration) -> Result<Session, NotFound> {
        let session = self.primary.connect(&self.marks, limit).await.inspect_err(|_| self.generations.interrupted())?;
        self.lacks_checksums.store(!session.has_checksums(), Ordering::Relaxed);
        if self.generations.connected(session.run()) {
            tracing::warn!("PostgreSQL was restarted or restored, or another server has become the primary");
            self.idle.clear();
        }
        Ok(session)
    }

    /// Refuses a connection that is shared with other clients. Every new connection is checked, since the pooler's
    /// configuration may change while we run. The first one is checked together with a second connection, which is kept
    /// for the next request.
    async fn see_that_it_is_ours(&self, session: &mut Session) -> Result<(), DbError> {
        if session.is_shared() || !session.has_its_mark().await? {
            return Err(sharing::refusal());
        }
        if self.is_unshared.load(Ordering::Relaxed) {
            return Ok(());
        }
        // If no second connection can be opened, the pooler may have only one and have given it to us. The check is
        // then repeated for the next new connection.
        let Ok(mut second) = self.connect(CONNECTION_LIMIT).await else { return Ok(()) };
        if second.is_shared() {
            return Err(sharing::refusal());
        }
        sharing::look_at(session, &mut second).await?;
        self.is_unshared.store(true, Ordering::Relaxed);
        self.idle.give(second);
        Ok(())
    }

    /// Reports a lost connection. The idle ones have most likely been lost as well, so they are closed: finding out one
    /// by one would cost a failed request for each.
    pub(super) fn lost(&self, reason: &str) {
        self.outage.lost(reason);
        self.generations.interrupted();
        self.primary.doubt();
        self.idle.clear();
    }
}

fn all_in_use(connections: &str) -> DbError {
    DbError::Unreachable(format!("all {connections} have been in use for {} s", CONNECTION_LIMIT.as_secs()))
}

impl Lease<'_> {
    /// The current generation. `None` if the pool has reached another run of PostgreSQL since this connection was opened.
    pub(super) fn generation(&self) -> Option<u64> {
        self.turns.pool.generations.of(self.session.run())
    }

    /// Returns the connection to the pool.
    pub(super) fn give_back(self) {
        let is_current = self.generation().is_some();
        let Self { session, mut turns } = self;
        if is_current {
            turns.pool.idle.give(session);
        }
        turns.writing = None;
    }
}

impl Drop for HeldTurns<'_> {
    fn drop(&mut self) {
        if let Some((turn, writing)) = self.turn.take().zip(self.writing.take()) {
            self.pool.stall.abandon(self.process, [turn, writing]);
        }
    }
}
