//! The data servers used in the benchmarks.

use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::cluster::wire::{Heartbeat, HeartbeatDetails, SoftwareVersion};
use lode_core::redundancy::space::Space;

/// The address of a data server, similar to those in a large cluster.
pub(crate) fn address(number: u16) -> ServerAddress {
    format!("10.20.{}.{}:22345", number / 250, number % 250 + 1).parse().unwrap()
}

/// The addresses of the first `count` data servers.
pub(crate) fn addresses(count: u16) -> Vec<ServerAddress> {
    (0..count).map(address).collect()
}

/// A heartbeat from the data server with this address.
pub(crate) fn heartbeat(address: ServerAddress) -> Heartbeat {
    let details = HeartbeatDetails {
        incarnation: Incarnation::new(0x0123_4567_89ab_cdef),
        space: Space { free_bytes: 1 << 39, total_bytes: 1 << 40 },
        accepts_writes: true,
        zone: Some("rack-7".parse().unwrap()),
        draining: false,
        damaged_blobs: 0,
        software: SoftwareVersion::of_this_crate(),
    };
    Heartbeat { address, details: Some(details) }
}
