//! How far a data server can be relied on. This is judged by its work, not by its heartbeats.
//!
//! | condition | work succeeds   | work fails                     | work stalls             | process restarts |
//! |-----------|-----------------|--------------------------------|-------------------------|------------------|
//! | healthy   | healthy         | → doubted                      | → doubted, later → sick | healthy          |
//! | doubted   | → healthy       | doubted; third in a row → sick | later → sick            | → healthy        |
//! | slow      | slow            | slow; third in a row → sick    | later → sick            | → healthy        |
//! | sick      | → proving       | sick                           | sick                    | → healthy        |
//! | proving   | third → healthy | → sick                         | → sick                  | → healthy        |
//!
//! Heartbeats do not change the condition, because a process can send them while its disk hangs. The conditions
//! "doubted" and "slow" end on their own after [`DOUBT_LASTS`]: a server that is asked last may get no work that could
//! clear it. A sick server gets no work at all, so it is probed instead. The pauses between the probes grow, and start
//! short again only after the server has stayed healthy for a while. So a server that keeps switching between healthy
//! and sick costs less and less.
//!
//! One failure is enough if the two servers do not accept each other, because of TLS or the cluster key
//! ([`TransferFailure::is_distrust`]): somebody has to change that first.
//!
//! In addition, the server itself reports the state of its disk ([`DiskFault`]). A server that reports a stuck disk
//! counts as sick even if its work succeeds: it may still answer reads from memory.

use core::fmt;
use core::time::Duration;

use crate::base::time::Instant;
use crate::cluster::wire::DiskFault;
use crate::http::transfer::TransferFailure;
use crate::redundancy::copies::Trust;

/// How long a server is asked last after a failure, unless a success clears it earlier.
pub const DOUBT_LASTS: Duration = Duration::from_secs(10);
/// This many failures in a row make a server sick, and this many successes in a row heal it.
const IN_A_ROW: u32 = 3;
/// A server is sick if its work has stalled for this long, unless its peers are slow as well.
const SICK_AFTER: Duration = Duration::from_secs(1);
/// The shortest and longest delay before another server is tried as well.
const IMPATIENT_AFTER: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(500));
/// The first and the longest pause between two probes.
const PROBE_PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(10));
/// The pause after a successful probe.
const PROVING_PAUSE: Duration = Duration::from_millis(200);
/// After this time without a relapse, the pauses start short again.
const IS_STABLE_AFTER: Duration = Duration::from_secs(60);
/// A server is slow if it usually takes this many times as long as its peers and also longer than this duration.
const SLOW: (u32, Duration) = (8, Duration::from_millis(50));

/// The kinds of work of a data server. They are judged separately: a disk that can no longer sync may still answer
/// reads from memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// Reading.
    Read,
    /// Storing or removing.
    Write,
}

/// Why a server cannot be relied on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Symptom {
    /// Its work fails with this error.
    Fails(TransferFailure),
    /// It has work in progress but completes none of it.
    StandsStill,
    /// It takes far longer than its peers.
    Slow,
    /// It reports a disk problem itself.
    Says(DiskFault),
}

/// Since when a server cannot be relied on, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ailment {
    /// When it began.
    pub since: Instant,
    /// The latest symptom.
    pub symptom: Symptom,
}

/// The health of one data server, as seen by one observer. It can be used on its own: report when work begins and ends,
/// call [`look`](Health::look) regularly while any is in progress, and ask for its [`trust`](Health::trust).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Health {
    condition: Condition,
    /// The cause of the last condition that was not healthy.
    ailment: Option<Ailment>,
    own_word: Option<Ailment>,
    reads: Lane,
    writes: Lane,
    pace: Pace,
    probe: Probing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Condition {
    #[default]
    Healthy,
    Doubted {
        until: Instant,
    },
    Slow {
        until: Instant,
    },
    Sick,
    Proving {
        successes: u32,
    },
}

