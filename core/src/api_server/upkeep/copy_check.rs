//! The copy check counts copies and shards. It reads the blobs of all versions from the catalog, page by page, and asks the
//! data servers which of them they hold.
//!
//! | state   | deadline  | page     | empty page, catalog error | all servers have answered or failed      |
//! |---------|-----------|----------|---------------------------|------------------------------------------|
//! | resting | → listing | -        | -                         | -                                        |
//! | listing | -         | → asking | → resting                 | -                                        |
//! | asking  | -         | -        | -                         | → resting; → asking once more, see below |
//!
//! If some blobs of the page cannot be read from their listed holders, all other servers are asked once. Before it calls
//! them lost, it asks the catalog again: a client may have replaced them meanwhile.
//!
//! `agenda.rs` decides what to check, and in which order. `page.rs` asks, and `verdict.rs` judges; for a blob that
//! needs nothing this takes a few comparisons. All other blobs are queued for repair. If the queue is full, the check
//! continues anyway, so that it soon finds blobs with only one copy left, and comes back to the others later.
//!
//! A change makes the last count outdated, and the next one follows after a long pause. But if copies were missing, it follows as
//! soon as the repairs have ended, because only a count can show that the store is safe again.
//!
//! New settings of redundancy start the count over, and so does a recovery of the catalog. It queues the blobs to convert like repairs.
//!
//! One API server counts, or checks a data server, for all of them (`leases`). It gives that up when holders are silent or much
//! must be repaired. Then each server looks for itself, and they divide the repairs by their claims.

mod agenda;
mod census;
mod conversion;
mod findings;
mod losses;
mod page;
mod verdict;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde_json::Value;

use self::agenda::{Agenda, Room, Scope};
use self::census::Census;
use self::conversion::Progress;
pub(in crate::api_server) use self::losses::Losses;
use self::page::Page;
use self::verdict::Verdict;
use super::context::UpkeepContext;
use super::job::Next;
use super::leases::{Duty, Turn};
use super::report::{CheckReport, CodingReport, CodingTally, Protection};
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use super::throttle::{Priority, least_period};
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::{Instant, earliest};
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request};
use crate::cluster::config::{Timing, UpkeepConfig};
use crate::cluster::membership::Membership;
use crate::object::BlobId;
use crate::redundancy::placement::domains::Domains;

/// If something changed during a count, the next count starts after this many times the duration of the last one.
const TIMES_AS_LONG: u32 = 10;
/// The minimum delay between a change and the next count, because many data servers may come or go at once.
const RECOUNT_AFTER: Duration = Duration::from_secs(2);
/// How many counts may skip the long pause after a data server has come, gone or recovered. Late repairs can outdate the first
/// one. Without a limit, a store with a lost object and steady repairs would count all the time.
const EARLY_COUNTS: u8 = 3;

/// The state of the check.
#[derive(Debug, Clone)]
pub(super) struct CopyCheck {
    step: Step,
    agenda: Agenda,
    /// The running count of all blobs, if any.
    count: Option<Count>,
    /// The last complete count, and when it ended.
    last: Option<(Count, Instant)>,
    /// Data servers that have just expired, and when to count again unless all of them are back.
    silent: Option<(BTreeSet<ServerAddress>, Instant)>,
    page_began: Instant,
    /// When the figures last became outdated.
    changed_at: Instant,
    /// What the leases have said during the present page.
    turns: Vec<(Option<ServerAddress>, Turn)>,
    /// Whether the count starts over after the present page.
    starts_over: bool,
    /// Whether a lost server is among those that were scheduled since all were last checked.
    has_loss: bool,
    /// When a server was last declared lost.
    lost_at: Option<Instant>,
    /// Whether copies were missing, and no current count has found all of them since.
    awaits_confirmation: bool,
    /// How many of the [`EARLY_COUNTS`] are left.
    early_counts: u8,
    conversion: Progress,
}

#[derive(Debug, Clone)]
enum Step {
    Resting { until: Instant },
    Listing(Scope),
    Asking(Scope, Box<Page>),
}

#[derive(Debug, Clone)]
struct Count {
    began: Instant,
    census: Census,
    /// How many repairs had ended when the count began.
    repairs_before: Option<u64>,
    /// Whether something has changed since the count began.
    is_outdated: bool,
    /// Whether that was more than the work of repairs, which leave no blob with fewer copies than it should have.
    may_miss_losses: bool,
}

