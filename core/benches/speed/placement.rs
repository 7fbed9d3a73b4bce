//! The choice of servers for a blob.

use lode_core::base::address::ServerAddress;
use lode_core::redundancy::placement::{Candidate, Weight, rank};

use crate::servers::addresses;

const BLOB: &[u8] = b"0123456789abcdef-0000000000000007";

measured! {
    rank_1000_servers(servers: Vec<ServerAddress> = addresses(1000)) -> Option<ServerAddress> {
        let weight = Weight::from_bytes(1 << 40);
        let ranked = rank(BLOB, servers.iter().map(|address| Candidate { address, weight }));
        ranked.first().copied().cloned()
    }
}
