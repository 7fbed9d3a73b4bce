//! Refuses writes while a store with a catalog of its own has [too few of its disks](crate::data_server::disk_set::Attendance).

use alloc::collections::BTreeSet;
use alloc::format;

use super::ApiServer;
use crate::base::address::{DiskId, ServerAddress};
use crate::cluster::membership::{Member, Membership};
use crate::data_server::disk_set::{DiskSet, may_write};
use crate::http::refusal::Refusal;

/// The disks of a store whose catalog is on one of them.
#[derive(Debug, Clone)]
pub(super) struct OwnDisks {
    all: BTreeSet<ServerAddress>,
    home: ServerAddress,
}

impl ApiServer {
    /// Takes writes only while more than half of these disks work, or half that include the catalog's. Otherwise the others
    /// could recover a catalog without these writes. Forgotten disks do not count. With a shared catalog, this does nothing.
    #[must_use]
    pub fn on_disks(mut self, set: &DiskSet) -> Self {
        let all = set.disks.keys().filter(|disk| !set.replaced.contains(disk)).map(|disk| (*disk).into()).collect();
        self.own_disks = set.catalog.own().map(|own| OwnDisks { all, home: own.disk.into() });
        self
    }

    /// The disk with the store's own catalog, if it hangs.
    pub(super) fn hung_catalog_disk(&self) -> Option<&ServerAddress> {
        let home = &self.own_disks.as_ref()?.home;
        self.membership.member(home)?.health().has_stuck_disk().then_some(home)
    }

    /// Whether this new disk holds all that it should: it works, and a current count has found all copies.
    #[must_use]
    pub fn is_filled(&self, disk: DiskId) -> bool {
        let audited = self.upkeep().and_then(|upkeep| upkeep.audited).filter(|audited| !audited.is_outdated);
        let is_complete = audited.is_some_and(|audited| audited.tally.short == 0 && audited.tally.awaited == 0);
        // Until a disk is given up, its copies may count.
        let is_awaited = |(_, member): (_, &Member)| member.health().sick_by_own_word().is_some();
        is_complete
            && !self.membership.members().any(is_awaited)
            && self.relies_on_catalog()
            && works(&self.membership, &disk.into())
    }
}

impl OwnDisks {
    /// A disk may take the place of another one while the server runs.
    pub(super) fn add(&mut self, disk: DiskId) {
        self.all.insert(disk.into());
    }

    /// Why nothing may be written, if too few of them work.
    pub(super) fn refusal(&self, membership: &Membership) -> Option<Refusal> {
        let counted = || self.all.iter().filter(|disk| !membership.is_forgotten(disk));
        let (all, present) = (counted().count(), counted().filter(|disk| works(membership, disk)).count());
        // A single disk has no other half, and it may still be able to delete.
        (all > 1 && !may_write(present, all - present, works(membership, &self.home))).then(|| {
            let reason = format!(
                "it takes no writes with only {present} of its {all} disks: bring the others back, or run `lode forget` \
                 for those that are lost"
            );
            Refusal::CatalogUnavailable { reason }
        })
    }
}

fn works(membership: &Membership, disk: &ServerAddress) -> bool {
    membership.member(disk).is_some_and(|member| member.health().sick_by_own_word().is_none())
}