impl Task for CopyCheck {
    const ID: TaskId = page::TASK;

    fn next_step(&self, state: &UpkeepState) -> Option<Instant> {
        let (Step::Resting { until }, true) = (&self.step, state.check_writes.is_empty()) else { return None };
        if !self.turns.is_empty() || self.starts_over {
            return Some(*until);
        }
        let silent_until = self.silent.as_ref().map(|(_, until)| *until);
        let next_count = earliest(silent_until, self.early_count_at(state));
        earliest(self.agenda.next_at(self.count.is_some(), Room::from_state(state)), next_count)
            .map(|at| at.max(*until))
    }

    /// Requests the next page if it is due.
    fn step(&mut self, context: &mut UpkeepContext<'_>) {
        if context.state.check_writes.is_empty() && self.silent.as_ref().is_some_and(|(_, until)| *until <= context.now)
        {
            self.figures_change(context.now);
        }
        if self.next_step(context.state).is_none_or(|at| at > context.now) {
            return;
        }
        if core::mem::take(&mut self.starts_over) {
            self.release(None, None, context);
            (self.count, self.conversion) = (None, Progress::default());
            self.agenda.start_over(context.now);
        }
        self.take_turns(context);
        let is_early = self.early_count_at(context.state).is_some_and(|at| at <= context.now);
        if is_early {
            self.agenda.all_by(context.now);
        }
        let room = Room::from_state(context.state);
        let Some(scope) = self.agenda.next(context.now, self.count.is_some(), room) else { return };
        if scope == Scope::All(None) && self.count.is_none() {
            self.silent = None;
            self.early_counts -= u8::from(is_early);
            self.count = Some(Count {
                began: context.now,
                census: Census::default(),
                repairs_before: None,
                is_outdated: false,
                may_miss_losses: false,
            });
            let max_age = (context.now - self.changed_at).min(context.state.config.audit_every / 2);
            context.pass_begins(Duty::CopyCheck(None), max_age);
        } else if let Scope::On(server, None) = &scope {
            // API servers hear the same heartbeat at slightly different times.
            context.pass_begins(Duty::CopyCheck(Some(server.clone())), RECOUNT_AFTER);
        }
        self.page_began = context.now;
        let (on, after) = scope.place();
        let limit = context.state.config.page;
        context.ask_catalog(Self::ID, Request::Blob(BlobRequest::List { on, after, limit }));
        self.step = Step::Listing(scope);
    }

    /// The catalog has returned a page.
    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        if context.state.check_writes.remove(&ask) {
            return;
        }
        if let Step::Asking(_, page) = &mut self.step {
            if let Ok(Answer::Blob(BlobAnswer::Listed(listed))) = outcome {
                for deleted in page.take_unlisted(&listed, listed.len() < context.state.config.page) {
                    self.censuses().for_each(|census| census.correct(deleted, None));
                }
            }
            return self.count_when_all_have_answered(context);
        }
        let until =
            if outcome.is_ok() { context.rest_after(self.page_began, Priority::Normal) } else { context.rested(true) };
        let Step::Listing(scope) = core::mem::replace(&mut self.step, Step::Resting { until }) else { return };
        let Ok(Answer::Blob(BlobAnswer::Listed(mut blobs))) = outcome else { return self.agenda.failed(scope) };
        context.state.uploaders.extend(blobs.iter().map(|held| held.record.blob.uploader()));
        let is_last = blobs.len() < context.state.config.page;
        if !is_last && matches!(scope, Scope::All(_) | Scope::On(..)) {
            context.pass_advances(&Duty::CopyCheck(scope.place().0));
        }
        for deleted in self.agenda.turned(&scope, &mut blobs, is_last) {
            self.censuses().for_each(|census| census.correct(deleted, None));
        }
        if !blobs.is_empty() {
            let page = Page::plan(blobs, context);
            self.step = Step::Asking(scope, Box::new(page));
            self.count_when_all_have_answered(context);
        } else if scope.is_all() {
            let findings =
                self.count.as_ref().filter(|count| !count.is_outdated).map(|count| count.census.findings(context));
            self.release(None, findings, context);
            self.counted(context.now, context);
        } else if let Scope::On(server, _) = scope {
            self.release(Some(server), Some(Value::Null), context);
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        let (UpkeepInput::Held { ask, outcome }, Step::Asking(_, page)) = (input, &mut self.step) else { return };
        page.answered(ask, outcome, context);
        self.count_when_all_have_answered(context);
    }

