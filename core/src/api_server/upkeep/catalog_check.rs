//! Checks the catalog against the data servers before the API server relies on it.
//!
//! The check runs when the server starts, when the driver has connected to the catalog again, and when the catalog has got
//! another id. In each case the catalog may be an older one ([`stale`](crate::catalog::stale)), or an empty one in the place
//! of one that is lost.
//!
//! | verdict   | event                                                              | next      |
//! |-----------|--------------------------------------------------------------------|-----------|
//! | unchecked | all data servers have answered, and their commits are compared     | checked   |
//! | unchecked | the same for at least one of them, after [`WAIT_FOR_ALL`]          | checked   |
//! | any       | the catalog was never used, and a data server holds blobs          | lost      |
//! | lost      | an uploader is registered in the catalog                           | unchecked |
//! | any       | the driver has connected again, or the catalog has got another id  | unchecked |
//!
//! "Checked" does not mean "up to date": the catalog marks itself as stale if it lacks one of the commits.
//!
//! The catalog is asked one question at a time: first about the commits of this server, then whether it was ever used, and
//! then about the commits that the data servers report. These are asked in parallel, so that one that hangs hides nothing.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::context::UpkeepContext;
use super::staleness::MOST_TOLD;
use super::state::UpkeepState;
use super::task::{CatalogOutcome, Task};
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::{Instant, earliest};
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, RecoveryAnswer, RecoveryRequest, Request, ServerAnswer, ServerRequest,
};
use crate::catalog::stale::CatalogId;
use crate::cluster::inventory::{InventoryPage, MAX_BLOBS_AT_A_TIME};
use crate::http::transfer::TransferFailure;
use crate::object::BlobId;

/// How long to wait for more data servers after the first one was heard. All live servers answer the same greeting.
const WAIT_FOR_MORE: Duration = Duration::from_millis(100);
/// The longest wait for all data servers, and of a request for the check. A data server that hangs must not block all writes.
const WAIT_FOR_ALL: Duration = Duration::from_secs(3);
/// How long the first check waits for a catalog that fails its questions. The catalog of a program that embeds Lode may not
/// support them.
const WAIT_FOR_CATALOG: Duration = Duration::from_secs(30);
/// The pause before a question that has failed is repeated.
const RETRY_AFTER: Duration = Duration::from_millis(250);
/// How often a lost catalog is asked whether the operator has decided to use it.
const POLL_LOST_EVERY: Duration = Duration::from_secs(1);
/// How many data servers are asked at the same time.
const AT_A_TIME: usize = 32;

/// What this server knows about its catalog.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Verdict {
    #[default]
    Unchecked,
    Checked,
    Lost,
}

/// The state of the check.
#[derive(Debug, Clone, Default)]
pub(super) struct CatalogCheck {
    verdict: Verdict,
    /// When the first data server was heard from.
    first_heard: Option<Instant>,
    /// Until when requests wait for the verdict. A check that begins anew does not prolong their wait.
    holds_until: Instant,
    /// Whether the driver reports new connections. Its catalog then supports all questions.
    has_reconnected: bool,
    /// When the check last ran.
    looked_at: Instant,
    round: Round,
}

/// The questions and answers since the catalog may last have been replaced.
#[derive(Debug, Clone, Default)]
struct Round {
    /// `None` until a data server is known.
    began: Option<Instant>,
    catalog: Option<CatalogId>,
    usage: Usage,
    question: Option<(OperationId, Question)>,
    next_question_at: Instant,
    catalog_fails: bool,
    /// The latest commit of this server at the last comparison.
    own_compared: Option<BlobId>,
    /// Commits that data servers have reported, and that are not compared yet.
    told: BTreeSet<BlobId>,
    to_ask: BTreeSet<ServerAddress>,
    asking: BTreeMap<OperationId, ServerAddress>,
    /// Data servers that have failed to answer, and when they are asked again.
    failed: BTreeSet<ServerAddress>,
    ask_again_at: Option<Instant>,
    has_answer: bool,
    has_found_blobs: bool,
}

/// Whether anything was ever stored with the catalog.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Usage {
    #[default]
    Unknown,
    /// It has no uploaders. That is also true of one that was rebuilt from some of the data servers.
    WithoutUploaders,
    /// It has no versions either.
    WithoutVersions,
    Unused,
    Used,
}

