//! Labels the versions that their writers may have left without a label: those of [runs](crate::catalog::runs) that have ended, and
//! those of this run whose outcome is in doubt. They were not acknowledged, but clients can read them.
//!
//! For a run of an earlier release, it also names the blobs that are no versions in the change log. Other runs wait for the
//! labels instead, and keep their lease if one fails: only the lease tells a repeated import which versions may lack one.
//!
//! | state      | the catalog answers                           | next                                  |
//! |------------|-----------------------------------------------|---------------------------------------|
//! | resting    | (a run has ended, or a doubt is due)          | confirming                            |
//! | confirming | it is current                                 | closing; judging, if no run has ended |
//! | judging    | what has become of the doubtful blobs         | resting                               |
//! | closing    | the lease was unchanged                       | fencing                               |
//! | fencing    | the run can commit no more                    | listing                               |
//! | listing    | a page of its versions; they get their labels | labelling, or voiding the gaps        |
//! | labelling  | (all labels are confirmed, or have failed)    | listing, forgetting or resting        |
//! | voiding    | it is done                                    | listing, forgetting or resting        |
//! | forgetting | the lease is gone                             | resting                               |
//! | any        | anything else, or it fails                    | resting; the work is begun again      |

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::context::UpkeepContext;
use super::labelling::{LabelOutcome, Labelling};
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, RecoveryAnswer, Request, RunAnswer};
use crate::catalog::runs::{BlobRange, Lease, RunRequest};
use crate::catalog::{BlobOutcome, Found, HeldBlob};
use crate::object::BlobId;

/// Further doubts are left to the copy check.
const MAX_DOUBTS: usize = 20_000;

#[derive(Debug, Clone, Default)]
pub(super) struct Settling {
    step: Step,
    rests_until: Instant,
    ended: Vec<Lease>,
    /// Whether a label of the run that is being settled has failed.
    lacks_labels: bool,
    /// Blobs of this run, and when to ask about each.
    doubts: BTreeSet<(Instant, BlobId)>,
}

#[derive(Debug, Clone, Default)]
enum Step {
    #[default]
    Resting,
    Confirming,
    Judging(Vec<(Instant, BlobId)>),
    Closing(Lease),
    Fencing(Lease),
    /// With the ids that are left.
    Listing(Lease, BlobRange),
    Labelling {
        lease: Lease,
        rest: Option<BlobRange>,
        tickets: BTreeSet<OperationId>,
    },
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
        match (core::mem::take(&mut self.step), context.if_checked(outcome)) {
            (Step::Confirming, Ok(Answer::Recovery(RecoveryAnswer::Compared(status)))) if !status.is_stale => {
                self.begin(context)
            }
            (Step::Judging(doubts), Ok(Answer::Blob(BlobAnswer::Settled(outcomes)))) => {
                for doubt in &doubts {
                    self.doubts.remove(doubt);
                }
                for (blob, outcome) in outcomes {
                    if matches!(outcome, BlobOutcome::Kept(_)) {
                        context.tell(News::Kept(blob));
                    }
                }
            }
            (Step::Closing(lease), Ok(Answer::Run(RunAnswer::Leases(leases)))) if leases.contains(&lease) => {
                let closed = Lease { is_closed: true, ..lease };
                self.ask(Step::Fencing(closed), RunRequest::Fence(lease.ids.last()).into(), context);
            }
            (Step::Fencing(lease), Ok(Answer::Run(RunAnswer::Fenced))) => self.list(lease, lease.ids, context),
            (Step::Listing(lease, ids), Ok(Answer::Blob(BlobAnswer::Listed(page)))) => {
                self.listed(lease, ids, &page, context)
            }
            (Step::Voiding(lease, rest), Ok(Answer::Run(RunAnswer::Voided(Some(_))))) => {
                self.go_on(lease, rest, context)
            }
            (Step::Fencing(lease), Ok(Answer::Done)) => self.go_on(lease, None, context),
            (Step::Closing(_) | Step::Forgetting, Ok(_)) => {}
            (
                Step::Resting
                | Step::Confirming
                | Step::Judging(_)
                | Step::Closing(_)
                | Step::Fencing(_)
                | Step::Listing(..)
                | Step::Labelling { .. }
                | Step::Voiding(..)
                | Step::Forgetting,
                Ok(_) | Err(_),
            ) => (self.ended, self.rests_until) = (Vec::new(), context.rested(true)),
        }
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        Some(format!("unconfirmed writes: {}", self.doubts.len()))
    }
}

