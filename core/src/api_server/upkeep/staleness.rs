//! Detects a stale catalog, that is, one that has lost commits. See [`crate::catalog::stale`].
//!
//! | state     | deadline          | the catalog answers | a data server answers | either fails            |
//! |-----------|-------------------|---------------------|-----------------------|-------------------------|
//! | resting   | → any state below | -                   | -                     | -                       |
//! | asking    | -                 | -                   | → comparing, resting  | → comparing, resting    |
//! | comparing | -                 | → resting           | -                     | → resting, then retries |
//! | learning  | -                 | → learning, resting | -                     | → resting, then retries |
//! | recalling | -                 | -                   | → checking, resting   | → comparing, resting    |
//! | listing   | -                 | -                   | → checking, resting   | → comparing, resting    |
//! | checking  | -                 | → resting           | -                     | → resting, then retries |
//!
//! When a data server joins, it is asked which latest commits it has heard of, before any garbage on it is collected.
//! At regular intervals one of the other data servers is asked, too, and the commits of this API server are compared
//! with the catalog as well. This detects a replica of the catalog that took over with old data, and spreads what other
//! API servers have found. The garbage collection compares once more right before it removes anything. While the
//! catalog is stale, nothing is collected and nothing is written; reads continue.
//!
//! If the catalog was rebuilt or reconciled, this server asks it which data servers were read for that. On all others,
//! the versions are listed and compared, page by page. The catalog judges only versions of uploaders that it knows. So
//! these data servers first recall the commits to the former ids of the catalog, and those of unknown uploaders are
//! compared.
//!
//! This task runs in the background. Requests wait for [`catalog_check`](super::catalog_check), which makes the same
//! comparison at the moments when the catalog is most likely to be stale.
//!
//! Each data server that is asked also receives the addresses of the others.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::context::UpkeepContext;
use super::last_commits::{Check, LastCommits};
use super::state::UpkeepState;
use super::task::{CatalogOutcome, Task};
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::{Instant, earliest};
use crate::catalog::interface::{Answer, RecoveryAnswer, RecoveryRequest, Request, ServerAnswer, ServerRequest};
use crate::catalog::stale::{CatalogId, CatalogStatus, HeldVersion};
use crate::cluster::inventory::FullPage;
use crate::http::transfer::TransferFailure;
use crate::object::BlobId;

/// How often the catalog is compared with the known commits. It happens more often if `garbage_age` is so short that a
/// lost version could be collected as garbage in the meantime.
const COMPARE_EVERY: Duration = Duration::from_secs(10);
/// How soon the catalog is compared after a failed request, because a lagging replica may have taken over.
const COMPARE_AFTER_FAILURE: Duration = Duration::from_millis(100);
/// How soon the catalog is compared again after a new connection. By then other API servers have told the data servers about
/// their last commits, or have marked the catalog as stale.
const COMPARE_AFTER_RECONNECT: Duration = Duration::from_secs(2);
/// The maximum number of commits to keep from the answer of a data server. These are the latest.
pub(super) const MOST_TOLD: usize = 64;

/// The state of the check for a stale catalog.
#[derive(Debug, Clone)]
pub(super) struct Staleness {
    step: Step,
    status: Option<CatalogStatus>,
    /// The catalog that has already reported which data servers it was rebuilt or reconciled from.
    learned: Option<CatalogId>,
    /// Requests with lower ids were sent before `status` last changed.
    changed_at: Option<OperationId>,
    compare_at: Instant,
    /// The data server that was asked last. The next one by address follows.
    asked: Option<ServerAddress>,
}

#[derive(Debug, Clone)]
enum Step {
    Resting { until: Instant },
    Asking { server: ServerAddress, catalog: CatalogId },
    Comparing { server: Option<ServerAddress> },
    Learning { catalog: CatalogId },
    Recalling { server: ServerAddress, former: CatalogId },
    Listing { server: ServerAddress },
    Checking { server: ServerAddress, next: Option<Check> },
}

