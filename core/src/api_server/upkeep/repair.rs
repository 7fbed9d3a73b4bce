//! Repairs one blob. The repair claims the blob in the catalog, asks its holders, and then makes or removes copies
//! until the blob has the copies that it should have.
//!
//! | state     | event                                | next                           |
//! |-----------|--------------------------------------|--------------------------------|
//! | claiming  | the claim is granted                 | asking                         |
//! | claiming  | the claim is refused                 | over                           |
//! | asking    | all servers have answered            | noting                         |
//! | noting    | the catalog has updated its notes    | depends on the need, see below |
//! | reading   | the catalog has told the settings    | depends on the need            |
//! | pacing    | its turn for bandwidth has come      | copying, recoding or verifying |
//! | recoding  | the fragments were made, or it fails | noting                         |
//! | copying   | the copy was made, or failed         | noting                         |
//! | verifying | the copy was read, or failed         | noting                         |
//! | labelling | a server has confirmed the label     | noting                         |
//! | labelling | no server has confirmed it           | over                           |
//! | retiring  | the catalog has retired the copy     | removing                       |
//! | retiring  | the catalog refuses                  | over                           |
//! | removing  | the copy was removed                 | noting                         |
//!
//! If the catalog fails, the repair ends, and the blob is checked again later.
//!
//! The next state depends on what the blob needs ([`Need`]): copy → pacing; retire → retiring; remove → removing. If
//! none of the asked servers holds the blob → asking all other servers, once. Otherwise the repair is over. The catalog
//! records what is known about the holders before any decision is based on it.
//!
//! A blob that has shards, or is to get some, follows a [`plan`](super::plan) through the same states. Each of its holders is an
//! [entry](Holder::entry) here, which is taken apart where a data server is addressed.
//!
//! Another API server may follow newer settings. So they are read again before a sound copy or shard is retired, and before
//! any work on shards: → reading.
//!
//! A blob whose copies are closer together than they need to be gets one more copy. Then the worst placed one is
//! superfluous. Rebalancing works in the same way, but names both servers.
//!
//! If only one copy will remain, it may have damage that was not discovered yet. So no other copy is given up before
//! the remaining one was read completely or has just been written: → pacing.
//!
//! A copy on a failed disk makes no sound copy superfluous, because it may be lost soon.
//!
//! A recovery restores a version only if one of its copies has a label, and a server confirms a copy even if it cannot store the
//! label. So no copy is given up before one that remains is known to have it: → labelling. New copies are written with their label.
//!
//! Copying or reading a blob can take longer than a claim lasts, so the claim is renewed while the repair paces, copies
//! or verifies. Even so, the claim can be lost, the blob can become garbage, and a disk can be replaced by an empty
//! one. So after each transfer the repair starts over if there is more to do: → claiming, and all servers are asked
//! again.
//!
//! If a listed holder says that it has no copy, it may have a damaged one. Once there are enough undamaged copies, its
//! copy is retired and removed like a superfluous one. Otherwise the server could forget about the damage at a restart,
//! and the copy would count again. But if the blob cannot be read, such a holder stays listed if its whole disk has failed. That
//! disk may only be unplugged, and the list tells `lode forget` what is lost with it. A holder that reports damage stays listed, too,
//! so that its copy is removed when a client deletes or replaces the object.

mod judge;
mod known;
mod movable;
mod places;
mod planned;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

pub(super) use self::judge::{is_planned, judge, wanted_for};
use self::known::{Known, News};
pub(super) use self::movable::movable;
use self::places::{are_too_few, better_place, is_spare, places};
use super::context::UpkeepContext;
use super::job::{Next, REPAIRS, Recode, RepairJob, has_shards};
use super::need::{BlobCopies, Need};
use super::plan::Evidence;
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::catalog::CatalogFailure;
use crate::catalog::interface::{Answer, BlobAnswer};
use crate::catalog::upkeep::RepairStep;
use crate::cluster::inventory::CommittedBlob;
use crate::http::transfer::{CopyOutcome, RemoveOutcome, TransferFailure};
use crate::object::BlobId;
use crate::redundancy::copies::Copies;
use crate::redundancy::erasure::{Code, Holder, Shard, Wanted};
use crate::redundancy::placement::balance::Move;

