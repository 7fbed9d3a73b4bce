//! Backups of a catalog, and merging its journal into the file at the end.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use rusqlite::{Connection, OpenFlags};

use super::failure::reason;
use super::open::{TIMEOUT, has_older_schema};
use super::vfs::{self, Seals};
use super::writer::Changes;
use super::{OpenError, SqliteCatalog, damage, place};

impl SqliteCatalog {
    /// Copies the catalog at `path` to `copy`, as of one moment. This works while the catalog is in use. The copy is
    /// synced and complete without any other file, and only its owner can read it. An existing file at `copy` is replaced atomically at the end.
    /// Symbolic links are followed. Blocks. Returns the size of the copy in bytes.
    ///
    /// # Errors
    /// If the catalog is damaged or cannot be read, if the copy cannot be written, or if the copy would overwrite the
    /// catalog or its journal. An existing file at `copy` is then left unchanged.
    pub fn backup(path: &Path, copy: &Path) -> Result<u64, OpenError> {
        let copied = match connect(path, Seals::IfSealed).and_then(|connection| damage::find(&connection, path)) {
            Err(error) => Err(OpenError::Other { path: path.to_owned(), reason: reason(&error) }),
            Ok(Some(damage)) => Err(OpenError::damaged(path, &damage)),
            Ok(None) => self::copy(path, copy),
        };
        copied.map_err(OpenError::with_shown_path)
    }

    /// Opens a catalog that refuses every change. One with an older schema is not migrated, but copied to a temporary directory
    /// in `scratch` whose name begins with `prefix`. Blocks.
    ///
    /// # Errors
    /// As for [`open`](Self::open), and if that copy cannot be made.
    pub fn open_read_only(path: &Path, scratch: &Path, prefix: &str) -> Result<Self, OpenError> {
        let is_older = connect(path, Seals::IfSealed).and_then(|connection| has_older_schema(&connection));
        if is_older != Ok(true) {
            return Self::open_file_or_mirror(path, Changes::Refused).map_err(OpenError::with_shown_path);
        }
        let directory = tempfile::TempDir::with_prefix_in(prefix, scratch)
            .map_err(|error| OpenError::Other { path: scratch.to_owned(), reason: error.to_string() })?;
        let snapshot = directory.path().join("catalog.db");
        Self::backup(path, &snapshot)?;
        let mut catalog = Self::open_file_or_mirror(&snapshot, Changes::Refused)?;
        catalog.snapshot = Some(directory);
        Ok(catalog)
    }
}

/// Makes the backup of a catalog that has been checked. It is sealed if the catalog is.
pub(super) fn copy(path: &Path, copy: &Path) -> Result<u64, OpenError> {
    let copy = &*place::behind_links(copy);
    let new = &*place::with_suffix(copy, ".new");
    let failed = |error: std::io::Error| OpenError::Other { path: copy.to_owned(), reason: error.to_string() };
    if [copy, new].into_iter().any(|file| place::is_part_of(path, file)) {
        let reason = "the backup would overwrite the catalog or its journal: choose another name".to_owned();
        return Err(OpenError::Other { path: copy.to_owned(), reason });
    }
    let _left_by_another_attempt = fs::remove_file(new);
    let unreadable = |error| OpenError::Other { path: path.to_owned(), reason: reason(&error) };
    let is_sealed = connect(path, Seals::IfSealed).and_then(|connection| vfs::is_sealed(&connection));
    let seals = if is_sealed.map_err(unreadable)? { Seals::All } else { Seals::IfSealed };
    let connection = connect(path, seals).map_err(unreadable)?;
    // The copy holds the secrets of access keys, like the catalog.
    File::options().write(true).create_new(true).mode(0o600).open(new).map_err(failed)?;
    // Half a copy would keep a full disk full.
    let copied = connection.execute("VACUUM INTO ?1", [new.to_string_lossy()]);
    copied.inspect_err(|_| _ = fs::remove_file(new)).map_err(unreadable)?;
    let size_bytes = File::open(new).and_then(|file| {
        file.sync_all()?;
        fs::rename(new, copy)?;
        let folder = copy.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        File::open(folder)?.sync_all()?;
        Ok(file.metadata()?.len())
    });
    size_bytes.map_err(failed)
}

/// Checkpoints the journal into the file, so that the file is complete by itself. If other processes use the catalog,
/// the last one to close it does this.
pub(super) fn write_journal_back(path: &Path) {
    // SQLite does not wait for another checkpoint, and that of our own thread may be half done.
    let end = Instant::now() + Duration::from_secs(2);
    let done = connect(path, Seals::IfSealed).and_then(|connection| {
        loop {
            let busy = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", (), |row| row.get::<_, i64>(0))?;
            if busy == 0 || Instant::now() >= end {
                return Ok(busy);
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    });
    match done {
        Ok(0) => {}
        Ok(_) => {
            tracing::info!(catalog = %place::shown(path).display(), "another process still uses the catalog, so its journal is kept")
        }
        Err(error) => {
            tracing::warn!(catalog = %place::shown(path).display(), reason = reason(&error), "the journal of the catalog could not \
                                                                                be written back and is kept");
        }
    }
}

fn connect(path: &Path, seals: Seals) -> Result<Connection, rusqlite::Error> {
    let connection = vfs::connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE, seals)?;
    connection.busy_timeout(TIMEOUT)?;
    Ok(connection)
}