#[derive(Debug, Clone)]
enum Question {
    Compare { own: Option<BlobId>, told: Vec<BlobId> },
    Uploaders,
    Blobs,
    Reading,
}

impl Task for CatalogCheck {
    const ID: TaskId = TaskId("catalog check");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        let Round { began, next_question_at, ask_again_at, .. } = self.round;
        let retries = earliest(Some(next_question_at).filter(|at| *at > self.looked_at), ask_again_at);
        if self.verdict != Verdict::Unchecked {
            return retries;
        }
        let waits = [
            self.first_heard.map(|heard| heard + WAIT_FOR_MORE),
            Some(self.holds_until),
            began.map(|began| began + WAIT_FOR_ALL),
            began.map(|began| began + WAIT_FOR_CATALOG),
        ];
        earliest(retries, waits.into_iter().flatten().filter(|at| *at > self.looked_at).min())
    }

    /// Asks what is left to ask, and gives the verdict when it is due.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        self.looked_at = context.now;
        if self.round.catalog.is_some_and(|id| Some(id) != context.state.last_commits.catalog()) {
            self.begin_anew(context);
        }
        let Some(began) = self.round.began else { return };
        if self.round.ask_again_at.take_if(|at| *at <= context.now).is_some() {
            self.round.to_ask.append(&mut self.round.failed);
        }
        self.ask_catalog(context);
        self.ask_servers(context);
        if self.verdict == Verdict::Unchecked && self.is_complete(began, context) {
            self.verdict = Verdict::Checked;
        }
    }

    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let Some((_, question)) = self.round.question.take_if(|(asked, _)| *asked == ask) else { return };
        let round = &mut self.round;
        round.catalog_fails = false;
        match (question, outcome) {
            (Question::Compare { own, told }, Ok(Answer::Recovery(RecoveryAnswer::Compared(status)))) => {
                if round.catalog.is_none() {
                    context.state.settings.hurry(context.now);
                }
                round.catalog.get_or_insert(status.id);
                round.own_compared = own;
                told.iter().for_each(|blob| _ = round.told.remove(blob));
            }
            // A rebuild registers the uploaders last, so a lost catalog is not asked for its versions again.
            (Question::Uploaders, Ok(Answer::Server(ServerAnswer::Uploaders(uploaders))))
                if self.verdict == Verdict::Lost =>
            {
                round.next_question_at = context.now + POLL_LOST_EVERY;
                if !uploaders.is_empty() {
                    self.begin_anew(context);
                }
            }
            (Question::Uploaders, Ok(Answer::Server(ServerAnswer::Uploaders(uploaders)))) => {
                round.usage = if uploaders.is_empty() { Usage::WithoutUploaders } else { Usage::Used };
            }
            (Question::Blobs, Ok(Answer::Blob(BlobAnswer::Listed(blobs)))) => {
                round.usage = if blobs.is_empty() { Usage::WithoutVersions } else { Usage::Used };
            }
            (Question::Reading, Ok(Answer::Recovery(RecoveryAnswer::Reading(reading)))) => {
                round.usage = if reading.is_none() { Usage::Unused } else { Usage::Used };
                if round.usage == Usage::Unused && round.has_found_blobs {
                    self.verdict = Verdict::Lost;
                }
            }
            (Question::Compare { .. } | Question::Uploaders | Question::Blobs | Question::Reading, Ok(_) | Err(_)) => {
                round.catalog_fails = true;
                round.next_question_at = context.now + RETRY_AFTER;
            }
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        if let UpkeepInput::Commits { exchange, outcome } = input {
            self.told(exchange, outcome, context);
        } else if let UpkeepInput::Listed { ask, outcome } = input {
            self.listed(ask, outcome, context);
        }
    }

    fn is_in_pass(&self) -> bool {
        self.verdict == Verdict::Unchecked
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        (self.verdict == Verdict::Lost).then(|| "the catalog is lost".into())
    }
}

impl CatalogCheck {
    pub(super) const fn verdict(&self) -> Verdict {
        self.verdict
    }

