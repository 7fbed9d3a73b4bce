//! Tracks all running operations: for which request or task of the upkeep, on which data server, and since when.
//!
//! Every effect for a data server and every completion passes through here. So the health of data servers is judged by
//! all of their work, and the other parts of the API server need not report anything.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::messages::ApiEffect;
use super::messages::upkeep::{UpkeepEffect, UpkeepInput};
use super::messages::versions::VersionEffect;

use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{OperationId, RequestId};
use crate::base::time::Instant;
use crate::cluster::health::Work;
use crate::cluster::inventory::CommittedBlob;
use crate::cluster::membership::Membership;
use crate::http::transfer::{CopyOutcome, RemoveOutcome, TransferFailure, Verdict};
use crate::object::BlobId;

/// The minimum pause between two checks for slow work.
const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(100);
/// If a check runs this much later than planned, this process itself was delayed.
const HELD_UP: Duration = Duration::from_millis(250);

/// All running operations, by the ids of their effects.
#[derive(Debug, Clone, Default)]
pub(super) struct Pending {
    waiting: BTreeMap<OperationId, Entry>,
    /// Operations whose duration is measured, ordered by their start.
    timed: BTreeSet<(Instant, OperationId)>,
    late_copies: usize,
    looked: Instant,
}

/// Who receives the result of an operation.
#[derive(Debug, Clone)]
pub(super) enum Owner {
    Request(RequestId),
    /// A copy that is still being sent although its request is answered.
    LateCopy(LateCopy),
    Upkeep(TaskId),
    /// A locate query, or nothing at all.
    Other,
}

/// The name of a background task, as operators see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TaskId(pub(super) &'static str);

/// A copy that is still being sent.
#[derive(Debug, Clone)]
pub(super) struct LateCopy {
    pub(super) blob: BlobId,
    /// How the catalog lists its holder.
    pub(super) entry: ServerAddress,
    /// `None` if the version was not committed.
    pub(super) committed: Option<Committed>,
}

/// The content of a committed blob, and the label for its holders. That is `None` if the answer to the commit was lost.
#[derive(Debug, Clone, Copy)]
pub(super) struct Committed {
    pub(super) size_bytes: u64,
    pub(super) checksum: Checksum,
    pub(super) label: Option<CommittedBlob>,
}

/// An operation that a request waits for.
pub(super) struct RequestOperation<'a> {
    pub(super) id: OperationId,
    pub(super) request: RequestId,
    /// `None` unless it is work of a data server.
    pub(super) server: Option<&'a ServerAddress>,
}

/// The result of a check for slow work.
#[derive(Debug, Default)]
pub(super) struct Look {
    /// Operations that take too long and that a request waits for.
    pub(super) late: Vec<(OperationId, RequestId)>,
    /// Whether this check runs much later than planned.
    pub(super) was_away: bool,
}

#[derive(Debug, Clone)]
struct Entry {
    owner: Owner,
    assignment: Option<Assignment>,
    /// Whether this is an upload whose whole body the driver holds.
    is_body_held: bool,
    /// Since when its duration is measured for its request only, and not for the health of its server.
    watched_since: Option<Instant>,
}

/// Work that was given to a data server.
#[derive(Debug, Clone)]
struct Assignment {
    server: ServerAddress,
    work: Work,
    /// `None` if the duration depends on the client or on the length of the body.
    timed_since: Option<Instant>,
}

impl Entry {
    const fn new(owner: Owner) -> Self {
        Self { owner, assignment: None, is_body_held: false, watched_since: None }
    }

    fn since(&self) -> Option<Instant> {
        self.assignment.as_ref()?.timed_since.or(self.watched_since)
    }
}

impl Pending {
    /// Records who waits for this completion.
    pub(super) fn waits(&mut self, id: OperationId, owner: Owner) {
        self.waiting.insert(id, Entry::new(owner));
    }

    pub(super) fn owner(&self, id: OperationId) -> Option<&Owner> {
        self.waiting.get(&id).map(|entry| &entry.owner)
    }

