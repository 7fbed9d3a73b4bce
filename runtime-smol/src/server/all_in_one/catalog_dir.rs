//! Manages the catalog's directory on a disk, and the marker files that tell the next start what state the catalog is in.
//!
//! `folder.rs` shows where these files are.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use lode_core::s3::timestamp::Timestamp;
use lode_smol::catalog::sqlite::{OpenError, SqliteCatalog};

use super::folder::{Dir, SYSTEM, create_durably, sync_directory};
use crate::startup::local_time;

const CATALOG: &str = "catalog";
const CATALOG_FILE: &str = "catalog/catalog.db";
const MIRROR: &str = "catalog-mirror";
const SET_ASIDE: &str = "catalog-set-aside-";

/// The endings of the files that make up one copy in [`MIRROR`].
const COPY_ENDINGS: [&str; 3] = ["db", "journal", "position"];

/// While the catalog is mirrored, one disk has this text in place of its file, so that scripts which search for that file find a
/// path. The text identifies the note, and must not change.
const MIRROR_NOTE: &str = "This catalog is mirrored, and its copies are in lode.sys/catalog-mirror or in the catalog directories.\n\
     `lode catalog` commands accept the path of this file. Use `lode catalog backup` to get an SQLite file.\n";

/// The "file format write version" in the header of an SQLite file.
const WRITE_VERSION_OFFSET: usize = 18;

/// This marker exists while a new catalog is being made.
const UNFINISHED: &str = "catalog-unfinished";

/// This marker exists until a restored backup has been compared with the disks.
const RESTORED: &str = "catalog-restored";

/// This marker makes the next start check the whole catalog before it uses it.
const UNCHECKED: &str = "catalog-unchecked";

impl Dir {
    /// The path of the SQLite file.
    pub(super) fn catalog(&self) -> PathBuf {
        self.file(CATALOG_FILE)
    }

    /// The directory whose [catalog](Self::catalog) has this path.
    pub(super) fn with_catalog_at(path: &Path) -> Option<Self> {
        let path = lode_smol::disk::resolved(path);
        let below = Path::new(SYSTEM).join(CATALOG_FILE);
        let directory = path.ancestors().nth(below.components().count())?;
        path.ends_with(&below).then(|| Self::unresolved(directory))
    }

    /// The directory for this disk's part in a mirror.
    pub(super) fn mirror(&self) -> PathBuf {
        self.file(MIRROR)
    }

    fn has_mirror_note(&self) -> bool {
        // A real catalog must not be opened here, because closing it would release SQLite's locks.
        let has_its_length = self.catalog().metadata().is_ok_and(|file| file.len() == MIRROR_NOTE.len() as u64);
        has_its_length && fs::read(self.catalog()).is_ok_and(|content| content == MIRROR_NOTE.as_bytes())
    }

    /// Errors are ignored here and in the next two functions, because the mirror works without any of that.
    pub(super) fn write_mirror_note(&self) {
        _ = create_durably(&self.file(CATALOG), 0o700);
        if self.lacks_catalog() {
            _ = self.write(CATALOG_FILE, MIRROR_NOTE).and_then(|()| self.remove(UNFINISHED));
        }
    }

    pub(super) fn remove_mirror_note(&self) {
        if self.has_mirror_note() {
            _ = fs::remove_file(self.catalog()).and_then(|()| fs::remove_dir(self.file(CATALOG)));
        }
    }

    /// Removes what belonged to a single file that has become a copy of a mirror.
    pub(super) fn clear_single_catalog(&self) {
        _ = fs::remove_file(self.file(&format!("{CATALOG_FILE}-reserve")));
        self.skip_check_at_next_start();
    }

    /// Whether there is a finished SQLite file. Call this and the next function only while it is not open.
    pub(super) fn has_database_file(&self) -> bool {
        !self.lacks_catalog()
            && read_header(&self.catalog()).is_some_and(|header| header.starts_with(b"SQLite format 3"))
    }

    /// A catalog is in WAL mode from its first use, but backups are written with a rollback journal.
    pub(super) fn has_unopened_backup(&self) -> bool {
        const ROLLBACK_JOURNAL: u8 = 1;
        read_header(&self.catalog()).is_some_and(|header| header[WRITE_VERSION_OFFSET] == ROLLBACK_JOURNAL)
    }