impl Task for Staleness {
    const ID: TaskId = TaskId("catalog comparison");

    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        let Step::Resting { until } = self.step else { return None };
        self.work_at(&state.last_commits).map(|at| at.max(until))
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if !matches!(self.step, Step::Resting { until } if until <= context.now) {
            return;
        }
        if self.work_at(&context.state.last_commits).is_none_or(|at| at > context.now) {
            return;
        }
        let Some(status) = self.status else { return self.compare(None, context) };
        if self.learned != Some(status.id) {
            context.ask_catalog(Self::ID, Request::Recovery(RecoveryRequest::Reading));
            self.step = Step::Learning { catalog: status.id };
            return;
        }
        let Some(server) = self.next_to_ask(context) else { return self.compare(None, context) };
        self.step = match context.state.last_commits.checks.get(&server).copied() {
            Some(Check::Commits(former)) => {
                context.exchange_commits(Self::ID, server.clone(), former, Vec::new(), Vec::new());
                Step::Recalling { server, former }
            }
            Some(Check::Versions(after)) => {
                context.list_versions(Self::ID, server.clone(), after);
                Step::Listing { server }
            }
            None => {
                context.tell_of_servers(Self::ID, server.clone(), status.id);
                Step::Asking { server, catalog: status.id }
            }
        };
    }

    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        match (self.step.clone(), outcome) {
            (Step::Comparing { server }, Ok(Answer::Recovery(RecoveryAnswer::Compared(_)))) => {
                if let Some(server) = server {
                    Self::was_heard(&server, context);
                }
                self.compare_at = context.now + COMPARE_EVERY.min(context.state.config.garbage_age / 4);
                self.step = Step::Resting { until: context.now };
            }
            (Step::Learning { catalog }, Ok(answer)) => self.learn(catalog, answer, context),
            (Step::Checking { server, next }, Ok(Answer::Recovery(RecoveryAnswer::Compared(status)))) => {
                // If the catalog is stale, the rest of the list is not needed until it was reconciled.
                self.is_checked(&server, next.filter(|_| !status.is_stale), context);
            }
            (Step::Comparing { server }, Ok(_) | Err(_)) => self.ask_again(server, context),
            (Step::Checking { server, .. }, Ok(_) | Err(_)) => self.ask_again(Some(server), context),
            (Step::Learning { .. }, Err(_)) => self.step = Step::Resting { until: context.rested(true) },
            (
                Step::Resting { .. } | Step::Asking { .. } | Step::Recalling { .. } | Step::Listing { .. },
                Ok(_) | Err(_),
            ) => {}
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        if let UpkeepInput::Commits { outcome, .. } = input {
            self.told(outcome, context);
        } else if let UpkeepInput::ListedVersions { outcome, .. } = input {
            self.listed(outcome, context);
        }
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        self.is_stale().then(|| "the catalog has lost commits".into())
    }
}

impl Staleness {
    /// Creates the initial state. The catalog is asked at `first_at`, or earlier if a data server is heard from.
    pub(super) const fn new(first_at: Instant) -> Self {
        Self {
            step: Step::Resting { until: Instant::START },
            status: None,
            learned: None,
            changed_at: None,
            compare_at: first_at,
            asked: None,
        }
    }

    /// The latest report of the catalog about itself.
    pub(super) const fn status(&self) -> Option<CatalogStatus> {
        self.status
    }

    /// Whether the catalog is known to have lost commits.
    pub(super) fn is_stale(&self) -> bool {
        self.status.is_some_and(|status| status.is_stale)
    }

    /// The driver has connected to the catalog again.
    pub(super) fn reconnected(&mut self, now: Instant) {
        self.compare_at = self.compare_at.min(now + COMPARE_AFTER_RECONNECT);
    }

    /// A request to the catalog has failed. The catalog may have been replaced by an older state, so it is compared
    /// soon.
    pub(super) fn catalog_has_failed(&mut self, now: Instant) {
        self.compare_at = self.compare_at.min(now + COMPARE_AFTER_FAILURE);
    }

    /// Whether garbage may be collected: the catalog has answered, and knows all commits it was asked about.
    pub(super) fn allows_collection(&self) -> bool {
        self.status.is_some_and(|status| !status.is_stale && self.learned == Some(status.id))
    }

    /// When the next question to the catalog or a data server is due.
    fn work_at(&self, commits: &LastCommits) -> Option<Instant> {
        let is_to_learn = self.status.is_some_and(|status| self.learned != Some(status.id));
        let ask_at = if is_to_learn { Some(Instant::START) } else { commits.unheard.next().map(|(at, _)| *at) };
        earliest(Some(self.compare_at), ask_at)
    }

