//! Tracks how long data servers have been gone, and decides when to stop waiting for their copies.
//!
//! | server is | is silent | is heard  | is listed as holder, but no member | is gone long enough | bus is back |
//! |-----------|-----------|-----------|------------------------------------|---------------------|-------------|
//! | (present) | → awaited | -         | → awaited                          | -                   | -           |
//! | awaited   | -         | → present | -                                  | → given up          | → awaited   |
//! | given up  | -         | → present | -                                  | -                   | → awaited   |
//!
//! While the bus is down no server is given up, because silence then means nothing. When the bus is back, the waiting
//! time of all absent servers starts again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::time::Instant;

/// The data servers that are not members and may hold copies. This type can be used on its own.
#[derive(Debug, Clone)]
pub struct Absences {
    repair_after: Duration,
    max_servers: usize,
    bus_is_up: bool,
    /// All absent servers.
    gone: BTreeMap<ServerAddress, Absence>,
    /// The servers that are still awaited, ordered by the time when they are given up.
    awaited: BTreeSet<(Instant, ServerAddress)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Absence {
    AwaitedUntil(Instant),
    GivenUp,
}

impl Absences {
    /// Creates an empty set. A server that has been gone for `repair_after` is given up. At most `max_servers` are
    /// remembered; any further one is given up at once.
    #[must_use]
    pub const fn new(repair_after: Duration, max_servers: usize) -> Self {
        Self { repair_after, max_servers, bus_is_up: false, gone: BTreeMap::new(), awaited: BTreeSet::new() }
    }

    /// A data server was removed from the members because its heartbeats stopped.
    pub fn expired(&mut self, now: Instant, server: ServerAddress) {
        self.miss(now, &server);
    }

    /// Like [`Self::expired`], for a data server that was already given up for another reason.
    pub(super) fn expired_given_up(&mut self, server: ServerAddress) {
        if self.gone.len() < self.max_servers {
            self.gone.insert(server, Absence::GivenUp);
        }
    }

    /// A data server was heard from. Returns whether it had been absent.
    pub fn heard(&mut self, server: &ServerAddress) -> bool {
        let absence = self.gone.remove(server);
        if let Some(Absence::AwaitedUntil(at)) = absence {
            self.awaited.remove(&(at, server.clone()));
        }
        absence.is_some()
    }

    /// Whether this server is absent and was given up.
    #[must_use]
    pub(super) fn has_given_up(&self, server: &ServerAddress) -> bool {
        self.gone.get(server) == Some(&Absence::GivenUp)
    }

    /// The absent servers that were not given up.
    pub(super) fn awaited(&self) -> impl Iterator<Item = &ServerAddress> {
        self.awaited.iter().map(|(_, server)| server)
    }

    /// Whether any server is absent.
    pub(super) fn is_anybody_missed(&self) -> bool {
        !self.gone.is_empty()
    }

    /// The bus is connected. The absent servers may have been running all the time, so their waiting time starts again.
    pub fn bus_up(&mut self, now: Instant) {
        self.bus_is_up = true;
        let until = now + self.repair_after;
        self.gone.values_mut().for_each(|absence| *absence = Absence::AwaitedUntil(until));
        self.awaited = self.gone.keys().map(|server| (until, server.clone())).collect();
    }

    /// The bus is lost.
    pub const fn bus_down(&mut self) {
        self.bus_is_up = false;
    }

    /// Whether to wait for copies on a server that is not a member. If the server is new to this set, its waiting time
    /// starts now.
    pub fn awaits(&mut self, now: Instant, server: &ServerAddress) -> bool {
        self.miss(now, server);
        matches!(self.gone.get(server), Some(Absence::AwaitedUntil(_)))
    }

    /// Gives up the servers whose waiting time is over, and returns them ordered by address.
    pub fn give_up(&mut self, now: Instant) -> Vec<ServerAddress> {
        let mut given_up = Vec::new();
        while self.next_deadline().is_some_and(|at| at <= now)
            && let Some((_, server)) = self.awaited.pop_first()
        {
            self.gone.insert(server.clone(), Absence::GivenUp);
            given_up.push(server);
        }
        given_up.sort_unstable();
        given_up
    }

    /// When the next server is given up, unless it is heard from before.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.awaited.first().filter(|_| self.bus_is_up).map(|(at, _)| *at)
    }

    fn miss(&mut self, now: Instant, server: &ServerAddress) {
        if self.gone.len() < self.max_servers && !self.gone.contains_key(server) {
            let until = now + self.repair_after;
            self.gone.insert(server.clone(), Absence::AwaitedUntil(until));
            self.awaited.insert((until, server.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEN_MINUTES: Duration = Duration::from_secs(600);

    fn at(seconds: u64) -> Instant {
        Instant::START + Duration::from_secs(seconds)
    }

    fn server(number: u8) -> ServerAddress {
        alloc::format!("10.0.0.{number}:22345").parse().unwrap()
    }

    fn absences() -> Absences {
        let mut absences = Absences::new(TEN_MINUTES, 2);
        absences.bus_up(at(0));
        absences
    }

    #[test]
    fn who_is_gone_for_long_enough_is_given_up_at_that_very_instant_and_once() {
        let mut absences = absences();
        absences.expired(at(10), server(1));
        assert_eq!(absences.next_deadline(), Some(at(610)));
        assert_eq!(absences.give_up(at(609)), []);
        assert!(absences.awaits(at(609), &server(1)));
        assert_eq!(absences.give_up(at(610)), [server(1)]);
        assert!(!absences.awaits(at(610), &server(1)));
        assert_eq!((absences.give_up(at(700)), absences.next_deadline()), (Vec::new(), None));
    }

    #[test]
    fn who_is_heard_again_is_missed_no_more() {
        let mut absences = absences();
        absences.expired(at(10), server(1));
        assert!(absences.heard(&server(1)) && !absences.heard(&server(1)));
        assert_eq!(absences.give_up(at(1000)), []);
    }

    #[test]
    fn who_was_never_heard_is_awaited_from_when_it_is_first_asked_for() {
        let mut absences = absences();
        assert!(absences.awaits(at(50), &server(1)));
        assert_eq!(absences.give_up(at(649)), []);
        assert_eq!(absences.give_up(at(650)), [server(1)]);
    }

    #[test]
    fn nobody_is_given_up_while_the_bus_is_down_and_all_are_awaited_anew_when_it_is_back() {
        let mut absences = absences();
        absences.expired(at(10), server(1));
        absences.expired(at(20), server(2));
        assert_eq!(absences.give_up(at(610)), [server(1)]);
        absences.bus_down();
        assert_eq!((absences.give_up(at(5000)), absences.next_deadline()), (Vec::new(), None));
        absences.bus_up(at(6000));
        assert_eq!(absences.give_up(at(6599)), []);
        assert_eq!(absences.give_up(at(6600)), [server(1), server(2)]);
    }

    #[test]
    fn one_more_than_can_be_kept_in_mind_is_not_waited_for() {
        let mut absences = absences();
        absences.expired(at(0), server(1));
        absences.expired(at(0), server(2));
        assert!(!absences.awaits(at(0), &server(3)));
    }
}
