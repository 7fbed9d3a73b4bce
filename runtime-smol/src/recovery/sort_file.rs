//! The temporary file in which a recovery sorts its findings, so that they need not fit into memory.
//!
//! It is an SQLite database with one table of named lines. The core decides what the names and the lines mean.

use std::error::Error;
use std::path::Path;

use rusqlite::{Connection, params};

/// Nothing in the file outlives the process, so it needs no journal. One open transaction keeps up to 16 MiB in memory.
const SET_UP: &str = "
    PRAGMA journal_mode = off; PRAGMA synchronous = off; PRAGMA locking_mode = exclusive;
    PRAGMA page_size = 16384; PRAGMA cache_size = -16384;
    BEGIN;
    CREATE TABLE lines (name BLOB PRIMARY KEY, line TEXT NOT NULL) WITHOUT ROWID";

pub(super) struct SortFile {
    connection: Connection,
}

impl SortFile {
    pub(super) fn create_in(directory: &Path) -> Result<Self, Box<dyn Error>> {
        // Dropping `file` removes its name from the directory. SQLite keeps it open, and it disappears with the process.
        let file = tempfile::Builder::new().prefix(".recovery-").tempfile_in(directory)?;
        let connection = Connection::open(file.path())?;
        connection.execute_batch(SET_UP)?;
        Ok(Self { connection })
    }

    /// Stores a line, in place of any other with this name.
    pub(super) fn insert(&self, name: &str, line: &str) -> rusqlite::Result<()> {
        let mut insert = self.connection.prepare_cached("INSERT OR REPLACE INTO lines (name, line) VALUES (?1, ?2)")?;
        insert.execute(params![name.as_bytes(), line])?;
        Ok(())
    }

    /// Returns up to `limit` names that are greater than `after`, in the order of their bytes, each with its line.
    pub(super) fn lines_after(&self, after: &str, limit: usize) -> rusqlite::Result<Vec<(String, String)>> {
        let mut select =
            self.connection.prepare_cached("SELECT name, line FROM lines WHERE name > ?1 ORDER BY name")?;
        let rows = select.query_map([after.as_bytes()], |row| {
            let name = String::from_utf8_lossy(row.get_ref(0)?.as_bytes()?).into_owned();
            Ok((name, row.get(1)?))
        })?;
        rows.take(limit).collect()
    }
}