/// The state of one kind of work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Lane {
    under_way: u32,
    /// When work last succeeded, or when it began after a time without any.
    moved: Instant,
    failures: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Probing {
    next: Instant,
    pause: Duration,
    healed: Option<Instant>,
}

/// How long work usually takes: roughly the median of recent durations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Pace {
    usual: Duration,
    /// The number of durations seen, counted up to [`Pace::ENOUGH`].
    seen: u32,
}

impl Health {
    /// The server has been given work.
    pub fn begins(&mut self, now: Instant, work: Work) {
        let lane = self.lane(work);
        if lane.under_way == 0 {
            lane.moved = now;
        }
        lane.under_way += 1;
    }

    /// Work of the server is no longer in progress, whether it succeeded, failed or was cancelled.
    pub fn ends(&mut self, work: Work) {
        let lane = self.lane(work);
        lane.under_way = lane.under_way.saturating_sub(1);
    }

    /// The server has completed work. `took` is the duration, if it can be compared with that of other work.
    pub fn succeeds(&mut self, now: Instant, work: Work, took: Option<Duration>, peers: Pace) {
        let lane = self.lane(work);
        (lane.moved, lane.failures) = (now, 0);
        match self.condition {
            Condition::Doubted { .. } if self.reads.failures + self.writes.failures == 0 => {
                self.condition = Condition::Healthy;
            }
            Condition::Sick => {
                self.condition = Condition::Proving { successes: 1 };
                self.probe.next = now + PROVING_PAUSE;
            }
            Condition::Proving { successes } if successes + 1 >= IN_A_ROW => {
                self.condition = Condition::Healthy;
                self.probe.healed = Some(now);
            }
            Condition::Proving { successes } => self.condition = Condition::Proving { successes: successes + 1 },
            Condition::Healthy | Condition::Doubted { .. } | Condition::Slow { .. } => {}
        }
        let Some(took) = took else { return };
        self.pace.saw(took);
        if self.pace.is_far_behind(peers) {
            self.lags(now);
        }
    }

    /// Prefers other servers for a while, even if this one completes its work.
    pub(crate) fn lags(&mut self, now: Instant) {
        if !self.is_sick() {
            self.suffers(now, Symptom::Slow);
            self.condition = Condition::Slow { until: now + DOUBT_LASTS };
            // Judge its speed from scratch when it gets work again.
            self.pace = Pace::default();
        }
    }

    /// The server has failed to do its work.
    pub fn fails(&mut self, now: Instant, work: Work, failure: TransferFailure) {
        let lane = self.lane(work);
        lane.failures = lane.failures.saturating_add(1);
        let (is_distrust, symptom) = (failure.is_distrust(), Symptom::Fails(failure));
        // It may already be sick, and now for another reason.
        if (is_distrust || self.distrust().is_some())
            && let Some(ailment) = &mut self.ailment
        {
            ailment.symptom = symptom.clone();
        }
        if self.lane(work).failures >= IN_A_ROW || is_distrust || matches!(self.condition, Condition::Proving { .. }) {
            self.sickens(now, symptom);
        } else {
            self.is_doubted(now, symptom);
        }
    }

    /// Prefers other servers for a while, or until this one completes some work.
    pub fn is_doubted(&mut self, now: Instant, symptom: Symptom) {
        match self.condition {
            Condition::Healthy | Condition::Doubted { .. } => {
                self.suffers(now, symptom);
                self.condition = Condition::Doubted { until: now + DOUBT_LASTS };
            }
            Condition::Slow { .. } | Condition::Sick | Condition::Proving { .. } => {}
        }
    }

    /// Checks whether its work has stalled.
    pub fn look(&mut self, now: Instant, peers: Pace) {
        let stands_for = self.stands_for(now);
        if stands_for >= peers.sick_after() {
            self.sickens(now, Symptom::StandsStill);
        } else if stands_for >= peers.impatient_after() {
            self.is_doubted(now, Symptom::StandsStill);
        }
    }

