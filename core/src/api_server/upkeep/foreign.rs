//! Counts the copies on data servers that were stored with another catalog.
//!
//! The catalog knows none of the API servers that stored them. This is no error: two clusters may share data servers, and
//! an operator may have started afresh after a catalog was lost.

use alloc::collections::BTreeMap;

use super::report::ForeignCopies;
use crate::base::address::ServerAddress;

/// The number of such copies on each data server.
#[derive(Debug, Clone, Default)]
pub(super) struct Foreign(BTreeMap<ServerAddress, Count>);

#[derive(Debug, Clone, Copy, Default)]
struct Count {
    /// The result of the last complete count.
    last: u64,
    /// What the running count has found.
    running: u64,
}

impl Foreign {
    /// A count of all blobs on this server begins.
    pub(super) fn begin(&mut self, server: &ServerAddress) {
        self.0.entry(server.clone()).or_default().running = 0;
    }

    /// A page of the count has this many foreign copies.
    pub(super) fn add(&mut self, server: &ServerAddress, copies: usize) {
        self.0.entry(server.clone()).or_default().running += copies as u64;
    }

    /// The count has reached the last blob on this server.
    pub(super) fn end(&mut self, server: &ServerAddress) {
        let count = self.0.entry(server.clone()).or_default();
        count.last = count.running;
    }

    /// The result of the last complete count on this server.
    pub(super) fn on(&self, server: &ServerAddress) -> u64 {
        self.0.get(server).map_or(0, |count| count.last)
    }

    /// Another API server has counted on this server.
    pub(super) fn adopt(&mut self, server: ServerAddress, copies: u64) {
        self.0.insert(server, Count { last: copies, running: 0 });
    }

    /// Forgets the servers for which `is_there` is false.
    pub(super) fn retain(&mut self, is_there: impl Fn(&ServerAddress) -> bool) {
        self.0.retain(|server, _| is_there(server));
    }

    /// The sum over all servers; `None` if there are none. A count that has just begun does not lower it.
    pub(super) fn copies(&self) -> Option<ForeignCopies> {
        ForeignCopies::new(self.0.values().map(|count| count.last.max(count.running)).sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_count_raises_the_number_at_once_and_lowers_it_at_its_end() {
        let [one, other] = ["a:1", "b:1"].map(|server| server.parse::<ServerAddress>().unwrap());
        let mut foreign = Foreign::default();
        let copies = |foreign: &Foreign| foreign.copies().map(ForeignCopies::number);
        for server in [&one, &other] {
            foreign.begin(server);
            foreign.add(server, 2);
        }
        foreign.end(&one);
        assert_eq!(copies(&foreign), Some(4));
        foreign.begin(&one);
        foreign.add(&one, 1);
        assert_eq!(copies(&foreign), Some(4));
        foreign.end(&one);
        assert_eq!(copies(&foreign), Some(3));
        foreign.retain(|server| *server == one);
        assert_eq!(copies(&foreign), Some(1));
        foreign.begin(&one);
        foreign.end(&one);
        assert_eq!(copies(&foreign), None);
    }
}