/// The repair of one blob.
#[derive(Debug, Clone)]
pub(super) struct Repair {
    what: RepairJob,
    step: Step,
    /// When to renew the claim, if it is still needed then.
    renew_at: Instant,
    known: Known,
    evidence: Evidence,
    has_asked_everybody: bool,
    /// Whether the settings were read since the last claim or retirement.
    has_read_settings: bool,
    /// Whether a copy or verification was attempted since the servers were last asked.
    is_stale: bool,
    failures: usize,
    transfers: usize,
    /// Whether a copy or a shard was made.
    has_stored: bool,
    /// The bandwidth that the current transfer was given.
    reserved_bytes: u64,
    /// How many bytes the current transfer has read, if the driver reported it.
    transferred_bytes: Option<u64>,
    /// The length of the copy or shard that was to move, once it has left its server.
    moved_bytes: Option<u64>,
}

#[derive(Debug, Clone)]
enum Step {
    Claiming,
    Asking { asked: BTreeSet<ServerAddress> },
    Noting,
    Pacing { transfer: Transfer },
    ReadingSettings,
    Copying { from: Holder, to: Holder },
    Recoding { from: Vec<Holder>, to: Vec<Holder> },
    Verifying { server: ServerAddress },
    Labelling { asked: BTreeSet<ServerAddress>, is_confirmed: bool },
    Retiring { server: ServerAddress },
    Removing { server: ServerAddress },
}

