//! The faults of a disk when they strike the catalog. Each ends with a recovery, and needs upkeep.

use super::FaultKind;
use crate::base::node::Node;

/// What the catalog loses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CatalogLoss {
    /// An empty catalog takes its place.
    Everything,
    /// It goes back to the beginning of the fault, as with a backup. No API server uses it before the recovery.
    LatestCommits,
    /// It no longer finds a blob by its id, or lists it as garbage. The operator sets it aside, and recovers an empty one.
    OneEntry,
}

impl CatalogLoss {
    pub(crate) const ALL: [Self; 3] = [Self::Everything, Self::LatestCommits, Self::OneEntry];

    /// `None` for all other faults.
    pub(crate) fn from_fault(fault: &FaultKind) -> Option<Self> {
        Self::ALL.into_iter().find(|loss| loss.fault() == *fault)
    }

    pub(crate) const fn fault(self) -> FaultKind {
        let node = Node::Catalog;
        match self {
            Self::Everything => FaultKind::BlankDisk { node },
            Self::LatestCommits => FaultKind::PowerLoss { node },
            Self::OneEntry => FaultKind::BitRot { node },
        }
    }
}