    fn is_in_pass(&self) -> bool {
        self.count.is_some()
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        let count = self.count.as_ref().or(self.last.as_ref().map(|(last, _)| last))?;
        Some(format!("blobs checked: {}", count.census.tally().blobs))
    }
}

impl CopyCheck {
    /// Creates the check. It first runs at this time.
    pub(super) fn new(first_at: Instant) -> Self {
        Self {
            step: Step::Resting { until: first_at },
            agenda: Agenda::new(first_at),
            count: None,
            last: None,
            silent: None,
            page_began: first_at,
            changed_at: Instant::START,
            turns: Vec::new(),
            starts_over: false,
            has_loss: false,
            lost_at: None,
            awaits_confirmation: false,
            early_counts: EARLY_COUNTS,
            conversion: Progress::default(),
        }
    }

    /// Schedules a check of all blobs that the catalog lists on this server.
    pub(super) fn schedule_server(&mut self, server: ServerAddress) {
        self.has_loss = self.has_unchecked_loss();
        self.early_counts = EARLY_COUNTS;
        self.agenda.add_server(server);
    }

    /// The same for a server whose copies are gone for good.
    pub(super) fn schedule_lost_server(&mut self, server: ServerAddress, now: Instant) {
        self.agenda.add_server(server);
        self.has_loss = true;
        self.lost_at = Some(now);
        self.awaits_confirmation = true;
        self.early_counts = EARLY_COUNTS;
    }

    /// When to count without the usual pause, because copies were missing and their repairs have ended.
    fn early_count_at(&self, state: &UpkeepState) -> Option<Instant> {
        let is_outdated = self.count.is_none() && self.last.as_ref().is_some_and(|(last, _)| last.is_outdated);
        let is_wanted = is_outdated && self.awaits_confirmation && self.early_counts > 0;
        (is_wanted && self.has_checked_servers() && !state.queue.has_repairs()).then(|| self.changed_at + RECOUNT_AFTER)
    }

    /// Whether the last count began before a server was declared lost. It then cannot show that the repairs have succeeded.
    pub(super) fn is_count_older_than_loss(&self) -> bool {
        self.last.as_ref().is_some_and(|(last, _)| last.is_outdated && self.lost_at.is_some_and(|at| last.began <= at))
    }

    pub(super) fn has_unchecked_loss(&self) -> bool {
        self.has_loss && !self.has_checked_servers()
    }

    /// Schedules a check of this blob, because a copy may be missing. If `most` blobs are already waiting, the request
    /// is dropped: the next full count meets the blob anyway.
    pub(super) fn look_at_blob(&mut self, blob: BlobId, most: usize) {
        self.agenda.add_blob(blob, most);
    }

    /// Marks the figures as outdated and schedules a new count, because data servers came, went or have lost copies.
    pub(super) fn figures_change(&mut self, now: Instant) {
        self.note_possible_losses();
        self.copies_were_repaired(now);
    }

    fn note_possible_losses(&mut self) {
        let last = self.last.as_mut().map(|(last, _)| last);
        for count in last.into_iter().chain(&mut self.count) {
            count.may_miss_losses = true;
        }
    }

    /// Whether the last count has found all copies, and none can have been lost since. Later repairs do not matter: on a busy
    /// store, they may outdate every count.
    pub(super) fn has_found_all_copies(&self) -> bool {
        self.last.as_ref().is_some_and(|(last, _)| !last.may_miss_losses && last.census.tally().short == 0)
    }

    /// Marks the figures as outdated and schedules a new count, because repairs have made or removed copies.
    pub(super) fn copies_were_repaired(&mut self, now: Instant) {
        self.changed_at = now;
        if self.silent.take().is_some() {
            self.note_possible_losses();
        }
        if let Some(count) = &mut self.count {
            count.is_outdated = true;
        }
        if let Some((last, at)) = &mut self.last {
            last.is_outdated = true;
            self.agenda.all_by((now + RECOUNT_AFTER).max(*at + (*at - last.began) * TIMES_AS_LONG));
        }
    }

