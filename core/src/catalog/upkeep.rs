//! What API servers ask the catalog in order to repair many blobs at a time, and to divide the upkeep among them.

use super::history::{HistoryAnswer, HistoryRequest};
use super::origins::{OriginAnswer, OriginRequest};
use super::outbox::{OutboxAnswer, OutboxRequest};
use super::records::{CourierRequest, IdentityRequest};
use crate::auth::identity::{Identity, Name};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::runs::{Lease, RunRequest};
use super::{CatalogAnswer, CatalogRequest};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::cluster::wire::OwnerId;
use crate::object::BlobId;
use crate::redundancy::erasure::Settings;

/// A request of the upkeep.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UpkeepRequest {
    /// Carries out these steps in their order, for the run `by` of an API server. Answered by [`UpkeepAnswer::Repairs`].
    Repairs { by: Incarnation, steps: Vec<(BlobId, RepairStep)> },
    /// Carried out by [`records::leases`](super::records::leases).
    Lease(LeaseRequest),
    /// Reads all settings of redundancy. Answered by [`UpkeepAnswer::Redundancy`].
    Redundancy,
}

/// What a repair asks about its blob. Each step is the same as a [request](Self::request) of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepairStep {
    Claim { lasting: Duration },
    Note { held: Vec<ServerAddress>, gone: Vec<ServerAddress> },
    Retire { server: ServerAddress, keep: Vec<ServerAddress> },
    Release,
}

impl RepairStep {
    /// The request that does only this step.
    #[must_use]
    pub fn request(self, blob: BlobId, by: Incarnation) -> CatalogRequest {
        match self {
            Self::Claim { lasting } => CatalogRequest::ClaimRepair { blob, by, lasting },
            Self::Note { held, gone } => CatalogRequest::NoteHolders { blob, held, gone },
            Self::Retire { server, keep } => CatalogRequest::Retire { blob, by, server, keep },
            Self::Release => CatalogRequest::ReleaseRepair { blob, by },
        }
    }
}

/// A request about a lease. Leases only save work: nothing is lost if two API servers believe that they have the same.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum LeaseRequest {
    /// Takes or renews the lease on a task, unless another run has it. Answered by [`UpkeepAnswer::Lease`].
    Take {
        task: String,
        by: Incarnation,
        /// Zero only finds out whether another run has a lease of up to a minute.
        lasting: Duration,
        /// A hash of what the run knows about the data servers.
        view: u64,
        /// The result of another run with the same view will do, if its pass began less than this long ago.
        max_age: Duration,
    },
    /// Gives a lease back, and leaves a result for other runs. Does nothing unless `by` has it. Answered by `Done`.
    Release { task: String, by: Incarnation, result: Option<PassResult> },
    /// Reads the state of rebalancing. With `progress`, it also takes or renews the lease on it, unless another run has that.
    /// Without, it gives the lease back. Answered by [`UpkeepAnswer::Rebalancing`].
    Rebalance { by: Incarnation, lasting: Duration, progress: Option<MoveProgress> },
    /// Pauses rebalancing, or resumes it. Answered by `Done`.
    PauseRebalancing(bool),
    #[doc(hidden)]
    Run(RunRequest),
    /// Adds to the owners whose disks this store uses. Answered by [`UpkeepAnswer::Owners`], as they were before.
    #[doc(hidden)]
    AddOwners(Owners),
    #[doc(hidden)]
    Identity(Box<IdentityRequest>),
    #[doc(hidden)]
    History(Box<HistoryRequest>),
    #[doc(hidden)]
    Outbox(Box<OutboxRequest>),
    #[doc(hidden)]
    Courier(Box<CourierRequest>),
    #[doc(hidden)]
    Origins(Box<OriginRequest>),
}

/// Whose disks a store uses.
#[doc(hidden)]
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Owners {
    pub(crate) ids: BTreeSet<OwnerId>,
    pub(crate) shares_all: bool,
    /// New disks get the id that the first ones have, because older backups know that one.
    pub for_new_disks: Option<OwnerId>,
}

impl Owners {
    /// The operator's word that the store may use all disks on its bus.
    pub const ALL: Self = Self { ids: BTreeSet::new(), shares_all: true, for_new_disks: None };

    pub(crate) fn add(&mut self, other: &Self) {
        self.ids.extend(&other.ids);
        self.shares_all |= other.shares_all;
        self.for_new_disks = self.for_new_disks.or(other.for_new_disks);
    }

    pub(crate) fn contains(&self, id: OwnerId) -> bool {
        self.shares_all || self.ids.contains(&id)
    }
}

/// What a pass over many blobs has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PassResult {
    pub(crate) view: u64,
    pub(crate) took: Duration,
    /// JSON, which only the task itself reads.
    pub(crate) findings: String,
}

/// How far rebalancing has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MoveProgress {
    /// The bytes that were moved since the disks were found uneven.
    pub moved_bytes: u64,
    /// About how many more bytes must move until all disks are equally full.
    pub left_bytes: u64,
}

/// The answer to an [`UpkeepRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum UpkeepAnswer {
    /// The answer to each step.
    Repairs(Vec<CatalogAnswer>),
    Lease(LeaseAnswer),
    Redundancy(Settings),
    Rebalancing {
        is_paused: bool,
        /// The run that has the lease, and what it has last reported.
        holder: Option<(Incarnation, MoveProgress)>,
    },
    /// All leases of runs, as they were before the request.
    #[doc(hidden)]
    Runs(Vec<Lease>),
    #[doc(hidden)]
    Owners(Owners),
    #[doc(hidden)]
    Fenced,
    /// How long ago each range was first named. `None` if the catalog is stale.
    #[doc(hidden)]
    Voided(Option<Vec<Duration>>),
    #[doc(hidden)]
    Identities(Vec<(Name, Identity)>),
    /// Whether the record is the new one now.
    #[doc(hidden)]
    Swapped(bool),
    #[doc(hidden)]
    History(HistoryAnswer),
    #[doc(hidden)]
    Outbox(OutboxAnswer),
    #[doc(hidden)]
    Origins(OriginAnswer),
}

/// Who does a task.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum LeaseAnswer {
    /// The run that has asked. It has the lease, or the holder has another view.
    Proceed,
    /// Another run is doing it.
    Wait,
    /// Another run has finished it this long ago.
    Done { result: PassResult, ago: Duration },
}

impl From<LeaseRequest> for CatalogRequest {
    fn from(request: LeaseRequest) -> Self {
        Self::Upkeep(UpkeepRequest::Lease(request))
    }
}

impl From<IdentityRequest> for CatalogRequest {
    fn from(request: IdentityRequest) -> Self {
        LeaseRequest::Identity(Box::new(request)).into()
    }
}
