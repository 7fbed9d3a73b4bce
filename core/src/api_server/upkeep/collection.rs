//! Collects the garbage that the catalog lists. Garbage is a blob that no version uses any more. Its copies are removed
//! from the listed holders. Garbage without holders is forgotten once it is old.
//!
//! | state      | event                                 | next                                            |
//! |------------|---------------------------------------|-------------------------------------------------|
//! | resting    | the deadline has passed               | listing; forgetting, if there is more to forget |
//! | listing    | the catalog returns a page of garbage | checking                                        |
//! | listing    | the page is empty                     | forgetting                                      |
//! | checking   | no version has one of the blobs       | clearing                                        |
//! | checking   | one has; or it has again              | resting; the catalog is damaged                 |
//! | clearing   | the `clearance` is over               | confirming                                      |
//! | confirming | the catalog is current                | removing                                        |
//! | confirming | the catalog is stale                  | resting                                         |
//! | removing   | the last removal has ended            | removals are recorded in the catalog; resting   |
//! | forgetting | a full batch, or fewer, was forgotten | resting; after a full batch, forgetting goes on |
//!
//! If the catalog fails, or another API server has the lease, the collection rests and starts again from the beginning.
//!
//! A flipped bit in a row of garbage names a neighbour, which may be alive. So the catalog is also asked for each blob by its id.
//!
//! Right before copies are removed, the latest commits are compared with the catalog once more. A catalog that was just
//! reset to an older state may list blobs as garbage only because it has forgotten their versions.
//!
//! Copies on a server that was given up are recorded as removed. If the server comes back with them, a sweep finds
//! them.

mod clearance;
mod keys;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use self::clearance::{Clearance, Cleared};
use super::context::UpkeepContext;
use super::labelling::LabelOutcome;
use super::leases::Duty;
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use super::throttle::Priority;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, GarbageAnswer, GarbageRequest, RecoveryAnswer, Request,
};
use crate::catalog::stale::CatalogId;
use crate::catalog::{BlobOutcome, Garbage};
use crate::cluster::inventory::MAX_BLOBS_AT_A_TIME;
use crate::http::transfer::RemoveOutcome;
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

/// How many entries are forgotten in one transaction.
const FORGOTTEN_AT_A_TIME: usize = 1000;

/// The running collection, or the next one.
#[derive(Debug, Clone)]
pub(super) struct Collection {
    step: Step,
    after: Option<BlobId>,
    goes_on: Goes,
    /// A blob that was listed as garbage and then had a version. A restore or a recovery in between explains that once.
    suspect: Option<BlobId>,
    page_began: Instant,
    /// When this pass began. `None` once it has met garbage whose successor has no label.
    labelled_until: Option<Instant>,
    /// The catalog that has listed the page. A recovery may make its garbage live again.
    catalog: Option<CatalogId>,
}

/// What to do after resting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Goes {
    Listing,
    Forgetting,
    /// Another API server is collecting.
    Yielding,
}

#[derive(Debug, Clone)]
enum Step {
    Resting {
        until: Instant,
    },
    Listing,
    Checking {
        page: Vec<Garbage>,
    },
    Clearing(Box<Clearance>),
    Confirming(Cleared),
    Removing {
        /// The server of each removal, and the ids under which it stores the copies and shards.
        removals: BTreeMap<OperationId, (ServerAddress, Vec<BlobId>)>,
        /// Whole blobs, by their entry in the catalog.
        gone: BTreeMap<ServerAddress, Vec<BlobId>>,
    },
    Forgetting,
}

impl Task for Collection {
    const ID: TaskId = keys::TASK;

    fn next_step(&self, _: &UpkeepState) -> Option<Instant> {
        if let Step::Resting { until } = self.step { Some(until) } else { None }
    }

