//! Requests about where the copies of blobs are and who repairs them, and their answers.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::catalog::outcome::{BlobOutcome, NotedCopies};
use crate::catalog::record::HeldBlob;
use crate::catalog::upkeep::RepairStep;
use crate::object::BlobId;

/// In these requests, `by` is the run of the API server that asks. A *run* is one process, from its start until it exits.
/// *Garbage* is a blob that belongs to no version, and whose copies are to be deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlobRequest {
    /// Finds out for each blob whether it belongs to a version. One that belongs to none becomes garbage, and no commit accepts it
    /// any more. This settles a commit whose outcome is unknown, and it clears unknown blobs from the data servers. Answered by
    /// `Settled`.
    Settle {
        /// No blob may occur twice.
        blobs: Vec<BlobId>,
        /// A data server with a copy of each blob. The copies are recorded as by [`NoteHolders`](Self::NoteHolders).
        held_on: Option<ServerAddress>,
    },
    /// Records which servers hold a copy of a blob, and which no longer do. This also works for garbage, so that a copy that was
    /// made too late is found and removed. Nothing is recorded for an unknown blob, and a [retired](Self::Retire) copy stays
    /// retired until it is gone. Answered by `Done`.
    NoteHolders { blob: BlobId, held: Vec<ServerAddress>, gone: Vec<ServerAddress> },
    /// Lists up to `limit` blobs that belong to versions, ordered by ID. Answered by `Listed`.
    List {
        /// If set, only blobs with a copy or a shard on this server. This is a bare address, without a shard.
        on: Option<ServerAddress>,
        after: Option<BlobId>,
        limit: usize,
    },
    /// Marks the copy on `server` as no longer counting, because those on the servers in `keep` are enough. It may then be
    /// removed. This is granted only if all these copies are recorded, and only to the run that has the
    /// [claim](Self::ClaimRepair): a run that has lost its claim does not know what others have changed since. Answered by
    /// `Retired`.
    Retire { blob: BlobId, by: Incarnation, server: ServerAddress, keep: Vec<ServerAddress> },
    /// Reserves the repair of a blob for a time, which is measured by the catalog's clock. This is granted unless another run has
    /// the claim, or the blob is garbage. Answered by `Claimed`.
    ClaimRepair { blob: BlobId, by: Incarnation, lasting: Duration },
    /// Gives up a claim early. Answered by `Done`.
    ReleaseRepair { blob: BlobId, by: Incarnation },
    /// Carries out the steps of many repairs in one transaction, in their order. Answered by `Repairs`.
    Repairs { by: Incarnation, steps: Vec<(BlobId, RepairStep)> },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlobAnswer {
    /// What has become of each blob, in the order of the request.
    Settled(Vec<(BlobId, BlobOutcome)>),
    Listed(Vec<HeldBlob>),
    /// Whether the copy is retired, by this request or by an earlier one.
    Retired(bool),
    /// Where copies are recorded, or `None` if the claim was refused.
    Claimed(Option<NotedCopies>),
}

impl BlobRequest {
    /// The request that does only one step of a repair.
    #[must_use]
    pub fn for_step(step: RepairStep, blob: BlobId, by: Incarnation) -> Self {
        match step {
            RepairStep::Claim { lasting } => Self::ClaimRepair { blob, by, lasting },
            RepairStep::Note { held, gone } => Self::NoteHolders { blob, held, gone },
            RepairStep::Retire { server, keep } => Self::Retire { blob, by, server, keep },
            RepairStep::Release => Self::ReleaseRepair { blob, by },
        }
    }
}
