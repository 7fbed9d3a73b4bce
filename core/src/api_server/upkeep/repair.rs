//! Repairs one blob. The repair claims the blob in the catalog, asks its holders, and then makes or removes copies
//! until the blob has the copies that it should have.
//!
//! | state     | event                             | next                           |
//! |-----------|-----------------------------------|--------------------------------|
//! | claiming  | the claim is granted              | asking                         |
//! | claiming  | the claim is refused              | over                           |
//! | asking    | all servers have answered         | noting                         |
//! | noting    | the catalog has updated its notes | depends on the need, see below |
//! | pacing    | its turn for bandwidth has come   | copying or verifying           |
//! | copying   | the copy was made, or failed      | noting                         |
//! | verifying | the copy was read, or failed      | noting                         |
//! | retiring  | the catalog has retired the copy  | removing                       |
//! | retiring  | the catalog refuses               | over                           |
//! | removing  | the copy was removed              | noting                         |
//!
//! If the catalog fails, the repair ends, and the blob is checked again later.
//!
//! The next state depends on what the blob needs ([`Need`]): copy → pacing; retire → retiring; remove → removing. If
//! none of the asked servers holds the blob → asking all other servers, once. Otherwise the repair is over. The catalog
//! records what is known about the holders before any decision is based on it.
//!
//! A blob whose copies are closer together than they need to be gets one more copy. Then the worst placed one is
//! superfluous. Rebalancing works in the same way, but names both servers.
//!
//! If only one copy will remain, it may have damage that was not discovered yet. So no other copy is given up before
//! the remaining one was read completely or has just been written: → pacing.
//!
//! Copying or reading a blob can take longer than a claim lasts, so the claim is renewed while the repair paces, copies
//! or verifies. Even so, the claim can be lost, the blob can become garbage, and a disk can be replaced by an empty
//! one. So after each transfer the repair starts over if there is more to do: → claiming, and all servers are asked
//! again.
//!
//! If a listed holder says that it has no copy, it may have a damaged one. Once there are enough undamaged copies, its
//! copy is retired and removed like a superfluous one. Otherwise the server could forget about the damage at a restart,
//! and the copy would count again.

mod known;
mod places;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use self::known::{Known, News};
pub(super) use self::places::is_spare;
use self::places::{better_place, places};
use super::context::UpkeepContext;
use super::need::{BlobCopies, Need};
use super::repairs::RepairJob;
use crate::address::ServerAddress;
use crate::api_server::messages::upkeep::CopyOutcome;
use crate::catalog::upkeep::RepairStep;
use crate::catalog::{BlobId, CatalogAnswer, CatalogFailure};
use crate::placement::balance::Move;
use crate::time::Instant;
use crate::transfer::{RemoveOutcome, TransferFailure};

/// The repair of one blob.
#[derive(Debug, Clone)]
pub(super) struct Repair {
    what: RepairJob,
    step: Step,
    /// When to renew the claim, if it is still needed then.
    renew_at: Instant,
    known: Known,
    has_asked_everybody: bool,
    /// Whether a copy or verification was attempted since the servers were last asked.
    is_stale: bool,
    failures: usize,
    /// How many bytes the current transfer has read, if the driver reported it.
    transferred_bytes: Option<u64>,
    /// Whether the copy that was to move has left its server.
    has_moved: bool,
}

#[derive(Debug, Clone)]
enum Step {
    Claiming,
    Asking { asked: BTreeSet<ServerAddress> },
    Noting,
    Pacing { transfer: Transfer },
    Copying { from: ServerAddress, to: ServerAddress },
    Verifying { server: ServerAddress },
    Retiring { server: ServerAddress },
    Removing { server: ServerAddress },
}

/// A transfer uses bandwidth, so it has to wait for its turn.
#[derive(Debug, Clone)]
enum Transfer {
    Copy {
        from: ServerAddress,
        to: ServerAddress,
    },
    /// Read the copy on this server completely to check that it is undamaged.
    Verify {
        server: ServerAddress,
    },
}