    /// Chooses the data server to ask: new ones first, then the others in turn.
    fn next_to_ask(&mut self, context: &mut UpkeepContext<'_>) -> Option<ServerAddress> {
        let commits = &mut context.state.last_commits;
        let mut has_come = None;
        while let Some((_, server)) = commits.unheard.next().filter(|(at, _)| *at <= context.now).cloned() {
            if context.membership.member(&server).is_some_and(|member| !member.is_of_the_seed()) {
                has_come = Some(server);
                break;
            }
            // This server is gone. It is asked when it comes back.
            commits.unheard.remove(&server);
            commits.checks.remove(&server);
        }
        let of_others = || {
            let asked = self.asked.as_ref();
            let next = context.servers().find(|(server, _)| asked.is_none_or(|asked| *server > asked));
            next.or_else(|| context.servers().next()).map(|(server, _)| server.clone())
        };
        let next = has_come.or_else(of_others);
        self.asked.clone_from(&next);
        next
    }

    /// A data server has reported the latest commits it has heard of.
    fn told(&mut self, outcome: Result<Vec<BlobId>, TransferFailure>, context: &mut UpkeepContext<'_>) {
        if let Step::Recalling { server, former } = self.step.clone() {
            return self.recalled(server, former, outcome, context);
        }
        let Step::Asking { server, catalog } = &self.step else { return };
        // A catalog that was recovered meanwhile rightly lacks commits to its former id.
        if Some(*catalog) != context.state.last_commits.catalog() {
            self.step = Step::Resting { until: context.now };
            return;
        }
        let server = server.clone();
        match outcome {
            // Nothing new, and the regular comparison is not due yet.
            Ok(told) if told.is_empty() && self.compare_at > context.now => {
                Self::was_heard(&server, context);
                self.step = Step::Resting { until: context.now };
            }
            Ok(mut told) => {
                told.truncate(MOST_TOLD);
                context.state.last_commits.told = told;
                self.compare(Some(server), context);
            }
            Err(_) => self.has_failed(&server, context),
        }
    }

    /// A data server that was not read has reported the commits to a former id of the catalog.
    fn recalled(
        &mut self,
        server: ServerAddress,
        former: CatalogId,
        outcome: Result<Vec<BlobId>, TransferFailure>,
        context: &mut UpkeepContext<'_>,
    ) {
        let Ok(mut commits) = outcome else { return self.has_failed(&server, context) };
        let known = &context.state.last_commits;
        // A reconciled catalog rightly lacks commits of known uploaders: those that were overwritten since.
        commits.retain(|blob| !known.registered.contains(&blob.uploader()));
        let next = Some(known.check_after(Some(former)));
        if commits.is_empty() {
            return self.is_checked(&server, next, context);
        }
        // The uploaders are those of the learned id. If the catalog has another one by now, the commits prove nothing.
        context.ask_catalog(Self::ID, Request::Recovery(RecoveryRequest::Compare { catalog: self.learned, commits }));
        self.step = Step::Checking { server, next };
    }

    /// A data server has returned a page of its blobs with their versions.
    fn listed(&mut self, outcome: Result<FullPage, TransferFailure>, context: &mut UpkeepContext<'_>) {
        let Step::Listing { server } = &self.step else { return };
        let server = server.clone();
        let Ok(page) = outcome else { return self.has_failed(&server, context) };
        let version = |entry: crate::cluster::inventory::FullEntry| {
            let version = entry.label?.version;
            Some(HeldVersion { path: entry.description.path, version, blob: entry.blob.split_shard().0 })
        };
        let next = page.next.map(|last| Check::Versions(Some(last)));
        let versions: Vec<HeldVersion> = page.blobs.into_iter().filter_map(version).collect();
        if versions.is_empty() {
            return self.is_checked(&server, next, context);
        }
        context.ask_catalog(Self::ID, Request::Recovery(RecoveryRequest::CompareVersions { versions }));
        self.step = Step::Checking { server, next };
    }

