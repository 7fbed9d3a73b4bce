//! The journal (SQLite's write-ahead log), which holds transactions until a checkpoint copies them into the file.

use std::path::Path;

use rusqlite::Connection;

/// Sizes of the journal's header and of the header of each frame, in bytes.
pub(super) const HEAD_BYTES: u64 = 32;
pub(super) const FRAME_HEAD_BYTES: u64 = 24;

/// How much the journal contains.
#[derive(Debug, Clone, Copy)]
pub(super) struct Progress {
    /// Number of frames of committed transactions. Each frame holds one page.
    pub(super) frames: u64,
    /// How many of these frames have been copied into the file.
    pub(super) copied: u64,
}

impl Progress {
    /// How many frames are still to be copied.
    pub(super) const fn left(self) -> u64 {
        self.frames.saturating_sub(self.copied)
    }
}

/// Reads the state of the journal. This costs almost nothing.
pub(super) fn progress(connection: &Connection) -> Result<Progress, rusqlite::Error> {
    let mut pragma = connection.prepare_cached("PRAGMA wal_checkpoint(NOOP)")?;
    pragma.query_row((), |row| {
        let count = |column| row.get::<_, i64>(column).map(|count| u64::try_from(count).unwrap_or(0));
        Ok(Progress { frames: count(1)?, copied: count(2)? })
    })
}

/// Whether a transaction whose commit has just failed is certain to be gone. It may have been written to the journal
/// completely without being synced. SQLite would then treat it as committed after a crash.
pub(super) fn has_surely_forgotten(connection: &Connection, path: &Path) -> bool {
    if !connection.is_autocommit() && connection.execute_batch("ROLLBACK").is_err() {
        return false;
    }
    is_overwritten(connection) || is_too_short(connection, path).unwrap_or(false)
}

/// Whether another transaction could be written over the failed one in the journal.
fn is_overwritten(connection: &Connection) -> bool {
    write_next_to_nothing(connection).is_ok()
}

/// Commits a transaction of one frame that means nothing.
pub(super) fn write_next_to_nothing(connection: &Connection) -> Result<(), rusqlite::Error> {
    connection.prepare_cached("UPDATE certainty SET times = times + 1")?.execute(()).map(drop)
}

/// Whether the journal's file is too short for even one frame after the committed ones.
fn is_too_short(connection: &Connection, path: &Path) -> Option<bool> {
    let page_bytes: u32 = connection.pragma_query_value(None, "page_size", |row| row.get(0)).ok()?;
    let frame_bytes = FRAME_HEAD_BYTES + u64::from(page_bytes);
    let bytes = super::place::journal_bytes(path)?;
    Some(bytes < HEAD_BYTES + (progress(connection).ok()?.frames + 1) * frame_bytes)
}
