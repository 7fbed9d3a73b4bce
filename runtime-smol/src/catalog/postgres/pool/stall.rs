//! Keeps commits from piling up in PostgreSQL while its synchronous standby does not confirm them.
//!
//! Such a commit waits without a time limit, and its process stays even if we close the connection. We do not end that
//! process, because its commit would then be visible although no standby has it. Instead:
//!
//! - A write that was given up keeps its turns until its process has ended. So a pool never has more processes than
//!   turns. Writes cannot take all turns, so reads go on.
//! - While any commit of a catalog's user has been waiting for long, no write is sent. So a server that starts anew adds
//!   no more.
//!
//! To find that out takes a statement, so a write asks only if there is a suspicion: at the start, after a write was
//! given up, and after a stall was seen.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::super::limits::STALL_LIMIT_MS;
use super::super::row::Reading;
use super::super::session::Session;
use super::super::turns::Turn;
use crate::catalog::postgres::error::DbError;

/// A login that has taken another role (`ALTER ROLE … SET role`) does not see what its own processes do.
const AS_LOGIN: &str = "SELECT set_config('role', 'none', true)";

/// Users see these columns of their own processes without any privilege.
const LOOK: &str = "
    SELECT coalesce(array_agg(pid), '{}') AS busy,
           coalesce(bool_or(wait_event = 'SyncRep'), FALSE) AS is_waiting,
           coalesce(bool_or(wait_event = 'SyncRep' AND query_start < now() - $1 * interval '1 ms'), FALSE) AS is_stalled,
           current_setting('synchronous_standby_names') <> '' AS has_standbys
    FROM pg_stat_activity
    WHERE state = 'active' AND datname = current_database() AND usename = session_user AND pid <> pg_backend_pid()";

/// What a request and `/readyz` are told.
pub(super) const REASON: &str = "PostgreSQL accepts no writes, because its commits wait for a synchronous standby; reads \
     still work. Start the standby, or remove it from synchronous_standby_names";

/// How commits fare in PostgreSQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Commits {
    /// They need no standby.
    Local,
    /// They need a standby, and none of them is waiting. Only a commit can show whether the standby is there.
    Untried,
    /// One is waiting for a standby, but not for long.
    Waiting,
    Stalled,
}

#[derive(Debug)]
pub(super) struct Stall(Mutex<State>);

#[derive(Debug)]
struct State {
    abandoned: Vec<Abandoned>,
    /// What was seen last. `None` at the start.
    seen: Option<Commits>,
}

/// A write whose connection was closed before the answer.
#[derive(Debug)]
struct Abandoned {
    process: i32,
    at: Instant,
    _turns: [Turn; 2],
}

impl Stall {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(State { abandoned: Vec::new(), seen: None }))
    }

    /// Whether a write must [look](Self::look) first.
    pub(super) fn is_suspected(&self) -> bool {
        let state = self.lock();
        !state.abandoned.is_empty() || matches!(state.seen, None | Some(Commits::Stalled))
    }

    /// Keeps the turns of a write that this process of PostgreSQL may still be working on.
    pub(super) fn abandon(&self, process: i32, turns: [Turn; 2]) {
        self.lock().abandoned.push(Abandoned { process, at: Instant::now(), _turns: turns });
    }

    /// Asks PostgreSQL, and frees the turns of processes that have ended.
    pub(super) async fn look(&self, session: &mut Session) -> Result<Commits, DbError> {
        let asked = Instant::now();
        session.begin_reading().await?;
        session.rows(sqlx::query(AS_LOGIN)).await?;
        let row = session.row(sqlx::query(LOOK).bind(STALL_LIMIT_MS)).await?;
        session.roll_back().await?;
        let row = Reading(&row);
        let commits = match (row.get("is_stalled")?, row.get("is_waiting")?, row.get("has_standbys")?) {
            (true, _, _) => Commits::Stalled,
            (false, true, _) => Commits::Waiting,
            (false, false, true) => Commits::Untried,
            (false, false, false) => Commits::Local,
        };
        let busy: Vec<i32> = row.get("busy")?;
        let mut state = self.lock();
        state.abandoned.retain(|write| write.at > asked || busy.contains(&write.process));
        match (state.seen.replace(commits) == Some(Commits::Stalled), commits == Commits::Stalled) {
            (false, true) => tracing::warn!("{REASON}"),
            (true, false) => tracing::info!("PostgreSQL accepts writes again"),
            (false, false) | (true, true) => {}
        }
        Ok(commits)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Lets something happen at most once in an interval.
#[derive(Debug, Default)]
pub(super) struct Rarely(Mutex<Option<Instant>>);

impl Rarely {
    /// Whether it may happen now. If so, it is counted.
    pub(super) fn is_due(&self, interval: Duration) -> bool {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = last.is_none_or(|last| last.elapsed() >= interval);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}
