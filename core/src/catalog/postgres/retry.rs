//! Decides whether a request is sent again after a failed attempt, and which failure is reported if it is not.
//!
//! | The attempt ended with           | The request is sent again                                                |
//! |----------------------------------|--------------------------------------------------------------------------|
//! | `Overtaken`                      | at once, until that has happened [`OVERTAKEN_LIMIT`] times               |
//! | `Lost`                           | after a pause                                                            |
//! | `Unanswered`                     | after a pause, unless its [`Effect`] is `WritesOnce`                     |
//! | `Unreachable`, `Refused`, `Full` | after a pause, if an earlier attempt was unanswered; see also [`SentAs`] |
//!
//! Nothing is sent again after [`REQUEST_LIMIT`]. Once an attempt was unanswered, the request can only end with an answer or
//! with [`CatalogFailure::Unknown`], because all other failures promise that nothing was changed.

use alloc::string::String;
use core::time::Duration;

use super::error::DbError;
use crate::catalog::effect::Effect;
use crate::catalog::failure::CatalogFailure;

/// How long after its start a request is retried.
pub const REQUEST_LIMIT: Duration = Duration::from_secs(6);

/// A request is given up when other requests have been faster this many times.
pub const OVERTAKEN_LIMIT: u32 = 50;

/// An attempt that has taken longer than this may have waited for something, so its answer needs a [`Confirmation`].
const SLOW_ATTEMPT: Duration = Duration::from_millis(250);

/// What has happened in the attempts of one request so far.
#[derive(Debug)]
pub struct Attempts {
    effect: Effect,
    /// How many attempts have failed because another request was faster.
    times_overtaken: u32,
    /// The reason why an attempt was not answered, if one was not. The request's outcome is then unknown.
    unanswered: Option<String>,
}

/// Whether an attempt shared its transaction with other requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SentAs {
    Alone,
    /// If a group is refused, or finds the disk full, another of its requests may be the cause. So the request gets another
    /// attempt, which the caller must send alone.
    Group,
}

/// What to do after a failed attempt.
#[derive(Debug, PartialEq, Eq)]
#[must_use]
pub enum Next {
    RetryAtOnce,
    RetryAfterPause,
    GiveUp(CatalogFailure),
}

/// A further statement that must succeed before an answer is passed on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Confirmation {
    /// Wait until the synchronous standbys have everything that was committed.
    Replicated,
    /// Check that the tables are still those that the connection found when it was opened.
    SameTables,
}

impl Attempts {
    /// Begins a request that has this effect.
    #[must_use]
    pub const fn new(effect: Effect) -> Self {
        Self { effect, times_overtaken: 0, unanswered: None }
    }

    /// Whether the request needs one of the connections for writes.
    #[must_use]
    pub const fn is_write(&self) -> bool {
        match self.effect {
            Effect::Repeatable | Effect::WritesOnce => true,
            // A comparison writes only once in the life of a stale catalog, which is no reason to make it wait behind writes.
            Effect::Reads | Effect::Compares => false,
        }
    }

    /// Whether another request was faster than one of the attempts.
    #[must_use]
    pub const fn was_overtaken(&self) -> bool {
        self.times_overtaken > 0
    }

    /// Records a failed attempt, `elapsed` after the request began, and decides what follows.
    pub fn failed(&mut self, error: DbError, sent_as: SentAs, elapsed: Duration) -> Next {
        if elapsed >= REQUEST_LIMIT {
            return self.give_up(error);
        }
        let may_retry = match &error {
            DbError::Overtaken(_) => {
                self.times_overtaken += 1;
                self.times_overtaken < OVERTAKEN_LIMIT
            }
            DbError::Lost(_) => true,
            DbError::Refused(_) | DbError::Full(_) if sent_as == SentAs::Group => true,
            // It is worth waiting to learn the outcome of a write that was sent before.
            DbError::Unreachable(_) | DbError::Refused(_) | DbError::Full(_) => self.unanswered.is_some(),
            DbError::Unanswered(reason) => {
                self.unanswered = Some(reason.clone());
                self.effect != Effect::WritesOnce
            }
        };
        if !may_retry {
            return self.give_up(error);
        }
        if matches!(error, DbError::Overtaken(_)) { Next::RetryAtOnce } else { Next::RetryAfterPause }
    }

    /// What must be confirmed if the present attempt was answered after `duration`.
    #[must_use]
    pub fn confirmation(&self, duration: Duration) -> Option<Confirmation> {
        let is_slow = duration > SLOW_ATTEMPT;
        if self.is_write() {
            // If somebody cancels a commit's wait for the standby, PostgreSQL reports the commit as done, with a mere warning.
            // And a second attempt may write nothing because it finds the commit of the first, which the standby may lack.
            let standby_may_lack_it = is_slow || self.unanswered.is_some();
            standby_may_lack_it.then_some(Confirmation::Replicated)
        } else {
            // PostgreSQL checks the identity of the tables before it waits for their locks. During that wait, a restore that
            // runs in one transaction may have replaced them.
            is_slow.then_some(Confirmation::SameTables)
        }
    }

    /// The failure that must be reported if the request ends without an answer now. `None` if it has certainly changed nothing.
    #[must_use]
    pub fn unknown_outcome(&self) -> Option<CatalogFailure> {
        self.unanswered.clone().map(|reason| CatalogFailure::Unknown { reason })
    }

    fn give_up(&self, last_error: DbError) -> Next {
        Next::GiveUp(self.unknown_outcome().unwrap_or_else(|| last_error.into_failure()))
    }
}

#[cfg(test)]
mod tests;