    fn step(&mut self, context: &mut UpkeepContext<'_>) {
        if self.next_step(context.state).is_none_or(|at| at > context.now) {
            return;
        }
        self.page_began = context.now;
        self.catalog = context.state.last_commits.catalog();
        match self.goes_on {
            Goes::Yielding => self.over(context),
            Goes::Listing => {
                if self.after.is_none() {
                    self.labelled_until = Some(context.now);
                    context.pass_begins(Duty::Collection, Duration::ZERO);
                }
                let (after, limit) = (self.after, context.state.config.page);
                context.ask_catalog(Self::ID, Request::Garbage(GarbageRequest::List { after, limit }));
                self.step = Step::Listing;
            }
            Goes::Forgetting => self.forget(context),
        }
    }

    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        if let Step::Clearing(clearance) = &mut self.step {
            clearance.catalog_answered(ask, context.if_checked(outcome), context);
            return self.confirm_when_cleared(context);
        }
        match outcome {
            Ok(Answer::Garbage(GarbageAnswer::Listed(page))) if page.is_empty() => {
                if let Some(time) = self.labelled_until.take() {
                    context.tell(News::LabelledUntil(time));
                }
                self.forget(context);
            }
            Ok(Answer::Garbage(GarbageAnswer::Listed(page))) => {
                if page.len() >= context.state.config.page {
                    context.pass_advances(&Duty::Collection);
                }
                let blobs = BTreeSet::from_iter(page.iter().map(|garbage| garbage.blob)).into_iter().collect();
                context.ask_catalog(Self::ID, Request::Blob(BlobRequest::Settle { blobs, held_on: None }));
                self.step = Step::Checking { page };
            }
            Ok(Answer::Blob(BlobAnswer::Settled(outcomes))) => self.checked(&outcomes, context),
            Ok(Answer::Recovery(RecoveryAnswer::Compared(status)))
                if !status.is_stale && self.catalog == Some(status.id) =>
            {
                if let Step::Confirming(cleared) = &mut self.step {
                    let cleared = core::mem::take(cleared);
                    self.remove(cleared, context);
                }
            }
            Ok(Answer::Garbage(GarbageAnswer::Forgotten(forgotten))) if forgotten >= FORGOTTEN_AT_A_TIME => {
                self.goes_on = Goes::Forgetting;
                self.step = Step::Resting { until: context.rest_after(self.page_began, Priority::Normal) };
            }
            Ok(_) | Err(_) => self.over(context),
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        if let UpkeepInput::RemovedMany { removal, outcomes } = input {
            self.removed(removal, &outcomes, context);
        } else if let UpkeepInput::ListedVersions { ask, outcome } = input
            && let Step::Clearing(clearance) = &mut self.step
        {
            if outcome.is_err() {
                // It may work for another API server.
                context.pass_ends(&Duty::Collection, None);
            }
            clearance.described(ask, outcome.ok(), context);
            self.confirm_when_cleared(context);
        }
    }

    fn is_in_pass(&self) -> bool {
        self.after.is_some()
    }

    fn progress(&self, state: &UpkeepState) -> Option<String> {
        Some(format!("copies and shards removed: {}", state.counters.garbage_removed))
    }
}

impl Collection {
    /// Creates the task. The first collection starts at this time.
    pub(super) const fn new(first_at: Instant) -> Self {
        Self {
            step: Step::Resting { until: first_at },
            after: None,
            goes_on: Goes::Listing,
            suspect: None,
            page_began: first_at,
            labelled_until: None,
            catalog: None,
        }
    }

    /// Another API server has the lease, so this collection ends after its page.
    pub(super) const fn give_way(&mut self) {
        self.goes_on = Goes::Yielding;
    }

    /// The removals on one server have ended.
    fn removed(&mut self, removal: OperationId, outcomes: &[RemoveOutcome], context: &mut UpkeepContext<'_>) {
        let Step::Removing { removals, gone } = &mut self.step else { return };
        let Some((server, blobs)) = removals.remove(&removal) else { return };
        for ((blob, shard), outcome) in blobs.into_iter().map(BlobId::split_shard).zip(outcomes) {
            context.state.counters.garbage_removed += u64::from(*outcome == RemoveOutcome::Removed);
            match outcome {
                RemoveOutcome::Removed | RemoveOutcome::NotHeld => {
                    gone.entry(Holder { server: server.clone(), shard }.entry()).or_default().push(blob);
                }
                RemoveOutcome::CannotDelete => {}
                // It may work for another API server.
                RemoveOutcome::Failed(_) => context.pass_ends(&Duty::Collection, None),
            }
        }
        self.note_when_all_are_removed(context);
    }