    /// Whether there is a catalog that needs no comparison with the disks.
    pub(super) fn has_current_catalog(&self) -> bool {
        self.has_database_file() && !self.has_unopened_backup() && !self.file(RESTORED).exists()
    }

    pub(super) fn mark_restored(&self) -> io::Result<()> {
        self.write(RESTORED, "")
    }

    /// Makes an empty directory for a catalog, which does not count until it is [finished](Self::finish_catalog).
    pub(super) fn prepare_catalog(&self) -> io::Result<()> {
        // The backups from before migrations stay beside the catalog.
        if self.has_mirror_note() {
            self.write(UNFINISHED, "")?;
            return fs::remove_file(self.catalog());
        }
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
        if !self.has_unopened_backup() {
            return self.file(RESTORED).exists();
        }
        // The marker matters only if this start is interrupted, and the server must start even if the disk is full.
        if let Err(error) = self.mark_restored() {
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
        is_gone || self.file(UNFINISHED).exists() || self.has_mirror_note()
    }

    /// Opens the catalog at `path` without changing it. If that needs a temporary copy, this disk gets it. After a kill, it remains
    /// like a catalog that was set aside.
    pub(super) fn open_read_only(&self, path: &Path) -> Result<SqliteCatalog, OpenError> {
        SqliteCatalog::open_read_only(path, &self.system(), SET_ASIDE)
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

    /// Deletes all catalogs on this disk: copies of a mirror, those that were set aside, and backups from before migrations. Call
    /// this only if none of them is in use. The note and the ballot stay, because they hold no secrets.
    pub(super) fn erase_catalogs(&self) -> io::Result<()> {
        let note = self.has_mirror_note().then(|| self.catalog());
        remove_entries(&self.file(CATALOG), |path| Some(path) != note.as_deref())?;
        let is_of_copy =
            |path: &Path| path.extension().is_some_and(|ending| COPY_ENDINGS.iter().any(|known| ending == *known));
        remove_entries(&self.mirror(), is_of_copy)?;
        let is_set_aside =
            |path: &Path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(SET_ASIDE));
        remove_entries(&self.system(), is_set_aside)
    }

    /// Takes a catalog on this disk out of use by renaming its directory, and says so in the log.
    pub(super) fn set_catalog_aside(&self) -> io::Result<()> {
        let directory = self.file(CATALOG);
        if !directory.exists() {
            return Ok(());
        }
        if self.has_mirror_note() {
            fs::remove_file(self.catalog())?;
            return fs::remove_dir(&directory).or_else(|_| set_aside(&directory));
        }
        if self.lacks_catalog() {
            // Nothing here is worth keeping: it is an interrupted rebuild, or a journal without its catalog.
            return fs::remove_dir_all(&directory);
        }
        set_aside(&directory)
    }
}

/// Renames a directory of the catalog, and says so in the log.
pub(super) fn set_aside(directory: &Path) -> io::Result<()> {
    let time = Timestamp(local_time::now()).to_string().replace(':', "-");
    let aside = directory.with_file_name(format!("{SET_ASIDE}{time}"));
    fs::rename(directory, &aside)?;
    tracing::warn!("a catalog that is no longer used was set aside; you can remove {}", aside.display());
    directory.parent().map_or(Ok(()), sync_directory)
}

/// Durably removes the chosen files and directories in a directory, which need not exist.
fn remove_entries(directory: &Path, is_chosen: impl Fn(&Path) -> bool) -> io::Result<()> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let path = entry?.path();
        if !is_chosen(&path) {
            continue;
        }
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        // The mirror may be deleting its former copy at the same time.
        removed.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
    }
    sync_directory(directory)
}

/// The start of an SQLite file, up to its write version.
fn read_header(file: &Path) -> Option<[u8; WRITE_VERSION_OFFSET + 1]> {
    let mut header = [0; WRITE_VERSION_OFFSET + 1];
    File::open(file).and_then(|mut file| file.read_exact(&mut header)).ok()?;
    Some(header)
}
