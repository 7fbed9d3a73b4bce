//! The blobs that the in-memory catalog knows, with their copies.
//!
//! A blob is *kept* while it belongs to a version, and *gone* after that. It is *condemned* if it became garbage without ever
//! belonging to one. A *retired* copy no longer counts, and waits to be deleted. A blob's *uploader* is the run of the API server
//! that stored it, and each uploader counts its ids up.
//! Unlike in the glossary, *kept* includes the blobs of live versions, and not only those that an undo window retains.
//!
//! | a blob is           | commit            | version removed or too old | settle      | forget (no copies, old) |
//! |---------------------|-------------------|----------------------------|-------------|-------------------------|
//! | unknown             | → kept            | -                          | → condemned | -                       |
//! | kept                | answers a version | → gone                     | stays       | -                       |
//! | garbage (gone)      | answers a version | -                          | stays       | → unknown               |
//! | garbage (condemned) | refused           | -                          | stays       | → unknown               |
//!
//! A blob that was committed before stays as it is, and the answer is the version that it became. "Too old" means that
//! the bucket's retention no longer keeps the version.
//!
//! For forgotten blobs, the catalog remembers only the last id of each uploader. That is enough to avoid wrong answers:
//! a blob that was condemned still cannot be committed, and a blob that may have been a version is not reported as one
//! that never was.
//!
//! | a copy is   | noted as held | noted as gone | retire, others noted | blob becomes garbage | removed, of garbage |
//! |-------------|---------------|---------------|----------------------|----------------------|---------------------|
//! | (not noted) | → held        | -             | refused              | -                    | -                   |
//! | held        | stays         | → (not noted) | → retired            | stays                | → (not noted)       |
//! | retired     | stays         | → (not noted) | stays                | → held               | -                   |

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Bound;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::CONDEMNED_FACTOR;
use crate::catalog::interface::{Answer, BlobAnswer, GarbageAnswer};
use crate::catalog::outcome::{BlobOutcome, Garbage, NotedCopies};
use crate::object::{BlobId, ObjectPath, Version};
use crate::redundancy::erasure::Holder;

/// All blobs that are not forgotten, and what is remembered of the others.
#[derive(Debug, Clone, Default)]
pub(super) struct Blobs {
    pub(super) by_id: BTreeMap<BlobId, Blob>,
    /// The last condemned blob of each uploader that was forgotten. Neither it nor an earlier one can be committed any
    /// more.
    forgotten: BTreeMap<Incarnation, BlobId>,
    /// The last blob of each uploader that belonged to a version and was forgotten.
    forgotten_versions: BTreeMap<Incarnation, BlobId>,
    /// For tests of damage: a blob that is listed as garbage, although it may have a version.
    pub(super) false_garbage: Option<BlobId>,
}

#[derive(Debug, Clone)]
pub(super) struct Blob {
    pub(super) state: BlobState,
    /// The copies and shards that count.
    pub(super) holders: BTreeSet<ServerAddress>,
    pub(super) retired: BTreeSet<ServerAddress>,
    pub(super) claim: Option<Claim>,
}

/// Whether a blob belongs to a version. For garbage, `was` is the version that it belonged to, if any.
#[derive(Debug, Clone)]
pub(super) enum BlobState {
    Kept { path: ObjectPath, version: Version },
    Garbage { was: Option<Version>, since: WallTime },
}

/// The right of one run of an API server to repair a blob.
#[derive(Debug, Clone, Copy)]
pub(super) struct Claim {
    by: Incarnation,
    until: WallTime,
}

impl Blobs {
    /// Whether the blob belongs or belonged to a version, as far as the catalog remembers.
    pub(super) fn was_committed(&self, blob: BlobId) -> bool {
        match self.by_id.get(&blob).map(|blob| blob.state.outcome()) {
            Some(BlobOutcome::Kept(_) | BlobOutcome::Gone(_)) => true,
            Some(BlobOutcome::Condemned | BlobOutcome::Forgotten) | None => {
                is_at_or_before_last(&self.forgotten_versions, blob)
            }
        }
    }

