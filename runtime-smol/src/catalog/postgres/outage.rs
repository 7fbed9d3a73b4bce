//! Logs when PostgreSQL is lost and when it is back. Each is logged once, however many requests fail in between, with
//! a reminder every minute while the outage lasts.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How often a continuing outage is logged again.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct OutageLog {
    /// The URL of the catalog, without its password.
    server: String,
    state: Mutex<State>,
}

#[derive(Debug, Clone, Copy)]
enum State {
    NeverReached,
    Reached,
    Lost { last_logged: Instant },
}

impl OutageLog {
    pub(super) const fn new(server: String) -> Self {
        Self { server, state: Mutex::new(State::NeverReached) }
    }

    /// Reports that a connection was lost or could not be opened.
    pub(super) fn failed(&self, reason: &str) {
        let mut state = self.lock();
        match *state {
            State::Reached => tracing::warn!(catalog = %self.server, reason, "connection to the catalog lost; \
                                                                              reconnecting"),
            State::Lost { last_logged } if last_logged.elapsed() < REMINDER_INTERVAL => return,
            State::NeverReached | State::Lost { .. } => {
                tracing::warn!(catalog = %self.server, reason, "the catalog cannot be reached; retrying");
            }
        }
        *state = State::Lost { last_logged: Instant::now() };
    }

    /// Reports that a connection was opened.
    pub(super) fn connected(&self) {
        let mut state = self.lock();
        match *state {
            State::Reached => {}
            State::NeverReached | State::Lost { .. } => {
                tracing::info!(catalog = %self.server, "connected to the catalog");
                *state = State::Reached;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