    /// What was counted says nothing any more: the settings of redundancy have changed, or the catalog was recovered.
    pub(super) fn start_over(&mut self, now: Instant) {
        self.starts_over = true;
        self.figures_change(now);
    }

    /// A sweep has met shards of another code. Blobs that seem to be lost may be stored in it.
    pub(super) fn code_was_found(&mut self, now: Instant) {
        let misses_blobs = self.censuses().any(|census| census.tally().without_copy > 0);
        if misses_blobs || matches!(&self.step, Step::Asking(_, page) if page.is_searching()) {
            self.figures_change(now);
        }
    }

    /// This member is healthy. If the last count had to do without it, a new one follows.
    pub(super) fn works(&mut self, server: &ServerAddress, now: Instant) {
        if self.count.is_none() && self.last.as_mut().is_some_and(|(last, _)| last.census.unheard.remove(server)) {
            self.early_counts = EARLY_COUNTS;
            self.figures_change(now);
        }
    }

    /// A member has not worked since this time. A new count follows, unless one has begun since.
    pub(super) fn has_failed(&mut self, since: Instant, now: Instant) {
        let latest = self.count.as_ref().or(self.last.as_ref().map(|(last, _)| last));
        if latest.is_some_and(|count| count.began <= since && !count.may_miss_losses) {
            self.figures_change(now);
        }
    }

    /// The repair of this blob has ended. If it was counted with too few copies, that may be wrong by now.
    pub(super) fn repair_has_ended(&mut self, blob: BlobId, next: Next, now: Instant, config: &UpkeepConfig) {
        // A repair may also end because it has to wait. Then it has changed nothing.
        let has_changed = self.last.as_ref().is_none_or(|(last, _)| last.is_outdated);
        let is_counted = self.count.as_ref().is_some_and(|count| Some(blob) <= count.census.reached);
        self.conversion.has_ended(blob, next == Next::Nothing && has_changed, is_counted);
        // A repair that has failed must not start again so soon.
        if next == Next::TryAgain {
            return self.agenda.add_blob_at(now + config.repair_after, blob, config.max_waiting);
        }
        if self.censuses().map(|census| census.takes_second_look(blob)).fold(false, |any, takes| any | takes) {
            self.agenda.add_blob_at(now + RECOUNT_AFTER, blob, config.max_waiting);
        }
        if next == Next::SeeWhetherOthersDid {
            self.agenda.add_blob_at(now + config.claim_lasts, blob, config.max_waiting);
        }
    }

    /// A client has replaced or removed the version with this blob. If it lacked copies, that no longer counts.
    pub(super) fn blob_is_garbage(&mut self, blob: BlobId) {
        self.censuses().for_each(|census| census.correct(blob, None));
    }

    /// The figures of the last count and of the running one.
    fn censuses(&mut self) -> impl Iterator<Item = &mut Census> {
        let last = self.last.as_mut().map(|(last, _)| last);
        last.into_iter().chain(&mut self.count).map(|count| &mut count.census)
    }

    /// A data server has expired. Perhaps only a heartbeat was lost, so the next count waits `until` then.
    pub(super) fn misses(&mut self, server: ServerAddress, now: Instant, until: Instant) {
        if self.count.is_some() {
            return self.figures_change(now);
        }
        self.silent.get_or_insert((BTreeSet::new(), until)).0.insert(server);
    }

    /// A data server is back. Returns whether no count has [missed](Self::misses) it.
    pub(super) fn is_back_in_time(&mut self, server: &ServerAddress) -> bool {
        let was_silent = self.silent.as_mut().is_some_and(|(servers, _)| servers.remove(server));
        self.silent.take_if(|(servers, _)| servers.is_empty());
        was_silent
    }

    /// The result of the last full count.
    pub(super) fn last(&self) -> Option<CheckReport> {
        let (Count { began, census, is_outdated, .. }, at) = self.last.as_ref()?;
        Some(CheckReport { at: *at, took: *at - *began, tally: census.tally(), is_outdated: *is_outdated })
    }

    /// What was lost since the last full count began.
    pub(super) fn losses(&self, now: Instant, membership: &Membership, timing: &Timing, state: &UpkeepState) -> Losses {
        let Some((last, _)) = &self.last else { return Losses::default() };
        Losses::since(last.began, &last.census, now, membership, timing, state)
    }

