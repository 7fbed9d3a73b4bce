//! The small tasks that keep the shared state up to date.

use alloc::collections::{BTreeMap, BTreeSet};

use super::context::UpkeepContext;
use super::state::{CatalogTrust, News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use crate::api_server::pending::TaskId;
use crate::api_server::probe::probe;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request, ServerAnswer, ServerRequest};

/// Maximum number of data servers in a report. The others follow when these have recovered or are gone.
const MOST: usize = 1000;

/// Gives up the servers whose [`absence`](super::absence) lasts too long.
#[derive(Debug, Clone)]
pub(super) struct AbsenceWatch;

impl Task for AbsenceWatch {
    const ID: TaskId = TaskId("absent servers");

    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        state.absences.next_deadline()
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        context.state.news.extend(context.state.absences.give_up(context.now).into_iter().map(News::GivenUp));
    }
}

/// Asks the catalog what [`ownership`](super::ownership) needs to know.
#[derive(Debug, Clone)]
pub(super) struct OwnerPoll;

impl Task for OwnerPoll {
    const ID: TaskId = TaskId("disk owners");

    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        state.ownership.next_deadline()
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        let (now, members, expiry) = (context.now, context.membership, context.config.timing.expiry());
        let is_alive = |server: &_, heard| now < heard + expiry || members.member(server).is_some();
        if let Some(question) = context.state.ownership.wake(now, is_alive) {
            context.ask_catalog(Self::ID, question);
        }
    }

    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        if let Some(question) = context.state.ownership.catalog_answered(context.now, outcome.ok()) {
            context.ask_catalog(Self::ID, question);
        }
    }
}

/// Exchanges the reports on which the [`agreement`](super::agreement) rests.
#[derive(Debug, Clone)]
pub(super) struct SickReports;

impl Task for SickReports {
    const ID: TaskId = TaskId("sick servers");

    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        state.agreement.next_deadline()
    }

    /// Reports which data servers are sick, if it is time.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        let agreement = &mut context.state.agreement;
        if agreement.next_at.is_none_or(|at| at > context.now) {
            return;
        }
        let servers: BTreeSet<_> =
            context.membership.found_sick().map(|(server, _)| server.clone()).take(MOST).collect();
        (agreement.next_at, agreement.last_at) = (None, context.now);
        agreement.reported.clone_from(&servers);
        let (by, lasting) = (context.ids.incarnation(), agreement.report_lasts());
        context.ask_catalog(Self::ID, Request::Server(ServerRequest::ReportSick { by, servers, lasting }));
    }

    /// The catalog has returned the reports of all API servers. If it has failed, what was known stays.
    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let (now, own) = (context.now, context.ids.incarnation());
        let agreement = &mut context.state.agreement;
        agreement.next_at = Some(now + agreement.pause());
        let Ok(Answer::Server(ServerAnswer::SickReports(reports))) = outcome else { return };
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
            if context.is_asked(&server) {
                context.effects.push(probe(context.config, context.ids, context.membership, server));
            }
        }
    }
}

/// Reads the settings of redundancy.
#[derive(Debug, Clone)]
pub(super) struct SettingsPoll;

impl Task for SettingsPoll {
    const ID: TaskId = TaskId("redundancy settings");

    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        state.settings.next_deadline()
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        context.state.settings.trust_catalog(context.now, context.state.trust >= CatalogTrust::Checked);
        if context.state.settings.take_change() {
            context.tell(News::SettingsChanged);
        }
        if context.state.settings.begins_to_ask(context.now) {
            context.ask_catalog(Self::ID, Request::Bucket(BucketRequest::Redundancy));
        }
    }

    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let settings = match outcome {
            Ok(Answer::Bucket(BucketAnswer::Redundancy(settings))) => Some(settings),
            Ok(_) | Err(_) => None,
        };
        context.state.settings.answered(context.now, settings);
    }
}