/// Whether a repair continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    GoesOn,
    /// The repair has ended.
    Over(Next),
}

/// What to do after a repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Nothing,
    /// Another API server has claimed the blob, or it has become garbage. The other server may fail, so the blob is
    /// checked again when that claim has expired.
    SeeWhetherOthersDid,
    /// The repair failed and may work later.
    TryAgain,
}

const DONE: Progress = Progress::Over(Next::Nothing);
const AGAIN: Progress = Progress::Over(Next::TryAgain);

impl Repair {
    /// Starts the repair by claiming the blob.
    pub(super) fn begin(what: RepairJob, context: &mut UpkeepContext<'_>) -> Self {
        let mut repair = Self {
            what,
            step: Step::Claiming,
            renew_at: context.now,
            known: Known::default(),
            has_asked_everybody: false,
            is_stale: false,
            failures: 0,
            transferred_bytes: None,
            has_moved: false,
        };
        repair.claim(context);
        repair
    }

    /// The size of the blob, if a copy was to move and has.
    pub(super) fn moved_bytes(&self) -> Option<u64> {
        self.has_moved.then_some(self.what.size_bytes)
    }

    /// The size of the blob, as far as it is known.
    pub(super) const fn size_bytes(&self) -> u64 {
        self.what.size_bytes
    }

    /// Whether a transfer waits for its turn.
    pub(super) const fn needs_bandwidth(&self) -> bool {
        matches!(self.step, Step::Pacing { .. })
    }

    /// When to wake the repair to renew its claim.
    pub(super) const fn renew_at(&self) -> Option<Instant> {
        match &self.step {
            Step::Pacing { .. } | Step::Copying { .. } | Step::Verifying { .. } => Some(self.renew_at),
            Step::Claiming | Step::Asking { .. } | Step::Noting | Step::Retiring { .. } | Step::Removing { .. } => None,
        }
    }

    /// Renews the claim if that is due, and starts the transfer if its turn has come. If the target no longer accepts
    /// the blob, the repair chooses a new one.
    pub(super) fn wake(&mut self, context: &mut UpkeepContext<'_>) -> Progress {
        if self.renew_at().is_some_and(|at| at <= context.now) {
            let renewal = self.next_claim(context);
            context.state.outbox.told.push(renewal);
        }
        let Step::Pacing { transfer } = &self.step else { return Progress::GoesOn };
        if !context.state.outbox.may_transfer {
            return Progress::GoesOn;
        }
        let (blob, size_bytes) = (self.what.blob, self.what.size_bytes);
        let transfer = transfer.clone();
        if matches!(&transfer, Transfer::Copy { to, .. } if !context.takes(to, size_bytes)) {
            return self.go_on(context);
        }
        context.state.pace.reserve(context.now, size_bytes);
        self.transferred_bytes = None;
        self.step = match transfer {
            Transfer::Copy { from, to } => {
                context.state.outbox.copies.entry((from.clone(), to.clone())).or_default().push(blob);
                Step::Copying { from, to }
            }
            Transfer::Verify { server } => {
                context.state.outbox.verifications.push((server.clone(), blob));
                Step::Verifying { server }
            }
        };
        Progress::GoesOn
    }

    /// A transfer has read this many bytes. The driver reports its failure next.
    pub(super) const fn transferred(&mut self, bytes: u64) {
        self.transferred_bytes = Some(bytes);
    }

