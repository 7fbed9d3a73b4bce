//! Moves copies and shards from full disks to empty ones.
//!
//! One API server at a time does this, by a lease. It pages through the blobs in the catalog, and a [`Balance`] chooses the
//! moves. Each is a repair that makes the new copy first, and retires the old one only when all others are confirmed. Repairs
//! of missing copies come first.
//!
//! | state     | event                                                                           | next                       |
//! |-----------|---------------------------------------------------------------------------------|----------------------------|
//! | watching  | the disks are uneven, there is no pause, and the lease is granted               | choosing                   |
//! | choosing  | the disks will be level or halfway there, or the blobs are at their end         | finishing                  |
//! | choosing  | a pause, the lease is lost, or servers come or go: waiting moves are dropped    | finishing                  |
//! | choosing  | [`ROUND`] has passed: waiting moves are dropped                                 | finishing                  |
//! | finishing | the same, a pause, a lost lease or a new disk: waiting moves are dropped        | finishing                  |
//! | finishing | the last move has ended                                                         | settling; watching if none |
//! | settling  | [`SETTLING`] has passed, or there is a new disk, which writes may need          | watching                   |
//!
//! Heartbeats tell of new copies late, and those of other API servers show nowhere else. So a round that begins while repairs
//! may fill a disk goes only half of the way. The next one measures what is really left.
//!
//! If a pass over all blobs moves next to nothing, the next one has the other [`Aim`]. If that does no better, the disks are as
//! even as they can be. Then nothing is tried until they change, or until the next copy check is due. A round whose space
//! does not come back, as under snapshots, is followed by a longer rest of this kind.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::time::Duration;

use super::context::UpkeepContext;
use super::job::RepairJob;
use super::queue::RepairQueue;
use super::repair::movable;
use super::report::{Rebalancing, RebalancingState};
use super::state::{CatalogTrust, UpkeepState};
use super::task::{CatalogOutcome, Task};
use super::throttle::Priority;
use crate::api_server::pending::TaskId;
use crate::api_server::readiness::Sharing;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::HeldBlob;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, TaskAnswer, TaskRequest};
use crate::catalog::upkeep::MoveProgress;
use crate::object::BlobId;
use crate::redundancy::placement::balance::{Aim, Balance};

/// How often the disks are compared, the pause is read and the lease is renewed.
const POLL_EVERY: Duration = Duration::from_secs(5);
const LEASE_LASTS: Duration = Duration::from_secs(15);
/// How long moves are chosen by one measurement. Clients write and delete meanwhile.
const ROUND: Duration = Duration::from_secs(900);
/// The space of a removed copy is free within a minute. Then it must be measured, and told in a heartbeat.
const SETTLING: Duration = Duration::from_secs(75);
/// A heartbeat tells what was measured after the one before it, and stays the latest for another period.
const PERIODS_TO_SHOW: u32 = 3;
/// For how many periods of the copy check nothing moves after a round that has freed no space.
const CHECKS_TO_AWAIT_SPACE: u32 = 4;

#[derive(Debug, Clone)]
pub(super) struct Rebalance {
    step: Step,
    pass: Pass,
    /// How many servers there were when the last round began.
    servers: usize,
    /// When the moves of that round are dropped, unless they have begun.
    round_until: Instant,
    /// The disks and `own_bytes` when the last round began.
    before_round: Option<(Balance, u64)>,
    /// `None` while the catalog is asked.
    poll_at: Option<Instant>,
    poll: Option<OperationId>,
    /// Whether the answer that is on its way may be from before a pause, or before its end.
    is_poll_outdated: bool,
    is_listing: bool,
    is_paused: bool,
    /// The disks at the last poll.
    measured: Option<Balance>,
    /// The disks when nothing could be moved, and when to try again anyway.
    stuck: Option<(Balance, Instant)>,
    /// What the holder of the lease has last reported.
    progress: Option<MoveProgress>,
    /// Since the disks were found uneven, also by earlier holders.
    moved_bytes: u64,
    /// By this server since its start.
    own_bytes: u64,
}

#[derive(Debug, Clone)]
enum Step {
    Watching,
    /// `page_at` is when the next page is due, or when the present one was asked for.
    Choosing {
        balance: Balance,
        page_at: Instant,
        /// The round ends early when no more than this is left to move.
        halfway_bytes: Option<u64>,
    },
    Finishing {
        left_bytes: u64,
        is_pass_over: bool,
    },
    Settling {
        left_bytes: u64,
        until: Instant,
    },
}

