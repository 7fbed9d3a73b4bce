//! Decides when the catalog of a running server is checked, and when it counts as lost.
//!
//! Only a start recovers a catalog. So the server ends when it is lost, and a supervisor starts it again.
//!
//! | state              | event                                                            | next state    | step      |
//! |--------------------|------------------------------------------------------------------|---------------|-----------|
//! | watching           | the start or the period is over, or an operator begins a scrub   | checking      | check     |
//! | watching           | a request has failed; at most once a minute                      | checking      | check     |
//! | checking           | the file is whole                                                | watching      |           |
//! | watching, checking | the file is damaged, or the catalog contradicts itself           | setting aside | set aside |
//! | watching, checking | the file is gone                                                 | ending        |           |
//! | watching, checking | its disk fails or hangs for a minute, and there are other disks  | ending        |           |
//! | setting aside      | that is done, or hangs                                           | ending        |           |
//! | ending             | no scrub waits for the result, or it was told                    | ending        | end       |

use alloc::string::String;
use core::time::Duration;

use super::CatalogLoss;
use crate::base::time::Instant;
use crate::cluster::wire::DiskFault;

/// The first check leaves the disk to the start for this long.
const FIRST_CHECK_AFTER: Duration = Duration::from_secs(2);

/// The longest time between two checks.
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The shortest time between two checks that failed requests cause. A check reads the whole file.
const SUSPECT_EVERY: Duration = Duration::from_secs(60);

/// A disk that hangs for this long is dead. One that sleeps wakes up in half of it.
const DEAD_AFTER: Duration = Duration::from_secs(60);

/// The longest time from a loss to the end. `lode scrub` asks much more often.
const PATIENCE: Duration = Duration::from_secs(10);

/// The time for an answer to reach the operator.
const ANSWER_TAKES: Duration = Duration::from_secs(1);

/// What the driver has seen or done.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Sign {
    /// The file was removed or replaced, or cannot be reached.
    FileGone,
    /// What is wrong with the catalog's disk now, if anything.
    Disk(Option<DiskFault>),
    /// A request to the catalog has failed, for another reason than a full disk.
    RequestFailed,
    /// The catalog contradicts itself, in this way.
    Contradiction(String),
    /// [`WatchStep::Check`] has ended, with the damage that it has found.
    Checked(Option<String>),
    /// [`WatchStep::SetAside`] has ended.
    SetAside,
}

/// What the driver must do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchStep {
    /// Read the whole file, in the background.
    Check,
    /// Move the file away, in the background. A damaged one may open without an error, so the next start must not find it.
    SetAside,
    /// End the process at once. A clean stop might wait for that disk, and all that was acknowledged is durable.
    End(CatalogLoss),
}

/// Watches a catalog on the store's own disks. Tell it [what happens](Self::note), and ask for the [next step](Self::step) a few
/// times a second.
#[derive(Debug, Clone)]
pub struct CatalogWatch {
    state: State,
    period: Duration,
    /// With one disk, a restart gains nothing when that fails, and what can still be read is served.
    has_other_disks: bool,
    check_at: Instant,
    /// The earliest time for a check that a failed request causes.
    suspect_at: Instant,
    has_failed: bool,
    stuck_since: Option<Instant>,
    /// Whether a scrub waits for a check that has not begun.
    is_wanted: bool,
    /// Until when an operator is expected to ask again.
    awaited_until: Instant,
}

#[derive(Debug, Clone)]
enum State {
    Watching,
    Checking { is_for_scrub: bool },
    Lost { loss: CatalogLoss, limit: Instant, file: File },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum File {
    ToSetAside,
    BeingSetAside,
    Settled,
}

impl CatalogWatch {
    /// The catalog is checked daily, or as often as the disks are scrubbed if that is more often.
    #[must_use]
    pub fn new(now: Instant, scrub_every: Option<Duration>, has_other_disks: bool) -> Self {
        Self {
            state: State::Watching,
            period: scrub_every.map_or(DAY, |every| every.min(DAY)),
            has_other_disks,
            check_at: now + FIRST_CHECK_AFTER,
            suspect_at: now,
            has_failed: false,
            stuck_since: None,
            is_wanted: false,
            awaited_until: now,
        }
    }

    /// Takes note of a sign. The first loss counts.
    pub fn note(&mut self, now: Instant, sign: Sign) {
        if let State::Lost { file, .. } = &mut self.state {
            if sign == Sign::SetAside {
                *file = File::Settled;
            }
            return;
        }
        match sign {
            Sign::FileGone => self.lose(now, CatalogLoss::FileGone, File::Settled),
            Sign::Disk(None) => self.stuck_since = None,
            Sign::Disk(Some(error)) => {
                let may_wake_up = error == DiskFault::Stuck && now < *self.stuck_since.get_or_insert(now) + DEAD_AFTER;
                if self.has_other_disks && !may_wake_up {
                    self.lose(now, CatalogLoss::DiskFailed(error), File::Settled);
                }
            }
            Sign::RequestFailed => self.has_failed = true,
            Sign::Contradiction(how) => self.lose(now, CatalogLoss::Contradiction(how), File::ToSetAside),
            Sign::Checked(Some(damage)) => self.lose(now, CatalogLoss::Damaged(damage), File::ToSetAside),
            Sign::Checked(None) => (self.state, self.check_at) = (State::Watching, now + self.period),
            Sign::SetAside => {}
        }
    }

    /// An operator begins a scrub, or asks for its progress. Returns whether the check of the catalog is still to end.
    ///
    /// # Errors
    /// If the catalog is lost. The server ends in a moment.
    pub fn scrub(&mut self, now: Instant, begins: bool) -> Result<bool, CatalogLoss> {
        let is_running = match &self.state {
            State::Lost { loss, .. } => {
                self.awaited_until = now + ANSWER_TAKES;
                return Err(loss.clone());
            }
            State::Checking { is_for_scrub } => *is_for_scrub,
            State::Watching => false,
        };
        // A check that is under way may have passed the place of a new damage.
        self.is_wanted |= begins;
        self.awaited_until = now + PATIENCE;
        Ok(is_running || self.is_wanted)
    }

    /// What is to be done now.
    pub fn step(&mut self, now: Instant) -> Option<WatchStep> {
        match &mut self.state {
            State::Watching => {
                let is_suspect = self.has_failed && now >= self.suspect_at;
                if is_suspect {
                    (self.has_failed, self.suspect_at) = (false, now + SUSPECT_EVERY);
                }
                (is_suspect || self.is_wanted || now >= self.check_at).then(|| {
                    self.state = State::Checking { is_for_scrub: core::mem::take(&mut self.is_wanted) };
                    WatchStep::Check
                })
            }
            State::Checking { .. } => None,
            State::Lost { file: file @ File::ToSetAside, .. } => {
                *file = File::BeingSetAside;
                Some(WatchStep::SetAside)
            }
            State::Lost { loss, limit, file } => {
                let is_done = *file == File::Settled && now >= self.awaited_until;
                (is_done || now >= *limit).then(|| WatchStep::End(loss.clone()))
            }
        }
    }

    fn lose(&mut self, now: Instant, loss: CatalogLoss, file: File) {
        self.state = State::Lost { loss, limit: now + PATIENCE, file };
    }
}

#[cfg(test)]
mod tests;
