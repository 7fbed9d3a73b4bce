//! Slows down clients that try one secret after the other.
//!
//! Each failed login costs its address a second. The first ten seconds are free, so a client with a misspelt secret notices
//! nothing. Above, the refusals wait: for as long as the address is in debt, and for five seconds at most.

use alloc::collections::BTreeMap;
use core::net::IpAddr;
use core::time::Duration;

use crate::base::time::Instant;

const COST: Duration = Duration::from_secs(1);

/// The debt that has no effect.
const FREE: Duration = Duration::from_secs(10);

/// The longest time that a refusal waits.
const LONGEST: Duration = Duration::from_secs(5);

/// The most addresses that are remembered.
const MOST: usize = 4096;

/// The addresses from which logins have failed a moment ago, and when each is out of debt.
#[derive(Debug, Default)]
pub struct FailedLogins(BTreeMap<IpAddr, Instant>);

impl FailedLogins {
    /// A login from this address has failed. Returns how long the refusal has to wait.
    pub fn note(&mut self, now: Instant, from: IpAddr) -> Duration {
        let from = network(from);
        if self.0.len() >= MOST && !self.0.contains_key(&from) {
            self.make_room(now);
        }
        let free_at = self.0.entry(from).or_insert(now);
        let debt = (free_at.saturating_since(now) + COST).min(FREE + LONGEST);
        *free_at = now + debt;
        debt.saturating_sub(FREE)
    }

    fn make_room(&mut self, now: Instant) {
        self.0.retain(|_, free_at| *free_at > now);
        if self.0.len() >= MOST {
            let least = self.0.iter().min_by_key(|(_, free_at)| **free_at).map(|(from, _)| *from);
            least.map(|from| self.0.remove(&from));
        }
    }
}

/// The part of an address that a client cannot change as it likes: of version 6, the first 64 bits.
pub(crate) fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => address.into(),
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
    }
}

#[cfg(test)]
mod tests {
    use core::net::Ipv4Addr;

    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::START + Duration::from_secs(seconds)
    }

    #[test]
    fn many_failures_in_a_row_wait() {
        let (mut failed, from) = (FailedLogins::default(), IpAddr::from([10, 0, 0, 1]));
        assert!((0..10).all(|_| failed.note(at(0), from).is_zero()));
        let waits: alloc::vec::Vec<_> = (0..7).map(|_| failed.note(at(0), from).as_secs()).collect();
        assert_eq!(waits, [1, 2, 3, 4, 5, 5, 5]);
        assert!(failed.note(at(0), [10, 0, 0, 2].into()).is_zero(), "others wait for nothing");
        assert_eq!(failed.note(at(4), from).as_secs(), 2);
        assert!(failed.note(at(60), from).is_zero(), "it is forgotten");
    }

    #[test]
    fn a_network_of_version_6_counts_as_one_address() {
        let mut failed = FailedLogins::default();
        for host in 0..10 {
            assert!(failed.note(at(0), [0x2001, 0xdb8, 0, 0, 0, 0, 0, host].into()).is_zero());
        }
        assert!(!failed.note(at(0), [0x2001, 0xdb8, 0, 0, 9, 9, 9, 9].into()).is_zero());
        assert!(failed.note(at(0), [0x2001, 0xdb8, 0, 1, 0, 0, 0, 0].into()).is_zero());
    }

    #[test]
    fn the_memory_is_bounded() {
        let mut failed = FailedLogins::default();
        for number in 0..5_000 {
            failed.note(at(0), Ipv4Addr::from_bits(number).into());
        }
        assert_eq!(failed.0.len(), MOST);
    }
}
