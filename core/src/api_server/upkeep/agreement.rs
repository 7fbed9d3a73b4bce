//! Finds out whether other API servers agree that a data server does not work.
//!
//! | who finds the data server sick           | its copies are replaced                                            |
//! |------------------------------------------|--------------------------------------------------------------------|
//! | the data server itself                   | after `repair_after`                                               |
//! | at least two API servers                 | after `repair_after`, by all API servers                           |
//! | this API server, while another one runs  | never: the cause may be the link between the two                   |
//! | this API server, and no other one runs   | after [`ALONE`] times as long, and only of few servers at any time |
//!
//! All API servers report to the catalog which data servers they find sick, and read there what the others report. If
//! another one reports a server that works for this one, this one probes it. It may have had no work for it lately.
//!
//! API servers of earlier releases do not report anything, so they count as not running.

use alloc::collections::{BTreeMap, BTreeSet};
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::time::Instant;

/// Without the word of another API server, a data server must have been sick for this many times `repair_after`.
const ALONE: u32 = 6;
/// There are this many reports within `repair_after`, unless they would be less than [`SHORTEST_PAUSE`] apart.
const REPORTS: u32 = 20;
/// The minimum pause between two reports.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// A report counts for this many pauses, so that one or two may be late.
const LASTS: u32 = 4;

/// What the API servers agree on.
#[derive(Debug, Clone)]
pub(in crate::api_server) struct Agreement {
    /// How long a finding must last.
    repair_after: Duration,
    /// When to report next; `None` while the catalog is asked.
    pub(super) next_at: Option<Instant>,
    pub(super) last_at: Instant,
    pub(super) reported: BTreeSet<ServerAddress>,
    /// Since when at least two API servers report these data servers.
    pub(super) agreed: BTreeMap<ServerAddress, Instant>,
    /// Since when no other API server reports; `None` while one does, and before the first answer.
    pub(super) alone_since: Option<Instant>,
}

/// On whose word a data server is treated as gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::api_server) enum Word {
    /// Its own, or that of two API servers.
    Confirmed,
    /// That of this API server alone.
    Alone,
}

impl Agreement {
    /// Creates the state. The first report is sent at this time.
    pub(super) const fn new(first_at: Instant, repair_after: Duration) -> Self {
        Self {
            repair_after,
            next_at: Some(first_at),
            last_at: Instant::START,
            reported: BTreeSet::new(),
            agreed: BTreeMap::new(),
            alone_since: None,
        }
    }

    /// When to wake this task next.
    pub(super) const fn next_deadline(&self) -> Option<Instant> {
        self.next_at
    }

    /// When this data server is to be treated as gone, if it does not recover before. `found_since` says since when this
    /// API server finds it sick.
    pub(super) fn gone_at(&self, server: &ServerAddress, found_since: Option<Instant>) -> Option<(Instant, Word)> {
        // If this API server was restarted, its previous run counts as another one until the report of that run expires.
        let long_enough = self.repair_after.max(self.report_lasts() * 2);
        if let Some(since) = self.agreed.get(server) {
            return Some((*since + long_enough, Word::Confirmed));
        }
        let since = found_since?.max(self.alone_since?);
        Some((since + long_enough * ALONE, Word::Alone))
    }

    /// A data server was found sick, or has recovered. The others are told soon.
    pub(super) fn finds(&mut self, server: &ServerAddress, is_sick: bool) {
        if self.reported.contains(server) != is_sick {
            self.next_at = self.next_at.map(|at| at.min(self.last_at + SHORTEST_PAUSE));
        }
    }

    pub(super) fn pause(&self) -> Duration {
        (self.repair_after / REPORTS).max(SHORTEST_PAUSE)
    }

    pub(super) fn report_lasts(&self) -> Duration {
        self.pause() * LASTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn at(minutes: u32) -> Instant {
        Instant::START + MINUTE * minutes
    }

    fn server(number: u8) -> ServerAddress {
        alloc::format!("10.0.0.{number}:22345").parse().unwrap()
    }

    #[test]
    fn what_two_agree_on_counts_after_a_while_and_what_one_says_only_if_it_is_alone() {
        let mut agreement = Agreement::new(at(0), 10 * MINUTE);
        assert_eq!(agreement.gone_at(&server(1), Some(at(0))), None, "others may be running");
        agreement.alone_since = Some(at(1));
        assert_eq!(agreement.gone_at(&server(1), Some(at(0))), Some((at(61), Word::Alone)));
        assert_eq!(agreement.gone_at(&server(1), Some(at(5))), Some((at(65), Word::Alone)));
        assert_eq!(agreement.gone_at(&server(1), None), None, "it works");
        agreement.agreed.insert(server(1), at(3));
        for found_since in [None, Some(at(0))] {
            assert_eq!(agreement.gone_at(&server(1), found_since), Some((at(13), Word::Confirmed)));
        }
    }

    #[test]
    fn news_are_told_soon_and_not_at_every_change() {
        let mut agreement = Agreement::new(at(0), 10 * MINUTE);
        (agreement.last_at, agreement.next_at) = (at(1), Some(at(5)));
        agreement.finds(&server(1), false);
        assert_eq!(agreement.next_deadline(), Some(at(5)));
        agreement.finds(&server(1), true);
        assert_eq!(agreement.next_deadline(), Some(at(1) + SHORTEST_PAUSE));
    }
}