    /// The catalog has answered.
    pub(super) fn catalogued(
        &mut self,
        outcome: Result<CatalogAnswer, CatalogFailure>,
        context: &mut UpkeepContext<'_>,
    ) -> Progress {
        match (&self.step, outcome) {
            (Step::Claiming, Ok(CatalogAnswer::Claimed(Some(copies)))) => {
                self.known.are_noted(copies, |server| context.live(server).is_some());
                let asked = self.known.worth_asking().into_iter().filter(|server| context.is_asked(server)).collect();
                self.ask(asked, context)
            }
            (Step::Claiming, Ok(CatalogAnswer::Claimed(None))) => Progress::Over(Next::SeeWhetherOthersDid),
            (Step::Noting, Ok(CatalogAnswer::Done)) => self.go_on(context),
            (Step::Retiring { server }, Ok(CatalogAnswer::Retired(true))) => {
                let server = server.clone();
                self.known.is_retired(server.clone());
                self.remove(server, context)
            }
            (Step::Retiring { .. }, Ok(CatalogAnswer::Retired(false))) => self.ends(AGAIN, context),
            (_, Err(_)) => self.ends(AGAIN, context),
            (
                Step::Claiming
                | Step::Asking { .. }
                | Step::Noting
                | Step::Pacing { .. }
                | Step::Copying { .. }
                | Step::Verifying { .. }
                | Step::Retiring { .. }
                | Step::Removing { .. },
                Ok(_),
            ) => unreachable!("the answer of the catalog fits the request"),
        }
    }

    /// A data server has reported whether it holds the blob. `None`: it has failed to.
    pub(super) fn asked(
        &mut self,
        server: &ServerAddress,
        holds: Option<bool>,
        context: &mut UpkeepContext<'_>,
    ) -> Progress {
        let Step::Asking { asked } = &mut self.step else { return Progress::GoesOn };
        if let Some((server, holds)) = asked.take(server).zip(holds) {
            self.known.answers(server, holds);
        }
        if asked.is_empty() { self.note(context) } else { Progress::GoesOn }
    }

    /// Copying has ended.
    pub(super) fn copied(&mut self, outcome: CopyOutcome, context: &mut UpkeepContext<'_>) -> Progress {
        let Step::Copying { from, to } = &self.step else { return Progress::GoesOn };
        let (from, to) = (from.clone(), to.clone());
        self.is_stale = true;
        match outcome {
            CopyOutcome::Copied => {
                context.state.counters.copies_made += 1;
                context.state.counters.bytes_copied += self.what.size_bytes;
                context.state.backoff.stored(&to);
                self.known.is_sound(to);
            }
            CopyOutcome::SourceMissing => {
                self.known.has_no_sound_one(from);
                self.fails(context);
            }
            CopyOutcome::SourceFailed(failure) => {
                if failure == TransferFailure::TimedOut {
                    context.state.backoff.timed_out(context.now, &from);
                }
                self.known.cannot_be_read(from);
                self.fails(context);
            }
            CopyOutcome::TargetFailed(failure) => {
                if failure == TransferFailure::TimedOut {
                    context.state.backoff.timed_out(context.now, &to);
                }
                self.known.refuses(to);
                self.fails(context);
            }
        }
        self.note(context)
    }

    /// Reading the copy that will remain has ended.
    pub(super) fn verified(
        &mut self,
        outcome: Result<bool, TransferFailure>,
        context: &mut UpkeepContext<'_>,
    ) -> Progress {
        let Step::Verifying { server } = &self.step else { return Progress::GoesOn };
        let server = server.clone();
        self.is_stale = true;
        match outcome {
            Ok(true) => self.known.is_sound(server),
            Ok(false) => {
                self.known.has_no_sound_one(server);
                self.give_back(context);
            }
            Err(_) => {
                self.known.cannot_be_read(server);
                self.give_back(context);
            }
        }
        self.note(context)
    }

