//! Checkpoints: copies the journal into the file, so that the journal does not grow without bound.
//!
//! Another thread copies most of it while the writer goes on. The journal restarts only when all of it is copied, so the writer
//! copies the rest between two transactions. A reader that still uses the older state blocks the checkpoint.
//! Reads are short, so waiting for them is worthwhile only when the journal has grown large.
//!
//! On a nearly full disk, the journal is kept short, and gives back what it has taken. Otherwise one slow read would cost the room
//! that deletions make.
//!
//! After a checkpoint whose sync has failed, there is no other one. Linux reports lost pages once, and SQLite does not copy again
//! what an earlier checkpoint has left unsynced. It also reads these pages from the file. So the catalog answers
//! nothing more, the journal keeps everything, and the next start copies all of it.

use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rusqlite::config::DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE as KEEPS_JOURNAL;
use rusqlite::ffi::SQLITE_IOERR_FSYNC;
use rusqlite::{Connection, OpenFlags};

use super::failure::reason;
use super::journal::{Progress, progress, write_next_to_nothing};
use super::open::TIMEOUT;
use super::place::{FileId, journal_bytes};
use super::room::{free_bytes, part_of_disk};
use super::vfs::{self, Seals};

/// Approximate size of a frame in the journal.
const FRAME_BYTES: u64 = 4096;

/// A checkpoint runs after this many new frames: 16 MiB, or less on a small disk.
const FRAMES_TOGETHER: u64 = 4096;
const FEWEST_FRAMES_TOGETHER: u64 = 64;

/// When the journal is this many times longer (64 MiB), it must restart from its beginning, and the writer waits for
/// readers.
const MOST_TIMES: u64 = 4;

/// The other thread follows the writer in at most so many passes, until it is this close.
const MOST_PASSES: usize = 4;
const FRAMES_LEFT: u64 = 128;

/// How long the writer waits for readers.
const WAIT_FOR_READERS: Duration = Duration::from_millis(100);

/// How long to wait after a failure before the next attempt.
const PAUSE: Duration = Duration::from_secs(1);

/// Copies what it can without waiting.
const PASSIVE: &str = "PRAGMA wal_checkpoint(PASSIVE)";

pub(super) const SYNC_FAILED: &str = "a sync of the catalog failed, and nothing is lost yet: check its disk, stop all servers that use it, and start them again";

/// Decides when to run a checkpoint.
#[derive(Debug)]
pub(super) struct Checkpoints {
    path: PathBuf,
    frames_together: u64,
    not_before: Option<Instant>,
    /// The file that was opened.
    file: Option<FileId>,
    copier: Option<Copier>,
}

/// The thread that copies while the writer goes on.
#[derive(Debug)]
struct Copier {
    thread: JoinHandle<Result<(), rusqlite::Error>>,
    /// When the journal has this many frames, the writer waits for the thread.
    most_frames: u64,
}

/// The number of frames per checkpoint, given the size of the disk that holds the catalog at `path`.
fn frames_together(path: &Path) -> u64 {
    (part_of_disk(path) / FRAME_BYTES).clamp(FEWEST_FRAMES_TOGETHER, FRAMES_TOGETHER)
}

/// The same on a nearly full disk.
fn few_frames_together(frames_together: u64) -> u64 {
    (frames_together / MOST_TIMES).max(FEWEST_FRAMES_TOGETHER)
}

/// The size to which the journal's file is truncated when the journal restarts, if the disk has room.
pub(super) fn journal_kept_bytes(path: &Path) -> u64 {
    MOST_TIMES * frames_together(path) * FRAME_BYTES
}

impl Checkpoints {
    pub(super) fn new(path: &Path, file: Option<FileId>) -> Self {
        Self { path: path.to_owned(), frames_together: frames_together(path), not_before: None, file, copier: None }
    }

    /// Waits for the other thread. Its sync may have failed, so this must come before each checkpoint of `connection`, and before
    /// its close. After any other failure, the writer does the work itself.
    pub(super) fn finish(&mut self, connection: &Connection) {
        if let Some(Ok(Err(error))) = self.copier.take().map(|copier| copier.thread.join()) {
            let _is_valid_setting = note_failure(connection, &error);
        }
    }

    /// Copies the whole journal into the file, if there is space, so that the next writes reuse the journal from its
    /// beginning.
    pub(super) fn begin_anew(&mut self, connection: &Connection) {
        self.finish(connection);
        if let Err(error) = restart_short(connection, &self.path) {
            tracing::debug!(reason = reason(&error), "the journal of the catalog could not be restarted");
        }
    }

    /// Call this after each commit. A failure does not affect committed data: it is logged, and a later call tries
    /// again. If a sync of the other thread fails, that thread calls `stop`, because the writer may be asleep.
    pub(super) fn after_commit(&mut self, connection: &Connection, stop: impl FnOnce() + Send + 'static) {
        if self.not_before.is_some_and(|not_before| Instant::now() < not_before) {
            return;
        }
        let done = progress(connection).and_then(|progress| self.checkpoint(connection, progress, stop));
        self.not_before = done.err().map(|error| {
            tracing::warn!(reason = reason(&error), "the journal of the catalog could not be copied into its file");
            Instant::now() + PAUSE
        });
    }

