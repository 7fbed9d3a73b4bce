//! Opens a connection to the primary among the hosts of a URL. [`lode_core::catalog::postgres::primary`] decides which hosts
//! are tried, for how long, and which of them is used.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use lode_core::catalog::postgres::primary::{Candidate, Choice, NotFound};

use super::pool::sharing::Marks;
use super::session::Session;
use super::url::PostgresUrl;
use crate::base::clock::within;

/// Finds the primary for all connections of one pool.
#[derive(Debug)]
pub(super) struct Primary {
    url: PostgresUrl,
    choice: Mutex<Choice>,
}

impl Primary {
    pub(super) fn new(url: PostgresUrl) -> Self {
        Self { url, choice: Mutex::default() }
    }

    /// Whether the URL names more than one host.
    pub(super) fn has_alternatives(&self) -> bool {
        self.url.hosts().len() > 1
    }

    /// Makes the next connection try all hosts again.
    pub(super) fn doubt(&self) {
        self.choice().doubt();
    }

    /// Opens a connection to the primary within `limit`.
    pub(super) async fn connect(&self, marks: &Marks, limit: Duration) -> Result<Session, NotFound> {
        let began = Instant::now();
        let mut search = self.choice().begin_search(limit);
        let mut attempts = FuturesUnordered::new();
        for (position, host) in self.url.hosts().iter().enumerate() {
            if search.includes(position) {
                attempts.push(async move { (position, Session::open(host, marks).await) });
            }
        }
        // The loop ends when the time is up, or when all hosts have answered.
        while let Some((host, opened)) = within(search.time_left(began.elapsed()), attempts.next()).await.flatten() {
            match opened {
                Ok(session) => {
                    let candidate = Candidate { host, timeline: session.run().timeline, connection: session };
                    let choice = *self.choice();
                    search.connected(candidate, &choice, began.elapsed());
                }
                Err(error) => search.failed(host, error),
            }
        }
        let winner = search.finish(self.url.hosts())?;
        self.choice().adopt(&winner);
        Ok(winner.connection)
    }

    fn choice(&self) -> MutexGuard<'_, Choice> {
        self.choice.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
