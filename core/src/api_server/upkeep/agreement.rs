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

use super::Task;
use super::context::UpkeepContext;
use crate::api_server::probe::probe;
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::catalog::{CatalogAnswer, CatalogFailure, CatalogRequest};

/// Without the word of another API server, a data server must have been sick for this many times `repair_after`.
const ALONE: u32 = 6;
/// There are this many reports within `repair_after`, unless they would be less than [`SHORTEST_PAUSE`] apart.
const REPORTS: u32 = 20;
/// The minimum pause between two reports.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// A report counts for this many pauses, so that one or two may be late.
const LASTS: u32 = 4;
/// Maximum number of data servers in a report. The others follow when these have recovered or are gone.
const MOST: usize = 1000;

/// What the API servers agree on.
#[derive(Debug, Clone)]
pub(in crate::api_server) struct Agreement {
    /// How long a finding must last.
    repair_after: Duration,
    /// When to report next; `None` while the catalog is asked.
    next_at: Option<Instant>,
    last_at: Instant,
    reported: BTreeSet<ServerAddress>,
    /// Since when at least two API servers report these data servers.
    agreed: BTreeMap<ServerAddress, Instant>,
    /// Since when no other API server reports; `None` while one does, and before the first answer.
    alone_since: Option<Instant>,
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

    fn pause(&self) -> Duration {
        (self.repair_after / REPORTS).max(SHORTEST_PAUSE)
    }

    fn report_lasts(&self) -> Duration {
        self.pause() * LASTS
    }
}

impl UpkeepContext<'_> {
    /// Reports which data servers are sick, if it is time.
    pub(super) fn report_sick(&mut self) {
        let agreement = &mut self.state.agreement;
        if agreement.next_at.is_none_or(|at| at > self.now) {
            return;
        }
        let servers: BTreeSet<_> = self.membership.found_sick().map(|(server, _)| server.clone()).take(MOST).collect();
        (agreement.next_at, agreement.last_at) = (None, self.now);
        agreement.reported.clone_from(&servers);
        let (by, lasting) = (self.ids.incarnation(), agreement.report_lasts());
        self.ask_catalog(Task::Agreement, CatalogRequest::ReportSick { by, servers, lasting });
    }

    /// The catalog has returned the reports of all API servers. If it has failed, what was known stays.
    pub(super) fn sick_reported(&mut self, outcome: Result<CatalogAnswer, CatalogFailure>) {
        let (now, own) = (self.now, self.ids.incarnation());
        let agreement = &mut self.state.agreement;
        agreement.next_at = Some(now + agreement.pause());
        let Ok(CatalogAnswer::SickReports(reports)) = outcome else { return };
        let has_others = reports.iter().any(|report| report.by != own);
        agreement.alone_since = if has_others { None } else { agreement.alone_since.or(Some(now)) };
        let mut reporters: BTreeMap<ServerAddress, usize> = BTreeMap::new();
        for server in reports.into_iter().flat_map(|report| report.servers) {
            *reporters.entry(server).or_default() += 1;
        }
        let unseen = reporters.keys().filter(|server| !agreement.reported.contains(*server));
        let unseen: BTreeSet<_> = unseen.take(MOST).cloned().collect();
        let known = core::mem::take(&mut agreement.agreed);
        let agreed = reporters.into_iter().filter(|(_, count)| *count > 1);
        agreement.agreed = agreed
            .map(|(server, _)| {
                let since = known.get(&server).copied().unwrap_or(now);
                (server, since)
            })
            .collect();
        for server in unseen {
            if self.is_asked(&server) {
                self.effects.push(probe(self.config, self.ids, self.membership, server));
            }
        }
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
