//! [Seals](crate::catalog::sqlite::seal) all pages of a catalog that has no seals yet.
//!
//! `VACUUM` does that in one transaction, so a process that is killed meanwhile leaves the catalog as it was. The catalog must have
//! the latest schema by then, which keeps the servers of earlier releases from writing pages without seals.

use std::path::Path;
use std::time::{Duration, Instant};

use rusqlite::{Connection, OpenFlags};

use super::super::damage;
use super::super::failure::reason;
use super::super::room::free_bytes;
use super::super::seal::PAGE_BYTES;
use super::super::vfs::{self, Seals};
use super::{DbError, MIGRATION_TIMEOUT, assert_whole, is_busy};

/// `VACUUM` first builds a copy. Up to this size that is in memory, so a new catalog needs no folder for temporary files.
const IN_MEMORY_BYTES: u64 = 8 << 20;

/// Seals the catalog at `path`, or warns why it cannot. Unless it `is_checked`, checks it first: seals would vouch for its damage.
pub(super) fn seal(connection: &Connection, path: &Path, is_checked: bool) -> Result<(), DbError> {
    let number = |name| connection.pragma_query_value(None, name, |row| row.get::<_, u32>(0)).map(u64::from);
    let (page_bytes, pages) = (number("page_size")?, number("page_count")?);
    let size_bytes = pages * page_bytes;
    let obstacle = if page_bytes != PAGE_BYTES as u64 {
        format!("another program has changed its page size: set that to {PAGE_BYTES} again")
    } else if free_bytes(path).is_some_and(|free| free < 2 * size_bytes) {
        format!("adding checksums needs {} bytes: free some space on the disk that holds the catalog", 2 * size_bytes)
    } else {
        if !is_checked {
            assert_whole(connection, path)?;
        }
        match rewrite(path, size_bytes) {
            Ok(()) => return Ok(()),
            Err(error) if damage::noted(&error).is_some() => return Err(error.into()),
            Err(error) => {
                format!("{}. Adding checksums also needs {size_bytes} bytes in $TMPDIR or /var/tmp", reason(&error))
            }
        }
    };
    tracing::warn!(catalog = %path.display(), reason = obstacle, "the catalog has no checksums; the next start tries again");
    Ok(())
}

fn rewrite(path: &Path, size_bytes: u64) -> Result<(), rusqlite::Error> {
    let connection = vfs::connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE, Seals::All)?;
    connection.busy_timeout(MIGRATION_TIMEOUT)?;
    connection.pragma_update(None, "synchronous", "full")?;
    connection.pragma_update(None, "temp_store", if size_bytes <= IN_MEMORY_BYTES { "memory" } else { "file" })?;
    let begun = Instant::now();
    loop {
        // Another process may be sealing it. `VACUUM` would wait for that, too, but then do it all again.
        connection.busy_timeout(MIGRATION_TIMEOUT)?;
        connection.execute_batch("BEGIN IMMEDIATE; COMMIT")?;
        if vfs::is_sealed(&connection)? {
            return Ok(());
        }
        connection.busy_timeout(Duration::ZERO)?;
        vfs::reserve_room(&connection);
        match connection.execute_batch("VACUUM") {
            Err(error) if is_busy(&error) && begun.elapsed() < MIGRATION_TIMEOUT => {}
            done => {
                // The journal is as large as the catalog now, or has filled the disk.
                let _tried = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", (), |_| Ok(()));
                return done;
            }
        }
    }
}
