//! Runs the jobs of the [`queue`](super::queue) in batches, a few at a time.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::batch::{Answer, Batch};
use super::context::UpkeepContext;
use super::job::{Ended, Kind, REPAIRS};
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use super::throttle::Priority;
use super::yielding::Yielding;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::base::time::{Instant, earliest};
use crate::cluster::config::UpkeepConfig;

/// About how many of the latest batches say how long a repair takes.
const AVERAGE_OF: u32 = 64;
/// If a batch of this size fails as a whole, there may be millions more that cannot be repaired, so the next one waits.
const FUTILE_SIZE: usize = 50;
const FUTILE_PAUSE: Duration = Duration::from_millis(500);
/// Moves and conversions begin this long before there is bandwidth for them, to claim their blobs and ask the holders.
const UNHURRIED_LEAD: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub(super) struct Repairs {
    batches: Vec<Batch>,
    yielding: Yielding,
    /// No batch begins before this time.
    resting_until: Instant,
    /// Until when the running moves and conversions need the bandwidth. The pace learns that only when they copy.
    unhurried_until: Instant,
    /// How many batches of repairs and conversions have ended.
    batches_ended: u32,
    /// How long a batch takes for each of its blobs: a moving average.
    usual: Option<Duration>,
}

impl Task for Repairs {
    const ID: TaskId = REPAIRS;

    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        let of_batches = self.batches.iter().filter_map(|batch| batch.next_deadline(state.pace.free_at())).min();
        earliest(of_batches, self.yielding.next_deadline())
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        let changed = |state: &UpkeepState| (state.counters.copies_made, state.counters.copies_retired);
        let (before, ended) = (changed(context.state), self.advance(context));
        let has_changed_copies = changed(context.state) != before;
        ended.iter().for_each(|ended| context.state.queue.end(ended.blob));
        self.yielding.wake(context);
        context.tell(News::Repaired { ended, has_changed_copies });
    }

    /// When the next batch may begin. Moves and conversions leave one slot free, if there are several, so that a repair
    /// need not wait for large ones.
    fn next_step(&self, state: &UpkeepState) -> Option<Instant> {
        let (queue, most) = (&state.queue, state.config.max_repairs);
        if queue.waiting_repairs() > 0 {
            return (self.batches.len() < most).then(|| self.resting_until.max(self.yielding.free_at(state)));
        }
        if queue.waiting_moves() + queue.waiting() == 0
            || queue.has_repairs()
            || self.batches.len() >= (most - 1).max(1)
        {
            return None;
        }
        let free_after = self.unhurried_until.max(state.pace.free_at()) - Instant::START;
        Some(self.resting_until.max(Instant::START + free_after.saturating_sub(UNHURRIED_LEAD)))
    }

    fn step(&mut self, context: &mut UpkeepContext<'_>) {
        while self.next_step(context.state).is_some_and(|at| at <= context.now) {
            let (kind, jobs) = context.state.queue.begin(context.now, &context.state.config);
            let pace = context.state.pace;
            if kind != Kind::Repairs {
                let time = pace.time_for(jobs.iter().map(|job| job.size_bytes).sum());
                self.unhurried_until = self.unhurried_until.max(pace.free_at()).max(context.now) + time;
            } else if self.batches.iter().all(|batch| batch.kind != Kind::Repairs) {
                self.yielding.burst_begins(context.now, context.state);
            }
            self.batches.push(Batch::begin(kind, jobs, context));
        }
    }

    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        self.yielding.catalog_answered(ask, &outcome, context);
        self.answer(context.now, ask, Answer::Catalogued(outcome));
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        let (id, answer) = match input {
            UpkeepInput::Held { ask, outcome } => (ask, Answer::Held(outcome)),
            UpkeepInput::Copied { copy, outcome } => (copy, Answer::Copied([outcome].into())),
            UpkeepInput::CopiedMany { copy, outcomes } => (copy, Answer::Copied(outcomes)),
            UpkeepInput::Recoded { recode, outcome } => (recode, Answer::Recoded(*outcome)),
            UpkeepInput::Verified { verify, outcome } => (verify, Answer::Verified(outcome)),
            UpkeepInput::RemovedMany { removal, outcomes } => (removal, Answer::Removed(outcomes)),
            UpkeepInput::Transferred { transfer, bytes } => {
                return self.batches.iter_mut().for_each(|batch| batch.transferred(transfer, bytes));
            }
            UpkeepInput::Listed { .. }
            | UpkeepInput::ListedVersions { .. }
            | UpkeepInput::Commits { .. }
            | UpkeepInput::Answered { .. }
            | UpkeepInput::UploadRead { .. } => unreachable!("a completion matches its effect"),
        };
        self.answer(context.now, id, answer);
    }

    fn is_in_pass(&self) -> bool {
        !self.batches.is_empty()
    }

    fn progress(&self, UpkeepState { queue, counters, .. }: &UpkeepState) -> Option<String> {
        let queued = queue.under_way() + queue.waiting();
        Some(format!("queued: {queued}, copied or moved: {}, failed: {}", counters.copies_made, counters.copies_failed))
    }
}