/// A pass over all blobs. It may take several rounds.
#[derive(Debug, Clone, Copy)]
struct Pass {
    aim: Aim,
    after: Option<BlobId>,
    chosen_copies: u64,
    chosen_bytes: u64,
    has_moved: bool,
}

impl Pass {
    const fn new(aim: Aim) -> Self {
        Self { aim, after: None, chosen_copies: 0, chosen_bytes: 0, has_moved: false }
    }
}

impl Task for Rebalance {
    const ID: TaskId = TaskId("rebalancing");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        self.poll_at
    }

    /// Asks for the next page, if it is due.
    fn step(&mut self, context: &mut UpkeepContext<'_>) {
        let limit = context.state.config.page;
        if self.next_step(context.state).is_some_and(|at| at <= context.now)
            && let Step::Choosing { page_at, .. } = &mut self.step
        {
            (*page_at, self.is_listing) = (context.now, true);
            context.ask_catalog(Self::ID, Request::Blob(BlobRequest::List { on: None, after: self.pass.after, limit }));
        }
    }

    /// Compares the disks and asks the catalog, if it is time.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.poll_at.take_if(|at| *at <= context.now).is_none() {
            return;
        }
        let (measured, is_catalog_current) = (measure(context), context.state.trust == CatalogTrust::Full);
        let is_outdated =
            if let Step::Choosing { balance, .. } = &mut self.step { !balance.update(&measured) } else { false };
        let is_round_over = self.round_until <= context.now || measured.servers().len() > self.servers;
        if is_outdated || is_round_over || !is_catalog_current {
            self.interrupt(&mut context.state.queue);
        }
        self.advance(&measured, context);
        self.stuck.take_if(|(then, until)| *until <= context.now || !then.resembles(&measured));
        if measured.servers().len() <= context.fewest_holders() {
            self.stuck = Some((measured.clone(), context.now));
        }
        let left_bytes = match &self.step {
            Step::Watching => {
                let may_begin = is_catalog_current
                    && !self.is_paused
                    && self.stuck.is_none()
                    && context.state.queue.waiting_repairs() == 0;
                (may_begin && measured.is_uneven()).then(|| measured.excess_bytes())
            }
            Step::Choosing { balance, .. } => Some(balance.excess_bytes()),
            Step::Finishing { left_bytes, .. } | Step::Settling { left_bytes, .. } => Some(*left_bytes),
        };
        let left_bytes = left_bytes.map(|bytes| bytes.saturating_add(context.state.queue.bytes_to_move()));
        let progress = left_bytes.map(|left_bytes| MoveProgress { moved_bytes: self.moved_bytes, left_bytes });
        self.measured = Some(measured);
        let request =
            Request::Task(TaskRequest::Rebalance { by: context.ids.incarnation(), lasting: LEASE_LASTS, progress });
        self.poll = Some(context.ask_catalog(Self::ID, request));
    }

    /// When to ask for the next page.
    fn next_step(&self, state: &UpkeepState) -> Option<Instant> {
        let Step::Choosing { page_at, .. } = self.step else { return None };
        (!self.is_listing && state.queue.waiting_moves() < state.config.page).then_some(page_at)
    }

    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        if self.poll == Some(ask) { self.polled(&outcome, context) } else { self.listed(outcome, context) }
    }

    fn is_in_pass(&self) -> bool {
        !matches!(self.step, Step::Watching)
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        let state = self.report()?.state.as_str();
        Some(if matches!(self.step, Step::Settling { .. }) { "waiting for space to be freed" } else { state }.into())
    }
}

impl Rebalance {
    pub(super) const fn new(first_at: Instant) -> Self {
        Self {
            step: Step::Watching,
            pass: Pass::new(Aim::Mean),
            servers: 0,
            round_until: first_at,
            before_round: None,
            poll_at: Some(first_at),
            poll: None,
            is_poll_outdated: false,
            is_listing: false,
            is_paused: false,
            measured: None,
            stuck: None,
            progress: None,
            moved_bytes: 0,
            own_bytes: 0,
        }
    }

