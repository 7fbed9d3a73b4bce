//! How fast a body is streamed to several data servers, and when a slow copy is abandoned.
//!
//! Fast copies may be ahead of slow ones by a limited amount. After that, the body waits for the slow ones. A copy is
//! abandoned if it makes no progress while enough others for a quorum wait for it.
//!
//! Shards have fewer to spare. So their body starts only when a quorum has consented to take it: until then, it can still go
//! elsewhere. A shard is abandoned if its server [lags](super::lag). Only the time counts in which a quorum has nothing to do.

use alloc::collections::BTreeMap;
use core::time::Duration;

use super::lag::Lag;
use crate::base::id::OperationId;
use crate::base::time::Instant;

/// How many times during the timeout the progress of a copy is checked.
const CHECKS: u32 = 10;

/// How many timeouts a body waits for the first consent. If no server answers, the cause is probably none of them.
const TIMEOUTS_FOR_THE_FIRST: u32 = 3;

/// How many timeouts a shard may stand still while its server is busy with other bodies.
const TIMEOUTS_FOR_THE_BUSY: u32 = 5;

/// Decides for one body whether its next chunk may be passed on.
#[derive(Debug, Clone)]
pub struct Pace {
    quorum: usize,
    lead_bytes: u64,
    timeout: Duration,
    /// How much each copy had sent when it last made progress or was not behind, and when that was.
    seen: BTreeMap<OperationId, (u64, Instant)>,
    is_coded: bool,
    shards: BTreeMap<OperationId, Watched>,
    /// The time of the last check, if a quorum had nothing to do then.
    idle_since: Option<Instant>,
    /// How many servers have consented, and since when.
    consents: Option<(usize, Instant)>,
}

/// How much one shard delays the body.
#[derive(Debug, Clone, Copy)]
struct Watched {
    was_behind: bool,
    server: Lag,
    connection: Lag,
}

/// Whether a coded body may be read from its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Start {
    Go,
    /// Check again when a server has consented or failed, and at the latest after this time.
    Wait(Duration),
    /// Too many have failed. Abort the others as [given up](super::TransferFailure::GivenUp).
    TooFew,
    /// Abort the silent ones as [timed out](super::TransferFailure::TimedOut), and the others as given up.
    TimedOut,
}

/// How far one copy is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    pub upload: OperationId,
    /// The bytes in its queue.
    pub waiting_bytes: u64,
    /// The bytes that the network has accepted. Only changes count.
    pub sent_bytes: u64,
    /// The bytes that its server has taken and sent, for all bodies. Only changes count.
    pub server_bytes: u64,
}

/// What the driver does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// Give the next chunk to all copies.
    GoOn,
    /// Check again when a copy has made progress or has ended, and at the latest after this time.
    Wait(Duration),
    /// Abort this copy as [timed out](super::TransferFailure::TimedOut), and check again.
    Abandon(OperationId),
}

impl Pace {
    /// `quorum` copies must be stored. A copy is behind if `lead_bytes` wait for it. It may then stand still for `timeout`.
    #[must_use]
    pub const fn new(quorum: usize, lead_bytes: u64, timeout: Duration) -> Self {
        Self {
            quorum,
            lead_bytes,
            timeout,
            seen: BTreeMap::new(),
            is_coded: false,
            shards: BTreeMap::new(),
            idle_since: None,
            consents: None,
        }
    }

    /// Like [`new`](Self::new), for shards. After all have stood still, the last one to go on is not abandoned for that.
    #[must_use]
    pub fn of_shards(quorum: usize, lead_bytes: u64, timeout: Duration) -> Self {
        Self { is_coded: true, ..Self::new(quorum, lead_bytes, timeout) }
    }

    /// From now on, a copy is behind if so many bytes wait for it.
    pub const fn set_lead(&mut self, lead_bytes: u64) {
        self.lead_bytes = lead_bytes;
    }

    /// Call this before a coded body is read, with the numbers of servers that have consented and that have not answered.
    pub fn check_start(&mut self, now: Instant, consented: usize, silent: usize) -> Start {
        self.consents.take_if(|(before, _)| *before != consented);
        let (_, since) = *self.consents.get_or_insert((consented, now));
        let timeout = if consented == 0 { self.timeout * TIMEOUTS_FOR_THE_FIRST } else { self.timeout };
        if consented >= self.quorum {
            Start::Go
        } else if consented + silent < self.quorum {
            Start::TooFew
        } else if now - since >= timeout {
            Start::TimedOut
        } else {
            Start::Wait(timeout - (now - since))
        }
    }

    /// Call this before each chunk, with the copies that have not ended.
    pub fn check(&mut self, now: Instant, copies: impl IntoIterator<Item = Progress>) -> Step {
        if self.is_coded {
            return self.check_shards(now, copies);
        }
        let (mut ahead, mut behind, mut status) = (0, 0, None);
        for Progress { upload, waiting_bytes, sent_bytes, .. } in copies {
            let is_behind = waiting_bytes >= self.lead_bytes;
            let seen = self.seen.entry(upload).or_insert((sent_bytes, now));
            if !is_behind || seen.0 != sent_bytes {
                *seen = (sent_bytes, now);
            }
            *(if is_behind { &mut behind } else { &mut ahead }) += 1;
            status = status.or((is_behind && now - seen.1 >= self.timeout).then_some(upload));
        }
        self.step(ahead, behind, status)
    }

