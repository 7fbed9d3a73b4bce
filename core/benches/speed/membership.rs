//! Membership with a thousand data servers.

use std::time::Duration;

use lode_core::base::time::Instant;
use lode_core::cluster::membership::Membership;
use lode_core::cluster::wire::Heartbeat;

use crate::servers::{addresses, heartbeat};

const EXPIRY: Duration = Duration::from_secs(10);

fn heartbeats() -> Vec<Heartbeat> {
    addresses(1000).into_iter().map(heartbeat).collect()
}

/// All data servers, with a short time between their heartbeats.
fn members() -> Membership {
    let mut membership = Membership::new(EXPIRY, 10_000);
    membership.bus_up(Instant::START);
    hear(&mut membership, Instant::START, heartbeats());
    membership
}

fn hear(membership: &mut Membership, from: Instant, heartbeats: Vec<Heartbeat>) {
    for (at, heartbeat) in (from.as_nanos()..).step_by(1_000_000).zip(heartbeats) {
        membership.heard(Instant::from_nanos(at), heartbeat);
    }
}

measured! {
    hear_1000_anew(known: (Membership, Vec<Heartbeat>) = (members(), heartbeats())) -> Option<Instant> {
        let (membership, heartbeats) = known;
        hear(membership, Instant::START + EXPIRY / 2, heartbeats.clone());
        membership.next_deadline()
    }
    forget_1000(membership: Membership = members()) -> usize {
        membership.clone().expire(Instant::START + 2 * EXPIRY).len()
    }
}
