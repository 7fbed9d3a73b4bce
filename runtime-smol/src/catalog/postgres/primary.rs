//! Finds the primary among the hosts of a URL.
//!
//! libpq tries one host after the other, so a dead first host costs every connection a timeout, and a former primary
//! that has come back wins over its successor. Here all hosts are tried at once, and the one on the latest timeline is
//! chosen. Further connections go straight to that host, until something has gone wrong.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use super::error::DbError;
use super::limits::OTHER_HOSTS_LIMIT;
use super::pool::sharing::Marks;
use super::run::Timeline;
use super::session::Session;
use super::url::{Host, PostgresUrl};
use crate::base::clock::within;

#[derive(Debug)]
pub(super) struct Primary {
    url: PostgresUrl,
    chosen: Mutex<Option<Chosen>>,
}

/// The host of the latest connection.
#[derive(Debug, Clone, Copy)]
struct Chosen {
    /// Its position in the URL.
    index: usize,
    timeline: Option<Timeline>,
    /// Whether the next connection must try all hosts.
    is_in_doubt: bool,
}

/// Why no connection was opened.
#[derive(Debug)]
pub(super) enum NotFound {
    /// No host has answered in time.
    Silence,
    /// `Refused` if all hosts have refused permanently, otherwise `Lost`.
    DbError(DbError),
}

impl Primary {
    pub(super) const fn new(url: PostgresUrl) -> Self {
        Self { url, chosen: Mutex::new(None) }
    }

    /// Whether the URL names more than one host.
    pub(super) fn has_alternatives(&self) -> bool {
        self.url.hosts().len() > 1
    }

    /// Lets the next connection try all hosts again.
    pub(super) fn doubt(&self) {
        if let Some(chosen) = &mut *self.lock() {
            chosen.is_in_doubt = true;
        }
    }

    /// Opens a connection to the primary within `limit`.
    pub(super) async fn connect(&self, marks: &Marks, limit: Duration) -> Result<Session, NotFound> {
        let chosen = *self.lock();
        // Until this has succeeded, since the caller may give up on a host that hangs.
        self.doubt();
        let is_tried = |index: usize| chosen.is_none_or(|chosen| chosen.is_in_doubt || chosen.index == index);
        let mut attempts = FuturesUnordered::new();
        for (index, host) in self.url.hosts().iter().enumerate().filter(|(index, _)| is_tried(*index)) {
            attempts.push(async move { (index, host, Session::open(host, marks).await) });
        }
        let mut deadline = Instant::now() + limit;
        let (mut primaries, mut failures) = (Vec::new(), Vec::new());
        while let Some(Some((index, host, opened))) =
            within(deadline.saturating_duration_since(Instant::now()), attempts.next()).await
        {
            match opened.and_then(|session| self.unless_superseded(index, session)) {
                Ok(session) => {
                    primaries.push((index, session));
                    deadline = deadline.min(Instant::now() + OTHER_HOSTS_LIMIT);
                }
                Err(error) => failures.push((host, error)),
            }
        }
        // Of primaries that have nothing to do with each other, the one in use is preferred, and then the first one.
        primaries.sort_by_key(|(index, _)| (chosen.is_none_or(|chosen| chosen.index != *index), *index));
        let latest = primaries.into_iter().reduce(|best, other| {
            if is_superseded(best.1.run().timeline, other.1.run().timeline) { other } else { best }
        });
        let (index, session) = latest.ok_or_else(|| self.not_found(failures))?;
        *self.lock() = Some(Chosen { index, timeline: session.run().timeline, is_in_doubt: false });
        Ok(session)
    }

    /// Refuses a former primary whose successor we have used. An older timeline on the host in use is a restore.
    fn unless_superseded(&self, index: usize, session: Session) -> Result<Session, DbError> {
        let other = self.lock().filter(|chosen| chosen.index != index);
        if other.is_some_and(|other| is_superseded(session.run().timeline, other.timeline)) {
            let reason =
                "this PostgreSQL was the primary before a failover, and lacks later commits: make it a standby";
            return Err(DbError::Lost(reason.to_owned()));
        }
        Ok(session)
    }

    fn not_found(&self, failures: Vec<(&Host, DbError)>) -> NotFound {
        if failures.is_empty() {
            return NotFound::Silence;
        }
        let refusals = failures.iter().filter(|(_, error)| matches!(error, DbError::Refused(_))).count();
        let reasons = failures.into_iter().map(|(host, error)| {
            if self.has_alternatives() { format!("{host}: {}", error.into_reason()) } else { error.into_reason() }
        });
        let reason = reasons.collect::<Vec<_>>().join("; ");
        let is_permanent = refusals == self.url.hosts().len();
        NotFound::DbError(if is_permanent { DbError::Refused(reason) } else { DbError::Lost(reason) })
    }

    fn lock(&self) -> MutexGuard<'_, Option<Chosen>> {
        self.chosen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_superseded(timeline: Option<Timeline>, by: Option<Timeline>) -> bool {
    timeline.zip(by).is_some_and(|(timeline, by)| timeline.is_superseded_by(by))
}