    /// How many answers this task waits for.
    pub(super) fn awaited_by(&self, task: TaskId) -> usize {
        self.waiting.values().filter(|entry| matches!(entry.owner, Owner::Upkeep(owner) if owner == task)).count()
    }

    /// The request of this upload is answered, but the upload continues.
    pub(super) fn is_late(&mut self, upload: OperationId, copy: LateCopy) {
        if let Some(entry) = self.waiting.get_mut(&upload) {
            entry.owner = Owner::LateCopy(copy);
            self.late_copies += 1;
        }
    }

    pub(super) const fn late_copies(&self) -> usize {
        self.late_copies
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// The operations that this request waits for.
    pub(super) fn operations_for(&self, request: RequestId) -> Vec<OperationId> {
        let is_of_it = |owner: &Owner| matches!(owner, Owner::Request(waits) if *waits == request);
        self.waiting.iter().filter(|(_, entry)| is_of_it(&entry.owner)).map(|(id, _)| *id).collect()
    }

    /// The operations that any request waits for, oldest first.
    pub(super) fn of_requests(&self) -> impl Iterator<Item = RequestOperation<'_>> {
        self.waiting.iter().filter_map(|(id, entry)| {
            let Owner::Request(request) = entry.owner else { return None };
            let server = entry.assignment.as_ref().map(|assignment| &assignment.server);
            Some(RequestOperation { id: *id, request, server })
        })
    }

    /// Forgets an operation that nothing waits for any more. Its completion may never come.
    pub(super) fn withdraw(&mut self, id: OperationId, membership: &mut Membership) {
        if let Some(Assignment { server, work, timed_since: Some(_) }) =
            self.take(id).and_then(|entry| entry.assignment)
        {
            membership.work_withdrawn(&server, work);
        }
    }

    /// An operation has ended. Returns its owner, if it is known here.
    pub(super) fn ends(
        &mut self,
        now: Instant,
        id: OperationId,
        verdict: Verdict<'_>,
        membership: &mut Membership,
    ) -> Option<Owner> {
        let Entry { owner, assignment, .. } = self.take(id)?;
        if let Some(Assignment { server, work, timed_since }) = assignment {
            match (timed_since, verdict) {
                (Some(since), Some(outcome)) => membership.work_ends(now, &server, work, now - since, outcome),
                (Some(_), None) => membership.work_withdrawn(&server, work),
                (None, Some(Ok(()))) => membership.note_success(now, &server, work),
                (None, Some(Err(failure))) => membership.fails(now, &server, work, failure),
                (None, None) => {}
            }
        }
        Some(owner)
    }