    /// What has become of a blob that is about to be committed.
    pub(super) fn outcome(&self, blob: BlobId) -> Option<BlobOutcome> {
        match self.by_id.get(&blob) {
            Some(known) => Some(known.state.outcome()),
            None if is_at_or_before_last(&self.forgotten, blob) => Some(BlobOutcome::Condemned),
            None => None,
        }
    }

    /// From now on, no commit accepts this blob or an earlier one of its uploader.
    pub(super) fn fence(&mut self, blob: BlobId) {
        raise_last_blob(&mut self.forgotten, blob);
    }

    /// Tells what has become of a blob. An unknown blob is condemned, so that a commit that is still on its way fails.
    pub(super) fn settle(&mut self, now: WallTime, blob: BlobId, held_on: Option<&ServerAddress>) -> BlobOutcome {
        let condemned = || Blob::new(BlobState::Garbage { was: None, since: now });
        let entry = self.by_id.entry(blob).or_insert_with(condemned);
        entry.note_held(held_on);
        match entry.state.outcome() {
            BlobOutcome::Condemned if is_at_or_before_last(&self.forgotten_versions, blob) => BlobOutcome::Forgotten,
            outcome @ (BlobOutcome::Kept(_)
            | BlobOutcome::Gone(_)
            | BlobOutcome::Condemned
            | BlobOutcome::Forgotten) => outcome,
        }
    }

    pub(super) fn note_holders(&mut self, blob: BlobId, held: &[ServerAddress], gone: &[ServerAddress]) -> Answer {
        if let Some(blob) = self.by_id.get_mut(&blob) {
            blob.note_held(held);
            blob.holders.retain(|holder| !gone.contains(holder));
            blob.retired.retain(|holder| !gone.contains(holder));
        }
        Answer::Done
    }

    /// Stops counting the copy on `server`, if `by` has the claim and all copies in `keep` still count.
    pub(super) fn retire(
        &mut self,
        blob: BlobId,
        by: Incarnation,
        server: &ServerAddress,
        keep: &[ServerAddress],
    ) -> Answer {
        let Some(blob @ Blob { state: BlobState::Kept { .. }, .. }) = self.by_id.get_mut(&blob) else {
            return Answer::Blob(BlobAnswer::Retired(false));
        };
        if blob.claim.is_none_or(|claim| claim.by != by) {
            return Answer::Blob(BlobAnswer::Retired(false));
        }
        let other_copies_count = keep.iter().all(|other| other != server && blob.holders.contains(other));
        if other_copies_count && blob.holders.remove(server) {
            blob.retired.insert(server.clone());
        }
        Answer::Blob(BlobAnswer::Retired(blob.retired.contains(server)))
    }

    /// A page of the garbage that still has recorded copies.
    pub(super) fn garbage(&self, after: Option<BlobId>, limit: usize) -> Answer {
        let garbage = self.after(after).filter_map(|(id, blob)| match blob.state {
            BlobState::Kept { .. } if self.false_garbage != Some(id) => None,
            BlobState::Kept { .. } | BlobState::Garbage { .. } => Some(Garbage { blob: id, holders: blob.holders() }),
        });
        let noted = garbage.filter(|garbage| !garbage.holders.is_empty());
        Answer::Garbage(GarbageAnswer::Listed(noted.take(limit).collect()))
    }

    /// Whether a copy is recorded of a blob that was garbage at this time already.
    pub(super) fn has_garbage_copies(&self, at: WallTime) -> bool {
        let was_garbage = |blob: &&Blob| matches!(blob.state, BlobState::Garbage { since, .. } if since <= at);
        self.by_id.values().filter(was_garbage).any(|blob| !blob.holders.is_empty())
    }

    pub(super) fn note_removed(&mut self, server: &ServerAddress, blobs: &[BlobId]) -> Answer {
        for blob in blobs {
            if let Some(Blob { state: BlobState::Garbage { .. }, holders, .. }) = self.by_id.get_mut(blob) {
                holders.remove(server);
            }
        }
        Answer::Done
    }

