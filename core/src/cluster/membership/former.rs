//! Former data servers: those that were drained, or that an operator has declared lost.
//!
//! Data servers remember the addresses of the others, so that a recovery of the catalog misses none
//! ([`Memory`](crate::catalog::stale::Memory)). They remember former servers in a second list, because a backup of the
//! catalog may still name these. An address moves back to the first list when a server with that address takes part
//! again.

use alloc::collections::BTreeSet;

use crate::base::address::ServerAddress;

/// What some data servers remember about the servers of their cluster, taken together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KnownPeers {
    current: BTreeSet<ServerAddress>,
    former: BTreeSet<ServerAddress>,
}

impl KnownPeers {
    /// Adds the two lists of one data server.
    pub fn add(&mut self, current: BTreeSet<ServerAddress>, former: BTreeSet<ServerAddress>) {
        self.current.extend(current);
        self.former.extend(former);
    }

    /// Whether this address is in any list.
    #[must_use]
    pub fn mentions(&self, server: &ServerAddress) -> bool {
        self.current.contains(server) || self.former.contains(server)
    }

    /// The servers that belong to the cluster, as far as any data server knows.
    #[must_use]
    pub const fn current(&self) -> &BTreeSet<ServerAddress> {
        &self.current
    }

    /// The servers that no longer belong to the cluster. If the data servers disagree, one of them has missed either a
    /// departure or a return. Then the server still belongs to it, because it may hold data.
    #[must_use]
    pub fn former(&self) -> BTreeSet<ServerAddress> {
        self.former.difference(&self.current).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(addresses: &[&str]) -> BTreeSet<ServerAddress> {
        addresses.iter().map(|address| address.parse().unwrap()).collect()
    }

    #[test]
    fn a_server_that_anybody_counts_on_is_no_former_one() {
        let mut all = KnownPeers::default();
        all.add(servers(&["a:1"]), servers(&["b:1", "c:1"]));
        all.add(servers(&["a:1", "c:1"]), servers(&[]));
        assert_eq!(all.former(), servers(&["b:1"]));
    }
}