impl Settling {
    /// These runs have ended.
    pub(super) fn settle(&mut self, ended: Vec<Lease>) {
        self.ended = ended;
    }

    /// This blob may be a version without a label.
    pub(super) fn doubt(&mut self, at: Instant, blob: BlobId) {
        if self.doubts.len() < MAX_DOUBTS {
            self.doubts.insert((at, blob));
        }
    }

    /// The oldest blob of this run that is in doubt.
    pub(super) fn oldest(&self) -> Option<BlobId> {
        self.doubts.iter().map(|(_, blob)| blob).min().copied()
    }

    /// Whether an ended run is being settled, or is about to be.
    pub(super) fn is_settling_runs(&self) -> bool {
        !self.ended.is_empty() || !matches!(self.step, Step::Resting)
    }

    fn begin(&mut self, context: &mut UpkeepContext<'_>) {
        if let Some(lease) = self.ended.pop() {
            self.lacks_labels = false;
            return self.ask(Step::Closing(lease), RunRequest::Close(lease).into(), context);
        }
        let due = self.doubts.iter().take_while(|(at, _)| *at <= context.now);
        let doubts: Vec<_> = due.take(context.state.config.page).copied().collect();
        let blobs = BTreeSet::from_iter(doubts.iter().map(|(_, blob)| *blob)).into_iter().collect();
        self.ask(Step::Judging(doubts), Request::Blob(BlobRequest::Settle { blobs, held_on: None }), context);
    }

    fn list(&mut self, lease: Lease, ids: BlobRange, context: &mut UpkeepContext<'_>) {
        let list = Request::Blob(BlobRequest::List {
            on: None,
            after: ids.first().before(),
            limit: context.state.config.page,
        });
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
        void.extend(rest.take_if(|_| kept.len() < context.state.config.page));
        if ids.first().commit_proof().is_some() {
            return self.await_labels(lease, rest, kept, context);
        }
        context.tell(News::ToLabel(kept.to_vec()));
        self.ask(Step::Voiding(lease, rest), RunRequest::Void(void).into(), context);
    }

    fn await_labels(
        &mut self,
        lease: Lease,
        rest: Option<BlobRange>,
        versions: &[HeldBlob],
        context: &mut UpkeepContext<'_>,
    ) {
        if versions.is_empty() {
            return self.go_on(lease, rest, context);
        }
        let mut tickets = BTreeSet::new();
        for HeldBlob { record, holders, .. } in versions.iter().cloned() {
            tickets.insert(context.await_label(Self::ID, Labelling::of_found(Found { record, holders })));
        }
        self.step = Step::Labelling { lease, rest, tickets };
    }

    pub(super) fn awaits(&self, ticket: OperationId) -> bool {
        matches!(&self.step, Step::Labelling { tickets, .. } if tickets.contains(&ticket))
    }

    pub(super) fn labelled(&mut self, ticket: OperationId, outcome: LabelOutcome, context: &mut UpkeepContext<'_>) {
        let Step::Labelling { lease, rest, ref mut tickets } = self.step else { return };
        tickets.remove(&ticket);
        self.lacks_labels |= outcome == LabelOutcome::Unconfirmed;
        if tickets.is_empty() {
            self.go_on(lease, rest, context);
        }
    }

    fn go_on(&mut self, lease: Lease, rest: Option<BlobRange>, context: &mut UpkeepContext<'_>) {
        match rest {
            Some(rest) => self.list(lease, rest, context),
            None if self.lacks_labels => self.step = Step::Resting,
            None => self.ask(Step::Forgetting, RunRequest::Forget(lease).into(), context),
        }
    }

    fn ask(&mut self, step: Step, what: Request, context: &mut UpkeepContext<'_>) {
        context.ask_catalog(Self::ID, what);
        self.step = step;
    }
}