    /// `None` until the disks were compared.
    pub(super) fn report(&self) -> Option<Rebalancing> {
        let measured = self.measured.as_ref()?;
        let state = match self.progress {
            _ if self.is_paused => RebalancingState::Paused,
            _ if !measured.is_uneven() && self.progress.is_none_or(|progress| progress.left_bytes == 0) => {
                RebalancingState::Even
            }
            Some(_) => RebalancingState::Moving,
            None if self.stuck.is_some() => RebalancingState::Limited,
            None => RebalancingState::Waiting,
        };
        let progress =
            self.progress.unwrap_or(MoveProgress { moved_bytes: self.moved_bytes, left_bytes: to_move(measured) });
        let (emptiest_percent, fullest_percent) = measured.percents();
        Some(Rebalancing { state, emptiest_percent, fullest_percent, progress, own_moved_bytes: self.own_bytes })
    }

    pub(super) const fn is_working(&self) -> bool {
        self.is_listing
    }

    /// A copy has moved.
    pub(super) const fn moved(&mut self, bytes: u64) {
        self.pass.has_moved = true;
        self.moved_bytes = self.moved_bytes.saturating_add(bytes);
        self.own_bytes += bytes;
    }

    /// Leaves the states that only wait.
    fn advance(&mut self, measured: &Balance, context: &UpkeepContext<'_>) {
        match self.step {
            Step::Finishing { left_bytes, is_pass_over } if !context.state.queue.has_moves() && !self.is_listing => {
                let (Pass { aim, chosen_copies, chosen_bytes, has_moved, .. }, config) =
                    (self.pass, &context.state.config);
                self.step = if has_moved {
                    Step::Settling { left_bytes, until: context.now + SETTLING }
                } else {
                    Step::Watching
                };
                if !is_pass_over {
                    return;
                }
                // While clients write, each pass finds a few new blobs to move.
                let is_futile = !has_moved || measured.is_negligible(chosen_copies, chosen_bytes);
                self.pass = Pass::new(if aim == Aim::Mean && is_futile { Aim::Pairs } else { Aim::Mean });
                if aim == Aim::Pairs && is_futile {
                    // Moves that have failed may work later.
                    let pause = if chosen_copies > 0 && !has_moved { config.repair_after } else { config.audit_every };
                    self.stuck = Some((measured.clone(), context.now + pause));
                }
            }
            Step::Settling { .. } | Step::Watching if measured.servers().len() > self.servers => {
                (self.step, self.pass, self.servers) = (Step::Watching, Pass::new(Aim::Mean), measured.servers().len());
            }
            Step::Settling { until, .. } if until <= context.now => {
                self.step = Step::Watching;
                if let Some((before, own_bytes)) = self.before_round.take()
                    && measured.has_freed_nothing(&before, self.own_bytes - own_bytes)
                {
                    let pause = context.state.config.audit_every.saturating_mul(CHECKS_TO_AWAIT_SPACE);
                    self.stuck = Some((measured.clone(), context.now + pause));
                }
            }
            Step::Watching if !measured.is_uneven() => (self.pass, self.moved_bytes) = (Pass::new(Aim::Mean), 0),
            Step::Watching | Step::Choosing { .. } | Step::Finishing { .. } | Step::Settling { .. } => {}
        }
    }

    /// An operator has begun or ended a pause through this server. The catalog is asked at once what follows from that.
    pub(super) fn paused(&mut self, is_paused: bool, context: &mut UpkeepContext<'_>) {
        self.is_paused = is_paused;
        if is_paused {
            self.interrupt(&mut context.state.queue);
        }
        match &mut self.poll_at {
            // The first poll waits until all data servers are known.
            Some(_) if self.measured.is_none() => {}
            Some(at) => *at = context.now,
            None => self.is_poll_outdated = true,
        }
    }