    /// Removing the retired copy has ended.
    pub(super) fn removed(&mut self, outcome: &RemoveOutcome, context: &mut UpkeepContext<'_>) -> Progress {
        let Step::Removing { server } = &self.step else { return Progress::GoesOn };
        let server = server.clone();
        match outcome {
            RemoveOutcome::Removed | RemoveOutcome::NotHeld => {
                context.state.counters.copies_retired += u64::from(self.known.retired().contains(&server));
                self.has_moved |= self.what.wanted_move.take_if(|wanted| wanted.from == server).is_some();
                self.known.is_removed(server);
                self.note(context)
            }
            RemoveOutcome::CannotDelete | RemoveOutcome::Failed(_) => self.ends(AGAIN, context),
        }
    }

    const fn blob(&self) -> BlobId {
        self.what.blob.blob
    }

    fn claim(&mut self, context: &mut UpkeepContext<'_>) {
        let claim = self.next_claim(context);
        context.state.outbox.asked.push(claim);
        self.step = Step::Claiming;
    }

    fn next_claim(&mut self, context: &UpkeepContext<'_>) -> (BlobId, RepairStep) {
        let lasting = context.state.config.claim_lasts;
        self.renew_at = context.now + lasting / 2;
        (self.blob(), RepairStep::Claim { lasting })
    }

    fn fails(&mut self, context: &mut UpkeepContext<'_>) {
        self.failures += 1;
        context.state.counters.copies_failed += 1;
        self.give_back(context);
    }

    /// Returns the bandwidth that a failed transfer has not used.
    fn give_back(&self, context: &mut UpkeepContext<'_>) {
        let used_bytes = self.transferred_bytes.unwrap_or(self.what.size_bytes);
        context.state.pace.give_back(self.what.size_bytes.saturating_sub(used_bytes));
    }

    fn ask(&mut self, asked: BTreeSet<ServerAddress>, context: &mut UpkeepContext<'_>) -> Progress {
        for server in &asked {
            context.state.outbox.questions.entry(server.clone()).or_default().push(self.what.blob);
        }
        if asked.is_empty() {
            return self.go_on(context);
        }
        self.step = Step::Asking { asked };
        Progress::GoesOn
    }

    /// Updates the list of holders in the catalog.
    fn note(&mut self, context: &mut UpkeepContext<'_>) -> Progress {
        self.known.leave_out(|server| context.is_lost(server));
        let Some(News { held, gone }) = self.known.take_news() else { return self.go_on(context) };
        context.state.outbox.asked.push((self.blob(), RepairStep::Note { held, gone }));
        self.step = Step::Noting;
        Progress::GoesOn
    }

    fn go_on(&mut self, context: &mut UpkeepContext<'_>) -> Progress {
        let awaited: BTreeSet<_> = self.known.silent().filter(|server| context.awaits(server)).cloned().collect();
        let refused = self.known.refused().iter().chain(context.state.backoff.avoided(context.now)).cloned().collect();
        let copies = BlobCopies {
            copies: context.config.copies,
            held: self.known.held(),
            awaited: &awaited,
            retired: self.known.retired(),
            refused: &refused,
            ranked: places(self.blob(), self.what.size_bytes, &self.known, &awaited, &refused, context),
        };
        let membership = context.membership;
        let mut need = copies.need_on(&|server| membership.hardware_of(server));
        if need == Need::Nothing
            && let Some(to) = better_place(self.blob(), self.what.size_bytes, &self.known, &refused, context)
        {
            need = Need::Copy { from: self.known.held().iter().cloned().collect(), to };
        }
        let need = self.need_of_move(&need, &refused, context).unwrap_or(need);
        if self.is_stale && self.is_to_do(&need) {
            self.is_stale = false;
            self.claim(context);
            return Progress::GoesOn;
        }
        match need {
            Need::Nothing => match self.known.spoilt().first().cloned() {
                Some(server) => self.retire(server, self.known.held().iter().cloned().collect(), context),
                None => self.ends(DONE, context),
            },
            Need::Patience | Need::Lost if self.known.held().is_empty() && !self.has_asked_everybody => {
                self.ask_everybody_else(context)
            }
            Need::Patience | Need::Lost => self.ends(DONE, context),
            Need::Room => self.ends(AGAIN, context),
            Need::Copy { .. } if self.failures >= context.config.max_attempts => self.ends(AGAIN, context),
            Need::Copy { from, to } => match context.best_of(from) {
                Some(from) => self.wait_for_turn(Transfer::Copy { from, to }, context),
                None => self.ends(AGAIN, context),
            },
            Need::Retire { server, keep } => self.retire(server, keep, context),
            Need::Remove { server } => match self.known.unread_last_one(self.known.held()) {
                Some(last) => self.wait_for_turn(Transfer::Verify { server: last }, context),
                None => self.remove(server, context),
            },
        }
    }