    fn checked(&mut self, outcomes: &[(BlobId, BlobOutcome)], context: &mut UpkeepContext<'_>) {
        let Step::Checking { page } = &mut self.step else { return };
        let kept = outcomes.iter().find(|(_, outcome)| matches!(outcome, BlobOutcome::Kept(_))).map(|(blob, _)| *blob);
        match (kept, core::mem::replace(&mut self.suspect, kept)) {
            (None, _) => {
                let condemned = outcomes.iter().filter(|(_, outcome)| *outcome == BlobOutcome::Condemned);
                let condemned: BTreeSet<BlobId> = condemned.map(|(blob, _)| *blob).collect();
                self.after = page.last().map(|garbage| garbage.blob);
                self.step = Step::Clearing(Clearance::begin(core::mem::take(page), condemned, context).into());
                self.confirm_when_cleared(context);
            }
            (Some(blob), before) if before == kept => {
                context.catalog_is_damaged(alloc::format!("it lists the blob {blob} of a version as garbage"));
                self.over(context);
            }
            (Some(_), _) => self.step = Step::Resting { until: context.rested(false) },
        }
    }

    pub(super) fn labelled(&mut self, ticket: OperationId, outcome: LabelOutcome, context: &mut UpkeepContext<'_>) {
        if let Step::Clearing(clearance) = &mut self.step {
            clearance.labelled(ticket, outcome);
            self.confirm_when_cleared(context);
        }
    }

    fn confirm_when_cleared(&mut self, context: &mut UpkeepContext<'_>) {
        let Step::Clearing(clearance) = &mut self.step else { return };
        let Some(cleared) = clearance.advance(context) else { return };
        if clearance.lacks_labels {
            self.labelled_until = None;
        }
        context.ask_catalog(Self::ID, context.state.last_commits.to_compare());
        self.step = Step::Confirming(cleared);
    }

    fn remove(&mut self, Cleared { removable, mut needed }: Cleared, context: &mut UpkeepContext<'_>) {
        // Nothing is removed of these blobs. But their holders that were given up are forgotten.
        for garbage in &mut needed {
            garbage.holders.retain(|entry| !context.is_asked(&Holder::from_entry(entry).server));
        }
        let mut held: BTreeMap<ServerAddress, Vec<BlobId>> = BTreeMap::new();
        let mut gone: BTreeMap<ServerAddress, Vec<BlobId>> = BTreeMap::new();
        for Garbage { blob, holders } in removable.into_iter().chain(needed) {
            for entry in holders {
                let holder = Holder::from_entry(&entry);
                if context.state.last_commits.awaits(&holder.server) {
                    // This server may know that the catalog is stale. Its copy stays listed until the next collection.
                } else if context.is_asked(&holder.server) {
                    held.entry(holder.server.clone()).or_default().push(holder.stored_id(blob));
                } else if !context.awaits(&holder.server) {
                    gone.entry(entry).or_default().push(blob);
                }
            }
        }
        let mut removals = BTreeMap::new();
        for (server, blobs) in held {
            // A server may have several forms of each blob of the page.
            for blobs in blobs.chunks(MAX_BLOBS_AT_A_TIME) {
                let removal = context.remove(Self::ID, server.clone(), blobs.to_vec());
                removals.insert(removal, (server.clone(), blobs.to_vec()));
            }
        }
        self.step = Step::Removing { removals, gone };
        self.note_when_all_are_removed(context);
    }

    fn note_when_all_are_removed(&mut self, context: &mut UpkeepContext<'_>) {
        let Step::Removing { removals, gone } = &mut self.step else { return };
        if removals.is_empty() {
            for (server, blobs) in core::mem::take(gone) {
                context.tell_catalog(Request::Garbage(GarbageRequest::NoteRemoved { server, blobs }));
            }
            self.step = Step::Resting { until: context.rest_after(self.page_began, Priority::Normal) };
        }
    }

    fn forget(&mut self, context: &mut UpkeepContext<'_>) {
        let (garbage_age, limit) = (context.state.config.garbage_age, FORGOTTEN_AT_A_TIME);
        context.ask_catalog(Self::ID, Request::Garbage(GarbageRequest::Forget { garbage_age, limit }));
        self.step = Step::Forgetting;
    }

    fn over(&mut self, context: &mut UpkeepContext<'_>) {
        context.pass_ends(&Duty::Collection, None);
        self.after = None;
        self.goes_on = Goes::Listing;
        self.step = Step::Resting { until: context.now + context.state.config.garbage_every };
    }

    pub(super) const fn is_working(&self) -> bool {
        !matches!(self.step, Step::Resting { .. })
    }
}