    fn check_shards(&mut self, now: Instant, shards: impl IntoIterator<Item = Progress>) -> Step {
        // If a check comes much too late, this process has stood still itself.
        let is_punctual = |waited: &Duration| *waited <= self.timeout / CHECKS * 2;
        let waited = self.idle_since.map(|since| now - since).filter(is_punctual).unwrap_or_default();
        let (server, connection) = (Lag::new(self.timeout), Lag::of_standstill(self.timeout * TIMEOUTS_FOR_THE_BUSY));
        let (mut idle, mut behind, mut lagging) = (0, 0, None);
        for Progress { upload, waiting_bytes, sent_bytes, server_bytes } in shards {
            let shard = self.shards.entry(upload).or_insert(Watched { was_behind: false, server, connection });
            let awaited = if shard.was_behind { waited } else { Duration::ZERO };
            shard.server.note(now, awaited, server_bytes);
            shard.connection.note(now, awaited, sent_bytes);
            shard.was_behind = waiting_bytes >= self.lead_bytes;
            idle += usize::from(waiting_bytes == 0);
            behind += usize::from(shard.was_behind);
            if shard.was_behind && (shard.server.is_too_long() || shard.connection.is_too_long()) {
                lagging = Some(upload);
            }
        }
        self.idle_since = (idle >= self.quorum).then_some(now);
        self.step(idle, behind, lagging)
    }

    fn step(&self, ahead: usize, behind: usize, overdue: Option<OperationId>) -> Step {
        match overdue {
            _ if behind == 0 => Step::GoOn,
            Some(upload) if ahead >= self.quorum => Step::Abandon(upload),
            Some(_) | None => Step::Wait(self.timeout / CHECKS),
        }
    }
}

#[cfg(test)]
mod shard_tests;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::{Incarnation, OperationIds};

    const WAIT: Step = Step::Wait(Duration::from_secs(1));

    /// The waiting and the sent bytes of three copies.
    type Bytes = [(u64, u64); 3];

    /// Three copies, of which two are a quorum. Returns their ids, and a check at some second.
    fn three_copies() -> ([OperationId; 3], impl FnMut(u64, Bytes) -> Step) {
        three_with(Pace::new(2, 100, Duration::from_secs(10)))
    }

    fn three_with(mut pace: Pace) -> ([OperationId; 3], impl FnMut(u64, Bytes) -> Step) {
        let mut ids = OperationIds::new(Incarnation::new(1));
        let ids = [0; 3].map(|_| ids.fresh());
        (ids, move |second, copies| {
            let progress = |(upload, (waiting_bytes, sent_bytes))| Progress {
                upload,
                waiting_bytes,
                sent_bytes,
                server_bytes: sent_bytes,
            };
            pace.check(Instant::since_start(Duration::from_secs(second)), ids.into_iter().zip(copies).map(progress))
        })
    }

    #[test]
    fn a_copy_is_abandoned_only_after_it_stood_still_for_the_whole_timeout() {
        let (ids, mut check) = three_copies();
        assert_eq!(check(0, [(0, 0), (0, 0), (99, 0)]), Step::GoOn);
        assert_eq!(check(60, [(0, 0), (0, 0), (99, 0)]), Step::GoOn, "a slow client is no fault of the copy");
        assert_eq!(check(69, [(0, 1), (0, 1), (100, 0)]), WAIT);
        assert_eq!(check(70, [(0, 1), (0, 1), (100, 1)]), WAIT, "one byte is progress");
        assert_eq!(check(79, [(0, 1), (0, 1), (100, 1)]), WAIT);
        assert_eq!(check(80, [(0, 1), (0, 1), (100, 1)]), Step::Abandon(ids[2]));
    }

    #[test]
    fn a_shard_has_the_whole_timeout_from_when_a_quorum_waits_for_it() {
        let (ids, mut check) = three_with(Pace::of_shards(2, 100, Duration::from_secs(10)));
        assert_eq!(check(0, [(100, 0), (100, 0), (0, 100)]), WAIT);
        assert_eq!(check(600, [(100, 0), (0, 100), (0, 100)]), WAIT);
        (601..610).for_each(|second| assert_eq!(check(second, [(100, 0), (0, 100), (0, 100)]), WAIT));
        assert_eq!(check(610, [(100, 0), (0, 100), (0, 100)]), Step::Abandon(ids[0]));
    }

    #[test]
    fn a_coded_body_starts_with_a_quorum_and_waits_while_consents_come() {
        let seconds = Duration::from_secs;
        let mut pace = Pace::of_shards(5, 100, seconds(2));
        let mut check = |at, consented, silent| pace.check_start(Instant::since_start(seconds(at)), consented, silent);
        assert_eq!(check(0, 0, 6), Start::Wait(seconds(6)));
        assert_eq!(check(5, 4, 2), Start::Wait(seconds(2)));
        assert_eq!(check(6, 4, 1), Start::Wait(seconds(1)));
        assert_eq!([check(7, 4, 1), check(7, 4, 0), check(7, 5, 1)], [Start::TimedOut, Start::TooFew, Start::Go]);
    }

    #[test]
    fn no_copy_is_abandoned_until_a_quorum_waits_for_it() {
        let (ids, mut check) = three_copies();
        assert_eq!(check(0, [(100, 0), (100, 0), (0, 100)]), WAIT);
        assert_eq!(check(600, [(100, 0), (100, 0), (0, 100)]), WAIT);
        assert_eq!(check(601, [(100, 0), (0, 100), (0, 100)]), Step::Abandon(ids[0]));
    }
}
