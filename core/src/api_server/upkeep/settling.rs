//! Names [void](crate::catalog::runs) blobs in the change log: those of runs that have ended, and those of this run that may be
//! left on a data server without being a version.
//!
//! | state      | the catalog answers                           | next                                  |
//! |------------|-----------------------------------------------|---------------------------------------|
//! | resting    | (a run has ended, or a doubt is due)          | confirming                            |
//! | confirming | it is current                                 | closing; judging, if no run has ended |
//! | judging    | what has become of the doubtful blobs         | voiding                               |
//! | closing    | the lease was unchanged                       | fencing                               |
//! | fencing    | the run can commit no more                    | listing                               |
//! | listing    | a page of its versions; they get their labels | voiding the gaps between them         |
//! | voiding    | it is done                                    | listing, forgetting or resting        |
//! | forgetting | the lease is gone                             | resting                               |
//! | any        | anything else, or it fails                    | resting; the work is begun again      |

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::context::UpkeepContext;
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::rebuild::LATE;
use crate::catalog::runs::{BlobRange, Lease, RunRequest};
use crate::catalog::upkeep::UpkeepAnswer;
use crate::catalog::{BlobOutcome, CatalogAnswer, CatalogRequest, HeldBlob};
use crate::http::transfer::RemoveOutcome;
use crate::object::BlobId;

/// Further doubts are left to the sweep.
const MAX_DOUBTS: usize = 20_000;

#[derive(Debug, Clone, Default)]
pub(super) struct Settling {
    step: Step,
    rests_until: Instant,
    ended: Vec<Lease>,
    /// Blobs of this run, and when to ask about each.
    doubts: BTreeSet<(Instant, BlobId)>,
    /// The removals of what failed writes have stored.
    removals: BTreeMap<OperationId, BlobId>,
}

#[derive(Debug, Clone, Default)]
enum Step {
    #[default]
    Resting,
    Confirming,
    Judging(Vec<(Instant, BlobId)>),
    VoidingDoubts(Vec<(Instant, BlobId)>),
    Closing(Lease),
    Fencing(Lease),
    /// With the ids that are left.
    Listing(Lease, BlobRange),
    Voiding(Lease, Option<BlobRange>),
    Forgetting,
}

impl Task for Settling {
    const ID: TaskId = TaskId("failed writes");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        let due = if self.ended.is_empty() { self.doubts.first()?.0 } else { Instant::START };
        matches!(self.step, Step::Resting).then(|| due.max(self.rests_until))
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.next_deadline(context.state).is_some_and(|at| at <= context.now) {
            // A catalog that was just set back would call void what it has lost.
            let compare = context.state.last_commits.to_compare();
            self.ask(Step::Confirming, compare, context);
        }
    }

    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        use CatalogAnswer::{Blobs, Compared, Settled, Upkeep};
        match (core::mem::take(&mut self.step), context.if_checked(outcome)) {
            (Step::Confirming, Ok(Compared(status))) if !status.is_stale => self.begin(context),
            (Step::Judging(doubts), Ok(Settled(outcomes))) => {
                let (kept, void): (Vec<_>, _) =
                    outcomes.into_iter().partition(|(_, outcome)| matches!(outcome, BlobOutcome::Kept(_)));
                let void = BlobRange::merged(void.into_iter().map(|(blob, _)| BlobRange::of(blob)).collect());
                self.ask(Step::VoidingDoubts(doubts), RunRequest::Void(void).into(), context);
                kept.into_iter().for_each(|(blob, _)| context.tell(News::Kept(blob)));
            }
            // The catalog of a program that embeds Lode may not name void blobs.
            (Step::VoidingDoubts(doubts), Ok(Upkeep(UpkeepAnswer::Voided(Some(_))) | CatalogAnswer::Done)) => {
                doubts.iter().for_each(|doubt| _ = self.doubts.remove(doubt));
            }
            (Step::Closing(lease), Ok(Upkeep(UpkeepAnswer::Runs(leases)))) if leases.contains(&lease) => {
                let closed = Lease { is_closed: true, ..lease };
                self.ask(Step::Fencing(closed), RunRequest::Fence(lease.ids.last()).into(), context);
            }
            (Step::Fencing(lease), Ok(Upkeep(UpkeepAnswer::Fenced))) => self.list(lease, lease.ids, context),
            (Step::Listing(lease, ids), Ok(Blobs(page))) => self.listed(lease, ids, &page, context),
            (Step::Voiding(lease, Some(rest)), Ok(Upkeep(UpkeepAnswer::Voided(Some(_))))) => {
                self.list(lease, rest, context);
            }
            (Step::Voiding(lease, None), Ok(Upkeep(UpkeepAnswer::Voided(Some(_)))))
            | (Step::Fencing(lease), Ok(CatalogAnswer::Done)) => {
                self.ask(Step::Forgetting, RunRequest::Forget(lease).into(), context);
            }
            (Step::Closing(_) | Step::Forgetting, Ok(_)) => {}
            (
                Step::Resting
                | Step::Confirming
                | Step::Judging(_)
                | Step::VoidingDoubts(_)
                | Step::Closing(_)
                | Step::Fencing(_)
                | Step::Listing(..)
                | Step::Voiding(..)
                | Step::Forgetting,
                Ok(_) | Err(_),
            ) => (self.ended, self.rests_until) = (Vec::new(), context.rested(true)),
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        if let UpkeepInput::RemovedMany { removal, outcomes } = input {
            self.removed(context.now, removal, &outcomes);
        }
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        Some(format!("blobs in doubt: {}", self.doubts.len()))
    }
}

