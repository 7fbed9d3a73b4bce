//! The disks of a `lode server`, and the [set](lode_core::data_server::disk_set) that each of them records in its `disk.json`.
//!
//! `store/plan.rs` builds a [`Store`] from the surveyed directories, and `store/create.rs` turns empty directories into disks.

mod create;
mod mirrored;
mod plan;
mod secrets;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::catalog::stale::CatalogId;
use lode_core::data_server::disk_set::{Attendance, CatalogHome, Devices, DiskSet};
use lode_core::redundancy::placement::hardware::HardwareName;
use lode_smol::catalog::settings::SettingsKey;
use lode_smol::catalog::sqlite::mirror::{Mirror, Series};
use lode_smol::http::client::HttpClient;
use lode_smol::recovery::{known_peers, tell_former};

use super::disk_file::{DiskFile, Mirroring};
use super::folder::{DISK_FILE, Dir, ROOT_KEY, cannot_write, write_failed};
use crate::startup::failure::Failure;

pub(super) struct Store {
    /// All disks of the store, including the absent ones, and the place of the catalog.
    pub(super) set: DiskSet,
    /// On one machine, this encrypts the copy of the access keys and settings on the disks.
    pub(super) settings_key: SettingsKey,
    pub(super) mirroring: Mirroring,
    /// The catalog directories that work.
    pub(super) catalog_directories: Vec<CatalogDirectory>,
    /// The running mirror of the catalog.
    pub(super) mirror: Option<Mirror>,
    /// The disks that work, in the order in which they were given.
    pub(super) disks: Vec<Disk>,
    /// The disks that were absent when the present catalog was made, so that it may lack what they hold.
    unread: BTreeSet<DiskId>,
    /// At the first start after `lode catalog move`, this is the ID that the shared catalog must have.
    pub(super) moved_catalog: Option<CatalogId>,
    /// Whether this start has removed forgotten disks from the set. Their copies may not have been made again yet.
    pub(super) has_dropped_disks: bool,
    /// Whether this is the store's first start.
    pub(super) is_new: bool,
}

pub(super) struct Disk {
    pub(super) id: DiskId,
    pub(super) dir: Dir,
    /// The name of its device, which is looked up once because that may hang later.
    pub(super) device: HardwareName,
    /// The mirror that its `disk.json` named at the start.
    pub(super) series: Option<Series>,
    /// Whether its `disk.json` had the latest set of all disks with secrets. A disk that was absent may have missed a change.
    is_current: bool,
    /// Whether the directory was empty, and becomes a disk now.
    pub(super) is_new: bool,
    /// Whether it has joined an existing store, and does not have all of its copies and shards yet.
    pub(super) is_unfilled: bool,
    /// Whether it was drained, and must not get the root key or the settings key again.
    pub(super) is_erased: bool,
    /// Keeps other servers out of the directory. A new disk may have no lock until it is created.
    lock: Option<File>,
}

/// A directory that `--catalog-dirs` names, or has named.
pub(super) struct CatalogDirectory {
    pub(super) path: PathBuf,
    pub(super) mount_point: PathBuf,
    pub(super) device: HardwareName,
}

/// Where the command line says that the catalog is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CatalogKind {
    /// It is an SQLite file on one of the disks.
    Own,
    /// It is a PostgreSQL database that several machines share.
    Shared,
}

/// What to do if objects, or a newer catalog, may exist only on missing disks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MissingDisks {
    /// Serve nothing until the disks are back.
    Wait,
    /// Serve what a catalog on the other disks lists, as `--read-only-without-missing-disks` asks.
    ReadOnly,
    /// Continue without them, as `--recover-without-missing-disks` asks.
    GiveUp,
}

impl Disk {
    /// Call this before a write. Disks are reached by their paths, and another one may have been mounted since the survey.
    ///
    /// # Errors
    /// If the directory holds no disk now, or another one. A disk that merely fails is left to the write.
    pub(super) fn check_identity(&self) -> Result<(), Failure> {
        let is_swapped = match fs::read(self.dir.file(DISK_FILE)) {
            Ok(bytes) => DiskFile::parse(&bytes).is_ok_and(|file| file.disk != self.id),
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        };
        if is_swapped {
            return Err(Failure::Start(format!(
                "{} no longer holds {}: the disk was swapped, unmounted or emptied. Check the mounts, and start the server again",
                self.dir, self.id
            )));
        }
        Ok(())
    }
}

