//! Slows down clients that guess secrets.
//!
//! Each failed login adds one second to the *debt* of the client's address, and the debt shrinks as time passes. The first ten
//! seconds of debt have no effect, so a client with a misspelled secret notices nothing. Any further debt delays the refusal, by
//! five seconds at most.
//!
//! A *failed login* is any request with an unknown access key or a wrong secret, or a failed single sign-on. Behind a trusted
//! proxy, the address is that of the client, and not that of the proxy. Only refusals are delayed, so a client with the right
//! secret never waits. This module does not limit how many guesses a client makes in parallel.

use alloc::collections::BTreeMap;
use core::net::IpAddr;
use core::time::Duration;

use crate::base::time::Instant;

const DEBT_PER_FAILURE: Duration = Duration::from_secs(1);

/// This much debt causes no delay.
const FREE_DEBT: Duration = Duration::from_secs(10);

const MAX_DELAY: Duration = Duration::from_secs(5);

/// Limits the memory that clients with many addresses can take up.
const MAX_ADDRESSES: usize = 4096;

/// The addresses from which logins have failed recently.
#[derive(Debug, Default)]
pub struct FailedLogins {
    /// When each address will be out of debt.
    debt_ends: BTreeMap<IpAddr, Instant>,
}

impl FailedLogins {
    /// Records a failed login from this address, and returns how long to delay the refusal.
    pub fn note(&mut self, now: Instant, from: IpAddr) -> Duration {
        let network = client_network(from);
        if self.debt_ends.len() >= MAX_ADDRESSES && !self.debt_ends.contains_key(&network) {
            self.make_room(now);
        }
        let debt_end = self.debt_ends.entry(network).or_insert(now);
        let old_debt = debt_end.saturating_since(now);
        let debt = (old_debt + DEBT_PER_FAILURE).min(FREE_DEBT + MAX_DELAY);
        *debt_end = now + debt;
        debt.saturating_sub(FREE_DEBT)
    }

    /// Forgets the addresses that are out of debt or, if there are none, the one with the least debt.
    fn make_room(&mut self, now: Instant) {
        self.debt_ends.retain(|_, debt_end| *debt_end > now);
        if self.debt_ends.len() < MAX_ADDRESSES {
            return;
        }
        if let Some((&network, _)) = self.debt_ends.iter().min_by_key(|(_, debt_end)| **debt_end) {
            self.debt_ends.remove(&network);
        }
    }
}

/// Returns the part of an address that a client cannot change at will: all of an IPv4 address, or the first 64 bits of an IPv6
/// address.
pub(super) fn client_network(address: IpAddr) -> IpAddr {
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
        let mut failed = FailedLogins::default();
        let from = IpAddr::from([10, 0, 0, 1]);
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
        assert_eq!(failed.debt_ends.len(), MAX_ADDRESSES);
    }
}
