//! The catalog in a single SQLite file.
//!
//! - *Writes* go through one thread. It takes all waiting writes, commits them in one transaction and syncs before it
//!   answers any of them. The more writes wait, the more of them share one sync.
//! - *Reads* do not wait for the writer. Each is a transaction of its own on one of a few other connections, and sees
//!   everything that was answered before. While nothing is written, repeated reads are answered from memory.
//! - *Several processes* on one machine may share the file. A write waits up to five seconds for another process's
//!   write. A network file system does not work.
//! - *Each page has a checksum* (`sqlite/seal.rs`), and a request that meets a wrong one fails. Other programs may read the
//!   file. Before one writes, it must remove the checksums with `VACUUM`; the next start adds them again.
//!
//! Next to the catalog is a file with the suffix `-reserve`, which only reserves disk space (`sqlite/room.rs`).
//!
//! `lode server` may keep the files on several disks (`sqlite/mirror.rs`). The path of the catalog is then the mirror's name.
//!
//! While the catalog is in use, SQLite keeps two more files next to it, with the suffixes `-wal` and `-shm`. They are
//! part of the catalog: a copy of the main file alone may lack the latest writes. [`SqliteCatalog::backup`] makes a
//! complete copy.

mod at;
mod backup;
mod bucket;
mod change_log;
mod changes;
mod checkpoint;
mod clearing;
mod commit;
mod copies;
mod damage;
mod error;
mod export;
mod failure;
mod frames;
mod garbage;
mod held;
mod history;
mod identity;
mod journal;
mod lifecycle;
mod locks;
#[doc(hidden)]
pub mod mirror;
mod open;
mod outbox;
mod place;

mod read;
mod readers;
mod records;
mod remembered;
mod request;
mod restore;
mod room;
mod row;
mod seal;
mod settings;
mod share;
mod sizes;
mod tail;
mod tombstones;
mod unfinished;
mod uploads;
mod versioning;
mod vfs;
mod writer;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::BoxFuture;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::mirror::MirrorStatus;
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::{CatalogAnswer, CatalogRequest};

pub use self::error::OpenError;
pub(super) use self::export::Export;
pub use self::unfinished::UnfinishedCatalog;

use self::mirror::MirroredFile;
use self::place::FileId;
use self::readers::Readers;
use self::request::{Way, way_of};
use self::writer::{Changes, Outcome, Writer, WriterThread};
use super::{Catalog, CatalogUrl};
use crate::base::machine::Machine;

/// There is a connection for reading for each processor, within these limits. Each has a cache of its own.
const FEWEST_READERS: usize = 4;
const MOST_READERS: usize = 32;

/// A catalog in a file. Dropping it blocks until the running write is done and the file is closed.
pub struct SqliteCatalog {
    /// As it was given. It may be a symbolic link.
    path: PathBuf,
    file: Option<FileId>,
    readers: Arc<Readers>,
    /// Dropped after the readers: only the last connection writes the journal back.
    writer: WriterThread,
    has_failed: AtomicBool,
    /// Keeps the mirror running, if the catalog is one.
    mirror: Option<MirroredFile>,
    /// The directory of the copy that is read in place of a catalog with an older schema. It comes last, so that it is removed
    /// after the file was closed.
    snapshot: Option<tempfile::TempDir>,
}

impl SqliteCatalog {
    /// What to tell the operator about [damage](Self::damage).
    #[doc(hidden)]
    pub const ADVICE_ON_DAMAGE: &str = damage::ADVICE;