/// A transfer uses bandwidth, so it has to wait for its turn.
#[derive(Debug, Clone)]
enum Transfer {
    Copy {
        from: Holder,
        to: Holder,
    },
    Recode {
        from: Vec<Holder>,
        to: Vec<Holder>,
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
            evidence: Evidence::default(),
            has_asked_everybody: false,
            has_read_settings: false,
            is_stale: false,
            failures: 0,
            transfers: 0,
            has_stored: false,
            reserved_bytes: 0,
            transferred_bytes: None,
            moved_bytes: None,
        };
        repair.claim(context);
        repair
    }

    /// The length of the copy or shard that was to move, if it has.
    pub(super) const fn moved_bytes(&self) -> Option<u64> {
        self.moved_bytes
    }

    /// Whether a transfer waits for its turn.
    pub(super) const fn needs_bandwidth(&self) -> bool {
        matches!(self.step, Step::Pacing { .. })
    }

    /// When to wake the repair to renew its claim.
    pub(super) const fn renew_at(&self) -> Option<Instant> {
        match &self.step {
            Step::Pacing { .. } | Step::Copying { .. } | Step::Recoding { .. } | Step::Verifying { .. } => {
                Some(self.renew_at)
            }
            Step::Claiming
            | Step::ReadingSettings
            | Step::Asking { .. }
            | Step::Noting
            | Step::Labelling { .. }
            | Step::Retiring { .. }
            | Step::Removing { .. } => None,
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
        let (blob, size_bytes) = (self.what.blob, self.what.blob_bytes);
        let transfer = transfer.clone();
        let targets = match &transfer {
            Transfer::Copy { to, .. } => core::slice::from_ref(to),
            Transfer::Recode { to, .. } => to,
            Transfer::Verify { .. } => &[],
        };
        if targets.iter().any(|to| !context.takes(&to.server, self.bytes_of(to))) {
            return self.go_on(context);
        }
        // The rate is one of written bytes, and covers the check of what was written. Other reads must not be free.
        let is_only_read = targets.is_empty() && !(self.what.is_planned && self.has_stored);
        self.reserved_bytes = if is_only_read { size_bytes } else { targets.iter().map(|to| self.bytes_of(to)).sum() };
        context.state.pace.reserve(context.now, self.reserved_bytes);
        self.transferred_bytes = None;
        self.transfers += 1;
        self.step = match transfer {
            Transfer::Copy { from, to } => {
                let servers = (from.server.clone(), to.server.clone());
                context.state.outbox.copies.entry(servers).or_default().push(self.stored_as(&from));
                Step::Copying { from, to }
            }
            Transfer::Recode { from, to } => {
                let Some(checksum) = self.what.checksum else { return self.ends(DONE, context) };
                context.state.outbox.recodes.push(Recode {
                    blob,
                    size_bytes,
                    checksum,
                    description: self.what.description.clone(),
                    from: from.clone(),
                    to: to.clone(),
                });
                Step::Recoding { from, to }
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
    pub(super) fn catalog_answered(
        &mut self,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut UpkeepContext<'_>,
    ) -> Progress {
        match (&self.step, outcome) {
            (Step::Claiming, Ok(Answer::Blob(BlobAnswer::Claimed(Some(copies))))) => {
                self.what.is_planned |= has_shards(copies.holders.iter().chain(&copies.retired));
                self.known.are_noted(copies, |entry| context.live(&Holder::from_entry(entry).server).is_some());
                let mut asked = self.known.worth_asking();
                asked.retain(|entry| context.is_asked(&Holder::from_entry(entry).server));
                self.ask(asked, context)
            }
            (Step::Claiming, Ok(Answer::Blob(BlobAnswer::Claimed(None)))) => Progress::Over(Next::SeeWhetherOthersDid),
            (Step::Noting, Ok(Answer::Done)) => self.go_on(context),
            (Step::Retiring { server }, Ok(Answer::Blob(BlobAnswer::Retired(true)))) => {
                let server = server.clone();
                self.known.is_retired(server.clone());
                self.remove(server, context)
            }
            (Step::Retiring { .. }, Ok(Answer::Blob(BlobAnswer::Retired(false)))) => self.ends(AGAIN, context),
            (_, Err(_)) => self.ends(AGAIN, context),
            (
                Step::Claiming
                | Step::Asking { .. }
                | Step::Noting
                | Step::ReadingSettings
                | Step::Recoding { .. }
                | Step::Pacing { .. }
                | Step::Copying { .. }
                | Step::Verifying { .. }
                | Step::Labelling { .. }
                | Step::Retiring { .. }
                | Step::Removing { .. },
                Ok(_),
            ) => unreachable!("the answer of the catalog fits the request"),
        }
    }

    /// The context has the settings that the catalog has just told.
    pub(super) fn settings_read(&mut self, context: &mut UpkeepContext<'_>) -> Progress {
        self.has_read_settings = true;
        self.go_on(context)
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

    /// A data server has reported whether it holds the blob with a durable label. `None`: it has failed to answer, or to store that.
    pub(super) fn labelled(
        &mut self,
        server: &ServerAddress,
        holds: Option<bool>,
        context: &mut UpkeepContext<'_>,
    ) -> Progress {
        let Step::Labelling { asked, is_confirmed } = &mut self.step else { return Progress::GoesOn };
        match asked.take(server).zip(holds) {
            Some((server, true)) => {
                *is_confirmed = true;
                self.known.has_label(server);
            }
            // Writing a label can show that the copy is damaged.
            Some((server, false)) => self.known.has_no_sound_one(server),
            None => {}
        }
        if !asked.is_empty() {
            return Progress::GoesOn;
        }
        if *is_confirmed {
            return self.note(context);
        }
        context.note_error(REPAIRS, alloc::format!("{server} has not confirmed a label, so a surplus copy stays"));
        self.ends(AGAIN, context)
    }

    /// Copying has ended.
    pub(super) fn copied(&mut self, outcome: CopyOutcome, context: &mut UpkeepContext<'_>) -> Progress {
        let Step::Copying { from, to } = &self.step else { return Progress::GoesOn };
        let (from, to) = (from.clone(), to.clone());
        self.is_stale = true;
        match outcome {
            CopyOutcome::Copied => {
                self.stored(&to, context);
                if self.what.is_planned {
                    self.evidence.copied(from, to);
                }
            }
            CopyOutcome::SourceMissing => {
                self.evidence.forget(&from);
                self.known.has_no_sound_one(from.entry());
                self.fails(context);
            }
            CopyOutcome::SourceFailed(failure) => self.source_fails(&from, &failure, context),
            CopyOutcome::TargetFailed(failure) => self.target_fails(to.server, &failure, context),
        }
        self.note(context)
    }

    fn stored(&mut self, holder: &Holder, context: &mut UpkeepContext<'_>) {
        context.state.counters.copies_made += 1;
        context.state.counters.bytes_copied += self.bytes_of(holder);
        context.state.backoff.stored(&holder.server);
        self.known.is_sound(holder.entry());
        self.known.has_label(holder.entry());
        self.has_stored = true;
    }

    fn source_fails(&mut self, holder: &Holder, failure: &TransferFailure, context: &mut UpkeepContext<'_>) {
        if *failure == TransferFailure::TimedOut {
            context.state.backoff.timed_out(context.now, &holder.server);
        }
        context.note_error(REPAIRS, alloc::format!("{} {failure}", holder.server));
        self.known.cannot_be_read(holder.entry());
        self.fails(context);
    }

    fn target_fails(&mut self, server: ServerAddress, failure: &TransferFailure, context: &mut UpkeepContext<'_>) {
        if *failure == TransferFailure::TimedOut {
            context.state.backoff.timed_out(context.now, &server);
        }
        context.note_error(REPAIRS, alloc::format!("{server} {failure}"));
        self.known.refuses(server);
        self.fails(context);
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
                let holder = Holder::from_entry(&server);
                if self.what.wanted_move.take_if(|wanted| wanted.from == holder.server).is_some() {
                    self.moved_bytes = Some(self.bytes_of(&holder));
                }
                self.evidence.forget(&holder);
                self.known.is_removed(server);
                self.note(context)
            }
            RemoveOutcome::CannotDelete | RemoveOutcome::Failed(_) => self.ends(AGAIN, context),
        }
    }

    const fn blob(&self) -> BlobId {
        self.what.blob.blob
    }

    /// The blob as the server of this holder knows it.
    fn stored_as(&self, holder: &Holder) -> CommittedBlob {
        CommittedBlob { blob: holder.stored_id(self.blob()), ..self.what.blob }
    }

    fn claim(&mut self, context: &mut UpkeepContext<'_>) {
        (self.is_stale, self.has_read_settings) = (false, false);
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
        let used_bytes = self.transferred_bytes.unwrap_or(self.reserved_bytes);
        context.state.pace.give_back(self.reserved_bytes.saturating_sub(used_bytes));
    }

    fn ask(&mut self, asked: BTreeSet<ServerAddress>, context: &mut UpkeepContext<'_>) -> Progress {
        for holder in asked.iter().map(Holder::from_entry) {
            let stored = self.stored_as(&holder);
            context.state.outbox.questions.entry(holder.server).or_default().push(stored);
        }
        if asked.is_empty() {
            return self.go_on(context);
        }
        self.step = Step::Asking { asked };
        Progress::GoesOn
    }

    /// Updates the list of holders in the catalog.
    fn note(&mut self, context: &mut UpkeepContext<'_>) -> Progress {
        self.known.leave_out(|entry| context.is_lost(&Holder::from_entry(entry).server));
        let Some(News { held, gone }) = self.known.take_news() else { return self.go_on(context) };
        context.state.outbox.asked.push((self.blob(), RepairStep::Note { held, gone }));
        self.step = Step::Noting;
        Progress::GoesOn
    }

    fn go_on(&mut self, context: &mut UpkeepContext<'_>) -> Progress {
        self.known.fall_silent(|entry| context.membership.member(&Holder::from_entry(entry).server).is_none());
        let wanted = self.wanted(context);
        self.what.is_planned |= wanted.code.is_some();
        if self.what.is_planned { self.follow_plan(wanted, context) } else { self.follow_need(wanted.copies, context) }
    }

    /// Brings up to date what the next step rests on. `None` if that step may be taken.
    fn refresh(&mut self, retires: bool, context: &mut UpkeepContext<'_>) -> Option<Progress> {
        if self.is_stale {
            self.claim(context);
        } else if !self.has_read_settings && (retires || self.what.is_planned || !context.knows_settings()) {
            context.state.outbox.settings_for.push(self.blob());
            self.step = Step::ReadingSettings;
        } else {
            return (retires && !context.knows_settings()).then(|| self.ends(AGAIN, context));
        }
        Some(Progress::GoesOn)
    }

    fn follow_need(&mut self, wanted: Copies, context: &mut UpkeepContext<'_>) -> Progress {
        let awaited: BTreeSet<_> = self.known.silent().filter(|server| context.awaits(server)).cloned().collect();
        let refused = self.known.refused().iter().chain(context.state.backoff.avoided(context.now)).cloned().collect();
        let copies = BlobCopies {
            copies: wanted,
            held: self.known.held(),
            awaited: &awaited,
            retired: self.known.retired(),
            refused: &refused,
            ranked: places(self.blob(), self.what.blob_bytes, wanted.most(), &self.known, &awaited, &refused, context),
        };
        let membership = context.membership;
        let mut need = copies.need_on(&|server| membership.hardware_of(server));
        if matches!(&need, Need::Retire { keep, .. } if are_too_few(keep.len(), wanted, context)) {
            need = Need::Room;
        }
        if need == Need::Nothing
            && let Some(to) = better_place(self.blob(), self.what.blob_bytes, &self.known, &refused, context)
        {
            need = Need::Copy { from: self.known.held().iter().cloned().collect(), to };
        }
        let need = self.need_of_move(&need, wanted.most(), &refused, context).unwrap_or(need);
        if self.is_to_do(&need)
            && let Some(progress) = self.refresh(matches!(need, Need::Retire { .. }), context)
        {
            return progress;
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
            Need::Copy { from, to } => match context.best_of(from).map(Holder::of_copy) {
                Some(from) => self.wait_for_turn(Transfer::Copy { from, to: Holder::of_copy(to) }, context),
                None => self.ends(AGAIN, context),
            },
            Need::Retire { server, keep } => self.retire(server, keep, context),
            Need::Remove { server } => match self.known.unread_last_one(self.known.held()) {
                Some(last) => self.wait_for_turn(Transfer::Verify { server: last }, context),
                None => self.remove_retired(server, context),
            },
        }
    }

    /// The next step of the move that rebalancing wants, unless the blob needs something else or the move no longer fits.
    fn need_of_move(
        &self,
        need: &Need,
        copies: usize,
        refused: &BTreeSet<ServerAddress>,
        context: &UpkeepContext<'_>,
    ) -> Option<Need> {
        let held = self.known.held();
        let Move { from, to } = self.what.wanted_move.as_ref().filter(|wanted| held.contains(&wanted.from))?;
        if held.contains(to) {
            let keep = held.iter().filter(|holder| *holder != from).cloned().collect();
            let fits = matches!(need, Need::Retire { .. }) && is_spare(from, held, copies, context);
            return fits.then(|| Need::Retire { server: from.clone(), keep });
        }
        let is_silent = self.known.silent().any(|silent| silent == to);
        let takes = !is_silent && !refused.contains(to) && context.takes(to, self.what.blob_bytes);
        let fits = *need == Need::Nothing && takes && is_spare(from, held.iter().chain([to]), copies, context);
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
        let listed = self.known.worth_asking().into_iter().filter_map(|entry| Holder::from_entry(&entry).shard);
        let codes: BTreeSet<_> = listed.map(Shard::code).chain(self.wanted(context).code).collect();
        let fragments: Vec<_> = codes.into_iter().flat_map(Code::shards).map(Some).chain([None]).collect();
        let entries = others
            .flat_map(|(server, _)| fragments.iter().map(|&shard| Holder { server: server.clone(), shard }.entry()));
        self.ask(entries.filter(|entry| !self.known.has_answered(entry)).collect(), context)
    }

    fn wait_for_turn(&mut self, transfer: Transfer, context: &mut UpkeepContext<'_>) -> Progress {
        self.step = Step::Pacing { transfer };
        self.wake(context)
    }

    fn retire(&mut self, server: ServerAddress, keep: Vec<ServerAddress>, context: &mut UpkeepContext<'_>) -> Progress {
        if let Some(server) = self.known.unread_last_one(&keep) {
            return self.wait_for_turn(Transfer::Verify { server }, context);
        }
        self.ask_to_retire(server, keep, context)
    }

    fn ask_to_retire(
        &mut self,
        server: ServerAddress,
        keep: Vec<ServerAddress>,
        context: &mut UpkeepContext<'_>,
    ) -> Progress {
        let is_on_failed_disk = |entry: &ServerAddress| context.has_failed_disk(&Holder::from_entry(entry).server);
        let is_held = self.known.held().contains(&server);
        let relies_on_failed_disk = !is_on_failed_disk(&server) && keep.iter().any(is_on_failed_disk);
        // A server that was given up since its answer looks drained, but nothing has replaced its copy.
        let is_given_up = context.live(&Holder::from_entry(&server).server).is_none();
        if is_held && (relies_on_failed_disk || is_given_up) {
            return self.ends(AGAIN, context);
        }
        if self.known.may_all_lack_labels(&keep) {
            return self.ask_for_labels(keep, context);
        }
        self.has_read_settings = false;
        context.state.outbox.asked.push((self.blob(), RepairStep::Retire { server: server.clone(), keep }));
        self.step = Step::Retiring { server };
        Progress::GoesOn
    }

    fn ask_for_labels(&mut self, keep: Vec<ServerAddress>, context: &mut UpkeepContext<'_>) -> Progress {
        for holder in keep.iter().map(Holder::from_entry) {
            let stored = self.stored_as(&holder);
            context.state.outbox.labels.entry(holder.server).or_default().push(stored);
        }
        self.step = Step::Labelling { asked: keep.into_iter().collect(), is_confirmed: false };
        Progress::GoesOn
    }

    /// Removes a copy that an earlier repair has retired. The labels of the other copies may have been lost since.
    fn remove_retired(&mut self, server: ServerAddress, context: &mut UpkeepContext<'_>) -> Progress {
        let keep: Vec<_> = self.known.held().iter().cloned().collect();
        if self.known.may_all_lack_labels(&keep) {
            return self.ask_for_labels(keep, context);
        }
        self.remove(server, context)
    }

    fn remove(&mut self, server: ServerAddress, context: &mut UpkeepContext<'_>) -> Progress {
        let holder = Holder::from_entry(&server);
        let stored = holder.stored_id(self.blob());
        context.state.outbox.removals.entry(holder.server).or_default().push(stored);
        self.step = Step::Removing { server };
        Progress::GoesOn
    }

    fn ends(&self, progress: Progress, context: &mut UpkeepContext<'_>) -> Progress {
        let is_readable = self.known.is_readable();
        let stays_listed = |entry: &&ServerAddress| {
            let server = Holder::from_entry(entry).server;
            let reports_damage = context.live(&server).is_some_and(|member| member.damaged_blobs() > 0);
            !is_readable && (reports_damage || context.has_failed_disk(&server))
        };
        let gone: Vec<_> = self.known.spoilt().iter().filter(|entry| !stays_listed(entry)).cloned().collect();
        let told = &mut context.state.outbox.told;
        if !gone.is_empty() {
            told.push((self.blob(), RepairStep::Note { held: Vec::new(), gone }));
        }
        told.push((self.blob(), RepairStep::Release));
        progress
    }

    /// The form that the settings want now.
    fn wanted(&self, context: &UpkeepContext<'_>) -> Wanted {
        context.wanted(&self.what.description.path, self.what.description.properties(), Some(self.what.blob_bytes))
    }
}
