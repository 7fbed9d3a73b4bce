//! Heartbeats over HTTP, for an API server that does not receive them over the bus.
//!
//! Each data server returns the same information over HTTP as in its heartbeats on the bus, and the state machine
//! treats it as a heartbeat. An API server polls all data servers in two cases:
//!
//! - *While the bus is down.* Otherwise one that was full or stuck would stay so for this server until the broker is
//!   back. An API server that starts during an outage finds them in the catalog, and disks in the directory that it was
//!   given. Without these there is no list of servers, so it has to wait for the broker.
//! - *When no server at all was heard for longer than a heartbeat period.* If one server is silent, that server has a
//!   problem. If all are silent, the bus has one: for example, only the data servers may have lost the broker.
//!
//! Otherwise it polls only the [silent](Polling::silent) ones, because a server that cannot reach the broker still works.

use alloc::collections::BTreeSet;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request};
use crate::cluster::inventory::MAX_BLOBS_AT_A_TIME;
use crate::cluster::membership::Membership;
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

/// How often to check whether heartbeats arrive, and to poll if not.
const OFTEN: Duration = Duration::from_secs(1);

/// How often to poll while the bus is down and some data servers are known. Members are not forgotten meanwhile.
const SELDOM: Duration = Duration::from_secs(5);

/// How many missing servers are polled in a round. The members must not expire while those do not answer.
const MISSING_AT_A_TIME: usize = 32;

/// Decides when an API server polls which data servers. The driver waits for the [pause](Self::pause), polls the members
/// that are [due](Self::due), then the other [servers](Self::servers_in) of the [next page](Self::next_page), and begins
/// again. The members come first, because they expire if the catalog takes long.
#[derive(Debug, Clone, Default)]
pub struct Polling {
    is_seldom: bool,
    /// The last blob of the page before.
    after: Option<BlobId>,
    /// When to poll missing servers next, and how many of them to skip.
    missing_turn: (Instant, usize),
}

impl Polling {
    /// How long to wait before the next round.
    #[must_use]
    pub const fn pause(&self) -> Duration {
        if self.is_seldom { SELDOM } else { OFTEN }
    }

    /// The members to poll now, which may be none. `None` if heartbeats arrive: the round is over then. `period` is that of
    /// heartbeats.
    pub fn due(&mut self, now: Instant, membership: &Membership, period: Duration) -> Option<BTreeSet<ServerAddress>> {
        self.is_seldom = !membership.is_bus_up() && !membership.is_empty();
        let is_heard = membership.members().any(|(_, member)| now - member.last_heard() < period + period / 5);
        let members = || membership.members().map(|(address, _)| address.clone()).collect();
        (!membership.is_bus_up() || !is_heard).then(members)
    }

    /// The servers to poll while heartbeats of others arrive: members whose heartbeat is overdue, and now and then some of those
    /// that are `missing`.
    pub fn silent(
        &mut self,
        now: Instant,
        membership: &Membership,
        period: Duration,
        missing: &BTreeSet<&ServerAddress>,
    ) -> BTreeSet<ServerAddress> {
        let overdue = membership
            .members()
            .filter(|(_, member)| !member.is_of_the_seed() && now - member.last_heard() >= period + period / 5);
        let mut silent: BTreeSet<_> = overdue.map(|(address, _)| address.clone()).collect();
        let (at, skipped) = self.missing_turn;
        if at <= now {
            silent.extend(missing.iter().skip(skipped).take(MISSING_AT_A_TIME).copied().cloned());
            let next = skipped + MISSING_AT_A_TIME;
            self.missing_turn = if next < missing.len() { (now, next) } else { (now + SELDOM, 0) };
        }
        silent
    }

    /// The request for the next page of blobs. One page names most servers of a cluster.
    #[must_use]
    #[doc(hidden)]
    pub const fn next_page_request(&self) -> Request {
        Request::Blob(BlobRequest::List { on: None, after: self.after, limit: MAX_BLOBS_AT_A_TIME })
    }

    pub(crate) const fn last_listed(&self) -> Option<BlobId> {
        self.after
    }

    /// The data servers that the answer to [`next_page_request`](Self::next_page_request) names.
    #[doc(hidden)]
    pub fn servers_in_page(&mut self, page: Answer) -> BTreeSet<ServerAddress> {
        let Answer::Blob(BlobAnswer::Listed(blobs)) = page else { return BTreeSet::new() };
        self.after = blobs.last().filter(|_| blobs.len() == MAX_BLOBS_AT_A_TIME).map(|held| held.record.blob);
        let entries = blobs.iter().flat_map(|held| held.holders.iter().chain(&held.retired));
        entries.map(|entry| Holder::from_entry(entry).server).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::wire::Heartbeat;

    #[test]
    fn servers_are_polled_while_the_bus_is_down_or_all_are_silent() {
        let at = |seconds| Instant::since_start(Duration::from_secs(seconds));
        let (mut polling, mut membership) = (Polling::default(), Membership::new(Duration::from_secs(60), 10));
        let mut round = |second, membership: &Membership| {
            (polling.due(at(second), membership, Duration::from_secs(5)).map(|due| due.len()), polling.pause())
        };
        assert_eq!(round(0, &membership), (Some(0), OFTEN), "the catalog may name servers");
        membership.bus_up(at(0));
        for (second, address) in [(0, "a:1"), (4, "b:1")] {
            membership.heard(at(second), Heartbeat { address: address.parse().unwrap(), details: None });
        }
        assert_eq!(round(9, &membership), (None, OFTEN), "only one is silent");
        assert_eq!(round(10, &membership), (Some(2), OFTEN));
        membership.heard(at(11), Heartbeat { address: "a:1".parse().unwrap(), details: None });
        assert_eq!(round(11, &membership), (None, OFTEN));
        membership.bus_down(at(12));
        assert_eq!(round(12, &membership), (Some(2), SELDOM));
    }
}
