//! What the disks of a store record when its catalog becomes a mirror, or a single file again.

use std::path::PathBuf;

use lode_core::base::address::DiskId;
use lode_smol::catalog::sqlite::mirror::Series;

use super::{Disk, MissingDisks, Store};
use crate::server::all_in_one::disk_file::Mirroring;
use crate::startup::failure::Failure;

impl Store {
    /// Changes the record in memory. The disks get it when the store is saved.
    pub(in crate::server::all_in_one) fn change_mirroring(&mut self, change: impl FnOnce(&mut Mirroring)) {
        let before = self.mirroring.clone();
        change(&mut self.mirroring);
        let Mirroring { directories, mount_points, .. } = &mut self.mirroring;
        mount_points.retain(|directory, _| directories.contains(directory));
        if self.mirroring != before {
            self.set.revision += 1;
        }
    }

    /// # Errors
    /// If the catalog's disk cannot be written.
    pub(in crate::server::all_in_one) fn begin_mirror(&mut self, series: Series) -> Result<(), Failure> {
        self.change_mirroring(|mirroring| mirroring.series = Some(series));
        self.save_beginning_with(self.home_disk())
    }

    /// Makes the file on this disk the catalog. It is a new generation, because an absent disk may hold what the file lacks.
    ///
    /// # Errors
    /// If that disk cannot be written.
    pub(in crate::server::all_in_one) fn end_mirror(&mut self, disk: DiskId) -> Result<(), Failure> {
        self.change_mirroring(|mirroring| mirroring.series = None);
        if let Some(own) = self.set.catalog.own() {
            self.set.rebuilt(disk, own.id, &self.working());
        }
        self.save()
    }

    /// Treats the catalog as a single file that is lost. The disks keep their record until it has been rebuilt, because the start
    /// may yet refuse to go on without the missing ones.
    pub(in crate::server::all_in_one) fn abandon_mirror(&mut self) {
        if let Some(mirror) = self.mirror.take() {
            mirror.stop();
        }
        self.change_mirroring(|mirroring| mirroring.series = None);
    }

    /// Whether enough disks work for writes.
    pub(in crate::server::all_in_one) fn takes_writes(&self) -> bool {
        match &self.mirror {
            Some(mirror) => !mirror.is_read_only() && self.disks.len() >= self.missing().len(),
            None => self.set.takes_writes(&self.working()),
        }
    }

    /// Whether the working disks have a catalog, but the missing ones may have a newer one.
    pub(in crate::server::all_in_one) fn may_be_outdated(&self, missing_disks: MissingDisks) -> bool {
        match &self.mirror {
            Some(mirror) => mirror.is_read_only(),
            None => !self.is_single_catalog_lost() && !self.set.may_serve(&self.attendance(missing_disks)),
        }
    }

    /// The path by which the operator knows a mirrored catalog.
    pub(in crate::server::all_in_one) fn catalog_path(&self) -> PathBuf {
        self.note_disk().map(|disk| disk.dir.catalog()).unwrap_or_default()
    }

    /// If the catalog is mirrored, puts a note at [its path](Self::catalog_path), and nowhere else.
    pub(in crate::server::all_in_one) fn place_mirror_note(&self) {
        let Some(note_disk) = self.note_disk().filter(|_| self.mirror.is_some()) else { return };
        note_disk.dir.write_mirror_note();
        self.disks.iter().filter(|disk| disk.id != note_disk.id).for_each(|disk| disk.dir.remove_mirror_note());
    }

    fn note_disk(&self) -> Option<&Disk> {
        self.home_disk().or(self.disks.first())
    }
}