impl Store {
    /// # Errors
    /// If a disk was [swapped](Disk::check_identity).
    pub(super) fn check_identities(&self) -> Result<(), Failure> {
        self.disks.iter().try_for_each(Disk::check_identity)
    }

    /// Writes the set to all disks that work. The disk with the catalog comes first. On the others, it also sets aside
    /// any outdated catalog, unless that is a backup which is about to replace a lost one.
    ///
    /// # Errors
    /// If the catalog's disk cannot be written. Any other disk that fails is updated at a later start.
    pub(super) fn save(&self) -> Result<(), Failure> {
        self.save_beginning_with(self.catalog_disk())
    }

    fn save_beginning_with(&self, catalog_disk: Option<&Disk>) -> Result<(), Failure> {
        if let Some(disk) = catalog_disk {
            disk.check_identity()?;
            disk.dir.write(DISK_FILE, &self.disk_file_text(disk)).map_err(write_failed(&disk.dir))?;
        }
        let catalog_disk_id = catalog_disk.map(|disk| disk.id);
        for disk in self.disks.iter().filter(|disk| Some(disk.id) != catalog_disk_id) {
            if let Err(swapped) = disk.check_identity() {
                tracing::warn!("{swapped}");
                continue;
            }
            let mut saved = disk.dir.write(DISK_FILE, &self.disk_file_text(disk));
            let is_needed_backup = self.is_single_catalog_lost() && disk.dir.has_unopened_backup();
            if self.mirroring.series.is_none() && !is_needed_backup {
                saved = saved.and_then(|()| disk.dir.set_catalog_aside());
            }
            if let Err(error) = saved {
                tracing::warn!("{}", cannot_write(disk.dir.path(), &error));
            }
        }
        Ok(())
    }

    /// Removes those missing disks from the set that the working disks know to be drained or forgotten.
    pub(super) async fn drop_forgotten_disks(&mut self, client: &HttpClient) {
        let mut gone = self.missing();
        if !gone.is_empty() {
            let (peers, _) = known_peers(client, &self.servers()).await;
            let former = peers.former();
            gone.retain(|disk| former.contains(&(*disk).into()));
            self.has_dropped_disks = !gone.is_empty();
            self.set.remove(&gone);
        }
    }

    /// Ends the membership of the replaced disks, and saves the set.
    ///
    /// # Errors
    /// As for [`save`](Self::save).
    pub(super) fn finish_start(&mut self, client: &HttpClient) -> Result<(), Failure> {
        self.drop_replaced_disks(client);
        self.save()
    }

    /// Removes the disks from the set that an interrupted first start has listed, but not created. They hold nothing, yet once the
    /// store has a catalog, the next start would count them as lost.
    pub(super) fn drop_uncreated_disks(&mut self, client: &HttpClient) {
        if self.set.catalog == CatalogHome::NotMade {
            self.drop_replaced_disks(client);
        }
    }

    fn drop_replaced_disks(&mut self, client: &HttpClient) {
        let replaced = self.set.replaced.clone();
        if !replaced.is_empty() {
            let former = replaced.iter().map(|disk| (*disk).into()).collect();
            // A failure is ignored, because the API server tells the disks again.
            _ = smol::block_on(tell_former(client, &self.servers(), &former));
            self.set.remove(&replaced);
        }
    }

    /// Removes the disks from the set that were drained or forgotten during this run, so that the next start may put new ones in
    /// their places.
    ///
    /// # Errors
    /// As for [`save`](Self::save).
    pub(super) fn finish_run(&mut self, is_forgotten: impl Fn(DiskId) -> bool) -> Result<(), Failure> {
        let Some(own) = self.set.catalog.own() else { return Ok(()) };
        let holds_catalog = |disk: DiskId| disk == own.disk && self.mirroring.series.is_none();
        if let Some(disk) = self.catalog_disk() {
            // The server has stopped cleanly.
            disk.dir.skip_check_at_next_start();
        }
        let gone: BTreeSet<_> =
            self.set.disks.keys().copied().filter(|disk| !holds_catalog(*disk) && is_forgotten(*disk)).collect();
        self.disks.retain(|disk| !gone.contains(&disk.id));
        self.set.remove(&gone);
        if gone.is_empty() { Ok(()) } else { self.save() }
    }