    /// An operation of the upkeep has ended, or reports its progress. Returns its owner, if it is known here.
    /// Also returns how the data server has failed, if it has.
    pub(super) fn upkeep_ends(
        &mut self,
        now: Instant,
        input: &UpkeepInput,
        membership: &mut Membership,
    ) -> (Option<Owner>, Option<String>) {
        const fn verdict<T>(outcome: &Result<T, TransferFailure>) -> Verdict<'_> {
            Some(match outcome {
                Ok(_) => Ok(()),
                Err(failure) => Err(failure),
            })
        }
        let (id, verdict) = match input {
            UpkeepInput::Held { ask, outcome } => (*ask, verdict(outcome)),
            UpkeepInput::Listed { ask, outcome } => (*ask, verdict(outcome)),
            UpkeepInput::ListedVersions { ask, outcome } => (*ask, verdict(outcome)),
            UpkeepInput::Commits { exchange, outcome } => (*exchange, verdict(outcome)),
            // This input comes before the completion.
            UpkeepInput::Transferred { transfer, .. } => return (self.owner(*transfer).cloned(), None),
            // These were no work for a certain data server.
            UpkeepInput::Answered { ask: id, .. }
            | UpkeepInput::UploadRead { read: id, .. }
            | UpkeepInput::Recoded { recode: id, .. } => (*id, None),
            UpkeepInput::Verified { verify, outcome } => (*verify, verdict(outcome)),
            UpkeepInput::Copied { copy, outcome } => (*copy, outcome.verdict()),
            // A server that has done a part of the work is not failing.
            UpkeepInput::CopiedMany { copy, outcomes } => {
                (*copy, outcomes.iter().filter_map(CopyOutcome::verdict).min_by_key(Result::is_err))
            }
            UpkeepInput::RemovedMany { removal, outcomes } => {
                (*removal, outcomes.iter().filter_map(RemoveOutcome::verdict).min_by_key(Result::is_err))
            }
        };
        let work = self.waiting.get(&id).and_then(|entry| entry.assignment.as_ref());
        let error = work.zip(verdict.and_then(Result::err)).map(|(work, failure)| format!("{} {failure}", work.server));
        (self.ends(now, id, verdict, membership), error)
    }

    /// Records the work that this effect gives to data servers, right before the driver carries it out.
    pub(super) fn begins(&mut self, now: Instant, effect: &ApiEffect, membership: &mut Membership) {
        let mut gives = |id: &OperationId, server: &ServerAddress, work, timed_since: Option<Instant>| {
            let entry = self.waiting.entry(*id).or_insert_with(|| Entry::new(Owner::Other));
            let timed_since = timed_since.or(entry.is_body_held.then_some(now));
            entry.assignment = Some(Assignment { server: server.clone(), work, timed_since });
            if let Some(since) = timed_since {
                self.timed.insert((since, *id));
                membership.work_begins(now, server, work);
            }
        };
        match effect {
            ApiEffect::AskDirectly { ask, server, .. } => gives(ask, server, Work::Read, Some(now)),
            ApiEffect::Fetch { fetch, server, .. }
            | ApiEffect::Version(
                VersionEffect::Fetch { fetch, server, .. } | VersionEffect::FetchShard { fetch, server, .. },
            ) => {
                gives(fetch, server, Work::Read, Some(now));
            }
            ApiEffect::Remove { removal, server, .. } => gives(removal, server, Work::Write, Some(now)),
            // The client may send the body slowly, so measuring starts later: see `body_held`.
            ApiEffect::Upload { upload, server, .. } => gives(upload, server, Work::Write, None),
            ApiEffect::Version(VersionEffect::UploadCopies { copies, .. }) => {
                copies.iter().for_each(|(upload, server)| gives(upload, server, Work::Write, None));
            }
            ApiEffect::Version(VersionEffect::UploadShards { shards, .. }) => {
                shards.iter().for_each(|(upload, server, _)| gives(upload, server, Work::Write, None));
            }
            ApiEffect::Version(VersionEffect::StoreMarker { copies, .. }) => {
                copies.iter().for_each(|(upload, server)| gives(upload, server, Work::Write, Some(now)));
            }
            ApiEffect::Upkeep(effect) => match effect {
                UpkeepEffect::AskHeld { ask, server, .. }
                | UpkeepEffect::ListBlobs { ask, server, .. }
                | UpkeepEffect::ListVersions { ask, server, .. } => {
                    gives(ask, server, Work::Read, Some(now));
                }
                UpkeepEffect::ExchangeCommits { exchange, server, .. } => {
                    gives(exchange, server, Work::Read, Some(now))
                }
                UpkeepEffect::Verify { verify, server, .. } => gives(verify, server, Work::Read, None),
                UpkeepEffect::RemoveMany { removal, server, .. } => gives(removal, server, Work::Write, None),
                UpkeepEffect::Copy { copy, to, .. } | UpkeepEffect::CopyMany { copy, to, .. } => {
                    gives(copy, to, Work::Write, None)
                }
                UpkeepEffect::Request { .. } | UpkeepEffect::ReadUpload { .. } | UpkeepEffect::Recode { .. } => {}
            },
            ApiEffect::Bus(_)
            | ApiEffect::Challenge { .. }
            | ApiEffect::ChallengeDisk { .. }
            | ApiEffect::RouteDisk { .. }
            | ApiEffect::Relay { .. }
            | ApiEffect::Respond { .. }
            | ApiEffect::Version(
                VersionEffect::AskCatalog { .. }
                | VersionEffect::Relay { .. }
                | VersionEffect::ReadAhead { .. }
                | VersionEffect::RelayShards { .. }
                | VersionEffect::BreakOff { .. },
            ) => {}
        }
    }

    /// How long an operation has taken so far, if that is measured.
    pub(super) fn lasts(&self, now: Instant, id: OperationId) -> Option<Duration> {
        Some(now - self.waiting.get(&id)?.since()?)
    }

    /// Whether an operation has used up this time, or would exceed it before the next check for slow work. A client then waits no
    /// longer than `timeout`. A short timeout loses at most a tenth.
    pub(super) fn is_overdue(&self, now: Instant, id: OperationId, timeout: Duration) -> bool {
        let margin = LOOK_AGAIN_AFTER.min(timeout / 10);
        self.lasts(now, id).is_some_and(|lasts| lasts >= timeout || lasts + margin > timeout)
    }

    /// Measures a running operation from now on, unless that is done already. This does not affect the health of its server.
    pub(super) fn watch(&mut self, now: Instant, id: OperationId) {
        if let Some(entry) =
            self.waiting.get_mut(&id).filter(|entry| entry.assignment.is_some() && entry.since().is_none())
        {
            entry.watched_since = Some(now);
            self.timed.insert((now, id));
        }
    }

    /// The driver holds the whole body of this upload. From now on, or from its start, the duration depends only on the
    /// data server.
    pub(super) fn body_held(&mut self, now: Instant, upload: OperationId, membership: &mut Membership) {
        let Some(entry) = self.waiting.get_mut(&upload) else { return };
        entry.is_body_held = true;
        if let Some(since) = entry.watched_since.take() {
            self.timed.remove(&(since, upload));
        }
        if let Some(assignment) = &mut entry.assignment
            && assignment.timed_since.is_none()
        {
            assignment.timed_since = Some(now);
            self.timed.insert((now, upload));
            membership.work_begins(now, &assignment.server, assignment.work);
        }
    }

    /// When to check for slow work next.
    pub(super) fn next_look(&self, membership: &Membership) -> Option<Instant> {
        let (since, _) = self.timed.first()?;
        Some((*since + membership.impatient_after()).max(self.looked + LOOK_AGAIN_AFTER))
    }

    /// Checks for slow work if that is due.
    pub(super) fn look(&mut self, now: Instant, membership: &Membership) -> Option<Look> {
        let due = self.next_look(membership).filter(|due| *due <= now)?;
        self.looked = now;
        let timeout = membership.impatient_after();
        let late = self.timed.iter().take_while(|(since, _)| *since + timeout <= now);
        let of_requests = late.filter_map(|(_, id)| match self.waiting.get(id)?.owner {
            Owner::Request(request) => Some((*id, request)),
            Owner::LateCopy(_) | Owner::Upkeep(_) | Owner::Other => None,
        });
        Some(Look { late: of_requests.collect(), was_away: now - due >= HELD_UP })
    }

    fn take(&mut self, id: OperationId) -> Option<Entry> {
        let entry = self.waiting.remove(&id)?;
        if let Some(since) = entry.since() {
            self.timed.remove(&(since, id));
        }
        self.late_copies -= usize::from(matches!(entry.owner, Owner::LateCopy(_)));
        Some(entry)
    }
}

/// Limits how much work is started a second time because the first attempt stalls. It allows only a few percent, so
/// that a busy cluster does not get even more to do.
#[derive(Debug, Clone)]
pub(super) struct SecondTries {
    saved: u32,
}

impl SecondTries {
    /// This many requests earn one second attempt.
    const PRICE: u32 = 20;
    /// The maximum that can be saved up: 32 second attempts.
    const MOST: u32 = 32 * Self::PRICE;

    pub(super) const fn new() -> Self {
        Self { saved: Self::MOST }
    }

    pub(super) fn request_came(&mut self) {
        self.saved = (self.saved + 1).min(Self::MOST);
    }

    pub(super) fn take(&mut self) -> bool {
        let left = self.saved.checked_sub(Self::PRICE);
        self.saved = left.unwrap_or(self.saved);
        left.is_some()
    }
}
