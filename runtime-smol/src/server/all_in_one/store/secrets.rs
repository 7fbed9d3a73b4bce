//! Erases the secrets of a drained disk: the root key, the settings key in `disk.json`, and all catalogs.

use std::{fs, io};

use lode_core::base::address::DiskId;

use super::create::set_root_key;
use super::{Disk, Store};
use crate::server::all_in_one::disk_file::DiskFile;
use crate::server::all_in_one::folder::{DISK_FILE, ROOT_KEY, cannot_write, write_failed};
use crate::startup::failure::Failure;

impl Store {
    /// Erases the secrets of this disk if it is being drained. The caller must know that a mirrored catalog has left it. `works`
    /// tells which disks can be accessed without hanging. Returns anything that the operator should know.
    ///
    /// # Errors
    /// Why the secrets remain, and what to do. The text follows "because".
    pub(in crate::server::all_in_one) fn erase_secrets(
        &mut self,
        id: DiskId,
        works: impl Fn(DiskId) -> bool,
    ) -> Result<Option<String>, String> {
        let is_drained = |disk: &Disk| disk.id == id && works(id) && disk.dir.is_draining();
        let Some(index) = self.disks.iter().position(is_drained) else { return Ok(None) };
        if self.catalog_disk().is_some_and(|disk| disk.id == id) {
            return Err(
                "the catalog is on it: stop the server, which moves the catalog and erases the secrets. Then remove \
                 the disk"
                    .to_owned(),
            );
        }
        let disk = &self.disks[index];
        disk.check_identity().map_err(|swapped| swapped.to_string())?;
        let dir = disk.dir.clone();
        let cannot_erase = |error: io::Error| cannot_write(dir.path(), &error);
        let root_key = match fs::read(dir.file(ROOT_KEY)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            read => Some(read.map_err(cannot_erase)?),
        };

        let has_both_keys = |other: &&Disk| {
            let stays = works(other.id) && !other.dir.is_draining();
            stays && self.has_keys(other, root_key.as_deref())
        };
        let keeper = self.disks.iter().find(has_both_keys).map(|keeper| keeper.dir.clone());
        // With several machines, the settings key is not used, and all disks of one machine may leave.
        let needs_keeper = root_key.is_some() || self.set.catalog.own().is_some();
        if needs_keeper && keeper.is_none() {
            return Err(
                "no other working disk has the store's keys: check `lode status`, and restart the server".to_owned()
            );
        }

        // The record comes last, because it needs space. If the process dies before that, the next start repeats everything.
        self.disks[index].is_erased = true;
        dir.remove(ROOT_KEY).and_then(|()| dir.remove(&format!("{ROOT_KEY}.new"))).map_err(cannot_erase)?;
        dir.erase_catalogs().map_err(cannot_erase)?;
        dir.write(DISK_FILE, &self.disk_file_text(&self.disks[index])).map_err(cannot_erase)?;

        let mut notes = Vec::new();
        if let Some(keeper) = keeper.filter(|keeper| keeper.file(ROOT_KEY).exists()) {
            notes.push(format!("the root key is not on {dir} any more: use {}", keeper.file(ROOT_KEY).display()));
        }
        if dir.has_minio_data() {
            notes.push(format!("MinIO's files in {dir} hold its access keys: delete them before you discard the disk"));
        }
        Ok(Some(notes.join("\n")).filter(|text| !text.is_empty()))
    }

    /// Gives the keys back to a disk whose drain was cancelled, so that it can carry the store again.
    ///
    /// # Errors
    /// If they cannot be read or written. The next start then tries again.
    pub(in crate::server::all_in_one) fn restore_secrets(&mut self, id: DiskId) -> Result<(), Failure> {
        let is_back = |disk: &Disk| disk.id == id && disk.is_erased && !disk.dir.is_draining();
        let Some(index) = self.disks.iter().position(is_back) else { return Ok(()) };
        self.disks[index].is_erased = false;
        let disk = &self.disks[index];
        disk.check_identity()?;
        set_root_key(&disk.dir, self.read_stored_root_key()?.as_deref()).map_err(write_failed(&disk.dir))?;
        disk.dir.write(DISK_FILE, &self.disk_file_text(disk)).map_err(write_failed(&disk.dir))
    }

    /// Whether the files of this disk hold the settings key, and this root key if there is one.
    fn has_keys(&self, disk: &Disk, root_key: Option<&[u8]>) -> bool {
        let file = fs::read(disk.dir.file(DISK_FILE)).ok().and_then(|bytes| DiskFile::parse(&bytes).ok());
        let has_settings_key =
            file.is_some_and(|file| file.disk == disk.id && file.settings_key.as_ref() == Some(&self.settings_key));
        has_settings_key && root_key.is_none_or(|key| fs::read(disk.dir.file(ROOT_KEY)).is_ok_and(|found| found == key))
    }
}
