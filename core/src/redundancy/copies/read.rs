//! Reads a blob from one copy after the other, until the body is complete.
//!
//! | a server                            | then                                                         |
//! |-------------------------------------|--------------------------------------------------------------|
//! | sends everything that was requested | the read is finished                                         |
//! | fails after some bytes              | ask the next server for the rest                             |
//! | has no copy, or a damaged one       | ask the next one, and correct the record of who holds a copy |
//! | cannot be reached, or is too slow   | ask the next one                                             |
//! | has not answered for a while        | ask the next one as well, and use the one that answers first |
//!
//! The servers on record as holders are asked first. If none of them can serve the blob, all servers are asked once who
//! has a copy. A server that has failed is asked again only if the caller says so.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use crate::base::address::ServerAddress;

/// One read of one blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyRead {
    to_try: VecDeque<ServerAddress>,
    noted: BTreeSet<ServerAddress>,
    /// The servers that are being asked, the latest one last.
    asked: Vec<ServerAddress>,
    not_holding: BTreeSet<ServerAddress>,
    failing: BTreeSet<ServerAddress>,
    found: BTreeSet<ServerAddress>,
    has_asked_all: bool,
    /// How many of the requested bytes have reached the client.
    passed_on_bytes: u64,
}

/// The next step of a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextRead {
    /// Ask this server for the bytes that were not passed on yet.
    Fetch(ServerAddress),
    /// Ask all servers which of them have a copy.
    Locate,
    /// No server can serve the blob now.
    GiveUp,
}

impl CopyRead {
    /// Begins a read. `holders` are the servers on record as holders, the best one first.
    #[must_use]
    pub fn new(holders: impl IntoIterator<Item = ServerAddress>) -> Self {
        let to_try: VecDeque<_> = holders.into_iter().collect();
        Self {
            noted: to_try.iter().cloned().collect(),
            to_try,
            asked: Vec::new(),
            not_holding: BTreeSet::new(),
            failing: BTreeSet::new(),
            found: BTreeSet::new(),
            has_asked_all: false,
            passed_on_bytes: 0,
        }
    }

    /// Decides the next step. Call this at the beginning and after each failure.
    pub fn next_step(&mut self) -> NextRead {
        if let Some(server) = self.next_known() {
            return NextRead::Fetch(server);
        }
        if self.has_asked_all {
            return NextRead::GiveUp;
        }
        self.has_asked_all = true;
        NextRead::Locate
    }

    /// The next server that is known to hold a copy. It is asked in addition to those that are being asked already.
    pub fn next_known(&mut self) -> Option<ServerAddress> {
        while let Some(server) = self.to_try.pop_front() {
            if !self.was_tried(&server) {
                self.asked.push(server.clone());
                return Some(server);
            }
        }
        None
    }

    /// Whether another server is known to hold a copy.
    #[must_use]
    pub fn knows_more(&self) -> bool {
        self.peek().is_some()
    }

    /// The server that [`next_known`](Self::next_known) would return.
    pub(crate) fn peek(&self) -> Option<&ServerAddress> {
        self.to_try.iter().find(|server| !self.was_tried(server))
    }

    /// These servers are on record now, the best one first. Returns whether one of them has yet to be asked.
    pub(crate) fn recorded(&mut self, holders: Vec<ServerAddress>) -> bool {
        self.noted = holders.iter().cloned().collect();
        self.to_try = holders.into();
        self.knows_more()
    }

    /// What the servers have answered is out of date, so they may be asked again.
    pub(crate) fn forgive(&mut self) {
        self.to_try.extend(core::mem::take(&mut self.not_holding));
        self.to_try.extend(core::mem::take(&mut self.failing));
    }

    /// Forgets that this server has failed or had no copy. Returns whether that was so.
    pub(crate) fn forgive_one(&mut self, server: &ServerAddress) -> bool {
        self.not_holding.remove(server) || self.failing.remove(server)
    }

    /// The blob comes from elsewhere. The servers that are being asked are asked again only if that fails.
    pub(crate) fn none_is_used(&mut self) {
        self.to_try.extend(self.asked.drain(..));
    }

    /// The server that was asked last has no copy, or a damaged one.
    pub fn missing(&mut self) {
        self.not_holding.extend(self.asked.pop());
    }

    /// The server that was asked last failed, after it had sent this many bytes that were passed on to the client.
    pub fn failed(&mut self, passed_on_bytes: u64) {
        self.passed_on_bytes += passed_on_bytes;
        self.failing.extend(self.asked.pop());
    }

    /// Selects one of the servers that are being asked: the next call is about this server.
    pub fn select(&mut self, server: &ServerAddress) -> &mut Self {
        if let Some(at) = self.asked.iter().position(|asked| asked == server) {
            let server = self.asked.remove(at);
            self.asked.push(server);
        }
        self
    }

    /// This server answered first. The others are asked again only if it fails.
    pub fn first_is(&mut self, server: &ServerAddress) {
        self.to_try.extend(self.asked.extract_if(.., |asked| asked != server));
    }

    /// A server that has failed is being asked again.
    pub(crate) fn again(&mut self, server: &ServerAddress) {
        self.asked.extend(self.failing.take(server));
    }

    /// Allows one more question to all servers.
    pub(crate) const fn may_locate_again(&mut self) {
        self.has_asked_all = false;
    }

    /// These servers answered that they hold a copy.
    pub fn located(&mut self, holders: impl IntoIterator<Item = ServerAddress>) {
        let holders: Vec<_> = holders.into_iter().filter(|holder| !self.was_tried(holder)).collect();
        self.found.extend(holders.iter().cloned());
        self.to_try.extend(holders);
    }

    /// How many of the requested bytes the client has received.
    #[must_use]
    pub const fn passed_on_bytes(&self) -> u64 {
        self.passed_on_bytes
    }

    /// The servers that answered that they have no copy.
    #[must_use]
    pub const fn not_holding(&self) -> &BTreeSet<ServerAddress> {
        &self.not_holding
    }

    /// The servers that are being asked.
    #[must_use]
    pub fn asked(&self) -> &[ServerAddress] {
        &self.asked
    }

    /// The servers that failed.
    #[must_use]
    pub const fn failing(&self) -> &BTreeSet<ServerAddress> {
        &self.failing
    }

    /// Corrections for the record of holders: servers to add, and servers to remove.
    #[must_use]
    pub fn corrections(&self) -> (Vec<ServerAddress>, Vec<ServerAddress>) {
        let held = self.found.difference(&self.noted).filter(|server| !self.not_holding.contains(*server));
        let gone = self.noted.intersection(&self.not_holding);
        (held.cloned().collect(), gone.cloned().collect())
    }

    fn was_tried(&self, server: &ServerAddress) -> bool {
        self.not_holding.contains(server) || self.failing.contains(server) || self.asked.contains(server)
    }
}

#[cfg(test)]
mod tests;