    /// The catalog has told who has the lease, and whether there is a pause.
    fn polled(&mut self, outcome: &CatalogOutcome, context: &mut UpkeepContext<'_>) {
        if core::mem::take(&mut self.is_poll_outdated) {
            self.poll_at = Some(context.now);
            return;
        }
        self.poll_at = Some(context.now + POLL_EVERY);
        let Ok(Answer::Task(TaskAnswer::Rebalancing { is_paused, holder })) = *outcome else {
            return self.interrupt(&mut context.state.queue);
        };
        if self.is_paused && !is_paused {
            // This poll has not asked for the lease.
            self.poll_at = Some(context.now);
        }
        (self.is_paused, self.progress) = (is_paused, holder.map(|(_, progress)| progress));
        self.moved_bytes = self.moved_bytes.max(self.progress.unwrap_or_default().moved_bytes);
        if is_paused || holder.is_none_or(|(holder, _)| holder != context.ids.incarnation()) {
            self.interrupt(&mut context.state.queue);
        } else if matches!(self.step, Step::Watching) {
            let balance = measure(context);
            self.servers = balance.servers().len();
            self.before_round = Some((balance.clone(), self.own_bytes));
            self.round_until = context.now + ROUND;
            let lag = context.config.timing.heartbeat_period() * PERIODS_TO_SHOW;
            let is_certain = context.state.queue.is_idle()
                && context.state.calm_since.is_some_and(|since| context.now - since >= lag);
            let halfway_bytes = (!is_certain).then(|| balance.excess_bytes() / 2);
            self.step = Step::Choosing { balance, page_at: context.now, halfway_bytes };
        }
    }

    /// The catalog has returned a page.
    fn listed(&mut self, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        self.is_listing = false;
        let Step::Choosing { balance, page_at, halfway_bytes } = &mut self.step else { return };
        let Ok(Answer::Blob(BlobAnswer::Listed(page))) = outcome else {
            *page_at = context.rested(true);
            return;
        };
        let mut is_halfway = false;
        for held in &page {
            self.pass.after = Some(held.record.blob);
            let Some(job) = choose(balance, self.pass.aim, held, context) else { continue };
            self.pass.chosen_copies += 1;
            self.pass.chosen_bytes = self.pass.chosen_bytes.saturating_add(job.size_bytes);
            context.state.queue.add_move(job);
            is_halfway = halfway_bytes.is_some_and(|bytes| balance.excess_bytes() <= bytes);
            if is_halfway {
                break;
            }
        }
        *page_at = context
            .rest_after(*page_at, if context.state.queue.has_moves() { Priority::High } else { Priority::Normal });
        let is_pass_over = page.is_empty() || balance.is_level();
        if is_pass_over || is_halfway {
            self.step = Step::Finishing { left_bytes: to_move(balance), is_pass_over };
        }
    }

    fn interrupt(&mut self, queue: &mut RepairQueue) {
        let chosen_bytes = queue.bytes_to_move();
        queue.drop_waiting_moves();
        if let Step::Choosing { balance, .. } = &self.step {
            self.step = Step::Finishing { left_bytes: balance.excess_bytes(), is_pass_over: false };
        }
        if let Step::Finishing { left_bytes, .. } = &mut self.step {
            *left_bytes = left_bytes.saturating_add(chosen_bytes - queue.bytes_to_move());
        }
    }
}

fn to_move(balance: &Balance) -> u64 {
    if balance.is_uneven() { balance.excess_bytes() } else { 0 }
}

/// The disks that work and stay. Dead bytes count as free: compaction gives them back when they are needed.
fn measure(context: &UpkeepContext<'_>) -> Balance {
    let mut dead_bytes = BTreeMap::<_, u64>::new();
    for (server, member) in context.servers() {
        let sum = dead_bytes.entry(Sharing::for_member(server, member)).or_default();
        *sum = sum.saturating_add(member.dead_bytes());
    }
    Balance::measure(context.servers().filter_map(|(server, member)| {
        let counts = context.is_asked(server) && !member.is_draining() && member.health().sick_by_own_word().is_none();
        let (sharing, mut space) = (Sharing::for_member(server, member), member.details().filter(|_| counts)?.space);
        space.free_bytes = space.free_bytes.saturating_add(dead_bytes[&sharing]);
        Some((server, sharing, space))
    }))
}

/// Chooses a move for this blob. One with too few or too many copies or shards is left to the copy check.
fn choose(balance: &mut Balance, aim: Aim, held: &HeldBlob, context: &UpkeepContext<'_>) -> Option<RepairJob> {
    let blob = movable(held, context)?;
    let chosen = balance.choose(aim, &blob.servers, blob.bytes, |from, to| blob.allows(from, to, context))?;
    Some(blob.job(held, chosen))
}