    fn checkpoint(
        &mut self,
        connection: &Connection,
        progress: Progress,
        stop: impl FnOnce() + Send + 'static,
    ) -> Result<(), rusqlite::Error> {
        if self
            .copier
            .as_ref()
            .is_some_and(|copier| !copier.thread.is_finished() && progress.frames < copier.most_frames)
        {
            return Ok(());
        }
        let is_begun = self.copier.is_some();
        self.finish(connection);
        if progress.frames < few_frames_together(self.frames_together) {
            return Ok(());
        }
        let kept_bytes = MOST_TIMES * self.frames_together * FRAME_BYTES;
        if free_bytes(&self.path).is_some_and(|free| free < 2 * kept_bytes) {
            return restart_short(connection, &self.path);
        }
        if progress.frames >= MOST_TIMES * self.frames_together {
            return restart(connection, kept_bytes).map(drop);
        }
        if !is_begun && progress.left() < self.frames_together {
            return Ok(());
        }
        keep_at_most(connection, kept_bytes)?;
        // On a small disk, the journal has no room to grow meanwhile.
        if !is_begun && self.frames_together == FRAMES_TOGETHER && !has_lost_pages(connection) {
            let (path, file) = (self.path.clone(), self.file);
            let copy = move || {
                copy_most(&path, file).inspect_err(|error| {
                    if is_failed_sync(error) {
                        stop();
                    }
                })
            };
            if let Ok(thread) = thread::Builder::new().name("checkpoint".to_owned()).spawn(copy) {
                self.copier = Some(Copier { thread, most_frames: progress.frames + FRAMES_TOGETHER * 3 / 4 });
                return Ok(());
            }
        }
        run(connection, PASSIVE).map(drop)
    }
}

/// The work of a [`Copier`].
fn copy_most(path: &Path, file: Option<FileId>) -> Result<(), rusqlite::Error> {
    let connection = vfs::connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE, Seals::IfSealed)?;
    connection.set_db_config(KEEPS_JOURNAL, true)?;
    // The journal does not belong to a file that has replaced ours. Nothing was read so far.
    if FileId::at(path) != file {
        return Ok(());
    }
    connection.pragma_update(None, "synchronous", "full")?;
    for _ in 0..MOST_PASSES {
        connection.query_row(PASSIVE, (), |_| Ok(()))?;
        // SQLite syncs only when it has copied the last frame, which would leave all of that work to the writer.
        vfs::sync_file(&connection)?;
        if progress(&connection)?.left() <= FRAMES_LEFT {
            break;
        }
    }
    Ok(())
}

/// Restarts the journal on a nearly full disk, and shortens its file at once.
fn restart_short(connection: &Connection, path: &Path) -> Result<(), rusqlite::Error> {
    // The transaction that makes a checkpoint due must fit, too.
    let kept_bytes = few_frames_together(frames_together(path)) * FRAME_BYTES / 2 * 3;
    let is_long = journal_bytes(path).is_some_and(|bytes| bytes > kept_bytes);
    // SQLite shortens the file at the next commit, and a full disk may get none.
    if restart(connection, kept_bytes)? && is_long {
        write_next_to_nothing(connection)?;
    }
    Ok(())
}

/// Returns false if a reader is still in the way.
fn restart(connection: &Connection, kept_bytes: u64) -> Result<bool, rusqlite::Error> {
    keep_at_most(connection, kept_bytes)?;
    connection.busy_timeout(WAIT_FOR_READERS)?;
    let done = run(connection, "PRAGMA wal_checkpoint(RESTART)");
    connection.busy_timeout(TIMEOUT)?;
    done
}

fn keep_at_most(connection: &Connection, bytes: u64) -> Result<(), rusqlite::Error> {
    connection.pragma_update(None, "journal_size_limit", i64::try_from(bytes).unwrap_or(i64::MAX))
}

/// Returns whether the checkpoint was carried out.
fn run(connection: &Connection, pragma: &str) -> Result<bool, rusqlite::Error> {
    if connection.db_config(KEEPS_JOURNAL)? {
        return Ok(false);
    }
    let is_busy = connection.query_row(pragma, (), |row| row.get::<_, bool>(0));
    is_busy.map(|is_busy| !is_busy).or_else(|error| note_failure(connection, &error).and(Err(error)))
}

/// Whether a sync of this connection has failed.
pub(super) fn has_lost_pages(connection: &Connection) -> bool {
    connection.db_config(KEEPS_JOURNAL) == Ok(true)
}

fn is_failed_sync(error: &rusqlite::Error) -> bool {
    error.sqlite_extended_error_code() == Some(SQLITE_IOERR_FSYNC)
}

/// Ends all checkpoints of this connection, also the one at its close, if a sync has failed.
pub(super) fn note_failure(connection: &Connection, error: &rusqlite::Error) -> Result<(), rusqlite::Error> {
    if is_failed_sync(error) {
        connection.set_db_config(KEEPS_JOURNAL, true)?;
        tracing::error!("{SYNC_FAILED}");
    }
    Ok(())
}