impl Repairs {
    /// How long this many repairs take, judged by the latest ones. `None` until one has ended, and while another server
    /// does most of them.
    pub(super) fn time_for(&self, blobs: u64, config: &UpkeepConfig) -> Option<Duration> {
        let rounds = blobs.div_ceil(config.max_repairs as u64);
        let usual = self.usual.filter(|_| !self.yielding.is_deferring())?;
        Some(usual.saturating_mul(u32::try_from(rounds).unwrap_or(u32::MAX)))
    }

    /// Whether a repair gives up a copy if the answer to this request confirms another.
    pub(super) fn requires_labels(&self, id: OperationId) -> bool {
        self.batches.iter().any(|batch| batch.requires_labels(id))
    }

    /// Hands an answer to its batch, whose deadline then says when it goes on.
    fn answer(&mut self, now: Instant, id: OperationId, answer: Answer) {
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.awaits(id)) {
            batch.answered(now, id, answer);
        }
    }

    /// Lets the batches go on that are due, repairs first. Returns the repairs that have ended.
    fn advance(&mut self, context: &mut UpkeepContext<'_>) -> Vec<Ended> {
        let (now, mut ended) = (context.now, Vec::new());
        let is_due = |batch: &Batch, free_at| batch.next_deadline(free_at).is_some_and(|at| at <= now);
        while let Some(batch) = self
            .batches
            .iter_mut()
            .filter(|batch| is_due(batch, context.state.pace.free_at()))
            .min_by_key(|batch| batch.kind != Kind::Repairs)
        {
            batch.wake(&mut ended, context);
        }
        for batch in self.batches.extract_if(.., |batch| batch.repairs.is_empty()) {
            let own_rest_until = if batch.is_paced {
                now + context.state.throttle.step_ends(now, now - batch.began, Priority::High)
            } else {
                context.state.throttle.burst_step_ends(now, now - batch.began);
                self.yielding.batch_ends(now, batch.failed == batch.size, context.state)
            };
            let rested_at = own_rest_until.max(context.state.throttle.free_at());
            if batch.failed >= batch.size.max(FUTILE_SIZE) {
                self.resting_until = now + FUTILE_PAUSE;
            }
            match batch.kind {
                Kind::Repairs if batch.failed < batch.size => context.state.queue.batch_succeeded(now),
                Kind::Repairs => context.state.queue.batch_failed(batch.began, now),
                Kind::Conversions | Kind::Moves => {}
            }
            if batch.kind != Kind::Moves {
                let with_rest = if self.yielding.is_deferring() { now } else { rested_at } - batch.began;
                let took = with_rest / u32::try_from(batch.size).unwrap_or(u32::MAX);
                context.state.queue.ended += batch.size as u64;
                self.batches_ended = self.batches_ended.saturating_add(1);
                // The plain average at first, so that the very first batch does not count for too much.
                let of = self.batches_ended.min(AVERAGE_OF);
                self.usual = Some(self.usual.map_or(took, |usual| usual - usual / of + took / of));
            }
        }
        if self.batches.is_empty() {
            self.unhurried_until = Instant::START;
        }
        ended
    }
}