    /// Whether the verdict is expected in a moment, so that requests should wait for it.
    pub(super) fn is_worth_waiting(&self, now: Instant) -> bool {
        // A database that has just taken a new connection will answer soon.
        let answers = !self.round.catalog_fails || self.has_reconnected;
        self.verdict == Verdict::Unchecked && answers && now < self.holds_until
    }

    /// Whether the check may still find that the catalog is lost.
    pub(super) fn may_be_lost(&self) -> bool {
        self.round.usage != Usage::Used
    }

    /// Whether nothing had ever been stored with the catalog when it was checked.
    pub(super) fn found_it_unused(&self) -> bool {
        self.round.usage == Usage::Unused
    }

    /// Why there is no verdict yet.
    pub(super) const fn delay(&self) -> &'static str {
        match (self.round.catalog_fails, self.round.has_answer) {
            (true, _) => "it does not answer, so this API server cannot check that it is up to date",
            (false, false) => "no data server has answered yet, so this API server cannot check that it is up to date",
            (false, true) => "this API server is still checking with the data servers that it is up to date",
        }
    }

    /// The driver has connected to the catalog again.
    pub(super) fn reconnected(&mut self, context: &mut UpkeepContext<'_>) {
        self.has_reconnected = true;
        self.begin_anew(context);
        self.wake(context);
    }

    /// A data server has joined, restarted or recovered.
    pub(super) fn joined(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        let is_first = self.round.began.is_none_or(|began| began + WAIT_FOR_ALL <= context.now);
        if self.verdict == Verdict::Unchecked && !self.round.has_answer && is_first {
            self.first_heard = Some(context.now);
            self.begin_waiting(context.now);
        }
        // Later ones are compared by `staleness`. But they may be the first to show that the catalog is lost.
        if self.verdict == Verdict::Unchecked || self.may_be_lost() {
            self.round.to_ask.insert(server.clone());
            self.wake(context);
        }
    }

    /// A data server has reported the latest commits that it has heard of.
    fn told(
        &mut self,
        exchange: OperationId,
        outcome: Result<Vec<BlobId>, TransferFailure>,
        context: &mut UpkeepContext<'_>,
    ) {
        let Some(server) = self.round.asking.remove(&exchange) else { return };
        match outcome {
            Ok(commits) => {
                if !context.state.accepts_stale_catalog {
                    self.round.told.extend(commits.into_iter().take(MOST_TOLD));
                }
                if self.may_be_lost() {
                    let ask = context.list_first_blob(Self::ID, server.clone());
                    self.round.asking.insert(ask, server);
                } else {
                    self.round.has_answer = true;
                }
            }
            Err(_) => self.has_failed(context.now, server),
        }
        self.wake(context);
    }

    /// A data server has said whether it holds any blob.
    fn listed(
        &mut self,
        ask: OperationId,
        outcome: Result<InventoryPage, TransferFailure>,
        context: &mut UpkeepContext<'_>,
    ) {
        let Some(server) = self.round.asking.remove(&ask) else { return };
        match outcome {
            Ok(page) => {
                self.round.has_answer = true;
                if !page.blobs.is_empty() && self.may_be_lost() && !self.round.has_found_blobs {
                    // Another API server may just have begun to use the catalog. It registers before it uploads, so only a
                    // question that is sent from now on tells.
                    self.round.has_found_blobs = true;
                    self.round.usage = Usage::Unknown;
                    self.round.question = None;
                }
            }
            Err(_) => self.has_failed(context.now, server),
        }
        self.wake(context);
    }

    fn has_failed(&mut self, now: Instant, server: ServerAddress) {
        if self.verdict == Verdict::Unchecked {
            self.round.failed.insert(server);
            self.round.ask_again_at.get_or_insert(now + RETRY_AFTER);
        }
    }

    /// Forgets all answers. Those that are still on their way are ignored.
    fn begin_anew(&mut self, context: &UpkeepContext<'_>) {
        if self.verdict != Verdict::Unchecked {
            self.holds_until = Instant::START;
        }
        self.verdict = Verdict::Unchecked;
        let members = context.membership.members().map(|(server, _)| server);
        self.round = Round {
            to_ask: members.filter(|server| is_witness(server, context)).cloned().collect(),
            ..Round::default()
        };
        if !self.round.to_ask.is_empty() {
            self.begin_waiting(context.now);
        }
    }

    fn begin_waiting(&mut self, now: Instant) {
        self.round.began = Some(now);
        if self.holds_until <= now {
            self.holds_until = now + WAIT_FOR_ALL;
        }
    }

    fn ask_catalog(&mut self, context: &mut UpkeepContext<'_>) {
        if self.round.question.is_some() || self.round.next_question_at > context.now {
            return;
        }
        let Some(question) = self.next_question(context) else { return };
        let what = match &question {
            Question::Compare { told, .. } => {
                let commits = &context.state.last_commits;
                let (catalog, own) = (commits.catalog(), commits.own());
                Request::Recovery(RecoveryRequest::Compare {
                    catalog,
                    commits: own.chain(told.iter().copied()).collect(),
                })
            }
            Question::Uploaders => Request::Server(ServerRequest::Uploaders),
            Question::Blobs => Request::Blob(BlobRequest::List { on: None, after: None, limit: 1 }),
            Question::Reading => Request::Recovery(RecoveryRequest::Reading),
        };
        self.round.question = Some((context.ask_catalog(Self::ID, what), question));
    }

    fn next_question(&self, context: &UpkeepContext<'_>) -> Option<Question> {
        let Round { catalog, usage, own_compared, told, .. } = &self.round;
        let own = context.state.last_commits.own().next();
        // The answer to a commit can arrive after the connection that it was made on is lost.
        let has_own = catalog.is_none() || own != *own_compared;
        if !told.is_empty() || (self.verdict == Verdict::Unchecked && has_own) {
            return Some(Question::Compare { own, told: told.iter().copied().take(MAX_BLOBS_AT_A_TIME).collect() });
        }
        // A catalog that has not answered the comparison does not support the other questions either.
        catalog.as_ref()?;
        match usage {
            Usage::Unknown => Some(Question::Uploaders),
            Usage::WithoutUploaders => Some(Question::Blobs),
            Usage::WithoutVersions => Some(Question::Reading),
            Usage::Unused => (self.verdict == Verdict::Lost).then_some(Question::Uploaders),
            Usage::Used => None,
        }
    }

    fn ask_servers(&mut self, context: &mut UpkeepContext<'_>) {
        let round = &mut self.round;
        let Some(catalog) = round.catalog.filter(|_| matches!(round.usage, Usage::Unused | Usage::Used)) else {
            return;
        };
        while round.asking.len() < AT_A_TIME
            && let Some(server) = round.to_ask.pop_first()
        {
            if is_witness(&server, context) {
                let ask = context.exchange_commits(Self::ID, server.clone(), catalog, Vec::new(), Vec::new());
                round.asking.insert(ask, server);
            }
        }
    }

    fn is_complete(&self, began: Instant, context: &UpkeepContext<'_>) -> bool {
        let round = &self.round;
        let has_waited = |since: Instant, wait| since + wait <= context.now;
        if round.catalog_fails {
            return round.catalog.is_none() && !self.has_reconnected && has_waited(began, WAIT_FOR_CATALOG);
        }
        // The first write must know how to store its blob.
        if context.state.settings.get().is_none() && !has_waited(began, WAIT_FOR_CATALOG) {
            return false;
        }
        if context.state.ownership.unjudged().is_some() {
            return false;
        }
        let have_all_answered = || {
            self.first_heard.is_none_or(|heard| has_waited(heard, WAIT_FOR_MORE))
                && !round
                    .to_ask
                    .iter()
                    .chain(round.asking.values())
                    .chain(&round.failed)
                    .any(|server| context.is_asked(server))
        };
        round.has_answer && round.question.is_none() && (has_waited(began, WAIT_FOR_ALL) || have_all_answered())
    }
}

/// Whether the check asks this server. One that was given up has missed the latest commits, so it counts only if there is no other.
/// Its failed disk may still serve reads, and these need a verdict.
fn is_witness(server: &ServerAddress, context: &UpkeepContext<'_>) -> bool {
    let is_member = context.membership.member(server).is_some_and(|member| !member.is_of_the_seed());
    context.live(server).is_some() || (is_member && context.servers().next().is_none())
}