    /// Opens the catalog at `path`, or creates one if there is no file. Blocks for some milliseconds, or up to five seconds if
    /// another process has the catalog locked. A symbolic link is followed, and must lead to a file.
    ///
    /// A catalog with an older schema is first checked and copied to a file beside it, with a suffix such as `-schema-5`. Then it
    /// is migrated, and gets checksums if its disk has room for two more copies. That takes some seconds for a million objects.
    ///
    /// # Errors
    /// If the folder does not exist, if the file is not a catalog or was written by a later version of Lode, if it is
    /// not writable, if opening meets [damage](Self::damage), or if the file system is unsuitable. An existing file is then left unchanged.
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        Self::open_file_or_mirror(path, Changes::Allowed).map_err(OpenError::with_shown_path)
    }

    fn open_file_or_mirror(path: &Path, changes: Changes) -> Result<Self, OpenError> {
        let real = place::behind_links(path);
        if let Some(reason) = place::unsafe_links(path, &real) {
            return Err(OpenError::Link { path: path.to_owned(), reason });
        }
        let connection = match open::for_writing(&real) {
            // SQLite needs room for its other files, and without a catalog nothing could be deleted.
            Err(OpenError::Other { .. }) if room::give_up_on_full_disk(&real) => open::for_writing(&real),
            opened => opened,
        }?;

        let file = FileId::at(&real);
        let writer = Writer::new(connection, path, &real, file).with_changes(changes);
        let readers = Machine::this().processors.clamp(FEWEST_READERS, MOST_READERS);
        let readers = Arc::new(Readers::open(real, readers)?);
        let other = |error: std::io::Error| OpenError::Other { path: path.to_owned(), reason: error.to_string() };
        let writer = writer.spawn().map_err(other)?;
        let mirror = mirror::at(path);
        Ok(Self {
            path: path.to_owned(),
            file,
            readers,
            writer,
            has_failed: AtomicBool::new(false),
            mirror,
            snapshot: None,
        })
    }

    /// Whether its pages have checksums. Only such a catalog can be mirrored. Blocks.
    #[doc(hidden)]
    #[must_use]
    pub fn has_checksums(&self) -> bool {
        open::for_reading(&self.path).is_ok_and(|connection| vfs::is_sealed(&connection) == Ok(true))
    }

    /// Why the catalog's mirror takes no writes.
    fn mirror_obstacle(&self) -> Option<String> {
        self.mirror.as_ref()?.health().obstacle
    }

    /// Whether a request has failed since the last call, for another reason than a full disk. That is a reason to look
    /// for [damage](Self::damage).
    pub fn take_failure(&self) -> bool {
        self.has_failed.swap(false, Ordering::Relaxed)
    }

    /// Reads the whole file at `path`, and tells how it is damaged. `None` also if it cannot be checked now, for example
    /// because it is locked. Blocks, but holds up no request if the catalog has checksums and is whole. The file stays open until
    /// it is removed or the process ends.
    #[must_use]
    pub fn damage(path: &Path) -> Option<String> {
        damage::check_file(path)
    }

    /// The id of the catalog at `path`, if that was [moved](super::move_to_postgres). Changes nothing. Blocks.
    #[must_use]
    pub fn id_if_moved(path: &Path) -> Option<CatalogId> {
        let select = "SELECT id FROM catalog_state WHERE moved_to IS NOT NULL";
        let id: i64 = open::for_reading(path).ok()?.query_row(select, (), |row| row.get(0)).ok()?;
        Some(CatalogId::new(id.cast_unsigned()))
    }

    /// Whether the catalog at `path` is known to lack this setting of the bucket `objects`. It is neither created nor migrated. Blocks.
    #[must_use]
    pub fn lacks_setting(path: &Path, name: &str) -> bool {
        const HAS_SETTINGS: &str = "SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'bucket_settings')";
        const HAS_SETTING: &str = "SELECT EXISTS (
            SELECT 1 FROM bucket_settings s JOIN buckets b ON b.id = s.bucket WHERE b.name = 'objects' AND s.name = ?1)";
        if matches!(path.try_exists(), Ok(false)) {
            return true;
        }
        let Ok(connection) = open::for_reading(path) else { return false };
        let read = || -> rusqlite::Result<bool> {
            let has_settings: bool = connection.query_row(HAS_SETTINGS, (), |row| row.get(0))?;
            Ok(has_settings && connection.query_row(HAS_SETTING, [name], |row| row.get::<_, bool>(0))?)
        };
        matches!(read(), Ok(false))
    }

    /// Why nothing can be read or written any more, if the writer has ended.
    fn end(&self) -> Option<String> {
        self.writer.orders.is_closed().then(|| checkpoint::SYNC_FAILED.to_owned())
    }

    fn noting_failure(&self, outcome: Outcome) -> Outcome {
        if matches!(outcome, Err(CatalogFailure::Unavailable { .. } | CatalogFailure::Unknown { .. })) {
            self.has_failed.store(true, Ordering::Relaxed);
        }
        outcome
    }
}

impl Catalog for SqliteCatalog {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        Box::pin(async move {
            if let Some(reason) = self.end() {
                return Err(CatalogFailure::Unavailable { reason });
            }
            let request = Request::from(request);
            let outcome = match way_of(&request) {
                Way::AtOnce | Way::Apart => match self.readers.ask_at_once(&request) {
                    Some(told) => told,
                    None => self.readers.ask(request).await,
                },
                Way::InTurn => self.writer.write(request).await,
            };
            self.noting_failure(outcome).map(Into::into)
        })
    }

    fn write_obstacle(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(async {
            self.end().or_else(|| self.mirror_obstacle()).or_else(|| place::if_replaced(&self.path, self.file))
        })
    }

    fn has_newer_schema(&self) -> BoxFuture<'_, Option<bool>> {
        Box::pin(async { self.readers.has_newer_schema().await.ok() })
    }

    fn is_local(&self) -> bool {
        true
    }

    fn is_full(&self) -> bool {
        room::is_full(&place::behind_links(&self.path))
    }

    fn mirror_status(&self) -> Option<MirrorStatus> {
        self.mirror.as_ref()?.status()
    }

    fn ask_at_once(&self, request: &CatalogRequest) -> Option<Result<CatalogAnswer, CatalogFailure>> {
        self.execute_at_once(&request.clone().into()).map(|outcome| outcome.map(Into::into))
    }

    fn execute_at_once(&self, request: &Request) -> Option<Result<Answer, CatalogFailure>> {
        self.end().is_none().then(|| self.readers.ask_at_once(request))?.map(|outcome| self.noting_failure(outcome))
    }

    fn close(&self) {
        if let Some(snapshot) = &self.snapshot {
            // The process may end before the catalog is dropped.
            _ = std::fs::remove_dir_all(snapshot.path());
        } else if self.end().is_some() {
            tracing::warn!(catalog = %self.path.display(), "a sync of the catalog has failed, so its journal is kept");
        } else if let Some(reason) = self.mirror_obstacle() {
            tracing::info!(reason, "the journal of the catalog is kept");
        } else if FileId::at(&self.path) == self.file {
            backup::write_journal_back(&self.path);
        } else {
            // The current file may be a backup that was just restored, and the journal does not belong to it.
            tracing::warn!(catalog = %self.path.display(), "the catalog file was replaced or removed, so its journal is not written back");
        }
    }

    fn place(&self) -> String {
        // The reader of the message may be in another working directory.
        let shown = place::shown(&self.path);
        let path = std::path::absolute(&shown).unwrap_or(shown);
        CatalogUrl::Sqlite(path).to_string()
    }
}

#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;