    /// Restarts the stall timers, because the observer itself could not see any progress until now.
    pub const fn excuse(&mut self, now: Instant) {
        (self.reads.moved, self.writes.moved) = (now, now);
    }

    /// Records the disk state that the server reports with each heartbeat.
    pub fn says(&mut self, now: Instant, error: Option<DiskFault>) {
        match (error, &mut self.own_word) {
            (None, word) => {
                if word.take().is_some() {
                    self.probe.next = now;
                }
            }
            (Some(error), Some(word)) => word.symptom = Symptom::Says(error),
            (Some(error), None) => self.own_word = Some(Ailment { since: now, symptom: Symptom::Says(error) }),
        }
    }

    /// How much work the server may get now.
    #[must_use]
    pub fn trust(&self, now: Instant) -> Trust {
        let by_deed = match self.condition {
            Condition::Healthy => Trust::Healthy,
            Condition::Doubted { until } | Condition::Slow { until } if until <= now => Trust::Healthy,
            Condition::Doubted { .. } | Condition::Slow { .. } => Trust::Doubted,
            Condition::Sick | Condition::Proving { .. } => Trust::Sick,
        };
        by_deed.max(match self.own_word.as_ref().map(|word| &word.symptom) {
            Some(Symptom::Says(DiskFault::Stuck)) => Trust::Sick,
            // A broken disk can still serve reads.
            Some(Symptom::Says(DiskFault::Broken)) => Trust::Doubted,
            Some(Symptom::Fails(_) | Symptom::StandsStill | Symptom::Slow) | None => Trust::Healthy,
        })
    }

    /// Why and since when the server cannot be relied on; `None` if it can.
    #[must_use]
    pub fn ailment(&self, now: Instant) -> Option<&Ailment> {
        self.own_word.as_ref().or_else(|| self.ailment.as_ref().filter(|_| self.trust(now) != Trust::Healthy))
    }

    /// Since when the server has reported a disk problem.
    #[must_use]
    pub fn sick_by_own_word(&self) -> Option<Instant> {
        self.own_word.as_ref().map(|word| word.since)
    }

    /// Whether the server reports that its disk does not respond. Unlike a broken disk, this may end at any moment.
    #[must_use]
    pub fn has_stuck_disk(&self) -> bool {
        self.own_word.as_ref().is_some_and(|word| word.symptom == Symptom::Says(DiskFault::Stuck))
    }

    /// Since when it is sick by what it does, if it is.
    #[must_use]
    pub fn sick_by_deed(&self) -> Option<Instant> {
        self.ailment.as_ref().filter(|_| self.is_sick()).map(|ailment| ailment.since)
    }

    /// Whether its work keeps failing, or has stalled for longer than that of a busy server does.
    pub(crate) fn is_out_of_reach(&self, now: Instant) -> bool {
        let lasts =
            |ailment: &Ailment| matches!(ailment.symptom, Symptom::Fails(_)) || now - ailment.since >= DOUBT_LASTS;
        self.condition == Condition::Sick && self.ailment.as_ref().is_some_and(lasts)
    }

    /// Why the server and this one do not accept each other, if that is why it is sick. Until this is changed, it can do
    /// nothing for us.
    #[must_use]
    pub fn distrust(&self) -> Option<&TransferFailure> {
        match &self.ailment.as_ref().filter(|_| self.is_sick())?.symptom {
            Symptom::Fails(failure) => Some(failure).filter(|failure| failure.is_distrust()),
            Symptom::StandsStill | Symptom::Slow | Symptom::Says(_) => None,
        }
    }

    /// Whether the server is sick, judged by its work.
    #[must_use]
    pub const fn is_sick(&self) -> bool {
        matches!(self.condition, Condition::Sick | Condition::Proving { .. })
    }

    /// Whether to probe the server now. If so, the next probe is scheduled after a pause, which grows each time while
    /// the server is sick.
    #[must_use]
    pub fn takes_probe(&mut self, now: Instant) -> bool {
        if self.next_probe().is_none_or(|next| next > now) {
            return false;
        }
        if matches!(self.condition, Condition::Proving { .. }) {
            self.probe.next = now + PROVING_PAUSE;
        } else {
            self.probe.next = now + self.probe.pause;
            self.probe.pause = (self.probe.pause * 2).min(PROBE_PAUSE.1);
        }
        true
    }

