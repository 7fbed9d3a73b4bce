//! Keeps two parts of a store from going on without each other. This is only for a catalog on the store's own disks.
//!
//! | a server may               | with                                                                                   |
//! |----------------------------|----------------------------------------------------------------------------------------|
//! | start, and take writes     | more than half of its disks, or half that include the catalog's                        |
//! | recover its catalog        | more filled disks than absent ones, if the others cannot hold all copies of an object  |
//! | make disks of its folders  | filled disks that could take writes, if it replaces no more than the setting survives  |
//!
//! A [mirrored catalog](crate::catalog::mirror) is on no single disk. It decides by itself whether a half may start.
//!
//! So the disks of a recovery always overlap with those of each write before it. A new disk is *unfilled* until all copies
//! were made once: before that, it may lack what it should hold.

use alloc::collections::BTreeSet;
use core::cmp::Ordering;

use super::DiskSet;
use crate::base::address::DiskId;
use crate::redundancy::copies::Copies;

/// The disks that work at a start.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Attendance {
    pub working: BTreeSet<DiskId>,
    /// Those that are new, or have not been filled since they were.
    pub unfilled: BTreeSet<DiskId>,
    /// See [`Plan::unread`](super::Plan::unread).
    pub unread: BTreeSet<DiskId>,
    /// Whether the operator has said to do without the others.
    pub is_enough: bool,
    /// Whether they know their copy of a mirrored catalog to be current. `None` if they have no such copy.
    pub has_current_mirror: Option<bool>,
}

impl Attendance {
    /// These disks work. All are filled, and have seen the present catalog being made.
    #[must_use]
    pub const fn new(working: BTreeSet<DiskId>) -> Self {
        Self { working, unfilled: BTreeSet::new(), unread: BTreeSet::new(), is_enough: false, has_current_mirror: None }
    }

    fn filled(&self) -> usize {
        self.working.difference(&self.unfilled).count()
    }
}

/// Whether the disks that are present may take writes.
pub(crate) fn may_write(present: usize, absent: usize, has_catalog: bool) -> bool {
    match present.cmp(&absent) {
        Ordering::Greater => true,
        Ordering::Equal => has_catalog,
        Ordering::Less => false,
    }
}

impl DiskSet {
    /// Whether a server on these disks takes writes.
    #[must_use]
    pub fn takes_writes(&self, working: &BTreeSet<DiskId>) -> bool {
        let missing = self.missing(working).len();
        self.catalog.own().is_none_or(|own| may_write(working.len(), missing, working.contains(&own.disk)))
    }

    /// Whether a start may serve a catalog that is a single file. The absent disks may otherwise have recovered another one, and
    /// gone on with that.
    #[must_use]
    pub fn may_serve(&self, attendance: &Attendance) -> bool {
        attendance.is_enough || self.takes_writes(&attendance.working)
    }

    /// Whether a start may make disks of its empty folders. They may be places at which disks are yet to be mounted. `copies`
    /// are those of the weakest setting.
    #[must_use]
    pub fn admits_new_disks(&self, copies: Copies, attendance: &Attendance) -> bool {
        let Some(own) = self.catalog.own() else { return true };
        let absent = self.absent(attendance);
        let has_catalog = attendance.has_current_mirror.unwrap_or_else(|| attendance.working.contains(&own.disk));
        let is_survived = self.replaced.is_empty() || self.empty(attendance) < copies.most();
        attendance.is_enough || absent == 0 || (is_survived && may_write(attendance.filled(), absent, has_catalog))
    }

    /// Whether a catalog that is made from these disks can be believed to have all objects.
    pub(super) fn may_recover(&self, copies: Copies, attendance: &Attendance) -> bool {
        let absent = self.absent(attendance);
        let lacking = self.missing(&attendance.working).len() + self.empty(attendance);
        attendance.is_enough || absent == 0 || (attendance.filled() > absent && lacking < copies.most())
    }

    /// Whether each acknowledged write can be read from the filled disks that work: the entries of the change log, and the objects
    /// that refer to parts. `copies` are those of the weakest setting. A quorum of shards survives only one disk.
    #[must_use]
    pub fn has_all_writes(&self, copies: Copies, attendance: &Attendance) -> bool {
        let lacking = self.missing(&attendance.working).len() + self.empty(attendance);
        lacking == 0 || (lacking == 1 && matches!(copies, Copies::Exactly(2..)))
    }

    /// How many disks do not work, with the replaced ones.
    fn absent(&self, attendance: &Attendance) -> usize {
        self.disks.keys().filter(|disk| !attendance.working.contains(disk)).count()
    }

    /// How many disks lack their content. A replaced disk and its successor count as one.
    fn empty(&self, attendance: &Attendance) -> usize {
        self.replaced.len().max(attendance.unfilled.intersection(&attendance.working).count())
    }
}