    /// Forgets up to `limit` blobs that have no copies left and have been garbage for long enough, oldest first.
    pub(super) fn forget_garbage(&mut self, now: WallTime, age: Duration, limit: usize) -> Answer {
        let forgettable = self.by_id.iter().filter_map(|(id, blob)| match blob.state {
            BlobState::Garbage { since, was } if blob.holders.is_empty() => {
                // Forgetting a condemned blob also refuses its uploader's earlier blobs. Their uploads may still be under way, so
                // this waits longer.
                let age = if was.is_some() { age } else { age.saturating_mul(CONDEMNED_FACTOR) };
                (since + age <= now).then_some((since, *id))
            }
            BlobState::Garbage { .. } | BlobState::Kept { .. } => None,
        });
        let oldest_first: BTreeSet<_> = forgettable.collect();
        let forgotten: Vec<_> = oldest_first.into_iter().take(limit).collect();
        for (_, blob) in &forgotten {
            let was_condemned =
                self.by_id.remove(blob).is_some_and(|blob| blob.state.outcome() == BlobOutcome::Condemned);
            let last_blobs = if was_condemned { &mut self.forgotten } else { &mut self.forgotten_versions };
            raise_last_blob(last_blobs, *blob);
        }
        Answer::Garbage(GarbageAnswer::Forgotten(forgotten.len()))
    }

    pub(super) fn claim(&mut self, now: WallTime, blob: BlobId, by: Incarnation, lasting: Duration) -> Answer {
        let Some(blob @ Blob { state: BlobState::Kept { .. }, .. }) = self.by_id.get_mut(&blob) else {
            return Answer::Blob(BlobAnswer::Claimed(None));
        };
        if blob.claim.is_some_and(|held| held.by != by && held.until > now) {
            return Answer::Blob(BlobAnswer::Claimed(None));
        }
        blob.claim = Some(Claim { by, until: now + lasting });
        let copies = NotedCopies { holders: blob.holders(), retired: blob.retired.iter().cloned().collect() };
        Answer::Blob(BlobAnswer::Claimed(Some(copies)))
    }

    pub(super) fn release(&mut self, blob: BlobId, by: Incarnation) -> Answer {
        if let Some(blob) = self.by_id.get_mut(&blob) {
            blob.claim.take_if(|claim| claim.by == by);
        }
        Answer::Done
    }

    pub(super) fn after(&self, after: Option<BlobId>) -> impl Iterator<Item = (BlobId, &Blob)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.by_id.range((from, Bound::Unbounded)).map(|(id, blob)| (*id, blob))
    }
}

impl Blob {
    pub(super) const fn new(state: BlobState) -> Self {
        Self { state, holders: BTreeSet::new(), retired: BTreeSet::new(), claim: None }
    }

    pub(super) fn for_version(path: ObjectPath, version: Version, holders: &[ServerAddress]) -> Self {
        Self { holders: holders.iter().cloned().collect(), ..Self::new(BlobState::Kept { path, version }) }
    }

    /// Records copies on these servers. A retired copy stays retired.
    fn note_held<'a>(&mut self, on: impl IntoIterator<Item = &'a ServerAddress>) {
        let counting = on.into_iter().filter(|server| !self.retired.contains(*server));
        self.holders.extend(counting.cloned());
    }

    /// Whether the server has a copy or a shard, even a retired one.
    pub(super) fn is_on(&self, server: &ServerAddress) -> bool {
        self.holders.iter().chain(&self.retired).any(|entry| Holder::from_entry(entry).server == *server)
    }

    pub(super) fn holders(&self) -> Vec<ServerAddress> {
        self.holders.iter().cloned().collect()
    }
}

impl BlobState {
    const fn outcome(&self) -> BlobOutcome {
        match self {
            Self::Kept { version, .. } => BlobOutcome::Kept(*version),
            Self::Garbage { was: Some(version), .. } => BlobOutcome::Gone(*version),
            Self::Garbage { was: None, .. } => BlobOutcome::Condemned,
        }
    }
}

/// Whether the map has this blob or a later one for the blob's uploader.
fn is_at_or_before_last(last_blobs: &BTreeMap<Incarnation, BlobId>, blob: BlobId) -> bool {
    last_blobs.get(&blob.uploader()).is_some_and(|last| blob <= *last)
}

/// Records the blob as the last one of its uploader, unless the map has a later one.
fn raise_last_blob(last_blobs: &mut BTreeMap<Incarnation, BlobId>, blob: BlobId) {
    let last = last_blobs.entry(blob.uploader()).or_insert(blob);
    *last = blob.max(*last);
}