    /// When to probe the server next, if it is sick.
    #[must_use]
    pub const fn next_probe(&self) -> Option<Instant> {
        match self.condition {
            Condition::Sick | Condition::Proving { .. } => Some(self.probe.next),
            Condition::Healthy | Condition::Doubted { .. } | Condition::Slow { .. } => None,
        }
    }

    fn sickens(&mut self, now: Instant, symptom: Symptom) {
        match self.condition {
            Condition::Sick => return,
            Condition::Proving { .. } => {}
            Condition::Healthy | Condition::Doubted { .. } | Condition::Slow { .. } => {
                if self.probe.healed.is_none_or(|healed| now - healed >= IS_STABLE_AFTER) {
                    self.probe.pause = PROBE_PAUSE.0;
                }
                self.suffers(now, symptom);
            }
        }
        self.condition = Condition::Sick;
        self.probe.next = now + self.probe.pause;
    }

    /// Records a symptom. If the server already could not be relied on, the start time stays the same.
    fn suffers(&mut self, now: Instant, symptom: Symptom) {
        let since =
            self.ailment.take().filter(|_| self.trust(now) != Trust::Healthy).map_or(now, |ailment| ailment.since);
        self.ailment = Some(Ailment { since, symptom });
    }

    fn stands_for(&self, now: Instant) -> Duration {
        let stands = |lane: &Lane| if lane.under_way > 0 { now - lane.moved } else { Duration::ZERO };
        stands(&self.reads).max(stands(&self.writes))
    }

    const fn lane(&mut self, work: Work) -> &mut Lane {
        match work {
            Work::Read => &mut self.reads,
            Work::Write => &mut self.writes,
        }
    }
}

impl Default for Probing {
    fn default() -> Self {
        Self { next: Instant::START, pause: PROBE_PAUSE.0, healed: None }
    }
}

impl Pace {
    /// No durations seen yet.
    pub const UNKNOWN: Self = Self { usual: Duration::ZERO, seen: 0 };

    /// The number of durations needed before any server is judged by them.
    const ENOUGH: u32 = 16;

    /// Adds a duration.
    pub fn saw(&mut self, took: Duration) {
        // Move by an eighth towards the new duration. Steps up and down balance when half of the durations are longer.
        self.usual = match self.seen {
            // The first one may be an outlier, and must not delay the discovery of a sick server.
            0 => took.min(SICK_AFTER / (2 * SLOW.0)),
            _ if took > self.usual => self.usual + self.usual / 8 + Duration::from_micros(1),
            _ => self.usual - self.usual / 8,
        };
        self.seen = (self.seen + 1).min(Self::ENOUGH);
    }

    /// How long to wait for one server before also trying another.
    #[must_use]
    pub fn impatient_after(self) -> Duration {
        let (least, most) = IMPATIENT_AFTER;
        if self.seen < Self::ENOUGH { most } else { (self.usual * SLOW.0).clamp(least, most) }
    }

    /// A server whose work has stalled for this long is sick.
    pub(crate) fn sick_after(self) -> Duration {
        SICK_AFTER.max(self.usual * 2 * SLOW.0)
    }

    fn is_far_behind(self, peers: Self) -> bool {
        let is_known = self.seen >= Self::ENOUGH && peers.seen >= Self::ENOUGH;
        is_known && self.usual > SLOW.1 && self.usual > peers.usual * SLOW.0
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fails(failure) => write!(f, "it {failure}"),
            Self::StandsStill => f.write_str("its work makes no progress"),
            Self::Slow => f.write_str("it is far slower than the others"),
            Self::Says(error) => write!(f, "it reports that {error}"),
        }
    }
}

#[cfg(test)]
mod tests;
