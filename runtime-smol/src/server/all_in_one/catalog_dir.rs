//! Manages the catalog's directory on a disk, and the marker files that tell the next start what state the catalog is in.
//!
//! `folder.rs` shows where these files are.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use lode_smol::catalog::sqlite::SqliteCatalog;

use super::folder::{Dir, create_durably, sync_directory};

const CATALOG: &str = "catalog";

/// This marker exists while a new catalog is being made.
const UNFINISHED: &str = "catalog-unfinished";

/// This marker exists until a restored backup has been compared with the disks.
const RESTORED: &str = "catalog-restored";

/// This marker makes the next start check the whole catalog before it uses it.
const UNCHECKED: &str = "catalog-unchecked";

impl Dir {
    /// The path of the SQLite file.
    pub(super) fn catalog(&self) -> PathBuf {
        self.file(CATALOG).join("catalog.db")
    }

    /// Makes an empty directory for a catalog, which does not count until it is [finished](Self::finish_catalog).
    pub(super) fn prepare_catalog(&self) -> io::Result<()> {
        self.set_catalog_aside()?;
        self.write(UNFINISHED, "")?;
        create_durably(&self.file(CATALOG), 0o700)
    }

    pub(super) fn finish_catalog(&self) -> io::Result<()> {
        self.finish_restore()?;
        self.remove(UNFINISHED)
    }

    /// Returns whether the catalog is a restored backup, and remembers that until [`finish_restore`](Self::finish_restore).
    ///
    /// Call this while the catalog is not open: opening makes a backup look like any catalog, and closing the file here would
    /// release SQLite's locks.
    pub(super) fn detect_restore(&self) -> bool {
        if !is_unopened_backup(&self.catalog()) {
            return self.file(RESTORED).exists();
        }
        // The marker matters only if this start is interrupted, and the server must start even if the disk is full.
        if let Err(error) = self.write(RESTORED, "") {
            tracing::warn!(%error, "cannot record that the catalog was restored: restore it again if this start fails");
        }
        true
    }

    /// Records that the catalog was compared with the disks.
    pub(super) fn finish_restore(&self) -> io::Result<()> {
        self.remove(RESTORED)
    }

    /// Whether the catalog is certainly missing or unfinished. A file that cannot be accessed may still exist.
    pub(super) fn lacks_catalog(&self) -> bool {
        let is_gone = fs::symlink_metadata(self.catalog()).is_err_and(|error| error.kind() == ErrorKind::NotFound);
        is_gone || self.file(UNFINISHED).exists()
    }

    /// Reads the whole catalog, and describes its damage if it has any. This blocks.
    pub(super) fn check_catalog(&self) -> Option<String> {
        let damage = SqliteCatalog::damage(&self.catalog());
        if damage.is_none() {
            self.skip_check_at_next_start();
        }
        damage
    }

    /// Whether the catalog must be checked before it is used.
    pub(super) fn is_check_required(&self) -> bool {
        self.file(UNCHECKED).exists()
    }

    pub(super) fn require_check_at_next_start(&self) {
        // An error is ignored, because the server must start even if the disk is full.
        _ = self.write(UNCHECKED, "");
    }

    pub(super) fn skip_check_at_next_start(&self) {
        // If this fails, the next start merely checks the catalog again.
        _ = self.remove(UNCHECKED);
    }

    pub(super) fn set_damaged_catalog_aside(&self) {
        if let Err(error) = self.set_catalog_aside() {
            tracing::warn!(%error, "the damaged catalog cannot be set aside");
            self.require_check_at_next_start();
        }
    }

    /// Takes a catalog on this disk out of use by renaming its directory, and says so in the log.
    pub(super) fn set_catalog_aside(&self) -> io::Result<()> {
        let directory = self.file(CATALOG);
        if !directory.exists() {
            return Ok(());
        }
        if self.lacks_catalog() {
            // Nothing here is worth keeping: it is an interrupted rebuild, or a journal without its catalog.
            return fs::remove_dir_all(&directory);
        }
        let time = humantime::format_rfc3339_millis(SystemTime::now()).to_string().replace(':', "-");
        let aside = self.file(&format!("{CATALOG}-set-aside-{time}"));
        fs::rename(&directory, &aside)?;
        tracing::warn!("a catalog that is no longer used was set aside; you can remove {}", aside.display());
        sync_directory(&self.system())
    }
}

/// A catalog is in WAL mode from its first use, but backups are written with a rollback journal.
fn is_unopened_backup(catalog: &Path) -> bool {
    // The "file format write version" in the header of an SQLite file.
    const WRITE_VERSION_OFFSET: usize = 18;
    const ROLLBACK_JOURNAL: u8 = 1;

    let mut header = [0; WRITE_VERSION_OFFSET + 1];
    let read = File::open(catalog).and_then(|mut file| file.read_exact(&mut header));
    read.is_ok() && header[WRITE_VERSION_OFFSET] == ROLLBACK_JOURNAL
}
