//! Tells a running mirror what happens to the data disks: they fail, are drained, are forgotten or are replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_io::Timer;
use lode_core::base::address::DiskId;
use lode_core::catalog::mirror::{Site, SiteRole};
use lode_smol::api::Readiness;
use lode_smol::catalog::sqlite::mirror::{Mirror, MirrorSite};
use lode_smol::data::DiskBay;

use super::{MirrorOptions, sites};
use crate::server::all_in_one::replacer::Replacer;
use crate::server::all_in_one::store::Store;

const PERIOD: Duration = Duration::from_millis(500);

pub(in crate::server::all_in_one) struct DiskFollower {
    mirror: Mirror,
    /// The role of a disk that is not being drained.
    role: SiteRole,
    sites: BTreeMap<DiskId, MirrorSite>,
}

impl DiskFollower {
    /// Returns `None` unless the catalog is mirrored.
    pub(in crate::server::all_in_one) fn new(store: &Store, wanted: &MirrorOptions) -> Option<Self> {
        let mirror = store.mirror.clone()?;
        let sites = sites::all(store, &wanted.directories).into_iter().filter_map(|site| Some((site.disk()?, site)));
        let role = sites::role_of_disks(store.mirroring.copies, &wanted.directories);
        Some(Self { mirror, role, sites: sites.collect() })
    }

    /// Never returns, and never waits for a disk. Begin once the API server has heard of the disks, and knows which are drained.
    pub(in crate::server::all_in_one) async fn run(
        mut self,
        replacer: &Replacer,
        bay: &DiskBay,
        readiness: &Readiness,
    ) {
        loop {
            if let Some(in_store) = self.read_store(replacer, readiness) {
                self.sites.retain(|disk, _| in_store.contains(disk));
                let leaving = in_store.iter().copied().filter(|disk| readiness.is_draining(*disk)).collect();
                self.mirror.retain_disks(&in_store, &leaving);
            }
            for (disk, site) in &self.sites {
                let role = if readiness.is_draining(*disk) { SiteRole::Unwanted } else { self.role };
                self.mirror.update_disk(&site.with(role, bay.works(*disk)));
            }
            Timer::after(PERIOD).await;
        }
    }

    /// Adds the disks that have replaced others, and returns all that belong to the store. Returns `None` during a replacement.
    fn read_store(&mut self, replacer: &Replacer, readiness: &Readiness) -> Option<BTreeSet<DiskId>> {
        let store = replacer.try_lock_store()?;
        for disk in &store.disks {
            self.sites.entry(disk.id).or_insert_with(|| {
                let site = Site { disk: Some(disk.id), device: disk.device.clone(), role: self.role, is_healthy: true };
                MirrorSite::new(disk.dir.to_string(), disk.dir.mirror(), site)
            });
        }
        // A drained disk keeps its site until it is taken away, so that its copy can still be moved off it and deleted.
        let has_left = |disk: &DiskId| {
            store.set.replaced.contains(disk) || (readiness.is_forgotten(*disk) && !readiness.is_draining(*disk))
        };
        Some(store.set.disks.keys().copied().filter(|disk| !has_left(disk)).collect())
    }
}
