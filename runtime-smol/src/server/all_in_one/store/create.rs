//! Turns empty directories into disks of the store, at a start or when a disk is replaced.

use std::path::PathBuf;
use std::{fs, io};

use lode_core::base::address::DiskId;
use lode_core::data_server::disk_set::Role;
use lode_smol::http::cluster_key::random_secret;

use super::{Disk, Store, id_generator};
use crate::server::all_in_one::folder::{DISK_FILE, Dir, ROOT_KEY, UNFILLED, cannot_write, write_failed};
use crate::server::all_in_one::survey::SurveyedDir;
use crate::startup::cluster_key::no_random_bytes;
use crate::startup::failure::Failure;

impl Store {
    /// Creates the files of the new disks, and brings the root key on outdated disks up to date.
    ///
    /// # Errors
    /// If a directory has changed since the survey, or a new disk cannot be written. Then no disk is created.
    pub(in crate::server::all_in_one) fn create_disks(&mut self) -> Result<(), Failure> {
        for disk in &self.disks {
            if disk.is_outdated() {
                disk.check_identity()?;
            } else if disk.is_new && disk.dir.file(DISK_FILE).exists() {
                return Err(Failure::Start(format!(
                    "{} was empty a moment ago, and holds a disk now. Check the mounts, and start the server again",
                    disk.dir
                )));
            }
        }

        // If this start is interrupted, any disk may have the latest set at the next one. So each gets the present root key first.
        let root_key = self.read_stored_root_key()?;
        let disk_files: Vec<String> = self.disks.iter().map(|disk| self.disk_file_text(disk)).collect();
        let mut created = CreatedPaths::default();
        for (disk, disk_file) in self.disks.iter_mut().zip(disk_files).filter(|(disk, _)| disk.is_new) {
            let result = disk.create(&disk_file, root_key.as_deref(), &mut created);
            result.map_err(write_failed(&disk.dir)).inspect_err(|_| created.remove_all())?;
            // The directory may not have existed before.
            disk.device = disk.dir.hardware();
        }
        for disk in self.disks.iter().filter(|disk| disk.is_outdated() && !disk.is_erased) {
            if let Err(error) = set_root_key(&disk.dir, root_key.as_deref()) {
                tracing::warn!("{}", cannot_write(disk.dir.path(), &error));
            }
        }

        let kind = if self.is_new { "a disk of a new store" } else { "a new disk of the store" };
        for disk in self.disks.iter().filter(|disk| disk.is_new) {
            tracing::info!("{} was empty, and is now {kind}: {}", disk.dir, disk.id);
        }
        Ok(())
    }

    /// Turns this empty directory into a disk that replaces `old`, and returns the ID of the new disk.
    ///
    /// # Errors
    /// If the directory is not ready for that. The set is unchanged then.
    pub(in crate::server::all_in_one) fn replace_disk(
        &mut self,
        old: DiskId,
        surveyed: SurveyedDir,
    ) -> Result<DiskId, Failure> {
        let SurveyedDir { dir, folder, lock, problem, has_minio_data, file, .. } = surveyed;
        if has_minio_data && file.is_none() {
            return Err(Failure::Start(format!("{dir} contains MinIO data: mount an empty disk")));
        }
        let previous_set = self.set.clone();
        let secret = random_secret().map_err(no_random_bytes)?;
        let id = match self.set.replace(old, &folder, id_generator(&secret)) {
            Role::New(id) => id,
            Role::Known(disk) => {
                return Err(Failure::Start(format!(
                    "{dir} holds {disk}: restart the server to use that, or mount an empty disk"
                )));
            }
            Role::NotMounted(_) => {
                return Err(Failure::Start(format!("no disk is mounted for {dir}: mount an empty one")));
            }
            Role::Unusable | _ => {
                return Err(Failure::Start(problem.unwrap_or_else(|| format!("{dir} does not exist: create it"))));
            }
        };
        // The start has created or updated all other disks, so `create_disks` must leave them alone.
        for disk in &mut self.disks {
            disk.is_new = false;
            disk.is_current = true;
        }
        self.is_new = false;
        let is_unfilled = self.set.catalog.own().is_some();
        self.disks.push(Disk {
            id,
            device: dir.hardware(),
            dir,
            series: None,
            is_current: false,
            is_new: true,
            is_unfilled,
            is_erased: false,
            lock,
        });
        if let Err(failure) = self.create_disks() {
            self.disks.pop();
            self.set = previous_set;
            return Err(failure);
        }
        Ok(id)
    }

    /// Returns the text of the file with the generated root key, if there is one.
    pub(super) fn read_stored_root_key(&self) -> Result<Option<String>, Failure> {
        let Some(path) = self.stored_root_key_file() else { return Ok(None) };
        match fs::read_to_string(&path) {
            Ok(text) => Ok(Some(text)),
            Err(error) => Err(Failure::Local { action: "read the root key in", path, error }),
        }
    }
}

impl Disk {
    /// Whether this is a known disk that has missed a change of the store.
    const fn is_outdated(&self) -> bool {
        !self.is_new && !self.is_current
    }

    fn create(&mut self, disk_file: &str, root_key: Option<&str>, created: &mut CreatedPaths) -> io::Result<()> {
        self.dir.create(&mut created.directories)?;
        if self.lock.is_none() {
            self.lock = Some(self.dir.lock()?);
        }
        created.files.extend([DISK_FILE, ROOT_KEY, UNFILLED].map(|name| self.dir.file(name)));
        if self.is_unfilled {
            self.dir.write(UNFILLED, "")?;
        }
        set_root_key(&self.dir, root_key)?;
        // This file makes the directory a disk, so it comes last.
        self.dir.write(DISK_FILE, disk_file)
    }
}

/// What has to be removed again if one of the new disks cannot be created.
#[derive(Default)]
struct CreatedPaths {
    files: Vec<PathBuf>,
    /// The outermost directory comes first.
    directories: Vec<PathBuf>,
}

impl CreatedPaths {
    /// Errors are ignored, because the operator is told of the error that has made this necessary.
    fn remove_all(&self) {
        for file in &self.files {
            _ = fs::remove_file(file);
        }
        for directory in self.directories.iter().rev() {
            _ = fs::remove_dir(directory);
        }
    }
}

/// Writes the file with the root key, or removes it if the store keeps no key.
pub(super) fn set_root_key(dir: &Dir, root_key: Option<&str>) -> io::Result<()> {
    match root_key {
        Some(text) => dir.write(ROOT_KEY, text),
        None => dir.remove(ROOT_KEY),
    }
}
