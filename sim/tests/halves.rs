//! The life of a store on one machine: it starts with any of its disks, and more of them fail while it runs. The core decides
//! each start, and an API server hears the heartbeats in virtual time and decides each write. No start may serve an old value.
#![cfg(test)]

mod extent;

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::api_server::ApiServer;
use lode_core::api_server::messages::ApiInput;
use lode_core::base::address::DiskId;
use lode_core::base::id::Incarnation;
use lode_core::base::machine::{Effects, Machine as _};
use lode_core::base::time::Instant;
use lode_core::catalog::stale::{CatalogId, CatalogStatus};
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::config::{ApiConfig, DataConfig};
use lode_core::cluster::wire::{DiskFault, FolderName, Whereabouts};
use lode_core::data_server::DataServer;
use lode_core::data_server::disk_set::{
    Attendance, CatalogFile, CatalogStep, Content, DiskSet, Folder, Place, Plan, Role,
};
use lode_core::redundancy::copies::Copies;
use lode_core::redundancy::space::Space;
use lode_sim::base::chance::stream;

/// The store has one key, and its values count up.
struct Disk {
    folder: Folder,
    value: u64,
    catalog: Option<(CatalogId, u64)>,
}

struct Store {
    disks: Vec<Disk>,
    copies: Copies,
    acknowledged: u64,
    random: fastrand::Rng,
}

impl Store {
    fn new(seed: u64) -> Self {
        let mut random = stream(seed, "halves");
        let disk = |number| {
            let place = Place { folder: format!("/d{number}"), mount_point: format!("/d{number}") };
            Disk {
                folder: Folder { place, content: Content::Empty { exists: true, is_writable: true } },
                value: 0,
                catalog: None,
            }
        };
        let disks: Vec<_> = (0..random.usize(2..=7)).map(disk).collect();
        Self { copies: Copies::UpTo(random.usize(1..=disks.len())), disks, acknowledged: 0, random }
    }

    /// One run of the server. Returns what became of its catalog, and whether that had the last value.
    fn run(&mut self, is_first: bool) -> Option<(CatalogStep, bool)> {
        let mut folders: Vec<_> = self.disks.iter().map(|disk| disk.folder.clone()).collect();
        folders
            .iter_mut()
            .filter(|_| !is_first && self.random.u8(..3) == 0)
            .for_each(|absent| absent.content = Content::Failing);
        let Plan { roles, mut set, unread, .. } = Plan::decide(&folders, false, || self.random.u64(..)).ok()?;
        let id_of = |role: &Role| if let Role::Known(id) | Role::New(id) = role { Some(*id) } else { None };
        let used: BTreeMap<_, _> = roles
            .iter()
            .zip(0..)
            .filter_map(|(role, at)| Some((id_of(role)?, at)))
            .collect::<BTreeMap<DiskId, usize>>();
        let mut attendance = Attendance::new(used.keys().copied().collect());
        attendance.unread = unread;
        let found = set.catalog.own().and_then(|own| self.disks[*used.get(&own.disk)?].catalog);
        let (held, known) = (used.values().map(|at| self.disks[*at].value).max()?, found.map_or(0, |(_, value)| value));
        let file =
            found.map_or(CatalogFile::Lost, |(id, _)| CatalogFile::Found(CatalogStatus { id, is_stale: known < held }));
        let (step, id) = (set.next_step(file, self.copies, &attendance), CatalogId::new(self.random.u64(..)));
        if file != CatalogFile::Lost && !set.may_serve(&attendance) {
            return Some((CatalogStep::Wait, true));
        }
        match step {
            CatalogStep::Rebuild => set.rebuilt(*self.random.choice(used.keys())?, id, &attendance.working),
            CatalogStep::Reconcile => set.reconciled(id, &attendance.working),
            CatalogStep::Use => {}
            CatalogStep::Wait | _ => return Some((step, true)),
        }
        let (own, value) = (set.catalog.own()?, known.max(held));
        for (id, at) in &used {
            self.disks[*at].folder.content = Content::Disk(*id, set.clone());
            self.disks[*at].catalog = (own.disk == *id).then_some((own.id, value));
        }
        let is_current = value == self.acknowledged;
        self.serve(&set, &used);
        Some((step, is_current))
    }

    fn serve(&mut self, set: &DiskSet, used: &BTreeMap<DiskId, usize>) {
        let mut server = ApiServer::new(ApiConfig::default(), Incarnation::new(1)).unwrap().on_disks(set);
        let (own, mut working) = (set.catalog.own().unwrap(), used.clone());
        server.handle(Instant::START, ApiInput::Bus(BusEvent::Up), &mut Effects::new());
        for now in (0..3).map(|beat| Instant::START + Duration::from_secs(5 * beat)) {
            for id in used.keys() {
                let space = Space { free_bytes: 1 << 40, total_bytes: 1 << 40 };
                let disk = DataServer::new(DataConfig::default(), (*id).into(), Incarnation::new(2), space).unwrap();
                let mut heartbeat =
                    disk.found_at(Whereabouts::new("here:1".parse().unwrap(), FolderName::default())).heartbeat();
                if !working.contains_key(id) {
                    DiskFault::Broken.tell(&mut heartbeat);
                }
                server.handle(now, ApiInput::Bus(BusEvent::Heartbeat(heartbeat.into())), &mut Effects::new());
            }
            if server.unready_reason(now).is_none() {
                self.acknowledged += 1;
                self.disks[used[&own.disk]].catalog = Some((own.id, self.acknowledged));
                for at in self.random.choose_multiple(working.values(), self.copies.most()) {
                    self.disks[*at].value = self.acknowledged;
                }
            }
            working.retain(|id, _| *id == own.disk || self.random.u8(..4) > 0);
        }
    }
}

#[test]
fn no_part_of_a_store_goes_on_with_old_values() {
    let mut steps = Vec::new();
    for seed in 0..extent::some_or_all(500, 3000) {
        let mut store = Store::new(seed);
        for (step, is_current) in (0..10).filter_map(|run| store.run(run == 0).filter(|_| run > 0)) {
            assert!(is_current, "seed {seed}, after {step:?}");
            steps.push(step);
        }
    }
    for step in [CatalogStep::Use, CatalogStep::Reconcile, CatalogStep::Rebuild, CatalogStep::Wait] {
        assert!(steps.contains(&step), "no start came to {step:?}");
    }
}
