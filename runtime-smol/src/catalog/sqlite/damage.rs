//! Checks whether the file of a catalog is damaged.
//!
//! SQLite's own check is one long read, during which the journal cannot be checkpointed. So the seals are checked first, directly
//! in the files. SQLite is asked only if there are none, or if there is a doubt: it knows which pages are in use.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::num::NonZero;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rusqlite::{Connection, ErrorCode, OpenFlags, ffi};

use super::journal::{FRAME_HEAD_BYTES, HEAD_BYTES};
use super::mirror;
use super::open::TIMEOUT;
use super::place::{behind_links, kept_open, with_suffix};
use super::seal::{self, PAGE_BYTES};
use super::vfs::{self, Seals};
use crate::base::system;

/// How each message about damage ends.
pub(super) const ADVICE: &str = "the catalog file is damaged. `lode server` exits, and recovers it at the next start. With \
     separate servers, stop all API servers, move the file and its `-wal` file aside, and run \
     `lode catalog recover` with the same --catalog";

const WRONG_SEAL: &str = "a page has a wrong checksum, because the disk is faulty or another program has written to it";

/// This much of the file at a time is dropped from the kernel's cache, so that it is read from the disk.
const UNCACHED_BYTES: u64 = 64 << 20;

/// SQLite never writes the page at this offset.
pub(super) const LOCK_PAGE_AT: u64 = 1 << 30;

/// A page that is being written looks damaged. It is read again after this time.
const WRITE_TAKES: Duration = Duration::from_millis(5);

/// Whether SQLite has met damage in this process. Seals do not show all of it: a write that the disk has lost leaves an old page.
static HAS_MET_DAMAGE: AtomicBool = AtomicBool::new(false);

/// What is wrong with the file. `None` also if it cannot be checked now.
pub(super) fn check_file(path: &Path) -> Option<String> {
    check_with(path, |connection| find(connection, path))
}

/// Like [`check_file`], but has SQLite check the structure even if all seals are whole. Pages from different moments have valid
/// seals, but do not fit together.
pub(super) fn check_file_thoroughly(path: &Path) -> Option<String> {
    check_with(path, find_in_structure)
}

fn check_with(path: &Path, find: impl FnOnce(&Connection) -> rusqlite::Result<Option<String>>) -> Option<String> {
    let check = || {
        let connection = vfs::connect(path, OpenFlags::SQLITE_OPEN_READ_ONLY, Seals::IfSealed)?;
        connection.busy_timeout(TIMEOUT)?;
        find(&connection)
    };
    check().unwrap_or_else(|error| {
        // Most I/O errors are about the files beside it, and a full disk causes them, too.
        let unreadable = [ffi::SQLITE_IOERR_READ, ffi::SQLITE_IOERR_CORRUPTFS];
        let is_unreadable = error.sqlite_extended_error_code().is_some_and(|code| unreadable.contains(&code));
        noted(&error).or_else(|| is_unreadable.then(|| error.to_string()))
    })
}

/// What is wrong with the catalog at `path`, which `connection` has open. An error may mean damage, too.
pub(super) fn find(connection: &Connection, path: &Path) -> Result<Option<String>, rusqlite::Error> {
    let pages = connection.pragma_query_value(None, "page_count", |row| row.get(0))?;
    let are_whole = vfs::is_sealed(connection)?.then(|| are_seals_whole(path, pages).ok()).flatten();
    if are_whole == Some(true) && !HAS_MET_DAMAGE.load(Ordering::Relaxed) {
        return Ok(None);
    }
    let damage = find_in_structure(connection)?;
    Ok(damage.map(|damage| if are_whole == Some(false) { format!("{WRONG_SEAL}; {damage}") } else { damage }))
}

fn find_in_structure(connection: &Connection) -> rusqlite::Result<Option<String>> {
    // `quick_check` would not compare the indexes with their tables.
    let verdict: String = connection.query_row("PRAGMA integrity_check(1)", (), |row| row.get(0))?;
    Ok((verdict != "ok").then(|| verdict.replace('\n', " ")))
}

/// Describes the error if it means damage. Later checks are then thorough.
pub(super) fn noted(error: &rusqlite::Error) -> Option<String> {
    let told = match error.sqlite_error()? {
        ffi::Error { extended_code, .. } if extended_code.get() == ffi::SQLITE_IOERR_DATA => WRONG_SEAL.to_owned(),
        ffi::Error { code: ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase, .. } => error.to_string(),
        _ => return None,
    };
    HAS_MET_DAMAGE.store(true, Ordering::Relaxed);
    Some(told)
}

/// Whether all pages in the journal and in the file have the right seal, in use or not, and none of the first `pages` is
/// missing. This holds up no writer.
pub(super) fn are_seals_whole(path: &Path, pages: u32) -> io::Result<bool> {
    if let Some(mirror) = mirror::at(path) {
        return mirror.scrub();
    }
    let mut in_journal = BTreeSet::new();
    // The journal comes first, because checkpoints move pages from there to the file. SQLite holds no lock on it.
    if let Ok(journal) = File::open(with_suffix(&behind_links(path), "-wal")) {
        let frame_bytes = FRAME_HEAD_BYTES + PAGE_BYTES as u64;
        for frame in 0..journal.metadata()?.len() / frame_bytes {
            let (offset, mut number) = (HEAD_BYTES + frame * frame_bytes, [0; 4]);
            journal.read_at(&mut number, offset)?;
            in_journal.insert(u32::from_be_bytes(number));
            if !is_whole(&journal, offset + FRAME_HEAD_BYTES, None)? {
                return Ok(false);
            }
        }
    }
    let file = kept_open(path)?;
    let size_bytes = file.metadata()?.len();
    for offset in (0..size_bytes).step_by(PAGE_BYTES) {
        if offset % UNCACHED_BYTES == 0 {
            let _only_advice = system::evict(&file, offset, NonZero::new(UNCACHED_BYTES));
        }
        if offset != LOCK_PAGE_AT && !is_whole(&file, offset, Some(seal::number_at(offset)))? {
            return Ok(false);
        }
    }
    Ok((seal::number_at(size_bytes)..=pages).all(|number| in_journal.contains(&number)))
}

fn is_whole(file: &File, offset: u64, number: Option<u32>) -> io::Result<bool> {
    let mut page = [0; PAGE_BYTES];
    for pause in [Duration::ZERO, WRITE_TAKES] {
        std::thread::sleep(pause);
        // The file may have been truncated meanwhile.
        if file.read_at(&mut page, offset)? == 0 || seal::is_whole(&page, number) {
            return Ok(true);
        }
    }
    Ok(false)
}