    /// The file with the generated root key, if there is one. Only current disks count, because others may have an older key.
    pub(super) fn stored_root_key_file(&self) -> Option<PathBuf> {
        let current = self.disks.iter().filter(|disk| disk.is_current);
        current.map(|disk| disk.dir.file(ROOT_KEY)).find(|file| file.exists())
    }

    /// The disk with the catalog, if that is a single file and the disk works.
    pub(super) fn catalog_disk(&self) -> Option<&Disk> {
        self.home_disk().filter(|_| self.mirroring.series.is_none())
    }

    /// Whether the store had a catalog without a mirror, and its file or its disk is gone.
    pub(super) fn is_single_catalog_lost(&self) -> bool {
        let had_single_catalog = self.set.catalog.own().is_some() && self.mirroring.series.is_none();
        had_single_catalog && self.home_disk().is_none_or(|disk| disk.dir.lacks_catalog())
    }

    /// The disk that has the catalog, or had it before it was mirrored, if that disk works.
    pub(super) fn home_disk(&self) -> Option<&Disk> {
        let own = self.set.catalog.own()?;
        self.disks.iter().find(|disk| disk.id == own.disk)
    }

    pub(super) fn working(&self) -> BTreeSet<DiskId> {
        self.disks.iter().map(|disk| disk.id).collect()
    }

    /// Describes which disks are present, for the core's decisions about the catalog and new disks.
    pub(super) fn attendance(&self, missing_disks: MissingDisks) -> Attendance {
        let mut attendance = Attendance::new(self.working());
        attendance.unfilled = self.disks.iter().filter(|disk| disk.is_unfilled).map(|disk| disk.id).collect();
        attendance.unread.clone_from(&self.unread);
        attendance.is_enough = missing_disks == MissingDisks::GiveUp;
        attendance
    }

    /// The names of the disks that do not work, including the replaced ones.
    pub(super) fn absent_names(&self) -> String {
        let working = self.working();
        self.names(self.set.disks.keys().copied().filter(|disk| !working.contains(disk)))
    }

    pub(super) fn devices(&self) -> Devices {
        Devices::from_ids(self.hardware())
    }

    /// Returns a hardware name for each working disk. Disks that fail together get the same name.
    pub(super) fn hardware(&self) -> Vec<HardwareName> {
        let mut names: Vec<_> = self.disks.iter().map(|disk| disk.device.clone()).collect();
        HardwareName::unite(&mut names);
        names
    }

    pub(super) fn dirs(&self) -> Vec<Dir> {
        self.disks.iter().map(|disk| disk.dir.clone()).collect()
    }

    pub(super) fn servers(&self) -> Vec<ServerAddress> {
        self.disks.iter().map(|disk| disk.id.into()).collect()
    }

    /// The disks that do not work and are not replaced.
    pub(super) fn missing(&self) -> BTreeSet<DiskId> {
        self.set.missing(&self.working())
    }

    /// Names a disk in messages, by its ID and its last directory.
    pub(super) fn name(&self, disk: DiskId) -> String {
        self.set.disks.get(&disk).map_or_else(|| disk.to_string(), |place| format!("{disk} ({})", place.folder))
    }

    pub(super) fn names(&self, disks: impl IntoIterator<Item = DiskId>) -> String {
        disks.into_iter().map(|disk| self.name(disk)).collect::<Vec<_>>().join(", ")
    }

    fn disk_file_text(&self, disk: &Disk) -> String {
        let settings_key = (!disk.is_erased).then(|| self.settings_key.clone());
        DiskFile { disk: disk.id, set: self.set.clone(), settings_key, mirroring: self.mirroring.clone() }.to_text()
    }
}

/// Returns a generator of IDs for stores and disks, which is seeded with this random secret.
fn id_generator(secret: &[u8]) -> impl FnMut() -> u64 + use<> {
    let mut random = blake3::Hasher::new_derive_key("lode server: ids").update(secret).finalize_xof();
    move || {
        let mut bytes = [0; 8];
        random.fill(&mut bytes);
        u64::from_be_bytes(bytes)
    }
}