    /// The next step of the move that rebalancing wants, unless the blob needs something else or the move no longer fits.
    fn need_of_move(
        &self,
        need: &Need,
        refused: &BTreeSet<ServerAddress>,
        context: &UpkeepContext<'_>,
    ) -> Option<Need> {
        let held = self.known.held();
        let Move { from, to } = self.what.wanted_move.as_ref().filter(|wanted| held.contains(&wanted.from))?;
        if held.contains(to) {
            let keep = held.iter().filter(|holder| *holder != from).cloned().collect();
            let fits = matches!(need, Need::Retire { .. }) && is_spare(from, held, context);
            return fits.then(|| Need::Retire { server: from.clone(), keep });
        }
        let is_silent = self.known.silent().any(|silent| silent == to);
        let takes = !is_silent && !refused.contains(to) && context.takes(to, self.what.size_bytes);
        let fits = *need == Need::Nothing && takes && is_spare(from, held.iter().chain([to]), context);
        fits.then(|| Need::Copy { from: [from.clone()].into(), to: to.clone() })
    }

    /// Whether a copy must be made, retired or removed.
    fn is_to_do(&self, need: &Need) -> bool {
        match need {
            Need::Copy { .. } | Need::Retire { .. } | Need::Remove { .. } => true,
            Need::Nothing => !self.known.spoilt().is_empty(),
            Need::Patience | Need::Lost | Need::Room => false,
        }
    }

    fn ask_everybody_else(&mut self, context: &mut UpkeepContext<'_>) -> Progress {
        self.has_asked_everybody = true;
        // This includes sick servers, because one of them may have the last copy.
        let others = context.membership.members().filter(|(_, member)| !member.is_of_the_seed());
        let others = others.map(|(server, _)| server).filter(|server| !self.known.has_answered(server));
        self.ask(others.cloned().collect(), context)
    }

    fn wait_for_turn(&mut self, transfer: Transfer, context: &mut UpkeepContext<'_>) -> Progress {
        self.step = Step::Pacing { transfer };
        self.wake(context)
    }

    fn retire(&mut self, server: ServerAddress, keep: Vec<ServerAddress>, context: &mut UpkeepContext<'_>) -> Progress {
        if let Some(server) = self.known.unread_last_one(&keep) {
            return self.wait_for_turn(Transfer::Verify { server }, context);
        }
        context.state.outbox.asked.push((self.blob(), RepairStep::Retire { server: server.clone(), keep }));
        self.step = Step::Retiring { server };
        Progress::GoesOn
    }

    fn remove(&mut self, server: ServerAddress, context: &mut UpkeepContext<'_>) -> Progress {
        context.state.outbox.removals.entry(server.clone()).or_default().push(self.blob());
        self.step = Step::Removing { server };
        Progress::GoesOn
    }

    fn ends(&self, progress: Progress, context: &mut UpkeepContext<'_>) -> Progress {
        let told = &mut context.state.outbox.told;
        if !self.known.spoilt().is_empty() {
            let gone = self.known.spoilt().iter().cloned().collect();
            told.push((self.blob(), RepairStep::Note { held: Vec::new(), gone }));
        }
        told.push((self.blob(), RepairStep::Release));
        progress
    }
}
