//! What an API server knows of disks. It refuses writes while a store with a catalog of its own has
//! [too few of its disks](crate::data_server::disk_set::Attendance).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use crate::base::address::{DiskId, ServerAddress};
use crate::cluster::membership::Membership;
use crate::cluster::wire::FolderName;
use crate::data_server::disk_set::may_write;
use crate::http::refusal::Refusal;

/// The disks of a store that has a catalog of its own.
#[derive(Debug, Clone)]
pub(super) struct OwnDisks {
    pub(super) all: BTreeSet<ServerAddress>,
    /// The disk with the catalog's only copy. `None` if the catalog is mirrored.
    pub(super) home: Option<ServerAddress>,
    /// Whether the operator rescues files from a catalog that may be out of date.
    pub(super) serves_old_state: bool,
}

impl OwnDisks {
    /// A disk may take the place of another one while the server runs.
    pub(super) fn add(&mut self, disk: DiskId) {
        self.all.insert(disk.into());
    }

    /// Whether one of them is missing, hangs or has failed, and has not been given up.
    pub(super) fn is_any_down(&self, membership: &Membership) -> bool {
        self.all.iter().any(|disk| !membership.is_forgotten(disk) && !works(membership, disk))
    }

    /// Why nothing may be written, if too few of them work.
    pub(super) fn refusal(&self, membership: &Membership) -> Option<Refusal> {
        if self.serves_old_state {
            let reason = "it may be out of date, and is served read-only: restart with the missing disks, or with \
                 `--recover-without-missing-disks`";
            return Some(Refusal::CatalogUnavailable { reason: reason.into() });
        }
        let counted = || self.all.iter().filter(|disk| !membership.is_forgotten(disk));
        let (all, present) = (counted().count(), counted().filter(|disk| works(membership, disk)).count());
        // With a mirror, any half may write: the other half cannot start without it.
        let wins_tie = self.home.as_ref().is_none_or(|home| works(membership, home));
        // A single disk has no other half, and it may still be able to delete.
        (all > 1 && !may_write(present, all - present, wins_tie)).then(|| {
            // `lode forget` writes to the catalog, which a mirror does not allow without a majority.
            let forget = if self.home.is_some() {
                "run `lode forget`"
            } else {
                "restart with `--recover-without-missing-disks` and then run `lode forget`"
            };
            let reason = format!(
                "it accepts no writes with only {present} of its {all} disks: bring the others back, or {forget} for \
                 those that are lost"
            );
            Refusal::CatalogUnavailable { reason }
        })
    }
}

pub(super) fn works(membership: &Membership, disk: &ServerAddress) -> bool {
    membership.member(disk).is_some_and(|member| member.health().sick_by_own_word().is_none())
}

/// What is known of each disk. There are at most twice as many as there may be members.
pub(super) type KnownDisks = BTreeMap<DiskId, KnownDisk>;

#[derive(Debug, Clone)]
pub(super) struct KnownDisk {
    /// `None` until the disk is heard.
    pub(super) endpoint: Option<ServerAddress>,
    pub(super) folder: FolderName,
}