    /// The result of the last full count, less these losses.
    pub(super) fn protection(&self, losses: &Losses, has_repairs: bool) -> Option<Protection> {
        let (last, _) = self.last.as_ref()?;
        let census = last.census.after(losses.affected_blobs());
        let tally = census.tally();
        // Repairs that the count does not explain are for copies that went missing later, or for newer blobs.
        let is_worst_case = !losses.is_empty() || (has_repairs && tally.short == 0);
        Some(Protection { tally, coding: census.coding(), is_worst_case })
    }

    pub(super) fn coding(&self) -> CodingReport {
        let tally = self.last.as_ref().map(|(last, _)| last.census.coding());
        CodingReport { tally, conversion: self.conversion.report().filter(|_| !self.starts_over) }
    }

    /// Whether a count has met blobs that are coded, or lack the room for that. Any new server may help them.
    pub(super) fn has_met_codes(&mut self) -> bool {
        self.censuses().any(|census| census.coding() != CodingTally::default())
    }

    /// Since when nothing has changed; `None` until the copies are counted.
    pub(super) fn calm_since(&self) -> Option<Instant> {
        self.last.as_ref().map(|_| self.changed_at)
    }

    /// See [`Census::least_spread`]. `None` before the first count has ended.
    pub(super) fn least_spread(&self, now: Instant, membership: &Membership) -> Option<Option<Domains>> {
        self.last.as_ref().map(|(last, _)| last.census.least_spread(now, membership))
    }

    /// Whether blobs that are not in the repair queue may need a repair.
    pub(super) fn may_find_more(&self) -> bool {
        !self.has_checked_servers() || self.agenda.has_conversions()
    }

    /// About how many of the blobs that the last count has found still need a repair, and their bytes. `ended` is the
    /// number of all repairs so far. `None` if the queue has all of these blobs.
    pub(super) fn left_to_repair(&self, ended: u64) -> Option<(u64, u64)> {
        let (Count { census, repairs_before, .. }, _) = self.last.as_ref().filter(|_| self.may_find_more())?;
        let left = census.to_repair.checked_sub(ended - (*repairs_before)?)?;
        Some((left, census.bytes_to_repair.checked_div(census.to_repair)?.saturating_mul(left)))
    }

    /// How many blobs the running full count has checked.
    pub(super) fn checked_blobs(&self) -> Option<u64> {
        self.count.as_ref().map(|count| count.census.tally().blobs)
    }

    /// Whether the blobs of all scheduled servers were checked. Checks of single blobs do not count: they may never end.
    pub(super) fn has_checked_servers(&self) -> bool {
        let is_at_server = match &self.step {
            Step::Resting { .. } => false,
            Step::Listing(scope) | Step::Asking(scope, _) => matches!(scope, Scope::On(..) | Scope::LeftOut(..)),
        };
        // The first count takes the place of these checks.
        self.last.is_some() && !is_at_server && !self.agenda.has_servers()
    }

    pub(super) const fn is_working(&self) -> bool {
        !matches!(self.step, Step::Resting { .. })
    }

    /// The lease on the check of this server, or on the full count, says what to do. That is done between two pages.
    pub(super) fn turn(&mut self, on: Option<ServerAddress>, turn: Turn) {
        self.turns.push((on, turn));
    }

    fn take_turns(&mut self, context: &mut UpkeepContext<'_>) {
        for (on, turn) in core::mem::take(&mut self.turns) {
            self.agenda.suspend(on.clone(), matches!(turn, Turn::Wait));
            let Turn::Adopt { findings, at, took } = turn else { continue };
            if let Some(server) = on {
                self.agenda.end_check(&server);
            } else if let Some(count) = &mut self.count
                && let Some(census) = Census::adopt(&findings, context)
            {
                // The other server may die before it has repaired them.
                census.suspects.iter().for_each(|blob| self.agenda.add_blob(*blob, context.state.config.max_waiting));
                (count.census, count.began) = (census, Instant::START + (at - Instant::START).saturating_sub(took));
                self.counted(at, context);
            }
        }
    }

    /// Ends the lease on a check, so that nothing waits for it any more.
    fn release(&mut self, on: Option<ServerAddress>, findings: Option<Value>, context: &mut UpkeepContext<'_>) {
        self.turns.retain(|(other, _)| *other != on);
        self.agenda.suspend(on.clone(), false);
        context.pass_ends(&Duty::CopyCheck(on), findings);
    }

