//! Decides when to replace the copies on data servers that are running but do not work.
//!
//! | server is | has been sick long enough, and a slot is free | has recovered | is removed as silent    |
//! |-----------|-----------------------------------------------|---------------|-------------------------|
//! | a member  | → given up                                    | -             | -                       |
//! | given up  | -                                             | → a member    | → gone, and not awaited |
//!
//! Whether a server is sick is decided elsewhere: the server reports it itself, or API servers agree on it (see
//! `agreement`). A server that is given up is treated as if it were gone. Giving up many servers at once would make the
//! rest of the cluster copy more than it can handle. A problem that many servers share may also have its cause elsewhere.
//! So only one server in ten is given up at a time, and the next ones follow when the copies of these are replaced. On
//! the word of this API server alone no others follow: never more than one in ten is given up in all.

use alloc::collections::BTreeSet;

use super::agreement::Word;
use crate::base::address::ServerAddress;

/// One in this many members is given up at a time, but at least one.
const ONE_IN: usize = 10;

/// The sick servers that were given up.
#[derive(Debug, Clone, Default)]
pub(in crate::api_server) struct SickServers {
    given_up: BTreeSet<ServerAddress>,
    /// How many of them still have copies to replace.
    being_replaced: usize,
    /// Tests set here which servers are sick, and since when.
    #[cfg(test)]
    pub(in crate::api_server) reported: alloc::collections::BTreeMap<ServerAddress, crate::base::time::Instant>,
}

impl SickServers {
    /// Whether this server was given up and has not recovered.
    pub(super) fn has_given_up(&self, server: &ServerAddress) -> bool {
        self.given_up.contains(server)
    }

    pub(super) fn given_up(&self) -> impl Iterator<Item = &ServerAddress> {
        self.given_up.iter()
    }

    /// This server has been sick for long enough. Returns whether it is given up now. That depends on the number of
    /// members, and on whose word it is.
    pub(super) fn gives_up(&mut self, server: &ServerAddress, members: usize, word: Word) -> bool {
        let others = match word {
            Word::Confirmed => self.being_replaced,
            Word::Alone => self.given_up.len(),
        };
        let has_its_turn = others < (members / ONE_IN).max(1);
        if has_its_turn && self.given_up.insert(server.clone()) {
            self.being_replaced += 1;
            return true;
        }
        false
    }

    /// All copies that could be replaced have been replaced.
    pub(super) const fn all_are_replaced(&mut self) {
        self.being_replaced = 0;
    }

    /// This server has recovered, or is no longer a member. Returns whether it had been given up.
    pub(super) fn forget(&mut self, server: &ServerAddress) -> bool {
        self.given_up.remove(server)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIRMED: Word = Word::Confirmed;

    fn server(number: u8) -> ServerAddress {
        alloc::format!("10.0.0.{number}:22345").parse().unwrap()
    }

    #[test]
    fn one_in_ten_is_given_up_at_a_time_and_the_next_when_its_copies_are_made() {
        for (members, at_once) in [(3, 1), (19, 1), (20, 2)] {
            let mut sick = SickServers::default();
            let given_up = (1..=9).filter(|number| sick.gives_up(&server(*number), members, CONFIRMED)).count();
            assert_eq!(given_up, at_once, "of {members}");
            sick.all_are_replaced();
            assert!(!sick.gives_up(&server(1), members, CONFIRMED) && sick.gives_up(&server(9), members, CONFIRMED));
        }
    }

    #[test]
    fn who_is_well_again_can_be_given_up_again() {
        let mut sick = SickServers::default();
        assert!(sick.gives_up(&server(1), 3, CONFIRMED) && sick.has_given_up(&server(1)));
        assert!(sick.forget(&server(1)) && !sick.forget(&server(1)) && !sick.has_given_up(&server(1)));
        sick.all_are_replaced();
        assert!(sick.gives_up(&server(1), 3, CONFIRMED));
    }

    #[test]
    fn on_the_word_of_one_api_server_never_more_than_one_in_ten_is_given_up() {
        let mut sick = SickServers::default();
        assert!(sick.gives_up(&server(1), 9, Word::Alone));
        sick.all_are_replaced();
        assert!(!sick.gives_up(&server(2), 9, Word::Alone) && sick.gives_up(&server(2), 9, CONFIRMED));
    }
}
