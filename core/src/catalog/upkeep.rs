//! The values that API servers exchange with the catalog in order to repair many blobs at a time, and to divide background
//! maintenance among them.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::cluster::wire::OwnerId;
pub use crate::compat::catalog::{LeaseRequest, UpkeepAnswer, UpkeepRequest};

/// What a repair asks about its blob. Each step is the same as a [request](Self::request) of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepairStep {
    Claim { lasting: Duration },
    Note { held: Vec<ServerAddress>, gone: Vec<ServerAddress> },
    Retire { server: ServerAddress, keep: Vec<ServerAddress> },
    Release,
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
