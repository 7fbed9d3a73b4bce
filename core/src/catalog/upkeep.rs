//! The values that API servers exchange with the catalog for background maintenance: the steps of repairs, the owner IDs of the
//! store's disks, and the leases and results by which the servers divide tasks among themselves.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::cluster::wire::OwnerId;
pub use crate::compat::catalog::{LeaseRequest, UpkeepAnswer, UpkeepRequest};

/// One step in the repair of a blob. Each step has the same effect as a [request](Self::request) of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepairStep {
    /// Reserves the repair for this long.
    Claim { lasting: Duration },
    /// Records which servers hold a copy, and which no longer do.
    Note { held: Vec<ServerAddress>, gone: Vec<ServerAddress> },
    /// Stops counting the copy on `server`, because the copies on the servers in `keep` are enough.
    Retire { server: ServerAddress, keep: Vec<ServerAddress> },
    /// Gives up the claim early.
    Release,
}

/// The owner IDs of the disks that a store may use. A disk's owner ID names the store that has claimed it.
#[doc(hidden)]
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Owners {
    pub(crate) ids: BTreeSet<OwnerId>,
    /// Whether the store may use all disks, whatever their owner IDs.
    pub(crate) shares_all: bool,
    /// The ID for new disks. It is the ID of the store's first disks, because older backups of the catalog know that one.
    pub for_new_disks: Option<OwnerId>,
}

impl Owners {
    /// Records the operator's decision that the store may use all disks on its message bus.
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
    /// A hash of what the API server knew about the data servers. The result is useful only to servers with the same view.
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

/// Tells a run (process) of an API server whether it should do a background task.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum LeaseAnswer {
    /// The asking run should do the task. Either it has the lease, or the holder has another view of the data servers.
    Proceed,
    /// Another run is doing the task.
    Wait,
    /// Another run has finished it this long ago.
    Done { result: PassResult, ago: Duration },
}
