//! All cases in which a recovery is not held to [the rule](super::rule). Each is a limit that the manual states, in
//! `runtime-smol/docs/durability.md` under "Limits of a recovery". A run counts how often each one has applied.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::catalog::changes::{self, Subject};
use lode_core::object::{BlobId, ObjectPath};

use super::content::Content;
use super::{Disks, Truth};
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::history::survival::is_readable;
use crate::history::{HoldingEnd, NameId};
use crate::plan::kind::Kind;
use crate::world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::world) enum Exemption {
    /// Faults have destroyed all that told of a version of the key.
    DestroyedVersion,
    /// They have destroyed a batch of the change log, which may have told of anything.
    DestroyedLog,
    /// A disk or a backup has an object of the key, and is older than its expired tombstone.
    ExpiredTombstone,
    /// To free a full disk, a version of the key was removed before the log told of that.
    FullDisk,
    /// The clock of the catalog was set. A recovery orders buckets and log entries by it.
    CatalogClock,
    /// Servers have used a restored backup without a recovery.
    UnrecoveredBackup,
    /// Two data servers have had one address, so a recovery reads only one of them.
    UnreadDisk,
}

impl From<Exemption> for InnerPoint {
    fn from(exemption: Exemption) -> Self {
        match exemption {
            Exemption::DestroyedVersion => Self::ExemptDestroyedVersion,
            Exemption::DestroyedLog => Self::ExemptDestroyedLog,
            Exemption::ExpiredTombstone => Self::ExemptExpiredTombstone,
            Exemption::FullDisk => Self::ExemptFullDisk,
            Exemption::CatalogClock => Self::ExemptCatalogClock,
            Exemption::UnrecoveredBackup => Self::ExemptUnrecoveredBackup,
            Exemption::UnreadDisk => Self::ExemptUnreadDisk,
        }
    }
}

/// What is exempt in one recovery.
#[derive(Debug, Clone, Default)]
pub(in crate::world) struct Exempt {
    pub(super) keys: BTreeMap<ObjectPath, Exemption>,
    pub(super) is_log_destroyed: bool,
}

impl Exempt {
    pub(super) fn of_key(&self, path: &ObjectPath) -> Option<Exemption> {
        self.keys.get(path).copied().or(self.is_log_destroyed.then_some(Exemption::DestroyedLog))
    }

    /// The tombstones of these keys have expired since a backup or a copy of a disk was made.
    pub(in crate::world) fn add_expired(&mut self, keys: BTreeSet<ObjectPath>) {
        self.keys.extend(keys.into_iter().map(|path| (path, Exemption::ExpiredTombstone)));
    }
}

impl World<'_> {
    /// Why no recovery is judged in this run, if none is.
    pub(in crate::world) fn exemption_of_run(&self) -> Option<Exemption> {
        let mut steps = self.plan.faults.iter().filter(|fault| fault.kind.kind() == Kind::WallClockStep);
        if steps.any(|fault| fault.kind.subject().ends().0 == Node::Catalog) {
            Some(Exemption::CatalogClock)
        } else if self.is_set_back() {
            Some(Exemption::UnrecoveredBackup)
        } else {
            (!self.twins.is_empty()).then_some(Exemption::UnreadDisk)
        }
    }

    /// What is exempt if these disks are read. It includes what was exempt in the recoveries that the servers went on with.
    pub(super) fn exempt(&self, real: &Content, disks: &Disks) -> Exempt {
        let mut exempt = self.recoveries.exempt.clone();
        let ledger = &self.recoveries.ledger;
        let needed = real.all().map(|(path, record)| (path, record.blob));
        let removed = real.marked.iter().filter_map(|subject| {
            if let Subject::Removal { path, blob, .. } = subject { Some((path, *blob)) } else { None }
        });
        for (path, blob) in needed.chain(ledger.possibly_needed()).chain(removed.clone()) {
            if self.is_destroyed(blob, disks) {
                exempt.is_log_destroyed |= *path == changes::path() && disks.of_blob(blob).next().is_none();
                exempt.keys.insert(path.clone(), Exemption::DestroyedVersion);
            }
        }
        for (path, blob) in removed {
            if self.known_blob(&blob.name()).is_some_and(|name| self.recoveries.freed_for_space.contains(&name)) {
                exempt.keys.insert(path.clone(), Exemption::FullDisk);
            }
        }
        for copy in &disks.copies {
            let path = &copy.description.path;
            if copy.label.is_some_and(|label| Some(&label.written) <= self.recoveries.expired.get(path)) {
                exempt.keys.insert(path.clone(), Exemption::ExpiredTombstone);
            }
        }
        exempt
    }

    /// The blobs that the real catalog had removed, and that a recovery has brought back under one of the exemptions. If they come
    /// from a backup, their data may be gone.
    pub(super) fn blobs_brought_back(&self, truth: &Truth, recovered: &Content) -> Vec<(NameId, Exemption)> {
        let live: BTreeSet<BlobId> = truth.real.all().map(|(_, record)| record.blob).collect();
        let is_log_behind = !truth.real.marked.is_empty();
        let mut back = Vec::new();
        for (path, record) in recovered.all().filter(|(_, record)| !live.contains(&record.blob)) {
            let Some(name) = self.known_blob(&record.blob.name()) else { continue };
            if let Some(exemption) = truth.exempt.of_key(path) {
                back.push((name, exemption));
            } else if is_log_behind && self.recoveries.freed_for_space.contains(&name) {
                back.push((name, Exemption::FullDisk));
            }
        }
        back
    }

    /// Why the catalog may list this blob although no disk has it, if it may.
    pub(in crate::world) fn exemption_of_missing_blob(&self, name: NameId) -> Option<Exemption> {
        self.recoveries.brought_back.get(&name).copied()
    }

    /// Whether a fault has struck this blob, and what is left cannot be read or has no label. The second can happen to a write that was
    /// acknowledged while one of its disks hung.
    fn is_destroyed(&self, blob: BlobId, disks: &Disks) -> bool {
        let Some(name) = self.known_blob(&blob.name()) else { return false };
        let can_be_read = is_readable(disks.of_blob(blob).filter_map(|copy| self.known_blob(&copy.blob.name())));
        // With timeouts below the usual delays, a healthy disk seems to hang, too.
        let is_label_due = self.recoveries.disturbed.is_none() && self.faults.is_empty() && self.is_patient();
        if can_be_read && (is_label_due || disks.of_blob(blob).any(|copy| copy.label.is_some())) {
            return false;
        }
        let mut holdings = self.history.holdings.iter().filter(|holding| holding.name.whole() == name);
        holdings.any(|holding| {
            holding.ended_by == Some(HoldingEnd::DiskBlanked)
                || holding.rotten.is_some()
                || Some(holding.node) == disks.lost
        })
    }
}
