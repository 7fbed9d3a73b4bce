//! What a start does with the catalog on the store's own disks.
//!
//! | the catalog is                   | and                                             | step      |
//! |----------------------------------|-------------------------------------------------|-----------|
//! | not made yet                     |                                                 | rebuild   |
//! | lost                             | too few disks are there to find all objects     | wait      |
//! | lost                             |                                                 | rebuild   |
//! | stale, or has another id         |                                                 | reconcile |
//! | there                            | a disk is back that it was made without         | reconcile |
//! | partial                          | the last missing disk is replaced or forgotten  | reconcile |
//! | there                            |                                                 | use       |

use alloc::collections::BTreeSet;
use alloc::string::String;

use super::{Attendance, CatalogHome, DiskSet, OwnCatalog};
use crate::base::address::{DiskId, ServerAddress};
use crate::catalog::stale::{CatalogId, CatalogStatus};
use crate::cluster::wire::DiskFault;
use crate::redundancy::copies::Copies;
use crate::redundancy::erasure::Holder;

/// Why a catalog counts as lost. The text follows "the catalog is lost, because".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CatalogLoss {
    #[error("its disk is gone")]
    DiskGone,
    #[error("{0}")]
    DiskFailed(DiskFault),
    #[error("its file was removed, replaced or set aside, or cannot be reached or synced")]
    FileGone,
    #[error("its file is empty")]
    Empty,
    #[error("its file is damaged ({0})")]
    Damaged(String),
    #[error("it contradicts itself ({0})")]
    Contradiction(String),
}

impl OwnCatalog {
    /// Why this catalog is lost although its file opens, if it is. `is_new` says that it knows of no blob. One
    /// with another id and some content is a backup, which saves work.
    #[must_use]
    pub fn loss(self, status: CatalogStatus, is_new: bool) -> Option<CatalogLoss> {
        (is_new && status.id != self.id).then_some(CatalogLoss::Empty)
    }
}

/// Decides when a start reads the whole file of its catalog to look for damage. That takes long, so it needs a reason. A damaged
/// file is set aside, and the start begins again without it. Any other failure may pass, and the catalog is then better than a
/// rebuilt one.
///
/// | the file is checked | if                                                                                |
/// |---------------------|-----------------------------------------------------------------------------------|
/// | before it is opened | the last run has failed before its own check, so that damage may have ended it    |
/// | before it is mended | always: damage can make it look stale, and a recovery would believe what it reads |
/// | after a failure     | always, whatever has failed                                                       |
#[derive(Debug, Clone, Default)]
pub struct CatalogStart {
    loss: Option<CatalogLoss>,
    is_whole: bool,
}

impl CatalogStart {
    /// Whether to check the file before this step.
    #[must_use]
    pub fn checks_before(&self, step: CatalogStep) -> bool {
        step == CatalogStep::Reconcile && !self.is_whole
    }

    /// Takes note of what a check has found. Returns whether the start begins again. It does so only once: if the new catalog
    /// is damaged, too, a third one would be no better.
    pub fn checked(&mut self, damage: Option<String>) -> bool {
        self.is_whole = damage.is_none();
        let begins_again = damage.is_some() && self.loss.is_none();
        self.loss = self.loss.take().or(damage.map(CatalogLoss::Damaged));
        begins_again
    }

    /// The loss that a check has found. The file is then not opened again, even if it could not be set aside.
    #[must_use]
    pub const fn loss(&self) -> Option<&CatalogLoss> {
        self.loss.as_ref()
    }
}

/// What was found where the catalog should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum CatalogFile {
    /// Its disk is absent, or the file is gone, empty or damaged.
    Lost,
    /// It opens, and was compared with what the disks remember.
    Found(CatalogStatus),
    /// It opens, but is a restored backup. The disks hear of commits a second late, so after a crash it may lack acknowledged
    /// changes although it knows all that they remember.
    Restored,
}

/// What makes the catalog fit the disks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum CatalogStep {
    Use,
    /// Add what the disks hold and the catalog lacks.
    Reconcile,
    /// Make the next generation from what the disks hold.
    Rebuild,
    /// A rebuilt catalog could lack objects and say that they do not exist, so the operator has to ask for it.
    Wait,
}

impl DiskSet {
    /// The next step if all disks are filled. `unread` is [that of the plan](super::Plan::unread).
    #[must_use]
    pub fn catalog_step(
        &self,
        file: CatalogFile,
        copies: Copies,
        working: &BTreeSet<DiskId>,
        unread: &BTreeSet<DiskId>,
    ) -> CatalogStep {
        self.next_step(file, copies, &Attendance { unread: unread.clone(), ..Attendance::new(working.clone()) })
    }

    /// The next step. `copies` are those of the weakest setting.
    #[must_use]
    pub fn next_step(&self, file: CatalogFile, copies: Copies, attendance: &Attendance) -> CatalogStep {
        let Some(own) = self.catalog.own() else { return CatalogStep::Rebuild };
        let status = match file {
            CatalogFile::Found(status) => status,
            CatalogFile::Restored => return CatalogStep::Reconcile,
            CatalogFile::Lost if self.may_recover(copies, attendance) => return CatalogStep::Rebuild,
            CatalogFile::Lost => return CatalogStep::Wait,
        };
        let Attendance { working, unread, .. } = attendance;
        let can_be_whole = own.is_partial && self.missing(working).is_empty();
        let lacks_something = status.is_stale || status.id != own.id || !unread.is_disjoint(working);
        if lacks_something || can_be_whole { CatalogStep::Reconcile } else { CatalogStep::Use }
    }

    /// Whether a catalog that lists these holders seems to be the backup of another store. A recovery would merge it with this
    /// store, whose objects its access keys could then read. `holders` are the entries of some of its blobs.
    #[doc(hidden)]
    #[must_use]
    pub fn is_foreign_catalog(&self, id: CatalogId, holders: &[ServerAddress]) -> bool {
        let is_current = self.catalog.own().is_some_and(|own| own.id == id);
        let mut disks = holders.iter().filter_map(|entry| Holder::from_entry(entry).server.disk());
        let names_own_disk = disks.any(|disk| self.disks.contains_key(&disk));
        !is_current && !holders.is_empty() && !names_own_disk
    }

    /// Records that a catalog with this id was made on `disk`, from the disks that work.
    pub fn rebuilt(&mut self, disk: DiskId, id: CatalogId, working: &BTreeSet<DiskId>) {
        let (generation, is_partial) = (self.catalog.generation() + 1, !self.missing(working).is_empty());
        self.catalog = CatalogHome::Own(OwnCatalog { generation, disk, id, is_partial });
        self.revision += 1;
    }

    /// Records that the catalog was reconciled with the disks that work, and now has this id. A disk that is absent may hold
    /// what the catalog lacks, so this is a new generation, too.
    pub fn reconciled(&mut self, id: CatalogId, working: &BTreeSet<DiskId>) {
        if let Some(own) = self.catalog.own() {
            self.rebuilt(own.disk, id, working);
        }
    }
}
