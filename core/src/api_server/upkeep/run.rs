//! Gives out the ids of this run's blobs, keeps its [lease](crate::catalog::runs) while it writes, and watches those of others.
//!
//! | state   | a write begins | [`PERIOD`] has passed, with writes or doubts | it has passed without | the server stops without doubts |
//! |---------|----------------|----------------------------------------------|-----------------------|---------------------------------|
//! | idle    | → writing      | -                                            | reads the leases      | -                               |
//! | writing | stays          | renews the lease                             | → idle                | → idle                          |
//!
//! If the lease was closed or is gone, the run skips all ids that it covered.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::context::UpkeepContext;
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use crate::api_server::pending::TaskId;
use crate::base::id::{Incarnation, OperationId, RequestId};
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, RunAnswer};
use crate::catalog::runs::{BlobRange, Lease, RESERVED_IDS, RunRequest};
use crate::object::{BlobId, CommitProof};

const PERIOD: Duration = Duration::from_secs(10);

/// A run has ended if the catalog has shown its lease unchanged for this long. Its uploads fail if it lives after all.
const ENDED_AFTER: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
pub(super) struct Run {
    next: u64,
    /// Lower numbers were skipped, or given out before that.
    skipped_to: u64,
    /// The latest blob of each write in progress.
    writes: BTreeMap<RequestId, BlobId>,
    is_writing: bool,
    /// Whether a write has begun since the last renewal.
    has_written: bool,
    /// Whether the catalog should have a lease, by the requests before the one in progress.
    had_lease: bool,
    /// Whether the catalog may have been replaced since the last write began.
    pub(super) may_lack_lease: bool,
    /// Whether the request in progress, if there is one, takes the lease.
    asking: Option<bool>,
    at: Instant,
    /// The leases of others, and since when each is unchanged.
    seen: BTreeMap<Incarnation, (Lease, Instant)>,
    has_read: bool,
    is_ending: bool,
    /// Whether no other API server can use the catalog, so that all other runs have ended.
    pub(super) is_alone: bool,
}

impl Task for Run {
    const ID: TaskId = TaskId("write lease");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        self.asking.is_none().then_some(self.at)
    }

    /// Finds the runs that have ended.
    fn catalog_answered(&mut self, _: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let takes_lease = self.asking.take() == Some(true);
        self.has_read = true;
        let Ok(Answer::Run(RunAnswer::Leases(leases))) = outcome else {
            // Other runs may not reach the catalog either.
            self.seen.clear();
            self.had_lease |= takes_lease;
            if !self.is_ending {
                self.at = self.at.min(context.rested(true));
            }
            return context.tell(News::RunsEnded(Vec::new()));
        };
        let (run, now) = (context.ids.incarnation(), context.now);
        let own = leases.iter().find(|lease| lease.run() == run);
        let last_skipped = BlobId::numbered(run, self.skipped_to - 1);
        if own.map_or(self.had_lease, |own| own.is_closed && own.ids.last() > last_skipped) {
            self.skip();
        }
        self.had_lease = takes_lease && own.is_none_or(|own| !own.is_closed);
        let since = |lease| self.seen.get(&Lease::run(lease)).filter(|seen| seen.0 == lease).map_or(now, |seen| seen.1);
        let others = leases.into_iter().filter(|lease| lease.run() != run || lease.is_closed);
        self.seen = others.map(|lease| (lease.run(), (lease, since(lease)))).collect();
        let has_ended =
            |(lease, since): &&(Lease, Instant)| self.is_alone || lease.is_closed || *since + ENDED_AFTER <= now;
        context.tell(News::RunsEnded(self.seen.values().filter(has_ended).map(|(lease, _)| *lease).collect()));
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.next_deadline(context.state).is_some_and(|at| at <= context.now) {
            context.tell(News::LeaseIsDue);
        }
    }
}

impl Run {
    pub(super) const fn new() -> Self {
        Self {
            next: CommitProof::FIRST_NUMBER,
            skipped_to: CommitProof::FIRST_NUMBER,
            writes: BTreeMap::new(),
            is_writing: false,
            has_written: false,
            had_lease: false,
            may_lack_lease: false,
            asking: None,
            at: Instant::START,
            seen: BTreeMap::new(),
            has_read: false,
            is_ending: false,
            is_alone: false,
        }
    }

    /// A write is about to begin, and needs the lease.
    pub(super) fn will_write(&mut self) {
        self.has_written = true;
        let may_lack_lease = core::mem::take(&mut self.may_lack_lease);
        if !core::mem::replace(&mut self.is_writing, true) || may_lack_lease {
            self.at = Instant::START;
        }
    }

    /// The id of the next blob of this request.
    pub(super) fn begin_blob(&mut self, run: Incarnation, request: RequestId, proof: CommitProof) -> BlobId {
        self.next = proof.next_number(self.next);
        assert!(self.next + RESERVED_IDS < CommitProof::END_OF_NUMBERS, "a run has ids for all its blobs");
        let blob = BlobId::numbered(run, self.next);
        self.next += 1;
        self.will_write();
        self.writes.insert(request, blob);
        blob
    }

    /// Returns the blob of the request, if it was writing one.
    pub(super) fn request_ends(&mut self, request: RequestId) -> Option<BlobId> {
        self.writes.remove(&request)
    }

    /// The catalog has refused this blob as too old. Another run may have settled this one.
    pub(super) fn is_condemned(&mut self, blob: BlobId) {
        if blob >= BlobId::numbered(blob.uploader(), self.skipped_to) {
            self.skip();
        }
    }

    /// The server is about to stop, so the lease is given back as soon as there is no doubt.
    pub(super) fn end(&mut self) {
        (self.is_ending, self.has_written) = (true, false);
        self.has_less_doubt();
    }

    /// A data server has answered about labels.
    pub(super) fn has_less_doubt(&mut self) {
        if self.is_ending && self.is_writing {
            self.at = Instant::START;
        }
    }

    /// Whether the lease is being given back.
    pub(super) fn is_leaving(&self) -> bool {
        self.is_ending && ((self.asking.is_some() && self.had_lease) || (self.is_writing && self.at == Instant::START))
    }

    /// Whether the catalog was asked for the leases of other runs at least once.
    pub(super) const fn has_read(&self) -> bool {
        self.has_read
    }

    /// Asks the catalog. `doubt` is the oldest blob of an ended write that is not settled or labelled yet.
    pub(super) fn renew(&mut self, doubt: Option<BlobId>, context: &mut UpkeepContext<'_>) {
        let by = context.ids.incarnation();
        let oldest = self.writes.values().copied().chain(doubt).min();
        let first = oldest.or(core::mem::take(&mut self.has_written).then(|| BlobId::numbered(by, self.next)));
        let ids = first.and_then(|first| BlobRange::new(first, BlobId::numbered(by, self.next + RESERVED_IDS - 1)));
        if self.is_writing && ids.is_none() {
            // So the next write waits for the catalog, and its lease is there before its blob.
            context.state.is_registered = false;
        }
        (self.is_writing, self.asking, self.at) = (ids.is_some(), Some(ids.is_some()), context.now + PERIOD);
        context.ask_catalog(Self::ID, RunRequest::Renew { by, ids }.into());
    }

    fn skip(&mut self) {
        self.next += RESERVED_IDS;
        (self.skipped_to, self.at) = (self.next, Instant::START);
    }
}