impl Settling {
    /// These runs have ended.
    pub(super) fn settle(&mut self, ended: Vec<Lease>) {
        self.ended = ended;
    }

    /// A data server may hold this blob without a label, and it may be no version at that time.
    pub(super) fn doubt(&mut self, at: Instant, blob: BlobId) {
        if self.doubts.len() < MAX_DOUBTS {
            self.doubts.insert((at, blob));
        }
    }

    /// A copy without a label stays on its server even if the version is replaced. Within [`LATE`], a recovery could then take it
    /// for the later one.
    pub(super) fn doubt_unlabelled(&mut self, stored: &[BlobId], context: &UpkeepContext<'_>) {
        let blobs = stored.iter().map(|blob| blob.split_shard().0);
        for blob in blobs.filter(|blob| blob.uploader() == context.ids.incarnation()) {
            self.doubt(context.now, blob);
            self.doubt(context.now + LATE, blob);
        }
    }

    /// Doubts a blob of a failed write if this removal fails.
    pub(super) fn await_removal(&mut self, removal: OperationId, blob: BlobId) {
        self.removals.insert(removal, blob);
    }

    fn removed(&mut self, now: Instant, removal: OperationId, outcomes: &[RemoveOutcome]) {
        let is_gone = matches!(outcomes, [RemoveOutcome::Removed | RemoveOutcome::NotHeld]);
        if let Some(blob) = self.removals.remove(&removal).filter(|_| !is_gone) {
            self.doubt(now, blob);
        }
    }

    /// The oldest blob of this run that is in doubt.
    pub(super) fn oldest(&self) -> Option<BlobId> {
        self.doubts.iter().map(|(_, blob)| blob).chain(self.removals.values()).min().copied()
    }

    /// Whether an ended run is being settled, or is about to be.
    pub(super) fn is_settling_runs(&self) -> bool {
        !self.ended.is_empty() || !matches!(self.step, Step::Resting)
    }

    fn begin(&mut self, context: &mut UpkeepContext<'_>) {
        if let Some(lease) = self.ended.pop() {
            return self.ask(Step::Closing(lease), RunRequest::Close(lease).into(), context);
        }
        let due = self.doubts.iter().take_while(|(at, _)| *at <= context.now);
        let doubts: Vec<_> = due.take(context.state.config.page).copied().collect();
        let blobs = BTreeSet::from_iter(doubts.iter().map(|(_, blob)| *blob)).into_iter().collect();
        self.ask(Step::Judging(doubts), CatalogRequest::Settle { blobs, held_on: None }, context);
    }

    fn list(&mut self, lease: Lease, ids: BlobRange, context: &mut UpkeepContext<'_>) {
        let list = CatalogRequest::Blobs { on: None, after: ids.first().before(), limit: context.state.config.page };
        self.ask(Step::Listing(lease, ids), list, context);
    }

    fn listed(&mut self, lease: Lease, ids: BlobRange, page: &[HeldBlob], context: &mut UpkeepContext<'_>) {
        let (mut void, mut rest) = (Vec::new(), Some(ids));
        let kept = &page[..page.partition_point(|held| held.record.blob <= ids.last())];
        for HeldBlob { record, .. } in kept {
            let (before, after) = rest.map_or((None, None), |rest| rest.around(record.blob));
            void.extend(before);
            rest = after;
        }
        context.tell(News::ToLabel(kept.to_vec()));
        void.extend(rest.take_if(|_| kept.len() < context.state.config.page));
        self.ask(Step::Voiding(lease, rest), RunRequest::Void(void).into(), context);
    }

    fn ask(&mut self, step: Step, what: CatalogRequest, context: &mut UpkeepContext<'_>) {
        context.ask_catalog(Self::ID, what);
        self.step = step;
    }
}