    /// Asks for the reading of the catalog, its former ids and its uploaders, in this order and as far as they are needed.
    fn learn(&mut self, catalog: CatalogId, answer: Answer, context: &mut UpkeepContext<'_>) {
        let commits = &mut context.state.last_commits;
        let next = if let Answer::Recovery(RecoveryAnswer::Reading(reading)) = answer {
            commits.reading = reading.map(|reading| (reading, context.now));
            commits.reading.is_some().then_some(Request::Recovery(RecoveryRequest::FormerIds))
        } else if let Answer::Recovery(RecoveryAnswer::FormerIds(ids)) = answer {
            commits.former_ids = ids.into_iter().collect();
            (!commits.former_ids.is_empty()).then_some(Request::Server(ServerRequest::Uploaders))
        } else if let Answer::Server(ServerAnswer::Uploaders(uploaders)) = answer {
            commits.registered = uploaders.into_iter().collect();
            None
        } else {
            self.step = Step::Resting { until: context.rested(true) };
            return;
        };
        if let Some(next) = next {
            context.ask_catalog(Self::ID, next);
            return;
        }
        self.learned = Some(catalog);
        // Data servers that were already members when the catalog was reconciled do not join again, so they are
        // scheduled here. Checks against the earlier state of the catalog begin anew.
        let servers: Vec<ServerAddress> = context.servers().map(|(server, _)| server.clone()).collect();
        let commits = &mut context.state.last_commits;
        commits.checks.clear();
        for server in &servers {
            if !commits.was_read(server) && !commits.awaits(server) {
                commits.unheard.ask_at(context.now, server);
            }
        }
        self.step = Step::Resting { until: context.now };
    }

    /// The catalog has reported its state, to this task or another one.
    pub(super) fn stands(&mut self, ask: OperationId, status: CatalogStatus, context: &mut UpkeepContext<'_>) {
        // The answers to several tasks can overtake each other. An older one must not undo what a newer one has told.
        let may_be_older = self.changed_at.is_some_and(|changed| ask < changed);
        let finds_stale = status.is_stale && self.status.is_some_and(|known| known.id == status.id);
        if self.status == Some(status) || (may_be_older && !finds_stale) {
            return;
        }
        self.changed_at = Some(context.ids.fresh());
        let before = context.state.last_commits.catalog.replace(status.id);
        if before.is_some_and(|before| before != status.id) {
            // A stale catalog was accepted in its current state, so commits made before that no longer count.
            context.state.last_commits.own.clear();
            context.state.last_commits.told.clear();
        }
        self.status = Some(status);
    }

    /// The commits known to this data server were compared. If the server is new and was not read for the catalog, it is
    /// checked next.
    fn was_heard(server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        let next_at = context.rested(false);
        let commits = &mut context.state.last_commits;
        if commits.was_read(server) || !commits.awaits(server) {
            commits.unheard.remove(server);
        } else {
            commits.checks.insert(server.clone(), commits.check_after(None));
            commits.unheard.ask_at(next_at, server);
        }
    }

    fn is_checked(&mut self, server: &ServerAddress, next: Option<Check>, context: &mut UpkeepContext<'_>) {
        let next_at = context.rested(false);
        let commits = &mut context.state.last_commits;
        if let Some(next) = next.filter(|_| commits.checks.contains_key(server)) {
            commits.checks.insert(server.clone(), next);
            commits.unheard.ask_at(next_at, server);
        } else if commits.checks.remove(server).is_some() {
            commits.unheard.remove(server);
        }
        self.step = Step::Resting { until: context.now };
    }

    fn compare(&mut self, server: Option<ServerAddress>, context: &mut UpkeepContext<'_>) {
        let what = context.state.last_commits.to_compare();
        context.ask_catalog(Self::ID, what);
        self.step = Step::Comparing { server };
    }

    /// A data server did not answer. That must not delay the comparison, which also tells that a stale catalog was
    /// reconciled.
    fn has_failed(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        let later = context.rested(true);
        context.state.last_commits.postpone(server, later);
        if self.compare_at <= context.now {
            self.compare(None, context);
        } else {
            self.step = Step::Resting { until: context.now };
        }
    }

    /// The catalog did not answer.
    fn ask_again(&mut self, server: Option<ServerAddress>, context: &mut UpkeepContext<'_>) {
        let later = context.rested(true);
        if let Some(server) = server {
            context.state.last_commits.postpone(&server, later);
        }
        self.compare_at = self.compare_at.max(later);
        self.step = Step::Resting { until: if self.status.is_some() { context.now } else { later } };
    }
}
