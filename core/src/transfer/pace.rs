//! How fast a body is streamed to several data servers, and when a slow copy is abandoned.
//!
//! Fast copies may be ahead of slow ones by a limited amount. After that, the body waits for the slow ones. A copy is
//! abandoned if it makes no progress while enough others for a quorum wait for it.

use alloc::collections::BTreeMap;
use core::time::Duration;

use crate::id::OperationId;
use crate::time::Instant;

/// How many times during the timeout the progress of a copy is checked.
const CHECKS: u32 = 10;

/// Decides for one body whether its next piece may be passed on.
#[derive(Debug, Clone)]
pub struct Pace {
    quorum: usize,
    lead_bytes: u64,
    timeout: Duration,
    /// How much each copy had sent when it last made progress or was not behind, and when that was.
    seen: BTreeMap<OperationId, (u64, Instant)>,
}

/// How far one copy is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    pub upload: OperationId,
    /// The bytes in its queue.
    pub waiting_bytes: u64,
    /// The bytes that the network has accepted. Only changes count.
    pub sent_bytes: u64,
}

/// What the driver does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// Give the next piece to all copies.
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
        Self { quorum, lead_bytes, timeout, seen: BTreeMap::new() }
    }

    /// Call this before each piece, with the copies that have not ended.
    pub fn check(&mut self, now: Instant, copies: impl IntoIterator<Item = Progress>) -> Step {
        let (mut ahead, mut behind, mut standing) = (0, 0, None);
        for Progress { upload, waiting_bytes, sent_bytes } in copies {
            let is_behind = waiting_bytes >= self.lead_bytes;
            let seen = self.seen.entry(upload).or_insert((sent_bytes, now));
            if !is_behind || seen.0 != sent_bytes {
                *seen = (sent_bytes, now);
            }
            *(if is_behind { &mut behind } else { &mut ahead }) += 1;
            standing = standing.or((is_behind && now - seen.1 >= self.timeout).then_some(upload));
        }
        match standing {
            _ if behind == 0 => Step::GoOn,
            Some(upload) if ahead >= self.quorum => Step::Abandon(upload),
            Some(_) | None => Step::Wait(self.timeout / CHECKS),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Incarnation, OperationIds};

    const WAIT: Step = Step::Wait(Duration::from_secs(1));

    /// The waiting and the sent bytes of three copies.
    type Bytes = [(u64, u64); 3];

    /// Three copies, of which two are a quorum. Returns their ids, and a check at some second.
    fn three_copies() -> ([OperationId; 3], impl FnMut(u64, Bytes) -> Step) {
        let mut ids = OperationIds::new(Incarnation::new(1));
        let ids = [0; 3].map(|_| ids.fresh());
        let mut pace = Pace::new(2, 100, Duration::from_secs(10));
        (ids, move |second, copies| {
            let progress = |(upload, (waiting_bytes, sent_bytes))| Progress { upload, waiting_bytes, sent_bytes };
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
    fn no_copy_is_abandoned_until_a_quorum_waits_for_it() {
        let (ids, mut check) = three_copies();
        assert_eq!(check(0, [(100, 0), (100, 0), (0, 100)]), WAIT);
        assert_eq!(check(600, [(100, 0), (100, 0), (0, 100)]), WAIT);
        assert_eq!(check(601, [(100, 0), (0, 100), (0, 100)]), Step::Abandon(ids[0]));
    }
}