    fn count_when_all_have_answered(&mut self, context: &mut UpkeepContext<'_>) {
        let Step::Asking(scope, page) = &mut self.step else { return };
        let is_for_retries = matches!(scope, Scope::Blobs(_));
        if !page.all_have_answered(context) {
            return;
        }
        if let Some(after) = page.take_first_denied().map(BlobId::before) {
            context.ask_catalog(
                Self::ID,
                Request::Blob(BlobRequest::List { on: None, after, limit: context.state.config.page }),
            );
            return;
        }
        // Repairs must not run out of work.
        let is_awaited =
            context.state.queue.has_repairs() && context.state.queue.has_room_for_repairs(&context.state.config);
        let priority = match (is_awaited, is_for_retries) {
            (true, false) => Priority::High,
            (false, false) => Priority::Normal,
            (_, true) => Priority::Low,
        };
        let until = context.rest_after(self.page_began, priority);
        let Step::Asking(scope, page) = core::mem::replace(&mut self.step, Step::Resting { until }) else { return };
        let verdicts = page.verdicts(context);
        for Verdict { blob, seen, .. } in &verdicts {
            self.censuses().for_each(|census| census.correct(*blob, Some(*seen)));
        }
        // A drain that stands still changes no copy, but the figures must show why.
        let lacks_room = verdicts.iter().any(|verdict| verdict.seen.lacks_room);
        if lacks_room && !scope.is_all() && self.censuses().all(|census| census.coding().lack_room == 0) {
            self.figures_change(context.now);
        }
        let mut can_be_shared = !lacks_room && verdicts.iter().all(|verdict| verdict.job.is_none());
        if let Some(Count { census, repairs_before, .. }) = self.count.as_mut().filter(|_| scope.is_all()) {
            repairs_before.get_or_insert(context.state.queue.ended);
            verdicts.iter().for_each(|verdict| census.count(verdict));
            page.note_servers(census, context);
            can_be_shared = census.can_be_shared();
        }
        if matches!(scope, Scope::All(_) | Scope::On(..)) && !(can_be_shared && page.is_conclusive()) {
            self.release(scope.place().0, None, context);
        }
        if scope.is_all() {
            let blobs = self.censuses().map(|census| census.tally().blobs).max().unwrap_or(0);
            context.tell(News::Tombstones(page.tombstones(), blobs));
        }
        self.queue(&scope, verdicts, context);
    }

    fn queue(&mut self, scope: &Scope, verdicts: Vec<Verdict>, context: &mut UpkeepContext<'_>) {
        let config = &context.state.config;
        for Verdict { blob, bytes_to_convert, job, .. } in verdicts {
            let Some(job) = job else { continue };
            match (job.is_conversion(), context.state.queue.add(job, config)) {
                (true, true) => bytes_to_convert.into_iter().for_each(|bytes| self.conversion.is_queued(blob, bytes)),
                (true, false) => self.agenda.leave_out_conversion(scope, blob),
                (false, true) => {}
                (false, false) => {
                    self.agenda.leave_out(scope, blob, context.now + config.claim_lasts, config.max_waiting)
                }
            }
        }
    }

    /// All blobs were checked by this time.
    fn counted(&mut self, at: Instant, context: &UpkeepContext<'_>) {
        let Some(count) = self.count.take() else { return };
        let is_outdated = count.is_outdated;
        self.awaits_confirmation = count.census.tally().short > 0 || (is_outdated && self.awaits_confirmation);
        self.agenda.all_by(at + context.state.config.audit_every.max(least_period(count.census.tally().blobs)));
        let unfinished = count.census.to_convert.blobs.saturating_add(count.census.coding().lack_room);
        self.conversion.counted(count.census.to_convert, count.census.blocked);
        if let Some(stands_since) = self.conversion.stands_since(at, unfinished) {
            // No event tells of the work of other API servers, or of new room. Without progress, each pause is twice as long.
            let pause = RECOUNT_AFTER.max((at - count.began) * TIMES_AS_LONG).max(at - stands_since);
            self.agenda.all_by(at + pause);
            self.changed_at = self.changed_at.max(at);
        }
        self.last = Some((count, at));
        if is_outdated {
            // This schedules the next count. The cause of the change is already recorded.
            self.copies_were_repaired(context.now);
        }
    }
}
